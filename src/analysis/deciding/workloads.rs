//! The settings of workloads that began or prolonged a shortage, or let requests fail.

use clustersim_base::{Duration, Time};
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::kinds::stateful_set::SetStrategyKind;
use clustersim_objects::{Change, Key, Object};
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::Entry;

use super::{Effect, Search};
use crate::availability::{SLOW, Span, length};
use crate::causes::cause;
use crate::mechanisms::{Mechanism, MechanismKind};
use crate::model::Pod;

/// A shorter wait or outage is not worth another setting. Proxies follow an endpoint in less.
const BRIEF: Duration = Duration::from_secs(10);

impl<'r> Search<'_, 'r> {
    pub(super) fn in_workloads(&mut self) {
        let model = self.model;
        for (number, workload) in model.workloads.iter().enumerate().filter(|(_, it)| !it.key.kind().is_finite()) {
            let Some(object) = self.finder.object(workload.key) else { continue };
            // The first shortages show all settings that a workload with thousands of them has.
            for spans in model.shortages(number).iter().map(|it| it.loss()).filter(|it| !it.is_empty()).take(50) {
                self.of_loss(number, spans);
                self.of_waits(number, object, spans);
            }
        }
        for pod in model.pods.iter().filter(|pod| pod.restarts > 0) {
            pod.exits.iter().find_map(|exit| self.of_probe(pod, *exit));
        }
    }

    /// What let a shortage begin. `spans` begin with the loss of a pod.
    fn of_loss(&mut self, number: usize, spans: &[Span]) {
        let (workload, fact) =
            (self.model.workloads[number].key, self.model.workloads[number].steps[spans[0].index].fact);
        let down = length(spans.iter().filter(|span| span.has == 0));
        if down == Duration::ZERO && length(spans) <= SLOW {
            return;
        }
        // The status of a workload shows a lost node only when that is noticed.
        let since = self.model.began(self.model.origin(fact)).min(spans[0].from);
        let Some(mechanism) = self.finder.of_loss(workload, since..=spans[spans.len() - 1].from) else { return };
        let is_brief = down < BRIEF && mechanism.kind == MechanismKind::OnlyPod;
        if !is_brief && (down > Duration::ZERO || !mechanism.is_general) {
            self.add_mechanism(mechanism, spans[0].from, &[workload]);
        }
    }

    fn add_mechanism(&mut self, mechanism: Mechanism, at: Time, harmed: &[&Key]) {
        if let Some((_, value)) = mechanism.setting.clone() {
            self.add(&mechanism.objects[0].clone(), value, Effect::Of(mechanism), at, harmed);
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
            if let Some(kill) = model.grace_kill(pod).filter(|kill| waits && kill.grace_seconds >= BRIEF.as_secs()) {
                self.add(key, Some(kill.grace_seconds.to_string()), Effect::WaitsForExit, deleted.at, &[key]);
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

    /// The probe that has ended a container, unless a fault made it fail.
    fn of_probe(&mut self, pod: &Pod<'r>, exit: usize) -> Option<()> {
        let (model, key) = (self.model, self.owner(pod));
        let entry = model.fault_of(exit).is_none().then_some(&model.record.facts[exit])?;
        let Obstacle::Probe { container, probe, by } = Obstacle::of_fact(&model.record.facts, entry)? else {
            return None;
        };
        let spec = self.finder.object(key)?.pod_spec()?;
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

    /// The settings of pods that have let requests fail.
    pub(super) fn in_requests(&mut self) {
        let model = self.model;
        for service in model.traffic.iter().map(|traffic| traffic.service) {
            for (first, mechanism) in self.finder.of_requests(service, model.start..=Time::NEVER) {
                let workload = mechanism.objects[0].clone();
                self.add_mechanism(mechanism, first, &[&workload, service]);
            }
        }
    }
}

fn is_about(entry: &Entry, key: &Key) -> bool {
    matches!(&entry.fact.subject, Subject::Object(subject) if subject == key)
}
