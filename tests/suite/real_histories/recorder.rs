//! Records histories on the cluster of `.ci/cluster`. Those of a batch take each step together,
//! each in a namespace of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use clustersim_objects::print::look::Look;
use clustersim_real::clock::{monotonic, unix_seconds};
use clustersim_real::kubectl::{Followed, Kubectl};
use clustersim_real::threads;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::call::{Call, Change};
use super::generator::{self, INFEASIBLE, NODES, STEPS};
use super::snapshot::{self, KINDS, Snapshot, items};
use super::{History, compare};

/// A namespace has settled after this time without a change, unless an object promises one.
const QUIET: Duration = Duration::from_secs(4);
/// The first back-off of a Job takes 10 s.
const JOB_BACK_OFF: Duration = Duration::from_secs(13);
/// The longest wait for a kubelet, the scheduler or the garbage collector.
const PATIENCE: Duration = Duration::from_secs(40);
const POLL: Duration = Duration::from_millis(500);

/// Runs a resolved call, and returns whether it was accepted. A drain always is, since its timeout
/// decides its exit status.
fn run(kubectl: &Kubectl, namespace: &str, call: &Call) -> bool {
    let (arguments, input) = call.command(namespace);
    let arguments = Vec::from_iter(arguments.split(' ').chain(["--namespace", namespace]));
    kubectl.run(&arguments, &input).is_ok() || matches!(call, Call::Drain(_))
}

/// The watched state of one history.
#[derive(Default)]
struct Namespace {
    name: String,
    objects: Vec<Value>,
    snapshot: Snapshot,
    changed_at: u64,
    retried_at: u64,
    has_had_quota: bool,
}

impl Namespace {
    fn quiet_for(&self) -> Duration {
        Duration::from_nanos(monotonic() - self.changed_at)
    }

    fn needs_retry(&self) -> bool {
        self.has_had_quota && self.retried_at < self.changed_at
    }

    fn has_settled(&self) -> bool {
        let needed = self.objects.iter().map(time_to_next_change).max().unwrap_or(QUIET);
        let since_retry = Duration::from_nanos(monotonic() - self.retried_at);
        self.quiet_for() > needed && !self.needs_retry() && since_retry > QUIET / 2
    }
}

/// The longest time that the cluster may take to change this object without another call.
fn time_to_next_change(object: &Value) -> Duration {
    let status = &object["status"];
    if object["metadata"]["deletionTimestamp"].is_string() || (object["kind"] == "Pod" && is_in_transition(object)) {
        return PATIENCE;
    }
    let has_stopped = items(&status["conditions"]).iter().any(|condition| condition["status"] == "True");
    if status["failed"] == 1 && !has_stopped && status["active"] != object["spec"]["parallelism"] {
        return JOB_BACK_OFF;
    }
    QUIET
}

fn is_in_transition(pod: &Value) -> bool {
    let has = |reason: &str| items(&pod["status"]["conditions"]).iter().any(|it| it["reason"] == reason);
    let wanted = &pod["spec"]["containers"][0];
    let actual = &pod["status"]["containerStatuses"][0];
    match pod.text("status.phase") {
        "Pending" => !has("Unschedulable") && !actual.text("state.waiting.reason").contains("ImagePull"),
        "Running" => {
            let is_resized = wanted.text("resources.requests.cpu") == actual.text("resources.requests.cpu");
            is_resized == has("Infeasible") || items(&wanted["args"]).contains(&json!("exit=500"))
        }
        _ => false,
    }
}

/// A watch that resumes. The API server ends one that falls behind on a busy machine.
struct Watch {
    path: String,
    revision: u64,
    process: Followed,
}

impl Watch {
    fn start(kubectl: &Kubectl, path: String, revision: u64) -> Watch {
        let process = kubectl.follow(&["get", "--raw", &format!("{path}?watch=1&resourceVersion={revision}")]).unwrap();
        Watch { path, revision, process }
    }

