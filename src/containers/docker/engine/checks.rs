//! The settings of a new container that Docker Engine or runc refuses on every Linux host.
//! `docker run` and the services of Compose files both pass through [`refusal`].
//!
//! A log plugin is assumed to exist if its name contains `/` or `:`, or is a common alias.

use crate::docker::client::command::{Options, last};
use crate::docker::client::options::{all, number, pairs};
use crate::docker::images::usage::{Mounted, mounted};

/// The capabilities of Linux without `CAP_` (`include/uapi/linux/capability.h`).
const CAPABILITIES: &str = "AUDIT_CONTROL AUDIT_READ AUDIT_WRITE BLOCK_SUSPEND BPF CHECKPOINT_RESTORE CHOWN \
    DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID IPC_LOCK IPC_OWNER KILL LEASE LINUX_IMMUTABLE MAC_ADMIN MAC_OVERRIDE \
    MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW PERFMON SETFCAP SETGID SETPCAP SETUID SYSLOG SYS_ADMIN \
    SYS_BOOT SYS_CHROOT SYS_MODULE SYS_NICE SYS_PACCT SYS_PTRACE SYS_RAWIO SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG \
    WAKE_ALARM";

/// The log drivers of the engine, each with its own options. `*` matches any suffix.
const LOG_DRIVERS: [(&str, &str); 10] = [
    ("awslogs", "awslogs-*"),
    ("fluentd", "fluentd-*"),
    ("gcplogs", "gcp-*"),
    ("gelf", "gelf-*"),
    ("journald", ""),
    ("json-file", "compress max-file max-size"),
    ("local", "compress max-file max-size"),
    ("none", "*"),
    ("splunk", "splunk-*"),
    ("syslog", "syslog-*"),
];
const COMMON_LOG_OPTIONS: &str = "cache-* env env-regex labels labels-regex max-buffer-size mode tag";
/// The names of log plugins that a host is assumed to have: references, and the usual aliases.
const LOG_PLUGINS: &str = "datadog* elastic* logdna* logentries logzio* loki* sumologic*";

/// The settings of a tmpfs, and the flags of any mount.
const TMPFS_OPTIONS: &str = "gid=* mode=* mpol=* nr_blocks=* nr_inodes=* size=* uid=* async atime bind defaults dev \
    diratime dirsync exec mand noatime nodev nodiratime noexec nomand norelatime nostrictatime nosuid private rbind \
    relatime remount ro rprivate rshared rslave runbindable rw shared slave strictatime suid sync unbindable";

/// The kernel parameters of which each container has its own.
const OWN_SYSCTLS: &str = "fs.mqueue.* kernel.domainname kernel.msgmax kernel.msgmnb kernel.msgmni kernel.sem \
    kernel.shm_rmid_forced kernel.shmall kernel.shmmax kernel.shmmni net.* user.*";
const SECURITY_OPTIONS: &str = "apparmor disable label no-new-privileges seccomp systempaths writable-cgroups";

/// The first reason to refuse a container with these options, in the words of the engine.
pub(in crate::docker) fn refusal(options: &Options) -> Option<String> {
    [network_conflict, invalid_value, invalid_mount, invalid_logging, invalid_privilege]
        .into_iter()
        .find_map(|check| check(options))
}

fn is_among(name: &str, patterns: &str) -> bool {
    let matches = |pattern: &str| pattern.strip_suffix('*').map_or(name == pattern, |start| name.starts_with(start));
    patterns.split_whitespace().any(matches)
}

fn network(options: &Options) -> &str {
    last(options, "network").or(last(options, "net")).unwrap_or_default()
}

/// A container that uses the network of another has no settings of its own for it.
fn network_conflict(options: &Options) -> Option<String> {
    let is_given = |name: &str| last(options, name).is_some_and(|value| !value.is_empty());
    let is_joined = network(options).starts_with("container:");
    let conflicts = [
        (is_joined, "hostname", "hostname and the network mode"),
        (is_joined, "dns", "dns and the network mode"),
        (is_joined, "add-host", "custom host-to-IP mapping and the network mode"),
        (is_joined, "publish", "port publishing and the container type network mode"),
        (is_joined, "expose", "port exposing and the container type network mode"),
        (last(options, "uts") == Some("host"), "hostname", "hostname and the UTS mode"),
    ];
    let (.., text) = conflicts.into_iter().find(|(applies, name, _)| *applies && is_given(name))?;
    Some(format!("conflicting options: {text}"))
}

fn invalid_value(options: &Options) -> Option<String> {
    let refused = |(name, value): &(&str, String)| match *name {
        _ if value.is_empty() => None,
        "workdir" if !value.starts_with('/') => {
            Some(format!("the working directory '{value}' is invalid, it needs to be an absolute path"))
        }
        "hostname" if value.len() > 64 => Some("OCI runtime create failed: sethostname: invalid argument".to_owned()),
        "ipc" if !is_among(value, "container:* host none private shareable") => {
            Some(format!("invalid IPC mode: {value}"))
        }
        "uts" if !is_among(value, "container:* host") => Some(format!("invalid UTS mode: {value}")),
        "isolation" if !value.eq_ignore_ascii_case("default") => Some(format!("invalid isolation '{value}' on linux")),
        "blkio-weight" if !matches!(value.parse(), Ok(0 | 10..=1000)) => {
            Some("Range of blkio weight is from 10 to 1000".to_owned())
        }
        "oom-score-adj" => {
            let score = number(options, name).filter(|score| !(-1000..=1000).contains(score))?;
            Some(format!("Invalid value {score}, range for oom score adj is [-1000, 1000]"))
        }
        "device-cgroup-rule" if !is_device_rule(value) => Some(format!("invalid device cgroup rule format: '{value}'")),
        _ => None,
    };
    options.iter().find_map(refused)
}

