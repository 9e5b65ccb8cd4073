//! How long the steps of a real build took, read from its log.

use clustersim_base::Duration;
use clustersim_base::time::unix_nanos;

/// The times of steps, by instruction.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Times(Vec<(String, Duration)>);

impl Times {
    /// Reads a log of BuildKit (`--progress=plain`), or one of the classic builder in which each
    /// line begins with a time (RFC 3339), as CI systems write them.
    pub fn parse(log: &str) -> Result<Times, String> {
        let lines: Vec<(Option<i128>, &str)> = log.lines().map(stamp).collect();
        let mut times = buildkit(&lines);
        times.extend(classic(&lines));
        if times.is_empty() {
            return Err("has no step with a time (expected the output of `docker build --progress=plain`, or of the \
                        classic builder with a time at the beginning of each line)"
                .to_owned());
        }
        Ok(Times(times))
    }

    /// The time of an instruction. If the log has it more than once, the longest: others may have
    /// come from the cache.
    pub fn of(&self, instruction: &str) -> Option<Duration> {
        let wanted = normal(instruction);
        self.0.iter().filter(|(text, _)| *text == wanted).map(|(_, time)| *time).max()
    }
}

/// Splits the time off a line.
fn stamp(line: &str) -> (Option<i128>, &str) {
    let (first, rest) = line.trim_start_matches('\u{feff}').split_once([' ', '\t']).unwrap_or((line, ""));
    match unix_nanos(first.trim_matches(['[', ']'])) {
        Some(time) => (Some(time), rest),
        None => (None, line),
    }
}

/// The instruction with single spaces and its name in capitals.
fn normal(instruction: &str) -> String {
    let mut words = instruction.split_whitespace();
    let name = words.next().unwrap_or_default().to_ascii_uppercase();
    words.fold(name, |text, word| text + " " + word)
}

/// Reads `#7 [build 3/8] RUN make` and `#7 DONE 12.3s`.
fn buildkit(lines: &[(Option<i128>, &str)]) -> Vec<(String, Duration)> {
    let mut names: Vec<(&str, String)> = Vec::new();
    let mut times = Vec::new();
    for (_, line) in lines {
        let Some((number, rest)) = line.strip_prefix('#').and_then(|rest| rest.split_once(' ')) else { continue };
        if let Some((place, instruction)) = rest.strip_prefix('[').and_then(|rest| rest.split_once("] ")) {
            if place.contains('/') && !names.iter().any(|(known, _)| *known == number) {
                names.push((number, normal(instruction)));
            }
            continue;
        }
        let seconds = rest.strip_prefix("DONE ").and_then(|time| time.trim().strip_suffix('s')?.parse::<f64>().ok());
        let name = names.iter().find(|(known, _)| *known == number);
        if let (Some(seconds), Some((_, name))) = (seconds.filter(|seconds| (0.0..1e6).contains(seconds)), name) {
            times.push((name.clone(), Duration::from_secs_f64(seconds)));
        }
    }
    times
}

/// Reads `Step 3/8 : RUN make`: a step ends where the next one begins.
fn classic(lines: &[(Option<i128>, &str)]) -> Vec<(String, Duration)> {
    let mut times = Vec::new();
    let mut open: Option<(i128, String)> = None;
    for (at, line) in lines {
        let Some(at) = at else { continue };
        let step = line.strip_prefix("Step ").and_then(|rest| rest.split_once(" : "));
        if step.is_none() && !line.starts_with("Successfully ") {
            continue;
        }
        if let Some((start, instruction)) = open.take() {
            times.push((instruction, Duration::from_nanos(u64::try_from(at - start).unwrap_or(0))));
        }
        open = step.map(|(_, instruction)| (*at, normal(instruction)));
    }
    times
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_kinds_of_logs_are_read() {
        let log = "#1 [internal] load build definition from Dockerfile\n#1 DONE 0.0s\n#7 [build 3/8] RUN  make all\n\
                   #7 0.512 cc\n#7 DONE 12.5s\n#8 [build 4/8] COPY . .\n#8 CACHED\n";
        let times = Times::parse(log).expect("the log has times");
        assert_eq!(times.of("run make all"), Some(Duration::from_millis(12_500)));
        assert_eq!(times.of("COPY . ."), None);
        let log = "2026-01-01T00:00:00Z Step 1/2 : FROM a\n2026-01-01T00:00:01Z Step 2/2 : RUN b\n\
                   2026-01-01T00:00:02.5Z out\n2026-01-01T00:00:03.5Z Successfully built 1\n";
        assert_eq!(Times::parse(log).expect("the log has times").of("RUN b"), Some(Duration::from_millis(2500)));
        assert!(Times::parse("Step 1/2 : FROM a").is_err());
    }
}
