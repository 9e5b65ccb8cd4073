//! Puts the warnings about a scenario into a few lines: what matters most comes first, and similar
//! ones share a line.

use clustersim_base::words::plain_count;
use clustersim_base::{Order, SortedMap};
use clustersim_manifest::{Concern, Warning};

use super::Loaded;

/// Up to this many warnings of a kind are shown one by one.
const FEW: usize = 2;

/// If there are more lines than this, stored kinds and fields without effect share one.
const LINES: usize = 3;

/// The number of names in a line.
const NAMED: usize = 10;

/// The lines for a terminal, in the order of [`Concern::rank`]: workloads that don't exist in the
/// simulation first, fields without effect last, then the assumptions. With `verbose`, each warning
/// gets a line.
pub fn lines(loaded: &Loaded, verbose: bool) -> Vec<String> {
    let mut warnings: Vec<&Warning> = loaded.warnings.iter().collect();
    warnings.order_by_key(|warning| warning.concern.rank());
    let mut lines = by_concern(&warnings, loaded.partly_modelled, verbose);
    let count = |is_meant: fn(&Concern) -> bool| warnings.iter().filter(|warning| is_meant(&warning.concern)).count();
    let (kinds, fields) = (count(|it| matches!(it, Concern::StoredKind(_))), count(|it| matches!(it, Concern::Field)));
    if !verbose && lines.len() > LINES && kinds > 0 && fields > 0 {
        lines = by_concern(&warnings[..warnings.len() - kinds - fields], loaded.partly_modelled, false);
        let counts = [(kinds, "built-in kind"), (fields, "field"), (loaded.partly_modelled, "object")];
        let [kinds, fields, objects] = counts.map(|(count, noun)| plain_count(count, noun));
        lines.push(format!("{kinds} and {fields} in {objects} have no effect: --verbose lists them"));
    }
    lines.extend(loaded.assumptions.iter().map(ToString::to_string));
    lines
}

/// The lines for sorted warnings.
fn by_concern(warnings: &[&Warning], objects: usize, verbose: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for similar in warnings.chunk_by(|one, other| one.concern.rank() == other.concern.rank()) {
        if verbose || similar.len() <= FEW {
            lines.extend(similar.iter().map(ToString::to_string));
        } else {
            lines.extend(together(similar, objects));
        }
    }
    lines
}

/// One line for several warnings of a kind, if one can say it all. `objects`: the number of objects
/// with fields that have no effect.
fn together(similar: &[&Warning], objects: usize) -> Vec<String> {
    let count = similar.len();
    vec![match similar[0].concern {
        Concern::Workload(_) => {
            format!("{count} kinds have no simulated behaviour, their pods don't exist: {}", names(similar))
        }
        Concern::CustomKind(_) | Concern::StoredKind(_) => {
            format!("{count} kinds have no simulated behaviour, their objects are only stored: {}", names(similar))
        }
        Concern::Selector(_) => format!("{count} selectors match no pod of the scenario: {}", names(similar)),
        Concern::Undecided(_) | Concern::Mistake | Concern::RepeatedKey | Concern::Denied | Concern::Other => {
            return without_repeats(similar);
        }
        Concern::Field => {
            let objects = plain_count(objects, "object");
            format!("{count} fields in {objects} have no effect: --verbose lists them")
        }
    }]
}

/// The names of the kinds or objects that the warnings are about.
fn names(similar: &[&Warning]) -> String {
    let name = |warning: &&Warning| match &warning.concern {
        Concern::Workload(name) | Concern::CustomKind(name) | Concern::Selector(name) | Concern::StoredKind(name) => {
            Some(name.clone())
        }
        Concern::Undecided(_)
        | Concern::Mistake
        | Concern::RepeatedKey
        | Concern::Denied
        | Concern::Other
        | Concern::Field => None,
    };
    let mut names: Vec<String> = similar.iter().take(NAMED).filter_map(name).collect();
    if similar.len() > NAMED {
        names.push(format!("{} more", similar.len() - NAMED));
    }
    names.join(", ")
}

/// Shows warnings with the same message only once.
fn without_repeats(warnings: &[&Warning]) -> Vec<String> {
    let mut count: SortedMap<&str, usize> = SortedMap::new();
    for warning in warnings {
        *count.entry(&warning.message).or_default() += 1;
    }
    let mut lines = Vec::new();
    for warning in warnings {
        match count.remove(warning.message.as_str()) {
            None => {}
            Some(1) => lines.push(warning.to_string()),
            Some(more) => lines.push(format!("{warning} (and {} more like this)", more - 1)),
        }
    }
    lines
}
