//! Builds a scenario around plain Kubernetes manifests: a cluster, the namespaces that they lack,
//! and the expectation that every workload becomes available.

use std::path::Path;

use clustersim_analysis::members::NEEDS_MAJORITY;
use clustersim_base::KubernetesVersion;
use clustersim_base::{Duration, SortedMap, SortedSet, Time};
use clustersim_manifest::{Concern, InputError, Node, Syntax, Warning};
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::volume::annotations::{DEFAULT_CLASS, OLD_CLASS};
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::plan::{Initial, Plan};
use clustersim_simulator::models::listeners;
use clustersim_simulator::models::script::{Script, duties};
use serde_json::{Value, json};

use super::custom_kinds::{self, CustomKinds};
use super::loss::Loss;
use super::lower::GIVEN_NAMESPACES;
use super::manifest_files::{self, ManifestFile, Refused};
use super::units::{format_duration, parse_duration};
use super::{Loaded, Source, is_manifest, load_with, load_with_kinds, read_file, shipped};
use crate::lower::gangs::needed_parts;

/// When the manifests are applied. All nodes are Ready by then.
const APPLY_AT: Duration = Duration::from_secs(30);
/// The time that a workload gets to become available: Kubernetes' default
/// `progressDeadlineSeconds`. It also covers the six minutes until pods leave a lost node.
const PATIENCE: Duration = Duration::from_secs(600);
/// The time of a loss without `@TIME`.
const LOSE_AT: Duration = Duration::from_secs(180);

/// The zone of a control plane that the input does not describe.
pub const CONTROL_PLANE_ZONE: &str = "control-plane";

/// The cluster on which manifests run.
#[derive(Clone)]
pub enum Target {
    /// Empty nodes in three zones. `size` has the fields of a node group's `capacity`.
    Nodes { count: u64, size: Value },
    /// Empty nodes, as the list `cluster.nodes` of a scenario.
    Groups(Value),
    /// A scenario. The manifests are applied on top of its workload.
    Cluster(Source),
}

/// Manifests, and how to run them.
pub struct Plain<'a> {
    /// A file, a folder, or `-`.
    pub named: &'a str,
    pub recursive: bool,
    /// The namespace of manifests that name none.
    pub namespace: Option<&'a str>,
    pub target: Target,
    pub losses: &'a [Loss],
    pub kinds: &'a CustomKinds,
}

/// Whether an argument names manifests instead of a scenario. A shipped scenario has precedence
/// over a folder of the same name.
pub fn names_manifests(named: &str) -> bool {
    let path = Path::new(named);
    if crate::names_trace(named) {
        return false;
    } else if path.is_dir() {
        return shipped().iter().all(|scenario| scenario.name != named);
    }
    let has_manifests = |text: &[u8]| match clustersim_manifest::parse_manifests(named, text) {
        Ok(stream) => stream.documents.iter().any(is_manifest),
        // The error must be the one of a manifest. Scenarios have neither key at the top.
        Err(_) => {
            let is_of_manifest = |line: &str| line.starts_with("apiVersion:") || line.starts_with("kind:");
            clustersim_manifest::text(named, text).is_ok_and(|text| text.lines().any(is_of_manifest))
                || clustersim_manifest::parse(named, text, Syntax::of(named, text))
                    .is_ok_and(|documents| documents.iter().any(is_manifest))
        }
    };
    match named {
        "-" => true,
        _ => {
            path.is_file()
                && read_file(named, path).is_ok_and(|text| begins_with_manifest(named, &text) || has_manifests(&text))
        }
    }
}

/// The release that the scenario will have. Its manifests are checked before it exists.
fn release(cluster: Option<&Loaded>, sets: &[String]) -> KubernetesVersion {
    release_in(sets).or(cluster.map(|it| it.plan.release())).unwrap_or_default()
}

/// The release that a `--set` gives.
pub fn release_in(sets: &[String]) -> Option<KubernetesVersion> {
    let value = sets.iter().rev().find_map(|set| set.strip_prefix("cluster.kubernetesVersion="))?;
    KubernetesVersion::named(value.trim_matches(['"', '\'']))
}

