//! The CSV files of a run. Their names and columns are stable: new columns are only added at the
//! end.
//!
//! Times are in seconds since the start of the run, truncated to microseconds. An empty cell means
//! that the event never happened. `nodes.csv` has a row for each node at the first sample. After
//! that, it has rows only for nodes whose values have changed since the previous sample. One row
//! per node and second would be millions of rows for a large cluster.

mod api;
mod docker;
mod fleet;
mod images;
mod incidents;
#[cfg(feature = "parquet")]
pub(crate) mod parquet;
mod replicas;
pub mod study;
mod trace;

use std::fs::File;
use std::io;
use std::path::Path;

use clustersim_analysis::metrics::response_times;
use clustersim_base::{Duration, Order, Time};
use clustersim_bulk::tables as large;
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::history::Outcome;
use clustersim_simulator::engine::record::{Entry, Role};

use super::model::path_name;
use super::sheet::Sheet;
use super::{Exporter, Recovery, Report, clients};

/// A CSV file: its name, its header, and the function that writes its rows.
struct Table {
    file: &'static str,
    header: &'static str,
    applies: fn(&Report) -> bool,
    rows: fn(&Report, &mut Rows) -> io::Result<()>,
}

/// The rows of a table.
struct Rows {
    sheet: Sheet<File>,
    /// If set, only rows whose first cell is within these seconds are written.
    times: Option<std::ops::RangeInclusive<f64>>,
}

impl Rows {
    fn row(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) -> io::Result<()> {
        let mut cells = cells.into_iter().peekable();
        match (&self.times, cells.peek()) {
            (Some(times), Some(time)) if time.as_ref().parse().is_ok_and(|time| !times.contains(&time)) => Ok(()),
            _ => self.sheet.row(cells),
        }
    }
}

const TRAFFIC: &str = "traffic.csv";

const LOSSES: &str = "fault,target,at,workload,detected,evicted,evicted_last,replaced,ready_again,unavailable_seconds,\
                      down_seconds,service,failed_requests,first_failed,last_failed,worst_second,\
                      failed_in_worst_second,measured_cause";

