//! Reads the command line and the variables of an autoscaler's container.

use clustersim_objects::print::look::Look;

use super::clues::Program;

impl Program {
    /// The flags without their dashes, each with its value. A flag without one has `true`.
    pub fn flags(&self) -> Vec<(String, String)> {
        let words = ["command", "args"].into_iter().flat_map(|field| self.container.list(field));
        let line = self.expanded(words.filter_map(|word| word.as_str()).collect::<Vec<_>>().join(" "));
        let mut words = line.split_whitespace().filter(|word| *word != "\\").peekable();
        let is_flag =
            |word: &str| word.starts_with('-') && word.trim_start_matches('-').starts_with(char::is_lowercase);
        let mut flags = Vec::new();
        while let Some(word) = words.find(|word| is_flag(word)) {
            let (name, value) =
                word.split_once('=').unwrap_or_else(|| (word, words.next_if(|next| !is_flag(next)).unwrap_or("true")));
            flags.push((name.trim_start_matches('-').to_owned(), value.trim_matches(['"', '\'']).to_owned()));
        }
        flags
    }

    /// Replaces each `$(NAME)` whose value the container has.
    fn expanded(&self, line: String) -> String {
        let mut parts = line.split("$(");
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let known = part.split_once(')').and_then(|(name, rest)| Some([self.variable(name)??, rest]));
            expanded.extend(known.filter(|[value, _]| value.len() <= LONGEST_VALUE).unwrap_or(["$(", part]));
        }
        expanded
    }

    /// `Some(None)` if the value comes from another object.
    pub fn variable(&self, name: &str) -> Option<Option<&str>> {
        let variable = self.container.list("env").iter().rfind(|variable| variable["name"] == name)?;
        Some((!variable.has("valueFrom")).then(|| variable.text("value")))
    }
}

/// No flag that is read has a longer value. The limit bounds the size of an expanded line.
const LONGEST_VALUE: usize = 256;
