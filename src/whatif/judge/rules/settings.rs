//! The settings that programs read: variables, arguments, and the keys of ConfigMaps and Secrets.
//! What a value means is not known, so each changed key is named, and a new value is only compared
//! with the old one. No finding quotes a value.

use clustersim_analysis::model::path_name;
use clustersim_base::words::at_most;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_manifest::Syntax;
use clustersim_objects::print::look::{Look, from_base64, plain, strings};
use clustersim_objects::{Key, Kind, Object, image_reference};
use serde_json::Value;

use super::addresses::{led_to_service, lost_service, names_service};
use super::references;
use super::removals::may_be_pruned;
use super::{ONLY_READ, doubt};
use crate::judge::Edit;
use crate::judge::Ruling;
use crate::judge::{Finding, Risk};
use crate::state;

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

/// The sources of `envFrom`, each with its prefix. A source that has a successor counts as that.
fn imports(edit: &Edit, workload: &Object) -> SortedSet<String> {
    let all = state::containers(workload).filter_map(|it| it.rest.get("envFrom")).flat_map(|it| it.list(""));
    let named = all.filter_map(|import| {
        let (kind, field) =
            if import.has("secretRef") { ("Secret", "secretRef") } else { ("ConfigMap", "configMapRef") };
        let key = Key::new(Kind::from_name(kind)?, &workload.meta().namespace, import[field].text("name"));
        let removal = edit.experiment.arrival.removals.iter().find(|it| it.key == key);
        let key = removal.and_then(|it| it.successor.as_ref()).unwrap_or(&key);
        Some(format!("the variables {}* of {key}", import.text("prefix")))
    });
    named.collect()
}

/// The variables with a `$(NAME)` that only a later variable defines.
fn unresolved(object: &Object) -> SortedSet<String> {
    let mut all = SortedSet::new();
    for list in state::containers(object).filter_map(|it| it.rest.get("env")).map(|it| it.list("")) {
        for (at, variable) in list.iter().enumerate() {
            let value = variable.text("value").replace("$$", "");
            let is_late = |later: &Value| {
                let name = later.text("name");
                value.contains(&format!("$({name})")) && list[..at].iter().all(|it| it.text("name") != name)
            };
            if list[at + 1..].iter().any(is_late) {
                all.insert(variable.plain("name"));
            }
        }
    }
    all
}

/// The variables and arguments of workloads.
pub fn of_workloads(edit: &Edit) -> Ruling {
    let workloads = edit.altered().filter(|(_, old, new)| old.is_some() && new.pod_spec().is_some());
    let cases = workloads.filter_map(|(key, old, new)| {
        let (mut keys, mut found) = compare(edit, key, old?, new, &[new]);
        let before = unresolved(old?);
        for name in unresolved(new).iter().filter(|it| !before.contains(*it)).map(String::as_str) {
            let cause = "it refers to a variable that is defined only after it, so the reference stays as it is";
            found.push(doubt(Risk::Setting, key, format!("{name} in {key} may be wrong"), cause).detailed(name));
            if keys.is_empty() {
                keys = name.to_owned();
            }
        }
        (!keys.is_empty()).then(|| (format!("{} ({keys})", path_name(key)), found))
    });
    Ruling::checked("the programs of {} work with their changed settings", cases)
}

/// The keys of ConfigMaps and Secrets.
pub fn of_files(edit: &Edit) -> Ruling {
    let files = edit.altered().filter(|(key, ..)| ["ConfigMap", "Secret"].contains(&key.kind().name()));
    let cases = files.map(|(key, old, new)| {
        let all = edit.workloads().chain(edit.all(Kind::CronJob)).filter(|(it, _)| it.namespace() == key.namespace());
        let readers: Vec<&Object> = all.map(|it| it.1).filter(|it| references::names(it, key)).collect();
        let (keys, found) = old.map(|old| compare(edit, key, old, new, &readers)).unwrap_or_default();
        (if keys.is_empty() { key.to_string() } else { format!("{key} ({keys})") }, found)
    });
    Ruling::checked(ONLY_READ, cases)
}

/// The name of the first setting of an object that has the address of a Service.
pub fn setting_with_address(edit: &Edit, object: &Object, service: &Key) -> Option<String> {
    let all = settings(object);
    let named = all.iter().find(|(it, value)| names_service(edit, &object.meta().namespace, &it.0, value, service));
    named.map(|((name, _), _)| name.to_string())
}

/// The settings that still have the address of a removed Service.
pub fn removed_services(edit: &Edit) -> Vec<Finding> {
    let users = || edit.workloads().chain(edit.all(Kind::CronJob)).filter(|it| !may_be_pruned(edit, it.0));
    let mut found = Vec::new();
    for service in edit.experiment.arrival.removals.iter().map(|it| &it.key).filter(|it| it.kind() == Kind::Service) {
        let fate = match edit.get(service) {
            None => "is",
            Some(_) if may_be_pruned(edit, service) => "may be",
            Some(_) => continue,
        };
        let files = ["ConfigMap", "Secret"].into_iter().filter_map(Kind::from_name).flat_map(|kind| edit.all(kind));
        for (key, object) in users().chain(files) {
            let Some(name) = setting_with_address(edit, object, service) else { continue };
            if object.pod_spec().is_some() || users().any(|it| references::names(it.1, key)) {
                let summary = format!("{name} in {key} names {service}, which {fate} deleted");
                found.push(doubt(Risk::StillNeeded, key, summary, "the address then leads nowhere").about(service));
            }
        }
    }
    found
}

