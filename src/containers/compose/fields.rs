//! Reads the fields of a map whose types were checked by `shape.rs`. A text of the wrong form gives
//! an error with Docker Compose's words.

use std::str::FromStr;

use clustersim_base::Duration;
use clustersim_manifest::{Errors, Node, Path};

use super::tree::{scalar, wrong};
use super::units;

pub struct Fields<'a> {
    pub node: &'a Node,
    pub path: &'a Path,
    pub errors: &'a mut Errors,
}

impl Fields<'_> {
    /// The field as text. `None` if it is absent, null or empty.
    pub fn text(&mut self, key: &str) -> Option<String> {
        self.node.get(key).map(scalar).filter(|text| !text.is_empty())
    }

    pub fn duration(&mut self, key: &str) -> Option<Duration> {
        self.parsed(key, units::duration)
    }

    pub fn bytes(&mut self, key: &str) -> Option<u64> {
        self.parsed(key, units::bytes)
    }

    /// A number, which may be written as text.
    pub fn whole<T: FromStr>(&mut self, key: &str) -> Option<T> {
        // Docker Compose drops the fraction of a number that is not written as text.
        let is_number = self.node.get(key).is_some_and(|node| node.as_str().is_none());
        self.parsed(key, |text| {
            let digits = text.split_once('.').filter(|_| is_number).map_or(text, |(digits, _)| digits);
            digits.parse().map_err(|_| format!("parsing \"{text}\": invalid syntax"))
        })
    }

    pub fn flag(&mut self, key: &str) -> Option<bool> {
        self.parsed(key, units::flag)
    }

    /// Thousandths of a number such as `0.5`.
    pub fn thousandths(&mut self, key: &str) -> Option<u64> {
        self.parsed(key, |text| {
            let number: Option<f64> = text.parse().ok().filter(|number: &f64| (0.0..1e9).contains(number));
            number
                .map(|number| (number * 1000.0 + 0.5) as u64)
                .ok_or_else(|| format!("parsing \"{text}\": invalid syntax"))
        })
    }

    pub fn parsed<T>(&mut self, key: &str, parse: impl Fn(&str) -> Result<T, String>) -> Option<T> {
        let node = self.node.get(key)?;
        match parse(&scalar(node)) {
            Ok(value) => Some(value),
            Err(message) => {
                self.errors.push(wrong(node.place, &self.path.key(key), message));
                None
            }
        }
    }
}
