//! Tests of the copy that need no cluster.

use clustersim_base::random::Seed;
use clustersim_objects::print::look::Look;
use clustersim_real::docker::image::PROGRAM;
use clustersim_scenario::Source;
use serde_json::{Value, json};

use super::image::Image;
use super::workloads::push;
use super::*;

const POD: &str = "workload[0].manifest.spec.template.spec";
/// Each node has room for one pod, so the drained pod stays Pending.
const FULL: &str = r"
version: 1
name: full
duration: 3m
cluster: { nodes: [{ name: worker, count: 3, capacity: { cpu: 2, memory: 8Gi } }] }
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        replicas: 3
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec: { containers: [{ name: c, image: 'private:1', resources: { requests: { cpu: 1200m } } }] }
steps: [{ at: 1m, drain: worker-3 }]
";
/// Settings of a pod. The word `private` marks what must not reach the cluster.
const FEATURES: &[&str] = &[
    "hostNetwork=true",
    "hostPID=true",
    "priorityClassName=system-node-critical",
    "serviceAccountName=private",
    "terminationGracePeriodSeconds=0",
    r#"imagePullSecrets=[{"name":"private"}]"#,
    r#"volumes=[{"name":"a","hostPath":{"path":"/private"}},{"name":"b","secret":{"secretName":"private"}}]"#,
    r#"volumes=[{"name":"a","emptyDir":{}},{"name":"b","nfs":{"server":"private","path":"/"}}]"#,
    r#"initContainers=[{"name":"i","image":"private:2","command":["private"]}]"#,
    r#"initContainers=[{"name":"s","image":"private:2","restartPolicy":"Always","startupProbe":{"grpc":{"port":9}}}]"#,
    r#"affinity={"podAntiAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":
        [{"topologyKey":"zone","labelSelector":{},"namespaces":["private"],"namespaceSelector":{}}]}}"#,
    r#"containers[0].args=["private"]"#,
    r#"containers[0].env=[{"name":"A","value":"private"}]"#,
    r#"containers[0].ports=[{"containerPort":61000,"hostPort":61000}]"#,
    r#"containers[0].securityContext={"privileged":true}"#,
    r#"containers[0].resources={"limits":{"memory":"1Gi","private.test/gpu":1}}"#,
    r#"containers[0].livenessProbe={"exec":{"command":["private"]}}"#,
    r#"containers[0].startupProbe={"tcpSocket":{"host":"private","port":1}}"#,
    r#"containers[0].readinessProbe={"httpGet":{"scheme":"HTTPS","host":"private","path":"/private","port":1,
        "httpHeaders":[{"name":"Authorization","value":"private"}]}}"#,
    r#"containers[0].lifecycle={"preStop":{"exec":{"command":["sh","-c","private; sleep 99"]}},
        "postStart":{"httpGet":{"host":"private","port":1}}}"#,
];

fn load(text: &str, sets: &[String]) -> Loaded {
    clustersim_scenario::load(&Source { file: "a.yaml".to_owned(), text: text.into(), folder: None }, sets).unwrap()
}

/// [`FULL`] with settings of its pod, and further manifests.
fn full(settings: &[&str], manifests: &[Value]) -> Loaded {
    let sets = Vec::from_iter(settings.iter().map(|setting| format!("{POD}.{setting}")));
    let mut scenario = scenarios::written(&load(FULL, &sets));
    for manifest in manifests {
        push(&mut scenario["workload"], json!({ "manifest": manifest }));
    }
    load(&scenario.to_string(), &[])
}

fn play(loaded: &Loaded) -> Play {
    let options = ClusterOptions {
        kubectl: Kubectl { kubeconfig: PathBuf::new(), context: String::new(), server: String::new() },
        load_image: String::new(),
        repository: None,
        power: None,
        network: None,
        out: PathBuf::new(),
        state: PathBuf::new(),
        is_interrupted: Arc::default(),
    };
    Play::read(loaded, &options).unwrap()
}

fn copy(workloads: &workloads::Workloads) -> Vec<Value> {
    let image = Image { name: "payload:1".to_owned(), pull_policy: "Never" };
    [workloads.prerequisites("own"), workloads.manifests("own", &image)].concat()
}

fn object(api_version: &str, kind: &str, mut fields: Value) -> Value {
    fields["apiVersion"] = api_version.into();
    fields["kind"] = kind.into();
    fields["metadata"]["name"] = "other".into();
    fields
}

fn refusal<T>(result: Result<T, ValidationError>) -> Option<String> {
    match result.err()? {
        ValidationError::Unsupported(why) => Some(why.concat()),
        ValidationError::Input(errors) => panic!("{errors:?}"),
        ValidationError::Host(error) => panic!("{error}"),
    }
}

fn assert_valid_and_safe(copy: &[Value]) {
    const UNSAFE: &str = "private hostPath hostPort hostNetwork hostPID \"host\" \"privileged\" \"exec\" \"env\" \
                          nodePort LoadBalancer externalIPs Secret Claim \"namespaces\" namespaceSelector nodeName \
                          \"args\" annotations finalizers globalDefault";
    let workload = Value::from_iter(copy.iter().map(|manifest| json!({ "manifest": manifest })));
    let text = workload.to_string();
    load(FULL, &[format!("workload={text}")]);
    for word in UNSAFE.split_whitespace() {
        assert!(!text.contains(word), "{word}: {text}");
    }
    for manifest in copy.iter().filter(|it| !matches!(it.text("kind"), "Namespace" | "PriorityClass")) {
        assert_eq!(manifest.text("metadata.namespace"), "own");
        let pod = manifest.pointer("/spec/template/spec").unwrap_or(&manifest["spec"]);
        for container in pod.list("containers").iter().chain(pod.list("initContainers")) {
            assert!(container["image"] == "payload:1" && container["command"][0] == PROGRAM, "{container}");
            let class = copy.iter().find(|it| it["metadata"]["name"] == pod["priorityClassName"]).unwrap();
            assert!(class.int("value") < -2_147_483_000, "{class}");
        }
    }
}

