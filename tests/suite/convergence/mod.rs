//! Random scenarios converge: after a quiet time, every workload has exactly its ready pods,
//! nothing is left over, and no component has work that nothing wakes it for.
//! Every harm has a cause.
//!
//! `SIM_SEEDS=100..400` simulates other seeds. A failure names a file with its scenario, for
//! `sim run` and `sim minimize`. With `SIM_KEEP_SCENARIOS=1`, those of all seeds are kept.

mod cases;
mod client;
pub mod generator;
mod instants;
mod settled;
mod workloads;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::{Address, What};
use clustersim_report::{Unexplained, unexplained};
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use generator::{Dice, Generated};
use serde_json::{Value, json};
use settled::Objects;

use crate::runs::{effort, for_each, seeds};

/// The planted bugs that this module must find.
pub const BUGS: [&str; 2] = ["change-during-sync-lost", "pull-queue-stops"];
/// At most one in so many runs may lack a cause, or stay stuck without a broken invariant, as
/// Kubernetes can (docs/internals/fidelity.md, "Where Kubernetes stays stuck").
const STUCK_ONE_IN: usize = 500;
/// One in so many seeds also has a client of `sim serve`. Such a run takes several times as long.
const SERVED_ONE_IN: u64 = 8;
/// A seed that is a multiple of this number gets a fault at a timer, unless its run is served.
const ON_TIMER_ONE_IN: u64 = 3;

/// More objects than this mean that a controller creates them in a loop.
const MOST_OBJECTS: usize = 2_000;

/// An odd time, so that the checks meet the periodic loops in every phase.
const BETWEEN_CHECKS: Duration = Duration::from_millis(4_321);

fn generate(seed: u64) -> Generated {
    let mut generated = generator::generate(seed);
    if seed.is_multiple_of(SERVED_ONE_IN) {
        generated.scenario["served"] = json!({});
    } else if seed.is_multiple_of(ON_TIMER_ONE_IN) {
        let mut dice = Dice::new(seed, "instants");
        instants::add_fault(&mut generated.scenario, dice.between(generated.busy.0, generated.busy.1), &mut dice);
    }
    generated
}

/// What is wrong with a run.
#[derive(Debug)]
#[expect(dead_code, reason = "the texts are printed")]
enum Fault {
    /// An invariant has broken, or the scenario is not valid.
    Broken(String),
    /// The objects that are not as they should be, and then the requests of the client.
    Stuck(Vec<String>),
    /// Shortages and failed requests without a cause.
    Unexplained(Vec<Unexplained>),
}

fn plan_of(scenario: &Value) -> Result<Plan, String> {
    let source = Source { file: "random.json".into(), text: scenario.to_string().into(), folder: None };
    Ok(clustersim_scenario::load(&source, &[]).map_err(|errors| errors[0].to_string())?.plan)
}

/// Simulates a scenario until it has converged.
fn simulate(generated: &Generated) -> Result<Record, Fault> {
    let plan = plan_of(&generated.scenario).map_err(Fault::Broken)?;
    let mut run = Run::new(plan.clone(), Options::default());
    let mut requests = Vec::new();
    match plan.served {
        Some(_) => requests = client::disturb(&mut run, generated.busy, plan.seed),
        None => run.count_heartbeats(0),
    }
    let mut complaints = converge(&mut run, generated);
    if run.engine.counting.is_void() {
        run = Run::new(plan, Options::default());
        complaints = converge(&mut run, generated);
    }
    let complaints = complaints.map_err(|breach| Fault::Broken(format!("{breach} ({})", run.engine.whereabouts())))?;
    if !complaints.is_empty() {
        return Err(Fault::Stuck([complaints, requests].concat()));
    }
    let record = run.finish();
    let harms = unexplained(&record);
    if harms.is_empty() { Ok(record) } else { Err(Fault::Unexplained(harms)) }
}

/// What is still wrong at the last look. The error is a broken invariant.
fn converge(run: &mut Run, generated: &Generated) -> Result<Vec<String>, String> {
    let mut complaints = Vec::new();
    for look in generated.looks {
        advance(run, run.plan.start + Duration::from_secs(look))?;
        let objects = Objects::of(run.engine.actors.observer());
        complaints = objects.complaints();
        complaints.extend(last_failure(run, &objects));
        if complaints.is_empty() {
            break;
        }
    }
    Ok(complaints)
}

