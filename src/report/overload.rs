//! When the pods of a Service were overloaded, and what retries added to the load.

use clustersim_base::words::{count, tenths};
use clustersim_base::{Duration, Map, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Imbalance, Record};

/// `its pods were overloaded between 61.0 s and 240.0 s: 120 attempts refused by full queues;
/// retries multiplied the load by 3.5`. `None` if they never were.
pub(crate) fn overload(record: &Record, attempts: &Attempts, service: &Key) -> Option<String> {
    let found = record.ending.overloads.iter().find(|overload| overload.service == *service)?;
    let [first, last] = [found.first, found.last].map(|at| tenths(at.since(record.scenario.start)));
    let when = if first == last { format!("at {first} s") } else { format!("between {first} s and {last} s") };
    let (sent, repeated) = attempts.between(service, found.first, found.last + Duration::from_secs(1));
    let noun = if repeated > 0 { "attempt" } else { "request" };
    let counts = [(found.refused, "refused by full queues"), (found.timed_out, "timed out waiting for a busy pod")];
    let words = |(number, what): (u64, &str)| format!("{} {what}", count(number as usize, noun));
    let parts: Vec<String> = counts.into_iter().filter(|(number, _)| *number > 0).map(words).collect();
    let who = match found.imbalance.map(|it| (it.busy, it.busy + it.idle)) {
        None => "its pods were".to_owned(),
        Some((busy, all)) => format!("{busy} of its {all} pods {}", if busy == 1 { "was" } else { "were" }),
    };
    let mut text = format!("{who} overloaded {when}: {}", parts.join(", "));
    if let Some(Imbalance { idle, requests_of_idle, .. }) = found.imbalance {
        let (pods, any) = (count(idle as usize, "pod"), if requests_of_idle == 0 { "no" } else { "hardly any" });
        text.push_str(&format!("; {pods} got {any} request, because the clients keep their connections"));
    }
    text.extend(found.cpu_limit_milli.map(|limit| format!("; {}", throttled(limit))));
    text.extend(multiplied(sent, repeated).map(|words| format!("; {words}")));
    Some(text)
}

/// What made the overload of a Service worse: a CPU limit, and retries.
pub(crate) fn aggravations(record: &Record, service: &Key) -> Vec<String> {
    let Some(found) = record.ending.overloads.iter().find(|overload| overload.service == *service) else {
        return Vec::new();
    };
    let (sent, repeated) = Attempts::new(record).between(service, found.first, found.last + Duration::from_secs(1));
    found.cpu_limit_milli.map(throttled).into_iter().chain(multiplied(sent, repeated)).collect()
}

fn throttled(limit_milli: u64) -> String {
    format!("a CPU limit of {limit_milli}m throttled them")
}

fn multiplied(sent: u64, repeated: u64) -> Option<String> {
    let tenths = (sent + repeated) * 10 / sent.max(1);
    (tenths > 10).then(|| format!("retries multiplied the load by {}.{}", tenths / 10, tenths % 10))
}

/// The requests and retries of the clients of each Service.
pub(crate) struct Attempts<'a>(Map<&'a Key, Vec<Second>>);

struct Second {
    until: Time,
    sent: u32,
    retries: u32,
}

impl<'a> Attempts<'a> {
    pub(crate) fn new(record: &'a Record) -> Attempts<'a> {
        let mut attempts = Attempts(Map::default());
        for entry in &record.facts {
            let Subject::Actor(Address::Traffic(client)) = entry.fact.subject else { continue };
            let second = match entry.fact.what {
                What::Traffic { until, sent, .. } => Second { until, sent, retries: 0 },
                What::ResponseTimes { until, retries, .. } => Second { until, sent: 0, retries },
                _ => continue,
            };
            if let Some(service) = record.scenario.traffic.get(client as usize) {
                attempts.0.entry(service).or_default().push(second);
            }
        }
        attempts
    }

    /// (requests, retries) in the seconds that end from `first` to `last`.
    pub(crate) fn between(&self, service: &Key, first: Time, last: Time) -> (u64, u64) {
        let seconds = self.0.get(service).into_iter().flatten().filter(|it| (first..=last).contains(&it.until));
        seconds.fold((0, 0), |sum, second| (sum.0 + u64::from(second.sent), sum.1 + u64::from(second.retries)))
    }
}
