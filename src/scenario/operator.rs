//! Lets a program on this machine take the place of an operator's Deployment, for `sim serve` and
//! `sim shake`. The result is an ordinary scenario, whose field `served` has the ports of the
//! webhooks and the ServiceAccount.

use std::path::{Component, Path};

use clustersim_apiserver::webhooks::{Access, Operation, Subresource, Webhook};
use clustersim_base::{Duration, SortedMap};
use clustersim_manifest::{Concern, InputError, Warning};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Definition, Key, Kind, Object};
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

use crate::Loaded;
use crate::units::{format_duration, parse_duration};

/// The port of controller-runtime's webhook server.
pub const USUAL_PORT: u16 = 9443;
/// The temporary folder of a container.
pub(crate) const TEMPORARY: &str = "/tmp";
/// The name that Kubebuilder gives to the container of an operator.
const MANAGER: &str = "manager";
/// The groups of the objects that Kubebuilder adds for other operators: certificates and monitors.
const SCAFFOLDED: [&str; 2] = ["cert-manager.io", "monitoring.coreos.com"];
/// A server is ready for clients this long after it has applied its workload.
const AFTER_WORKLOAD: Duration = Duration::from_secs(2);

/// A value of `--webhook`: `[NAMESPACE/]SERVICE[=PORT]`.
#[derive(Clone, Debug, PartialEq)]
pub struct LocalService {
    name: String,
    port: Option<u16>,
}

impl LocalService {
    pub fn parse(text: &str) -> Result<LocalService, String> {
        let (name, port) = text.split_once('=').map_or((text, None), |(name, port)| (name, Some(port)));
        if !name.splitn(2, '/').all(crate::lower::is_label) {
            return Err("expected [NAMESPACE/]SERVICE[=PORT], as in system/webhook-service=9443".to_owned());
        }
        let number =
            |port: &str| port.parse().ok().filter(|port| *port > 0).ok_or("expected a port from 1 to 65535 after =");
        Ok(LocalService { name: name.to_owned(), port: port.map(number).transpose()? })
    }

    fn names(&self, service: &Key) -> bool {
        self.name == service.name() || self.name == full_name(service)
    }
}

/// As whom the program acts.
#[derive(Clone, Debug, PartialEq)]
pub enum Account {
    /// The one that the scenario names, or else the administrator.
    AsStated,
    Administrator,
    /// That of the operator's Deployment, if the manifests have one.
    OfDeployment,
    /// `NAME` or `NAMESPACE/NAME`
    Named(String),
}

/// What the program takes over.
pub struct Takeover {
    pub services: Vec<LocalService>,
    /// Whether it serves all webhooks of the scenario that have a Service.
    pub has_all_webhooks: bool,
    /// Whether the manifests are those of a Kubebuilder project, so that its conventions hold.
    pub is_scaffolded: bool,
    pub account: Account,
}

fn full_name(key: &Key) -> String {
    format!("{}/{}", key.namespace(), key.name())
}

/// Whether a folder is below `/tmp`.
pub(crate) fn is_temporary(folder: &str) -> bool {
    let Ok(rest) = Path::new(folder).strip_prefix(TEMPORARY) else { return false };
    rest.components().next().is_some() && rest.components().all(|part| matches!(part, Component::Normal(_)))
}

/// The Services of all webhooks, each with the port that is called.
fn webhook_services(plan: &Plan) -> SortedMap<Key, u16> {
    let mut all = SortedMap::from_iter(plan.manifests().flat_map(Webhook::all_of).filter_map(|it| it.service));
    for definition in plan.manifests().filter_map(Definition::of).filter(|it| it.has_conversion_webhook()) {
        let service = definition.spec.at("conversion.webhook.clientConfig.service");
        if service.is_object() {
            let port = service["port"].as_u64().and_then(|port| port.try_into().ok()).unwrap_or(443);
            all.insert(Key::new(Kind::Service, service.text("namespace"), service.text("name")), port);
        }
    }
    all
}

/// The Deployments behind a Service.
fn deployments_of<'p>(plan: &'p Plan, service: &Key) -> Vec<&'p Object> {
    let Some(found) = plan.manifests().find(|it| it.key() == *service).map(Object::to_json) else { return Vec::new() };
    let selector = found.pairs("spec.selector");
    let is_selected = |object: &&Object| {
        let labels = object.to_json().at("spec.template.metadata.labels").clone();
        !selector.is_empty() && selector.iter().all(|(name, value)| labels[name] == **value)
    };
    let deployments =
        plan.manifests().filter(|it| it.kind() == Kind::Deployment && it.meta().namespace == *service.namespace());
    deployments.filter(is_selected).collect()
}

