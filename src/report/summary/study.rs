//! The summary of a run that simulates only the scheduler, and its figures in `summary.json`.

use clustersim_analysis::metrics::shown_loads;
use clustersim_base::words::{count, grouped};
use clustersim_simulator::engine::record::{Column, Results};
use serde::Serialize;

use crate::tables::study::decimal;

/// The figures in `summary.json`. Shares are in per cent.
#[derive(Serialize)]
pub struct Figures<'r> {
    workload: &'r str,
    policy: &'r str,
    /// Always true: the run simulated only the scheduler.
    scheduler_alone: bool,
    order_drawn: bool,
    nodes: u64,
    gpus: u64,
    pods: usize,
    placed: usize,
    /// The number of GPUs that were requested, and that are in use.
    gpus_arrived: f64,
    gpus_used: f64,
    /// One value for each per cent of requested GPUs.
    allocation: Vec<Option<f64>>,
    fragmentation: Vec<Option<f64>>,
}

pub fn figures(results: &Results) -> Figures<'_> {
    let percent = |value: fn(&Column) -> Option<u32>| -> Vec<Option<f64>> {
        results
            .curve
            .columns
            .iter()
            .map(|column| value(column).map(|hundredths| f64::from(hundredths) / 100.0))
            .collect()
    };
    Figures {
        workload: &results.workload,
        policy: &results.policy,
        scheduler_alone: true,
        order_drawn: results.drawn,
        nodes: results.nodes,
        gpus: results.gpus,
        pods: results.placements.len(),
        placed: placed(results),
        gpus_arrived: results.arrived_milli as f64 / 1000.0,
        gpus_used: results.used_milli as f64 / 1000.0,
        allocation: percent(|column| column.allocation),
        fragmentation: percent(|column| column.fragment),
    }
}

fn placed(results: &Results) -> usize {
    results.placements.iter().filter(|placement| placement.node.is_some()).count()
}

/// Hundredths of a per cent as `95.30`, or `-` if there is no value.
pub fn percent(hundredths: Option<u32>) -> String {
    hundredths.map_or_else(|| "-".to_owned(), |value| format!("{}.{:02}", value / 100, value % 100))
}

/// The part of the summary between its first line and the expectations.
pub fn text(results: &Results) -> String {
    let order = if results.drawn { "drawn from the seed by the study's protocol" } else { "as the order file says" };
    let mut text = format!(
        "  the scheduler alone, without a control plane and without time: pods arrive one after the other and stay\n  policy {}, {} with {}, {} of {}, order {order}\n\n",
        results.policy,
        count(results.nodes as usize, "node"),
        count(results.gpus as usize, "GPU"),
        count(results.placements.len(), "pod"),
        results.workload,
    );
    text.push_str("  GPUs asked for    in use    free and of no use   (per cent of all)\n");
    for at in shown_loads(results.curve.columns.len()) {
        let column = results.curve.columns.get(at).copied().unwrap_or_default();
        let (allocation, fragment) = (percent(column.allocation), percent(column.fragment));
        text.push_str(&format!("  {at:>14}  {allocation:>8}  {fragment:>20}\n"));
    }
    let placed = placed(results);
    let rest = results.placements.len() - placed;
    text.push_str(&format!("\n  {} placed, {} found no node", count(placed, "pod"), grouped(rest as u64)));
    if let Some(most) = results.unplaced.first() {
        let gpus = match (most.gpus, most.gpu_milli) {
            (0, _) => "no GPU".to_owned(),
            (1, 1000) => "a GPU".to_owned(),
            (1, milli) => format!("{milli}/1000 of a GPU"),
            (gpus, _) => format!("{gpus} GPUs"),
        };
        let cores = decimal(most.cpu_milli, 3);
        text.push_str(&format!(": {} of them asked for {gpus} and {cores} cores", grouped(most.pods)));
    }
    text.push('\n');
    text
}
