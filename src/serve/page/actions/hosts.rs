//! The buttons for Docker hosts, and the items of their faults.

use clustersim_base::Time;
use clustersim_containers::docker::hosts::on_host;
use clustersim_report::page::{Action, Item, ItemId, Lane, Look, Millis, Page, container_id, engine_id};
use clustersim_simulator::docker::HostsRun;
use clustersim_simulator::engine::plan::Ends;
use clustersim_simulator::host::sim::world::FaultOf;
use clustersim_simulator::models::registry::Trouble;
use serde_json::json;

use super::{Faults, fault, kill};
use crate::docker::power_loss;

/// The most hosts with buttons that need no selection.
const FEW: usize = 3;

fn fault_id(number: usize) -> String {
    format!("host-fault/{}", number + 1)
}

/// Gives each lasting fault of the hosts an item and a lane, as those of a cluster have.
pub(super) fn add_faults(hosts: &HostsRun, faults: &Faults, start: Time, page: &mut Page) {
    let mut lanes = Vec::new();
    for number in (0..hosts.faults().len()).filter_map(|own| faults.number_of(FaultOf::Hosts(own))) {
        let fault = &faults.all[number];
        if fault.ends == Ends::AtOnce || fault.is_cancelled || fault.at > faults.now {
            continue;
        }
        let mut item = Item::new(fault_id(number), "Fault", fault.description.to_owned());
        let from = Millis::between(start, fault.at);
        item.enter(from, Look::Fault);
        if let Some(until) = fault.until.filter(|until| *until <= faults.now) {
            item.enter(Millis::between(start, until).max(Millis(from.0 + 1)), Look::Absent);
        }
        lanes.push(Lane::of_item(ItemId(page.items.len()), &item));
        page.items.push(item);
    }
    page.lanes.splice(..0, lanes);
}

pub(super) fn general(hosts: &HostsRun, page: &Page) -> Vec<Action> {
    let mut actions = Vec::new();
    for host in hosts.names().iter().take(FEW) {
        let of = if host.is_empty() { String::new() } else { format!(" of {host}") };
        let labels = [format!("Kill the engine{of} for 30 s"), format!("Power off the machine{of}")];
        actions.extend(of_engine(host, labels, page));
    }
    actions
}

pub(super) fn of_item(hosts: &HostsRun, faults: &Faults, selected: &str, page: &Page) -> Vec<Action> {
    let Some(item) = page.find(selected).map(|id| &page.items[id.0]) else { return Vec::new() };
    if let Some(number) = (0..faults.all.len()).find(|number| fault_id(*number) == selected) {
        vec![faults.end("End the fault", number)]
    } else if let Some(host) = hosts.names().iter().find(|host| engine_id(host) == selected) {
        of_engine(host, ["Kill for 30 s", "Power off"].map(str::to_owned), page).into()
    } else if container_id(&item.name) == selected {
        let runs = [Look::Running, Look::NotServing].contains(&item.last_look());
        let crash = |label, is_out_of_memory: bool| {
            fault(label, json!({ "containerCrash": { "workload": selected, "oomKilled": is_out_of_memory } }))
                .unless(!runs, "It does not run")
        };
        vec![crash("Crash", false), crash("Run out of memory", true)]
    } else {
        Vec::new()
    }
}

pub(super) fn is_registry_down(hosts: &HostsRun, faults: &Faults) -> bool {
    let is_active = |own: usize| faults.number_of(FaultOf::Hosts(own)).is_some_and(|number| faults.is_active(number));
    let mut all = hosts.faults().iter().enumerate();
    all.any(|(own, fault)| matches!(fault.trouble, Some((None, Trouble::Down))) && is_active(own))
}

fn of_engine(host: &str, [kill_label, power_label]: [String; 2], page: &Page) -> [Action; 2] {
    let is_down = page.find(&engine_id(host)).is_some_and(|id| page.items[id.0].last_look() == Look::Down);
    let actions = [kill(&kill_label, &on_host(host, "engine")), fault(&power_label, power_loss(host))];
    actions.map(|action| action.unless(is_down, "Docker Engine is down"))
}
