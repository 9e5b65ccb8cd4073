//! Why a file of a dump is not used, or not in full.

use std::fmt;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Unused {
    Empty,
    ErrorMessage,
    /// A resource of a live cluster.
    NotListed,
    Unparsable,
    /// An archive that is not unpacked.
    Packed,
    /// Data after the end of a tar archive, such as a second one.
    AfterArchive,
    NotAFile,
    NoObjects,
    NoObjectsAtFirst,
    Scenario,
    Note,
    Log,
}

impl fmt::Display for Unused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Unused::Empty => "it is empty",
            Unused::NotListed => "kubectl could not list them",
            Unused::ErrorMessage => "it has an error message beside its objects",
            Unused::Unparsable => "it can't be parsed",
            Unused::Packed => "it is an archive: unpack it, or name a zip archive on the command line",
            Unused::AfterArchive => "it has data after the end of its archive",
            Unused::NotAFile => "it is a link, a pipe or a device",
            Unused::NoObjects => "it has no Kubernetes objects in JSON or YAML",
            Unused::NoObjectsAtFirst => "its first MiB has no Kubernetes objects",
            Unused::Scenario => "it is a scenario",
            Unused::Note => "it is a note or a script",
            Unused::Log => "it is a log",
        })
    }
}
