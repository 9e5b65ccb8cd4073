//! Which objects a person means by `pod/web-7d4`, `svc/web`, `node/*` or `etcd`, among those that
//! occurred in a run.

use clustersim_base::{Order, SortedSet};
use clustersim_objects::{Key, Kind, Reference};
use clustersim_protocol::wire::fact::Subject;
use clustersim_simulator::engine::record::Record;

use super::facts::Begun;

/// The subject of a story.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Topic {
    Object(Key),
    /// The leaders of etcd.
    Etcd,
    /// The leaders among the instances of a component.
    Lease(Led),
    /// A fault of the scenario. Faults count from 0 in the order in which they began.
    Fault(usize),
    /// A step of the scenario, counted in the same way.
    Step(usize),
}

/// The components that elect their leader through a Lease.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Led {
    ControllerManager,
    Scheduler,
}

const LEASES: [(&str, Led); 2] =
    [("kube-controller-manager", Led::ControllerManager), ("kube-scheduler", Led::Scheduler)];

/// How many names an error suggests.
const SUGGESTIONS: usize = 3;

/// Returns the topics that `text` names: an exact name, a unique prefix, `prefix*`, or `*`, after a
/// kind. Without a kind, it is the exact name of a workload. See [`Reference`] for namespaces;
/// `namespace` is the default. The error names the objects that occurred instead.
pub fn find(record: &Record, text: &str, namespace: &str) -> Result<Vec<Topic>, String> {
    if text.eq_ignore_ascii_case("etcd") {
        return Ok(vec![Topic::Etcd]);
    }
    if let Some((kind @ ("fault" | "step"), number)) = text.split_once('/') {
        return faults_or_steps(record, kind, number);
    }
    let Some(Reference { kind: Some(kind), namespace: given, name }) = Reference::parse(text) else {
        return workload(record, text, namespace).map(|topic| vec![topic]);
    };
    let lower = text.split('/').next().unwrap_or_default().to_ascii_lowercase();
    let is_default = given.is_none() && namespace == "default";
    let namespace = given.unwrap_or(namespace);
    let occurred = occurred(record, kind, namespace);
    let candidates = |names: &[&str]| names.iter().map(|name| format!("{lower}/{name}")).collect::<Vec<_>>().join(", ");
    let names: Vec<&str> = occurred.iter().map(|(name, _)| name.as_str()).collect();
    let topics = |pick: &dyn Fn(&str) -> bool| -> Vec<Topic> {
        occurred.iter().filter(|(candidate, _)| pick(candidate)).map(|(_, topic)| topic.clone()).collect()
    };
    let found = match name.strip_suffix('*') {
        Some(prefix) => topics(&|candidate| candidate.starts_with(prefix)),
        None => {
            let exact = topics(&|candidate| candidate == name);
            if exact.is_empty() { topics(&|candidate| candidate.starts_with(name)) } else { exact }
        }
    };
    let scope =
        if kind.namespaced() && kind != Kind::Lease { format!(" in namespace {namespace}") } else { String::new() };
    if found.is_empty() {
        let exact = keys(record).filter(|key| is_default && key.kind() == kind && key.name() == name);
        if let [only] = exact.collect::<SortedSet<_>>().into_iter().collect::<Vec<_>>()[..] {
            return Ok(vec![Topic::Object(only.clone())]);
        }
        return Err(if names.is_empty() {
            format!("{text}: no {kind} occurred in the run{scope}")
        } else {
            let near = nearest(name, names, SUGGESTIONS);
            format!("{text}: no such object occurred in the run{scope} (nearest: {})", candidates(&near))
        });
    }
    if found.len() > 1 && !name.ends_with('*') {
        let some: Vec<&str> =
            names.iter().copied().filter(|candidate| candidate.starts_with(name)).take(SUGGESTIONS).collect();
        let more =
            if found.len() > some.len() { format!(" and {} more", found.len() - some.len()) } else { String::new() };
        return Err(format!(
            "{text}: {} objects have this prefix: {}{more} ({text}* selects all of them)",
            found.len(),
            candidates(&some)
        ));
    }
    Ok(found)
}

/// The faults or steps that `fault/1`, `step/2` or `step/*` refer to.
fn faults_or_steps(record: &Record, kind: &str, number: &str) -> Result<Vec<Topic>, String> {
    let (all, topic): (_, fn(usize) -> Topic) = match kind {
        "fault" => (Begun::faults(record), Topic::Fault),
        _ => (Begun::steps(record), Topic::Step),
    };
    if number == "*" && !all.is_empty() {
        return Ok((0..all.len()).map(topic).collect());
    }
    match number.parse::<usize>() {
        Ok(number) if (1..=all.len()).contains(&number) => Ok(vec![topic(number - 1)]),
        _ if all.is_empty() => Err(format!("{kind}/{number}: the run has no {kind}s")),
        _ => {
            let shown = |(index, begun): (usize, &Begun)| format!("{kind}/{} ({})", index + 1, begun.description);
            let some: Vec<String> = all.iter().enumerate().take(SUGGESTIONS).map(shown).collect();
            let more =
                if all.len() > some.len() { format!(" and {} more", all.len() - some.len()) } else { String::new() };
            Err(format!("{kind}/{number}: no such {kind} began in the run (there are {}{more})", some.join(", ")))
        }
    }
}

