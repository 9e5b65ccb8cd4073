//! Faults in a real cluster: signals to processes, cut and slow links, slow disks, and faults of
//! the containers of a machine. The files in `host/faults` define which of these each fault uses.

use clustersim_base::{Cause, Incarnation};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::{Address, MachineId, NodeId};
use clustersim_simulator::engine::plan::{Leader, Link, Whereabouts};
use clustersim_simulator::models::distribution::Distribution;
use nix::sys::signal::Signal;

use super::{CUT_HEARD, Supervisor};
use crate::control::{By, Cut, DiskTrouble, FaultyLinks, SlowLink, ToChild};
use crate::effects::effect;
use crate::threads;

impl Supervisor {
    pub(super) fn begin_fault(&mut self, number: usize) {
        let plan = self.plan.faults[number].resolved(&self.plan, self);
        let what = What::FaultInjected { fault: number as u32, description: plan.description.clone() };
        let cause = self.record(Cause::NONE, Subject::Place(plan.description.clone()), what);
        self.fault_facts[number] = cause;
        let names: Vec<_> = self.plan.machines.iter().map(|machine| machine.name.clone()).collect();
        self.fault_infos.push(plan.info(self.clock.now(), &names));
        match effect(&plan.fault) {
            Some(real) => real.begin(self, number, cause),
            None => self.troubles.push(format!("\"{}\" can only be simulated", plan.description)),
        }
        self.active_faults[number] = Some(plan);
    }

    pub(super) fn end_fault(&mut self, number: usize) {
        let Some(plan) = self.active_faults[number].take() else { return };
        let what = What::FaultEnded { fault: number as u32, description: plan.description.clone() };
        let cause = self.record(self.fault_facts[number], Subject::Place(plan.description.clone()), what);
        self.powerless.retain(|(fault, _)| *fault != number);
        self.frozen.retain(|(fault, _)| *fault != number);
        self.cuts.retain(|(fault, _)| *fault != number);
        self.slow_links.retain(|(fault, _)| *fault != number);
        self.update_links();
        let recovered: Vec<MachineId> =
            self.slow_disks.extract_if(.., |(fault, ..)| *fault == number).map(|(_, machine, _)| machine).collect();
        self.update_disks(&recovered);
        self.end_runtime_pauses(number, cause);
        if let Some(real) = effect(&plan.fault) {
            real.end(self);
        }
        for process in 0..self.processes.len() {
            let one = &mut self.processes[process];
            let (was_still, was_down) = (one.still.contains(&number), one.down.contains(&number));
            one.still.retain(|fault| *fault != number);
            one.down.retain(|fault| *fault != number);
            if was_still && one.still.is_empty() {
                one.signal(Signal::SIGCONT);
            }
            one.started_by = cause;
            if was_down
                && one.down.is_empty()
                && let Err(error) = self.spawn(process)
            {
                self.troubles.push(format!("{} could not be restarted: {error}", self.processes[process].address));
            }
        }
    }

    /// Kills a process. It is restarted when the last fault that keeps it down ends.
    pub(crate) fn hold_down(&mut self, fault: usize, address: Address, cause: Cause) {
        let process = &mut self.processes[self.addresses.number(address)];
        let first = process.down.is_empty();
        process.down.push(fault);
        if first {
            process.kill();
            self.leading.retain(|leader| *leader != address);
            self.record(cause, Subject::Actor(address), What::Stopped);
        }
    }

    /// Stops a process (SIGSTOP) until the last fault that keeps it stopped ends.
    pub(crate) fn hold_still(&mut self, fault: usize, address: Address) {
        let process = &mut self.processes[self.addresses.number(address)];
        process.still.push(fault);
        process.signal(Signal::SIGSTOP);
    }

    /// Ends all processes and containers on these machines.
    pub(crate) fn power_off(&mut self, fault: usize, machines: &[MachineId], cause: Cause) {
        self.update_links();
        // Peers must receive the cut before the kernel resets the connections of killed processes.
        threads::pause(CUT_HEARD);
        for machine in machines {
            self.powerless.push((fault, *machine));
            for node in self.nodes_on(*machine) {
                self.runtime.lose(node);
                // Requests and answers that were held back are lost, too.
                self.held_requests.retain(|(of, ..)| *of != node);
                self.held_answers.retain(|answer| answer.node != node);
            }
            self.runtime_pauses.retain(|(_, of)| of != machine);
            for address in self.processes_on(*machine) {
                self.hold_down(fault, address, cause);
            }
            if let Some(network) = &mut self.network
                && let Err(error) = network.lose(*machine)
            {
                self.troubles.push(format!("cannot recreate the network of a machine: {error}"));
            }
            let boot = self.machine_boots.entry(*machine).or_insert(Incarnation(1));
            *boot = boot.next();
        }
    }

    pub(crate) fn has_no_power(&self, machine: MachineId) -> bool {
        self.powerless.iter().any(|(_, of)| *of == machine)
    }

    /// Stops all processes and containers of these machines. The transport keeps messages to them.
    /// A link that is down would lose the messages.
    pub(crate) fn freeze(&mut self, fault: usize, machines: &[MachineId]) {
        for machine in machines {
            self.frozen.push((fault, *machine));
            self.cut_off(fault, *machine, By::Standstill);
        }
        self.update_links();
        for machine in machines {
            self.nodes_on(*machine).into_iter().for_each(|node| self.runtime.freeze(node, true));
            for address in self.processes_on(*machine) {
                self.hold_still(fault, address);
            }
        }
    }

