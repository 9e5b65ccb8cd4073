//! EndpointSlices, which contain the addresses of a service's endpoints (k8s.io/api
//! `discovery/v1`).

use clustersim_base::{KubernetesVersion, Name};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::intake::paths::{each_mut, fill, part, take};
use crate::intake::{Check, Strategy};
use crate::meta::Meta;
use crate::pod::PodIp;
use crate::print::look::{self, Look, or_unset, strings};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name, three_and_more};
use crate::resource::{Names, Resource, Served, Transition};
use crate::shared::Rest;
use crate::validation::{Violation, Violations, dns_label, dns_subdomain, label_value, qualified_name};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EndpointSlice {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub address_type: Name,
    pub endpoints: Vec<Endpoint>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// The label of a slice that contains the name of its service.
pub const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    pub addresses: Vec<PodIp>,
    pub conditions: EndpointConditions,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_ref: Option<TargetRef>,
}

/// A reference to the pod of an endpoint.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TargetRef {
    pub kind: Name,
    pub namespace: Name,
    pub name: Name,
    pub uid: Name,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct EndpointConditions {
    pub ready: bool,
    pub serving: bool,
    pub terminating: bool,
}

impl EndpointSlice {
    /// Whether the endpoints have ports. Otherwise kube-proxy has no rules for them: their pods
    /// have none of the named target ports.
    pub fn has_ports(&self) -> bool {
        self.rest.get("ports").and_then(serde_json::Value::as_array).is_some_and(|ports| !ports.is_empty())
    }
}

impl Resource for EndpointSlice {
    const NAMES: Names = Names {
        kind: "EndpointSlice",
        plural: "endpointslices",
        short: &[],
        api_version: "discovery.k8s.io/v1",
        namespaced: true,
        subresources: &[],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        strict,
        defaults: &[("ports[].name", r#""""#), ("ports[].protocol", r#""TCP""#)],
        check: |slice| {
            if slice["addressType"] == "IPv4" {
                slice.addresses("endpoints[].addresses[]");
                slice.format("endpoints[].addresses[]", |text| {
                    let is_of_version_6 = crate::intake::lenient_address(text)?.to_canonical().is_ipv6();
                    is_of_version_6.then(|| "must be an IPv4 address".to_owned())
                });
            }
        },
        simplify,
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::Always;
    const PRINTER: Printer =
        Printer { columns: &["Name", "AddressType", "Ports", "Endpoints", "Age"], cells, describe };
    const GENERATION: Option<fn(&EndpointSlice, &EndpointSlice) -> bool> =
        Some(|old, new| old.endpoints != new.endpoints || old.rest != new.rest || old.meta.labels != new.meta.labels);

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest_except(&self.rest, "", &["ports"]);
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        if self.address_type.is_empty() {
            found.required("addressType", "");
        } else if !matches!(&*self.address_type, "IPv4" | "IPv6" | "FQDN") {
            found.unsupported("addressType", &*self.address_type, &["FQDN", "IPv4", "IPv6"]);
        }
        let count = self.endpoints.len();
        if count > 1000 {
            found.too_many("endpoints", count, 1000);
        }
        for (number, endpoint) in self.endpoints.iter().enumerate() {
            if endpoint.addresses.is_empty() {
                let why = "must contain at least 1 address";
                found.required(format!("endpoints[{number}].addresses"), why);
            }
        }
    }

    fn validate_update(&self, old: &EndpointSlice, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        if old.address_type != self.address_type {
            found.invalid("addressType", &*self.address_type, "field is immutable");
        }
    }

    fn transitions(&self, old: Option<&EndpointSlice>, found: &mut Vec<Transition>) {
        if old.is_some_and(|old| old.endpoints != self.endpoints) {
            let ready = self.endpoints.iter().filter(|endpoint| endpoint.conditions.ready).count() as u32;
            found.push(Transition::Endpoints { ready, total: self.endpoints.len() as u32 });
        }
    }

    fn size(&self) -> usize {
        200 + 260 * self.endpoints.len()
    }
}

fn cells(slice: &Value, world: &World) -> Vec<String> {
    let ports =
        slice.list("ports").iter().map(|port| if port.has("port") { port.plain("port") } else { "*".to_owned() });
    let addresses = slice.list("endpoints").iter().flat_map(|endpoint| strings(endpoint.list("addresses")));
    let shown = |items: Vec<String>| look::or_unset(&three_and_more(&items)).to_owned();
    vec![name(slice), slice.plain("addressType"), shown(ports.collect()), shown(addresses.collect()), age(slice, world)]
}

fn describe(slice: &Value, world: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", slice.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", slice.text("metadata.namespace"));
    page.labels_and_annotations(slice);
    line!(page, 0, "AddressType:\t{}", slice.text("addressType"));
    let ports = slice.list("ports");
    if ports.is_empty() {
        page.line(0, "Ports: <unset>");
    } else {
        page.line(0, "Ports:");
        page.line(1, "Name\tPort\tProtocol");
        page.line(1, "----\t----\t--------");
    }
    for port in ports {
        let number = port.plain("port");
        line!(page, 1, "{}\t{}\t{}", or_unset(port.text("name")), or_unset(&number), port.text("protocol"));
    }
    let endpoints = slice.list("endpoints");
    page.line(0, if endpoints.is_empty() { "Endpoints: <none>" } else { "Endpoints:" });
    for endpoint in endpoints {
        line!(page, 1, "- Addresses:\t{}", strings(endpoint.list("addresses")).join(","));
        page.line(2, "Conditions:");
        line!(page, 3, "Ready:\t{}", or_unset(&endpoint.plain("conditions.ready")));
        line!(page, 2, "Hostname:\t{}", or_unset(endpoint.text("hostname")));
        if endpoint.has("targetRef") {
            line!(page, 2, "TargetRef:\t{}/{}", endpoint.text("targetRef.kind"), endpoint.text("targetRef.name"));
        }
        line!(page, 2, "NodeName:\t{}", or_unset(endpoint.text("nodeName")));
        line!(page, 2, "Zone:\t{}", or_unset(endpoint.text("zone")));
    }
    page.events(slice, world);
}

/// The type holds only IPv4 addresses, complete references and complete conditions.
fn simplify(document: &mut Value) {
    if document["addressType"] != "IPv4" {
        take(document, "endpoints");
    }
    each_mut(document, "endpoints[]", &mut |endpoint| {
        fill(endpoint, "addresses", Value::Array(Vec::new()));
        if !["kind", "namespace", "name", "uid"].iter().all(|field| endpoint["targetRef"].has(field)) {
            take(endpoint, "targetRef");
        }
        let conditions = part(endpoint, "conditions");
        fill(conditions, "ready", true.into());
        fill(conditions, "serving", conditions["ready"].clone());
        fill(conditions, "terminating", false.into());
    });
}

fn strict(slice: &mut Check) {
    slice.each("endpoints[]", |endpoint| {
        endpoint.routable("addresses[]");
        endpoint.format("hostname", dns_label);
        endpoint.format("nodeName", dns_subdomain);
        endpoint.format("hints.forZones[].name", label_value);
        endpoint.unique("hints.forZones", &["name"]);
    });
    slice.unique("ports", &["name"]);
    slice.format("ports[].name", |name| if name.is_empty() { None } else { dns_label(name) });
    slice.format("ports[].appProtocol", qualified_name);
}