/// The port of the container to which a port of a Service leads.
fn target_port(plan: &Plan, service: &Key, port: u16) -> Option<u16> {
    let found = plan.manifests().find(|it| it.key() == *service)?.to_json();
    let target = &found.list("spec.ports").iter().find(|it| it["port"] == port)?["targetPort"];
    let Some(name) = target.as_str() else { return target.as_u64().map_or(Some(port), |it| it.try_into().ok()) };
    let deployment = deployments_of(plan, service).first()?.to_json();
    let mut ports = deployment.list("spec.template.spec.containers").iter().flat_map(|it| it.list("ports"));
    ports.find(|it| it["name"] == name)?.int("containerPort").try_into().ok()
}

/// The folder below `/tmp` in which a Deployment has the Secret with its certificate.
fn certificate_folder(deployment: &Value) -> Option<&str> {
    let spec = deployment.at("spec.template.spec");
    let is_secret =
        |mount: &&Value| spec.list("volumes").iter().any(|it| it["name"] == mount["name"] && it.has("secret"));
    let mounts = spec.list("containers").iter().flat_map(|container| container.list("volumeMounts"));
    mounts
        .filter(is_secret)
        .map(|mount| mount.text("mountPath"))
        .find(|path| is_temporary(path) && path.contains("webhook"))
}

impl Takeover {
    /// The scenario in which the operator's Deployment has no pods, and its webhooks are local.
    pub fn apply(&self, loaded: Loaded) -> Result<Loaded, Vec<InputError>> {
        let plan = &loaded.plan;
        let before: Value = loaded.resolved.parse().expect("a resolved scenario is JSON");
        let mut scenario = before.clone();
        let mut deployments = Vec::new();
        let services = webhook_services(plan);
        for (service, port) in &services {
            let named = self.services.iter().rfind(|it| it.names(service));
            if named.is_some() || self.has_all_webhooks {
                let stated = plan.timings.apiserver.admission.local_services.port(service.namespace(), service.name());
                let port = named.and_then(|it| it.port).or(stated).or_else(|| target_port(plan, service, *port));
                scenario["served"]["webhooks"][full_name(service)] = port.unwrap_or(USUAL_PORT).into();
                deployments.extend(deployments_of(plan, service));
            }
        }
        // A client may register the webhooks of these.
        for other in self.services.iter().filter(|it| !services.keys().any(|service| it.names(service))) {
            scenario["served"]["webhooks"][&other.name] = other.port.unwrap_or(USUAL_PORT).into();
        }
        if deployments.is_empty() && self.is_scaffolded {
            let is_manager =
                |it: &&Object| it.pod_spec().is_some_and(|spec| spec.containers.iter().any(|it| it.name == MANAGER));
            deployments.extend(plan.manifests().filter(|it| it.kind() == Kind::Deployment).filter(is_manager));
        }
        for deployment in &deployments {
            stop_pods(&mut scenario, deployment);
            if let Some(folder) = certificate_folder(&deployment.to_json()) {
                scenario["served"]["certificateFolder"] = folder.into();
            }
        }
        if let Some(account) = self.account(plan, deployments.first().copied()).map_err(|error| vec![error])? {
            scenario["served"]["serviceAccount"] = account;
        }
        if scenario == before {
            return Ok(loaded);
        }
        let changed = crate::served::load(&scenario, "--webhook")?;
        // The first warnings have their places in the user's files. A local webhook needs no
        // Service in the cluster, and its answers are not assumed.
        let is_local = |warning: &Warning| {
            warning.concern == Concern::Mistake && changed.warnings.iter().all(|it| it.message != warning.message)
        };
        let warnings = Vec::from_iter(loaded.warnings.iter().filter(|it| !is_local(it)).cloned());
        let assumptions = still_assumed(&loaded.assumptions, &changed.assumptions);
        Ok(Loaded { warnings, assumptions, ..changed })
    }

    /// The new value of `served.serviceAccount`, if there is one.
    fn account(&self, plan: &Plan, deployment: Option<&Object>) -> Result<Option<Value>, InputError> {
        let accounts = plan.manifests().filter(|it| it.kind() == Kind::SERVICE_ACCOUNT);
        let accounts = Vec::from_iter(accounts.map(|account| full_name(&account.key())));
        match &self.account {
            Account::AsStated => Ok(None),
            Account::Administrator => Ok(plan.served.as_ref().map(|_| Value::Null)),
            Account::OfDeployment => {
                let of_pods =
                    |it: &Object| clustersim_apiserver::service_account_of(&it.meta().namespace, it.pod_spec()?);
                Ok(deployment
                    .and_then(of_pods)
                    .map(|key| full_name(&key))
                    .filter(|it| accounts.contains(it))
                    .map(Value::from))
            }
            Account::Named(name) => {
                let found = accounts.iter().find(|full| *full == name || full.ends_with(&format!("/{name}")));
                let Some(found) = found else {
                    let message = format!("the manifests have no ServiceAccount \"{name:.130}\"");
                    let error = InputError::new("--service-account", None, "", message);
                    return Err(error.expecting(format!("one of {}", json!(accounts))).suggesting(
                        name,
                        accounts.iter().flat_map(|full| [full.as_str(), full.rsplit('/').next().unwrap_or(full)]),
                    ));
                };
                Ok(Some(found.as_str().into()))
            }
        }
    }
}

