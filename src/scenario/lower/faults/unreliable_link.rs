use clustersim_base::Duration;
use clustersim_simulator::engine::plan::{self, Link, Unreliable};
use clustersim_simulator::models::distribution::Distribution;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::{self, Places};
use crate::lower::{Lowering, at};
use crate::units::Probability;

/// Two sets of machines with an unreliable link between them, both ways. It affects only the
/// messages that etcd members send each other, since these may be lost and reordered (etcd
/// `server/etcdserver/api/rafthttp`: two streams and a pipeline per peer, which drop messages when
/// they are full). Everything else uses streams, which show loss as delay: see `slowLink`. Shares
/// are of messages. A "wonky" rack lost 50 % (Dean, 2008).
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UnreliableLink {
    /// One side.
    pub from: Places,
    /// The other side. Default: all other machines.
    #[serde(default)]
    pub to: Option<Places>,
    /// The share of messages that is lost. Default 0%.
    #[serde(default)]
    pub drop: Option<Probability>,
    /// The share of messages that arrives twice. Default 0%. Proposals that a follower forwards to
    /// the leader never do, since each copy would be a write.
    #[serde(default)]
    pub duplicate: Option<Probability>,
    /// The share of messages that is delayed, so that later messages overtake it. Default 0%.
    #[serde(default)]
    pub reorder: Option<Probability>,
    /// How much later second copies and delayed messages arrive. Default: exponential with a mean
    /// of 20ms.
    #[serde(default)]
    pub delay: Option<file::Distribution>,
}

impl Written for plan::UnreliableLink {
    type Form = UnreliableLink;

    const ABOUT: &'static str =
        "Messages between etcd members on two sets of machines are lost, duplicated or reordered.";

    const EXAMPLES: &'static [&'static str] =
        &["{ at: 4m, for: 1m, unreliableLink: { from: { components: [etcd-1] }, drop: 5% } }"];

    fn lower(form: &UnreliableLink, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(&form.from, &at(path, "from"));
        let to = scenario.other_side(&hit.machines, &form.to, path);
        let share = |share: Option<Probability>| share.map_or(0.0, |share| share.0);
        let (drop, duplicate, reorder) = (share(form.drop), share(form.duplicate), share(form.reorder));
        if drop + duplicate + reorder == 0.0 {
            scenario.error(path, "this fault changes nothing".to_owned(), |error| {
                error.expecting("drop, duplicate or reorder above 0%")
            });
        }
        // 20 ms (our choice): a busy leader sends some hundred messages in this time, and it is far
        // below an election timeout.
        let usual = Distribution::Exponential { mean: Duration::from_millis(20) };
        let late = scenario.distribution_or(&form.delay, &at(path, "delay"), usual);
        let how = Unreliable { drop, duplicate, reorder, late };
        vec![scenario.draft("unreliable link of", hit, |from| plan::UnreliableLink { on: Link { from, to }, how })]
    }
}
