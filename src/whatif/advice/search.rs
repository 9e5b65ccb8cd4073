//! Finds the changes that help, within a number of runs:
//!
//! 1. It screens changes with the first seed, the most promising first. A setting whose change has
//!    helped in part gets its next value early.
//! 2. If harm remains, it combines the best change with others.
//! 3. It confirms the best ones in the other setups of the trial.
//!
//! The trials of a batch run on rayon's threads. Batches depend only on earlier results, so the
//! number of threads changes nothing.

use clustersim_base::Order;
use clustersim_simulator::engine::record::Record;
use rayon::prelude::*;

use super::site::Change;
use super::site::Place;
use super::table::Knob;
use super::trial::Outcome;

/// A change that removes this share of the harm leaves nothing to look for.
const CURE: f64 = 0.9;
/// A stronger or a second change must remove this much more of the harm.
const MARGIN: f64 = 0.05;
/// What a last resort or a combination loses of its share when changes are compared.
const DRAWBACK: f64 = 0.15;

/// Tries a change in the setup of a trial with this number. `None` if the change is not valid.
pub type Attempt<'t, T> = dyn Fn(&Change, usize) -> Option<Outcome<T>> + Sync + 't;

/// A change that has helped so far.
#[derive(Clone)]
pub struct Helper<T> {
    pub change: Change,
    /// By the number of the setup.
    pub outcomes: Vec<Outcome<T>>,
    /// The numbers of its knob and of the knob's change. `None` for a combination.
    source: Option<(usize, usize)>,
}

pub struct Found<T> {
    /// The changes that help in all setups, the best first.
    pub helpers: Vec<Helper<T>>,
    pub tried: usize,
    /// The number of changes that the budget had no room for.
    pub untried: usize,
}

/// An estimate of the microseconds that it takes to load and simulate a scenario again. Budgets
/// rest on this, not on a clock.
pub fn cost(record: &Record, input_bytes: usize) -> u64 {
    8_000 + record.counts.events * 3 / 2 + 25 * record.facts.len() as u64 + input_bytes as u64
}

impl<T> Helper<T> {
    fn share(&self) -> f64 {
        self.outcomes.iter().map(|it| it.benefit.share).sum::<f64>() / self.outcomes.len().max(1) as f64
    }

    /// Whether the other one changes the same field, and is no better.
    fn outdoes(&self, other: &Helper<T>) -> bool {
        let is_rival = self.source.is_some() && self.change.and(&other.change).is_none();
        is_rival && other.outcomes[0].benefit.share < self.outcomes[0].benefit.share + MARGIN
    }

    /// Of two changes that help about as much, the one of the more suspect setting comes first.
    fn order(&self) -> (i64, usize) {
        let drawbacks = u8::from(self.change.is_last_resort) + u8::from(self.source.is_none());
        let merit = self.share() - DRAWBACK * f64::from(drawbacks);
        (-(merit / MARGIN).round() as i64, self.source.map_or(usize::MAX, |(knob, _)| knob))
    }
}

