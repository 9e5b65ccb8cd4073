//! `replicas.csv`: a row whenever the numbers of a workload's pods change. `serving` counts the
//! ready pods that really run, and is empty for Jobs. The others are the control plane's view.

use std::io;

use clustersim_base::Order;

use super::{Rows, instant};
use crate::Report;

pub const HEADER: &str = "time,workload,kind,desired,ready,available,serving";

pub fn rows(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let model = &report.model;
    let mut changes = Vec::new();
    for number in 0..model.workloads.len() {
        let all = model.replicas_over_time(number);
        // A window begins with the numbers that each workload has then.
        let first = all.partition_point(|(step, _)| step.at <= report.window.start).saturating_sub(1);
        for (step, serving) in &all[first..] {
            let counts = [Some(step.wanted), Some(step.ready), Some(step.available), *serving];
            changes.push((step.at.max(report.window.start), number, counts));
        }
    }
    changes.order_by_key(|(at, number, _)| (*at, *number));
    for (at, number, counts) in changes {
        let names =
            [instant(report, at), model.workload_name(number), model.workloads[number].key.kind().name().to_owned()];
        rows.row(names.into_iter().chain(counts.map(|count| count.map(|it| it.to_string()).unwrap_or_default())))?;
    }
    Ok(())
}
