//! Custom kinds that stand for built-in objects, and assumptions that would decide a verdict. The
//! right results of the cases in `tests/whatif/kinds` are model-labelled.

use crate::program::{complaints, printed, status};
use crate::runs::for_each;
use crate::whatif::{ask, sim_line};

fn pair(name: &str) -> String {
    format!("--base kinds/{name}.old.yaml --apply kinds/{name}.new.yaml --prune --accept program:* --until 4m")
}

#[test]
fn the_judges_of_built_in_kinds_find_the_faults_of_custom_ones() {
    let cases = [
        ("failed-job", "unsure", "only the real cluster has"),
        ("operator-pods", "unsure", "may create such pods"),
        ("waits-for-service", "unsure", "only the real cluster has"),
        ("waits-in-loop", "unsure", "can't reach login"),
        ("gives-up", "unsure", "can't reach login"),
        ("json-prefix", "unsure", "valid JSON"),
        ("keda-request", "harm", "no-scaling:"),
        ("one-disk", "unsure", "shared-claim.roll-out:"),
        ("probe-patience", "unsure", "limit.start-up:"),
        ("reloader", "harm", "own-outage:"),
        ("rollout-budget", "harm", "blocked-drains:"),
        ("rollout-config", "unsure", "still-needed:"),
        ("route-host", "noHarmFound", "HTTPRoute blog/site changed"),
        ("route-port", "harm", "port 8080"),
        ("sealed-key", "blocked", "db-user"),
        ("sealed-rotated", "noHarmFound", "SealedSecret blog/site changed"),
    ];
    for_each(&cases, |(case, verdict, fact)| {
        let answer = ask(&pair(case), &[]);
        assert!(answer["verdict"] == *verdict && answer.to_string().contains(fact), "{case}: {answer:#}");
    });
    assert_eq!(ask(&pair("rollout-budget"), &[]), ask(&pair("rollout-budget"), &[]));
}

#[test]
fn a_base_restores_what_an_import_has_masked() {
    let folder = tempfile::tempdir().unwrap();
    let (dump, saved) = ("kinds/saved/dump.json --complete", folder.path().join("saved.yaml").display().to_string());
    assert_eq!(status(&sim_line(&format!("import {dump} -o {saved}"), &[])), 0);
    for (file, verdict) in [("port", "unsure"), ("request", "unsure"), ("flag", "noHarmFound")] {
        for cluster in [dump, &saved] {
            let line = format!("{cluster} --base kinds/saved/old.yaml --apply kinds/saved/{file}.yaml");
            assert_eq!(ask(&line, &[])["verdict"], verdict, "{line}");
        }
    }
}

#[test]
fn every_verb_reads_the_rows_of_the_user() {
    for verb in ["run --no-output", "check", "whatif --restart mail --seed 1 --no-output", "plan --seed 1", "graph"] {
        let output = sim_line(&format!("{verb} kinds/worker.yaml --kinds kinds/rows.yaml"), &[]);
        let without = sim_line(&format!("{verb} kinds/worker.yaml"), &[]);
        assert!(status(&output) < 2, "{verb}: {}", complaints(&output));
        assert!(verb == "graph" || printed(&output) != printed(&without), "{verb}");
        let wrong = sim_line(&format!("{verb} kinds/worker.yaml --kinds kinds/worker.yaml"), &[]);
        assert!(status(&wrong) == 2 && complaints(&wrong).contains("kinds/worker.yaml:1:1"), "{wrong:?}");
    }
}
