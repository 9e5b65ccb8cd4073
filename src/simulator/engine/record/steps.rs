//! Finds the steps of a scenario that failed, and those that had begun but not ended when the run
//! ended, with what they waited for.

use clustersim_base::{Name, SortedMap, SortedSet, Time};
use clustersim_clients::operator::{APPLY_WORKLOAD, Drain, NodePair, Replacement, TaintChange, WORKLOAD};
use clustersim_objects::{Key, Kind, Node, Pod, PodDisruptionBudget};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Decision;

use super::recorder::Recorder;
use super::{Entry, UnfinishedStep, ending};
use crate::engine::obstacle::{Obstacle, finalizers};
use crate::engine::plan::{Action, Plan};
use crate::engine::run::observer::Observer;

/// The unfinished steps of a run that ended at `end`, in the order of the scenario. If the run was
/// stopped early, they are no failures.
pub fn unfinished(plan: &Plan, end: Time, observer: &Observer, recorder: &Recorder) -> Vec<UnfinishedStep> {
    if plan.steps.is_empty() && plan.etcd_steps.is_empty() {
        return Vec::new();
    }
    let is_store_full = recorder.samples.last().is_some_and(|sample| sample.etcd.iter().any(|member| member.no_space));
    let ended: SortedSet<u32> = recorder
        .facts()
        .iter()
        .filter_map(|entry| match entry.fact.what {
            What::StepDone { step, .. } | What::StepFailed { step, .. } => Some(step),
            _ => None,
        })
        .collect();
    let is_cut_short = plan.length() < plan.duration || (plan.served.is_some() && end < plan.start + plan.duration);
    let begun = |number: u32, at: Time, description: &Name, may_fail: bool| {
        let (description, may_fail) = (description.clone(), may_fail || is_cut_short);
        let is_left = at < end && !ended.contains(&number);
        is_left.then(|| UnfinishedStep { number: Some(number), at, description, may_fail, ..UnfinishedStep::default() })
    };
    let on_objects = (0..).zip(&plan.steps).filter_map(|(number, step)| {
        let begun = begun(number, step.at, &step.description, step.may_fail)?;
        let objects = concerned(&step.action, observer);
        // With room in etcd, a budget would still refuse the evictions.
        let is_refused = is_store_full && !objects.iter().any(|key| key.kind() == Kind::PodDisruptionBudget);
        let reason = if is_refused { FULL_STORE.into() } else { waiting_for(&step.action, observer).into() };
        Some(UnfinishedStep { reason, objects, ..begun })
    });
    let on_etcd = (plan.steps.len() as u32..).zip(&plan.etcd_steps).filter_map(|(number, step)| {
        let begun = begun(number, step.at, &step.description, step.may_fail)?;
        Some(UnfinishedStep { reason: "etcd had not answered".into(), ..begun })
    });
    on_objects.chain(on_etcd).collect()
}

/// The steps that failed, in order of time. Applying several objects can fail more than once.
pub fn failed(plan: &Plan, facts: &[Entry]) -> Vec<UnfinishedStep> {
    let about = |number: u32| {
        let number = number as usize;
        match plan.steps.get(number) {
            Some(step) => Some((step.at, &step.description, step.may_fail)),
            None => {
                let step = plan.etcd_steps.get(number.checked_sub(plan.steps.len())?)?;
                Some((step.at, &step.description, step.may_fail))
            }
        }
    };
    let failed = facts.iter().filter_map(|entry| {
        let What::StepFailed { step, .. } = &entry.fact.what else { return None };
        let (reason, _) = entry.fact.step_failure();
        let workload = Name::new(APPLY_WORKLOAD);
        let (at, description, may_fail) = match *step {
            WORKLOAD => (plan.start, &workload, false),
            number => about(number)?,
        };
        let (description, reason) = (description.clone(), reason.clone());
        Some(UnfinishedStep { number: Some(*step), at, description, reason, may_fail, objects: Vec::new() })
    });
    failed.collect()
}

/// What a step that fails now is waiting for, if a budget has refused one of its evictions.
pub(crate) fn held_up(plan: &Plan, step: u32, observer: &Observer, facts: &[Entry]) -> Option<String> {
    let action = &plan.steps.get(step as usize)?.action;
    let was_refused = || facts.iter().rev().any(|it| *it.fact.decision() == Decision::EvictionRefused { step });
    let is_held = concerned(action, observer).iter().any(|key| key.kind() == Kind::PodDisruptionBudget);
    (is_held && was_refused()).then(|| waiting_for(action, observer))
}

