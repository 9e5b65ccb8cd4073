//! Resource usage of the running containers, as reported by Docker (`GET /containers/{id}/stats`).

use std::time::Duration as Span;

use clustersim_base::Duration;
use clustersim_protocol::wire::container::ContainerId;
use serde_json::Value;

use super::DockerRuntime;
use crate::runtime::ContainerStats;
use crate::threads;

/// Timeout for all requests together (our choice). The run is already over when they are sent.
const PATIENCE: Span = Span::from_secs(5);

impl DockerRuntime {
    /// Requests the statistics of all containers at once. Each request asks for a single sample.
    /// Otherwise Docker would wait a second to take another one for comparison. A container is
    /// omitted if it has ended in the meantime, or if Docker takes too long.
    pub(super) fn ask_stats(&self) -> Vec<ContainerStats> {
        // Without control groups, an engine reports the usage of the whole host.
        if !self.shared.features.has_cgroups {
            return Vec::new();
        }
        let running: Vec<(ContainerId, String)> = {
            let state = self.shared.lock();
            state
                .containers
                .iter()
                .filter(|(_, one)| one.runs())
                .map(|(id, one)| (id.clone(), one.name.clone()))
                .collect()
        };
        let docker = self.shared.docker.within(PATIENCE);
        let answers = threads::for_all(&running, |(id, name)| {
            let stats = docker.get(&format!("/containers/{name}/stats"), &[("stream", "false"), ("one-shot", "true")]);
            Some(parse(id.clone(), &stats.ok()?))
        });
        answers.into_iter().flatten().collect()
    }
}

/// Converts Docker's statistics. The memory excludes inactive file pages, which the kernel reclaims
/// first. `docker stats` and the kubelet's working set exclude them, too. The field is named
/// `total_inactive_file` in cgroup version 1 and `inactive_file` in version 2.
fn parse(container: ContainerId, stats: &Value) -> ContainerStats {
    let memory = &stats["memory_stats"];
    let usage = memory["usage"].as_u64().unwrap_or(0);
    let inactive = memory["stats"]["total_inactive_file"].as_u64().or(memory["stats"]["inactive_file"].as_u64());
    let nanos = stats["cpu_stats"]["cpu_usage"]["total_usage"].as_u64().unwrap_or(0);
    ContainerStats {
        container,
        cpu: Duration::from_nanos(nanos),
        memory_bytes: usage.saturating_sub(inactive.unwrap_or(0)),
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::Name;

    use super::*;

    #[test]
    fn memory_is_the_working_set_in_both_cgroup_versions() {
        let container = ContainerId { pod: Name::new("web"), index: 0, attempt: 0 };
        let converted = |name: &str| {
            let text = serde_json::json!({
                "cpu_stats": { "cpu_usage": { "total_usage": 31_000_000u64 } },
                "memory_stats": { "usage": 5_000_000u64, "stats": { name: 1_000_000u64, "inactive_file": 1_000_000u64 } },
            });
            parse(container.clone(), &text)
        };
        let expected =
            ContainerStats { container: container.clone(), cpu: Duration::from_millis(31), memory_bytes: 4_000_000 };
        assert_eq!([converted("total_inactive_file"), converted("inactive_anon")], [expected.clone(), expected]);
        let nothing = parse(container.clone(), &Value::Null);
        assert_eq!(nothing, ContainerStats { container, cpu: Duration::ZERO, memory_bytes: 0 });
    }
}
