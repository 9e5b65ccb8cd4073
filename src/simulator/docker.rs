//! Runs Docker hosts without Kubernetes, and evaluates the expectations of their scenario.

pub(crate) mod hosts;
mod served;

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::digest::Digester;
use clustersim_base::random::Seed;
use clustersim_base::{Name, SortedMap, SortedSet, Time};
use clustersim_containers::compose::results::{Implied, ProjectResults};
use clustersim_containers::docker::host::{HostPlan, UpResult, What};
use clustersim_containers::docker::hosts::on_host;
use clustersim_containers::docker::results::{HostResults, Requests};

use self::hosts::{HostsRecord, Site};
pub use self::served::{HostFault, HostsRun};
use crate::engine::plan::{Expectation, Plan, Predicate, When};
use crate::engine::record::{Counts, Record, ScenarioInfo, UnfinishedStep, Verdict};
use crate::models::images::ImageCatalog;
use crate::models::registry::Trouble;

/// Hosts with what their users do and expect. All times count from `Time::ZERO`.
#[derive(Clone, Debug, PartialEq)]
pub struct DockerPlan {
    /// The first host, which runs the Compose file.
    pub host: HostPlan,
    pub other_hosts: Vec<HostPlan>,
    pub shared: SharedImages,
    pub commands: Vec<Command>,
    pub requests: Vec<Requests>,
    /// Commands and faults in words, in order of time.
    pub acts: Vec<(Time, String)>,
    /// Whether the health checks of the Compose project rest while their result cannot change.
    pub skips_probes: bool,
    /// The faults of a served run, whose clients can end them. In other runs, they are among the
    /// acts of the hosts and the troubles of the registries.
    pub faults: Vec<HostFault>,
    /// Beside a cluster: the expectations about the hosts. Otherwise the plan has them.
    pub expectations: Vec<Expectation>,
}

impl DockerPlan {
    pub fn hosts(&self) -> impl Iterator<Item = &HostPlan> {
        std::iter::once(&self.host).chain(&self.other_hosts)
    }
}

/// The registries of the hosts.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SharedImages {
    pub catalog: Arc<ImageCatalog>,
    /// The field of the scenario that describes them.
    pub field: &'static str,
    /// The bandwidth of each host in each direction, in bytes per second.
    pub bandwidth: u64,
    /// The repositories and tags that commands create. A registry has them only after a push.
    pub own: SortedSet<String>,
    pub troubles: Vec<RegistryFault>,
}

/// A fault of one registry or mirror, or with `None` of all registries.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistryFault {
    pub server: Option<Name>,
    pub trouble: Trouble,
    pub begins: Time,
    pub ends: Time,
}

/// A command that a person types.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    pub at: Time,
    /// Empty if the only host has no name.
    pub host: Name,
    pub line: String,
    /// Whether the run succeeds although the command fails.
    pub may_fail: bool,
    /// Whether the run succeeds although the command has not returned at its end.
    pub may_wait: bool,
    /// Whether it is a command of docker, which returns an exit code.
    pub answers: bool,
}

/// Simulates the hosts of a plan.
pub fn simulate(plan: &Plan, docker: &DockerPlan) -> Record {
    if plan.served.is_some() {
        return HostsRun::replay(plan);
    }
    let until = Time::ZERO + plan.length();
    let mut site = Site::new(docker, Seed(plan.seed), until);
    site.run(until);
    record(plan, docker, site.finish(plan.start, until))
}

