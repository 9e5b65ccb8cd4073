//! The table of options says which is better, in what users lose or pay.

use serde_json::Value;

use super::{Case, figures_that_are, json};
use crate::program::{printed, sim};

const REPLICAS: &str = "workload[deployment/api].spec.replicas";

/// `loss.yaml` of four minutes.
fn short_loss() -> Case {
    let case = Case::new("loss.yaml");
    case.write("loss.yaml", &case.read("loss.yaml").replace("10m", "4m"));
    case
}

fn unbeaten(table: &Value) -> Vec<&str> {
    let options = table["options"].as_array().unwrap().iter().filter(|option| option["unbeaten"] == true);
    options.map(|option| option["label"].as_str().unwrap()).collect()
}

#[test]
fn fewer_replicas_are_a_trade_off_and_the_page_leads_to_the_worst_seed() {
    let case = short_loss();
    let vary = format!("--vary={REPLICAS}=2,6");
    let output = sim(&case.folder, &["sweep", "loss.yaml", "--seeds=0..30", &vary, "--out=out"]);
    let text = printed(&output);
    assert!(text.contains("replicas=6 is a trade-off") && text.lines().count() <= 16, "{text}");
    let summary: Value = case.read("out/summary.json").parse().unwrap();
    assert_eq!(unbeaten(&summary["table"]), ["2", "6"]);
    let differences = &summary["variations"][1]["differences"];
    assert_eq!(figures_that_are("worse", differences), ["all.requested_cores"]);
    assert!(figures_that_are("sideEffect", differences).contains(&"all.cpu_utilisation"));

    let rows = crate::tables::read(&case.folder.path().join("out"), "sweep.csv");
    let availability = |seed: usize| rows[seed]["all.default/api.availability"].parse::<f64>().unwrap();
    let worst = summary["variations"][0]["worst_seed"].as_u64().unwrap() as usize;
    assert!((0..30).all(|seed| availability(worst) <= availability(seed)));
    assert!(case.read("out/report.html").contains(&format!("sim run loss.yaml --seed {worst} ")));
}

#[test]
fn the_gate_fails_larger_outages_and_passes_a_longer_run_and_a_saving() {
    let case = short_loss();
    case.expect(0, &["--bless", "--seeds", "0..30"]);
    assert!(case.expect(1, &["--allow-better", &format!("--set={REPLICAS}=2")]).contains("a trade-off"));
    assert!(case.expect(0, &["--set=duration=8m"]).contains("baseline's duration"));
    let smaller = "--set=workload[deployment/api].spec.template.spec.containers[0].resources.requests.cpu=350m";
    assert!(case.expect(0, &["--allow-better", smaller]).contains("better in cost"));
    // The further time has a fault of its own, so it counts.
    let later = r#"--set=faults[+]={"at":"5m","containerCrash":{"workload":"api"}}"#;
    assert!(!case.expect(1, &["--set=duration=8m", later]).contains("baseline's duration"));
}

#[test]
fn options_of_different_durations_are_not_ranked() {
    let case = short_loss();
    let summary =
        json(case.folder.path(), &["sweep", "loss.yaml", "--seeds=0..6", "--vary=duration=4m,8m", "--no-plots"]);
    assert_eq!(unbeaten(&summary["table"]), ["4m", "8m"]);
    assert!(figures_that_are("better", &summary["variations"][1]["differences"]).is_empty());
}

#[test]
fn a_kill_at_the_end_of_the_grace_period_is_lost_work() {
    let case = Case::new("release.yaml");
    case.write("release.yaml", &(case.read("release.yaml") + "behaviours: {api: {stopsAfter: 45s}}"));
    let text = printed(&sim(&case.folder, &["run", "release.yaml", "--no-output"])).to_owned();
    assert!(text.contains("HARM") && text.contains("terminationGracePeriodSeconds 30"), "{text}");
    let vary = "--vary=workload[deployment/api].spec.template.spec.terminationGracePeriodSeconds=30,60";
    let summary = json(case.folder.path(), &["sweep", "release.yaml", "--seeds=0..5", vary, "--no-plots"]);
    assert_eq!(figures_that_are("better", &summary["variations"][1]["differences"]), ["all.default/api.lost_work"]);
}

#[test]
fn a_container_that_closes_its_port_refuses_requests_while_it_finishes() {
    let case = Case::new("loss.yaml");
    let scenario = "{version: 1, name: closing, duration: 3m, cluster: {nodes: [{name: worker, count: 3}]}, \
        workload: [{file: app.yaml}], traffic: [{service: api, rate: 200/s, start: 50s}], \
        steps: [{at: 1m, restart: {workload: api}}], behaviours: {api: {stopsAfter: 10s}}}";
    case.write("loss.yaml", scenario);
    let failures = |set: &str| {
        let run = json(case.folder.path(), &["run", "loss.yaml", set, "--no-output"]);
        ["refused", "reset"]
            .map(|result| run["metrics"][format!("traffic.default/api.{result}")].as_f64().unwrap() > 0.0)
    };
    assert_eq!(failures("--set=seed=1"), [false, false]);
    assert_eq!(failures("--set=behaviours.api.closesAfter=0s"), [true, false]);
    assert_eq!(failures("--set=behaviours.api.closesAfter=8s"), [false, false]);
}

#[test]
fn a_ramp_of_the_load_is_one_cause() {
    let case = Case::new("loss.yaml");
    let scenario = "{version: 1, name: ramp, duration: 6m, cluster: {nodes: [{name: worker, count: 3}]}, \
        workload: [{file: app.yaml}], behaviours: {api: {serviceTime: 1s, serving: {concurrency: 1, queue: 0}}}, \
        traffic: [{service: api, start: 1m, timeout: 5s, curve: [{at: 2m, rate: 1/s}, {at: 5m, rate: 30/s}]}]}";
    case.write("loss.yaml", scenario);
    sim(&case.folder, &["run", "loss.yaml", "--no-plots", "--out=out"]);
    let rows = case.read("out/disruptions.csv");
    let rises = Vec::from_iter(rows.lines().filter(|row| row.contains("which rose")));
    assert!(matches!(rises[..], [only] if only.contains("from 1 to 30 requests/s")), "{rows}");
}

#[test]
fn a_step_is_ready_again_after_its_last_loss() {
    let case = Case::new("loss.yaml");
    let scenario = "{version: 1, name: upgrade, duration: 15m, cluster: {nodes: [{name: worker, count: 3}]}, \
        workload: [{file: app.yaml}], steps: [{at: 1m, replaceNodes: {selector: worker, surge: 1}}]}";
    case.write("loss.yaml", scenario);
    let run = json(case.folder.path(), &["run", "loss.yaml", "--no-output"]);
    let value = |end: &str| {
        let mut metrics = run["metrics"].as_object().unwrap().iter();
        metrics.find(|(name, _)| name.ends_with(end)).unwrap().1.as_f64().unwrap()
    };
    assert!(value("ready_again_after") > 0.8 * value("drain_seconds"), "{}", run["metrics"]);
}
