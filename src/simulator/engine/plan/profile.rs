//! Latencies of a host, as measured by `sim calibrate`. With a profile, a plan predicts a real run
//! on that host. In a real run, all simulated machines share one host: the network is loopback, and
//! all nodes use one container runtime ([`Sharing`]).

use std::sync::Arc;

use clustersim_base::Duration;
use clustersim_containers::docker::engine::timing::Calibration;
use serde::{Deserialize, Serialize};

use super::{Plan, Starts};
use crate::models::distribution::Distribution;
use crate::models::shared_cores::{HostCpu, MessageTimes};
use crate::models::shared_daemon::{Sharing, Verb};

/// The version of the profile format. Other versions are rejected.
pub const FORMAT: u32 = 2;
/// The size of the payload's image in bytes. It is minimal because real runs don't pull this image.
const SMALLEST_IMAGE: u64 = 1;

/// An hour, in nanoseconds. Longer samples cannot be measurements, and their sums could overflow.
const LONGEST: u64 = 3_600_000_000_000;

/// More pods at once cannot be a measurement.
const MOST_AT_ONCE: u64 = 1000;

/// Sorted samples, in nanoseconds.
pub type Samples = Vec<u64>;

/// The latencies of an operation while `at_once` operations of this kind ran concurrently.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Level {
    pub at_once: u64,
    pub nanos: Samples,
}

/// The measurements of an operation at increasing concurrency, beginning with one at a time.
pub type Levels = Vec<Level>;

/// The times until the first and the last of several pods ran. Each pod went through its operations
/// without waiting for the others, as under a kubelet.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PodStarts {
    /// At least 2.
    pub at_once: u64,
    pub first: Samples,
    pub last: Samples,
}

/// The program and machine of a measurement.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Provenance {
    /// The version of the program.
    pub version: String,
    /// When the measurement was taken, in seconds since 1970.
    pub taken: u64,
    pub kernel: String,
    pub cores: u64,
    pub memory_bytes: u64,
    /// The container runtime and its API version, if one ran the containers.
    pub engine: Option<String>,
    /// The load average (1 minute) before and after the measurement, in thousandths. Other
    /// processes on the machine increase all latencies.
    pub load_before_milli: u64,
    pub load_after_milli: u64,
    /// Whether other programs took a large part of the cores.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_busy: bool,
}

/// The measurements of a small real cluster that starts the same pods several times.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rehearsal {
    pub cpu_per_message: MessageTimes,
    /// The times from the creation of the first pod until all were ready.
    pub starts: Samples,
}

/// The measured latencies, as in the JSON file.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Profile {
    pub format: u32,
    /// `docker` or `process`.
    pub runtime: String,
    pub provenance: Provenance,
    pub sandbox: Levels,
    pub create: Levels,
    pub start: Levels,
    /// The time from SIGTERM until the runtime reports the exit of a payload that exits at once.
    pub stop: Levels,
    /// The same for SIGKILL.
    pub kill: Levels,
    pub remove: Levels,
    /// Stopping a sandbox.
    pub stop_sandbox: Levels,
    pub probe: Levels,
    /// Unpacking the payload's image.
    pub unpack: Samples,
    pub fsync: Samples,
    /// One small frame over loopback, between two threads, in one direction.
    pub hop: Samples,
    /// Starting the process of a component.
    pub process_start: Samples,
    /// How late a sleeping thread wakes up.
    pub jitter: Samples,
    /// The profiles of release 0.5 and earlier have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<Rehearsal>,
    /// In the order of `at_once`. The profiles of release 0.6 and earlier have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pod_starts: Vec<PodStarts>,
}

/// The median of sorted samples.
fn middle(samples: &[u64]) -> u64 {
    samples.get(samples.len() / 2).copied().unwrap_or_default()
}

/// For each level: the number of operations at once, and their time in thousandths of one alone.
fn slowdowns(levels: &Levels, time: fn(&Level) -> u64) -> Vec<(u64, u64)> {
    let first = levels.first().map_or(1, |level| middle(&level.nanos)).max(1);
    levels.iter().map(|level| (level.at_once, time(level) * 1000 / first)).collect()
}

