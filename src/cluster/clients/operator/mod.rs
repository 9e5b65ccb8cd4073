//! The operator runs the steps of a scenario as a person would with kubectl: apply, delete, scale,
//! set image, patch, rollout restart, taint, cordon, drain (kubernetes/kubectl `pkg/cmd`). It also
//! resizes pods, and adds and replaces nodes ([`Addition`], [`Replacement`]).
//!
//! Each step is a task of its own, and tasks run side by side. A step ends when its command would
//! return: `set image` and `scale` at once, `drain` and `delete` when the pods or objects are gone.
//! A task repeats a request every second while the API server is unavailable. Later steps then wait
//! for it, so that the steps keep their `order`.
//!
//! A drain evicts all pods at once. It retries every 5 s where a PodDisruptionBudget refuses the
//! eviction, and checks every second whether the evicted pods are gone. [`Drain`] decides which
//! pods it evicts. Like kubectl, it leaves a pod that comes to the node after its first look.
//!
//! Invariant: `due` holds each task that has a next time, under that time.

mod add;
pub mod apply;
pub mod drain;
pub mod etcdctl;
mod order;
mod replace;
mod resize;
mod submit;
mod taint;

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Map, Name, Order, SortedSet, Stream, Time};
use clustersim_objects::{Key, Kind, Node, Object, Stored};
use clustersim_protocol::client::{Reply, Session, SessionConfig, SessionOutput};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Propagation, Reason, Scope, Verb};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Detail, StepRole};
use clustersim_protocol::wire::{Actor, Address, ApiError, ClientMessage, Input, MachineOp, Outbox};
use drain::EvictionAnswer;
use order::StepOrder;
use replace::PairTask;
use resize::ResizeStage;

pub use add::Addition;
pub use drain::Drain;
pub use replace::{NodePair, Replacement};
pub use submit::RealWebhooks;
pub use taint::TaintChange;

/// The number in facts about the workload that is applied at the start, which is not a step.
pub const WORKLOAD: u32 = u32::MAX;

/// The description of what applies the workload, at the start or as a step.
pub const APPLY_WORKLOAD: &str = "apply the workload";

/// An action of a person, with its time.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// With [`Time::NEVER`], the step waits for [`Operator::begin`].
    pub at: Time,
    /// `scale deployment/web to 5`
    pub description: Name,
    pub action: Action,
    /// Whether the run may succeed although this step fails or does not end.
    pub may_fail: bool,
    /// Whether the step applies the scenario's workload, and is none of the steps that it lists.
    pub is_workload: bool,
    /// Whether the step is an arrival of a trace. Those come from many users, who don't wait for
    /// each other.
    pub is_arrival: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Apply(Vec<Arc<Object>>),
    Delete {
        key: Key,
        grace_seconds: Option<u64>,
        propagation: Propagation,
    },
    Scale {
        key: Key,
        replicas: u64,
    },
    SetImage {
        key: Key,
        container: Name,
        image: Name,
    },
    /// A strategic merge patch, or an [`Action::resize`].
    Patch {
        key: Key,
        fields: serde_json::Value,
    },
    Cordon {
        node: Name,
    },
    Uncordon {
        node: Name,
    },
    Drain(Drain),
    /// `kubectl rollout restart`
    Restart {
        key: Key,
    },
    Taint(TaintChange),
    ReplaceNodes(Replacement),
    AddNodes(Addition),
    /// A manifest that kubectl refuses, with the reason. The step fails.
    Refused(Name),
}

/// Pause before kubectl retries an eviction that a PodDisruptionBudget refused.
const EVICTION_RETRY: Duration = Duration::from_secs(5);
/// Pause between kubectl's checks whether the drained pods are gone. We also wait this long before
/// we repeat a failed request.
const POLL: Duration = Duration::from_secs(1);

/// For this long, the control plane may still be booting. The operator waits for it with a
/// back-off, as all other clients do.
const BOOT: Duration = Duration::from_secs(10);

