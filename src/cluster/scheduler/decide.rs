//! Makes one scheduling decision as a pure function: filter, score, choose (upstream
//! `schedule_one.go`). This is the fast version, which works on columns.
//! [`explain`](super::explain()) is the simple version with the same result.

use clustersim_base::{KubernetesVersion, ReleaseRule, Stream};

use super::filters::{Filters, Rejection};
use super::nodes::{NodeTable, Slot};
use super::plugins::{Cycle, PluginSet, Score};
use super::pods::PodInfo;
use super::preemption::{self, Nomination, Preemption};
use super::profile::Profile;
use super::refusal::{FailureMessage, NodeRejections};
use super::ring::NodeSample;
use super::snapshot::Snapshot;
use super::tables::{Raw, Table};

/// How many nodes a scheduling cycle checks, and where it starts.
#[derive(Clone, Copy, Debug)]
pub struct Sampling {
    /// `percentageOfNodesToScore`. 0: adaptive.
    pub percentage: u32,
    /// Index of the node at which the next cycle starts, so that all nodes are checked in turn.
    pub next: usize,
}

/// A cycle looks for at least this many feasible nodes (`minFeasibleNodesToFind`).
const MIN_FEASIBLE: usize = 100;

impl Sampling {
    /// Checks all nodes, starting with the first.
    pub const ALL: Sampling = Sampling { percentage: 100, next: 0 };

    /// The number of feasible nodes after which the search stops, if there are `nodes` in total
    /// (`numFeasibleNodesToFind`).
    pub fn enough(&self, nodes: usize) -> usize {
        if nodes < MIN_FEASIBLE {
            return nodes;
        }
        let percentage = match self.percentage as usize {
            0 => 50usize.saturating_sub(nodes / 125).max(5),
            given => given.min(100),
        };
        (nodes * percentage / 100).max(MIN_FEASIBLE)
    }
}

/// The result of a scheduling cycle.
#[derive(Clone, Debug)]
pub enum Decision {
    Node(Slot),
    Unschedulable(Failure),
}

/// Why no node is feasible, and what happens to the pod's nomination.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The plugins that rejected nodes. Their queueing hints decide which events trigger the next
    /// attempt.
    pub plugins: PluginSet,
    pub message: FailureMessage,
    pub nominated: Nominated,
}

/// The pod's nomination after a failed cycle.
#[derive(Clone, Debug)]
pub enum Nominated {
    /// The nomination did not change.
    Kept,
    /// The nomination was removed, because preemption found no node.
    Cleared,
    /// Preemption found a node.
    To(Nomination),
}

/// Chooses a node for a pod. Updates `sampling` for the next cycle. `ties` chooses between nodes
/// with equal scores and between equal candidates for preemption.
pub fn decide(
    profile: &Profile,
    pod: &PodInfo,
    snapshot: &Snapshot,
    sampling: &mut Sampling,
    ties: &mut Stream,
) -> Decision {
    let cycle = Cycle { pod, snapshot };
    let table = snapshot.nodes();
    if table.is_empty() {
        let message = FailureMessage::plain("no nodes available to schedule pods");
        return Decision::Unschedulable(Failure { plugins: PluginSet::default(), message, nominated: Nominated::Kept });
    }
    let mut filters = match Filters::prepare(profile, cycle) {
        Ok(filters) => filters,
        Err(rejection) => {
            let mut plugins = PluginSet::default();
            plugins.insert(rejection.plugin);
            let message = message_at_once(table.len(), &rejection);
            return Decision::Unschedulable(Failure { plugins, message, nominated: Nominated::Kept });
        }
    };
    if let Some(slot) = nominated_node(&mut filters) {
        return Decision::Node(slot);
    }
    let mut tables = snapshot.tables();
    // The table is made for pods without a node name, so it can't be used for one with a name
    // (which only occurs in tests). It is not worthwhile if only a few nodes are candidates.
    let known =
        (pod.pod().node.is_none() && !filters.is_narrowed()).then(|| tables.get(profile, cycle, filters.of_node()));
    let (sample, feasible) = match known.and_then(Table::ring).filter(|_| filters.are_all_of_node()) {
        None => (None, find_feasible(&mut filters, known, table, sampling)),
        Some(ring) => {
            let (sample, feasible) =
                ring.sample(table.order(), sampling.next % table.len(), sampling.enough(table.len()));
            sampling.next = (sampling.next + sample.checked()) % table.len();
            (Some(sample), feasible)
        }
    };
    match feasible.as_slice() {
        [] => Decision::Unschedulable(fail(profile, &mut filters, known, ties)),
        [only] => Decision::Node(*only),
        _ => {
            let scorers = scorers(profile, cycle, &feasible, known);
            let totals_of = |nodes: &[Slot]| totals(&scorers, nodes, known, table);
            let mut exceptions = Vec::new();
            if let Some(sample) = sample.filter(|_| NodeSample::has_few_zones(table))
                && scorers.iter().all(|scorer| scorer.score.is_by_zone(table, &mut exceptions))
            {
                return Decision::Node(sample.choose(table, &exceptions, totals_of, ties));
            }
            let totals = totals_of(&feasible);
            let highest = *totals.iter().max().expect("at least two nodes are feasible");
            let best = || feasible.iter().zip(&totals).filter(|(_, total)| **total == highest).map(|(slot, _)| *slot);
            let chosen = match best().count() {
                1 => 0,
                several => ties.index(several),
            };
            Decision::Node(best().nth(chosen).expect("the index is smaller than the number of best nodes"))
        }
    }
}

