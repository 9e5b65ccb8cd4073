//! Types the recorded image commands of a real Docker Engine 20.10 (`tests/docker-cases/`) on a
//! [`Host`], and compares exit codes and output. The test only stands in for the shell.
//!
//! `SIM_DOCKER_CASES` names another folder with recordings. Its cases are counted, but don't fail.

use std::sync::Arc;

use clustersim_base::{Duration, Order, SortedMap, Time};
use clustersim_test_support::upstream_cases::{other_cases, read_cases};
use serde_json::Value;

use super::workdir::WorkFile;
use super::{Archive, ImagePlan};
use crate::build::files::{Entry, Layer, Snapshot, digest_of};
use crate::docker::host::{Act, Host, HostPlan, What};
use crate::docker::spec::DockerVersion;

/// The recordings don't have their Dockerfiles. These make the same layers.
const DOCKERFILES: [(&str, &str); 4] = [
    ("one.df", "FROM base:1\nCOPY big /big\nRUN echo 1 > /1\n"),
    ("two.df", "FROM base:1\nCOPY big /big\nRUN echo 22 > /2\nCMD [\"x\"]\n"),
    ("three.df", "FROM base:1\nCOPY big /big\nRUN echo 3 > /3\n"),
    ("scr.df", "FROM scratch\nADD root /\n"),
];
/// The size of the recorded base image.
const BASE: u64 = 1_982_645;

/// The exit code of a command, and what it printed to its two outputs.
type Answer = (i64, String, String);

struct Terminal {
    host: Host,
    now: Time,
    /// The recordings have `<path>` for all files. `docker import` reads the first of these, and
    /// `docker load` the second.
    imported: &'static str,
    loaded: &'static str,
}

/// Splits a script at the separators that are not within quotes or `$(...)`. Each part comes with
/// the separator after it.
fn split<'a>(script: &'a str, separators: &[&'a str]) -> Vec<(&'a str, &'a str)> {
    let (mut parts, mut start, mut closing) = (Vec::new(), 0, None);
    for (at, letter) in script.char_indices() {
        match (closing, letter) {
            (Some(end), _) => closing = closing.filter(|_| letter != end),
            (None, '"' | '\'') => closing = Some(letter),
            (None, '(') => closing = Some(')'),
            (None, _) => {
                if let Some(separator) = separators.iter().find(|it| at >= start && script[at..].starts_with(**it)) {
                    parts.push((script[start..at].trim(), *separator));
                    start = at + separator.len();
                }
            }
        }
    }
    parts.push((script[start..].trim(), ""));
    parts
}

/// What a tool in a pipeline prints. `None` if the command is no such tool.
fn filtered(command: &str, input: &str) -> Option<String> {
    let (words, mut lines): (Vec<&str>, Vec<&str>) = (command.split(' ').collect(), input.lines().collect());
    let number = || words.last()?.trim_start_matches(['-', 'n']).parse::<usize>().ok();
    match words[..] {
        ["sort"] => lines.order(),
        ["wc", "-l"] => return Some(lines.len().to_string()),
        ["head", ..] => lines.truncate(number()?),
        ["tail", ..] => drop(lines.drain(..lines.len().saturating_sub(number()?))),
        ["grep", word] => lines.retain(|line| line.contains(word.trim_matches(['"', '\'']))),
        ["echo", ..] => return Some(words[1..].join(" ")),
        _ => return None,
    }
    Some(lines.join("\n"))
}

impl Terminal {
    /// Runs a line with `$(...)`, `;`, `&&`, `||` and `|`.
    fn shell(&mut self, line: &str) -> Answer {
        let Some(script) = line.strip_prefix("sh -c \"").and_then(|script| script.strip_suffix('"')) else {
            return self.docker(line);
        };
        let (mut all, mut runs) = (Answer::default(), true);
        for (pipeline, separator) in split(script, &[";", "&&", "||"]) {
            if runs {
                let (code, stdout, stderr) = self.pipeline(pipeline);
                all = (code, format!("{}\n{stdout}", all.1), format!("{}\n{stderr}", all.2));
            }
            runs = separator == ";" || (separator == "&&") == (all.0 == 0);
        }
        all
    }

