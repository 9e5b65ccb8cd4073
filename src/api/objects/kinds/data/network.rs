//! Endpoints, Ingress and IngressClass.

use serde_json::Value;

use crate::intake::{Check, Strategy, lenient_address};
use crate::kinds::service::check_first_letter;
use crate::kinds::service::print::{endpoints_of, host_and_port, ingress_addresses, slices};
use crate::print::look::{Look, or_none, or_unset, strings};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, generic, name, three_and_more};
use crate::validation::{dns_label, dns_subdomain, not_local};

pub const ENDPOINTS: Printer =
    Printer { columns: &["Name", "Endpoints", "Age"], cells: endpoints, describe: describe_endpoints };
pub const INGRESS: Printer = Printer {
    columns: &["Name", "Class", "Hosts", "Address", "Ports", "Age"],
    cells: ingress,
    describe: describe_ingress,
};
pub const INGRESS_CLASS: Printer =
    Printer { columns: &["Name", "Controller", "Parameters", "Age"], cells: ingress_class, describe: generic::any };

fn endpoints(endpoints: &Value, world: &World) -> Vec<String> {
    vec![name(endpoints), subsets(endpoints.list("subsets")), age(endpoints, world)]
}

/// The ready addresses with each port. The text is `<none>` if there are no subsets, and empty if
/// no subset has a ready address.
fn subsets(subsets: &[Value]) -> String {
    if subsets.is_empty() {
        return "<none>".to_owned();
    }
    let mut all = Vec::new();
    for subset in subsets {
        let addresses = subset.list("addresses");
        if subset.list("ports").is_empty() {
            all.extend(addresses.iter().map(|address| address.plain("ip")));
        }
        for port in subset.list("ports") {
            all.extend(addresses.iter().map(|address| host_and_port(address.text("ip"), &port.plain("port"))));
        }
    }
    three_and_more(&all)
}

fn ingress(ingress: &Value, world: &World) -> Vec<String> {
    let hosts: Vec<String> =
        ingress.list("spec.rules").iter().map(|rule| rule.plain("host")).filter(|host| !host.is_empty()).collect();
    let hosts = match hosts.len() {
        0 => "*".to_owned(),
        _ => three_and_more(&hosts),
    };
    let addresses = ingress_addresses(ingress.list("status.loadBalancer.ingress")).join(",");
    let ports = if ingress.list("spec.tls").is_empty() { "80" } else { "80, 443" };
    let class = or_none(ingress.text("spec.ingressClassName")).to_owned();
    vec![name(ingress), class, hosts, addresses, ports.to_owned(), age(ingress, world)]
}

fn ingress_class(class: &Value, world: &World) -> Vec<String> {
    let parameters = class.at("spec.parameters");
    let parameters = if parameters.is_null() {
        "<none>".to_owned()
    } else {
        let kind = parameters.text("kind");
        match parameters.text("apiGroup") {
            "" => format!("{kind}/{}", parameters.text("name")),
            group => format!("{kind}.{group}/{}", parameters.text("name")),
        }
    };
    vec![name(class), class.plain("spec.controller"), parameters, age(class, world)]
}

