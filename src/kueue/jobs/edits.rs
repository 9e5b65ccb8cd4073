//! The changes with which Kueue starts and stops a job (`podset.Merge` and `RestorePodSpec`).

use clustersim_base::{Name, SortedMap};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::pod::SchedulingGate;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Labels, Object, Pod, PodSpec, PodTemplate, Toleration};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{ADMISSION_GATE, TOPOLOGY_GATE, templates};
use crate::demand::Class;
use crate::setup::Setup;
use crate::{Admission, Placement, SetAdmission};

const ANNOTATION: &str = "clustersim.io/admission";

/// What a Workload object would say about a job.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct AdmissionNote {
    pub admission: Option<Admission>,
    /// The pod sets before their first admission.
    originals: Vec<Original>,
}

/// The parts of a pod template that an admission changes.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Original {
    node_selector: Labels,
    tolerations: Vec<Toleration>,
}

pub fn has_gate(spec: &PodSpec, name: &str) -> bool {
    spec.scheduling_gates.iter().any(|gate| gate.name == name)
}

fn remove_gates(spec: &mut PodSpec) {
    spec.scheduling_gates.retain(|gate| gate.name != ADMISSION_GATE && gate.name != TOPOLOGY_GATE);
}

impl AdmissionNote {
    pub fn of(object: &Object) -> AdmissionNote {
        object.meta().annotation(ANNOTATION).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }

    pub fn write_to(&self, object: &mut Object) {
        let text = serde_json::to_string(self).expect("a note is plain JSON");
        object.meta_mut().annotations.update(|all| drop(all.insert(ANNOTATION.into(), text.into())));
    }

    /// Reads the Workload of a dump.
    pub fn from_workload(workload: &Value) -> AdmissionNote {
        let original = |set: &Value| Original::deserialize(set.at("template.spec")).unwrap_or_default();
        let admitted = workload.at("status.admission");
        let pod_sets = admitted.list("podSetAssignments").iter().map(set_admission).collect();
        let admission = Admission { cluster_queue: admitted.text("clusterQueue").into(), pod_sets };
        AdmissionNote {
            admission: admitted.is_object().then_some(admission),
            originals: workload.list("spec.podSets").iter().map(original).collect(),
        }
    }

    /// The admission that a running job without a note most likely has: in each resource group, the
    /// first flavor whose labels it selects. Its pods count as those of no topology.
    pub fn guess(object: &Object, setup: &Setup) -> Option<Admission> {
        let class = Class::new(super::demand(object, &[]), setup);
        class.queue?;
        let mut pod_sets = vec![SetAdmission::default(); class.demand.pod_sets.len()];
        for request in &class.requests {
            let selector = &class.demand.pod_sets[request.set].spec.node_selector;
            let flavors = || request.flavors.iter().map(|(flavor, _)| &setup.flavors[flavor.0]);
            let selected =
                flavors().filter(|it| it.spec.node_labels.iter().all(|(key, value)| selector.get(key) == Some(value)));
            let flavor = selected.min_by_key(|it| std::cmp::Reverse(it.spec.node_labels.len())).or(flavors().next())?;
            for (resource, _) in &request.amounts {
                pod_sets[request.set].flavors.insert(setup.resources[resource.0].clone(), flavor.name.clone());
            }
        }
        Some(Admission { cluster_queue: class.cluster_queue, pod_sets })
    }

    pub(super) fn restore(&self, set: usize, template: &mut PodTemplate) {
        template.spec.update(|spec| {
            remove_gates(spec);
            if let Some(original) = self.originals.get(set) {
                spec.node_selector.clone_from(&original.node_selector);
                spec.tolerations.clone_from(&original.tolerations);
            }
        });
    }
}

