//! Go templates (`text/template`) as the `docker` client uses them for `--format`.
//!
//! Fields, variables, pipelines, `if`, `with` and `range` are supported, with Go's functions and
//! those of docker/cli `templates/templates.go`. `define`, `template` and `block` are not. Errors
//! have Go's words.

mod data;
mod functions;
mod run;
mod syntax;
#[cfg(test)]
mod tests;

pub use data::Data;
use syntax::Node;

/// A parsed template.
#[derive(Debug)]
pub struct Template {
    source: String,
    nodes: Vec<Node>,
}

impl Template {
    pub fn parse(source: &str) -> Result<Template, String> {
        let nodes = syntax::parse(source).map_err(|text| format!("template: :1: {text}"))?;
        Ok(Template { source: source.to_owned(), nodes })
    }

    /// Fills the template in. A key that a map lacks prints `<no value>`.
    pub fn render(&self, data: &Data) -> Result<String, String> {
        run::render(self, data, false)
    }

    /// Fills the template in as `docker inspect` does: with Go's names of fields, or if that fails,
    /// with the engine's JSON, in which every key must exist.
    pub fn inspect(&self, data: &Data) -> Result<String, String> {
        self.render(data).or_else(|_| run::render(self, &data.as_maps(), true))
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
