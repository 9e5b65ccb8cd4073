//! The nodes of a CSV file.

use clustersim_base::Name;
use clustersim_manifest::InputError;
use clustersim_scheduler::policies::MOST_GPUS;

use crate::columns::Wanted;
use crate::layout::{CPU, GPUS, MEMORY, in_units_of_openb};
use crate::table::CsvTable;
use crate::values::Dimension;
use crate::{Findings, Text, names};

#[derive(Clone, Debug, Default)]
pub struct NodeRow {
    pub line: u32,
    pub name: Name,
    /// Thousandths of a core.
    pub cpu: i64,
    /// Bytes.
    pub memory: i64,
    pub gpus: usize,
    pub model: String,
}

/// The names that a scenario gives to the columns of a file.
pub struct NodeNames<'a> {
    pub name: Option<&'a str>,
    pub cpu: Option<&'a str>,
    pub memory: Option<&'a str>,
    pub gpus: Option<&'a str>,
    pub gpu_model: Option<&'a str>,
}

fn wanted<'a>(names: Option<&NodeNames<'a>>) -> [Wanted<'a>; 5] {
    let Some(names) = names else {
        let [name, cpu, memory, gpus] = ["sn", "cpu_milli", "memory_mib", "gpu"].map(Wanted::required);
        return [name, cpu, memory, gpus, Wanted::optional("model")];
    };
    [
        Wanted::required("name").or("node nodename nodeid hostname host machine machineid sn id").unless(names.name),
        Wanted::required("cpu").of(Dimension::Cpu).or(CPU).unless(names.cpu),
        Wanted::required("memory").of(Dimension::Memory).or(MEMORY).unless(names.memory),
        Wanted::optional("gpus").of(Dimension::Gpus).or(GPUS).unless(names.gpus),
        Wanted::optional("gpu_model").unless(names.gpu_model),
    ]
}

/// Reads a CSV file. Without `names`, it has the format of openb.
pub fn read(text: &Text, names: Option<&NodeNames>, findings: &mut Findings) -> Option<Vec<NodeRow>> {
    let table = CsvTable::read(text, findings)?;
    let [Some(name), Some(cpu), Some(memory), gpus, model] = table.columns(wanted(names), findings)? else {
        return None;
    };
    let [cpu, memory] = if names.is_none() { in_units_of_openb(cpu, memory) } else { [cpu, memory] };
    let mut rows = Vec::new();
    table.for_each_row(findings, &mut |cells| {
        if cells.text(name).is_empty() {
            cells.wrong(name, "the node has no name".to_owned(), "a name");
        }
        let gpus = gpus.filter(|column| !cells.text(*column).is_empty());
        rows.push(NodeRow {
            line: cells.row.line,
            name: cells.text(name).into(),
            cpu: cells.amount(cpu, Dimension::Cpu),
            memory: cells.amount(memory, Dimension::Memory),
            gpus: gpus.map_or(0, |column| cells.whole(column, MOST_GPUS as i64)) as usize,
            model: cells.text(model).to_owned(),
        });
    });
    names::refuse_repeated(text, rows.iter().map(|row| (row.name.as_str(), row.line)).collect(), "node", findings);
    if rows.is_empty() && findings.errors.is_empty() {
        findings.errors.push(InputError::new(&text.shown, None, "", "the file has no nodes".to_owned()));
    }
    Some(rows)
}
