//! The health check that a Dockerfile gives the image of a service.

use clustersim_base::Duration;
use clustersim_manifest::Node;
use clustersim_objects::image_reference::is_official;

use super::project::Health;
use super::service::probe;
use super::sources::{Sources, join};
use super::tree::scalar;
use crate::build::dockerfile::{Dockerfile, Instruction, parse};
use crate::build::stages::find;
use crate::build::{Builder, Release};
use crate::docker::spec::HealthCheck;

/// Finds the health check of a service that has none in the Compose file, but whose image is built
/// here. `timings` are those of the Compose file, if it has some.
pub fn health(sources: &Sources, build: &Node, timings: Option<&HealthCheck>) -> Option<Health> {
    let text = match build.get("dockerfile_inline") {
        Some(text) => scalar(text),
        None => {
            let context = build.get("context").map_or_else(|| scalar(build), scalar);
            let name = build.get("dockerfile").map_or_else(|| "Dockerfile".to_owned(), scalar);
            String::from_utf8(sources.read(&join(&context, &name)).ok()?).ok()?
        }
    };
    // `sim build` reports what is wrong in a Dockerfile.
    let file = parse(&text, (Builder::BuildKit, Release::Current)).ok()?;
    of_target(&file, &build.get("target").map(scalar).unwrap_or_default(), timings)
}

/// Follows the stages from the target to its base image.
fn of_target(file: &Dockerfile, target: &str, timings: Option<&HealthCheck>) -> Option<Health> {
    let mut at = if target.is_empty() { file.stages.len() - 1 } else { find(&file.stages, target)? };
    loop {
        let stage = &file.stages[at];
        let last = stage.steps.iter().rev().find_map(|step| match &step.instruction {
            Instruction::Healthcheck(check) => Some(check),
            _ => None,
        });
        if let Some(check) = last {
            let usual = HealthCheck::new(Vec::new());
            let or = |given: Duration, usual| if given == Duration::ZERO { usual } else { given };
            let own = HealthCheck {
                interval: or(check.interval, usual.interval),
                timeout: or(check.timeout, usual.timeout),
                start_period: check.start_period,
                start_interval: or(check.start_interval, usual.start_interval),
                retries: if check.retries == 0 { usual.retries } else { check.retries },
                test: Vec::new(),
            };
            let test = probe(&check.test).ok()??;
            return Some(Health::Check(HealthCheck { test, ..timings.cloned().unwrap_or(own) }));
        }
        match file.stages[..at].iter().rposition(|earlier| earlier.name == stage.base.to_lowercase()) {
            Some(earlier) => at = earlier,
            // Official images have no health check. Those of others are unknown.
            None if is_official(&stage.base) && !stage.base.contains(['$', '%']) => return Some(Health::Off),
            None => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str, target: &str) -> Option<Health> {
        of_target(&parse(text, (Builder::BuildKit, Release::Current)).unwrap(), target, None)
    }

    #[test]
    fn the_last_health_check_of_the_target_and_its_bases_counts() {
        let text = "FROM node:24 AS base\nHEALTHCHECK --interval=5s CMD curl localhost\nFROM base AS app\nRUN make\n\
                    FROM ghcr.io/x/y AS other\nFROM alpine\n";
        let Some(Health::Check(check)) = of(text, "app") else { panic!("the stage base has a health check") };
        assert_eq!((check.interval, check.retries), (Duration::from_secs(5), 3));
        assert_eq!(check.test, ["/bin/sh", "-c", "curl localhost"]);
        assert_eq!(of(text, "other"), None);
        assert_eq!(of(text, ""), Some(Health::Off));
    }
}