fn describe_endpoints(endpoints: &Value, world: &World, page: &mut Page) {
    line!(page, 0, "Name:\t{}", endpoints.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", endpoints.text("metadata.namespace"));
    page.labels_and_annotations(endpoints);
    page.line(0, "Subsets:");
    for subset in endpoints.list("subsets") {
        for (title, field) in [("Addresses", "addresses"), ("NotReadyAddresses", "notReadyAddresses")] {
            let all = subset.list(field).iter().map(|address| address.text("ip")).collect::<Vec<_>>().join(",");
            line!(page, 1, "{title}:\t{}", or_none(&all));
        }
        let ports = subset.list("ports");
        if !ports.is_empty() {
            page.line(1, "Ports:");
            page.line(2, "Name\tPort\tProtocol");
            page.line(2, "----\t----\t--------");
        }
        for port in ports {
            line!(page, 2, "{}\t{}\t{}", or_unset(port.text("name")), port.int("port"), port.text("protocol"));
        }
        page.line(0, "");
    }
    page.events(endpoints, world);
}

fn describe_ingress(ingress: &Value, world: &World, page: &mut Page) {
    let spec = ingress.at("spec");
    let namespace = ingress.text("metadata.namespace");
    line!(page, 0, "Name:\t{}", ingress.text("metadata.name"));
    page.labels("Labels", ingress.at("metadata.labels"));
    line!(page, 0, "Namespace:\t{namespace}");
    line!(page, 0, "Address:\t{}", ingress_addresses(ingress.list("status.loadBalancer.ingress")).join(","));
    line!(page, 0, "Ingress Class:\t{}", or_none(spec.text("ingressClassName")));
    if spec.has("defaultBackend") {
        line!(page, 0, "Default backend:\t{}", backend(spec.at("defaultBackend"), namespace, world));
    } else {
        page.line(0, "Default backend:\t<default>");
    }
    let tls = spec.list("tls");
    if !tls.is_empty() {
        page.line(0, "TLS:");
    }
    for entry in tls {
        let hosts = strings(entry.list("hosts")).join(",");
        match entry.text("secretName") {
            "" => line!(page, 1, "SNI routes {hosts}"),
            secret => line!(page, 1, "{secret} terminates {hosts}"),
        }
    }
    page.line(0, "Rules:");
    page.line(1, "Host\tPath\tBackends");
    page.line(1, "----\t----\t--------");
    let rules = spec.list("rules");
    for rule in rules.iter().filter(|rule| rule.has("http")) {
        line!(page, 1, "{}\t", if rule.text("host").is_empty() { "*" } else { rule.text("host") });
        for path in rule.list("http.paths") {
            line!(page, 2, "\t{} \t{}", path.text("path"), backend(path.at("backend"), namespace, world));
        }
    }
    if rules.is_empty() {
        let target = if spec.has("defaultBackend") {
            backend(spec.at("defaultBackend"), namespace, world)
        } else {
            "<default>".to_owned()
        };
        line!(page, 1, "*\t*\t{target}");
    }
    page.annotations("Annotations", ingress.at("metadata.annotations"));
    page.events(ingress, world);
}

/// For example `web:80 (10.0.0.1:8080)`: the service's port and its endpoints.
fn backend(backend: &Value, namespace: &str, world: &World) -> String {
    if backend.has("resource") {
        let resource = backend.at("resource");
        return format!(
            "APIGroup: {}, Kind: {}, Name: {}",
            resource.text("apiGroup"),
            resource.text("kind"),
            resource.text("name")
        );
    }
    let name = backend.text("service.name");
    let by_name = backend.text("service.port.name");
    let number = backend.int("service.port.number");
    let shown = if by_name.is_empty() { format!("{name}:{number}") } else { format!("{name}:{by_name}") };
    let Some(service) = world.named("Service", namespace, name) else {
        return format!("{shown} (<error: services \"{name}\" not found>)");
    };
    let is_meant =
        |port: &&Value| if by_name.is_empty() { port.int("port") == number } else { port.text("name") == by_name };
    let port = service.list("spec.ports").iter().find(is_meant).map_or("", |port| port.text("name"));
    format!("{shown} ({})", endpoints_of(&slices(world, namespace, name), port))
}

pub const ENDPOINT_LISTS: Strategy = Strategy {
    defaults: &[("subsets[].ports[].protocol", r#""TCP""#)],
    check: check_endpoints,
    strict: check_endpoint_names,
    ..Strategy::PLAIN
};
pub const INGRESSES: Strategy = Strategy {
    check: check_ingress,
    strict: |ingress| {
        ingress.load_balancer();
        ingress.require("spec.defaultBackend.resource.kind|name");
        ingress.require("spec.rules[].http.paths[].backend.resource.kind|name");
    },
    ..Strategy::PLAIN
};
pub const INGRESS_CLASSES: Strategy = Strategy {
    defaults: &[("spec.parameters.scope", r#""Cluster""#)],
    check: check_class,
    strict: |class| class.each("spec.parameters", check_parameters),
    ..Strategy::PLAIN
};

fn check_parameters(parameters: &mut Check) {
    parameters.require("kind|name");
    let why = format!("`parameters.scope` is set to '{}'", parameters.text("scope"));
    parameters.require_if(parameters["scope"] == "Namespace" && !parameters.has("namespace"), "namespace", &why);
    parameters.forbid_if(parameters["scope"] == "Cluster" && parameters.has("namespace"), "namespace", &why);
}

fn check_endpoints(endpoints: &mut Check) {
    endpoints.each("subsets[]", |subset| {
        let is_empty = subset.count(&["addresses", "notReadyAddresses"]) == 0;
        subset.require_if(is_empty, "", "must specify `addresses` or `notReadyAddresses`");
        subset.addresses("addresses[]|notReadyAddresses[].ip");
        subset.format("addresses[]|notReadyAddresses[].ip", not_local);
        subset.port("ports[].port");
        if subset.list("ports").len() > 1 {
            subset.require("ports[].name");
        }
    });
}

fn check_class(class: &mut Check) {
    class.require("spec.controller");
    let is_bare = class.has("spec.controller") && !class.text("spec.controller").contains('/');
    class.refuse_if(is_bare, "spec.controller", "must be a domain-prefixed path (such as \"acme.io/foo\")");
    class.fixed("spec.controller");
}

/// A host's name, which may begin with a wildcard.
fn host_name(host: &str) -> Option<String> {
    dns_subdomain(host.strip_prefix("*.").unwrap_or(host))
}

fn check_ingress(ingress: &mut Check) {
    let has_target = ingress.has("spec.rules") || ingress.has("spec.defaultBackend");
    ingress.refuse_if(!has_target, "spec", "either `defaultBackend` or `rules` must be specified");
    ingress.format("spec.rules[].host", |host| match lenient_address(host) {
        Some(_) => Some("must be a DNS name, not an IP address".to_owned()),
        None => host_name(host),
    });
    ingress.require("spec.rules[].http.paths");
    ingress.each("spec.rules[].http.paths[]", check_path);
    ingress.each("spec.defaultBackend", check_backend);
    ingress.format("spec.tls[].hosts[]", host_name);
    ingress.format("spec.tls[].secretName", dns_subdomain);
    ingress.format("spec.ingressClassName", dns_subdomain);
    let classes = ingress["metadata"]["annotations"]
        .get("kubernetes.io/ingress.class")
        .zip(ingress["spec"].get("ingressClassName"));
    let differ = ingress.old.is_none() && classes.is_some_and(|(old, new)| old != new);
    let why = "must match the annotation kubernetes.io/ingress.class when both are specified";
    ingress.refuse_if(differ, "spec.ingressClassName", why);
}

fn check_path(rule: &mut Check) {
    let (path, kind) = (rule.value.text("path"), rule.value.text("pathType"));
    let is_literal = matches!(kind, "Exact" | "Prefix");
    rule.require_if(!rule.has("pathType"), "pathType", "pathType must be specified");
    let is_checked = is_literal || (kind == "ImplementationSpecific" && !path.is_empty());
    rule.refuse_if(is_checked && !path.starts_with('/'), "path", "must be an absolute path");
    for part in ["//", "/./", "/../", "%2f", "%2F"] {
        rule.refuse_if(is_literal && path.contains(part), "path", &format!("must not contain '{part}'"));
    }
    for end in ["/..", "/."] {
        rule.refuse_if(is_literal && path.ends_with(end), "path", &format!("cannot end with '{end}'"));
    }
    rule.each("backend", check_backend);
}

fn check_backend(backend: &mut Check) {
    let targets = backend.count(&["service", "resource"]);
    backend.refuse_if(targets == 2, "", "cannot set both resource and service backends");
    backend.refuse_if(targets == 0, "", "resource or service backend is required");
    let ports = backend.count(&["service.port.name", "service.port.number"]);
    backend.refuse_if(ports == 2, "", "cannot set both port name & port number");
    backend.require_if(ports == 0 && backend.has("service"), "", "port name or number is required");
    backend.require("service.name");
    backend.format("service.name", |name| dns_label(name).filter(|_| !name.is_empty()));
    check_first_letter(backend, "service.name");
    backend.port("service.port.name|number");
}

fn check_endpoint_names(endpoints: &mut Check) {
    endpoints.each("subsets[].addresses[]|notReadyAddresses[]", |address| {
        if not_local(address.text("ip")).is_none() {
            address.routable("ip");
        }
        address.format("hostname", dns_label);
        address.format("nodeName", dns_subdomain);
    });
    endpoints.format("subsets[].ports[].name", dns_label);
}
