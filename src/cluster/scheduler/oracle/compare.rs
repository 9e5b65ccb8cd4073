//! Compares one recorded scheduling attempt with ours, aspect by aspect.

use clustersim_base::{KubernetesVersion, Name, Order, SortedMap, SortedSet};
use clustersim_objects::scheduling::PreemptionPolicy;
use serde_json::Value;

use super::super::decide::{Decision, Nominated, POST_FILTER_ERROR, event_message, post_filter_message};
use super::super::explain::CycleExplanation;
use super::super::filters::Rejection;
use super::super::plugins::Code;
use super::super::pods::PodInfo;
use super::super::preemption::Nomination;
use super::super::snapshot::Snapshot;
use super::super::unschedulable::reworded;
use super::tally::{Aspect, OracleTally};

/// The first difference: what was compared, the recorded value, our value.
type Difference = (String, String, String);

/// Our decision in the state of a recorded attempt.
pub struct OurAttempt<'a> {
    pub release: KubernetesVersion,
    pub pod: &'a PodInfo,
    pub snapshot: &'a Snapshot,
    pub plain: &'a CycleExplanation,
    pub fast: &'a Decision,
}

/// Counts agreements and stores the first difference.
struct Comparer<'a> {
    release: KubernetesVersion,
    tally: &'a mut OracleTally,
    first: Option<Difference>,
}

impl Comparer<'_> {
    fn check(&mut self, aspect: &Aspect, what: &str, theirs: &str, ours: &str) {
        self.tally.count(aspect, 1, u64::from(theirs == ours));
        if theirs != ours {
            self.differ(what, theirs, ours);
        }
    }

    fn differ(&mut self, what: &str, theirs: &str, ours: &str) {
        self.first.get_or_insert_with(|| (what.to_owned(), theirs.to_owned(), ours.to_owned()));
    }

    /// Compares two histograms over nodes. For each value, the smaller of the two counts is the
    /// number of nodes that agree.
    fn histogram(
        &mut self,
        aspect: impl Fn(&str) -> Aspect,
        what: &str,
        theirs: &SortedMap<String, u64>,
        ours: &SortedMap<String, u64>,
    ) {
        let values: SortedSet<&String> = theirs.keys().chain(ours.keys()).collect();
        for value in values {
            let (theirs, ours) = (theirs.get(value).copied().unwrap_or(0), ours.get(value).copied().unwrap_or(0));
            self.tally.count(&aspect(value), theirs.max(ours), theirs.min(ours));
            if theirs != ours {
                self.differ(&format!("{what}, nodes with {value}"), &theirs.to_string(), &ours.to_string());
            }
        }
    }
}

/// Compares an attempt. Returns the first difference, if there is one. `digest`: the recording
/// contains histograms instead of one entry per node.
pub fn attempt(theirs: &Value, digest: bool, ours: &OurAttempt<'_>, tally: &mut OracleTally) -> Option<Difference> {
    let &OurAttempt { release, snapshot, plain, fast, .. } = ours;
    let mut comparer = Comparer { release, tally, first: None };
    let at_once = plain.rejected_at_once.as_ref().map(|rejection| {
        let text = rejection_text(rejection, false, release);
        // If plugins allow no node in common, upstream blames none of them.
        if theirs["preFilter"]["plugin"] == "" { text.replacen(&rejection.plugin.to_string(), "", 1) } else { text }
    });
    if !theirs["preFilter"].is_null() || at_once.is_some() {
        let recorded =
            if theirs["preFilter"].is_null() { "none".to_owned() } else { recorded_rejection(&theirs["preFilter"]) };
        comparer.check(
            &Aspect::PreFilter,
            "the rejection by PreFilter",
            &recorded,
            at_once.as_deref().unwrap_or("none"),
        );
    }
    if digest {
        rejections_by_histogram(&mut comparer, &theirs["digest"]["rejected"], plain);
    } else {
        rejections_by_node(&mut comparer, theirs, plain);
    }
    comparer.check(
        &Aspect::Feasible,
        "the number of feasible nodes",
        &theirs["feasible"].to_string(),
        &plain.feasible.to_string(),
    );
    let plugins: Vec<&str> = list(&theirs["plugins"]).iter().filter_map(Value::as_str).collect();
    let our_plugins: Vec<String> = plain.plugins.iter().map(ToString::to_string).collect();
    if !plugins.is_empty() || !our_plugins.is_empty() {
        comparer.check(&Aspect::Plugins, "the plugins that score", &plugins.join(" "), &our_plugins.join(" "));
    }
    if plugins == our_plugins {
        if digest {
            scores_by_histogram(&mut comparer, &theirs["digest"], &plugins, plain);
        }
        scores_by_node(&mut comparer, &theirs["scores"], &plugins, plain, digest);
    }
    best(&mut comparer, theirs, plain);
    post_filter(&mut comparer, theirs, ours);
    if let Some(message) = theirs["message"].as_str() {
        // A recording may have a long message in full, or cut as in an event.
        let reported = event_message(&plain.message.reported);
        comparer.check(&Aspect::Message, "the message", &event_message(message), &reported);
    }
    fast_form(&mut comparer, plain, fast, snapshot);
    comparer.first
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The strings of a JSON array, separated by spaces.
fn words(value: &Value) -> String {
    list(value).iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" ")
}

