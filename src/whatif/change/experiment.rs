//! Turns a cluster and changes into one plan. The changes are steps and faults without a time, so
//! the same plan serves the runs with and without them.

use std::cell::LazyCell;
use std::sync::{Arc, OnceLock};

use clustersim_analysis::origin::Origin;
use clustersim_base::{Duration, KubernetesVersion, Name, SortedMap, Time};
use clustersim_clients::operator::in_template;
use clustersim_manifest::{Concern, InputError, Syntax, Warning};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Propagation;
use clustersim_scenario::custom_kinds::{Coverage, CustomKinds};
use clustersim_scenario::graph::Graph;
use clustersim_scenario::loss::{Domain, Loss};
use clustersim_scenario::manifest_files::ManifestFile;
use clustersim_scenario::units::{format_duration, parse_duration};
use clustersim_scenario::{Loaded, Source};
use clustersim_simulator::engine::plan::imported::Knowledge;
use clustersim_simulator::engine::plan::{Action, Behaviour, Drain, FaultPlan, Plan, Step, behaviour_of};
use serde_json::{Value, json};

use super::arrival::Arrival;
use super::bad_image::BadImage;
use super::input::{Faults, Input};
use super::inputs::Inputs;
use super::{Change, find, nodes, upgrade, wrong};
use crate::accept::Acceptance;
use crate::answer::Verdict;
use crate::judge::{About, Finding, KnownGraph, Standard};
use crate::progress::Progress;
use crate::run::alone::Alone;
use crate::run::requests;
use crate::run::simulation::{SHORTEST, WARM_UP};
use crate::run::warm_up::SharedPlan;

/// What the user asks.
#[derive(Clone, Debug, Default)]
pub struct Question {
    pub changes: Vec<Change>,
    /// Manifests that are applied in both runs.
    pub base: Option<String>,
    /// The manifests of the base and of changes that have been read or rendered, by their paths.
    pub inputs: SortedMap<String, Input>,
    pub kinds: CustomKinds,
    /// Whether the manifests have what their HelmReleases and other pointers point to.
    pub follows_pointers: bool,
    /// The warnings about the cluster.
    pub warnings: Vec<String>,
    /// Whether folders of manifests are read with their subfolders.
    pub recursive: bool,
    /// The namespace of manifests and objects that name none.
    pub namespace: Option<String>,
    /// The findings that don't count for the verdict.
    pub accepted: Vec<Acceptance>,
    /// Whether the deploying tool deletes the objects that only the old manifests have.
    pub prunes: Option<bool>,
    /// Whether every heartbeat and every run without the changes is simulated.
    pub exact: bool,
    /// Changes of the scenario, as `PATH=VALUE`.
    pub sets: Vec<String>,
    /// Whether drains delete pods without a controller.
    pub force: bool,
    pub surge: Option<u64>,
    pub provisioning: Option<Duration>,
    /// Another size for new nodes, as the `capacity` of a scenario.
    pub node_size: Option<Value>,
    /// Set if the cluster was built around plain manifests.
    pub manifests: Option<Manifests>,
    /// The longest time from the first change to the end of a run.
    pub limit: Duration,
    /// Replaces `limit` in a cluster with a node autoscaler. `None` if the user has set the limit.
    pub autoscaled_limit: Option<Duration>,
    /// The share of a Service's requests that may fail in a minute, from 0 to 1.
    pub max_failed: f64,
    /// Whether a kind without objects in the dump has none in the cluster.
    pub complete: bool,
    /// The files of the cluster that have no objects, such as logs, each with the reason.
    pub unused_files: Vec<(String, String)>,
}

/// What is known about a cluster that was built around plain manifests.
#[derive(Clone, Debug)]
pub struct Manifests {
    /// Its nodes, and the objects that were added or left out.
    pub assumptions: Vec<String>,
    pub gaps: Vec<Gap>,
    /// Whether the size and the number of the nodes follow from the manifests.
    pub grows: bool,
    pub faults: Faults,
    /// The objects that the manifests need and lack, apart from namespaces.
    pub stand_ins: Vec<Key>,
}

