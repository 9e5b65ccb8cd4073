//! `GET /containers/ID/json`, and the list of containers with its filters (moby `daemon/list.go`).

use clustersim_base::Time;
use serde_json::{Map, Value, json};

use super::fields::{CONFIG, Fields, HOST_CONFIG, overlay};
use super::parameters::Filters;
use super::reply::{ApiError, JSON, Reply, Routed};
use super::wire::Request;
use crate::compose::ports;
use crate::docker::client::listing::{STATUSES, command_line, status};
use crate::docker::client::publishing::Open;
use crate::docker::client::status_word;
use crate::docker::engine::Engine;
use crate::docker::engine::inspect::health_word;

const FILTERS: &str =
    "ancestor before exited expose health id is-task isolation label name network publish since status volume";
/// The fields of the default bridge that `NetworkSettings` repeats.
const REPEATED: &str =
    "EndpointID Gateway GlobalIPv6Address GlobalIPv6PrefixLen IPAddress IPPrefixLen IPv6Gateway MacAddress";

fn check_values(filters: &Filters) -> Result<(), ApiError> {
    let is_valid = |name: &str, value: &str| match name {
        "exited" => value.parse::<i32>().is_ok(),
        "health" => matches!(value, "starting" | "healthy" | "unhealthy" | "none"),
        "status" => STATUSES.contains(&value),
        _ => !value.contains(':') && ports::short(value).is_ok(),
    };
    for name in ["exited", "expose", "health", "publish", "status"] {
        if let Some(value) = filters.values(name).iter().find(|value| !is_valid(name, value)) {
            return Err(ApiError::invalid(format!("invalid filter '{name}={value}'")));
        }
    }
    Ok(())
}

impl Engine {
    fn shown_networks(&self, at: usize) -> Value {
        let own = self.containers[at].networks.iter().filter(|name| !name.starts_with("container:"));
        Value::Object(own.map(|name| (name.to_string(), self.shown_endpoint(at, name))).collect::<Map<_, _>>())
    }

    fn add_sizes(&self, at: usize, shown: &mut Value) {
        let (own, all) = self.sizes(at);
        overlay(shown, json!({"SizeRw": own, "SizeRootFs": all}));
    }

    /// What `docker inspect` shows in a scenario, and all that a real engine adds to it.
    pub(super) fn inspect_container(&self, at: usize, has_sizes: bool) -> Value {
        let container = &self.containers[at];
        let known = container.inspected(self.image_id(at), self.inspected_ports(at), self.served.calendar.shift());
        let mut shown: Value = serde_json::from_str(&known.json()).unwrap_or_default();
        let (id, log) = (&container.id, shown["HostConfig"]["LogConfig"]["Type"].take());
        let usual =
            json!({"IpcMode": "private", "CgroupnsMode": "host", "ConsoleSize": [0, 0], "MemorySwappiness": null});
        overlay(&mut shown["HostConfig"], usual);
        if let Some(asked) = &container.spec.asked {
            overlay(&mut shown["Config"], asked.config.clone());
            overlay(&mut shown["HostConfig"], asked.host.clone());
        }
        shown["HostConfig"]["LogConfig"] =
            json!({"Type": log, "Config": shown["HostConfig"]["LogConfig"].labels("Config")});
        CONFIG.complete(&mut shown["Config"]);
        HOST_CONFIG.complete(&mut shown["HostConfig"]);
        let (bridge, settings) = (self.shown_endpoint(at, &"bridge".into()), &mut shown["NetworkSettings"]);
        for field in REPEATED.split(' ') {
            let nothing = if bridge[field].is_string() { json!("") } else { json!(0) };
            settings[field] =
                if container.networks.contains(&"bridge".into()) { bridge[field].clone() } else { nothing };
        }
        let sandbox = if container.is_connected() { container.endpoint_id("") } else { String::new() };
        let key = sandbox.get(..12).map(|short| format!("/var/run/docker/netns/{short}")).unwrap_or_default();
        overlay(
            settings,
            json!({
                "Bridge": "", "SandboxID": sandbox, "SandboxKey": key, "HairpinMode": false, "LinkLocalIPv6Address": "",
                "LinkLocalIPv6PrefixLen": 0, "SecondaryIPAddresses": null, "SecondaryIPv6Addresses": null,
                "Networks": self.shown_networks(at),
            }),
        );
        let path = |file: &str| {
            if container.has_started { format!("/var/lib/docker/containers/{id}/{file}") } else { String::new() }
        };
        let rest = json!({
            "ResolvConfPath": path("resolv.conf"), "HostnamePath": path("hostname"), "HostsPath": path("hosts"),
            "LogPath": path(&format!("{id}-json.log")), "MountLabel": "", "ProcessLabel": "", "AppArmorProfile": "",
            "ExecIDs": self.served.open_execs(at), "GraphDriver": {"Name": "overlay2", "Data": {}},
            "Mounts": self.listed_mounts(at),
        });
        overlay(&mut shown, rest);
        if has_sizes {
            self.add_sizes(at, &mut shown);
        }
        shown
    }

