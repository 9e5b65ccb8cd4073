//! Decides whether a smaller scenario still fails in the same way.
//!
//! A scenario fails by expectations or by a broken invariant; a panic of the simulator counts as
//! one. All expectations that failed must fail again. The others are removed at once, since they
//! don't influence the run. The same check must find a broken invariant again. A panic must have
//! the same first line, apart from numbers.
//!
//! An expectation must not fail for a new reason: "ten pods are ready" fails at once with nine
//! pods. So if an expectation holds in the original scenario without its faults, it must also hold
//! in each candidate without its faults. If it fails without faults but holds without steps, the
//! same goes for the steps.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use clustersim_base::digest::Digester;
use clustersim_base::{Name, SortedMap};
use clustersim_manifest::Node;
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{Plan, When};
use clustersim_simulator::engine::record::{Record, Verdict};

use super::{SearchProgress, tree};

/// How the original scenario failed, and what has been tried so far.
pub struct Goal<'w> {
    source: Source,
    fails: Fails,
    /// Also run the expensive checks, which must find their violation again.
    check_full: bool,
    /// All expectations are judged at given times, none at the end, so a shorter run may fail in
    /// the same way.
    pub may_be_shorter: bool,
    tried: Mutex<SortedMap<u128, bool>>,
    /// Which expectations hold without the faults or steps, by a digest of the plan.
    controls: Mutex<SortedMap<u128, Vec<bool>>>,
    runs: AtomicUsize,
    part: Mutex<String>,
    watch: &'w (dyn Fn(SearchProgress) + Sync),
}

enum Fails {
    /// All remaining expectations fail. `guarded` marks those that hold without the faults or steps
    /// in `cause`.
    Expectations { cause: DependsOn, guarded: Vec<bool> },
    /// This check finds a broken invariant.
    Invariant(Name),
    /// The simulator panics with this message, as [`outline`] gives it.
    Panic(String),
}

/// What a failure depends on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DependsOn {
    Faults,
    Steps,
    Neither,
}

impl<'w> Goal<'w> {
    /// Simulates the scenario. Returns the goal, and the tree without expectations that hold;
    /// `None` if nothing fails.
    pub fn new(
        source: Source,
        whole: Node,
        check_full: bool,
        watch: &'w (dyn Fn(SearchProgress) + Sync),
    ) -> Option<(Goal<'w>, Node)> {
        let mut goal = Goal {
            source,
            fails: Fails::Panic(String::new()),
            check_full,
            may_be_shorter: true,
            tried: Mutex::default(),
            controls: Mutex::default(),
            runs: AtomicUsize::new(0),
            part: Mutex::default(),
            watch,
        };
        goal.now_at("the scenario as it is");
        let count = tree::length(&whole, "expectations").unwrap_or(0);
        let plan = goal.plan(&whole).expect("the scenario was loaded before");
        let (held, broken) = match goal.simulate(plan) {
            Ok(record) => {
                let broken = record.failed_checks.first().cloned().map(Fails::Invariant);
                let held = |verdict: &Verdict| !verdict.failed();
                ((0..count).filter(|&index| held(&record.expectations[index])).collect::<Vec<usize>>(), broken)
            }
            Err(message) => ((0..count).collect(), Some(Fails::Panic(outline(&message)))),
        };
        if let Some(fails) = broken {
            goal.fails = fails;
            let all: Vec<usize> = (0..count).collect();
            let tree = tree::without_items(&whole, "expectations", &all).expect("nothing names expectations");
            return Some((goal, tree));
        }
        if held.len() == count {
            return None;
        }
        let tree = tree::without_items(&whole, "expectations", &held).expect("nothing names expectations");
        let at_the_end = |index: usize| {
            ["atEnd", "eventually"].iter().any(|when| tree.at(&format!("expectations[{index}].{when}")).is_some())
        };
        goal.may_be_shorter = !(0..count - held.len()).any(at_the_end);
        let guard = [DependsOn::Faults, DependsOn::Steps].into_iter().find_map(|cause| {
            let held = goal.without(cause, &tree)?;
            held.contains(&true).then_some((cause, held))
        });
        let (cause, guarded) = guard.unwrap_or((DependsOn::Neither, vec![false; count - held.len()]));
        goal.fails = Fails::Expectations { cause, guarded };
        Some((goal, tree))
    }

    /// Reports the part that is tried next to `watch`.
    pub fn now_at(&self, part: &str) {
        part.clone_into(&mut self.part.lock().unwrap_or_else(PoisonError::into_inner));
        self.report_progress(None);
    }

