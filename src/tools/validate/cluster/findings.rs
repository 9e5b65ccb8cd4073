//! The result of the analysis of harms, in a form that is equal for a scenario and its copy, and
//! the differences between two sets of seeds.
//!
//! On the scenario's nodes, the copy must have the same verdict, the same harms for each workload
//! and the same number of pods. On the real nodes, it must have the same verdict and kinds of harm.
//! Both sides must then agree on which harms are permanent, and on the workloads that are harmed in
//! every seed.

use clustersim_analysis::Analysis;
use clustersim_analysis::harms::{Answer, Doubt, Harm, Scope, Verdict};
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_report::answer::{cause, headline, sentence};

/// A finding in fewer than one of so many seeds may be absent from other seeds by chance.
const RARE: usize = 8;
/// A duration differs if it is more than twice the other one, plus this time for pulls and volumes.
const SLACK_SECONDS: f64 = 30.0;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Topic {
    /// Without a `name`, the harm of any object.
    Harm {
        kind: HarmKind,
        lasts: bool,
        name: Option<String>,
    },
    Verdict(Verdict),
    /// A finished drain, by its position among the drains.
    Drain(usize),
    /// The pods that exist at the end.
    Pods,
}

/// The clusters of two sets of seeds.
#[derive(Clone, Copy, PartialEq)]
pub enum Nodes {
    Same,
    /// Other pods may be hit, and with another probability.
    Other,
}

impl Topic {
    /// Whether other nodes or another placement must keep this finding, or its absence.
    fn is_general(&self, original: &[Findings]) -> bool {
        match self {
            Topic::Harm { name: None, .. } | Topic::Verdict(_) => true,
            Topic::Harm { name: Some(_), lasts, .. } => {
                let seeds = self.seeds_in(original);
                seeds == original.len() || (seeds == 0 && *lasts)
            }
            Topic::Drain(_) | Topic::Pods => false,
        }
    }

    fn seeds_in(&self, seeds: &[Findings]) -> usize {
        seeds.iter().filter(|seed| seed.all.contains_key(self)).count()
    }
}

#[derive(Clone, Copy)]
enum Size {
    Unknown,
    Seconds(f64),
    Pods(u64),
}

impl Size {
    fn exceeds(self, other: Size) -> bool {
        match (self, other) {
            (Size::Seconds(one), Size::Seconds(other)) => one > 2.0 * other + SLACK_SECONDS,
            (Size::Pods(one), Size::Pods(other)) => one > other,
            (Size::Unknown | Size::Seconds(_) | Size::Pods(_), _) => false,
        }
    }
}

struct Finding {
    size: Size,
    /// Only for messages.
    words: String,
}

/// The findings of one seed.
pub struct Findings {
    pub verdict: Verdict,
    all: SortedMap<Topic, Finding>,
}

impl Findings {
    /// Reads a run from the first act on. `keys` are the copied objects. In the run of a copy, only
    /// its `namespace` counts.
    pub fn read(analysis: &Analysis, since: Time, keys: &[Key], namespace: Option<&str>) -> Findings {
        let mut answer = Answer::new(analysis, Scope { since, is_live: false });
        if let Some(namespace) = namespace {
            answer.harms.retain(|harm| subject(harm).is_none_or(|(own, _)| own == namespace));
            answer.doubts.retain(|doubt| !matches!(doubt, Doubt::InDump(_) | Doubt::NotSimulated(_)));
            answer.verdict = Answer::verdict_of(&answer.harms, &answer.doubts);
        }
        let mut findings = Findings { verdict: answer.verdict, all: SortedMap::new() };
        if answer.verdict != Verdict::NoHarmFound {
            let words = format!("{}: {}", answer.verdict.word(), headline(analysis, &answer));
            findings.add(Topic::Verdict(answer.verdict), Size::Unknown, &words);
        }
        for harm in &answer.harms {
            let lasts = harm.measure.lasts;
            let size = if lasts {
                harm.measure.pods.map_or(Size::Unknown, |(missing, _)| Size::Pods(missing))
            } else {
                harm.seconds().map_or(Size::Unknown, Size::Seconds)
            };
            let mut words = sentence(analysis, harm);
            words.extend(cause(analysis, &answer, harm).map(|cause| format!(" (cause: {cause})")));
            findings.add(Topic::Harm { kind: harm.kind, lasts, name: None }, Size::Unknown, &words);
            if let Some((_, name)) = subject(harm).filter(|(_, name)| keys.iter().any(|key| key.name() == *name)) {
                findings.add(Topic::Harm { kind: harm.kind, lasts, name: Some(name.to_owned()) }, size, &words);
            }
        }
        for (number, step) in analysis.model.steps.iter().filter(|step| step.role == StepRole::Drain).enumerate() {
            if let Some(ended) = step.ended
                && !step.has_failed
            {
                let seconds = ended.since(step.began).as_secs_f64();
                let words = format!("the step \"{}\" took {seconds:.0} s", step.description);
                findings.add(Topic::Drain(number), Size::Seconds(seconds), &words);
            }
        }
        findings
    }

