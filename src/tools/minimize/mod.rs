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

use clustersim_manifest::{InputError, Node, Syntax, parse_path};
use clustersim_scenario::Source;
use clustersim_scenario::units::{format_duration, parse_duration};
use goal::Goal;
use rayon::ThreadPoolBuilder;

use crate::sweep;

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
pub enum Refused {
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
}

/// Reduces a scenario on `jobs` threads. `sets` are settings as for a run. `check_full` also runs
/// the expensive checks.
pub fn minimize(
    source: &Source,
    sets: &[String],
    check_full: bool,
    jobs: usize,
    watch: &(dyn Fn(SearchProgress) + Sync),
) -> Result<Minimal, Refused> {
    let loaded = clustersim_scenario::load(source, sets).map_err(Refused::Input)?;
    loaded.needs_cluster("make smaller").map_err(|error| Refused::Input(vec![error]))?;
    let (name, seed) = (loaded.plan.name.to_string(), loaded.plan.seed);
    let text = clustersim_scenario::secrets::without_values(loaded.written_out.as_ref().unwrap_or(&loaded.resolved));
    let text = text.as_bytes();
    let mut documents = clustersim_manifest::parse(&source.file, text, Syntax::of("scenario.json", text))
        .map_err(|error| Refused::Input(vec![error]))?;
    let whole = documents.pop().expect("a scenario is one document");
    let pool = ThreadPoolBuilder::new().num_threads(jobs).stack_size(sweep::STACK).build();
    let pool = pool.expect("the system gives as many threads as it has cores");
    pool.install(|| {
        let source = Source { file: source.file.clone(), text: Vec::new(), folder: source.folder.clone() };
        let Some((goal, start)) = Goal::new(source, whole.clone(), check_full, watch) else {
            return Err(Refused::Holds { seed });
        };
        let mut run = Run { goal: &goal, tree: start, changed: false };
        for _ in 0..ROUNDS {
            run.changed = false;
            run.round();
            if !run.changed {
                break;
            }
        }
        let found = run.tree;
        let tidy =
            tree::tidied(&found, &format!("The smallest scenario found in which {name} still fails with seed {seed}."));
        // Tidying removes what should have no effect. If it has one, it stays.
        let small = if goal.still(&tidy) { tidy } else { found };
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

struct Run<'g> {
    goal: &'g Goal<'g>,
    tree: Node,
    changed: bool,
}

impl Run<'_> {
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
            self.number(&number);
        }
        for path in tree::rates(&self.tree) {
            self.rate(&path);
        }
        self.duration();
    }

    /// Removes items of a list.
    fn list(&mut self, path: &str) {
        let Some(count) = tree::length(&self.tree, path) else { return };
        self.goal.now_at(path);
        let without = |dropped: &[usize]| tree::without_items(&self.tree, path, dropped);
        let test = |dropped: &[usize]| without(dropped).is_some_and(|tree| self.goal.still(&tree));
        let dropped = search::most_removed(count, &test);
        if let Some(tree) = without(&dropped).filter(|_| !dropped.is_empty()) {
            self.take(tree);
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
        let test = |dropped: &[usize]| self.goal.still(&without(dropped));
        let dropped = search::most_removed(keys.len(), &test);
        if !dropped.is_empty() {
            let tree = without(&dropped);
            self.take(tree);
        }
    }

    fn number(&mut self, number: &tree::Number) {
        self.goal.now_at(&number.path);
        let with = |value: u64| tree::with(&self.tree, &number.path, &value.into());
        let least = search::least(number.least, number.is, &|value| self.goal.still(&with(value)));
        if least < number.is {
            let tree = with(least);
            self.take(tree);
        }
    }

    /// Reduces a rate in requests per second.
    fn rate(&mut self, path: &str) {
        let Some(is) =
            self.tree.at(path).and_then(Node::as_str).and_then(|text| text.strip_suffix("/s")?.parse::<u64>().ok())
        else {
            return;
        };
        self.goal.now_at(path);
        let with = |value: u64| tree::with(&self.tree, path, &format!("{value}/s").into());
        let least = search::least(1, is, &|value| self.goal.still(&with(value)));
        if least < is {
            let tree = with(least);
            self.take(tree);
        }
    }

    /// Reduces the duration, in whole seconds.
    fn duration(&mut self) {
        if !self.goal.may_be_shorter {
            return;
        }
        let Some(is) = self.tree.at("duration").and_then(Node::as_str).and_then(parse_duration) else { return };
        self.goal.now_at("duration");
        let with = |seconds: u64| {
            tree::with(&self.tree, "duration", &format_duration(clustersim_base::Duration::from_secs(seconds)).into())
        };
        let least = search::least(1, is.as_secs(), &|seconds| self.goal.still(&with(seconds)));
        if least < is.as_secs() {
            let tree = with(least);
            self.take(tree);
        }
    }

    fn take(&mut self, tree: Node) {
        self.tree = tree;
        self.changed = true;
    }
}

/// Parses a path that the program itself wrote.
fn steps(path: &str) -> Vec<clustersim_manifest::Step> {
    parse_path(path).expect("a path that the program made")
}
