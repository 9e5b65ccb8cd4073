//! `docker logs`: the lines of a container, limited by their number and their time.

use clustersim_base::time::unix_nanos;
use clustersim_base::{Name, Time};

use super::command::{Options, Refusal, is_set, last};
use super::numbers;
use crate::docker::engine::Engine;
use crate::docker::host::What;

/// The lines to print, and their form.
#[derive(Clone, Debug, PartialEq)]
pub struct LogView {
    tail: usize,
    since: Option<Moment>,
    until: Option<Moment>,
    has_times: bool,
}

/// In nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Moment {
    Ago(i128),
    Unix(i128),
}

impl Moment {
    /// `10m`, `2026-01-02`, `2026-01-02T15:04:05Z`, or seconds since 1970. The zone is UTC.
    fn parse(text: &str) -> Option<Moment> {
        let seconds = text.parse::<f64>().ok().filter(|seconds| seconds.is_finite());
        let date = || ["", "Z", ":00Z", "T00:00:00Z"].iter().find_map(|rest| unix_nanos(&format!("{text}{rest}")));
        let unix = seconds.map(|seconds| (seconds * 1e9) as i128).or_else(date);
        unix.map(Moment::Unix).or_else(|| numbers::duration(text).ok().map(|nanos| Moment::Ago(nanos.into())))
    }

    /// Counted from [`Time::ZERO`].
    fn nanos(self, now: Time) -> i128 {
        match self {
            Moment::Ago(nanos) => i128::from(now.nanos()) - nanos,
            Moment::Unix(nanos) => nanos.saturating_sub(unix_nanos(&Time::ZERO.to_rfc3339()).unwrap_or(0)),
        }
    }
}

impl LogView {
    pub(in crate::docker) fn read(options: &Options) -> Result<LogView, Refusal> {
        let wrong = |text: String| Refusal { code: 1, text };
        let moment = |name: &str| {
            let parse = |text| {
                let why = || format!("failed to parse value as time or duration: \"{text}\"");
                Moment::parse(text).ok_or_else(|| wrong(format!("invalid value for \"{name}\": {}", why())))
            };
            last(options, name).filter(|text| !matches!(*text, "" | "0")).map(parse).transpose()
        };
        // The engine takes everything but a count as "all".
        let tail = last(options, "tail").and_then(|text| text.parse().ok()).unwrap_or(usize::MAX);
        let (since, until) = (moment("since")?, moment("until")?);
        if until.is_some() && is_set(options, "follow") {
            return Err(wrong("--until is not simulated together with --follow".to_owned()));
        }
        Ok(LogView { tail, since, until, has_times: is_set(options, "timestamps") })
    }

    /// A line that was printed at this time.
    pub(in crate::docker) fn line(&self, at: Time, text: &str) -> String {
        if !self.has_times {
            return text.to_owned();
        }
        format!("{} {text}", at.with_decimals(9))
    }
}

impl Engine {
    /// The lines that a container printed since it was created, under all of its names. As in the
    /// engine, `--tail` applies before the times.
    pub(in crate::docker) fn logs(&self, now: Time, name: &Name, view: &LogView) -> Vec<String> {
        let (mut name, mut lines) = (name.as_str(), Vec::new());
        for fact in self.facts.iter().rev() {
            match &fact.what {
                _ if lines.len() == view.tail => break,
                _ if fact.subject != *name => {}
                What::Output(line) => lines.push((fact.at, line)),
                What::Event(event) if event.action == "create" => break,
                What::Event(event) => name = event.attribute("oldName").map_or(name, |old| old.trim_start_matches('/')),
                _ => {}
            }
        }
        let span = view.since.map_or(0, |it| it.nanos(now))..=view.until.map_or(i128::MAX, |it| it.nanos(now));
        let shown = lines.into_iter().rev().filter(|(at, _)| span.contains(&at.nanos().into()));
        shown.map(|(at, line)| view.line(at, line)).collect()
    }
}
