//! The part of a scenario that a real cluster can play. Everything else is refused by its name, so
//! a new field of scenarios is refused until it is listed here.

use clustersim_base::{Duration, Name, SortedSet};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::api::Propagation;
use clustersim_scenario::Loaded;
use clustersim_scenario::units::parse_duration;
use clustersim_simulator::engine::plan::{Action, Drain, Plan, Traffic};
use serde_json::Value;

use super::workloads::Workloads;
use super::{ClusterOptions, Switch};

/// The time before the first act, in which the simulated components start their loops.
pub const LEAD: Duration = Duration::from_secs(10);
/// The client starts a thread for each request.
const MOST_REQUESTS_MILLI: u64 = 200_000;

#[derive(Clone)]
pub struct Play {
    pub name: String,
    pub workloads: Workloads,
    pub traffic: Vec<Traffic>,
    /// In the order of their times, which count from the start of the real run.
    pub acts: Vec<(Duration, Act)>,
    /// The time of the first act in the scenario.
    pub skipped: Duration,
    /// Whether all steps have `mayFail`.
    pub may_fail: bool,
    pub length: Duration,
    /// The scenario's field `cluster`, whose settings the prediction keeps.
    pub cluster: Value,
}

#[derive(Clone, Debug)]
pub enum Act {
    /// All images are the payload's, so a new image is only a restart.
    RollOut(Key),
    Scale(Key, u64),
    DeletePod {
        name: String,
        grace_seconds: Option<u64>,
    },
    Cordon(Name),
    Uncordon(Name),
    Drain(Drain),
    Stop {
        node: Name,
        by: Outage,
        lasts: Option<Duration>,
    },
    Resume {
        node: Name,
        by: Outage,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    PowerLoss,
    Partition,
}

impl Outage {
    pub fn switch(self, options: &ClusterOptions) -> Option<&Switch> {
        match self {
            Outage::PowerLoss => options.power.as_ref(),
            Outage::Partition => options.network.as_ref(),
        }
    }
}

impl Act {
    pub fn node_mut(&mut self) -> Option<&mut Name> {
        match self {
            Act::Cordon(node)
            | Act::Uncordon(node)
            | Act::Drain(Drain { node, .. })
            | Act::Stop { node, .. }
            | Act::Resume { node, .. } => Some(node),
            Act::RollOut(_) | Act::Scale(..) | Act::DeletePod { .. } => None,
        }
    }

    pub fn description(&self) -> String {
        match self {
            Act::RollOut(key) => format!("roll-out of {}", key.name()),
            Act::Scale(key, replicas) => format!("scaling of {} to {replicas}", key.name()),
            Act::DeletePod { name, .. } => format!("deletion of {name}"),
            Act::Cordon(node) => format!("cordon of {node}"),
            Act::Uncordon(node) => format!("uncordon of {node}"),
            Act::Drain(drain) => format!("drain of {}", drain.node),
            Act::Stop { node, by: Outage::PowerLoss, .. } => format!("power loss of {node}"),
            Act::Stop { node, by: Outage::Partition, .. } => format!("partition of {node}"),
            Act::Resume { node, .. } => format!("return of {node}"),
        }
    }
}

/// The reasons why a scenario can't be played.
#[derive(Default)]
pub struct Refusals(Vec<String>);

impl Refusals {
    pub fn add(&mut self, path: &str, what: &str) {
        self.0.push(format!("{path}: {what} can't be played on a real cluster"));
    }

    /// Refuses each field of `value` that is set, and is not among the words of `allowed`.
    pub fn allow_only(&mut self, path: &str, value: &Value, allowed: &str) {
        for (name, field) in value.as_object().into_iter().flatten() {
            let is_empty =
                field.is_null() || *field == "" || *field == false || field.as_array().is_some_and(Vec::is_empty);
            if !is_empty && !allowed.split_whitespace().any(|word| word == name) {
                self.add(path, &format!("\"{name}\""));
            }
        }
    }
}

impl Play {
    /// The nodes that the acts name.
    pub fn nodes(&self) -> SortedSet<Name> {
        self.acts.iter().filter_map(|(_, act)| act.clone().node_mut().cloned()).collect()
    }

