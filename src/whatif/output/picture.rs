//! `whatif.png`: both runs of one seed side by side, with one row for each object that differs.

use clustersim_analysis::difference::Course;
use clustersim_analysis::levels::{Gauge, Level};
use clustersim_base::text::shorten;
use clustersim_base::words::grouped;
use clustersim_base::{Duration, SortedMap, SortedSet, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};
use clustersim_objects::{Key, Kind};
use clustersim_report::picture::axis::{Panel, round_up};
use clustersim_report::picture::legend;
use clustersim_simulator::engine::cloud::bill::Bill;

use super::text::headline;
use crate::answer::Answer;
use crate::savings::HOURS_PER_MONTH;

const MOST_ROWS: usize = 6;
/// The height of a panel, and of a row with its caption.
const PANEL: f64 = 110.0;
const ROW: f64 = 156.0;
/// The width of the numbers beside a panel.
const LABELS: f64 = 56.0;

/// The caption of a row about the nodes, its value and its colour.
type FleetRow = (&'static str, fn(&Bill) -> f64, Colour);

const FLEET: [FleetRow; 2] = [
    ("Nodes", |bill| bill.nodes as f64, palette::OTHER),
    ("Their cost in dollars per month", |bill| bill.hourly.dollars() * HOURS_PER_MONTH, palette::GREEN),
];

/// One object, or a total, in both runs.
struct Row {
    caption: String,
    kind: Kind,
    gauges: [Option<Gauge>; 2],
}

impl Row {
    fn of_object(answer: &Answer, key: &Key) -> Row {
        let unit = if key.kind() == Kind::Service {
            "endpoints"
        } else if key.kind() == Kind::Node {
            "pods that a drain must evict"
        } else if key.kind() == Kind::PodDisruptionBudget {
            "ready pods; only those above the dashes may be evicted"
        } else {
            "pods"
        };
        let gauges = answer.runs.each_ref().map(|run| run.gauges.get(key).cloned());
        Row { caption: format!("{}, {unit}", shorten(&key.to_string(), 95 - unit.len())), kind: key.kind(), gauges }
    }
}

/// Rows for the whole cluster, if more workloads are harmed than the picture has rows.
fn totals(answer: &Answer) -> Vec<Row> {
    let row = |caption: String, of: fn(&Level) -> [u64; 2]| {
        let gauges = answer.runs.each_ref().map(|run| Some(total(run, of)));
        Row { caption, kind: Kind::Deployment, gauges }
    };
    if answer.harmed.len() <= MOST_ROWS {
        return Vec::new();
    }
    vec![
        row(format!("Pods of all workloads ({} workloads are harmed)", grouped(answer.harmed.len() as u64)), |it| {
            [it.ready.min(it.wanted), it.wanted]
        }),
        row("Workloads with a ready pod".to_owned(), |it| {
            [u64::from(it.ready.min(it.wanted) > 0), u64::from(it.wanted > 0)]
        }),
    ]
}

/// The sums over all workloads of the ready and wanted numbers that `of` returns.
fn total(run: &Course, of: fn(&Level) -> [u64; 2]) -> Gauge {
    let mut steps: SortedMap<Time, [i64; 2]> = SortedMap::new();
    for (_, gauge) in run.gauges.iter().filter(|(key, _)| key.kind().is_workload()) {
        let mut last = [0; 2];
        for (at, level) in &gauge.levels {
            let (now, step) = (of(level).map(|it| it as i64), steps.entry(*at).or_default());
            *step = [step[0] + now[0] - last[0], step[1] + now[1] - last[1]];
            last = now;
        }
    }
    let (mut sum, mut gauge) = ([0; 2], Gauge::default());
    for (at, step) in steps {
        sum = [sum[0] + step[0], sum[1] + step[1]];
        gauge.levels.push((at, Level { ready: sum[0] as u64, wanted: sum[1] as u64, ..Level::default() }));
    }
    gauge
}

pub fn draw(answer: &Answer) -> Canvas {
    let keys = rows(answer);
    let rows: Vec<Row> =
        totals(answer).into_iter().chain(keys.into_iter().map(|key| Row::of_object(answer, key))).collect();
    let rows = &rows[..rows.len().min(MOST_ROWS)];
    let fleet = answer.nodes.as_ref().filter(|nodes| !nodes.summary.is_empty());
    let measures = fleet.map_or(&[][..], |fleet| &FLEET[..if fleet.more_dollars_per_hour.is_some() { 2 } else { 1 }]);
    let first = HEADER + 66.0 + measures.len() as f64 * ROW;
    let mut canvas = Canvas::new(WIDTH, first + (rows.len() + 1) as f64 * ROW + 24.0);
    canvas.text(MARGIN, 34.0, &shorten(&headline(answer), 115)).size(22.0).bold().draw();
    let subtitle = format!("{}  ·  seed {}  ·  {}", answer.cluster, answer.shown_seed, answer.changes.join(", then "));
    canvas.text(MARGIN, 62.0, &shorten(&subtitle, 180)).size(15.0).colour(palette::SUBTLE).draw();
    let swatches = [
        (Swatch::Fill(palette::BLUE.lighter(0.65)), "ready"),
        (Swatch::Dashes(palette::TEXT), "desired by a workload, needed by a Service or budget"),
        (Swatch::Hatch(palette::BACKGROUND, palette::VERMILLION.lighter(0.25)), "missing, or not evicted"),
        (Swatch::Line(palette::STEP), "a change begins"),
    ];
    legend(&mut canvas, &swatches.map(|(swatch, label)| (swatch, label.to_owned())));
    let failures = answer.runs.each_ref().map(failures);
    for (column, (run, title)) in answer.runs.iter().zip(["Without the change", "With the change"]).enumerate() {
        let width = WIDTH / 2.0 - MARGIN;
        let left = MARGIN + LABELS + column as f64 * width;
        canvas.text(left, HEADER + 16.0, title).size(19.0).bold().draw();
        let panel = |row: usize| {
            let top = first + row as f64 * ROW;
            Panel {
                left,
                top,
                right: left + width - LABELS - 12.0,
                bottom: top + PANEL,
                start: run.begin,
                end: run.end,
            }
        };
        for (number, (measure, fleet)) in measures.iter().zip(fleet.into_iter().cycle()).enumerate() {
            let top = HEADER + 66.0 + number as f64 * ROW;
            course(&mut canvas, &Panel { top, bottom: top + PANEL, ..panel(0) }, measure, &fleet.courses, column);
        }
        for (number, row) in rows.iter().enumerate() {
            let all = row.gauges.iter().flatten().flat_map(|gauge| &gauge.levels);
            let most = all.map(|(_, level)| level.ready.max(target(row.kind, level))).max().unwrap_or(0);
            let most = frame(&mut canvas, &panel(number), &row.caption, most);
            if let Some(gauge) = &row.gauges[column] {
                levels(&mut canvas, &panel(number), row.kind, gauge, most);
            }
        }
        let last = panel(rows.len());
        let caption = format!(
            "Failed {}requests per second, all Services that had endpoints",
            if answer.test_traffic { "test " } else { "" }
        );
        let most = frame(&mut canvas, &last, &caption, failures.iter().flatten().copied().max().unwrap_or(0));
        for (second, failed) in (0..).zip(&failures[column]).filter(|(_, failed)| **failed > 0) {
            let [from, until] = [second, second + 1].map(|second| last.x(run.begin + Duration::from_secs(second)));
            canvas.rect(from, last.y(*failed as f64, most), until.max(from + 1.5), last.bottom, palette::VERMILLION);
        }
        for panel in (0..=rows.len()).map(panel) {
            let marks = if column == 1 { &answer.marks[..] } else { &[] };
            for at in marks {
                canvas.line(&[(panel.x(*at), panel.top), (panel.x(*at), panel.bottom)], palette::STEP, 2.0);
            }
        }
        last.time_labels(&mut canvas);
    }
    canvas
}

/// The objects with findings, then other workloads that differ. If there are none: any workloads.
pub(crate) fn rows(answer: &Answer) -> Vec<&Key> {
    let [without, with] = &answer.runs;
    let found = answer.findings.iter().filter(|it| it.seeds.contains(&answer.shown_seed)).flat_map(|it| &it.gauges);
    let workloads = || with.gauges.keys().filter(|key| key.kind().is_workload());
    let differs = |key: &&Key| without.gauges.get(*key).is_none_or(|other| other.levels != with.gauges[*key].levels);
    let mut seen = SortedSet::new();
    let keys =
        found.chain(workloads().filter(differs)).filter(|key| with.gauges.contains_key(*key) && seen.insert(*key));
    let keys: Vec<&Key> = keys.take(MOST_ROWS).collect();
    if keys.is_empty() { workloads().take(MOST_ROWS).collect() } else { keys }
}

pub(crate) fn target(kind: Kind, level: &Level) -> u64 {
    if kind.is_workload() || kind == Kind::Node { level.wanted } else { level.needed }
}

/// The failed requests of each second. A Service that never has an endpoint would hide the others.
pub(crate) fn failures(run: &Course) -> Vec<u64> {
    let served = run.requests.iter().filter(|(key, _)| run.gauges.get(*key).is_some_and(|it| it.last().peak > 0));
    let served: Vec<_> = served.map(|(_, seconds)| seconds).collect();
    let mut failed = vec![0; served.iter().map(|all| all.seconds()).max().unwrap_or(0) as usize];
    for all in served {
        for second in all.failing() {
            failed[second as usize] += all.within(second..second + 1).failed;
        }
    }
    failed
}

/// Draws the caption and the axes of a panel for values up to `most`. Returns the value at its top.
fn frame(canvas: &mut Canvas, panel: &Panel, caption: &str, most: u64) -> f64 {
    let top = round_up((most as f64 * 1.1).max(most as f64 + 1.0));
    canvas.text(panel.left, panel.top - 14.0, caption).size(14.0).draw();
    panel.ground(canvas);
    panel.time_grid(canvas);
    panel.value_axis(canvas, top, |value| if value.fract() == 0.0 { grouped(value as u64) } else { String::new() });
    top
}

/// Draws the fleet of one run, on a scale that suits both.
fn course(canvas: &mut Canvas, panel: &Panel, row: &FleetRow, courses: &[Vec<(Time, Bill)>; 2], column: usize) {
    let (caption, value, colour) = *row;
    let most = courses.iter().flatten().map(|(_, bill)| value(bill)).fold(0.0, f64::max);
    let (most, mut line) = (frame(canvas, panel, caption, most.ceil() as u64), Vec::new());
    let ends = courses[column].iter().skip(1).map(|(at, _)| *at).chain([panel.end]);
    for ((from, bill), until) in courses[column].iter().zip(ends).filter(|(it, _)| it.0 < panel.end) {
        let (from, until, y) = (panel.x(*from), panel.x(until.min(panel.end)), panel.y(value(bill), most));
        canvas.rect(from, y, until, panel.bottom, colour.lighter(0.65));
        line.extend([(from, y), (until, y)]);
    }
    canvas.line(&line, colour, 2.0);
}

fn levels(canvas: &mut Canvas, panel: &Panel, kind: Kind, gauge: &Gauge, most: f64) {
    let (mut ready, mut wanted) = (Vec::new(), Vec::new());
    for (from, until, level) in gauge.spans(panel.end) {
        let (from, until) = (panel.x(from), panel.x(until));
        let [has, needs] = [level.ready, target(kind, &level)].map(|pods| panel.y(pods as f64, most));
        canvas.rect(from, has, until, panel.bottom, palette::BLUE.lighter(0.65));
        if needs < has || (kind == Kind::Node && needs > has) {
            canvas.hatch(
                from,
                needs.min(has),
                until,
                needs.max(has),
                palette::BACKGROUND,
                palette::VERMILLION.lighter(0.25),
            );
        }
        ready.extend([(from, has), (until, has)]);
        wanted.extend([(from, needs), (until, needs)]);
    }
    for points in [&mut ready, &mut wanted] {
        points.dedup();
    }
    canvas.line(&ready, palette::BLUE, 2.0);
    canvas.dashes(&wanted, palette::TEXT, 1.5);
}
