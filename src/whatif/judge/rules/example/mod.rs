//! The example of a rule: two sets of manifests, and what the rule must report about the change.
//!
//! | module | job |
//! | --- | --- |
//! | `manifests` | the manifests that several examples share |
//! | `loaded` | turns an example into an [`Edit`](super::Edit), without a simulation |
//! | `tests` | checks each rule against its example |

mod loaded;
mod manifests;
mod tests;

pub use manifests::*;

use crate::change::experiment::Gap;
use crate::change::sync::{Objection, Replacement};
use crate::judge::Class;

/// A change of manifests, with all findings and assumptions that one rule must give for it.
///
/// By default, the old manifests are the base of the question, and there is no dump. No controller
/// runs, so a manifest must state each `status` that the rule reads.
#[derive(Clone, Default)]
pub struct Example {
    /// One YAML document for each object.
    old: Vec<String>,
    new: Vec<String>,
    dump: Option<Dump>,
    prunes: Option<bool>,
    scenario: Option<&'static str>,
    gaps: Vec<Gap>,
    has_application: bool,
    delivery: Delivery,
    findings: Vec<(Class, String)>,
    assumptions: Vec<String>,
}

/// How a dump differs from the old manifests.
#[derive(Clone, Default)]
struct Dump {
    masked_values: Vec<&'static str>,
    absent_kinds: Vec<&'static str>,
}

/// The parts of a change that its manifests don't show.
#[derive(Clone, Default)]
struct Delivery {
    skipped_files: Vec<&'static str>,
    objections: Vec<Objection>,
    replacement: Option<Replacement>,
}

impl Example {
    /// Begins with new manifests that equal the old ones.
    pub fn new(manifests: &[&str]) -> Example {
        let old = Vec::from_iter(manifests.iter().map(ToString::to_string));
        Example { new: old.clone(), old, ..Example::default() }
    }

    /// Replaces a string that occurs exactly once in the new manifests.
    #[track_caller]
    pub fn replacing(mut self, from: &str, to: &str) -> Example {
        let count: usize = self.new.iter().map(|manifest| manifest.matches(from).count()).sum();
        assert_eq!(count, 1, "the manifests must have {from:?} exactly once");
        for manifest in &mut self.new {
            *manifest = manifest.replace(from, to);
        }
        self
    }

    pub fn adding(mut self, manifest: &str) -> Example {
        self.new.push(manifest.to_owned());
        self
    }

    #[track_caller]
    pub fn removing(mut self, manifest: &str) -> Example {
        let position = self.new.iter().position(|it| it == manifest).expect("only a given manifest can be removed");
        self.new.remove(position);
        self
    }

    /// Adds `--prune`.
    pub fn pruning(self) -> Example {
        Example { prunes: Some(true), ..self }
    }

    /// Adds fields to the scenario of the cluster. They are given as YAML.
    pub fn with_scenario(self, fields: &'static str) -> Example {
        Example { scenario: Some(fields), ..self }
    }

    /// Puts the old objects into a dump. The question then has no base.
    pub fn in_dump(mut self) -> Example {
        self.dump.get_or_insert_default();
        self
    }

    /// Uses a dump in which the import has masked this value.
    pub fn in_dump_masking(mut self, value: &'static str) -> Example {
        self.dump.get_or_insert_default().masked_values.push(value);
        self
    }

    /// Uses a dump whose export has left out this kind.
    pub fn in_dump_without(mut self, kind: &'static str) -> Example {
        self.dump.get_or_insert_default().absent_kinds.push(kind);
        self
    }

    /// Adds pods that the cluster around the old manifests lacks.
    pub fn with_gap(mut self, gap: Gap) -> Example {
        self.gaps.push(gap);
        self
    }

    /// Adds a file to the change that can't be read.
    pub fn skipping(mut self, file: &'static str) -> Example {
        self.delivery.skipped_files.push(file);
        self
    }

    pub fn with_objection(mut self, objection: Objection) -> Example {
        self.delivery.objections.push(objection);
        self
    }

    /// Lets one Application of Argo CD deploy all manifests, in their sync waves.
    pub fn synced(self) -> Example {
        Example { has_application: true, ..self }
    }

    /// Lets Argo CD delete each object, and create it again.
    pub fn synced_by_force(mut self) -> Example {
        self.delivery.replacement = Some(Replacement::Forced);
        self.synced()
    }

    /// Expects a finding of this name that makes the verdict unsure.
    pub fn finds(self, name: &str) -> Example {
        self.finds_as(Class::Unknown, name)
    }

    /// Expects a finding of this class and name.
    pub fn finds_as(mut self, class: Class, name: &str) -> Example {
        self.findings.push((class, name.to_owned()));
        self
    }

    /// Expects an assumption with this sentence.
    pub fn assumes(mut self, sentence: &str) -> Example {
        self.assumptions.push(sentence.to_owned());
        self
    }

    /// The same cluster, to which the old manifests are applied again.
    fn unchanged(self) -> Example {
        Example { new: self.old.clone(), delivery: Delivery::default(), ..self }
    }
}
