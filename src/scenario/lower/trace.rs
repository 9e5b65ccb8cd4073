//! Finds the files of a trace, and lets the crate `traces` read them.

use std::borrow::Cow;

use clustersim_manifest::{InputError, Node, Place, Step, Value};
use clustersim_traces::columns::Wanted;
use clustersim_traces::nodes::{self, NodeNames, NodeRow};
use clustersim_traces::pods::{Field, PodNames, PodRows};
use clustersim_traces::table::CsvTable;
use clustersim_traces::{Findings, Text, swf};

use super::{Lowering, at};
use crate::file::{Trace, TraceFormat};
use crate::gzip::unpacked;
use crate::shipped;

/// The text of a file, which may be compressed with gzip.
pub fn text_of(shown: &str, bytes: &[u8]) -> Result<String, InputError> {
    let plain = unpacked(bytes).map_err(|why| InputError::new(shown, None, "", why))?;
    clustersim_manifest::text(shown, &plain).map(Cow::into_owned)
}

impl Lowering<'_> {
    pub fn findings(&mut self) -> Findings<'_> {
        Findings { errors: &mut self.errors, warnings: &mut self.warnings }
    }

    pub fn trace_pods(&mut self, trace: &Trace, text: &Text) -> PodRows {
        let written = trace.pod_columns.clone().unwrap_or_default();
        let columns = [
            (Field::Name, &written.name),
            (Field::Cpu, &written.cpu),
            (Field::Memory, &written.memory),
            (Field::Gpus, &written.gpus),
            (Field::GpuMilli, &written.gpu_milli),
            (Field::GpuModels, &written.gpu_models),
            (Field::Nodes, &written.nodes),
            (Field::Workers, &written.workers),
            (Field::Arrival, &written.arrival),
            (Field::Duration, &written.duration),
            (Field::Start, &written.start),
            (Field::End, &written.end),
            (Field::Wait, &written.wait),
            (Field::Priority, &written.priority),
            (Field::Queue, &written.queue),
            (Field::Gang, &written.gang),
            (Field::Estimate, &written.estimate),
        ];
        let names = PodNames(columns.into_iter().filter_map(|(field, name)| Some((field, name.as_deref()?))).collect());
        let pods = match trace.format {
            TraceFormat::Openb => PodRows::read(text, None, &mut self.findings()),
            TraceFormat::Csv => PodRows::read(text, Some(&names), &mut self.findings()),
            TraceFormat::Swf => swf::read(text, &mut self.findings()),
        };
        pods.unwrap_or_default()
    }

    pub fn trace_nodes(&mut self, trace: &Trace, text: &Text) -> Vec<NodeRow> {
        let written = trace.node_columns.clone().unwrap_or_default();
        let names = NodeNames {
            name: written.name.as_deref(),
            cpu: written.cpu.as_deref(),
            memory: written.memory.as_deref(),
            gpus: written.gpus.as_deref(),
            gpu_model: written.gpu_model.as_deref(),
        };
        let names = (trace.format != TraceFormat::Openb).then_some(&names);
        nodes::read(text, names, &mut self.findings()).unwrap_or_default()
    }

    /// The order of arrival for one seed: (place, whether it is a node, name).
    pub fn trace_order(&mut self, text: &Text, seed: u64) -> Option<Vec<(Place, bool, String)>> {
        let table = CsvTable::read(text, &mut self.findings())?;
        let wanted = ["seed", "kind", "name"].map(Wanted::required);
        let [Some(seeds), Some(kind), Some(name)] = table.columns(wanted, &mut self.findings())? else { return None };
        let mut rows = Vec::new();
        let mut known = clustersim_base::SortedSet::new();
        table.for_each_row(&mut self.findings(), &mut |cells| {
            let of = cells.whole(seeds, i64::MAX);
            known.insert(of);
            if !["pod", "node"].contains(&cells.text(kind)) {
                cells.is_not(kind, "a valid kind", "\"pod\" or \"node\"");
            }
            if u64::try_from(of) == Ok(seed) {
                rows.push((cells.row.place(name.position), cells.text(kind) == "node", cells.text(name).to_owned()));
            }
        });
        if rows.is_empty() && self.errors.is_empty() {
            let known = known.iter().take(12).map(ToString::to_string).collect::<Vec<_>>().join(", ");
            self.errors.push(
                InputError::new(&text.shown, None, "", format!("the file has no order for seed {seed}"))
                    .expecting(format!("one of the seeds {known}")),
            );
        }
        Some(rows)
    }

    /// Reports an error if the machine lacks the memory for the rows of a file, and for this many
    /// objects.
    pub fn fit_into_memory(&mut self, text: &Text, rows: u64, objects: usize) -> Option<()> {
        let checked = crate::memory::check_trace(text.text.len(), rows, objects);
        checked.map_err(|why| self.errors.push(InputError::new(&text.shown, None, "", why))).ok()
    }

    /// The text of one of the trace's files. Files that are not shipped are copied into the
    /// resolved scenario.
    pub fn trace_text(&mut self, trace: &Trace, name: &str, field: &str) -> Option<Text> {
        let path = at("trace", field);
        if let Some(text) = trace.files.get(name) {
            let text = Text { shown: name.to_owned(), stem: stem(name), text: text.clone() };
            self.fit_into_memory(&text, text.line_count() as u64, 0)?;
            return Some(text);
        }
        let (shown, bytes): (String, Cow<'static, [u8]>) = match shipped::data(name) {
            Some(bytes) => (name.to_owned(), bytes.into()),
            None => {
                let (shown, bytes) = self.read_named(name, &path)?;
                (shown, bytes.into())
            }
        };
        let text = match text_of(&shown, &bytes) {
            Ok(text) => Text { shown, stem: stem(name), text },
            Err(error) => {
                self.errors.push(error);
                return None;
            }
        };
        self.fit_into_memory(&text, text.line_count() as u64, 0)?;
        if shipped::data(name).is_none() {
            let plain = name.rsplit(['/', '\\']).next().unwrap_or(name).trim_end_matches(".gz");
            let mut kept = plain.to_owned();
            // The scenario may name two files of one name in different folders.
            while trace.files.contains_key(&kept)
                || self.resolved.at("trace.files").is_some_and(|files| files.get(&kept).is_some())
            {
                kept.insert(0, '_');
            }
            let text_of = |text: &str| Node { value: Value::String(text.to_owned()), place: None };
            let steps = |names: &[&str]| names.iter().map(|name| Step::Key((*name).to_owned())).collect::<Vec<_>>();
            clustersim_manifest::set(&mut self.resolved, &steps(&["trace", field]), text_of(&kept))
                .expect("the trace is an object");
            clustersim_manifest::set(&mut self.resolved, &steps(&["trace", "files", &kept]), text_of(&text.text))
                .expect("files are an object");
        }
        Some(text)
    }
}

/// `lists/openb_pod_list_default.csv.gz` is called `openb_pod_list_default`.
fn stem(name: &str) -> String {
    let base = name.rsplit(['/', '\\']).next().unwrap_or(name);
    base.trim_end_matches(".gz").trim_end_matches(".csv").to_owned()
}
