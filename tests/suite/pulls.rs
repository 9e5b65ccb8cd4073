//! `sim whatif` on pull requests: removals, assumptions that the inputs contradict, the names of
//! findings, and what `--accept` covers.

use std::fs;
use std::path::Path;

use clustersim_manifest::Syntax;
use serde_json::{Value, json};

use crate::program::{complaints, printed, status};
use crate::runs::{effort, for_each, sample};
use crate::whatif::{ask, list, sim_line};

const CLUSTER: &str = "pulls/argo.json --complete";

fn read(name: &str) -> Vec<Value> {
    let text = fs::read(Path::new("tests/whatif/pulls").join(name)).unwrap();
    clustersim_manifest::parse(name, &text, Syntax::of(name, &text)).unwrap().iter().map(|it| it.to_json()).collect()
}

fn write(folder: &Path, name: &str, objects: &[Value]) -> String {
    fs::write(folder.join(name), json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string()).unwrap();
    folder.join(name).display().to_string()
}

/// The arguments for a pull request in `pulls/given`.
fn given(name: &str) -> String {
    format!("--base pulls/given/{name}.old.yaml --apply pulls/given/{name}.new.yaml --until 4m")
}

/// The names of the findings that count for the verdict.
fn names(answer: &Value) -> Vec<&str> {
    list(&answer["findings"]).iter().filter(|it| it["class"] != "dip").map(|it| it["name"].as_str().unwrap()).collect()
}

/// Applies the edits of a case, in the order of their keys. `breaking.yaml` describes them.
fn edited(mut objects: Vec<Value>, edits: &Value) -> Vec<Value> {
    let mut edits: Vec<(&String, &Value)> = edits.as_object().into_iter().flatten().collect();
    edits.sort_by_key(|(key, _)| *key);
    for (key, value) in edits {
        let (object, path) = key.split_once(' ').unwrap_or((key, ""));
        let (kind, name) = object.split_once('/').unwrap();
        let place = objects.iter().position(|it| it["kind"] == kind && it["metadata"]["name"] == name);
        if path.is_empty() && value.is_null() {
            objects.remove(place.unwrap());
        } else if path.is_empty() {
            let mut new = value.clone();
            (new["kind"], new["metadata"]["name"]) = (kind.into(), name.into());
            new["metadata"]["namespace"] = "shop".into();
            objects.push(new);
        } else {
            let path = format!("/{path}").replace("/container/", "/pod/containers/0/");
            let path = path.replace("/pod/", "/spec/template/spec/");
            let (outer, last) = path.rsplit_once('/').unwrap();
            match (objects[place.unwrap()].pointer_mut(outer).unwrap(), last.replace("~1", "/")) {
                (Value::Array(items), last) if last == "-" => items.push(value.clone()),
                (Value::Array(items), last) if value.is_null() => drop(items.remove(last.parse().unwrap())),
                (Value::Array(items), last) => items[last.parse::<usize>().unwrap()] = value.clone(),
                (Value::Object(fields), last) if value.is_null() => drop(fields.remove(&last)),
                (other, last) => other[last] = value.clone(),
            }
        }
    }
    objects
}

/// `cluster` may have options.
fn ask_case(case: &Value, cluster: &str) -> Value {
    let (folder, old) = (tempfile::tempdir().unwrap(), edited(read("repository.yaml"), &case["both"]));
    let new = write(folder.path(), "new.json", &edited(old.clone(), &case["set"]));
    let until = if cluster.contains("--until") { "" } else { "--until 4m" };
    let line = format!("{cluster} {until} {}", case["ask"].as_str().unwrap_or_default());
    ask(&line, &["--base", &write(folder.path(), "old.json", &old), "--apply", &new])
}

