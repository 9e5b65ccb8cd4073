//! The conditions under which a row of the table is safe. A trial can't show these dangers: it
//! knows nothing about the data of a program, or about what its hooks do.

use clustersim_objects::{Container, Kind, Object};
use serde::Deserialize;

use crate::state;

/// The annotation of a workload with the user's word: any other value than `"true"` is a no.
pub const RUNS_TWICE: &str = "clustersim.io/can-run-twice";

/// The annotation of a workload with the word of its user, or of its kind's row.
pub(crate) const NEEDS_MAJORITY: &str = "clustersim.io/needs-majority";

/// Images whose copies don't share their data by themselves. Any other one may be like them.
const STORES: [&str; 23] = [
    "cassandra",
    "clickhouse-server",
    "couchdb",
    "cp-kafka",
    "elasticsearch",
    "etcd",
    "influxdb",
    "kafka",
    "mariadb",
    "memcached",
    "minio",
    "mongo",
    "mongodb",
    "mysql",
    "nats",
    "neo4j",
    "opensearch",
    "postgres",
    "postgresql",
    "rabbitmq",
    "redis",
    "valkey",
    "zookeeper",
];
/// Images whose members stop without a majority, whatever a budget allows.
pub(crate) const VOTING: [&str; 8] =
    ["cockroach", "consul", "cp-zookeeper", "etcd", "mariadb-galera", "percona-xtradb-cluster", "rqlite", "zookeeper"];
/// The stores that often hold only copies.
pub(crate) const CACHES: [&str; 3] = ["memcached", "redis", "valkey"];
/// The usual ports of stores, which also show them in images with other names.
const STORE_PORTS: [u16; 9] = [1433, 2181, 2379, 3306, 5432, 5672, 6379, 11_211, 27_017];

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Condition {
    /// A further pod would not be the first to share a claim with another.
    OwnVolumes,
    /// It is a Deployment without any claim.
    Stateless,
    /// A new template is no outage. Recreate also suggests that two pods must not run at a time.
    RollsOut,
    SeveralPods,
    /// It has several pods, or nothing says that it must run alone.
    MayRunTwice,
    /// See [`may_grow`].
    MayGrow,
    /// It is an autoscaler that may give its workload several pods already.
    Autoscales,
    /// Its pods keep no files on their nodes, so they lose none if they move.
    NoHostPath,
    /// Its servers have no preStop hook that does more than sleep.
    OnlySleeps,
}

/// Whether a person judges a change before it is made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Review {
    Read,
    /// All patches of a check-up may be applied at once.
    Unread,
}

impl Condition {
    pub(super) fn holds_for(self, workload: &Object) -> bool {
        let has_claims = workload.pod_spec().is_some_and(|spec| spec.uses_claims());
        match self {
            Condition::OwnVolumes => !has_claims || workload.pods() > 1 || workload.kind().has_stable_identity(),
            Condition::Stateless => workload.kind() == Kind::Deployment && !has_claims,
            Condition::RollsOut => !state::recreates(workload),
            Condition::MayRunTwice => workload.pods() > 1 || !must_run_alone(workload),
            Condition::MayGrow => may_grow(workload),
            Condition::Autoscales => workload.as_horizontal_pod_autoscaler().is_some_and(|it| it.spec.max_replicas > 1),
            Condition::NoHostPath => {
                let mut volumes = workload.pod_spec().into_iter().flat_map(|spec| &spec.volumes);
                volumes.all(|volume| volume.rest.get("hostPath").is_none())
            }
            Condition::SeveralPods => workload.pods() > 1,
            Condition::OnlySleeps => servers(workload).all(|server| {
                let hook = server.lifecycle.as_ref().and_then(|lifecycle| lifecycle.pre_stop.as_ref());
                hook.is_none_or(|hook| hook.sleep_seconds().is_some())
            }),
        }
    }