/// Reads a `podSetAssignment`. Only a placement on nodes is kept.
fn set_admission(assignment: &Value) -> SetAdmission {
    let flavors = SortedMap::<Name, Name>::deserialize(&assignment["flavors"]).unwrap_or_default();
    let topology = &assignment["topologyAssignment"];
    let mut domains = Vec::new();
    for domain in topology.list("domains") {
        domains
            .push((vec![domain.list("values").last().map_or("", |it| it.text("")).into()], domain.int("count") as u32));
    }
    for slice in topology.list("slices") {
        let Some(level) = slice.list("valuesPerLevel").last() else { continue };
        let [prefix, suffix] = ["individual.prefix", "individual.suffix"].map(|path| level.text(path));
        let names = level.list("individual.roots").iter().map(|root| format!("{prefix}{}{suffix}", root.text("")));
        for (position, name) in names.chain(level["universal"].as_str().map(str::to_owned)).enumerate() {
            let count = slice
                .list("podCounts.individual")
                .get(position)
                .map_or(slice.int("podCounts.universal"), |it| it.int(""));
            domains.push((vec![name.into()], count as u32));
        }
    }
    let is_on_nodes = topology.list("levels").last().is_some_and(|level| level == HOSTNAME);
    let flavor = flavors.values().next().filter(|_| is_on_nodes).cloned();
    SetAdmission {
        flavors,
        placement: flavor.map(|flavor| Placement { flavor, levels: vec![HOSTNAME.into()], domains }),
    }
}

impl SetAdmission {
    /// Gives a pod the labels and the tolerations of its flavors.
    pub fn apply_to(&self, spec: &mut PodSpec, setup: &Setup) {
        for flavor in self.flavors.values().filter_map(|name| setup.flavor(name)) {
            spec.node_selector.extend(flavor.spec.node_labels.clone());
            for toleration in &flavor.spec.tolerations {
                if !spec.tolerations.contains(toleration) {
                    spec.tolerations.push(toleration.clone());
                }
            }
        }
    }
}

pub(super) fn set_suspended(object: &mut Object, is_suspended: bool) {
    if let Object::Job(job) = object {
        job.spec.suspend = Some(is_suspended);
    } else if object.field("spec").is_object() {
        let mut spec = object.field("spec").clone();
        spec["suspend"] = is_suspended.into();
        object.set_field("spec", spec);
    }
}

/// A suspended Job or JobSet as it runs with an admission.
pub fn started(object: &Object, admission: &Admission, setup: &Setup) -> Object {
    let mut note = AdmissionNote::of(object);
    let mut new = object.clone();
    for (set, ((mut template, _), admitted)) in templates(object).into_iter().zip(&admission.pod_sets).enumerate() {
        note.restore(set, &mut template);
        template.spec.update(|spec| {
            if note.originals.len() == set {
                note.originals.push(Original {
                    node_selector: spec.node_selector.clone(),
                    tolerations: spec.tolerations.clone(),
                });
            }
            admitted.apply_to(spec, setup);
            if admitted.placement.is_some() {
                spec.scheduling_gates.push(SchedulingGate { name: TOPOLOGY_GATE.into() });
            }
        });
        if let Some(own) = new.template_mut() {
            *own = template;
        } else {
            let mut spec = new.field("spec").clone();
            spec["replicatedJobs"][set]["template"]["spec"]["template"] = json!(template);
            new.set_field("spec", spec);
        }
    }
    note.admission = Some(admission.clone());
    note.write_to(&mut new);
    set_suspended(&mut new, false);
    new
}

/// A job without its admission. A Job or JobSet is suspended.
pub fn stopped(object: &Object) -> Object {
    let mut new = object.clone();
    let note = AdmissionNote::of(object);
    if note.admission.is_some() {
        AdmissionNote { admission: None, ..note }.write_to(&mut new);
    }
    set_suspended(&mut new, true);
    new
}

/// A pod without Kueue's gates, in its flavors and in the domain with these labels.
pub fn ungated(pod: &Pod, admitted: &SetAdmission, domain: Labels, setup: &Setup) -> Object {
    let mut pod = pod.clone();
    pod.spec.update(|spec| {
        remove_gates(spec);
        admitted.apply_to(spec, setup);
        spec.node_selector.extend(domain);
    });
    pod.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_versions_of_a_workload_name_the_same_nodes() {
        let names = json!({ "individual": { "prefix": "node-", "roots": ["1", "2"] } });
        let slice = json!({ "domainCount": 2, "valuesPerLevel": [names], "podCounts": { "individual": [3, 1] } });
        let domains = json!([{ "values": ["node-1"], "count": 3 }, { "values": ["node-2"], "count": 1 }]);
        for topology in
            [json!({ "levels": [HOSTNAME], "slices": [slice] }), json!({ "levels": [HOSTNAME], "domains": domains })]
        {
            let admitted = set_admission(&json!({ "flavors": { "cpu": "a" }, "topologyAssignment": topology }));
            assert_eq!(admitted.placement.unwrap().domains, [(vec!["node-1".into()], 3), (vec!["node-2".into()], 1)]);
        }
    }
}
