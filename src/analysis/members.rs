//! The one rule for a workload that has lost some of its pods. Replicas exist so that some can be
//! lost: a PodDisruptionBudget says how many, and the members of a StatefulSet may need a majority.

use clustersim_objects::image_reference::repository;
use clustersim_objects::kinds::stateful_set::{POD_INDEX_LABEL, POD_NAME_LABEL};
use clustersim_objects::{Object, Service};

use crate::levels::Level;

/// The annotation of a workload with the word of its user, or of its kind's row.
pub const NEEDS_MAJORITY: &str = "clustersim.io/needs-majority";

/// Images whose members stop without a majority, whatever a budget allows.
pub const VOTING: [&str; 8] =
    ["cockroach", "consul", "cp-zookeeper", "etcd", "mariadb-galera", "percona-xtradb-cluster", "rqlite", "zookeeper"];
/// Images in which only the members with one of these roles vote. Charts name a StatefulSet after
/// its role.
const VOTING_BY_ROLE: [&str; 2] = ["elasticsearch", "opensearch"];
const VOTING_ROLES: [&str; 2] = ["manager", "master"];
/// Images of which each replica does all the work.
const INDEPENDENT: [&str; 2] = ["alertmanager", "prometheus"];

/// How the pods of a workload depend on each other.
#[derive(Clone, Copy)]
pub(crate) enum Members {
    /// They have no identity, and share the load.
    None,
    Independent,
    Voting,
    Unknown,
}

impl Members {
    pub(crate) fn of(workload: &Object) -> Members {
        let has_voting_role = VOTING_ROLES.iter().any(|role| workload.meta().name.contains(role));
        match workload.meta().annotation(NEEDS_MAJORITY) {
            Some(word) if word.eq_ignore_ascii_case("false") => Members::Independent,
            Some(_) => Members::Voting,
            None if !workload.kind().has_stable_identity() => Members::None,
            None if runs_any_of(workload, &VOTING) => Members::Voting,
            None if has_voting_role && runs_any_of(workload, &VOTING_BY_ROLE) => Members::Voting,
            None if runs_any_of(workload, &INDEPENDENT) => Members::Independent,
            None => Members::Unknown,
        }
    }
}

/// The pods that a workload has left.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Remainder {
    /// They are within its PodDisruptionBudget. A StatefulSet without one has its majority.
    Enough(Level),
    TooFew(Level),
    Minority(Level),
}

impl Remainder {
    /// `keeps_budget` is `None` without a budget.
    pub(crate) fn new(level: Level, members: Members, keeps_budget: Option<bool>) -> Remainder {
        let has_majority = 2 * level.ready > level.wanted;
        let (suffices, is_minority) = match members {
            Members::None => (keeps_budget == Some(true), false),
            Members::Independent => (keeps_budget != Some(false), false),
            Members::Unknown => (keeps_budget.unwrap_or(has_majority), level.wanted >= 3 && !has_majority),
            Members::Voting => (has_majority && keeps_budget != Some(false), !has_majority),
        };
        if suffices {
            Remainder::Enough(level)
        } else if is_minority {
            Remainder::Minority(level)
        } else {
            Remainder::TooFew(level)
        }
    }
}

/// What the rule says about the pods that a workload has lacked in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Margin {
    /// Whether disruptions have taken pods, and have always left enough. That is no harm.
    pub is_enough: bool,
    pub has_lost_majority: bool,
    /// `None` if it ends with all its pods, or with none.
    pub at_end: Option<Remainder>,
}

/// Whether a Service is the address of one member of a StatefulSet, and only within the cluster. It
/// then has that member's ordinal in its name, and its clients know the other members. A Service
/// such as `db-primary` has no alternative.
pub(crate) fn selects_one_member(service: &Service) -> bool {
    let mut members =
        service.spec.selector.iter().filter(|it| [POD_NAME_LABEL, POD_INDEX_LABEL].contains(&it.0.as_str()));
    let Some(ordinal) = members.next().and_then(|(_, member)| member.rsplit('-').next()) else { return false };
    service.spec.kind == "ClusterIP" && service.meta.name.split('-').any(|part| part == ordinal)
}

/// Whether a container of a workload has an image with one of these names, from any registry.
pub fn runs_any_of(workload: &Object, names: &[&str]) -> bool {
    let mut containers = workload.pod_spec().into_iter().flat_map(|spec| &spec.containers);
    containers.any(|it| repository(&it.image).rsplit('/').next().is_some_and(|name| names.contains(&name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_service_with_the_ordinal_of_its_member_is_one_of_several() {
        for (name, label, member, kind, expected) in [
            ("queue-0", POD_NAME_LABEL, "queue-0", "ClusterIP", true),
            ("kafka-2-internal", POD_INDEX_LABEL, "2", "ClusterIP", true),
            ("db-primary", POD_NAME_LABEL, "db-0", "ClusterIP", false),
            ("queue-0", POD_NAME_LABEL, "queue-0", "LoadBalancer", false),
            ("queue-0", "app", "queue-0", "ClusterIP", false),
        ] {
            let spec = serde_json::json!({ "type": kind, "selector": { label: member } });
            let service = serde_json::from_value(serde_json::json!({ "metadata": { "name": name }, "spec": spec }));
            assert_eq!(selects_one_member(&service.unwrap()), expected, "{name} {label} {kind}");
        }
    }

    #[test]
    fn a_budget_decides_unless_the_members_are_known_to_vote() {
        use Remainder::{Enough, Minority, TooFew};
        let check = |ready, wanted, members, keeps_budget, expected: fn(Level) -> Remainder| {
            let level = Level { ready, wanted, ..Level::default() };
            assert_eq!(Remainder::new(level, members, keeps_budget), expected(level));
        };
        check(2, 3, Members::Unknown, None, Enough);
        check(2, 3, Members::None, None, TooFew);
        check(2, 3, Members::Unknown, Some(false), TooFew);
        check(1, 2, Members::Unknown, None, TooFew);
        check(2, 4, Members::Unknown, None, Minority);
        check(1, 3, Members::Unknown, Some(false), Minority);
        check(1, 3, Members::Unknown, Some(true), Enough);
        check(1, 3, Members::Voting, Some(true), Minority);
        check(1, 2, Members::Voting, None, Minority);
        check(1, 3, Members::Independent, None, Enough);
        check(1, 3, Members::Independent, Some(false), TooFew);
    }
}