impl Plain<'_> {
    /// Loads the scenario. `sets` change it as in [`super::load`].
    pub fn load(&self, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        self.load_read(manifest_files::read(self.named, self.recursive)?, sets)
    }

    /// Like [`Plain::load`], for manifests that have been read.
    pub fn load_read(&self, mut files: Vec<ManifestFile>, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        let cluster = std::cell::LazyCell::new(|| self.cluster().ok().flatten());
        let namespace = self.namespace.unwrap_or("default");
        self.kinds.add_stand_ins(&mut Vec::from_iter(&mut files), Vec::new(), &|_, stand_in| {
            cluster.iter().any(|cluster| custom_kinds::is_in_cluster(&cluster.plan, stand_in, namespace))
        });
        self.load_files(files, sets)
    }

    fn cluster(&self) -> Result<Option<Loaded>, Vec<InputError>> {
        match &self.target {
            Target::Nodes { .. } | Target::Groups(_) => Ok(None),
            Target::Cluster(source) => load_with_kinds(source, &[], self.kinds).map(Some),
        }
    }

    /// Like [`Plain::load`], for manifests that have been read, and have their stand-ins.
    pub fn load_files(&self, files: Vec<ManifestFile>, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
        let mut files = namespaces_first(files);
        files.iter().try_for_each(refuse_dump).map_err(|error| vec![error])?;
        self.namespace.iter().for_each(|namespace| set_namespace(&mut files, namespace));
        let mut notes = Vec::new();
        remove_hooks(&mut files, &mut notes);
        let cluster = self.cluster()?;
        let release = release(cluster.as_ref(), sets);
        let refused: Vec<Refused> = files.iter_mut().flat_map(|file| file.take_refused(release)).collect();
        let of_files: Vec<Warning> = files.iter_mut().flat_map(|file| std::mem::take(&mut file.warnings)).collect();
        remove_repeated(&mut files, &mut notes);
        if !self.recursive && manifest_files::in_subfolders(self.named) > 0 {
            notes.push("its subfolders are not read, as with kubectl: --recursive reads them".to_owned());
        }
        let mut entries = missing_namespaces(&files, cluster.as_ref().map(|it| &it.plan), &mut notes);
        if cluster.is_none() {
            entries.extend(missing_classes(&files, &mut notes));
        }
        files.retain(|file| !file.documents.is_empty());
        entries.extend(files.iter().map(|file| json!({ "file": file.name })));
        let mut scenario = self.scenario(cluster.as_ref(), entries, &refused).map_err(|error| vec![error])?;

        let shown = if self.named == "-" { manifest_files::STANDARD_INPUT } else { self.named };
        let load = |scenario: &Value, sets: &[String]| {
            let source =
                Source { file: GENERATED.to_owned(), text: scenario.to_string().into(), folder: Some(".".into()) };
            load_with(&source, sets, &files, self.kinds).map_err(|mut errors| {
                errors
                    .iter_mut()
                    .for_each(|error| attribute(shown, &mut error.file, &mut error.place, &mut error.path));
                errors
            })
        };
        // Only checked manifests say which workloads there are.
        let checked = load(&scenario, sets)?.plan;
        let own: SortedSet<&str> =
            files.iter().flat_map(ManifestFile::objects).map(|it| text(it, "metadata.name")).collect();
        let before = cluster.as_ref().map_or(0, |cluster| cluster.plan.manifests().count());
        let applied = checked.manifests().skip(before).filter(|object| own.contains(&*object.meta().name));
        let applied: SortedMap<Key, &Object> = applied.map(|object| (object.key(), object)).collect();
        let has_parts = checked.served.is_none() && !self.kinds.has_controllers;
        let (applied, work) = expected_work(applied.into_values(), &checked, has_parts);
        if work.as_secs() >= 30 {
            let duration = parse_duration(scenario["duration"].as_str().unwrap_or_default()).unwrap_or_default();
            scenario["duration"] = format_duration(duration + Duration::from_secs(work.as_secs() / 30 * 30)).into();
        }
        let budgets = Vec::from_iter(checked.manifests().filter(|it| it.kind() == Kind::PodDisruptionBudget));
        for object in &applied {
            let may_spare_pods = !self.losses.is_empty() && has_members(object, &budgets);
            append(&mut scenario, "expectations", expectations(object, may_spare_pods, &mut notes));
        }
        if !self.losses.is_empty() {
            let description = "at the end: etcd has a leader, without which the state of workloads is unknown";
            append(
                &mut scenario,
                "expectations",
                [json!({ "atEnd": true, "description": description, "etcdLeader": {} })],
            );
        }

        let mut loaded = load(&scenario, sets)?;
        for warnings in [&mut loaded.warnings, &mut loaded.assumptions] {
            // The warnings about the cluster's own manifests have their places in its file.
            warnings.retain(|it| cluster.is_none() || it.file != GENERATED || !it.path.starts_with("workload"));
            warnings.iter_mut().for_each(|error| attribute(shown, &mut error.file, &mut error.place, &mut error.path));
        }
        if let Some(cluster) = cluster {
            for warning in cluster.warnings {
                // These decide the verdict, so they stay even if they are about another file.
                let lacks_pods = matches!(warning.concern, Concern::Workload(_) | Concern::Undecided(_))
                    && loaded.warnings.iter().all(|known| known.concern != warning.concern);
                if lacks_pods || warning.path.starts_with("workload") {
                    loaded.warnings.push(warning);
                }
            }
        }
        loaded.warnings.splice(0..0, of_files);
        let note = |message| Warning {
            concern: Concern::Other,
            file: shown.to_owned(),
            place: None,
            path: String::new(),
            message,
        };
        loaded.assumptions.extend(notes.into_iter().map(note));
        custom_kinds::name_stand_ins(&mut loaded, self.kinds);
        Ok(loaded)
    }

    /// The scenario without expectations about the manifests, which `entries` lists.
    fn scenario(
        &self,
        cluster: Option<&Loaded>,
        entries: Vec<Value>,
        refused: &[Refused],
    ) -> Result<Value, InputError> {
        let mut last = APPLY_AT;
        let mut scenario = json!({ "version": 1 });
        let nodes = match &self.target {
            Target::Nodes { count, size } => Some(workers(*count, size)),
            Target::Groups(groups) => Some(json!({ "nodes": groups })),
            Target::Cluster(_) => None,
        };
        if let Some(nodes) = nodes {
            scenario["cluster"] = nodes;
            // Manifests say nothing about a control plane, so the loss of a zone must not hit ours.
            scenario["cluster"]["controlPlane"] = json!({ "zones": [CONTROL_PLANE_ZONE] });
            scenario["workloadAt"] = format_duration(APPLY_AT).into();
            scenario["workload"] = entries.into();
        } else if let Some(cluster) = cluster {
            cluster.needs_cluster("apply manifests to")?;
            scenario = serde_json::from_str(&cluster.resolved).expect("a resolved scenario is JSON");
            last = after_steps(&cluster.plan);
            if !entries.is_empty() {
                append(&mut scenario, "steps", [json!({ "at": format_duration(last), "apply": entries })]);
            }
        }
        for refused in refused {
            append(&mut scenario, "steps", [json!({ "at": format_duration(last), "refused": refused })]);
        }
        let applied = last;
        for loss in self.losses {
            let at = loss.at.unwrap_or(applied + LOSE_AT.saturating_sub(APPLY_AT));
            append(&mut scenario, "faults", [loss.fault(at)]);
            last = last.max(at);
        }
        // In the first seconds of a minute, the pods of CronJobs are rightly pending.
        let last = Duration::from_secs(last.as_secs().next_multiple_of(30));
        let duration = cluster.map_or(Duration::ZERO, |cluster| cluster.plan.duration).max(last + PATIENCE);
        scenario["duration"] = format_duration(duration).into();
        scenario["name"] = super::name_from(self.named, "manifests").into();
        Ok(scenario)
    }
}

