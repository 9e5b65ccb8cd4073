//! Lowers the types of the scenario file to a [`Plan`]: resolves references, and checks times and
//! limits. An error doesn't stop this. It goes to [`Lowering::error`] with the path of its field.

mod behaviours;
mod builds;
mod cloud;
mod cluster;
mod docker;
mod expectation_words;
mod expectations;
pub(crate) mod external;
pub(super) mod faults;
pub(crate) mod gangs;
mod gates;
mod images;
mod installed;
mod kueue;
mod maintenance;
mod members;
mod metric_bounds;
mod profile;
mod random_faults;
mod references;
mod refusals;
mod registries;
mod served;
mod stand_ins;
mod steps;
mod study;
mod symptoms;
mod trace;
mod trace_nodes;
mod trace_objects;
mod trace_queues;
mod trace_workload;
mod traffic;
mod warnings;
mod workload;
mod written_out;

use std::sync::Arc;

use cluster::topology::Topology;
use clustersim_base::{Duration, KubernetesVersion, Name, Order, SortedMap, SortedSet, Time};
use clustersim_manifest::{Concern, Entry, Errors, InputError, Node, Path, Syntax, Warning, parse_path, short};
use clustersim_objects::{Key, Kind, Object, ServedKinds};
use clustersim_simulator::engine::plan::{self, Plan};
use clustersim_simulator::models::distribution::Distribution;
pub use clustersim_traces::names::is_label;
pub use workload::GIVEN_NAMESPACES;

use super::file::Scenario;
use super::settings::ChangedFiles;
use super::units::{Span, format_duration};
use super::{Loaded, Source, file};

/// The most nodes of a cluster.
const MAX_NODES: u64 = 100_000;
/// The most pods of a run.
const MAX_PODS: u64 = 5_000_000;
/// The longest run: 100 years.
const MAX_DURATION: Duration = Duration::from_secs(100 * 36_525 * 864);

pub fn lower(source: &Source, files: &ChangedFiles, root: Node, scenario: &Scenario) -> Result<Loaded, Errors> {
    let mut resolved = root.clone();
    // Always write the seed, so that the default seed and the same seed from `--set` give the same
    // file.
    let seed = clustersim_manifest::Step::Key("seed".to_owned());
    clustersim_manifest::set(&mut resolved, &[seed], Node::from_json(&scenario.seed.into()))
        .expect("a scenario is an object");
    let ends_with_trace = scenario.duration.is_none()
        && scenario.trace.is_some()
        && scenario.cluster.is_some()
        && scenario.docker.is_none();
    let mut lowering = Lowering {
        source,
        files,
        root,
        resolved,
        start: scenario.start_time.map_or(Time::ZERO, |instant| instant.0),
        duration: scenario
            .duration
            .map_or(if ends_with_trace { MAX_DURATION } else { Duration::ZERO }, |duration| duration.0),
        expected_length: ends_with_trace.then_some(Duration::ZERO),
        errors: Errors::default(),
        warnings: Vec::new(),
        assumptions: Vec::new(),
        topology: Topology::default(),
        objects: SortedMap::new(),
        places: SortedMap::new(),
        patched: SortedMap::new(),
        missing_namespaces: SortedMap::new(),
        partly_modelled: 0,
        pool_versions: Vec::new(),
        class_versions: Vec::new(),
        first_classes: Vec::new(),
        first_pools: SortedMap::new(),
        references: Vec::new(),
        deleted_names: SortedSet::new(),
        is_replacing: false,
        refusals: Vec::new(),
        refused_steps: Vec::new(),
        refused_objects: Vec::new(),
        never_created: SortedSet::new(),
        replays_invalid: scenario
            .served
            .as_ref()
            .is_some_and(|served| !served.refuses_invalid && (served.journal.is_some() || !served.lines.is_empty())),
        rejected_names: SortedSet::new(),
        has_unknown_names: false,
        used_kinds: clustersim_manifest::UsedKinds::default(),
        stand_ins: stand_ins::StandIns::new(scenario, &files.kinds),
        pods: 0,
        graph: crate::graph::Graph::default(),
        seed: scenario.seed,
        release: scenario.cluster.as_ref().map(|cluster| cluster.kubernetes_version.0).unwrap_or_default(),
        random_streams: SortedMap::new(),
        etcd_steps: Vec::new(),
        etcd_clients_recorded: Vec::new(),
        written_out: None,
        needs_no_nodes: false,
        is_served: scenario.served.is_some(),
        workloads_of_clients: None,
        docker_hosts: None,
        compose_containers: Default::default(),
        hosts_beside: None,
        has_dump: scenario.imported.is_some(),
        types: None,
        cloud: None,
        owner_names: SortedSet::new(),
        api_load: Default::default(),
        kueue: None,
        gpu_resource: Name::new(clustersim_scheduler::policies::GPU_RESOURCE),
    };
    if lowering.refuse_late_faults(scenario) {
        return Err(lowering.errors);
    }
    let mut plan = match (&scenario.docker, &scenario.cluster, &scenario.trace) {
        (Some(host), Some(cluster), _) => lowering.both(scenario, host, cluster),
        (Some(host), ..) => {
            lowering.name(scenario);
            lowering.frame(scenario);
            lowering.docker(scenario, host)
        }
        (None, Some(cluster), _) => lowering.scenario(scenario, cluster),
        (None, None, Some(trace)) => {
            lowering.name(scenario);
            lowering.study(scenario, trace)
        }
        (None, None, None) => {
            if scenario.duration.is_none() {
                lowering.missing("duration", "for example \"duration\": \"5m30s\"");
            }
            lowering.missing("cluster", "a \"cluster\", or a \"trace\" to test the scheduler alone");
            return Err(lowering.errors);
        }
    };
    let resolved = lowering.resolved.to_json_text();
    if scenario.policy == Some(file::Policy::External) && lowering.errors.is_empty() {
        plan.external_policy = lowering.external_policy(&resolved);
    }
    lowering.warn_of_stale_stand_ins(&plan);
    let Lowering { errors, warnings, assumptions, partly_modelled, written_out, graph, .. } = lowering;
    let written_out = written_out.map(|root| root.to_json_text());
    if errors.is_empty() {
        plan.unknowns = crate::unknowns::of(&plan, &warnings, &files.kinds);
        Ok(Loaded { plan, warnings, assumptions, partly_modelled, resolved, written_out, graph })
    } else {
        Err(errors)
    }
}

