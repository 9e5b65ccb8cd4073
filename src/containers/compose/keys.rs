//! The keys of a Compose file and the types of their values, as in Docker Compose 5.5
//! (<https://github.com/compose-spec/compose-spec/blob/main/schema/compose-spec.json>).

use super::shape::Shape::{self, *};
use super::shape::{Key, key, required};
use super::values;

const SCALAR: Shape = Scalar(false);
const SCALAR_OR_NULL: Shape = Scalar(true);

const FLAG: Shape = Read(&Flag, values::flag);
const INTEGER: Shape = Read(&Whole, values::integer);
const COUNT: Shape = Read(&Whole, values::count);
const DURATION: Shape = Read(&Text, values::duration);

const UNIQUE_TEXTS: Shape = Unique(&Text);
const TEXT_OR_LIST: Shape = Either(&[Text, List(&Text)]);
/// A program with its arguments: a line for a shell or a list.
const COMMAND: Shape = Either(&[Null, Read(&Text, values::command), List(&Text)]);
/// `{KEY: value}` or `[KEY=value]`.
const MAP_OR_LIST: Shape = Either(&[Named(&SCALAR_OR_NULL), List(&Text)]);
/// The same, where Docker Compose doesn't drop repeated items.
const MAP_OR_SET: Shape = Either(&[Named(&SCALAR_OR_NULL), UNIQUE_TEXTS]);
const HOSTS: Shape = Either(&[Read(&Named(&TEXT_OR_LIST), values::hosts), Unique(&Read(&Text, values::host))]);

/// The whole file.
pub const FILE: Shape = Map(&[
    key("version", Text),
    key("name", Text),
    key("include", INCLUDES),
    key("services", Named(&SERVICE)),
    key("models", Named(&MODEL)),
    key("networks", Named(&NETWORK)),
    key("volumes", Named(&VOLUME)),
    key("secrets", Named(&SECRET)),
    key("configs", Named(&CONFIG)),
]);

/// The section `include`.
pub const INCLUDES: Shape = List(&INCLUDE);
/// The key `extends` of a service.
pub const EXTENDS: Shape = Either(&[Text, Open(&[required("service", Text), key("file", Text)])]);

const INCLUDE: Shape =
    Either(&[Text, Open(&[key("path", PATHS), key("env_file", PATHS), key("project_directory", Text)])]);
const PATHS: Shape = Either(&[Text, List(&Text), Null]);

const MODEL: Shape =
    Map(&[key("name", Text), required("model", Text), key("context_size", Numeral), key("runtime_flags", List(&Text))]);