/// Returns at most `wanted` helpers, after at most `runs` trials.
pub fn search<T: Clone + Send + Sync>(
    knobs: &[Knob],
    setups: usize,
    runs: usize,
    wanted: usize,
    attempt: &Attempt<T>,
) -> Found<T> {
    let confirming = (wanted * (setups - 1)).min(runs / 2);
    let (mut left, mut tried, batch) = (runs, 0, (runs / 12).clamp(2, 32));
    let screen = |changes: Vec<(Change, Option<(usize, usize)>)>, left: &mut usize, tried: &mut usize| {
        let outcomes: Vec<_> = changes.par_iter().with_max_len(1).map(|(change, _)| attempt(change, 0)).collect();
        let valid = outcomes.iter().flatten().count();
        (*left, *tried) = (*left - valid, *tried + valid);
        let helps = |((change, source), outcome): (_, Option<Outcome<T>>)| {
            outcome.filter(|it| it.passes()).map(|outcome| Helper { change, outcomes: vec![outcome], source })
        };
        Vec::from_iter(changes.into_iter().zip(outcomes).filter_map(helps))
    };

    let (mut next, mut best) = (vec![0; knobs.len()], vec![None::<Helper<T>>; knobs.len()]);
    let share = |best: &Option<Helper<T>>| best.as_ref().map_or(0.0, Helper::share);
    let untried = loop {
        let is_open = |knob: &usize| next[*knob] < knobs[*knob].changes.len() && share(&best[*knob]) < CURE;
        let mut open = Vec::from_iter((0..knobs.len()).filter(is_open));
        open.order_by_key(|it| 2 * next[*it] as i32 - knobs[*it].rank - 3 * i32::from(best[*it].is_some()));
        let may_combine = best.iter().any(Option::is_some) && best.iter().all(|it| share(it) < CURE);
        let room = left.saturating_sub(confirming + if may_combine { batch } else { 0 }).min(batch);
        if open.is_empty() || room == 0 {
            break open.iter().map(|it| knobs[*it].changes.len() - next[*it]).sum::<usize>();
        }
        open.truncate(room);
        let changes = open.iter().map(|it| (knobs[*it].changes[next[*it]].clone(), Some((*it, next[*it])))).collect();
        open.iter().for_each(|it| next[*it] += 1);
        for helper in screen(changes, &mut left, &mut tried) {
            let Some((knob, _)) = helper.source else { continue };
            if best[knob].is_none() || helper.share() > share(&best[knob]) + MARGIN {
                best[knob] = Some(helper);
            }
        }
    };
    let mut queue = Vec::from_iter(best.into_iter().flatten());
    // A combination should work in a managed cluster.
    let is_of_control_plane = |it: &Helper<T>| it.change.place == Place::ControlPlane;
    let preference = |it: &Helper<T>| (is_of_control_plane(it) && it.share() < CURE, it.order());
    queue.order_by_key(preference);

    // A second obstacle may show only when the first one is gone.
    let partners = queue.iter().map(|it| it.change.clone()).chain(knobs.iter().map(|it| it.changes[0].clone()));
    let (partners, mut leader) = (Vec::from_iter(partners), queue.first().cloned());
    for _ in 0..2 {
        let Some(first) = leader.take().filter(|it| it.share() < CURE) else { break };
        let room = left.saturating_sub(confirming).min(2 * batch);
        let is_new = |(at, it): &(usize, &Change)| partners[..*at].iter().all(|earlier| earlier.edits != it.edits);
        let pairs = partners.iter().enumerate().filter(is_new).filter_map(|(_, it)| first.change.and(it));
        let better = screen(pairs.take(room).map(|it| (it, None)).collect(), &mut left, &mut tried);
        leader = better.into_iter().filter(|it| it.share() > first.share() + 2.0 * MARGIN).min_by_key(preference);
        queue.extend(leader.clone());
    }
    queue.order_by_key(Helper::order);

    let mut helpers: Vec<Helper<T>> = Vec::new();
    loop {
        let room = (wanted - helpers.len()).min(left.checked_div(setups - 1).unwrap_or(wanted));
        let mut batch: Vec<Helper<T>> = Vec::new();
        while batch.len() < room
            && let Some(next) = queue.iter().position(|it| !helpers.iter().chain(&batch).any(|other| other.outdoes(it)))
        {
            batch.push(queue.remove(next));
        }
        if batch.is_empty() {
            break;
        }
        batch.par_iter_mut().with_max_len(1).for_each(|helper| {
            let outcomes = (1..setups).map_while(|setup| attempt(&helper.change, setup).filter(|it| it.passes()));
            helper.outcomes.extend(outcomes);
        });
        left -= batch.iter().map(|it| it.outcomes.len().min(setups - 1)).sum::<usize>();
        let (confirmed, failed): (Vec<_>, Vec<_>) = batch.into_iter().partition(|it| it.outcomes.len() == setups);
        helpers.extend(confirmed);
        // The first seed may have been lucky with a value that is too weak.
        let stronger = failed.iter().filter_map(|it| {
            let (knob, number) = it.source?;
            Some((knobs[knob].changes.get(number + 1)?.clone(), Some((knob, number + 1))))
        });
        queue.extend(screen(stronger.take(left / setups).collect(), &mut left, &mut tried));
        queue.order_by_key(Helper::order);
    }
    helpers.order_by_key(Helper::order);
    let best_alone = helpers.iter().find(|it| it.source.is_some()).map_or(0.0, Helper::share);
    helpers.retain(|it| it.source.is_some() || it.share() > best_alone + MARGIN);
    // The user's own manifests come first, unless they help much less than another setting.
    let best = helpers
        .iter()
        .filter(|it| !is_of_control_plane(it) && it.source.is_some())
        .map(Helper::share)
        .fold(0.0, f64::max);
    helpers.order_by_key(|it| (is_of_control_plane(it), 2.0 * it.share() < best, it.source.is_none(), it.change.place));
    Found { helpers, tried, untried }
}
