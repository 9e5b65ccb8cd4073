//! The fields in which two versions of an object differ, each with its class.

use std::path::Path;

use clustersim_base::SortedSet;
use clustersim_manifest::upstream::Type;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, Object};
use serde_json::Value;

use super::classes::{self, FieldClass};

/// A changed field whose effect is not simulated.
#[derive(Clone, PartialEq, Debug)]
pub struct Changed {
    /// For example `spec.template.spec.containers[web].command`.
    pub path: String,
    /// The last parts of the path: `command`, `readinessProbe.httpGet`.
    pub name: String,
    /// Whether it is assumed to work. Otherwise it is unknown.
    pub is_assumed: bool,
    pub is_annotation: bool,
}

/// Kinds without behaviour whose annotations configure controllers.
const ANNOTATED: [&str; 3] = ["Ingress", "IngressClass", "ServiceAccount"];

/// `old` is `None` for a new object. Returns `None` if the kind is not modelled.
pub fn between(old: Option<&Object>, new: &Object) -> Option<Vec<Changed>> {
    let kind = new.kind();
    let is_lasting = ![Kind::Job, Kind::Pod].contains(&kind);
    let mut walk =
        Walk { is_lasting, is_new: old.is_none(), runs_programs: new.pod_spec().is_some(), found: Vec::new() };
    let (old, new) = (old.map(Object::to_json).unwrap_or_default(), new.to_json());
    if ANNOTATED.contains(&kind.name()) {
        walk.annotations("metadata.annotations", old.at("metadata.annotations"), new.at("metadata.annotations"));
    } else {
        walk.fields(
            Type::find(kind.api_version(), kind.name()).filter(|_| Kind::MODELLED.contains(&kind))?,
            "",
            &old,
            &new,
        );
    }
    Some(walk.found)
}

struct Walk {
    is_new: bool,
    runs_programs: bool,
    /// Whether the object is meant to stay, unlike a Job.
    is_lasting: bool,
    found: Vec<Changed>,
}

impl Walk {
    fn fields(&mut self, of: Type, at: &str, old: &Value, new: &Value) {
        for (field, inner) in of.fields() {
            let is_kept_volume = of.name() == "Volume" && !new.is_null() && ["configMap", "secret"].contains(&field);
            // Without it, the liveness probe may end a container that starts slowly.
            let shields = field == "startupProbe" && new["livenessProbe"].is_object();
            let (old, new) = (known_probe(old, field, new).unwrap_or(&old[field]), &new[field]);
            if is_same(field, old, new) {
                continue;
            }
            let path = if at.is_empty() { field.to_owned() } else { format!("{at}.{field}") };
            // Pods with a finalizer never end, unless a controller removes it.
            let holds_pods = path.ends_with("template.metadata.finalizers") && !new.is_null();
            let class = classes::of_field(of.name(), field)
                .filter(|_| !(holds_pods || (is_kept_volume && loses_files(old, new))));
            let class =
                if of.name() == "Container" && is_setting(field, old, new) { Some(FieldClass::Assumed) } else { class };
            match (class.unwrap_or(FieldClass::Unknown), inner) {
                (FieldClass::Optional, _) if new.is_null() && shields => {
                    self.note(FieldClass::Unknown, path.clone(), name(&path), old);
                }
                (FieldClass::Optional, _) if new.is_null() => {}
                (FieldClass::Within | FieldClass::Optional, Some(inner)) => self.values(inner, &path, old, new),
                (FieldClass::Annotations, _) => self.annotations(&path, old, new),
                (class, _) => self.note(class, path.clone(), name(&path), old),
            }
        }
    }

    fn annotations(&mut self, at: &str, old: &Value, new: &Value) {
        let keys = [old, new].into_iter().filter_map(Value::as_object).flat_map(|all| all.keys());
        for key in keys.collect::<SortedSet<_>>().into_iter().filter(|key| !is_same("", &old[*key], &new[*key])) {
            let is_recreated =
                self.is_lasting && !self.is_new && recreates(key, &new[key]) && !recreates(key, &old[key]);
            let class = if is_recreated { FieldClass::Unknown } else { classes::of_annotation(key) };
            self.note(class, format!("{at}[{key}]"), key.clone(), &old[key]);
        }
    }

    /// Compares two structs, or the elements of two lists of them.
    fn values(&mut self, of: Type, at: &str, old: &Value, new: &Value) {
        if !old.is_array() && !new.is_array() {
            return self.fields(of, at, old, new);
        }
        let (mut old, new) = (elements(old), elements(new));
        let is_free = |name: &String| name.parse::<usize>().is_ok() || new.iter().all(|(other, _)| other != name);
        for (id, element) in &new {
            let same = old.iter().position(|(other, _)| other == id);
            let same =
                same.or_else(|| old.iter().position(|(name, other)| is_free(name) && has_same_number(other, element)));
            let before = same.map_or(&Value::Null, |at| old.remove(at).1);
            let path = format!("{at}[{id}]");
            // Whether its program ever ends is not known.
            let must_end = at.ends_with("initContainers") && element["restartPolicy"] != "Always";
            if must_end && before.is_null() {
                self.note(FieldClass::Program, path.clone(), name(&path), before);
            }
            let first = self.found.len();
            self.fields(of, &path, before, element);
            // A new sidecar is assumed to fit its own manifest, as its image is assumed to work.
            if before.is_null() && !self.is_new && !must_end && (of.name() == "Container" || element.has("emptyDir")) {
                self.found[first..].iter_mut().for_each(|it| it.is_assumed = true);
            }
        }
        for (id, element) in old {
            let path = format!("{at}[{id}]");
            // The other containers may need a container that is removed.
            match of.name() {
                "Container" => self.note(FieldClass::Unknown, path.clone(), name(&path), element),
                _ => self.fields(of, &path, element, &Value::Null),
            }
        }
    }