const SERVICE: Shape = Map(&[
    key("annotations", MAP_OR_LIST),
    key("attach", FLAG),
    key("blkio_config", BLKIO),
    key("build", Either(&[Text, BUILD])),
    key("cap_add", List(&Text)),
    key("cap_drop", List(&Text)),
    key("cgroup", Choice(&["host", "private"])),
    key("cgroup_parent", Text),
    key("command", COMMAND),
    key("configs", List(&FILE_OF_SERVICE)),
    key("container_name", Text),
    key("cpu_count", COUNT),
    key("cpu_percent", Read(&Whole, values::within::<0, 100>)),
    key("cpu_period", Read(&Number, values::integer)),
    key("cpu_quota", Read(&Number, values::integer)),
    key("cpu_rt_period", Read(&Number, values::integer)),
    key("cpu_rt_runtime", Read(&Number, values::integer)),
    key("cpu_shares", Read(&Number, values::integer)),
    key("cpus", Read(&Number, values::number)),
    key("cpuset", Text),
    key("credential_spec", Map(&[key("config", Text), key("file", Text), key("registry", Text)])),
    key("depends_on", Either(&[UNIQUE_TEXTS, Named(&DEPENDENCY)])),
    key("deploy", Either(&[DEPLOY, Null])),
    key("develop", Either(&[Map(&[key("watch", List(&WATCH))]), Null])),
    key("device_cgroup_rules", UNIQUE_TEXTS),
    key("devices", List(&DEVICE)),
    key("dns", TEXT_OR_LIST),
    key("dns_opt", List(&Text)),
    key("dns_search", TEXT_OR_LIST),
    key("domainname", Text),
    key("entrypoint", COMMAND),
    key("env_file", Either(&[Text, List(&ENV_FILE)])),
    key("environment", Either(&[Named(&SCALAR_OR_NULL), List(&Read(&Text, values::variable))])),
    key("expose", List(&Whole)),
    key("extends", EXTENDS),
    key("external_links", UNIQUE_TEXTS),
    key("extra_hosts", HOSTS),
    key("gpus", Either(&[Choice(&["all"]), List(&GPU)])),
    key("group_add", Unique(&Whole)),
    key("healthcheck", HEALTH_CHECK),
    key("hostname", Text),
    key("image", Text),
    key("init", FLAG),
    key("ipc", Text),
    key("isolation", Text),
    key("label_file", TEXT_OR_LIST),
    key("labels", MAP_OR_LIST),
    key("links", List(&Text)),
    key("logging", Map(&[key("driver", Text), key("options", Named(&Either(&[Null, Number])))])),
    key("mac_address", Text),
    key("mem_limit", Read(&Number, values::size)),
    key("mem_reservation", Read(&Whole, values::size)),
    key("mem_swappiness", Read(&Whole, values::size)),
    key("memswap_limit", Read(&Number, values::size)),
    key("models", Either(&[UNIQUE_TEXTS, Named(&MODEL_OF_SERVICE)])),
    key("network_mode", Text),
    key("networks", Either(&[UNIQUE_TEXTS, Named(&NETWORK_OF_SERVICE)])),
    key("oom_kill_disable", FLAG),
    key("oom_score_adj", Read(&Whole, values::within::<-1000, 1000>)),
    key("pid", Either(&[Text, Null])),
    key("pids_limit", Read(&Number, values::integer)),
    key("platform", Text),
    key("ports", List(&Read(&PORT, values::port))),
    key("post_start", List(&HOOK)),
    key("pre_start", List(&PRE_START)),
    key("pre_stop", List(&HOOK)),
    key("privileged", FLAG),
    key("profiles", List(&Text)),
    key("provider", Map(&[required("type", Text), key("options", Named(&Either(&[SCALAR, List(&SCALAR)])))])),
    key("pull_policy", Read(&Text, values::pull_policy)),
    key("pull_refresh_after", Text),
    key("read_only", FLAG),
    key("restart", Text),
    key("runtime", Text),
    key("scale", COUNT),
    key("secrets", List(&FILE_OF_SERVICE)),
    key("security_opt", UNIQUE_TEXTS),
    key("shm_size", Read(&Number, values::size)),
    key("stdin_open", FLAG),
    key("stop_grace_period", DURATION),
    key("stop_signal", Text),
    key("storage_opt", Named(&Text)),
    key("sysctls", MAP_OR_LIST),
    key("tmpfs", TEXT_OR_LIST),
    key("tty", FLAG),
    key("ulimits", ULIMITS),
    key("use_api_socket", Boolean),
    key("user", Text),
    key("userns_mode", Text),
    key("uts", Text),
    key("volumes", List(&Read(&VOLUME_OF_SERVICE, values::volume))),
    key("volumes_from", UNIQUE_TEXTS),
    key("working_dir", Text),
]);

const BUILD: Shape = Map(&[
    key("additional_contexts", Either(&[Named(&Text), Unique(&Read(&Text, values::pair))])),
    key("args", MAP_OR_LIST),
    key("cache_from", List(&Text)),
    key("cache_to", List(&Text)),
    key("context", Text),
    key("dockerfile", Text),
    key("dockerfile_inline", Text),
    key("entitlements", List(&Text)),
    key("extra_hosts", HOSTS),
    key("isolation", Text),
    key("labels", MAP_OR_LIST),
    key("network", Text),
    key("no_cache", FLAG),
    key("no_cache_filter", Either(&[Text, UNIQUE_TEXTS])),
    key("platforms", List(&Text)),
    key("privileged", FLAG),
    key("provenance", Either(&[Text, Boolean])),
    key("pull", FLAG),
    key("sbom", Either(&[Text, Boolean])),
    key("secrets", List(&FILE_OF_SERVICE)),
    key("shm_size", Read(&Whole, values::size)),
    key("ssh", Either(&[Named(&SCALAR_OR_NULL), Unique(&Read(&Text, values::ssh_key))])),
    key("tags", List(&Text)),
    key("target", Text),
    key("ulimits", ULIMITS),
]);

