//! The behaviour of a workload's containers: when they become ready, when and how they end, how
//! long a request takes, and what they use. A container's plain command ([`Script`]) decides what
//! its behaviour leaves open.
//!
//! Random draws are keyed by namespace, workload, the pod's number within the workload, container
//! and attempt. They never depend on a generated pod name, so two runs with different policies or
//! settings get the *same* pods.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Map, Name, Set, SortedMap, Stream};
use clustersim_controllers::autoscaler::metrics::{GivenUsage, WorkloadUsage};
use clustersim_objects::pod::Commands;
use clustersim_objects::{Container, Edition, PodSpec, Shared};
use clustersim_protocol::wire::container::{PodIdentity, entry_name, names};
use clustersim_protocol::wire::usage::{Resource, Usage};

use super::container_engine::{Answering, Program};
use super::distribution::Distribution;
use super::images::Defect;
use super::presets;
use super::script::{Duty, PlainCommand, Script};
use super::server::{Capacity, Serving};
use crate::engine::plan::{ApiUse, Call, Containers, Need};

/// How long the containers of a Job run if the scenario doesn't say it. A round figure.
pub const JOB_RUNS_FOR: Duration = Duration::from_secs(10);

/// The exit code of a program that doesn't handle SIGTERM: 128 + 15. Servers end with 0, but the
/// program of a Job has not done its work when it is stopped.
pub const TERMINATED: i32 = 143;

/// How the containers of a workload behave.
#[derive(Clone, Debug, PartialEq)]
pub struct Behaviour {
    /// From the start of the process until it serves requests and its probes succeed.
    pub ready_after: Distribution,
    /// Set if `ready_after` is only estimated from a dump: the least and the most that it can be.
    pub ready_between: Option<[Duration; 2]>,
    /// Liveness and startup probes succeed after this time, even if the process is not ready.
    pub alive_after: Option<Duration>,
    /// From the start of the process until it ends by itself with `exit_code`. `None`: as its
    /// plain command says, or never.
    pub exits_after: Option<Distribution>,
    /// `exits_after` is only an assumption, which a plain command replaces.
    pub is_end_assumed: bool,
    /// `None`: as its plain command says, or 0.
    pub exit_code: Option<i32>,
    /// Random failures, in addition to `exits_after`.
    pub failures: Option<Failures>,
    /// From SIGTERM until the process ends. `None`: as its plain command says, or about 50 ms.
    pub stops_after: Option<Distribution>,
    /// From SIGTERM until the process refuses new connections. `None`: when it ends.
    pub closes_after: Option<Duration>,
    /// The exit code of a process that was stopped with SIGTERM.
    pub stop_code: i32,
    /// The time to answer a request.
    pub service_time: Distribution,
    /// How many requests a container can answer. `None`: any number, each in its service time.
    pub serving: Option<Serving>,
    /// The probability that a request is answered with an error, from 0 to 1.
    pub error_rate: f64,
    /// The calls for each request, in order. `None` in the behaviour of a fault or an annotation:
    /// those of the workload.
    pub calls: Option<Arc<[Arc<Call>]>>,
    /// What its probes and its process ask for. `None` has the same meaning as for `calls`.
    pub needs: Option<Arc<[Need]>>,
    /// Its requests to the API, and its Lease. `None` has the same meaning as for `calls`.
    pub api: Option<Arc<ApiUse>>,
    /// What each container uses.
    pub usage: Usage,
    /// The behaviour of single containers, by [`entry_name`]. The others behave as described above.
    pub containers: BTreeMap<Name, Behaviour>,
}

/// The behaviour of a workload. One with its namespace comes before one with only its name.
pub fn behaviour_of<'b>(all: &'b BTreeMap<Name, Behaviour>, namespace: &str, name: &str) -> Option<&'b Behaviour> {
    all.get(format!("{namespace}/{name}").as_str()).or_else(|| all.get(name))
}

impl Behaviour {
    /// Whether it says how the container answers requests. A plain command then only stands in for
    /// a server.
    pub fn describes_server(&self) -> bool {
        let has_start_up = self.ready_between.is_none() && self.ready_after.mean() > Duration::ZERO;
        has_start_up || self.service_time != presets::service_time() || self.serving.is_some() || self.has_calls()
    }

