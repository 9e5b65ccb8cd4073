//! Bad input gives errors with a place, and never a panic. `tests/inputs/NAME` is a bad scenario
//! and `NAME.expected` has its errors; `UPDATE_GOLDENS=1` rewrites them.

use std::path::Path;

use clustersim_manifest::Syntax;
use clustersim_objects::ContainerState;
use clustersim_scenario::Source;
use proptest::prelude::*;

use crate::runs::{self, simulate_plan};

#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the expected output")]
fn golden(path: &Path, actual: &str) -> Result<(), String> {
    if std::env::var_os("UPDATE_GOLDENS").is_some() {
        std::fs::write(path, actual).unwrap();
    }
    let expected = std::fs::read_to_string(path).unwrap_or_default();
    if expected == actual {
        Ok(())
    } else {
        Err(format!("{}\nexpected:\n{expected}\nfound:\n{actual}", path.display()))
    }
}

#[test]
fn each_bad_input_gives_the_expected_errors() {
    let folder = Path::new("tests/inputs");
    let mut names: Vec<String> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.retain(|name| name.ends_with(".json") || name.ends_with(".yaml"));
    names.sort();
    assert!(names.len() >= 40, "{} inputs", names.len());
    let mut wrong = Vec::new();
    for name in &names {
        let text = std::fs::read(folder.join(name)).unwrap();
        // The name without a folder, so that errors don't depend on where the tests run.
        let source = Source { file: name.clone(), text, folder: Some(folder.to_owned()) };
        let found = match clustersim_scenario::load(&source, &[]) {
            Ok(_) => "no error\n".to_owned(),
            Err(errors) => errors.iter().map(|error| format!("{error}\n")).collect(),
        };
        assert_ne!(found, "", "{name}: an error has a message");
        if let Err(difference) = golden(&folder.join(format!("{name}.expected")), &found) {
            wrong.push(difference);
        }
        assert_ne!(found, "no error\n", "{name} is accepted");
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_file_named_on_the_command_line_is_relative_to_the_working_directory() {
    let file = "bad-profile.json";
    let folder = Path::new("tests/inputs");
    let source = Source {
        file: file.to_owned(),
        text: std::fs::read(folder.join(file)).unwrap(),
        folder: Some(folder.to_owned()),
    };
    let error = |set: &str| clustersim_scenario::load(&source, &[set.to_owned()]).unwrap_err()[0].to_string();
    assert!(error("profile=tests/inputs/bad-name.json").contains("not a profile"));
    assert!(error("profile=bad-name.json").contains("bad-name.json cannot be read"));
}

#[test]
fn a_field_or_kind_that_is_not_modelled_causes_a_warning_with_its_path() {
    let manifest = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c}\n---\napiVersion: v1\nkind: Pod\nmetadata: {name: p}\nspec:\n  \
                    volumes: [{name: a, emptyDir: {}}, {name: b, nfs: {server: s, path: /}}]\n  \
                    containers:\n  - name: c\n    image: i\n    workingDir: /a\n    resources: {requests: {cpu: 2}}\n";
    let mut errors = clustersim_manifest::Errors::default();
    let mut warnings = Vec::new();
    let mut count = 0;
    for document in clustersim_manifest::parse("web.yaml", manifest.as_bytes(), Syntax::Yaml).unwrap() {
        let read = clustersim_scenario::manifests::objects(
            "web.yaml",
            &document,
            &clustersim_manifest::Path::default(),
            &mut errors,
        );
        warnings.extend(read.warnings.iter().map(ToString::to_string));
        count += read.objects.len();
    }
    assert_eq!((count, errors.into_vec()), (2, vec![]));
    assert_eq!(
        warnings,
        [
            "web.yaml:2:7: kind: ConfigMap has no simulated behaviour: its objects are only stored",
            "web.yaml:9:53: spec.volumes[1].nfs: not modelled",
            "web.yaml:13:17: spec.containers[0].workingDir: not modelled",
        ]
    );
}

/// Such a pod comes from `kubectl get -o yaml` on an old cluster with a new control plane.
#[test]
fn the_status_of_a_pod_is_read_as_an_api_server_returns_it() {
    let manifest = r#"{"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "p", "creationTimestamp": "2019-05-04T03:02:01Z"},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
        "status": {"phase": "Running", "allocatedGadgets": {"a": 1}, "startTime": "2019-05-04T03:02:01Z",
            "conditions": [{"type": "Ready", "status": "True", "lastProbeTime": null, "gadget": 1}],
            "containerStatuses": [
                {"name": "c", "image": "i", "imageID": "i", "ready": true, "restartCount": 0,
                 "state": {"running": {"startedAt": "2019-05-04T03:02:01Z"}}, "lastState": {}},
                {"name": "d", "image": "i", "imageID": "i", "ready": false, "restartCount": 1, "state": {},
                 "lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}}]}}"#;
    let mut errors = clustersim_manifest::Errors::default();
    let document = clustersim_manifest::parse("pod.json", manifest.as_bytes(), Syntax::Json).unwrap().remove(0);
    let read = clustersim_scenario::manifests::objects(
        "pod.json",
        &document,
        &clustersim_manifest::Path::default(),
        &mut errors,
    );
    assert_eq!((errors.into_vec(), read.warnings.len()), (vec![], 0), "{:?}", read.warnings);
    let statuses = &read.objects[0].as_pod().unwrap().status.container_statuses;
    assert_eq!(statuses[0].last_state, None);
    assert!(matches!(statuses[1].state, ContainerState::Waiting { .. }), "{:?}", statuses[1].state);
    assert!(matches!(statuses[1].last_state.as_deref(), Some(ContainerState::Terminated { exit_code: 137, .. })));
}

#[test]
fn a_known_field_without_effect_causes_a_warning() {
    let manifest = r#"{"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 1000,
         "preemptionPolicy": "PreemptLowerPriority"},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {
            "hostNetwork": true, "hostPID": true, "priorityClassName": "high", "containers": [{"name": "c", "image": "i"}],
            "affinity": {
                "podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm":
                    {"topologyKey": "zone", "labelSelector": {}, "matchLabelKeys": ["a"]}}]},
                "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
                    {"topologyKey": "zone", "labelSelector": {}, "mismatchLabelKeys": ["b"]}]}}}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "patient"}, "spec": {
            "hostNetwork": false, "priorityClassName": "high", "preemptionPolicy": "Never",
            "containers": [{"name": "c", "image": "i"}]}}]}"#;
    let mut errors = clustersim_manifest::Errors::default();
    let document = clustersim_manifest::parse("list.json", manifest.as_bytes(), Syntax::Json).unwrap().remove(0);
    let read = clustersim_scenario::manifests::objects(
        "list.json",
        &document,
        &clustersim_manifest::Path::default(),
        &mut errors,
    );
    assert_eq!((read.objects.len(), errors.into_vec()), (3, vec![]));
    let paths: Vec<&str> = read.warnings.iter().map(|warning| warning.path.as_str()).collect();
    assert_eq!(paths, ["items[1].spec.hostPID"]);
}

