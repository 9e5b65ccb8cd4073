//! The graph of an application: where its calls come from, and what `sim whatif` makes of them.

use std::fs;

use clustersim_manifest::Syntax;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::{complaints, printed, sim, status};
use crate::whatif::list;

const BOUTIQUE: &str = include_str!("../applications/boutique.yaml");
const CACHE_LOST: &str = "shop.yaml --scale deployment/redis-cart=0";
const CHANGED: &str = "--base shop.yaml --apply new.yaml";
const REQUIRED: &str = "--set graph.assume=required";

/// A folder with the boutique as `shop.yaml`.
struct Folder(TempDir);

impl Folder {
    fn new() -> Folder {
        Folder(tempfile::tempdir().unwrap()).with("shop.yaml", BOUTIQUE)
    }

    fn with(self, name: &str, text: impl ToString) -> Folder {
        fs::write(self.0.path().join(name), text.to_string()).unwrap();
        self
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn run(&self, line: &str) -> std::process::Output {
        sim(self.0.path(), &line.split_whitespace().collect::<Vec<_>>())
    }

    fn json(&self, line: &str) -> Value {
        let output = self.run(&format!("{line} --json"));
        serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{line}: {}", complaints(&output)))
    }

    fn ask(&self, line: &str) -> Value {
        self.json(&format!("whatif --seed 1 --no-output --until 3m {line}"))
    }
}

fn edited(from: &str, to: &str) -> String {
    assert!(BOUTIQUE.contains(from), "{from}");
    BOUTIQUE.replacen(from, to, 1)
}

fn policy(name: &str, spec: Value) -> String {
    format!("---\n{}\n", object("networking.k8s.io/v1", "NetworkPolicy", &format!("default/{name}"), spec))
}

fn object(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let (namespace, name) = name.split_once('/').unwrap();
    json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name, "namespace": namespace }, "spec": spec })
}

fn deployment(name: &str, pod: Value) -> Value {
    let labels = json!({ "app": name.split_once('/').unwrap().1 });
    let template = json!({ "metadata": { "labels": labels }, "spec": pod });
    object("apps/v1", "Deployment", name, json!({ "selector": { "matchLabels": labels }, "template": template }))
}

fn service(name: &str, port: u16) -> Value {
    let selector = json!({ "app": name.split_once('/').unwrap().1 });
    object("v1", "Service", name, json!({ "selector": selector, "ports": [{ "port": port }] }))
}

fn node() -> Value {
    let size = json!({ "cpu": "8", "memory": "32Gi", "pods": "110" });
    let status =
        json!({ "allocatable": size, "capacity": size, "conditions": [{ "type": "Ready", "status": "True" }] });
    json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": "one" }, "status": status })
}

fn all(items: Vec<Value>) -> Value {
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}

/// The finding of this name.
#[track_caller]
fn finding<'a>(answer: &'a Value, name: &str) -> &'a Value {
    list(&answer["findings"])
        .iter()
        .find(|it| it["name"] == name)
        .unwrap_or_else(|| panic!("{name}: {:#}", answer["findings"]))
}

fn has_news_of_calls(answer: &Value) -> bool {
    let is_news = |it: &Value| {
        ["entry:", "cut-call", "cold-start"].iter().any(|risk| it["name"].as_str().unwrap().contains(risk))
    };
    list(&answer["findings"]).iter().any(|it| is_news(it) && it["class"] != "dip")
}

