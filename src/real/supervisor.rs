//! The supervisor of a real run. It starts a process for each actor of the plan, owns the container
//! runtime, injects the faults and collects the record. When it ends for any reason, all processes
//! that it started end, too.

mod faults;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration as Span;

use clustersim_base::{Cause, FactId, Incarnation, Time};
use clustersim_protocol::wire::container::ContainerOp;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{Address, MachineId, NodeId};
use clustersim_simulator::engine::plan::{Behaviour, FaultPlan, Initial, Lookup, LookupOf, Plan, Starts};
use clustersim_simulator::engine::record::{Entry, FaultInfo, Record, ScenarioInfo};
use clustersim_simulator::host::sim::run::node_info;
use clustersim_simulator::models::distribution::Distribution;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::addresses::{ACTORS_MAX, Addresses, NODES_MAX};
use super::clock::{MonotonicClock, monotonic};
use super::control::{Cut, Effort, FromChild, Lag, Setup, SlowLink, ToChild};
use super::docker::DockerRuntime;
use super::docker::engine::{DockerEngine, Labels};
use super::folder::{self, Folder};
use super::merge::merge_facts;
use super::network::{self, KernelNetwork, LinkMeans};
use super::process::ProcessRuntime;
use super::runtime::{Answer, ContainerStats, Notices, Runtime, RuntimeKind, RuntimeNotice, Specs};
use super::{capacity, children, frame, interrupt, role, threads};
use crate::effects::effect;

#[derive(Clone, Debug)]
pub struct Options {
    /// The `sim` program that each actor's process runs.
    pub program: PathBuf,
    /// Gets the journals and logs of all processes at the end of the run, before they are deleted.
    pub journals: Option<Archive>,
    /// The runtime that runs the containers.
    pub runtime: RuntimeKind,
    /// The mechanism that cuts and delays the links between machines.
    pub links: network::LinkMechanism,
}

