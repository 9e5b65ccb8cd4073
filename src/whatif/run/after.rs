//! The cluster that a run leaves, as the start of further runs. They begin like those of a dump,
//! so that no run repeats the work of the autoscalers in the one before.

use std::sync::Arc;

use clustersim_analysis::difference::Course;
use clustersim_base::{Name, Order, Set, stable_hash};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::MachineId;
use clustersim_scenario::loss::Loss;
use clustersim_simulator::engine::plan::imported::Imported;
use clustersim_simulator::engine::plan::{FaultPlan, NodePlan};

use super::simulation::Simulation;
use super::unchanged::Start;
use super::{ObservedRun, judged, requests};
use crate::NoAnswer;
use crate::answer::Answer;
use crate::change::Change;
use crate::change::experiment::{Experiment, PlannedChange};
use crate::judge::Finding;

/// A cluster with more nodes gets fewer further runs, since each takes seconds.
pub const FEW_NODES: usize = 30;

/// The next run has another seed. The same one would repeat the names of new pods.
const NEXT_SEED: u64 = 1 << 32;

/// The kinds whose objects a run creates anew at its start.
const DERIVED: [&str; 5] = ["Lease", "EndpointSlice", "Endpoints", "VolumeAttachment", "Event"];

impl ObservedRun<'_> {
    /// A trial without changes that starts with the present objects and nodes. It has none of the
    /// scenario's faults and steps, and no test traffic.
    pub fn after(&self) -> Experiment {
        let (old, now, mut next) = (&self.experiment.plan, self.now(), self.experiment.trial());
        let plan = &mut next.plan;
        requests::end_needless(self.experiment, plan);
        plan.traffic.iter_mut().for_each(|source| source.start = source.start.max(now));
        plan.traffic.retain(|source| source.start < source.end);
        (plan.seed, plan.start, plan.timings.controllers.imported_at) =
            (self.seed().wrapping_add(NEXT_SEED), now, Some(now));
        (plan.nodes, plan.workload, plan.steps, plan.faults, plan.etcd_steps, plan.etcd_load) = Default::default();
        let is_rented =
            |node: &NodePlan| self.recorder().ledger.rental(&node.shape.name).is_none_or(|it| it.returned.is_none());
        for node in self.simulator.nodes().filter(|node| self.node(&node.shape.name).is_some() && is_rented(node)) {
            let mut machine = node.machine;
            if machine.0 as usize >= old.machines.len() {
                plan.machines.push(self.simulator.engine.actors.cloud.table.machine(machine).clone());
                machine = MachineId(plan.machines.len() as u32 - 1);
            }
            plan.nodes.push(NodePlan { machine, joins_later: false, ..node.clone() });
            Arc::make_mut(&mut plan.timings.kubelet.imported_nodes).entry(node.shape.name.clone()).or_default();
        }
        let objects = self.objects_with_new_uids();
        if let Some(cloud) = plan.cloud.as_mut().map(Arc::make_mut) {
            let rentals = self.rentals().iter().filter(|it| it.returned.is_none());
            cloud.owners = rentals.filter_map(|it| Some((it.node.clone(), it.owner.clone()?))).collect();
            if let Some(config) = &mut cloud.autoscalers.pools {
                // A later node may have the name of one that is gone.
                let is_old = |node: &Name| self.recorder().ledger.rental(node).is_some_and(|it| it.returned.is_none());
                config.drifted.retain(is_old);
                config.expire_after.retain(|node, _| is_old(node));
                let pools = objects.iter().filter(|it| it.kind() == Kind::node_pool());
                config.first_pools = pools.map(|pool| (pool.meta().name.clone(), Arc::clone(pool))).collect();
            }
        }
        plan.imported = Some(Imported { objects, knowledge: self.experiment.knowledge.clone(), dead_ends: Vec::new() });
        (next.question.changes, next.changes, next.bad_images, next.arrival) = Default::default();
        (next.base, next.own_end, next.ready_at) = (None, None, now);
        next
    }

    /// An API server counts its UIDs, so the next run would repeat those that this one has given.
    fn objects_with_new_uids(&self) -> Vec<Arc<Object>> {
        let all = self.observer().objects().values().map(|stored| &stored.object);
        let all = all.filter(|it| !DERIVED.contains(&it.kind().name()));
        let imported = self.experiment.plan.imported.iter().flat_map(|it| &it.objects);
        let old: Set<&Name> = imported.map(|it| &it.meta().uid).collect();
        let given: Set<&Name> = all.clone().map(|it| &it.meta().uid).filter(|uid| !old.contains(uid)).collect();
        let renew = |uid: &mut Name| {
            if given.contains(&*uid) {
                *uid = format!("{:08x}{}", stable_hash(&(&*uid, self.seed())) as u32, &uid[8..]).into();
            }
        };
        let renewed = |object: &Arc<Object>| {
            let mut object = Object::clone(object);
            renew(&mut object.meta_mut().uid);
            object.meta_mut().owner_references.iter_mut().for_each(|owner| renew(&mut owner.uid));
            if let Object::PersistentVolume(volume) = &mut object {
                volume.spec.claim_ref.iter_mut().for_each(|claim| renew(&mut claim.uid));
            }
            Arc::new(object)
        };
        all.map(renewed).collect()
    }
}

