//! The answer as Markdown, for a pull request or the summary of a CI job.

use clustersim_base::text::printable;

use super::text::{advice, cluster_lists, duration, headline, sentence, some, summary};
use crate::answer::Answer;
use crate::judge::Finding;

/// The workloads in the table. The others are folded.
const MOST_WORKLOADS: usize = 10;
/// The entries of a folded list. A comment on GitHub has at most 65,536 characters.
const MOST_FOLDED: usize = 60;
pub(crate) const EARLIER_WARNINGS: &str = "Warnings about the cluster and the old manifests";

/// `command` repeats the question. The report begins and ends with an empty line, so that it can be
/// appended to any file.
pub fn markdown(answer: &Answer, command: &str) -> String {
    let (judged, dips) = answer.judged_and_dips();
    let mut blocks = Vec::from_iter(list("Skipped", &answer.skipped));
    blocks.push(format!("### {}", escaped(&headline(answer))));
    let mut field =
        |name: &str, text: &str| blocks.extend((!text.is_empty()).then(|| format!("**{name}:** {}", escaped(text))));
    field("Change", &answer.changes.join(", then "));
    if let Some(first) = judged.first() {
        field("Cause", &first.cause);
        field("Instead", &advice(first).unwrap_or_default());
    }
    field("Time", &duration(answer));
    field("Harmed", if answer.harmed.is_empty() { "none" } else { "" });
    if let Some(first) = judged.first().filter(|first| !first.patch.is_empty()) {
        // No text can end an indented block.
        blocks.push(Vec::from_iter(first.patch.lines().map(|line| format!("    {}", printable(line)))).join("\n"));
    }
    let (shown, further) = answer.harmed.split_at(answer.harmed.len().min(MOST_WORKLOADS));
    let row = |name: &String| {
        let harm = judged.iter().find(|finding| finding.workloads.contains(name))?;
        Some(format!("\n| {} | {} | {} |", escaped(name), escaped(&summary(answer, harm)), escaped(&harm.cause)))
    };
    if !shown.is_empty() {
        let rows: String = shown.iter().filter_map(row).collect();
        blocks.push(format!("| harmed workload | gravest harm | cause |\n| --- | --- | --- |{rows}"));
    }
    blocks.extend((!further.is_empty()).then(|| format!("And {} more: see the details.", further.len())));
    let words =
        |all: &[Finding], of: fn(&Answer, &Finding) -> String| all.iter().map(|it| of(answer, it)).collect::<Vec<_>>();
    blocks.extend(super::calls::lists(answer, MOST_WORKLOADS).iter().filter_map(|(title, lines)| list(title, lines)));
    blocks.extend(list("All findings", &words(judged, sentence)));
    blocks.extend(list("Warnings", &answer.warnings));
    blocks.extend(cluster_lists(answer, MOST_WORKLOADS).iter().filter_map(|(title, entries)| list(title, entries)));
    blocks.extend(list("Assumed", &answer.assumptions));
    // The command is one line that begins with a word, so it can't end the block.
    blocks.push(format!("```sh\n{}\n```", printable(command)));
    blocks.push("<details><summary>Details</summary>".to_owned());
    blocks.extend(list("Further harmed workloads", further));
    blocks.extend(list("Accepted, but not found", &answer.unmatched));
    blocks.extend(list("Effects", &answer.effects));
    blocks.extend(list("Smaller dips", &words(dips, summary)));
    blocks.extend(list("Unhealthy before the change", &answer.unhealthy_before));
    blocks.extend(list(EARLIER_WARNINGS, &answer.earlier_warnings));
    blocks.extend(list("Files that are not used", &answer.unused_files));
    format!("\n{}\n\n</details>\n\n", blocks.join("\n\n"))
}

/// The report of a question that has no answer, because of these errors.
pub fn errors(errors: &[String], command: &str) -> String {
    format!(
        "\n### NO VERDICT\n\n{}\n\n```sh\n{}\n```\n\n",
        list("Errors", errors).unwrap_or_default(),
        printable(command)
    )
}

pub(crate) fn list(title: &str, entries: &[String]) -> Option<String> {
    let items: Vec<String> = some(entries, MOST_FOLDED).iter().map(|entry| format!("- {}", escaped(entry))).collect();
    (!items.is_empty()).then(|| format!("**{title}:**\n\n{}", items.join("\n")))
}

/// One line of text in which nothing is markup, a mention, a reference or a link. GitHub finds the
/// last three after it has read the escapes, so only a code span prevents them.
pub fn escaped(text: &str) -> String {
    let is_in_name = |letter: char| letter.is_alphanumeric() || "@#/._:-+=%".contains(letter);
    let mut escaped = String::new();
    for part in printable(text).split_inclusive(|letter| !is_in_name(letter)) {
        let name = part.trim_end_matches(|letter| !is_in_name(letter) || ".:".contains(letter));
        let lower = name.to_lowercase();
        let is_issue = lower.split("gh-").skip(1).any(|rest| rest.starts_with(char::is_numeric));
        let is_active = is_issue || ["@", "#", "://", "www."].iter().any(|it| lower.contains(it));
        if is_active {
            escaped.extend(["`", name, "`"]);
        }
        for letter in part[if is_active { name.len() } else { 0 }..].chars() {
            match letter {
                '<' => escaped.push_str("&lt;"),
                '>' => escaped.push_str("&gt;"),
                '&' => escaped.push_str("&amp;"),
                '`' => escaped.push_str("&#96;"),
                '\\' | '*' | '_' | '[' | ']' | '|' | '~' | '$' => escaped.extend(['\\', letter]),
                _ => escaped.push(letter),
            }
        }
    }
    escaped
}