/// How far a task has come.
#[derive(Clone, Debug, PartialEq)]
enum Stage {
    /// Reads the object with this index, then creates or updates it.
    Apply {
        nth: usize,
    },
    /// Sends the only request of an action that needs just one.
    Simple,
    /// Waits until the deleted object with this UID is gone (`kubectl delete --wait`, the default).
    DeleteWait {
        uid: Name,
    },
    /// A drain first cordons the node,
    DrainCordon,
    /// then lists its pods, until none of the first list is left,
    DrainList,
    /// and evicts those that it found.
    DrainEvict {
        left: Vec<Key>,
    },
    Resize(ResizeStage),
    /// Reads a Node, then updates its taints.
    Taint,
    /// The numbers of the pairs of nodes whose replacement has begun, and has ended.
    Replace {
        begun: usize,
        ended: usize,
    },
    /// A pair waits for the pause after an earlier one.
    Pause,
    /// Waits until the ordered node is Ready.
    Join,
    /// Returns the machine of a drained node, and deletes its Node.
    Remove,
    /// Orders the machines of further nodes,
    Order,
    /// and waits until the node with this index is Ready.
    JoinAll {
        nth: usize,
    },
    Finished,
}

impl Stage {
    /// Whether the command has yet to make its change. Otherwise it waits for the effects.
    fn is_write(&self) -> bool {
        match self {
            Stage::Apply { .. } | Stage::Simple | Stage::DrainCordon | Stage::Resize(_) | Stage::Taint => true,
            Stage::DeleteWait { .. }
            | Stage::DrainList
            | Stage::DrainEvict { .. }
            | Stage::Replace { .. }
            | Stage::Pause
            | Stage::Join
            | Stage::Remove
            | Stage::Order
            | Stage::JoinAll { .. }
            | Stage::Finished => false,
        }
    }
}

#[derive(Clone)]
struct Task {
    /// The number of the scenario's step; `None` for the workload that is applied at the start,
    /// and for a pair of nodes.
    step: Option<u32>,
    action: Action,
    description: Name,
    role: StepRole,
    stage: Stage,
    /// The fact that records the beginning of the step. It causes everything that the step does.
    cause: Cause,
    has_failed: bool,
    /// Whether it keeps its place among the steps if the API server is away.
    is_ordered: bool,
    /// A request was repeated because its answer was lost. The first one may have taken effect.
    is_repeated: bool,
    /// Why the last write has to be repeated.
    refusal: Option<Box<ApiError>>,
    /// When the task continues; `NEVER` while it waits for answers and once it is finished.
    next: Time,
    /// Number of requests without an answer.
    waiting: usize,
    /// Apply, taint: the object was read, and its create or update was sent.
    written: bool,
    /// Drain: when it fails.
    gives_up: Time,
    /// Drain: the UIDs of the pods in its first list.
    found: Option<SortedSet<Name>>,
    /// Drain: pods whose eviction a budget has refused. Only the first refusal is recorded.
    protected: SortedSet<Key>,
    /// Drain: set if it is a part of the replacement of nodes.
    pair: Option<Box<PairTask>>,
}

impl Task {
    fn new(step: Option<u32>, action: Action, description: Name, at: Time) -> Task {
        let stage = match &action {
            Action::Apply(_) => Stage::Apply { nth: 0 },
            Action::Drain(_) => Stage::DrainCordon,
            Action::Taint(_) => Stage::Taint,
            Action::Patch { .. } if action.is_resize() => Stage::Resize(ResizeStage::Read),
            Action::ReplaceNodes(_) => Stage::Replace { begun: 0, ended: 0 },
            Action::AddNodes(_) => Stage::Order,
            Action::Delete { .. }
            | Action::Restart { .. }
            | Action::Scale { .. }
            | Action::SetImage { .. }
            | Action::Patch { .. }
            | Action::Cordon { .. }
            | Action::Uncordon { .. }
            | Action::Refused(_) => Stage::Simple,
        };
        let gives_up = match &action {
            Action::Drain(Drain { timeout: Some(timeout), .. }) => at + *timeout,
            _ => Time::NEVER,
        };
        Task {
            step,
            role: if matches!(action, Action::Drain(_) | Action::ReplaceNodes(_)) {
                StepRole::Drain
            } else {
                StepRole::Other
            },
            action,
            description,
            stage,
            cause: Cause::NONE,
            has_failed: false,
            is_ordered: false,
            is_repeated: false,
            refusal: None,
            found: None,
            next: at,
            waiting: 0,
            written: false,
            gives_up,
            protected: SortedSet::new(),
            pair: None,
        }
    }
}

/// Identifies the request that an answer belongs to, by the index of its task.
#[derive(Clone, Debug)]
enum Token {
    Task(usize),
    /// Eviction of a pod by a drain.
    Evict(usize, Key),
}

