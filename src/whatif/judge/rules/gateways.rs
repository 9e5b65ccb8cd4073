//! The permissions of the Gateway API: a listener must admit a route, and a ReferenceGrant must
//! allow a reference into another namespace.

use clustersim_base::SortedMap;
use clustersim_objects::print::look::{Look, selects};
use clustersim_objects::{Key, Kind, Stored};
use serde_json::{Value, json};

use super::removals::may_be_pruned;
use super::{Class, Finding, Risk};
use crate::judge::Edit;

const GROUP: &str = "gateway.networking.k8s.io";

/// The objects of the Gateway API and the namespaces, at one time.
struct Gateways<'r>(Vec<(&'r Key, Value)>);

/// Something that a route or Gateway asks of another object.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Request {
    Grant {
        kind: String,
        namespace: String,
        name: String,
    },
    Attachment {
        gateway: Key,
        section: String,
    },
    /// Any parent of a route may serve one of its hostnames.
    Hostname(String),
}

fn is_relevant(key: &Key) -> bool {
    key.kind().group() == GROUP || key.kind() == Kind::Namespace
}

pub fn lost_permissions(edit: &Edit) -> Vec<Finding> {
    if !edit.written.iter().any(is_relevant) {
        return Vec::new();
    }
    let before = Gateways::of(edit.before).requests();
    let mut found = Vec::new();
    for (asked, is_allowed) in Gateways::of(edit.after).requests() {
        let was_allowed = before.get(&asked).copied();
        let (key, request) = asked;
        if is_allowed || was_allowed == Some(false) || may_be_pruned(edit, key) {
            continue;
        }
        let is_told = found.iter().any(|it: &Finding| it.subject == key.into());
        if matches!(request, Request::Hostname(_)) && (was_allowed.is_none() || is_told) {
            continue;
        }
        let (summary, cause) = match request {
            Request::Grant { kind, namespace, name } => (
                format!("{key} may not use the {kind} {namespace}/{name}"),
                format!("no ReferenceGrant in {namespace} allows it, so its requests fail"),
            ),
            Request::Attachment { gateway, .. } => (
                format!("{gateway} does not accept {key}"),
                "no listener fits its sectionName, port, kind, hostnames and namespace".to_owned(),
            ),
            Request::Hostname(name) => (
                format!("no Gateway serves {name} for {key}"),
                "no listener that accepts the route covers this hostname".to_owned(),
            ),
        };
        // For a new request, the inputs may lack the grant or the labels of the namespace.
        let class = if was_allowed.is_some() { Class::Latent } else { Class::Unknown };
        found.push(Finding::contradiction(class, Risk::Route, key, summary, cause).detailed("permission"));
    }
    found
}

impl<'r> Gateways<'r> {
    fn of(objects: &'r SortedMap<Key, Stored>) -> Gateways<'r> {
        Gateways(
            objects.iter().filter(|(key, _)| is_relevant(key)).map(|(key, it)| (key, it.object.to_json())).collect(),
        )
    }

    fn all(&self, kind: &str, namespace: &str) -> impl Iterator<Item = &(&'r Key, Value)> {
        self.0.iter().filter(move |(key, _)| key.kind().name() == kind && key.namespace() == namespace)
    }

    /// Whether each request is allowed.
    fn requests(&self) -> SortedMap<(&'r Key, Request), bool> {
        let mut all = SortedMap::new();
        for (key, object) in &self.0 {
            let backends = object.list("spec.rules").iter().flat_map(|rule| rule.list("backendRefs"));
            let certificates = object.list("spec.listeners").iter().flat_map(|it| it.list("tls.certificateRefs"));
            for (target, default_kind) in
                backends.map(|it| (it, "Service")).chain(certificates.map(|it| (it, "Secret")))
            {
                let kind = target["kind"].as_str().unwrap_or(default_kind).to_owned();
                let [namespace, name] = ["namespace", "name"].map(|field| target.plain(field));
                if !namespace.is_empty() && namespace != key.namespace() {
                    let is_allowed =
                        self.all("ReferenceGrant", &namespace).any(|(_, grant)| grants(grant, key, &kind, target));
                    all.insert((*key, Request::Grant { kind, namespace, name }), is_allowed);
                }
            }
            for parent in object.list("spec.parentRefs").iter().filter(|it| ["", "Gateway"].contains(&it.text("kind")))
            {
                let mut gateways = self.all("Gateway", parent["namespace"].as_str().unwrap_or(key.namespace()));
                let Some((gateway, content)) = gateways.find(|(it, _)| parent["name"] == it.name()) else { continue };
                let accepts = |listener: &Value| fits(listener, parent, object) && self.admits(listener, gateway, key);
                let request =
                    Request::Attachment { gateway: Key::clone(gateway), section: parent.plain("sectionName") };
                let listeners = Vec::from_iter(content.list("spec.listeners").iter().filter(|it| accepts(it)));
                all.insert((*key, request), !listeners.is_empty());
                for name in object.list("spec.hostnames").iter().map(|name| name.text("")) {
                    let is_served = listeners.iter().any(|listener| overlap(listener.text("hostname"), name));
                    *all.entry((*key, Request::Hostname(name.to_owned()))).or_default() |= is_served;
                }
            }
        }
        all
    }

    fn admits(&self, listener: &Value, gateway: &Key, route: &Key) -> bool {
        let allowed = listener.at("allowedRoutes.namespaces");
        match allowed.text("from") {
            "All" => true,
            "Selector" => {
                let namespace = self.all("Namespace", "").find(|(key, _)| key.name() == route.namespace());
                selects(&allowed["selector"], namespace.map_or(&json!({}), |(_, object)| object))
            }
            _ => gateway.namespace() == route.namespace(),
        }
    }
}

fn grants(grant: &Value, user: &Key, kind: &str, target: &Value) -> bool {
    let is_user = |from: &Value| {
        from["group"] == GROUP && from["kind"] == user.kind().name() && from["namespace"] == user.namespace()
    };
    let is_target = |to: &Value| {
        to.text("group") == target.text("group")
            && to["kind"] == kind
            && ["", target.text("name")].contains(&to.text("name"))
    };
    grant.list("spec.from").iter().any(is_user) && grant.list("spec.to").iter().any(is_target)
}

fn fits(listener: &Value, parent: &Value, route: &Value) -> bool {
    let is_named = |own: &str, field: &str| !parent.has(own) || parent[own] == listener[field];
    let kinds = listener.list("allowedRoutes.kinds");
    let is_for_http = ["HTTPRoute", "GRPCRoute"].contains(&route.text("kind"));
    let hostnames = route.list("spec.hostnames");
    is_named("sectionName", "name")
        && is_named("port", "port")
        && (kinds.is_empty() || kinds.iter().any(|allowed| allowed["kind"] == route["kind"]))
        && is_for_http == listener.text("protocol").starts_with("HTTP")
        && (hostnames.is_empty() || hostnames.iter().any(|name| overlap(listener.text("hostname"), name.text(""))))
}

fn overlap(one: &str, other: &str) -> bool {
    let covers = |wide: &str, name: &str| {
        wide.is_empty() || wide.contains("${") || wide.strip_prefix('*').is_some_and(|ending| name.ends_with(ending))
    };
    one == other || covers(one, other) || covers(other, one)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_names_of_any_depth_below_it() {
        assert!(overlap("*.example", "a.b.example") && overlap("a.example", "*.example") && overlap("", "a.example"));
        assert!(!overlap("*.a.example", "a.example") && !overlap("a.example", "b.example"));
    }
}
