//! The tables of runs that simulate only the scheduler, in the format of the published study.
//!
//! `allocation.csv` and `fragmentation.csv` have one column for each per cent of all GPUs that pods
//! have requested so far. The values are the percentages of GPUs in use, and of free GPUs that no
//! pod can use. `unplaced.csv` groups the pods that fit no node, and `placements.csv` lists all
//! pods in the order of arrival.

use std::io;
use std::path::Path;

use clustersim_scheduler::policies::Devices;
use clustersim_simulator::engine::record::{Column, Curve, Results, Unplaced};

use crate::{Exporter, Report, sheet};

/// The row of a run in a table.
#[derive(Clone, Copy)]
pub struct Row<'r> {
    pub workload: &'r str,
    pub label: &'r str,
    pub load_per_mille: u64,
    pub seed: u64,
    pub gpus: u64,
    pub curve: &'r Curve,
}

impl<'r> Row<'r> {
    pub fn new(results: &'r Results, seed: u64) -> Row<'r> {
        let Results { workload, label, load_per_mille, gpus, curve, .. } = results;
        Row { workload, label, load_per_mille: *load_per_mille, seed, gpus: *gpus, curve }
    }
}

/// `allocation.csv`.
pub fn allocation(rows: &[Row]) -> Vec<u8> {
    table(rows, true, |column| column.allocation)
}

/// `fragmentation.csv`.
pub fn fragmentation(rows: &[Row]) -> Vec<u8> {
    table(rows, false, |column| column.fragment)
}

fn table(rows: &[Row], with_gpus: bool, value: fn(&Column) -> Option<u32>) -> Vec<u8> {
    let columns = rows.iter().map(|row| row.curve.columns.len()).max().unwrap_or(0);
    let mut header: Vec<String> = ["workload", "sc_policy", "tune", "seed"].map(str::to_owned).to_vec();
    header.extend(with_gpus.then(|| "total_gpus".to_owned()));
    header.extend((0..columns).map(|percent| percent.to_string()));
    let body = rows.iter().map(|row| {
        let mut cells =
            vec![row.workload.to_owned(), row.label.to_owned(), decimal(row.load_per_mille, 3), row.seed.to_string()];
        cells.extend(with_gpus.then(|| row.gpus.to_string()));
        let cell = |column: usize| {
            row.curve.columns.get(column).and_then(value).map_or_else(String::new, |v| decimal(u64::from(v), 2))
        };
        cells.extend((0..columns).map(cell));
        cells
    });
    sheet::to_bytes(std::iter::once(header).chain(body))
}

/// A decimal number with as few digits as necessary, but at least one: `90.0`, `1.25`.
pub(crate) fn decimal(value: u64, digits: u32) -> String {
    let scale = 10u64.pow(digits);
    let fraction = format!("{:0width$}", value % scale, width = digits as usize);
    let fraction = fraction.trim_end_matches('0');
    format!("{}.{}", value / scale, if fraction.is_empty() { "0" } else { fraction })
}

/// A file of a study.
struct File {
    name: &'static str,
    bytes: fn(&Results, u64) -> Vec<u8>,
}

const FILES: [File; 4] = [
    File { name: "allocation.csv", bytes: |results, seed| allocation(&[Row::new(results, seed)]) },
    File { name: "fragmentation.csv", bytes: |results, seed| fragmentation(&[Row::new(results, seed)]) },
    File { name: "unplaced.csv", bytes: |results, _| unplaced(results) },
    File { name: "placements.csv", bytes: |results, _| placements(results) },
];

pub fn exporters() -> Vec<Box<dyn Exporter>> {
    FILES.into_iter().map(|file| Box::new(file) as Box<dyn Exporter>).collect()
}

impl Exporter for File {
    fn file(&self) -> &'static str {
        self.name
    }

    fn applies(&self, report: &Report) -> bool {
        report.study().is_some()
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        let results = report.study().ok_or_else(|| io::Error::other("the run did not simulate the scheduler alone"))?;
        std::fs::write(path, (self.bytes)(results, report.model.record.scenario.seed))
    }
}

fn unplaced(results: &Results) -> Vec<u8> {
    let header = ["cpu_milli", "num_gpu", "gpu_milli", "num_pod"].map(str::to_owned).to_vec();
    let row = |group: &Unplaced| {
        [group.cpu_milli, group.gpus, group.gpu_milli, group.pods].map(|number| number.to_string()).to_vec()
    };
    sheet::to_bytes(std::iter::once(header).chain(results.unplaced.iter().map(row)))
}

fn placements(results: &Results) -> Vec<u8> {
    let header = ["number", "pod", "node", "gpus"].map(str::to_owned).to_vec();
    let body = results.placements.iter().enumerate().map(|(number, placement)| {
        let gpus: Vec<String> = Devices(placement.devices).iter().map(|gpu| gpu.to_string()).collect();
        let node = placement.node.as_ref().map_or_else(String::new, ToString::to_string);
        vec![(number + 1).to_string(), placement.pod.to_string(), node, gpus.join("-")]
    });
    sheet::to_bytes(std::iter::once(header).chain(body))
}
