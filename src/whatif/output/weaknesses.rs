//! The words for the weaknesses of a cluster.

use clustersim_base::words::{count, some_of};

use super::check_up::with_cause;
use super::text::some;
use crate::check_up::{Measure, Topic, TriedRemedy, Weakness, WeaknessRow};

impl Weakness {
    /// What the table shows for a workload that suffers only from this.
    pub(super) fn cell(self) -> &'static str {
        match self {
            Weakness::OneNode => "one node",
            Weakness::OneZone => "one zone",
            Weakness::ControlPlane => "control plane",
            Weakness::NoRoom => "no room",
            Weakness::BarePods => "blocked",
        }
    }
}

impl WeaknessRow {
    /// A clause for the headline. `nodes` is the number of all nodes.
    pub(super) fn headline(&self, nodes: usize) -> String {
        let has = |topic: Topic| self.cases.iter().any(|case| case.topic == topic);
        match self.weakness {
            Weakness::OneNode if nodes == 1 => "the cluster has only one node".to_owned(),
            Weakness::OneNode => "the cluster has only one node for ordinary pods".to_owned(),
            Weakness::OneZone => "the cluster has only one zone".to_owned(),
            Weakness::ControlPlane if has(Topic::NodeLoss) => "the loss of one node stops the control plane".to_owned(),
            Weakness::ControlPlane => "the loss of one zone stops the control plane".to_owned(),
            Weakness::NoRoom if has(Topic::NodeDrain) || has(Topic::NodeLoss) => {
                "the nodes are too full to do without one".to_owned()
            }
            Weakness::NoRoom if has(Topic::ZoneLoss) => "the nodes are too full to do without a zone".to_owned(),
            Weakness::NoRoom => "the nodes are too full for a rollout".to_owned(),
            Weakness::BarePods => format!("{} can't be drained", count(self.cases.len(), "node")),
        }
    }

    pub(super) fn paragraphs(&self, nodes: usize, names: usize) -> Vec<String> {
        let headline = self.headline(nodes);
        let victims = match Vec::from_iter(&self.workloads)[..] {
            [] => "no workload".to_owned(),
            [only] => only.clone(),
            _ => count(self.workloads.len(), "workload"),
        };
        let mut paragraphs = match self.weakness {
            Weakness::OneNode | Weakness::OneZone if self.workloads.is_empty() => vec![headline],
            Weakness::OneNode | Weakness::OneZone => {
                vec![format!("{headline}: without it, the pods of {victims} don't come back")]
            }
            Weakness::ControlPlane => vec![with_cause(&self.gravest)],
            Weakness::NoRoom if self.workloads.is_empty() => vec![headline, with_cause(&self.gravest)],
            Weakness::NoRoom => {
                vec![format!("{headline}: pods of {victims} find no room"), format!("such as: {}", self.gravest.cause)]
            }
            Weakness::BarePods => {
                let pods = some_of(self.workloads.iter().cloned());
                vec![format!("{headline}: kubectl refuses, since no controller would create {pods} again")]
            }
        };
        paragraphs.push(format!("in {}", some(&self.options, names / 2).join(", ")));
        paragraphs.push(self.advice());
        paragraphs
    }

    fn advice(&self) -> String {
        if let Some(remedy) = &self.remedy {
            return remedy.words(self.cases.len());
        }
        match self.weakness {
            Weakness::OneNode => "not tried: run several nodes, and the control plane on three of them",
            Weakness::OneZone => "not tried: run the nodes and the control plane in three zones",
            Weakness::ControlPlane => "not tried: run the control plane on three machines in three zones",
            Weakness::NoRoom => "no remedy was found; sim plan searches for the nodes that the pods need",
            Weakness::BarePods => {
                "tried: --drain-force, which loses these pods, so move them first; the table shows the drains with it"
            }
        }
        .to_owned()
    }
}

impl TriedRemedy {
    /// `all` is the number of cases that show the weakness.
    fn words(&self, all: usize) -> String {
        let measure = match &self.measure {
            Measure::AddNodes { nodes, options } => format!("add {} ({})", count(*nodes, "node"), options.join(" ")),
            Measure::AddZone { nodes } => format!("add {} in a second zone", count(*nodes, "node")),
            Measure::RaiseLimit { summary } => return format!("tried in the first case: {summary}"),
        };
        let scope = if self.cases < all { format!(" in {} of {all} cases", self.cases) } else { String::new() };
        let left = some_of(self.left.iter().cloned());
        let but = if self.left.is_empty() { String::new() } else { format!(", apart from those of {left}") };
        format!("tried{scope}: {measure}; then these pods come back{but}")
    }
}
