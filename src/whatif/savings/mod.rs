//! `--savings`: simulates measures that lower the cost of the nodes, and ranks them.
//!
//! The first run leaves the cluster to its autoscalers. Each other measure starts from the cluster
//! that this run leaves, so its saving comes on top of that. The measures overlap, so their total
//! is a run of its own. [`Savings`] is also the format of `--savings --json`.
//!
//! | module | job |
//! | --- | --- |
//! | `measures`, `requests`, `machines` | what each measure changes |
//! | `survival` | whether a cluster survives the loss of a node, and of a zone |
//!
//! With more than 30 nodes, the total does not remove the blockers that only its own run uncovers.
//! A row whose search for risks ended early is never called safe. If no row is safe, the headline
//! names the cheapest one that leaves no pod missing.

mod machines;
mod measures;
mod requests;
mod survival;

use clustersim_analysis::model::path_name;
use clustersim_autoscalers::catalog::{Pricing, offering_of};
use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_protocol::wire::scaling::Price;
use clustersim_scenario::unknowns::autoscalers;
use clustersim_scenario::{InputError, Source};
use measures::Measure;
use rayon::prelude::*;
use serde::Serialize;
pub use survival::{Survival, Survives};

use crate::answer::{Answer, Verdict};
use crate::change::Change;
use crate::change::experiment::{Experiment, Question};
use crate::judge::autoscaled::spot;
use crate::judge::{Class, Finding, Standard};
use crate::run::after::FEW_NODES;
use crate::run::fleet::Fleet;
use crate::run::keepers::Keeper;
use crate::run::{ObservedRun, requests::end_needless};
use crate::{Assumption, NoAnswer};

/// The length of a month in the price lists of the clouds.
pub const HOURS_PER_MONTH: f64 = 730.0;
/// The default of `--margin`, in per cent.
pub const MARGIN: u64 = 30;
/// The most causes of staying nodes with a row of their own. The total has all.
const MOST_KEEPERS: usize = 8;
/// The same for `--consolidate`.
const MOST_REMEDIES: usize = 3;
/// How often the total is simulated again, because its remedies have uncovered further causes.
const MOST_ROUNDS: usize = 3;

/// The pods of a workload that a measure ends.
#[derive(Clone, Debug, Serialize)]
pub struct Disturbed {
    pub workload: String,
    pub pods: usize,
}

/// One simulated measure, or the cluster of today.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    /// `today`, `asConfigured`, `keeper`, `requests`, `spot`, `karpenter` or `together`
    pub kind: &'static str,
    pub measure: String,
    /// What the owner has to do.
    pub remedy: Vec<String>,
    /// `None` if it depends on an unknown price. It is negative for a higher cost.
    pub saves_dollars_per_month: Option<f64>,
    /// The least and the most that any seed saves, if they differ.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub range: Option<[f64; 2]>,
    /// The cost and the nodes afterwards.
    pub dollars_per_month: Option<f64>,
    pub nodes: usize,
    /// Whether the run has met no unknown.
    pub is_sure: bool,
    /// The verdict of the way there, and of the interruptions.
    pub verdict: Verdict,
    pub findings: Vec<Finding>,
    pub disturbed: Vec<Disturbed>,
    /// The harm and the dips if spot nodes are interrupted. `None` unless the measure brings some.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interruptions: Option<Vec<Finding>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_loss: Option<Survival>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone_loss: Option<Survival>,
    /// The number of new nodes that remain, by instance type.
    pub new_nodes: SortedMap<String, usize>,
    /// Why the remaining nodes stay, by cause.
    pub staying: Vec<String>,
    /// What the figures of this row rest on.
    pub notes: Vec<String>,
    /// Whether it rests on usage that may have missed the peaks.
    #[serde(skip)]
    pub(crate) may_miss_peaks: bool,
    #[serde(skip)]
    measures: Vec<Measure>,
}

