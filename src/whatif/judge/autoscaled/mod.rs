//! The part of an answer that is about node autoscalers.
//!
//! | module | job |
//! | --- | --- |
//! | `watch` | follows the autoscalers during a run, until they have settled |
//! | `alone` | what they do without a change, for which the change is not blamed |
//! | `fleet`, `words` | the nodes that come and go, their cost, and the pods that move |
//! | `no_node` | why a Pending pod gets no node |
//! | `pools` | `--consolidate`, and the findings about changed NodePools |
//! | `unknown` | what a dump does not tell about them |

mod no_node;
pub(crate) mod pools;
mod unknown;

pub use crate::run::fleet::{Fleet, FleetChange, Machine, Moved, Staying};
use clustersim_simulator::engine::plan::Plan;
pub use unknown::{assumptions, name_assumptions};

/// Whether a node autoscaler is simulated that has something to scale.
pub fn is_autoscaled(plan: &Plan) -> bool {
    plan.cloud.as_ref().is_some_and(|cloud| {
        cloud.autoscalers.pools.is_some() || cloud.autoscalers.groups.as_ref().is_some_and(|it| !it.groups.is_empty())
    })
}
