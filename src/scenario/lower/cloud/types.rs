//! Collects instance types from the shipped table, the user's CSV file and the scenario. A later
//! source changes the fields that it gives.

use std::collections::BTreeMap;

use clustersim_autoscalers::catalog::sizes::Hardware;
use clustersim_autoscalers::catalog::{self, GPU, Provider, labels, tables};
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_manifest::{InputError, Node};
use clustersim_objects::{Quantity, Shared};
use clustersim_traces::Text;
use clustersim_traces::columns::Wanted;
use clustersim_traces::table::CsvTable;
use clustersim_traces::values::decimal;
use serde_json::{Value, json};

use crate::file::{self, InstanceType};
use crate::lower::trace::text_of;
use crate::lower::{Lowering, short};

pub type Amounts = BTreeMap<Name, Quantity>;

/// The most instance types of a file or a list. A provider has about 1,500.
const MAX_TYPES: usize = 50_000;

/// How a cell becomes the value of its field, and what it must be.
type Column = (&'static str, fn(&str) -> Option<Value>, &'static str);

const COLUMNS: [Column; 11] = [
    ("name", |text| Some(text.into()), ""),
    ("cpu", amount, "cores, such as 2"),
    ("memory", amount, "an amount such as 8Gi"),
    ("pods", whole, "a whole number"),
    ("gpus", whole, "a whole number"),
    ("arch", |text| Some(text.into()), ""),
    ("allocatableCpu", amount, "cores, such as 1930m"),
    ("allocatableMemory", amount, "an amount such as 6903Mi"),
    ("price", dollars, "dollars per hour, such as 0.096"),
    ("spotPrice", dollars, "dollars per hour, such as 0.034"),
    ("zones", |text| Some(text.split([' ', ',']).filter(|zone| !zone.is_empty()).collect()), ""),
];

fn amount(text: &str) -> Option<Value> {
    let text = text.replace(' ', "").replace("iB", "i");
    Quantity::parse(&text).filter(|amount| !amount.is_negative()).map(|_| text.into())
}

fn whole(text: &str) -> Option<Value> {
    decimal(text).filter(|number| number.fract() == 0.0 && *number < 1e9).map(|number| (number as u64).into())
}

/// No machine costs thousands an hour, so a comma is a decimal one.
fn dollars(text: &str) -> Option<Value> {
    decimal(&text.trim_matches(['$', ' ']).replace(',', ".")).filter(|price| *price <= 100_000.0).map(Into::into)
}

/// The instance types of a scenario, before the zones and nodes of its cluster are known.
pub struct Types {
    pub provider: Provider,
    /// Whether neither the scenario nor the types of its nodes have named the provider.
    pub is_provider_open: bool,
    pub uses_shipped: bool,
    /// The user's entries by name.
    pub own: SortedMap<String, Entry>,
}

pub struct Entry {
    pub fields: InstanceType,
    /// An error with the place of the last entry for the type, and no message.
    pub place: InputError,
}

impl Entry {
    /// Whether the user gives the size, so that no node of the cluster does.
    pub fn is_sized(&self) -> bool {
        let it = &self.fields;
        it.cpu.or(it.memory).or(it.allocatable_cpu).or(it.allocatable_memory).is_some() || it.pods.or(it.gpus).is_some()
    }

    fn change(&mut self, new: InstanceType, place: InputError) {
        let old = std::mem::take(&mut self.fields);
        self.place = place;
        self.fields = InstanceType {
            name: new.name,
            cpu: new.cpu.or(old.cpu),
            memory: new.memory.or(old.memory),
            pods: new.pods.or(old.pods),
            gpus: new.gpus.or(old.gpus),
            arch: new.arch.or(old.arch),
            allocatable_cpu: new.allocatable_cpu.or(old.allocatable_cpu),
            allocatable_memory: new.allocatable_memory.or(old.allocatable_memory),
            resources: old.resources.into_iter().chain(new.resources).collect(),
            price: new.price.or(old.price),
            spot_price: new.spot_price.or(old.spot_price),
            zones: if new.zones.is_empty() { old.zones } else { new.zones },
        };
    }
}

