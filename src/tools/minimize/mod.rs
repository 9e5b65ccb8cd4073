//! Finds a smaller scenario that still fails (`sim minimize`).
//!
//! It starts from a scenario that fails with a seed and removes what the failure doesn't need, in
//! this order:
//!
//! 1. items of the lists at the top of the file: faults, steps, clients, traffic, objects
//!    ([`tree::top_lists`]). Large groups are tried first and single items last (delta debugging,
//!    Zeller and Hildebrandt 2002);
//! 2. time, as soon as nothing late is left;
//! 3. settings within the remaining items, then settings of the cluster;
//! 4. numbers such as counts, replicas and nodes, by doubling and bisection.
//!
//! Each candidate is loaded and simulated like any scenario, and [`goal`] decides whether it still
//! fails in the same way. Of several such candidates, the first in a fixed order is taken, so the
//! number of threads doesn't change the result. A run ends at its first broken invariant, which
//! makes failing candidates cheap.
//!
//! Faults that are drawn at random are first written out, so that each can be removed alone.
//!
//! Invariant: the result fails as the original did, and no single fault, step, client, source of
//! traffic or object can be removed from it (unless the rounds ran out). The times of faults, and
//! manifests apart from their replicas, are not reduced.

mod goal;
mod search;
mod tree;

use clustersim_base::Duration;
use clustersim_manifest::{InputError, Node, Syntax, parse_path};
use clustersim_scenario::Source;
use clustersim_scenario::units::{format_duration, parse_duration};
use goal::Goal;
use rayon::ThreadPoolBuilder;

/// The most rounds. A round can succeed after an earlier one failed, because what was removed late
/// may make other parts unnecessary.
const ROUNDS: usize = 4;

/// A smaller scenario that still fails.
pub struct Minimal {
    pub name: String,
    pub seed: u64,
    /// The file's content: JSON.
    pub text: String,
    /// What was removed, one line each.
    pub removed: Vec<String>,
    /// Descriptions of the faults and steps that are left.
    pub left: Vec<String>,
    /// What fails, each with what the run showed.
    pub fails: Vec<String>,
}

/// Why there is no smaller scenario.
#[derive(Debug)]
pub enum NotReduced {
    Input(Vec<InputError>),
    /// All expectations and invariants hold.
    Holds {
        seed: u64,
    },
}

/// The progress of the search.
pub struct SearchProgress<'a> {
    /// The part that is being reduced: `faults`, `cluster.nodes[0].count`.
    pub part: &'a str,
    pub runs: usize,
    /// The file of a scenario that still fails, if the search has just found a smaller one.
    pub smaller: Option<String>,
}

/// Reduces a scenario on `jobs` threads. `sets` are settings as for a run. `check_full` also runs
/// the expensive checks.
pub fn minimize(
    source: &Source,
    sets: &[String],
    check_full: bool,
    jobs: usize,
    watch: &(dyn Fn(SearchProgress) + Sync),
) -> Result<Minimal, NotReduced> {
    let loaded = clustersim_scenario::load(source, sets).map_err(NotReduced::Input)?;
    loaded.needs_cluster("make smaller").map_err(|error| NotReduced::Input(vec![error]))?;
    let (name, seed) = (loaded.plan.name.to_string(), loaded.plan.seed);
    let text = clustersim_scenario::secrets::without_values(loaded.written_out.as_ref().unwrap_or(&loaded.resolved));
    let text = text.as_bytes();
    let mut documents = clustersim_manifest::parse(&source.file, text, Syntax::of("scenario.json", text))
        .map_err(|error| NotReduced::Input(vec![error]))?;
    let whole = documents.pop().expect("a scenario is one document");
    let pool = ThreadPoolBuilder::new().num_threads(jobs).stack_size(clustersim_simulation::STACK).build();
    let pool = pool.expect("the system gives as many threads as it has cores");
    pool.install(|| {
        let source = Source { file: source.file.clone(), text: Vec::new(), folder: source.folder.clone() };
        let Some((goal, start)) = Goal::new(source, whole.clone(), check_full, watch) else {
            return Err(NotReduced::Holds { seed });
        };
        let mut reduction = Reduction { goal: &goal, tree: start, changed: false };
        for _ in 0..ROUNDS {
            reduction.changed = false;
            reduction.round();
            if !reduction.changed {
                break;
            }
        }
        let found = reduction.tree;
        let tidy =
            tree::tidied(&found, &format!("The smallest scenario found in which {name} still fails with seed {seed}."));
        // Tidying removes what should have no effect. If it has one, it stays.
        let small = if goal.still_fails(&tidy) { tidy } else { found };
        Ok(Minimal {
            removed: tree::difference(&whole, &small),
            left: goal.left(&small),
            fails: goal.fails(&small),
            text: small.to_json_text(),
            name,
            seed,
        })
    })
}

