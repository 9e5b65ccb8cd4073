//! The results of a study: allocation and fragmentation as a function of the arrived load, with the
//! steps and roundings of the study's result files.
//!
//! Each placed pod adds a data point with the arrived load, the allocation and the fragmentation. A
//! column contains the mean of all points whose load rounds to the column's percentage.
//! Floating-point calculations use the study's order of operations and round half to even.

use serde::{Deserialize, Serialize};

/// One column per percent of arrived load, starting with 0 %.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Curve {
    pub columns: Vec<Column>,
}

/// All values are in hundredths of a percent. `None` if there is no data point near this load.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Column {
    /// Share of all GPU capacity that is in use.
    pub allocation: Option<u32>,
    /// Share of all GPU capacity that is free but unusable for typical pods.
    pub fragment: Option<u32>,
    /// Share of the free GPU capacity that is unusable for typical pods.
    pub fragment_ratio: Option<u32>,
}

/// Collects the data points of a study.
pub struct CurveBuilder {
    gpus: f64,
    capacity: i64,
    columns: Vec<Vec<Line>>,
}

/// A data point after one pod. `fragment` is in thousandths of GPUs, `fragment_ratio` in percent.
#[derive(Clone, Copy)]
struct Line {
    /// Allocated GPU capacity in hundredths of a percent.
    allocation: u64,
    fragment: f64,
    fragment_ratio: f64,
}

impl CurveBuilder {
    /// `capacity` is the capacity of all GPUs in thousandths of a GPU.
    pub fn new(capacity: i64, load_per_mille: u64) -> CurveBuilder {
        let columns = (load_per_mille / 10 + 1) as usize;
        CurveBuilder { gpus: (capacity / 1000) as f64, capacity, columns: vec![Vec::new(); columns] }
    }

    /// Adds a data point. All arguments are in thousandths of GPUs.
    pub fn push(&mut self, arrived: i64, used: i64, fragment: f64) {
        let percent = |milli: i64| milli as f64 / self.gpus / 10.0;
        let column = percent(arrived).round_ties_even() as usize;
        let free = self.capacity - used;
        let ratio = if free == 0 { 0.0 } else { hundredth(100.0 * fragment / free as f64) };
        let line = Line { allocation: u64::from(hundredths(percent(used))), fragment, fragment_ratio: ratio };
        if let Some(lines) = self.columns.get_mut(column) {
            lines.push(line);
        }
    }

    pub fn curve(&self) -> Curve {
        let column = |at: usize| {
            let own = &self.columns[at..=at];
            let near = &self.columns[at.saturating_sub(1)..(at + 2).min(self.columns.len())];
            let lines = || if own[0].is_empty() { near } else { own }.iter().flatten();
            let mean = |of: fn(&Line) -> f64| {
                let count = lines().count();
                (count > 0).then(|| lines().map(of).sum::<f64>() / count as f64)
            };
            let count = lines().count() as u64;
            Column {
                // Use integers, because a mean of exactly half a hundredth occurs often.
                allocation: (count > 0).then(|| divided(lines().map(|line| line.allocation).sum(), count)),
                fragment: mean(|line| line.fragment).map(|sum| hundredths(100.0 * sum / 1000.0 / self.gpus)),
                fragment_ratio: mean(|line| line.fragment_ratio).map(hundredths),
            }
        };
        Curve { columns: (0..self.columns.len()).map(column).collect() }
    }
}

/// Divides and rounds half to even.
fn divided(sum: u64, count: u64) -> u32 {
    let (quotient, rest) = (sum / count, sum % count);
    let up = match (2 * rest).cmp(&count) {
        std::cmp::Ordering::Less => false,
        std::cmp::Ordering::Equal => quotient % 2 == 1,
        std::cmp::Ordering::Greater => true,
    };
    (quotient + u64::from(up)) as u32
}

fn hundredth(value: f64) -> f64 {
    (value * 100.0).round_ties_even() / 100.0
}

fn hundredths(value: f64) -> u32 {
    (value * 100.0).round_ties_even() as u32
}