    fn note(&mut self, class: FieldClass, path: String, name: String, old: &Value) {
        let is_annotation = path.contains("metadata.annotations[");
        let is_assumed = match class {
            FieldClass::Simulated | FieldClass::Checked | FieldClass::Inert => return,
            FieldClass::Kept if old.is_null() => return,
            FieldClass::Program | FieldClass::Assumed if self.is_new => return,
            FieldClass::Unknown if self.is_new && !self.runs_programs && is_annotation => return,
            FieldClass::Assumed => true,
            FieldClass::Within
            | FieldClass::Optional
            | FieldClass::Annotations
            | FieldClass::Program
            | FieldClass::Kept
            | FieldClass::Unknown => false,
        };
        self.found.push(Changed { path, name, is_assumed, is_annotation });
    }
}

/// Whether an annotation makes Helm, Argo CD or Flux delete its object to create it anew.
fn recreates(key: &str, value: &Value) -> bool {
    let value = value.text("");
    match key {
        "helm.sh/hook" | "argocd.argoproj.io/hook" => !value.is_empty(),
        "argocd.argoproj.io/sync-options" => value.contains("Force=true"),
        _ => false,
    }
}

/// A probe that is known to succeed in place of this probe of the new container: one of the old
/// container that asks the same, or itself if it only connects to a port that one has asked.
/// An added one may also connect to a port that the old container lists.
fn known_probe<'v>(old: &'v Value, field: &str, new: &'v Value) -> Option<&'v Value> {
    let (probes, new) = (["readinessProbe", "livenessProbe", "startupProbe"], &new[field]);
    let is_asked = |port: &Value| {
        let asked = new.at("tcpSocket.port");
        ["", "TCP"].contains(&port.text("protocol")) && [&port["containerPort"], &port["name"]].contains(&asked)
    };
    if probes.contains(&field)
        && old[field].is_null()
        && !new.at("tcpSocket.port").is_null()
        && old.list("ports").iter().any(is_asked)
    {
        return Some(new);
    }
    let mut known = probes.iter().filter(|_| probes.contains(&field) && new.is_object()).map(|probe| &old[probe]);
    known.find_map(|probe| {
        let asks_same = ["exec", "grpc", "httpGet", "tcpSocket"].iter().all(|it| probe[it] == new[it]);
        let connects = new.has("tcpSocket") && new.at("tcpSocket.port") == probe.at("httpGet.port");
        if asks_same { Some(probe) } else { connects.then_some(new) }
    })
}

/// Whether a volume loses files that it had: it has another source, or lists fewer keys.
fn loses_files(old: &Value, new: &Value) -> bool {
    let (had, has) = (old.list("items"), new.list("items"));
    !old.is_null() && (new.is_null() || (!has.is_empty() && (had.is_empty() || had.iter().any(|it| !has.contains(it)))))
}

/// Whether arguments only get further flags, without a path and not about where to listen. The
/// first arguments replace those of the image.
fn adds_flags(old: &[Value], new: &[Value]) -> bool {
    let flag = |word: &Value| word.text("").split('=').next().unwrap_or_default().to_owned();
    let is_further = |at: usize| {
        let word = new[at].text("");
        word.strip_prefix("--").is_some_and(|rest| !rest.is_empty())
            && !["/", " ", "port", "listen", "addr", "bind"].iter().any(|it| word.contains(*it))
            && old.iter().all(|it| flag(it) != flag(&new[at]))
            && new.get(at + 1).is_none_or(|next| next.text("").starts_with('-'))
    };
    !old.is_empty()
        && new.iter().filter(|it| old.contains(it)).eq(old)
        && (0..new.len()).all(|at| old.contains(&new[at]) || is_further(at))
}

