//! The results of `sim regress` in Markdown, for a pull request or the summary of a CI job.

use clustersim_whatif::output::markdown::escaped;

use super::{Case, Check, text};
use crate::differences;
use crate::layout::indented;

/// Unchanged scenarios without doubts are only counted. `bless` is the command that records new
/// baselines.
pub fn report(cases: &[Case], checks: &[Check], bless: &str) -> String {
    let mut page = format!("## sim regress: {}\n\n", text::totals(checks));
    for (case, check) in cases.iter().zip(checks) {
        if check.held() && text::details(check, false).is_empty() && case.doubts().is_empty() {
            continue;
        }
        page +=
            &format!("### {} {}: {}\n\n", text::mark(check), escaped(&case.name), escaped(&text::result(case, check)));
        for line in text::doubts(case).lines() {
            page += &format!("{}\n\n", escaped(line));
        }
        let Some(changes) = check.changes() else { continue };
        page.extend(changes.table.as_ref().map(|table| table.markdown()));
        for line in text::introduction(changes).lines().filter(|line| !line.is_empty()) {
            page += &format!("{}\n\n", escaped(line));
        }
        page += &differences::text::markdown(&text::notable(changes), ["was", "is"]);
        page +=
            &verbatim(&if changes.differences.is_some() { text::hints(changes) } else { text::of_one_seed(changes) });
    }
    if text::needs_blessing(checks) {
        page += &format!("To accept these results as baselines:\n\n{}", verbatim(bless));
    }
    page
}

/// An indented code block, which no text can end early.
fn verbatim(text: &str) -> String {
    indented(&clustersim_base::text::printable_lines(text), 4) + "\n"
}
