use clustersim_base::Duration;
use clustersim_simulator::engine::plan::Kill;

use super::{Draft, Written};
use crate::lower::Lowering;

impl Written for Kill {
    type Form = Vec<String>;

    const ABOUT: &'static str = "\
        Kills processes (SIGKILL). They start again when the fault ends. Names: `etcd-1`, \
        `apiserver-2`, `controller-manager-1`, `scheduler-1`, `kubelet-<node>`, or the leader at \
        that instant: `etcd-leader`, `controller-manager-leader`, `scheduler-leader`. On a \
        Docker host: `engine`.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, kill: [etcd-leader, apiserver-1] }"];

    fn lower(form: &Vec<String>, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let processes = scenario.processes(form, path).into_iter();
        processes.map(|(on, names)| Draft::new("kill of", names, Kill { on })).collect()
    }
}
