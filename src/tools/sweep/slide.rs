//! `figure.png`: one figure in one large panel, with large type, fit for a slide.
//!
//! It has a lane for each workload or Service, for each fault or step, and for each group of runs:
//! a single run, the variations of a sweep, or the two runs of a comparison. A name that is the
//! same in all lanes is not repeated in their labels.

use std::path::Path;

use clustersim_analysis::metrics::{Figure, Metric, Source, Unit, figures};
use clustersim_base::text::shorten;
use clustersim_base::words::{count, grouped};
use clustersim_base::{Order, SortedSet};
use clustersim_canvas::{Canvas, Colour, palette};
use clustersim_manifest::{InputError, nearest};
use clustersim_report::ReportError;
use clustersim_report::folder::pictures::{self, remove};
use clustersim_report::picture::axis::round_up;

use super::statistics::ValueDistribution;
use super::{Outcome, SweepResults, SweepSummary};

/// The file in the output folder.
pub const FILE: &str = "figure.png";

const WIDTH: f64 = 1600.0;
const HEIGHT: f64 = 900.0;
const MARGIN: f64 = 60.0;
/// The panel's edges. Labels are on its left, and values on its right.
const LEFT: f64 = 430.0;
const RIGHT: f64 = 1190.0;
const TOP: f64 = 190.0;
const BOTTOM: f64 = 770.0;
const MOST_LANES: usize = 8;
/// The colours of the groups. The first two are those of `compare.png`.
const COLOURS: [Colour; 5] = [palette::BLUE, palette::ORANGE, palette::GREEN, palette::PURPLE, palette::SKY];

/// The figure that `--figure` names.
#[derive(Clone, Debug)]
pub struct WantedFigure {
    metric: Metric,
    /// The fault or step and the workload, as in `fault1.default/web.ready_again_after`. `None` for
    /// all of them.
    of: Option<String>,
}

/// Runs that share a lane, and what distinguishes them from the others. It is empty if there is
/// only one group.
pub struct LaneGroup<'o> {
    pub label: String,
    pub outcomes: &'o [Outcome],
}

impl WantedFigure {
    /// Parses `readyAgain`, or the name of one figure as in `sweep.csv`.
    pub fn parse(text: &str) -> Result<WantedFigure, InputError> {
        let (of, name) = text.rsplit_once('.').map_or((None, text), |(of, name)| (Some(of.to_owned()), name));
        let plain = |name: &str| name.replace('_', "").to_lowercase();
        let is_same = |metric: &Metric| plain(name) == plain(metric.name()) || plain(name) == plain(&short(*metric));
        match offered().find(is_same) {
            Some(metric) => Ok(WantedFigure { metric, of }),
            None => {
                let names = Vec::from_iter(offered().map(short));
                let error = InputError::new("--figure", None, "", format!("there is no figure \"{name}\""));
                let all = names.join(", ");
                Err(error.expecting(all).suggesting(name, names.iter().map(String::as_str)))
            }
        }
    }

    fn is(&self, figure: &Figure) -> bool {
        let name = figure.name();
        figure.metric == self.metric && self.of.as_ref().is_none_or(|of| name == format!("{of}.{}", self.metric.name()))
    }
}

/// The help of `--figure`.
pub fn help() -> String {
    "Also write figure.png: this one figure in a large panel, for a slide. NAME is a metric such as readyAgain, \
     failedRequests or cost, or a name from sweep.csv such as fault1.default/web.ready_again_after. The error for an \
     unknown name lists all metrics"
        .to_owned()
}

fn offered() -> impl Iterator<Item = Metric> {
    Metric::listed().filter(|metric| !metric.is_total())
}

/// `readyAgain` for `ready_again_after`.
fn short(metric: Metric) -> String {
    let name = metric.name();
    let name = name.strip_suffix("_after").or_else(|| name.strip_suffix("_seconds")).unwrap_or(name);
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| name + &word[..1].to_uppercase() + &word[1..])
}

/// `replicas=6` for `workload[0].spec.replicas=6`, or only the value if even that is too long.
fn short_setting(setting: &str) -> &str {
    let Some((path, value)) = setting.split_once('=') else { return setting };
    let end = &setting[path.rfind('.').map_or(0, |dot| dot + 1)..];
    if end.chars().count() <= LETTERS { end } else { value }
}

