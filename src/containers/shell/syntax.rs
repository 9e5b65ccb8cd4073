//! The part of the shell's language that the interpreter simulates: lists, `&&` and `||`,
//! background commands, `if`, `while`, `until`, `for`, groups, subshells, redirections, parameters,
//! command substitution and arithmetic (POSIX "Shell Command Language"). Everything else is an
//! error that names it: pipelines, functions, `case` and here-documents.

use std::rc::Rc;

/// A command with its parts.
#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    Simple(Simple),
    Sequence(Vec<Node>),
    And(Box<Node>, Box<Node>),
    Or(Box<Node>, Box<Node>),
    Not(Box<Node>),
    Background(Box<Node>),
    If {
        condition: Box<Node>,
        then: Box<Node>,
        otherwise: Option<Box<Node>>,
    },
    Loop {
        condition: Box<Node>,
        until: bool,
        body: Box<Node>,
    },
    For {
        variable: String,
        words: Vec<Word>,
        body: Box<Node>,
    },
    Subshell(Box<Node>),
    /// Only [`parse_with_streams`] gives it.
    Pipe(Rc<Node>, Box<Node>),
}

/// Assignments, a command with arguments, and where its output goes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Simple {
    pub assignments: Vec<(String, Word)>,
    pub words: Vec<Word>,
    pub output: Option<Redirection>,
    /// `>&2`. Only [`parse_with_streams`] sets this field and the next.
    pub prints_to_errors: bool,
    pub errors: Errors,
}

/// Where the errors of a command go.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Errors {
    #[default]
    Shown,
    /// `2>&1`
    Output,
    /// `2> FILE`
    Dropped,
}

/// `> FILE` and `>> FILE` of the standard output.
#[derive(Clone, Debug, PartialEq)]
pub struct Redirection {
    pub file: Word,
    pub append: bool,
}

/// A word before its expansion.
pub type Word = Vec<Part>;

#[derive(Clone, Debug, PartialEq)]
pub enum Part {
    Text(String),
    /// `$name`, `${name}` and `${name:-default}`. Unquoted values are split at white space.
    Parameter {
        name: String,
        default: Option<Word>,
        quoted: bool,
    },
    /// `$(...)`.
    Output {
        script: Rc<Node>,
        quoted: bool,
    },
    /// `$((...))`.
    Sum(Word),
}

/// Reads a script. The error says what the interpreter doesn't know.
pub fn parse(text: &str) -> Result<Node, String> {
    Reader::new(text, false).script()
}

/// Like [`parse`], but also reads pipelines and keeps the redirections of errors.
pub fn parse_with_streams(text: &str) -> Result<Node, String> {
    Reader::new(text, true).script()
}

/// Whether a script ends within a command, so that a shell would read another line.
pub fn is_unfinished(text: &str) -> bool {
    let mut reader = Reader::new(text, true);
    text.ends_with("\\\n") || (reader.script().is_err() && reader.peek().is_none())
}

/// A command line of the form `sh -c SCRIPT NAME ARGUMENTS`.
pub struct Call<'a> {
    pub script: &'a str,
    pub arguments: &'a [String],
    /// `-e`: the shell ends when a command fails.
    pub is_strict: bool,
}

/// The script of a command line. `None` if the words don't call a shell with one.
pub fn call(words: &[String]) -> Option<Call<'_>> {
    let (name, rest) = words.split_first()?;
    if !matches!(name.rsplit('/').next(), Some("sh" | "ash" | "bash")) {
        return None;
    }
    let is_value = |at: usize| at > 0 && rest[at - 1].starts_with('-') && rest[at - 1].ends_with('o');
    let at = (0..rest.len()).find(|at| !rest[*at].starts_with('-') && !is_value(*at))?;
    let has = |letter| rest[..at].iter().any(|flag| is_flag(flag, '-', letter));
    let is_strict = strictness(&rest[..at]).unwrap_or(false);
    has('c').then(|| Call { script: &rest[at], arguments: &rest[at + 1..], is_strict })
}

fn is_flag(word: &str, sign: char, letter: char) -> bool {
    word.strip_prefix(sign).is_some_and(|letters| !letters.starts_with('-') && letters.contains(letter))
}

/// Whether the options of a shell or of `set` turn `-e` on or off.
pub fn strictness(options: &[String]) -> Option<bool> {
    let options = &options[..options.iter().position(|word| word == "--").unwrap_or(options.len())];
    let has = |sign| {
        options.iter().any(|word| is_flag(word, sign, 'e'))
            || options.windows(2).any(|pair| is_flag(&pair[0], sign, 'o') && pair[1] == "errexit")
    };
    has('-').then_some(true).or(has('+').then_some(false))
}

