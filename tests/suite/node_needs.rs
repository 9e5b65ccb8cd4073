//! Starved nodes, the addresses and the network agent of pods, and expired certificates.

use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::{Hindrance, Lack};
use clustersim_report::Report;
use clustersim_report::summary::summary;
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Entry, Record};
use clustersim_simulator::host::sim;
use serde_json::{Value, json};

use crate::runs::{self, for_each};
use crate::webhooks::{deployment, with};
use crate::whatif_savings::{ask, folder};

/// Simulates two nodes of 4 cores and 8Gi. `node` and `cluster` have further fields of theirs.
fn simulate(node: Value, cluster: Value, manifests: &[Value], more: Value) -> Record {
    let node = with(json!({ "name": "worker", "count": 2, "capacity": { "cpu": 4, "memory": "8Gi" } }), node);
    let control_plane = json!({ "etcd": 1, "apiServers": 1, "controllerManagers": 1, "schedulers": 1 });
    let scenario = json!({
        "version": 1, "name": "needs", "duration": "6m", "initial": "running",
        "cluster": with(json!({ "nodes": [node], "controlPlane": control_plane }), cluster),
        "workload": manifests.iter().map(|manifest| json!({ "manifest": manifest })).collect::<Vec<_>>(),
    });
    let source =
        Source { file: "needs.json".into(), text: with(scenario, more).to_string().into_bytes(), folder: None };
    let record = sim::run(runs::load_source(&source, &[]).plan, Options::default(), &mut |_| {});
    assert!(record.violations.is_empty(), "{:?}", record.violations);
    record
}

fn first<'r>(record: &'r Record, is_meant: &dyn Fn(&What) -> bool) -> Option<&'r Entry> {
    record.facts.iter().find(|entry| is_meant(&entry.fact.what))
}

fn second(record: &Record, is_meant: &dyn Fn(&What) -> bool) -> Option<u64> {
    first(record, is_meant).map(|entry| entry.at.since(record.scenario.start).as_secs())
}

fn is_starved(what: &What) -> bool {
    matches!(what, What::Starved { .. })
}

fn is_oom_kill(what: &What) -> bool {
    matches!(what, What::ContainerExited { out_of_memory: Some(_), .. })
}

fn is_lost(what: &What) -> bool {
    matches!(what, What::NodeReady { status, .. } if *status == "Unknown")
}

fn hindered(record: &Record, hindrance: &Hindrance) -> usize {
    record.facts.iter().filter(|it| matches!(&it.fact.what, What::Hindered { by, .. } if by == hindrance)).count()
}

/// A pod that grows from 1Gi to 12Gi between the second 60 and the time `full`.
fn growing(full: &str, node: Value, starvation: Value, more: Value) -> Record {
    let points = [("0s", "1Gi"), ("60s", "1Gi"), (full, "12Gi")].map(|(at, value)| json!({ "at": at, "value": value }));
    let behaviours = json!({ "behaviours": { "big": { "memory": { "curve": points } } } });
    let starvation = with(json!({ "lasts": { "constant": "2m" } }), starvation);
    simulate(node, json!({ "starvation": starvation }), &[deployment("big", 1, json!({}))], with(behaviours, more))
}

