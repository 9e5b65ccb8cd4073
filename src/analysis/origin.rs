//! What begins a chain of causes: a fault, a step, the request of a client, or the load.

use clustersim_base::{Map, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Setback, StepRole};
use clustersim_protocol::wire::{Address, Hindrance};
use clustersim_simulator::engine::plan::{APPLY_WORKLOAD, Impact};
use clustersim_simulator::engine::record::{Entry, FaultInfo, Record};

use super::causes::links;
use super::model::{Model, is_chosen_removal, path_name, service_of};

pub use super::model::Step;

/// What began a chain of causes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Origin {
    /// A Service had not answered any request yet. Used for requests only.
    Start,
    /// The number of a fault, in order of time, from 0.
    Fault(usize),
    /// The number of a step in the plan, from 0.
    Step(u32),
    /// The removals of nodes that an autoscaler chose, all together.
    Autoscaler,
    /// The request of a client of `sim serve`: the position of its fact.
    Client(usize),
    /// The load on a Service, or a metric of an autoscaler: the position of the fact that reports
    /// its change, or else its first effect.
    Load(usize),
    /// What the scenario says about the pods themselves: they crash, leak, or start slowly.
    Behaviour,
    /// The record does not say.
    Unknown,
}

/// The kind of origin that a fact is if it begins a chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    Fault,
    Step,
    Autoscaler,
    Client,
    Load,
    Behaviour,
    Unknown,
}

impl Source {
    pub fn of(fact: &Fact) -> Source {
        match (&fact.what, fact.setback().map(Setback::innermost)) {
            (What::FaultInjected { .. }, _) => Source::Fault,
            // What happens later is not due to the creation of the workload.
            _ if fact.step_role() == StepRole::Workload => Source::Unknown,
            (What::StepBegan { .. } | What::StepDone { .. } | What::StepFailed { .. }, _) => Source::Step,
            (what, _) if is_chosen_removal(what) => Source::Autoscaler,
            (What::Decided { .. }, _) if fact.subject == Subject::Actor(Address::Outside) => Source::Client,
            (What::Decided { .. }, _) if matches!(fact.decision(), Decision::Evicted(_)) => Source::Behaviour,
            (What::LoadChanged { .. } | What::Autoscaled { .. } | What::Starved { .. } | What::Strained(_), _)
            | (What::Hindered { by: Hindrance::ProbeTimedOut { .. } | Hindrance::ProbeRefused, .. }, _)
            | (_, Some(Setback::QueueFull | Setback::TooManyCalls | Setback::TimedOut { is_busy: true, .. })) => {
                Source::Load
            }
            _ if fact.completes_init_container() => Source::Unknown,
            (
                What::ContainerExited { .. }
                | What::ProbeFailed { .. }
                | What::Hindered { .. }
                | What::Nominated { .. },
                _,
            ) => Source::Behaviour,
            (_, Some(Setback::NotListening { pod } | Setback::TimedOut { pod, .. })) if !pod.is_empty() => {
                Source::Behaviour
            }
            (_, Some(Setback::Errors { .. } | Setback::Slow { .. } | Setback::UnknownHost | Setback::Blocked(_))) => {
                Source::Behaviour
            }
            _ => Source::Unknown,
        }
    }
}

/// The description of each fact with which the load begins a chain, by its position.
pub(crate) fn loads(record: &Record) -> Map<usize, String> {
    let loads = record.notable_facts().filter(|(_, entry)| Source::of(&entry.fact) == Source::Load);
    let roots = loads.filter(|(at, _)| links(record)[*at].1 as usize == *at);
    roots.map(|(at, entry)| (at, load_words(record, entry))).collect()
}

/// A ramp changes the load in many steps, which are one cause. Maps each to the first one.
pub(crate) fn ramps(record: &Record) -> Map<usize, usize> {
    let mut first_steps: Map<(&Key, Time), usize> = Map::default();
    let mut all = Map::default();
    for (position, entry) in record.notable_facts() {
        if let (Subject::Object(service), Some(ramp)) = (&entry.fact.subject, entry.fact.ramp()) {
            all.insert(position, *first_steps.entry((service, ramp.from)).or_insert(position));
        }
    }
    all
}

/// What reports call the load with which this fact begins a chain.
fn load_words(record: &Record, entry: &Entry) -> String {
    let key = if let Subject::Object(key) = &entry.fact.subject { Some(key) } else { service_of(record, entry) };
    let name = key.map(path_name).unwrap_or_default();
    let whole_ramp = entry
        .fact
        .ramp()
        .map(|ramp| What::LoadChanged { before_milli: ramp.before_milli, rate_milli: ramp.rate_milli });
    match whole_ramp.as_ref().unwrap_or(&entry.fact.what) {
        change @ What::LoadChanged { .. } => format!("the load on {name}, which {change}"),
        What::Starved { lack, by } => format!("the {lack} that {} used on {name}", path_name(by)),
        What::Strained(_) => "the load on the API".to_owned(),
        What::Autoscaled { .. } => format!("the metrics of the autoscaler {name}"),
        _ => format!("the load on {name}"),
    }
}

