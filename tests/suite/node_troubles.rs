//! What keeps pods from starting or from being ready on their node, and the facts that say so. The
//! inputs are in `tests/node-troubles`.

use clustersim_base::Duration;
use clustersim_protocol::wire::Hindrance;
use clustersim_scenario::{Loaded, warnings};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::{Entry, Phase, Record, What};
use clustersim_simulator::host::sim;
use clustersim_simulator::models::images::Defect;

use crate::runs::simulate_plan;

const SPEC: &str = "workload[0].manifest.spec.template.spec";
const MAIN: &str = "workload[0].manifest.spec.template.spec.containers[0]";

/// In settings, `SPEC` stands for the spec of the pods and `MAIN` for their first container.
fn load(file: &str, settings: &[&str]) -> Loaded {
    let source = clustersim_scenario::find(&format!("tests/node-troubles/{file}")).unwrap();
    let settings: Vec<String> = settings.iter().map(|it| it.replace("SPEC", SPEC).replace("MAIN", MAIN)).collect();
    clustersim_scenario::load(&source, &settings).unwrap_or_else(|errors| panic!("{file}: {}", errors[0]))
}

fn run(file: &str, settings: &[&str]) -> Record {
    simulate_plan(load(file, settings).plan)
}

fn facts(record: &Record, is_it: impl Fn(&What) -> bool) -> Vec<&Entry> {
    record.facts.iter().filter(|entry| is_it(&entry.fact.what)).collect()
}

/// The whole seconds at which such facts were recorded.
fn seconds(record: &Record, is_it: impl Fn(&What) -> bool) -> Vec<u64> {
    facts(record, is_it).iter().map(|entry| entry.at.since(record.scenario.start).as_secs()).collect()
}

fn is_ready(what: &What) -> bool {
    matches!(what, What::PodReady { ready: true, .. })
}

fn is_start(what: &What) -> bool {
    matches!(what, What::ContainerStarted { .. })
}

fn is_eviction(what: &What) -> bool {
    matches!(what, What::PodPhase { phase: Phase::Failed, reason, .. } if **reason == *"Evicted")
}

fn is_disk_taint(what: &What) -> bool {
    matches!(what, What::Tainted { taint, .. } if taint.contains("disk-pressure"))
}

fn hindrance(entry: &Entry) -> Option<Hindrance> {
    if let What::Hindered { by, .. } = &entry.fact.what { Some(by.clone()) } else { None }
}

fn hindrances(record: &Record) -> Vec<Hindrance> {
    record.facts.iter().filter_map(hindrance).collect()
}

/// The hindrance among the causes of the first exit of a container.
fn behind_first_exit(record: &Record) -> Option<Hindrance> {
    let exits = facts(record, |what| matches!(what, What::ContainerExited { .. }));
    record.chain(exits.first()?.id).into_iter().find_map(hindrance)
}

fn has_event(record: &Record, reason: &str, words: &str) -> bool {
    record.events.iter().any(|event| *event.reason == *reason && event.created.message.contains(words))
}

#[test]
fn the_incidents_meet_their_expectations_with_the_same_bytes_each_time() {
    for name in ["late-attach", "disk-full", "readiness-gate", "probe-in-queue", "start-under-cpu-limit"] {
        let record = run(&format!("{name}.json"), &[]);
        assert!(record.expectations.iter().all(|verdict| !verdict.failed()), "{name}: {:?}", record.expectations);
        assert!(record == run(&format!("{name}.json"), &[]), "{name}");
    }
}

#[test]
fn a_full_disk_evicts_pods_and_its_pressure_lasts_five_minutes_longer() {
    let record = run("disk-full.json", &["faults[0].for=1m", "duration=9m", "behaviours={}"]);
    for entry in [facts(&record, is_eviction)[0], facts(&record, is_disk_taint)[0]] {
        let root = *record.chain(entry.id).last().unwrap();
        assert!(matches!(root.fact.what, What::FaultInjected { .. }), "{entry:?} is caused by {root:?}");
    }
    assert!(has_event(&record, "Evicted", "The node was low on resource: ephemeral-storage."));
    let ended = seconds(&record, |what| matches!(what, What::Untainted { taint, .. } if taint.contains("disk")));
    assert!(matches!(ended[..], [470..=500]), "{ended:?}");
}

