//! Lowers the expectations about machines, their cost, and the pods that they disturb.

use clustersim_simulator::engine::plan::{FleetFigure, Predicate};

use crate::file;
use crate::lower::expectation_words::several;
use crate::lower::{Lowering, at};

impl file::Expectation {
    /// The fields that limit one figure: name, limits, figure, and the words for the figure.
    pub(in crate::lower) fn fleet_figures(
        &self,
    ) -> [(&'static str, Option<file::Limits>, FleetFigure, &'static str); 5] {
        [
            ("cost", self.cost, FleetFigure::Cost, "the nodes cost # dollars"),
            ("hourlyCost", self.hourly_cost, FleetFigure::HourlyCost, "the nodes cost # dollars an hour"),
            ("nodeHours", self.node_hours, FleetFigure::NodeHours, "# node hours are used"),
            ("podsMoved", self.pods_moved, FleetFigure::PodsMoved, "the number of moved pods is #"),
            (
                "pendingPodSeconds",
                self.pending_pod_seconds,
                FleetFigure::PendingPodSeconds,
                "pods are Pending for # pod-seconds",
            ),
        ]
    }
}

impl Lowering<'_> {
    /// `None` if the expectation has another subject, or an error.
    pub fn fleet_predicate(&mut self, written: &file::Expectation, path: &str) -> Option<(Predicate, String)> {
        if let Some(file::NodeCount { group, instance_type, zone, spot, at_least, at_most }) = written.nodes.clone() {
            let path = at(path, "nodes");
            self.bounds(at_least, at_most, &path);
            let [groups, instance_types, zones] = [group, instance_type, zone].map(Vec::from_iter);
            let (selected, words) = self.offerings(&file::Offerings { zones, instance_types, groups, spot }, &path)?;
            let kind = selected.capacity_type.map(|it| format!("{} ", it.name())).unwrap_or_default();
            let text = several(at_least, at_most, &format!("{kind}node#s{words}"), ["exists", "exist"]);
            let [at_least, at_most] = [at_least, at_most].map(|bound| bound.map(|count| count as f64));
            return Some((Predicate::Fleet { figure: FleetFigure::Nodes(selected), at_least, at_most }, text));
        }
        let (name, limits, figure, words) = written.fleet_figures().into_iter().find(|it| it.1.is_some())?;
        let (path, file::Limits { at_least, at_most }) = (at(path, name), limits?);
        self.needed_cloud(&path)?;
        let range = match (at_least, at_most) {
            (Some(least), Some(most)) if least == most => format!("exactly {least}"),
            (Some(least), Some(most)) if least < most => format!("{least} to {most}"),
            (Some(least), None) => format!("at least {least}"),
            (None, Some(most)) => format!("at most {most}"),
            (Some(_), Some(_)) | (None, None) => {
                self.error(&path, "this is not a range".to_owned(), |error| {
                    error.expecting("atLeast, atMost, or both with atLeast the smaller one")
                });
                return None;
            }
        };
        Some((Predicate::Fleet { figure, at_least, at_most }, words.replace('#', &range)))
    }
}
