//! Plays the stages of one run.
//!
//! The virtual clock is paused while the controller works or waits for its own timers. It advances
//! when only the cluster has something to do. So a slow machine does not change what the controller
//! sees, and a retry after a minute does not use up the time of an expectation.

mod drifting;
mod outcome;
mod webhooks;

use std::io;
use std::rc::Rc;
use std::time::Duration as WallDuration;

use clustersim_base::{Duration, SortedSet, Time};
use clustersim_protocol::wire::What;
use clustersim_scenario::journal::Entry;
use clustersim_simulator::engine::plan::Mishap;
use clustersim_simulator::engine::record::steps;
pub use outcome::{Outcome, Played};
use serde_json::json;

use super::controller::Controller;
use super::difference::{Comparison, Difference};
use super::drift::Drift;
use super::gap::Gap;
use super::random::Snapshot;
use super::reference::{Expected, written_resources};
use super::script::{Fault, Stage, stages};
use super::state::{NOISE, State};
use super::worker::{Message, Order, tell};
use super::{log, settings};
use crate::Link;
use crate::clock::{WallTime, wall_now};
use crate::control::reach;
use crate::session::troubles::{Act, Point, Trace};
use crate::steady::{CALM, has_ending_pod};

/// The time that the controller gets to react to a change.
const REACTION: WallDuration = WallDuration::from_millis(80);
/// The time after a change in which computing counts as a reaction to it.
const COMPUTATION: WallDuration = WallDuration::from_secs(3);
/// The silence after which the clock skips the long waits of the cluster.
const HESITATION: WallDuration = WallDuration::from_millis(700);
/// The least silence that ends a stage with a fault. It covers the usual first retry.
const AFTERMATH: WallDuration = WallDuration::from_secs(3);
/// How much longer than the patience a stage may last while it is not at rest.
const GRACE: WallDuration = WallDuration::from_secs(10);
/// The least time that a controller gets for its first request.
const START: WallDuration = WallDuration::from_secs(60);
/// The virtual time in which the back-offs of the cluster end.
const RECOVERY: Duration = Duration::from_secs(600);
/// The number of writes without a visible change that make a loop, or of repeated reads.
const LOOP: usize = 10;

/// A point on both clocks.
#[derive(Clone, Copy)]
struct Moment {
    wall: WallTime,
    time: Time,
}

pub struct Trial {
    link: Link,
    order: Rc<Order>,
    controller: Controller,
    state: State,
    outcome: Outcome,
    /// The current stage so far.
    played: Played,
    /// The end of the current stage in the reference.
    expected: Option<Expected>,
    /// The values when the controller last finished a stage.
    before: Snapshot,
    /// The differences from the reference, unless something has changed since they were found.
    differences: Option<Vec<Difference>>,
    written: SortedSet<String>,
    /// The reads since the last start of the controller or of a stage.
    reads: SortedSet<Point>,
    /// For each injected fault, its number in the run and its position in the script.
    injected: Vec<(usize, usize)>,
    is_disturbed: bool,
    /// The last step, or beginning or end of a fault. The patience counts from here.
    impulse: WallTime,
    /// The last impulse, new read, or change of the state.
    change: Moment,
    /// The last impulse, or change by the controller.
    cause: Time,
    /// When the controller was last seen to react.
    busy: WallTime,
    is_active: bool,
    webhooks: webhooks::Waits,
    /// The change by another client that the controller should undo.
    drift: Option<Drift>,
    /// The length of the log at the last impulse, or change by the controller.
    log_mark: u64,
    /// The number of repeated reads since then.
    repeated_reads: usize,
}

fn reaches_next_steps(fault: &Fault, stage: &Stage) -> bool {
    !stage.is_last && fault.covers(stage.until)
}

impl Trial {
    pub fn new(link: Link, order: Rc<Order>, controller: Controller) -> Trial {
        link.change(|session| session.clients.troubles.trace = Some(Trace::new()));
        let now = Moment { wall: wall_now(), time: link.now() };
        Trial {
            written: order.reference.as_ref().map(|it| it.written.clone()).unwrap_or_default(),
            link,
            order,
            controller,
            state: State::default(),
            outcome: Outcome::default(),
            played: Played::default(),
            expected: None,
            before: Snapshot::default(),
            differences: None,
            reads: SortedSet::new(),
            injected: Vec::new(),
            is_disturbed: false,
            impulse: now.wall,
            change: now,
            cause: now.time,
            busy: now.wall,
            is_active: true,
            webhooks: Default::default(),
            drift: None,
            log_mark: 0,
            repeated_reads: 0,
        }
    }

