//! An imported scenario has no free text of its cluster, and with `--mask` none of its names.

use std::fs;

use clustersim_import::{Cluster, Options};
use clustersim_objects::Object;
use serde_json::{Value, json};

use super::{SHOP, assert_steady, at, items, list, named, of_text, pods, recorded, start, text};
use crate::program::status;
use crate::runs::for_each;
use crate::whatif::{ask, sim_line};

/// Changes the containers of all pods and templates.
fn in_containers(all: &mut [Value], change: impl Fn(&mut Value)) {
    for item in all {
        for at in ["/spec/containers/0", "/spec/template/spec/containers/0"] {
            item.pointer_mut(at).into_iter().for_each(&change);
        }
    }
}

#[test]
fn free_text_is_left_out_wherever_it_is() {
    assert!(!text(&recorded("credentials.yaml", &Options::default())).contains("ZQ"));
    let mut all = items(SHOP);
    in_containers(&mut all, |container| {
        (container["command"], container["args"]) = (json!(["ZQ"]), json!(["--plain", "ZQ", 4711]));
        container["livenessProbe"] = json!({ "exec": { "command": ["check", "ZQ"] } });
        container["securityContext"]["windowsOptions"] = json!({ "gmsaCredentialSpec": "ZQ" });
        container["lifecycle"] = json!({
            "preStop": { "exec": { "command": ["/bin/sh", "-c", "sleep 7 && stop ZQ", "ZQ"] } },
            "postStart": { "httpGet": { "port": 80, "path": "/ZQ", "httpHeaders": [{ "name": "a", "value": "ZQ" }] } },
        });
    });
    for (name, env) in [("web", json!({ "A": "ZQ" })), ("api", json!(["A=ZQ"])), ("db", json!("A=ZQ"))] {
        named(&mut all, "Pod", name)["spec"]["containers"][0]["env"] = env;
    }
    for item in &mut all {
        (item["metadata"]["annotations"]["a"], item["metadata"]["annotations"]["checksum/b"]) =
            (json!("ZQ"), json!("ZQ"));
        item["metadata"]["labels"]["env"] = json!("kept");
        let conditions = item.pointer_mut("/status/conditions").and_then(Value::as_array_mut);
        conditions.into_iter().flatten().for_each(|condition| condition["message"] = json!("ZQ"));
    }
    let class = named(&mut all, "StorageClass", "");
    (class["parameters"], class["mountOptions"]) = (json!({ "a": "ZQ" }), json!(["ZQ"]));
    let spec = json!({ "env": { "A": "ZQ" }, "template": { "spec": { "containers": [{ "args": ["ZQ"] }] } } });
    all.push(json!({ "apiVersion": "a.example/v1", "kind": "App", "metadata": { "name": "a" }, "spec": spec }));
    let cluster = of_text(list(&all)).unwrap();
    let outputs = [text(&cluster), &cluster.warnings.concat(), &cluster.summary.concat()].concat();
    assert_eq!(["ZQ", "4711]"].map(|planted| outputs.find(planted).map(|at| &outputs[at - 80..at])), [None; 2]);
    assert_steady(&cluster, 40);
    for pod in pods(&at(&mut start(&cluster, &[]), 0)).filter(|pod| pod.meta.namespace == "shop") {
        let hook = pod.spec.containers[0].lifecycle.as_ref().and_then(|hooks| hooks.pre_stop.as_ref());
        assert!(hook.is_none_or(|hook| hook.sleep_seconds() == Some(7)) && pod.meta.label("env").unwrap() == "kept");
    }
    assert!(outputs.contains("sleep 7 <redacted>"));
}

#[test]
fn a_masked_value_that_may_have_changed_is_a_change_or_a_named_doubt() {
    let read = |name: &str| {
        let bytes = fs::read(format!("tests/whatif/cases/{name}.yaml")).unwrap();
        clustersim_manifest::parse(name, &bytes, clustersim_manifest::Syntax::Yaml).unwrap()[0].to_json()
    };
    let (container, annotation) = ("/spec/template/spec/containers/0", "service.beta.kubernetes.io/a");
    let hook = |script: &str| json!({ "preStop": { "exec": { "command": ["sh", "-c", script] } } });
    let exec = |word: &str| json!({ "exec": { "command": [word] } });
    let (same, replaced) = ("no pod is replaced", "pods replaced");
    // The field, its old and new value, whether there is a base, and parts of the answer.
    let cases = [
        ("lifecycle", hook("sleep 5; a"), hook("sleep 5; a"), false, [same, "noHarmFound"]),
        ("lifecycle", hook("sleep 5; a"), hook("sleep 50; a"), false, [replaced, replaced]),
        ("args", json!(["a"]), json!(["b"]), false, [same, "masked-commands"]),
        ("args", json!(["a"]), json!(["a"]), true, [same, "\"verdict\":\"noHarmFound"]),
        ("args", json!(["a"]), json!(["b"]), true, [replaced, "the effect of args"]),
        ("livenessProbe", exec("a"), exec("b"), false, [same, "masked-commands"]),
        (annotation, json!("a"), json!("b"), false, [same, "masked-annotations"]),
        (annotation, json!("a"), json!("b"), true, [same, "the effect of service.beta"]),
        ("a.example/b", json!("a"), json!("b"), false, [same, "masked values in shop/web"]),
    ];
    for_each(&cases, |(field, old, new, has_base, parts)| {
        let folder = tempfile::tempdir().unwrap();
        let set = |object: &mut Value, value: &Value| match field.contains('/') {
            true => object["metadata"]["annotations"][*field] = value.clone(),
            false => object.pointer_mut(container).into_iter().for_each(|it| it[*field] = value.clone()),
        };
        let write = |name: &str, value: &Value| {
            fs::write(folder.path().join(name), value.to_string()).unwrap();
            folder.path().join(name).display().to_string()
        };
        let mut dump = read("cluster");
        let is_web = |it: &&mut Value| it["spec"]["template"]["metadata"]["labels"]["app"] == "web";
        dump["items"].as_array_mut().unwrap().iter_mut().filter(is_web).for_each(|it| set(it, old));
        let [base, change] = [("old.json", old), ("new.json", new)].map(|(name, value)| {
            let mut web = read("helm-upgrade");
            web["metadata"]["labels"].take();
            set(&mut web, value);
            write(name, &web)
        });
        let (dump, scenario) = (write("dump.json", &dump), write("cluster.json", &Value::Null));
        assert_eq!(status(&sim_line("import --complete -o", &[&scenario, &dump])), 0);
        let arguments = [&scenario, "--apply", &change, "--base", &base];
        let answer = ask("--until 5m", &arguments[..if *has_base { 5 } else { 3 }]).to_string();
        assert!(parts.iter().all(|part| answer.contains(part)), "{field} {new}: {answer}");
    });
}

