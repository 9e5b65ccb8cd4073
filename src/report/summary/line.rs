//! A line of the summary, and its colours.

use clustersim_base::Time;

pub(crate) const GREEN: &str = "32";
pub(crate) const RED: &str = "31";
pub(crate) const YELLOW: &str = "33";
pub(crate) const BOLD: &str = "1";
pub(crate) const FAINT: &str = "2";

pub(crate) struct Paint(pub bool);

impl Paint {
    pub(crate) fn lines(&self, code: &str, text: &str) -> String {
        text.lines().map(|line| format!("{}\n", self.with(code, line))).collect()
    }

    pub(crate) fn with(&self, code: &str, text: &str) -> String {
        if self.0 { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_string() }
    }
}

/// A line about an event, or about the whole run if it has no time.
pub(crate) struct Line {
    pub at: Option<Time>,
    pub text: String,
    pub grave: bool,
}

impl Line {
    /// A problem that the whole run had, or that it still had at its end.
    pub fn about_the_end(text: String) -> Line {
        Line { at: None, text, grave: true }
    }
}
