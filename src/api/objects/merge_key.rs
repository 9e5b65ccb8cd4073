//! How strategic merge patches identify the elements of lists (the tags `patchMergeKey` in
//! k8s.io/api).

use serde_json::Value;

/// The field that identifies the elements of a list with this name. `None` means that the list is
/// replaced as a whole. Lists with the same name can have different merge keys, for example
/// `ports`; then the fields of the element decide.
pub fn merge_key(list: &str, element: &Value) -> Option<&'static str> {
    Some(match list {
        "containers"
        | "initContainers"
        | "ephemeralContainers"
        | "env"
        | "volumes"
        | "imagePullSecrets"
        | "secrets"
        | "schedulingGates"
        | "resourceClaims" => "name",
        "ports" if element.get("containerPort").is_some() => "containerPort",
        "ports" if element.get("port").is_some() => "port",
        "volumeMounts" => "mountPath",
        "volumeDevices" => "devicePath",
        "ownerReferences" => "uid",
        "topologySpreadConstraints" => "topologyKey",
        "conditions" | "addresses" if element.get("type").is_some() => "type",
        "hostAliases" => "ip",
        _ => return None,
    })
}