    /// How long an idle container takes to answer a probe. `None` if it answers probes apart from
    /// its requests.
    pub fn probe_time(&self) -> Option<Duration> {
        self.serving.is_none_or(|serving| serving.queues_probes).then(|| self.service_time.mean())
    }

    /// Whether a container may use this resource.
    pub fn uses(&self, resource: Resource) -> bool {
        self.usage.of(resource).is_some() || self.containers.values().any(|container| container.uses(resource))
    }

    /// What its containers use, in the form in which autoscalers read it.
    pub fn usages(&self) -> WorkloadUsage {
        let containers = self.containers.iter().map(|(name, own)| (name.clone(), own.usage.clone())).collect();
        WorkloadUsage { default: self.usage.clone(), containers }
    }

    /// The name under which `containers` would describe a container with this image.
    pub fn entry<'a>(&'a self, container: &'a Name, image: &str) -> &'a Name {
        entry_name(self.containers.keys(), container, image)
    }

    /// The behaviour of the container with this [`Behaviour::entry`].
    pub fn of_container(&self, entry: &str) -> &Behaviour {
        self.containers.get(entry).unwrap_or(self)
    }

    /// Whether it leaves a container to its image. With a described behaviour, a well-known image
    /// may only stand in for other software.
    pub fn believes(&self, container: &Name, image: &str) -> bool {
        let own = self.of_container(self.entry(container, image));
        own.is_end_assumed || *own == Behaviour::default()
    }

    /// Whether this behaviour takes the place of a container's command: if it says when the
    /// container ends, or if it describes a bare image that has no command.
    pub fn replaces(&self, entry: &str, init: bool, commands: &Commands) -> bool {
        let Some(own) = self.containers.get(entry).or((!init).then_some(self)) else { return false };
        let is_placeholder = (commands.main.as_ref().is_some_and(Vec::is_empty)
            || commands.main.iter().flatten().any(|word| word == clustersim_objects::images::STAND_IN))
            && *own != Behaviour::default();
        !own.is_end_assumed && (own.exits_after.is_some() || is_placeholder)
    }

    /// Whether this behaviour decides the time or the code of a container's exit.
    pub fn overrules(&self, container: &Container, duty: Duty, commands: &Commands) -> bool {
        let entry = self.entry(&container.name, &container.image);
        self.replaces(entry, duty == Duty::Prepares, commands) || self.of_container(entry).exit_code.is_some()
    }
}

/// Failures at a constant rate. The time until the next one is exponentially distributed.
#[derive(Clone, Debug, PartialEq)]
pub struct Failures {
    /// The mean time from the start of a process until it fails.
    pub mtbf: Duration,
    pub exit_code: i32,
}

/// A container within its pod.
#[derive(Clone, Copy, Debug)]
pub struct Role<'a> {
    /// Its number. Init containers come first.
    pub index: u16,
    pub name: &'a str,
    /// Whether it is an init container that runs to completion instead of serving.
    pub init: bool,
    pub script: Option<&'a Script>,
}

impl Default for Behaviour {
    fn default() -> Behaviour {
        Behaviour {
            ready_after: Distribution::Constant(Duration::ZERO),
            ready_between: None,
            alive_after: None,
            exits_after: None,
            is_end_assumed: false,
            exit_code: None,
            failures: None,
            stops_after: None,
            closes_after: None,
            stop_code: 0,
            service_time: presets::service_time(),
            serving: None,
            error_rate: 0.0,
            calls: None,
            needs: None,
            api: None,
            usage: Usage::default(),
            containers: BTreeMap::new(),
        }
    }
}

impl Behaviour {
    /// Whether the capacity of any container is limited.
    pub fn has_limits(&self) -> bool {
        self.serving.is_some() || self.containers.values().any(|container| container.serving.is_some())
    }

    /// Whether any container sends requests to the API, or holds a Lease.
    pub fn uses_api(&self) -> bool {
        self.api.is_some() || self.containers.values().any(Behaviour::uses_api)
    }

    /// Whether any container has calls, needs or errors of its own.
    pub fn has_calls(&self) -> bool {
        self.calls.is_some()
            || self.needs.is_some()
            || self.error_rate > 0.0
            || self.containers.values().any(Behaviour::has_calls)
    }