/// The field `cluster` of [`Target::Nodes`].
fn workers(count: u64, size: &Value) -> Value {
    json!({ "nodes": [{ "name": "worker", "count": count, "zones": ["a", "b", "c"], "capacity": size }] })
}

/// A scenario with the nodes of [`Target::Nodes`] and nothing else.
pub fn empty_cluster(count: u64, size: &Value) -> Source {
    let scenario = json!({ "version": 1, "name": "cluster", "duration": "1h", "cluster": workers(count, size) });
    Source { file: "the empty cluster".to_owned(), text: scenario.to_string().into(), folder: None }
}

/// Loads a scenario with `losses` as further faults.
pub fn load_losing(
    source: &Source,
    sets: &[String],
    losses: &[Loss],
    kinds: &CustomKinds,
) -> Result<Loaded, Vec<InputError>> {
    let loaded = load_with_kinds(source, sets, kinds)?;
    if losses.is_empty() {
        return Ok(loaded);
    }
    if loaded.plan.schedulers.is_empty() {
        loaded.needs_cluster("lose").map_err(|error| vec![error])?;
    }
    let mut scenario: Value = serde_json::from_str(&loaded.resolved).expect("a resolved scenario is JSON");
    append(&mut scenario, "faults", losses.iter().map(|loss| loss.fault(loss.at.unwrap_or(LOSE_AT))));
    let sets = [sets, &[format!("faults={}", scenario["faults"])]].concat();
    let of_option = |error| InputError { file: "--lose".to_owned(), place: None, path: String::new(), ..error };
    load_with_kinds(source, &sets, kinds).map_err(|errors| errors.into_iter().map(of_option).collect())
}

