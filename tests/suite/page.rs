//! The data of `report.html`, and the verbs that write it. `tests/page` drives it in a browser.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Output;

use clustersim_objects::print::look::from_base64;
use clustersim_report::page::{Curve, Interest, Item, Look, Millis, Page, Stroke, Tone};
use clustersim_report::{Report, story};
use clustersim_simulator::engine::record::Record;
use serde_json::Value;

use crate::program::isolated;
use crate::runs::{shipped, simulate};

fn page(record: &Record) -> Page {
    Page::new(&Report::new(record), Interest::default())
}

fn changed(name: &str, sets: &[&str]) -> Page {
    page(&simulate(name, 1, sets, Default::default()))
}

fn item<'p>(page: &'p Page, id: &str) -> &'p Item {
    &page.items[page.find(id).expect(id).0]
}

#[track_caller]
fn assert_answer(page: &Page, label: &str, words: &str) {
    let text = format!("{}: {}\n{}", page.answer.label, page.answer.headline, page.answer.lines.join("\n"));
    assert!(page.answer.label == label && text.contains(words), "{text}");
}

/// The JSON in the file of a page.
pub fn unpacked(file: &Path) -> String {
    let (html, mut json) = (fs::read_to_string(file).unwrap(), String::new());
    let packed = from_base64(html.split_once(r#"id="data">"#).unwrap().1.split_once('<').unwrap().0);
    flate2::read::GzDecoder::new(&packed[..]).read_to_string(&mut json).unwrap();
    json
}

#[track_caller]
fn sim_with_status(folder: &Path, line: &str, status: i32) -> Output {
    let mut command = isolated(folder.to_str().unwrap(), &line.split(' ').collect::<Vec<_>>());
    let output = command.env("BROWSER", "no-such-browser").output().unwrap();
    assert_eq!(output.status.code(), Some(status), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    output
}

#[test]
fn the_answer_names_the_harm_and_its_cause_although_all_expectations_held() {
    for (name, words) in [
        ("node-failure", "Assumed: default/web"),
        ("zone-outage", "Cause: power loss of zone c"),
        ("bad-rollout", "nginx:1.29-typo can't be pulled"),
        ("registry-outage", "also registry down"),
        ("zone-without-capacity", "also no capacity"),
        ("retry-storm", "requests to default/eager failed"),
        ("quota-rollout", "quota"),
        ("missed-cronjob", "missed 1 run"),
        ("etcd-quorum-loss", "etcd had no leader"),
        ("docker-restart-policies", "job-no did not serve"),
    ] {
        assert_answer(&page(&shipped(name, 1)), "harm", words);
    }
}

#[test]
fn only_a_run_without_any_doubt_has_no_harm() {
    let calm = simulate("node-failure", 1, &["faults=[]", "expectations=[]", "duration=2m"], Default::default());
    assert_answer(&page(&calm), "no harm found", "kept them");
    assert_answer(&page(&Record { violations: vec!["two leaders".into()], ..calm.clone() }), "unsure", "two leaders");
    let mut doubtful = Record { expectations: shipped("node-failure", 1).expectations.clone(), ..calm.clone() };
    doubtful.expectations[0].held = false;
    assert_answer(&page(&doubtful), "harm", "the expectation");
    doubtful.expectations[0].reached = false;
    assert_answer(&page(&doubtful), "unsure", "too early for 1 expectation");
    let mut partial = calm;
    partial.inventory.unsimulated.push("Rollout web".into());
    assert_answer(&page(&partial), "unsure", "Rollout web");
}

#[test]
fn a_blocked_drain_names_its_budget() {
    let budget = r#"workload[pdb/web].spec={"minAvailable": 8, "selector": {"matchLabels": {"app": "web"}}}"#;
    assert_answer(&changed("drain", &[budget]), "blocked", "the PodDisruptionBudget default/web (minAvailable 8");
}

#[test]
fn the_pods_of_a_node_without_power_are_dead_until_their_containers_start_again() {
    let page = changed("node-failure", &["faults[0].for=20s", "expectations=[]", "duration=4m"]);
    let truth = &item(&page, "node/worker-3").truths[0];
    assert_eq!((truth.from, truth.until, &*truth.text), (Millis(120_000), Some(Millis(140_000)), "powered off"));
    let of_pods: Vec<_> = page.items.iter().flat_map(|item| &item.truths).filter(|it| it.look == Look::Dead).collect();
    assert_eq!(of_pods.len(), 2);
    assert!(of_pods.iter().all(|pod| pod.from == truth.from && pod.until > truth.until));
}

#[test]
fn chains_of_causes_are_those_of_sim_explain() {
    for name in ["node-failure", "crash-loop", "registry-outage"] {
        let record = shipped(name, 1);
        let facts = page(&record).facts;
        assert!(facts.number.len() > 100);
        for (number, cause) in facts.number.iter().zip(&facts.cause) {
            let explained = story::causes(&record, &record.facts[number.0]).first().copied();
            assert_eq!(cause.map(|cause| &record.facts[cause.0]), explained, "{name}");
            assert!(cause.is_none_or(|cause| facts.number.contains(&cause)));
        }
    }
}

#[test]
fn descriptions_are_those_of_sim_describe() {
    let page = page(&shipped("node-failure", 1));
    let pod = page.items.iter().rfind(|item| item.kind == "Pod").unwrap();
    for id in ["deployment/web", "service/web", &pod.id] {
        let printed = sim_with_status(Path::new("."), &format!("describe node-failure {id} --at 10m"), 0).stdout;
        assert_eq!(item(&page, id).detail.as_ref().unwrap().describe, String::from_utf8_lossy(&printed));
    }
}

#[test]
fn an_empty_record_has_a_page() {
    assert!(page(&Record::default()).lanes.is_empty());
}

#[test]
fn a_description_hides_the_values_of_variables() {
    let env = r#"workload[deployment/web].spec.template.spec.containers[0].env=[{"name": "KEY", "value": "hunter2"}]"#;
    let json = changed("node-failure", &[env]).json();
    assert!(json.contains("<redacted>") && !json.contains("hunter2"));
}

#[test]
fn a_long_curve_keeps_its_peak() {
    let points = (0..50_000).map(|at| (Millis(at), if at == 31_337 { 99.0 } else { (at % 7) as f64 }));
    let curve = Curve::new("pods", Tone::Good, Stroke::Area, points.collect());
    assert!(curve.points.len() < 5_000 && curve.points.contains(&(Millis(31_337), 99.0)));
}

#[test]
fn the_same_seed_gives_the_same_small_page_also_from_its_saved_run() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("run/report.html"));
    sim_with_status(folder, "run node-failure --out run", 0);
    let first = fs::read(&file).unwrap();
    assert!(first.len() < 300_000);
    sim_with_status(folder, "run node-failure --out run --no-plots", 0);
    assert!(!file.exists());
    let viewed = sim_with_status(folder, "view run", 0);
    assert!(String::from_utf8_lossy(&viewed.stderr).contains("cannot start no-such-browser"));
    assert!(first == fs::read(&file).unwrap());
    sim_with_status(folder, "view run --out nowhere/page.html", 3);
    fs::write(folder.join("run/record.bin.zst"), "damaged").unwrap();
    sim_with_status(folder, "view run", 2);
}

#[test]
fn the_page_of_a_question_has_its_verdict_and_shows_nodes_only_while_they_exist() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("out/report.html"));
    fs::copy("tests/dumps/web-shop/dump.yaml.gz", folder.join("dump.yaml.gz")).unwrap();
    let question = "whatif dump.yaml.gz --seed 1 --out out --replace-nodes kubernetes.io/hostname=extra-a-h6n3r";
    sim_with_status(folder, question, 4);
    let page: Value = unpacked(&file).parse().unwrap();
    assert_eq!(page["answer"]["label"], "unsure");
    let nodes = page["items"].as_array().unwrap().iter().filter(|item| item["kind"] == "Node");
    let states: Vec<&Vec<Value>> = nodes.map(|node| node["states"].as_array().unwrap()).collect();
    assert_eq!(states.iter().filter(|states| states[0][0] != 0).count(), 1);
    assert_eq!(states.iter().filter(|states| states.last().unwrap()[1] == Look::Absent as u8).count(), 1);
    sim_with_status(folder, "view out --no-open --out first.html", 0);
    sim_with_status(folder, question, 4);
    assert!(fs::read(folder.join("first.html")).unwrap() == fs::read(&file).unwrap());
    sim_with_status(folder, &format!("{question} --no-plots"), 4);
    assert!(!file.exists());
}

