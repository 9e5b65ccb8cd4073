//! `sim plan`: finds how many more nodes a scenario needs, and what helps where more nodes don't.

use clap::Args;
use clustersim_base::Duration;
use clustersim_base::text::printable;
use clustersim_base::words::plain_count;
use clustersim_scenario::loss::Lose;
use clustersim_scenario::{InputError, Loaded, Source};
use clustersim_tools::sizing::{Answer, Effect, Found, Search, Trial};
use clustersim_tools::sweep::plan::{Seeds, quoted};
use serde::Serialize;

use super::{Outcome, memory, print_errors, print_out, whole};

/// The end of the help.
const HELP: &str = "\
Simulates the scenario, including its faults, with 0, 1, 2, 4, ... more nodes, until every pod has a node at the end. \
Then searches between the last two numbers for the smallest one. A number counts only if it is sufficient with all \
seeds.

If an expectation fails although everything fits, the search goes on, up to four times the nodes. If more nodes don't \
help, it tries other changes: servers that sleep before they end (preStop), and one more replica where a disruption \
budget blocks a drain.

Exit status: 0 with this number of nodes everything fits and all expectations hold; 1 there is no such number; 2 the \
scenario or the command line is wrong.

Examples:
  sim plan zone-outage --group worker
  sim plan my.yaml --lose node --set 'workload[deployment/web].spec.replicas=60'";

/// The number of seeds by default.
const SEEDS: u64 = 5;

/// Find how many more nodes a scenario needs, so that all pods fit and all expectations hold.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Plan {
    /// A scenario file, or the name of a shipped scenario (see `sim list`).
    scenario: String,
    /// The node group to add nodes to. Default: the first group.
    #[arg(long)]
    group: Option<String>,
    /// The maximum number of nodes to add. Default: 1024, and for expectations four times the nodes
    /// on which everything fits.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    most: Option<u64>,
    /// The seeds of the runs: 0..5 means 0 to 4. Default: five seeds, from that of the scenario on.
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
    /// Change a field of the scenario: duration=2m. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE")]
    set: Vec<String>,
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
}

/// Shorter waits for room are not reported. A roll-out may need them.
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
    group: &'a str,
    /// `None` if there is no number with which everything fits and all expectations hold.
    more: Option<u64>,
    probes: Vec<JsonTrial<'a>>,
    seeds: u64,
    /// The number with which everything fits.
    more_to_fit: Option<u64>,
    /// The other changes that helped, as settings.
    helps: Vec<&'a str>,
}

impl Plan {
    pub fn run(self) -> Outcome {
        let played = clustersim_scenario::find(&self.scenario)
            .map_err(|error| vec![error])
            .and_then(|source| self.search(&source));
        match played {
            Ok(outcome) => outcome,
            Err(errors) => print_errors(&errors),
        }
    }

    fn search(&self, source: &Source) -> Result<Outcome, Vec<InputError>> {
        let loaded = clustersim_scenario::load(source, &self.set)?;
        loaded.needs_cluster("add nodes to").map_err(|error| vec![error])?;
        let (at, group, count) = self.group(&loaded).map_err(|error| vec![error])?;
        let first = self.seed.unwrap_or(loaded.plan.seed);
        let seeds = match &self.seeds {
            Some(seeds) => Seeds::parse(seeds).map_err(|error| vec![error])?,
            None if self.seed.is_some() => Seeds { first, count: 1 },
            None => Seeds { first, count: SEEDS.min((u64::MAX - first).saturating_add(1)) },
        };
        let search = Search {
            source,
            sets: self.set.clone(),
            group: (at, count),
            most: self.most,
            seeds,
            lose: self.lose,
            memory: memory::available(),
        };
        let found = search.run(&mut |trial| {
            if !self.json {
                print_out(&line(trial));
            }
        })?;
        if self.json {
            let found = json(&found, &loaded, &group, seeds);
            print_out(&(serde_json::to_string_pretty(&found).expect("plain data") + "\n"));
        } else {
            print_out(&self.conclusion(&found, &group, count));
        }
        Ok(if found.answer.more().is_some() { Outcome::Held } else { Outcome::Failed })
    }

    /// The index, the name and the size of the group that gets more nodes.
    fn group(&self, loaded: &Loaded) -> Result<(usize, String, u64), InputError> {
        let resolved: serde_json::Value = serde_json::from_str(&loaded.resolved).expect("a resolved scenario is JSON");
        let groups: Vec<(&str, u64)> = resolved["cluster"]["nodes"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|group| (group["name"].as_str().unwrap_or("worker"), group["count"].as_u64().unwrap_or(0)))
            .collect();
        if groups.is_empty() {
            let message = format!("\"{}\" has no node group: there is nothing to add nodes to", loaded.plan.name);
            return Err(InputError::new("scenario", None, "", message)
                .expecting("a scenario with \"nodes\" in its \"cluster\""));
        }
        let wanted = self.group.as_deref();
        match groups.iter().position(|(name, _)| wanted.is_none_or(|wanted| wanted == *name)) {
            Some(at) => Ok((at, groups[at].0.to_owned(), groups[at].1)),
            None => {
                let wanted = wanted.unwrap_or_default();
                let names = groups.iter().map(|(name, _)| *name);
                let error = InputError::new("--group", None, "", format!("there is no group \"{wanted}\""));
                let error = error.expecting(format!("one of {}", names.clone().collect::<Vec<_>>().join(", ")));
                Err(error.suggesting(wanted, names))
            }
        }
    }