/// Splits a command line into words, as a shell does for a command without expansions.
pub fn words(line: &str) -> Result<Vec<String>, String> {
    let mut reader = Reader::new(line, false);
    let mut words = Vec::new();
    loop {
        reader.blanks(true);
        match reader.peek() {
            None => return Ok(words),
            Some(letter) if is_operator(letter) => {
                return Err(format!("\"{letter}\" needs quotes: this is one command, not a script"));
            }
            Some(_) => {}
        }
        let mut text = String::new();
        for part in reader.word()? {
            let Part::Text(piece) = part else {
                return Err("$ needs single quotes or a backslash: there is no shell that expands it".to_owned());
            };
            text.push_str(&piece);
        }
        words.push(text);
    }
}

/// The deepest nesting of commands and expansions.
const DEEPEST: u32 = 50;
/// The most `&&` and `||` in a script. Each can make its tree deeper.
const MOST_LINKS: u32 = 200;

struct Reader {
    letters: Vec<char>,
    at: usize,
    depth: u32,
    links: u32,
    has_streams: bool,
}

const BACKQUOTE: &str = "command substitution with ` is not simulated: use $(...)";
const RESERVED: [&str; 12] = ["then", "else", "elif", "fi", "do", "done", "in", "case", "esac", "function", "{", "}"];

fn is_operator(letter: char) -> bool {
    matches!(letter, ';' | '&' | '|' | '(' | ')' | '<' | '>')
}

fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

impl Reader {
    fn new(text: &str, has_streams: bool) -> Reader {
        Reader { letters: text.chars().collect(), at: 0, depth: 0, links: 0, has_streams }
    }

    fn script(&mut self) -> Result<Node, String> {
        let node = self.list(&[])?;
        self.blanks(true);
        match self.peek() {
            None => Ok(node),
            Some(letter) => Err(format!("unexpected \"{letter}\" in a shell command")),
        }
    }

    fn peek(&self) -> Option<char> {
        self.letters.get(self.at).copied()
    }

    fn starts(&self, text: &str) -> bool {
        text.chars().enumerate().all(|(offset, letter)| self.letters.get(self.at + offset) == Some(&letter))
    }

    fn take(&mut self, text: &str) -> bool {
        let found = self.starts(text);
        if found {
            self.at += text.chars().count();
        }
        found
    }

    /// Skips blanks, continued lines and comments, and ends of lines if `lines`.
    fn blanks(&mut self, lines: bool) {
        while let Some(letter) = self.peek() {
            match letter {
                ' ' | '\t' | '\r' => self.at += 1,
                '\n' if lines => self.at += 1,
                '\\' if self.starts("\\\n") => self.at += 2,
                '#' => {
                    while self.peek().is_some_and(|letter| letter != '\n') {
                        self.at += 1;
                    }
                }
                _ => return,
            }
        }
    }

    /// The word at the current place if it has no quotes or expansions, without consuming it.
    fn keyword(&self) -> String {
        let rest = self.letters.get(self.at..).unwrap_or_default().iter();
        rest.take_while(|letter| !letter.is_whitespace() && !is_operator(**letter)).collect()
    }

    fn expect(&mut self, keyword: &str) -> Result<(), String> {
        self.blanks(true);
        if self.keyword() == keyword {
            self.at += keyword.chars().count();
            return Ok(());
        }
        Err(format!("expected \"{keyword}\" in a shell command"))
    }

    /// Commands up to one of the keywords, a closing parenthesis or the end.
    fn list(&mut self, ends: &[&str]) -> Result<Node, String> {
        let mut nodes = Vec::new();
        loop {
            self.blanks(true);
            let keyword = self.keyword();
            if self.peek().is_none_or(|letter| letter == ')') || ends.contains(&keyword.as_str()) {
                break;
            }
            let node = self.and_or()?;
            self.blanks(false);
            if self.peek() == Some('&') {
                self.at += 1;
                nodes.push(Node::Background(Box::new(node)));
            } else {
                nodes.push(node);
                if !self.take(";") && !self.take("\n") && self.peek().is_some_and(|letter| letter != ')') {
                    return Err(format!("unexpected \"{}\" in a shell command", self.keyword()));
                }
            }
        }
        Ok(if nodes.len() == 1 { nodes.remove(0) } else { Node::Sequence(nodes) })
    }