    fn take_changes(&mut self, kubectl: &Kubectl) -> Vec<Value> {
        let changes = Vec::from_iter(self.process.take_lines().into_iter().map(|(_, change)| change));
        for change in &changes {
            assert!(change["type"] != "ERROR", "the watch of {} has failed: {change}", self.path);
            self.revision = self.revision.max(change.text("object.metadata.resourceVersion").parse().unwrap());
        }
        if self.process.has_ended {
            *self = Watch::start(kubectl, self.path.clone(), self.revision);
        }
        changes
    }
}

struct Batch<'a> {
    kubectl: &'a Kubectl,
    watches: [Watch; KINDS.len()],
    namespaces: Vec<Namespace>,
}

impl<'a> Batch<'a> {
    fn start(kubectl: &'a Kubectl, size: usize) -> Batch<'a> {
        let names = Vec::from_iter((0..size).map(|number| format!("history-{}-{number}", unix_seconds())));
        let mut objects = generator::priority_classes();
        objects.extend(
            names.iter().map(|it| json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": it } })),
        );
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects });
        kubectl.run(&["apply", "--server-side", "--validate=false", "--filename=-"], &list.to_string()).unwrap();
        let watch = |(kind, group)| Watch::start(kubectl, format!("{group}/{}", snapshot::resource(kind)), 0);
        let namespaces = names.iter().map(|name| Namespace { name: name.clone(), ..Namespace::default() }).collect();
        let batch = Batch { kubectl, watches: KINDS.map(watch), namespaces };
        batch.set_extended_resources(Some("3"));
        // The controller creates the accounts in order.
        let last = names.last().unwrap();
        kubectl.run(&["wait", "--for=create", "serviceaccount/default", "--namespace", last], "").unwrap();
        batch
    }

    fn set_extended_resources(&self, amount: Option<&str>) {
        let resources =
            BTreeMap::from_iter(self.namespaces.iter().map(|it| (format!("example.com/{}", it.name), amount)));
        let patch = json!({ "status": { "capacity": resources, "allocatable": resources } }).to_string();
        for node in NODES {
            self.kubectl.run(&["patch", "node", node, "--subresource=status", "--patch", &patch], "").unwrap();
        }
    }

    fn read_watches(&mut self) {
        let mut touched = BTreeSet::new();
        for mut change in self.watches.iter_mut().flat_map(|watch| watch.take_changes(self.kubectl)) {
            let object = change["object"].take();
            let Some(number) = self.namespaces.iter().position(|it| it.name == object.text("metadata.namespace"))
            else {
                continue;
            };
            let namespace = &mut self.namespaces[number];
            namespace.has_had_quota |= object["kind"] == "ResourceQuota";
            namespace.objects.retain(|known| known["metadata"]["uid"] != object["metadata"]["uid"]);
            if change["type"] != "DELETED" {
                namespace.objects.push(object);
            }
            touched.insert(number);
        }
        for number in touched {
            let namespace = &mut self.namespaces[number];
            let snapshot = snapshot::take(&namespace.objects, true);
            if snapshot != namespace.snapshot {
                namespace.snapshot = snapshot;
                namespace.changed_at = monotonic();
            }
        }
    }

    /// Waits until all namespaces have settled. One that keeps changing is recorded as it is.
    fn settle(&mut self) {
        let start = monotonic();
        while Duration::from_nanos(monotonic() - start) < 3 * PATIENCE {
            threads::pause(POLL);
            self.read_watches();
            if monotonic() - start > QUIET.as_nanos() as u64 && self.namespaces.iter().all(Namespace::has_settled) {
                return;
            }
            for namespace in &mut self.namespaces {
                if namespace.needs_retry() && namespace.quiet_for() > QUIET / 2 {
                    run(self.kubectl, &namespace.name, &Call::Retry(monotonic()));
                    namespace.retried_at = monotonic();
                }
            }
        }
    }

