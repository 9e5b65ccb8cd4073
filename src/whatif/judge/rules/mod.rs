//! The judges that read only the objects before and after the changes.
//!
//! A rule is a function from an [`Edit`] to findings, assumptions, or both. It sees no run and no
//! other finding. The module `examples` of its file has a function of the same name, which gives
//! two sets of manifests and what the rule makes of them.

mod access;
mod addresses;
mod arrival;
mod autoscalers;
pub mod budgets;
pub mod calls;
mod certificates;
pub mod commands;
pub mod custom;
mod custom_rules;
mod edit;
#[cfg(test)]
mod example;
pub mod fields;
mod gateways;
pub mod load;
pub mod masked;
mod newer;
mod next_runs;
pub mod policies;
pub mod ports;
pub mod probes;
pub mod references;
mod removals;
mod routes;
mod selections;
mod services;
mod settings;
mod storage;
pub mod sync;
mod system;

use clustersim_base::Order;
use clustersim_objects::Key;
pub use edit::{Edit, Indexes};

use super::{Class, Explanation, FOR_GOOD, Finding, GivesWay, Risk, Ruling};

#[derive(Clone, Copy)]
pub struct Rule {
    apply: fn(&Edit) -> Ruling,
    #[cfg(test)]
    name: &'static str,
    #[cfg(test)]
    example: fn() -> example::Example,
}

macro_rules! rules {
    ($($module:ident::$rule:ident,)*) => {
        /// All rules. Their order does not matter.
        pub const RULES: &[Rule] = &[$(Rule {
            apply: |edit| $module::$rule(edit).into(),
            #[cfg(test)]
            name: stringify!($module::$rule),
            #[cfg(test)]
            example: $module::examples::$rule,
        },)*];
    };
}

rules! {
    access::accounts,
    access::only_wider,
    arrival::derived_manifests,
    arrival::missing_pods,
    arrival::skipped_files,
    arrival::wrong_namespaces,
    autoscalers::changed_autoscalers,
    budgets::blocking_budgets,
    calls::cut_calls,
    calls::new_cycles,
    certificates::missing_authorities,
    commands::failing_commands,
    custom::misspelled_fields,
    custom::naming_removed,
    custom::unexplained_changes,
    custom_rules::broken_rules,
    fields::assumptions,
    fields::unknown_fields,
    gateways::lost_permissions,
    load::autoscalers,
    load::overloads,
    masked::equal_values,
    masked::unknown_values,
    newer::later_releases,
    next_runs::jobs,
    next_runs::roll_outs,
    policies::later_refusals,
    policies::unknown_standards,
    ports::missing_ports,
    probes::less_patience,
    probes::shorter_timeouts,
    references::missing_references,
    removals::assumptions,
    removals::removed_objects,
    routes::served,
    selections::relabelled,
    services::redirected_services,
    settings::images,
    settings::of_files,
    settings::of_workloads,
    settings::removed_services,
    storage::deleted_claims,
    storage::lucky_attachments,
    storage::refused_growths,
    storage::uses,
    sync::deleted_hooks,
    sync::late_custom_references,
    sync::late_references,
    sync::late_services,
    sync::objections,
    sync::replaced_objects,
    system::reconfigured_components,
}

/// The result is sorted by its contents, so it does not depend on the order of the rules.
pub fn apply(rules: &[Rule], edit: &Edit) -> Ruling {
    let mut rulings = Vec::from_iter(rules.iter().map(|rule| (rule.apply)(edit)));
    // The findings of one rule keep their order.
    rulings.order_by_key(|it| it.findings.first().map(|first| (first.name.risk, first.summary.clone())));
    let mut all = Ruling::default();
    for ruling in rulings {
        all.add(ruling);
    }
    all.assumptions.order();
    all
}

/// The sentence about objects that only programs read.
const ONLY_READ: &str = "no program fails because of the change of {}";

/// A fact that speaks against an assumption, but does not prove harm.
fn doubt(risk: Risk, key: &Key, summary: String, why: impl Into<Explanation>) -> Finding {
    Finding::contradiction(Class::Unknown, risk, key, summary, why)
}

/// A fact from which harm follows.
fn harm(risk: Risk, key: &Key, summary: String, why: impl Into<Explanation>) -> Finding {
    Finding::contradiction(Class::Latent, risk, key, summary, why).affecting(key, &[])
}