/// A small cluster with everything that a timing may be about: probes, a crashing container, a
/// missing image, a volume, a pod that fits nowhere, and faults.
const SMALL: &str = r#"{
  "version": 1, "name": "small", "duration": "12s",
  "cluster": { "nodes": [{ "name": "w", "count": 3 }], "images": { "list": { "gone": { "missing": true } } },
               "timings": { "etcd": { "leaseCheckpoint": true } } },
  "workload": [
    { "manifest": { "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" }, "spec": { "replicas": 3,
      "selector": { "matchLabels": { "app": "web" } }, "template": { "metadata": { "labels": { "app": "web" } },
      "spec": { "containers": [{ "name": "c", "image": "x", "readinessProbe": { "httpGet": { "port": 80 } } }] } } } } },
    { "manifest": { "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": "disk" }, "provisioner": "a.b" } },
    { "manifest": { "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "data" }, "spec": {
      "storageClassName": "disk", "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } } } },
    { "manifest": { "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "crash" }, "spec": {
      "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }],
      "containers": [{ "name": "c", "image": "x", "volumeMounts": [{ "name": "data", "mountPath": "/data" }] }] } } },
    { "manifest": { "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "waits" },
      "spec": { "containers": [{ "name": "c", "image": "gone" }] } } },
    { "manifest": { "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "large" },
      "spec": { "containers": [{ "name": "c", "image": "x", "resources": { "requests": { "cpu": "100" } } }] } } }
  ],
  "behaviours": { "crash": { "exitsAfter": { "constant": "100ms" }, "exitCode": 1 } },
  "faults": [{ "at": "6s", "for": "2s", "powerLoss": { "nodes": ["w-1"] } }, { "at": "8s", "for": "1s", "kill": ["etcd-leader"] }]
}"#;

