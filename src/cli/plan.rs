//! `sim plan`: finds how many more nodes a cluster needs, and what helps where more nodes don't.

use clap::Args;
use clustersim_base::Duration;
use clustersim_base::text::printable;
use clustersim_base::text::quoted;
use clustersim_base::words::{listed, plain_count};
use clustersim_objects::node::labels::ZONE;
use clustersim_report::model::path_name;
use clustersim_scenario::loss::Lose;
use clustersim_scenario::{InputError, Loaded, plain};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_tools::sizing::assumptions::Assumed;
use clustersim_tools::sizing::{Answer, EffectOfMore, Group, Groups, Search, Sizing, Trial, main_group};
use clustersim_tools::sweep::plan::Seeds;
use clustersim_whatif::change::Change;
use indicatif::ProgressBar;
use serde::Serialize;

use super::input::cluster::{Cluster, Wanted};
use super::input::kinds::InputKind;
use super::interrupt::{self, Lines, watched};
use super::plain::node_size;
use super::{Outcome, memory, print_errors, print_out, whole};

/// The end of the help.
const HELP: &str = "\
Exit status: 0 with this number of nodes everything fits and all expectations hold; 1 there is no such number; 2 the \
scenario or the command line is wrong.

Examples:
  sim plan dump.yaml --complete --lose zone
  sim plan dump.yaml --scale deployment/shop/api=40
  sim plan k8s/ --node-size cpu=8,memory=32Gi --lose node
  sim plan zone-outage --group worker
  sim plan my.yaml --lose node --set 'workload[deployment/web].spec.replicas=60'";

/// The number of seeds by default.
const SEEDS: u64 = 5;
/// The same for a dump with many nodes. All its seeds begin with the same placement.
const SEEDS_IF_LARGE: u64 = 2;
const MANY_NODES: usize = 100;

/// Find how many more nodes a cluster needs, so that all pods fit.
///
/// Simulates the scenario, including its faults, with 0, 1, 2, 4, ... more nodes, until every pod
/// has a node at the end. Then searches between the last two numbers for the smallest one. A number
/// counts only if it is sufficient with all seeds.
///
/// The nodes of a dump form pools, by the provider's labels or else by size, labels and taints. New
/// nodes are copies, spread over the zones of their pool. Plain manifests start with three nodes.
///
/// If an expectation fails although everything fits, the search goes on, up to four times the
/// nodes. If more nodes don't help, it tries the remedies for the cause of the failure, such as a
/// preStop sleep, or one more replica where a PodDisruptionBudget blocks a drain.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Plan {
    /// A dump (see `sim import`), a scenario, or plain manifests: a file, a folder or -.
    scenario: String,
    /// The group or pool to add nodes to; for a dump also a node or a label selector. Default: the
    /// pools of a dump that help, or else the first group.
    #[arg(long)]
    group: Option<String>,
    /// The maximum number of nodes to add. Default: 1024, and for expectations four times the nodes
    /// on which everything fits.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    most: Option<u64>,
    /// The seeds of the runs: 0..5 means 0 to 4. Default: five seeds, from that of the scenario on.
    /// For a dump with more than 100 nodes: two.
    #[arg(long, value_name = "A..B")]
    seeds: Option<String>,
    /// Run with this seed only.
    #[arg(long, value_parser = whole, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// The pods must also fit on the rest after the loss of any one `node` or `zone`, or of any N
    /// nodes at once. They are lost at the end of the scenario, and the pods then have 3m to find a
    /// node.
    #[arg(long, value_name = "node|zone|N", value_parser = Lose::parse)]
    lose: Option<Lose>,
    /// First set the number of replicas of KIND/[NAMESPACE/]NAME. Can be repeated.
    #[arg(long, value_name = "OBJECT=N", value_parser = Change::scale)]
    scale: Vec<Change>,
    /// Every kind was exported: the cluster has no objects of kinds that the dump lacks.
    #[arg(long)]
    complete: bool,
    /// The resources of new nodes, or of all nodes for plain manifests: cpu=8,memory=32Gi.
    #[arg(long, value_name = "RESOURCES", value_parser = node_size)]
    node_size: Option<serde_json::Value>,
    /// The number of nodes that plain manifests start with. Default: 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    nodes: Option<u64>,
    /// Also read the subfolders of a folder with manifests.
    #[arg(long, short = 'R')]
    recursive: bool,
    #[command(flatten)]
    kinds: super::input::custom_kinds::KindFiles,
    /// Change a field of the scenario: duration=2m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    #[command(flatten)]
    exact: super::exact::Exactness,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
}

