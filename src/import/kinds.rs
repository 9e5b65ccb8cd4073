//! What the import does with each kind, and how the paths of archives name kinds.
//!
//! An empty typed list, such as a `JobList` without items, proves that its kind has no objects.

use clustersim_kueue::setup::KueueKind;
use clustersim_objects::Kind;
use clustersim_objects::resource::group_of;
use clustersim_simulator::engine::plan::imported::ADMISSION_GROUP;

/// The kinds that can change a verdict, each with its name for `kubectl get` and in summaries.
pub const IMPORTANT: [(&str, &str, &str); 20] = [
    ("Node", "nodes", "nodes"),
    ("Namespace", "ns", "Namespaces"),
    ("Deployment", "deploy", "Deployments"),
    ("ReplicaSet", "rs", "ReplicaSets"),
    ("StatefulSet", "sts", "StatefulSets"),
    ("DaemonSet", "ds", "DaemonSets"),
    ("Job", "job", "Jobs"),
    ("CronJob", "cronjob", "CronJobs"),
    ("Pod", "pod", "pods"),
    ("Service", "svc", "Services"),
    ("PodDisruptionBudget", "pdb", "PodDisruptionBudgets"),
    ("HorizontalPodAutoscaler", "hpa", "HPAs"),
    ("PersistentVolumeClaim", "pvc", "PersistentVolumeClaims"),
    ("PersistentVolume", "pv", "PersistentVolumes"),
    ("StorageClass", "sc", "StorageClasses"),
    ("PriorityClass", "priorityclass", "PriorityClasses"),
    ("ResourceQuota", "quota", "quotas"),
    ("LimitRange", "limitrange", "LimitRanges"),
    ("MutatingWebhookConfiguration", "mutatingwebhookconfigurations", "mutating webhooks"),
    ("ValidatingWebhookConfiguration", "validatingwebhookconfigurations", "validating webhooks"),
];

/// The further kinds that an export has, in the lines of its command.
const FURTHER: [&str; 2] = ["rc,csinodes,csidrivers,sa,runtimeclass", "ingress,ingressclass,netpol,lease"];

/// Clusters before Kubernetes 1.30 lack these kinds, so they have a command of their own.
const POLICIES: &str = "\
kubectl get validatingadmissionpolicies,\\
validatingadmissionpolicybindings -o yaml >> dump.yaml";

/// Only warnings say why a pod is broken.
const EVENTS: &str = "kubectl get events -A --field-selector type=Warning -o yaml >> dump.yaml";

/// The commands that export the objects of node autoscalers. They also succeed without any.
const AUTOSCALERS: &str = "\
for name in status priority-expander; do kubectl get cm -A -o yaml \\
--field-selector metadata.name=cluster-autoscaler-$name; done >> dump.yaml
for kind in $(kubectl api-resources -o name | grep -E 'karpenter|^nodeclasses')
do kubectl get $kind -o yaml; done >> dump.yaml";

/// The commands that export every kind that matters. Their lines are short, because the help would
/// wrap a long one, and it could no longer be pasted.
pub fn export_command() -> String {
    let mut lines: Vec<String> = IMPORTANT.map(|(_, name, _)| name).chunks(9).map(|names| names.join(",")).collect();
    lines.extend(FURTHER.map(str::to_owned));
    format!("kubectl get {} -A -o yaml > dump.yaml\n{EVENTS}\n{POLICIES}\n{AUTOSCALERS}", lines.join(",\\\n"))
}

/// The built-in kinds of [`export_command`].
pub fn exported() -> impl Iterator<Item = Kind> {
    let further = FURTHER.iter().flat_map(|line| line.split(','));
    let policies = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"];
    let names = IMPORTANT.iter().map(|(_, name, _)| *name).chain(further).chain(policies);
    names.map(|name| Kind::named(name).expect("the export has built-in kinds"))
}

pub fn is_important(kind: Kind) -> bool {
    IMPORTANT.iter().any(|(name, ..)| *name == kind.name())
}

