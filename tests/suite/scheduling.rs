//! How a KubeSchedulerConfiguration is read, and how it changes placements.

use std::collections::BTreeMap;

use clustersim_base::Name;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scenario::Source;
use clustersim_scheduler::plugins::{PluginId, Strategy};
use clustersim_scheduler::{CandidateLimits, Config, Explained, FILTERS, ProfileConfig};
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::runs::{self, simulate_plan};

/// A small cluster whose schedulers have this configuration, with one Deployment for each workload
/// and scheduler name.
fn scenario_with(config: Value, workloads: &[(&str, &str)]) -> Value {
    let workload = |(name, scheduler): &(&str, &str)| {
        let container = json!({"name": "c", "image": "i", "resources": {"requests": {"cpu": "500m", "memory": "1Gi"}}});
        json!({"manifest": {
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"replicas": 6, "selector": {"matchLabels": {"app": name}}, "template": {
                "metadata": {"labels": {"app": name}},
                "spec": {"schedulerName": scheduler, "containers": [container]}
            }}
        }})
    };
    json!({
        "version": 1, "name": "profiles", "duration": "90s",
        "cluster": {
            "nodes": [{"name": "worker", "count": 4, "capacity": {"cpu": 4, "memory": "16Gi"}}],
            "scheduler": {"config": config}
        },
        "workloadAt": "20s",
        "workload": workloads.iter().map(workload).collect::<Vec<_>>()
    })
}

fn load(scenario: &Value, folder: Option<&std::path::Path>) -> clustersim_scenario::Loaded {
    let source = Source {
        file: "scenario.json".to_owned(),
        text: scenario.to_string().into_bytes(),
        folder: folder.map(Into::into),
    };
    runs::load_source(&source, &[])
}

fn config(scenario: &Value) -> Config {
    load(scenario, None).plan.timings.scheduler
}

/// The number of the workload's pods on each node.
fn placement(record: &Record, workload: &str) -> BTreeMap<Name, u32> {
    let mut counts = BTreeMap::new();
    for entry in &record.facts {
        if let (Subject::Object(key), What::PodBound { node, .. }) = (&entry.fact.subject, &entry.fact.what)
            && key.name().starts_with(workload)
        {
            *counts.entry(node.clone()).or_insert(0) += 1;
        }
    }
    counts
}

#[test]
fn without_a_configuration_the_scheduler_has_the_default_profile() {
    let defaults = config(&scenario_with(json!({}), &[]));
    assert_eq!(defaults, Config::default());
    assert_eq!(defaults.profiles, [ProfileConfig::default()]);
}

