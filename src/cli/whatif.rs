//! `sim whatif`: what a change does to a cluster.

mod changes;
mod check_up;
mod files;
mod headings;
mod manifests;
mod rendering;
mod savings;

use std::ffi::OsString;
use std::path::PathBuf;

use changes::{By, Changes, Each};
use clap::{ArgMatches, Args};
use clustersim_base::text::{printable, quoted};
use clustersim_base::{Duration, Order};
use clustersim_gitops::Failure;
use clustersim_scenario::InputError;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_scenario::units::{parse_duration, parse_probability};
use clustersim_simulator::engine;
use clustersim_tools::sweep::plan::Seeds;
use clustersim_whatif::accept::Acceptance;
use clustersim_whatif::answer::{Answer, Verdict};
use clustersim_whatif::change::Change;
use clustersim_whatif::change::assumed::Demands;
use clustersim_whatif::change::experiment::{Experiment, Question};
use clustersim_whatif::change::input::{Input, without_value};
use clustersim_whatif::each::{self, Survey};
use clustersim_whatif::output::{markdown, table, text};
use clustersim_whatif::{NoAnswer, advice};
use manifests::Manifests;

use super::files::refuse_input;
use super::input::cluster::{Cluster, Wanted};
use super::interrupt::{self, watched};
use super::plain::node_size;
use super::{Outcome, memory, print_errors, print_out, whole};

pub const JSON_FILE: &str = super::input::kinds::WHATIF_FILE;

/// The end of the help.
const HELP: &str = "\
OBJECT is KIND/[NAMESPACE/]NAME. Changes can be repeated. They run in their order, each once the cluster is steady. \
With --each, they come first in each question.

Verdicts, the gravest first:
  BLOCKED   the API server refuses a change, or a drain, a rollout or a scale-up does not finish
  HARM      a pod is lost permanently, replicas are missing at the end, a Service or workload has no
            ready pod, a PodDisruptionBudget is broken, requests fail, or the next drain or pod would
  UNSURE    the result depends on something that is not in the dump, was skipped, or is not modelled

Exit status: 0 no harm found; 1 harm or blocked; 2 the input or the command line is wrong; 3 a file can't be written, \
or the machine lacks memory or a program; 4 unsure. With --savings, harm is part of the table, and gives no status 1.

Examples:
  sim whatif --context prod
  sim whatif dump.yaml --complete
  sim whatif dump.yaml --each node
  sim whatif dump.yaml --drain worker-1
  sim whatif dump.yaml --scale deployment/shop/search=2 --replace-nodes pool=general
  sim whatif --since origin/main . --allow-source known --accept 'program:*'
  sim whatif --since origin/main overlays/prod --markdown report.md
  sim whatif dump.yaml --since origin/main charts/shop --values prod.yaml -n shop
  sim whatif cluster.yaml --base old/ --apply new/ --markdown report.md
  sim whatif dump.yaml --add-nodes pool=general=2 --taint worker-1=repair:NoExecute
  sim whatif dump.yaml --consolidate
  sim whatif dump.yaml --complete --savings
  sim whatif k8s/ --bad-image deployment/web=crash
  helm template . | sim whatif cluster.yaml --apply -

To get a dump: sim import --help";

/// The number of seeds by default.
const SEEDS: u64 = 5;
/// By default, `--each` takes fewer seeds if it would need more than this many runs.
const MOST_RUNS: u64 = 100;
/// The default of `--until`.
const LIMIT: Duration = Duration::from_secs(1800);
/// The same with a node autoscaler, which waits, and removes only a few nodes at a time.
pub const AUTOSCALED_LIMIT: Duration = Duration::from_secs(7200);
/// The longest `--until`: a week.
const LONGEST: Duration = Duration::from_secs(7 * 86_400);
/// The warnings about the base that are printed without `--verbose`.
const FEW_WARNINGS: usize = 5;
/// More runs than cores are simulated at a time only while they need less memory than this.
const SPARE_MEMORY: u64 = 1 << 30;
const PICTURE: &str = "whatif.png";
const GRAPH_FILE: &str = "graph.yaml";

