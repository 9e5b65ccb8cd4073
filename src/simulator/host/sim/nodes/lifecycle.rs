//! Starts, stops, freezes and resumes processes and machines for the faults in `host/faults` and
//! for actors.
//!
//! Processes can neither start nor end on a frozen machine. That happens when the machine resumes.

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Order, Time};
use clustersim_protocol::wire::{Address, MachineId};

use super::holds::Hold;
use crate::engine::plan::Registry;
use crate::engine::run::event::{HostEvent, LifeChange};
use crate::engine::{Host, Queue};
use crate::host::faults::Change;
use crate::host::sim::SimHost;
use crate::host::sim::requests::counted::Disturbed;
use crate::models::registry::Trouble;

impl SimHost {
    pub(in crate::host) fn process(&mut self, address: Address) -> &mut crate::host::sim::SimProcess {
        self.processes.get_mut(&address).expect("faults hit processes of the plan")
    }

    /// The processes of a machine, sorted by address.
    pub(in crate::host) fn processes_on(&self, machine: MachineId) -> Vec<Address> {
        let processes = self.processes.iter();
        let mut addresses: Vec<Address> =
            processes.filter(|(_, process)| process.machine == machine).map(|(address, _)| *address).collect();
        addresses.order();
        addresses
    }

    /// Starts a process. If a fault keeps it down or its machine does not run, the process starts
    /// when that ends. A process that is up, or ends at this instant, starts without a delay.
    pub(in crate::host) fn start(&mut self, now: Time, address: Address, cause: Cause, queue: &mut Queue) {
        let process = self.process(address);
        let (up, life) = (process.up, process.incarnation.next());
        // Don't start a process before its planned first start.
        if !self.may_start(address) || (life.0 == 1 && self.plan.begins(address) > now) {
            return;
        }
        let mut stream = Seed(self.plan.seed).stream(&format!("start of {address} {life}"));
        let takes = if up { Duration::ZERO } else { self.plan.starts.again.sample(&mut stream) };
        if takes == Duration::ZERO {
            SimHost::push_life(queue, now, address, LifeChange::Start, cause);
        } else {
            SimHost::push_host(queue, now + takes, HostEvent::ProcessStarted(address), cause);
        }
    }

    /// Turns off a machine: it loses power, or is shut down if `in_order` is true.
    ///
    /// On a shutdown, files are synced and kernels reset connections. The duration of the restart
    /// includes the time in which programs end. A frozen machine cannot be shut down, so it loses
    /// power instead.
    pub(in crate::host) fn power_off(
        &mut self,
        now: Time,
        fault: u32,
        id: MachineId,
        in_order: bool,
        cause: Cause,
        queue: &mut Queue,
    ) {
        self.stop_counting(now, Disturbed::Machine(id), queue);
        let machine = self.machine(id);
        machine.holds.begin(fault, Hold::Down, cause);
        if !machine.powered {
            return;
        }
        let in_order = in_order && machine.frozen.is_none();
        machine.powered = false;
        machine.shut_down = in_order;
        machine.shutdown = None;
        machine.frozen = None;
        machine.holds.end_all(now, Hold::Still);
        machine.disk.reset(now);
        machine.waiting.clear();
        machine.cores.reset();
        machine.servers.retain(now, |_| false);
        self.unanswered.retain(|answer| answer.machine != id);
        self.update_api_reach(now);
        for ip in self.runtimes.get(&id).map_or_else(Vec::new, |runtime| runtime.addresses().collect()) {
            self.note_end_of_agent(id, ip, cause);
        }
        if let Some(runtime) = self.runtimes.get_mut(&id) {
            self.ended_pods.extend(runtime.addresses().map(|ip| (ip, cause)));
            runtime.kill_all();
        }
        self.registry.abort(now, id);
        self.forget_runtime_pauses(now, id, queue);
        self.reset_routes(id);
        self.arm_registry(queue);
        self.end_callers(now, id, in_order, cause, queue);
        for address in self.connections.pods_on(id) {
            self.end_connections_of(now, address, id, in_order, cause, queue);
        }
        for address in self.processes_on(id) {
            SimHost::push_life(queue, now, address, LifeChange::Stop, cause);
        }
    }

    /// Ends a fault that keeps a machine without power. If it was the last one, the machine boots.
    pub(in crate::host) fn power_on(&mut self, now: Time, fault: u32, id: MachineId, cause: Cause, queue: &mut Queue) {
        let machine = self.machine(id);
        if !machine.holds.end(now, fault, Hold::Down) {
            return;
        }
        assert!(!machine.powered, "{id:?} had power although a fault kept it off");
        machine.powered = true;
        machine.shut_down = false;
        machine.boot = Incarnation(machine.boot.0 + 1);
        self.update_servers(now, id, queue);
        self.update_api_reach(now);
        for address in self.processes_on(id) {
            self.start(now, address, cause, queue);
        }
    }

