//! `sim whatif`: changes of nodes, bad images, plain manifests and `--each`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::program::{SIM, complaints, printed, sim, status};

const CONTAINER: &str = "workload[0].manifest.spec.template.spec.containers[0]";
const SHOP: &str = "../dumps/web-shop/dump.yaml.gz --complete --until 3m";

fn whatif(line: &str) -> Output {
    sim(Path::new("tests/whatif"), &format!("whatif --seed 1 {line}").split_whitespace().collect::<Vec<_>>())
}

/// The answer as JSON. The exit status must agree with its verdict.
fn ask(line: &str) -> Value {
    let output = whatif(&format!("--json --no-output {line}"));
    let answer: Value = serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{}", complaints(&output)));
    let statuses = json!({ "noHarmFound": 0, "harm": 1, "blocked": 1, "unsure": 4 });
    assert_eq!(statuses[answer["verdict"].as_str().unwrap()], status(&output), "{line}");
    answer
}

/// Asks, and checks the verdict and some words of the answer.
#[track_caller]
fn expect(line: &str, verdict: &str, words: &[&str]) -> Value {
    let answer = ask(line);
    assert!(answer["verdict"] == verdict && words.iter().all(|it| answer.to_string().contains(it)), "{answer:#}");
    answer
}

#[test]
fn plain_manifests_get_the_cluster_of_sim_run() {
    expect("plain.yaml --drain worker-1", "noHarmFound", &["3 nodes with 8 CPUs and 16Gi"]);
    let stated = "plain.yaml --nodes 3 --until 1m --drain worker-1";
    expect(stated, "harm", &["stays at 4 of 6 pods", "3 nodes with 4 CPUs and 16Gi"]);
    expect("plain.yaml --node-size cpu=8 -n shop --drain worker-1", "noHarmFound", &["shop/web", "8 CPUs"]);
    let piped = Command::new(SIM)
        .args(["whatif", "-", "--nodes=4", "--drain=worker-1", "--seed=1", "--no-output"])
        .stdin(fs::File::open("tests/whatif/plain.yaml").unwrap())
        .output();
    assert_eq!(piped.as_ref().map(status).unwrap(), 0, "{piped:?}");
}

#[test]
fn unread_manifests_and_dumps_without_nodes_do_not_pass() {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("more")).unwrap();
    for name in ["app.yaml", "more/app.yaml"] {
        fs::copy("tests/whatif/plain.yaml", folder.path().join(name)).unwrap();
    }
    expect(&format!("{} --nodes 4 --drain worker-1", folder.path().display()), "unsure", &["are not read"]);
    let dump = fs::read_to_string("tests/whatif/tiny-dump.yaml").unwrap();
    let pods = &dump[dump.find("  - apiVersion: v1\n    kind: Pod").unwrap()..];
    fs::write(folder.path().join("pods.yaml"), format!("apiVersion: v1\nkind: List\nitems:\n{pods}")).unwrap();
    let refused = whatif(&format!("{}/pods.yaml --each node", folder.path().display()));
    assert!(status(&refused) == 2 && complaints(&refused).contains("has no nodes"), "{refused:?}");
}

#[test]
fn added_nodes_join_after_the_delay_and_in_their_turn() {
    let line = "plain.yaml --nodes 3 --add-nodes 1 --provisioning-delay 6m --drain worker-1";
    let answer = expect(line, "noHarmFound", &["1 node added: worker-new-1"]);
    assert!((360..420).contains(&answer["seeds"][0]["tookSeconds"].as_u64().unwrap()), "{answer:#}");
    let moved = "plain.yaml --nodes 3 --add-nodes worker=2 --node-size cpu=6 --drain worker";
    assert_eq!(expect(moved, "noHarmFound", &["6 CPUs", "zones a and b"]), ask(moved));
    expect("plain.yaml --nodes 3 --lose zone/b@0s --add-nodes 2 --until 2m", "harm", &["in the zones a and c"]);
}

