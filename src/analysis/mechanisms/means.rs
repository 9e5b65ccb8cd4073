//! By which means the origin of a harm has led to it. `report/answer/cause.rs` words the result.

use clustersim_base::{Duration, Name, SortedSet, Time};
use clustersim_containers::docker::host::UpResult;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Setback};
use clustersim_protocol::wire::scaling::Blocker;
use clustersim_simulator::engine::obstacle::{LastExit, Obstacle, Refusal};
use clustersim_simulator::engine::plan::symptom::Symptom;
use clustersim_simulator::engine::record::Entry;

use super::{Finder, Mechanism, MechanismKind, tight_budget};
use crate::availability::SLOW;
use crate::causes::{chain, ran_for};
use crate::deciding::{Effect, Setting};
use crate::failures::has_restarted;
use crate::harms::{Answer, ETCD, Harm, HoldUp, Measure};
use crate::metrics::HarmKind;
use crate::model::{Model, path_name};
use crate::origin::Origin;
use crate::{Analysis, chains, symptoms};

/// The most facts between a missing pod and its own trouble.
const NEAR: usize = 6;

/// One explanation of a harm.
#[derive(Clone, Debug)]
pub enum Means {
    Mechanism(Mechanism),
    Setting(Setting),
    /// The pods of this workload still wait at the end of the run.
    Waiting(Key),
    Trouble(Trouble),
    /// A container has reached its memory limit only after this time.
    Leak(Box<Means>, Duration),
    HoldUp(HoldUp),
    /// A node was down when the dump was made.
    InDump(Symptom),
    /// The position of the fact that reports the starvation.
    StarvedNode(usize),
    /// The position of the fact that reports the overload of an API server or of etcd.
    OverloadedApi(usize),
    WebhookDown(Refusal),
    /// `by_clients`: the scenario's own clients have written to etcd.
    FullStore {
        by_clients: bool,
    },
    /// The position of a fact about failed requests, and the trouble behind them.
    Requests(usize, Option<Box<Means>>),
    /// The position of the call in the ending of the record.
    DeniedCall(usize),
    NoReadyPod,
    /// The position of a note in the story of a Docker host.
    Container(usize),
    Compose(UpResult),
    /// What a step or an expectation has reported itself.
    Reported(Name),
}

/// What has happened to a pod, or to the requests at one.
#[derive(Clone, Debug)]
pub enum Trouble {
    Obstacle(Obstacle),
    /// A container has ended, and is started again.
    Restarts(Obstacle),
    /// The position of the fact in which the kubelet says why.
    Evicted(usize),
    Preempted,
    NotServing,
    Late,
    Errors,
    UnknownHost,
}

impl Means {
    pub fn kind(&self) -> Option<MechanismKind> {
        Some(match self {
            Means::Mechanism(mechanism) => mechanism.kind,
            Means::Setting(setting) => setting.effect.mechanism()?.kind,
            Means::Leak(means, _) | Means::Requests(_, Some(means)) => return means.kind(),
            Means::Trouble(Trouble::Preempted) => MechanismKind::Preempted,
            Means::Trouble(Trouble::NotServing | Trouble::Late | Trouble::Errors) => MechanismKind::BadResponses,
            Means::Trouble(
                Trouble::Obstacle(_) | Trouble::Restarts(_) | Trouble::Evicted(_) | Trouble::UnknownHost,
            )
            | Means::Waiting(_)
            | Means::HoldUp(_)
            | Means::InDump(_)
            | Means::DeniedCall(_)
            | Means::Requests(_, None) => MechanismKind::Obstacle,
            Means::StarvedNode(_) => MechanismKind::StarvedNode,
            Means::OverloadedApi(_) => MechanismKind::OverloadedApi,
            Means::WebhookDown(_) => MechanismKind::WebhookDown,
            Means::FullStore { .. } => MechanismKind::FullStore,
            Means::NoReadyPod | Means::Container(_) | Means::Compose(_) | Means::Reported(_) => return None,
        })
    }

    /// The mechanism that remedies can answer.
    pub fn mechanism(&self) -> Option<&Mechanism> {
        if let Means::Mechanism(mechanism) = self {
            Some(mechanism)
        } else if let Means::Setting(setting) = self {
            setting.effect.mechanism()
        } else if let Means::Requests(_, Some(behind)) = self {
            behind.mechanism()
        } else {
            None
        }
    }
}