impl Origin {
    /// Whether it was done to the cluster, and is no fault.
    pub fn is_change(self) -> bool {
        matches!(self, Origin::Step(_) | Origin::Autoscaler | Origin::Client(_) | Origin::Load(_))
    }
}

impl Model<'_> {
    /// What caused a fact.
    pub fn origin(&self, fact: usize) -> Origin {
        let root = self.root_position(fact);
        match (Source::of(self.root(fact)), &self.root(fact).what) {
            (Source::Fault, What::FaultInjected { fault, .. }) => Origin::Fault(self.fault_order(*fault)),
            (
                Source::Step,
                What::StepBegan { step, .. } | What::StepDone { step, .. } | What::StepFailed { step, .. },
            ) => Origin::Step(*step),
            (Source::Autoscaler, _) => Origin::Autoscaler,
            (Source::Client, _) => Origin::Client(root),
            (Source::Load, _) => Origin::Load(self.ramps.get(&root).copied().unwrap_or(root)),
            (Source::Behaviour, _) => Origin::Behaviour,
            (Source::Fault | Source::Step | Source::Unknown, _) => Origin::Unknown,
        }
    }

    /// What is held responsible for a fact. If the chain of causes names nothing, that is the last
    /// fault before the fact, unless it was over by then or only delays messages.
    pub fn responsible(&self, fact: usize) -> Origin {
        let at = self.record.facts[fact].at;
        let lasts = |position: &usize| {
            let fault = &self.faults()[*position];
            at <= fault.end(Time::NEVER) && !fault.variant.has(Impact::OnlyDelays)
        };
        match self.origin(fact) {
            // The tables of a run before 0.4.0 keep their figures.
            Origin::Load(_) | Origin::Behaviour | Origin::Unknown if !self.record.has_reasons => {
                self.last_fault_by(at).map_or(Origin::Unknown, Origin::Fault)
            }
            Origin::Unknown => self.last_fault_by(at).filter(lasts).map_or(Origin::Unknown, Origin::Fault),
            known => known,
        }
    }

    /// When a fault or step began. For failures without one, the start of the run.
    pub fn began(&self, origin: Origin) -> Time {
        match origin {
            Origin::Fault(fault) => self.faults()[fault].at,
            Origin::Step(number) => self.step(number).map_or(self.start, |step| step.began),
            Origin::Autoscaler => self.first_removal,
            Origin::Client(fact) | Origin::Load(fact) => self.record.facts[fact].at,
            Origin::Start | Origin::Behaviour | Origin::Unknown => self.start,
        }
    }

    /// The position of the fact with which an origin began, if it is one event.
    pub fn first_fact(&self, origin: Origin) -> Option<usize> {
        match origin {
            Origin::Fault(fault) => self.fault_facts.get(fault).copied(),
            Origin::Step(number) => {
                let begins = |entry: &Entry| matches!(entry.fact.what, What::StepBegan { step, .. } if step == number);
                self.record.facts.iter().position(begins)
            }
            Origin::Client(fact) | Origin::Load(fact) => Some(fact),
            Origin::Start | Origin::Autoscaler | Origin::Behaviour | Origin::Unknown => None,
        }
    }

    /// What reports call a fault or step: `power loss of worker-3`, `drain worker-1`.
    pub fn description(&self, origin: Origin) -> &str {
        match origin {
            Origin::Start => "before the first response",
            Origin::Fault(fault) => &self.faults()[fault].description,
            Origin::Step(number) => self.step(number).map_or(APPLY_WORKLOAD, |step| step.description),
            Origin::Autoscaler => "node removals by the autoscaler",
            Origin::Client(fact) => match &self.record.facts[fact].fact.what {
                What::Decided { text } => text,
                _ => "",
            },
            Origin::Load(fact) => self.loads.get(&fact).map_or("", String::as_str),
            Origin::Behaviour => "the behaviour of the pods",
            Origin::Unknown => "no fault or step behind them",
        }
    }

    /// The first two columns of `recovery.csv`: the kind, and the targets of a fault. Everything
    /// else has its description instead of targets.
    pub fn kind_and_targets(&self, origin: Origin) -> (&str, Vec<&str>) {
        let kind = match origin {
            Origin::Fault(fault) => {
                let FaultInfo { kind, targets, .. } = &self.faults()[fault];
                return (kind, targets.iter().map(|target| target.as_str()).collect());
            }
            Origin::Start => "start",
            Origin::Step(_) => "step",
            Origin::Autoscaler => "autoscaler",
            Origin::Client(_) => "client",
            Origin::Load(_) => "load",
            Origin::Behaviour => "behaviour",
            Origin::Unknown => "unknown",
        };
        (kind, vec![self.description(origin)])
    }

    /// The step with this number in the plan, if it began.
    pub fn step(&self, number: u32) -> Option<&Step<'_>> {
        self.steps.iter().find(|step| step.number == number)
    }
}
