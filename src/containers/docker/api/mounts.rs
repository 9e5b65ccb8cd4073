//! The mounts of containers. A volume or a folder of the host is a set of simulated files that its
//! containers share. It begins empty: no file of the real machine is read or written.

use clustersim_base::{SortedSet, Time};
use clustersim_objects::images::Files;
use serde_json::{Value, json};

use super::fields::Fields;
use super::parameters::Labels;
use super::reply::ApiError;
use super::volumes::{check_volume_name, mountpoint};
use crate::build::files::clean;
use crate::docker::engine::Engine;
use crate::docker::images::usage::Mounted;
use crate::shell::disk::{files_below, replace_below};

#[derive(Clone, Debug, PartialEq)]
enum Source {
    /// The name is empty if the engine chooses it.
    Volume(String, Labels),
    /// A path on the host.
    Bind(String),
    /// Inspect lists it only if the request had it in `Mounts`.
    Memory { is_listed: bool },
}

/// A mount that a client asks for.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Mount {
    source: Source,
    pub target: String,
    /// The options after the target, as in `data:/data:ro`.
    mode: String,
    pub is_writable: bool,
    propagation: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct SharedFolder {
    /// By their paths within the folder, which begin with a slash.
    files: Files,
    /// The containers that have it, each with its path there.
    users: Vec<(usize, String)>,
}

impl Mount {
    fn new(source: Source, target: &str, mode: &str) -> Result<Mount, ApiError> {
        let wrong = |why: String| Err(ApiError::invalid(format!("invalid mount config: {why}")));
        match &source {
            _ if target.is_empty() => return wrong("field Target must not be empty".to_owned()),
            _ if clean(target).is_empty() => {
                return wrong("invalid specification: destination can't be '/'".to_owned());
            }
            Source::Bind(path) if !path.starts_with('/') => {
                return wrong(format!("invalid mount path: '{path}' mount path must be absolute"));
            }
            Source::Volume(name, _) if !name.is_empty() => check_volume_name(name)?,
            Source::Volume(..) | Source::Bind(_) | Source::Memory { .. } => {}
        }
        let is_propagation = |option: &&str| ["private", "shared", "slave"].iter().any(|it| option.ends_with(it));
        Ok(Mount {
            source,
            target: format!("/{}", clean(target)),
            mode: mode.to_owned(),
            is_writable: mode.split(',').all(|option| option != "ro"),
            propagation: mode.split(',').find(is_propagation).map(str::to_owned),
        })
    }

    /// Reads `[SOURCE:]TARGET[:OPTIONS]`.
    fn of_bind(text: &str) -> Result<Mount, ApiError> {
        let parts: Vec<&str> = text.splitn(3, ':').collect();
        let (source, target) = if let [source, target, ..] = parts[..] { (source, target) } else { ("", text) };
        let source = match source.starts_with('/') {
            true => Source::Bind(format!("/{}", clean(source))),
            false => Source::Volume(source.to_owned(), Labels::new()),
        };
        Mount::new(source, target, parts.get(2).unwrap_or(&""))
    }

    /// Reads an entry of `HostConfig.Mounts`.
    fn of_fields(fields: &Value) -> Result<Mount, ApiError> {
        let (name, target) = (fields.text("Source").to_owned(), fields.text("Target"));
        let wrong = |why: String| Err(ApiError::invalid(format!("invalid mount config: {why}")));
        let (source, mode) = match fields.text("Type") {
            _ if !target.is_empty() && !target.starts_with('/') => {
                return wrong(format!("invalid mount path: '{target}' mount path must be absolute"));
            }
            "volume" => (Source::Volume(name, fields["VolumeOptions"].labels("Labels")), "z"),
            "bind" => (Source::Bind(name), ""),
            "tmpfs" => (Source::Memory { is_listed: true }, ""),
            other => return wrong(format!("mount type unknown: \"{other}\"")),
        };
        let propagation = fields["BindOptions"].given("Propagation").map(str::to_owned);
        Ok(Mount { is_writable: !fields.flag("ReadOnly"), propagation, ..Mount::new(source, target, mode)? })
    }

    pub fn is_of_host(&self) -> bool {
        matches!(self.source, Source::Bind(_))
    }

    pub fn used(&self) -> (Mounted, String) {
        let mounted = match &self.source {
            Source::Volume(name, _) if name.is_empty() => Mounted::AnonymousVolume,
            Source::Volume(name, _) => Mounted::Volume(name.clone()),
            Source::Bind(_) | Source::Memory { .. } => Mounted::Other,
        };
        (mounted, self.target.clone())
    }
}

impl Engine {
    /// The mounts of a new container, without the volumes of its image.
    pub(super) fn asked_mounts(&self, config: &Value, host: &Value) -> Result<Vec<Mount>, ApiError> {
        let binds = host.texts("Binds").into_iter().map(|text| Mount::of_bind(&text));
        let memory = host.labels("Tmpfs").into_iter();
        let memory = memory.map(|(target, mode)| Mount::new(Source::Memory { is_listed: false }, &target, &mode));
        let own = binds.chain(host.list("Mounts").iter().map(Mount::of_fields)).chain(memory);
        let (mut mounts, mut targets) = (own.collect::<Result<Vec<_>, _>>()?, SortedSet::new());
        if let Some(mount) = mounts.iter().find(|mount| !targets.insert(mount.target.clone())) {
            return Err(ApiError::invalid(format!("Duplicate mount point: {}", mount.target)));
        }
        for text in host.texts("VolumesFrom") {
            let (name, mode) = text.split_once(':').unwrap_or((&text, ""));
            let lent = self.mounts(self.container(name)?).into_iter();
            let lent =
                lent.filter(|it| !matches!(it.source, Source::Memory { .. }) && targets.insert(it.target.clone()));
            mounts.extend(lent.map(|mount| Mount { is_writable: mount.is_writable && mode != "ro", ..mount }));
        }
        for (target, _) in config.entries("Volumes") {
            let mount = Mount::new(Source::Volume(String::new(), Labels::new()), target, "")?;
            mounts.extend(targets.insert(mount.target.clone()).then_some(mount));
        }
        Ok(mounts)
    }

