//! Checks that the copy asks the user's question, before anything is created.
//!
//! The copy is simulated on the scenario's nodes, which shows the effect of all that it lacks. It
//! is then simulated on the real nodes, which chooses the scale of its requests. Both times it must
//! have the `findings` of the scenario. These depend on the placement of pods, so many seeds run.

use std::io;

use clustersim_analysis::Analysis;
use clustersim_analysis::harms::Verdict;
use clustersim_base::words::listed;
use clustersim_base::{Duration, SortedMap};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind};
use clustersim_scenario::Loaded;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::host::sim::Run;
use rayon::prelude::*;
use serde_json::{Value, json};

use super::findings::{self, Findings, Nodes, Strength};
use super::history::is_ready;
use super::image::Image;
use super::play::{LEAD, Play};
use super::scenarios::{self, Site};
use super::sizes::{Room, Scale};
use super::stage::counterparts;
use super::workloads::{MOST_PODS, push};
use crate::validate::ValidationError;

/// The numbers of seeds. The next one is used only if the sides differ.
const ROUNDS: [usize; 3] = [12, 24, 48];
const NAMESPACE: &str = "sim-copy";
/// The time for a simulated cluster to start, and to schedule the copy.
const BOOT: Duration = Duration::from_secs(45);

/// Fails if the user has asked to stop.
type Interruption<'a> = &'a dyn Fn() -> io::Result<()>;

/// The simulations of a scenario or of its copy.
struct Seeds {
    plan: Plan,
    first_act: Duration,
    keys: Vec<Key>,
    /// `None` for the original.
    namespace: Option<&'static str>,
    findings: Vec<Findings>,
    /// The fewest ready pods that a seed had before the first act.
    ready: u64,
}

pub struct Likeness<'a> {
    original: Seeds,
    room: Room,
    interruption: Interruption<'a>,
}

fn refusal(why: String) -> ValidationError {
    ValidationError::Unsupported(vec![why])
}

impl<'a> Likeness<'a> {
    /// Compares the copy with its original. The acts of `play` name the nodes of the scenario.
    pub fn check(
        loaded: &Loaded,
        play: &Play,
        interruption: Interruption<'a>,
    ) -> Result<Likeness<'a>, ValidationError> {
        let plan = &loaded.plan;
        let original = Plan { expectations: Vec::new(), ..plan.clone() };
        let original = Seeds::new(original, play.skipped, play, None);
        let mut likeness = Likeness { original, room: Room::of(plan, &play.nodes()), interruption };
        let mut copy = Seeds::of_copy(json!({ "version": 1, "name": play.name, "cluster": play.cluster }), play)?;
        let Some(difference) = likeness.difference(&mut copy, Nodes::Same)? else { return Ok(likeness) };
        let lacks = String::from_iter(play.workloads.left_out.iter().map(|part| format!(", {part}")));
        Err(refusal(format!(
            "a copy would answer another question: {difference}\n  The verdict must not depend on what the copy \
             lacks: your programs, pods that still start at the first step{lacks}"
        )))
    }

    /// Scales the requests of `play` for the cluster in `dump`, whose nodes its acts name. Returns
    /// the number of pods that become ready there.
    pub fn fit(&mut self, play: &mut Play, dump: Value) -> Result<u64, ValidationError> {
        let cluster = scenarios::imported(dump, play, NAMESPACE)?;
        let room = Room::of(&cluster.plan, &play.nodes());
        let mut first_difference = None;
        for scale in Scale::candidates(&self.room, &room) {
            play.workloads.scale = scale;
            let mut copy = Seeds::of_copy(scenarios::written(&cluster), play)?;
            let Some(difference) = self.difference(&mut copy, Nodes::Other)? else { return Ok(copy.ready) };
            first_difference.get_or_insert(difference);
        }
        Err(refusal(format!(
            "this cluster would answer another question, also with scaled requests: {}\n  Its nodes ({}) should have \
             the number, labels and taints of the scenario's ({})",
            first_difference.unwrap_or_default(),
            cluster.plan.first_nodes().count(),
            self.original.plan.first_nodes().count(),
        )))
    }

    fn difference(&mut self, copy: &mut Seeds, nodes: Nodes) -> io::Result<Option<String>> {
        let mut found = None;
        for seeds in ROUNDS {
            for side in [&mut self.original, &mut *copy] {
                (self.interruption)()?;
                side.extend(seeds)?;
            }
            found = findings::difference(&self.original.findings, &copy.findings, nodes);
            if found.as_ref().is_none_or(|difference| difference.strength == Strength::Total) {
                break;
            }
        }
        Ok(found.filter(|difference| difference.strength != Strength::Faint).map(|difference| difference.words))
    }

    /// Returns why the real placement of the pods asks another question, if it does.
    pub fn misplacement(&self, predicted: &[Findings]) -> Option<String> {
        findings::misplacement(&self.original.findings, predicted)
    }

    /// The verdict of the scenario, for the result.
    pub fn notes(&self) -> Vec<String> {
        let seeds = &self.original.findings;
        let unsimulated = self.original.plan.unknowns.unsimulated.iter();
        let mut notes = Vec::from_iter(unsimulated.map(|why| format!("neither simulated nor played: {why}")));
        notes.push(format!("verdict of the scenario: {}", verdicts(seeds)));
        notes
    }
}

