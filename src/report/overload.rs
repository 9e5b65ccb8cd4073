//! When the pods of a Service were overloaded, and what retries added to the load.

use clustersim_base::words::count;
use clustersim_base::{Duration, Map, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Imbalance, Record};

/// `its pods were overloaded between 61.0 s and 240.0 s: 120 attempts refused by full queues;
/// retries multiplied the load by 3.5`. `None` if they never were.
pub(crate) fn overload(record: &Record, attempts: &Attempts, service: &Key) -> Option<String> {
    let found = record.ending.overloads.iter().find(|overload| overload.service == *service)?;
    let [first, last] = [found.first, found.last].map(|at| crate::times::instant(record, at));
    let when = if first == last { format!("at {first}") } else { format!("between {first} and {last}") };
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
pub(crate) struct Attempts<'a>(Map<&'a Key, Vec<Stretch>>);

/// The requests of one client in one or more seconds.
struct Stretch {
    until: Time,
    seconds: u64,
    sent: u64,
    retries: u32,
}

impl<'a> Attempts<'a> {
    pub(crate) fn new(record: &'a Record) -> Attempts<'a> {
        let mut attempts = Attempts(Map::default());
        for entry in &record.facts {
            let Subject::Actor(Address::Traffic(client)) = entry.fact.subject else { continue };
            let stretch = match entry.fact.what {
                What::Traffic { until, sent, .. } => Stretch { until, seconds: 1, sent: sent.into(), retries: 0 },
                What::TrafficSpan(ref span) => Stretch {
                    until: span.until,
                    seconds: span.until.since(span.from).as_secs().max(1),
                    sent: span.ok,
                    retries: 0,
                },
                What::ResponseTimes { until, retries, .. } => Stretch { until, seconds: 1, sent: 0, retries },
                _ => continue,
            };
            if let Some(service) = record.scenario.traffic.get(client as usize) {
                attempts.0.entry(service).or_default().push(stretch);
            }
        }
        attempts
    }

    /// (requests, retries) in the seconds that end from `first` to `last`.
    pub(crate) fn between(&self, service: &Key, first: Time, last: Time) -> (u64, u64) {
        let mut sent = 0;
        let mut retries = 0;
        for stretch in self.0.get(service).into_iter().flatten() {
            let from = first.max(stretch.until - Duration::from_secs(stretch.seconds - 1));
            let until = last.min(stretch.until);
            if from <= until {
                let seconds = u128::from(until.since(from).as_secs() + 1);
                sent += (u128::from(stretch.sent) * seconds / u128::from(stretch.seconds)) as u64;
                retries += u64::from(stretch.retries);
            }
        }
        (sent, retries)
    }
}
