//! Why a pod doesn't serve, in words that fit all pods in the same situation.

use clustersim_base::{Duration, SortedMap};
use clustersim_objects::{Key, Kind, Object, Phase, PodDisruptionBudget};
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::ending::is_volume_timeout;
use clustersim_simulator::engine::record::Entry;

use super::scheduling::plain;
use super::world::{Container, Pod, World};
use super::{capital, fault_behind};
use crate::story::words::{object, tenths};

/// Reasons of events that say why a kubelet can't start a pod.
const NOT_STARTED: [&str; 6] =
    ["FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "Failed", "ErrImageNeverPull", "InspectFailed"];

/// How long a kubelet has after the grace period, before the end of a pod counts as overdue.
const ENDING: Duration = Duration::from_secs(10);

/// What is wrong with a pod.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Trouble {
    /// The pod's state: "Pending", "crashing".
    pub state: &'static str,
    /// The reason, without the pod's name: "2 nodes lack CPU". May be empty.
    pub why: String,
}

impl Trouble {
    fn new(state: &'static str, why: impl Into<String>) -> Trouble {
        Trouble { state, why: why.into() }
    }

    /// `Pending: 2 nodes lack CPU`
    pub fn text(&self) -> String {
        if self.why.is_empty() { self.state.to_owned() } else { format!("{}: {}", self.state, self.why) }
    }
}

/// What is wrong with the pod. `None` if it serves, has done its work or is gone.
pub fn of(world: &World, pod: &Pod) -> Option<Trouble> {
    if pod.removed.is_some() || pod.phase == Phase::Succeeded {
        return None;
    }
    if let Some(marked) = pod.deleted {
        return ending(world, pod, marked).map(|why| Trouble::new("still Terminating", why));
    }
    if pod.phase == Phase::Failed {
        let why = pod.reported.filter(|text| text.starts_with(pod.reason)).unwrap_or(pod.reason);
        let exit = || crash(pod).map(|container| exit_words(container.0, container.1)).unwrap_or_default();
        return Some(Trouble::new(
            "failed",
            if why.is_empty() { exit() } else { why.trim_end_matches('.').to_owned() },
        ));
    }
    let Some(node) = pod.node else { return Some(Trouble::new("Pending", pending(world, pod))) };
    if let Some((name, lost)) = world.nodes.get_key_value(node).filter(|(_, node)| node.is_lost()) {
        let fault = lost.removed.or(lost.readiness).and_then(|entry| fault_behind(world, entry));
        let why = match (fault, lost.removed) {
            (Some(fault), _) => fault.to_owned(),
            (None, Some(_)) => format!("{name} is gone"),
            (None, None) => format!("{name} is not Ready"),
        };
        return Some(Trouble::new("on a lost node", why));
    }
    if pod.is_ready {
        return None;
    }
    if let Some((image, error)) = pod.unpulled {
        let error = error.strip_prefix("image ").unwrap_or(error);
        return Some(Trouble::new("without image", format!("{image} can't be pulled: {error}")));
    }
    if let Some((name, container)) = crash(pod) {
        // The kubelet ends containers that fail these probes.
        let probe = pod.unhealthy.filter(|(of, probe)| *of == name && *probe != "readiness");
        return Some(match probe {
            Some((_, probe)) => Trouble::new("restarting", format!("the {probe} probe of {name} fails")),
            None => Trouble::new("crashing", exit_words(name, container)),
        });
    }
    if pod.containers.values().all(|container| container.started.is_none())
        && let Some((event, version)) = world.warning(pod.key, &NOT_STARTED)
    {
        // The kubelet only reports that it waits for a volume. The controller reports why.
        let attach = world.warning(pod.key, &["FailedAttachVolume"]).filter(|_| is_volume_timeout(event));
        let (event, version) = attach.unwrap_or((event, version));
        return Some(Trouble::new("not started", format!("{}: {}", event.reason, version.message.trim())));
    }
    if let Some(why) = outlived(world, pod) {
        return Some(Trouble::new("not complete", why));
    }
    if let Some((container, probe)) = pod.unhealthy {
        return Some(Trouble::new("not ready", format!("the {probe} probe of {container} fails")));
    }
    let is_running = pod.containers.values().any(|container| container.is_running);
    if let Some((event, version)) = world.warning(pod.key, &["Unhealthy"]).filter(|_| is_running)
        && let Some((probe, _)) = version.message.split_once(" probe failed")
    {
        let container = event.about.field_path.split(['{', '}']).nth(1).unwrap_or("a container");
        return Some(Trouble::new("not ready", format!("the {} probe of {container} fails", probe.to_lowercase())));
    }
    let problem = pod.reported.filter(|text| text.contains(" probe of "));
    match (problem, is_running) {
        (Some(text), _) => Some(Trouble::new("not ready", text)),
        (None, true) => Some(Trouble::new("not ready", "its containers have started, but are not ready yet")),
        (None, false) => Some(Trouble::new("starting", String::new())),
    }
}

