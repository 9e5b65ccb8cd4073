//! `sweep.csv`: one row per run, by variation, then by seed.

use clustersim_base::text::cell;
use clustersim_report::tables::seconds;

use super::SweepResults;

/// The columns are the varied fields, `seed`, `digest`, `held`, `expectations_failed`,
/// `violations`, then each figure: recovery, failed requests, and the other metrics. A figure is
/// empty if it did not happen.
pub fn csv(results: &SweepResults) -> Vec<u8> {
    let sweep = results.sweep;
    let figures = results.figures();
    let mut writer = csv::Writer::from_writer(Vec::new());
    let mut header: Vec<String> = sweep.vary.iter().map(|vary| vary.path.clone()).collect();
    header.extend(["seed", "digest", "held", "expectations_failed", "violations"].map(str::to_owned));
    header.extend(figures.iter().map(|figure| figure.name()));
    let mut rows = vec![header];
    for (number, outcome) in results.outcomes.iter().enumerate() {
        let (variation, seed) = sweep.run(number);
        let mut row = sweep.variations[variation].values.clone();
        let failed = outcome.expectations.iter().filter(|verdict| !verdict.held).count();
        row.extend([seed.to_string(), outcome.digest.clone(), outcome.held().to_string(), failed.to_string()]);
        row.push(outcome.violations.len().to_string());
        row.extend(figures.iter().map(|figure| match figure.value_in(&outcome.readings) {
            None => String::new(),
            Some(value) if figure.metric.unit().is_count() => figure.metric.unit().shown(value),
            Some(micros) => seconds(u128::from(micros) * 1_000),
        }));
        rows.push(row);
    }
    for row in rows {
        writer.write_record(row.iter().map(|text| cell(text))).expect("rows of one length can be written to memory");
    }
    writer.into_inner().expect("memory can be written")
}