    pub fn add_final_pods(&mut self, pods: u64) {
        self.add(Topic::Pods, Size::Pods(pods), &format!("the number of pods at the end is {pods}"));
    }

    /// The first finding on a topic is the gravest, and stays.
    fn add(&mut self, topic: Topic, size: Size, words: &str) {
        if !self.all.contains_key(&topic) {
            self.all.insert(topic, Finding { size, words: words.to_owned() });
        }
    }

    pub fn headline(&self) -> &str {
        self.all.get(&Topic::Verdict(self.verdict)).map_or(self.verdict.word(), |finding| &finding.words)
    }
}

/// The namespace and the name of the harmed object.
fn subject(harm: &Harm) -> Option<(&str, &str)> {
    if harm.kind == HarmKind::FailedStep {
        return None;
    }
    harm.measure.object.as_ref().map(|key| (key.namespace(), key.name())).or(harm.subject.split_once('/'))
}

/// How clearly two sets of seeds differ.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Strength {
    /// No seed of one side is like any of the other.
    Total,
    Clear,
    /// More seeds may remove the difference, or make it clear.
    Faint,
}

pub struct Difference {
    pub strength: Strength,
    pub words: String,
}

/// Returns the strongest difference. The first seed of `original` is the one that the user sees.
pub fn difference(original: &[Findings], copy: &[Findings], nodes: Nodes) -> Option<Difference> {
    let topics: SortedSet<&Topic> = original.iter().chain(copy).flat_map(|seed| seed.all.keys()).collect();
    let mut topics = Vec::from_iter(topics.into_iter().filter(|it| nodes == Nodes::Same || it.is_general(original)));
    // The cause of a harm in the original names what the copy lacks, so such a harm comes first.
    topics.sort_by_key(|topic| topic.seeds_in(original) == 0);
    topics.into_iter().filter_map(|topic| difference_in(topic, original, copy, nodes)).min_by_key(|it| it.strength)
}

fn difference_in(topic: &Topic, original: &[Findings], copy: &[Findings], nodes: Nodes) -> Option<Difference> {
    let [before, after] = [original, copy].map(|side| Vec::from_iter(side.iter().filter_map(|it| it.all.get(topic))));
    let exceeds = |large: &[&Finding], small: &[&Finding]| {
        large.iter().all(|one| small.iter().all(|other| one.size.exceeds(other.size)))
    };
    if let (Some(one), Some(other)) = (before.first(), after.first())
        && nodes == Nodes::Same
        && (exceeds(&before, &after) || exceeds(&after, &before))
    {
        let words = format!("in the scenario, {}; in the copy, {}", one.words, other.words);
        return Some(Difference { strength: Strength::Clear, words });
    }
    // Both shares are fractions of `whole`.
    let whole = original.len() * copy.len();
    let gap = (before.len() * copy.len()).abs_diff(after.len() * original.len());
    let is_exclusive = before.is_empty() || after.is_empty() || before.len() == original.len();
    let is_lost = after.is_empty() && original.first()?.all.contains_key(topic);
    let strength = if gap == whole {
        Strength::Total
    } else if is_lost || (is_exclusive && gap * RARE >= whole) || (nodes == Nodes::Same && gap * 2 > whole) {
        Strength::Clear
    } else if is_exclusive && gap > 0 {
        Strength::Faint
    } else {
        return None;
    };
    let words = format!(
        "{} of {} seeds of the scenario and {} of {} of the copy have a result such as: {}",
        before.len(),
        original.len(),
        after.len(),
        copy.len(),
        before.first().or(after.first())?.words
    );
    Some(Difference { strength, words })
}

