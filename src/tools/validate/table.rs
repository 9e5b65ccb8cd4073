//! The results of a validation: a table for the terminal, `validation.csv`, `validation.json` and
//! `validation.png`. Times are in seconds.

use std::fmt::Write;
use std::io;
use std::path::Path;

use clustersim_base::ranks::{median, percentile};
use clustersim_base::words::some_of;
use clustersim_base::{Duration, SortedSet, text};
use clustersim_real::control::Lag;
use clustersim_report::{ReportError, folder};

use super::milestones::{MilestoneRank, MilestoneUnit};
use super::{MilestoneResults, Profile, Validation, picture, refutation};
use crate::two_samples::{Ruling, mostly};

/// Formats microseconds as seconds, and a count as it is.
pub(super) fn number(unit: MilestoneUnit, value: i64) -> String {
    match unit {
        MilestoneUnit::Count => value.to_string(),
        MilestoneUnit::Time => {
            format!("{}{}.{:03}", if value < 0 { "-" } else { "" }, value.abs() / 1_000_000, value.abs() / 1000 % 1000)
        }
    }
}

fn cells(row: &MilestoneResults) -> [String; 9] {
    let unit = row.milestone.unit;
    let of = |values: &[u64], which: fn(&[u64]) -> u64| match values {
        [] => "-".to_owned(),
        values => number(unit, which(values).cast_signed()),
    };
    let p95 = |values: &[u64]| percentile(values, 95);
    let (low, high) = row.comparison.interval;
    [
        text::printable(&row.milestone.name).into_owned(),
        of(&row.predicted, median),
        of(&row.predicted, p95),
        of(&row.measured, median),
        of(&row.measured, p95),
        format!("{} .. {}", number(unit, low), number(unit, high)),
        number(unit, row.comparison.tolerance.cast_signed()),
        format!("{:.2} ({:.2})", row.comparison.distance, row.comparison.p),
        row.comparison.verdict.name().to_owned() + if row.is_paired { ", by pairs" } else { "" },
    ]
}

/// The verdict of the whole.
fn headline(validation: &Validation) -> String {
    if validation.is_busy {
        return "INCONCLUSIVE: this host is too busy; end other programs, and try again".to_owned();
    }
    if let Some(verdict) = [Ruling::Refuted, Ruling::Inconclusive].into_iter().find(|it| validation.count(*it) > 0) {
        let rows = validation.rows.iter().filter(|row| row.comparison.verdict == verdict);
        let names = some_of(rows.map(|row| format!("\"{}\"", text::printable(&row.milestone.name))));
        return format!("{}: {names}", verdict.name().to_uppercase());
    }
    let (confirmed, all) = (validation.count(Ruling::Confirmed), validation.rows.len());
    if !validation.confirmed() {
        "NOT MEASURABLE: these runs can't answer the scenario's question, and refute nothing".to_owned()
    } else if confirmed == all {
        "CONFIRMED: each milestone".to_owned()
    } else {
        format!("CONFIRMED: {confirmed} of {all} milestones; the rest is too short or too random to tell")
    }
}

/// The median of sorted values, with its unit.
pub(super) fn amount(unit: MilestoneUnit, values: &[u64]) -> String {
    let symbol = if unit == MilestoneUnit::Time { " s" } else { "" };
    if values.is_empty() { "never".to_owned() } else { number(unit, median(values).cast_signed()) + symbol }
}

/// The headline, the answers to the scenario's question, and the other milestones that fail.
fn lead(validation: &Validation) -> String {
    let mut text = headline(validation);
    let is_failure = |row: &MilestoneResults| matches!(row.comparison.verdict, Ruling::Refuted | Ruling::Inconclusive);
    for row in &validation.rows {
        if row.milestone.rank == MilestoneRank::Detail && (validation.is_busy || !is_failure(row)) {
            continue;
        }
        let time = |values: &[u64]| amount(row.milestone.unit, values);
        let mut compared = row.runs.0.clone();
        compared.retain(|(seed, _)| !row.is_paired || row.runs.1.iter().any(|(real, _)| real == seed));
        let predicted = time(&super::sorted(&compared, |reached| reached.phase));
        let seeds = match row.predicted.len() {
            _ if row.is_paired => " for the same seeds".to_owned(),
            some if some > 0 && !mostly(some, validation.seeds) => format!(" in {some} of {} seeds", validation.seeds),
            _ => String::new(),
        };
        let (name, verdict) = (text::printable(&row.milestone.name), row.comparison.verdict.name());
        let _ = write!(text, "\n  {name}: predicted {predicted}{seeds}, measured {} ({verdict})", time(&row.measured));
    }
    text + "\n\n"
}