const BLKIO: Shape = Closed(&[
    key("device_read_bps", List(&BLKIO_LIMIT)),
    key("device_read_iops", List(&BLKIO_LIMIT)),
    key("device_write_bps", List(&BLKIO_LIMIT)),
    key("device_write_iops", List(&BLKIO_LIMIT)),
    key("weight", Read(&Numeral, values::count)),
    key("weight_device", List(&BLKIO_WEIGHT)),
]);
const BLKIO_LIMIT: Shape = Closed(&[key("path", Text), key("rate", Read(&Whole, values::size))]);
const BLKIO_WEIGHT: Shape = Closed(&[key("path", Text), key("weight", Read(&Numeral, values::count))]);

const DEPENDENCY: Shape = Map(&[
    required("condition", Choice(&["service_started", "service_healthy", "service_completed_successfully"])),
    key("required", Boolean),
    key("restart", FLAG),
]);

const DEPLOY: Shape = Map(&[
    key("endpoint_mode", Text),
    key("labels", MAP_OR_LIST),
    key("mode", Text),
    key("placement", Map(&PLACEMENT)),
    key("replicas", COUNT),
    key("resources", Map(&[key("limits", Map(&LIMITS)), key("reservations", Map(&RESERVATIONS))])),
    key(
        "restart_policy",
        Map(&[key("condition", Text), key("delay", DURATION), key("max_attempts", COUNT), key("window", DURATION)]),
    ),
    key("rollback_config", Map(&ROLL_OUT)),
    key("update_config", Map(&ROLL_OUT)),
]);
const PLACEMENT: [Key; 3] = [
    key("constraints", List(&Text)),
    key("max_replicas_per_node", COUNT),
    key("preferences", List(&Map(&[key("spread", Text)]))),
];
const LIMITS: [Key; 3] =
    [key("cpus", Read(&Number, values::number)), key("memory", Read(&Text, values::size)), key("pids", INTEGER)];
const RESERVATIONS: [Key; 4] = [
    key("cpus", Read(&Number, values::number)),
    key("devices", List(&RESERVED_DEVICE)),
    key("generic_resources", List(&GENERIC_RESOURCE)),
    key("memory", Read(&Text, values::size)),
];
const ROLL_OUT: [Key; 6] = [
    key("delay", DURATION),
    key("failure_action", Text),
    key("max_failure_ratio", Read(&Number, values::number)),
    key("monitor", DURATION),
    key("order", Choice(&["start-first", "stop-first"])),
    key("parallelism", COUNT),
];

const WATCH: Shape = Map(&[
    required("action", Choice(&["rebuild", "sync", "restart", "sync+restart", "sync+exec"])),
    key("exec", HOOK),
    key("ignore", Either(&[Text, UNIQUE_TEXTS])),
    key("include", Either(&[Text, UNIQUE_TEXTS])),
    key("initial_sync", Boolean),
    required("path", Read(&Text, values::not_blank)),
    key("target", Text),
]);

const DEVICE: Shape = Either(&[
    Read(&Text, values::device),
    Map(&[key("permissions", Text), required("source", Text), required("target", Text)]),
]);

const GPU: Shape = Read(&Open(&device_request(key("capabilities", UNIQUE_TEXTS))), values::device_request);
const RESERVED_DEVICE: Shape =
    Read(&Map(&device_request(required("capabilities", UNIQUE_TEXTS))), values::device_request);

const fn device_request(capabilities: Key) -> [Key; 5] {
    [
        capabilities,
        key("count", Read(&Whole, values::devices)),
        key("device_ids", UNIQUE_TEXTS),
        key("driver", Text),
        key("options", MAP_OR_SET),
    ]
}

const GENERIC_RESOURCE: Shape =
    Map(&[key("discrete_resource_spec", Map(&[key("kind", Text), key("value", Read(&Number, values::integer))]))]);

const ENV_FILE: Shape = Either(&[Text, Closed(&[key("format", Text), required("path", Text), key("required", FLAG)])]);

const HEALTH_CHECK: Shape = Map(&[
    key("disable", FLAG),
    key("interval", DURATION),
    key("retries", Read(&Number, values::count)),
    key("start_interval", DURATION),
    key("start_period", DURATION),
    key("test", Either(&[Text, Read(&List(&Text), values::test)])),
    key("timeout", DURATION),
]);

