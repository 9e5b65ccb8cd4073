//! The host's part in the limits of the control plane: the cores that requests share, the restart
//! of an API server that has run out of memory, and the overload behind a silence.

use clustersim_base::{Cause, Duration, Map, SortedMap, Time};
use clustersim_protocol::wire::{Address, Input, MachineId, WorkId};

use super::SimHost;
use crate::engine::Queue;
use crate::engine::run::event::HostEvent;
use crate::models::time_shares::TimeShares;

/// From the start of an API server's container until it reads from etcd (our choice).
const START: Duration = Duration::from_secs(5);
/// The kubelet's back-off for the second restart of a container, the longest one, and the time
/// without a failure after which it begins anew.
const FIRST_BACK_OFF: Duration = Duration::from_secs(10);
const LONGEST_BACK_OFF: Duration = Duration::from_secs(300);
const FORGIVEN_AFTER: Duration = Duration::from_secs(600);
/// Others may notice an overload this long after its end.
const NOTICED_WITHIN: Duration = Duration::from_secs(20);

#[derive(Clone, Default)]
pub(super) struct Strains {
    /// Each with the time at which it will be woken.
    cores: Map<MachineId, (TimeShares<(Address, Cause)>, Time)>,
    /// The latest overload of each process: its fact, and until when it explains a silence.
    latest: SortedMap<Address, (Cause, Time)>,
    /// When each killed server was last started, and its next back-off.
    back_offs: Map<Address, (Time, Duration)>,
}

impl Strains {
    pub fn of(&self, now: Time, process: Address) -> Cause {
        self.latest.get(&process).filter(|(_, until)| now <= *until).map_or(Cause::NONE, |(cause, _)| *cause)
    }

    /// An overload of any process.
    pub fn any(&self, now: Time) -> Cause {
        self.latest.keys().fold(Cause::NONE, |found, process| found.or(self.of(now, *process)))
    }

    /// An overload begins with this fact, or ends.
    pub fn note(&mut self, now: Time, process: Address, began: Option<Cause>) {
        match (began, self.latest.get_mut(&process)) {
            (Some(fact), _) => _ = self.latest.insert(process, (fact, Time::NEVER)),
            (None, Some((_, until))) if *until == Time::NEVER => *until = now + NOTICED_WITHIN,
            (None, _) => {}
        }
    }
}

impl SimHost {
    fn shared_time(&mut self, now: Time, machine: MachineId) -> &mut TimeShares<(Address, Cause)> {
        let new = || {
            let mut cores = TimeShares::new(self.plan.machines[machine.0 as usize].cores);
            cores.set_speed_milli(now, self.machines[machine.0 as usize].speed_milli());
            (cores, Time::NEVER)
        };
        &mut self.strains.cores.entry(machine).or_insert_with(new).0
    }

    fn arm_shared_time(&mut self, machine: MachineId, queue: &mut Queue) {
        if let Some((cores, armed)) = self.strains.cores.get_mut(&machine)
            && cores.deadline() < *armed
        {
            *armed = cores.deadline();
            SimHost::push_host(queue, *armed, HostEvent::SharedTime(machine), Cause::NONE);
        }
    }

    pub(super) fn share_cores(
        &mut self,
        now: Time,
        owner: (Address, Cause),
        work: (WorkId, Duration),
        queue: &mut Queue,
    ) {
        let machine = self.processes[&owner.0].machine;
        self.shared_time(now, machine).request(now, work.0, work.1, owner);
        self.arm_shared_time(machine, queue);
    }

    pub(super) fn wake_shared_time(&mut self, now: Time, machine: MachineId, queue: &mut Queue) {
        // An earlier wake-up may have replaced this one.
        let Some((_, armed)) = self.strains.cores.get_mut(&machine).filter(|(_, armed)| *armed <= now) else { return };
        *armed = Time::NEVER;
        while let Some((work, (process, cause))) = self.shared_time(now, machine).take_done(now) {
            self.push_input(queue, now, process, Input::Done(work), cause);
        }
        self.arm_shared_time(machine, queue);
    }

    pub(super) fn update_shared_speed(&mut self, now: Time, machine: MachineId, queue: &mut Queue) {
        if let Some((cores, _)) = self.strains.cores.get_mut(&machine) {
            cores.set_speed_milli(now, self.machines[machine.0 as usize].speed_milli());
            self.arm_shared_time(machine, queue);
        }
    }

    pub(super) fn set_steady_load(&mut self, now: Time, server: Address, cores: f64, queue: &mut Queue) {
        let machine = self.processes[&server].machine;
        self.shared_time(now, machine).set_steady_cores(now, cores);
        self.arm_shared_time(machine, queue);
    }

    /// A process has ended, and its work and its overload with it.
    pub(super) fn end_shared_work(&mut self, now: Time, process: Address, queue: &mut Queue) {
        let machine = self.processes[&process].machine;
        self.strains.note(now, process, None);
        if let Some((cores, _)) = self.strains.cores.get_mut(&machine) {
            cores.cancel(now, |(owner, _)| *owner == process);
            self.arm_shared_time(machine, queue);
        }
    }

    /// Starts an API server again that has run out of memory, as its kubelet does.
    pub(super) fn restart_killed_server(&mut self, now: Time, server: Address, cause: Cause, queue: &mut Queue) {
        let earlier = self.strains.back_offs.get(&server).filter(|(started, _)| now < *started + FORGIVEN_AFTER);
        let back_off = earlier.map_or(Duration::ZERO, |(_, back_off)| *back_off);
        let starts = now + back_off + START;
        self.strains.back_offs.insert(server, (starts, (back_off * 2).clamp(FIRST_BACK_OFF, LONGEST_BACK_OFF)));
        self.strains.latest.insert(server, (cause, starts + NOTICED_WITHIN * 3));
        SimHost::push_host(queue, starts, HostEvent::ProcessStarted(server), cause);
    }
}
