//! Karpenter. This file builds the scenarios of the tests, and reads their records.

mod classes;
mod consolidation;
mod manifests;
mod provisioning;
mod published;
mod termination;
mod upstream_cases;

use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::scaling::{NoNode, Removal, Scaling, Stay};
use clustersim_scenario::{Source, load};
use clustersim_simulator::engine::record::{Entry, Record};
use serde_json::{Value, json};

use crate::runs::{object_name, simulate_plan};

const CAPACITY_TYPE: &str = "karpenter.sh/capacity-type";
const INSTANCE_TYPE: &str = "node.kubernetes.io/instance-type";
const ZONE: &str = "topology.kubernetes.io/zone";
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Merges objects, and replaces all other values.
fn with(mut base: Value, more: Value) -> Value {
    let (Value::Object(fields), true) = (&more, base.is_object()) else { return more };
    for (key, value) in fields {
        base[key] = with(base[key].take(), value.clone());
    }
    base
}

fn one_of(key: &str, values: &[&str]) -> Value {
    json!({"key": key, "operator": "In", "values": values})
}

/// The part of a NodePool's spec that has these requirements.
fn requiring(requirements: &[Value]) -> Value {
    json!({"template": {"spec": {"requirements": requirements}}})
}

/// The part of a NodePool's spec that has these settings of disruption.
fn disrupting(settings: Value) -> Value {
    json!({"disruption": with(json!({"consolidateAfter": "0s"}), settings)})
}

/// A pool of on-demand machines, with changes of its spec.
fn pool(name: &str, spec: Value) -> Value {
    let class = json!({"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"});
    let base = with(
        requiring(&[one_of(CAPACITY_TYPE, &["on-demand"])]),
        json!({"template": {"spec": {"nodeClassRef": class}}}),
    );
    json!({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": name}, "spec": with(base, spec)})
}

/// A Deployment with the requests of CPU and memory, and changes of its template.
fn app(name: &str, replicas: u32, [cpu, memory]: [&str; 2], template: Value) -> Value {
    let container = json!({"name": "app", "image": "app:1", "resources": {"requests": {"cpu": cpu, "memory": memory}},
        "readinessProbe": {"tcpSocket": {"port": 80}, "periodSeconds": 1}});
    let base = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": with(base, template)}})
}

fn web(replicas: u32, cpu: &str) -> Value {
    app("web", replicas, [cpu, "100Mi"], json!({}))
}

fn daemon(name: &str, cpu: &str, template: Value) -> Value {
    let mut set = with(app(name, 0, [cpu, "10Mi"], template), json!({"kind": "DaemonSet"}));
    set["spec"].as_object_mut().unwrap().remove("replicas");
    set
}

/// One pod of `web` must stay available.
fn min_available() -> Value {
    json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "web"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}})
}

/// The part of a scenario that begins with running nodes of the pool `main`.
fn running(count: u32, instance_type: &str, spot: bool) -> Value {
    let labels = json!({"karpenter.sh/nodepool": "main"});
    let group = json!({"name": "old", "count": count, "zones": ["a"], "instanceType": instance_type, "spot": spot,
        "labels": labels});
    json!({"initial": "running", "cluster": {"nodes": [group]}})
}

/// Five minutes without nodes at first. Machines join after 40 s, and the types `s`, `m` and `l`
/// have 2, 4 and 8 cores. Larger ones are a little cheaper per core.
fn scenario(manifests: &[Value], more: Value) -> Source {
    let kind = |name, cpu: u32, price| {
        json!({"name": name, "cpu": cpu, "allocatableCpu": cpu, "memory": "16Gi",
        "price": price})
    };
    let base = json!({
        "version": 1, "name": "pools", "duration": "5m",
        "cluster": {"nodes": [{"name": "none", "count": 0}]},
        "cloud": {"zones": ["a", "b", "c"], "joinDelay": {"constant": "40s"}, "shippedTypes": false,
            "instanceTypes": [kind("s", 2, 0.1), kind("m", 4, 0.19), kind("l", 8, 0.36)]},
        "autoscaling": {"karpenter": {}},
        "workload": manifests.iter().map(|it| json!({"manifest": it})).collect::<Vec<_>>(),
    });
    Source { file: "pools.json".to_owned(), text: with(base, more).to_string().into(), folder: None }
}