/// The state of lowering one scenario.
pub struct Lowering<'a> {
    source: &'a Source,
    release: KubernetesVersion,
    /// The manifest files that settings have changed.
    files: &'a ChangedFiles,
    /// The scenario as written. Errors find their places here.
    root: Node,
    /// The scenario with the contents of all files that it names.
    resolved: Node,
    start: Time,
    duration: Duration,
    /// See [`Plan::expected_length`].
    expected_length: Option<Duration>,
    errors: Errors,
    warnings: Vec<Warning>,
    assumptions: Vec<Warning>,
    topology: Topology,
    /// Every object that the workload or a step applies. Names refer to these.
    objects: SortedMap<Key, Arc<Object>>,
    /// The objects that a step has patched since their last manifest.
    patched: SortedMap<Key, Arc<Object>>,
    /// The file and place of each object's manifest.
    places: SortedMap<Key, (String, Option<clustersim_manifest::Place>)>,
    /// Namespaces that no manifest has created so far, each with the error about its first object.
    missing_namespaces: SortedMap<String, InputError>,
    /// The number of objects with fields that have no effect.
    partly_modelled: usize,
    /// All versions of all NodePools, the oldest first.
    pool_versions: Vec<cloud::node_pools::PoolVersion>,
    /// The same for node classes, and those with which the run begins.
    class_versions: Vec<clustersim_autoscalers::karpenter::NodeClass>,
    first_classes: Vec<clustersim_autoscalers::karpenter::NodeClass>,
    /// The NodePools with which the run begins.
    first_pools: SortedMap<Name, Arc<Object>>,
    /// The ConfigMaps and Secrets that pods refer to, each with the warning for the case that no
    /// manifest creates it.
    references: Vec<(Key, Warning)>,
    /// The names of objects that a step deletes.
    deleted_names: SortedSet<String>,
    /// Whether the manifests that are being read replace their live objects.
    is_replacing: bool,
    /// The refused writes that have no step yet.
    refusals: Vec<crate::manifests::Refusal>,
    /// The steps that fail for refused objects, besides the steps that the scenario lists.
    refused_steps: Vec<plan::Step>,
    /// The refused versions of objects. The scenario may name their parts, such as webhooks.
    refused_objects: Vec<Arc<Object>>,
    /// The keys in `objects` whose manifests were all refused so far.
    never_created: SortedSet<Key>,
    /// Whether a journal is replayed whose run has stored invalid objects, and may write to them.
    replays_invalid: bool,
    /// The names in manifests with errors. References to them cause no further errors.
    rejected_names: SortedSet<String>,
    /// Whether a file of manifests can't be read, or the name in a manifest is wrong. Then an
    /// object of any name may be missing because of that error.
    has_unknown_names: bool,
    used_kinds: clustersim_manifest::UsedKinds,
    stand_ins: stand_ins::StandIns,
    /// The number of pods of the workload.
    pods: u64,
    graph: crate::graph::Graph,
    seed: u64,
    /// How many random streams were created for each name.
    random_streams: SortedMap<String, u32>,
    etcd_steps: Vec<plan::etcdctl::Step>,
    /// For each group of etcd clients: whether the record keeps its operations.
    etcd_clients_recorded: Vec<bool>,
    /// `resolved`, with random faults replaced by those that were drawn; `None` if no fault is
    /// random.
    written_out: Option<Node>,
    /// Whether a trace or an imported cluster has nodes, or the cluster is only an API server.
    needs_no_nodes: bool,
    is_served: bool,
    /// While a fault of a journal is lowered: the workloads that it may name besides `objects`.
    workloads_of_clients: Option<Vec<Key>>,
    /// The names of the hosts, if the scenario has Docker hosts.
    docker_hosts: Option<Vec<Name>>,
    /// The container of each Compose service that has only one, by the name of the service.
    compose_containers: SortedMap<String, Name>,
    /// The names of the Docker hosts, if there is a cluster too.
    hosts_beside: Option<Vec<Name>>,
    /// Whether the cluster is imported. Its scripts then use neither network nor volumes.
    has_dump: bool,
    /// The instance types, until `cloud` is made from them.
    types: Option<cloud::Types>,
    cloud: Option<Arc<plan::CloudPlan>>,
    /// The names of the node groups and NodePools of autoscalers.
    owner_names: SortedSet<String>,
    api_load: cluster::capacity::ApiLoad,
    kueue: Option<Arc<clustersim_kueue::jobs::Installation>>,
    /// The extended resource that stands for the GPUs of a trace.
    gpu_resource: Name,
}