#[test]
fn masking_covers_every_name() {
    let mut all = items(SHOP);
    let node = named(&mut all, "Node", "");
    for label in ["zq.kubernetes.io/a", "app.kubernetes.io/zqkey", "zqkubernetes.io/a", "node-role.kubernetes.io/zq"] {
        node["metadata"]["labels"][label] = json!("ZQValue");
    }
    node["status"]["allocatable"]["zq.example/device"] = json!("1");
    node["status"]["nodeInfo"]["kubeletVersion"] = json!("v1.36.1-zq.1");
    node["status"]["conditions"].as_array_mut().unwrap().push(json!({ "type": "ZQHealthy", "status": "True" }));
    let quota = &mut named(&mut all, "ResourceQuota", "")["spec"]["hard"];
    for name in
        ["requests.zq.example/device", "count/zqs.zq.example", "zq.storageclass.storage.k8s.io/requests.storage"]
    {
        quota[name] = json!("9");
    }
    named(&mut all, "PersistentVolume", "")["spec"]["csi"] =
        json!({ "driver": "zq.example", "volumeHandle": "ZQDisk" });
    named(&mut all, "Service", "web")["metadata"]["labels"] = json!({ "zq": 1 });
    let pod = named(&mut all, "Pod", "orders-queue-0");
    pod["metadata"]["ownerReferences"][0]["apiVersion"] = json!("zq.example/v1beta1");
    pod["metadata"]["ownerReferences"][0]["kind"] = json!("ZQQueue");
    pod["spec"]["hostAliases"] = json!([{ "ip": "10.0.0.1", "hostnames": ["zq.example"] }]);
    pod["spec"]["volumes"] =
        json!([{ "name": "zq", "secret": { "secretName": "zq", "items": [{ "key": "ZQ", "path": "ZQ" }] } }]);
    pod["spec"]["containers"][0]["ports"] = json!([{ "name": "zq", "containerPort": 80 }]);
    pod["spec"]["containers"][0]["env"] = json!([{ "name": "ZQ", "value": "ZQ" }]);
    pod["spec"]["readinessGates"] = json!([{ "conditionType": "ZQHealthy" }]);
    pod["status"]["conditions"].as_array_mut().unwrap().push(json!({ "type": "ZQHealthy", "status": "True" }));
    let mut homeless = pod.clone();
    (homeless["metadata"]["name"], homeless["spec"]["nodeName"]) = (json!("zq"), json!("zq"));
    let rule = json!({ "apiGroups": ["zq.example"], "apiVersions": ["v1"], "resources": ["zqs", "pods/eviction"], "operations": ["UPDATE"] });
    all.extend([
        homeless,
        json!({ "apiVersion": "zq.example/v1", "kind": "ZQThing", "metadata": { "name": "zq" } }),
        json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": { "name": "zq" },
            "webhooks": [{ "name": "a.zq.example", "rules": [rule], "clientConfig": { "url": "https://zq" } }],
        }),
    ]);
    let folder = tempfile::tempdir().unwrap();
    let files = [("zq.json", list(&all).to_string()), ("zq.yaml", String::new()), ("zq.txt", "apiVersion: [zq".into())];
    files.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
    let import = |mask| {
        let options = Options { mask, verbose: true, ..Options::default() };
        clustersim_import::dumps(&[folder.path().display().to_string()], &options).unwrap()
    };
    let (plain, masked) = (import(false), import(true));
    let outputs = [text(&masked), &masked.warnings.join("\n"), &masked.summary.join("\n")].concat().to_lowercase();
    // An invented word may have these letters, too.
    let names = ["zq", "zqs", "zqkey", "zqvalue", "zqkubernetes", "zqhealthy", "zqdisk", "zqqueue", "zqthing", "db"];
    for word in outputs.split(|letter: char| !letter.is_alphanumeric()) {
        assert!(!names.contains(&word) && !["shop", "messagequeue", "example"].contains(&word), "{word}");
    }
    assert!(outputs.contains("pods/eviction") && !outputs.contains("unknown fields"), "{:?}", masked.warnings);
    // Masking turns the label that is a number into a text.
    assert_eq!(masked.warnings.len(), plain.warnings.len() - 1, "{:?}", masked.warnings);
    let kinds = |cluster: &Cluster| at(&mut start(cluster, &[]), 0).values().filter_map(Object::as_pod).count();
    assert_eq!(kinds(&masked), kinds(&plain));
    assert_steady(&masked, 40);
}