    fn and_or(&mut self) -> Result<Node, String> {
        let mut left = self.command()?;
        loop {
            self.blanks(false);
            let is_and = self.starts("&&");
            if !is_and && !self.starts("||") {
                break;
            }
            self.at += 2;
            self.links += 1;
            if self.links > MOST_LINKS {
                return Err(format!("more than {MOST_LINKS} of && and || are not simulated"));
            }
            self.blanks(true);
            let right = Box::new(self.command()?);
            left = if is_and { Node::And(Box::new(left), right) } else { Node::Or(Box::new(left), right) };
        }
        if self.peek() == Some('|') { Err("pipelines are not simulated".to_owned()) } else { Ok(left) }
    }

    /// Counts a level of nesting around `read`.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Reader) -> Result<T, String>) -> Result<T, String> {
        self.depth += 1;
        let result = if self.depth > DEEPEST { Err("nested too deeply".to_owned()) } else { read(self) };
        self.depth -= 1;
        result
    }

    fn command(&mut self) -> Result<Node, String> {
        let mut node = self.nested(Reader::any_command)?;
        self.blanks(false);
        while self.has_streams && self.links < MOST_LINKS && !self.starts("||") && self.take("|") {
            self.links += 1;
            self.blanks(true);
            node = Node::Pipe(Rc::new(node), Box::new(self.nested(Reader::any_command)?));
            self.blanks(false);
        }
        Ok(node)
    }

    fn any_command(&mut self) -> Result<Node, String> {
        self.blanks(false);
        if self.take("(") {
            let body = self.list(&[])?;
            return if self.take(")") { Ok(Node::Subshell(Box::new(body))) } else { Err("expected \")\"".to_owned()) };
        }
        let keyword = self.keyword();
        let length = keyword.chars().count();
        match keyword.as_str() {
            "!" => {
                self.at += 1;
                Ok(Node::Not(Box::new(self.command()?)))
            }
            "{" => {
                self.at += 1;
                let body = self.list(&["}"])?;
                self.expect("}")?;
                Ok(body)
            }
            "if" => {
                self.at += length;
                self.after_if()
            }
            "while" | "until" => {
                self.at += length;
                let condition = Box::new(self.list(&["do"])?);
                Ok(Node::Loop { condition, until: keyword == "until", body: Box::new(self.body()?) })
            }
            "for" => {
                self.at += length;
                self.after_for()
            }
            word if RESERVED.contains(&word) => Err(format!("\"{word}\" is not simulated here")),
            _ => self.simple(),
        }
    }

    fn body(&mut self) -> Result<Node, String> {
        self.expect("do")?;
        let body = self.list(&["done"])?;
        self.expect("done")?;
        Ok(body)
    }

    fn after_if(&mut self) -> Result<Node, String> {
        let condition = Box::new(self.list(&["then"])?);
        self.expect("then")?;
        let then = Box::new(self.list(&["elif", "else", "fi"])?);
        let keyword = self.keyword();
        self.at += keyword.chars().count();
        let otherwise = match keyword.as_str() {
            "elif" => Some(Box::new(self.nested(Reader::after_if)?)),
            "else" => {
                let node = self.list(&["fi"])?;
                self.expect("fi")?;
                Some(Box::new(node))
            }
            "fi" => None,
            _ => return Err("expected \"fi\" in a shell command".to_owned()),
        };
        Ok(Node::If { condition, then, otherwise })
    }

    fn after_for(&mut self) -> Result<Node, String> {
        self.blanks(false);
        let variable = self.keyword();
        if !is_name(&variable) {
            return Err(format!("\"{variable}\" is no name of a variable"));
        }
        self.at += variable.chars().count();
        self.expect("in")?;
        let mut words = Vec::new();
        loop {
            self.blanks(false);
            match self.peek() {
                None | Some(';' | '\n') => break,
                Some(_) => words.push(self.word()?),
            }
        }
        self.at = self.letters.len().min(self.at + 1);
        Ok(Node::For { variable, words, body: Box::new(self.body()?) })
    }

    fn simple(&mut self) -> Result<Node, String> {
        let mut simple = Simple::default();
        loop {
            self.blanks(false);
            match self.peek() {
                None | Some('\n' | ';' | ')' | '|') => break,
                Some('&') if self.starts("&>") => {
                    self.at += 1;
                    self.redirection("1", &mut simple)?;
                }
                Some('&') => break,
                Some('<' | '(') => return Err("input redirections and functions are not simulated".to_owned()),
                Some('>') => self.redirection("1", &mut simple)?,
                Some(digit @ ('1' | '2')) if self.letters.get(self.at + 1) == Some(&'>') => {
                    self.at += 1;
                    self.redirection(&digit.to_string(), &mut simple)?;
                }
                Some(_) => {
                    let word = self.word()?;
                    match assignment(&word).filter(|_| simple.words.is_empty()) {
                        Some(assignment) => simple.assignments.push(assignment),
                        None => simple.words.push(word),
                    }
                }
            }
        }
        if simple == Simple::default() {
            return Err("expected a shell command".to_owned());
        }
        Ok(Node::Simple(simple))
    }

    /// Reads `>FILE`, `>>FILE` or `>&2`. Output to another descriptor goes nowhere.
    fn redirection(&mut self, descriptor: &str, simple: &mut Simple) -> Result<(), String> {
        self.at += 1;
        let append = self.take(">");
        let duplicates = self.take("&");
        self.blanks(false);
        let file = self.word()?;
        if descriptor == "1" && !duplicates {
            simple.output = Some(Redirection { file, append });
        } else if self.has_streams && descriptor == "1" {
            simple.prints_to_errors = file == [Part::Text("2".to_owned())];
        } else if self.has_streams {
            simple.errors = if duplicates { Errors::Output } else { Errors::Dropped };
        }
        Ok(())
    }

    fn word(&mut self) -> Result<Word, String> {
        let mut parts: Word = Vec::new();
        while let Some(letter) = self.peek() {
            if letter.is_whitespace() || is_operator(letter) {
                break;
            }
            self.at += 1;
            match letter {
                '\'' => {
                    let start = self.at;
                    while self.peek().is_some_and(|letter| letter != '\'') {
                        self.at += 1;
                    }
                    add(&mut parts, &self.letters[start..self.at].iter().collect::<String>());
                    self.close('\'')?;
                }
                '"' => {
                    add(&mut parts, "");
                    while self.peek().is_some_and(|letter| letter != '"') {
                        self.quoted(&mut parts)?;
                    }
                    self.close('"')?;
                }
                '\\' if self.take("\n") => {}
                '\\' => {
                    add(&mut parts, &self.peek().map(String::from).unwrap_or_default());
                    self.at = self.letters.len().min(self.at + 1);
                }
                '$' => self.dollar(&mut parts, false)?,
                '`' => return Err(BACKQUOTE.to_owned()),
                other => add(&mut parts, &other.to_string()),
            }
        }
        Ok(parts)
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
            ('`', _) => return Err(BACKQUOTE.to_owned()),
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
            parts.push(Part::Output { script, quoted });
        } else if self.take("{") {
            let name = self.parameter_name();
            let default = if self.take(":-") || self.take("-") {
                let mut word: Word = Vec::new();
                while self.peek().is_some_and(|letter| letter != '}') {
                    self.nested(|reader| reader.quoted(&mut word))?;
                }
                Some(word)
            } else {
                None
            };
            if name.is_empty() || !self.take("}") {
                return Err("this form of ${...} is not simulated".to_owned());
            }
            parts.push(Part::Parameter { name, default, quoted });
        } else {
            match self.parameter_name() {
                name if name.is_empty() => add(parts, "$"),
                name => parts.push(Part::Parameter { name, default: None, quoted }),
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

/// Splits `name=value`.
fn assignment(word: &Word) -> Option<(String, Word)> {
    let Some(Part::Text(first)) = word.first() else { return None };
    let (name, value) = first.split_once('=')?;
    let mut parts = vec![Part::Text(value.to_owned())];
    parts.extend(word[1..].iter().cloned());
    is_name(name).then(|| (name.to_owned(), parts))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_line_is_split_at_blanks_outside_quotes() {
        let line = r#"docker run -d --health-cmd 'exit 2' base sh -c "trap 'exit 0' TERM; kill \$!""#;
        let expected =
            ["docker", "run", "-d", "--health-cmd", "exit 2", "base", "sh", "-c", "trap 'exit 0' TERM; kill $!"];
        assert_eq!(words(line).unwrap(), expected);
        assert_eq!(words("a ''").unwrap(), ["a", ""]);
        assert!(words("docker ps | wc -l").unwrap_err().contains("needs quotes"));
        assert!(words("docker ps $HOME").unwrap_err().contains("no shell"));
        assert!(words("docker 'ps").unwrap_err().contains("not closed"));
    }

    #[test]
    fn what_is_not_simulated_is_named() {
        for (script, part) in [
            ("cat x | sort", "pipelines"),
            ("case $x in a) ;; esac", "case"),
            ("f() { :; }", "functions"),
            ("while :; do x", "done"),
            ("echo $(date", "not closed"),
            ("fi", "fi"),
        ] {
            let error = parse(script).unwrap_err();
            assert!(error.contains(part), "{script}: {error}");
        }
    }
}
