//! Lowers `calls`, `needs` and `external`, and warns of those that can't work.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::{Duration, Name};
use clustersim_containers::docker::program;
use clustersim_manifest::{Concern, suggestion};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::container::ProbeKind;
use clustersim_simulator::engine::plan::{self, NeedUse, Needed, service_of_host};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::models::presets;

use crate::file;
use crate::lower::{Lowering, at};

impl Lowering<'_> {
    pub fn call(&mut self, written: &file::Call, path: &str) -> Arc<plan::Call> {
        let mut call = self.call_to(&written.host, written.port, path);
        let per_request = written.per_request.unwrap_or(1.0);
        if !(0.001..=100.0).contains(&per_request) {
            let message = format!("{per_request} calls for each request");
            self.error(&at(path, "perRequest"), message, |error| error.expecting("0.001 to 100"));
        }
        if let Some(timeout) = written.timeout {
            call.policy.timeout = self.more_than_zero(timeout.0, &at(path, "timeout"));
        }
        call.policy.keep_alive = written.keep_alive.unwrap_or(0) as u32;
        call.policy.retries = written.retries.as_ref().map(|retries| self.retries(retries, &at(path, "retries")));
        Arc::new(plan::Call {
            is_optional: written.optional,
            per_request_milli: (per_request * 1000.0 + 0.5) as u64,
            max_concurrent: written.max_concurrent.map(|most| most as u32),
            outliers: self.outliers(written.outlier_detection.as_ref(), path),
            ..call
        })
    }

    fn call_to(&mut self, host: &str, port: Option<u64>, path: &str) -> plan::Call {
        self.check_host(host, &at(path, "host"));
        plan::Call::new(Name::new(host), port.map(|port| port as u16))
    }

    fn check_host(&mut self, host: &str, path: &str) {
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-')
        };
        if !host.strip_suffix('.').unwrap_or(host).split('.').all(is_label) {
            self.error(path, format!("{host:?} is no name of a host"), |error| {
                error.expecting("a name in lower case without a scheme or a port, such as \"cart\" or \"cart.shop\"")
            });
        }
    }

    /// `path` is that of the object with the field `outlierDetection`. The defaults are Envoy's.
    pub(in crate::lower) fn outliers(
        &mut self,
        written: Option<&file::OutlierDetection>,
        path: &str,
    ) -> Option<plan::OutlierDetection> {
        let (written, path) = (written?, at(path, "outlierDetection"));
        let max_ejected_milli = written.max_ejected.map_or(100, |share| share.0);
        if max_ejected_milli > 1000 {
            let message = "this is more than all pods".to_owned();
            self.error(&at(&path, "maxEjected"), message, |error| error.expecting("0% to 100%"));
        }
        let eject_for = written.eject_for.map_or(Duration::from_secs(30), |span| span.0);
        let eject_for = self.more_than_zero(eject_for, &at(&path, "ejectFor"));
        Some(plan::OutlierDetection { errors: written.errors.unwrap_or(5) as u32, eject_for, max_ejected_milli })
    }

    /// `is_init`: the need is that of an init container that runs to completion.
    pub fn need(&mut self, written: &file::Need, is_init: bool, path: &str) -> plan::Need {
        let given = [("host", written.host.is_some()), ("container", written.container.is_some())];
        self.exactly_one(&given, "what is needed", path);
        let uses = uses_of(written, is_init);
        let is_asked = uses.iter().any(|used| matches!(used, NeedUse::Start | NeedUse::Running));
        let mistake = match written.exits_after {
            None if uses.contains(&NeedUse::Running) => Some(("for", "\"running\" has no effect", "\"exitsAfter\"")),
            None if written.exit_code.is_some() => Some(("exitCode", "the process never exits", "\"exitsAfter\"")),
            Some(_) if !is_asked => {
                Some(("exitsAfter", "a probe ends no process", "\"start\" or \"running\" in \"for\""))
            }
            _ if is_init && uses.iter().any(|used| matches!(used, NeedUse::Probe(_))) => {
                Some(("for", "an init container has no probes", "\"start\""))
            }
            _ => None,
        };
        if let Some((field, message, expected)) = mistake {
            self.error(&at(path, field), message.to_owned(), |error| error.expecting(expected));
        }
        let on = match &written.host {
            Some(host) => {
                let mut call = self.call_to(host, written.port, path);
                // A silent host must not delay the exit.
                let patience = written.exits_after.map(|span| span.0.max(Duration::from_secs(1)));
                call.policy.timeout = patience.unwrap_or(Duration::MAX).min(call.policy.timeout);
                Needed::Call(Arc::new(call))
            }
            None => Needed::Container(Name::new(written.container.as_deref().unwrap_or_default())),
        };
        let without = program::Need::new("", written.exits_after.map(|span| span.0), written.exit_code).without;
        plan::Need { on, uses, without }
    }

    /// Lowers `external`, and checks all that refers to hosts. `behaviours` are the lowered ones.
    pub(in crate::lower) fn external(
        &mut self,
        scenario: &file::Scenario,
        behaviours: &BTreeMap<Name, plan::Behaviour>,
    ) -> BTreeMap<Name, Distribution> {
        let mut lowered = BTreeMap::new();
        for (host, written) in &scenario.external {
            let path = at("external", host);
            self.check_host(host, &path);
            let latency = self.distribution_or(&written.latency, &at(&path, "latency"), presets::service_time());
            lowered.insert(Name::new(host), latency);
        }
        for (index, fault) in scenario.faults.iter().enumerate() {
            if let Some(trouble) = fault.external.as_ref().filter(|it| !scenario.external.contains_key(&it.host)) {
                let known: Vec<String> = scenario.external.keys().cloned().collect();
                self.unknown("external host", &trouble.host, &format!("faults[{index}].external.host"), &known);
            }
        }
        for (name, behaviour) in scenario.behaviours.iter().filter(|_| behaviours.values().any(|it| it.has_calls())) {
            let (path, common) = (at("behaviours", name), behaviour.common());
            let workloads = self.keys_of_behaviour(name);
            let containers =
                behaviour.containers.iter().map(|(name, own)| (at(&at(&path, "containers"), name), Some(name), own));
            let images = behaviour.images.iter().map(|(image, own)| (at(&at(&path, "images"), image), None, own));
            for (path, container, own) in containers.chain(images).chain([(path.clone(), None, &common)]) {
                self.check_callees(own, (&workloads, container), &mut lowered, &path);
            }
        }
        let calls = scenario.behaviours.values().flat_map(|it| {
            it.containers.values().chain(it.images.values()).map(|own| &own.calls).chain([&it.calls]).flatten()
        });
        if calls.flatten().any(|call| call.timeout.is_none()) {
            self.assume("behaviours", "calls without a \"timeout\" wait for 15 s".to_owned());
        }
        lowered
    }

    /// Warns of hosts that don't exist, and of needs of probes that don't. Adds the API server to
    /// `external` if it is called.
    fn check_callees(
        &mut self,
        written: &file::ContainerBehaviour,
        (workloads, container): (&[Key], Option<&String>),
        external: &mut BTreeMap<Name, Distribution>,
        path: &str,
    ) {
        let objects: Vec<Arc<Object>> = workloads.iter().filter_map(|key| self.objects.get(key).cloned()).collect();
        let Some((object, spec)) = objects.iter().find_map(|object| Some((object, object.pod_spec()?))) else { return };
        let needs = || written.needs.iter().flatten().enumerate();
        let calls = written.calls.iter().flatten().enumerate().map(|(index, it)| (format!("calls[{index}]"), &it.host));
        let hosts = needs().filter_map(|(index, it)| Some((format!("needs[{index}]"), it.host.as_ref()?)));
        for (field, host) in calls.chain(hosts) {
            if external.contains_key(host.as_str()) {
                continue;
            }
            if plan::is_api_server(host, &object.meta().namespace) {
                external.insert(Name::new(host), presets::service_time());
            } else if self.service_at(host, &object.meta().namespace).is_none() && !self.is_served {
                let services = self.objects.keys().filter(|key| key.kind() == Kind::Service).map(Key::name);
                let known: Vec<&str> = services.chain(external.keys().map(|host| &**host)).collect();
                let message = format!(
                    "no Service and no entry of \"external\" has this name, so each call fails{}",
                    suggestion(host, known)
                );
                self.warn(Concern::Other, &format!("{path}.{field}.host"), message);
            }
        }
        let all = || spec.init_containers.iter().chain(&spec.containers);
        let own = || all().filter(|it| container.is_none_or(|name| *it.name == **name));
        let is_init = container.is_some() && own().any(|it| !it.is_sidecar() && spec.init_containers.contains(it));
        for (index, need) in needs() {
            let path = format!("{path}.needs[{index}]");
            if let Some(name) = need.container.as_ref().filter(|name| all().all(|it| *it.name != ***name)) {
                let known: Vec<String> = all().map(|it| it.name.to_string()).collect();
                self.unknown("container", name, &at(&path, "container"), &known);
            }
            for used in uses_of(need, is_init) {
                if let NeedUse::Probe(kind) = used
                    && !own().any(|it| kind.of(it).is_some())
                {
                    let probe = format!("{kind:?}").to_lowercase();
                    self.warn(
                        Concern::Other,
                        &path,
                        format!("the container has no {probe}Probe that could ask for it"),
                    );
                }
            }
        }
    }

    /// The Service that a host stands for, if there is one.
    fn service_at(&self, host: &str, namespace: &str) -> Option<Key> {
        let exists = |key: &Key| self.objects.contains_key(key);
        service_of_host(host, namespace, &exists).map(|(service, _)| service).filter(exists)
    }
}

fn uses_of(written: &file::Need, is_init: bool) -> Vec<NeedUse> {
    let lower = |used: &file::NeedUse| match used {
        file::NeedUse::Start => NeedUse::Start,
        file::NeedUse::Running => NeedUse::Running,
        file::NeedUse::StartupProbe => NeedUse::Probe(ProbeKind::Startup),
        file::NeedUse::ReadinessProbe => NeedUse::Probe(ProbeKind::Readiness),
        file::NeedUse::LivenessProbe => NeedUse::Probe(ProbeKind::Liveness),
    };
    match &written.uses[..] {
        [] if is_init => vec![NeedUse::Start],
        [] if written.exits_after.is_some() => vec![NeedUse::Running],
        [] => vec![NeedUse::Probe(ProbeKind::Readiness)],
        uses => uses.iter().map(lower).collect(),
    }
}