    pub fn read(loaded: &Loaded, options: &ClusterOptions) -> Result<Play, Vec<String>> {
        let plan = &with_initial_workload(loaded.plan.clone());
        let scenario = super::scenarios::written(loaded);
        let mut refusals = Refusals::default();
        check_fields(&scenario, &mut refusals);
        let workloads = Workloads::read(plan, &mut refusals);
        let mut acts = steps(plan, &workloads, &mut refusals);
        for (index, fault) in scenario.list("faults").iter().enumerate() {
            acts.extend(outage(&format!("faults[{index}]"), fault, options, &mut refusals));
        }
        acts.retain(|(at, _)| *at < plan.length());
        acts.sort_by_key(|(at, _)| *at);
        let first = acts.first().map(|(at, _)| *at);
        check_outages(&acts, &mut refusals);
        for (index, traffic) in plan.traffic.iter().enumerate() {
            if !(1..=MOST_REQUESTS_MILLI).contains(&traffic.rate_milli) {
                refusals.add(&format!("traffic[{index}]"), "a rate of 0 or above 200/s");
            }
            if first.is_some_and(|first| traffic.start > plan.start + first) {
                refusals.add(&format!("traffic[{index}]"), "a start after the first step or fault");
            }
        }
        if !refusals.0.is_empty() {
            return Err(refusals.0);
        }
        let Some(first) = first else {
            return Err(vec!["the scenario has no step or fault, so there is nothing to predict".to_owned()]);
        };
        for (at, _) in &mut acts {
            *at = at.saturating_sub(first) + LEAD;
        }
        Ok(Play {
            name: plan.name.to_string(),
            workloads,
            traffic: plan.traffic.clone(),
            acts,
            skipped: first,
            may_fail: plan.steps.iter().all(|step| step.may_fail),
            length: plan.length().saturating_sub(first) + LEAD,
            cluster: scenario["cluster"].clone(),
        })
    }
}

/// With `workloadAt`, the first step applies the workload. A real run deploys it before it begins.
pub fn with_initial_workload(mut plan: Plan) -> Plan {
    if plan.workload.is_empty()
        && let Some(Action::Apply(objects)) = plan.steps.first().map(|step| &step.action)
    {
        plan.workload = objects.clone();
        plan.steps.remove(0);
    }
    plan
}

fn check_fields(scenario: &Value, refusals: &mut Refusals) {
    const TOP: &str = "$schema version name description seed startTime duration cluster workload workloadAt initial \
                       behaviours traffic steps faults expectations";
    refusals.allow_only("the scenario", scenario, TOP);
    for (name, image) in scenario["cluster"]["images"]["list"].as_object().into_iter().flatten() {
        refusals.allow_only(&format!("cluster.images.list[\"{name}\"]"), image, "size preloaded base layers");
    }
    for (name, behaviour) in scenario["behaviours"].as_object().into_iter().flatten() {
        refusals.allow_only(&format!("behaviours.{name}"), behaviour, "readyAfter stopsAfter serviceTime");
    }
    for (index, traffic) in scenario.list("traffic").iter().enumerate() {
        refusals.allow_only(&format!("traffic[{index}]"), traffic, "service namespace port rate timeout start");
    }
}

fn steps(plan: &Plan, workloads: &Workloads, refusals: &mut Refusals) -> Vec<(Duration, Act)> {
    for step in &plan.etcd_steps {
        refusals.add("steps", &format!("\"{}\"", step.description));
    }
    let mut acts = Vec::new();
    for step in &plan.steps {
        let act = match &step.action {
            Action::SetImage { key, .. } | Action::Restart { key } if key.kind().has_rollouts() => {
                Act::RollOut(key.clone())
            }
            Action::Scale { key, replicas } if *replicas <= super::workloads::MOST_PODS => {
                Act::Scale(key.clone(), *replicas)
            }
            Action::Delete { key, grace_seconds, propagation: Propagation::Background }
                if key.kind() == Kind::Pod
                    && workloads.behaviours.iter().any(|(owner, _)| key.name().starts_with(owner.name())) =>
            {
                Act::DeletePod { name: key.name().to_owned(), grace_seconds: *grace_seconds }
            }
            Action::Cordon { node } => Act::Cordon(node.clone()),
            Action::Uncordon { node } => Act::Uncordon(node.clone()),
            Action::Drain(drain) => Act::Drain(drain.clone()),
            Action::SetImage { .. }
            | Action::Restart { .. }
            | Action::Scale { .. }
            | Action::Delete { .. }
            | Action::Apply(_)
            | Action::Patch { .. }
            | Action::Taint(_)
            | Action::ReplaceNodes(_)
            | Action::AddNodes(_)
            | Action::Refused(_) => {
                refusals.add("steps", &format!("\"{}\"", step.description));
                continue;
            }
        };
        acts.push((step.at.since(plan.start), act));
    }
    acts
}

/// The acts of a fault.
fn outage(path: &str, fault: &Value, options: &ClusterOptions, refusals: &mut Refusals) -> Vec<(Duration, Act)> {
    refusals.allow_only(path, fault, "at for until description powerLoss partition");
    refusals.allow_only(&format!("{path}.partition"), &fault["partition"], "from");
    let (by, places, flags) = match (fault.get("powerLoss"), fault.get("partition")) {
        (Some(places), _) => (Outage::PowerLoss, places, "--power-off and --power-on"),
        (_, Some(partition)) => (Outage::Partition, &partition["from"], "--disconnect and --reconnect"),
        (None, None) => return Vec::new(),
    };
    refusals.allow_only(path, places, "nodes");
    if by == Outage::Partition && places.list("nodes").len() > 1 {
        refusals.add(path, "a partition in which several nodes still reach each other");
    }
    if by.switch(options).is_none() {
        refusals.0.push(format!("{path}: this fault needs your commands for the node $NODE: {flags}"));
    }
    let time = |field: &str| parse_duration(fault.text(field));
    let at = time("at").unwrap_or_default();
    let lasts = time("for").or(time("until").map(|until| until.saturating_sub(at)));
    let mut acts = Vec::new();
    for node in places.list("nodes").iter().filter_map(Value::as_str).map(Name::new) {
        acts.push((at, Act::Stop { node: node.clone(), by, lasts }));
        acts.extend(lasts.map(|lasts| (at + lasts, Act::Resume { node, by })));
    }
    acts
}

fn check_outages(acts: &[(Duration, Act)], refusals: &mut Refusals) {
    let mut stopped = SortedSet::new();
    for (_, act) in acts {
        if let Act::Stop { node, .. } = act
            && !stopped.insert(node)
        {
            refusals.add("faults", &format!("more than one fault of {node} at a time"));
        } else if let Act::Resume { node, .. } = act {
            stopped.remove(node);
        }
    }
}
