//! With [`Config::strict_references`](super::Config::strict_references), a container starts only
//! when the ConfigMaps and Secrets of its environment exist (k/k `kubelet_pods.go`,
//! makeEnvironmentVariables). Those of volumes are checked with the pod's volumes.

use clustersim_objects::{Key, Stored};
use clustersim_protocol::wire::api::{Reason, Verb};
use clustersim_protocol::wire::{ApiError, ObjectEvent};

use super::backoff::sync_retry;
use super::pod_worker::{Operation, PodWorker, Stage, State, Waiting};
use super::{Env, Token};

impl PodWorker {
    /// The ConfigMaps and Secrets of the pod's volumes, or of a container's environment. `part` is
    /// the beginning of their paths in the spec.
    pub(super) fn references(&self, part: &str) -> Vec<Key> {
        let pod = self.pod();
        let references = pod.spec.references().into_iter().filter(|reference| reference.path.starts_with(part));
        references.map(|reference| Key::new(reference.kind, &pod.meta.namespace, &reference.name)).collect()
    }

    /// The ConfigMap or Secret with this number that a container needs.
    fn reference(&self, index: u16, nth: usize) -> Option<Key> {
        let inits = self.pod().spec.init_containers.len();
        let part = match usize::from(index).checked_sub(inits) {
            None => format!("initContainers[{index}]."),
            Some(number) => format!("containers[{number}]."),
        };
        self.references(&part).into_iter().nth(nth)
    }

    /// Reads the ConfigMap or Secret with this number that the container needs. Returns false if
    /// there is none.
    pub(super) fn request_reference(&mut self, index: u16, nth: usize, env: &mut Env) -> bool {
        let Some(key) = self.reference(index, nth) else { return false };
        self.operation = Operation::Configure(index);
        let token = Token::Reference(self.uid().clone(), nth);
        env.send(0, Verb::Get { key, fresh: true }, token);
        true
    }

    /// Handles the answer: reads the next object, creates the container, or lets it wait.
    pub(super) fn reference_answered(&mut self, nth: usize, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        let Operation::Configure(index) = self.operation else { return };
        self.operation = Operation::None;
        if self.stage != Stage::Sync {
            self.record(index).state = State::Absent;
            return;
        }
        match result {
            Ok(_) => {
                if !self.request_reference(index, nth + 1, env) {
                    self.create_configured(index, env);
                }
            }
            Err(error) => {
                if let Some(key) = self.reference(index, nth).filter(|_| error.reason == Reason::NotFound) {
                    let message = format!("Error: {} \"{}\" not found", key.kind().name().to_lowercase(), key.name());
                    env.out.event("kubelet", ObjectEvent::warning(&self.stored, "Failed", message));
                }
                self.hold(index, Waiting::CreateContainerConfigError, sync_retry(env.now, env.stream));
            }
        }
    }
}
