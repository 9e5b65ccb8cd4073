//! Gives each ClusterRole with an `aggregationRule` the rules of the roles that it selects (k/k
//! `pkg/controller/clusterroleaggregation`). It runs only in clusters with outside clients.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, LabelSelector, Object};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};
use serde_json::Value;

use super::{Controller, Items, Requests, SyncResult};

const CLUSTER_ROLE: Kind = Kind::of_data("ClusterRole");

/// The items are the keys of the aggregated roles.
#[derive(Clone)]
pub struct RoleAggregationController;

impl Controller for RoleAggregationController {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "clusterrole-aggregation-controller"
    }

    fn watches(&self) -> &[Kind] {
        &[CLUSTER_ROLE]
    }

    fn items_for(&mut self, _now: Time, _change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let aggregated = cache.list(CLUSTER_ROLE).filter(|(_, role)| !selectors(&role.object).is_empty());
        aggregated.for_each(|(key, _)| items.add(key.clone()));
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let Some(role) = cache.get(key).filter(|role| !selectors(&role.object).is_empty()) else {
            return SyncResult::Done;
        };
        let mut rules: Vec<Value> = Vec::new();
        for selector in selectors(&role.object) {
            let Ok(selector) = serde_json::from_value::<LabelSelector>(selector.clone()) else { continue };
            for (other, part) in cache.list(CLUSTER_ROLE) {
                let is_selected = other != key && selector.matches(&part.object.meta().labels);
                for rule in part.object.field("rules").list("").iter().filter(|_| is_selected) {
                    if !rules.contains(rule) {
                        rules.push(rule.clone());
                    }
                }
            }
        }
        if rules == role.object.field("rules").list("") {
            return SyncResult::Done;
        }
        let mut new = Object::clone(&role.object);
        new.set_field("rules", Some(rules).filter(|rules| !rules.is_empty()).into());
        out.send(Verb::Update { object: Arc::new(new), part: Part::Main, revision: Some(role.revision) });
        SyncResult::Await(())
    }
}

fn selectors(role: &Object) -> &[Value] {
    role.field("aggregationRule").list("clusterRoleSelectors")
}
