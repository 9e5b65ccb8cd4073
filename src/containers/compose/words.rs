//! Splits the text form of `command` and `entrypoint` into words. No shell sees them.

/// Splits a command line at blank space outside quotes. The error has the words of Docker Compose.
pub fn split(line: &str) -> Result<Vec<String>, String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', None | Some('"')) => match letters.next() {
                Some(escaped) => word.get_or_insert_default().push(escaped),
                None => return Err("invalid command line string".to_owned()),
            },
            ('"' | '\'', None) => {
                word.get_or_insert_default();
                quote = Some(letter);
            }
            (letter, Some(open)) if letter == open => quote = None,
            (letter, None) if letter.is_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    if quote.is_some() {
        return Err("invalid command line string".to_owned());
    }
    words.extend(word);
    Ok(words)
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
