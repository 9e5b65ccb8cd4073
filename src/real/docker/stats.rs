//! Resource usage of the running containers, as reported by Docker (`GET /containers/{id}/stats`).

use std::time::Duration as Span;

use bollard::models::ContainerStatsResponse;
use bollard::query_parameters::StatsOptionsBuilder;
use clustersim_base::Duration;
use clustersim_protocol::wire::container::ContainerId;
use futures_util::StreamExt;
use futures_util::future::join_all;
use tokio::time::timeout;

use super::{DockerRuntime, Shared};
use crate::runtime::ContainerStats;

/// Timeout for all requests together (our choice). The run is already over when they are sent.
const PATIENCE: Span = Span::from_secs(5);

impl DockerRuntime {
    /// Requests the statistics of all containers at once. Each request asks for a single sample.
    /// Otherwise Docker would wait a second to take another one for comparison. Returns nothing if
    /// Docker takes too long.
    pub(super) fn ask_stats(&self) -> Vec<ContainerStats> {
        let running: Vec<(ContainerId, String)> = {
            let state = self.shared.lock();
            state
                .containers
                .iter()
                .filter(|(_, one)| one.runs())
                .map(|(id, one)| (id.clone(), one.name.clone()))
                .collect()
        };
        let asked = running.into_iter().map(|(id, name)| async move { Some(of(id, &self.shared.stats(&name).await?)) });
        let answers = self.engine.wait(async { timeout(PATIENCE, join_all(asked)).await });
        answers.unwrap_or_default().into_iter().flatten().collect()
    }
}

impl Shared {
    /// Returns `None` if the container has ended in the meantime.
    async fn stats(&self, name: &str) -> Option<ContainerStatsResponse> {
        let options = StatsOptionsBuilder::new().stream(false).one_shot(true).build();
        std::pin::pin!(self.docker.stats(name, Some(options))).next().await?.ok()
    }
}

/// Converts Docker's statistics. The memory excludes inactive file pages, which the kernel reclaims
/// first. `docker stats` and the kubelet's working set exclude them, too. The field is named
/// `total_inactive_file` in cgroup version 1 and `inactive_file` in version 2.
fn of(container: ContainerId, stats: &ContainerStatsResponse) -> ContainerStats {
    let memory = stats.memory_stats.as_ref();
    let usage = memory.and_then(|memory| memory.usage).unwrap_or(0);
    let inactive = memory.and_then(|memory| memory.stats.as_ref()).and_then(|stats| {
        let of_all = stats.get("total_inactive_file");
        of_all.or_else(|| stats.get("inactive_file")).copied()
    });
    let nanos = stats.cpu_stats.as_ref().and_then(|cpu| cpu.cpu_usage.as_ref()?.total_usage).unwrap_or(0);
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
            of(container.clone(), &serde_json::from_value(text).expect("this is an answer in Docker's format"))
        };
        let expected =
            ContainerStats { container: container.clone(), cpu: Duration::from_millis(31), memory_bytes: 4_000_000 };
        assert_eq!([converted("total_inactive_file"), converted("inactive_anon")], [expected.clone(), expected]);
        let nothing = of(container.clone(), &ContainerStatsResponse::default());
        assert_eq!(nothing, ContainerStats { container, cpu: Duration::ZERO, memory_bytes: 0 });
    }
}