/// The actor that carries out a scenario's steps against one API server.
#[derive(Clone)]
pub struct Operator {
    session: Session<Token>,
    tasks: Vec<Task>,
    /// Indexes of tasks by the time at which they continue. A trace has 100,000 tasks, so no event
    /// may look at all of them.
    due: SortedSet<(Time, usize)>,
    /// The last applied manifest of each object.
    applied: Map<Key, Arc<Object>>,
    order: StepOrder,
    webhooks: RealWebhooks,
    outputs: Vec<SessionOutput<Token>>,
}

impl Operator {
    /// Applies `workload` at `start`, and runs each step at its time.
    pub fn new(server: Address, workload: Vec<Arc<Object>>, steps: Vec<Step>, start: Time, stream: Stream) -> Operator {
        let config =
            SessionConfig { server, limits: vec![(0, 0)], timeout: Duration::from_secs(60), reflect: Vec::new() };
        let mut tasks = Vec::new();
        if !workload.is_empty() {
            let task = Task::new(None, Action::Apply(workload), APPLY_WORKLOAD.into(), start);
            tasks.push(Task { role: StepRole::Workload, is_ordered: true, ..task });
        }
        for (number, step) in steps.into_iter().enumerate() {
            let task = Task::new(Some(number as u32), step.action, step.description, step.at);
            let role = if step.is_workload { StepRole::Workload } else { task.role };
            tasks.push(Task { role, is_ordered: !step.is_arrival, ..task });
        }
        let due = tasks.iter().enumerate().map(|(number, task)| (task.next, number)).collect();
        let session = Session::new(config, stream).for_commands(start + BOOT);
        Operator {
            session,
            tasks,
            due,
            applied: Map::default(),
            order: StepOrder::default(),
            webhooks: RealWebhooks::None,
            outputs: Vec::new(),
        }
    }

    /// Remembers manifests that were applied before the run began.
    pub fn having_applied(mut self, manifests: &[Arc<Object>]) -> Operator {
        self.applied = manifests.iter().map(|object| (object.key(), object.clone())).collect();
        self
    }

    pub fn meeting(mut self, webhooks: RealWebhooks) -> Operator {
        self.webhooks = webhooks;
        self
    }

    /// The failure for which a step is still repeating its write.
    pub fn refusal(&self, step: u32) -> Option<&ApiError> {
        self.tasks.iter().find(|task| task.step == Some(step) && task.stage.is_write())?.refusal.as_deref()
    }

    /// Lets a step without a time begin.
    pub fn begin(&mut self, now: Time, step: u32) {
        let number = self.tasks.iter().position(|task| task.step == Some(step)).expect("the plan has the step");
        self.with_task(number, |operator| operator.tasks[number].next = now);
    }

    /// Continues the tasks whose time has come, in the order of their numbers.
    fn run_due(&mut self, now: Time, out: &mut Outbox) {
        let mut numbers: Vec<usize> = self.due.iter().take_while(|(at, _)| *at <= now).map(|&(_, at)| at).collect();
        numbers.order();
        for number in numbers {
            self.with_task(number, |operator| operator.go_on(now, number, out));
        }
    }

    /// Runs `work`, which may change when this one task continues, and keeps `due` up to date.
    fn with_task(&mut self, number: usize, work: impl FnOnce(&mut Operator)) {
        let before = self.tasks[number].next;
        work(self);
        if !self.tasks[number].stage.is_write() {
            self.order.remove(number);
        }
        let after = self.tasks[number].next;
        if before != after {
            self.due.remove(&(before, number));
            if after != Time::NEVER {
                self.due.insert((after, number));
            }
        }
    }

