//! Random scenarios converge: after a quiet time, every workload has exactly its ready pods,
//! nothing is left over, and no component has work that nothing wakes it for.
//! Every harm has a cause. A run may only stay stuck where [Kubernetes does too](excuses).
//!
//! `SIM_SEEDS=100..400` simulates other seeds. A failure names a file with its scenario, for
//! `sim run` and `sim minimize`. With `SIM_KEEP_SCENARIOS=1`, those of all seeds are kept.
//! With `SIM_REDUCE=failures`, a failure is also [reduced](races) for `tests/races`.
//! `SIM_REDUCE=all` also reduces the runs that have an excuse.

mod cases;
mod client;
mod excuses;
pub mod generator;
mod instants;
mod races;
mod settled;
mod workloads;

use std::collections::{BTreeSet, VecDeque};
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
use excuses::Excuse;
use generator::{Dice, Generated, QUIET_TIMES};
use serde_json::{Value, json};
use settled::{Complaint, Objects};

use crate::runs::{effort, for_each, seeds, write_some_reports};

/// The planted bugs that this module must find.
pub const BUGS: [&str; 2] = ["change-during-sync-lost", "pull-queue-stops"];
/// One in so many seeds also has a client of `sim serve`. Such a run takes several times as long.
const SERVED_ONE_IN: u64 = 8;
/// A seed that is a multiple of this number gets a fault at a timer, unless its run is served.
const ON_TIMER_ONE_IN: u64 = 3;

/// More objects than this mean that a controller creates them in a loop.
const MOST_OBJECTS: usize = 2_000;

/// A starved node is a fault that the generator can't end: pods that leak starve one node after
/// another, each for minutes, until a rollout has replaced them. So the quiet time before the last
/// look begins again after a starvation, but only so often.
const MOST_LATE_LOOKS: usize = 3;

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
enum Fault {
    /// An invariant has broken, or the scenario is not valid.
    Broken(String),
    /// The objects that are not as they should be.
    Stuck(Vec<String>),
    /// Shortages and failed requests without a cause.
    Unexplained(Vec<Unexplained>),
    /// The simulator or a report has panicked.
    Panic,
}

fn plan_of(scenario: &Value) -> Result<Plan, String> {
    let source = Source { file: "random.json".into(), text: scenario.to_string().into(), folder: None };
    Ok(clustersim_scenario::load(&source, &[]).map_err(|errors| errors[0].to_string())?.plan)
}

/// A run that has converged, apart from what its excuses name.
struct Converged {
    record: Record,
    excuses: BTreeSet<Excuse>,
}

/// Simulates a scenario until it has converged.
fn simulate(generated: &Generated) -> Result<Converged, Fault> {
    let (run, result) = run(generated)?;
    let mut excuses = result?;
    let record = run.finish();
    let mut harms = Vec::new();
    for harm in unexplained(&record) {
        match Excuse::of_harm(&harm, &record.facts) {
            Some(excuse) => _ = excuses.insert(excuse),
            None => harms.push(harm),
        }
    }
    if harms.is_empty() { Ok(Converged { record, excuses }) } else { Err(Fault::Unexplained(harms)) }
}

/// Simulates a scenario and may write its reports. A panic is a result, too.
fn attempt(generated: &Generated) -> Result<Converged, Fault> {
    let check = || simulate(generated).inspect(|converged| write_some_reports(&converged.record));
    catch_unwind(AssertUnwindSafe(check)).unwrap_or(Err(Fault::Panic))
}

/// The run at its last look, and what that look has shown.
fn run(generated: &Generated) -> Result<(Run, Result<BTreeSet<Excuse>, Fault>), Fault> {
    let plan = plan_of(&generated.scenario).map_err(Fault::Broken)?;
    let mut run = Run::new(plan.clone(), Options::default());
    match plan.served {
        Some(_) => client::disturb(&mut run, generated.busy, plan.seed),
        None => run.let_sleep(clustersim_simulator::engine::run::Course::AsPlanned),
    }
    let result = converge(&mut run, generated);
    Ok((run, result))
}

/// Returns the excuses for what is still wrong at the last look.
fn converge(run: &mut Run, generated: &Generated) -> Result<BTreeSet<Excuse>, Fault> {
    let broken = |breach: String, run: &Run| Fault::Broken(format!("{breach} ({})", run.engine.whereabouts()));
    let mut complaints = Vec::new();
    let mut looks = VecDeque::from(generated.looks);
    let mut late_looks = 0;
    while let Some(look) = looks.pop_front() {
        advance(run, run.plan.start + Duration::from_secs(look)).map_err(|breach| broken(breach, run))?;
        let objects = Objects::of(run.engine.actors.observer());
        if is_crowded(run) {
            let excuse = Excuse::of_crowd(&objects).map(|excuse| BTreeSet::from([excuse]));
            return excuse.ok_or_else(|| broken(format!("there are over {MOST_OBJECTS} objects"), run));
        }
        complaints = objects.complaints();
        complaints.extend(last_failure(run, &objects));
        if complaints.is_empty() {
            break;
        }
        if looks.is_empty() && late_looks < MOST_LATE_LOOKS {
            looks.extend(look_after_starvation(run).filter(|later| *later > look));
            late_looks += 1;
        }
    }
    let objects = Objects::of(run.engine.actors.observer());
    let mut excuses = BTreeSet::new();
    let mut unexcused = Vec::new();
    for complaint in complaints {
        match Excuse::of(&complaint.object, &objects, run.engine.recorder.facts()) {
            Some(excuse) => _ = excuses.insert(excuse),
            None => unexcused.push(complaint.to_string()),
        }
    }
    if !unexcused.is_empty() {
        return Err(Fault::Stuck(unexcused));
    }
    // Controllers repeat for ever what such a webhook refuses.
    if !excuses.contains(&Excuse::WebhookWithoutRoom) {
        check_busy_controllers(run).map_err(|breach| broken(breach, run))?;
    }
    Ok(excuses)
}