/// Whether a workload mounts each key of a ConfigMap or Secret as a file.
fn mounts_all(reader: &Object, key: &Key) -> bool {
    let (field, name) = if key.kind().name() == "Secret" { ("secret", "secretName") } else { ("configMap", "name") };
    let mounts = || state::containers(reader).filter_map(|it| it.rest.get("volumeMounts")).flat_map(|it| it.list(""));
    reader.pod_spec().into_iter().flat_map(|spec| &spec.volumes).any(|volume| {
        volume.rest.get(field).is_some_and(|it| it.text(name) == key.name() && it.list("items").is_empty())
            && mounts().any(|it| volume.name == *it.text("name") && it.text("subPath").is_empty())
    })
}

/// The changed keys in words, and what speaks against their new values.
fn compare(edit: &Edit, key: &Key, old: &Object, new: &Object, readers: &[&Object]) -> (String, Vec<Finding>) {
    let (imported, is_emptied) = (imports(edit, old), new.pod_spec().is_none() && !readers.is_empty());
    let imported = imported.difference(&imports(edit, new)).next().cloned();
    let (old, new) = (settings(old), settings(new));
    let source = format!(" of {key}");
    let is_imported = key.kind().name() == "Secret"
        && readers.iter().any(|reader| imports(edit, reader).iter().any(|it| it.ends_with(source.as_str())));
    let is_mounted = is_emptied && readers.iter().any(|reader| mounts_all(reader, key));
    let changed: SortedSet<_> = old.keys().chain(new.keys()).filter(|it| old.get(*it) != new.get(*it)).collect();
    let found = changed.iter().filter_map(|setting| {
        let (name, values) = (&setting.0, [&old, &new].map(|all| all.get(*setting).map(String::as_str)));
        let moved = || new.iter().find(|(it, value)| !old.contains_key(*it) && Some(value.as_str()) == values[0]);
        let moved = values[1].is_none().then(moved).flatten();
        if moved.is_some_and(|((other, _), _)| other == name) {
            return None;
        }
        if let Some(cause) = flaw(name, values, readers).or_else(|| lost_service(edit, key.namespace(), name, values)) {
            return Some(doubt(Risk::Setting, key, format!("{name} in {key} may be wrong"), cause).detailed(name));
        }
        let cause = match values {
            _ if name == "envFrom" => format!("it no longer provides {}", imported.as_ref()?),
            _ if is_emptied && new.is_empty() => "pods read it, and no key is left".to_owned(),
            [Some(_), None] if is_imported && moved.is_none() => "pods import it from this Secret".to_owned(),
            [Some(_), None] if is_mounted && moved.is_none() => "pods mount it as a file".to_owned(),
            [Some(old), None] if moved.is_none() => dropped(edit, key, name, old)?.to_owned(),
            _ => return None,
        };
        Some(doubt(Risk::DroppedSetting, key, format!("{key} loses {name}"), cause).detailed(name))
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
    let is_file =
        is_yaml || name.ends_with(".json") || (name != "envFrom" && before.trim_start().starts_with(['{', '[']));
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
    } else if old.and(new).is_some() && is_file && parses(before) && !parses(after) {
        Some(if is_yaml { "it was valid YAML, and no longer is" } else { "it was valid JSON, and no longer is" })
    } else if listens && has_port(before) && !has_port(after) && !before.contains("://") {
        Some("it had a port that the pods list, and no longer has one")
    } else {
        None
    }
}

/// Why a program may miss a setting that is removed without a successor.
fn dropped(edit: &Edit, key: &Key, name: &str, old: &str) -> Option<&'static str> {
    if serde_json::from_str::<Value>(old).is_ok_and(|source| source.has("secretKeyRef")) {
        Some("it came from a Secret")
    } else {
        led_to_service(edit, key.namespace(), name, old).then_some("it named a Service")
    }
}

/// Contradicted by a manifest that gives a container the image of another program.
pub fn images(edit: &Edit) -> Ruling {
    let (experiment, mut cases) = (edit.experiment, Vec::new());
    let known = edit.before.values().flat_map(|stored| state::containers(&stored.object));
    let known: SortedSet<&Name> = known.map(|container| &container.image).collect();
    let program = |image: &str| image_reference::repository(image).rsplit('/').next().map(str::to_owned);
    for (key, old, new) in edit.altered() {
        for (name, image) in state::containers(new).map(|container| (&container.name, &container.image)) {
            let before = old.into_iter().flat_map(state::containers).find(|it| it.name == *name);
            let is_applied = || edit.applied().any(|it| state::containers(it).any(|it| it.image == *image));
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
    Ruling::checked("each new image exists, and starts as fast as the old one: {}", cases)
}
