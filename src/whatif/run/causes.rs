//! The causes that the analysis finds for the losses and the failed requests of a run.

use clustersim_analysis::Model;
use clustersim_analysis::difference::Course;
use clustersim_analysis::mechanisms::{Finder, Mechanism};
use clustersim_analysis::origin::Origin;
use clustersim_base::{Map, Name, SortedSet, Time};
use clustersim_objects::Key;

use super::ObservedRun;

#[derive(Default)]
pub struct Causes {
    /// By workload, or pod without one.
    pub of_losses: Map<Key, Cause>,
    /// By Service. The mechanism with the most failures comes first.
    pub of_requests: Map<Key, Vec<Mechanism>>,
}

/// Why a workload has had so few pods at its worst moment.
pub struct Cause {
    pub origin: Origin,
    /// What reports call the origin.
    pub description: Name,
    pub mechanism: Option<Mechanism>,
}

impl Causes {
    pub fn new(run: &ObservedRun, model: &Model, measured: &Course) -> Causes {
        let mut causes = Causes::default();
        if run.begun.is_empty() {
            return causes;
        }
        let (finder, time) = (Finder::new(model), measured.begin..=Time::NEVER);
        let changing = measured.gauges.iter().filter(|(key, gauge)| key.kind().is_workload() && gauge.levels.len() > 1);
        for workload in SortedSet::from_iter(changing.map(|(key, _)| key).chain(run.touched.keys())) {
            if let Some(loss) = finder.loss(workload, time.clone()) {
                let description = Name::new(model.description(loss.origin));
                let cause = Cause { origin: loss.origin, description, mechanism: loss.mechanism() };
                causes.of_losses.insert(workload.clone(), cause);
            }
        }
        for (service, _) in measured.requests.iter().filter(|(_, requests)| requests.total().failed > 0) {
            let found = finder.of_requests(service, time.clone()).into_iter().map(|(_, mechanism)| mechanism);
            causes.of_requests.insert(service.clone(), found.collect());
        }
        causes
    }
}
