//! Measures how long this machine takes for the operations that the simulator models. The result is
//! a [`Profile`].
//!
//! Container operations are measured through the runtime that a real run uses. In each round, a
//! number of pods go through all operations. Each operation starts for all pods at the same moment,
//! because the model is a daemon that works on all its requests at once.
//!
//! These are measured, too: an fdatasync after an append, the transfer of a message over loopback,
//! the start of a component's process, the delay of a thread's wake-up, and the unpacking of the
//! payload's image.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration as Span;

use clustersim_base::{Cause, Duration, Incarnation, Name};
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::{
    ContainerEvent, ContainerId, ContainerOp, NewContainer, PodIdentity, ProbeKind,
};
use clustersim_protocol::wire::{Address, MachineId, Member, NodeId};
use clustersim_simulator::engine::plan::profile::{FORMAT, Level, Levels, Profile, Provenance, Samples};
use clustersim_simulator::engine::plan::{Behaviour, Plan};
use clustersim_simulator::models::distribution::Distribution;

use super::addresses::Addresses;
use super::clock::{MonotonicClock, monotonic, unix_seconds};
use super::control::{FromChild, Setup};
use super::docker::engine::{DockerEngine, Labels};
use super::docker::image;
use super::folder::Folder;
use super::payload::PAYLOAD;
use super::runtime::{Runtime, RuntimeKind, RuntimeNotice};
use super::{busy, children, frame, interrupt, supervisor, threads};

/// The rounds to measure, as (pods at once, number of rounds). About 20 samples of a single pod put
/// the median between the 7th and the 14th sample (95 % confidence). With more pods at once, a
/// round takes longer but gives more samples.
const ROUNDS: [(u64, usize); 5] = [(1, 20), (2, 10), (4, 6), (8, 4), (16, 3)];
/// The rounds for containers that have to be killed, as (pods at once, number of rounds).
const KILLS: [(u64, usize); 5] = [(1, 8), (2, 4), (4, 2), (8, 2), (16, 1)];
/// Rounds for a quick check that the measurement works. They are too few for reliable figures.
const QUICK: [(u64, usize); 3] = [(1, 2), (2, 1), (4, 1)];
/// Number of samples for cheap operations. 40 samples put the median between the 37th and the 63rd
/// percentile (95 % confidence).
const SAMPLES: usize = 40;
/// Number of messages sent over loopback. It is high because the slowest transfers affect every
/// message of a run.
const HOPS: usize = 2000;
const FSYNCS: usize = 200;
const WAKES: usize = 200;
const UNPACKS: usize = 3;
/// Timeout of a container operation. No operation takes this long on a usable machine.
const TIMEOUT: Span = Span::from_secs(60);

/// The workload whose containers exit on SIGTERM.
const WILLING: &str = "web";
/// The workload whose containers ignore SIGTERM and have to be killed.
const STUBBORN: &str = "stubborn";

/// Reports progress: the number of finished steps, the number of all steps and the name of the
/// current step.
pub type CalibrationProgress<'a> = &'a mut dyn FnMut(usize, usize, &str);