impl Lowering<'_> {
    fn scenario(&mut self, scenario: &Scenario, cluster: &file::Cluster) -> Plan {
        self.name(scenario);
        self.frame(scenario);
        let is_api_only = scenario.served.as_ref().is_some_and(|served| served.api_only);
        self.needs_no_nodes =
            scenario.trace.as_ref().is_some_and(file::Trace::has_nodes) || scenario.imported.is_some() || is_api_only;
        self.prepare_cloud(scenario, cluster);
        let mut parts = self.cluster(cluster);
        if scenario.served.as_ref().is_some_and(|served| served.without.iter().any(|name| name == "scheduler")) {
            self.topology.schedulers.clear();
        }
        if is_api_only {
            self.topology.schedulers.clear();
            self.topology.managers.clear();
        }
        let mut timings = cluster.timings.lower();
        let release = cluster.kubernetes_version.0;
        timings.set_release(release);
        self.shutdown(&cluster.shutdown_grace_period_by_pod_priority, &mut timings.kubelet.shutdown);
        self.leader_timings(&timings.controllers.leader, "cluster.timings.controllerManager");
        let by_timings = timings.scheduler.leader;
        self.scheduler(&cluster.scheduler, &mut timings.scheduler);
        // Timings from the scheduler's own configuration are already checked.
        if timings.scheduler.leader == by_timings {
            self.leader_timings(&by_timings, "cluster.timings.scheduler");
        }
        let imported = scenario.imported.as_ref().map(|written| self.imported(written, &parts, &mut timings));
        let mut workload = self.workload(scenario);
        // This includes the static pods.
        let applied_at = self.start + scenario.workload_at.map_or(Duration::ZERO, |at| at.0.min(self.duration));
        self.add_refused_step(applied_at, false, true);
        let first = if scenario.steps.is_empty() { SortedMap::new() } else { self.objects.clone() };
        // Lower steps before everything that may refer to the objects that they apply.
        let mut steps = self.steps(&scenario.steps);
        let written_steps = steps.len();
        self.install(scenario, &mut timings);
        let replay = self.replay(scenario, cluster, &mut parts).unwrap_or_default();
        self.lower_cloud(scenario, cluster, &mut timings);
        let mut gates = SortedMap::new();
        let mut behaviours = self.behaviours(scenario, &mut gates);
        timings.kubelet.gates = self.gates(gates, imported.is_some());
        steps.extend(replay.steps);
        for (pod, behaviour) in replay.behaviours {
            behaviours.entry(pod).or_insert(behaviour);
        }
        self.jobs(&mut behaviours);
        self.commands(&behaviours);
        self.missing_references(scenario.strict_references);
        self.builds(&scenario.build, &mut parts.images);
        self.registries(&cluster.images, &scenario.steps, &mut parts.images);
        self.image_settings(&timings.kubelet);
        self.assume_new_images(&scenario.steps, &parts.images);
        let with_load = self.graph(scenario, &first, &steps[..written_steps], &mut behaviours);
        let unplaced =
            self.warn_of_mistakes(cluster, &scenario.steps, &steps[..written_steps], &first, &timings.scheduler);
        let mut traffic = self.traffic(&with_load, &behaviours);
        let external = self.external(scenario, &behaviours);
        let networking = self.networking(scenario, &mut traffic, &mut behaviours);
        let mut metrics = self.metrics(&scenario.metrics);
        self.autoscalers(&behaviours, &traffic, &mut metrics);
        let etcd_load = self.etcd_clients(&scenario.etcd_clients);
        if self.topology.is_etcd_only() {
            self.nothing_for_kubernetes(scenario);
        }
        let (faults, first) = self.faults(&scenario.faults);
        self.idle_faults(&faults, &first, &unplaced);
        self.limits_after_faults(scenario);
        self.written_out = self.written_out(&scenario.faults, &faults, &first);
        let expectations = self.expectations(&scenario.expectations, &first, &traffic);
        traffic::record_times(&mut traffic, &expectations);
        let scheduler_alone = self.scheduler_alone(scenario, cluster, &faults);
        timings.scheduler.policy =
            self.placement_policy(scenario.policy.as_ref(), cluster, scheduler_alone.and(replay.pods.as_deref()));
        timings.scheduler.discipline =
            self.discipline(scenario.policy.as_ref(), scheduler_alone.and(replay.pods.as_deref()));
        let initial = match scenario.initial {
            file::Initial::Empty => plan::Initial::Empty,
            file::Initial::Running if imported.is_some() => plan::Initial::Empty,
            file::Initial::Running => plan::Initial::Running,
        };
        if let Some(at) = scenario.workload_at {
            let at = self.instant(at, "workloadAt");
            if initial == plan::Initial::Running {
                self.error(
                    "workloadAt",
                    "with \"initial\": \"running\" the workload is there from the start".to_owned(),
                    |error| error.expecting("\"initial\": \"empty\""),
                );
            }
            if at > self.start && !workload.is_empty() {
                let objects = std::mem::take(&mut workload);
                let description = Name::new(plan::APPLY_WORKLOAD);
                steps.insert(
                    0,
                    plan::Step {
                        at,
                        description,
                        action: plan::Action::Apply(objects),
                        may_fail: false,
                        is_workload: true,
                        is_arrival: false,
                    },
                );
            }
        }
        steps.append(&mut self.refused_steps);
        steps.order_by_key(|step| step.at);
        let mut etcd_steps = std::mem::take(&mut self.etcd_steps);
        etcd_steps.order_by_key(|step| step.at);
        let served = scenario.served.as_ref().map(|served| self.journal(served));
        let mut plan = Plan {
            name: Name::new(&scenario.name),
            description: Name::new(&scenario.description),
            seed: scenario.seed,
            start: self.start,
            duration: self.duration,
            stop_after: None,
            is_exact: scenario.exact,
            machines: std::mem::take(&mut self.topology.machines),
            etcd_initial: self.topology.etcd_initial,
            etcd: std::mem::take(&mut self.topology.etcd),
            api_servers: std::mem::take(&mut self.topology.api_servers),
            managers: std::mem::take(&mut self.topology.managers),
            schedulers: std::mem::take(&mut self.topology.schedulers),
            nodes: std::mem::take(&mut self.topology.nodes),
            network: parts.network,
            heartbeats: match cluster.heartbeats {
                file::Heartbeats::Light => plan::Heartbeats::Light,
                file::Heartbeats::Heavy => plan::Heartbeats::Heavy,
            },
            images: parts.images,
            runtime: parts.runtime,
            starts: plan::Starts::default(),
            starvation: None,
            pod_network: plan::PodNetwork::default(),
            timings,
            workload,
            initial,
            imported,
            behaviours,
            traffic,
            external,
            networking,
            metrics,
            etcd_load,
            steps,
            etcd_steps,
            faults,
            expectations,
            trace: replay.pods,
            expected_length: self.expected_length,
            external_policy: None,
            scheduler_alone,
            study: None,
            docker: None,
            served,
            cloud: self.cloud.clone(),
            unknowns: plan::Unknowns::default(),
        };
        if plan.nodes.is_empty() && plan.cloud.is_some() && !self.grows() && self.errors.is_empty() {
            self.error("cluster.nodes", "the cluster has no nodes".to_owned(), |error| {
                error.expecting("nodes, or an autoscaler")
            });
        } else if plan.cloud.is_some() && plan.scheduler_alone.is_some() {
            self.error("cloud", "the scheduler alone has no cloud".to_owned(), |error| error);
        }
        if scenario.workload_at.is_none() && plan.initial == plan::Initial::Empty && plan.imported.is_none() {
            plan.timings.scheduler.awaited_nodes = plan.first_nodes().count();
        }
        self.node_needs(cluster, &mut plan);
        self.api_limits(&cluster.control_plane, &mut plan);
        plan.timings.kubelet.has_image_disk = images::can_fill_a_disk(&plan);
        plan.images.credentials = self.credentials(&plan, scenario.strict_references);
        plan.timings.kubelet.credentials = Arc::new(plan.images.credentials.clone());
        if let Some(profile) = self.profile(scenario) {
            profile.apply(&mut plan);
        }
        plan.timings.apiserver.admission = Arc::new(self.admission(scenario, &plan));
        plan.timings.kubelet.strict_references |= scenario.strict_references;
        plan.timings.kubelet.doubtful_references = Arc::new(self.doubtful_references(&plan));
        plan.timings.kubelet.expects_resizes = plan.steps.iter().any(|step| step.action.is_resize());
        self.symptoms(&mut plan);
        self.unsimulated_rules(&plan);
        let mut kinds = ServedKinds::of(plan.manifests());
        if scenario.strict_references || !symptoms::missing_configs(&plan).is_empty() {
            // A kubelet can only read objects of kinds that are served.
            let references = ["ConfigMap", "Secret"].into_iter().filter_map(|name| Kind::find("v1", name));
            kinds = ServedKinds::with(kinds.iter().copied().chain(references));
        }
        plan.timings.set_kinds(kinds);
        if let Some(served) = &scenario.served {
            self.open_to_clients(served, &mut plan);
        }
        plan
    }

    /// Checks the faults that `within` refers to. A random fault has no single beginning.
    fn limits_after_faults(&mut self, scenario: &Scenario) {
        for (index, expectation) in scenario.expectations.iter().enumerate() {
            let Some(within) = &expectation.within else { continue };
            let fault = usize::try_from(within.fault).ok().and_then(|fault| scenario.faults.get(fault));
            let Some(fault) = fault else { continue };
            if fault.every.is_some() {
                let message = format!("faults[{}] occurs at random times", within.fault);
                self.error(&format!("expectations[{index}].within.fault"), message, |error| {
                    error.expecting("a fault without \"every\", or another time than \"within\"")
                });
            } else if within.limit.0 > self.duration.saturating_sub(fault.at.0) {
                let path = format!("expectations[{index}].within.limit");
                let message = "the run ends before this time, so the condition is checked at its end".to_owned();
                self.warn(Concern::Other, &path, message);
            }
        }
    }

    fn missing(&mut self, field: &str, expected: &str) {
        self.error("", format!("the field \"{field}\" is missing"), |error| error.expecting(expected));
    }

    fn name(&mut self, scenario: &Scenario) {
        if !is_label(&scenario.name) {
            let message = format!("\"{}\" is not a valid name", short(&scenario.name));
            self.error("name", message, |error| error.expecting("up to 63 lower-case letters, digits and dashes"));
        }
    }

    fn frame(&mut self, scenario: &Scenario) {
        if scenario.duration.is_none() && self.expected_length.is_none() {
            self.missing("duration", "for example \"duration\": \"5m30s\"");
        } else if self.duration == Duration::ZERO {
            self.error("duration", "the duration is zero".to_owned(), |error| error.expecting("more than 0s"));
        } else if self.duration > MAX_DURATION {
            let message = format!("{} is too long", format_duration(self.duration));
            self.error("duration", message, |error| error.expecting("at most 36525d (100 years)"));
        }
        // 2^64 ns end in the year 2604.
        if self.start + MAX_DURATION + MAX_DURATION >= Time::NEVER {
            self.error("startTime", "the start is too far in the future".to_owned(), |error| {
                error.expecting("a year before 2400")
            });
        }
    }

    /// Adds an error at a path. Its place is that of the field, or of the closest field around it
    /// that exists.
    fn error(&mut self, path: &str, message: String, refine: impl FnOnce(InputError) -> InputError) {
        let (file, place) = self.place(path);
        self.errors.push(refine(InputError::new(&file, place, path, message)));
    }

    /// Adds a warning about a field.
    fn warn(&mut self, concern: Concern, path: &str, message: String) {
        let (file, place) = self.place(path);
        self.warnings.push(Warning { concern, file, place, path: path.to_owned(), message });
    }

    /// Adds an assumption about a field.
    fn assume(&mut self, path: &str, message: String) {
        let (file, place) = self.place(path);
        self.assumptions.push(Warning { concern: Concern::Other, file, place, path: path.to_owned(), message });
    }

    /// Sets a field of the resolved scenario. The object around the field must exist.
    fn resolve_field(&mut self, path: &str, value: &serde_json::Value) {
        // A path with a key that cannot be parsed belongs to a name that is rejected anyway.
        if let Ok(steps) = parse_path(path) {
            let _ = clustersim_manifest::set(&mut self.resolved, &steps, Node::from_json(value));
        }
    }

    /// The file and the place of a field.
    fn place(&self, path: &str) -> (String, Option<clustersim_manifest::Place>) {
        let mut node = &self.root;
        for step in parse_path(path).unwrap_or_default() {
            match node.child(&step) {
                Some(inner) => node = inner,
                None => break,
            }
            if node.place.is_none() {
                return ("--set".to_owned(), None);
            }
        }
        // A trace by itself has a scenario that no user sees.
        (self.source.file.clone(), if crate::names_trace(&self.source.file) { None } else { node.place })
    }

    /// Reports one error if the duration is too short for several faults. Returns whether it did.
    fn refuse_late_faults(&mut self, scenario: &Scenario) -> bool {
        let late = Vec::from_iter(scenario.faults.iter().map(|fault| fault.at.0).filter(|at| *at > self.duration));
        let (Some(_), [_, _, ..], Some(last)) = (scenario.duration, &late[..], late.iter().max()) else { return false };
        let end = format_duration(self.duration);
        let message = format!(
            "{} faults begin after the end of the run; to leave them out, keep the duration and pass --until {end} to sim run",
            late.len()
        );
        self.error("duration", message, |error| error.expecting(format!("at least {}", format_duration(*last))));
        true
    }

    /// The time of an event. An error if it is after the end of the run.
    fn instant(&mut self, span: Span, path: &str) -> Time {
        if span.0 > self.duration {
            let (at, end) = (format_duration(span.0), format_duration(self.duration));
            self.error(path, format!("{at} is after the end of the run"), |error| {
                error.expecting(format!("at most {end}"))
            });
        }
        self.start + span.0
    }

    fn distribution(&mut self, written: &file::Distribution, path: &str) -> Distribution {
        match written {
            file::Distribution::Constant(span) | file::Distribution::Plain(span) => Distribution::Constant(span.0),
            file::Distribution::Uniform(bounds) => {
                if bounds.low.0 > bounds.high.0 {
                    self.error(&format!("{path}.uniform"), "\"low\" is greater than \"high\"".to_owned(), |error| {
                        error
                    });
                }
                Distribution::Uniform { low: bounds.low.0, high: bounds.high.0 }
            }
            file::Distribution::Normal(normal) => {
                Distribution::Normal { mean: normal.mean.0, deviation: normal.deviation.0 }
            }
            file::Distribution::LogNormal(law) => Distribution::LogNormal { median: law.median.0, sigma: law.sigma },
            file::Distribution::Exponential(mean) => Distribution::Exponential { mean: mean.0 },
            file::Distribution::Empirical(spans) => self.empirical(spans, &format!("{path}.empirical")),
            file::Distribution::EmpiricalFile(name) => self.empirical_file(name, path),
        }
    }

    /// The distribution of the values in a file, which are copied into the resolved scenario.
    fn empirical_file(&mut self, name: &str, path: &str) -> Distribution {
        let path_of_file = format!("{path}.empiricalFile");
        let spans = match self.read_spans(name, &path_of_file) {
            Some((spans, values)) => {
                let inline = Entry { key: "empirical".to_owned(), key_place: None, node: values };
                let node = Node { value: clustersim_manifest::Value::Map(vec![inline]), place: None };
                let steps = parse_path(path).expect("the path of a field");
                clustersim_manifest::set(&mut self.resolved, &steps, node).expect("the field exists");
                spans
            }
            // The error is already reported; lowering goes on with one value.
            None => vec![Span(Duration::ZERO)],
        };
        self.empirical(&spans, &path_of_file)
    }

    fn distribution_or(
        &mut self,
        written: &Option<file::Distribution>,
        path: &str,
        default: Distribution,
    ) -> Distribution {
        written.as_ref().map_or(default, |written| self.distribution(written, path))
    }

    fn empirical(&mut self, spans: &[Span], path: &str) -> Distribution {
        if spans.is_empty() {
            self.error(path, "the list is empty".to_owned(), |error| error);
        }
        let mut values: Vec<Duration> = spans.iter().map(|span| span.0).collect();
        values.order();
        Distribution::Empirical(values.into())
    }

    /// The durations in a file, and the same as written; `None` after an error.
    fn read_spans(&mut self, name: &str, path: &str) -> Option<(Vec<Span>, Node)> {
        const EXPECTED: &str = "a list of durations such as [\"1ms\", \"2ms\"]";
        let (shown, bytes) = self.read_beside(name, path)?;
        let node = match clustersim_manifest::parse(&shown, &bytes, Syntax::of(&shown, &bytes)) {
            Ok(mut documents) => documents.pop(),
            Err(error) => {
                self.errors.push(error);
                return None;
            }
        };
        let Some(node) = node else {
            self.error(path, format!("{shown} is empty"), |error| error.expecting(EXPECTED));
            return None;
        };
        match serde_json::from_value(node.to_json()) {
            Ok(spans) => Some((spans, node)),
            Err(error) => {
                self.error(path, format!("{shown} is not valid: {error}"), |error| error.expecting(EXPECTED));
                None
            }
        }
    }

    /// Reads a file next to the scenario. Returns its name in errors, and its contents.
    fn read_beside(&mut self, name: &str, path: &str) -> Option<(String, Vec<u8>)> {
        let (shown, full) = self.path_beside(name, path)?;
        self.read(shown, &full, path)
    }

    /// Finds a file or folder next to the scenario. Returns its name in errors, and its path.
    fn path_beside(&mut self, name: &str, path: &str) -> Option<(String, std::path::PathBuf)> {
        if name.is_empty() {
            self.error(path, "the file name is empty".to_owned(), |error| error);
            return None;
        }
        let found = self.source.beside(name);
        if found.is_none() {
            self.error(path, "a shipped scenario can't refer to files".to_owned(), |error| error);
        }
        found
    }

    /// Reads a file that the scenario or the command line names. The latter is relative to the
    /// working directory.
    fn read_named(&mut self, name: &str, path: &str) -> Option<(String, Vec<u8>)> {
        if self.place(path).1.is_some() || name.is_empty() {
            return self.read_beside(name, path);
        }
        self.read(name.to_owned(), std::path::Path::new(name), path)
    }

    fn read(&mut self, shown: String, file: &std::path::Path, path: &str) -> Option<(String, Vec<u8>)> {
        match super::read_file(&shown, file) {
            Ok(bytes) => Some((shown, bytes)),
            Err(error) => {
                let suggestion = error.suggestion;
                self.error(path, format!("{shown} {}", error.message), |error| InputError { suggestion, ..error });
                None
            }
        }
    }
}

/// The path of a field in the object at another path.
fn at(path: &str, field: &str) -> String {
    Path::new(path).key(field).as_str().to_owned()
}