/// The smallest scenario so far, and whether the current round has reduced it.
struct Reduction<'g> {
    goal: &'g Goal<'g>,
    tree: Node,
    changed: bool,
}

impl Reduction<'_> {
    fn round(&mut self) {
        let lists = tree::top_lists(&self.tree);
        for list in &lists {
            self.list(list);
        }
        // A shorter run makes all later candidates cheaper.
        self.duration();
        for list in lists.iter().flat_map(|list| tree::lists_in(&self.tree, list)).collect::<Vec<_>>() {
            self.list(&list);
        }
        for map in lists.iter().flat_map(|list| tree::maps_in(&self.tree, list)).collect::<Vec<_>>() {
            self.keys(&map);
        }
        self.list("cluster.nodes");
        for map in ["behaviours", "cluster", "cluster.timings", "cluster.network", "cluster.images", "cluster.runtime"]
        {
            self.keys(map);
        }
        for number in tree::numbers(&self.tree) {
            self.amount(&number.path, number.value, Into::into);
        }
        for path in tree::rates(&self.tree) {
            let text = self.tree.at(&path).and_then(Node::as_str);
            if let Some(rate) = text.and_then(|text| text.strip_suffix("/s")?.parse().ok()) {
                self.amount(&path, rate, |rate| format!("{rate}/s").into());
            }
        }
        self.duration();
    }

    /// Removes items of a list.
    fn list(&mut self, path: &str) {
        let Some(count) = tree::length(&self.tree, path) else { return };
        self.goal.now_at(path);
        let without = |dropped: &[usize]| tree::without_items(&self.tree, path, dropped);
        let test = |dropped: &[usize]| without(dropped).is_some_and(|tree| self.goal.still_fails(&tree));
        let dropped = search::most_removed(count, &test);
        if let Some(tree) = without(&dropped).filter(|_| !dropped.is_empty()) {
            self.accept(tree);
        }
    }

    /// Removes keys of a map.
    fn keys(&mut self, path: &str) {
        let keys = tree::keys(&self.tree, path);
        self.goal.now_at(path);
        let without = |dropped: &[usize]| {
            let names: Vec<&str> = dropped.iter().map(|&index| keys[index].as_str()).collect();
            tree::without_keys(&self.tree, path, &names)
        };
        let test = |dropped: &[usize]| self.goal.still_fails(&without(dropped));
        let dropped = search::most_removed(keys.len(), &test);
        if !dropped.is_empty() {
            let tree = without(&dropped);
            self.accept(tree);
        }
    }

    /// Reduces the amount at a path, down to 1. `written` gives an amount as the file has it.
    fn amount(&mut self, path: &str, current: u64, written: fn(u64) -> serde_json::Value) {
        self.goal.now_at(path);
        let with = |amount: u64| tree::with(&self.tree, path, &written(amount));
        let least = search::least(1, current, &|amount| self.goal.still_fails(&with(amount)));
        if least < current {
            let tree = with(least);
            self.accept(tree);
        }
    }

    /// Reduces the duration, in whole seconds.
    fn duration(&mut self) {
        let duration = self.tree.at("duration").and_then(Node::as_str).and_then(parse_duration);
        if let Some(duration) = duration.filter(|_| self.goal.may_be_shorter) {
            self.amount("duration", duration.as_secs(), |seconds| format_duration(Duration::from_secs(seconds)).into());
        }
    }

    fn accept(&mut self, tree: Node) {
        self.goal.report_progress(Some(tree.to_json_text()));
        self.tree = tree;
        self.changed = true;
    }
}

/// Parses a path that the program itself wrote.
fn steps(path: &str) -> Vec<clustersim_manifest::Step> {
    parse_path(path).expect("a path that the program made")
}