/// The answer to `--savings`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Savings {
    format: u32,
    pub cluster: String,
    pub today: Row,
    pub as_configured: Row,
    /// Each on top of `as_configured`, the largest saving first.
    pub measures: Vec<Row>,
    /// All measures in one run, compared with `today`. `None` without several measures.
    pub together: Option<Row>,
    /// The kinds of measures that have no row, each with the reason.
    pub not_tried: Vec<String>,
    /// Why savings may be others than the simulated ones.
    pub doubts: Vec<String>,
    /// The input that was not read, each with the reason.
    pub skipped: Vec<String>,
    pub unhealthy_before: Vec<String>,
    pub assumptions: Vec<String>,
    pub seeds: Vec<u64>,
    /// The run with the largest safe saving, for the page.
    #[serde(skip)]
    pub(crate) shown: (Experiment, Answer),
}

/// A cluster before or after a measure.
struct State {
    cluster: Experiment,
    fleet: Fleet,
    /// The causes of staying nodes that have a remedy, with the number and the price of the nodes.
    keepers: SortedMap<Keeper, (Price, usize)>,
    disturbed: Vec<Disturbed>,
    new_nodes: SortedMap<String, usize>,
}

/// Dollars per month, to the cent.
fn per_month(per_hour: f64) -> f64 {
    (per_hour * HOURS_PER_MONTH * 100.0).round() / 100.0
}

impl State {
    fn of(run: &ObservedRun) -> State {
        let mut keepers: SortedMap<Keeper, (Price, usize)> = SortedMap::new();
        let cluster = run.after();
        let unscaled = machines::unscaled(&cluster.plan).into_values().flatten();
        let stays = run.watch.stays.iter().filter_map(|(node, (_, why))| Some((node, Keeper::of(run, node, why)?)));
        for (node, keeper) in stays.chain(unscaled.map(|node| (&node.shape.name, Keeper::Unscaled))) {
            let (price, nodes) = keepers.entry(keeper).or_default();
            price.0 += run.recorder().ledger.rental(node).and_then(|it| it.price).unwrap_or_default().0;
            *nodes += 1;
        }
        keepers.remove(&Keeper::Needed);
        let ended = run.touched.iter().filter(|(key, it)| !key.kind().has_pod_per_node() && !it.ended.is_empty());
        let mut disturbed: Vec<Disturbed> =
            ended.map(|(key, it)| Disturbed { workload: path_name(key), pods: it.ended.len() }).collect();
        disturbed.order_by_key(|it| std::cmp::Reverse(it.pods));
        let mut new_nodes = SortedMap::new();
        for rental in run.rentals().iter().filter(|it| it.ordered.is_some() && it.returned.is_none()) {
            *new_nodes.entry(rental.offering.instance_type.to_string()).or_default() += 1;
        }
        let fleet = Fleet::of_rentals(run.rentals(), &|it| it.returned.is_none());
        State { cluster, fleet, keepers, disturbed, new_nodes }
    }

    /// The remedies for the causes that keep the most money.
    fn remedies(&self, most: usize) -> impl Iterator<Item = Measure> {
        let mut all: Vec<_> = self.keepers.iter().collect();
        all.order_by_key(|(_, kept)| std::cmp::Reverse(**kept));
        all.into_iter().take(most).map(|(keeper, _)| Measure::Release(keeper.clone()))
    }

    fn saves(&self, since: &Fleet) -> Option<f64> {
        since.minus(&self.fleet).map(per_month)
    }

    fn row(&self, kind: &'static str, measure: String, since: &Fleet) -> Row {
        Row {
            kind,
            measure,
            remedy: Vec::new(),
            saves_dollars_per_month: self.saves(since),
            range: None,
            dollars_per_month: self.fleet.dollars_per_hour.map(per_month),
            nodes: self.fleet.nodes,
            is_sure: true,
            verdict: Verdict::NoHarmFound,
            findings: Vec::new(),
            disturbed: self.disturbed.clone(),
            interruptions: None,
            node_loss: None,
            zone_loss: None,
            new_nodes: self.new_nodes.clone(),
            staying: Vec::new(),
            notes: Vec::new(),
            may_miss_peaks: false,
            measures: Vec::new(),
        }
    }
}

/// A measure after its run.
struct Tried {
    row: Row,
    trial: Experiment,
    answer: Answer,
    states: [State; 2],
}

