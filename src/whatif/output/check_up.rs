//! A check-up as text, Markdown and pages.

use clustersim_analysis::model::path_name;
use clustersim_base::text::printable;
use clustersim_base::words::{count, listed, some_of};
use clustersim_base::{SortedMap, SortedSet};
use clustersim_report::page::{Figure, Line, Page, Section, Table, TableRow, Tone};
use rayon::prelude::*;

use super::markdown::{self, escaped};
use super::page::{self, caveats, list, tone};
use super::table::{WIDTH, titled, wrapped};
use super::text::{some, word};
use crate::advice::instead::Instead;
use crate::advice::safety::RUNS_TWICE;
use crate::answer::{Answer, Verdict};
use crate::check_up::patches::{self, FIXES, Patch, full_name};
use crate::check_up::{CaseId, CheckUp, Doubt, FixRow, LeftRow, Question, Sign, Topic, TopicResult};
use crate::judge::Finding;
use crate::{NoAnswer, advice};

/// The rows, names and assumptions that are shown without `--verbose`.
const FEW: usize = 3;
/// The names in a row of the page and of Markdown.
const MOST_NAMES: usize = 8;
/// The workloads in the table of the terminal, and in that of Markdown.
const FEW_WORKLOADS: usize = 8;
const MOST_WORKLOADS: usize = 40;
/// The most cases with a page.
const MOST_PAGES: usize = 12;

const BROKEN: &str = "Broken now";
const MAYBE_BROKEN: &str = "May be broken now";
const WEAKNESSES: &str = "Weaknesses of the cluster";
const SAFE: &str = "Safe to apply";
const TO_DECIDE: &str = "For you to decide";

/// The first entries below their title. Each entry has several lines.
fn section(title: &str, entries: Vec<Vec<String>>, most: usize) -> Vec<String> {
    let mut lines = Vec::from_iter((!entries.is_empty()).then(|| format!("{title}:")));
    let more = entries.len().saturating_sub(most);
    lines.extend(entries.into_iter().take(most).flatten());
    lines.extend((more > 0).then(|| format!("  and {more} more: --verbose shows all")));
    lines
}

impl TopicResult {
    /// The number of workloads at risk and the gravest finding, for a user who waits.
    pub fn news(&self) -> String {
        let findings = || self.answers.iter().flat_map(|answer| answer.judged_and_dips().0);
        let harms = findings().filter(|finding| finding.class.verdict() <= Verdict::Harm);
        let at_risk = SortedSet::from_iter(harms.flat_map(|finding| &finding.workloads)).len();
        let gravest = findings().min_by_key(|finding| finding.gravity()).map(|it| format!("; {}", with_cause(it)));
        format!("a {} harms {}{}", self.topic.title(), count(at_risk, "workload"), gravest.unwrap_or_default())
    }
}

pub(super) fn with_cause(finding: &Finding) -> String {
    if finding.cause.is_empty() { finding.summary.clone() } else { format!("{}: {}", finding.summary, finding.cause) }
}

/// Names each object that some patches change or add. The list is never cut short.
fn changes<'p>(patches: impl Iterator<Item = &'p Patch>) -> String {
    let name = |patch: &Patch| format!("{}{}", if patch.is_new { "new " } else { "" }, full_name(&patch.object));
    format!("changes: {}", Vec::from_iter(patches.map(name)).join(", "))
}

impl FixRow {
    /// `patches` are all safe ones.
    fn paragraphs(&self, names: usize, patches: &[Patch]) -> Vec<String> {
        vec![
            format!("{}: {}", self.summary, some(&self.objects, names).join(", ")),
            changes(patches.iter().filter(|patch| self.files.contains(&patch.file))),
            format!("removes {} of {}, such as: {}", self.removed, count(self.found, "finding"), self.gravest.summary),
        ]
    }
}

fn how_to_apply(folder: &str) -> String {
    format!("To apply all patches in {folder}, run this in the folder of the results: {}", patches::command(folder))
}

impl LeftRow {
    fn paragraphs(&self, names: usize, questions: &[Question]) -> Vec<String> {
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
        let fix = self.gravest.remedy.as_ref().and_then(Instead::fix);
        if !fix.is_some_and(|fix| questions.iter().any(|question| question.has_tried(fix))) {
            paragraphs.extend(self.gravest.instead.as_ref().map(|instead| format!("not tried: {instead}")));
        }
        paragraphs
    }
}