/// Loads a scenario whose workload begins with further manifests.
pub fn load_with_set_up(
    source: &Source,
    sets: &[String],
    files: Vec<ManifestFile>,
    kinds: &CustomKinds,
) -> Result<Loaded, Vec<InputError>> {
    let mut files = namespaces_first(files);
    remove_repeated(&mut files, &mut Vec::new());
    files.retain(|file| !file.documents.is_empty());
    let mut entries = missing_namespaces(&files, None, &mut Vec::new());
    entries.extend(files.iter().map(|file| json!({ "file": file.name })));
    let documents = clustersim_manifest::parse(&source.file, &source.text, Syntax::of(&source.file, &source.text));
    if let Some(Value::Array(own)) = documents.iter().flatten().find_map(|it| it.get("workload")).map(Node::to_json) {
        entries.extend(own);
    }
    load_with(source, &[&[format!("workload={}", Value::from(entries))], sets].concat(), &files, kinds)
}

/// The file name of the scenario, which no user sees.
pub(crate) const GENERATED: &str = "\0generated.json";

/// Points a message about the generated scenario to the option that caused it, or else to `shown`.
fn attribute(shown: &str, file: &mut String, place: &mut Option<clustersim_manifest::Place>, path: &mut String) {
    if file == GENERATED {
        let options = [("faults", "--lose"), ("duration", "--lose"), ("cluster.nodes[0].capacity", "--node-size")];
        let option = options.iter().find(|(field, _)| path.starts_with(field));
        (*file, *place, *path) = (option.map_or(shown, |(_, option)| option).to_owned(), None, String::new());
    }
}

fn append(scenario: &mut Value, field: &str, more: impl IntoIterator<Item = Value>) {
    match &mut scenario[field] {
        Value::Array(list) => list.extend(more),
        none => *none = more.into_iter().collect(),
    }
}

fn text<'n>(object: &'n Node, path: &str) -> &'n str {
    object.at(path).and_then(Node::as_str).unwrap_or_default()
}

fn is_namespace(object: &Node) -> bool {
    (text(object, "apiVersion"), text(object, "kind")) == ("v1", "Namespace")
}

