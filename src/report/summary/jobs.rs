//! The lines of the summary about Jobs, and about runs of CronJobs that were missed.

use std::cell::OnceCell;

use clustersim_base::Time;
use clustersim_base::words::{count, grouped, some_of, tenths};
use clustersim_simulator::engine::record::MissedRuns;

use super::line::Line;
use crate::Report;
use crate::deciding::FORBIDDEN;
use crate::jobs::{Job, JobResult, was_forbidden};
use crate::model::path_name;
use crate::story::{World, missed_because, never_ran};
use crate::times::instant;

/// More Jobs than this share one line.
const FEW: usize = 3;

pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    for missed in &report.model.record.ending.missed_runs {
        add_missed(report, missed, lines);
    }
    let (jobs, world) = (&report.jobs, OnceCell::new());
    let why = |job: &Job| {
        let world = || world.get_or_init(|| World::new(report.model.record, report.model.end));
        match job.exit_code.is_none().then(|| never_ran(world(), job.key)).flatten() {
            Some(why) => format!("{}; {why}", job.end.map_or("", |end| end.reason)),
            None => attempts(job),
        }
    };
    if jobs.len() <= FEW {
        for job in jobs {
            let name = path_name(job.key);
            match job.end.map(|end| (end.at, end.result)) {
                Some((at, JobResult::Complete)) => {
                    lines.push(Line { at: Some(at), text: format!("{name} is complete"), grave: false });
                }
                Some((at, JobResult::Failed)) => {
                    lines.push(Line { at: Some(at), text: format!("{name} failed: {}", why(job)), grave: true });
                }
                Some((_, JobResult::Deleted)) => {}
                None => {
                    let text = format!("{name} had not finished at the end");
                    lines.push(Line { at: None, text, grave: false });
                }
            }
        }
        return;
    }
    let with = |result| jobs.iter().filter(move |job| job.end.is_some_and(|end| end.result == result));
    let (complete, failed) = (with(JobResult::Complete).count(), with(JobResult::Failed).count());
    let mut text = format!("{} of {} are complete", grouped(complete as u64), count(jobs.len(), "Job"));
    if failed > 0 {
        let names = with(JobResult::Failed).enumerate().map(|(place, job)| match place < FEW {
            true => format!("{} ({})", path_name(job.key), why(job)),
            // The list only counts these.
            false => String::new(),
        });
        text.push_str(&format!(", {} failed: {}", grouped(failed as u64), some_of(names)));
    }
    lines.push(Line { at: None, text, grave: failed > 0 });
}

/// `BackoffLimitExceeded after 7 attempts, the last exit code was 1`
fn attempts(job: &Job) -> String {
    let reason = job.end.map_or("", |end| end.reason);
    let mut text = format!("{reason} after {}", count(job.attempts as usize, "attempt"));
    if let Some(code) = job.exit_code {
        text.push_str(&format!(", the last exit code was {code}"));
    }
    text.trim_start().to_owned()
}

/// Adds a line about runs without a Job, and one about Jobs that were created too late.
fn add_missed(report: &Report, missed: &MissedRuns, lines: &mut Vec<Line>) {
    let name = path_name(&missed.cron_job);
    let job_of = |at: &Time| {
        let is_run = |job: &&Job| job.cron_job == Some(&missed.cron_job) && job.scheduled == Some(*at);
        report.jobs.iter().find(is_run)
    };
    let late: Vec<&Job> = missed.first.iter().filter_map(job_of).collect();
    for job in &late {
        let Some(scheduled) = job.scheduled else { continue };
        let delay = tenths(job.created.since(scheduled));
        let text = format!("{name} started its run of {} late, by {delay} s", instant(report.model.record, scheduled));
        lines.push(Line { at: Some(job.created), text, grave: true });
    }
    let lost = missed.runs - late.len() as u64;
    if lost > 0 {
        let times = missed.first.iter().filter(|at| job_of(at).is_none());
        let mut times: Vec<String> = times.map(|at| instant(report.model.record, *at)).collect();
        if lost > times.len() as u64 {
            times.push("...".to_owned());
        }
        let mut text = format!("{name} missed {}, due at {}", count(lost as usize, "run"), times.join(", "));
        if was_forbidden(report.model.record, &missed.cron_job, Time::NEVER) {
            // The other runs may have been missed for another reason.
            let some = if missed.runs > 1 { "at least once, " } else { "" };
            text.push_str(&format!(" ({some}{FORBIDDEN})"));
        }
        text.extend(missed_because(report.model.record, &missed.first).map(|why| format!(": {why}")));
        lines.push(Line::about_the_end(text));
    }
}
