//! A graph as the field `graph` of a scenario, and in words.

use clustersim_base::Duration;
use clustersim_base::text::printable;
use clustersim_base::words::{count, line_of};
use clustersim_objects::{Key, Reference};
use serde_json::{Value, json};

use super::{Call, Evidence, Graph, Necessity};
use crate::file::{ConfigMapKey, Telemetry};
use crate::units::format_duration;

/// The fields of an item in the order in which a reader wants them.
const FIELDS: [&str; 11] =
    ["service", "through", "behind", "curve", "from", "to", "port", "need", "during", "perRequest", "foundIn"];

const HINT: &str = "\
# Who calls whom. Set the need of a call to required, optional or none, and add the calls that no setting shows.\n";

/// `NAME` for an object in this namespace, and else `NAMESPACE/NAME`.
pub fn short_name(key: &Key, namespace: &str) -> String {
    if key.namespace() == namespace { key.name().to_owned() } else { format!("{}/{}", key.namespace(), key.name()) }
}

/// A value as one line of YAML.
fn flow(value: &Value) -> String {
    let is_plain = |text: &str| {
        let is_keyword = ["null", "true", "false"].contains(&text.to_ascii_lowercase().as_str());
        let is_word = text.bytes().all(|it| it.is_ascii_alphanumeric() || b"/._-".contains(&it));
        is_word && !is_keyword && text.starts_with(|it: char| it.is_ascii_alphabetic())
    };
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let others = fields.keys().map(String::as_str).filter(|name| !FIELDS.contains(name));
            let field = |name: &str| Some(format!("{name}: {}", flow(fields.get(name)?)));
            format!("{{ {} }}", FIELDS.into_iter().chain(others).filter_map(field).collect::<Vec<_>>().join(", "))
        }
        Value::String(text) if is_plain(text) => text.clone(),
        other => printable(&other.to_string()).into_owned(),
    }
}

impl Evidence {
    pub(super) fn renamed(mut self, word: &dyn Fn(&str) -> String) -> Evidence {
        match &mut self {
            Evidence::Variable(name) | Evidence::Command(name) => *name = word(name),
            Evidence::ConfigMap(ConfigMapKey { name, key }) => (*name, *key) = (word(name), word(key)),
            Evidence::Metric(_) => {}
        }
        self
    }
}

impl std::fmt::Display for Evidence {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Evidence::Variable(name) => write!(f, "the variable {name}"),
            Evidence::Command(container) => write!(f, "the command of the container {container}"),
            Evidence::ConfigMap(ConfigMapKey { name, key }) => write!(f, "the key {key} of the ConfigMap {name}"),
            Evidence::Metric(Telemetry::OpenTelemetry) => f.write_str("the metrics of OpenTelemetry"),
            Evidence::Metric(Telemetry::Istio) => f.write_str("the metrics of Istio"),
            Evidence::Metric(Telemetry::Linkerd) => f.write_str("the metrics of Linkerd"),
        }
    }
}

impl Graph {
    /// The points of a curve as a scenario has them.
    pub(crate) fn points(curve: &[(Duration, u64)]) -> Value {
        let rate = |milli: u64| format!("{}/s", milli as f64 / 1e3);
        curve.iter().map(|(at, milli)| json!({ "at": format_duration(*at), "rate": rate(*milli) })).collect()
    }

    /// The value of the field `graph`.
    pub fn to_json(&self) -> Value {
        let call = |((from, to), call): (&(Key, Key), &Call)| {
            let during = [("requests", call.for_requests), ("start", call.for_start)];
            let during: Vec<&str> = during.into_iter().filter_map(|(word, is_so)| is_so.then_some(word)).collect();
            let mut fields = json!({
                "from": Reference::to(from), "to": Reference::to(to), "port": call.port, "need": call.need,
                "during": call.for_start.then_some(during), "perRequest": call.per_request, "foundIn": call.found_in,
            });
            fields.as_object_mut().into_iter().for_each(|all| all.retain(|_, value| !value.is_null()));
            fields
        };
        let entries = self.entries.iter().map(|(key, ways)| {
            let mut fields = json!({ "service": Reference::to(key), "through": ways });
            self.gates.get(key).into_iter().for_each(|all| fields["behind"] = all.iter().map(Reference::to).collect());
            fields
        });
        let load =
            self.load.iter().map(|(key, it)| json!({ "service": Reference::to(key), "curve": Graph::points(it) }));
        json!({
            "assume": self.assumed,
            "entries": entries.collect::<Value>(),
            "calls": self.calls.iter().map(call).collect::<Value>(),
            "load": load.collect::<Value>(),
        })
    }