impl Types {
    /// The sorted names of all types.
    pub fn names(&self) -> SortedSet<&str> {
        let shipped = if self.uses_shipped { &tables::shipped(self.provider).types[..] } else { &[] };
        shipped.iter().map(|it| it.name.as_str()).chain(self.own.keys().map(String::as_str)).collect()
    }

    /// A type without zones and prices. It has the size of `model`, a node of the cluster, unless
    /// the user gives one. `None` if the type or its size is not known.
    pub fn sized(&self, name: &str, model: Option<&NodeShape>) -> Option<catalog::InstanceType> {
        let (own, shipped) = (self.own.get(name), tables::shipped(self.provider).find(name));
        let mut kind = match own {
            Some(own) => self.changed(shipped, &own.fields, model)?,
            None => shipped.filter(|_| self.uses_shipped)?.clone(),
        };
        if let Some(model) = model.filter(|_| !own.is_some_and(Entry::is_sized)) {
            let mut size = [&model.capacity, &model.allocatable].map(|it| (**it).clone());
            kind.hardware.iter().for_each(|hardware| hardware.apply_given(&mut size));
            [kind.capacity, kind.allocatable] = size.map(Shared::new);
            kind.hardware = kind.hardware.filter(|_| shipped.is_some());
            kind.labels.update(|labels| {
                for (key, value) in labels.iter_mut().filter(|(key, _)| !key.ends_with("/os")) {
                    *value = model.labels.get(key).unwrap_or(value).clone();
                }
            });
        }
        Some(kind)
    }

    fn changed(
        &self,
        shipped: Option<&catalog::InstanceType>,
        own: &InstanceType,
        model: Option<&NodeShape>,
    ) -> Option<catalog::InstanceType> {
        let amount = |name: &str| model?.capacity.get(name).copied();
        let mut it = match shipped.and_then(|it| it.hardware.as_deref()) {
            Some(hardware) => hardware.clone(),
            None => Hardware {
                cpu_milli: own.cpu.map(|it| it.0).or(amount("cpu"))?.milli_value(),
                memory_mib: own.memory.map(|it| it.0).or(amount("memory"))?.value() >> 20,
                arch: match model.and_then(|it| it.labels.get("kubernetes.io/arch")) {
                    Some(arch) => arch.clone(),
                    None => labels::architecture(self.provider, &own.name).into(),
                },
                resources: amount(GPU).map(|count| (GPU.into(), count)).into_iter().collect(),
                ..Hardware::default()
            },
        };
        let number = |count: u64| count.min(1 << 30) as i64;
        it.cpu_milli = own.cpu.map_or(it.cpu_milli, |cpu| cpu.0.milli_value());
        it.memory_mib = own.memory.map_or(it.memory_mib, |memory| memory.0.value() >> 20);
        it.pods = own.pods.map(number).or(it.pods);
        it.arch = own.arch.as_deref().map_or(it.arch, Name::new);
        it.resources.extend(own.gpus.map(|count| (GPU.into(), Quantity::from_units(number(count)))));
        it.resources.retain(|_, count| !count.is_zero());
        let usable = [("cpu", own.allocatable_cpu), ("memory", own.allocatable_memory)];
        it.given.extend(usable.into_iter().filter_map(|(name, amount)| Some((name.into(), amount?.0))));
        it.given.extend(own.resources.iter().map(|(name, amount)| (Name::new(name), amount.0)));
        Some(catalog::InstanceType::new(self.provider, &own.name, it))
    }
}