/// Measures this machine. `program` is the `sim` that runs as the payload. `scenario` is the
/// resolved text of any scenario with a workload `web` of payloads, and `plan` is its plan. `quick`
/// takes only a few samples, with at most four pods at once.
pub fn measure(
    program: &Path,
    kind: &RuntimeKind,
    scenario: &str,
    plan: &Plan,
    quick: bool,
    progress: CalibrationProgress,
) -> io::Result<Profile> {
    let (rounds, kills): (&[_], &[_]) = if quick { (&QUICK, &QUICK) } else { (&ROUNDS, &KILLS) };
    let folder = Folder::claim()?;
    let (load_before_milli, was_busy) = (load_milli(), busy::is_busy());
    let mut profile = Profile { format: FORMAT, runtime: kind.name().to_owned(), ..Profile::default() };
    let steps = rounds.iter().chain(kills).map(|(_, rounds)| rounds).sum::<usize>() + 5;
    let mut done = 0;
    let mut step = |what: &str| {
        progress(done, steps, what);
        done += 1;
        if interrupt::asked() { Err(io::Error::other(supervisor::INTERRUPTED)) } else { Ok(()) }
    };
    step("synced writes")?;
    profile.fsync = sorted(measure_fsync(folder.path())?);
    step("loopback")?;
    profile.hop = sorted(measure_hops()?);
    step("thread wake-ups")?;
    profile.jitter = sorted(measure_wakes());
    step("process starts")?;
    profile.process_start = sorted(measure_process_starts(program, scenario, &folder)?);
    step("image")?;
    let mut engine_version = None;
    if let RuntimeKind::Docker(socket) = kind {
        let engine = DockerEngine::connect(socket)?;
        profile.unpack = sorted(measure_unpacking(&engine, program, &folder)?);
        engine_version = Some(engine.version.clone());
    }
    let mut bench = Bench::new(program, kind, plan, &folder)?;
    for (rounds, workload) in [(rounds, WILLING), (kills, STUBBORN)] {
        for &(at_once, rounds) in rounds {
            for round in 1..=rounds {
                let what = if workload == STUBBORN { "kills" } else { "containers" };
                step(&format!("{what}, {at_once} at once, round {round} of {rounds}"))?;
                bench.round(at_once, workload, &mut profile)?;
            }
        }
    }
    bench.runtime.end();
    for levels in levels(&mut profile) {
        for level in levels {
            level.nanos.sort_unstable();
        }
    }
    let memory = first_number(&std::fs::read_to_string("/proc/meminfo").unwrap_or_default(), "MemTotal:") * 1024;
    profile.provenance = Provenance {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        taken: unix_seconds(),
        kernel: std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim().to_owned(),
        cores: std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64),
        memory_bytes: memory,
        engine: engine_version,
        load_before_milli,
        load_after_milli: load_milli(),
        was_busy: was_busy || busy::is_busy(),
    };
    Ok(profile)
}

fn levels(profile: &mut Profile) -> [&mut Levels; 8] {
    let Profile { sandbox, create, start, stop, kill, remove, stop_sandbox, probe, .. } = profile;
    [sandbox, create, start, stop, kill, remove, stop_sandbox, probe]
}

fn add(levels: &mut Levels, at_once: u64, samples: Samples) {
    match levels.iter_mut().find(|level| level.at_once == at_once) {
        Some(level) => level.nanos.extend(samples),
        None => levels.push(Level { at_once, nanos: samples }),
    }
}

fn sorted(mut samples: Samples) -> Samples {
    samples.sort_unstable();
    samples
}

/// Returns the number that follows `word` at the start of a line, or 0 if there is none.
pub(super) fn first_number(text: &str, word: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(word));
    line.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}

/// The load average of the last minute, in thousandths.
pub fn load_milli() -> u64 {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let digits: String = text.split_whitespace().next().unwrap_or("0").replace('.', "");
    digits.parse::<u64>().unwrap_or_default() * 10
}

/// A container runtime that is being measured, with the notices that it sends.
struct Bench {
    runtime: Box<dyn Runtime>,
    notices: Receiver<RuntimeNotice>,
    pods: u64,
}

impl Bench {
    fn new(program: &Path, kind: &RuntimeKind, plan: &Plan, folder: &Folder) -> io::Result<Bench> {
        let mut plan = plan.clone();
        let behaviour = |stops_after: Duration| Behaviour {
            stops_after: Some(Distribution::Constant(stops_after)),
            ..Behaviour::default()
        };
        plan.behaviours.insert(WILLING.into(), behaviour(Duration::ZERO));
        plan.behaviours.insert(STUBBORN.into(), behaviour(Duration::from_secs(3600)));
        let (sender, notices) = channel();
        let noticing = Arc::new(move |notice| {
            // Sending fails only when the measurement is over, so errors are ignored.
            let _ = sender.send(notice);
        });
        let clock = MonotonicClock { anchor: monotonic(), start: plan.start };
        let addresses = Addresses::new(folder.block(), vec![(Address::Kubelet(NodeId(0)), MachineId(0))]);
        let plan = Arc::new(plan);
        let runtime =
            supervisor::made(kind, program, &plan, clock, &addresses, folder, u128::from(monotonic()), noticing)?;
        Ok(Bench { runtime, notices, pods: 0 })
    }

