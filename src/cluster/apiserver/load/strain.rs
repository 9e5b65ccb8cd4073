//! Notices that a server is overloaded, and finds the requests that take most of what it lacks.
//!
//! A server is overloaded while it refuses requests, or while they miss upstream's objectives
//! because they wait for a seat or a core. A wait for etcd or a webhook is not its own trouble.

use clustersim_base::{Cause, Duration, Name, SortedMap, Time};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::load::{RequestClass, Shortage, Strain};
use clustersim_protocol::wire::{Address, Fact, Outbox, What};

use super::{Load, Open, Stage};

/// An overload is over when all has gone well for this long.
const CALM: Duration = Duration::from_secs(10);

impl Load {
    /// Whether more work is ready than the cores can do at once.
    pub(super) fn lacks_cpu(&self) -> bool {
        self.works.len() as f64 + self.steady_cores() > f64::from(self.capacity.cores)
    }

    /// What a request lacks that has not begun its actual work in time.
    pub(super) fn shortage_of(&self, now: Time, open: &Open) -> Shortage {
        let seated = open.seated_at.unwrap_or(now);
        if seated.since(open.arrived) >= now.since(seated) { self.lack_of_seats(&open.level) } else { Shortage::Cpu }
    }

    pub(super) fn lack_of_seats(&self, level: &Name) -> Shortage {
        Shortage::Seats { level: level.clone(), lacks_cpu: self.lacks_cpu() }
    }

    /// A request is late or refused.
    pub(super) fn note_trouble(&mut self, now: Time, lack: Shortage, out: &mut Outbox) {
        if self.troubled_at.replace(now).is_none() {
            self.record_strain(lack, out);
        }
    }

    /// Looks for late requests, and for the end of an overload.
    pub(super) fn review_strain(&mut self, now: Time, out: &mut Outbox) {
        let late = self.open.values().find(|open| open.stage != Stage::Handled && open.is_late(now));
        if let Some(open) = late {
            self.note_trouble(now, self.shortage_of(now, open), out);
        } else if let Some(last) = self.troubled_at.take_if(|last| *last + CALM <= now) {
            out.because(self.strain);
            out.record(Fact::new(Subject::Actor(Address::Api(self.me)), What::Eased { since: now.since(last) }));
        }
    }

    pub(super) fn record_strain(&mut self, lack: Shortage, out: &mut Outbox) {
        let (by, cause) = self.heaviest(&lack).unzip();
        out.because(cause.unwrap_or_default().without_heartbeat());
        let what = What::Strained(Box::new(Strain { lack, by }));
        self.strain = out.record(Fact::new(Subject::Actor(Address::Api(self.me)), what));
    }

    /// The class that takes most of what is lacking, with the cause of its newest request.
    fn heaviest(&self, lack: &Shortage) -> Option<(RequestClass, Cause)> {
        let mut weights: SortedMap<&RequestClass, (f64, Cause)> = SortedMap::new();
        for open in self.open.values() {
            let weight = match lack {
                Shortage::Cpu if open.stage == Stage::Computing => open.cost.cpu.as_secs_f64(),
                Shortage::Seats { level, .. } if open.level == *level => f64::from(open.cost.seats),
                // Caches that leave hardly any room are at fault themselves.
                Shortage::Memory { limit, cached } if cached / 4 < limit / 5 => open.memory as f64,
                Shortage::Cpu | Shortage::Seats { .. } | Shortage::Memory { .. } | Shortage::Defragmentation { .. } => {
                    continue;
                }
            };
            let known = weights.entry(&open.class).or_default();
            *known = (known.0 + weight, open.client.cause);
        }
        if *lack == Shortage::Cpu {
            for (class, cores) in &self.background {
                weights.entry(class).or_default().0 += cores;
            }
        }
        let (class, (_, cause)) = weights.into_iter().max_by(|(_, one), (_, other)| one.0.total_cmp(&other.0))?;
        Some((class.clone(), cause))
    }
}
