//! `sim whatif --since`: renders a path at an earlier commit and in the working tree.
//!
//! A pull request is not trusted, so nothing in it chooses a program. `copies` makes plain copies
//! of both sides without a checkout, which would run filters and hooks. `render` runs Helm and
//! Kustomize on them without plugins, and `no_cluster` hides the user's cluster from all renderers.

mod copies;
mod no_cluster;
mod render;

use std::path::Path;

use clap::Args;
use clustersim_base::words::some_of;
use clustersim_manifest::{InputError, Node, Step, Value};
use clustersim_whatif::change::input::Input;
use clustersim_whatif::change::inputs::{self, first_difference};
use copies::{Copies, Side};
use render::Renderer;

#[derive(Args)]
#[command(next_help_heading = "Rendering, with --since")]
pub struct RenderOptions {
    /// A file of values for a Helm chart. Each side uses its own version of it. Can be repeated.
    #[arg(long, value_name = "FILE", requires = "since")]
    values: Vec<String>,
    /// The name of the Helm release. Default: that of the chart.
    #[arg(long, value_name = "NAME", requires = "since")]
    release: Option<String>,
    /// A shell command that prints the manifests. It runs in the folder PATH of a copy of each
    /// side, as in --render 'helmfile -e prod template'. It can run code of the change. Its
    /// kubeconfig reaches no cluster, unless it names one: 'KUBECONFIG=FILE COMMAND'.
    #[arg(long, value_name = "COMMAND", requires = "since", conflicts_with_all = ["values", "release"])]
    render: Option<String>,
}

/// Why there is no question.
pub enum Failure {
    Input(Vec<InputError>),
    /// The environment lacks a program or room on the disk.
    Lacking(String),
}

impl From<Vec<InputError>> for Failure {
    fn from(errors: Vec<InputError>) -> Failure {
        Failure::Input(errors)
    }
}

impl From<InputError> for Failure {
    fn from(error: InputError) -> Failure {
        Failure::Input(vec![error])
    }
}

fn wrong(file: &str, message: impl Into<String>) -> InputError {
    InputError::new(file, None, "", message.into())
}

impl RenderOptions {
    /// The old and the new manifests.
    pub fn render(&self, revision: &str, path: &str, namespace: Option<&str>) -> Result<[Input; 2], Failure> {
        let copies = Copies::new(revision, path)?;
        let renderer = |side| Renderer { options: self, copies: &copies, side, namespace };
        let mut new = renderer(Side::New).input()?;
        let mut old = match renderer(Side::Old).input() {
            // The change may repair this.
            Err(Failure::Input(errors)) if !new.documents.is_empty() => {
                let why = format!("it can't be rendered: {}", errors[0]);
                Input { skipped: vec![(copies.shown(Side::Old, &copies.path), why)], ..Input::default() }
            }
            other => other?,
        };
        if old.documents.is_empty() && new.documents.is_empty() {
            return Err(wrong(path, format!("has no manifests, neither at {revision} nor in the working tree")).into());
        }
        if let Some(again) = renderer(Side::New).again(&new, &old)
            && let Some(old_again) = renderer(Side::Old).again(&old, &again)
        {
            keep_random_values(&mut new, [&again, &old, &old_again]);
        }
        let ignored = copies.ignored.iter().filter(|file| Path::new(file).starts_with(&copies.path));
        let ignored = Some(some_of(ignored.cloned())).filter(|names| !names.is_empty());
        old.assumptions.extend(ignored.map(|names| format!("files that Git ignores have not changed: {names}")));
        Ok([old, new])
    }
}

fn is_same(one: &Input, other: &Input) -> bool {
    let mut pairs = one.documents.iter().zip(&other.documents);
    one.documents.len() == other.documents.len() && pairs.all(|(a, b)| inputs::is_same(a, b))
}

/// Charts make passwords and certificates at random, and mostly keep those that the cluster has.
/// The others are a second rendering of the new side, and two of the old one.
fn keep_random_values(new: &mut Input, others: [&Input; 3]) {
    let mut names = Vec::new();
    for document in &mut new.documents {
        let same = others.map(|input| input.documents.iter().find(|it| it.id() == document.id()));
        if let [Some(again), Some(old), Some(old_again)] = same
            && keep(&mut document.node, [&again.node, &old.node, &old_again.node])
        {
            names.push(document.title());
        }
    }
    let names = Some(some_of(names.into_iter())).filter(|names| !names.is_empty());
    new.assumptions.extend(names.map(|names| format!("values that differ in each rendering don't change: {names}")));
}

/// Copies the old values that are random on both sides. Those in a pod template stay: they are
/// there to start a roll-out.
fn keep(new: &mut Node, others @ [again, old, old_again]: [&Node; 3]) -> bool {
    let children: Vec<(Step, &mut Node)> = match &mut new.value {
        Value::Map(entries) => entries.iter_mut().map(|it| (Step::Key(it.key.clone()), &mut it.node)).collect(),
        Value::List(items) => items.iter_mut().enumerate().map(|(index, it)| (Step::Index(index), it)).collect(),
        value => {
            let is_random = *value != again.value && first_difference(old, old_again).is_some();
            if is_random {
                value.clone_from(&old.value);
            }
            return is_random;
        }
    };
    let mut has_kept = false;
    for (step, child) in children.into_iter().filter(|(_, child)| child.at("spec.containers").is_none()) {
        if let [Some(again), Some(old), Some(old_again)] = others.map(|node| node.child(&step)) {
            has_kept |= keep(child, [again, old, old_again]);
        }
    }
    has_kept
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The new value after [`keep`]. The renderings are two of the new side, then two of the old
    /// one.
    fn kept(renderings: [serde_json::Value; 4]) -> serde_json::Value {
        let [mut new, again, old, old_again] = renderings.map(|value| Node::from_json(&value));
        keep(&mut new, [&again, &old, &old_again]);
        new.to_json()
    }

    #[test]
    fn only_a_value_that_is_random_on_both_sides_keeps_its_old_text() {
        for (renderings, expected) in [
            (["a", "b", "c", "d"], "c"),
            (["a", "a", "c", "c"], "a"),
            (["a", "a", "c", "d"], "a"),
            (["a", "b", "c", "c"], "a"),
        ] {
            let secret = |value: &str| json!({ "data": { "keys": [value] } });
            assert_eq!(kept(renderings.map(secret)), secret(expected), "{renderings:?}");
        }
    }

    #[test]
    fn a_changed_field_beside_a_random_one_stays() {
        let secret = |(host, password)| json!({ "host": host, "password": password });
        let renderings = [("new", "a"), ("new", "b"), ("old", "c"), ("old", "d")];
        assert_eq!(kept(renderings.map(secret)), secret(("new", "c")));
    }

    #[test]
    fn a_random_value_in_a_pod_template_stays() {
        let workload = |value: &str| json!({ "template": { "roll": value, "spec": { "containers": [] } } });
        assert_eq!(kept(["a", "b", "c", "d"].map(workload)), workload("a"));
    }
}