impl Question {
    fn words(&self) -> String {
        let verb = |doubt: &Doubt| match doubt {
            Doubt::RunTwice => "run twice",
            Doubt::SparePod => "spare any one pod",
            Doubt::Restart => "be restarted now",
        };
        let against = match self.against {
            Some(Sign::Recreate) => " Its strategy Recreate suggests that it can't.",
            Some(Sign::LocalVolume) => " Each pod would have its own files.",
            None => "",
        };
        format!("Can {} {}?{against}", self.object, listed(&Vec::from_iter(self.doubts.iter().map(verb))))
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
    /// `4 of 12 workloads are at risk, and 2 with the safe patches`
    fn summary(&self) -> String {
        let all = self.now.real_workloads().count();
        let fine = self.now.real_workloads().filter(|row| row.verdict() == Verdict::NoHarmFound).count();
        let has_judged = self.now.real_workloads().any(|row| row.has_judged_cell());
        let share = |some: usize| {
            format!("{some} of {} {}", count(all, "workload"), if some == 1 || all == 1 { "is" } else { "are" })
        };
        let has_other_harm = self.now.workloads.iter().any(|row| row.own_worst().verdict() <= Verdict::Harm)
            || self.now.cycles.iter().any(|cycle| cycle.class.verdict() <= Verdict::Harm);
        let mut text = match (self.now.at_risk(), self.now.verdict) {
            (0, _) if !self.weaknesses.is_empty() && !has_other_harm => "no other harm was found".to_owned(),
            (0, Verdict::NoHarmFound | Verdict::Unsure) if !has_judged => "no workload can be judged".to_owned(),
            (0, Verdict::NoHarmFound) => format!("{} ok", share(fine)),
            (0, Verdict::Unsure) => format!("{} ok, but not all is known", share(fine)),
            (0, Verdict::Harm | Verdict::Blocked) => "the cluster as a whole is at risk".to_owned(),
            (some, _) => format!("{} at risk", share(some)),
        };
        if let Some(round) = self.with_fixes.as_ref().filter(|round| round.at_risk() < self.now.at_risk()) {
            text += &format!(", and {} with the safe patches", round.at_risk());
        }
        if !self.weaknesses.is_empty() {
            let weaknesses = Vec::from_iter(self.weaknesses.iter().map(|row| row.headline(self.nodes())));
            text = format!("{}; {}{text}", listed(&weaknesses), if has_other_harm { "apart from that, " } else { "" });
        }
        if let Some(gravest) = self.broken.first() {
            // The summary of any other unknown says what the dump shows.
            let is_dump = self.now.topics[0].survey.common.plan.imported.is_some();
            let is_guess =
                gravest.class != gravest.would_be || (gravest.class.verdict() == Verdict::Unsure && !is_dump);
            let today =
                if is_guess { format!("{} may be broken", gravest.name.object) } else { gravest.summary.clone() };
            text = format!("today, {today}; {text}");
        } else if !self.unhealthy_before.is_empty() {
            text = format!("the cluster is not healthy today; {text}");
        }
        text
    }

    fn headline(&self) -> String {
        let verdict = word(self.verdict);
        let verdict = if self.verdict == Verdict::NoHarmFound { verdict.to_owned() } else { verdict.to_uppercase() };
        format!("{verdict} ({}): {}", count(self.seeds.len(), "seed"), self.summary())
    }

    fn nodes(&self) -> usize {
        self.now.topic(Topic::NodeLoss).map_or(0, |losses| losses.cases.len())
    }

    /// The paragraphs of each entry about what is broken, and then of those that are only guesses.
    /// The workloads whose pods find no room share an entry.
    fn broken_now(&self) -> [(&'static str, Vec<Vec<String>>); 2] {
        [(BROKEN, false), (MAYBE_BROKEN, true)].map(|(title, is_guess)| {
            let findings = self.broken.iter().filter(|it| (it.class.verdict() == Verdict::Unsure) == is_guess);
            let (crowded, others): (Vec<_>, Vec<_>) = findings.partition(|it| it.nodes_to_add.is_some());
            let mut entries = Vec::new();
            if let Some((first, alike)) = crowded.split_first() {
                let mut paragraphs = self.paragraphs_of_broken(first);
                if !alike.is_empty() {
                    paragraphs
                        .insert(1, format!("likewise {}", some_of(alike.iter().map(|it| it.name.object.clone()))));
                }
                entries.push(paragraphs);
            }
            entries.extend(others.into_iter().map(|finding| self.paragraphs_of_broken(finding)));
            (title, entries)
        })
    }

    /// The same, with one line for each entry.
    fn lines_of_broken(&self) -> [(&'static str, Vec<String>); 2] {
        self.broken_now().map(|(title, entries)| (title, entries.iter().map(|entry| entry.join("; ")).collect()))
    }

    fn lines_of_weaknesses(&self) -> Vec<String> {
        self.weaknesses.iter().map(|row| row.paragraphs(self.nodes(), MOST_NAMES).join("; ")).collect()
    }

    /// The findings that remain, apart from those for which a weakness of the cluster stands.
    fn own_left(&self) -> impl Iterator<Item = &LeftRow> {
        self.left.iter().filter(|row| !self.weaknesses.iter().any(|it| Some(it.weakness) == row.due_to))
    }

    fn paragraphs_of_broken(&self, finding: &Finding) -> Vec<String> {
        let repair = self.repairs.iter().find(|repair| repair.is_for(finding));
        let tried = repair.map(|repair| format!("tried repair: {}", repair.summary));
        let advice = tried.or(finding.instead.as_ref().map(|instead| format!("not tried: {instead}")));
        [with_cause(finding)].into_iter().chain(advice).collect()
    }

    /// A question, and what its patches do.
    fn paragraphs_of(&self, question: &Question) -> Vec<String> {
        let fixes = Vec::from_iter(question.fixes.iter().filter_map(|fix| fix.title()));
        let mut rows = self.with_questions.iter().flat_map(|round| &round.workloads);
        let result = rows.find(|row| row.name == question.object).map(|row| format!(" ({})", row.sentence()));
        let effect = format!("if so: {}{}", fixes.join("; "), result.unwrap_or_default());
        vec![question.words(), effect, changes(question.patches.iter())]
    }

    fn caution(&self) -> Option<String> {
        let doubles = self.questions.iter().any(|question| question.doubts.contains(&Doubt::RunTwice));
        doubles.then(|| {
            format!(
                "Two copies of a database, cache or queue split its data, and two controllers may do all twice. \
                 The annotation {RUNS_TWICE}: \"true\" or \"false\" on the workload keeps your answer."
            )
        })
    }

    fn title_of_left(&self) -> &'static str {
        if self.fixes.is_empty() { "Findings" } else { "Left with the safe patches" }
    }

    /// The patched objects, by the tool or the release that would undo the patches.
    fn deployers(&self) -> Vec<String> {
        let mut all: SortedMap<&String, SortedSet<String>> = SortedMap::new();
        let of_questions = self.questions.iter().flat_map(|question| &question.patches);
        for patch in self.patches.iter().chain(of_questions).chain(self.repairs.iter().flat_map(|it| &it.patches)) {
            if let Some(deployer) = &patch.managed_by {
                all.entry(deployer).or_default().insert(path_name(&patch.object));
            }
        }
        all.into_iter().map(|(deployer, names)| format!("{deployer} ({})", some_of(names.into_iter()))).collect()
    }

    fn notes(&self) -> [(&'static str, Vec<String>); 13] {
        let accepted = self.now.answers().flat_map(|(_, answer)| &answer.accepted).map(|it| it.name.clone());
        let untried = Topic::ALL.into_iter().filter(|topic| self.now.topic(*topic).is_none());
        let untried = untried.map(|topic| format!("{} (there is no {})", topic.title(), topic.each().noun()));
        [
            ("Accepted, and so shown as ok", SortedSet::from_iter(accepted).into_iter().collect()),
            ("Skipped", self.skipped.clone()),
            ("Not tried", untried.collect()),
            ("Patches last only if they go into", self.deployers()),
            ("Scaled to 0", self.limits.without_replicas.clone()),
            ("Left to the provider", self.limits.of_provider.clone()),
            ("No PersistentVolumeClaim, so their data may end with the pod", self.limits.without_claim.clone()),
            ("No requests, so they fit anywhere", self.limits.without_requests.clone()),
            ("No readiness probe, so new pods may fail requests", self.limits.without_readiness_probe.clone()),
            ("No rule for zones, so real pods may share one", self.limits.without_zone_rule.clone()),
            ("Unhealthy before", if self.broken.is_empty() { self.unhealthy_before.clone() } else { Vec::new() }),
            ("Unhealthy with the fixes", self.unhealthy_with_fixes.clone()),
            ("Accepted, but not found", self.unmatched.clone()),
        ]
    }

    /// The names of all findings of today's cluster, for `--accept`.
    fn names(&self) -> Vec<String> {
        let findings = self
            .now
            .answers()
            .flat_map(|(_, answer)| answer.judged_and_dips().0)
            .chain(&self.now.cycles)
            .chain(&self.broken);
        SortedSet::from_iter(findings.map(|finding| finding.name.to_string())).into_iter().collect()
    }

    pub fn text(&self, verbose: bool) -> String {
        let most = if verbose { usize::MAX } else { FEW };
        let mut lines = vec![self.headline()];
        let mut add = |block: Vec<String>| {
            if !block.is_empty() {
                lines.push(String::new());
                lines.extend(block);
            }
        };
        for (title, entries) in self.broken_now() {
            add(section(title, entries.iter().map(|entry| titled("  -", entry)).collect(), most));
        }
        let weaknesses = self
            .weaknesses
            .iter()
            .map(|row| titled(&format!("  {:7}", word(row.verdict)), &row.paragraphs(self.nodes(), most)));
        add(section(WEAKNESSES, weaknesses.collect(), usize::MAX));
        add(self.now.table_lines(if verbose { None } else { Some(FEW_WORKLOADS) }));
        let fixes = (1..)
            .zip(&self.fixes)
            .map(|(number, row)| titled(&format!("  {number}."), &row.paragraphs(most, &self.patches)));
        add(section(SAFE, fixes.collect(), usize::MAX));
        let questions = self.questions.iter().map(|question| titled("  -", &self.paragraphs_of(question)));
        add([section(TO_DECIDE, questions.collect(), most), titled(" ", self.caution().as_slice())].concat());
        let (doubts, harms): (Vec<_>, Vec<_>) = self.own_left().partition(|row| row.verdict == Verdict::Unsure);
        for (title, rows) in [(self.title_of_left(), harms), ("Not judged", doubts)] {
            let rows = rows
                .iter()
                .map(|row| titled(&format!("  {:7}", word(row.verdict)), &row.paragraphs(most, &self.questions)));
            add(section(title, rows.collect(), most));
        }
        lines.push(String::new());
        for (title, entries) in self.notes().into_iter().filter(|(_, entries)| !entries.is_empty()) {
            lines.extend(wrapped(&format!("{title}: {}", some(&entries, most).join(", ")), WIDTH, 2));
        }
        lines.extend(titled("Assumed:", &some(&self.assumptions, most)));
        if verbose {
            lines.extend(titled("Names for --accept:", &self.names()));
        }
        lines.join("\n") + "\n"
    }

    /// The report begins and ends with an empty line, so that it can be appended to any file.
    pub fn markdown(&self, command: &str) -> String {
        let fixes = Vec::from_iter(self.fixes.iter().map(|row| row.paragraphs(MOST_NAMES, &self.patches).join("; ")));
        let left =
            Vec::from_iter(self.own_left().map(|row| {
                format!("{}: {}", word(row.verdict), row.paragraphs(MOST_NAMES, &self.questions).join("; "))
            }));
        let questions = self.questions.iter().map(|question| {
            let paragraphs = self.paragraphs_of(question);
            format!("{} {}", paragraphs[0], paragraphs[1..].join("; "))
        });
        let lists = [
            (SAFE, fixes),
            (TO_DECIDE, self.caution().into_iter().chain(questions).collect()),
            (self.title_of_left(), left),
            ("Assumed", self.assumptions.clone()),
        ];
        let mut blocks = vec![format!("### {}", escaped(&self.headline()))];
        for (title, entries) in self.lines_of_broken() {
            blocks.extend(markdown::list(title, &entries));
        }
        blocks.extend(markdown::list(WEAKNESSES, &self.lines_of_weaknesses()));
        blocks.extend(self.now.markdown_table(MOST_WORKLOADS));
        blocks.extend(
            lists.into_iter().chain(self.notes()).filter_map(|(title, entries)| markdown::list(title, &entries)),
        );
        blocks.push(format!("```sh\n{}\n```", printable(command)));
        format!("\n{}\n\n", blocks.join("\n\n"))
    }

    /// The case of each row of the table.
    fn cases_of_rows(&self) -> Vec<Option<Shown>> {
        let shown = |case: Option<CaseId>, finding: &Finding, has_fixes| {
            Some(Shown { case: case?, seed: finding.seeds[0], has_fixes })
        };
        let of_weaknesses = self.weaknesses.iter().map(|row| shown(Some(row.cases[0]), &row.gravest, false));
        let of_fixes = self.fixes.iter().map(|row| shown(row.case, &row.gravest, false));
        let of_left = self.own_left().map(|row| shown(row.case, &row.gravest, self.with_fixes.is_some()));
        of_weaknesses.chain(of_fixes).chain(of_left).collect()
    }

    /// The pages of the report, each with the answer of its case. A large cluster has one.
    /// `command` is that of the check-up.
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
        clustersim_simulation::threads(jobs)
            .install(|| cases.par_iter().map(page).collect::<Vec<_>>())
            .into_iter()
            .collect()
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
        let [broken, maybe_broken] = self.lines_of_broken();
        for (title, entries) in [&maybe_broken, &broken] {
            page.answer.lines.splice(..0, some(entries, FEW).iter().map(|it| format!("{title}: {it}")));
        }
        page.answer.lines.extend(caveats(&self.skipped, &self.assumptions));
        page.answer.tone = tone(self.verdict);
        page.answer.label = word(self.verdict).to_owned();
        page.answer.headline = self.summary();
        page.table = (!table.rows.is_empty()).then_some(table);
        page.overview = Some(self.now.page_table());
        page.figures.clear();
        page.sections = Vec::from_iter(list(BROKEN, Tone::Bad, &broken.1));
        page.sections.extend(list(MAYBE_BROKEN, Tone::Warn, &maybe_broken.1));
        page.sections.extend(self.notes().into_iter().filter_map(|(title, entries)| list(title, Tone::Warn, &entries)));
        page.sections.extend(list("Assumed", Tone::Warn, &self.assumptions));
        for topic in &self.now.topics {
            let title = topic.topic.title();
            let gravest = topic.cases.iter().map(|case| case.verdict).fold(Verdict::NoHarmFound, Verdict::min);
            let verdicts = Vec::from_iter(self.now.real_workloads().map(|row| row.cells[&topic.topic].fate.verdict()));
            let fine = verdicts.iter().filter(|verdict| **verdict == Verdict::NoHarmFound).count();
            let share = format!("{fine} of {}", verdicts.len());
            page.figures.push(Figure::new(share, &format!("ok in a {title}"), tone(gravest)));
            let cases =
                topic.cases.iter().map(|it| Line::new(tone(it.verdict), format!("{}: {}", it.name, word(it.verdict))));
            page.sections.extend(Section::list(&format!("Each {title}"), cases.collect()));
        }
        Ok((page, answer))
    }

    fn table(&self, shown: Shown, with_pages: &[Shown], command: &str) -> Table {
        let mut rows = Vec::new();
        for row in &self.weaknesses {
            let paragraphs = row.paragraphs(self.nodes(), MOST_NAMES);
            rows.push(TableRow {
                tone: tone(row.verdict),
                cells: vec![vec!["cluster".to_owned()], paragraphs, vec![row.options[0].clone()]],
                details: vec![with_cause(&row.gravest), format!("{command} {}", row.options[0])],
                ..TableRow::default()
            });
        }
        for (number, row) in (1..).zip(&self.fixes) {
            let patches = self.patches.iter().filter(|patch| row.files.contains(&patch.file)).take(MOST_NAMES);
            rows.push(TableRow {
                tone: Tone::Good,
                cells: vec![
                    vec![format!("fix {number}")],
                    row.paragraphs(MOST_NAMES, &self.patches),
                    vec![row.option.clone()],
                ],
                details: vec![row.gravest.cause.clone(), format!("{command} {}", row.option), how_to_apply(FIXES)],
                code: Vec::from_iter(patches.map(|patch| patch.text.as_str())).join("---\n"),
                ..TableRow::default()
            });
        }
        for row in self.own_left() {
            let option = Vec::from_iter(row.options.first().cloned());
            let when = if self.fixes.is_empty() { "" } else { "Once the cluster has the fixes: " };
            let mut details = Vec::from_iter(option.iter().map(|option| format!("{when}{command} {option}")));
            details.push(format!("If it is safe: --accept {}", row.gravest.name));
            let cells = vec![vec![word(row.verdict).to_owned()], row.paragraphs(MOST_NAMES, &self.questions), option];
            rows.push(TableRow { tone: tone(row.verdict), cells, details, ..TableRow::default() });
        }
        for (row, case) in rows.iter_mut().zip(self.cases_of_rows()) {
            if case != Some(shown) {
                row.case = with_pages.iter().position(|it| Some(*it) == case);
            }
            // The first page begins with the whole table.
            row.is_shown = case == Some(shown) && shown != with_pages[0];
        }
        let question_row = |question: &Question| TableRow {
            tone: Tone::Warn,
            cells: vec![vec!["decide".to_owned()], self.paragraphs_of(question), Vec::new()],
            details: self.caution().into_iter().chain([how_to_apply(&question.folder)]).collect(),
            code: Vec::from_iter(question.patches.iter().map(|patch| patch.text.as_str())).join("---\n"),
            ..TableRow::default()
        };
        let after_fixes = self.weaknesses.len() + self.fixes.len();
        rows.splice(after_fixes..after_fixes, self.questions.iter().map(question_row));
        Table {
            title: "Fixes, and what is left".to_owned(),
            columns: ["", "fix or finding", "case"].map(str::to_owned).to_vec(),
            rows,
        }
    }
}