/// The length of a line of a lane's name.
const LETTERS: usize = 25;

/// A short name of each variation.
pub(super) fn labels(sweep: &super::Sweep) -> Vec<String> {
    let mut all = Vec::new();
    for (variation, short) in sweep.variations.iter().zip(super::settings::labels(sweep)) {
        let settings =
            sweep.vary.iter().zip(&variation.values).map(|(varied, value)| format!("{}={value}", varied.path));
        let label = settings.map(|setting| short_setting(&setting).to_owned()).collect::<Vec<_>>().join(", ");
        all.push(if label.chars().count() <= LETTERS { label } else { short });
    }
    all
}

/// The picture of a sweep.
pub fn of_sweep(wanted: &WantedFigure, results: &SweepResults, summary: &SweepSummary) -> Result<Canvas, InputError> {
    let group = |(number, label)| LaneGroup { label, outcomes: results.outcomes_of(number) };
    let groups: Vec<LaneGroup> = labels(results.sweep).into_iter().enumerate().map(group).collect();
    let seeds = format!("{}, seeds {} to {}", summary.name, summary.first_seed, summary.last_seed);
    draw(wanted, &seeds, &groups)
}

/// The names of the files that [`write`] writes, if a figure is wanted.
pub fn files(is_wanted: bool) -> Vec<String> {
    if is_wanted { pictures::files(FILE).into() } else { Vec::new() }
}

/// Writes the picture, or removes that of an earlier run. Returns the error of a picture that could
/// not be drawn.
pub fn write(drawn: Option<Result<Canvas, InputError>>, folder: &Path) -> Result<Option<InputError>, ReportError> {
    match drawn {
        Some(Ok(canvas)) => pictures::write(folder, FILE, || canvas).map(|()| None),
        Some(Err(error)) => remove(folder, FILE).map(|()| Some(error)),
        None => remove(folder, FILE).map(|()| None),
    }
}

/// A row of the panel.
struct Lane {
    object: String,
    source: Source,
    cause: String,
    group: String,
    colour: Colour,
    runs: usize,
    /// The runs in which the figure was due, and did not happen.
    never: usize,
    values: Option<ValueDistribution>,
}

/// Draws the figure. `about` names the scenario and its runs. Fails if no run has such a figure.
pub fn draw(wanted: &WantedFigure, about: &str, groups: &[LaneGroup]) -> Result<Canvas, InputError> {
    let mut lanes = lanes(wanted, groups)?;
    let more = lanes.len().saturating_sub(MOST_LANES);
    if more > 0 {
        lanes.order_by_key(|lane| std::cmp::Reverse(lane.values.as_ref().map(ValueDistribution::max)));
        lanes.truncate(MOST_LANES);
    }
    let metric = wanted.metric;
    let differ = |of: fn(&Lane) -> &str| lanes.iter().map(of).collect::<SortedSet<_>>().len() > 1;
    let (objects, causes) = (differ(|lane| &lane.object), differ(|lane| &lane.cause));
    let mut canvas = Canvas::new(WIDTH, HEIGHT);
    canvas.text(MARGIN, 68.0, metric.row().definition).size(44.0).bold().draw();
    let mut subtitle = Vec::new();
    if !causes && !lanes[0].cause.is_empty() {
        let link = match lanes[0].source {
            Source::All | Source::Start | Source::Unknown => "",
            Source::Fault(_) | Source::Drawn(_) | Source::Step(_) if metric.is_since_fault() => "after ",
            Source::Fault(_) | Source::Drawn(_) | Source::Step(_) | Source::Autoscaler => "because of ",
            Source::Client | Source::Load | Source::Behaviour => "because of ",
        };
        subtitle.push(format!("{link}{}", lanes[0].cause));
    }
    subtitle.push(about.to_owned());
    canvas.text(MARGIN, 124.0, &shorten(&subtitle.join("  ·  "), 100)).size(25.0).colour(palette::SUBTLE).draw();
    let most = lanes.iter().filter_map(|lane| lane.values.as_ref().map(ValueDistribution::max)).max().unwrap_or(0);
    let scale = axis(&mut canvas, metric, most as f64 / 1e6);
    let height = ((BOTTOM - TOP) / lanes.len() as f64).min(190.0);
    let first = (TOP + BOTTOM - height * lanes.len() as f64) / 2.0;
    for (place, lane) in lanes.iter().enumerate() {
        let middle = first + (place as f64 + 0.5) * height;
        let mut names: Vec<&str> = Vec::new();
        names.extend((!lane.group.is_empty()).then_some(lane.group.as_str()));
        // A name that is the same in all lanes is needed only if they have no other.
        let has_object = objects || (lane.group.is_empty() && !causes);
        names.extend(has_object.then_some(lane.object.as_str()).filter(|name| !name.is_empty()));
        names.extend(causes.then_some(lane.cause.as_str()).filter(|name| !name.is_empty()));
        draw_names(&mut canvas, &names, middle);
        draw_values(&mut canvas, metric, lane, middle, (height * 0.5).min(70.0), &scale);
    }
    if more > 0 {
        let text = format!("and {} with smaller values", count(more, "more lane"));
        canvas.text(MARGIN, HEIGHT - 30.0, &text).size(20.0).colour(palette::SUBTLE).draw();
    }
    Ok(canvas)
}