/// Finds the means of the harms in one answer.
pub struct Search<'a, 'r> {
    analysis: &'a Analysis<'r>,
    answer: &'a Answer,
    finder: Finder<'a, 'r>,
}

impl<'a, 'r> Search<'a, 'r> {
    pub fn new(analysis: &'a Analysis<'r>, answer: &'a Answer) -> Search<'a, 'r> {
        Search { analysis, answer, finder: Finder::new(&analysis.model) }
    }

    /// Why a harm has happened, and then why it has lasted. Empty if the record does not tell.
    pub fn of(&self, harm: &Harm) -> Vec<Means> {
        let own = self.of_own(harm);
        let outage = self.answer.outage_behind(&self.analysis.model, harm);
        let is_vague = own.iter().all(|means| matches!(means, Means::Trouble(_) | Means::Requests(..)));
        let of_outage = outage.filter(|_| is_vague).map(|outage| self.of_own(outage)).unwrap_or_default();
        let has_path = |fact: &usize| {
            let entry = &self.analysis.model.record.facts[*fact];
            chains::call_behind(self.analysis.model.record, entry).is_some()
                || entry.fact.setback().is_some_and(|setback| *setback != Setback::NoEndpoint)
        };
        let says_more = of_outage.first().is_some_and(|first| first.mechanism().is_some())
            && !own.iter().any(|means| matches!(means, Means::Requests(fact, _) if has_path(fact)));
        let found = if own.is_empty() || says_more { of_outage } else { own };
        let mut found = if found.is_empty() { Vec::from_iter(self.of_removal(harm)) } else { found };
        if !found.iter().any(|means| matches!(means, Means::OverloadedApi(_))) {
            found.extend(self.of_overload(harm));
        }
        found
    }

    /// The overload of the API that has kept the control plane from ending a harm.
    fn of_overload(&self, harm: &Harm) -> Option<Means> {
        use HarmKind::*;
        let (model, measure) = (&self.analysis.model, &harm.measure);
        let waiting = [MissingPodSeconds, SecondsWithoutPods, StalledSeconds, UnfinishedRollout, FailedStep, Restarts];
        if !waiting.contains(&harm.kind) && harm.kind != LeaderlessSeconds {
            return None;
        }
        let (from, until) = (measure.from?, measure.until.unwrap_or(model.end));
        let slow = self.answer.harms.iter().filter(|it| it.kind == SlowApiSeconds).flat_map(|it| &it.measure.periods);
        let shared =
            |period: &Measure| period.until.unwrap_or(until).min(until).since(period.from.unwrap_or(from).max(from));
        let longest = slow.max_by_key(|period| shared(period))?;
        longest.fact.filter(|_| shared(longest) * 2 > until.since(from)).map(Means::OverloadedApi)
    }

    /// The deletion or the scale-down behind a harm. Nothing is missing after those, so no outage
    /// stands behind it.
    fn of_removal(&self, harm: &Harm) -> Option<Means> {
        let (model, object) = (&self.analysis.model, harm.measure.object.as_ref()?);
        let workloads = match object.kind().is_workload() {
            true => SortedSet::from([object]),
            false => model.levels().selections.owners(model, object),
        };
        let time = model.began(harm.origin)..=harm.measure.until.unwrap_or(model.end);
        let mut found = workloads.into_iter().filter_map(|workload| self.finder.of_loss(workload, time.clone()));
        found.find(|mechanism| mechanism.kind.is_removal()).map(Means::Mechanism)
    }

    fn of_own(&self, harm: &Harm) -> Vec<Means> {
        let model = &self.analysis.model;
        let is_own = |setting: &&Setting| {
            setting.concerns().any(|key| Some(key) == harm.measure.object.as_ref()) && fits(model, setting, harm.origin)
        };
        let mut settings = self.answer.settings.iter().filter(is_own);
        // A probe that kills comes before the back-off that follows.
        if !matches!(harm.kind, HarmKind::FailedRequests | HarmKind::KilledPods)
            && harm.measure.obstacle.is_none()
            && let Some(probe) = settings.clone().find(|setting| matches!(setting.effect, Effect::Restarts { .. }))
        {
            return vec![Means::Setting(probe.clone())];
        }
        let (mechanism, direct) = (self.of_loss(harm), self.direct(harm));
        let is_passing_outage = harm.kind != HarmKind::MissingPodSeconds && !harm.measure.lasts;
        match (mechanism, direct) {
            (Some(mechanism), Some(wait @ Means::HoldUp(_))) if is_passing_outage => vec![mechanism, wait],
            (Some(mechanism), _) if is_passing_outage => vec![mechanism],
            (_, Some(direct)) => vec![direct],
            (Some(mechanism), None) => vec![mechanism],
            (None, None) => {
                let other = settings.find(|setting| setting.effect.mechanism().is_none());
                Vec::from_iter(other.cloned().map(Means::Setting))
            }
        }
    }

