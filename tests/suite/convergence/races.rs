//! The rare races in `tests/races`, and the reduction that makes such a file of a failed seed.
//! Seeds would not do: any change of the generator gives them another meaning.

use std::collections::BTreeSet;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use clustersim_analysis::model::Model;
use clustersim_base::Time;
use clustersim_simulator::engine::record::Entry;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::excuses::Excuse;
use super::generator::Generated;
use super::{Converged, Fault, attempt, run, simulate};
use crate::runs::{for_each, sample};

#[derive(Serialize, Deserialize)]
struct Race {
    /// Empty if the run must converge.
    excuses: BTreeSet<Excuse>,
    #[serde(flatten)]
    generated: Generated,
}

/// What a smaller scenario must still show.
fn symptom(result: &Result<Converged, Fault>) -> String {
    match result {
        Ok(converged) => format!("{:?}", converged.excuses),
        Err(Fault::Broken(breach)) => breach.chars().take(20).collect(),
        Err(Fault::Stuck(complaints)) => complaints[0].split(['-', ':']).take(1).collect(),
        Err(Fault::Unexplained(harms)) => format!("no cause for {}", harms[0].object),
        Err(Fault::Panic) => "a panic".to_owned(),
    }
}

/// Removes as many items of a list as possible, in ever smaller pieces.
fn reduce_list(generated: &mut Generated, list: &str, wanted: &str) {
    // The steps after the busy time repair the cluster. Without them it would rightly stay broken.
    let busy_until = generated.busy.1;
    let may_go = |item: &Value| {
        let at = item["at"].as_str().and_then(|at| at.strip_suffix("ms")?.parse::<u64>().ok());
        list != "steps" || at.is_some_and(|at| at <= busy_until)
    };
    let removable =
        |generated: &Generated| generated.scenario[list].as_array().unwrap().iter().take_while(|it| may_go(it)).count();
    let mut piece = removable(generated).div_ceil(2);
    while piece > 0 {
        let mut end = removable(generated);
        while end > 0 {
            let start = end.saturating_sub(piece);
            let mut smaller = generated.clone();
            smaller.scenario[list].as_array_mut().unwrap().drain(start..end);
            if symptom(&attempt(&smaller)) == wanted {
                *generated = smaller;
            }
            end = start;
        }
        piece /= 2;
    }
}

#[expect(clippy::disallowed_methods, reason = "the reduction takes minutes, so a variable asks for it")]
pub fn should_reduce(result: &Result<Converged, Fault>) -> bool {
    match std::env::var("SIM_REDUCE").as_deref() {
        Err(_) => false,
        Ok("failures") => result.is_err(),
        Ok("all") => !result.as_ref().is_ok_and(|converged| converged.excuses.is_empty()),
        Ok(other) => panic!("SIM_REDUCE={other} is neither `failures` nor `all`"),
    }
}

/// Writes a smaller scenario with the same result into a folder, and the files of its run. Returns
/// the file for `tests/races`.
pub fn reduce(generated: &Generated, result: &Result<Converged, Fault>, folder: &Path) -> PathBuf {
    let mut generated = generated.clone();
    for list in ["faults", "steps", "traffic"] {
        reduce_list(&mut generated, list, &symptom(result));
    }
    let scenario = generated.scenario.to_string();
    let write_run = || {
        let record = run(&generated).unwrap().0.finish();
        clustersim_report::write_all(&record, &scenario, folder, false).unwrap();
    };
    if catch_unwind(AssertUnwindSafe(write_run)).is_err() {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("scenario.json"), &scenario).unwrap();
    }
    let excuses = result.as_ref().map(|converged| converged.excuses.clone()).unwrap_or_default();
    let file = folder.join("race.json");
    fs::write(&file, serde_json::to_string(&Race { excuses, generated }).unwrap() + "\n").unwrap();
    file
}

#[test]
#[cfg_attr(not(feature = "planted-bugs"), ignore = "needs --features planted-bugs, as in .ci/run")]
fn a_failure_is_reduced_to_a_smaller_scenario_that_fails_alike() {
    let (generated, failure) = super::first_failure(super::BUGS[0], "controller should").unwrap();
    let (result, folder) = (Err(failure), tempfile::tempdir().unwrap());
    let race: Race = serde_json::from_slice(&fs::read(reduce(&generated, &result, folder.path())).unwrap()).unwrap();
    assert_eq!(symptom(&simulate(&race.generated)), symptom(&result));
    let steps = |generated: &Generated| generated.scenario["steps"].as_array().unwrap().len();
    assert!(steps(&race.generated) < steps(&generated) && folder.path().join("scenario.json").exists());
}

#[test]
fn rare_races_have_causes_and_converge_or_have_their_excuse() {
    let mut files = Vec::from_iter(fs::read_dir("tests/races").unwrap().map(|entry| entry.unwrap().path()));
    files.sort();
    let failures = for_each(&sample(&files, 8), |file| {
        let Race { excuses, generated } = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
        match simulate(&generated).map(|converged| converged.excuses) {
            Ok(found) if found == excuses => String::new(),
            other => format!("{}: {other:#?}\n", file.display()),
        }
    });
    assert!(!files.is_empty() && failures.concat().is_empty(), "{}", failures.concat());
}

#[test]
fn the_effects_that_come_late_have_the_right_origin() {
    let (deleted, not_ready) = ("DeletionMarked", "NodeReady");
    let cases = [
        ("a-spot-node-shuts-down-below-a-daemonset", not_ready, 164, "interruption of 1 spot node"),
        ("a-frozen-node-thaws-and-is-not-ready", not_ready, 145, "freeze of worker-2"),
        ("a-delayed-deletion-hits-a-pod-on-a-tainted-node", not_ready, 129, "pause of kubelet-worker-2"),
        ("a-delayed-deletion-hits-a-pod-on-a-tainted-node", deleted, 132, "scale ReplicaSet default/rep1 to 4"),
        ("a-delayed-write-gives-a-node-a-second-pod-of-a-daemonset", deleted, 400, "pause of etcd-3"),
        ("a-new-manager-creates-a-pod-for-an-emptied-replicaset", "Removed", 200, "image of Deployment default/dep1"),
        ("a-new-manager-collects-the-replicaset-of-a-former-deployment", "Removed", 123, "delete Deployment"),
        ("a-pod-is-deleted-before-its-slice-shows-it-ready", "Traffic", 86, "restart StatefulSet shop/sta1"),
    ];
    for_each(&cases, |(name, kind, second, expected)| {
        let race: Race = serde_json::from_slice(&fs::read(format!("tests/races/{name}.json")).unwrap()).unwrap();
        let record = simulate(&race.generated).unwrap().record;
        let is_effect = |entry: &Entry| entry.at >= Time::from_secs(*second) && entry.fact.what.kind() == *kind;
        let effect = record.facts.iter().position(is_effect).unwrap();
        let model = Model::new(&record);
        let origin = model.description(model.origin(effect));
        assert!(origin.contains(expected), "{name}: {origin}");
    });
}
