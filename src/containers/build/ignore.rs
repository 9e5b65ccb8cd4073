//! `.dockerignore`: which files are not sent to the builder. The rules are those of
//! moby/patternmatcher, and of `ignorefile.ReadAll` for the file itself.

use super::glob::Pattern;

/// The patterns of a `.dockerignore` file, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Ignore {
    rules: Vec<Rule>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Rule {
    /// `!PATTERN`: the file is sent after all.
    keeps: bool,
    pattern: Pattern,
    text: String,
}

impl Ignore {
    /// Reads the file. The error has a line number.
    pub fn parse(text: &str) -> Result<Ignore, (u32, String)> {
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
            rules.push(Rule { keeps, pattern, text: line.to_owned() });
        }
        Ok(Ignore { rules })
    }

    /// The rule that leaves this path out. `None`: it is sent. The last rule that matches the path
    /// or a folder above it decides.
    pub fn rule_for(&self, path: &str) -> Option<&str> {
        let mut decided = None;
        for rule in &self.rules {
            // A rule that would change nothing need not match.
            if rule.keeps != decided.is_some() {
                continue;
            }
            let mut parts = path.match_indices('/').map(|(at, _)| &path[..at]).chain([path]);
            if parts.any(|part| rule.pattern.matches(part)) {
                decided = (!rule.keeps).then_some(rule.text.as_str());
            }
        }
        decided
    }

    /// Whether a file can be sent although a folder above it is left out.
    pub fn has_exceptions(&self) -> bool {
        self.rules.iter().any(|rule| rule.keeps)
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
    fn folders_take_their_files_with_them() {
        assert!(Ignore::parse("../a").expect("the file is valid").rule_for("a").is_none());
        let ignore = Ignore::parse("/node_modules/\n**/*.log\n!keep/x.log\n./a/../b").expect("the file is valid");
        let sent = |path: &str| ignore.rule_for(path).is_none();
        let paths = ["node_modules/x/y", "d/a.log", "keep/x.log", "b/c", "a"];
        assert_eq!(paths.map(sent), [false, false, true, false, true]);
        assert_eq!(Ignore::parse("a\n!"), Err((2, "illegal exclusion pattern: \"!\"".to_owned())));
    }
}
