//! Checks causes against twin runs, which lack some faults and steps.

use clustersim_analysis::causes::chain;
use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::harms::Harm;
use clustersim_analysis::origin::Origin;
use clustersim_report::Report;
use clustersim_report::answer::{cause, sentence};
use serde_json::{Value, json};

use super::generator::Application;
use super::{items, save, simulate, with_measured_causes};
use crate::runs::{effort, for_seeds};

/// The scenario with only the faults and steps at some seconds.
fn twin(scenario: &Value, keeps: impl Fn(u64) -> bool) -> Value {
    let mut twin = scenario.clone();
    for list in ["faults", "steps"] {
        let second = |entry: &Value| entry["at"].as_str().unwrap().trim_end_matches('s').parse().unwrap();
        twin[list] = items(&scenario[list]).iter().filter(|entry| keeps(second(entry))).cloned().collect();
    }
    twin
}

fn amount_in(scenario: &Value, harm: &Harm) -> f64 {
    let record = simulate(scenario);
    crate::runs::write_some_reports(&record);
    let report = Report::new(&record);
    let same = report.answer().all().filter(|other| other.kind == harm.kind && other.subject == harm.subject);
    same.map(|same| same.measure.amount.value).sum()
}

/// What is wrong with the origins of a run. `None` if it has no harm, or has some by itself.
pub fn wrong_origins(scenario: &Value) -> Option<Vec<String>> {
    let record = with_measured_causes(scenario);
    let report = Report::new(&record);
    let model = &report.model;
    let gravest = report.answer().harms.first()?;
    if Report::new(&simulate(&twin(scenario, |_| false))).answer().all().next().is_some() {
        return None;
    }
    let is_given = |origin| matches!(origin, Origin::Fault(_) | Origin::Step(_));
    let mut wrong = Vec::new();
    let losses = model.workloads.iter().enumerate().flat_map(|(number, workload)| {
        let spans = model.shortages(number).iter().flat_map(|shortage| &shortage.spans);
        spans.filter(|span| span.is_loss).map(|span| workload.steps[span.index].fact)
    });
    let requests = model.failed_requests.iter().map(|failed| failed.fact);
    let harms = report.answer().harms.iter().filter_map(|harm| harm.measure.fact);
    if let Some(fact) = losses.chain(requests).chain(harms).filter(|fact| !is_given(model.origin(*fact))).min() {
        let root = chain(&record, &record.facts[fact]).last().unwrap_or(&record.facts[fact]);
        let recorded = record.facts.iter().find(|entry| Some(entry.id) == root.cause).map(|entry| &entry.fact.what);
        wrong.push(format!("a chain ends at {} with {:?}, after {recorded:?}", root.at, root.fact));
    }
    if is_given(gravest.origin) {
        let blamed = model.began(gravest.origin).since(model.start).as_secs();
        let episodes = report.answer().all().filter(|it| it.kind == gravest.kind && it.subject == gravest.subject);
        let total: f64 = episodes.map(|episode| episode.measure.amount.value).sum();
        let is_needed = amount_in(&twin(scenario, |second| second != blamed), gravest) < total;
        // Of two faults that each suffice, neither is needed.
        if !is_needed && amount_in(&twin(scenario, |second| second == blamed), gravest) == 0.0 {
            wrong.push(format!("{}, also without {}", sentence(&report, gravest), model.description(gravest.origin)));
        }
    } else if wrong.is_empty() {
        wrong.push(format!("{}: no origin", sentence(&report, gravest)));
    }
    Some(wrong)
}

#[test]
fn the_origins_of_random_outages_agree_with_twin_runs() {
    let results = for_seeds(effort(10, 200), |seed| {
        let scenario = disturbed(seed);
        let wrong = wrong_origins(&scenario)?;
        if !wrong.is_empty() {
            println!("{}: {}", save(&scenario, "twins"), wrong.join("; "));
        }
        Some(wrong.is_empty())
    });
    let judged = results.iter().flatten().count();
    assert!(2 * judged >= results.len() && !results.contains(&Some(false)), "see the lines above");
}

