//! Reads the language of the shell (POSIX "Shell Command Language"), and `[[ ... ]]`. Any other
//! extension of bash is an error that names it.

mod conditions;
mod words;

use std::rc::Rc;

use clustersim_objects::images::ShellKind;

pub use self::conditions::{Condition, Relation, Test};

/// A command with its parts.
#[derive(Clone, Debug, PartialEq)]
pub enum Node {
    Simple(Simple),
    Condition(Condition),
    Sequence(Vec<Node>),
    And(Box<Node>, Box<Node>),
    Or(Box<Node>, Box<Node>),
    Not(Box<Node>),
    Background(Box<Node>),
    If { condition: Box<Node>, then: Box<Node>, otherwise: Option<Box<Node>> },
    Loop { condition: Box<Node>, until: bool, body: Box<Node> },
    For { variable: String, words: Vec<Word>, body: Box<Node> },
    Subshell(Box<Node>),
    Pipe(Box<Node>, Box<Node>),
    Case { word: Word, branches: Vec<(Vec<Word>, Node)> },
    Function { name: String, body: Box<Node> },
    Redirected(Box<Node>, Vec<Redirection>),
}

/// Assignments, and a command with its arguments.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Simple {
    pub assignments: Vec<(String, Word)>,
    pub words: Vec<Word>,
    pub redirections: Vec<Redirection>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Redirection {
    pub descriptor: u32,
    pub access: Access,
    pub word: Word,
}

/// What the word of a redirection means.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Access {
    Read,
    Write,
    Append,
    /// `>&`: the word is another descriptor.
    Duplicate,
    /// `<<`: the word is the input.
    Document,
}

/// A word before its expansion.
pub type Word = Vec<Part>;

#[derive(Clone, Debug, PartialEq)]
pub enum Part {
    Text(String),
    /// `*`, `?` or `[` without quotes, or any such character of a regular expression.
    Wildcard(char),
    /// `$name`, or `${name}` with an operator. Unquoted values are split into fields.
    Parameter {
        name: String,
        change: Option<(Operator, Word)>,
        quoted: bool,
    },
    /// `$(...)`, with its place in the script.
    Output {
        script: Rc<Node>,
        place: usize,
        quoted: bool,
    },
    /// `$((...))`.
    Sum(Word),
}

/// An operator of `${...}`. With `or_empty`, an empty value counts as none.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operator {
    Default { or_empty: bool },
    Assign { or_empty: bool },
    Alternative { or_empty: bool },
    Required { or_empty: bool },
    WithoutPrefix { longest: bool },
    WithoutSuffix { longest: bool },
    Length,
}

/// Reads a script. The error says what the interpreter doesn't know.
pub fn parse(text: &str) -> Result<Node, String> {
    parse_as(ShellKind::Unknown, text)
}

/// Reads a script as this shell does. For dash, `[[` is the name of a program.
pub fn parse_as(shell: ShellKind, text: &str) -> Result<Node, String> {
    if text.len() > LONGEST_SCRIPT {
        return Err("the script is too long to simulate".to_owned());
    }
    Reader { shell, ..Reader::new(text) }.script()
}

