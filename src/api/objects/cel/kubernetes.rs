//! The functions for quantities, URLs, addresses, versions and formats, and the authorizer
//! (apiserver `pkg/cel/library`).

use std::cmp::Ordering;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use clustersim_base::{Name, SortedMap};
use clustersim_fields::custom::has_format;

use super::Val::{Bool, Cidr, Int, Ip, Str};
use super::library::{look_up, unmatched};
use super::machine::ELEMENT;
use super::{Evaluated, Fault, Machine, Val, error, types};
use crate::Quantity;
use crate::validation::{dns_1035_label, dns_label, dns_subdomain, label_value, qualified_name};

pub(super) fn call(machine: &mut Machine, name: &str, args: &[Val]) -> Evaluated {
    let order = |one, two| compare(one, two).ok_or_else(Fault::no_overload);
    let is_tolerant = matches!(args, [_, Bool(true)]);
    Ok(match (name, args) {
        ("quantity", [Str(text)]) => Val::Quantity(quantity(text)?.into()),
        ("isQuantity", [Str(text)]) => Bool(quantity(text).is_ok()),
        ("url", [Str(text)]) => match Url::parse(text) {
            Some(url) => Val::Url(url.into()),
            None => {
                return error(format!(
                    "URL parse error during conversion from string: parse {text:?}: invalid URI for request"
                ));
            }
        },
        ("isURL", [Str(text)]) => Bool(Url::parse(text).is_some()),
        ("ip", [Str(text)]) => Ip(address(text)?),
        ("isIP", [Str(text)]) => Bool(address(text).is_ok()),
        ("ip.isCanonical", [Str(text)]) => Bool(*text == *address(text)?.to_string()),
        ("cidr", [Str(text)]) => network(text)?,
        ("isCIDR", [Str(text)]) => Bool(network(text).is_ok()),
        ("semver", [Str(text)] | [Str(text), Bool(_)]) => match Semver::parse(text, is_tolerant) {
            Some(version) => Val::Semver(version.into()),
            None => return error(format!("{text:?} is not a semantic version")),
        },
        ("isSemver", [Str(text)] | [Str(text), Bool(_)]) => Bool(Semver::parse(text, is_tolerant).is_some()),
        (".isGreaterThan", [one, two]) => Bool(order(one, two)?.is_gt()),
        (".isLessThan", [one, two]) => Bool(order(one, two)?.is_lt()),
        (".compareTo", [one, two]) => Int(order(one, two)? as i64),
        (".major", [Val::Semver(version)]) => Int(version.numbers[0]),
        (".minor", [Val::Semver(version)]) => Int(version.numbers[1]),
        (".patch", [Val::Semver(version)]) => Int(version.numbers[2]),
        (_, [Val::Quantity(amount), more @ ..]) => of_quantity(name, **amount, more)?,
        (_, [Val::Url(url)]) => machine.work(ELEMENT * url.query.len()).and_then(|()| url.part(name))?,
        (_, [Ip(address)]) => of_address(name, *address)?,
        (_, [Cidr(address, length), more @ ..]) => of_network(name, *address, *length, more)?,
        ("format.named", [Str(name)]) => {
            let exists = *name != "named" && types::is_function(&format!("format.{name}"));
            Val::optional(exists.then(|| Val::Format(name.clone())))
        }
        (_, []) if name.starts_with("format.") => Val::Format(name["format.".len()..].into()),
        (".validate", [Val::Format(name), Str(text)]) => {
            Val::optional(violation(name, text).map(|why| Val::list(vec![Val::text(&why)])))
        }
        (_, [Val::Authorizer(question), Str(text), more @ ..]) => {
            authorize(machine, name, question, text.clone(), more)?
        }
        (".allowed" | ".reason", [decision @ Val::Map(_)]) => look_up(decision, &Val::text(&name[1..]), false)?,
        (".errored", [Val::Map(_)]) => Bool(false),
        (".error", [Val::Map(_)]) => Val::text(""),
        _ => return Err(unmatched(name)),
    })
}

/// Answers whether something is allowed, with the reason. `None` if that is not known.
pub type Authorizer<'a> = dyn Fn(&Question) -> Option<(bool, String)> + 'a;

/// What an expression asks the authorizer.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Question {
    /// The namespace and the name of the ServiceAccount that it is about, instead of the requester.
    pub account: Option<(Name, Name)>,
    pub verb: Name,
    /// For a request that is not for a resource.
    pub path: Option<Name>,
    pub group: Name,
    pub resource: Name,
    pub subresource: Name,
    pub namespace: Name,
    pub name: Name,
}