/// Whether the cause of the gravest harm says "probably". `None` if there is no harm. Panics if a
/// harm is put down to the harmless fault for certain.
fn is_unsure_despite_harmless_fault(seed: u64) -> Option<bool> {
    let mut application = Application::new(seed);
    application.disturb();
    let second = application.add_harmless_fault();
    let record = with_measured_causes(&application.scenario);
    let report = Report::new(&record);
    let (model, answer) = (&report.model, report.answer());
    for harm in &answer.harms {
        let partners = match &harm.evidence {
            Evidence::Probable => continue,
            Evidence::Measured { partners, .. } => &partners[..],
            Evidence::Recorded | Evidence::ByItself => &[],
        };
        let is_harmless = |origin: &Origin| {
            matches!(origin, Origin::Fault(_)) && model.began(*origin).since(model.start).as_secs() == second
        };
        if is_harmless(&harm.origin) || partners.iter().any(is_harmless) {
            let file = save(&application.scenario, "harmless");
            panic!("{file}: {}: {:?}", sentence(&report, harm), cause(&report, answer, harm));
        }
    }
    Some(answer.harms.first()?.evidence == Evidence::Probable)
}

#[test]
fn a_harmless_extra_fault_is_never_a_certain_cause_and_leaves_few_causes_unsure() {
    let results = Vec::from_iter(for_seeds(effort(12, 60), is_unsure_despite_harmless_fault).into_iter().flatten());
    let unsure = results.iter().filter(|is_unsure| **is_unsure).count();
    println!("{unsure} of {} runs with harm say probably", results.len());
    assert!(!results.is_empty() && 10 * unsure <= results.len());
}

#[test]
fn a_fault_that_begins_while_requests_wait_is_not_their_cause() {
    assert_eq!(is_unsure_despite_harmless_fault(1243), Some(false));
}

#[test]
fn a_few_restarts_that_vanish_by_chance_in_several_seeds_prove_no_cause() {
    assert_eq!(is_unsure_despite_harmless_fault(41751), Some(false));
}

#[test]
fn a_delay_of_a_millisecond_that_tips_requests_over_is_not_their_cause() {
    assert_eq!([5041, 5181].map(is_unsure_despite_harmless_fault), [Some(false); 2]);
}

#[test]
fn the_twins_of_graver_harms_do_not_clear_the_origin_of_a_small_one() {
    let shop = ["web", "api"]
        .map(|name| json!({ "file": format!("{}/examples/shop/{name}.yaml", env!("CARGO_MANIFEST_DIR")) }));
    let host = json!({ "latency": "10ms" });
    let scenario = json!({
        "version": 1, "name": "mixed", "duration": "12m", "initial": "running", "workload": shop,
        "cluster": { "nodes": [{ "name": "worker", "count": 4, "zones": ["a", "b"] }] },
        "external": { "pay.example.com": host, "mail.example.com": host },
        "behaviours": {
            "web": { "calls": [{ "host": "api", "timeout": "5s" }] },
            "api": { "calls": [{ "host": "pay.example.com", "timeout": "4s" }] },
        },
        "traffic": [{ "service": "web", "rate": "20/s", "start": "5s", "timeout": "8s" }],
        "steps": [{ "at": "9m", "restart": { "workload": "api" } }],
        "faults": [
            { "at": "30s", "for": "10m", "external": { "host": "mail.example.com", "latency": "9s" } },
            { "at": "1m", "for": "1m", "external": { "host": "pay.example.com", "latency": "700ms" } },
            { "at": "4m", "for": "30s", "unready": { "workload": "api" } },
            { "at": "6m", "for": "90s", "partition": { "from": { "zones": ["b"] } } },
        ],
    });
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("mixed.json"), scenario.to_string()).unwrap();
    let output = crate::program::sim(&folder, &["run", "mixed.json", "--json", "--no-output"]);
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    let late = summary["answer"]["harms"].as_array().unwrap().iter().filter(|harm| harm["from"].as_f64() > Some(540.0));
    let origins = Vec::from_iter(late.map(|harm| harm["origin"].as_str().unwrap()));
    assert!(matches!(origins[..], [only] if only.contains("restart Deployment default/api")), "{origins:?}");
}

