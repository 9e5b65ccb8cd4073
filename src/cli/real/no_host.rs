//! The verbs for real runs, in a build without the real host. Each says what is missing.

use super::{Calibrate, Payload, Real, Replay, Role, Validate};
use crate::{Outcome, lacking};

const MISSING: &str = if cfg!(target_os = "linux") {
    "the feature \"real\", which this build lacks (build it without --no-default-features)"
} else {
    "Linux (real runs use its namespaces and control groups; simulations work on this system)"
};

macro_rules! refuse {
    ($($verb:ident: $name:literal),*) => {$(
        impl $verb {
            pub fn run(self) -> Outcome {
                lacking(format!("sim {} needs {MISSING}", $name))
            }
        }
    )*};
}

refuse!(Validate: "validate", Calibrate: "calibrate", Replay: "replay", Real: "real", Role: "role", Payload: "payload");