impl Question {
    /// The release to which a change upgrades the cluster.
    pub fn upgrade(&self) -> Option<KubernetesVersion> {
        self.changes.iter().find_map(|change| if let Change::Upgrade(release) = change { Some(*release) } else { None })
    }
}

/// Manifests whose pods the simulation lacks.
#[derive(Clone, Debug)]
pub struct Gap {
    /// The folder or kind.
    pub name: String,
    pub summary: String,
    pub instead: Option<String>,
}

impl Gap {
    /// The objects that a step would apply if they were valid. `name` is that of the input.
    pub fn of_refusal(name: &str, step: &Step) -> Option<Gap> {
        let summary = format!("kubectl refuses to {}", step.description);
        matches!(step.action, Action::Refused(_)).then(|| Gap { name: name.to_owned(), summary, instead: None })
    }

    /// The pods of the objects of a kind that is only stored. `kind` is `KIND.GROUP`.
    pub fn of_kind(kind: &str) -> Gap {
        let summary = format!("the pods of the kind {kind} are not simulated");
        Gap { name: kind.to_owned(), summary, instead: None }
    }
}

/// The pods that a cluster lacks before the changes.
fn gaps(plan: &Plan, warnings: &[Warning], question: &Question, inputs: &Inputs) -> Vec<Gap> {
    if let Some(manifests) = &question.manifests {
        return manifests.gaps.clone();
    }
    let mut gaps = Vec::from_iter(plan.steps.iter().filter_map(|step| Gap::of_refusal(&plan.name, step)));
    // The judges cover the objects of changes, and a dump has the real pods of its base.
    let is_of_cluster = |warning: &&Warning| match Inputs::position(&warning.file) {
        Some((input, _)) => inputs.is_base(input) && plan.imported.is_none(),
        None => true,
    };
    for warning in warnings.iter().filter(is_of_cluster) {
        if let Concern::Workload(kind) = &warning.concern
            && !matches!(Coverage::of(plan, &question.kinds, kind), Coverage::Complete(_))
        {
            gaps.push(Gap::of_kind(kind));
        }
    }
    gaps
}

/// A change in the terms of the plan.
#[derive(Clone)]
pub(crate) struct PlannedChange {
    /// Identifies the change in its experiment and in the trials of that.
    pub number: usize,
    /// `None` for a change that a trial has added.
    pub asked: Option<Change>,
    pub description: String,
    /// The numbers of its steps. Each begins when the one before has ended.
    pub steps: Vec<u32>,
    pub loss: Option<(Loss, FaultPlan)>,
}

impl PlannedChange {
    pub fn subject(&self) -> About {
        About::Change(self.number, self.description.clone())
    }

    /// Whether an origin with this description is one of its steps, or its loss.
    pub fn is_origin(&self, origin: Origin, description: &str) -> bool {
        let is_step = matches!(origin, Origin::Step(step) if self.steps.contains(&step));
        let is_restart = matches!(self.asked, Some(Change::Upgrade(_))) && self.description == description;
        let is_loss = self.loss.as_ref().is_some_and(|(_, fault)| *fault.description == *description);
        is_step || ((is_loss || is_restart) && matches!(origin, Origin::Fault(_)))
    }
}

