//! The value of `--lose`: machines that lose power and do not return. `sim run` and `sim whatif`
//! take a [`Loss`], which names them. `sim plan` takes a [`Lose`], and chooses them itself.

use std::fmt;

use clustersim_base::Duration;
use serde_json::{Value, json};

use super::units::{format_duration, parse_duration};

/// The latest time of a loss. It makes a run of plain manifests that long.
const LATEST: Duration = Duration::from_secs(365 * 24 * 3600);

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

/// `node`, `zone` or a number: which nodes are lost at the same time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Lose {
    /// Any nodes, as many as this.
    Nodes(usize),
    /// Any one zone, with all its nodes.
    Zone,
}

enum Form {
    Named(Loss),
    Any(Lose),
    Unknown,
}

/// Parses all forms, so that a command can recognise those of the others.
fn parse(text: &str) -> Result<Form, String> {
    let (target, time) = text.split_once('@').map_or((text, None), |(target, time)| (target, Some(time)));
    let (word, name) = target.split_once('/').unwrap_or((target, ""));
    let domain = [Domain::Node, Domain::Zone, Domain::Rack].into_iter().find(|domain| domain.word() == word);
    Ok(match (text, text.parse(), domain) {
        ("node", ..) => Form::Any(Lose::Nodes(1)),
        ("zone", ..) => Form::Any(Lose::Zone),
        (_, Ok(count @ 1..=100_000), _) => Form::Any(Lose::Nodes(count)),
        (.., Some(domain)) if !name.is_empty() => {
            let at = time.map(|time| parse_duration(time).ok_or("expected a time after @, such as 90s or 3m"));
            let at = at.transpose()?;
            if at.is_some_and(|at| at > LATEST) {
                return Err(format!("expected a time of at most {} after @", format_duration(LATEST)));
            }
            Form::Named(Loss { domain, name: name.to_owned(), at })
        }
        _ => Form::Unknown,
    })
}

impl Lose {
    pub fn parse(text: &str) -> Result<Lose, String> {
        let expected = "expected \"node\", \"zone\", or a number of nodes";
        match parse(text)? {
            Form::Any(lose) => Ok(lose),
            Form::Named(_) => Err(format!("{expected} (sim run and sim whatif take a name)")),
            Form::Unknown => Err(expected.to_owned()),
        }
    }

    /// `any one node`
    pub fn words(self) -> String {
        match self {
            Lose::Nodes(1) => "any one node".to_owned(),
            Lose::Nodes(count) => format!("any {count} nodes"),
            Lose::Zone => "any one zone".to_owned(),
        }
    }
}

impl Loss {
    pub fn parse(text: &str) -> Result<Loss, String> {
        let expected = "expected node/NAME, zone/NAME or rack/NAME, as in node/worker-1@3m";
        match parse(text)? {
            Form::Named(loss) => Ok(loss),
            Form::Any(lose) => Err(format!("{expected} (sim plan tries the loss of {})", lose.words())),
            // As with `--drain`, a bare name is that of a node.
            Form::Unknown if is_bare_name(text) => Loss::parse(&format!("node/{text}")),
            Form::Unknown => Err(expected.to_owned()),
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

fn is_bare_name(text: &str) -> bool {
    let name = text.split('@').next().unwrap_or_default();
    let is_other_form = name.parse::<u64>().is_ok() || ["node", "rack", "zone"].contains(&name);
    name.starts_with(char::is_alphanumeric) && !name.contains('/') && !is_other_form
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_of_another_command_is_refused_with_the_name_of_that_command() {
        for named in ["node/worker-1@1m30s", "zone/a", "rack/7"] {
            assert_eq!(Loss::parse(named).unwrap().to_string(), named);
            assert!(Lose::parse(named).unwrap_err().contains("sim whatif"), "{named}");
        }
        for (any, lose) in [("node", Lose::Nodes(1)), ("zone", Lose::Zone), ("2", Lose::Nodes(2))] {
            assert_eq!(Lose::parse(any), Ok(lose));
            assert!(Loss::parse(any).unwrap_err().contains("sim plan"), "{any}");
        }
        for wrong in ["", "0", "100001", "rack", "node/", "node@3m", "cow/a", "node/a@soon"] {
            assert!(Loss::parse(wrong).is_err() && Lose::parse(wrong).is_err(), "{wrong}");
        }
    }
}