fn authorize(machine: &mut Machine, step: &str, question: &Question, text: Name, more: &[Val]) -> Evaluated {
    /// Upstream allows two checks in an expression.
    const COST: usize = 350_000;
    let (so_far, fresh) = (question.clone(), Question { account: question.account.clone(), ..Question::default() });
    Ok(Val::Authorizer(Arc::new(match (step, more) {
        (".serviceAccount", [Str(name)]) => Question { account: Some((text, name.clone())), ..fresh },
        (".path", []) => Question { path: Some(text), ..fresh },
        (".group", []) => Question { group: text, ..fresh },
        (".resource", []) => Question { resource: text, ..so_far },
        (".subresource", []) => Question { subresource: text, ..so_far },
        (".namespace", []) => Question { namespace: text, ..so_far },
        (".name", []) => Question { name: text, ..so_far },
        // Roles don't look at selectors.
        (".fieldSelector" | ".labelSelector", []) => so_far,
        (".check", []) => {
            machine.charge(COST)?;
            let answer = machine.authorizer.and_then(|authorizer| authorizer(&Question { verb: text, ..so_far }));
            let (is_allowed, reason) =
                answer.ok_or_else(|| Fault::Unknown("the answer of `authorizer` is not known".to_owned()))?;
            let fields = vec![(Val::text("allowed"), Bool(is_allowed)), (Val::text("reason"), Val::text(&reason))];
            return Ok(Val::map(fields, false));
        }
        _ => return Err(unmatched(step)),
    })))
}

pub(super) fn compare(one: &Val, two: &Val) -> Option<Ordering> {
    match (one, two) {
        (Val::Quantity(one), Val::Quantity(two)) => Some(one.value.cmp(&two.value)),
        (Val::Semver(one), Val::Semver(two)) => Some(one.precedence().cmp(&two.precedence())),
        _ => None,
    }
}

/// A quantity, and how Go stores it.
#[derive(Clone, Copy, Debug)]
pub struct Amount {
    value: Quantity,
    /// Whether it is stored without decimals. `1.0` and `1000m` are not, so they are no integers.
    is_whole: bool,
    /// Whether `add` or `sub` has made it. Upstream fails if such a value is on the right of `==`.
    pub(super) is_sum: bool,
}

fn is_stored_whole(text: &str) -> bool {
    let text = text.trim_start_matches(['+', '-']);
    let (number, suffix) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let (whole, decimals) = number.split_once('.').unwrap_or((number, ""));
    let digits = whole.trim_start_matches('0').len().max(1) + decimals.len();
    if let Some(power) = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"].iter().position(|it| *it == suffix) {
        return decimals.is_empty() && digits + 3 * (power + 1) < 15;
    }
    let of_prefix = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"].iter().position(|it| *it == suffix);
    let exponent = of_prefix.map(|at| 3 * at as i64 - 9).or_else(|| suffix.get(1..)?.parse().ok());
    digits <= 18 && exponent >= Some(decimals.len() as i64)
}

fn quantity(text: &str) -> Evaluated<Amount> {
    // Go takes a lone sign for zero.
    let text = if matches!(text, "+" | "-") { "0" } else { text };
    let why = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'";
    Quantity::parse(text)
        .map_or_else(|| error(why), |value| Ok(Amount { value, is_whole: is_stored_whole(text), is_sum: false }))
}

fn of_quantity(name: &str, Amount { value: amount, is_whole, .. }: Amount, more: &[Val]) -> Evaluated {
    let whole = Some(amount.value()).filter(|whole| is_whole && Quantity::from_units(*whole) == amount);
    let sum = |other: Amount| {
        let value = amount.saturating_add(if name == ".sub" { other.value.negated() } else { other.value });
        Val::Quantity(Arc::new(Amount { value, is_whole: is_whole && other.is_whole, is_sum: true }))
    };
    Ok(match (name, more) {
        (".add" | ".sub", [Val::Quantity(other)]) => sum(**other),
        (".add" | ".sub", [Int(other)]) => {
            sum(Amount { value: Quantity::from_units(*other), is_whole: true, is_sum: false })
        }
        (".isInteger", []) => Bool(whole.is_some()),
        (".asInteger", []) => Int(whole.map_or_else(|| error("cannot convert value to integer"), Ok)?),
        (".asApproximateFloat", []) => Val::Double(amount.approximate()),
        ("sign", []) => Int(amount.cmp(&Quantity::ZERO) as i64),
        _ => return Err(unmatched(name)),
    })
}

