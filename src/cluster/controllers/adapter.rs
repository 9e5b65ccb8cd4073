//! Connects the manager with one controller. The adapter owns the controller's work queue and
//! workers. It also hides the controller's types behind [`ErasedController`], so the manager can
//! keep all controllers in one list.
//!
//! A worker holds an item from the start of its sync to the end, including the time in which it
//! waits for answers. So two workers never process the same item (client-go
//! `util/workqueue/queue.go`).

use std::any::Any;

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Cause, Duration, Name, Stream, Time};
use clustersim_objects::{Key, Kind, Stored, Uid};
use clustersim_protocol::client::{Cache, Change, Reply, WorkQueue};
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::fact::Fact;
use clustersim_protocol::wire::{ApiError, ObjectEvent, Work};

use super::{
    Answers, Controller, Heartbeats, Items, Requests, SteadyState, SyncAction, SyncResult, WorkItem, rehearsal,
};

/// A command of a controller to the manager. The manager answers each `Send` with
/// [`ErasedController::answer`] and each `Compute` with [`ErasedController::computed`].
#[derive(Clone, Debug)]
pub(super) enum ManagerCommand {
    /// Send a request. `number` is its index among the requests of this worker's current step.
    Send { worker: usize, number: usize, verb: Verb, cause: CommandCause },
    /// Record a fact.
    Record { fact: Fact, cause: CommandCause },
    /// Report an event about an object. `source` is the component that the event names.
    Event { source: Name, event: ObjectEvent },
    /// Simulate work that takes time on the manager's machine.
    Compute { worker: usize, work: Work, cause: Cause },
    /// Report a difference that a [recount](super::Recounts) has found.
    Violation(String),
}

/// The cause of a command: a known fact, or the last fact that was recorded in the same batch of
/// commands.
#[derive(Clone, Copy, Debug)]
pub(super) enum CommandCause {
    Known(Cause),
    LastRecorded,
}

/// A controller with its queue and workers, without its type parameters.
pub(super) trait ErasedController: Any {
    fn boxed_clone(&self) -> Box<dyn ErasedController>;

    /// Plants a bug in the controller, for tests of the checks.
    fn plant(&mut self, planted: Planted);

    /// Makes [recounts](super::Recounts) in every build, and reports differences as commands.
    fn report_recounts(&mut self);

    /// See [`Controller::name`].
    fn name(&self) -> &'static str;

    /// See [`Controller::client`].
    fn client(&self) -> &'static str;

    /// See [`Controller::RATE_FACTORS`].
    fn rate_factors(&self) -> (u64, u64);

    /// See [`Controller::watches`].
    fn watches(&self) -> &[Kind];

    /// See [`Controller::JUDGES_HEARTBEATS`].
    fn judges_heartbeats(&self) -> bool;

    /// See [`Controller::WATCHES_DEFINED_KINDS`].
    fn watches_defined_kinds(&self) -> bool;

    /// See [`Controller::STEADY_STATE`].
    fn steady_state(&self) -> Option<SteadyState>;

    /// The cache is complete: starts the controller's periodic loops. `phases` determines where
    /// they are in their periods, if they have been running for a while.
    fn start(&mut self, now: Time, cache: &Cache, phases: Option<Stream>);

    /// Passes a change to the controller, which queues the items that it affects. Returns whether
    /// there were any.
    fn observe(&mut self, now: Time, change: &Change, cache: &Cache) -> bool;

    /// See [`Controller::heartbeats_changed`]. The deadline may change.
    fn heartbeats_changed(&mut self, now: Time, node: &Name, heartbeats: Heartbeats);

    /// From now on, idle loops leave out their turns ([`Requests::repeat`]).
    fn let_loops_rest(&mut self);

    /// Continues the syncs whose requests have been answered, and gives queued items to idle
    /// workers.
    fn run(&mut self, now: Time, cache: &Cache, commands: &mut Vec<ManagerCommand>);

    /// The answer to a `Send` command.
    fn answer(&mut self, worker: usize, number: usize, result: Result<Reply, ApiError>);

    /// The work of a `Compute` command is done.
    fn computed(&mut self, worker: usize);

    /// When an idle worker will find an item in the queue.
    fn deadline(&self) -> Time;

