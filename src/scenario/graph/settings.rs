//! The texts that the programs of a workload read: variables, commands and mounted ConfigMaps.

use clustersim_base::SortedMap;
use clustersim_objects::pod::environment::{Instance, Resolver, Sources, UNKNOWN};
use clustersim_objects::print::look::{Look, strings};
use clustersim_objects::{Container, Key, Kind, Object, PodSpec};
use serde_json::Value;

use super::Application;
use super::hosts::{Host, hosts};
use crate::file::{ConfigMapKey, Evidence};

pub const CONFIG_MAP: Kind = Kind::of_data("ConfigMap");
/// A text grows no further, since variables that refer to each other can double it at each step.
const LONGEST: usize = 1 << 17;
/// The command with which scripts read their namespace.
const OWN_NAMESPACE: &str = "$(cat /var/run/secrets/kubernetes.io/serviceaccount/namespace)";
/// The signs of a command that waits before it starts its program.
const WAITING: [&str; 3] = ["until ", "while ! ", "wait-for"];

/// A host in a setting.
#[derive(Clone, PartialEq, Debug)]
pub struct Mention {
    pub host: Host,
    pub found_in: Evidence,
    pub for_requests: bool,
    pub for_start: bool,
}

type Variables = SortedMap<String, (String, Evidence)>;

/// Replaces `$(NAME)`, and what a shell or a framework replaces: `$NAME` and `${NAME:-DEFAULT}`.
fn expanded(text: &str, variables: &Variables) -> String {
    let mut parts = text.split('$');
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let closed = |open, close| part.strip_prefix(open).and_then(|rest: &str| rest.split_once(close));
        let end = part.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(part.len());
        let (inner, rest) = closed('(', ')').or(closed('{', '}')).unwrap_or(part.split_at(end));
        let with_default = inner.split_once(':').filter(|_| part.starts_with('{'));
        let (name, default) = with_default.map_or((inner, None), |(name, it)| (name, Some(it.trim_start_matches('-'))));
        // The kubelet sets such a variable for each Service.
        let linked = || name.strip_suffix("_SERVICE_HOST").map(|it| it.to_ascii_lowercase().replace('_', "-"));
        let value = variables.get(name).map(|it| it.0.clone()).or(default.map(str::to_owned)).or_else(linked);
        match value.filter(|value| result.len() + value.len() < LONGEST) {
            Some(value) => result.extend([&value, rest]),
            None => result.extend(["$", part]),
        }
    }
    result
}

fn list<'c>(container: &'c Container, field: &str) -> &'c [Value] {
    container.rest.get(field).map_or(&[], |it| it.list(""))
}

fn key_of(name: &str, key: &str) -> Evidence {
    Evidence::ConfigMap(ConfigMapKey { name: name.to_owned(), key: key.to_owned() })
}

impl Application<'_> {
    /// The `data` of a ConfigMap beside a workload. Null if there is none.
    fn config(&self, workload: &Object, name: &str) -> &Value {
        let key = Key::new(CONFIG_MAP, &workload.meta().namespace, name);
        self.get(&key).map_or(&Value::Null, |config| config.field("data"))
    }

    /// The variables of a container whose values are known, at least in part. Secrets are not read.
    pub(super) fn variables(&self, workload: &Object, container: &Container) -> Variables {
        let Some(spec) = workload.pod_spec() else { return Variables::new() };
        let keys = spec.sources_of(container, &workload.meta().namespace);
        let objects =
            Vec::from_iter(keys.iter().filter(|key| key.kind() == CONFIG_MAP).filter_map(|key| self.get(key)));
        let sources = Sources {
            objects: &objects,
            assumed: &Default::default(),
            address: None,
            allocatable: &Default::default(),
            conceals: true,
        };
        let resolver = Resolver { spec, container, instance: Instance::AllOf(workload), sources: Some(sources) };
        let mut all = Variables::new();
        for (name, variable) in resolver.environment().variables.into_iter().filter(|(_, it)| it.value != UNKNOWN) {
            let found_in = variable
                .imported
                .map_or_else(|| Evidence::Variable(name.clone()), |(config, key)| key_of(&config, &key));
            // The search for hosts skips a reference, but reads the word between angle brackets.
            all.insert(name, (variable.value.replace(UNKNOWN, "$(UNKNOWN)"), found_in));
        }
        all.iter().map(|(name, (value, found_in))| (name.clone(), (expanded(value, &all), found_in.clone()))).collect()
    }

    /// The keys of ConfigMaps that a container mounts.
    fn files(&self, workload: &Object, spec: &PodSpec, container: &Container) -> Vec<(&str, Evidence)> {
        let mut files = Vec::new();
        for mount in list(container, "volumeMounts") {
            let Some(volume) = spec.volumes.iter().find(|it| it.name == *mount.text("name")) else { continue };
            let projected = volume.rest.get("projected").map_or(&[][..], |it| it.list("sources"));
            for source in volume.rest.get("configMap").into_iter().chain(projected.iter().map(|it| &it["configMap"])) {
                let (name, items) = (source.text("name"), source.list("items"));
                for (key, text) in self.config(workload, name).pairs("") {
                    let listed = items.iter().find(|item| item.text("key") == key).map(|item| item.text("path"));
                    let path = listed.or(items.is_empty().then_some(key));
                    if path.is_some_and(|path| ["", path].contains(&mount.text("subPath"))) {
                        files.push((text.text(""), key_of(name, key)));
                    }
                }
            }
        }
        files
    }

    /// The hosts in all settings of a workload.
    pub fn mentions(&self, workload: &Key) -> Vec<Mention> {
        let Some((object, spec)) = self.get(workload).and_then(|it| Some((it, it.pod_spec()?))) else {
            return Vec::new();
        };
        let mut all = Vec::new();
        let initial = spec.init_containers.iter().map(|container| (container, container.is_sidecar()));
        for (container, runs_on) in spec.containers.iter().map(|container| (container, true)).chain(initial) {
            let variables = self.variables(object, container);
            let mut add = |hosts: Vec<Host>, found_in: &Evidence, for_start: bool| {
                let mention = |host| Mention { host, found_in: found_in.clone(), for_requests: runs_on, for_start };
                // Charts give all settings to their init containers, which use few of them.
                all.extend(hosts.into_iter().filter(|_| runs_on || for_start).map(mention));
            };
            for (name, (value, found_in)) in &variables {
                let port = variables.get(&name.replace("HOST", "PORT")).and_then(|it| it.0.parse().ok());
                let found = hosts(name, value).into_iter().map(|host| Host { port: host.port.or(port), ..host });
                add(found.collect(), found_in, name.starts_with("WAIT_"));
            }
            let command = [strings(list(container, "command")), strings(list(container, "args"))].concat().join(" ");
            let in_script =
                |text: &str| hosts("", &expanded(&text.replace(OWN_NAMESPACE, workload.namespace()), &variables));
            let waits = |text: &str| WAITING.iter().any(|sign| text.contains(sign));
            add(in_script(&command), &Evidence::Command(container.name.to_string()), !runs_on || waits(&command));
            for (text, found_in) in self.files(object, spec, container) {
                let is_run = matches!(&found_in, Evidence::ConfigMap(it) if it.key.ends_with(".sh") && command.contains(&it.key));
                add(in_script(text), &found_in, is_run && (!runs_on || waits(text)));
            }
        }
        all
    }
}
