//! The lines that describe an imported cluster.

use clustersim_base::words::{count, line_of};
use clustersim_base::{Order, SortedSet};
use clustersim_objects::{Kind, Phase};
use clustersim_simulator::engine::plan::imported::{Knowledge, Unhealthy};

use super::dump::Dump;
use super::kinds::IMPORTANT;
use super::notes::ImportNotes;
use super::state::ImportState;
use super::times::Clock;

/// What the dump as a whole shows. `complete`: kinds without objects are empty, not absent.
pub fn knowledge(dump: &Dump, complete: bool) -> Knowledge {
    let important = || IMPORTANT.iter().filter_map(|(name, ..)| Kind::from_name(name));
    let is_absent = |kind: &Kind| !complete && !dump.listed.contains(kind) && !dump.incomplete.contains(kind);
    let mut knowledge = Knowledge {
        absent_kinds: important().filter(is_absent).map(|kind| kind.name().to_owned()).collect(),
        incomplete_kinds: important()
            .filter(|kind| dump.incomplete.contains(kind))
            .map(|kind| kind.name().to_owned())
            .collect(),
        skipped_files: dump.skipped.iter().map(|(file, why)| (file.clone(), why.to_string())).collect(),
        node_autoscaler: dump.items.values().find_map(|item| item.signs.node_autoscaler).map(str::to_owned),
        managed_by: dump.items.values().find_map(|item| item.signs.managed_by).map(str::to_owned),
        ..Knowledge::default()
    };
    for ((kind, ..), _) in dump.items.iter().filter(|(_, item)| item.is_not_modelled) {
        *knowledge.not_modelled.entry(kind.clone()).or_default() += 1;
    }
    knowledge
}

/// The custom kinds of the objects that have a pod template, but own nothing that has pods.
pub fn kinds_without_pods(dump: &Dump) -> SortedSet<String> {
    let owners: SortedSet<&String> = dump.items.values().flat_map(|item| &item.owners).collect();
    let lacking = dump.items.iter().filter(|(_, item)| item.has_pod_template && !owners.contains(&item.uid));
    lacking.map(|((kind, ..), _)| kind.clone()).collect()
}

/// The first line counts the cluster; the others say what is unknown or unhealthy.
pub fn lines(state: &ImportState, dump: &Dump, clock: Clock, verbose: bool) -> Vec<String> {
    let known = &state.knowledge;
    let mut lines = vec![format!(
        "{}, {}, {}, as of {}",
        count(state.nodes().count(), "node"),
        count(state.pods().filter(|pod| pod.status.phase == Phase::Running).count(), "running pod"),
        count(state.of_kind(Kind::PodDisruptionBudget).count(), "PodDisruptionBudget"),
        clock.shown()
    )];
    let unhealthy = known.unhealthy.iter().map(|Unhealthy { object, reason }| format!("{object} ({reason})"));
    let cordoned = state.nodes().filter(|node| node.spec.unschedulable).map(|node| &node.meta.name);
    let owners = known.custom_controllers.iter().map(|controller| &controller.owner);
    let (volumes, others): (Vec<_>, Vec<_>) =
        known.assumed.iter().partition(|object| object.kind.starts_with("PersistentVolume"));
    let parts = [
        ("Not in the dump", in_words(&known.absent_kinds)),
        ("Incomplete in the dump", in_words(&known.incomplete_kinds)),
        ("Unhealthy", line_of(unhealthy, verbose)),
        ("Cordoned", line_of(cordoned, verbose)),
        ("Assumed from their pods", line_of(others, verbose)),
        ("Assumed to be bound, and usable on every node", line_of(volumes, verbose)),
        ("Custom controllers (their pods are restored, their rollouts are not modelled)", line_of(owners, verbose)),
        ("Finalizers removed (their controllers are not modelled)", line_of(&known.finalizers_removed, verbose)),
    ];
    lines.extend(parts.iter().filter(|(_, text)| !text.is_empty()).map(|(title, text)| format!("{title}: {text}")));
    lines.extend(not_modelled(known, dump, verbose));
    if clock.is_moved {
        lines.push("All times are 28 years later in the scenario, because its clock begins in 2020".to_owned());
    }
    lines
}

/// The warnings about files that are not used, with one line for each reason.
pub fn unused_files(dump: &Dump, verbose: bool) -> Vec<String> {
    let mut notes = ImportNotes::default();
    dump.skipped.iter().for_each(|(file, why)| notes.add(format!("skipped ({why})"), file));
    [notes.lines(verbose), unused_lines(&dump.unused_files(), verbose)].concat()
}

/// The warnings about files without objects, from their names and reasons. Each reason has one
/// line, which names all its files only if `verbose`.
pub fn unused_lines(files: &[(String, String)], verbose: bool) -> Vec<String> {
    let mut notes = ImportNotes::default();
    files.iter().for_each(|(file, why)| notes.add(format!("not used ({why})"), file));
    notes.lines(verbose)
}

fn in_words(kinds: &[String]) -> String {
    let named = IMPORTANT.iter().filter(|(name, ..)| kinds.iter().any(|kind| kind == name));
    let (webhooks, others): (Vec<&(&str, &str, &str)>, _) =
        named.partition(|(name, ..)| name.ends_with("WebhookConfiguration"));
    let webhooks = if webhooks.len() > 1 { Some("webhooks") } else { webhooks.first().map(|(.., word)| *word) };
    line_of(others.iter().map(|(.., word)| *word).chain(webhooks), true)
}

/// A line for each custom kind, those with pods first, and one for all built-in kinds.
fn not_modelled(known: &Knowledge, dump: &Dump, verbose: bool) -> Vec<String> {
    const MOST: usize = 20;
    let with_template: SortedSet<&String> =
        dump.items.iter().filter(|(_, item)| item.has_pod_template).map(|(id, _)| &id.0).collect();
    let owns_pods = |kind: &str| {
        known.custom_controllers.iter().any(|controller| kind.split('.').next() == Some(&controller.owner.kind))
    };
    let is_workload = |kind: &String| with_template.contains(kind) || owns_pods(kind);
    let is_built_in = |kind: &str| {
        let (name, group) = kind.split_once('.').unwrap_or((kind, ""));
        Kind::from_name(name).is_some_and(|kind| kind.group() == group)
    };
    let (mut others, mut custom): (Vec<_>, Vec<_>) = known.not_modelled.iter().partition(|(kind, _)| is_built_in(kind));
    custom.order_by_key(|(kind, _)| !is_workload(kind));
    if !verbose && custom.len() > MOST {
        others.splice(0..0, custom.split_off(MOST));
    }
    let shown = |(kind, count): &(&String, &u64)| {
        format!("{count} {kind}{}", if is_workload(kind) { " (workload)" } else { "" })
    };
    let rest = (!others.is_empty()).then(|| line_of(others.iter().map(shown), verbose));
    custom.iter().map(shown).chain(rest).map(|text| format!("Not modelled: {text}")).collect()
}
