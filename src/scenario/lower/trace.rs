//! Reads the CSV files of a trace into rows of whole numbers.
//!
//! Columns may be separated by commas, semicolons or tabs, as spreadsheets write them. An error
//! names the file, line and column. If the file has all columns, and each row has as many fields as
//! the header, all wrong fields are reported together.

use std::borrow::Cow;

use clustersim_base::{Duration, Order};
use clustersim_manifest::{InputError, Node, Place, Step, Warning, nearest};
use clustersim_scheduler::policies::{MOST_GPUS, WHOLE_GPU};
use csv::StringRecord;

use super::{Lowering, at, short};
use crate::file::{NodeColumns, PodColumns, Trace, TraceFormat};
use crate::units::{Unit, parse_duration, parse_quantity};
use crate::{shipped, unpacked};

/// The most CPU and memory of a pod or node: the sum over all of them still fits an `i64`.
const MOST_AMOUNT: i64 = 1 << 50;

/// What is expected instead of a number with a comma: `1,500` may mean 1.5 or 1500.
const POINT: &str = "a point before decimals, and nothing between thousands";

/// The text of one file of a trace.
pub struct Text {
    /// The file's name in error messages.
    pub shown: String,
    /// The file's name without its folder and extensions.
    pub stem: String,
    pub text: String,
}

/// A pod of the trace.
#[derive(Clone, Debug)]
pub struct PodRow {
    pub place: Place,
    pub name: String,
    /// Thousandths of a core.
    pub cpu: i64,
    /// Bytes.
    pub memory: i64,
    pub gpus: usize,
    /// Thousandths of each GPU.
    pub gpu_milli: i64,
    /// The accepted GPU models as written, with "|" between them. Empty: all.
    pub models: String,
    pub arrival: Option<Duration>,
    pub duration: Option<Duration>,
}

/// A node of the trace.
#[derive(Clone, Debug)]
pub struct NodeRow {
    pub place: Place,
    pub name: String,
    /// Thousandths of a core.
    pub cpu: i64,
    /// Bytes.
    pub memory: i64,
    pub gpus: usize,
    pub model: String,
}