/// Judges what the hosts did until the end of the plan.
fn record(plan: &Plan, docker: &DockerPlan, hosts: HostsRecord) -> Record {
    let (until, seed) = (Time::ZERO + plan.length(), Seed(plan.seed));
    let HostsRecord { record, mut compose, images, assumptions } = hosts;
    let acts = docker.acts.iter().filter(|(at, _)| *at <= until).cloned().collect();
    // A run that is stopped early sends no later requests.
    let sent = |all: &Requests| Requests { start: all.start.min(until), end: all.end.min(until), ..all.clone() };
    let requests: Vec<Requests> = docker.requests.iter().map(sent).collect();
    let mut results = HostResults::new(record, &requests, acts, seed);
    results.hosts = docker.hosts().map(|host| host.name.clone()).filter(|name| !name.is_empty()).collect();
    let (failed_steps, unfinished) = steps(plan, docker, &results, until);
    let mut digester = Digester::default();
    let story = std::mem::take(&mut results.record.story);
    // Released versions hash this encoding for a plain Compose file, and users hold those digests.
    let encoded = match docker.skips_probes && results.requests.is_empty() {
        true => serde_json::to_vec(&results.record).ok(),
        false => postcard::to_vec(&results).ok(),
    };
    digester.bytes(&encoded.expect("encoding a record cannot fail"));
    results.record.story = story;
    let reached = plan.length() == plan.duration;
    compose.iter_mut().filter(|_| !reached).for_each(ProjectResults::leave_unjudged);
    let implied = compose.iter().flat_map(|compose| &compose.implied).map(|Implied { description, wrong }| Verdict {
        description: Name::new(description),
        held: wrong.is_none(),
        reached,
        seen: Name::new(if reached { wrong.as_deref().unwrap_or_default() } else { "the run ended earlier" }),
        formerly: Name::default(),
    });
    let expectations = plan.expectations.iter().map(|it| judge(it, plan, &results)).chain(implied).collect();
    results.compose = compose;
    plan.judged(Record {
        scenario: ScenarioInfo {
            name: plan.name.clone(),
            description: plan.description.clone(),
            seed: plan.seed,
            start: plan.start,
            end: plan.start + plan.length(),
            ..ScenarioInfo::default()
        },
        expectations,
        counts: Counts { events: results.record.facts.len() as u64, ..Counts::default() },
        digest: digester.digest(),
        trace_digest: digester.digest(),
        docker: Some(results),
        failed_steps,
        unfinished,
        images,
        assumptions,
        ..Record::default()
    })
}

/// A command or fault in words, with its host if that has a name.
pub fn typed_on(host: &str, text: &str) -> String {
    if host.is_empty() { text.to_owned() } else { format!("{host}: {text}") }
}

/// The commands that failed, and those that had not returned at the end.
fn steps(
    plan: &Plan,
    docker: &DockerPlan,
    results: &HostResults,
    until: Time,
) -> (Vec<UnfinishedStep>, Vec<UnfinishedStep>) {
    let mut answers: SortedMap<(String, String), VecDeque<(Time, i32)>> = SortedMap::new();
    for fact in &results.record.facts {
        if let What::Answer { command, code, .. } = &fact.what {
            answers.entry((fact.subject.to_string(), command.clone())).or_default().push_back((fact.at, *code));
        }
    }
    let (mut failed, mut unfinished) = (Vec::new(), Vec::new());
    let own = |description: &str, reason: &str| UnfinishedStep {
        at: plan.start,
        description: Name::new(description),
        reason: Name::new(reason),
        may_fail: false,
        ..UnfinishedStep::default()
    };
    failed.extend(results.record.overrun().map(|reason| own("the simulation", reason)));
    if let UpResult::Failed { message, .. } = &results.record.up {
        failed.push(own("docker compose up", message));
    }
    for command in docker.commands.iter().filter(|command| command.answers && command.at <= until) {
        let step = |reason: String| UnfinishedStep {
            at: plan.start + command.at.since(Time::ZERO),
            description: typed_on(&command.host, &command.line).into(),
            reason: reason.into(),
            may_fail: command.may_fail,
            ..UnfinishedStep::default()
        };
        let subject = on_host(&command.host, "");
        match answers.get_mut(&(subject.to_string(), command.line.clone())).and_then(VecDeque::pop_front) {
            None => unfinished
                .push(UnfinishedStep { may_fail: command.may_wait, ..step("it was still waiting".to_owned()) }),
            Some((_, 0)) => {}
            Some((at, code)) => {
                let mut failures = results.record.story.failures.iter();
                let failure = failures.find(|it| it.at == at && it.host == subject && it.command == command.line);
                let reason = failure.map(|failure| failure.reason.clone()).filter(|reason| !reason.is_empty());
                failed.push(step(reason.unwrap_or_else(|| format!("exit code {code}"))));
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
        // `Plan::judged` replaces this result, if the run has reached its end.
        return Verdict {
            description,
            held: false,
            reached: until <= end,
            seen: "the run ended before".into(),
            formerly,
        };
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