impl Level {
    fn median(&self) -> u64 {
        middle(&self.nanos)
    }

    /// The number of samples for each place in the order in which simultaneous operations end.
    fn rounds(&self) -> usize {
        self.nanos.len().div_ceil(usize::try_from(self.at_once).unwrap_or(usize::MAX))
    }

    fn first_end(&self) -> u64 {
        middle(&self.nanos[..self.rounds()])
    }

    pub fn last_end(&self) -> u64 {
        middle(&self.nanos[self.nanos.len() - self.rounds()..])
    }
}

/// The distance between the quickest and the second slowest sample.
pub fn noise_of(sorted_nanos: &[u64]) -> Option<Duration> {
    let [quickest, .., second_slowest, _] = sorted_nanos else { return None };
    Some(Duration::from_nanos(second_slowest.saturating_sub(*quickest)))
}

impl Profile {
    /// The text of its file.
    pub fn json(&self) -> String {
        serde_json::to_string(self).expect("a profile can be written") + "\n"
    }

    /// How much the same start of pods differs on this host from one time to the next. The slowest
    /// start is left out, so that one disturbance can't excuse every short phase.
    pub fn noise(&self) -> Option<Duration> {
        noise_of(&self.rehearsal.as_ref()?.starts).or_else(|| self.noise_of_runtime())
    }

    /// The range of the starts of the most pods at once. With a slow runtime, the prediction rests
    /// on these few samples, and their true median may be anywhere among them.
    fn noise_of_runtime(&self) -> Option<Duration> {
        let range = |samples: &[u64]| match samples {
            [quickest, _, .., slowest] => Some(Duration::from_nanos(slowest - quickest)),
            [] | [_] | [_, _] => None,
        };
        let most = self.pod_starts.last()?;
        range(&most.first).max(range(&most.last))
    }

    /// For each number of pods at once, a time of their starts in thousandths of one start alone.
    fn slowdowns_of_starts(&self, times: fn(&PodStarts) -> &Samples) -> Vec<(u64, u64)> {
        let mean = |levels: &Levels| levels[0].nanos.iter().sum::<u64>() / levels[0].nanos.len() as u64;
        let alone = (mean(&self.sandbox) + mean(&self.create) + mean(&self.start)).max(1);
        let together = self.pod_starts.iter().map(|starts| (starts.at_once, middle(times(starts)) * 1000 / alone));
        [(1, 1000)].into_iter().chain(together).collect()
    }

    /// The latencies for a Docker host. `None` if another container runtime was measured.
    pub fn of_docker(&self) -> Option<Calibration> {
        let alone = |levels: &Levels| levels[0].nanos.iter().copied().map(Duration::from_nanos).collect();
        (self.runtime == "docker").then(|| Calibration {
            create: alone(&self.create),
            start: alone(&self.start),
            stop: alone(&self.stop),
            remove: alone(&self.remove),
            starts: slowdowns(&self.start, Level::median),
        })
    }