    /// Sends the requests of the task's current stage.
    fn go_on(&mut self, now: Time, number: usize, out: &mut Outbox) {
        let task = &mut self.tasks[number];
        task.next = Time::NEVER;
        if let Some(step) = task.step.filter(|_| task.cause == Cause::NONE) {
            out.because(Cause::NONE);
            let what = What::StepBegan { step, description: task.description.clone() };
            task.cause = out.record(Fact::new(Subject::Actor(Address::Operator), what).with(Detail::Step(task.role)));
        }
        out.because(task.cause);
        if task.is_ordered && task.stage.is_write() && !self.order.admits(now, number) {
            return;
        }
        if now >= task.gives_up && matches!(task.stage, Stage::DrainList | Stage::DrainEvict { .. }) {
            let Action::Drain(Drain { timeout: Some(timeout), .. }) = &task.action else {
                unreachable!("only a drain gives up")
            };
            let left = match &task.stage {
                Stage::DrainEvict { left } => left.iter().map(Key::name).collect::<Vec<_>>().join(", "),
                _ => "pods that are still terminating".to_owned(),
            };
            let error = ApiError::new(Reason::Timeout, format!("global timeout reached: {timeout} (left: {left})"));
            return self.fail(number, &error, out);
        }
        let pair = task.pair.as_ref().map(|part| &part.pair);
        if let (Stage::Order, Action::AddNodes(addition)) = (&task.stage, &task.action) {
            addition.nodes.iter().for_each(|(node, _)| out.machine(MachineOp::Order(*node, addition.provisioning)));
            (task.stage, task.next) = (Stage::JoinAll { nth: 0 }, now + addition.provisioning);
            return;
        }
        let read_node = |name: &Name| (Verb::Get { key: Key::node(name), fresh: true }, Token::Task(number));
        let verbs: Vec<(Verb, Token)> = match (&task.stage, &task.action) {
            (Stage::Replace { .. }, _) => return self.start_pairs(now, number, out),
            (Stage::Pause, _) => return self.end_pause(now, number, out),
            (Stage::Taint, Action::Taint(change)) => vec![read_node(&change.node)],
            (Stage::Resize(stage), Action::Patch { key, fields }) => {
                Vec::from_iter(stage.request(key, fields).map(|verb| (verb, Token::Task(number))))
            }
            (Stage::Join, _) => pair.iter().map(|pair| read_node(&pair.new_name)).collect(),
            (Stage::JoinAll { nth }, Action::AddNodes(addition)) => {
                addition.nodes.get(*nth).iter().map(|(_, name)| read_node(name)).collect()
            }
            (Stage::Remove, Action::Drain(drain)) => {
                pair.iter().for_each(|pair| out.machine(MachineOp::Return(pair.old)));
                vec![(
                    Verb::Delete { key: Key::node(&drain.node), options: DeleteOptions::default() },
                    Token::Task(number),
                )]
            }
            (Stage::Apply { nth }, Action::Apply(objects)) => match objects.get(*nth) {
                Some(object) => vec![(Verb::Get { key: object.key(), fresh: true }, Token::Task(number))],
                None => Vec::new(),
            },
            (Stage::Simple, Action::Delete { key, grace_seconds, propagation }) => {
                let options = DeleteOptions {
                    grace_period_seconds: *grace_seconds,
                    propagation: *propagation,
                    ..DeleteOptions::default()
                };
                vec![(Verb::Delete { key: key.clone(), options }, Token::Task(number))]
            }
            (Stage::DeleteWait { .. }, Action::Delete { key, .. }) => {
                vec![(Verb::Get { key: key.clone(), fresh: true }, Token::Task(number))]
            }
            (Stage::Simple, Action::Refused(reason)) => {
                let error = ApiError::new(Reason::BadRequest, reason.as_str());
                return self.fail(number, &error, out);
            }
            (Stage::Simple, action) => match patch(action, now) {
                Some((key, patch)) => {
                    let part = if matches!(action, Action::Scale { .. }) { Part::Scale } else { Part::Main };
                    vec![(Verb::Patch { key, patch, part }, Token::Task(number))]
                }
                None => Vec::new(),
            },
            (Stage::DrainCordon, Action::Drain(drain)) => {
                let (key, patch) = cordon(&drain.node, true);
                vec![(Verb::Patch { key, patch, part: Part::Main }, Token::Task(number))]
            }
            (Stage::DrainList, Action::Drain(drain)) => {
                let scope = Scope::on_node(&drain.node);
                vec![(Verb::List { kind: Kind::Pod, scope, fresh: true }, Token::Task(number))]
            }
            (Stage::DrainEvict { left }, Action::Drain(drain)) => {
                left.iter().map(|pod| (drain.request(pod, None), Token::Evict(number, pod.clone()))).collect()
            }
            _ => Vec::new(),
        };
        if verbs.is_empty() {
            self.finish(number, out);
            return;
        }
        self.tasks[number].waiting = verbs.len();
        for (verb, token) in verbs {
            self.session.send(now, 0, verb, token, out);
        }
    }