    /// Resumes a frozen machine.
    pub(in crate::host) fn thaw(&mut self, now: Time, id: MachineId, cause: Cause, queue: &mut Queue) {
        self.machine(id).frozen = None;
        if let Some(runtime) = self.runtimes.get_mut(&id) {
            runtime.thaw(now);
        }
        self.resume_runtime(now, id, cause, queue);
        for address in self.processes_on(id) {
            let process = self.process(address);
            if std::mem::take(&mut process.condemned) {
                SimHost::push_life(queue, now, address, LifeChange::Stop, cause);
            } else if !process.holds.any(Hold::Still) {
                SimHost::push_life(queue, now, address, LifeChange::Thaw, cause);
            }
            self.start(now, address, cause, queue);
            self.queue_health_check(now, address, queue);
        }
        self.finish_answers(now, id, queue);
        self.resume_callers(now, id, queue);
        self.update_servers(now, id, queue);
        self.arm_runtime(id, queue);
    }

    /// Called when a process stops answering. Queues the checks by which its peers and the load
    /// balancer notice that.
    pub(in crate::host) fn fell_silent(&mut self, now: Time, address: Address, cause: Cause, queue: &mut Queue) {
        for (conn, _) in self.connections.owned_by(address, self.processes[&address].machine) {
            if let Some(connection) = self.connections.get(conn) {
                connection.fall_silent(cause);
            }
            self.queue_keep_alives(now, conn, queue);
        }
        if let Address::Api(server) = address {
            let at = now
                + crate::host::sim::transport::network::HEALTH_CHECK
                    * crate::host::sim::transport::network::HEALTH_FALLS;
            SimHost::push_host(queue, at, HostEvent::HealthChecked(server), cause);
        }
    }

    /// Updates when each machine lost its connection to all API servers, if it did.
    pub(in crate::host) fn update_api_reach(&mut self, now: Time) {
        let servers: Vec<MachineId> = self.plan.api_servers.clone();
        for number in 0..self.machines.len() {
            let here = MachineId(number as u32);
            let reaches = |there: &MachineId| {
                self.runs(*there) && self.links.cut(here, *there).is_none() && self.links.cut(*there, here).is_none()
            };
            let hears = self.runs(here) && servers.iter().any(reaches);
            let machine = &mut self.machines[number];
            machine.lost_api_at = match (hears, machine.lost_api_at) {
                (true, _) => None,
                (false, None) => Some(now),
                (false, already) => already,
            };
        }
    }

    /// Sets the speeds of a machine to the lowest values of its active faults. If its container
    /// runtime is paused, image pulls receive no data.
    pub(in crate::host) fn update_speeds(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        self.stop_counting(now, Disturbed::Machine(id), queue);
        let machine = self.machine(id);
        let cpu = machine.speed_milli();
        let network = machine.slowed.iter().map(|slowdown| slowdown.network_milli).min().unwrap_or(1000);
        let network = if machine.runtime_pauses.is_empty() { network } else { 0 };
        machine.cores.set_speed_milli(cpu);
        // A container keeps the speed with which it has started, also after a starvation is over.
        let faults = machine.slowed.iter().filter(|slowdown| slowdown.fault != super::starvation::STARVED);
        let of_runtime = faults.map(|slowdown| slowdown.cpu_milli).min().unwrap_or(1000);
        if let Some(runtime) = self.runtimes.get_mut(&id) {
            runtime.set_speed_milli(of_runtime);
        }
        self.update_servers(now, id, queue);
        self.update_shared_speed(now, id, queue);
        let mut pulls = Vec::new();
        self.registry.set_interface(now, id, network, &mut pulls);
        self.hand_out_pulls(now, pulls, queue);
        self.arm_registry(queue);
    }

    /// Sets the machines that a fault cuts off from all registries and mirrors.
    pub(in crate::host) fn cut_off_registries(&mut self, change: Change<'_>, machines: &[MachineId]) {
        let Change { now, fault, cause, queue } = change;
        let mut pulls = Vec::new();
        self.registry.cut_off(now, (fault, cause), machines, &mut pulls);
        self.hand_out_pulls(now, pulls, queue);
        self.arm_registry(queue);
    }

    /// Begins the effect of a fault on registries, or ends it with `None`.
    pub(in crate::host) fn update_registry(&mut self, change: Change<'_>, on: &Registry, trouble: Option<Trouble>) {
        let Change { now, fault, cause, queue } = change;
        match trouble {
            Some(trouble) => self.registry_faults.insert(fault, (on.0.clone(), trouble, cause)),
            None => self.registry_faults.remove(&fault),
        };
        let troubles: Vec<_> = self.registry_faults.values().cloned().collect();
        let mut pulls = Vec::new();
        self.registry.set_troubles(now, &troubles, &mut pulls);
        self.hand_out_pulls(now, pulls, queue);
        self.arm_registry(queue);
    }
}