#[test]
fn every_released_run_has_a_page() {
    for release in ["0.1.0", "0.2.0", "0.6.0"] {
        for run in fs::read_dir(format!("tests/released/{release}/runs")).unwrap() {
            let record = clustersim_report::read(&run.unwrap().path().join("record.bin.zst")).unwrap();
            assert!(page(&record).answer.tone != Tone::Good || record.held());
        }
    }
}

#[test]
fn the_page_of_a_dump_has_none_of_its_credentials() {
    let folder = tempfile::tempdir().unwrap();
    let line = [
        "whatif",
        "tests/dumps/credentials.yaml",
        "--drain=node-0",
        "--seed=1",
        "--out",
        folder.path().to_str().unwrap(),
    ];
    isolated(".", &line).output().unwrap();
    let json = unpacked(&folder.path().join("report.html"));
    assert!(json.contains("<redacted>"));
    assert_eq!(json.find("ZQ").map(|at| &json[at - 100..at + 20]), None);
}

#[test]
fn a_loss_that_no_component_can_report_is_harm() {
    let fault = r#"faults=[{"at": "1m", "pause": ["etcd-1", "etcd-2", "etcd-3"]}]"#;
    let page = changed("node-failure", &[fault, "traffic=[]", "expectations=[]", "duration=2m"]);
    assert_answer(&page, "harm", "Cause: pause of etcd-1, etcd-2, etcd-3");
}