    /// Whether this container of the workload answers requests. If only single containers have a
    /// capacity, the others don't. Otherwise, the same holds for calls and errors. `None` if all
    /// containers are alike in that.
    fn answers(&self, container: &str) -> Option<bool> {
        let is_same = |entry: &str| entry.split('@').next() == container.split('@').next() || entry.starts_with('*');
        let decides = |has: fn(&Behaviour) -> bool| {
            let mut entries = self.containers.iter().filter(|(_, own)| !has(self) && has(own)).peekable();
            entries.peek().is_some().then(|| entries.any(|(entry, _)| is_same(entry)))
        };
        let works = |it: &Behaviour| it.calls.is_some() || it.error_rate > 0.0;
        decides(|it| it.serving.is_some()).or_else(|| decides(works))
    }
}

/// The behaviour of one run of a container. All draws are made when it starts.
#[derive(Clone, Debug)]
pub struct Life {
    pub ready_after: Duration,
    pub alive_after: Option<Duration>,
    /// When the process ends by itself, and its exit code.
    pub exits_after: Option<(Duration, i32)>,
    pub stops_after: Duration,
    pub closes_after: Option<Duration>,
    pub stop_code: i32,
    /// The scenario gives `stops_after`, so the command does not decide it.
    pub is_stop_described: bool,
}

impl Life {
    /// The life of the same container if its program has this defect. It has no start-up to finish.
    pub fn with_defect(self, defect: Defect) -> Life {
        let exits_after = (defect == Defect::Crashes).then_some((Duration::from_secs(1), 1));
        Life { ready_after: Duration::ZERO, alive_after: Some(Duration::ZERO), exits_after, ..self }
    }
}

/// The behaviours of a run's workloads, and the numbers of their pods.
#[derive(Clone)]
pub struct Workloads {
    seed: Seed,
    /// By the name of the workload, in all namespaces.
    behaviours: BTreeMap<Name, Behaviour>,
    /// By namespace and name. These take precedence.
    in_namespace: SortedMap<Name, BTreeMap<Name, Behaviour>>,
    default: Behaviour,
    /// The pods that are meant to end, and that outside clients have created.
    of_jobs: Set<PodIdentity>,
    /// The behaviours in the annotations of such clients' pods.
    annotated: Map<PodIdentity, Arc<Behaviour>>,
    /// The behaviours that faults give, by their numbers. They take precedence, the last one first.
    changed: SortedMap<u32, (Containers, Arc<Behaviour>)>,
    /// The pods that fail their readiness probes, by the number of a fault. Without a list: all.
    pub unready: SortedMap<u32, (Containers, Option<Vec<Name>>, Cause)>,
    /// Autoscalers read the usage of `annotated` and `changed` here.
    pub given_usage: GivenUsage,
    numbers: Map<(Name, Name), Numbers>,
    scripts: Map<Commands, Arc<Script>>,
    /// By template, container, and whether its image is [believed](Workloads::believes).
    pub(super) default_servers: Map<(Shared<PodSpec>, Name, bool), Program>,
    /// The ports on which the pods of a dump pass their probes, with namespace and workload.
    pub(super) open_ports: Set<(Name, Name, u16)>,
    /// Pods listen on every port, whatever they run or declare.
    pub(crate) has_open_ports: bool,
    /// The images that run in a dump. That outweighs what is known about their names.
    pub(crate) images_of_dump: Set<Name>,
    /// Whether the capacity of any container is limited.
    has_limits: bool,
    /// Whether any container has, or will have, calls, needs or errors of its own.
    pub(crate) has_calls: bool,
    uses_api: bool,
    /// The facts of the faults in `changed`, by their numbers.
    pub change_causes: Map<u32, Cause>,
}

/// What only the object of a pod says about its containers.
#[derive(Clone, Debug, Default)]
pub struct Introduction {
    /// It belongs to a Job, or is a hook of Helm.
    pub is_meant_to_end: bool,
    pub behaviour: Option<Arc<Behaviour>>,
    pub edition: Edition,
}

/// The numbers of a workload's pods. A pod without a controller is a workload of its own, so the
/// first pod needs no table.
#[derive(Clone)]
struct Numbers {
    first: Name,
    others: Map<Name, u64>,
}