impl Lowering<'_> {
    /// `first` is the type of a node of the scenario, if one has a type.
    pub fn instance_types(&mut self, written: &file::Cloud, first: Option<&str>) -> Types {
        let mut own: SortedMap<String, Entry> = SortedMap::new();
        if written.instance_types.len() > MAX_TYPES {
            let message = format!("{} types are more than the limit of {MAX_TYPES}", written.instance_types.len());
            self.error("cloud.instanceTypes", message, |error| error);
        }
        let inline = written.instance_types.iter().take(MAX_TYPES).enumerate().map(|(index, it)| {
            let path = format!("cloud.instanceTypes[{index}]");
            let (file, place) = self.place(&path);
            (it.clone(), InputError::new(&file, place, &path, String::new()))
        });
        let inline: Vec<_> = inline.collect();
        for (it, place) in written.prices.iter().flat_map(|name| self.price_file(name)).chain(inline) {
            let new = || Entry { fields: InstanceType::default(), place: place.clone() };
            own.entry(it.name.clone()).or_insert_with(new).change(it, place.clone());
        }
        let named = match written.provider {
            file::Provider::Eks => self.root.at("cloud.provider").map(|_| Provider::Eks),
            file::Provider::Gke => Some(Provider::Gke),
            file::Provider::Aks => Some(Provider::Aks),
        };
        let of_type = |name| {
            [Provider::Eks, Provider::Aks, Provider::Gke]
                .into_iter()
                .find(|it| tables::shipped(*it).find(name).is_some())
        };
        let provider = named.or_else(|| first.filter(|name| !own.contains_key(*name)).and_then(of_type));
        let (is_provider_open, uses_shipped) = (provider.is_none(), written.shipped_types != Some(false));
        Types { provider: provider.unwrap_or_default(), is_provider_open, uses_shipped, own }
    }

    /// Reads the user's file, and moves its rows into the resolved scenario.
    fn price_file(&mut self, name: &str) -> Vec<(InstanceType, InputError)> {
        let Some((shown, bytes)) = self.read_named(name, "cloud.prices") else { return Vec::new() };
        let Ok(text) = text_of(&shown, &bytes).map_err(|error| self.errors.push(error)) else { return Vec::new() };
        let rows = self.type_rows(shown, &text);
        let mut cloud = self.resolved.get("cloud").map(Node::to_json).unwrap_or_default();
        let inline = cloud["instanceTypes"].as_array().cloned().unwrap_or_default();
        cloud["instanceTypes"] = rows.iter().map(|(_, json, _)| json.clone()).chain(inline).collect();
        cloud.as_object_mut().and_then(|fields| fields.remove("prices"));
        self.resolve_field("cloud", &cloud);
        rows.into_iter().map(|(it, _, place)| (it, place)).collect()
    }

    /// Each valid row as a type and as JSON, with its place.
    fn type_rows(&mut self, shown: String, text: &str) -> Vec<(InstanceType, Value, InputError)> {
        // A blank instead of a comment keeps the numbers of the lines.
        let lines: Vec<&str> = text.lines().map(|line| if line.starts_with('#') { " " } else { line }).collect();
        let text = Text { shown, stem: String::new(), text: lines.join("\n") };
        let Some(table) = CsvTable::read(&text, &mut self.findings()) else { return Vec::new() };
        let mut all = Vec::new();
        table.for_each_row(&mut self.findings(), &mut |cells| all.push(cells.row.clone()));
        if let Some(row) = all.get(MAX_TYPES) {
            let message = format!("{} rows are more than the limit of {MAX_TYPES}", all.len());
            self.errors.push(InputError::new(&text.shown, Some(row.place(0)), "", message));
            return Vec::new();
        }
        let is_required = |name| name == "name" || (name == "price" && table.find("spotPrice").is_none());
        let wanted =
            COLUMNS.map(|(name, ..)| if is_required(name) { Wanted::required(name) } else { Wanted::optional(name) });
        let Some(positions) = table.columns(wanted, &mut self.findings()) else { return Vec::new() };
        let (mut rows, mut names) = (Vec::new(), SortedSet::new());
        'rows: for row in &all {
            let error = |at, path: &str, message| InputError::new(&text.shown, Some(row.place(at)), path, message);
            let mut json = json!({ "name": "" });
            for ((name, read, expected), at) in
                COLUMNS.iter().zip(positions).filter_map(|(it, at)| Some((it, at?.position)))
            {
                let cell = row.cell(at);
                match read(cell) {
                    _ if cell.is_empty() => {}
                    Some(value) => json[name] = value,
                    None => {
                        self.errors
                            .push(error(at, name, format!("\"{}\" is not valid", short(cell))).expecting(*expected));
                        continue 'rows;
                    }
                }
            }
            match serde_json::from_value::<InstanceType>(json.clone()) {
                Ok(it) if names.insert(it.name.clone()) => rows.push((it, json, error(0, "", String::new()))),
                Ok(it) => self.errors.push(error(0, "", format!("\"{}\" is listed twice", short(&it.name)))),
                Err(why) => self.errors.push(error(0, "", why.to_string())),
            }
        }
        rows
    }
}
