//! Keeps the [`Listener`] of a container up to date with its files, and gives its replies a body.

use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_containers::shell::disk::{is_within, replace_below};
use clustersim_containers::shell::interior::Software;
use clustersim_containers::shell::network::Reply;
use clustersim_containers::shell::server::{Dial, Listener};
use clustersim_objects::images::{File, Files, StartFailure};
use clustersim_objects::pod::surroundings::{Sources, below};
use clustersim_objects::{Key, Object, Pod};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::ContainerId;

use super::Shell;
use super::views::View;
use super::volumes::{self, Mount, VolumeId};
use crate::host::sim::{Run, SimHost};
use crate::models::listeners::after_hook;
use crate::models::script::{Context, main_words};

/// A container that serves files from a volume.
#[derive(Clone)]
pub(super) struct WatchedSite {
    machine: MachineId,
    pub pod: Key,
    volumes: Vec<VolumeId>,
    /// Its ConfigMaps and Secrets.
    sources: Vec<Key>,
    /// The files of the mounts that these have changed since its start.
    updates: SortedMap<String, Files>,
}

impl WatchedSite {
    fn shares(&self, mounts: &[Mount]) -> bool {
        mounts.iter().any(|mount| self.volumes.contains(&mount.volume))
    }
}

impl SimHost {
    /// The command of a container has come to its software. Returns why that ends at once.
    pub(super) fn start_server(
        &mut self,
        now: Time,
        (machine, id): (MachineId, &ContainerId),
        context: &Context,
        files: &mut Files,
        software: &Software,
    ) -> Option<StartFailure> {
        let script = self.runtimes[&machine].script_of(&id.pod, id.index)?;
        let line = main_words(&script.commands).unwrap_or_default();
        let listener = after_hook(&script, Listener::new(context, files, software, &line));
        let is_served =
            |mount: &str| listener.web_root().is_some_and(|it| is_within(it, mount) || is_within(mount, it));
        let is_watched = context.interior.mounts.iter().any(|(mount, _)| is_served(mount));
        if is_watched && let Some((pod, container)) = self.spec_of(machine, id) {
            let site = WatchedSite {
                machine,
                pod: pod.key(),
                volumes: volumes::mounts(pod, &container).into_iter().map(|mount| mount.volume).collect(),
                sources: pod.spec.sources_of(&container, &pod.meta.namespace),
                updates: SortedMap::new(),
            };
            self.shells.sites.insert(id.clone(), site);
        }
        let runtime = self.runtimes.get_mut(&machine)?;
        if is_watched || runtime.listener(id) != Some(&listener) {
            runtime.set_listener(id, listener);
        }
        runtime.start_server(now, id)
    }

    /// Software may write to its volumes, unless it only serves files or fails to start.
    pub(super) fn open_volumes(&mut self, machine: MachineId, id: &ContainerId, mounts: &[Mount]) {
        let runtime = &self.runtimes[&machine];
        if runtime.is_working(id) && !runtime.listener(id).is_some_and(|it| it.is_main && it.web_root().is_some()) {
            self.shells.volumes.open(mounts);
        }
    }

    /// Changes with the names of the files in these mounts, if a container serves them.
    pub(super) fn outline_for_sites(&self, mounts: &[Mount]) -> Option<u64> {
        let is_served = !mounts.is_empty() && self.shells.sites.values().any(|site| site.shares(mounts));
        is_served.then(|| self.shells.volumes.outline(mounts))
    }

    /// Lets the containers that serve one of these volumes see its present files.
    pub(super) fn look_at_sites(&mut self, now: Time, mounts: &[Mount]) {
        let sharers = self.shells.sites.iter().filter(|(_, site)| site.shares(mounts)).map(|(id, _)| id.clone());
        for id in if mounts.is_empty() { Vec::new() } else { sharers.collect() } {
            self.look_at_site(now, &id);
        }
    }

    fn look_at_site(&mut self, now: Time, id: &ContainerId) {
        let machine = self.shells.sites[id].machine;
        if self.shells.current.as_ref() != Some(id)
            && let Some(view) = self.view(None, now, machine, id)
        {
            self.look(machine, id, view);
        }
    }

    /// A hook or `kubectl exec` may have changed the files that a container serves.
    pub(super) fn look_at_own_site(&mut self, now: Time, id: &ContainerId, shell: &Shell) {
        if self.runtimes[&shell.machine].listener(id).and_then(Listener::web_root).is_some()
            && self.look(shell.machine, id, View::of(shell).flattened())
        {
            self.runtimes.get_mut(&shell.machine).expect("the container runs there").probe_again(now, id);
        }
    }

