//! What a shell knows about its container.
//!
//! A command that meets something unknown leaves a *gap*: its result may then differ from that of
//! the real command.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::images::{Contents, Files};
use clustersim_objects::pod::Privileges;
use clustersim_objects::pod::surroundings::UNKNOWN;

use super::expand::LONGEST;
use super::memory::Meter;
use super::streams::Streams;
use crate::docker::launch::Mounts;

/// An invisible mark in a text that stands for the answer of unknown software.
pub const INVENTED: char = '\u{e000}';

/// Whether the real text may be another one.
pub(super) fn is_unknown(text: &str) -> bool {
    text.contains(UNKNOWN) || text.contains(INVENTED) || text.contains('\0')
}

/// What is known about a container, besides its variables.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Interior {
    pub image: Arc<Contents>,
    /// `None` if the image decides it.
    pub user: Option<u64>,
    pub privileges: Privileges,
    /// Whether its command has replaced the entrypoint of the image.
    pub skips_entrypoint: bool,
    pub workdir: String,
    /// The files that commands cannot change.
    pub files: Files,
    /// The paths of volumes, and whether all of their files are known.
    pub mounts: Vec<(String, bool)>,
    /// The paths of the volumes that other containers may use too.
    pub shared: Vec<String>,
    /// Whether variables that are not set may have a value in the real container.
    pub has_other_variables: bool,
    /// Whether unknown software runs in it, which may write any file.
    pub has_software: bool,
    /// Whether its command is a script that is not simulated.
    pub may_install: bool,
    /// The date at the time 0 of the sandbox. `None` if the course must not depend on it.
    pub started: Option<Time>,
    /// Whether a gap is explained among the errors.
    pub explains: bool,
}

/// The start of a program that is not simulated.
#[derive(Clone, Debug, Default)]
pub struct Software {
    pub words: Vec<String>,
    pub workdir: String,
    pub files: Files,
    pub variables: SortedMap<String, String>,
    /// Whether an earlier command may have had another result in the real container.
    pub follows_gap: bool,
    /// Counts from the start of the container.
    pub starts_after: Duration,
}

/// The state that a process shares with all that descend from it.
#[derive(Debug, Default)]
pub struct Inside {
    pub interior: Arc<Interior>,
    pub mounts: Mounts,
    pub now: Cell<Time>,
    pub errors: RefCell<String>,
    /// The latest gap.
    pub gap: RefCell<Option<String>>,
    /// The first program that is not simulated. It may have changed anything.
    pub software: RefCell<Option<Software>>,
    /// Whether it has used a writable volume, or much memory, before any gap.
    pub needs_host: Cell<bool>,
    pub meter: Meter,
    /// Set if a client has started the command.
    pub streams: Option<Rc<Streams>>,
}

impl Inside {
    pub(crate) fn complain(&self, text: &str) {
        let mut errors = self.errors.borrow_mut();
        if errors.len() < LONGEST {
            errors.push_str(text);
        }
    }

    pub fn has_gap(&self) -> bool {
        self.gap.borrow().is_some()
    }

    pub(super) fn leave_gap(&self, why: &str) {
        // A loop must not fill the log of a container with the same explanation.
        let is_repeated = self.gap.replace(Some(why.to_owned())).is_some_and(|last| last == why);
        if self.interior.explains && !is_repeated {
            self.complain(&format!("[simulated] {why}\n"));
        }
    }

    /// Leaves a gap if the course of a command depends on a text that is not the real one.
    pub(super) fn rely_on(&self, text: &str) {
        if is_unknown(text) {
            self.leave_gap("the command depends on a text that is not known");
        }
    }

    pub(super) fn use_host(&self) {
        self.needs_host.set(self.needs_host.get() || !self.has_gap());
    }

    /// The value of a variable that is not set. Those of images and Services have capital letters.
    pub(super) fn unset(&self, name: &str) -> Option<String> {
        let is_of_service = self.interior.started.is_none() && (name.contains("_SERVICE_") || name.contains("_PORT"));
        let may_exist =
            is_of_service || self.interior.has_other_variables || matches!(name, "RANDOM" | "SECONDS" | "PPID");
        (may_exist && !name.contains(char::is_lowercase)).then(|| UNKNOWN.to_owned())
    }
}
