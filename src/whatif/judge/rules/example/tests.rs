//! Checks each rule against its example, and that the stages of the judges stay apart.

use std::fs;
use std::path::{Path, PathBuf};

use clustersim_base::random::Seed;

use super::loaded::LoadedExample;
use crate::Assumption;
use crate::judge::rules::{self, Edit, RULES, Rule};
use crate::judge::{Class, Ruling};

/// The rules that report something although no object changes, each with the reason.
const WITHOUT_CONTROL: [(&str, &str); 3] = [
    ("arrival::missing_pods", "the cluster lacks these pods before any change"),
    ("masked::equal_values", "a masked value can't show that the manifest is the old one"),
    ("masked::unknown_values", "a masked command can't show that the manifest is the old one"),
];

const SHUFFLES: u64 = 5;

/// The classes and names of the findings, and the sentences of the assumptions.
fn report(rule: &Rule, edit: &Edit) -> (Vec<(Class, String)>, Vec<String>) {
    let Ruling { findings, assumptions } = (rule.apply)(edit);
    let findings = findings.iter().map(|finding| (finding.class, finding.name.to_string()));
    (findings.collect(), assumptions.into_iter().map(Assumption::sentence).collect())
}

#[test]
fn each_rule_gives_exactly_what_its_example_states() {
    let mut wrong = Vec::new();
    for rule in RULES {
        let example = (rule.example)();
        assert!(example.findings.len() + example.assumptions.len() > 0, "the example of {} states nothing", rule.name);
        let given = report(rule, &LoadedExample::new(rule.name, &example).edit());
        let stated = (example.findings, example.assumptions);
        if given != stated {
            wrong.push(format!("{}\n  states {stated:?}\n  gives  {given:?}", rule.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn no_rule_reports_anything_if_nothing_changes() {
    let mut wrong = Vec::new();
    for rule in RULES {
        let exception = WITHOUT_CONTROL.iter().find(|(name, _)| *name == rule.name);
        let loaded = LoadedExample::new(rule.name, &(rule.example)().unchanged());
        let given = report(rule, &loaded.edit());
        let is_silent = given == Default::default();
        match exception {
            None if !is_silent => wrong.push(format!("{} gives {given:?} for the old manifests", rule.name)),
            Some((name, why)) if is_silent => wrong.push(format!("{name} needs no exception ({why})")),
            None | Some(_) => {}
        }

        let edit = Edit { steps: &[], indexes: &Default::default(), ..loaded.edit() };
        let given = report(rule, &Edit { after: edit.before, written: &Default::default(), ..edit });
        if exception.is_none() && given != Default::default() {
            wrong.push(format!("{} gives {given:?} without any step", rule.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_order_of_the_rules_does_not_matter() {
    for rule in RULES {
        let example = (rule.example)();
        // Each order gets its own experiment, since the first rule that needs an index computes it.
        let result = |order: &[Rule]| {
            let ruling = rules::apply(order, &LoadedExample::new(rule.name, &example).edit());
            (serde_json::to_value(ruling.findings).unwrap(), ruling.assumptions)
        };
        let expected = result(RULES);
        for seed in 0..SHUFFLES {
            let mut shuffled = RULES.to_vec();
            Seed(seed).stream(rule.name).shuffle(&mut shuffled);
            assert_eq!(result(&shuffled), expected, "the example of {}, with the seed {seed}", rule.name);
        }
    }
}

/// The source files below a folder of this crate that have `text`, relative to the crate.
fn files_with(folder: &str, text: &str) -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    let mut next = vec![root.join(folder)];
    while let Some(path) = next.pop() {
        if path.is_dir() {
            next.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|it| it == "rs") && fs::read_to_string(&path).unwrap().contains(text) {
            found.push(path.strip_prefix(root).unwrap().to_owned());
        }
    }
    found
}

// The tests below write each string in two parts, so that this file doesn't contain it.

#[test]
fn no_rule_sees_a_run() {
    for text in [concat!("crate::", "run"), concat!("Observed", "Run")] {
        assert!(!files_with("judge", text).is_empty(), "the effects no longer use {text}: update this test");
        let files = files_with("judge/rules", text);
        assert!(files.is_empty(), "{files:?} use {text}: a judge that needs the run belongs in judge/effects");
    }
}

#[test]
fn only_merging_rules_alter_the_findings_of_others() {
    let text = concat!("mut ", "Merging");
    let mut files = files_with("", text);
    assert!(!files.is_empty(), "no file has `{text}`: update this test");
    files.retain(|file| !file.starts_with("judge/merging") && file != Path::new("check_up/standard.rs"));
    assert!(files.is_empty(), "{files:?} take `&{text}`: move that code to judge/merging");
}