/// A question, ready to be simulated.
#[derive(Clone)]
pub struct Experiment {
    pub plan: Plan,
    /// Warnings about the manifests of the changes.
    pub warnings: Vec<Warning>,
    /// Those that the base has, too.
    pub earlier_warnings: Vec<Warning>,
    /// Copies and trials of the experiment share it.
    pub progress: Arc<Progress>,
    /// If the answer shows this seed, it keeps the record of its run for the page.
    pub keeps_record_of: Option<u64>,
    /// The cluster, for a question with other changes.
    pub(crate) source: Arc<Source>,
    pub(crate) inputs: Arc<Inputs>,
    /// The parts of imported NodePools that are not simulated as they are written.
    pub(crate) pool_doubts: Vec<String>,
    pub(crate) gaps: Vec<Gap>,
    pub(crate) question: Question,
    pub(crate) changes: Vec<PlannedChange>,
    /// The number of the step that applies the base.
    pub(crate) base: Option<u32>,
    pub(crate) bad_images: Vec<BadImage>,
    pub(crate) knowledge: Knowledge,
    pub(crate) arrival: Arrival,
    pub(crate) stated_graph: Arc<Graph>,
    /// The first run sets it.
    pub(crate) known_graph: Arc<OnceLock<Arc<KnownGraph>>>,
    /// Whether it is a variant of the user's question: see `run/variants.rs`.
    pub(crate) is_trial: bool,
    /// A run is given up after this many events. Only the search for advice has a limit.
    pub(crate) most_events: u64,
    /// A run goes on for this long after the first change, even if the cluster is steady.
    pub(crate) shortest: Duration,
    /// Set for the questions of a survey. Whatever changes `plan` must remove it.
    pub(crate) shared_plan: Option<SharedPlan>,
    /// If it has entries, all changes begin at once: the description of the one for each workload.
    pub(crate) side_by_side: SortedMap<Key, String>,
    /// The merging rules that its kind of question adds to the common ones.
    pub(crate) standard: &'static Standard,
    /// Whether it has the fixes of a check-up, so that its findings are not those of the cluster.
    pub(crate) has_fixes: bool,
    pub(crate) has_test_traffic: bool,
    /// When the scenario has applied its workload and started its traffic.
    pub(crate) ready_at: Time,
    /// The end of the scenario, if it has faults or steps of its own.
    pub(crate) own_end: Option<Time>,
}

