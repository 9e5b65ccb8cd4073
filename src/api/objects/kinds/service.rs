//! Services.

pub(super) mod print;
mod strategy;

pub(crate) use strategy::check_first_letter;

use clustersim_base::{KubernetesVersion, Name};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::int_or_string::IntOrString;
use crate::intake::Strategy;
use crate::meta::{Labels, Meta, default_name, is_false};
use crate::object::fill;
use crate::print::Printer;
use crate::resource::{Names, Resource, Served};
use crate::shared::Rest;
use crate::validation::{PORT_RANGE, Violation, Violations, dns_label, labels};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Service {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: ServiceSpec,
    #[serde(skip_serializing_if = "Rest::is_empty")]
    pub status: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceSpec {
    #[serde(skip_serializing_if = "Labels::is_empty")]
    pub selector: Labels,
    pub ports: Vec<ServicePort>,
    /// `None` (as text) for a headless service. Empty until the API server has allocated an
    /// address.
    #[serde(rename = "clusterIP", skip_serializing_if = "crate::meta::empty")]
    pub cluster_ip: Name,
    #[serde(skip_serializing_if = "is_false")]
    pub publish_not_ready_addresses: bool,
    #[serde(rename = "type", skip_serializing_if = "crate::meta::empty")]
    pub kind: Name,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServicePort {
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub name: Name,
    pub port: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_port: Option<IntOrString>,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub protocol: Name,
    #[serde(flatten)]
    pub rest: Rest,
}

impl Resource for Service {
    const NAMES: Names = Names {
        kind: "Service",
        plural: "services",
        short: &["svc"],
        api_version: "v1",
        namespaced: true,
        subresources: &["status"],
        in_all: true,
    };
    const STRATEGY: Strategy = strategy::STRATEGY;
    const SERVED: Served = Served::Always;
    const ONLY_FROM_USERS: bool = true;
    const PRINTER: Printer = print::PRINTER;
    const STATUS: Option<fn(&mut Service, &Service)> = Some(|service, from| service.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest_except(
            &self.spec.rest,
            "spec",
            &["externalName", "externalTrafficPolicy", "internalTrafficPolicy", "trafficDistribution"],
        );
        if self.spec.kind == "NodePort" {
            found.field("spec", "type");
        }
        for (index, port) in self.spec.ports.iter().enumerate() {
            found.rest(&port.rest, &format!("spec.ports[{index}]"));
        }
    }

    fn set_defaults(&mut self) {
        let spec = &mut self.spec;
        default_name(&mut spec.kind, "ClusterIP");
        for port in &mut spec.ports {
            default_name(&mut port.protocol, "TCP");
            port.target_port.get_or_insert(IntOrString::Int(i64::from(port.port)));
        }
        spec.rest.default_text("sessionAffinity", "None");
        spec.rest.default_text("internalTrafficPolicy", "Cluster");
        if matches!(&*spec.kind, "NodePort" | "LoadBalancer") {
            spec.rest.default_text("externalTrafficPolicy", "Cluster");
        }
    }

    fn prepare_update(&mut self, old: &Service) {
        if self.spec.cluster_ip.is_empty() {
            self.spec.cluster_ip.clone_from(&old.spec.cluster_ip);
        }
    }

    fn validate(&self, found: &mut Vec<Violation>) {
        let spec = &self.spec;
        let headless = spec.cluster_ip == "None";
        found.require_if(spec.ports.is_empty() && !headless && spec.kind != "ExternalName", "spec.ports", "");
        let kinds = ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"];
        if !spec.kind.is_empty() && !kinds.contains(&&*spec.kind) {
            found.unsupported("spec.type", &*spec.kind, &kinds);
        }
        for (number, port) in spec.ports.iter().enumerate() {
            self.validate_port(number, port, found);
        }
        labels(&spec.selector, "spec.selector", found);
        if !matches!(&*spec.cluster_ip, "" | "None") && spec.cluster_ip.parse::<std::net::Ipv4Addr>().is_err() {
            let why = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
            found.invalid("spec.clusterIPs[0]", &*spec.cluster_ip, why);
        }
    }

    fn validate_update(&self, old: &Service, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        let (before, after) = (&old.spec.cluster_ip, &self.spec.cluster_ip);
        if !before.is_empty() && before != after && self.spec.kind != "ExternalName" {
            found.invalid("spec.clusterIPs[0]", json!([after]), "may not change once set");
        }
    }

    fn fill_in(&self, json: &mut Value) {
        let ip = &self.spec.cluster_ip;
        let has_ip = !ip.is_empty();
        fill(json, "spec", "clusterIPs", has_ip.then(|| json!([ip])));
        fill(json, "spec", "ipFamilies", has_ip.then(|| json!(["IPv4"])));
        fill(json, "spec", "ipFamilyPolicy", has_ip.then(|| json!("SingleStack")));
        fill(json, "spec", "type", Some(json!("ClusterIP")));
        fill(json, "spec", "sessionAffinity", Some(json!("None")));
        fill(json, "spec", "internalTrafficPolicy", has_ip.then(|| json!("Cluster")));
    }
}

/// Whether a Service with this selector leads to pods with these labels. An empty selector selects
/// nothing.
pub fn selects(selector: &Labels, labels: &Labels) -> bool {
    !selector.is_empty() && selector.iter().all(|(key, value)| labels.get(key) == Some(value))
}

impl Service {
    fn validate_port(&self, number: usize, port: &ServicePort, found: &mut Vec<Violation>) {
        let at = format!("spec.ports[{number}]");
        if port.name.is_empty() && self.spec.ports.len() > 1 {
            found.required(format!("{at}.name"), "");
        } else if !port.name.is_empty()
            && let Some(why) = dns_label(&port.name)
        {
            found.invalid(format!("{at}.name"), &*port.name, &why);
        }
        if self.spec.ports[..number].iter().any(|other| other.name == port.name && !port.name.is_empty()) {
            found.duplicate(format!("{at}.name"), &*port.name);
        }
        if port.port == 0 {
            found.invalid(format!("{at}.port"), 0, PORT_RANGE);
        }
        if !matches!(&*port.protocol, "" | "TCP" | "UDP" | "SCTP") {
            found.unsupported(format!("{at}.protocol"), &*port.protocol, &["SCTP", "TCP", "UDP"]);
        }
        if let Some(IntOrString::Int(target)) = &port.target_port
            && !(1..=65_535).contains(target)
        {
            found.invalid(format!("{at}.targetPort"), *target, PORT_RANGE);
        }
        if let Some(node_port) = port.rest.get("nodePort").and_then(Value::as_u64)
            && node_port != 0
            && !(30_000..=32_767).contains(&node_port)
        {
            let why = "provided port is not in the valid range. The range of valid ports is 30000-32767";
            found.invalid(format!("{at}.nodePort"), node_port, why);
        }
    }
}

impl Service {
    /// Whether it has no address of its own, so that clients connect to its pods directly.
    pub fn is_headless(&self) -> bool {
        self.spec.cluster_ip == "None"
    }
}
