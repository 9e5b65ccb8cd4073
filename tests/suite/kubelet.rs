//! One kubelet with a fake API server, which stores objects and notifies watchers, and the
//! simulated container runtime.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Name, Queue, Revision, SortedMap, Time};
use clustersim_kubelet::{Config, Kubelet, NodeShape};
use clustersim_objects::pod::{PodIp, SleepAction};
use clustersim_objects::{
    Condition, Conditions, Container, ContainerState, Key, Kind, Meta, Object, Phase, Pod, PodSpec, Probe, Quantity,
    Shared, Stored,
};
use clustersim_protocol::wire::actor::Boot;
use clustersim_protocol::wire::api::{ApiResponse, Body, Patch, Reason, Verb, WatchEvent};
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::usage::Resource;
use clustersim_protocol::wire::{
    Actor, Address, ApiError, ClientMessage, Conn, Effect, Input, MachineId, Message, NetOp, NodeId, Outbox,
};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::images::ImageCatalog;
use clustersim_simulator::models::memory::UsageLimits;
use clustersim_simulator::models::workload::Behaviour;

use crate::kubelet_world::{Containers, fixed_times};

mod node;

/// One node and one API server, 1 ms apart.
struct World {
    now: Time,
    config: Config,
    shape: Arc<NodeShape>,
    kubelet: Kubelet,
    incarnation: u32,
    out: Outbox,
    engine: Containers,
    objects: SortedMap<Key, Stored>,
    revision: Revision,
    /// Each with its connection and the id of its request.
    watches: Vec<(Conn, u64, Kind)>,
    /// Inputs with the incarnation that they are for.
    queue: Queue<(u32, Input<ClientMessage>)>,
    log: Vec<String>,
    requests: usize,
    steps: usize,
}

const DELAY: Duration = Duration::from_millis(1);

fn shape() -> NodeShape {
    let resources =
        || BTreeMap::from([("cpu".into(), Quantity::from_units(4)), ("pods".into(), Quantity::from_units(110))]);
    NodeShape {
        name: "worker-1".into(),
        capacity: Shared::new(resources()),
        allocatable: Shared::new(resources()),
        ..NodeShape::default()
    }
}

fn kubelet(incarnation: u32, config: &Config, shape: &Arc<NodeShape>) -> Kubelet {
    let stream = Seed(1).stream(&format!("kubelet {incarnation}"));
    Kubelet::new(config.clone().into(), NodeId(0), shape.clone(), Address::ApiBalancer, stream)
}

impl World {
    fn new(behaviour: Behaviour) -> World {
        World::with(behaviour, Config::default(), shape())
    }

    fn with(behaviour: Behaviour, config: Config, shape: NodeShape) -> World {
        let shape = Arc::new(shape);
        let catalog = ImageCatalog {
            registry_bandwidth: 100_000_000,
            registry_latency: Distribution::Constant(Duration::from_millis(100)),
            unpack_rate: u64::MAX,
            sizes: SortedMap::new(),
            default_size: 100_000_000,
            missing: vec!["gone:1".into()],
            preloaded: vec!["web:1".into()],
            ..ImageCatalog::default()
        };
        let behaviours = BTreeMap::from([(Name::new("web"), behaviour)]);
        let mut engine =
            Containers::new(Seed(1), vec![MachineId(0)], vec![u64::MAX], &fixed_times(), catalog, behaviours);
        engine.limit(&Resource::ALL.map(|resource| {
            let (most, alarm) = config.eviction.limits(&shape, resource);
            (resource, UsageLimits { most: (resource == Resource::Memory).then_some(most), alarm })
        }));
        let mut world = World {
            now: Time::ZERO,
            kubelet: kubelet(1, &config, &shape),
            config,
            shape,
            incarnation: 1,
            out: Outbox::new(),
            engine,
            objects: SortedMap::new(),
            revision: Revision(1),
            watches: Vec::new(),
            queue: Queue::new(),
            log: Vec::new(),
            requests: 0,
            steps: 0,
        };
        world.boot();
        world
    }

    fn boot(&mut self) {
        let boot = Boot { incarnation: Incarnation(self.incarnation), machine_boot: Incarnation(1), ..Boot::default() };
        self.step(Input::Boot(Box::new(boot)));
    }

