//! The patterns of Argo CD, which uses gobwas/glob.

use regex_lite::Regex;

/// Whether a pattern matches the whole text. `*` and `?` also stand for slashes.
pub fn matches(pattern: &str, text: &str) -> bool {
    is_match(pattern, ".", text)
}

/// The same, but only `**` stands for slashes.
pub fn matches_path(pattern: &str, path: &str) -> bool {
    is_match(pattern, "[^/]", path)
}

/// A pattern that is not valid matches nothing. `any` is the expression for one character.
fn is_match(pattern: &str, any: &str, text: &str) -> bool {
    const SPECIAL: [char; 5] = ['*', '?', '[', '{', '\\'];
    let Some(first_special) = pattern.find(SPECIAL) else { return pattern == text };
    text.starts_with(&pattern[..first_special])
        && Regex::new(&expression(pattern, any)).is_ok_and(|regex| regex.is_match(text))
}

fn expression(pattern: &str, any: &str) -> String {
    let literal = |letter: char| regex_lite::escape(&letter.to_string());
    let mut result = String::new();
    let mut open_choices = 0;
    let mut letters = pattern.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '*' if letters.next_if_eq(&'*').is_some() => result += ".*",
            '*' => result += &format!("{any}*"),
            '?' => result += any,
            '\\' => result.extend(letters.next().map(literal)),
            '[' => {
                result += if letters.next_if_eq(&'!').is_some() { "[^" } else { "[" };
                for member in letters.by_ref().take_while(|member| *member != ']') {
                    result += &if member == '-' { member.to_string() } else { literal(member) };
                }
                result.push(']');
            }
            '{' => {
                open_choices += 1;
                result += "(?:";
            }
            ',' if open_choices > 0 => result.push('|'),
            '}' if open_choices > 0 => {
                open_choices -= 1;
                result.push(')');
            }
            other => result += &literal(other),
        }
    }
    format!("^(?s:{result})$")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_ends_at_a_slash_only_in_a_path() {
        for (pattern, text, as_text, as_path) in [
            ("{*.yml,*.yaml}", "a/b.yaml", true, false),
            ("*.{yml,json}", "b.json", true, true),
            ("", "b.yaml", false, false),
            ("a/*", "b/a/c.yaml", false, false),
            ("https://git.example/*", "https://git.example/team/fleet", true, false),
            ("https://git.example/**", "https://git.example/team/fleet", true, true),
            ("https://git.example/*/*", "https://git.example/team/fleet", true, true),
            ("a.?", "a./", true, false),
            ("a.?", "abc", false, false),
            ("team-[!a-c]", "team-d", true, true),
            ("team-[!a-c]", "team-b", false, false),
            ("{a", "a", false, false),
        ] {
            assert_eq!([matches(pattern, text), matches_path(pattern, text)], [as_text, as_path], "{pattern} {text}");
        }
    }
}