/// Whether a change of a container is like that of a variable: its flags get other plain values, or
/// it gets further flags or mounts beside the old ones.
fn is_setting(field: &str, old: &Value, new: &Value) -> bool {
    let (old, new) = (old.list(""), new.list(""));
    let is_plain = |value: &str| !value.is_empty() && !value.starts_with('-') && !value.contains(['/', ' ']);
    let is_value = |at: usize| match [old, new].map(|words| words[at].text("").split_once('=')) {
        [Some((one, _)), Some((other, value))] => one == other && one.starts_with('-') && is_plain(value),
        _ => {
            at > 0
                && old[at - 1].text("").strip_prefix("--").is_some_and(|it| is_plain(it) && !it.contains('='))
                && [old, new].iter().all(|it| is_plain(it[at].text("")))
        }
    };
    let overlaps = |one: &Value, other: &Value| Path::new(one.text("mountPath")).starts_with(other.text("mountPath"));
    let is_apart = |added: &Value| !old.iter().any(|it| overlaps(it, added) || overlaps(added, it));
    match field {
        "args" if old.len() < new.len() => adds_flags(old, new),
        "args" => old.len() == new.len() && (0..old.len()).all(|at| old[at] == new[at] || is_value(at)),
        "volumeMounts" => {
            old.iter().all(|it| new.contains(it)) && new.iter().all(|it| old.contains(it) || is_apart(it))
        }
        _ => false,
    }
}

/// The elements of a list, each with its name, or else its position.
fn elements(list: &Value) -> Vec<(String, &Value)> {
    let name = |element: &Value| element["name"].as_str().or(element["metadata"]["name"].as_str()).map(str::to_owned);
    let all = list.as_array().into_iter().flatten().enumerate();
    all.map(|(index, element)| (name(element).unwrap_or_else(|| index.to_string()), element)).collect()
}

/// Whether two ports have the same number, although their names or positions differ.
fn has_same_number(one: &Value, other: &Value) -> bool {
    ["containerPort", "port"].iter().any(|field| one[field].is_number() && one[field] == other[field])
}

/// The field, and before it the field that has it if that is no list.
fn name(path: &str) -> String {
    let (before, field) = path.rsplit_once('.').unwrap_or(("", path));
    match before.rsplit('.').next() {
        Some(outer) if !["", "spec"].contains(&outer) && !outer.ends_with(']') => format!("{outer}.{field}"),
        _ => field.split('[').next().unwrap_or(field).to_owned(),
    }
}

/// Whether two values mean the same. An absent field equals its default. `apply` keeps a masked
/// value that may equal the manifest's, so one that is gone has changed.
fn is_same(field: &str, old: &Value, new: &Value) -> bool {
    let is_default = |value: &Value| match value {
        Value::Null => true,
        Value::Bool(set) => {
            *set == ["automountServiceAccountToken", "enableServiceLinks", "hostUsers", "allowPrivilegeEscalation"]
                .contains(&field)
        }
        Value::Number(mode) => field == "defaultMode" && mode.as_u64() == Some(0o644),
        Value::String(text) => text.is_empty() || (field == "dnsPolicy" && text == "ClusterFirst"),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => {
            fields.is_empty() && ["securityContext", "resources", "capabilities", "annotations"].contains(&field)
        }
    };
    match (old, new) {
        (Value::Object(one), Value::Object(other)) => {
            one.keys().chain(other.keys()).all(|key| is_same(key, &old[key], &new[key]))
        }
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_same("", old, new))
        }
        _ => old == new || (is_default(old) && is_default(new)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(container: Value) -> Object {
        Object::from_json_as(Kind::Pod, json!({"metadata": {"name": "a"}, "spec": {"containers": [container]}}))
            .unwrap()
    }

    fn names(old: Option<Value>, new: Value) -> Vec<(String, bool)> {
        let found = between(old.map(pod).as_ref(), &pod(new)).unwrap();
        found.into_iter().map(|it| (it.name, it.is_assumed)).collect()
    }

    #[test]
    fn only_fields_that_are_not_simulated_are_found() {
        let probe = |path: &str, period: u64| json!({"httpGet": {"path": path, "port": 80}, "periodSeconds": period});
        let old =
            json!({"name": "a", "image": "x:1", "readinessProbe": probe("/", 5), "ports": [{"containerPort": 80}]});
        let with = |field: &str, value: Value| {
            let mut new = old.clone();
            new[field] = value;
            names(Some(old.clone()), new)
        };
        assert_eq!(with("image", json!("x:2")), []);
        assert_eq!(with("readinessProbe", probe("/", 9)), []);
        assert_eq!(with("readinessProbe", Value::Null), []);
        assert_eq!(with("securityContext", json!({"privileged": false})), []);
        assert_eq!(with("ports", json!([{"containerPort": 90, "name": "b"}, {"containerPort": 80, "name": "a"}])), []);
        assert_eq!(with("ports", json!([{"containerPort": 81}])), [("containerPort".to_owned(), false)]);
        assert_eq!(with("readinessProbe", probe("/x", 5)), [("readinessProbe.httpGet".to_owned(), false)]);
        assert_eq!(with("envFrom", json!([{"secretRef": {"name": "s"}}])), [("secretRef".to_owned(), true)]);
    }

    #[test]
    fn a_new_program_is_assumed_to_fit_its_probes_but_not_its_command() {
        let new =
            json!({"name": "a", "image": "x:1", "readinessProbe": {"tcpSocket": {"port": 80}}, "command": ["run"]});
        assert_eq!(names(None, new), [("command".to_owned(), false)]);
    }
}
