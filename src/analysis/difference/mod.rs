//! The difference of two analyses: the harms of a run that another run lacks, or has clearly less
//! of. Nothing is measured here, so each kind of harm that a run can have is compared.

mod course;

use clustersim_base::{Set, Time};
use clustersim_objects::Key;
pub use course::Course;

use crate::harms::{Class, Measure, RequestSeconds, Requests};
use crate::levels::{Dip, Floor, Gauge};
use crate::metrics::HarmKind;

/// A harm or a dip that a change has brought, or has made worse.
#[derive(Clone, Copy)]
pub struct Worsening<'c> {
    pub kind: HarmKind,
    pub subject: &'c str,
    pub object: Option<&'c Key>,
    pub measure: &'c Measure,
    pub extent: Extent,
}

/// In which way a harm is worse.
#[derive(Clone, Copy, Debug)]
pub enum Extent {
    /// The object has lost pods, and has had too few.
    Dip(Dip),
    /// It ends with too few pods, whether or not it ever had them.
    AtEnd,
    /// The additional failures of its worst minute.
    Minute(Requests),
    /// There is more of it.
    Amount,
}

/// Whether an amount of trouble is clearly greater with the change. Trouble that both runs have
/// differs a little by chance.
pub fn is_worse(with: u64, without: u64) -> bool {
    with > without + without / 4
}

/// The gauge of an object shows the harms of this class below that floor.
pub fn floor_of(class: Class) -> Option<Floor> {
    match class {
        Class::MissingReplicas => Some(Floor::Wanted),
        Class::NoReadyPod => Some(Floor::One),
        Class::NoEndpoint | Class::BelowBudget | Class::BelowStrategy => Some(Floor::Needed),
        Class::ControlPlane | Class::Blocked | Class::SystemComponent | Class::FailedEntry | Class::LostPod => None,
        Class::CutCall | Class::FailedRequests | Class::OtherHarm | Class::Latent | Class::Unknown | Class::Dip => None,
    }
}

/// A wait in a queue is no harm by itself, and hardly depends on chance. So a quarter more counts.
fn waits_longer(measure: &Measure, anyway: Option<&Measure>) -> bool {
    let usual = anyway.map_or(0.0, |anyway| anyway.amount.value);
    measure.amount.value > 1.25 * usual + crate::availability::SLOW.as_secs_f64()
}

impl Course {
    /// What is worse than in the `other` course of the same time. `max_failed` is the share of a
    /// minute's requests that may fail.
    pub fn worse_than<'c>(&'c self, other: &Course, max_failed: f64) -> Vec<Worsening<'c>> {
        let mut found = Vec::new();
        for (place @ (kind, subject), measure) in &self.harms {
            let whole =
                Worsening { kind: *kind, subject, object: measure.object.as_ref(), measure, extent: Extent::Amount };
            let anyway = other.harms.get(place);
            if *kind == HarmKind::QueuedSeconds {
                found.extend(waits_longer(measure, anyway).then_some(whole));
            } else if !measure.is_harm {
                continue;
            } else if let Some((key, floor)) = whole.object.zip(floor_of(kind.class())) {
                let Some(gauge) = self.gauges.get(key) else { continue };
                let usual = other.gauges.get(key);
                if (floor == Floor::Wanted || measure.has_never_served) && ends_worse(gauge, usual) {
                    found.push(Worsening { extent: Extent::AtEnd, ..whole });
                }
                found.extend(
                    new_dip(gauge, usual, self.end, floor).map(|it| Worsening { extent: Extent::Dip(it), ..whole }),
                );
                if *kind == HarmKind::MissingPodSeconds && self.has_more(*kind, measure, anyway) {
                    found.push(whole);
                }
            } else if let (Some(service), HarmKind::FailedRequests) = (whole.object, kind) {
                let none = RequestSeconds::default();
                let [own, usual] = [self, other].map(|it| it.requests.get(service).unwrap_or(&none));
                if is_worse(own.total().failed, usual.total().failed) {
                    found.push(Worsening { extent: Extent::Minute(own.worst_minute(usual, max_failed)), ..whole });
                }
            } else if subject.is_empty() && !measure.cases.is_empty() {
                // Pods without a controller share one harm, but each is a loss of its own.
                let known: Set<&Key> = anyway.iter().flat_map(|it| &it.cases).map(|(_, pod)| pod).collect();
                let new = measure.cases.iter().filter(|(_, pod)| !known.contains(pod));
                found.extend(new.map(|(_, pod)| Worsening { object: Some(pod), ..whole }));
            } else if self.has_more(*kind, measure, anyway) {
                found.push(whole);
            }
        }
        found
    }

    /// Counts and times of trouble that both runs have vary more than their levels. So such a harm
    /// must double, or newly last until the end.
    fn has_more(&self, kind: HarmKind, measure: &Measure, anyway: Option<&Measure>) -> bool {
        let own = self.felt_amount(measure);
        let usual = anyway.map_or(0.0, |anyway| self.felt_amount(anyway));
        let newly_lasts = measure.lasts && !anyway.is_some_and(|anyway| anyway.lasts);
        let has_happened = |measure: &Measure| measure.cases.iter().any(|(at, _)| *at != Time::NEVER);
        let is_new = usual == 0.0 || (has_happened(measure) && !anyway.is_some_and(has_happened));
        own > 0.0 && (is_new || newly_lasts || own > 2.0 * usual + kind.weighing().least)
    }

    /// The part of a harm that is no dip, and has begun within this course.
    fn felt_amount(&self, measure: &Measure) -> f64 {
        if measure.is_dip {
            0.0
        } else if !measure.cases.is_empty() {
            measure.cases.len() as f64
        } else if !measure.periods.is_empty() {
            let counts = |period: &&Measure| period.from >= Some(self.begin) && !period.is_dip;
            measure.periods.iter().filter(counts).map(|period| period.amount.value).sum()
        } else if measure.from.is_none_or(|from| from >= self.begin) {
            measure.amount.value
        } else {
            0.0
        }
    }
}

