//! The images that clients of a served run name, and that are only assumed to exist.

use clustersim_base::Name;
use clustersim_objects::Object;
use clustersim_objects::image_reference::is_same;
use clustersim_objects::images::is_known_to_exist;
use clustersim_protocol::wire::container::{ContainerEvent, ImagesRemoved};

use crate::host::faults::Change;
use crate::host::sim::{Run, SimHost};
use crate::models::container_engine::Answer;

impl SimHost {
    /// Whether an image is neither well-known, nor pushed, nor a part of the scenario or dump.
    fn is_unknown_image(&self, image: &str) -> bool {
        if is_known_to_exist(image) || self.registry.knows(image) {
            return false;
        }
        let specs = self.plan.manifests().filter_map(Object::pod_spec);
        let mut containers = specs.flat_map(|spec| spec.init_containers.iter().chain(&spec.containers));
        !containers.any(|container| is_same(&container.image, image))
    }

    /// Whether a fault has withdrawn the assumption that an image exists, so no node can have it.
    pub(in crate::host) fn is_withdrawn(&self, image: &str) -> bool {
        self.plan.served.is_some() && self.registry.is_removed(image) && self.is_unknown_image(image)
    }

    /// Removes an image from all nodes. Its running containers go on.
    pub(in crate::host) fn drop_copies(&mut self, image: &Name, change: Change<'_>) {
        for machine in Vec::from_iter(self.runtimes.iter().map(|(machine, _)| machine)) {
            let Some(runtime) = self.runtimes.get_mut(&machine) else { continue };
            let images = Vec::from_iter(runtime.drop_image(image).into_iter().map(|name| (name, 0)));
            // A kubelet that starts later lists the images itself.
            if !images.is_empty() && self.machines[machine.0 as usize].powered {
                let event = ContainerEvent::ImagesRemoved(ImagesRemoved { images, ..ImagesRemoved::default() });
                self.answers.push(Answer { asked: None, cause: change.cause, event });
                self.answer_kubelet(change.now, machine, change.queue);
            }
        }
    }
}

impl Run {
    /// Whether a pull of this image would succeed only by assumption.
    pub fn assumes_image(&self, image: &str) -> bool {
        let host = &self.engine.host;
        !host.registry.is_removed(image) && host.is_unknown_image(image)
    }
}
