//! The lines of a Dockerfile: parser directives, comments, continued lines and heredocs.
//!
//! The rules are those of BuildKit's `frontend/dockerfile/parser/parser.go`.

use super::words::{Lexer, Quotes, Variable};
use super::{Fault, SPACES};

const MAX_HEREDOCS: usize = 100;

/// An instruction with its continued lines joined, before its arguments are read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    /// The number of the first line, from 1.
    pub number: u32,
    pub text: String,
    pub heredocs: Vec<Heredoc>,
}

/// An inline document: `RUN <<EOF`, `COPY <<file.txt /etc/`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Heredoc {
    /// The word that ends the document. For `COPY` and `ADD` it is also the name of the file.
    pub name: String,
    pub text: String,
    /// Whether variables in the text are expanded: not if the name is quoted.
    pub expand: bool,
    /// `<<-`: tabs at the beginnings of lines are removed.
    pub strip_tabs: bool,
}

impl Heredoc {
    /// The text as the instruction uses it.
    pub fn content(&self) -> String {
        if !self.strip_tabs {
            return self.text.clone();
        }
        self.text.split_inclusive('\n').map(|line| line.trim_start_matches('\t')).collect()
    }
}

/// All instructions of a file, and the character that escapes.
pub struct Lines {
    pub escape: char,
    pub lines: Vec<Line>,
}

/// Joins continued lines, removes comments, and collects heredocs. Engine 20.10 does not know
/// heredocs, and reads their lines as instructions.
pub fn read(text: &str, with_heredocs: bool) -> Result<Lines, Fault> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut directives = Directives { escape: '\\', seen: Vec::new(), done: false };
    let mut rest = text.split_inclusive('\n').zip(1u32..);
    let mut lines = Vec::new();
    while let Some((raw, number)) = rest.next() {
        let first = without_end(raw).trim_start();
        directives.read(first, number)?;
        if first.is_empty() || first.starts_with('#') {
            continue;
        }
        let (part, mut continued) = continuation(first, directives.escape);
        let mut joined = part.to_owned();
        while continued {
            let Some((raw, _)) = rest.next() else { break };
            let next = without_end(raw);
            // Comments and empty lines between continued lines are skipped.
            if next.trim_start().starts_with('#') || next.trim().is_empty() {
                continue;
            }
            let (part, more) = continuation(next, directives.escape);
            joined.push_str(part);
            continued = more;
        }
        let mut heredocs = if with_heredocs { heredocs_of(&joined, directives.escape) } else { Vec::new() };
        if heredocs.len() > MAX_HEREDOCS {
            return Err(Fault::new(
                number,
                format!("too many heredocs in one instruction; the limit is {MAX_HEREDOCS}"),
            ));
        }
        for heredoc in &mut heredocs {
            loop {
                let Some((raw, _)) = rest.next() else { return Err(Fault::new(number, "unterminated heredoc")) };
                let line = without_end(raw);
                let line = if heredoc.strip_tabs { line.trim_start_matches('\t') } else { line };
                if line == heredoc.name {
                    break;
                }
                heredoc.text.push_str(raw);
            }
        }
        if !joined.trim().is_empty() {
            lines.push(Line { number, text: joined, heredocs });
        }
    }
    Ok(Lines { escape: directives.escape, lines })
}

fn without_end(line: &str) -> &str {
    let line = line.strip_suffix('\n').unwrap_or(line);
    line.strip_suffix('\r').unwrap_or(line)
}

/// The line without the escape character at its end, and whether there was one. Two of them in a
/// row are an ordinary character.
fn continuation(line: &str, escape: char) -> (&str, bool) {
    match line.trim_end_matches([' ', '\t']).strip_suffix(escape) {
        Some(part) if !part.ends_with(escape) => (part, true),
        _ => (line, false),
    }
}

/// The comments `# escape=...`, `# syntax=...` and `# check=...` at the top of the file.
struct Directives {
    escape: char,
    seen: Vec<String>,
    done: bool,
}

