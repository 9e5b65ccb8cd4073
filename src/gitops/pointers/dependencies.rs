//! The order in which Flux applies its Kustomizations and HelmReleases: `dependsOn`, `wait` and
//! `healthChecks`.

use clustersim_base::SortedSet;
use clustersim_whatif::change::input::Document;
use clustersim_whatif::change::sync::Objection;

use super::change::{Pair, Part};
use super::delivery::Tool;
use super::roots::Trees;
use super::tree::{Tree, ancestors, unit_name};
use super::unit::{Reference, Unit};

fn dependencies<'t>(tree: &'t Tree, unit: &Unit) -> Vec<&'t Unit> {
    let named = |Reference { kind, namespace, name }: &Reference| tree.get(&unit_name([kind, namespace, name]));
    unit.delivery.depends_on.iter().filter_map(named).collect()
}

/// The units that must be ready before this one is applied.
fn prerequisites<'t>(tree: &'t Tree, unit: &Unit) -> SortedSet<&'t str> {
    let mut all = SortedSet::new();
    let mut open = dependencies(tree, unit);
    while let Some(next) = open.pop() {
        if all.insert(next.name.as_str()) {
            open.extend(dependencies(tree, next));
            let children = tree.values().filter(|child| child.parent.as_ref() == Some(&next.name));
            open.extend(children.filter(|child| child.pointer.as_ref().is_some_and(|it| next.delivery.awaits(it))));
        }
    }
    all
}

/// The units whose changes come before that of a pair. A changed pointer arrives with its parent,
/// and so after the prerequisites of that.
pub fn earlier_units(pair: Pair) -> SortedSet<String> {
    let [old, new] = &pair.trees.sides;
    let mut all = SortedSet::new();
    for unit in ancestors(new, &pair.latest().name) {
        all.extend(prerequisites(new, unit).into_iter().map(str::to_owned));
        if old.get(&unit.name).is_some_and(|old| old.order == unit.order) {
            break;
        }
    }
    all
}

/// The pointers that wait for themselves since the change.
pub fn new_cycles(trees: &Trees) -> Vec<(String, String)> {
    let [old, new] = &trees.sides;
    let is_stuck =
        |tree: &Tree, name: &str| tree.get(name).is_some_and(|unit| prerequisites(tree, unit).contains(&name));
    let stuck = new.keys().filter(|name| is_stuck(new, name) && !is_stuck(old, name));
    stuck.map(|name| (name.clone(), "its dependsOn leads back to it, so Flux never applies it".to_owned())).collect()
}

/// Whether an object needs this Namespace or CustomResourceDefinition.
fn is_inside(user: &Document, container: &Document) -> bool {
    let [group, kind, namespace, _] = user.id();
    match container.text("kind") {
        "Namespace" => container.text("metadata.name") == namespace,
        "CustomResourceDefinition" => {
            container.text("spec.group") == group && container.text("spec.names.kind") == kind
        }
        _ => false,
    }
}

/// The units whose dry run fails for a new Namespace or CustomResourceDefinition, which comes from
/// a unit that waits for them.
pub fn late_definitions(parts: &[Part]) -> Vec<Objection> {
    let mut all = Vec::new();
    let old_documents = || parts.iter().flat_map(|part| &part.sides[0].documents);
    for provider in parts.iter().filter(|part| part.is_changed && part.pair.new.is_some()) {
        let unit = provider.pair.latest();
        let mut earlier = earlier_units(provider.pair);
        if provider.pair.old.is_none() {
            earlier.extend(unit.parent.clone());
        }
        let mut own = provider.sides[1].clone();
        super::builder::add_namespace(unit, &mut own);
        for part in parts.iter().filter(|part| part.pair.trees.root == provider.pair.trees.root) {
            let user = part.pair.latest();
            if !earlier.contains(&user.name) || !matches!(user.delivery.tool, Tool::Flux(_) | Tool::Helm(_)) {
                continue;
            }
            for container in &own.documents {
                let Some(object) = part.sides[1].documents.iter().find(|it| is_inside(it, container)) else { continue };
                let others = parts.iter().filter(|other| other.pair.latest().name != unit.name);
                let is_known = old_documents().any(|old| old.title() == container.title() || is_inside(old, container))
                    || others.flat_map(|other| &other.sides[1].documents).any(|it| it.title() == container.title());
                if !is_known {
                    let cause = format!(
                        "{} needs {}, which {} brings only afterwards",
                        object.title(),
                        container.title(),
                        unit.name
                    );
                    all.push(user.doubt("order", cause));
                }
            }
        }
    }
    all
}

/// The health checks that begin to name an object which nothing deploys. `render` renders a unit of
/// the new side, and returns whether that works.
pub fn vain_health_checks(pair: Pair, render: &dyn Fn(&Unit) -> bool) -> Vec<Objection> {
    let checks_of = |unit: Option<&Unit>| match unit.map(|unit| &unit.delivery.tool) {
        Some(Tool::Flux(flux)) => flux.health_checks.clone(),
        Some(Tool::Other | Tool::Helm(_) | Tool::ArgoCd(_)) | None => Vec::new(),
    };
    let [old, new] = &pair.trees.sides;
    let unit = pair.latest();
    let mut all = Vec::new();
    for check in checks_of(pair.new) {
        let has = |unit: &Unit| unit.documents().iter().any(|document| check.is_document(document));
        let is_news = !checks_of(pair.old).contains(&check) || old.values().any(has);
        if !is_news || new.values().any(has) {
            continue;
        }
        let is_pointer = ["HelmRelease", "Kustomization"].contains(&check.kind.as_str());
        let is_below = |other: &Unit| ancestors(new, &other.name).any(|above| above.name == unit.name);
        let mut candidates = new.values().filter(|other| is_below(other) || other.mentions(&check.name));
        if is_pointer || candidates.all(|other| render(other) && !has(other)) {
            let Reference { kind, namespace, name } = &check;
            all.push(
                unit.doubt(
                    "health-check",
                    format!("it waits for the {kind} {namespace}/{name}, which nothing deploys"),
                ),
            );
        }
    }
    all
}
