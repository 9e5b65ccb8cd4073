//! Lowers the expectations that bound a metric. They are judged on the finished record, so they
//! are the same for clusters, Docker hosts and studies.

use std::sync::Arc;

use clustersim_analysis::Analysis;
use clustersim_analysis::metrics::{
    Figure, Metric, Millionths, ONE, Readings, Unit, is_named, possible_figures, unmeasured_figures,
};
use clustersim_base::Name;
use clustersim_base::words::some_of;
use clustersim_manifest::nearest;
use clustersim_simulator::engine::plan::record_condition::{RecordCondition, SharedCondition};
use clustersim_simulator::engine::plan::{Expectation, Predicate, When};
use clustersim_simulator::engine::record::Record;

use super::{Lowering, at};
use crate::file::{self, metric::MetricValue};
use crate::units::{parse_duration, parse_percent, parse_probability};

#[derive(Debug)]
struct Bounds {
    name: String,
    metric: Metric,
    at_least: Option<Millionths>,
    at_most: Option<Millionths>,
}

impl Lowering<'_> {
    /// `None` after an error.
    pub fn metric_expectation(&mut self, written: &file::Expectation, path: &str) -> Option<Expectation> {
        if !(self.one_time(written, path) && self.one_observation(written, path)) {
            return None;
        }
        if written.at_end != Some(true) {
            self.error(path, "a metric is known only at the end of the run".to_owned(), |error| {
                error.expecting("\"atEnd\": true")
            });
        }
        let bounds = self.metric_bounds(written.metric.as_ref()?, &at(path, "metric"))?;
        let description = written.description.clone().unwrap_or_else(|| format!("at the end: {}", bounds.words()));
        Some(Expectation {
            description: description.into(),
            formerly: Name::default(),
            when: When::AtEnd,
            predicate: Predicate::OfRecord(SharedCondition(Arc::new(bounds))),
        })
    }

    fn metric_bounds(&mut self, written: &file::metric::MetricBounds, path: &str) -> Option<Bounds> {
        let Some(metric) = Metric::of_figure(&written.name) else {
            let last = written.name.rsplit('.').next().unwrap_or_default();
            self.error(&at(path, "name"), format!("there is no metric \"{last}\""), |error| {
                error
                    .expecting("a name from \"metrics\" in summary.json")
                    .suggesting(last, Metric::listed().map(Metric::name))
            });
            return None;
        };
        let mut bounds = Bounds { name: written.name.clone(), metric, at_least: None, at_most: None };
        if let Some(value) = &written.at_least {
            bounds.at_least = Some(self.metric_value(value, metric.unit(), &at(path, "atLeast"))?);
        }
        if let Some(value) = &written.at_most {
            bounds.at_most = Some(self.metric_value(value, metric.unit(), &at(path, "atMost"))?);
        }
        let is_reversed = bounds.at_least.zip(bounds.at_most).is_some_and(|(least, most)| least > most);
        if is_reversed || bounds.at_least.or(bounds.at_most).is_none() {
            self.error(path, "this is not a range".to_owned(), |error| {
                error.expecting("atLeast, atMost, or both with atLeast the smaller one")
            });
        }
        Some(bounds)
    }

    fn metric_value(&mut self, written: &MetricValue, unit: Unit, path: &str) -> Option<Millionths> {
        let value = match written {
            MetricValue::Number(number) => (*number >= 0.0).then(|| (number * 1e6).round() as Millionths),
            MetricValue::WithUnit(text) => match unit {
                Unit::Seconds | Unit::PodSeconds => parse_duration(text).map(|time| time.nanos() / 1_000),
                Unit::Milliseconds => parse_duration(text).map(|time| time.nanos()),
                Unit::PerCent => parse_percent(text).map(|per_mille| per_mille.saturating_mul(ONE / 10)),
                Unit::Share | Unit::Uptime => parse_probability(text).map(|share| (share * 1e8).round() as Millionths),
                Unit::Dollars | Unit::NodeHours | Unit::Cores | Unit::Factor | Unit::Count(_) => None,
            },
        };
        if value.is_none() {
            self.error(path, "this is no value of the metric".to_owned(), |error| {
                error.expecting(format!("a number of {}, from 0 on", unit.name()))
            });
        }
        value
    }
}

fn number(value: Millionths) -> f64 {
    value as f64 / 1e6
}

impl Bounds {
    fn words(&self) -> String {
        let range = match (self.at_least.map(number), self.at_most.map(number)) {
            (Some(least), Some(most)) => format!("{least} to {most}"),
            (Some(least), None) => format!("at least {least}"),
            (None, most) => format!("at most {}", most.unwrap_or_default()),
        };
        format!("{} is {range} {}", self.name, self.metric.unit().name())
    }

    /// How far a value is from the nearer bound. It is negative outside of the bounds.
    fn room(&self, value: Millionths) -> i128 {
        let above = self.at_least.map_or(i128::MAX, |least| i128::from(value) - i128::from(least));
        let below = self.at_most.map_or(i128::MAX, |most| i128::from(most) - i128::from(value));
        above.min(below)
    }

    fn unknown<'f>(&self, possible: impl Iterator<Item = &'f Figure>) -> String {
        let names = Vec::from_iter(possible.map(Figure::name));
        match nearest(&self.name, names.iter().map(String::as_str)) {
            Some(near) => format!("the run has no such figure; did you mean {near}?"),
            None if names.is_empty() => "the run has no figure of this metric".to_owned(),
            None => format!("the run has no such figure, only {}", some_of(names.into_iter())),
        }
    }
}

impl RecordCondition for Bounds {
    fn judge(&self, record: &Record) -> (bool, String) {
        let analysis = Analysis::new(record);
        let readings = Readings::new(&analysis);
        if unmeasured_figures(self.metric, &readings).iter().any(|figure| is_named(figure, &self.name)) {
            return (false, "random faults have no such time; bound missing_pod_seconds instead".to_owned());
        }
        let possible = possible_figures(self.metric, &analysis, &readings);
        let named = Vec::from_iter(possible.iter().filter(|figure| is_named(figure, &self.name)));
        if named.is_empty() {
            return (false, self.unknown(possible.iter()));
        }
        let mut values = Vec::new();
        for figure in named {
            match figure.observed_in(&readings).value() {
                Some(value) => values.push((self.room(value), figure, value)),
                None if figure.is_overdue_in(&readings) => {
                    return (false, format!("{} had no value by the end", figure.name()));
                }
                None => {}
            }
        }
        match values.into_iter().min() {
            Some((room, figure, value)) => (room >= 0, format!("{} is {}", figure.name(), number(value))),
            None => (self.at_least.unwrap_or(0) == 0, "the control plane saw no lost pod".to_owned()),
        }
    }
}
