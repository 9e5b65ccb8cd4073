//! The record of a run that goes on.

use super::Run;
use crate::engine::record::{Inventory, Record, Verdict};
use crate::engine::record::{ending, steps};

impl Run {
    /// Copies what has happened so far. It has only the expectations that have failed, the latest
    /// sample and `samples` earlier ones, and no log of images.
    pub fn snapshot(&self, samples: usize) -> Record {
        let (now, recorder, observer) = (self.engine.now(), &self.engine.recorder, self.engine.actors.observer());
        let (facts, events) = (recorder.facts(), recorder.event_objects.all());
        let failed = |description: &str| Verdict {
            description: description.into(),
            held: false,
            reached: true,
            seen: Default::default(),
            formerly: Default::default(),
        };
        let earlier = recorder.samples.iter().step_by(recorder.samples.len() / samples.max(1) + 1);
        let mut scenario = super::run::scenario_info(&self.plan, &self.engine.actors, now);
        scenario.faults = recorder.faults().to_vec();
        let mut assumptions = self.engine.host.unknown_capacities(now);
        assumptions.extend(self.plan.cloud.iter().flat_map(|cloud| recorder.ledger.assumptions(cloud)).cloned());
        assumptions.extend(self.plan.unknowns.assumptions.iter().cloned());
        assumptions.extend(self.engine.host.assumptions_of_shells());
        let mut record = Record {
            scenario,
            facts: facts.to_vec(),
            has_reasons: true,
            events: events.to_vec(),
            samples: earlier.chain(recorder.samples.last()).cloned().collect(),
            expectations: self.engine.actors.expectations.failed().map(failed).collect(),
            digest: recorder.outcome_digest(),
            violations: recorder.violations.iter().map(|violation| violation.message.as_str().into()).collect(),
            unfinished: steps::unfinished(&self.plan, now, observer, recorder),
            failed_steps: steps::failed(&self.plan, facts),
            assumptions,
            ending: ending::of(now, observer, facts, events, self.engine.host.unreached_hosts()),
            objects: observer.settings(),
            inventory: Inventory::collect(&self.plan, observer),
            rentals: recorder.ledger.rentals.clone(),
            ..Record::default()
        };
        record.ending.held_removals = self.engine.actors.held_removals();
        record.ending.denied_calls = self.engine.host.denied_calls(now, observer, recorder);
        Run::add_delays(&self.plan, &self.engine.host, &mut record);
        if let Some(hosts) = self.hosts() {
            super::world::join(&mut record, hosts.snapshot());
            record.expectations.retain(Verdict::failed);
        }
        record
    }
}
