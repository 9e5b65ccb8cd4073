//! The buttons of the live page. Each sends a request that any other client could send.
//!
//! Invariant: the page and each item keep their buttons and the order of these. A button that can't
//! work now is disabled.

mod cluster;
mod hosts;

use clustersim_base::Time;
use clustersim_report::page::{Action, Page};
use clustersim_simulator::engine::plan::Ends;
use clustersim_simulator::host::sim::world::FaultOf;
use serde_json::{Value, json};

use crate::session::{FaultStatus, Simulation};

/// The name of the page in `managedFields` and in facts.
pub const MANAGER: &str = "sim-page";

/// The faults of a run, by their numbers for `sim ctl`.
struct Faults<'r> {
    all: Vec<FaultStatus<'r>>,
    owners: Vec<FaultOf>,
    now: Time,
}

impl Faults<'_> {
    fn is_active(&self, number: usize) -> bool {
        let fault = &self.all[number];
        fault.ends != Ends::AtOnce && fault.at <= self.now && fault.until.is_none_or(|until| until > self.now)
    }

    fn can_end(&self, number: usize) -> bool {
        self.is_active(number) && self.all[number].ends == Ends::WhenUndone
    }

    fn number_of(&self, owner: FaultOf) -> Option<usize> {
        self.owners.iter().position(|it| *it == owner)
    }

    fn end(&self, label: &str, number: usize) -> Action {
        action(label, "DELETE", format!("/sim/v1/faults/{}", number + 1), json!({}))
            .unless(!self.is_active(number), "The fault is over")
            .unless(!self.can_end(number), "The fault ends by itself")
    }
}

/// Adds the buttons of the page, and those of the selected item. `start` is that of the plan.
pub fn add(run: &impl Simulation, start: Time, selected: &str, page: &mut Page) {
    let all = run.faults();
    let owners = match run.cluster() {
        Some(cluster) => cluster.fault_numbers(),
        None => (0..all.len()).map(FaultOf::Hosts).collect(),
    };
    let faults = Faults { all, owners, now: run.now() };
    let mut of_item = Vec::new();
    if let Some(cluster) = run.cluster() {
        page.actions = cluster::general(cluster, page);
        of_item = cluster::of_item(cluster, &faults, selected, page);
    }
    if let Some(hosts) = run.hosts() {
        hosts::add_faults(hosts, &faults, start, page);
        page.actions.extend(hosts::general(hosts, page));
        let is_down = hosts::is_registry_down(hosts, &faults) || run.cluster().is_some_and(cluster::is_registry_down);
        let stop = fault("Stop the registries", json!({ "registryDown": true }));
        page.actions.push(stop.unless(is_down, "The registries are down"));
        of_item.extend(hosts::of_item(hosts, &faults, selected, page));
    }
    let has_none = !(0..faults.all.len()).any(|number| faults.can_end(number));
    let end_all = action("End all faults", "DELETE", "/sim/v1/faults/all".to_owned(), json!({}));
    page.actions.push(end_all.unless(has_none, "No fault is active"));
    if let Some(id) = page.find(selected) {
        page.items[id.0].detail.get_or_insert_default().actions = of_item;
    }
}

fn action(label: &str, method: &'static str, path: String, body: Value) -> Action {
    Action {
        label: label.to_owned(),
        method,
        path,
        body: body.to_string(),
        amount: None,
        question: None,
        obstacle: None,
    }
}

fn fault(label: &str, fault: Value) -> Action {
    action(label, "POST", "/sim/v1/faults".to_owned(), fault)
}

fn kill(label: &str, process: &str) -> Action {
    fault(label, json!({ "kill": [process], "for": "30s" }))
}