    /// What the user must confirm although the condition holds, because the manifest does not show
    /// it. It completes a sentence that begins with "if".
    pub(super) fn proviso_for(self, workload: &Object) -> Option<&'static str> {
        let is_alone = workload.pods() == 1 && declared(workload).is_none();
        match self {
            Condition::MayRunTwice if state::recreates(workload) => Some("two versions may run at the same time"),
            Condition::MayRunTwice | Condition::MayGrow if is_alone => Some("the program can run twice"),
            Condition::MayRunTwice
            | Condition::MayGrow
            | Condition::OwnVolumes
            | Condition::Stateless
            | Condition::RollsOut
            | Condition::SeveralPods
            | Condition::Autoscales
            | Condition::NoHostPath
            | Condition::OnlySleeps => None,
        }
    }
}

/// Whether a workload may get a further replica. A store, a quorum or any other StatefulSet needs
/// the user's word: a new pod has none of the data, and `replicas` adds no member to an ensemble.
pub fn may_grow(workload: &Object) -> bool {
    let votes = workload.meta().annotation(NEEDS_MAJORITY).is_some_and(|word| word.eq_ignore_ascii_case("true"));
    declared(workload).unwrap_or_else(|| !workload.kind().has_stable_identity() && !votes && !is_store(workload))
}

/// The containers that may get requests: those with a port, or all if none has one.
pub fn servers(workload: &Object) -> impl Iterator<Item = &Container> {
    let all = workload.pod_spec().into_iter().flat_map(|spec| &spec.containers);
    let has_ports = all.clone().any(|container| !container.ports.is_empty());
    all.filter(move |container| !has_ports || !container.ports.is_empty())
}

/// The longest preStop sleep of a workload's servers, in seconds. 0 if they have none.
pub fn sleep_of(workload: &Object) -> u64 {
    let sleep = |server: &Container| server.lifecycle.as_ref()?.pre_stop.as_ref()?.sleep_seconds();
    servers(workload).filter_map(sleep).max().unwrap_or(0)
}

/// The user's word on whether a workload can run twice.
pub(crate) fn declared(workload: &Object) -> Option<bool> {
    workload.meta().annotation(RUNS_TWICE).map(|word| word.eq_ignore_ascii_case("true"))
}

/// Whether a second copy is not even worth a question.
pub(crate) fn must_run_alone(workload: &Object) -> bool {
    declared(workload).map_or_else(|| is_store(workload), |can_run_twice| !can_run_twice)
}

/// Only the ports of the first container count, since a sidecar may be a proxy for a store.
fn is_store(workload: &Object) -> bool {
    let mut ports = workload.pod_spec().and_then(|spec| spec.containers.first()).into_iter().flat_map(|it| &it.ports);
    state::runs_any_of(workload, &STORES)
        || state::runs_any_of(workload, &VOTING)
        || ports.any(|port| STORE_PORTS.contains(&port.container_port))
}

pub(crate) fn is_store_without_claim(workload: &Object) -> bool {
    let has_claims = workload.pod_spec().is_some_and(|spec| spec.uses_claims())
        || workload.as_stateful_set().is_some_and(|set| !set.spec.volume_claim_templates.is_empty());
    !has_claims && is_store(workload)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_store_or_a_quorum_grows_only_on_the_word_of_its_user() {
        for (kind, image, word, expected) in [
            (Kind::Deployment, "shop/web:1", None, true),
            (Kind::Deployment, "shop/web:1", Some((RUNS_TWICE, "false")), false),
            (Kind::Deployment, "shop/web:1", Some((NEEDS_MAJORITY, "true")), false),
            (Kind::Deployment, "redis:7", None, false),
            (Kind::Deployment, "hashicorp/consul:1.20", None, false),
            (Kind::Deployment, "redis:7", Some((RUNS_TWICE, "true")), true),
            (Kind::StatefulSet, "shop/ledger:1", None, false),
            (Kind::StatefulSet, "shop/ledger:1", Some((RUNS_TWICE, "true")), true),
        ] {
            let annotations = word.map(|(name, value)| json!({ name: value }));
            let template = json!({ "spec": { "containers": [{ "name": "main", "image": image }] } });
            let spec = json!({ "replicas": 3, "selector": {}, "template": template });
            let manifest =
                json!({ "metadata": { "name": "a", "annotations": annotations.unwrap_or(json!({})) }, "spec": spec });
            assert_eq!(may_grow(&Object::from_json_as(kind, manifest).unwrap()), expected, "{kind} {image} {word:?}");
        }
    }
}
