//! The last part of a calibration: a small real cluster starts the same pods several times. That
//! shows the CPU time of the components, and the noise of the host. The noise is the difference
//! between the second slowest and the fastest of those starts.

use std::io;

use clustersim_analysis::Analysis;
use clustersim_base::ranks::median;
use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::Address;
use clustersim_real::calibrate::Scope;
use clustersim_real::control::Effort;
use clustersim_real::runtime::RuntimeKind;
use clustersim_real::{busy, supervisor};
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::plan::profile::{Profile, Rehearsal};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;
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
/// The CPU times of messages are at most doubled.
const MOST_PERCENT: u64 = 200;

/// Adds the rehearsal to a profile that has the times of the container runtime. `progress` gets the
/// elapsed and the whole time.
pub fn add_to(
    profile: &mut Profile,
    options: &supervisor::Options,
    scope: Scope,
    progress: &mut dyn FnMut(Duration, Duration),
) -> io::Result<()> {
    let is_slow = pause(profile) > LEAST_PAUSE * 2;
    let (starts, pause, runtime) = match scope {
        Scope::Quick => (1, pause(profile), options.runtime.clone()),
        // The noise of a slow runtime is already measured, so only the components are left.
        Scope::Pods(_) if is_slow => (1, LEAST_PAUSE, RuntimeKind::Process),
        Scope::Pods(_) | Scope::Everything => (STARTS, pause(profile), options.runtime.clone()),
    };
    let after = |pauses: u64| format!("{}ms", (FIRST_START + pause * pauses).as_millis());
    let mut steps = Vec::new();
    for number in 1..2 * starts - 1 {
        let replicas = if number % 2 == 0 { PODS } else { 0 };
        steps.push(json!({ "at": after(number), "scale": { "workload": "web", "replicas": replicas } }));
    }
    let sets =
        [format!("steps={}", json!(steps)), format!("duration={}", after(2 * starts - 1)), "traffic=[]".to_owned()];
    let source = clustersim_scenario::find(SCENARIO).expect("it is shipped");
    let Loaded { plan, resolved, .. } = clustersim_scenario::load(&source, &sets).expect("what is shipped is valid");
    let options = supervisor::Options { journals: None, runtime, ..options.clone() };
    let length = plan.length();
    let outcome = supervisor::run(&resolved, plan.clone(), &options, &mut |elapsed| progress(elapsed, length))?;
    if let Some(trouble) = outcome.troubles.first() {
        return Err(io::Error::other(trouble.clone()));
    }
    profile.rehearsal =
        Some(Rehearsal { cpu_per_message: means(&outcome.efforts), starts: durations(&outcome.record) });
    profile.provenance.was_busy |= busy::is_busy();
    // The start of a slow runtime varies by more than all that the components add.
    if starts == STARTS && !is_slow {
        add_hidden_work(profile, &plan);
    }
    Ok(())
}

/// A message also costs time outside the process that gets it: in the kernel and in the supervisor.
/// This raises the CPU times until the simulated rehearsal takes as long as the real one.
fn add_hidden_work(profile: &mut Profile, plan: &Plan) {
    let Some(measured) = profile.rehearsal.clone() else { return };
    let MessageTimes { etcd, api_server, others } = measured.cpu_per_message;
    for percent in (100..=MOST_PERCENT).step_by(10) {
        let [etcd, api_server, others] = [etcd, api_server, others].map(|nanos| nanos * percent / 100);
        profile.rehearsal =
            Some(Rehearsal { cpu_per_message: MessageTimes { etcd, api_server, others }, ..measured.clone() });
        let mut plan = plan.clone();
        profile.apply(&mut plan);
        let simulated = durations(&sim::run(plan, Options::default(), &mut |_| {}));
        if median(&simulated) >= median(&measured.starts) {
            return;
        }
    }
}

/// The time between two steps, in which all pods can start or end.
fn pause(profile: &Profile) -> Duration {
    let starts = profile.pod_starts.iter().find(|starts| starts.at_once >= PODS).or(profile.pod_starts.last());
    let all_start = starts.map_or(0, |starts| median(&starts.last) * PODS / starts.at_once.min(PODS));
    LEAST_PAUSE + Duration::from_nanos(all_start).scale(3, 2)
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
