//! A row of the table, for one object and with one value. What-ifs, the check-up, savings and
//! `sim plan` all edit manifests through it.

use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::remedy::Remedy;
use serde_json::Value;

use super::budgets;
use super::safety::Review;
use super::site::{self, Edit};
use super::table::{self, RowName};
use crate::change::made;
use crate::state;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Fix {
    pub row: RowName,
    pub object: Key,
    pub to: Setting,
}

/// The value of `$to` in a row. To relax a budget, it is the number of its pods.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Setting {
    Number(u64),
    Text(&'static str),
}

impl Fix {
    pub fn new(row: RowName, object: &Key, to: u64) -> Fix {
        Fix { row, object: object.clone(), to: Setting::Number(to) }
    }

    /// `None` if the remedy of a judge is no edit of a manifest.
    pub fn of(remedy: &Remedy) -> Option<Fix> {
        Some(match remedy {
            Remedy::MaxUnavailable { workload, n } => Fix::new(RowName::OldPodFirst, workload, *n),
            Remedy::SurgeFirst { workload } => Fix::new(RowName::SurgeFirst, workload, 1),
            Remedy::RollingUpdate { workload } => Fix::new(RowName::RollingUpdate, workload, 0),
            Remedy::Scale { workload, n } => Fix::new(RowName::Scale, workload, *n),
            Remedy::RaiseQuota { quota: key } | Remedy::RaiseLimits { pool: key } => {
                Fix::new(RowName::NoLimits, key, 0)
            }
            Remedy::RelaxBudget { budget } => Fix::new(RowName::RelaxBudget, budget, 1),
            Remedy::PreStopSleep { workload, seconds } => Fix::new(RowName::PreStopSleep, workload, *seconds),
            Remedy::AddBudget { workload } => Fix::new(RowName::AddBudget, workload, 0),
            Remedy::TwoReplicas { workload } => Fix::new(RowName::TwoReplicas, workload, 2),
            Remedy::AddNodes
            | Remedy::RaiseMaximum { .. }
            | Remedy::DeleteNode { .. }
            | Remedy::CreateStorageClass { .. }
            | Remedy::DrainForce
            | Remedy::MoreTime
            | Remedy::Other(_) => return None,
        })
    }

    pub fn adds_pods(&self) -> bool {
        matches!(self.row, RowName::TwoReplicas | RowName::Scale)
    }

    pub fn is_about(&self, object: &Object) -> bool {
        object.kind() == self.object.kind() && object.key() == self.object
    }

    /// The same fix for a HorizontalPodAutoscaler that would take the added pods away again. `None`
    /// for any other object.
    pub fn for_autoscaler(&self, object: &Object) -> Option<Fix> {
        let Setting::Number(pods) = self.to else { return None };
        let least = || object.to_json()["spec"]["minReplicas"].as_u64().unwrap_or(1);
        (self.adds_pods() && state::scales(object, &self.object) && least() < pods)
            .then(|| Fix::new(RowName::Scale, &object.key(), pods))
    }

    /// Whether the conditions of a row with this name allow it for an object.
    pub fn is_safe_for(&self, object: &Object, review: Review) -> bool {
        table::is_safe(self.row, object, review)
    }

    fn all_edits(&self, object: &Object, review: Review) -> Vec<Edit> {
        if !self.is_about(object) {
            return Vec::new();
        }
        let to = match self.to {
            Setting::Number(pods) if self.row == RowName::RelaxBudget => budgets::allowing_one(object, pods),
            Setting::Number(number) => Value::from(number),
            Setting::Text(text) => Value::from(text),
        };
        table::named(self.row, object, &to, review)
    }

    /// The edits of the object itself. Empty if the fix is not about it, or not safe.
    pub fn edits(&self, object: &Object, review: Review) -> Vec<Edit> {
        self.all_edits(object, review).into_iter().filter(|edit| edit.site.is_some()).collect()
    }

    /// The object with the fix. `None` if that changes nothing, or makes it invalid.
    pub fn edited(&self, object: &Object, review: Review) -> Option<Object> {
        let edits = Some(self.edits(object, review)).filter(|edits| !edits.is_empty())?;
        made::edited(object, site::edited(&object.to_json(), 0, &edits)?)
    }
}

/// A new PodDisruptionBudget for a workload. `None` if it would not be valid.
pub fn budget_for(workload: &Object) -> Option<Object> {
    let mut edits = Fix::new(RowName::AddBudget, &workload.key(), 0).all_edits(workload, Review::Read);
    made::created(Kind::PodDisruptionBudget, edits.pop()?.value)
}
