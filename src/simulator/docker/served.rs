//! Docker hosts whose engines are open to outside clients. A live run and its replay both use
//! [`HostsRun::feed`].

use clustersim_base::random::Seed;
use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::{Cause, Duration, Name, Order, SortedSet, Time};
use clustersim_containers::docker::api::{Connection, Input, Output};
use clustersim_containers::docker::host::{Act, Host, What};
use clustersim_containers::shell::network::{Reply, Request};

use super::hosts::{HostsRecord, Site};
use super::{DockerPlan, RegistryFault, typed_on};
use crate::engine::plan::{Ends, OutsideInput, Plan};
use crate::engine::record::Record;
use crate::models::registry::Registry;
use crate::models::registry::Trouble;

/// A fault of hosts or of a registry. Its times count from `Time::ZERO`.
#[derive(Clone, Debug, PartialEq)]
pub struct HostFault {
    pub description: String,
    pub at: Time,
    /// A fault that was cancelled ends before it begins.
    pub until: Option<Time>,
    pub ends: Ends,
    /// The indexes of the hosts that it hits, and what happens to each at its beginning and end.
    pub hosts: Vec<usize>,
    pub begin: Vec<Act>,
    pub end: Vec<Act>,
    /// Its end in words. `None` if reports don't list the end.
    pub recovery: Option<&'static str>,
    /// Its effect on one registry or mirror, or with `None` on all registries.
    pub trouble: Option<(Option<Name>, Trouble)>,
    /// The image that it removes from its registry.
    pub missing_image: Option<Name>,
}

impl HostFault {
    /// A fault that has no effect yet, and can be ended.
    pub fn new(description: String, at: Time, lasts: Option<Duration>) -> HostFault {
        let (until, (hosts, begin, end)) = (lasts.map(|span| at + span), Default::default());
        HostFault {
            description,
            at,
            until,
            ends: Ends::WhenUndone,
            hosts,
            begin,
            end,
            recovery: None,
            trouble: None,
            missing_image: None,
        }
    }

    pub fn is_cancelled(&self) -> bool {
        self.until.is_some_and(|until| until < self.at)
    }

    /// Its beginning and end in words, for each host. `names` has the names of all hosts.
    pub fn words(&self, names: &[Name]) -> Vec<(Time, String)> {
        let is_of_registry = self.trouble.is_some() || self.missing_image.is_some();
        let hosts = self.hosts.iter().map(|host| names[*host].as_str()).chain(is_of_registry.then_some(""));
        let texts = [Some((self.at, self.description.as_str())), self.until.zip(self.recovery)];
        hosts.flat_map(|host| texts.into_iter().flatten().map(move |(at, text)| (at, typed_on(host, text)))).collect()
    }

    pub fn of_registry(&self) -> Option<RegistryFault> {
        let (server, trouble) = self.trouble.clone()?;
        Some(RegistryFault { server, trouble, begins: self.at, ends: self.until.unwrap_or(Time::NEVER) })
    }
}

/// A run of hosts that can be paused at any instant. Its methods take and return the times of the
/// plan, which begin at `Plan::start`.
pub struct HostsRun {
    plan: Plan,
    site: Site,
    /// Counted from `Time::ZERO`, like all times of the hosts.
    now: Time,
    faults: Vec<HostFault>,
    /// When each fault begins, and when it ends (true).
    changes: SortedSet<(Time, usize, bool)>,
    /// The connections whose answers have not ended, each with the index of its host.
    open: SortedSet<(usize, Connection)>,
    outputs: Vec<(Connection, Output)>,
}

fn hosts_of(plan: &Plan) -> &DockerPlan {
    plan.docker.as_ref().expect("the plan has Docker hosts")
}

impl HostsRun {
    /// The plan must have Docker hosts.
    pub fn new(plan: Plan) -> HostsRun {
        let until = if plan.served.is_some() { Time::NEVER } else { Time::ZERO + plan.length() };
        let mut site = Site::new(hosts_of(&plan), Seed(plan.seed), until);
        let zero = plan.start.nanos().saturating_add(EPOCH_UNIX_SECONDS as u64 * 1_000_000_000);
        if plan.served.is_some() {
            for host in site.hosts.iter_mut() {
                host.serve(zero);
            }
        }
        let (planned, (faults, changes, open, outputs)) = (hosts_of(&plan).faults.clone(), Default::default());
        let mut run = HostsRun { plan, site, now: Time::ZERO, faults, changes, open, outputs };
        run.add_faults(planned);
        run
    }

