//! A row of the table, for one object and with one value. What-ifs, the check-up and savings edit
//! manifests through it.

use std::cmp::Ordering;

use clustersim_objects::{Key, Kind, Object};
use serde::Serialize;
use serde_json::Value;

use super::budgets;
use super::safety::Review;
use super::site::{self, Edit};
use super::table::{self, Row};
use crate::change::made;
use crate::check_up::Doubt;
use crate::state;

/// The `name` of rows in the table. The JSON of a check-up has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct RowName(&'static str);

/// Only the rows that also change or read other objects need a constant.
impl RowName {
    pub const RELAX_BUDGET: RowName = RowName("relaxBudget");
    pub const TWO_REPLICAS: RowName = RowName("twoReplicas");
    pub const SPREAD: RowName = RowName("spread");
    pub const ADD_BUDGET: RowName = RowName("addBudget");
    pub const SURGE_FIRST: RowName = RowName("surgeFirst");
    pub const PRE_STOP_SLEEP: RowName = RowName("preStopSleep");
    pub const NO_LIMITS: RowName = RowName("noLimits");
    pub const SCALE: RowName = RowName("scale");

    /// A check-up applies these first, since each may make the later ones needless.
    const FIRST: [RowName; 5] =
        [RowName::RELAX_BUDGET, RowName::TWO_REPLICAS, RowName::SPREAD, RowName::ADD_BUDGET, RowName::SURGE_FIRST];

    pub(super) fn of(row: &'static Row) -> Option<RowName> {
        row.name.as_deref().map(RowName)
    }

    pub(super) fn is_of(self, row: &Row) -> bool {
        row.name.as_deref() == Some(self.0)
    }

    /// The row that has the words for all rows of this name.
    pub(super) fn first_row(self) -> Option<&'static Row> {
        table::rows().map(|(_, row)| row).find(|row| self.is_of(row))
    }

    /// The words of a check-up for it. `None` if a check-up does not propose it.
    pub fn title(self) -> Option<&'static str> {
        self.first_row()?.title.as_deref()
    }

    pub fn doubt(self) -> Doubt {
        self.first_row().map(|row| row.asks).unwrap_or_default()
    }
}

impl Ord for RowName {
    fn cmp(&self, other: &RowName) -> Ordering {
        let rank = |name: &RowName| (RowName::FIRST.iter().position(|it| it == name).unwrap_or(usize::MAX), name.0);
        rank(self).cmp(&rank(other))
    }
}

impl PartialOrd for RowName {
    fn partial_cmp(&self, other: &RowName) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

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
    /// The value with this position in `to` of the first row of its name.
    Listed(usize),
}

impl Fix {
    pub fn new(row: RowName, object: &Key, to: u64) -> Fix {
        Fix { row, object: object.clone(), to: Setting::Number(to) }
    }

    pub fn adds_pods(&self) -> bool {
        matches!(self.row, RowName::TWO_REPLICAS | RowName::SCALE)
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
            .then(|| Fix::new(RowName::SCALE, &object.key(), pods))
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
            Setting::Number(pods) if self.row == RowName::RELAX_BUDGET => budgets::allowing_one(object, pods),
            Setting::Number(number) => Value::from(number),
            Setting::Text(text) => Value::from(text),
            Setting::Listed(position) => {
                self.row.first_row().and_then(|row| row.to.get(position)).cloned().unwrap_or_default()
            }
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
    let mut edits = Fix::new(RowName::ADD_BUDGET, &workload.key(), 0).all_edits(workload, Review::Read);
    made::created(Kind::PodDisruptionBudget, edits.pop()?.value)
}
