//! The tables of API servers that have limits.

use std::io;

use clustersim_protocol::wire::load::percentile;

use super::{Rows, elapsed, instant};
use crate::Report;

/// One row for each sample of each running server.
pub fn servers(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for sample in &report.model.record.samples {
        for (server, number) in sample.api.iter().zip(1..) {
            let Some(server) = server else { continue };
            rows.row([
                instant(report, sample.at),
                format!("apiserver-{number}"),
                format!("{}.{:03}", server.cpu_milli / 1000, server.cpu_milli % 1000),
                server.memory_bytes.to_string(),
                server.seats.to_string(),
                server.queued.to_string(),
                server.answered.to_string(),
                server.refused.to_string(),
                server.latency_p99.map(elapsed).unwrap_or_default(),
                server.list_latency_p99.map(elapsed).unwrap_or_default(),
            ])?;
        }
    }
    Ok(())
}

/// One row for each client, verb and resource.
pub fn requests(report: &Report, rows: &mut Rows) -> io::Result<()> {
    for (class, tally) in &report.model.record.ending.api_requests {
        let [p50, p99] = [50, 99].map(|share| percentile(&tally.latencies, share).map(elapsed).unwrap_or_default());
        rows.row([
            class.client.to_string(),
            class.verb.name().to_owned(),
            class.resource.to_string(),
            tally.level.to_string(),
            tally.latencies.count().to_string(),
            tally.refused.to_string(),
            tally.timed_out.to_string(),
            elapsed(tally.cpu),
            p50,
            p99,
        ])?;
    }
    Ok(())
}