fn lanes(wanted: &WantedFigure, groups: &[LaneGroup]) -> Result<Vec<Lane>, InputError> {
    let all: Vec<Vec<Figure>> = groups.iter().map(|group| figures(group.outcomes)).collect();
    let mut found: Vec<Figure> = all.iter().flatten().filter(|figure| wanted.is(figure)).cloned().collect();
    found.order();
    found.dedup();
    // The sum over all causes is shown if there are no causes, or if it was asked for.
    if wanted.of.is_none() && found.iter().any(|figure| figure.source != Source::All) {
        found.retain(|figure| figure.source != Source::All);
    }
    if found.is_empty() {
        let names: Vec<String> = all.iter().flatten().map(Figure::name).collect();
        let of = wanted.of.as_ref().map_or_else(String::new, |of| format!("{of}."));
        let name = format!("{of}{}", wanted.metric.name());
        let mut error = InputError::new("--figure", None, "", format!("no run has a figure {name}"));
        error.suggestion = nearest(&name, names.iter().map(String::as_str)).map(Into::into);
        return Err(error);
    }
    let mut lanes = Vec::new();
    for figure in &found {
        for (place, group) in groups.iter().enumerate() {
            let outcomes = group.outcomes;
            lanes.push(Lane {
                object: figure.subject.clone().unwrap_or_default(),
                source: figure.source.clone(),
                cause: groups
                    .iter()
                    .map(|group| figure.source_words(group.outcomes))
                    .find(|words| !words.is_empty())
                    .unwrap_or_default()
                    .to_owned(),
                group: group.label.clone(),
                colour: COLOURS[place % COLOURS.len()],
                runs: outcomes.len(),
                never: outcomes.iter().filter(|outcome| figure.is_overdue_in(&outcome.readings)).count(),
                values: ValueDistribution::new(
                    outcomes.iter().filter_map(|outcome| figure.value_in(&outcome.readings)),
                ),
            });
        }
    }
    Ok(lanes)
}

/// Draws the horizontal axis from 0, and returns the position of a value.
fn axis(canvas: &mut Canvas, metric: Metric, most: f64) -> impl Fn(u64) -> f64 + use<> {
    let step = round_up((most * 1.05 / 5.0).max(0.001));
    let step = if metric.unit().is_count() { step.ceil() } else { step };
    let steps = (most * 1.05 / step).ceil().max(1.0);
    let x = move |value: f64| LEFT + (RIGHT - LEFT) * value / (step * steps);
    for tick in 0..=steps as u32 {
        let value = step * f64::from(tick);
        canvas.rect(x(value) - 1.0, TOP, x(value) + 1.0, BOTTOM, palette::GRID);
        canvas.text(x(value), BOTTOM + 26.0, &number(value)).size(22.0).colour(palette::SUBTLE).centre().draw();
    }
    canvas
        .text((LEFT + RIGHT) / 2.0, BOTTOM + 66.0, metric.unit().name())
        .size(24.0)
        .colour(palette::SUBTLE)
        .centre()
        .draw();
    move |value| x(value as f64 / 1e6)
}