/// Refuses a cluster on which the copy would be too large, or could preempt other pods.
pub fn check_safety(play: &Play, dump: &Value) -> Result<(), ValidationError> {
    let objects = dump.list("items");
    let pods = play.workloads.pods(objects.iter().filter(|object| object["kind"] == "Node").count());
    if pods > MOST_PODS {
        return Err(refusal(format!("workload: {pods} pods can't be played on a real cluster (at most {MOST_PODS})")));
    }
    let Some(object) = play.workloads.priorities.endangered(objects) else { return Ok(()) };
    Err(refusal(format!(
        "the copy needs the lowest priorities of the cluster, so that it preempts no other pod, but the {} {} has one",
        object.text("kind"),
        object.text("metadata.name")
    )))
}

/// The headline of the first seed, and the other verdicts.
pub fn verdicts(seeds: &[Findings]) -> String {
    let Some(first) = seeds.first() else { return String::new() };
    let mut others: SortedMap<Verdict, usize> = SortedMap::new();
    for seed in seeds.iter().filter(|seed| seed.verdict != first.verdict) {
        *others.entry(seed.verdict).or_default() += 1;
    }
    let others = Vec::from_iter(others.iter().map(|(verdict, count)| format!("\"{}\" in {count}", verdict.word())));
    if others.is_empty() {
        first.headline().to_owned()
    } else {
        format!("{} (but {} of {} seeds)", first.headline(), listed(&others), seeds.len())
    }
}

impl Seeds {
    fn new(plan: Plan, first_act: Duration, play: &Play, namespace: Option<&'static str>) -> Seeds {
        Seeds { plan, first_act, keys: play.workloads.keys.clone(), namespace, findings: Vec::new(), ready: u64::MAX }
    }

    /// Adds the copy to a scenario. As in a real run, the acts wait until its pods are ready.
    fn of_copy(mut scenario: Value, play: &Play) -> Result<Seeds, ValidationError> {
        let workloads = &play.workloads;
        let image = Image { name: "clustersim.invalid/payload:1".to_owned(), pull_policy: "Never" };
        let mut manifests = workloads.prerequisites(NAMESPACE);
        for manifest in &mut manifests {
            workloads.priorities.restore_sign(manifest, NAMESPACE);
        }
        for manifest in manifests.into_iter().chain(workloads.manifests(NAMESPACE, &image)) {
            push(&mut scenario["workload"], json!({ "manifest": manifest }));
        }
        let delay = BOOT + workloads.start_up;
        let site = Site { namespace: NAMESPACE, image: &image, client_node: None, pods: &SortedMap::new(), delay };
        site.add_play(&mut scenario, play);
        Ok(Seeds::new(scenarios::load("the copy", &scenario.to_string())?, delay + LEAD, play, Some(NAMESPACE)))
    }

    /// Simulates further seeds, until there are `count`.
    fn extend(&mut self, count: usize) -> io::Result<()> {
        let seeds = (self.findings.len()..count).into_par_iter().map(|it| self.plan.seed.wrapping_add(it as u64));
        let results: Vec<_> = seeds.map(|seed| self.simulate(seed)).collect();
        for result in results {
            let (findings, ready) = result?;
            self.findings.push(findings);
            self.ready = self.ready.min(ready);
        }
        Ok(())
    }

    /// Returns the findings, and the number of ready pods before the first act.
    fn simulate(&self, seed: u64) -> io::Result<(Findings, u64)> {
        let mut run = Run::new(self.with_seed(seed), Default::default());
        self.run_until_first_act(&mut run);
        let ready = self.pods(&run).iter().filter(|pod| is_ready(pod)).count();
        run.run_until(run.end());
        let final_pods = self.pods(&run).len();
        let record = scenarios::finish(run)?;
        let since = self.plan.start + self.first_act;
        let mut findings = Findings::read(&Analysis::new(&record), since, &self.keys, self.namespace);
        findings.add_final_pods(final_pods as u64);
        Ok((findings, ready as u64))
    }

    fn run_until_first_act(&self, run: &mut Run) {
        run.run_until(self.plan.start + self.first_act.saturating_sub(Duration::from_millis(1)));
    }

    /// The names of pods differ from seed to seed, so a first run finds those that steps delete.
    fn with_seed(&self, seed: u64) -> Plan {
        let mut plan = Plan { seed, ..self.plan.clone() };
        let mut deleted = Vec::new();
        for step in &mut plan.steps {
            if let Action::Delete { key, .. } = &mut step.action {
                deleted.push(key);
            }
        }
        if deleted.is_empty() {
            return plan;
        }
        let mut run = Run::new(Plan { seed, ..self.plan.clone() }, Default::default());
        self.run_until_first_act(&mut run);
        let found = counterparts(deleted.iter().map(|key| key.name()), &self.pods(&run));
        for key in deleted {
            if let Some(name) = found.get(key.name()) {
                *key = Key::pod(key.namespace(), name);
            }
        }
        plan
    }

    /// The pods of the workloads, without those of Jobs and those that end.
    fn pods(&self, run: &Run) -> Vec<Value> {
        let mut pods = Vec::new();
        for (key, stored) in run.engine.actors.observer.objects().iter() {
            if key.kind() != Kind::Pod || self.namespace.is_some_and(|own| own != key.namespace()) {
                continue;
            }
            let pod = stored.object.to_json();
            let is_of_job = pod.list("metadata.ownerReferences").iter().any(|owner| owner["kind"] == "Job");
            let has_ended = matches!(pod.text("status.phase"), "Succeeded" | "Failed");
            if !is_of_job && !has_ended && !stored.object.meta().is_deleting() {
                pods.push(pod);
            }
        }
        pods
    }
}
