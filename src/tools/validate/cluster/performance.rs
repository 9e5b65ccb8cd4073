//! Carries out the acts on the real cluster, and watches its pods, nodes and client.

use std::io;
use std::path::Path;

use clustersim_base::{Duration, Time};
use clustersim_real::clock::monotonic;
use clustersim_real::kubectl::Followed;
use clustersim_real::pod_payload::ClientSecond;
use clustersim_simulator::engine::plan::Drain;

use super::history::History;
use super::nodes;
use super::play::{Act, LEAD, Outage};
use super::prediction::{Prediction, QUIET};
use super::scenarios::reference;
use super::stage::{CLIENT, Stage};
use super::undo::{Undo, UndoLog, shell};
use super::workloads::LABEL;

/// A machine is overloaded if this many threads want each core, on average over `LOAD_SECONDS`.
const MOST_LOAD: f64 = 3.0;
const LOAD_SECONDS: usize = 20;
const MOST_LAG: Duration = Duration::from_secs(1);
/// The watches list what exists within this time.
const SETTLING: Duration = Duration::from_secs(5);
/// kubectl's errors about pods that need a flag begin like this (`pkg/drain/filters.go`).
const REFUSED: &str = "\ncannot delete ";

/// A real run.
pub struct Performance {
    pub history: History,
    pub length: Duration,
    /// Why the run says nothing about the prediction.
    pub invalid: Option<String>,
}

struct Performer<'a> {
    stage: &'a Stage<'a>,
    log: &'a mut UndoLog,
    /// The [`monotonic`] time of the start.
    start: u64,
    watches: [Followed; 2],
    client: Followed,
    /// Each with the time at which kubectl gives up.
    drains: Vec<(Followed, Duration)>,
    history: History,
    seconds: Vec<ClientSecond>,
    /// The requests that failed before the first act.
    early_failures: u64,
}

pub fn perform(
    stage: &Stage,
    prediction: &Prediction,
    log: &mut UndoLog,
    tell: &dyn Fn(&str),
) -> io::Result<Performance> {
    let Stage { play, options, namespace, .. } = stage;
    let kubectl = &options.kubectl;
    let mut performer = Performer {
        stage,
        log,
        start: monotonic(),
        watches: [kubectl.watch(&format!("/api/v1/namespaces/{namespace}/pods"))?, kubectl.watch("/api/v1/nodes")?],
        client: kubectl.follow(&["logs", CLIENT, "--follow", "--tail=1", "--namespace", namespace])?,
        drains: Vec::new(),
        history: History::default(),
        seconds: Vec::new(),
        early_failures: 0,
    };
    performer.history.failed = vec![0; play.traffic.len()];
    for (at, act) in &play.acts {
        performer.watch_until(*at)?;
        tell(&format!("{:>4} s  {}", at.as_secs(), act.description()));
        performer.act(act)?;
    }
    performer.watch_until(prediction.length)?;
    // A cluster that is slower than predicted gets the rest of the scenario's time.
    let expected = prediction.histories.iter().map(|history| history.milestones(play).0.len()).min().unwrap_or(0);
    let finished = |history: &History| history.drained.iter().filter(|it| **it).count();
    let drains = prediction.histories.iter().map(finished).min().unwrap_or(0);
    while performer.elapsed() < play.length
        && (performer.history.milestones(play).0.len() < expected
            || finished(&performer.history) < drains
            || Time::ZERO + performer.elapsed() < performer.history.last_change + QUIET)
    {
        performer.watch_until(performer.elapsed() + Duration::from_secs(1))?;
    }
    Ok(Performance { invalid: performer.flaw(), length: performer.elapsed(), history: performer.history })
}

