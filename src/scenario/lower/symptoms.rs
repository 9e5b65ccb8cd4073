//! Lowers `imported.knowledge.symptoms`: tells the kubelets which pods are broken, and why.

use std::sync::Arc;

use clustersim_base::{Name, SortedSet};
use clustersim_controllers::history;
use clustersim_kubelet::{BrokenPods, BrokenTemplate};
use clustersim_objects::imported::comparable_spec;
use clustersim_objects::{Key, Kind, Object, Pod, PodSpec};
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_protocol::wire::hindrance::Diagnosis;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::plan::symptom::{ProbeRole, Reach, RegistryError, StartError, Symptom, Trouble};

use super::Lowering;
use crate::graph::{Extent, dead_ends};

const IMAGE: &str = "/container/image";
/// The fields that decide what a program does.
const PROGRAM: [&str; 11] = [
    IMAGE,
    "/container/command",
    "/container/args",
    "/container/env",
    "/container/envFrom",
    "/container/volumeMounts",
    "/container/securityContext",
    "/securityContext",
    "/serviceAccountName",
    "/dnsConfig/nameservers",
    "/volumes",
];

impl Lowering<'_> {
    pub(super) fn symptoms(&self, plan: &mut Plan) {
        let missing = missing_configs(plan);
        let Some(imported) = &mut plan.imported else { return };
        let mut broken = BrokenPods::default();
        for symptom in &imported.knowledge.symptoms {
            let object = symptom.object.key().and_then(|key| self.objects.get(&key));
            let Some(pod) = object.and_then(|object| object.as_pod()) else { continue };
            let identity = PodIdentity::of(pod);
            broken.originals.insert((identity.namespace.clone(), identity.pod), diagnosis(symptom, false));
            if let Some(reach) = symptom.replacements {
                let template = self.broken_template(symptom, reach, pod);
                broken.replacements.entry((identity.namespace, identity.workload)).or_default().push(template);
            }
        }
        plan.timings.kubelet.broken_pods = Arc::new(broken);
        Arc::make_mut(&mut plan.timings.kubelet.doubtful_references).extend(missing);

        let objects = Vec::from_iter(self.objects.values().map(|object| &**object));
        imported.dead_ends = dead_ends(&objects, &self.graph, Extent::of_dump(&imported.knowledge));
        // The scenario's own manifests get warnings.
        imported.dead_ends.retain(|symptom| symptom.object.key().is_some_and(|key| self.is_imported(&key)));
    }

    fn broken_template(&self, symptom: &Symptom, reach: Reach, pod: &Pod) -> BrokenTemplate {
        // A mutating webhook makes a pod differ from its template.
        let specs = [&*pod.spec].into_iter().chain(self.template_of(pod));
        let specs = Vec::from_iter(specs.map(|spec| comparable_spec(spec, &symptom.container)));
        let mut fields = Vec::new();
        for pointer in pointers(&symptom.trouble) {
            let values = specs.iter().map(|spec| spec.pointer(&pointer).cloned().unwrap_or_default()).collect();
            fields.push((pointer, values));
        }
        BrokenTemplate {
            container: Name::new(&symptom.container),
            pod: (reach == Reach::Member).then(|| pod.meta.name.clone()),
            node: pod.node.clone().filter(|_| reach == Reach::Node),
            fields,
            diagnosis: diagnosis(symptom, !symptom.trouble.is_in_spec()),
        }
    }

    /// The template from which a pod was made. That of a StatefulSet or DaemonSet may have been
    /// repaired since, so their ControllerRevision counts.
    fn template_of(&self, pod: &Pod) -> Option<&PodSpec> {
        let owner = pod.meta.controller()?.key(&pod.meta.namespace)?;
        let Some(hash) = history::of_pod(&pod.meta).filter(|_| owner.kind().has_rollouts()) else {
            return self.objects.get(&owner)?.pod_spec().map(|spec| &**spec);
        };
        let name = if owner.kind() == Kind::DaemonSet { format!("{}-{hash}", owner.name()) } else { hash.to_string() };
        let revision: &Object = self.objects.get(&Key::new(Kind::ControllerRevision, owner.namespace(), &name))?;
        Some(&revision.as_controller_revision()?.template().spec)
    }
}

/// The ConfigMaps and Secrets for which pods really wait, so that a manifest can end the wait.
pub(super) fn missing_configs(plan: &Plan) -> SortedSet<Key> {
    let mut keys = SortedSet::new();
    for symptom in plan.imported.iter().flat_map(|imported| &imported.knowledge.symptoms) {
        let Trouble::MissingConfig(missing) = &symptom.trouble else { continue };
        let exists = |key: &Key| {
            plan.imported.iter().flat_map(|it| &it.objects).any(|it| it.kind() == key.kind() && it.key() == *key)
        };
        keys.extend(missing.object.key().filter(|key| !keys.contains(key) && missing.is_simulated(exists(key))));
    }
    keys
}

fn diagnosis(symptom: &Symptom, is_assumed: bool) -> Diagnosis {
    Diagnosis { cause: symptom.cause().into(), advice: symptom.advice().into(), is_assumed }
}

/// The fields that bear on a cause, as JSON pointers into [`comparable_spec`].
fn pointers(trouble: &Trouble) -> Vec<String> {
    use Trouble::*;
    let all = |pointers: &[&str]| Vec::from_iter(pointers.iter().map(|it| (*it).to_owned()));
    let further = match trouble {
        Pull(pull) if trouble.is_in_spec() || pull.error == RegistryError::UnknownHost => {
            return all(&[IMAGE]);
        }
        Pull(_) => {
            return all(&[IMAGE, "/container/imagePullPolicy", "/imagePullSecrets", "/serviceAccountName"]);
        }
        MissingConfig(_) => return all(&["/container/env"]),
        OutOfMemory(_) => all(&["/container/resources/limits/memory"]),
        Start(StartError::Hook) => all(&["/container/lifecycle/postStart"]),
        Probe(probe) => {
            let own = format!("/container/{}", probe.role.field());
            if probe.role != ProbeRole::Readiness && probe.declared.is_empty() {
                all(&[&own, "/container/startupProbe"])
            } else {
                Vec::from_iter(["exec", "grpc", "httpGet", "tcpSocket"].map(|action| format!("{own}/{action}")))
            }
        }
        Start(_) | Exit(_) | SharedPort(_) | Starting | Unready => Vec::new(),
        // No pod that has a node shows these.
        NoScheduler(_) | Unschedulable | Refused(_) | Node(_) | NoScaling | Address(_) | Selector(_)
        | TargetPort(_) | Protocol(_) | NoReplicas(_) | Backend(_) => Vec::new(),
    };
    [all(&PROGRAM), further].concat()
}
