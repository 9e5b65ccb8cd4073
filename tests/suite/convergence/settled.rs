//! What a cluster looks like after a quiet time. This reads the objects as JSON, like a client, and
//! shares no code with the controllers.

use std::collections::BTreeSet;

use clustersim_simulator::engine::run::observer::Observer;
use serde_json::Value;

/// The objects of a cluster.
pub struct Objects(Vec<Value>);

/// An object that is not as it should be.
#[derive(Debug, PartialEq)]
pub struct Complaint {
    pub object: Value,
    pub what: String,
}

impl std::fmt::Display for Complaint {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        let Complaint { object, what } = self;
        write!(f, "{} {}/{}: {what}", text(object, "/kind"), namespace(object), name(object))
    }
}

pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn number(object: &Value, pointer: &str) -> u64 {
    object.pointer(pointer).and_then(Value::as_u64).unwrap_or_default()
}

pub fn list<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    object.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

pub fn name(object: &Value) -> &str {
    text(object, "/metadata/name")
}

pub fn namespace(object: &Value) -> &str {
    text(object, "/metadata/namespace")
}

fn holds(object: &Value, condition: &str) -> bool {
    list(object, "/status/conditions").iter().any(|it| it["type"] == condition && it["status"] == "True")
}

pub fn has_ended(pod: &Value) -> bool {
    matches!(text(pod, "/status/phase"), "Succeeded" | "Failed")
}

/// The generator's good images have numbers as their tags.
fn has_bad_image(pod: &Value) -> bool {
    !text(pod, "/spec/containers/0/image").ends_with(|last: char| last.is_ascii_digit())
}

pub fn is_finished(job: &Value) -> bool {
    holds(job, "Complete") || holds(job, "Failed")
}

impl Objects {
    pub fn of(observer: &Observer) -> Objects {
        Objects(observer.objects().values().map(|stored| stored.object.to_json()).collect())
    }

    pub fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    pub fn find<'a>(&'a self, kind: &'a str, within: &str, named: &str) -> Option<&'a Value> {
        self.all(kind).find(|object| namespace(object) == within && name(object) == named)
    }

    fn with_uid(&self, uid: &Value) -> Option<&Value> {
        self.0.iter().find(|object| object["metadata"]["uid"] == *uid)
    }

    pub fn owner(&self, object: &Value) -> Option<&Value> {
        self.with_uid(&list(object, "/metadata/ownerReferences").first()?["uid"])
    }

    /// The pods of a workload that have not ended, also through its ReplicaSets.
    pub fn pods_of(&self, workload: &Value) -> Vec<&Value> {
        let is_own =
            |pod: &&Value| std::iter::successors(self.owner(pod), |it| self.owner(it)).any(|it| it == workload);
        self.all("Pod").filter(|pod| !has_ended(pod)).filter(is_own).collect()
    }

    /// The ready pods with the label `app` of an object.
    fn ready_pods(&self, within: &str, app: &str) -> BTreeSet<&str> {
        let pods = self.all("Pod").filter(|pod| namespace(pod) == within && text(pod, "/metadata/labels/app") == app);
        pods.filter(|pod| holds(pod, "Ready") && !has_ended(pod)).map(name).collect()
    }

    /// The Service, if it exists and has ready pods.
    pub fn service_that_could_answer(&self, within: &str, named: &str) -> Option<&Value> {
        if self.ready_pods(within, named).is_empty() { None } else { self.find("Service", within, named) }
    }

    /// Everything that is not as it should be.
    pub fn complaints(&self) -> Vec<Complaint> {
        self.0.iter().filter_map(|it| Some(Complaint { what: self.complaint(it)?, object: it.clone() })).collect()
    }

