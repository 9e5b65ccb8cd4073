//! The flags that state the changes of a question.

use clap::{ArgMatches, Args, ValueEnum};
use clustersim_base::KubernetesVersion;
use clustersim_base::Order;
use clustersim_scenario::loss::Loss;
use clustersim_whatif::change::Change;
use clustersim_whatif::change::spot::Share;
use clustersim_whatif::change::upgrade;

use super::{headings, savings};

#[derive(Args)]
#[group(multiple = true)]
pub struct Changes {
    /// Drain each node, lose each zone or restart each workload, and rank the weak points.
    #[arg(long, value_name = "WHAT", help_heading = headings::WEAK_POINTS)]
    pub each: Option<Each>,
    /// Render PATH at this Git commit and in the working tree, and apply the difference. If REV is
    /// a branch that has moved on, the working tree is merged with it first.
    #[arg(long, value_name = "REV", conflicts_with = "base", help_heading = headings::MANIFESTS)]
    pub since: Option<String>,
    /// Apply manifests, as `kubectl apply -f` does, or as Helm, Argo CD or Flux for their objects.
    #[arg(long, value_name = "FILE|DIR|-", help_heading = headings::MANIFESTS)]
    pub apply: Vec<String>,
    /// Drain nodes, as `kubectl drain --ignore-daemonsets --delete-emptydir-data` does.
    #[arg(long, value_name = "NODE|SELECTOR", help_heading = headings::NODES)]
    drain: Vec<String>,
    /// Let machines lose power permanently. TIME counts from the start of the first change. Without
    /// it, the loss waits for its turn like any other change.
    #[arg(long, value_name = "node/X|zone/Y|rack/Z[@TIME]", value_parser = Loss::parse, help_heading = headings::NODES)]
    lose: Vec<Loss>,
    /// Delete an object.
    #[arg(long, value_name = "OBJECT", help_heading = headings::WORKLOADS)]
    delete: Vec<String>,
    /// Set the number of replicas.
    #[arg(long, value_name = "OBJECT=N", value_parser = Change::scale, help_heading = headings::WORKLOADS)]
    scale: Vec<Change>,
    /// Roll out another image.
    #[arg(long, value_name = "OBJECT[:CONTAINER]=IMAGE", value_parser = Change::set_image)]
    #[arg(help_heading = headings::WORKLOADS)]
    set_image: Vec<Change>,
    /// Roll out an image that can't be pulled (the default), crashes, or never gets ready.
    #[arg(long, value_name = "OBJECT[:CONTAINER][=missing|crash|unready]", value_parser = Change::bad_image)]
    #[arg(help_heading = headings::WORKLOADS)]
    bad_image: Vec<Change>,
    /// Replace all pods, as `kubectl rollout restart` does.
    #[arg(long, value_name = "OBJECT", help_heading = headings::WORKLOADS)]
    restart: Vec<String>,
    /// Upgrade a node pool: for each node, a new one joins, and the old one is drained and removed.
    #[arg(long, value_name = "SELECTOR", group = "replacement", help_heading = headings::NODES)]
    pub replace_nodes: Vec<String>,
    /// Rehearse the upgrade to the next release of Kubernetes, such as 1.37: the control plane
    /// restarts one machine at a time, and then all nodes are replaced.
    #[arg(long, value_name = "RELEASE", value_parser = upgrade::parse, help_heading = headings::NODES)]
    #[arg(group = "replacement")]
    pub upgrade: Option<KubernetesVersion>,
    /// Add nodes like the selected ones, spread over their zones. Default: like those of the
    /// largest pool without taints.
    #[arg(long, value_name = "[SELECTOR=]N", value_parser = Change::add_nodes, help_heading = headings::NODES)]
    pub add_nodes: Vec<Change>,
    /// Keep new pods away from nodes, as `kubectl cordon` does.
    #[arg(long, value_name = "NODE|SELECTOR", help_heading = headings::NODES)]
    cordon: Vec<String>,
    /// Let nodes take new pods again.
    #[arg(long, value_name = "NODE|SELECTOR", help_heading = headings::NODES)]
    uncordon: Vec<String>,
    /// Taint nodes, as `kubectl taint --overwrite` does. SELECTOR=KEY[:EFFECT]- removes a taint.
    #[arg(long, value_name = "SELECTOR=KEY[=VALUE]:EFFECT", value_parser = Change::taint)]
    #[arg(help_heading = headings::NODES)]
    taint: Vec<Change>,
    /// Let the node autoscaler remove what it can, also in NodePools that don't consolidate today:
    /// what does that save, and which pods move?
    #[arg(long, help_heading = headings::COST)]
    consolidate: bool,
    /// Let the cloud take back this many of the spot nodes, with its usual notice.
    #[arg(long, value_name = "N|PERCENT", value_parser = Share::parse, help_heading = headings::COST)]
    interrupt: Vec<Share>,
    /// Rank what would lower the monthly cost: consolidation, the removal of what keeps nodes,
    /// requests from usage, spot nodes, and Karpenter. Each measure is simulated, with whom it
    /// disturbs, and whether the cluster then survives the loss of a node and of a zone.
    #[arg(long, conflicts_with_all = savings::OTHER_CHANGES, help_heading = headings::COST)]
    pub savings: bool,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum Each {
    #[value(alias = "nodes")]
    Node,
    #[value(alias = "zones")]
    Zone,
    #[value(alias = "workloads")]
    Workload,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum By {
    Drain,
    #[value(alias = "lose")]
    Loss,
    Restart,
}

impl Changes {
    /// In the order of the command line. `rendered` is the path of `--since`.
    pub fn in_order(&self, matches: &ArgMatches, rendered: Option<&String>) -> Vec<Change> {
        let each = |texts: &[String], change: fn(String) -> Change| texts.iter().cloned().map(change).collect();
        let by_flag: [(&str, Vec<Change>); _] = [
            ("apply", each(&self.apply, Change::Apply)),
            ("since", Vec::from_iter(rendered.cloned().map(Change::Apply))),
            ("delete", each(&self.delete, Change::Delete)),
            ("scale", self.scale.clone()),
            ("set_image", self.set_image.clone()),
            ("bad_image", self.bad_image.clone()),
            ("restart", each(&self.restart, Change::Restart)),
            ("drain", each(&self.drain, Change::Drain)),
            ("replace_nodes", each(&self.replace_nodes, Change::ReplaceNodes)),
            ("upgrade", Vec::from_iter(self.upgrade.map(Change::Upgrade))),
            ("add_nodes", self.add_nodes.clone()),
            ("cordon", each(&self.cordon, Change::Cordon)),
            ("uncordon", each(&self.uncordon, Change::Uncordon)),
            ("taint", self.taint.clone()),
            ("consolidate", Vec::from_iter(self.consolidate.then_some(Change::Consolidate))),
            ("interrupt", self.interrupt.iter().copied().map(Change::Interrupt).collect()),
            ("lose", self.lose.iter().cloned().map(Change::Lose).collect()),
        ];
        let placed = by_flag.into_iter().flat_map(|(id, all)| matches.indices_of(id).into_iter().flatten().zip(all));
        let mut placed: Vec<(usize, Change)> = placed.collect();
        placed.order_by_key(|(index, _)| *index);
        placed.into_iter().map(|(_, change)| change).collect()
    }
}