    /// Sends all requests at once and returns the latency of each answer in nanoseconds. For an
    /// answer to these requests, `is` returns whether the operation succeeded. For any other event,
    /// it returns `None`.
    fn ask(&mut self, ops: Vec<ContainerOp>, is: impl Fn(&ContainerEvent) -> Option<bool>) -> io::Result<Samples> {
        let (began, asked) = (monotonic(), ops.len());
        let (mut samples, mut answers) = (Vec::new(), Vec::new());
        for op in ops {
            self.runtime.request(NodeId(0), Incarnation(1), Cause::NONE, op, &mut answers);
        }
        loop {
            for answer in answers.drain(..) {
                match is(&answer.event) {
                    Some(true) => samples.push(monotonic() - began),
                    Some(false) => {
                        return Err(io::Error::other(format!("the container runtime failed: {:?}", answer.event)));
                    }
                    None => {}
                }
            }
            if samples.len() >= asked {
                return Ok(samples);
            }
            let notice = self
                .notices
                .recv_timeout(TIMEOUT)
                .map_err(|_| io::Error::other("the container runtime does not answer"))?;
            self.runtime.notice(notice, &mut answers);
        }
    }

    /// Runs `at_once` pods through all container operations and adds the latencies to `profile`.
    fn round(&mut self, at_once: u64, workload: &str, profile: &mut Profile) -> io::Result<()> {
        let first = self.pods;
        self.pods += at_once;
        let pods: Vec<Uid> = (first..first + at_once).map(|nth| Name::new(&format!("calibrate-{nth}"))).collect();
        let containers: Vec<ContainerId> =
            pods.iter().map(|pod| ContainerId { pod: pod.clone(), index: 0, attempt: 0 }).collect();
        let identity = |pod: &Uid| PodIdentity {
            always_restarts: true,
            namespace: "default".into(),
            pod: pod.clone(),
            workload: workload.into(),
            host_network: false,
            volumes: Default::default(),
        };
        let each = |op: &dyn Fn(ContainerId) -> ContainerOp| containers.iter().cloned().map(op).collect::<Vec<_>>();

        let sandboxes =
            pods.iter().map(|pod| ContainerOp::RunSandbox { pod: pod.clone(), identity: identity(pod) }).collect();
        let ran =
            self.ask(sandboxes, |event| matches!(event, ContainerEvent::SandboxRunning { .. }).then(|| ok(event)))?;
        add(&mut profile.sandbox, at_once, ran);
        let image = Name::new(PAYLOAD);
        let create = each(&|container| {
            let from = NewContainer { image: image.clone(), name: "main".into(), ..NewContainer::default() };
            ContainerOp::Create { container, from }
        });
        let created = self.ask(create, |event| matches!(event, ContainerEvent::Created { .. }).then(|| ok(event)))?;
        add(&mut profile.create, at_once, created);
        let start = each(&|container| ContainerOp::Start { container });
        let started = self.ask(start, |event| matches!(event, ContainerEvent::Started { .. }).then(|| ok(event)))?;
        add(&mut profile.start, at_once, started);

        let willing = workload == WILLING;
        if willing {
            let probe = each(&|container| ContainerOp::Probe {
                container,
                probe: ProbeKind::Readiness,
                timeout: Duration::from_secs(10),
                is_request: true,
            });
            let probed = self.ask(probe, |event| matches!(event, ContainerEvent::Probed { .. }).then(|| ok(event)))?;
            add(&mut profile.probe, at_once, probed);
        }
        let grace = if willing { Duration::from_secs(30) } else { Duration::ZERO };
        let stop = each(&|container| ContainerOp::Stop { container, grace });
        let stopped = self.ask(stop, |event| matches!(event, ContainerEvent::Exited { .. }).then_some(true))?;
        add(if willing { &mut profile.stop } else { &mut profile.kill }, at_once, stopped);
        let remove = each(&|container| ContainerOp::Remove { container });
        let removed = self.ask(remove, |event| matches!(event, ContainerEvent::Removed { .. }).then_some(true))?;
        add(&mut profile.remove, at_once, removed);
        let end = pods.iter().map(|pod| ContainerOp::StopSandbox { pod: pod.clone() }).collect();
        let ended = self.ask(end, |event| matches!(event, ContainerEvent::SandboxStopped { .. }).then_some(true))?;
        add(&mut profile.stop_sandbox, at_once, ended);
        Ok(())
    }
}

