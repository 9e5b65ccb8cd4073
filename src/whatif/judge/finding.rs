//! The result of a judge: one harm or unknown, with its cause and its remedy.

use std::cmp::Reverse;
use std::fmt::Display;

use clustersim_analysis::harms::{Class, Damage, Gravity};
use clustersim_analysis::mechanisms::{Mechanism, MechanismKind};
use clustersim_analysis::members::Remainder;
use clustersim_analysis::model::path_name;
use clustersim_base::{Duration, Name, SortedMap};
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::Hindrance;
use clustersim_simulator::engine::obstacle::Obstacle;
use serde::Serialize;

use super::rules::calls::CutCall;
use super::{Edit, FailedEntry, FindingName, Risk};
use crate::advice::fix::Fix;
use crate::advice::instead::{self, Instead};
use crate::answer::Verdict;
use crate::change::inputs::Location;

/// What a finding is about. Findings of two runs correspond if their subjects are equal.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum About {
    Object(Key),
    /// The number of a change in its experiment, and its description.
    Change(usize, String),
    /// A file, a field, or a fixed name such as `limit`.
    Topic(String),
}

impl From<&Key> for About {
    fn from(key: &Key) -> About {
        About::Object(key.clone())
    }
}

impl From<&str> for About {
    fn from(topic: &str) -> About {
        About::Topic(topic.to_owned())
    }
}

impl Serialize for About {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            About::Object(key) => serializer.collect_str(key),
            About::Change(_, text) | About::Topic(text) => serializer.serialize_str(text),
        }
    }
}

/// One thing that the changes do, or may do. Its figures are those of its first seed.
#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    pub class: Class,
    pub name: FindingName,
    pub subject: About,
    pub summary: String,
    /// Empty if it is not known.
    pub cause: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mechanism: Option<MechanismKind>,
    pub instead: Option<String>,
    /// The manifests that the advice changes, as strategic merge patches in YAML.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub patch: String,
    /// Whether the failed requests are those of the scenario.
    #[serde(skip)]
    pub(crate) has_real_requests: bool,
    /// The workloads that suffer, as `NAMESPACE/NAME`.
    pub workloads: Vec<String>,
    /// The entries that it takes down, or may take down.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<FailedEntry>,
    /// The workloads that a chain of calls may let fail, as `NAMESPACE/NAME`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub callers: Vec<String>,
    /// Whether it is the outage of a Service that is no entry, and that nothing is known to call.
    #[serde(skip)]
    pub(crate) has_no_known_caller: bool,
    pub seeds: Vec<u64>,
    /// The manifest that it is about, if the question has one.
    #[serde(flatten)]
    pub location: Option<Location>,
    /// The name, if the output offers `--accept`: for an unknown, and for harm from manifests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
    /// Whether it is a doubt without evidence in the inputs.
    #[serde(rename = "onlyProgramKnows", skip_serializing_if = "std::ops::Not::not")]
    pub only_program_knows: bool,
    /// The verdict of a run that follows the advice, if the advice was simulated by itself.
    #[serde(rename = "verdictWithAdvice", skip_serializing_if = "Option::is_none")]
    pub verdict_with_advice: Option<Verdict>,
    /// The object, field or topic under which a ranking or a check-up lists an unknown.
    #[serde(skip)]
    pub(crate) label: Option<String>,
    #[serde(skip)]
    pub(crate) remedy: Option<Instead>,
    /// All rows that answer its mechanisms.
    #[serde(skip)]
    pub(crate) fixes: Vec<Fix>,
    /// See [`Explanation::nodes_to_add`].
    #[serde(skip)]
    pub(crate) nodes_to_add: Option<SortedMap<Name, usize>>,
    /// The class that the finding has if the simulated cause is certain.
    #[serde(skip)]
    pub(crate) would_be: Class,
    /// The objects whose gauges show the finding.
    #[serde(skip)]
    pub(crate) gauges: Vec<Key>,
    /// How long nothing is ready. [`FOR_GOOD`] if that lasts until the end.
    #[serde(skip)]
    pub(crate) outage: Duration,
    /// The pods that its workload has left.
    #[serde(skip)]
    pub(crate) remainder: Option<Remainder>,
    #[serde(skip)]
    pub(crate) cut: Option<CutCall>,
    #[serde(skip)]
    pub(crate) gives_way_to: Option<GivesWayTo>,
}

/// When a finding says nothing new. Merging then drops it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum GivesWayTo {
    /// Another finding about its subject has this risk.
    Risk(Risk),
    /// Its subject is down permanently.
    LastingOutage,
    /// Its subject has harm in the run that the user has not accepted.
    OpenHarm,
    /// There is any other finding about its subject.
    Any,
}

