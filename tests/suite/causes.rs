//! Each harm has its cause, and the reports name the setting that decided. `tests/incidents` has
//! single cases; here, each kind of harm meets each trouble of the control plane.

use clustersim_analysis::origin::Origin;
use clustersim_base::SortedSet;
use clustersim_protocol::wire::fact::What;
use clustersim_report::page::{Interest, Page};
use clustersim_report::{Report, story, text, unexplained};
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::program::{printed, sim};
use crate::runs::{for_each, load_source, shipped, simulate, simulate_plan};
use crate::serve::Server;

const POD: &str = "workload[0].manifest.spec.template.spec";
const CONTAINER: &str = "workload[0].manifest.spec.template.spec.containers[0]";

/// Two pods behind a Service with traffic. A restart at 30 s and a second workload do no harm.
fn shop() -> Source {
    let deployment = |name: &str| {
        let container = json!({
            "name": "main", "image": "app:1",
            "readinessProbe": { "tcpSocket": { "port": 80 }, "periodSeconds": 2 },
            "lifecycle": { "preStop": { "sleep": { "seconds": 5 } } },
        });
        let template = json!({ "metadata": { "labels": { "app": name } }, "spec": { "containers": [container] } });
        let spec = json!({ "replicas": 2, "selector": { "matchLabels": { "app": name } }, "template": template });
        json!({ "manifest": { "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name }, "spec": spec } })
    };
    let spec = json!({ "selector": { "app": "web" }, "ports": [{ "port": 80 }] });
    let service = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web" }, "spec": spec });
    let scenario = json!({
        "version": 1, "name": "shop", "duration": "4m", "workloadAt": "5s",
        "cluster": {
            "nodes": [{ "name": "worker", "count": 2 }],
            "controlPlane": { "etcd": 1, "apiServers": 2, "controllerManagers": 1, "schedulers": 1 },
        },
        "workload": [deployment("web"), { "manifest": service }, deployment("other")],
        "behaviours": { "web": { "readyAfter": "2s", "images": { "app:bad": { "exitsAfter": "20s", "exitCode": 1 } } } },
        "traffic": [{ "service": "web", "rate": "4/s", "start": "20s" }],
        "steps": [
            { "at": "30s", "setImage": { "workload": "web", "image": "app:2" } },
            { "at": "95s", "scale": { "workload": "other", "replicas": 3 } },
        ],
        "faults": [],
    });
    Source { file: "shop.json".to_owned(), text: scenario.to_string().into(), folder: None }
}

fn run(sets: &[String]) -> Record {
    simulate_plan(load_source(&shop(), &Vec::from_iter(sets.iter().map(String::as_str))).plan)
}

/// A third step, at 90 s.
fn step(mut step: Value) -> String {
    step["at"] = "90s".into();
    format!("steps[2]={step}")
}

/// The first fault, at 90 s.
fn fault(mut fault: Value) -> String {
    fault["at"] = "90s".into();
    format!("faults[0]={fault}")
}

fn set_image(image: &str) -> String {
    step(json!({ "setImage": { "workload": "web", "image": image } }))
}

/// Gives the pods of `web` an init container that completes after a second.
fn init_container() -> Vec<String> {
    let container = json!({ "name": "init", "image": "init:1" });
    vec![format!("{POD}.initContainers=[{container}]"), "behaviours.web.containers.init.exitsAfter=1s".to_owned()]
}

/// The descriptions of the origins of the failed requests, and of the lost pods of `web`.
fn origins(report: &Report) -> SortedSet<String> {
    let model = &report.model;
    let web = model.workloads.iter().position(|it| it.key.name() == "web").unwrap();
    let losses = model.shortages(web).iter().flat_map(|it| &it.spans).filter(|span| span.is_loss);
    let losses = losses.map(|span| model.origin(model.workloads[web].steps[span.index].fact));
    let requests = report.losses().into_iter().filter(|row| row.requests.is_some()).map(|row| row.origin);
    losses.chain(requests).map(|origin| model.description(origin).to_owned()).collect()
}

#[test]
fn the_only_harmful_change_is_the_cause_whatever_the_control_plane_suffers() {
    let both = json!({ "nodes": ["worker-1", "worker-2"] });
    let recreate = "workload[0].manifest.spec.strategy={\"type\": \"Recreate\"}".to_owned();
    let selector = json!({ "kind": "Service", "name": "web", "fields": { "spec": { "selector": { "app": "none" } } } });
    let slow = json!({ "from": { "nodes": ["worker-1"] }, "latency": { "constant": "400ms" } });
    let slow_pods = "behaviours.web={\"serviceTime\": \"200ms\", \"serving\": {\"concurrency\": 1, \"queue\": 2}}";
    let peak = json!({ "service": "web", "rate": "30/s", "start": "90s", "end": "100s" });
    let harms = [
        ("delete Deployment", vec![step(json!({ "delete": { "kind": "Deployment", "name": "web" } }))]),
        ("delete Service", vec![step(json!({ "delete": { "kind": "Service", "name": "web" } }))]),
        ("web to 0", vec![step(json!({ "scale": { "workload": "web", "replicas": 0 } }))]),
        ("patch Service", vec![step(json!({ "patch": selector }))]),
        ("app:bad", vec![set_image("app:bad")]),
        ("app:3", vec![set_image("app:3"), recreate, "steps[0].setImage.workload=other".to_owned()]),
        ("drain", vec![step(json!({ "drain": "worker-1" }))]),
        ("delete Node", vec![step(json!({ "delete": { "kind": "Node", "name": "worker-1" } }))]),
        ("power loss", vec![fault(json!({ "powerLoss": { "nodes": ["worker-1"] } }))]),
        ("reboot", vec![fault(json!({ "for": "20s", "reboot": both }))]),
        ("slow link", vec![fault(json!({ "for": "20s", "slowLink": slow }))]),
        ("crash", vec![fault(json!({ "containerCrash": { "workload": "web" } }))]),
        (
            "rose from 4 to 34",
            vec![format!("traffic[1]={peak}"), slow_pods.to_owned(), "behaviours.web.serving.queue=8".to_owned()],
        ),
    ];
    let troubles = [
        None,
        Some(json!({ "at": "85s", "for": "30s", "kill": ["controller-manager-1"] })),
        Some(json!({ "at": "85s", "for": "30s", "pause": ["apiserver-1"] })),
        Some(json!({ "at": "85s", "for": "25s", "diskStall": { "components": ["etcd-1"] } })),
    ];
    let mut cases = Vec::new();
    for (words, sets) in &harms {
        let number = usize::from(sets[0].starts_with("faults"));
        for trouble in &troubles {
            let trouble = Vec::from_iter(trouble.iter().map(|it| format!("faults[{number}]={it}")));
            cases.push((*words, [sets.clone(), trouble].concat()));
        }
        cases.push((*words, [sets.clone(), init_container()].concat()));
    }
    let wrong = for_each(&cases, |(words, sets)| {
        let record = run(sets);
        let found = origins(&Report::new(&record));
        let is_right = found.len() == 1 && found.iter().all(|it| it.contains(words)) && unexplained(&record).is_empty();
        if is_right { String::new() } else { format!("{words}, {sets:?}: {found:?}\n") }
    });
    assert_eq!(wrong.concat(), "");
}

#[test]
fn an_init_container_that_completes_is_no_trouble_of_its_pod() {
    let (no_probe, missing) =
        (format!("{CONTAINER}.readinessProbe=null"), "cluster.images.list={\"app:3\": {\"missing\": true}}");
    let recreate = "workload[0].manifest.spec.strategy={\"type\": \"Recreate\"}".to_owned();
    let hungry = json!({ "app:3": { "memory": { "leak": { "growth": "100Mi", "per": "10s" } } } });
    let limit = format!("{CONTAINER}.resources={{\"limits\": {{\"memory\": \"256Mi\"}}}}");
    let changes = [
        vec![no_probe, "behaviours.web.readyAfter=5s".to_owned()],
        vec![recreate, missing.to_owned()],
        vec![limit, format!("behaviours.web.images={hungry}")],
    ];
    let by_behaviour = init_container();
    let by_command =
        vec![format!("{POD}.initContainers=[{{\"name\": \"init\", \"image\": \"busybox\", \"command\": [\"true\"]}}]")];
    for_each(&changes, |change| {
        for init in [&Vec::new(), &by_behaviour, &by_command] {
            let only_change = vec!["steps[0].setImage.workload=other".to_owned(), set_image("app:3")];
            let record = run(&[only_change, change.clone(), init.clone()].concat());
            let report = Report::new(&record);
            let expected = "set the image of Deployment default/web to app:3";
            assert_eq!(Vec::from_iter(origins(&report)), [expected], "{change:?}, {init:?}");
            let summary = text::summary(&report, false);
            assert!(!summary.contains("container init"), "{summary}");
        }
    });
}

#[test]
fn a_slow_pull_delays_a_scale_up_whatever_has_started_before_it() {
    let first = json!({ "name": "first", "image": "busybox", "command": ["true"] });
    let sidecar = json!({ "name": "first", "image": "proxy:1", "restartPolicy": "Always" });
    for_each(&[json!([]), json!([first]), json!([sidecar])], |containers| {
        let set = format!("{POD}.initContainers={containers}");
        let record = simulate("scenarios/cold-start-storm.json", 1, &[&set], Options::default());
        let summary = text::summary(&Report::new(&record), false);
        let is_named = summary.contains("HARM: default/direct lacked") && summary.contains("a pull of shop/api:1 took");
        assert!(is_named && !summary.contains("default/mirrored lacked"), "{summary}");
    });
}

#[test]
fn a_line_about_several_pods_holds_for_each_of_them() {
    let record = run(&[init_container(), vec![format!("{CONTAINER}.lifecycle=null")]].concat());
    let story = story::explain(&record, "deployment/web", "default", None).unwrap().text();
    let pods_with = |words: &str| -> usize {
        let more = |line: &str| line.split(" and ").nth(1)?.split(' ').next()?.parse::<usize>().ok();
        let lines = story.lines().filter(|line| line.contains(words));
        lines.map(|line| 1 + more(line).unwrap_or(0)).sum()
    };
    // Two pods are installed, and two replace them.
    assert_eq!((pods_with("container init exit with"), pods_with("container main exit with")), (4, 2), "{story}");
}

#[test]
fn the_past_of_a_pod_that_starves_its_node_is_not_why_its_neighbours_fail() {
    let sets = ["cluster.starvation.lasts=100s"];
    let record = simulate("scenarios/starved-node.json", 1, &sets, Options::default());
    let summary = text::summary(&Report::new(&record), false);
    let reasons = Vec::from_iter(summary.lines().filter(|line| line.contains(" failed because ")));
    assert!(summary.contains("OOM kill") && !reasons.is_empty(), "{summary}");
    assert!(reasons.iter().all(|it| it.contains("because of the memory that default/prometheus")), "{summary}");
}

#[test]
fn a_pod_that_crashes_by_itself_is_not_blamed_on_the_step_that_created_it() {
    let record = run(&["behaviours.web={\"exitsAfter\": \"70s\", \"exitCode\": 3}".to_owned()]);
    let report = Report::new(&record);
    assert_eq!(Vec::from_iter(origins(&report)), ["the behaviour of the pods"]);
    let summary = text::summary(&report, false);
    assert!(summary.contains("failed because container main exits with code 3"), "{summary}");
}

#[test]
fn a_harm_whose_cause_is_not_in_the_record_is_unexplained() {
    let mut record = run(&[step(json!({ "drain": "worker-1" })), format!("{CONTAINER}.lifecycle=null")]).clone();
    record.facts.retain(|entry| !matches!(entry.fact.what, What::StepBegan { .. } | What::StepDone { .. }));
    let objects = Vec::from_iter(unexplained(&record).iter().map(|it| it.object.to_string()));
    assert!(objects.contains(&"Deployment default/web".to_owned()), "{objects:?}");
    assert!(objects.contains(&"Service default/web".to_owned()), "{objects:?}");
}

#[test]
fn the_setting_that_decided_is_named_and_no_other() {
    let pinned = |preferred: &str| format!("{POD}.nodeSelector={{\"kubernetes.io/hostname\": \"{preferred}\"}}");
    let loss = fault(json!({ "powerLoss": { "nodes": ["worker-1"] } }));
    let toleration = json!([{ "key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 20 }]);
    let taints = json!([{ "key": "reserved", "effect": "NoSchedule" }]);
    let one_usable_node = json!([{ "name": "worker", "count": 1 }, { "name": "spare", "count": 1, "taints": taints }]);
    let liveness = json!({ "tcpSocket": { "port": 80 }, "periodSeconds": 5 });
    let strategy = "workload[0].manifest.spec.strategy";
    let cases = [
        ("", vec![]),
        (
            "preStop None",
            vec![
                format!("{CONTAINER}.lifecycle=null"),
                "traffic[0].rate=50/s".to_owned(),
                "duration=1m".to_owned(),
                "steps[1].at=50s".to_owned(),
            ],
        ),
        ("readinessProbe None", vec![format!("{CONTAINER}.readinessProbe=null"), "traffic[0].rate=20/s".to_owned()]),
        ("strategy Some(\"Recreate\")", vec![format!("{strategy}={{\"type\": \"Recreate\"}}")]),
        ("maxUnavailable Some(\"2\")", vec![format!("{strategy}={{\"rollingUpdate\": {{\"maxUnavailable\": 2}}}}")]),
        ("tolerationSeconds Some(\"20\")", vec![loss.clone(), format!("{POD}.tolerations={toleration}")]),
        // Both workloads share that node.
        (
            "topologySpreadConstraints None, topologySpreadConstraints None",
            vec![loss.clone(), format!("cluster.nodes={one_usable_node}")],
        ),
        ("nodeSelector Some(\"worker-1\")", vec![loss, pinned("worker-1")]),
        ("PodDisruptionBudget None", vec![step(json!({ "drain": "worker-1" })), pinned("worker-1")]),
        (
            "livenessProbe Some(\"{periodSeconds: 5, failureThreshold: 3}\")",
            vec![format!("{CONTAINER}.livenessProbe={liveness}"), "behaviours.web.readyAfter=40s".to_owned()],
        ),
    ];
    for_each(&cases, |(wanted, sets)| {
        let record = run(sets);
        let settings = clustersim_analysis::deciding::all(&Report::new(&record).model);
        let found = Vec::from_iter(settings.iter().map(|it| format!("{} {:?}", it.effect.field(), it.value)));
        assert_eq!(found.join(", "), *wanted);
    });
}

#[test]
fn the_same_seed_gives_the_same_causes() {
    let sets = [set_image("app:bad"), format!("{CONTAINER}.readinessProbe=null")];
    let [first, second] = [(); 2].map(|()| Page::new(&Report::new(&run(&sets)), Interest::default()).html());
    assert!(first == second);
}

#[test]
fn the_page_of_a_peak_begins_with_the_traffic() {
    let record = shipped("traffic-triples", 1);
    let report = Report::new(&record);
    let answer = Page::new(&report, Interest::default()).answer;
    assert_eq!(
        answer.lines[0],
        "Cause: the load on default/web, which rose from 10 to 30 requests/s: its pods were overloaded"
    );
    assert!(answer.lines[1].starts_with("Also: default/web lacked "), "{:?}", answer.lines);
    let cause = clustersim_report::answer::cause(&report, report.answer(), &report.answer().harms[1]).unwrap();
    assert!(cause.ends_with("a pod gets no node (2 nodes lack CPU)"), "{cause}");
    let most = report.losses().into_iter().max_by_key(|row| row.failed_requests()).unwrap();
    assert!(matches!(most.origin, Origin::Load(_)) && unexplained(&record).is_empty(), "{most:?}");
}

#[test]
fn an_expectation_that_holds_after_the_boot_has_no_warning() {
    let expectation =
        "expectations=[{\"eventually\": true, \"nodeReady\": {\"node\": \"worker-1\", \"ready\": false}}]";
    let loss = fault(json!({ "powerLoss": { "nodes": ["worker-1"] } }));
    assert_eq!(run(&[expectation.to_owned()]).ending.held_at_boot, [0]);
    assert!(run(&[expectation.to_owned(), loss]).ending.held_at_boot.is_empty());
}

#[test]
fn containers_that_share_an_empty_dir_fill_it_together() {
    let container = |name: &str| json!({ "name": name, "image": "app:1", "volumeMounts": [{ "name": "tmp", "mountPath": "/tmp" }] });
    let evicts = |volume: Value| {
        let record = run(&[
            format!("{POD}.containers={}", json!([container("main"), container("second")])),
            format!("{POD}.volumes={}", json!([{ "name": "tmp", "emptyDir": volume }])),
            "behaviours.web={\"storage\": {\"constant\": \"600Mi\"}}".to_owned(),
        ]);
        record.events.iter().any(|event| *event.reason == "Evicted")
    };
    assert!(evicts(json!({ "sizeLimit": "1Gi" })));
    assert!(!evicts(json!({ "sizeLimit": "2Gi" })) && !evicts(json!({ "sizeLimit": "1Gi", "medium": "Memory" })));
}

#[test]
fn a_step_is_not_idle_because_a_later_one_applies_its_result() {
    let mut later: Value = serde_json::from_slice(&shop().text).unwrap();
    let later = &mut later["workload"][0];
    later["manifest"]["spec"]["template"]["spec"]["containers"][0]["image"] = "app:2".into();
    let warns =
        |sets: &[&str]| load_source(&shop(), sets).warnings.iter().any(|it| it.message.contains("changes nothing"));
    let apply = step(json!({ "apply": [later] }));
    assert!(!warns(&[&apply]) && warns(&[&apply, "steps[0].setImage.image=app:1"]));
}

#[test]
fn the_request_of_a_client_is_a_cause() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("shop.json");
    std::fs::write(&file, shop().text).unwrap();
    let server = Server::start(&[file.to_str().unwrap(), "--paused"]);
    server.ctl(&["advance", "1m"]);
    server.send("DELETE /apis/apps/v1/namespaces/default/deployments/web", &json!({}));
    server.ctl(&["advance", "1m"]);
    let stopped = server.stop();
    let record = clustersim_report::read(&stopped.file("record.bin.zst")).unwrap();
    let report = Report::new(&record);
    let rows = Vec::from_iter(report.losses().into_iter().map(|row| report.model.kind_and_targets(row.origin)));
    assert!(
        matches!(&rows[..], [("client", text)] if text[0].ends_with("asked to delete Deployment default/web")),
        "{rows:?}"
    );
}

#[test]
fn whatif_names_the_healthy_nodes_that_the_control_plane_did_not_hear() {
    let answer = |seed: u64| {
        let zones = r#"cluster.controlPlane.zones=["a","b","c"]"#;
        let line =
            format!("whatif three-zones.yaml --nodes 6 --set {zones} --lose zone/a --no-output --exact --seed {seed}");
        printed(&sim("tests/whatif", &Vec::from_iter(line.split(' ')))).to_owned()
    };
    // Two zones are left, so only nodes that go unheard can leave the Service without endpoints.
    let outage = (1..=20).map(answer).find(|text| text.contains("has no ready endpoint")).unwrap();
    assert!(outage.lines().nth(1).unwrap().contains("does not hear healthy nodes"), "{outage}");
}