/// `c 1:3 mr`: a kind of device, its two numbers or `*`, and the access.
fn is_device_rule(rule: &str) -> bool {
    let is_number = |text: &str| text == "*" || text.parse::<u32>().is_ok();
    matches!(Vec::from_iter(rule.split([' ', ':']))[..], ["a" | "b" | "c", major, minor, access]
        if is_number(major) && is_number(minor) && !access.is_empty() && access.chars().all(|it| "rwm".contains(it)))
}

fn invalid_mount(options: &Options) -> Option<String> {
    const MODES: &str = "Z cached consistent delegated nocopy private ro rprivate rshared rslave rw shared slave z";
    let volumes = all(options, "volume");
    let mut modes = volumes.iter().filter_map(|volume| volume.splitn(3, ':').nth(2));
    if let Some(mode) = modes.find(|modes| !modes.split(',').all(|mode| is_among(mode, MODES))) {
        return Some(format!("invalid mode: {mode}"));
    }
    let tmpfs = all(options, "tmpfs");
    let mut given = tmpfs.iter().filter_map(|mount| mount.split_once(':')).flat_map(|(_, given)| given.split(','));
    if let Some(option) = given.find(|option| !option.is_empty() && !is_among(option, TMPFS_OPTIONS)) {
        return Some(format!("invalid tmpfs option \"{option}\""));
    }
    mounted(options).find_map(|((kind, target), written)| {
        // `-v PATH` is a volume of the container's configuration, which the engine does not check.
        let is_checked = kind != Mounted::AnonymousVolume || written != target;
        if target == "/" {
            Some("invalid mount config: invalid specification: destination can't be '/'".to_owned())
        } else {
            (is_checked && !target.starts_with('/'))
                .then(|| format!("invalid mount config: invalid mount path: '{target}' mount path must be absolute"))
        }
    })
}

fn invalid_logging(options: &Options) -> Option<String> {
    let driver = last(options, "log-driver").filter(|name| !name.is_empty()).unwrap_or("json-file");
    let Some((_, own)) = LOG_DRIVERS.into_iter().find(|(name, _)| *name == driver) else {
        return (!driver.contains(['/', ':']) && !is_among(driver, LOG_PLUGINS))
            .then(|| format!("error looking up logging plugin {driver}: plugin \"{driver}\" not found"));
    };
    let given = pairs(options, "log-opt");
    let is_buffered = given.iter().any(|(name, value)| name == "mode" && value == "non-blocking");
    given.iter().filter(|_| driver != "none").find_map(|(name, value)| match name.as_str() {
        _ if !is_among(name, own) && !is_among(name, COMMON_LOG_OPTIONS) => {
            Some(format!("unknown log opt '{name}' for {driver} log driver"))
        }
        "mode" if !matches!(value.as_str(), "" | "blocking" | "non-blocking") => {
            Some(format!("logger: logging mode not supported: {value}"))
        }
        "max-buffer-size" if !is_buffered => {
            Some("logger: max-buffer-size option is only supported with 'mode=non-blocking'".to_owned())
        }
        "max-size" if !crate::docker::client::numbers::bytes(value).is_ok_and(|size| size > 0.0) => {
            Some(format!("failed to initialize logging driver: invalid size: '{value}'"))
        }
        "max-file" if !value.parse().is_ok_and(|files: u32| files > 0) => {
            Some("failed to initialize logging driver: max-file cannot be less than 1".to_owned())
        }
        _ => None,
    })
}

fn invalid_privilege(options: &Options) -> Option<String> {
    let refused = |(name, value): &(&str, String)| match *name {
        "cap-add" | "cap-drop" => {
            let upper = value.to_uppercase();
            let capability = upper.strip_prefix("CAP_").unwrap_or(&upper);
            let field = if *name == "cap-add" { "CapAdd" } else { "CapDrop" };
            (upper != "ALL" && !is_among(capability, CAPABILITIES))
                .then(|| format!("invalid {field}: unknown capability: \"CAP_{capability}\""))
        }
        "security-opt" => (!is_among(value.split(['=', ':']).next()?, SECURITY_OPTIONS))
            .then(|| format!("invalid --security-opt: \"{value}\"")),
        "sysctl" => match value.split('=').next()?.trim().replace('/', ".") {
            key if !is_among(&key, OWN_SYSCTLS) => {
                Some(format!("sysctl \"{key}\" is not in a separate kernel namespace"))
            }
            key if key.starts_with("net.") && network(options) == "host" => {
                Some(format!("sysctl \"{key}\" not allowed in host network namespace"))
            }
            _ => None,
        },
        _ => None,
    };
    options.iter().find_map(refused)
}
