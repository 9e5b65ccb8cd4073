//! The answer of a run: its verdict, and its harms as they really happened, whatever the control
//! plane knew. The terminal, the page, `summary.json` and `--advise` only word it.
//!
//! | module | job |
//! | --- | --- |
//! | `measures` | counts everything that can be harm, with `pods`, `floors`, `sizes`, `work`, `removals`, `requests`, `control_plane`, `api` and `docker` |
//! | `measure` | the size of one harm, and its episodes |
//! | `hold_ups` | what has kept pods and roll-outs waiting |
//! | `minutes`, `installation`, `tolerance`, `margin` | when failed requests, slow starts and missing pods are harm |
//! | `gravity`, `class` | the verdicts, the order of harms, and their classes in a what-if |

mod api;
mod class;
mod control_plane;
mod docker;
mod floors;
mod gravity;
mod hold_ups;
mod installation;
mod margin;
mod measure;
mod measures;
mod minutes;
mod pod_facts;
mod pods;
mod removals;
mod requests;
mod sizes;
mod tolerance;
mod work;

pub(crate) use api::electing_workloads;
pub use class::Class;
use clustersim_base::{Duration, Name, Order, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::plan::symptom::Symptom;
use clustersim_simulator::engine::record::{FaultInfo, HeldRemoval, Record, UnfinishedStep};
pub use control_plane::{CONTROLLER_MANAGER, ETCD, SCHEDULER};
pub use gravity::{Damage, Gravity, Urgency, Verdict};
pub use hold_ups::HoldUp;
pub use measure::Measure;
pub use measures::Measures;
pub use minutes::{MAX_FAILED, RequestSeconds, Requests};

use crate::Analysis;
use crate::causes::evidence::{self, Evidence};
use crate::deciding::{self, Setting};
use crate::metrics::HarmKind;
use crate::model::Model;
use crate::origin::Origin;

/// The control plane notices a silent node within this time, with the usual settings.
const UNNOTICED: Duration = Duration::from_secs(60);

pub struct Answer {
    pub verdict: Verdict,
    /// The gravest comes first.
    pub harms: Vec<Harm>,
    /// The smaller dips, which don't count for the verdict.
    pub dips: Vec<Harm>,
    pub doubts: Vec<Doubt>,
    /// The settings that decided about the harms.
    pub settings: Vec<Setting>,
}

/// An episode of harm: all periods of one kind, subject and origin.
pub struct Harm {
    pub kind: HarmKind,
    /// A workload, Service, container, step, expectation or component. May be empty.
    pub subject: String,
    pub measure: Measure,
    /// What has caused most of it.
    pub origin: Origin,
    pub evidence: Evidence,
    /// Whether its subject has other episodes of this kind.
    pub is_one_of_several: bool,
    /// Its workload never ran, but something that is not simulated, such as Kueue, may start it.
    pub is_undecided: bool,
}

/// Why a run without harm does not show that all is well.
pub enum Doubt {
    BrokenInvariant(Name),
    NotSimulated(Name),
    /// The dump shows something broken whose effects the run lacks.
    InDump(Box<Symptom>),
    /// The run ended too early for this many expectations.
    Unchecked(usize),
    /// The expectation with this position held only because nothing was up yet.
    HeldAtBoot(usize),
    /// The run ended while the pods of this workload were starting.
    Starting(Key),
    /// The run ended while this many requests to a Service were overdue.
    Unanswered(Key, usize),
    /// The run ended soon after this step began.
    UnderWay(UnfinishedStep),
    /// The drain with this position in the ending of the record waits, and would go on later.
    HeldRemoval(usize),
    /// The run ended before the control plane could notice the fault with this position.
    Unnoticed(usize),
    /// The fault with this position lasts, and would show when the next pod starts.
    Dormant(usize),
}

/// The part of a run that an answer is about.
#[derive(Clone, Copy, Default, PartialEq)]
pub struct Scope {
    /// Harm that ended before this time is ignored.
    pub since: Time,
    /// The run goes on, so its containers may still start.
    pub is_live: bool,
}

impl Analysis<'_> {
    /// The answer about the whole run. A run of the scheduler alone has no harms.
    #[doc(hidden)]
    pub fn answer(&self) -> &Answer {
        self.model.answer.get_or_init(|| Answer::new(self, Scope::default()))
    }

    /// All that was measured in the whole run.
    #[doc(hidden)]
    pub fn measures(&self) -> &Measures {
        self.model.measures.get_or_init(|| Measures::within(self, Scope::default(), None))
    }

    /// The harm whose chain of causes leads to `traced`, if repetitions of the run have found
    /// another origin for it.
    pub fn corrected(&self, kind: HarmKind, subject: &str, traced: Origin) -> Option<&Harm> {
        let is_it =
            |harm: &&Harm| harm.kind == kind && harm.subject == subject && harm.measure.origin(&self.model) == traced;
        let has_repetitions = !self.model.record.attributions.is_empty();
        has_repetitions.then(|| self.answer().harms.iter().find(is_it)).flatten().filter(|harm| harm.origin != traced)
    }
}

