//! The metrics of a run. Summaries, sweeps, baselines and comparisons all read them here, so a name
//! has one value and one rounding everywhere.
//!
//! A [`Metric`] is a row of `table.rs`. To add one, add a row there with the function that measures
//! it. A [`Figure`] is a metric of one object, or of one fault. [`Readings`] has the values of a
//! run.

mod figure;
mod lookup;
mod losses;
mod measured;
mod outcome;
mod prices;
mod readings;
mod table;
mod tolerance;

pub use figure::{Figure, Observation, Source, figures};
pub use lookup::{is_named, possible_figures, unmeasured_figures};
pub use measured::{Rollout, response_times, rollouts, shown_loads};
pub use outcome::OutcomeKind;
pub use readings::{Failed, FleetFigures, Readings, RecoveryRow, ServiceRequests};
pub use table::{HarmKind, Metric};
pub use tolerance::Tolerance;

use clustersim_base::text::fits;

use crate::Analysis;
use crate::harms::Damage;
use crate::signs::Sign;

/// A value in millionths of its unit. Whole numbers compare and save without any rounding.
pub type Millionths = u64;

pub const ONE: Millionths = 1_000_000;

/// The availability of a Service or workload without any incident.
pub const ALWAYS: Millionths = 100 * ONE;

pub struct Row {
    /// The last part of a figure's name. If it has dots, it is the whole name, with `{}` for the
    /// subject.
    pub name: &'static str,
    /// The name in tables for people.
    pub label: &'static str,
    pub unit: Unit,
    pub better: Better,
    pub definition: &'static str,
    pub(crate) rule: Rule,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Better {
    Less,
    More,
    /// The metric describes the run, and judges nothing.
    Neither,
}

/// Adds the value of each subject. The subject of a value about the whole run is `None`.
pub(crate) type Measurement = fn(&Analysis, &mut Vec<(Option<String>, Option<Millionths>)>);

/// How a metric gets its values.
#[derive(Clone, Copy)]
pub(crate) enum Rule {
    /// The earliest time among the rows of a fault.
    Detection,
    /// A time since a fault, for one workload. It may never come.
    SinceFault(fn(&RecoveryRow) -> Option<Millionths>),
    /// What a fault or a step has cost one workload.
    Loss(fn(&RecoveryRow) -> Millionths),
    FailedRequests,
    Fleet(fn(&FleetFigures) -> Option<Millionths>),
    /// A result of the whole run.
    Result(Measurement),
    /// The same, but reports show it only where it differs between runs.
    Detail(Measurement),
    /// A total that only baselines and comparisons have.
    Total(Measurement),
    /// The amount of a harm, over all its episodes. A run without that harm has 0.
    Harm,
    /// The same for a harm that is no figure: it has no size, or another row has its figures.
    UnlistedHarm,
}

/// How a kind of harm counts against others.
#[derive(Clone, Copy)]
pub struct Weighing {
    pub damage: Damage,
    /// A remedy's merit is `weight * amount / (amount + scale)`, so that no kind outweighs all
    /// others by its unit. The weight 0 marks the price of a remedy, which is no harm by itself.
    pub weight: f64,
    pub scale: f64,
    /// A smaller difference is noise.
    pub least: f64,
    /// The remedies for this sign are tried first.
    pub sign: Option<Sign>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unit {
    Seconds,
    Milliseconds,
    PodSeconds,
    Dollars,
    NodeHours,
    PerCent,
    /// Per cent of the requests or pods. Even a tiny one matters.
    Share,
    /// CPU cores, with memory and GPUs at their worth in cores.
    Cores,
    Factor,
    /// Per cent of the time. Its distance from 100 decides which digits and differences matter.
    Uptime,
    /// A whole number of these things.
    Count(&'static str),
}

impl Unit {
    pub fn name(self) -> &'static str {
        match self {
            Unit::Seconds => "seconds",
            Unit::Milliseconds => "milliseconds",
            Unit::PodSeconds => "pod-seconds",
            Unit::Dollars => "dollars",
            Unit::NodeHours => "node hours",
            Unit::PerCent | Unit::Share | Unit::Uptime => "per cent",
            Unit::Cores => "cores",
            Unit::Factor => "times",
            Unit::Count(things) => things,
        }
    }

    /// The short form that follows a number. Empty for a count and a factor.
    pub fn symbol(self) -> &'static str {
        match self {
            Unit::Seconds => "s",
            Unit::Milliseconds => "ms",
            Unit::PodSeconds => "pod-s",
            Unit::Dollars => "$",
            Unit::NodeHours => "h",
            Unit::PerCent | Unit::Share | Unit::Uptime => "%",
            Unit::Cores => "cores",
            Unit::Factor | Unit::Count(_) => "",
        }
    }

    pub fn is_count(self) -> bool {
        matches!(self, Unit::Count(_))
    }

    /// Cuts a value to a multiple of `step`. Times are truncated, as in every report. Other values
    /// are rounded.
    pub fn cut(self, value: Millionths, step: Millionths) -> Millionths {
        let is_time = matches!(self, Unit::Seconds | Unit::Milliseconds | Unit::PodSeconds | Unit::Uptime);
        value.saturating_add(if is_time { 0 } else { step / 2 }) / step * step
    }

    /// The amount of which a tolerance or a rounding is a share: the value, or for an availability
    /// the rest of the time.
    pub fn magnitude(self, value: Millionths) -> Millionths {
        if self == Unit::Uptime { ALWAYS.saturating_sub(value) } else { value }
    }

