//! The savings as text, Markdown, page and picture.

use clustersim_base::Order;
use clustersim_base::SortedSet;
use clustersim_base::text::{printable, shorten};
use clustersim_base::words::{count, grouped};
use clustersim_canvas::{Canvas, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_report::page::TableRow;
use clustersim_report::page::{Figure, Page, Table, Tone};
use clustersim_report::picture::legend;

use super::markdown::{escaped, list};
use super::nodes::rounded;
use super::table::wrapped;
use super::text::{some, word};
use crate::NoAnswer;
use crate::answer::Verdict;
use crate::judge::Finding;
use crate::savings::safest;
use crate::savings::{Row, Savings, Survival, Survives};

const COLUMNS: [&str; 7] = ["measure", "saves", "cost", "nodes", "disturbs", "survives a node", "survives a zone"];
const LEGEND: &str = "Dollars per month. A numbered measure saves this on top of consolidation. The measures overlap, so \
    don't add them up. \"outage\": all pods come back, but a workload has no ready pod meanwhile.";
const PAGE_LEGEND: &str = "Each row includes consolidation; a click shows its details. \"outage\": all pods come back, \
                           but a workload has no ready pod meanwhile.";
/// The columns of a line of text.
const LINE: usize = 120;
/// The entries of a list without `--verbose`.
const FEW: usize = 3;

/// `-$12` for a higher cost.
fn signed(dollars: f64) -> String {
    format!("{}{}", if dollars < 0.0 { "-" } else { "" }, rounded(dollars))
}

/// A row that has met an unknown never says that it saves nothing.
fn saves(row: &Row, dollars: Option<f64>) -> String {
    match dollars {
        _ if row.kind == "today" => String::new(),
        None => "unknown".to_owned(),
        Some(dollars) if dollars <= 0.0 && !row.is_sure => "unsure".to_owned(),
        Some(dollars) => signed(dollars),
    }
}

fn survives(survival: &Option<Survival>) -> String {
    let Some(Survival { survives, worse_for, .. }) = survival else { return String::new() };
    let word = match survives {
        Survives::Yes => "yes",
        Survives::Outage => "outage",
        Survives::Unsure => "unsure",
        Survives::No => "no",
    };
    format!("{word}{}", if worse_for.is_empty() { "" } else { ", worse" })
}

fn cells(row: &Row) -> [String; 7] {
    let pods: usize = row.disturbed.iter().map(|it| it.pods).sum();
    let disturbs = match row.verdict {
        _ if row.kind == "today" => String::new(),
        Verdict::NoHarmFound if pods == 0 => "no pod".to_owned(),
        Verdict::NoHarmFound => count(pods, "pod"),
        verdict if pods == 0 => word(verdict).to_owned(),
        verdict => format!("{}, {}", count(pods, "pod"), word(verdict)),
    };
    let (cost, nodes) = (row.dollars_per_month.map_or("unknown".to_owned(), rounded), grouped(row.nodes as u64));
    [
        row.measure.clone(),
        saves(row, row.saves_dollars_per_month),
        cost,
        nodes,
        disturbs,
        survives(&row.node_loss),
        survives(&row.zone_loss),
    ]
}

/// The summaries of the harm, the first with its remedy.
fn harm(findings: &[Finding], most: usize) -> Vec<String> {
    let harm = findings.iter().filter(|it| it.class.verdict() <= Verdict::Harm).enumerate();
    let words = harm.map(|(number, it)| match it.instead.as_ref().filter(|_| number == 0) {
        Some(instead) => format!("{} ({instead})", it.summary),
        None => it.summary.clone(),
    });
    some(&words.collect::<Vec<_>>(), most)
}

/// The workloads that a loss harms. A measure has only those that suffer more than today.
fn suffering(row: &Row, survival: &Survival, most: usize, doubts: &mut SortedSet<String>) -> Vec<String> {
    let is_shown = |name: &&String| row.kind == "today" || survival.worse_for.contains(name);
    let mut causes: Vec<(&String, Vec<String>)> = Vec::new();
    for (name, cause) in survival.lost.iter().filter(|(name, _)| is_shown(name)) {
        match causes.iter_mut().find(|(known, _)| *known == cause) {
            Some((_, names)) => names.push(name.clone()),
            None => causes.push((cause, vec![name.clone()])),
        }
    }
    let lost: Vec<String> =
        causes.iter().map(|(cause, names)| format!("{}: {cause}", some(names, most).join(", "))).collect();
    let down: Vec<String> =
        survival.down.iter().filter(|it| is_shown(it) && !survival.lost.contains_key(*it)).cloned().collect();
    let down = (!down.is_empty()).then(|| format!("no ready pod for a while: {}", some(&down, most).join(", ")));
    let doubt =
        survival.doubts.first().filter(|_| survival.survives == Survives::Unsure).map(|it| format!("unsure: {it}"));
    let doubt = doubt.filter(|doubt| doubts.insert(doubt.clone()));
    some(&lost, most).into_iter().chain(down).chain(doubt).collect()
}

/// The parts of a row that the table lacks, each with its title. `doubts` has those that were told.
fn details(row: &Row, most: usize, doubts: &mut SortedSet<String>) -> Vec<(&'static str, Vec<String>)> {
    let disturbed: Vec<String> =
        row.disturbed.iter().map(|it| format!("{} ({})", it.workload, count(it.pods, "pod"))).collect();
    let new_nodes: Vec<String> = row.new_nodes.iter().map(|(name, nodes)| format!("{nodes} {name}")).collect();
    let interruptions = row.interruptions.as_ref().map(|found| match harm(found, most) {
        none if none.is_empty() => vec!["no harm found if the spot nodes of a zone are interrupted".to_owned()],
        found => found,
    });
    let mut loss =
        |survival: &Option<Survival>| survival.as_ref().map(|it| suffering(row, it, most, doubts)).unwrap_or_default();
    let all = [
        ("Do", row.remedy.clone()),
        ("Seeds", Vec::from_iter(row.range.map(|[least, most]| format!("save {} to {}", signed(least), signed(most))))),
        ("New nodes", Vec::from_iter((!new_nodes.is_empty()).then(|| some(&new_nodes, most).join(", ")))),
        ("Disturbs", Vec::from_iter((!disturbed.is_empty()).then(|| some(&disturbed, most).join(", ")))),
        ("Harm", harm(&row.findings, most)),
        ("Interruptions", interruptions.unwrap_or_default()),
        ("Loss of a node", loss(&row.node_loss)),
        ("Loss of a zone", loss(&row.zone_loss)),
        (
            "Staying",
            if ["asConfigured", "together"].contains(&row.kind) {
                some(&row.staying, most.saturating_mul(2))
            } else {
                Vec::new()
            },
        ),
        ("Warning", row.notes.clone()),
    ];
    all.into_iter().filter(|(_, entries)| !entries.is_empty()).collect()
}

/// A remedy in the answer to `--consolidate`.
pub(crate) fn in_brief(row: &Row) -> String {
    let result = match row.saves_dollars_per_month {
        Some(dollars) if dollars > 0.0 => format!("saves {} a month more", rounded(dollars)),
        Some(_) if row.is_sure => "saves nothing by itself".to_owned(),
        Some(_) | None => format!("leaves {}, and the saving is unsure", count(row.nodes, "node")),
    };
    let harm = harm(&row.findings, 1).first().map_or(word(row.verdict).to_owned(), |it| format!("harm: {it}"));
    let notes: String = row.notes.iter().map(|note| format!("; {note}")).collect();
    format!("{}: {result} (simulated: {harm}){notes}", row.remedy.join("; "))
}

impl Savings {
    /// The row with the lowest cost, or without prices with the fewest nodes. It must run all pods.
    fn best(&self) -> &Row {
        let rank = |row: &Row| {
            row.dollars_per_month.filter(|_| self.today.dollars_per_month.is_some()).unwrap_or(row.nodes as f64)
        };
        let known = self.rows().filter(|row| row.dollars_per_month.is_some() || self.today.dollars_per_month.is_none());
        known.filter(|row| row.is_whole()).min_by(|one, other| rank(one).total_cmp(&rank(other))).unwrap_or(&self.today)
    }

    fn safest(&self) -> Option<&Row> {
        safest(&self.today, &self.as_configured, self.rows().skip(1))
    }

    /// What a row saves together with consolidation.
    fn total_saving(&self, row: &Row) -> Option<f64> {
        Some(self.today.dollars_per_month? - row.dollars_per_month?)
    }

    fn headline(&self) -> String {
        let nodes = count(self.today.nodes, "node");
        let unsure = if self.doubts.is_empty() { "" } else { "UNSURE: " };
        let Some(today) = self.today.dollars_per_month else {
            let fewer = self.today.nodes.saturating_sub(self.best().nodes);
            let spare = if fewer > 0 { format!(", of which {fewer} could go") } else { String::new() };
            return format!("{unsure}an unknown cost for {nodes}{spare}");
        };
        let most = self.total_saving(self.best()).unwrap_or(0.0);
        let result = match (self.safest().and_then(|row| Some((row, self.total_saving(row)?))), self.doubts.first()) {
            (Some((row, saved)), _) => {
                let by = if row.kind == "asConfigured" {
                    "consolidation".to_owned()
                } else {
                    format!("consolidation, and {}", row.measure)
                };
                format!(
                    ": {} ({:.0} %) can be saved without harm or new risk ({by})",
                    rounded(saved),
                    100.0 * saved / today
                )
            }
            (None, _) if most <= 0.0 => ", and no simulated measure lowers that".to_owned(),
            (None, Some(doubt)) => format!(", and no saving is known to be safe: {doubt}"),
            (None, None) => format!(": each saving, of up to {}, may bring harm or a new risk", rounded(most)),
        };
        format!("{unsure}{} a month for {nodes}{result}", rounded(today))
    }

    /// Each row with its number, which only the single measures have.
    fn numbered(&self) -> impl Iterator<Item = (String, &Row)> {
        let number =
            |at: usize| if (2..2 + self.measures.len()).contains(&at) { (at - 1).to_string() } else { String::new() };
        self.rows().enumerate().map(move |(at, row)| (number(at), row))
    }

    fn lists(&self, most: usize) -> [(&'static str, Vec<String>); 5] {
        let unhealthy = (!self.unhealthy_before.is_empty()).then(|| some(&self.unhealthy_before, most).join(", "));
        let seeds = format!("the risks of {} stand for all runs (--seeds)", count(self.seeds.len(), "seed"));
        [
            ("Skipped", some(&self.skipped, most)),
            ("Unsure", some(&self.doubts, most.saturating_mul(2))),
            ("Not tried", self.not_tried.clone()),
            ("Unhealthy before", Vec::from_iter(unhealthy)),
            ("Assumed", self.assumptions.iter().cloned().chain([seeds]).collect()),
        ]
    }

    pub fn text(&self, verbose: bool) -> String {
        let most = if verbose { usize::MAX } else { FEW };
        let head = (String::new(), COLUMNS.map(str::to_uppercase));
        let rows = self.numbered().map(|(number, row)| (number, cells(row).map(|cell| printable(&cell).into_owned())));
        let table =
            Vec::from_iter([head].into_iter().chain(rows).map(|(number, cells)| (number, self.shown_cells(cells))));
        let mut lines = vec![printable(&self.headline()).into_owned(), String::new()];
        for (number, cells) in &table {
            let padded = cells.iter().enumerate().map(|(column, cell)| {
                let width = table.iter().map(|(_, cells)| cells[column].chars().count()).max().unwrap_or(0);
                if (1..cells.len() - 3).contains(&column) {
                    format!("  {cell:>width$}")
                } else {
                    format!("  {cell:width$}")
                }
            });
            lines.push(format!("{number:>2}{}", padded.collect::<String>()).trim_end().to_owned());
        }
        lines.extend([String::new()].into_iter().chain(wrapped(LEGEND, LINE, 0)));
        let mut doubts = SortedSet::new();
        for (number, row) in self.numbered() {
            let parts = details(row, most, &mut doubts)
                .into_iter()
                .flat_map(|(title, entries)| titled(&format!("    {title}:"), &entries));
            let parts: Vec<String> = parts.collect();
            if !parts.is_empty() {
                lines.extend(
                    [String::new(), format!("{number:>2}  {}", printable(&row.measure))].into_iter().chain(parts),
                );
            }
        }
        lines.push(String::new());
        lines.extend(self.lists(most).iter().flat_map(|(title, entries)| titled(&format!("{title}:"), entries)));
        lines.iter().map(|line| format!("{line}\n")).collect()
    }

    /// `command` repeats the question. The report can be appended to any file.
    pub fn markdown(&self, command: &str) -> String {
        let row = |(number, row): (String, &Row)| {
            format!("\n| {number} | {} |", cells(row).map(|it| escaped(&it)).join(" | "))
        };
        let rows: String = self.numbered().map(row).collect();
        let table =
            format!("| | {} |\n| --- | --- |{}{}{rows}", COLUMNS.join(" | "), " ---: |".repeat(3), " --- |".repeat(3));
        let mut blocks = vec![format!("### {}", escaped(&self.headline())), table, escaped(LEGEND)];
        blocks.extend(self.rows().filter_map(|row| list(&escaped(&row.measure), &paragraphs(row))));
        blocks.extend(self.lists(FEW).iter().filter_map(|(title, entries)| list(title, entries)));
        format!("\n{}\n\n```sh\n{}\n```\n\n", blocks.join("\n\n"), printable(command))
    }

    /// The table, above the run with the largest safe saving.
    pub fn page(&self) -> Result<Page, NoAnswer> {
        let (trial, answer) = &self.shown;
        let mut page = super::page::page(trial, answer)?;
        let tone = if self.doubts.is_empty() { Tone::Plain } else { Tone::Warn };
        page.subtitle = format!("savings · the map and the timeline show: {}", answer.changes.join(", then "));
        (page.answer.tone, page.answer.label, page.answer.headline) = (tone, "savings".to_owned(), self.headline());
        page.answer.lines = vec![PAGE_LEGEND.to_owned()];
        page.answer.lines.extend(
            self.doubts
                .first()
                .filter(|doubt| !page.answer.headline.contains(*doubt))
                .map(|it| format!("Unsure: {it}")),
        );
        page.figures.clear();
        for (row, when) in [(Some(&self.today), "today"), (self.safest(), "without new risk")] {
            let Some((row, cost)) = row.and_then(|row| Some((row, row.dollars_per_month?))) else { continue };
            page.figures.push(Figure::new(
                rounded(cost),
                &format!("a month for {} {when}", count(row.nodes, "node")),
                Tone::Plain,
            ));
        }
        let mut rows = Vec::from_iter(self.rows());
        rows.order_by_key(|row| (row.kind != "today", self.safest().is_none_or(|safest| !std::ptr::eq(safest, *row))));
        let columns = ["risk"].into_iter().chain(self.shown_cells(COLUMNS)).map(str::to_owned).collect();
        page.table = Some(Table {
            title: "Savings".to_owned(),
            columns,
            rows: rows.into_iter().map(|row| self.table_row(row)).collect(),
        });
        let lists = self.lists(usize::MAX).into_iter();
        page.sections = lists.filter_map(|(title, entries)| super::page::list(title, Tone::Warn, &entries)).collect();
        Ok(page)
    }

    fn table_row(&self, row: &Row) -> TableRow {
        let (tone, risk) = match row.verdict {
            _ if row.kind == "today" => (Tone::Plain, "today"),
            _ if row.is_safe(&self.today) && self.as_configured.is_safe(&self.today) => (Tone::Good, "safe"),
            Verdict::NoHarmFound => (Tone::Warn, "risky"),
            verdict => (super::page::tone(verdict), word(verdict)),
        };
        let mut own = cells(row);
        own[1] = saves(row, self.total_saving(row));
        let cells = [risk.to_owned()].into_iter().chain(self.shown_cells(own)).map(|text| vec![text]).collect();
        TableRow { tone, cells, details: paragraphs(row), ..TableRow::default() }
    }

    /// Without prices, a table has no columns with dollars.
    fn shown_cells<T>(&self, cells: [T; 7]) -> Vec<T> {
        let mut cells = Vec::from(cells);
        if self.rows().all(|row| row.dollars_per_month.is_none()) {
            cells.drain(1..3);
        }
        cells
    }

    /// One bar for the cost after each measure, and one for its nodes.
    pub fn picture(&self) -> Canvas {
        const ROW: f64 = 44.0;
        const LEFTS: [f64; 6] = [MARGIN, 370.0, 900.0, 1120.0, 1290.0, 1440.0];
        let mut canvas = Canvas::new(WIDTH, HEADER + (self.rows().count() + 2) as f64 * ROW);
        canvas.text(MARGIN, 34.0, &shorten(&self.headline(), 115)).size(22.0).bold().draw();
        canvas.text(MARGIN, 62.0, LEGEND).size(15.0).colour(palette::SUBTLE).draw();
        let (paid, saved) = (palette::BLUE.lighter(0.4), palette::GREEN.lighter(0.55));
        legend(
            &mut canvas,
            &[(Swatch::Fill(paid), "remains".to_owned()), (Swatch::Fill(saved), "is saved".to_owned())],
        );
        let titles = [COLUMNS[0], "cost per month", COLUMNS[3], COLUMNS[4], COLUMNS[5], COLUMNS[6]];
        LEFTS
            .iter()
            .zip(titles)
            .for_each(|(left, title)| _ = canvas.text(*left, HEADER + 16.0, title).size(15.0).bold().draw());
        for (at, (number, row)) in self.numbered().enumerate() {
            let (y, [measure, saves, cost, nodes, disturbs, node, zone]) =
                (HEADER + 16.0 + (at + 1) as f64 * ROW, cells(row));
            canvas.rect(MARGIN, y - ROW / 2.0, WIDTH - MARGIN, y - ROW / 2.0 + 1.0, palette::GRID);
            canvas.text(MARGIN, y, &shorten(format!("{number} {measure}").trim(), 42)).size(15.0).draw();
            let since = if number.is_empty() { &self.today } else { &self.as_configured };
            let cost = if saves.is_empty() { cost } else { format!("{cost}, saves {saves}") };
            type Value = fn(&Row) -> f64;
            let bars: [(Value, f64, String); 2] =
                [(|row| row.dollars_per_month.unwrap_or(0.0), 330.0, cost), (|row| row.nodes as f64, 150.0, nodes)];
            for ((value, width, label), left) in bars.into_iter().zip(&LEFTS[1..]) {
                let x = |row: &Row| left + width * value(row) / self.rows().map(value).fold(1e-9, f64::max);
                let end = if value(row) > 0.0 { x(row).max(x(since)) } else { *left };
                canvas.rect(*left, y - 11.0, end, y + 11.0, saved);
                canvas.rect(*left, y - 11.0, x(row), y + 11.0, paid);
                canvas.text(end + 10.0, y, &label).size(15.0).draw();
            }
            let is_safe = |it: &Option<Survival>| it.as_ref().is_none_or(|it| it.survives == Survives::Yes);
            let risks = [
                (disturbs, row.verdict == Verdict::NoHarmFound),
                (node, is_safe(&row.node_loss)),
                (zone, is_safe(&row.zone_loss)),
            ];
            for ((text, is_safe), left) in risks.into_iter().zip(&LEFTS[3..]) {
                canvas
                    .text(*left, y, &text)
                    .size(15.0)
                    .colour(if is_safe { palette::TEXT } else { palette::FAULT })
                    .draw();
            }
        }
        canvas
    }
}

fn paragraphs(row: &Row) -> Vec<String> {
    details(row, FEW, &mut SortedSet::new())
        .into_iter()
        .map(|(title, entries)| format!("{title}: {}", entries.join("; ")))
        .collect()
}

/// The lines of a list, with its title before the first.
fn titled(title: &str, entries: &[String]) -> Vec<String> {
    let lines = entries.iter().flat_map(|entry| wrapped(entry, LINE - title.len() - 1, 2)).enumerate();
    lines.map(|(number, line)| format!("{:1$} {line}", if number == 0 { title } else { "" }, title.len())).collect()
}
