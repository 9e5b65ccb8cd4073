//! Follows a connection that was stopped on its way to the change behind that.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;

use super::{Link, Tracer};
use crate::origin::Source;

/// A wrong setting that stops connections again within this time is still the same one, whatever
/// has happened to the pods in between.
const PAUSE: Duration = Duration::from_secs(60);

impl<'r> Tracer<'r> {
    pub(super) fn of_blockage(&mut self, at: usize, blockage: &'r Blockage, until: Time, recorded: Link) -> Link {
        let (service, setback) = match blockage {
            Blockage::OldRules { delay: None, .. } => return recorded,
            Blockage::Lookup { service, why }
            | Blockage::OldRules { service, why, .. }
            | Blockage::StaleTarget { service, why, .. } => (service, &**why),
            Blockage::NoLocalEndpoint { service, .. } | Blockage::NoTarget { service } => {
                (service, &Setback::NoEndpoint)
            }
            Blockage::Denied { .. }
            | Blockage::NoSuchPort { .. }
            | Blockage::ClosedPort { .. }
            | Blockage::Rejected { .. }
            | Blockage::NoRoute { .. }
            | Blockage::NoBackend { .. }
            | Blockage::UnknownName { .. }
            | Blockage::TableFull { .. }
            | Blockage::NoLocalPort { .. }
            | Blockage::Lost
            | Blockage::WithoutApi => {
                let now = self.entry(at).at;
                self.blockages.retain(|(_, last, _)| now <= *last + PAUSE);
                let known = self.blockages.iter().position(|(other, ..)| *other == blockage);
                let new = recorded.filter(|it| self.source(Some(*it)) != Source::Unknown);
                let cause = known.map_or(new, |known| self.blockages.swap_remove(known).2);
                self.blockages.push((blockage, now, cause));
                return cause;
            }
        };
        self.services.entry(service).or_default();
        // A look-up can fail long after its request was sent.
        let until = until.max(self.entry(at).at);
        let cause = self.of_setback(at, (service, Some(setback)), until, recorded);
        cause.filter(|it| self.source(Some(*it)) != Source::Unknown)
    }
}