impl Workloads {
    /// `behaviours` is keyed by `NAME` or `NAMESPACE/NAME`. Workloads that are not listed use
    /// `Behaviour::default()`.
    pub fn new(seed: Seed, mut behaviours: BTreeMap<Name, Behaviour>) -> Workloads {
        let has_limits = behaviours.values().any(Behaviour::has_limits);
        let has_calls = behaviours.values().any(Behaviour::has_calls);
        let uses_api = behaviours.values().any(Behaviour::uses_api);
        let mut in_namespace: SortedMap<Name, BTreeMap<Name, Behaviour>> = SortedMap::new();
        behaviours.retain(|key, behaviour| match key.split_once('/') {
            None => true,
            Some((namespace, name)) => {
                in_namespace.entry(Name::new(namespace)).or_default().insert(Name::new(name), behaviour.clone());
                false
            }
        });
        let default = Behaviour::default();
        Workloads {
            seed,
            behaviours,
            in_namespace,
            default,
            of_jobs: Set::default(),
            annotated: Map::default(),
            changed: SortedMap::new(),
            unready: SortedMap::new(),
            given_usage: GivenUsage::default(),
            numbers: Map::default(),
            scripts: Map::default(),
            default_servers: Map::default(),
            open_ports: Set::default(),
            has_open_ports: false,
            images_of_dump: Set::default(),
            has_limits,
            has_calls,
            uses_api,
            change_causes: Map::default(),
        }
    }

    /// Takes note of a pod in a served run. The containers of one that is meant to end succeed
    /// after [`JOB_RUNS_FOR`], unless they have another end, or belong to a Job of the plan.
    pub fn introduce(&mut self, pod: &PodIdentity, Introduction { is_meant_to_end, behaviour, edition }: Introduction) {
        self.of_jobs.remove(pod);
        let planned = self.planned(pod);
        let is_complete = match edition {
            Edition::First => !std::ptr::eq(planned, &self.default),
            Edition::Second | Edition::Third | Edition::Fourth => planned.stop_code == TERMINATED,
        };
        if is_meant_to_end && !is_complete {
            self.of_jobs.insert(pod.clone());
        }
        if self.annotated.remove(pod).is_some() || behaviour.is_some() {
            let key = format!("{}/{}/{}", pod.namespace, pod.workload, pod.pod);
            self.given_usage.set(key, behaviour.as_deref().map(Behaviour::usages));
            self.has_limits |= behaviour.as_deref().is_some_and(Behaviour::has_limits);
            self.has_calls |= behaviour.as_deref().is_some_and(Behaviour::has_calls);
            self.uses_api |= behaviour.as_deref().is_some_and(Behaviour::uses_api);
            self.annotated.extend(behaviour.map(|behaviour| (pod.clone(), behaviour)));
        }
    }

    /// Lets a fault replace the behaviour of a workload, or ends that.
    pub fn change(&mut self, fault: u32, on: &Containers, behaviour: Option<Arc<Behaviour>>) {
        self.has_limits |= behaviour.as_deref().is_some_and(Behaviour::has_limits);
        self.has_calls |= behaviour.as_deref().is_some_and(Behaviour::has_calls);
        self.uses_api |= behaviour.as_deref().is_some_and(Behaviour::uses_api);
        self.changed.remove(&fault);
        self.changed.extend(behaviour.map(|behaviour| (fault, (on.clone(), behaviour))));
        let last = self.changed.values().rev().find(|(other, _)| other == on);
        self.given_usage.set(format!("{}/{}", on.namespace, on.workload), last.map(|(_, it)| it.usages()));
    }

    /// The behaviour of a pod: that of a fault, of its annotation, or of its workload.
    pub fn of(&self, pod: &PodIdentity) -> &Behaviour {
        let changed = self.changed.values().rev().find(|(on, _)| on.has(pod)).map(|(_, behaviour)| behaviour);
        let given = changed.or_else(|| if self.annotated.is_empty() { None } else { self.annotated.get(pod) });
        given.map_or_else(|| self.planned(pod), |given| &**given)
    }

    /// The behaviour of a pod's workload. The end that is assumed for a Job does not hold for
    /// another workload of the same name.
    fn planned(&self, pod: &PodIdentity) -> &Behaviour {
        let named = self.behaviour(&pod.namespace, &pod.workload);
        if named.is_end_assumed && pod.always_restarts { &self.default } else { named }
    }

    /// Whether a fault keeps this pod from passing its readiness probes and answering requests.
    pub fn is_unready(&self, pod: &PodIdentity) -> bool {
        self.unready_by(pod).is_some()
    }

