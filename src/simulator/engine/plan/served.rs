//! The part of a plan that `sim serve` adds: the inputs that came from outside of the simulation.

use std::sync::Arc;

use clustersim_apiserver::webhooks::outside::{CallId, Registered, Reply};
use clustersim_base::{Duration, Name, Time};
use clustersim_clients::operator::RealWebhooks;
use clustersim_containers::docker::api::{Connection, Input};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Edition, Key};
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::container::ContainerId;

use super::{Behaviour, FaultPlan, Plan};
use crate::docker::HostFault;

/// Marks a run whose API is open to outside clients. All heartbeats of such a run are simulated,
/// and it may go on after the plan's duration.
#[derive(Clone, Debug, Default)]
pub struct Served {
    /// The inputs of an earlier run that this one repeats, in order.
    pub inputs: Arc<[(Time, OutsideInput)]>,
    /// When that run ended.
    pub end: Option<Time>,
    /// The edition in which that run was served. Components find it in their `ServedKinds`.
    pub edition: Edition,
    /// Whether each step waits for [`OutsideInput::BeginStep`].
    pub is_stepwise: bool,
    /// Whether the cluster has only an API server.
    pub is_api_only: bool,
    /// The ServiceAccount as which the command of the server acts. `None` for the administrator.
    pub account: Option<Key>,
    /// The folder in which the operator's pod has the certificate of its webhooks.
    pub certificate_folder: Option<String>,
    /// Set if that run followed other rules than this program does.
    pub hindsight: Option<Arc<super::hindsight::Hindsight>>,
    /// Reads the behaviour in the annotation of a pod. `None` if it is not valid.
    pub read_behaviour: Option<fn(&str) -> Option<Behaviour>>,
}

/// An input from outside. It takes effect after all events up to and including its time.
#[derive(Clone, Debug)]
pub enum OutsideInput {
    Request(Verb),
    /// The sender of the next request. Only API servers with limits need that of a read.
    Reader(clustersim_protocol::wire::user::UserInfo),
    /// Faults with their own times, which must not be in the past.
    Faults(Vec<FaultPlan>),
    /// Ends the fault with this number, or cancels it if it has not begun.
    EndFault(u32),
    /// Begins the step with this number, in a stepwise run.
    BeginStep(u32),
    /// Orders a node that is like the one with this name.
    AddNode(Name),
    /// The shell of a container exits with this code, because its user has left it.
    Exit(ContainerId, i32),
    Touch(Touch),
    /// A request from outside, or from `kubectl exec`, has reached the pod with this address.
    Hit(PodIp),
    /// The reply of a webhook on this machine.
    Reply(CallId, Reply),
    /// What a client of the Docker host with this index does.
    Docker(usize, Connection, Box<Input>),
    /// Faults of Docker hosts, whose times count from the input.
    HostFaults(Vec<HostFault>),
}

/// What a command of `kubectl exec` has done to its container.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Touch {
    pub container: ContainerId,
    /// `None`: the file was removed.
    pub files: Vec<(String, Option<clustersim_objects::images::File>)>,
    /// The numbers of the signals to process 1.
    pub signals: Vec<u8>,
}

impl Plan {
    /// The virtual time that a served run simulates before it accepts clients, if the cluster is
    /// ready by then. It includes the application of the workload, unless something else is planned
    /// before that.
    pub fn warm_up(&self) -> Duration {
        let is_first = |at: Time| self.faults.iter().all(|fault| fault.at > at);
        let workload = self.steps.first().filter(|step| step.is_workload && is_first(step.at));
        let applied = workload.map_or(Duration::ZERO, |step| step.at.since(self.start) + Duration::from_secs(1));
        applied.max(Duration::from_secs(5))
    }

    /// The webhooks on this machine that the scenario itself has. `sim shake` also calls the
    /// loopback URLs of its manifests, since it starts the program that serves them.
    pub fn local_webhooks(&self) -> Registered {
        let trusted = self.manifests().filter(|_| self.is_shaken());
        Registered::new(self.timings.apiserver.admission.local_services.clone(), trusted)
    }

    pub(crate) fn real_webhooks(&self) -> RealWebhooks {
        if self.served.is_some() && !self.local_webhooks().is_empty() {
            RealWebhooks::Known
        } else if self.is_shaken() {
            RealWebhooks::Possible
        } else {
            RealWebhooks::None
        }
    }

    fn is_shaken(&self) -> bool {
        self.served.as_ref().is_some_and(|served| served.is_stepwise && served.edition >= Edition::Fourth)
    }

    /// Whether a step begins on request, and not at its time.
    pub fn is_on_request(&self, step: &super::Step) -> bool {
        !step.is_workload && self.served.as_ref().is_some_and(|served| served.is_stepwise)
    }
}