impl Lowering<'_> {
    pub fn trace_pods(&mut self, trace: &Trace, text: &Text) -> Vec<PodRow> {
        let openb = trace.format == TraceFormat::Openb;
        let Some(table) = self.table(text) else { return Vec::new() };
        let written = trace.pod_columns.clone().unwrap_or_default();
        let PodColumns { name, cpu, memory, gpus, gpu_milli, gpu_models, arrival, duration } = &written;
        let wanted = if openb {
            [
                Wanted::required("name"),
                Wanted::required("cpu_milli"),
                Wanted::required("memory_mib"),
                Wanted::required("num_gpu"),
                Wanted::required("gpu_milli"),
                Wanted::optional("gpu_spec"),
                Wanted::optional("creation_time"),
                Wanted::optional("deletion_time"),
                Wanted::optional("scheduled_time"),
            ]
        } else {
            [
                Wanted::required(name.as_deref().unwrap_or("name")),
                Wanted::required(cpu.as_deref().unwrap_or("cpu")),
                Wanted::required(memory.as_deref().unwrap_or("memory")),
                Wanted::named(gpus, "gpus"),
                Wanted::named(gpu_milli, "gpu_milli"),
                Wanted::named(gpu_models, "gpu_models"),
                Wanted::named(arrival, "arrival"),
                Wanted::named(duration, "duration"),
                Wanted::none(),
            ]
        };
        let Some([Some(name), Some(cpu), Some(memory), gpus, milli, models, arrival, end, began]) =
            self.columns(&table, wanted)
        else {
            return Vec::new();
        };
        let mut rows = Vec::with_capacity(table.rows.len());
        for row in &table.rows {
            let mut read = Reading { table: &table, row, errors: Vec::new() };
            let gpu_count = gpus.map_or(0, |column| read.whole(column, MOST_GPUS as i64)) as usize;
            // As the study reads it: more than a whole GPU counts as one, and a pod without GPUs,
            // or with 0 thousandths of them, has no share.
            let gpu_milli = milli.map_or(WHOLE_GPU, |column| read.whole(column, i64::MAX)).min(WHOLE_GPU);
            let gpus = if gpu_milli == 0 { 0 } else { gpu_count };
            let [arrival, began, end] = [arrival, began, end].map(|column| column.and_then(|column| read.span(column)));
            let pod = PodRow {
                place: row.place(0),
                name: read.text(name).to_owned(),
                cpu: read.cpu(cpu, openb),
                memory: read.memory(memory, openb),
                gpus,
                gpu_milli: if gpus == 0 { 0 } else { gpu_milli },
                models: models.map_or("", |column| read.text(column)).to_owned(),
                arrival,
                // A pod that was never scheduled is assumed to run from its creation.
                duration: if openb {
                    end.map(|end| end.saturating_sub(began.or(arrival).unwrap_or_default()))
                } else {
                    end
                },
            };
            if pod.name.is_empty() {
                read.wrong(name, "the pod has no name", "a name");
            }
            self.errors_of(read.errors);
            rows.push(pod);
        }
        self.distinct(text, rows.iter().map(|row| (row.place, row.name.as_str())), "pod");
        if rows.is_empty() {
            self.errors.push(InputError::new(&text.shown, None, "", "the file has no pods".to_owned()));
        }
        rows
    }

    pub fn trace_nodes(&mut self, trace: &Trace, text: &Text) -> Vec<NodeRow> {
        let openb = trace.format == TraceFormat::Openb;
        let Some(table) = self.table(text) else { return Vec::new() };
        let written = trace.node_columns.clone().unwrap_or_default();
        let NodeColumns { name, cpu, memory, gpus, gpu_model } = &written;
        let wanted = if openb {
            [
                Wanted::required("sn"),
                Wanted::required("cpu_milli"),
                Wanted::required("memory_mib"),
                Wanted::required("gpu"),
                Wanted::optional("model"),
            ]
        } else {
            [
                Wanted::required(name.as_deref().unwrap_or("name")),
                Wanted::required(cpu.as_deref().unwrap_or("cpu")),
                Wanted::required(memory.as_deref().unwrap_or("memory")),
                Wanted::named(gpus, "gpus"),
                Wanted::named(gpu_model, "gpu_model"),
            ]
        };
        let Some([Some(name), Some(cpu), Some(memory), gpus, model]) = self.columns(&table, wanted) else {
            return Vec::new();
        };
        let mut rows = Vec::with_capacity(table.rows.len());
        for row in &table.rows {
            let mut read = Reading { table: &table, row, errors: Vec::new() };
            let node = NodeRow {
                place: row.place(0),
                name: read.text(name).to_owned(),
                cpu: read.cpu(cpu, openb),
                memory: read.memory(memory, openb),
                gpus: gpus.map_or(0, |column| read.whole(column, MOST_GPUS as i64)) as usize,
                model: model.map_or("", |column| read.text(column)).to_owned(),
            };
            if node.name.is_empty() {
                read.wrong(name, "the node has no name", "a name");
            }
            self.errors_of(read.errors);
            rows.push(node);
        }
        self.distinct(text, rows.iter().map(|row| (row.place, row.name.as_str())), "node");
        if rows.is_empty() {
            self.errors.push(InputError::new(&text.shown, None, "", "the file has no nodes".to_owned()));
        }
        rows
    }

    /// The order of arrival for one seed: (place, whether it is a node, name).
    pub fn trace_order(&mut self, text: &Text, seed: u64) -> Option<Vec<(Place, bool, String)>> {
        let table = self.table(text)?;
        let [Some(seeds), Some(kind), Some(name)] =
            self.columns(&table, ["seed", "kind", "name"].map(Wanted::required))?
        else {
            return None;
        };
        let mut rows = Vec::new();
        let mut known = clustersim_base::SortedSet::new();
        for row in &table.rows {
            let mut read = Reading { table: &table, row, errors: Vec::new() };
            let of = read.whole(seeds, i64::MAX);
            known.insert(of);
            let is_node = match read.text(kind) {
                "pod" => false,
                "node" => true,
                other => {
                    let message = format!("\"{}\" is not a valid kind", short(other));
                    read.wrong(kind, &message, "\"pod\" or \"node\"");
                    false
                }
            };
            if u64::try_from(of) == Ok(seed) {
                rows.push((row.place(name), is_node, read.text(name).to_owned()));
            }
            self.errors_of(read.errors);
        }
        if rows.is_empty() && self.errors.is_empty() {
            let known = known.iter().take(12).map(ToString::to_string).collect::<Vec<_>>().join(", ");
            self.errors.push(
                InputError::new(&text.shown, None, "", format!("the file has no order for seed {seed}"))
                    .expecting(format!("one of the seeds {known}")),
            );
        }
        Some(rows)
    }

    fn errors_of(&mut self, errors: Vec<InputError>) {
        errors.into_iter().for_each(|error| self.errors.push(error));
    }

    /// Reports names that occur twice.
    fn distinct<'r>(&mut self, text: &Text, rows: impl Iterator<Item = (Place, &'r str)>, what: &str) {
        let mut sorted: Vec<(&str, Place)> = rows.map(|(place, name)| (name, place)).collect();
        sorted.order();
        for pair in sorted.windows(2).filter(|pair| pair[0].0 == pair[1].0 && !pair[0].0.is_empty()) {
            let message = format!("the {what} \"{}\" is already defined in line {}", short(pair[0].0), pair[0].1.line);
            self.errors.push(InputError::new(&text.shown, Some(pair[1].1), "", message));
        }
    }

    /// The text of one of the trace's files. Files that are not shipped are copied into the
    /// resolved scenario.
    pub fn trace_text(&mut self, trace: &Trace, name: &str, field: &str) -> Option<Text> {
        let path = at("trace", field);
        if let Some(text) = trace.files.get(name) {
            return Some(Text { shown: name.to_owned(), stem: stem(name), text: text.clone() });
        }
        let (shown, bytes): (String, Cow<'static, [u8]>) = match shipped::data(name) {
            Some(bytes) => (name.to_owned(), bytes.into()),
            None => {
                let (shown, bytes) = self.read_named(name, &path)?;
                (shown, bytes.into())
            }
        };
        let text = match text_of(&shown, &bytes) {
            Ok(text) => text,
            Err(error) => {
                self.errors.push(error);
                return None;
            }
        };
        if shipped::data(name).is_none() {
            let plain = name.rsplit(['/', '\\']).next().unwrap_or(name).trim_end_matches(".gz");
            let mut kept = plain.to_owned();
            // The scenario may name two files of one name in different folders.
            while trace.files.contains_key(&kept)
                || self.resolved.at("trace.files").is_some_and(|files| files.get(&kept).is_some())
            {
                kept.insert(0, '_');
            }
            let text_of = |text: &str| Node::from_json(&serde_json::Value::from(text));
            let steps = |names: &[&str]| names.iter().map(|name| Step::Key((*name).to_owned())).collect::<Vec<_>>();
            clustersim_manifest::set(&mut self.resolved, &steps(&["trace", field]), text_of(&kept))
                .expect("the trace is an object");
            clustersim_manifest::set(&mut self.resolved, &steps(&["trace", "files", &kept]), text_of(&text))
                .expect("files are an object");
        }
        Some(Text { shown, stem: stem(name), text })
    }

    /// The position of each wanted column; `None` if a required column is missing. Warns about
    /// columns whose names are probably misspelt, and about two columns with one name.
    fn columns<const N: usize>(&mut self, table: &Table, wanted: [Wanted<'_>; N]) -> Option<[Option<usize>; N]> {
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

    fn table(&mut self, text: &Text) -> Option<Table> {
        match Table::read(text) {
            Ok(table) => Some(table),
            Err(error) => {
                self.errors.push(error);
                None
            }
        }
    }
}

/// `lists/openb_pod_list_default.csv.gz` is called `openb_pod_list_default`.
fn stem(name: &str) -> String {
    let base = name.rsplit(['/', '\\']).next().unwrap_or(name);
    base.trim_end_matches(".gz").trim_end_matches(".csv").to_owned()
}

/// The text of a file, which may be compressed with gzip.
fn text_of(shown: &str, bytes: &[u8]) -> Result<String, InputError> {
    let plain = unpacked(bytes).map_err(|why| InputError::new(shown, None, "", why))?;
    clustersim_manifest::text(shown, &plain).map(Cow::into_owned)
}

/// A column that is looked for by its name.
#[derive(Clone, Copy)]
struct Wanted<'a> {
    name: &'a str,
    must_exist: bool,
}