/// Find out how fragile a cluster is, or what a change does to it.
///
/// Without a change, this is the check-up: it drains and loses each node, loses each zone, and
/// restarts each workload. It ranks the fixes, tries them together, and writes them as patches.
///
/// With a change, it simulates the same seeds with and without it. It prints a verdict, the gravest
/// harm with its cause, what to do instead, and what was assumed.
#[derive(Args)]
#[command(after_help = HELP, override_usage = "sim whatif <CLUSTER> [OPTIONS]              (the check-up)\n       sim whatif <CLUSTER> <CHANGE>... [OPTIONS]\n       sim whatif [CLUSTER] --since <REV> <PATH> [OPTIONS]")]
pub struct Whatif {
    /// A dump (see `sim import`), a scenario, or plain manifests: a file, a folder or -. With
    /// --since or --base, it may be left out: what the old manifests need is then assumed to exist.
    #[arg(required_unless_present_any = ["base", "since", "context"])]
    cluster: Option<String>,
    /// With --since: a kustomization, a Helm chart, a folder with its subfolders, or a file. What
    /// its objects of Flux and Argo CD point to is rendered, too.
    #[arg(requires = "since")]
    path: Option<String>,
    #[command(flatten)]
    changes: Changes,
    #[command(flatten, next_help_heading = headings::MANIFESTS)]
    rendering: rendering::RenderFlags,
    /// Read the live cluster of this context with your kubectl. It only lists, and no Secrets.
    #[arg(long, value_name = "NAME", value_parser = super::input::live::context, conflicts_with_all = ["path", "nodes"])]
    #[arg(help_heading = headings::CLUSTER)]
    context: Option<String>,
    /// Apply these manifests in both runs first, so that the change is not blamed for drift.
    #[arg(long, value_name = "DIR", help_heading = headings::MANIFESTS)]
    base: Option<String>,
    /// Also read the subfolders of folders with manifests.
    #[arg(long, short = 'R', help_heading = headings::CLUSTER)]
    recursive: bool,
    /// The namespace of manifests and objects that name none, as with kubectl and Helm.
    #[arg(long, short = 'n', value_name = "NAME", value_parser = namespace, help_heading = headings::CLUSTER)]
    namespace: Option<String>,
    /// Every kind was exported: the cluster has no objects of kinds that the dump lacks.
    #[arg(long, help_heading = headings::CLUSTER)]
    complete: bool,
    /// With --each: what happens to each node or zone. Default: nodes are drained, zones are lost.
    #[arg(long, value_name = "HOW", requires = "each", help_heading = headings::WEAK_POINTS)]
    by: Option<By>,
    /// Let drains delete pods without a controller, as `kubectl drain --force` does.
    #[arg(long, help_heading = headings::NODES)]
    drain_force: bool,
    /// How many nodes are replaced at the same time. With 0, the old node goes first. Default: 1.
    #[arg(long, value_name = "N", requires = "replacement", help_heading = headings::NODES)]
    surge: Option<u64>,
    /// The time from the order of a new node until it starts. Default: 1m.
    #[arg(long, value_name = "T", value_parser = |text: &str| time(text, 0), help_heading = headings::NODES)]
    provisioning_delay: Option<Duration>,
    /// The resources of new nodes: cpu=8,memory=32Gi. Without --add-nodes and --replace-nodes,
    /// those of the nodes for plain manifests.
    #[arg(long, value_name = "RESOURCES", value_parser = node_size, help_heading = headings::CLUSTER)]
    node_size: Option<serde_json::Value>,
    /// The number of nodes for plain manifests, in the zones a, b and c. Default: 3, or as many
    /// as the manifests need. For a change of workloads, the nodes grow until the pods fit, unless
    /// --node-size is given.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    #[arg(help_heading = headings::CLUSTER)]
    nodes: Option<u64>,
    /// The most virtual time from the first change on. Runs end earlier once they are steady.
    /// Default: 30m, 2h with a node autoscaler, or 10m for each node with --upgrade.
    #[arg(long, value_name = "T", value_parser = |text: &str| time(text, 1), help_heading = headings::RUNS)]
    until: Option<Duration>,
    /// Simulate every heartbeat and request, the run without the change even if the cluster is
    /// idle, and each node of --each by itself. This is slower, and gives the same verdict.
    #[arg(long, help_heading = headings::RUNS)]
    exact: bool,
    /// With --savings: what requests get on top of the measured usage. Default: 30%.
    #[arg(long, value_name = "PERCENT", requires = "savings", conflicts_with_all = savings::OTHER_CHANGES, value_parser = savings::margin)]
    #[arg(help_heading = headings::COST)]
    margin: Option<u64>,
    /// The share of a Service's requests that may fail in any minute. One request always may.
    #[arg(long, value_name = "PERCENT", default_value = "0.1%", value_parser = share, help_heading = headings::PASSING)]
    max_failed: f64,
    /// The seeds of the runs: 0..5 means 0 to 4. Default: five seeds, from that of the scenario on.
    /// With --each, fewer for more than 20 questions. With --savings: three, or one above 20 nodes.
    /// For the check-up: one.
    #[arg(long, value_name = "A..B", help_heading = headings::RUNS)]
    seeds: Option<String>,
    /// Run with this seed only.
    #[arg(long, value_name = "N", value_parser = whole, conflicts_with = "seeds", help_heading = headings::RUNS)]
    seed: Option<u64>,
    /// Change a field of the scenario in both runs, as with `sim run`. Can be repeated.
    #[arg(long, value_name = "PATH=VALUE", help_heading = headings::CLUSTER)]
    set: Vec<String>,
    #[command(flatten, next_help_heading = headings::CLUSTER)]
    graph: super::graph::GraphFiles,
    #[command(flatten)]
    kinds: super::input::custom_kinds::KindFiles,
    /// Exit with status 0 if the verdict is unsure.
    #[arg(long, help_heading = headings::PASSING)]
    allow_unsure: bool,
    /// Accept a finding by its name, RISK:KIND/NAMESPACE/NAME, or all about a kind with RISK:KIND.
    /// After the risk, * matches anything. The output has the names. Can be repeated.
    #[arg(long, value_name = "NAME", value_parser = Acceptance::parse, help_heading = headings::PASSING)]
    accept: Vec<Acceptance>,
    /// Accept the findings in this YAML file: a list `accepted`, each with a `name` and a `reason`.
    /// Entries that match nothing are reported. Can be repeated.
    #[arg(long, value_name = "FILE", help_heading = headings::PASSING)]
    accept_file: Vec<String>,
    /// The deploying tool deletes the objects that only the old manifests have. Without this or
    /// --no-prune, each such object makes the verdict unsure, unless Helm manages it.
    #[arg(long, help_heading = headings::MANIFESTS)]
    prune: bool,
    /// The deploying tool leaves these objects in the cluster.
    #[arg(long, conflicts_with = "prune", help_heading = headings::MANIFESTS)]
    no_prune: bool,
    /// Print JSON instead of text.
    #[arg(long, help_heading = headings::OUTPUT)]
    json: bool,
    /// Print lists in full.
    #[arg(long, short, help_heading = headings::OUTPUT)]
    verbose: bool,
    /// Append a report in Markdown to this file.
    #[arg(long, value_name = "FILE", help_heading = headings::OUTPUT)]
    markdown: Option<PathBuf>,
    /// The folder for report.html, whatif.png, whatif.json and graph.yaml. Default:
    /// output/NAME-whatif, or output/NAME-check-up.
    #[arg(long, value_name = "DIR", help_heading = headings::OUTPUT)]
    out: Option<PathBuf>,
    /// Write no picture, and no report.html.
    #[arg(long, help_heading = headings::OUTPUT)]
    no_plots: bool,
    /// Write no folder.
    #[arg(long, conflicts_with = "out", help_heading = headings::OUTPUT)]
    no_output: bool,
}

