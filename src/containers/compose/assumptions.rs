//! The assumptions of a run in words, and the results that they decided.

use clustersim_base::words::at_most;
use clustersim_base::{SortedMap, SortedSet};

use serde::{Deserialize, Serialize};

use super::project::{Health, Project};
use super::results::ServiceResult;
use super::software::{self, Assumed, Software};
use crate::docker::host::{Act, Condition};

/// A sentence whose lists of names a report may shorten.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Sentence {
    /// It has `{}` in the place of each list.
    pattern: String,
    lists: Vec<Vec<String>>,
}

impl Sentence {
    fn new(pattern: &str, lists: &[&[&str]]) -> Sentence {
        let lists = lists.iter().map(|names| names.iter().map(|name| (*name).to_owned()).collect());
        Sentence { pattern: pattern.to_owned(), lists: lists.collect() }
    }

    /// The sentence with at most `most` names of each list.
    pub fn text(&self, most: usize) -> String {
        let lists = self.lists.iter().map(|names| some(names, most)).chain([String::new()]);
        self.pattern.split("{}").zip(lists).map(|(words, names)| format!("{words}{names}")).collect()
    }
}

/// Names in a sentence: all of them, or the first `most` and the number of the others.
pub fn some(names: &[impl std::borrow::Borrow<str>], most: usize) -> String {
    // "and 1 more" is no shorter than the name.
    at_most(names, if names.len() - most.min(names.len()) > 1 { most } else { usize::MAX }, "and")
}

/// The form of a sentence for one name or for several.
pub fn agreeing<'a>(names: &[&str], one: &'a str, several: &'a str) -> &'a str {
    if names.len() == 1 { one } else { several }
}

/// One sentence for each kind of assumption. `manages_images`: the host pulls what it lacks.
pub(super) fn sentences(project: &Project, software: &[Software], manages_images: bool) -> Vec<Sentence> {
    let mut by_kind: SortedMap<Assumed, Vec<&str>> = SortedMap::new();
    for (service, software) in project.services.iter().zip(software).filter(|(service, _)| service.replicas > 0) {
        software.assumed.iter().for_each(|kind| by_kind.entry(*kind).or_default().push(&service.name));
    }
    let sentence = |(kind, names): (&Assumed, &Vec<&str>)| {
        let (one, several) = match kind {
            Assumed::Server => (
                "{} runs on whatever happens to others, and is ready 2 s after its start",
                "{} run on whatever happens to others, and are ready 2 s after their start",
            ),
            Assumed::Completes => ("{} completes with exit code 0", "{} complete with exit code 0"),
            Assumed::Command => {
                ("the image of {} runs the command as it is", "the images of {} run the commands as they are")
            }
            Assumed::Healthy => (
                "the health check of {} succeeds once it is ready",
                "the health checks of {} succeed once they are ready",
            ),
            Assumed::ImageCheck => (
                "the image of {} has a health check of its own, with Docker's default timings",
                "the images of {} have health checks of their own, with Docker's default timings",
            ),
            Assumed::Hooks => {
                let text = "the hooks of {} take no time, and succeed unless they are known to fail";
                (text, text)
            }
        };
        Sentence::new(agreeing(names, one, several), &[names])
    };
    let mut sentences: Vec<Sentence> = by_kind.iter().map(sentence).collect();
    let external = project.networks.iter().chain(&project.volumes).filter(|resource| resource.external);
    let external: Vec<&str> = external.map(|resource| resource.name.as_str()).collect();
    if !external.is_empty() {
        sentences
            .push(Sentence::new(agreeing(&external, "the external {} exists", "the external {} exist"), &[&external]));
    }
    let selects = |(_, act): &(_, Act)| matches!(act, Act::Compose(command) if !command.project.is_empty());
    if project.settings.steps.iter().any(selects) {
        sentences.push(Sentence::new("the steps with -f, -p or --profile act on the services of this run", &[]));
    }
    let built: Vec<&str> = project.services.iter().filter(|it| it.build.is_some()).map(|it| it.name.as_str()).collect();
    sentences.extend(
        (!built.is_empty()).then(|| Sentence::new("the build of {} succeeds unless it is known to fail", &[&built])),
    );
    sentences.extend((!manages_images).then(|| Sentence::new("all images are on the host already", &[])));
    sentences
}

/// The results that would be different if an assumption were wrong, each with the key of `x-sim`
/// that replaces it.
pub(super) fn decided(project: &Project, software: &[Software], results: &[ServiceResult]) -> Vec<Sentence> {
    let services = &project.services;
    let index: SortedMap<&str, usize> = services.iter().map(|service| service.name.as_str()).zip(0..).collect();
    let is_assumed = |at: usize, kind| software[at].assumed.contains(&kind);
    let has_started = |at: usize| results[at].containers.iter().any(|container| container.started().is_some());
    let mut by_kind: SortedMap<Decision, [Vec<usize>; 2]> = SortedMap::new();
    for (at, service) in services.iter().enumerate() {
        for dependency in &service.depends_on {
            let Some(&other) = index.get(dependency.service.as_str()) else { continue };
            let mut note = |decision| {
                let [users, used] = by_kind.entry(decision).or_default();
                users.push(at);
                used.push(other);
            };
            let own = &results[at].containers;
            let since = own.iter().filter(|it| it.exits.is_empty()).find_map(|it| it.started());
            let mut exits = results[other].containers.iter().filter_map(|it| it.exits.last());
            let outlived = since.is_some_and(|since| results[other].wrong.is_some() || exits.any(|it| it.at > since));
            if outlived && is_assumed(at, Assumed::Server) && !results[other].completes {
                note(Decision::RanOn);
            }
            let lacks_check = matches!(services[other].health, Health::OfImage(_))
                && software[other].health.is_none()
                && software::has_official_image(&services[other])
                && services[other].conduct.as_ref().is_none_or(|conduct| conduct.image_health_check.is_none());
            match (dependency.condition, has_started(at)) {
                (Condition::Healthy, true) if is_assumed(other, Assumed::Healthy) => note(Decision::Healthy),
                (Condition::Healthy, false) if lacks_check && has_started(other) => note(Decision::NoCheck),
                (Condition::CompletedSuccessfully, true) if is_assumed(other, Assumed::Completes) => {
                    note(Decision::Completed)
                }
                (Condition::Healthy | Condition::CompletedSuccessfully | Condition::Started, _) => {}
            }
        }
    }
    let names = |all: &Vec<usize>| -> Vec<&str> {
        let once: SortedSet<usize> = all.iter().copied().collect();
        once.into_iter().map(|at| services[at].name.as_str()).collect()
    };
    let sentence = |(decision, [users, used]): (&Decision, &[Vec<usize>; 2])| {
        let (users, used) = (names(users), names(used));
        let pattern = match decision {
            Decision::RanOn if used.len() == 1 => "{} kept running while {} was down (see x-sim.needs)",
            Decision::RanOn => "{} kept running while {} were down (see x-sim.needs)",
            Decision::NoCheck => {
                "{} did not start: the official image of {} has no health check (see x-sim.imageHealthCheck)"
            }
            Decision::Healthy => "{} started because {} became healthy (see x-sim.readyAfter)",
            Decision::Completed => "{} started because {} completed (see x-sim.exitCode)",
        };
        Sentence::new(pattern, &[&users, &used])
    };
    by_kind.iter().map(sentence).collect()
}

/// How an assumption about one service decided the result of another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Decision {
    RanOn,
    NoCheck,
    Healthy,
    Completed,
}