/// Puts the objects without a namespace into this one, as `kubectl apply -n` does.
fn set_namespace(files: &mut [ManifestFile], namespace: &str) {
    let path = ["metadata", "namespace"].map(|key| clustersim_manifest::Step::Key(key.to_owned()));
    for object in files.iter_mut().flat_map(|file| &mut file.documents) {
        let is_namespaced = Kind::find(text(object, "apiVersion"), text(object, "kind")).is_some_and(Kind::namespaced);
        if is_namespaced && text(object, "metadata.namespace").is_empty() {
            // If `metadata` is no object, the check of the manifest reports that.
            let _ = clustersim_manifest::set(object, &path, Node::from_json(&json!(namespace)));
        }
    }
}

/// An error if a file has Nodes. Applying them would give them no machines.
fn refuse_dump(file: &ManifestFile) -> Result<(), InputError> {
    let is_node = |item: &&Node| text(item, "apiVersion") == "v1" && ["Node", "NodeList"].contains(&text(item, "kind"));
    let Some(node) = file.documents.iter().chain(file.objects()).find(is_node) else {
        return refuse_running_pods(file);
    };
    let message = "this is the dump of a cluster, since it has nodes: sim import and sim whatif read it".to_owned();
    Err(InputError::new(&file.shown, node.place, "", message))
}

/// An error if a file has pods that their controllers have created on the nodes of a real cluster.
fn refuse_running_pods(file: &ManifestFile) -> Result<(), InputError> {
    let fields = ["metadata.uid", "metadata.ownerReferences", "spec.nodeName", "status"];
    let is_running = |item: &&Node| text(item, "kind") == "Pod" && fields.iter().all(|field| item.at(field).is_some());
    let Some(pod) = file.objects().find(is_running) else { return Ok(()) };
    let message = "this is the dump of a cluster, since it has running pods, but it has no nodes".to_owned();
    let expected = "the output of `kubectl get nodes -o yaml` in the same file or folder, or manifests without pods";
    Err(InputError::new(&file.shown, pod.place, "", message).expecting(expected))
}

/// A time after all steps of a cluster's own scenario, and after the start of its workload.
fn after_steps(plan: &Plan) -> Duration {
    let last: Time = plan.steps.last().map_or(plan.start, |step| step.at);
    last.since(plan.start) + APPLY_AT.scale(if plan.initial == Initial::Empty { 2 } else { 1 }, 1)
}

/// Moves Namespaces before all other objects, and keeps one of each. In a folder, `namespace.yaml`
/// comes after `deployment.yaml`.
fn namespaces_first(mut files: Vec<ManifestFile>) -> Vec<ManifestFile> {
    let mut namespaces = SortedMap::new();
    for file in &mut files {
        for document in file.documents.extract_if(.., |document| is_namespace(document)) {
            let name = format!("\0\0{}", text(&document, "metadata.name"));
            let (shown, documents, strictness) = (file.shown.clone(), vec![document], file.strictness);
            namespaces.insert(
                name.clone(),
                ManifestFile { name, shown, documents, warnings: Vec::new(), strictness, replaces: false },
            );
        }
    }
    namespaces.into_values().chain(files).collect()
}

