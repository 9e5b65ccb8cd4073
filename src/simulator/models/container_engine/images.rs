//! The image service of a container runtime: pulls and removals.

use clustersim_base::{Name, SortedSet, Time};
use clustersim_protocol::wire::container::{ContainerEvent, ImageGc, PullFor, RuntimeError};

use super::{Answer, ContainerEngine, Pending, Requester};
use crate::models::registry::{PullResult, Registry};

impl ContainerEngine {
    /// The images on the machine with their sizes, sorted by name.
    pub fn images(&self) -> impl Iterator<Item = (Name, u64)> {
        self.images.sizes()
    }

    pub(super) fn pull(&mut self, now: Time, from: Requester, image: Name, puller: &PullFor, registry: &mut Registry) {
        match registry.pull(now, self.machine, &image, puller, &self.images) {
            Some((at, result)) => {
                let result = result.map(|()| self.images.size(&image).unwrap_or(0));
                self.push(now, at, Pending::Reply(from, Box::new(ContainerEvent::Pulled { image, result })));
            }
            None => self.pulling.entry(image).or_default().push(from),
        }
    }

    /// Takes the result of a pull from the registry.
    pub fn pulled(&mut self, now: Time, pull: &PullResult, registry: &mut Registry, answers: &mut Vec<Answer>) {
        self.count_files(now);
        let store = |manifest| match self.full {
            Some(_) => Err(RuntimeError::NoSpace),
            None => self.images.add(now, &pull.image, manifest),
        };
        let result = pull.result.clone().and_then(store).inspect_err(|error| registry.log_failure(pull, *error));
        for requester in self.pulling.remove(&pull.image).unwrap_or_default() {
            let event = ContainerEvent::Pulled { image: pull.image.clone(), result };
            answers.push(self.answer_write(requester, result.err(), event));
        }
    }

    /// Removes an image, also if containers use it. Returns the names under which the node had it.
    pub fn drop_image(&mut self, image: &str) -> Vec<Name> {
        self.images.remove(image)
    }

    pub(super) fn remove_images(
        &mut self,
        now: Time,
        from: Requester,
        policy: ImageGc,
        in_use: &SortedSet<Name>,
        registry: &mut Registry,
    ) {
        self.count_files(now);
        let removed = self.images.collect(now, policy, in_use);
        registry.log_removals(now, self.machine, &removed);
        self.push(now, now, Pending::Reply(from, Box::new(ContainerEvent::ImagesRemoved(removed))));
    }
}
