//! Lowers `behaviours`.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::{Duration, Name, SortedMap};
use clustersim_manifest::{Concern, InputError, suggestion};
use clustersim_objects::image_reference::is_named;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Key, Object, Pod, Quantity, Reference};
use clustersim_protocol::wire::usage::{Level, Usage};
use clustersim_simulator::engine::plan;
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::script::{PlainCommand, Script};
use clustersim_simulator::models::workload::{JOB_RUNS_FOR, TERMINATED};

use super::references::of_one;
use super::warnings::doubts::containers;
use super::{Lowering, at};
use crate::file;
use crate::units::Amount;

/// The number of requests that wait unless the scenario says it: Linux's `net.core.somaxconn`, the
/// longest queue of connections that a program has not accepted yet.
const QUEUE: u32 = 4096;

/// Turns a quantity into the units in which the usage of its resource is counted.
pub type Count = fn(Quantity) -> i64;

impl Lowering<'_> {
    /// The keys of the result are those of [`plan::Plan::behaviours`]. `gates` receives the delays
    /// of readiness gates under the same keys.
    pub fn behaviours(
        &mut self,
        scenario: &file::Scenario,
        gates: &mut SortedMap<Name, Option<Duration>>,
    ) -> BTreeMap<Name, plan::Behaviour> {
        let mut behaviours = BTreeMap::new();
        for (name, behaviour) in &scenario.behaviours {
            let path = at("behaviours", name);
            let parts = self.parts_of_gang(name);
            for part in parts.iter().filter(|it| it.name() == name || !scenario.behaviours.contains_key(it.name())) {
                behaviours.insert(of_one(part), self.of_workload(part.name(), behaviour, &path));
                if !self.errors.is_empty() {
                    break;
                }
            }
            if !parts.is_empty() {
                continue;
            }
            let key = self.behaviour_key(name, &path);
            for image in behaviour.images.keys() {
                self.check_image_of_behaviour(image, &scenario.steps, &at(&at(&path, "images"), image));
            }
            let lowered = self.of_workload(name, behaviour, &path);
            gates.extend(key.clone().zip(behaviour.readiness_gates).map(|(key, written)| match written {
                file::Gates::Never => (key, None),
                file::Gates::After(delay) => (key, Some(delay.0)),
            }));
            if let Some(key) = key
                && behaviours.insert(key, lowered).is_some()
            {
                self.error(&path, "another entry is about the same workload".to_owned(), |error| error);
            }
        }
        self.annotated(&mut behaviours);
        behaviours
    }

    /// Adds the behaviours in the annotations of pods and templates. They take precedence.
    fn annotated(&mut self, behaviours: &mut BTreeMap<Name, plan::Behaviour>) {
        let of_object = |(key, object): (&Key, &Arc<Object>)| {
            let annotations = object.workload().map_or(&object.meta().annotations, |it| &it.template.meta.annotations);
            Some((key.clone(), annotations.get(Pod::BEHAVIOUR).filter(|_| object.pod_spec().is_some())?.clone()))
        };
        for (key, text) in self.objects.iter().filter_map(of_object).collect::<Vec<_>>() {
            match crate::served::behaviour(&text) {
                Ok(behaviour) => _ = behaviours.insert(of_one(&key), completed(behaviour, &key)),
                Err(why) => {
                    let (file, place) = self.places.get(&key).cloned().unwrap_or_default();
                    let message = format!("the annotation {} of {}: {why}", Pod::BEHAVIOUR, Reference::to(&key));
                    self.errors.push(InputError::new(&file, place, "", message));
                }
            }
        }
    }

    /// The behaviour of the workload with this name.
    pub(super) fn of_workload(&mut self, name: &str, behaviour: &file::Behaviour, path: &str) -> plan::Behaviour {
        let mut lowered = self.behaviour(&behaviour.common(), path, &plan::Behaviour::default(), false);
        let (known, account) = (self.containers_of(name), self.account_of(name));
        lowered.api = self.api_use(&behaviour.common(), None, &account, path);
        lowered.containers = self.containers(&known, behaviour, &at(path, "containers"), &lowered);
        for (container, written) in &behaviour.containers {
            let api = self.api_use(written, lowered.api.as_ref(), &account, &at(&at(path, "containers"), container));
            lowered.containers.entry(Name::new(container)).and_modify(|own| own.api = api);
        }
        for (image, written) in &behaviour.images {
            let path = at(&at(path, "images"), image);
            // The containers of a workload that a client creates are not known.
            let serving = known.iter().filter(|(_, is_initial)| !**is_initial).map(|(name, _)| name.as_str());
            for (nth, container) in serving.chain(known.is_empty().then_some("*")).enumerate() {
                // The first container reports the errors.
                let errors = (nth > 0).then(|| std::mem::take(&mut self.errors));
                let mut own = self.behaviour(written, &path, lowered.of_container(container), false);
                own.api = self.api_use(written, lowered.of_container(container).api.as_ref(), &account, &path);
                self.errors = errors.unwrap_or_else(|| std::mem::take(&mut self.errors));
                if written.serving.is_some() || has_one_server(&known) {
                    count_cpu_of_requests(&mut own);
                }
                lowered.containers.insert(format!("{container}@{image}").into(), own);
            }
        }
        if has_one_server(&known) {
            count_cpu_of_requests(&mut lowered);
        }
        lowered
    }

    /// Warns if no container gets an image that a behaviour names.
    fn check_image_of_behaviour(&mut self, image: &str, steps: &[file::Step], path: &str) {
        let specs = self.objects.values().filter_map(|object| object.pod_spec());
        let set = steps.iter().filter_map(|step| Some(step.set_image.as_ref()?.image.as_str()));
        let used: Vec<&str> = specs.flat_map(|spec| containers(spec)).map(|it| it.image.as_str()).chain(set).collect();
        if !self.is_served && !used.iter().any(|used| is_named(used, image)) {
            let message = format!("no manifest and no setImage has this image{}", suggestion(image, used));
            self.warn(Concern::Other, path, message);
        }
    }

    /// The objects that the name of a behaviour may stand for.
    pub(super) fn keys_of_behaviour(&self, name: &str) -> Vec<Key> {
        let (name, namespace) =
            Reference::parse(name).map_or((name, None), |reference| (reference.name, reference.namespace));
        match namespace {
            Some(_) => self.named(name, namespace, &super::workload::workloads_and_pods()),
            None => self.objects.keys().filter(|key| key.name() == name).cloned().collect(),
        }
    }

    /// For each container of a workload: whether it is an init container that runs to completion.
    fn containers_of(&self, name: &str) -> SortedMap<String, bool> {
        let mut known = SortedMap::new();
        for object in self.keys_of_behaviour(name).iter().filter_map(|key| self.objects.get(key)) {
            let Some(spec) = object.pod_spec() else { continue };
            known.extend(spec.containers.iter().map(|container| (container.name.to_string(), false)));
            let initial = spec.init_containers.iter();
            known.extend(initial.map(|container| (container.name.to_string(), !container.is_sidecar())));
        }
        known
    }

    /// The containers of a workload that have entries of their own. `workload` has the values of
    /// fields that are not given.
    fn containers(
        &mut self,
        known: &SortedMap<String, bool>,
        written: &file::Behaviour,
        path: &str,
        workload: &plan::Behaviour,
    ) -> BTreeMap<Name, plan::Behaviour> {
        let mut lowered = BTreeMap::new();
        for (container, behaviour) in &written.containers {
            let path = at(path, container);
            if !known.contains_key(container) && !known.is_empty() {
                self.unknown("container", container, &path, &known.keys().cloned().collect::<Vec<_>>());
            }
            let mut default = workload.clone();
            let is_init = known.get(container) == Some(&true);
            if is_init {
                default =
                    plan::Behaviour { exits_after: None, exit_code: None, failures: None, needs: None, ..default };
            }
            let mut own = self.behaviour(behaviour, &path, &default, is_init);
            if behaviour.serving.is_some() || has_one_server(known) {
                count_cpu_of_requests(&mut own);
            }
            lowered.insert(Name::new(container), own);
        }
        lowered
    }

    fn behaviour(
        &mut self,
        written: &file::ContainerBehaviour,
        path: &str,
        default: &plan::Behaviour,
        is_init: bool,
    ) -> plan::Behaviour {
        let mut distribution = |written: &Option<file::Distribution>, field: &str| {
            written.as_ref().map(|written| self.distribution(written, &at(path, field)))
        };
        let ready_after = distribution(&written.ready_after, "readyAfter");
        let exits_after = distribution(&written.exits_after, "exitsAfter");
        let stops_after = distribution(&written.stops_after, "stopsAfter");
        let service_time = distribution(&written.service_time, "serviceTime");
        let failures = written.failures.as_ref().map(|failures| {
            let mtbf = self.more_than_zero(failures.mtbf.0, &at(&at(path, "failures"), "mtbf"));
            plan::Failures { mtbf, exit_code: failures.exit_code }
        });
        let serving = written.serving.as_ref().map(|serving| self.serving(serving, &at(path, "serving")));
        let calls = written.calls.as_ref().map(|calls| {
            calls.iter().enumerate().map(|(index, call)| self.call(call, &format!("{path}.calls[{index}]"))).collect()
        });
        let needs = written.needs.as_ref().map(|needs| {
            let lower = |(index, need)| self.need(need, is_init, &format!("{path}.needs[{index}]"));
            needs.iter().enumerate().map(lower).collect()
        });
        let mut usage = |written: &Option<file::Usage>, field: &str, count: Count| {
            written.as_ref().map(|written| self.usage(written, &at(path, field), count))
        };
        let cpu = usage(&written.cpu, "cpu", Quantity::nano_value);
        let memory = usage(&written.memory, "memory", Quantity::value);
        let storage = usage(&written.storage, "storage", Quantity::value);
        let inodes = usage(&written.inodes, "inodes", Quantity::value);
        let pids = usage(&written.pids, "pids", Quantity::value);
        let ready_between = match (&written.ready_after, &written.ready_estimate) {
            (None, _) => default.ready_between,
            (Some(file::Distribution::Constant(given)), Some(estimate)) if *given == estimate.constant => {
                Some([estimate.low.0, estimate.high.0])
            }
            (Some(_), _) => None,
        };
        plan::Behaviour {
            ready_after: ready_after.unwrap_or_else(|| default.ready_after.clone()),
            ready_between,
            alive_after: written.alive_after.map(|span| span.0).or(default.alive_after),
            exits_after: exits_after.or_else(|| default.exits_after.clone()),
            is_end_assumed: false,
            exit_code: written.exit_code.or(default.exit_code),
            failures: failures.or_else(|| default.failures.clone()),
            stops_after: stops_after.or_else(|| default.stops_after.clone()),
            closes_after: written.closes_after.map(|span| span.0).or(default.closes_after),
            stop_code: default.stop_code,
            service_time: service_time.unwrap_or_else(|| default.service_time.clone()),
            serving: serving.or(default.serving),
            error_rate: written.error_rate.map_or(default.error_rate, |rate| rate.0),
            calls: calls.or_else(|| default.calls.clone()),
            needs: needs.or_else(|| default.needs.clone()),
            api: None,
            usage: Usage {
                cpu: cpu.or_else(|| default.usage.cpu.clone()),
                memory: memory.or_else(|| default.usage.memory.clone()),
                storage: storage.or_else(|| default.usage.storage.clone()),
                inodes: inodes.or_else(|| default.usage.inodes.clone()),
                pids: pids.or_else(|| default.usage.pids.clone()),
            },
            containers: BTreeMap::new(),
        }
    }

    fn serving(&mut self, written: &file::Serving, path: &str) -> plan::Serving {
        let share = written.cpu_share.map_or(1000, |share| share.0);
        if share > 1000 {
            let message = "a request uses at most one core".to_owned();
            self.error(&at(path, "cpuShare"), message, |error| error.expecting("0% to 100%"));
        }
        // The schema limits both numbers.
        let requests = |count: Option<u64>, default: u32| count.map_or(default, |count| count as u32);
        plan::Serving {
            concurrency: requests(written.concurrency, u32::MAX),
            queue: requests(written.queue, QUEUE),
            cpu_share_milli: share,
            queues_probes: written.probes != Some(file::Probes::Separate),
        }
    }

    /// `path` is the field that contains the usage.
    pub fn usage(&mut self, written: &file::Usage, path: &str, count: Count) -> Level {
        let amount = |amount: Amount| count(amount.0).unsigned_abs();
        match written {
            file::Usage::Constant(value) => Level::Constant(amount(*value)),
            file::Usage::Curve(points) => {
                let path = at(path, "curve");
                if points.is_empty() {
                    self.error(&path, "the list is empty".to_owned(), |error| {
                        error.expecting(r#"points such as { "at": "5m", "value": "500m" }"#)
                    });
                }
                let early = (1..points.len()).find(|next| points[*next].at.0 <= points[*next - 1].at.0);
                if let Some(index) = early {
                    let message = "this point is not later than the one before it".to_owned();
                    self.error(&format!("{path}[{index}].at"), message, |error| {
                        error.expecting("points in ascending order of time")
                    });
                }
                Level::Curve(points.iter().map(|point| (point.at.0, amount(point.value))).collect())
            }
            file::Usage::PerRequest(usage) => {
                Level::PerRequest { idle: usage.idle.map_or(0, amount), each: amount(usage.each) }
            }
            file::Usage::Leak(leak) => {
                let per = self.more_than_zero(leak.per.0, &at(&at(path, "leak"), "per"));
                Level::Leak { from: leak.from.map_or(0, amount), growth: amount(leak.growth), per }
            }
        }
    }

    pub(super) fn more_than_zero(&mut self, span: Duration, path: &str) -> Duration {
        if span == Duration::ZERO {
            self.error(path, "the time is zero".to_owned(), |error| error.expecting("more than 0s"));
        }
        span
    }

    /// Completes the behaviours of Jobs. Without an entry or a plain command, their containers
    /// succeed after a while. Otherwise such Jobs would never end.
    pub fn jobs(&mut self, behaviours: &mut BTreeMap<Name, plan::Behaviour>) {
        let jobs = self.objects.keys().filter(|key| key.kind().is_finite());
        let is_imported =
            |key: &clustersim_objects::Key| key.kind() == clustersim_objects::Kind::Job && self.is_imported(key);
        let (mut without, mut endless) = (Vec::new(), Vec::new());
        for key in jobs {
            let (name, in_namespace, is_imported) = (Name::new(key.name()), of_one(key), is_imported(key));
            let is_simulated = |commands| {
                PlainCommand::read(&commands).is_some() || !self.has_dump && Script::read(&commands).is_known()
            };
            let is_plain = self.objects[key].pod_spec().is_some_and(|spec| {
                spec.containers.iter().all(|it| spec.commands(it, Instance::Example).is_some_and(is_simulated))
            });
            // An imported Job without an entry has finished. One with an entry runs on.
            if is_imported && !behaviours.contains_key(&in_namespace) {
                continue;
            }
            let is_shared = !behaviours.contains_key(&in_namespace) && behaviours.contains_key(&name);
            let key = if is_shared { name.clone() } else { in_namespace };
            let behaviour = behaviours.entry(key).or_insert_with(|| {
                without.extend((!is_plain).then(|| name.clone()));
                let exits_after = Some(Distribution::Constant(JOB_RUNS_FOR));
                plan::Behaviour { exits_after, is_end_assumed: true, ..plan::Behaviour::default() }
            });
            behaviour.stop_code = TERMINATED;
            behaviour.containers.values_mut().for_each(|container| container.stop_code = TERMINATED);
            let all = behaviour.containers.values().chain([&*behaviour]);
            if !is_imported
                && !is_plain
                && all.into_iter().all(|one| one.exits_after.is_none() && one.failures.is_none())
            {
                endless.push(name);
            }
        }
        let seconds = JOB_RUNS_FOR.as_secs();
        if let Some(whose) = quoted(&without) {
            let message = format!("no behaviour is given for {whose}: each container runs for {seconds}s and succeeds");
            self.warn(Concern::Other, "behaviours", message);
        }
        if let Some(whose) = quoted(&endless) {
            let message = format!("no \"exitsAfter\" is given for {whose}: its containers never exit");
            self.warn(Concern::Other, "behaviours", message);
        }
    }
}

