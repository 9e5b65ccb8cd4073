//! What the verdict about these changes takes for granted.

use clustersim_base::{Duration, SortedSet};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::{Key, Kind, Object};
use clustersim_report::model::path_name;
use clustersim_report::text::listed;
use clustersim_simulator::engine::plan::Action;

use super::autoscaled::is_autoscaled;
use crate::change::experiment::targets;
use crate::run::simulation::WARM_UP;
use crate::run::state;
use crate::{Comparison, span};

/// An assumption. `{}` in its text stands for the names, which may differ between seeds.
pub type Assumption = (String, SortedSet<String>);

impl Comparison<'_> {
    pub(crate) fn assumptions(&self) -> Vec<Assumption> {
        let general = self.general().into_iter().map(|text| (text, SortedSet::new()));
        let named = self.about_objects().into_iter().filter(|(_, names)| !names.is_empty());
        general
            .chain(named.map(|(text, names)| (text.to_owned(), names)))
            .chain(self.arrival_assumptions())
            .chain(self.field_assumptions())
            .chain(self.webhook_assumptions())
            .collect()
    }

    fn general(&self) -> Vec<String> {
        let (experiment, mut all) = (self.experiment, self.about_nodes());
        all.extend(self.about_autoscalers());
        let (traffic, ends) = (&experiment.plan.traffic, self.with.touched.values().any(|it| !it.ended.is_empty()));
        if ends && (traffic.is_empty() || traffic.iter().any(|source| !source.has_capacity)) {
            all.push("the remaining pods can carry the load".to_owned());
        }
        if ends && experiment.lacks("PodDisruptionBudget") {
            all.push("no workload has a disruption budget that the dump lacks".to_owned());
        }
        if !self.with.lost_nodes.is_empty() {
            let who = if is_autoscaled(&experiment.plan) { "only the autoscaler" } else { "nothing" };
            all.push(format!("lost nodes don't return, and {who} deletes their Node objects"));
            if experiment.plan.imported.is_some() && self.stopped_control_plane().is_none() {
                all.push("the control plane keeps working while it has most of its nodes".to_owned());
            }
        }
        if experiment.own_end.is_some() {
            all.push("the scenario's own faults and steps happen in both runs".to_owned());
        }
        if !self.with.was_steady {
            all.push(format!("the change begins although the cluster is not steady after {}", span(WARM_UP)));
        }
        if let Some(source) = traffic.first().filter(|_| experiment.has_test_traffic) {
            let rate = source.rate_milli as f64 / 1000.0;
            all.push(format!("test traffic of {rate}/s to each Service, without retries"));
        }
        all
    }

    fn about_objects(&self) -> [(&'static str, SortedSet<String>); 12] {
        let (plan, with) = (&self.experiment.plan, self.with);
        let starting = || with.touched.iter().filter(|(_, touched)| touched.created > 0).map(|(key, _)| key);
        let known: SortedSet<&str> = with.before.values().flat_map(|stored| images(&stored.object)).collect();
        let used = with.written.iter().filter_map(|key| state::get(self.end, key)).flat_map(images);
        let new_images = used.filter(|image| !known.contains(image) && !plan.images.is_missing(image));
        let new_images = new_images.filter(|image| !self.experiment.bad_images.iter().any(|bad| bad.image == **image));
        let is_timed = |key: &Key| {
            let own = self.behaviour(key);
            // An import writes an entry for each workload, with or without a time.
            own.is_some_and(|own| plan.imported.is_none() || own.ready_after.mean() > Duration::ZERO)
        };
        let applies = with.actions().filter(|action| matches!(action, Action::Apply(_)));
        let applied: SortedSet<Key> = applies.flat_map(targets).collect();
        let base = self.experiment.base.map(|step| targets(self.experiment.action(step))).unwrap_or_default();
        let stored = with.written.iter().filter(|key| matches!(self.object(key), Some(Object::Data(_))));
        let stored =
            stored.filter(|key| ["ConfigMap", "Secret", "ServiceAccount", "Ingress"].contains(&key.kind().name()));
        let scaled =
            with.touched.keys().filter(|key| plan.imported.is_some() && state::autoscaler(self.end, key).is_some());
        let ended = |is_meant: &dyn Fn(&Object) -> bool| -> SortedSet<String> {
            let hit = |key: &&Key| with.touched[*key].ended.iter().filter_map(|pod| with.old(pod)).any(is_meant);
            starting().filter(hit).map(path_name).collect()
        };
        let has_local_data = |pod: &Object| {
            pod.pod_spec().is_some_and(|spec| spec.volumes.iter().any(|it| it.rest.get("emptyDir").is_some()))
        };
        let left =
            base.iter().filter(|key| !applied.is_empty() && !applied.contains(*key) && self.end.get(key).is_some());
        let is_gone = |key: &&Key| self.end.get(key).is_none();
        let had_finalizers = |key: &&Key| self.experiment.knowledge.finalizers_removed.iter().any(|it| it.is(key));
        let claims = with.before.keys().filter(|key| key.kind() == Kind::PersistentVolumeClaim);
        let changed = || with.written.iter().filter(|key| !is_gone(key));
        let is_untried = |key: &&Key| {
            let is_updated = |new: &Object| with.old(key).is_none_or(|old| !state::same_template(old, new));
            state::get(self.end, key).is_some_and(|new| new.kind().has_rollouts() && is_updated(new))
                && !with.goals.contains(*key)
                && with.touched.get(*key).is_none_or(|touched| touched.created == 0)
        };
        [
            (
                "the new template of {} works: the change creates no pod of it",
                changed().filter(is_untried).map(path_name).collect(),
            ),
            ("the data of the deleted claims {} is not needed", claims.filter(is_gone).map(path_name).collect()),
            (
                "the finalizers of {} don't delay the deletion",
                with.before.keys().filter(is_gone).filter(had_finalizers).map(ToString::to_string).collect(),
            ),
            (
                "later Jobs of {} succeed: only their start is simulated",
                changed().filter(|key| key.kind() == Kind::CronJob).map(path_name).collect(),
            ),
            ("each new image exists, and starts as fast as the old one: {}", new_images.map(str::to_owned).collect()),
            (
                "containers of {} need no time to start",
                starting().filter(|key| !is_timed(key)).map(path_name).collect(),
            ),
            (
                "masked values in {} equal those of the manifests (--base shows changes)",
                self.masked().iter().chain(self.masked_annotations().iter().map(|it| &it.0)).map(path_name).collect(),
            ),
            ("no program fails because of the change of {}", stored.map(ToString::to_string).collect()),
            ("the load of {} makes no autoscaler act", scaled.map(path_name).collect()),
            ("{} can lose the data in emptyDir volumes", ended(&has_local_data)),
            (
                "the successors of unhealthy pods of {} start normally, if their image can be pulled",
                ended(&|pod| pod.meta().annotation(UNHEALTHY).is_some()),
            ),
            ("nothing prunes {}, which only the base has (--delete does)", left.map(ToString::to_string).collect()),
        ]
    }
}

/// The assumptions of all seeds as sentences, each once.
pub fn sentences<'a>(all: impl Iterator<Item = &'a Assumption>) -> Vec<String> {
    let mut joined: Vec<Assumption> = Vec::new();
    for (text, names) in all {
        match joined.iter_mut().find(|(known, _)| known == text) {
            Some((_, known)) => known.extend(names.iter().cloned()),
            None => joined.push((text.clone(), names.clone())),
        }
    }
    joined.into_iter().map(|(text, names)| text.replace("{}", &listed(names.into_iter()))).collect()
}

fn images(object: &Object) -> impl Iterator<Item = &str> {
    let containers = object.pod_spec().into_iter().flat_map(|spec| spec.init_containers.iter().chain(&spec.containers));
    containers.map(|container| container.image.as_str())
}