type Prepared = (Experiment, Seeds);

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct Answers<'a> {
    #[serde(flatten)]
    gravest: &'a Answer,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    other_clusters: Vec<&'a Answer>,
}

/// Parses a time of at least so many seconds.
pub(crate) fn time(text: &str, least: u64) -> Result<Duration, String> {
    let time = parse_duration(text).filter(|time| (Duration::from_secs(least)..=LONGEST).contains(time));
    time.ok_or_else(|| format!("expected a time from {least}s to 7d, such as 90s or 2h"))
}

pub fn namespace(text: &str) -> Result<String, String> {
    let is_valid = clustersim_scenario::name_from(text, "") == text && !text.is_empty();
    is_valid.then(|| text.to_owned()).ok_or_else(|| "expected lower-case letters, digits and '-'".to_owned())
}

fn share(text: &str) -> Result<f64, String> {
    let share = parse_probability(text).filter(|share| text.ends_with('%') || *share == 0.0);
    share.ok_or_else(|| "expected 0% to 100%, such as 0.5%".to_owned())
}

impl Whatif {
    /// `matches` are those of the whole command line, and `words` is its text.
    pub fn run(self, matches: &ArgMatches, words: &[OsString]) -> Outcome {
        let matches = matches.subcommand_matches("whatif").expect("this is the verb");
        let changes = self.changes.in_order(matches, self.places().1);
        let is_check_up = changes.is_empty() && self.changes.each.is_none() && !self.changes.savings;
        // The report about an early error must not be appended to an input that was not read yet.
        for file in self.cluster.iter().chain(&self.base).chain(&self.changes.apply).chain(&self.accept_file) {
            clustersim_manifest::inputs::note(file.as_ref());
        }
        let prepared = self.prepare_all(&changes, is_check_up).map_err(|failure| {
            let (outcome, errors) = match failure {
                Failure::Lacking(error) => (super::lacking(&error), vec![error]),
                Failure::Input(all) => {
                    let all = Vec::from_iter(all.into_iter().map(without_value));
                    (print_errors(&all), all.iter().map(ToString::to_string).collect())
                }
            };
            self.append_report(&|| markdown::errors(&errors, &command(words))).err().unwrap_or(outcome)
        });
        let prepared = prepared.and_then(|all| {
            refuse_input("--markdown", self.markdown.as_deref())?;
            for (_, (experiment, _)) in &all {
                let cluster = &experiment.plan.name;
                if is_check_up { self.check_check_up_folder(cluster)? } else { self.check_folder(cluster)? }
            }
            Ok(all)
        });
        let verdict = prepared.and_then(|mut all| match self.changes.each {
            Some(each) => self.ask_each(each, all.remove(0).1, words),
            None if self.changes.savings => self.ask_savings(all.remove(0).1, words),
            None if is_check_up => self.check_up(all.remove(0).1, words),
            None => self.ask_clusters(all, words),
        });
        match verdict {
            Ok(Verdict::Blocked | Verdict::Harm) => Outcome::Failed,
            Ok(Verdict::Unsure) if !self.allow_unsure => Outcome::Unsure,
            Ok(Verdict::Unsure | Verdict::NoHarmFound) => Outcome::Held,
            Err(outcome) => outcome,
        }
    }

