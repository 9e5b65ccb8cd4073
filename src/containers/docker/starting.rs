//! How a container starts (moby `daemon/start.go`): connect it to its networks, set up its process,
//! and report the start.

use clustersim_base::{Duration, Time};

use super::engine::{Answer, Engine, Failure, FailureKind, Power, Timer};
use super::program::{BehaviourRun, Program};
use super::spec::DockerVersion;
use super::steps::{Flow, Step};
use super::story::Trail;
use super::timing::Phase;

/// From the first instruction of process 1 to the `start` event.
const LAUNCH: Duration = Duration::from_millis(5);

impl Engine {
    pub(super) fn start(&mut self, number: u64, at: usize, by_hand: bool) -> Flow {
        if self.awaits_network(at) {
            self.put_back(number, [Step::Start { by_hand }]);
            return Flow::After(LAUNCH * 10);
        }
        let container = &mut self.containers[at];
        if by_hand && container.state.paused {
            return Flow::End(Err(Failure::new("cannot start a paused container, try unpause instead")));
        }
        if container.is_removing || container.state.dead {
            return Flow::End(Err(Failure::new("container is marked for removal and cannot be started")));
        }
        if container.state.running && !container.state.restarting {
            return Flow::End(Ok(Answer::Done));
        }
        container.restart_plan += 1;
        // A start while the container waits for its next run keeps the count and the back-off.
        if by_hand && !container.state.restarting {
            container.reset_restarts();
        }
        container.is_starting = true;
        self.put_back(number, [Step::Connected, Step::Launch, Step::Started]);
        self.lock(at, Phase::Connect)
    }

    pub(super) fn connected(&mut self, now: Time, at: usize) -> Flow {
        self.network_events(now, at, "connect");
        if let Err(text) = self.take_endpoints(at) {
            return self.not_started(now, at, Failure::start(128, text));
        }
        if let Some(user) = self.containers[at].spec.user.clone().filter(|user| self.lacks_user(at, user)) {
            let text = format!("unable to find user {user}: no matching entries in passwd file");
            return self.not_started(now, at, Failure::start(128, text));
        }
        let name = self.containers[at].spec.name.clone();
        let starts = self.containers.iter().filter(|container| container.is_starting).count() as u64;
        Flow::After(self.timing.draw_set_up(&name, starts).saturating_sub(LAUNCH))
    }

    /// Whether an image lacks this user. Only images with known files are checked: they have
    /// `root` and `nobody`.
    pub(super) fn lacks_user(&self, at: usize, user: &str) -> bool {
        let name = user.split(':').next().unwrap_or(user);
        self.images.contains_key(&self.containers[at].spec.image)
            && name.parse::<u32>().is_err()
            && !matches!(name, "root" | "nobody" | "daemon")
    }

    pub(super) fn launch(&mut self, now: Time, at: usize) -> Flow {
        let container = &mut self.containers[at];
        let image = self.images.get(&container.spec.image).cloned().unwrap_or_default();
        let init = container.spec.init;
        let launched = match &container.spec.program {
            Program::Command(words) => container.sandbox.start(now, words, &image, init),
            Program::Behaviour(behaviour) => {
                let run = BehaviourRun::new(now, behaviour, container.runs, container.spec.stop_signal);
                container.sandbox.start_behaviour(now, run, init);
                Ok(())
            }
        };
        if let Err(error) = launched {
            let cause = match self.version {
                DockerVersion::V20_10 => "failed to create shim task",
                DockerVersion::Current => "failed to create task for container: failed to create shim task",
            };
            let cause =
                format!("{cause}: OCI runtime create failed: runc create failed: unable to start container process");
            return self.not_started(now, at, Failure::start(error.code, format!("{cause}: {}: unknown", error.text)));
        }
        container.runs += 1;
        container.state.started_at = Some(now);
        container.ended = None;
        container.trail = Trail { network: container.trail.network, ..Trail::default() };
        self.note_state(now, at, "was started");
        self.read_notices(now, at);
        Flow::After(LAUNCH)
    }

    /// A start failed: the container keeps its status, and policies don't apply.
    pub(super) fn not_started(&mut self, now: Time, at: usize, failure: Failure) -> Flow {
        self.network_events(now, at, "disconnect");
        self.note_state(now, at, format!("could not start: {}", failure.text));
        let container = &mut self.containers[at];
        container.is_starting = false;
        container.state.error = failure.text.clone();
        container.state.running = false;
        container.state.restarting = false;
        if let FailureKind::Start(code) = failure.kind {
            container.state.exit_code = code;
        }
        let removes = container.spec.auto_remove;
        self.unlock(now, at);
        self.wake_waiting(now, at);
        if removes {
            self.begin(now, at, None, [Step::Remove { force: true }]);
        }
        Flow::End(Err(failure))
    }

    pub(super) fn started(&mut self, now: Time, at: usize) -> Flow {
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
