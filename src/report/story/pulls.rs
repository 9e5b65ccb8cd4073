//! Where the time of a pull went, for the story of a pod.

use clustersim_base::Duration;
use clustersim_base::words::{count, tenths};
use clustersim_containers::build::report::bytes;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Entry, Record};

use crate::causes::last_pull;
use crate::transfers::{PHASES, durations};

/// Where the time of a pull went, if the fact reports a pulled image.
pub(crate) fn details(record: &Record, entry: &Entry) -> Vec<String> {
    let (Subject::Object(pod), What::Pulled { image }) = (&entry.fact.subject, &entry.fact.what) else {
        return Vec::new();
    };
    let Some(pull) = last_pull(record, pod, image, entry.at) else { return Vec::new() };
    let (whole, phases) = durations(pull, entry.at);
    let phases = phases.into_iter().zip(PHASES).filter(|(time, _)| *time > Duration::ZERO);
    let phases: Vec<String> = phases.map(|(time, phase)| format!("{} s {phase}", tenths(time))).collect();
    let mut layers = format!(
        "{} from {}; the node had {} of {}",
        bytes(pull.bytes),
        pull.server,
        pull.present,
        count(pull.layers, "layer")
    );
    if pull.retries > 0 {
        layers.push_str(&format!("; {} repeated", count(pull.retries as usize, "download")));
    }
    vec![format!("took {} s: {}", tenths(whole), phases.join(", ")), layers]
}