#[test]
fn a_node_starves_only_if_its_reserve_is_small_and_the_kubelet_is_too_late() {
    let (none, reserve) = (json!({}), json!({ "reserved": { "memory": "2Gi" } }));
    let cases = [
        ("61s", &none, json!({}), true),
        ("61s", &reserve, json!({}), false),
        ("61s", &reserve, json!({ "memory": "3Gi" }), true),
        ("61s", &none, json!({ "lasts": { "constant": "0s" } }), false),
        ("5m", &none, json!({ "memory": "1Gi" }), true),
    ];
    for_each(&cases, |(full, node, starvation, starves)| {
        let record = growing(full, (*node).clone(), starvation.clone(), json!({}));
        let (began, killed) = (second(&record, &is_starved), second(&record, &is_oom_kill));
        let case = format!("{full} {node} {starvation}");
        assert_eq!((began.is_some(), second(&record, &is_lost).is_some()), (*starves, *starves), "{case}");
        assert_eq!(record.assumptions.iter().any(|it| it.contains("cluster.starvation")), *starves, "{case}");
        // The kubelet reports the kill with its next relist.
        let expected = began.map_or(60, |began| began + 120);
        assert!(killed.is_some_and(|killed| (expected..expected + 5).contains(&killed)), "{case}: {killed:?}");
    });
    let slow = growing("20m", none, json!({}), json!({ "duration": "15m" }));
    assert!(first(&slow, &is_starved).is_none() && summary(&Report::new(&slow), false).contains("evicted"));
}

#[test]
fn a_starvation_ends_with_any_fault_that_frees_the_memory() {
    let on = json!({ "nodesOf": ["big"] });
    let faults = [
        (json!({ "powerLoss": on, "for": "10s" }), 90..=96),
        (json!({ "containerCrash": { "workload": "big" } }), 90..=96),
        (json!({ "freeze": on, "for": "3m" }), 270..=276),
        (json!({ "kubeletDown": on, "for": "10s" }), 180..=181),
    ];
    for_each(&faults, |(fault, ends)| {
        let more = json!({ "faults": [with(json!({ "at": "90s" }), fault.clone())] });
        let record = growing("61s", json!({}), json!({}), more);
        let relieved = second(&record, &|what| *what == What::Relieved);
        assert!(relieved.is_some_and(|at| ends.contains(&at)), "{fault}: {relieved:?}");
    });
}

#[test]
fn the_cpu_starves_a_node_that_reserves_none_unless_limits_protect_it() {
    let using = |cpu: Value, node: Value, container: Value| {
        let container = with(json!({ "name": "main", "image": "app:1" }), container);
        let cluster = json!({ "starvation": { "cpu": "200m", "lasts": { "constant": "90s" } } });
        let more = json!({ "behaviours": { "busy": { "cpu": { "constant": cpu } } } });
        simulate(node, cluster, &[deployment("busy", 1, json!({ "containers": [container] }))], more)
    };
    let run = |node, container| using(json!(6), node, container);
    for (cpu, starves) in [("100m", false), ("3800m", false), ("3900m", true)] {
        assert_eq!(first(&using(json!(cpu), json!({}), json!({})), &is_starved).is_some(), starves, "{cpu}");
    }
    let record = run(json!({}), json!({}));
    let starvations = record.facts.iter().filter(|it| matches!(it.fact.what, What::Starved { lack: Lack::Cpu, .. }));
    assert_eq!(starvations.count(), 3, "each lasts 90 s, and 30 s lie between them");
    assert!(first(&record, &is_lost).is_some() && first(&record, &is_oom_kill).is_none());
    assert!(first(&run(json!({ "reserved": { "cpu": "200m" } }), json!({})), &is_starved).is_none());
    assert!(first(&run(json!({}), json!({ "resources": { "limits": { "cpu": 3 } } })), &is_starved).is_none());
}

#[test]
fn a_starved_node_takes_the_next_one_with_it_and_is_named_as_the_cause() {
    let record = runs::shipped("starved-node", 1);
    let starved: Vec<_> = record.facts.iter().filter(|it| is_starved(&it.fact.what)).collect();
    assert_ne!(starved[0].fact.subject, starved[1].fact.subject);
    assert!(clustersim_analysis::causes::chain(&record, starved[1]).any(|cause| cause.id == starved[0].id));
    let text = summary(&Report::new(&record), false);
    assert!(text.contains("failed because of the memory that default/prometheus-"), "{text}");
    assert!(crate::exact::counted(runs::load("starved-node", &[]).plan) > 0);
    let larger = runs::simulate("starved-node", 1, &["cluster.nodes[worker].capacity.memory=32Gi"], Options::default());
    assert!(first(&larger, &is_starved).is_none() && first(&larger, &is_oom_kill).is_none());
}