    fn answered(&mut self, now: Time, token: Token, result: Result<Reply, ApiError>, out: &mut Outbox) {
        let (Token::Task(number) | Token::Evict(number, _)) = token;
        let task = &mut self.tasks[number];
        task.waiting -= 1;
        out.because(task.cause);
        self.order.note_answer(number, result.as_ref().is_err_and(is_passing));
        if let Token::Evict(_, pod) = token {
            self.evicted(now, number, pod, &result, out);
            return;
        }
        // The workload may bring its own webhook, whose pods are still starting. A real one may be
        // down for a while.
        let is_patient = task.role == StepRole::Workload || self.webhooks != RealWebhooks::None;
        let awaits_webhook = |error: &ApiError| error.reason == Reason::WebhookFailed && is_patient;
        if let Err(error) = &result
            && (is_passing(error) || awaits_webhook(error))
        {
            // The write may have succeeded all the same; the next read will show it.
            task.written = false;
            task.is_repeated = true;
            task.refusal = Some(Box::new(error.clone()));
            task.next = now + POLL;
            return;
        }
        match (&task.stage, &task.action, result) {
            (Stage::Apply { nth }, Action::Apply(objects), result) => {
                let object = &objects[*nth];
                let is_submitted = self.webhooks == RealWebhooks::Known
                    && task.role != StepRole::Workload
                    && object.kind().is_custom();
                let verb = match result {
                    Ok(_) | Err(ApiError { reason: Reason::NotFound, .. }) if is_submitted && !task.written => {
                        submit::applying(object, self.applied.get(&object.key()).map(|last| &**last), result.is_ok())
                    }
                    // The read found the object, or found that it doesn't exist.
                    Ok(Reply::Object(live)) if live.key == object.key() && !task.written => {
                        match apply::updated(object, self.applied.get(&live.key).map(|last| &**last), &live) {
                            Some(verb) => verb,
                            None => return self.next_object(now, number, out),
                        }
                    }
                    Err(error) if error.reason == Reason::NotFound && !task.written => {
                        Verb::Create { object: object.clone() }
                    }
                    // The write succeeded. Or the object changed since it was read: read it again.
                    Ok(_) => return self.next_object(now, number, out),
                    Err(error) if matches!(error.reason, Reason::Conflict | Reason::AlreadyExists) => {
                        task.written = false;
                        task.next = now;
                        return;
                    }
                    Err(error) => return self.fail(number, &error, out),
                };
                task.written = true;
                task.waiting += 1;
                self.session.send(now, 0, verb, Token::Task(number), out);
            }
            (Stage::Taint, Action::Taint(change), Ok(Reply::Object(live))) if !task.written => {
                match change.update(&live) {
                    Ok(verb) => {
                        task.written = true;
                        task.waiting += 1;
                        self.session.send(now, 0, verb, Token::Task(number), out);
                    }
                    Err(_) if task.is_repeated => self.finish(number, out),
                    Err(error) => self.fail(number, &error, out),
                }
            }
            (Stage::Taint, _, Err(error)) if error.reason == Reason::Conflict => {
                (task.written, task.next) = (false, now)
            }
            (Stage::Join, _, Ok(Reply::Object(live))) if live.object.as_node().is_some_and(Node::has_joined) => {
                self.continue_pair(now, number, out)
            }
            (Stage::JoinAll { nth }, _, Ok(Reply::Object(live)))
                if live.object.as_node().is_some_and(Node::has_joined) =>
            {
                (task.stage, task.next) = (Stage::JoinAll { nth: nth + 1 }, now)
            }
            (Stage::Join | Stage::JoinAll { .. }, ..) => task.next = now + POLL,
            (Stage::Remove, _, Ok(_) | Err(ApiError { reason: Reason::NotFound, .. })) => {
                self.continue_pair(now, number, out)
            }
            (Stage::Resize(_), _, result) => self.resize_answered(now, number, result, out),
            (Stage::DrainCordon, _, Ok(_)) => {
                task.stage = Stage::DrainList;
                self.go_on(now, number, out);
            }
            (Stage::DrainList, Action::Drain(drain), Ok(Reply::List { items, .. })) => {
                let uid = |stored: &Stored| stored.object.meta().uid.clone();
                let found = task.found.get_or_insert_with(|| items.iter().map(uid).collect());
                let items = Vec::from_iter(items.iter().filter(|stored| found.contains(&uid(stored))));
                let pods = || items.iter().filter_map(|stored| stored.object.as_pod());
                if let Some(refusal) = drain.refusal(pods()) {
                    let needs_force = drain.needing_force(pods());
                    return self.fail_for(number, &ApiError::new(Reason::Forbidden, refusal), needs_force, out);
                }
                let is_deleted = |stored: &&Stored| stored.object.as_pod().is_some_and(|pod| drain.deletes(pod));
                let concerned = || items.iter().copied().filter(is_deleted);
                let is_deleting = |pod: &&Stored| pod.object.meta().is_deleting();
                let left: Vec<Key> = concerned().filter(|pod| !is_deleting(pod)).map(|pod| pod.key.clone()).collect();
                let terminating = concerned().any(|pod| is_deleting(&pod));
                if left.is_empty() && !terminating && task.pair.is_some() {
                    (task.stage, task.next) = (Stage::Remove, now);
                } else if left.is_empty() && !terminating {
                    self.finish(number, out);
                } else if left.is_empty() {
                    task.next = now + POLL;
                } else {
                    task.stage = Stage::DrainEvict { left };
                    self.go_on(now, number, out);
                }
            }
            (Stage::Simple, Action::Delete { .. }, Ok(Reply::Object(live))) => {
                task.stage = Stage::DeleteWait { uid: live.object.meta().uid.clone() };
                task.next = now + POLL;
            }
            (Stage::DeleteWait { uid }, _, Ok(Reply::Object(live))) if live.object.meta().uid == *uid => {
                task.next = now + POLL;
            }
            (Stage::Simple, Action::Delete { .. }, Err(error))
                if error.reason == Reason::NotFound && task.is_repeated =>
            {
                self.finish(number, out);
            }
            (Stage::DeleteWait { .. }, _, Err(error)) if error.reason == Reason::NotFound => self.finish(number, out),
            (_, _, Ok(_)) => self.finish(number, out),
            (_, _, Err(error)) => self.fail(number, &error, out),
        }
    }