/// The objects that a step acts on, and those that it is waiting for.
fn concerned(action: &Action, observer: &Observer) -> Vec<Key> {
    let of_drain = |drain: &Drain| {
        let (held, others) = pods_left(drain, observer);
        let mut keys = vec![Key::node(&drain.node)];
        for (budget, (_, pods)) in held {
            keys.extend(pods.iter().map(|pod| Key::pod(budget.namespace(), pod)));
            keys.push(budget);
        }
        keys.extend(others.iter().map(|pod| Key::pod(&pod.meta.namespace, &pod.meta.name)));
        keys
    };
    match action {
        Action::Drain(drain) => of_drain(drain),
        Action::ReplaceNodes(replacement) => match pairs_left(replacement, observer).first() {
            Some((pair, true)) => of_drain(&pair.drain),
            Some((pair, false)) => vec![Key::node(&pair.new_name)],
            None => Vec::new(),
        },
        Action::Delete { key, .. } => {
            let node = observer.get(key).and_then(|stored| stored.object.as_pod()?.node.as_deref().map(Key::node));
            let is_inside = |held: &Key| key.kind() == Kind::Namespace && held.namespace() == key.name();
            let held = ending::held(observer).into_iter().map(|held| held.object).filter(is_inside);
            held.chain([key.clone()]).chain(node).collect()
        }
        Action::AddNodes(addition) => addition.nodes.iter().map(|(_, name)| Key::node(name)).collect(),
        Action::Apply(objects) => objects.iter().map(|object| object.key()).collect(),
        Action::Restart { key }
        | Action::Scale { key, .. }
        | Action::SetImage { key, .. }
        | Action::Patch { key, .. } => {
            vec![key.clone()]
        }
        Action::Taint(TaintChange { node, .. }) | Action::Cordon { node } | Action::Uncordon { node } => {
            vec![Key::node(node)]
        }
        Action::Refused(_) => Vec::new(),
    }
}

/// What a step that has begun is waiting for.
pub fn waiting_for(action: &Action, observer: &Observer) -> String {
    match action {
        Action::Drain(drain) => holding_up(drain, observer),
        Action::Delete { key, .. } => still_there(key, observer),
        Action::ReplaceNodes(replacement) => replacing(replacement, observer),
        Action::AddNodes(addition) => {
            let has_joined = |name: &Name| observer.get(&Key::node(name))?.object.as_node().map(Node::has_joined);
            let late = addition.nodes.iter().find(|(_, name)| has_joined(name) != Some(true));
            late.map_or_else(|| NO_ANSWER.to_owned(), |(_, name)| format!("{name} had not joined"))
        }
        Action::Apply(_)
        | Action::Refused(_)
        | Action::Restart { .. }
        | Action::Taint(_)
        | Action::Scale { .. }
        | Action::SetImage { .. }
        | Action::Patch { .. }
        | Action::Cordon { .. }
        | Action::Uncordon { .. } => NO_ANSWER.to_owned(),
    }
}

const FULL_STORE: &str = "the API server refused each attempt: etcd's database space is exceeded";
const NO_ANSWER: &str = "the API server had not answered";

/// The pairs of nodes whose replacement has not ended, each with whether its drain has begun.
pub fn pairs_left<'r>(replacement: &'r Replacement, observer: &Observer) -> Vec<(&'r NodePair, bool)> {
    let node = |name: &str| observer.get(&Key::node(name)).and_then(|stored| stored.object.as_node());
    let left = replacement.pairs.iter().filter_map(|pair| {
        let (old, new) = (node(&pair.drain.node), node(&pair.new_name));
        let may_drain = replacement.surge == 0 || new.is_some_and(Node::has_joined);
        (old.is_some() || new.is_none()).then_some((pair, may_drain && old.is_some()))
    });
    left.collect()
}

/// `1 of 3 nodes replaced; the drain of worker-2: web-1 waits for the budget ...`
fn replacing(replacement: &Replacement, observer: &Observer) -> String {
    let (left, all) = (pairs_left(replacement, observer), replacement.pairs.len());
    let why = match left.first() {
        Some((pair, true)) => format!("the drain of {}: {}", pair.drain.node, holding_up(&pair.drain, observer)),
        Some((pair, false)) => format!("{} had not joined", pair.new_name),
        None => NO_ANSWER.to_owned(),
    };
    format!("{} of {all} nodes replaced; {why}", all - left.len())
}