impl Default for Options {
    fn default() -> Options {
        // This path refers to the running program even if its file has been replaced.
        Options {
            program: "/proc/self/exe".into(),
            journals: None,
            runtime: RuntimeKind::Process,
            links: network::LinkMechanism::Auto,
        }
    }
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct RealOutcome {
    pub record: Record,
    /// How late each process was woken.
    pub lags: BTreeMap<Address, Lag>,
    pub efforts: Vec<(Address, Effort)>,
    /// The mechanisms that cut and delayed links between machines.
    pub links: LinkMeans,
    /// The resource usage of the containers that were running at the end of the run.
    pub stats: Vec<ContainerStats>,
    /// What this host could not do. The results are valid, but rest on that.
    pub shortcomings: Vec<String>,
    /// Problems with the run itself, for example a crashed process. If there are any, the results
    /// are invalid.
    pub troubles: Vec<String>,
}

/// How long all processes together may take to become ready. This is our choice: a thousand times
/// the time that they need on an idle machine.
const START_TIMEOUT: Span = Span::from_secs(20);
/// The time from sending [`ToChild::Go`] to the start of the plan. It is long enough for all
/// processes to receive the message before the start.
const HEAD_START_NANOS: u64 = 200_000_000;
/// How long processes may take to be informed of a cut. This is our choice: a hundred times the
/// time that they need on an idle machine, and a fifth of the smallest tolerance of `sim validate`.
const CUT_HEARD: Span = Span::from_millis(10);
/// How often the supervisor checks for an interrupt if nothing else wakes it.
const INTERRUPT_CHECK: Span = Span::from_secs(1);
/// How long processes may take to exit when they are asked to.
const END_TIMEOUT: Span = Span::from_secs(5);

/// The entry of [`RealOutcome::troubles`] for an interrupted run.
pub const INTERRUPTED: &str = "interrupted";

/// Lists everything in a plan that a real run does not support.
pub fn unsupported(plan: &Plan) -> Vec<String> {
    let mut why = Vec::new();
    if plan.initial == Initial::Running {
        why.push("\"initial\": \"running\" can only be simulated: a real cluster starts empty".to_owned());
    }
    if plan.external_policy.is_some() || plan.expected_length.is_some() {
        why.push("an external policy, and a trace without a \"duration\", can only be simulated".to_owned());
    }
    if plan.imported.is_some() {
        why.push("an imported cluster can only be simulated".to_owned());
    }
    if plan.study.is_some() || plan.scheduler_alone.is_some() {
        why.push("the scheduler alone can only be simulated".to_owned());
    } else if plan.docker.is_some() {
        why.push("a Docker host can only be simulated".to_owned());
    } else if plan.is_etcd_only() {
        why.push("a cluster of etcd alone can only be simulated".to_owned());
    } else if !plan.etcd_load.is_empty() || !plan.etcd_steps.is_empty() || plan.etcd.len() > plan.etcd_initial {
        why.push("clients of etcd and steps on etcd can only be simulated".to_owned());
    }
    if !plan.networking.balancers.is_empty() || plan.traffic.iter().any(|it| it.url.is_some() || it.port.is_some()) {
        why.push("load balancers, and \"url\" and \"port\" of traffic, can only be simulated".to_owned());
    }
    if plan.traffic.iter().any(|source| source.keep_alive > 0) {
        why.push("\"keepAlive\" of traffic can only be simulated".to_owned());
    }
    if plan.has_calls() || plan.traffic.iter().any(|source| source.outliers.is_some()) {
        why.push("\"calls\", \"needs\", \"errorRate\" and \"outlierDetection\" can only be simulated".to_owned());
    }
    let has_stored = plan.timings.apiserver.capacity.as_ref().is_some_and(|capacity| !capacity.stored.is_empty());
    if has_stored || plan.all_behaviours().any(Behaviour::uses_api) {
        why.push("\"api\", \"leaderElection\" and \"cluster.stored\" can only be simulated".to_owned());
    }
    if plan.behaviours.values().any(Behaviour::has_limits) {
        why.push("\"serving\" in behaviours can only be simulated".to_owned());
    }
    if plan.nodes.iter().any(|node| node.joins_later) {
        why.push("\"addNodes\" and \"replaceNodes\" can only be simulated".to_owned());
    }
    if plan.steps.iter().any(|step| step.action.is_resize()) {
        why.push("\"resize\" can only be simulated".to_owned());
    }
    if plan.cloud.is_some() {
        why.push("a cloud and node autoscalers can only be simulated".to_owned());
    }
    if plan.nodes.len() > NODES_MAX {
        why.push(format!("{} nodes are too many: a real run has addresses for {NODES_MAX}", plan.nodes.len()));
    }
    let actors = role::places(plan).len();
    if actors > ACTORS_MAX {
        why.push(format!("{actors} processes are too many: a real run has addresses for {ACTORS_MAX}"));
    }
    let specs = Specs::from_plan(plan);
    for fault in &plan.faults {
        let needs_pods =
            |lookup: &Lookup| lookup.choose.is_some() || lookup.of.iter().any(|of| matches!(of, LookupOf::Pods(_)));
        let is_known = !fault.lookup.as_ref().is_some_and(needs_pods);
        match effect(&fault.fault).filter(|_| is_known) {
            Some(real) => why.extend(real.refused(&specs).map(|reason| format!("\"{}\": {reason}", fault.description))),
            None => why.push(format!("\"{}\" can only be simulated", fault.description)),
        }
    }
    why
}

/// Runs a plan on this machine. `scenario` is the resolved text from which `plan` was made.
/// `progress` is called about once per second with the time since the start.
pub fn run(
    scenario: &str,
    mut plan: Plan,
    options: &Options,
    progress: &mut dyn FnMut(clustersim_base::Duration),
) -> io::Result<RealOutcome> {
    let meminfo = fs::read_to_string("/proc/meminfo")?;
    if let Some(lack) = capacity::lacks(&plan, &options.runtime, &meminfo, capacity::raise_open_files()?) {
        return Err(io::Error::other(lack));
    }
    plan.starts.within = Starts::APART;
    let folder = Folder::claim()?;
    let mut run = Supervisor::start(scenario, Arc::new(plan), options, &folder)?;
    run.supervise(progress);
    run.end();
    if let Some(journals) = &options.journals {
        keep(folder.path(), journals)?;
    }
    Ok(run.outcome())
}

/// The place to which the files of all processes are copied.
#[derive(Clone, Debug)]
pub struct Archive {
    pub folder: PathBuf,
    /// Copies one file. Its `name` is `PROCESS/FILE`.
    pub copy: fn(source: &Path, folder: &Path, name: &str) -> io::Result<()>,
}

/// Copies the journals and logs of all processes.
fn keep(from: &Path, archive: &Archive) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            for file in fs::read_dir(entry.path())? {
                let file = file?;
                let name = format!("{}/{}", entry.file_name().display(), file.file_name().display());
                (archive.copy)(&file.path(), &archive.folder, &name)?;
            }
        }
    }
    Ok(())
}

