//! What the spec of a pod says about the ports of unknown software.

use serde_json::Value;

use super::{Container, PodSpec};
use crate::imported::REDACTED;
use crate::print::look::Look;

impl PodSpec {
    /// The ports that a pod declares, if its spec says that nothing listens on `port`.
    ///
    /// A program may listen on a port that is not declared. So a port counts as closed only if each
    /// container declares other ports, and no argument, variable or plausible probe has the number.
    pub fn declared_instead(&self, port: u16) -> Option<Vec<u16>> {
        let declared = || self.lasting_containers().flat_map(|it| &it.ports).map(|it| it.container_port);
        let may_listen = |container: &Container| {
            container.ports.is_empty()
                || container.settings().any(|value| mentions(value, port))
                || self.has_plausible_request(container, port)
        };
        if declared().any(|own| own == port) || self.lasting_containers().any(may_listen) {
            return None;
        }
        Some(declared().collect())
    }

    /// Many programs have an undeclared port for a health service, such as `/healthz`. Any other
    /// probe or hook looks like a mistake, unless a setting that is not known can name its port.
    fn has_plausible_request(&self, container: &Container, port: u16) -> bool {
        let has_path = |path: Option<&Value>| path.is_some_and(|path| !matches!(path.text(""), "" | "/"));
        let may_be_set = || self.containers.iter().chain(&self.init_containers).any(|other| other.may_set(port));
        for probe in container.probes().into_iter().flatten().filter(|probe| container.port_of(probe) == Some(port)) {
            if probe.grpc.is_some() || probe.http_get.iter().any(|get| has_path(get.get("path"))) || may_be_set() {
                return true;
            }
        }
        let hooks = container.lifecycle.iter().flat_map(|both| both.post_start.iter().chain(&both.pre_stop));
        let mut requests = hooks.filter_map(|hook| hook.rest.get("httpGet"));
        requests
            .any(|get| container.port_number(&get["port"]) == Some(port) && (has_path(get.get("path")) || may_be_set()))
    }
}

impl Container {
    fn settings(&self) -> impl Iterator<Item = &Value> {
        ["command", "args", "env"].into_iter().filter_map(|field| self.rest.get(field))
    }

    fn may_set(&self, port: u16) -> bool {
        let signs = [&port.to_string(), REDACTED, "KeyRef"];
        let mut mounts = self.list("volumeMounts").iter();
        self.rest.get("envFrom").is_some()
            || self.settings().map(Value::to_string).any(|text| signs.iter().any(|sign| text.contains(sign)))
            || mounts.any(|mount| mount["mountPath"] != "/var/run/secrets/kubernetes.io/serviceaccount")
    }
}

/// Whether a value has this number, other than as the port of another host.
fn mentions(value: &Value, port: u16) -> bool {
    let is_own = |word: &str| {
        let (host, number) = word.rsplit_once(':').unwrap_or(("", word));
        number.parse() == Ok(port) && matches!(host.rsplit('/').next(), Some("" | "0.0.0.0" | "[::]" | "*" | "+"))
    };
    match value {
        Value::Number(number) => number.as_u64() == Some(port.into()),
        Value::String(text) => text.split([' ', '=', ',', ';', '\n', '"', '\'']).any(is_own),
        Value::Array(items) => items.iter().any(|item| mentions(item, port)),
        Value::Object(fields) => fields.values().any(|field| mentions(field, port)),
        Value::Null | Value::Bool(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_port_is_closed_only_if_nothing_hints_at_it() {
        let bare = json!({ "httpGet": { "port": 81 } });
        let mounts = json!([{ "mountPath": "/etc/app" }]);
        for (mut container, is_closed) in [
            (json!({}), true),
            (json!({ "readinessProbe": bare }), true),
            (json!({ "volumeMounts": mounts }), true),
            (json!({ "args": ["--peer=other:81"] }), true),
            (json!({ "args": ["--health=:81"] }), false),
            (json!({ "readinessProbe": bare, "volumeMounts": mounts }), false),
            (json!({ "readinessProbe": { "httpGet": { "port": 81, "path": "/healthz" } } }), false),
            (json!({ "lifecycle": { "preStop": { "httpGet": { "port": 81, "path": "/quit" } } } }), false),
        ] {
            container["ports"] = json!([{ "containerPort": 80 }]);
            let spec: PodSpec = serde_json::from_value(json!({ "containers": [container] })).unwrap();
            assert_eq!([80, 81].map(|port| spec.declared_instead(port).is_some()), [false, is_closed], "{container}");
        }
    }
}