#[test]
fn smaller_successors_leave_pods_without_a_node() {
    let replace = "plain.yaml --nodes 3 --replace-nodes worker --provisioning-delay 1s --until 2m --node-size";
    expect(&format!("{replace} cpu=2"), "harm", &["stays at 3 of 6 pods", "2 CPUs"]);
    expect(&format!("{replace} cpu=3"), "noHarmFound", &["3 nodes replaced"]);
}

#[test]
fn a_cordon_or_taint_that_leaves_later_pods_without_a_node_is_harm() {
    expect("small.yaml --cordon worker-1", "noHarmFound", &["1 node cordoned"]);
    expect("plain.yaml --nodes 3 --cordon worker-1", "harm", &["will have no node for 2 of its 6 pods"]);
    let answer = expect("plain.yaml --nodes 5 --taint worker-3=team=a:NoSchedule", "harm", &["the next pod of"]);
    assert_eq!(answer["harmed"], json!(["default/report"]));
    let all = "small.yaml --taint pool=general=team:NoSchedule";
    expect(all, "harm", &["taint pool=general with team:NoSchedule", "3 of its 3 pods"]);
    expect(&format!("{all} --taint worker-1=team-"), "noHarmFound", &["a taint removed: worker-1"]);
    expect("plain.yaml --nodes 3 --cordon worker-1 --uncordon worker-1", "noHarmFound", &[]);
}

#[test]
fn no_execute_evicts_without_regard_to_budgets_once_the_toleration_ends() {
    let taint = "small.yaml --taint worker-1=repair=disk:NoExecute";
    assert_eq!(expect(taint, "noHarmFound", &["1 pod replaced"]), ask(taint));
    let tolerates = r#"workload[0].manifest.spec.template.spec.tolerations=[{"key":"repair","effect":"NoExecute","tolerationSeconds":100}]"#;
    expect(&format!("small.yaml --until 3m --set {tolerates} --taint worker=repair:NoExecute"), "harm", &[]);
}

