//! Compiles the regular expressions of schemas, which have Go's syntax.

use regex_lite::Regex;

/// Why a pattern can't be checked.
#[derive(Debug, PartialEq)]
pub enum Unusable {
    Invalid(String),
    /// The pattern uses Unicode classes or `\Q`. Go has them, and `regex_lite` doesn't.
    Unsupported,
}

/// Escapes the characters that Go takes literally and Rust doesn't, and compiles the result.
pub fn compile(pattern: &str) -> Result<Regex, Unusable> {
    let (mut ours, mut rest) = (String::new(), pattern);
    // Inside of a class: whether the previous element can begin a range.
    let mut class: Option<bool> = None;
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let second = after.chars().next();
        let name_end = after.as_bytes().windows(2).take(10).position(|pair| pair == b":]");
        let (mut length, mut is_literal) = (first.len_utf8(), false);
        match (first, second, class) {
            ('\\', Some('p' | 'P' | 'Q'), _) => return Err(Unusable::Unsupported),
            ('\\', Some('<' | '>'), _) => {
                rest = after;
                continue;
            }
            ('\\', Some('x'), _) if after.starts_with("x{") => {
                length = rest.find('}').map_or(rest.len(), |end| end + 1);
                class = class.map(|_| true);
            }
            ('\\', Some(escaped), _) => {
                length += escaped.len_utf8();
                class = class.map(|_| !"dDsSwW".contains(escaped));
            }
            ('[', _, None) => {
                length += usize::from(second == Some('^'));
                length += usize::from(rest[length..].starts_with(']'));
                class = Some(false);
            }
            ('[', Some(':'), Some(_)) if name_end.is_some() => {
                (length, class) = (name_end.unwrap_or(0) + 3, Some(false));
            }
            (']', _, Some(_)) => class = None,
            ('-', Some(end), Some(true)) if end != ']' => {
                length += if end.is_alphanumeric() { end.len_utf8() } else { 0 };
                class = Some(false);
            }
            (_, _, Some(_)) => (is_literal, class) = ("[&~-".contains(first), Some(true)),
            ('{', _, None) => {
                let counts = after.trim_start_matches(|it: char| it.is_ascii_digit() || it == ',');
                is_literal = !(second.is_some_and(|it| it.is_ascii_digit()) && counts.starts_with('}'));
            }
            _ => {}
        }
        ours.push_str(if is_literal { "\\" } else { "" });
        ours.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    Regex::new(&ours).map_err(|error| Unusable::Invalid(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_means_what_it_means_in_go() {
        for (pattern, yes, no) in [
            (r"^[\w-.]+$", "a-.", "a,"),
            (r"^{{.*}}$", "{{a}}", "{a}"),
            (r"^a{2,3}$", "aa", "a"),
            (r"^[a-c-e[&&]+$", "b-e[&", "d"),
            (r"^[^][:digit:]]\<$", "a<", "1<"),
            (r"^[\x{41}-\x{43}]$", "B", "D"),
        ] {
            let regex = compile(pattern).expect(pattern);
            assert_eq!((regex.is_match(yes), regex.is_match(no)), (true, false), "{pattern}");
        }
        assert_eq!(compile(r"\p{L}").err(), Some(Unusable::Unsupported));
        assert!(matches!(compile("(?=a)"), Err(Unusable::Invalid(_))));
    }
}