/// A message from another thread to the supervisor's thread.
enum Incoming {
    Child {
        process: usize,
        life: Incarnation,
        message: FromChild,
    },
    /// The output of a process has ended.
    Gone {
        process: usize,
        life: Incarnation,
    },
    Runtime(RuntimeNotice),
}

/// The process of an actor, across all its incarnations.
pub(crate) struct ActorProcess {
    pub(crate) address: Address,
    pub(crate) machine: MachineId,
    pub(crate) life: Incarnation,
    /// The running process, and the channel for frames to its input. A separate thread writes the
    /// frames, because a stopped process does not read its input.
    pub(crate) child: Option<(Child, Sender<Vec<u8>>)>,
    ready: bool,
    /// The fact that caused the start of the current incarnation.
    started_by: Cause,
    /// The numbers of the faults that keep the process down. The next field has those that keep it
    /// stopped.
    down: Vec<usize>,
    still: Vec<usize>,
}

impl ActorProcess {
    pub(crate) fn send(&self, message: &ToChild) {
        if let Some((_, frames)) = &self.child {
            // If the process has ended, the end of its output reports that.
            let _ = frames.send(frame::encode(message));
        }
    }

    fn signal(&self, signal: Signal) {
        if let Some((child, _)) = &self.child {
            // The process has not been reaped, so no other process can have its id.
            let _ = kill(Pid::from_raw(child.id().cast_signed()), signal);
        }
    }

    fn kill(&mut self) {
        self.signal(Signal::SIGKILL);
        if let Some((mut child, _)) = self.child.take() {
            let _ = child.wait();
        }
        self.ready = false;
    }
}

/// A real run in progress.
pub(crate) struct Supervisor {
    pub(crate) plan: Arc<Plan>,
    scenario: String,
    program: PathBuf,
    folder: PathBuf,
    block: u8,
    token: u128,
    addresses: Addresses,
    clock: MonotonicClock,
    incoming: Receiver<Incoming>,
    sender: Sender<Incoming>,
    pub(crate) processes: Vec<ActorProcess>,
    pub(crate) runtime: Box<dyn Runtime>,
    /// The faults that have begun and not ended, with resolved targets, indexed by fault number.
    active_faults: Vec<Option<FaultPlan>>,
    /// The facts that record the beginnings of the faults, indexed by fault number.
    pub(crate) fault_facts: Vec<Cause>,
    fault_infos: Vec<FaultInfo>,
    network: Option<KernelNetwork>,
    means: LinkMeans,
    /// The cuts by active faults, each with its fault's number. The next fields have the same form.
    cuts: Vec<(usize, Cut)>,
    slow_links: Vec<(usize, SlowLink)>,
    /// The additional duration of each sync. `None` means that no sync ends.
    slow_disks: Vec<(usize, MachineId, Option<Distribution>)>,
    powerless: Vec<(usize, MachineId)>,
    pub(crate) frozen: Vec<(usize, MachineId)>,
    /// Machines whose kubelet gets no responses from its container runtime.
    pub(crate) runtime_pauses: Vec<(usize, MachineId)>,
    /// Responses of container runtimes that are paused.
    pub(crate) held_answers: Vec<Answer>,
    /// Requests of kubelets whose disk is stalled or whose container runtime is paused, with the
    /// kubelet's incarnation.
    pub(crate) held_requests: Vec<(NodeId, Incarnation, Cause, ContainerOp)>,
    machine_boots: BTreeMap<MachineId, Incarnation>,
    facts: Vec<Entry>,
    next_fact: u64,
    etcd_leader: Option<(clustersim_base::Term, Address)>,
    /// The controller managers and schedulers that are currently leading.
    leading: Vec<Address>,
    lags: BTreeMap<Address, Lag>,
    efforts: Vec<(Address, Effort)>,
    stats: Vec<ContainerStats>,
    /// The number of processes that have reported their end.
    ended: usize,
    troubles: Vec<String>,
}