    /// Runs one call in each namespace, and returns which of them were accepted.
    fn play(&mut self, calls: &[&Call]) -> Vec<bool> {
        if matches!(calls[0], Call::Taint { .. } | Call::Uncordon(_)) {
            assert!(run(self.kubectl, "default", calls[0]), "{:?} has failed", calls[0]);
            self.settle();
            return vec![true; calls.len()];
        }
        // An infeasible resize fills its node for all histories, until the kubelet has refused it.
        let infeasible = Change::Resize(INFEASIBLE.into());
        let fills_node =
            |number: &usize| matches!(calls[*number], Call::Change { change, .. } if *change == infeasible);
        let (resizes, others): (Vec<_>, Vec<_>) = (0..calls.len()).partition(fills_node);
        let mut accepted = BTreeMap::new();
        for group in [resizes, others].iter().filter(|group| !group.is_empty()) {
            accepted.extend(threads::for_all(group, |number| {
                let Namespace { name, objects, .. } = &self.namespaces[*number];
                (*number, run(self.kubectl, name, &calls[*number].resolved(name, objects)))
            }));
            self.settle();
        }
        accepted.into_values().collect()
    }

    fn clean_up(mut self) {
        let mut arguments = vec!["delete", "namespace", "--wait=false"];
        arguments.extend(self.namespaces.iter().map(|namespace| namespace.name.as_str()));
        self.kubectl.run(&arguments, "").unwrap();
        self.settle();
        self.set_extended_resources(None);
        let patch = json!({ "spec": { "taints": null, "unschedulable": null } }).to_string();
        for node in NODES {
            self.kubectl.run(&["patch", "node", node, "--patch", &patch], "").unwrap();
        }
    }
}

/// Adds a real run to each history.
fn record(kubectl: &Kubectl, histories: &mut [History]) {
    let version = kubectl.json(&["version"]).unwrap();
    for histories in histories.chunk_by_mut(|one, other| generator::batch(one.seed) == generator::batch(other.seed)) {
        let mut batch = Batch::start(kubectl, histories.len());
        let mut runs = vec![Vec::new(); histories.len()];
        for step in 0..STEPS {
            let accepted = batch.play(&Vec::from_iter(histories.iter().map(|history| &history.calls[step])));
            for (number, run) in runs.iter_mut().enumerate() {
                run.push(snapshot::take(&batch.namespaces[number].objects, accepted[number]));
            }
            eprintln!("batch of seed {}: step {} of {STEPS}", histories[0].seed, step + 1);
        }
        batch.clean_up();
        for (history, run) in histories.iter_mut().zip(runs) {
            version.text("serverVersion.gitVersion").clone_into(&mut history.release);
            history.runs.push(run);
        }
    }
}

fn run_against_served(kubeconfig: &Path, call: &Call) -> bool {
    let text = std::fs::read_to_string(kubeconfig).unwrap();
    let context = text.lines().find_map(|line| line.strip_prefix("current-context: ")).unwrap();
    run(&Kubectl::new(kubeconfig, context.trim_matches('"')).unwrap(), "default", call)
}

fn save(histories: &[History], file: &Path) {
    let mut packed = GzEncoder::new(std::fs::File::create(file).unwrap(), flate2::Compression::best());
    for history in histories {
        writeln!(packed, "{}", json!(history)).unwrap();
    }
    packed.finish().unwrap();
}

#[test]
#[ignore = "real-histories: needs .ci/cluster"]
fn drawn_histories_agree_with_a_real_cluster_or_have_a_named_difference() {
    let (kubectl, folder) = crate::real_pods::recorder::real_cluster();
    let mut histories = Vec::from_iter(crate::runs::seeds(25).into_iter().map(generator::draw));
    record(&kubectl, &mut histories);
    save(&histories, &folder.join("generated.jsonl.gz"));
    let accepted = super::accepted();
    let needs_to_agree = |history: &History| !accepted.contains_key(&history.seed.to_string());

    // A second run can only remove differences, so a history that agrees needs none.
    let mut results = compare(&Vec::from_iter(&histories), Some(run_against_served)).into_iter();
    let differs = |history: &mut History| results.next().unwrap().is_err() && needs_to_agree(history);
    let mut differing = Vec::from_iter(histories.extract_if(.., differs));
    record(&kubectl, &mut differing);
    let results = compare(&Vec::from_iter(&differing), Some(run_against_served));

    histories.extend(differing);
    histories.sort_by_key(|history| history.seed);
    save(&histories, &folder.join("generated.jsonl.gz"));
    let wrong = String::from_iter(results.into_iter().filter_map(Result::err));
    assert!(wrong.is_empty(), "{wrong}Mend each of these, or give its reason in {}/accepted.txt", super::FOLDER);
}