#[test]
fn the_strategy_and_the_probe_decide_what_a_bad_image_takes_down() {
    let probed = format!(r#"small.yaml --until 2m --set {CONTAINER}.readinessProbe={{"tcpSocket":{{"port":80}}}}"#);
    for (flaw, does) in [("", "can't be pulled"), ("=crash", "crashes"), (":web=unready", "never gets ready")] {
        let answer = expect(&format!("{probed} --bad-image deploy/web{flaw}"), "blocked", &["keeps 3 of 3 pods", does]);
        assert_eq!(answer["harmed"], json!([]));
    }
    let unprobed = "small.yaml --until 2m --bad-image deploy/web=unready";
    assert_eq!(expect(unprobed, "harm", &["0 of 3 pods serving", "add a readiness probe"]), ask(unprobed));
    let recreates = r#"--set workload[0].manifest.spec.strategy={"type":"Recreate"}"#;
    expect(&format!("{probed} {recreates} --bad-image deploy/web"), "harm", &["0 of 3 pods serving", "RollingUpdate"]);
}

#[test]
fn wrong_changes_of_nodes_are_refused() {
    for (change, words) in [
        ("--taint worker=a:Noschedule", "did you mean NoSchedule"),
        ("--taint worker=a", "SELECTOR=KEY"),
        ("--taint worker=a-", "has the taint a"),
        ("--taint worker=a=b%:NoExecute", "not a valid value"),
        ("--taint pool=genera=a:NoSchedule", "did you mean \"pool=general\""),
        ("--add-nodes 0", "from 1 to"),
        ("--add-nodes workr=1", "did you mean \"worker\""),
        ("--add-nodes 1 --node-size cpu=0", "--node-size: cpu=0 leaves nothing"),
        ("--drain worker-1 --node-size cpu=8", "no change brings new nodes"),
        ("--drain worker-1 --nodes 4", "is for plain manifests"),
        ("--bad-image deploy/web=crush", "did you mean crash"),
        ("--bad-image deploy/web:app", "one of web"),
        ("--each workload --by loss", "expected restart"),
        ("--each workload -n shop", "the namespace shop has no workload"),
    ] {
        let output = whatif(&format!("small.yaml {change}"));
        assert!(status(&output) == 2 && complaints(&output).contains(words), "{change}: {}", complaints(&output));
    }
}

#[test]
fn each_node_gets_the_verdict_of_its_own_question() {
    let ranking = expect(&format!("{SHOP} --each node"), "blocked", &[]);
    let first = &ranking["weakPoints"][0];
    assert_eq!(first["foundIn"], json!(["general-b-m4t9d"]));
    assert!(first["cause"].to_string().contains("PodDisruptionBudget shop/search"), "{first:#}");
    assert_eq!(ranking["safe"], json!(["extra-a-h6n3r", "extra-b-v2j7s"]));
    let case = &ranking["questions"][4];
    let alone = ask(&format!("{SHOP} --drain {}", case["name"].as_str().unwrap()));
    assert_eq!((&case["verdict"], &case["harmed"]), (&alone["verdict"], &alone["harmed"]));
}

#[test]
fn equal_findings_are_one_row_and_other_changes_come_first() {
    let folder = tempfile::tempdir().unwrap();
    let strict = "small.yaml --until 1m --set workload[2].manifest.spec.minAvailable=3 --each node";
    let output = whatif(&format!("{strict} --out {0} --markdown {0}/report.md", folder.path().display()));
    let text = printed(&output);
    assert!(text.starts_with("BLOCKED (1 seed): draining each of 3 nodes shows 1 weak point\n"), "{text}");
    assert!(
        text.contains("--scale deployment/default/web=4") && text.ends_with("safe to drain (3 blocked)\n"),
        "{text}"
    );
    assert!(text.lines().all(|line| line.len() <= 120 || line.ends_with(".png")), "{text}");
    let read = |name: &str| fs::read(folder.path().join(name)).unwrap();
    let saved: Value = serde_json::from_slice(&read("whatif.json")).unwrap();
    assert_eq!(saved["weakPoints"][0]["foundIn"].as_array().unwrap().len(), 3);
    assert!(read("whatif.png").starts_with(b"\x89PNG"));
    assert!(String::from_utf8(read("report.md")).unwrap().contains("\n| 1 | blocked | worker-"));
    let relaxed =
        expect(&format!("{strict} --until 3m --scale deploy/web=4").replace("--until 1m", ""), "noHarmFound", &[]);
    assert_eq!(relaxed["safe"].as_array().unwrap().len(), 3);
}

#[test]
fn zones_and_workloads_are_asked_in_turn() {
    let recreates = r#"small.yaml --set workload[0].manifest.spec.strategy={"type":"Recreate"} --each workload"#;
    let ranking = expect(recreates, "harm", &["RollingUpdate"]);
    assert_eq!(ranking["weakPoints"][0]["foundIn"], json!(["default/web"]));
    assert_eq!(expect("small.yaml --each zone --by drain", "noHarmFound", &[])["safe"], json!(["a", "b", "c"]));
    let losses = expect("tiny-dump.yaml --complete --until 1m --each node --by loss", "harm", &[]);
    let classes = [0, 1].map(|rank| losses["weakPoints"][rank]["class"].as_str());
    assert_eq!(classes, [Some("controlPlane"), Some("noEndpoint")]);
    let zone = &ask("small.yaml --until 1m --each zone")["questions"][1];
    assert_eq!(zone["findings"], ask("small.yaml --until 1m --lose zone/b")["findings"]);
}

#[test]
fn the_ranking_does_not_depend_on_the_number_of_threads() {
    use clustersim_whatif::change::experiment::{Experiment, Question};
    use clustersim_whatif::each::{Each, Survey};
    let sets =
        vec!["workload[0].manifest.spec.replicas=1".to_owned(), "workload[2].manifest.spec.minAvailable=0".to_owned()];
    let question = Question { sets, limit: clustersim_base::Duration::from_secs(70), ..Question::default() };
    let common = Experiment::new(&clustersim_scenario::find("tests/whatif/small.yaml").unwrap(), question).unwrap();
    let survey = Survey::new(common, Each::Node, None).unwrap();
    let json = |jobs| serde_json::to_string(&survey.run(&[1, 2], jobs).unwrap()).unwrap();
    let alone = json(1);
    assert!(alone.contains("noEndpoint") && alone == json(4), "{alone}");
}
