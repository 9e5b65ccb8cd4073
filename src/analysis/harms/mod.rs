//! The answer of a run: its verdict, and its harms as they really happened, whatever the control
//! plane knew. The terminal, the page, `summary.json` and `--advise` only word it.
//!
//! | module | job |
//! | --- | --- |
//! | `measures` | counts everything that can be harm, with `pods`, `requests`, `control_plane` and `docker` |
//! | `hold_ups` | what has kept pods and roll-outs waiting |
//! | `gravity` | the verdicts, and the order of harms |

mod control_plane;
mod docker;
mod gravity;
mod hold_ups;
mod installation;
mod measures;
mod pods;
pub mod releases;
mod requests;

use clustersim_base::{Duration, Name, Order, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::FaultKind;
use clustersim_simulator::engine::record::UnfinishedStep;
use clustersim_simulator::engine::record::advice::HarmKind;
pub use gravity::{Damage, Gravity, Verdict};
pub use hold_ups::HoldUp;
pub use measures::{Measure, Measures};

use crate::Analysis;
use crate::deciding::{self, Setting};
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

pub struct Harm {
    pub kind: HarmKind,
    /// A workload, Service, container, step, expectation or component. May be empty.
    pub subject: String,
    pub measure: Measure,
    /// What has caused most of it.
    pub origin: Origin,
}

/// Why a run without harm does not show that all is well.
pub enum Doubt {
    BrokenInvariant(Name),
    NotSimulated(Name),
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
}

impl Answer {
    pub fn new(analysis: &Analysis, scope: Scope) -> Answer {
        let measures = Measures::within(analysis, scope, None);
        let mut all = Vec::new();
        for ((kind, subject), measure) in measures.all.into_iter().filter(|(_, measure)| measure.is_harm) {
            let origin = measure.fact.map_or(Origin::Unknown, |fact| analysis.model.origin(fact));
            all.push(Harm { kind, subject, measure, origin });
        }
        all.order_by_key(Harm::gravity);
        let (dips, harms): (Vec<Harm>, Vec<Harm>) = all.into_iter().partition(|harm| harm.measure.is_dip);
        let mut doubts = doubts(analysis, measures.starting);
        doubts.extend(measures.step_under_way.map(Doubt::UnderWay));
        let verdict = match (harms.first(), doubts.first()) {
            (_, Some(Doubt::BrokenInvariant(_))) | (None, Some(_)) => Verdict::Unsure,
            (Some(harm), _) if harm.damage() == Damage::Change => Verdict::Blocked,
            (Some(_), _) => Verdict::Harm,
            (None, None) => Verdict::NoHarmFound,
        };
        Answer { verdict, harms, dips, doubts, settings: deciding::all(&analysis.model) }
    }

    /// The harms, and then the dips.
    pub fn all(&self) -> impl Iterator<Item = &Harm> {
        self.harms.iter().chain(&self.dips)
    }
}

fn doubts(analysis: &Analysis, starting: Option<Key>) -> Vec<Doubt> {
    let model = &analysis.model;
    let record = model.record;
    let mut doubts = Vec::from_iter(record.violations.first().cloned().map(Doubt::BrokenInvariant));
    doubts.extend(record.inventory.unsimulated.first().cloned().map(Doubt::NotSimulated));
    let unchecked = record.expectations.iter().filter(|verdict| !verdict.reached).count();
    doubts.extend((unchecked > 0).then_some(Doubt::Unchecked(unchecked)));
    doubts.extend(record.ending.held_at_boot.iter().copied().map(Doubt::HeldAtBoot));
    let unnoticed = model.faults().iter().position(|fault| {
        let silences =
            [FaultKind::Partition, FaultKind::KubeletDown, FaultKind::Kill, FaultKind::Pause].contains(&fault.variant);
        silences && analysis.has_nodes() && model.end < fault.end(Time::NEVER).min(fault.at + UNNOTICED)
    });
    doubts.extend(unnoticed.map(Doubt::Unnoticed));
    let hinders_new_pods = [FaultKind::RuntimePause, FaultKind::MountFailure, FaultKind::KubeProxyStall];
    let dormant = model
        .faults()
        .iter()
        .position(|fault| hinders_new_pods.contains(&fault.variant) && model.end < fault.end(Time::NEVER));
    doubts.extend(dormant.map(Doubt::Dormant));
    doubts.extend(starting.map(Doubt::Starting));
    doubts.extend(record.ending.unanswered.iter().map(|(service, open)| Doubt::Unanswered(service.clone(), *open)));
    doubts
}

impl Harm {
    pub fn damage(&self) -> Damage {
        use HarmKind::*;
        match self.kind {
            FailedRequests => Damage::Requests,
            // The quick restart of a container is the lesser news.
            SecondsWithoutPods if self.measure.amount.value < 1.0 && !self.measure.lasts => Damage::Pods,
            SecondsWithoutPods => Damage::Outage,
            MissingPodSeconds if self.measure.has_never_served => Damage::Outage,
            FailedStep | UnfinishedRollout => Damage::Change,
            UnfinishedJobs | MissedRuns | LostPods => Damage::Work,
            MissingPodSeconds | WaitingPodSeconds => Damage::Pods,
            LeaderlessSeconds | FullSeconds => Damage::ControlPlane,
            StalledSeconds | SlowSeconds | JobSeconds | LateRuns | LeaderChanges => Damage::Delay,
            Restarts | OomKills | Evictions | Preemptions => Damage::Containers,
            FailedExpectation | PendingPods | WantedPods | Nodes | Dollars | StepSeconds => Damage::Risk,
        }
    }

    /// How long it took, if it has a duration.
    pub fn seconds(&self) -> Option<f64> {
        use HarmKind::*;
        let is_time = matches!(
            self.kind,
            SecondsWithoutPods | SlowSeconds | JobSeconds | StalledSeconds | LeaderlessSeconds | FullSeconds
        );
        self.measure.amount.seconds.or(is_time.then_some(self.measure.amount.value))
    }

    fn gravity(&self) -> Gravity {
        Gravity::new(self.measure.lasts, self.damage(), (self.measure.amount.value * 1000.0) as u64)
    }
}
