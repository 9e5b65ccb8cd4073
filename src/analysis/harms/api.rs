//! Measures the overloads of the API, and the times in which a workload had lost its leader to one.

use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::load::Shortage;

use super::measures::{BRIEF, Measures};
use super::pod_facts::PodFacts;
use crate::metrics::HarmKind::{ApiServerKills, LeaderlessSeconds, SlowApiSeconds};
use crate::model::Model;
use crate::overloads;

fn is_loss(what: &What) -> bool {
    matches!(what, What::Hindered { by: Hindrance::LostLease { .. }, .. })
}

/// The workloads of which a pod has held a Lease.
pub(crate) fn electing_workloads<'r>(model: &Model<'r>) -> SortedSet<&'r Key> {
    let mut leaders = SortedSet::new();
    for entry in model.record.notable_entries() {
        if let Subject::Object(pod) = &entry.fact.subject
            && (entry.fact.what == What::Leading || is_loss(&entry.fact.what))
        {
            leaders.insert(pod);
        }
    }
    let pods = model.pods.iter().filter(|pod| leaders.contains(&pod.key));
    pods.map(|pod| pod.workload.map_or(pod.key, |workload| model.workloads[workload].key)).collect()
}

impl Measures {
    pub(super) fn api<'m>(&mut self, model: &'m Model, facts: &PodFacts<'m>) {
        // Overloads of several servers at once are one period.
        let mut periods: Vec<(Time, Time, usize)> = Vec::new();
        let since = self.scope.since;
        for overload in overloads::all(model.record).iter().filter(|it| it.until > since) {
            let from = overload.from.max(since);
            match periods.last_mut() {
                Some((_, until, _)) if from <= *until + BRIEF => *until = overload.until.max(*until),
                _ => periods.push((from, overload.until, overload.fact)),
            }
            if matches!(overload.strain.lack, Shortage::Memory { .. }) {
                self.count(ApiServerKills, "", 1.0).shown_by(model, Some(overload.fact));
            }
        }
        for (from, until, fact) in periods {
            let (lasts, until) = (until > model.end, until.min(model.end));
            let measure = self.count(SlowApiSeconds, "", until.since(from).as_secs_f64()).shown_by(model, Some(fact));
            let period = measure.add_period(from, until, Some(fact));
            (period.lasts, period.is_dip) = (lasts, !lasts && until.since(from) < BRIEF);
            (measure.lasts, measure.is_dip) = (lasts, measure.periods.iter().all(|period| period.is_dip));
        }
        self.lost_leases(model, facts);
    }

    fn lost_leases<'m>(&mut self, model: &'m Model, facts: &PodFacts<'m>) {
        // For each workload without a leader: since when, and the fact.
        let mut open: SortedMap<&Key, (Time, usize)> = SortedMap::new();
        let mut leaders: SortedMap<&Key, &Key> = SortedMap::new();
        let mut gaps = Vec::new();
        for (position, entry) in model.record.notable_facts() {
            let Subject::Object(pod) = &entry.fact.subject else { continue };
            if is_loss(&entry.fact.what) {
                // A leader that was frozen notices its loss after another pod has taken over.
                if leaders.get(facts.owner(pod)).is_none_or(|leader| *leader == pod) {
                    open.entry(facts.owner(pod)).or_insert((entry.at, position));
                }
            } else if entry.fact.what == What::Leading {
                leaders.insert(facts.owner(pod), pod);
                gaps.extend(open.remove(facts.owner(pod)).map(|gap| (facts.owner(pod), gap, entry.at)));
            }
        }
        gaps.extend(open.into_iter().map(|(workload, gap)| (workload, gap, Time::NEVER)));
        let since = self.scope.since;
        for (workload, (from, fact), until) in gaps.into_iter().filter(|(.., until)| *until > since) {
            let (lasts, from, until) = (until > model.end, from.max(since), until.min(model.end));
            let measure = self.count_of(LeaderlessSeconds, workload, until.since(from).as_secs_f64());
            measure.shown_by(model, Some(fact)).lasts = lasts;
            measure.add_period(from, until, Some(fact)).lasts = lasts;
        }
    }
}