impl Tried {
    /// Simulates measures together in the cluster that a run has left. A measure may change prices
    /// before its own run begins, so the saving counts from the end of that run.
    fn after(settled: &State, measures: &[Measure], margin: u64) -> Result<Result<Tried, String>, NoAnswer> {
        let mut tried = Tried::new(&settled.cluster, measures, margin)?;
        tried.iter_mut().for_each(|it| it.row.saves_dollars_per_month = it.states[1].saves(&settled.fleet));
        Ok(tried)
    }

    /// Without measures, the autoscalers work as they are configured. The error says why none of
    /// the measures applies.
    fn new(cluster: &Experiment, measures: &[Measure], margin: u64) -> Result<Result<Tried, String>, NoAnswer> {
        let mut trial = cluster.trial();
        trial.question.changes = vec![Change::Consolidate];
        trial.standard = &Standard::OF_SAVINGS;
        trial.changes.clear();
        let (mut steps, mut refusal) = (Vec::new(), None);
        for measure in measures {
            match measure.take(&mut trial, margin) {
                Ok(step) => steps.push(step),
                Err(why) => refusal = Some(format!("{}: {why}", measure.title())),
            }
        }
        if let Some(why) = refusal.filter(|_| steps.is_empty()) {
            return Ok(Err(why));
        }
        let (kind, title) = match measures {
            [] => ("asConfigured", "consolidation as configured".to_owned()),
            [measure] => (measure.kind(), measure.title()),
            [..] => ("together", "all of these together".to_owned()),
        };
        trial.insert(trial.changes.len(), "consolidate", Vec::new());
        let (answer, states) = trial.consolidate(&State::of)?;
        let findings = answer.judged_and_dips().0.to_vec();
        let row = Row {
            remedy: steps.iter().map(|step| step.remedy.clone()).collect(),
            may_miss_peaks: steps.iter().any(|step| step.may_miss_peaks),
            notes: steps.into_iter().flat_map(|step| step.notes).collect(),
            is_sure: findings.iter().all(|it| it.class != Class::Unknown),
            verdict: answer.verdict,
            staying: answer.nodes.iter().flat_map(|nodes| nodes.stays()).collect(),
            findings,
            measures: measures.to_vec(),
            ..states[1].row(kind, title, &states[0].fleet)
        };
        Ok(Ok(Tried { row, trial, answer, states }))
    }

    /// Adds the risks of the cluster that the measure leaves. `before` has those of the cluster
    /// that it has met, which hold unless a node or a pod has changed.
    fn add_risks(&mut self, before: &Row) -> Result<(), NoAnswer> {
        let ([old, new], row) = (&self.states, &mut self.row);
        let has_machines = row.measures.iter().any(Measure::changes_machines);
        let has_same_nodes = new.new_nodes.is_empty() && old.fleet.nodes == new.fleet.nodes;
        let is_same = !has_machines && new.disturbed.is_empty() && has_same_nodes;
        [row.node_loss, row.zone_loss] = match is_same {
            true => [before.node_loss.clone(), before.zone_loss.clone()],
            false => survival::of(&new.cluster)?.map(Some),
        };
        for survival in [&mut row.node_loss, &mut row.zone_loss].into_iter().flatten() {
            survival.add_missing(&row.findings);
        }
        if row.measures.contains(&Measure::Spot) {
            let found = spot::interrupt(&new.cluster)?;
            row.verdict = found.iter().map(|it| it.class.verdict()).fold(row.verdict, Verdict::min);
            row.interruptions = Some(found);
        }
        Ok(())
    }
}

/// The row with the largest saving that brings no harm and no new risk. Each measure comes after
/// the moves of `consolidation`.
pub(crate) fn safest<'r>(today: &Row, consolidation: &Row, rows: impl Iterator<Item = &'r Row>) -> Option<&'r Row> {
    let cost = |row: &Row| row.dollars_per_month.unwrap_or(f64::INFINITY);
    let safe = rows.filter(|row| consolidation.is_safe(today) && row.is_safe(today) && cost(row) < cost(today));
    safe.min_by(|one, other| cost(one).total_cmp(&cost(other)))
}