/// Shorter waits for room are not reported. A rollout may need them.
const SHORT: Duration = Duration::from_secs(10);

/// A trial in JSON.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JsonTrial<'t> {
    more: u64,
    nodes: u64,
    /// Everything fits and all expectations hold.
    fits: bool,
    /// How many pods have no node at the end.
    waiting: usize,
    /// The scheduler's message about one of them.
    why: Option<&'t str>,
    /// Expectations, steps and invariants that failed.
    failed: Vec<&'t str>,
    /// In how many runs each of them failed.
    failed_runs: Vec<usize>,
    runs: usize,
    everything_fits: bool,
    /// The longest time that a pod waited for room before it got a node.
    waited_seconds: u64,
    /// The losses of nodes after which pods have no node.
    losses: Vec<JsonLoss<'t>>,
    /// The other changes to the scenario.
    changes: Vec<&'t str>,
    sets: Vec<&'t str>,
    /// The additional nodes, in the order of `groups`.
    added: &'t [u64],
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JsonLoss<'t> {
    nodes: &'t str,
    waiting: usize,
    why: Option<&'t str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JsonFound<'a> {
    format: u32,
    name: &'a str,
    /// The first seed.
    seed: u64,
    /// The group that gets the most nodes.
    group: &'a str,
    /// `None` if there is no number with which everything fits and all expectations hold.
    more: Option<u64>,
    probes: Vec<JsonTrial<'a>>,
    seeds: u64,
    /// The number with which everything fits.
    more_to_fit: Option<u64>,
    /// The other changes that helped, as settings.
    helps: Vec<&'a str>,
    /// The groups that may grow.
    groups: Vec<JsonGroup<'a>>,
    /// The workloads that no number of nodes helps. The groups then grow for the others.
    beyond_help: Vec<String>,
    /// What is not known, and may need more nodes.
    unknown: &'a [String],
    assumptions: &'a [String],
}

#[derive(Serialize)]
struct JsonGroup<'a> {
    name: &'a str,
    nodes: u64,
    /// `None` if no number is sufficient.
    more: Option<u64>,
}

impl Plan {
    pub fn run(self) -> Outcome {
        self.cluster().and_then(|cluster| self.search(cluster)).unwrap_or_else(|errors| print_errors(&errors))
    }

    fn cluster(&self) -> Result<Cluster, Vec<InputError>> {
        let (named, node_size) = (self.scenario.as_str(), self.node_size.as_ref());
        let wanted = Wanted {
            kinds: &self.kinds.read()?,
            verbose: false,
            named,
            complete: self.complete,
            recursive: self.recursive,
            namespace: None,
            nodes: self.nodes,
            node_size,
            release: clustersim_scenario::plain::release_in(&self.set),
            demands: None,
        };
        wanted.read().or_else(|errors| {
            // The loader has the better words for a scenario that is too wrong to be recognised.
            let is_text = [".yaml", ".yml", ".json"].iter().any(|ending| named.ends_with(ending));
            if !is_text || self.nodes.is_some() || plain::names_manifests(named) || InputKind::of(named).is_some() {
                return Err(errors);
            }
            let source = clustersim_scenario::find(named).map_err(|error| vec![error])?;
            Ok(Cluster { source, warnings: Vec::new(), unused_files: Vec::new(), manifests: None })
        })
    }

