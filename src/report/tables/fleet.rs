//! `cost.csv` and `machines.csv`. An unknown cost is an empty cell.

use std::io;

use clustersim_base::Time;
use clustersim_objects::Key;
use clustersim_protocol::wire::scaling::Scaling;

use crate::Report;
use crate::tables::{Rows, instant, seconds};

pub const COST: &str =
    "time,nodes,starting,hourly_cost,cost,node_hours,pods_moved,pending_pods,pending_pod_seconds,failed_requests";
pub const MACHINES: &str =
    "node,group,instance_type,zone,capacity_type,price,ordered,joined,returned,hours,cost,came,went,stays";

fn cell(number: Option<f64>) -> String {
    number.map(|number| format!("{number:.6}")).unwrap_or_default()
}

pub fn cost(report: &Report, rows: &mut Rows) -> io::Result<()> {
    report.fleet.iter().flat_map(|fleet| &fleet.points).try_for_each(|point| {
        rows.row([
            instant(report, point.at),
            point.bill.nodes.to_string(),
            point.starting.to_string(),
            cell(point.hourly_cost()),
            cell(point.cost()),
            cell(Some(point.bill.node_hours)),
            point.pods_moved.to_string(),
            point.pending_pods.to_string(),
            seconds(point.pending_time.nanos().into()),
            point.failed_requests.to_string(),
        ])
    })
}

pub fn machines(report: &Report, rows: &mut Rows) -> io::Result<()> {
    let Some(fleet) = &report.fleet else { return Ok(()) };
    let time = |at: Option<Time>| at.map(|at| instant(report, at)).unwrap_or_default();
    fleet.rentals.iter().try_for_each(|rental| {
        let (hours, price) =
            (rental.hours(report.model.start, report.model.end), rental.price.map(|price| price.dollars()));
        let reason = fleet.reasons.get(&Key::node(&rental.node)).and_then(|entry| entry.fact.what.scaling());
        rows.row([
            rental.node.to_string(),
            rental.group.to_string(),
            rental.offering.instance_type.to_string(),
            rental.offering.zone.to_string(),
            rental.offering.capacity_type.name().to_owned(),
            cell(price),
            time(rental.ordered.as_ref().map(|(at, _)| *at)),
            time(rental.joined),
            time(rental.returned.map(|(at, _)| at)),
            cell(Some(hours)),
            cell(price.map(|price| price * hours)),
            rental.ordered.as_ref().map(|(_, need)| need.to_string()).unwrap_or_default(),
            rental.returned.map_or("", |(_, why)| why.name()).to_owned(),
            if let Some(Scaling::Stays(why)) = reason { why.to_string() } else { String::new() },
        ])
    })
}
