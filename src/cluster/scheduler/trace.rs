//! The pods of a trace, as compact rows. Pods with equal requests share one template.

use std::fmt;
use std::sync::Arc;

use clustersim_base::{Duration, Name, Order, Time};
use clustersim_objects::{Labels, Object, Shared};

use crate::demand_of_spec;
use crate::policies::Demand;

/// The label that all pods of a trace have, and its value.
pub const TRACE_LABEL: (&str, &str) = ("app", "trace");
pub const QUEUE_LABEL: &str = "clustersim.io/queue";
pub const GANG_ANNOTATION: &str = "clustersim.io/gang";
pub const GANG_SIZE_ANNOTATION: &str = "clustersim.io/gang-size";
/// The duration that the user expects, in seconds.
pub const ESTIMATE_ANNOTATION: &str = "clustersim.io/estimate";

#[derive(Clone, Default)]
pub struct TracePods {
    /// Pods whose names don't matter.
    pub templates: Vec<Arc<Object>>,
    /// The PriorityClasses that they name.
    pub classes: Vec<Arc<Object>>,
    /// In the order of their arrival.
    pub pods: Vec<TracePod>,
    /// Whether a pod that is preempted, or loses its node, begins again.
    pub resubmits: bool,
}

#[derive(Clone)]
pub struct TracePod {
    pub name: Name,
    /// A position in [`TracePods::templates`].
    pub template: u32,
    pub arrives: Time,
    /// `None`: until the end of the run.
    pub lasts: Option<Duration>,
    pub hints: Option<Box<Hints>>,
}

/// The properties of a pod that only a user's own policy reads.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Hints {
    pub gang: Option<Gang>,
    pub estimate: Option<Duration>,
}

/// Pods that are meant to start together.
#[derive(Clone, Debug, PartialEq)]
pub struct Gang {
    pub name: Name,
    pub size: u32,
}

impl TracePods {
    /// The demands of the pods that come first by name, as a cluster's objects are ordered.
    pub fn demands(&self, models: &[Name], most: usize) -> Vec<Demand> {
        let specs = self.templates.iter().filter_map(|template| template.pod_spec());
        let demands = Vec::from_iter(specs.map(|spec| demand_of_spec(spec, models)));
        let mut pods = Vec::from_iter(&self.pods);
        pods.order_by(|one, other| one.name.cmp(&other.name));
        pods.iter().take(most).map(|pod| demands[pod.template as usize]).collect()
    }
}

impl TracePod {
    /// The pod as an object of its own.
    pub fn object(&self, templates: &[Arc<Object>]) -> Object {
        let mut object = Object::clone(&templates[self.template as usize]);
        object.meta_mut().name = self.name.clone();
        if let Some(hints) = &self.hints {
            object.meta_mut().annotations = Shared::new(hints.annotations());
        }
        object
    }
}

impl Hints {
    fn annotations(&self) -> Labels {
        let mut all = Labels::new();
        if let Some(Gang { name, size }) = &self.gang {
            all.insert(GANG_ANNOTATION.into(), name.clone());
            all.insert(GANG_SIZE_ANNOTATION.into(), size.to_string().into());
        }
        if let Some(estimate) = self.estimate {
            all.insert(ESTIMATE_ANNOTATION.into(), estimate.as_secs_f64().to_string().into());
        }
        all
    }
}

/// Leaves out the lists. The resolved scenario tells two traces apart.
impl fmt::Debug for TracePods {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TracePods {{ {} pods of {} templates }}", self.pods.len(), self.templates.len())
    }
}
