//! Measures the causes of harms, by repeating the run without some of its faults and steps.
//!
//! A suspect is *needed* if at least half of a harm is gone without it. Any change of a run also
//! moves pods and requests a little, which may remove a harm by chance. So a needed suspect counts
//! only if the record speaks against it too, or if other seeds show the same.
//!
//! This file decides which runs are made, and what they show. The caller simulates them. The choice
//! depends only on earlier results, so neither threads nor a clock change it.

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use clustersim_simulator::engine::record::advice::Amount;
use clustersim_simulator::engine::record::attribution::{Attribution, Contribution, Suspect};

use super::evidence::{is_soft, near, origin_of, suspects};
use crate::Analysis;
use crate::harms::{Damage, Harm, Measure, Measures};
use crate::metrics::HarmKind;
use crate::model::{Model, spans_days};
use crate::origin::Origin;

/// The most harms that get an attribution.
const MOST_HARMS: usize = 100;
/// Only so many harms, which reports show, get further runs of their own.
const SHOWN: usize = 4;
/// The most suspects that are tried for one harm.
const MOST_SUSPECTS: usize = 8;
/// So many other seeds must confirm a suspect. Those without the harm don't count.
const CONFIRMATIONS: usize = 4;
const MOST_SEEDS: u64 = 6;
/// A restart or two may vanish by chance in several seeds in a row. So a suspect that the record
/// does not name must account for this many in the other seeds together.
const TELLING_COUNT: f64 = 12.0;
/// Causes are joint if no more than this share of the harm remains without any one of them.
const REMNANT: f64 = 0.2;
/// The harm in a repetition is the same one if it comes at most this much earlier or later.
const SLACK: Duration = Duration::from_secs(10);

/// A repetition of the run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Twin {
    pub without: Vec<Suspect>,
    /// What is added to the seed.
    pub seed_offset: u64,
}

/// Simulates twins, and measures each against the yardsticks of the original. `None` for one that
/// has failed.
pub type Simulate<'s> = dyn Fn(&[Twin], &Measures) -> Vec<Option<Measures>> + 's;

struct Inquiry<'i> {
    model: &'i Model<'i>,
    original: Measures,
    twins: SortedMap<Twin, Option<Measures>>,
    runs_left: usize,
    simulate: &'i Simulate<'i>,
    /// The faults and steps to which the chain of some harm leads.
    accused: SortedSet<Origin>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Finding {
    Confirmed,
    Refuted,
    /// The budget or the seeds did not suffice.
    Open,
}

/// The causes of the harms of a run, as far as `most_runs` repetitions show them.
pub fn attribute<'i>(analysis: &'i Analysis<'i>, most_runs: usize, simulate: &'i Simulate<'i>) -> Vec<Attribution> {
    let model = &analysis.model;
    let (harms, suspects) = (&analysis.answer().harms, suspects(model));
    let is_long = spans_days(model.record);
    let is_open = |harm: &&Harm| match &near(model, &suspects, harm)[..] {
        [] => false,
        // A new object, such as a route, may do harm without changing any pod.
        [(at, only @ Origin::Step(_), _)] => harm.origin != *only && harm.measure.from.is_some_and(|from| *at <= from),
        [_] => false,
        // Among the many faults of a long run, no single one halves a sum such as its restarts.
        several => several.len() <= MOST_SUSPECTS || !is_long,
    };
    let open = Vec::from_iter(harms.iter().take(if is_long { SHOWN } else { MOST_HARMS }).filter(is_open));
    if open.is_empty() || most_runs == 0 {
        return Vec::new();
    }
    let accused = harms.iter().map(|harm| harm.origin).collect();
    let original = Measures::new(analysis, None);
    let mut inquiry = Inquiry { model, original, twins: SortedMap::new(), runs_left: most_runs, simulate, accused };
    let mut found = Vec::new();
    for (rank, harm) in open.into_iter().enumerate() {
        if rank == SHOWN {
            inquiry.runs_left = 0;
        }
        let own = Vec::from_iter(near(model, &suspects, harm).iter().map(|(.., suspect)| *suspect));
        found.extend(inquiry.attribution(harm, &own));
    }
    found
}

impl Twin {
    fn without(suspects: &[Suspect]) -> Twin {
        Twin { without: SortedSet::from_iter(suspects.iter().copied()).into_iter().collect(), seed_offset: 0 }
    }
}