fn ends_worse(gauge: &Gauge, usual: Option<&Gauge>) -> bool {
    let last = gauge.last();
    let usual = usual.map(Gauge::last).unwrap_or_default();
    last.missing() > usual.missing() || (last.missing() > 0 && last.ready < usual.ready)
}

/// The dip of an object, unless it has much the same in the other run.
fn new_dip(gauge: &Gauge, usual: Option<&Gauge>, end: Time, floor: Floor) -> Option<Dip> {
    let dip = gauge.dip(end, floor)?;
    let is_new = usual.and_then(|usual| usual.dip(end, floor)).is_none_or(|anyway| {
        dip.lowest.ready < anyway.lowest.ready || is_worse(dip.lasts.as_millis(), anyway.lasts.as_millis())
    });
    is_new.then_some(dip)
}

#[cfg(test)]
mod tests {
    use clustersim_base::SortedSet;
    use clustersim_objects::Kind;

    use super::*;

    fn web() -> Key {
        Key::new(Kind::Deployment, "default", "web")
    }

    fn with_restarts(seconds: &[u64]) -> Course {
        let cases = Vec::from_iter(seconds.iter().map(|at| (Time::from_secs(*at), web())));
        let measure = Measure { is_harm: !cases.is_empty(), object: Some(web()), cases, ..Measure::default() };
        let mut course = Course { end: Time::from_secs(600), ..Course::default() };
        course.harms.insert((HarmKind::Restarts, "default/web".to_owned()), measure);
        course
    }

    #[test]
    fn a_counted_harm_is_worse_if_it_is_new_or_beyond_chance() {
        for (with, without, expected) in [(1, 0, 1), (0, 1, 0), (4, 3, 0), (8, 3, 1)] {
            let [own, other] = [with, without].map(|count| with_restarts(&vec![10; count]));
            assert_eq!(own.worse_than(&other, 0.0).len(), expected, "{with} against {without}");
        }
    }

    #[test]
    fn later_trouble_of_a_longer_run_excuses_nothing_and_forgotten_trouble_is_no_harm() {
        let mut own = with_restarts(&[50]);
        let other = with_restarts(&[400]).until(Time::from_secs(100));
        assert_eq!(own.worse_than(&other, 0.0).len(), 1);
        own.forget(&SortedSet::from([web()]), Time::from_secs(40));
        assert!(own.worse_than(&other, 0.0).is_empty());
    }
}
