//! Defaults of pod specs (k/k `pkg/apis/core/v1/defaults.go`).

use std::collections::BTreeMap;

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};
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
            resources(it, false);
        }
    }

    /// Completes the resources of a whole pod from those of its containers, which have their
    /// defaults (`defaultPodRequests`, and since 1.37 `DefaultPodLevelResources`).
    pub fn default_pod_level_resources(&mut self, release: KubernetesVersion) {
        let has_limits_rule = release.has(ReleaseRule::PodLevelLimits);
        let is_meant = |own: &mut Resources| !own.limits.is_empty() || (has_limits_rule && !own.requests.is_empty());
        let Some(mut own) = self.resources.take_if(is_meant) else { return };
        let overhead = std::mem::take(&mut self.overhead);
        let (requests, limits) = (self.requests(), self.limits());
        self.overhead = overhead;
        for name in ["cpu", "memory"].map(Name::new) {
            if let Some(request) = requests.get(&name) {
                own.requests.entry(name).or_insert(*request);
            }
        }
        for (name, limit) in &own.limits {
            own.requests.entry(name.clone()).or_insert(*limit);
        }
        for (name, request) in own.requests.iter().filter(|_| has_limits_rule) {
            let mut containers = self.containers.iter().chain(&self.init_containers);
            if let Some(limit) = limits.get(name)
                && containers.all(|container| container.resources.limits.contains_key(name))
            {
                own.limits.entry(name.clone()).or_insert(*limit.max(request));
            }
        }
        self.resources = Some(own);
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
pub(super) fn pulls_always(image: &str) -> bool {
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
    fn a_whole_pod_gets_the_requests_of_its_containers_and_since_1_37_their_limits() {
        let container = json!({"name": "a", "image": "x", "resources": {"limits": {"cpu": "1", "memory": "1Gi"}}});
        for (own, release, expected) in [
            (json!({"limits": {"cpu": "4"}}), KubernetesVersion::V1_36, ("1", "Burstable")),
            (json!({"requests": {"cpu": "2"}}), KubernetesVersion::V1_36, ("2", "Burstable")),
            (json!({"requests": {"cpu": "2"}}), KubernetesVersion::V1_37, ("2", "Guaranteed")),
            (json!({"requests": {"cpu": "500m"}}), KubernetesVersion::V1_37, ("500m", "Burstable")),
        ] {
            let mut pod = spec(json!({"containers": [container], "resources": own}));
            pod.set_defaults(true);
            pod.default_pod_level_resources(release);
            assert_eq!((&*pod.requests()["cpu"].to_string(), pod.qos_class()), expected, "{own} {release}");
        }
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
