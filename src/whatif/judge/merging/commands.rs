//! A failing command is the cause of the harm that its workload has in the run.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;

use super::{Class, Explanation, Finding, Merging, Risk};
use crate::judge::effects::commands::failure_in_run;
use crate::judge::rules::commands::{Trouble, changed, trouble};

/// A harm gets the command as its cause if it has none, or if new pods have restarted.
pub fn blame_commands(Merging { run, found, .. }: &mut Merging) {
    if !found.iter().any(|finding| finding.class < Class::Latent) {
        return;
    }
    let edit = run.edit();
    for object in changed(&edit) {
        let key = object.key();
        let Some(Trouble { cause, remedy }) = trouble(&edit, &key, object) else { continue };
        // The new pods have failed in the run, so the end of the old ones is not the cause.
        let has_failed = run.starting().any(|other| *other == key) && run.observer().restarts(&key) > 0;
        for harm in found.iter_mut().filter(|finding| finding.class < Class::Latent) {
            if has_failed && harm.workloads == [path_name(&key)] {
                harm.explain(Explanation::new(&cause).instead(remedy));
            } else if harm.subject == (&key).into() && harm.cause.is_empty() {
                harm.cause.clone_from(&cause);
            }
        }
    }
}

/// Explains the findings about a new Job or Pod whose command fails in the run, or adds one.
pub fn blame_live_commands(Merging { run, found, .. }: &mut Merging) {
    let edit = run.edit();
    let mut seen = SortedSet::new();
    for object in changed(&edit).filter(|object| seen.insert(object.key())) {
        let key = object.key();
        let Some(why) = failure_in_run(run, &key).filter(|_| trouble(&edit, &key, object).is_none()) else { continue };
        let mut is_known = false;
        for finding in found.iter_mut().filter(|it| it.subject == (&key).into()) {
            is_known |= finding.would_be < Class::Unknown || finding.name.risk == Risk::FailingCommand;
            if matches!(finding.class, Class::Blocked | Class::LostPod) {
                finding.explain(why.clone());
            }
        }
        if !is_known {
            let summary = format!("no pod of {} succeeds", path_name(&key));
            found.push(Finding::of_workload(Class::Latent, &key, summary, why).called(Risk::FailingCommand));
        }
    }
}
