//! The requests to each Service that failed, by the fault or step that caused it.
//!
//! The cause is that of the fact about the requests, so nothing here is guessed: requests whose
//! cause the record does not know are counted as [`Origin::Unknown`].

use clustersim_base::{SortedMap, Time};

use super::model::Model;
use super::origin::Origin;

/// The requests to one Service that failed because of one fault or step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Failures {
    /// The index of the Service in [`Model::traffic`].
    pub service: usize,
    pub requests: u64,
    /// The first and the last second in which such requests were sent. Like all seconds of traffic,
    /// they are named by their ends.
    pub first: Time,
    pub last: Time,
    /// The second with the most of them, and their number.
    pub worst: Time,
    pub most: u64,
}

/// By origin, then by Service.
pub type ByOrigin = SortedMap<(Origin, usize), Failures>;

/// All requests that failed.
pub fn of(model: &Model) -> ByOrigin {
    let answered: Vec<Time> = model
        .traffic
        .iter()
        .map(|traffic| traffic.buckets.iter().find(|bucket| bucket.ok > 0).map_or(Time::NEVER, |bucket| bucket.at))
        .collect();
    let mut seconds: SortedMap<(Origin, usize), SortedMap<Time, u64>> = SortedMap::new();
    for failed in &model.failed_requests {
        let Ok(service) = model.traffic.binary_search_by_key(&failed.service, |traffic| traffic.service) else {
            continue;
        };
        let origin = match model.origin(failed.fact) {
            Origin::Unknown if failed.at <= answered[service] => Origin::Start,
            origin => origin,
        };
        *seconds.entry((origin, service)).or_default().entry(failed.at).or_default() += u64::from(failed.requests);
    }
    let sum = |((origin, service), seconds): ((Origin, usize), SortedMap<Time, u64>)| {
        let (first, last) = (*seconds.first_key_value()?.0, *seconds.last_key_value()?.0);
        // The first of equal seconds.
        let (worst, most) = seconds.iter().rev().max_by_key(|(_, requests)| **requests)?;
        let failures = Failures { service, requests: seconds.values().sum(), first, last, worst: *worst, most: *most };
        Some(((origin, service), failures))
    };
    seconds.into_iter().filter_map(sum).collect()
}

#[cfg(test)]
mod tests {
    use clustersim_base::Name;
    use clustersim_protocol::wire::fact::{Subject, What};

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
        assert_eq!(of(&Model::new(&record)), ByOrigin::from(wanted));
        let report = Report::new(&record);
        let all = report.losses().iter().map(|row| row.failed_requests()).sum::<u64>();
        assert_eq!(all, 5 + 25 + 3 + 6, "the rows of both tables have each failed request once");
    }
}