const TABLES: [Table; 22] = [
    Table {
        file: "pods.csv",
        header: "namespace,name,uid,workload,node,created,scheduled,started,ready,deleted,restarts,end,finished,removed,\
                 kind,cpu_requested,memory_requested,gpus_requested",
        applies: |report| report.has_cluster(),
        rows: |report, rows| large::pods(report, &mut rows.sheet),
    },
    Table {
        file: "placement.csv",
        header: "time,namespace,pod,node,event",
        applies: |report| report.has_cluster(),
        rows: |report, rows| large::placement(report, &mut rows.sheet),
    },
    Table {
        file: "replicas.csv",
        header: replicas::HEADER,
        applies: |report| report.model.workloads.iter().any(|workload| !workload.steps.is_empty()),
        rows: replicas::rows,
    },
    Table {
        file: "recovery.csv",
        header: LOSSES,
        applies: |report| report.has_cluster(),
        rows: |report, rows| losses(report, &report.recovery, rows),
    },
    Table { file: "incidents.csv", header: incidents::HEADER, applies: incidents::applies, rows: incidents::rows },
    Table {
        file: "waits.csv",
        header: "queue,pods,mean,p50,p95,longest",
        applies: trace::has_jobs,
        rows: trace::waits,
    },
    Table { file: "batch-jobs.csv", header: trace::JOBS, applies: trace::has_jobs, rows: trace::jobs },
    Table { file: "cost.csv", header: fleet::COST, applies: |report| report.fleet.is_some(), rows: fleet::cost },
    Table {
        file: "machines.csv",
        header: fleet::MACHINES,
        applies: |report| report.fleet.is_some(),
        rows: fleet::machines,
    },
    Table {
        file: "disruptions.csv",
        header: LOSSES,
        applies: |report| !report.other_losses.is_empty(),
        rows: |report, rows| losses(report, &report.other_losses, rows),
    },
    Table {
        file: "nodes.csv",
        header: "time,node,ready,pods,cpu_requested,memory_requested,zone,cpu_allocatable,memory_allocatable,\
                 gpus_allocatable,gpus_requested",
        applies: |report| report.has_cluster(),
        rows: |report, rows| large::nodes(report, &mut rows.sheet),
    },
    Table {
        file: "etcd.csv",
        header: "time,member,role,term,commit,applied,revision,db_bytes,commit_latency_p99",
        applies: |report| report.has_cluster(),
        rows: etcd,
    },
    Table {
        file: "api.csv",
        header: "time,server,cpu,memory_bytes,seats,queued,answered,refused,latency_p99,list_latency_p99",
        applies: crate::picture::api::applies,
        rows: api::servers,
    },
    Table {
        file: "api-requests.csv",
        header: "client,verb,resource,level,answered,refused,timed_out,cpu_seconds,latency_p50,latency_p99",
        applies: crate::picture::api::applies,
        rows: api::requests,
    },
    Table {
        file: TRAFFIC,
        header: "time,service,sent,ok,refused,reset,timeout,p50,p99",
        applies: |report| report.has_cluster(),
        rows: traffic,
    },
    Table {
        file: "latencies.csv",
        header: "service,latency,requests",
        applies: |report| !report.model.record.ending.response_times.is_empty(),
        rows: latencies,
    },
    Table {
        file: "calls.csv",
        header: "time,since,caller,callee,sent,ok,retries,mean,failure",
        applies: |report| report.model.record.notable_entries().any(|entry| matches!(entry.fact.what, What::Calls(_))),
        rows: calls,
    },
    Table {
        file: "history.csv",
        header: "called,returned,client,operation,outcome,revision,member",
        applies: |report| report.has_clients(),
        rows: history,
    },
    Table {
        file: "jobs.csv",
        header: "namespace,name,cronjob,scheduled,start,end,result,reason,attempts",
        applies: |report| !report.jobs.is_empty(),
        rows: jobs,
    },
    Table {
        file: "events.csv",
        header: "time,kind,object,what,cause",
        applies: |report| report.has_cluster(),
        rows: |report, rows| large::events(report, &mut rows.sheet),
    },
    Table {
        file: "autoscaling.csv",
        header: "time,autoscaler,metric,current,target,replicas,wanted,limited_by",
        applies: |report| autoscaled(report).next().is_some(),
        rows: autoscaling,
    },
    Table {
        file: "images.csv",
        header: images::HEADER,
        applies: |report| !report.model.record.images.is_empty(),
        rows: images::rows,
    },
];

pub fn exporters() -> Vec<Box<dyn Exporter>> {
    let tables = TABLES.into_iter().map(|table| Box::new(table) as Box<dyn Exporter>);
    tables
        .chain(study::exporters())
        .chain(docker::exporters())
        .chain([Box::new(docker::Transcript) as _, Box::new(trace::Decisions) as _])
        .collect()
}

impl Table {
    fn begins_with_time(&self) -> bool {
        ["time,", "called,"].iter().any(|column| self.header.starts_with(column))
    }
}

impl Exporter for Table {
    fn follows_window(&self) -> bool {
        self.begins_with_time() || self.file == "pods.csv"
    }

    fn file(&self) -> &'static str {
        self.file
    }

    fn applies(&self, report: &Report) -> bool {
        (self.applies)(report)
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        let [from, until] =
            [report.window.start, report.window.end].map(|at| at.since(report.model.start).as_secs_f64());
        let times = (report.is_part() && self.begins_with_time()).then_some(from..=until);
        let mut rows = Rows { sheet: Sheet::new(File::create(path)?), times };
        let length = (self.file == TRAFFIC && has_stretches(report)).then_some("seconds");
        rows.row(self.header.split(',').chain(length))?;
        (self.rows)(report, &mut rows)?;
        rows.sheet.finish()
    }
}

