use clustersim_base::Duration;
use clustersim_simulator::engine::plan::Pause;

use super::{Draft, Written};
use crate::lower::Lowering;

impl Written for Pause {
    type Form = Vec<String>;

    const ABOUT: &'static str = "\
        Stops processes (SIGSTOP) until the fault ends. The names are those of `kill`.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, until: 5m, pause: [kubelet-worker-2, scheduler-leader] }"];

    fn lower(form: &Vec<String>, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let processes = scenario.processes(form, path).into_iter();
        processes.map(|(on, names)| Draft::new("pause of", names, Pause { on })).collect()
    }
}
