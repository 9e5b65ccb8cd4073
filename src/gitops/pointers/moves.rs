//! The objects that both sides have, and that are deleted on the way: their release is installed
//! anew, or they pass from one application to another.

use clustersim_base::SortedMap;
use clustersim_base::words::some_of;
use clustersim_scenario::custom_kinds::{CustomKinds, qualified_kind};
use clustersim_whatif::change::input::Document;
use clustersim_whatif::change::sync::{Manager, Objection, Replacement};

use super::change::{Pair, Part};
use super::{PointerKind, delivery, dependencies, pointer_kind};

/// Marks the objects of reinstalled releases, and returns the doubts about other moves.
pub fn follow(parts: &mut [Part], kinds: &CustomKinds) -> Vec<Objection> {
    let mut all = Vec::new();
    for position in 0..parts.len() {
        let from = parts[position].pair;
        let Some(old) = from.old else { continue };
        let is_ended = from.new.is_none_or(|new| new.delivery.reinstalls(&old.delivery));
        let leaving = leaving(&parts[position], is_ended);
        let is_uninstalled = is_ended && old.delivery.manager() == Some(Manager::Helm);
        for part in parts.iter_mut().filter(|part| part.pair.trees.root == from.trees.root) {
            let Some(new) = part.pair.new.filter(|new| new.destination == old.destination) else { continue };
            let mut at_risk = Vec::new();
            for document in &mut part.sides[1].documents {
                let Some(is_certain) = leaving.get(&document.id().map(str::to_owned)) else { continue };
                if is_uninstalled
                    && *is_certain
                    && let Some(handling) = &mut document.handling
                {
                    handling.replacement = Replacement::Reinstalled;
                } else if has_state(document, kinds) {
                    at_risk.push(document.title());
                }
            }
            if !at_risk.is_empty() && is_race(from, part.pair) {
                all.push(Objection {
                    summary: format!("{} may delete {}", old.application(), some_of(at_risk.into_iter())),
                    ..old.doubt(
                        "move",
                        format!(
                            "it may prune before {} takes over; turn its pruning off in an earlier commit",
                            new.application()
                        ),
                    )
                });
            }
        }
    }
    all
}

/// The applications that begin to deploy a workload which another one keeps deploying.
pub fn second_owners(parts: &[Part]) -> Vec<Objection> {
    let has = |part: &Part, side: usize, document: &Document| {
        part.sides[side].documents.iter().any(|it| it.id() == document.id())
    };
    let deployed = || parts.iter().filter(|part| part.pair.latest().delivery.manager().is_some());
    let mut all = Vec::new();
    for part in deployed().filter(|part| part.is_changed) {
        let unit = part.pair.latest();
        let is_rival = |other: &&Part| {
            let rival = other.pair.latest();
            other.pair.trees.root == part.pair.trees.root
                && rival.destination == unit.destination
                && rival.application() != unit.application()
        };
        let workloads =
            part.sides[1].documents.iter().filter(|it| it.node.at("spec.template.spec.containers").is_some());
        for workload in workloads.filter(|workload| !has(part, 0, workload)) {
            if let Some(other) =
                deployed().filter(is_rival).find(|other| has(other, 0, workload) && has(other, 1, workload))
            {
                all.push(unit.doubt(
                    "shared",
                    format!("{} deploys {} too", other.pair.latest().application(), workload.title()),
                ));
                break;
            }
        }
    }
    all
}

/// The old objects of a part that its tool may delete, each with whether that is certain.
fn leaving(part: &Part, is_ended: bool) -> SortedMap<[String; 4], bool> {
    let [old, new] = &part.sides;
    let mut all = SortedMap::new();
    for document in old.documents.iter().filter(|it| it.handling.as_ref().is_some_and(|it| it.is_kept == Some(false))) {
        if document.prunes.unwrap_or(is_ended) {
            all.insert(document.id().map(str::to_owned), document.prunes.is_some());
        }
    }
    if !is_ended {
        for document in &new.documents {
            all.remove(&document.id().map(str::to_owned));
        }
    }
    all
}

/// A tool prunes only what still has its own label, so a move is safe if the new owner comes first.
fn is_race(from: Pair, to: Pair) -> bool {
    from.latest().application() != to.latest().application()
        && !dependencies::earlier_units(from).contains(&to.latest().name)
}

/// Whether a short absence of an object ends pods or loses data.
fn has_state(document: &Document, kinds: &CustomKinds) -> bool {
    delivery::has_state(document.text("kind"))
        || kinds.row(&qualified_kind(&document.node)).is_some_and(|row| row.runs_pods(&document.node.to_json()))
        || match pointer_kind(document) {
            Some(PointerKind::Application) => document.node.at("metadata.finalizers").is_some(),
            Some(PointerKind::ApplicationSet | PointerKind::Kustomization | PointerKind::HelmRelease) => true,
            Some(PointerKind::Source) | None => false,
        }
}
