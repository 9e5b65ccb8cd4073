//! Aligns the tables of `get` and the pages of `describe`.
//!
//! Both use the elastic tab stops of kubectl's writers (Go `text/tabwriter`, cli-runtime
//! `pkg/printers`). Each cell ends with a tab. A column is a block of consecutive lines that have a
//! cell at this position. Its width is that of the widest cell plus the padding. Text after the
//! last tab of a line does not belong to a column and is never padded. Widths count characters, not
//! bytes.

use std::borrow::Cow;

/// Formats the table of `get`. Columns are at least 6 characters wide, including 3 spaces of
/// padding.
pub fn table(rows: &[Vec<String>]) -> String {
    aligned(rows, one_line)
}

/// Formats the table of `-o custom-columns`, which keeps all lines of a cell.
pub fn custom_table(rows: &[Vec<String>]) -> String {
    aligned(rows, |cell| escaped(cell).into_owned())
}

fn aligned(rows: &[Vec<String>], format: impl Fn(&str) -> String) -> String {
    let mut text = String::new();
    for row in rows {
        let cells: Vec<String> = row.iter().map(|cell| format(cell)).collect();
        text.push_str(&cells.join("\t"));
        text.push('\n');
    }
    align(&text, 6, 3)
}

/// Shortens a cell with several lines to its first line and three dots. Replaces escape characters,
/// so that they have no effect on the terminal.
fn one_line(cell: &str) -> String {
    match cell.find(['\n', '\r', '\u{c}']) {
        Some(end) => escaped(&format!("{}...", &cell[..end])).into_owned(),
        None => escaped(cell).into_owned(),
    }
}

/// Replaces the characters that begin an escape sequence or overwrite a line of the terminal
/// (cli-runtime `pkg/printers/terminal.go`).
pub fn escaped(text: &str) -> Cow<'_, str> {
    if text.contains('\u{1b}') || text.contains('\r') {
        Cow::Owned(text.replace('\u{1b}', "^[").replace('\r', "\\r"))
    } else {
        Cow::Borrowed(text)
    }
}

/// Replaces tabs by spaces, so that columns are aligned.
pub fn align(text: &str, minimum: usize, padding: usize) -> String {
    let ends_with_newline = text.ends_with('\n');
    let body = text.strip_suffix('\n').unwrap_or(text);
    let lines: Vec<Vec<&str>> = body.split('\n').map(|line| line.split('\t').collect()).collect();
    let mut aligner =
        Aligner { lines: &lines, minimum, padding, widths: Vec::new(), out: String::with_capacity(text.len() * 2) };
    aligner.block(0, lines.len());
    let mut out = aligner.out;
    if !ends_with_newline {
        out.pop();
    }
    out
}

struct Aligner<'a> {
    lines: &'a [Vec<&'a str>],
    minimum: usize,
    padding: usize,
    /// The widths of the columns to the left of the current block.
    widths: Vec<usize>,
    out: String,
}

impl Aligner<'_> {
    /// Writes lines `from..to`, all of which have the cells of the columns in `widths`.
    fn block(&mut self, from: usize, to: usize) {
        let column = self.widths.len();
        let has_cell = |line: &Vec<&str>| column + 1 < line.len();
        let mut line = from;
        while line < to {
            if !has_cell(&self.lines[line]) {
                self.write(line);
                line += 1;
                continue;
            }
            let end = (line..to).find(|next| !has_cell(&self.lines[*next])).unwrap_or(to);
            let widest = self.lines[line..end].iter().map(|cells| cells[column].chars().count()).max().unwrap_or(0);
            self.widths.push((widest + self.padding).max(self.minimum));
            self.block(line, end);
            self.widths.pop();
            line = end;
        }
    }

    fn write(&mut self, line: usize) {
        let cells = &self.lines[line];
        for (column, cell) in cells.iter().enumerate() {
            self.out.push_str(cell);
            if column + 1 < cells.len() {
                let width = self.widths[column];
                self.out.extend(std::iter::repeat_n(' ', width - cell.chars().count()));
            }
        }
        self.out.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_custom_columns_keep_all_lines_of_a_cell() {
        let rows = [vec!["NAME".to_owned(), "TEXT".to_owned()], vec!["a".to_owned(), "one\u{1b}\ntwo".to_owned()]];
        assert_eq!(table(&rows), "NAME   TEXT\na      one^[...\n");
        assert_eq!(custom_table(&rows), "NAME   TEXT\na      one^[\ntwo\n");
    }
}
