//! Collects instance types from the shipped table, the user's CSV file and the scenario. A later
//! source changes the fields that it gives.

use std::collections::BTreeMap;

use clustersim_autoscalers::catalog::{DISK, GPU, INSTANCE_TYPE, OLD_INSTANCE_TYPE, Provider};
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_manifest::{InputError, Node};
use clustersim_objects::node::labels::PLATFORM;
use clustersim_objects::{Labels, Quantity, validation};
use serde_json::{Value, json};

use super::providers::{self, AdvertisedSize};
use crate::file::{self, InstanceType};
use crate::lower::table::{Wanted, decimal, text_of};
use crate::lower::trace::Text;
use crate::lower::{Lowering, short};

pub type Amounts = BTreeMap<Name, Quantity>;

/// The most instance types of a file or a list. A provider has about 1,000.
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
    pub entries: SortedMap<String, Entry>,
    /// What the shipped prices are: `list prices of us-east-1 on 2026-01-19`.
    pub credit: &'static str,
}

#[derive(Default)]
pub struct Entry {
    pub fields: InstanceType,
    /// The user's last entry for the type, and an error with its place and no message.
    pub own: Option<(InstanceType, InputError)>,
    pub has_own_price: bool,
    pub has_own_spot_price: bool,
}

impl Entry {
    fn change(&mut self, new: InstanceType, place: InputError) {
        let old = std::mem::take(&mut self.fields);
        // A shipped spot price does not belong to the user's on-demand price.
        let old_spot_price = old.spot_price.filter(|_| new.price.is_none() || self.has_own_spot_price);
        self.has_own_price |= new.price.is_some();
        self.has_own_spot_price |= new.spot_price.is_some();
        self.own = Some((new.clone(), place));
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
            spot_price: new.spot_price.or(old_spot_price),
            zones: if new.zones.is_empty() { old.zones } else { new.zones },
        };
    }
}

/// The capacity, the allocatable resources and the labels of a type. `None` if it has no size.
pub fn shape(provider: Provider, it: &InstanceType) -> Option<(Amounts, Amounts, Labels)> {
    let number = |count: Option<u64>, default| count.map_or(default, |count| count.min(1 << 30) as i64);
    let (cpu, pods, gpus) = (it.cpu?.0, number(it.pods, 110), number(it.gpus, 0));
    let size = AdvertisedSize { cpu_milli: cpu.milli_value(), memory_mib: it.memory?.0.value() >> 20, pods, gpus };
    let mebibytes = |count: i64| Quantity::from_bytes(count.max(0) << 20);
    let (usable_cpu, usable_mib) = providers::allocatable(provider, &size);
    let usable_cpu = it.allocatable_cpu.map_or(Quantity::from_milli(usable_cpu.max(0)), |amount| amount.0);
    let usable_memory = it.allocatable_memory.map_or(mebibytes(usable_mib), |amount| amount.0);
    let amounts = |cpu, memory| {
        let all = [("cpu", cpu), ("memory", memory), ("pods", Quantity::from_units(pods))].into_iter();
        let all =
            all.chain([(DISK, mebibytes(100 << 10))]).chain(it.resources.iter().map(|(name, it)| (&**name, it.0)));
        all.chain((gpus > 0).then_some((GPU, Quantity::from_units(gpus)))).map(|(name, it)| (name.into(), it)).collect()
    };
    let arch = it.arch.as_deref().unwrap_or_else(|| providers::architecture(provider, &it.name));
    let platform = PLATFORM.into_iter().map(|(key, value)| (key, if key.ends_with("/arch") { arch } else { value }));
    let of_provider = providers::labels(provider, &it.name, arch, &size);
    let labels = platform.chain([(INSTANCE_TYPE, &*it.name), (OLD_INSTANCE_TYPE, &it.name)]);
    let labels = labels.chain(of_provider.iter().map(|(key, value)| (&**key, &**value)));
    let labels = labels.filter(|(_, value)| validation::label_value(value).is_none());
    Some((
        amounts(cpu, mebibytes(providers::capacity_mib(provider, &size)).max(usable_memory)),
        amounts(usable_cpu, usable_memory),
        labels.map(|(key, value)| (key.into(), value.into())).collect(),
    ))
}

impl Lowering<'_> {
    pub fn instance_types(&mut self, written: &file::Cloud) -> Types {
        // A table begins with two comments: what its prices are, and their source.
        let (provider, table) = match written.provider {
            file::Provider::Eks => (Provider::Eks, include_str!("eks.csv")),
            file::Provider::Gke => (Provider::Gke, include_str!("gke.csv")),
            file::Provider::Aks => (Provider::Aks, include_str!("aks.csv")),
        };
        let credit = table.lines().next().unwrap_or_default().trim_start_matches("# ");
        let shipped = self.type_rows("the shipped table".to_owned(), table).into_iter();
        let shipped = shipped.map(|(fields, ..)| (fields.name.clone(), Entry { fields, ..Entry::default() }));
        let mut entries: SortedMap<String, Entry> = shipped.collect();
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
            entries.entry(it.name.clone()).or_default().change(it, place);
        }
        entries.retain(|_, entry| entry.own.is_some() || written.shipped_types != Some(false));
        Types { provider, entries, credit }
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
        let Some(table) = self.table(&Text { shown, stem: String::new(), text: lines.join("\n") }) else {
            return Vec::new();
        };
        if let Some(row) = table.rows.get(MAX_TYPES) {
            let message = format!("{} rows are more than the limit of {MAX_TYPES}", table.rows.len());
            self.errors.push(InputError::new(&table.shown, Some(row.place(0)), "", message));
            return Vec::new();
        }
        let is_required = |name| name == "name" || (name == "price" && table.find("spotPrice").is_none());
        let wanted =
            COLUMNS.map(|(name, ..)| if is_required(name) { Wanted::required(name) } else { Wanted::optional(name) });
        let Some(positions) = self.columns(&table, wanted) else { return Vec::new() };
        let (mut rows, mut names) = (Vec::new(), SortedSet::new());
        'rows: for row in &table.rows {
            let error = |at, path: &str, message| InputError::new(&table.shown, Some(row.place(at)), path, message);
            let mut json = json!({ "name": "" });
            for ((name, read, expected), at) in COLUMNS.iter().zip(positions).filter_map(|(it, at)| Some((it, at?))) {
                let cell = row.fields[at].trim();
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
