//! How long the steps of a real build took, read from its log.

use std::ops::Bound;

use clustersim_base::time::unix_nanos;
use clustersim_base::{Duration, SortedMap};
use clustersim_objects::image_reference;

/// An instruction, its stage and its number. An empty stage and the number 0 stand for any.
type Key = (String, String, usize);

/// The times in a log.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Times {
    /// `None`: the step came from the cache or failed, so its time is unknown.
    steps: SortedMap<Key, Option<Duration>>,
    /// The phases before the first step and after the last, which follow each other.
    phases: SortedMap<&'static str, Duration>,
    /// The transfer of the context.
    pub upload: Duration,
}

/// How BuildKit's names of phases begin. Phases with the same beginning run at the same time.
const PHASES: [&str; 9] = [
    "[internal] load build definition",
    "resolve image config",
    "docker-image://",
    "[internal] load metadata",
    "[internal] load .dockerignore",
    "importing cache",
    "exporting to",
    "exporting cache",
    "importing to docker",
];

impl Times {
    /// Reads a log of BuildKit, or one of the classic builder in which each line has a time
    /// (RFC 3339), as CI systems write them.
    pub fn parse(log: &str) -> Result<Times, String> {
        let plain = without_colours(log);
        let lines: Vec<(Option<i128>, &str)> = plain.lines().map(stamp).collect();
        let mut times = Times::default();
        times.buildkit(&lines);
        times.classic(&lines);
        if times.steps.values().all(Option::is_none) {
            return Err("has no step with a time (expected the output of `docker build --progress=plain`, or of the \
                        classic builder with a time at the beginning of each line)"
                .to_owned());
        }
        Ok(times)
    }

    /// The time of a step. An entry with the same stage and number is preferred to one that only
    /// has the same text. Of equally good entries, the longest counts.
    pub fn of(&self, instruction: &str, stage: &str, number: usize) -> Option<Duration> {
        let text = normal(instruction);
        let exact = |(stage, number): (&str, usize)| self.steps.get(&(text.clone(), stage.to_owned(), number));
        // The log has the values of variables that only the base image sets.
        let expanded = || {
            let (known, _) = text.split_once('$')?;
            let first = (known.to_owned(), String::new(), 0);
            let later = self.steps.range((Bound::Included(&first), Bound::Unbounded)).take(400);
            let mut similar = later.take_while(|((text, ..), _)| text.starts_with(known));
            let is_here = |key: &Key| key.2 == number && (key.1 == stage || (key.1.is_empty() && stage == "stage-0"));
            similar.find(|(key, _)| is_here(key)).map(|(_, time)| time)
        };
        *[(stage, number), (stage, 0), ("", number), ("", 0)].into_iter().find_map(exact).or_else(expanded)?
    }

    /// The time before the first step and after the last: loading metadata, and exporting.
    pub fn around(&self) -> Duration {
        self.phases.values().fold(Duration::ZERO, |sum, time| sum + *time)
    }

    fn add(&mut self, instruction: &str, stage: &str, number: usize, time: Option<Duration>) {
        let text = normal(instruction);
        for (stage, number) in [(stage, number), (stage, 0), ("", number), ("", 0)] {
            let known = self.steps.entry((text.clone(), stage.to_owned(), number)).or_default();
            *known = time.max(*known);
        }
    }

    /// Notes the time of `[build 3/8] RUN make` or of a phase. The platform or a service of
    /// Compose may stand before the stage.
    fn add_named(&mut self, name: &str, time: Option<Duration>) {
        let (place, rest) = name.strip_prefix('[').and_then(|rest| rest.split_once("] ")).unwrap_or(("", name));
        let mut words = place.split_whitespace().rev();
        let last = words.next().unwrap_or_default();
        if let Some(number) = last.split_once('/').and_then(|(number, _)| number.parse().ok()) {
            return self.add(rest, words.next().filter(|word| !word.contains('/')).unwrap_or_default(), number, time);
        }
        let name = if last == "internal" { format!("[internal] {rest}") } else { rest.to_owned() };
        let known = match PHASES.into_iter().find(|phase| name.starts_with(phase)) {
            Some(phase) => self.phases.entry(phase).or_default(),
            None if name == "[internal] load build context" => &mut self.upload,
            None => return,
        };
        *known = time.unwrap_or_default().max(*known);
    }

    /// Reads `#7 [build 3/8] RUN make` and `#7 DONE 12.3s`, or `=> [build 3/8] RUN make  12.3s`
    /// from a terminal.
    fn buildkit(&mut self, lines: &[(Option<i128>, &str)]) {
        let mut names: SortedMap<u32, &str> = SortedMap::new();
        for (_, line) in lines {
            if let Some((name, time)) = line.trim().strip_prefix("=> ").and_then(|rest| rest.rsplit_once(' ')) {
                self.add_named(name.trim_end(), seconds(time));
            }
            let Some((number, rest)) = line.strip_prefix('#').and_then(|rest| rest.split_once(' ')) else { continue };
            let Ok(number) = number.parse() else { continue };
            if let Some(time) = rest.strip_prefix("DONE ") {
                // A pull is reported as done several times, each with the time so far.
                if let Some(name) = names.get(&number) {
                    self.add_named(name, seconds(time));
                }
            } else if rest.starts_with('[') || PHASES.iter().any(|phase| rest.starts_with(phase)) {
                // The next build in the log uses the numbers again.
                names.insert(number, rest);
                self.add_named(rest, None);
            } else if number == 0 {
                names.clear();
            }
        }
    }

