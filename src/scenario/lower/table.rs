//! Reads CSV files with a header, in the forms in which spreadsheets save them.

use std::borrow::Cow;

use clustersim_manifest::{InputError, Place, Warning, nearest};
use csv::StringRecord;

use super::trace::Text;
use super::{Lowering, short};
use crate::gzip::unpacked;

impl Lowering<'_> {
    /// The position of each wanted column; `None` if a required column is missing. Warns about
    /// columns whose names are probably misspelt, and about two columns with one name.
    pub fn columns<const N: usize>(&mut self, table: &CsvTable, wanted: [Wanted<'_>; N]) -> Option<[Option<usize>; N]> {
        let found = wanted.map(|column| table.find(column.name));
        let mut complete = true;
        let mut renamed = Vec::new();
        for (column, position) in wanted.iter().zip(&found) {
            match position {
                None if column.must_exist => {
                    complete = false;
                    self.errors.push(table.missing(column.name));
                }
                None => {}
                Some(position) => {
                    let name = table.name(*position);
                    if name != column.name {
                        renamed.push(format!("\"{}\" as {}", short(name), column.name));
                    }
                    if table.header.iter().skip(position + 1).any(|other| other.trim() == name) {
                        let message = format!("two columns are called \"{}\"; the first one is read", short(name));
                        self.warnings.push(table.warning(*position, message));
                    }
                }
            }
        }
        if !renamed.is_empty() {
            self.warnings.push(table.warning(0, format!("these columns are read: {}", renamed.join(", "))));
        }
        let absent =
            || wanted.iter().zip(&found).filter(|(_, position)| position.is_none()).map(|(column, _)| column.name);
        for position in (0..table.header.len()).filter(|position| !found.contains(&Some(*position))) {
            let name = table.name(position);
            if let Some(meant) = nearest(name, absent().filter(|name| !name.is_empty())) {
                let message = format!("the column \"{}\" is not read (did you mean \"{meant}\"?)", short(name));
                self.warnings.push(table.warning(position, message));
            }
        }
        complete.then_some(found)
    }

    pub fn table(&mut self, text: &Text) -> Option<CsvTable> {
        match CsvTable::read(text) {
            Ok(table) => Some(table),
            Err(error) => {
                self.errors.push(error);
                None
            }
        }
    }
}

/// The text of a file, which may be compressed with gzip.
pub fn text_of(shown: &str, bytes: &[u8]) -> Result<String, InputError> {
    let plain = unpacked(bytes).map_err(|why| InputError::new(shown, None, "", why))?;
    clustersim_manifest::text(shown, &plain).map(Cow::into_owned)
}

/// A column that is looked for by its name.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    name: &'a str,
    must_exist: bool,
}

impl<'a> Wanted<'a> {
    pub fn required(name: &'a str) -> Wanted<'a> {
        Wanted { name, must_exist: true }
    }

    pub fn optional(name: &'a str) -> Wanted<'a> {
        Wanted { name, must_exist: false }
    }

    /// A column that the file may lack, unless the scenario names it.
    pub fn named(written: &'a Option<String>, default: &'a str) -> Wanted<'a> {
        Wanted { name: written.as_deref().unwrap_or(default), must_exist: written.is_some() }
    }

    pub fn none() -> Wanted<'a> {
        Wanted::optional("")
    }
}

/// A CSV file with a header.
pub struct CsvTable {
    pub shown: String,
    pub header: StringRecord,
    pub header_line: u32,
    pub rows: Vec<CsvRow>,
}

pub struct CsvRow {
    pub line: u32,
    pub fields: StringRecord,
}

/// Where a field begins. Correct as long as no field before it is quoted.
fn place(line: u32, fields: &StringRecord, position: usize) -> Place {
    let before: usize = fields.iter().take(position).map(|field| field.chars().count() + 1).sum();
    Place { line, column: before as u32 + 1 }
}

impl CsvRow {
    pub fn place(&self, position: usize) -> Place {
        place(self.line, &self.fields, position)
    }
}

