//! Writes CSV files that are safe to open in a spreadsheet, because no cell is a formula.

use std::io::{self, Write};

use clustersim_base::text;

/// A CSV file. Cells hold numbers or text, never formulas, and each row is one line
/// ([`text::cell`]).
pub struct Sheet<W: Write>(csv::Writer<W>);

impl<W: Write> Sheet<W> {
    pub fn new(output: W) -> Sheet<W> {
        Sheet(csv::Writer::from_writer(output))
    }

    /// Adds a row. All rows must have the same number of cells.
    pub fn row(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>) -> io::Result<()> {
        for cell in cells {
            self.0.write_field(text::cell(cell.as_ref())).map_err(io_error)?;
        }
        self.0.write_record(None::<&[u8]>).map_err(io_error)
    }

    /// Writes the buffered rows. Without this call, errors in writing the last rows are lost.
    pub fn finish(mut self) -> io::Result<()> {
        self.0.flush()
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
    use crate::synthetic::Full;

    #[test]
    fn rows_are_lines_and_hold_no_formulas() {
        let rows = [["time", "what"], ["1.5", "=1+1, or\nmore"], ["-2", "a \"b\""]];
        let expected = "time,what\n1.5,\"'=1+1, or\\nmore\"\n-2,\"a \"\"b\"\"\"\n";
        assert_eq!(String::from_utf8(to_bytes(rows)).unwrap(), expected);
    }

    #[test]
    fn a_full_disk_is_reported_as_such() {
        let mut sheet = Sheet::new(Full);
        let long = "x".repeat(1 << 20);
        assert_eq!(sheet.row([&long]).unwrap_err().kind(), io::ErrorKind::StorageFull);
    }
}
