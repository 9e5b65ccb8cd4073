//! Checks the lines of the summary that name a problem, on hand-made records.

use clustersim_base::Name;
use clustersim_objects::{Change, Key, Kind, Phase};
use clustersim_protocol::wire::container::RuntimeError;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Detail, Eviction, PullError, StepRole};
use clustersim_simulator::engine::record::{Record, Role, UnfinishedRollout, WaitingPods};

use crate::synthetic::{Story, at, etcd_samples};
use crate::*;

fn record(story: Story) -> Record {
    story.record(etcd_samples(0..0))
}

/// The lines without a time, above the recovery table.
fn untimed(record: &Record) -> Vec<String> {
    let text = text::summary(&Report::new(record), false);
    let lines = text.lines().filter_map(|line| line.strip_prefix("               "));
    lines.take_while(|line| !line.contains("seen by the control plane")).map(str::to_owned).collect()
}

fn waiting(workload: &Key, pods: u64, state: &str, reason: &str) -> WaitingPods {
    let first = Some(Key::pod("default", &format!("{}-1", workload.name())));
    let (state, reason) = (Name::new(state), Name::new(reason));
    WaitingPods {
        workload: Some(workload.clone()),
        pods,
        first,
        state,
        reason,
        since: Some(at(9_000)),
        lost_node: None,
        is_outdated: false,
        volume_in: None,
    }
}

#[test]
fn an_unfinished_roll_out_has_one_line_with_its_reason() {
    let mut story = Story::new("stuck", 2, 300);
    let shop = story.deployment(0, "shop");
    story.replicas(4_000, None, &shop, 3, 3, 3);
    story.replicas(60_000, None, &shop, 3, 2, 2);
    let mut record = record(story);
    let progress = Name::new("1 of 3 pods updated");
    record.ending.rollouts.push(UnfinishedRollout { workload: shop.clone(), progress });
    record.ending.waiting.push(waiting(&shop, 1, "ImagePullBackOff", "image shop:2 not found"));
    let line = "rollout of default/shop not finished: 1 of 3 pods updated; shop-1 in ImagePullBackOff: image shop:2 not \
                found";
    assert_eq!(untimed(&record), [line], "the missing pod needs no line of its own");
}

#[test]
fn the_state_at_the_end_counts_and_not_only_the_first_good_moment() {
    let mut story = Story::new("short", 2, 300);
    let (web, big) = (story.deployment(0, "web"), story.deployment(0, "big"));
    story.replicas(4_000, None, &web, 2, 2, 2);
    story.replicas(60_000, None, &web, 2, 0, 0);
    story.replicas(4_000, None, &big, 4, 0, 0);
    let mut record = record(story);
    record.ending.waiting.push(waiting(&web, 2, "not Ready", "worker-1 is not Ready"));
    record.ending.waiting.push(waiting(&big, 4, "Pending", "Insufficient cpu on 2 nodes"));
    assert_eq!(
        untimed(&record),
        [
            "default/big never had all its pods available (0 of 4 at most): 4 pods Pending: Insufficient cpu on 2 nodes",
            "default/web: 0 of 2 pods available at the end: 2 pods not Ready since 9.0 s: worker-1 is not Ready",
        ]
    );
}

#[test]
fn restarts_count_without_those_that_a_fault_caused() {
    let lines_of = |limit: Option<&str>| {
        let mut story = Story::new("restarts", 1, 300);
        let web = story.deployment(0, "web");
        let pod = story.pod(100, None, &web, "web-1", 0);
        story.replicas(4_000, None, &web, 1, 1, 1);
        let fault = story.fault(50_000, "container crash", &["default/web"], None);
        let subject = Subject::Object(pod);
        let mut restart = |millis: u64, cause: Option<usize>, code: i32, attempt: u32| {
            let (container, out_of_memory) = (Name::new("web"), limit.map(Name::new));
            let exited = What::ContainerExited { container: container.clone(), code, out_of_memory };
            let exit = story.tell(millis, cause, subject.clone(), exited);
            let started = What::ContainerStarted { container, attempt };
            story.tell(millis + 1_000, Some(exit), subject.clone(), started);
        };
        restart(50_000, Some(fault), 137, 1);
        restart(60_000, None, 1, 2);
        restart(80_000, None, 3, 3);
        untimed(&record(story))
    };
    assert_eq!(lines_of(None), ["default/web: 2 restarts, the last one after exit code 3"]);
    assert_eq!(lines_of(Some("256Mi")), ["default/web: 2 restarts after OOM kills at its limit of 256Mi"]);
}

#[test]
fn pods_that_a_kubelet_evicted_are_counted_per_node() {
    let mut story = Story::new("evicted", 2, 300);
    let web = story.deployment(0, "web");
    let pods = ["web-1", "web-2"].map(|name| story.pod(100, None, &web, name, 1));
    story.replicas(4_000, None, &web, 2, 2, 2);
    for pod in &pods {
        story.tell(60_000, None, Subject::Object(pod.clone()), What::decided("Evicted"));
        story.detail(Detail::Decision(Decision::Evicted(Eviction::LowOn("memory".into()))));
        let revision = story.revision();
        let what = What::PodPhase { revision, phase: Phase::Failed, reason: Name::new("Evicted") };
        story.tell(60_000, None, Subject::Object(pod.clone()), what);
    }
    assert_eq!(untimed(&record(story)), ["2 pods of default/web evicted from worker-2: low on memory"]);
}

