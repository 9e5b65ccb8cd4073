//! Writes CSV files that are safe to open in a spreadsheet, because no cell is a formula.

use std::fmt::{self, Write as _};
use std::io::{self, Write};

use clustersim_base::text;

/// A CSV file. Cells hold numbers or text, never formulas, and each row is one line
/// ([`text::cell`]).
pub struct Sheet<W: Write>(csv::Writer<W>);

impl<W: Write> Sheet<W> {
    pub fn new(output: W) -> Sheet<W> {
        Sheet(csv::WriterBuilder::new().buffer_capacity(1 << 16).from_writer(output))
    }

    /// Adds a row. All rows must have the same number of cells.
    pub fn row(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) -> io::Result<()> {
        for cell in cells {
            self.0.write_field(text::cell(cell.as_ref())).map_err(io_error)?;
        }
        self.0.write_record(None::<&[u8]>).map_err(io_error)
    }

    /// Adds a row that was built in place, and clears it.
    pub(crate) fn add(&mut self, row: &mut Row) -> io::Result<()> {
        self.0.write_byte_record(&row.cells).map_err(io_error)?;
        row.cells.clear();
        Ok(())
    }

    /// Writes the buffered rows. Without this call, errors in writing the last rows are lost.
    pub fn finish(mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// The cells of a row. It keeps its memory, so that a table allocates nothing for each row.
#[derive(Default)]
pub(crate) struct Row {
    cells: csv::ByteRecord,
    scratch: String,
}

impl Row {
    pub fn text(&mut self, cell: &str) -> &mut Row {
        self.cells.push_field(&text::cell(cell));
        self
    }

    pub fn shown(&mut self, value: &dyn fmt::Display) -> &mut Row {
        self.scratch.clear();
        _ = write!(self.scratch, "{value}");
        self.cells.push_field(&text::cell(&self.scratch));
        self
    }

    /// A number whose last `decimals` digits stand after the point. `None` is an empty cell.
    pub fn number(&mut self, number: impl Into<Option<u64>>, decimals: usize) -> &mut Row {
        let Some(mut rest) = number.into() else { return self.text("") };
        let mut text = [b'.'; 24];
        let mut first = text.len();
        for place in 0.. {
            first -= if place == decimals && place > 0 { 2 } else { 1 };
            text[first] = b'0' + (rest % 10) as u8;
            rest /= 10;
            if rest == 0 && place >= decimals {
                break;
            }
        }
        self.cells.push_field(&text[first..]);
        self
    }
}

/// A CSV file in memory.
pub fn to_bytes<R: IntoIterator<Item = impl AsRef<str>>>(rows: impl IntoIterator<Item = R>) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut sheet = Sheet::new(&mut bytes);
    let written = rows.into_iter().try_for_each(|cells| sheet.row(cells)).and_then(|()| sheet.finish());
    written.expect("writing to memory can't fail, and all rows have the same length");
    bytes
}

/// Returns the underlying I/O error, whose kind shows whether the disk is full.
fn io_error(error: csv::Error) -> io::Error {
    match error.into_kind() {
        csv::ErrorKind::Io(error) => error,
        other => io::Error::other(format!("{other:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_zeros_around_the_point() {
        let mut row = Row::default();
        row.number(0, 0).number(5, 3).number(120_000_000, 6).number(None, 6).number(u64::MAX, 6);
        assert_eq!(row.cells, vec!["0", "0.005", "120.000000", "", "18446744073709.551615"]);
    }

    #[test]
    fn rows_are_lines_and_hold_no_formulas() {
        let rows = [["time", "what"], ["1.5", "=1+1, or\nmore"], ["-2", "a \"b\""]];
        let expected = "time,what\n1.5,\"'=1+1, or\\nmore\"\n-2,\"a \"\"b\"\"\"\n";
        assert_eq!(String::from_utf8(to_bytes(rows)).unwrap(), expected);
    }

    #[test]
    fn an_error_of_the_output_keeps_its_kind() {
        let without_room: &mut [u8] = &mut [];
        let mut sheet = Sheet::new(without_room);
        let long = "x".repeat(1 << 20);
        assert_eq!(sheet.row([&long]).unwrap_err().kind(), io::ErrorKind::WriteZero);
    }
}
