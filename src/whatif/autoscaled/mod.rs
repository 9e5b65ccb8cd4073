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

pub(crate) mod alone;
pub(crate) mod fleet;
mod no_node;
pub(crate) mod pools;
mod unknown;
pub(crate) mod watch;
mod words;

use clustersim_simulator::engine::plan::Plan;
pub use fleet::{Fleet, FleetChange, Machine, Moved, Staying};
pub use unknown::{assumptions, name_assumptions};
pub(crate) use words::signed;

/// Whether a node autoscaler is simulated that has something to scale.
pub fn is_autoscaled(plan: &Plan) -> bool {
    plan.cloud.as_ref().is_some_and(|cloud| {
        cloud.autoscalers.pools.is_some() || cloud.autoscalers.groups.as_ref().is_some_and(|it| !it.groups.is_empty())
    })
}
