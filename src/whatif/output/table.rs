//! The weak points as a table, for a terminal and in Markdown.

use clustersim_base::SortedSet;
use clustersim_base::text::{printable, quoted};
use clustersim_base::words::{count, some_of};

use super::markdown::{EARLIER_WARNINGS, escaped, list};
use super::text::{some, summary_among, word};
use crate::answer::Verdict;
use crate::each::{By, Each, Ranking, WeakPoint};

/// The columns of a line. Longer text goes on in the next line.
pub(super) const WIDTH: usize = 120;
/// The widest column of names. The middle of a longer name is left out.
const NAME_WIDTH: usize = 34;
/// The rows, and the names in a list, that are shown without `--verbose`.
const FEW_ROWS: usize = 10;
const FEW_NAMES: usize = 5;
/// The rows in Markdown. A comment on GitHub has at most 65,536 characters.
const MOST_ROWS: usize = 30;

impl Ranking {
    /// `5 nodes`
    fn all(&self) -> String {
        count(self.questions.len(), self.each.noun())
    }

    /// The verb, and its gerund.
    fn verb(&self) -> (&'static str, &'static str) {
        match self.by {
            By::Drain => ("drain", "draining"),
            By::Loss => ("lose", "losing"),
            By::Restart => ("restart", "restarting"),
        }
    }

    /// `BLOCKED (5 seeds): draining each of 5 nodes shows 3 weak points`
    pub(crate) fn headline(&self) -> String {
        let (doing, seeds) = (self.verb().1, count(self.seeds.len(), "seed"));
        let doing = match self.questions.len() {
            1 => format!("{doing} the only {}", self.each.noun()),
            _ => format!("{doing} each of {}", self.all()),
        };
        let (verdict, found) = (word(self.verdict), count(self.weak_points.len(), "weak point"));
        match self.weak_points.is_empty() {
            true => format!("{verdict} in {doing} ({seeds})"),
            false => format!("{} ({seeds}): {doing} shows {found}", verdict.to_uppercase()),
        }
    }

    /// `2 of 5 nodes are safe to drain (1 blocked, 2 with harm)`
    pub(crate) fn tally(&self) -> String {
        let others = [(Verdict::Blocked, "blocked"), (Verdict::Harm, "with harm"), (Verdict::Unsure, "unsure")];
        let others = others.iter().filter_map(|(verdict, words)| {
            let cases = self.questions.iter().filter(|case| case.verdict == *verdict).count();
            (cases > 0).then(|| format!("{cases} {words}"))
        });
        let others = Some(others.collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty());
        let others = others.map_or_else(String::new, |others| format!(" ({others})"));
        let are = if self.safe.len() == 1 || self.questions.len() == 1 { "is" } else { "are" };
        format!("{} of {} {are} safe to {}{others}", self.safe.len(), self.all(), self.verb().0)
    }

    /// The Services whose loss may take down entries without our knowing.
    fn uncalled(&self, all: bool) -> Option<String> {
        let is_hit = self.questions.iter().flat_map(|case| &case.findings).any(|it| it.has_no_known_caller);
        self.graph.0.graph.uncalled(all).filter(|_| is_hit)
    }

    /// The questions that need new nodes.
    fn nodes(&self) -> Vec<String> {
        let all = self.questions.iter().filter_map(|case| Some((&case.name, case.nodes.as_ref()?)));
        all.filter(|(_, it)| it.needed.nodes > 0).map(|(name, it)| format!("{name}: {}", it.summary)).collect()
    }