impl<'a> Wanted<'a> {
    fn required(name: &'a str) -> Wanted<'a> {
        Wanted { name, must_exist: true }
    }

    fn optional(name: &'a str) -> Wanted<'a> {
        Wanted { name, must_exist: false }
    }

    /// A column that the file may lack, unless the scenario names it.
    fn named(written: &'a Option<String>, default: &'a str) -> Wanted<'a> {
        Wanted { name: written.as_deref().unwrap_or(default), must_exist: written.is_some() }
    }

    fn none() -> Wanted<'a> {
        Wanted::optional("")
    }
}

/// A CSV file with a header.
struct Table {
    shown: String,
    header: StringRecord,
    header_line: u32,
    rows: Vec<Row>,
}

struct Row {
    line: u32,
    fields: StringRecord,
}

/// Where a field begins. Correct as long as no field before it is quoted.
fn place(line: u32, fields: &StringRecord, position: usize) -> Place {
    let before: usize = fields.iter().take(position).map(|field| field.chars().count() + 1).sum();
    Place { line, column: before as u32 + 1 }
}

impl Row {
    fn place(&self, position: usize) -> Place {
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

impl Table {
    fn read(text: &Text) -> Result<Table, InputError> {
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
                rows.push(Row { line, fields });
            }
        }
        if rows.is_empty() {
            let error = InputError::new(&text.shown, None, "", "the file is empty".to_owned());
            return Err(error.expecting("CSV with a header"));
        }
        let Row { line: header_line, fields: header } = rows.remove(0);
        if let Some(row) = rows.iter().find(|row| row.fields.len() != header.len()) {
            let message = format!("the row has {} fields, but the header has {}", row.fields.len(), header.len());
            let error = InputError::new(&text.shown, Some(row.place(0)), "", message);
            return Err(error.expecting("the names of the columns in the first line"));
        }
        Ok(Table { shown: text.shown.clone(), header, header_line, rows })
    }

