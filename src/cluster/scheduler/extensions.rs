//! Filter and score plugins of your own, for [`run_with`](../host/sim/fn.run_with.html).
//!
//! A plugin must be a pure function of its arguments, or two runs will differ.

use std::fmt;
use std::sync::Arc;

use clustersim_base::Name;

use crate::plugins::{Cycle, Filter, FitResult, MAX_SCORE, Plugin, PluginId, PreFilter, Score};
use crate::{ClusterEvent, NodeInfo, PodInfo, Slot};

/// A pod as a plugin sees it.
#[derive(Clone, Copy)]
pub struct Pod<'a>(&'a PodInfo);

/// A node as a plugin sees it. Amounts are thousandths for `cpu`, and whole units otherwise.
#[derive(Clone, Copy)]
pub struct Node<'a>(&'a NodeInfo);

impl<'a> Pod<'a> {
    pub fn namespace(self) -> &'a str {
        self.0.key.namespace()
    }

    pub fn name(self) -> &'a str {
        self.0.key.name()
    }

    pub fn label(self, key: &str) -> Option<&'a str> {
        self.0.labels().get(key).map(Name::as_str)
    }

    pub fn annotation(self, key: &str) -> Option<&'a str> {
        self.0.pod().meta.annotations.get(key).map(Name::as_str)
    }

    pub fn priority(self) -> i64 {
        self.0.shape.priority
    }

    /// Thousandths for `cpu`, and whole units for any other resource.
    pub fn request(self, resource: &str) -> i64 {
        self.0.shape.requests.get(resource)
    }
}

impl<'a> Node<'a> {
    pub fn name(self) -> &'a str {
        &self.0.name
    }

    pub fn label(self, key: &str) -> Option<&'a str> {
        self.0.labels().get(key).map(Name::as_str)
    }

    pub fn allocatable(self, resource: &str) -> i64 {
        if resource == "pods" { self.0.allowed_pods } else { self.0.allocatable.get(resource) }
    }

    /// The sum of the requests of [`Node::pods`].
    pub fn requested(self, resource: &str) -> i64 {
        if resource == "pods" { self.0.pod_count } else { self.0.requested.get(resource) }
    }

    /// The pods that are bound to the node, or are being bound.
    pub fn pods(self) -> impl Iterator<Item = Pod<'a>> {
        self.0.pods.iter().map(Pod)
    }
}

/// Plugins that run in every scheduler profile, after those of Kubernetes.
#[derive(Clone, Default)]
pub struct Extensions {
    names: Vec<Name>,
    pub(crate) filters: Vec<Arc<dyn Plugin>>,
    pub(crate) scores: Vec<(Arc<dyn Plugin>, i64)>,
}

impl Extensions {
    /// Adds a filter, which returns whether the pod may run on the node.
    pub fn filter(mut self, name: &str, accepts: impl Fn(Pod, Node) -> bool + Send + Sync + 'static) -> Extensions {
        self.names.push(name.into());
        self.filters.push(Arc::new(AddedFilter { name: name.into(), accepts: Arc::new(accepts) }));
        self
    }

    /// Adds a score from 0 to 100; other values are clamped. The node with the highest weighted sum
    /// wins. The default plugins have weights from 1 to 3.
    pub fn score(
        mut self,
        name: &str,
        weight: u32,
        score: impl Fn(Pod, Node) -> i64 + Send + Sync + 'static,
    ) -> Extensions {
        self.names.push(name.into());
        self.scores.push((Arc::new(AddedScore(Arc::new(score))), weight.into()));
        self
    }

    #[doc(hidden)]
    pub fn names(&self) -> &[Name] {
        &self.names
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
    }
}

impl fmt::Debug for Extensions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.names.fmt(f)
    }
}

/// Functions can't be compared, so their names stand for them.
impl PartialEq for Extensions {
    fn eq(&self, other: &Extensions) -> bool {
        self.names == other.names
    }
}

type Function<T> = Arc<dyn Fn(Pod, Node) -> T + Send + Sync>;

#[derive(Clone)]
struct AddedFilter {
    name: Name,
    accepts: Function<bool>,
}

#[derive(Clone)]
struct AddedScore(Function<i64>);

/// A plugin in the scheduling cycle of one pod.
struct InCycle<'a, P> {
    plugin: P,
    pod: Pod<'a>,
}

impl Plugin for AddedFilter {
    fn id(&self) -> PluginId {
        PluginId::Extension
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        PreFilter::Run(Box::new(InCycle { plugin: self.clone(), pod: Pod(cycle.pod) }))
    }

    /// As upstream does for a plugin without hints, any event leads to another attempt.
    fn hint(&self, _: &ClusterEvent, _: Cycle<'_>) -> bool {
        true
    }
}

impl Filter for InCycle<'_, AddedFilter> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        if self.fits(node) {
            return FitResult::Fits;
        }
        FitResult::unschedulable(format!("node(s) didn't pass the filter {}", self.plugin.name))
    }

    fn fits(&self, node: &NodeInfo) -> bool {
        (self.plugin.accepts)(self.pod, Node(node))
    }
}

impl Plugin for AddedScore {
    fn id(&self) -> PluginId {
        PluginId::Extension
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        Some(Box::new(InCycle { plugin: self.clone(), pod: Pod(cycle.pod) }))
    }
}

impl Score for InCycle<'_, AddedScore> {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.plugin.0(self.pod, Node(node)).clamp(0, MAX_SCORE)
    }
}