    pub async fn play(mut self) -> io::Result<Outcome> {
        for stage in self.link.change(|session| stages(&session.plan)) {
            let began = self.link.now();
            self.played.at = stage.at;
            self.played.until = stage.until;
            let position = self.outcome.stages.len();
            self.expected = self.order.reference.as_ref().and_then(|it| it.stages.get(position)).cloned();
            self.differences = None;
            if !stage.passes_time {
                self.begin(&stage)?;
            }
            self.outcome.differences = self.settle(&stage).await?;
            let is_unfinished = self.fault_goes_on(&stage);
            if is_unfinished {
                self.outcome.gap_from.get_or_insert(position);
            } else if self.outcome.differences.is_empty() {
                self.remember_values();
                self.outcome.differences = self.restart_between_steps(&stage).await?;
                if self.outcome.differences.is_empty() {
                    self.outcome.differences = self.drift_between_steps(&stage).await?;
                }
            }
            self.end_stage(began);
            let has_caught_up = self.outcome.gap_from.is_some() && !is_unfinished;
            if !self.outcome.differences.is_empty() || self.is_broken() || has_caught_up || self.outcome.has_drifted {
                return Ok(self.outcome);
            }
        }
        self.outcome.ports = self.controller.ports();
        let is_ignored =
            |plural: &String| self.order.ignored.iter().any(|it| it.covers_field(&format!("{plural}/*"), "status"));
        self.outcome.with_status = self.state.kinds_with_status().filter(|plural| !is_ignored(plural)).collect();
        drop(self.controller);
        if let Some(end) = self.link.change(|it| (!it.plan.expectations.is_empty()).then(|| it.planned_end())) {
            _ = reach(&self.link, end, false).await;
        }
        Ok(self.outcome)
    }

    fn begin(&mut self, stage: &Stage) -> io::Result<()> {
        self.begin_downtime(&|fault| fault.covers(stage.at));
        let faults = &self.order.script.faults;
        self.link.change(|session| {
            // A fault whose request has not come must not hit that of another stage.
            for (number, position) in &self.injected {
                let goes_on = self.outcome.fired.contains(position) && faults[*position].covers(stage.at);
                if session.is_active(*number) && !goes_on {
                    session.end_trouble(*number);
                }
            }
            for (position, fault) in faults.iter().enumerate() {
                if (stage.at..stage.until).contains(&fault.at) && fault.client.on.is_some() {
                    self.injected.push((session.run.engine.faults().len(), position));
                    let mut written = json!({ "at": "0s", "client": fault.client });
                    if fault.is_downtime() {
                        // The server only kills. The trial delays the restart.
                        written["client"]["meets"] = json!(Mishap::Kill);
                    }
                    session.inject(written).map_err(|failure| io::Error::other(failure.message))?;
                }
            }
            for step in &stage.steps {
                let description = &session.plan.steps[*step as usize].description;
                self.controller.note(description);
                self.played.steps.push(description.to_string());
                session.feed(Entry::BeginStep(*step));
            }
            io::Result::Ok(())
        })?;
        self.reads.clear();
        self.webhooks.failures_before = self.failed_calls();
        self.is_disturbed = false;
        self.note_impulse();
        Ok(())
    }

    /// Fires the downtimes that need no request and are due. Returns whether there were any.
    fn begin_downtime(&mut self, is_due: &dyn Fn(&Fault) -> bool) -> bool {
        let known = self.outcome.fired.len();
        for (position, fault) in Rc::clone(&self.order).script.faults.iter().enumerate() {
            if fault.begins_at_rest() && is_due(fault) {
                self.fire(position);
            }
        }
        self.outcome.fired.len() > known
    }

    fn fire(&mut self, position: usize) {
        let Err(index) = self.outcome.fired.binary_search(&position) else { return };
        self.outcome.fired.insert(index, position);
        let fault = &self.order.script.faults[position];
        self.controller.note(&fault.to_string());
        if fault.is_downtime() {
            self.controller.hold();
        }
        self.is_disturbed = true;
        self.note_impulse();
    }

    fn remember_values(&mut self) {
        if let Some(reference) = &self.order.reference
            && self.expected.as_ref().is_some_and(|it| it.random.iter().any(|field| field.is_durable))
        {
            self.before = Snapshot::of(&self.state.items(), reference);
        }
    }

