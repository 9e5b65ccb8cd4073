//! Runs a plan in the simulator and returns the record.

use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_scheduler::extensions::Extensions;
use clustersim_scheduler::external::RunStart;

use super::SimHost;
use super::served::adapter::Adapter;
use super::trace_end::TraceEnd;
use super::world::{self, Beside};
use crate::engine::plan::{FaultPlan, Initial, NodePlan, Plan, PlanKind};
use crate::engine::record::audit::Audit;
use crate::engine::record::{Counts, ImageLog, Inventory, NodeInfo, Record, ScenarioInfo, UnfinishedStep};
use crate::engine::record::{ending, gpu_milli, steps, whole_gpus};
use crate::engine::run::{Course, Gate, Sleepers};
use crate::engine::{Cluster, Engine, Options};
use crate::host::prepare;

const SECOND: Duration = Duration::from_secs(1);

/// The progress of a run.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// Virtual time since the start.
    pub elapsed: Duration,
    pub events: u64,
}

/// Simulates the plan and returns its record. `progress` is called once per simulated second. A run
/// of more than an hour leaves out the seconds in which nothing happens.
///
/// If an invariant is violated, the run stops, and [`Record::violations`] describes the violation.
pub fn run(plan: Plan, options: Options, progress: &mut dyn FnMut(Progress)) -> Record {
    run_up_to(u64::MAX, plan, options, progress)
}

/// Like [`run`], but a cluster stops early once it has had more than `most_events`.
pub fn run_up_to(most_events: u64, plan: Plan, options: Options, progress: &mut dyn FnMut(Progress)) -> Record {
    match plan.kind() {
        PlanKind::Study(study) => return crate::study::simulate(&plan, study),
        PlanKind::Docker(docker) => return crate::docker::simulate(&plan, docker),
        PlanKind::SchedulerAlone(delays) => return super::scheduler_alone::simulate(plan, delays, progress),
        PlanKind::Cluster => {}
    }
    let mut run = Run::new(plan, options);
    run.let_sleep(Course::AsPlanned);
    run.run_to_end(most_events, progress);
    run.finish()
}

/// Like [`run`], with further plugins in the scheduler. The record names them.
///
/// # Panics
///
/// If the plan has no cluster, and so no scheduler that runs plugins.
pub fn run_with(
    mut plan: Plan,
    options: Options,
    extensions: Extensions,
    progress: &mut dyn FnMut(Progress),
) -> Record {
    assert!(!plan.schedulers.is_empty(), "plugins need a scenario with a \"cluster\"");
    let names = extensions.names().join(", ");
    plan.timings.scheduler.extensions = extensions;
    let mut record = run(plan, options, progress);
    if !names.is_empty() {
        record.assumptions.push(format!("the scheduler had plugins that the scenario lacks: {names}").into());
    }
    record
}

/// A run that can be paused and inspected at any instant. It simulates every heartbeat, unless
/// [`Run::let_sleep`] is called.
pub struct Run {
    pub plan: Arc<Plan>,
    pub engine: Engine<Cluster, SimHost>,
    /// How many recorded inputs of a served run have been repeated.
    pub(super) replayed: usize,
    /// Passes them instead, if another version has recorded them.
    pub(super) adapter: Option<Box<Adapter>>,
    pub(super) beside: Option<Box<Beside>>,
    /// Set if the run has ended because its trace got no further.
    stuck_trace: Option<UnfinishedStep>,
}