/// The meaning of the rarer verdicts in the table.
fn legend(validation: &Validation) -> String {
    let mut text = match validation.noise {
        Some(noise) => format!("not measurable: the phase is below the noise of {} ms, or the host explains its difference\n", noise.as_millis()),
        None => {
            "the profile lacks this host's noise, so even the shortest phases are judged: calibrate again, without --quick\n".to_owned()
        }
    };
    if validation.count(Ruling::WithinChance) > 0 {
        text += "within chance: the seeds differ as much among themselves, so only a larger --repeat can confirm it\n";
    }
    if validation.rows.iter().any(|row| row.is_paired) {
        text += "by pairs: the difference is that between each real run and the simulated run of its seed\n";
    }
    text
}

/// The answer for the terminal. `is_verbose` adds the table of all milestones.
pub fn text(validation: &Validation, is_verbose: bool) -> String {
    if let Some(cluster) = &validation.cluster {
        return super::cluster::text(validation, cluster);
    }
    let mut text = lead(validation);
    if is_verbose {
        text += &details(validation);
    }
    let _ = writeln!(
        text,
        "{}, runtime {}: {} of {} milestones confirmed; {} seeds predicted, {} runs measured, {} invalid",
        validation.scenario,
        validation.runtime,
        validation.count(Ruling::Confirmed),
        validation.rows.len(),
        validation.seeds,
        validation.repeats,
        validation.invalid.len(),
    );
    let _ = writeln!(text, "a right prediction has any milestone refuted in at most 1 of {} tries", refutation::ONE_IN);
    if validation.count(Ruling::Refuted) == 0 && validation.rows.iter().any(|row| row.is_suspect) {
        let runs = refutation::least_runs(validation.rows.len());
        let _ = writeln!(
            text,
            "the runs differ from the prediction, but to refute it, {runs} or more must agree: raise --repeat"
        );
    }
    for means in &validation.links {
        text += &means.line();
    }
    for note in &validation.notes {
        let _ = writeln!(text, "on this host, {}", text::printable(note));
    }
    for why in SortedSet::from_iter(&validation.invalid) {
        let _ = writeln!(text, "invalid: {why}");
    }
    text
}

/// All milestones, and the state of the host.
fn details(validation: &Validation) -> String {
    let heads =
        ["milestone", "predicted", "p95", "measured", "p95", "difference, 99 %", "tolerance", "KS (p)", "verdict"];
    let mut lines = vec![heads.map(str::to_owned)];
    lines.extend(validation.rows.iter().map(cells));
    let mut text = crate::layout::columns(&lines, true) + "\n";
    let _ = writeln!(
        text,
        "each time counts from the beginning of its phase; the tolerance is {} % of it, and at least {} ms",
        validation.options.tolerance_milli / 10,
        validation.options.tolerance.as_millis()
    );
    text += &legend(validation);
    if let Some((count, cpu, memory)) = most_used(validation) {
        let (cpu, tenths) = (number(MilestoneUnit::Time, (cpu.nanos() / 1000).cast_signed()), (memory * 10) >> 20);
        let _ = writeln!(
            text,
            "containers at the end: at most {count}, none used more than {cpu} s of CPU and {}.{} MiB of memory",
            tenths / 10,
            tenths % 10
        );
    }
    let share = |lag: &Lag| {
        format!("{}.{:02} %", lag.late * 100 / lag.wakes.max(1), lag.late * 10_000 / lag.wakes.max(1) % 100)
    };
    let lags = validation.lags.iter().map(|(process, lag)| format!("{process} {}", share(lag)));
    let _ = writeln!(
        text,
        "woken more than {} ms late: {}; the latest by {} ms",
        Lag::LATE_NANOS / 1_000_000,
        lags.collect::<Vec<_>>().join(", "),
        validation.worst_lag_nanos() / 1_000_000
    );
    text + "\n"
}

