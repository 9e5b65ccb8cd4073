//! Learns from undisturbed runs, and then tries single faults and their combinations.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use clustersim_base::SortedMap;

use super::confirm::Suspect;
use super::difference::Difference;
use super::pool::{Finished, Pool, Settings, both, side_by_side};
use super::reference::{Reference, written_resources};
use super::report::{Finding, Report, Sharing, Standing, Tried};
use super::script::{Fault, Script};
use super::trial::Played;
use super::worker::{Order, Setback, unless_stopped};
use super::{faults, network};

/// The number of undisturbed runs from which the reference is made.
pub const LESSONS: usize = 3;
/// The number of like suspects that are examined. The first may depend on a rare race.
const CANDIDATES: usize = 2;
/// The least silence after which a controller is at rest.
const QUIET: Duration = Duration::from_secs(1);

/// A part of the report that the user gets while the search goes on.
#[derive(Clone, Copy)]
pub enum News {
    UndisturbedRun,
    /// The finding at this position is confirmed.
    Bug(usize),
}

/// Gets the report so far.
pub type Announce<'a> = &'a (dyn Fn(&mut Report, News) + Sync);

/// The report of a running search, which its threads share.
pub struct Results<'a> {
    report: Mutex<Report>,
    pub announce: Announce<'a>,
}

impl Results<'_> {
    pub fn report(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A test whose reference is known.
pub struct Search<'p> {
    pub pool: &'p Pool,
    pub results: &'p Results<'p>,
    /// The order of a run without faults.
    pub order: Order,
    pub reference: Arc<Reference>,
    /// Whether the reference has turned out to be incomplete. No further fault is then tried.
    pub is_void: AtomicBool,
}

/// If the script has faults of clients, only those are tried. A stopped search also has a report.
pub fn shake(script: &Script, pool: &Pool, announce: Announce) -> Result<Report, Setback> {
    let patience = pool.settings.patience;
    let quiet = QUIET.max(patience / 12);
    let results = Results { report: Mutex::new(Report::new(script.name(), patience, quiet)), announce };
    unless_stopped(pool.within_time_limit(|| {
        if let Some(longer) = attempt(script, pool, &results)? {
            *results.report() = Report::new(script.name(), patience, longer.max(quiet));
            attempt(script, pool, &results)?;
        }
        Ok(())
    }))?;
    let mut report = results.report.into_inner().unwrap_or_else(PoisonError::into_inner);
    report.runs = pool.progress().0;
    report.stopped_by = pool.stopped_by();
    report.is_complete = report.stopped_by.is_none();
    Ok(report)
}

/// The silence that is longer than each pause of the controller in a run.
fn quiet_for(run: &Finished) -> Duration {
    QUIET + run.outcome.longest_pause.mul_f64(1.25)
}

/// The first run takes the report's `quiet` for the end of a stage. Returns the silence that it
/// should have waited for, if the controller has gone on later.
fn attempt(script: &Script, pool: &Pool, results: &Results) -> Result<Option<Duration>, Setback> {
    let settings = &pool.settings;
    let mut order = Order {
        script: script.with_faults(&[]),
        seed: script.seed(),
        reference: None,
        quiet: results.report().quiet,
        patience: settings.patience,
        lingers_at: None,
        is_isolated: false,
        webhook_ports: None,
        command: settings.command.clone(),
        ignored: settings.ignored.clone(),
    };
    let mut lessons = learn(pool, &mut order, &mut results.report())?;
    if let Some((position, standing)) = lessons.iter().enumerate().find_map(|(at, run)| Some((at, flaw(run)?))) {
        results.report().findings.push(Finding::new(standing, order.script, lessons.swap_remove(position)));
        return Ok(None);
    }
    let search = Search::new(pool, results, order, &lessons);
    results.report().varying = search.reference.varying();
    results.report().add_undisturbed(&lessons[0], script.account())?;
    (results.announce)(&mut results.report(), News::UndisturbedRun);
    let runs = stages_of(&lessons);
    let disturb = || {
        if script.faults.is_empty() {
            let singles = selected(faults::singles(&runs, &search.reference), settings, &mut results.report());
            search.explore(&singles)
        } else {
            search.repeat(&Vec::from_iter(script.faults.iter().map(|fault| fault.within(runs[0]))))
        }
    };
    let (late, disturbed) = both(|| search.late_difference(), disturb);
    unless_stopped(disturbed)?;
    let Some(late) = late? else { return Ok(None) };
    let longer = search.is_void.load(Relaxed).then(|| quiet_for(&late));
    let mut report = results.report();
    if longer.is_some() {
        report.forget_faults();
    }
    report.findings.push(Finding::new(Standing::NeedsNoFault, search.order.script, late));
    Ok(longer)
}

