//! Follows each break backwards along the calls, to the entries that it takes down.

use std::collections::VecDeque;

use clustersim_analysis::difference::is_worse;
use clustersim_analysis::model::path_name;
use clustersim_base::words::span_rounded_up;
use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_scenario::graph::{Call, Graph, Necessity, short_name};
use serde::Serialize;

use super::calls::Break;
use crate::judge::{Class, Explanation, FOR_GOOD, Finding, Risk};
use crate::run::ObservedRun;

/// An entry that a finding takes down, or may take down.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FailedEntry {
    /// The Service, as `NAMESPACE/NAME`.
    pub entry: String,
    /// How users reach it.
    pub through: Vec<String>,
    /// False if the need of a call on the chain is unknown.
    pub certain: bool,
    /// `None` if the failure lasts until the end.
    pub seconds: Option<u64>,
    /// The callers from the entry on, and then the Service that they lack.
    pub chain: Vec<String>,
}

impl FailedEntry {
    /// `shop/web (shop.example.com/) fails for 48 s`
    pub(crate) fn words(&self) -> String {
        let ways = self
            .through
            .first()
            .map(|first| format!(" ({first}{})", if self.through.len() > 1 { ", ..." } else { "" }));
        let time = self
            .seconds
            .map_or("permanently".to_owned(), |it| format!("for {}", span_rounded_up(Duration::from_secs(it))));
        format!("{}{} {} {time}", self.entry, ways.unwrap_or_default(), if self.certain { "fails" } else { "may fail" })
    }
}

/// The calls from an entry to a break, each with its caller and Service.
type Chain<'g> = Vec<(&'g (Key, Key), &'g Call)>;

/// The graph, from callees to callers.
struct Upstream<'g> {
    callers: SortedMap<&'g Key, Chain<'g>>,
    /// The Services in front of each workload.
    services: SortedMap<&'g Key, Vec<&'g Key>>,
}

impl<'g> Upstream<'g> {
    fn new(run: &ObservedRun, graph: &'g Graph) -> Upstream<'g> {
        let (mut callers, mut services) = (SortedMap::<&Key, Chain>::new(), SortedMap::<&Key, Vec<&Key>>::new());
        // Pods that keep running no longer need what they have waited for.
        let starts = |caller: &Key| run.touched.get(caller).is_some_and(|it| it.created > 0);
        for (ends, call) in graph
            .calls
            .iter()
            .filter(|(ends, it)| it.matters() && (it.for_requests || (it.for_start && starts(&ends.0))))
        {
            callers.entry(&ends.1).or_default().push((ends, call));
        }
        for (service, workloads) in &graph.servers {
            workloads.iter().for_each(|workload| services.entry(workload).or_default().push(service));
        }
        Upstream { callers, services }
    }

    /// The Services that a break takes down, each with a shortest chain, and the failing callers.
    fn reach(&self, it: &'g Break, is_certain: bool) -> (SortedMap<&'g Key, Chain<'g>>, SortedSet<&'g Key>) {
        let (mut reached, mut failing) = (SortedMap::new(), SortedSet::new());
        if it.caller.as_ref().is_none_or(|caller| *caller == it.service) {
            reached.insert(&it.service, Chain::new());
        }
        let mut open = VecDeque::from([(&it.service, Chain::new())]);
        while let Some((service, chain)) = open.pop_front() {
            for step @ ((caller, _), call) in self.callers.get(&service).into_iter().flatten().copied() {
                let is_hit = !chain.is_empty() || it.caller.as_ref().is_none_or(|only| only == caller);
                if !is_hit || (is_certain && !is_sure(call)) || !failing.insert(caller) {
                    continue;
                }
                for service in self.services.get(&caller).into_iter().flatten().copied() {
                    if !reached.contains_key(&service) {
                        let longer = [&[step][..], &chain[..]].concat();
                        reached.insert(service, longer.clone());
                        open.push_back((service, longer));
                    }
                }
            }
        }
        (reached, failing)
    }
}

/// Whether the caller is certain to fail without the Service. Old pods serve while new ones wait.
fn is_sure(call: &Call) -> bool {
    call.need == Necessity::Required && call.for_requests
}

/// The time in which any of these breaks lasts.
fn length<'b>(breaks: impl Iterator<Item = &'b Break>) -> Duration {
    let mut times: Vec<(Time, Time)> = breaks.flat_map(|it| it.times.iter().copied()).collect();
    times.order();
    let add = |(sum, end): (Duration, Time), (from, until): (Time, Time)| {
        (sum + until.max(end).since(from.max(end)), until.max(end))
    };
    if times.iter().any(|(_, until)| *until == Time::NEVER) {
        FOR_GOOD
    } else {
        times.into_iter().fold((Duration::ZERO, Time::ZERO), add).0
    }
}

fn seconds(length: Duration) -> Option<u64> {
    (length != FOR_GOOD).then(|| length.as_millis().div_ceil(1000))
}

/// One way in which an entry fails.
struct Way<'g> {
    from: &'g Break,
    /// The ingress controller or gateway at which the chain begins, if the entry itself works.
    gate: Option<&'g Key>,
    chain: Chain<'g>,
    failure: FailedEntry,
}

impl Way<'_> {
    /// Whether the break is that of the entry itself.
    fn is_direct(&self) -> bool {
        self.chain.is_empty() && self.gate.is_none()
    }
}

