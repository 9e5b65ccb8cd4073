//! Finds changes to the node autoscalers themselves. The simulated ones have the settings of the
//! scenario, whatever their objects become.

use clustersim_objects::{Key, Object};
use clustersim_simulator::engine::plan::imported::PRIORITIES;

use super::{Class, Explanation, Finding, Risk};
use crate::judge::Edit;

pub fn changed_autoscalers(edit: &Edit) -> Vec<Finding> {
    edit.written.iter().filter_map(|key| changed_settings(edit, key)).collect()
}

fn changed_settings(edit: &Edit, key: &Key) -> Option<Finding> {
    let plan = &edit.experiment.plan;
    let config = &plan.cloud.as_ref().filter(|_| plan.is_autoscaled())?.autoscalers;
    let of_groups = config.groups.iter().flat_map(|it| &it.deployment);
    let runs_one = of_groups.chain(config.pools.iter().flat_map(|it| &it.deployment)).any(|it| it == key);
    let (old, new) = (edit.old(key), edit.get(key));
    if runs_one && new.is_none_or(|it| it.pods() == 0) && old.is_some_and(|it| it.pods() > 0) {
        let why = Explanation::new(format!("{key} runs the autoscaler, and has no pod any more"));
        return Some(
            Finding::of_workload(Class::Latent, key, "no node is added from now on".to_owned(), why)
                .called(Risk::NoGrowth),
        );
    }
    let variables = |object: Option<&Object>| {
        let containers = object.and_then(Object::pod_spec).into_iter().flat_map(|spec| &spec.containers);
        containers.map(|container| container.rest.get("env").cloned()).collect::<Vec<_>>()
    };
    let why = Explanation::new("the simulated autoscaler keeps its settings")
        .instead("try them with --set autoscaling.PATH=VALUE");
    (key.name() == PRIORITIES || (runs_one && variables(old) != variables(new))).then(|| {
        Finding::unknown(Risk::NodeAutoscaler, key, format!("what the change of {key} does is not known"), why)
    })
}