    /// The mechanism by which the pods behind a harm have ended.
    fn of_loss(&self, harm: &Harm) -> Option<Means> {
        use HarmKind::*;
        let model = &self.analysis.model;
        let (object, measure) = (harm.measure.object.as_ref()?, &harm.measure);
        let time = measure.from?..=measure.until.unwrap_or(model.end);
        let workloads = if [MissingPodSeconds, SecondsWithoutPods, BelowStrategySeconds].contains(&harm.kind) {
            vec![object]
        } else if [SecondsWithoutEndpoints, BelowBudgetSeconds].contains(&harm.kind) {
            Vec::from_iter(model.levels().selections.owners(model, object))
        } else {
            return None;
        };
        workloads.into_iter().find_map(|workload| self.finder.of_loss(workload, time.clone())).map(Means::Mechanism)
    }

    /// What the facts of the harm itself show.
    fn direct(&self, harm: &Harm) -> Option<Means> {
        use HarmKind::*;
        let model = &self.analysis.model;
        let record = model.record;
        if let Some(means) = self.of_container(harm).or_else(|| self.of_full_store(harm)) {
            return Some(means);
        }
        let entry = harm.measure.fact.map(|fact| &record.facts[fact]);
        match harm.kind {
            FailedRequests => self.of_requests(harm),
            FailedStep => self.of_step(harm),
            UnfinishedRemovals => self.of_held_removal(harm),
            FailedExpectation => {
                let mut verdicts = record.expectations.iter();
                let verdict = verdicts.find(|it| *it.description == *harm.subject && !it.seen.is_empty())?;
                Some(Means::Reported(verdict.seen.clone()))
            }
            QueuedSeconds => Some(Means::Reported(entry?.fact.what.queueing()?.to_string().into())),
            MissingPodSeconds | SecondsWithoutPods | StalledSeconds | UnfinishedRollout | UnfinishedJobs
            | JobSeconds | WaitingPodSeconds | LostPods | Restarts | Evictions | Preemptions => {
                of_pods(model, harm, entry)
            }
            OomKills => {
                let means = of_pods(model, harm, entry)?;
                Some(match growth(model, harm) {
                    Some(ran) => Means::Leak(Box::new(means), ran),
                    None => means,
                })
            }
            DeniedCalls => {
                let mut calls = record.ending.denied_calls.iter();
                calls.position(|it| it.caller == harm.measure.object && !it.is_optional).map(Means::DeniedCall)
            }
            SecondsWithoutEndpoints if harm.measure.has_never_served => Some(Means::NoReadyPod),
            SecondsWithoutEndpoints | DeadEndpointSeconds | BelowBudgetSeconds | BelowStrategySeconds => None,
            LeaderlessSeconds => refusal(model, entry?).or_else(|| overload(model, entry?)),
            SlowApiSeconds | ApiServerKills => overload(model, entry?),
            KilledPods => grace_period(model, harm).map(Means::Setting),
            SlowSeconds | MissedRuns | LateRuns | LeaderChanges | FullSeconds | PendingPods | WantedPods | Nodes
            | Dollars | StepSeconds | DeletedPods | NeedlessPods => None,
        }
    }

    fn of_step(&self, harm: &Harm) -> Option<Means> {
        let model = &self.analysis.model;
        let mut steps = model.record.failed_steps.iter().chain(&model.record.unfinished);
        let Some(step) = steps.find(|step| *step.description == *harm.subject) else {
            let up = &self.analysis.docker()?.record.up;
            return (!matches!(up, UpResult::Started(_))).then(|| Means::Compose(up.clone()));
        };
        let tight = step.objects.iter().find_map(|key| self.of_budget(key));
        Some(tight.map_or_else(|| Means::Reported(step.reason.clone()), Means::Mechanism))
    }