    /// Reads `Step 3/8 : RUN make`: a step ends where the next one begins.
    fn classic(&mut self, lines: &[(Option<i128>, &str)]) {
        let mut open: Option<(Option<i128>, usize, &str)> = None;
        for (at, line) in lines {
            let Some(at) = at else { continue };
            if let (Some((start, ..)), "---> Using cache") = (&mut open, line.trim()) {
                *start = None;
            }
            let step = line.strip_prefix("Step ").and_then(|rest| rest.split_once(" : "));
            let step = step.and_then(|(place, text)| Some((Some(*at), place.split_once('/')?.0.parse().ok()?, text)));
            // Commands print "Successfully installed" and the like.
            if step.is_none() && !is_end(line) {
                continue;
            }
            if let Some((start, number, instruction)) = std::mem::replace(&mut open, step) {
                let nanos = start.and_then(|start| u64::try_from(at - start).ok()).filter(|nanos| *nanos < MAX_NANOS);
                self.add(instruction, "", number, nanos.map(Duration::from_nanos));
            }
        }
    }
}

/// Longer times of a step are errors of the log.
const MAX_NANOS: u64 = 1_000_000_000_000_000;

/// Whether this is the classic builder's last line, with the id of the image.
fn is_end(line: &str) -> bool {
    line.trim_end().strip_prefix("Successfully built ").is_some_and(|id| id.chars().all(|c| c.is_ascii_hexdigit()))
}

fn seconds(text: &str) -> Option<Duration> {
    let seconds: f64 = text.trim().strip_suffix('s')?.parse().ok()?;
    (0.0..MAX_NANOS as f64 / 1e9).contains(&seconds).then(|| Duration::from_secs_f64(seconds))
}

fn without_colours(log: &str) -> String {
    let mut parts = log.trim_start_matches('\u{feff}').split("\x1b[");
    let first = parts.next().unwrap_or_default();
    let rest =
        parts.map(|part| part.split_once(|letter: char| letter.is_ascii_alphabetic()).map_or("", |(_, rest)| rest));
    [first].into_iter().chain(rest).collect()
}

/// Splits the time off a line. `gh run view --log` writes the job and its step before it.
fn stamp(line: &str) -> (Option<i128>, &str) {
    for from in [Some(line), line.splitn(3, '\t').nth(2)].into_iter().flatten() {
        let (first, rest) = from.split_once([' ', '\t']).unwrap_or((from, ""));
        if let Some(time) = unix_nanos(first.trim_matches(['[', ']', '\u{feff}'])) {
            return (Some(time), rest);
        }
    }
    (None, line)
}

/// The instruction with single spaces and its name in capitals. `FROM` keeps only the image's
/// short name.
fn normal(instruction: &str) -> String {
    let mut words = instruction.split_whitespace();
    let name = words.next().unwrap_or_default().to_ascii_uppercase();
    if name == "FROM" {
        let image = words.find(|word| !word.starts_with("--")).unwrap_or_default();
        return format!("FROM {}", image_reference::normal(image.split('@').next().unwrap_or_default()));
    }
    words.fold(name, |text, word| text + " " + word)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn millis(log: &str, instruction: &str, stage: &str, number: usize) -> Option<u64> {
        Some(Times::parse(log).expect("the log has times").of(instruction, stage, number)?.nanos() / 1_000_000)
    }

    #[test]
    fn steps_of_buildkit_are_found_by_stage_and_text() {
        let log = "#7 [linux/amd64 web  3/12] RUN  make all\n#8 [api 3/4] RUN make all\n#7 0.512 cc\n#7 DONE 12.5s\n\
                   #8 DONE 2.0s\n#9 [db 3/4] RUN make all\n#9 CACHED\n\
                   #5 [web  1/12] FROM docker.io/library/node:24@sha256:0\n#5 DONE 1.0s\n#5 DONE 3.0s\n\
                   job\tstep\t2026-01-01T00:00:00Z #7 [web 4/12] RUN ls /usr/bin\n\x1b[34m#7 DONE 0.5s\x1b[0m\n\
                   \x20=> [web 5/12] RUN test      7.0s\n";
        let all = ["web", "api", "db", "other"].map(|stage| millis(log, "run make all", stage, 3));
        assert_eq!(all, [Some(12_500), Some(2000), None, Some(12_500)]);
        assert_eq!(millis(log, "FROM node:24", "api", 1), Some(3000));
        assert_eq!(millis(log, "RUN ls $PATH", "web", 4), Some(500));
        assert_eq!(millis(log, "RUN test", "web", 5), Some(7000));
    }

    #[test]
    fn a_classic_step_ends_with_the_next_one() {
        let log = "2026-01-01T00:00:00Z Step 1/2 : RUN a\n2026-01-01T00:00:00Z  ---> Using cache\n\
                   2026-01-01T00:00:01Z Step 2/2 : RUN b\n2026-01-01T00:00:02Z Successfully built wheel\n\
                   2026-01-01T00:00:03.5Z Successfully built 1f\n";
        assert_eq!((millis(log, "RUN a", "", 1), millis(log, "RUN b", "", 2)), (None, Some(2500)));
        assert!(Times::parse("Step 1/2 : FROM a").is_err());
    }
}
