//! Adds and ends faults while a run is in progress.

use clustersim_base::Cause;

use super::{Actors, Engine};
use crate::engine::plan::{Ends, FaultPlan};
use crate::engine::run::event::{Event, QueuedEvent};
use crate::engine::run::host::Host;

impl<A: Actors, H: Host> Engine<A, H> {
    /// Lets a fault begin now that the plan does not have. It does not end. Returns its number.
    pub fn add_fault(&mut self, fault: FaultPlan) -> u32 {
        self.plan_fault(FaultPlan { at: self.now, until: None, ..fault })
    }

    /// Adds a fault that begins and ends at its own times. Returns its number.
    pub fn plan_fault(&mut self, fault: FaultPlan) -> u32 {
        let number = self.faults.len() as u32;
        let event = |begins| QueuedEvent::any(Event::Fault { fault: number, begins }, Cause::NONE);
        self.queue.push(fault.at.max(self.now), event(true));
        if let Some(until) = fault.until {
            self.queue.push(until.max(self.now), event(false));
        }
        self.faults.push(fault);
        self.injected.push(None);
        number
    }

    /// Ends a fault now if it can be undone. A fault that has not begun never will: its `until`
    /// is then before its `at`.
    pub fn end_fault(&mut self, number: u32) {
        let now = self.now;
        let Some(fault) = self.faults.get_mut(number as usize) else { return };
        if fault.at > now {
            fault.until = Some(now);
        } else if fault.fault.ends() == Ends::WhenUndone && fault.until.is_none_or(|until| until > now) {
            fault.until = Some(now);
            if let Some(injected) = &self.injected[number as usize] {
                self.recorder.fault_ends_early(injected, now);
            }
            self.queue.push(now, QueuedEvent::any(Event::Fault { fault: number, begins: false }, Cause::NONE));
        }
    }

    /// All faults by their numbers. Those that have begun and not been undone have their targets
    /// resolved.
    pub fn faults(&self) -> impl ExactSizeIterator<Item = &FaultPlan> {
        self.faults.iter().zip(&self.injected).map(|(planned, injected)| injected.as_ref().unwrap_or(planned))
    }
}
