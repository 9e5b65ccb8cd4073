//! Splits the text form of `command` and `entrypoint` into words. No shell sees them.

/// Splits a command line at blank space outside quotes. The error has the words of Docker Compose.
pub fn split(line: &str) -> Result<Vec<String>, String> {
    split_to_operator(line).map(|(words, _)| words)
}

/// The words of a command line, and the operator of a shell at which Docker Compose stops reading
/// it (go-shellwords).
pub fn split_to_operator(line: &str) -> Result<(Vec<String>, Option<char>), String> {
    let invalid = || "invalid command line string".to_owned();
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    // The character that ends the open quotes or `$(...)`.
    let mut closing = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (letter, closing) {
            ('\\', None | Some('"' | '`' | ')')) => word.get_or_insert_default().push(match letters.next() {
                Some('n') => '\n',
                Some('t') => '\t',
                escaped => escaped.ok_or_else(invalid)?,
            }),
            ('"' | '\'', None) => {
                word.get_or_insert_default();
                closing = Some(letter);
            }
            ('"' | '\'', Some(end)) if letter == end => closing = None,
            ('`', None | Some('`')) | (')', Some(')')) => {
                word.get_or_insert_default().push(letter);
                closing = closing.xor(Some(letter));
            }
            ('(', None) if word.as_ref().is_some_and(|word| word.ends_with('$')) => {
                word.get_or_insert_default().push(letter);
                closing = Some(')');
            }
            ('(', None | Some(')')) | (')', None) => return Err(invalid()),
            (';' | '&' | '|' | '<' | '>', None) => {
                // A digit before `>` is a file descriptor.
                words.extend(word.filter(|word| letter != '>' || !word.starts_with(|it: char| it.is_ascii_digit())));
                return Ok((words, Some(letter)));
            }
            (' ' | '\t' | '\r' | '\n', None) => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    if closing.is_some() {
        return Err(invalid());
    }
    words.extend(word);
    Ok((words, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_keep_words_together() {
        assert_eq!(split("sh -c 'a  b' \"c \\\" d\" e\\ f ''").unwrap(), ["sh", "-c", "a  b", "c \" d", "e f", ""]);
        assert!(split("a 'b").is_err() && split("a\\").is_err());
    }
}