    /// Handles the answer to an eviction.
    fn evicted(&mut self, now: Time, number: usize, pod: Key, result: &Result<Reply, ApiError>, out: &mut Outbox) {
        let owner = self.tasks[number].pair.as_ref().map_or(number, |part| part.parent);
        let step = self.tasks[owner].step.expect("a drain is a step, or a part of one");
        let task = &mut self.tasks[number];
        if task.stage == Stage::Finished {
            return;
        }
        let again = match EvictionAnswer::from_result(result) {
            EvictionAnswer::Done => false,
            EvictionAnswer::Protected(error) => {
                if task.protected.insert(pod.clone()) {
                    let (drain, retry) = (&task.description, EVICTION_RETRY.as_secs());
                    let text = format!("{drain}: eviction refused (will retry after {retry}s): {error}").into();
                    let fact = Fact::new(Subject::Object(pod.clone()), What::Decided { text });
                    out.record(fact.with(Detail::Decision(Decision::EvictionRefused { step })));
                }
                true
            }
            EvictionAnswer::Lost => true,
            // kubectl stops at the first error of any other kind.
            EvictionAnswer::Failed(error) => {
                return self.fail(number, &ApiError::new(error.reason, format!("{}: {error}", pod.name())), out);
            }
        };
        if let Stage::DrainEvict { left } = &mut task.stage {
            if !again {
                left.retain(|key| *key != pod);
            }
            if task.waiting == 0 {
                let wait = if left.is_empty() { POLL } else { EVICTION_RETRY };
                if left.is_empty() {
                    task.stage = Stage::DrainList;
                }
                task.next = (now + wait).min(task.gives_up.max(now));
            }
        }
    }

    fn next_object(&mut self, now: Time, number: usize, out: &mut Outbox) {
        let task = &mut self.tasks[number];
        task.written = false;
        if let (Stage::Apply { nth }, Action::Apply(objects)) = (&mut task.stage, &task.action) {
            self.applied.insert(objects[*nth].key(), objects[*nth].clone());
            *nth += 1;
        }
        self.go_on(now, number, out);
    }

    fn finish(&mut self, number: usize, out: &mut Outbox) {
        let task = &mut self.tasks[number];
        task.stage = Stage::Finished;
        task.next = Time::NEVER;
        if let Some(step) = task.step.filter(|_| !task.has_failed) {
            let what = What::StepDone { step, description: task.description.clone() };
            out.record(Fact::new(Subject::Actor(Address::Operator), what).with(Detail::Step(task.role)));
        }
    }