/// The workload that a name without a kind refers to.
fn workload(record: &Record, text: &str, namespace: &str) -> Result<Topic, String> {
    let plain = text.strip_prefix("jobset/").unwrap_or(text);
    if let Some(Reference { kind: None, namespace: given, name }) = Reference::parse(plain) {
        let is_workload = |key: &Key| key.kind().is_workload() || key.kind().is_job_set();
        let mut named: SortedSet<&Key> = keys(record).filter(|key| is_workload(key) && key.name() == name).collect();
        // The job of a trace is a pod, or a gang of pods.
        if named.is_empty() {
            named.extend(super::conclusion::first_pod_of(record, name));
            named.extend(keys(record).filter(|key| key.kind() == Kind::Pod && key.name() == name));
        }
        let wanted = given.unwrap_or(namespace);
        let mut found: Vec<&Key> = named.iter().copied().filter(|key| key.namespace() == wanted).collect();
        if found.is_empty() && given.is_none() {
            found = named.into_iter().collect();
        }
        match found[..] {
            [] => {}
            [only] => return Ok(Topic::Object(only.clone())),
            _ => {
                let candidates = found.iter().map(|key| Reference::to(key)).collect::<Vec<_>>().join(", ");
                return Err(format!("{text}: several workloads have this name: {candidates}"));
            }
        }
    }
    Err(match text.split_once('/').filter(|(kind, name)| !kind.is_empty() && !name.is_empty()) {
        None => format!(
            "\"{text}\" names no object (expected KIND/NAME, as in pod/web-0 or node/worker-1, a workload, or etcd)"
        ),
        Some((kind, _)) => {
            let names: Vec<String> = Kind::built_in().flat_map(Kind::words).collect();
            let near = nearest(&kind.to_ascii_lowercase(), names.iter().map(String::as_str), 1).concat();
            format!("{text}: no such kind: \"{kind}\" (did you mean \"{near}\"?)")
        }
    })
}

/// The objects that the record has facts about.
fn keys(record: &Record) -> impl Iterator<Item = &Key> {
    record.facts.iter().filter_map(|entry| match &entry.fact.subject {
        Subject::Object(key) => Some(key),
        _ => None,
    })
}

/// All of a kind that the record has facts about, by name.
fn occurred(record: &Record, kind: Kind, namespace: &str) -> Vec<(String, Topic)> {
    if kind == Kind::Lease {
        return LEASES.iter().map(|(name, led)| ((*name).to_owned(), Topic::Lease(*led))).collect();
    }
    let is_meant = |key: &&Key| key.kind() == kind && (!kind.namespaced() || key.namespace() == namespace);
    let found: SortedSet<&Key> = keys(record).filter(is_meant).collect();
    found.into_iter().map(|key| (key.name().to_owned(), Topic::Object(key.clone()))).collect()
}

/// The `count` candidates most like `wrong`.
fn nearest<'a>(wrong: &str, candidates: impl IntoIterator<Item = &'a str>, count: usize) -> Vec<&'a str> {
    let mut all: Vec<&str> = candidates.into_iter().collect();
    all.order_by_key(|candidate| (strsim::damerau_levenshtein(wrong, candidate), *candidate));
    all.truncate(count);
    all
}

/// What the story is called.
pub fn title(record: &Record, topic: &Topic) -> String {
    let numbered = |what: &str, all: Vec<Begun>, number: usize| {
        all.get(number).map_or_else(String::new, |begun| format!("{what} {}: {}", number + 1, begun.description))
    };
    match topic {
        Topic::Fault(number) => numbered("Fault", Begun::faults(record), *number),
        Topic::Step(number) => numbered("Step", Begun::steps(record), *number),
        Topic::Object(key) if key.namespace().is_empty() => format!("{} {}", key.kind(), key.name()),
        Topic::Object(key) => format!("{} {}/{}", key.kind(), key.namespace(), key.name()),
        Topic::Etcd => "etcd: who led, and why".to_owned(),
        Topic::Lease(led) => {
            let name = LEASES.iter().find(|(_, other)| other == led).map_or("", |(name, _)| name);
            format!("Lease kube-system/{name}: who led, and why")
        }
    }
}
