//! The values of the keyword `format` that the API server checks in strings.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::OnceLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clustersim_base::time::unix_nanos;
use clustersim_base::{KubernetesVersion, ReleaseRule};
use regex_lite::Regex;

/// The formats that a pattern describes. The patterns ignore case and must match the whole text.
const PATTERNS: [(&str, &str); 18] = [
    ("bsonobjectid", r"[0-9a-f]{24}"),
    ("creditcard", r"(\d[ -]*){13,19}"),
    (
        "duration",
        r"[-+]?(0|(\s*(\d+\.?\d*|\.\d+)\s*([nuµμm]?s|[mhdw]|hr|wk|(nano|micro|milli|sec|min|hour|day|week)[a-z]*))+)|p[\d.tymwdhs]+",
    ),
    ("email", r"[^\s@<>]+@[^\s@<>]+|[^<>@]*<[^\s@<>]+@[^\s@<>]+>"),
    ("hexcolor", r"#?([0-9a-f]{3}){1,2}"),
    ("hostname", r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*"),
    ("isbn", r"([ -]*\d){9}[ -]*[\dx]|([ -]*\d){13}"),
    ("isbn10", r"([ -]*\d){9}[ -]*[\dx]"),
    ("isbn13", r"([ -]*\d){13}"),
    ("k8slongname", r"(?-i)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"),
    ("k8sshortname", r"(?-i)[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"),
    (
        "mac",
        r"[0-9a-f]{2}(([:-][0-9a-f]{2}){5}|([:-][0-9a-f]{2}){7}|([:-][0-9a-f]{2}){19})|[0-9a-f]{4}(\.[0-9a-f]{4}){2,3}",
    ),
    ("rgbcolor", r"rgb\((\s*(25[0-5]|2[0-4]\d|1?\d?\d)\s*,){2}\s*(25[0-5]|2[0-4]\d|1?\d?\d)\s*\)"),
    ("ssn", r"\d{3}[- ]?\d{2}[- ]?\d{4}"),
    ("uri", r"/.*|\*|[a-z][-+.a-z0-9]*:(//[^\s/]*([/?].*)?|/?[^/].*|/?)"),
    ("uuid", r"[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}"),
    ("datetime", r"\d{4}-\d\d-\d\dt([01]\d|2[0-3])(:[0-5]\d){2}(\.\d+)?(z|[-+]\d\d:\d\d)"),
    ("date", r"\d{4}-\d\d-\d\d"),
];

pub(super) fn is_known(format: &str) -> bool {
    accepts(format, "").is_some()
}

/// Whether this release checks the format in custom resources.
pub(super) fn is_checked_in(release: KubernetesVersion, format: &str) -> bool {
    is_known(format) && (!format.starts_with("k8s") || release.has(ReleaseRule::NameFormats))
}

/// Whether a text has the format. `None` if the API server doesn't check this format. Check digits
/// are not verified.
pub fn accepts(format: &str, text: &str) -> Option<bool> {
    // `unix_nanos` knows only some centuries, so another year stands in.
    let is_day = || {
        let year: u32 = text[..4].parse().unwrap_or(0);
        let is_leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
        unix_nanos(&format!("{}{}T00:00:00Z", if is_leap { 2024 } else { 2025 }, &text[4..10])).is_some()
    };
    Some(match format.replace('-', "").as_str() {
        "password" => true,
        "byte" => STANDARD.decode(text).is_ok(),
        "ipv4" => text.parse::<Ipv4Addr>().is_ok(),
        "ipv6" => text.parse::<Ipv6Addr>().is_ok(),
        "cidr" => text.split_once('/').is_some_and(|(address, bits)| match (address.parse(), bits.parse::<u8>()) {
            (Ok(IpAddr::V4(_)), Ok(bits)) => bits <= 32,
            (Ok(IpAddr::V6(_)), Ok(bits)) => bits <= 128,
            _ => false,
        }),
        name @ "k8slongname" => text.len() <= 253 && has_pattern(name, text)?,
        name @ ("date" | "datetime") => has_pattern(name, text)? && is_day(),
        name @ ("uuid3" | "uuid4" | "uuid5") => {
            has_pattern("uuid", text)? && text.replace('-', "")[12..13] == name[4..]
        }
        name => has_pattern(name, text)?,
    })
}

fn has_pattern(name: &str, text: &str) -> Option<bool> {
    static COMPILED: [OnceLock<Regex>; PATTERNS.len()] = [const { OnceLock::new() }; PATTERNS.len()];
    let nth = PATTERNS.iter().position(|(known, _)| *known == name)?;
    let compile = || Regex::new(&format!("(?i)^({})$", PATTERNS[nth].1)).expect("the patterns of formats are valid");
    Some(COMPILED[nth].get_or_init(compile).is_match(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_format_accepts_only_its_texts() {
        for (format, yes, no) in [
            ("date-time", "2400-02-29T23:59:59.5+01:00", "2100-02-29T00:00:00Z"),
            ("date", "1900-12-31", "1900-13-01"),
            ("duration", "1h30m", "1x"),
            ("uuid4", "123e4567-e89b-42d3-a456-426614174000", "123e4567-e89b-12d3-a456-426614174000"),
            ("cidr", "10.0.0.0/8", "10.0.0.0/33"),
            ("k8s-short-name", "3scale", "Web"),
            ("k8s-long-name", "a.b-c", "a..b"),
            ("uri", "https://example.com/a b", "example.com"),
        ] {
            assert_eq!([accepts(format, yes), accepts(format, no)], [Some(true), Some(false)], "{format}");
        }
        assert!(PATTERNS.iter().all(|(format, _)| accepts(format, "x y") == Some(false)));
        assert_eq!(accepts("colour", ""), None);
    }
}