impl Directives {
    fn read(&mut self, line: &str, number: u32) -> Result<(), Fault> {
        if self.done {
            return Ok(());
        }
        let pair = line.strip_prefix('#').and_then(|rest| rest.split_once('='));
        let (name, value) = pair.map_or(("", ""), |(name, value)| (name.trim(), value.trim()));
        let name = name.to_ascii_lowercase();
        if value.is_empty() || !["escape", "syntax", "check"].contains(&name.as_str()) {
            self.done = true;
            return Ok(());
        }
        if self.seen.contains(&name) {
            return Err(Fault::new(number, format!("only one {name} parser directive can be used")));
        }
        if name == "escape" {
            self.escape = match value {
                "\\" => '\\',
                "`" => '`',
                other => {
                    let message = format!("invalid escape token '{other}' does not match ` or \\");
                    return Err(Fault::new(number, message));
                }
            };
        }
        self.seen.push(name);
        Ok(())
    }
}

/// The heredocs that a line announces, still without their texts. Only `RUN`, `COPY` and `ADD` can
/// have some, also below `ONBUILD`, and not in the JSON form.
fn heredocs_of(line: &str, escape: char) -> Vec<Heredoc> {
    if !line.contains("<<") {
        return Vec::new();
    }
    let mut words = line.split(SPACES).filter(|word| !word.is_empty()).map(str::to_ascii_uppercase);
    let mut instruction = words.next().unwrap_or_default();
    if instruction == "ONBUILD" {
        instruction = words.next().unwrap_or_default();
    }
    let arguments = line.split(SPACES).filter(|word| !word.is_empty()).skip(1).find(|word| !word.starts_with("--"));
    let is_json = arguments.is_some_and(|word| word.starts_with('['));
    if !["RUN", "COPY", "ADD"].contains(&instruction.as_str()) || is_json {
        return Vec::new();
    }
    let lexer = Lexer { escape, quotes: Quotes::Keep };
    let words = lexer.words(line, &|_| Variable::Unknown).unwrap_or_default();
    words.iter().filter_map(|word| heredoc(word)).collect()
}

/// Reads `<<NAME`, `<<-NAME`, `3<<"NAME"`. `None` for any other word.
pub fn heredoc(word: &str) -> Option<Heredoc> {
    let rest = word.trim_start_matches(|letter: char| letter.is_ascii_digit()).strip_prefix("<<")?;
    let (strip_tabs, rest) = rest.strip_prefix('-').map_or((false, rest), |rest| (true, rest));
    if rest.is_empty() || rest.contains('<') {
        return None;
    }
    let lexer = Lexer { escape: '\\', quotes: Quotes::Remove };
    let words = lexer.words(rest, &|_| Variable::Unknown).ok()?;
    let [name] = words.as_slice() else { return None };
    Some(Heredoc { name: name.clone(), text: String::new(), expand: name == rest, strip_tabs })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(file: &str) -> Vec<String> {
        read(file, true).expect("the file is valid").lines.into_iter().map(|line| line.text).collect()
    }

    #[test]
    fn continued_lines_are_joined_without_comments_and_empty_lines() {
        assert_eq!(texts("RUN a && \\\n  # why\n\n  b\nRUN c \\\\\n"), ["RUN a &&   b", "RUN c \\\\"]);
        assert_eq!(texts("# escape=`\nRUN a `\n b\n"), ["RUN a  b"]);
        assert_eq!(texts("\u{feff}# a comment\r\nFROM x\r\n"), ["FROM x"]);
    }

    #[test]
    fn heredocs_belong_to_their_line() {
        let lines =
            read("RUN <<EOF\na\n#b\nEOF\nCOPY <<-\"x\" <<y /d/\n\tone\nx\ntwo\ny\nUSER u", true).expect("valid").lines;
        assert_eq!(lines.len(), 3);
        assert_eq!(lines[0].heredocs[0].text, "a\n#b\n");
        let [x, y] = lines[1].heredocs.as_slice() else { panic!("{lines:?}") };
        assert_eq!((x.name.as_str(), x.expand, x.content().as_str()), ("x", false, "one\n"));
        assert_eq!((y.name.as_str(), y.expand, y.text.as_str()), ("y", true, "two\n"));
        assert_eq!(lines[2].number, 10);
        assert!(texts("RUN cat <<< text\nRUN [\"<<EOF\"]\nENV a=<<b").len() == 3);
    }

    #[test]
    fn directives_are_read_only_at_the_top() {
        assert!(read("# escape=x\nFROM a", true).is_err());
        assert!(read("# syntax=a\n# syntax=b\nFROM a", true).is_err());
        assert_eq!(texts("# note\n# escape=x\nFROM a"), ["FROM a"]);
    }
}