fn load_text(text: &str, sets: &[String]) -> Result<clustersim_scenario::Loaded, Vec<clustersim_manifest::InputError>> {
    clustersim_scenario::load(&Source { file: "x.json".to_owned(), text: text.as_bytes().to_vec(), folder: None }, sets)
}

/// Every setting of `cluster.timings` but the flags: its path, its range, and a value far beyond
/// it.
fn timings() -> Vec<(String, [String; 2], &'static str)> {
    let schema: serde_json::Value = serde_json::from_str(&clustersim_scenario::schema()).unwrap();
    let properties = |name: &str| schema["$defs"][name]["properties"].as_object().unwrap();
    let mut settings = Vec::new();
    for (component, group) in properties("Timings") {
        let name = group["$ref"].as_str().unwrap().rsplit('/').next().unwrap();
        for (field, schema) in properties(name) {
            let path = format!("cluster.timings.{component}.{field}");
            let text = |keyword: &str| schema[keyword].as_str().map(str::to_owned);
            if let (Some(least), Some(most)) = (text("formatMinimum"), text("formatMaximum")) {
                let beyond = if most.ends_with("/s") {
                    "1000000000000/s"
                } else if most.ends_with('%') {
                    "100000%"
                } else {
                    "200000d"
                };
                settings.push((path, [least, most], beyond));
            } else if schema["minimum"].is_number() {
                let bounds = ["minimum", "maximum"].map(|keyword| schema[keyword].to_string());
                settings.push((path, bounds, "18446744073709551615"));
            }
        }
    }
    settings
}

#[test]
fn every_timing_is_refused_or_gives_a_run_that_ends() {
    let settings = timings();
    assert!(settings.len() >= 55, "{} settings", settings.len());
    let (mut accepted, mut refused) = (0, 0);
    for (path, [least, most], beyond) in settings {
        for value in ["0", "1ns", &least, &most, beyond] {
            match load_text(SMALL, &[format!("{path}={value}")]) {
                Ok(loaded) => {
                    assert_ne!(value, beyond, "{path} has no upper bound");
                    simulate_plan(loaded.plan);
                    accepted += 1;
                }
                Err(errors) => {
                    assert!(errors[0].expected.is_some(), "{path}={value}: {}", errors[0]);
                    refused += 1;
                }
            }
        }
    }
    assert!(accepted > 120 && refused > 100, "{accepted} accepted, {refused} refused");
}

#[test]
fn a_period_of_zero_switches_compaction_off() {
    let compacted = |interval: &str| {
        let set = format!("cluster.timings.apiServer.compactionInterval={interval}");
        let plan = load_text(SMALL, &[set]).unwrap().plan;
        let mut run = clustersim_simulator::host::sim::Run::new(plan, Default::default());
        run.run_until(clustersim_base::Time::from_secs(12));
        let members = run.engine.actors.etcd_members();
        members.iter().filter_map(|(_, member)| member.store()).map(|store| store.compacted().0).max().unwrap()
    };
    assert_eq!(compacted("0s"), 0);
    assert!(compacted("3s") > 0);
}

