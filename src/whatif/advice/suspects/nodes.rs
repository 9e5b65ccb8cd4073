//! The signs in faults of nodes and of the cloud, which no component reports.

use clustersim_analysis::Model;
use clustersim_base::{Duration, Name};
use clustersim_protocol::wire::scaling::{Blocker, Removal};
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::plan::{Impact, Plan};
use clustersim_simulator::engine::record::Record;
use serde_json::json;

use super::{Sign, Suspects};

/// A node problem detector is assumed to need this long.
const DETECTION: Duration = Duration::from_secs(30);

impl Suspects {
    pub(super) fn read_held_removals(&mut self, record: &Record) {
        for held in &record.ending.held_removals {
            if held.why == Removal::Expired {
                self.note(Sign::Expiry);
            }
            if let Blocker::Budget(budget) = &held.blocker {
                self.note(Sign::Budget);
                self.objects.insert(budget.clone(), 3);
            }
        }
    }

    pub(super) fn read_faults(&mut self, model: &Model, plan: &Plan) {
        for fault in model.faults() {
            if fault.variant.has(Impact::WithholdsMachines) {
                self.note(Sign::NoMachine);
            } else if fault.variant.has(Impact::HiddenOnNode)
                && let Some(node) = fault.targets.first()
            {
                self.note(Sign::BadNode);
                self.values.entry("badNode").or_insert(json!(node));
                self.values.entry("badAt").or_insert(format_duration(fault.at.since(model.start) + DETECTION).into());
            }
        }
        self.values.extend(plan.cloud.as_ref().map(|cloud| ("otherZones", json!(cloud.catalog.zones))));
        self.values.extend(other_type(model, plan).map(|name| ("otherType", json!(name))));
    }
}

/// The unused instance type that has the size and the architecture of the last machine, and is
/// nearest in price. Much cheaper ones share their cores.
fn other_type<'p>(model: &Model, plan: &'p Plan) -> Option<&'p Name> {
    let catalog = &plan.cloud.as_ref()?.catalog;
    let rentals = &model.record.rentals;
    let used = rentals.iter().rev().find_map(|rental| catalog.find(&rental.offering.instance_type))?;
    let alike = catalog.types.iter().filter(|other| {
        let has_size = ["cpu", "memory"].into_iter().all(|name| other.capacity.get(name) == used.capacity.get(name));
        let has_architecture = other.labels.get("kubernetes.io/arch") == used.labels.get("kubernetes.io/arch");
        has_size && has_architecture && rentals.iter().all(|rental| rental.offering.instance_type != other.name)
    });
    let nearest = alike.min_by_key(|other| other.on_demand.0.abs_diff(used.on_demand.0))?;
    Some(&nearest.name)
}
