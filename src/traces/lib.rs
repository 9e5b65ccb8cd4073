//! Reads the files of a trace into compact rows. This crate is optimised, since a trace may have
//! millions of rows; `scenario` only handles the few different requests among them.
//!
//! | module | job |
//! | --- | --- |
//! | [`table`], [`columns`] | any CSV file as spreadsheets save it, and the meaning of its header |
//! | [`cells`], [`values`] | numbers, amounts, times and dates |
//! | `formats`, `layout`, `slurm` | the known formats of jobs, and the cells of one row |
//! | [`pods`], [`nodes`], [`swf`], [`gangs`] | the rows of a trace, and the pods of a large job |
//! | [`names`], [`arrivals`] | valid names, and the pods that arrive during a run |
//!
//! An error names the file, line and column. All wrong cells are reported together.

pub mod arrivals;
pub mod cells;
pub mod columns;
mod formats;
pub mod gangs;
mod layout;
pub mod names;
pub mod nodes;
pub mod pods;
mod slurm;
pub mod swf;
pub mod table;
pub mod values;

use clustersim_manifest::{Concern, Errors, Place, Warning};

/// The text of a file.
pub struct Text {
    /// The file's name in error messages.
    pub shown: String,
    /// The file's name without its folder and extensions.
    pub stem: String,
    pub text: String,
}

impl Text {
    pub fn line_count(&self) -> usize {
        let ending = if self.text.contains('\n') { b'\n' } else { b'\r' };
        self.text.bytes().filter(|byte| *byte == ending).count() + 1
    }
}

/// Collects the errors and warnings of an input.
pub struct Findings<'a> {
    pub errors: &'a mut Errors,
    pub warnings: &'a mut Vec<Warning>,
}

impl Findings<'_> {
    pub fn warn(&mut self, text: &Text, place: Option<Place>, message: String) {
        let file = text.shown.clone();
        self.warnings.push(Warning { concern: Concern::Other, file, place, path: String::new(), message });
    }
}

/// The beginning of a line.
pub fn line_start(line: u32) -> Place {
    Place { line, column: 1 }
}