#[test]
fn a_node_under_disk_pressure_refuses_a_pod_that_tolerates_the_taint() {
    let fault = r#"faults=[{"at": "5s", "diskFull": {"nodes": ["worker-1"]}}]"#;
    let record = run("api.yaml", &[fault, r#"SPEC.tolerations=[{"operator": "Exists"}]"#, "duration=31s"]);
    assert!(has_event(&record, "Evicted", "The node had condition: [DiskPressure]."));
    assert_eq!(seconds(&record, is_start), [0; 0]);
}

#[test]
fn images_that_fill_the_disk_are_removed_before_a_pod_is_evicted() {
    let with = |more: &[&str]| {
        let images = r#"cluster.images={"disk": "1000Mi", "list": {
            "app:1": {"layers": [{"size": "1Mi", "unpackedSize": "450Mi"}]},
            "app:2": {"layers": [{"size": "2Mi", "unpackedSize": "450Mi"}]}}}"#;
        run("api.yaml", &[&[images, "duration=4m"], more].concat())
    };
    let step = r#"steps=[{"at": "3m", "setImage": {"workload": "api", "image": "app:2"}}]"#;
    let replaced = with(&[step, r#"workload[0].manifest.spec.strategy={"type": "Recreate"}"#]);
    assert_eq!((facts(&replaced, is_disk_taint).len(), facts(&replaced, is_eviction).len()), (1, 0));
    let both_in_use = with(&[r#"SPEC.containers=[{"name": "a", "image": "app:1"}, {"name": "b", "image": "app:2"}]"#]);
    assert!(matches!(seconds(&both_in_use, is_eviction)[..], [30..=60, ..]));
    assert!(has_event(&both_in_use, "Evicted", "Threshold quantity: 150Mi, available: 100Mi."));
}

#[test]
fn a_readiness_gate_is_set_when_the_behaviour_says_so() {
    let warned = |settings: &[&str]| warnings::lines(&load("readiness-gate.json", settings), false).concat();
    assert!(warned(&[]).contains("behaviours.api.readinessGates"), "{}", warned(&[]));
    let never = r#"behaviours={"api": {"readinessGates": "never"}}"#;
    assert_eq!(warned(&[never]), "");
    let gate = Hindrance::ReadinessGate { gate: "example.com/in-balancer".into() };
    assert_eq!(hindrances(&run("readiness-gate.json", &[never])), [gate.clone(), gate]);
    let later = run("readiness-gate.json", &[r#"behaviours={"api": {"readinessGates": {"after": "20s"}}}"#]);
    assert!(matches!(seconds(&later, is_ready)[..], [50..=54, 50..=54]), "{:?}", seconds(&later, is_ready));
    let running = run("readiness-gate.json", &["initial=running", "workloadAt=null"]);
    assert_eq!(seconds(&running, |what| matches!(what, What::PodReady { .. })), [0, 0]);
}

#[test]
fn only_probes_that_are_requests_wait_in_the_queue() {
    let with = |settings: &[&str]| run("probe-in-queue.json", &[&["duration=2m"], settings].concat());
    let record = with(&[]);
    assert!(matches!(behind_first_exit(&record), Some(Hindrance::ProbeTimedOut { waiting: 50.. })));
    assert!(has_event(&record, "Unhealthy", ":80/\": context deadline exceeded"));
    let refused = with(&["behaviours.api.serving.queue=2", "traffic[0].rate=200/s"]);
    assert_eq!(behind_first_exit(&refused), Some(Hindrance::ProbeRefused));
    let tcp = r#"MAIN.livenessProbe={"tcpSocket": {"port": 80}}"#;
    for setting in ["behaviours.api.serving.probes=separate", tcp, "traffic[0].rate=1/s"] {
        assert_eq!(seconds(&with(&[setting]), is_start).len(), 1, "{setting}");
    }
}

#[test]
fn a_cpu_limit_stretches_the_start_up() {
    let (needs, takes) = (Duration::from_secs(10), Duration::from_secs(100));
    let record = run("start-under-cpu-limit.json", &[]);
    assert_eq!(behind_first_exit(&record), Some(Hindrance::CpuLimit { limit_milli: 100, needs, takes }));
    let startup = r#"MAIN.startupProbe={"httpGet": {"port": 80}, "periodSeconds": 1, "failureThreshold": 200}"#;
    let patient = run("start-under-cpu-limit.json", &[startup]);
    assert!(matches!(seconds(&patient, is_ready)[..], [131..=135]), "{:?}", seconds(&patient, is_ready));
}

#[test]
fn many_starts_on_one_node_slow_each_other() {
    let with = |replicas: u32| {
        let behaviour = r#"behaviours={"api": {"readyAfter": {"constant": "10s"}, "cpu": {"constant": "1"}}}"#;
        let probe = r#"MAIN.livenessProbe={"tcpSocket": {"port": 80}}"#;
        run("api.yaml", &[behaviour, probe, &format!("workload[0].manifest.spec.replicas={replicas}")])
    };
    assert_eq!(behind_first_exit(&with(10)), Some(Hindrance::BusyNode { starts: 10 }));
    assert_eq!(seconds(&with(2), is_start).len(), 2);
}

#[test]
fn no_container_starts_from_a_spec_that_a_real_node_cannot_run() {
    let low = |limit: &str| Hindrance::MemoryLimitTooLow { limit: limit.into() };
    let invalid = Hindrance::InvalidImageName { image: "a::1".into(), error: "invalid reference format".into() };
    let never = Hindrance::ImageNeverPulled { image: "app:1".into() };
    let (non_root, root) = ("SPEC.securityContext.runAsNonRoot=true", "MAIN.securityContext.runAsUser=0");
    let init = r#"SPEC.initContainers=[{"name": "a", "image": "a:1", "resources": {"limits": {"memory": "2Mi"}}}]"#;
    let cases: [(&[&str], Hindrance, &str, &str); 6] = [
        (&["MAIN.image=a::1"], invalid, "InspectFailed", "couldn't parse image name \"a::1\""),
        (&["MAIN.imagePullPolicy=Never"], never, "ErrImageNeverPull", "with pull policy of Never"),
        (&[non_root, root], Hindrance::RunsAsRoot, "Failed", "container's runAsUser breaks non-root policy"),
        (&["MAIN.resources.limits.memory=512m"], low("512m"), "FailedMount", "no space left on device"),
        (&["SPEC.resources.limits.memory=1Mi"], low("1Mi"), "FailedCreatePodSandBox", "memory limit too low?"),
        (&[init], low("2Mi"), "BackOff", "Back-off restarting failed container a"),
    ];
    for (settings, wanted, reason, words) in cases {
        let record = run("api.yaml", settings);
        assert_eq!(seconds(&record, is_start), [0; 0], "{settings:?}");
        assert_eq!(hindrances(&record).first(), Some(&wanted));
        assert!(has_event(&record, reason, words), "{settings:?}");
    }
    let allowed = [non_root, root, "MAIN.securityContext.runAsNonRoot=false", "MAIN.resources.limits.memory=6Mi"];
    assert_eq!(seconds(&run("api.yaml", &allowed), is_ready).len(), 1);
    let windows = run("api.yaml", &["SPEC.os.name=windows", "duration=31s"]);
    assert!(has_event(&windows, "PodOSNotSupported", "the OS field doesn't match node OS"));
}

#[test]
fn a_step_that_sets_an_invalid_image_name_never_replaces_the_old_pod() {
    let record = run("api.yaml", &[r#"steps=[{"at": "1m", "setImage": {"workload": "api", "image": "r.io/APP:2"}}]"#]);
    assert!(matches!(hindrances(&record)[..], [Hindrance::InvalidImageName { .. }]));
    assert_eq!((seconds(&record, is_start).len(), seconds(&record, |what| what.kind() == "Removed").len()), (1, 0));
}

#[test]
fn the_program_of_a_broken_image_crashes_or_never_gets_ready() {
    let probes = ["MAIN.readinessProbe.tcpSocket.port=80", "MAIN.livenessProbe.tcpSocket.port=80"];
    for (defect, starts) in [(Defect::Crashes, 4..9), (Defect::NeverReady, 1..2)] {
        let mut plan = load("api.yaml", &probes).plan;
        plan.images.broken.insert("app:1".into(), defect);
        let record = sim::run(plan, Options::default(), &mut |_| {});
        assert!(starts.contains(&facts(&record, is_start).len()) && facts(&record, is_ready).is_empty(), "{defect:?}");
    }
}

#[test]
fn only_a_new_node_is_not_ready_at_first() {
    let reports = |settings: &[&str]| -> Vec<(String, Duration)> {
        let record = run("api.yaml", settings);
        let report = |entry: &Entry| {
            let What::NodeReady { status, .. } = &entry.fact.what else { return None };
            Some((status.to_string(), entry.at.since(record.scenario.start)))
        };
        record.facts.iter().filter_map(report).collect()
    };
    let restart = r#"faults=[{"at": "1m", "for": "5s", "kubeletDown": {"nodes": ["worker-1"]}}]"#;
    let new = reports(&[restart]);
    let [(first, created), (second, ready)] = &new[..] else { panic!("{new:?}") };
    assert_eq!([first, second], ["False", "True"]);
    assert!((220..=400).contains(&ready.saturating_sub(*created).as_millis()), "{new:?}");
    assert_eq!(reports(&["initial=running", "workloadAt=null"]), [("True".to_owned(), Duration::ZERO)]);
}

#[test]
fn the_garbage_collector_spares_the_successor_of_a_pod_that_it_has_failed() {
    let record = run("deleted-node.yaml", &[]);
    assert!(record.violations.is_empty(), "{:?}", record.violations);
    let is_pod = |entry: &&Entry| crate::runs::is_about(entry, clustersim_objects::Kind::Pod);
    assert_eq!(facts(&record, |what| matches!(what, What::Removed { .. })).into_iter().filter(is_pod).count(), 100);
}