#[test]
fn the_measured_causes_are_the_same_on_any_number_of_threads_and_are_saved() {
    let text = std::fs::read("tests/answers/crash-while-manager-is-down.json").unwrap();
    let plan = super::plan(&serde_json::from_slice(&text).unwrap());
    let record = crate::runs::simulate_plan(plan.clone());
    let [one, three] = [1, 3].map(|jobs| clustersim_simulation::causes::measure(&plan, &record, jobs));
    assert!(one == three && one[0].is_joint, "{one:?}");

    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    crate::program::sim("tests/answers", &["run", "crash-while-manager-is-down.json", "--no-plots", "--out", out]);
    let again = crate::program::sim(".", &["report", out, "--no-plots"]);
    assert!(crate::program::printed(&again).contains("only together with"), "{again:?}");
    let story = crate::program::sim(".", &["explain", out, "deployment/web"]);
    assert!(crate::program::printed(&story).contains("only together with"), "{story:?}");
}

fn disturbed(seed: u64) -> Value {
    let mut application = Application::new(seed);
    application.disturb();
    application.scenario
}

#[test]
fn a_need_that_fails_in_two_ways_and_retries_to_a_deleted_service_keep_their_origins() {
    for seed in [3546, 3923] {
        assert_eq!(wrong_origins(&disturbed(seed)), Some(Vec::new()), "{seed}");
    }
}

#[test]
fn a_bad_image_is_named_although_a_restart_follows_at_once() {
    for seed in [3791, 880080] {
        let record = with_measured_causes(&disturbed(seed));
        let report = Report::new(&record);
        let cause = cause(&report, report.answer(), &report.answer().harms[0]).unwrap();
        assert_eq!(cause.matches("app:crashing").count(), 1, "{cause}");
    }
}

#[test]
fn unreported_exits_bad_releases_and_slow_links_to_changed_pods_keep_their_origins() {
    for seed in [70223, 70288, 70914, 850148, 850315, 850468] {
        assert_eq!(wrong_origins(&disturbed(seed)), Some(Vec::new()), "{seed}");
    }
}

#[test]
fn a_new_usage_of_cpu_is_not_the_origin_of_a_failed_probe_or_of_an_exit() {
    for seed in [870386, 870622] {
        assert_eq!(wrong_origins(&disturbed(seed)), Some(Vec::new()), "{seed}");
    }
}

#[test]
fn an_oom_kill_belongs_only_to_a_fault_that_changes_the_memory() {
    let leak = |per| json!({ "leak": { "from": "12Gi", "growth": "1Gi", "per": per } });
    let behaviour = |becomes| json!({ "at": "2m", "behaviour": { "workload": "cache", "becomes": becomes } });
    let unready = json!({ "at": "3m", "for": "5s", "unready": { "workload": "cache" } });
    let busier = behaviour(json!({ "cpu": { "constant": "100m" }, "memory": leak("5m") }));
    let hungrier = behaviour(json!({ "memory": leak("4m") }));
    for (faults, expected) in
        [(json!([unready]), None), (json!([busier]), None), (json!([hungrier, unready]), Some(120))]
    {
        let record = crate::runs::simulate("memory-leak", 1, &[&format!("faults={faults}")], Default::default());
        let report = Report::new(&record);
        let model = &report.model;
        let mut harms = report.answer().all();
        let outage = harms.find(|harm| sentence(&report, harm).contains("default/cache had no ready pod")).unwrap();
        let is_fault = matches!(outage.origin, Origin::Fault(_));
        let blamed = is_fault.then(|| model.began(outage.origin).since(model.start).as_secs());
        assert_eq!(blamed, expected, "{faults}");
    }
}
