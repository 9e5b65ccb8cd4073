//! A rolling update ends old pods before the new ones are ready.

use clustersim_base::words::count;
use clustersim_simulator::engine::record::statuses::max_unavailable;

use super::{Found, Loss};

pub fn find(loss: &Loss) -> Option<Found> {
    let (object, level) = (loss.object?, loss.level?);
    let deployment = object.as_deployment();
    // The only pod of any other workload has no alternative.
    if !loss.is_rollout() || (level.wanted == 1 && deployment.is_none()) {
        return None;
    }
    let most = max_unavailable(object, level.wanted).min(level.missing());
    if most == 0 {
        return None;
    }
    let found = Found::new(if level.wanted == 1 {
        format!("the rollout ends the only pod of {} before another one is ready", loss.name())
    } else {
        let pods = count(most as usize, "pod");
        format!("the rollout of {} takes up to {pods} at a time, and asks no PodDisruptionBudget", loss.name())
    });
    let Some(deployment) = deployment else { return Some(found) };
    let written = deployment.spec.strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref());
    Some(found.due_to("maxUnavailable", written))
}
