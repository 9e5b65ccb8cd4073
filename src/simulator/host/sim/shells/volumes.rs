//! The files of `emptyDir` volumes, claims and new folders of nodes.
//! A sandbox borrows them while it runs.

use clustersim_base::{SortedMap, stable_hash};
use clustersim_containers::shell::disk::{SET_GROUP, copy_below, files_below, replace_below};
use clustersim_objects::Container;
use clustersim_objects::images::{File, Files};
use clustersim_objects::pod::surroundings::UNKNOWN;
use clustersim_objects::{Key, Pod};

/// The claim, node or pod with which a volume ends, and its name in a pod.
pub(super) type VolumeId = (Key, String);

#[derive(Clone, Default)]
struct Volume {
    files: Files,
    /// Unknown software has used it, so it may have any other file.
    is_open: bool,
}

#[derive(Clone, Default)]
pub(super) struct Volumes(SortedMap<VolumeId, Volume>);

pub(super) struct Mount {
    path: String,
    pub volume: VolumeId,
    /// Empty, or with a slash at its beginning.
    sub_path: String,
    is_writable: bool,
    /// Its folder, until a command changes that.
    folder: File,
}

/// The shared volumes of a container, the outermost first.
pub(super) fn mounts(pod: &Pod, container: &Container) -> Vec<Mount> {
    let mut all = Vec::new();
    let writable = pod.spec.writable_mounts(container);
    for (path, mount) in pod.spec.shared_mounts(container) {
        let claim = pod
            .claims()
            .find(|used| **used.volume == *mount.volume)
            .map(|used| (pod.claim_key(&used.name), String::new()));
        let sub_path = if mount.sub_path.is_empty() { String::new() } else { format!("/{}", mount.sub_path) };
        let node = mount.host_path.zip(pod.node.as_ref()).map(|(path, node)| (Key::node(node), path));
        let folder = match pod.spec.fs_group() {
            _ if node.is_some() => File::folder(0),
            Some(group) => File { mode: SET_GROUP | 0o777, group, ..File::folder(0) },
            None => File { mode: 0o777, ..File::folder(0) },
        };
        all.push(Mount {
            folder,
            is_writable: writable.get(&path) != Some(&false),
            path,
            volume: claim.or(node).unwrap_or((pod.key(), mount.volume)),
            sub_path,
        });
    }
    all
}

fn transfer(from: &mut Files, source: &str, to: &mut Files, target: &str) {
    for rest in Vec::from_iter(files_below(from, source).map(|(rest, _)| rest.to_owned())) {
        to.extend(from.remove(&format!("{source}{rest}")).map(|file| (format!("{target}{rest}"), file)));
    }
}

impl Volume {
    fn add_folder(&self, mount: &Mount, files: &mut Files) {
        let folder = files.entry(format!("{}/", mount.path)).or_insert_with(|| mount.folder.clone());
        folder.text = String::from_iter(self.is_open.then_some(UNKNOWN));
    }
}

impl Volumes {
    pub fn forget(&mut self, owner: &Key) {
        self.0.retain(|(key, _), _| key != owner);
    }

    /// Notes that unknown software may write to these mounts.
    pub fn open(&mut self, mounts: &[Mount]) {
        for mount in mounts.iter().filter(|mount| mount.is_writable) {
            self.0.entry(mount.volume.clone()).or_default().is_open = true;
        }
    }

    /// The number of files and bytes, which tells of most changes.
    pub fn extent(&self, mounts: &[Mount]) -> usize {
        let volumes = mounts.iter().filter_map(|mount| self.0.get(&mount.volume));
        volumes.flat_map(|volume| volume.files.values()).map(|file| 1 + file.text.len()).sum()
    }

    /// A hash of all that decides whether a server finds a file in these mounts.
    pub fn outline(&self, mounts: &[Mount]) -> u64 {
        let mut hash = 0;
        for volume in mounts.iter().filter_map(|mount| self.0.get(&mount.volume)) {
            let files = Vec::from_iter(volume.files.iter().map(|(path, file)| (path, file.mode, file.owner)));
            hash = stable_hash(&(hash, volume.is_open, files));
        }
        hash
    }

    /// Puts copies of the files of the volumes among those of a container.
    pub fn show(&self, mounts: &[Mount], files: &mut Files) {
        let empty = Volume::default();
        for mount in mounts {
            let volume = self.0.get(&mount.volume).unwrap_or(&empty);
            replace_below(files, &mount.path, &copy_below(&volume.files, &mount.sub_path));
            volume.add_folder(mount, files);
        }
    }

    /// Moves them there, until [`Volumes::take_back`].
    pub fn lend(&mut self, mounts: &[Mount], files: &mut Files) {
        for mount in mounts {
            let volume = self.0.entry(mount.volume.clone()).or_default();
            transfer(files, &mount.path, &mut Files::new(), "");
            transfer(&mut volume.files, &mount.sub_path, files, &mount.path);
            volume.add_folder(mount, files);
        }
    }

    pub fn take_back(&mut self, mounts: &[Mount], files: &mut Files) {
        for mount in mounts.iter().rev() {
            let path = format!("{}/", mount.path);
            let folder = files.remove(&path).map(|folder| File { text: String::new(), ..folder });
            files.extend(folder.filter(|folder| *folder != mount.folder).map(|folder| (path, folder)));
            transfer(files, &mount.path, &mut self.0.entry(mount.volume.clone()).or_default().files, &mount.sub_path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_appears_at_the_mounts_of_other_containers_until_its_pod_is_gone() {
        let pod = Key::pod("default", "web");
        let mount = |path: &str, sub_path: &str| {
            [Mount {
                path: path.into(),
                volume: (pod.clone(), "data".into()),
                sub_path: sub_path.into(),
                is_writable: true,
                folder: File::folder(0),
            }]
        };
        let mut volumes = Volumes::default();
        let mut reader = Files::new();
        let mut writer = Files::from([("/out/a".to_owned(), File::new("1")), ("/outer".to_owned(), File::new("2"))]);
        volumes.take_back(&mount("/out", "/part"), &mut writer);
        volumes.show(&mount("/in", ""), &mut reader);
        assert_eq!(Vec::from_iter(reader.keys().chain(writer.keys())), ["/in/", "/in/part/a", "/outer"]);
        volumes.forget(&pod);
        assert_eq!(volumes.extent(&mount("/in", "")), 0);
    }
}
