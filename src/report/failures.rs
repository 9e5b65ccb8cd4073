//! Words why requests failed, and lists the harms that have no cause.

pub use clustersim_analysis::failures::{ByOrigin, Failures, by_origin};
use clustersim_analysis::failures::{blamed, due_to, summed};
use clustersim_analysis::mechanisms::means;
use clustersim_base::{SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_simulator::engine::record::{Entry, Record};

use super::causes::{self, chain};
use super::model::Model;
use super::origin::Origin;
use super::story;

/// Why the requests of a row failed, to follow "because". The load and the behaviour of pods can do
/// that in several ways, each with its share. The text is empty if there is no cause.
pub fn reasons(model: &Model, origin: Origin, failed: Failures) -> Vec<(String, Failures)> {
    let description = model.description(origin);
    let plain = match origin {
        Origin::Start | Origin::Unknown => String::new(),
        Origin::Step(_) => format!("of the step \"{description}\""),
        Origin::Client(_) => format!("the client {description}"),
        Origin::Fault(_) | Origin::Autoscaler | Origin::Load(_) | Origin::Behaviour => format!("of {description}"),
    };
    let has_shares = matches!(origin, Origin::Load(_) | Origin::Behaviour);
    let blockage = |fact: usize| model.record.facts[fact].fact.setback().and_then(Setback::blockage);
    // The chains of calls name what a pod needs.
    let is_held_up = |fact: usize| {
        let cause = causes::cause(model.record, &model.record.facts[fact]).map(|cause| &cause.fact.what);
        cause.is_some_and(|it| causes::holds_up(it) && !matches!(it, What::Hindered { by: Hindrance::Needs(_), .. }))
    };
    let own = || due_to(model, origin, failed.service);
    if !has_shares && own().all(|it| blockage(it.fact).is_none() && !is_held_up(it.fact)) {
        return vec![(plain, failed)];
    }
    let why = |fact: usize| {
        let is_of_dns = matches!(blockage(fact), Some(Blockage::Lookup { .. }));
        let trouble =
            (has_shares || is_of_dns || is_held_up(fact)).then(|| trouble(model, &model.record.facts[fact])).flatten();
        let trouble = match (blockage(fact), trouble) {
            (Some(blockage), Some(trouble)) => Some(format!("{blockage} ({trouble})")),
            (blockage, trouble) => trouble.or(blockage.map(ToString::to_string)),
        };
        match (trouble, origin) {
            (Some(trouble), Origin::Behaviour | Origin::Start | Origin::Unknown) => trouble,
            (Some(trouble), Origin::Load(_)) => format!("{trouble}, under {description}"),
            (Some(trouble), _) => format!("{plain}: {trouble}"),
            (None, _) => plain.clone(),
        }
    };
    let sums = summed(own().map(|it| (why(it.fact), failed.service, it)));
    sums.into_iter().map(|((why, _), failed)| (why, failed)).collect()
}

/// The nearest trouble of a pod behind failed requests.
fn trouble(model: &Model, failed: &Entry) -> Option<String> {
    means::trouble(model, failed).map(|trouble| crate::answer::trouble_words(model, &trouble))
}

/// A harm without a cause.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unexplained {
    /// The Service whose requests failed, or the workload that lost a pod.
    pub object: Key,
    /// How many requests failed, or how many pods were lost.
    pub count: u64,
    /// The time of the first of them.
    pub at: Time,
    /// The first of them and its nearest causes, in words and with their times.
    pub facts: Vec<String>,
}

/// The failed requests, and the shortages after a loss of pods, that lead back to nothing: no
/// fault, step, request of a client or load, and no behaviour that the scenario gives its pods.
pub fn unexplained(record: &Record) -> Vec<Unexplained> {
    let model = Model::new(record);
    let requests = blamed(&model).filter(|(.., origin)| *origin == Origin::Unknown);
    let requests = requests.map(|(failed, ..)| (failed.service, failed.fact, u64::from(failed.requests)));
    let lasting = model.workloads.iter().enumerate().filter(|(_, workload)| !workload.key.kind().is_finite());
    let losses = lasting.flat_map(|(number, workload)| {
        let spans = model.shortages(number).iter().flat_map(|shortage| &shortage.spans).filter(|span| span.is_loss);
        spans.map(|span| (workload.key, workload.steps[span.index].fact, 1))
    });
    let mut found: SortedMap<&Key, Unexplained> = SortedMap::new();
    for (object, fact, count) in requests.chain(losses.filter(|(_, fact, _)| model.origin(*fact) == Origin::Unknown)) {
        let (entry, words) = (&record.facts[fact], |entry: &Entry| story::reason(record, entry));
        let facts = || [entry].into_iter().chain(chain(record, entry)).take(12).map(words).collect();
        let new = || Unexplained { object: object.clone(), count: 0, at: entry.at, facts: facts() };
        found.entry(object).or_insert_with(new).count += count;
    }
    found.into_values().collect()
}

#[cfg(test)]
mod tests {
    use clustersim_base::Name;

    use clustersim_protocol::wire::fact::Subject;

    use super::*;
    use crate::Report;
    use crate::synthetic::{Story, at, etcd_samples};

    #[test]
    fn each_failed_request_belongs_to_its_fault_or_step() {
        let mut story = Story::new("two causes", 2, 60);
        let step = What::StepBegan { step: 3, description: Name::new("drain worker-1") };
        let step = story.tell(20_000, None, Subject::Run, step);
        let fault = story.fault(21_500, "power loss", &["worker-2"], None);
        story.requests(9, None, 0, 5);
        story.requests(10, None, 7, 0);
        // Requests of one second with several causes are several facts.
        for (second, cause, timeout) in
            [(22, step, 2), (22, fault, 4), (23, fault, 9), (24, fault, 9), (25, step, 1), (26, fault, 3)]
        {
            story.requests(second, Some(cause), 10, timeout);
        }
        story.requests(40, None, 10, 6);
        let record = story.record(etcd_samples(50..60));
        let failures = |requests, seconds: [u64; 3], most| {
            let [first, last, worst] = seconds.map(|second| at(second * 1000));
            Failures { service: 0, requests, first, last, worst, most }
        };
        let wanted = [
            ((Origin::Start, 0), failures(5, [9, 9, 9], 5)),
            ((Origin::Fault(0), 0), failures(25, [22, 26, 23], 9)),
            ((Origin::Step(3), 0), failures(3, [22, 25, 22], 2)),
            ((Origin::Unknown, 0), failures(6, [40, 40, 40], 6)),
        ];
        assert_eq!(by_origin(&Model::new(&record)), ByOrigin::from(wanted));
        let report = Report::new(&record);
        let all = report.losses().iter().map(|row| row.failed_requests()).sum::<u64>();
        assert_eq!(all, 5 + 25 + 3 + 6, "the rows of both tables have each failed request once");
    }
}