const fn code_name(code: Code) -> &'static str {
    match code {
        Code::Unschedulable => "Unschedulable",
        Code::UnschedulableAndUnresolvable => "UnschedulableAndUnresolvable",
    }
}

fn reported_reasons(rejection: &Rejection, release: KubernetesVersion) -> SortedSet<&str> {
    rejection.reasons.iter().map(|reason| reworded(reason, release).unwrap_or(reason)).collect()
}

/// Whether both sides have excluded a node in PreFilter through the recorded plugin. If the reason
/// names several plugins, a recording may have only one of them. The message has them all.
fn is_same_exclusion(recorded: &Value, ours: &Rejection) -> bool {
    let names = |plugin: &str| ours.reasons.iter().any(|reason| reason.split(['[', ' ', ']']).any(|it| it == plugin));
    recorded["stage"] == "PreFilter" && ours.in_pre_filter && recorded["plugin"].as_str().is_some_and(names)
}

fn rejection_text(rejection: &Rejection, with_stage: bool, release: KubernetesVersion) -> String {
    let reasons = reported_reasons(rejection, release);
    let stage = if rejection.in_pre_filter && with_stage { " in PreFilter" } else { "" };
    format!("{} {}{stage} {reasons:?}", rejection.plugin, code_name(rejection.code))
}

fn recorded_rejection(value: &Value) -> String {
    let reasons: SortedSet<&str> = list(&value["reasons"]).iter().filter_map(Value::as_str).collect();
    let stage = value["stage"].as_str().map_or(String::new(), |stage| format!(" in {stage}"));
    format!("{} {}{stage} {reasons:?}", value["plugin"].as_str().unwrap_or(""), value["code"].as_str().unwrap_or(""))
}

fn rejections_by_node(comparer: &mut Comparer<'_>, theirs: &Value, plain: &CycleExplanation) {
    let recorded: SortedMap<&str, &Value> =
        theirs["rejected"].as_object().into_iter().flatten().map(|(node, value)| (node.as_str(), value)).collect();
    let nodes: SortedSet<&str> = recorded.keys().copied().chain(plain.rejected.keys().map(Name::as_str)).collect();
    for node in nodes {
        let ours = plain.rejected.get(node);
        let plugin = match (recorded.get(node), ours) {
            (Some(value), _) => value["plugin"].as_str().unwrap_or("").to_owned(),
            (None, ours) => ours.expect("the node was rejected on at least one side").plugin.to_string(),
        };
        let their_text = recorded.get(node).map_or("passes".to_owned(), |value| recorded_rejection(value));
        let our_text = match (recorded.get(node), ours) {
            (Some(value), Some(rejection)) if is_same_exclusion(value, rejection) => their_text.clone(),
            (_, Some(rejection)) => rejection_text(rejection, true, comparer.release),
            (_, None) => "passes".to_owned(),
        };
        comparer.check(&Aspect::Filter(plugin), &format!("the verdict on {node}"), &their_text, &our_text);
    }
}

fn rejections_by_histogram(comparer: &mut Comparer<'_>, theirs: &Value, plain: &CycleExplanation) {
    let mut ours: SortedMap<String, u64> = SortedMap::new();
    for rejection in plain.rejected.values() {
        let reasons = reported_reasons(rejection, comparer.release).into_iter().collect::<Vec<_>>().join(";");
        *ours.entry(format!("{}|{}|{reasons}", rejection.plugin, code_name(rejection.code))).or_insert(0) += 1;
    }
    let plugin = |key: &str| Aspect::Filter(key.split('|').next().unwrap_or("").to_owned());
    comparer.histogram(plugin, "verdicts", &recorded_histogram(theirs), &ours);
}

fn recorded_histogram(value: &Value) -> SortedMap<String, u64> {
    value.as_object().into_iter().flatten().filter_map(|(key, count)| Some((key.clone(), count.as_u64()?))).collect()
}