/// Over all runs: the most containers at the end, and the most CPU time and memory that one had
/// used.
fn most_used(validation: &Validation) -> Option<(usize, Duration, u64)> {
    let all = || validation.stats.iter().flatten();
    let cpu = all().map(|one| one.cpu).max()?;
    Some((validation.stats.iter().map(Vec::len).max()?, cpu, all().map(|one| one.memory_bytes).max()?))
}

/// The table of a profile: medians and 95th percentiles in milliseconds.
pub fn profile(profile: &Profile) -> String {
    let about = &profile.provenance;
    let millis = |nanos: u64| format!("{}.{:03}", nanos / 1_000_000, nanos / 1000 % 1000);
    let both = |samples: &[u64]| format!("{} / {}", millis(median(samples)), millis(percentile(samples, 95)));
    let load = |milli: u64| format!("{}.{:02}", milli / 1000, milli / 10 % 100);
    let mut text = format!("{:<16}", format!("{}, ms", profile.runtime));
    for level in &profile.sandbox {
        let _ = write!(text, "{:>20}", format!("{} at once", level.at_once));
    }
    text.push('\n');
    for (name, levels) in profile.verbs() {
        let _ = write!(text, "{name:<16}");
        for column in &profile.sandbox {
            let level = levels.iter().find(|level| level.at_once == column.at_once);
            let _ = write!(text, "{:>20}", level.map_or_else(|| "-".to_owned(), |level| both(&level.nanos)));
        }
        text.push('\n');
    }
    for starts in &profile.pod_starts {
        let name = format!("{} pods at once", starts.at_once);
        let _ =
            writeln!(text, "{name:<16}{:>20} for the first, {} for the last", both(&starts.first), both(&starts.last));
    }
    for (name, samples) in profile.alone().into_iter().filter(|(_, samples)| !samples.is_empty()) {
        let _ = writeln!(text, "{name:<16}{:>20}", both(samples));
    }
    if let Some(rehearsal) = &profile.rehearsal {
        let cpu = rehearsal.cpu_per_message;
        let noise = profile.noise().map(|noise| format!(", with a noise of {}", millis(noise.nanos())));
        let [etcd, api_server, others] = [cpu.etcd, cpu.api_server, cpu.others].map(millis);
        let _ = writeln!(text, "{:<16}{:>20}{}", "six pods ready", both(&rehearsal.starts), noise.unwrap_or_default());
        let _ = writeln!(text, "mean CPU time for a message: etcd {etcd}, API server {api_server}, others {others}");
    }
    let engine = about.engine.as_deref().map(|engine| format!(", engine {engine}")).unwrap_or_default();
    let (before, after) = (load(about.load_before_milli), load(about.load_after_milli));
    let _ = writeln!(
        text,
        "median / 95th percentile; {} cores, Linux {}{engine}; load {before} before, {after} after",
        about.cores, about.kernel
    );
    text
}

const TABLE: &str = "validation.csv";
const JSON_FILE: &str = "validation.json";
const PROFILE: &str = "validation-profile.json";
const PICTURE: &str = "validation.png";

/// The names of the files that [`write`] writes.
pub fn files() -> Vec<String> {
    [TABLE, JSON_FILE, PROFILE].map(str::to_owned).into_iter().chain(folder::pictures::files(PICTURE)).collect()
}

pub fn write(validation: &Validation, dir: &Path) -> Result<(), ReportError> {
    let write_profile = |profile: &Profile| folder::write(dir, PROFILE, |path| std::fs::write(path, profile.json()));
    folder::write(dir, TABLE, |path| write_table(validation, path))
        .and(validation.profile.as_ref().map_or(Ok(()), write_profile))
        .and(folder::write(dir, JSON_FILE, |path| std::fs::write(path, json(validation))))
        .and(folder::pictures::write(dir, PICTURE, || picture::draw(validation)))
}

