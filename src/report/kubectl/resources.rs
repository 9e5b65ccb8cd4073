//! Finds the kinds that command-line arguments name.

use clustersim_base::Order;
use clustersim_objects::Kind;

use super::World;

/// Returns the kind with this plural, singular or short name. Case is ignored, and the group may be
/// appended. This includes the custom kinds of the cluster.
pub fn find(word: &str, world: &World) -> Option<Kind> {
    Kind::built_in().chain(world.custom_kinds()).find(|kind| kind.answers_to(word, world.short_names(*kind)))
}

/// The kinds that `get all` prints, in the order of the API's discovery documents.
pub fn all() -> Vec<Kind> {
    let mut kinds: Vec<Kind> = Kind::built_in().filter(|kind| kind.names().in_all).collect();
    kinds.order_by_key(|kind| (kind.group(), kind.resource()));
    kinds
}

pub fn singular(kind: Kind) -> String {
    kind.name().to_lowercase()
}

/// The prefix of names in output with several kinds, for example `deployment.apps`.
pub fn prefix(kind: Kind) -> String {
    if kind.group().is_empty() { singular(kind) } else { format!("{}.{}", singular(kind), kind.group()) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubectl::Instant;

    fn world(objects: Vec<Value>) -> World {
        World::new(objects, Instant::parse("2026-11-23T18:14:54Z").unwrap())
    }

    #[test]
    fn kinds_answer_to_plural_singular_and_short_names_with_and_without_their_group() {
        let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "certificates.cert-manager.io"}, "spec": {"group": "cert-manager.io", "scope": "Namespaced",
            "names": {"kind": "Certificate", "plural": "certificates", "shortNames": ["cert"]}}});
        let service = json!({"apiVersion": "serving.knative.dev/v1", "kind": "Service", "metadata": {"name": "hello"}});
        let world = world(vec![definition, service]);
        for (word, kind) in [
            ("po", "Pod"),
            ("pods", "Pod"),
            ("Pod", "Pod"),
            ("deploy", "Deployment.apps"),
            ("deployments.apps", "Deployment.apps"),
            ("deployment.v1.apps", "Deployment.apps"),
            ("pdb", "PodDisruptionBudget.policy"),
            ("no", "Node"),
            ("ep", "Endpoints"),
            ("services", "Service"),
            ("services.serving.knative.dev", "Service.serving.knative.dev"),
            ("cert", "Certificate.cert-manager.io"),
        ] {
            assert_eq!(find(word, &world).map(Kind::qualified_name).as_deref(), Some(kind), "{word}");
        }
        assert!(find("nosuchkind", &world).is_none());
        assert!(find("pods.apps", &world).is_none());
    }

    #[test]
    fn get_all_shows_the_kinds_that_kubectl_shows() {
        let plurals: Vec<&str> = all().into_iter().map(Kind::resource).collect();
        assert_eq!(
            plurals.join(" "),
            "pods replicationcontrollers services daemonsets deployments replicasets statefulsets \
             horizontalpodautoscalers cronjobs jobs"
        );
    }

    #[test]
    fn every_kind_has_as_many_cells_as_columns() {
        let world = world(Vec::new());
        for kind in Kind::built_in() {
            let printer = kind.printer();
            assert_eq!((printer.cells)(&Value::Null, &world).len(), printer.columns.len(), "{kind}");
        }
    }
}
