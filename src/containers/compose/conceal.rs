//! Keeps the values of variables out of a run, and so out of everything that it prints and saves.
//!
//! The loader notes which texts have such values. Once the merged files are checked, each setting
//! is kept, changed or removed by its [`Role`]. Services are read from the result, and a saved
//! scenario holds it, so that both give the same run. A setting that has no role here is removed.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{InputError, Node, Place, Value};

use super::template::{Filled, Use, stand_in};
use super::tree::{entries, entries_at, items, items_at, put, scalar, text};
use super::volumes::{self, Source};
use super::{PROJECT_NAME, paths, stand_ins};

/// What a run does with a setting.
#[derive(Clone, Copy)]
enum Role {
    /// It needs the value. The parts of a map or a list have roles of their own.
    Needed,
    Unneeded,
    /// It needs no value, but it matters that the setting is there.
    Required,
    /// A command line, as a text or a list.
    Command,
    /// The context of a build: a folder is needed, an address may have a token.
    Context,
    /// A volume of a service, of which only a declared name is needed.
    Mount,
    /// A `docker` command of `x-sim`.
    Step,
}

/// The role of the setting at a path. `[]` stands for an item of a list.
fn role(path: &[&str]) -> Role {
    match path {
        ["services", _, setting @ ..] => role_in_service(setting),
        ["x-sim", "steps", _, "run"] => Role::Step,
        ["secrets" | "configs" | "models", _, "file" | "environment" | "content" | "model"] => Role::Required,
        []
        | ["name"]
        | ["x-sim", ..]
        | ["services" | "networks" | "volumes" | "secrets" | "configs" | "models"]
        | ["networks" | "volumes" | "secrets" | "configs" | "models", _]
        | ["networks" | "volumes" | "secrets" | "configs", _, "external"]
        | ["networks" | "volumes", _, "name"]
        | ["networks" | "volumes", _, "external", "name"]
        | ["networks", _, "driver" | "internal" | "enable_ipv4" | "enable_ipv6" | "ipam"]
        | ["networks", _, "ipam", "config"]
        | ["networks", _, "ipam", "config", _]
        | ["networks", _, "ipam", "config", _, "subnet" | "gateway" | "ip_range"] => Role::Needed,
        _ => Role::Unneeded,
    }
}

fn role_in_service(path: &[&str]) -> Role {
    match path {
        ["command" | "entrypoint"]
        | ["healthcheck", "test"]
        | ["pre_start" | "post_start" | "pre_stop", _, "command"] => Role::Command,
        ["build"] | ["build", "context"] => Role::Context,
        ["hostname"] | ["provider", "type"] => Role::Required,
        ["volumes", _] => Role::Mount,
        ["x-sim", ..] | ["depends_on" | "networks", _] => Role::Needed,
        [.., last] if last.starts_with("x-") => Role::Unneeded,
        []
        | ["image" | "container_name" | "scale" | "restart" | "stop_signal" | "stop_grace_period" | "pull_policy"]
        | ["cpus" | "cpu_shares" | "mem_limit" | "mem_reservation" | "pids_limit" | "init" | "tty" | "stdin_open"]
        | ["cpuset" | "cpu_period" | "cpu_quota" | "memswap_limit"]
        | ["network_mode" | "ipc" | "pid" | "uts" | "cgroup" | "networks" | "volumes" | "provider" | "deploy"]
        | ["read_only" | "environment"]
        | ["depends_on" | "links" | "volumes_from" | "healthcheck", ..]
        | ["ports" | "pre_start" | "post_start" | "pre_stop"]
        | ["ports" | "pre_start" | "post_start" | "pre_stop", _]
        | ["ports", _, "host_ip" | "published" | "target" | "protocol"]
        | ["pre_start", _, "image" | "per_replica"]
        | ["networks", _, "priority" | "ipv4_address" | "ipv6_address"]
        | ["deploy", "replicas" | "resources"]
        | ["deploy", "restart_policy", ..]
        | ["deploy", "resources", "limits", ..]
        | ["deploy", "resources", "reservations"]
        | ["deploy", "resources", "reservations", "memory"] => Role::Needed,
        _ => Role::Unneeded,
    }
}