    /// An entry of the list.
    pub(super) fn container_row(&self, now: Time, at: usize, has_sizes: bool) -> Value {
        let container = &self.containers[at];
        let (spec, image) = (&container.spec, self.image_id(at));
        let port = |(port, place): Open| match place {
            Some((ip, public)) => {
                json!({"IP": ip, "PrivatePort": port.target, "PublicPort": public, "Type": port.protocol})
            }
            None => json!({"PrivatePort": port.target, "Type": port.protocol}),
        };
        let mode = spec.asked.as_ref().map(|asked| asked.host.text("NetworkMode"));
        let mut row = json!({
            "Id": container.id, "Names": [format!("/{}", spec.name)],
            "Image": if self.id_of_image(&spec.image) == image { &spec.image } else { &image }, "ImageID": image,
            "Command": command_line(container), "Created": self.served.calendar.seconds(container.created),
            "Labels": spec.config.labels, "State": status_word(container.visible().status),
            "Status": status(container, now),
            "HostConfig": {"NetworkMode": mode.or(spec.networks.first().map(|name| name.as_str())).unwrap_or("bridge")},
        });
        row["Ports"] = self.open_ports(at).into_iter().map(port).collect();
        (row["NetworkSettings"]["Networks"], row["Mounts"]) = (self.shown_networks(at), self.listed_mounts(at));
        if has_sizes {
            self.add_sizes(at, &mut row);
        }
        row
    }

    /// Whether a container passes the filters that need no preparation.
    fn passes(&self, at: usize, filters: &Filters) -> bool {
        let container = &self.containers[at];
        let (labels, state) = (&container.spec.config.labels, container.visible());
        let has_port = |text: &str, is_published: bool| {
            let open = self.open_ports(at);
            ports::short(text).iter().flat_map(|ports| ports.each()).any(|wanted| {
                let mut open = open.iter().filter(|(port, _)| port.protocol == wanted.protocol);
                let number = |port: u16, place: Option<u16>| if is_published { place } else { Some(port) };
                open.any(|(port, place)| number(port.target, place.as_ref().map(|it| it.1)) == Some(wanted.target))
            })
        };
        let is_on = |wanted: &str| {
            let has_id =
                |name| self.networks.get(name).is_some_and(|it| !wanted.is_empty() && it.id.starts_with(wanted));
            container.networks.iter().any(|name| *name == wanted || has_id(name))
        };
        filters.allows_labels(|label| labels.get(label).map(String::as_str))
            && filters.allows("status", |word| word == status_word(state.status))
            && filters
                .allows("exited", |code| !state.running && container.has_started && code.parse() == Ok(state.exit_code))
            && filters.allows("health", |word| word == state.health.map_or("none", health_word))
            && filters.allows("is-task", |flag| matches!(flag, "0" | "false"))
            && filters.allows("ancestor", |image| self.id_of_image(image) == self.image_id(at))
            && filters.allows("network", is_on)
            && filters.allows("volume", |it| self.mounted(at).any(|(path, name)| path == it || name == Some(it)))
            && filters.allows("expose", |text| has_port(text, false))
            && filters.allows("publish", |text| has_port(text, true))
    }

    pub(super) fn list_containers(&self, now: Time, request: &Request) -> Routed {
        let filters = request.filters(&Vec::from_iter(FILTERS.split(' ')))?;
        check_values(&filters)?;
        let mut places = 0..self.containers.len();
        for name in filters.values("before") {
            places.end = places.end.min(self.container(name)?);
        }
        for name in filters.values("since") {
            places.start = places.start.max(self.container(name)? + 1);
        }
        let limit = request.value("limit").parse().ok().filter(|limit| *limit > 0);
        let takes_all = request.flag("all") || limit.is_some() || !filters.values("status").is_empty();
        let (has_name, has_id, has_sizes) = (filters.pattern("name"), filters.pattern("id"), request.flag("size"));
        let shown = places.rev().filter(|at| {
            let container = &self.containers[*at];
            !container.is_gone
                && (takes_all || container.visible().running)
                && has_id(&container.id)
                && (has_name(&container.spec.name) || has_name(&format!("/{}", container.spec.name)))
                && self.passes(*at, &filters)
        });
        // Each row is written at once, so that a long list needs little memory.
        let mut bytes = vec![b'['];
        for (count, at) in shown.take(limit.unwrap_or(usize::MAX)).enumerate() {
            bytes.extend((count > 0).then_some(b','));
            let row = self.container_row(now, at, has_sizes);
            serde_json::to_writer(&mut bytes, &row).map_err(|error| ApiError::internal(error.to_string()))?;
        }
        bytes.extend(b"]\n");
        Ok(Reply::Content(JSON, bytes))
    }
}
