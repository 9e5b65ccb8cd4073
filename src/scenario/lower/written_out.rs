//! The scenario with a separate entry for each fault that was drawn at random. It gives the same
//! run. `sim minimize` uses it to remove single faults.

use clustersim_base::SortedMap;
use clustersim_manifest::Node;
use clustersim_simulator::engine::plan::{FaultPlan, Processes};
use serde_json::{Value, json};

use super::Lowering;
use crate::file;
use crate::units::format_duration;

impl Lowering<'_> {
    /// `first`: the number of the first fault of each entry. Returns `None` if no fault was drawn
    /// at random.
    pub(super) fn written_out(&self, written: &[file::Fault], faults: &[FaultPlan], first: &[usize]) -> Option<Node> {
        let drawn = |fault: &file::Fault| fault.every.is_some() || fault.spread_over.is_some();
        if !written.iter().any(drawn) {
            return None;
        }
        let mut root = self.resolved.to_json();
        let Some(Value::Array(entries)) = root.get_mut("faults").map(Value::take) else { return None };
        let mut out = Vec::new();
        let mut places = SortedMap::new();
        for (index, entry) in entries.iter().enumerate() {
            places.insert(index as u64, out.len());
            if !drawn(&written[index]) {
                out.push(entry.clone());
                continue;
            }
            let last = first.get(index + 1).copied().unwrap_or(faults.len());
            out.extend(faults[first[index]..last].iter().map(|fault| self.entry(&written[index], entry, fault)));
        }
        root["faults"] = Value::Array(out);
        for expectation in root.get_mut("expectations").and_then(Value::as_array_mut).into_iter().flatten() {
            if let Some(within) = expectation.get_mut("within") {
                let number = within.get("fault").and_then(Value::as_u64).unwrap_or(0);
                within["fault"] = json!(places.get(&number));
            }
        }
        Some(Node::from_json(&root))
    }

    /// The entry for one drawn fault, based on the entry that it was drawn for.
    fn entry(&self, written: &file::Fault, entry: &Value, fault: &FaultPlan) -> Value {
        let mut entry = entry.clone();
        let fields = entry.as_object_mut().expect("a fault is an object");
        for field in ["every", "spreadOver", "until", "for"] {
            fields.remove(field);
        }
        fields.insert("at".to_owned(), json!(format_duration(fault.at.since(self.start))));
        if let Some(ends) = fault.ends() {
            fields.insert("for".to_owned(), json!(format_duration(ends.since(fault.at))));
        }
        fields.insert("description".to_owned(), json!(fault.description.as_str()));
        let kind = written.given().into_iter().find(|(_, is_given)| *is_given);
        if written.spread_over.is_some()
            && let Some(link) = fault.fault.clone().target_mut().link_mut()
            && let Some((name, _)) = kind
        {
            for (side, machines) in [("from", &link.from), ("to", &link.to)] {
                let names = Vec::from_iter(machines.iter().map(|id| &self.topology.machines[id.0 as usize].name));
                fields[name][side] = json!({ "machines": names });
            }
        }
        let target = fault.fault.target();
        let whom = match (target.processes(), target.machines()) {
            (Some(Processes::Named(processes)), _) => {
                json!(processes.iter().map(|process| self.topology.process_name(*process)).collect::<Vec<_>>())
            }
            (Some(Processes::Leader(leader)), _) => json!([leader.name()]),
            // Links and machines that are looked up stay as they are.
            (_, Some(machines)) if !target.is_link() && fault.lookup.is_none() => {
                let names = machines.iter().map(|id| self.topology.machines[id.0 as usize].name.as_str());
                let mut places = json!({ "machines": names.collect::<Vec<_>>() });
                let area = &fault.area;
                for (field, names) in [
                    ("regions", &area.regions),
                    ("zones", &area.zones),
                    ("racks", &area.racks),
                    ("groups", &area.groups),
                ] {
                    if self.cloud.is_some() && !names.is_empty() {
                        places[field] = json!(names);
                    }
                }
                places
            }
            (_, _) => return entry,
        };
        if let Some(value) = kind.and_then(|(name, _)| fields.get_mut(name)) {
            // Machines are either the whole value, or the field `on` in it.
            match value.get_mut("on") {
                Some(on) => *on = whom,
                None => *value = whom,
            }
        }
        entry
    }
}