/// The texts that have values of variables, by their place. A file that is included with several
/// sets of variables has several texts at one place.
#[derive(Default)]
pub struct Origins(SortedMap<Place, SortedMap<String, Filled>>);

impl Origins {
    pub fn note(&mut self, place: Option<Place>, mut filled: Filled) {
        filled.uses.retain(|used| used.name != PROJECT_NAME);
        if let Some(place) = place.filter(|_| !filled.uses.is_empty()) {
            self.0.entry(place).or_default().insert(filled.text.clone(), filled);
        }
    }

    fn at(&self, place: Option<Place>) -> Option<&SortedMap<String, Filled>> {
        self.0.get(&place?)
    }

    /// Whether a setting has the value of a variable anywhere.
    fn has_value(&self, node: &Node) -> bool {
        self.at(node.place).is_some()
            || items(node).iter().any(|item| self.has_value(item))
            || entries(node).iter().any(|entry| self.has_value(&entry.node))
    }

    /// All texts with values of variables in a setting.
    pub fn all(&self, node: &Node) -> Vec<Filled> {
        let inner = items(node).iter().chain(entries(node).iter().map(|entry| &entry.node));
        let own = self.at(node.place).into_iter().flat_map(|known| known.values().cloned());
        own.chain(inner.flat_map(|node| self.all(node))).collect()
    }

    /// A text with the places of its values. If the loader has changed it, as it does with paths,
    /// all of it counts as a value.
    fn filled(&self, node: &Node) -> Filled {
        let text = scalar(node);
        let Some(known) = self.at(node.place) else { return Filled { text, uses: Vec::new() } };
        known.get(&text).cloned().unwrap_or_else(|| {
            let name = known.values().next().map(|filled| filled.uses[0].name.clone());
            Filled { uses: name.map(|name| Use { name, range: 0..text.len() }).into_iter().collect(), text }
        })
    }

    /// A text with a stand-in for each value.
    pub fn concealed(&self, node: &Node) -> String {
        self.filled(node).concealed()
    }

    /// Collects the variables whose values are still there after [`Self::conceal`].
    pub fn kept(&self, node: &Node, names: &mut SortedSet<String>) {
        let mut inner = items(node).iter().chain(entries(node).iter().map(|entry| &entry.node)).peekable();
        // The short form of a mount has become a map, whose parts have no places.
        let own = node.get("source").filter(|source| source.place.is_none());
        if own.is_none() && inner.peek().is_some() {
            return inner.for_each(|node| self.kept(node, names));
        }
        let Some(known) = self.at(node.place) else { return };
        let shown = scalar(own.unwrap_or(node));
        let parts: SortedSet<&str> = shown.split('%').collect();
        let is_whole = own.is_none() && parts.len() == 1;
        for filled in known.get(&shown).map_or_else(|| known.values().collect(), |filled| vec![filled]) {
            let is_kept = |used: &&Use| {
                is_whole || !parts.contains(used.name.as_str()) && shown.contains(&filled.text[used.range.clone()])
            };
            names.extend(filled.uses.iter().filter(is_kept).map(|used| used.name.clone()));
        }
    }

    /// Takes the values that a run doesn't need out of the merged files of a project.
    pub fn conceal(&self, model: &mut Node, project: &str) {
        if self.0.is_empty() {
            return;
        }
        let names = entries_at(model, "services").iter().flat_map(|service| {
            [service.key.clone(), service.node.get("container_name").map(scalar).unwrap_or_default()]
        });
        let names = names.chain([project.to_owned()]).collect();
        Concealer { origins: self, names, entrypoint: String::new() }.keeps(model, &[]);
    }

