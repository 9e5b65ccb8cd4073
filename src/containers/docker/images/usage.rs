//! How a container uses its image: the options of `docker run` that decide about the pull, and that
//! replace parts of the image's configuration.

use clustersim_base::Digest;

use crate::docker::client::command::{Options, is_set, last};
use crate::docker::client::options::all;
use crate::docker::launch::Mounts;

/// `--pull`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PullPolicy {
    #[default]
    Missing,
    Always,
    Never,
    /// A Compose service with `build`: if the host lacks the image, it is assumed to be built.
    Built,
}

/// The options of a container that concern its image.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ImageUse {
    pub pull: PullPolicy,
    pub(super) platform: Option<String>,
    /// The words after the image's name. `None` if no command line describes the container.
    pub(super) arguments: Option<Vec<String>>,
    pub(super) entrypoint: Option<Vec<String>>,
    pub(super) no_healthcheck: bool,
    pub(super) is_detached: bool,
    pub(super) mounts: Vec<(Mounted, String)>,
    /// The image that the engine found for the name.
    pub(super) id: Option<Digest>,
}

/// What is mounted at a path of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::docker) enum Mounted {
    Volume(String),
    AnonymousVolume,
    /// A folder of the host, or memory.
    Other,
}

impl ImageUse {
    /// For the containers of a Compose service.
    pub fn of_service(has_build: bool) -> ImageUse {
        ImageUse { pull: if has_build { PullPolicy::Built } else { PullPolicy::Missing }, ..ImageUse::default() }
    }

    /// For a container that a client of the API creates. The engine never pulls for it.
    pub(in crate::docker) fn of_request(
        entrypoint: Option<Vec<String>>,
        arguments: Vec<String>,
        mounts: Vec<(Mounted, String)>,
        no_healthcheck: bool,
    ) -> ImageUse {
        let (pull, arguments) = (PullPolicy::Never, Some(arguments));
        ImageUse { pull, entrypoint, arguments, mounts, no_healthcheck, ..ImageUse::default() }
    }

    /// `arguments` are the words after the image's name. The error has the client's words.
    pub(in crate::docker) fn read(options: &Options, arguments: &[String]) -> Result<ImageUse, String> {
        let pull = match last(options, "pull") {
            None | Some("missing") => PullPolicy::Missing,
            Some("always") => PullPolicy::Always,
            Some("never") => PullPolicy::Never,
            Some(other) => {
                return Err(format!(
                    "invalid pull option: '{other}': must be one of \"always\", \"missing\" or \"never\""
                ));
            }
        };
        Ok(ImageUse {
            pull,
            platform: last(options, "platform").map(str::to_owned),
            arguments: Some(arguments.to_vec()),
            entrypoint: last(options, "entrypoint").map(|path| vec![path.to_owned()]),
            is_detached: is_set(options, "detach"),
            no_healthcheck: is_set(options, "no-healthcheck"),
            mounts: mounted(options).map(|(mount, _)| mount).collect(),
            id: None,
        })
    }
}

/// The mounts of a command line, each with the text that describes it.
pub(in crate::docker) fn mounted(options: &Options) -> impl Iterator<Item = ((Mounted, String), String)> {
    let in_memory: fn(&str) -> _ = |text| (Mounted::Other, text.split(':').next().unwrap_or(text).to_owned());
    let readers = [("tmpfs", in_memory), ("volume", volume), ("mount", mount)];
    readers.into_iter().flat_map(|(name, read)| all(options, name).into_iter().map(move |text| (read(&text), text)))
}

/// The paths to which the container of a command line can write.
pub(in crate::docker) fn mounts(options: &Options) -> Mounts {
    let mut mounts = Mounts([("/".to_owned(), !is_set(options, "read-only"))].into());
    mounted(options).for_each(|((_, path), written)| mounts.add(path, &written));
    mounts
}

/// Reads `[SOURCE:]TARGET[:OPTIONS]`.
fn volume(text: &str) -> (Mounted, String) {
    let mut parts = text.split(':');
    match (parts.next().unwrap_or(text), parts.next()) {
        (source, Some(target)) if source.starts_with(['/', '.', '~']) => (Mounted::Other, target.to_owned()),
        (source, Some(target)) => (Mounted::Volume(source.to_owned()), target.to_owned()),
        (target, None) => (Mounted::AnonymousVolume, target.to_owned()),
    }
}

/// Reads `type=volume,source=NAME,target=PATH`.
fn mount(text: &str) -> (Mounted, String) {
    let field = |names: &[&str]| {
        let mut fields = text.split(',').filter_map(|field| field.split_once('='));
        fields.find(|(name, _)| names.contains(name)).map(|(_, value)| value.to_owned())
    };
    let mounted = match field(&["type"]).as_deref() {
        None | Some("volume") => field(&["source", "src"]).map_or(Mounted::AnonymousVolume, Mounted::Volume),
        Some(_) => Mounted::Other,
    };
    (mounted, field(&["target", "destination", "dst"]).unwrap_or_default())
}
