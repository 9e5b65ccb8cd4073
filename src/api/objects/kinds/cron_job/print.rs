//! The columns and the `describe` page of a CronJob.

use serde_json::Value;

use crate::kinds::job::or_unset;
use crate::pod::template;
use crate::print::age::since;
use crate::print::look::{self, Look, containers, or_none};
use crate::print::page::{Page, date, line, title_case};
use crate::print::{Printer, World, age, name};

pub const CRON_JOB: Printer = Printer { columns: CRON_JOB_COLUMNS, cells: cron_job, describe: describe_cron_job };

const CRON_JOB_COLUMNS: &[&str] = &[
    "Name",
    "Schedule",
    "Timezone",
    "Suspend",
    "Active",
    "Last Schedule",
    "Age",
    "+Containers",
    "+Images",
    "+Selector",
];

fn cron_job(cron_job: &Value, world: &World) -> Vec<String> {
    let (names, images) = containers(cron_job.at("spec.jobTemplate.spec.template.spec"));
    let zone = cron_job.text("spec.timeZone");
    let suspend = if cron_job.flag("spec.suspend") { "True" } else { "False" };
    vec![
        name(cron_job),
        cron_job.text("spec.schedule").to_owned(),
        look::or_none(zone).to_owned(),
        suspend.to_owned(),
        cron_job.list("status.active").len().to_string(),
        since(cron_job.at("status.lastScheduleTime"), world.now, "<none>").into_owned(),
        age(cron_job, world),
        names,
        images,
        look::selector(cron_job.at("spec.jobTemplate.spec.selector")),
    ]
}

fn describe_cron_job(cron_job: &Value, world: &World, page: &mut Page) {
    let (spec, status) = (cron_job.at("spec"), cron_job.at("status"));
    line!(page, 0, "Name:\t{}", cron_job.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", cron_job.text("metadata.namespace"));
    page.labels_and_annotations(cron_job);
    line!(page, 0, "Schedule:\t{}", spec.text("schedule"));
    line!(page, 0, "Concurrency Policy:\t{}", spec.text("concurrencyPolicy"));
    let suspend = if spec.has("suspend") { title_case(spec.flag("suspend")) } else { "<unset>" };
    line!(page, 0, "Suspend:\t{suspend}");
    line!(page, 0, "Successful Job History Limit:\t{}", or_unset(spec, "successfulJobsHistoryLimit"));
    line!(page, 0, "Failed Job History Limit:\t{}", or_unset(spec, "failedJobsHistoryLimit"));
    let deadline = spec.at("startingDeadlineSeconds").as_i64();
    line!(
        page,
        0,
        "Starting Deadline Seconds:\t{}",
        deadline.map_or("<unset>".to_owned(), |seconds| format!("{seconds}s"))
    );
    let job = spec.at("jobTemplate.spec");
    let selector = if job.has("selector") { look::selector(job.at("selector")) } else { "<unset>".to_owned() };
    line!(page, 0, "Selector:\t{selector}");
    line!(page, 0, "Parallelism:\t{}", or_unset(job, "parallelism"));
    line!(page, 0, "Completions:\t{}", or_unset(job, "completions"));
    if job.has("activeDeadlineSeconds") {
        line!(page, 0, "Active Deadline Seconds:\t{}s", job.int("activeDeadlineSeconds"));
    }
    template(page, job.at("template"));
    let last = if status.has("lastScheduleTime") { date(status.at("lastScheduleTime")) } else { "<unset>".to_owned() };
    line!(page, 0, "Last Schedule Time:\t{last}");
    let active: Vec<&str> = status.list("active").iter().map(|job| job.text("name")).collect();
    line!(page, 0, "Active Jobs:\t{}", or_none(&active.join(", ")));
    page.events(cron_job, world);
}
