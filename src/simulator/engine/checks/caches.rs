//! Full checks of the caches of API clients and kubelets, once per second (`--check full`).
//!
//! An informer cache must equal the store at the revision that its reflector has seen, within the
//! reflector's scope. No object may be missing, left over, of another version or of other content.
//! The cache's indexes must match its objects. The pods that a kubelet admitted must fit its node.
//!
//! A cache may lag behind the store, so it is compared with the store's past state. Kinds that no
//! reflector has listed yet and revisions that [`StoreHistory`] no longer has are skipped.

use std::collections::BTreeMap;

use clustersim_base::{Name, Revision, SortedMap};
use clustersim_objects::{Key, Pod, Quantity, Stored};
use clustersim_protocol::client::Informers;
use clustersim_protocol::wire::Address;

use super::history::StoreHistory;
use crate::engine::checks::{Breach, breach};

/// Compares the informer caches of one process with the store.
pub fn informers(process: Address, informers: &Informers<'_>, history: &StoreHistory, violations: &mut Vec<Breach>) {
    informers.cache.check();
    for (kind, scope, revision) in &informers.reflected {
        if *revision > history.revision() {
            violations.push(breach!(
                "{process} has seen revision {revision} of {kind}, but the store is at {}",
                history.revision()
            ));
            continue;
        }
        let Some(state) = history.state(*kind, scope, *revision) else { continue };
        let believed = informers.cache.list(*kind).filter(|(_, stored)| scope.matches(&stored.object));
        compare(process, believed, &state, *revision, violations);
    }
}

fn compare<'a>(
    process: Address,
    believed: impl Iterator<Item = (&'a Key, &'a Stored)>,
    state: &SortedMap<&Key, &Stored>,
    at: Revision,
    violations: &mut Vec<Breach>,
) {
    let mut seen = 0;
    for (key, believed) in believed {
        let Some(stored) = state.get(key) else {
            violations.push(breach!("{process} still has {key} at revision {at}, when the store had none"));
            continue;
        };
        seen += 1;
        if believed.revision != stored.revision {
            let (of, wanted) = (believed.revision, stored.revision);
            violations.push(breach!(
                "{process} has {key} of revision {of} at revision {at}, when the store had that of {wanted}"
            ));
        } else if believed.object != stored.object {
            violations.push(breach!(
                "{process} has {key} of revision {} with another content than the store",
                stored.revision
            ));
        }
    }
    if seen < state.len() {
        violations.push(breach!(
            "{process} lacks {} of {} objects that the store had at revision {at}",
            state.len() - seen,
            state.len()
        ));
    }
}

/// Checks that the requests of admitted pods don't exceed the node's allocatable resources.
pub fn admitted<'a>(
    process: Address,
    pods: impl Iterator<Item = &'a Pod>,
    allocatable: &BTreeMap<Name, Quantity>,
    violations: &mut Vec<Breach>,
) {
    let amount =
        |resource: &str, quantity: &Quantity| if resource == "cpu" { quantity.milli_value() } else { quantity.value() };
    let mut requested: SortedMap<Name, i64> = SortedMap::new();
    for pod in pods {
        *requested.entry(Name::new("pods")).or_default() += 1;
        for (resource, quantity) in pod.spec.requests() {
            *requested.entry(resource.clone()).or_default() += amount(&resource, &quantity);
        }
    }
    for (resource, requested) in requested {
        let most = allocatable.get(&resource).map(|quantity| amount(&resource, quantity));
        if let Some(most) = most.filter(|most| requested > *most) {
            violations.push(breach!("{process} admitted pods that request {requested} of {most} {resource}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clustersim_base::Cause;
    use clustersim_objects::{Container, Kind, Meta, Object, PodSpec, Resources, Shared};
    use clustersim_protocol::client::Cache;
    use clustersim_protocol::wire::NodeId;
    use clustersim_protocol::wire::api::Scope;

    use super::*;
    use crate::engine::checks::history::testing::{history, pod};

    /// Returns the violations found in a cache that contains these objects and whose reflector has
    /// seen this revision.
    fn violations(believed: &[Stored], revision: u64) -> Vec<Breach> {
        let mut cache = Cache::default();
        for stored in believed {
            cache.put(stored.clone());
        }
        let writes = [("a", Some("n1"), false), ("b", None, false), ("b", Some("n1"), false), ("a", Some("n1"), true)];
        let scope = Scope::on_node(&Name::new("n1"));
        let seen = Informers { cache: &cache, reflected: vec![(Kind::Pod, &scope, Revision(revision))] };
        let mut violations = Vec::new();
        informers(Address::Kubelet(NodeId(0)), &seen, &history(&writes), &mut violations);
        violations
    }

    fn on_n1(name: &str, revision: u64) -> Stored {
        pod(name, Some("n1"), revision)
    }

    #[test]
    fn accepts_a_cache_that_equals_the_store_at_its_revision() {
        assert_eq!(violations(&[], 0), [""; 0]);
        assert_eq!(violations(&[on_n1("a", 1)], 1), [""; 0]);
        assert_eq!(violations(&[on_n1("a", 1)], 2), [""; 0], "a pod without a node is out of scope");
        assert_eq!(violations(&[on_n1("a", 1), on_n1("b", 3)], 3), [""; 0]);
        assert_eq!(violations(&[on_n1("b", 3)], 4), [""; 0]);
    }

    #[test]
    fn finds_missing_leftover_stale_and_altered_objects() {
        assert_eq!(
            violations(&[on_n1("a", 1)], 3),
            ["kubelet-0 lacks 1 of 2 objects that the store had at revision 3"]
        );
        assert_eq!(
            violations(&[on_n1("a", 1), on_n1("b", 3)], 4),
            ["kubelet-0 still has Pod default/a at revision 4, when the store had none"]
        );
        assert_eq!(
            violations(&[on_n1("a", 1), on_n1("b", 2)], 3),
            ["kubelet-0 has Pod default/b of revision 2 at revision 3, when the store had that of 3"]
        );
        let meta = Meta { uid: Name::new("another"), ..Meta::named("default", "b") };
        let lie = Pod { meta, node: Some(Name::new("n1")), ..Pod::default() };
        let lie = Stored::new(Revision(3), Cause::NONE, Arc::new(Object::Pod(lie)));
        assert_eq!(
            violations(&[lie], 4),
            ["kubelet-0 has Pod default/b of revision 3 with another content than the store"]
        );
        assert_eq!(violations(&[], 9), ["kubelet-0 has seen revision 9 of Pod, but the store is at 4"]);
    }

    #[test]
    fn finds_admitted_pods_that_exceed_the_node() {
        let allocatable = BTreeMap::from([(Name::new("cpu"), Quantity::from_units(1))]);
        let requests = BTreeMap::from([(Name::new("cpu"), Quantity::parse("600m").unwrap())]);
        let container = Container { resources: Resources { requests, ..Resources::default() }, ..Container::default() };
        let pod =
            Pod { spec: Shared::new(PodSpec { containers: vec![container], ..PodSpec::default() }), ..Pod::default() };
        let mut violations = Vec::new();
        admitted(Address::Kubelet(NodeId(0)), [&pod].into_iter(), &allocatable, &mut violations);
        assert_eq!(violations.len(), 0);
        admitted(Address::Kubelet(NodeId(0)), [&pod, &pod].into_iter(), &allocatable, &mut violations);
        assert_eq!(violations, ["kubelet-0 admitted pods that request 1200 of 1000 cpu"]);
    }
}
