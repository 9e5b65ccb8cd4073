//! The pods that were broken in the dump of a real cluster. Their programs are not simulated, so
//! the kubelet does not start a new pod that has the same cause.

use clustersim_base::{Duration, Name, SortedMap};
use clustersim_objects::Pod;
use clustersim_objects::imported::{comparable_spec, may_equal};
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_protocol::wire::hindrance::{Diagnosis, Hindrance};
use serde_json::Value;

use super::Env;
use super::pod_worker::{PodWorker, Waiting};

/// The reason in the status of a container that is not started.
pub const BROKEN_IN_DUMP: &str = "BrokenInDump";
/// Only an update of the pod can change the result of the next attempt.
const RETRY: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BrokenPods {
    /// The pods of the dump, by namespace and name.
    pub originals: SortedMap<(Name, Name), Diagnosis>,
    /// The rules for new pods, by namespace and [`PodIdentity::workload`].
    pub replacements: SortedMap<(Name, Name), Vec<BrokenTemplate>>,
}

/// Says which new pods of a workload fail.
#[derive(Clone, Debug, PartialEq)]
pub struct BrokenTemplate {
    pub container: Name,
    /// If these are set, only the pod with this name fails, or only that on this node.
    pub pod: Option<Name>,
    pub node: Option<Name>,
    /// JSON pointers into [`comparable_spec`], each with the values that keep the cause.
    pub fields: Vec<(String, Vec<Value>)>,
    pub diagnosis: Diagnosis,
}

impl BrokenTemplate {
    fn applies_to(&self, pod: &Pod) -> bool {
        if self.pod.iter().any(|name| *name != pod.meta.name) || (self.node.is_some() && self.node != pod.node) {
            return false;
        }
        let spec = comparable_spec(&pod.spec, &self.container);
        self.fields.iter().all(|(pointer, values)| {
            let own = spec.pointer(pointer).unwrap_or(&Value::Null);
            values.iter().any(|known| may_equal(known, own))
        })
    }
}

impl PodWorker {
    /// Records why a pod that stays as it was in the dump is not ready.
    pub(super) fn record_diagnosis(&mut self, env: &mut Env) {
        let meta = &self.pod().meta;
        if let Some(diagnosis) = env.config.broken_pods.originals.get(&(meta.namespace.clone(), meta.name.clone())) {
            self.record_hindrance_once(None, Hindrance::InDump(Box::new(diagnosis.clone())), env);
        }
    }

    /// Holds a container of a pod that replaces a broken one. Returns whether it did.
    pub(super) fn fails_as_in_dump(&mut self, index: u16, env: &mut Env) -> bool {
        let replacements = &env.config.broken_pods.replacements;
        if replacements.is_empty() {
            return false;
        }
        let PodIdentity { namespace, workload, .. } = self.identity();
        let mut templates = replacements.get(&(namespace, workload)).into_iter().flatten();
        let Some(template) = templates.find(|template| template.applies_to(self.pod())) else { return false };
        self.record_hindrance_once(None, Hindrance::InDump(Box::new(template.diagnosis.clone())), env);
        self.hold(index, Waiting::BrokenInDump, env.now + RETRY);
        true
    }
}
