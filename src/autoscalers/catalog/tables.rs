//! The shipped instance types of EKS, AKS and GKE, and their prices by region.
//!
//! `tables/README.md` describes the files. A process unpacks a table when it first needs it, and
//! all its runs share the result.
//!
//! A region without prices gets those of the default region. A type that is newer than the region's
//! price list gets its price in the default region, and Karpenter orders it only if no other type
//! fits. Karpenter does not order any other type that the region's list lacks, unless a node
//! already has it.

use std::io::Read;
use std::sync::{LazyLock, OnceLock};

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::Quantity;
use clustersim_protocol::wire::scaling::Price;

use super::sizes::Hardware;
use super::{AMD_GPU, GPU, InstanceType, NEURON, Provider, labels};

/// The columns of `eks.csv` that count a resource.
const RESOURCES: [(&str, &str); 6] = [
    ("gpus", GPU),
    ("amdGpus", AMD_GPU),
    ("neurons", NEURON),
    ("neuronCores", "aws.amazon.com/neuroncore"),
    ("podEni", "vpc.amazonaws.com/pod-eni"),
    ("efa", "vpc.amazonaws.com/efa"),
];

/// The width of a band of interruptions, in per cent.
const BAND: u8 = 5;

struct Table {
    date: &'static str,
    columns: Vec<&'static str>,
    lines: Vec<&'static str>,
    /// The lines by their first cells.
    rows: SortedMap<&'static str, &'static str>,
}

impl Table {
    fn unpack(bytes: &[u8]) -> Table {
        let mut text = String::new();
        flate2::read::GzDecoder::new(bytes).read_to_string(&mut text).expect("a shipped table is text in gzip");
        let text: &'static str = text.leak();
        let date = text.lines().next().unwrap_or_default().trim_start_matches("# ");
        let mut lines = text.lines().filter(|line| !line.starts_with('#'));
        let columns = lines.next().unwrap_or_default().split(',').collect();
        let lines: Vec<&'static str> = lines.collect();
        let rows = lines.iter().filter_map(|line| Some((line.split(',').next()?, *line))).collect();
        Table { date, columns, lines, rows }
    }

    fn number(&self, name: &str, column: &str) -> Option<f64> {
        let at = self.columns.iter().position(|it| *it == column)?;
        self.rows.get(name)?.split(',').nth(at)?.parse().ok()
    }

    fn row(&self, name: &str) -> Option<Row> {
        Some(Row(self.columns.iter().copied().zip(self.rows.get(name)?.split(',')).collect()))
    }
}

/// The cells of a type, each with the name of its column.
pub(super) struct Row(Vec<(&'static str, &'static str)>);

impl Row {
    /// Empty if the table has no such column.
    pub fn cell(&self, column: &str) -> &'static str {
        self.0.iter().find(|(it, _)| *it == column).map_or("", |(_, cell)| cell)
    }

    /// The filled cells from one column on.
    pub fn cells_from(&self, first: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.0.iter().copied().skip_while(move |(column, _)| *column != first).filter(|(_, cell)| !cell.is_empty())
    }

    fn count(&self, column: &str) -> Option<i64> {
        self.cell(column).parse().ok()
    }
}

macro_rules! table {
    ($name:literal) => {{
        static TABLE: LazyLock<Table> =
            LazyLock::new(|| Table::unpack(include_bytes!(concat!("tables/", $name, ".csv.gz"))));
        &*TABLE
    }};
}

fn types_table(provider: Provider) -> &'static Table {
    match provider {
        Provider::Eks => table!("eks"),
        Provider::Gke => table!("gke"),
        Provider::Aks => table!("aks"),
    }
}

fn prices_table(provider: Provider) -> &'static Table {
    match provider {
        Provider::Eks => table!("eks-prices"),
        Provider::Gke => table!("gke-prices"),
        Provider::Aks => table!("aks-prices"),
    }
}

fn spot_table(provider: Provider) -> &'static Table {
    match provider {
        Provider::Eks => table!("eks-spot-savings"),
        Provider::Gke => table!("gke-spot-prices"),
        Provider::Aks => table!("aks-spot-prices"),
    }
}

pub(super) fn row(provider: Provider, name: &str) -> Option<Row> {
    types_table(provider).row(name)
}

/// The region that has the newest and the most prices.
pub const fn home_region(provider: Provider) -> &'static str {
    match provider {
        Provider::Eks => "us-east-1",
        Provider::Gke => "us-central1",
        Provider::Aks => "eastus",
    }
}

/// The regions that have prices.
pub fn regions(provider: Provider) -> &'static [Name] {
    static REGIONS: [OnceLock<Vec<Name>>; 3] = [const { OnceLock::new() }; 3];
    REGIONS[provider as usize]
        .get_or_init(|| prices_table(provider).columns[1..].iter().map(|it| Name::new(it)).collect())
}

