//! The table of options for the terminal and in Markdown.

use clustersim_analysis::metrics::Unit;
use clustersim_base::text::printable;
use clustersim_whatif::output::markdown::escaped;

use super::OptionTable;
use super::numbers::{Scale, heading};
use crate::layout::columns;

/// The terminal has only the marked options and the first others, unless it is verbose.
const MOST_ROWS: usize = 24;

impl OptionTable {
    /// The two lines of each heading.
    pub fn headings(&self) -> Vec<[String; 2]> {
        [[self.heading(), String::new()]].into_iter().chain(self.columns.iter().map(heading)).collect()
    }

    /// The label of an option with its mark, and then its cells.
    pub fn row(&self, option: usize) -> Vec<String> {
        let mark = if self.is_marked(option) { " *" } else { "" };
        let mut row = vec![format!("{}{mark}", self.labels[option])];
        row.extend(self.columns.iter().map(|column| Scale::new(column).cell(column.metric, &column.cells[option])));
        row
    }

    /// What the numbers and the marks mean.
    pub fn legend(&self) -> String {
        let mut parts = Vec::new();
        if self.seeds > 1 {
            parts.push(format!("means of {} seeds ± 95 % interval", self.seeds));
        }
        if (0..self.labels.len()).any(|option| self.is_marked(option)) {
            parts.push("* no other option beats it".to_owned());
        }
        if self.columns.iter().any(|column| column.metric.unit() == Unit::Cores) {
            parts.push("cost assumes typical prices".to_owned());
        }
        parts.join("; ")
    }

    /// The table alone. It is empty if the runs have no outcome.
    pub fn grid(&self, is_verbose: bool) -> String {
        if self.columns.is_empty() {
            return String::new();
        }
        let headings = self.headings();
        let mut rows = Vec::from_iter([0, 1].map(|line| Vec::from_iter(headings.iter().map(|it| it[line].clone()))));
        rows.retain(|row| row.iter().any(|cell| !cell.is_empty()));
        let shown = self.leading_options(if is_verbose { usize::MAX } else { MOST_ROWS });
        rows.extend(shown.iter().map(|option| self.row(*option)));
        for cell in rows.iter_mut().flatten() {
            *cell = printable(cell).into_owned();
        }
        let mut text = columns(&rows, false);
        if shown.len() < self.labels.len() {
            text += &format!("... {} more, see --verbose\n", self.labels.len() - shown.len());
        }
        let legend = self.legend();
        if legend.is_empty() { text } else { format!("{text}({legend})\n") }
    }

    pub fn text(&self, is_verbose: bool) -> String {
        let mut text = self.grid(is_verbose);
        for sentence in &self.sentences {
            text += &format!("{}\n", printable(sentence));
        }
        text
    }

    pub fn markdown(&self) -> String {
        let line =
            |cells: Vec<String>| format!("| {} |\n", Vec::from_iter(cells.iter().map(|it| escaped(it))).join(" | "));
        let mut page = String::new();
        if !self.columns.is_empty() {
            page += &line(self.headings().iter().map(|heading| heading.join(" ").trim().to_owned()).collect());
            page += &format!("| --- |{}\n", " ---: |".repeat(self.columns.len()));
            page.extend((0..self.labels.len()).map(|option| line(self.row(option))));
            page += &format!("\n({})\n\n", escaped(&self.legend()));
        }
        page + &escaped(&self.sentences.join(" ")) + "\n\n"
    }
}
