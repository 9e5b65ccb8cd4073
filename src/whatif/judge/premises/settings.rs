//! The settings that programs read: variables, arguments, and the keys of ConfigMaps and Secrets.
//! What a value means is not known, so each changed key is named, and a new value is only compared
//! with the old one. No finding quotes a value.

use clustersim_base::words::at_most;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_manifest::Syntax;
use clustersim_objects::print::look::{Look, from_base64, plain, strings};
use clustersim_objects::{Key, Kind, Object, image_reference};
use clustersim_report::model::path_name;
use serde_json::Value;

use super::{ONLY_READ, altered, doubt};
use crate::assumption::Premise;
use crate::judge::{Finding, Risk, references};
use crate::run::{ObservedRun, state};

/// What Go's templates print for a value that is missing.
const LEFTOVERS: [&str; 3] = ["<no value>", "<nil>", "%!s("];
/// How many changed keys of one object are named.
const MOST_KEYS: usize = 8;

/// The values of an object, by key and container.
fn settings(object: &Object) -> SortedMap<(String, Name), String> {
    let mut all = SortedMap::new();
    for container in state::containers(object) {
        let list = |field: &str| container.rest.get(field).map_or(&[][..], |it| it.list(""));
        for variable in list("env") {
            let value = variable.get("valueFrom").unwrap_or(&variable["value"]);
            all.insert((variable.plain("name"), container.name.clone()), plain(value));
        }
        for field in ["command", "args", "envFrom"].into_iter().filter(|field| !list(field).is_empty()) {
            all.insert((field.to_owned(), container.name.clone()), strings(list(field)).join(" "));
        }
    }
    let json = if object.pod_spec().is_none() { object.to_json() } else { Value::Null };
    for field in ["data", "binaryData", "stringData"] {
        for (key, value) in json.pairs(field) {
            let is_encoded = field == "data" && object.kind().name() == "Secret";
            let text =
                if is_encoded { String::from_utf8_lossy(&from_base64(value.text(""))).into() } else { plain(value) };
            all.insert((key.to_owned(), Name::default()), text);
        }
    }
    all
}

/// The variables and arguments of workloads.
pub fn of_workloads(run: &ObservedRun) -> Premise {
    let workloads = altered(run).filter(|(_, old, new)| old.is_some() && new.pod_spec().is_some());
    let cases = workloads.filter_map(|(key, old, new)| {
        let (keys, found) = compare(run, key, old?, new, &[new]);
        (!keys.is_empty()).then(|| (format!("{} ({keys})", path_name(key)), found))
    });
    Premise::checked("the programs of {} work with their changed settings", cases)
}

/// The keys of ConfigMaps and Secrets.
pub fn of_files(run: &ObservedRun) -> Premise {
    let files = altered(run).filter(|(key, ..)| ["ConfigMap", "Secret"].contains(&key.kind().name()));
    let cases = files.map(|(key, old, new)| {
        let all = run.workloads().chain(run.all(Kind::CronJob)).filter(|(it, _)| it.namespace() == key.namespace());
        let readers: Vec<&Object> = all.map(|it| it.1).filter(|it| references::names(it, key)).collect();
        let (keys, found) = old.map(|old| compare(run, key, old, new, &readers)).unwrap_or_default();
        (if keys.is_empty() { key.to_string() } else { format!("{key} ({keys})") }, found)
    });
    Premise::checked(ONLY_READ, cases)
}

/// The changed keys in words, and what speaks against their new values.
fn compare(run: &ObservedRun, key: &Key, old: &Object, new: &Object, readers: &[&Object]) -> (String, Vec<Finding>) {
    let (old, new) = (settings(old), settings(new));
    let changed: SortedSet<_> = old.keys().chain(new.keys()).filter(|it| old.get(*it) != new.get(*it)).collect();
    let found = changed.iter().filter_map(|setting| {
        let (name, values) = (&setting.0, [&old, &new].map(|all| all.get(*setting).map(String::as_str)));
        let cause = flaw(name, values, readers).or_else(|| lost_service(run, key.namespace(), name, values))?;
        Some(doubt(Risk::Setting, key, format!("{name} in {key} may be wrong"), cause).detailed(name))
    });
    let found = found.collect();
    let mut names: Vec<&str> = changed.iter().map(|it| it.0.as_str()).collect();
    names.dedup();
    (at_most(&names, MOST_KEYS, "and"), found)
}