    /// Whether a candidate still fails in the same way. One that is not a valid scenario doesn't.
    pub fn still_fails(&self, tree: &Node) -> bool {
        let key = digest(tree.to_json_text().as_bytes());
        if let Some(&known) = self.tried.lock().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return known;
        }
        let fails = self.plan(tree).is_some_and(|plan| self.fails_alike(plan, tree));
        self.tried.lock().unwrap_or_else(PoisonError::into_inner).insert(key, fails);
        fails
    }

    fn fails_alike(&self, plan: Plan, tree: &Node) -> bool {
        let outcome = self.simulate(plan);
        match (&self.fails, outcome) {
            (Fails::Panic(known), Err(message)) => outline(&message) == *known,
            (Fails::Invariant(check), Ok(record)) => record.failed_checks.contains(check),
            (Fails::Panic(_), Ok(_)) | (Fails::Invariant(_) | Fails::Expectations { .. }, Err(_)) => false,
            (Fails::Expectations { cause, guarded }, Ok(record)) => {
                record.violations.is_empty()
                    && record.expectations.iter().all(Verdict::failed)
                    && (*cause == DependsOn::Neither
                        || self
                            .without(*cause, tree)
                            .is_some_and(|held| guarded.iter().zip(held).all(|(guarded, held)| !guarded || held)))
            }
        }
    }

    /// Which expectations hold without the faults, or without the steps. `None` if that is not a
    /// valid scenario.
    fn without(&self, cause: DependsOn, tree: &Node) -> Option<Vec<bool>> {
        let plan = match cause {
            DependsOn::Faults => without_faults(self.plan(tree)?),
            DependsOn::Steps => {
                let all: Vec<usize> = (0..tree::length(tree, "steps").unwrap_or(0)).collect();
                self.plan(&tree::without_items(tree, "steps", &all)?)?
            }
            DependsOn::Neither => return None,
        };
        let key = digest(format!("{plan:?}").as_bytes());
        if let Some(known) = self.controls.lock().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return Some(known.clone());
        }
        let record = self.simulate(plan).ok()?;
        let held: Vec<bool> = record.expectations.iter().map(|verdict| verdict.reached && verdict.held).collect();
        self.controls.lock().unwrap_or_else(PoisonError::into_inner).insert(key, held.clone());
        Some(held)
    }

    /// Descriptions of a tree's faults and steps.
    pub fn left(&self, tree: &Node) -> Vec<String> {
        let Some(plan) = self.plan(tree) else { return Vec::new() };
        let at = |at: clustersim_base::Time| clustersim_scenario::units::format_duration(at.since(plan.start));
        let steps = plan.steps.iter().map(|step| format!("{}  step: {}", at(step.at), step.description));
        let faults = plan.faults.iter().map(|fault| format!("{}  fault: {}", at(fault.at), fault.description));
        faults.chain(steps).collect()
    }

    /// Descriptions of everything that fails in a tree, with what the run showed.
    pub fn fails(&self, tree: &Node) -> Vec<String> {
        match self.plan(tree).map(|plan| self.simulate(plan)) {
            None => Vec::new(),
            Some(Err(words)) => vec![format!("the simulator panicked: {words}")],
            Some(Ok(record)) => {
                let broken = record.violations.iter().map(|violation| format!("a broken invariant: {violation}"));
                let failed = record.expectations.iter().filter(|verdict| verdict.failed());
                broken.chain(failed.map(|verdict| format!("{}: {}", verdict.description, verdict.seen))).collect()
            }
        }
    }

    fn plan(&self, tree: &Node) -> Option<Plan> {
        let source = Source { text: tree.to_json_text().into_bytes(), ..self.source.clone() };
        clustersim_scenario::load(&source, &[]).ok().map(|loaded| loaded.plan)
    }

    fn simulate(&self, plan: Plan) -> Result<Record, String> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.report_progress(None);
        clustersim_simulation::simulate_with(plan, Options { check_full: self.check_full, ..Options::default() })
    }

    pub fn report_progress(&self, smaller: Option<String>) {
        let part = self.part.lock().unwrap_or_else(PoisonError::into_inner).clone();
        (self.watch)(SearchProgress { part: &part, runs: self.runs.load(Ordering::Relaxed), smaller });
    }
}

/// Expectations that are relative to a fault keep their absolute time.
fn without_faults(mut plan: Plan) -> Plan {
    for expectation in &mut plan.expectations {
        if let When::Within { fault, limit } = expectation.when
            && let Some(fault) = plan.faults.get(fault)
        {
            expectation.when = When::By(fault.at + limit);
        }
    }
    plan.faults.clear();
    plan
}

fn digest(bytes: &[u8]) -> u128 {
    let mut digester = Digester::default();
    digester.bytes(bytes);
    digester.digest().0
}

/// The first line of a panic's message, with `#` for each run of digits.
fn outline(message: &str) -> String {
    let mut plain = String::new();
    for letter in message.chars().take_while(|letter| *letter != '\n') {
        match letter.is_ascii_digit() {
            false => plain.push(letter),
            true if plain.ends_with('#') => {}
            true => plain.push('#'),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panics_are_compared_without_their_numbers_and_values() {
        assert_eq!(outline("etcd-2 has no entry 17\n  left: [a, b]"), "etcd-# has no entry #");
    }
}
