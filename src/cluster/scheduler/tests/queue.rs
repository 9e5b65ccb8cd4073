//! Tests the scheduling queue: the order of pods, their delays, and the events that trigger a new
//! attempt.

use super::*;

fn at(seconds: u64) -> Time {
    Time::from_secs(seconds)
}

fn because(revision: u64) -> Cause {
    Cause::revision(Revision(revision))
}

struct QueueTest {
    queue: SchedulingQueue,
    snapshot: Snapshot,
}

impl QueueTest {
    fn new(pop_from_backoff: bool) -> QueueTest {
        let config = Config::default();
        let delays = Delays {
            initial_backoff: config.pod_initial_backoff,
            max_backoff: config.pod_max_backoff,
            pop_from_backoff,
        };
        QueueTest { queue: SchedulingQueue::new(delays, Time::ZERO), snapshot: Snapshot::default() }
    }

    fn add(&mut self, now: Time, value: Value) {
        let info = self.snapshot.pod_info(&object("Pod", value));
        self.queue.add(now, info, because(1));
    }

    fn pop(&mut self) -> Option<String> {
        self.queue.pop().map(|queued| queued.info.key.name().to_owned())
    }

    /// Takes the only pod from the queue and marks it as unschedulable because of insufficient
    /// resources.
    fn fail(&mut self, now: Time) {
        let queued = self.queue.pop().expect("a pod is ready");
        let mut rejected_by = PluginSet::default();
        rejected_by.insert(PluginId::NodeResourcesFit);
        self.queue.unschedulable(now, queued, rejected_by);
    }

    fn node_added(&mut self, now: Time, node: &Arc<Object>) {
        let event = ClusterEvent::NodeAdded(node.as_node().expect("a node"));
        self.queue.on_event(now, event, &self.snapshot, &Profiles::default(), because(7));
    }
}

#[test]
fn pods_are_tried_by_priority_then_in_order_of_arrival() {
    let mut test = QueueTest::new(true);
    for (name, priority) in [("a", 0), ("b", 0), ("c", 100), ("d", -1)] {
        let mut value = pod(name, "100m");
        value["spec"]["priority"] = json!(priority);
        test.add(at(1), value);
    }
    let order: Vec<String> = std::iter::from_fn(|| test.pop()).collect();
    assert_eq!(order, ["c", "a", "b", "d"]);
}

#[test]
fn back_off_doubles_to_ten_seconds() {
    let mut test = QueueTest::new(false);
    test.add(at(0), pod("p", "1"));
    let big = node("big", "4", "a");
    let mut now = at(100);
    for expected in [1, 2, 4, 8, 10, 10] {
        test.fail(now);
        test.node_added(now, &big);
        assert_eq!(test.queue.deadline(), now + Duration::from_secs(expected));
        test.queue.wake(now + Duration::from_secs(expected) - Duration::from_nanos(1));
        assert_eq!(test.queue.pop().map(|queued| queued.info.key), None, "the back-off of {expected} s has not ended");
        now = test.queue.deadline();
        test.queue.wake(now);
    }
}

#[test]
fn an_idle_scheduler_tries_a_pod_before_its_back_off_ends() {
    let mut test = QueueTest::new(true);
    test.add(at(0), pod("p", "1"));
    test.fail(at(100));
    assert_eq!(test.pop(), None, "the pod stays in the pool without an event");
    test.add(at(100), pod("other", "1"));
    test.node_added(at(100), &node("big", "4", "a"));
    assert_eq!(test.pop().as_deref(), Some("other"), "active pods come before pods in back-off");
    let queued = test.queue.pop().expect("the pod is taken from the back-off queue");
    assert_eq!((queued.info.key.name(), queued.cause), ("p", because(7)));
}

#[test]
fn a_pod_stays_in_back_off_after_an_error() {
    let mut test = QueueTest::new(true);
    test.add(at(0), pod("p", "1"));
    let queued = test.queue.pop().expect("new pods are active");
    test.queue.failed(at(100), queued);
    assert_eq!(test.pop(), None);
    assert_eq!(test.queue.deadline(), at(101));
    test.queue.wake(at(101));
    assert_eq!(test.pop().as_deref(), Some("p"));
}

#[test]
fn only_events_that_may_help_move_a_pod() {
    let mut test = QueueTest::new(true);
    test.add(at(0), pod("p", "2"));
    test.fail(at(100));
    test.node_added(at(200), &node("small", "1", "a"));
    let (old, new) = (node("small", "1", "a"), node("small", "1", "b"));
    let event = ClusterEvent::NodeChanged { old: old.as_node().expect("a node"), new: new.as_node().expect("a node") };
    test.queue.on_event(at(201), event, &test.snapshot, &Profiles::default(), because(8));
    assert_eq!(test.pop(), None, "a node that is too small or a changed label can't help a pod that lacks CPU");
    let (old, new) = (node("small", "1", "a"), node("small", "3", "a"));
    let event = ClusterEvent::NodeChanged { old: old.as_node().expect("a node"), new: new.as_node().expect("a node") };
    test.queue.on_event(at(202), event, &test.snapshot, &Profiles::default(), because(9));
    assert_eq!(test.queue.pop().expect("more CPU makes the pod active").cause, because(9));
}

#[test]
fn a_pod_is_tried_again_after_five_minutes_without_an_event() {
    let mut test = QueueTest::new(true);
    test.add(at(0), pod("p", "2"));
    test.fail(at(10));
    // The check runs every 30 s. At 310 s the pod has been in the pool for exactly five minutes,
    // which is not enough. At 330 s it is.
    assert_eq!(test.queue.deadline(), at(330));
    test.queue.wake(at(329));
    assert_eq!(test.pop(), None);
    test.queue.wake(at(330));
    assert_eq!(test.pop().as_deref(), Some("p"));
}

#[test]
fn a_gated_pod_only_waits_for_the_removal_of_its_gates() {
    let mut test = QueueTest::new(true);
    let mut gated = pod("p", "1");
    gated["spec"]["schedulingGates"] = json!([{"name": "example.com/quota"}]);
    test.add(at(0), gated);
    test.node_added(at(1), &node("big", "4", "a"));
    assert_eq!((test.pop(), test.queue.deadline()), (None, Time::NEVER));
    let open = test.snapshot.pod_info(&object("Pod", pod("p", "1")));
    test.queue.update(at(2), open, because(5), KubernetesVersion::default());
    let queued = test.queue.pop().expect("a pod without gates is active");
    assert_eq!((queued.info.key, queued.cause), (Key::pod("default", "p"), because(5)));
}

#[test]
fn a_change_of_labels_but_not_of_status_makes_a_pod_active() {
    let mut test = QueueTest::new(true);
    test.add(at(0), pod("p", "1"));
    test.fail(at(10));
    let mut changed = pod("p", "1");
    changed["status"] = json!({"conditions": [{"type": "PodScheduled", "status": "False"}]});
    let info = test.snapshot.pod_info(&object("Pod", changed.clone()));
    test.queue.update(at(20), info, because(5), KubernetesVersion::default());
    assert_eq!(test.pop(), None);
    changed["metadata"]["labels"]["tier"] = json!("gold");
    let info = test.snapshot.pod_info(&object("Pod", changed));
    test.queue.update(at(21), info, because(6), KubernetesVersion::default());
    assert_eq!(test.queue.pop().expect("a change of labels makes the pod active").cause, because(6));
}