    /// The summary of a weak point, and its other parts with their titles. A part may be empty.
    pub(crate) fn parts(&self, point: &WeakPoint, most: usize) -> (String, [(&'static str, String); 5]) {
        let finding = &point.finding;

        let accept = finding.accept.as_ref().filter(|_| finding.instead.is_none());
        let parts = [
            ("Cause", finding.cause.clone()),
            ("Instead", finding.instead.clone().unwrap_or_default()),
            ("If it is safe", accept.map(|name| format!("--accept {}", quoted(name))).unwrap_or_default()),
            ("Entry points", some(&point.entry_lines(), most).join("; ")),
            ("Likewise", some(&point.likewise, most).join(", ")),
        ];
        (summary_among(finding, self.seeds.len()), parts)
    }

    /// The name in the table: for a node without its domain, if that is unambiguous.
    fn short_name(&self, name: &str, has_own_hosts: bool) -> String {
        let name = printable(if has_own_hosts { host(name) } else { name });
        let letters: Vec<char> = name.chars().collect();
        match letters.len().checked_sub(NAME_WIDTH).filter(|over| *over > 0) {
            Some(over) => {
                let end = String::from_iter(&letters[13 + over..]);
                let words = end.split_once('-').map(|(_, words)| words).filter(|words| words.len() >= 10);
                format!("{}...{}", String::from_iter(&letters[..10]), words.unwrap_or(&end))
            }
            None => name.into_owned(),
        }
    }
}

fn host(name: &str) -> &str {
    name.split('.').next().unwrap_or(name)
}

/// Breaks text into lines. All but the first begin with `indent` spaces.
pub fn wrapped(text: &str, width: usize, indent: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in printable(text).split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => *line += &format!(" {word}"),
            Some(_) => lines.push(format!("{:indent$}{word}", "")),
            None => lines.push(word.to_owned()),
        }
    }
    lines
}

/// The wrapped entries of a list, the first one behind the title.
pub(super) fn titled(title: &str, entries: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for text in entries.iter().flat_map(|entry| wrapped(entry, WIDTH - title.len() - 1, 2)) {
        lines.push(format!("{:1$} {text}", if lines.is_empty() { title } else { "" }, title.len()));
    }
    lines
}