/// Tells the finding of each break what it takes down, and adds a finding for each entry that fails
/// because of another Service.
pub fn to_entries<'g>(run: &ObservedRun, graph: &'g Graph, breaks: &'g [Break], found: &mut Vec<Finding>) {
    if breaks.is_empty() {
        return;
    }
    let (upstream, mut by_entry) = (Upstream::new(run, graph), SortedMap::<&Key, Vec<Way>>::new());
    for from in breaks {
        let finding = &mut found[from.finding];
        let (all, callers) = upstream.reach(from, false);
        let sure = if finding.class == finding.would_be { upstream.reach(from, true).0 } else { Default::default() };
        finding.callers = callers.into_iter().map(path_name).collect();
        let is_entry = graph.entries.contains_key(&from.service);
        let is_gate = graph.gates.values().any(|gates| gates.contains(&from.service));
        finding.has_no_known_caller =
            !is_entry && !is_gate && !graph.real_calls().any(|(ends, _)| ends.1 == from.service);
        for (entry, through) in &graph.entries {
            // With several gates, it is not known which users pass through which.
            let gates = graph.gates.get(entry).map(Vec::from_iter).unwrap_or_default();
            let among = |reached: &SortedMap<&Key, Chain<'g>>, is_certain: bool| {
                let own = reached.get(&entry).map(|chain| (None, chain.clone(), is_certain));
                let gates = gates.iter().filter(|_| !is_certain || gates.len() == 1);
                own.or_else(|| gates.copied().find_map(|it| Some((Some(it), reached.get(&it)?.clone(), is_certain))))
            };
            let Some((gate, chain, certain)) = among(&sure, true).or_else(|| among(&all, false)) else { continue };
            let callers = gate.map(|_| entry).into_iter().chain(chain.iter().map(|(ends, _)| &ends.0));
            let failure = FailedEntry {
                entry: path_name(entry),
                through: through.clone(),
                certain,
                seconds: seconds(length(std::iter::once(from))),
                chain: callers.chain([&from.service]).map(path_name).collect(),
            };
            finding.entries.push(failure.clone());
            // To accept a break is to say that the callers of unknown need can bear it.
            if failure.certain || !run.experiment.accepts(finding) {
                by_entry.entry(entry).or_default().push(Way { from, gate, chain, failure });
            }
        }
    }
    for (entry, ways) in by_entry {
        // A finding says something only if the entry fails for clearly longer than is known.
        let mut known = length(ways.iter().filter(|way| way.is_direct()).map(|way| way.from));
        for is_certain in [true, false] {
            let counted = || ways.iter().filter(|way| way.failure.certain || !is_certain);
            let lasts = length(counted().map(|way| way.from));
            let own = ways.iter().rev().filter(|way| way.failure.certain == is_certain && !way.is_direct());
            let longest = own.max_by_key(|way| (length(std::iter::once(way.from)), std::cmp::Reverse(way.chain.len())));
            if let Some(way) = longest.filter(|_| is_worse(lasts.as_millis(), known.as_millis())) {
                found.push(of_entry(graph, entry, way, lasts, &found[way.from.finding]));
                known = lasts;
            }
        }
    }
}

/// `first` is the finding of the break.
fn of_entry(graph: &Graph, entry: &Key, way: &Way, lasts: Duration, first: &Finding) -> Finding {
    let failure = FailedEntry { seconds: seconds(lasts), ..way.failure.clone() };
    let name = |key: &Key| short_name(key, entry.namespace());
    let callers: Vec<String> = way.chain.iter().map(|(ends, _)| name(&ends.0)).collect();
    let (last, callee) = (callers.last().cloned().unwrap_or_default(), name(&way.from.service));
    let lacks = if way.from.caller.is_some() { "can't reach" } else { "has no" };
    let lack = if callers.is_empty() { format!("it is behind {callee}") } else { format!("{last} {lacks} {callee}") };
    let summary = format!("the entry point {}: {lack}", failure.words());
    let chain =
        way.gate.map(|_| name(entry)).into_iter().chain(callers).chain([callee]).collect::<Vec<_>>().join(" → ");
    let why = if failure.certain {
        let reasons = [&first.summary, &first.cause].into_iter().skip(usize::from(way.from.caller.is_some()));
        let parts: Vec<&str> =
            [&chain].into_iter().chain(reasons).map(String::as_str).filter(|it| !it.is_empty()).collect();
        Explanation {
            mechanism: first.mechanism,
            instead: first.remedy.clone(),
            fixes: first.fixes.clone(),
            nodes_to_add: first.nodes_to_add.clone(),
            ..Explanation::new(parts.join(": "))
        }
    } else if way.gate.is_some() && graph.gates[entry].len() > 1 {
        Explanation::new(chain).unsure("another ingress controller may serve its users")
    } else if way.chain.iter().all(|(_, call)| is_sure(call)) {
        Explanation::new(chain).unsure("the last call may work after all")
    } else if way.chain.iter().all(|(_, call)| call.need == Necessity::Required) {
        Explanation::new(chain).unsure("only new pods wait for it, and the old ones may be enough")
    } else {
        let unknown = way
            .chain
            .iter()
            .find(|(_, call)| call.need != Necessity::Required)
            .map(|((from, to), _)| (name(from), name(to)));
        let (from, to) = unknown.unwrap_or_default();
        Explanation::new(chain).unsure(&format!("whether {from} works without {to} is not known"))
    };
    let workloads: Vec<&Key> = graph.servers.get(entry).into_iter().flatten().collect();
    let finding =
        Finding::contradiction(Class::FailedEntry, Risk::ENTRY, entry, summary, why).affecting(entry, &workloads);
    Finding { gauges: first.gauges.clone(), entries: vec![failure], ..finding.down_for(lasts) }
}