/// Longer than any run.
pub(crate) const FOR_GOOD: Duration = Duration::from_secs(365 * 86_400);

impl Finding {
    pub(crate) fn new(
        class: Class,
        subject: impl Into<About>,
        summary: String,
        why: impl Into<Explanation>,
    ) -> Finding {
        let (would_be, subject, why) = (class, subject.into(), why.into());
        let class = if why.is_unsure { class.max(Class::Unknown) } else { class };
        let name = match &subject {
            About::Object(key) => path_name(key),
            About::Change(_, description) => description.rsplit(' ').next().unwrap_or_default().to_owned(),
            About::Topic(topic) => topic.clone(),
        };
        Finding {
            class,
            name: FindingName { is_maybe: class != would_be, ..FindingName::new(Risk::Of(would_be), &subject) },
            accept: None,
            only_program_knows: false,
            label: (class == Class::Unknown).then_some(name),
            subject,
            summary,
            cause: why.cause,
            instead: why.instead.as_ref().map(ToString::to_string),
            verdict_with_advice: None,
            patch: String::new(),
            has_real_requests: false,
            remedy: why.instead,
            mechanism: why.mechanism,
            fixes: why.fixes,
            nodes_to_add: why.nodes_to_add,
            would_be,
            workloads: Vec::new(),
            entries: Vec::new(),
            callers: Vec::new(),
            has_no_known_caller: false,
            seeds: Vec::new(),
            location: None,
            gauges: Vec::new(),
            outage: Duration::ZERO,
            remainder: None,
            cut: None,
            gives_way_to: None,
        }
    }

    pub(crate) fn unknown(
        risk: Risk,
        subject: impl Into<About>,
        summary: String,
        why: impl Into<Explanation>,
    ) -> Finding {
        let finding = Finding::new(Class::Unknown, subject, summary, why);
        Finding { name: FindingName::new(risk, &finding.subject), ..finding }
    }

    /// A removal, or a fact that contradicts an assumption. It has no label.
    pub(crate) fn contradiction(
        class: Class,
        risk: Risk,
        key: &Key,
        summary: String,
        why: impl Into<Explanation>,
    ) -> Finding {
        Finding { label: None, ..Finding::new(class, key, summary, why).called(risk) }
    }

    /// Replaces the cause and the remedy. An unsure cause makes the finding unsure.
    pub(crate) fn explain(&mut self, why: Explanation) {
        if why.is_unsure {
            self.class = self.class.max(Class::Unknown);
            self.name.is_maybe = self.class != self.would_be;
        }
        self.cause = why.cause;
        self.instead = why.instead.as_ref().map(ToString::to_string);
        self.remedy = why.instead;
        self.mechanism = why.mechanism;
        self.fixes = why.fixes;
        self.nodes_to_add = why.nodes_to_add;
    }

    /// Sets the risk in the name.
    pub(crate) fn called(self, risk: Risk) -> Finding {
        Finding { name: FindingName { risk, detail: String::new(), ..self.name }, ..self }
    }

    /// Sets the field, resource or key in the name.
    pub(crate) fn detailed(self, detail: impl Display) -> Finding {
        Finding { name: FindingName { detail: detail.to_string().replace(':', "-"), ..self.name }, ..self }
    }

    /// Sets the object in the name, if that is not the subject.
    pub(crate) fn about(self, key: &Key) -> Finding {
        Finding { name: FindingName { kind: key.kind().name(), object: path_name(key), ..self.name }, ..self }
    }

    /// A finding about a workload that suffers itself.
    pub(crate) fn of_workload(class: Class, key: &Key, summary: String, why: impl Into<Explanation>) -> Finding {
        Finding::new(class, key, summary, why).affecting(key, &[])
    }

    /// Sets how long nothing is ready.
    pub(crate) fn down_for(self, outage: Duration) -> Finding {
        Finding { outage, ..self }
    }

    /// Adds the measured object and its workloads. An object without any stands for itself.
    pub(crate) fn affecting(self, key: &Key, workloads: &[&Key]) -> Finding {
        let workloads = workloads.iter().copied().chain(workloads.is_empty().then_some(key));
        Finding { gauges: vec![key.clone()], workloads: workloads.map(path_name).collect(), ..self }
    }

    pub(crate) fn giving_way(self, when: GivesWayTo) -> Finding {
        Finding { gives_way_to: Some(when), ..self }
    }

    /// Sets the label of an unknown.
    pub(crate) fn named(self, name: impl Display) -> Finding {
        Finding { label: self.label.as_ref().map(|_| name.to_string()), ..self }
    }

    /// Whether the finding is that this workload lacks pods at the end.
    pub(crate) fn lacks_pods_of(&self, workload: &Key) -> bool {
        [Class::Blocked, Class::MissingReplicas].contains(&self.would_be) && self.subject == workload.into()
    }