    /// Kills the kubelet's process and starts a new one.
    fn restart(&mut self) {
        self.incarnation += 1;
        self.watches.clear();
        self.kubelet = kubelet(self.incarnation, &self.config, &self.shape);
        self.boot();
    }

    /// Pauses the daemon of the container runtime.
    fn pause(&mut self) {
        self.engine.pause(self.now, NodeId(0));
        self.step(Input::Container(Box::new(ContainerEvent::Unresponsive)));
    }

    fn resume(&mut self) {
        self.step(Input::Container(Box::new(ContainerEvent::Responsive)));
        for answer in self.engine.resume(self.now, NodeId(0), Incarnation(self.incarnation)) {
            self.step(Input::Container(Box::new(answer.event)));
        }
    }

    /// Runs on, with the container runtime paused between two seconds.
    fn hang(&mut self, from: u64, until: u64) {
        self.run(Time::from_secs(from));
        self.pause();
        self.run(Time::from_secs(until));
        self.resume();
    }

    /// The node's Ready condition: whether it is true, its message, and the second of its last
    /// transition.
    fn node(&self) -> (bool, String, u64) {
        let Object::Node(node) = &*self.objects[&Key::node("worker-1")].object else { panic!("a node") };
        let ready = node.status.conditions.get("Ready").expect("the node has a Ready condition");
        let since = ready.last_transition_time.expect("a condition has a transition time").since(Time::ZERO).as_secs();
        (node.is_ready(), ready.message.to_string(), since)
    }

    fn renewed(&self) -> Time {
        let lease = self.objects.values().find_map(|stored| stored.object.as_lease()).expect("the node has a Lease");
        lease.spec.renew_time.expect("the Lease was renewed")
    }

    fn run(&mut self, until: Time) {
        loop {
            let at = [self.queue.next_time().unwrap_or(Time::NEVER), self.kubelet.deadline(), self.engine.deadline()]
                .into_iter()
                .min();
            let at = at.expect("there are three deadlines").max(self.now);
            if at > until {
                break;
            }
            self.now = at;
            if self.queue.next_time().is_some_and(|next| next <= at) {
                let (incarnation, input) = self.queue.pop_item();
                if incarnation == self.incarnation {
                    self.step(input);
                }
            } else if self.engine.deadline() <= at {
                let mut answers = Vec::new();
                self.engine.wake(at, &mut answers);
                for (_, answer) in answers {
                    if answer.asked.is_none_or(|asked| asked.0 == self.incarnation) {
                        self.step(Input::Container(Box::new(answer.event)));
                    }
                }
            } else {
                self.step(Input::Wake);
            }
        }
        self.now = until;
    }

    fn step(&mut self, input: Input<ClientMessage>) {
        self.steps += 1;
        assert!(self.steps < 20_000, "the kubelet never becomes idle: {:?} at {}", self.log, self.now);
        self.out.begin(Cause::NONE);
        self.kubelet.step(self.now, input, &mut self.out);
        let effects: Vec<(Cause, Effect)> = self.out.drain().collect();
        for (cause, effect) in effects {
            match effect {
                Effect::Net(NetOp::Dial(conn, ..)) => self.answer(Input::Opened(conn)),
                Effect::Net(NetOp::Write(conn, Message::ApiRequest(request))) => {
                    self.serve(conn, request.id, request.verb)
                }
                Effect::Container(op) => {
                    self.engine.request(self.now, NodeId(0), Incarnation(self.incarnation), cause, *op);
                }
                Effect::Record(_, fact) => self.log.push(format!("{} {}", self.now, fact.what)),
                Effect::Exit => self.log.push(format!("{} the kubelet exits", self.now)),
                _ => {}
            }
        }
    }

    fn answer(&mut self, input: Input<ClientMessage>) {
        self.queue.push(self.now + DELAY, (self.incarnation, input));
    }

    fn reply(&mut self, conn: Conn, id: u64, body: Body) {
        self.answer(Input::Data(conn, Box::new(ApiResponse { id, body })));
    }