    /// Plays a downtime that ends before the next steps. It must change nothing.
    async fn restart_between_steps(&mut self, stage: &Stage) -> io::Result<Vec<Difference>> {
        if !self.begin_downtime(&|fault| fault.at < stage.until && !reaches_next_steps(fault, stage)) {
            return Ok(Vec::new());
        }
        for field in self.expected.iter_mut().flat_map(|it| &mut it.random) {
            field.is_kept = field.is_durable;
        }
        self.settle(stage).await
    }

    /// Whether the next steps begin during a downtime or a stall. They don't while a step waits for
    /// the controller, as a deletion waits for a finalizer.
    fn fault_goes_on(&self, stage: &Stage) -> bool {
        let mut fired = self.outcome.fired.iter().map(|position| &self.order.script.faults[*position]);
        fired.any(|fault| reaches_next_steps(fault, stage))
            && (self.controller.is_held || !self.stalls().is_empty())
            && stage.steps.iter().all(|step| self.has_ended(*step))
    }

    fn has_ended(&self, number: u32) -> bool {
        let is_end = |what: &What| matches!(what, What::StepDone { step, .. } | What::StepFailed { step, .. } if *step == number);
        self.link.inspect(|run| run.engine.recorder.facts().iter().any(|entry| is_end(&entry.fact.what)))
    }

    /// A step that has failed may explain the other differences.
    fn failed_steps(&self, stage: &Stage) -> Vec<Difference> {
        let mut failed = self.link.inspect(|run| steps::failed(&run.plan, run.engine.recorder.facts()));
        failed.retain(|step| !step.may_fail && step.number.is_some_and(|number| stage.steps.contains(&number)));
        failed
            .iter()
            .map(|step| Difference::Failed { what: step.description.to_string(), seen: step.reason.to_string() })
            .collect()
    }

    fn end_stage(&mut self, began: Time) {
        let mut played = std::mem::take(&mut self.played);
        played.length = self.change.time.since(began);
        if self.order.reference.is_none() {
            self.describe_end(&mut played);
            self.note_webhooks();
        }
        self.outcome.longest_wait = self.outcome.longest_wait.max(wall_now() - self.impulse);
        self.outcome.stages.push(played);
    }

    /// Adds what the reference and the report need of an undisturbed stage.
    fn describe_end(&self, played: &mut Played) {
        played.items = self.state.items().into_iter().cloned().collect();
        played.settings = self.link.inspect(|run| settings::read(run, &self.order.ignored));
        played.last_error = log::commonest_error(&self.controller.log_since(self.log_mark));
        played.is_retrying = self.repeated_reads >= LOOP;
        let troubles = &mut self.link.0.session.borrow_mut().clients.troubles;
        played.refused = std::mem::take(&mut troubles.refused);
        if self.outcome.stages.is_empty() && troubles.has_other_client {
            played.set_up = std::mem::take(&mut troubles.of_kubectl);
        }
    }

    /// Waits until the stage is over. Returns the differences that have outlasted the patience.
    async fn settle(&mut self, stage: &Stage) -> io::Result<Vec<Difference>> {
        let planned = self.link.change(|session| session.plan.start) + stage.until;
        let until = if stage.passes_time {
            planned
        } else {
            planned.min(self.link.now() + stage.until.saturating_sub(stage.at))
        };
        let mut recovery_ends = None;
        while !self.is_broken() {
            self.look()?;
            let waited = wall_now() - self.impulse;
            let least = if self.controller.is_working() && !self.awaits_ports() { WallDuration::ZERO } else { START };
            let limit = least.max(self.order.patience + self.order.quiet + GRACE);
            if self.outcome.exit.is_some() && self.order.reference.is_none() {
                return Ok(vec![Difference::Down]);
            } else if waited > limit && !self.end_faults() {
                return Ok(self.last_differences(stage));
            } else if (waited > self.order.patience.mul_f64(0.9) || self.has_delayed_cluster())
                && !self.controller.is_held
                && !self.differences().is_empty()
            {
                recovery_ends.get_or_insert(self.link.now() + RECOVERY);
            }
            if !self.is_busy() {
                if self.is_retry_due(stage) || self.cluster_has_work(stage, until, recovery_ends) {
                    self.advance(stage, until).await;
                    continue;
                } else if self.silence() >= self.order.quiet && self.fault_goes_on(stage) {
                    break;
                } else if self.silence() >= self.order.quiet && !self.end_faults() {
                    if self.is_over(stage) {
                        break;
                    } else if waited > self.order.patience || self.is_refused_for_too_long(stage) {
                        return Ok(self.last_differences(stage));
                    }
                }
            }
            tokio::time::sleep(WallDuration::from_millis(if self.is_active { 20 } else { 100 })).await;
        }
        Ok(Vec::new())
    }