    /// Prints the answers, the gravest first. That one is the JSON, and has the files.
    fn ask_clusters(&self, clusters: Vec<(String, Prepared)>, words: &[OsString]) -> Result<Verdict, Outcome> {
        let is_alone = clusters.len() == 1;
        let mut all = Vec::new();
        for (name, (mut experiment, seeds)) in clusters {
            // The page shows the first seed, unless only a later one has the gravest finding.
            experiment.keeps_record_of = (!self.no_output && !self.no_plots).then_some(seeds.first);
            let mut answer = simulate(&experiment, seeds)?;
            if !is_alone {
                for change in answer.changes.iter_mut() {
                    *change = format!("{change} to the cluster {name}");
                }
            }
            all.push((answer, experiment));
        }
        all.order_by_key(|(answer, _)| answer.verdict);
        let (gravest, experiment) = &all[0];
        let other_clusters = all[1..].iter().map(|(answer, _)| answer).collect();
        let json =
            serde_json::to_string_pretty(&Answers { gravest, other_clusters }).expect("an answer is plain data") + "\n";
        let mut texts = Vec::new();
        for (answer, _) in &all {
            let heading =
                if is_alone { String::new() } else { format!("What if: {}\n", printable(&answer.changes.concat())) };
            texts.push(heading + &text::text(answer, self.verbose));
        }
        print_out(&if self.json { json.clone() } else { texts.join("\n") });
        for (answer, _) in &all {
            self.append_report(&|| markdown::markdown(answer, &command(words)))?;
        }
        self.write_folder(gravest, &json, "Both runs", &|| clustersim_whatif::output::page::page(experiment, gravest))?;
        Ok(gravest.verdict)
    }