impl Run {
    pub fn new(mut plan: Plan, options: Options) -> Run {
        let options = Options { exact: options.exact || plan.is_exact, ..options };
        let (outside, service_ips) = prepare::prepare(&mut plan);
        if !options.exact {
            super::requests::counted::separate_draws(&mut plan);
        }
        plan.timings.scheduler.external =
            plan.external_policy.as_ref().map(|_| RunStart { at: plan.start, seed: plan.seed });
        let plan = Arc::new(plan);
        let mut cluster = Cluster::new(plan.clone(), &service_ips);
        cluster.keep_databases();
        cluster.reports_recounts = options.check_full;
        cluster.checks.controllers.validates_writes = options.check_full;
        let places = cluster.places(outside);
        let mut host = SimHost::new(plan.clone(), &places);
        host.workloads.given_usage = cluster.given_usage.clone();
        cluster.given_usage.hits().assumes_all = plan.images.has_usual_figures;
        let preloaded = match (&plan.imported, plan.initial) {
            (Some(imported), _) => super::imported::preload(&plan, imported, &mut host),
            (None, Initial::Empty) => Vec::new(),
            (None, Initial::Running) => {
                let (stored, refused) = super::initial::preload(&plan, &mut host);
                cluster.refused_at_start = refused;
                stored
            }
        };
        let starts: Vec<_> = places.iter().map(|(address, _)| (*address, plan.begins(*address))).collect();
        let faults = plan.faults.clone();
        let mut engine = Engine::new(cluster, host, &starts, plan.start, plan.seed, faults, options);
        engine.gate = Gate::new(plan.start, &plan.timings.kubelet);
        engine.actors.introduce(&mut engine.recorder);
        engine.plan_loads(&plan);
        let pods = plan.workload.iter().map(|object| object.pods()).sum::<u64>() as usize;
        engine.recorder.reserve(preloaded.len(), pods.saturating_sub(preloaded.len()) + plan.steps.len());
        engine.preload(&preloaded);
        engine.host.preload_network(&preloaded, &service_ips);
        engine.host.start_balancers(plan.start, &mut engine.queue);
        // Builds push their images without a request from any actor.
        engine.host.arm_registry(&mut engine.queue);
        engine.host.check_first_containers(&mut engine.queue);
        engine.host.begin_first_api_clients(&mut engine.queue);
        let adapter = plan.served.as_ref().and_then(Adapter::new).map(Box::new);
        engine.host.start_first_shells(&mut engine.queue);
        Run { beside: Beside::new(&plan), plan, engine, replayed: 0, adapter, stuck_trace: None }
    }

    /// A copy that goes on as this run would. `None` for a served run, and for one with faults, an
    /// external policy, or commands that run along.
    ///
    /// All copies share the usage that such commands cause later. So only one may go on at a time,
    /// and no further copy is made once one has caused any.
    // The caller's crate compiles an inline function. Optimising the clones of all actors here
    // would take a fifth of this crate's build.
    #[inline]
    pub fn fork(&self) -> Option<Run> {
        let host = &self.engine.host;
        let is_plain = self.plan.served.is_none()
            && self.plan.external_policy.is_none()
            && self.beside.is_none()
            && self.plan.faults.is_empty();
        if !is_plain || !host.shells.are_untouched() || !host.workloads.given_usage.is_empty() {
            return None;
        }
        Some(Run {
            plan: Arc::clone(&self.plan),
            engine: self.engine.clone(),
            replayed: 0,
            adapter: None,
            beside: None,
            stuck_trace: None,
        })
    }

    /// Simulates the whole run like [`run`], and collects the writes to the API.
    pub fn audited(mut self, progress: &mut dyn FnMut(Progress)) -> (Record, Audit) {
        let initial = self.engine.actors.observer().objects().values().cloned().collect();
        self.engine.audit = Some(Audit::new(initial));
        self.let_sleep(Course::AsPlanned);
        self.run_to_end(u64::MAX, progress);
        let audit = self.engine.audit.take().unwrap_or_default();
        (self.finish(), audit)
    }

    /// Lets the routines sleep whose outcome is known, unless the options forbid it. Call this
    /// before the first event.
    pub fn let_sleep(&mut self, course: Course) {
        let sleepers = Sleepers::of(&self.plan, self.engine.options(), course);
        self.engine.let_sleep(sleepers);
        if sleepers.is_long {
            self.engine.host.count_long_spans();
        }
    }

