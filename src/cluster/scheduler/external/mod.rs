//! Lets a user's program take the scheduler's decisions, in a cluster or with the scheduler alone.
//!
//! The owner of a [`Snapshot`] reports its changes to a [`Dialogue`]. While a pod waits, the
//! dialogue passes them on as one line, checks the response against the filters (`decisions`), and
//! returns [`Order`]s. The host lends it the [`Peer`] for that time, so the scheduler has no I/O.
//!
//! Invariant: when the policy decides, it has heard of every change of the snapshot.

mod decisions;
mod protocol;

use clustersim_base::{Map, Name, SortedSet, Stream, Time, stable_hash};
use clustersim_objects::Key;
use clustersim_objects::node::taints;
pub use protocol::EndReason;
use protocol::{Event, NodeOffer, PodDescription, PolicyDecision, Resources};

use crate::{PodInfo, PodVolumes, Profiles, Slot, Snapshot};

/// The policy may take this many turns at one instant, plus ten for each pod that it knows.
const MOST_TURNS: usize = 10_000;

/// The program, or its saved decisions. An error says what went wrong.
pub trait Peer {
    /// Returns the response.
    fn exchange(&mut self, turn: Turn) -> Result<&str, String>;
}

pub struct Turn {
    /// The seconds since the start of the run, as JSON.
    pub time: String,
    /// The whole message, with the end of its line.
    pub line: String,
    /// Whether the program must start anew.
    pub is_first: bool,
}

/// The constants of a run that the policy needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunStart {
    pub at: Time,
    pub seed: u64,
}

/// The parts of a scheduler that decisions read and change.
pub struct Workbench<'a> {
    pub snapshot: &'a mut Snapshot,
    pub profiles: &'a Profiles,
    pub ties: &'a mut Stream,
}

/// A valid decision, which the owner of the dialogue must carry out.
pub enum Order {
    /// The snapshot already counts the pod on this node.
    Bind {
        pod: Key,
        slot: Slot,
        volumes: PodVolumes,
    },
    Preempt {
        victim: PodInfo,
        node: Name,
        preemptor: PodInfo,
    },
}

/// A pod as the policy knows it.
#[derive(Clone)]
struct KnownPod {
    info: PodInfo,
    node: Option<Name>,
    is_preempted: bool,
}

/// The state of the conversation with one process of the policy.
#[derive(Clone)]
pub struct Dialogue {
    start: RunStart,
    is_first: bool,
    /// The events since the last turn as JSON, with commas between them.
    events: Vec<u8>,
    /// Whether these include a response to a decision.
    owes_response: bool,
    /// By [`name_of`].
    pods: Map<Name, KnownPod>,
    waiting: usize,
    /// The hash of each node's last description.
    nodes: Map<Name, u64>,
    wakes: SortedSet<Time>,
    /// The latest instant with a turn, and the number of its turns.
    turns: (Time, usize),
}

/// The name of a pod in the protocol.
fn name_of(pod: &Key) -> Name {
    match pod.namespace() {
        "default" => Name::new(pod.name()),
        namespace => format!("{namespace}/{}", pod.name()).into(),
    }
}

impl Dialogue {
    /// Begins with the nodes and the bound pods.
    pub fn new(start: RunStart, now: Time, snapshot: &Snapshot) -> Dialogue {
        let mut dialogue = Dialogue {
            start,
            is_first: true,
            events: Vec::new(),
            owes_response: false,
            pods: Map::default(),
            waiting: 0,
            nodes: Map::default(),
            wakes: SortedSet::new(),
            turns: (now, 0),
        };
        for node in snapshot.nodes().infos() {
            dialogue.node_changed(&node.name, snapshot);
            for pod in &node.pods {
                dialogue.pod_bound(now, pod, node.slot, snapshot);
            }
        }
        dialogue
    }

    fn seconds(&self, at: Time) -> f64 {
        at.since(self.start.at).as_secs_f64()
    }

    fn push(&mut self, event: &Event) {
        if !self.events.is_empty() {
            self.events.push(b',');
        }
        serde_json::to_writer(&mut self.events, event).expect("an event is plain JSON");
    }

    /// A node was added, changed or removed.
    pub fn node_changed(&mut self, name: &Name, snapshot: &Snapshot) {
        let Some(slot) = snapshot.nodes().slot(name) else {
            if self.nodes.remove(name).is_some() {
                self.push(&Event::NodeRemoved { node: name });
            }
            return;
        };
        let node = snapshot.nodes().info(slot);
        let offer = NodeOffer::of(node);
        let hash = stable_hash(&offer);
        if self.nodes.insert(name.clone(), hash) != Some(hash) {
            self.push(&Event::Node { node: name, offer, free: Resources::free_on(node) });
        }
    }

    /// A pod waits for a node. Nothing happens if the policy knows that.
    pub fn pod_pending(&mut self, now: Time, info: &PodInfo, snapshot: &Snapshot) {
        let name = name_of(&info.key);
        if let Some(known) = self.pods.get_mut(&name) {
            if known.node.is_none() && known.info.pod().spec == info.pod().spec {
                return known.info.clone_from(info);
            }
            self.pod_ended(now, &info.key, EndReason::Changed, snapshot);
        }
        let constrained = is_constrained(info, snapshot);
        self.push(&Event::Pending { time: self.seconds(now), pod: PodDescription::of(&name, info), constrained });
        self.pods.insert(name, KnownPod { info: info.clone(), node: None, is_preempted: false });
        self.waiting += 1;
    }