#[test]
fn the_answer_begins_with_failed_requests_and_not_with_the_drain_that_ends_them() {
    let answer = page(&shipped("slow-node", 1)).answer;
    assert!(answer.headline.contains("requests to default/web failed"), "{}", answer.headline);
    assert!(answer.lines[0].contains("slow link"), "{:?}", answer.lines);
}

#[test]
fn a_pod_that_outlasts_its_spot_machine_is_dead() {
    let page = page(&shipped("spot-interruption", 1));
    let dead = page.items.iter().flat_map(|item| &item.truths).filter(|it| it.look == Look::Dead);
    assert_eq!(dead.map(|it| it.from).min(), Some(Millis(180_000)));
}

#[test]
fn the_page_of_a_consolidation_has_its_saving_and_is_not_replaced_by_an_earlier_run() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy("tests/dumps/eks-karpenter.yaml.gz", folder.path().join("dump.yaml.gz")).unwrap();
    sim_with_status(folder.path(), "run node-failure --no-plots --out run", 0);
    sim_with_status(folder.path(), "whatif dump.yaml.gz --complete --consolidate --seed 1 --out run", 1);
    sim_with_status(folder.path(), "view run --no-open", 0);
    let json = unpacked(&folder.path().join("run/report.html"));
    assert!(json.contains("Nodes: saves $") && json.contains("Staying"));
}

#[test]
fn a_refused_template_is_not_quoted() {
    let container = r#"{"name":"a","image":"x:1","env":[{"name":"PASSWORD","value":"hunter2"}]}"#;
    let spec = format!(r#"{{"template":{{"spec":{{"restartPolicy":"Never","containers":[{container}]}}}}}}"#);
    let job = format!(
        r#"workload[0]={{"manifest":{{"apiVersion":"batch/v1","kind":"Job","metadata":{{"name":"j"}},"spec":{spec}}}}}"#
    );
    let step = r#"steps=[{"at":"40s","setImage":{"workload":"j","image":"x:2"}}]"#;
    let json = changed(
        "node-failure",
        &[&job, step, "faults=[]", "expectations=[]", "traffic=[]", "behaviours={}", "duration=50s"],
    )
    .json();
    assert!(json.contains("spec.template: Invalid value: <redacted>: field is immutable") && !json.contains("hunter2"));
}

#[test]
fn a_question_without_plots_and_a_duration_without_its_faults_get_one_message_each() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy("tests/whatif/fragile.yaml", folder.path().join("app.yaml")).unwrap();
    sim_with_status(folder.path(), "whatif app.yaml --restart deployment/api --seed 1 --no-plots --out out", 0);
    for (line, words) in [
        ("view out --no-open", "without --no-plots"),
        ("run random-failures --set duration=24h --no-output", "27 faults begin after the end of the run; to leave"),
    ] {
        let error = String::from_utf8(sim_with_status(folder.path(), line, 2).stderr).unwrap();
        assert!(error.lines().count() == 1 && error.contains(words), "{error}");
    }
}