    fn ask_each(
        &self,
        each: Each,
        (common, mut seeds): (Experiment, Seeds),
        words: &[OsString],
    ) -> Result<Verdict, Outcome> {
        let each = match each {
            Each::Node => each::Each::Node,
            Each::Zone => each::Each::Zone,
            Each::Workload => each::Each::Workload,
        };
        let by = self.by.map(|by| match by {
            By::Drain => each::By::Drain,
            By::Loss => each::By::Loss,
            By::Restart => each::By::Restart,
        });
        let survey = Survey::new(common, each, by).map_err(|error| print_errors(&[error]))?;
        let questions = survey.questions() as u64;
        if self.seeds.is_none() {
            seeds.count = seeds.count.min(MOST_RUNS / questions).max(1);
        }
        let runs = questions.saturating_mul(seeds.count);
        let cores = crate::memory::cores();
        let jobs = cores.min(fitting(&survey.common, runs)?);
        let (bar, progress) = (super::run_progress::bar(1, "{pos} of {len} runs, {eta} left"), &survey.common.progress);
        let show = |bar: &indicatif::ProgressBar| interrupt::set(bar, progress.runs());
        let ranking =
            watched(bar.as_ref(), &show, &|| progress.so_far(), || survey.run(&Vec::from_iter(seeds.iter()), jobs));
        let ranking = ranking.map_err(no_answer)?;
        let json = serde_json::to_string_pretty(&ranking).expect("a ranking is plain data") + "\n";
        print_out(&if self.json { json.clone() } else { table::text(&ranking, self.verbose) });
        let written = self.append_report(&|| table::markdown(&ranking, &command(words)));
        let written = written
            .and_then(|()| self.write_folder(&ranking.gravest, &json, "The gravest case", &|| survey.page(&ranking)));
        if !self.json {
            print_out(&table::last_line(&ranking));
        }
        written.map(|()| ranking.verdict)
    }

    /// The cluster, and the path of `--since`.
    fn places(&self) -> (Option<&String>, Option<&String>) {
        match (&self.changes.since, &self.path) {
            (Some(_), None) => (None, self.cluster.as_ref()),
            (_, path) => (self.cluster.as_ref(), path.as_ref()),
        }
    }

    /// One question for each cluster that the changes reach, with its name.
    fn prepare_all(&self, changes: &[Change], is_check_up: bool) -> Result<Vec<(String, Prepared)>, Failure> {
        if let (Some(_), Some(named)) = (&self.context, self.places().0) {
            let error = InputError::new(named, None, "", "--context names the cluster already".to_owned());
            return Err(error.expecting("either a file or --context").into());
        }
        let kinds = self.kinds.read()?;
        let mut all = Vec::new();
        for manifests in self.read_manifests(changes, &kinds)? {
            all.push((manifests.cluster.clone(), self.prepare(changes.to_vec(), manifests, &kinds, is_check_up)?));
        }
        Ok(all)
    }

