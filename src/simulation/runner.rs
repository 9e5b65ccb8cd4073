//! Runs plans. [`Runner`] is for a run whose causes are shown, and [`simulate`] for one of many.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::audit::Audit;
use clustersim_simulator::host::sim::{self, Progress};

use crate::{Error, causes, policy};

/// The stack of a thread: as much as the main thread has on most systems, because the parsers
/// recurse up to their depth limit.
pub const STACK: usize = 8 << 20;

/// Threads that can each load and simulate a scenario.
pub fn threads(jobs: usize) -> rayon::ThreadPool {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(jobs).stack_size(STACK).build();
    pool.expect("the system gives as many threads as it has cores")
}

/// Runs one plan, and measures the causes of its harms.
#[derive(Clone, Copy, Default)]
pub struct Runner {
    pub options: Options,
    /// How many of the repetitions that measure causes run at a time. `None` measures no causes.
    pub jobs_for_causes: Option<usize>,
    /// Whether to keep the writes of the API servers. The plan must have a cluster.
    pub is_audited: bool,
}

/// The results of [`Runner::run`].
pub struct Finished {
    pub record: Record,
    pub audit: Option<Audit>,
}

impl Runner {
    /// Fails if the run has no results, because its policy failed or its Docker hosts overran.
    pub fn run(self, plan: Plan, progress: &mut dyn FnMut(Progress)) -> Result<Finished, Error> {
        let repeated = self.jobs_for_causes.filter(|_| causes::may_be_needed(&plan)).map(|jobs| (plan.clone(), jobs));
        let (mut record, audit) = if self.is_audited {
            let (record, audit) = sim::Run::new(plan, self.options).audited(progress);
            (record, Some(audit))
        } else {
            (sim::run(plan, self.options, progress), None)
        };
        policy::check_policy(&record)?;
        if let Some(reason) = record.docker.as_ref().and_then(|docker| docker.record.overrun()) {
            return Err(Error::Overrun(reason.to_string()));
        }
        if let Some((plan, jobs)) = repeated {
            record.attributions = causes::measure(&plan, &record, jobs);
        }
        Ok(Finished { record, audit })
    }
}

/// Simulates a run. If the simulator panics, the error has its message: other runs can go on.
pub fn simulate(plan: Plan) -> Result<Record, String> {
    simulate_with(plan, Options::default())
}

/// As [`simulate`], with options.
pub fn simulate_with(plan: Plan, options: Options) -> Result<Record, String> {
    catch_unwind(AssertUnwindSafe(|| sim::run(plan, options, &mut |_| {})))
        .map_err(|words| last_words(&*words).to_owned())
}

fn last_words(words: &(dyn Any + Send)) -> &str {
    let text = words.downcast_ref::<&str>().copied();
    text.or_else(|| words.downcast_ref::<String>().map(String::as_str)).unwrap_or("without a message")
}
