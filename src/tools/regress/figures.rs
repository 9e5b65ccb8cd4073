//! The key figures of a run: recovery after each fault, traffic of each service, and totals.

use clustersim_protocol::wire::fact::What;
use clustersim_report::Model;
use clustersim_report::model::path_name;
use clustersim_simulator::engine::record::Record;

use crate::sweep::Outcome;
use crate::sweep::figure;

/// A figure of a run. Its value is in millionths of the unit, so that comparisons need no rounding.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Figure {
    /// `fault1.default/web.ready_again_after`, `traffic.default/web.ok`, `counts.pods`.
    pub name: String,
    /// `None` if it did not happen.
    pub value: Option<i64>,
    pub unit: &'static str,
}

/// All figures of a run that baselines have, in the order of reports. Baselines that compare
/// the digest, and those of earlier versions, lack the recovery from steps.
pub fn figures(record: &Record, with_steps: bool) -> Vec<Figure> {
    let outcome = Outcome::of(record);
    let mut figures: Vec<Figure> = figure::recovery_figures(std::slice::from_ref(&outcome))
        .into_iter()
        .filter(|figure| with_steps || !matches!(figure.source, figure::Source::Step(_)))
        .map(|figure| Figure {
            name: figure.name(),
            value: figure.of(&outcome).map(|micros| i64::try_from(micros).unwrap_or(i64::MAX)),
            unit: figure.what.unit(),
        })
        .collect();
    figures.extend(others(record));
    figures
}

/// The figures that are not about recovery: the requests to each Service, and totals.
pub fn others(record: &Record) -> Vec<Figure> {
    let mut figures: Vec<Figure> = Vec::new();
    let model = Model::new(record);
    let mut count = |name: String, number: u64, unit: &'static str| {
        let value = i64::try_from(number).unwrap_or(i64::MAX).saturating_mul(1_000_000);
        figures.push(Figure { name, value: Some(value), unit });
    };
    for traffic in &model.traffic {
        let service = path_name(traffic.service);
        count(format!("traffic.{service}.ok"), traffic.sum(|bucket| bucket.ok), "requests");
        count(format!("traffic.{service}.refused"), traffic.sum(|bucket| bucket.refused), "requests");
        count(format!("traffic.{service}.reset"), traffic.sum(|bucket| bucket.reset), "requests");
        count(format!("traffic.{service}.timeout"), traffic.sum(|bucket| bucket.timeout), "requests");
    }
    if let Some(study) = &record.study {
        let placed = study.placements.iter().filter(|placement| placement.node.is_some()).count();
        count("study.placed".to_owned(), placed as u64, "pods");
        for percent in clustersim_report::summary::study::shown_loads(study.curve.columns.len()) {
            let column = study.curve.columns.get(percent).copied().unwrap_or_default();
            let mut share = |what: &str, hundredths: Option<u32>| {
                let value = hundredths.map(|hundredths| i64::from(hundredths) * 10_000);
                figures.push(Figure { name: format!("study.{what}_at_{percent}"), value, unit: "per cent" });
            };
            share("allocation", column.allocation);
            share("fragmentation", column.fragment);
        }
        return figures;
    }
    if let Some(docker) = &record.docker {
        for life in docker.lives() {
            count(format!("docker.{}.starts", life.name), life.starts as u64, "starts");
        }
        for served in &docker.requests {
            count(format!("docker.{}.failed", served.container), served.failed.len() as u64, "requests");
        }
        return figures;
    }
    let restarts = model.pods.iter().map(|pod| u64::from(pod.restarts)).sum();
    let elections = record.facts.iter().filter(|entry| matches!(entry.fact.what, What::BecameLeader { .. })).count();
    count("counts.pods".to_owned(), model.pods.len() as u64, "pods");
    count("counts.restarts".to_owned(), restarts, "restarts");
    count("counts.etcd_elections".to_owned(), elections as u64, "elections");
    count("counts.revisions".to_owned(), record.counts.revisions, "revisions");
    count("counts.facts".to_owned(), record.facts.len() as u64, "facts");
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