    /// Lets a fault begin now that the plan does not have. It does not end.
    pub fn add_fault(&mut self, fault: FaultPlan) {
        self.engine.add_fault(fault);
    }

    /// Lets a step of the plan begin now. Its own time must be [`Time::NEVER`].
    pub fn begin_step(&mut self, step: u32) {
        let now = self.engine.now();
        self.engine.actors.operator().expect("the operator starts with the run").begin(now, step);
        self.engine.rearm(clustersim_protocol::wire::Address::Operator);
    }

    /// While `keeps` is true, the autoscalers only add nodes. The run must have begun.
    pub fn keep_nodes(&mut self, keeps: bool) {
        let now = self.engine.now();
        self.engine.actors.keep_nodes(keeps, now);
        self.engine.rearm(clustersim_protocol::wire::Address::Autoscaler);
    }

    /// All nodes that the run has had or that its steps will bring, in the order of their ids.
    pub fn nodes(&self) -> impl Iterator<Item = &NodePlan> {
        self.engine.actors.cloud.table.nodes()
    }

    pub fn end(&self) -> Time {
        self.plan.start + self.plan.length()
    }

    /// Runs to the end, or to a broken invariant.
    fn run_to_end(&mut self, most_events: u64, progress: &mut dyn FnMut(Progress)) {
        let (mut at, end) = (self.plan.start, self.end());
        let mut trace = TraceEnd::of(&self.plan);
        while at < end && self.engine.recorder.violations.is_empty() && self.engine.events() <= most_events {
            at += SECOND;
            if trace.is_none() {
                at = at.max(self.engine.next_event().min(end).next_tick(self.plan.start, SECOND));
            }
            at = at.min(end);
            self.run_until(at);
            progress(Progress { elapsed: at.since(self.plan.start), events: self.engine.events() });
            if let Some(trace) = &mut trace
                && trace.is_reached(at, self.engine.recorder.facts())
            {
                return self.end_with_trace(at, trace.unfinished(&self.plan));
            }
        }
    }

    /// Makes `now` the planned end of a run without a duration.
    pub(super) fn end_with_trace(&mut self, now: Time, stuck: Option<UnfinishedStep>) {
        self.engine.actors.expectations.end_at(now);
        self.stuck_trace = stuck;
    }

    /// Returns the record of everything that has happened so far.
    pub fn finish(self) -> Record {
        let now = self.engine.now();
        self.finish_with(now, &|_| {})
    }

