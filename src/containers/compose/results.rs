//! What became of the services of a project in a run. The record keeps this for the reports.

use clustersim_base::{Name, Order, SortedMap, SortedSet, Time};
use serde::{Deserialize, Serialize};

use super::assumptions::{self, Sentence, some};
use super::intent::{Intent, intents};
use super::project::{Disabled, Project, Resource};
use super::software;
use super::verdicts::Judge;
use crate::docker::host::{HostPlan, HostRecord, UpResult};
use crate::docker::life::Life;
use crate::docker::state::{Health, Status};
use crate::docker::up::{Stack, Towards};

/// The results of a project.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProjectResults {
    pub name: String,
    /// The files that the command line named, with those that they include.
    pub files: Vec<String>,
    /// The variables whose value came from the shell.
    pub from_shell: Vec<String>,
    pub disabled: Vec<Disabled>,
    pub start_order: Vec<Vec<String>>,
    pub networks: Vec<String>,
    pub volumes: Vec<String>,
    /// In the order of starting.
    pub services: Vec<ServiceResult>,
    /// The same verdicts for each container. They are the last expectations of the record.
    pub implied: Vec<Implied>,
    /// The first assumptions of the record.
    pub assumptions: Vec<Sentence>,
    /// The results that would be different if an assumption were wrong.
    pub decided: Vec<Sentence>,
    /// False if the run was stopped before its end. No service has a verdict then.
    pub is_judged: bool,
}

/// A service at the end of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServiceResult {
    pub name: String,
    /// A container that was created anew continues the life of the old one.
    pub containers: Vec<Life>,
    /// Whether the service should complete instead of running on.
    pub completes: bool,
    /// Why it is not as the file implies. `None` if it is.
    pub wrong: Option<String>,
    /// The command that ended it for good. `wrong` is then about the time before that command.
    pub halted_by: Option<String>,
    pub blame: Blame,
    /// The indexes of the services that depend on it, directly or through others.
    pub dependents: Vec<usize>,
}

/// How much a service has to do with the failure of a run, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Blame {
    Cause,
    /// A service that it needs failed, too.
    Follower,
    /// `up` never tried to start it.
    Untouched,
    None,
}

/// An expectation about a container that the Compose file implies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Implied {
    pub description: String,
    /// Why it does not hold. `None` if it does.
    pub wrong: Option<String>,
}

impl ProjectResults {
    /// Judges the project of a host by the host's record. `None` if it has no project.
    pub fn new(plan: &HostPlan, record: &HostRecord) -> Option<ProjectResults> {
        let project = plan.project.as_deref()?;
        let (software, intents) = (software::of_all(project), intents(&plan.services, &plan.acts, plan.until));
        let judge = Judge::new(project, record, &software, &intents);
        let followers = Stack::new(&plan.services).followers(Towards::Dependents);
        let mut implied = Vec::new();
        let result =
            |at| ServiceResult { dependents: reached(&followers, at), ..judge.service(at, plan.until, &mut implied) };
        let mut services: Vec<ServiceResult> = (0..intents.len()).map(result).collect();
        blame_followers(project, &mut services);
        let names = |list: &[Resource]| list.iter().map(|resource| resource.name.clone()).collect();
        Some(ProjectResults {
            name: project.name.clone(),
            files: project.files.clone(),
            from_shell: project.from_shell.clone(),
            disabled: project.disabled.clone(),
            start_order: project
                .start_order()
                .iter()
                .map(|step| step.iter().map(|it| (*it).to_owned()).collect())
                .collect(),
            networks: names(&project.networks),
            volumes: names(&project.volumes),
            assumptions: assumptions::sentences(project, &software, plan.managed.is_some()),
            decided: assumptions::decided(project, &software, &services),
            services,
            implied,
            is_judged: true,
        })
    }

    /// Withdraws the verdicts of a run that was stopped early.
    pub fn leave_unjudged(&mut self) {
        self.is_judged = false;
        self.services.iter_mut().for_each(|service| (service.wrong, service.blame) = (None, Blame::None));
    }

    /// Why the project failed, the causes first. With `is_grouped`, services with the same reason
    /// share a sentence, which has at most `most` names.
    pub fn failures(&self, up: &UpResult, is_grouped: bool, most: usize) -> Vec<String> {
        let mut groups: Vec<(Blame, &str, Vec<&str>)> = Vec::new();
        let mut places: SortedMap<&str, usize> = SortedMap::new();
        for service in &self.services {
            let Some(reason) = &service.wrong else { continue };
            // The message of a failed `up` is the same for many services, and is long.
            let is_grouped = is_grouped || service.blame == Blame::Untouched && most < usize::MAX;
            let at = if is_grouped { *places.entry(reason).or_insert(groups.len()) } else { groups.len() };
            groups.extend((at == groups.len()).then(|| (service.blame, reason.as_str(), Vec::new())));
            groups[at].2.push(&service.name);
        }
        groups.order_by_key(|(blame, ..)| *blame);
        let sentence = |(_, reason, names): &(Blame, &str, Vec<&str>)| match names.as_slice() {
            [name] => format!("{name} {reason}"),
            names => format!("each of {} {reason}", some(names, most)),
        };
        match up {
            UpResult::Failed { message, .. } if groups.is_empty() => vec![format!("up failed: {message}")],
            UpResult::Failed { .. } | UpResult::Started(_) | UpResult::Waiting { .. } => {
                groups.iter().map(sentence).collect()
            }
        }
    }
}