impl Inquiry<'_> {
    /// `suspects` are in order of time. `None` if the runs show nothing.
    fn attribution(&mut self, harm: &Harm, suspects: &[Suspect]) -> Option<Attribution> {
        let mut tried = Vec::from_iter(suspects.iter().rev().copied());
        tried.order_by_key(|suspect| (!self.is_origin(harm, *suspect), !self.is_named(harm, *suspect)));
        tried.truncate(MOST_SUSPECTS);
        self.run(Vec::from_iter(tried.iter().map(|suspect| Twin::without(&[*suspect]))));
        // No chain of causes leads to a slow response, so its origin is only a guess.
        let traced = tried.iter().find(|it| self.is_origin(harm, **it) && harm.kind != HarmKind::SlowSeconds);
        // The twins of other harms may lack this one by chance, so they can't clear its own origin.
        if traced.is_some_and(|origin| !self.twins.contains_key(&Twin::without(&[*origin]))) {
            return None;
        }
        let mut needed = Vec::new();
        for &suspect in &tried {
            let twin = Twin::without(&[suspect]);
            let is_traced = traced == Some(&suspect);
            if let Some(without) = self.left_in(&twin, harm).filter(|left| is_mostly_gone(harm, *left))
                && (is_traced || (self.has_subject(&twin, harm) && !self.is_worse_in(&twin, harm)))
            {
                needed.push(Contribution { suspect, without });
            }
        }
        let findings = Vec::from_iter(needed.iter().map(|cause| self.examine(harm, cause.suspect, needed.len())));
        let with = |wanted: Finding| {
            Vec::from_iter(needed.iter().zip(&findings).filter(|(_, it)| **it == wanted).map(|(cause, _)| *cause))
        };
        let (confirmed, open) = (with(Finding::Confirmed), with(Finding::Open));
        if !confirmed.is_empty() {
            return Some(self.proven(harm, confirmed));
        }
        if let Some(first) = open.first() {
            let is_proven = open.len() == 1 && self.is_origin(harm, first.suspect);
            return Some(Attribution { is_proven, ..self.proven(harm, vec![*first]) });
        }
        self.without_needed_suspect(harm, suspects, &tried)
    }

    /// Either the harm needs no suspect, or several suffice.
    fn without_needed_suspect(&mut self, harm: &Harm, all: &[Suspect], tried: &[Suspect]) -> Option<Attribution> {
        let undisturbed = Twin::without(all);
        self.run(vec![undisturbed.clone()]);
        let background = self.left_in(&undisturbed, harm)?;
        if !is_mostly_gone(harm, background) {
            return Some(self.proven(harm, Vec::new()));
        }
        for &suspect in tried {
            let alone = Twin::without(&Vec::from_iter(all.iter().copied().filter(|other| *other != suspect)));
            self.run(vec![alone.clone()]);
            let is_origin = self.is_origin(harm, suspect);
            let own = self.left_in(&alone, harm)?.value - background.value;
            if own >= harm.measure.amount.value * if is_origin { 0.25 } else { 0.5 } {
                let without = self.left_in(&Twin::without(&[suspect]), harm)?;
                // Where the other seeds have refuted a suspect, its runs differ only by chance.
                let is_proven = !is_mostly_gone(harm, without) && (is_origin || background.value == 0.0);
                return Some(Attribution { is_proven, ..self.proven(harm, vec![Contribution { suspect, without }]) });
            }
        }
        None
    }

    /// Decides about one of `needed` suspects without which the harm is mostly gone.
    fn examine(&mut self, harm: &Harm, suspect: Suspect, needed: usize) -> Finding {
        let origin = origin_of(self.model, suspect);
        let is_only_origin = needed == 1 && self.is_origin(harm, suspect);
        let is_accused = self.is_named(harm, suspect) || self.accused.contains(&origin);
        if is_only_origin || (is_accused && !is_soft(self.model, origin)) {
            return Finding::Confirmed;
        }
        let is_counted = matches!(harm.kind.weighing().damage, Damage::Containers | Damage::OomKills);
        let least_removed = if is_counted && !is_accused { TELLING_COUNT } else { 0.0 };
        let mut confirmations = 0;
        let mut removed = 0.0;
        for seed_offset in 1..=MOST_SEEDS {
            let pair = [Vec::new(), vec![suspect]].map(|without| Twin { without, seed_offset });
            self.run(pair.to_vec());
            let [Some(with), Some(without)] = pair.map(|twin| self.amount_in(&twin, harm)) else { break };
            if without.value > with.value / 2.0 {
                return Finding::Refuted;
            }
            confirmations += usize::from(with.value > 0.0);
            removed += with.value - without.value;
            if confirmations >= CONFIRMATIONS && removed >= least_removed {
                return Finding::Confirmed;
            }
        }
        Finding::Open
    }

    fn proven(&self, harm: &Harm, mut causes: Vec<Contribution>) -> Attribution {
        let is_remnant = |cause: &Contribution| cause.without.value <= REMNANT * harm.measure.amount.value;
        let is_joint = causes.len() > 1 && causes.iter().all(is_remnant);
        if is_joint {
            // The last one has turned what the cluster could bear into harm.
            causes.order_by_key(|cause| std::cmp::Reverse(self.model.began(origin_of(self.model, cause.suspect))));
        } else {
            causes.order_by(|one, other| one.without.value.total_cmp(&other.without.value));
        }
        let (kind, subject, from) = (harm.kind.name(), harm.subject.clone(), harm.measure.from);
        Attribution { kind, subject, from, causes, is_joint, is_proven: true }
    }

    fn is_origin(&self, harm: &Harm, suspect: Suspect) -> bool {
        harm.origin == origin_of(self.model, suspect)
    }

    /// Whether the record links a suspect to this harm.
    fn is_named(&self, harm: &Harm, suspect: Suspect) -> bool {
        let of_obstacle = harm.measure.obstacle.map(|fact| self.model.origin(fact));
        [Some(harm.origin), harm.measure.second_origin, of_obstacle].contains(&Some(origin_of(self.model, suspect)))
    }

    /// False if the suspect has created the workload, or is the failed step. It is needed then, but
    /// no cause.
    fn has_subject(&self, twin: &Twin, harm: &Harm) -> bool {
        let Some(Some(measures)) = self.twins.get(twin) else { return false };
        if let (HarmKind::FailedStep, [suspect]) = (harm.kind, &twin.without[..]) {
            return !harm.is_failure_of(origin_of(self.model, *suspect));
        }
        let exists = |run: &Measures| {
            [HarmKind::WantedPods, HarmKind::JobSeconds]
                .iter()
                .any(|kind| run.all.contains_key(&(*kind, harm.subject.clone())))
        };
        exists(measures) || !exists(&self.original)
    }

    /// Whether a graver harm has taken the place of this one, as failed requests that of slow ones.
    /// The suspect has then done good.
    fn is_worse_in(&self, twin: &Twin, harm: &Harm) -> bool {
        let Some(Some(measures)) = self.twins.get(twin) else { return false };
        let mut graver = HarmKind::ALL.iter().filter(|kind| kind.weighing().damage < harm.kind.weighing().damage);
        graver.any(|kind| {
            let [with, without] = [&self.original, measures].map(|run| amount_of(*kind, run, harm).value);
            let lasts = |run: &Measures| run.all.get(&(*kind, harm.subject.clone())).is_some_and(|it| it.lasts);
            without > 2.0 * with + kind.weighing().least
                || (without > with && lasts(measures) && !lasts(&self.original))
        })
    }

    /// Simulates those of the twins that are new, as far as the budget goes.
    fn run(&mut self, mut twins: Vec<Twin>) {
        twins.retain(|twin| !self.twins.contains_key(twin));
        twins.truncate(self.runs_left);
        self.runs_left -= twins.len();
        let results = (self.simulate)(&twins, &self.original);
        self.twins.extend(twins.into_iter().zip(results));
    }

    /// The harm of this kind and subject at about the same time. `None` if the twin has not run.
    fn amount_in(&self, twin: &Twin, harm: &Harm) -> Option<Amount> {
        Some(amount_of(harm.kind, self.twins.get(twin)?.as_ref()?, harm))
    }

    /// What is left of a harm in a twin, without the other episodes that lie between its periods.
    fn left_in(&self, twin: &Twin, harm: &Harm) -> Option<Amount> {
        let (own, all, found) =
            (harm.measure.amount, amount_of(harm.kind, &self.original, harm), self.amount_in(twin, harm)?);
        let left = |own: f64, all: f64, found: f64| (found - (all - own).max(0.0)).max(0.0);
        let seconds = own.seconds.map(|own| left(own, all.seconds.unwrap_or(own), found.seconds.unwrap_or(0.0)));
        Some(Amount { value: left(own.value, all.value, found.value), seconds })
    }
}

/// The amount of a kind that the subject of a harm has in a run, at about the time of that harm.
fn amount_of(kind: HarmKind, run: &Measures, harm: &Harm) -> Amount {
    let from = harm.measure.from.map_or(Time::ZERO, |from| from - SLACK);
    let until = harm.measure.until.map_or(Time::NEVER, |until| until + SLACK);
    // The time of a Job that is in time is no rest of the harm.
    let counts = |measure: &&Measure| measure.is_harm || kind != HarmKind::JobSeconds;
    let measure = run.all.get(&(kind, harm.subject.clone())).filter(counts);
    measure.map(|measure| measure.amount_within(from, until)).unwrap_or_default()
}

fn is_mostly_gone(harm: &Harm, left: Amount) -> bool {
    left.value <= harm.measure.amount.value / 2.0
}
