//! The check-up's table of workloads and disruptions, as text, as Markdown and for the page.

use clustersim_base::text::printable;
use clustersim_base::words::{count, listed, span};
use clustersim_base::{Duration, Order};
use clustersim_report::kubectl::table::align;
use clustersim_report::page::{Table, TableRow};

use super::check_up::with_cause;
use super::markdown::escaped;
use super::page::tone;
use super::text::word;
use crate::answer::Verdict;
use crate::check_up::{CLUSTER, Cell, Fate, Round, Topic, WorkloadRow};

impl Topic {
    pub(super) fn title(self) -> &'static str {
        match self {
            Topic::NodeDrain => "node drain",
            Topic::NodeLoss => "node loss",
            Topic::ZoneLoss => "zone loss",
            Topic::Restart => "restart",
        }
    }
}

impl Cell {
    pub(super) fn words(self) -> String {
        let fate = match self.fate {
            Fate::Ok => "ok".to_owned(),
            Fate::EnoughPods { missing, wanted } => format!("ok ({} of {wanted})", wanted - missing),
            Fate::NotJudged => "not judged".to_owned(),
            Fate::Unsure => "unsure".to_owned(),
            Fate::OtherHarm => "harm".to_owned(),
            Fate::BelowBudget => "below budget".to_owned(),
            Fate::FewerPods { missing, wanted } => format!("only {} of {wanted}", wanted - missing),
            Fate::FailedRequests => "requests fail".to_owned(),
            Fate::Blocked => return "blocked".to_owned(),
            Fate::Down { seconds: seconds @ ..120 } => format!("down {seconds} s"),
            Fate::Down { seconds } => format!("down {}", span(Duration::from_secs((seconds + 30) / 60 * 60))),
            Fate::LostMajority => "majority lost".to_owned(),
            Fate::StaysDown => "stays down".to_owned(),
        };
        if self.blocks { format!("blocked, {fate}") } else { fate }
    }
}

impl WorkloadRow {
    /// Its own harm, or else the weakness of the cluster that hits it.
    fn words_for(&self, topic: Topic) -> String {
        match self.cells[&topic].due_to {
            Some(weakness) if self.own[&topic].verdict() > Verdict::Harm => weakness.cell().to_owned(),
            Some(_) => self.own[&topic].words(),
            None => self.cells[&topic].words(),
        }
    }

    fn words(&self) -> Vec<String> {
        [self.name.clone()].into_iter().chain(self.cells.keys().map(|topic| self.words_for(*topic))).collect()
    }

    /// `node drain and restart: ok; zone loss: down 6 min`
    pub(super) fn sentence(&self) -> String {
        let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
        for topic in self.cells.keys() {
            let cell = self.words_for(*topic);
            match groups.iter_mut().find(|(words, _)| *words == cell) {
                Some((_, topics)) => topics.push(topic.title()),
                None => groups.push((cell, vec![topic.title()])),
            }
        }
        if let [(words, _)] = &groups[..] {
            return format!("{words} in each disruption");
        }
        Vec::from_iter(groups.iter().map(|(words, topics)| format!("{}: {words}", listed(topics)))).join("; ")
    }
}

impl Round {
    pub(super) fn real_workloads(&self) -> impl Iterator<Item = &WorkloadRow> {
        self.workloads.iter().filter(|row| row.name != CLUSTER)
    }

    /// The number of workloads that suffer harm, or block a change, for reasons of their own.
    pub(super) fn at_risk(&self) -> usize {
        self.real_workloads().filter(|row| row.own_worst().verdict() <= Verdict::Harm).count()
    }

    fn titles(&self) -> Vec<String> {
        ["workload"].into_iter().chain(self.topics.iter().map(|it| it.topic.title())).map(str::to_owned).collect()
    }

    /// The rows to show, and a sentence about the others. A long table omits those that are ok.
    /// Without a limit, it also has those that suffer only from a weakness of the cluster.
    fn first_rows(&self, most: Option<usize>) -> (Vec<&WorkloadRow>, Option<String>) {
        let mut shown = Vec::from_iter(&self.workloads);
        shown.order_by_key(|row| (row.suffers_only_from_cluster(), row.own_worst().gravity()));
        let Some(most) = most else { return (shown, None) };
        let mut of_cluster = shown.split_off(shown.partition_point(|row| !row.suffers_only_from_cluster()));
        of_cluster.retain(|row| row.name != CLUSTER);
        let mut others = Vec::new();
        if shown.len() > most {
            others = shown.split_off(shown.partition_point(|row| row.own_worst().fate != Fate::Ok).min(most));
        }
        let mut parts = Vec::new();
        for (verdicts, words) in [
            (&[Verdict::Blocked, Verdict::Harm][..], "at risk"),
            (&[Verdict::Unsure], "unsure"),
            (&[Verdict::NoHarmFound], "ok"),
        ] {
            let rows = others.iter().filter(|row| verdicts.contains(&row.own_worst().verdict())).count();
            parts.extend((rows > 0).then(|| format!("{rows} {words}")));
        }
        let mut sentences = Vec::new();
        if !others.is_empty() {
            sentences.push(format!("{}: {}", count(others.len(), "more workload"), parts.join(", ")));
        }
        if !of_cluster.is_empty() {
            let suffer = if of_cluster.len() == 1 { "suffers" } else { "suffer" };
            sentences.push(format!("{} {suffer} only from the cluster", count(of_cluster.len(), "workload")));
        }
        (shown, (!sentences.is_empty()).then(|| sentences.join("; ")))
    }

    pub(super) fn table_lines(&self, most: Option<usize>) -> Vec<String> {
        let (shown, others) = self.first_rows(most);
        let mut lines = Vec::new();
        if !shown.is_empty() {
            let mut rows = vec![self.titles().join("\t")];
            rows.extend(shown.iter().map(|row| Vec::from_iter(row.words().iter().map(|it| printable(it))).join("\t")));
            lines.extend(align(&rows.join("\n"), 0, 2).lines().map(|line| format!("  {}", line.trim_end())));
        }
        lines.extend(others.map(|others| format!("  {others} (--verbose shows all)")));
        lines
    }

    pub(super) fn markdown_table(&self, most: usize) -> Option<String> {
        let (shown, others) = self.first_rows(Some(most));
        if shown.is_empty() {
            return others;
        }
        let line =
            |cells: Vec<String>| format!("| {} |", Vec::from_iter(cells.iter().map(|it| escaped(it))).join(" | "));
        let mut lines = vec![line(self.titles()), format!("|{}", " --- |".repeat(self.topics.len() + 1))];
        lines.extend(shown.iter().map(|row| line(row.words())));
        lines.extend(others.map(|others| format!("\n{others}")));
        Some(lines.join("\n"))
    }

    pub(super) fn page_table(&self) -> Table {
        let mut rows = Vec::new();
        for row in self.first_rows(None).0 {
            let label = if row.verdict() == Verdict::NoHarmFound { "ok" } else { word(row.verdict()) };
            rows.push(TableRow {
                tone: tone(row.verdict()),
                cells: [label.to_owned()].into_iter().chain(row.words()).map(|text| vec![text]).collect(),
                details: row
                    .findings
                    .iter()
                    .map(|(topic, it)| format!("{}: {}", topic.title(), with_cause(it)))
                    .collect(),
                ..TableRow::default()
            });
        }
        Table { title: "Workloads".to_owned(), columns: [vec![String::new()], self.titles()].concat(), rows }
    }
}