/// With separators, and decimal places only for small values.
fn number(value: f64) -> String {
    if value >= 100.0 || value.fract() == 0.0 {
        return grouped(value.round() as u64);
    }
    let decimals = if value >= 10.0 { 1 } else { 2 };
    format!("{value:.decimals$}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Writes the names of a lane, the first one in bold. A single long name gets two lines.
fn draw_names(canvas: &mut Canvas, names: &[&str], middle: f64) {
    let first = names.first().map(|name| match name.chars().count() > LETTERS {
        true => name.split(", ").map(short_setting).collect::<Vec<_>>().join(", "),
        false => (*name).to_owned(),
    });
    let names: Vec<&str> = first.as_deref().into_iter().chain(names.iter().skip(1).copied()).collect();
    let names = match &names[..] {
        [name] if name.chars().count() > LETTERS => {
            let space = name.char_indices().take(LETTERS).filter(|(_, letter)| *letter == ' ').last();
            space.map_or_else(|| vec![*name], |(at, _)| vec![&name[..at], &name[at + 1..]])
        }
        names => names.to_vec(),
    };
    let first = middle - (names.len().saturating_sub(1) as f64) * 14.0;
    for (line, name) in names.iter().enumerate() {
        let text = shorten(name.strip_prefix("default/").unwrap_or(name), if line == 0 { LETTERS } else { 32 });
        let label = canvas.text(LEFT - 20.0, first + line as f64 * 30.0, &text).right();
        if line == 0 {
            label.size(26.0).bold().draw()
        } else {
            label.size(20.0).colour(palette::SUBTLE).draw()
        };
    }
}

/// Draws a bar for one run. Several runs are a band from the lowest to the highest value, with a
/// mark for each run and for the median.
fn draw_values(canvas: &mut Canvas, metric: Metric, lane: &Lane, middle: f64, height: f64, x: &impl Fn(u64) -> f64) {
    let (top, bottom, right) = (middle - height / 2.0, middle + height / 2.0, RIGHT + 24.0);
    let unit = if metric.unit() == Unit::Seconds { " s" } else { "" };
    let shown = |value: u64| format!("{}{unit}", metric.unit().shown(value));
    let Some(values) = &lane.values else {
        let (words, colour) =
            if lane.never > 0 { ("never", palette::FAULT) } else { ("not affected", palette::SUBTLE) };
        canvas.text(right, middle, words).size(30.0).bold().colour(colour).draw();
        return;
    };
    if lane.runs == 1 {
        canvas.rect(x(0), top, x(values.max()).max(x(0) + 3.0), bottom, lane.colour);
        canvas.text(right, middle, &shown(values.max())).size(34.0).bold().draw();
        return;
    }
    canvas.rect(x(values.min()), top, x(values.max()).max(x(values.min()) + 3.0), bottom, lane.colour.lighter(0.75));
    for &value in &values.values {
        canvas.rect(x(value) - 1.0, top, x(value) + 1.0, bottom, lane.colour.lighter(0.3));
    }
    let median = x(values.median());
    canvas.rect(median - 4.0, top - 8.0, median + 4.0, bottom + 8.0, palette::TEXT);
    canvas.text(right, middle - 16.0, &format!("median {}", shown(values.median()))).size(28.0).bold().draw();
    let range = format!("{} to {}", shown(values.min()), shown(values.max()));
    canvas.text(right, middle + 16.0, &range).size(20.0).colour(palette::SUBTLE).draw();
    if lane.never > 0 {
        let text = format!("never in {}", count(lane.never, "run"));
        canvas.text(right, middle + 42.0, &text).size(20.0).colour(palette::FAULT).draw();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_have_short_names_and_those_of_the_table() {
        for (text, metric, of) in [
            ("readyAgain", Metric::ReadyAgain, None),
            ("ready_again_after", Metric::ReadyAgain, None),
            ("failedRequests", Metric::FailedRequests, None),
            ("fault1.default/web.ready_again_after", Metric::ReadyAgain, Some("fault1.default/web")),
        ] {
            let wanted = WantedFigure::parse(text).unwrap();
            assert_eq!((wanted.metric, wanted.of.as_deref()), (metric, of), "{text}");
        }
        let error = WantedFigure::parse("readyAgian").unwrap_err().to_string();
        assert!(
            error.starts_with("--figure: there is no figure \"readyAgian\" (expected detected, evicted, "),
            "{error}"
        );
        assert!(error.ends_with("did you mean \"readyAgain\"?)"), "{error}");
        assert_eq!(SortedSet::from_iter(offered().map(short)).len(), offered().count(), "short names differ");
    }
}
