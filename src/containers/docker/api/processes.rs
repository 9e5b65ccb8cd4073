//! `top` and `stats`. The simulation knows the processes and their memory. It knows no use of
//! processors, disks and networks, so these counters stay at zero.

use clustersim_base::{Duration, Time};
use serde_json::{Value, json};

use super::Next;
use super::reply::{ApiError, Reply, Routed};
use super::wire::{Connection, Request};
use crate::docker::engine::Engine;
use crate::docker::engine::inspect::NO_DATE;
use crate::docker::program::Program;
use crate::shell::sandbox::{FIRST, Listed};

/// The time between two statistics.
const PERIOD: Duration = Duration::from_secs(1);
/// The memory of a process that needs none for its work, in bytes. Our choice.
const SMALL_PROCESS: u64 = 512 << 10;
/// The time for which the machine has run before the simulation.
const UPTIME: Duration = Duration::from_secs(60);

impl Engine {
    pub(super) fn top(&self, at: usize, request: &Request) -> Routed {
        self.check_running(at)?;
        let titles = match request.value("ps_args").trim_start_matches('-') {
            "" | "ef" => "UID PID PPID C STIME TTY TIME CMD",
            "aux" | "waux" | "auxw" | "auxww" => "USER PID %CPU %MEM VSZ RSS TTY STAT START TIME COMMAND",
            other => return Err(ApiError::not_simulated(&format!("ps with the options \"{other}\""))),
        };
        let container = &self.containers[at];
        let (spec, own) = (&container.spec, container.words().join(" "));
        let started = self.served.calendar.date(container.state.started_at.unwrap_or(Time::ZERO));
        let pid = |number: u32| (container.pid() + i64::from(number) - 1).to_string();
        let cell = |process: &Listed, title: &str| match title {
            "UID" | "USER" => spec.user.as_deref().and_then(|user| user.split(':').next()).unwrap_or("root").to_owned(),
            "PID" => pid(process.number),
            "PPID" => pid(process.parent.unwrap_or(0)),
            "STIME" | "START" => started["2026-01-01T".len()..][..5].to_owned(),
            "TTY" => if spec.config.tty { "pts/0" } else { "?" }.to_owned(),
            "STAT" => "S".to_owned(),
            "TIME" => "00:00:00".to_owned(),
            "VSZ" | "RSS" => ((SMALL_PROCESS + process.memory) >> 10).to_string(),
            "CMD" | "COMMAND" if spec.init && process.number == FIRST => format!("/sbin/docker-init -- {own}"),
            "CMD" | "COMMAND" => if process.command.is_empty() { &own } else { process.command }.to_owned(),
            _ => "0".to_owned(),
        };
        let titles: Vec<&str> = titles.split(' ').collect();
        let rows = container.sandbox.listed().map(|it| titles.iter().map(|title| cell(&it, title)).collect::<Value>());
        Reply::ok(json!({"Titles": titles, "Processes": rows.collect::<Value>()}))
    }

    pub(super) fn stats(&mut self, now: Time, connection: Connection, at: usize, request: &Request) -> Routed {
        let (streams, is_instant) = (request.flag_or("stream", true), request.flag("one-shot"));
        if streams && is_instant {
            return Err(ApiError::invalid("cannot have stream=true and one-shot=true"));
        }
        self.served.outbox.begin_lines(connection);
        if streams || is_instant || !self.containers[at].is_connected() {
            self.sample(now, connection, at, (None, streams));
        } else {
            self.continue_at(now + PERIOD, connection, Next::Sample { at, before: now, streams });
        }
        Ok(Reply::Later)
    }

    /// Sends statistics. `before` is the time of the previous ones.
    pub(super) fn sample(
        &mut self,
        now: Time,
        connection: Connection,
        at: usize,
        (before, streams): (Option<Time>, bool),
    ) {
        let is_gone = self.containers[at].is_gone;
        if !is_gone {
            let statistics = self.statistics(at, self.containers[at].is_connected().then_some(now), before);
            self.served.outbox.line(connection, &statistics);
        }
        if streams && !is_gone {
            self.continue_at(now + PERIOD, connection, Next::Sample { at, before: now, streams });
        } else {
            self.served.outbox.end(connection);
        }
    }

    /// `now` is `None` if the container does not run.
    fn statistics(&self, at: usize, now: Option<Time>, before: Option<Time>) -> Value {
        let (container, cpus, before) = (&self.containers[at], self.machine.cpus, now.and(before));
        let date = |time: Option<Time>| time.map_or(NO_DATE.to_owned(), |time| self.served.calendar.date(time));
        let processors = |time: Option<Time>| {
            json!({
                "cpu_usage": {"total_usage": 0, "usage_in_kernelmode": 0, "usage_in_usermode": 0},
                "system_cpu_usage": time.map_or(0, |time| (time + UPTIME).nanos().saturating_mul(cpus.into())),
                "online_cpus": time.map_or(0, |_| cpus),
                "throttling_data": {"periods": 0, "throttled_periods": 0, "throttled_time": 0},
            })
        };
        let mut statistics = json!({
            "id": container.id, "name": format!("/{}", container.spec.name), "read": date(now), "preread": date(before),
            "cpu_stats": processors(now), "precpu_stats": processors(before), "memory_stats": {}, "pids_stats": {},
            "blkio_stats": {"io_service_bytes_recursive": []}, "num_procs": 0, "storage_stats": {},
        });
        let Some(now) = now else { return statistics };
        let sandbox = &container.sandbox;
        let described = match &container.spec.program {
            Program::Behaviour(behaviour) if sandbox.behaviour().is_some_and(|run| run.ready_at() <= now) => {
                behaviour.memory
            }
            Program::Behaviour(_) | Program::Command(_) => 0,
        };
        let used = sandbox.listed().map(|process| SMALL_PROCESS + process.memory).fold(described, u64::saturating_add);
        statistics["memory_stats"] = json!({"usage": used.min(sandbox.memory), "limit": sandbox.memory, "stats": {}});
        statistics["pids_stats"] = json!({"current": sandbox.listed().count()});
        for number in 0..container.addresses.iter().filter(|(_, address)| address.ip().is_ipv4()).count() {
            statistics["networks"][format!("eth{number}")] = json!({
                "rx_bytes": 0, "rx_packets": 0, "rx_errors": 0, "rx_dropped": 0,
                "tx_bytes": 0, "tx_packets": 0, "tx_errors": 0, "tx_dropped": 0,
            });
        }
        statistics
    }
}
