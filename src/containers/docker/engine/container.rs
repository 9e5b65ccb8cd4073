//! One container as the engine keeps it, and the rules of its restart policy.
//!
//! Docker's documentation applies a restart policy only after ten seconds of uptime. Both releases
//! here follow the real engine instead: it restarts every container whose program has started, and
//! ten seconds of uptime only reset the delay to 100 ms.

use std::collections::VecDeque;

use clustersim_base::SortedMap;
use clustersim_base::{Duration, Name, Time};

use super::endpoints::Address;
use super::health::Monitor;
use super::network::Link;
use crate::docker::spec::{ContainerSpec, DockerVersion, RestartPolicy};
use crate::docker::state::{ContainerState, Health, Status};
use crate::docker::story::Trail;
use crate::shell::sandbox::Sandbox;

/// The first wait before a restart, and the longest (moby `daemon/internal/restartmanager`).
const FIRST_WAIT: Duration = Duration::from_millis(100);
const LONGEST_WAIT: Duration = Duration::from_secs(60);
/// A run of this length sets the wait back to the first one.
const LONG_RUN: Duration = Duration::from_secs(10);

/// Decides about restarts. A start by hand begins with a new one.
#[derive(Debug)]
pub struct RestartManager {
    policy: RestartPolicy,
    wait: Duration,
    restarts: u32,
    cancelled: bool,
}

impl RestartManager {
    pub fn new(policy: RestartPolicy, restarts: u32) -> RestartManager {
        RestartManager { policy, wait: Duration::ZERO, restarts, cancelled: false }
    }

    pub fn set_policy(&mut self, policy: RestartPolicy) {
        self.policy = policy;
    }

    /// `stop` and `kill` end the restarts until the next start by hand.
    pub fn cancel(&mut self) {
        self.cancelled = true;
    }

    /// Returns how long to wait before the next run, or `None` if there is none.
    pub fn after_exit(&mut self, code: i32, manually_stopped: bool, ran: Duration) -> Option<Duration> {
        if self.cancelled {
            return None;
        }
        let wait = if ran >= LONG_RUN || self.wait == Duration::ZERO { FIRST_WAIT } else { self.wait * 2 };
        self.wait = wait.min(LONGEST_WAIT);
        let restarts = match self.policy {
            RestartPolicy::No => false,
            RestartPolicy::OnFailure { max_retries } => code != 0 && (max_retries == 0 || self.restarts < max_retries),
            RestartPolicy::Always => true,
            RestartPolicy::UnlessStopped => !manually_stopped,
        };
        self.restarts += u32::from(restarts);
        restarts.then_some(self.wait)
    }
}

#[derive(Debug)]
pub struct Container {
    /// 64 hexadecimal digits.
    pub id: String,
    pub spec: ContainerSpec,
    pub created: Time,
    pub sandbox: Sandbox,
    /// What its behaviour stands for.
    pub software: crate::shell::interior::Software,
    pub listener: crate::shell::server::Listener,
    /// The program that a given behaviour has replaced.
    pub own_program: Option<crate::docker::program::Program>,
    /// What the engine knows. `docker inspect` shows it when the container is not locked.
    pub state: ContainerState,
    /// What `docker inspect` showed last.
    pub shown: Option<ContainerState>,
    pub restarts: RestartManager,
    pub health: Monitor,
    /// An operation is changing the container; others wait for their turn.
    pub locked: bool,
    pub queue: VecDeque<u64>,
    /// Requests that wait for the end of the run, each with its turn.
    pub waiting: Vec<(u64, u32)>,
    /// The code and time of an exit that the engine has not handled yet.
    pub ended: Option<(i32, Time)>,
    pub out_of_memory: bool,
    /// A stop or kill by hand, which lasts until the next start by hand.
    pub manually_stopped: bool,
    pub has_started: bool,
    /// The number of runs and of handled exits.
    pub runs: u32,
    pub exits: u32,
    /// Changes when a planned restart is no longer wanted.
    pub restart_plan: u32,
    /// It runs, is ready, and has what it needs.
    pub serves: bool,
    pub is_starting: bool,
    /// The engine was killed during a start, and containerd kept the unfinished task.
    pub has_stale_task: bool,
    /// The number of ephemeral ports that the engine had given out before this run.
    pub ephemeral: usize,
    /// The number of lines that its programs printed.
    pub printed: u32,
    pub is_removing: bool,
    /// `docker restart` keeps a container with `--rm`.
    pub is_kept: bool,
    pub is_gone: bool,
    /// The networks that it belongs to now.
    pub networks: Vec<Name>,
    /// The ids of those that were removed since it ran.
    pub removed_networks: SortedMap<Name, String>,
    /// The addresses that it took for its last run, each with its network.
    pub addresses: Vec<(Name, Address)>,
    pub link: Link,
    pub trail: Trail,
}

