//! Finds the changes that miss their own goal, and what the others have achieved.

use clustersim_base::words::count;
use clustersim_objects::{Key, Kind, PodDisruptionBudget};
use clustersim_report::model::path_name;
use clustersim_report::text::listed;
use clustersim_simulator::engine::obstacle::Refusal;
use clustersim_simulator::engine::plan::{Action, Drain};
use clustersim_simulator::engine::record::steps;
use clustersim_simulator::engine::remedy::Remedy;

use super::causes::Explanation;
use crate::answer::{Class, Finding};
use crate::change::experiment::targets;
use crate::run::state;
use crate::{Comparison, span};

impl Comparison<'_> {
    pub(crate) fn blocked(&self) -> Vec<Finding> {
        let mut found = Vec::new();
        for (step, result) in &self.with.steps {
            let step = &self.experiment.plan.steps[*step as usize];
            match result {
                None => found.push(self.unfinished(&step.description, &step.action)),
                Some(Err(error)) => found.push(refused(&step.description, error)),
                Some(Ok(())) => found.extend(self.undone(&step.action)),
            }
        }
        found.extend(self.with.goals.iter().filter_map(|workload| self.missed(workload)));
        let is_unsure = !found.is_empty() && found.iter().all(|finding| finding.class == Class::Unknown);
        let may_finish = found.iter().any(|finding| finding.remedy == Some(Remedy::MoreTime)) || found.is_empty();
        for change in &self.with.skipped {
            let why = Explanation { is_unsure, ..Explanation::new("the change before it has not finished") };
            let why = if self.with.is_steady || !may_finish { why } else { why.instead(Remedy::MoreTime) };
            found.push(Finding::new(Class::Blocked, change, format!("\"{change}\" does not begin"), why));
        }
        found
    }

    fn unfinished(&self, description: &str, action: &Action) -> Finding {
        let limit = span(self.experiment.question.limit);
        let (summary, drain) = if let Action::Drain(drain) = action {
            let node =
                if description.ends_with(drain.node.as_str()) { String::new() } else { format!(" of {}", drain.node) };
            (format!("the drain{node} does not finish within {limit}"), Some(drain))
        } else if let Action::ReplaceNodes(replacement) = action {
            let (left, all) = (steps::pairs_left(replacement, self.end), replacement.pairs.len());
            let drain = left.first().filter(|(_, has_begun)| *has_begun).map(|(pair, _)| &pair.drain);
            let stuck = drain.map(|drain| format!(": the drain of {} does not finish", drain.node)).unwrap_or_default();
            (format!("{} of {} replaced within {limit}{stuck}", all - left.len(), count(all, "node")), drain)
        } else {
            (format!("\"{description}\" does not finish within {limit}"), None)
        };
        let mut why = drain
            .and_then(|drain| self.held_by_budgets(drain).or_else(|| self.held_by_terminating_pod(drain)))
            .unwrap_or_else(|| Explanation::new(steps::waiting_for(action, self.end)));
        let provisions =
            matches!(action, Action::ReplaceNodes(_)) && drain.is_none() && self.with.lost_nodes.is_empty();
        if why.instead.is_none() && !why.is_lasting && (!self.with.is_steady || provisions) {
            why = why.instead(Remedy::MoreTime);
        }
        Finding::new(Class::Blocked, description, summary, why)
    }

    fn held_by_terminating_pod(&self, drain: &Drain) -> Option<Explanation> {
        state::all(self.end, Kind::Pod)
            .filter_map(|(_, object)| object.as_pod())
            .filter(|pod| pod.node.as_ref() == Some(&drain.node) && drain.deletes(pod))
            .find_map(|pod| self.why_terminating(pod))
    }

    fn held_by_budgets(&self, drain: &Drain) -> Option<Explanation> {
        let (held, _) = steps::pods_left(drain, self.end);
        held.iter().map(|(key, (budget, pods))| self.held_by(key, budget, pods.len())).reduce(|all, next| Explanation {
            cause: format!("{}; {}", all.cause, next.cause),
            instead: all.instead.or(next.instead),
            is_unsure: all.is_unsure && next.is_unsure,
            is_lasting: all.is_lasting || next.is_lasting,
        })
    }

    fn held_by(&self, key: &Key, budget: &PodDisruptionBudget, pods: usize) -> Explanation {
        let (status, workloads) = (&budget.status, self.behind(key));
        let (name, pods) = (path_name(key), if pods == 1 { "pod" } else { "pods" });
        let needs = format!("budget {name} needs {} of {} replicas", status.desired_healthy, status.expected_pods);
        if status.desired_healthy < status.expected_pods {
            let why = workloads.iter().find_map(|workload| self.why_missing(workload)).unwrap_or_default();
            let (healthy, colon) = (status.current_healthy, if why.cause.is_empty() { "" } else { ": " });
            let cause = format!("{needs} and has {healthy}, so its {pods} can't be evicted{colon}{}", why.cause);
            return Explanation { cause, ..why };
        }
        let why = Explanation::new(format!("{needs}, so its {pods} can't be evicted"));
        let more = status.desired_healthy + 1;
        let helps =
            budget.spec.min_available.as_ref().and_then(|least| least.of(more, true)).is_some_and(|it| it < more);
        match workloads[..] {
            [workload] if helps && workload.kind().is_scalable() => {
                why.instead(Remedy::Scale { workload: workload.clone(), n: more })
            }
            _ => why.instead(Remedy::RelaxBudget { budget: key.clone() }),
        }
    }

    /// A new size that an autoscaler or an owner has changed again.
    fn undone(&self, action: &Action) -> Option<Finding> {
        let Action::Scale { key, replicas } = action else { return None };
        self.with.actions().rfind(|other| targets(other).contains(key)).filter(|last| *last == action)?;
        let object = state::get(self.end, key).filter(|object| object.pods() != *replicas)?;
        let owner = || object.meta().controller()?.key(key.namespace());
        let by = state::autoscaler(self.end, key).cloned().or_else(owner)?;
        let why = Explanation::new(format!("{by} sets it to {}", object.pods())).instead(format!("change {by}"));
        Some(Finding::new(Class::Blocked, key, format!("{} does not stay at {replicas} replicas", path_name(key)), why))
    }

    /// A workload that a change has written, and that has not got its pods.
    fn missed(&self, key: &Key) -> Option<Finding> {
        let (object, tally, name) = (state::get(self.end, key)?, self.end.tally(key), path_name(key));
        let is_updated = self.with.old(key).is_some_and(|old| !state::same_template(old, object));
        let summary = match object.rollout().filter(|_| is_updated) {
            Some(rollout) => format!("the roll-out of {name} does not finish ({})", rollout.progress),
            None if key.kind() == Kind::Pod || key.kind().is_finite() => format!("{key} does not run"),
            None if tally.wanted.saturating_sub(tally.available) <= self.missing_anyway(key) => return None,
            None => format!("{name} gets {} of {} pods", tally.available, tally.wanted),
        };
        let terminating = || self.end.pods(key).find_map(|pod| self.why_terminating(pod));
        let mut why = match object.as_deployment().is_some_and(|it| it.spec.paused) && is_updated {
            true => Explanation::new("the Deployment is paused").instead("kubectl rollout resume"),
            false => self.why_missing(key).or_else(terminating).unwrap_or_default(),
        };
        if why.instead.is_none() && !self.with.is_steady && !why.is_lasting && !self.has_given_up(key) {
            why = why.instead(Remedy::MoreTime);
        }
        Some(Finding::new(Class::Blocked, key, summary, why))
    }

    /// What the changes have done, in a few words each.
    pub(crate) fn effects(&self) -> Vec<String> {
        let (mut effects, mut drained) = (self.effects_on_nodes(), Vec::new());
        for (step, _) in self.with.steps.iter().filter(|(_, result)| **result == Some(Ok(()))) {
            let action = self.experiment.action(*step);
            if let Action::Drain(drain) = action {
                drained.push(drain.node.to_string());
            } else if let Action::ReplaceNodes(replacement) = action {
                effects.push(format!("{} replaced", count(replacement.pairs.len(), "node")));
            }
        }
        if !drained.is_empty() {
            effects.push(format!("the drain of {} finishes", listed(drained.into_iter())));
        }
        for key in self.with.written.iter().filter(|key| !self.with.touched.contains_key(*key)) {
            effects.push(match (self.with.old(key), state::get(self.end, key)) {
                (_, None) => format!("{key} deleted"),
                (None, _) => format!("{key} created"),
                _ => format!("{key} changed"),
            });
        }
        for (key, touched) in &self.with.touched {
            let replaced = touched.created.min(touched.ended.len());
            let unbound = self.end.pods(key).filter(|pod| pod.node.is_none() && pod.is_active()).count().min(replaced);
            let counts = [
                (replaced - unbound, "replaced"),
                (unbound, "with a Pending successor"),
                (touched.created - replaced, "added"),
                (touched.ended.len() - replaced, "ended"),
            ];
            let counts = counts.iter().filter(|(pods, _)| *pods > 0);
            let mut parts: Vec<String> = counts.map(|(pods, what)| format!("{} {what}", count(*pods, "pod"))).collect();
            if let Some(gauge) = self.with.measured.gauges.get(key) {
                let (last, least) =
                    (gauge.last(), gauge.levels.iter().map(|(_, level)| level.ready).min().unwrap_or(0));
                parts.extend((least > 0 && replaced > 0).then(|| format!("at least {least} always ready")));
                parts.extend((last.wanted > 0).then(|| format!("{} of {} ready at the end", last.ready, last.wanted)));
            }
            effects.push(format!("{}: {}", path_name(key), parts.join(", ")));
        }
        if self.with.touched.is_empty() {
            let is_idle = effects.is_empty() && self.with.lost_nodes.is_empty();
            let is_idle = is_idle && self.with.actions().all(|action| !targets(action).is_empty());
            effects.push(format!("{}no pod is replaced", if is_idle { "nothing changes, " } else { "" }));
        }
        effects
    }
}

/// A command that has failed.
fn refused(description: &str, error: &str) -> Finding {
    let error = steps::reason_in(error, description);
    let why = match (Drain::needs_force(error), Refusal::parse(error)) {
        (Some(pods), _) => {
            Explanation::new(format!("no controller would create {pods} again")).instead(Remedy::DrainForce)
        }
        (None, Some(refusal)) => Explanation::new(refusal.cause()).instead(refusal.remedy()),
        (None, None) => Explanation::new(error),
    };
    Finding::new(Class::Blocked, description, format!("\"{description}\" is refused"), why)
}
