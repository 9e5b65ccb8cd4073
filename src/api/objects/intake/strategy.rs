//! The steps of an [`Intake`](super::Intake) that differ by kind.

use clustersim_base::KubernetesVersion;
use serde_json::Value;

use super::Check;
use crate::Object;
use crate::validation::{NameRule, dns_subdomain};

/// What an API server does with the documents of a kind (upstream: its `defaults.go`,
/// `strategy.go` and `validation.go`). The functions get documents of the stored version in their
/// normal form, and must accept values of any type.
#[derive(Clone, Copy)]
pub struct Strategy {
    pub name_rule: NameRule,
    /// The path of each field that has a default, and that value as JSON. The defaults of a
    /// workload's template are set for all kinds.
    pub defaults: &'static [(&'static str, &'static str)],
    /// Sets the defaults that depend on other fields.
    pub complete: fn(&mut Value),
    /// Sets the defaults and the parts of the status that only some releases have.
    pub complete_in: fn(KubernetesVersion, &mut Value),
    /// Sets and restores fields in a create, or in an update of the given old document.
    pub prepare: fn(&mut Value, Option<&Value>),
    /// The rules that components rely on when they read the document itself.
    pub essentials: fn(&mut Check),
    /// All other rules. Metadata and the template of a workload are checked for all kinds.
    pub check: fn(&mut Check),
    /// Further rules, mostly for the status. Journals before [`Edition::Third`](crate::Edition) may
    /// break them.
    pub strict: fn(&mut Check),
    /// Replaces the legal values that the type of the kind cannot hold.
    pub simplify: fn(&mut Value),
    /// Completes a REST client's new object, which has its name and uid. The first argument is the
    /// object as it was sent.
    pub finish_create: fn(&Object, &mut Object),
    /// Completes a REST client's new version. The first argument is the old one.
    pub finish_update: fn(&Object, &mut Object),
    pub is_created_with_status: bool,
    /// The fields of the metadata that a write of the status cannot change.
    pub kept_by_status: &'static [&'static str],
    pub other_version: Option<Conversion>,
    /// For a custom kind that components read: the `spec.versions` of its definition.
    pub versions: fn() -> &'static [Value],
}

/// A second version in which a kind is served.
#[derive(Clone, Copy)]
pub struct Conversion {
    pub api_version: &'static str,
    /// Takes what this version cannot express from the second argument, the stored document.
    pub to_stored: fn(&mut Value, &Value),
    pub from_stored: fn(&mut Value),
}

impl Strategy {
    /// For a kind without defaults and rules of its own.
    pub const PLAIN: Strategy = Strategy {
        name_rule: dns_subdomain,
        defaults: &[],
        complete: |_| {},
        complete_in: |_, _| {},
        prepare: |_, _| {},
        essentials: |_| {},
        check: |_| {},
        strict: |_| {},
        simplify: |_| {},
        finish_create: |_, _| {},
        finish_update: |_, _| {},
        is_created_with_status: false,
        kept_by_status: &[],
        other_version: None,
        versions: || &[],
    };

    pub const CUSTOM: Strategy =
        Strategy { kept_by_status: &["labels", "annotations", "finalizers", "ownerReferences"], ..Strategy::PLAIN };
}