impl Supervisor {
    fn start(scenario: &str, plan: Arc<Plan>, options: &Options, folder: &Folder) -> io::Result<Supervisor> {
        let places = role::places(&plan);
        let (network, means, addresses) =
            network::create(options.links, Addresses::new(folder.block(), places.clone()))?;
        let process = |(address, machine): (Address, MachineId)| ActorProcess {
            address,
            machine,
            life: Incarnation(0),
            child: None,
            ready: false,
            started_by: Cause::NONE,
            down: Vec::new(),
            still: Vec::new(),
        };
        let (sender, incoming) = channel();
        let notice_sender = sender.clone();
        let notices = Arc::new(move |notice| {
            // This fails only when the run is over.
            let _ = notice_sender.send(Incoming::Runtime(notice));
        });
        let anchor = monotonic() + START_TIMEOUT.as_nanos() as u64;
        let clock = MonotonicClock { anchor, start: plan.start };
        let token = token()?;
        let runtime = made(&options.runtime, &options.program, &plan, clock, &addresses, folder, token, notices)?;
        let mut run = Supervisor {
            scenario: scenario.to_owned(),
            program: options.program.clone(),
            folder: folder.path().to_owned(),
            block: folder.block(),
            token,
            addresses,
            clock,
            incoming,
            sender,
            processes: places.into_iter().map(process).collect(),
            runtime,
            active_faults: vec![None; plan.faults.len()],
            fault_facts: vec![Cause::NONE; plan.faults.len()],
            fault_infos: Vec::new(),
            network,
            means,
            cuts: Vec::new(),
            slow_links: Vec::new(),
            slow_disks: Vec::new(),
            powerless: Vec::new(),
            frozen: Vec::new(),
            runtime_pauses: Vec::new(),
            held_answers: Vec::new(),
            held_requests: Vec::new(),
            machine_boots: BTreeMap::new(),
            facts: Vec::new(),
            next_fact: 1,
            etcd_leader: None,
            leading: Vec::new(),
            lags: BTreeMap::new(),
            efforts: Vec::new(),
            stats: Vec::new(),
            ended: 0,
            troubles: Vec::new(),
            plan,
        };
        for number in 0..run.processes.len() {
            run.spawn(number)?;
        }
        let deadline = monotonic() + START_TIMEOUT.as_nanos() as u64;
        while run.processes.iter().any(|process| !process.ready) {
            if interrupt::asked() {
                return Err(io::Error::other(INTERRUPTED));
            }
            let left = Span::from_nanos(deadline.saturating_sub(monotonic()));
            // An interrupt does not wake this loop, so it has to check for one regularly.
            let Ok(incoming) = run.incoming.recv_timeout(left.min(INTERRUPT_CHECK)) else {
                if !left.is_zero() {
                    continue;
                }
                let silent: Vec<_> =
                    run.processes.iter().filter(|one| !one.ready).map(|one| one.address.to_string()).collect();
                return Err(io::Error::other(format!(
                    "these processes were not ready after {START_TIMEOUT:?}: {}",
                    silent.join(", ")
                )));
            };
            run.receive(incoming);
            if let Some(trouble) = run.troubles.first() {
                return Err(io::Error::other(trouble.clone()));
            }
        }
        run.clock.anchor = monotonic() + HEAD_START_NANOS;
        run.runtime.set_clock(run.clock);
        for process in &run.processes {
            process.send(&ToChild::Go { anchor: run.clock.anchor, begins: run.plan.begins(process.address) });
        }
        Ok(run)
    }