/// Lets the containers of a Job end, although a behaviour that is given beside the scenario's own
/// does not say when.
pub(super) fn completed(mut behaviour: plan::Behaviour, workload: &Key) -> plan::Behaviour {
    if workload.kind().is_finite() {
        behaviour.stop_code = TERMINATED;
        behaviour.is_end_assumed = behaviour.exits_after.is_none();
        behaviour.exits_after.get_or_insert(Distribution::Constant(JOB_RUNS_FOR));
    }
    behaviour
}

/// Whether only one container of a workload can be the one that answers requests.
fn has_one_server(containers: &SortedMap<String, bool>) -> bool {
    containers.values().filter(|is_initial| !**is_initial).count() <= 1
}

/// If the scenario does not say how much CPU a server uses, it uses what its requests need.
fn count_cpu_of_requests(behaviour: &mut plan::Behaviour) {
    if let (Some(serving), None) = (behaviour.serving, &behaviour.usage.cpu) {
        // In billionths of a core: a request per second that takes a second uses a whole one.
        let each = behaviour.service_time.mean().scale(serving.cpu_share_milli, 1000).nanos();
        behaviour.usage.cpu = Some(Level::PerRequest { idle: 0, each });
    }
}

/// The first of several names and the number of the others; `None` if there is none.
fn quoted(names: &[Name]) -> Option<String> {
    match names {
        [] => None,
        [name] => Some(format!("\"{name}\"")),
        [name, ..] => Some(format!("\"{name}\" and {} more", names.len() - 1)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::TERMINATED;
    use crate::{Source, load};

    #[test]
    fn a_job_without_a_behaviour_ends_after_a_while_and_a_warning_says_so() {
        let job = json!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "import" },
            "spec": { "template": { "spec": {
                "restartPolicy": "Never", "containers": [{ "name": "main", "image": "import:1" }]
            } } }
        });
        let scenario = json!({
            "version": 1, "name": "jobs", "duration": "1m", "cluster": { "nodes": [{ "count": 1 }] },
            "workload": [{ "manifest": job }]
        });
        let source = Source { file: "jobs.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None };
        let loaded = load(&source, &[]).unwrap_or_else(|errors| panic!("{errors:?}"));
        let behaviour = &loaded.plan.behaviours["default/import"];
        assert_eq!((behaviour.exits_after.is_some(), behaviour.stop_code), (true, TERMINATED));
        let warnings: Vec<&str> = loaded.warnings.iter().map(|warning| warning.message.as_str()).collect();
        assert_eq!(warnings, ["no behaviour is given for \"import\": each container runs for 10s and succeeds"]);
    }
}