/// The node to which the pod is nominated, if it fits there. Other nodes are then not checked
/// (`evaluateNominatedNode`).
pub(super) fn nominated_node(filters: &mut Filters<'_>) -> Option<Slot> {
    let Cycle { pod, snapshot } = filters.cycle;
    let name = &pod.pod().status.nominated_node_name;
    if name.is_empty() {
        return None;
    }
    let slot = snapshot.nodes().slot(name)?;
    filters.accept_nominated(snapshot.nodes().info(slot)).then_some(slot)
}

/// Checks nodes from `sampling.next` on, until enough of them are feasible.
fn find_feasible(
    filters: &mut Filters<'_>,
    known: Option<&Table>,
    table: &NodeTable,
    sampling: &mut Sampling,
) -> Vec<Slot> {
    // Copy the candidates only if plugins have restricted them, because then there are few.
    let narrowed: Option<Vec<Slot>> = filters.is_narrowed().then(|| filters.candidates().to_vec());
    let candidates = narrowed.as_deref().unwrap_or(table.order());
    let enough = sampling.enough(candidates.len());
    let mut feasible = Vec::with_capacity(enough);
    let mut fit = Vec::new();
    let mut looked_at = 0;
    if candidates.is_empty() {
        return feasible;
    }
    let start = sampling.next % candidates.len();
    while looked_at < candidates.len() && feasible.len() < enough {
        // Check a contiguous piece of the ring at a time. It is at least 64 nodes long, so that
        // rejections don't lead to many small pieces. Superfluous results are dropped.
        let at = (start + looked_at) % candidates.len();
        let piece = (enough - feasible.len()).max(64).min(candidates.len() - at).min(candidates.len() - looked_at);
        let nodes = &candidates[at..at + piece];
        fit.clear();
        fit.resize(piece, true);
        filters.filter_all(nodes, known, &mut fit);
        // Usually all nodes fit, and one copy is much faster than a branch per node.
        if feasible.len() + piece <= enough && fit.iter().all(|fit| *fit) {
            feasible.extend_from_slice(nodes);
            looked_at += piece;
            continue;
        }
        for (slot, fit) in nodes.iter().zip(&fit) {
            looked_at += 1;
            if *fit {
                feasible.push(*slot);
                if feasible.len() == enough {
                    break;
                }
            }
        }
    }
    sampling.next = (sampling.next + looked_at) % table.len();
    feasible
}

/// A score that is neither in the sums of the table nor equal for all nodes.
struct Scorer<'a> {
    score: Box<dyn Score + 'a>,
    weight: i64,
    /// The raw scores, if the table has them.
    raw: Option<&'a Raw>,
}

fn scorers<'a>(profile: &Profile, cycle: Cycle<'a>, feasible: &[Slot], known: Option<&'a Table>) -> Vec<Scorer<'a>> {
    let mut scorers = Vec::new();
    for (plugin, weight) in profile.scores() {
        let raw = match known.filter(|_| plugin.is_of_node()) {
            None => None,
            Some(known) => match known.raw(plugin.id()).filter(|raw| raw.nonzero > 0) {
                None => continue,
                raw => raw,
            },
        };
        scorers.extend(plugin.pre_score(cycle, feasible).map(|score| Scorer { score, weight: *weight, raw }));
    }
    scorers
}