    fn serve(&mut self, conn: Conn, id: u64, verb: Verb) {
        self.requests += 1;
        let not_found = |key: &Key| Body::Error(ApiError::not_found(key));
        let body = match verb {
            Verb::List { kind, .. } => {
                let items = self.objects.values().filter(|stored| stored.object.kind() == kind).cloned().collect();
                Body::List { revision: self.revision, items }
            }
            Verb::Watch { kind, .. } => {
                self.watches.push((conn, id, kind));
                return;
            }
            Verb::CancelWatch { .. } => return,
            Verb::Get { key, .. } => self.objects.get(&key).cloned().map_or_else(|| not_found(&key), Body::Object),
            Verb::Create { object } if self.objects.contains_key(&object.key()) => {
                Body::Error(ApiError::new(Reason::AlreadyExists, "it exists"))
            }
            Verb::Create { object } => Body::Object(self.put((*object).clone())),
            Verb::Update { object, .. } => Body::Object(self.put((*object).clone())),
            Verb::Patch { key, patch: Patch::Status { object, .. }, .. } => match self.objects.contains_key(&key) {
                true => {
                    let mut patched = (*object).clone();
                    *patched.meta_mut() = self.objects[&key].object.meta().clone();
                    Body::Object(self.put(patched))
                }
                false => not_found(&key),
            },
            Verb::Delete { key, .. } if !self.objects.contains_key(&key) => not_found(&key),
            Verb::Delete { key, .. } => {
                self.remove(&key);
                Body::Done
            }
            other => panic!("a kubelet never sends {other:?}"),
        };
        self.reply(conn, id, body);
    }

    fn put(&mut self, mut object: Object) -> Stored {
        let key = object.key();
        self.revision = self.revision.next();
        if object.meta().uid.is_empty() {
            object.meta_mut().uid = Name::from(format!("uid-{}", self.revision));
        }
        let stored = Stored::new(self.revision, Cause::NONE, Arc::new(object));
        if let (Some(new), old) = (stored.object.as_pod(), self.objects.get(&key).and_then(|old| old.object.as_pod())) {
            let state =
                |pod: &Pod| format!("{}{}", pod.status.phase.name(), if pod.is_ready() { " ready" } else { "" });
            if old.is_none_or(|old| state(old) != state(new)) {
                self.log.push(format!("{} {} is {}", self.now, new.meta.name, state(new)));
            }
        }
        let event = match self.objects.insert(key.clone(), stored.clone()) {
            None => WatchEvent::Added(stored.clone()),
            Some(_) => WatchEvent::Modified(stored.clone()),
        };
        self.notify(key.kind(), event);
        stored
    }

    fn remove(&mut self, key: &Key) {
        let mut last = self.objects.remove(key).expect("only existing objects are removed");
        self.revision = self.revision.next();
        last.revision = self.revision;
        self.log.push(format!("{} {} is gone", self.now, key.name()));
        self.notify(key.kind(), WatchEvent::Deleted(last));
    }

    fn notify(&mut self, kind: Kind, event: WatchEvent) {
        for (conn, id, _) in self.watches.clone().into_iter().filter(|(.., watched)| *watched == kind) {
            self.reply(conn, id, Body::Watch(event.clone()));
        }
    }

    fn delete(&mut self, name: &str) {
        self.delete_within(name, self.pod(name).spec.grace_period_seconds());
    }

    fn delete_within(&mut self, name: &str, seconds: u64) {
        let mut pod = self.pod(name).clone();
        pod.meta.deletion_timestamp = Some(self.now);
        pod.meta.deletion_grace_period_seconds = Some(seconds);
        self.put(pod.into());
    }

    fn pod(&self, name: &str) -> &Pod {
        self.objects[&Key::pod("default", name)].object.as_pod().unwrap()
    }

    fn has(&self, name: &str) -> bool {
        self.objects.contains_key(&Key::pod("default", name))
    }

    /// The times of the log lines that contain `what`, in seconds, rounded down.
    fn seconds(&self, what: &str) -> Vec<u64> {
        let at = |line: &String| line.split('.').next().unwrap().parse().unwrap();
        self.log.iter().filter(|line| line.contains(what)).map(at).collect()
    }
}

fn web(change: impl FnOnce(&mut PodSpec)) -> Object {
    let container = Container { name: "app".into(), image: "web:1".into(), ..Container::default() };
    let mut spec = PodSpec { containers: vec![container], ..PodSpec::default() };
    change(&mut spec);
    let meta = Meta { uid: "uid-web".into(), creation_timestamp: Some(Time::ZERO), ..Meta::named("default", "web") };
    Pod { meta, spec: Shared::new(spec), node: Some("worker-1".into()), ..Pod::default() }.into()
}