#[test]
fn pods_beyond_the_addresses_wait_unless_they_use_the_network_of_their_node() {
    let manifests = [deployment("web", 2, json!({})), deployment("agent", 4, json!({ "hostNetwork": true }))];
    let grow = json!({ "steps": [{ "at": "10s", "scale": { "workload": "web", "replicas": 10 } }] });
    for (network, waiting) in [
        (json!({ "addressesPerNode": 3 }), 4),
        (json!({ "addressesPerZone": { "zone-1": 7 } }), 3),
        (json!({ "addressesPerZone": { "zone-1": 10 } }), 0),
    ] {
        let record = simulate(json!({}), json!({ "podNetwork": network }), &manifests, grow.clone());
        assert_eq!(hindered(&record, &Hindrance::NoAddress), waiting, "{network}");
        assert_eq!(summary(&Report::new(&record), false).contains("no IP address is left"), waiting > 0);
    }
}

#[test]
fn no_pod_starts_on_a_node_whose_network_agent_has_ended() {
    let run = |name: &str, cluster: Value| {
        let mut agent = with(deployment(name, 1, json!({ "hostNetwork": true })), json!({ "kind": "DaemonSet" }));
        agent["spec"].as_object_mut().expect("a spec").remove("replicas");
        let steps = json!([
            { "at": "10s", "setImage": { "workload": name, "image": "app:2" } },
            { "at": "1m", "scale": { "workload": "web", "replicas": 6 } }
        ]);
        let more = json!({ "steps": steps, "faults": [{ "at": "1s", "imageMissing": "app:2" }] });
        simulate(json!({}), cluster, &[agent, deployment("web", 2, json!({}))], more)
    };
    // The roll-out of the agent stops at the first node, which gets two of the new pods.
    assert_eq!(hindered(&run("calico-node", json!({})), &Hindrance::NoNetworkAgent), 2);
    assert_eq!(hindered(&run("own", json!({ "podNetwork": { "agent": "own" } })), &Hindrance::NoNetworkAgent), 2);
    assert_eq!(hindered(&run("own", json!({})), &Hindrance::NoNetworkAgent), 0);
}

#[test]
fn an_expired_certificate_hits_only_new_connections() {
    let expiry = json!({ "at": "10s", "certificateExpired": { "processes": ["apiserver-1"] } });
    let restart = json!({ "at": "2m", "for": "1s", "kill": ["kubelet-worker-1"] });
    let web = deployment("web", 2, json!({}));
    let record = simulate(json!({}), json!({}), std::slice::from_ref(&web), json!({ "faults": [&expiry, &restart] }));
    assert!(second(&record, &is_lost).is_some_and(|at| at > 120));
    let origin = clustersim_analysis::causes::chain(&record, first(&record, &is_lost).unwrap()).last().unwrap();
    assert_eq!(origin.id, runs::fault(&record, 0).id, "the restart is over, so the certificate is the cause");

    // Each kubectl command is a new connection.
    let scale = json!([{ "at": "1m", "scale": { "workload": "web", "replicas": 3 } }]);
    let faults = json!([with(expiry, json!({ "for": "2m" }))]);
    let record =
        simulate(json!({}), json!({}), std::slice::from_ref(&web), json!({ "faults": faults, "steps": scale }));
    assert!(second(&record, &|what| matches!(what, What::Replicas { wanted: 3, .. })).is_some_and(|at| at >= 130));

    let spec = json!({ "selector": { "app": "web" }, "ports": [{ "port": 443 }] });
    let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web" }, "spec": spec });
    let resets = |keep_alive: u32| {
        let traffic = json!([{ "service": "web", "rate": "5/s", "keepAlive": keep_alive }]);
        let faults = json!([{ "at": "5m", "for": "10s", "certificateExpired": { "service": "web" } }]);
        let more = json!({ "traffic": traffic, "faults": faults });
        let record = simulate(json!({}), json!({}), &[web.clone(), service.clone()], more);
        summary(&Report::new(&record), false).contains("Cause: expired certificate of web")
    };
    assert_eq!([resets(0), resets(10)], [true, false]);
}

