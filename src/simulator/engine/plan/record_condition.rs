//! Expectations that need the finished record, such as the bounds of a metric. The analysis stands
//! above the simulator, so a plan carries the code that judges them.

use std::fmt::Debug;
use std::sync::Arc;

use super::{Plan, Predicate};
use crate::engine::record::Record;

pub trait RecordCondition: Debug + Send + Sync {
    /// Returns whether the condition holds, and a text with the observed value.
    fn judge(&self, record: &Record) -> (bool, String);
}

#[derive(Clone, Debug)]
pub struct SharedCondition(pub Arc<dyn RecordCondition>);

impl PartialEq for SharedCondition {
    fn eq(&self, other: &SharedCondition) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Plan {
    /// Replaces the provisional verdicts of these expectations, if the run has reached its end.
    pub(crate) fn judged(&self, mut record: Record) -> Record {
        for (position, expectation) in self.expectations.iter().enumerate() {
            if let Predicate::OfRecord(condition) = &expectation.predicate
                && record.expectations[position].reached
            {
                let (held, seen) = condition.0.judge(&record);
                record.expectations[position].held = held;
                record.expectations[position].seen = seen.into();
            }
        }
        record
    }
}