fn address(text: &str) -> Evaluated<IpAddr> {
    match text.parse() {
        Ok(IpAddr::V6(address)) if address.to_ipv4_mapped().is_some() => {
            error(format!("IPv4-mapped IPv6 address {text:?} is not allowed"))
        }
        Ok(address) => Ok(address),
        Err(_) => {
            let why = format!("ParseAddr({text:?}): unable to parse IP");
            error(format!("IP Address {text:?} parse error during conversion from string: {why}"))
        }
    }
}

fn of_address(name: &str, address: IpAddr) -> Evaluated {
    let (is_on_link, is_link_group) = match address {
        IpAddr::V4(own) => (own.is_link_local(), own.octets()[..3] == [224, 0, 0]),
        IpAddr::V6(own) => (own.is_unicast_link_local(), own.segments()[0] & 0xff0f == 0xff02),
    };
    let is_special = address.is_unspecified() || address.is_loopback() || address.is_multicast() || is_on_link;
    Ok(match name {
        ".family" => Int(if address.is_ipv4() { 4 } else { 6 }),
        ".isUnspecified" => Bool(address.is_unspecified()),
        ".isLoopback" => Bool(address.is_loopback()),
        ".isLinkLocalUnicast" => Bool(is_on_link),
        ".isLinkLocalMulticast" => Bool(is_link_group),
        ".isGlobalUnicast" => Bool(!is_special && address != Ipv4Addr::BROADCAST),
        _ => return Err(unmatched(name)),
    })
}

fn network(text: &str) -> Evaluated {
    let parsed = text.split_once('/').and_then(|(first, written)| {
        let (first, length) = (address(first).ok()?, written.parse::<u8>().ok()?);
        (length <= if first.is_ipv4() { 32 } else { 128 } && length.to_string() == written)
            .then_some(Cidr(first, length))
    });
    parsed.map_or_else(|| error(format!("network address parse error during conversion from string: {text:?}")), Ok)
}

fn of_network(name: &str, own: IpAddr, length: u8, more: &[Val]) -> Evaluated {
    let masked = |address: IpAddr| -> IpAddr {
        let mask = !u128::MAX.checked_shr(length.into()).unwrap_or(0);
        match address {
            IpAddr::V4(address) => Ipv4Addr::from_bits(address.to_bits() & (mask >> 96) as u32).into(),
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & mask).into(),
        }
    };
    Ok(match (name, more) {
        (".ip", []) => Ip(own),
        (".masked", []) => Cidr(masked(own), length),
        (".prefixLength", []) => Int(length.into()),
        (".containsIP", [Ip(other)]) => Bool(masked(*other) == masked(own)),
        (".containsIP", [Str(text)]) => Bool(masked(address(text)?) == masked(own)),
        (".containsCIDR", [Cidr(other, longer)]) => Bool(*longer >= length && masked(*other) == masked(own)),
        (".containsCIDR", [Str(text)]) => of_network(name, own, length, &[network(text)?])?,
        _ => return Err(unmatched(name)),
    })
}

/// Why a text does not have a named format.
fn violation(format: &str, text: &str) -> Option<String> {
    let is_prefix = format.ends_with("Prefix") && text.len() > 1;
    let text =
        text.strip_suffix('-').filter(|_| is_prefix).map_or_else(|| text.to_owned(), |start| format!("{start}a"));
    match format.trim_end_matches("Prefix") {
        "dns1123Label" => dns_label(&text),
        "dns1123Subdomain" => dns_subdomain(&text),
        "dns1035Label" => dns_1035_label(&text),
        "qualifiedName" => qualified_name(&text),
        "labelValue" => label_value(&text),
        "uri" => Url::parse(&text).is_none().then(|| format!("parse {text:?}: invalid URI for request")),
        other => (has_format(other, &text) != Some(true)).then(|| format!("invalid {other}")),
    }
}

/// What Go's `url.ParseRequestURI` accepts: an absolute URL or an absolute path.
#[derive(Debug, Default)]
pub struct Url {
    pub(super) text: Name,
    scheme: String,
    host: String,
    path: String,
    query: String,
}

