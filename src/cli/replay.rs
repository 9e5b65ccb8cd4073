//! `sim replay`: replays the journal of one process of a real run.

use std::path::PathBuf;

use clap::Args;
use clustersim_real::replay;

use super::{Outcome, print_out, role};

/// Check that a recorded process of a real run behaves the same again.
///
/// In a real run, each process writes its inputs and their effects to a journal. This command gives
/// the same inputs to the same component again, and compares the effects.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 all effects are the same; 1 some differ; 2 the file is not a journal.

Example: sim replay validation/processes/etcd-1/journal-1")]
pub struct Replay {
    /// A journal of a real run: DIR/processes/ACTOR/journal-1, where DIR is the --out folder of
    /// `sim validate`.
    journal: PathBuf,
}

impl Replay {
    pub fn run(self) -> Outcome {
        let replayed = replay::open(&self.journal).and_then(|beginning| {
            let actor = beginning.setup.actor;
            match role::plan_of(&beginning.setup) {
                Ok(plan) => replay::play(beginning, plan).map(|replayed| Ok((actor, replayed))),
                Err(outcome) => Ok(Err(outcome)),
            }
        });
        let (actor, replayed) = match replayed {
            Ok(Ok(replayed)) => replayed,
            Ok(Err(outcome)) => return outcome,
            Err(error) => {
                eprintln!(
                    "error: {}: {error} (expected a journal of sim validate --out DIR: DIR/processes/ACTOR/journal-1)",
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
                eprintln!("error: the replay differs: {difference}");
                Outcome::Failed
            }
        }
    }
}