#[test]
fn requests_that_fail_for_want_of_the_network_agent_have_its_cause() {
    let mut agent = with(deployment("cilium", 1, json!({ "hostNetwork": true })), json!({ "kind": "DaemonSet" }));
    agent["spec"].as_object_mut().expect("a spec").remove("replicas");
    let spec = json!({ "selector": { "app": "web" }, "ports": [{ "port": 80 }] });
    let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web" }, "spec": spec });
    let scale = |at: &str, replicas: u32| json!({ "at": at, "scale": { "workload": "web", "replicas": replicas } });
    let becomes = json!({ "workload": "cilium", "becomes": { "readyAfter": "1h" } });
    let more = json!({
        "duration": "2m",
        "traffic": [{ "service": "web", "rate": "5/s" }],
        "faults": [{ "at": "5s", "behaviour": becomes }, { "at": "10s", "containerCrash": { "workload": "cilium", "count": 2 } }],
        "steps": [scale("20s", 0), scale("30s", 2)],
    });
    let text = summary(
        &Report::new(&simulate(json!({}), json!({}), &[agent, deployment("web", 2, json!({})), service], more)),
        false,
    );
    let line = text.lines().find(|line| line.contains("failed because")).unwrap_or_default();
    assert!(line.contains("containers of cilium crash") && line.contains("from 31 s"), "{text}");
}

#[test]
fn the_pod_that_has_grown_starves_a_node_even_if_another_one_is_larger() {
    let points =
        [("0s", "1Gi"), ("60s", "1Gi"), ("61s", "3500Mi")].map(|(at, value)| json!({ "at": at, "value": value }));
    let behaviours =
        json!({ "large": { "memory": { "constant": "5Gi" } }, "growing": { "memory": { "curve": points } } });
    let manifests = ["large", "growing"].map(|name| deployment(name, 1, json!({})));
    let record =
        simulate(json!({ "count": 1 }), json!({}), &manifests, json!({ "behaviours": behaviours, "duration": "2m" }));
    assert!(
        first(&record, &|what| matches!(what, What::Starved { by, .. } if by.name().starts_with("growing"))).is_some()
    );
}

#[test]
fn a_node_whose_network_agent_is_down_in_the_dump_takes_no_pod() {
    let owner = json!([{ "apiVersion": "apps/v1", "kind": "DaemonSet", "name": "aws-node", "uid": "agent", "controller": true }]);
    let agent = |node: &str, is_ready: bool| {
        let meta = json!({ "name": format!("aws-node-{node}"), "namespace": "kube-system", "labels": { "app": "cni" }, "ownerReferences": owner });
        let spec =
            json!({ "nodeName": node, "hostNetwork": true, "containers": [{ "name": "cni", "image": "cni:1" }] });
        let status = json!({ "phase": "Running", "conditions": [{ "type": "Ready", "status": if is_ready { "True" } else { "False" } }] });
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec, "status": status })
    };
    for (is_ready, verdict) in [(true, "noHarmFound"), (false, "harm")] {
        let agents = json!({ "apiVersion": "v1", "kind": "List", "items": [agent("n1", true), agent("n2", is_ready), agent("n3", is_ready)] });
        let (_folder, path) = folder(&|_| {}, &[("agents.json", &agents.to_string())]);
        let answer = ask(&format!("{path} --drain node/n1"));
        assert_eq!(answer["verdict"], verdict, "{answer:#}");
    }
}
