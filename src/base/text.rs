//! Makes text of unknown origin safe to show: names and descriptions come from users' files.

use std::borrow::Cow;

/// The text with control characters written as in JSON: `\n`, `\u001b`. A terminal then shows one
/// line and runs no escape sequence. This includes characters that end a line or override the
/// direction of writing, which can make text look like other text.
pub fn printable(text: &str) -> Cow<'_, str> {
    // Tables have millions of cells. Without an early exit, the compiler checks many bytes at once.
    let is_plain = text.bytes().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~'));
    if is_plain || !text.chars().any(is_control) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 8);
    text.chars().for_each(|character| show(character, &mut shown));
    Cow::Owned(shown)
}

/// The same for a text of several lines that may have colours: keeps line ends, tabs and colour
/// codes.
pub fn printable_lines(text: &str) -> Cow<'_, str> {
    let is_layout = |character| matches!(character, '\n' | '\t');
    if !text.chars().any(|character| is_control(character) && !is_layout(character)) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len() + 8);
    let mut rest = text;
    while let Some(character) = rest.chars().next() {
        let length = colour_code(rest).unwrap_or(0);
        if length > 0 || is_layout(character) {
            let (kept, after) = rest.split_at(length.max(1));
            shown.push_str(kept);
            rest = after;
        } else {
            show(character, &mut shown);
            rest = &rest[character.len_utf8()..];
        }
    }
    Cow::Owned(shown)
}

/// The length of the colour code that the text begins with: `\x1b[1;31m` (ECMA-48, SGR).
fn colour_code(text: &str) -> Option<usize> {
    let parameters = text.strip_prefix("\x1b[")?;
    let end = parameters.find(|character: char| !character.is_ascii_digit() && character != ';')?;
    parameters[end..].starts_with('m').then_some(2 + end + 1)
}

fn show(character: char, shown: &mut String) {
    match character {
        '\n' => shown.push_str("\\n"),
        '\r' => shown.push_str("\\r"),
        '\t' => shown.push_str("\\t"),
        other if is_control(other) => shown.push_str(&format!("\\u{:04x}", u32::from(other))),
        other => shown.push(other),
    }
}

fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// A cell of a CSV file. Spreadsheets run text that begins with `=`, `+`, `-` or `@` as a formula
/// (OWASP "CSV Injection"), so such text gets an apostrophe in front. Numbers stay as they are.
pub fn cell(text: &str) -> Cow<'_, [u8]> {
    let text = printable(text);
    let is_number = || text.parse::<f64>().is_ok_and(f64::is_finite);
    if text.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) && !is_number() {
        return Cow::Owned(format!("'{text}").into_bytes());
    }
    match text {
        Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
        Cow::Owned(text) => Cow::Owned(text.into_bytes()),
    }
}

/// Quotes a word for a POSIX shell.
pub fn quoted(word: &str) -> String {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./=:,@%+".contains(letter);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

/// Limits in thousandths, as `at most 2.5%`, `at least 1.0%` or `1.0% to 2.5%`.
pub fn per_mille_range(at_least: u64, at_most: u64) -> String {
    let [least, most] = [at_least, at_most].map(|share| format!("{}.{}%", share / 10, share % 10));
    match (at_least, at_most) {
        (0, _) => format!("at most {most}"),
        (_, 1000) => format!("at least {least}"),
        _ => format!("{least} to {most}"),
    }
}

/// The text, cut to `length` characters with an ellipsis if it is longer.
pub fn shorten(text: &str, length: usize) -> String {
    if text.chars().count() <= length {
        return text.to_string();
    }
    text.chars().take(length - 1).chain(['…']).collect()
}

/// Whether a text has this name, and not only as a part of a longer one.
pub fn has_name(text: &str, name: &str) -> bool {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    !name.is_empty()
        && text.contains(name)
        && text
            .match_indices(name)
            .any(|(at, _)| !text[..at].ends_with(is_part) && !text[at + name.len()..].starts_with(is_part))
}

/// Whether a text fits a pattern in which `*` stands for any characters.
pub fn fits(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text.strip_prefix(first).and_then(|text| text.strip_suffix(last));
    inner.and_then(|inner| middle.split('*').try_fold(inner, |left, part| Some(left.split_once(part)?.1))).is_some()
}

/// Joins two paths.
pub fn join_path(folder: &str, name: &str) -> String {
    match (folder, name) {
        ("", name) => name.to_owned(),
        (folder, "") => folder.to_owned(),
        (folder, name) => format!("{folder}/{name}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_written_out() {
        let cases = [
            ("plain, ünïcode ✓ \\n", "plain, ünïcode ✓ \\n"),
            ("\u{1b}[2Jcleared", "\\u001b[2Jcleared"),
            ("\u{1b}]0;title\u{7}", "\\u001b]0;title\\u0007"),
            ("delete\u{7f}", "delete\\u007f"),
            ("\u{9b}31m", "\\u009b31m"),
            ("line\nbreak\r\tx", "line\\nbreak\\r\\tx"),
            ("\u{202e}gpj.exe", "\\u202egpj.exe"),
        ];
        for (text, shown) in cases {
            assert_eq!(printable(text), shown);
        }
    }

    #[test]
    fn words_are_quoted_for_a_shell() {
        assert_eq!(quoted("duration=2m"), "duration=2m");
        assert_eq!(quoted("faults[0].at=3m"), "'faults[0].at=3m'");
        assert_eq!(quoted("it's"), "'it'\\''s'");
    }

    #[test]
    fn lines_keep_their_ends_and_colours() {
        assert_eq!(printable_lines("\u{1b}[1mname\u{1b}[0m\n\tnext"), "\u{1b}[1mname\u{1b}[0m\n\tnext");
        assert_eq!(printable_lines("\u{1b}[31mred\u{1b}[2J\r✓\n"), "\u{1b}[31mred\\u001b[2J\\r✓\n");
        assert_eq!(printable_lines("\u{1b}[1"), "\\u001b[1");
    }

    #[test]
    fn cells_hold_text_or_numbers_but_no_formulas() {
        let cases = [
            ("=1+1", "'=1+1"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("+cmd|' /C calc'!A0", "'+cmd|' /C calc'!A0"),
            ("-2+3", "'-2+3"),
            ("-inf", "'-inf"),
            ("-1.5", "-1.5"),
            ("+7", "+7"),
            ("web-1", "web-1"),
            ("", ""),
            ("a\n=1", "a\\n=1"),
        ];
        for (text, expected) in cases {
            assert_eq!(cell(text), expected.as_bytes(), "{text}");
        }
    }
}
