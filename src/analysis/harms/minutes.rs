//! Failed requests are harm if they are too many within one minute.

use clustersim_base::Time;

use crate::model::Bucket;

/// The share of a minute's requests that may fail. `sim whatif --max-failed` sets another one.
pub const MAX_FAILED: f64 = 0.001;

/// With rare requests, a minute is stretched until it has about this many. Otherwise all could
/// fail, and never two in one minute.
const FEWEST: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Requests {
    pub sent: u32,
    pub failed: u32,
}

impl Requests {
    pub fn sum(seconds: &[Requests]) -> Requests {
        let add = |sum: Requests, more: &Requests| Requests {
            sent: sum.sent.saturating_add(more.sent),
            failed: sum.failed.saturating_add(more.failed),
        };
        seconds.iter().fold(Requests::default(), add)
    }

    /// Returns true if more than one request has failed, and their share exceeds `max_failed`.
    pub fn are_too_many(self, max_failed: f64) -> bool {
        self.failed > 1 && f64::from(self.failed) > max_failed * f64::from(self.sent)
    }
}

/// The requests of each second after `begin`.
pub(crate) fn by_second(buckets: &[Bucket], begin: Time) -> Vec<Requests> {
    let mut seconds = Vec::new();
    for bucket in buckets.iter().filter(|bucket| bucket.at > begin) {
        let second = (bucket.at.since(begin).as_secs() as usize).saturating_sub(1);
        seconds.resize(second + 1, Requests::default());
        seconds[second].sent += bucket.sent;
        seconds[second].failed += bucket.failed();
    }
    seconds
}

/// The requests of the 60 seconds with the most failures beyond the `excused` ones. Minutes in
/// which they are too many come first.
pub(crate) fn worst_minute(seconds: &[Requests], excused: &[Requests], max_failed: f64) -> Requests {
    let stretched = FEWEST * seconds.len() / Requests::sum(seconds).sent.max(1) as usize;
    let length = seconds.len().clamp(1, stretched.max(60));
    // The sums up to each second: sent, failed, and excused.
    let mut sums = vec![[0; 3]];
    for (second, requests) in seconds.iter().enumerate() {
        let [sent, failed, anyway] = sums[second];
        let more = excused.get(second).map_or(0, |it| it.failed);
        sums.push([sent + u64::from(requests.sent), failed + u64::from(requests.failed), anyway + u64::from(more)]);
    }
    let minutes = sums.iter().zip(sums.iter().skip(length)).map(|(from, until)| {
        let count = |index: usize| u32::try_from(until[index] - from[index]).unwrap_or(u32::MAX);
        Requests { sent: count(0), failed: count(1).saturating_sub(count(2)) }
    });
    minutes.max_by_key(|minute| (minute.are_too_many(max_failed), minute.failed)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_requests_that_all_fail_are_too_many() {
        let seconds =
            Vec::from_iter((0..900).map(|at| u32::from(at % 120 == 0)).map(|sent| Requests { sent, failed: sent }));
        assert!(worst_minute(&seconds, &[], MAX_FAILED).are_too_many(MAX_FAILED));
    }

    #[test]
    fn only_failures_of_the_same_minute_add_up_or_excuse_each_other() {
        let failing =
            |at: &[u32]| Vec::from_iter((0..200).map(|it| Requests { sent: 5, failed: at.contains(&it).into() }));
        for (failures, excused, expected) in
            [(&[10, 69][..], &[][..], 2), (&[10, 70], &[], 1), (&[10, 12], &[11], 1), (&[10, 12], &[150], 2)]
        {
            assert_eq!(
                worst_minute(&failing(failures), &failing(excused), MAX_FAILED).failed,
                expected,
                "{failures:?}"
            );
        }
    }
}
