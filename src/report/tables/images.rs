//! `images.csv`: where the time of pulls, builds and pushes went.

use std::io;

use clustersim_base::{Order, Time};

use super::{Rows, elapsed, instant};
use crate::Report;
use crate::model::path_name;
use crate::transfers::{durations, result};

pub(super) const HEADER: &str = "time,action,image,node,pod,registry,result,seconds,waiting,resolving,transferring,\
                                 unpacking,bytes,layers,layers_present,layers_mounted,retries";

/// One row per pull, build, push and removal, in order of time.
pub(super) fn rows(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let (log, end) = (&report.model.record.images, report.model.end);
    let mut all: Vec<(Time, Vec<String>)> = Vec::new();
    let mut add = |at: Time, cells: &[(&str, &dyn ToString)]| {
        let cell = |column| cells.iter().find(|(name, _)| *name == column).map(|(_, value)| value.to_string());
        let rest = HEADER.split(',').skip(1).map(|column| cell(column).unwrap_or_default());
        all.push((at, [instant(report, at)].into_iter().chain(rest).collect()));
    };
    for build in &log.builds {
        let result = if build.begun + build.takes <= end { &build.summary } else { "unfinished" };
        let seconds = elapsed(build.takes.min(end.since(build.begun)));
        add(build.begun, &[("action", &"build"), ("image", &build.image), ("result", &result), ("seconds", &seconds)]);
    }
    for transfer in &log.transfers {
        let (whole, [waiting, resolving, transferring, unpacking]) = durations(transfer, end);
        add(
            transfer.phases(end)[0],
            &[
                ("action", &if transfer.node.is_some() { "pull" } else { "push" }),
                ("image", &transfer.image),
                ("node", &transfer.node.clone().unwrap_or_default()),
                ("pod", &transfer.pods.iter().map(path_name).collect::<Vec<_>>().join(" ")),
                ("registry", &transfer.server),
                ("result", &result(transfer, end)),
                ("seconds", &elapsed(whole)),
                ("waiting", &elapsed(waiting)),
                ("resolving", &elapsed(resolving)),
                ("transferring", &elapsed(transferring)),
                ("unpacking", &elapsed(unpacking)),
                ("bytes", &transfer.bytes),
                ("layers", &transfer.layers),
                ("layers_present", &transfer.present),
                ("layers_mounted", &transfer.mounted),
                ("retries", &transfer.retries),
            ],
        );
    }
    for removal in &log.removals {
        add(
            removal.at,
            &[
                ("action", &"remove"),
                ("image", &removal.image),
                ("node", &removal.node),
                ("result", &"ok"),
                ("bytes", &removal.freed),
            ],
        );
    }
    all.order_by_key(|(at, _)| *at);
    all.into_iter().try_for_each(|(_, cells)| rows.row(cells))
}
