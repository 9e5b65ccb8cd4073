//! The validation of what the simulator's kinds don't check: owners and finalizers, the kinds
//! without behaviour, and the fields of Services without effect (k/k `pkg/apis/*/validation`).

use std::net::{IpAddr, Ipv4Addr};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{self, Flaw, PORT_RANGE, Violation};
use clustersim_objects::{Kind, Object};
use serde_json::Value;

use super::defaults::{is_reachable_from_outside, pod_spec_path};
use super::kinds::{has_health_check, has_node_ports, is_among};
use super::paths::{each, join};
use crate::Resource;

const IMMUTABLE: &str = "field is immutable";
const NOT_AN_ADDRESS: &str = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
/// The fields of a pod that can be the value of an environment variable.
const POD_FIELDS: &str = "metadata.name metadata.namespace metadata.uid metadata.labels[ metadata.annotations[ spec.nodeName \
                          spec.serviceAccountName status.hostIP status.hostIPs status.podIP status.podIPs";
/// The limit for the values of a ConfigMap or Secret (`MaxSecretSize`).
const DATA_MAX: usize = 1 << 20;

/// Adds the violations of a normalized document in the stored version. `old` is the document that
/// it replaces.
pub(super) fn check(resource: &Resource, new: &Value, old: Option<&Value>, found: &mut Vec<Violation>) {
    let mut rules = Rules { new, old, found };
    rules.metadata(resource.custom.is_none());
    if resource.custom.is_none() {
        pod_spec_path(resource.kind).inspect(|path| rules.pod_spec(path));
    }
    if resource.kind.is_workload() || resource.kind == Kind::PodDisruptionBudget {
        rules.workload();
    }
    if is_among(resource, "Deployment ReplicaSet StatefulSet DaemonSet") {
        let is_empty = new["spec"]["selector"].as_object().is_some_and(|fields| fields.is_empty());
        rules.need(!is_empty, "spec.selector", &format!("empty selector is invalid for {}", resource.singular));
    }
    match if resource.custom.is_some() { "" } else { resource.kind.name() } {
        "ConfigMap" => rules.config_map(),
        "Secret" => rules.secret(),
        "Service" => rules.service(),
        "Event" => rules.event(resource.api_version != "v1"),
        "Role" | "ClusterRole" => rules.role(resource.namespaced),
        "RoleBinding" | "ClusterRoleBinding" => rules.role_binding(resource.namespaced),
        "Ingress" => rules.ingress(),
        "IngressClass" => {
            rules.require("", "spec.controller");
            rules.fixed("spec.controller");
        }
        "RuntimeClass" => {
            rules.text("handler", &validation::dns_label);
            rules.fixed("handler");
        }
        "Lease" if new["spec"]["leaseDurationSeconds"] == 0 => {
            rules.invalid("spec.leaseDurationSeconds", 0.into(), "must be greater than 0");
        }
        "Endpoints" => rules.text("subsets[].addresses[].ip", &address),
        "EndpointSlice" if new["addressType"] == "IPv4" => {
            let is_valid = |text: &str| text.parse::<Ipv4Addr>().is_err().then(|| "must be an IPv4 address".to_owned());
            rules.text("endpoints[].addresses[]", &is_valid);
        }
        "StorageClass" if rules.is_changed("parameters") => {
            rules.add(Flaw::Forbidden, "parameters", "updates to parameters are forbidden.");
        }
        "PriorityClass" if rules.is_changed("preemptionPolicy") => rules.fixed("preemptionPolicy"),
        "PodTemplate" => rules.require("template.spec", "containers"),
        "ControllerRevision" if !new.has("data") => rules.add(Flaw::Required, "data", "data is mandatory"),
        "CSIStorageCapacity" => rules.text("storageClassName", &validation::dns_subdomain),
        "VolumeAttributesClass" => ["driverName", "parameters"].iter().for_each(|field| rules.require("", field)),
        "ValidatingAdmissionPolicy" => rules.require("spec", "matchConstraints"),
        "ValidatingAdmissionPolicyBinding" => rules.require("spec", "policyName"),
        "FlowSchema" => rules.require("spec.priorityLevelConfiguration", "name"),
        "Namespace" if old.is_some() => {
            let (wanted, state) = match new.has("metadata.deletionTimestamp") {
                true => ("Terminating", "is not empty"),
                false => ("Active", "is empty"),
            };
            if new["status"]["phase"] != wanted {
                let why = format!("may only be '{wanted}' if `deletionTimestamp` {state}");
                rules.invalid("status.Phase", new.text("status.phase").into(), &why);
            }
        }
        "Node" => {
            for (path, name) in [("spec.podCIDRs", "podCIDR"), ("spec.providerID", "providerID")] {
                if old.is_some_and(|old| old.has(path)) && rules.is_changed(path) {
                    let why = format!("node updates may not change {name} except from \"\" to valid");
                    rules.add(Flaw::Forbidden, path, &why);
                }
            }
        }
        "Pod" if old.is_some() && new.has("status.qosClass") => rules.fixed("status.qosClass"),
        "Pod" if old.is_none() => {
            if new.has("spec.nodeName") && new.has("spec.schedulingGates") {
                let why = "cannot be set until all schedulingGates have been cleared";
                rules.add(Flaw::Forbidden, "spec.nodeName", why);
            }
            if new.has("spec.ephemeralContainers") {
                rules.add(Flaw::Forbidden, "spec.ephemeralContainers", "cannot be set on create");
            }
            rules.text("spec.nodeName", &validation::dns_subdomain);
            rules.text("spec.hostname", &validation::dns_label);
            rules.text("spec.subdomain", &validation::dns_label);
        }
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            if let Ok(object) = Object::from_json_as(resource.kind, new.clone()) {
                rules.found.extend(crate::webhooks::Webhook::violations(&object));
            }
            rules.require("webhooks[]", "sideEffects");
            rules.require("webhooks[]", "admissionReviewVersions");
        }
        _ => {}
    }
}

