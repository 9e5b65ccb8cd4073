use clustersim_base::random::Seed;
use clustersim_protocol::wire::load::ApiVerb;
use clustersim_protocol::wire::user::{AUTHENTICATED, UserInfo};
use serde_json::json;

use super::*;

fn class(control: &FlowControl, user: &UserInfo, verb: ApiVerb, resource: &str) -> Class {
    let group = if resource == "leases" { "coordination.k8s.io" } else { "" };
    control.classify(&Attributes { user, verb, group, resource, subresource: "", namespace: "shop" })
}

fn lists_of(control: &FlowControl, account: &str) -> Class {
    class(control, &UserInfo::of_account("shop", account), ApiVerb::List, "pods")
}

fn seated(control: &mut FlowControl) -> Vec<u64> {
    std::iter::from_fn(|| control.next_seated()).collect()
}

#[test]
fn each_kind_of_client_has_its_level() {
    let control = FlowControl::new(Time::ZERO, 600);
    let node = UserInfo::named("system:node:a", &["system:nodes", AUTHENTICATED]);
    for (user, resource, level, seats) in [
        (UserInfo::administrator(), "pods", "exempt", 0),
        (UserInfo::of_account("kube-system", "dns"), "leases", "leader-election", 25),
        (node.clone(), "leases", "node-high", 98),
        (node, "pods", "system", 74),
        (UserInfo::of_account("kube-system", "dns"), "pods", "workload-high", 98),
        (UserInfo::of_account("shop", "operator"), "leases", "workload-low", 245),
        (UserInfo::named("ann", &[AUTHENTICATED]), "pods", "global-default", 49),
        (UserInfo::named("nobody", &[]), "pods", "catch-all", 13),
    ] {
        let found = class(&control, &user, ApiVerb::Update, resource);
        assert_eq!((control.level_name(found).as_str(), control.levels[found.level].nominal), (level, seats));
    }
}

/// The figures are those of kube-apiserver 1.37.2.
#[test]
fn a_flood_borrows_seats_and_is_only_refused_while_all_are_in_use() {
    let mut control = FlowControl::new(Time::ZERO, 120);
    let flood = lists_of(&control, "agent");
    assert_eq!((control.width(flood, 10), control.levels[flood.level].limit), (8, 12));
    for request in 0..400 {
        assert_eq!(control.take(Time::ZERO, request, flood, 8), Ok(()));
    }
    assert_eq!(seated(&mut control).len(), 1);
    control.advance(Time::from_secs(10));
    assert_eq!((control.levels[flood.level].limit, control.seats_in_use()), (74, 72));

    let mut control = FlowControl::new(Time::ZERO, 120);
    let taken = (0..400).filter(|request| control.take(Time::ZERO, *request, flood, 1).is_ok()).count();
    assert_eq!(taken, 12 + 6 * 50);
}

#[test]
fn another_flow_passes_a_flood() {
    let mut control = FlowControl::new(Time::ZERO, 120);
    let (flood, other) = (lists_of(&control, "agent"), lists_of(&control, "operator"));
    (0..200).for_each(|request| control.take(Time::ZERO, request, flood, 8).unwrap());
    let mut running = seated(&mut control)[0];
    for turn in 1..20 {
        let now = Time::from_millis(100 * turn);
        if turn == 10 {
            control.take(now, 1000, other, 8).unwrap();
        }
        control.remove(now, running);
        running = seated(&mut control)[0];
        if running == 1000 {
            return;
        }
    }
    panic!("the other flow has waited behind the flood");
}

#[test]
fn a_stored_schema_leads_to_a_stored_level_and_is_ignored_without_it() {
    let object = |kind: &str, spec| {
        let version = "flowcontrol.apiserver.k8s.io/v1";
        Object::from_json(json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "own" }, "spec": spec }))
    };
    let subject = json!({ "kind": "ServiceAccount", "serviceAccount": { "namespace": "shop", "name": "agent" } });
    let lists = json!({ "verbs": ["list"], "apiGroups": ["*"], "resources": ["pods"], "namespaces": ["*"] });
    let rules = json!([{ "subjects": [subject], "resourceRules": [lists] }]);
    let schema =
        object("FlowSchema", json!({ "priorityLevelConfiguration": { "name": "own" }, "rules": rules })).unwrap();
    let limited =
        json!({ "nominalConcurrencyShares": 5, "borrowingLimitPercent": 0, "limitResponse": { "type": "Reject" } });
    let level = object("PriorityLevelConfiguration", json!({ "type": "Limited", "limited": limited })).unwrap();

    let mut control = FlowControl::new(Time::ZERO, 600);
    control.configure(Time::ZERO, &[&schema]);
    assert_eq!(control.level_name(lists_of(&control, "agent")).as_str(), "workload-low");
    control.configure(Time::ZERO, &[&schema, &level]);
    assert_eq!(control.level_name(lists_of(&control, "other")).as_str(), "workload-low");
    let own = lists_of(&control, "agent");
    assert_eq!((0..100).filter(|request| control.take(Time::ZERO, *request, own, 1).is_ok()).count(), 12);
}

#[test]
fn retry_after_doubles_while_refusals_go_on() {
    let mut control = FlowControl::new(Time::ZERO, 600);
    let flood = lists_of(&control, "agent");
    let mut waits =
        Vec::from_iter((0..1000).map(|tenth| control.refuse(Time::from_millis(100 * tenth), flood).as_secs()));
    waits.dedup();
    assert_eq!(waits, [1, 2, 4, 8, 16, 32]);
}

#[test]
fn random_requests_are_each_seated_once_and_leave_nothing_behind() {
    for seed in 0..20 {
        let mut stream = Seed(seed).stream("requests");
        let mut control = FlowControl::new(Time::ZERO, 20 + stream.below(200) as u32);
        let (mut now, mut waiting, mut running) = (Time::ZERO, Vec::new(), Vec::new());
        for request in 0..3000 {
            now += Duration::from_millis(stream.below(40));
            let class = lists_of(&control, &format!("client-{}", stream.below(4)));
            let seats = control.width(class, stream.below(12) as u32);
            if request < 1000 && control.take(now, request, class, seats).is_ok() {
                waiting.push(request);
            }
            let ending = if stream.chance(0.1) { &mut waiting } else { &mut running };
            let mut removed = None;
            if !ending.is_empty() && stream.chance(0.7) {
                let request = ending.swap_remove(stream.index(ending.len()));
                control.remove(now, request);
                removed = Some(request);
            }
            // A request can get its seats in the instant in which its client gives up.
            for request in seated(&mut control).into_iter().filter(|request| removed != Some(*request)) {
                waiting.remove(waiting.iter().position(|it| *it == request).expect("it was waiting"));
                running.push(request);
            }
            assert!(waiting.is_empty() || !running.is_empty(), "seed {seed}: requests wait at an idle level");
        }
        assert_eq!((waiting.len(), control.tickets.len(), control.seats_in_use()), (0, 0, 0), "seed {seed}");
    }
}
