//! The filters of one scheduling cycle: the result of PreFilter, and the check of a node together
//! with the pods that are nominated to it (upstream `framework/runtime/framework.go`,
//! RunPreFilterPlugins and RunFilterPluginsWithNominatedPods).

use clustersim_base::{KubernetesVersion, Name, Order};
use clustersim_objects::Text;

use super::nodes::{NodeInfo, Slot};
use super::plugins::{Code, Cycle, Filter, FitResult, PluginId, PreFilter, Reasons};
use super::pods::PodInfo;
use super::profile::Profile;
use super::tables::Table;

/// Why a node is not feasible, from the first plugin that rejected it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rejection {
    pub plugin: PluginId,
    pub code: Code,
    pub reasons: Reasons,
    /// The node was not checked, because a plugin had restricted the candidates to other nodes.
    pub in_pre_filter: bool,
}

/// The filters that apply to a pod, and the nodes that are candidates.
pub struct Filters<'a> {
    pub cycle: Cycle<'a>,
    pub release: KubernetesVersion,
    active: Vec<Active<'a>>,
    /// The candidates, if a plugin has restricted them. `None`: all nodes.
    narrowed: Option<Narrowed>,
    /// Sorted list of the nodes with nominated pods that have precedence over this pod.
    nominated: Vec<Slot>,
}

/// The nodes to which plugins have restricted a pod in PreFilter.
struct Narrowed {
    nodes: Vec<Slot>,
    /// The last plugin that did so.
    plugin: PluginId,
    /// The plugins that the rejection of the other nodes names, sorted by name.
    named: Vec<PluginId>,
}

impl Narrowed {
    fn name(&mut self, plugin: PluginId) {
        if !self.named.contains(&plugin) {
            self.named.push(plugin);
            self.named.order_by_key(PluginId::to_string);
        }
    }

    /// The rejection of all other nodes. `ending` is appended to its reason.
    fn rejection(&self, ending: &str) -> Rejection {
        let reason: Text = match self.named[..] {
            // Every pod of a DaemonSet gives this reason to all other nodes.
            [PluginId::NodeAffinity] => "node(s) didn't satisfy plugin(s) [NodeAffinity]".into(),
            _ => {
                let names: Vec<String> = self.named.iter().map(PluginId::to_string).collect();
                format!("node(s) didn't satisfy plugin(s) [{}]{ending}", names.join(" ")).into()
            }
        };
        let code = Code::UnschedulableAndUnresolvable;
        Rejection { plugin: self.plugin, code, reasons: [reason].into(), in_pre_filter: true }
    }
}

/// A filter that applies to the pod.
struct Active<'a> {
    plugin: PluginId,
    is_of_node: bool,
    filter: Box<dyn Filter + 'a>,
}