    fn search(&self, Cluster { source, warnings, manifests, .. }: Cluster) -> Result<Outcome, Vec<InputError>> {
        let mut sets = self.set.clone();
        sets.extend(self.exact.set());
        let mut loaded = clustersim_scenario::load(&source, &sets)?;
        loaded.needs_cluster("add nodes to").map_err(|error| vec![error])?;
        // An autoscaler would add the nodes that the search counts, and remove the spare ones.
        let autoscaled = loaded.plan.is_autoscaled().then(|| loaded.plan.clone());
        if autoscaled.is_some() {
            sets.push("autoscaling.use=none".to_owned());
            loaded = clustersim_scenario::load(&source, &sets)?;
        }
        if !self.scale.is_empty() {
            sets.extend(
                clustersim_tools::sizing::scaling::settings(&loaded, &self.scale).map_err(|error| vec![error])?,
            );
            loaded = clustersim_scenario::load(&source, &sets)?;
        }
        let capacity = self.node_size.clone().filter(|_| manifests.is_none());
        let groups = Groups::new(&loaded, self.group.as_deref(), capacity).map_err(|error| vec![error])?;
        if self.lose == Some(Lose::Zone) && !loaded.plan.nodes.iter().any(|node| node.shape.labels.contains_key(ZONE)) {
            let error = InputError::new("--lose", None, "", "the cluster has no zones".to_owned());
            return Err(vec![error.expecting(format!("nodes with the label {ZONE}"))]);
        }
        if self.node_size.is_some() {
            let grown = [sets.clone(), groups.settings(&vec![1; groups.all.len()])].concat();
            let of_flag =
                |error| InputError { file: "--node-size".to_owned(), place: None, path: String::new(), ..error };
            clustersim_scenario::load(&source, &grown)
                .map_err(|all| all.into_iter().map(of_flag).collect::<Vec<_>>())?;
        }
        for warning in warnings {
            eprintln!("warning: {}", printable(&warning));
        }
        let is_large = loaded.plan.imported.is_some() && loaded.plan.nodes.len() > MANY_NODES;
        let default_seeds = if is_large { SEEDS_IF_LARGE } else { SEEDS };
        let first = self.seed.unwrap_or(loaded.plan.seed);
        let seeds = match &self.seeds {
            Some(seeds) => Seeds::of_question(seeds).map_err(|error| vec![error])?,
            None if self.seed.is_some() => Seeds { first, count: 1 },
            None => Seeds { first, count: default_seeds.min((u64::MAX - first).saturating_add(1)) },
        };
        let search = Search {
            source: &source,
            sets,
            groups,
            most: self.most,
            seeds,
            lose: self.lose,
            memory: memory::available(),
            progress: Default::default(),
        };
        let groups = &search.groups.all;
        let (bar, tried) =
            (super::run_progress::bar(1, "{pos} of {len} runs, up to {eta} left for this number"), Lines::default());
        let mut watch = |trial: &Trial| {
            let line = line(trial, groups);
            tried.push(line.trim_end());
            let print = || print_out(if self.json { "" } else { &line });
            bar.as_ref().map_or_else(print, |bar| bar.suspend(print));
            bar.iter().for_each(ProgressBar::reset);
        };
        let show = |bar: &ProgressBar| {
            let (ended, most) = search.progress.runs();
            interrupt::set(bar, (ended as u64, most as u64));
        };
        let known = || format!("during the search: the number of nodes is not known\n{}", tried.under("Tried so far:"));
        let found = watched(bar.as_ref(), &show, &known, || search.run(&mut watch))?;
        let mut assumed = search.assumed(autoscaled.as_ref().unwrap_or(&loaded.plan), &found, self.complete);
        if is_large && self.seeds.is_none() && self.seed.is_none() {
            assumed.assumptions.push(format!("{SEEDS_IF_LARGE} seeds stand for all (--seeds tries more)"));
        }
        if let Some(manifests) = manifests {
            assumed.assumptions.extend(manifests.assumptions);
            assumed.gaps.extend(manifests.gaps.into_iter().map(|gap| gap.summary));
        } else {
            assumed.gaps.extend(loaded.plan.unknowns.unsimulated.iter().map(ToString::to_string));
        }
        if self.json {
            let found = json(&found, &loaded, groups, &assumed, seeds);
            print_out(&(serde_json::to_string_pretty(&found).expect("plain data") + "\n"));
        } else {
            let text = self.conclusion(&found, groups, !assumed.gaps.is_empty()) + &reservations(&assumed);
            print_out(&text);
        }
        Ok(if found.answer.more().is_some() { Outcome::Held } else { Outcome::Failed })
    }