/// The second at which the longest quiet time has passed since a node was last starved.
fn look_after_starvation(run: &Run) -> Option<u64> {
    let mut facts = run.engine.recorder.facts().iter();
    let last = facts.rfind(|entry| matches!(entry.fact.what, What::Starved { .. } | What::Relieved))?;
    Some(last.at.since(run.plan.start).as_secs() + QUIET_TIMES[2])
}

/// The search for stalls leaves out a controller whose queue has items. This repeats the search
/// until each controller has been idle once.
fn check_busy_controllers(run: &mut Run) -> Result<(), String> {
    let limit = run.engine.now() + Duration::from_secs(60);
    let mut unchecked = run.engine.actors.busy_controllers();
    while !unchecked.is_empty() {
        if run.engine.now() > limit {
            return Err(format!("the queues of {unchecked:?} never become empty"));
        }
        advance(run, run.engine.now() + Duration::from_millis(321))?;
        let busy = run.engine.actors.busy_controllers();
        unchecked.retain(|controller| busy.contains(controller));
    }
    Ok(())
}

fn is_crowded(run: &Run) -> bool {
    run.engine.actors.observer().truth().slots().len() > MOST_OBJECTS
}

/// A user's run can end at any instant, so nothing may look stalled on the way either. A crowded
/// run stops early.
fn advance(run: &mut Run, end: Time) -> Result<(), String> {
    while run.engine.now() < end {
        run.run_until(end.min(run.engine.now() + BETWEEN_CHECKS));
        if let Some(breach) = run.engine.recorder.violations.first().cloned().or_else(|| run.engine.stall()) {
            return Err(breach.message);
        } else if is_crowded(run) {
            break;
        }
    }
    Ok(())
}

/// A Service with ready pods answers the latest requests.
fn last_failure(run: &Run, objects: &Objects) -> Option<Complaint> {
    let (facts, services) = (run.engine.recorder.facts().iter().rev(), run.engine.actors.traffic_services());
    facts.take_while(|entry| entry.at + Duration::from_secs(15) > run.engine.now()).find_map(|entry| {
        let What::Traffic { sent, ok, .. } = &entry.fact.what else { return None };
        let Subject::Actor(Address::Traffic(client)) = entry.fact.subject else { return None };
        let service = &services[client as usize];
        let service = objects.service_that_could_answer(service.namespace(), service.name())?;
        (ok < sent).then(|| Complaint { object: service.clone(), what: "fails requests".to_owned() })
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
    let seeds = seeds(effort(10, 150));
    let faults = for_each(&seeds, |seed| {
        let generated = generate(*seed);
        let file = save(&generated.scenario);
        let result = attempt(&generated);
        match &result {
            Ok(Converged { excuses, .. }) if !excuses.is_empty() => println!("seed {seed}: {excuses:?}"),
            Ok(_) if keeps_scenarios() => {}
            Ok(_) => std::fs::remove_file(&file).unwrap(),
            Err(fault) => println!("{}: {fault:#?}", file.display()),
        }
        if races::should_reduce(&result) {
            let race = races::reduce(&generated, &result, &file.with_extension(""));
            println!("seed {seed} is reduced to {}", race.display());
        }
        result.is_err().then_some(*seed)
    });
    assert_eq!(Vec::from_iter(faults.into_iter().flatten()), [0; 0], "these seeds have failed");
}

/// The first scenario in which a planted bug breaks an invariant whose message has these words.
fn first_failure(bug: &str, blamed: &str) -> Option<(Generated, Fault)> {
    (1..100).find_map(|seed| {
        let mut generated = generator::generate(seed);
        generated.scenario["cluster"]["timings"]["plantedBug"] = bug.into();
        let fault = simulate(&generated).err()?;
        matches!(&fault, Fault::Broken(breach) if breach.contains(blamed)).then_some((generated, fault))
    })
}

#[test]
#[cfg_attr(not(feature = "planted-bugs"), ignore = "needs --features planted-bugs, as in .ci/run")]
fn lost_wake_ups_that_are_planted_are_found() {
    for (bug, blamed) in BUGS.into_iter().zip(["controller should", "should pull the image"]) {
        assert!(first_failure(bug, blamed).is_some(), "{bug}");
    }
}

#[test]
fn a_seed_gives_the_same_scenario_and_the_same_run() {
    for seed in [1, SERVED_ONE_IN] {
        let digest = || simulate(&generate(seed)).unwrap().record.digest;
        assert_eq!(digest(), digest());
    }
}