    /// The first fault that does so.
    pub fn unready_by(&self, pod: &PodIdentity) -> Option<Cause> {
        self.unready.values().find_map(|(on, names, cause)| {
            (on.has(pod) && names.as_ref().is_none_or(|it| it.contains(&pod.pod))).then_some(*cause)
        })
    }

    /// The number of this pod within its workload, counted from 0. A pod gets its number on the
    /// first call, so call this for each pod in the order of creation. A pod without a number gets
    /// one when its sandbox is created.
    pub fn number(&mut self, identity: &PodIdentity) -> u64 {
        let workload = self.numbers.entry((identity.namespace.clone(), identity.workload.clone()));
        let pods = workload.or_insert_with(|| Numbers { first: identity.pod.clone(), others: Map::default() });
        if pods.first == identity.pod {
            return 0;
        }
        let next = pods.others.len() as u64 + 1;
        *pods.others.entry(identity.pod.clone()).or_insert(next)
    }

    /// The behaviour of a workload. The first of its [`names`] that has a behaviour counts.
    pub fn behaviour(&self, namespace: &str, workload: &str) -> &Behaviour {
        let here = self.in_namespace.get(namespace);
        let find = |name: &str| here.and_then(|here| here.get(name)).or_else(|| self.behaviours.get(name));
        names(workload).find_map(find).unwrap_or(&self.default)
    }

    /// Whether a dump shows that the pods of this workload answer a probe or a hook on this port.
    pub(super) fn is_open_in_dump(&self, pod: &PodIdentity, port: u16) -> bool {
        self.open_ports.contains(&(pod.namespace.clone(), pod.workload.clone(), port))
    }

    /// What a container of this pod uses.
    pub fn usage(&self, identity: &PodIdentity, container: &str) -> &Usage {
        &self.of(identity).of_container(container).usage
    }

    /// Whether the image of a container is taken to be the well-known one of its name.
    pub fn believes(&self, pod: &PodIdentity, container: &Name, image: &Name) -> bool {
        self.of(pod).believes(container, image) && !self.images_of_dump.contains(image)
    }

    /// What the commands of a container do, as far as its behaviour leaves that open.
    pub fn script(&mut self, identity: &PodIdentity, entry: &str, init: bool, mut commands: Commands) -> Arc<Script> {
        if self.of(identity).replaces(entry, init, &commands) {
            (commands.main, commands.surroundings) = (None, None);
        }
        // Surroundings differ from pod to pod, so only scripts that don't need them are kept.
        if commands.surroundings.is_some() && (!commands.shared.is_empty() || PlainCommand::read(&commands).is_none()) {
            return Arc::new(Script::read(&commands));
        }
        commands.surroundings = None;
        self.scripts.entry(commands).or_insert_with_key(|commands| Arc::new(Script::read(commands))).clone()
    }

    /// Draws the behaviour of one attempt of a container.
    pub fn life(&mut self, identity: &PodIdentity, container: Role<'_>, attempt: u32) -> Life {
        let number = self.number(identity);
        let name = format!(
            "behaviour {}/{} pod {number} container {} attempt {attempt}",
            identity.namespace, identity.workload, container.index
        );
        let mut stream = self.seed.stream(&name);
        let behaviour = self.of(identity);
        let own = behaviour.containers.get(container.name);
        let behaviour = own.unwrap_or(behaviour);
        // Make every draw even if it is not used, so that a change of one setting doesn't change
        // the draws for others.
        let ready_after = behaviour.ready_after.sample(&mut stream);
        let stops_after = behaviour.stops_after.as_ref().unwrap_or(&presets::container_stop()).sample(&mut stream);
        let exits_after =
            behaviour.exits_after.as_ref().map(|after| (after.sample(&mut stream), behaviour.exit_code.unwrap_or(0)));
        let (exits_after, stop_code) = match self.of_jobs.contains(identity) {
            true if container.init => (exits_after, TERMINATED),
            true => (exits_after.or(Some((JOB_RUNS_FOR, behaviour.exit_code.unwrap_or(0)))), TERMINATED),
            false => (exits_after, behaviour.stop_code),
        };
        let init_takes = container.init.then(|| presets::init_container_run().sample(&mut stream));
        let fails_after = behaviour.failures.as_ref().map(|failures| {
            let after = Distribution::Exponential { mean: failures.mtbf }.sample(&mut stream);
            (after, failures.exit_code)
        });
        // The behaviour of the workload describes its servers. An init container succeeds after a
        // while, unless it has an entry of its own.
        let applies = !container.init || own.is_some();
        let code = behaviour.exit_code.filter(|_| applies);
        let by_itself = match container.script.filter(|script| script.main.is_some()) {
            Some(script) => script.end.map(|end| (end.after, code.unwrap_or(end.code))),
            // A well-known server does not end because it belongs to a Job, or to an init
            // container.
            None if container.script.is_some_and(|script| script.listener.is_main) => None,
            None => exits_after.filter(|_| applies).or(init_takes.map(|takes| (takes, code.unwrap_or(0)))),
        };
        Life {
            ready_after: if container.init { Duration::ZERO } else { ready_after },
            alive_after: behaviour.alive_after.filter(|_| !container.init),
            exits_after: by_itself.into_iter().chain(fails_after.filter(|_| applies)).min(),
            stops_after,
            closes_after: behaviour.closes_after,
            stop_code,
            is_stop_described: behaviour.stops_after.is_some(),
        }
    }