/// Entries that create the namespaces which neither the manifests nor the cluster have.
fn missing_namespaces(files: &[ManifestFile], cluster: Option<&Plan>, notes: &mut Vec<String>) -> Vec<Value> {
    let objects = || files.iter().flat_map(ManifestFile::objects);
    let of_cluster = cluster.into_iter().flat_map(Plan::manifests).filter(|it| it.kind() == Kind::Namespace);
    let created = objects().filter(|it| is_namespace(it)).map(|it| text(it, "metadata.name"));
    let known: SortedSet<&str> = created.chain(of_cluster.map(|it| &*it.meta().name)).chain(GIVEN_NAMESPACES).collect();
    // An invalid name is reported at the object that has it.
    let used: SortedSet<&str> =
        objects().map(|it| text(it, "metadata.namespace")).filter(|name| super::lower::is_label(name)).collect();
    let missing: Vec<&str> = used.difference(&known).copied().collect();
    if !missing.is_empty() {
        notes.push(format!("missing namespaces are created: {}", missing.join(", ")));
    }
    let entry = |name| json!({ "manifest": { "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } } });
    missing.into_iter().map(entry).collect()
}

/// Whether a manifest is a Helm hook that neither an installation nor an upgrade runs, as a test.
#[doc(hidden)]
pub fn is_idle_hook(document: &Node) -> bool {
    annotation(document, "helm.sh/hook").is_some_and(|hooks| !hooks.contains("install") && !hooks.contains("upgrade"))
}

fn remove_hooks(files: &mut [ManifestFile], notes: &mut Vec<String>) {
    let removed = files.iter_mut().flat_map(|file| file.documents.extract_if(.., |it| is_idle_hook(it)));
    let names: Vec<String> = removed.map(|hook| text(&hook, "metadata.name").to_owned()).collect();
    if !names.is_empty() {
        notes.push(format!("Helm hooks for tests, deletion and rollback are left out: {}", names.join(", ")));
    }
}

/// Keeps only the last manifest of each object, which is the one that `kubectl apply` leaves.
fn remove_repeated(files: &mut [ManifestFile], notes: &mut Vec<String>) {
    let mut seen: SortedSet<[String; 4]> = SortedSet::new();
    let mut repeated: SortedSet<String> = SortedSet::new();
    for file in files.iter_mut().rev() {
        file.documents.reverse();
        file.documents.retain(|document| {
            let paths = ["apiVersion", "kind", "metadata.namespace", "metadata.name"];
            let (kind, name) = (text(document, "kind"), text(document, "metadata.name"));
            let is_last = name.is_empty() || seen.insert(paths.map(|path| text(document, path).to_owned()));
            if !is_last {
                repeated.insert(format!("{kind} {name}"));
            }
            is_last
        });
        file.documents.reverse();
    }
    if !repeated.is_empty() {
        let names: Vec<String> = repeated.into_iter().collect();
        notes.push(format!("objects are given more than once, and the last manifest counts: {}", names.join(", ")));
    }
}

fn annotation<'n>(object: &'n Node, key: &str) -> Option<&'n str> {
    object.at("metadata.annotations")?.get(key)?.as_str()
}

/// The claims and templates of claims in a manifest.
fn claims(object: &Node) -> impl Iterator<Item = &Node> {
    let list = move |path| match object.at(path) {
        Some(Node { value: clustersim_manifest::Value::List(items), .. }) => items.as_slice(),
        _ => &[],
    };
    let volumes = ["spec.volumes", "spec.template.spec.volumes", "spec.jobTemplate.spec.template.spec.volumes"];
    let ephemeral = volumes.into_iter().flat_map(list).filter_map(|volume| volume.at("ephemeral.volumeClaimTemplate"));
    let own = (text(object, "kind") == "PersistentVolumeClaim").then_some(object);
    own.into_iter().chain(list("spec.volumeClaimTemplates")).chain(ephemeral)
}

/// The StorageClass that a claim or a volume names. The old annotation has precedence.
fn class_of(object: &Node) -> Option<&str> {
    annotation(object, OLD_CLASS).or_else(|| object.at("spec.storageClassName").and_then(Node::as_str))
}

/// Entries that create the StorageClasses which claims need and the manifests don't bring.
pub fn missing_classes(files: &[ManifestFile], notes: &mut Vec<String>) -> Vec<Value> {
    const STANDARD: &str = "standard";
    let objects = || files.iter().flat_map(ManifestFile::objects);
    let of_kind = |kind: &'static str| objects().filter(move |it| text(it, "kind") == kind);
    let has_default = of_kind("StorageClass").any(|class| annotation(class, DEFAULT_CLASS) == Some("true"));
    let default = (!has_default).then_some(STANDARD);
    let used = objects().flat_map(claims).filter_map(|it| class_of(it).or(default));
    let of_volumes = of_kind("PersistentVolume").filter_map(class_of);
    let known = of_kind("StorageClass").map(|it| text(it, "metadata.name")).chain(of_volumes).chain([""]).collect();
    let missing: Vec<&str> = used.collect::<SortedSet<_>>().difference(&known).copied().collect();
    if !missing.is_empty() {
        notes.push(format!("StorageClasses are assumed to exist, with zonal volumes: {}", missing.join(", ")));
    }
    let entry = |name| {
        json!({ "manifest": {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": { "name": name, "annotations": { DEFAULT_CLASS: (Some(name) == default).to_string() } },
        "provisioner": "disks.example.com",
        "volumeBindingMode": "WaitForFirstConsumer",
    } })
    };
    missing.into_iter().map(entry).collect()
}

/// Whether a budget or a majority may say that a workload can do without some of its pods.
fn has_members(workload: &Object, budgets: &[&Object]) -> bool {
    let has_budget = budgets.iter().any(|budget| budget.covers(workload));
    let is_member_set = workload.kind().has_stable_identity() || workload.meta().annotation(NEEDS_MAJORITY).is_some();
    workload.kind().is_scalable() && workload.pods() > 1 && (is_member_set || has_budget)
}

/// The objects from which something is expected, and the time that they need. Kueue resumes its
/// jobs, perhaps one after the other.
fn expected_work<'a>(
    applied: impl Iterator<Item = &'a Object>,
    plan: &Plan,
    has_parts: bool,
) -> (Vec<Object>, Duration) {
    const LONGEST_QUEUE: Duration = Duration::from_secs(7 * 86_400);
    const BETWEEN_JOBS: Duration = Duration::from_secs(10);
    let mut all = Vec::new();
    let mut longest = Duration::ZERO;
    let mut in_queues = Duration::ZERO;
    for object in applied {
        let mut as_created = object.clone();
        let kueue = plan.timings.controllers.kueue.as_ref();
        kueue.iter().for_each(|kueue| kueue.mutate(&mut as_created));
        let is_queued = kueue.is_some_and(|kueue| kueue.framework_of(&as_created).is_some());
        let mut own = if has_parts { needed_parts(object) } else { Vec::new() };
        own.push(object.clone());
        let work = own.iter().filter_map(known_work).max().unwrap_or_default();
        longest = longest.max(work);
        if is_queued {
            in_queues = (in_queues + work.max(Duration::from_secs(60)) + BETWEEN_JOBS).min(LONGEST_QUEUE);
            for part in &mut own {
                if let Object::Job(job) = part {
                    job.spec.suspend = None;
                }
            }
        }
        all.append(&mut own);
    }
    (all, longest.max(in_queues))
}

