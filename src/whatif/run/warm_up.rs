//! Keeps the steady cluster before the first change, so that the questions of a survey start from
//! copies of it. A run can't leave its thread, so each thread keeps its own.

use std::cell::RefCell;
use std::sync::Arc;

use clustersim_base::Time;
use clustersim_simulator::engine::plan::memory;
use clustersim_simulator::host::sim::Run;

use super::StepFailure;
use super::motion::Restless;
use super::watch::Watch;

/// A thread keeps one run, and further ones while all need less memory than this, in bytes.
const SPARE_MEMORY: u64 = 256 << 20;

/// Marks experiments that have the same plan, apart from the seed.
#[derive(Clone, Default)]
pub struct SharedPlan(Arc<()>);

impl PartialEq for SharedPlan {
    fn eq(&self, other: &SharedPlan) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// All that a warm-up depends on.
#[derive(PartialEq)]
pub struct WarmUpKey {
    pub plan: SharedPlan,
    pub seed: u64,
    pub is_exact: bool,
}

/// The observations of a warm-up that the rest of the run needs.
#[derive(Clone)]
pub struct Observations {
    pub facts_read: usize,
    pub last_failure: Option<Time>,
    pub last_motion: Time,
    pub was_steady: bool,
    pub refused_base: Option<StepFailure>,
    pub watch: Watch,
    pub restless: Restless,
}

thread_local! {
    static KEPT: RefCell<Vec<(WarmUpKey, Run, Observations)>> = const { RefCell::new(Vec::new()) };
}

pub fn copy(key: &WarmUpKey) -> Option<(Run, Observations)> {
    KEPT.with_borrow(|kept| {
        let (_, run, observations) = kept.iter().find(|(known, ..)| known == key)?;
        Some((run.fork()?, observations.clone()))
    })
}

pub fn keep(key: WarmUpKey, run: &Run, observations: Observations) {
    KEPT.with_borrow_mut(|kept| {
        kept.retain(|(known, ..)| known.plan == key.plan && *known != key);
        kept.truncate((SPARE_MEMORY / memory::estimate(&run.plan).max(1)).saturating_sub(1) as usize);
        kept.extend(run.fork().map(|run| (key, run, observations)));
    });
}
