//! A check-up as text, Markdown and pages.

use clustersim_base::text::printable;
use clustersim_base::words::count;
use clustersim_report::page::{FILE, Figure, Line, Page, Section, Table, TableRow, Tone};
use rayon::prelude::*;

use super::markdown::{self, escaped};
use super::page::{self, caveats, list, tone};
use super::table::titled;
use super::text::{some, word};
use crate::answer::{Answer, Verdict};
use crate::check_up::{CaseId, CheckUp, FixRow, LeftRow, Round, Topic, TopicResult};
use crate::each::By;
use crate::judge::Finding;
use crate::{NoAnswer, advice};

/// The rows, names and assumptions that are shown without `--verbose`.
const FEW: usize = 3;
/// The names in a row of the page and of Markdown.
const MOST_NAMES: usize = 8;
/// The most cases with a page.
pub const MOST_PAGES: usize = 12;

/// The name of the page with this number.
pub fn page_file(number: usize) -> String {
    if number == 0 { FILE.to_owned() } else { format!("case-{number}.html") }
}

impl TopicResult {
    fn event(&self) -> &'static str {
        match self.topic.by() {
            By::Drain => "drain",
            By::Loss => "loss",
            By::Restart => "restart",
        }
    }

    /// The cases that are nearly survived: ` (2 more with fewer pods, 1 unsure)`.
    fn doubts(&self) -> String {
        let parts = [(self.degraded, "more with fewer pods"), (self.unsure, "unsure")];
        let parts = Vec::from_iter(
            parts.iter().filter(|(cases, _)| *cases > 0).map(|(cases, words)| format!("{cases} {words}")),
        );
        if parts.is_empty() { String::new() } else { format!(" ({})", parts.join(", ")) }
    }

    /// `survives the loss of 3 of 5 nodes`
    fn words(&self) -> String {
        let all = count(self.cases.len(), self.topic.each().noun());
        format!("survives the {} of {} of {all}{}", self.event(), self.survived, self.doubts())
    }

    /// The count and the gravest finding, for a user who waits.
    pub fn news(&self) -> String {
        let firsts = self.answers.iter().filter_map(|answer| answer.judged_and_dips().0.first());
        let gravest = firsts.min_by_key(|finding| finding.gravity());
        format!("{}{}", self.words(), gravest.map(|it| format!("; {}", with_cause(it))).unwrap_or_default())
    }
}

fn with_cause(finding: &Finding) -> String {
    if finding.cause.is_empty() { finding.summary.clone() } else { format!("{}: {}", finding.summary, finding.cause) }
}

impl FixRow {
    fn paragraphs(&self, names: usize) -> Vec<String> {
        vec![
            format!("{}: {}", self.summary, some(&self.objects, names).join(", ")),
            format!("removes {} of {}, such as: {}", self.removed, count(self.found, "finding"), self.gravest.summary),
        ]
    }
}

impl LeftRow {
    fn paragraphs(&self, names: usize) -> Vec<String> {
        let new = if self.is_new { "new with the fixes: " } else { "" };
        let mut paragraphs = vec![format!("{new}{}", with_cause(&self.gravest))];
        let mut places = Vec::new();
        if !self.options.is_empty() {
            places.push(format!("in {}", some(&self.options, names / 2).join(", ")));
        }
        if self.objects.len() > 1 {
            places.push(format!("likewise {}", some(&self.objects[1..], names / 2).join(", ")));
        }
        paragraphs.extend((!places.is_empty()).then(|| places.join("; ")));
        paragraphs.extend(self.gravest.instead.as_ref().map(|instead| format!("not tried: {instead}")));
        paragraphs
    }
}

/// A case that a page shows.
#[derive(Clone, Copy, PartialEq)]
struct Shown {
    case: CaseId,
    seed: u64,
    has_fixes: bool,
}

impl CheckUp {
    /// `the cluster survives 8 of 24 cases, and 20 with 3 fixes`
    fn summary(&self) -> String {
        let survived = |round: &Round| round.topics.iter().map(|topic| topic.survived).sum::<usize>();
        let all = count(self.now.answers().count(), "case");
        let mut text = format!("the cluster survives {} of {all}", survived(&self.now));
        if let Some(round) = &self.with_fixes {
            let fixes = if self.fixes.len() == 1 { "1 fix".to_owned() } else { format!("{} fixes", self.fixes.len()) };
            text += &format!(", and {} with {fixes}", survived(round));
        }
        if self.verdict == Verdict::NoHarmFound && !self.unhealthy_before.is_empty() {
            text += ", but it is not healthy today";
        }
        text
    }

