//! The variables and files of a container in a served run, for its log and for `kubectl exec`.

use std::sync::Arc;

use clustersim_base::SortedMap;
use clustersim_base::SortedSet;
use clustersim_base::Time;
use clustersim_objects::pod::Surroundings;
use clustersim_objects::pod::surroundings::Sources;
use clustersim_objects::pod::surroundings::below;
use clustersim_objects::{Container, ContainerState, Key, Object, Pod, Service};
use clustersim_protocol::wire::container::ContainerId;

use crate::host::sim::Run;

impl Run {
    /// What an attempt of a container has started with: without the values of Secrets, and with
    /// them. If its runtime no longer knows, it is what the container would get now.
    pub fn surroundings(
        &self,
        pod: &Pod,
        container: &Container,
        attempt: u32,
    ) -> Option<(Arc<Surroundings>, Surroundings)> {
        let index = pod.spec.all_containers().iter().position(|other| other.name == container.name)? as u16;
        let machine = self.nodes().find(|node| Some(&node.shape.name) == pod.node.as_ref())?.machine;
        let id = ContainerId { pod: pod.meta.uid.clone(), index, attempt };
        let (concealed, mut real) = match self.engine.host.runtimes.get(&machine)?.surroundings(&id) {
            Some([concealed, real]) => (concealed.clone(), Surroundings::clone(real)),
            None => (Arc::new(self.present(pod, container, true)?), self.present(pod, container, false)?),
        };
        let started = pod.status.of_container(&container.name).and_then(|status| match status.state {
            ContainerState::Running { started_at } => Some(started_at),
            ContainerState::Terminated { started_at, .. } => started_at,
            ContainerState::Waiting { .. } => None,
        });
        for (name, value) in linked_variables(pod, &mut self.engine.host.way.services(), started) {
            real.variables.entry(name).or_insert(value);
        }
        Some((concealed, real))
    }

    /// What a running container would get if it started now, and what it would get without its
    /// ConfigMaps and Secrets.
    pub fn fresh_surroundings(&self, pod: &Pod, container: &Container) -> Option<[Surroundings; 2]> {
        let keys = pod.spec.sources_of(container, &pod.meta.namespace);
        let observer = self.engine.actors.observer();
        let objects = Vec::from_iter(keys.iter().filter_map(|key| Some(&*observer.get(key)?.object)));
        let node = self.nodes().find(|node| Some(&node.shape.name) == pod.node.as_ref())?;
        let assumed = keys.iter().cloned().collect();
        let (address, allocatable) = (pod.status.pod_ip, &*node.shape.allocatable);
        let with = |objects: &[&Object]| {
            pod.surroundings(container, Sources { objects, assumed: &assumed, address, allocatable, conceals: false })
                .ok()
        };
        Some([with(&objects)?, with(&[])?])
    }

    /// The version of a ConfigMap or Secret that the volumes of a pod have. The kubelet writes them
    /// in each sync: after a change of the pod, and periodically with a jitter of up to a half.
    fn mounted(&self, pod: &Pod, key: &Key) -> Option<&Object> {
        let observer = self.engine.actors.observer();
        let period = self.plan.timings.kubelet.sync_frequency.scale(5, 4);
        let last_sync = self.engine.now().next_tick(pod.status.start_time.unwrap_or_default(), period) - period;
        let own = observer.get(&Key::pod(&pod.meta.namespace, &pod.meta.name));
        let earlier = own.and_then(|own| observer.replaced_settings.as_of(key, last_sync, own.revision));
        Some(&earlier.or_else(|| observer.get(key))?.object)
    }

    /// What a container would get from the objects that its kubelet has last read.
    pub fn present(&self, pod: &Pod, container: &Container, conceals: bool) -> Option<Surroundings> {
        let keys = pod.spec.sources_of(container, &pod.meta.namespace);
        let objects: Vec<_> = keys.iter().filter_map(|key| self.mounted(pod, key)).collect();
        let node = self.nodes().find(|node| Some(&node.shape.name) == pod.node.as_ref())?;
        let (address, allocatable) = (pod.status.pod_ip, &*node.shape.allocatable);
        let resolve = |assumed: &SortedSet<Key>| {
            pod.surroundings(container, Sources { objects: &objects, assumed, address, allocatable, conceals }).ok()
        };
        // An object may have been deleted since the start of the container.
        let assumed = self.plan.timings.kubelet.for_clients.as_deref();
        assumed.and_then(resolve).or_else(|| resolve(&keys.iter().cloned().collect()))
    }

    /// The variables of a container's start, and the present files of its volumes. A mount with
    /// a `subPath` keeps those of the start, and so does one whose object is gone.
    pub(in crate::host::sim) fn surroundings_now(
        &self,
        pod: &Pod,
        container: &Container,
        attempt: u32,
    ) -> Option<Surroundings> {
        let (_, mut start) = self.surroundings(pod, container, attempt)?;
        let mut now = self.present(pod, container, false).unwrap_or_default();
        now.mounts.retain(|_, mount| mount.sub_path.is_empty() && mount.is_known);
        let follows = |path: &str| now.mounts.keys().any(|mount| below(path, mount).is_some());
        start.files.retain(|path, _| !follows(path));
        start.files.extend(now.files.into_iter().filter(|(path, _)| follows(path)));
        Some(start)
    }
}

/// `WEB_SERVICE_HOST` and the variables of Docker's links (k/k `pkg/kubelet/envvars`).
fn service_variables(service: &Service) -> Vec<(String, String)> {
    let (ip, upper) = (&service.spec.cluster_ip, |name: &str| name.to_uppercase().replace('-', "_"));
    let mut all = vec![("SERVICE_HOST".to_owned(), ip.to_string())];
    for (nth, port) in service.spec.ports.iter().enumerate() {
        let (number, protocol) = (port.port.to_string(), port.protocol.to_lowercase());
        let (url, link) = (format!("{protocol}://{ip}:{number}"), format!("PORT_{number}_{}", port.protocol));
        if nth == 0 {
            all.extend([("SERVICE_PORT".to_owned(), number.clone()), ("PORT".to_owned(), url.clone())]);
        }
        all.extend((!port.name.is_empty()).then(|| (format!("SERVICE_PORT_{}", upper(&port.name)), number.clone())));
        let parts = [("", url), ("_PROTO", protocol), ("_PORT", number), ("_ADDR", ip.to_string())];
        all.extend(parts.map(|(suffix, value)| (format!("{link}{suffix}"), value)));
    }
    all.into_iter().map(|(name, value)| (format!("{}_{name}", upper(&service.meta.name)), value)).collect()
}

/// The variables of the Services that existed at the start of a container.
pub(in crate::host::sim) fn linked_variables(
    pod: &Pod,
    services: &mut dyn Iterator<Item = &Service>,
    started: Option<Time>,
) -> SortedMap<String, String> {
    let has_links = pod.spec.rest.get("enableServiceLinks").is_none_or(|links| *links != false);
    let is_linked = |service: &&Service| match (&*service.meta.namespace, &*service.meta.name) {
        ("default", "kubernetes") => true,
        (namespace, _) => {
            has_links
                && *pod.meta.namespace == *namespace
                && started.is_none_or(|started| service.meta.creation_timestamp <= Some(started))
        }
    };
    services
        .filter(is_linked)
        .filter(|service| !matches!(&*service.spec.cluster_ip, "" | "None"))
        .flat_map(service_variables)
        .collect()
}