    /// A sort key that puts the gravest first.
    pub fn gravity(&self) -> impl Ord + use<> {
        (self.urgency(), self.harm_gravity(), self.class, Reverse(self.seeds.len()))
    }

    /// The part of the order that comes before any size. A stopped control plane explains all else.
    pub(crate) fn urgency(&self) -> impl Ord + use<> {
        (self.class != Class::ControlPlane, self.class.verdict(), self.harm_gravity().urgency)
    }

    pub(crate) fn harm_gravity(&self) -> Gravity {
        let outage = if self.class.verdict() == Verdict::Harm { self.outage } else { Duration::ZERO };
        Gravity::new(self.lasts(), self.damage(), outage, outage.nanos())
    }

    fn lasts(&self) -> bool {
        self.class.verdict() == Verdict::Harm && self.may_last()
    }

    /// Whether it is harm that does not pass, if its cause is certain.
    pub(crate) fn may_last(&self) -> bool {
        self.would_be.verdict() == Verdict::Harm
            && (self.outage == FOR_GOOD
                || matches!(self.would_be, Class::LostPod | Class::MissingReplicas | Class::SystemComponent))
    }

    pub(crate) fn damage(&self) -> Damage {
        // A Service that still has endpoints follows the outages, even if real requests fail.
        let is_outage = self.outage > Duration::ZERO || (self.class == Class::FailedRequests && self.has_real_requests);
        match self.class.damage() {
            damage if is_outage && damage >= Damage::Pods && self.class.verdict() == Verdict::Harm => Damage::Outage,
            damage => damage,
        }
    }
}

/// The cause of a finding.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    pub cause: String,
    pub mechanism: Option<MechanismKind>,
    pub instead: Option<Instead>,
    pub fixes: Vec<Fix>,
    /// Whether the real cluster may not have this cause.
    pub is_unsure: bool,
    /// Whether it is known that time does not remove the cause.
    pub is_lasting: bool,
    /// Set if pods stay Pending because the nodes are full: how many copies of which nodes would
    /// make room. It is empty if they were not counted.
    pub nodes_to_add: Option<SortedMap<Name, usize>>,
}

impl Explanation {
    pub fn new(cause: impl Into<String>) -> Explanation {
        Explanation { cause: cause.into(), ..Explanation::default() }
    }

    /// The words of a mechanism, and the rows that answer it.
    pub fn of(mechanism: &Mechanism, edit: &Edit) -> Explanation {
        let objects = Vec::from_iter(mechanism.objects.iter().filter_map(|key| edit.get(key)));
        Explanation::new(&mechanism.words).answered(mechanism.kind, &objects)
    }

    /// Names the mechanism, and takes the advice from the rows that answer it in these objects.
    pub fn answered(self, kind: MechanismKind, objects: &[&Object]) -> Explanation {
        let all = instead::answering(kind, objects);
        let fixes = all.iter().filter_map(Instead::fix).cloned().collect();
        Explanation { mechanism: Some(kind), instead: all.into_iter().next().or(self.instead), fixes, ..self }
    }

    pub fn instead(self, remedy: impl Into<Instead>) -> Explanation {
        Explanation { instead: Some(remedy.into()), ..self }
    }

    /// Begins the cause with what has led to it.
    pub fn after(self, origin: &str) -> Explanation {
        Explanation { cause: format!("{origin}: {}", self.cause), ..self }
    }

    pub fn unsure(self, why: &str) -> Explanation {
        Explanation {
            cause: format!("{}; {why}", self.cause),
            is_unsure: true,
            instead: None,
            fixes: Vec::new(),
            ..self
        }
    }

    /// Adds the remedy for the obstacle of a workload's pods, and whether it lasts.
    pub fn due_to(self, obstacle: &Obstacle, workload: &Key) -> Explanation {
        // The program may listen on a port that its pod does not declare.
        let is_unsure = self.is_unsure
            || matches!(obstacle, Obstacle::Hindered(Hindrance::UndeclaredPort { .. }))
            || is_assumed_from_dump(obstacle);
        let (mechanism, instead) = (Some(MechanismKind::Obstacle), obstacle.remedy(workload).map(Instead::Remedy));
        Explanation { mechanism, instead, is_unsure, is_lasting: !obstacle.may_pass(), ..self }
    }
}

/// Whether a new pod fails only on the assumption that the cause of a broken one is still there.
pub(super) fn is_assumed_from_dump(obstacle: &Obstacle) -> bool {
    matches!(obstacle, Obstacle::Hindered(Hindrance::InDump(diagnosis)) if diagnosis.is_assumed)
}

impl<T: Into<String>> From<T> for Explanation {
    fn from(cause: T) -> Explanation {
        Explanation::new(cause)
    }
}
