//! The key figures of a run: recovery after each fault, traffic of each service, and totals.

use clustersim_analysis::Model;
use clustersim_analysis::model::path_name;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::Record;

use crate::sweep::Outcome;
use crate::sweep::figure;

/// A figure of a run. Its value is in millionths of the unit, so that comparisons need no rounding.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Figure {
    /// `fault1.default/web.ready_again_after`, `traffic.default/web.ok`, `counts.pods`.
    pub name: String,
    /// The same in words: `power loss of worker-3: default/web ready again`.
    pub words: String,
    /// `None` if it did not happen.
    pub value: Option<i64>,
    pub unit: &'static str,
}

/// All figures of a run that baselines have, in the order of reports. Baselines that compare
/// the digest, and those of earlier versions, lack the recovery from steps.
pub fn figures(record: &Record, with_steps: bool) -> Vec<Figure> {
    let outcome = Outcome::from_record(record);
    let mut recovery = figure::recovery_figures(std::slice::from_ref(&outcome));
    recovery.retain(|figure| with_steps || !matches!(figure.source, figure::Source::Step(_)));
    recovery.iter().map(|figure| measured(figure, &outcome)).chain(others(record)).collect()
}

/// A figure of sweeps with its value in one run.
pub fn measured(figure: &figure::Figure, outcome: &Outcome) -> Figure {
    let source = match figure.source {
        figure::Source::All => String::new(),
        _ => format!("{}: ", figure.source_words(std::slice::from_ref(outcome))),
    };
    let object = figure.workload.as_deref().map_or_else(String::new, |name| format!("{name} "));
    Figure {
        name: figure.name(),
        words: format!("{source}{object}{}", figure.what.words()),
        value: figure.value_in(outcome).map(|micros| i64::try_from(micros).unwrap_or(i64::MAX)),
        unit: figure.what.unit(),
    }
}

/// The figures that are not about recovery: the requests to each Service, and totals.
pub fn others(record: &Record) -> Vec<Figure> {
    let mut figures: Vec<Figure> = Vec::new();
    let model = Model::new(record);
    let mut count = |name: &str, words: &str, number: u64, unit: &'static str| {
        let value = i64::try_from(number).unwrap_or(i64::MAX).saturating_mul(1_000_000);
        figures.push(Figure { name: name.to_owned(), words: words.to_owned(), value: Some(value), unit });
    };
    for traffic in &model.traffic {
        let service = path_name(traffic.service);
        for (name, words, requests) in [
            ("ok", "answered", traffic.sum(|bucket| bucket.ok)),
            ("refused", "refused", traffic.sum(|bucket| bucket.refused)),
            ("reset", "reset", traffic.sum(|bucket| bucket.reset)),
            ("timeout", "timed out", traffic.sum(|bucket| bucket.timeout)),
        ] {
            count(&format!("traffic.{service}.{name}"), &format!("{service} requests {words}"), requests, "requests");
        }
    }
    if let Some(study) = &record.study {
        let placed = study.placements.iter().filter(|placement| placement.node.is_some()).count();
        count("study.placed", "pods placed", placed as u64, "pods");
        for percent in clustersim_report::summary::study::shown_loads(study.curve.columns.len()) {
            let column = study.curve.columns.get(percent).copied().unwrap_or_default();
            let mut share = |what: &str, hundredths: Option<u32>| {
                let value = hundredths.map(|hundredths| i64::from(hundredths) * 10_000);
                let (name, words) = (format!("study.{what}_at_{percent}"), format!("{what} at {percent} % load"));
                figures.push(Figure { name, words, value, unit: "per cent" });
            };
            share("allocation", column.allocation);
            share("fragmentation", column.fragment);
        }
        return figures;
    }
    if let Some(docker) = &record.docker {
        for life in docker.lives() {
            count(
                &format!("docker.{}.starts", life.name),
                &format!("{} started", life.name),
                life.starts.len() as u64,
                "starts",
            );
        }
        for served in &docker.requests {
            let (name, failed) = (&served.container, served.failed.len() as u64);
            count(&format!("docker.{name}.failed"), &format!("{name} failed requests"), failed, "requests");
        }
        return figures;
    }
    let restarts = model.pods.iter().map(|pod| u64::from(pod.restarts)).sum();
    let elections = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. })).count();
    count("counts.pods", "pods in the run", model.pods.len() as u64, "pods");
    count("counts.restarts", "container restarts", restarts, "restarts");
    count("counts.etcd_elections", "etcd leader elections", elections as u64, "elections");
    count("counts.revisions", "writes to etcd", record.counts.revisions, "revisions");
    count("counts.facts", "recorded facts", record.facts.len() as u64, "facts");
    figures
}

/// A value with up to six decimal places; `-` if it did not happen.
pub fn shown(value: Option<i64>) -> String {
    let Some(value) = value else { return "-".to_owned() };
    let sign = if value < 0 { "-" } else { "" };
    let (whole, rest) = (value.unsigned_abs() / 1_000_000, value.unsigned_abs() % 1_000_000);
    let text = format!("{sign}{whole}.{rest:06}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// The difference with its sign.
pub fn change(was: Option<i64>, is: Option<i64>) -> String {
    match (was, is) {
        (Some(was), Some(is)) if is > was => format!("+{}", shown(Some(is - was))),
        (Some(was), Some(is)) => shown(Some(is - was)),
        (Some(_), None) => "gone".to_owned(),
        (None, Some(_)) => "new".to_owned(),
        (None, None) => String::new(),
    }
}
