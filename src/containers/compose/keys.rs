//! The keys of a Compose file and the types of their values, as in Docker Compose 2.40
//! (<https://github.com/compose-spec/compose-spec/blob/main/schema/compose-spec.json>).

use super::shape::Shape::{self, *};
use super::shape::{Key, key, required};

const ANYTHING: Shape = Any;
const SCALAR: Shape = Scalar(false);
const SCALAR_OR_NULL: Shape = Scalar(true);

const TEXT_OR_LIST: Shape = Either(&[Text, List(&Text)]);
/// A program with its arguments: a line for a shell or a list.
const COMMAND: Shape = Either(&[Null, Text, List(&Text)]);
/// `{KEY: value}` or `[KEY=value]`.
const MAP_OR_LIST: Shape = Either(&[Named(&SCALAR_OR_NULL), List(&Text)]);
const OPTIONS: Shape = Named(&Either(&[Null, Number]));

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
pub const EXTENDS: Shape = Either(&[Text, Map(&[required("service", Text), key("file", Text)])]);

const INCLUDE: Shape =
    Either(&[Text, Map(&[key("path", TEXT_OR_LIST), key("env_file", TEXT_OR_LIST), key("project_directory", Text)])]);

const MODEL: Shape =
    Map(&[key("name", Text), required("model", Text), key("context_size", Whole), key("runtime_flags", List(&Text))]);

const SERVICE: Shape = Map(&[
    key("annotations", MAP_OR_LIST),
    key("attach", Flag),
    key("blkio_config", BLKIO),
    key("build", Either(&[Text, BUILD])),
    key("cap_add", List(&Text)),
    key("cap_drop", List(&Text)),
    key("cgroup", Choice(&["host", "private"])),
    key("cgroup_parent", Text),
    key("command", COMMAND),
    key("configs", List(&FILE_OF_SERVICE)),
    key("container_name", Text),
    key("cpu_count", Whole),
    key("cpu_percent", Whole),
    key("cpu_period", Number),
    key("cpu_quota", Number),
    key("cpu_rt_period", Number),
    key("cpu_rt_runtime", Number),
    key("cpu_shares", Number),
    key("cpus", Number),
    key("cpuset", Text),
    key("credential_spec", Map(&[key("config", Text), key("file", Text), key("registry", Text)])),
    key("depends_on", Either(&[UNIQUE_TEXTS_FORM, Named(&DEPENDENCY)])),
    key("deploy", Either(&[DEPLOY, Null])),
    key("develop", Either(&[Map(&[key("watch", List(&WATCH))]), Null])),
    key("device_cgroup_rules", UNIQUE_TEXTS_FORM),
    key("devices", List(&DEVICE)),
    key("dns", TEXT_OR_LIST),
    key("dns_opt", List(&Text)),
    key("dns_search", TEXT_OR_LIST),
    key("domainname", Text),
    key("entrypoint", COMMAND),
    key("env_file", Either(&[Text, List(&ENV_FILE)])),
    key("environment", MAP_OR_LIST),
    key("expose", List(&SCALAR)),
    key("extends", EXTENDS),
    key("external_links", List(&Text)),
    key("extra_hosts", Either(&[Named(&TEXT_OR_LIST_FORM), List(&Text)])),
    key("gpus", Either(&[Choice(&["all"]), List(&GPU)])),
    key("group_add", List(&SCALAR)),
    key("healthcheck", HEALTH_CHECK),
    key("hostname", Text),
    key("image", Text),
    key("init", Flag),
    key("ipc", Text),
    key("isolation", Text),
    key("label_file", TEXT_OR_LIST),
    key("labels", MAP_OR_LIST),
    key("links", List(&Text)),
    key("logging", Map(&[key("driver", Text), key("options", OPTIONS)])),
    key("mac_address", Text),
    key("mem_limit", Number),
    key("mem_reservation", Whole),
    key("mem_swappiness", Whole),
    key("memswap_limit", Number),
    key("models", Either(&[UNIQUE_TEXTS_FORM, Named(&MODEL_OF_SERVICE)])),
    key("network_mode", Text),
    key("networks", Either(&[UNIQUE_TEXTS_FORM, Named(&NETWORK_OF_SERVICE)])),
    key("oom_kill_disable", Flag),
    key("oom_score_adj", Whole),
    key("pid", Either(&[Text, Null])),
    key("pids_limit", Number),
    key("platform", Text),
    key("ports", List(&PORT)),
    key("post_start", List(&HOOK)),
    key("pre_stop", List(&HOOK)),
    key("privileged", Flag),
    key("profiles", List(&Text)),
    key("provider", Map(&[required("type", Text), key("options", Named(&ANYTHING))])),
    key("pull_policy", Text),
    key("pull_refresh_after", Text),
    key("read_only", Flag),
    key("restart", Text),
    key("runtime", Text),
    key("scale", Whole),
    key("secrets", List(&FILE_OF_SERVICE)),
    key("security_opt", List(&Text)),
    key("shm_size", Number),
    key("stdin_open", Flag),
    key("stop_grace_period", Text),
    key("stop_signal", Text),
    key("storage_opt", Named(&ANYTHING)),
    key("sysctls", MAP_OR_LIST),
    key("tmpfs", TEXT_OR_LIST),
    key("tty", Flag),
    key("ulimits", ULIMITS),
    key("use_api_socket", Boolean),
    key("user", Text),
    key("userns_mode", Text),
    key("uts", Text),
    key("volumes", List(&VOLUME_OF_SERVICE)),
    key("volumes_from", List(&Text)),
    key("working_dir", Text),
]);