fn address(text: &str) -> Option<String> {
    text.parse::<IpAddr>().is_err().then(|| NOT_AN_ADDRESS.to_owned())
}

fn data_key(key: &str) -> Option<String> {
    let why = "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  \
               or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')";
    let is_valid = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.');
    match key {
        _ if key.len() > 253 => Some("must be no more than 253 characters".to_owned()),
        _ if key.is_empty() || !key.chars().all(is_valid) => Some(why.to_owned()),
        "." | ".." => Some(format!("must not be '{key}'")),
        _ => key.starts_with("..").then(|| "must not start with '..'".to_owned()),
    }
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value == ""
}

struct Rules<'a> {
    new: &'a Value,
    old: Option<&'a Value>,
    found: &'a mut Vec<Violation>,
}

impl Rules<'_> {
    fn add(&mut self, flaw: Flaw, path: &str, detail: &str) {
        self.found.push(Violation::new(flaw, path, detail));
    }

    fn invalid(&mut self, path: &str, value: Value, why: &str) {
        self.found.push(Violation::invalid(path, value, why));
    }

    /// The field's value is invalid unless the condition holds.
    fn need(&mut self, holds: bool, path: &str, why: &str) {
        if !holds {
            self.invalid(path, self.new.at(path).clone(), why);
        }
    }

    /// Calls `check` with the path and the value of everything at the path.
    fn each(&mut self, path: &str, check: &dyn Fn(&mut Rules, &str, &Value)) {
        each(self.new, "", path, &mut |at, value| check(self, at, value));
    }

    /// Each object at the path must have the field.
    fn require(&mut self, path: &str, field: &str) {
        self.each(path, &|rules, at, object| {
            if is_empty(object.at(field)) {
                rules.add(Flaw::Required, &join(at, field), "");
            }
        });
    }

    fn text(&mut self, path: &str, rule: &dyn Fn(&str) -> Option<String>) {
        self.each(path, &|rules, at, text| {
            text.as_str().and_then(rule).inspect(|why| rules.invalid(at, text.clone(), why));
        });
    }

    fn is_changed(&self, path: &str) -> bool {
        self.old.is_some_and(|old| old.at(path) != self.new.at(path))
    }

    fn fixed(&mut self, path: &str) {
        self.need(!self.is_changed(path), path, IMMUTABLE);
    }

    fn metadata(&mut self, is_built_in: bool) {
        let (path, owners) = ("metadata.ownerReferences", self.new.list("metadata.ownerReferences"));
        for owner in owners {
            for (field, name) in [("apiVersion", "version"), ("kind", "kind"), ("name", "name"), ("uid", "uid")] {
                if is_empty(&owner[field]) {
                    self.invalid(&join(path, field), "".into(), &format!("{name} must not be empty"));
                }
            }
        }
        let controllers = owners.iter().filter(|owner| owner.flag("controller"));
        let names: Vec<String> =
            controllers.map(|owner| format!("{}/{}", owner.text("kind"), owner.text("name"))).collect();
        if let [first, second, ..] = &names[..] {
            let why = "Only one reference can have Controller set to true. Found \"true\" in references for";
            self.need(false, path, &format!("{why} {first} and {second}"));
        }
        let finalizers = self.new.list("metadata.finalizers");
        for (number, name) in finalizers.iter().filter_map(Value::as_str).enumerate() {
            if let Some(why) = validation::qualified_name(name) {
                self.invalid("metadata.finalizers", name.into(), &why);
            } else if is_built_in
                && !name.contains('/')
                && !["kubernetes", "orphan", "foregroundDeletion"].contains(&name)
            {
                let why = "name is neither a standard finalizer name nor is it fully qualified";
                self.invalid(&format!("metadata.finalizers[{number}]"), name.into(), why);
            }
        }
        let has_both = ["orphan", "foregroundDeletion"].iter().all(|name| finalizers.iter().any(|it| it == name));
        self.need(!has_both, "metadata.finalizers", "finalizer orphan and foregroundDeletion cannot be both set");
    }

    /// The selector, and the counts in the status.
    fn workload(&mut self) {
        self.each("spec.selector.matchExpressions[]", &|rules, at, requirement| {
            let at = join(at, "values");
            match (requirement.text("operator"), requirement.has("values")) {
                ("In" | "NotIn", false) => {
                    rules.add(Flaw::Required, &at, "must be specified when `operator` is 'In' or 'NotIn'");
                }
                ("Exists" | "DoesNotExist", true) => {
                    rules.add(
                        Flaw::Forbidden,
                        &at,
                        "may not be specified when `operator` is 'Exists' or 'DoesNotExist'",
                    );
                }
                _ => {}
            }
        });
        for path in ["status.updatedReplicas", "status.readyReplicas", "status.availableReplicas"] {
            let holds = self.new.int(path) <= self.new.int("status.replicas");
            self.need(holds, path, "cannot be greater than status.replicas");
        }
    }

    /// The fields without effect in the pod spec at the path.
    fn pod_spec(&mut self, path: &str) {
        let spec = self.new.at(path);
        if spec.has("volumes") {
            for (source, field) in [("configMap", "name"), ("secret", "secretName"), ("hostPath", "path")] {
                self.require(&format!("{path}.volumes[].{source}"), field);
            }
        }
        if spec["dnsPolicy"] == "None" && !spec.has("dnsConfig") {
            self.add(Flaw::Required, &join(path, "dnsConfig"), "must provide `dnsConfig` when `dnsPolicy` is None");
        }
        for list in ["containers[]", "initContainers[]"] {
            self.each(&join(path, list), &|rules, at, container| {
                if container
                    .list("envFrom")
                    .iter()
                    .any(|source| !source.has("configMapRef") && !source.has("secretRef"))
                {
                    rules.invalid(
                        &join(at, "envFrom"),
                        "".into(),
                        "must specify one of: `configMapRef` or `secretRef`",
                    );
                }
                each(container, at, "env[].valueFrom.fieldRef.fieldPath", &mut |at, field| {
                    let name = field.text("");
                    if !POD_FIELDS
                        .split(' ')
                        .any(|known| name == known || (known.ends_with('[') && name.starts_with(known)))
                    {
                        let why = format!("error converting fieldPath: field label not supported: {name}");
                        rules.invalid(at, field.clone(), &why);
                    }
                });
            });
        }
    }

    /// The keys, the size and the immutability of a ConfigMap or Secret. Each list has the length
    /// of its text for three bytes.
    fn data(&mut self, lists: &[(&str, usize)], size_path: &str) {
        if self.old.is_some_and(|old| old.flag("immutable")) {
            for field in ["immutable"].into_iter().chain(lists.iter().map(|(list, _)| *list)) {
                if self.is_changed(field) {
                    self.add(Flaw::Forbidden, field, "field is immutable when `immutable` is set");
                }
            }
        }
        let mut size = 0;
        for (list, length) in lists {
            for (key, value) in self.new.pairs(list) {
                data_key(key).inspect(|why| self.invalid(&format!("{list}[{key}]"), key.into(), why));
                let text = value.as_str().unwrap_or_default();
                size += if *length == 3 { text } else { text.trim_end_matches('=') }.len() * 3 / length;
            }
        }
        if size > DATA_MAX {
            self.add(Flaw::TooLong, size_path, &format!("may not be more than {DATA_MAX} bytes"));
        }
    }

    fn config_map(&mut self) {
        self.data(&[("data", 3), ("binaryData", 4)], "[]");
        for (key, _) in self.new.pairs("data").into_iter().filter(|(key, _)| self.new["binaryData"].get(key).is_some())
        {
            self.invalid(&format!("data[{key}]"), key.into(), "duplicate of key present in binaryData");
        }
    }

    fn secret(&mut self) {
        self.fixed("type");
        self.data(&[("data", 4)], "data");
        let (data, kind) =
            (&self.new["data"], self.new.text("type").strip_prefix("kubernetes.io/").unwrap_or_default());
        let keys: &[&str] = match kind {
            "dockercfg" => &[".dockercfg"],
            "dockerconfigjson" => &[".dockerconfigjson"],
            "basic-auth" if data["username"].is_null() && data["password"].is_null() => &["username", "password"],
            "ssh-auth" => &["ssh-privatekey"],
            "tls" => &["tls.crt", "tls.key"],
            _ => &[],
        };
        for key in keys {
            let is_object = |bytes: Vec<u8>| serde_json::from_slice::<Value>(&bytes).is_ok_and(|it| it.is_object());
            match data[key].as_str() {
                None => self.add(Flaw::Required, &format!("data[{key}]"), ""),
                Some(text) if key.starts_with(".docker") && !STANDARD.decode(text).is_ok_and(is_object) => {
                    self.invalid(&format!("data[{key}]"), "<secret contents redacted>".into(), "must be a JSON object");
                }
                Some(_) => {}
            }
        }
        let account = "kubernetes.io/service-account.name";
        if kind == "service-account-token" && is_empty(&self.new["metadata"]["annotations"][account]) {
            self.add(Flaw::Required, &format!("metadata.annotations[{account}]"), "");
        }
    }

    fn service(&mut self) {
        let spec = &self.new["spec"];
        let (kind, ip) = (spec.text("type"), spec.text("clusterIP"));
        if ip == "None" && has_node_ports(spec) {
            self.invalid("spec.clusterIPs[0]", ip.into(), &format!("may not be set to 'None' for {kind} services"));
        }
        if kind == "ExternalName" {
            let is_set = |field: &&str| spec.has(field) || (*field == "clusterIPs" && !ip.is_empty());
            for field in ["clusterIPs", "ipFamilies", "ipFamilyPolicy"].into_iter().filter(is_set) {
                self.add(Flaw::Forbidden, &join("spec", field), "may not be set for ExternalName services");
            }
            self.require("spec", "externalName");
            self.text("spec.externalName", &|name| validation::dns_subdomain(name.strip_suffix('.').unwrap_or(name)));
        } else {
            let first = spec.list("clusterIPs").first();
            let why = if ip.is_empty() {
                "must be empty when `clusterIP` is not specified"
            } else {
                "first value must match `clusterIP`"
            };
            self.need(first.is_none_or(|first| first == ip), "spec.clusterIPs", why);
            self.single_stack(spec);
        }
        self.text("spec.externalIPs[]", &address);
        let (mut ports, mut node_ports) = (SortedSet::new(), SortedSet::new());
        for (number, port) in spec.list("ports").iter().enumerate() {
            let (at, protocol, node_port) =
                (format!("spec.ports[{number}]"), port.text("protocol"), port.int("nodePort"));
            if let Some(why) = port["targetPort"].as_str().and_then(validation::port_name) {
                self.invalid(&join(&at, "targetPort"), port["targetPort"].clone(), &why);
            }
            if node_port != 0 && kind == "ClusterIP" {
                self.add(Flaw::Forbidden, &join(&at, "nodePort"), "may not be used when `type` is 'ClusterIP'");
            } else if node_port < 0 {
                self.invalid(&join(&at, "nodePort"), node_port.into(), PORT_RANGE);
            } else if node_port != 0 && !node_ports.insert((protocol, node_port)) {
                self.add(Flaw::Duplicate, &join(&at, "nodePort"), &node_port.to_string());
            }
            if !ports.insert((protocol, port.int("port"))) {
                self.add(Flaw::Duplicate, &at, &port.to_string());
            }
        }
        for field in ["loadBalancerSourceRanges", "allocateLoadBalancerNodePorts", "loadBalancerClass"] {
            if kind != "LoadBalancer" && spec.has(field) {
                self.add(Flaw::Forbidden, &join("spec", field), "may only be used when `type` is 'LoadBalancer'");
            }
        }
        let is_allowed = is_reachable_from_outside(spec) || !spec.has("externalTrafficPolicy");
        self.need(is_allowed, "spec.externalTrafficPolicy", "may only be set for externally-accessible services");
        let (path, is_checked) = ("spec.healthCheckNodePort", has_health_check(spec));
        let why = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
        self.need(is_checked || !self.new.has(path), path, why);
        if is_checked && self.old.is_some_and(|old| old.has(path)) && self.is_changed(path) {
            self.add(Flaw::Forbidden, path, IMMUTABLE);
        }
    }

    /// The simulated cluster has only IPv4. A headless Service without a selector needs no address.
    fn single_stack(&mut self, spec: &Value) {
        if spec["clusterIP"] == "None" && !spec.has("selector") {
            return;
        }
        let is_dual = spec["ipFamilyPolicy"] == "RequireDualStack";
        self.need(!is_dual, "spec.ipFamilyPolicy", "this cluster is not configured for dual-stack services");
        self.text("spec.ipFamilies[]", &|family| {
            (family == "IPv6").then(|| "not configured on this cluster".to_owned())
        });
        if spec.list("clusterIPs").len() > 1 {
            self.need(false, "spec.clusterIPs", "this cluster is not configured for dual-stack services");
        }
    }

    /// The group `events.k8s.io` has stricter rules for new Events.
    fn event(&mut self, is_strict: bool) {
        let (event, subject) = (self.new, self.new.text("involvedObject.namespace"));
        let namespace = event.text("metadata.namespace");
        let has_time = event.has("eventTime");
        let matches = match subject {
            "" => namespace == "default" || (has_time && namespace == "kube-system"),
            _ => has_time || subject == namespace,
        };
        if !matches {
            self.invalid("involvedObject.namespace", subject.into(), "does not match event.namespace");
        }
        if has_time {
            ["reportingComponent", "reportingInstance", "action", "reason"].iter().for_each(|it| self.require("", it));
        }
        if is_strict && self.old.is_none() {
            self.require("", "eventTime");
            if !matches!(event.text("type"), "Normal" | "Warning") {
                self.invalid("type", "".into(), &format!("has invalid value: {}", event.text("type")));
            }
            for field in ["firstTimestamp", "lastTimestamp", "count", "source"] {
                if event.has(field) && event[field].as_object().is_none_or(|fields| !fields.is_empty()) {
                    self.invalid(field, "".into(), "needs to be unset");
                }
            }
        } else if is_strict {
            ["involvedObject", "reason", "message", "type", "action", "eventTime"].iter().for_each(|it| self.fixed(it));
        }
    }

    fn role(&mut self, is_namespaced: bool) {
        self.each("rules[]", &|rules, at, rule| {
            if !rule.has("verbs") {
                rules.add(Flaw::Required, &join(at, "verbs"), "verbs must contain at least one value");
            }
            if let Some(urls) = rule.get("nonResourceURLs") {
                let at = join(at, "nonResourceURLs");
                if is_namespaced {
                    rules.invalid(&at, urls.clone(), "namespaced rules cannot apply to non-resource URLs");
                }
                if ["apiGroups", "resources", "resourceNames"].iter().any(|field| rule.has(field)) {
                    rules.invalid(
                        &at,
                        urls.clone(),
                        "rules cannot apply to both regular resources and non-resource URLs",
                    );
                }
                return;
            }
            for (field, name) in [("apiGroups", "api group"), ("resources", "resource")] {
                if !rule.has(field) {
                    let why = format!("resource rules must supply at least one {name}");
                    rules.add(Flaw::Required, &join(at, field), &why);
                }
            }
        });
    }

    fn role_binding(&mut self, is_namespaced: bool) {
        let kinds = &["Role", "ClusterRole"][usize::from(!is_namespaced)..];
        for (path, choices) in [("roleRef.apiGroup", &["rbac.authorization.k8s.io"][..]), ("roleRef.kind", kinds)] {
            if !choices.contains(&self.new.text(path)) {
                self.found.push(Violation::unsupported(path, self.new.text(path), choices));
            }
        }
        self.require("roleRef", "name");
        self.require("subjects[]", "name");
        self.each("subjects[]", &|rules, at, subject| {
            let (kind, choices) = (subject.text("kind"), ["ServiceAccount", "User", "Group"]);
            if !choices.contains(&kind) {
                rules.found.push(Violation::unsupported(join(at, "kind"), kind, &choices));
            } else if kind == "ServiceAccount" && !is_namespaced && !subject.has("namespace") {
                rules.add(Flaw::Required, &join(at, "namespace"), "");
            }
        });
        self.need(!self.is_changed("roleRef"), "roleRef", "cannot change roleRef");
    }

    fn ingress(&mut self) {
        let has_target = self.new.has("spec.rules") || self.new.has("spec.defaultBackend");
        self.need(has_target, "spec", "either `defaultBackend` or `rules` must be specified");
        self.text("spec.rules[].host", &|host| match host.parse::<IpAddr>() {
            Ok(_) => Some("must be a DNS name, not an IP address".to_owned()),
            Err(_) => validation::dns_subdomain(host.strip_prefix("*.").unwrap_or(host)),
        });
        self.require("spec.rules[].http", "paths");
        self.each("spec.rules[].http.paths[]", &|rules, at, path| {
            if !path.has("pathType") {
                rules.add(Flaw::Required, &join(at, "pathType"), "pathType must be specified");
            } else if !path.text("path").starts_with('/')
                && (path.has("path") || path["pathType"] != "ImplementationSpecific")
            {
                rules.invalid(&join(at, "path"), path.text("path").into(), "must be an absolute path");
            }
        });
        for backends in ["spec.defaultBackend", "spec.rules[].http.paths[].backend"] {
            self.each(backends, &|rules, at, backend| match (backend.has("service"), backend.has("resource")) {
                (true, true) => rules.invalid(at, "".into(), "cannot set both resource and service backends"),
                (false, false) => rules.invalid(at, "".into(), "resource or service backend is required"),
                (true, false) => match (backend.has("service.port.name"), backend.has("service.port.number")) {
                    (true, true) => rules.invalid(at, "".into(), "cannot set both port name & port number"),
                    (false, false) => rules.add(Flaw::Required, at, "port name or number is required"),
                    _ => {}
                },
                (false, true) => {}
            });
        }
    }
}
