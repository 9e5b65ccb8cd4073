//! `docker rmi` and the commands that prune. The rules for images are in [`crate::build::store`].

use clustersim_base::{Digest, Duration, SortedMap, Time};
use clustersim_objects::image_reference::{self, canonical};

use super::command::Prune;
use super::transfers::Message;
use super::words::{self, long, short};
use super::{HostImages, Job, Printed, Progress, Wait, from_daemon};
use crate::build::store::{Conflict, Removed};
use crate::docker::client::options::has_label;
use crate::docker::engine::Engine;
use crate::docker::engine::steps::Step;

/// How often a prune looks whether its containers are gone.
const LOOK: Duration = Duration::from_millis(5);

/// A prune that waits for the removal of containers.
pub(super) struct Pruning {
    prune: Prune,
    /// Their indexes, and the bytes that each has written.
    containers: Vec<(usize, u64)>,
}

impl Prune {
    /// `created` is `None` for what was made before the run.
    fn selects(&self, now: Time, created: Option<Time>, labels: &SortedMap<String, String>) -> bool {
        self.age.zip(created).is_none_or(|(age, created)| now.since(created) >= age)
            && self.labels.iter().all(|(label, is_wanted)| has_label(labels, label) == *is_wanted)
    }
}

impl HostImages {
    /// Removes a name of the image `id`, or the image itself if `name` is its id.
    pub(super) fn remove(
        &mut self,
        name: &str,
        id: Digest,
        (force, prune): (bool, bool),
    ) -> Result<Vec<Removed>, Conflict> {
        match self.store.names.contains_key(&canonical(name)) {
            true => self.store.remove_name(name, force, prune),
            false => self.store.remove_image(id, force, prune),
        }
    }
}

impl Engine {
    pub(super) fn remove_images(
        &mut self,
        now: Time,
        names: &[String],
        (force, prune): (bool, bool),
        output: &mut Printed,
    ) {
        for name in names {
            let id = match self.shelf.named(name) {
                Ok(id) => id,
                Err(error) if image_reference::check(name).is_err() => {
                    output.fail(from_daemon(error));
                    continue;
                }
                Err(error) => {
                    // With `--force`, a missing image is reported but is no failure.
                    output.code = output.code.max(i32::from(!force));
                    let old = self.is_old_client();
                    output.stderr.push(if old { format!("Error: No such image: {name}") } else { from_daemon(error) });
                    continue;
                }
            };
            let before = self.shelf.store.names.clone();
            match self.shelf.remove(name, id, (force, prune)) {
                Ok(removed) => {
                    output.stdout.extend(self.report_removed(now, &removed, &before, ["Untagged", "Deleted"]).0)
                }
                Err(conflict) => output.fail(from_daemon(conflict.text(&short))),
            }
        }
    }

    /// Records a removal. Returns its lines and the bytes that became free. `before` has the names
    /// as they were.
    pub(super) fn report_removed(
        &mut self,
        now: Time,
        removed: &[Removed],
        before: &SortedMap<String, Digest>,
        [untagged, deleted]: [&str; 2],
    ) -> (Vec<String>, u64) {
        let (mut lines, mut freed) = (Vec::new(), Vec::<(String, u64)>::new());
        for removed in removed {
            match removed {
                Removed::Name(name) => {
                    lines.push(format!("{untagged}: {name}"));
                    self.image_event(now, name, "untag", before[name]);
                    if !name.contains('@') {
                        self.note_image(now, name, "was removed".to_owned(), self.cause);
                        freed.push((name.clone(), 0));
                    }
                }
                Removed::Image(id) => {
                    lines.push(format!("{deleted}: {}", long(*id)));
                    self.image_event(now, &short(*id), "delete", *id);
                    if freed.is_empty() {
                        freed.push((short(*id), 0));
                    }
                }
                Removed::Layer(chain, size) => {
                    lines.push(format!("{deleted}: {}", long(*chain)));
                    freed.last_mut().into_iter().for_each(|(_, bytes)| *bytes = bytes.saturating_add(*size));
                }
            }
        }
        let total = freed.iter().map(|(_, bytes)| *bytes).fold(0, u64::saturating_add);
        self.shelf.messages.extend(freed.into_iter().map(|(name, freed)| Message::Removed { name, freed }));
        (lines, total)
    }

    pub(super) fn prune(&mut self, now: Time, job: &mut Job, prune: &Prune) -> Progress {
        let stopped = self.attached().filter(|(at, attached)| {
            let container = &self.containers[*at];
            prune.containers
                && !(container.state.running || container.is_starting || container.is_removing)
                && prune.selects(now, Some(attached.created), &attached.config.labels)
        });
        let containers: Vec<_> = stopped.rev().map(|(at, _)| (at, self.own_layer(at).size().unwrap_or(0))).collect();
        for (at, _) in &containers {
            self.begin(now, *at, None, [Step::Remove { force: false }]);
        }
        self.go_on_pruning(now, job, Pruning { prune: prune.clone(), containers })
    }

    pub(super) fn go_on_pruning(&mut self, now: Time, job: &mut Job, pruning: Pruning) -> Progress {
        let is_going = |at: usize| !self.containers[at].is_gone && self.containers[at].is_removing;
        if pruning.containers.iter().any(|(at, _)| is_going(*at)) {
            self.shelf.timers.insert((now + LOOK, job.number));
            return Ok(Some(Wait::Prune(pruning)));
        }
        let (Pruning { prune, containers }, mut total) = (pruning, 0u64);
        let mut section = |title: &str, (lines, bytes): (Vec<String>, u64)| {
            total = total.saturating_add(bytes);
            if !lines.is_empty() {
                job.output.stdout.extend([title.to_owned()].into_iter().chain(lines).chain([String::new()]));
            }
        };
        let gone = containers.iter().filter(|(at, _)| self.containers[*at].is_gone);
        section("Deleted Containers:", listed(gone.map(|(at, bytes)| (self.containers[*at].id.clone(), *bytes))));
        if prune.volumes {
            // Since release 23, volumes with a name stay unless `volume prune` gets `--all`.
            let takes_named = self.is_old_client() || prune.all && !prune.images;
            let unused = self
                .shelf
                .volumes
                .iter()
                .filter(|(_, it)| (takes_named || it.is_anonymous) && self.links(it).is_empty());
            let (names, bytes) = listed(unused.map(|(name, _)| (name.clone(), self.volume_size(name))));
            names.iter().for_each(|name| drop(self.shelf.volumes.remove(name)));
            section("Deleted Volumes:", (names, bytes));
        }
        if prune.images {
            let (before, shelf) = (self.shelf.store.names.clone(), &mut self.shelf);
            let is_selected =
                |id: &Digest| prune.selects(now, shelf.created(*id), &shelf.image(*id).metadata.config.labels);
            let selected = shelf.store.images.keys().copied().filter(is_selected).collect();
            let removed = shelf.store.prune(prune.all, &selected);
            section("Deleted Images:", self.report_removed(now, &removed, &before, ["untagged", "deleted"]));
        }
        if prune.build_cache && prune.age.is_none() && prune.labels.is_empty() {
            section("Deleted build cache objects:", self.shelf.prune_cache(prune.all));
        }
        job.output.stdout.push(format!("Total reclaimed space: {}", words::size(total, 4)));
        Ok(None)
    }
}

/// The names of things, and the sum of their sizes.
pub(super) fn listed(things: impl Iterator<Item = (String, u64)>) -> (Vec<String>, u64) {
    let (names, sizes): (Vec<String>, Vec<u64>) = things.unzip();
    (names, sizes.into_iter().fold(0, u64::saturating_add))
}