/// The built-in kind with this group and name. Until Kubernetes 1.15, kubectl printed workloads in
/// the group `extensions`.
pub fn built_in(api_version: &str, name: &str) -> Option<Kind> {
    let group = group_of(api_version);
    Kind::built_in()
        .find(|kind| kind.name() == name && (kind.group() == group || group == "extensions" || api_version.is_empty()))
}

pub fn of_kueue(api_version: &str, name: &str) -> Option<Kind> {
    let is_in_group = group_of(api_version) == clustersim_kueue::setup::GROUP;
    is_in_group
        .then(|| clustersim_objects::kinds::data::CustomKinds::default().find(api_version, name))
        .flatten()
        .filter(|kind| KueueKind::of(*kind).is_some())
}

/// Whether the simulated components create the objects of this kind themselves.
pub fn is_derived(name: &str) -> bool {
    ["Lease", "EndpointSlice", "Endpoints", "VolumeAttachment", "ControllerRevision", "Event"].contains(&name)
}

/// Whether the scenario has the objects of this kind.
pub fn is_kept(kind: Kind) -> bool {
    let is_read = kind.number().is_some() || kind.group() == ADMISSION_GROUP || kind.is_read_by_karpenter();
    (is_read && !is_derived(kind.name()))
        || kind.is_read_by_admission()
        || is_of_network(kind)
        || KueueKind::of(kind).is_some()
        || ["ConfigMap", "Secret"].contains(&kind.name())
}

/// Whether the objects of this kind decide the way of a request.
pub fn is_of_network(kind: Kind) -> bool {
    ["Ingress", "NetworkPolicy"].contains(&kind.name())
}

/// Whether manifests often have this kind, so that `whatif` must know if they change an object.
pub fn is_in_charts(kind: Kind) -> bool {
    kind.group() == "rbac.authorization.k8s.io" || kind.name() == "IngressClass"
}

/// The kind that the path of a file names: `cluster-resources/pod-disruption-budgets/NS.json`,
/// `config/node/NAME.json`, `resources/deployments.apps/..`, or else the file's own name.
pub fn of_path(path: &str) -> Option<Kind> {
    let parts: Vec<&str> = path.split(['/', '\\']).collect();
    if parts.contains(&"custom-resources") {
        return None;
    }
    let mut below_root = parts.windows(2).filter(|two| ["cluster-resources", "config", "resources"].contains(&two[0]));
    let of_folder = || parts.iter().rev().take(3).find_map(|part| of_word(part));
    below_root.find_map(|two| of_word(two[1])).or_else(|| of_folder().filter(|_| !parts.contains(&"cluster-resources")))
}

/// The kinds that an error message of kubectl is about: `pods is forbidden`, `cannot list resource
/// "pods"`, `(get pods)`, `the server doesn't have a resource type "pdb"`.
pub fn of_error(message: &str) -> Vec<Kind> {
    let words: Vec<&str> =
        message.split([' ', '"', '\\', '(', ')', '=', ':', ',']).filter(|it| !it.is_empty()).collect();
    let is_kind = |at: &usize| {
        words[at + 1..].starts_with(&["is", "forbidden"])
            || words[..*at].last().is_some_and(|word| ["resource", "Resource", "type", "get"].contains(word))
    };
    (0..words.len()).filter(is_kind).filter_map(|at| of_word(words[at]).or_else(|| Kind::named(words[at]))).collect()
}

/// The kind that the name of a file names, whatever its ending: `pdb.txt`, `pods.json`.
pub fn of_file_name(path: &str) -> Option<Kind> {
    let stem = path.rsplit(['/', '\\']).next()?.split('.').next()?;
    of_word(stem).or_else(|| Kind::named(stem))
}

fn of_word(part: &str) -> Option<Kind> {
    let stem =
        [".gz", ".json", ".yaml", ".yml", "-errors"].iter().fold(part, |stem, ending| stem.trim_end_matches(ending));
    let (word, group) = stem.split_once('.').unwrap_or((stem, ""));
    let word = word.replace(['-', '_'], "");
    Kind::built_in().filter(|kind| group.is_empty() || kind.group() == group).find(|kind| {
        let is_short = word.strip_suffix('s').is_some_and(|short| kind.names().short.contains(&short));
        is_short || kind.resource() == word || kind.name().eq_ignore_ascii_case(&word)
    })
}
