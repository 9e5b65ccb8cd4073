//! Lowers the settings of kubelets that are more than a number: static pods and the groups of a
//! graceful shutdown.

use std::sync::Arc;

use clustersim_kubelet::shutdown;
use clustersim_objects::{Key, Object, Pod};

use crate::file;
use crate::lower::{Lowering, at};

impl Lowering<'_> {
    /// The static pods of a node group, with the defaults of their specs.
    pub fn static_pods(&mut self, written: &[file::Workload], path: &str) -> Vec<Arc<Pod>> {
        let mut pods = Vec::new();
        for object in self.manifests(written, path) {
            let Object::Pod(pod) = &*object else {
                let message = format!("a {} is not a static pod", object.kind().name());
                self.error(path, message, |error| error.expecting("manifests of Pods"));
                continue;
            };
            let mut pod = pod.clone();
            pod.spec.update(|spec| spec.set_defaults(true));
            pods.push(Arc::new(pod));
        }
        pods
    }

    /// Lets later names refer to the mirror pod that stands for a static pod in the API.
    pub fn mirror_pod(&mut self, pod: &Arc<Pod>, node: &str) {
        let key = Key::pod(&pod.meta.namespace, &format!("{}-{node}", pod.meta.name));
        self.objects.insert(key, Arc::new(Object::Pod((**pod).clone())));
    }

    pub fn shutdown(&mut self, written: &[file::ShutdownGroup], settings: &mut shutdown::Settings) {
        settings.by_priority = written.iter().map(|group| (group.priority, group.shutdown_grace_period.0)).collect();
        let path = at("cluster.timings.kubelet", "shutdownGracePeriodCriticalPods");
        if settings.critical_pods > settings.grace_period {
            self.error(&path, "the critical pods have more time than all pods together".to_owned(), |error| {
                error.expecting("at most \"shutdownGracePeriod\"")
            });
        }
        for (index, group) in written.iter().enumerate() {
            let path = format!("cluster.shutdownGracePeriodByPodPriority[{index}].priority");
            if written[..index].iter().any(|other| other.priority == group.priority) {
                self.error(&path, format!("another group has the priority {}", group.priority), |error| {
                    error.expecting("a different priority for each group")
                });
            }
        }
    }
}
