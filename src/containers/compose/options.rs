//! The settings of a service as options of `docker create`, so that the same code checks both.

use clustersim_manifest::{Node, Value};

use super::merge::as_map;
use super::tree::{entries, items, items_at, scalar};
use super::{units, volumes};

/// The keys whose value, or each of whose items, is the value of an option.
const TEXTS: [(&str, &str); 20] = [
    ("blkio_config.weight", "blkio-weight"),
    ("cap_add", "cap-add"),
    ("cap_drop", "cap-drop"),
    ("cpu_period", "cpu-period"),
    ("cpu_quota", "cpu-quota"),
    ("cpuset", "cpuset-cpus"),
    ("device_cgroup_rules", "device-cgroup-rule"),
    ("dns", "dns"),
    ("hostname", "hostname"),
    ("ipc", "ipc"),
    ("isolation", "isolation"),
    ("logging.driver", "log-driver"),
    ("mac_address", "mac-address"),
    ("network_mode", "network"),
    ("pid", "pid"),
    ("security_opt", "security-opt"),
    ("tmpfs", "tmpfs"),
    ("uts", "uts"),
    ("working_dir", "workdir"),
    ("oom_score_adj", "oom-score-adj"),
];
const SIZES: [(&str, &str); 3] = [
    ("mem_reservation", "memory-reservation"),
    ("deploy.resources.reservations.memory", "memory-reservation"),
    ("memswap_limit", "memory-swap"),
];
const TIMINGS: [(&str, &str); 4] = [
    ("healthcheck.interval", "health-interval"),
    ("healthcheck.timeout", "health-timeout"),
    ("healthcheck.start_period", "health-start-period"),
    ("healthcheck.start_interval", "health-start-interval"),
];
/// The keys with pairs of names and values, as a map or a list.
const PAIRS: [(&str, &str); 4] =
    [("extra_hosts", "add-host"), ("logging.options", "log-opt"), ("sysctls", "sysctl"), ("ulimits", "ulimit")];

/// The settings whose values the error about an option can quote.
pub fn quoted(service: &Node) -> impl Iterator<Item = &Node> {
    TEXTS.iter().chain(&PAIRS).map(|(key, _)| *key).chain(["volumes"]).filter_map(|key| service.at(key))
}

/// The options that the client or the engine checks, with their values.
pub fn options(service: &Node) -> Vec<(&'static str, String)> {
    let mut options = Vec::new();
    let values = |key: &str| match service.at(key) {
        Some(Node { value: Value::List(items), .. }) => items.iter().map(scalar).collect(),
        // Docker Compose drops the fraction of a number.
        Some(Node { value: Value::Number(number), .. }) => {
            vec![(number.as_f64().unwrap_or_default() as i64).to_string()]
        }
        node => Vec::from_iter(node.map(scalar)),
    };
    for (key, option) in TEXTS {
        let given = values(key).into_iter().filter(|value| !value.is_empty());
        options.extend(
            given.map(|it| (option, it.strip_prefix("service:").map_or(it.clone(), |it| format!("container:{it}")))),
        );
    }
    for (key, option) in SIZES {
        options.extend(
            values(key).iter().filter_map(|size| Some((option, units::bytes(size).ok()?.min(1 << 60).to_string()))),
        );
    }
    // `units::bytes` has no negative sizes, which Docker Compose passes on to the engine.
    options.extend(values("shm_size").into_iter().filter(|size| size.starts_with('-')).map(|size| ("shm-size", size)));
    for (key, option) in
        TIMINGS.into_iter().filter(|_| values("healthcheck.disable").iter().all(|off| units::flag(off) != Ok(true)))
    {
        let nanos = |span: &String| Some(units::duration(span).ok()?.nanos().min(1 << 60));
        options.extend(values(key).iter().filter_map(nanos).map(|nanos| (option, format!("{nanos}ns"))));
    }
    for (key, option) in PAIRS {
        let Some(mut pairs) = service.at(key).cloned() else { continue };
        as_map(&mut pairs, if key == "extra_hosts" { &['=', ':'] } else { &['='] });
        for entry in entries(&pairs) {
            let values = match &entry.node.value {
                Value::List(_) => items(&entry.node).iter().map(scalar).collect(),
                Value::Map(_) => vec![
                    ["soft", "hard"]
                        .map(|limit| items_at(&entry.node, limit).iter().map(scalar).collect::<String>())
                        .join(":"),
                ],
                Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => vec![scalar(&entry.node)],
            };
            // Only the client of `docker` refuses the limit `as`, and names in capitals.
            let name = if key == "ulimits" { entry.key.to_lowercase() } else { entry.key.clone() };
            let is_checked = key != "ulimits" || name != "as";
            options.extend(values.into_iter().filter(|_| is_checked).map(|value| (option, format!("{name}={value}"))));
        }
    }
    options.extend(items_at(service, "volumes").iter().map(|it| ("mount", format!("target={}", volumes::target(it)))));
    // The numbers of ports have checks of their own.
    let ports =
        [("ports", "publish"), ("expose", "expose")].into_iter().filter(|(key, _)| !items_at(service, key).is_empty());
    options.extend(ports.map(|(_, option)| (option, "1".to_owned())));
    options
}