/// A container that needs 1,000 s to stop after SIGTERM, longer than any grace period here.
fn stubborn(behaviour: Behaviour) -> Behaviour {
    Behaviour { stops_after: Some(Distribution::Constant(Duration::from_secs(1_000))), ..behaviour }
}

fn runs_for(seconds: u64, exit_code: i32) -> Behaviour {
    Behaviour {
        exits_after: Some(Distribution::Constant(Duration::from_secs(seconds))),
        exit_code: Some(exit_code),
        ..Behaviour::default()
    }
}

#[test]
fn an_idle_node_sends_nothing_but_heartbeats() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(5));
    assert!(world.objects[&Key::node("worker-1")].object.as_node().unwrap().is_ready());
    assert_eq!((world.pod("web").status.phase, world.pod("web").is_ready()), (Phase::Running, true));
    let (requests, steps) = (world.requests, world.steps);
    world.run(Time::from_secs(205));
    // A renewal every 10 to 10.4 s makes 19 or 20, each with a wake and an answer. The node status
    // is sent every five minutes.
    let (requests, steps) = (world.requests - requests, world.steps - steps);
    assert!((19..=21).contains(&requests) && steps <= 63, "{requests} requests, {steps} steps");
}

#[test]
fn a_pod_pulls_creates_and_starts_and_is_reported_ready_at_the_next_relist() {
    let mut world = World::new(Behaviour::default());
    world.run(Time::from_secs(10));
    world.put(web(|spec| spec.containers[0].image = "web:2".into()));
    world.run(Time::from_secs(20));
    // Watch 1 ms, sandbox 200 ms, pull 1.1 s, create 100 ms, start 100 ms.
    let facts: Vec<&String> =
        world.log.iter().filter(|line| line.contains("pulled") || line.contains("started")).collect();
    assert_eq!(facts, ["11.301s pulled web:2", "11.501s container app started"]);
    assert_eq!(world.pod("web").status.pod_ip, Some(PodIp((10 << 24) + 1)));
    let ready = world.seconds("Running ready");
    assert!(ready == [11] || ready == [12], "{:?}", world.log);
}

#[test]
fn a_crashing_container_is_restarted_at_once_and_then_after_10_20_and_40_seconds() {
    let mut world = World::new(runs_for(1, 1));
    world.put(web(|_| {}));
    world.run(Time::from_secs(200));
    let starts = world.seconds("started");
    let gaps: Vec<u64> = starts.windows(2).map(|pair| pair[1] - pair[0]).collect();
    // The container runs for 1 s. Then come up to 1 s until the relist, the back-off, and up to 15
    // s until the next sync.
    for (gap, window) in gaps.iter().zip([0, 10, 20, 40]) {
        assert!((window + 1..=window + 18).contains(gap), "{gaps:?}");
    }
    assert!(gaps.len() >= 4);
    assert_eq!(world.pod("web").status.phase, Phase::Running, "a pod in CrashLoopBackOff has the phase Running");
    let status = &world.pod("web").status.container_statuses[0];
    assert_eq!(status.restart_count as usize, starts.len() - 1);
}

#[test]
fn with_restart_policy_never_a_pod_ends_with_its_container() {
    for (code, phase) in [(0, Phase::Succeeded), (3, Phase::Failed)] {
        let mut world = World::new(runs_for(5, code));
        world.put(web(|spec| spec.restart_policy = Some(clustersim_objects::pod::RestartPolicy::Never)));
        world.run(Time::from_secs(30));
        assert_eq!(world.pod("web").status.phase, phase, "{:?}", world.log);
    }
}

#[test]
fn a_deleted_pod_that_ignores_sigterm_is_killed_after_its_grace_period_and_removed() {
    let mut world = World::new(stubborn(Behaviour::default()));
    world.put(web(|spec| {
        spec.termination_grace_period_seconds = Some(10);
        let hook = clustersim_objects::pod::Hook { sleep: Some(SleepAction { seconds: 4 }), ..Default::default() };
        spec.containers[0].lifecycle =
            Some(clustersim_objects::pod::Lifecycle { pre_stop: Some(hook), ..Default::default() });
    }));
    world.run(Time::from_secs(20));
    world.delete("web");
    world.run(Time::from_secs(60));
    assert!(!world.has("web"));
    assert_eq!(
        (world.seconds("exited with 137"), world.seconds("web is gone")),
        (vec![30], vec![30]),
        "{:?}",
        world.log
    );
    assert!(world.engine.engine(NodeId(0)).running("default", "web").next().is_none());
}

