//! What Docker Compose waits for (`waitDependencies` in `pkg/compose/convergence.go`). An error has
//! its words.

use clustersim_base::Name;

use crate::docker::engine::container::Container;
use crate::docker::host::Condition;
use crate::docker::state::{Health, Status};

/// Whether the containers of a service meet a condition of `depends_on`.
pub fn is_met(service: &Name, containers: &[&Container], condition: Condition) -> Result<bool, String> {
    match condition {
        Condition::Started => Ok(true),
        Condition::Healthy => {
            are_healthy(containers, false).map_err(|why| format!("dependency failed to start: {why}"))
        }
        Condition::CompletedSuccessfully => {
            for container in containers {
                match (container.status() == Status::Exited, container.state.exit_code) {
                    (false, _) => return Ok(false),
                    (true, 0) => {}
                    (true, code) => {
                        return Err(format!("service \"{service}\" didn't complete successfully: exit {code}"));
                    }
                }
            }
            Ok(true)
        }
    }
}

/// Whether all containers are healthy. With `or_running`, one without a health check must run.
pub fn are_healthy(containers: &[&Container], or_running: bool) -> Result<bool, String> {
    for container in containers {
        let failed = |why: &str| Err(format!("container {} {why}", container.spec.name));
        match (container.status(), container.state.health) {
            (Status::Exited, _) => return failed(&format!("exited ({})", container.state.exit_code)),
            (Status::Running, None) if or_running => {}
            (_, None) if or_running => return Ok(false),
            (_, None) => return failed("has no healthcheck configured"),
            (_, Some(Health::Unhealthy)) => return failed("is unhealthy"),
            (_, Some(Health::Starting)) => return Ok(false),
            (_, Some(Health::Healthy)) => {}
        }
    }
    Ok(true)
}

/// `db to be healthy`
pub fn awaited(service: &Name, condition: Condition) -> String {
    let condition = match condition {
        Condition::Started => "start",
        Condition::Healthy => "be healthy",
        Condition::CompletedSuccessfully => "complete",
    };
    format!("{service} to {condition}")
}