    /// The writes that `successor`, a new controller of the same type, would send, and for which
    /// this one has queued nothing. See [`rehearsal`].
    fn missed_writes(&self, successor: Box<dyn ErasedController>, now: Time, cache: &Cache) -> Vec<Verb>;

    /// Whether an item is queued or being synced. The missed writes are unknown until none is.
    fn is_busy(&self) -> bool;
}

/// The sync that a busy worker is waiting to continue.
#[derive(Clone)]
struct WaitingSync<C: Controller> {
    item: C::Item,
    cause: Cause,
    /// The UID of the item's object when the sync began.
    uid: Option<Uid>,
    progress: C::Progress,
    answers: Vec<Option<Result<Reply, ApiError>>>,
    /// Number of answers that are still missing, plus one while `work` is not done.
    outstanding: usize,
}

/// Whether the cache or an answer shows another object under the name with which a sync began.
fn is_replaced(key: &Key, uid: &Uid, answers: &Answers, cache: &Cache) -> bool {
    let answered = (0..answers.results.len()).filter_map(|number| answers.object(number));
    let mut versions = cache.get(key).into_iter().chain(answered.filter(|stored| stored.key == *key));
    versions.any(|stored: &Stored| stored.object.meta().uid != *uid)
}

/// Turns what a step of a sync asks for into commands. Returns the number of its requests.
///
/// Like [`enqueue`], this is no method of [`Adapter`], so that controllers share its machine code.
#[inline(never)]
fn pass_on<I>(
    requests: &mut Requests<I>,
    worker: usize,
    cause: Cause,
    event_source: &Name,
    commands: &mut Vec<ManagerCommand>,
) -> usize {
    let mut default = CommandCause::Known(cause);
    let mut number = 0;
    for ask in requests.asks.drain(..) {
        match ask {
            SyncAction::Request(verb, own) => {
                commands.push(ManagerCommand::Send {
                    worker,
                    number,
                    verb,
                    cause: own.map_or(default, CommandCause::Known),
                });
                number += 1;
            }
            SyncAction::Record(fact, own) => {
                commands.push(ManagerCommand::Record { fact, cause: own.map_or(default, CommandCause::Known) });
                default = CommandCause::LastRecorded;
            }
        }
    }
    for event in requests.events.drain(..) {
        commands.push(ManagerCommand::Event { source: event_source.clone(), event });
    }
    commands.extend(requests.recounts.differences.drain(..).map(ManagerCommand::Violation));
    number
}

/// Moves the items that a controller has named into its queue.
#[inline(never)]
fn enqueue<I: WorkItem>(items: &mut Items<I>, queue: &mut WorkQueue<I>, planted: Planted, now: Time, cause: Cause) {
    for (item, delay, own) in items.due.drain(..) {
        let cause = own.unwrap_or(cause);
        if planted.has(Bug::ChangeDuringSyncLost) && delay.nanos() == 0 && queue.is_processing(&item) {
            continue;
        }
        if delay.nanos() == 0 {
            queue.add(item, cause);
        } else {
            queue.add_after(now, item, delay, cause);
        }
    }
}

/// A controller with its queue and workers.
#[derive(Clone)]
pub(super) struct Adapter<C: Controller> {
    controller: C,
    /// See [`Controller::event_source`].
    event_source: Name,
    queue: WorkQueue<C::Item>,
    workers: Vec<Option<WaitingSync<C>>>,
    /// Number of workers that are processing an item.
    busy: usize,
    /// Workers that have received all answers, in order of arrival.
    ready: Vec<usize>,
    items: Items<C::Item>,
    planted: Planted,
    reports_recounts: bool,
    may_loops_rest: bool,
    resting_loop: Option<RestingLoop<C::Item>>,
}

/// A periodic loop that waits for a change, and then goes on with its phase.
#[derive(Clone)]
struct RestingLoop<I> {
    item: I,
    last_turn: Time,
    period: Duration,
    cause: Cause,
}

