//! Reads the CSV files of a trace into rows of whole numbers.
//!
//! Columns may be separated by commas, semicolons or tabs, as spreadsheets write them. An error
//! names the file, line and column. If the file has all columns, and each row has as many fields as
//! the header, all wrong fields are reported together.

use std::borrow::Cow;

use clustersim_base::{Duration, Order};
use clustersim_manifest::{InputError, Node, Place, Step};
use clustersim_scheduler::policies::{MOST_GPUS, WHOLE_GPU};

use super::table::{CsvRow, CsvTable, Wanted, decimal, text_of};
use super::{Lowering, at, short};
use crate::file::{NodeColumns, PodColumns, Trace, TraceFormat};
use crate::shipped;
use crate::units::{Unit, parse_duration, parse_quantity};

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

    /// Reports an error if the machine lacks the memory for a file, and for this many of its pods.
    pub fn fit_into_memory(&mut self, shown: &str, text: &str, arrivals: usize) -> Option<()> {
        let checked = crate::memory::check_trace(text, arrivals);
        checked.map_err(|why| self.errors.push(InputError::new(shown, None, "", why))).ok()
    }

    /// The text of one of the trace's files. Files that are not shipped are copied into the
    /// resolved scenario.
    pub fn trace_text(&mut self, trace: &Trace, name: &str, field: &str) -> Option<Text> {
        let path = at("trace", field);
        if let Some(text) = trace.files.get(name) {
            self.fit_into_memory(name, text, 0)?;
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
        self.fit_into_memory(&shown, &text, 0)?;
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
}

/// `lists/openb_pod_list_default.csv.gz` is called `openb_pod_list_default`.
fn stem(name: &str) -> String {
    let base = name.rsplit(['/', '\\']).next().unwrap_or(name);
    base.trim_end_matches(".gz").trim_end_matches(".csv").to_owned()
}

/// The same, if it has no fraction.
fn whole_number(text: &str) -> Option<i64> {
    // Beyond 2^53 a float has no place for a fraction.
    let exact = |number: &f64| number.fract() == 0.0 && *number <= 9_007_199_254_740_992.0;
    text.parse::<i64>().ok().or_else(|| decimal(text).filter(exact).map(|number| number as i64))
}

/// Reads the fields of one row, and collects their errors.
struct Reading<'t> {
    table: &'t CsvTable,
    row: &'t CsvRow,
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