/// Compares the prediction for one placement of the pods with the scenario. It must have the kinds
/// of harm that the user sees, and may have others only if some seed of the scenario has them.
pub fn misplacement(original: &[Findings], predicted: &[Findings]) -> Option<String> {
    for (topic, finding) in original.first()?.all.iter() {
        if topic.is_general(original) && topic.seeds_in(predicted) == 0 {
            return Some(format!("only the scenario has this result: {}", finding.words));
        }
    }
    for (topic, finding) in predicted.iter().flat_map(|seed| seed.all.iter()) {
        let is_usual = topic.seeds_in(predicted) * 2 > predicted.len();
        if topic.is_general(original) && is_usual && topic.seeds_in(original) == 0 {
            return Some(format!("only the copy has this result: {}", finding.words));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One seed for each character: `x` is harm, and `.` is none.
    fn seeds(pattern: &str) -> Vec<Findings> {
        let seed = |character| {
            let mut findings = Findings { verdict: Verdict::NoHarmFound, all: SortedMap::new() };
            if character == 'x' {
                findings.add(Topic::Verdict(Verdict::Harm), Size::Unknown, "");
            }
            findings
        };
        pattern.chars().map(seed).collect()
    }

    #[test]
    fn chance_is_no_difference_but_a_harm_that_one_side_lacks_is() {
        for (original, copy, nodes, expected) in [
            ("x..x..x...", "..xx.x..xx", Nodes::Same, None),
            ("xxxxxxxxxx", "..........", Nodes::Other, Some(Strength::Total)),
            (".x..x..x..", "..........", Nodes::Other, Some(Strength::Clear)),
            ("xxxxxxxxxx", "xxxxx.....", Nodes::Other, Some(Strength::Clear)),
            ("x.........", "..........", Nodes::Other, Some(Strength::Clear)),
            (".x........", "..........", Nodes::Other, Some(Strength::Faint)),
            (".x..x..x..", "xxxxxxxxxx", Nodes::Same, Some(Strength::Clear)),
            (".x..x..x..", "xxxxxxxxxx", Nodes::Other, None),
        ] {
            let found = difference(&seeds(original), &seeds(copy), nodes).map(|it| it.strength);
            assert_eq!(found, expected, "{original} {copy}");
        }
    }

    #[test]
    fn the_same_verdict_for_another_workload_or_a_far_longer_time_is_a_difference() {
        let outage = |name: &str, seconds: f64| {
            let mut all = seeds("xxx");
            for seed in &mut all {
                let topic = Topic::Harm { kind: HarmKind::SecondsWithoutPods, lasts: false, name: Some(name.into()) };
                seed.add(topic, Size::Seconds(seconds), "");
            }
            all
        };
        assert!(difference(&outage("web", 9.0), &outage("db", 9.0), Nodes::Other).is_some());
        assert!(difference(&outage("web", 90.0), &outage("web", 2.0), Nodes::Same).is_some());
        assert!(difference(&outage("web", 9.0), &outage("web", 2.0), Nodes::Same).is_none());
    }

    #[test]
    fn a_placement_has_the_harm_that_the_user_sees_and_none_that_the_scenario_never_has() {
        for (original, predicted, is_wrong) in
            [("x..", "...", true), ("...", "xxx", true), (".x.", "xxx", false), (".x.", "...", false)]
        {
            assert_eq!(misplacement(&seeds(original), &seeds(predicted)).is_some(), is_wrong, "{original} {predicted}");
        }
    }
}
