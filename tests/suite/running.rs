//! A scenario with `initial: running` starts in a state in which no component has anything to do.

use clustersim_objects::{Kind, Object, Stored};
use clustersim_scenario::Source;
use clustersim_simulator::engine::{Cluster, Engine, Options};
use clustersim_simulator::host::sim::{Run, SimHost};

fn start(name: &str, sets: &[&str]) -> Run {
    start_source(&clustersim_scenario::find(name).unwrap(), sets)
}

fn start_source(source: &Source, sets: &[&str]) -> Run {
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    let loaded = clustersim_scenario::load(source, &sets).unwrap_or_else(|errors| panic!("{errors:?}"));
    Run::new(loaded.plan, Options::default())
}

fn objects(engine: &Engine<Cluster, SimHost>) -> Vec<Stored> {
    engine.actors.observer().objects().values().cloned().collect()
}

/// All objects without the time of the last heartbeat in the conditions of nodes.
fn without_heartbeats(stored: &[Stored]) -> Vec<Object> {
    let object = |stored: &Stored| {
        let mut object = (*stored.object).clone();
        if let Object::Node(node) = &mut object {
            for condition in node.status.conditions.iter_mut() {
                condition.last_heartbeat_time = None;
            }
        }
        object
    };
    stored.iter().map(object).collect()
}

#[test]
fn a_cluster_that_starts_running_changes_nothing_but_heartbeats() {
    let running = ["initial=running", "workloadAt=null", "faults=[]", "expectations=[]"];
    let bench = ["cluster.nodes[0].count=6", "workload[0].copies=6", "faults=[]", "expectations=[]"];
    let workloads = crate::workloads::scenario(serde_json::json!({ "initial": "running", "steps": [] }));
    for (name, mut run) in [
        ("bench-cluster", start("bench-cluster", &bench)),
        ("zonal-volumes", start("zonal-volumes", &running)),
        ("node-failure", start("node-failure", &running)),
        ("each kind of workload", start_source(&workloads, &["faults=[]", "expectations=[]"])),
    ] {
        let before = objects(&run.engine);
        let pods = before.iter().filter(|stored| stored.object.kind() == Kind::Pod).count();
        assert!(pods > 5, "{name}: {pods} pods");
        assert!(
            before.iter().filter_map(|stored| stored.object.as_pod()).all(|pod| pod.is_ready()),
            "{name}: a pod is not ready"
        );
        run.run_until(run.plan.start + clustersim_base::Duration::from_secs(120));
        let after = objects(&run.engine);
        let (before, after) = (without_heartbeats(&before), without_heartbeats(&after));
        for (one, other) in before.iter().zip(&after) {
            assert_eq!(one, other, "{name}");
        }
        assert_eq!(before.len(), after.len(), "{name}");
    }
}

#[test]
fn a_cluster_that_starts_running_recovers_from_a_lost_node() {
    let mut run = start("bench-cluster", &["cluster.nodes[0].count=6", "workload[0].copies=6"]);
    run.run_until(run.end());
    let record = run.finish();
    assert!(record.violations.is_empty(), "{:?}", record.violations);
    assert!(record.expectations.iter().all(|verdict| verdict.held), "{:?}", record.expectations);
}
