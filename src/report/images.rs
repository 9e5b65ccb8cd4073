//! Where the time of pulls, builds and pushes went: `images.csv`, lines of the summary, and the
//! details in the story of a pod.

use std::io;

use clustersim_base::words::{count, some_of, tenths};
use clustersim_base::{Duration, Name, Order, SortedMap, SortedSet, Time};
use clustersim_containers::build::report::bytes;
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Entry, ImageTransfer, Record};

use super::Report;
use super::model::path_name;
use super::tables::{Rows, elapsed, instant};
use super::text::Line;

pub(super) const HEADER: &str = "time,action,image,node,pod,registry,result,seconds,waiting,resolving,transferring,\
                                 unpacking,bytes,layers,layers_present,layers_mounted,retries";

/// The phases of a pull, as in [`ImageTransfer::phases`].
pub(super) const PHASES: [&str; 4] = ["waiting for other pulls", "resolving", "downloading", "unpacking"];

/// If a scenario says nothing about layers and registries, the summary mentions pulls only if one
/// took this long.
const SLOW: Duration = Duration::from_secs(20);

/// The whole time of a transfer, and that of each phase.
pub(super) fn durations(transfer: &ImageTransfer, end: Time) -> (Duration, [Duration; 4]) {
    let times = transfer.phases(end);
    (times[4].since(times[0]), std::array::from_fn(|phase| times[phase + 1].since(times[phase])))
}

pub(super) fn result(transfer: &ImageTransfer, end: Time) -> &'static str {
    let has_ended = transfer.ended.is_some_and(|ended| ended <= end);
    if has_ended { transfer.error.map_or("ok", |error| error.words()) } else { "unfinished" }
}

/// One row per pull, build, push and removal, in order of time.
pub(super) fn rows(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let (log, end) = (&report.model.record.images, report.model.end);
    let mut all: Vec<(Time, Vec<String>)> = Vec::new();
    let mut add = |at: Time, cells: &[(&str, &dyn ToString)]| {
        let cell = |column| cells.iter().find(|(name, _)| *name == column).map(|(_, value)| value.to_string());
        let rest = HEADER.split(',').skip(1).map(|column| cell(column).unwrap_or_default());
        all.push((at, [instant(report, at)].into_iter().chain(rest).collect()));
    };
    for build in &log.builds {
        let result = if build.begun + build.takes <= end { &build.summary } else { "unfinished" };
        let seconds = elapsed(build.takes.min(end.since(build.begun)));
        add(build.begun, &[("action", &"build"), ("image", &build.image), ("result", &result), ("seconds", &seconds)]);
    }
    for transfer in &log.transfers {
        let (whole, [waiting, resolving, transferring, unpacking]) = durations(transfer, end);
        add(
            transfer.phases(end)[0],
            &[
                ("action", &if transfer.node.is_some() { "pull" } else { "push" }),
                ("image", &transfer.image),
                ("node", &transfer.node.clone().unwrap_or_default()),
                ("pod", &transfer.pods.iter().map(path_name).collect::<Vec<_>>().join(" ")),
                ("registry", &transfer.server),
                ("result", &result(transfer, end)),
                ("seconds", &elapsed(whole)),
                ("waiting", &elapsed(waiting)),
                ("resolving", &elapsed(resolving)),
                ("transferring", &elapsed(transferring)),
                ("unpacking", &elapsed(unpacking)),
                ("bytes", &transfer.bytes),
                ("layers", &transfer.layers),
                ("layers_present", &transfer.present),
                ("layers_mounted", &transfer.mounted),
                ("retries", &transfer.retries),
            ],
        );
    }
    for it in &log.removals {
        add(
            it.at,
            &[("action", &"remove"), ("image", &it.image), ("node", &it.node), ("result", &"ok"), ("bytes", &it.freed)],
        );
    }
    all.order_by_key(|(at, _)| *at);
    all.into_iter().try_for_each(|(_, cells)| rows.row(cells))
}

