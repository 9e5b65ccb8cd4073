//! No remedy endangers data, and no patch does damage in the hands of a user. The tests try every
//! row of the table on drawn variants of the manifests in `every-kind.yaml`.

use std::fs;

use clustersim_base::SortedMap;
use clustersim_clients::operator::apply::merged;
use clustersim_fields::{Schema, patch};
use clustersim_manifest::Syntax;
use clustersim_objects::Object;
use clustersim_objects::intake::Intake;
use clustersim_whatif::advice::site::Site;
use serde_json::{Value, json};

use crate::advise::{EVERY_KIND, all_knobs};
use crate::convergence::generator::Dice;
use crate::runs::{self, effort, for_seeds, seeds};

/// The values of `--set` for other ways in which users write the same objects.
fn variant(seed: u64) -> Vec<String> {
    let mut dice = Dice::new(seed, "patches");
    let strategy = dice.pick(&[
        json!({ "type": "Recreate" }),
        json!({ "rollingUpdate": { "maxSurge": 0 } }),
        json!({ "rollingUpdate": { "maxSurge": 0, "maxUnavailable": 1 } }),
        json!({ "rollingUpdate": { "maxUnavailable": 0 } }),
        json!({}),
    ]);
    let mut budget = dice.pick(&[
        json!({ "minAvailable": 3 }),
        json!({ "minAvailable": "80%" }),
        json!({ "minAvailable": "100%" }),
        json!({ "maxUnavailable": 0 }),
    ]);
    budget["selector"] = json!({ "matchLabels": { "app": dice.pick(&["db", "web"]) } });
    let hook = dice.pick(&[json!({ "sleep": { "seconds": 2 } }), json!({ "exec": { "command": ["sleep", "2"] } })]);
    let resources = dice.pick(&[json!({ "limits": { "memory": "1Gi" } }), json!({ "requests": { "memory": "1Gi" } })]);
    let web = "workload[deployment/web].spec";
    vec![
        format!("{web}.replicas={}", dice.pick(&[1, 3])),
        format!("{web}.strategy={strategy}"),
        format!("{web}.template.spec.containers[main].image={}", dice.pick(&["app:1", "redis:7"])),
        format!("{web}.template.spec.containers[main].lifecycle.preStop={hook}"),
        format!("{web}.template.spec.containers[proxy].resources={resources}"),
        format!("workload[statefulset/db].spec.replicas={}", dice.pick(&[1, 3])),
        format!("workload[poddisruptionbudget/of-db].spec={budget}"),
    ]
}

/// One document of a patch, as it is printed.
struct Offer {
    text: String,
    document: Value,
    /// The user's manifest of the object.
    original: Option<Value>,
}

impl Offer {
    fn command(&self) -> &str {
        let commands = Vec::from_iter(self.text.lines().filter(|line| line.starts_with("# kubectl ")));
        assert_eq!(commands.len(), 1, "{}", self.text);
        &commands[0][2..]
    }

    fn is_for_the_cluster(&self) -> bool {
        self.command().contains("--context NAME")
    }
}

fn load(seed: u64) -> clustersim_scenario::Loaded {
    runs::load(EVERY_KIND, &Vec::from_iter(variant(seed).iter().map(String::as_str)))
}

fn offers(seed: u64) -> Vec<Offer> {
    let (sites, knobs) = all_knobs(&load(seed));
    let mut offers = Vec::new();
    for change in knobs.iter().flat_map(|knob| &knob.changes) {
        for text in change.patch(&sites).split("---\n").filter(|text| !text.is_empty()) {
            let document = clustersim_manifest::parse("patch", text.as_bytes(), Syntax::Yaml).unwrap()[0].to_json();
            let is_it =
                |it: &&Value| it["kind"] == document["kind"] && it["metadata"]["name"] == document["metadata"]["name"];
            let original = sites.iter().map(Site::json).find(is_it).cloned();
            offers.push(Offer { text: text.to_owned(), document, original });
        }
    }
    assert!(offers.len() > 200, "{}", offers.len());
    offers
}

