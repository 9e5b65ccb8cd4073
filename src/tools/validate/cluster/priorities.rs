//! The PriorityClasses of a run. They keep the order of the scenario's priorities, with the lowest
//! values that Kubernetes allows. So the copy preempts only its own pods, and gives way to others.
//!
//! A pod without a class gets one, too: priority 0 would preempt pods with a negative priority, and
//! the default class of the cluster may be higher still.

use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, PodSpec};
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

use super::workloads::LABEL;

const LOWEST: i64 = i32::MIN as i64;
/// `SystemCriticalPriority` in `pkg/apis/scheduling/types.go`.
const SYSTEM_CRITICAL: i64 = 2_000_000_000;

/// The priority of a pod in the scenario.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Priority {
    value: i64,
    preempts: bool,
}

#[derive(Clone, Default)]
pub struct Priorities(SortedSet<Priority>);

impl Priorities {
    /// Adds the priority that admission gives to this pod.
    pub fn add(&mut self, plan: &Plan, pod: &PodSpec) -> Priority {
        let name = pod.priority_class_name.as_str();
        let classes = plan.workload.iter().filter(|it| it.kind() == Kind::PriorityClass).map(|it| it.to_json());
        let applies = |it: &Value| it.text("metadata.name") == name || (name.is_empty() && it.flag("globalDefault"));
        let class = classes.filter(applies).min_by_key(|it| it.int("value")).unwrap_or_default();
        let value = match name {
            "system-cluster-critical" => SYSTEM_CRITICAL,
            "system-node-critical" => SYSTEM_CRITICAL + 1000,
            _ => class.int("value"),
        };
        let priority = Priority { value, preempts: class["preemptionPolicy"] != "Never" };
        self.0.insert(priority);
        priority
    }

    /// The number of priorities below this value.
    fn rank(&self, value: i64) -> i64 {
        self.0.iter().map(|other| i64::from(other.value < value)).sum()
    }

    /// The class for a priority, or else the highest one.
    pub fn class_name(&self, priority: Option<Priority>, namespace: &str) -> String {
        let number = self.0.iter().filter(|other| priority.is_none_or(|own| **other <= own)).count();
        format!("{namespace}-{number}")
    }

    pub fn classes(&self, namespace: &str) -> Vec<Value> {
        let class = |priority: &Priority| {
            let rank = self.rank(priority.value);
            json!({
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": { "name": self.class_name(Some(*priority), namespace), "labels": { LABEL: namespace } },
                "value": LOWEST + rank,
                "preemptionPolicy": if priority.preempts && rank > 0 { "PreemptLowerPriority" } else { "Never" },
            })
        };
        self.0.iter().map(class).collect()
    }

    /// Returns a pod or a PriorityClass whose priority is so low that the copy could preempt it.
    pub fn endangered<'a>(&self, objects: &'a [Value]) -> Option<&'a Value> {
        let highest = LOWEST + self.0.iter().map(|priority| self.rank(priority.value)).max()?;
        objects.iter().find(|object| object.int("value").min(object.int("spec.priority")) < highest)
    }

    /// Prepares an object for a simulation, whose analysis takes pods with a negative priority for
    /// dispensable. The run's priorities get their original signs, and all others stay above them.
    pub fn restore_sign(&self, object: &mut Value, namespace: &str) {
        let is_own = object["metadata"]["labels"][LABEL] == namespace;
        let field = if object["kind"] == "PriorityClass" {
            &mut object["value"]
        } else if object["kind"] == "Pod" {
            &mut object["spec"]["priority"]
        } else {
            return;
        };
        let value = field.as_i64().unwrap_or(0);
        *field = if is_own { value - LOWEST - self.rank(0) } else { value.max(self.rank(i64::MAX)) }.into();
    }
}
