//! Runs a Docker host without Kubernetes, and evaluates the expectations of its scenario.

use clustersim_base::digest::Digester;
use clustersim_base::random::Seed;
use clustersim_base::{Name, Time};
use clustersim_containers::docker::host::{HostPlan, What, play as play_host};
use clustersim_containers::docker::results::{HostResults, Requests};

use super::plan::{Expectation, Plan, Predicate, When};
use super::record::{Counts, Record, ScenarioInfo, UnfinishedStep, Verdict};

/// A host with what its users do and expect. All times count from `Time::ZERO`.
#[derive(Clone, Debug, PartialEq)]
pub struct DockerPlan {
    pub host: HostPlan,
    pub commands: Vec<Command>,
    pub requests: Vec<Requests>,
    /// Commands and faults in words, in order of time.
    pub acts: Vec<(Time, String)>,
}

/// A command that a person types.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    pub at: Time,
    pub line: String,
    /// Whether the run succeeds although the command fails.
    pub may_fail: bool,
    /// Whether it is a command of docker, which returns an exit code.
    pub answers: bool,
}

/// Simulates the host of a plan.
pub fn play(plan: &Plan, docker: &DockerPlan) -> Record {
    let until = Time::ZERO + plan.length();
    let seed = Seed(plan.seed);
    let record = play_host(&HostPlan { seed, until, ..docker.host.clone() });
    let acts = docker.acts.iter().filter(|(at, _)| *at <= until).cloned().collect();
    let mut results = HostResults::new(record, &docker.requests, acts, seed);
    let (failed_steps, unfinished) = steps(plan, docker, &results, until);
    let mut digester = Digester::default();
    let story = std::mem::take(&mut results.record.story);
    digester.bytes(&postcard::to_stdvec(&results).expect("encoding a record cannot fail"));
    results.record.story = story;
    Record {
        scenario: ScenarioInfo {
            name: plan.name.clone(),
            description: plan.description.clone(),
            seed: plan.seed,
            start: plan.start,
            end: plan.start + plan.length(),
            ..ScenarioInfo::default()
        },
        expectations: plan.expectations.iter().map(|expectation| judge(expectation, plan, &results)).collect(),
        counts: Counts { events: results.record.facts.len() as u64, ..Counts::default() },
        digest: digester.digest(),
        trace_digest: digester.digest(),
        docker: Some(results),
        failed_steps,
        unfinished,
        ..Record::default()
    }
}

/// The commands that failed, and those that had not returned at the end.
fn steps(
    plan: &Plan,
    docker: &DockerPlan,
    results: &HostResults,
    until: Time,
) -> (Vec<UnfinishedStep>, Vec<UnfinishedStep>) {
    let mut answers: Vec<(&String, i32, &String)> = results
        .record
        .facts
        .iter()
        .filter_map(|fact| match &fact.what {
            What::Answer { command, code, stderr, .. } => Some((command, *code, stderr)),
            _ => None,
        })
        .collect();
    let (mut failed, mut unfinished) = (Vec::new(), Vec::new());
    for command in docker.commands.iter().filter(|command| command.answers && command.at <= until) {
        let step = |reason: String| UnfinishedStep {
            at: plan.start + command.at.since(Time::ZERO),
            description: Name::new(&command.line),
            reason: reason.into(),
            may_fail: command.may_fail,
        };
        match answers.iter().position(|(line, ..)| **line == command.line) {
            None => unfinished.push(step("it was still waiting".to_owned())),
            Some(place) => {
                let (_, code, stderr) = answers.remove(place);
                let reason = stderr.lines().next().filter(|line| !line.is_empty());
                if code != 0 {
                    failed.push(step(reason.map_or_else(|| format!("exit code {code}"), str::to_owned)));
                }
            }
        }
    }
    (failed, unfinished)
}

fn judge(expectation: &Expectation, plan: &Plan, results: &HostResults) -> Verdict {
    let end = plan.start + plan.length();
    let whole = plan.start + plan.duration;
    let relative = |at: Time| Time::ZERO + at.since(plan.start);
    let (from, until) = match expectation.when {
        When::By(at) => (at, at),
        When::Always { from, until } | When::Never { from, until } => (from, until),
        When::Eventually => (plan.start, whole),
        // Lowering has turned this into a time.
        When::Within { .. } | When::AtEnd => (whole, whole),
    };
    let (description, formerly) = (expectation.description.clone(), expectation.formerly.clone());
    let Predicate::Docker(claim) = &expectation.predicate else {
        return Verdict { description, held: false, reached: true, seen: "there is no cluster".into(), formerly };
    };
    let changes = results.changes();
    let between = changes.iter().copied().filter(|at| *at > relative(from) && *at <= relative(until.min(end)));
    let mut times = std::iter::once(relative(from)).chain(between);
    let wanted = !matches!(expectation.when, When::Never { .. });
    let judged = |at: Time| (results.judge(claim, at), at);
    let (held, seen) = if expectation.when == When::Eventually {
        let found = times.any(|at| results.judge(claim, at).0);
        (found, results.judge(claim, relative(end)).1)
    } else {
        let broken = times.map(judged).find(|((holds, _), _)| *holds != wanted);
        match broken {
            Some(((_, seen), at)) => (false, format!("{seen} at {:.1} s", at.as_secs_f64())),
            None => (true, results.judge(claim, relative(until.min(end))).1),
        }
    };
    // A run that was stopped early knows about the past only.
    let reached = until <= end || (!held && from <= end && expectation.when != When::Eventually);
    Verdict { description, held, reached, seen: seen.into(), formerly }
}