    fn headline(&self) -> String {
        let verdict = word(self.verdict);
        let verdict = if self.verdict == Verdict::NoHarmFound { verdict.to_owned() } else { verdict.to_uppercase() };
        format!("{verdict} ({}): {}", count(self.seeds.len(), "seed"), self.summary())
    }

    fn counts(&self) -> Vec<String> {
        let line = |topic: Topic| {
            let Some(now) = self.now.topic(topic) else { return format!("has no {}s to try", topic.each().noun()) };
            let Some(then) = self.with_fixes.as_ref().and_then(|round| round.topic(topic)) else { return now.words() };
            let why = if then.survived < now.survived { ", which is worse" } else { "" };
            format!("{}; with the fixes {}{}{why}", now.words(), then.survived, then.doubts())
        };
        let mut lines = Topic::ALL.map(line).to_vec();
        let grave = |round: &Round| -> usize {
            round.topics.iter().map(|it| it.cases.len() - it.survived - it.degraded - it.unsure).sum()
        };
        if let Some(round) = &self.with_fixes {
            lines.push(format!(
                "has failures or a blocked change in {}; with the fixes in {}",
                count(grave(&self.now), "case"),
                grave(round)
            ));
        }
        lines
    }

    fn title_of_left(&self) -> &'static str {
        if self.fixes.is_empty() { "Findings without a patch" } else { "Left with the fixes" }
    }

    fn notes(&self) -> [(&'static str, &Vec<String>); 4] {
        [
            ("Skipped", &self.skipped),
            ("Unhealthy before", &self.unhealthy_before),
            ("Unhealthy with the fixes", &self.unhealthy_with_fixes),
            ("Accepted, but not found", &self.unmatched),
        ]
    }

    /// The names of all findings of today's cluster, for `--accept`.
    fn names(&self) -> Vec<String> {
        let findings = self.now.answers().flat_map(|(_, answer)| answer.judged_and_dips().0).chain(&self.now.cycles);
        clustersim_base::SortedSet::from_iter(findings.map(|finding| finding.name.to_string())).into_iter().collect()
    }

    pub fn text(&self, verbose: bool) -> String {
        let most = if verbose { usize::MAX } else { FEW };
        let mut lines = vec![self.headline()];
        lines.extend(titled(" ", &self.counts()));
        if !self.fixes.is_empty() {
            lines.push("\nFixes, tried together:".to_owned());
        }
        for (number, row) in (1..).zip(&self.fixes) {
            lines.extend(titled(&format!("  {number}."), &row.paragraphs(most)));
        }
        if !self.left.is_empty() {
            lines.push(format!("\n{}:", self.title_of_left()));
        }
        for row in self.left.iter().take(most) {
            lines.extend(titled(&format!("  {:7}", word(row.verdict)), &row.paragraphs(most)));
        }
        if self.left.len() > most {
            lines.push(format!("  and {} more: --verbose shows all", self.left.len() - most));
        }
        lines.push(String::new());
        for (title, entries) in self.notes().into_iter().filter(|(_, entries)| !entries.is_empty()) {
            lines.extend(titled(&format!("{title}:"), &[some(entries, most).join(", ")]));
        }
        lines.extend(titled("Assumed:", &some(&self.assumptions, most)));
        if verbose {
            lines.extend(titled("Names for --accept:", &self.names()));
        }
        lines.join("\n") + "\n"
    }

    /// The report begins and ends with an empty line, so that it can be appended to any file.
    pub fn markdown(&self, command: &str) -> String {
        let fixes = Vec::from_iter(self.fixes.iter().map(|row| row.paragraphs(MOST_NAMES).join("; ")));
        let left = Vec::from_iter(
            self.left.iter().map(|row| format!("{}: {}", word(row.verdict), row.paragraphs(MOST_NAMES).join("; "))),
        );
        let counts = self.counts();
        let lists = [
            ("The cluster", &counts),
            ("Fixes", &fixes),
            (self.title_of_left(), &left),
            ("Assumed", &self.assumptions),
        ];
        let mut blocks = vec![format!("### {}", escaped(&self.headline()))];
        blocks.extend(
            lists.into_iter().chain(self.notes()).filter_map(|(title, entries)| markdown::list(title, entries)),
        );
        blocks.push(format!("```sh\n{}\n```", printable(command)));
        format!("\n{}\n\n", blocks.join("\n\n"))
    }

    /// The case of each row of the table.
    fn cases_of_rows(&self) -> Vec<Option<Shown>> {
        let shown = |case: Option<CaseId>, finding: &Finding, has_fixes| {
            Some(Shown { case: case?, seed: finding.seeds[0], has_fixes })
        };
        let of_fixes = self.fixes.iter().map(|row| shown(row.case, &row.gravest, false));
        of_fixes.chain(self.left.iter().map(|row| shown(row.case, &row.gravest, self.with_fixes.is_some()))).collect()
    }

    /// The pages in the order of [`page_file`], each with the answer of its case. A large cluster
    /// has one. `command` is that of the check-up.
    pub fn pages(&self, command: &str, jobs: usize) -> Result<Vec<(Page, Answer)>, NoAnswer> {
        let first = &self.now.topics[0];
        let mut cases = Vec::new();
        for case in self.cases_of_rows().into_iter().flatten() {
            if !cases.contains(&case) {
                cases.push(case);
            }
        }
        cases.truncate(if advice::is_small(&first.survey.common) { MOST_PAGES } else { 1 });
        if cases.is_empty() {
            cases.push(Shown { case: CaseId { topic: first.topic, number: 0 }, seed: self.seeds[0], has_fixes: false });
        }
        let page = |shown: &Shown| self.page(*shown, self.table(*shown, &cases, command));
        crate::threads(jobs).install(|| cases.par_iter().map(page).collect::<Vec<_>>()).into_iter().collect()
    }

    fn page(&self, shown: Shown, table: Table) -> Result<(Page, Answer), NoAnswer> {
        let round = match &self.with_fixes {
            Some(round) if shown.has_fixes => round,
            Some(_) | None => &self.now,
        };
        let mut experiment = round.survey(shown.case).experiment(shown.case.number);
        experiment.keeps_record_of = Some(shown.seed);
        let answer = experiment.in_one_seed(shown.seed)?;
        let mut page = page::page(&experiment, &answer)?;
        let state = if shown.has_fixes { ", with the fixes" } else { "" };
        page.subtitle = "check-up".to_owned();
        page.answer.lines = vec![format!("The map and the timeline show one case: {}{state}", answer.changes.concat())];
        page.answer.lines.extend(caveats(&self.skipped, &self.assumptions));
        page.answer.tone = tone(self.verdict);
        page.answer.label = word(self.verdict).to_owned();
        page.answer.headline = self.summary();
        page.table = (!table.rows.is_empty()).then_some(table);
        page.figures.clear();
        page.sections = Vec::from_iter(list("The cluster", Tone::Plain, &self.counts()));
        page.sections.extend(self.notes().into_iter().filter_map(|(title, entries)| list(title, Tone::Warn, entries)));
        page.sections.extend(list("Assumed", Tone::Warn, &self.assumptions));
        for topic in &self.now.topics {
            let title = format!("{} {}", topic.topic.each().noun(), topic.event());
            let gravest = topic.cases.iter().map(|case| case.verdict).fold(Verdict::NoHarmFound, Verdict::min);
            page.figures.push(Figure::new(
                format!("{} of {}", topic.survived, topic.cases.len()),
                &title,
                tone(gravest),
            ));
            let cases =
                topic.cases.iter().map(|it| Line::new(tone(it.verdict), format!("{}: {}", it.name, word(it.verdict))));
            page.sections.extend(Section::list(&format!("Each {title}"), cases.collect()));
        }
        Ok((page, answer))
    }

    fn table(&self, shown: Shown, with_pages: &[Shown], command: &str) -> Table {
        let mut rows = Vec::new();
        for (number, row) in (1..).zip(&self.fixes) {
            let patches = self.patches.iter().filter(|patch| row.files.contains(&patch.file)).take(MOST_NAMES);
            rows.push(TableRow {
                tone: Tone::Good,
                cells: vec![vec![format!("fix {number}")], row.paragraphs(MOST_NAMES), vec![row.option.clone()]],
                details: vec![row.gravest.cause.clone(), format!("{command} {}", row.option)],
                code: Vec::from_iter(patches.map(|patch| patch.text.as_str())).join("---\n"),
                ..TableRow::default()
            });
        }
        for row in &self.left {
            let option = Vec::from_iter(row.options.first().cloned());
            let when = if self.fixes.is_empty() { "" } else { "Once the cluster has the fixes: " };
            let mut details = Vec::from_iter(option.iter().map(|option| format!("{when}{command} {option}")));
            details.push(format!("If it is safe: --accept {}", row.gravest.name));
            let cells = vec![vec![word(row.verdict).to_owned()], row.paragraphs(MOST_NAMES), option];
            rows.push(TableRow { tone: tone(row.verdict), cells, details, ..TableRow::default() });
        }
        for (row, case) in rows.iter_mut().zip(self.cases_of_rows()) {
            if case != Some(shown) {
                row.link = with_pages.iter().position(|it| Some(*it) == case).map(page_file);
            }
            // The first page begins with the whole table.
            row.is_shown = case == Some(shown) && shown != with_pages[0];
        }
        Table {
            title: "Fixes, and what is left".to_owned(),
            columns: ["", "fix or finding", "case"].map(str::to_owned).to_vec(),
            rows,
        }
    }
}
