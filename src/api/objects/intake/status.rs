//! The rules that the statuses and addresses of several kinds share.

use std::net::IpAddr;

use super::{Check, lenient_address};
use crate::Quantity;
use crate::print::look::Look;
use crate::validation::{NOT_NEGATIVE, Violations, dns_subdomain, qualified_name};

impl Check<'_> {
    pub(super) fn replica_counts(&mut self) {
        let all = i64::MIN..=self.int("status.replicas");
        self.range("status.currentReplicas|fullyLabeledReplicas", all, "cannot be greater than status.replicas");
        let ready = i64::MIN..=self.int("status.readyReplicas");
        self.range("status.availableReplicas", ready, "cannot be greater than readyReplicas");
        self.never_lower("status.collisionCount", "cannot be decremented");
    }

    pub fn never_lower(&mut self, field: &str, why: &str) {
        self.refuse_if(self.old.is_some_and(|old| self.int(field) < old.int(field)), field, why);
    }

    /// The rules of `metav1.Condition`. The conditions of older kinds have none.
    pub fn standard_conditions(&mut self) {
        self.unique("status.conditions", &["type"]);
        self.each("status.conditions[]", |condition| {
            condition.require("type|status|lastTransitionTime|reason");
            condition.format("type", qualified_name);
            condition.one_of("status", &["False", "True", "Unknown"]);
            condition.format("reason", condition_reason);
            condition.longest("reason", 1024);
            condition.longest("message", 32 * 1024);
        });
    }

    pub fn longest(&mut self, paths: &str, bytes: usize) {
        self.each(paths, |text| {
            if text.text("").len() > bytes {
                text.found.invalid(text.path, "", &format!("can have at most {bytes} characters"));
            }
        });
    }

    pub fn load_balancer(&mut self) {
        self.each("status.loadBalancer.ingress[]", |ingress| {
            ingress.addresses("ip");
            ingress.format("hostname", dns_subdomain);
            let is_address = lenient_address(ingress.text("hostname")).is_some();
            ingress.refuse_if(is_address, "hostname", "must be a DNS name, not an IP address");
        });
    }

    /// Lists of resources. Objects and extended resources are counted in whole numbers.
    pub fn amounts(&mut self, paths: &str) {
        self.each(paths, |list| {
            for (name, written) in list.value.pairs("") {
                let Some(amount) = Quantity::parse(&written.plain("")) else { continue };
                let is_extended =
                    name.contains('/') && !name.contains("kubernetes.io/") && !name.starts_with("requests.");
                let is_count = is_extended || (name.ends_with('s') && !name.contains('/'));
                if amount.is_negative() {
                    list.found.invalid(format!("{}[{name}]", list.path), written.clone(), NOT_NEGATIVE);
                } else if is_count && amount.milli_value() % 1000 != 0 && amount.milli_value() < i64::MAX {
                    list.found.invalid(format!("{}[{name}]", list.path), written.clone(), "must be an integer");
                }
            }
        });
    }

    /// An endpoint can't have an address that only its own machine or link reaches.
    pub fn routable(&mut self, paths: &str) {
        self.format(paths, |text| {
            let why = match lenient_address(text)?.to_canonical() {
                IpAddr::V4(address) if address.is_link_local() => "in the link-local range (169.254.0.0/16, fe80::/10)",
                IpAddr::V6(address) if address.is_unicast_link_local() => {
                    "in the link-local range (169.254.0.0/16, fe80::/10)"
                }
                address if address.is_loopback() => "in the loopback range (127.0.0.0/8, ::1/128)",
                address if address.is_unspecified() => "unspecified",
                _ => return None,
            };
            Some(format!("may not be {why}"))
        });
    }
}

fn condition_reason(reason: &str) -> Option<String> {
    let is_valid = reason.starts_with(|first: char| first.is_ascii_alphabetic())
        && reason.chars().all(|letter| letter.is_ascii_alphanumeric() || "_,:".contains(letter))
        && !reason.ends_with([',', ':']);
    let why = "a condition reason must start with a letter, and may go on with letters, digits and '_,:'";
    (!is_valid && !reason.is_empty()).then(|| why.to_owned())
}
