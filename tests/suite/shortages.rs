//! The summary, the CSV files, the page and `sim whatif` agree about when a workload lacked pods.
//! Each is compared with the periods that this file derives from the facts.

use clustersim_analysis::metrics::HarmKind;
use clustersim_base::words::tenths_of;
use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_report::Report;
use clustersim_report::page::{Interest, Page};
use clustersim_scenario::loss::Loss;
use clustersim_simulator::engine::record::Record;
use clustersim_whatif::change::Change;
use clustersim_whatif::change::experiment::{Experiment, Question};
use clustersim_whatif::judge::{Class, Finding};
use serde_json::json;

use crate::runs::{for_each, for_seeds, shipped};

/// What a workload lacked after it first had all its pods.
#[derive(Default, Debug)]
struct Lacked {
    periods: Vec<(Time, Time)>,
    is_open: bool,
    pod_nanos: u128,
    down: Duration,
}

fn lacked(record: &Record, workload: &Key) -> Lacked {
    let own = record.facts.iter().filter(|entry| entry.fact.subject == Subject::Object(workload.clone()));
    let counts = own.filter_map(|entry| match entry.fact.what {
        What::Replicas { wanted, available, .. } => Some((entry.at, available, wanted)),
        _ => None,
    });
    let counts: Vec<_> = counts.skip_while(|(_, has, wanted)| *wanted == 0 || has < wanted).collect();
    let ends = counts.iter().skip(1).map(|(at, ..)| *at).chain([record.scenario.end]);
    let mut lacked = Lacked::default();
    for (&(from, has, wanted), until) in counts.iter().zip(ends).filter(|((from, ..), until)| from < until) {
        if has < wanted {
            let began = lacked.periods.pop_if(|_| lacked.is_open).map_or(from, |(began, _)| began);
            lacked.periods.push((began, until));
            lacked.pod_nanos += u128::from(wanted - has) * u128::from(until.since(from).nanos());
            lacked.down += if has == 0 { until.since(from) } else { Duration::ZERO };
        }
        lacked.is_open = has < wanted;
    }
    lacked
}

/// Checks the outputs of a run in which at most one fault or step has hurt the workload. Returns
/// how long the control plane took to notice a fault.
fn assert_reports_agree(record: &Record, lacked: &Lacked, name: &str) -> f64 {
    let (report, folder) = (Report::new(record), tempfile::tempdir().unwrap());
    clustersim_report::write_all(record, "{}", folder.path(), false).unwrap();
    let files = ["recovery.csv", "disruptions.csv"].map(|file| csv::Reader::from_path(folder.path().join(file)));
    let rows = files.into_iter().flatten().flat_map(csv::Reader::into_records).map(Result::unwrap);
    let rows: Vec<csv::StringRecord> = rows.filter(|row| &row[3] == name).collect();
    let summary = clustersim_report::text::summary(&report, false);
    let answer = Page::new(&report, Interest::default()).answer;
    let page = format!("{}\n{}", answer.headline, answer.lines.join("\n"));
    let all = format!("{lacked:?}\n{rows:?}\n{summary}\n{page}");
    if lacked.periods.is_empty() {
        assert!(rows.is_empty() && !page.contains(&format!("{name} lack")), "{all}");
        return 0.0;
    }
    let [row] = &rows[..] else { panic!("{all}") };
    let (cell, seconds) = (|column: usize| row[column].parse::<f64>().ok(), |nanos: u128| nanos as f64 / 1e9);
    let is_near = |column: usize, nanos: u128| cell(column).is_some_and(|it| (it - seconds(nanos)).abs() < 0.002);
    assert!(is_near(9, lacked.pod_nanos) && is_near(10, lacked.down.nanos().into()), "{all}");
    assert!(summary.contains(&format!(" {}", tenths_of(lacked.pod_nanos))), "{all}");
    // The summary has one size for an outage: the real one, with the time until it is seen.
    let outage = report.measures().all.get(&(HarmKind::SecondsWithoutPods, name.to_owned()));
    let is_told =
        summary.contains("no ready pod") && outage.is_some_and(|it| it.amount.value + 0.5 >= lacked.down.as_secs_f64());
    assert!(lacked.down == Duration::ZERO || is_told, "{all}");
    assert_eq!(summary.contains("pods available at the end"), lacked.is_open, "{all}");
    if lacked.is_open {
        assert_eq!(cell(8), None, "{all}");
    } else {
        let mut ends = lacked.periods.iter().map(|(_, until)| until.since(record.scenario.start));
        assert!(ends.any(|end| is_near(8, end.nanos().into())), "{all}");
    }
    // The answer also counts the time in which the control plane had not noticed the loss.
    let unnoticed = cell(4).zip(cell(2)).map_or(0.0, |(detected, at)| detected - at);
    let noticed: f64 = lacked.periods.iter().map(|(from, until)| until.since(*from).as_secs_f64()).sum();
    let harm =
        report.answer().all().find(|it| it.kind == HarmKind::MissingPodSeconds && it.subject == name).expect(&all);
    assert!(
        (harm.seconds().unwrap() - noticed - unnoticed).abs() < 0.5 && harm.measure.lasts == lacked.is_open,
        "{all}"
    );
    assert!(page.contains(name), "{all}");
    unnoticed
}