fn flaw(name: &str, [old, new]: [Option<&str>; 2], readers: &[&Object]) -> Option<&'static str> {
    let (before, after) = (old.unwrap_or_default(), new.unwrap_or_default());
    let is_yaml = name.ends_with(".yaml") || name.ends_with(".yml");
    let parses = |text: &str| match is_yaml {
        true => clustersim_manifest::parse(name, text.as_bytes(), Syntax::Yaml).is_ok(),
        false => serde_json::from_str::<Value>(text).is_ok_and(|it| it.is_object() || it.is_array()),
    };
    let is_file = is_yaml || name.ends_with(".json") || after.trim_start().starts_with(['{', '[']);
    let is_used = |text: &String| {
        text.contains(&format!("$({name})")) || (name.contains('.') && text.contains(&format!("/{name}")))
    };
    let ports = || readers.iter().flat_map(|it| state::containers(it)).flat_map(|it| &it.ports);
    let has_port = |text: &str| {
        let mut words = text.split(|it: char| !it.is_ascii_alphanumeric());
        words.any(|word| ports().any(|port| port.container_port.to_string() == word))
    };
    let listens =
        ["port", "listen", "addr", "bind"].iter().any(|it| format!("{name} {before}").to_lowercase().contains(it));
    if LEFTOVERS.iter().any(|it| after.contains(it) && !before.contains(it)) {
        Some("it has the text that a template prints for a missing value")
    } else if new.is_none() && readers.iter().any(|it| settings(it).values().any(is_used)) {
        Some("it is removed, and a variable or an argument still refers to it")
    } else if new.is_some() && after.trim().is_empty() && !before.trim().is_empty() {
        Some("it had a value, and is now empty")
    } else if new.is_some()
        && old.is_some()
        && is_file
        && !name.starts_with("envFrom")
        && parses(before)
        && !parses(after)
    {
        Some(if is_yaml { "it was valid YAML, and no longer is" } else { "it was valid JSON, and no longer is" })
    } else if listens && has_port(before) && !has_port(after) && !before.contains("://") {
        Some("it had a port that the pods list, and no longer has one")
    } else {
        None
    }
}

/// A word of a value that may be the address of a Service.
#[derive(PartialEq)]
struct Address {
    service: Key,
    port: Option<u16>,
    /// Whether it has the label `svc`, so that it can mean nothing else.
    is_certain: bool,
}

fn addresses(run: &ObservedRun, namespace: &str, name: &str, value: &str) -> Vec<Address> {
    let is_host = ["host", "addr", "server"].iter().any(|it| name.to_lowercase().contains(it));
    let words = value.split(|it: char| !it.is_ascii_alphanumeric() && !".-:".contains(it));
    let address = |word: &str| {
        let (host, port) =
            word.split_once(':').map_or(Some((word, None)), |it| Some((it.0, Some(it.1.parse().ok()?))))?;
        let labels: Vec<&str> = host.split('.').collect();
        let (service, namespace, is_certain) = match labels[..] {
            [.., service, namespace, "svc"] => (service, namespace, true),
            _ if host.contains(".svc.") => host
                .split_once(".svc.")?
                .0
                .rsplit_once('.')
                .map(|it| (it.0.rsplit('.').next().unwrap_or(it.0), it.1, true))?,
            [service, other] if is_host || run.get(&Key::new(Kind::Namespace, "", other)).is_some() => {
                (service, other, false)
            }
            [service] if port.is_some() || (is_host && word == value) || value.contains(&format!("//{word}")) => {
                (service, namespace, false)
            }
            _ => return None,
        };
        let is_name =
            service.starts_with(|it: char| it.is_ascii_lowercase()) && !namespace.is_empty() && host.len() < 256;
        is_name.then(|| Address { service: Key::new(Kind::Service, namespace, service), port, is_certain })
    };
    words.filter_map(address).collect()
}

fn lost_service(run: &ObservedRun, namespace: &str, name: &str, values: [Option<&str>; 2]) -> Option<&'static str> {
    let [old, new] = values.map(|value| addresses(run, namespace, name, value.unwrap_or_default()));
    let leads = |address: &Address, service: Option<&Object>| {
        let ports = service.and_then(Object::as_service).map(|service| &service.spec.ports);
        let has = |port: u16| {
            ports.is_some_and(|all| all.is_empty() || all.iter().any(|it| it.port.to_string() == port.to_string()))
        };
        ports.is_some() && address.port.is_none_or(has)
    };
    let replaces = old.iter().any(|it| !new.contains(it) && leads(it, run.old(&it.service)));
    let knows_all = run.experiment.plan.imported.is_some() && !run.experiment.lacks("Service");
    let mut added = new.iter().filter(|it| !old.contains(it) && (replaces || (it.is_certain && knows_all)));
    Some(match run.get(&added.find(|it| !leads(it, run.get(&it.service)))?.service) {
        Some(_) => "it names a port that its Service does not have",
        None if replaces => "its old value named a Service, and the new one names none that the cluster has",
        None => "it names a Service that the cluster does not have",
    })
}

/// Contradicted by a manifest that gives a container the image of another program.
pub fn images(run: &ObservedRun) -> Premise {
    let (experiment, mut cases) = (run.experiment, Vec::new());
    let known = run.before.values().flat_map(|stored| state::containers(&stored.object));
    let known: SortedSet<&Name> = known.map(|container| &container.image).collect();
    let program = |image: &str| image_reference::repository(image).rsplit('/').next().map(str::to_owned);
    for (key, old, new) in altered(run) {
        for (name, image) in state::containers(new).map(|container| (&container.name, &container.image)) {
            let before = old.into_iter().flat_map(state::containers).find(|it| it.name == *name);
            let is_applied = || run.applied().any(|it| state::containers(it).any(|it| it.image == *image));
            if experiment.plan.images.is_missing(image) || experiment.bad_images.iter().any(|bad| bad.image == *image) {
                continue;
            } else if let Some(before) = before.filter(|it| program(&it.image) != program(image) && is_applied()) {
                let summary = format!("the container {name} of {} gets another program", path_name(key));
                let cause = format!("its image was {}, and is now {image}", before.image);
                cases.push((image, vec![doubt(Risk::OtherImage, key, summary, cause)]));
            } else if !known.contains(image) {
                cases.push((image, Vec::new()));
            }
        }
    }
    Premise::checked("each new image exists, and starts as fast as the old one: {}", cases)
}
