//! The options of `docker` commands, read as its client reads them (spf13/pflag): `--name=x`,
//! `--name x`, `-it`, `-m16m`.

use super::{numbers, values};

/// An option: its name, its letter if it has one, and whether a value follows.
pub type Flag = (&'static str, Option<char>, bool);

/// The options of one command.
pub struct Flags {
    pub known: Vec<&'static [Flag]>,
    /// True if options may follow the first argument. `docker run` ends its options there, since
    /// the rest belongs to the container.
    pub anywhere: bool,
}

/// The options that were given, with `true` for those without a value, and the arguments.
pub type Given = (Vec<(&'static str, String)>, Vec<String>);

impl Flags {
    fn by_name(&self, name: &str) -> Option<&Flag> {
        self.known.iter().copied().flatten().find(|flag| flag.0 == name)
    }

    fn by_letter(&self, letter: char) -> Option<&Flag> {
        self.known.iter().copied().flatten().find(|flag| flag.1 == Some(letter))
    }

    /// Separates options from arguments. The error has the client's words.
    pub fn read(&self, words: &[String]) -> Result<Given, String> {
        let mut given = Vec::new();
        let mut arguments: Vec<String> = Vec::new();
        let mut words = words.iter();
        while let Some(word) = words.next() {
            if word == "--" {
                arguments.extend(words.cloned());
                break;
            }
            if let Some(long) = word.strip_prefix("--") {
                let (name, value) = match long.split_once('=') {
                    Some((name, value)) => (name, Some(value.to_owned())),
                    None => (long, None),
                };
                let flag = self.by_name(name).ok_or_else(|| format!("unknown flag: --{name}"))?;
                let value = match value {
                    Some(value) => value,
                    None if flag.2 => words.next().ok_or_else(|| format!("flag needs an argument: --{name}"))?.clone(),
                    None => "true".to_owned(),
                };
                given.push((flag.0, checked(flag, value)?));
            } else if word.len() > 1 && word.starts_with('-') {
                let letters = &word[1..];
                for (at, letter) in letters.char_indices() {
                    let unknown = || format!("unknown shorthand flag: '{letter}' in -{letters}");
                    let flag = self.by_letter(letter).ok_or_else(unknown)?;
                    let rest = &letters[at + letter.len_utf8()..];
                    if !flag.2 && (rest == "=" || !rest.starts_with('=')) {
                        given.push((flag.0, "true".to_owned()));
                        continue;
                    }
                    let missing = || format!("flag needs an argument: '{letter}' in -{letters}");
                    let value = match rest.strip_prefix('=').unwrap_or(rest) {
                        "" => words.next().ok_or_else(missing)?.clone(),
                        value => value.to_owned(),
                    };
                    given.push((flag.0, checked(flag, value)?));
                    break;
                }
            } else {
                arguments.push(word.clone());
                if !self.anywhere {
                    arguments.extend(words.cloned());
                    break;
                }
            }
        }
        Ok((given, arguments))
    }
}

/// Checks the value of an option. A boolean becomes `true` or `false`.
fn checked(&(name, letter, has_value): &Flag, value: String) -> Result<String, String> {
    let parsed = match has_value {
        true => values::check(name, &value).map(|()| value.clone()),
        false => numbers::boolean(&value).map(|value| value.to_string()),
    };
    let letter = letter.map(|letter| format!("-{letter}, ")).unwrap_or_default();
    parsed.map_err(|why| format!("invalid argument \"{value}\" for \"{letter}--{name}\" flag: {why}"))
}

/// Options that `run` and `create` share (docker/cli `cli/command/container/opts.go`).
pub const CONTAINER: &[Flag] = &[
    ("add-host", None, true),
    ("annotation", None, true),
    ("attach", Some('a'), true),
    ("blkio-weight", None, true),
    ("blkio-weight-device", None, true),
    ("cap-add", None, true),
    ("cap-drop", None, true),
    ("cgroup-parent", None, true),
    ("cgroupns", None, true),
    ("cidfile", None, true),
    ("cpu-period", None, true),
    ("cpu-quota", None, true),
    ("cpu-rt-period", None, true),
    ("cpu-rt-runtime", None, true),
    ("cpu-shares", Some('c'), true),
    ("cpus", None, true),
    ("cpuset-cpus", None, true),
    ("cpuset-mems", None, true),
    ("device", None, true),
    ("device-cgroup-rule", None, true),
    ("device-read-bps", None, true),
    ("device-read-iops", None, true),
    ("device-write-bps", None, true),
    ("device-write-iops", None, true),
    ("disable-content-trust", None, false),
    ("dns", None, true),
    ("dns-opt", None, true),
    ("dns-option", None, true),
    ("dns-search", None, true),
    ("domainname", None, true),
    ("entrypoint", None, true),
    ("env", Some('e'), true),
    ("env-file", None, true),
    ("expose", None, true),
    ("gpus", None, true),
    ("group-add", None, true),
    ("health-cmd", None, true),
    ("health-interval", None, true),
    ("health-retries", None, true),
    ("health-start-period", None, true),
    ("health-timeout", None, true),
    ("help", None, false),
    ("hostname", Some('h'), true),
    ("init", None, false),
    ("interactive", Some('i'), false),
    ("ip", None, true),
    ("ip6", None, true),
    ("ipc", None, true),
    ("isolation", None, true),
    ("kernel-memory", None, true),
    ("label", Some('l'), true),
    ("label-file", None, true),
    ("link", None, true),
    ("link-local-ip", None, true),
    ("log-driver", None, true),
    ("log-opt", None, true),
    ("mac-address", None, true),
    ("memory", Some('m'), true),
    ("memory-reservation", None, true),
    ("memory-swap", None, true),
    ("memory-swappiness", None, true),
    ("mount", None, true),
    ("name", None, true),
    ("net", None, true),
    ("net-alias", None, true),
    ("network", None, true),
    ("network-alias", None, true),
    ("no-healthcheck", None, false),
    ("oom-kill-disable", None, false),
    ("oom-score-adj", None, true),
    ("pid", None, true),
    ("pids-limit", None, true),
    ("platform", None, true),
    ("privileged", None, false),
    ("publish", Some('p'), true),
    ("publish-all", Some('P'), false),
    ("pull", None, true),
    ("read-only", None, false),
    ("restart", None, true),
    ("rm", None, false),
    ("runtime", None, true),
    ("security-opt", None, true),
    ("shm-size", None, true),
    ("stop-signal", None, true),
    ("stop-timeout", None, true),
    ("storage-opt", None, true),
    ("sysctl", None, true),
    ("tmpfs", None, true),
    ("tty", Some('t'), false),
    ("ulimit", None, true),
    ("user", Some('u'), true),
    ("userns", None, true),
    ("uts", None, true),
    ("volume", Some('v'), true),
    ("volume-driver", None, true),
    ("volumes-from", None, true),
    ("workdir", Some('w'), true),
];

/// Options that came after release 20.10.
pub const CONTAINER_NEW: &[Flag] = &[("health-start-interval", None, true), ("quiet", Some('q'), false)];

pub const RUN: &[Flag] = &[("detach", Some('d'), false), ("detach-keys", None, true), ("sig-proxy", None, false)];
pub const START: &[Flag] =
    &[("attach", Some('a'), false), ("detach-keys", None, true), ("interactive", Some('i'), false)];
pub const ATTACH: &[Flag] = &[("detach-keys", None, true), ("no-stdin", None, false), ("sig-proxy", None, false)];
pub const STOP: &[Flag] = &[("time", Some('t'), true)];
pub const STOP_NEW: &[Flag] = &[("signal", Some('s'), true), ("timeout", None, true)];
pub const KILL: &[Flag] = &[("signal", Some('s'), true)];
pub const REMOVE: &[Flag] = &[("force", Some('f'), false), ("link", Some('l'), false), ("volumes", Some('v'), false)];
pub const NETWORK: &[Flag] =
    &[("driver", Some('d'), true), ("force", Some('f'), false), ("internal", None, false), ("subnet", None, true)];
pub const UPDATE: &[Flag] = &[
    ("blkio-weight", None, true),
    ("cpu-period", None, true),
    ("cpu-quota", None, true),
    ("cpu-rt-period", None, true),
    ("cpu-rt-runtime", None, true),
    ("cpu-shares", Some('c'), true),
    ("cpus", None, true),
    ("cpuset-cpus", None, true),
    ("cpuset-mems", None, true),
    ("kernel-memory", None, true),
    ("memory", Some('m'), true),
    ("memory-reservation", None, true),
    ("memory-swap", None, true),
    ("pids-limit", None, true),
    ("restart", None, true),
];
pub const EXEC: &[Flag] = &[
    ("detach", Some('d'), false),
    ("env", Some('e'), true),
    ("interactive", Some('i'), false),
    ("privileged", None, false),
    ("tty", Some('t'), false),
    ("user", Some('u'), true),
    ("workdir", Some('w'), true),
];
pub const INSPECT: &[Flag] = &[("format", Some('f'), true), ("size", Some('s'), false), ("type", None, true)];
pub const LOGS: &[Flag] = &[
    ("details", None, false),
    ("follow", Some('f'), false),
    ("since", None, true),
    ("tail", Some('n'), true),
    ("timestamps", Some('t'), false),
    ("until", None, true),
];
pub const LIST: &[Flag] = &[
    ("size", Some('s'), false),
    ("all", Some('a'), false),
    ("filter", Some('f'), true),
    ("format", None, true),
    ("last", Some('n'), true),
    ("latest", Some('l'), false),
    ("no-trunc", None, false),
    ("quiet", Some('q'), false),
];