const UNIQUE_TEXTS_FORM: Shape = Unique(&Text);
const TEXT_OR_LIST_FORM: Shape = TEXT_OR_LIST;

const BUILD: Shape = Map(&[
    key("additional_contexts", MAP_OR_LIST),
    key("args", MAP_OR_LIST),
    key("cache_from", List(&Text)),
    key("cache_to", List(&Text)),
    key("context", Text),
    key("dockerfile", Text),
    key("dockerfile_inline", Text),
    key("entitlements", List(&Text)),
    key("extra_hosts", Either(&[Named(&TEXT_OR_LIST_FORM), List(&Text)])),
    key("isolation", Text),
    key("labels", MAP_OR_LIST),
    key("network", Text),
    key("no_cache", Flag),
    key("platforms", List(&Text)),
    key("privileged", Flag),
    key("provenance", Flag),
    key("pull", Flag),
    key("sbom", Flag),
    key("secrets", List(&FILE_OF_SERVICE)),
    key("shm_size", Whole),
    key("ssh", MAP_OR_LIST),
    key("tags", List(&Text)),
    key("target", Text),
    key("ulimits", ULIMITS),
]);

const BLKIO: Shape = Map(&[
    key("device_read_bps", List(&BLKIO_LIMIT)),
    key("device_read_iops", List(&BLKIO_LIMIT)),
    key("device_write_bps", List(&BLKIO_LIMIT)),
    key("device_write_iops", List(&BLKIO_LIMIT)),
    key("weight", Whole),
    key("weight_device", List(&BLKIO_WEIGHT)),
]);
const BLKIO_LIMIT: Shape = Map(&[key("path", Text), key("rate", Whole)]);
const BLKIO_WEIGHT: Shape = Map(&[key("path", Text), key("weight", Whole)]);

const DEPENDENCY: Shape = Map(&[
    required("condition", Choice(&["service_started", "service_healthy", "service_completed_successfully"])),
    key("required", Boolean),
    key("restart", Flag),
]);

const DEPLOY: Shape = Map(&[
    key("endpoint_mode", Text),
    key("labels", MAP_OR_LIST),
    key("mode", Text),
    key("placement", Map(&PLACEMENT)),
    key("replicas", Whole),
    key("resources", Map(&[key("limits", Map(&LIMITS)), key("reservations", Map(&RESERVATIONS))])),
    key(
        "restart_policy",
        Map(&[key("condition", Text), key("delay", Text), key("max_attempts", Whole), key("window", Text)]),
    ),
    key("rollback_config", Map(&ROLL_OUT)),
    key("update_config", Map(&ROLL_OUT)),
]);
const PLACEMENT: [Key; 3] = [
    key("constraints", List(&Text)),
    key("max_replicas_per_node", Whole),
    key("preferences", List(&Map(&[key("spread", Text)]))),
];
const LIMITS: [Key; 3] = [key("cpus", Number), key("memory", Text), key("pids", Whole)];
const RESERVATIONS: [Key; 4] =
    [key("cpus", Number), key("devices", List(&GPU)), key("generic_resources", List(&ANYTHING)), key("memory", Text)];
const ROLL_OUT: [Key; 6] = [
    key("delay", Text),
    key("failure_action", Text),
    key("max_failure_ratio", Number),
    key("monitor", Text),
    key("order", Choice(&["start-first", "stop-first"])),
    key("parallelism", Whole),
];

