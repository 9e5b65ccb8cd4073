//! Reads words: quotes, expansions and here-documents.

use std::rc::Rc;

use super::{Operator, Part, Reader, Word, is_operator};

/// Longer signs come before their beginnings.
const OPERATORS: [(&str, Operator); 12] = [
    (":-", Operator::Default { or_empty: true }),
    ("-", Operator::Default { or_empty: false }),
    (":=", Operator::Assign { or_empty: true }),
    ("=", Operator::Assign { or_empty: false }),
    (":+", Operator::Alternative { or_empty: true }),
    ("+", Operator::Alternative { or_empty: false }),
    (":?", Operator::Required { or_empty: true }),
    ("?", Operator::Required { or_empty: false }),
    ("##", Operator::WithoutPrefix { longest: true }),
    ("#", Operator::WithoutPrefix { longest: false }),
    ("%%", Operator::WithoutSuffix { longest: true }),
    ("%", Operator::WithoutSuffix { longest: false }),
];

impl Reader {
    pub(super) fn word(&mut self) -> Result<Word, String> {
        let mut word = Word::new();
        if self.keyword() == "~" || self.starts("~/") {
            self.at += 1;
            word.push(Part::Parameter { name: "HOME".to_owned(), change: None, quoted: true });
        }
        word.extend(self.word_until(|letter| letter.is_ascii_whitespace() || is_operator(letter))?);
        Ok(word)
    }

    /// Reads the delimiter after `<<`, and takes the lines of the document out of the script.
    pub(super) fn document(&mut self) -> Result<Word, String> {
        let strips_tabs = self.take("-");
        self.blanks(false);
        let written = self.keyword();
        self.required_word()?;
        let delimiter = written.replace(['\'', '"', '\\'], "");
        let mut lines = self.letters[self.at..].split_inclusive(|letter| *letter == '\n');
        let start = self.at + lines.next().map_or(0, <[char]>::len);
        let mut end = start;
        let mut text = String::new();
        loop {
            let Some(line) = lines.next() else {
                self.at = self.letters.len();
                return Err("a here-document is not closed".to_owned());
            };
            end += line.len();
            let line = String::from_iter(line.iter().skip_while(|letter| strips_tabs && **letter == '\t'));
            if line.trim_end_matches('\n') == delimiter {
                break;
            }
            text += &line;
        }
        self.letters[start..end].fill(' ');
        if delimiter != written {
            return Ok(vec![Part::Text(text)]);
        }
        // The blanks give each `$(...)` of the document its place in the whole script.
        let mut inner =
            Reader { at: start, depth: self.depth, shell: self.shell, ..Reader::new(&(" ".repeat(start) + &text)) };
        let mut word = Word::new();
        while inner.peek().is_some() {
            if inner.take("\\\"") {
                add(&mut word, "\\\"");
            } else {
                inner.quoted(&mut word)?;
            }
        }
        Ok(word)
    }

    /// The old form of `$(...)`, after its first sign.
    fn backquoted(&mut self, quoted: bool) -> Result<Part, String> {
        let place = self.at;
        let mut text = String::new();
        while self.peek().is_some_and(|letter| letter != '`') {
            self.at += usize::from(["\\`", "\\$", "\\\\"].iter().any(|escape| self.starts(escape)));
            text.extend(self.peek());
            self.at += 1;
        }
        self.close('`')?;
        let script = Reader { depth: self.depth, shell: self.shell, ..Reader::new(&text) }.script()?;
        Ok(Part::Output { script: Rc::new(script), place, quoted })
    }

    fn word_until(&mut self, is_end: fn(char) -> bool) -> Result<Word, String> {
        let mut parts: Word = Vec::new();
        while let Some(letter) = self.peek() {
            if is_end(letter) {
                break;
            }
            self.piece(letter, &mut parts)?;
        }
        Ok(parts)
    }

