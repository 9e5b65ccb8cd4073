//! A scenario as the bench of a trial. A remedy is a list of values for `--set`.
//!
//! A changed template of an imported workload starts a rollout at the beginning of the run. The
//! change must then help more than a plain restart does.

use std::sync::atomic::{AtomicUsize, Ordering};

use clustersim_analysis::Analysis;
use clustersim_analysis::causes::total_loss::{Part, lost_parts};
use clustersim_analysis::harms::{Gravity, Measures};
use clustersim_analysis::metrics::HarmKind;
use clustersim_base::Duration;
use clustersim_manifest::Concern;
use clustersim_scenario::Loaded;
use clustersim_scenario::units::format_duration;
use clustersim_whatif::advice::trial::{Bench, Benefit, Control, Setup, Suffering, Trial};

use super::Load;
use super::compare::{Differences, compare};

/// The longer run is twice as long as the scenario's, and at least this much longer.
const LONGER: Duration = Duration::from_secs(600);

pub struct Settings {
    pub sets: Vec<String>,
    /// See [`Change::may_hide`](clustersim_whatif::advice::site::Change::may_hide).
    pub may_hide: bool,
    /// The first seed's runs with a mere restart of the workloads that the settings roll out.
    pub restarts: Vec<Measures>,
}

/// The settings are no valid remedy, or their run breaks an invariant.
#[derive(Clone, Copy)]
pub struct Unusable;

/// Loads and simulates the input with further settings, and counts the runs.
pub struct Scenario<'s> {
    loaded: &'s Loaded,
    load: &'s Load<'s>,
    runs: AtomicUsize,
    lost_parts: Vec<Part>,
    longer: Duration,
    /// Where all expectations hold, some may describe the harm itself.
    judges_expectations: bool,
}

impl<'s> Scenario<'s> {
    /// `own` is the run of `loaded`. The trial has this many `seeds`, from that of the scenario on.
    pub fn trial(own: &Analysis, loaded: &'s Loaded, load: &'s Load<'s>, seeds: u64) -> Trial<Scenario<'s>> {
        let bench = Scenario {
            loaded,
            load,
            runs: AtomicUsize::new(0),
            lost_parts: lost_parts(&own.model),
            longer: own.duration() + own.duration().max(LONGER),
            judges_expectations: own.model.record.expectations.iter().any(|verdict| verdict.failed()),
        };
        let seeds = Vec::from_iter((0..seeds).map(|offset| loaded.plan.seed.wrapping_add(offset)));
        Trial::new(bench, own.measures().clone(), &seeds)
    }

    pub fn runs(&self) -> usize {
        self.runs.load(Ordering::Relaxed)
    }

    /// `base` is the run of the same setup without the settings.
    pub fn measure(&self, sets: &[String], setup: Setup, base: Option<&Measures>) -> Result<Measures, Unusable> {
        let mut sets = [sets, &[format!("seed={}", setup.seed)]].concat();
        if setup.is_longer {
            sets.push(format!("duration={}", format_duration(self.longer.max(self.loaded.plan.duration))));
        }
        let mut changed = (self.load)(&sets).ok_or(Unusable)?;
        if base.is_some() && (self.may_be_refused(&changed) || self.dodges_a_fault(&changed)) {
            return Err(Unusable);
        }
        if setup.is_longer {
            changed.plan.stop_after = Some(self.longer);
            // Expectations are about the scenario's own time.
            changed.plan.expectations.clear();
        }
        let record = clustersim_simulation::simulate(changed.plan).ok().filter(|record| record.violations.is_empty());
        self.runs.fetch_add(1, Ordering::Relaxed);
        Ok(Measures::new(&Analysis::new(&record.ok_or(Unusable)?), base))
    }

    /// Whether a real API server might refuse the change.
    fn may_be_refused(&self, changed: &Loaded) -> bool {
        let mistakes = |it: &Loaded| it.warnings.iter().filter(|warning| warning.concern == Concern::Mistake).count();
        mistakes(changed) > mistakes(self.loaded)
    }

    fn dodges_a_fault(&self, changed: &Loaded) -> bool {
        self.lost_parts.iter().any(|part| part.replicas_in(&changed.plan) > part.replicas_in(&self.loaded.plan))
    }
}

impl Bench for Scenario<'_> {
    type Remedy = Settings;
    type Run = Measures;
    type Detail = Differences;
    type Failure = Unusable;

    fn without_remedy(&self, setup: Setup) -> Result<Measures, Unusable> {
        self.measure(&[], setup, None)
    }

    fn with_remedy(&self, remedy: &Settings, setup: Setup, control: &Control<Self>) -> Result<Measures, Unusable> {
        self.measure(&remedy.sets, setup, Some(control()?))
    }

    fn harms(&self, run: &Measures) -> Vec<Suffering> {
        let mut all = Vec::new();
        for ((kind, subject), measure) in run.all.iter().filter(|(_, measure)| measure.is_felt()) {
            let weighing = kind.weighing();
            let is_unjudged = *kind == HarmKind::FailedExpectation && !self.judges_expectations;
            all.push(Suffering {
                subject: subject.clone(),
                occasion: 0,
                kind: kind.name().0,
                class: kind.class(),
                damage: weighing.damage,
                urgency: Gravity::new(measure.lasts, weighing.damage, measure.longest_outage(*kind), 0).urgency,
                is_slight: is_unjudged
                    || measure.is_stray
                    || measure.is_implied
                    || measure.amount.value < weighing.least,
            });
        }
        all
    }

    fn benefit(
        &self,
        remedy: &Settings,
        run: Measures,
        setup: Setup,
        control: &Control<Self>,
    ) -> Result<Benefit<Differences>, Unusable> {
        let mut benefit = compare(control()?, &run, remedy.may_hide, setup);
        let beats = |restart: &Measures| restart.has_harm() && compare(restart, &run, remedy.may_hide, setup).helps;
        benefit.helps &= remedy.restarts.iter().all(beats);
        if setup.is_longer {
            // The user could not repeat its figures with the printed settings.
            benefit.detail = Differences::default();
        }
        Ok(benefit)
    }

    fn needs_longer_run(&self) -> bool {
        true
    }
}
