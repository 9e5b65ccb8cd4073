//! Takes the stages of a sync, each when those before it are healthy.
//!
//! Where the real tool would wait for ever, the run notes a stall and goes on. So the later stages
//! are judged too, and the run shows whether one of them has what the stalled object lacks.
//!
//! Argo CD does not wait for an Application inside another one. A new claim that no pod uses can
//! keep a Kustomization or a HelmRelease from getting ready.

use clustersim_base::Time;
use clustersim_objects::{Key, Kind, Phase};

use super::ObservedRun;
use super::simulation::{CALM_WITH_RETRIES, Simulation, has_its_pods};
use crate::NoAnswer;

/// An object that did not get healthy while the sync waited for it.
pub struct Stall {
    /// A position in the schedule.
    pub stage: usize,
    pub key: Key,
    /// Whether one of its pods had no node or was not created. Pods on nodes may only be slow.
    pub lacked_placement: bool,
    /// Whether the run ended before the tool would stop waiting.
    pub is_cut_short: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Waiting,
    Applied(Time),
    Passed,
}

/// Whether Argo CD's health check and Flux's kstatus would stop waiting for an object.
pub fn is_healthy(run: &ObservedRun, key: &Key) -> bool {
    let Some(object) = run.get(key) else { return true };
    if let Some(claim) = object.as_persistent_volume_claim() {
        !claim.spec.volume_name.is_empty()
    } else if key.kind() == Kind::Job {
        run.observer().runs(run.now(), key).complete > 0 || object.to_json()["spec"]["suspend"] == true
    } else if let Some(pod) = object.as_pod() {
        pod.is_ready() || pod.status.phase == Phase::Succeeded
    } else {
        !key.kind().is_workload() || has_its_pods(run.observer(), key, run.now())
    }
}

impl Simulation<'_> {
    /// Returns whether all steps of the schedule have succeeded.
    pub(super) fn sync(&mut self, limit: Time) -> Result<bool, NoAnswer> {
        let schedule = &self.run.experiment.arrival.schedule;
        let mut progress = vec![Progress::Waiting; schedule.stages.len()];
        while progress.iter().any(|it| *it != Progress::Passed) && self.run.now() < limit {
            let due = self.due_stages(&progress);
            let stages = Vec::from_iter(due.iter().map(|stage| &schedule.stages[*stage]));
            for batch in 0..schedule.stages[0].batches.len() {
                let steps = Vec::from_iter(stages.iter().flat_map(|stage| &stage.batches[batch]).copied());
                self.run_steps(&steps, limit)?;
            }
            for stage in due {
                progress[stage] = Progress::Applied(self.run.now());
            }
            self.tick()?;
            for (stage, progress) in progress.iter_mut().enumerate() {
                if let Progress::Applied(since) = *progress
                    && self.ends_waiting(stage, since, limit)
                {
                    *progress = Progress::Passed;
                }
            }
        }
        Ok(schedule.steps.iter().all(|step| self.run.steps.get(step) == Some(&Some(Ok(())))))
    }

    fn due_stages(&self, progress: &[Progress]) -> Vec<usize> {
        let stages = &self.run.experiment.arrival.schedule.stages;
        let waiting = || (0..stages.len()).filter(|stage| progress[*stage] == Progress::Waiting);
        let is_due = |stage: &usize| stages[*stage].after.iter().all(|earlier| progress[*earlier] == Progress::Passed);
        let due = Vec::from_iter(waiting().filter(is_due));
        let is_busy = progress.iter().any(|it| matches!(it, Progress::Applied(_)));
        // A cycle of `dependsOn` has a finding of its own.
        if due.is_empty() && !is_busy { waiting().collect() } else { due }
    }

    /// Whether the objects of a stage are healthy, have failed, or have stalled.
    fn ends_waiting(&mut self, stage: usize, since: Time, limit: Time) -> bool {
        let run = &mut self.run;
        let own = &run.experiment.arrival.schedule.stages[stage];
        let is_open =
            |key: &&Key| run.written.contains(*key) && !run.failed_jobs.contains(*key) && !is_healthy(run, key);
        let open = Vec::from_iter(own.awaited.iter().filter(is_open));
        let goes_on = match own.application.timeout {
            Some(timeout) => run.now().since(since) < timeout,
            None => run.now() < run.last_effect + CALM_WITH_RETRIES || run.awaits_machines(),
        };
        if open.is_empty() || run.stalls.iter().any(|stall| own.after.contains(&stall.stage)) {
            return true;
        } else if goes_on && run.now() < limit {
            return false;
        }
        for key in open {
            let lacked_placement = run.pods(key).next().is_none() || run.pods(key).any(|pod| pod.node.is_none());
            run.stalls.push(Stall { stage, key: key.clone(), lacked_placement, is_cut_short: goes_on });
        }
        true
    }
}