#[test]
fn a_failing_pull_backs_off_and_the_pod_stays_pending() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|spec| spec.containers[0].image = "gone:1".into()));
    world.run(Time::from_secs(100));
    let failures = world.seconds("could not pull gone:1");
    let gaps: Vec<u64> = failures.windows(2).map(|pair| pair[1] - pair[0]).collect();
    for (gap, window) in gaps.iter().zip([10, 20, 40]) {
        assert!((window..=window + 16).contains(gap), "{gaps:?}");
    }
    assert!(gaps.len() >= 2);
    assert_eq!(world.pod("web").status.phase, Phase::Pending);
}

#[test]
fn a_slow_program_becomes_ready_late_and_is_restarted_by_a_liveness_probe() {
    let slow = Behaviour { ready_after: Distribution::Constant(Duration::from_secs(25)), ..Behaviour::default() };
    let mut world = World::new(slow.clone());
    world.put(web(|spec| spec.containers[0].readiness_probe = Some(Probe::default())));
    world.run(Time::from_secs(60));
    let ready = world.seconds("Running ready");
    // The program is ready after 25 s. The probe runs every 10 s, from the relist that saw the
    // container running.
    assert!(matches!(ready[..], [at] if (30..=33).contains(&at)), "{:?}", world.log);
    let mut world = World::new(slow);
    world.put(web(|spec| {
        spec.containers[0].liveness_probe = Some(Probe { period_seconds: Some(5), ..Probe::default() })
    }));
    world.run(Time::from_secs(60));
    assert!(!world.seconds("liveness probe of container app failed").is_empty() && world.seconds("started").len() >= 2);
}

#[test]
fn a_restarted_kubelet_keeps_running_containers() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(20));
    let before = world.log.len();
    world.restart();
    world.run(Time::from_secs(40));
    assert_eq!(world.log.len(), before, "{:?}", world.log);
    world.delete("web");
    world.run(Time::from_secs(60));
    assert!(!world.has("web"));
}

#[test]
fn a_power_loss_counts_as_one_restart_of_each_container() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(20));
    world.engine.power_loss(world.now, NodeId(0));
    world.restart();
    world.run(Time::from_secs(40));
    let status = &world.pod("web").status;
    assert_eq!((status.phase, status.container_statuses[0].restart_count), (Phase::Running, 1), "{:?}", world.log);
    assert!(world.pod("web").is_ready());
}

#[test]
fn a_restarted_kubelet_removes_a_deleted_pod_after_start_up_and_its_first_sync() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(20));
    world.engine.power_loss(world.now, NodeId(0));
    world.delete("web");
    let before = world.requests;
    world.restart();
    world.run(Time::from_millis(20_999));
    assert_eq!(world.requests, before, "the process needs a second to start up");
    world.run(Time::from_millis(21_999));
    assert!(world.requests > before && world.has("web"), "it lists its pods a second after that");
    world.run(Time::from_millis(23_100));
    assert!(!world.has("web"), "the next relist finds no container: {:?}", world.log);
    assert!(matches!(world.seconds("web is gone")[..], [22 | 23]), "{:?}", world.log);
}

#[test]
fn the_containers_of_a_force_deleted_pod_are_killed() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(20));
    world.remove(&Key::pod("default", "web"));
    world.run(Time::from_secs(25));
    assert!(world.engine.engine(NodeId(0)).running("default", "web").next().is_none(), "{:?}", world.log);
}

#[test]
fn a_pod_that_requests_more_cpu_than_the_node_has_fails() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|spec| {
        spec.containers[0].resources.requests.insert("cpu".into(), Quantity::from_units(5));
    }));
    world.run(Time::from_secs(20));
    let status = &world.pod("web").status;
    assert_eq!((status.phase, &*status.reason), (Phase::Failed, "OutOfcpu"));
}

