//! The commands that scripts call: what they print, change and use, and how long they take.

use clustersim_base::{Duration, SortedMap};

use crate::docker::images::written::placeholder;
use crate::docker::launch::Mounts;
use crate::docker::signal::Signal;

/// The files that scripts have written: path to content.
pub type Files = SortedMap<String, String>;

/// What a command does.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effect {
    pub after: Duration,
    pub code: i32,
    pub output: String,
    /// The memory that it needs, in bytes.
    pub memory: u64,
    /// The signals that it sends, with the numbers of the processes.
    pub signals: Vec<(u32, Signal)>,
}

/// The time from `fork` to the end of a small tool.
const TOOL: Duration = Duration::from_millis(1);
/// The time in which `dd` fills a buffer, per MiB.
const FILL_PER_MIB: Duration = Duration::from_micros(400);

/// Names of busybox's tools that scripts use but that change nothing that is simulated.
const QUIET: [&str; 25] = [
    "chmod", "chown", "cp", "date", "df", "env", "free", "hostname", "id", "ln", "ls", "mkdir", "mount", "mv", "nc",
    "printenv", "ps", "pwd", "rmdir", "stat", "sync", "uname", "uptime", "wget", "whoami",
];
const KNOWN: [&str; 18] = [
    "[", "ash", "busybox", "cat", "dd", "echo", "false", "kill", "printf", "rm", "seq", "sh", "sleep", "tail", "test",
    "touch", "true", "usleep",
];

/// True if busybox has a tool with this name, and the interpreter knows it.
pub fn exists(name: &str) -> bool {
    KNOWN.contains(&name) || QUIET.contains(&name)
}

/// Runs a tool. `None` if there is none with this name.
pub fn run(words: &[String], files: &mut Files, mounts: &Mounts) -> Option<Effect> {
    let (path, arguments) = words.split_first()?;
    let name = path.rsplit('/').next().unwrap_or(path);
    let code = |code| Effect { after: TOOL, code, ..Effect::default() };
    let printed = |output: String| Effect { after: TOOL, output, ..Effect::default() };
    let is_locked = |path: &&String| !path.starts_with('-') && mounts.is_read_only(path);
    if let Some(path) = arguments.iter().find(is_locked).filter(|_| name == "touch") {
        return Some(Effect { code: 1, ..printed(format!("touch: {path}: Read-only file system\n")) });
    }
    Some(match name {
        "true" | ":" => code(0),
        "false" => code(1),
        "echo" => match arguments.split_first() {
            Some((first, rest)) if first == "-n" => printed(rest.join(" ")),
            Some((first, rest)) if first == "-e" => printed(unescaped(&rest.join(" ")) + "\n"),
            _ => printed(arguments.join(" ") + "\n"),
        },
        "printf" => printed(arguments.first().map(|text| unescaped(text)).unwrap_or_default()),
        "sleep" if arguments.iter().any(|text| text.parse() == Ok(f64::INFINITY)) => {
            Effect { after: Duration::MAX, ..Effect::default() }
        }
        "sleep" => match arguments.iter().map(|text| seconds(text)).sum::<Option<f64>>() {
            Some(length) if !arguments.is_empty() => {
                Effect { after: TOOL.max(Duration::from_secs_f64(length)), ..Effect::default() }
            }
            _ => code(1),
        },
        "usleep" => match arguments.first().and_then(|text| text.parse::<u32>().ok()) {
            Some(micros) => Effect { after: TOOL.max(Duration::from_micros(micros.into())), ..Effect::default() },
            None => code(1),
        },
        "seq" => match arguments.iter().map(|text| text.parse().ok()).collect::<Option<Vec<i64>>>().as_deref() {
            Some([last]) => printed(sequence(1, 1, *last)),
            Some([first, last]) => printed(sequence(*first, 1, *last)),
            Some([first, step, last]) if *step > 0 => printed(sequence(*first, *step, *last)),
            Some([first, step, last]) if *step < 0 => {
                printed(lines((*last..=*first).rev().step_by(step.unsigned_abs() as usize)))
            }
            _ => code(1),
        },
        "test" => code(i32::from(!test(arguments, files))),
        "[" => match arguments.split_last() {
            Some((last, condition)) if last == "]" => code(i32::from(!test(condition, files))),
            _ => code(2),
        },
        "cat" => match arguments.iter().map(|path| files.get(path).cloned()).collect::<Option<String>>() {
            Some(output) => printed(output),
            None => code(1),
        },
        "touch" => {
            arguments.iter().for_each(|path| _ = files.entry(path.clone()).or_default());
            code(0)
        }
        "rm" => {
            let forced = arguments.iter().any(|flag| flag.starts_with('-') && flag.contains('f'));
            let paths = arguments.iter().filter(|path| !path.starts_with('-'));
            let missing = paths.filter(|path| files.remove(*path).is_none()).count() > 0;
            code(i32::from(missing && !forced))
        }
        "dd" => {
            let option = |name: &str| arguments.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
            let Some(block) = option("bs").map_or(Some(512), bytes) else { return Some(code(1)) };
            let blocks = option("count").and_then(|count| count.parse::<u64>().ok()).unwrap_or(1);
            if let Some(path) = option("of").filter(|path| !path.starts_with("/dev/")) {
                let copied = option("if").and_then(|source| files.get(source)).filter(|_| option("count").is_none());
                let content = copied.cloned().unwrap_or_else(|| placeholder(block.saturating_mul(blocks)));
                files.insert(path.to_owned(), content);
            }
            let work = FILL_PER_MIB.scale(block.saturating_mul(blocks) >> 10, 1024);
            Effect { after: TOOL + work, memory: block, ..Effect::default() }
        }
        // Without an end of a line, `tail` keeps everything that it reads.
        "tail" if arguments.iter().any(|path| path == "/dev/zero") => {
            Effect { after: Duration::from_millis(100), memory: u64::MAX, code: 1, ..Effect::default() }
        }
        "tail" if arguments.iter().any(|flag| flag.starts_with('-') && flag.to_lowercase().contains('f')) => {
            Effect { after: Duration::MAX, ..Effect::default() }
        }
        "tail" => code(0),
        "kill" => kill(arguments),
        name if QUIET.contains(&name) => code(0),
        _ => return None,
    })
}

