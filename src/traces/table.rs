//! Reads CSV files with a header, in the forms in which spreadsheets save them.

use clustersim_manifest::{InputError, Place, short};
use csv::StringRecord;

use crate::cells::Cells;
use crate::{Findings, Text};

/// A CSV file with a header. Its rows are read on demand, one at a time.
pub struct CsvTable<'t> {
    pub text: &'t Text,
    pub header: CsvRow,
}

#[derive(Clone, Default)]
pub struct CsvRow {
    pub line: u32,
    pub fields: StringRecord,
}

impl CsvRow {
    /// Where a field begins. Correct as long as no field before it is quoted.
    pub fn place(&self, position: usize) -> Place {
        let before: usize = self.fields.iter().take(position).map(|field| field.chars().count() + 1).sum();
        Place { line: self.line, column: before as u32 + 1 }
    }

    pub fn cell(&self, position: usize) -> &str {
        self.fields.get(position).unwrap_or_default().trim()
    }
}

/// Reads the rows that are not blank.
struct Rows<'t> {
    reader: csv::Reader<&'t [u8]>,
    text: &'t [u8],
    row: CsvRow,
}

impl Rows<'_> {
    /// Its row is then the header. `None` if the file is empty.
    fn new(text: &str) -> Option<Rows<'_>> {
        let reader = csv::ReaderBuilder::new()
            .flexible(true)
            .has_headers(false)
            .delimiter(separator(text))
            .from_reader(text.as_bytes());
        let mut rows = Rows { reader, text: text.as_bytes(), row: CsvRow::default() };
        while rows.next()?.cell(0).starts_with("sep=") {}
        Some(rows)
    }

    fn next(&mut self) -> Option<&CsvRow> {
        // Valid UTF-8 in memory can't fail.
        while self.reader.read_record(&mut self.row.fields).ok()? {
            if self.row.fields.iter().any(|field| !field.trim().is_empty()) {
                // The position lies before empty lines, and before the LF of a CRLF.
                let position = self.row.fields.position()?;
                let skipped =
                    self.text[position.byte() as usize..].iter().take_while(|byte| matches!(byte, b'\r' | b'\n'));
                self.row.line = position.line() as u32 + skipped.filter(|byte| **byte == b'\n').count() as u32;
                return Some(&self.row);
            }
        }
        None
    }
}

/// The character between two fields: the most frequent one of the header's comma, semicolon, tab
/// and bar.
fn separator(text: &str) -> u8 {
    let header = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    // Excel's first line may name the separator: "sep=;".
    if let Some(named) = header.strip_prefix("sep=").and_then(|rest| rest.bytes().next().filter(u8::is_ascii)) {
        return named;
    }
    let count = |separator: u8| {
        let mut quoted = false;
        header
            .bytes()
            .filter(|byte| {
                quoted ^= *byte == b'"';
                *byte == separator && !quoted
            })
            .count()
    };
    // `max_by_key` takes the last one of equals.
    b"|\t;,".iter().copied().max_by_key(|separator| count(*separator)).unwrap_or(b',')
}

/// A column's name in a normal form, without the differences that spreadsheets introduce: case,
/// spaces, dashes and underscores.
pub(crate) fn plain(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

impl<'t> CsvTable<'t> {
    pub fn read(text: &'t Text, findings: &mut Findings) -> Option<CsvTable<'t>> {
        let table = Rows::new(&text.text).map(|rows| CsvTable { text, header: rows.row });
        if table.is_none() {
            let error = InputError::new(&text.shown, None, "", "the file is empty".to_owned());
            findings.errors.push(error.expecting("CSV with a header"));
        }
        table
    }

    /// Reads each row. Stops with an error at a row that has more or fewer fields than the header.
    pub fn for_each_row(&self, findings: &mut Findings, read: &mut dyn FnMut(&mut Cells)) {
        let Some(mut rows) = Rows::new(&self.text.text) else { return };
        let last = self.width() - 1;
        // The csv crate lets a quoted field end with the file, and so swallow all further rows.
        let mut long_field = None;
        while let Some(row) = rows.next() {
            if row.fields.len() != self.width() {
                let message = format!("the row has {} fields, but the header has {}", row.fields.len(), self.width());
                let error = InputError::new(&self.text.shown, Some(row.place(0)), "", message);
                return findings.errors.push(error.expecting("the names of the columns in the first line"));
            }
            long_field = row.cell(last).contains('\n').then(|| row.place(last));
            read(&mut Cells { table: self, row, errors: findings.errors });
        }
        if long_field.is_some() && !self.text.text.trim_end().ends_with('"') {
            let error = InputError::new(&self.text.shown, long_field, "", "this quote is not closed".to_owned());
            findings.errors.push(error.expecting("a second quote at the end of the field"));
        }
    }

    /// The first ten cells of a column that have a value.
    pub(crate) fn first_values(&self, position: usize) -> Vec<String> {
        let mut values = Vec::new();
        let Some(mut rows) = Rows::new(&self.text.text) else { return values };
        while values.len() < 10
            && let Some(row) = rows.next()
        {
            if !crate::values::is_missing(row.cell(position)) {
                values.push(row.cell(position).to_owned());
            }
        }
        values
    }

    pub fn width(&self) -> usize {
        self.header.fields.len()
    }

    pub fn name(&self, position: usize) -> &str {
        self.header.cell(position)
    }

    /// The column with this name. If there is none, the only column whose name differs only in case
    /// and punctuation.
    pub fn find(&self, name: &str) -> Option<usize> {
        let exact = self.header.fields.iter().position(|column| column.trim() == name && !name.is_empty());
        exact.or_else(|| {
            let wanted = plain(name);
            let mut alike = (0..self.width()).filter(|at| !wanted.is_empty() && plain(self.name(*at)) == wanted);
            alike.next().filter(|_| alike.next().is_none())
        })
    }

    pub fn missing(&self, name: &str) -> InputError {
        let columns: Vec<&str> = self.header.fields.iter().map(str::trim).filter(|column| !column.is_empty()).collect();
        let place = self.header.place(0);
        let message = format!("the file has no column \"{}\"", short(name));
        // A title above the header, or another separator.
        let expected = match columns.as_slice() {
            [] | [_] => "a header with the names of the columns in the first line".to_owned(),
            columns => {
                let shown: Vec<String> = columns.iter().take(20).map(|column| short(column)).collect();
                format!("one of {}", shown.join(", "))
            }
        };
        InputError::new(&self.text.shown, Some(place), "", message).expecting(expected).suggesting(name, columns)
    }
}
