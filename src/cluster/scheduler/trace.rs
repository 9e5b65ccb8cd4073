//! The pods of a trace, as compact rows. Pods with equal requests share one template.

use std::fmt;
use std::sync::Arc;

use clustersim_base::{Duration, Map, Name, Order, Time};
use clustersim_objects::gang::{Checkpoints, GANG_ANNOTATION, GANG_SIZE_ANNOTATION, Gang};
use clustersim_objects::{Labels, Object};

use crate::demand_of_spec;
use crate::policies::Demand;

/// The label that all pods of a trace have, and its value.
pub const TRACE_LABEL: (&str, &str) = ("app", "trace");
pub const QUEUE_LABEL: &str = "clustersim.io/queue";
/// The duration that the user expects, in seconds.
pub const ESTIMATE_ANNOTATION: &str = "clustersim.io/estimate";
/// How long the job waited in the cluster that the trace is from, in seconds.
pub const RECORDED_WAIT_ANNOTATION: &str = "clustersim.io/recorded-wait";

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
    pub checkpoints: Option<Checkpoints>,
    /// The extended resource that stands for GPUs.
    pub gpu_resource: Name,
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

/// The properties of a pod that no plugin of the scheduler reads.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Hints {
    pub gang: Option<Gang>,
    pub estimate: Option<Duration>,
    /// The recorded wait.
    pub wait: Option<Duration>,
}

impl TracePods {
    /// For each pod, the positions of all pods of its gang. Empty if there is no gang.
    pub fn gangs(&self) -> Vec<Option<Arc<[usize]>>> {
        let mut members: Map<&Name, Vec<usize>> = Map::default();
        for (position, pod) in self.pods.iter().enumerate() {
            if let Some(gang) = pod.gang() {
                members.entry(&gang.name).or_default().push(position);
            }
        }
        let mut gangs = vec![None; if members.is_empty() { 0 } else { self.pods.len() }];
        for gang in members.into_values().map(Arc::<[usize]>::from) {
            for position in gang.iter() {
                gangs[*position] = Some(gang.clone());
            }
        }
        gangs
    }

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
    pub fn gang(&self) -> Option<&Gang> {
        self.hints.as_ref()?.gang.as_ref()
    }

    /// The name of its gang, or else its own.
    pub fn job_name(&self) -> &Name {
        self.gang().map_or(&self.name, |gang| &gang.name)
    }

    /// The pod as an object of its own.
    pub fn object(&self, templates: &[Arc<Object>]) -> Object {
        self.object_like(&templates[self.template as usize])
    }

    pub fn object_like(&self, template: &Object) -> Object {
        let mut object = template.clone();
        object.meta_mut().name = self.name.clone();
        if let Some(hints) = &self.hints {
            object.meta_mut().annotations.update(|all| all.extend(hints.annotations()));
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
        for (name, time) in [(ESTIMATE_ANNOTATION, self.estimate), (RECORDED_WAIT_ANNOTATION, self.wait)] {
            all.extend(time.map(|time| (name.into(), time.as_secs_f64().to_string().into())));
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