/// The container that keeps a pod of a Job running after another one has ended, such as a proxy.
fn outlived(world: &World, pod: &Pod) -> Option<String> {
    let spec = world.record.object(pod.owner.filter(|owner| owner.kind().is_finite())?)?.pod_spec()?;
    let known = || spec.containers.iter().filter_map(|it| pod.containers.get_key_value(it.name.as_str()));
    let (ended, _) = known().find(|(_, container)| !container.is_running)?;
    let (runs, _) = known().find(|(_, container)| container.is_running)?;
    Some(format!("container {ended} has ended, but {runs} still runs"))
}

/// Why a pod has no node.
fn pending(world: &World, pod: &Pod) -> String {
    match pod.unschedulable.map(|entry| &entry.fact.what) {
        Some(What::Unschedulable { message }) => {
            let mut why = plain(message);
            if message.contains("preemptionPolicy=Never") {
                why.push_str(", and its preemptionPolicy is Never");
            }
            match selector(world, pod).filter(|_| why.contains("nodeSelector")) {
                Some(labels) => format!("{why} ({labels})"),
                None => why,
            }
        }
        _ => untried(world, pod).unwrap_or_else(|| "the scheduler has not tried to place it".to_owned()),
    }
}

/// The setting that keeps a pod from the default scheduler.
fn untried(world: &World, pod: &Pod) -> Option<String> {
    let spec = world.record.object(pod.owner.unwrap_or(pod.key))?.pod_spec()?;
    if let Some(gate) = spec.scheduling_gates.first() {
        return Some(format!("it has the scheduling gate {}", gate.name));
    }
    let name = spec.scheduler_name.as_str();
    (!matches!(name, "" | "default-scheduler"))
        .then(|| format!("its schedulerName is {name}, and no such scheduler has tried to place it"))
}

/// The nodeSelector of the pod: `disktype=ssd`.
fn selector(world: &World, pod: &Pod) -> Option<String> {
    let object = world.record.object(pod.owner.unwrap_or(pod.key))?;
    let labels = &object.pod_spec()?.node_selector;
    let pairs: Vec<String> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    (!pairs.is_empty()).then(|| pairs.join(","))
}

/// Why a pod that was marked for deletion still exists. `None` if it had too little time to end.
fn ending(world: &World, pod: &Pod, marked: &Entry) -> Option<&'static str> {
    let What::DeletionMarked { grace_seconds, .. } = marked.fact.what else { return None };
    if world.at.since(marked.at) < Duration::from_secs(grace_seconds) + ENDING {
        return None;
    }
    let node = pod.node.and_then(|node| world.nodes.get(node));
    Some(match node.filter(|node| node.is_lost()) {
        Some(_) => "its node is lost, so no kubelet can confirm the end; delete the Node object, or the pod by force",
        None => "it has finalizers, or its containers have not ended",
    })
}

/// The container whose last run failed and that waits for its next start. The latest failure
/// counts.
fn crash<'p, 'r>(pod: &'p Pod<'r>) -> Option<(&'r str, &'p Container<'r>)> {
    let failed = |container: &Container| match container.exited.map(|entry| &entry.fact.what) {
        Some(What::ContainerExited { code, .. }) => !container.is_running && (*code != 0 || container.restarts > 0),
        _ => false,
    };
    let crashed = pod.containers.iter().filter(|(_, container)| failed(container));
    crashed.max_by_key(|(_, container)| container.exited.map(|entry| entry.id)).map(|(name, known)| (*name, known))
}

