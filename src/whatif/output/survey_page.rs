//! `report.html` of a survey: the table of weak points, and the gravest case.

use clustersim_report::page::TableRow;
use clustersim_report::page::{Figure, Line, Page, Section, Table, Tone};

use super::page::{self, caveats, list, tone};
use super::text::{some, word};
use crate::NoAnswer;
use crate::each::{Case, Ranking, Survey, WeakPoint};

/// The most names in a cell.
const MOST_NAMES: usize = 8;

impl Survey {
    pub fn page(&self, ranking: &Ranking) -> Result<Page, NoAnswer> {
        let gravest = self.experiment(ranking.weak_points.first().map_or(0, |first| first.question));
        let mut page = page::page(&gravest, &ranking.gravest)?;
        let shown = format!("The map and the timeline show one case: {}", ranking.gravest.changes.join(", then "));
        page.subtitle = ranking.headline();
        (page.answer.tone, page.answer.label) = (tone(ranking.verdict), word(ranking.verdict).to_owned());
        page.answer.headline = ranking.tally();
        page.answer.lines = [vec![shown], caveats(&ranking.skipped, &ranking.assumptions)].concat();
        page.figures = vec![Figure::new(ranking.weak_points.len().to_string(), "weak points", tone(ranking.verdict))];
        let row = |point: &WeakPoint| {
            let (summary, parts) = ranking.parts(point, MOST_NAMES);
            let parts = parts.iter().filter(|(_, text)| !text.is_empty());
            let texts = [summary].into_iter().chain(parts.map(|(title, text)| format!("{title}: {text}")));
            let verdict = vec![word(point.verdict).to_owned()];
            let cells = vec![verdict, texts.collect(), some(&point.found_in, MOST_NAMES)];
            let case = &ranking.questions[point.question];
            let mut details = Vec::from_iter(
                case.findings.iter().take(MOST_NAMES).map(|it| format!("{}: {}", case.name, it.summary)),
            );
            details
                .push(format!("For the HTML report of this case, replace --each by {}", self.option(point.question)));
            TableRow {
                tone: tone(point.verdict),
                cells,
                details,
                code: point.finding.patch.clone(),
                ..TableRow::default()
            }
        };
        page.table = (!ranking.weak_points.is_empty()).then(|| Table {
            title: "Weak points".to_owned(),
            columns: ["verdict", "weak point", ranking.each.noun()].map(str::to_owned).to_vec(),
            rows: ranking.weak_points.iter().map(row).collect(),
        });
        let case = |case: &Case| Line::new(tone(case.verdict), format!("{}: {}", case.name, word(case.verdict)));
        let sections = [
            list("Skipped", Tone::Warn, &ranking.skipped),
            list("Assumed", Tone::Warn, &ranking.assumptions),
            list("Unhealthy before", Tone::Warn, &ranking.unhealthy_before),
            Section::list("All cases", ranking.questions.iter().map(case).collect()),
        ];
        page.sections = sections.into_iter().flatten().collect();
        Ok(page)
    }
}