    /// Whether the cluster itself needs time: for a deletion, or for its retries after a webhook
    /// was down.
    fn has_delayed_cluster(&self) -> bool {
        self.controller.is_working() && (self.drift.is_some() || self.failed_calls() > self.webhooks.failures_before)
    }

    fn is_broken(&self) -> bool {
        self.link.0.session.borrow().violation().is_some()
    }

    fn silence(&self) -> WallDuration {
        wall_now() - self.busy
    }

    fn note_change(&mut self) {
        self.change = Moment { wall: wall_now(), time: self.link.now() };
        self.busy = self.change.wall;
        self.differences = None;
        self.played.idle_writes = 0;
    }

    fn note_impulse(&mut self) {
        self.note_change();
        self.impulse = self.change.wall;
        self.note_cause();
    }

    fn note_cause(&mut self) {
        self.cause = self.change.time;
        self.log_mark = self.controller.log_length();
        self.repeated_reads = 0;
    }

    /// Takes in what has happened since the last look.
    fn look(&mut self) -> io::Result<()> {
        let pause =
            if self.controller.is_working() && !self.awaits_ports() { self.silence() } else { WallDuration::ZERO };
        let writes = self.look_at_requests();
        self.played.idle_writes += writes;
        if self.link.inspect(|run| self.state.update(run, &self.order.ignored)) {
            self.note_change();
            if writes > 0 {
                self.note_cause();
                self.outcome.longest_pause = self.outcome.longest_pause.max(pause);
            }
        }
        self.look_at_faults();
        self.look_at_ports();
        if let Some(status) = self.controller.keep_running()? {
            self.outcome.exit = Some(status);
            self.reads.clear();
            self.note_change();
        }
        Ok(())
    }

    /// Returns the number of new writes.
    fn look_at_requests(&mut self) -> usize {
        let mut trace =
            self.link.0.session.borrow_mut().clients.troubles.trace.replace(Trace::new()).unwrap_or_default();
        trace.retain(|(point, _)| !NOISE.contains(&point.resource.as_str()));
        if !self.controller.is_up && trace.iter().any(|(_, act)| !matches!(act, Act::Event(_))) {
            self.controller.is_up = true;
            self.note_start();
            self.await_ports();
        }
        let known_reads = self.reads.len();
        let acts = trace.len();
        trace.retain(|(point, act)| !matches!(act, Act::Read { .. }) || self.reads.insert(point.clone()));
        self.repeated_reads += acts - trace.len();
        if self.reads.len() > known_reads {
            self.change.wall = wall_now();
        }
        let writes = written_resources(&trace).count();
        self.written.extend(written_resources(&trace));
        self.played.trace.extend(trace);
        writes
    }

    /// A slow start does not use up the patience, but a loop of crashes does.
    fn note_start(&mut self) {
        if self.controller.restarts <= self.outcome.fired.len() {
            self.note_impulse();
        }
    }

    fn look_at_faults(&mut self) {
        let struck = self.link.0.session.borrow().clients.troubles.struck.clone();
        for (number, position) in self.injected.clone() {
            if struck.iter().any(|it| it.number == number) {
                self.fire(position);
            } else {
                // The server takes back a conflict that it could not cause.
                self.outcome.fired.retain(|fired| *fired != position);
            }
        }
    }

    /// Whether the controller starts, or reacts to the last change.
    fn is_busy(&mut self) -> bool {
        let since_change = wall_now() - self.change.wall;
        let is_starting = (!self.controller.is_working() || self.awaits_ports()) && !self.controller.is_held;
        let may_react = is_starting || (since_change < COMPUTATION && self.is_active);
        let is_busy =
            since_change < REACTION || (may_react && self.link.0.session.borrow_mut().clock.command.compute());
        if is_busy {
            self.busy = wall_now();
        }
        if self.is_active != (self.silence() < HESITATION / 2) {
            self.is_active = !self.is_active;
            tell(&Message::Active(self.is_active));
        }
        is_busy || is_starting
    }

