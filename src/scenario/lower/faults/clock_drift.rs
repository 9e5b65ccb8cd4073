use clustersim_base::Duration;
use clustersim_simulator::engine::plan;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file::Places;
use crate::lower::{Lowering, at};

/// Machines whose clocks run fast or slow. All timers (election timeouts, leases, probes) use a
/// clock that only runs forward, as Go's timers do. A *step* of the wall clock (`date`, NTP) would
/// therefore change nothing, and there is no such fault.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClockDrift {
    /// The machines.
    pub on: Places,
    /// Parts per million by which the clock runs fast; negative: slow. 10000 is 1 %, a millisecond
    /// in 100.
    #[schemars(range(min = -500_000, max = 500_000))]
    pub ppm: i64,
}

impl Written for plan::ClockDrift {
    type Form = ClockDrift;

    const ABOUT: &'static str = "\
        Clocks run fast or slow. When the fault ends, each clock keeps the error that it has then.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, clockDrift: { on: { zones: [a] }, ppm: 500 } }"];

    fn lower(form: &ClockDrift, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let hit = scenario.hit(&form.on, &at(path, "on"));
        let ppm = form.ppm;
        if ppm == 0 {
            scenario.error(&at(path, "ppm"), "a drift of 0 ppm has no effect".to_owned(), |error| {
                error.expecting("for example 500 or -500")
            });
        }
        vec![scenario.draft("clock drift of", hit, |on| plan::ClockDrift { on, ppm })]
    }
}