impl Answer {
    pub fn new(analysis: &Analysis, scope: Scope) -> Answer {
        let of_part = (scope != Scope::default()).then(|| Measures::within(analysis, scope, None));
        let measures = of_part.as_ref().unwrap_or_else(|| analysis.measures());
        let mut all = Vec::new();
        for ((kind, subject), total) in
            measures.all.iter().filter(|(_, measure)| measure.is_harm && !measure.is_implied)
        {
            let episodes = total.clone().into_episodes(&analysis.model);
            let is_one_of_several = episodes.iter().filter(|episode| !episode.is_dip).count() > 1;
            for measure in episodes {
                let (subject, origin) = (subject.clone(), measure.origin(&analysis.model));
                let is_undecided = measure.object.as_ref().is_some_and(|key| awaits_decision(&analysis.model, key));
                all.push(Harm {
                    kind: *kind,
                    subject,
                    measure,
                    origin,
                    evidence: Evidence::Recorded,
                    is_one_of_several,
                    is_undecided,
                });
            }
        }
        all.order_by_key(|harm| (harm.is_undecided, harm.gravity()));
        evidence::weigh(&analysis.model, &mut all);
        let (dips, harms): (Vec<Harm>, Vec<Harm>) = all.into_iter().partition(|harm| harm.measure.is_dip);
        let mut doubts = doubts(analysis, measures.starting.clone());
        doubts.extend(measures.step_under_way.clone().map(Doubt::UnderWay));
        doubts.extend(measures.removal_under_way.map(Doubt::HeldRemoval));
        let verdict = Answer::verdict_of(&harms, &doubts);
        Answer { verdict, harms, dips, doubts, settings: deciding::all(&analysis.model) }
    }

    /// The verdict of a run with these harms and doubts.
    pub fn verdict_of(harms: &[Harm], doubts: &[Doubt]) -> Verdict {
        let certain = harms.iter().find(|harm| !harm.is_undecided || doubts.is_empty());
        match (certain, doubts.first()) {
            (_, Some(Doubt::BrokenInvariant(_))) | (None, Some(_)) => Verdict::Unsure,
            (Some(_), _) if harms.iter().any(Harm::is_blockage) => Verdict::Blocked,
            (Some(_), _) => Verdict::Harm,
            (None, None) => Verdict::NoHarmFound,
        }
    }

    /// The harms, and then the dips.
    pub fn all(&self) -> impl Iterator<Item = &Harm> {
        self.harms.iter().chain(&self.dips)
    }
}

/// Whether the workload is undecided, and none of its pods ever had a node.
fn awaits_decision(model: &Model, key: &Key) -> bool {
    if !model.record.inventory.undecided.contains(key) {
        return false;
    }
    let workload = model.workloads.iter().position(|workload| workload.key == key);
    workload.is_some_and(|workload| model.pods_of(workload).all(|pod| pod.bound.is_none()))
}

