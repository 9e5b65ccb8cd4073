//! Finds why a pod that has a node is not ready, or keeps restarting.
//!
//! A ready pod counts as restarting after two restarts, if its previous run was shorter than ten
//! minutes or was OOMKilled, and its current run is at most about twice as long.

use clustersim_base::{Duration, Time};
use clustersim_manifest::nearest;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Container, ContainerState, ContainerStatus, Key, Object, Pod, Probe};
use clustersim_simulator::engine::plan::imported::ObjectName;
use clustersim_simulator::engine::plan::symptom::{
    FailedProbe, FailedPull, MissingConfig, ProbeError, ProbeRole, RegistryError, StartError, Symptom, Trouble,
};

use super::Dated;
use super::messages::Class;
use crate::state::ImportState;

/// A healthy pod may need this long for its images, and a container for its start.
const USUAL_START: Duration = Duration::from_secs(300);
/// A probe that has failed for this long, and on an undeclared port, is no longer just early.
const FIRST_PROBES: Duration = Duration::from_secs(30);
/// The kubelet forgets the crashes of a container that has run for this time.
const STABLE: Duration = Duration::from_secs(600);
/// The kubelet sends at least one of a pod's repeated Events in this time.
const EVENT_INTERVAL: Duration = Duration::from_secs(900);
/// Many programs need longer to start than a probe with at most this patience waits.
const IMPATIENT: Duration = Duration::from_secs(15);
/// The exit codes of a container that the kubelet has stopped: SIGKILL, SIGTERM, or a clean end.
const STOPPED: [i32; 3] = [137, 143, 0];

/// One container, with all that the dump says about it.
struct Case<'d> {
    state: &'d ImportState,
    pod: &'d Pod,
    spec: &'d Container,
    status: &'d ContainerStatus,
    messages: &'d [Dated<'d>],
}

/// The last end of a container.
struct Exit<'d> {
    code: i32,
    reason: &'d str,
    began: Option<Time>,
    ended: Time,
}

/// `None` for a healthy pod, and for one whose node explains all.
pub fn symptom(state: &ImportState, pod: &Pod, messages: &[Dated]) -> Option<Symptom> {
    if pod.is_ready() && pod.restarts() == 0 {
        return None;
    }
    state.objects.get(&Key::node(pod.node.as_ref()?))?.as_node().filter(|node| node.is_ready())?;
    let mut found = Vec::new();
    for status in pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses) {
        let Some(spec) = containers(pod).find(|spec| spec.name == status.name) else { continue };
        let case = Case { state, pod, spec, status, messages };
        let Some(trouble) = case.trouble() else { continue };
        let restarts = pod.is_ready().then_some(status.restart_count);
        found.push(Symptom { container: spec.name.to_string(), restarts, ..Symptom::new(&pod.key(), trouble) });
    }
    // A container that crashes explains the probes of its sidecars.
    let vagueness = |symptom: &Symptom| match &symptom.trouble {
        Trouble::Starting | Trouble::Unready => 2,
        Trouble::Probe(probe) => u8::from(probe.role == ProbeRole::Readiness),
        _ => 0,
    };
    let unexplained = || (!pod.is_ready()).then(|| Symptom::new(&pod.key(), by_age(state, pod)));
    found.into_iter().min_by_key(vagueness).or_else(unexplained)
}

fn containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    pod.spec.init_containers.iter().chain(&pod.spec.containers)
}

fn by_age(state: &ImportState, pod: &Pod) -> Trouble {
    let since = pod.status.start_time.or(pod.meta.creation_timestamp).unwrap_or(state.now);
    if state.now.since(since) < USUAL_START { Trouble::Starting } else { Trouble::Unready }
}

/// The time from the start of a container until the probe can have failed for good.
fn patience(probe: &Probe) -> Duration {
    let failures = probe.period_seconds.unwrap_or(10).saturating_mul(probe.failure_threshold.unwrap_or(3));
    Duration::from_secs(failures.saturating_add(probe.initial_delay_seconds.unwrap_or(0)).min(u32::MAX.into()))
}