/// Runs a check on a sample of all cases. It returns what is wrong.
fn check_all(one_in: usize, check: impl Fn(&Value) -> Option<String> + Sync) {
    let cases = ["breaking.yaml", "harmless.yaml"].map(|file| list(&read(file)[0]).to_vec()).concat();
    let wrong = for_each(&Vec::from_iter(cases.iter().step_by(one_in)), |case| {
        check(case).map(|why| format!("{case}\n{why}\n"))
    });
    let wrong: String = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn a_dump_and_its_saved_import_give_the_same_verdict() {
    compare_with_saved_import(effort(68, 17));
}

#[test]
fn no_harm_holds_with_other_numbers_of_nodes_and_start_up_times() {
    vary_assumptions(effort(39, 13));
}

#[test]
#[ignore = "answers: takes minutes"]
fn no_verdict_of_a_pull_request_depends_on_saving_or_on_assumptions() {
    compare_with_saved_import(1);
    vary_assumptions(1);
}

fn compare_with_saved_import(one_in: usize) {
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("saved.yaml").display().to_string();
    assert_eq!(status(&sim_line(&format!("import {CLUSTER} -o {saved}"), &[])), 0);
    check_all(one_in, |case| {
        let [of_dump, of_saved] = [CLUSTER, &saved].map(|cluster| ask_case(case, cluster));
        (of_dump["verdict"] != of_saved["verdict"]).then(|| format!("{:?} {:?}", names(&of_dump), names(&of_saved)))
    });
}

fn vary_assumptions(one_in: usize) {
    let slow =
        ["web", "api", "worker", "db", "cache"].map(|it| format!("--set behaviours.{it}.readyAfter=20s")).join(" ");
    // PostgreSQL and Redis fail the HTTP probes of these two. A behaviour lets them start.
    let healthy = "--set behaviours.db.readyAfter=1s --set behaviours.cache.readyAfter=1s";
    check_all(one_in, |case| {
        if ask_case(case, healthy)["verdict"] != "noHarmFound" {
            return None;
        }
        ["--nodes 4 --node-size cpu=16,memory=64Gi", "--nodes 9", &slow].iter().find_map(|other| {
            let answer = ask_case(case, &format!("--until 10m {healthy} {other}"));
            (answer["verdict"] != "noHarmFound").then(|| format!("{other}: {:?}", names(&answer)))
        })
    });
}

fn check_cases(file: &str) {
    let cases = read(file).remove(0);
    let cases = sample(list(&cases), 12);
    let wrong = for_each(&cases, |case| {
        let answer = ask_case(case, CLUSTER);
        let (names, text) = (names(&answer), answer.to_string());
        let is_found =
            case["finds"].as_str().map_or(names.is_empty(), |it| names.iter().any(|name| name.starts_with(it)));
        let is_said = list(&case["says"]).iter().all(|it| text.contains(it.as_str().unwrap()));
        if is_found && is_said && !text.contains("planted") { String::new() } else { format!("{case}\n{answer}\n\n") }
    });
    assert!(wrong.len() > 5 && wrong.concat().is_empty(), "{}", wrong.concat());
}

#[test]
fn breaking_pull_requests_are_found_and_harmless_ones_pass() {
    check_cases("breaking.yaml");
    check_cases("harmless.yaml");
}

#[test]
fn the_given_pull_requests_get_their_findings() {
    // The verdict, the name of the first finding, and a fact in the answer.
    let cases = [
        ("removed-files", "unsure", "still-needed:ConfigMap/shop/api", "removed:Ingress/shop/web"),
        ("removed-deployment", "unsure", "removed:Deployment/shop/api", "Argo CD"),
        ("hpa-max", "harm", "overload:Deployment/shop/web", "8 pods at 68 %"),
        ("claims-deleted", "harm", "lost-data:PersistentVolumeClaim/data/data-db-2", "policy Delete"),
        ("replicas-meet-budget", "harm", "blocked-drains:PodDisruptionBudget/shop/api", "allows no eviction"),
        ("policy-label", "unsure", "selection:NetworkPolicy/data/db", "db-client"),
        ("ingress-class", "unsure", "broken-reference:IngressClass/ngnix", "class nginx"),
        ("env-service", "unsure", "setting.DB_HOST:Deployment/shop/api", "named a Service"),
        ("env-heap", "noHarmFound", "", "shop/api (JAVA_TOOL_OPTIONS)"),
        ("env-placeholder", "unsure", "setting.DB_HOST:Deployment/shop/api", "template"),
        ("config-json", "unsure", "setting.config.json:ConfigMap/shop/api", "valid JSON"),
        ("cloud-role", "unsure", "annotation.eks.amazonaws.com/role-arn:ServiceAccount/shop/api", ""),
        ("cron-never", "harm", "schedule:CronJob/data/backup", "no next time"),
        ("cron-deadline", "harm", "deadline:CronJob/data/backup", "took 20 min"),
        ("recreate", "harm", "own-outage:Deployment/data/cache", "Recreate"),
        ("tight-budget", "harm", "own-outage:Deployment/shop/web", "asks no PodDisruptionBudget"),
        ("chart-label", "noHarmFound", "", "Role shop/api changed"),
        ("monitor", "unsure", "custom-resource:ServiceMonitor/shop/api", ""),
        ("new-app", "noHarmFound", "", "nothing depends on it yet"),
    ];
    for_each(&sample(&cases, 3), |(case, verdict, name, fact)| {
        let answer = ask(&format!("{CLUSTER} {}", given(case)), &[]);
        assert_eq!((answer["verdict"].as_str().unwrap(), *names(&answer).first().unwrap_or(&"")), (*verdict, *name));
        assert!(answer.to_string().contains(fact), "{answer:#}");
        assert!(name.is_empty() || answer["findings"][0]["accept"] == *name, "{answer:#}");
    });
}

#[test]
fn a_removal_is_unsure_whatever_tracks_the_object_unless_pruning_is_stated() {
    let (folder, mut objects) = (tempfile::tempdir().unwrap(), list(&read("argo.json")[0]["items"]).to_vec());
    objects.iter_mut().for_each(|object| object["metadata"]["annotations"] = json!({}));
    let (plain, change) = (write(folder.path(), "plain.json", &objects), given("removed-deployment"));
    let old = "pulls/given/removed-deployment.old.yaml";
    let without_base = format!("{old} --apply pulls/given/removed-deployment.new.yaml");
    for line in [format!("{plain} --complete {change}"), format!("{old} {change}"), without_base] {
        assert_eq!(names(&ask(&line, &[])), ["removed:Deployment/shop/api"], "{line}");
    }
    assert_eq!(ask(&format!("{plain} --complete {change} --prune"), &[])["verdict"], "harm");
    let kept = ask(&format!("{plain} --complete {change} --no-prune"), &[]);
    assert!(names(&kept).is_empty() && kept.to_string().contains("nothing prunes Deployment shop/api"), "{kept:#}");
    let blind = sim_line(&format!("whatif {CLUSTER} --prune --apply {old}"), &[]);
    assert!(status(&blind) == 2 && complaints(&blind).contains("--base"), "{blind:?}");
}

#[test]
fn a_name_accepts_one_risk_about_one_kind() {
    let cases = [
        ("monitor", "program:*", true),
        ("monitor", "program:ServiceMonitor", true),
        ("monitor", "program:ServiceAccount", false),
        ("cloud-role", "program:*", false),
        ("env-service", "program:*", false),
        ("removed-deployment", "program:*", false),
        ("monitor", "custom-resource:ServiceMonitor", true),
        ("monitor", "custom-resource:servicemonitor/sh*/*i", true),
        ("monitor", "custom-resource:ServiceMonitor/shop/ap", false),
        ("monitor", "custom-resource:PodMonitor", false),
        ("monitor", "removed:ServiceMonitor", false),
        ("removed-deployment", "custom-resource:*", false),
        ("removed-deployment", "removed:Deployment", true),
        ("cloud-role", "annotation.eks.amazonaws.com/*:ServiceAccount", true),
        ("cloud-role", "annotation.iam.gke.io/*:ServiceAccount", false),
        ("recreate", "own-outage:Deployment/data/cache", true),
        ("tight-budget", "own-outage:*", true),
    ];
    for_each(&cases, |(case, name, passes)| {
        let answer = ask(&format!("{CLUSTER} {}", given(case)), &["--accept", name]);
        assert_eq!(
            (answer["verdict"] == "noHarmFound", answer["accepted"][0]["by"] == *name),
            (*passes, *passes),
            "{name}"
        );
    });
    let all = sim_line(&format!("whatif {CLUSTER} {} --accept *:Deployment", given("monitor")), &[]);
    assert!(status(&all) == 2 && complaints(&all).contains("begins with one risk"), "{all:?}");
}

#[test]
fn a_name_without_a_known_risk_is_refused() {
    for (name, words) in [
        ("own-outge:Deployment/default/web", "did you mean \"own-outage:Deployment/default/web\""),
        ("own-outage", "did you mean \"own-outage:*\""),
        ("default/web", "expected RISK:KIND"),
        ("args", "expected RISK:KIND"),
    ] {
        let output = sim_line("whatif small.yaml --restart deploy/web --no-output --accept", &[name]);
        assert!(status(&output) == 2 && complaints(&output).contains(words), "{}", complaints(&output));
    }
}

#[test]
fn a_file_gives_reasons_and_its_unmatched_entries_are_reported_in_all_outputs() {
    let folder = tempfile::tempdir().unwrap();
    let report = folder.path().join("report.md").display().to_string();
    let line = format!("{CLUSTER} {} --accept-file pulls/accepted.yaml", given("recreate"));
    let answer = ask(&line, &[]);
    assert_eq!(answer, ask(&line, &[]));
    assert_eq!(answer["accepted"][0]["reason"], "Clients of the cache fall back to the database.");
    assert_eq!(answer["unmatched"], json!(["custom-resource:ServiceMonitor (pulls/accepted.yaml:5)"]));
    let output = sim_line(&format!("whatif --seed 1 --no-output {line} --markdown"), &[&report]);
    for text in [printed(&output), &fs::read_to_string(report).unwrap()] {
        assert!(status(&output) == 0 && text.contains("fall back") && text.contains("ServiceMonitor"), "{text}");
    }
}

#[test]
fn a_wrong_file_of_accepted_findings_is_refused_with_its_places() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("a.yaml");
    for (text, words) in [
        ("accepted:\n- name: removed:Role\n", "a.yaml:2:3: accepted[0]: has no reason"),
        ("accepted:\n- {name: \"remved:Role\", reason: a}\n", "did you mean \"removed:Role\""),
        ("accepted:\n- {name: shop/api, reason: a}\n", "a.yaml:2:10: accepted[0].name"),
        ("accepted:\n- {name: \"*:*\", reason: a}\n", "is not the name of a finding"),
        ("acepted: []\n", "did you mean \"accepted\""),
        ("version: 2\n", "version: is not known"),
        ("- a\n", "is a list"),
    ] {
        fs::write(&file, text).unwrap();
        let output = sim_line("whatif small.yaml --restart deploy/web --accept-file", &[file.to_str().unwrap()]);
        assert!(status(&output) == 2 && complaints(&output).contains(words), "{}", complaints(&output));
    }
}

#[test]
fn test_requests_to_a_lost_node_come_with_advice_that_works() {
    let line = "../answers/two-replicas.yaml --lose node/worker-2 --until 8m";
    assert!(ask(line, &[])["findings"][0]["instead"].to_string().contains("--max-failed 100%"));
    assert_eq!(ask(line, &["--max-failed", "100%"])["verdict"], "noHarmFound");
}
