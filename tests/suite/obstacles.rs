//! `sim whatif` names the obstacle of a pod, and a remedy that fits it. `incidents.rs` has the same
//! for summaries and stories.

use std::path::Path;

use serde_json::Value;

use crate::program::{complaints, printed, sim};

/// The JSON that `sim whatif` prints in `tests/obstacles`.
fn ask(question: &str) -> String {
    let arguments = ["whatif", "--json", "--no-output", "--seeds", "1..=1"].into_iter().chain(question.split(' '));
    let output = sim(Path::new("tests/obstacles"), &arguments.collect::<Vec<_>>());
    assert!(!printed(&output).is_empty(), "{question}: {}", complaints(&output));
    printed(&output).to_owned()
}

/// Checks the first finding, and that nothing asks for more time.
#[track_caller]
fn assert_blocked(question: &str, cause: &str, instead: &str) {
    let text = ask(question);
    let answer: Value = serde_json::from_str(&text).unwrap();
    let has = |field: &str, words: &str| answer["findings"][0][field].as_str().is_some_and(|it| it.contains(words));
    assert!(answer["verdict"] == "blocked" && has("cause", cause) && has("instead", instead), "{answer:#}");
    assert!(!text.contains("more time") && answer["seeds"][0]["steady"] == true, "{answer:#}");
}

#[test]
fn a_roll_out_that_waits_for_its_own_volume_needs_recreate() {
    let question = "one-volume.yaml --complete --restart deploy/shop/web";
    let text = ask(question);
    let answer: Value = serde_json::from_str(&text).unwrap();
    let finding = &answer["findings"][0];
    for words in ["Multi-Attach error", "without an outage", "use the strategy Recreate"] {
        assert!(finding["cause"].as_str().unwrap().contains(words), "{answer:#}");
    }
    // Recreate brings an outage, so it is the user's choice, and no remedy.
    assert!(answer["verdict"] == "blocked" && finding["instead"].is_null(), "{answer:#}");
    assert!(!text.contains("more time") && answer["seeds"][0]["steady"] == true, "{answer:#}");
    assert_eq!(text, ask(question));
}

#[test]
fn recreate_does_not_help_two_replicas_with_one_volume() {
    assert_blocked(
        "one-volume.yaml --complete --scale deploy/shop/web=2",
        "Multi-Attach error",
        "a PersistentVolumeClaim of its own",
    );
}

#[test]
fn a_claim_with_an_unknown_class_needs_the_class() {
    let question = "one-volume.yaml --complete --apply unknown-class.yaml";
    assert_blocked(question, "the StorageClass gp9 does not exist", "create the StorageClass gp9");
}