impl Experiment {
    /// Simulates the changes in the plan's seed, and blames them for all that the autoscalers do.
    /// `read` gets the run before the first change, and at its end.
    pub(crate) fn consolidate<T>(&self, read: &dyn Fn(&ObservedRun) -> T) -> Result<(Answer, [T; 2]), NoAnswer> {
        debug_assert!(self.question.changes.contains(&Change::Consolidate));
        let (with, (start, before)) = Simulation::run(self, &self.plan, &|simulation| {
            let start = (Baseline::new(&simulation.run), read(&simulation.run));
            simulation.make_changes(self.postpones_removals(None)).map(|()| start)
        })?;
        let (without, after) = (start.measure(self, &with.measured)?, read(&with));
        Ok((Answer::new(self, vec![judged(with, without, None)]), [before, after]))
    }

    /// Simulates losses, each with its description, in a cluster that [`ObservedRun::after`] has
    /// made. Returns the findings, the gravest first, and the workloads that were preempted.
    pub(crate) fn withstand(
        &self,
        losses: Vec<(String, (Loss, FaultPlan))>,
    ) -> Result<(Vec<Finding>, Vec<Key>), NoAnswer> {
        let change = |(number, (description, loss))| PlannedChange {
            number,
            asked: None,
            description,
            steps: Vec::new(),
            loss: Some(loss),
        };
        let trial = Experiment { changes: losses.into_iter().enumerate().map(change).collect(), ..self.trial() };
        let (with, start) = Simulation::run(&trial, &trial.plan, &|simulation| {
            let start = Baseline::new(&simulation.run);
            simulation.withstand().map(|()| start)
        })?;
        let victims = with.touched.iter().filter(|(_, it)| it.preempted_for.is_some());
        let (victims, without) =
            (victims.map(|(key, _)| key.clone()).collect(), start.measure(&trial, &with.measured)?);
        let mut findings = judged(with, without, None).findings;
        findings.order_by_key(Finding::gravity);
        Ok((findings, victims))
    }
}

/// What is known about the run without the changes when they begin.
enum Baseline {
    /// Without requests, faults and queues, it is not simulated. It could only excuse harm.
    Constant,
    Simulated(Start),
}

impl Baseline {
    fn new(run: &ObservedRun) -> Baseline {
        let Experiment { plan, own_end, question, .. } = run.experiment;
        let has_queues = plan.timings.controllers.kueue.is_some();
        match plan.traffic.is_empty() && own_end.is_none() && !question.exact && !has_queues {
            true => Baseline::Constant,
            false => Baseline::Simulated(Start::new(run)),
        }
    }

    fn measure(self, experiment: &Experiment, with: &Course) -> Result<Course, NoAnswer> {
        match self {
            Baseline::Constant => Ok(with.at_rest()),
            Baseline::Simulated(start) => {
                start.measure(experiment, experiment.plan.clone(), with, &super::SharedRun::new(1))
            }
        }
    }
}
