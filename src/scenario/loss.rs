//! The value of `--lose`: a node, a zone or a rack that loses power and does not return.

use std::fmt;

use clustersim_base::Duration;
use serde_json::{Value, json};

use super::units::{format_duration, parse_duration};

/// Which machines a name stands for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Domain {
    Node,
    Zone,
    Rack,
}

impl Domain {
    fn word(self) -> &'static str {
        match self {
            Domain::Node => "node",
            Domain::Zone => "zone",
            Domain::Rack => "rack",
        }
    }
}

/// `node/NAME`, `zone/NAME` or `rack/NAME`, optionally followed by `@TIME`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loss {
    pub domain: Domain,
    pub name: String,
    pub at: Option<Duration>,
}

impl Loss {
    pub fn parse(text: &str) -> Result<Loss, String> {
        let (target, time) = text.split_once('@').map_or((text, None), |(target, time)| (target, Some(time)));
        let not_a_time = || "expected a time after @, such as 90s or 3m".to_owned();
        let at = time.map(|time| parse_duration(time).ok_or_else(not_a_time)).transpose()?;
        let (word, name) = target.split_once('/').unwrap_or_default();
        match [Domain::Node, Domain::Zone, Domain::Rack].into_iter().find(|domain| domain.word() == word) {
            Some(domain) if !name.is_empty() => Ok(Loss { domain, name: name.to_owned(), at }),
            _ => Err("expected node/NAME, zone/NAME or rack/NAME, as in node/worker-1@3m".to_owned()),
        }
    }

    /// The entry of `faults` in a scenario. `at` counts from the start of the run.
    pub fn fault(&self, at: Duration) -> Value {
        json!({ "at": format_duration(at), "powerLoss": { format!("{}s", self.domain.word()): [self.name] } })
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.domain.word(), self.name)?;
        self.at.map_or(Ok(()), |at| write!(f, "@{}", format_duration(at)))
    }
}