impl<C: Controller + 'static> Adapter<C> {
    pub(super) fn boxed(controller: C) -> Box<dyn ErasedController> {
        let workers = (0..controller.workers().max(1)).map(|_| None).collect();
        Box::new(Adapter {
            event_source: Name::new(controller.event_source()),
            controller,
            queue: WorkQueue::with_longest_back_off(C::LONGEST_BACK_OFF),
            workers,
            busy: 0,
            ready: Vec::new(),
            items: Items::default(),
            planted: Planted::default(),
            reports_recounts: false,
            may_loops_rest: false,
            resting_loop: None,
        })
    }

    /// Queues the next turn of the loop that rests. Returns whether there is one.
    fn resume_loop(&mut self, now: Time) -> bool {
        let Some(RestingLoop { item, last_turn, period, cause }) = self.resting_loop.take() else { return false };
        let next = now.max(last_turn + period).next_tick(last_turn, period);
        self.queue.add_after(now, item, next.since(now), cause);
        true
    }

    fn enqueue(&mut self, now: Time, cause: Cause) {
        enqueue(&mut self.items, &mut self.queue, self.planted, now, cause);
    }

    /// Handles the result of one step of a sync: passes on its requests, then finishes the item or
    /// lets the worker wait.
    fn finish_step(
        &mut self,
        now: Time,
        worker: usize,
        (item, cause, uid): (C::Item, Cause, Option<Uid>),
        outcome: SyncResult<C::Progress>,
        mut requests: Requests<C::Item>,
        commands: &mut Vec<ManagerCommand>,
    ) {
        let awaiting = matches!(outcome, SyncResult::Await(_));
        assert!(
            awaiting || (requests.sent == 0 && requests.work.is_none()),
            "{} ended the sync of {item:?} without waiting for its {} requests",
            self.controller.name(),
            requests.sent
        );
        let number = pass_on(&mut requests, worker, cause, &self.event_source, commands);
        let mut outstanding = number;
        if let Some(work) = requests.work.take() {
            commands.push(ManagerCommand::Compute { worker, work, cause });
            outstanding += 1;
        }
        match requests.idle_loop.take() {
            Some((item, period)) if self.may_loops_rest => {
                self.resting_loop = Some(RestingLoop { item, last_turn: now, period, cause });
            }
            Some((item, period)) => requests.enqueue_after(item, period),
            None => {}
        }
        std::mem::swap(&mut self.items, &mut requests.items);
        self.enqueue(now, cause);
        match outcome {
            SyncResult::Await(progress) => {
                let answers = (0..number).map(|_| None).collect();
                self.workers[worker] = Some(WaitingSync { item, cause, uid, progress, answers, outstanding });
                if outstanding == 0 {
                    self.ready.push(worker);
                }
                return;
            }
            SyncResult::Done => self.queue.forget(&item),
            SyncResult::Retry => self.queue.add_rate_limited(now, item.clone(), cause),
        }
        self.queue.done(&item);
        self.busy -= 1;
    }

    fn task(&mut self, worker: usize) -> &mut WaitingSync<C> {
        self.workers[worker].as_mut().expect("only a worker with a sync in progress receives answers")
    }

    fn answer_arrived(&mut self, worker: usize) {
        let task = self.task(worker);
        task.outstanding -= 1;
        if task.outstanding == 0 {
            self.ready.push(worker);
        }
    }
}

impl Clone for Box<dyn ErasedController> {
    fn clone(&self) -> Self {
        self.boxed_clone()
    }
}

