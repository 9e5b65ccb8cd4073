//! Reads the Standard Workload Format of the Parallel Workloads Archive: a job in each line, with
//! 18 numbers of which -1 means "unknown". Comments begin with `;`.

use clustersim_base::words::count;
use clustersim_base::{Duration, Name};
use clustersim_manifest::{InputError, Place, short};

use crate::gangs::Divisible;
use crate::pods::{PodRow, PodRows, Shape, hints};
use crate::values::MOST_AMOUNT;
use crate::{Findings, Text, line_start};

const FIELDS: usize = 18;
// The positions of the fields that are read.
const JOB: usize = 0;
const SUBMIT_TIME: usize = 1;
const WAIT_TIME: usize = 2;
const RUN_TIME: usize = 3;
const ALLOCATED_PROCESSORS: usize = 4;
const REQUESTED_PROCESSORS: usize = 7;
const REQUESTED_TIME: usize = 8;
/// In kilobytes for each processor.
const REQUESTED_MEMORY: usize = 9;
const STATUS: usize = 10;
const QUEUE: usize = 14;

/// The largest value of a field. Its nanoseconds still fit a [`Duration`].
const MOST: f64 = 1e10;

pub fn read(text: &Text, findings: &mut Findings) -> Option<PodRows> {
    let mut pods = PodRows::default();
    pods.divisible = Divisible::ByGpusOrCpu;
    let mut skipped = Vec::new();
    for (line, words) in (1..).zip(text.text.lines()).filter(|(_, words)| !words.trim().is_empty()) {
        if let Some(comment) = words.trim_start().strip_prefix(';') {
            // The logs of models state only their nodes, which have one processor each.
            let stated = ["MaxProcs:", "MaxNodes:"].into_iter().find_map(|name| comment.trim().strip_prefix(name));
            // The sizes of partitions may follow in brackets.
            let stated = stated.and_then(|numbers| numbers.split('(').next()?.trim().parse::<u32>().ok());
            let stated = stated.filter(|number| *number > 0);
            pods.processors = pods.processors.max(stated.map(i64::from));
            continue;
        }
        match fields(text, line, words).map(|fields| job(&mut pods, line, &fields)) {
            Ok(Some(row)) => pods.rows.push(row),
            Ok(None) => skipped.push(line),
            Err(error) => findings.errors.push(error),
        }
    }
    if let Some(first) = skipped.first() {
        let lines = count(skipped.len(), "line");
        let message = format!("left out: {lines} without a run time or processors, or with only a part of a job");
        findings.warn(text, Some(line_start(*first)), message);
    }
    let unused = "used CPU time and memory, users, groups, executables, partitions, and preceding jobs";
    findings.warn(text, None, format!("these fields are not read: {unused}"));
    pods.unless_empty(text, findings)
}

/// `None` stands for an unknown value.
fn fields(text: &Text, line: u32, words: &str) -> Result<[Option<f64>; FIELDS], InputError> {
    let mut all = Vec::with_capacity(FIELDS);
    let mut column = 1;
    for word in words.split([' ', '\t']) {
        match word.parse::<f64>() {
            _ if word.is_empty() || all.len() == FIELDS => {}
            Ok(..0.0) => all.push(None),
            Ok(number @ ..=MOST) => all.push(Some(number)),
            Ok(_) | Err(_) => {
                let message = format!("\"{}\" is not valid here", short(word));
                let path = format!("field {}", all.len() + 1);
                let error = InputError::new(&text.shown, Some(Place { line, column }), &path, message);
                return Err(error.expecting("a number with at most ten digits, or -1"));
            }
        }
        column += word.len() as u32 + 1;
    }
    all.try_into().map_err(|all: Vec<_>| {
        let message = format!("the line has {}", count(all.len(), "field"));
        InputError::new(&text.shown, Some(line_start(line)), "", message)
            .expecting("the 18 of the Standard Workload Format")
    })
}

fn job(pods: &mut PodRows, line: u32, fields: &[Option<f64>; FIELDS]) -> Option<PodRow> {
    // A job that was swapped out has a line for the whole, and one with such a status for each
    // part.
    if matches!(fields[STATUS], Some(2.0..=4.0)) {
        return None;
    }
    let positive = |field: usize| fields[field].filter(|number| *number >= 1.0);
    let duration = Duration::from_secs_f64(fields[RUN_TIME]?);
    let processors = positive(ALLOCATED_PROCESSORS).or(positive(REQUESTED_PROCESSORS))?;
    let shape = Shape {
        cpu: processors as i64 * 1000,
        memory: ((fields[REQUESTED_MEMORY].unwrap_or(0.0) * 1024.0 * processors) as i64).min(MOST_AMOUNT),
        queue: fields[QUEUE].map_or_else(Name::default, |queue| queue.to_string().into()),
        ..Shape::default()
    };
    Some(PodRow {
        line,
        name: format!("job-{}", fields[JOB].unwrap_or(0.0)).into(),
        shape: pods.number_of(shape),
        arrival: fields[SUBMIT_TIME].map(Duration::from_secs_f64),
        duration: Some(duration),
        hints: hints(
            "",
            positive(REQUESTED_TIME).map(Duration::from_secs_f64),
            fields[WAIT_TIME].map(Duration::from_secs_f64),
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_job_becomes_a_gang_and_incomplete_lines_are_named() {
        let lines = [
            "; MaxProcs: 64 (48 16)",
            "  7  30 5 600 10 -1 -1 8 900 1024 1 3 1 -1 2 -1 -1 -1",
            "8 40 -1 -1 -1 -1 -1 8 900 -1 5 3 1 -1 2 -1 -1 -1",
            "9 x",
        ];
        let text = Text { shown: "f".into(), stem: String::new(), text: lines.join("\r\n") };
        let mut findings = Findings { errors: &mut Default::default(), warnings: &mut Vec::new() };
        let mut pods = read(&text, &mut findings).unwrap();
        assert!(findings.errors.found()[0].to_string().starts_with("f:4:3: field 2:"));
        assert!(findings.warnings[0].to_string().starts_with("f:3:1: left out: 1 line"));
        let node = crate::gangs::NodeSize { cpu: 4000, gpus: 0 };
        assert_eq!((pods.processors, pods.count_after_split(node)), (Some(64), 3));
        pods.split_jobs(node);
        let parts =
            Vec::from_iter(pods.rows.iter().map(|it| (&*it.name, pods.shape(it).cpu, pods.shape(it).memory >> 20)));
        assert_eq!(parts, [("job-7-0", 4000, 4), ("job-7-1", 4000, 4), ("job-7-2", 2000, 2)]);
        pods.mend_names(&text, &mut findings);
        assert_eq!(pods.rows[2].hints, hints("job-7", Some(Duration::from_secs(900)), Some(Duration::from_secs(5))));
    }
}