/// The assumptions after a change. The earlier ones have their places in the user's files, or have
/// none because they are about the whole input.
fn still_assumed(before: &[Warning], after: &[Warning]) -> Vec<Warning> {
    let is_in = |all: &[Warning], one: &Warning| all.iter().any(|other| other.message == one.message);
    let kept = before.iter().filter(|it| it.place.is_none() || is_in(after, it));
    kept.chain(after.iter().filter(|it| !is_in(before, it))).cloned().collect()
}

/// The Deployment stays, since an operator may read its own.
fn stop_pods(scenario: &mut Value, deployment: &Object) {
    for entry in scenario["workload"].as_array_mut().into_iter().flatten() {
        if key_of(entry).is_some_and(|key| key == deployment.key()) {
            entry["manifest"]["spec"]["replicas"] = 0.into();
        }
    }
}

/// The object of an entry of `workload`.
fn key_of(entry: &Value) -> Option<Key> {
    let manifest = &entry["manifest"];
    let kind = Kind::find(manifest.text("apiVersion"), manifest.text("kind"))?;
    let namespace = manifest["metadata"]["namespace"].as_str().unwrap_or("default");
    Some(Key::new(kind, namespace, manifest.text("metadata.name")))
}

/// Whether an entry of `workload` is an object that Kubebuilder adds for another operator.
pub fn is_for_other_operator(entry: &Value) -> bool {
    SCAFFOLDED.contains(&entry.text("manifest.apiVersion").split('/').next().unwrap_or_default())
}

/// Moves the objects that local webhooks review from the workload to a first step. The program that
/// serves these webhooks starts after the workload.
pub fn defer_reviewed_objects(scenario: &mut Value, plan: &Plan) {
    let registered = plan.local_webhooks();
    let mut hooks = Vec::new();
    let mut converted = Vec::new();
    for object in plan.manifests().filter(|object| registered.destinations(object).iter().any(Result::is_ok)) {
        hooks.extend(Webhook::all_of(object));
        converted.extend(Definition::of(object).and_then(Definition::kind));
    }
    let is_covered = |kind| {
        let access = Access { operation: Operation::Create, kind, subresource: Subresource::None };
        converted.contains(&kind) || hooks.iter().any(|hook| hook.matcher.covers(access))
    };
    let is_reviewed = |entry: &mut Value| {
        let manifest = &entry["manifest"];
        let is_same = |it: &&Object| {
            it.kind().name() == manifest.text("kind") && it.meta().name == *manifest.text("metadata.name")
        };
        // Other objects of the workload need their namespaces and definitions.
        let found =
            plan.manifests().find(is_same).filter(|it| ![Kind::Namespace, Kind::DEFINITION].contains(&it.kind()));
        found.is_some_and(|it| is_covered(it.kind()) || (it.pods() > 0 && is_covered(Kind::Pod)))
    };
    let Some(workload) = scenario.get_mut("workload").and_then(Value::as_array_mut) else { return };
    let reviewed = Vec::from_iter(workload.extract_if(.., is_reviewed));
    if reviewed.is_empty() {
        return;
    }
    let mut steps = scenario.list("steps").to_vec();
    let ready = parse_duration(scenario.text("workloadAt")).unwrap_or_default() + AFTER_WORKLOAD;
    let at = steps.iter().filter_map(|step| parse_duration(step.text("at"))).fold(ready, Duration::min);
    steps.insert(0, json!({ "at": format_duration(at), "apply": reviewed }));
    scenario["steps"] = steps.into();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_may_have_a_namespace_and_a_port() {
        for (text, name, port) in [("hooks", "hooks", None), ("system/hooks=8443", "system/hooks", Some(8443))] {
            assert_eq!(LocalService::parse(text), Ok(LocalService { name: name.to_owned(), port }));
        }
        for text in ["", "a/b/c", "hooks=", "hooks=0", "hooks=70000", "hooks:9443", "https://hooks"] {
            assert!(LocalService::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_a_folder_below_tmp_is_temporary() {
        assert!(is_temporary(&format!("{TEMPORARY}/k8s-webhook-server/serving-certs")));
        let near = ["", "/", "/../etc", "x/a"].map(|rest| format!("{TEMPORARY}{rest}"));
        for folder in near.iter().map(String::as_str).chain(["tmp/a", "/etc/certs"]) {
            assert!(!is_temporary(folder), "{folder}");
        }
    }
}
