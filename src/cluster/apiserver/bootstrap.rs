//! The objects that an API server creates when it starts: the initial namespaces, and for outside
//! clients the Service and the ServiceCIDR `kubernetes`, the system's PriorityClasses and the
//! default roles.

use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::{Edition, Kind, Meta, Object, PriorityClass, node};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::api::Verb;
use serde_json::json;

use super::server::Timer;
use super::{ApiServer, Creator, rbac};

impl ApiServer {
    /// Creates the objects that are missing. The others wait until the namespaces exist.
    pub(super) fn create_initial_objects(&mut self, now: Time, out: &mut Outbox) {
        let is_missing = |object: &Object| self.cached(&object.key()).is_none();
        let mut missing: Vec<Object> = Creator::initial_namespaces().filter(is_missing).collect();
        if missing.is_empty() && self.config.kinds.is_open() {
            missing.extend(for_clients().filter(is_missing));
            if self.config.kinds.is_open_since(Edition::Second) {
                missing.extend(rbac::defaults(self.config.release).filter(|role| is_missing(role)).cloned());
                missing.extend(Some(service_range(now)).filter(is_missing));
            }
        }
        if missing.iter().all(|it| it.kind() != Kind::Namespace) && self.config.kinds.is_open_since(Edition::Second) {
            missing.extend(own_endpoints().into_iter().filter(is_missing));
        }
        let has_missing = !missing.is_empty();
        for object in missing {
            self.begin_write(now, None, Verb::Create { object: Arc::new(object) }, out);
        }
        if has_missing {
            // The creation may fail because etcd is slow or another server was faster. Check again
            // later.
            self.arm(now + self.config.request_timeout.min(Duration::from_secs(10)), Timer::InitialObjects);
        }
    }
}

/// The range from which Services get their addresses.
fn service_range(now: Time) -> Object {
    let ready = json!({
        "type": "Ready",
        "status": "True",
        "lastTransitionTime": now.truncate_to_second().to_rfc3339(),
        "reason": "",
        "message": "Kubernetes default Service CIDR is ready",
    });
    let range = json!({
        "metadata": {"name": "kubernetes", "finalizers": ["networking.k8s.io/service-cidr-finalizer"]},
        "spec": {"cidrs": ["10.96.0.0/16"]},
        "status": {"conditions": [ready]},
    });
    Object::from_json_as(Kind::of_data("ServiceCIDR"), range).expect("the range of Services is valid")
}

fn for_clients() -> impl Iterator<Item = Object> {
    let labels = json!({"component": "apiserver", "provider": "kubernetes"});
    let service = json!({
        "metadata": {"name": "kubernetes", "namespace": "default", "labels": labels},
        "spec": {"clusterIP": "10.96.0.1", "ports": [{"name": "https", "port": 443, "targetPort": 6443}]},
    });
    let class = |(name, value)| PriorityClass { meta: Meta::named("", name), value, ..PriorityClass::default() }.into();
    let service = Object::from_json_as(Kind::Service, service).expect("the Service of the API is valid");
    PriorityClass::SYSTEM.into_iter().map(class).chain([service])
}

/// The Endpoints and the EndpointSlice of the Service `kubernetes`. One address stands for all API
/// servers, as that of a load balancer does.
fn own_endpoints() -> [Object; 2] {
    let meta =
        |label: &str, value: &str| json!({"name": "kubernetes", "namespace": "default", "labels": {label: value}});
    let (ip, ports) = (node::address("kubernetes"), json!([{"name": "https", "port": 6443, "protocol": "TCP"}]));
    let endpoints = json!({
        "metadata": meta("endpointslice.kubernetes.io/skip-mirror", "true"),
        "subsets": [{"addresses": [{"ip": ip}], "ports": ports}],
    });
    let slice = json!({
        "metadata": meta("kubernetes.io/service-name", "kubernetes"),
        "addressType": "IPv4",
        "endpoints": [{"addresses": [ip], "conditions": {"ready": true, "serving": true, "terminating": false}}],
        "ports": ports,
    });
    [(Kind::of_data("Endpoints"), endpoints), (Kind::EndpointSlice, slice)]
        .map(|(kind, object)| Object::from_json_as(kind, object).expect("the endpoints of the API are valid"))
}
