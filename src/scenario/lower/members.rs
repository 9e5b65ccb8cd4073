//! The expectation that a workload ends with enough pods, by the analysis's rule for members.

use std::sync::Arc;

use clustersim_analysis::Analysis;
use clustersim_analysis::difference::Course;
use clustersim_analysis::members::Remainder;
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::Predicate;
use clustersim_simulator::engine::plan::record_condition::{RecordCondition, SharedCondition};
use clustersim_simulator::engine::record::Record;

use super::Lowering;
use crate::file;

#[derive(Debug)]
struct EnoughMembers(Key);

impl Lowering<'_> {
    pub(super) fn enough_members(
        &mut self,
        written: &file::Expectation,
        workload: Key,
        path: &str,
    ) -> Option<Predicate> {
        if written.at_end != Some(true) {
            let message = "only the end of a run shows which pods don't return".to_owned();
            self.error(&format!("{path}.available.maySparePods"), message, |error| error.expecting("\"atEnd\": true"));
            return None;
        }
        Some(Predicate::OfRecord(SharedCondition(Arc::new(EnoughMembers(workload)))))
    }
}

impl RecordCondition for EnoughMembers {
    fn judge(&self, record: &Record) -> (bool, String) {
        let course = Course::new(&Analysis::new(record), record.scenario.start);
        let Some(level) = course.gauges.get(&self.0).map(|gauge| gauge.last()) else {
            return (false, "it does not exist".to_owned());
        };
        let waiting = record.ending.waiting.iter().find(|group| group.workload.as_ref() == Some(&self.0));
        let is_spared = matches!(course.margin(&self.0).at_end, Some(Remainder::Enough(_)));
        let why = waiting.filter(|group| !group.reason.is_empty()).map(|group| format!(": {}", group.reason));
        let seen = format!("{} of {} pods ready{}", level.ready, level.wanted, why.unwrap_or_default());
        (is_spared || (level.missing() == 0 && waiting.is_none()), seen)
    }
}
