//! The part of an analysis that a comparison needs. It outlives its record.

use clustersim_base::{SortedMap, SortedSet, Time};
use clustersim_objects::Key;

use crate::Analysis;
use crate::harms::{Measure, Measures, RequestSeconds, Scope};
use crate::levels::Gauge;
use crate::members::Margin;
use crate::metrics::HarmKind;
use crate::model::path_name;

/// The levels, the requests and the harms of a run from a time on.
#[derive(Clone, Debug, Default)]
pub struct Course {
    pub begin: Time,
    pub end: Time,
    pub gauges: SortedMap<Key, Gauge>,
    /// The requests to each Service, in each second.
    pub requests: SortedMap<Key, RequestSeconds>,
    /// The harms, the dips, and the trouble that is too brief for either.
    pub(super) harms: SortedMap<(HarmKind, String), Measure>,
}

impl Course {
    /// A course in which nothing has happened yet.
    pub fn starting(begin: Time) -> Course {
        Course { begin, ..Course::default() }
    }

    pub fn new(analysis: &Analysis, begin: Time) -> Course {
        let model = &analysis.model;
        let mut course = Course { begin, end: model.end, ..Course::default() };
        let levels = model.levels().all.iter().filter(|(_, traced)| !traced.gauge.levels.is_empty());
        course.gauges = levels.map(|(key, traced)| (key.clone(), traced.gauge.since(begin))).collect();
        for traffic in &model.traffic {
            let seconds = RequestSeconds::new(&traffic.buckets, begin);
            if seconds.seconds() > 0 {
                course.requests.insert(traffic.service.clone(), seconds);
            }
        }
        let measures = Measures::within(analysis, Scope { since: begin, is_live: false }, None);
        for (place, mut measure) in measures.all {
            let is_wait = place.0 == HarmKind::QueuedSeconds;
            if !measure.is_harm && measure.periods.is_empty() && !is_wait {
                continue;
            }
            if keep_cases(&mut measure, &|at, _| at >= begin) {
                course.harms.insert(place, measure);
            }
        }
        course
    }

    pub fn has_harm(&self, kind: HarmKind, object: &Key) -> bool {
        self.harms.get(&(kind, path_name(object))).is_some_and(Measure::is_felt)
    }

    /// What the rule for missing members says about a workload.
    pub fn margin(&self, workload: &Key) -> Margin {
        self.harms.get(&(HarmKind::MissingPodSeconds, path_name(workload))).map(|it| it.margin).unwrap_or_default()
    }

    /// Whether a Service has lost the single member that it leads to, while others kept running.
    pub fn has_lost_one_member(&self, service: &Key) -> bool {
        let outage = self.harms.get(&(HarmKind::SecondsWithoutEndpoints, path_name(service)));
        outage.is_some_and(|outage| outage.is_of_one_member)
    }

    /// The course of a cluster that stays as it was at the beginning of this one.
    pub fn at_rest(&self) -> Course {
        let existing = self.gauges.iter().filter(|(_, gauge)| gauge.levels[0].0 == self.begin);
        let gauges = existing.map(|(key, gauge)| (key.clone(), Gauge { levels: vec![gauge.levels[0]] })).collect();
        Course { begin: self.begin, end: self.end, gauges, ..Course::default() }
    }

    /// The course of the same run, if it had ended earlier.
    pub fn until(&self, end: Time) -> Course {
        let mut requests = self.requests.clone();
        for all in requests.values_mut() {
            all.truncate(end.since(self.begin).as_secs());
        }
        let mut harms = self.harms.clone();
        harms.retain(|_, measure| {
            // What is unfinished at the later end may have been so at the earlier one.
            keep_cases(measure, &|at, _| at <= end || at == Time::NEVER) && keep_periods(measure, end)
        });
        Course {
            begin: self.begin,
            end,
            gauges: self.gauges.iter().filter_map(|(key, gauge)| Some((key.clone(), gauge.until(end)?))).collect(),
            requests,
            harms,
        }
    }

    /// Forgets what has happened to some objects after a time.
    pub fn forget(&mut self, objects: &SortedSet<Key>, after: Time) {
        for key in objects {
            if let Some(gauge) = self.gauges.get_mut(key) {
                gauge.level_out(after);
            }
            if let Some(requests) = self.requests.get_mut(key) {
                requests.forget_failures(after.since(self.begin).as_secs());
            }
        }
        self.harms.retain(|_, measure| {
            if measure.cases.is_empty() && measure.object.as_ref().is_some_and(|key| objects.contains(key)) {
                keep_periods(measure, after)
            } else {
                keep_cases(measure, &|at, key| at <= after || !objects.contains(key))
            }
        });
    }
}

/// Keeps some cases of a counted harm. Returns false if that leaves nothing of it.
fn keep_cases(measure: &mut Measure, is_kept: &dyn Fn(Time, &Key) -> bool) -> bool {
    let is_counted = !measure.cases.is_empty();
    measure.cases.retain(|(at, key)| is_kept(*at, key));
    !is_counted || !measure.cases.is_empty()
}

/// Keeps the periods that have begun by a time. Returns false if the harm begins only later.
fn keep_periods(measure: &mut Measure, until: Time) -> bool {
    measure.periods.retain(|period| period.from <= Some(until));
    measure.from <= Some(until)
}
