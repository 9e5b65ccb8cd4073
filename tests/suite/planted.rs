//! Bugs planted in etcd, its Raft and its client, and in controllers are found by the checks that
//! are meant to find them. `tests/planted/found.txt` lists each bug with runs that show it. Without
//! the feature `planted-bugs`, only the list itself is tested.
#![cfg_attr(
    not(feature = "planted-bugs"),
    expect(dead_code, reason = "only runs with planted bugs use all fields of a line")
)]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// One line of the list without its median.
struct Line<'a> {
    bug: &'a str,
    scenario: &'a str,
    /// Each of them showed the bug when it was listed. One is enough, because any change of the
    /// simulation moves the events of all runs.
    seeds: Vec<u64>,
    /// Part of the check's message.
    words: &'a str,
}

/// How often the search for a bug is repeated, each time with other seeds.
const CAMPAIGNS: u64 = 20;

fn lines(text: &str) -> Vec<Line<'_>> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| {
            let parts: Vec<&str> = line.split('|').map(str::trim).collect();
            let [bug, scenario, seeds, _median, words] = parts[..] else { panic!("a line has five parts: {line}") };
            let seeds = seeds.split(' ').map(|seed| seed.parse().expect("a seed is a number")).collect();
            Line { bug, scenario, seeds, words }
        })
        .collect()
}

fn list() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/planted/found.txt")
}

fn read() -> String {
    std::fs::read_to_string(list()).unwrap()
}

#[test]
fn every_bug_is_in_the_list() {
    let text = read();
    let listed: BTreeSet<String> = lines(&text)
        .iter()
        .map(|line| line.bug)
        .chain(crate::quiet::BUGS)
        .chain(crate::convergence::BUGS)
        .map(str::to_owned)
        .collect();
    let source = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/base/planted.rs")).unwrap();
    let body = source.split_once("pub enum Bug {").unwrap().1.split_once("\n}").unwrap().0;
    let names = body.lines().map(str::trim).filter(|line| line.ends_with(',') && !line.starts_with("//"));
    let kebab = |name: &str| {
        let mut text = String::new();
        for letter in name.trim_end_matches(',').chars() {
            if letter.is_uppercase() && !text.is_empty() {
                text.push('-');
            }
            text.extend(letter.to_lowercase());
        }
        text
    };
    assert_eq!(names.map(kebab).collect::<BTreeSet<String>>(), listed);
}

#[cfg(feature = "planted-bugs")]
mod with_planted_bugs {
    use clustersim_simulator::engine::Options;
    use rayon::prelude::*;

    use super::*;

    /// The violations that all checks find in a run.
    fn violations(scenario: &str, seed: u64, bug: Option<&str>) -> Vec<String> {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/planted").join(format!("{scenario}.json"));
        let name = if path.exists() { path.display().to_string() } else { scenario.to_owned() };
        let mut sets = vec![format!("seed={seed}")];
        sets.extend(bug.map(|bug| format!("cluster.timings.plantedBug={bug}")));
        let plan = clustersim_scenario::load(&clustersim_scenario::find(&name).unwrap(), &sets).unwrap().plan;
        // Some bugs violate an assertion of the store itself, which ends the run.
        match clustersim_simulation::simulate_with(plan, Options { check_full: true, ..Options::default() }) {
            Ok(record) => record.violations.iter().map(ToString::to_string).collect(),
            Err(_) => vec!["an assertion failed".to_owned()],
        }
    }

    #[test]
    fn every_planted_bug_is_found_by_the_check_that_is_meant_to_find_it() {
        let text = read();
        let missed = lines(&text).into_iter().filter_map(|Line { bug, scenario, seeds, words }| {
            let mut found = Vec::new();
            let is_found = seeds.iter().any(|seed| {
                found = violations(scenario, *seed, Some(bug));
                found.iter().any(|violation| violation.contains(words))
            });
            (!is_found).then(|| format!("{bug} in {scenario} with the seeds {seeds:?}: {found:?} has no \"{words}\""))
        });
        let missed: Vec<String> = missed.collect();
        assert!(missed.is_empty(), "{}", missed.join("\n"));
    }

    #[test]
    fn the_same_runs_without_planted_bugs_have_no_violations() {
        let text = read();
        let all = lines(&text);
        let runs: BTreeSet<(&str, u64)> =
            all.iter().flat_map(|line| line.seeds.iter().map(|seed| (line.scenario, *seed))).collect();
        for (scenario, seed) in runs {
            assert_eq!(violations(scenario, seed, None), [""; 0], "{scenario} with seed {seed}");
        }
    }

    /// The number of seeds until any check finds the bug.
    fn seeds_needed(line: &Line, campaign: u64) -> u64 {
        let first = campaign * 1000;
        let found = (first..first + 1000).find(|seed| !violations(line.scenario, *seed, Some(line.bug)).is_empty());
        1 + found.unwrap_or_else(|| {
            panic!("{} is not found in {} by seeds {first} to {}", line.bug, line.scenario, first + 999)
        }) - first
    }

    #[test]
    #[ignore = "planted: takes minutes"]
    fn finding_each_bug_takes_the_listed_number_of_seeds() {
        let text = read();
        let measured: Vec<String> = lines(&text)
            .iter()
            .map(|line| {
                let mut needed: Vec<u64> =
                    (0..CAMPAIGNS).into_par_iter().map(|campaign| seeds_needed(line, campaign)).collect();
                needed.sort_unstable();
                // The lower median, which is a count that occurred.
                let median = needed[needed.len() / 2 - 1];
                println!("{}: {needed:?}", line.bug);
                let seeds: Vec<String> = line.seeds.iter().map(u64::to_string).collect();
                format!("{} | {} | {} | {median} | {}", line.bug, line.scenario, seeds.join(" "), line.words)
            })
            .collect();
        let head = text.lines().filter(|line| line.starts_with('#')).map(str::to_owned);
        let found: String = head.chain(measured).map(|line| line + "\n").collect();
        #[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the list")]
        let update = std::env::var_os("UPDATE_GOLDENS").is_some();
        if update {
            std::fs::write(list(), found).unwrap();
        } else {
            assert_eq!(found, text, "UPDATE_GOLDENS=1 rewrites the list");
        }
    }
}