#[test]
fn a_node_with_a_paused_runtime_becomes_not_ready_after_two_minutes_and_keeps_its_lease() {
    let mut world = World::new(Behaviour::default());
    world.run(Time::from_secs(102));
    world.pause();
    // The status update of the next ten seconds waits two minutes for the runtime.
    world.run(Time::from_secs(222) - DELAY);
    assert!(world.node().0, "{:?}", world.node());
    world.run(Time::from_secs(233));
    let (ready, why, reported) = world.node();
    assert!(!ready && why == "container runtime is down" && (222..=232).contains(&reported), "{why} {reported}");
    // So does the next one, ten seconds later; by its end the last relist is more than three
    // minutes old.
    world.run(Time::from_secs(reported + 132));
    let (ready, why, since) = world.node();
    assert!(
        !ready
            && since == reported
            && why.starts_with("[container runtime is down, PLEG is not healthy: pleg was last seen active 4m"),
        "{why}"
    );
    assert!(world.renewed() > Time::from_secs(349), "{}", world.renewed());
    world.run(Time::from_secs(400));
    world.resume();
    world.run(Time::from_secs(401));
    assert_eq!(world.node(), (true, String::new(), 400), "the waiting status update completes");
}

/// Stops the kubelet's process between two seconds (SIGSTOP), with a change of the pod's status by
/// the node lifecycle controller meanwhile.
fn stopped(from: u64, until: u64) -> World {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(from));
    world.now = Time::from_secs(until);
    let mut pod = world.pod("web").clone();
    pod.status.conditions.set(Condition::new("Ready", false, "", world.now));
    world.put(pod.into());
    world
}

#[test]
fn a_kubelet_that_was_stopped_corrects_its_pods_at_the_next_full_pass() {
    let mut world = stopped(100, 160);
    let renewed = world.renewed();
    world.run(Time::from_secs(160) + DELAY);
    assert!(renewed < world.renewed() && !world.pod("web").is_ready(), "the overdue renewal is sent at once");
    world.run(Time::from_millis(170_010));
    assert!(world.pod("web").is_ready(), "{:?}", world.log);
    let at = *world.seconds("Running ready").last().unwrap();
    world.run(Time::from_secs(200));
    let mut pod = world.pod("web").clone();
    pod.status.conditions.set(Condition::new("Ready", false, "", world.now));
    world.put(pod.into());
    world.run(Time::from_secs(215));
    let again = *world.seconds("Running ready").last().unwrap();
    assert!(again >= 200 && (again - at).is_multiple_of(10), "full passes keep their phase: {:?}", world.log);
}

#[test]
fn pausing_the_runtime_for_two_seconds_changes_nothing() {
    let outcome = |paused: bool| {
        let mut world = World::new(runs_for(50, 1));
        world.put(web(|spec| {
            spec.containers[0].liveness_probe = Some(Probe { period_seconds: Some(5), ..Probe::default() })
        }));
        // The kubelet has seen an exit and has not restarted the container yet. No sync is due.
        world.run(Time::from_secs(108));
        if paused {
            world.pause();
        }
        world.run(Time::from_secs(110));
        if paused {
            world.resume();
        }
        world.run(Time::from_secs(600));
        (world.log.clone(), world.node(), world.requests)
    };
    assert_eq!(outcome(true), outcome(false));
}

#[test]
fn pods_created_or_deleted_while_the_runtime_is_paused_wait_until_it_resumes() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(102));
    world.pause();
    world.run(Time::from_secs(150));
    world.delete("web");
    let Object::Pod(mut other) = web(|_| {}) else { panic!("a pod") };
    other.meta =
        Meta { uid: "uid-other".into(), creation_timestamp: Some(Time::ZERO), ..Meta::named("default", "other") };
    world.put(other.into());
    let before = world.log.len();
    world.run(Time::from_secs(400));
    assert_eq!(world.log.len(), before, "{:?}", world.log);
    world.resume();
    world.run(Time::from_secs(410));
    assert!(!world.has("web") && world.pod("other").is_ready(), "{:?}", world.log);
    // The list call of the sync loop has timed out, and the loop checks every 5 s whether the
    // runtime answers.
    assert!((400..=406).contains(&world.seconds("web is gone")[0]), "{:?}", world.log);
}

#[test]
fn a_container_that_exits_while_the_runtime_is_paused_is_restarted_when_it_resumes() {
    let mut world = World::new(runs_for(120, 1));
    world.put(web(|_| {}));
    world.run(Time::from_secs(102));
    world.pause();
    world.run(Time::from_secs(200));
    assert!(world.seconds("exited").is_empty() && world.pod("web").is_ready(), "{:?}", world.log);
    world.resume();
    world.run(Time::from_secs(210));
    assert_eq!(world.seconds("exited"), [200], "{:?}", world.log);
    let status = &world.pod("web").status.container_statuses[0];
    assert_eq!(status.restart_count, 1, "{:?}", world.log);
    let Some(ContainerState::Terminated { finished_at, .. }) = status.last_state.as_deref() else {
        panic!("{status:?}")
    };
    assert_eq!(*finished_at, Some(Time::from_secs(120)), "the status has the time of the exit, not of its report");
}

