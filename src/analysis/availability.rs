//! When a workload lacked pods. The summary, `recovery.csv`, the page and `sim whatif` all judge
//! these periods, so they agree about the times.
//!
//! A *shortage* lasts while there are fewer pods than wanted. It may be a start or a growth. Its
//! *loss* is the part from the first moment at which a pod went away, however brief that is.
//!
//! The tables count available pods as the control plane sees them. Harms count ready pods, and
//! none on a lost node. `tests/suite/shortages.rs` compares all four.

use clustersim_base::{Duration, Time};

/// A pod that is missing for longer is no longer just starting.
pub const SLOW: Duration = Duration::from_secs(60);

/// A time with too few pods, in which their numbers don't change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Span {
    pub from: Time,
    pub until: Time,
    pub has: u64,
    pub wanted: u64,
    /// The position of these numbers in the input of [`shortages`].
    pub index: usize,
    /// Whether there are fewer pods than just before.
    pub is_loss: bool,
}

impl Span {
    pub fn missing(&self) -> u64 {
        self.wanted - self.has
    }

    pub fn length(&self) -> Duration {
        self.until.since(self.from)
    }
}

/// An uninterrupted time with too few pods.
#[derive(Clone, Debug)]
pub struct Shortage {
    /// At least one.
    pub spans: Vec<Span>,
    /// `None` if the shortage lasts until the end.
    pub until: Option<Time>,
    /// Whether all wanted pods were there at some time before.
    pub had_all: bool,
    /// For how long all wanted pods were there afterwards. `None` if they never came.
    pub recovered_for: Option<Duration>,
}

impl Shortage {
    /// The spans from the first loss of a pod on. Empty for an undisturbed start or growth.
    pub fn loss(&self) -> &[Span] {
        &self.spans[self.spans.iter().position(|span| span.is_loss).unwrap_or(self.spans.len())..]
    }
}

/// The total length of some spans.
pub fn length<'s>(spans: impl IntoIterator<Item = &'s Span>) -> Duration {
    spans.into_iter().fold(Duration::ZERO, |sum, span| sum + span.length())
}

/// Finds the shortages in the present and wanted numbers of pods, each pair from its time on.
pub fn shortages(counts: &[(Time, u64, u64)], end: Time) -> Vec<Shortage> {
    let (mut found, mut had_all) = (Vec::<Shortage>::new(), false);
    for (index, &(from, has, wanted)) in counts.iter().enumerate() {
        let until = counts.get(index + 1).map_or(end, |(next, ..)| *next);
        let span = Span { from, until, has, wanted, index, is_loss: index > 0 && has < counts[index - 1].1 };
        match found.last_mut() {
            Some(last) if has >= wanted => {
                last.until.get_or_insert(from);
                if wanted > 0 {
                    *last.recovered_for.get_or_insert(Duration::ZERO) += span.length();
                }
            }
            Some(last) if last.until.is_none() => last.spans.push(span),
            _ if has < wanted => found.push(Shortage { spans: vec![span], until: None, had_all, recovered_for: None }),
            _ => {}
        }
        had_all |= wanted > 0 && has >= wanted;
    }
    found
}

/// Divides the missing pod-nanoseconds of consecutive spans among those that took a pod away, by
/// their positions. A pod that comes back counts for the oldest loss.
pub fn shares(spans: &[Span]) -> Vec<(usize, u128)> {
    let mut shares: Vec<(usize, u128)> = Vec::new();
    // The pods that each loss still lacks. Those before `oldest` lack none.
    let mut lacking: Vec<u64> = Vec::new();
    let mut oldest = 0;
    let mut missing = 0;
    let end = spans.last().map(|last| (last.until, 0));
    for (position, (at, now_missing)) in spans.iter().map(|span| (span.from, span.missing())).chain(end).enumerate() {
        if now_missing > missing {
            shares.push((position, 0));
            lacking.push(now_missing - missing);
            missing = now_missing;
        }
        while missing > now_missing {
            let back = lacking[oldest].min(missing - now_missing);
            let (loss, sum) = &mut shares[oldest];
            *sum += u128::from(back) * u128::from(at.since(spans[*loss].from).nanos());
            missing -= back;
            lacking[oldest] -= back;
            oldest += usize::from(lacking[oldest] == 0);
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_missing_pod_counts_for_one_loss() {
        let counts = [(0, 6), (10, 4), (20, 3), (50, 4), (60, 5)].map(|(at, has)| (Time::from_secs(at), has, 6));
        let found = shares(&shortages(&counts, Time::from_secs(100))[0].spans);
        assert_eq!(found, [(0, 90_000_000_000), (1, 80_000_000_000)]);
    }
}
