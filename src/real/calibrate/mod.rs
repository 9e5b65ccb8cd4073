//! Measures how long this machine takes for the operations that the simulator models. The result is
//! a [`Profile`].
//!
//! Container operations are measured through the runtime that a real run uses ([`containers`]).
//!
//! These are measured, too: an fdatasync after an append, the transfer of a message over loopback,
//! the start of a component's process, the delay of a thread's wake-up, and the unpacking of the
//! payload's image.

mod containers;

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Stdio;
use std::sync::mpsc::channel;
use std::time::Duration as Span;

use clustersim_base::Incarnation;
use clustersim_protocol::wire::{Address, Member};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::plan::profile::{FORMAT, Levels, Profile, Provenance, Samples};
use containers::{Bench, Round};

use super::clock::{monotonic, unix_seconds};
use super::control::{FromChild, Setup};
use super::docker::engine::{DockerEngine, Labels};
use super::docker::image;
use super::folder::Folder;
use super::runtime::RuntimeKind;
use super::{busy, children, frame, interrupt, supervisor, threads};

/// How much a calibration measures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scope {
    /// A check that the measurement works. Its samples are too few for reliable figures.
    Quick,
    /// Only what the prediction of a scenario with this many pods needs.
    Pods(u64),
    Everything,
}

/// The most pods that start at once.
const MOST_PODS: u64 = 16;
/// A fast runtime repeats each kind of round for this time, up to `MOST_ROUNDS` times.
const FURTHER_ROUNDS_NANOS: u64 = 1_500_000_000;
const MOST_ROUNDS: usize = 20;

impl Scope {
    /// Each kind of round, with its number of pods and the least number of such rounds. 20 samples
    /// put the median between the 7th and the 14th (95 % confidence).
    fn rounds(self) -> Vec<(Round, u64, usize)> {
        let (in_step, starts, kills) = match self {
            Scope::Quick => (vec![(1, 2), (2, 1), (4, 1)], vec![(4, 1)], vec![(1, 2), (2, 1), (4, 1)]),
            Scope::Pods(..=2) => (vec![(1, 7)], vec![(2, 7)], vec![(1, 1)]),
            Scope::Pods(pods) => (vec![(1, 7)], vec![(2, 3), (pods.min(MOST_PODS), 5)], vec![(1, 1)]),
            Scope::Everything => (
                vec![(1, 20), (2, 5), (4, 3), (8, 2), (MOST_PODS, 2)],
                vec![(2, 7), (4, 5), (8, 5), (MOST_PODS, 3)],
                vec![(1, 8), (2, 3), (4, 2), (8, 1), (MOST_PODS, 1)],
            ),
        };
        let mut all = Vec::new();
        for (round, levels) in [(Round::InStep, in_step), (Round::WholeStarts, starts), (Round::Kills, kills)] {
            all.extend(levels.into_iter().map(|(at_once, rounds)| (round, at_once, rounds)));
        }
        all
    }
}

/// Number of samples for cheap operations. 40 samples put the median between the 37th and the 63rd
/// percentile (95 % confidence).
const SAMPLES: usize = 40;
/// Number of messages sent over loopback. It is high because the slowest transfers affect every
/// message of a run.
const HOPS: usize = 2000;
const FSYNCS: usize = 200;
const WAKES: usize = 200;
const UNPACKS: usize = 3;

/// Reports progress: the number of finished steps, the number of all steps and the name of the
/// current step.
pub type CalibrationProgress<'a> = &'a mut dyn FnMut(usize, usize, &str);

/// Measures this machine. `program` is the `sim` that runs as the payload. `scenario` is the
/// resolved text of any scenario with a workload `web` of payloads, and `plan` is its plan.
pub fn measure(
    program: &Path,
    kind: &RuntimeKind,
    scenario: &str,
    plan: &Plan,
    scope: Scope,
    progress: CalibrationProgress,
) -> io::Result<Profile> {
    let rounds = scope.rounds();
    let folder = Folder::claim()?;
    let (load_before_milli, was_busy) = (load_milli(), busy::is_busy());
    let mut profile = Profile { format: FORMAT, runtime: kind.name().to_owned(), ..Profile::default() };
    // A round takes about one step for each pod, and one more.
    let steps = rounds.iter().map(|(_, at_once, rounds)| (*at_once as usize + 1) * rounds).sum::<usize>() + 5;
    let mut done = 0;
    let mut step = |what: &str, size: usize| {
        progress(done, steps, what);
        done += size;
        if interrupt::asked() { Err(io::Error::other(supervisor::INTERRUPTED)) } else { Ok(()) }
    };
    step("synced writes", 1)?;
    profile.fsync = sorted(measure_fsync(folder.path())?);
    step("loopback", 1)?;
    profile.hop = sorted(measure_hops()?);
    step("thread wake-ups", 1)?;
    profile.jitter = sorted(measure_wakes());
    step("process starts", 1)?;
    profile.process_start = sorted(measure_process_starts(program, scenario, &folder)?);
    step("image", 1)?;
    let mut engine_version = None;
    if let RuntimeKind::Docker(socket) = kind {
        let engine = DockerEngine::connect(socket)?;
        let times = if scope == Scope::Everything { UNPACKS } else { 1 };
        profile.unpack = sorted(measure_unpacking(&engine, program, &folder, times)?);
        engine_version = Some(engine.version.clone());
    }
    let mut bench = Bench::new(program, kind, plan, &folder)?;
    // The first container of an image is slower, which no real run measures on its own.
    bench.round(Round::InStep, 1, &mut Profile::default())?;
    for (kind, at_once, least) in rounds {
        let deadline = if scope == Scope::Quick { 0 } else { monotonic() + FURTHER_ROUNDS_NANOS };
        for round in (0..MOST_ROUNDS).take_while(|round| *round < least || monotonic() < deadline) {
            step(&format!("containers, {at_once} at once"), if round < least { at_once as usize + 1 } else { 0 })?;
            bench.round(kind, at_once, &mut profile)?;
        }
    }
    drop(bench);
    for starts in &mut profile.pod_starts {
        starts.first.sort_unstable();
        starts.last.sort_unstable();
    }
    for levels in levels(&mut profile) {
        levels.sort_by_key(|level| level.at_once);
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

fn sorted(mut samples: Samples) -> Samples {
    samples.sort_unstable();
    samples
}

/// Returns the number that follows `word` at the start of a line, or 0 if there is none.
pub(crate) fn first_number(text: &str, word: &str) -> u64 {
    let line = text.lines().find_map(|line| line.strip_prefix(word));
    line.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}

/// The load average of the last minute, in thousandths.
pub fn load_milli() -> u64 {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let digits: String = text.split_whitespace().next().unwrap_or("0").replace('.', "");
    digits.parse::<u64>().unwrap_or_default() * 10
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

fn measure_unpacking(engine: &DockerEngine, program: &Path, folder: &Folder, times: usize) -> io::Result<Samples> {
    let labels = Labels::new(folder, u128::from(monotonic()));
    let rootfs = image::rootfs(program, &std::fs::read_to_string("/proc/self/maps")?)?;
    let mut samples = Vec::new();
    for nth in 0..times {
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
