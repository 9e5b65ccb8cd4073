//! Finds the logins in the Secrets of a scenario, and when its steps change them.

use clustersim_base::stable_hash;
use clustersim_base::{Name, SortedSet, Time};
use clustersim_objects::image_reference::DEFAULT_HOST;
use clustersim_objects::pod::pull_secrets;
use clustersim_objects::print::look::Look;
use clustersim_objects::print::look::from_base64;
use clustersim_objects::shared::Rest;
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::credentials::{Credentials, Login, Versions};
use clustersim_simulator::engine::plan::{Action, Plan};
use serde_json::Value;

use crate::lower::Lowering;

impl Lowering<'_> {
    pub fn credentials(&mut self, plan: &Plan, strict: bool) -> Credentials {
        let private = plan.images.servers.iter().filter(|server| server.private).map(|it| it.name.clone()).collect();
        let mut found = Credentials { strict, private, ..Credentials::default() };
        let checking = plan.images.servers.iter().filter(|server| server.private || server.rate_limit.is_some());
        let hosts: Vec<&Name> = checking.map(|server| &server.name).collect();
        if hosts.is_empty() {
            return found;
        }
        let mut named = SortedSet::new();
        for (at, key, fields, is_patch) in changes(plan) {
            let namespace = Name::new(key.namespace());
            match key.kind().name() {
                "Secret" => add_version(&mut found.secrets, &key, at, logins(&fields, &hosts), is_patch),
                "ServiceAccount" => {
                    let names = fields.get("imagePullSecrets").map(|_| pull_secrets(&fields));
                    add_version(&mut found.accounts, &key, at, names, is_patch);
                }
                _ => continue,
            }
            named.extend(pull_secrets(&fields).into_iter().map(|secret| (namespace.clone(), secret)));
        }
        for (key, object) in &self.objects {
            let secrets = object.pod_spec().into_iter().flat_map(|spec| pull_secrets(&spec.rest));
            named.extend(secrets.map(|secret| (Name::new(key.namespace()), secret)));
        }
        for (namespace, name) in named.iter().filter(|secret| !strict && !found.secrets.contains_key(secret)) {
            let message = format!(
                "the pull secret {namespace}/{name} is assumed to exist and to be valid (strictReferences: true denies it)"
            );
            self.assume("cluster.images.registries", message);
        }
        found
    }
}

/// A patch without the `items` leaves the earlier ones.
fn add_version<T>(versions: &mut Versions<T>, key: &Key, at: Time, items: Option<Vec<T>>, is_patch: bool) {
    if items.is_some() || !is_patch {
        // Pods have their time of creation in whole seconds.
        let version = (at.truncate_to_second(), items.unwrap_or_default());
        versions.entry((Name::new(key.namespace()), Name::new(key.name()))).or_default().push(version);
    }
}

/// The writes to objects without behaviour: time, object, new fields, and whether it is a patch.
fn changes(plan: &Plan) -> Vec<(Time, Key, Rest, bool)> {
    let applied = |at: Time, object: &Object| {
        let Object::Data(data) = object else { return None };
        Some((at, object.key(), data.fields.clone(), false))
    };
    let mut changes: Vec<_> = plan.workload.iter().filter_map(|object| applied(Time::ZERO, object)).collect();
    for step in &plan.steps {
        if let Action::Apply(objects) = &step.action {
            changes.extend(objects.iter().filter_map(|object| applied(step.at, object)));
        } else if let Action::Delete { key, .. } = &step.action {
            changes.push((step.at, key.clone(), Rest::default(), false));
        } else if let Action::Patch { key, fields: Value::Object(fields) } = &step.action {
            changes.push((step.at, key.clone(), fields.clone().into(), true));
        }
    }
    changes
}

/// The logins of a Secret for these hosts. `None` if it has no Docker configuration.
fn logins(fields: &Rest, hosts: &[&Name]) -> Option<Vec<(Name, Login)>> {
    let read = |key: &str| {
        let text = |field: &str| fields.get(field)?[key].as_str();
        let bytes =
            text("stringData").map(|text| text.as_bytes().to_vec()).or_else(|| text("data").map(from_base64))?;
        serde_json::from_slice::<Value>(&bytes).ok()
    };
    let auths = read(".dockerconfigjson").map(|config| config["auths"].clone()).or_else(|| read(".dockercfg"))?;
    let addresses = auths.as_object()?;
    let mut found = Vec::new();
    for host in hosts {
        if let Some((_, entry)) = addresses.iter().find(|(address, _)| fits(address, host)) {
            let plain = || format!("{}:{}", entry.text("username"), entry.text("password")).into_bytes();
            found.push(((*host).clone(), Login(stable_hash(&entry["auth"].as_str().map_or_else(plain, from_base64)))));
        }
    }
    Some(found)
}

/// Whether an address in a Docker configuration stands for this host. `*` matches one label.
fn fits(address: &str, host: &str) -> bool {
    let address = crate::secrets::host(address);
    let address = address.strip_prefix("index.").filter(|rest| *rest == DEFAULT_HOST).unwrap_or(address);
    address.split('.').count() == host.split('.').count()
        && address.split('.').zip(host.split('.')).all(|(wanted, label)| wanted == "*" || wanted == label)
}