    /// Repeats a recorded run.
    pub(super) fn replay(plan: &Plan) -> Record {
        let (mut run, end) = (HostsRun::new(plan.clone()), plan.start + plan.length());
        for (at, input) in plan.served.iter().flat_map(|served| served.inputs.iter()).take_while(|(at, _)| *at <= end) {
            run.feed(*at, input.clone());
            run.outputs.clear();
        }
        run.run_until(end);
        run.finish()
    }

    /// The time of the plan for a time of the hosts.
    pub fn date(&self, at: Time) -> Time {
        if at == Time::NEVER { at } else { self.plan.start + at.since(Time::ZERO) }
    }

    pub fn now(&self) -> Time {
        self.date(self.now)
    }

    pub fn hosts(&self) -> &[Host] {
        &self.site.hosts
    }

    /// The names of the hosts. A single host may have an empty one.
    pub fn names(&self) -> Vec<Name> {
        hosts_of(&self.plan).hosts().map(|host| host.name.clone()).collect()
    }

    pub fn faults(&self) -> &[HostFault] {
        &self.faults
    }

    /// The connections whose answers have not ended, each with the index of its host.
    pub fn connections(&self) -> Vec<(usize, Connection)> {
        self.open.iter().copied().collect()
    }

    /// Whether an image is being pulled or pushed.
    pub fn has_transfers(&self) -> bool {
        self.site.has_transfers()
    }

    /// Why the run cannot go on, if it has taken too many steps.
    pub fn overrun(&self) -> Option<&str> {
        let mut facts = self.site.hosts.iter().find(|host| host.is_overrun())?.facts().iter().rev();
        facts.find_map(|fact| if let What::Overrun(why) = &fact.what { Some(why.as_str()) } else { None })
    }

    fn deadline(&self) -> Time {
        self.site.deadline().min(self.changes.first().map_or(Time::NEVER, |(at, ..)| *at)).max(self.now)
    }

    pub fn next_event(&self) -> Time {
        self.date(self.deadline())
    }

    /// Runs up to and including `until`.
    pub fn run_until(&mut self, until: Time) {
        while !self.run_some(until, u32::MAX) {}
    }

    /// Runs towards `until`, but stops after an instant with outputs, or after `instants` instants.
    /// Returns whether nothing is left to do.
    pub fn run_some(&mut self, until: Time, instants: u32) -> bool {
        let (until, outputs) = (Time::ZERO + until.since(self.plan.start), self.outputs.len());
        for _ in 0..instants {
            let next = self.deadline();
            if self.overrun().is_some() {
                return true;
            } else if next > until {
                self.now = self.now.max(until);
                return true;
            } else if next > self.now && self.outputs.len() > outputs {
                break;
            }
            self.now = next;
            while let Some((_, number, ends)) = self.changes.first().copied().filter(|(at, ..)| *at <= next) {
                self.changes.pop_first();
                self.change(number, ends);
            }
            self.site.wake(next);
            self.collect();
        }
        false
    }

    /// Runs up to and including `at`, and then passes an input.
    pub fn feed(&mut self, at: Time, input: OutsideInput) {
        self.run_until(at);
        match input {
            OutsideInput::Docker(host, connection, input) if host < self.site.hosts.len() => {
                match *input {
                    Input::Open(_) => _ = self.open.insert((host, connection)),
                    Input::HangUp => _ = self.open.remove(&(host, connection)),
                    Input::Bytes(_) | Input::EndOfInput => {}
                }
                // A transfer can only begin when the registry has been woken.
                self.site.wake(self.now);
                self.site.hosts[host].input(self.now, connection, *input);
                self.site.read_messages();
                self.collect();
            }
            OutsideInput::HostFaults(faults) => self.add_faults(faults),
            OutsideInput::EndFault(number) => self.end_fault(number as usize),
            // Only an edited journal has these.
            OutsideInput::Docker(..)
            | OutsideInput::Request(_)
            | OutsideInput::Reader(_)
            | OutsideInput::Faults(_)
            | OutsideInput::AddNode(_)
            | OutsideInput::Exit(..)
            | OutsideInput::Touch(_)
            | OutsideInput::Hit(_)
            | OutsideInput::BeginStep(_)
            | OutsideInput::Reply(..) => {}
        }
    }

