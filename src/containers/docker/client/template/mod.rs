//! The `--format` of the `docker` client: Go templates with the functions of docker/cli
//! `templates/templates.go`.

#[cfg(test)]
mod tests;

pub use clustersim_manifest::go_template::Data;
use clustersim_manifest::go_template::{self, Dialect, LONGEST, Types};

static DOCKER: Dialect = Dialect {
    name: "",
    functions: &["join", "json", "lower", "pad", "split", "title", "truncate", "upper"],
    call,
    most_steps: 10_000,
    most_mebibytes: 1,
};

fn call(name: &str, arguments: &[&Data]) -> Option<Result<Data, String>> {
    use Data::{Int, List, NoList, Text};
    // One byte above the limit is enough to be refused.
    let size = |number: &i64| usize::try_from(*number).unwrap_or(0).min(LONGEST + 1);
    Some(Ok(match (name, arguments) {
        ("json", [value]) => value.json().into(),
        ("join", [NoList, Text(_)]) => "".into(),
        ("join", [List(list), Text(between)]) if list.len().saturating_mul(between.len()) <= LONGEST => {
            list.iter().map(Data::to_string).collect::<Vec<_>>().join(between).into()
        }
        ("split", [Text(text), Text(between)]) if between.is_empty() => Data::texts(text.chars().map(String::from)),
        ("split", [Text(text), Text(between)]) => Data::texts(text.split(between.as_str())),
        ("lower", [Text(text)]) => text.to_lowercase().into(),
        ("upper", [Text(text)]) => text.to_uppercase().into(),
        ("title", [Text(text)]) => text.split_inclusive(is_separator).map(capital).collect::<String>().into(),
        ("truncate", [Text(text), Int(length)]) => text.chars().take(size(length)).collect::<String>().into(),
        ("pad", [Text(text), Int(_), Int(_)]) if text.is_empty() => "".into(),
        ("pad", [Text(text), Int(before), Int(after)]) => {
            format!("{}{text}{}", " ".repeat(size(before)), " ".repeat(size(after))).into()
        }
        _ => return None,
    }))
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

fn capital(word: &str) -> String {
    word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1)).collect()
}

/// A parsed `--format`.
pub struct Template(go_template::Template);

impl Template {
    pub fn parse(source: &str) -> Result<Template, String> {
        go_template::Template::parse(source, &DOCKER).map(Template)
    }

    fn render(&self, data: &Data) -> Result<String, String> {
        self.0.render(data, Types::Declared)
    }

    /// Fills the template in as `docker inspect` does: with Go's names of fields, or if that fails,
    /// with the engine's JSON, in which every key must exist.
    pub fn inspect(&self, data: &Data) -> Result<String, String> {
        self.render(data).or_else(|_| self.0.render(&data.as_maps(), Types::StrictJson))
    }
}

/// The lines of a listing such as `docker ps --format` (docker/cli `cli/command/formatter`). A
/// format that begins with `table` gives aligned columns below `titles`, which has the fields of a
/// row.
pub fn list(format: &str, titles: &Data, rows: &[Data]) -> Result<Vec<String>, String> {
    let columns = format.strip_prefix("table");
    let format = columns.unwrap_or(format).trim_matches(' ').replace("\\t", "\t").replace("\\n", "\n");
    let template = Template::parse(&format).map_err(|text| format!("failed to parse template: {text}"))?;
    let lines =
        rows.iter().map(|row| template.render(row).map_err(|text| format!("failed to execute template: {text}")));
    let mut lines = lines.collect::<Result<Vec<_>, _>>()?;
    if columns.is_none() {
        return Ok(lines);
    }
    lines.insert(0, template.render(titles).unwrap_or_default());
    Ok(align(&lines))
}

/// Replaces tabs with spaces, as the client's `tabwriter` does: a column is at least 10 wide, and
/// 3 wider than its widest cell.
pub fn align(lines: &[String]) -> Vec<String> {
    let mut widths: Vec<usize> = Vec::new();
    for line in lines {
        let cells = line.rsplit_once('\t').into_iter().flat_map(|(cells, _)| cells.split('\t'));
        for (column, cell) in cells.enumerate() {
            widths.resize(widths.len().max(column + 1), 10);
            widths[column] = widths[column].max(cell.chars().count() + 3);
        }
    }
    let padded = |line: &String| {
        let Some((cells, last)) = line.rsplit_once('\t') else { return line.clone() };
        let pad = |(cell, width): (&str, &usize)| cell.to_owned() + &" ".repeat(width - cell.chars().count());
        cells.split('\t').zip(&widths).map(pad).collect::<String>() + last
    };
    lines.iter().map(padded).collect()
}