#[test]
fn the_copy_of_a_random_pod_is_valid_and_safe() {
    let ports = json!([{ "port": 80, "nodePort": 30080 }]);
    let spec =
        json!({ "type": "LoadBalancer", "selector": { "a": "b" }, "ports": ports, "externalIPs": ["192.0.2.1"] });
    let others = [
        object("v1", "Service", json!({ "metadata": { "annotations": { "a": "private" } }, "spec": spec })),
        object("v1", "Secret", json!({ "stringData": { "a": "private" } })),
        object("scheduling.k8s.io/v1", "PriorityClass", json!({ "value": 9, "globalDefault": true })),
    ];
    for seed in 0..40 {
        let mut stream = Seed(seed).stream("features");
        let settings = Vec::from_iter(FEATURES.iter().copied().filter(|_| stream.index(2) == 0));
        assert_valid_and_safe(&copy(&play(&full(&settings, &others)).workloads));
    }
}

#[test]
fn the_copy_of_each_shipped_workload_is_valid_and_safe() {
    let mut copied = 0;
    for shipped in clustersim_scenario::shipped().iter().filter(|it| it.text.contains("\"manifest\"")) {
        let loaded = clustersim_scenario::load(&clustersim_scenario::find(shipped.name).unwrap(), &[]).unwrap();
        let plan = play::with_initial_workload(loaded.plan);
        let workloads = workloads::Workloads::read(&plan, &mut play::Refusals::default());
        assert_valid_and_safe(&copy(&workloads));
        copied += workloads.behaviours.len();
    }
    assert!(copied >= 20, "{copied}");
}

#[test]
fn a_copy_is_refused_only_if_the_verdict_depends_on_what_it_lacks() {
    let quota = |pods: u64| vec![object("v1", "ResourceQuota", json!({ "spec": { "hard": { "pods": pods } } }))];
    for (setting, manifests, is_refused) in [
        ("hostPID=true", quota(9), false),
        ("hostPID=true", quota(2), true),
        (r#"containers[0].command=["sh","-c","sleep 20; exit 1"]"#, vec![], true),
        (r#"containers[0].resources={"limits":{"a.test/gpu":1}}"#, vec![], true),
        (r#"containers[0].ports=[{"containerPort":80,"hostPort":80}]"#, vec![], false),
        (r#"volumes=[{"name":"a","emptyDir":{}}]"#, vec![], false),
    ] {
        let loaded = full(&["containers[0].resources={}", setting], &manifests);
        let why = refusal(Likeness::check(&loaded, &play(&loaded), &|| Ok(())));
        assert_eq!(why.is_some(), is_refused, "{setting}: {why:?}");
    }
}

#[test]
fn a_scenario_that_is_unsure_about_the_pods_of_an_operator_is_refused() {
    let pool = object("kafka.strimzi.io/v1beta2", "KafkaNodePool", json!({ "spec": { "replicas": 3 } }));
    let loaded = full(&["containers[0].resources={}"], &[pool]);
    let why = refusal(Likeness::check(&loaded, &play(&loaded), &|| Ok(()))).unwrap();
    assert!(why.contains("unsure"), "{why}");
}

#[test]
fn requests_follow_the_size_of_the_nodes_and_a_spare_node_is_refused() {
    let loaded = full(&[], &[]);
    let mut play = play(&loaded);
    let Ok(mut likeness) = Likeness::check(&loaded, &play, &|| Ok(())) else { panic!("the copy differs") };
    for (nodes, cpu, expected) in
        [(3, "2", Some("1200m")), (3, "1", Some("600m")), (3, "8", Some("4800m")), (4, "2", None)]
    {
        let node = |number| {
            let size = json!({ "cpu": cpu, "memory": "8Gi", "pods": "110" });
            let ready = json!({ "type": "Ready", "status": "True" });
            let status = json!({ "capacity": size, "allocatable": size, "conditions": [ready] });
            let metadata = json!({ "name": format!("worker-{number}") });
            json!({ "apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status })
        };
        let dump = json!({ "apiVersion": "v1", "kind": "List", "items": Value::from_iter((1..=nodes).map(node)) });
        let why = refusal(likeness.fit(&mut play, dump));
        assert_eq!(why.is_some(), expected.is_none(), "{nodes} of {cpu}: {why:?}");
        if let Some(expected) = expected {
            let web = copy(&play.workloads).pop().unwrap();
            assert_eq!(web.list("spec.template.spec.containers")[0].text("resources.requests.cpu"), expected);
        }
    }
}

#[test]
fn priorities_keep_their_order_below_those_of_all_other_pods() {
    let pod = object("v1", "Pod", json!({ "spec": { "containers": [{ "name": "a", "image": "a:1" }] } }));
    let play = play(&full(&["priorityClassName=system-node-critical"], &[pod]));
    let [_, low, high, web, pod] = &copy(&play.workloads)[..] else { panic!("the copy has other objects") };
    assert_eq!(web.text("spec.template.spec.priorityClassName"), high.text("metadata.name"));
    assert_eq!(pod.text("spec.priorityClassName"), low.text("metadata.name"));
    assert!(low.int("value") < high.int("value"));
    for (priority, is_refused) in [(low.int("value"), true), (high.int("value"), false), (-10, false)] {
        let dump = json!({ "items": [{ "kind": "Pod", "spec": { "priority": priority } }] });
        assert_eq!(refusal(likeness::check_safety(&play, &dump)).is_some(), is_refused, "{priority}");
    }
}