    fn prepare(
        &self,
        changes: Vec<Change>,
        manifests: Manifests,
        kinds: &CustomKinds,
        is_check_up: bool,
    ) -> Result<Prepared, Failure> {
        let seeds = self.seeds.as_deref().map(Seeds::of_question).transpose().map_err(|error| vec![error])?;
        let brings_nodes = !self.changes.add_nodes.is_empty()
            || !self.changes.replace_nodes.is_empty()
            || self.changes.upgrade.is_some();
        let Manifests { base, inputs, .. } = manifests;
        let (named, rendered) = self.places();
        let named = named.or(self.context.as_ref());
        let applied: Vec<&Input> = self.changes.apply.iter().chain(rendered).map(|path| &inputs[path]).collect();
        let (namespace, nodes) = (self.namespace.as_deref(), self.nodes);
        let node_size = self.node_size.as_ref().filter(|_| !brings_nodes);
        let grows = !is_check_up
            && !changes.iter().any(Change::is_about_nodes)
            && matches!(self.changes.each, None | Some(Each::Workload));
        let wanted = Wanted {
            named: named.or(rendered).or(base.as_ref()).expect("a question without a cluster has a base"),
            verbose: self.verbose,
            kinds,
            complete: self.complete,
            // The subfolders of a rendered path are never left out.
            recursive: self.recursive || named.is_none(),
            namespace,
            nodes,
            node_size,
            release: clustersim_scenario::plain::release_in(&self.set),
            demands: Some(Demands { applied: &applied, namespace, nodes, node_size, grows }),
        };
        let cluster = match base.as_ref().filter(|_| named.is_none()) {
            // The base brings the same warnings again.
            Some(base) => Cluster { warnings: Vec::new(), ..wanted.around(inputs[base].clone())? },
            None if self.context.is_some() => wanted.read_live()?,
            None => wanted.read()?,
        };
        let idle = [
            ("--provisioning-delay", self.provisioning_delay.is_some()),
            ("--node-size", self.node_size.is_some() && cluster.manifests.is_none()),
        ];
        if let Some((flag, _)) = idle.into_iter().find(|(_, is_given)| *is_given && !brings_nodes) {
            let error = InputError::new(flag, None, "", "no change brings new nodes".to_owned());
            return Err(error.expecting("--add-nodes, --replace-nodes or --upgrade").into());
        }
        let question = Question {
            changes,
            base,
            inputs,
            warnings: cluster.warnings.clone(),
            kinds: kinds.clone(),
            follows_pointers: self.changes.since.is_some() && self.changes.apply.is_empty(),
            recursive: self.recursive,
            namespace: self.namespace.clone(),
            accepted: self.accepted()?,
            prunes: (self.prune || self.no_prune).then_some(self.prune),
            exact: self.exact,
            sets: self.graph.before(&self.set),
            force: self.drain_force,
            surge: self.surge,
            provisioning: self.provisioning_delay,
            node_size: self.node_size.clone().filter(|_| brings_nodes),
            manifests: cluster.manifests,
            limit: self.until.unwrap_or(if self.changes.savings { AUTOSCALED_LIMIT } else { LIMIT }),
            autoscaled_limit: self.until.is_none().then_some(AUTOSCALED_LIMIT),
            max_failed: self.max_failed,
            unused_files: cluster.unused_files,
            complete: self.complete,
        };
        let experiment = match self.changes.savings {
            true => clustersim_whatif::savings::experiment(&cluster.source, question)?,
            false => Experiment::new(&cluster.source, question)?,
        };
        let unused = clustersim_import::unused_lines(experiment.unused_in_changes(), self.verbose);
        let earlier = &experiment.earlier_warnings;
        let shown = if self.verbose { earlier.len() } else { earlier.len().min(FEW_WARNINGS) };
        let more = (shown < earlier.len())
            .then(|| format!("{} more about the old manifests: --verbose lists them", earlier.len() - shown));
        let earlier = earlier[..shown].iter().map(ToString::to_string).chain(more);
        let warnings = cluster.warnings.into_iter().chain(unused).chain(earlier);
        for warning in warnings.chain(experiment.warnings.iter().map(ToString::to_string)) {
            eprintln!("warning: {}", printable(&warning));
        }
        let first = self.seed.unwrap_or(experiment.plan.seed);
        let count = if self.seed.is_some() { 1 } else { SEEDS.min((u64::MAX - first).saturating_add(1)) };
        Ok((experiment, seeds.unwrap_or(Seeds { first, count })))
    }