    fn name(&self, position: usize) -> &str {
        self.header.get(position).unwrap_or_default().trim()
    }

    /// The column with this name. If there is none, the only column whose name differs only in case
    /// and punctuation.
    fn find(&self, name: &str) -> Option<usize> {
        let exact = self.header.iter().position(|column| column.trim() == name && !name.is_empty());
        exact.or_else(|| {
            let wanted = plain(name);
            let mut alike = (0..self.header.len()).filter(|at| !wanted.is_empty() && plain(self.name(*at)) == wanted);
            alike.next().filter(|_| alike.next().is_none())
        })
    }

    fn missing(&self, name: &str) -> InputError {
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

    fn warning(&self, position: usize, message: String) -> Warning {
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
fn decimal(text: &str) -> Option<f64> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'e' | b'E' | b'+' | b'-'));
    text.parse::<f64>().ok().filter(|number| is_number && *number >= 0.0 && number.is_finite())
}

/// The same, if it has no fraction.
fn whole_number(text: &str) -> Option<i64> {
    // Beyond 2^53 a float has no place for a fraction.
    let exact = |number: &f64| number.fract() == 0.0 && *number <= 9_007_199_254_740_992.0;
    text.parse::<i64>().ok().or_else(|| decimal(text).filter(exact).map(|number| number as i64))
}

/// Reads the fields of one row, and collects their errors.
struct Reading<'t> {
    table: &'t Table,
    row: &'t Row,
    errors: Vec<InputError>,
}

impl<'t> Reading<'t> {
    fn text(&self, column: usize) -> &'t str {
        self.row.fields.get(column).unwrap_or_default().trim()
    }

    fn wrong(&mut self, column: usize, message: &str, expected: &str) {
        let name = self.table.header.get(column).unwrap_or_default();
        let error = InputError::new(&self.table.shown, Some(self.row.place(column)), name, message.to_owned());
        self.errors.push(error.expecting(expected));
    }

    fn whole(&mut self, column: usize, most: i64) -> i64 {
        let text = self.text(column);
        match whole_number(text).filter(|number| (0..=most).contains(number)) {
            Some(number) => number,
            None => {
                let bound = if most == i64::MAX { "or more".to_owned() } else { format!("to {most}") };
                let message = format!("\"{}\" is not valid here", short(text));
                self.wrong(column, &message, &format!("a whole number, 0 {bound}"));
                0
            }
        }
    }

    fn cpu(&mut self, column: usize, openb: bool) -> i64 {
        if openb { self.whole(column, MOST_AMOUNT) } else { self.quantity(column, |quantity| quantity.milli_value()) }
    }

    fn memory(&mut self, column: usize, openb: bool) -> i64 {
        if openb {
            self.whole(column, MOST_AMOUNT >> 20) << 20
        } else {
            self.quantity(column, |quantity| quantity.value())
        }
    }

    fn quantity(&mut self, column: usize, of: fn(&clustersim_objects::Quantity) -> i64) -> i64 {
        let text = self.text(column);
        match parse_quantity(text).map(|quantity| of(&quantity)).filter(|amount| (0..=MOST_AMOUNT).contains(amount)) {
            Some(amount) => amount,
            None => {
                let message = format!("\"{}\" is not a quantity", short(text));
                let expected = if text.contains(',') { POINT } else { Unit::Quantity.examples() };
                self.wrong(column, &message, expected);
                0
            }
        }
    }

    /// A number of seconds, or a duration with units; `None` if the field is empty.
    fn span(&mut self, column: usize) -> Option<Duration> {
        let text = self.text(column);
        if text.is_empty() {
            return None;
        }
        let span = match text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
            true => parse_duration(&format!("{text}s")),
            false => parse_duration(text).or_else(|| decimal(text).map(Duration::from_secs_f64)),
        };
        if span.is_none() {
            let seconds = "a number of seconds, or a duration such as \"5m30s\"";
            let expected = if text.contains(',') { POINT } else { seconds };
            self.wrong(column, &format!("\"{}\" is not a time", short(text)), expected);
        }
        span
    }
}
