//! The fault `partition`. An API server that is cut off from etcd, or from all nodes, is taken out
//! of its load balancer.

use clustersim_base::Duration;
use clustersim_simulator::engine::plan::{self, Link};
use clustersim_simulator::models::distribution::Distribution;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::{self, Places};
use crate::lower::{Lowering, at};

/// Two sets of machines between which nothing passes.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Partition {
    /// One side.
    pub from: Places,
    /// The other side. Default: all other machines.
    #[serde(default)]
    pub to: Option<Places>,
    /// Only messages from `from` to `to` are lost. Default false.
    #[serde(default)]
    pub one_way: bool,
    /// The machines of `from` also lose all image registries and mirrors. Default false: these are
    /// outside the cluster, and both sides reach them.
    #[serde(default)]
    pub registries: bool,
    /// The partition begins and ends again and again while the fault lasts, at times that are drawn
    /// from the seed. Default: it lasts as long as the fault.
    #[serde(default)]
    pub flap: Option<Flap>,
}

/// How long a flapping partition holds, and how long it is away. It begins with holding.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Flap {
    /// How long nothing passes, each time.
    pub down: file::Distribution,
    /// How long everything passes, each time.
    pub up: file::Distribution,
}

impl Written for plan::Partition {
    type Form = Partition;

    const ABOUT: &'static str = "Nothing passes between two sets of machines.";

    const EXAMPLES: &'static [&'static str] = &[
        "{ at: 4m, for: 90s, partition: { from: { zones: [a] }, oneWay: true } }",
        "{ at: 4m, partition: { ..., flap: { down: { constant: 2s }, up: ... } } }",
    ];

    fn lower(form: &Partition, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(&form.from, &at(path, "from"));
        let to = scenario.other_side(&hit.machines, &form.to, path);
        let rest = form.to.as_ref().map_or("the rest".to_owned(), |places| scenario.shown(places, &to));
        let flap = form.flap.as_ref().map(|flap| lower_flap(flap, &at(path, "flap"), scenario));
        let what = if flap.is_some() { "flapping partition of" } else { "partition of" };
        let (one_way, registries) = (form.one_way, form.registries);
        let mut draft =
            scenario.draft(what, hit, |from| plan::Partition { on: Link { from, to }, one_way, registries, flap });
        let arrow = if one_way { "to" } else { "from" };
        draft.whom = format!("{} {arrow} {rest}", draft.whom);
        if registries {
            draft.whom.push_str(" and the registries");
        }
        vec![draft]
    }
}

fn lower_flap(flap: &Flap, path: &str, scenario: &mut Lowering<'_>) -> plan::Flap {
    let down = scenario.distribution(&flap.down, &at(path, "down"));
    let up = scenario.distribution(&flap.up, &at(path, "up"));
    for (field, length) in [("down", &down), ("up", &up)] {
        if *length == Distribution::Constant(Duration::ZERO) {
            scenario.error(&at(path, field), "0s is too short".to_owned(), |error| error.expecting("more than 0s"));
        }
    }
    plan::Flap { down, up }
}
