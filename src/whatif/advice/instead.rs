//! The advice of a finding, and the choice of the rows that answer a mechanism.

use std::fmt;

use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_objects::Object;
use clustersim_objects::print::look::plain;
use clustersim_simulator::engine::remedy::Remedy;
use serde_json::Value;

use super::fix::{Fix, RowName, Setting};
use super::safety::{Review, sleep_of};
use super::site::varied;
use super::table::{self, Row};

/// What to do instead. `Display` is an imperative without a full stop.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Instead {
    /// A row of the table that is safe for its object, and its sentence.
    Fix(Fix, String),
    /// What a row says about an object for which it is not safe.
    Caveat(&'static str),
    /// Advice that is no patch of a manifest.
    Remedy(Remedy),
}

impl Instead {
    pub fn fix(&self) -> Option<&Fix> {
        if let Instead::Fix(fix, _) = self { Some(fix) } else { None }
    }

    /// The same words, without the data for a trial.
    pub fn untried(&self) -> Instead {
        self.to_string().into()
    }
}

impl<T: Into<Remedy>> From<T> for Instead {
    fn from(remedy: T) -> Instead {
        Instead::Remedy(remedy.into())
    }
}

impl fmt::Display for Instead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Instead::Fix(_, words) => f.write_str(words),
            Instead::Caveat(words) => f.write_str(words),
            Instead::Remedy(remedy) => remedy.fmt(f),
        }
    }
}

/// The remedies for a mechanism in these objects, in the order of the table. If none is safe, the
/// result may have a caveat.
pub fn answering(kind: MechanismKind, objects: &[&Object]) -> Vec<Instead> {
    let mut fixes: Vec<Instead> = Vec::new();
    let mut caveat = None;
    for (group, row) in table::rows().filter(|(_, row)| row.answers.contains(&kind)) {
        for object in objects.iter().filter(|object| group.is_for(object)) {
            if let Some(broken) = row.safe.iter().find(|condition| !condition.holds_for(object)) {
                // Several pods need no advice on how to get a second one.
                caveat = caveat.or(row.otherwise.get(broken).filter(|_| object.pods() == 1));
            } else if let Some(fix) = first_fix(row, object)
                && !fixes
                    .iter()
                    .filter_map(Instead::fix)
                    .any(|known| (known.row, &known.object) == (fix.row, &fix.object))
            {
                let words = sentence(row, &fix, object);
                fixes.push(Instead::Fix(fix, words));
            }
        }
    }
    if fixes.is_empty() { Vec::from_iter(caveat.map(|words| Instead::Caveat(words))) } else { fixes }
}

/// The row with the first of its values that is a step forward for an object.
fn first_fix(row: &'static Row, object: &Object) -> Option<Fix> {
    let name = RowName::of(row)?;
    let with = |to: Setting| Fix { row: name, object: object.key(), to };
    let to = match name {
        RowName::RELAX_BUDGET => {
            let fix = with(Setting::Number(object.as_pod_disruption_budget()?.status.expected_pods));
            return (!fix.edits(object, Review::Read).is_empty()).then_some(fix);
        }
        RowName::SCALE => Setting::Number(varied("replicas", &object.pods().into(), row.to.first()?)?.as_u64()?),
        RowName::PRE_STOP_SLEEP => {
            Setting::Number(row.to.iter().filter_map(Value::as_u64).find(|seconds| *seconds > sleep_of(object))?)
        }
        _ => match row.to.first() {
            Some(Value::String(text)) => Setting::Text(text),
            Some(value) if let Some(number) = value.as_u64() => Setting::Number(number),
            Some(_) | None => Setting::Listed(0),
        },
    };
    Some(with(to))
}

/// The advice of a row, after the conditions that only the user can confirm.
fn sentence(row: &Row, fix: &Fix, object: &Object) -> String {
    let key = &fix.object;
    let to = match fix.to {
        Setting::Number(number) => number.to_string(),
        Setting::Text(text) => text.to_owned(),
        Setting::Listed(position) => row.to.get(position).map(plain).unwrap_or_default(),
    };
    let reference = format!("{}/{}/{}", key.kind().name().to_lowercase(), key.namespace(), key.name());
    let template = fix.row.first_row().and_then(|first| first.advice.as_deref()).unwrap_or_default();
    let advice = template.replace("{to}", &to).replace("{object}", &reference);
    let mut provisos = Vec::from_iter(row.provided.as_deref());
    provisos.extend(row.safe.iter().filter_map(|condition| condition.proviso_for(object)));
    if provisos.is_empty() { advice } else { format!("if {}, {advice}", provisos.join(", and ")) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(kind: &str, image: &str, replicas: u64) -> Object {
        let template = json!({ "metadata": { "labels": { "a": "b" } }, "spec": { "containers": [{ "name": "c", "image": image }] } });
        let spec = json!({ "replicas": replicas, "selector": { "matchLabels": { "a": "b" } }, "template": template });
        let metadata = json!({ "name": "web", "namespace": "shop" });
        Object::from_json(json!({ "apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec })).unwrap()
    }

    fn advice(kind: MechanismKind, object: &Object) -> Vec<String> {
        answering(kind, &[object]).iter().map(Instead::to_string).collect()
    }

    #[test]
    fn a_second_pod_is_offered_only_where_it_is_safe() {
        let two = "if the program can run twice, run two replicas on different nodes, with a PodDisruptionBudget";
        assert_eq!(advice(MechanismKind::OnlyPod, &workload("Deployment", "web:1", 1)), [two]);
        for store in [workload("Deployment", "postgres:17", 1), workload("StatefulSet", "web:1", 1)] {
            assert!(matches!(answering(MechanismKind::OnlyPod, &[&store])[..], [Instead::Caveat(_)]));
        }
        assert!(advice(MechanismKind::OnlyPod, &workload("DaemonSet", "web:1", 1)).is_empty());
        assert!(advice(MechanismKind::TightBudget, &workload("StatefulSet", "zookeeper:3", 3)).is_empty());
    }

    #[test]
    fn a_relative_value_follows_the_object() {
        let four = "first run 4 replicas (--scale deployment/shop/web=4), or relax the PodDisruptionBudget";
        assert_eq!(advice(MechanismKind::TightBudget, &workload("Deployment", "web:1", 3)), [four]);
    }

    #[test]
    fn each_row_that_answers_a_mechanism_has_a_name_and_its_advice() {
        for (_, row) in table::rows().filter(|(_, row)| !row.answers.is_empty()) {
            let first = RowName::of(row).and_then(RowName::first_row);
            assert!(first.is_some_and(|first| first.advice.is_some()), "{:?}", row.answers);
        }
    }
}