impl Row {
    /// Whether it is known to do no harm, and to survive each loss as well as the cluster of today.
    pub(crate) fn is_safe(&self, today: &Row) -> bool {
        let is_no_worse = |own: &Option<Survival>, today: &Option<Survival>| {
            let Some(own) = own else { return false };
            let is_old = |doubt: &String| today.as_ref().is_some_and(|today| today.doubts.contains(doubt));
            own.worse_for.is_empty()
                && !own.is_partial
                && own.survives != survival::Survives::Unsure
                && own.doubts.iter().all(is_old)
        };
        self.verdict == Verdict::NoHarmFound
            && self.is_sure
            && !self.may_miss_peaks
            && is_no_worse(&self.node_loss, &today.node_loss)
            && is_no_worse(&self.zone_loss, &today.zone_loss)
    }

    /// Whether the cost is that of a cluster which runs all its pods.
    pub(crate) fn is_whole(&self) -> bool {
        self.findings.iter().all(|it| it.class != Class::MissingReplicas)
    }

    fn saving_in_seed(&self, seed: u64) -> Option<String> {
        Some(format!("{} saves ${:.0} a month (seed {seed})", self.measure, self.saves_dollars_per_month?))
    }

    /// Takes in the same row of another seed. The worse risks count.
    fn join(&mut self, other: Row) {
        if let Some((own, its)) = self.saves_dollars_per_month.zip(other.saves_dollars_per_month) {
            let [least, most] = self.range.unwrap_or([own; 2]);
            self.range = Some([least.min(its), most.max(its)]).filter(|[least, most]| least < most);
        }
        self.is_sure &= other.is_sure;
        if other.verdict < self.verdict {
            (self.verdict, self.findings, self.interruptions) = (other.verdict, other.findings, other.interruptions);
        }
        for (own, its) in [(&mut self.node_loss, other.node_loss), (&mut self.zone_loss, other.zone_loss)] {
            if its.as_ref().map(Survival::gravity) > own.as_ref().map(Survival::gravity) {
                *own = its;
            }
        }
    }
}

impl Savings {
    /// Simulates the measures on `jobs` threads, and the result does not depend on their number.
    /// The figures are those of the first seed. `margin` is added to the usage, in per cent.
    pub fn new(experiment: &Experiment, seeds: &[u64], margin: u64, jobs: usize) -> Result<Savings, NoAnswer> {
        let experiment = &Experiment { standard: &Standard::OF_SAVINGS, ..experiment.clone() };
        let threads = clustersim_simulation::threads(jobs);
        let mut all =
            seeds.iter().map(|seed| threads.install(|| Savings::of_seed(experiment, (*seed, seeds.len()), margin)));
        let mut first = all.next().expect("a question has a seed")?;
        for other in all {
            let Savings { today, as_configured, measures, together, doubts, seeds, .. } = other?;
            for row in [today, as_configured].into_iter().chain(measures).chain(together) {
                let own = [&mut first.today, &mut first.as_configured].into_iter().chain(&mut first.measures);
                let mut own = own.chain(&mut first.together);
                own.find(|it| it.measure == row.measure).into_iter().zip([row]).for_each(|(own, row)| own.join(row));
            }
            first.doubts.extend(doubts.into_iter().filter(|it| !first.doubts.contains(it)).collect::<Vec<_>>());
            first.seeds.extend(seeds);
        }
        let today = [first.today.node_loss.clone(), first.today.zone_loss.clone()];
        for row in [&mut first.as_configured].into_iter().chain(&mut first.measures).chain(&mut first.together) {
            let pairs = [&mut row.node_loss, &mut row.zone_loss].into_iter().flatten().zip(today.iter().flatten());
            pairs.for_each(|(own, today)| own.compare(today));
        }
        Ok(first)
    }