#[test]
fn an_autoscaler_has_a_line_if_it_worked_or_could_not() {
    let autoscaled = |current: &str, replicas, wanted, limited_by: &str| What::Autoscaled {
        metric: Name::new("cpu"),
        current: Name::new(current),
        target: Name::new("60%"),
        replicas,
        wanted,
        limited_by: Name::new(limited_by),
    };
    let lines_of = |facts: &[(u64, What)]| {
        let mut story = Story::new("busy", 1, 300);
        let autoscaler = Key::new(Kind::HorizontalPodAutoscaler, "default", "web");
        for (millis, what) in facts {
            story.tell(*millis, None, Subject::Object(autoscaler.clone()), what.clone());
        }
        untimed(&record(story))
    };
    let idle = (30_000, autoscaled("55%", 3, 3, ""));
    let grows = (60_000, autoscaled("150%", 3, 8, ""));
    let limited = (120_000, autoscaled("150%", 8, 10, "TooManyReplicas"));
    assert!(lines_of(std::slice::from_ref(&idle)).is_empty());
    assert_eq!(lines_of(&[idle.clone(), grows.clone()]), ["autoscaler default/web: 3 to 8 replicas"]);
    let line = "autoscaler default/web: 3 to 10 replicas, at its maximum from 120.0 s to the end";
    assert_eq!(lines_of(&[idle, grows, limited]), [line]);
    let broken = (30_000, autoscaled("", 3, 3, ""));
    assert_eq!(lines_of(&[broken]), ["autoscaler default/web cannot act: it has no metrics"]);
}

#[test]
fn a_drain_names_the_pods_that_nothing_creates_again() {
    let mut story = Story::new("drained", 2, 300);
    let web = story.deployment(0, "web");
    let owned = story.pod(100, None, &web, "web-1", 0);
    story.replicas(4_000, None, &web, 1, 1, 1);
    let (tool, revision) = (Key::pod("default", "tool"), story.revision());
    let created = What::Created { revision, uid: Name::new("uid-tool"), owner: None };
    story.tell(100, None, Subject::Object(tool.clone()), created);
    let description = Name::new("drain worker-1");
    let drain = story.tell(100_000, None, Subject::Run, What::StepBegan { step: 0, description: description.clone() });
    story.detail(Detail::Step(StepRole::Drain));
    for pod in [&owned, &tool] {
        story.delete(100_010, Some(drain), pod);
    }
    story.tell(100_500, Some(drain), Subject::Run, What::StepDone { step: 0, description });
    story.detail(Detail::Step(StepRole::Drain));
    let line = "drain worker-1 deleted 1 pod that nothing creates again: default/tool";
    assert_eq!(untimed(&record(story)), [line]);
}

#[test]
fn a_roll_out_that_another_one_replaced_says_what_was_wrong_with_it() {
    let mut story = Story::new("rolled-back", 2, 900);
    let shop = story.deployment(0, "shop");
    story.replicas(4_000, None, &shop, 3, 3, 3);
    let change = |story: &mut Story, millis: u64, change: Change| {
        let revision = story.revision();
        story.tell(
            millis,
            None,
            Subject::Object(shop.clone()),
            What::Changed { revision, text: change.to_string().into() },
        );
        story.detail(Detail::Change(change));
    };
    change(&mut story, 60_000, Change::Template);
    let (pod, revision) = (Key::pod("default", "shop-new"), story.revision());
    let created = What::Created { revision, uid: Name::new("uid-new"), owner: Some(shop.clone()) };
    story.tell(60_100, None, Subject::Object(pod.clone()), created);
    let failed = What::PullFailed { image: Name::new("shop:2"), error: Name::new("image not found") };
    story.tell(61_000, None, Subject::Object(pod), failed);
    story.detail(Detail::Pull(PullError::Runtime(RuntimeError::ImageNotFound)));
    change(&mut story, 300_000, Change::Template);
    change(&mut story, 310_000, Change::Progress("NewReplicaSetAvailable".into()));
    change(&mut story, 400_000, Change::Template);
    let told = text::summary(&Report::new(&record(story)), false);
    let line =
        "300.0 s  rollout of default/shop replaced after 240.0 s, before it had finished: image shop:2 not found\n";
    assert!(told.contains(line), "{told}");
    assert_eq!(told.matches("replaced after").count(), 1, "{told}");
}

#[test]
fn pods_on_several_lost_nodes_share_their_reason() {
    let mut story = Story::new("lost", 4, 300);
    let web = story.deployment(0, "web");
    story.replicas(4_000, None, &web, 6, 6, 6);
    story.replicas(60_000, None, &web, 6, 2, 2);
    let mut record = record(story);
    for node in ["worker-1", "worker-2"] {
        let group = waiting(&web, 2, "not Ready", &format!("{node} is not Ready"));
        record.ending.waiting.push(WaitingPods { lost_node: Some(node.into()), ..group });
    }
    let line = "default/web: 2 of 6 pods available at the end: 4 pods not Ready since 9.0 s: worker-1 and worker-2 are \
                not Ready";
    assert_eq!(untimed(&record), [line]);
}

#[test]
fn a_store_without_a_leader_has_a_line() {
    let mut record = Story::new("store", 1, 60).record(etcd_samples(100..100));
    for sample in &mut record.samples {
        let roles = match sample.at.since(at(0)).as_secs() {
            // An ordinary election.
            10 | 11 => [Role::Candidate, Role::Follower, Role::Follower],
            30.. => [Role::Follower, Role::Down, Role::Down],
            _ => [Role::Leader, Role::Follower, Role::Follower],
        };
        for (member, role) in sample.etcd.iter_mut().zip(roles) {
            member.role = role;
        }
    }
    assert_eq!(untimed(&record), ["etcd had no leader from 30.0 s to the end: 2 of 3 members were down"]);
}
