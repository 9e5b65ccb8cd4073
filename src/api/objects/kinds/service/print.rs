//! Tables and pages of services.

use serde_json::Value;

use crate::print::look::{Look, label_set, or_none, or_unset, strings};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name};

pub const PRINTER: Printer = Printer { columns: COLUMNS, cells, describe };

const COLUMNS: &[&str] = &["Name", "Type", "Cluster-IP", "External-IP", "Port(s)", "Age", "+Selector"];

fn cells(service: &Value, world: &World) -> Vec<String> {
    let addresses = service.list("spec.clusterIPs");
    let ip = addresses.first().and_then(Value::as_str).unwrap_or(service.text("spec.clusterIP"));
    let kind = if service.text("spec.type").is_empty() { "ClusterIP" } else { service.text("spec.type") };
    vec![
        name(service),
        kind.to_owned(),
        or_none(ip).to_owned(),
        external_ip(service, kind),
        port_cell(service.list("spec.ports")),
        age(service, world),
        label_set(service.at("spec.selector")),
    ]
}

fn external_ip(service: &Value, kind: &str) -> String {
    let external = strings(service.list("spec.externalIPs"));
    match kind {
        "ExternalName" => service.plain("spec.externalName"),
        "LoadBalancer" => {
            let mut all = ingress_addresses(service.list("status.loadBalancer.ingress"));
            all.extend(external);
            if all.is_empty() { "<pending>".to_owned() } else { all.join(",") }
        }
        _ => or_none(&external.join(",")).to_owned(),
    }
}

fn port_cell(ports: &[Value]) -> String {
    let one = |port: &Value| {
        let protocol = if port.text("protocol").is_empty() { "TCP" } else { port.text("protocol") };
        match port.int("nodePort") {
            0 => format!("{}/{protocol}", port.int("port")),
            node_port => format!("{}:{node_port}/{protocol}", port.int("port")),
        }
    };
    or_none(&ports.iter().map(one).collect::<Vec<_>>().join(",")).to_owned()
}

