//! Tables and indentation for the terminal.

/// Aligns the cells of all rows: the first column to the left, and the others to the right. With
/// `ends_in_words`, the last column is aligned to the left, too.
pub fn columns(rows: &[impl AsRef<[String]>], ends_in_words: bool) -> String {
    let width = |at: usize| rows.iter().map(|row| row.as_ref()[at].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..rows[0].as_ref().len()).map(width).collect();
    let cell = |(at, cell): (usize, &String)| {
        let (width, is_left) = (widths[at], at == 0 || (ends_in_words && at + 1 == widths.len()));
        if is_left { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
    };
    let line = |row: &[String]| row.iter().enumerate().map(cell).collect::<Vec<_>>().join("  ");
    rows.iter().map(|row| format!("{}\n", line(row.as_ref()).trim_end())).collect()
}

/// Indents all lines that are not empty.
pub fn indented(text: &str, spaces: usize) -> String {
    text.lines().map(|line| format!("{}{line}\n", " ".repeat(if line.is_empty() { 0 } else { spaces }))).collect()
}
