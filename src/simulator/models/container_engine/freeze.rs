//! A machine that is suspended with its containers.

use clustersim_base::{Duration, Time};

use super::{ContainerEngine, Kill};

impl ContainerEngine {
    /// Freezes the machine, including its containers.
    pub fn freeze(&mut self, now: Time) {
        self.frozen.get_or_insert(now);
    }

    /// Resumes a frozen machine. Everything that was planned happens later by the time that the
    /// machine was frozen.
    pub fn thaw(&mut self, now: Time) {
        let Some(since) = self.frozen.take() else { return };
        let frozen_for = now.since(since);
        self.usage.thawed(now, frozen_for);
        self.start_ups.thawed(since, frozen_for);
        self.pending = std::mem::take(&mut self.pending)
            .into_iter()
            .map(|((at, number), what)| ((at + frozen_for, number), what))
            .collect();
        self.delay_workers(since, frozen_for);
        for process in self.containers.values_mut().filter_map(|container| container.process.as_mut()) {
            process.script_began += frozen_for;
            if process.ready_at > since {
                process.ready_at += frozen_for;
                process.computing.iter_mut().for_each(|computing| computing.began += frozen_for);
            }
            if let Some((at, ..)) = &mut process.end {
                *at += frozen_for;
            }
            if let Some(at) = process.stopping.as_mut().and_then(|it| it.closes_at.as_mut()).filter(|at| **at > since) {
                *at += frozen_for;
            }
            if let Some(kill) = &mut process.kill {
                **kill = Kill { due: kill.due + frozen_for, itself: (kill.itself.0 + frozen_for, kill.itself.1) };
            }
        }
    }

    /// The workers that were busy at `since` are free that much later.
    pub(super) fn delay_workers(&mut self, since: Time, delay: Duration) {
        self.workers.iter_mut().filter(|free| **free > since).for_each(|free| *free += delay);
    }
}
