//! `incidents.csv`: each time in which a Service or a workload was not available.

use std::io;

use clustersim_base::Order;

use super::{Rows, elapsed, instant};
use crate::Report;
use crate::model::{path_name, spans_days};

pub(super) const HEADER: &str = "time,kind,object,seconds,failed_requests,cause";

pub(super) fn applies(report: &Report) -> bool {
    spans_days(report.model.record) && !report.uptimes().is_empty()
}

pub(super) fn rows(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let model = &report.model;
    let mut all = Vec::new();
    for uptime in report.uptimes() {
        all.extend(uptime.incidents.iter().map(|incident| (&uptime.object, incident)));
    }
    all.order_by_key(|(_, incident)| incident.from);
    for (object, incident) in all {
        let origin = crate::measured::origin_of_incident(report, object, incident);
        rows.row([
            instant(report, incident.from).as_str(),
            object.kind().name(),
            &path_name(object),
            &elapsed(incident.length()),
            &incident.failed_requests.to_string(),
            origin.map_or("", |origin| model.description(origin)),
        ])?;
    }
    Ok(())
}