/// The character between two fields: the most frequent one of the header's comma, semicolon and
/// tab.
fn separator(text: &str) -> u8 {
    let header = text.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    // Excel's first line may name the separator: "sep=;".
    if let Some(named) = header.strip_prefix("sep=").and_then(|rest| rest.bytes().next()) {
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
    [b'\t', b';', b','].into_iter().max_by_key(|separator| count(*separator)).unwrap_or(b',')
}

/// A column's name in a normal form, without the differences that spreadsheets introduce: case,
/// spaces, dashes and underscores.
fn plain(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

impl CsvTable {
    fn read(text: &Text) -> Result<CsvTable, InputError> {
        let mut reader = csv::ReaderBuilder::new()
            .flexible(true)
            .has_headers(false)
            .delimiter(separator(&text.text))
            .from_reader(text.text.as_bytes());
        let mut rows = Vec::new();
        for record in reader.records() {
            let fields =
                record.map_err(|error| InputError::new(&text.shown, None, "", format!("not valid CSV: {error}")))?;
            let line = fields.position().map_or(0, csv::Position::line) as u32;
            let is_blank = fields.iter().all(|field| field.trim().is_empty());
            let names_separator = rows.is_empty() && fields.get(0).is_some_and(|first| first.starts_with("sep="));
            if !is_blank && !names_separator {
                rows.push(CsvRow { line, fields });
            }
        }
        if rows.is_empty() {
            let error = InputError::new(&text.shown, None, "", "the file is empty".to_owned());
            return Err(error.expecting("CSV with a header"));
        }
        let CsvRow { line: header_line, fields: header } = rows.remove(0);
        if let Some(row) = rows.iter().find(|row| row.fields.len() != header.len()) {
            let message = format!("the row has {} fields, but the header has {}", row.fields.len(), header.len());
            let error = InputError::new(&text.shown, Some(row.place(0)), "", message);
            return Err(error.expecting("the names of the columns in the first line"));
        }
        Ok(CsvTable { shown: text.shown.clone(), header, header_line, rows })
    }

    pub fn name(&self, position: usize) -> &str {
        self.header.get(position).unwrap_or_default().trim()
    }

    /// The column with this name. If there is none, the only column whose name differs only in case
    /// and punctuation.
    pub fn find(&self, name: &str) -> Option<usize> {
        let exact = self.header.iter().position(|column| column.trim() == name && !name.is_empty());
        exact.or_else(|| {
            let wanted = plain(name);
            let mut alike = (0..self.header.len()).filter(|at| !wanted.is_empty() && plain(self.name(*at)) == wanted);
            alike.next().filter(|_| alike.next().is_none())
        })
    }

    pub fn missing(&self, name: &str) -> InputError {
        let columns: Vec<&str> = self.header.iter().map(str::trim).filter(|column| !column.is_empty()).collect();
        let place = place(self.header_line, &self.header, 0);
        let message = format!("the file has no column \"{}\"", short(name));
        // A title above the header, or another separator.
        let expected = match columns.as_slice() {
            [] | [_] => "a header with the names of the columns in the first line".to_owned(),
            columns => {
                let shown: Vec<String> = columns.iter().take(20).map(|column| short(column)).collect();
                format!("one of {}", shown.join(", "))
            }
        };
        InputError::new(&self.shown, Some(place), "", message).expecting(expected).suggesting(name, columns)
    }

    pub fn warning(&self, position: usize, message: String) -> Warning {
        let place = Some(place(self.header_line, &self.header, position));
        Warning {
            concern: clustersim_manifest::Concern::Other,
            file: self.shown.clone(),
            place,
            path: String::new(),
            message,
        }
    }
}

/// A number as spreadsheets write it: `1000`, `1000.0`, `1.00E+03`.
pub fn decimal(text: &str) -> Option<f64> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'e' | b'E' | b'+' | b'-'));
    text.parse::<f64>().ok().filter(|number| is_number && *number >= 0.0 && number.is_finite())
}
