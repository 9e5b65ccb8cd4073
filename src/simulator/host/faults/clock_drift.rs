use super::{Change, Effect};
use crate::engine::plan::ClockDrift;
use crate::host::sim::SimHost;

/// Does nothing here, because the engine owns the clocks of processes (`Engine::drift`).
impl Effect for ClockDrift {
    fn begin(&self, _host: &mut SimHost, _change: Change<'_>) {}

    fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}
}
