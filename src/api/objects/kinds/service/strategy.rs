//! The defaults and rules of Services for the fields that no component reads (k/k
//! `pkg/apis/core/validation`, `registry/core/service`).

use clustersim_base::ReleaseRule;
use clustersim_base::{Name, SortedSet};
use serde_json::Value;

use super::Service;
use crate::Object;
use crate::intake::paths::{each_mut, fill, part, put, take};
use crate::intake::{Check, Strategy};
use crate::print::look::Look;
use crate::validation::{
    IMMUTABLE, PORT_RANGE, Violations, dns_1035_label, dns_label, dns_subdomain, not_local, port_name, qualified_name,
};

pub(super) const STRATEGY: Strategy = Strategy {
    strict,
    name_rule: dns_label,
    defaults: &[
        ("spec.type", r#""ClusterIP""#),
        ("spec.sessionAffinity", r#""None""#),
        ("spec.ports[].protocol", r#""TCP""#),
    ],
    complete,
    prepare: |service, old| _ = old.inspect(|old| keep_allocated(service, &old["spec"])),
    check,
    finish_create,
    finish_update,
    ..Strategy::PLAIN
};

fn complete(service: &mut Value) {
    each_mut(service, "spec.ports[]", &mut |port| {
        if port["targetPort"] == 0 || port["targetPort"] == "" {
            put(port, "targetPort", port["port"].clone());
        }
    });
    let spec = part(service, "spec");
    if spec["sessionAffinity"] == "ClientIP" {
        fill(part(part(spec, "sessionAffinityConfig"), "clientIP"), "timeoutSeconds", 10_800.into());
    } else {
        take(spec, "sessionAffinityConfig");
    }
    if is_reachable_from_outside(spec) {
        fill(spec, "externalTrafficPolicy", "Cluster".into());
    }
    if spec["type"] == "ExternalName" {
        take(spec, "internalTrafficPolicy");
    }
    if spec["type"] == "LoadBalancer" {
        fill(spec, "allocateLoadBalancerNodePorts", true.into());
        each_mut(service, "status.loadBalancer.ingress[]", &mut |ingress| {
            if ingress.has("ip") {
                fill(ingress, "ipMode", "VIP".into());
            }
        });
    }
}

/// Whether a Service with this spec has an `externalTrafficPolicy`.
fn is_reachable_from_outside(spec: &Value) -> bool {
    let kind = spec.text("type");
    matches!(kind, "NodePort" | "LoadBalancer") || (kind == "ClusterIP" && !spec.list("externalIPs").is_empty())
}

fn has_node_ports(spec: &Value) -> bool {
    matches!(spec.text("type"), "NodePort" | "LoadBalancer")
}

fn has_health_check(spec: &Value) -> bool {
    spec["type"] == "LoadBalancer" && spec["externalTrafficPolicy"] == "Local"
}

/// Keeps the allocated values that the client has left out, and drops the unchanged ones that the
/// new type doesn't have (`patchAllocatedValues`, `dropTypeDependentFields`).
fn keep_allocated(document: &mut Value, old: &Value) {
    let spec = part(document, "spec");
    if spec["clusterIP"] != old["clusterIP"] && (spec["clusterIPs"] == old["clusterIPs"] || !spec.has("clusterIPs")) {
        put(spec, "clusterIPs", spec.get("clusterIP").map(|ip| vec![ip.clone()]).into());
    }
    let has_address = |spec: &Value| spec["type"] != "ExternalName";
    let is_balanced = |spec: &Value| spec["type"] == "LoadBalancer";
    type Test<'a> = &'a dyn Fn(&Value) -> bool;
    let fields: [(&str, Test<'_>, bool); 8] = [
        ("clusterIP", &has_address, true),
        ("clusterIPs", &has_address, true),
        ("ipFamilies", &has_address, true),
        ("ipFamilyPolicy", &has_address, true),
        ("healthCheckNodePort", &has_health_check, true),
        ("allocateLoadBalancerNodePorts", &is_balanced, false),
        ("loadBalancerClass", &is_balanced, false),
        ("externalTrafficPolicy", &is_reachable_from_outside, false),
    ];
    for (field, is_needed, is_allocated) in fields {
        match (is_needed(old), is_needed(spec)) {
            (true, true) if is_allocated => fill(spec, field, old[field].clone()),
            (true, false) if spec[field] == old[field] => drop(take(spec, field)),
            _ => {}
        }
    }
    let (had_ports, has_ports, is_balanced) = (has_node_ports(old), has_node_ports(spec), is_balanced(spec));
    let numbers = |spec: &Value| -> Vec<i64> { spec.list("ports").iter().map(|port| port.int("nodePort")).collect() };
    let (before, after) = (numbers(old), numbers(spec));
    let is_dropped = had_ports && !has_ports && after.iter().all(|port| *port == 0 || before.contains(port));
    let is_kept = had_ports && has_ports && spec["allocateLoadBalancerNodePorts"] != false;
    each_mut(spec, "ports[]", &mut |port| {
        let same = old.list("ports").iter().find(|other| other["name"] == port["name"]);
        if is_dropped {
            take(port, "nodePort");
        } else if let Some(same) = same.filter(|same| is_kept && !after.contains(&same.int("nodePort"))) {
            fill(port, "nodePort", same["nodePort"].clone());
        }
    });
    if !is_balanced {
        take(part(part(document, "status"), "loadBalancer"), "ingress");
    }
}

fn finish_create(_sent: &Object, created: &mut Object) {
    if let Object::Service(Service { spec, .. }) = created
        && spec.cluster_ip == "None"
        && spec.selector.is_empty()
        && spec.rest.get("ipFamilyPolicy").is_none_or(|policy| policy != "SingleStack")
    {
        // The endpoints of such a Service come from its clients, and may be of either family.
        spec.rest.default_text("ipFamilyPolicy", "RequireDualStack");
        spec.rest.default_to("ipFamilies", || vec!["IPv4", "IPv6"].into());
    }
}

fn finish_update(_old: &Object, new: &mut Object) {
    if let Object::Service(service) = new {
        if service.spec.kind == "ExternalName" {
            service.spec.cluster_ip = Name::default();
        }
        if service.spec.kind != "LoadBalancer" {
            service.status.remove("loadBalancer");
        }
    }
}

/// In earlier releases, the name of a Service can't begin with a digit.
pub(crate) fn check_first_letter(check: &mut Check, field: &str) {
    if !check.follows(ReleaseRule::RelaxedServiceNames) && dns_label(check.text(field)).is_none() {
        check.format(field, dns_1035_label);
    }
}

fn check(service: &mut Check) {
    check_first_letter(service, "metadata.name");
    service.each("spec", check_spec);
    let (path, is_checked) = ("spec.healthCheckNodePort", has_health_check(&service["spec"]));
    let why = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
    service.refuse_if(!is_checked && service.has(path), path, why);
    service.forbid_if(
        is_checked && service.old.is_some_and(|old| old.has(path)) && service.is_changed(path),
        path,
        IMMUTABLE,
    );
}

fn check_spec(spec: &mut Check) {
    let (kind, ip) = (spec.value.text("type"), spec.value.text("clusterIP"));
    if ip == "None" && has_node_ports(spec) {
        spec.found.invalid("spec.clusterIPs[0]", ip, &format!("may not be set to 'None' for {kind} services"));
    }
    if kind == "ExternalName" {
        for field in ["clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
            let is_set = spec.has(field) || (field == "clusterIPs" && !ip.is_empty());
            spec.forbid_if(is_set, field, "may not be set for ExternalName services");
        }
        spec.require("externalName");
        spec.format("externalName", |name| dns_subdomain(name.strip_suffix('.').unwrap_or(name)));
    } else {
        let why = if ip.is_empty() {
            "must be empty when `clusterIP` is not specified"
        } else {
            "first value must match `clusterIP`"
        };
        spec.refuse_if(spec.list("clusterIPs").first().is_some_and(|first| first != ip), "clusterIPs", why);
        single_stack(spec);
    }
    spec.addresses("externalIPs[]");
    spec.format("externalIPs[]", not_local);
    spec.format("ports[].targetPort", port_name);
    spec.format("ports[].appProtocol", qualified_name);
    let mut node_ports = SortedSet::new();
    for (number, port) in spec.value.list("ports").iter().enumerate() {
        let (at, node_port) = (format!("spec.ports[{number}].nodePort"), port.int("nodePort"));
        if node_port != 0 && kind == "ClusterIP" {
            spec.found.forbidden(at, "may not be used when `type` is 'ClusterIP'");
        } else if node_port < 0 {
            spec.found.invalid(at, node_port, PORT_RANGE);
        } else if node_port != 0 && !node_ports.insert((port.text("protocol"), node_port)) {
            spec.found.duplicate(at, node_port);
        }
    }
    spec.unique("ports", &["protocol", "port"]);
    for field in ["loadBalancerSourceRanges", "allocateLoadBalancerNodePorts", "loadBalancerClass"] {
        spec.forbid_if(
            kind != "LoadBalancer" && spec.has(field),
            field,
            "may only be used when `type` is 'LoadBalancer'",
        );
    }
    spec.padded_cidrs("loadBalancerSourceRanges[]");
    let is_internal = spec.has("externalTrafficPolicy") && !is_reachable_from_outside(spec);
    spec.refuse_if(is_internal, "externalTrafficPolicy", "may only be set for externally-accessible services");
    spec.range(
        "sessionAffinityConfig.clientIP.timeoutSeconds",
        1..=86_400,
        "must be greater than 0 and less than 86400",
    );
    spec.one_of("trafficDistribution", &["PreferClose", "PreferSameZone", "PreferSameNode"]);
}

/// The simulated cluster has only IPv4. A headless Service without a selector needs no address.
fn single_stack(spec: &mut Check) {
    if spec["clusterIP"] == "None" && !spec.has("selector") {
        return;
    }
    let why = "this cluster is not configured for dual-stack services";
    spec.refuse_if(spec["ipFamilyPolicy"] == "RequireDualStack", "ipFamilyPolicy", why);
    spec.format("ipFamilies[]", |family| (family == "IPv6").then(|| "not configured on this cluster".to_owned()));
    spec.refuse_if(spec.list("clusterIPs").len() > 1, "clusterIPs", why);
}

fn strict(service: &mut Check) {
    service.routable("spec.externalIPs[]");
    let ingress = "status.loadBalancer.ingress";
    // A new type drops the old addresses.
    let is_misplaced =
        service.is_changed(ingress) && service.has(ingress) && service.text("spec.type") != "LoadBalancer";
    service.forbid_if(is_misplaced, ingress, "may only be used when `spec.type` is 'LoadBalancer'");
    service.load_balancer();
    service.each("status.loadBalancer.ingress[]", |entry| {
        entry.forbid_if(entry.has("ipMode") && !entry.has("ip"), "ipMode", "may not be specified when `ip` is not set");
        entry.one_of("ipMode", &["Proxy", "VIP"]);
    });
}