#[test]
fn a_trace_is_read_as_spreadsheets_write_it() {
    let scenario = |pods: &str| {
        serde_json::json!({
            "version": 1, "name": "t", "duration": "4m", "cluster": { "nodes": [{ "name": "w", "count": 1 }] },
            "trace": { "format": "csv", "pods": "pods.csv", "files": { "pods.csv": pods } }
        })
        .to_string()
    };
    let plain = "name,cpu,memory,gpu_milli,arrival,duration\na,500m,1Gi,0,0,60\nb,1.5,2Gi,0,10,1m30s\n";
    let plan = |text: &str| {
        let loaded = load_text(&scenario(text), &[]).unwrap_or_else(|errors| panic!("{text}: {}", errors[0]));
        let warnings: Vec<String> = loaded.warnings.iter().map(ToString::to_string).collect();
        (format!("{:?}", loaded.plan.steps), warnings)
    };
    let (steps, warnings) = plan(plain);
    assert!(steps.contains("Pod") && warnings.is_empty(), "{warnings:?}");
    for text in [
        plain.replace(',', ";"),
        plain.replace(',', "\t"),
        format!("sep=;\r\n{}", plain.replace(',', ";").replace('\n', "\r\n")),
        plain.replace("\nb", "\n,,,,,\n\nb") + ",,,,,\n",
        format!("\n{plain}"),
        plain.replace(",0,10,", ",0.0,1.00E+01,"),
    ] {
        assert_eq!(plan(&text), (steps.clone(), vec![]), "{text}");
    }
    let renamed = plain.replace("gpu_milli", "Gpu Milli").replace("duration", "Duration");
    let warning = r#"pods.csv:1:1: these columns are read: "Gpu Milli" as gpu_milli, "Duration" as duration"#;
    assert_eq!(plan(&renamed), (steps.clone(), vec![warning.to_owned()]));
    let (_, warnings) = plan(&plain.replace("duration", "durration"));
    assert_eq!(warnings, [r#"pods.csv:1:35: the column "durration" is not read (did you mean "duration"?)"#]);
    let (_, warnings) = plan(&format!("{plain}c,1,1Gi,0,,60\n"));
    assert_eq!(warnings, ["pods.csv:4:1: 1 pods have no arrival time and are left out"]);
    let (_, warnings) = plan("name,cpu,memory,cpu,arrival\na,500m,1Gi,2,0\n");
    assert_eq!(warnings, [r#"pods.csv:1:6: two columns are called "cpu"; the first one is read"#]);
}

/// A folder with files, in which UTF-16 is as PowerShell writes it.
fn folder(files: &[(&str, Vec<u8>)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        std::fs::write(folder.path().join(name), bytes).unwrap();
    }
    folder
}

fn utf16(text: &str) -> Vec<u8> {
    std::iter::once('\u{feff}')
        .chain(text.chars())
        .collect::<String>()
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect()
}

#[test]
fn every_file_may_be_utf_16() {
    const SCENARIO: &str = r#"{ "version": 1, "name": "m", "duration": "2m",
        "cluster": { "nodes": [{ "name": "w", "count": 2 }], "scheduler": { "configFile": "scheduler.yaml" } },
        "workload": [{ "file": "web.yaml" }], "trace": { "format": "csv", "pods": "pods.csv" },
        "behaviours": { "web": { "readyAfter": { "empiricalFile": "latency.json" } } } }"#;
    let files = [
        ("x.json", SCENARIO),
        ("web.yaml", "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec:\n  containers: [{name: c, image: i}]\n"),
        ("pods.csv", "name,cpu,memory,arrival\na,500m,1Gi,0\n"),
        ("latency.json", r#"["1ms", "2ms"]"#),
        (
            "scheduler.yaml",
            "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\npodMaxBackoffSeconds: 7\n",
        ),
    ];
    let resolved = |encode: &dyn Fn(&str) -> Vec<u8>| {
        let folder = folder(&files.map(|(name, text)| (name, encode(text))));
        runs::load(&folder.path().join("x.json").to_string_lossy(), &[]).resolved
    };
    let plain = resolved(&|text| text.as_bytes().to_vec());
    assert_eq!(resolved(&utf16), plain);
    assert_eq!(resolved(&|text| format!("\u{feff}{text}").into_bytes()), plain);
}

#[test]
fn the_resolved_scenario_holds_every_file_that_it_names() {
    let text =
        SMALL.replace(r#""exitsAfter": { "constant": "100ms" }"#, r#""exitsAfter": { "empiricalFile": "times.json" }"#);
    let load = |times: &str| {
        let folder = folder(&[("x.json", text.clone().into_bytes()), ("times.json", times.as_bytes().to_vec())]);
        runs::load(&folder.path().join("x.json").to_string_lossy(), &[])
    };
    let first = load(r#"["1s", "1.5s", "20s"]"#);
    let alone = load_text(&first.resolved, &[]).unwrap();
    assert_eq!(format!("{:?}", alone.plan), format!("{:?}", first.plan));
    assert_eq!(alone.resolved, first.resolved);
    assert_ne!(load(r#"["1s", "1.5s", "30s"]"#).resolved, first.resolved, "a baseline notices a changed file");
}

/// A valid scenario with difficult pieces of syntax inserted at random places.
fn mutated() -> impl Strategy<Value = Vec<u8>> {
    let base = clustersim_scenario::find("node-failure").unwrap().text;
    let pieces = prop::sample::select(vec![
        "{",
        "}",
        "[",
        "]",
        "\"",
        ",",
        ":",
        "\\",
        "null",
        "-1",
        "1e9",
        "\u{1F980}",
        "\n",
        "&a",
        "*a",
        "? ",
        "- ",
    ]);
    (prop::collection::vec((any::<prop::sample::Index>(), pieces, any::<bool>()), 1..6)).prop_map(move |edits| {
        let mut text = base.clone();
        for (at, piece, replace) in edits {
            let at = at.index(text.len());
            let end = if replace { (at + piece.len()).min(text.len()) } else { at };
            text.splice(at..end, piece.bytes());
        }
        text
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        for syntax in [Syntax::Json, Syntax::Yaml] {
            let _ = clustersim_manifest::parse("x", &bytes, syntax);
        }
    }

    #[test]
    fn arbitrary_yaml_like_text_never_panics(text in "[ \\n\\t\\-?:,\\[\\]{}#&*!|>'\"%@`a1.~]{0,60}") {
        let _ = clustersim_manifest::parse("x", text.as_bytes(), Syntax::Yaml);
        let _ = clustersim_manifest::parse("x", text.as_bytes(), Syntax::Json);
    }

    #[test]
    fn a_broken_scenario_gives_a_plan_or_errors(text in mutated()) {
        for file in ["x.json", "x.yaml"] {
            let source = Source { file: file.to_owned(), text: text.clone(), folder: None };
            if let Err(errors) = clustersim_scenario::load(&source, &[]) {
                prop_assert!(!errors.is_empty());
            }
        }
    }

    #[test]
    fn a_tree_written_as_json_is_read_back_unchanged(number in any::<i64>(), text in any::<String>(), flag in any::<bool>()) {
        let json = serde_json::json!({ "a": [number, text, { "b": flag, "c": null }], text.clone(): {} });
        let node = clustersim_manifest::Node::from_json(&json);
        let again = clustersim_manifest::parse("x.json", node.to_json_text().as_bytes(), Syntax::Json).unwrap();
        prop_assert_eq!(again[0].to_json(), json);
    }
}
