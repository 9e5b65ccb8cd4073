//! The size of one kind of harm to one subject, and its separate periods.

use clustersim_base::{Duration, Order, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_simulator::engine::record::advice::Amount;

use super::hold_ups::HoldUp;
use crate::members::Margin;
use crate::metrics::{HarmKind, Unit};
use crate::model::Model;
use crate::origin::Origin;

#[derive(Clone, Debug, Default)]
pub struct Measure {
    pub amount: Amount,
    pub is_harm: bool,
    /// How many pod-seconds, requests or Jobs were asked for. A run that asks for fewer has not
    /// reduced the harm by them.
    pub due: f64,
    /// Whether it is not over at the end.
    pub lasts: bool,
    /// Users hardly notice it, as a roll-out within its budget.
    pub is_dip: bool,
    /// Another harm of the run says the same, as the outage of a workload does for its Service.
    pub is_implied: bool,
    /// It is harm only because a Service has kept sending requests to stopped pods.
    pub stands_for_requests: bool,
    /// The pods that are missing at the end were never there: a step has asked for them in vain.
    pub is_unmet_growth: bool,
    /// The pods that are missing at the end are created and rejected in a loop.
    pub is_rejected_for_ever: bool,
    /// The pods that are missing at the end are placeholders, or daemons of lost nodes.
    pub is_spare_at_end: bool,
    /// The Service leads to one member of a StatefulSet, and other members have kept running.
    pub is_of_one_member: bool,
    /// For missing pods: whether those that were left were enough.
    pub margin: Margin,
    pub object: Option<Key>,
    pub from: Option<Time>,
    /// When its last period ended. `None` if it has no periods.
    pub until: Option<Time>,
    /// The position of a fact whose causes are those of most of it.
    pub fact: Option<usize>,
    /// The origin of the next largest part, if that has a tenth of the first, or else a fault
    /// that has made it longer.
    pub second_origin: Option<Origin>,
    /// The position of a fact that has kept new pods from serving.
    pub obstacle: Option<usize>,
    pub hold_up: Option<HoldUp>,
    /// For a Docker host: the note that stands for `fact`.
    pub note: Option<usize>,
    /// The missing and the wanted pods: at the end if it lasts, or else at the worst time.
    pub pods: Option<(u64, u64)>,
    pub has_never_served: bool,
    /// For a failed step: its number in the plan, if the record has it.
    pub step: Option<u32>,
    /// So few requests have failed that a user would hardly meet one.
    pub is_stray: bool,
    /// For requests: the time in which at least one in twenty failed.
    pub outage: Duration,
    /// For requests: the share that failed in the last minute.
    pub share_at_end: Option<f64>,
    /// Its parts, between which all was well. Empty if it is only counted.
    pub periods: Vec<Measure>,
    /// If it is counted: when each case happened, and to which object. A Job that is only late
    /// has the time [`Time::NEVER`].
    pub cases: Vec<(Time, Key)>,
}

impl Measure {
    /// Whether it counts for a verdict.
    pub fn is_felt(&self) -> bool {
        self.is_harm && !self.is_dip
    }

    pub(super) fn make_dip(&mut self) {
        self.is_dip = true;
        self.periods.iter_mut().for_each(Measure::make_dip);
    }

    /// Keeps the first fact that shows the harm.
    pub(super) fn shown_by(&mut self, model: &Model, fact: Option<usize>) -> &mut Measure {
        self.fact = self.fact.or(fact);
        self.from = self.from.or(fact.map(|fact| model.record.facts[fact].at));
        self
    }

    /// Finds the origins of the largest parts. Each part has a fact and an amount.
    pub(super) fn blame(&mut self, model: &Model, parts: &[(usize, u128)]) {
        let mut sums: SortedMap<Origin, (u128, usize)> = SortedMap::new();
        for (fact, amount) in parts {
            sums.entry(model.origin(*fact)).or_insert((0, *fact)).0 += amount;
        }
        let mut ranked = Vec::from_iter(sums);
        ranked.order_by_key(|(_, (amount, _))| std::cmp::Reverse(*amount));
        let Some(&(_, (most, fact))) = ranked.first() else { return };
        self.fact = Some(fact);
        let second = ranked.iter().skip(1).find(|(origin, _)| *origin != Origin::Unknown);
        self.second_origin = second.filter(|(_, (amount, _))| 10 * amount >= most).map(|(origin, _)| *origin);
    }

    /// Its periods with one origin each. Harm with one origin, or without periods, stays whole.
    pub(super) fn into_episodes(self, model: &Model) -> Vec<Measure> {
        let mut groups: SortedMap<(Origin, Option<usize>), Vec<&Measure>> = SortedMap::new();
        for period in self.periods.iter().filter(|period| period.is_harm) {
            // Each change of the load is an origin, but they are all the same news.
            let origin = match period.origin(model) {
                Origin::Load(_) => Origin::Load(0),
                other => other,
            };
            groups.entry((origin, period.act(model))).or_default().push(period);
        }
        let is_whole = groups.len() == 1 && self.periods.iter().all(|period| period.is_harm);
        let episodes = Vec::from_iter(groups.values().filter(|_| !is_whole).map(|periods| self.joined(periods)));
        // Periods that are each too small may still be harm together.
        let is_told = episodes.iter().any(|episode| self.is_dip || !episode.is_dip);
        if is_told { episodes } else { vec![self] }
    }

    /// The sum of some of its periods. The one that lasts, or else the largest, stands for all.
    fn joined(&self, periods: &[&Measure]) -> Measure {
        let weight = |period: &&&Measure| (period.lasts, !period.is_dip, (period.amount.value * 1e3) as u64);
        let telling = *periods.iter().max_by_key(weight).expect("a group has a period");
        let seconds: Option<f64> = periods.iter().map(|period| period.amount.seconds).sum();
        Measure {
            amount: Amount { value: periods.iter().map(|period| period.amount.value).sum(), seconds },
            is_dip: periods.iter().all(|period| period.is_dip),
            is_stray: periods.iter().all(|period| period.is_stray),
            outage: periods.iter().map(|period| period.outage).max().unwrap_or_default(),
            object: self.object.clone(),
            from: periods[0].from,
            until: periods[periods.len() - 1].until,
            periods: periods.iter().map(|period| (*period).clone()).collect(),
            ..telling.clone()
        }
    }

    /// For a Docker host: the note of the command or fault that has caused it.
    fn act(&self, model: &Model) -> Option<usize> {
        super::docker::act_behind(&model.record.docker.as_ref()?.record.story, self.note?)
    }

    pub fn origin(&self, model: &Model) -> Origin {
        self.fact.map_or(Origin::Unknown, |fact| model.origin(fact))
    }

    /// Whether both last until the end, and this one is as bad there as the `other`.
    pub fn ends_as_badly_as(&self, other: &Measure) -> bool {
        let at_end = |measure: &Measure| {
            let of_pods = measure.pods.map(|(missing, wanted)| missing as f64 / wanted.max(1) as f64);
            measure.share_at_end.or(of_pods).filter(|_| measure.lasts)
        };
        at_end(self).zip(at_end(other)).is_some_and(|(own, other)| own >= 0.75 * other)
    }

    pub(super) fn seconds(&self, kind: HarmKind) -> Option<f64> {
        self.amount.seconds.or((kind.row().unit == Unit::Seconds).then_some(self.amount.value))
    }

    /// The longest time for which users have had this harm without a break.
    pub fn longest_outage(&self, kind: HarmKind) -> Duration {
        if kind == HarmKind::FailedRequests {
            return self.outage;
        }
        Duration::from_secs(self.longest_period().or(self.seconds(kind)).unwrap_or(0.0) as u64)
    }

    /// The seconds of its longest period, if it has several.
    pub fn longest_period(&self) -> Option<f64> {
        let lengths = self.periods.iter().map(|period| period.amount.seconds.unwrap_or(period.amount.value));
        (self.periods.len() > 1).then(|| lengths.fold(0.0, f64::max))
    }

    /// The sum of the periods that touch this time.
    pub(crate) fn amount_within(&self, from: Time, until: Time) -> Amount {
        if self.periods.is_empty() {
            return self.amount;
        }
        let touches = |period: &&Measure| period.from <= Some(until) && period.until >= Some(from);
        let periods = || self.periods.iter().filter(touches);
        let seconds = periods().map(|period| period.amount.seconds.unwrap_or(0.0)).fold(0.0, |sum, it| sum + it);
        let value = periods().fold(0.0, |sum, period| sum + period.amount.value);
        Amount { value, seconds: self.amount.seconds.map(|_| seconds) }
    }

    /// Adds a time of harm whose amount is its length.
    pub(super) fn add_period(&mut self, from: Time, until: Time, fact: Option<usize>) -> &mut Measure {
        let amount = Amount { value: until.since(from).as_secs_f64(), seconds: None };
        self.until = Some(until);
        let (from, until) = (Some(from), Some(until));
        self.periods.push(Measure { amount, is_harm: true, from, until, fact, ..Measure::default() });
        self.periods.last_mut().expect("it was just added")
    }
}
