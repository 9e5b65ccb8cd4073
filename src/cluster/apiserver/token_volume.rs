//! The volume `kube-api-access-*` and the pull secrets, which the admission plugin ServiceAccount
//! gives to new pods (k/k `plugin/pkg/admission/serviceaccount`). Only outside clients can see
//! them, so other runs have none.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::stable_hash;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Container, Edition, Key, Kind, Object, PodSpec};
use serde_json::{Value, json};

use super::{ApiServer, service_account_of};

const PREFIX: &str = "kube-api-access-";
const PULL_SECRETS: &str = "imagePullSecrets";
const PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

impl ApiServer {
    /// Mounts the token in each container that has nothing at its path, unless the pod or else its
    /// ServiceAccount says `automountServiceAccountToken: false`. A pod without pull secrets gets
    /// those of the account.
    pub(super) fn apply_service_account(&self, number: u64, object: &mut Arc<Object>) {
        let is_wanted = self.config.kinds.is_open_since(Edition::Second) && !self.config.admission.ignores_accounts;
        let Some(pod) = object.as_pod().filter(|pod| is_wanted && !pod.is_mirror()) else { return };
        let (namespace, field) = (&pod.meta.namespace, "automountServiceAccountToken");
        let account = service_account_of(namespace, &pod.spec);
        let account = account.unwrap_or_else(|| Key::new(Kind::SERVICE_ACCOUNT, namespace, "default"));
        let choice = pod.spec.rest.get(field).or_else(|| Some(self.seen(number, &account)?.field(field)));
        let mounts_token = choice.and_then(Value::as_bool) != Some(false);
        let has_secrets = pod.spec.rest.get(PULL_SECRETS).is_some_and(|own| !own.list("").is_empty());
        let secrets = self.seen(number, &account).map_or(&[][..], |account| account.field(PULL_SECRETS).list(""));
        let Object::Pod(pod) = Arc::make_mut(object) else { return };
        if !has_secrets && !secrets.is_empty() {
            pod.spec.update(|spec| spec.rest.insert(PULL_SECRETS, secrets.into()));
        }
        if mounts_token {
            // The suffix depends only on the spec, so that the pods of a template still share it.
            let name = PREFIX.to_owned() + &Seed(stable_hash(&pod.spec)).stream("token volume").name_suffix(5);
            pod.spec.update(|spec| mount(spec, &name));
        }
    }
}

fn mount(spec: &mut PodSpec, new_name: &str) {
    let present = spec.volumes.iter().find(|volume| volume.name.starts_with(PREFIX)).map(|volume| volume.name.clone());
    let (name, mut is_needed) = (present.as_deref().unwrap_or(new_name), false);
    for Container { rest, .. } in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        let mut mounts = rest.get("volumeMounts").map_or_else(Vec::new, |mounts| mounts.list("").to_vec());
        if mounts.iter().all(|mount| mount["mountPath"] != PATH) {
            mounts.push(json!({"name": name, "readOnly": true, "mountPath": PATH}));
            rest.insert("volumeMounts", mounts.into());
            is_needed = true;
        }
    }
    if is_needed && present.is_none() {
        // One literal, because `json!` copies each variable in it.
        let volume = json!({"name": name, "projected": {"defaultMode": 420, "sources": [
            {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
            {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
            {"downwardAPI": {"items": [
                {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}},
            ]}},
        ]}});
        spec.volumes.push(serde_json::from_value(volume).expect("the volume of the token is valid"));
    }
}