fn doubts(analysis: &Analysis, starting: Option<Key>) -> Vec<Doubt> {
    let model = &analysis.model;
    let record = model.record;
    let mut doubts = Vec::from_iter(record.violations.first().cloned().map(Doubt::BrokenInvariant));
    doubts.extend(record.inventory.unsimulated.first().cloned().map(Doubt::NotSimulated));
    if let Some(job) = model.queued_jobs().iter().find(|job| job.is_in_loop) {
        let name = job.key.name();
        let sentence = format!("Kueue preempts {name} again and again, and the run has stopped following that loop");
        doubts.push(Doubt::NotSimulated(sentence.into()));
    }
    let symptoms = crate::symptoms::beyond_the_run(model, &record.inventory.symptoms);
    doubts.extend(symptoms.into_iter().map(|symptom| Doubt::InDump(Box::new(symptom.clone()))));
    let unchecked = record.expectations.iter().filter(|verdict| !verdict.reached).count();
    doubts.extend((unchecked > 0).then_some(Doubt::Unchecked(unchecked)));
    doubts.extend(record.ending.held_at_boot.iter().copied().map(Doubt::HeldAtBoot));
    let is_unnoticed = |fault: &FaultInfo| {
        let is_early = model.end < fault.end(Time::NEVER).min(fault.at + UNNOTICED);
        fault.variant.has(Impact::Silences) && analysis.has_nodes() && is_early
    };
    doubts.extend(model.faults().iter().position(is_unnoticed).map(Doubt::Unnoticed));
    let is_dormant = |fault: &FaultInfo| fault.variant.has(Impact::Dormant) && model.end < fault.end(Time::NEVER);
    doubts.extend(model.faults().iter().position(is_dormant).map(Doubt::Dormant));
    doubts.extend(starting.map(Doubt::Starting));
    doubts.extend(record.ending.unanswered.iter().map(|(service, open)| Doubt::Unanswered(service.clone(), *open)));
    doubts
}

impl Harm {
    /// That of its kind, unless it is much smaller or larger than usual.
    pub fn damage(&self) -> Damage {
        let measure = &self.measure;
        let is_shorter = |seconds: f64| !measure.lasts && self.seconds() < Some(seconds);
        match self.kind {
            HarmKind::FailedRequests if measure.is_stray && !measure.lasts => Damage::Blip,
            HarmKind::SecondsWithoutPods if is_shorter(1.0) => Damage::Blip,
            HarmKind::MissingPodSeconds if measure.has_never_served => Damage::Outage,
            HarmKind::MissingPodSeconds if is_shorter(measures::BRIEF.as_secs_f64()) => Damage::Blip,
            HarmKind::LeaderlessSeconds if self.subject == control_plane::ETCD => Damage::Store,
            kind => kind.weighing().damage,
        }
    }

    /// Whether the harm is that a change has not finished.
    pub fn is_blockage(&self) -> bool {
        self.kind.class() == Class::Blocked || self.measure.is_unmet_growth || self.measure.is_rejected_for_ever
    }

    /// Whether the harm is that this very step has failed.
    pub fn is_failure_of(&self, origin: Origin) -> bool {
        let Origin::Step(number) = origin else { return false };
        self.kind == HarmKind::FailedStep && self.measure.step.is_none_or(|step| step == number)
    }

    /// The first of the removals that this harm counts.
    pub fn held_removal<'r>(&self, record: &'r Record) -> Option<&'r HeldRemoval> {
        let owner = self.measure.object.as_ref().filter(|_| self.kind == HarmKind::UnfinishedRemovals)?;
        record.ending.held_removals.iter().find(|held| held.workload.as_ref().unwrap_or(&held.pod) == owner)
    }

    /// The harm of each of its periods. Harm that is only counted has none.
    pub fn periods(&self, model: &Model) -> Vec<Harm> {
        let mut all = Vec::new();
        for period in self.measure.periods.iter().filter(|period| period.is_harm) {
            // Repetitions of the run may have corrected the origin that the chains give.
            let is_typical = period.origin(model) == self.measure.origin(model);
            all.push(Harm {
                kind: self.kind,
                subject: self.subject.clone(),
                measure: Measure { object: self.measure.object.clone(), ..period.clone() },
                origin: if is_typical { self.origin } else { period.origin(model) },
                evidence: if is_typical { self.evidence.clone() } else { Evidence::Recorded },
                is_one_of_several: self.is_one_of_several || self.measure.periods.len() > 1,
                is_undecided: self.is_undecided,
            });
        }
        all
    }

    /// The position of the fact whose chain of causes explains it best.
    pub fn telling_fact(&self, model: &Model) -> Option<usize> {
        let measure = &self.measure;
        if self.origin != measure.origin(model)
            && let Some(beginning) = model.first_fact(self.origin)
        {
            return Some(beginning);
        }
        let is_of_fault = measure.fact.is_some_and(|fact| model.fault_of(fact).is_some());
        if is_of_fault { measure.fact } else { measure.obstacle.or(measure.fact) }
    }

    /// How long it took, if it has a duration.
    pub fn seconds(&self) -> Option<f64> {
        self.measure.seconds(self.kind)
    }

    fn gravity(&self) -> Gravity {
        let outage = self.measure.longest_outage(self.kind);
        Gravity::new(self.measure.lasts, self.damage(), outage, (self.measure.amount.value * 1000.0) as u64)
    }
}
