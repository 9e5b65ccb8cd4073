use super::{Change, Effect};
use crate::engine::plan::MetricsDown;
use crate::host::sim::SimHost;

/// HorizontalPodAutoscalers look ahead to decide how long they can sleep, so their controller gets
/// the times of this fault with the plan: see `engine/plan/metrics.rs`.
impl Effect for MetricsDown {
    fn begin(&self, _host: &mut SimHost, _change: Change<'_>) {}

    fn end(&self, _host: &mut SimHost, _change: Change<'_>) {}
}