impl Case<'_> {
    fn trouble(&self) -> Option<Trouble> {
        match &self.status.state {
            ContainerState::Waiting { reason, .. } => self.of_waiting(reason),
            ContainerState::Terminated { exit_code: 0, .. } if !self.pod.is_crash_looping(self.status) => None,
            ContainerState::Terminated { .. } => self.of_exit(),
            ContainerState::Running { started_at } => {
                let runs_for = self.state.now.since(*started_at);
                self.of_restarts(runs_for).or_else(|| self.of_unready(runs_for))
            }
        }
    }

    /// The classes of the messages about it or its pod since this time, the latest first.
    fn classes(&self, since: Time) -> impl Iterator<Item = &Class> {
        let is_own =
            move |(at, message): &&Dated| *at >= since && ["", &*self.spec.name].contains(&message.container.as_str());
        self.messages.iter().filter(is_own).map(|(_, message)| &message.class)
    }

    fn since_creation(&self) -> impl Iterator<Item = &Class> {
        self.classes(self.pod.meta.creation_timestamp.unwrap_or(Time::ZERO))
    }

    fn of_waiting(&self, reason: &str) -> Option<Trouble> {
        if reason.contains("Image") {
            let error =
                self.since_creation().find_map(|it| if let Class::Pull(error) = it { Some(*error) } else { None });
            let image = self.spec.image.to_string();
            return Some(Trouble::Pull(FailedPull { image, error: error.unwrap_or(RegistryError::Unknown) }));
        }
        match reason {
            "CrashLoopBackOff" => self.of_exit().or(Some(Trouble::Unready)),
            // A pod with an address has its volumes and its sandbox.
            "" | "ContainerCreating" | "PodInitializing" if self.pod.status.pod_ip.is_some() => None,
            "" | "ContainerCreating" | "PodInitializing" => self.failed_start(),
            _ => self.failed_start().or(Some(Trouble::Start(StartError::Unknown))),
        }
    }

    fn failed_start(&self) -> Option<Trouble> {
        let troubles = self.since_creation().filter_map(|class| match class {
            Class::Missing { kind, name, key } => self.missing_config(kind, name, key.as_ref()),
            Class::Start(error) => Some(Trouble::Start(*error)),
            Class::LowMemoryLimit => Some(self.out_of_memory()),
            Class::Pull(_) | Class::Probe { .. } | Class::Refused(_) | Class::Node(_) | Class::NoScaling => None,
        });
        // After any failed mount, the kubelet also reports that it has waited for the volume.
        troubles.min_by_key(|trouble| *trouble == Trouble::Start(StartError::Volume))
    }

    /// `None` if the pod does not name the object, or if the dump shows that it has arrived.
    fn missing_config(&self, kind: &str, name: &str, key: Option<&String>) -> Option<Trouble> {
        let mut references = self.pod.spec.references().into_iter();
        let reference = references.find(|it| {
            it.kind.name() == kind
                && *it.name == *name
                && key.is_none_or(|key| it.keys.iter().any(|own| **own == **key))
        })?;
        let object = reference.key(&self.pod.meta.namespace);
        let meant = match (self.state.objects.get(&object), key) {
            (Some(found), Some(key)) if !found.has_key(key) => {
                nearest(key, found.field("data").pairs("").into_iter().map(|it| it.0))
            }
            (Some(_), _) => return None,
            (None, Some(_)) => None,
            (None, None) => self.unused_namesake(&object),
        };
        Some(Trouble::MissingConfig(MissingConfig { object: ObjectName::from_key(&object), key: key.cloned(), meant }))
    }

    /// An object with a similar name that no pod uses. Any other one is that of another workload.
    fn unused_namesake(&self, missing: &Key) -> Option<String> {
        let beside = || self.state.objects.iter().filter(|(key, _)| key.namespace() == missing.namespace());
        let near =
            nearest(missing.name(), beside().filter(|(key, _)| key.kind() == missing.kind()).map(|it| it.0.name()))?;
        let own = self.state.top(self.pod.key());
        let uses = |object: &Object| {
            object.pod_spec().is_some_and(|spec| spec.all_references().iter().any(|it| *it.name == *near))
        };
        let is_taken = beside().any(|(key, object)| uses(object) && self.state.top(key.clone()) != own);
        (!is_taken).then_some(near)
    }

    fn out_of_memory(&self) -> Trouble {
        Trouble::OutOfMemory(self.spec.memory_limit().map(|limit| limit.to_string()).unwrap_or_default())
    }

    fn last_exit(&self) -> Option<Exit<'_>> {
        [Some(&self.status.state), self.status.last_state.as_deref()].into_iter().flatten().find_map(|state| {
            let ContainerState::Terminated { exit_code, reason, started_at, finished_at, .. } = state else {
                return None;
            };
            Some(Exit { code: *exit_code, reason, began: *started_at, ended: finished_at.unwrap_or(self.state.now) })
        })
    }

    fn of_exit(&self) -> Option<Trouble> {
        let exit = self.last_exit()?;
        Some(match exit.reason {
            "OOMKilled" => self.out_of_memory(),
            "StartError" | "ContainerCannotRun" => self.failed_start().unwrap_or(Trouble::Start(StartError::Unknown)),
            _ if self.since_creation().any(|class| *class == Class::Start(StartError::Hook)) => {
                Trouble::Start(StartError::Hook)
            }
            _ if let Some(probe) = self.killing_probe(&exit) => Trouble::Probe(probe),
            _ => self.shared_port().map_or(Trouble::Exit(exit.code), Trouble::SharedPort),
        })
    }

    /// The probes of a program that crashes fail, too. So the run must have been long enough for
    /// the probe to end it.
    fn killing_probe(&self, exit: &Exit) -> Option<FailedProbe> {
        let ran = exit.began.map(|began| exit.ended.since(began));
        let since = Time::ZERO + exit.ended.since(Time::ZERO).saturating_sub(EVENT_INTERVAL);
        let grace = Duration::from_secs(self.pod.spec.termination_grace_period_seconds.unwrap_or(30).min(86_400));
        [ProbeRole::Liveness, ProbeRole::Startup].into_iter().find_map(|role| {
            let (probe, mut failed) = self.probe(role, since)?;
            let period = Duration::from_secs(probe.period_seconds.unwrap_or(10).min(86_400));
            let is_reported = failed.error != ProbeError::Unknown;
            let is_stopped = STOPPED.contains(&exit.code);
            let is_misdirected = !failed.declared.is_empty() || failed.error == ProbeError::Protocol;
            let is_first = role == ProbeRole::Startup || self.spec.startup_probe.is_none();
            let is_at_once = is_first && ran.is_some_and(|ran| ran <= patience(probe) + period + grace);
            if is_at_once && !is_misdirected && patience(probe) <= IMPATIENT {
                failed.kills_after = Some(patience(probe).as_secs());
            }
            let has_signs = match is_reported {
                true => is_stopped || is_misdirected || exit.code != 1,
                false => is_at_once && is_stopped && (is_misdirected || exit.code != 0),
            };
            (has_signs && ran.is_none_or(|ran| ran + period >= patience(probe))).then_some(failed)
        })
    }

    /// A probe, and what the Events since this time say about it.
    fn probe(&self, wanted: ProbeRole, since: Time) -> Option<(&Probe, FailedProbe)> {
        let probe = match wanted {
            ProbeRole::Startup => self.spec.startup_probe.as_ref()?,
            ProbeRole::Liveness => self.spec.liveness_probe.as_ref()?,
            ProbeRole::Readiness => self.spec.readiness_probe.as_ref()?,
        };
        let reported = self.classes(since).filter_map(|class| match class {
            Class::Probe { role, error, status } if *role == wanted => Some((*error, *status)),
            _ => None,
        });
        // A port refuses connections during each restart, which says the least.
        let (error, status) =
            reported.min_by_key(|(error, _)| *error == ProbeError::Refused).unwrap_or((ProbeError::Unknown, None));
        let port = self.spec.port_of(probe);
        let has_answered = status.is_some() || error == ProbeError::Protocol;
        let is_suspect = !has_answered && port.is_some_and(|port| !self.may_listen_on(port, wanted));
        let declared = self.spec.ports.iter().filter(|_| is_suspect).map(|port| port.container_port).collect();
        Some((probe, FailedProbe { role: wanted, error, port, declared, status, kills_after: None }))
    }

    /// Whether the pod declares a port, or another probe succeeds there.
    fn may_listen_on(&self, port: u16, failing: ProbeRole) -> bool {
        /// Istio sends all probes to its agent.
        const ISTIO_PORTS: [u16; 2] = [15_020, 15_021];
        let passing = match failing {
            ProbeRole::Readiness => self.spec.liveness_probe.as_ref().filter(|_| self.status.restart_count == 0),
            ProbeRole::Startup | ProbeRole::Liveness => {
                self.spec.readiness_probe.as_ref().filter(|_| self.status.ready)
            }
        };
        ISTIO_PORTS.contains(&port)
            || passing.is_some_and(|probe| self.spec.port_of(probe) == Some(port))
            || containers(self.pod).flat_map(|container| &container.ports).any(|it| it.container_port == port)
    }

    fn shared_port(&self) -> Option<u16> {
        let sidecars = self.pod.spec.init_containers.iter().filter(|container| container.is_sidecar());
        let others = self.pod.spec.containers.iter().chain(sidecars).filter(|other| other.name != self.spec.name);
        let mut ports = others.flat_map(|other| &other.ports);
        let shared = ports.find(|it| {
            self.spec.ports.iter().any(|own| (own.container_port, &own.protocol) == (it.container_port, &it.protocol))
        });
        shared.map(|port| port.container_port)
    }

    /// `None` unless a running container is between two crashes. One that has outlived its last run
    /// by far has only waited for something.
    fn of_restarts(&self, runs_for: Duration) -> Option<Trouble> {
        let exit = self.last_exit().filter(|_| self.status.restart_count >= 2)?;
        let ran = exit.ended.since(exit.began?);
        let is_short_lived = ran < STABLE && runs_for <= ran * 2 + FIRST_PROBES;
        let keeps_growing = exit.reason == "OOMKilled" && runs_for <= ran * 2;
        (is_short_lived || keeps_growing).then(|| self.of_exit()).flatten()
    }

    fn of_unready(&self, runs_for: Duration) -> Option<Trouble> {
        if self.status.ready || self.pod.is_ready() {
            return None;
        }
        let is_starting = self.status.started == Some(false) && self.spec.startup_probe.is_some();
        let role = if is_starting { ProbeRole::Startup } else { ProbeRole::Readiness };
        let began = Time::ZERO + self.state.now.since(Time::ZERO).saturating_sub(runs_for);
        let Some((probe, failed)) = self.probe(role, began) else { return Some(by_age(self.state, self.pod)) };
        let probed_for =
            runs_for.saturating_sub(Duration::from_secs(probe.initial_delay_seconds.unwrap_or(0).min(86_400)));
        let enough = if failed.error == ProbeError::Protocol || failed.status == Some(404) {
            Duration::ZERO
        } else if is_starting {
            patience(probe)
        } else if failed.declared.is_empty() {
            USUAL_START
        } else {
            FIRST_PROBES
        };
        Some(if probed_for >= enough { Trouble::Probe(failed) } else { Trouble::Starting })
    }
}