fn describe(service: &Value, world: &World, page: &mut Page) {
    let spec = service.at("spec");
    line!(page, 0, "Name:\t{}", service.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", service.text("metadata.namespace"));
    page.labels_and_annotations(service);
    line!(page, 0, "Selector:\t{}", label_set(spec.at("selector")));
    line!(page, 0, "Type:\t{}", spec.text("type"));
    if spec.has("ipFamilyPolicy") {
        line!(page, 0, "IP Family Policy:\t{}", spec.text("ipFamilyPolicy"));
    }
    let all = |field: &str| strings(spec.list(field)).join(",");
    line!(page, 0, "IP Families:\t{}", or_none(&all("ipFamilies")));
    line!(page, 0, "IP:\t{}", spec.text("clusterIP"));
    line!(page, 0, "IPs:\t{}", or_none(&all("clusterIPs")));
    if !spec.list("externalIPs").is_empty() {
        line!(page, 0, "External IPs:\t{}", all("externalIPs"));
    }
    for (title, field) in [("Desired LoadBalancer IP", "loadBalancerIP"), ("External Name", "externalName")] {
        if !spec.text(field).is_empty() {
            line!(page, 0, "{title}:\t{}", spec.text(field));
        }
    }
    let ingress = service.list("status.loadBalancer.ingress");
    if !ingress.is_empty() {
        line!(
            page,
            0,
            "LoadBalancer Ingress:\t{}",
            ingress.iter().map(ingress_with_mode).collect::<Vec<_>>().join(", ")
        );
    }
    ports(service, world, page);
    line!(page, 0, "Session Affinity:\t{}", spec.text("sessionAffinity"));
    for (title, field) in
        [("External Traffic Policy", "externalTrafficPolicy"), ("Internal Traffic Policy", "internalTrafficPolicy")]
    {
        if !spec.text(field).is_empty() {
            line!(page, 0, "{title}:\t{}", spec.text(field));
        }
    }
    if spec.int("healthCheckNodePort") != 0 {
        line!(page, 0, "HealthCheck NodePort:\t{}", spec.int("healthCheckNodePort"));
    }
    if !spec.list("loadBalancerSourceRanges").is_empty() {
        line!(page, 0, "LoadBalancer Source Ranges:\t{}", all("loadBalancerSourceRanges"));
    }
    page.events(service, world);
}

/// For example `203.0.113.7 (VIP)`, or a host name.
fn ingress_with_mode(ingress: &Value) -> String {
    match (ingress.text("ip"), ingress.text("ipMode")) {
        ("", _) => ingress.plain("hostname"),
        (ip, "") => ip.to_owned(),
        (ip, mode) => format!("{ip} ({mode})"),
    }
}

fn ports(service: &Value, world: &World, page: &mut Page) {
    let slices = slices(world, service.text("metadata.namespace"), service.text("metadata.name"));
    for port in service.list("spec.ports") {
        let name = or_unset(port.text("name"));
        let protocol = port.text("protocol");
        line!(page, 0, "Port:\t{name}\t{}/{protocol}", port.int("port"));
        let target = if port.has("targetPort") { port.plain("targetPort") } else { port.plain("port") };
        line!(page, 0, "TargetPort:\t{target}/{protocol}");
        if port.int("nodePort") != 0 {
            line!(page, 0, "NodePort:\t{name}\t{}/{protocol}", port.int("nodePort"));
        }
        line!(page, 0, "Endpoints:\t{}", endpoints_of(&slices, port.text("name")));
    }
}

/// The IP addresses of a load balancer, or its host names where it has no IP addresses.
pub fn ingress_addresses(list: &[Value]) -> Vec<String> {
    let one =
        |ingress: &Value| if ingress.text("ip").is_empty() { ingress.plain("hostname") } else { ingress.plain("ip") };
    list.iter().map(one).filter(|address| !address.is_empty()).collect()
}

/// The EndpointSlices of a service.
pub fn slices<'w>(world: &'w World, namespace: &'w str, service: &str) -> Vec<&'w Value> {
    let of = |slice: &&Value| {
        slice.at("metadata.labels").get("kubernetes.io/service-name").and_then(Value::as_str) == Some(service)
    };
    world.kind("EndpointSlice", namespace).filter(of).collect()
}

/// The first three ready endpoints of a port, and the number of the others. Endpoints that are not
/// ready are not counted. But if one follows after three ready ones, the number is printed even if
/// it is 0.
pub fn endpoints_of(slices: &[&Value], name: &str) -> String {
    const SHOWN: usize = 3;
    if slices.is_empty() {
        return "<none>".to_owned();
    }
    let (mut shown, mut more, mut count) = (Vec::new(), false, 0);
    let mut visit = |endpoint: &Value, port: Option<String>| {
        more |= shown.len() == SHOWN;
        if endpoint.has("conditions.ready") && !endpoint.flag("conditions.ready") {
            return;
        }
        if !more {
            let address = endpoint.list("addresses").first().and_then(Value::as_str).unwrap_or_default();
            shown.push(port.map_or_else(|| address.to_owned(), |port| host_and_port(address, &port)));
        }
        count += 1;
    };
    for slice in slices {
        let endpoints = slice.list("endpoints");
        if slice.list("ports").is_empty() {
            endpoints.iter().for_each(|endpoint| visit(endpoint, None));
        }
        for port in slice.list("ports").iter().filter(|port| port.text("name") == name) {
            endpoints.iter().for_each(|endpoint| visit(endpoint, Some(port.plain("port"))));
        }
    }
    if more { format!("{} + {} more...", shown.join(","), count - SHOWN) } else { shown.join(",") }
}

/// Joins an address and a port. An IPv6 address is enclosed in brackets.
pub fn host_and_port(host: &str, port: &str) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