    fn of_held_removal(&self, harm: &Harm) -> Option<Means> {
        let held = harm.held_removal(self.analysis.model.record)?;
        let tight = if let Blocker::Budget(budget) = &held.blocker { self.of_budget(budget) } else { None };
        let reported = || Means::Reported(format!("pod {} {}", path_name(&held.pod), held.blocker).into());
        Some(tight.map_or_else(reported, Means::Mechanism))
    }

    fn of_budget(&self, key: &Key) -> Option<Mechanism> {
        let model = &self.analysis.model;
        tight_budget::find(self.finder.object(key)?, &Vec::from_iter(model.levels().selections.owners(model, key)))
    }

    /// The mechanisms of the harms and dips, each once. Those of the gravest harms come first.
    pub fn mechanisms(&self) -> Vec<Mechanism> {
        /// Further harms rarely show anything new.
        const MOST_HARMS: usize = 50;
        let mut all = Vec::new();
        for harm in self.answer.all().take(MOST_HARMS) {
            all.extend(self.of(harm).iter().chain(&self.of_loss(harm)).filter_map(Means::mechanism).cloned());
        }
        for setting in &self.answer.settings {
            all.extend(setting.effect.mechanism().cloned());
            if let (Effect::RefusesEviction { .. }, Subject::Object(budget)) = (&setting.effect, &setting.of) {
                all.extend(self.of_budget(budget));
            }
        }
        let mut seen = SortedSet::new();
        all.retain(|mechanism| seen.insert((mechanism.kind, mechanism.objects.clone())));
        all
    }

    /// The harms that a full etcd does: to its clients, to the leaders' Leases, and to steps.
    fn of_full_store(&self, harm: &Harm) -> Option<Means> {
        let model = &self.analysis.model;
        let is_full_at = |at: Time| {
            let samples = &model.record.samples;
            let sample = samples.get(samples.partition_point(|sample| sample.at < at)).or(samples.last());
            sample.is_some_and(|sample| sample.etcd.iter().any(|member| member.no_space))
        };
        let needs_writes = if harm.kind == HarmKind::FailedRequests {
            harm.subject == ETCD && harm.measure.object.is_none()
        } else if harm.kind == HarmKind::LeaderlessSeconds {
            harm.subject != ETCD
        } else if harm.kind == HarmKind::FailedStep {
            let step = model.record.unfinished.iter().find(|step| *step.description == *harm.subject);
            step.is_some_and(|step| step.objects.iter().all(|key| key.kind() != Kind::PodDisruptionBudget))
        } else {
            harm.kind == HarmKind::FullSeconds
        };
        let at = if harm.kind == HarmKind::FailedStep { model.end } else { harm.measure.from.unwrap_or(model.end) };
        let is_full = needs_writes && (is_full_at(at) || is_full_at(at + Duration::from_secs(2)));
        is_full.then(|| Means::FullStore { by_clients: !self.analysis.clients.buckets.is_empty() })
    }

    /// What happened to a Docker container between the origin of its harm and its failure.
    fn of_container(&self, harm: &Harm) -> Option<Means> {
        let story = &self.analysis.docker()?.record.story;
        let note = harm.measure.note?;
        // The nearest cause is often just the exit, and the one before it says why.
        let is_own = |cause: &usize| story.notes[*cause].container == story.notes[note].container;
        let means = story.causes(note).take(2).take_while(is_own).last()?;
        // A cause without a cause is the origin, which is named already.
        story.causes(means).next()?;
        Some(Means::Container(means))
    }

    fn of_requests(&self, harm: &Harm) -> Option<Means> {
        let model = &self.analysis.model;
        let (fact, measure) = (harm.measure.fact?, &harm.measure);
        let entry = &model.record.facts[fact];
        let setback = entry.fact.setback()?;
        let call = chains::call_behind(model.record, entry);
        // A chain that goes on through a need has named the trouble of the pod.
        let ends_here = call.as_ref().is_none_or(|call| call.setback == *setback.deepest());
        let of_table = || {
            let time = measure.from?..=measure.until.unwrap_or(model.end) + Duration::from_secs(1);
            let found = self.finder.of_requests(measure.object.as_ref()?, time);
            found.into_iter().next().map(|(_, mechanism)| Means::Mechanism(mechanism))
        };
        let has_path = call.is_some() || setback.blockage().is_some();
        let mut behind = starvation(model, entry).or_else(|| refusal(model, entry));
        if ends_here && behind.is_none() {
            let trouble = trouble(model, entry);
            let is_plain = matches!(trouble, None | Some(Trouble::NotServing | Trouble::Late));
            let is_at_pod =
                matches!(setback.innermost(), Setback::NotListening { .. } | Setback::TimedOut { is_busy: false, .. });
            behind = (is_plain && is_at_pod).then(of_table).flatten().or(trouble.map(Means::Trouble));
        }
        let has_own_words = matches!(
            call.as_ref().map_or(setback, |call| &call.setback),
            Setback::QueueFull | Setback::TimedOut { is_busy: true, .. }
        ) || matches!(setback, Setback::Errors { .. } | Setback::Slow { .. });
        if has_path || has_own_words { Some(Means::Requests(fact, behind.map(Box::new))) } else { behind }
    }
}