    /// Returns whether the listener has changed.
    fn look(&mut self, machine: MachineId, id: &ContainerId, mut view: View) -> bool {
        let Some(mut listener) = self.runtimes[&machine].listener(id).cloned() else { return false };
        self.apply_updates(id, &mut view.files);
        listener.look(&view.context, &mut view.files);
        let runtime = self.runtimes.get_mut(&machine).expect("the container runs there");
        let has_changed = runtime.listener(id) != Some(&listener);
        if has_changed {
            runtime.set_listener(id, listener);
        }
        has_changed
    }

    fn apply_updates(&self, id: &ContainerId, files: &mut Files) {
        for (mount, new) in self.shells.sites.get(id).into_iter().flat_map(|site| &site.updates) {
            replace_below(files, mount, new);
        }
    }

    /// Lets the containers that serve a ConfigMap or Secret see its new version.
    pub(in crate::host::sim) fn follow_source(&mut self, now: Time, key: &Key, new: &Object) {
        let users = self.shells.sites.iter().filter(|(_, site)| site.sources.contains(key));
        for id in Vec::from_iter(users.map(|(id, _)| id.clone())) {
            let updates = self.mounted_from(&id, new).unwrap_or_default();
            self.shells.sites.entry(id.clone()).and_modify(|site| site.updates.extend(updates));
            self.look_at_site(now, &id);
        }
    }

    /// The files of each mount that has only this source.
    fn mounted_from(&self, id: &ContainerId, source: &Object) -> Option<SortedMap<String, Files>> {
        let site = &self.shells.sites[id];
        let (pod, container) = self.spec_of(site.machine, id)?;
        let assumed = SortedSet::from_iter(site.sources.iter().cloned());
        let allocatable = &Default::default();
        let without = Sources { objects: &[], assumed: &assumed, address: None, allocatable, conceals: true };
        let unknown = pod.surroundings(&container, without).ok()?;
        let others = SortedSet::from_iter(site.sources.iter().filter(|key| **key != source.key()).cloned());
        let known = pod.surroundings(&container, Sources { objects: &[source], assumed: &others, ..without }).ok()?;
        let mut all = SortedMap::new();
        for (mount, _) in known.mounts.iter().filter(|(_, mount)| mount.is_known && mount.sub_path.is_empty()) {
            let mut files = Files::new();
            let mut is_of_source = !unknown.mounts[mount].is_known;
            for (path, text) in &known.files {
                let Some(rest) = below(path, mount) else { continue };
                is_of_source |= unknown.files.get(path) != Some(text);
                let mode = known.modes.get(path).copied().unwrap_or(0o644);
                files.insert(rest, File { mode, group: pod.spec.fs_group().unwrap_or(0), ..File::new(text) });
            }
            if is_of_source {
                all.insert(mount.clone(), files);
            }
        }
        Some(all)
    }

    /// What a tool or a client from outside gets from a pod.
    pub(in crate::host::sim) fn reply_of_pod(
        &self,
        run: Option<&Run>,
        (machine, pod): (MachineId, &Pod),
        mut dial: Dial,
    ) -> Reply {
        let runtime = &self.runtimes[&machine];
        let title = format!("the pod {}/{}", pod.meta.namespace, pod.meta.name);
        let mut id = match runtime.accept(&pod.meta.uid, dial, &self.workloads) {
            Ok(id) => id,
            Err(rejection) => return Reply::rejected(&title, &rejection),
        };
        let containers = pod.spec.all_containers();
        let ports = |id: &ContainerId| containers.get(usize::from(id.index)).map_or(&[][..], |it| &it.ports);
        let is_unknown =
            |id: &ContainerId| runtime.listener(id).is_none_or(|it| !it.has_sockets() && !it.is_complete());
        let declares = |id: &&ContainerId| ports(id).iter().any(|own| Some(own.container_port) == dial.port);
        if is_unknown(id)
            && let Some(declarer) = runtime.running_in(&pod.meta.uid).filter(declares).find(|it| is_unknown(it))
        {
            // Unknown software is taken to listen on the port that it declares.
            id = declarer;
            dial.port = None;
        }
        let began = runtime.running_container(id).filter(|_| runtime.is_working(id)).map(|running| running.began);
        let Some(View { context, mut files, .. }) = began.and_then(|began| self.view(run, began, machine, id)) else {
            return Reply::Refused(format!("the server of {title} does not run"));
        };
        let mut listener = runtime.listener(id).cloned().unwrap_or_default();
        if run.is_none() {
            self.apply_updates(id, &mut files);
        }
        if self.shells.current.as_ref() != Some(id) {
            listener.look(&context, &mut files);
        }
        let node = pod.node.as_deref().unwrap_or_default();
        let who = format!("{title} on {node} with the image {}", containers[usize::from(id.index)].image);
        listener.reply(dial, &context, &mut files, &who)
    }
}