/// Whether a script ends within a command, so that a shell would read another line.
pub fn is_unfinished(text: &str) -> bool {
    let mut reader = Reader::new(text);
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
    let mut reader = Reader::new(line);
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
            if let Part::Wildcard(letter) = part {
                text.push(letter);
                continue;
            }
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
/// In bytes. A ConfigMap holds no more.
const LONGEST_SCRIPT: usize = 1 << 20;

struct Reader {
    letters: Vec<char>,
    at: usize,
    depth: u32,
    links: u32,
    shell: ShellKind,
}

const RESERVED: [&str; 11] = ["then", "else", "elif", "fi", "do", "done", "in", "esac", "function", "{", "}"];

fn is_operator(letter: char) -> bool {
    matches!(letter, ';' | '&' | '|' | '(' | ')' | '<' | '>')
}

pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

impl Reader {
    fn new(text: &str) -> Reader {
        Reader { letters: text.chars().collect(), at: 0, depth: 0, links: 0, shell: ShellKind::Unknown }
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
            if self.peek().is_none_or(|letter| letter == ')') || ends.contains(&keyword.as_str()) || self.starts(";;") {
                break;
            }
            let node = self.and_or()?;
            self.blanks(false);
            if self.peek() == Some('&') {
                self.at += 1;
                nodes.push(Node::Background(Box::new(node)));
            } else {
                nodes.push(node);
                if !self.starts(";;")
                    && !ends.contains(&self.keyword().as_str())
                    && !self.take(";")
                    && !self.take("\n")
                    && self.peek().is_some_and(|letter| letter != ')')
                {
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
        Ok(left)
    }

    /// Counts a level of nesting around `read`.
    fn nested<T>(&mut self, read: impl FnOnce(&mut Reader) -> Result<T, String>) -> Result<T, String> {
        self.depth += 1;
        let result = if self.depth > DEEPEST { Err("nested too deeply".to_owned()) } else { read(self) };
        self.depth -= 1;
        result
    }

    fn command(&mut self) -> Result<Node, String> {
        let mut node = self.nested(Reader::redirected)?;
        self.blanks(false);
        while self.links < MOST_LINKS && !self.starts("||") && self.take("|") {
            self.links += 1;
            self.blanks(true);
            node = Node::Pipe(Box::new(node), Box::new(self.nested(Reader::redirected)?));
            self.blanks(false);
        }
        Ok(node)
    }

    /// A command with the redirections behind it.
    fn redirected(&mut self) -> Result<Node, String> {
        let node = self.any_command()?;
        let mut redirections = Vec::new();
        while self.redirection(&mut redirections)? {}
        Ok(if redirections.is_empty() { node } else { Node::Redirected(Box::new(node), redirections) })
    }

    fn any_command(&mut self) -> Result<Node, String> {
        self.blanks(false);
        if self.starts("((") {
            return Err("((...)) is not simulated".to_owned());
        }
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
            "[[" if self.shell != ShellKind::Dash => {
                self.at += length;
                Ok(Node::Condition(self.after_brackets()?))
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
            "case" => {
                self.at += length;
                self.after_case()
            }
            name if is_name(name) && (self.take(&format!("{name}()")) || self.take(&format!("{name} ()"))) => {
                self.blanks(true);
                Ok(Node::Function { name: name.to_owned(), body: Box::new(self.nested(Reader::redirected)?) })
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
                Some(_) => words.push(self.required_word()?),
            }
        }
        self.at = self.letters.len().min(self.at + 1);
        Ok(Node::For { variable, words, body: Box::new(self.body()?) })
    }

    fn after_case(&mut self) -> Result<Node, String> {
        let word = self.required_word()?;
        self.expect("in")?;
        let mut branches = Vec::new();
        while self.expect("esac").is_err() {
            self.take("(");
            let mut patterns = Vec::new();
            while patterns.is_empty() || self.take("|") {
                patterns.push(self.required_word()?);
                self.blanks(false);
            }
            if !self.take(")") {
                return Err("expected \")\" after a pattern of case".to_owned());
            }
            branches.push((patterns, self.list(&["esac"])?));
            self.take(";;");
        }
        Ok(Node::Case { word, branches })
    }

    fn required_word(&mut self) -> Result<Word, String> {
        self.blanks(false);
        Some(self.word()?)
            .filter(|word| !word.is_empty())
            .ok_or_else(|| "expected a word in a shell command".to_owned())
    }

    fn simple(&mut self) -> Result<Node, String> {
        let mut simple = Simple::default();
        loop {
            while self.redirection(&mut simple.redirections)? {}
            if matches!(self.peek(), None | Some('\n' | ';' | ')' | '|' | '&')) {
                break;
            }
            let word = self.required_word()?;
            match assignment(&word).filter(|_| simple.words.is_empty()) {
                Some(assignment) => simple.assignments.push(assignment),
                None => simple.words.push(word),
            }
        }
        if simple == Simple::default() {
            return Err("expected a shell command".to_owned());
        }
        Ok(Node::Simple(simple))
    }

    /// Reads a redirection, and returns whether there was one.
    fn redirection(&mut self, all: &mut Vec<Redirection>) -> Result<bool, String> {
        const SIGNS: [(&str, u32, Access); 5] = [
            ("<<", 0, Access::Document),
            ("<", 0, Access::Read),
            (">>", 1, Access::Append),
            (">&", 1, Access::Duplicate),
            (">", 1, Access::Write),
        ];
        self.blanks(false);
        let start = self.at;
        let is_of_both = self.starts("&>");
        let number = self.peek().and_then(|digit| digit.to_digit(10));
        self.at += usize::from(is_of_both || number.is_some());
        let Some((_, usual, access)) = SIGNS.into_iter().find(|(sign, ..)| self.take(sign)) else {
            self.at = start;
            return Ok(false);
        };
        if number > Some(2) {
            return Err("descriptors above 2 are not simulated".to_owned());
        }
        let word = if access == Access::Document { self.document()? } else { self.required_word()? };
        all.push(Redirection { descriptor: number.unwrap_or(usual), access, word });
        if is_of_both {
            all.push(Redirection { descriptor: 2, access: Access::Duplicate, word: vec![Part::Text("1".to_owned())] });
        }
        Ok(true)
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
            ("[[ -v a ]]", "[["),
            ("exec 3>a", "descriptors"),
            ("echo ${a/b/c}", "${...}"),
            ("while :; do x", "done"),
            ("echo $(date", "not closed"),
            ("fi", "fi"),
        ] {
            let error = parse(script).unwrap_err();
            assert!(error.contains(part), "{script}: {error}");
        }
    }
}