pub(super) fn unescaped(text: &str) -> String {
    text.replace("\\n", "\n").replace("\\t", "\t")
}

fn sequence(first: i64, step: i64, last: i64) -> String {
    lines((first..=last).step_by(step as usize))
}

/// Whole numbers, one in a line. Nobody needs more than the first hundred thousand.
fn lines(numbers: impl Iterator<Item = i64>) -> String {
    numbers.take(100_000).map(|number| format!("{number}\n")).collect()
}

/// `0.5`, `2`, `3m`.
pub fn seconds(text: &str) -> Option<f64> {
    let (number, unit) = match text.char_indices().last()? {
        (at, 's') => (&text[..at], 1.0),
        (at, 'm') => (&text[..at], 60.0),
        (at, 'h') => (&text[..at], 3600.0),
        (at, 'd') => (&text[..at], 86_400.0),
        _ => (text, 1.0),
    };
    number.parse::<f64>().ok().filter(|number| number.is_finite() && *number >= 0.0).map(|number| number * unit)
}

/// `64M`, `16m`, `512`, `1g`: sizes of `dd` and of `docker run -m`.
pub fn bytes(text: &str) -> Option<u64> {
    let text = text.trim_end_matches(['B', 'b']).trim_end_matches('i');
    let (number, shift) = match text.char_indices().last()? {
        (at, 'k' | 'K') => (&text[..at], 10),
        (at, 'm' | 'M') => (&text[..at], 20),
        (at, 'g' | 'G') => (&text[..at], 30),
        (at, 't' | 'T') => (&text[..at], 40),
        _ => (text, 0),
    };
    number.parse::<u64>().ok()?.checked_mul(1 << shift)
}

fn kill(arguments: &[String]) -> Effect {
    let (signal, processes) = match arguments.split_first() {
        Some((flag, rest)) if flag == "-s" => (rest.first().map(String::as_str), rest.get(1..).unwrap_or_default()),
        Some((flag, rest)) if flag.starts_with('-') => (flag.get(1..), rest),
        _ => (Some("TERM"), arguments),
    };
    let targets: Option<Vec<u32>> = processes.iter().map(|process| process.parse().ok()).collect();
    match (signal, targets) {
        (Some("0"), Some(targets)) if !targets.is_empty() => Effect { after: TOOL, ..Effect::default() },
        (Some(name), Some(targets)) if !targets.is_empty() && Signal::parse(name).is_some() => {
            let signal = Signal::parse(name).unwrap_or(Signal::TERM);
            let signals = targets.into_iter().map(|process| (process, signal)).collect();
            Effect { after: TOOL, signals, ..Effect::default() }
        }
        _ => Effect { after: TOOL, code: 1, ..Effect::default() },
    }
}

/// The condition of `test`: files, texts and numbers, with `!`, `-a` and `-o`.
fn test(words: &[String], files: &Files) -> bool {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    condition(&words, files)
}

pub(super) fn condition(words: &[&str], files: &Files) -> bool {
    if let Some(at) = words.iter().position(|word| *word == "-o") {
        return condition(&words[..at], files) || condition(&words[at + 1..], files);
    }
    if let Some(at) = words.iter().position(|word| *word == "-a") {
        return condition(&words[..at], files) && condition(&words[at + 1..], files);
    }
    let number = |text: &str| text.parse::<i64>().unwrap_or(0);
    match words {
        ["!", rest @ ..] => !condition(rest, files),
        [] => false,
        [text] => !text.is_empty(),
        ["-z", text] => text.is_empty(),
        ["-n", text] => !text.is_empty(),
        ["-e" | "-f" | "-r", path] => files.contains_key(*path),
        ["-s", path] => files.get(*path).is_some_and(|content| !content.is_empty()),
        ["-d", path] => ["/", "/bin", "/etc", "/tmp", "/var"].contains(path),
        [left, "=" | "==", right] => left == right,
        [left, "!=", right] => left != right,
        [left, "-eq", right] => number(left) == number(right),
        [left, "-ne", right] => number(left) != number(right),
        [left, "-lt", right] => number(left) < number(right),
        [left, "-le", right] => number(left) <= number(right),
        [left, "-gt", right] => number(left) > number(right),
        [left, "-ge", right] => number(left) >= number(right),
        _ => false,
    }
}