/// Applies `--only` and `--skip`, and notes in the report how many faults they leave out.
fn selected(mut faults: Vec<Fault>, settings: &Settings, report: &mut Report) -> Vec<Fault> {
    if !settings.only.is_empty() {
        let before = faults.len();
        let unmatched = settings.only.iter().filter(|only| !faults.iter().any(|fault| only.covers(&fault.client)));
        report.unmatched = unmatched.cloned().collect();
        faults.retain(|fault| settings.only.iter().any(|only| only.covers(&fault.client)));
        let written = Vec::from_iter(settings.only.iter().map(|only| only.written.as_str()));
        report.left_out.push((format!("--only {}", written.join(",")), before - faults.len()));
    }
    for skipped in &settings.skipped {
        let before = faults.len();
        faults.retain(|fault| !skipped.covers(&fault.client));
        report.left_out.push((format!("--skip {}", skipped.written), before - faults.len()));
    }
    faults
}

/// Makes the undisturbed runs. The order gets the settings for all further runs.
fn learn(pool: &Pool, order: &mut Order, report: &mut Report) -> Result<Vec<Finished>, Setback> {
    let mut lessons = pool.run_all(1, &|_| order.clone())?;
    let mut needs_own_network = false;
    if may_lack_port(&lessons[0])
        && pool.settings.jobs > 1
        && let Ok(apart) = pool.run_all(1, &|_| Order { is_isolated: true, ..order.clone() })
        && flaw(&apart[0]).is_none()
    {
        lessons = apart;
        needs_own_network = true;
    }
    if flaw(&lessons[0]).is_some() {
        return Ok(lessons);
    }
    let first = &lessons[0].outcome;
    // The usual time of a stage does not count as recovery, even with half of the patience.
    order.patience += 2 * first.longest_wait.saturating_sub(order.quiet);
    order.quiet = quiet_for(&lessons[0]);
    order.webhook_ports = Some(first.webhook_ports.intersection(&first.ports).copied().collect());
    let ways = [Sharing::OneNetwork, Sharing::OwnNetworks, Sharing::OneAtATime];
    let skipped = if pool.settings.jobs == 1 { 2 } else { usize::from(needs_own_network || !first.ports.is_empty()) };
    for sharing in ways.into_iter().skip(skipped) {
        report.sharing = sharing;
        order.is_isolated = sharing == Sharing::OwnNetworks;
        if sharing == Sharing::OneAtATime {
            pool.run_one_at_a_time();
        }
        let others = pool.run_all(LESSONS - 1, &|position| with_other_seed(order, position + 1));
        let is_like_the_first =
            |run: &Finished| flaw(run).is_none() && run.outcome.written() == lessons[0].outcome.written();
        let is_last = sharing == Sharing::OneAtATime || pool.stopped_by().is_some();
        if is_last || others.as_ref().is_ok_and(|runs| runs.iter().all(is_like_the_first)) {
            lessons.extend(others?);
            break;
        }
    }
    Ok(lessons)
}

/// Whether a run may have failed because another program, such as a second search, has one of the
/// controller's ports.
fn may_lack_port(run: &Finished) -> bool {
    let is_taken = || network::open_ports().is_some_and(|open| !open.is_disjoint(&run.outcome.webhook_ports));
    run.outcome.exit.is_some() || (matches!(flaw(run), Some(Standing::Refused)) && is_taken())
}

pub fn with_other_seed(order: &Order, offset: usize) -> Order {
    Order { seed: order.seed ^ offset as u64, ..order.clone() }
}

fn stages_of(runs: &[Finished]) -> Vec<&[Played]> {
    runs.iter().map(|run| &run.outcome.stages[..]).collect()
}

