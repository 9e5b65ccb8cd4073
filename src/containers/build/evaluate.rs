//! Instructions that only change the configuration of an image.

use clustersim_base::{Duration, Order};

use super::config::{Config, HealthConfig, ports};
use super::dockerfile::Instruction;
use super::limits::check_variables;
use super::{Builder, Release};

/// The maximum number of ports in one `EXPOSE`: all of TCP and UDP.
const MAX_PORTS: usize = 2 << 16;

/// Expands the variables of an argument.
pub type Expand<'a> = &'a dyn Fn(&str) -> Result<String, String>;

/// The configuration of an image while it is built.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Metadata {
    pub config: Config,
    pub author: String,
    /// Whether this stage has a `CMD`: `ENTRYPOINT` clears one that comes from the base.
    pub has_command: bool,
}

impl Metadata {
    /// Applies an instruction, and returns its text in the image's history. `None`: the
    /// instruction does more than to change the configuration.
    pub fn apply(
        &mut self,
        instruction: &Instruction,
        expand: Expand,
        (builder, release): (Builder, Release),
    ) -> Result<Option<String>, String> {
        let config = &mut self.config;
        let pairs = |pairs: &[(String, String)]| -> Result<Vec<(String, String)>, String> {
            pairs.iter().map(|(name, value)| Ok((expand(name)?, expand(value)?))).collect()
        };
        let join = |pairs: &[(String, String)]| -> String {
            pairs.iter().map(|(name, value)| format!(" {name}={value}")).collect()
        };
        Ok(Some(match instruction {
            Instruction::Env(variables) => {
                check_variables(variables.len())?;
                let variables = pairs(variables)?;
                variables.iter().for_each(|(name, value)| config.set_variable(name, value));
                format!("ENV{}", join(&variables))
            }
            Instruction::Label(labels) => {
                let labels = pairs(labels)?;
                config.labels.extend(labels.iter().cloned());
                format!("LABEL{}", join(&labels))
            }
            Instruction::Cmd(command) => {
                config.cmd = config.command_line(command);
                config.args_escaped |= builder == Builder::BuildKit;
                self.has_command = true;
                format!("CMD {}", quoted(&config.cmd))
            }
            Instruction::Entrypoint(command) => {
                let is_empty = command.words.is_empty();
                config.entrypoint = if is_empty { Vec::new() } else { config.command_line(command) };
                if !self.has_command {
                    config.cmd.clear();
                }
                format!("ENTRYPOINT {}", quoted(&config.entrypoint))
            }
            Instruction::Expose(specifications) => {
                let mut words = Vec::new();
                for specification in specifications {
                    words.extend(expand(specification)?.split_whitespace().map(str::to_owned));
                }
                let mut all: Vec<String> = Vec::new();
                for word in &words {
                    all.extend(if is_unknown(word) { vec![word.clone()] } else { ports(word)? });
                    if all.len() > MAX_PORTS {
                        return Err(format!("too many ports; the limit is {MAX_PORTS}"));
                    }
                }
                all.order();
                all.dedup();
                config.exposed_ports.extend(all.iter().cloned().map(|port| (port, Default::default())));
                match builder {
                    Builder::Classic => format!("EXPOSE {}", words.join(" ")),
                    Builder::BuildKit => format!("EXPOSE map[{}]", all.join(":{} ") + ":{}"),
                }
            }
            Instruction::Healthcheck(check) => {
                let check = HealthConfig::from(check);
                let text = health_text(&check, release);
                config.healthcheck = Some(check);
                format!("HEALTHCHECK {text}")
            }
            Instruction::Maintainer(author) => {
                self.author.clone_from(author);
                format!("MAINTAINER {author}")
            }
            Instruction::Onbuild(trigger) => {
                config.on_build.push(trigger.clone());
                format!("ONBUILD {trigger}")
            }
            Instruction::Shell(words) => {
                config.shell.clone_from(words);
                format!("SHELL [{}]", words.join(" "))
            }
            Instruction::StopSignal(signal) => {
                let signal = expand(signal)?;
                if !is_signal(&signal) && !is_unknown(&signal) {
                    return Err(format!("Invalid signal: {signal}"));
                }
                config.stop_signal = signal;
                format!("STOPSIGNAL {}", config.stop_signal)
            }
            Instruction::User(user) => {
                config.user = expand(user)?;
                format!("USER {}", config.user)
            }
            Instruction::Volume(volumes) => {
                let volumes: Vec<String> = volumes.iter().map(|volume| expand(volume)).collect::<Result<_, _>>()?;
                config.volumes.extend(volumes.iter().cloned().map(|volume| (volume, Default::default())));
                format!("VOLUME [{}]", volumes.join(" "))
            }
            Instruction::Add(_)
            | Instruction::Arg(_)
            | Instruction::Copy(_)
            | Instruction::Run(_)
            | Instruction::Workdir(_) => return Ok(None),
        }))
    }
}

/// Whether an expanded text still has a variable, which an unknown base image may set.
fn is_unknown(text: &str) -> bool {
    text.contains('$')
}

/// Whether Linux has a signal with this name or number.
fn is_signal(text: &str) -> bool {
    const NAMES: [&str; 34] = [
        "ABRT", "ALRM", "BUS", "CHLD", "CLD", "CONT", "FPE", "HUP", "ILL", "INT", "IO", "IOT", "KILL", "PIPE", "POLL",
        "PROF", "PWR", "QUIT", "SEGV", "STKFLT", "STOP", "SYS", "TERM", "TRAP", "TSTP", "TTIN", "TTOU", "URG", "USR1",
        "USR2", "VTALRM", "WINCH", "XCPU", "XFSZ",
    ];
    if let Ok(number) = text.parse::<u32>() {
        return (1..=64).contains(&number);
    }
    let name = text.to_ascii_uppercase();
    let name = name.strip_prefix("SIG").unwrap_or(&name);
    NAMES.contains(&name) || name.starts_with("RTMIN") || name.starts_with("RTMAX")
}

/// A list as Go's `%q` prints it: `["a" "b"]`.
fn quoted(words: &[String]) -> String {
    let words: Vec<String> = words.iter().map(|word| format!("{word:?}")).collect();
    format!("[{}]", words.join(" "))
}

/// The health check as Go prints the structure: engine 20.10 with `%q`, newer ones with `%+v`.
fn health_text(check: &HealthConfig, release: Release) -> String {
    let time = |nanos: u64| Duration::from_nanos(nanos).to_go();
    let (interval, timeout, start) = (time(check.interval), time(check.timeout), time(check.start_period));
    let test = &check.test;
    match release {
        Release::Docker20 => {
            let retries = u32::try_from(check.retries).ok().and_then(char::from_u32).unwrap_or_default();
            let letter = match retries {
                '\u{7}' => "\\a".to_owned(),
                '\u{8}' => "\\b".to_owned(),
                '\u{b}' => "\\v".to_owned(),
                '\u{c}' => "\\f".to_owned(),
                '\t' | '\n' | '\r' | '\'' | '\\' => retries.escape_default().to_string(),
                letter if letter.is_control() => format!("\\x{:02x}", check.retries),
                letter => letter.to_string(),
            };
            format!("&{{{} {interval:?} {timeout:?} {start:?} '{letter}'}}", quoted(test))
        }
        Release::Current => {
            let (between, retries) = (time(check.start_interval), check.retries);
            let times = format!("Interval:{interval} Timeout:{timeout} StartPeriod:{start} StartInterval:{between}");
            format!("{{Test:[{}] {times} Retries:{retries}}}", test.join(" "))
        }
    }
}