#[test]
fn while_the_runtime_is_paused_exec_probes_fail_and_http_probes_succeed() {
    // An exec request times out after 121 s, and the next one follows at once: of the probe that
    // began at 110 s, the third failure comes at 473 s.
    for (exec, until, fails) in [(true, 480, true), (true, 470, false), (false, 480, false)] {
        let handler = |probe: &mut Probe| {
            if exec { probe.exec = Some(Default::default()) } else { probe.http_get = Some(Default::default()) }
        };
        let mut world = World::new(Behaviour::default());
        world.put(web(|spec| {
            let mut probe = Probe { period_seconds: Some(10), ..Probe::default() };
            handler(&mut probe);
            spec.containers[0].liveness_probe = Some(probe);
        }));
        world.run(Time::from_secs(102));
        world.pause();
        world.run(Time::from_secs(until));
        // Three failures in a row should kill the container, but the sync loop is blocked.
        assert_eq!(
            world.seconds("liveness probe of container app failed").len(),
            usize::from(fails),
            "{:?}",
            world.log
        );
        assert!(world.seconds("exited").is_empty());
        world.resume();
        world.run(Time::from_secs(until + 30));
        assert_eq!(world.seconds("exited").len(), usize::from(fails), "{:?}", world.log);
        assert_eq!(world.seconds("started").len(), 1 + usize::from(fails), "{:?}", world.log);
    }
}

#[test]
fn a_container_whose_grace_period_ends_while_the_runtime_is_paused_is_killed_when_it_resumes() {
    let mut world = World::new(stubborn(Behaviour::default()));
    world.put(web(|_| {}));
    world.run(Time::from_secs(100));
    world.delete("web");
    world.hang(110, 200);
    world.run(Time::from_secs(210));
    assert_eq!(world.seconds("exited with 137"), [200], "the grace period ended at 130 s: {:?}", world.log);
}

#[test]
fn a_container_that_exits_by_itself_while_the_runtime_is_paused_keeps_its_exit_code() {
    let mut world = World::new(stubborn(runs_for(100, 1)));
    world.put(web(|_| {}));
    world.run(Time::from_secs(50));
    world.delete("web");
    world.hang(70, 200);
    world.run(Time::from_secs(210));
    assert_eq!(world.seconds("exited with 1").len(), 1, "the grace period ended at 80 s: {:?}", world.log);
    assert!(world.seconds("exited with 137").is_empty() && !world.has("web"), "{:?}", world.log);
}

#[test]
fn a_grace_period_shortened_while_the_runtime_is_paused_counts_from_its_resumption() {
    let mut world = World::new(stubborn(Behaviour::default()));
    world.put(web(|spec| spec.termination_grace_period_seconds = Some(600)));
    world.run(Time::from_secs(100));
    world.delete("web");
    world.run(Time::from_secs(105));
    world.pause();
    world.run(Time::from_secs(150));
    world.delete_within("web", 5);
    world.run(Time::from_secs(200));
    world.resume();
    world.run(Time::from_secs(230));
    assert_eq!(world.seconds("exited with 137"), [205], "{:?}", world.log);
}

#[test]
fn a_kubelet_started_while_the_runtime_is_paused_waits_for_it_and_keeps_running_containers() {
    let mut world = World::new(Behaviour::default());
    world.put(web(|_| {}));
    world.run(Time::from_secs(20));
    world.pause();
    world.restart();
    world.step(Input::Container(Box::new(ContainerEvent::Unresponsive)));
    world.run(Time::from_secs(21));
    // The host repeats the notice when the kubelet lists containers.
    world.step(Input::Container(Box::new(ContainerEvent::Unresponsive)));
    let requests = world.requests;
    world.run(Time::from_secs(200));
    assert_eq!(world.requests, requests, "the kubelet does not start without its runtime");
    world.resume();
    world.run(Time::from_secs(210));
    assert!(world.node().0 && world.pod("web").is_ready(), "{:?}", world.log);
    assert_eq!(world.seconds("container app started").len(), 1, "{:?}", world.log);
}
