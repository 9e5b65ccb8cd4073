//! Reads input files. [`parse`] turns JSON and YAML into a tree, and [`parse_manifests`] does so as
//! kubectl does.
//!
//! The tree contains the position of each value and key, so that all later errors can refer to a
//! line and column ([`Node`]). [`upstream`] checks a tree against the types of Kubernetes, and
//! [`check`] against a type of Rust. With these, the crate `scenario` turns manifests into objects.
//!
//! [`go_template`] reads and fills the templates that kubectl and docker take for their output.
//!
//! Invariant: no input causes a panic (`tests/suite/inputs.rs`).

pub mod amounts;
mod block;
pub mod check;
mod entries;
mod error;
pub mod go_template;
pub mod inputs;
mod json;
pub mod kinds;
pub mod kubectl_yaml;
mod libyaml;
mod path;
mod prune;
pub mod redact;
mod refusal;
mod scalar;
pub mod selection;
mod spacing;
mod stream;
mod text;
mod tree;
pub mod upstream;
pub mod violations;
mod yaml;

pub use block::parse_quickly;
pub use error::{Concern, Errors, InputError, MAX_ERRORS, NOT_MODELLED, Warning, nearest, partly_modelled, suggestion};
pub use kinds::UsedKinds;
pub use path::{Path, Step, indexed, parse_path, set};
pub use prune::Pruned;
pub use refusal::{may_be_served, refusal};
pub use stream::{Stream, parse_manifests};
pub use text::text;
pub use tree::{Entry, Node, Place, Value};
pub use violations::Written;
pub use yaml::{Document, Tagged, parse_events};

use entries::Findings;
use scalar::Dialect;

/// Maximum size of a file: 64 MiB.
pub const MAX_BYTES: usize = 64 << 20;
/// Maximum size of a scenario with an imported cluster or a trace: 1 GiB.
const MAX_IMPORTED_BYTES: usize = 1 << 30;
/// Maximum depth of nested values.
pub const MAX_DEPTH: usize = 64;
/// Maximum number of values in a file, after the expansion of YAML aliases.
pub const MAX_NODES: usize = 1_000_000;

/// Maximum length of a key in bytes. All names in Kubernetes are shorter. The limit is needed
/// because the path of each value contains the keys above it.
const MAX_KEY: usize = 1024;

/// The error message for a key that is too long. `None` if the length is valid.
fn too_long(key: &str) -> Option<String> {
    (key.len() > MAX_KEY)
        .then(|| format!("the key that begins with \"{}\" has {} bytes; the limit is {MAX_KEY}", short(key), key.len()))
}

/// Shortens a text from the input to 60 characters for an error message, and escapes control
/// characters.
pub fn short(text: &str) -> String {
    let shown =
        |letter: char| if letter.is_control() { letter.escape_default().to_string() } else { letter.to_string() };
    text.chars().take(60).map(shown).collect()
}

/// The format of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Syntax {
    /// Strict JSON (RFC 8259), without comments and trailing commas.
    Json,
    /// YAML 1.2 with the core schema. A file may have several documents.
    Yaml,
}

impl Syntax {
    /// Determines the format by the file name's extension, or else by the first printable
    /// character.
    pub fn of(file: &str, text: &[u8]) -> Syntax {
        let lower = file.to_ascii_lowercase();
        if lower.ends_with(".json") {
            Syntax::Json
        } else if lower.ends_with(".yaml") || lower.ends_with(".yml") {
            Syntax::Yaml
        } else if text.iter().find(|byte| byte.is_ascii_graphic()).is_some_and(|first| matches!(first, b'{' | b'[')) {
            Syntax::Json
        } else {
            Syntax::Yaml
        }
    }
}

/// Parses a file and returns its documents, or the first error. A JSON file has exactly one
/// document. Empty YAML documents are skipped.
pub fn parse(file: &str, bytes: &[u8], syntax: Syntax) -> Result<Vec<Node>, InputError> {
    let mut errors = Errors::default();
    let documents = parse_on(file, bytes, syntax, &mut errors)?;
    errors.into_vec().into_iter().next().map_or(Ok(documents), Err)
}

/// Parses a file like [`parse`], but continues after duplicate keys. They are added to `errors`,
/// and the first value of the key is used.
pub fn parse_on(file: &str, bytes: &[u8], syntax: Syntax, errors: &mut Errors) -> Result<Vec<Node>, InputError> {
    check_size(file, bytes)?;
    let text = text(file, bytes)?;
    match syntax {
        Syntax::Json => json::parse_stream(&text, &[text.len()], &mut Findings::new(file, Dialect::Scenario, errors)),
        Syntax::Yaml => {
            Ok(parse_yaml(file, &text, Dialect::Scenario, errors)?.into_iter().map(|document| document.root).collect())
        }
    }
}

/// Parses a Compose file: YAML with merge keys (`<<`) and the tags `!reset` and `!override`.
/// Continues after duplicate keys like [`parse_on`].
pub fn parse_compose(file: &str, bytes: &[u8], errors: &mut Errors) -> Result<Vec<Document>, InputError> {
    check_size(file, bytes)?;
    parse_yaml(file, &text(file, bytes)?, Dialect::Compose, errors)
}

fn parse_yaml(file: &str, text: &str, dialect: Dialect, errors: &mut Errors) -> Result<Vec<Document>, InputError> {
    spacing::parse(text, errors, |text, errors| yaml::parse(text, &mut Findings::new(file, dialect, errors)))
}

/// The size limit of a file that begins with these bytes.
pub fn max_bytes(beginning: &[u8]) -> usize {
    let text = String::from_utf8_lossy(beginning);
    if ["\nimported:", "\"imported\":", "\"trace\":"].iter().any(|field| text.contains(field)) {
        MAX_IMPORTED_BYTES
    } else {
        MAX_BYTES
    }
}

fn check_size(file: &str, bytes: &[u8]) -> Result<(), InputError> {
    if bytes.len() > MAX_BYTES
        && let limit = max_bytes(bytes)
        && bytes.len() > limit
    {
        let message = format!("the file has {} bytes; the limit is {limit} ({} MiB)", bytes.len(), limit >> 20);
        return Err(InputError::new(file, None, "", message));
    }
    Ok(())
}