impl Experiment {
    pub fn new(source: &Source, mut question: Question) -> Result<Experiment, Vec<InputError>> {
        super::removal::check(&question)?;
        super::stand_ins::fit_to_cluster(source, &mut question)?;
        let mut inputs = Inputs::read(&mut question)?;
        let mut knows_release = false;
        let (loaded, added) = loop {
            match load(source, &question, &inputs) {
                Ok((loaded, _)) if nodes::needs_karpenter(&loaded.plan, &question) => {
                    question.sets.push(nodes::WITH_KARPENTER.to_owned());
                }
                Ok((loaded, _)) if !knows_release && inputs.admit_in(loaded.plan.release()) => {
                    knows_release = true;
                }
                Ok(loaded) => break loaded,
                Err(errors) => inputs.refuse(errors)?,
            }
        };
        let Loaded { mut plan, mut warnings, assumptions, graph, .. } = loaded;
        let gaps = gaps(&plan, &warnings, &question, &inputs);
        // Old manifests are taken to work, so someone else has added the keys that they lack.
        if question.manifests.is_some() {
            plan.timings.kubelet.doubtful_references = Default::default();
        }
        // Manifests don't show the settings of kubelets, so a new sysctl stays unknown.
        let sysctls = &mut plan.timings.kubelet.allowed_unsafe_sysctls;
        if question.manifests.is_some() && sysctls.is_empty() {
            sysctls.push("*".into());
        }
        question.limit = question.autoscaled_limit.filter(|_| plan.is_autoscaled()).unwrap_or(question.limit);
        if question.upgrade().is_some() && question.autoscaled_limit.is_some() {
            question.limit = question.limit.max(upgrade::time_needed(&plan));
        }
        warnings.retain(|warning| warning.concern.rank() <= Concern::Other.rank());
        // NodePools are the only imported objects that get warnings about their fields.
        let of_pools = warnings.iter().filter(|it| it.file == source.file && it.path.starts_with("spec."));
        let pool_doubts = of_pools.map(|warning| warning.message.clone()).collect();
        warnings.extend(assumptions);
        let [mut warnings, earlier_warnings] = inputs.warnings(warnings);
        // The added steps and faults are at the scenario's end, so they are the last ones.
        let mut steps = plan.steps.split_off(plan.steps.len() - added.steps.len()).into_iter();
        let mut faults = plan.faults.split_off(plan.faults.len() - added.faults.len()).into_iter();
        let (workload, own): (Vec<&Step>, Vec<&Step>) = plan.steps.iter().partition(|step| step.is_workload);
        let first_request = plan.traffic.iter().map(|source| source.start).min();
        let ready_at = workload.iter().map(|step| step.at).chain(first_request).fold(plan.start, Time::max);
        let own_end = (!own.is_empty() || !plan.faults.is_empty()).then_some(plan.start + plan.duration);
        let mut lowered = || steps.next().expect("each added step is lowered");
        // A scenario has no step that applies nothing.
        let mut are_empty = added.are_empty.iter();
        let mut applied = |lowered: &mut dyn FnMut() -> Step| match are_empty.next() {
            Some(true) => Action::Apply(Vec::new()),
            Some(false) | None => lowered().action,
        };
        let base = question.base.as_ref().map(|_| add_step(&mut plan, "apply the base", applied(&mut lowered)));
        warnings.extend(base.zip(question.base.as_ref()).and_then(|(step, path)| foreign_base(&plan, step, path)));
        let mut refusals = (usize::from(base.is_some())..).map(|input| inputs.refusal(input));
        let has_test_traffic = plan.traffic.is_empty() && requests::add_test_traffic(&mut plan);
        let (mut changes, mut bad_images) = (Vec::new(), Vec::new());
        for change in &question.changes {
            let change = &change.in_namespace(question.namespace.as_deref());
            let (description, actions) = match change {
                Change::Apply(path) => {
                    let refused = refusals.next().flatten().map(Action::Refused);
                    (format!("apply {path}"), [applied(&mut lowered)].into_iter().chain(refused).collect())
                }
                _ => actions(&plan, change, question.force, &mut lowered)
                    .map_err(|error| vec![InputError { file: change.flag().to_owned(), ..error }])?,
            };
            if let Change::BadImage { flaw, .. } = change {
                bad_images.extend(actions.iter().filter_map(|action| BadImage::register(action, *flaw, &mut plan)));
            }
            let steps = actions.into_iter().map(|action| add_step(&mut plan, &description, action)).collect();
            let loss = if let Change::Lose(loss) = change { faults.next().map(|it| (loss.clone(), it)) } else { None };
            let loss = if let Change::Interrupt(share) = change { share.fault(&plan) } else { loss };
            changes.push(PlannedChange {
                number: changes.len(),
                asked: Some(change.clone()),
                description,
                steps,
                loss,
            });
        }
        let arrival = added.arrival.complete(&mut plan, base, &mut changes, &question);
        plan.expectations.clear();
        // Readiness gates without a behaviour are reported as unknown.
        plan.timings.kubelet.gates.otherwise = Some(Duration::ZERO);
        plan.duration = ready_at.since(plan.start) + WARM_UP * 2 + question.limit;
        let knowledge = plan.imported.as_ref().map(|imported| imported.knowledge.clone()).unwrap_or_default();
        Ok(Experiment {
            plan,
            warnings,
            earlier_warnings,
            progress: Arc::default(),
            keeps_record_of: None,
            source: Arc::new(source.clone()),
            inputs: Arc::new(inputs),
            pool_doubts,
            gaps,
            question,
            changes,
            base,
            bad_images,
            knowledge,
            arrival,
            stated_graph: Arc::new(graph),
            known_graph: Arc::default(),
            is_trial: false,
            most_events: u64::MAX,
            shortest: SHORTEST,
            shared_plan: None,
            side_by_side: SortedMap::new(),
            standard: &Standard::QUESTION,
            has_fixes: false,
            has_test_traffic,
            ready_at,
            own_end,
        })
    }

    /// Adds the steps of a drain or a loss to the plan, but not the change to the question.
    pub(crate) fn plan_further(
        &mut self,
        change: &Change,
        fault: Option<FaultPlan>,
    ) -> Result<PlannedChange, InputError> {
        let lowered = &mut || unreachable!("{} needs the lowering of the scenario", change.flag());
        let (description, actions) = actions(&self.plan, change, self.question.force, lowered)
            .map_err(|error| InputError { file: "--each".to_owned(), ..error })?;
        let loss = if let Change::Lose(loss) = change { fault.map(|fault| (loss.clone(), fault)) } else { None };
        Ok(PlannedChange { loss, ..self.plan_actions(change.clone(), description, actions) })
    }

