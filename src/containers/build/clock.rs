//! How long a build takes. BuildKit runs each step as soon as its inputs are ready; the classic
//! builder runs one step after another.

use clustersim_base::Duration;

use super::Builder;
use super::change::{below, twins};
use super::dockerfile::Stage;
use super::outcome::{Input, Kind, Step};
use super::stages::title;
use super::times::Times;

/// A time, and whether all of it was measured.
pub type Time = (Duration, bool);

/// The times of the steps of a build.
pub struct Clock<'a> {
    steps: &'a [Step],
    builder: Builder,
    twins: Vec<Option<usize>>,
    times: Vec<Time>,
    /// See [`Times::around`] and [`Times::upload`].
    pub around: Duration,
    upload: Duration,
}

fn plus(a: Duration, b: Duration) -> Duration {
    Duration::from_nanos(a.nanos().saturating_add(b.nanos()))
}

impl<'a> Clock<'a> {
    /// `assumed` is the time of a `RUN` that the log doesn't have.
    pub fn new(steps: &'a [Step], stages: &[Stage], builder: Builder, log: Option<&Times>, assumed: Duration) -> Self {
        let twins = twins(steps);
        let time = |(step, twin): (&Step, &Option<usize>)| {
            let logged = log.and_then(|log| log.of(&step.text, &title(stages, step.stage), step.number));
            match logged {
                _ if twin.is_some() => (Duration::ZERO, true),
                Some(time) => (time, true),
                None if step.kind == Kind::Run => (assumed, false),
                None => (Duration::ZERO, true),
            }
        };
        let times = steps.iter().zip(&twins).map(time).collect();
        let (around, upload) = log.map(|log| (log.around(), log.upload)).unwrap_or_default();
        Clock { steps, builder, twins, times, around, upload }
    }

    /// A clock for steps whose times are known.
    pub fn with_times(steps: &'a [Step], builder: Builder, times: &[Duration]) -> Self {
        let times = times.iter().map(|time| (*time, true)).collect();
        Clock { steps, builder, twins: twins(steps), times, around: Duration::ZERO, upload: Duration::ZERO }
    }

    /// The time of a step. One that repeats an earlier step of the build takes none.
    pub fn of(&self, at: usize) -> Time {
        self.times[at]
    }

    /// The time of these steps, one after another.
    pub fn sum(&self, steps: impl Iterator<Item = usize>) -> Time {
        let times = steps.map(|at| self.times[at]);
        times.fold((Duration::ZERO, true), |(sum, all), (time, known)| (plus(sum, time), all && known))
    }

    /// The time of a build in which only some steps run.
    pub fn elapsed(&self, runs: &dyn Fn(usize) -> bool) -> Time {
        self.finish(runs, Duration::ZERO)
    }

    /// The time of a build without a cache, from the command to the finished image.
    pub fn whole(&self) -> Time {
        let (time, measured) = self.finish(&|_| true, self.upload);
        (plus(time, self.around), measured)
    }

    fn finish(&self, runs: &dyn Fn(usize) -> bool, upload: Duration) -> Time {
        let (sum, measured) = self.sum((0..self.steps.len()).filter(|at| runs(*at)));
        if self.builder == Builder::Classic {
            return (plus(sum, upload), measured);
        }
        let mut ends: Vec<Duration> = Vec::new();
        for (at, step) in self.steps.iter().enumerate() {
            let ready = |input: &Input| match input {
                Input::Below(Some(earlier)) if !step.linked => ends[*earlier],
                Input::Stage { step: Some(earlier), .. } => ends[*earlier],
                Input::Files(_) => upload,
                Input::Below(_) | Input::Stage { .. } | Input::Text(_) | Input::Source(..) | Input::Variable(..) => {
                    Duration::ZERO
                }
            };
            let start = step.inputs.iter().map(ready).max().unwrap_or_default();
            let end = if runs(at) { plus(start, self.times[at].0) } else { start };
            // A linked layer is made at any time, but is only usable with those below it.
            let others = below(step).into_iter().chain(self.twins[at]).map(|earlier| ends[earlier]);
            ends.push(others.fold(end, Duration::max));
        }
        (ends.into_iter().max().unwrap_or_default(), measured)
    }
}
