//! Adds to the record what no component can know: the changes of load, starved nodes, and the state
//! behind a failed request, the end of a container or a drain that gives up.

use clustersim_base::{Cause, Name, Order, SortedMap, Time};
use clustersim_controllers::autoscaler::metrics::NamedSource;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::{Detail, Ramp};
use clustersim_protocol::wire::usage::Level;
use clustersim_protocol::wire::{Address, MachineId};

use super::event::HostEvent;
use super::host::Host;
use super::{Actors, Engine};
use crate::engine::plan::reach::Reach;
use crate::engine::plan::{Plan, Traffic};
use crate::engine::record::steps;
use crate::models::container_engine::ends::EndedBy;

impl<A: Actors, H: Host> Engine<A, H> {
    /// Completes a fact of an actor. Nothing that the digest covers changes.
    pub(super) fn add_truth(&mut self, from: Address, cause: Cause, fact: &mut Fact) {
        match (&fact.subject, &mut fact.what) {
            (_, What::Traffic { refused, reset, timeout, .. }) if *refused + *reset + *timeout > 0 => {
                let setback = self.host.setback(from, cause, *timeout > *refused + *reset);
                fact.detail = setback.map(|setback| Box::new(Detail::Setback(setback)));
            }
            (Subject::Object(pod), What::ContainerExited { out_of_memory, .. }) => {
                let stored = self.actors.cluster().and_then(|cluster| cluster.observer().get(pod));
                match stored.and_then(|stored| self.host.ended_by(from, &stored.object.meta().uid)) {
                    Some(EndedBy::Machine) => out_of_memory.iter_mut().for_each(|limit| *limit = Name::default()),
                    Some(EndedBy::Program) => _ = fact.detail.get_or_insert_with(|| Box::new(Detail::EndedByProgram)),
                    Some(EndedBy::GracePeriod { needs }) => {
                        fact.detail = Some(Box::new(Detail::StillStopping { needs }))
                    }
                    None => {}
                }
            }
            (_, What::StepFailed { step, .. }) => {
                if let Some(Detail::StepFailure { reason, .. }) = fact.detail.as_deref_mut()
                    && let Some(cluster) = self.actors.cluster()
                    && let Some(why) = steps::held_up(cluster.plan(), *step, cluster.observer(), self.recorder.facts())
                {
                    *reason = format!("{reason}; {why}").into();
                }
            }
            _ => {}
        }
    }

    /// Makes a fact of each change of the rate of requests to a Service, at the next whole second.
    /// The start and the end of all its requests count only if an autoscaler may follow them.
    pub fn plan_loads(&mut self, plan: &Plan) {
        let mut sources: SortedMap<&Key, Vec<&Traffic>> = SortedMap::new();
        plan.traffic.iter().for_each(|it| sources.entry(&it.service).or_default().push(it));
        let is_followed = !sources.is_empty() && follows_requests(plan);
        for (service, sources) in sources {
            let limits: Vec<Time> = sources.iter().flat_map(|it| [it.start, it.end]).collect();
            let mut times: Vec<Time> = sources.iter().flat_map(|it| it.rates()).map(|(from, ..)| from).collect();
            times.extend(&limits);
            times.order();
            let (first, last, mut before_milli) = (times[0], times[times.len() - 1], 0);
            for at in times {
                let rate_milli: u64 = sources.iter().map(|it| it.rate_at(at)).sum();
                // A curve changes in many small steps.
                if rate_milli.abs_diff(before_milli) * 10 < before_milli && !limits.contains(&at) {
                    continue;
                }
                if rate_milli != before_milli && at > plan.start && (is_followed || (first < at && at < last)) {
                    let what = What::LoadChanged { before_milli, rate_milli };
                    let mut fact = Fact::new(Subject::Object(service.clone()), what);
                    fact.detail = ramp_at(&sources, at).map(|ramp| Box::new(Detail::Ramp(ramp)));
                    self.loads.push((at, fact));
                }
                before_milli = rate_milli;
            }
        }
        self.loads.order_by_key(|(at, _)| std::cmp::Reverse(*at));
    }

    /// Records that a node begins or ceases to starve, if it does, and lets the host follow.
    #[cold]
    pub(super) fn check_starvation(&mut self, machine: MachineId) {
        let mut recorded = Cause::NONE;
        if let Some((what, cause)) = self.host.starvation(self.now, machine)
            && let Some(cluster) = self.actors.cluster()
        {
            let node = Key::node(&cluster.cloud.table.machine(machine).name);
            self.wake(&Reach::Workers(vec![machine]), self.now);
            recorded = self.record_fact(cause, Subject::Object(node), what);
        }
        self.host.wake(self.now, HostEvent::Starvation(machine), recorded, &mut self.queue);
        self.follow_host();
    }

    pub(super) fn record_loads(&mut self) {
        while let Some((_, fact)) = self.loads.pop_if(|(at, _)| *at <= self.now) {
            let id = self.out.next_fact_id();
            self.recorder.record(self.now, id, Cause::NONE, fact);
        }
    }
}

/// The ramp to which a change of the load belongs, with the rates of all sources together.
fn ramp_at(sources: &[&Traffic], at: Time) -> Option<Ramp> {
    if sources.iter().any(|source| source.start == at || source.end == at) {
        return None;
    }
    let of_source = |source: &&Traffic| {
        let ramp = *source.ramps[..source.ramps.partition_point(|ramp| ramp.from <= at)].last()?;
        (at <= ramp.until && (source.start..source.end).contains(&at)).then_some(ramp)
    };
    let ramp = sources.iter().find_map(of_source)?;
    let steady: u64 = sources.iter().filter(|it| of_source(it).is_none()).map(|it| it.rate_at(at)).sum();
    Some(Ramp { before_milli: ramp.before_milli + steady, rate_milli: ramp.rate_milli + steady, ..ramp })
}

/// Whether the plan has an autoscaler, and a metric that depends on requests.
fn follows_requests(plan: &Plan) -> bool {
    let behaviours = plan.behaviours.values().flat_map(|it| it.containers.values().chain([it]));
    let mut levels = behaviours.flat_map(|it| [&it.usage.cpu, &it.usage.memory]);
    (levels.any(|level| matches!(level, Some(Level::PerRequest { .. })))
        || plan.metrics.values().any(|metric| matches!(metric, NamedSource::Requests(_))))
        && plan.manifests().any(|object| object.kind() == Kind::HorizontalPodAutoscaler)
}
