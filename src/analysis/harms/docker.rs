//! Measures the harm on Docker hosts. A container counts like a workload with one pod.

use crate::Analysis;
use crate::containers::{self, Condition};
use crate::metrics::HarmKind;
use clustersim_base::Time;
use clustersim_containers::docker::host::UpResult;
use clustersim_containers::docker::results::HostResults;
use clustersim_containers::docker::story::{NoteId, Story};

use super::measures::{BRIEF, Measures};
use HarmKind::*;

/// A time in which a container should have served. It counts from the start of the host.
struct Outage {
    from: Time,
    until: Option<Time>,
    has_failed: bool,
}

/// The outages that begin with a failure, or that last until the end.
fn outages(lane: &containers::Lane) -> Vec<Outage> {
    let mut all: Vec<Outage> = Vec::new();
    let mut before = None;
    for &(at, condition) in &lane.changes {
        let has_failed = match condition {
            Some(Condition::Failed | Condition::Restarting) => true,
            Some(Condition::NoEngine | Condition::NotServing) => before == Some(Condition::Serving),
            Some(Condition::Serving | Condition::Done | Condition::Idle) | None => false,
        };
        let is_down = has_failed || condition == Some(Condition::NotServing);
        match all.last_mut().filter(|last| last.until.is_none()) {
            Some(open) if is_down || condition == Some(Condition::NoEngine) => open.has_failed |= has_failed,
            Some(open) => {
                open.until = Some(at);
                // A container that was asked to stop ends its service first.
                open.has_failed &= !(before == Some(Condition::NotServing) && condition != Some(Condition::Serving));
            }
            None if is_down => all.push(Outage { from: at, until: None, has_failed }),
            None => {}
        }
        before = condition;
    }
    all.retain(|outage| outage.has_failed || outage.until.is_none());
    all
}

/// The command or fault with which the causes of a note begin.
pub(super) fn act_behind(story: &Story, note: NoteId) -> Option<NoteId> {
    Some(story.causes(note).last().unwrap_or(note)).filter(|first| story.notes[*first].container.is_empty())
}

/// The last note about a container until a time.
fn note_at(story: &Story, container: &str, at: Time) -> Option<NoteId> {
    let notes = &story.notes[..story.notes.partition_point(|note| note.at <= at)];
    notes.iter().rposition(|note| *note.container == *container)
}

/// The note that explains an outage which began at `from`, and whose first failure was at `failed`.
fn note_of_outage(story: &Story, container: &str, from: Time, failed: Time) -> Option<NoteId> {
    let failure = note_at(story, container, failed)?;
    match act_behind(story, failure) {
        // A command that ends a container which was down already has not caused the outage.
        Some(act) if story.notes[act].at.since(from) > BRIEF => {
            story.notes[..act].iter().rposition(|note| *note.container == *container)
        }
        Some(_) | None => Some(failure),
    }
}

impl Measures {
    pub(super) fn docker_hosts(&mut self, analysis: &Analysis, results: &HostResults) {
        let end = Time::ZERO + analysis.duration();
        let in_run = |at: Time| analysis.model.start + at.since(Time::ZERO);
        let story = &results.record.story;
        for lane in containers::lanes(&results.record.facts) {
            let served =
                lane.changes.iter().find(|(_, condition)| *condition == Some(Condition::Serving)).map(|(at, _)| *at);
            for Outage { from, until, has_failed } in outages(&lane) {
                let is_start = served.is_none_or(|at| from < at);
                let is_over = until.is_some_and(|until| in_run(until) <= self.scope.since);
                if is_over || (self.scope.is_live && !has_failed) {
                    continue;
                }
                let failures = lane.changes.iter().filter(|(at, it)| {
                    (from..until.unwrap_or(Time::NEVER)).contains(at)
                        && matches!(it, Some(Condition::Failed | Condition::Restarting))
                });
                let measure = if is_start && until.is_some() {
                    self.count(Restarts, lane.name, failures.clone().count() as f64)
                } else {
                    self.count(SecondsWithoutPods, lane.name, until.unwrap_or(end).since(from).as_secs_f64())
                };
                let failed = failures.map(|(at, _)| *at).next().unwrap_or(from);
                let note = note_of_outage(story, lane.name, from, failed);
                measure.is_harm = true;
                measure.lasts = until.is_none();
                measure.from.get_or_insert(in_run(note.map_or(failed, |note| story.notes[note].at.max(from))));
                measure.note = measure.note.or(note);
                if !(is_start && until.is_some()) {
                    let period = measure.add_period(in_run(from), in_run(until.unwrap_or(end)), None);
                    period.note = note;
                    period.lasts = until.is_none();
                }
            }
        }
        for served in &results.requests {
            let failed = &served.failed[served.failed.partition_point(|(at, _)| in_run(*at) < self.scope.since)..];
            let (Some((first, _)), Some((last, _))) = (failed.first(), failed.last()) else { continue };
            let is_down = self.all.get(&(SecondsWithoutPods, served.container.to_string())).is_some_and(|it| it.lasts);
            let measure = self.count(FailedRequests, &served.container, failed.len() as f64);
            measure.from = Some(in_run(*first));
            measure.lasts = is_down && served.end.min(end).since(*last) <= BRIEF;
            measure.note = note_at(story, &served.container, *first);
        }
        let record = analysis.model.record;
        let is_reported = !record.failed_steps.is_empty() || !record.unfinished.is_empty();
        if !matches!(results.record.up, UpResult::Started(_)) && !is_reported && !self.scope.is_live {
            self.count(FailedStep, "up", 1.0).lasts = true;
        }
    }
}
