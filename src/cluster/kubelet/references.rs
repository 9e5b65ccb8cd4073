//! With [`Config::strict_references`](super::Config::strict_references), a container starts only
//! when the ConfigMaps and Secrets of its environment exist (k/k `kubelet_pods.go`,
//! makeEnvironmentVariables). Those of volumes are checked with the pod's volumes.
//!
//! A kubelet with outside clients also reads their keys, and makes the container's variables and
//! files of them.

use std::sync::Arc;

use clustersim_objects::pod::Reference;
use clustersim_objects::pod::environment::missing_key_message;
use clustersim_objects::pod::surroundings::Sources;
use clustersim_objects::{Key, Stored};
use clustersim_protocol::wire::api::{Reason, Verb};
use clustersim_protocol::wire::container::NewContainer;
use clustersim_protocol::wire::{ApiError, ObjectEvent};

use super::Config;
use super::backoff::sync_retry;
use super::pod_worker::{Operation, PodWorker, Sandbox, Stage, State, Waiting};
use super::{Env, Token};

impl Config {
    pub(super) fn reads_references(&self) -> bool {
        self.strict_references || self.for_clients.is_some() || !self.doubtful_references.is_empty()
    }

    pub(super) fn reads(&self, reference: &Key) -> bool {
        self.strict_references || self.for_clients.is_some() || self.doubtful_references.contains(reference)
    }
}

impl PodWorker {
    /// The ConfigMaps and Secrets of the pod's volumes, or of a container's environment. `part` is
    /// the beginning of their paths in the spec.
    pub(super) fn references(&self, part: &str) -> Vec<Key> {
        let pod = self.pod();
        let references = pod.spec.references().into_iter().filter(|reference| reference.path.starts_with(part));
        references.map(|reference| Key::new(reference.kind, &pod.meta.namespace, &reference.name)).collect()
    }

    /// The ConfigMap or Secret with this number that a container needs.
    fn reference(&self, index: u16, nth: usize, config: &Config) -> Option<Key> {
        let namespace = &self.pod().meta.namespace;
        if config.for_clients.is_some() {
            return self.pod().spec.sources_of(self.spec(index).0, namespace).into_iter().nth(nth);
        }
        Some(self.required_reference(index, nth, config)?.key(namespace))
    }

    fn required_reference(&self, index: u16, nth: usize, config: &Config) -> Option<Reference> {
        let pod = self.pod();
        let part = match usize::from(index).checked_sub(pod.spec.init_containers.len()) {
            None => format!("initContainers[{index}]."),
            Some(number) => format!("containers[{number}]."),
        };
        let is_read = |it: &Reference| it.path.starts_with(&part) && config.reads(&it.key(&pod.meta.namespace));
        pod.spec.references().into_iter().filter(is_read).nth(nth)
    }

    /// The error if a variable needs a key that the object lacks. A kubelet with outside clients
    /// finds it when it resolves all variables.
    fn missing_key(&self, index: u16, nth: usize, found: &Stored, config: &Config) -> Option<String> {
        if config.for_clients.is_some() || !config.doubtful_references.contains(&found.key) {
            return None;
        }
        let reference = self.required_reference(index, nth, config)?;
        Some(missing_key_message(&found.key, reference.missing_key(&found.object)?))
    }

    /// Reads the ConfigMap or Secret with this number that the container needs. Returns false if
    /// there is none.
    pub(super) fn request_reference(&mut self, index: u16, nth: usize, env: &mut Env) -> bool {
        self.extras.iter_mut().filter(|_| nth == 0).for_each(|extras| extras.sources.clear());
        let Some(key) = self.reference(index, nth, env.config) else { return false };
        self.operation = Operation::Configure(index);
        let token = Token::Reference(self.uid().clone(), nth);
        env.send(0, Verb::Get { key, fresh: true }, token);
        true
    }

    /// What a container is created from. `None` if it has to wait, because its variables or mounts
    /// cannot be resolved.
    pub(super) fn configured(&mut self, index: u16, env: &mut Env) -> Option<NewContainer> {
        let mut from = self.new_container(index, env.shape);
        let Some(assumed) = env.config.for_clients.as_deref() else {
            if let Some(extras) = &mut self.extras {
                extras.images.insert(index, from.image.clone());
            }
            return Some(from);
        };
        if from.template.take().is_some() {
            from.commands = self.commands(index);
        }
        let found = std::mem::take(&mut self.extras.get_or_insert_default().sources);
        let objects: Vec<_> = found.iter().map(|object| &**object).collect();
        let address = if let Sandbox::Running(address) = self.sandbox { Some(address) } else { None };
        let sources =
            Sources { objects: &objects, assumed, address, allocatable: &env.shape.allocatable, conceals: true };
        let resolve =
            |conceals| self.pod().surroundings(self.spec(index).0, Sources { conceals, ..sources }).map(Arc::new);
        let (concealed, real) = (resolve(true), resolve(false));
        let extras = self.extras.get_or_insert_default();
        match concealed {
            Ok(concealed) => {
                from.surroundings = Some([concealed.clone(), real.unwrap_or_else(|_| concealed.clone())]);
                from.commands.iter_mut().for_each(|commands| commands.surroundings = Some(concealed.clone()));
                extras.errors.remove(&index);
                extras.images.insert(index, from.image.clone());
                Some(from)
            }
            Err(why) => {
                extras.errors.insert(index, why.clone());
                self.container_event(index, true, "Failed", format!("Error: {why}"), env);
                self.hold(index, Waiting::CreateContainerConfigError, sync_retry(env.now, env.stream));
                None
            }
        }
    }

    /// Handles the answer: reads the next object, creates the container, or lets it wait.
    pub(super) fn reference_answered(&mut self, nth: usize, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        let Operation::Configure(index) = self.operation else { return };
        self.operation = Operation::None;
        if self.stage != Stage::Sync {
            self.record(index).state = State::Absent;
            return;
        }
        let is_left_open =
            env.config.for_clients.is_some() && result.as_ref().is_err_and(|it| it.reason == Reason::NotFound);
        match if is_left_open { Ok(None) } else { result } {
            Ok(Some(found)) if let Some(why) = self.missing_key(index, nth, &found, env.config) => {
                self.container_event(index, true, "Failed", format!("Error: {why}"), env);
                self.hold(index, Waiting::CreateContainerConfigError, sync_retry(env.now, env.stream));
            }
            Ok(found) => {
                self.extras.iter_mut().for_each(|it| it.sources.extend(found.iter().map(|found| found.object.clone())));
                if !self.request_reference(index, nth + 1, env) {
                    self.create_configured(index, env);
                }
            }
            Err(error) => {
                if let Some(key) = self.reference(index, nth, env.config)
                    && error.reason == Reason::NotFound
                {
                    let message = format!("Error: {} \"{}\" not found", key.kind().name().to_lowercase(), key.name());
                    env.out.event("kubelet", ObjectEvent::warning(&self.stored, "Failed", message));
                }
                self.hold(index, Waiting::CreateContainerConfigError, sync_retry(env.now, env.stream));
            }
        }
    }
}
