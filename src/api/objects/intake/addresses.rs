//! The rules for IP addresses and CIDRs in the older fields of the API (apimachinery
//! `IsValidIPForLegacyField`, `IsValidCIDRForLegacyField`).
//!
//! Programs disagree about what `010.0.0.7` or `10.0.0.7/24` means. Earlier releases warn of such a
//! value, and later ones refuse it unless the stored object has it.

use std::net::IpAddr;

use clustersim_base::ReleaseRule;

use super::Check;
use super::paths::each;
use crate::print::look::Look;

const NO_ADDRESS: &str = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
const NO_CIDR: &str = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";

/// Reads an address whose decimal parts may have leading zeros.
pub fn lenient_address(text: &str) -> Option<IpAddr> {
    if let Ok(address) = text.parse() {
        return Some(address);
    }
    let (prefix, dotted) = text.split_at(text.rfind(':').map_or(0, |colon| colon + 1));
    let mut parts = Vec::new();
    for part in dotted.split('.') {
        parts.push(decimal(part)?.to_string());
    }
    format!("{prefix}{}", parts.join(".")).parse().ok().filter(|_| parts.len() == 4)
}

/// The address of a CIDR as IPv6, and the number of bits that are left for its hosts.
pub fn lenient_network(cidr: &str) -> Option<(u128, u32)> {
    let (address, length) = cidr.split_once('/')?;
    let (address, bits) = match lenient_address(address)? {
        IpAddr::V4(address) => (address.to_ipv6_mapped(), u32::BITS),
        IpAddr::V6(address) => (address, u128::BITS),
    };
    Some((address.to_bits(), bits.checked_sub(decimal(length)?)?))
}

fn decimal(text: &str) -> Option<u32> {
    if text.starts_with('+') { None } else { text.parse().ok() }
}

/// Why an address is ambiguous. The error says why it is none.
fn ambiguity_of_address(text: &str) -> Result<Option<&'static str>, &'static str> {
    lenient_address(text).ok_or(NO_ADDRESS)?;
    Ok(match text.parse::<IpAddr>() {
        Err(_) => Some("must not have leading 0s"),
        Ok(address) if address != address.to_canonical() => Some("must not be an IPv4-mapped IPv6 address"),
        Ok(_) => None,
    })
}

fn ambiguity_of_cidr(text: &str) -> Result<Option<&'static str>, &'static str> {
    let (bits, of_hosts) = lenient_network(text).ok_or(NO_CIDR)?;
    let (address, length) = text.split_once('/').ok_or(NO_CIDR)?;
    let has_padded_length = length.len() > 1 && length.starts_with('0');
    Ok(match address.parse::<IpAddr>() {
        Ok(address) if !has_padded_length && address != address.to_canonical() => {
            Some("must not have an IPv4-mapped IPv6 address")
        }
        Ok(_) if !has_padded_length => {
            (bits.trailing_zeros() < of_hosts).then_some("must not have bits set beyond the prefix length")
        }
        Ok(_) | Err(_) => Some("must not have leading 0s in IP or prefix length"),
    })
}

impl Check<'_> {
    pub fn addresses(&mut self, paths: &str) {
        self.each(paths, |text| text.judge(ambiguity_of_address(text.value.text(""))));
    }

    pub fn cidrs(&mut self, paths: &str) {
        self.each(paths, |text| text.judge(ambiguity_of_cidr(text.value.text(""))));
    }

    /// Like [`Check::cidrs`], for a field in which spaces may surround a CIDR.
    pub fn padded_cidrs(&mut self, paths: &str) {
        self.each(paths, |text| text.judge(ambiguity_of_cidr(text.value.text("").trim())));
    }

    fn judge(&mut self, ambiguity: Result<Option<&str>, &str>) {
        match ambiguity {
            Ok(None) => {}
            Ok(Some(why)) if !self.follows(ReleaseRule::StrictAddresses) || self.is_stored() => {
                let since = ReleaseRule::StrictAddresses.since();
                let warning = format!("{}: {} {why} in a new object of Kubernetes {since}", self.path, self.value);
                self.warnings.push(warning);
            }
            Ok(Some(why)) | Err(why) => self.refuse_if(true, "", why),
        }
    }

    /// Whether the old document has this value in the same field, at any place in its lists.
    fn is_stored(&self) -> bool {
        let Some(stored) = self.write.stored else { return false };
        let steps = self.path.split('.').map(|step| match step.split_once('[') {
            Some((list, _)) => format!("{list}[]"),
            None => step.to_owned(),
        });
        let mut is_stored = false;
        each(stored, "", &Vec::from_iter(steps).join("."), &mut |_, old| is_stored |= old == self.value);
        is_stored
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_clear_or_ambiguous_or_invalid() {
        let class = |result: Result<Option<&str>, &str>| result.map(|why| why.is_some()).ok();
        for (text, expected) in [
            ("10.0.0.7", Some(false)),
            ("2001:db8::1", Some(false)),
            ("010.0.0.7", Some(true)),
            ("::ffff:10.0.0.7", Some(true)),
            ("::ffff:010.0.0.7", Some(true)),
            ("10.0.7", None),
            ("10.0.0.+7", None),
            ("10.0.0.256", None),
            ("::+1", None),
            ("", None),
        ] {
            assert_eq!(class(ambiguity_of_address(text)), expected, "{text}");
        }
        for (text, expected) in [
            ("10.0.0.0/24", Some(false)),
            ("0.0.0.0/0", Some(false)),
            ("::/0", Some(false)),
            ("10.0.0.7/32", Some(false)),
            ("10.0.0.7/24", Some(true)),
            ("10.0.0.0/024", Some(true)),
            ("2001:db8::1/64", Some(true)),
            ("::ffff:10.0.0.0/120", Some(true)),
            ("10.0.0.0/33", None),
            ("10.0.0.0", None),
        ] {
            assert_eq!(class(ambiguity_of_cidr(text)), expected, "{text}");
        }
    }
}