    fn pipeline(&mut self, pipeline: &str) -> Answer {
        let mut all = Answer::default();
        for (command, _) in split(pipeline, &["|"]) {
            let mut command = command.to_owned();
            while let Some((start, length)) = command.find("$(").and_then(|at| Some((at, command[at..].find(')')?))) {
                let (_, output, _) = self.pipeline(&command[start + 2..start + length]);
                command.replace_range(start..=start + length, &output.replace('\n', " "));
            }
            // A file stands for a pipe or a redirection.
            let bare = command.replace(" > <path>", "").replace(" < <path>", "");
            let command = match verb(&bare) {
                "save" | "export" if !bare.contains(" -o ") => bare + " -o <path>",
                "load" if !bare.contains(" -i ") => bare + " -i <path>",
                "import" => format!("{bare} ").replace(" - ", " <path> "),
                _ => bare,
            };
            let (code, stdout, stderr) = match filtered(&command, &all.1) {
                Some(output) => (0, output, String::new()),
                None => self.docker(&command),
            };
            all = (code, stdout, format!("{}\n{stderr}", all.2));
        }
        all
    }

    fn docker(&mut self, line: &str) -> Answer {
        match verb(line) {
            "export" => (self.imported, self.loaded) = ("export.tar", "export.tar"),
            "save" => self.loaded = "image.tar",
            _ => {}
        }
        let line = line.replace("<path>", if verb(line) == "import" { self.imported } else { self.loaded });
        match Act::parse(&line, DockerVersion::V20_10) {
            Ok(act) => self.host.add(self.now, act),
            Err(refusal) => return (refusal.code.into(), String::new(), refusal.text),
        }
        let mut read = self.host.facts().len();
        while self.host.deadline() < Time::NEVER {
            self.now = self.host.deadline();
            self.host.wake(self.now);
            for fact in &self.host.facts()[read..] {
                if let What::Answer { code, stdout, stderr, .. } = &fact.what {
                    return ((*code).into(), stdout.clone(), stderr.clone());
                }
            }
            read = self.host.facts().len();
        }
        (-1, String::new(), "no answer".to_owned())
    }
}

/// The word that says what a `docker` command does.
fn verb(line: &str) -> &str {
    line.split(' ').skip(1).find(|word| !matches!(*word, "image" | "container")).unwrap_or_default()
}

