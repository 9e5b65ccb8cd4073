//! LeaderWorkerSet, a custom kind whose controller is simulated (`leaderworkerset.x-k8s.io/v1`,
//! v1.0.0). One StatefulSet has its leaders, and each leader owns a StatefulSet of workers.

use clustersim_base::{Name, stable_hash};
use serde_json::{Value, json};

use crate::print::look::Look;
use crate::{DataKind, Kind, Meta, Object, Pod, simulated_fields};

const GROUP: &str = "leaderworkerset.x-k8s.io";
pub const NAME_LABEL: &str = "leaderworkerset.sigs.k8s.io/name";
pub const REVISION_LABEL: &str = "leaderworkerset.sigs.k8s.io/template-revision-hash";
const WORKER_INDEX_LABEL: &str = "leaderworkerset.sigs.k8s.io/worker-index";
const GROUP_INDEX_LABEL: &str = "leaderworkerset.sigs.k8s.io/group-index";

const SIMULATED: [&str; 11] = [
    "leaderWorkerTemplate.leaderTemplate",
    "leaderWorkerTemplate.restartPolicy",
    "leaderWorkerTemplate.size",
    "leaderWorkerTemplate.workerTemplate",
    "networkConfig",
    "replicas",
    "rolloutStrategy.rollingUpdateConfiguration.maxSurge",
    "rolloutStrategy.rollingUpdateConfiguration.maxUnavailable",
    "rolloutStrategy.rollingUpdateConfiguration.partition",
    "rolloutStrategy.type",
    "startupPolicy",
];
/// More groups or pods of a group than this are not simulated.
const MOST: i64 = 10_000;

#[derive(Clone)]
pub struct LeaderWorkerSet {
    meta: Meta,
    spec: Value,
}

impl Kind {
    pub fn leader_worker_set() -> Option<Kind> {
        DataKind::custom(GROUP, "LeaderWorkerSet", "leaderworkersets", true).map(Kind::Data)
    }

    pub fn is_leader_worker_set(self) -> bool {
        self.is_custom() && self.name() == "LeaderWorkerSet" && self.group() == GROUP
    }
}

/// The name of the leader of a pod's group. `None` for the pods of other workloads.
pub fn leader_of(pod: &Pod) -> Option<&Name> {
    pod.meta.label(NAME_LABEL)?;
    if pod.meta.label(WORKER_INDEX_LABEL).is_some_and(|index| index == "0") {
        return Some(&pod.meta.name);
    }
    pod.meta.controller().map(|owner| &owner.name)
}

fn owner(api_version: &str, kind: &str, meta: &Meta) -> Value {
    json!([{
        "apiVersion": api_version, "kind": kind, "name": meta.name, "uid": meta.uid,
        "controller": true, "blockOwnerDeletion": true,
    }])
}

impl LeaderWorkerSet {
    pub fn of(object: &Object) -> Option<LeaderWorkerSet> {
        let is_one = object.kind().is_leader_worker_set();
        is_one.then(|| LeaderWorkerSet { meta: object.meta().clone(), spec: object.field("spec").clone() })
    }

    fn number(&self, path: &str) -> u64 {
        self.spec.at(path).as_i64().unwrap_or(1).clamp(0, MOST) as u64
    }

    /// The number of groups.
    pub fn replicas(&self) -> u64 {
        self.number("replicas")
    }

    /// The number of workers of each group.
    pub fn workers(&self) -> u64 {
        self.number("leaderWorkerTemplate.size").saturating_sub(1)
    }

    /// The number of groups that a rollout replaces at once.
    pub fn max_unavailable(&self) -> u64 {
        let path = "rolloutStrategy.rollingUpdateConfiguration.maxUnavailable";
        let percent = self.spec.text(path).strip_suffix('%').and_then(|percent| percent.parse::<u64>().ok());
        percent.map_or(self.number(path), |percent| self.replicas() * percent.min(100) / 100).max(1)
    }

    /// Whether a group begins again when one of its pods or containers does.
    pub fn recreates_groups(&self) -> bool {
        !["None", "Default"].contains(&self.spec.text("leaderWorkerTemplate.restartPolicy"))
    }

    pub fn waits_for_leader(&self) -> bool {
        self.spec.text("startupPolicy") == "LeaderReady"
    }

    /// It changes with the templates and with the size of a group.
    pub fn revision(&self) -> Name {
        format!("{:010x}", stable_hash(&self.spec["leaderWorkerTemplate"].to_string()) >> 24).into()
    }