impl<'a> Filters<'a> {
    /// Runs PreFilter. Returns an error if a plugin rejects the pod for all nodes at once.
    pub fn prepare(profile: &Profile, cycle: Cycle<'a>) -> Result<Filters<'a>, Rejection> {
        let release = profile.release();
        let mut filters =
            Filters { cycle, release, active: Vec::with_capacity(8), narrowed: None, nominated: Vec::new() };
        let mut allowed: Option<Vec<&Name>> = None;
        for plugin in profile.filters() {
            let active = |filter| Active { plugin: plugin.id(), is_of_node: plugin.is_of_node(), filter };
            match plugin.pre_filter(cycle) {
                PreFilter::Skip => {}
                PreFilter::Run(filter) => filters.active.push(active(filter)),
                PreFilter::Narrow(mut names, filter) => {
                    if let Some(allowed) = &allowed {
                        names.retain(|name| allowed.contains(name));
                    }
                    // Names of missing nodes are dropped. If no node is left, each node is
                    // rejected, not the pod as a whole.
                    let nodes = names.iter().filter_map(|name| cycle.snapshot.nodes().slot(name)).collect();
                    let named = filters.narrowed.map_or_else(Vec::new, |narrowed| narrowed.named);
                    let mut narrowed = Narrowed { nodes, plugin: plugin.id(), named };
                    narrowed.name(plugin.id());
                    if names.is_empty() {
                        return Err(narrowed.rejection(" simultaneously"));
                    }
                    allowed = Some(names);
                    filters.narrowed = Some(narrowed);
                    filters.active.push(active(filter));
                }
                PreFilter::Reject(reason) => {
                    let code = Code::UnschedulableAndUnresolvable;
                    return Err(Rejection { plugin: plugin.id(), code, reasons: [reason].into(), in_pre_filter: true });
                }
            }
        }
        filters.nominated = cycle.snapshot.nominated_nodes(|pod| has_precedence(pod, cycle.pod));
        Ok(filters)
    }

    /// The nodes to check, in order.
    pub fn candidates(&self) -> &[Slot] {
        self.narrowed.as_ref().map_or(self.cycle.snapshot.nodes().order(), |narrowed| &narrowed.nodes)
    }

    pub fn is_narrowed(&self) -> bool {
        self.narrowed.is_some()
    }

    /// Checks the node to which the pod is nominated. As upstream, a plugin that rejects it is also
    /// named in the rejection of the nodes that are not candidates.
    pub(super) fn accept_nominated(&mut self, node: &NodeInfo) -> bool {
        let Some(rejection) = self.rejects(node) else { return true };
        if let Some(narrowed) = &mut self.narrowed {
            narrowed.name(rejection.plugin);
        }
        false
    }

    /// Whether a [`Table`] alone decides which nodes are feasible.
    pub fn are_all_of_node(&self) -> bool {
        self.nominated.is_empty() && self.active.iter().all(|active| active.is_of_node)
    }

    /// The filters whose results are stored in a [`Table`].
    pub fn of_node(&self) -> impl Iterator<Item = &(dyn Filter + 'a)> + Clone {
        self.active.iter().filter(|active| active.is_of_node).map(|active| &*active.filter)
    }

    /// Sets `fit[i]` to false if `nodes[i]` is rejected.
    pub fn filter_all(&mut self, nodes: &[Slot], known: Option<&Table>, fit: &mut [bool]) {
        let table = self.cycle.snapshot.nodes();
        if let Some(known) = known {
            for (slot, fit) in nodes.iter().zip(fit.iter_mut()) {
                *fit &= known.fits(*slot);
            }
        }
        for active in self.active.iter().filter(|active| known.is_none() || !active.is_of_node) {
            active.filter.filter_all(nodes, table, fit);
        }
        if !self.nominated.is_empty() {
            for (slot, fit) in nodes.iter().zip(fit) {
                *fit =
                    *fit && (self.nominated.binary_search(slot).is_err() || self.rejects(table.info(*slot)).is_none());
            }
        }
    }

    /// Whether a node is feasible if no pod is nominated to it.
    pub fn accept(&self, node: &NodeInfo) -> bool {
        self.active.iter().all(|active| active.filter.fits(node))
    }

    /// The first rejection of a node, or `None` if the node is feasible.
    pub(crate) fn verdict(&mut self, slot: Slot) -> Option<Rejection> {
        let node = self.cycle.snapshot.nodes().info(slot);
        // The filters run on the pod's nominated node even if it is not a candidate.
        if let Some(narrowed) = &self.narrowed
            && !narrowed.nodes.contains(&slot)
            && node.name != self.cycle.pod.pod().status.nominated_node_name
        {
            return Some(narrowed.rejection(""));
        }
        self.rejects(node)
    }

    /// The rejections of all nodes, in the order of the table. Nodes that pass the filters of
    /// `known` are not checked by them again.
    pub fn rejections(&mut self, known: Option<&Table>) -> Vec<(Slot, Rejection)> {
        let table = self.cycle.snapshot.nodes();
        let mut rejections = Vec::with_capacity(table.len());
        for &slot in table.order() {
            let passes = known.is_some_and(|known| known.fits(slot)) && self.nominated.binary_search(&slot).is_err();
            let rejection = match passes {
                true => first_of(self.active.iter().filter(|active| !active.is_of_node), table.info(slot)),
                false => self.verdict(slot),
            };
            rejections.extend(rejection.map(|rejection| (slot, rejection)));
        }
        rejections
    }

    /// Checks a node whose pods differ from those in the snapshot. Returns the first rejection, or
    /// `None` if the node is feasible. The caller must have reported the differences with
    /// [`Filters::change`].
    ///
    /// If pods with precedence are nominated to the node, the pod must fit both with and without
    /// them.
    pub fn rejects(&mut self, node: &NodeInfo) -> Option<Rejection> {
        if self.nominated.binary_search(&node.slot).is_ok() {
            let cycle = self.cycle;
            let pods: Vec<&PodInfo> =
                cycle.snapshot.nominated_to(&node.name).iter().filter(|pod| has_precedence(pod, cycle.pod)).collect();
            let mut with_them = node.clone();
            for pod in &pods {
                with_them.add_pod(PodInfo::clone(pod));
                self.change(pod, &with_them, 1);
            }
            let rejection = first_of(&self.active, &with_them);
            for pod in &pods {
                self.change(pod, &with_them, -1);
            }
            if rejection.is_some() {
                return rejection;
            }
        }
        first_of(&self.active, node)
    }

    /// Informs the filters that a pod was added to a node (`times` 1) or removed from it (-1)
    /// during the cycle. Filters that did not apply before stay inactive (as upstream).
    pub fn change(&mut self, pod: &PodInfo, node: &NodeInfo, times: i64) {
        for active in &mut self.active {
            active.filter.change(pod, node, times);
        }
    }
}

fn first_of<'f, 'a: 'f>(filters: impl IntoIterator<Item = &'f Active<'a>>, node: &NodeInfo) -> Option<Rejection> {
    filters.into_iter().find_map(|Active { plugin, filter, .. }| match filter.verdict(node) {
        FitResult::Fits => None,
        FitResult::Rejected { code, reasons } => {
            Some(Rejection { plugin: *plugin, code, reasons, in_pre_filter: false })
        }
    })
}

/// Whether a nominated pod has precedence over this pod: it is another pod with at least the same
/// priority.
fn has_precedence(nominated: &PodInfo, pod: &PodInfo) -> bool {
    nominated.shape.priority >= pod.shape.priority && nominated.key != pod.key
}
