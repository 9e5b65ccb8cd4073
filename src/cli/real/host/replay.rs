//! `sim replay`: replays the journal of one process of a real run.

use clustersim_real::replay;

use super::role;
use crate::real::Replay;
use crate::{Outcome, print_out};

impl Replay {
    pub fn run(self) -> Outcome {
        let replayed = replay::open(&self.journal).and_then(|beginning| {
            let actor = beginning.setup.actor;
            match role::plan_of(&beginning.setup) {
                Ok(plan) => replay::run(beginning, plan).map(|replayed| Ok((actor, replayed))),
                Err(outcome) => Ok(Err(outcome)),
            }
        });
        let (actor, replayed) = match replayed {
            Ok(Ok(replayed)) => replayed,
            Ok(Err(outcome)) => return outcome,
            Err(error) => {
                fail!(
                    "{}: {error} (expected a journal of sim validate --out DIR: DIR/processes/ACTOR/journal-1)",
                    self.journal.display()
                );
                return Outcome::BadInput;
            }
        };
        let end = if replayed.whole { "to the end of the process" } else { "until the process was killed" };
        print_out(&format!(
            "{actor}: replayed {end}: {} steps, {} effects, {} facts\n",
            replayed.turns, replayed.effects, replayed.facts
        ));
        match replayed.difference {
            None => Outcome::Held,
            Some(difference) => {
                fail!("the replay differs: {difference}");
                Outcome::Failed
            }
        }
    }
}
