//! `sim role` and `sim payload`: the processes that a real run starts. The help doesn't show them,
//! since users don't call them.

use clustersim_real::control::Setup;
use clustersim_real::{frame, payload, role};

use crate::Outcome;
use crate::real::{Payload, Role};

impl Role {
    pub fn run(self) -> Outcome {
        let mut input = std::io::stdin();
        let Ok(Some(setup)) = frame::next::<Setup>(&mut input) else {
            fail!("only sim validate starts this subcommand; it expects its setup on standard input");
            return Outcome::BadInput;
        };
        let plan = match plan_of(&setup) {
            Ok(plan) => plan,
            Err(outcome) => return outcome,
        };
        match role::run(setup, plan, input, std::io::stdout()) {
            Ok(()) => Outcome::Held,
            Err(error) => {
                fail!("{error}");
                Outcome::Lacking
            }
        }
    }
}

/// The plan that all processes of a run share.
pub fn plan_of(setup: &Setup) -> Result<clustersim_simulator::engine::plan::Plan, Outcome> {
    let source = clustersim_scenario::Source {
        file: "scenario.json".to_owned(),
        text: setup.scenario.clone().into_bytes(),
        folder: None,
    };
    clustersim_scenario::load(&source, &[]).map(|loaded| loaded.plan).map_err(|errors| crate::print_errors(&errors))
}

impl Payload {
    pub fn run(self) -> Outcome {
        let result = match &self.role {
            Some(role) => serde_json::from_str(role).map_err(Into::into).and_then(clustersim_real::pod_payload::run),
            None => payload::run(),
        };
        if let Err(error) = result {
            fail!("{error}");
            return Outcome::Lacking;
        }
        Outcome::Held
    }
}
