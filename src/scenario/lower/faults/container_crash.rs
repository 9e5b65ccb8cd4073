use clustersim_base::{Duration, Name};
use clustersim_simulator::engine::plan::{self, Containers};
use clustersim_simulator::models::container_engine::KILLED;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::lower::workload::workloads_and_pods;
use crate::lower::{Lowering, at};

/// Containers that exit.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ContainerCrash {
    /// The workload, such as a Deployment, or the bare Pod.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The number of pods in which containers exit, lowest names first. Default: all.
    #[serde(default)]
    pub count: Option<u64>,
    /// The exit code. Default 1.
    #[serde(default)]
    #[schemars(range(min = 0, max = 255))]
    pub exit_code: Option<i32>,
    /// The kernel kills the containers because they are out of memory: exit code 137, reason
    /// OOMKilled. Default false.
    #[serde(default)]
    pub oom_killed: bool,
}

impl Written for plan::ContainerCrash {
    type Form = ContainerCrash;

    const ABOUT: &'static str = "Containers of a workload exit at one instant.";

    const EXAMPLES: &'static [&'static str] = &[
        "{ at: 4m, containerCrash: { workload: web, count: 2 } }",
        "{ at: 4m, containerCrash: { workload: web, oomKilled: true } }",
    ];

    fn lower(form: &ContainerCrash, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        if form.count == Some(0) {
            scenario
                .error(&at(path, "count"), "no container would crash".to_owned(), |error| error.expecting("1 or more"));
        }
        if form.oom_killed && form.exit_code.is_some() {
            let message = format!("a container that is out of memory always exits with {KILLED}");
            scenario.error(&at(path, "exitCode"), message, |error| error.expecting("exitCode or oomKilled"));
        }
        let workload =
            scenario.workload_key(&form.workload, &form.namespace, &at(path, "workload"), &workloads_and_pods());
        let Some(workload) = workload else { return Vec::new() };
        scenario.warn_of_namesakes(&workload, &at(path, "workload"));
        let on = Containers {
            namespace: Name::new(workload.namespace()),
            workload: Name::new(workload.name()),
            count: form.count,
        };
        let exit_code = form.exit_code.unwrap_or(if form.oom_killed { KILLED } else { 1 });
        let how = if form.oom_killed { "are killed for lack of memory" } else { "crash" };
        let crash = plan::ContainerCrash { on, exit_code, oom_killed: form.oom_killed };
        vec![Draft::new("containers of", format!("{} {how}", form.workload), crash)]
    }
}
