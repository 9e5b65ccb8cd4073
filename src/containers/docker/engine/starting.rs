//! How a container starts (moby `daemon/start.go`): connect it to its networks, set up its process,
//! and report the start.

use clustersim_base::{Duration, Time};

use super::steps::{Flow, Step};
use super::timing::Phase;
use super::{Answer, Engine, Failure, FailureKind, Power, Timer};
use crate::docker::launch::check_user;
use crate::docker::program::{BehaviourRun, Program};
use crate::docker::spec::DockerVersion;
use crate::docker::story::Trail;
use crate::shell::rehearsal::as_started;
use crate::shell::sandbox::MainProcess;

/// From the first instruction of process 1 to the `start` event.
const LAUNCH: Duration = Duration::from_millis(5);

impl Engine {
    pub(in crate::docker) fn start(&mut self, number: u64, at: usize, by_hand: bool) -> Flow {
        if self.awaits_network(at) {
            self.put_back(number, [Step::Start { by_hand }]);
            return Flow::After(LAUNCH * 10);
        }
        let container = &mut self.containers[at];
        if by_hand && container.state.paused {
            return Flow::End(Err(Failure::conflict("cannot start a paused container, try unpause instead")));
        }
        if container.is_removing || container.state.dead {
            return Flow::End(Err(Failure::conflict("container is marked for removal and cannot be started")));
        }
        // A container that waits for its next run counts as running.
        if container.state.running && (by_hand || !container.state.restarting) {
            return Flow::End(Ok(Answer::Done));
        }
        container.restart_plan += 1;
        if by_hand {
            container.reset_restarts();
            // Release 20.10 keeps the flag until the next exit.
            container.state.oom_killed &= self.version == DockerVersion::V20_10;
        }
        container.is_starting = true;
        self.starting.insert(at);
        self.put_back(number, [Step::Connected, Step::Launch, Step::Started]);
        self.lock(at, Phase::Connect)
    }

    pub(in crate::docker) fn connected(&mut self, now: Time, at: usize) -> Flow {
        self.network_events(now, at, "connect");
        if let Err(failure) = self.take_endpoints(at) {
            return self.not_started(now, at, Failure { kind: FailureKind::Start(128), ..failure });
        }
        let container = &mut self.containers[at];
        if std::mem::take(&mut container.has_stale_task) {
            let failure = Failure::new(format!("task {}: already exists", container.id));
            return self.not_started(now, at, failure);
        }
        let spec = &self.containers[at].spec;
        let is_known = self.images.contains_key(&spec.image);
        let user = spec.user.as_deref().unwrap_or_default();
        let account = if spec.asked.is_some() { self.check_account(at, user) } else { Ok(()) };
        if let Err(text) = check_user(user, &spec.config.groups, is_known).and(account) {
            return self.not_started(now, at, Failure::start(128, text));
        }
        let name = self.containers[at].spec.name.clone();
        self.starting.retain(|other| self.containers[*other].is_starting);
        let starts = self.starting.len() as u64;
        Flow::After(self.timing.draw_set_up(&name, starts).saturating_sub(LAUNCH))
    }