/// The dates of a region's on-demand and spot prices.
pub fn dates(provider: Provider, region: &str) -> [&'static str; 2] {
    let on_demand = if region == home_region(provider) { types_table(provider) } else { prices_table(provider) };
    [on_demand.date, spot_table(provider).date]
}

/// What a type costs in a region.
#[derive(Clone, Copy, Debug)]
pub struct Listing {
    pub on_demand: Price,
    pub spot: Option<Price>,
    /// See [`InstanceType::interruptions`].
    pub interruptions: Option<u8>,
}

/// `None` if the type has no price in the region.
pub fn listing(provider: Provider, region: &str, name: &str) -> Option<Listing> {
    let is_home = region == home_region(provider);
    let price = match is_home {
        true => types_table(provider).number(name, "price"),
        false => prices_table(provider).number(name, region),
    }?;
    let (spot, band) = match provider {
        Provider::Eks => (
            spot_table(provider).number(name, region).map(|saving| price * (100.0 - saving) / 100.0),
            table!("eks-spot-interruptions").number(name, region),
        ),
        Provider::Gke | Provider::Aks if is_home => (types_table(provider).number(name, "spotPrice"), None),
        Provider::Gke | Provider::Aks => (spot_table(provider).number(name, region), None),
    };
    let (on_demand, spot) = (Price::from_dollars(price), spot.map(Price::from_dollars));
    Some(Listing { on_demand, spot, interruptions: band.map(|band| band as u8 * BAND) })
}

/// Whether the regional lists cover a type. A region without a price for such a type does not sell
/// it. The other types are newer than the lists.
pub fn is_in_regional_lists(provider: Provider, name: &str) -> bool {
    prices_table(provider).rows.contains_key(name)
}

/// All types of a provider, without zones and prices.
pub struct Shipped {
    /// Sorted by name.
    pub types: Vec<InstanceType>,
    /// The labels that any of them has.
    pub label_keys: SortedSet<Name>,
}

impl Shipped {
    pub fn find(&self, name: &str) -> Option<&InstanceType> {
        super::find_type(&self.types, name)
    }
}

pub fn shipped(provider: Provider) -> &'static Shipped {
    static SHIPPED: [OnceLock<Shipped>; 3] = [const { OnceLock::new() }; 3];
    SHIPPED[provider as usize].get_or_init(|| {
        let types = types_table(provider).rows.keys().filter_map(|name| shipped_type(provider, name));
        let (types, mut label_keys) = (types.collect::<Vec<_>>(), SortedSet::new());
        for key in types.iter().flat_map(|it| it.labels.keys()) {
            if !label_keys.contains(key) {
                label_keys.insert(key.clone());
            }
        }
        Shipped { types, label_keys }
    })
}

fn shipped_type(provider: Provider, name: &str) -> Option<InstanceType> {
    let row = row(provider, name)?;
    let mut hardware = Hardware {
        arch: Some(row.cell("arch")).filter(|it| !it.is_empty()).unwrap_or(labels::architecture(provider, name)).into(),
        cpu_milli: row.count("cpu")? * 1000,
        memory_mib: Quantity::parse(row.cell("memory"))?.value() >> 20,
        pods: row.count("pods"),
        addresses_per_interface: row.count("ipsPerEni").unwrap_or(0),
        local_disk_gigabytes: row.count("local-nvme"),
        has_shared_cores: ["e2-micro", "e2-small", "e2-medium"].contains(&name),
        ..Hardware::default()
    };
    for (column, resource) in RESOURCES {
        let resource = if column == "gpus" && row.cell("gpu-manufacturer") == "amd" { AMD_GPU } else { resource };
        let count = row.count(column).filter(|count| *count > 0);
        hardware.resources.extend(count.map(|count| (resource.into(), Quantity::from_units(count))));
    }
    let is_unsupported = !["", "yes"].contains(&row.cell("karpenter"));
    Some(InstanceType { is_unsupported, ..InstanceType::new(provider, name, hardware) })
}

/// The bytes that GKE's system keeps of a machine's memory, interpolated between measured sizes.
pub(super) fn kernel_bytes(arch: &str, memory: i64) -> i64 {
    let point = |line: &&str| {
        let (size, kept) = line.strip_prefix(arch)?.strip_prefix(',')?.split_once(',')?;
        Some((size.parse::<f64>().ok()?, kept.parse::<f64>().ok()?))
    };
    let (mut low, mut high) = ((0.0, 0.0), (0.0, 0.0));
    for next in table!("gke-kernel-memory").lines.iter().filter_map(point) {
        if high.0 < memory as f64 {
            (low, high) = (high, next);
        }
    }
    (low.1 + (high.1 - low.1) * (memory as f64 - low.0) / (high.0 - low.0).max(1.0)) as i64
}