    fn fail(&mut self, number: usize, error: &ApiError, out: &mut Outbox) {
        self.fail_for(number, error, Vec::new(), out);
    }

    /// `needs_force` has the pods that a drain may delete only with `--force`.
    fn fail_for(&mut self, number: usize, error: &ApiError, needs_force: Vec<Key>, out: &mut Outbox) {
        let task = &mut self.tasks[number];
        task.has_failed = true;
        if let Some(part) = &task.pair {
            let (parent, error) =
                (part.parent, ApiError::new(error.reason, format!("{}: {error}", part.pair.drain.node)));
            self.finish(number, out);
            if !self.tasks[parent].has_failed {
                self.fail_for(parent, &error, needs_force, out);
            }
            return;
        }
        let step = task.step.unwrap_or(WORKLOAD);
        let (error, reason) = (format!("{}: {error}", task.description).into(), error.to_string().into());
        let fact = Fact::new(Subject::Actor(Address::Operator), What::StepFailed { step, error });
        out.record(fact.with(Detail::StepFailure { reason, needs_force }));
        // kubectl goes on with the remaining objects of an apply.
        if let Stage::Apply { nth } = &mut task.stage {
            *nth += 1;
            task.written = false;
            task.next = Time::ZERO;
        } else {
            task.stage = Stage::Finished;
            task.next = Time::NEVER;
        }
    }
}

impl Actor for Operator {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        let mut outputs = std::mem::take(&mut self.outputs);
        self.session.step(now, input, out, &mut outputs);
        for output in outputs.drain(..) {
            if let SessionOutput::Answer { token, result, .. } = output {
                let (Token::Task(number) | Token::Evict(number, _)) = token;
                self.with_task(number, |operator| operator.answered(now, token, result, out));
            }
        }
        self.outputs = outputs;
        self.run_due(now, out);
        while let Some(number) = self.order.release() {
            self.with_task(number, |operator| operator.go_on(now, number, out));
        }
    }

    fn deadline(&self) -> Time {
        let next = self.due.first().map_or(Time::NEVER, |(at, _)| *at);
        next.min(self.session.deadline())
    }
}

/// Whether the same request may succeed later: it was lost or not processed, but not refused.
fn is_passing(error: &ApiError) -> bool {
    matches!(
        error.reason,
        Reason::ConnectionLost | Reason::Timeout | Reason::ServiceUnavailable | Reason::InternalError
    )
}

/// The patch of an action that needs only one; `None` for the others.
fn patch(action: &Action, now: Time) -> Option<(Key, Patch)> {
    match action {
        Action::Scale { key, replicas } => {
            Some((key.clone(), Patch::Merge(serde_json::json!({"spec": {"replicas": replicas}}))))
        }
        Action::SetImage { key, container, image } => {
            let containers = serde_json::json!([{"name": container, "image": image}]);
            Some(patch_template(key, serde_json::json!({"spec": {"containers": containers}})))
        }
        Action::Restart { key } => {
            let annotations =
                serde_json::json!({"kubectl.kubernetes.io/restartedAt": now.truncate_to_second().to_rfc3339()});
            Some(patch_template(key, serde_json::json!({"metadata": {"annotations": annotations}})))
        }
        Action::Patch { key, fields } => Some((key.clone(), Patch::Strategic(fields.clone()))),
        Action::Cordon { node } => Some(cordon(node, true)),
        Action::Uncordon { node } => Some(cordon(node, false)),
        Action::Apply(_)
        | Action::Delete { .. }
        | Action::Drain(_)
        | Action::Taint(_)
        | Action::ReplaceNodes(_)
        | Action::AddNodes(_)
        | Action::Refused(_) => None,
    }
}

/// The patch that sets these fields in the pod template of a workload.
fn patch_template(key: &Key, fields: serde_json::Value) -> (Key, Patch) {
    (key.clone(), Patch::Strategic(in_template(key, fields)))
}

/// The fields of a workload whose pod template has these fields.
pub fn in_template(key: &Key, fields: serde_json::Value) -> serde_json::Value {
    let template = key.kind().template_path().into_iter().flat_map(|path| path.split('.').rev());
    template.fold(fields, |inner, field| serde_json::json!({field: inner}))
}

fn cordon(node: &str, unschedulable: bool) -> (Key, Patch) {
    (Key::node(node), Patch::Merge(serde_json::json!({"spec": {"unschedulable": unschedulable}})))
}