    pub(in crate::docker) fn launch(&mut self, now: Time, at: usize) -> Flow {
        let cause = match self.version {
            DockerVersion::V20_10 => "failed to create shim task",
            DockerVersion::Current => "failed to create task for container: failed to create shim task",
        };
        let cause =
            format!("{cause}: OCI runtime create failed: runc create failed: unable to start container process");
        let container = &mut self.containers[at];
        let config = &container.spec.config;
        if let Some(text) = config.resources.refused_by_kernel(&container.id) {
            return self.not_started(now, at, Failure::start(128, format!("{cause}: {text}: unknown")));
        }
        self.containers[at].sandbox.context = self.context_of(at, &Default::default(), false);
        let is_job = self.is_awaited_job(at);
        let mut start_failure = None;
        if let Program::Behaviour(behaviour) = &mut self.containers[at].spec.program {
            behaviour.completes_after = behaviour.completes_after.or(is_job.then_some(crate::docker::program::READY));
            start_failure = self.prepare_software(at);
        }
        let container = &mut self.containers[at];
        let pid_mode = container.spec.asked.as_ref().and_then(|asked| asked.host["PidMode"].as_str());
        container.sandbox.main = MainProcess {
            words: container.spec.words.clone(),
            user: container.sandbox.context.interior.user,
            shares_namespace: pid_mode.is_some_and(|mode| !mode.is_empty()),
            is_attached: false,
        };
        let config = &container.spec.config;
        let image = self.images.get(&container.spec.image).cloned().unwrap_or_default();
        let init = container.spec.init;
        let launched = match &container.spec.program {
            Program::Command(words) if container.spec.asked.is_some() => {
                let words = words.clone();
                self.launch_for_client(now, at, &words).map_err(|missing| missing.failure(&cause))
            }
            Program::Command(words) => {
                let words = if config.awaits_input { &as_started(words, true) } else { words };
                container.sandbox.start(now, words, &image, init).map_err(|error| error.failure(&cause))
            }
            Program::Behaviour(behaviour) => {
                let behaviour =
                    super::servers::behaviour(behaviour, container.listener.starts_after, start_failure.as_ref());
                let run = BehaviourRun::new(now, &behaviour, container.runs, container.spec.stop_signal);
                container.sandbox.start_behaviour(now, run, init);
                Ok(())
            }
        };
        if let Err(failure) = launched {
            return self.not_started(now, at, failure);
        }
        self.serve_launch(now, at);
        let container = &mut self.containers[at];
        container.runs += 1;
        container.state.started_at = Some(now);
        container.ended = None;
        container.trail = Trail { network: container.trail.network, ..Trail::default() };
        self.note_state(now, at, "was started");
        if let Some(failure) = start_failure {
            self.note_state(now, at, format!("fails, since {failure}"));
            self.containers[at].sandbox.explain(&format!("{failure}; {}", failure.remedy()));
        }
        self.read_notices(now, at);
        Flow::After(LAUNCH)
    }

    /// A start failed: the container keeps its status, and policies don't apply.
    pub(in crate::docker) fn not_started(&mut self, now: Time, at: usize, failure: Failure) -> Flow {
        self.network_events(now, at, "disconnect");
        self.note_state(now, at, format!("could not start: {}", failure.text));
        let container = &mut self.containers[at];
        container.is_starting = false;
        container.state.error = failure.text.clone();
        container.state.running = false;
        container.state.restarting = false;
        match failure.kind {
            FailureKind::Start(code) => container.state.exit_code = code,
            FailureKind::NotAFolder => container.state.exit_code = 127,
            FailureKind::NoEngine | FailureKind::NoContainer | FailureKind::Other => {}
        }
        let removes = container.spec.auto_remove;
        self.release_addresses(at);
        self.serve_exit(now, at);
        self.unlock(now, at);
        self.wake_waiting(now, at);
        if removes {
            self.begin(now, at, None, [Step::Remove { force: true }]);
        }
        Flow::End(Err(failure))
    }

    pub(in crate::docker) fn started(&mut self, now: Time, at: usize) -> Flow {
        let container = &mut self.containers[at];
        container.is_starting = false;
        container.is_kept = false;
        container.has_started = true;
        container.state.running = true;
        container.state.restarting = false;
        container.state.paused = false;
        container.state.exit_code = 0;
        container.state.error.clear();
        self.begin_health(now, at);
        self.event(now, at, "start", &[]);
        if let Some(ready) =
            self.containers[at].sandbox.behaviour().map(|run| run.ready_at()).filter(|ready| *ready > now)
        {
            self.at(ready, Timer::Presence { at });
        }
        self.unlock(now, at);
        if self.power == Power::Ending {
            self.begin(now, at, None, [Step::Stop { grace: None, signal: None }]);
        }
        Flow::Next
    }
}
