//! Finds the figures that look worse because of an improvement, or better because of a regression.
//! Another figure always differs beside them, so they never make a comparison pass as unchanged.

use super::{Judgement, Shift};
use crate::metrics::{HarmKind, Metric};

pub(super) fn mark(shifts: &mut [Shift]) {
    for is_side_effect in [follows_detection, is_lone_utilisation] {
        let mut moved =
            Vec::from_iter(shifts.iter_mut().filter(|it| matches!(it.judgement, Judgement::Worse | Judgement::Better)));
        let all = Vec::from_iter(moved.iter().map(|shift| (shift.metric, shift.judgement)));
        moved.retain(|shift| is_side_effect(shift.metric, shift.judgement, &all));
        for shift in moved {
            shift.judgement = Judgement::SideEffect;
        }
    }
}

/// The control plane counts lost pods from when it notices. So a quicker detection adds to its
/// figures, although the pods were not really missing for longer.
fn follows_detection(metric: Metric, own: Judgement, moved: &[(Metric, Judgement)]) -> bool {
    let real = if metric == Metric::Down { HarmKind::SecondsWithoutPods } else { HarmKind::MissingPodSeconds };
    matches!(metric, Metric::Unavailable | Metric::Down)
        && moved.iter().any(|(other, judgement)| *other == Metric::Detected && *judgement != own)
        && !moved.contains(&(Metric::Harm(real), own))
}

/// Whether a utilisation has moved against all other metrics. A slower rollout keeps its surplus
/// pods for longer, for example, and that is no improvement.
fn is_lone_utilisation(metric: Metric, own: Judgement, moved: &[(Metric, Judgement)]) -> bool {
    let is_utilisation =
        |it: Metric| matches!(it, Metric::CpuUtilisation | Metric::MemoryUtilisation | Metric::GpuUtilisation);
    let mut others = moved.iter().filter(|(other, _)| !is_utilisation(*other)).peekable();
    is_utilisation(metric) && others.peek().is_some() && others.all(|(_, judgement)| *judgement != own)
}

#[cfg(test)]
mod tests {
    use super::Judgement::{Better, Worse};
    use super::*;

    #[test]
    fn a_quicker_detection_does_not_excuse_pods_that_are_really_missing_for_longer() {
        let moved = [(Metric::Detected, Better), (Metric::Harm(HarmKind::MissingPodSeconds), Worse)];
        assert_eq!(
            [0, 1, 2].map(|count| follows_detection(Metric::Unavailable, Worse, &moved[..count])),
            [false, true, false]
        );
    }

    #[test]
    fn a_utilisation_counts_by_itself_and_beside_a_metric_that_agrees() {
        let moved = [(Metric::CpuUtilisation, Worse), (Metric::RolloutSeconds, Better), (Metric::Cost, Worse)];
        assert_eq!(
            [1, 2, 3].map(|count| is_lone_utilisation(Metric::CpuUtilisation, Worse, &moved[..count])),
            [false, true, false]
        );
    }
}
