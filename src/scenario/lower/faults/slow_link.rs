use clustersim_base::Duration;
use clustersim_simulator::engine::plan::{self, Link};
use clustersim_simulator::models::distribution::Distribution;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::{self, Places};
use crate::lower::{Lowering, at};
use crate::units::Probability;

/// Two sets of machines with a bad link between them.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SlowLink {
    /// One side.
    pub from: Places,
    /// The other side. Default: all other machines.
    #[serde(default)]
    pub to: Option<Places>,
    /// Added to the latency of each message, both ways. Default 0s.
    #[serde(default)]
    pub latency: Option<file::Distribution>,
    /// The share of segments that are lost, beside the network's usual loss. TCP sends them again,
    /// so that a connection shows loss as delay. Default 0%.
    #[serde(default)]
    pub loss: Option<Probability>,
}

impl Written for plan::SlowLink {
    type Form = SlowLink;

    const ABOUT: &'static str = "Messages between two sets of machines take longer or are lost.";

    const EXAMPLES: &'static [&'static str] =
        &["{ at: 4m, slowLink: { from: { zones: [a] }, latency: { constant: 9ms }, loss: 1% }}"];

    fn lower(form: &SlowLink, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(&form.from, &at(path, "from"));
        let to = scenario.other_side(&hit.machines, &form.to, path);
        if form.latency.is_none() && form.loss.is_none() {
            scenario
                .error(path, "this fault changes nothing".to_owned(), |error| error.expecting("latency, loss or both"));
        }
        let none = Distribution::Constant(Duration::ZERO);
        let latency = scenario.distribution_or(&form.latency, &at(path, "latency"), none);
        let loss = form.loss.map_or(0.0, |loss| loss.0);
        vec![scenario.draft("slow link of", hit, |from| plan::SlowLink { on: Link { from, to }, latency, loss })]
    }
}