    /// Starts the next incarnation of a process.
    fn spawn(&mut self, number: usize) -> io::Result<()> {
        let process = &mut self.processes[number];
        process.life = process.life.next();
        let folder = self.folder.join(process.address.to_string());
        fs::create_dir_all(&folder)?;
        let errors = File::options().create(true).append(true).open(folder.join("log"))?;
        let mut command = children::command(&self.program, "role");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors);
        // In its own process group, the child does not receive Ctrl-C. Only the supervisor does,
        // and it then ends the processes.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        let mut child = command.spawn()?;
        let setup = Setup {
            scenario: self.scenario.clone(),
            actor: process.address,
            incarnation: process.life,
            machine_boot: self.machine_boots.get(&process.machine).copied().unwrap_or(Incarnation(1)),
            block: self.block,
            token: self.token,
            folder: folder.to_string_lossy().into_owned(),
            supervisor: std::process::id(),
            namespace: self.network.as_ref().and_then(|network| network.namespace(process.address, process.machine)),
        };
        let mut input = child.stdin.take().expect("the process's input is piped");
        let output = child.stdout.take().expect("the process's output is piped");
        frame::write(&mut input, &setup)?;
        input.flush()?;
        let (frames, to_write) = channel::<Vec<u8>>();
        threads::spawn(move || {
            while let Ok(frame) = to_write.recv() {
                if input.write_all(&frame).and_then(|()| input.flush()).is_err() {
                    return;
                }
            }
        });
        process.child = Some((child, frames));
        let (sender, life) = (self.sender.clone(), process.life);
        threads::spawn(move || {
            let mut output = io::BufReader::new(output);
            while let Ok(Some(message)) = frame::next(&mut output) {
                if sender.send(Incoming::Child { process: number, life, message }).is_err() {
                    return;
                }
            }
            let _ = sender.send(Incoming::Gone { process: number, life });
        });
        Ok(())
    }

    fn supervise(&mut self, progress: &mut dyn FnMut(clustersim_base::Duration)) {
        let end = self.plan.start + self.plan.length();
        let mut due: Vec<(Time, usize, bool)> = Vec::new();
        for (number, fault) in self.plan.faults.iter().enumerate() {
            due.push((fault.at, number, true));
            due.extend(fault.ends().map(|until| (until, number, false)));
        }
        due.sort();
        let mut due = due.into_iter().peekable();
        let mut next_progress = self.plan.start;
        while self.troubles.is_empty() {
            let now = self.clock.now();
            if now >= end {
                return;
            }
            if interrupt::asked() {
                return self.troubles.push(INTERRUPTED.to_owned());
            }
            if now >= next_progress {
                progress(now.since(self.plan.start));
                next_progress = now + clustersim_base::Duration::from_secs(1);
            }
            if let Some((_, number, begins)) = due.next_if(|(at, ..)| *at <= now) {
                if begins {
                    self.begin_fault(number)
                } else {
                    self.end_fault(number)
                }
                continue;
            }
            let next = due.peek().map_or(end, |(at, ..)| (*at).min(end)).min(next_progress);
            if let Ok(incoming) = self.incoming.recv_timeout(self.clock.until(next)) {
                self.receive(incoming);
            }
        }
    }

    fn receive(&mut self, incoming: Incoming) {
        match incoming {
            Incoming::Child { process, life, message } => {
                // Facts of earlier incarnations count, too.
                if let FromChild::Facts(facts) = message {
                    return self.take_facts(self.processes[process].address, facts);
                }
                if life == self.processes[process].life {
                    self.receive_from(process, message);
                }
            }
            Incoming::Gone { process, life } => {
                let child = &mut self.processes[process];
                if life == child.life && child.child.is_some() && !self.lags.contains_key(&child.address) {
                    child.kill();
                    let log =
                        fs::read_to_string(self.folder.join(child.address.to_string()).join("log")).unwrap_or_default();
                    let last = log.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or("its log is empty");
                    self.troubles.push(format!("{} crashed: {last}", child.address));
                }
            }
            Incoming::Runtime(notice) => {
                let mut answers = Vec::new();
                self.runtime.notice(notice, &mut answers);
                self.answer(answers);
            }
        }
    }

    fn receive_from(&mut self, number: usize, message: FromChild) {
        let process = &mut self.processes[number];
        match message {
            FromChild::Ready => {
                process.ready = true;
                let machine = process.machine;
                let (links, disk) = (self.links(), self.disk(machine));
                let process = &mut self.processes[number];
                process.send(&ToChild::Links(links));
                process.send(&ToChild::Disk(disk));
                // A restarted process begins at once. The first incarnations begin together when
                // all are ready.
                if process.life.0 > 1 {
                    process.send(&ToChild::Go { anchor: self.clock.anchor, begins: self.plan.start });
                }
            }
            FromChild::Container(cause, op) => {
                let Address::Kubelet(node) = process.address else { return };
                let (life, machine) = (process.life, process.machine);
                if self.holds_back_request(machine, &op) {
                    if op == ContainerOp::List {
                        self.report_silent_runtime(machine);
                    }
                    return self.held_requests.push((node, life, cause, op));
                }
                self.request(node, life, cause, op);
            }
            FromChild::Endpoints(cause, change) => {
                let message = ToChild::Endpoints(cause, change);
                for process in self.processes.iter().filter(|process| matches!(process.address, Address::Traffic(_))) {
                    process.send(&message);
                }
            }
            FromChild::Ended(lag, effort) => {
                self.efforts.push((process.address, effort));
                self.lags.insert(process.address, lag);
                self.ended += 1;
            }
            FromChild::Facts(_) => unreachable!("`receive` has already handled facts"),
        }
    }

    pub(crate) fn request(&mut self, node: NodeId, life: Incarnation, cause: Cause, op: ContainerOp) {
        let mut answers = Vec::new();
        self.runtime.request(node, life, cause, op, &mut answers);
        self.answer(answers);
    }

    fn take_facts(&mut self, from: Address, mut facts: Vec<Entry>) {
        for entry in &mut facts {
            match &entry.fact.what {
                What::BecameLeader { term } if self.etcd_leader.is_none_or(|(known, _)| known < *term) => {
                    self.etcd_leader = Some((*term, from));
                }
                // Only the supervisor knows why the process was started.
                What::Started => entry.cause = self.processes[self.addresses.number(from)].started_by.as_fact(),
                What::Leading => self.leading.push(from),
                What::StoppedLeading => self.leading.retain(|leader| *leader != from),
                _ => {}
            }
        }
        self.facts.extend(facts);
    }

    /// Delivers responses of container runtimes to kubelets, or holds them back.
    pub(crate) fn answer(&mut self, answers: Vec<Answer>) {
        for answer in answers {
            if self.holds_back_answer(&answer) {
                self.held_answers.push(answer);
                continue;
            }
            let Answer { node, asked, cause, event } = answer;
            let kubelet = &mut self.processes[self.addresses.number(Address::Kubelet(node))];
            if asked.is_none_or(|life| life == kubelet.life) {
                kubelet.send(&ToChild::Container(cause, Box::new(event)));
            }
        }
    }

    /// Records a fact of the supervisor itself.
    fn record(&mut self, cause: Cause, subject: Subject, what: What) -> Cause {
        let id = FactId(self.next_fact);
        self.next_fact += 1;
        self.facts.push(Entry { id, at: self.clock.now(), cause: cause.as_fact(), fact: Fact::new(subject, what) });
        Cause::fact(id)
    }

    /// Asks all processes to exit, and kills those that take too long.
    fn end(&mut self) {
        let mut asked = 0;
        for process in &self.processes {
            if process.child.is_some() {
                process.signal(Signal::SIGCONT);
                process.send(&ToChild::End);
                asked += 1;
            }
        }
        let deadline = monotonic() + END_TIMEOUT.as_nanos() as u64;
        while self.ended < asked && self.troubles.is_empty() {
            let left = Span::from_nanos(deadline.saturating_sub(monotonic()));
            let Ok(incoming) = self.incoming.recv_timeout(left) else {
                self.troubles
                    .push(format!("{} of {asked} processes did not exit within {END_TIMEOUT:?}", asked - self.ended));
                break;
            };
            if !matches!(incoming, Incoming::Runtime(_)) {
                self.receive(incoming);
            }
        }
        // If the run has failed, the statistics are meaningless.
        if self.troubles.is_empty() {
            self.stats = self.runtime.stats();
        }
        self.processes.iter_mut().for_each(ActorProcess::kill);
        self.runtime.end();
    }

    fn outcome(&mut self) -> RealOutcome {
        let plan = &self.plan;
        let facts = merge_facts(std::mem::take(&mut self.facts));
        let record = Record {
            has_reasons: true,
            scenario: ScenarioInfo {
                name: plan.name.clone(),
                description: plan.description.clone(),
                seed: plan.seed,
                start: plan.start,
                end: plan.start + plan.length(),
                nodes: plan.nodes.iter().map(node_info).collect(),
                etcd_members: plan.etcd.len() as u16,
                faults: std::mem::take(&mut self.fault_infos),
                traffic: plan
                    .traffic
                    .iter()
                    .flat_map(|source| source.from.iter().map(|_| source.service.clone()))
                    .collect(),
            },
            facts,
            ..Record::default()
        };
        let (lags, links, stats) =
            (std::mem::take(&mut self.lags), self.means.clone(), std::mem::take(&mut self.stats));
        let efforts = std::mem::take(&mut self.efforts);
        let mut shortcomings = self.runtime.shortcomings();
        if folder::is_in_memory(&self.folder) {
            shortcomings.push(
                "etcd's log was in memory, so its syncs took no time: set TMPDIR to a folder on a disk".to_owned(),
            );
        }
        RealOutcome { record, lags, efforts, links, stats, shortcomings, troubles: std::mem::take(&mut self.troubles) }
    }
}