/// Adds the lines of the summary.
pub(super) fn add(report: &Report, lines: &mut Vec<Line>) {
    let (log, end) = (&report.model.record.images, report.model.end);
    let (pulls, pushes): (Vec<_>, Vec<_>) = log.transfers.iter().partition(|transfer| transfer.node.is_some());
    if log.detailed || pulls.iter().any(|pull| durations(pull, end).0 >= SLOW) {
        pull_lines(&pulls, end, lines);
    }
    // Builds and pushes are both in the order in which the builds ended.
    for (number, build) in log.builds.iter().enumerate() {
        let Some(push) = pushes.get(number) else {
            lines.push(Line::about_the_end(format!("the build of {} had not finished", build.image)));
            continue;
        };
        let grave = result(push, end) != "ok";
        let pushed = match grave {
            true => format!("not pushed: {}", result(push, end)),
            false => format!("{} pushed in {} s", bytes(push.bytes), tenths(durations(push, end).0)),
        };
        let text = format!("{} built in {} s: {}; {pushed}", build.image, tenths(build.takes), build.summary);
        lines.push(Line { at: Some(push.phases(end)[4]), text, grave });
    }
    if !log.removals.is_empty() {
        let freed = bytes(log.removals.iter().map(|removal| removal.freed).fold(0, u64::saturating_add));
        let text = format!("kubelets removed {} and freed {freed}", count(log.removals.len(), "unused image"));
        lines.push(Line { at: None, text, grave: false });
    }
}

/// One line for each of the slowest registries, and one for all failures.
fn pull_lines(pulls: &[&ImageTransfer], end: Time, lines: &mut Vec<Line>) {
    const MOST: usize = 3;
    let (mut by_server, mut failures) = (SortedMap::<_, Vec<_>>::new(), SortedMap::<_, usize>::new());
    for pull in pulls {
        match result(pull, end) {
            "ok" if pull.present == pull.layers => {}
            "ok" => by_server.entry(&pull.server).or_default().push(*pull),
            error => *failures.entry(error).or_default() += 1,
        }
    }
    let mut texts = Vec::new();
    for (server, pulls) in by_server {
        let (whole, phases) = pulls.iter().map(|pull| durations(pull, end)).max().unwrap_or_default();
        let (longest, phase) = phases.into_iter().zip(PHASES).max().unwrap_or_default();
        let nodes = count(pulls.iter().map(|pull| &pull.node).collect::<SortedSet<_>>().len(), "node");
        let size = bytes(pulls.iter().map(|pull| pull.bytes).fold(0, u64::saturating_add));
        let slowest = format!("the slowest pull took {} s, {} s of it {phase}", tenths(whole), tenths(longest));
        texts.push((whole, format!("{nodes} pulled {size} from {server}; {slowest}")));
    }
    texts.order();
    lines.extend(texts.into_iter().rev().take(MOST).map(|(_, text)| Line { at: None, text, grave: false }));
    if !failures.is_empty() {
        let reasons = some_of(failures.iter().map(|(error, pulls)| format!("{error} ({pulls})")));
        lines.push(Line::about_the_end(format!(
            "{} did not succeed: {reasons}",
            count(failures.values().sum(), "pull")
        )));
    }
}

/// The last pull of an image for a pod that had ended by `at`.
fn last_pull<'r>(record: &'r Record, pod: &Key, image: &Name, at: Time) -> Option<&'r ImageTransfer> {
    let all = &record.images.transfers;
    let mut begun = all[..all.partition_point(|pull| pull.begun <= at)].iter();
    begun.rfind(|pull| pull.image == *image && pull.pods.contains(pod) && pull.ended.is_some_and(|ended| ended <= at))
}

/// The fault that made a pull fail, if the fact reports such a pull. The fact's own cause is the
/// reason for the attempt.
pub(super) fn fault_behind<'r>(record: &'r Record, entry: &Entry) -> Option<&'r Entry> {
    let (Subject::Object(pod), What::PullFailed { image, error }) = (&entry.fact.subject, &entry.fact.what) else {
        return None;
    };
    let pull = last_pull(record, pod, image, entry.at)?;
    // The kubelet's own rate limit fails a pull without a request.
    record.fact(pull.fault.filter(|_| pull.error.is_some_and(|logged| logged.words() == error.as_str()))?)
}

/// Where the time of a pull went, if the fact reports a pulled image.
pub(super) fn details(record: &Record, entry: &Entry) -> Vec<String> {
    let (Subject::Object(pod), What::Pulled { image }) = (&entry.fact.subject, &entry.fact.what) else {
        return Vec::new();
    };
    let Some(pull) = last_pull(record, pod, image, entry.at) else { return Vec::new() };
    let (whole, phases) = durations(pull, entry.at);
    let phases = phases.into_iter().zip(PHASES).filter(|(time, _)| *time > Duration::ZERO);
    let phases: Vec<String> = phases.map(|(time, phase)| format!("{} s {phase}", tenths(time))).collect();
    let mut layers = format!(
        "{} from {}; the node had {} of {}",
        bytes(pull.bytes),
        pull.server,
        pull.present,
        count(pull.layers, "layer")
    );
    if pull.retries > 0 {
        layers.push_str(&format!("; {} repeated", count(pull.retries as usize, "download")));
    }
    vec![format!("took {} s: {}", tenths(whole), phases.join(", ")), layers]
}