fn ok(event: &ContainerEvent) -> bool {
    match event {
        ContainerEvent::SandboxRunning { result, .. } => result.is_ok(),
        ContainerEvent::Created { result, .. } | ContainerEvent::Started { result, .. } => result.is_ok(),
        ContainerEvent::Probed { success, .. } => *success,
        _ => true,
    }
}

/// Measures how long a component's process takes from its start until it is ready.
fn measure_process_starts(program: &Path, scenario: &str, folder: &Folder) -> io::Result<Samples> {
    let setup = Setup {
        scenario: scenario.to_owned(),
        actor: Address::Etcd(Member(1)),
        incarnation: Incarnation(1),
        machine_boot: Incarnation(1),
        block: folder.block(),
        token: u128::from(monotonic()),
        folder: folder.path().to_string_lossy().into_owned(),
        supervisor: std::process::id(),
        namespace: None,
    };
    let mut samples = Vec::new();
    for _ in 0..SAMPLES {
        let began = monotonic();
        let mut child = children::command(program, "role")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let mut input = child.stdin.take().expect("the process's input is piped");
        let answer = frame::write(&mut input, &setup)
            .and_then(|()| input.flush())
            .and_then(|()| frame::next::<FromChild>(&mut child.stdout.take().expect("the process's output is piped")));
        samples.push(monotonic() - began);
        child.kill()?;
        child.wait()?;
        if !matches!(answer?, Some(FromChild::Ready)) {
            return Err(io::Error::other("a component's process did not become ready"));
        }
    }
    Ok(samples)
}

fn measure_unpacking(engine: &DockerEngine, program: &Path, folder: &Folder) -> io::Result<Samples> {
    let labels = Labels::new(folder, u128::from(monotonic()));
    let rootfs = image::rootfs(program, &std::fs::read_to_string("/proc/self/maps")?)?;
    let mut samples = Vec::new();
    for nth in 0..UNPACKS {
        let began = monotonic();
        engine.load("clustersim-unpack", &format!("{}-{nth}", labels.run), &rootfs, &labels)?;
        samples.push(monotonic() - began);
        let found = engine.ours(Some(&labels.run))?;
        engine.remove(&found, |_| true)?;
    }
    Ok(samples)
}

fn measure_fsync(folder: &Path) -> io::Result<Samples> {
    let mut file = File::create(folder.join("fsync"))?;
    let mut samples = Vec::new();
    for _ in 0..FSYNCS {
        let began = monotonic();
        // About the size of a log record for a small write.
        file.write_all(&[7; 1024])?;
        file.sync_data()?;
        samples.push(monotonic() - began);
    }
    Ok(samples)
}

/// Measures how late a waiting thread is woken. It waits on a channel, as the main loop of an
/// actor's process does.
fn measure_wakes() -> Samples {
    let (sender, silent) = channel::<()>();
    let span = Span::from_millis(5);
    let late = (0..WAKES).map(|_| {
        let began = monotonic();
        let _ = silent.recv_timeout(span);
        (monotonic() - began).saturating_sub(span.as_nanos() as u64)
    });
    let samples = late.collect();
    drop(sender);
    samples
}

fn measure_hops() -> io::Result<Samples> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let mut near = TcpStream::connect(listener.local_addr()?)?;
    let (mut far, _) = listener.accept()?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    threads::spawn(move || {
        let mut bytes = [0; 256];
        while far.read_exact(&mut bytes).and_then(|()| far.write_all(&bytes)).is_ok() {}
    });
    let mut samples = Vec::new();
    let mut bytes = [7; 256];
    for _ in 0..HOPS {
        let began = monotonic();
        near.write_all(&bytes)?;
        near.read_exact(&mut bytes)?;
        samples.push((monotonic() - began) / 2);
    }
    Ok(samples)
}