    /// The digits of a value: `351.3`, `0.42` for dollars, `99.9951` for an availability, or `22`
    /// for a count.
    pub fn shown(self, value: Millionths) -> String {
        if self.is_count() && value.is_multiple_of(ONE) {
            return (value / ONE).to_string();
        }
        let digits = match self {
            Unit::Dollars | Unit::NodeHours | Unit::Cores | Unit::Factor => 2,
            Unit::Share | Unit::Uptime => decimals_for(self.magnitude(value)),
            Unit::Seconds | Unit::Milliseconds | Unit::PodSeconds | Unit::PerCent | Unit::Count(_) => 1,
        };
        let step = ONE / 10u64.pow(digits as u32);
        let value = self.cut(value, step);
        format!("{}.{:0digits$}", value / ONE, value % ONE / step)
    }
}

/// The decimal places, 1 to 6, that show two digits of a small amount.
pub fn decimals_for(amount: Millionths) -> usize {
    amount.checked_ilog10().map_or(1, |power| 7_usize.saturating_sub(power as usize).clamp(1, 6))
}

impl Metric {
    /// The metrics that the baselines of the versions up to 0.6.0 lack.
    pub const NEWER: [Metric; 21] = [
        Metric::Availability,
        Metric::Incidents,
        Metric::LongestIncident,
        Metric::WorkloadAvailability,
        Metric::WorkloadIncidents,
        Metric::WorkloadLongestIncident,
        Metric::FailedShare,
        Metric::WorstMinute,
        Metric::StuckShare,
        Metric::LostWork,
        Metric::CompletionMean,
        Metric::SlowdownMean,
        Metric::Goodput,
        Metric::Harm(HarmKind::QueuedSeconds),
        Metric::RequestedCores,
        Metric::NodeCores,
        Metric::ApiLatency,
        Metric::ApiListLatency,
        Metric::ApiRefusals,
        Metric::Harm(HarmKind::SlowApiSeconds),
        Metric::Harm(HarmKind::ApiServerKills),
    ];

    pub fn name(self) -> &'static str {
        self.row().name
    }

    pub fn unit(self) -> Unit {
        self.row().unit
    }

    pub fn named(name: &str) -> Option<Metric> {
        Metric::listed().find(|metric| metric.name() == name)
    }

    /// The metric of the figure with this name.
    pub fn of_figure(name: &str) -> Option<Metric> {
        let mut totals = Metric::listed().filter(|metric| metric.is_total());
        totals
            .find(|total| fits(&total.name().replace("{}", "*"), name))
            .or_else(|| Metric::named(name.rsplit('.').next()?))
    }

    /// The metrics that can be figures, in the order of reports.
    pub fn listed() -> impl Iterator<Item = Metric> {
        let all = Metric::OWN.iter().copied().chain(HarmKind::ALL.iter().copied().map(Metric::Harm));
        all.filter(|metric| !matches!(metric.row().rule, Rule::UnlistedHarm))
    }

    /// Whether its value is a time that counts from the beginning of a fault or step.
    pub fn is_since_fault(self) -> bool {
        matches!(self.row().rule, Rule::Detection | Rule::SinceFault(_))
    }

    /// Whether a run that lacks a figure of this metric has the value 0.
    pub fn is_zero_if_absent(self) -> bool {
        let is_harm = matches!(self, Metric::Harm(kind) if kind != HarmKind::JobSeconds);
        is_harm || matches!(self, Metric::FailedRequests | Metric::FailedSteps | Metric::StuckShare | Metric::LostWork)
    }

    /// The observation of a run that lacks a figure of this metric.
    pub fn if_absent(self) -> Observation {
        let is_zero = self.is_zero_if_absent() || matches!(self.row().rule, Rule::Loss(_));
        if is_zero { Observation::Value(0) } else { Observation::Absent }
    }

    /// Whether it is about the machines of a cloud.
    pub fn is_of_fleet(self) -> bool {
        matches!(self.row().rule, Rule::Fleet(_))
    }

    pub fn is_total(self) -> bool {
        matches!(self.row().rule, Rule::Total(_))
    }

    /// Whether reports show it only where it differs between runs.
    pub fn is_detail(self) -> bool {
        matches!(self.row().rule, Rule::Detail(_) | Rule::Harm) && self != Metric::Harm(HarmKind::JobSeconds)
    }

    /// Whether the baselines of the versions up to 0.5.0 can have it.
    pub fn is_in_first_baselines(self) -> bool {
        match self.row().rule {
            Rule::Detection | Rule::SinceFault(_) | Rule::Loss(_) | Rule::Fleet(_) | Rule::Total(_) => true,
            Rule::FailedRequests | Rule::Result(_) | Rule::Detail(_) | Rule::Harm | Rule::UnlistedHarm => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::SortedSet;

    use super::*;

    #[test]
    fn no_two_figures_share_a_name() {
        let names = SortedSet::from_iter(Metric::listed().map(Metric::name));
        assert_eq!(names.len(), Metric::listed().count());
    }

    #[test]
    fn times_are_truncated_and_other_values_rounded() {
        for (unit, value, expected) in [
            (Unit::Seconds, 41_260_000, "41.2"),
            (Unit::PodSeconds, 607_990_000, "607.9"),
            (Unit::Dollars, 1_996_000, "2.00"),
            (Unit::NodeHours, 50_000, "0.05"),
            (Unit::PerCent, 71_260_000, "71.3"),
            (Unit::Uptime, 99_995_189, "99.9951"),
            (Unit::Uptime, 99_999_999, "99.999999"),
            (Unit::Uptime, 91_580_000, "91.5"),
            (Unit::Uptime, ALWAYS, "100.0"),
            (Unit::Count("pods"), 22_000_000, "22"),
            (Unit::Count("pods"), 22_500_000, "22.5"),
        ] {
            assert_eq!(unit.shown(value), expected);
        }
    }
}