#[test]
fn the_reports_of_shipped_scenarios_agree() {
    for_each(&["node-failure", "node-failure-fast", "zone-outage"], |name| {
        let record = shipped(name, 1);
        let lacked = lacked(&record, &Key::new(Kind::Deployment, "default", "web"));
        assert!(!lacked.periods.is_empty(), "{name}");
        assert_reports_agree(&record, &lacked, "default/web");
    });
}

/// A Deployment on three nodes, and a change. The seed chooses both.
fn case(seed: u64) -> Experiment {
    let pick = |choices: u64, purpose: &str| clustersim_base::stable_hash(&(seed, purpose)) % choices;
    let strategy = match pick(3, "strategy") {
        0 => json!({ "type": "Recreate" }),
        unavailable => json!({ "rollingUpdate": { "maxUnavailable": unavailable, "maxSurge": 0 } }),
    };
    // With six pods, the nodes are full.
    let container = json!({ "name": "web", "image": "web:1", "resources": { "requests": { "cpu": "800m" } } });
    let spec = json!({
        "replicas": ([1, 2, 3, 6][pick(4, "replicas") as usize]),
        "strategy": strategy,
        "selector": { "matchLabels": { "app": "web" } },
        "template": { "metadata": { "labels": { "app": "web" } }, "spec": { "containers": [container] } },
    });
    let manifest =
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" }, "spec": spec });
    let probe = json!({ "tcpSocket": { "port": 80 }, "initialDelaySeconds": 9 });
    let mut sets = vec![format!("workload={}", json!([{ "manifest": manifest }]))];
    let container = "workload[0].manifest.spec.template.spec.containers[0]";
    sets.extend((pick(2, "probe") == 0).then(|| format!("{container}.readinessProbe={probe}")));
    let node = format!("worker-{}", 1 + pick(3, "node"));
    let change = match seed % 3 {
        0 => Change::Restart("deployment/web".to_owned()),
        1 => Change::Drain(node),
        _ => Change::Lose(Loss::parse(&format!("node/{node}")).unwrap()),
    };
    let question = Question { changes: vec![change], sets, limit: Duration::from_secs(900), ..Question::default() };
    Experiment::new(&clustersim_scenario::find("tests/whatif/small.yaml").unwrap(), question).unwrap()
}

/// The last duration in the summary of a finding: `45 s`, `6 min` or `6 min 10 s`.
fn seconds_in(finding: &Finding) -> f64 {
    let words: Vec<&str> = finding.summary.rsplit(" for ").next().unwrap().split([' ', ')']).collect();
    let seconds = |pair: &[&str]| Some(pair[0].parse::<f64>().ok()? * if pair[1] == "min" { 60.0 } else { 1.0 });
    words.windows(2).filter_map(seconds).sum()
}

#[test]
fn whatif_agrees_with_the_reports_of_its_run() {
    let classes = for_seeds(30, |seed| {
        let experiment = case(seed);
        let record = clustersim_whatif::record(&experiment, seed).unwrap();
        crate::runs::write_some_reports(&record);
        let lacked = lacked(&record, &Key::new(Kind::Deployment, "default", "web"));
        // Only whatif knows that the pods of a lost node are down before the control plane does.
        let unnoticed = assert_reports_agree(&record, &lacked, "default/web");
        let answer = clustersim_whatif::answer(&experiment, &[seed], 1).unwrap();
        let finding = answer.findings.iter().find(|finding| finding.workloads == ["default/web"]);
        let all = format!("seed {seed}: {lacked:?}\n{:?}", answer.findings);
        assert_eq!(finding.is_some(), !lacked.periods.is_empty(), "{all}");
        let finding = finding?;
        assert_eq!(finding.class == Class::MissingReplicas, lacked.is_open, "{all}");
        assert_eq!(finding.class == Class::NoReadyPod, lacked.down > Duration::ZERO, "{all}");
        let short = lacked.periods.iter().fold(Duration::ZERO, |sum, (from, until)| sum + until.since(*from));
        let time = if finding.class == Class::NoReadyPod { lacked.down } else { short };
        // A what-if rounds up, and the status of a pod follows that of its node a moment later.
        let (error, tick) =
            (seconds_in(finding) - unnoticed - time.nanos() as f64 / 1e9, lacked.periods.len() as f64 / 4.0);
        assert!(lacked.is_open || (-tick..=1.0 + tick).contains(&error), "{error}: {all}");
        Some(finding.class)
    });
    for class in [None, Some(Class::Dip), Some(Class::NoReadyPod), Some(Class::MissingReplicas)] {
        assert!(classes.contains(&class), "no case has {class:?}");
    }
}
