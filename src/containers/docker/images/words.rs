//! How the client prints ids, sizes and tables (docker/go-units, docker/cli `formatter`).

use clustersim_base::{Digest, SortedSet};
use serde_json::Value;

use crate::build::files::combine;
use crate::docker::client::template::{self, Data};

/// The first twelve digits of an id.
pub fn short(id: Digest) -> String {
    id.to_string()[..12].to_owned()
}

/// An id with `sha256:` and 64 digits.
pub fn long(id: Digest) -> String {
    format!("sha256:{id}{}", combine([id]))
}

/// Bytes with this many digits, in units of 1000.
pub fn size(bytes: u64, digits: usize) -> String {
    const UNITS: [&str; 7] = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    let (mut value, mut unit) = (bytes as f64, 0);
    while value >= 1000.0 {
        (value, unit) = (value / 1000.0, unit + 1);
    }
    let whole = (value as u64).to_string().len();
    let text = format!("{value:.*}", digits.saturating_sub(whole));
    let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    format!("{text}{}", UNITS[unit])
}

/// A text of at most this many characters, with `…` if it was longer.
pub fn cut(text: &str, most: usize) -> String {
    match text.chars().count() > most {
        true => text.chars().take(most - 1).chain(['…']).collect(),
        false => text.to_owned(),
    }
}

/// A field of a row, and its title.
type Column = (&'static str, &'static str);

/// Prints rows as `--format` asks. `columns` has the fields and titles of the usual table, and
/// `more` those of further fields.
pub(super) fn formatted(
    format: Option<&str>,
    (columns, more): (&[Column], &[Column]),
    rows: &[Value],
) -> Result<Vec<String>, String> {
    let usual = columns.iter().map(|(field, _)| format!("{{{{.{field}}}}}")).collect::<Vec<_>>().join("\t");
    let format = match format.unwrap_or("table").trim() {
        "" | "table" => &format!("table {usual}"),
        "json" => "{{json .}}",
        format => format,
    };
    let titles = Data::fields(
        "formatter.SubHeaderContext",
        columns.iter().chain(more).map(|(field, title)| (*field, (*title).into())),
    );
    // A struct, so that a template with an unknown field fails.
    let row = |row: &Value| {
        let names: SortedSet<&str> = columns.iter().chain(more).map(|(field, _)| *field).collect();
        Data::fields("*formatter.Context", names.into_iter().map(|name| (name, Data::from(&row[name]))))
    };
    template::list(format, &titles, &rows.iter().map(row).collect::<Vec<_>>())
}

/// Whether a name fits a pattern in which `*` stands for any characters but `/`.
pub(super) fn fits(pattern: &str, name: &str) -> bool {
    let part_fits = |(pattern, name): (&str, &str)| {
        let Some((first, rest)) = pattern.split_once('*') else { return pattern == name };
        let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
        let inner = name.strip_prefix(first).and_then(|name| name.strip_suffix(last));
        inner
            .and_then(|inner| middle.split('*').try_fold(inner, |left, piece| Some(left.split_once(piece)?.1)))
            .is_some()
    };
    pattern.split('/').count() == name.split('/').count() && pattern.split('/').zip(name.split('/')).all(part_fits)
}