impl Container {
    pub fn new(id: String, spec: ContainerSpec, memory: u64, created: Time) -> Container {
        let state = ContainerState {
            status: Status::Created,
            running: false,
            paused: false,
            restarting: false,
            oom_killed: false,
            dead: false,
            exit_code: 0,
            error: String::new(),
            restart_count: 0,
            health: None,
            failing_streak: 0,
            started_at: None,
            finished_at: None,
        };
        Container {
            id,
            sandbox: Sandbox::new(spec.limits.memory.filter(|bytes| *bytes > 0).unwrap_or(memory).min(memory))
                .probing(spec.probe),
            restarts: RestartManager::new(spec.restart, 0),
            networks: if spec.networks.is_empty() { vec![Name::new("bridge")] } else { spec.networks.clone() },
            addresses: Vec::new(),
            removed_networks: SortedMap::new(),
            software: Default::default(),
            listener: Default::default(),
            own_program: None,
            link: Link::default(),
            trail: Trail::default(),
            spec,
            created,
            state,
            shown: None,
            health: Monitor::default(),
            locked: false,
            queue: VecDeque::new(),
            waiting: Vec::new(),
            ended: None,
            out_of_memory: false,
            manually_stopped: false,
            has_started: false,
            runs: 0,
            exits: 0,
            restart_plan: 0,
            serves: false,
            is_starting: false,
            has_stale_task: false,
            ephemeral: 0,
            printed: 0,
            is_removing: false,
            is_kept: false,
            is_gone: false,
        }
    }

    /// `State.Status`, in the order in which moby's `StateString` decides.
    pub fn status(&self) -> Status {
        let state = &self.state;
        if state.running {
            return match (state.paused, state.restarting) {
                (true, _) => Status::Paused,
                (false, true) => Status::Restarting,
                (false, false) => Status::Running,
            };
        }
        if self.is_removing {
            Status::Removing
        } else if state.dead {
            Status::Dead
        } else if state.started_at.is_none() {
            Status::Created
        } else {
            Status::Exited
        }
    }

    /// A process runs, and it is not paused.
    pub fn is_up(&self) -> bool {
        self.state.running && !self.state.paused && !self.state.restarting && self.sandbox.is_running()
    }

    /// The end of a run: `restarts` if another one follows.
    pub fn set_ended(&mut self, code: i32, at: Time, restarts: bool) {
        self.state.running = restarts;
        self.state.restarting = restarts;
        self.state.paused = false;
        self.state.exit_code = code;
        self.state.finished_at = Some(at);
        self.state.oom_killed = std::mem::take(&mut self.out_of_memory);
        self.state.restart_count += u32::from(restarts);
        self.ended = None;
        self.exits += 1;
    }

    /// Begins anew with the restart policy, as after a start by hand.
    pub fn reset_restarts(&mut self) {
        self.restarts = RestartManager::new(self.spec.restart, 0);
        self.state.restart_count = 0;
        self.manually_stopped = false;
    }

    /// Whether the engine starts the container when it starts itself.
    pub fn starts_with_engine(&self, version: DockerVersion) -> bool {
        // Docker's documentation excludes on-failure; release 20.10 starts it after a failure.
        let excluded =
            version == DockerVersion::Current && matches!(self.spec.restart, RestartPolicy::OnFailure { .. });
        let mut manager = RestartManager::new(self.spec.restart, self.state.restart_count);
        let wants = manager.after_exit(self.state.exit_code, self.manually_stopped, Duration::ZERO).is_some();
        self.has_started && wants && !excluded
    }

    pub fn set_health(&mut self, health: Health) {
        self.state.health = Some(health);
    }
}
