//! The settings of workloads that began or prolonged a shortage, or let requests fail.

use clustersim_base::{Duration, Map, Time};
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::{Change, Key, Object, PodSpec};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::{Setback, StepRole};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Entry;

use super::{Effect, Search};
use crate::availability::{SLOW, Span, length};
use crate::causes::{cause, chain};
use crate::model::Pod;
use crate::origin::Origin;

/// A shorter wait or outage is not worth another setting. Proxies follow an endpoint in less.
const BRIEF: Duration = Duration::from_secs(10);

impl<'r> Search<'_, 'r> {
    pub(super) fn in_workloads(&mut self) {
        let model = self.model;
        for (number, workload) in model.workloads.iter().enumerate().filter(|(_, it)| !it.key.kind().is_finite()) {
            let Some(&object) = self.objects.get(workload.key) else { continue };
            // The first shortages show all settings that a workload with thousands of them has.
            for spans in model.shortages(number).iter().map(|it| it.loss()).filter(|it| !it.is_empty()).take(50) {
                self.of_loss(number, object, spans);
                self.of_waits(number, object, spans);
            }
        }
        for pod in model.pods.iter().filter(|pod| pod.restarts > 0) {
            pod.exits.iter().find_map(|exit| self.of_probe(pod, *exit));
        }
    }

    /// What let a shortage begin. `spans` begin with the loss of a pod.
    fn of_loss(&mut self, number: usize, object: &Object, spans: &[Span]) {
        let (model, workload, from) = (self.model, &self.model.workloads[number], spans[0].from);
        let (key, fact) = (workload.key, workload.steps[spans[0].index].fact);
        let down = length(spans.iter().filter(|span| span.has == 0));
        let is_update = |it: &Entry| *it.fact.change() == Change::Template && is_about(it, key);
        let strategy = object.as_deployment().map(|it| &it.spec.strategy);
        if let Some(strategy) =
            strategy.filter(|_| chain(model.record, &model.record.facts[fact]).take(4).any(is_update))
        {
            let most = strategy.rolling_update.as_ref().and_then(|it| it.max_unavailable.as_ref());
            if strategy.kind == StrategyKind::Recreate {
                self.add(key, Some("Recreate".to_owned()), Effect::Recreates, from, &[key]);
            } else if down > Duration::ZERO || length(spans) > SLOW {
                self.add(key, most.map(ToString::to_string), Effect::EndsOldPodsFirst, from, &[key]);
            }
            return;
        }
        let (origin, wanted) = (model.origin(fact), spans[0].wanted);
        // All pods must have gone for the same reason.
        let is_same = |span: &&Span| model.origin(workload.steps[span.index].fact) == origin && span.wanted == wanted;
        if key.kind().has_pod_per_node() || !spans.iter().take_while(is_same).any(|span| span.has == 0) {
            return;
        }
        let is_drain = model.root(fact).step_role() == StepRole::Drain || origin == Origin::Autoscaler;
        let is_fault = matches!(origin, Origin::Fault(_));
        let mut nodes =
            model.pods_of(number).filter(|it| it.alive_at(model.began(origin))).filter_map(|it| Some(it.bound?.1));
        let node = nodes.next().filter(|first| nodes.all(|node| node == *first)).map(|node| model.nodes[node].name);
        let is_spread = |spec: &PodSpec| !spec.topology_spread_constraints.is_empty() || spec.affinity.is_some();
        if wanted == 1 && down >= BRIEF && (is_drain || is_fault) {
            self.add(key, Some("1".to_owned()), Effect::HasOnePod, from, &[key]);
        } else if wanted > 1 && is_drain && self.budget_of(key).is_none() {
            self.add(key, None, Effect::LacksBudget, from, &[key]);
        } else if let (Origin::Fault(fault), Some(node)) = (origin, node)
            && wanted > 1
            && model.nodes.len() > 1
            && model.faults()[fault].targets.iter().all(|target| **target == *node)
            && object.pod_spec().is_some_and(|spec| !is_spread(spec))
        {
            self.add(key, None, Effect::SharesNode(node.into()), from, &[key]);
        }
    }

    /// What made a shortage last.
    fn of_waits(&mut self, number: usize, object: &Object, spans: &[Span]) -> Option<()> {
        let (model, key, spec) = (self.model, self.model.workloads[number].key, object.pod_spec()?);
        let (facts, during) = (&model.record.facts, spans[0].from..spans[spans.len() - 1].until);
        let updates = object.as_stateful_set().map(|it| it.spec.update_strategy.kind);
        let is_deferred = updates.or(object.as_daemon_set().map(|it| it.spec.update_strategy.kind))
            == Some(SetStrategyKind::OnDelete);
        let waits = updates.is_some()
            || object.as_deployment().is_some_and(|it| it.spec.strategy.kind == StrategyKind::Recreate);
        for (pod, deleted) in
            model.pods_of(number).filter_map(|pod| Some((pod, pod.deleted.filter(|it| during.contains(&it.at))?)))
        {
            if let Some(tainted) = cause(model.record, &facts[deleted.fact])
                && let (Subject::Object(node), What::Tainted { taint, .. }) =
                    (&tainted.fact.subject, &tainted.fact.what)
                && let waited = deleted.at.since(tainted.at)
                && waited >= BRIEF
            {
                let own = spec.tolerations.iter().find(|it| taint.starts_with(&*it.key));
                let value = own.and_then(|it| it.toleration_seconds).map(|seconds| seconds.to_string());
                self.add(key, value, Effect::Tolerates { node: node.name().into(), waited }, deleted.at, &[key]);
            }
            if let Some((grace, _)) =
                self.killed_after_grace(pod).filter(|(grace, _)| waits && *grace >= BRIEF.as_secs())
            {
                self.add(key, Some(grace.to_string()), Effect::WaitsForExit, deleted.at, &[key]);
            }
            let fails = |new: &Pod| new.created >= deleted.at && (new.ready.is_none() || new.restarts > 0);
            let is_update = |(_, it): &(usize, &Entry)| *it.fact.change() == Change::Template && is_about(it, key);
            if is_deferred
                && length(spans) > BRIEF
                && model.pods_of(number).any(|new| during.contains(&new.created) && new.bound.is_some() && fails(new))
                && let Some((fact, update)) = facts[..deleted.fact].iter().enumerate().rfind(is_update)
                && update.at > pod.created
            {
                let by = model.description(model.origin(fact)).to_owned();
                let effect = Effect::DefersTemplate { changed: update.at, by, until: deleted.at };
                self.add(key, Some("OnDelete".to_owned()), effect, deleted.at, &[key]);
            }
        }
        None
    }

    /// The grace period of a deleted pod, and the time at which it was killed for exceeding that.
    fn killed_after_grace(&self, pod: &Pod) -> Option<(u64, Time)> {
        let (facts, deleted) = (&self.model.record.facts, pod.deleted?);
        let What::DeletionMarked { grace_seconds, .. } = facts[deleted.fact].fact.what else { return None };
        let due = deleted.at + Duration::from_secs(grace_seconds);
        let is_kill =
            |it: &&Entry| matches!(it.fact.what, What::ContainerExited { code: 137, out_of_memory: None, .. });
        let exit =
            pod.exits.iter().map(|exit| &facts[*exit]).find(|it| is_kill(it) && (due..due + BRIEF).contains(&it.at))?;
        Some((grace_seconds, exit.at))
    }

    /// The probe that has ended a container, unless a fault made it fail.
    fn of_probe(&mut self, pod: &Pod<'r>, exit: usize) -> Option<()> {
        let (model, key) = (self.model, self.owner(pod));
        let entry = Some(&model.record.facts[exit]).filter(|_| model.fault_of(exit).is_none())?;
        let Obstacle::Probe { container, probe, by } = Obstacle::of_fact(&model.record.facts, entry)? else {
            return None;
        };
        let spec = self.objects.get(key)?.pod_spec()?;
        let (spec, is_startup) =
            (spec.containers.iter().chain(&spec.init_containers).find(|it| it.name == container)?, probe == "startup");
        let probe = if is_startup { spec.startup_probe.as_ref() } else { spec.liveness_probe.as_ref() }?;
        let is_late = matches!(by, Some(Hindrance::ProbeTimedOut { .. }));
        let first = if is_late {
            ("timeoutSeconds", probe.timeout_seconds)
        } else {
            ("initialDelaySeconds", probe.initial_delay_seconds)
        };
        let fields = [first, ("periodSeconds", probe.period_seconds), ("failureThreshold", probe.failure_threshold)];
        let value = fields.into_iter().filter_map(|(name, value)| Some(format!("{name}: {}", value?)));
        let after = pod.app_started.filter(|_| pod.exits[0] == exit).map(|started| entry.at.since(started));
        let value = format!("{{{}}}", Vec::from_iter(value).join(", "));
        self.add(key, Some(value), Effect::Restarts { is_startup, container, after }, entry.at, &[key]);
        Some(())
    }

    /// Requests that went to pods that did not listen, and those that found no pod at all. A
    /// setting of the pods must explain a tenth of the failures of a Service.
    pub(super) fn in_requests(&mut self) {
        let model = self.model;
        let pods = model.pods.iter().filter(|_| !model.failed_requests.is_empty());
        let pods: Map<&str, &Pod> = pods.map(|pod| (pod.uid, pod)).collect();
        let mut totals: Map<&Key, u64> = Map::default();
        let mut explained: Map<(&Key, &Key, &str), u64> = Map::default();
        let mut suspects = Vec::new();
        for failed in &model.failed_requests {
            *totals.entry(failed.service).or_default() += u64::from(failed.requests);
            let entry = &model.record.facts[failed.fact];
            let Some(Setback::NotListening { pod }) = entry.fact.setback().map(behind_late_rules) else {
                let is_outage = entry.fact.setback() == Some(&Setback::NoEndpoint);
                let update = chain(model.record, entry)
                    .take(if is_outage { 5 } else { 0 })
                    .find(|it| *it.fact.change() == Change::Template);
                if let Some(Subject::Object(key)) = update.map(|it| &it.fact.subject)
                    && self.known.contains_key(&(key.clone(), Effect::Recreates.field()))
                {
                    self.add(key, None, Effect::Recreates, failed.at, &[failed.service]);
                }
                continue;
            };
            let Some(&pod) = pods.get(pod.as_str()) else { continue };
            let (key, behind) = (self.owner(pod), cause(model.record, entry));
            let Some(spec) = self.objects.get(key).and_then(|object| object.pod_spec()) else { continue };
            let mut hooks = spec.containers.iter().filter_map(|it| it.lifecycle.as_ref()?.pre_stop.as_ref());
            let (value, effect) = match behind.map(|it| (it.at, &it.fact.what)) {
                Some((at, What::ContainerExited { .. })) => match (self.killed_after_grace(pod), pod.deleted) {
                    (Some((grace, killed)), _) if killed == at => (Some(grace.to_string()), Effect::KillsAfterGrace),
                    // Later, the proxies should have known. Something else has held them up.
                    (_, Some(deleted)) if deleted.at <= at && failed.at < deleted.at + BRIEF.scale(1, 2) => {
                        let sleep = |seconds| format!("{{sleep: {{seconds: {seconds}}}}}");
                        let hook =
                            hooks.next().map(|hook| hook.sleep_seconds().map_or("without a sleep".to_owned(), sleep));
                        (hook, Effect::EndsEarly)
                    }
                    _ => continue,
                },
                None | Some((_, What::Created { .. }))
                    if spec.containers.iter().all(|it| it.readiness_probe.is_none()) =>
                {
                    (None, Effect::GetsRequestsEarly)
                }
                _ => continue,
            };
            *explained.entry((key, failed.service, effect.field())).or_default() += u64::from(failed.requests);
            suspects.push((key, value, effect, failed));
        }
        for (key, value, effect, failed) in suspects {
            let count = explained.get(&(key, failed.service, effect.field()));
            if count.zip(totals.get(&failed.service)).is_some_and(|(count, total)| count * 10 >= *total) {
                self.add(key, value, effect, failed.at, &[key, failed.service]);
            }
        }
    }
}

fn is_about(entry: &Entry, key: &Key) -> bool {
    matches!(&entry.fact.subject, Subject::Object(subject) if subject == key)
}

/// A longer `preStop` hook also helps against late rules of kube-proxy.
fn behind_late_rules(setback: &Setback) -> &Setback {
    let is_late =
        setback.call().is_none() && matches!(setback.blockage(), Some(Blockage::OldRules { delay: Some(_), .. }));
    if is_late { setback.innermost() } else { setback }
}