    /// All operations of the container runtime by name, in the order of reports.
    pub fn verbs(&self) -> [(&'static str, &Levels); 8] {
        [
            ("sandbox", &self.sandbox),
            ("create", &self.create),
            ("start", &self.start),
            ("stop", &self.stop),
            ("kill", &self.kill),
            ("remove", &self.remove),
            ("stop sandbox", &self.stop_sandbox),
            ("probe", &self.probe),
        ]
    }

    /// All other measurements by name, in the order of reports.
    pub fn alone(&self) -> [(&'static str, &Samples); 5] {
        [
            ("image unpack", &self.unpack),
            ("fdatasync", &self.fsync),
            ("loopback, 1 way", &self.hop),
            ("process start", &self.process_start),
            ("late wakes", &self.jitter),
        ]
    }

    /// Reads a profile. The error says why it can't be used.
    pub fn parse(text: &str) -> Result<Profile, String> {
        let profile: Profile = serde_json::from_str(text).map_err(|error| error.to_string())?;
        profile.flaw().map_or(Ok(profile), Err)
    }

    fn flaw(&self) -> Option<String> {
        if self.format != FORMAT {
            return Some(format!(
                "it has format {} (expected {FORMAT}: measure again with `sim calibrate`)",
                self.format
            ));
        }
        for (name, levels) in self.verbs() {
            let counts: Vec<u64> = levels.iter().map(|level| level.at_once).collect();
            let rising = counts.first() == Some(&1) && counts.windows(2).all(|two| two[0] < two[1]);
            if !rising || levels.iter().any(|level| level.nanos.is_empty() || !level.nanos.is_sorted()) {
                return Some(format!(
                    "\"{name}\": expected levels that begin with 1 at once, each with sorted samples"
                ));
            }
        }
        let flawed = self.alone().into_iter().skip(1).find(|(_, samples)| samples.is_empty() || !samples.is_sorted());
        if let Some((name, _)) = flawed {
            return Some(format!("\"{name}\": expected sorted samples"));
        }
        if let Some(Rehearsal { cpu_per_message: MessageTimes { etcd, api_server, others }, starts }) = &self.rehearsal
            && [etcd, api_server, others].into_iter().chain(starts).any(|nanos| *nanos > LONGEST)
        {
            return Some("\"rehearsal\": expected times of an hour or less".to_owned());
        }
        let mut fewer = 1;
        for PodStarts { at_once, first, last } in &self.pod_starts {
            let is_usable = |samples: &Samples| samples.is_sorted() && samples.last().is_some_and(|it| *it <= LONGEST);
            if !(fewer + 1..=MOST_AT_ONCE).contains(at_once) || !is_usable(first) || !is_usable(last) {
                return Some(
                    "\"pod_starts\": expected rising levels from 2 at once, each with sorted samples".to_owned(),
                );
            }
            fewer = *at_once;
        }
        let of_verbs =
            self.verbs().into_iter().flat_map(|(name, levels)| levels.iter().map(move |level| (name, &level.nanos)));
        let long =
            of_verbs.chain(self.alone()).find(|(_, samples)| samples.last().is_some_and(|longest| *longest > LONGEST));
        long.map(|(name, _)| format!("\"{name}\": expected samples of an hour or less"))
    }

    /// Replaces the latencies of a plan with those of this host.
    pub fn apply(&self, plan: &mut Plan) {
        let of = |samples: &[u64]| Distribution::Empirical(samples.iter().copied().map(Duration::from_nanos).collect());
        let alone = |levels: &Levels| of(levels.first().map_or(&[], |level| &level.nanos));
        let hop = of(&self.hop);
        let network = &mut plan.network;
        for class in [
            &mut network.same_machine,
            &mut network.same_rack,
            &mut network.same_zone,
            &mut network.between_zones,
            &mut network.between_regions,
        ] {
            *class = hop.clone();
        }
        network.loss = 0.0;
        for machine in &mut plan.machines {
            (machine.fsync, machine.stalls) = (of(&self.fsync), None);
        }
        plan.images.registry_latency = hop.clone();
        plan.images.sizes.clear();
        plan.images.default_size = SMALLEST_IMAGE;
        let runtime = &mut plan.runtime;
        runtime.sandbox = alone(&self.sandbox);
        runtime.create = alone(&self.create);
        runtime.start = alone(&self.start);
        runtime.stop = alone(&self.stop_sandbox);
        runtime.remove = alone(&self.remove);
        runtime.probe = alone(&self.probe);
        runtime.exit = alone(&self.stop);
        let cores = self.provenance.cores.max(1);
        let cpu = self.rehearsal.as_ref().map(|it| HostCpu { cores, per_message: it.cpu_per_message });
        // The saved runs of an older profile keep their digests.
        let [first, last] =
            if cpu.is_some() { [Level::first_end, Level::last_end] } else { [Level::median as fn(&_) -> _; 2] };
        let mut sharing = Sharing { cpu, has_whole_starts: !self.pod_starts.is_empty(), ..Sharing::default() };
        for verb in Verb::ALL {
            if sharing.has_whole_starts && verb.starts_a_pod() {
                sharing.first.0[verb as usize] = self.slowdowns_of_starts(|starts| &starts.first);
                sharing.last.0[verb as usize] = self.slowdowns_of_starts(|starts| &starts.last);
                continue;
            }
            let levels = match verb {
                Verb::Sandbox => &self.sandbox,
                Verb::Create => &self.create,
                Verb::Start => &self.start,
                Verb::Stop => &self.stop_sandbox,
                Verb::Remove => &self.remove,
            };
            sharing.first.0[verb as usize] = slowdowns(levels, first);
            sharing.last.0[verb as usize] = slowdowns(levels, last);
        }
        runtime.sharing = Some(Arc::new(sharing));
        plan.starts = Starts { within: Starts::APART, again: of(&self.process_start) };
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::Time;
    use clustersim_protocol::wire::{Address, Member};

    use super::*;

    fn profile() -> Profile {
        let levels = || vec![Level { at_once: 1, nanos: vec![10, 20] }, Level { at_once: 2, nanos: vec![15, 40] }];
        let samples = || vec![1, 2];
        Profile {
            format: FORMAT,
            sandbox: levels(),
            create: levels(),
            start: levels(),
            stop: levels(),
            kill: levels(),
            remove: levels(),
            stop_sandbox: levels(),
            probe: levels(),
            fsync: samples(),
            hop: samples(),
            process_start: samples(),
            jitter: samples(),
            ..Profile::default()
        }
    }

    #[test]
    fn with_a_profile_processes_begin_apart_each_seed_in_its_own_way() {
        let plan = |seed| Plan::nothing("plan".into(), "".into(), seed, Time::from_secs(5));
        let members = || (1..=5).map(|member| Address::Etcd(Member(member)));
        let begins = |plan: &Plan| members().map(|member| plan.begins(member).since(plan.start)).collect::<Vec<_>>();
        assert_eq!(begins(&plan(1)), [Duration::ZERO; 5]);
        let apart = |seed| {
            let mut plan = plan(seed);
            profile().apply(&mut plan);
            assert_eq!(plan.begins(Address::Operator), plan.start, "the operator starts with the run");
            begins(&plan)
        };
        let first = apart(1);
        assert_eq!(first, apart(1));
        assert!(
            first.windows(2).all(|two| two[0] != two[1]) && first.iter().all(|after| *after < Starts::APART),
            "{first:?}"
        );
        assert_ne!(first, apart(2));
    }

    #[test]
    fn a_profile_with_a_flaw_is_refused_with_its_place() {
        assert_eq!(profile().flaw(), None);
        let old = Profile { format: 1, ..profile() };
        assert!(old.flaw().is_some_and(|flaw| flaw.contains("format 1")));
        let unsorted = Profile { hop: vec![2, 1], ..profile() };
        assert!(unsorted.flaw().is_some_and(|flaw| flaw.contains("loopback")));
        let mut endless = profile();
        endless.create[1].nanos[1] = u64::MAX;
        assert!(endless.flaw().is_some_and(|flaw| flaw.contains("create")));
        let empty = Profile { pod_starts: vec![PodStarts { at_once: 2, ..PodStarts::default() }], ..profile() };
        assert!(empty.flaw().is_some_and(|flaw| flaw.contains("pod_starts")));
        let mut late = profile();
        late.start.remove(0);
        assert!(late.flaw().is_some_and(|flaw| flaw.contains("start")), "the latency of a single operation is missing");
    }

    #[test]
    fn the_noise_needs_several_starts_and_ignores_one_outlier() {
        assert_eq!(noise_of(&[120]), None);
        assert_eq!(noise_of(&[120, 130, 150, 900]), Some(Duration::from_nanos(30)));
    }
}