    /// The snapshot counts a pod on a node. Nothing happens if the policy knows that.
    pub fn pod_bound(&mut self, now: Time, info: &PodInfo, slot: Slot, snapshot: &Snapshot) {
        let name = name_of(&info.key);
        let node = snapshot.nodes().info(slot);
        match self.pods.get(&name).map(|known| (&known.node, &known.info.shape.requests)) {
            None => {}
            Some((None, _)) => self.waiting -= 1,
            Some((Some(known), requests)) if *known == node.name && *requests == info.shape.requests => return,
            Some((Some(_), _)) => self.pod_ended(now, &info.key, EndReason::Changed, snapshot),
        }
        let pod = PodDescription::of(&name, info);
        self.push(&Event::Bound { time: self.seconds(now), pod, node: &node.name, free: Resources::free_on(node) });
        self.pods.insert(name, KnownPod { info: info.clone(), node: Some(node.name.clone()), is_preempted: false });
    }

    /// A pod has left the queue or the snapshot.
    pub fn pod_ended(&mut self, now: Time, pod: &Key, reason: EndReason, snapshot: &Snapshot) {
        let name = name_of(pod);
        let Some(known) = self.pods.remove(&name) else { return };
        self.waiting -= usize::from(known.node.is_none());
        let nodes = snapshot.nodes();
        let node = known.node.as_ref().and_then(|node| nodes.slot(node)).map(|slot| nodes.info(slot));
        self.push(&Event::Ended {
            time: self.seconds(now),
            pod: &name,
            reason: if known.is_preempted { EndReason::Preempted } else { reason },
            node: node.map(|node| node.name.as_str()),
            free: node.map(Resources::free_on),
        });
    }

    /// A volume or a claim has changed, so a waiting pod may fit now.
    pub fn storage_changed(&mut self) {
        if self.waiting > 0 {
            self.push(&Event::StorageChanged);
        }
    }

    /// The API server has not confirmed the deletion of a victim.
    pub fn preemption_failed(&mut self, victim: &Key) {
        let name = name_of(victim);
        if let Some(known) = self.pods.get_mut(&name) {
            known.is_preempted = false;
            self.push(&Event::PreemptionFailed { pod: &name });
        }
    }

    /// When the policy wants its next turn.
    pub fn deadline(&self) -> Time {
        self.wakes.first().copied().unwrap_or(Time::NEVER)
    }

    /// Whether the policy gets a turn. Without a waiting pod, it has nothing to decide.
    pub fn is_due(&self, now: Time) -> bool {
        self.owes_response || (self.waiting > 0 && !self.events.is_empty()) || self.deadline() <= now
    }

    /// Gives the policy all turns that are due. After an error, the run must stop.
    pub fn consult(&mut self, now: Time, peer: &mut dyn Peer, mut bench: Workbench) -> Result<Vec<Order>, String> {
        let mut orders = Vec::new();
        while self.is_due(now) {
            self.count_turn(now)?;
            let response = peer.exchange(self.next_turn(now))?;
            let decisions: Vec<PolicyDecision> = serde_json::from_str(response).map_err(|error| {
                format!(
                    "its response is not valid: {error} (expected a list such as [] or [{{\"bind\": {{\"POD\": \
                     \"NODE\"}}}}], with one key in each item; print anything else to standard error)"
                )
            })?;
            for decision in decisions {
                self.decide(now, decision, &mut bench, &mut orders)?;
            }
        }
        Ok(orders)
    }

    fn count_turn(&mut self, now: Time) -> Result<(), String> {
        let earlier = if self.turns.0 == now { self.turns.1 } else { 0 };
        if earlier > MOST_TURNS + 10 * self.pods.len() {
            return Err(format!(
                "it has taken {earlier} turns at one instant (expected [] when nothing is left to do)"
            ));
        }
        self.turns = (now, earlier + 1);
        Ok(())
    }

    fn next_turn(&mut self, now: Time) -> Turn {
        while self.deadline() <= now {
            self.wakes.pop_first();
        }
        let mut line = String::with_capacity(self.events.len() + 64);
        line.push('{');
        if self.is_first {
            line += &format!("\"protocol\":{},\"seed\":{},", protocol::VERSION, self.start.seed);
        }
        let time = serde_json::to_string(&self.seconds(now)).expect("a time is a finite number");
        line.extend([
            "\"time\":",
            &time,
            ",\"events\":[",
            str::from_utf8(&self.events).expect("JSON is UTF-8"),
            "]}\n",
        ]);
        self.events.clear();
        self.owes_response = false;
        Turn { time, line, is_first: std::mem::take(&mut self.is_first) }
    }
}

/// Whether other rules than free resources and `schedulable` decide where the pod fits.
fn is_constrained(info: &PodInfo, snapshot: &Snapshot) -> bool {
    let tolerations = &info.spec().tolerations;
    info.has_constraints()
        || snapshot.classes().has_terms()
        || tolerations.iter().any(|it| it.key != *taints::NOT_READY && it.key != *taints::UNREACHABLE)
}