    /// Reads the character, quotation or expansion that begins with the current `letter`.
    pub(super) fn piece(&mut self, letter: char, parts: &mut Word) -> Result<(), String> {
        self.at += 1;
        match letter {
            '\'' => {
                let start = self.at;
                while self.peek().is_some_and(|letter| letter != '\'') {
                    self.at += 1;
                }
                add(parts, &self.letters[start..self.at].iter().collect::<String>());
                self.close('\'')?;
            }
            '"' => {
                add(parts, "");
                while self.peek().is_some_and(|letter| letter != '"') {
                    self.quoted(parts)?;
                }
                self.close('"')?;
            }
            '\\' if self.take("\n") => {}
            '\\' => {
                add(parts, &self.peek().map(String::from).unwrap_or_default());
                self.at = self.letters.len().min(self.at + 1);
            }
            '$' => self.dollar(parts, false)?,
            '`' => parts.push(self.backquoted(false)?),
            '*' | '?' => parts.push(Part::Wildcard(letter)),
            '[' if self.keyword().contains(']') => parts.push(Part::Wildcard(letter)),
            other => add(parts, &other.to_string()),
        }
        Ok(())
    }

    fn close(&mut self, quote: char) -> Result<(), String> {
        if self.peek() != Some(quote) {
            return Err(format!("a quote {quote} is not closed"));
        }
        self.at += 1;
        Ok(())
    }

    /// One character or expansion between double quotes.
    fn quoted(&mut self, parts: &mut Word) -> Result<(), String> {
        let letter = self.letters[self.at];
        self.at += 1;
        match (letter, self.peek()) {
            ('\\', Some('\n')) => self.at += 1,
            ('\\', Some(escaped @ ('$' | '`' | '"' | '\\'))) => {
                self.at += 1;
                add(parts, &escaped.to_string());
            }
            ('$', _) => self.dollar(parts, true)?,
            ('`', _) => parts.push(self.backquoted(true)?),
            _ => add(parts, &letter.to_string()),
        }
        Ok(())
    }

    /// An expansion after its `$`.
    fn dollar(&mut self, parts: &mut Word, quoted: bool) -> Result<(), String> {
        if self.take("((") {
            let mut inner: Word = Vec::new();
            let mut depth = 0;
            while !(depth == 0 && self.starts("))")) {
                match self.peek().ok_or("$(( is not closed")? {
                    '(' => depth += 1,
                    ')' => depth -= 1,
                    _ => {}
                }
                self.nested(|reader| reader.quoted(&mut inner))?;
            }
            self.at += 2;
            parts.push(Part::Sum(inner));
        } else if self.take("(") {
            let script = Rc::new(self.list(&[])?);
            if !self.take(")") {
                return Err("$( is not closed".to_owned());
            }
            parts.push(Part::Output { script, place: self.at, quoted });
        } else if self.take("{") {
            let is_length = !self.starts("#}") && self.take("#");
            let name = self.parameter_name();
            let change = match OPERATORS.into_iter().find(|(sign, _)| !is_length && self.take(sign)) {
                Some((_, operator)) => {
                    Some((operator, self.nested(|reader| reader.word_until(|letter| letter == '}'))?))
                }
                None => is_length.then_some((Operator::Length, Word::new())),
            };
            if name.is_empty() || !self.take("}") {
                return Err("this form of ${...} is not simulated".to_owned());
            }
            parts.push(Part::Parameter { name, change, quoted });
        } else {
            match self.parameter_name() {
                name if name.is_empty() => add(parts, "$"),
                name => parts.push(Part::Parameter { name, change: None, quoted }),
            }
        }
        Ok(())
    }

    /// A name, a digit, or one of the special parameters.
    fn parameter_name(&mut self) -> String {
        let start = self.at;
        match self.peek() {
            Some('?' | '!' | '$' | '#' | '@' | '*' | '0'..='9') => self.at += 1,
            _ => {
                while self.peek().is_some_and(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
                    self.at += 1;
                }
            }
        }
        self.letters[start..self.at].iter().collect()
    }
}

/// Appends text to the last part if that is text, too.
fn add(parts: &mut Word, text: &str) {
    match parts.last_mut() {
        Some(Part::Text(last)) => last.push_str(text),
        _ => parts.push(Part::Text(text.to_owned())),
    }
}