    pub(crate) fn thaw_containers(&mut self, machines: &[MachineId]) {
        for machine in machines {
            self.nodes_on(*machine).into_iter().for_each(|node| self.runtime.freeze(node, false));
        }
    }

    /// The mechanism for cuts in which messages are lost.
    fn cutter(&self) -> By {
        if self.network.is_some() { By::Kernel } else { By::Loss }
    }

    pub(crate) fn cut_link(&mut self, fault: usize, link: &Link, one_way: bool) {
        let by = self.cutter();
        for (from, to) in link.from.iter().flat_map(|from| link.to.iter().map(move |to| (*from, *to))) {
            self.cuts.push((fault, Cut { from, to, by }));
            if !one_way {
                self.cuts.push((fault, Cut { from: to, to: from, by }));
            }
        }
        self.update_links();
    }

    /// Cuts all links of a machine. This takes effect with the next [`Supervisor::update_links`].
    pub(crate) fn isolate(&mut self, fault: usize, machine: MachineId) {
        self.cut_off(fault, machine, self.cutter());
    }

    fn cut_off(&mut self, fault: usize, machine: MachineId, by: By) {
        // This includes the machine of the clients outside the cluster, which is not in the plan.
        for other in (0..=self.plan.machines.len() as u32).map(MachineId).filter(|other| *other != machine) {
            self.cuts.push((fault, Cut { from: machine, to: other, by }));
            self.cuts.push((fault, Cut { from: other, to: machine, by }));
        }
    }

    pub(crate) fn slow_link(&mut self, fault: usize, link: &Link, latency: &Distribution, loss: f64) {
        for (from, to) in [(&link.from, &link.to), (&link.to, &link.from)] {
            let (from, to, latency) = (from.clone(), to.clone(), latency.clone());
            let mut slow = SlowLink { from, to, latency, loss, by_kernel: false };
            slow.by_kernel = self.network.as_ref().is_some_and(|network| network.delays(&slow));
            if !slow.by_kernel {
                self.means.delays_by_transport();
            }
            self.slow_links.push((fault, slow));
        }
        self.update_links();
    }

    pub(super) fn links(&self) -> FaultyLinks {
        let mut cuts: Vec<_> = self.cuts.iter().map(|(_, cut)| *cut).collect();
        cuts.sort();
        cuts.dedup();
        FaultyLinks { cuts, slow: self.slow_links.iter().map(|(_, link)| link.clone()).collect() }
    }

    /// Makes the kernel and all processes apply the current cuts and slow links.
    fn update_links(&mut self) {
        let links = self.links();
        if let Some(network) = &mut self.network {
            let cuts: Vec<_> =
                links.cuts.iter().filter(|cut| cut.by == By::Kernel).map(|cut| (cut.from, cut.to)).collect();
            let slow = links.slow.iter().filter(|link| link.by_kernel).cloned().collect();
            if let Err(error) = network.set(&cuts, slow) {
                self.troubles.push(format!("cannot cut or restore links: {error}"));
            }
        }
        for process in &self.processes {
            process.send(&ToChild::Links(links.clone()));
        }
    }

    /// Adds `latency` to each sync of these machines. If it is `None`, no sync ends.
    pub(crate) fn slow_disks(&mut self, fault: usize, machines: &[MachineId], latency: Option<&Distribution>) {
        self.slow_disks.extend(machines.iter().map(|machine| (fault, *machine, latency.cloned())));
        self.update_disks(machines);
    }

    pub(crate) fn disk(&self, machine: MachineId) -> DiskTrouble {
        let of_it = || self.slow_disks.iter().filter(move |(_, of, _)| *of == machine).map(|(.., extra)| extra);
        DiskTrouble { extra: of_it().flatten().cloned().collect(), stalled: of_it().any(Option::is_none) }
    }

    /// Sends the current disk faults to the processes on these machines.
    fn update_disks(&mut self, machines: &[MachineId]) {
        for machine in machines {
            let disk = ToChild::Disk(self.disk(*machine));
            for process in self.processes.iter().filter(|process| process.machine == *machine) {
                process.send(&disk);
            }
        }
        self.send_held_requests();
    }

    /// Sends all held requests to the container runtimes, except for those that must still wait.
    pub(crate) fn send_held_requests(&mut self) {
        for (node, life, cause, op) in std::mem::take(&mut self.held_requests) {
            match self.holds_back_request(self.plan.nodes[node.0 as usize].machine, &op) {
                true => self.held_requests.push((node, life, cause, op)),
                false => self.request(node, life, cause, op),
            }
        }
    }

    fn processes_on(&self, machine: MachineId) -> Vec<Address> {
        self.processes.iter().filter(|process| process.machine == machine).map(|process| process.address).collect()
    }

    fn nodes_on(&self, machine: MachineId) -> Vec<NodeId> {
        let nodes = self.plan.nodes.iter().enumerate().filter(|(_, node)| node.machine == machine);
        nodes.map(|(number, _)| NodeId(number as u32)).collect()
    }
}

impl Whereabouts for Supervisor {
    fn leaders(&self, of: Leader) -> Vec<Address> {
        let leading = self.leading.iter().copied();
        match of {
            Leader::Etcd => self.etcd_leader.iter().map(|(_, address)| *address).collect(),
            Leader::ControllerManager => leading.filter(|address| matches!(address, Address::Manager(_))).collect(),
            Leader::Scheduler => leading.filter(|address| matches!(address, Address::Scheduler(_))).collect(),
        }
    }

    fn machines_of_pods(&self, _workload: &Key) -> Vec<MachineId> {
        unreachable!("plans whose faults look up pods are rejected")
    }
}
