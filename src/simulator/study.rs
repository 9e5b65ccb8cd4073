//! Runs the scheduler alone, without actors, a host or time. The record contains only the results
//! of the study.

use crate::engine::plan::{Expectation, Plan, Predicate, Study};
use crate::engine::record::{Counts, Record, Results, ScenarioInfo, Verdict};

/// Places all pods of the trace.
pub fn simulate(plan: &Plan, study: &Study) -> Record {
    let (results, digest) = study.run(plan.seed);
    plan.judged(Record {
        scenario: ScenarioInfo {
            name: plan.name.clone(),
            description: plan.description.clone(),
            seed: plan.seed,
            start: plan.start,
            end: plan.start,
            ..ScenarioInfo::default()
        },
        expectations: plan.expectations.iter().map(|expectation| judge(expectation, &results)).collect(),
        counts: Counts { events: results.placements.len() as u64, ..Counts::default() },
        digest,
        trace_digest: digest,
        study: Some(results),
        ..Record::default()
    })
}

fn judge(expectation: &Expectation, results: &Results) -> Verdict {
    let (held, seen) = match expectation.predicate {
        Predicate::GpuAllocation { arrived, at_least, at_most } => {
            let columns = &results.curve.columns;
            let seen = match arrived {
                Some(arrived) => columns.get(arrived).and_then(|column| column.allocation),
                None => columns.iter().rev().find_map(|column| column.allocation),
            };
            match seen {
                // `seen` is in hundredths of a per cent, and the bounds are in thousandths of the
                // whole.
                Some(seen) => {
                    let held = at_least.is_none_or(|least| u64::from(seen) >= least * 10)
                        && at_most.is_none_or(|most| u64::from(seen) <= most * 10);
                    (held, format!("{}.{:02} % of the GPUs in use", seen / 100, seen % 100))
                }
                None => (false, "the trace ended before it reached this load".to_owned()),
            }
        }
        _ => (false, "there is no cluster".to_owned()),
    };
    Verdict {
        description: expectation.description.clone(),
        held,
        reached: true,
        seen: seen.into(),
        formerly: Default::default(),
    }
}