/// The implied expectations about an object. None if it runs no pods of its own.
fn expectations(object: &Object, may_spare_pods: bool, notes: &mut Vec<String>) -> Vec<Value> {
    let (kind, meta) = (object.kind(), object.meta());
    let runs_pods = kind.is_workload() || kind == Kind::Pod;
    if !runs_pods || meta.controller().is_some() || object.to_json()["spec"]["suspend"] == true {
        return Vec::new();
    }
    let workload = format!("{}/{}/{}", kind.name().to_lowercase(), meta.namespace, meta.name);
    let no_restart = json!({ "atEnd": true, "restarts": { "workload": workload, "atMost": 0 } });
    if meta.name.is_empty() {
        notes.push(format!("{workload}{} has a generated name, so nothing is expected of it", meta.generate_name));
        Vec::new()
    } else if kind == Kind::CronJob {
        let description = format!("at the end: no run of {workload} has failed, if any was due");
        let failed = json!({ "workload": workload, "state": "failed", "atMost": 0 });
        let none =
            |state: &str| json!({ "atEnd": true, "pods": { "workload": workload, "state": state, "atMost": 0 } });
        let all = [json!({ "atEnd": true, "description": description, "jobs": failed }), none("pending")];
        all.into_iter().chain([none("failed"), no_restart].into_iter().filter(|_| has_flaw(object))).collect()
    } else if kind.is_finite() {
        vec![json!({ "atEnd": true, "jobs": { "workload": workload } })]
    } else {
        let mut available = json!({ "atEnd": true, "available": { "workload": workload } });
        if may_spare_pods {
            available["available"]["maySparePods"] = true.into();
        }
        [available].into_iter().chain(has_flaw(object).then_some(no_restart)).collect()
    }
}

