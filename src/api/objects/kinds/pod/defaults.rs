//! Defaults of pod specs (k/k `pkg/apis/core/v1/defaults.go`).

use std::collections::BTreeMap;

use clustersim_base::Name;
use serde_json::json;

use super::{Container, ContainerPort, PodSpec, Probe, PullPolicy, Resources, RestartPolicy};
use crate::Quantity;
use crate::meta::default_name;

impl PodSpec {
    /// Sets defaults. `whole_pod` is true for a pod and false for a template. A template doesn't
    /// get defaults for requests and `enableServiceLinks`.
    pub fn set_defaults(&mut self, whole_pod: bool) {
        self.restart_policy.get_or_insert(RestartPolicy::Always);
        self.termination_grace_period_seconds.get_or_insert(30);
        default_name(&mut self.scheduler_name, "default-scheduler");
        self.rest.default_text("dnsPolicy", "ClusterFirst");
        self.rest.default_to("securityContext", || json!({}));
        if whole_pod {
            self.rest.default_to("enableServiceLinks", || json!(true));
        }
        let host_network = self.host_network;
        for it in self.containers.iter_mut().chain(&mut self.init_containers) {
            container(it, host_network, whole_pod);
        }
        round_up(&mut self.overhead);
        if let Some(it) = &mut self.resources {
            resources(it, whole_pod);
        }
    }
}

fn container(container: &mut Container, host_network: bool, whole_pod: bool) {
    container.image_pull_policy.get_or_insert(if pulls_always(&container.image) {
        PullPolicy::Always
    } else {
        PullPolicy::IfNotPresent
    });
    container.rest.default_text("terminationMessagePath", "/dev/termination-log");
    container.rest.default_text("terminationMessagePolicy", "File");
    for ContainerPort { container_port, host_port, protocol, .. } in &mut container.ports {
        default_name(protocol, "TCP");
        if host_network {
            host_port.get_or_insert(*container_port);
        }
    }
    let probes = [&mut container.liveness_probe, &mut container.readiness_probe, &mut container.startup_probe];
    probes.into_iter().flatten().for_each(probe);
    resources(&mut container.resources, whole_pod);
}

/// Whether the default pull policy is `Always`: the image has the tag `latest`, or neither a tag
/// nor a digest. An invalid name has no tag (`SetDefaults_Container`).
fn pulls_always(image: &str) -> bool {
    let (name, has_digest) = image.split_once('@').map_or((image, false), |(name, _)| (name, true));
    let tag = name.rsplit('/').next().and_then(|last| last.split_once(':')).map(|(_, tag)| tag);
    tag.map_or(!has_digest, |tag| tag == "latest") && crate::image_reference::check(image).is_ok()
}

fn probe(probe: &mut Probe) {
    probe.timeout_seconds.get_or_insert(1);
    probe.period_seconds.get_or_insert(10);
    probe.success_threshold.get_or_insert(1);
    probe.failure_threshold.get_or_insert(3);
    if let Some(http) = &mut probe.http_get {
        http.default_text("path", "/");
        http.default_text("scheme", "HTTP");
    }
    if let Some(grpc) = &mut probe.grpc {
        grpc.default_text("service", "");
    }
}

/// Rounds amounts up to thousandths. In a pod, a limit is also the default for the request.
fn resources(resources: &mut Resources, whole_pod: bool) {
    round_up(&mut resources.limits);
    round_up(&mut resources.requests);
    if whole_pod {
        for (name, limit) in &resources.limits {
            resources.requests.entry(name.clone()).or_insert(*limit);
        }
    }
}

fn round_up(list: &mut BTreeMap<Name, Quantity>) {
    for amount in list.values_mut() {
        *amount = amount.round_up_to_milli();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(json: serde_json::Value) -> PodSpec {
        serde_json::from_value(json).expect("a pod spec")
    }

    #[test]
    fn an_image_without_a_tag_is_pulled_always() {
        for (image, always) in [
            ("nginx", true),
            ("nginx:latest", true),
            ("nginx:1.27", false),
            ("<your-image>", false),
            ("registry.local:5000/nginx", true),
            ("registry.local:5000/nginx:1", false),
            ("nginx@sha256:abc", false),
        ] {
            assert_eq!(pulls_always(image), always, "{image}");
        }
    }

    #[test]
    fn a_limit_without_a_request_is_the_request_in_a_pod_but_not_in_a_template() {
        let manifest = json!({"containers": [{"name": "a", "image": "x:1",
            "resources": {"limits": {"cpu": "1", "memory": "1Gi"}, "requests": {"cpu": "100m"}}}]});
        let mut pod = spec(manifest.clone());
        pod.set_defaults(true);
        let requests = &pod.containers[0].resources.requests;
        assert_eq!((requests["cpu"].milli_value(), requests["memory"].value()), (100, 1 << 30));
        let mut template = spec(manifest);
        template.set_defaults(false);
        assert!(!template.containers[0].resources.requests.contains_key("memory"));
    }

    #[test]
    fn defaults_are_idempotent() {
        let manifest = json!({"hostNetwork": true, "containers": [{"name": "a", "image": "x",
            "ports": [{"containerPort": 80}], "readinessProbe": {"httpGet": {"port": 80}}}]});
        let mut once = spec(manifest);
        once.set_defaults(true);
        let container = &once.containers[0];
        assert_eq!(container.ports[0].host_port, Some(80));
        assert_eq!(container.readiness_probe.as_ref().unwrap().period_seconds, Some(10));
        assert_eq!(
            (once.restart_policy, once.termination_grace_period_seconds),
            (Some(RestartPolicy::Always), Some(30))
        );
        let mut twice = once.clone();
        twice.set_defaults(true);
        assert_eq!(once, twice);
    }
}