/// The text before the [`last_line`].
pub fn text(ranking: &Ranking, verbose: bool) -> String {
    let (rows, names) = if verbose { (usize::MAX, usize::MAX) } else { (FEW_ROWS, FEW_NAMES) };
    let mut lines: Vec<String> = some(&ranking.skipped, names).iter().map(|it| format!("Skipped: {it}")).collect();
    lines.push(ranking.headline());
    if !ranking.changes.is_empty() {
        lines.extend(wrapped(&format!("First: {}", ranking.changes.join(", then ")), WIDTH, 7));
    }
    lines.push(String::new());
    if !ranking.weak_points.is_empty() {
        lines.extend(table(ranking, &ranking.weak_points[..rows.min(ranking.weak_points.len())], verbose));
        if let Some(more) = ranking.weak_points.len().checked_sub(rows).filter(|more| *more > 0) {
            lines.push(format!("and {more} more: --verbose shows all"));
        }
        lines.push(String::new());
    }
    let joined = |all: &[String]| Vec::from_iter((!all.is_empty()).then(|| some(all, names).join(", ")));
    let safe = if ranking.weak_points.is_empty() { &[][..] } else { &ranking.safe };
    for (title, entries) in [
        ("Nodes:", some(&ranking.nodes(), rows)),
        ("Left alone:", ranking.left_alone.iter().flat_map(|alone| alone.in_brief(names)).collect()),
        ("No known caller:", Vec::from_iter(ranking.uncalled(verbose))),
        ("Unhealthy before:", joined(&ranking.unhealthy_before)),
        ("Assumed:", ranking.assumptions.clone()),
        ("Accepted, but not found:", joined(&ranking.unmatched)),
        ("Safe:", joined(safe)),
    ] {
        lines.extend(titled(title, &entries));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

/// How many nodes, zones or workloads are safe.
pub fn last_line(ranking: &Ranking) -> String {
    format!("{}\n", ranking.tally())
}

fn table(ranking: &Ranking, points: &[WeakPoint], verbose: bool) -> Vec<String> {
    let hosts: SortedSet<&str> = ranking.questions.iter().map(|case| host(&case.name)).collect();
    let has_own_hosts = ranking.each == Each::Node && hosts.len() == ranking.questions.len();
    let names = |point: &WeakPoint| match point.found_in.len() {
        all if all == ranking.questions.len() && all > 3 && !verbose => vec![format!("all {all}")],
        all => {
            let short: Vec<String> = point.found_in.iter().map(|it| ranking.short_name(it, has_own_hosts)).collect();
            some(&short, if verbose || all <= 3 { usize::MAX } else { 2 })
        }
    };
    let names: Vec<Vec<String>> = points.iter().map(names).collect();
    let title = ranking.each.noun().to_uppercase();
    let digits = points.len().to_string().len();
    let wide = names.iter().flatten().map(|name| name.chars().count()).fold(title.len(), usize::max);
    let line = |[number, verdict, name, text]: [&str; 4]| {
        format!("{number:>digits$}  {verdict:7}  {name:wide$}  {text}").trim_end().to_owned()
    };
    let room = WIDTH - (digits + wide + 13);
    let mut lines = vec![line(["#", "VERDICT", &title, "WEAK POINT"])];
    for (number, (point, names)) in points.iter().zip(&names).enumerate() {
        let (summary, parts) = ranking.parts(point, if verbose { usize::MAX } else { 3 });
        let mut texts = wrapped(&summary, room, 2);
        for (title, text) in parts.iter().filter(|(_, text)| !text.is_empty()) {
            texts.extend(wrapped(&format!("{title}: {text}"), room - 2, 2).iter().map(|text| format!("  {text}")));
        }
        let first = [(number + 1).to_string(), word(point.verdict).to_owned()];
        for row in 0..texts.len().max(names.len()) {
            let [number, verdict] = first.each_ref().map(|cell| if row == 0 { cell.as_str() } else { "" });
            let [name, text] = [names, &texts].map(|cells| cells.get(row).map_or("", String::as_str));
            lines.push(line([number, verdict, name, text]));
        }
    }
    lines
}

/// `command` repeats the question. The report begins and ends with an empty line, so that it can be
/// appended to any file.
pub fn markdown(ranking: &Ranking, command: &str) -> String {
    let mut blocks = Vec::from_iter(list("Skipped", &ranking.skipped));
    blocks.push(format!("### {}", escaped(&ranking.headline())));
    if !ranking.changes.is_empty() {
        blocks.push(format!("**First:** {}", escaped(&ranking.changes.join(", then "))));
    }
    let row = |(number, point): (usize, &WeakPoint)| {
        let (summary, [(_, cause), (_, instead), _, (_, entries), (_, others)]) = ranking.parts(point, FEW_NAMES);
        let summary = if others.is_empty() { summary } else { format!("{summary}; likewise {others}") };
        let summary = if entries.is_empty() { summary } else { format!("{summary}; entry points: {entries}") };
        let cells = [some_of(point.found_in.iter().cloned()), summary, cause, instead];
        format!("\n| {} | {} | {} |", number + 1, word(point.verdict), cells.map(|cell| escaped(&cell)).join(" | "))
    };
    if !ranking.weak_points.is_empty() {
        let rows: String = ranking.weak_points.iter().take(MOST_ROWS).enumerate().map(row).collect();
        let head = format!("| | verdict | {} | weak point | cause | instead |", ranking.each.noun());
        blocks.push(format!("{head}\n|{}{rows}", " --- |".repeat(6)));
    }
    let more = ranking.weak_points.len().saturating_sub(MOST_ROWS);
    blocks.extend((more > 0).then(|| format!("And {more} more: `--json` has all.")));
    blocks.push(format!("**{}.**", escaped(&ranking.tally())));
    blocks.extend(list("Warnings", &ranking.warnings));
    blocks.extend(list("Nodes", &ranking.nodes()));
    blocks.extend(ranking.left_alone.as_ref().and_then(|alone| list("Left alone", &alone.in_brief(FEW_NAMES))));
    blocks.extend(list("Services without a known caller", ranking.uncalled(false).as_slice()));
    blocks.extend(list("Assumed", &ranking.assumptions));
    blocks.push(format!("```sh\n{}\n```", printable(command)));
    let details = [
        list("Safe", &ranking.safe),
        list("Accepted, but not found", &ranking.unmatched),
        list("Unhealthy before", &ranking.unhealthy_before),
        list(EARLIER_WARNINGS, &ranking.earlier_warnings),
        list("Files that are not used", &ranking.unused_files),
    ];
    let details: Vec<String> = details.into_iter().flatten().collect();
    if !details.is_empty() {
        blocks.push(format!("<details><summary>Details</summary>\n\n{}\n\n</details>", details.join("\n\n")));
    }
    format!("\n{}\n\n", blocks.join("\n\n"))
}