    /// The mounts of a container, with the names of all volumes.
    fn mounts(&self, at: usize) -> Vec<Mount> {
        let spec = &self.containers[at].spec;
        let mount = |(target, volume): (String, Option<&str>)| {
            let asked = spec.asked.iter().flat_map(|asked| &asked.mounts).find(|mount| mount.target == target);
            let mut mount = asked.cloned().unwrap_or_else(|| Mount {
                source: Source::Memory { is_listed: false },
                mode: String::new(),
                is_writable: spec.config.mounts.0.get(&target) != Some(&false),
                propagation: None,
                target,
            });
            match (&mut mount.source, volume) {
                (Source::Volume(name, _), Some(known)) => known.clone_into(name),
                (source, Some(name)) => *source = Source::Volume(name.to_owned(), Labels::new()),
                (_, None) => {}
            }
            mount
        };
        self.mounted(at).map(mount).collect()
    }

    /// `Mounts` of inspect and of the list.
    pub(super) fn listed_mounts(&self, at: usize) -> Value {
        let listed = |Mount { source, target, mode, is_writable, propagation }: Mount| {
            let (kind, path, propagation) = match &source {
                Source::Volume(name, _) => ("volume", mountpoint(name), None),
                Source::Bind(path) => ("bind", path.clone(), propagation.or(Some("rprivate".to_owned()))),
                Source::Memory { is_listed } => is_listed.then_some(("tmpfs", String::new(), None))?,
            };
            let mut fields = json!({
                "Type": kind, "Source": path, "Destination": target, "Mode": mode, "RW": is_writable,
                "Propagation": propagation.unwrap_or_default(),
            });
            if let Source::Volume(name, _) = source {
                (fields["Name"], fields["Driver"]) = (json!(name), json!("local"));
            }
            Some(fields)
        };
        self.mounts(at).into_iter().filter_map(listed).collect()
    }

    /// The path of each mount, and whether all of its files are known.
    pub(in crate::docker) fn known_mounts(&self, at: usize) -> Vec<(String, bool)> {
        self.mounts(at).into_iter().map(|mount| (mount.target, !matches!(mount.source, Source::Bind(_)))).collect()
    }

    /// The paths on the host and in the container of each folder that it shares.
    pub(super) fn shared_folders(&self, at: usize) -> Vec<(String, String)> {
        let shared = |mount: Mount| match mount.source {
            Source::Volume(name, _) => Some((mountpoint(&name), mount.target)),
            Source::Bind(path) => Some((path, mount.target)),
            Source::Memory { .. } => None,
        };
        self.mounts(at).into_iter().filter_map(shared).collect()
    }

    /// Gives a new container the files of its shared folders. An empty volume takes the image's.
    pub(super) fn join_folders(&mut self, now: Time, at: usize) {
        for Mount { source, target, .. } in self.mounts(at) {
            let (path, is_volume) = match source {
                Source::Volume(name, labels) => {
                    self.announce_volume(now, &name, labels);
                    (mountpoint(&name), true)
                }
                Source::Bind(path) => (path, false),
                Source::Memory { .. } => {
                    replace_below(&mut self.containers[at].sandbox.files, &target, &Default::default());
                    continue;
                }
            };
            let folder = self.served.folders.entry(path).or_default();
            if !is_volume || !folder.files.is_empty() {
                replace_below(&mut self.containers[at].sandbox.files, &target, &folder.files);
            }
            folder.users.push((at, target));
        }
        self.share_files(at);
    }

    /// Passes what a container has written to its shared folders on to their other users.
    pub(in crate::docker) fn share_files(&mut self, at: usize) {
        for (path, target) in self.served.entries.get(&at).map_or(&[][..], |entry| &entry.shared) {
            let Some(folder) = self.served.folders.get_mut(path) else { continue };
            let own = || files_below(&self.containers[at].sandbox.files, target);
            if own().eq(folder.files.iter().map(|(rest, text)| (rest.as_str(), text))) {
                continue;
            }
            folder.files = own().map(|(rest, text)| (rest.to_owned(), text.clone())).collect();
            folder.users.retain(|(user, _)| !self.containers[*user].is_gone);
            for (user, target) in &folder.users {
                replace_below(&mut self.containers[*user].sandbox.files, target, &folder.files);
            }
        }
    }

    /// Reports that a container mounts its volumes, or unmounts them.
    pub(super) fn publish_mounts(&mut self, now: Time, at: usize, mounts: bool) {
        let Some(entry) = self.served.entries.get_mut(&at) else { return };
        if std::mem::replace(&mut entry.has_mounted, mounts) == mounts {
            return;
        }
        for Mount { source, target, is_writable, .. } in self.mounts(at) {
            let Source::Volume(name, _) = source else { continue };
            let mut attributes = vec![("container", self.containers[at].id.clone())];
            if mounts {
                attributes.extend([("destination", target), ("read/write", is_writable.to_string())]);
            }
            self.served.publish_of_volume(now, if mounts { "mount" } else { "unmount" }, &name, &attributes);
        }
    }
}