    /// `amend` changes the record before the expectations about its metrics are judged.
    pub(super) fn finish_with(self, now: Time, amend: &dyn Fn(&mut Record)) -> Record {
        let Run { plan, mut engine, adapter, beside, stuck_trace, .. } = self;
        engine.check_stalls();
        let unanswered = engine.actors.note_overdue_requests(now);
        engine.end_requests();
        let held_at_boot = engine.actors.expectations.held_at_boot();
        let expectations = engine.actors.finish(now, &mut engine.recorder);
        let violations = std::mem::take(&mut engine.recorder.violations);
        let unfinished = steps::unfinished(&plan, now, engine.actors.observer(), &engine.recorder);
        let images = engine.host.registry.take_log(now);
        let mut failed_steps = steps::failed(&plan, engine.recorder.facts());
        failed_steps.extend(failed_pushes(&images));
        let events = engine.recorder.event_objects.all();
        let unreached = engine.host.unreached_hosts();
        let mut ending = ending::of(now, engine.actors.observer(), engine.recorder.facts(), events, unreached);
        ending.unanswered = unanswered;
        ending.held_removals = engine.actors.held_removals();
        ending.denied_calls = engine.host.denied_calls(now, engine.actors.observer(), &engine.recorder);
        ending.response_times = engine.actors.response_times();
        ending.api_requests = engine.actors.api_requests();
        ending.largest_pods = engine.host.starvations.largest_pods.clone();
        ending.overloads = engine.host.overloads.values().cloned().collect();
        (ending.throttles, ending.held_at_boot) = (engine.actors.throttles(), held_at_boot);
        let whereabouts = engine.whereabouts();
        let skipped_writes = engine.skipped_writes();
        let mut record = Record {
            scenario: scenario_info(&plan, &engine.actors, now),
            inventory: Inventory::collect(&plan, engine.actors.observer()),
            expectations,
            unfinished,
            failed_steps,
            assumptions: engine.host.unknown_capacities(now),
            ending,
            images,
            objects: engine.actors.observer().settings(),
            counts: Counts {
                events: engine.events(),
                messages: engine.messages(),
                revisions: engine.actors.revision().0 + skipped_writes,
                counted_renewals: skipped_writes,
            },
            trace_digest: engine.trace_digest(),
            failed_checks: violations.iter().map(|breach| breach.check.into()).collect(),
            violations: violations.into_iter().map(|what| format!("{what} ({whereabouts})").into()).collect(),
            ..Record::default()
        };
        record.assumptions.extend(engine.host.assumption_of_starvation());
        record.assumptions.extend(plan.assumption_about_api(engine.faults()));
        record.assumptions.extend(adapter.iter().flat_map(|adapter| adapter.doubts()));
        record
            .assumptions
            .extend(plan.cloud.iter().flat_map(|cloud| engine.recorder.ledger.assumptions(cloud)).cloned());
        record.assumptions.extend(plan.unknowns.assumptions.iter().cloned());
        record.assumptions.extend(engine.host.assumptions_of_shells());
        if plan.steps.iter().any(|step| step.action.is_resize()) {
            record.assumptions.extend(ending::pending_resizes(engine.actors.observer()));
        }
        record.unfinished.extend(stuck_trace);
        if plan.external_policy.is_some() {
            engine.actors.policy().finish(&mut record);
        }
        engine.recorder.finish(&mut record);
        Run::add_delays(&plan, &engine.host, &mut record);
        if let Some(beside) = beside {
            world::join(&mut record, beside.hosts.finish());
        }
        amend(&mut record);
        plan.judged(record)
    }
}

/// The recorder adds the faults.
pub(super) fn scenario_info(plan: &Plan, cluster: &Cluster, now: Time) -> ScenarioInfo {
    ScenarioInfo {
        name: plan.name.clone(),
        description: plan.description.clone(),
        seed: plan.seed,
        start: plan.start,
        end: now,
        nodes: cluster.cloud.table.nodes().map(node_info).collect(),
        etcd_members: plan.etcd.len() as u16,
        faults: Vec::new(),
        traffic: cluster.traffic_services(),
    }
}

/// A failed push counts as a failed step. The log has builds and their pushes in the same order.
fn failed_pushes(log: &ImageLog) -> impl Iterator<Item = UnfinishedStep> {
    log.transfers.iter().filter(|transfer| transfer.node.is_none()).zip(&log.builds).filter_map(|(push, build)| {
        let (reason, description) = (push.error?.words().into(), format!("push {}", push.image).into());
        Some(UnfinishedStep {
            at: push.begun,
            description,
            reason,
            may_fail: build.may_fail,
            ..UnfinishedStep::default()
        })
    })
}

/// Returns the data about a node that reports need.
pub fn node_info(node: &NodePlan) -> NodeInfo {
    let amount = |name: &str| node.shape.allocatable.get(name).copied().unwrap_or_default();
    let zone = node.shape.labels.get(clustersim_objects::node::labels::ZONE).cloned().unwrap_or_default();
    NodeInfo {
        name: node.shape.name.clone(),
        zone,
        cpu_milli: amount("cpu").milli_value(),
        memory_bytes: amount("memory").value(),
        gpus: whole_gpus(gpu_milli(node.shape.allocatable.iter())),
    }
}
