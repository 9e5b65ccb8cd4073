//! Reads the cells of one row, and words their errors. A wrong cell counts as 0 or as empty.

use clustersim_base::Duration;
use clustersim_manifest::{Errors, InputError, short};

use crate::columns::Column;
use crate::table::{CsvRow, CsvTable};
use crate::values::{self, Dimension, is_missing};

/// What is expected instead of a number with a comma: `1,500` may mean 1.5 or 1500.
const POINT: &str = "a point before decimals, and nothing between thousands";

pub struct Cells<'a> {
    pub table: &'a CsvTable<'a>,
    pub row: &'a CsvRow,
    pub errors: &'a mut Errors,
}

impl<'a> Cells<'a> {
    /// Empty if the file lacks the column.
    pub fn text(&self, column: impl Into<Option<Column>>) -> &'a str {
        column.into().map_or("", |column| self.row.cell(column.position))
    }

    /// Reports `"TEXT" is not WHAT`.
    pub fn is_not(&mut self, column: Column, what: &str, expected: &str) {
        let text = self.text(column);
        let expected = if text.contains(',') { POINT } else { expected };
        self.wrong(column, format!("\"{}\" is not {what}", short(text)), expected);
    }

    pub fn wrong(&mut self, column: Column, message: String, expected: &str) {
        let place = Some(self.row.place(column.position));
        let error = InputError::new(&self.table.text.shown, place, self.table.name(column.position), message);
        self.errors.push(error.expecting(expected));
    }

    pub fn whole(&mut self, column: Column, most: i64) -> i64 {
        values::whole_number(self.text(column)).filter(|number| (0..=most).contains(number)).unwrap_or_else(|| {
            let bound = if most == i64::MAX { "or more".to_owned() } else { format!("to {most}") };
            self.is_not(column, "valid here", &format!("a whole number, 0 {bound}"));
            0
        })
    }

    pub fn amount(&mut self, column: Column, dimension: Dimension) -> i64 {
        values::amount(self.text(column), dimension, column.unit).unwrap_or_else(|| {
            let is_memory = dimension != Dimension::Cpu;
            let expected = if is_memory && self.text(column).ends_with(['n', 'c']) {
                "the memory of the whole job, without Slurm's n (per node) or c (per core)"
            } else if is_memory && self.text(column).ends_with('m') {
                "Mi or M for megabytes, since Kubernetes reads m as thousandths of a byte"
            } else if column.unit.is_some() {
                "a number"
            } else {
                "a value such as \"2\", \"500m\" or \"8Gi\""
            };
            self.is_not(column, "a quantity", expected);
            0
        })
    }

    pub fn span(&mut self, column: Option<Column>) -> Option<Duration> {
        let column = column.filter(|column| !is_missing(self.text(*column)))?;
        let span = values::span(self.text(column), column.unit);
        if span.is_none() {
            self.is_not(column, "a time", "a number of seconds, or a duration such as \"5m30s\" or \"00:05:30\"");
        }
        span
    }

    /// A span, or the time since 1970. The first instant of a file sets `has_dates` for all others.
    pub fn instant(&mut self, column: Option<Column>, has_dates: &mut Option<bool>) -> Option<Duration> {
        let column = column.filter(|column| !is_missing(self.text(*column)))?;
        let text = self.text(column);
        let date = values::date(text);
        let Some(instant) = date.or_else(|| values::span(text, column.unit)) else {
            let expected = match values::decimal(text) {
                Some(_) => "seconds, or a unit in the name of the column, as in \"arrival_ms\"",
                None => "seconds, \"5m30s\", or a date such as \"2026-03-01 08:00:00\"",
            };
            self.is_not(column, "a time", expected);
            return None;
        };
        if *has_dates.get_or_insert(date.is_some()) != date.is_some() {
            self.is_not(column, "like the first time in the file", "dates in all rows, or in none");
        }
        Some(instant)
    }
}
