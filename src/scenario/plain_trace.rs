//! The scenario that a trace stands for if it is the whole input.

use std::io::Read;

use serde_json::json;

use crate::{Source, name_from};

/// The value of `trace.format` for a file, by its extension.
fn format(file: &str) -> Option<&'static str> {
    match file.to_ascii_lowercase().trim_end_matches(".gz").rsplit_once('.')? {
        (_, "csv" | "tsv") => Some("csv"),
        (_, "swf") => Some("swf"),
        (_, "txt" | "psv") if is_of_slurm(file) => Some("csv"),
        _ => None,
    }
}

/// Whether a file begins like the output of `sacct --parsable2`.
fn is_of_slurm(file: &str) -> bool {
    let mut start = Vec::new();
    let read = std::fs::File::open(file).and_then(|opened| opened.take(4096).read_to_end(&mut start));
    let text = String::from_utf8_lossy(&start);
    read.is_ok() && text.lines().next().is_some_and(|header| header.contains('|') && header.contains("JobID"))
}

pub fn names_trace(file: &str) -> bool {
    format(file).is_some()
}

/// The scheduler alone runs all pods to their end, on nodes that suit them.
pub(crate) fn source(file: &str) -> Option<Source> {
    let trace =
        json!({ "format": format(file)?, "pods": file, "nodeSize": {}, "resubmit": true, "schedulerAlone": {} });
    let name = name_from(file.trim_end_matches(".gz"), "trace");
    let scenario = json!({ "version": 1, "name": name, "cluster": {}, "trace": trace });
    Some(Source { file: file.to_owned(), text: scenario.to_string().into(), folder: Some(".".into()) })
}
