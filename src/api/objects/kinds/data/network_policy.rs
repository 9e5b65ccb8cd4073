//! NetworkPolicy.

use serde_json::Value;

use crate::intake::lenient_network;
use crate::intake::paths::{each_mut, fill};
use crate::intake::{Check, Strategy};
use crate::print::look::{self, Look, plain, selector};
use crate::print::page::{Page, line};
use crate::print::{Instant, Printer, World, age, name};

pub const NETWORK_POLICY: Printer = Printer { columns: &["Name", "Pod-Selector", "Age"], cells, describe };

fn cells(policy: &Value, world: &World) -> Vec<String> {
    vec![name(policy), look::selector(policy.at("spec.podSelector")), age(policy, world)]
}

fn describe(policy: &Value, _: &World, page: &mut Page) {
    let spec = policy.at("spec");
    line!(page, 0, "Name:\t{}", policy.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", policy.text("metadata.namespace"));
    let created = Instant::of(policy.at("metadata.creationTimestamp")).map_or_else(String::new, Instant::to_go);
    line!(page, 0, "Created on:\t{created}");
    page.labels_and_annotations(policy);
    page.line(0, "Spec:");
    let pods = spec.at("podSelector");
    let pods = match selector(pods).as_str() {
        "<none>" => "<none> (Allowing the specific traffic to all pods in this namespace)".to_owned(),
        some => some.to_owned(),
    };
    line!(page, 1, "PodSelector:     {pods}");
    let kinds: Vec<String> = spec.list("policyTypes").iter().map(plain).collect();
    for (kind, direction, rules, peers) in
        [("Ingress", "ingress", "ingress", "from"), ("Egress", "egress", "egress", "to")]
    {
        if kinds.iter().any(|one| one == kind) {
            line!(page, 1, "Allowing {direction} traffic:");
            traffic(page, spec.list(rules), peers, direction);
        } else {
            line!(page, 1, "Not affecting {direction} traffic");
        }
    }
    line!(page, 1, "Policy Types: {}", kinds.join(", "));
}

fn traffic(page: &mut Page, rules: &[Value], peers: &str, direction: &str) {
    if rules.is_empty() {
        line!(page, 2, "<none> (Selected pods are isolated for {direction} connectivity)");
    }
    let title = if peers == "from" { "From" } else { "To" };
    for (number, rule) in rules.iter().enumerate() {
        let ports = rule.list("ports");
        if ports.is_empty() {
            page.line(2, "To Port: <any> (traffic allowed to all ports)");
        }
        for port in ports {
            let protocol = if port.text("protocol").is_empty() { "TCP" } else { port.text("protocol") };
            line!(page, 2, "To Port: {}/{protocol}", port.plain("port"));
        }
        let peers = rule.list(peers);
        if peers.is_empty() {
            let whom = if title == "From" { "source" } else { "destination" };
            line!(page, 2, "{title}: <any> (traffic not restricted by {whom})");
        }
        for peer in peers {
            line!(page, 2, "{title}:");
            if peer.has("ipBlock") {
                page.line(3, "IPBlock:");
                line!(page, 4, "CIDR: {}", peer.text("ipBlock.cidr"));
                let except: Vec<String> = peer.list("ipBlock.except").iter().map(plain).collect();
                line!(page, 4, "Except: {}", except.join(", "));
                continue;
            }
            if peer.has("namespaceSelector") {
                line!(page, 3, "NamespaceSelector: {}", selector(peer.at("namespaceSelector")));
            }
            if peer.has("podSelector") {
                line!(page, 3, "PodSelector: {}", selector(peer.at("podSelector")));
            }
        }
        if number + 1 < rules.len() {
            page.line(2, "----------");
        }
    }
}

pub const NETWORK_POLICIES: Strategy = Strategy {
    defaults: &[("spec.ingress[]|egress[].ports[].protocol", r#""TCP""#)],
    complete: |policy| {
        each_mut(policy, "spec", &mut |spec| {
            let types = if spec.has("egress") { vec!["Ingress", "Egress"] } else { vec!["Ingress"] };
            fill(spec, "policyTypes", types.into());
        });
    },
    check,
    ..Strategy::PLAIN
};

fn check(policy: &mut Check) {
    policy.label_selector("spec.podSelector");
    policy.each("spec.ingress[]|egress[].ports[]", |port| {
        port.port("port|endPort");
        let is_range = port["port"].as_i64().is_some_and(|first| first <= port.int("endPort"));
        port.refuse_if(port.has("endPort") && !is_range, "endPort", "needs a numeric `port` that is not greater");
    });
    policy.each("spec.ingress[]|egress[].from[]|to[]", |peer| {
        let (selectors, has_block) = (peer.count(&["podSelector", "namespaceSelector"]), peer.has("ipBlock"));
        peer.require_if(selectors == 0 && !has_block, "", "must specify a peer");
        peer.forbid_if(selectors > 0 && has_block, "", "may not specify both ipBlock and another peer");
        peer.label_selector("podSelector|namespaceSelector");
        peer.cidrs("ipBlock.cidr|except[]");
        let Some((outer, hosts)) = lenient_network(peer.text("ipBlock.cidr")) else { return };
        peer.each("ipBlock.except[]", |except| {
            let is_outside =
                |(inner, fewer): (u128, u32)| fewer >= hosts || (inner ^ outer).leading_zeros() < 128 - hosts;
            except.refuse_if(
                lenient_network(except.text("")).is_some_and(is_outside),
                "",
                "must be a strict subset of `cidr`",
            );
        });
    });
}