    /// The same, with the Services that have no known caller.
    pub fn to_report(&self) -> Value {
        let mut json = self.to_json();
        json["withoutCaller"] = self.without_caller().into_iter().map(Reference::to).collect();
        json
    }

    /// The field `graph` in YAML, with one line for each call.
    pub fn to_yaml(&self) -> String {
        let json = self.to_json();
        let mut text = HINT.to_owned();
        text.extend(
            self.without_caller()
                .into_iter()
                .map(|it| format!("# No known caller: {}\n", printable(&Reference::to(it)))),
        );
        text += &format!("graph:\n  assume: {}\n", flow(&json["assume"]));
        for field in ["entries", "calls", "load"] {
            let items = json[field].as_array().map_or(&[][..], Vec::as_slice);
            text += &format!("  {field}:{}\n", if items.is_empty() { " []" } else { "" });
            text.extend(items.iter().map(|item| format!("  - {}\n", flow(item))));
        }
        text
    }

    /// A file for `--graph`.
    pub fn to_file(&self) -> String {
        format!("version: 1\n{}", self.to_yaml())
    }

    /// The same graph with the keys that `object` gives, and other names of settings and hosts.
    pub fn renamed(self, object: &mut dyn FnMut(&Key) -> Option<Key>, word: &dyn Fn(&str) -> String) -> Graph {
        let mut graph = Graph { assumed: self.assumed, ..Graph::default() };
        for ((from, to), mut call) in self.calls {
            call.found_in = call.found_in.map(|evidence| evidence.renamed(word));
            graph.calls.extend(object(&from).zip(object(&to)).map(|ends| (ends, call)));
        }
        for (key, ways) in self.entries {
            graph.entries.extend(object(&key).map(|key| (key, ways.iter().map(|way| word(way)).collect())));
        }
        for (key, gates) in self.gates {
            graph.gates.extend(object(&key).map(|key| (key, gates.iter().filter_map(&mut *object).collect())));
        }
        graph.load.extend(self.load.into_iter().filter_map(|(key, curve)| Some((object(&key)?, curve))));
        graph.servers.extend(self.servers.keys().filter_map(|key| Some((object(key)?, Vec::new()))));
        graph
    }

    /// `16 calls (15 of unknown need) and 1 entry point`
    pub fn size(&self) -> String {
        let unknown = self.real_calls().filter(|(_, call)| call.need == Necessity::Unknown).count();
        let unknown = if unknown > 0 { format!(" ({unknown} of unknown need)") } else { String::new() };
        let entries = if self.entries.len() == 1 { "entry point" } else { "entry points" };
        format!("{}{unknown} and {} {entries}", count(self.real_calls().count(), "call"), self.entries.len())
    }

    /// The names of the Services without a known caller: all, or those that fit a line.
    pub fn uncalled(&self, all: bool) -> Option<String> {
        Some(line_of(self.without_caller().into_iter().map(|it| short_name(it, "")), all)).filter(|it| !it.is_empty())
    }

    /// One line for each call: `shop/cart → db:5432 (required; found in the variable DB_URL)`.
    pub fn call_lines(&self) -> Vec<String> {
        let line = |((from, to), call): (&(Key, Key), &Call)| {
            let facts = [
                (call.need != Necessity::Unknown).then(|| flow(&json!(call.need))),
                call.for_start.then(|| if call.for_requests { "also to start" } else { "only to start" }.to_owned()),
                call.per_request.map(|number| format!("{number} per request")),
                Some(call.found_in.as_ref().map_or("stated".to_owned(), |it| format!("in {it}"))),
            ];
            let (port, facts) = (call.port.map(|port| format!(":{port}")), Vec::from_iter(facts.into_iter().flatten()));
            let to = short_name(to, from.namespace());
            format!("{} → {to}{} ({})", short_name(from, ""), port.unwrap_or_default(), facts.join("; "))
        };
        self.real_calls().map(line).collect()
    }
}