#[test]
fn one_command_finds_the_calls_of_the_boutique_and_what_its_cache_may_take_down() {
    let (folder, line) =
        (Folder::new(), format!("whatif {CACHE_LOST} --seed 1 --no-plots --out out --markdown report.md"));
    let [first, again] = [(); 2].map(|()| folder.run(&line));
    assert_eq!(printed(&first), printed(&again));
    for text in [printed(&first), &folder.read("report.md")] {
        for part in [
            "the graph has 16 calls",
            "frontend-external (LoadBalancer) may fail permanently",
            "frontend → cartservice → redis-cart",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
    let answer: Value = serde_json::from_str(&folder.read("out/whatif.json")).unwrap();
    assert_eq!(finding(&answer, "maybe-entry:Service/default/frontend-external")["class"], "unknown");
    let callers = ["cartservice", "checkoutservice", "frontend", "loadgenerator"].map(|it| format!("default/{it}"));
    assert_eq!(finding(&answer, "no-endpoint:Service/default/redis-cart")["callers"], json!(callers));
    assert_eq!(answer["graph"], folder.json("graph shop.yaml --graph out/graph.yaml"));
}

#[test]
fn the_need_of_a_call_decides_between_harm_unsure_and_nothing() {
    let graph = |need: &str| {
        format!("graph: {{ assume: required, calls: [{{ from: cartservice, to: redis-cart, need: {need} }}] }}")
    };
    let folder = Folder::new().with("required.yaml", graph("required")).with("optional.yaml", graph("optional"));
    let answer = folder.ask(&format!("{CACHE_LOST} --graph required.yaml --accept no-endpoint:*"));
    assert_eq!(answer["findings"][0]["name"], "entry:Service/default/frontend-external");
    assert!(answer["verdict"] == "harm" && answer["findings"][0]["entries"][0]["certain"] == true);
    assert!(!has_news_of_calls(&folder.ask(&format!("{CACHE_LOST} --graph optional.yaml"))));
    // An accepted outage passes as it would without a graph.
    assert_eq!(folder.ask(&format!("{CACHE_LOST} --accept no-endpoint:*"))["verdict"], "noHarmFound");
}

#[test]
fn an_entry_fails_as_long_as_the_service_that_it_needs() {
    let selector = "spec:\n  selector: { matchLabels: { app: redis-cart } }";
    let recreated = edited(selector, &format!("{selector}\n  strategy: {{ type: Recreate }}"));
    let answer = Folder::new()
        .with("shop.yaml", recreated)
        .ask(&format!("shop.yaml --restart deployment/redis-cart {REQUIRED}"));
    let seconds = &finding(&answer, "entry:Service/default/frontend-external")["entries"][0]["seconds"];
    let outage = finding(&answer, "own-outage:Deployment/default/redis-cart")["summary"].as_str().unwrap();
    assert!(outage.ends_with(&format!("for {seconds} s")), "{seconds} {outage}");
}

#[test]
fn changes_that_cut_a_call_are_found_with_their_cause() {
    let cart = json!({ "matchLabels": { "app": "cartservice" } });
    let admitting = |from: Value, port: u16| {
        let rule = json!({ "from": [{ "podSelector": from }], "ports": [{ "port": port }] });
        policy("cache", json!({ "podSelector": { "matchLabels": { "app": "redis-cart" } }, "ingress": [rule] }))
    };
    let by_label = admitting(json!({ "matchLabels": { "cache": "client" } }), 6379);
    let labelled = edited("labels: { app: cartservice }", "labels: { app: cartservice, cache: client }");
    let no_dns = policy("cart", json!({ "podSelector": cart, "egress": [{ "to": [{ "podSelector": {} }] }] }));
    let shop = || BOUTIQUE.to_owned();
    let template = "labels: { app: cartservice } }\n    spec:";
    let in_cart = |field: &str| edited(template, &format!("{template}\n      {field}"));
    for (old, new, cause) in [
        (shop(), edited("redis-cart:6379", "redis-crat:6379"), "the variable REDIS_ADDR"),
        (shop(), edited("redis-cart:6379", "redis-cart.default.svc.cluster.locl:6379"), "the variable REDIS_ADDR"),
        (shop(), edited("redis-cart:6379", "Redis_cart:6379"), "the variable REDIS_ADDR"),
        (shop(), edited("redis-cart:6379", "redis-cart:63790000"), "the variable REDIS_ADDR"),
        (shop(), edited("redis-cart:6379", "redis-cart:6380"), "no port 6380"),
        (shop(), edited("port: 6379,", "port: 6380,"), "no port 6379"),
        (shop(), shop() + &admitting(cart.clone(), 6380), "no ingress rule of the NetworkPolicy default/cache"),
        (shop(), shop() + &no_dns, "DNS"),
        (shop(), in_cart("dnsPolicy: Default"), "dnsPolicy"),
        (shop(), in_cart("hostNetwork: true"), "hostNetwork"),
        (labelled + &by_label, shop() + &by_label, "no ingress rule"),
    ] {
        let folder = Folder::new().with("shop.yaml", old).with("new.yaml", new);
        let answer = folder.ask(CHANGED);
        let cut = finding(&answer, "maybe-cut-call.redis-cart:Deployment/default/cartservice");
        assert!(answer["verdict"] == "unsure" && cut["cause"].as_str().unwrap().contains(cause), "{cause}: {cut}");
        finding(&answer, "maybe-entry:Service/default/frontend-external");
        if cause == "DNS" {
            assert_eq!(folder.ask(&format!("{CHANGED} {REQUIRED}"))["findings"][0]["class"], "failedEntry");
        }
    }
    for harmless in [
        edited("redis-cart:6379", "redis-cart.default.svc.cluster.local:6379"),
        edited("redis-cart:6379", "redis.example.com:6379"),
        edited("port: 6379,", "port: 6380,").replace("redis-cart:6379", "redis-cart:6380"),
        shop() + &admitting(cart.clone(), 6379),
        in_cart("hostNetwork: true\n      dnsPolicy: ClusterFirstWithHostNet"),
    ] {
        let answer = Folder::new().with("new.yaml", harmless).ask(&format!("{CHANGED} {REQUIRED}"));
        assert!(!has_news_of_calls(&answer), "{:#}", answer["findings"]);
    }
}

#[test]
fn each_ranks_by_entries_and_finds_a_cycle_that_never_starts_cold() {
    let app = |name: &str, calls: &str, waits_for: Option<&str>| {
        let env = [json!({ "name": "NEXT_HOST", "value": calls })];
        let init = waits_for.map(|it| json!({ "name": "wait", "image": "tools:1", "args": ["nc", "-z", it, "80"] }));
        let pod = json!({ "containers": [{ "name": "app", "image": "app:1", "env": env }], "initContainers": Vec::from_iter(init) });
        let mut both = [deployment(&format!("default/{name}"), pod), service(&format!("default/{name}"), 80)];
        both[0]["spec"]["strategy"] = json!({ "type": "Recreate" });
        both[1]["spec"]["type"] = if name.starts_with("web") { "NodePort" } else { "ClusterIP" }.into();
        both
    };
    let apps = |waits| {
        [
            app("a", "x", Some("b")),
            app("b", "x", waits),
            app("web1", "z", None),
            app("web2", "z", None),
            app("z", "x", None),
        ]
    };
    let folder =
        Folder::new().with("shop.yaml", all(apps(None).concat())).with("new.yaml", all(apps(Some("a")).concat()));
    let ranking = folder.ask(&format!("new.yaml --each workload {REQUIRED}"));
    let points = list(&ranking["weakPoints"]);
    assert!(points[0]["foundIn"] == json!(["default/z"]) && list(&points[0]["takesDown"]).len() == 2, "{points:#?}");
    assert_eq!(points.last().unwrap()["name"], "cold-start:Deployment/default/a");
    assert!(!folder.ask("shop.yaml --each workload").to_string().contains("cold-start"));
    finding(&folder.ask(CHANGED), "maybe-cold-start:Deployment/default/a");
    finding(&folder.ask(&format!("{CHANGED} {REQUIRED}")), "cold-start:Deployment/default/a");
    let folder = folder.with("cluster.yaml", include_str!("../whatif/small.yaml"));
    finding(&folder.ask(&format!("cluster.yaml {CHANGED} {REQUIRED}")), "cold-start:Deployment/default/a");
}

#[test]
fn calls_are_found_in_all_forms_of_settings_and_an_import_keeps_them_without_values() {
    let text = include_bytes!("../applications/settings.yaml");
    let cases = clustersim_manifest::parse("settings.yaml", text, Syntax::Yaml).unwrap()[0].to_json();
    let services =
        [("shop/db", 5432), ("shop/cache", 6379), ("shop/api", 80), ("data/search", 9200), ("shop/kafka", 9092)];
    let mut objects = Vec::from(services.map(|(name, port)| service(name, port)));
    objects[4]["spec"]["clusterIP"] = "None".into();
    objects.push(object(
        "v1",
        "Service",
        "shop/alias",
        json!({ "type": "ExternalName", "externalName": "search.data.svc.cluster.local" }),
    ));
    let meta = |name: &str| json!({ "name": name, "namespace": "shop" });
    objects.push(
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": meta("secret"), "stringData": { "host": "db" } }),
    );
    for (number, case) in list(&cases).iter().enumerate() {
        let (name, container) = (format!("case-{number}"), |name: &str, mut fields: Value| {
            (fields["name"], fields["image"]) = (name.into(), "app:1".into());
            fields
        });
        let mut pod = json!({ "containers": [container("app", case["container"].clone())] });
        if case["init"].is_object() {
            pod["initContainers"] = json!([container("init", case["init"].clone())]);
        } else if case["mount"].is_object() {
            let mut mount = case["mount"].clone();
            (mount["name"], mount["mountPath"]) = ("files".into(), "/etc/app".into());
            pod["containers"][0]["volumeMounts"] = json!([mount]);
            pod["volumes"] = json!([{ "name": "files", "configMap": { "name": "config" } }]);
        }
        let pod = serde_json::from_str(&pod.to_string().replace("\"config\"", &format!("\"{name}\""))).unwrap();
        objects.push(deployment(&format!("shop/{name}"), pod));
        objects
            .push(json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": meta(&name), "data": case["config"] }));
    }
    let folder = Folder::new().with("shop.yaml", all(objects)).with("node.json", node());
    let graph = folder.json("graph shop.yaml");
    for (number, case) in list(&cases).iter().enumerate() {
        let own = list(&graph["calls"]).iter().filter(|it| it["from"] == format!("deployment/shop/case-{number}"));
        let words = |call: &Value| {
            let to = call["to"].as_str().unwrap().trim_start_matches("service/").trim_start_matches("shop/");
            let port = call.get("port").map(|port| format!(":{port}")).unwrap_or_default();
            format!("{to}{port}{}", if call["during"].is_array() { " start" } else { "" })
        };
        let mut found: Vec<String> = own.map(words).collect();
        found.sort();
        assert_eq!(json!(found), json!(list(&case["calls"])), "{case}");
    }
    assert_eq!(status(&folder.run("import shop.yaml node.json -o cluster.yaml")), 0);
    assert_eq!(folder.json("graph cluster.yaml"), graph);
    assert_eq!(status(&folder.run("import shop.yaml node.json --mask -o masked.yaml")), 0);
    assert_eq!(list(&folder.json("graph masked.yaml")["calls"]).len(), list(&graph["calls"]).len());
    assert!(!folder.read("cluster.yaml").contains("hunter2"));
    assert!(["hunter2", "kafka", "DB_HOST"].iter().all(|word| !folder.read("masked.yaml").contains(word)));
}

#[test]
fn entries_come_from_ingresses_and_routes_and_other_services_are_named() {
    let names = ["ingress", "route", "gateway", "mesh", "hidden"];
    let mut objects = Vec::from(names.map(|name| service(&format!("shop/{name}"), 80)));
    let backend = json!({ "service": { "name": "ingress", "port": { "number": 80 } } });
    let rule = json!({ "host": "shop.example", "http": { "paths": [{ "path": "/a", "pathType": "Prefix", "backend": backend }] } });
    objects.push(object("networking.k8s.io/v1", "Ingress", "shop/a", json!({ "rules": [rule] })));
    let route =
        json!({ "parentRefs": [{ "name": "edge" }], "rules": [{ "backendRefs": [{ "name": "route", "port": 80 }] }] });
    objects.push(object("gateway.networking.k8s.io/v1", "HTTPRoute", "shop/b", route));
    for (name, gateway) in [("gateway", "edge"), ("mesh", "mesh")] {
        let spec = json!({ "gateways": [gateway], "http": [{ "route": [{ "destination": { "host": name } }] }] });
        objects.push(object("networking.istio.io/v1", "VirtualService", &format!("shop/{name}"), spec));
    }
    let folder = Folder::new().with("shop.yaml", all(objects)).with("node.json", node());
    assert!(
        printed(&folder.run("import shop.yaml node.json -o cluster.yaml")).contains("caller: shop/hidden, shop/mesh")
    );
    for input in ["shop.yaml", "cluster.yaml"] {
        let graph = folder.json(&format!("graph {input}"));
        assert_eq!(list(&graph["entries"]).len(), 3, "{graph}");
        assert_eq!(graph["entries"][1], json!({ "service": "service/shop/ingress", "through": ["shop.example/a"] }));
        assert_eq!(graph["withoutCaller"], json!(["service/shop/hidden", "service/shop/mesh"]));
    }
}

#[test]
fn three_kinds_of_telemetry_give_the_same_calls_and_load() {
    type Labels = fn(&str, &str) -> Vec<Value>;
    let sources: [Labels; 3] = [
        |from, to| vec![json!({ "client": from, "server": to })],
        |from, to| {
            let by = |it| json!({ "source_workload": from, "destination_service_name": to, "reporter": it });
            vec![by("source"), by("destination")]
        },
        |from, to| {
            vec![json!({ "deployment": from, "namespace": "default", "dst_service": to, "dst_namespace": "default" })]
        },
    ];
    for labels in sources {
        let rates = [("unknown", "frontend", 20), ("frontend", "emailservice", 5), ("frontend", "nobody", 1)];
        let series = rates.iter().flat_map(|(from, to, rate)| {
            let values = json!([[1000, rate.to_string()], [1060, "NaN"], [1120, (rate * 2).to_string()]]);
            labels(from, to).into_iter().map(move |metric| json!({ "metric": metric, "values": values }))
        });
        let answer =
            json!({ "status": "success", "data": { "resultType": "matrix", "result": series.collect::<Value>() } });
        let folder = Folder::new().with("rates.json", answer).with("node.json", node());
        assert!(
            complaints(&folder.run("import shop.yaml node.json rates.json -o cluster.yaml"))
                .contains("left out: nobody")
        );
        let graph = folder.json("graph shop.yaml --graph rates.json");
        assert_eq!(graph, folder.json("graph cluster.yaml"));
        let measured: Vec<&Value> = list(&graph["calls"]).iter().filter(|it| it["perRequest"] == 0.25).collect();
        assert!(measured.len() == 1 && measured[0]["to"] == "service/emailservice" && measured[0]["need"] == "unknown");
        assert_eq!(graph["load"][0]["curve"], json!([{ "at": "0s", "rate": "20/s" }, { "at": "2m", "rate": "40/s" }]));
    }
}

#[test]
fn measured_calls_are_simulated_and_fail_requests_only_if_they_are_required() {
    let folder = Folder::new().with("traces.json", include_str!("../applications/traces.json"));
    let line = "run shop.yaml --no-output --set duration=2m --set traffic[0]={\"service\":\"frontend\",\"rate\":5,\"start\":\"60s\"} \
                --set steps[0]={\"at\":\"60s\",\"scale\":{\"workload\":\"redis-cart\",\"replicas\":0}}";
    let requests = |more: &str| {
        let output = folder.run(&format!("{line} {more}"));
        let found = printed(&output).lines().find(|it| it.contains("default/frontend:") && it.contains(" requests"));
        found.unwrap_or_else(|| panic!("{}{}", printed(&output), complaints(&output))).to_owned()
    };
    assert!(requests("--graph traces.json").contains("100"), "{}", requests("--graph traces.json"));
    assert!(!requests(&format!("--graph traces.json {REQUIRED}")).contains("100"));
}

#[test]
fn a_misspelt_host_is_found_although_the_import_has_removed_the_old_value() {
    let folder = Folder::new().with("node.json", node()).with("new.yaml", edited("redis-cart:6379", "redis-crat:6379"));
    assert_eq!(status(&folder.run("import shop.yaml node.json --complete -o cluster.yaml")), 0);
    finding(&folder.ask("cluster.yaml --apply new.yaml"), "maybe-entry:Service/default/frontend-external");
    assert!(!has_news_of_calls(&folder.ask("cluster.yaml --apply shop.yaml")));
}

#[test]
#[ignore = "answers: simulates calls, and searches for advice"]
fn calls_of_behaviours_are_required_and_give_failed_requests_their_cause() {
    let calls = r#"--set behaviours={"frontend":{"calls":[{"host":"adservice"}]}}"#;
    let answer = Folder::new().ask(&format!("shop.yaml {calls} --scale deployment/adservice=0"));
    finding(&answer, "entry:Service/default/frontend-external");
    let cause = &finding(&answer, "failed-requests:Service/default/frontend")["cause"];
    assert!(cause.as_str().unwrap().contains("frontend → adservice"), "{cause}");
    // The last requests to a pod without a preStop sleep are no harm, here as without calls.
    assert_eq!(
        Folder::new().ask(&format!("shop.yaml {calls} --restart deployment/adservice"))["verdict"],
        "noHarmFound"
    );
}

#[test]
fn a_wrong_graph_is_an_error_with_its_place() {
    let counter =
        r#"{"data":{"resultType":"vector","result":[{"metric":{"__name__":"a_total","client":"a","server":"b"}}]}}"#;
    for (text, expected) in [
        ("graph:\n  calls:\n  - { from: frontend, to: cartservise }", ["graph.yaml:3:", "cartservice"]),
        ("graph:\n  calls:\n  - { from: frontend, to: adservice, need: requird }", ["graph.yaml:3:", "required"]),
        ("calls: []", ["graph.yaml", "\"graph\" is missing"]),
        (r#"{"status":"error","errorType":"bad_data","error":"parse error"}"#, ["graph.yaml", "parse error"]),
        (r#"{"data":{"resultType":"vector","result":[]}}"#, ["graph.yaml", "no series"]),
        (counter, ["data.result[0]", "not a rate"]),
    ] {
        let output = Folder::new().with("graph.yaml", text).run(&format!("whatif {CACHE_LOST} --graph graph.yaml"));
        assert!(
            status(&output) == 2 && expected.iter().all(|it| complaints(&output).contains(it)),
            "{}",
            complaints(&output)
        );
    }
}

/// `web` calls `db`. Its users come through an Ingress of this class, and two controllers run.
fn behind_controllers(class: &str) -> Vec<Value> {
    let running = |name: &str, container: Value| {
        let container = crate::webhooks::with(json!({ "name": "main", "image": "app:1" }), container);
        [deployment(name, json!({ "containers": [container] })), service(name, 80)]
    };
    let backend = json!({ "service": { "name": "web", "port": { "number": 80 } } });
    let ingress = json!({ "ingressClassName": class, "defaultBackend": backend });
    let mut objects = [
        running("default/web", json!({ "env": [{ "name": "DB_HOST", "value": "db" }] })),
        running("default/db", json!({})),
        running("edge/public", json!({ "image": "ingress-nginx/controller:1" })),
        running("edge/inner", json!({ "image": "ingress-nginx/controller:1", "args": ["--ingress-class=inner"] })),
        running("kube-system/kube-dns", json!({})),
    ]
    .concat();
    objects.push(object("networking.k8s.io/v1", "Ingress", "default/web", ingress));
    objects
}

#[test]
fn an_entry_fails_with_the_controller_of_its_class_and_with_dns() {
    const ENTRY: &str = "entry:Service/default/web";
    for (class, behind) in
        [("nginx", json!(["service/edge/public"])), ("inner", json!(["service/edge/inner"])), ("alb", Value::Null)]
    {
        let folder = Folder::new().with("shop.yaml", all(behind_controllers(class))).with("node.json", node());
        assert_eq!(status(&folder.run("import shop.yaml node.json -o cluster.yaml")), 0);
        for input in ["shop.yaml", "cluster.yaml"] {
            assert_eq!(folder.json(&format!("graph {input}"))["entries"][0]["behind"], behind, "{class} {input}");
        }
        let answer = folder.ask("shop.yaml --scale deployment/edge/public=0");
        assert_eq!(list(&answer["findings"]).iter().any(|it| it["name"] == ENTRY), class == "nginx", "{answer:#}");
    }
    let (folder, line) = (
        Folder::new().with("shop.yaml", all(behind_controllers("nginx"))),
        "shop.yaml --scale deployment/kube-system/kube-dns=0",
    );
    finding(&folder.ask(line), &format!("maybe-{ENTRY}"));
    let chain = &finding(&folder.ask(&format!("{line} {REQUIRED}")), ENTRY)["entries"][0]["chain"].clone();
    assert_eq!(*chain, json!(["default/web", "kube-system/kube-dns"]));
}

#[test]
fn a_saved_import_keeps_its_policies_and_finds_one_that_shuts_out_the_controller() {
    let admitting = |namespace: &str| {
        let from = json!({ "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": namespace } } });
        let spec = json!({ "podSelector": { "matchLabels": { "app": "web" } }, "ingress": [{ "from": [from] }] });
        object("networking.k8s.io/v1", "NetworkPolicy", "default/web", spec)
    };
    let dump = all([behind_controllers("nginx"), vec![node(), admitting("edge")]].concat());
    let folder = Folder::new().with("dump.json", dump).with("new.yaml", admitting("edges"));
    assert_eq!(status(&folder.run("import dump.json --complete -o cluster.yaml")), 0);
    for input in ["dump.json --complete", "cluster.yaml"] {
        let answer = folder.ask(&format!("{input} --apply new.yaml"));
        assert_eq!(finding(&answer, "cut-call:Service/default/web")["class"], "cutCall", "{input}");
    }
    assert_eq!(status(&folder.run("import dump.json --mask -o masked.yaml")), 0);
    assert!(folder.read("masked.yaml").contains("NetworkPolicy") && !folder.read("masked.yaml").contains("\"edge\""));
}

#[test]
fn a_local_traffic_policy_needs_a_pod_on_each_node_of_its_clients() {
    let mut objects = behind_controllers("nginx");
    let (mut other, on) = (node(), |name: &str| json!({ "kubernetes.io/hostname": name }));
    other["metadata"] = json!({ "name": "two", "labels": on("two") });
    let mut local = objects[3].clone();
    local["spec"]["internalTrafficPolicy"] = "Local".into();
    objects[0]["spec"]["template"]["spec"]["nodeSelector"] = on("two");
    for (node_of_db, is_cut) in [("one", true), ("two", false)] {
        objects[2]["spec"]["template"]["spec"]["nodeName"] = node_of_db.into();
        let dump = all([objects.clone(), vec![node(), other.clone()]].concat());
        let folder = Folder::new().with("dump.json", dump).with("new.yaml", &local);
        let answer = folder.ask(&format!("dump.json --complete --apply new.yaml {REQUIRED}"));
        assert_eq!((has_news_of_calls(&answer), answer["verdict"] == "harm"), (is_cut, is_cut), "{answer:#}");
    }
    // A load balancer needs time to notice that a node has lost its pod.
    let mut web = [objects[0].clone(), objects[1].clone()];
    web[0]["spec"]["template"]["spec"]["nodeSelector"].take();
    (web[0]["spec"]["replicas"], web[1]["spec"]["type"]) = (3.into(), "LoadBalancer".into());
    let stated = r#"--set networking.loadBalancers=[{"service":"web"}]"#;
    for (policy, more, verdict) in [("Cluster", "", "noHarmFound"), ("Local", "", "unsure"), ("Local", stated, "harm")]
    {
        web[1]["spec"]["externalTrafficPolicy"] = policy.into();
        let answer = Folder::new()
            .with("shop.yaml", all(web.to_vec()))
            .ask(&format!("shop.yaml --scale deployment/web=2 {more}"));
        assert_eq!(answer["verdict"], verdict, "{answer:#}");
        assert_eq!(answer["findings"].to_string().contains("externalTrafficPolicy Local"), policy == "Local");
    }
}

#[test]
fn a_run_says_that_its_requests_make_no_inferred_call() {
    let line = r#"check shop.yaml --set traffic=[{"service":"frontend","rate":5}]"#;
    let names_them = |more: &str| printed(&Folder::new().run(&format!("{line} {more}"))).contains("16 calls");
    assert_eq!([names_them(""), names_them(REQUIRED)], [true, false]);
}

#[test]
fn an_ingress_that_has_moved_no_longer_needs_its_controller() {
    let moved = behind_controllers("alb").pop().unwrap();
    let folder = Folder::new().with("shop.yaml", all(behind_controllers("nginx"))).with("new.yaml", moved);
    for end in ["--scale deployment/edge/public=0", "--delete deployment/edge/public"] {
        assert!(!has_news_of_calls(&folder.ask(&format!("shop.yaml --apply new.yaml {end}"))), "{end}");
        assert!(has_news_of_calls(&folder.ask(&format!("shop.yaml {end}"))), "{end}");
    }
}

#[test]
fn an_ingress_without_a_class_has_the_default_one_or_any() {
    let class = |name: &str, controller: &str| {
        let mut class =
            object("networking.k8s.io/v1", "IngressClass", &format!("/{name}"), json!({ "controller": controller }));
        class["metadata"] =
            json!({ "name": name, "annotations": { "ingressclass.kubernetes.io/is-default-class": "true" } });
        vec![class]
    };
    for (default, behind) in [
        (Vec::new(), json!(["service/edge/inner", "service/edge/public"])),
        (class("users", "k8s.io/ingress-nginx"), json!(["service/edge/public"])),
        (class("alb", "ingress.k8s.aws/alb"), Value::Null),
    ] {
        let mut objects = [behind_controllers(""), vec![node()]].concat();
        objects[10]["spec"].as_object_mut().unwrap().remove("ingressClassName");
        let folder = Folder::new().with("dump.json", all([objects, default].concat()));
        assert_eq!(folder.json("graph dump.json")["entries"][0]["behind"], behind);
    }
}

#[test]
fn a_policy_that_denies_all_hides_no_failed_test_requests() {
    let mut web = behind_controllers("nginx")[..2].to_vec();
    web[0]["spec"]["replicas"] = 3.into();
    let closed = object("networking.k8s.io/v1", "NetworkPolicy", "default/closed", json!({ "podSelector": {} }));
    for policies in [Vec::new(), vec![closed]] {
        let answer =
            Folder::new().with("shop.yaml", all([web.clone(), policies].concat())).ask("shop.yaml --lose zone/a");
        assert_eq!(finding(&answer, "failed-requests:Service/default/web")["class"], "failedRequests");
    }
}