impl Url {
    fn parse(text: &str) -> Option<Url> {
        let is_scheme = |name: &str| {
            name.starts_with(|first: char| first.is_ascii_alphabetic())
                && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "+-.".contains(letter))
        };
        let (scheme, rest) = text.split_once(':').filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", text));
        let rest = rest.split('#').next()?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_at(rest.find('/').unwrap_or(rest.len())),
            None if rest.starts_with('/') => ("", rest),
            None if scheme.is_empty() => return None,
            None => ("", ""),
        };
        let (scheme, host) = (scheme.to_ascii_lowercase(), authority.rsplit('@').next()?.to_owned());
        let url = Url { text: text.into(), scheme, host, path: path.to_owned(), query: query.to_owned() };
        let is_escape = |after: &str| after.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
        // Go splits off no fragment here, so one directly after the host would be a part of it.
        let ends_in_host = !authority.is_empty()
            && text.split_once('#').is_some_and(|(start, _)| path.is_empty() && !start.contains('?'));
        let is_valid = !ends_in_host
            && !text.contains(|letter: char| letter.is_ascii_control())
            && !authority.contains([' ', '\\', '^', '`', '{', '|', '}'])
            && url.host.starts_with('[') == url.host.contains(']')
            && url.name_and_port().1.bytes().all(|digit| digit.is_ascii_digit())
            && path.split('%').skip(1).all(is_escape);
        is_valid.then_some(url)
    }

    fn name_and_port(&self) -> (&str, &str) {
        let (name, port) =
            self.host.rsplit_once(':').filter(|(_, port)| !port.contains(']')).unwrap_or((&self.host, ""));
        (name.trim_matches(['[', ']']), port)
    }

    fn part(&self, name: &str) -> Evaluated {
        Ok(match name {
            ".getScheme" => Val::text(&self.scheme),
            ".getHost" => Val::text(&self.host),
            ".getHostname" => Val::text(self.name_and_port().0),
            ".getPort" => Val::text(self.name_and_port().1),
            ".getEscapedPath" => {
                let escaped = |byte: u8| match byte.is_ascii_graphic() && !b"\"<>\\^`{|}".contains(&byte) {
                    true => char::from(byte).to_string(),
                    false => format!("%{byte:02X}"),
                };
                Val::text(&self.path.bytes().map(escaped).collect::<String>())
            }
            ".getQuery" => {
                let mut all: SortedMap<Name, Vec<Val>> = SortedMap::new();
                for (key, value) in form_urlencoded::parse(self.query.as_bytes()) {
                    all.entry(Name::new(&key)).or_default().push(Val::text(&value));
                }
                Val::map(all.into_iter().map(|(key, values)| (Str(key), Val::list(values))).collect(), false)
            }
            _ => return Err(unmatched(name)),
        })
    }
}

/// A version of semver.org, without its build.
#[derive(Debug)]
pub struct Semver {
    numbers: [i64; 3],
    /// The parts after `-`. Numbers come before words.
    preview: Vec<Result<u64, Name>>,
    /// An estimate of the work to read it.
    pub(super) bytes: usize,
}

impl Semver {
    /// If tolerant, accepts a leading `v`, leading zeros, and missing numbers.
    fn parse(text: &str, is_tolerant: bool) -> Option<Semver> {
        let text = text.strip_prefix('v').filter(|_| is_tolerant).unwrap_or(text);
        let is_word = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
        let is_padded = |part: &str| part.len() > 1 && part.starts_with('0') && part.parse::<u64>().is_ok();
        let (rest, build) = text.split_once('+').unwrap_or((text, "0"));
        let (core, preview) = rest.split_once('-').map_or((rest, None), |(core, preview)| (core, Some(preview)));
        let previews = || preview.into_iter().flat_map(|preview| preview.split('.'));
        let number = |part: &str| part.parse().ok().filter(|_| is_tolerant || !is_padded(part));
        let mut numbers: Vec<i64> = core.split('.').map(number).collect::<Option<_>>()?;
        if is_tolerant && core == text {
            numbers.resize(numbers.len().max(3), 0);
        }
        if !previews().chain(build.split('.')).all(is_word) || previews().any(is_padded) {
            return None;
        }
        let preview = previews().map(|part| part.parse().map_err(|_| part.into())).collect();
        Some(Semver { numbers: numbers.try_into().ok()?, preview, bytes: text.len() })
    }

    fn precedence(&self) -> impl Ord {
        (self.numbers, self.preview.is_empty(), &self.preview)
    }
}