/// The setting that has killed pods.
fn grace_period(model: &Model, harm: &Harm) -> Option<Setting> {
    let (owner, fact) = (harm.measure.object.as_ref()?, harm.measure.fact?);
    let kill = model.grace_kill(model.pods.iter().find(|pod| pod.exits.contains(&fact))?)?;
    Some(Setting {
        of: Subject::Object(owner.clone()),
        value: Some(kill.grace_seconds.to_string()),
        effect: Effect::Kills(kill.needs),
        at: kill.at,
        harmed: vec![owner.clone()],
    })
}

impl Answer {
    /// The outage behind failed requests. It has their origin, and the name of their deepest
    /// callee.
    pub fn outage_behind(&self, model: &Model, requests: &Harm) -> Option<&Harm> {
        let setback = model.record.facts[requests.measure.fact?].fact.setback()?;
        let callee = setback.call().and_then(|call| call.deepest()?.callee.service());
        let name = callee.map_or(requests.subject.clone(), path_name);
        self.harms.iter().find(|other| {
            other.kind == HarmKind::SecondsWithoutPods && other.subject == name && other.origin == requests.origin
        })
    }
}

/// How long a container ran until its limit, if it has not just started too large.
fn growth(model: &Model, harm: &Harm) -> Option<Duration> {
    let killed = &model.record.facts[harm.measure.fact?];
    let What::ContainerExited { out_of_memory: Some(limit), .. } = &killed.fact.what else { return None };
    ran_for(model.record, killed).filter(|ran| harm.origin == Origin::Behaviour && !limit.is_empty() && *ran > SLOW)
}

fn of_pods(model: &Model, harm: &Harm, entry: Option<&Entry>) -> Option<Means> {
    let record = model.record;
    if let Some(workload) = &harm.measure.object {
        if let Some(trouble) = hidden_trouble(model, workload) {
            return Some(Means::Trouble(trouble));
        }
        if harm.measure.lasts && record.ending.waiting.iter().any(|group| group.workload.as_ref() == Some(workload)) {
            return Some(Means::Waiting(workload.clone()));
        }
        if matches!(harm.origin, Origin::Start | Origin::Unknown)
            && let Some(symptom) = symptoms::of_lost_node(model, workload)
        {
            return Some(Means::InDump(symptom.clone()));
        }
    }
    if let Some(hold_up) = &harm.measure.hold_up {
        return Some(Means::HoldUp(hold_up.clone()));
    }
    let near = entry.into_iter().flat_map(|entry| [entry].into_iter().chain(chain(record, entry)).take(NEAR));
    let own = near.take_while(|entry| !is_starvation(entry));
    for shown_by in own.chain(harm.measure.obstacle.map(|fact| &record.facts[fact])) {
        if let Some(trouble) = trouble_of_pod(model, shown_by) {
            return Some(Means::Trouble(with_reason_of_exit(model, harm, shown_by, trouble)));
        }
    }
    starvation(model, entry?).or_else(|| overload(model, entry?))
}

/// Adds why a container has exited, if the simulator knows more than its code.
fn with_reason_of_exit(model: &Model, harm: &Harm, entry: &Entry, mut trouble: Trouble) -> Trouble {
    if let Trouble::Obstacle(exit @ Obstacle::Exits { .. }) | Trouble::Restarts(exit @ Obstacle::Exits { .. }) =
        &mut trouble
        && let Some(workload) = &harm.measure.object
        && let Some(last) = LastExit::find(&model.record.facts, entry)
        && let Some(with_reason) = last.in_record(model.record, workload)
    {
        *exit = with_reason;
    }
    trouble
}