/// Nanoseconds as seconds with six decimals: `120.000000`.
pub fn seconds(nanos: u128) -> String {
    let micros = nanos / 1_000;
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

/// An instant as seconds since the start of the run.
fn instant(report: &Report, at: Time) -> String {
    elapsed(at.since(report.model.start))
}

/// A duration in seconds with six decimals.
fn elapsed(duration: Duration) -> String {
    seconds(u128::from(duration.nanos()))
}

fn perhaps(report: &Report, at: Option<Time>) -> String {
    at.map_or_else(String::new, |at| instant(report, at))
}

/// The rows of `recovery.csv`, which is about faults, and of `disruptions.csv`, which has the rest.
///
/// The columns up to `down_seconds` are the view of the control plane, the others that of clients.
/// `fault` is `step`, `autoscaler`, `client`, `load` or `behaviour` for these origins, `start` for
/// requests before a Service's first answer, and `unknown` for those without a cause. `target` is
/// then the description.
/// `measured_cause` is set if repetitions of the run have found another cause for the row's harm.
/// Seconds of requests have the names of `traffic.csv`: their ends.
fn losses(report: &Report, losses: &[Recovery], rows: &mut Rows) -> io::Result<()> {
    let model = &report.model;
    for row in losses {
        let (kind, targets) = model.kind_and_targets(row.origin);
        let requests = row.requests.as_ref();
        let service = requests.map(|failed| model.traffic[failed.service].service);
        let mut objects = service.into_iter().chain(row.workload.map(|workload| model.workloads[workload].key));
        let measured = objects.find_map(|object| crate::measured::origin(report, object, row.origin));
        rows.row([
            kind,
            &targets.join(" "),
            &instant(report, row.at),
            &row.workload.map_or_else(String::new, |workload| model.workload_name(workload)),
            &perhaps(report, row.detected),
            &perhaps(report, row.evicted),
            &perhaps(report, row.evicted_last),
            &perhaps(report, row.replaced),
            &perhaps(report, row.ready_again),
            &seconds(row.unavailable),
            &elapsed(row.down),
            &requests.map_or_else(String::new, |failed| model.service_name(failed.service)),
            &row.failed_requests().to_string(),
            &perhaps(report, requests.map(|failed| failed.first)),
            &perhaps(report, requests.map(|failed| failed.last)),
            &perhaps(report, requests.map(|failed| failed.worst)),
            &requests.map_or(0, |failed| failed.most).to_string(),
            measured.map_or("", |origin| model.description(origin)),
        ])?;
    }
    Ok(())
}

fn etcd(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for sample in &report.model.record.samples {
        let time = instant(report, sample.at);
        for (index, member) in sample.etcd.iter().enumerate() {
            rows.row([
                time.as_str(),
                &format!("etcd-{}", index + 1),
                role_name(member.role),
                &member.term.to_string(),
                &member.commit.to_string(),
                &member.applied.to_string(),
                &member.revision.to_string(),
                &member.db_bytes.to_string(),
                &member.commit_latency_p99.map(elapsed).unwrap_or_default(),
            ])?;
        }
    }
    Ok(())
}

pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Down => "down",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

/// Whether a row of `traffic.csv` may stand for more than a second.
fn has_stretches(report: &Report) -> bool {
    report.model.traffic.iter().flat_map(|traffic| &traffic.buckets).any(|bucket| bucket.first_second() < bucket.at)
}

/// One row per second and service. It counts the requests that were sent in the second that ends at
/// `time`. A long run has one row for a stretch without failures, and its length in `seconds`.
fn traffic(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let has_lengths = has_stretches(report);
    let mut all = Vec::new();
    for (source, traffic) in report.model.traffic.iter().enumerate() {
        all.extend(report.requests_in_window(&traffic.buckets).into_iter().map(|bucket| (bucket, source)));
    }
    all.order_by_key(|&(bucket, source)| (bucket.at, source));
    for (bucket, source) in all {
        let answered = bucket.ok > 0;
        let latency = |duration| if answered { elapsed(duration) } else { String::new() };
        let cells = [
            instant(report, bucket.at),
            path_name(report.model.traffic[source].service),
            bucket.sent.to_string(),
            bucket.ok.to_string(),
            bucket.refused.to_string(),
            bucket.reset.to_string(),
            bucket.timeout.to_string(),
            latency(bucket.p50),
            latency(bucket.p99),
        ];
        rows.row(cells.into_iter().chain(has_lengths.then(|| bucket.length.as_secs().to_string())))?;
    }
    Ok(())
}

/// The histogram of each Service's response times in the whole run.
fn latencies(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for (service, times) in response_times(report) {
        let mut faster = 0;
        for (_, requests) in times.buckets() {
            rows.row([path_name(service), times.nth(faster).map(elapsed).unwrap_or_default(), requests.to_string()])?;
            faster += requests;
        }
    }
    Ok(())
}

fn calls(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let facts = report.model.record.notable_entries().filter_map(|entry| match &entry.fact.what {
        What::Calls(calls) => Some((calls, entry.fact.setback().and_then(|setback| setback.call()))),
        _ => None,
    });
    let mut all: Vec<_> = facts.collect();
    all.order_by_key(|(calls, _)| calls.until);
    for (calls, failure) in all {
        rows.row([
            instant(report, calls.until),
            instant(report, calls.since),
            format!("{}/{}", calls.hop.namespace, calls.hop.caller),
            calls.hop.callee.service().map_or_else(|| calls.hop.callee_name(), path_name),
            calls.sent.to_string(),
            calls.ok.to_string(),
            calls.retries.to_string(),
            if calls.ok > 0 { elapsed(calls.mean) } else { String::new() },
            failure.map(ToString::to_string).unwrap_or_default(),
        ])?;
    }
    Ok(())
}

/// One row per operation of etcd's clients, in the order in which they were called.
fn history(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for one in &report.clients.operations {
        let outcome = one.returned.map(|(_, outcome)| outcome);
        let (revision, member) = match outcome {
            Some(Outcome::Done { revision, member, .. }) => (revision.to_string(), member.to_string()),
            _ => Default::default(),
        };
        rows.row([
            instant(report, one.called),
            perhaps(report, one.returned.map(|(at, _)| at)),
            one.id.client.to_string(),
            clients::words(one.operation),
            clients::outcome_words(outcome),
            revision,
            member,
        ])?;
    }
    Ok(())
}

/// One row per Job, in order of creation. `scheduled` is the time for which `cronjob` created it;
/// it is 0 for a time before the run. `start` is the creation of the first pod, `result` is
/// `complete`, `failed`, `deleted` or empty, and `attempts` counts pods and restarts of containers.
fn jobs(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for job in &report.jobs {
        rows.row([
            job.key.namespace(),
            job.key.name(),
            job.cron_job.map_or("", |cron_job| cron_job.name()),
            &perhaps(report, job.scheduled),
            &perhaps(report, job.started),
            &perhaps(report, job.end.map(|end| end.at)),
            job.end.map_or("", |end| end.result.name()),
            job.end.map_or("", |end| end.reason),
            &job.attempts.to_string(),
        ])?;
    }
    Ok(())
}

/// One row per metric, whenever a metric of the autoscaler or the number of pods has changed.
/// `current` is empty if the metric has no value. `limited_by` is the reason if the metrics ask for
/// another number than `wanted`.
fn autoscaling(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for (entry, autoscaler) in autoscaled(report) {
        let What::Autoscaled { metric, current, target, replicas, wanted, limited_by } = &entry.fact.what else {
            continue;
        };
        rows.row([
            instant(report, entry.at).as_str(),
            &path_name(autoscaler),
            metric,
            current,
            target,
            &replicas.to_string(),
            &wanted.to_string(),
            limited_by,
        ])?;
    }
    Ok(())
}

/// The facts about metrics of autoscalers.
fn autoscaled<'r>(report: &'r Report) -> impl Iterator<Item = (&'r Entry, &'r Key)> {
    report.model.record.notable_entries().filter_map(|entry| match (&entry.fact.what, &entry.fact.subject) {
        (What::Autoscaled { .. }, Subject::Object(key)) => Some((entry, key)),
        _ => None,
    })
}