/// The number of a run is its seed, so the predicted and the measured run of the same number had
/// the same random choices.
fn write_table(validation: &Validation, path: &Path) -> io::Result<()> {
    let mut csv = csv::Writer::from_path(path)?;
    csv.write_record(["milestone", "unit", "kind", "run", "value", "phase"])?;
    for row in &validation.rows {
        let unit = row.milestone.unit;
        for (kind, values) in [("predicted", &row.runs.0), ("measured", &row.runs.1)] {
            for (seed, reached) in values {
                let [value, phase] = [reached.value, reached.phase].map(|value| match unit {
                    MilestoneUnit::Time => format!("{}.{:06}", value / 1_000_000, value % 1_000_000),
                    MilestoneUnit::Count => value.to_string(),
                });
                let unit = if unit == MilestoneUnit::Time { "s" } else { "count" };
                csv.write_record(
                    [row.milestone.name.as_str(), unit, kind, &seed.to_string(), &value, &phase].map(text::cell),
                )?;
            }
        }
    }
    csv.flush()
}

pub fn json(validation: &Validation) -> String {
    let rows: Vec<_> = validation.rows.iter().map(json_of_row).collect();
    let of_process = |(process, lag): (&String, &Lag)| {
        let worst = lag.worst_nanos as f64 / 1e9;
        (process.clone(), serde_json::json!({ "wakes": lag.wakes, "late": lag.late, "worst_seconds": worst }))
    };
    let lags: serde_json::Map<_, _> = validation.lags.iter().map(of_process).collect();
    let whole = serde_json::json!({
        "format": 1,
        "scenario": validation.scenario,
        "runtime": validation.runtime,
        "links": validation.links.iter().map(|means| serde_json::json!({ "cuts": means.cuts, "delays": means.delays })).collect::<Vec<_>>(),
        "cluster": validation.cluster,
        "tolerance_floor_seconds": validation.options.tolerance.as_secs_f64(),
        "seeds": validation.seeds,
        "repeats": validation.repeats,
        "invalid": validation.invalid,
        "notes": validation.notes,
        "containers": most_used(validation).map(|(count, cpu, memory)| {
            serde_json::json!({ "atEnd": count, "cpuSeconds": cpu.nanos() as f64 / 1e9, "memoryBytes": memory })
        }),
        "worst_lag_seconds": validation.worst_lag_nanos() as f64 / 1e9,
        "lag": lags,
        "noise_seconds": validation.noise.map(Duration::as_secs_f64),
        "busy": validation.is_busy,
        "false_refutation_chance": validation.cluster.is_none().then_some(1.0 / refutation::ONE_IN as f64),
        "confirmed": validation.confirmed(),
        "milestones": rows,
    });
    format!("{whole:#}\n")
}

fn json_of_row(row: &MilestoneResults) -> serde_json::Value {
    let scale = if row.milestone.unit == MilestoneUnit::Time { 1e6 } else { 1.0 };
    let of = |value: u64| value as f64 / scale;
    let both = |values: &[u64]| {
        let median = (!values.is_empty()).then(|| of(median(values)));
        serde_json::json!({ "runs": values.len(), "median": median, "p95": median.map(|_| of(percentile(values, 95))) })
    };
    let comparison = &row.comparison;
    let interval = |(low, high): (i64, i64)| [low as f64 / scale, high as f64 / scale];
    let [predicted, measured] = [&row.runs.0, &row.runs.1].map(|side| super::sorted(side, |reached| reached.value));
    serde_json::json!({
        "name": row.milestone.name,
        "predicted": both(&predicted),
        "measured": both(&measured),
        "interval": interval(crate::two_samples::interval(&row.milestone.name, &predicted, &measured)),
        "phase": {
            "predicted": both(&row.predicted),
            "measured": both(&row.measured),
            "interval": interval(comparison.interval),
        },
        "tolerance": of(comparison.tolerance),
        "asked": row.milestone.rank == MilestoneRank::Question,
        "paired": row.is_paired,
        "ks": comparison.distance,
        "p": comparison.p,
        "verdict": comparison.verdict.name(),
    })
}