impl<C: Controller + 'static> ErasedController for Adapter<C> {
    fn boxed_clone(&self) -> Box<dyn ErasedController> {
        Box::new(self.clone())
    }

    fn plant(&mut self, planted: Planted) {
        self.planted = planted;
    }

    fn report_recounts(&mut self) {
        self.reports_recounts = true;
    }

    fn name(&self) -> &'static str {
        self.controller.name()
    }

    fn client(&self) -> &'static str {
        self.controller.client()
    }

    fn rate_factors(&self) -> (u64, u64) {
        C::RATE_FACTORS
    }

    fn watches(&self) -> &[Kind] {
        self.controller.watches()
    }

    fn watches_defined_kinds(&self) -> bool {
        C::WATCHES_DEFINED_KINDS
    }

    fn judges_heartbeats(&self) -> bool {
        C::JUDGES_HEARTBEATS
    }

    fn steady_state(&self) -> Option<SteadyState> {
        C::STEADY_STATE
    }

    fn start(&mut self, now: Time, cache: &Cache, phases: Option<Stream>) {
        self.items.phases = phases;
        self.controller.start(now, cache, &mut self.items);
        self.enqueue(now, Cause::NONE);
    }

    fn observe(&mut self, now: Time, change: &Change, cache: &Cache) -> bool {
        if self.planted.has(Bug::PodDeletionUnseen) && change.kind() == Kind::Pod && change.new.is_none() {
            return false;
        }
        match change.as_replacement() {
            Some(both) => both.iter().for_each(|change| self.controller.items_for(now, change, cache, &mut self.items)),
            None => self.controller.items_for(now, change, cache, &mut self.items),
        }
        let has_items = !self.items.due.is_empty();
        if has_items {
            self.enqueue(now, change.cause);
        }
        self.resume_loop(now) || has_items
    }

    fn heartbeats_changed(&mut self, now: Time, node: &Name, heartbeats: Heartbeats) {
        self.controller.heartbeats_changed(now, node, heartbeats);
        self.resume_loop(now);
    }

    fn let_loops_rest(&mut self) {
        self.may_loops_rest = true;
    }

    fn run(&mut self, now: Time, cache: &Cache, commands: &mut Vec<ManagerCommand>) {
        loop {
            let mut requests =
                Requests { planted: self.planted, may_loops_rest: self.may_loops_rest, ..Requests::default() };
            requests.recounts.are_reported = self.reports_recounts;
            if !self.ready.is_empty() {
                let worker = self.ready.remove(0);
                let task = self.workers[worker].take().expect("a ready worker has a sync to continue");
                let results = task
                    .answers
                    .into_iter()
                    .map(|answer| answer.expect("a ready worker has received all answers"))
                    .collect();
                let answers = Answers { results };
                let outcome = match task.item.object().zip(task.uid.as_ref()) {
                    // What the sync has decided does not apply to the new object. That gets a sync
                    // of its own when the cache shows it.
                    Some((key, uid)) if is_replaced(key, uid, &answers, cache) => SyncResult::Done,
                    _ => self.controller.resume(now, &task.item, task.progress, &answers, cache, &mut requests),
                };
                self.finish_step(now, worker, (task.item, task.cause, task.uid), outcome, requests, commands);
            } else if self.busy < self.workers.len()
                && let Some((item, cause)) = self.queue.pop(now)
            {
                let worker = self
                    .workers
                    .iter()
                    .position(Option::is_none)
                    .expect("a worker is idle when fewer are busy than exist");
                self.busy += 1;
                let outcome = self.controller.reconcile(now, &item, cache, &mut requests);
                let object = item.object().filter(|_| matches!(outcome, SyncResult::Await(_)));
                let uid = object.and_then(|key| cache.get(key)).map(|stored| stored.object.meta().uid.clone());
                self.finish_step(now, worker, (item, cause, uid), outcome, requests, commands);
            } else {
                return;
            }
        }
    }

    fn answer(&mut self, worker: usize, number: usize, result: Result<Reply, ApiError>) {
        self.task(worker).answers[number] = Some(result);
        self.answer_arrived(worker);
    }

    fn computed(&mut self, worker: usize) {
        self.answer_arrived(worker);
    }

    fn deadline(&self) -> Time {
        // While all workers are busy, only an answer can make progress, not a queued item.
        if self.busy < self.workers.len() { self.queue.deadline() } else { Time::NEVER }
    }

    fn missed_writes(&self, successor: Box<dyn ErasedController>, now: Time, cache: &Cache) -> Vec<Verb> {
        // The sync of one item may queue others, as an owner does with its dependents.
        if self.queue.is_busy() {
            return Vec::new();
        }
        let successor: Box<dyn Any> = successor;
        let successor = successor.downcast::<Adapter<C>>().expect("the registry has a fixed order").controller;
        let rests = |item: &C::Item| self.resting_loop.as_ref().is_some_and(|resting| resting.item == *item);
        let is_settled =
            |item: &C::Item| self.queue.contains(item) || rests(item) || self.controller.may_leave(now, item, cache);
        rehearsal::writes(successor, &is_settled, now, cache)
    }

    fn is_busy(&self) -> bool {
        self.queue.is_busy()
    }
}
