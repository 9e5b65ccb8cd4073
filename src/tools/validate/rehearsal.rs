//! The last part of a calibration: a small real cluster starts the same pods several times. That
//! shows the CPU time of the components, and the noise of the host.

use std::io;

use clustersim_analysis::Analysis;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Address;
use clustersim_real::control::Effort;
use clustersim_real::{busy, supervisor};
use clustersim_simulator::engine::plan::profile::{Profile, Rehearsal};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::models::shared_cores::MessageTimes;
use serde_json::json;

/// The scenario whose cluster and workload a calibration uses.
pub const SCENARIO: &str = "validate-smoke";
/// That scenario starts this many pods at this time.
const PODS: u64 = 6;
const FIRST_START: Duration = Duration::from_secs(7);
const STARTS: u64 = 6;
/// With shorter pauses, the rate limits of the controllers would delay the pods.
const LEAST_PAUSE: Duration = Duration::from_millis(800);

/// Adds the rehearsal to a profile that has the times of the container runtime.
pub fn add_to(profile: &mut Profile, options: &supervisor::Options, is_quick: bool) -> io::Result<()> {
    let (starts, pause) = (if is_quick { 1 } else { STARTS }, pause(profile));
    let after = |pauses: u64| format!("{}ms", (FIRST_START + pause * pauses).as_millis());
    let mut steps = Vec::new();
    for number in 1..2 * starts - 1 {
        let replicas = if number % 2 == 0 { PODS } else { 0 };
        steps.push(json!({ "at": after(number), "scale": { "workload": "web", "replicas": replicas } }));
    }
    let sets =
        [format!("steps={}", json!(steps)), format!("duration={}", after(2 * starts - 1)), "traffic=[]".to_owned()];
    let source = clustersim_scenario::find(SCENARIO).expect("it is shipped");
    let loaded = clustersim_scenario::load(&source, &sets).expect("what is shipped is valid");
    let options = supervisor::Options { journals: None, ..options.clone() };
    let outcome = supervisor::run(&loaded.resolved, loaded.plan, &options, &mut |_| {})?;
    if let Some(trouble) = outcome.troubles.first() {
        return Err(io::Error::other(trouble.clone()));
    }
    profile.rehearsal =
        Some(Rehearsal { cpu_per_message: means(&outcome.efforts), starts: durations(&outcome.record) });
    profile.provenance.was_busy |= busy::is_busy();
    Ok(())
}

/// The time between two steps, in which all pods can start or end.
fn pause(profile: &Profile) -> Duration {
    let verbs = [&profile.sandbox, &profile.create, &profile.start];
    let levels = verbs.iter().filter_map(|levels| levels.iter().find(|level| level.at_once >= PODS).or(levels.last()));
    LEAST_PAUSE + Duration::from_nanos(levels.map(|level| level.last_end()).sum()) * 2
}

fn means(efforts: &[(Address, Effort)]) -> MessageTimes {
    let [mut nanos, mut messages, mut means] = [MessageTimes::default(); 3];
    for (component, effort) in efforts {
        *nanos.of(*component) += effort.cpu_nanos;
        *messages.of(*component) += effort.messages;
        *means.of(*component) = *nanos.of(*component) / (*messages.of(*component)).max(1);
    }
    means
}

/// The sorted durations of the starts in which all pods became ready.
fn durations(record: &Record) -> Vec<u64> {
    let mut all = Vec::new();
    for pods in Analysis::new(record).model.pods.chunks(PODS as usize) {
        let last_ready = pods.iter().try_fold(Time::ZERO, |last, pod| Some(last.max(pod.ready?)));
        all.extend(last_ready.map(|ready| ready.since(pods[0].created).nanos()));
    }
    all.sort_unstable();
    all
}
