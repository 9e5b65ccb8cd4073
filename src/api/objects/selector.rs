//! Label selectors (apimachinery `pkg/apis/meta/v1/helpers.go`, `pkg/labels/selector.go`).

mod parse;

use clustersim_base::Name;
pub use parse::parse;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::meta::Labels;
use super::validation::{Flaw, Violation, Violations};

/// All of `matchLabels` and `matchExpressions` must match. An empty selector matches everything, an
/// absent one (`None`) nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LabelSelector {
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub match_labels: Labels,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub match_expressions: Vec<Requirement>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
    /// Node affinity only: integer comparison.
    Gt,
    /// Node affinity only: integer comparison.
    Lt,
}

/// An element of `matchExpressions`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Requirement {
    pub key: Name,
    pub operator: Operator,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Name>,
}

impl LabelSelector {
    pub fn of(labels: Labels) -> LabelSelector {
        LabelSelector { match_labels: labels, match_expressions: Vec::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.match_labels.is_empty() && self.match_expressions.is_empty()
    }

    /// The labels that every match has, with their values.
    pub fn required(&self) -> impl Iterator<Item = (&Name, &Name)> {
        let one_of = self.match_expressions.iter().filter(|one| one.operator == Operator::In && one.values.len() == 1);
        self.match_labels.iter().chain(one_of.map(|one| (&one.key, &one.values[0])))
    }

    pub fn matches(&self, labels: &Labels) -> bool {
        self.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
            && self.match_expressions.iter().all(|requirement| requirement.matches(labels))
    }

    /// Whether the labels of an object in JSON match.
    pub fn matches_json(&self, object: &Value) -> bool {
        self.matches(&Labels::deserialize(&object["metadata"]["labels"]).unwrap_or_default())
    }
}

impl Requirement {
    /// Checks the number of values, which depends on the operator.
    pub(crate) fn validate(&self, at: &str, found: &mut Vec<Violation>) {
        let (flaw, why) = match (self.operator, self.values.len()) {
            (Operator::In | Operator::NotIn, 0) => {
                (Flaw::Required, "must be specified when `operator` is 'In' or 'NotIn'")
            }
            (Operator::Exists | Operator::DoesNotExist, 1..) => {
                (Flaw::Forbidden, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'")
            }
            (Operator::Gt | Operator::Lt, count) if count != 1 => {
                (Flaw::Required, "must be specified single value when `operator` is 'Lt' or 'Gt'")
            }
            _ => return,
        };
        found.add(flaw, format!("{at}.values"), why);
    }

    /// If the label is absent, only `NotIn` and `DoesNotExist` match. `Gt` and `Lt` need an integer
    /// label.
    pub fn matches(&self, labels: &Labels) -> bool {
        let value = labels.get(&self.key);
        let number = |name: &Name| name.parse::<i64>().ok();
        match self.operator {
            Operator::In => value.is_some_and(|value| self.values.contains(value)),
            Operator::NotIn => value.is_none_or(|value| !self.values.contains(value)),
            Operator::Exists => value.is_some(),
            Operator::DoesNotExist => value.is_none(),
            Operator::Gt | Operator::Lt => match (value.and_then(number), self.values.first().and_then(number)) {
                (Some(have), Some(bound)) => {
                    if self.operator == Operator::Gt {
                        have > bound
                    } else {
                        have < bound
                    }
                }
                _ => false,
            },
        }
    }
}
