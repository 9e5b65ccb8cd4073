//! Faults at the very instant of a timer. A drawn time never meets one, but the round times of
//! users do, and a component may then take a step on a machine that has just stopped.

use std::panic::{AssertUnwindSafe, catch_unwind};

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::{Address, Member, NodeId, Replica, Server};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::run::Actors;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use super::generator::{Dice, LASTING_NODES};
use super::{advance, keeps_scenarios, plan_of, save};
use crate::runs::{effort, for_each, load, seeds};

/// A later timer is not waited for.
const HORIZON: Duration = Duration::from_secs(10);

/// Adds a short fault that begins at its target's next timer. `after` is in milliseconds.
pub fn add_fault(scenario: &mut Value, after: u64, dice: &mut Dice) {
    let mut run = Run::new(plan_of(scenario).unwrap(), Options::default());
    run.run_until(run.plan.start + Duration::from_millis(after));
    let node = dice.between(0, LASTING_NODES - 1) as usize;
    let mut kinds = vec!["powerLoss", "reboot", "freeze", "partition", "kill", "pause", "diskStall"];
    let (address, process, place) = if dice.one_in(3) {
        let (address, process) = dice.pick(&[
            (Address::Etcd(Member(1)), "etcd-1"),
            (Address::Api(Server(1)), "apiserver-1"),
            (Address::Manager(Replica(1)), "controller-manager-1"),
            (Address::Scheduler(Replica(1)), "scheduler-1"),
        ]);
        (address, process.to_owned(), json!({ "machines": ["control-plane-1"] }))
    } else {
        kinds.extend(["powerLoss", "reboot", "runtimePause"]);
        let name = &run.plan.nodes[node].shape.name;
        (Address::Kubelet(NodeId(node as u32)), format!("kubelet-{name}"), json!({ "nodes": [name] }))
    };
    let timer = if matches!(address, Address::Kubelet(_)) && dice.one_in(3) {
        let (container_runtime, _) = run.engine.host.place(run.plan.nodes[node].machine);
        container_runtime.deadline()
    } else if run.engine.is_up(address) {
        run.engine.actors.deadline(address)
    } else {
        Time::NEVER
    };
    let now = run.engine.now();
    let at = if (now..now + HORIZON).contains(&timer) { timer } else { run.engine.next_event() };
    let kind = dice.pick(&kinds);
    let target = match kind {
        "kill" | "pause" => json!([process]),
        "partition" => json!({ "from": place }),
        _ => place,
    };
    // After whole seconds, the end of the fault meets a periodic timer, too.
    let lasts = dice.pick(&["1ns", "1s", "2s", "5s", "10s"]);
    let fault = json!({ "at": format!("{}ns", at.since(run.plan.start).nanos()), "for": lasts, kind: target });
    scenario["faults"].as_array_mut().unwrap().push(fault);
}

#[test]
fn faults_at_the_instants_of_timers_break_nothing() {
    let busy: Value = load("tests/panics/many-timers.yaml", &[]).resolved.parse().unwrap();
    let failures = for_each(&seeds(effort(10, 150)), |seed| {
        let mut dice = Dice::new(*seed, "instants");
        let mut scenario = busy.clone();
        scenario["seed"] = json!(seed);
        scenario["name"] = format!("instants-{seed}").into();
        scenario["cluster"]["timings"]["kubelet"]["shutdownGracePeriod"] = dice.pick(&["0s", "2s", "5s"]).into();
        let simulate = || {
            let mut after = 0;
            for _ in 0..4 {
                // Without a pause, two faults may share an instant.
                after += dice.pick(&[0, 1, 1, 1]) * dice.between(1, 10_000);
                add_fault(&mut scenario, after, &mut dice);
            }
            let mut run = Run::new(plan_of(&scenario)?, Options::default());
            let end = run.end();
            advance(&mut run, end)?;
            assert!(!super::is_crowded(&run), "a controller creates objects in a loop");
            crate::runs::write_some_reports(&run.finish());
            Ok(())
        };
        let failure = catch_unwind(AssertUnwindSafe(simulate)).unwrap_or_else(|_| Err("a panic".to_owned())).err();
        if keeps_scenarios() {
            save(&scenario);
        }
        failure.map(|why| format!("{}: {why}\n", save(&scenario).display()))
    });
    let failures: String = failures.into_iter().flatten().collect();
    assert!(failures.is_empty(), "{failures}");
}
