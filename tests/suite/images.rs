//! Images in whole clusters: the kubelet's part, builds, reports and wrong input.

use std::fs;

use clustersim_protocol::wire::container::RuntimeError::{NoSpace, Unauthorized};
use clustersim_report::Report;
use clustersim_scenario::{InputError, Loaded, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use crate::runs::{self, simulate_plan};

/// A scenario with the nodes w-1, w-2 and arm-1. `rest` follows the last field of `cluster`.
fn source(images: &str, rest: &str) -> Source {
    let duration = if rest.contains("duration:") { "" } else { "duration: 2m" };
    let text = format!(
        "version: 1\nname: images\ninitial: running\n{duration}\ncluster:
  nodes: [{{name: w, count: 2}}, {{name: arm, count: 1, labels: {{kubernetes.io/arch: arm64}}}}]
  controlPlane: {{etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}}
  images: {{registryBandwidth: 10MB/s, registryLatency: {{constant: 1s}}, {images}}}\n{rest}\n"
    );
    Source { file: "images.yaml".to_owned(), text: text.into_bytes(), folder: None }
}

pub fn load(images: &str, rest: &str) -> Result<Loaded, Vec<InputError>> {
    clustersim_scenario::load(&source(images, rest), &[])
}

fn run(images: &str, rest: &str, steps: &[String]) -> Record {
    let plan = load(images, &format!("{rest}\nsteps: [{}]", steps.join(", "))).unwrap().plan;
    let record = sim::run(plan, Options { codec: true, ..Options::default() }, &mut |_| {});
    assert!(record.held(), "{:?} {:?}", record.violations, record.failed_steps);
    record
}

fn apply(at: u64, kind: &str, name: &str, fields: &str) -> String {
    format!(
        "{{at: {at}s, apply: [{{manifest: {{apiVersion: v1, kind: {kind}, metadata: {{name: {name}}}, {fields}}}}}]}}"
    )
}

fn pod(at: u64, name: &str, image: &str, spec: &str) -> String {
    apply(at, "Pod", name, &format!("spec: {{containers: [{{name: main, image: '{image}'}}], {spec}}}"))
}

const ON_FIRST: &str = "nodeName: w-1";

#[test]
fn a_private_registry_needs_a_secret_for_its_host() {
    let secret = |at, name, host| {
        apply(at, "Secret", name, &format!(r#"stringData: {{.dockerconfigjson: '{{"auths": {{"{host}": {{}}}}}}'}}"#))
    };
    let with = |name: &str| pod(20, name, "hub.example/a", &format!("imagePullSecrets: [{{name: {name}}}]"));
    let steps = [
        secret(10, "right", "https://*.example/v2/"),
        secret(10, "wrong", "other.example"),
        secret(40, "late", "hub.example"),
        apply(10, "ServiceAccount", "robot", "imagePullSecrets: [{name: right}]"),
        pod(20, "account", "hub.example/a", "serviceAccountName: robot"),
        pod(20, "none", "hub.example/a", ""),
        with("right"),
        with("wrong"),
        with("late"),
        with("unknown"),
    ];
    let results = |rest: &str| {
        let record = run("defaultSize: 1M, registries: {hub.example: {private: true}}", rest, &steps);
        ["right", "account", "late", "wrong", "none", "unknown"].map(|name| {
            let pulls = record.images.transfers.iter().filter(|pull| pull.pods[0].name() == name);
            let mut results: Vec<_> =
                pulls.map(|pull| if pull.error == Some(Unauthorized) { "401" } else { "ok" }).collect();
            results.dedup();
            results.join(" ")
        })
    };
    assert_eq!(results(""), ["ok", "ok", "401 ok", "401", "401", "ok"]);
    let expired = "strictReferences: true\nfaults: [{at: 10s, for: 30s, registryUnauthorized: hub.example}]";
    assert_eq!(results(expired), ["401 ok", "401 ok", "401 ok", "401", "401", "401"]);
}

#[test]
fn the_kubelet_limits_parallel_pulls() {
    let steps = ["a", "b", "c"].map(|name| pod(20, name, name, ON_FIRST));
    let waited = |settings: &str| {
        let record = run("", &format!("  timings: {{kubelet: {{{settings}}}}}"), &steps);
        record.images.transfers.iter().filter(|pull| pull.waited.as_secs() > 5).count()
    };
    assert_eq!(waited(""), 2);
    assert_eq!(waited("serializeImagePulls: false, maxParallelImagePulls: 2"), 1);
    assert_eq!(waited("serializeImagePulls: false"), 0);
}

/// Six minutes in which only the garbage collection removes images.
const WITHOUT_PRESSURE: &str = "  timings: {kubelet: {evictionHardImages: 0%, evictionHardStorage: 0%}}\nduration: 6m";

#[test]
fn a_collected_image_is_pulled_again() {
    let steps = [pod(20, "new", "new:1", ON_FIRST), pod(320, "old", "old:1", ON_FIRST)];
    let log = run("disk: 550M, list: {'old:1': {preloaded: true}}", WITHOUT_PRESSURE, &steps).images;
    let removed: Vec<_> = log.removals.iter().map(|it| format!("{} {} {}", it.node, it.image, it.freed)).collect();
    assert_eq!(removed, ["w-1 old:1 250000000"]);
    assert_eq!((log.transfers[1].image.as_str(), log.transfers[1].bytes), ("old:1", 100_000_000));
}

#[test]
fn images_are_collected_from_the_disk_of_the_node_by_default() {
    // The node has 100 GiB, and the images take 100 GB.
    let list = "list: {'old:1': {preloaded: true, size: 1G}, 'used:1': {preloaded: true, size: 39G}}";
    let record = run(list, WITHOUT_PRESSURE, &[pod(20, "a", "docker.io/library/used:1", ON_FIRST)]);
    assert_eq!(record.images.transfers, []);
    let removed = record.images.removals.iter().filter(|it| it.node == "w-1");
    assert_eq!(removed.map(|it| it.image.as_str()).collect::<Vec<_>>(), ["old:1"]);
    assert!(format!("{:?}", record.events).contains("(94% of 100.0 GiB used)"));
}

#[test]
fn the_story_of_a_failed_pull_leads_to_the_fault() {
    let partition = "partition: {from: {nodes: [w-1]}, to: {nodes: [w-2]}";
    let run_with =
        |fault: &str| run("", &format!("faults: [{{at: 25s, for: 20s, {fault}}}]"), &[pod(20, "a", "a", ON_FIRST)]);
    for fault in ["registryDown: true", &format!("{partition}, registries: true}}")] {
        let record = run_with(fault);
        let story = |name| clustersim_report::story::explain(&record, name, "default", None).unwrap().text();
        assert!(
            story("pod/a").contains("registry unavailable\n               because of a fault"),
            "{}",
            story("pod/a")
        );
        assert!(story("fault/1").contains("could not have its image a pulled"));
        let failed: Vec<_> = record.images.transfers.iter().map(|pull| pull.fault.is_some()).collect();
        assert_eq!(failed, [true, true, false]);
    }
    assert_eq!(run_with(&format!("{partition}}}")).images.transfers[0].error, None);
}

#[test]
fn a_failed_push_fails_the_run_unless_it_may() {
    for may_fail in [false, true] {
        let build = format!("build: [{{tag: a, at: 5s, instructions: [FROM os], mayFail: {may_fail}}}]");
        let plan = load("", &format!("duration: 10s\n{build}\nfaults: [{{at: 1s, registryDown: true}}]")).unwrap().plan;
        let record = simulate_plan(plan);
        assert_eq!((record.held(), &*record.failed_steps[0].reason), (may_fail, "registry unavailable"));
    }
}

#[test]
fn a_full_disk_fails_the_pull_and_is_cleared() {
    let log = run("disk: 400M, list: {'old:1': {preloaded: true}}", "", &[pod(20, "new", "new:1", ON_FIRST)]).images;
    assert_eq!(log.transfers.iter().map(|pull| pull.error).collect::<Vec<_>>(), [Some(NoSpace), None]);
}

#[test]
fn the_scheduler_prefers_the_node_that_pulled_the_image() {
    for node in ["w-1", "w-2"] {
        let steps = [pod(5, "first", "a", &format!("nodeName: {node}")), pod(110, "second", "a", "")];
        let log = run("list: {a: {layers: [{size: 400M}, {size: 300M}]}}", "", &steps).images;
        assert_eq!((log.transfers[1].node.as_deref(), log.transfers[1].present), (Some(node), 2));
    }
}

#[test]
fn a_context_on_disk_becomes_part_of_the_resolved_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let files =
        [("Dockerfile", "FROM scratch\nCOPY *.txt /"), (".dockerignore", "b.txt"), ("a.txt", "12345"), ("b.txt", "6")];
    files.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
    let written = source("", "build: [{tag: a, context: ., rebuilds: [{at: 1s, change: [a.txt]}]}]");
    let loaded = clustersim_scenario::load(&Source { folder: Some(folder.path().to_owned()), ..written }, &[]).unwrap();
    let push = &loaded.plan.images.pushes[0];
    assert_eq!(push.build.summary, "1 of 1 steps ran, from COPY *.txt / (a.txt changed)");
    assert_eq!(push.index.blobs().map(|blob| blob.unpacked).collect::<Vec<_>>(), [5]);
    let resolved = Source { file: "scenario.json".to_owned(), text: loaded.resolved.into_bytes(), folder: None };
    assert_eq!(runs::load_source(&resolved, &[]).plan.images, loaded.plan.images);
}

#[test]
fn the_layers_of_a_saved_image_are_read_from_its_file() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
    write("manifest.json", r#"[{"Config": "config.json", "Layers": ["layer.tar"]}]"#);
    write("config.json", "{}");
    let mut layer = tar::Builder::new(fs::File::create(folder.path().join("layer.tar")).unwrap());
    layer.append_path_with_name(folder.path().join("config.json"), "two-bytes").unwrap();
    layer.finish().unwrap();
    let written = Source { folder: Some(folder.path().to_owned()), ..source("list: {a: {file: .}, b: {file: .}}", "") };
    let images = runs::load_source(&written, &[]).plan.images;
    assert_eq!(images.index("a").blobs().map(|blob| blob.unpacked).collect::<Vec<_>>(), [2]);
    assert_eq!(images.index("a"), images.index("b"));
}

#[test]
fn unknown_costs_of_a_build_are_named_as_assumptions() {
    let loaded = load("", "build: [{tag: a, at: 1s, instructions: [FROM os, RUN make], costs: {mkae: {}}}]").unwrap();
    let text = format!("{:?} {:?}", loaded.assumptions, loaded.warnings);
    for words in ["to take 1m", "to write 25.0 MB", "os is assumed to have 100 MB", "no step has this text"] {
        assert!(text.contains(words), "{words}: {text}");
    }
}

#[test]
fn reports_show_where_the_time_went_and_are_the_same_for_one_seed() {
    let files = |record: &Record| {
        let (folder, report) = (tempfile::tempdir().unwrap(), Report::new(record));
        let exporters = clustersim_report::exporters(true).into_iter().filter(|it| it.file().starts_with("images."));
        let write = |exporter: Box<dyn clustersim_report::Exporter>| {
            let path = folder.path().join(exporter.file());
            exporter.export(&report, &path).and_then(|()| fs::read(path)).unwrap()
        };
        exporters.map(write).collect::<Vec<_>>()
    };
    let record = runs::shipped("dockerfile-cache", 1);
    let written = files(&record);
    assert!(written == files(&runs::simulate("dockerfile-cache", 1, &[], Options::default())));
    assert!(String::from_utf8_lossy(&written[0]).contains("\n30.000000,build,shop/naive:2,"));
    let summary = clustersim_report::text::summary(&Report::new(&record), false);
    assert!(summary.contains("built in 15.0 s: 2 of 5 steps ran, from COPY . . (src/main.js changed)"), "{summary}");
    let story = clustersim_report::story::explain(&record, "pod/ordered*", "default", None).unwrap().text();
    assert!(story.contains("the node had 6 of 8 layers"), "{story}");
}

#[test]
fn wrong_input_is_rejected_at_its_field() {
    let cases = [
        ("list: {a: {base: b}, b: {base: a}}", "", "list.a.base: the base images form a cycle"),
        ("list: {a: {base: debain}, debian: {}}", "", "debian"),
        ("list: {a: {size: 1M, layers: [{size: 1M}]}}", "", "size and layers cannot be combined"),
        ("list: {a: {layers: [{}]}}", "", "layers[0]: the layer has no size"),
        ("list: {a: {layers: [{digest: x, size: 1}, {digest: x, size: 2}]}}", "", "layers[1]: another layer"),
        ("list: {a: {platforms: [arm64]}}", "", "platforms[0]: \"arm64\" is not a platform"),
        ("registries: {hub: {}}", "", "is not the host of a registry"),
        ("mirrors: {m: {zones: [zone-2]}}", "", "zones[0]: no node is in the zone"),
        ("maxConcurrentDownloads: 0", "", "maxConcurrentDownloads: "),
        ("mirrors: {cache: {}}", "faults: [{at: 1s, registrySlow: {registry: cahce, bandwidth: 1MB/s}}]", "cache"),
        ("", "faults: [{at: 1s, registrySlow: fast}]", "registrySlow: \"fast\""),
        ("", "  timings: {kubelet: {maxParallelImagePulls: 2}}", "pulls are serial"),
        ("", "  timings: {kubelet: {imageGCHighThresholdPercent: 70}}", "80 is not below"),
        ("", "build: [{tag: a}]", "build[0]: the Dockerfile is missing"),
        ("", "build: [{tag: A, instructions: [FROM b]}]", "tag: invalid reference format"),
        ("", "build: [{tag: a, instructions: [FROM b, COPY x .]}]", "instructions[1]: "),
        ("", "build: [{tag: a, instructions: [FROM b], rebuilds: [{at: 1s, change: [x]}]}]", "change[0]: x is not in"),
    ];
    for (images, rest, words) in cases {
        let error = load(images, rest).err().unwrap_or_else(|| panic!("accepted: {images}{rest}"))[0].to_string();
        assert!(error.starts_with("images.yaml:") && error.contains(words), "{words}: {error}");
    }
}
