//! The state of pods, nodes and workloads at an instant, as far as the facts tell it.

use std::cell::OnceCell;

use clustersim_base::{Name, SortedMap, Time};
use clustersim_objects::{Change, Key, Kind, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Eviction};
use clustersim_simulator::engine::obstacle::LastExit;
use clustersim_simulator::engine::record::{Entry, EventObject, EventVersion, Record};

use crate::deciding::Setting;
use crate::model::Model;

/// What the facts until `at` say.
pub struct World<'r> {
    pub record: &'r Record,
    pub at: Time,
    /// Includes pods that are gone, unless a later pod has the same name.
    pub pods: SortedMap<&'r Key, Pod<'r>>,
    pub nodes: SortedMap<&'r str, Node<'r>>,
    /// The latest fact about the number of each workload's pods.
    pub counts: SortedMap<&'r Key, &'r Entry>,
    /// The changes of each workload's template.
    pub updates: SortedMap<&'r Key, Vec<&'r Entry>>,
    /// The facts of node autoscalers and the cloud.
    pub scaling: Vec<&'r Entry>,
    /// The top-level workload of each ReplicaSet and Job that belongs to one.
    owners: SortedMap<&'r Key, &'r Key>,
    /// The events of type Warning, by the object that they are about.
    warnings: SortedMap<&'r Key, Vec<&'r EventObject>>,
    settings: OnceCell<Vec<Setting>>,
}

pub struct Pod<'r> {
    pub key: &'r Key,
    pub created: &'r Entry,
    /// The top-level workload.
    pub owner: Option<&'r Key>,
    pub node: Option<&'r str>,
    pub phase: Phase,
    /// The reason of the phase, such as `Evicted`.
    pub reason: &'r str,
    pub is_ready: bool,
    /// The latest change of its readiness.
    pub readiness: Option<&'r Entry>,
    pub deleted: Option<&'r Entry>,
    pub removed: Option<&'r Entry>,
    pub containers: SortedMap<&'r str, Container<'r>>,
    /// The last attempt to schedule it, if it failed.
    pub unschedulable: Option<&'r Entry>,
    /// The last pull, if it failed.
    pub unpulled: Option<&'r Entry>,
    /// The last failed probe or other hindrance, if the pod is not ready since.
    pub unhealthy: Option<&'r Entry>,
    /// The last refused eviction, and the number of its step.
    pub refused: Option<(&'r Entry, u32)>,
    /// What the kubelet last reported about it.
    pub reported: Option<&'r str>,
    /// The kubelet's report and decision, if it has ended the pod.
    pub ended: Option<(&'r str, &'r Decision)>,
}

#[derive(Default)]
pub struct Container<'r> {
    pub is_running: bool,
    pub restarts: u32,
    pub started: Option<&'r Entry>,
    pub exited: Option<&'r Entry>,
    pub last_exit: Option<LastExit<'r>>,
    /// The last hindrance since its last exit.
    hindered: Option<&'r Entry>,
    /// The first exit with an error.
    pub failed: Option<&'r Entry>,
}

#[derive(Default)]
pub struct Node<'r> {
    /// The latest change of its condition Ready.
    pub readiness: Option<&'r Entry>,
    pub is_ready: bool,
    pub taints: SortedMap<&'r str, &'r Entry>,
    pub cordoned: Option<&'r Entry>,
    pub removed: Option<&'r Entry>,
}

impl Node<'_> {
    /// Whether the node was Ready once and no longer is.
    pub fn is_lost(&self) -> bool {
        !self.is_ready && self.readiness.is_some() || self.removed.is_some()
    }
}

impl<'r> World<'r> {
    pub fn new(record: &'r Record, at: Time) -> World<'r> {
        let mut world = World {
            record,
            at,
            pods: SortedMap::new(),
            nodes: SortedMap::new(),
            counts: SortedMap::new(),
            updates: SortedMap::new(),
            scaling: record
                .facts
                .iter()
                .take_while(|entry| entry.at <= at)
                .filter(|entry| entry.fact.what.scaling().is_some())
                .collect(),
            owners: SortedMap::new(),
            warnings: SortedMap::new(),
            settings: OnceCell::new(),
        };
        for entry in record.facts.iter().take_while(|entry| entry.at <= at) {
            let Subject::Object(key) = &entry.fact.subject else { continue };
            match key.kind() {
                Kind::Pod => world.pod(key, entry),
                Kind::Node => world.node(key, entry),
                kind if kind.is_workload() => match &entry.fact.what {
                    What::Replicas { .. } => {
                        world.counts.insert(key, entry);
                    }
                    _ if *entry.fact.change() == Change::Template => {
                        world.updates.entry(key).or_default().push(entry);
                    }
                    What::Created { owner: Some(owner), .. } => {
                        world.owners.insert(key, owner);
                    }
                    _ => {}
                },
                _ => {}
            }
        }
        for event in record.events.iter().filter(|event| event.warning && event.created.at <= at) {
            world.warnings.entry(&event.about.key).or_default().push(event);
        }
        world
    }

    fn pod(&mut self, key: &'r Key, entry: &'r Entry) {
        if let What::Created { owner, .. } = &entry.fact.what {
            let pod = Pod {
                key,
                created: entry,
                owner: owner.as_ref(),
                node: None,
                phase: Phase::Pending,
                reason: "",
                is_ready: false,
                readiness: None,
                deleted: None,
                removed: None,
                containers: SortedMap::new(),
                unschedulable: None,
                unpulled: None,
                unhealthy: None,
                refused: None,
                reported: None,
                ended: None,
            };
            self.pods.insert(key, pod);
        } else if let Some(pod) = self.pods.get_mut(key) {
            pod.add(entry);
        }
    }

    fn node(&mut self, key: &'r Key, entry: &'r Entry) {
        let node = self.nodes.entry(key.name()).or_default();
        match &entry.fact.what {
            What::Created { .. } => *node = Node::default(),
            What::Removed { .. } => node.removed = Some(entry),
            What::NodeReady { status, .. } => {
                node.is_ready = **status == *"True";
                node.readiness = Some(entry);
            }
            What::Tainted { taint, .. } => {
                node.taints.insert(taint, entry);
            }
            What::Untainted { taint, .. } => {
                node.taints.remove(taint.as_str());
            }
            _ if *entry.fact.change() == Change::Cordoned => node.cordoned = Some(entry),
            _ if *entry.fact.change() == Change::Uncordoned => node.cordoned = None,
            _ => {}
        }
    }

    /// The pods of a workload that are not gone.
    pub fn pods_of<'w>(&'w self, workload: &'w Key) -> impl Iterator<Item = &'w Pod<'r>> {
        let is_below = move |pod: &&Pod| match pod.owner {
            Some(owner) if owner == workload => true,
            // The facts name the top-level workload. The pods of a ReplicaSet or Job below it have
            // its name in theirs.
            Some(owner) if self.owner(workload) == Some(owner) => {
                let rest = pod.key.name().strip_prefix(workload.name()).and_then(|rest| rest.strip_prefix('-'));
                rest.is_some_and(|rest| !rest.contains('-')) && pod.key.namespace() == workload.namespace()
            }
            _ => false,
        };
        self.pods.values().filter(|pod| pod.removed.is_none()).filter(is_below)
    }