/// A user's run can end at any instant, so nothing may look stalled on the way either.
fn advance(run: &mut Run, end: Time) -> Result<(), String> {
    while run.engine.now() < end && !run.engine.counting.is_void() {
        run.run_until(end.min(run.engine.now() + BETWEEN_CHECKS));
        if let Some(breach) = run.engine.recorder.violations.first().cloned().or_else(|| run.engine.stall()) {
            return Err(breach.message);
        } else if run.engine.actors.observer().truth().slots().len() > MOST_OBJECTS {
            return Err(format!("there are over {MOST_OBJECTS} objects"));
        }
    }
    Ok(())
}

/// A Service with ready pods answers the latest requests.
fn last_failure(run: &Run, objects: &Objects) -> Option<String> {
    let (facts, services) = (run.engine.recorder.facts().iter().rev(), run.engine.actors.traffic_services());
    facts.take_while(|entry| entry.at + Duration::from_secs(15) > run.engine.now()).find_map(|entry| {
        let What::Traffic { sent, ok, .. } = &entry.fact.what else { return None };
        let Subject::Actor(Address::Traffic(client)) = entry.fact.subject else { return None };
        let service = &services[client as usize];
        (objects.could_answer(service.namespace(), service.name()) && ok < sent)
            .then(|| format!("{service} fails requests"))
    })
}

fn save(scenario: &Value) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("convergence");
    std::fs::create_dir_all(&folder).unwrap();
    let file = folder.join(format!("{}.json", scenario["name"].as_str().unwrap()));
    std::fs::write(&file, scenario.to_string()).unwrap();
    file
}

#[expect(clippy::disallowed_methods, reason = "SIM_KEEP_SCENARIOS keeps the files")]
fn keeps_scenarios() -> bool {
    std::env::var_os("SIM_KEEP_SCENARIOS").is_some()
}

#[test]
fn random_scenarios_converge() {
    let seeds = seeds(effort(16, 150));
    let faults = for_each(&seeds, |seed| {
        let generated = generate(*seed);
        let file = save(&generated.scenario);
        let fault = catch_unwind(AssertUnwindSafe(|| simulate(&generated).err()));
        let fault = fault.unwrap_or_else(|_| Some(Fault::Broken("a panic".to_owned())));
        match &fault {
            Some(fault) => println!("{}: {fault:#?}", file.display()),
            None if keeps_scenarios() => {}
            None => std::fs::remove_file(&file).unwrap(),
        }
        fault
    });
    let faults: Vec<Fault> = faults.into_iter().flatten().collect();
    let is_tolerable =
        faults.len() <= seeds.len() / STUCK_ONE_IN && !faults.iter().any(|it| matches!(it, Fault::Broken(_)));
    assert!(is_tolerable, "{} of {} seeds failed", faults.len(), seeds.len());
}

#[test]
#[cfg_attr(not(feature = "planted-bugs"), ignore = "needs --features planted-bugs, as in .ci/run")]
fn lost_wake_ups_that_are_planted_are_found() {
    for (bug, blamed) in BUGS.into_iter().zip(["controller should", "should pull the image"]) {
        let is_found = (1..100).any(|seed| {
            let mut generated = generator::generate(seed);
            generated.scenario["cluster"]["timings"]["plantedBug"] = bug.into();
            matches!(simulate(&generated), Err(Fault::Broken(breach)) if breach.contains(blamed))
        });
        assert!(is_found, "{bug}");
    }
}

#[test]
fn rare_races_converge_and_have_causes() {
    let cases = [
        (1775, "all workers of the taint eviction are busy"),
        (3313, "an owner waits in the queue of the garbage collector"),
        (14573, "a delayed write creates an old revision again"),
        (16477, "a Job loses its pods before it goes"),
        (754, "the pod garbage collector ends a running pod"),
        (7639, "a Job waits for the end of a deleted pod that has no node"),
        (1628, "a roll-out replaces a pod that is newer than its template"),
        (13520, "a ReplicaSet is deleted while no manager leads"),
        (12605, "a pod that never served fails with its node"),
        (2290, "a deleted workload releases its pods late"),
        (3662, "the older of two taints evicts a pod"),
        (4294, "two faults in a row hold up a status"),
        (840249, "a roll-out scales both ReplicaSets before it deletes a pod"),
        (841808, "an orphan with a bad image stays an endpoint"),
        (850581, "a deletion with orphans overtakes one in the foreground"),
        (870116, "the second of two old ReplicaSets has an outdated status"),
    ];
    for_each(&cases, |(seed, case)| {
        if let Err(fault) = simulate(&generate(*seed)) {
            panic!("{case}: {fault:#?}");
        }
    });
}

#[test]
fn a_seed_gives_the_same_scenario_and_the_same_run() {
    for seed in [1, SERVED_ONE_IN] {
        let digest = || simulate(&generate(seed)).unwrap().digest;
        assert_eq!(digest(), digest());
    }
}