impl Judge<'_> {
    /// The result of a service, without its dependents. Adds the expectations about its containers.
    fn service(&self, at: usize, until: Time, implied: &mut Vec<Implied>) -> ServiceResult {
        let (Intent { containers: names, halted }, software) = (&self.intents[at], &self.software[at]);
        let mut containers: Vec<Life> = names.iter().map(|name| self.life(name, until)).collect();
        // A container that was renamed has no state under its old name.
        containers.iter_mut().for_each(|life| _ = life.state.take_if(|_| !self.existing.contains(&life.name)));
        // Another command may have started it again.
        let has_started = |since: Time| {
            containers.iter().any(|life| life.starts.last() > Some(&since) && life.started() <= Some(since))
        };
        let halted = halted.as_ref().filter(|(at, _)| !has_started(*at));
        let now = halted.map_or(until, |(at, _)| *at);
        let before: Option<Vec<Life>> = halted.map(|_| names.iter().map(|name| self.life(name, now)).collect());
        let judged = before.as_ref().unwrap_or(&containers);
        let when = halted.map_or_else(|| "at the end".to_owned(), |(_, line)| format!("before {line}"));
        // Baselines hold the expectations, so their number must not depend on the run.
        let is_short = |takes| Time::ZERO + takes < now;
        let should_end = software.job.is_some_and(|job| job.is_awaited || job.takes.is_some_and(is_short));
        let mut wrong = None;
        for life in judged {
            let mut expect = |state: &str, wrong: Option<String>| {
                implied.push(Implied { description: format!("{when}: {} {state}", life.name), wrong });
            };
            let own = self.wrong(at, life, now);
            expect(if should_end { "completed" } else { "runs" }, own.clone());
            if software.health.is_some() && !should_end {
                let is_unhealthy =
                    life.state.as_ref().is_some_and(|it| it.running && it.health == Some(Health::Unhealthy));
                expect("is not unhealthy", own.clone().filter(|_| is_unhealthy));
            }
            wrong = wrong.or(own.map(|own| if halted.is_some() { format!("{own} ({when})") } else { own }));
        }
        let runs = |life: &Life| life.state.as_ref().is_some_and(|state| state.status == Status::Running);
        let is_job =
            software.job.is_some() || !judged.is_empty() && judged.iter().all(|life| self.has_completed(at, life));
        let completes = software.job.is_some_and(|job| job.is_awaited) || is_job && !judged.iter().any(runs);
        // A job runs to completion and is never ready.
        containers.iter_mut().filter(|_| completes).for_each(|life| life.ready = None);
        let is_untouched =
            |life: &Life| life.starts.is_empty() && life.state.as_ref().is_none_or(|it| it.error.is_empty());
        let blame = match wrong {
            None => Blame::None,
            Some(_) if containers.iter().all(is_untouched) => Blame::Untouched,
            Some(_) => Blame::Cause,
        };
        let (name, halted_by) = (self.project.services[at].name.clone(), halted.map(|(_, line)| line.clone()));
        ServiceResult { name, containers, completes, wrong, halted_by, blame, dependents: Vec::new() }
    }
}

/// A service that needs a failed one is not the cause of the failure.
fn blame_followers(project: &Project, results: &mut [ServiceResult]) {
    let failed: SortedSet<Name> =
        results.iter().filter(|it| it.wrong.is_some()).map(|it| Name::new(&it.name)).collect();
    for (service, result) in project.services.iter().zip(results).filter(|(_, result)| result.blame == Blame::Cause) {
        if service
            .conduct
            .iter()
            .flat_map(|conduct| &conduct.needs)
            .any(|need| failed.contains(need.container.as_str()))
        {
            result.blame = Blame::Follower;
        }
    }
}

/// The services that follow one directly or through others, in the order of starting.
fn reached(followers: &[Vec<usize>], service: usize) -> Vec<usize> {
    let (mut is_found, mut left) = (vec![false; followers.len()], vec![service]);
    while let Some(needed) = left.pop() {
        left.extend(followers[needed].iter().filter(|at| !std::mem::replace(&mut is_found[**at], true)));
    }
    (0..is_found.len()).filter(|at| is_found[*at]).collect()
}
