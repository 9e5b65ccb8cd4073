//! A Deployment with the strategy Recreate has no pod between two versions.

use clustersim_objects::kinds::deployment::StrategyKind;

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let strategy = &loss.object?.as_deployment()?.spec.strategy;
    if strategy.kind != StrategyKind::Recreate || !loss.is_rollout() {
        return None;
    }
    let words = format!("the strategy Recreate ends all pods of {} before it starts new ones", loss.name());
    Some(Found::new(words).due_to("strategy", Some("Recreate")))
}