/// All differences of a case.
fn differences(case: &Value) -> Vec<String> {
    let texts = DOCKERFILES.map(|(path, text)| (path, WorkFile::Text(text.to_owned())));
    let files = texts.into_iter().chain([("big", WorkFile::Sized(1 << 20)), ("root", WorkFile::Sized(BASE))]);
    let files = files.map(|(path, file)| (path.to_owned(), file)).collect();
    let managed = Some(Arc::new(ImagePlan { files, disk_rate: 150_000_000, ..ImagePlan::default() }));
    let plan =
        HostPlan { version: DockerVersion::V20_10, managed, until: Time::from_secs(3600), ..HostPlan::default() };
    let mut terminal =
        Terminal { host: Host::new(&plan, &[]), now: Time::ZERO, imported: "base.tar", loaded: "image.tar" };
    let mut base = Layer::default();
    base.add("bin/busybox", Entry::file(BASE, digest_of(b"busybox")), &Snapshot::default());
    ["etc", "tmp"].iter().for_each(|folder| base.add(folder, Entry::FOLDER, &Snapshot::default()));
    terminal.host.add_archive("base.tar", Archive::Files(Arc::new(base)));
    terminal.docker("docker import <path> base:1");
    let (mut ids, mut differences) = (Ids::default(), Vec::new());
    for step in case["steps"].as_array().into_iter().flatten() {
        let command = step["command"].as_str().unwrap_or_default();
        let (code, stdout, stderr) = terminal.shell(command);
        // The recording has the time at which each command had returned.
        terminal.now = terminal.now.max(Time::ZERO + Duration::from_millis(step["at_ms"].as_u64().unwrap_or(0)));
        // An engine without a bridge warns about it in each build.
        let wanted = step["stdout"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let wanted: Vec<&str> = wanted.filter(|line| !line.contains("IPv4 forwarding is disabled")).collect();
        // Our tools print no statistics, and a step has their errors in its standard output.
        let is_simulated = |line: &&str| !line.contains(" records ") && !line.starts_with("cat: ");
        let errors: Vec<&str> = step["stderr"].as_str().unwrap_or_default().lines().filter(is_simulated).collect();
        let stdout = Vec::from_iter(stdout.lines().filter(is_simulated)).join("\n");
        // Images of the same second have no order.
        let is_ordered = !command.contains("docker images") && !command.ends_with("df -v");
        // A prune takes tags in the order of a Go map, and their order decides that of the ids.
        let has_no_order = wanted.iter().filter(|line| line.starts_with("untagged: ")).count() > 1;
        let wanted = wanted.join("\n");
        let same =
            ids.same(&wanted, &stdout, is_ordered) || has_no_order && without_ids(&wanted) == without_ids(&stdout);
        let agrees = same & ids.same(&errors.join("\n"), &stderr, true);
        if step["rc"] != code || !agrees {
            differences.push(format!(
                "{command}: {code} {stdout:?} {stderr:?}, expected {} {wanted:?} {errors:?}",
                step["rc"]
            ));
        }
    }
    differences
}

/// Compares texts whose ids differ: each recorded id stands for one of ours.
#[derive(Default)]
struct Ids(SortedMap<String, String>);

impl Ids {
    fn same(&mut self, wanted: &str, found: &str, is_ordered: bool) -> bool {
        let lines = |text: &str| text.lines().map(words).filter(|line| !line.is_empty()).collect::<Vec<_>>();
        self.match_up(&lines(wanted), lines(found), is_ordered)
    }

    fn match_up(&mut self, wanted: &[Vec<String>], found: Vec<Vec<String>>, is_ordered: bool) -> bool {
        let Some((line, rest)) = wanted.split_first() else { return found.is_empty() };
        (0..found.len().min(if is_ordered { 1 } else { usize::MAX })).any(|at| {
            let (mut ids, mut others) = (Ids(self.0.clone()), found.clone());
            let fits = ids.fit(line, &others.remove(at)) && ids.match_up(rest, others, is_ordered);
            if fits {
                *self = ids;
            }
            fits
        })
    }

    fn fit(&mut self, wanted: &[String], found: &[String]) -> bool {
        let same = |(wanted, found): (&String, &String)| match self.0.get(wanted) {
            Some(known) => known == found,
            None if is_id(wanted) && is_id(found) && self.0.values().all(|known| known != found) => {
                self.0.insert(wanted.clone(), found.clone()).is_none()
            }
            None => wanted == found || wanted == "<path>",
        };
        wanted.len() == found.len() && wanted.iter().zip(found).all(same)
    }
}

/// The words of each line that are no ids, with the lines in alphabetical order.
fn without_ids(text: &str) -> Vec<Vec<String>> {
    let line = |line| words(line).into_iter().filter(|word| !is_id(word)).collect::<Vec<_>>();
    let mut lines: Vec<_> = text.lines().map(line).filter(|line| !line.is_empty()).collect();
    lines.order();
    lines
}

fn is_id(word: &str) -> bool {
    word.len() >= 12 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Splits a line into words, with short ids and without times and paths of the engine.
fn words(line: &str) -> Vec<String> {
    let line = line.replace("Less than a second", "0 seconds").replace(" +0000 UTC", "");
    // The recordings don't say what else was in the context.
    let line = if line.starts_with("Sending build context") { "Sending build context" } else { &line };
    let mut words: Vec<String> = Vec::new();
    for part in line.split([' ', '=', '[', ']', '"', ',']).filter(|part| !part.is_empty()) {
        let shape = |places: [usize; 2], mark| {
            part.starts_with(|first: char| first.is_ascii_digit())
                && places.iter().all(|at| part.as_bytes().get(*at) == Some(&mark))
        };
        match part {
            "second" | "seconds" => drop(words.pop()),
            _ if shape([4, 7], b'-') => words.push("TIME".to_owned()),
            _ if shape([2, 5], b':') => {}
            _ => {
                let pieces = part.split([':', '…']).filter(|piece| !piece.is_empty());
                words.extend(pieces.map(|piece| if is_id(piece) { &piece[..12] } else { piece }.to_owned()));
            }
        }
    }
    words
}

#[test]
fn docker_cases_of_images() {
    let other = other_cases("SIM_DOCKER_CASES");
    let ours = clustersim_test_support::repository().join("tests/docker-cases");
    let cases = read_cases(&other.as_ref().unwrap_or(&ours).join("images"));
    let wrong = cases.iter().map(|case| (&case["name"], differences(case))).filter(|(_, all)| !all.is_empty());
    let wrong: Vec<String> = wrong.map(|(name, all)| format!("{name}\n    {}", all.join("\n    "))).collect();
    println!("docker_cases images: {} of {} agree\n{}", cases.len() - wrong.len(), cases.len(), wrong.join("\n"));
    assert!(other.is_some() || wrong.is_empty() && !cases.is_empty());
}
