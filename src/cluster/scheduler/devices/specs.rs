//! Reads ResourceSlices, DeviceClasses and claims (`resource.k8s.io/v1`), and finds what they have
//! beyond the simulation.

use clustersim_base::{Name, SortedMap};
use clustersim_objects::cel::Fault;
use clustersim_objects::cel::devices::{DeviceProperties, DeviceSelector, qualified};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Object, simulated_fields};
use serde_json::Value;

use super::{CLAIM, CLASS, SLICE, TEMPLATE};

const OF_SLICES: [&str; 7] =
    ["driver", "pool", "nodeName", "allNodes", "devices.name", "devices.attributes", "devices.capacity"];
const OF_CLASSES: [&str; 2] = ["selectors", "config"];
const OF_CLAIMS: [&str; 8] = [
    "devices.config",
    "devices.constraints.matchAttribute",
    "devices.constraints.requests",
    "devices.requests.name",
    "devices.requests.exactly.allocationMode",
    "devices.requests.exactly.count",
    "devices.requests.exactly.deviceClassName",
    "devices.requests.exactly.selectors",
];

/// The driver, the pool and the name of a device, or of a slice.
pub type Id = [Name; 3];

#[derive(Clone)]
pub struct Slice {
    pub id: Id,
    /// Empty if all nodes reach the devices.
    pub node: Name,
    pub generation: i64,
    /// The number of slices that the pool has in this generation.
    pub slices_of_pool: usize,
    pub devices: Vec<Device>,
}

#[derive(Clone)]
pub struct Device {
    pub id: Id,
    pub is_local: bool,
    properties: DeviceProperties,
    /// By their qualified names.
    pub attributes: SortedMap<String, Value>,
}

#[derive(Clone)]
pub struct Claim {
    pub requests: Vec<Request>,
    pub constraints: Vec<Constraint>,
}

#[derive(Clone)]
pub struct Request {
    pub name: Name,
    pub class: Name,
    pub selectors: Vec<DeviceSelector>,
    /// `None`: all devices that match.
    pub count: Option<usize>,
}

/// The devices of some requests must have one value of an attribute.
#[derive(Clone)]
pub struct Constraint {
    pub attribute: String,
    /// Empty: all.
    pub requests: Vec<Name>,
}

/// The selectors of a class or a request.
pub fn selectors(spec: &Value) -> Vec<DeviceSelector> {
    spec.list("selectors").iter().map(|selector| DeviceSelector::new(selector.text("cel.expression"))).collect()
}

impl Slice {
    pub fn of(object: &Object) -> Slice {
        let spec = object.field("spec");
        let [driver, pool, node] = ["driver", "pool.name", "nodeName"].map(|path| Name::new(spec.text(path)));
        let device = |written: &Value| {
            let attribute = |(name, value): (&str, &Value)| {
                let (domain, name) = qualified(name, &driver);
                (format!("{domain}/{name}"), value.clone())
            };
            Device {
                id: [driver.clone(), pool.clone(), written.text("name").into()],
                is_local: !node.is_empty(),
                properties: DeviceProperties::of(&driver, written),
                attributes: written.pairs("attributes").into_iter().map(attribute).collect(),
            }
        };
        Slice {
            devices: spec.list("devices").iter().map(device).collect(),
            id: [driver, pool, object.meta().name.clone()],
            node,
            generation: spec.int("pool.generation"),
            slices_of_pool: spec.int("pool.resourceSliceCount").max(0) as usize,
        }
    }
}

impl Device {
    /// Whether the selectors of a class, and then those of a request, all hold.
    pub fn matches(&self, class: &[DeviceSelector], request: &[DeviceSelector]) -> Result<bool, Fault> {
        for selector in class.iter().chain(request) {
            if !selector.matches(&self.properties)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn spec_of_claim(object: &Object) -> &Value {
    if object.kind() == TEMPLATE { object.field("spec").at("spec") } else { object.field("spec") }
}

impl Claim {
    /// Reads a ResourceClaim or a ResourceClaimTemplate.
    pub fn of(object: &Object) -> Claim {
        let spec = spec_of_claim(object);
        let request = |written: &Value| {
            let exactly = written.at("exactly");
            Request {
                name: written.text("name").into(),
                class: exactly.text("deviceClassName").into(),
                selectors: selectors(exactly),
                count: (exactly.text("allocationMode") != "All").then(|| exactly.int("count").max(1) as usize),
            }
        };
        let constraint = |written: &Value| Constraint {
            attribute: written.text("matchAttribute").to_owned(),
            requests: written.list("requests").iter().map(|name| name.text("").into()).collect(),
        };
        Claim {
            requests: spec.list("devices.requests").iter().map(request).collect(),
            constraints: spec.list("devices.constraints").iter().map(constraint).collect(),
        }
    }
}

/// Why the simulation may allocate other devices for an object than a real scheduler. `all` has the
/// objects of the cluster.
pub fn gap(object: &Object, all: &[&Object]) -> Option<String> {
    let kind = object.kind();
    let known: &[&str] = match kind {
        SLICE => &OF_SLICES,
        CLASS => &OF_CLASSES,
        CLAIM | TEMPLATE => &OF_CLAIMS,
        _ => return (kind.name() == "DeviceTaintRule").then(|| "taints of devices are not simulated".to_owned()),
    };
    if let Some(field) = simulated_fields::beyond(spec_of_claim(object), known).first() {
        return Some(format!("its field {field} is not simulated"));
    }
    if kind == SLICE || kind == CLASS {
        return None;
    }
    let slices = Vec::from_iter(all.iter().filter(|other| other.kind() == SLICE).map(|slice| Slice::of(slice)));
    for request in Claim::of(object).requests {
        let class = all.iter().find(|other| other.kind() == CLASS && other.meta().name == request.class);
        let Some(class) = class.map(|class| selectors(class.field("spec"))) else { continue };
        for device in slices.iter().flat_map(|slice| &slice.devices) {
            if let Err(why) = device.matches(&class, &request.selectors) {
                return Some(format!("a selector for {} fails on the device {} ({why})", request.name, device.id[2]));
            }
        }
    }
    None
}
