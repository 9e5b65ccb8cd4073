//! Finds the doubts about whether the real cluster gets the same objects as the simulated one.

use clustersim_analysis::model::path_name;
use clustersim_base::words::some_of;
use clustersim_objects::{Key, Kind};

use super::{Explanation, Finding, Risk};
use crate::Assumption;
use crate::change::experiment::{Experiment, Gap};
use crate::judge::Edit;

pub fn skipped_files(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for (file, why) in edit.experiment.skipped() {
        let why = Explanation::new(format!("{why}, so a part of the cluster or of the change may be missing"));
        found.push(Finding::unknown(Risk::Skipped, file.as_str(), format!("{file} was skipped"), why));
    }
    found
}

pub fn wrong_namespaces(edit: &Edit) -> Vec<Finding> {
    let new = edit.written.iter().filter(|key| edit.old(key).is_none());
    new.filter_map(|key| twin_in_default(edit, key).or_else(|| assumed_namespace(edit.experiment, key))).collect()
}

/// A new object in the namespace "default" that was probably meant for another one.
fn twin_in_default(edit: &Edit, key: &Key) -> Option<Finding> {
    let given = &edit.experiment.arrival.given;
    given.iter().find(|it| key.namespace() == "default" && !it.has_namespace && it.is(key))?;
    let twins = edit.all(key.kind()).map(|(other, _)| other);
    let twins: Vec<&Key> = twins.filter(|it| it.name() == key.name() && edit.old(it).is_some()).collect();
    let (namespace, names) = (twins.first()?.namespace(), some_of(twins.iter().map(|it| path_name(it))));
    let why = Explanation::new(format!("its manifest has no namespace, so {names} stays as it is"))
        .instead(format!("add -n {namespace}; or -n default, if a second one is meant"));
    Some(Finding::unknown(Risk::Namespace, key, format!("the change creates {key}, a twin of {names}"), why))
}

/// A namespace that manifests use, and that neither they nor the cluster have.
fn assumed_namespace(experiment: &Experiment, key: &Key) -> Option<Finding> {
    let is_given = experiment.arrival.given.iter().any(|it| it.is(key));
    let why = Explanation::new("the API server refuses objects in a namespace that does not exist")
        .instead("correct its name, or add the Namespace to the manifests");
    (key.kind() == Kind::Namespace && !is_given)
        .then(|| Finding::unknown(Risk::Namespace, key, format!("the cluster has no namespace {}", key.name()), why))
}

pub fn derived_manifests(edit: &Edit) -> Vec<Assumption> {
    let mut all = Vec::new();
    for (manager, keys) in &edit.experiment.arrival.derived {
        let names = keys.iter().filter(|key| edit.written.contains(*key)).map(path_name);
        let removes = "has set all fields of {}, and removes those that the manifests lack (--base tells)";
        all.extend(Assumption::naming(&format!("{} {removes}", manager.name()), names));
    }
    all
}

/// The manifests whose pods the cluster lacks.
pub fn missing_pods(edit: &Edit) -> Vec<Finding> {
    let finding = |gap: &Gap| {
        let why = Explanation::new("the change may hit these pods, and they may need room");
        let why = Explanation { instead: gap.instead.clone().map(Into::into), ..why };
        Finding::unknown(Risk::Skipped, gap.name.as_str(), gap.summary.clone(), why)
    };
    edit.experiment.gaps.iter().map(finding).collect()
}