#[test]
fn plugins_are_merged_with_the_defaults_as_upstream_merges_them() {
    let read = config(&scenario_with(
        json!({
            "percentageOfNodesToScore": 40, "podInitialBackoffSeconds": 2, "podMaxBackoffSeconds": 30,
            "leaderElection": {"leaderElect": true, "leaseDuration": "30s"}, "clientConnection": {"kubeconfig": "", "qps": 12.5},
            "profiles": [{
                "schedulerName": "mine", "percentageOfNodesToScore": 100,
                "plugins": {
                    "multiPoint": {"enabled": [{"name": "ImageLocality", "weight": 7}], "disabled": [{"name": "NodePorts"}]},
                    "filter": {"enabled": [{"name": "InterPodAffinity"}]},
                    "score": {"disabled": [{"name": "*"}], "enabled": [{"name": "NodeResourcesFit", "weight": 5}]},
                    "postFilter": {"disabled": [{"name": "DefaultPreemption"}]}
                },
                "pluginConfig": [
                    {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated", "resources": [{"name": "cpu", "weight": 3}]}}},
                    {"name": "InterPodAffinity", "args": {"hardPodAffinityWeight": 10}},
                    {"name": "VolumeBinding", "args": {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "VolumeBindingArgs",
                        "bindTimeoutSeconds": 120}}
                ]
            }, {
                "plugins": {"score": {"enabled": [{"name": "ImageLocality", "weight": 9}]}},
                "pluginConfig": [{"name": "DefaultPreemption", "args": {"minCandidateNodesAbsolute": 5}}]
            }]
        }),
        &[],
    ));
    assert_eq!((read.percentage_of_nodes_to_score, read.pod_max_backoff.as_secs()), (40, 30));
    assert_eq!((read.leader.lease_duration.as_secs(), read.client_qps_milli, read.client_burst), (30, 12_500, 100));
    let [mine, default] = &read.profiles[..] else { panic!("{:?}", read.profiles) };
    assert_eq!(
        (mine.scheduler_name.as_str(), mine.percentage_of_nodes_to_score, mine.preemption),
        ("mine", Some(100), None)
    );
    // A plugin that an extension point enables again comes first. A plugin disabled in multiPoint
    // is removed from all extension points.
    assert_eq!(mine.filters[..2], [PluginId::InterPodAffinity, PluginId::NodeUnschedulable]);
    assert!(!mine.filters.contains(&PluginId::NodePorts) && mine.filters.len() == FILTERS.len() - 1);
    assert_eq!(mine.scores, [(PluginId::NodeResourcesFit, 5)]);
    assert_eq!(
        (mine.arguments.volume_bind_timeout.as_secs(), default.arguments.volume_bind_timeout.as_secs()),
        (120, 600)
    );
    assert_eq!((&mine.arguments.scoring, mine.arguments.hard_pod_affinity_weight), (&Strategy::MostAllocated, 10));
    assert_eq!(default.scheduler_name.as_str(), "default-scheduler");
    assert_eq!(default.preemption, Some(CandidateLimits { percentage: 10, absolute: 5 }));
    assert_eq!(default.scores[0], (PluginId::ImageLocality, 9));
    assert_eq!(default.scores.len(), 9);
}

#[test]
fn volume_binding_takes_a_rising_shape_from_1_37_on() {
    for (release, last, is_accepted) in [("1.37", 100, true), ("1.37", 0, false), ("1.36", 100, false)] {
        let shape = json!([{"utilization": 0, "score": 0}, {"utilization": last, "score": 10}]);
        let config = json!({"profiles": [{"pluginConfig": [{"name": "VolumeBinding", "args": {"shape": shape}}]}]});
        let mut scenario = scenario_with(config, &[]);
        scenario["cluster"]["kubernetesVersion"] = release.into();
        let source = Source { file: "shape.json".into(), text: scenario.to_string().into_bytes(), folder: None };
        let read = clustersim_scenario::load(&source, &[]).ok();
        let points = read.map(|it| it.plan.timings.scheduler.profiles[0].arguments.volume_shape.clone());
        assert_eq!(points, is_accepted.then(|| vec![(0, 0), (100, 10)]), "{release} {last}");
    }
}

#[test]
fn each_profile_places_its_own_pods() {
    let packing = json!({"profiles": [
        {},
        {
            "schedulerName": "packing",
            "plugins": {"score": {"disabled": [{"name": "PodTopologySpread"}, {"name": "NodeResourcesBalancedAllocation"}]}},
            "pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}]
        }
    ]});
    let scenario =
        scenario_with(packing, &[("spread", "default-scheduler"), ("packed", "packing"), ("nobodys", "another")]);
    let run = || simulate_plan(load(&scenario, None).plan);
    let record = run();
    assert_eq!(placement(&record, "spread").len(), 4, "LeastAllocated uses all nodes");
    let packed = placement(&record, "packed");
    assert!(
        packed.len() <= 2 && packed.values().sum::<u32>() == 6,
        "MostAllocated fills one node after the other: {packed:?}"
    );
    assert_eq!(placement(&record, "nobodys").len(), 0, "no scheduler has a profile with this name");
    assert_eq!(record.digest, run().digest, "same scenario, same seed, same run");
}

#[test]
fn a_configuration_file_is_contained_in_the_resolved_scenario() {
    let folder = tempfile::tempdir().expect("a folder");
    let yaml = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nprofiles:\n- schedulerName: mine\n  \
                pluginConfig:\n  - name: NodeResourcesFit\n    args: {scoringStrategy: {type: MostAllocated}}\n";
    std::fs::write(folder.path().join("scheduler.yaml"), yaml).expect("a file");
    let mut scenario = scenario_with(json!({}), &[]);
    scenario["cluster"]["scheduler"] = json!({"configFile": "scheduler.yaml"});
    let loaded = load(&scenario, Some(folder.path()));
    assert_eq!(loaded.plan.timings.scheduler.profiles[0].arguments.scoring, Strategy::MostAllocated);
    let again = load(&serde_json::from_str(&loaded.resolved).expect("JSON"), None);
    assert_eq!(again.plan.timings.scheduler, loaded.plan.timings.scheduler);

    std::fs::write(folder.path().join("scheduler.yaml"), "profiles:\n- schedulerNam: mine\n").expect("a file");
    let source = Source {
        file: "s.json".to_owned(),
        text: scenario.to_string().into_bytes(),
        folder: Some(folder.path().into()),
    };
    let error = clustersim_scenario::load(&source, &[]).expect_err("the field is misspelled")[0].to_string();
    assert!(
        error.contains("scheduler.yaml:2:3: profiles[0].schedulerNam: unknown field")
            && error.contains("schedulerName"),
        "{error}"
    );
}

#[test]
fn recording_the_reasons_of_placements_does_not_change_the_run() {
    let scenario = scenario_with(json!({}), &[("web", "default-scheduler")]);
    let run = |explained: Option<Explained>| {
        let mut plan = load(&scenario, None).plan;
        plan.timings.scheduler.explained = explained;
        let record = simulate_plan(plan);
        let facts: Vec<_> = record.facts.into_iter().map(|entry| (entry.at, entry.fact)).collect();
        let (told, others): (Vec<_>, Vec<_>) =
            facts.into_iter().partition(|(_, fact)| matches!(fact.what, What::Considered { .. }));
        (told, others)
    };
    let (told, others) = run(Some(Explained { namespace: "default".into(), prefix: "web".into() }));
    assert_eq!(told.len(), 6, "each pod was tried once");
    let What::Considered { nodes, feasible, plugins, best, .. } = &told[0].1.what else { panic!("{:?}", told[0]) };
    assert_eq!((*nodes, *feasible, best.len()), (4, 4, 4));
    assert!(
        best.iter()
            .all(|(_, row)| row.len() == plugins.len() + 1
                && row.iter().rev().skip(1).sum::<i64>() == row[plugins.len()])
    );
    assert_eq!(others, run(None).1);
}

#[test]
fn the_scheduler_alone_gives_freed_room_to_the_longest_waiting_pod_that_fits() {
    let pods = "name,cpu,memory,arrival,duration\na,2,1Gi,0,10\nb,2,1Gi,1,20\nbig,4,1Gi,2,5\nc,2,1Gi,3,1\nd,2,1Gi,4,1\nhuge,5,1Gi,5,1\n";
    let scenario = serde_json::json!({
        "version": 1, "name": "alone", "duration": "1m", "cluster": { "nodes": [{ "count": 1 }] },
        "trace": { "format": "csv", "pods": "p", "files": { "p": pods }, "schedulerAlone": { "bind": "0s" } },
    });
    let source = clustersim_scenario::Source { text: scenario.to_string().into(), ..Default::default() };
    let run = || clustersim_simulation::simulate(runs::load_source(&source, &[]).plan).unwrap();
    let record = run();
    assert!(record.held() && record.digest == run().digest);
    let model = clustersim_analysis::Model::new(&record);
    let started: Vec<_> = model.pods.iter().map(|pod| pod.started.map(|at| at.since(model.start).as_secs())).collect();
    assert_eq!(started, [Some(1), Some(2), Some(24), Some(13), Some(16), None]);
    assert_eq!(&*record.ending.waiting[0].reason, "Insufficient cpu on 1 node");
}

#[test]
fn the_summary_of_a_trace_says_how_long_pods_waited() {
    // One pod fits at a time. With its start and stop, it holds the node for 3 s.
    let pods: String = (0..100).map(|nth| format!("p{nth},4,1Gi,1,1\n")).collect();
    let files = json!({ "p": format!("name,cpu,memory,arrival,duration\n{pods}") });
    let scenario = json!({
        "version": 1, "name": "alone", "duration": "1m", "cluster": { "nodes": [{ "count": 1 }] },
        "trace": { "format": "csv", "pods": "p", "files": files, "schedulerAlone": { "bind": "0s" } },
    });
    let record = simulate_plan(load(&scenario, None).plan);
    let text = clustersim_report::text::summary(&clustersim_report::Report::new(&record), false);
    assert!(text.contains("100 batch pods arrived, 20 got a node, 19 ended"), "{text}");
    assert!(text.contains("mean 52.9 s, p95 59.0 s"), "{text}");
}

#[test]
fn preemption_evicts_the_pod_that_started_last() {
    let apply = |at: &str, name: &str, class: &str| {
        let container = json!({"name": "c", "image": "i", "resources": {"requests": {"cpu": 3}}});
        let spec = json!({"priorityClassName": class, "containers": [container]});
        json!({"at": at, "apply": [{"manifest": {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}}]})
    };
    for seed in 1..=6 {
        let steps = [apply("10s", "old", ""), apply("20s", "young", ""), apply("30s", "new", "system-node-critical")];
        let cluster = json!({"nodes": [{"count": 2}]});
        let scenario =
            json!({"version": 1, "name": "p", "seed": seed, "duration": "50s", "cluster": cluster, "steps": steps});
        let record = simulate_plan(load(&scenario, None).plan);
        assert_eq!(placement(&record, "new").len(), 1);
        assert_eq!(placement(&record, "new"), placement(&record, "young"), "seed {seed}");
    }
}
