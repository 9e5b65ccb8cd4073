//! The columns and the `describe` page of a Job.

use serde_json::Value;

use crate::pod::template;
use crate::print::age::{Instant, between};
use crate::print::look::{self, Look, containers, or_none};
use crate::print::page::{Page, date, line, span};
use crate::print::{Printer, World, age, name};

pub const JOB: Printer = Printer { columns: JOB_COLUMNS, cells: job, describe: describe_job };

const JOB_COLUMNS: &[&str] =
    &["Name", "Status", "Completions", "Duration", "Age", "+Containers", "+Images", "+Selector"];

fn job(job: &Value, world: &World) -> Vec<String> {
    let (names, images) = containers(job.at("spec.template.spec"));
    let succeeded = job.int("status.succeeded");
    let completions = match (job.at("spec.completions").as_i64(), job.int("spec.parallelism")) {
        (Some(wanted), _) => format!("{succeeded}/{wanted}"),
        (None, parallelism) if parallelism > 1 => format!("{succeeded}/1 of {parallelism}"),
        (None, _) => format!("{succeeded}/1"),
    };
    let duration = match (Instant::of(job.at("status.startTime")), Instant::of(job.at("status.completionTime"))) {
        (None, _) => String::new(),
        (Some(start), end) => between(start, end.unwrap_or(world.now)),
    };
    let selector = look::selector(job.at("spec.selector"));
    vec![name(job), status(job).to_owned(), completions, duration, age(job, world), names, images, selector]
}

/// The first of these states that applies, or else `Running`.
fn status(job: &Value) -> &'static str {
    let holds = |kind: &str| {
        job.list("status.conditions")
            .iter()
            .any(|condition| condition.text("type") == kind && condition.text("status") == "True")
    };
    let words = [
        ("Complete", holds("Complete")),
        ("Failed", holds("Failed")),
        ("Terminating", job.has("metadata.deletionTimestamp")),
        ("Suspended", holds("Suspended")),
        ("FailureTarget", holds("FailureTarget")),
        ("SuccessCriteriaMet", holds("SuccessCriteriaMet")),
    ];
    words.iter().find(|(_, holds)| *holds).map_or("Running", |(word, _)| word)
}

fn describe_job(job: &Value, world: &World, page: &mut Page) {
    let (spec, status) = (job.at("spec"), job.at("status"));
    line!(page, 0, "Name:\t{}", job.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", job.text("metadata.namespace"));
    if spec.has("selector") {
        line!(page, 0, "Selector:\t{}", look::selector(spec.at("selector")));
    }
    page.labels_and_annotations(job);
    page.controlled_by(job);
    if spec.has("parallelism") {
        line!(page, 0, "Parallelism:\t{}", spec.int("parallelism"));
    }
    line!(page, 0, "Completions:\t{}", or_unset(spec, "completions"));
    for (title, field) in [
        ("Completion Mode", "completionMode"),
        ("Suspend", "suspend"),
        ("Backoff Limit", "backoffLimit"),
        ("TTL Seconds After Finished", "ttlSecondsAfterFinished"),
    ] {
        if spec.has(field) {
            line!(page, 0, "{title}:\t{}", spec.plain(field));
        }
    }
    for (title, field) in [("Start Time", "startTime"), ("Completed At", "completionTime")] {
        if status.has(field) {
            line!(page, 0, "{title}:\t{}", date(status.at(field)));
        }
    }
    if let Some(duration) = span(status.at("startTime"), status.at("completionTime")) {
        line!(page, 0, "Duration:\t{duration}");
    }
    if spec.has("activeDeadlineSeconds") {
        line!(page, 0, "Active Deadline Seconds:\t{}s", spec.int("activeDeadlineSeconds"));
    }
    let ready = if status.has("ready") { format!(" ({} Ready)", status.int("ready")) } else { String::new() };
    let (active, succeeded, failed) = (status.int("active"), status.int("succeeded"), status.int("failed"));
    line!(page, 0, "Pods Statuses:\t{active} Active{ready} / {succeeded} Succeeded / {failed} Failed");
    if spec.text("completionMode") == "Indexed" {
        line!(page, 0, "Completed Indexes:\t{}", or_none(&capped(status.text("completedIndexes"))));
    }
    template(page, spec.at("template"));
    page.events(job, world);
}

/// Shortens a list of indexes to about 50 characters.
fn capped(indexes: &str) -> String {
    const LONGEST: usize = 50;
    let Some((end, _)) = indexes.char_indices().nth(LONGEST) else { return indexes.to_owned() };
    let cut = indexes[..end].rfind(',').unwrap_or(end);
    format!("{},...", &indexes[..cut])
}

/// The value of a field, or `<unset>`.
pub(in crate::kinds) fn or_unset(spec: &Value, field: &str) -> String {
    if spec.has(field) { spec.plain(field) } else { "<unset>".to_owned() }
}
