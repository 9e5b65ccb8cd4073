//! Reads the command line and the variables of an autoscaler's container.

use clustersim_objects::print::look::Look;

use super::clues::ProgramClue;

impl ProgramClue {
    /// The long flags without their dashes, each with its value. A flag without one has `true`.
    pub fn flags(&self) -> Vec<(String, String)> {
        let words = ["command", "args"].into_iter().flat_map(|field| self.container.list(field));
        // The value of a variable is not cut into words, because no part of it may pass for a flag.
        let words = words.filter_map(|word| word.as_str()).flat_map(str::split_whitespace);
        let words: Vec<String> = words.map(|word| self.expanded(word)).collect();
        let mut words = words.iter().map(String::as_str).filter(|word| *word != "\\").peekable();
        let is_flag =
            |word: &str| word.starts_with('-') && word.trim_start_matches('-').starts_with(char::is_lowercase);
        let mut flags = Vec::new();
        while let Some(word) = words.find(|word| word.starts_with("--") && is_flag(word)) {
            let (name, value) =
                word.split_once('=').unwrap_or_else(|| (word, words.next_if(|next| !is_flag(next)).unwrap_or("true")));
            flags.push((name.trim_start_matches('-').to_owned(), value.trim_matches(['"', '\'']).to_owned()));
        }
        flags
    }

    /// Replaces each `$(NAME)` whose value the container has.
    fn expanded(&self, word: &str) -> String {
        let mut parts = word.split("$(");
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

/// No flag that is read has a longer value. The limit bounds the size of an expanded word.
const LONGEST_VALUE: usize = 256;