const WATCH: Shape = Map(&[
    required("action", Choice(&["rebuild", "sync", "restart", "sync+restart", "sync+exec"])),
    key("exec", HOOK),
    key("ignore", TEXT_OR_LIST),
    key("include", TEXT_OR_LIST),
    key("initial_sync", Boolean),
    required("path", Text),
    key("target", Text),
]);

const DEVICE: Shape = Either(&[Text, Map(&[key("permissions", Text), required("source", Text), key("target", Text)])]);

const GPU: Shape = Map(&[
    key("capabilities", List(&Text)),
    key("count", Whole),
    key("device_ids", List(&Text)),
    key("driver", Text),
    key("options", MAP_OR_LIST),
]);

const ENV_FILE: Shape = Either(&[Text, Map(&[key("format", Text), required("path", Text), key("required", Flag)])]);

const HEALTH_CHECK: Shape = Map(&[
    key("disable", Flag),
    key("interval", Text),
    key("retries", Number),
    key("start_interval", Text),
    key("start_period", Text),
    key("test", Either(&[Text, List(&Text)])),
    key("timeout", Text),
]);

const HOOK: Shape = Map(&[
    required("command", COMMAND),
    key("environment", MAP_OR_LIST),
    key("privileged", Flag),
    key("user", Text),
    key("working_dir", Text),
]);

const MODEL_OF_SERVICE: Shape = Either(&[Map(&[key("endpoint_var", Text), key("model_var", Text)]), Null]);

const NETWORK_OF_SERVICE: Shape = Either(&[
    Map(&[
        key("aliases", UNIQUE_TEXTS_FORM),
        key("driver_opts", OPTIONS),
        key("gw_priority", Number),
        key("interface_name", Text),
        key("ipv4_address", Text),
        key("ipv6_address", Text),
        key("link_local_ips", UNIQUE_TEXTS_FORM),
        key("mac_address", Text),
        key("priority", Number),
    ]),
    Null,
]);

const PORT: Shape = Either(&[
    Number,
    Map(&[
        key("app_protocol", Text),
        key("host_ip", Text),
        key("mode", Text),
        key("name", Text),
        key("protocol", Text),
        key("published", Whole),
        key("target", Whole),
    ]),
]);

/// A config or secret that a service uses.
const FILE_OF_SERVICE: Shape = Either(&[
    Text,
    Map(&[key("gid", Text), key("mode", Number), key("source", Text), key("target", Text), key("uid", Text)]),
]);

const ULIMITS: Shape = Named(&Either(&[Whole, Map(&[required("hard", Whole), required("soft", Whole)])]));

const VOLUME_OF_SERVICE: Shape = Either(&[
    Text,
    Map(&[
        key(
            "bind",
            Map(&[
                key("create_host_path", Flag),
                key("propagation", Text),
                key("recursive", Choice(&["enabled", "disabled", "writable", "readonly"])),
                key("selinux", Choice(&["z", "Z"])),
            ]),
        ),
        key("consistency", Text),
        key("image", Map(&[key("subpath", Text)])),
        key("read_only", Flag),
        key("source", Text),
        key("target", Text),
        key("tmpfs", Map(&[key("mode", Number), key("size", Whole)])),
        required("type", Choice(&["bind", "volume", "tmpfs", "cluster", "npipe", "image"])),
        key("volume", Map(&[key("labels", MAP_OR_LIST), key("nocopy", Flag), key("subpath", Text)])),
    ]),
]);

const EXTERNAL: Shape = Either(&[Flag, Map(&[key("name", Text)])]);

const NETWORK: Shape = Either(&[
    Map(&[
        key("attachable", Flag),
        key("driver", Text),
        key("driver_opts", OPTIONS),
        key("enable_ipv4", Flag),
        key("enable_ipv6", Flag),
        key("external", EXTERNAL),
        key("internal", Flag),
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
        key("driver_opts", OPTIONS),
        key("external", EXTERNAL),
        key("labels", MAP_OR_LIST),
        key("name", Text),
    ]),
    Null,
]);

const SECRET: Shape = Map(&[
    key("driver", Text),
    key("driver_opts", OPTIONS),
    key("environment", Text),
    key("external", EXTERNAL),
    key("file", Text),
    key("labels", MAP_OR_LIST),
    key("name", Text),
    key("template_driver", Text),
]);

const CONFIG: Shape = Map(&[
    key("content", Text),
    key("environment", Text),
    key("external", EXTERNAL),
    key("file", Text),
    key("labels", MAP_OR_LIST),
    key("name", Text),
    key("template_driver", Text),
]);