    fn complaint(&self, object: &Value) -> Option<String> {
        if !object["metadata"]["deletionTimestamp"].is_null() {
            return Some(format!("is still being deleted, with the finalizers {}", object["metadata"]["finalizers"]));
        }
        if list(object, "/metadata/ownerReferences").iter().any(|owner| self.with_uid(&owner["uid"]).is_none()) {
            return Some("has an owner that is gone".to_owned());
        }
        let wrong = |is_right: bool, what: &str| (!is_right).then(|| format!("{what}: {}", object["status"]));
        match text(object, "/kind") {
            "Pod" if has_ended(object) => wrong(
                !holds(object, "Ready") && list(object, "/metadata/finalizers").is_empty(),
                "has ended, but is ready or has a finalizer",
            ),
            // The orphan of a Job may fail for ever, since nothing counts its restarts.
            "Pod" if object["spec"]["restartPolicy"] == "OnFailure" && self.owner(object).is_none() => None,
            // No roll-out replaces an orphan.
            "Pod" if has_bad_image(object) && self.owner(object).is_none() => None,
            "Pod" => {
                let node = self.find("Node", "", text(object, "/spec/nodeName"));
                wrong(holds(object, "Ready") && node.is_some(), "is not ready on a node")
            }
            "Deployment" | "ReplicaSet" | "ReplicationController" | "StatefulSet" => self.of_workload(
                object,
                number(object, "/spec/replicas"),
                ["replicas", "readyReplicas", "availableReplicas"],
            ),
            "DaemonSet" => self.of_daemon_set(object),
            "Job" => wrong(is_finished(object) && self.pods_of(object).is_empty(), "has not finished"),
            "CronJob" => wrong(list(object, "/status/active").is_empty(), "has active Jobs"),
            "Service" => self.of_service(object),
            "Node" => wrong(
                holds(object, "Ready") && list(object, "/spec/taints").iter().all(|it| it["timeAdded"].is_null()),
                "is not ready, or tainted",
            ),
            "PersistentVolumeClaim" => {
                wrong(text(object, "/status/phase") == "Bound" || !self.is_used(object, None), "is used, but not bound")
            }
            "PersistentVolume" => {
                let claim = self.with_uid(&object["spec"]["claimRef"]["uid"]);
                wrong(text(object, "/status/phase") == "Bound" && claim.is_some(), "has no claim")
            }
            "VolumeAttachment" => {
                let volume = self.find("PersistentVolume", "", text(object, "/spec/source/persistentVolumeName"));
                let claim = volume.and_then(|volume| self.with_uid(&volume["spec"]["claimRef"]["uid"]));
                wrong(
                    claim.is_some_and(|claim| self.is_used(claim, Some(text(object, "/spec/nodeName")))),
                    "is not needed",
                )
            }
            "PodDisruptionBudget" => {
                let ready = self.ready_pods(namespace(object), name(object)).len() as u64;
                // Without the owners of its pods, a budget only forbids all evictions.
                let is_counted = number(object, "/status/currentHealthy") == ready;
                wrong(is_counted || number(object, "/status/disruptionsAllowed") == 0, "miscounts the healthy pods")
            }
            "ResourceQuota" => {
                let pods = self.all("Pod").filter(|pod| namespace(pod) == namespace(object) && !has_ended(pod));
                wrong(text(object, "/status/used/pods") == pods.count().to_string(), "miscounts the pods")
            }
            _ => None,
        }
    }

    /// `counts` are the fields of the status that must equal `wanted`.
    fn of_workload(&self, workload: &Value, wanted: u64, counts: [&str; 3]) -> Option<String> {
        let (pods, status) = (self.pods_of(workload), &workload["status"]);
        let updated = match text(workload, "/kind") {
            "Deployment" | "StatefulSet" => Some("updatedReplicas"),
            "DaemonSet" => Some("updatedNumberScheduled"),
            _ => None,
        };
        let image = "/spec/containers/0/image";
        let is_new = |pod: &&Value| updated.is_none() || text(pod, image) == text(&workload["spec"]["template"], image);
        let is_right = pods.len() as u64 == wanted
            && pods.iter().all(is_new)
            && counts.into_iter().chain(updated).all(|field| status[field].as_u64().unwrap_or(0) == wanted)
            && status["observedGeneration"] == workload["metadata"]["generation"];
        (!is_right).then(|| format!("wants {wanted} pods and has {}: {status}", pods.len()))
    }

    fn of_daemon_set(&self, set: &Value) -> Option<String> {
        let pod = &set["spec"]["template"]["spec"];
        let is_eligible = |node: &&Value| {
            let labels = &node["metadata"]["labels"];
            (pod["nodeSelector"].is_null() || labels["pool"] == "general")
                && (pod["affinity"].is_null() || labels["topology.kubernetes.io/zone"] == "a")
                && list(node, "/spec/taints")
                    .iter()
                    .all(|it| it["effect"] == "PreferNoSchedule" || it["key"] == "node.kubernetes.io/unschedulable")
        };
        let wanted = self.all("Node").filter(is_eligible).count() as u64;
        self.of_workload(set, wanted, ["currentNumberScheduled", "numberReady", "numberAvailable"])
    }

    fn of_service(&self, service: &Value) -> Option<String> {
        let app = service["spec"]["selector"]["app"].as_str()?;
        let slices = self.all("EndpointSlice").filter(|slice| self.owner(slice) == Some(service));
        let endpoints = slices.flat_map(|slice| list(slice, "/endpoints"));
        // An orphan with a bad image stays for ever, as an endpoint that is not ready.
        let is_broken_orphan = |endpoint: &Value| {
            let pod = self.with_uid(&endpoint["targetRef"]["uid"]);
            endpoint["conditions"]["ready"] == false
                && pod.is_some_and(|pod| has_bad_image(pod) && self.owner(pod).is_none())
        };
        let endpoints = endpoints.filter(|endpoint| !is_broken_orphan(endpoint));
        let mut listed: Vec<&str> = endpoints.map(|endpoint| text(endpoint, "/targetRef/name")).collect();
        listed.sort_unstable();
        let ready = self.ready_pods(namespace(service), app);
        (!listed.iter().eq(&ready)).then(|| format!("has the endpoints {listed:?} for the pods {ready:?}"))
    }

    /// Whether a pod that has not ended uses a claim, on this node or on any.
    fn is_used(&self, claim: &Value, node: Option<&str>) -> bool {
        let pods = self.all("Pod").filter(|pod| !has_ended(pod) && namespace(pod) == namespace(claim));
        pods.filter(|pod| node.is_none_or(|node| text(pod, "/spec/nodeName") == node)).any(|pod| {
            let mut named =
                list(pod, "/spec/volumes").iter().map(|volume| text(volume, "/persistentVolumeClaim/claimName"));
            named.any(|used| used == name(claim)) || self.owner(claim) == Some(pod)
        })
    }
}