/// `container web exits with code 1`, `container web is OOMKilled, its memory limit is 256Mi`.
pub fn exit_words(name: &str, container: &Container) -> String {
    match container.exited.map(|entry| &entry.fact.what) {
        Some(What::ContainerExited { out_of_memory: Some(limit), .. }) if limit.is_empty() => {
            format!("container {name} is OOMKilled, without a memory limit of its own")
        }
        Some(What::ContainerExited { out_of_memory: Some(limit), .. }) => {
            format!("container {name} is OOMKilled at its limit of {limit}")
        }
        Some(What::ContainerExited { code, .. }) => format!("container {name} exits with code {code}"),
        _ => format!("the end of container {name} was not observed"),
    }
}

/// The disruption budgets of the record that select the pods of this workload, or this pod.
pub fn budgets<'w>(world: &'w World, of: &'w Key) -> impl Iterator<Item = &'w PodDisruptionBudget> {
    let labels = world.record.object(of).and_then(Object::pod_labels);
    let budgets = world.record.objects.iter().filter_map(|object| object.0.as_pod_disruption_budget());
    budgets.filter(move |budget| {
        budget.meta.namespace == *of.namespace() && labels.is_some_and(|labels| budget.selects(labels))
    })
}

/// What a budget demands, and what it has: `PodDisruptionBudget web needs 2 healthy pods of 2 and
/// has 2`. The record has only the numbers at the end of the run.
pub fn budget_words(world: &World, budget: &PodDisruptionBudget) -> String {
    let (meta, spec, status) = (&budget.meta, &budget.spec, &budget.status);
    let name = object(&Key::new(Kind::PodDisruptionBudget, &meta.namespace, &meta.name));
    if world.is_end() {
        let (wanted, all, healthy) = (status.desired_healthy, status.expected_pods, status.current_healthy);
        return format!("{name} needs {wanted} healthy pods of {all} and has {healthy}");
    }
    match (&spec.min_available, &spec.max_unavailable) {
        (Some(least), _) => format!("{name} has minAvailable {least}"),
        (None, Some(most)) => format!("{name} has maxUnavailable {most}"),
        (None, None) => format!("{name} has no limit"),
    }
}

/// Why evictions of pods of this workload are refused, if some still are at this time: one sentence
/// for each drain.
pub fn refused(world: &World, workload: &Key, pods: &[&Pod]) -> Vec<String> {
    let mut drains: SortedMap<&str, Vec<(&Entry, &Key)>> = SortedMap::new();
    for pod in pods {
        if let Some(entry) = held_up(world, pod)
            && let What::Decided { text } = &entry.fact.what
        {
            let drain = text.split(": eviction refused").next().unwrap_or_default();
            drains.entry(drain).or_default().push((entry, pod.key));
        }
    }
    let mut budgets = budgets(world, workload);
    let budget = budgets.find(|budget| budget.status.disruptions_allowed == 0 || !world.is_end());
    let words = |budget| budget_words(world, budget);
    let why = budget.map_or_else(|| "its disruption budget allows no eviction".to_owned(), words);
    let line = |(drain, held): (&str, Vec<(&Entry, &Key)>)| {
        let (entry, pod) = held[0];
        let since = tenths(entry.at.since(world.record.scenario.start));
        let more = if held.len() > 1 { format!(" and {} more", held.len() - 1) } else { String::new() };
        capital(&format!("{drain} has been waiting since {since} s to evict {}{more}: {why}", pod.name()))
    };
    drains.into_iter().map(line).collect()
}

/// The last refused eviction of a pod that was not evicted since.
pub fn held_up<'r>(world: &World, pod: &Pod<'r>) -> Option<&'r Entry> {
    let entry = pod.refused.filter(|_| pod.deleted.is_none() && pod.removed.is_none())?;
    // The drain may have been given up in the meantime.
    let What::Decided { text } = &entry.fact.what else { return None };
    let step = text.split(": eviction refused").next().unwrap_or_default();
    let ended = world.record.facts.iter().take_while(|fact| fact.at <= world.at).any(|fact| match &fact.fact.what {
        What::StepDone { description, .. } => fact.id > entry.id && **description == *step,
        What::StepFailed { error, .. } => fact.id > entry.id && error.starts_with(step),
        _ => false,
    });
    (!ended).then_some(entry)
}