    /// Draws how long a container of this pod takes to answer a request. Uses the caller's stream,
    /// because requests don't belong to a pod's own draws.
    pub fn service_time(&self, identity: &PodIdentity, container: &str, stream: &mut Stream) -> Duration {
        self.of(identity).of_container(container).service_time.sample(stream)
    }

    /// Whether this container of a pod answers requests.
    pub fn answers(&self, identity: &PodIdentity, container: &str) -> bool {
        // The behaviour of a fault keeps the calls, and so the container that makes them.
        let planned = || {
            let planned = self.has_calls.then(|| self.behaviour(&identity.namespace, &identity.workload));
            planned?.answers(container)
        };
        (!(self.has_limits || self.has_calls) || self.of(identity).answers(container).or_else(planned).unwrap_or(true))
            && !self.is_unready(identity)
    }

    /// Whether the capacity of any container is limited.
    pub fn has_limits(&self) -> bool {
        self.has_limits
    }

    pub fn has_calls(&self) -> bool {
        self.has_calls
    }

    /// Whether any container is, or was, a client of the API.
    pub fn uses_api(&self) -> bool {
        self.uses_api
    }

    pub fn api_use(&self, pod: &PodIdentity, container: &str) -> Option<&Arc<ApiUse>> {
        [self.of(pod), self.planned(pod)].into_iter().find_map(|it| it.of_container(container).api.as_ref())
    }

    /// The fault that has given a pod its behaviour, if one has.
    pub fn changed_by(&self, pod: &PodIdentity) -> Cause {
        let fault = self.changed.iter().rev().find(|(_, (on, _))| on.has(pod));
        fault.and_then(|(fault, _)| self.change_causes.get(fault)).copied().unwrap_or_default()
    }

    /// The fault that makes a container use other memory than the scenario has planned.
    pub fn memory_changed_by(&self, pod: &PodIdentity, container: &str) -> Cause {
        let planned = &self.planned(pod).of_container(container).usage;
        if self.usage(pod, container).memory == planned.memory { Cause::NONE } else { self.changed_by(pod) }
    }

    /// How much longer a container takes for a request than the scenario has planned.
    pub fn added_service_time(&self, pod: &PodIdentity, container: &str) -> Duration {
        let planned = self.planned(pod).of_container(container).service_time.mean();
        let current = self.of(pod).of_container(container).service_time.mean();
        current.saturating_sub(planned)
    }

    /// The calls of a container for each request, and the probability of an error of its own.
    pub fn work(&self, pod: &PodIdentity, container: &str) -> (Option<&Arc<[Arc<Call>]>>, f64) {
        let own = self.of(pod).of_container(container);
        let is_replaced = !(self.changed.is_empty() && self.annotated.is_empty());
        let planned = || is_replaced.then(|| self.planned(pod).of_container(container));
        (own.calls.as_ref().or_else(|| planned()?.calls.as_ref()), own.error_rate)
    }

    /// What a container needs. An init container needs only what its own entry says.
    pub fn needs(&self, pod: &PodIdentity, container: &str, init: bool) -> &[Need] {
        let behaviours = [self.of(pod), self.planned(pod)];
        let mut own = behaviours.into_iter().filter_map(|it| it.containers.get(container).or((!init).then_some(it)));
        own.find_map(|own| own.needs.as_deref()).unwrap_or_default()
    }

