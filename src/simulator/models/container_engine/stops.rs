//! SIGTERM, SIGKILL, and the planned end of a process.

use clustersim_base::{Cause, Duration, Name, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::container::ContainerId;

use super::{ContainerEngine, KILLED, Kill, Pending, Requester};
use crate::models::workload::Workloads;

impl ContainerEngine {
    pub(super) fn stop(&mut self, now: Time, requester: Requester, id: ContainerId, grace: Duration) {
        self.signal_command(now, requester, &id);
        let Some(container) = self.containers.get_mut(&id).filter(|container| container.runs()) else {
            self.push(now, now, Pending::NotRunning(requester, id));
            return;
        };
        container.cause = requester.cause;
        let process = container.process.as_mut().expect("the container is running");
        if process.closes_after < Duration::MAX {
            process.stopping.get_or_insert_default().closes_at.get_or_insert(now + process.closes_after);
        }
        if process.stops_after < grace {
            let at = now + process.stops_after;
            let code = process.stop_code;
            return self.end_at(&id, at, code);
        }
        let planned = process.end.map(|(at, code, _)| (at, code));
        let by_request = (now + process.stops_after, process.stop_code);
        let itself = process
            .kill
            .as_ref()
            .map_or_else(|| planned.map_or(by_request, |planned| planned.min(by_request)), |kill| kill.itself);
        process.kill = Some(Box::new(Kill { due: now + grace, itself }));
        self.end_at(&id, now + grace, KILLED);
    }

    /// Whether a pod accepts new connections.
    pub fn listens(&self, ip: PodIp, now: Time, workloads: &Workloads) -> bool {
        self.serving(ip, now, workloads).is_some_and(|answering| self.closed_by(ip, answering.container, now).is_none())
    }

    /// The request to stop after which a running container has closed its port, if it has.
    pub fn closed_by(&self, ip: PodIp, container: &Name, now: Time) -> Option<Cause> {
        let (_, found) = self.of(self.by_ip.get(&ip)?).find(|(_, it)| it.runs() && it.name == *container)?;
        let closes_at = found.process.as_ref()?.stopping.as_ref()?.closes_at?;
        (closes_at <= now).then_some(found.cause)
    }

    /// Lets a plain command decide what its first SIGTERM does, unless a behaviour says that.
    fn signal_command(&mut self, now: Time, requester: Requester, id: &ContainerId) {
        let Some(container) = self.containers.get_mut(id).filter(|it| it.runs() && !it.is_signalled()) else { return };
        let (Some(process), Some(script)) = (&mut container.process, &container.script) else { return };
        let stopping = process.stopping.get_or_insert_default();
        stopping.is_signalled = true;
        if process.is_stop_described {
            return;
        }
        if process.is_lent {
            process.stops_after = Duration::MAX;
            return;
        }
        let Some(main) = &script.main else { return };
        let Some(reaction) = main.stop(now.since(process.script_began)) else { return };
        process.stops_after = reaction.exit.after;
        process.stop_code = reaction.exit.code;
        stopping.message = reaction.message;
        // A trap takes the command off its way to its own end.
        let own_end = script.end.map(|end| process.script_began + end.after);
        if main.survey.has_trap
            && let Some((at, _, number)) = process.end.take_if(|(at, ..)| Some(*at) == own_end)
        {
            self.pending.remove(&(at, number));
        }
        if reaction.is_unready {
            self.make_unready(now, Duration::ZERO, requester, id);
        }
    }

    /// Plans the end of a process, unless it is already planned to end earlier.
    pub(super) fn end_at(&mut self, id: &ContainerId, at: Time, code: i32) {
        let at = at + self.times.exit.sample(&mut self.stream);
        self.sequence += 1;
        let number = self.sequence;
        let process = self
            .containers
            .get_mut(id)
            .and_then(|container| container.process.as_mut())
            .expect("only a started container can exit");
        if let Some((planned, _, superseded)) = process.end {
            if planned <= at {
                return;
            }
            self.pending.remove(&(planned, superseded));
        }
        process.end = Some((at, code, number));
        self.pending.insert((at, number), Pending::End(id.clone()));
    }
}