fn scores_by_histogram(comparer: &mut Comparer<'_>, theirs: &Value, plugins: &[&str], plain: &CycleExplanation) {
    let ours = |column: usize| {
        let mut counts: SortedMap<String, u64> = SortedMap::new();
        for row in plain.scores.values() {
            *counts.entry(row[column].to_string()).or_insert(0) += 1;
        }
        counts
    };
    for (column, plugin) in plugins.iter().enumerate() {
        let aspect = |_: &str| Aspect::Score((*plugin).to_owned());
        comparer.histogram(
            aspect,
            &format!("scores of {plugin}"),
            &recorded_histogram(&theirs["perPlugin"][*plugin]),
            &ours(column),
        );
    }
    comparer.histogram(|_| Aspect::Total, "totals", &recorded_histogram(&theirs["totals"]), &ours(plugins.len()));
}

/// Compares each node that has a recorded row. `some`: the recording contains only some of the
/// nodes.
fn scores_by_node(comparer: &mut Comparer<'_>, theirs: &Value, plugins: &[&str], plain: &CycleExplanation, some: bool) {
    let recorded: SortedMap<&str, &[Value]> =
        theirs.as_object().into_iter().flatten().map(|(node, row)| (node.as_str(), list(row))).collect();
    for (node, row) in &recorded {
        let ours = plain.scores.get(*node);
        for column in 0..=plugins.len() {
            let aspect = plugins.get(column).map_or(Aspect::Total, |plugin| Aspect::Score((*plugin).to_owned()));
            let theirs = row.get(column).map_or("none".to_owned(), Value::to_string);
            let ours = ours.map_or("none".to_owned(), |row| row[column].to_string());
            let what = plugins
                .get(column)
                .map_or(format!("the total of {node}"), |plugin| format!("{plugin}'s score of {node}"));
            comparer.check(&aspect, &what, &theirs, &ours);
        }
    }
    if !some {
        for node in plain.scores.keys().filter(|node| !recorded.contains_key(node.as_str())) {
            comparer.check(
                &Aspect::Total,
                &format!("the total of {node}"),
                "none",
                &plain.scores[node][plugins.len()].to_string(),
            );
        }
    }
}

fn best(comparer: &mut Comparer<'_>, theirs: &Value, plain: &CycleExplanation) {
    if !theirs["ties"].is_null() || !plain.scores.is_empty() {
        let top = plain.best.first().and_then(|node| plain.scores.get(node)).and_then(|row| row.last());
        let top = top.map_or("null".to_owned(), i64::to_string);
        comparer.check(&Aspect::Best, "the highest total", &theirs["top"].to_string(), &top);
        let ours: Vec<&str> = plain.best.iter().map(Name::as_str).collect();
        // If only one node was feasible or nominated, the recording contains only that node,
        // without ties.
        if !theirs["ties"].is_null() || ours.len() > 1 {
            comparer.check(&Aspect::Best, "the best nodes", &words(&theirs["ties"]), &ours.join(" "));
        }
    }
    // The recorded scheduler takes the smallest name among nodes with equal scores.
    let ours = plain.best.first().map_or("", Name::as_str);
    comparer.check(&Aspect::Node, "the node", theirs["node"].as_str().unwrap_or(""), ours);
}

fn post_filter(comparer: &mut Comparer<'_>, theirs: &Value, ours: &OurAttempt<'_>) {
    let recorded = &theirs["postFilter"];
    let ours = our_post_filter(ours);
    if recorded.is_null() && ours.is_none() {
        return;
    }
    let PostFilter { code, eligible, candidates, choice, message } = ours.unwrap_or_default();
    let mut check = |what: &str, theirs: &str, ours: &str| comparer.check(&Aspect::Preemption, what, theirs, ours);
    check("the code of PostFilter", recorded["code"].as_str().unwrap_or("none"), code);
    check("whether the pod may preempt", &recorded["eligible"].to_string(), &eligible.to_string());
    let recorded_candidates: Vec<String> = list(&recorded["candidates"])
        .iter()
        .map(|one| {
            format!(
                "{} evicts [{}] pdbViolations {}",
                one["node"].as_str().unwrap_or(""),
                words(&one["victims"]),
                one["pdbViolations"]
            )
        })
        .collect();
    let count = recorded["candidateCount"].as_u64().unwrap_or(0);
    check("the number of candidates", &count.to_string(), &candidates.len().to_string());
    // Only the first twenty candidates of a large case are recorded.
    let shown = recorded_candidates.len();
    let comparable = if (shown as u64) < count { &candidates[..shown.min(candidates.len())] } else { &candidates[..] };
    check("the candidates", &recorded_candidates.join("; "), &comparable.join("; "));
    let text = |field: &str| recorded[field].as_str().unwrap_or("").to_owned();
    let mut cleared: Vec<&str> = list(&recorded["clearedNominations"]).iter().filter_map(Value::as_str).collect();
    cleared.order();
    let recorded_choice = [words(&recorded["ties"]), text("nominated"), words(&recorded["victims"]), cleared.join(" ")];
    for (what, (theirs, ours)) in
        ["the equal candidates", "the nominated node", "the victims", "the nominations cleared"]
            .iter()
            .zip(recorded_choice.iter().zip(&choice))
    {
        check(what, theirs, ours);
    }
    if let Some(theirs) = recorded["message"].as_str() {
        comparer.check(&Aspect::Message, "the message of PostFilter", theirs, &message);
    }
}

