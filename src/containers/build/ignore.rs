//! `.dockerignore`: which files are not sent to the builder. The rules are those of
//! moby/patternmatcher, and of `ignorefile.ReadAll` for the file itself. Which folders
//! are entered follows moby's `pkg/archive` for the classic builder, and tonistiigi/fsutil for
//! BuildKit.

use super::dockerfile::Dialect;
use super::glob::Pattern;
use super::limits::{MAX_LINES, check_text};
use super::{Builder, Release};

/// The patterns of a `.dockerignore` file, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Ignore {
    rules: Vec<Rule>,
    dialect: Dialect,
}

/// The decision about a path, with what the decisions about the paths below it need.
#[derive(Clone, Default, Debug)]
pub struct Verdict {
    /// The rule that leaves the path out.
    rule: Option<usize>,
    /// Whether nothing below the path is sent.
    is_closed: bool,
    /// The rules that matched the path or a folder above it, in ascending order.
    matched: Vec<usize>,
}

impl Verdict {
    pub fn is_sent(&self) -> bool {
        self.rule.is_none()
    }

    /// Whether the client looks for files below this folder.
    pub fn is_entered(&self) -> bool {
        !self.is_closed
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Rule {
    /// `!PATTERN`: the file is sent after all.
    keeps: bool,
    pattern: Pattern,
    /// The pattern without `!`, `.` and needless slashes.
    cleaned: String,
    text: String,
}

impl Ignore {
    /// Reads the file. The error has a line number.
    pub fn parse(text: &str) -> Result<Ignore, (u32, String)> {
        check_text(text.len()).map_err(|message| (1, message))?;
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let lines = text.lines().zip(1u32..).filter(|(line, _)| !line.starts_with('#'));
        Ignore::rules(lines.map(|(line, number)| (line.to_owned(), number)))
    }

    /// The patterns of `COPY --exclude`.
    pub fn of_patterns(patterns: &[String]) -> Result<Ignore, String> {
        Ignore::rules(patterns.iter().map(|pattern| (pattern.clone(), 0))).map_err(|(_, message)| message)
    }

    fn rules(lines: impl Iterator<Item = (String, u32)>) -> Result<Ignore, (u32, String)> {
        let mut rules = Vec::new();
        for (line, number) in lines {
            let line = line.trim();
            let (keeps, pattern) = line.strip_prefix('!').map_or((false, line), |pattern| (true, pattern.trim()));
            if line.is_empty() {
                continue;
            }
            if pattern.is_empty() {
                return Err((number, "illegal exclusion pattern: \"!\"".to_owned()));
            }
            let cleaned = clean(pattern);
            let pattern = Pattern::ignore(&cleaned).map_err(|message| (number, message))?;
            if rules.len() == MAX_LINES {
                return Err((number, format!("too many patterns; the limit is {MAX_LINES}")));
            }
            rules.push(Rule { keeps, pattern: pattern.with_open_beginning(&cleaned), cleaned, text: line.to_owned() });
        }
        Ok(Ignore { rules, dialect: Dialect::default() })
    }

    /// The same patterns as the client of another builder or release applies them.
    pub fn of(mut self, dialect: Dialect) -> Ignore {
        if dialect.1 == Release::Docker20 {
            for rule in &mut self.rules {
                rule.pattern = Pattern::ignore(&rule.cleaned).expect("the pattern was read before");
            }
        }
        Ignore { dialect, ..self }
    }

    pub fn dialect(&self) -> Dialect {
        self.dialect
    }

    /// The rule that leaves this path out. `None`: it is sent.
    pub fn rule_for(&self, path: &str) -> Option<&str> {
        if self.rules.is_empty() {
            return None;
        }
        let parts = path.match_indices('/').map(|(at, _)| &path[..at]).chain([path]);
        let verdict = parts.fold(Verdict::default(), |above, part| self.decide(&above, part));
        verdict.rule.map(|rule| self.rules[rule].text.as_str())
    }

    /// Decides about a path, given the verdict of its folder. The last rule that matches the path
    /// or a folder above it decides.
    pub fn decide(&self, above: &Verdict, path: &str) -> Verdict {
        if above.is_closed {
            return above.clone();
        }
        let mut verdict = Verdict::default();
        let mut inherited = above.matched.iter().peekable();
        for (index, rule) in self.rules.iter().enumerate() {
            let is_inherited = inherited.next_if_eq(&&index).is_some();
            let would_change = rule.keeps == verdict.rule.is_some();
            let matches = match self.dialect.1 {
                // A rule that would change nothing is not tried, and so is not inherited either.
                Release::Current => is_inherited || (would_change && rule.pattern.matches(path)),
                Release::Docker20 => would_change && rule.matches_at_its_depth(path),
            };
            if matches {
                verdict.matched.push(index);
                verdict.rule = (!rule.keeps).then_some(index);
            }
        }
        verdict.is_closed = verdict.rule.is_some() && !self.has_exception_below(path);
        verdict
    }

    /// Whether the client enters a folder that is left out. Only today's BuildKit does so for an
    /// exception with wildcards; the others need one that begins with the folder's name.
    fn has_exception_below(&self, folder: &str) -> bool {
        let follows_wildcards = self.dialect == (Builder::BuildKit, Release::Current);
        self.rules.iter().filter(|rule| rule.keeps).any(|rule| {
            let names_it =
                rule.cleaned.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
            names_it || (follows_wildcards && rule.cleaned.contains(['*', '?', '[', '\\']))
        })
    }
}

impl Rule {
    /// Docker 20.10 tries the path, and the one folder above it that has as many names as the rule.
    fn matches_at_its_depth(&self, path: &str) -> bool {
        let folder = path.match_indices('/').nth(self.cleaned.matches('/').count());
        self.pattern.matches(path) || folder.is_some_and(|(end, _)| self.pattern.matches(&path[..end]))
    }
}

/// The path without `.`, `..` and needless slashes. A slash at the beginning has no meaning. A path
/// that leaves the context keeps its `..`, so that it matches nothing.
fn clean(pattern: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in pattern.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            ".." if pattern.starts_with('/') => {}
            part => parts.push(part),
        }
    }
    if parts.is_empty() { ".".to_owned() } else { parts.join("/") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_matching_rule_decides() {
        let ignore = Ignore::parse("# note\n!a.md\n*.md\n*\n!b.*\nb.bin\n\n").expect("the file is valid");
        let sent = |path: &str| ignore.rule_for(path).is_none();
        assert_eq!(["a.md", "b.md", "b.bin", "z"].map(sent), [false, true, false, false]);
        assert_eq!(ignore.rule_for("z"), Some("*"));
    }

    #[test]
    fn each_client_enters_other_folders() {
        let dialects = [Builder::BuildKit, Builder::Classic]
            .map(|builder| [(builder, Release::Current), (builder, Release::Docker20)]);
        let sent = |text: &str, path: &str| -> Vec<bool> {
            let of = |dialect: &Dialect| Ignore::parse(text).expect("valid").of(*dialect).rule_for(path).is_none();
            dialects.iter().flatten().map(of).collect()
        };
        assert_eq!(sent("d\n!d/keep", "d/keep/a"), [true; 4]);
        assert_eq!(sent("d\n!d/keep", "d/other"), [false; 4]);
        assert_eq!(sent("*\n!**/*.go", "d/a.go"), [true, false, false, false]);
        assert_eq!(sent("**.log", "d/a.log"), [false, true, false, true]);
        assert_eq!(sent("**/out", "a/b/out/c"), [false; 4]);
    }

    #[test]
    fn folders_take_their_files_with_them() {
        assert!(Ignore::parse("../a").expect("the file is valid").rule_for("a").is_none());
        let ignore = Ignore::parse("/node_modules/\n**/*.log\n!keep/x.log\n./a/../b").expect("the file is valid");
        let sent = |path: &str| ignore.rule_for(path).is_none();
        let paths = ["node_modules/x/y", "d/a.log", "keep/x.log", "b/c", "a"];
        assert_eq!(paths.map(sent), [false, false, true, false, true]);
        assert_eq!(Ignore::parse("a\n!"), Err((2, "illegal exclusion pattern: \"!\"".to_owned())));
    }
}