    fn cluster_has_work(&mut self, stage: &Stage, until: Time, recovery_ends: Option<Time>) -> bool {
        let now = self.link.now();
        // Some clusters never stop changing.
        let latest = until.max(self.cause + CALM + CALM);
        if now < self.change.time.min(latest) + CALM {
            return true;
        } else if self.silence() < HESITATION.min(self.order.quiet) {
            return false;
        } else if stage.passes_time && now < until {
            return true;
        }
        let horizon = match self.expected.as_ref().map(|expected| self.cause + expected.length) {
            None => until,
            Some(usual) if self.differences().is_empty() => usual.min(until),
            Some(usual) if now < usual => return true,
            Some(_) => recovery_ends.unwrap_or(now),
        };
        now < horizon && self.link.change(|session| !session.is_steady() || has_ending_pod(&session.run))
    }

    async fn advance(&mut self, stage: &Stage, until: Time) {
        let now = self.link.now();
        let is_lively = now < self.change.time + Duration::from_secs(1);
        // A broken invariant ends the stage.
        _ = reach(&self.link, now + Duration::from_millis(if is_lively { 250 } else { 1000 }), false).await;
        if stage.passes_time && now < until {
            self.impulse = wall_now();
        }
    }

    /// The numbers of the faults that hold up watches.
    fn stalls(&self) -> Vec<usize> {
        let session = self.link.0.session.borrow();
        let struck = session.clients.troubles.struck.iter().map(|it| it.number);
        struck.filter(|number| session.is_active(*number)).collect()
    }

    /// Ends all stalls and downtimes. Returns whether there were any.
    fn end_faults(&mut self) -> bool {
        let stalls = self.stalls();
        for number in &stalls {
            self.link.0.session.borrow_mut().end_trouble(*number);
        }
        let was_down = std::mem::take(&mut self.controller.is_held);
        if stalls.is_empty() && !was_down {
            return false;
        }
        self.controller.note(if was_down { "the downtime ends" } else { "the stall ends" });
        self.is_disturbed = true;
        self.note_impulse();
        true
    }

    fn is_over(&mut self, stage: &Stage) -> bool {
        if self.refused_step(stage).is_some() {
            return false;
        } else if self.order.reference.is_none() {
            // A finalizer shows that the controller is not done, however long it pauses.
            return !self.state.items().iter().any(|item| item.is_custom && item.held_by().is_some());
        }
        let is_early = self.is_disturbed && self.silence() < AFTERMATH.min(self.order.patience / 4);
        let lingers = self.order.lingers_at == Some(stage.at) && !stage.passes_time;
        !is_early && !lingers && !self.is_looping() && self.differences().is_empty()
    }

    /// Whether the controller writes several times a second, and changes only time stamps.
    fn is_looping(&self) -> bool {
        let seconds = (wall_now() - self.change.wall).as_secs() as usize;
        self.expected.as_ref().is_some_and(|it| it.is_silent) && self.played.idle_writes >= LOOP.max(2 * seconds)
    }

    fn differences(&mut self) -> &[Difference] {
        if let Some(drift) = &self.drift {
            self.differences.get_or_insert_with(|| Vec::from_iter(drift.difference(&self.state.items())));
        } else if self.differences.is_none()
            && let Some((reference, expected)) = self.order.reference.as_deref().zip(self.expected.as_ref())
        {
            let gap = self.outcome.gap_from.map(|first| Gap::new(reference, first, self.outcome.stages.len()));
            let comparison = Comparison { reference, expected, written: &self.written, before: &self.before, gap };
            let mut all = comparison.differences(&self.state.items(), &self.played.trace);
            if all.is_empty() {
                all = settings::differences(
                    &self.link.inspect(|run| settings::read(run, &self.order.ignored)),
                    reference,
                );
            }
            self.differences = Some(all);
        }
        self.differences.as_deref().unwrap_or_default()
    }

    /// The differences when the patience is over.
    fn last_differences(&mut self, stage: &Stage) -> Vec<Difference> {
        let mut all = self.differences().to_vec();
        if !all.is_empty() {
            all.extend(self.failed_steps(stage));
        }
        all.splice(0..0, self.refused_step(stage));
        let mut writes = self.played.trace.iter().filter(|(_, act)| matches!(act, Act::Write { .. }));
        let is_restless = self.silence() < self.order.quiet && writes.clone().count() >= LOOP;
        if !self.controller.is_working() {
            all.insert(0, Difference::Down);
        } else if (is_restless || self.is_looping())
            && let Some((point, _)) = writes.next_back()
        {
            let plural = point.resource.split('/').next().unwrap_or_default();
            let title = format!("{plural}/{}", point.name.as_deref().unwrap_or_default());
            let is_field_known = is_restless && self.state.last_field.starts_with(&title);
            all.push(Difference::EndlessWrites {
                object: if is_field_known { self.state.last_field.clone() } else { title },
            });
        }
        all
    }
}