/// Whether a command or server is certain to fail. The end of the run alone may not show that: a
/// container in a crash loop runs now and then, and a Job retries for a long time.
fn has_flaw(object: &Object) -> bool {
    let Some(spec) = object.pod_spec() else { return false };
    duties(spec).any(|(container, duty)| Script::of_template(spec, container).flaw(duty).is_some())
        || listeners::flaw(spec, Instance::Example).is_some()
}

/// How long the commands and probes of a workload take until it is available, complete or failed.
fn known_work(object: &Object) -> Option<Duration> {
    const LONGEST: Duration = Duration::from_secs(6 * 3600);
    let spec = object.pod_spec().filter(|_| object.kind() != Kind::CronJob)?;
    let takes = |container| Some(Script::of_template(spec, container).end?.after);
    let must_end = object.kind().is_finite() || has_flaw(object);
    let last = spec.containers.iter().filter(|_| must_end).filter_map(takes).max();
    let initial = spec.init_containers.iter().filter(|it| !it.is_sidecar()).filter_map(takes);
    let one = initial.fold(last.unwrap_or_default(), |sum, takes| sum + takes);
    let Some(job) = object.as_job().map(|job| &job.spec) else {
        let is_ordered =
            object.as_stateful_set().is_some_and(|set| set.spec.pod_management_policy == Default::default());
        let rounds = if is_ordered { object.pods().min(LONGEST.as_secs()) } else { 1 };
        // The usual patience covers the probes of most workloads.
        let waits = (declared_wait(object).min(LONGEST) * rounds).saturating_sub(PATIENCE.scale(1, 2));
        return Some((one.min(LONGEST) * rounds + waits).min(LONGEST));
    };
    let rounds = job.completions.unwrap_or(1).div_ceil(job.parallelism.unwrap_or(1).max(1));
    // The Job controller waits at most ten minutes before a retry.
    let retries = if has_flaw(object) { job.backoff_limit.unwrap_or(6) } else { 0 };
    Some((one * rounds + (one + Duration::from_secs(600)) * retries).min(LONGEST))
}

/// How long a pod may take to become available, if it passes its first probes.
fn declared_wait(object: &Object) -> Duration {
    /// For the volumes, the sandbox and the image.
    const START_SECONDS: u64 = 10;
    let containers = object.pod_spec().into_iter().flat_map(|spec| spec.init_containers.iter().chain(&spec.containers));
    let mut seconds = START_SECONDS + object.workload().map_or(0, |workload| workload.min_ready_seconds);
    for probe in containers.flat_map(|it| it.startup_probe.iter().chain(&it.readiness_probe)) {
        let checks = probe.period_seconds.unwrap_or(10).saturating_mul(probe.success_threshold.unwrap_or(1));
        seconds = seconds.saturating_add(checks).saturating_add(probe.initial_delay_seconds.unwrap_or(0));
    }
    Duration::from_secs(seconds.min(u32::MAX.into()))
}

/// Whether the first of several documents is a manifest. The rest of a long file needs no parsing
/// then.
fn begins_with_manifest(named: &str, text: &[u8]) -> bool {
    let Some((first, _)) = str::from_utf8(text).ok().and_then(|text| text.split_once("\n---\n")) else { return false };
    clustersim_manifest::parse_manifests(named, first.as_bytes())
        .is_ok_and(|stream| stream.documents.iter().any(is_manifest))
}
