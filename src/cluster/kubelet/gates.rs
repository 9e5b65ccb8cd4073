//! Readiness gates: conditions of a pod that must be true before it is ready (k/k
//! `pkg/kubelet/status/generate.go`, GeneratePodReadyCondition).
//!
//! In a real cluster another controller sets them, for example that of a load balancer. Here the
//! kubelet reports them in its place, as the behaviour of the pod's workload says.

use clustersim_base::{Duration, Name, SortedMap, Time};
use clustersim_objects::{Condition, ConditionStatus, Conditions, List, Pod};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::container::names;

use super::Env;
use super::pod_worker::{Observed, PodWorker};

/// How long after the containers of a pod are ready its gates are set. `None`: never.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GateDelays {
    /// By `NAMESPACE/NAME` of the workload, or else by its name.
    pub of_workloads: SortedMap<Name, Option<Duration>>,
    /// For all other workloads.
    pub otherwise: Option<Duration>,
}

impl GateDelays {
    /// The entry of a workload, if it has one.
    pub fn entry(&self, namespace: &str, workload: &str) -> Option<Option<Duration>> {
        let get = |key: &str| self.of_workloads.get(key).copied();
        names(workload).find_map(|name| get(&format!("{namespace}/{name}")).or_else(|| get(name)))
    }
}

/// The state of a pod's readiness gates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Gates {
    /// The pod has none.
    Absent,
    /// The containers have not been ready yet.
    Early,
    /// They are set at this time, which may be `NEVER`.
    Due(Time),
    Set,
}

impl Gates {
    pub fn of(pod: &Pod) -> Gates {
        if pod.spec.readiness_gates().next().is_some() { Gates::Early } else { Gates::Absent }
    }

    pub fn deadline(self) -> Time {
        if let Gates::Due(at) = self { at } else { Time::NEVER }
    }
}

impl PodWorker {
    /// Starts the delay when all containers are ready, and sets the gates when it has passed.
    pub(super) fn advance_gates(&mut self, env: &mut Env) {
        if self.gates == Gates::Early && self.are_containers_ready() {
            let (identity, delays) = (self.identity(), &env.config.gates);
            let delay = delays.entry(&identity.namespace, &identity.workload).unwrap_or(delays.otherwise);
            self.gates = Gates::Due(delay.map_or(Time::NEVER, |delay| env.now + delay));
            let pod = self.pod();
            let unset = pod.spec.readiness_gates().find(|gate| !pod.status.conditions.is_true(gate));
            if let Some(gate) = unset.filter(|_| delay.is_none()).map(Name::new) {
                self.record_hindrance(None, Hindrance::ReadinessGate { gate }, env);
            }
        }
        if self.gates.deadline() <= env.now {
            self.gates = Gates::Set;
        }
    }

    fn are_containers_ready(&self) -> bool {
        let mut serving = self.indexes().zip(&self.containers).filter(|(index, _)| !self.is_regular_init(*index));
        serving.all(|(_, record)| record.observed == Observed::Running && record.ready)
    }

    /// Adds the conditions of gates that are set. Returns the message about those that are not.
    pub(super) fn check_gates(&self, conditions: &mut List<Condition>, now: Time) -> Option<String> {
        if self.gates == Gates::Absent {
            return None;
        }
        let mut unset = Vec::new();
        for gate in self.pod().spec.readiness_gates() {
            match conditions.get(gate).map(|condition| condition.status) {
                Some(ConditionStatus::True) => {}
                // The kubelet's own conditions would overwrite it.
                _ if self.gates == Gates::Set && !OWN_CONDITIONS.contains(&gate) => {
                    conditions.set(Condition { kind: gate.to_owned().into(), ..Condition::new("", true, "", now) });
                }
                None => unset.push(format!("corresponding condition of pod readiness gate \"{gate}\" does not exist.")),
                Some(status) => {
                    unset.push(format!("the status of pod readiness gate \"{gate}\" is not \"True\", but {status:?}"));
                }
            }
        }
        (!unset.is_empty()).then(|| unset.join(", "))
    }
}

const OWN_CONDITIONS: [&str; 4] = ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"];
