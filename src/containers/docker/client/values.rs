//! Values of options that the client checks while it reads them (docker/cli `opts`). Most have no
//! effect in the simulation, but a scenario must not pass with a command that Docker refuses.

use std::net::IpAddr;

use super::numbers;

const ULIMITS: [&str; 15] = [
    "core",
    "cpu",
    "data",
    "fsize",
    "locks",
    "memlock",
    "msgqueue",
    "nice",
    "nofile",
    "nproc",
    "rss",
    "rtprio",
    "rttime",
    "sigpending",
    "stack",
];

/// The client's reason to refuse the value of an option.
pub(in crate::docker) fn check(name: &str, text: &str) -> Result<(), String> {
    let unless = |is_valid: bool, why: String| if is_valid { Ok(()) } else { Err(why) };
    match name {
        "add-host" => host(text),
        "attach" => unless(
            matches!(text.to_lowercase().as_str(), "stdin" | "stdout" | "stderr"),
            "valid streams are STDIN, STDOUT and STDERR".to_owned(),
        ),
        "blkio-weight" => numbers::short(text).map(drop),
        "blkio-weight-device" => {
            let is_valid = matches!(device(text)?.parse::<u16>(), Ok(0 | 10..=1000));
            unless(is_valid, format!("invalid weight for device: {text}"))
        }
        "device-read-bps" | "device-write-bps" => unless(
            numbers::size(device(text)?).is_ok(),
            rate(text, "[<unit>]") + ". Unit is optional and can be kb, mb, or gb",
        ),
        "device-read-iops" | "device-write-iops" => unless(device(text)?.parse::<u64>().is_ok(), rate(text, "")),
        "dns" => unless(text.trim().parse::<IpAddr>().is_ok(), format!("{text} is not an ip address")),
        "env" => unless(!text.is_empty() && !text.starts_with('='), format!("invalid environment variable: {text}")),
        "ulimit" => ulimit(text),
        _ => numbers::of_option(name, text).transpose().map(drop),
    }
}

/// `NAME:ADDRESS`. Newer releases also take `NAME=ADDRESS` and brackets.
fn host(text: &str) -> Result<(), String> {
    let parts = text.split_once([':', '=']).filter(|(name, _)| !name.is_empty());
    let (_, address) = parts.ok_or_else(|| format!("bad format for add-host: \"{text}\""))?;
    match address == "host-gateway" || address.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() {
        true => Ok(()),
        false => Err(format!("invalid IP address in add-host: \"{address}\"")),
    }
}

/// The value of `/dev/NAME:VALUE`.
fn device(text: &str) -> Result<&str, String> {
    let (path, value) = text.split_once(':').ok_or_else(|| format!("bad format: {text}"))?;
    if path.starts_with("/dev/") { Ok(value) } else { Err(format!("bad format for device path: {text}")) }
}

fn rate(text: &str, unit: &str) -> String {
    let form = format!("The correct format is <device-path>:<number>{unit}");
    format!("invalid rate for device: {text}. {form}. Number must be a positive integer")
}

/// `NAME=SOFT[:HARD]` (docker/go-units, `ParseUlimit`). -1 is no limit.
fn ulimit(text: &str) -> Result<(), String> {
    let (name, limits) = text.split_once('=').ok_or_else(|| format!("invalid ulimit argument: {text}"))?;
    if !ULIMITS.contains(&name) {
        return Err(format!("invalid ulimit type: {name}"));
    }
    let (soft, hard) = limits.split_once(':').unwrap_or((limits, limits));
    if hard.contains(':') {
        return Err(format!("too many limit value arguments - {limits}, can only have up to two, `soft[:hard]`"));
    }
    let exceeds = "ulimit soft limit must be less than or equal to hard limit";
    match (numbers::decimal(hard)?, numbers::decimal(soft)?) {
        (-1, _) => Ok(()),
        (hard, -1) => Err(format!("{exceeds}: soft: -1 (unlimited), hard: {hard}")),
        (hard, soft) if soft > hard => Err(format!("{exceeds}: {soft} > {hard}")),
        _ => Ok(()),
    }
}

/// Whether Go's `net.ParseMAC` reads it: `02:42:ac:11:00:02`, also with `-`, or `0242.ac11.0002`.
pub(in crate::docker) fn is_mac_address(text: &str) -> bool {
    [(':', 2), ('-', 2), ('.', 4)].into_iter().any(|(separator, width)| {
        let is_group = |group: &str| group.len() == width && group.bytes().all(|digit| digit.is_ascii_hexdigit());
        text.split(separator).all(is_group) && matches!(text.split(separator).count() * width, 12 | 16 | 40)
    })
}