    /// The first field that is not simulated.
    pub fn gap(&self) -> Option<String> {
        let is_set = |field| {
            ![json!(null), json!(0), json!("0%")]
                .contains(&self.spec["rolloutStrategy"]["rollingUpdateConfiguration"][field])
        };
        let of_rollouts = ["maxSurge", "partition"].into_iter().find(|field| is_set(*field));
        let is_beyond =
            |name: &&Name| name.starts_with("leaderworkerset.sigs.k8s.io/") || name.starts_with("kueue.x-k8s.io/");
        let marks = self.meta.annotations.keys().chain(self.meta.labels.keys()).find(is_beyond);
        let is_large = ["replicas", "leaderWorkerTemplate.size"].into_iter().find(|path| self.spec.int(path) > MOST);
        let has_templates = self.leaders(0).is_some() && self.workers_of(&self.meta).is_some();
        let is_after_start = self.spec.text("leaderWorkerTemplate.restartPolicy") == "RecreateGroupAfterStart";
        let field = simulated_fields::beyond(&self.spec, &SIMULATED).into_iter().next();
        let field = field.or(of_rollouts.or(is_large).map(str::to_owned)).or(marks.map(Name::to_string));
        field.or((!has_templates || is_after_start).then(|| "leaderWorkerTemplate".to_owned()))
    }

    /// The StatefulSet of the leaders. Those from `partition` on get the current templates.
    pub fn leaders(&self, partition: u64) -> Option<Object> {
        let templates = &self.spec["leaderWorkerTemplate"];
        let template = templates.get("leaderTemplate").unwrap_or(&templates["workerTemplate"]);
        let selector = json!({ NAME_LABEL: self.meta.name, WORKER_INDEX_LABEL: "0" });
        let rolling = json!({ "partition": partition, "maxUnavailable": self.max_unavailable() });
        let spec = json!({ "replicas": self.replicas(), "updateStrategy": { "type": "RollingUpdate", "rollingUpdate": rolling } });
        let owner = owner(&format!("{GROUP}/v1"), "LeaderWorkerSet", &self.meta);
        self.stateful_set(&self.meta.name, owner, selector, template, spec)
    }

    /// The StatefulSet with the workers of a leader.
    pub fn workers_of(&self, leader: &Meta) -> Option<Object> {
        let index = leader.name.rsplit('-').next().unwrap_or_default();
        let selector = json!({ NAME_LABEL: self.meta.name, GROUP_INDEX_LABEL: index });
        let spec = json!({ "replicas": self.workers(), "ordinals": { "start": 1 } });
        let template = &self.spec["leaderWorkerTemplate"]["workerTemplate"];
        self.stateful_set(&leader.name, owner("v1", "Pod", leader), selector, template, spec)
    }

    /// The StatefulSets that it has when all groups exist.
    pub fn stateful_sets(&self) -> Vec<Object> {
        let leader = |index| Meta::named(&self.meta.namespace, &format!("{}-{index}", self.meta.name));
        let groups = if self.workers() == 0 { 0 } else { self.replicas() };
        self.leaders(0).into_iter().chain((0..groups).filter_map(|index| self.workers_of(&leader(index)))).collect()
    }

    fn stateful_set(
        &self,
        name: &str,
        owner: Value,
        selector: Value,
        template: &Value,
        mut spec: Value,
    ) -> Option<Object> {
        let mut labels = template.at("metadata.labels").as_object().cloned().unwrap_or_default();
        labels.extend(selector.as_object().cloned().unwrap_or_default());
        labels.insert(REVISION_LABEL.to_owned(), self.revision().as_str().into());
        let annotations = template.at("metadata.annotations").as_object().cloned().unwrap_or_default();
        let metadata = json!({ "labels": labels, "annotations": annotations });
        spec["template"] = json!({ "metadata": metadata, "spec": template.get("spec")? });
        spec["selector"] = json!({ "matchLabels": selector });
        spec["serviceName"] = self.meta.name.as_str().into();
        spec["podManagementPolicy"] = "Parallel".into();
        let labels = json!({ NAME_LABEL: self.meta.name });
        let metadata =
            json!({ "name": name, "namespace": self.meta.namespace, "labels": labels, "ownerReferences": owner });
        Object::from_json_as(Kind::StatefulSet, json!({ "metadata": metadata, "spec": spec })).ok()
    }
}