/// The reason why an object still exists after its deletion was requested.
fn still_there(key: &Key, observer: &Observer) -> String {
    let Some(object) = observer.get(key).map(|stored| &stored.object).filter(|object| object.meta().is_deleting())
    else {
        return NO_ANSWER.to_owned();
    };
    let own = &object.meta().finalizers;
    let node = object.as_pod().and_then(|pod| pod.node.as_ref());
    match node {
        _ if !own.is_empty() => {
            let names: Vec<&str> = own.iter().map(|name| &**name).collect();
            format!("{} waits for its finalizers {}", key.name(), names.join(", "))
        }
        Some(node) => format!("the kubelet of {node} had not ended {}", key.name()),
        None if key.kind() == Kind::Namespace
            && let Some(why) = ending::holding(key.name(), &ending::held(observer)) =>
        {
            why
        }
        None => format!("{} was being deleted", key.name()),
    }
}

/// Budgets that allow no eviction, each with the names of the pods that wait for it.
pub type HeldPods<'o> = SortedMap<Key, (&'o PodDisruptionBudget, Vec<&'o str>)>;

/// The pods that a drain is waiting for: those that a budget protects, and the others.
pub fn pods_left<'o>(drain: &Drain, observer: &'o Observer) -> (HeldPods<'o>, Vec<&'o Pod>) {
    let objects = || observer.objects().values().map(|stored| &*stored.object);
    let pods = || objects().filter_map(|object| object.as_pod()).filter(|pod| pod.node.as_ref() == Some(&drain.node));
    let budgets: Vec<&PodDisruptionBudget> = objects().filter_map(|object| object.as_pod_disruption_budget()).collect();
    let budget_of = |pod: &Pod| -> Option<&PodDisruptionBudget> {
        budgets.iter().copied().find(|budget| {
            budget.meta.namespace == pod.meta.namespace
                && budget.status.disruptions_allowed == 0
                && budget.selects(&pod.meta.labels)
        })
    };
    let mut held = HeldPods::new();
    let mut others = Vec::new();
    for pod in pods().filter(|pod| drain.deletes(pod)) {
        match budget_of(pod).filter(|_| !pod.meta.is_deleting() && !drain.disable_eviction) {
            Some(budget) => {
                let key = Key::new(Kind::PodDisruptionBudget, &budget.meta.namespace, &budget.meta.name);
                held.entry(key).or_insert_with(|| (budget, Vec::new())).1.push(&pod.meta.name);
            }
            None => others.push(pod),
        }
    }
    (held, others)
}

/// What the drain of a node is waiting for: budgets that allow no eviction, or pods that have not
/// ended yet.
fn holding_up(drain: &Drain, observer: &Observer) -> String {
    let (held, others) = pods_left(drain, observer);
    let mut reasons: Vec<String> = held
        .values()
        .map(|(budget, pods)| {
            let meta = &budget.meta;
            let wait = if pods.len() == 1 { "waits" } else { "wait" };
            format!(
                "{} {wait} for the PodDisruptionBudget {}/{} ({})",
                some(pods),
                meta.namespace,
                meta.name,
                limit(budget)
            )
        })
        .collect();
    let mut by_finalizers: SortedMap<Vec<Name>, Vec<&str>> = SortedMap::new();
    for pod in others {
        let names = if pod.meta.is_deleting() { finalizers(&pod.meta) } else { Vec::new() };
        by_finalizers.entry(names).or_default().push(&pod.meta.name);
    }
    reasons.extend(by_finalizers.iter().rev().map(|(names, pods)| match (names.is_empty(), pods.len()) {
        (true, _) => format!("{} had not ended", some(pods)),
        (false, 1) => format!("{} waits for the {}", some(pods), Obstacle::finalizer_names(names)),
        (false, _) => format!("{} wait for the {}", some(pods), Obstacle::finalizer_names(names)),
    }));
    if reasons.is_empty() { NO_ANSWER.to_owned() } else { reasons.join("; ") }
}

/// `minAvailable 2 of 2`, `maxUnavailable 1 of 3, 2 healthy`.
fn limit(budget: &PodDisruptionBudget) -> String {
    let (spec, status) = (&budget.spec, &budget.status);
    let limit = match (&spec.min_available, &spec.max_unavailable) {
        (Some(least), _) => format!("minAvailable {least}"),
        (None, Some(most)) => format!("maxUnavailable {most}"),
        (None, None) => "no limit".to_owned(),
    };
    if let Some(failure) = status.sync_failure() {
        return format!("{limit}, but it can't count its pods: {failure}");
    }
    let healthy = match status.current_healthy == status.expected_pods {
        true => String::new(),
        false => format!(", {} healthy", status.current_healthy),
    };
    format!("{limit} of {}{healthy}", status.expected_pods)
}

/// The name of a single pod, or the number of the pods.
fn some(pods: &[&str]) -> String {
    match pods {
        [one] => (*one).to_owned(),
        pods => format!("{} pods", pods.len()),
    }
}