    /// `seeds` is the number of all seeds.
    fn of_seed(experiment: &Experiment, (seed, seeds): (u64, usize), margin: u64) -> Result<Savings, NoAnswer> {
        let (mut first, progress) = (as_configured(experiment, seed)?, &*experiment.progress);
        progress.end_step(first.row.saving_in_seed(seed));
        let [old, settled] = &first.states;
        let mut today = old.row("today", "today".to_owned(), &old.fleet);
        let own: Vec<Measure> = settled.remedies(MOST_KEEPERS).chain(Measure::GENERAL).collect();
        progress.plan_steps(seeds * 2 * (own.len() + 1));
        let one = |measure: &Measure| {
            let result = Tried::after(settled, std::slice::from_ref(measure), margin);
            progress.end_step(result.iter().flatten().find_map(|it| it.row.saving_in_seed(seed)));
            result
        };
        let (risks, results) =
            rayon::join(|| survival::of(&old.cluster), || own.par_iter().map(one).collect::<Vec<_>>());
        [today.node_loss, today.zone_loss] = risks?.map(Some);
        let (mut tried, mut not_tried) = (Vec::new(), Vec::new());
        for result in results {
            result?.map_or_else(|why| not_tried.push(why), |it| tried.push(it));
        }
        let mut together = together(settled, &tried, margin)?;
        together.iter_mut().for_each(|it| it.row.saves_dollars_per_month = it.states[1].saves(&old.fleet));
        first.add_risks(&today)?;
        let risks = tried
            .par_iter_mut()
            .chain(together.par_iter_mut())
            .map(|it| it.add_risks(&first.row).inspect(|_| progress.end_step(None)));
        risks.collect::<Vec<_>>().into_iter().collect::<Result<(), _>>()?;
        let saved = |it: &Tried| it.row.saves_dollars_per_month.unwrap_or(0.0);
        tried.order_by(|one, other| saved(other).total_cmp(&saved(one)).then(one.row.nodes.cmp(&other.row.nodes)));
        let lacking = lacking(&first);
        [&mut first]
            .into_iter()
            .chain(&mut tried)
            .chain(&mut together)
            .for_each(|it| it.row.is_sure &= lacking.is_empty());
        not_tried.extend(machines::cheapest_region(&first.states[0].cluster.plan));
        let all = || [&first].into_iter().chain(&tried).chain(&together);
        let unknowns = all().flat_map(|it| &it.row.findings).filter(|it| it.class == Class::Unknown);
        let mut seen = SortedSet::new();
        let doubts =
            lacking.into_iter().chain(unknowns.filter(|it| seen.insert(it.name.to_string())).map(doubt)).collect();
        let assumptions = Assumption::sentences(all().flat_map(|it| &it.answer.assumed));
        let safest = safest(&today, &first.row, all().map(|it| &it.row));
        let shown = all().find(|it| safest.is_some_and(|row| std::ptr::eq(row, &it.row))).unwrap_or(&first);
        let (measures, total) =
            (tried.iter().map(|it| it.row.clone()).collect(), together.as_ref().map(|it| it.row.clone()));

        Ok(Savings {
            format: 1,
            cluster: first.answer.cluster.clone(),
            today,
            as_configured: first.row.clone(),
            measures,
            together: total,
            not_tried,
            doubts,
            skipped: first.answer.skipped.clone(),
            unhealthy_before: first.answer.unhealthy_before.clone(),
            assumptions,
            seeds: vec![seed],
            shown: (shown.trial.clone(), shown.answer.clone()),
        })
    }

    /// All rows, in the order of the table.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        [&self.today, &self.as_configured].into_iter().chain(&self.measures).chain(&self.together)
    }
}

/// Loads the cluster of `--savings`. If it names no cloud, it gets one without instance types, so
/// that the measures can still count nodes.
pub fn experiment(source: &Source, mut question: Question) -> Result<Experiment, Vec<InputError>> {
    let experiment = Experiment::new(source, question.clone())?;
    if experiment.plan.cloud.is_some() {
        return Ok(experiment);
    }
    question.sets.push("cloud.shippedTypes=false".to_owned());
    Experiment::new(source, question)
}

fn as_configured(experiment: &Experiment, seed: u64) -> Result<Tried, NoAnswer> {
    let mut cluster = experiment.trial();
    end_needless(experiment, &mut cluster.plan);
    cluster.plan.seed = seed;
    Ok(Tried::new(&cluster, &[], 0)?.unwrap_or_else(|why| unreachable!("no measure was asked for, but {why}")))
}

