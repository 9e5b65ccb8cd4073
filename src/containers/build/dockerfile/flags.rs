//! Flags of an instruction: `--from=build`, `--mount=type=cache,target=/var/cache`.

use clustersim_manifest::nearest;

use super::SPACES;
use crate::build::Release;

/// The flags before the arguments of an instruction. Quotes are removed.
pub struct Flags {
    instruction: &'static str,
    flags: Vec<(String, Option<String>)>,
    known: Vec<&'static str>,
}

/// An error, and the nearest valid name.
pub type FlagError = (String, Option<String>);

impl Flags {
    /// Splits the flags off the arguments. A lone `--` ends them.
    pub fn split<'a>(instruction: &'static str, arguments: &'a str) -> (Flags, &'a str) {
        let mut flags = Vec::new();
        let mut rest = arguments.trim_start_matches(SPACES);
        while rest.starts_with("--") {
            let (word, after) = word(rest);
            rest = after.trim_start_matches(SPACES);
            if word == "--" {
                break;
            }
            let (name, value) = word.split_once('=').map_or((&*word, None), |(name, value)| (name, Some(value)));
            flags.push((name.trim_start_matches('-').to_owned(), value.map(str::to_owned)));
        }
        (Flags { instruction, flags, known: Vec::new() }, rest)
    }

    /// The value of a flag that can be given once. Empty if it is absent.
    pub fn text(&mut self, name: &'static str) -> Result<String, FlagError> {
        let mut values = self.list(name)?;
        match values.len() {
            0 => Ok(String::new()),
            1 => Ok(values.remove(0)),
            _ => Err((format!("duplicate flag specified: {name}"), None)),
        }
    }

    /// The values of a flag that can be repeated.
    pub fn list(&mut self, name: &'static str) -> Result<Vec<String>, FlagError> {
        self.known.push(name);
        let values = self.flags.iter().filter(|(flag, _)| flag == name);
        let value = |(_, value): &(String, Option<String>)| {
            value.clone().ok_or_else(|| (format!("missing a value on flag: {name}"), None))
        };
        values.map(value).collect()
    }

    /// A flag that is true if it has no value.
    pub fn switch(&mut self, name: &'static str) -> Result<Option<bool>, FlagError> {
        self.known.push(name);
        let Some((_, value)) = self.flags.iter().find(|(flag, _)| flag == name) else { return Ok(None) };
        match value.as_deref().map(str::to_ascii_lowercase).as_deref() {
            None | Some("true") => Ok(Some(true)),
            Some("false") => Ok(Some(false)),
            Some(other) => Err((format!("expecting boolean value for flag {name}, not: {other}"), None)),
        }
    }

    /// Fails if the instruction has a flag that it does not support.
    pub fn finish(self, release: Release) -> Result<(), FlagError> {
        match self.flags.iter().find(|(name, _)| !self.known.contains(&name.as_str())) {
            None => Ok(()),
            Some((name, _)) if release == Release::Docker20 => Err((format!("Unknown flag: {name}"), None)),
            Some((name, _)) => {
                let similar = nearest(name, self.known.iter().copied()).map(|name| format!("--{name}"));
                Err((format!("unknown flag: --{name} in {}", self.instruction), similar))
            }
        }
    }
}

/// The first word without its quotes, and the text after it.
fn word(text: &str) -> (String, &str) {
    let mut word = String::new();
    let mut quote = None;
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match quote {
            None if letter.is_whitespace() => return (word, &text[at..]),
            None if letter == '\'' || letter == '"' => quote = Some(letter),
            Some(open) if open == letter => quote = None,
            _ if letter == '\\' => word.extend(letters.next().map(|(_, escaped)| escaped)),
            _ => word.push(letter),
        }
    }
    (word, "")
}