    /// The same for a restart, without the search for the workload.
    pub(crate) fn plan_restart(&mut self, workload: &Key) -> PlannedChange {
        let (description, actions) = restart(workload.clone());
        self.plan_actions(Change::Restart(super::object_name(workload)), description, actions)
    }

    fn plan_actions(&mut self, change: Change, description: String, actions: Vec<Action>) -> PlannedChange {
        let steps = actions.into_iter().map(|action| add_step(&mut self.plan, &description, action)).collect();
        PlannedChange { number: self.changes.len(), asked: Some(change), description, steps, loss: None }
    }

    /// The actions of all changes, whether or not they begin.
    pub(crate) fn actions(&self) -> impl Iterator<Item = &Action> {
        self.changes.iter().flat_map(|change| &change.steps).map(|step| self.action(*step))
    }

    /// The objects that the base applies.
    pub(crate) fn base_objects(&self) -> Vec<Key> {
        self.base.map(|step| targets(self.action(step))).unwrap_or_default()
    }

    pub(crate) fn action(&self, step: u32) -> &Action {
        &self.plan.steps[step as usize].action
    }

    /// How the containers of a workload behave, if the scenario says so.
    pub(crate) fn behaviour(&self, workload: &Key) -> Option<&Behaviour> {
        behaviour_of(&self.plan.behaviours, workload.namespace(), workload.name())
    }

    /// Whether the user has accepted a finding.
    pub(crate) fn accepts(&self, finding: &Finding) -> bool {
        self.question.accepted.iter().any(|acceptance| acceptance.covers(finding))
    }

    /// Whether a finding is harm that the user has not accepted. Only that may stand for others.
    pub(crate) fn is_open_harm(&self, finding: &Finding) -> bool {
        finding.class.verdict() <= Verdict::Harm && !self.accepts(finding)
    }

    pub(crate) fn consolidates(&self) -> bool {
        self.question.changes.contains(&Change::Consolidate)
    }

    /// Whether the runs begin with autoscalers that remove no node. A scenario with faults or steps
    /// of its own keeps its timing.
    pub(crate) fn keeps_nodes_at_first(&self) -> bool {
        self.plan.is_autoscaled() && (self.own_end.is_none() || self.consolidates())
    }

    /// Whether the autoscalers remove no node until the changes have settled. Nodes that a change
    /// brings are empty at first, and would be removed at once.
    pub(crate) fn postpones_removals(&self, alone: Option<&Alone>) -> bool {
        self.keeps_nodes_at_first() && (alone.is_none_or(Alone::removes_nodes) || self.brings_nodes())
    }

    pub(crate) fn brings_nodes(&self) -> bool {
        self.question
            .changes
            .iter()
            .any(|change| matches!(change, Change::AddNodes { .. } | Change::ReplaceNodes(_) | Change::Upgrade(_)))
    }

    /// Whether the cluster may have objects of this kind that the dump lacks.
    pub(crate) fn lacks(&self, kind: &str) -> bool {
        self.knowledge.unknown_kinds(self.question.complete).any(|unknown| unknown == kind)
    }
}

/// A warning if a dump has none of the workloads that the base applies in this step.
fn foreign_base(plan: &Plan, step: u32, path: &str) -> Option<Warning> {
    let mut workloads = targets(&plan.steps[step as usize].action);
    workloads.retain(|key| key.kind().has_rollouts());
    let is_known = plan.imported.as_ref()?.objects.iter().any(|object| workloads.contains(&object.key()));
    let first = workloads.first().filter(|_| !is_known)?;
    let message = format!("the dump has none of its workloads, such as {first}: check -n and --release");
    let (concern, file) = (clustersim_manifest::Concern::Mistake, path.to_owned());
    Some(Warning { concern, file, place: None, path: String::new(), message })
}