/// Why an undisturbed run can't be a reference.
pub fn flaw(run: &Finished) -> Option<Standing> {
    let first = run.outcome.differences.first();
    if let Some(status) = run.outcome.exit {
        Some(Standing::Ended { status })
    } else if first == Some(&Difference::Down) {
        Some(Standing::SentNothing)
    } else if matches!(first, Some(Difference::Refused { .. })) {
        Some(Standing::Refused)
    } else if matches!(first, Some(Difference::EndlessWrites { .. })) {
        Some(Standing::Restless)
    } else if first.is_some() {
        Some(Standing::FailsUndisturbed)
    } else {
        // Writes at the start don't show that the controller has seen the steps.
        let stages = &run.outcome.stages;
        let first_step = stages.iter().position(|stage| stage.at > stages[0].at).unwrap_or(0);
        let mut writes = stages[first_step..].iter().flat_map(|stage| written_resources(&stage.trace));
        writes.next().is_none().then_some(Standing::WroteNothing)
    }
}

impl<'p> Search<'p> {
    pub fn new(pool: &'p Pool, results: &'p Results<'p>, order: Order, lessons: &[Finished]) -> Search<'p> {
        let reference = Arc::new(Reference::of(&stages_of(lessons)));
        Search {
            pool,
            results,
            order: Order { reference: Some(Arc::clone(&reference)), ..order },
            reference,
            is_void: AtomicBool::new(false),
        }
    }

    fn order_for(&self, faults: &[Fault], patience: Duration) -> Order {
        Order { script: self.order.script.with_faults(faults), patience, ..self.order.clone() }
    }

    /// One run for each set of faults.
    pub fn run(&self, sets: &[Vec<Fault>], patience: Duration) -> Result<Vec<Finished>, Setback> {
        self.pool.run_all(sets.len(), &|position| self.order_for(&sets[position], patience))
    }

    /// The patience of a first look. Only confirmations wait for all of it.
    pub fn short_patience(&self) -> Duration {
        self.order.patience / 2
    }

    /// Lets one undisturbed run wait after each step. Returns one that then has a difference.
    fn late_difference(&self) -> Result<Option<Finished>, Setback> {
        let times = Vec::from_iter([Default::default()].into_iter().chain(self.order.script.step_times()));
        let order =
            |position: usize| Order { lingers_at: Some(times[position]), ..self.order_for(&[], self.short_patience()) };
        let runs = self.pool.run_all(times.len(), &order)?.into_iter();
        let late = runs.filter(|run| !run.outcome.differences.is_empty()).max_by_key(|run| run.outcome.longest_pause);
        self.is_void.store(late.as_ref().is_some_and(|run| run.outcome.longest_pause > self.order.quiet), Relaxed);
        Ok(late)
    }

    /// The first suspects of each kind are examined at once, since that mostly waits.
    fn explore(&self, singles: &[Fault]) -> Result<(), Setback> {
        let mut sets = Vec::from_iter(singles.iter().map(|fault| vec![fault.clone()]));
        sets.extend(faults::combinations(singles, self.order.seed, self.pool.settings.budget));
        self.pool.plan(sets.len());
        self.results.report().unreached = sets.iter().cloned().enumerate().collect();
        let seen: Mutex<SortedMap<Option<String>, usize>> = Mutex::default();
        let is_new = |run: &Finished| {
            let mut seen = seen.lock().unwrap_or_else(PoisonError::into_inner);
            let count = seen.entry(self.signature(run)).or_default();
            *count += 1;
            *count <= CANDIDATES
        };
        let results = side_by_side(sets.len(), self.pool.settings.jobs, &|position| {
            (!self.is_void.load(Relaxed)).then(|| self.try_set(position, &sets[position], &is_new))
        });
        if self.is_void.load(Relaxed) {
            return Ok(());
        }
        let mut suspects = Vec::new();
        for result in results.into_iter().flatten() {
            suspects.extend(unless_stopped(result)?.flatten());
        }
        self.confirm(suspects)
    }

    fn try_set(
        &self,
        position: usize,
        set: &[Fault],
        is_new: &dyn Fn(&Finished) -> bool,
    ) -> Result<Option<Suspect>, Setback> {
        let run = self.pool.run_one(position + 1, &|| self.order_for(set, self.short_patience()))?;
        self.results.report().add_tried(position, Tried::of(set, &run));
        if run.outcome.differences.is_empty() {
            return Ok(None);
        }
        let faults = run.outcome.fired.iter().map(|at| set[*at].within(&run.outcome.stages)).collect();
        let mut suspect = Suspect { faults, run, examined: None };
        if set.len() == 1 && !self.is_void.load(Relaxed) && is_new(&suspect.run) {
            suspect.examined = unless_stopped(self.examine(&suspect))?;
        }
        Ok(Some(suspect))
    }
}
