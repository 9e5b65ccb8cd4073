//! The lines of the summary about pods that a drain deleted for good, since nothing creates them
//! again.

use clustersim_base::SortedMap;
use clustersim_base::words::{count, some_of};
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::StepRole;

use super::line::Line;
use crate::Report;
use crate::model::{Pod, PodState, path_name};

/// Adds `drain worker-1 deleted 1 pod that nothing creates again: default/tool`.
pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let model = &report.model;
    let mut lost: SortedMap<&str, Vec<&Pod>> = SortedMap::new();
    for pod in model.pods.iter().filter(|pod| pod.workload.is_none()) {
        let Some(deleted) = pod.deleted else { continue };
        let had_ended = pod.states.iter().any(|&(at, state)| state == PodState::Finished && at < deleted.at);
        let root = model.root(deleted.fact);
        match &root.what {
            What::StepBegan { description, .. } if root.step_role() == StepRole::Drain && !had_ended => {
                lost.entry(description).or_default().push(pod);
            }
            _ => {}
        }
    }
    for (drain, pods) in lost {
        let names = some_of(pods.iter().map(|pod| path_name(pod.key)));
        let text = format!("{drain} deleted {} that nothing creates again: {names}", count(pods.len(), "pod"));
        lines.push(Line::about_the_end(text));
    }
}
