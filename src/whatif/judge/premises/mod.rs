//! The assumptions that the inputs can contradict. Each function here has the sentence of one, and
//! the rule that checks it against the dump and the old manifests.

pub mod access;
mod addresses;
pub mod load;
pub mod next_runs;
pub mod routes;
pub mod selections;
pub mod settings;
pub mod storage;

use clustersim_objects::{Key, Object};

use super::{Class, Explanation, Finding, Risk};
use crate::run::ObservedRun;

/// The sentence about objects that only programs read.
const ONLY_READ: &str = "no program fails because of the change of {}";

/// The objects that the changes have created or altered, each with its version before. That of a
/// new object may have another generated name.
pub fn altered<'r>(run: &'r ObservedRun) -> impl Iterator<Item = (&'r Key, Option<&'r Object>, &'r Object)> {
    let predecessor = |key: &Key| {
        let removal = run.experiment.arrival.removals.iter().find(|it| it.successor.as_ref() == Some(key))?;
        run.old(&removal.key)
    };
    run.written.iter().filter_map(move |key| {
        Some((
            key,
            super::masked::restored(run, key).or_else(|| run.old(key)).or_else(|| predecessor(key)),
            run.get(key)?,
        ))
    })
}

/// A fact that speaks against an assumption, but does not prove harm.
fn doubt(risk: Risk, key: &Key, summary: String, why: impl Into<Explanation>) -> Finding {
    Finding::contradiction(Class::Unknown, risk, key, summary, why)
}

/// A fact from which harm follows.
fn harm(risk: Risk, key: &Key, summary: String, why: impl Into<Explanation>) -> Finding {
    Finding::contradiction(Class::Latent, risk, key, summary, why).affecting(key, &[])
}
