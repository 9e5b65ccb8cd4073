//! Finds the sizes of images, which nodes have them, and which can't be pulled.

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::{ContainerState, Object};
use clustersim_scheduler::normalized_image;
use clustersim_simulator::engine::plan::symptom::{FailedPull, RegistryError, Trouble};
use serde_json::{Map, Value, json};

use super::state::ImportState;

/// The same text for all ways to write an image: `nginx`, `docker.io/library/nginx:latest`.
fn canonical(image: &Name) -> String {
    match image.split_once('@') {
        Some((_, digest)) => digest.to_owned(),
        None => normalized_image(image).trim_start_matches("docker.io/").trim_start_matches("library/").to_owned(),
    }
}

/// Renames the images of nodes to the names in manifests. Returns `cluster.images.list`.
pub fn list(state: &mut ImportState) -> Map<String, Value> {
    let specs = state.objects.values().filter_map(Object::pod_spec);
    let used: SortedSet<&Name> = specs
        .flat_map(|spec| spec.init_containers.iter().chain(&spec.containers))
        .map(|container| &container.image)
        .collect();
    let mut written: SortedMap<String, Vec<Name>> = SortedMap::new();
    used.into_iter().for_each(|image| written.entry(canonical(image)).or_default().push(image.clone()));
    let mut list = Map::new();
    for object in state.objects.values_mut() {
        let Object::Node(node) = object else { continue };
        for image in &mut node.status.images {
            let mut names: SortedSet<Name> =
                image.names.iter().filter_map(|name| written.get(&canonical(name))).flatten().cloned().collect();
            for name in names.iter().filter(|name| image.size_bytes > 0 && !name.is_empty()) {
                list.insert(name.to_string(), json!({ "size": image.size_bytes.to_string() }));
            }
            if names.is_empty() {
                names.extend(image.names.pop());
            }
            image.names = names.into_iter().collect();
        }
    }
    let (mut failing, mut pulled) = (SortedSet::new(), SortedSet::new());
    for pod in state.pods() {
        for status in pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses) {
            let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
            let image = containers.find(|container| container.name == status.name).map(|container| &container.image);
            match &status.state {
                ContainerState::Waiting { reason, .. } => failing.extend(image.filter(|_| reason.contains("Image"))),
                ContainerState::Running { .. } | ContainerState::Terminated { .. } => pulled.extend(image),
            }
        }
    }
    for symptom in &state.knowledge.symptoms {
        // A login can bring such an image, so only the symptom keeps new pods from it.
        if let Trouble::Pull(FailedPull { image, error: RegistryError::Unauthorized | RegistryError::Denied }) =
            &symptom.trouble
        {
            failing.retain(|name| ***name != **image);
        }
    }
    list.extend(failing.difference(&pulled).map(|image| (image.to_string(), json!({ "missing": true }))));
    list
}