    /// The deciding settings of the whole run.
    pub fn settings(&self) -> &[Setting] {
        self.settings.get_or_init(|| clustersim_analysis::deciding::all(&Model::new(self.record)))
    }

    /// Whether the objects of the record are as they were at this time.
    pub fn is_end(&self) -> bool {
        self.at >= self.record.scenario.end
    }

    /// The top-level workload of a ReplicaSet or Job.
    pub fn owner(&self, key: &Key) -> Option<&'r Key> {
        self.owners.get(key).copied()
    }

    /// The ReplicaSets or Jobs of a workload.
    pub fn below<'w>(&'w self, workload: &'w Key) -> impl Iterator<Item = &'r Key> + 'w {
        self.owners.iter().filter(move |(_, owner)| **owner == workload).map(|(key, _)| *key)
    }

    /// The warnings about an object, each with its message at this time.
    pub fn warnings(&self, about: &Key) -> impl Iterator<Item = (&'r EventObject, &'r str)> {
        let events = self.warnings.get(about).into_iter().flatten();
        events.filter_map(|event| Some((*event, event.version(self.at)?.message.as_str())))
    }

    /// The latest warning about an object with one of these reasons.
    pub fn warning(&self, about: &Key, reasons: &[&str]) -> Option<(&'r EventObject, &'r EventVersion)> {
        let events = self.warnings.get(about)?.iter();
        let known = events.filter(|event| reasons.is_empty() || reasons.contains(&event.reason.as_str()));
        known.filter_map(|event| Some((*event, event.version(self.at)?))).max_by_key(|(_, version)| version.last)
    }
}

impl<'r> Pod<'r> {
    /// Why its kubelet has evicted it.
    pub fn eviction(&self) -> Option<&'r Eviction> {
        if let Some((_, Decision::Evicted(eviction))) = self.ended { Some(eviction) } else { None }
    }

    fn add(&mut self, entry: &'r Entry) {
        let container = |name: &'r Name| name.as_str();
        match &entry.fact.what {
            What::PodBound { node, .. } => {
                self.node = Some(node);
                (self.unschedulable, self.reported) = (None, None);
            }
            What::PodPhase { phase, reason, .. } => (self.phase, self.reason) = (*phase, reason),
            What::PodReady { ready, .. } => {
                (self.is_ready, self.readiness) = (*ready, Some(entry));
                if *ready {
                    self.unhealthy = None;
                }
            }
            What::DeletionMarked { .. } => self.deleted = Some(entry),
            What::Removed { .. } => self.removed = Some(entry),
            What::Unschedulable { .. } => self.unschedulable = Some(entry),
            What::Pulled { .. } => self.unpulled = None,
            What::PullFailed { .. } => self.unpulled = Some(entry),
            What::ContainerStarted { container: name, attempt } => {
                let known = self.containers.entry(container(name)).or_default();
                (known.is_running, known.restarts, known.started) = (true, *attempt, Some(entry));
            }
            What::ContainerExited { container: name, code, .. } => {
                let known = self.containers.entry(container(name)).or_default();
                (known.is_running, known.exited) = (false, Some(entry));
                let ran_for = known.started.map(|started| entry.at.since(started.at));
                known.last_exit = Some(LastExit { exited: entry, hindered: known.hindered.take(), ran_for });
                known.failed = known.failed.or((*code != 0).then_some(entry));
            }
            What::ProbeFailed { .. } => self.unhealthy = Some(entry),
            What::Hindered { container: name, .. } => {
                self.unhealthy = Some(entry);
                if let Some(known) = self.containers.get_mut(container(name)) {
                    known.hindered = Some(entry);
                }
            }
            What::Decided { text } => match entry.fact.decision() {
                Decision::EvictionRefused { step } => self.refused = Some((entry, *step)),
                decision @ (Decision::Evicted(_) | Decision::Ended) => {
                    self.reported = Some(text);
                    self.ended = Some((text.as_str(), decision));
                }
                Decision::Other | Decision::Webhook { .. } | Decision::Restored => self.reported = Some(text),
            },
            _ => {}
        }
    }
}