/// The objects that an action writes.
pub(crate) fn targets(action: &Action) -> Vec<Key> {
    match action {
        Action::Apply(objects) => objects.iter().map(|object| object.key()).collect(),
        Action::Delete { key, .. }
        | Action::Scale { key, .. }
        | Action::SetImage { key, .. }
        | Action::Patch { key, .. }
        | Action::Restart { key } => vec![key.clone()],
        Action::Cordon { .. }
        | Action::Uncordon { .. }
        | Action::Drain(_)
        | Action::Taint(_)
        | Action::ReplaceNodes(_)
        | Action::AddNodes(_)
        | Action::Refused(_) => Vec::new(),
    }
}

pub(crate) fn add_step(plan: &mut Plan, description: &str, action: Action) -> u32 {
    plan.steps.push(Step {
        at: Time::NEVER,
        description: Name::new(description),
        action,
        may_fail: true,
        is_workload: false,
        is_arrival: false,
    });
    plan.steps.len() as u32 - 1
}

/// The changes that need the lowering of a scenario, because they bring manifests or concern
/// machines. Each has its flag.
#[derive(Default)]
struct Added {
    steps: Vec<(&'static str, Value)>,
    faults: Vec<(&'static str, Value)>,
    files: Vec<ManifestFile>,
    arrival: Arrival,
    /// For the base and each `--apply`: whether it has no objects, and so no step.
    are_empty: Vec<bool>,
}

impl Added {
    fn read(source: &Source, question: &Question, inputs: &Inputs) -> Result<Added, Vec<InputError>> {
        let mut added = Added::default();
        let base = question.base.clone().map(Change::Apply);
        let changes = question.changes.iter().map(|change| (change.flag(), change));
        let with_machines = |mut step: Value| {
            question.provisioning.iter().for_each(|it| step["provisioningDelay"] = json!(format_duration(*it)));
            question.node_size.iter().for_each(|size| step["capacity"] = size.clone());
            step
        };
        let replacement = |selector: &str| {
            let mut step = json!({ "selector": selector, "force": question.force });
            question.surge.iter().for_each(|surge| step["surge"] = json!(surge));
            json!({ "replaceNodes": with_machines(step) })
        };
        let mut lost_zones = Vec::new();
        for (flag, change) in base.iter().map(|base| ("--base", base)).chain(changes) {
            match change {
                Change::Apply(_) => {
                    let number = added.are_empty.len();
                    let files = added.arrival.read(&inputs.all[number], inputs.files(number), question);
                    let entries: Vec<Value> = files.iter().map(|file| json!({ "file": file.name })).collect();
                    added.are_empty.push(entries.is_empty());
                    added.steps.extend((!entries.is_empty()).then(|| (flag, json!({ "apply": entries }))));
                    // `Inputs` finds the object of an error or warning by this name.
                    added.files.extend(files.into_iter().map(|file| ManifestFile { shown: file.name.clone(), ..file }));
                }
                Change::ReplaceNodes(selector) => added.steps.push((flag, replacement(selector))),
                Change::Upgrade(_) => {
                    let sets = Vec::from_iter(question.sets.iter().filter(|set| !set.starts_with("graph.")).cloned());
                    if upgrade::has_workers(&clustersim_scenario::load(source, &sets)?.plan) {
                        added.steps.push((flag, replacement(&upgrade::workers())));
                    }
                }
                Change::AddNodes { selector, count } => {
                    let mut step = json!({ "count": count, "exceptZones": lost_zones });
                    selector.iter().for_each(|selector| step["selector"] = json!(selector));
                    added.steps.push((flag, json!({ "addNodes": with_machines(step) })));
                }
                Change::Lose(loss) if loss.at.is_some_and(|at| at >= question.limit) => {
                    let error = InputError::new(flag, None, "", format!("{loss} is after the end of the run"));
                    let limit = format_duration(question.limit);
                    return Err(vec![error.expecting(format!("a time before {limit}, or a longer --until"))]);
                }
                Change::Lose(loss) => {
                    lost_zones.extend((loss.domain == Domain::Zone).then_some(&loss.name));
                    added.faults.push((flag, loss.fault(Duration::ZERO)));
                }
                Change::Delete(_)
                | Change::Scale { .. }
                | Change::SetImage { .. }
                | Change::BadImage { .. }
                | Change::Restart(_)
                | Change::Drain(_)
                | Change::Cordon(_)
                | Change::Uncordon(_)
                | Change::Consolidate
                | Change::Interrupt(_)
                | Change::Taint(_) => {}
            }
        }
        Ok(added)
    }
}

/// Loads the scenario with further steps and faults at its end.
fn load(source: &Source, question: &Question, inputs: &Inputs) -> Result<(Loaded, Added), Vec<InputError>> {
    let added = Added::read(source, question, inputs)?;
    let parsed = |file: &str, text: &[u8]| clustersim_manifest::parse(file, text, Syntax::of(file, text)).ok()?.pop();
    // A graph may name objects that only the changes bring.
    let others: Vec<String> = question.sets.iter().filter(|set| !set.starts_with("graph.")).cloned().collect();
    let root = match others.is_empty() {
        _ if added.steps.is_empty() && added.faults.is_empty() => None,
        true => parsed(&source.file, &source.text),
        false => parsed("resolved.json", clustersim_scenario::load(source, &others)?.resolved.as_bytes()),
    };
    // If the scenario is not valid, loading it reports why.
    let field =
        |name: &str| root.as_ref().and_then(|root| root.get(name)).map(|node| node.to_json()).unwrap_or_default();
    let end = format_duration(field("duration").as_str().and_then(parse_duration).unwrap_or(Duration::ZERO));
    let (mut sets, mut flags) = (question.sets.clone(), Vec::new());
    for (list, entries) in [("steps", &added.steps), ("faults", &added.faults)] {
        for (index, (flag, entry)) in (field(list).as_array().map_or(0, Vec::len)..).zip(entries) {
            let mut entry = entry.clone();
            entry["at"] = json!(end);
            sets.push(format!("{list}[{index}]={entry}"));
            flags.push((format!("{list}[{index}]"), *flag));
        }
    }
    let with_flag = |error: InputError| match flags.iter().find(|(path, _)| error.path.starts_with(path)) {
        Some((_, flag)) => {
            let flag = if error.path.contains("Nodes.capacity") { "--node-size" } else { flag };
            InputError { file: flag.to_owned(), place: None, path: String::new(), ..error }
        }
        None => error,
    };
    let loaded = clustersim_scenario::load_with(source, &sets, &added.files, &question.kinds);
    let loaded = loaded.map_err(|errors| errors.into_iter().map(with_flag).collect::<Vec<_>>())?;
    loaded.needs_cluster("change").map_err(|error| vec![error])?;
    if loaded.plan.is_etcd_only() {
        let error = InputError::new(&source.file, None, "", "the cluster has only etcd".to_owned());
        return Err(vec![error.expecting("a cluster with nodes")]);
    }
    Ok((loaded, added))
}

/// The description of a change, and what the operator does for it. `lowered` returns the next
/// step in [`Added`].
fn actions(
    plan: &Plan,
    change: &Change,
    force: bool,
    lowered: &mut dyn FnMut() -> Step,
) -> Result<(String, Vec<Action>), InputError> {
    let objects: LazyCell<SortedMap<Key, &Object>, _> =
        LazyCell::new(|| plan.manifests().map(|object| (object.key(), object)).collect());
    let names = |selector: &str| -> Result<Vec<Name>, InputError> {
        Ok(nodes::select(plan, selector)?.iter().map(|node| node.shape.name.clone()).collect())
    };
    Ok(match change {
        Change::Apply(_) | Change::ReplaceNodes(_) | Change::AddNodes { .. } => {
            let step = lowered();
            (step.description.to_string(), vec![step.action])
        }
        Change::Upgrade(release) => {
            upgrade::check(plan, *release)?;
            let mut actions = upgrade::in_place(plan, force);
            actions.extend(upgrade::has_workers(plan).then(|| lowered().action));
            (format!("upgrade to Kubernetes {release}"), actions)
        }
        Change::Cordon(selector) => {
            (format!("cordon {selector}"), names(selector)?.into_iter().map(|node| Action::Cordon { node }).collect())
        }
        Change::Uncordon(selector) => {
            let actions = names(selector)?.into_iter().map(|node| Action::Uncordon { node });
            (format!("uncordon {selector}"), actions.collect())
        }
        Change::Consolidate => ("consolidate".to_owned(), nodes::consolidate(plan)?),
        Change::Interrupt(share) => (share.description(plan)?, Vec::new()),
        Change::Taint(tainting) => tainting.actions(plan)?,
        Change::Lose(loss) => (format!("lose {loss}"), Vec::new()),
        Change::Delete(object) => {
            let node =
                object.strip_prefix("node/").filter(|name| plan.nodes.iter().any(|node| node.shape.name == **name));
            let key = node.map_or_else(|| find(&objects, object, |_| true), |name| Ok(Key::node(name)))?;
            let propagation = Propagation::Background;
            (format!("delete {key}"), vec![Action::Delete { key, grace_seconds: None, propagation }])
        }
        Change::Scale { object, replicas } => {
            let key = find(&objects, object, Kind::is_scalable)?;
            (format!("scale {key} to {replicas}"), vec![Action::Scale { key, replicas: *replicas }])
        }
        Change::Restart(object) => restart(find(&objects, object, Kind::has_rollouts)?),
        Change::SetImage { object, container, image } => {
            let key = find(&objects, object, Kind::is_workload)?;
            (format!("set the image of {key} to {image}"), vec![set_image(objects[&key], container.as_deref(), image)?])
        }
        Change::BadImage { object, container, flaw } => {
            let key = find(&objects, object, Kind::has_rollouts)?;
            flaw.roll_out(objects[&key], container.as_deref())?
        }
        Change::Drain(selector) => {
            let nodes = names(selector)?;
            let names = || nodes.iter().cloned();
            // kubectl cordons all nodes before it drains the first one.
            let cordons = names().filter(|_| nodes.len() > 1).map(|node| Action::Cordon { node });
            let drains = names().map(|node| Action::Drain(Drain { force, ..Drain::forced(node, None) }));
            (format!("drain {selector}"), cordons.chain(drains).collect())
        }
    })
}

fn restart(key: Key) -> (String, Vec<Action>) {
    (format!("restart {key}"), vec![Action::Restart { key }])
}

/// Without a name, the container is the only one, or the one with another version of the image.
fn set_image(workload: &Object, name: Option<&str>, image: &str) -> Result<Action, InputError> {
    let key = workload.key();
    let mut init_containers = workload.pod_spec().into_iter().flat_map(|spec| &spec.init_containers);
    if init_containers.any(|container| Some(container.name.as_str()) == name) {
        let fields = in_template(&key, json!({ "spec": { "initContainers": [{ "name": name, "image": image }] } }));
        return Ok(Action::Patch { key, fields });
    }
    let containers = workload.pod_spec().map_or(&[][..], |spec| spec.containers.as_slice());
    let repository =
        |image: &str| image.rsplit('/').next().and_then(|last| last.split([':', '@']).next()).map(Name::new);
    let mut meant = containers.iter().filter(|container| match name {
        Some(name) => container.name == *name,
        None => containers.len() == 1 || repository(&container.image) == repository(image),
    });
    if let (Some(container), None) = (meant.next(), meant.next()) {
        return Ok(Action::SetImage { key, container: container.name.clone(), image: Name::new(image) });
    }
    let names: Vec<&str> = containers.iter().map(|container| container.name.as_str()).collect();
    let has = name.map_or_else(|| "several containers".to_owned(), |name| format!("no container \"{name}\""));
    Err(wrong(format!("{key} has {has}")).expecting(format!("OBJECT:CONTAINER=IMAGE with one of {}", names.join(", "))))
}