    /// Replaces the values that an error quotes from its own place, also those that a run needs.
    pub fn conceal_error(&self, mut error: InputError) -> InputError {
        let Some(known) = self.at(error.place).filter(|_| error.file.is_empty()) else { return error };
        let mut message = stand_ins::messages(error.message.clone(), known.values());
        let mut uses = known.values().flat_map(|filled| &filled.uses).map(|used| stand_in(&used.name));
        if let Some(shown) = uses.find(|shown| message.contains(shown)) {
            message += &format!(" ({shown} stands for the value of that variable)");
        }
        error.message = message;
        error
    }
}

struct Concealer<'a> {
    origins: &'a Origins,
    /// The names of the project, its services and their containers, which a run shows anyway.
    names: Vec<String>,
    /// The entrypoint of the current service, whose arguments its `command` gives.
    entrypoint: String,
}

impl Concealer<'_> {
    /// Conceals the values in a setting. Returns false if it must be removed.
    fn keeps(&mut self, node: &mut Node, path: &[&str]) -> bool {
        if !self.origins.has_value(node) {
            return true;
        }
        if let ["services", _] = path {
            self.entrypoint = items_at(node, "entrypoint").iter().map(|word| scalar(word) + " ").collect();
            // Such a mount loses its path, which may be the one that the command writes to.
            if ["tmpfs", "volumes"].iter().any(|key| node.get(key).is_some_and(|list| self.origins.has_value(list)))
                && let Value::Map(entries) = &mut node.value
            {
                entries.retain(|entry| entry.key != "read_only");
            }
        }
        match (role(path), &mut node.value) {
            (Role::Unneeded, _) => return false,
            (Role::Needed | Role::Context, Value::Map(entries)) => {
                entries.retain_mut(|entry| self.keeps(&mut entry.node, &[path, &[entry.key.as_str()]].concat()));
            }
            (Role::Needed, Value::List(items)) => items.retain_mut(|item| self.keeps(item, &[path, &["[]"]].concat())),
            (Role::Needed, _) => {}
            (Role::Context, Value::String(folder)) if !paths::is_remote(folder) => {}
            (Role::Context, _) => {
                let address = self.origins.concealed(node);
                node.value =
                    Value::String(if paths::is_remote(&address) { address } else { format!("https://{address}") });
            }
            (Role::Required, _) => node.value = Value::String(self.origins.concealed(node)),
            (Role::Step, _) => node.value = Value::String(stand_ins::step(&self.origins.filled(node), &self.names)),
            (Role::Command, _) => self.command(node, path),
            (Role::Mount, _) => return self.keeps_mount(node),
        }
        true
    }

    fn command(&self, node: &mut Node, path: &[&str]) {
        let before = if matches!(path, ["services", _, "command"]) { self.entrypoint.as_str() } else { "" };
        if let Value::List(words) = &mut node.value {
            let filled: Vec<Filled> = words.iter().map(|word| self.origins.filled(word)).collect();
            for (word, shown) in words.iter_mut().zip(stand_ins::command(before, &filled)) {
                word.value = Value::String(shown);
            }
            return;
        }
        let filled = self.origins.filled(node);
        let shown = stand_ins::command(before, std::slice::from_ref(&filled)).concat();
        // A value may close a quote of the file.
        let is_whole = path.last() == Some(&"test") || super::words::split(&shown).is_ok();
        node.value = Value::String(if is_whole { shown } else { stand_in(&filled.uses[0].name) });
    }

    fn keeps_mount(&self, node: &mut Node) -> bool {
        let Ok(Source::Named(name)) = volumes::source(node) else { return false };
        let Place { line, column } = node.place.unwrap_or_default();
        node.place = node.get("source").unwrap_or(node).place;
        node.value = Value::Map(Vec::new());
        // Each mount needs a target of its own.
        for (key, value) in [("type", "volume"), ("source", &name), ("target", &format!("/mount-{line}-{column}"))] {
            put(node, key, text(value));
        }
        true
    }
}
