//! The objects that stand for the rows of a trace.

use std::sync::Arc;

use clustersim_base::{Name, SortedMap};
use clustersim_manifest::{Node, Path};
use clustersim_objects::{Kind, Object, Quantity, job_set};
use clustersim_scheduler::policies::GPU_MODEL_LABEL;
use clustersim_scheduler::trace::{QUEUE_LABEL, TRACE_LABEL, TracePods};
use clustersim_traces::Text;
use clustersim_traces::pods::Shape;
use serde_json::{Value, json};

use super::Lowering;
use super::trace_queues::thousandths_of;

/// What all pods of a trace share.
#[derive(Default)]
pub struct Setting<'a> {
    pub image: &'a str,
    pub gpu_resource: Name,
    pub annotations: SortedMap<String, String>,
    /// The namespace of each LocalQueue.
    pub namespaces: SortedMap<Name, Name>,
}

impl Lowering<'_> {
    /// A template for each shape, and the PriorityClasses. Checking a manifest is slow, so shapes
    /// that differ only in numbers share one.
    pub fn templates(&mut self, text: &Text, shapes: &[Shape], setting: &Setting) -> Option<TracePods> {
        let mut checked = SortedMap::new();
        let mut classes = SortedMap::new();
        let mut templates = Vec::new();
        for shape in shapes {
            let like = checked
                .entry((shape.gpus, shape.gpu_milli, &shape.models, &shape.queue))
                .or_insert_with(|| self.checked(text, &pod_manifest(shape, setting)));
            let mut pod = like.as_ref()?.as_pod()?.clone();
            let mut class_name = Name::default();
            if let Some(value) = shape.priority {
                let class = classes.entry(value).or_insert_with(|| self.checked(text, &class_manifest(value)));
                class_name = class.as_ref()?.meta().name.clone();
            }
            pod.spec.update(|spec| {
                let requests = &mut spec.containers[0].resources.requests;
                requests.insert("cpu".into(), Quantity::from_milli(shape.cpu));
                requests.insert("memory".into(), Quantity::from_units(shape.memory));
                spec.priority_class_name = class_name;
            });
            templates.push(Arc::new(pod.into()));
        }
        Some(TracePods { templates, classes: classes.into_values().flatten().collect(), ..TracePods::default() })
    }

    /// A Job that replaces its pod any number of times. [`job_of`] fills it in.
    pub fn job(&mut self, text: &Text) -> Option<Arc<Object>> {
        let template =
            json!({ "spec": pod_manifest(&Shape::default(), &Setting { image: "any", ..Setting::default() })["spec"] });
        let spec = json!({ "backoffLimit": i32::MAX, "template": template });
        self.checked(
            text,
            &json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "job" }, "spec": spec }),
        )
    }

    fn checked(&mut self, text: &Text, manifest: &Value) -> Option<Arc<Object>> {
        let manifest = Node::from_json(manifest);
        crate::manifests::objects(&text.shown, &manifest, &Path::new("trace.pods"), &mut self.errors).objects.pop()
    }
}

pub fn job_of(pod: &Object, any_job: &Object) -> Object {
    let pod = pod.as_pod().expect("a trace has only pods");
    let mut job = any_job.clone();
    job.meta_mut().name = pod.meta.name.clone();
    job.meta_mut().namespace = pod.meta.namespace.clone();
    let template = job.template_mut().expect("a Job has a template");
    template.spec = pod.spec.clone();
    template.meta.labels = pod.meta.labels.clone();
    template.meta.annotations = pod.meta.annotations.clone();
    job
}

/// Lets a Job or a JobSet of the trace wait in the LocalQueue of its pod.
pub fn put_into_queue(job: &mut Object, pod: &Object) {
    let queue = pod.meta().label(QUEUE_LABEL).cloned().unwrap_or_default();
    job.meta_mut().labels.update(|labels| drop(labels.insert(clustersim_kueue::jobs::QUEUE_LABEL.into(), queue)));
}

/// The name of the replicated job for the pod with this number in its gang.
pub fn replicated_job(number: usize) -> String {
    format!("p{number}")
}

/// A JobSet that begins again as a whole when one of these pods fails.
pub fn job_set_of(gang: &str, pods: &[Object]) -> Option<Object> {
    let mut jobs = Vec::new();
    for (number, pod) in pods.iter().enumerate() {
        let meta = json!({ "labels": *pod.meta().labels, "annotations": *pod.meta().annotations });
        let spec = json!({ "backoffLimit": 0, "template": { "metadata": meta, "spec": pod.to_json()["spec"] } });
        jobs.push(json!({ "name": replicated_job(number), "template": { "spec": spec } }));
    }
    let manifest = json!({
        "apiVersion": job_set::API_VERSION, "kind": "JobSet",
        "metadata": { "name": gang, "namespace": pods.first()?.meta().namespace },
        "spec": { "failurePolicy": { "maxRestarts": i32::MAX }, "replicatedJobs": jobs },
    });
    Object::from_json_as(Kind::job_set()?, manifest).ok()
}

/// A priority in a trace orders the queue. Only Kueue and an external policy preempt.
fn class_manifest(value: i64) -> Value {
    json!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": { "name": format!("trace-{value}") },
        "value": value, "preemptionPolicy": "Never",
    })
}

/// The manifest of a pod that runs once, without its CPU and memory.
fn pod_manifest(pod: &Shape, setting: &Setting) -> Value {
    let mut requests = json!({});
    let mut limits = json!({});
    let milli = pod.gpus as i64 * pod.gpu_milli;
    if milli > 0 {
        // The limit of an extended resource must be equal to its request.
        let units = (milli as u64).div_ceil(thousandths_of(&setting.gpu_resource) as u64).to_string();
        requests[setting.gpu_resource.as_str()] = json!(units);
        limits[setting.gpu_resource.as_str()] = json!(units);
    }
    let mut spec = json!({
        "restartPolicy": "Never",
        "containers": [{ "name": "main", "image": setting.image, "resources": { "requests": requests, "limits": limits } }]
    });
    if milli > 0 && !pod.models.is_empty() {
        let models: Vec<&str> = pod.models.split('|').map(str::trim).collect();
        spec["affinity"] = json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{ "matchExpressions": [{ "key": GPU_MODEL_LABEL, "operator": "In", "values": models }] }]
        }}});
    }
    let mut labels = json!({ TRACE_LABEL.0: TRACE_LABEL.1 });
    if !pod.queue.is_empty() {
        labels[QUEUE_LABEL] = json!(pod.queue);
    }
    let namespace = setting.namespaces.get(&pod.queue).map_or("default", Name::as_str);
    let metadata =
        json!({ "name": "pod", "namespace": namespace, "labels": labels, "annotations": setting.annotations });
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec })
}