fn shipped_types() -> Value {
    json!({"cloud": {"shippedTypes": true, "instanceTypes": []}})
}

fn run(manifests: &[Value], more: Value) -> FinishedRun {
    let plan = load(&scenario(manifests, more), &[]).unwrap_or_else(|errors| panic!("{}", errors[0])).plan;
    let finished = FinishedRun(simulate_plan(plan));
    // The output is shown if the test fails.
    finished.scaling().take(80).for_each(|(at, name, fact)| println!("{at:>5} {name} {fact}"));
    assert_eq!(finished.0.violations, [""; 0]);
    assert!(finished.0.failed_steps.is_empty(), "{:?}", finished.0.failed_steps);
    finished
}

/// A record. All times are whole seconds since its start.
struct FinishedRun(Record);

impl FinishedRun {
    fn second(&self, entry: &Entry) -> u64 {
        entry.at.since(self.0.scenario.start).as_secs()
    }

    fn scaling(&self) -> impl DoubleEndedIterator<Item = (u64, &str, &Scaling)> {
        self.0.facts.iter().filter_map(|it| Some((self.second(it), object_name(it), it.fact.what.scaling()?)))
    }

    fn times(&self, is_meant: impl Fn(&Scaling) -> bool) -> Vec<u64> {
        self.scaling().filter(|(.., fact)| is_meant(fact)).map(|(at, ..)| at).collect()
    }

    fn orders(&self) -> Vec<u64> {
        self.times(|fact| matches!(fact, Scaling::Ordered { .. }))
    }

    fn drains(&self, reason: Removal) -> Vec<u64> {
        self.times(|fact| matches!(fact, Scaling::Removing { why, .. } if *why == reason))
    }

    fn evictions(&self) -> Vec<u64> {
        self.times(|fact| matches!(fact, Scaling::Evicted { .. }))
    }

    fn returns(&self) -> Vec<u64> {
        self.times(|fact| matches!(fact, Scaling::Returned { .. }))
    }

    /// The sorted offerings of the machines at a time: `spot m in a`.
    fn machines_at(&self, second: u64) -> Vec<String> {
        let at = self.0.scenario.start + clustersim_base::Duration::from_secs(second);
        let mut all: Vec<_> =
            self.0.rentals.iter().filter(|it| it.exists_at(at)).map(|it| it.offering.to_string()).collect();
        all.sort();
        all
    }

    /// The same without zones.
    fn types_at(&self, second: u64) -> Vec<String> {
        self.machines_at(second).iter().map(|it| it.split(" in ").next().unwrap().to_owned()).collect()
    }

    /// The same at the end.
    fn types(&self) -> Vec<String> {
        self.types_at(1 << 30)
    }

    fn stay(&self, node: &str) -> &Stay {
        let mut own = self.scaling().rev().filter(|it| it.1 == node);
        own.find_map(|it| if let Scaling::Stays(why) = it.2 { Some(why) } else { None }).expect(node)
    }

    /// The last reason of the first pool about a pod of a workload.
    fn no_node(&self, workload: &str) -> &NoNode {
        let mut own = self.scaling().rev().filter(|it| it.1.starts_with(workload));
        own.find_map(|it| if let Scaling::NoNode(why) = it.2 { Some(&why[0].1) } else { None }).expect(workload)
    }

    /// When pods of a workload became ready.
    fn ready(&self, workload: &str) -> Vec<u64> {
        let ready = self.0.facts.iter().filter(|it| matches!(it.fact.what, What::PodReady { ready: true, .. }));
        ready.filter(|it| object_name(it).starts_with(workload)).map(|it| self.second(it)).collect()
    }

    /// The chain of causes of the last order, as text.
    fn last_order_story(&self) -> String {
        let order = self.0.facts.iter().rfind(|it| matches!(it.fact.what.scaling(), Some(Scaling::Ordered { .. })));
        crate::runs::chain_text(&self.0, order.unwrap().id)
    }

    fn has_event(&self, words: &str) -> bool {
        self.0.events.iter().any(|event| format!("{event:?}").contains(words))
    }
}

#[test]
fn sleeping_nodes_change_no_fact() {
    for name in ["consolidation-churn", "spot-interruption"] {
        assert!(crate::exact::counted(crate::runs::load(name, &[]).plan) > 0, "{name}");
    }
}
