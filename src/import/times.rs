//! Finds the instant of a dump, and moves the times of old dumps into the range of the clock.

use clustersim_base::Time;
use clustersim_base::time::{EPOCH_UNIX_SECONDS, civil_from_days, unix_nanos};
use clustersim_objects::Kind;
use serde_json::Value;

/// Fields with the time of something that has happened. Others, such as the end of a grace period
/// or of a certificate, may be in the future.
const PAST: [&str; 12] = [
    "creationTimestamp",
    "lastTransitionTime",
    "lastHeartbeatTime",
    "lastUpdateTime",
    "startTime",
    "startedAt",
    "finishedAt",
    "completionTime",
    "lastScheduleTime",
    "timeAdded",
    "lastTimestamp",
    "renewTime",
];

/// 28 years in seconds. After these, every date has the same day of the week again.
const CALENDAR_CYCLE: i64 = (28 * 365 + 7) * 86_400;
/// The year 2200 in Unix seconds. Later times are placeholders.
const NEVER: i64 = 7_258_118_400;

/// The times of an object.
#[derive(Clone, Copy)]
pub struct Stamps {
    /// In Unix seconds.
    latest: Option<i64>,
    /// Whether this is a pod that was created before the clock's first instant.
    is_too_old: bool,
}

impl Stamps {
    pub fn read(kind: Option<Kind>, object: &Value) -> Stamps {
        let created = seconds(&object["metadata"]["creationTimestamp"]);
        let is_too_old = kind == Some(Kind::Pod) && created.is_some_and(|created| created < EPOCH_UNIX_SECONDS);
        let is_known = kind.is_some_and(|kind| kind.number().is_some() || kind.name() == "Event");
        Stamps { latest: if is_known { latest(object) } else { created }, is_too_old }
    }
}

/// A time in Unix seconds.
pub fn seconds(value: &Value) -> Option<i64> {
    i64::try_from(unix_nanos(value.as_str()?)? / 1_000_000_000).ok().filter(|seconds| (1..NEVER).contains(seconds))
}

fn latest(value: &Value) -> Option<i64> {
    let of_field = |(key, value): (&String, &Value)| match key.as_str() {
        "labels" | "annotations" | "managedFields" => None,
        key => latest(value).or_else(|| seconds(value).filter(|_| PAST.contains(&key))),
    };
    match value {
        Value::Object(fields) => fields.iter().filter_map(of_field).max(),
        Value::Array(items) => items.iter().filter_map(latest).max(),
        _ => None,
    }
}

/// The instant of a dump.
#[derive(Clone, Copy)]
pub struct Clock {
    unix_seconds: i64,
    /// Whether all times are 28 years later in the scenario, because the clock begins in 2020.
    pub is_moved: bool,
}

impl Clock {
    pub fn from_stamps(mut stamps: impl Iterator<Item = Stamps> + Clone) -> Clock {
        let unix_seconds = stamps.clone().filter_map(|stamps| stamps.latest).max().unwrap_or(EPOCH_UNIX_SECONDS);
        Clock { unix_seconds, is_moved: unix_seconds < EPOCH_UNIX_SECONDS || stamps.any(|stamps| stamps.is_too_old) }
    }

    /// The start of the scenario.
    pub fn now(self) -> Time {
        self.time(self.unix_seconds)
    }

    pub fn time(self, unix_seconds: i64) -> Time {
        Time::from_secs((unix_seconds + i64::from(self.is_moved) * CALENDAR_CYCLE - EPOCH_UNIX_SECONDS).max(0) as u64)
    }

    /// The real instant, as `2026-12-17 09:41 UTC`.
    pub fn shown(self) -> String {
        let ((year, month, day), minutes) =
            (civil_from_days(self.unix_seconds / 86_400), self.unix_seconds % 86_400 / 60);
        format!("{year}-{month:02}-{day:02} {:02}:{:02} UTC", minutes / 60, minutes % 60)
    }

    /// Converts the times of an object to those of the scenario.
    pub fn adjust(self, value: &mut Value) {
        match value {
            _ if !self.is_moved => {}
            Value::Object(fields) => {
                fields.iter_mut().filter(|(key, _)| *key != "annotations").for_each(|(_, value)| self.adjust(value))
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.adjust(item)),
            _ => {
                if let Some(seconds) = seconds(value) {
                    *value = self.time(seconds).to_rfc3339().into();
                }
            }
        }
    }
}