const HOOK: Shape = Map(&[
    required("command", COMMAND),
    key("environment", MAP_OR_SET),
    key("privileged", FLAG),
    key("user", Text),
    key("working_dir", Text),
]);

/// A hook that runs in a container of its own, before those of the service start.
const PRE_START: Shape = Map(&[
    key("command", COMMAND),
    key("environment", MAP_OR_SET),
    key("image", Text),
    key("per_replica", FLAG),
    key("privileged", FLAG),
    key("user", Text),
    key("working_dir", Text),
]);

const MODEL_OF_SERVICE: Shape = Either(&[Map(&[key("endpoint_var", Text), key("model_var", Text)]), Null]);

const NETWORK_OF_SERVICE: Shape = Either(&[
    Map(&[
        key("aliases", List(&Text)),
        key("driver_opts", Named(&Number)),
        key("gw_priority", Numeral),
        key("interface_name", Text),
        key("ipv4_address", Text),
        key("ipv6_address", Text),
        key("link_local_ips", List(&Text)),
        key("mac_address", Text),
        key("priority", Numeral),
    ]),
    Null,
]);

const PORT: Shape = Either(&[
    Number,
    Map(&[
        key("app_protocol", Text),
        key("host_ip", Read(&Text, values::address)),
        key("mode", Text),
        key("name", Text),
        key("protocol", Text),
        key("published", Whole),
        key("target", COUNT),
    ]),
]);

/// A config or secret that a service uses.
const FILE_OF_SERVICE: Shape = Either(&[
    Text,
    Map(&[
        key("gid", Text),
        key("mode", Read(&Whole, values::mode)),
        key("source", Text),
        key("target", Text),
        key("uid", Text),
    ]),
]);

const ULIMITS: Shape = Named(&Either(&[INTEGER, Map(&[required("hard", INTEGER), required("soft", INTEGER)])]));

const VOLUME_OF_SERVICE: Shape = Either(&[
    Text,
    Map(&[
        key(
            "bind",
            Map(&[
                key("create_host_path", FLAG),
                key("propagation", Text),
                key("recursive", Choice(&["enabled", "disabled", "writable", "readonly"])),
                key("selinux", Choice(&["z", "Z"])),
            ]),
        ),
        key("consistency", Text),
        key("image", Map(&[key("subpath", Text)])),
        key("read_only", FLAG),
        key("source", Text),
        key("target", Text),
        key("tmpfs", Map(&[key("mode", Read(&Numeral, values::count)), key("size", Read(&Whole, values::size))])),
        required("type", Choice(&["bind", "volume", "tmpfs", "cluster", "npipe", "image"])),
        key("volume", Map(&[key("labels", MAP_OR_SET), key("nocopy", FLAG), key("subpath", Text)])),
    ]),
]);

const EXTERNAL: Shape = Either(&[FLAG, Map(&[key("name", Text)])]);

const NETWORK: Shape = Either(&[
    Map(&[
        key("attachable", FLAG),
        key("driver", Text),
        key("driver_opts", Named(&Number)),
        key("enable_ipv4", FLAG),
        key("enable_ipv6", FLAG),
        key("external", EXTERNAL),
        key("internal", FLAG),
        key(
            "ipam",
            Map(&[
                key(
                    "config",
                    List(&Map(&[
                        key("aux_addresses", Named(&Text)),
                        key("gateway", Text),
                        key("ip_range", Text),
                        key("subnet", Text),
                    ])),
                ),
                key("driver", Text),
                key("options", Named(&Text)),
            ]),
        ),
        key("labels", MAP_OR_LIST),
        key("name", Text),
    ]),
    Null,
]);

const VOLUME: Shape = Either(&[
    Map(&[
        key("driver", Text),
        key("driver_opts", Named(&Number)),
        key("external", EXTERNAL),
        key("labels", MAP_OR_SET),
        key("name", Text),
    ]),
    Null,
]);

const SECRET: Shape = Map(&[
    key("driver", Text),
    key("driver_opts", Named(&Number)),
    key("environment", Text),
    key("external", EXTERNAL),
    key("file", Text),
    key("labels", MAP_OR_SET),
    key("name", Text),
    key("template_driver", Text),
]);

const CONFIG: Shape = Map(&[
    key("content", Text),
    key("environment", Text),
    key("external", EXTERNAL),
    key("file", Text),
    key("labels", MAP_OR_SET),
    key("name", Text),
    key("template_driver", Text),
]);
