//! What repetitions of a run have shown about an object, where its chains of causes tell less.

use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::harms::{CONTROLLER_MANAGER, ETCD, SCHEDULER};
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::Time;

use super::facts::Begun;
use super::object::{Led, Topic};
use crate::Report;
use crate::answer::{Harm, cause, sentence};
use crate::origin::Origin;

/// The gravest harm until `at` whose measured cause is not just the beginning of their chain.
pub(super) fn conclusion(report: &Report, topic: &Topic, at: Time) -> Option<String> {
    let answer = report.answer();
    let is_news = |harm: &&Harm| {
        let traced = harm.measure.origin(&report.model);
        let partners = if let Evidence::Measured { partners, .. } = &harm.evidence { &partners[..] } else { &[] };
        let has_part = |origin: Origin| origin == traced || origin == harm.origin || partners.contains(&origin);
        let is_about = match topic {
            Topic::Object(key) => harm.measure.object.as_ref() == Some(key),
            Topic::Fault(number) => has_part(Origin::Fault(*number)),
            Topic::Step(place) => {
                Begun::steps(report.model.record).get(*place).is_some_and(|step| has_part(Origin::Step(step.number)))
            }
            Topic::Etcd => harm.subject == ETCD || matches!(harm.kind, HarmKind::FullSeconds | HarmKind::LeaderChanges),
            Topic::Lease(Led::ControllerManager) => harm.subject == CONTROLLER_MANAGER,
            Topic::Lease(Led::Scheduler) => harm.subject == SCHEDULER,
        };
        is_about && harm.measure.from <= Some(at) && (traced != harm.origin || !partners.is_empty())
    };
    let words = |harm: &Harm| {
        let cause = cause(report, answer, harm).unwrap_or_else(|| "none of the faults and steps".to_owned());
        format!("Repeated runs show why {}: {cause}", sentence(report, harm))
    };
    answer.harms.iter().find(is_news).map(words)
}