/// The weighted sum of all scores for each of the nodes. Scores that are equal for all nodes are
/// left out.
fn totals(scorers: &[Scorer<'_>], nodes: &[Slot], known: Option<&Table>, table: &NodeTable) -> Vec<i64> {
    let mut totals: Vec<i64> = match known {
        None => vec![0; nodes.len()],
        Some(known) => nodes.iter().map(|slot| known.sum(*slot)).collect(),
    };
    let mut scores = Vec::new();
    for Scorer { score, weight, raw } in scorers {
        scores.resize(nodes.len(), 0);
        match raw {
            None => score.score_all(nodes, table, &mut scores),
            Some(raw) => nodes.iter().zip(&mut scores).for_each(|(slot, score)| *score = raw.scores[slot.index()]),
        }
        score.normalize(nodes, &mut scores);
        for (total, score) in totals.iter_mut().zip(&scores) {
            *total += weight * score;
        }
    }
    totals
}

/// Collects the reasons why no node is feasible, and tries preemption.
fn fail(profile: &Profile, filters: &mut Filters<'_>, known: Option<&Table>, ties: &mut Stream) -> Failure {
    let decisive = known.filter(|_| filters.are_all_of_node());
    let release = profile.release();
    let mut collect = || NodeRejections::new(filters.cycle.snapshot.nodes().len(), &filters.rejections(known), release);
    let refusal = match decisive {
        Some(table) => table.refusal(collect),
        None => &collect(),
    };
    let preemption = profile.preemption().map(|limits| preemption::preempt(limits, filters, &refusal.may_help, ties));
    let nominated = match &preemption {
        Some(preemption) if !preemption.candidates.is_empty() => {
            let chosen = match preemption.best.as_slice() {
                [only] => *only,
                several => several[ties.index(several.len())],
            };
            Nominated::To(preemption.nomination(chosen, filters))
        }
        Some(preemption) if preemption.eligible => Nominated::Cleared,
        _ => Nominated::Kept,
    };
    let chosen = match &nominated {
        Nominated::To(nomination) => Some(nomination),
        Nominated::Kept | Nominated::Cleared => None,
    };
    Failure { plugins: refusal.plugins, message: message(refusal, preemption.as_ref(), chosen, release), nominated }
}

/// The message of the event for a failed cycle. Event objects hold at most 1,024 bytes (k/k
/// `pkg/apis/core/validation/events.go`, `NoteLengthLimit`).
pub(super) fn event_message(message: &str) -> String {
    const MAX: usize = 1024;
    if message.len() <= MAX {
        message.to_owned()
    } else {
        format!("{} ...", &message[..message.floor_char_boundary(MAX - 4)])
    }
}

/// The message of a failed cycle: how many nodes were rejected for each reason, and the result of
/// preemption. `chosen` is the nomination, if preemption has found one.
pub(super) fn message(
    refusal: &NodeRejections,
    preemption: Option<&Preemption>,
    chosen: Option<&Nomination>,
    release: KubernetesVersion,
) -> FailureMessage {
    match preemption.map(|preemption| post_filter_message(preemption, chosen, release)) {
        Some(more) if !more.is_empty() => refusal.message.followed_by(&more),
        _ => refusal.message.clone(),
    }
}

/// The message of PostFilter. The plugin DynamicResources runs before DefaultPreemption. It has
/// nothing to free, because a claim has devices only while a pod uses it.
pub(super) fn post_filter_message(
    preemption: &Preemption,
    chosen: Option<&Nomination>,
    release: KubernetesVersion,
) -> String {
    match (chosen, release.has(ReleaseRule::PreemptionMessage)) {
        (None, false) => format!("no new claims to deallocate, preemption: {}", preemption.message),
        (None, true) => format!("preemption: {}", preemption.message),
        (Some(_), false) => String::new(),
        (Some(Nomination { node, victims, .. }), true) => {
            let victims = victims.len();
            format!("preemption: found a potential placement for pod on node {node}, preempting {victims} victims")
        }
    }
}

/// The message if a plugin rejects the pod for all nodes at once. PostFilter then ends with an
/// error, because the plugin DynamicResources does not find its state (a peculiarity of upstream).
pub(super) fn message_at_once(nodes: usize, rejection: &Rejection) -> FailureMessage {
    let reasons: Vec<&str> = rejection.reasons.iter().map(|reason| &**reason).collect();
    FailureMessage::plain(format!("0/{nodes} nodes are available: {}. {POST_FILTER_ERROR}", reasons.join(", ")))
}

pub(super) const POST_FILTER_ERROR: &str = "not found";