    /// The last lines: the answer, and what helps instead of more nodes.
    fn conclusion(&self, found: &Sizing, groups: &[Group], has_gaps: bool) -> String {
        let group = listed(&groups.iter().map(|group| group.name.as_str()).collect::<Vec<_>>());
        let count: u64 = groups.iter().map(|group| group.nodes).sum();
        let each = if groups.len() > 1 { " in each" } else { "" };
        let needed = || {
            let unless = if has_gaps { ", as far as is known" } else { "" };
            let growing = groups.iter().zip(&found.added).filter(|(_, more)| **more > 0);
            let needs = |(group, more): (&Group, &u64)| {
                format!("{}: {more} more needed, {} in all{unless}\n", group.name, group.nodes + more)
            };
            match (growing.map(needs).collect::<String>(), count) {
                (lines, _) if !lines.is_empty() => lines,
                (_, 0) => format!("no worker node is needed{unless}\n"),
                (_, 1) => format!("{group}: 1 node is enough{unless}\n"),
                _ => format!("{group}: {count} nodes are enough{unless}\n"),
            }
        };
        let mut text = match found.answer {
            Answer::Enough { .. } => needed(),
            Answer::TooFew { .. } if found.is_tied => {
                format!(
                    "{group}: no number of nodes is enough: only the lost nodes can reach the volumes of some pods\n"
                )
            }
            Answer::TooFew { most, is_hopeless: false } => format!("{group}: {most} more{each} are not enough\n"),
            Answer::TooFew { most, is_hopeless: true } => {
                format!(
                    "{group}: {most} more{each} are not enough, and more don't help: they take none of the waiting pods\n"
                )
            }
            Answer::OnlyFits { more, tried, effect, .. } => {
                let nodes = match more {
                    0 => format!("the {}", plain_count(count as usize, "node")),
                    more => format!("{} ({more} more)", plain_count((count + more) as usize, "node")),
                };
                let tried = count + tried;
                let help = match effect {
                    EffectOfMore::None => format!("more nodes don't help against what failed (tried: up to {tried})"),
                    EffectOfMore::Luck => {
                        format!("with {tried} nothing fails, but only since no fault or step hits the pods")
                    }
                    EffectOfMore::Some => format!("more nodes help against what failed, but {tried} are not enough"),
                };
                format!("{group}: everything fits with {nodes}; {help}\n")
            }
        };
        if self.lose == Some(Lose::Zone) && matches!(found.answer, Answer::TooFew { is_hopeless: true, .. }) {
            text.push_str(
                "to survive the loss of a zone, each pod needs nodes that it may use in at least two zones\n",
            );
        }
        if !found.beyond_help.is_empty() {
            let names = clustersim_base::words::some_of(found.beyond_help.iter().map(path_name));
            let rest = match found.added.iter().all(|more| *more == 0) {
                true => "no other workload needs more nodes\n".to_owned(),
                false => format!("for the other workloads:\n{}", needed()),
            };
            text.push_str(&match found.answer {
                Answer::Enough { .. } => {
                    format!(
                        "no node can take the lost pods of {names}, but the other pods are within budget and majority\n"
                    )
                }
                Answer::TooFew { .. } | Answer::OnlyFits { .. } => format!("more nodes don't help {names}; {rest}"),
            });
        }
        if let (Some(lose), Some(_)) = (self.lose, found.answer.more_to_fit()) {
            let trial = found.trials.iter().find(|trial| trial.added == found.added && trial.fixes.is_empty());
            let lost = trial.map(|trial| trial.lost.iter().cloned().collect::<Vec<_>>().join(", "));
            let lost =
                lost.filter(|lost| !lost.is_empty()).unwrap_or_else(|| "none, since no node has a pod".to_owned());
            let others = if found.beyond_help.is_empty() { "" } else { " else" };
            text.push_str(&format!(
                "everything{others} also fits after the loss of {} (tried: {lost})\n",
                lose.words()
            ));
        }
        if let Answer::OnlyFits { best, .. } = found.answer {
            text.push_str(&helps(found, best));
        }
        text
    }
}

/// What is not known, and what is assumed.
fn reservations(assumed: &Assumed) -> String {
    let block = |(title, entries): (&str, &Vec<String>)| {
        let line = |(number, entry)| format!("{:1$} {entry}\n", if number == 0 { title } else { "" }, title.len());
        entries.iter().enumerate().map(line).collect::<String>()
    };
    [("Unknown:", &assumed.gaps), ("Assumed:", &assumed.assumptions)].map(block).concat()
}

/// What helps instead of more nodes, as settings to repeat it with, and what doesn't.
fn helps(found: &Sizing, best: Option<usize>) -> String {
    let tried: Vec<&Trial> = found.trials.iter().filter(|trial| !trial.fixes.is_empty()).collect();
    let Some(best) = best.map(|best| &found.trials[best]) else {
        let names: Vec<String> = tried.iter().map(|trial| changes(trial)).collect();
        return match names.is_empty() {
            true => String::new(),
            false => format!("this doesn't help either: {}\n", names.join("; ")),
        };
    };
    let left = match best.failed.is_empty() {
        true => "then all expectations hold".to_owned(),
        false => format!("then {} left", plain_count(best.failed.len(), "failure")),
    };
    let mut text = format!("what helps: {}; {left}\n", changes(best));
    for fix in &best.fixes {
        text.push_str(&format!("  ({})\n", fix.why));
        for set in &fix.sets {
            text.push_str(&format!("  --set {}\n", quoted(set)));
        }
    }
    text
}

