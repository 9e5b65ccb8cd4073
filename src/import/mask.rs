//! `--mask`: replaces each word of a name by an invented one, everywhere by the same.
//!
//! Names keep their parts and their length, so `web-0` still belongs to `web`. An invented word
//! depends only on the order in which words occur, so it can't be traced back by trying names.

use std::net::Ipv4Addr;

use clustersim_base::Map;
use clustersim_base::time::unix_nanos;
use clustersim_objects::Quantity;
use clustersim_objects::imported::{LAST_APPLIED, POOL_LABELS};
use clustersim_objects::node::labels::RACK;
use serde_json::Value;

/// Words with a meaning for Kubernetes.
const KEPT_WORDS: &str = "\
    default kube system public node lease cluster critical scheduler kubernetes k8s linux windows amd64 \
    arm64 true false yes latest docker library sha256 cpu memory metadata name pod template hash controller revision \
    generation job uid redacted sleep bin bash ash orphan foregroundDeletion role control plane controlplane master \
    labels annotations privileged baseline restricted";

/// Domains below `kubernetes.io` in which users choose the names.
const USERS_DOMAINS: [&str; 4] = ["node-role.", "node-restriction.", "container.", "feature."];

/// Longer numbers are replaced: they identify cloud accounts. Names of Jobs have up to ten digits.
const LONGEST_NUMBER: usize = 10;

/// Fields that only contain Kubernetes' own vocabulary.
const KEPT_FIELDS: [&str; 17] = [
    "apiVersion",
    "kind",
    "apiGroup",
    "rules",
    "resourceRules",
    "schedule",
    "timeZone",
    "fieldPath",
    "resource",
    "nodeInfo",
    "ipFamilies",
    "admissionReviewVersions",
    "divisor",
    "sizeLimit",
    "capabilities",
    "sysctls",
    "seLinuxOptions",
];

/// Fields with maps whose keys users choose.
const USERS_MAPS: [&str; 12] = [
    "labels",
    "annotations",
    "matchLabels",
    "nodeSelector",
    "selector",
    "data",
    "binaryData",
    "stringData",
    "parameters",
    "volumeAttributes",
    "disruptedPods",
    "options",
];

/// Fields with users' text, even if it looks like an enumeration or a quantity.
const USERS_TEXTS: [&str; 14] = [
    "name",
    "namespace",
    "key",
    "value",
    "values",
    "topologyKey",
    "matchLabelKeys",
    "command",
    "args",
    "description",
    "path",
    "subPath",
    "prefix",
    "message",
];

/// The words that were replaced so far.
#[derive(Default)]
pub struct Mask {
    words: Map<String, String>,
    /// The number of invented words of each length.
    counts: Map<usize, u64>,
    addresses: Map<Ipv4Addr, Ipv4Addr>,
}

impl Mask {
    pub fn object(&mut self, object: &mut Value) {
        self.value("", object);
    }

    fn value(&mut self, field: &str, value: &mut Value) {
        match value {
            Value::String(path) if field == "fieldPath" && path.contains('[') => *path = self.text(path),
            _ if KEPT_FIELDS.contains(&field) => {}
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(field, item)),
            Value::Object(fields) if USERS_MAPS.contains(&field) && fields.values().all(Value::is_string) => {
                *fields =
                    fields.iter().map(|(key, value)| self.entry(key, value.as_str().unwrap_or_default())).collect();
            }
            // The target of an autoscaler's metric, whose `value` is a quantity.
            Value::Object(_) if field == "target" => {}
            Value::Object(fields) => {
                for (key, mut value) in std::mem::take(fields) {
                    self.value(&key, &mut value);
                    // A quota names a StorageClass in its keys.
                    let class = key.find(".storageclass.").unwrap_or(0);
                    fields.insert(self.text(&key[..class]) + &key[class..], value);
                }
            }
            Value::String(text) => {
                let is_enumeration = text.starts_with(char::is_uppercase) && text.chars().all(char::is_alphanumeric);
                if USERS_TEXTS.contains(&field) || !(is_enumeration || Quantity::parse(text).is_some()) {
                    *text = self.text(text);
                }
            }
            _ => {}
        }
    }

    fn entry(&mut self, key: &str, value: &str) -> (String, Value) {
        if key == LAST_APPLIED
            && let Ok(mut manifest) = serde_json::from_str(value)
        {
            self.object(&mut manifest);
            return (key.to_owned(), manifest.to_string().into());
        }
        (self.text(key), self.text(value).into())
    }

    pub fn text(&mut self, text: &str) -> String {
        let is_well_known = text.split_once('/').is_some_and(|(domain, name)| {
            domain.ends_with("kubernetes.io")
                && !USERS_DOMAINS.iter().any(|start| domain.starts_with(start))
                && !name.contains('/')
                && !text.contains([' ', '=', ',', '['])
        });
        if is_well_known || text == RACK || POOL_LABELS.contains(&text) || unix_nanos(text).is_some() {
            return text.to_owned();
        }
        let text = self.without_public_addresses(text);
        let is_break = |letter: char| !letter.is_alphanumeric();
        let mut masked = String::with_capacity(text.len());
        for part in text.split_inclusive(is_break) {
            let word = part.trim_end_matches(is_break);
            masked.extend([self.word(word), &part[word.len()..]]);
        }
        masked
    }

    /// Replaces public IPv4 addresses by reserved ones (240.0.0.0/4).
    fn without_public_addresses(&mut self, text: &str) -> String {
        let is_break = |letter: char| !letter.is_ascii_digit() && letter != '.';
        let is_public = |ip: &Ipv4Addr| !(ip.is_private() || ip.is_loopback() || ip.is_unspecified());
        let mut masked = String::with_capacity(text.len());
        for part in text.split_inclusive(is_break) {
            let address = part.trim_end_matches(|letter: char| !letter.is_ascii_digit());
            let next = Ipv4Addr::from(0xf000_0001 + self.addresses.len() as u32);
            match address.parse().ok().filter(is_public) {
                Some(ip) => {
                    masked += &format!("{}{}", self.addresses.entry(ip).or_insert(next), &part[address.len()..])
                }
                None => masked += part,
            }
        }
        masked
    }

    fn word<'a>(&'a mut self, word: &'a str) -> &'a str {
        // The `s` is that of `sleep 15s`.
        let is_number = word.trim_end_matches('s').bytes().all(|byte| byte.is_ascii_digit());
        if word.len() < 3 || (is_number && word.len() <= LONGEST_NUMBER) {
            return word;
        }
        if !self.words.contains_key(word) {
            let masked = if is_kept(word) { word.to_owned() } else { self.invent(word.len()) };
            self.words.insert(word.to_owned(), masked);
        }
        &self.words[word]
    }

    /// A new word: a counter in base 26, with each digit shifted by those before it.
    fn invent(&mut self, length: usize) -> String {
        let count = self.counts.entry(length).or_default();
        let (mut rest, mut letter) = (*count, length as u64);
        *count += 1;
        let next = |place: u64| {
            letter = (letter * 7 + rest % 26 + place) % 26;
            rest /= 26;
            char::from(b'a' + letter as u8)
        };
        let word: String = (0..length as u64).map(next).collect();
        if rest > 0 || is_kept(&word) { self.invent(length + usize::from(rest > 0)) } else { word }
    }
}

fn is_kept(word: &str) -> bool {
    KEPT_WORDS.split(' ').any(|kept| kept == word)
}