    /// How many requests a container can answer. `None`: any number.
    pub fn capacity(&self, answering: Answering<'_>) -> Option<Capacity> {
        let Answering { pod, container, cpu_milli } = answering;
        let serving = self.of(pod).of_container(container).serving?;
        Some(Capacity { serving, cpu_milli })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_jobs_of_a_cron_job_behave_like_it_unless_they_have_an_entry() {
        let exits_with = |exit_code: i32| Behaviour { exit_code: Some(exit_code), ..Behaviour::default() };
        let behaviours = BTreeMap::from([("report".into(), exits_with(1)), ("report-26297340".into(), exits_with(2))]);
        let workloads = Workloads::new(Seed(1), behaviours);
        let exit_code = |workload: &str| workloads.behaviour("default", workload).exit_code.unwrap_or(0);
        assert_eq!(["report-26297340", "report-26297400", "report-1"].map(exit_code), [2, 1, 0]);
    }

    #[test]
    fn a_behaviour_may_belong_to_one_namespace() {
        let exits_with = |exit_code: i32| Behaviour { exit_code: Some(exit_code), ..Behaviour::default() };
        let behaviours = BTreeMap::from([("web".into(), exits_with(1)), ("shop/web".into(), exits_with(2))]);
        let workloads = Workloads::new(Seed(1), behaviours);
        assert_eq!(
            ["default", "shop"].map(|namespace| workloads.behaviour(namespace, "web").exit_code),
            [1, 2].map(Some)
        );
    }

    fn identity(workload: &str, pod: &str) -> PodIdentity {
        PodIdentity {
            always_restarts: false,
            namespace: "default".into(),
            pod: pod.into(),
            workload: workload.into(),
            host_network: false,
            volumes: Default::default(),
        }
    }

    #[test]
    fn pods_behave_the_same_in_two_runs_whatever_their_names() {
        let behaviours = || {
            BTreeMap::from([(Name::new("web"), Behaviour { ready_after: presets::sandbox(), ..Behaviour::default() })])
        };
        let (mut one, mut other) = (Workloads::new(Seed(1), behaviours()), Workloads::new(Seed(1), behaviours()));
        let main = Role { index: 0, name: "main", init: false, script: None };
        let life = |workloads: &mut Workloads, pod: &str| workloads.life(&identity("web", pod), main, 0).ready_after;
        let first: Vec<_> = ["web-x", "web-y"].map(|pod| life(&mut one, pod)).into();
        let second: Vec<_> = ["web-q", "web-r"].map(|pod| life(&mut other, pod)).into();
        assert_eq!(first, second);
        assert_ne!(first[0], first[1]);
        assert_eq!(life(&mut one, "web-x"), first[0], "a pod keeps its number");
        assert_ne!(
            one.life(&identity("web", "web-x"), main, 1).ready_after,
            first[0],
            "each attempt has its own draws"
        );
    }

    #[test]
    fn a_container_with_an_entry_behaves_differently_from_the_others() {
        let ends = |seconds: u64| Some(Distribution::Constant(Duration::from_secs(seconds)));
        let setup = Behaviour { exit_code: Some(3), ..Behaviour::default() };
        let main = Behaviour {
            exits_after: ends(900),
            failures: Some(Failures { mtbf: Duration::from_secs(60), exit_code: 2 }),
            ..Behaviour::default()
        };
        let containers = BTreeMap::from([("setup".into(), setup), ("main".into(), main)]);
        let web = Behaviour { exits_after: ends(30), exit_code: Some(1), containers, ..Behaviour::default() };
        let mut workloads = Workloads::new(Seed(1), BTreeMap::from([("web".into(), web)]));
        let mut end = |name: &str, init: bool| {
            let role = Role { index: 0, name, init, script: None };
            workloads.life(&identity("web", "web-x"), role, 0).exits_after.expect("it ends")
        };
        assert_eq!(end("sidecar", false), (Duration::from_secs(30), 1));
        assert_eq!((end("migrate", true).1, end("setup", true).1), (0, 3));
        let (fails_after, code) = end("main", false);
        assert!(fails_after < Duration::from_secs(900) && code == 2, "{fails_after} {code}");
    }
}