    /// The entries of files come first, so that their reasons are shown.
    fn accepted(&self) -> Result<Vec<Acceptance>, Vec<InputError>> {
        let files = self.accept_file.iter().map(|file| Acceptance::read_file(file));
        Ok([files.collect::<Result<Vec<_>, _>>()?.concat(), self.accept.clone()].concat())
    }
}

/// How many of these pairs of runs fit into the memory at the same time: at least one.
fn fitting(experiment: &Experiment, runs: u64) -> Result<usize, Outcome> {
    let needed = engine::plan::memory::estimate(&experiment.plan).max(1).saturating_mul(2);
    let fitting = memory::available().map_or(runs, |available| runs.min(available / needed));
    if fitting == 0 {
        fail!("the two runs need about {}, more memory than is available", super::run::mebibytes(needed));
        return Err(Outcome::Lacking);
    }
    Ok(usize::try_from(fitting).unwrap_or(usize::MAX))
}

/// Simulates as many seeds at a time as cores and memory allow.
fn simulate(experiment: &Experiment, seeds: Seeds) -> Result<Answer, Outcome> {
    let fitting = fitting(experiment, seeds.count)?;
    // With one thread per core, the last of five seeds would leave all other cores idle.
    let spare = (SPARE_MEMORY / engine::plan::memory::estimate(&experiment.plan).max(1)).min(SEEDS) as usize;
    let jobs = crate::memory::cores().max(spare).min(fitting);
    let (bar, progress) = (super::run_progress::bar(1, "{msg}, up to {eta} left"), &experiment.progress);
    let show = |bar: &indicatif::ProgressBar| {
        interrupt::set(bar, experiment.simulated());
        bar.set_message(match progress.runs() {
            (ended, _) if ended < seeds.count => format!("{ended} of {} seeds", seeds.count),
            _ => "trying the advice".to_owned(),
        });
    };
    let answer = watched(bar.as_ref(), &show, &|| progress.so_far(), || {
        let mut answer = clustersim_whatif::answer(experiment, &Vec::from_iter(seeds.iter()), jobs)?;
        clustersim_whatif::measure_cause(experiment, &mut answer, jobs)?;
        advice::try_all(experiment, &mut answer)?;
        advice::try_table(experiment, &mut answer, jobs)?;
        clustersim_whatif::savings::try_remedies(experiment, &mut answer, jobs)?;
        Ok(answer)
    });
    answer.map_err(no_answer)
}

fn no_answer(error: NoAnswer) -> Outcome {
    let NoAnswer::Violation(violation) = error;
    fail!("a broken invariant: {violation}");
    Outcome::Failed
}

/// The command line without the options that only choose outputs.
fn command(words: &[OsString]) -> String {
    let mut kept = vec!["sim".to_owned()];
    let mut words = words.iter().skip(1).map(|word| word.to_string_lossy());
    while let Some(word) = words.next() {
        match word.split('=').next() {
            Some("--markdown" | "--out") if !word.contains('=') => drop(words.next()),
            Some("--markdown" | "--out" | "--json" | "--no-output") => {}
            _ => kept.push(quoted(&word)),
        }
    }
    kept.join(" ")
}