    /// Gives the registries of a cluster what the hosts have pushed, and takes their faults.
    pub(crate) fn share_registries(&mut self, registry: &mut Registry, troubles: Vec<(Option<Name>, Trouble)>) {
        for (name, index) in self.site.published.drain(..) {
            registry.add_name(&name, &index);
        }
        registry.await_pushes(&self.site.shared.own, self.plan.served.is_some() && self.plan.imported.is_none());
        self.site.registry.copy_removals(registry);
        let present = self.site.shared.troubles.iter().map(|fault| (fault.server.clone(), fault.trouble));
        if !present.eq(troubles.iter().cloned()) {
            let lasting = |(server, trouble)| RegistryFault { server, trouble, begins: self.now, ends: Time::NEVER };
            self.site.set_troubles(self.now, troubles.into_iter().map(lasting).collect());
        }
    }

    pub fn has_outputs(&self) -> bool {
        !self.outputs.is_empty()
    }

    /// The reply to a request at a published port of the host with this index.
    pub fn visit(&self, host: usize, port: u16, request: &Request) -> Reply {
        self.site.hosts[host].visit(self.now, port, request)
    }

    fn collect(&mut self) {
        for (number, host) in self.site.hosts.iter_mut().enumerate() {
            for (connection, output) in host.outputs() {
                if matches!(output, Output::End | Output::Cut) {
                    self.open.remove(&(number, connection));
                }
                self.outputs.push((connection, output));
            }
        }
    }

    /// Takes what the engines have sent to their clients.
    pub fn take_outputs(&mut self) -> Vec<(Connection, Output)> {
        std::mem::take(&mut self.outputs)
    }

    /// The times of the faults count from now.
    fn add_faults(&mut self, faults: Vec<HostFault>) {
        for fault in faults {
            let later = |at: Time| self.now + at.since(Time::ZERO);
            let (number, at, until) = (self.faults.len(), later(fault.at), fault.until.map(later));
            self.changes.insert((at, number, false));
            self.changes.extend(until.map(|until| (until, number, true)));
            self.faults.push(HostFault { at, until, ..fault });
        }
    }

    fn end_fault(&mut self, number: usize) {
        let now = self.now;
        let is_open = |it: &&mut HostFault| it.ends == Ends::WhenUndone && it.until.is_none_or(|until| until > now);
        let Some(fault) = self.faults.get_mut(number).filter(|fault| fault.at > now || is_open(fault)) else { return };
        fault.until = Some(now);
        self.changes.retain(|(_, other, _)| *other != number);
        self.changes.extend((!fault.is_cancelled()).then_some((now, number, true)));
    }

    fn change(&mut self, number: usize, ends: bool) {
        let (now, fault) = (self.now, &self.faults[number]);
        if fault.trouble.is_some() {
            self.site.set_troubles(now, self.faults.iter().filter_map(HostFault::of_registry).collect());
        }
        if let Some(image) = &fault.missing_image {
            let removal = if ends { None } else { Some((image.clone(), Cause::NONE)) };
            self.site.registry.set_removed(number as u32, removal);
        }
        for host in &fault.hosts {
            // A host recovers when the last of its faults has ended.
            let holds = |it: &HostFault| {
                it.at <= now
                    && it.until.is_none_or(|until| until > now)
                    && it.end.contains(&Act::StartEngine)
                    && it.hosts.contains(host)
            };
            if !ends || !fault.end.contains(&Act::StartEngine) || !self.faults.iter().any(holds) {
                let acts = if ends { &fault.end } else { &fault.begin };
                acts.iter().for_each(|act| self.site.hosts[*host].add(now, act.clone()));
            }
        }
    }

    /// The record so far, without the log of images.
    pub fn snapshot(&self) -> Record {
        self.record(self.site.snapshot(self.now))
    }

    pub fn finish(mut self) -> Record {
        let hosts = self.site.finish(self.plan.start, self.now);
        self.record(hosts)
    }

    fn record(&self, mut hosts: HostsRecord) -> Record {
        let (mut plan, mut docker, names) = (self.plan.clone(), hosts_of(&self.plan).clone(), self.names());
        plan.served.get_or_insert_default().end = Some(self.now());
        docker.acts.extend(self.faults.iter().filter(|it| !it.is_cancelled()).flat_map(|it| it.words(&names)));
        docker.acts.order_by_key(|(at, _)| *at);
        // Clients may stop any service, so none has to run at the end.
        if let Some(compose) = hosts.compose.as_mut()
            && self.plan.served.is_some()
        {
            compose.leave_unjudged();
            compose.implied.clear();
        }
        super::record(&plan, &docker, hosts)
    }
}