fn changes(trial: &Trial) -> String {
    trial.fixes.iter().map(|fix| &*fix.what).collect::<Vec<_>>().join(" and ")
}

fn waiting(pods: usize) -> String {
    if pods == 1 { "1 pod waits".to_owned() } else { format!("{pods} pods wait") }
}

/// A trial in one line.
fn line(trial: &Trial, groups: &[Group]) -> String {
    let mut parts = Vec::new();
    let because = |why: &Option<String>| {
        why.as_ref().map_or_else(String::new, |why| format!(" ({})", Obstacle::unschedulable(why)))
    };
    if trial.waiting > 0 {
        parts.push(format!("{}{}", waiting(trial.waiting), because(&trial.why)));
    } else if trial.holds() {
        parts.push("everything fits, all expectations hold".to_owned());
    } else {
        parts.push("everything fits".to_owned());
    }
    if trial.waited >= SHORT {
        parts.push(format!("pods had waited for room, up to {} s", trial.waited.as_secs()));
    }
    if let Some(worst) = trial.losses.first() {
        parts.push(format!("after the loss of {} {}{}", worst.nodes, waiting(worst.waiting), because(&worst.why)));
    }
    if let Some((first, runs)) = trial.failed.first() {
        let runs = if trial.runs == 1 { String::new() } else { format!(" (in {runs} of {} runs)", trial.runs) };
        parts.push(format!("{} failed: {first}{runs}", trial.failed.len()));
    }
    let changes = if trial.fixes.is_empty() { String::new() } else { format!("with {}: ", changes(trial)) };
    let growing = groups.iter().zip(&trial.added).filter(|(_, more)| **more > 0);
    let more = match groups.len() > 1 && trial.more > 0 {
        true => growing.map(|(group, more)| format!("+{more} {}", group.name)).collect::<Vec<_>>().join(", "),
        false => format!("+{}", trial.more),
    };
    let nodes = plain_count(trial.nodes as usize, "node");
    format!("{}\n", printable(&format!("{more} ({nodes}): {changes}{}", parts.join("; "))))
}

fn json<'a>(
    found: &'a Sizing,
    loaded: &'a Loaded,
    groups: &'a [Group],
    assumed: &'a Assumed,
    seeds: Seeds,
) -> JsonFound<'a> {
    let probe = |trial: &'a Trial| JsonTrial {
        more: trial.more,
        nodes: trial.nodes,
        fits: trial.holds(),
        waiting: trial.waiting,
        why: trial.why.as_deref(),
        failed: trial.failed.iter().map(|(what, _)| what.as_str()).collect(),
        failed_runs: trial.failed.iter().map(|(_, runs)| *runs).collect(),
        runs: trial.runs,
        everything_fits: trial.everything_fits(),
        waited_seconds: trial.waited.as_secs(),
        losses: trial
            .losses
            .iter()
            .map(|loss| JsonLoss { nodes: &loss.nodes, waiting: loss.waiting, why: loss.why.as_deref() })
            .collect(),
        changes: trial.fixes.iter().map(|fix| fix.what.as_str()).collect(),
        sets: trial.fixes.iter().flat_map(|fix| &fix.sets).map(String::as_str).collect(),
        added: &trial.added,
    };
    let is_answered = found.answer.more_to_fit().is_some() || !found.beyond_help.is_empty();
    let group = |(group, more): (&'a Group, &u64)| JsonGroup {
        name: &group.name,
        nodes: group.nodes,
        more: is_answered.then_some(*more),
    };
    let best = match found.answer {
        Answer::OnlyFits { best, .. } => best.map(|best| &found.trials[best]),
        Answer::Enough { .. } | Answer::TooFew { .. } => None,
    };
    JsonFound {
        format: 1,
        name: &loaded.plan.name,
        seed: seeds.first,
        group: &groups[main_group(&found.added)].name,
        more: found.answer.more(),
        probes: found.trials.iter().map(probe).collect(),
        seeds: seeds.count,
        more_to_fit: found.answer.more_to_fit(),
        helps: best.into_iter().flat_map(|best| &best.fixes).flat_map(|fix| &fix.sets).map(String::as_str).collect(),
        groups: groups.iter().zip(&found.added).map(group).collect(),
        beyond_help: found.beyond_help.iter().map(path_name).collect(),
        unknown: &assumed.gaps,
        assumptions: &assumed.assumptions,
    }
}