impl Performer<'_> {
    fn elapsed(&self) -> Duration {
        Duration::from_nanos(monotonic() - self.start)
    }

    fn watch_until(&mut self, until: Duration) -> io::Result<()> {
        let start = self.start;
        let time = |arrival: u64| Time::ZERO + Duration::from_nanos(arrival.saturating_sub(start));
        while self.elapsed() < until {
            self.stage.options.pause(20)?;
            for (arrival, event) in self.watches.iter_mut().flat_map(Followed::take_lines) {
                let at = if self.history.acts.is_empty() { Time::ZERO } else { time(arrival) };
                self.history.see(at, &event["object"], event["type"] == "DELETED");
            }
            for (arrival, line) in self.client.take_lines() {
                self.count(time(arrival), serde_json::from_value(line)?);
            }
            self.watch_drains()?;
            if self.watches.iter().any(|watch| watch.has_ended) {
                return Err(io::Error::other("the API server has ended a watch"));
            }
        }
        Ok(())
    }

    /// A drain that fails for another reason, such as a lack of permissions, is not blocked.
    fn watch_drains(&mut self) -> io::Result<()> {
        let now = self.elapsed();
        for ((drain, deadline), has_finished) in self.drains.iter_mut().zip(&mut self.history.drained) {
            match drain.result()? {
                Some(Ok(())) => *has_finished = true,
                Some(Err(errors)) if now < *deadline && !errors.contains(REFUSED) => {
                    return Err(io::Error::other(format!("kubectl drain: {}", errors.trim())));
                }
                Some(Err(_)) | None => {}
            }
        }
        Ok(())
    }

    fn count(&mut self, at: Time, second: ClientSecond) {
        for (sum, failed) in self.history.failed.iter_mut().zip(&second.failed).filter(|(_, failed)| **failed > 0) {
            if at >= Time::ZERO + LEAD {
                *sum += failed;
                self.history.last_change = self.history.last_change.max(at);
            } else if at >= Time::ZERO + SETTLING {
                self.early_failures += failed;
            }
        }
        self.seconds.push(second);
    }

    fn act(&mut self, act: &Act) -> io::Result<()> {
        let stage = self.stage;
        if let Act::Drain(Drain { node, .. }) | Act::Stop { node, .. } = act {
            nodes::check_again(&stage.options.kubectl, node, &stage.namespace)?;
        }
        self.history.acts.push(Time::ZERO + self.elapsed());
        match act {
            Act::RollOut(key) => stage.kubectl(&["rollout", "restart", &reference(key)], ""),
            Act::Scale(key, replicas) => {
                stage.kubectl(&["scale", &reference(key), &format!("--replicas={replicas}")], "")
            }
            Act::DeletePod { name, grace_seconds } => {
                let force = format!("--force={}", *grace_seconds == Some(0));
                stage.kubectl(
                    &[
                        "delete",
                        &format!("pod/{}", stage.pod_for(name)),
                        "--wait=false",
                        &grace_flag(*grace_seconds),
                        &force,
                    ],
                    "",
                )
            }
            Act::Cordon(node) => {
                self.log.prepare(Undo::Uncordon(node.to_string()))?;
                stage.kubectl(&["cordon", node], "")
            }
            Act::Uncordon(node) => self.log.undo(&Undo::Uncordon(node.to_string())),
            Act::Drain(drain) => self.drain(drain),
            Act::Stop { node, by, .. } => {
                let (off, on) = self.commands(node, *by)?;
                self.log.prepare(on)?;
                shell(&off, Path::new("."), &[("NODE", node)])
            }
            Act::Resume { node, by } => self.log.undo(&self.commands(node, *by)?.1),
        }
    }

    /// The command that stops a node, and the way back.
    fn commands(&self, node: &str, by: Outage) -> io::Result<(String, Undo)> {
        let switch = by.switch(self.stage.options).expect("a fault without its commands is refused");
        Ok((
            switch.off.clone(),
            Undo::Command { command: switch.on.clone(), node: node.to_owned(), folder: std::env::current_dir()? },
        ))
    }

    /// The selector keeps the drain from a pod of others that arrives at the last moment.
    fn drain(&mut self, drain: &Drain) -> io::Result<()> {
        self.log.prepare(Undo::Uncordon(drain.node.to_string()))?;
        // The drain runs in the background, so this call shows a lack of permissions.
        self.stage.kubectl(&["cordon", &drain.node], "")?;
        let timeout = drain.timeout.unwrap_or(self.stage.play.length);
        let deadline = self.elapsed() + timeout;
        let process = self.stage.options.kubectl.follow(&[
            "drain",
            &drain.node,
            &format!("--pod-selector={LABEL}={}", self.stage.namespace),
            &format!("--force={}", drain.force),
            &format!("--ignore-daemonsets={}", drain.ignore_daemonsets),
            &format!("--delete-emptydir-data={}", drain.delete_emptydir_data),
            &format!("--disable-eviction={}", drain.disable_eviction),
            &format!("--timeout={}ms", timeout.as_millis()),
            &grace_flag(drain.grace_period_seconds),
        ])?;
        self.drains.push((process, deadline));
        self.history.drained.push(false);
        Ok(())
    }

    fn flaw(&self) -> Option<String> {
        let is_stopped = |name: &str| {
            self.stage.play.acts.iter().any(|(_, act)| matches!(act, Act::Stop { node, .. } if **node == *name))
        };
        if let Some(overload) = overload(&self.seconds) {
            Some(overload)
        } else if self.client.has_ended || (self.seconds.len() as u64) < self.elapsed().as_secs() * 3 / 4 {
            Some("the log of the client has gaps".to_owned())
        } else if self.early_failures > 0 {
            Some("requests failed before the first step or fault".to_owned())
        } else {
            let (name, _) = self.history.nodes.iter().find(|(name, changes)| changes.len() > 1 && !is_stopped(name))?;
            Some(format!("the node {name} changed its Ready condition by itself"))
        }
    }
}

fn grace_flag(seconds: Option<u64>) -> String {
    format!("--grace-period={}", seconds.map_or(-1, u64::cast_signed))
}

fn overload(seconds: &[ClientSecond]) -> Option<String> {
    let mean = |window: &[ClientSecond]| window.iter().map(|second| second.load).sum::<f64>() / window.len() as f64;
    let load = seconds.windows(seconds.len().clamp(1, LOAD_SECONDS)).map(mean).fold(0.0, f64::max);
    let lag = seconds.iter().map(|second| second.lag).max()?;
    (load > MOST_LOAD || lag > MOST_LAG).then(|| {
        format!(
            "the machine was overloaded: {load:.1} threads wanted each core, and the client was up to {} ms late",
            lag.as_millis()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_load_or_a_stall_is_an_overload_and_a_peak_is_none() {
        for (busy_seconds, lag, expected) in [(5, 0, false), (20, 0, true), (0, 2, true)] {
            let second = |at| ClientSecond {
                load: if at < busy_seconds { 6.0 } else { 0.5 },
                lag: Duration::from_secs(lag),
                failed: Vec::new(),
            };
            assert_eq!(overload(&Vec::from_iter((0..60).map(second))).is_some(), expected, "{busy_seconds} s");
        }
    }
}