struct PostFilter {
    code: &'static str,
    eligible: bool,
    candidates: Vec<String>,
    /// Equal candidates, nominated node, victims, cleared nominations.
    choice: [String; 4],
    message: String,
}

impl Default for PostFilter {
    fn default() -> PostFilter {
        PostFilter {
            code: "none",
            eligible: false,
            candidates: Vec::new(),
            choice: Default::default(),
            message: String::new(),
        }
    }
}

fn our_post_filter(ours: &OurAttempt<'_>) -> Option<PostFilter> {
    let plain = ours.plain;
    if plain.rejected_at_once.is_some() {
        return Some(PostFilter {
            code: "Error",
            eligible: ours.pod.spec().preemption_policy != Some(PreemptionPolicy::Never),
            message: POST_FILTER_ERROR.to_owned(),
            ..PostFilter::default()
        });
    }
    let preemption = plain.preemption.as_ref()?;
    let code = if preemption.candidates.is_empty() { "Unschedulable" } else { "Success" };
    let mut candidates: Vec<(&Name, String)> = preemption
        .candidates
        .iter()
        .zip(&plain.candidates)
        .map(|(candidate, node)| {
            let victims = pods(&candidate.victims);
            (node, format!("{node} evicts [{victims}] pdbViolations {}", candidate.violations))
        })
        .collect();
    candidates.order();
    let ties: Vec<&str> = plain.nominations.iter().map(|nomination| nomination.node.as_str()).collect();
    let choice = match plain.nominations.first() {
        None => Default::default(),
        Some(Nomination { node, victims, cleared }) => {
            let mut cleared: Vec<String> = cleared.iter().map(pod_name).collect();
            cleared.order();
            [ties.join(" "), node.to_string(), pods(victims), cleared.join(" ")]
        }
    };
    let candidates = candidates.into_iter().map(|(_, text)| text).collect();
    Some(PostFilter {
        code,
        eligible: preemption.eligible,
        candidates,
        choice,
        message: post_filter_message(preemption, plain.nominations.first(), ours.release),
    })
}

fn pod_name(pod: &PodInfo) -> String {
    format!("{}/{}", pod.key.namespace(), pod.key.name())
}

fn pods(pods: &[PodInfo]) -> String {
    pods.iter().map(pod_name).collect::<Vec<_>>().join(" ")
}

fn fast_form(comparer: &mut Comparer<'_>, plain: &CycleExplanation, fast: &Decision, snapshot: &Snapshot) {
    let best = || plain.best.iter().map(Name::as_str).collect::<Vec<_>>().join(" ");
    let plain_text = |nomination: &Nomination| format!("{} evicts [{}]", nomination.node, pods(&nomination.victims));
    let (plain_text, fast_text) = match fast {
        Decision::Node(slot) => {
            let name = &snapshot.nodes().info(*slot).name;
            // Each of the best nodes is a correct choice.
            (if plain.best.contains(name) { name.to_string() } else { format!("one of {}", best()) }, name.to_string())
        }
        Decision::Unschedulable(failure) => {
            let nominated = match &failure.nominated {
                Nominated::To(nomination) => plain_text(nomination),
                Nominated::Kept | Nominated::Cleared => "none".to_owned(),
            };
            let expected: Vec<String> = plain.nominations.iter().map(plain_text).collect();
            let expected = match expected.contains(&nominated) {
                true => nominated.clone(),
                false if expected.is_empty() => "none".to_owned(),
                false => format!("one of {}", expected.join(", ")),
            };
            let mut message = plain.best.first().unwrap_or(&plain.message.reported).to_string();
            // The message of the simple version is about its first nomination.
            if let (Some(first), Nominated::To(chosen)) = (plain.nominations.first(), &failure.nominated) {
                message = message.replace(&format!("on node {},", first.node), &format!("on node {},", chosen.node));
            }
            (format!("{message} / {expected}"), format!("{} / {nominated}", failure.message.reported))
        }
    };
    comparer.check(
        &Aspect::FastForm,
        "the fast version (here) against the simple version (shown as recorded)",
        &plain_text,
        &fast_text,
    );
}