    /// The last lines: the answer, and what helps instead of more nodes.
    fn conclusion(&self, found: &Found, group: &str, count: u64) -> String {
        let mut text = match found.answer {
            Answer::Enough { more: 0 } => format!("{group}: {count} nodes are enough\n"),
            Answer::Enough { more } => format!("{group}: {more} more needed, {} in all\n", count + more),
            Answer::TooFew { most, is_hopeless: false } => format!("{group}: {most} more are not enough\n"),
            Answer::TooFew { most, is_hopeless: true } => {
                format!(
                    "{group}: {most} more are not enough, and more don't help: they take none of the waiting pods\n"
                )
            }
            Answer::OnlyFits { more, tried, effect, .. } => {
                let nodes = match more {
                    0 => format!("the {}", plain_count(count as usize, "node")),
                    more => format!("{} ({more} more)", plain_count((count + more) as usize, "node")),
                };
                let tried = count + tried;
                let help = match effect {
                    Effect::None => format!("more nodes don't help against what failed (tried: up to {tried})"),
                    Effect::Luck => {
                        format!("with {tried} nothing fails, but only since no fault or step hits the pods")
                    }
                    Effect::Some => format!("more nodes help against what failed, but {tried} are not enough"),
                };
                format!("{group}: everything fits with {nodes}; {help}\n")
            }
        };
        if self.lose == Some(Lose::Zone) && matches!(found.answer, Answer::TooFew { is_hopeless: true, .. }) {
            text.push_str(
                "to survive the loss of a zone, each pod needs nodes that it may use in at least two zones\n",
            );
        }
        if let (Some(lose), Some(more)) = (self.lose, found.answer.more_to_fit()) {
            let trial = found.trials.iter().find(|trial| trial.more == more && trial.remedies.is_empty());
            let lost =
                trial.map_or_else(String::new, |trial| trial.lost.iter().cloned().collect::<Vec<_>>().join(", "));
            text.push_str(&format!("everything also fits after the loss of {} (tried: {lost})\n", lose.words()));
        }
        if let Answer::OnlyFits { best, .. } = found.answer {
            text.push_str(&helps(found, best));
        }
        text
    }
}

/// What helps instead of more nodes, as settings to repeat it with, and what doesn't.
fn helps(found: &Found, best: Option<usize>) -> String {
    let tried: Vec<&Trial> = found.trials.iter().filter(|trial| !trial.remedies.is_empty()).collect();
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
    for remedy in &best.remedies {
        text.push_str(&format!("  ({})\n", remedy.why()));
        for set in &remedy.sets {
            text.push_str(&format!("  --set {}\n", quoted(set)));
        }
    }
    text
}

fn changes(trial: &Trial) -> String {
    trial.remedies.iter().map(|remedy| &*remedy.what).collect::<Vec<_>>().join(" and ")
}

fn waiting(pods: usize) -> String {
    if pods == 1 { "1 pod waits".to_owned() } else { format!("{pods} pods wait") }
}

/// A trial in one line.
fn line(trial: &Trial) -> String {
    let mut parts = Vec::new();
    let because = |why: &Option<String>| why.as_ref().map_or_else(String::new, |why| format!(" ({why})"));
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
        parts.push(format!("{} did not hold: {first}{runs}", trial.failed.len()));
    }
    let changes = if trial.remedies.is_empty() { String::new() } else { format!("with {}: ", changes(trial)) };
    format!("{}\n", printable(&format!("+{} ({} nodes): {changes}{}", trial.more, trial.nodes, parts.join("; "))))
}

fn json<'a>(found: &'a Found, loaded: &'a Loaded, group: &'a str, seeds: Seeds) -> JsonFound<'a> {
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
        changes: trial.remedies.iter().map(|remedy| remedy.what.as_str()).collect(),
        sets: trial.remedies.iter().flat_map(|remedy| &remedy.sets).map(String::as_str).collect(),
    };
    let best = match found.answer {
        Answer::OnlyFits { best, .. } => best.map(|best| &found.trials[best]),
        Answer::Enough { .. } | Answer::TooFew { .. } => None,
    };
    JsonFound {
        format: 1,
        name: &loaded.plan.name,
        seed: seeds.first,
        group,
        more: found.answer.more(),
        probes: found.trials.iter().map(probe).collect(),
        seeds: seeds.count,
        more_to_fit: found.answer.more_to_fit(),
        helps: best
            .into_iter()
            .flat_map(|best| &best.remedies)
            .flat_map(|remedy| &remedy.sets)
            .map(String::as_str)
            .collect(),
    }
}