/// The run with all measures that raise no cost. A remedy may save nothing by itself, because a
/// second cause keeps the same nodes.
fn together(settled: &State, tried: &[Tried], margin: u64) -> Result<Option<Tried>, NoAnswer> {
    let is_useful = |it: &&Tried| {
        let is_remedy = matches!(it.row.measures[..], [Measure::Release(_)]);
        is_remedy || it.row.saves_dollars_per_month.is_none_or(|dollars| dollars >= 0.0)
    };
    let useful = || tried.iter().filter(is_useful);
    let states = useful().map(|it| &it.states[1]).chain([settled]);
    let mut all: SortedSet<Measure> = states.flat_map(|state| state.remedies(usize::MAX)).collect();
    all.extend(useful().flat_map(|it| it.row.measures.clone()));
    let (mut last, mut known) = (None, 1);
    for _ in 0..if settled.fleet.nodes > FEW_NODES { 1 } else { MOST_ROUNDS } {
        if std::mem::replace(&mut known, all.len()) >= all.len() {
            break;
        }
        last = Tried::after(settled, &Vec::from_iter(all.iter().cloned()), margin)?.ok();
        all.extend(last.iter().flat_map(|it| it.states[1].remedies(usize::MAX)));
    }
    Ok(last)
}

fn doubt(finding: &Finding) -> String {
    let cause = if finding.cause.is_empty() { String::new() } else { format!(": {}", finding.cause) };
    format!("{}{cause}{}", finding.summary, finding.instead.as_ref().map(|it| format!(" ({it})")).unwrap_or_default())
}

/// What the cost of today and the work of the real autoscalers depend on, and the input lacks.
fn lacking(first: &Tried) -> Vec<String> {
    let (plan, mut all) = (&first.trial.plan, Vec::new());
    if first.states[0].fleet.dollars_per_hour.is_none() {
        all.push("the price of some nodes is unknown (--set cloud.prices=FILE)".to_owned());
    }
    let types = plan.first_nodes().map(|node| offering_of(&node.shape.labels).instance_type);
    let mut types = types.filter_map(|name| plan.cloud.as_ref()?.catalog.find(&name));
    if let Some(borrowed) = types.find(|it| it.pricing != Pricing::Known) {
        all.push(format!("{} has the price of another region (--set cloud.prices=FILE)", borrowed.name));
    }
    if let Some(name) = machines::with_unpriced_gpus(plan) {
        all.push(format!("the price of {name} lacks the GPUs that are attached to it (--set cloud.prices=FILE)"));
    }
    for pool in autoscalers::pools_without_limits(plan).into_keys() {
        all.push(format!(
            "whether an autoscaler resizes {pool} is not known ({})",
            autoscalers::how_to_give_limits(plan, pool)
        ));
    }
    if first.trial.lacks("Pod") {
        all.push("the dump lacks pods, so the nodes look emptier than they are".to_owned());
    }
    all
}

/// For `--consolidate`: simulates the remedies for the causes that keep the most money, and
/// smaller requests.
pub fn try_remedies(experiment: &Experiment, answer: &mut Answer, jobs: usize) -> Result<(), NoAnswer> {
    let Some(nodes) = answer.nodes.as_mut().filter(|_| experiment.consolidates()) else { return Ok(()) };
    let has_remedy = nodes.staying.iter().any(|it| it.keeper.as_ref().is_some_and(|it| *it != Keeper::Needed));
    if !has_remedy && experiment.knowledge.demands.is_empty() {
        return Ok(());
    }
    let mut trial = experiment.trial();
    end_needless(experiment, &mut trial.plan);
    trial.plan.seed = answer.shown_seed;
    let (_, [_, mut settled]) = trial.consolidate(&State::of)?;
    settled.keepers.remove(&Keeper::Unscaled);
    let measures: Vec<Measure> = settled.remedies(MOST_REMEDIES).chain([Measure::Requests]).collect();
    let one =
        |measure: &Measure| Ok(Tried::after(&settled, std::slice::from_ref(measure), MARGIN)?.ok().map(|it| it.row));
    for row in clustersim_simulation::threads(jobs)
        .install(|| measures.par_iter().map(one).collect::<Vec<Result<_, NoAnswer>>>())
    {
        nodes.remedies.extend(row?);
    }
    Ok(())
}