/// What the last status of a workload's pods does not tell: a container keeps a Job running, or a
/// probe has killed the one that backs off.
fn hidden_trouble(model: &Model, key: &Key) -> Option<Trouble> {
    let workload = model.workloads.binary_search_by_key(&key, |workload| workload.key).ok()?;
    let mut unready = model.pods_of(workload).filter(|pod| pod.alive_at(model.end) && !pod.is_ready);
    unready.find_map(|pod| {
        if let Some(outlived) = model.outlived(pod) {
            return Some(Trouble::Obstacle(outlived));
        }
        let cause = chain(model.record, &model.record.facts[*pod.exits.last()?]).next()?;
        trouble_of_pod(model, cause).filter(|_| matches!(cause.fact.what, What::ProbeFailed { .. }))
    })
}

/// The starved node on the way from the origin to this fact.
fn starvation(model: &Model, entry: &Entry) -> Option<Means> {
    let mut all = [entry].into_iter().chain(chain(model.record, entry));
    let starved = all.find(|cause| matches!(cause.fact.what, What::Starved { .. }))?;
    model.position(starved.id).map(Means::StarvedNode)
}

/// The overload of the API on the way from the origin to this fact.
fn overload(model: &Model, entry: &Entry) -> Option<Means> {
    let mut all = [entry].into_iter().chain(chain(model.record, entry));
    let strained = all.find(|cause| matches!(cause.fact.what, What::Strained(_)))?;
    model.position(strained.id).map(Means::OverloadedApi)
}

/// The webhook whose refusals have led to a fact.
fn refusal(model: &Model, entry: &Entry) -> Option<Means> {
    chain(model.record, entry).find_map(|cause| {
        let Decision::Webhook { refusal, .. } = cause.fact.decision() else { return None };
        Refusal::parse(refusal).map(Means::WebhookDown)
    })
}

/// The nearest trouble of a pod behind failed requests.
pub fn trouble(model: &Model, failed: &Entry) -> Option<Trouble> {
    // Further back, the facts are about other pods.
    let mut near = chain(model.record, failed).take(5).peekable();
    match (near.peek(), failed.fact.setback().map(Setback::deepest)) {
        (_, Some(Setback::QueueFull | Setback::TimedOut { is_busy: true, .. })) => None,
        (None, Some(Setback::NotListening { .. })) => Some(Trouble::NotServing),
        (None, Some(Setback::TimedOut { .. } | Setback::Slow { .. })) => Some(Trouble::Late),
        (None, Some(Setback::Errors { .. })) => Some(Trouble::Errors),
        (None, Some(Setback::UnknownHost)) => Some(Trouble::UnknownHost),
        _ => near.take_while(|entry| !is_starvation(entry)).find_map(|entry| trouble_of_pod(model, entry)),
    }
}

/// Behind a starvation, a chain of causes tells the past of the pod that took the memory, which did
/// not harm the others. The same holds for an overload of the API.
fn is_starvation(entry: &Entry) -> bool {
    matches!(entry.fact.what, What::Starved { .. } | What::Strained(_))
}

/// The trouble of a pod that a fact reports.
fn trouble_of_pod(model: &Model, entry: &Entry) -> Option<Trouble> {
    match (&entry.fact.subject, &entry.fact.what, entry.fact.decision()) {
        (_, _, Decision::Evicted(_)) => model.position(entry.id).map(Trouble::Evicted),
        (_, What::Nominated { .. }, _) => Some(Trouble::Preempted),
        (Subject::Object(pod), ..) => {
            let is_stopped = |cause: &Entry| cause.fact.subject == entry.fact.subject;
            match Obstacle::of_fact(&model.record.facts, entry)? {
                Obstacle::Exits { .. } if chain(model.record, entry).take(1).any(is_stopped) => None,
                ended @ (Obstacle::Exits { .. } | Obstacle::OutOfMemory { .. }) if has_restarted(model, pod) => {
                    Some(Trouble::Restarts(ended))
                }
                other => Some(Trouble::Obstacle(other)),
            }
        }
        _ => None,
    }
}

/// False if a setting had its effect on a node that this fault has not hit.
fn fits(model: &Model, setting: &Setting, origin: Origin) -> bool {
    let (Effect::Tolerates { node, .. }, Origin::Fault(fault)) = (&setting.effect, origin) else { return true };
    let hit = model.nodes_hit(&model.faults()[fault]);
    hit.is_empty() || model.node_number(node).is_some_and(|node| hit.contains(&node))
}