/// Creates the container runtime of a run, and removes the leftovers of earlier runs from it.
#[expect(clippy::too_many_arguments, reason = "a runtime needs most of a run's state")]
pub(super) fn made(
    kind: &RuntimeKind,
    program: &Path,
    plan: &Arc<Plan>,
    clock: MonotonicClock,
    addresses: &Addresses,
    folder: &Folder,
    token: u128,
    notices: Notices,
) -> io::Result<Box<dyn Runtime>> {
    let addresses = addresses.clone();
    Ok(match kind {
        RuntimeKind::Process => {
            Box::new(ProcessRuntime::new(program.to_owned(), Arc::clone(plan), clock, addresses, notices))
        }
        RuntimeKind::Docker(socket) => {
            let engine = DockerEngine::connect(socket)?;
            let labels = Labels::new(folder, token);
            engine.clean(|block| block == folder.block() || Folder::is_dead(block))?;
            Box::new(DockerRuntime::new(engine, program, labels, plan, clock, addresses, notices)?)
        }
    })
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.processes.iter_mut().for_each(ActorProcess::kill);
    }
}

/// Returns 128 random bits. Processes use them to recognise connections of the same run.
fn token() -> io::Result<u128> {
    let mut bytes = [0; 16];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(u128::from_le_bytes(bytes))
}
