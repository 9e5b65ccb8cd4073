//! Checks values whose type is right, but that Docker Compose may still be unable to read.
//! `keys.rs` says which function reads which key. The errors have Docker Compose's words.

use std::net::IpAddr;

use clustersim_manifest::{Node, Value};

use super::tree::{entries, items, scalar};
use super::{ports, service, units, volumes, words};

type Checked = Result<(), String>;

fn unless(is_valid: bool, message: impl FnOnce() -> String) -> Checked {
    if is_valid { Ok(()) } else { Err(message()) }
}

fn invalid_syntax(node: &Node) -> String {
    format!("parsing \"{}\": invalid syntax", scalar(node))
}

/// A number without its fraction, or a text with a whole number.
fn whole(node: &Node) -> Result<i64, String> {
    match &node.value {
        Value::Number(number) => Ok(number.as_f64().unwrap_or_default() as i64),
        _ => scalar(node).parse().map_err(|_| invalid_syntax(node)),
    }
}

pub fn flag(node: &Node) -> Checked {
    units::flag(&scalar(node)).map(drop)
}

pub fn integer(node: &Node) -> Checked {
    whole(node).map(drop)
}

pub fn count(node: &Node) -> Checked {
    unless(whole(node)? >= 0, || "must be greater than or equal to 0".to_owned())
}

pub fn within<const LEAST: i64, const MOST: i64>(node: &Node) -> Checked {
    unless((LEAST..=MOST).contains(&whole(node)?), || format!("must be between {LEAST} and {MOST}"))
}

pub fn number(node: &Node) -> Checked {
    unless(scalar(node).parse::<f64>().is_ok(), || invalid_syntax(node))
}

/// The permissions of a file. A text is octal.
pub fn mode(node: &Node) -> Checked {
    unless(node.as_str().is_none_or(|text| i64::from_str_radix(text, 8).is_ok()), || invalid_syntax(node))
}

pub fn size(node: &Node) -> Checked {
    units::bytes(&scalar(node)).map(drop)
}

pub fn duration(node: &Node) -> Checked {
    let text = scalar(node);
    units::duration(text.strip_prefix('-').unwrap_or(&text)).map(drop)
}

pub fn not_blank(node: &Node) -> Checked {
    unless(!scalar(node).is_empty(), || "value can't be blank".to_owned())
}

pub fn command(node: &Node) -> Checked {
    words::split(&scalar(node)).map(drop)
}

/// The list form of a health check's command.
pub fn test(node: &Node) -> Checked {
    items(node).first().map_or(Ok(()), |kind| service::probe(&[scalar(kind)]).map(drop))
}

/// The engine checks the numbers of the long form, and only for services that it starts.
pub fn port(node: &Node) -> Checked {
    if node.get("target").is_some() { Ok(()) } else { ports::entry(node).map(drop) }
}

pub fn address(node: &Node) -> Checked {
    let text = scalar(node);
    unless(text.parse::<IpAddr>().is_ok(), || format!("invalid ip address: {text}"))
}

pub fn volume(node: &Node) -> Checked {
    volumes::source(node).map(drop)
}

pub fn device(node: &Node) -> Checked {
    let text = scalar(node);
    unless(text.split(':').count() <= 3, || format!("confusing device mapping, please use long syntax: {text}"))
}

/// The number of devices, or `all`.
pub fn devices(node: &Node) -> Checked {
    if scalar(node).eq_ignore_ascii_case("all") { Ok(()) } else { integer(node) }
}

pub fn device_request(node: &Node) -> Checked {
    let has_both = node.get("count").is_some() && node.get("device_ids").is_some();
    unless(!has_both, || "\"count\" and \"device_ids\" attributes are exclusive".to_owned())
}

/// An item of `environment`.
pub fn variable(node: &Node) -> Checked {
    let text = scalar(node);
    let name = text.split('=').next().unwrap_or_default();
    unless(!name.ends_with(' '), || format!("environment variable {} is declared with a trailing space", name.trim()))
}

pub fn pair(node: &Node) -> Checked {
    let text = scalar(node);
    unless(text.contains('='), || format!("invalid value {text}, expected key=value"))
}

pub fn ssh_key(node: &Node) -> Checked {
    let text = scalar(node);
    unless(text == "default" || text.contains('='), || format!("invalid ssh key \"{text}\""))
}

/// An item of `extra_hosts`.
pub fn host(node: &Node) -> Checked {
    let text = scalar(node);
    match text.split_once('=').or_else(|| text.split_once(':')) {
        Some((name, _)) => host_name(name),
        None => Err(format!("invalid additional host, missing IP: {text}")),
    }
}

/// The map form of `extra_hosts`. A merged name may come from a variable, so it is not quoted.
pub fn hosts(node: &Node) -> Checked {
    unless(entries(node).iter().all(|entry| host_name(&entry.key).is_ok()), || "bad host name".to_owned())
}

fn host_name(name: &str) -> Checked {
    unless(!name.is_empty() && !name.contains([':', '=']), || format!("bad host name '{name}'"))
}

pub fn pull_policy(node: &Node) -> Checked {
    const KNOWN: [&str; 8] = ["always", "never", "build", "if_not_present", "missing", "refresh", "daily", "weekly"];
    const UNITS: [char; 5] = ['w', 'd', 'h', 'm', 's'];
    let policy = scalar(node);
    let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    let period = policy.strip_prefix("every_").and_then(|period| period.strip_suffix(UNITS));
    unless(KNOWN.contains(&policy.as_str()) || period.is_some_and(|period| period.split(UNITS).all(is_number)), || {
        format!("'{policy}' does not match pattern '^({}|every_([0-9]+[wdhms])+)$'", KNOWN.join("|"))
    })
}