#[test]
fn each_patch_names_its_object_and_command_and_is_no_manifest_and_survives_a_deployment() {
    for_seeds(effort(4, 24), |seed| {
        for offer in offers(seed) {
            let Offer { text, document, original } = &offer;
            let heading = text.lines().next().unwrap();
            for part in [&document["kind"], &document["metadata"]["name"]] {
                assert!(heading.contains(part.as_str().unwrap()), "seed {seed}: {text}");
            }
            assert_eq!(document.get("apiVersion").is_some(), original.is_none(), "seed {seed}: {text}");
            let Some(original) = original.as_ref().filter(|_| offer.is_for_the_cluster()) else { continue };

            let manifest = Object::from_json(original.clone()).unwrap();
            let mut stored = manifest.clone();
            stored.set_all_defaults();
            let mut live = stored.to_json();
            let quoted = offer.command().split_once("--patch ").unwrap().1;
            let fields: Value = serde_json::from_str(quoted.trim_matches('\'')).unwrap();
            match Schema::of_kind(manifest.kind().api_version(), manifest.kind().name()) {
                Some(schema) => patch::strategic(schema, &mut live, &fields).unwrap(),
                None => patch::merge(&mut live, &fields),
            }
            let accept = |document| Intake::new(manifest.kind(), None, Default::default()).accept(document);
            let known = accept(manifest.to_json()).violations;
            let patched = accept(live);
            assert_eq!(patched.violations, known, "seed {seed}: the patch is refused: {text}");
            let deployed = accept(merged(&manifest, Some(&manifest), &patched.object.unwrap()).to_json());
            assert_eq!(deployed.violations, known, "seed {seed}: the next deployment fails: {text}");
        }
    });
}

#[test]
fn no_remedy_adds_a_replica_to_a_store_or_swaps_the_field_of_a_budget() {
    for_seeds(effort(4, 24), |seed| {
        let settings = variant(seed).join(" ");
        let has_store = settings.contains("redis");
        let (sites, knobs) = all_knobs(&load(seed));
        let mut adds_replicas = false;
        for change in knobs.iter().flat_map(|knob| &knob.changes) {
            for setting in change.settings(&sites) {
                let is_for_web = setting.starts_with("workload[deployment/web]");
                if setting.contains("].spec.replicas=") {
                    assert!(is_for_web && !has_store, "seed {seed}: {setting}");
                    let is_alone = settings.contains("web].spec.replicas=1");
                    assert_eq!(change.what.starts_with("if the program can run twice"), is_alone, "{}", change.what);
                    adds_replicas = true;
                }
                if is_for_web && has_store && setting.contains("].spec.template.") {
                    assert!(change.what.starts_with("if "), "seed {seed}: {}", change.what);
                }
                for field in ["minAvailable", "maxUnavailable"] {
                    let sets_it = setting.starts_with(&format!("workload[poddisruptionbudget/of-db].spec.{field}="));
                    let budget = settings.split_once("of-db").unwrap().1;
                    assert!(!sets_it || budget.contains(field), "seed {seed}: {setting}");
                }
            }
        }
        assert_eq!(adds_replicas, !has_store, "seed {seed}");
    });
}

/// The paths of the fields that a patch sets.
fn shape(value: &Value) -> String {
    match value {
        Value::Object(fields) => fields.iter().map(|(name, field)| format!("{name}({})", shape(field))).collect(),
        Value::Array(items) => items.iter().map(shape).collect(),
        Value::Null => "null".to_owned(),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => String::new(),
    }
}

#[test]
#[ignore = "renderers: needs SIM_KUBECTL and SIM_RENDERERS"]
fn kubectl_and_helm_agree_that_each_patch_is_safe() {
    // The same fields of a pod template behave alike in each kind of workload.
    let mut different = SortedMap::new();
    for offer in seeds(3).into_iter().flat_map(offers) {
        let Some(original) = offer.original.as_ref().filter(|it| it["kind"] != "NodePool") else { continue };
        let spec = &offer.document["spec"];
        let fields = spec.pointer("/jobTemplate/spec/template").or(spec.get("template")).unwrap_or(&offer.document);
        let strategy = spec.get("strategy").map(|_| original["spec"]["strategy"].to_string());
        different.entry((shape(fields), strategy, offer.is_for_the_cluster())).or_insert(offer);
    }
    let folder = tempfile::tempdir().unwrap();
    for (number, offer) in different.values().enumerate() {
        let case = folder.path().join(number.to_string());
        fs::create_dir_all(case.join("templates")).unwrap();
        fs::write(
            case.join("templates/original.yaml"),
            clustersim_manifest::kubectl_yaml::document(offer.original.as_ref().unwrap()),
        )
        .unwrap();
        fs::write(case.join("Chart.yaml"), "apiVersion: v2\nname: case\nversion: 1.0.0\n").unwrap();
        fs::write(case.join("patch.yaml"), &offer.text).unwrap();
    }
    crate::serve::programs::passes(
        &["--skip-waits"],
        &["bash", "tests/serve/patches.sh", folder.path().to_str().unwrap()],
    );
}
