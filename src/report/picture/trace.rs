//! `waits.png` and `gantt.png`: how long the pods of a trace wait and run, by queue.

use std::cmp::Reverse;

use clustersim_analysis::batch::{BatchPods, Waits};
use clustersim_base::maths::ln;
use clustersim_base::text::shorten;
use clustersim_base::words::{count, span};
use clustersim_base::{Duration, Name, Order, SortedMap, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};

use super::axis::Panel;
use super::{header, marks};
use crate::Report;
use crate::model::Pod;

/// The marks on the axis of waits, in seconds.
const TICKS: [(u64, &str); 9] = [
    (0, "0"),
    (1, "1 s"),
    (10, "10 s"),
    (60, "1 min"),
    (600, "10 min"),
    (3600, "1 h"),
    (21_600, "6 h"),
    (86_400, "1 day"),
    (864_000, "10 days"),
];
/// A curve has at most this many steps, and a Gantt chart this many rows.
const MOST_STEPS: usize = 400;
const MOST_ROWS: usize = 240;
const CHART_HEIGHT: f64 = 720.0;

fn batch<'a>(report: &'a Report) -> &'a BatchPods {
    BatchPods::of(&report.model).expect("the picture applies to runs with a trace")
}

/// The queues with the most pods, each with its colour.
fn coloured_queues(pods: &BatchPods) -> Vec<((&Name, &Waits), Colour)> {
    let mut queues = Vec::from_iter(&pods.queues);
    queues.order_by_key(|(_, waits)| Reverse(waits.0.len()));
    queues.into_iter().zip(palette::WORKLOADS).collect()
}

pub fn draw_waits(report: &Report) -> Canvas {
    let pods = batch(report);
    let mut curves = vec![("all pods".to_owned(), &pods.waits, palette::TEXT)];
    for ((queue, waits), colour) in coloured_queues(pods) {
        curves.push((format!("queue {}", shorten(queue, 24)), waits, colour));
    }
    let legend = curves
        .iter()
        .map(|(name, waits, colour)| (Swatch::Line(*colour), format!("{name}: mean {}", span(waits.mean()))));
    let mut canvas = Canvas::new(WIDTH, 720.0);
    header(&mut canvas, report, "Waits for a node", &Vec::from_iter(legend));
    let panel = Panel {
        left: 110.0,
        top: HEADER + 40.0,
        right: WIDTH - 2.0 * MARGIN,
        bottom: 650.0,
        start: Time::ZERO,
        end: Time::ZERO,
    };
    let more = if pods.queues.len() >= curves.len() { "; waits.csv also has the smaller queues" } else { "" };
    let rest = match pods.waits.0.len().saturating_sub(pods.bound) {
        0 => more.to_owned(),
        waiting => format!("; {} got no node, and count until the end", count(waiting, "pod")),
    };
    panel.caption(&mut canvas, &format!("Share of the pods of the whole run that waited at most this long{rest}"));
    panel.ground(&mut canvas);
    panel.value_axis(&mut canvas, 100.0, |share| format!("{share:.0} %"));
    let longest = pods.waits.percentile(100).max(Duration::from_secs(1));
    let x = |wait: Duration| {
        panel.left + (panel.right - panel.left) * ln(1.0 + wait.as_secs_f64()) / ln(1.0 + longest.as_secs_f64())
    };
    for (seconds, label) in TICKS.into_iter().filter(|(seconds, _)| *seconds <= longest.as_secs()) {
        let x = x(Duration::from_secs(seconds));
        canvas.rect(x - 0.5, panel.top, x + 0.5, panel.bottom + 5.0, palette::GRID);
        canvas.text(x, panel.bottom + 17.0, label).size(13.0).colour(palette::SUBTLE).centre().draw();
    }
    canvas
        .text(WIDTH / 2.0, panel.bottom + 42.0, "wait (logarithmic)")
        .size(13.0)
        .colour(palette::SUBTLE)
        .centre()
        .draw();
    for (_, Waits(waits), colour) in curves {
        let steps = waits.len().min(MOST_STEPS);
        let y = |step: usize| panel.y(step as f64, steps as f64);
        let wait_at = |step: usize| x(waits[step * waits.len() / steps - 1]);
        for step in 1..=steps {
            let next = if step < steps { wait_at(step + 1) } else { panel.right };
            canvas.rect(wait_at(step) - 1.0, y(step), wait_at(step) + 1.0, y(step - 1), colour);
            canvas.rect(wait_at(step) - 1.0, y(step) - 1.0, next + 1.0, y(step) + 1.0, colour);
        }
    }
    canvas
}

/// The attempts of some pods that are spread evenly over those in the window, and the number of
/// all.
fn rows<'a>(report: &'a Report) -> (Vec<Vec<&'a Pod<'a>>>, usize) {
    let model = &report.model;
    let replaced = &batch(report).replaced;
    let successors = SortedMap::from_iter(replaced.iter().map(|(later, earlier)| (*earlier, *later)));
    let attempts =
        |first| std::iter::successors(Some(first), |it| successors.get(it).copied()).map(|it| &model.pods[it]);
    let mut firsts = batch(report).firsts_of_trace.clone();
    if report.is_part() {
        firsts.retain(|first| attempts(*first).any(|pod| report.window.overlaps(pod.created, end_of(pod, report))));
    }
    let shown = firsts.iter().step_by(firsts.len().div_ceil(MOST_ROWS).max(1));
    (shown.map(|first| attempts(*first).collect()).collect(), firsts.len())
}

fn end_of(pod: &Pod, report: &Report) -> Time {
    pod.finished().or(pod.deleted.map(|deleted| deleted.at)).unwrap_or(report.model.end)
}

pub fn draw_gantt(report: &Report) -> Canvas {
    let (rows, all) = rows(report);
    let queues = coloured_queues(batch(report));
    let other = if queues.is_empty() { palette::BLUE } else { palette::OTHER };
    let mut legend = vec![(Swatch::Fill(palette::BORDER), "waits".to_owned())];
    legend.extend(
        queues
            .iter()
            .map(|((queue, _), colour)| (Swatch::Fill(*colour), format!("runs in queue {}", shorten(queue, 24)))),
    );
    if queues.iter().map(|((_, waits), _)| waits.0.len()).sum::<usize>() < batch(report).waits.0.len() {
        legend.push((Swatch::Fill(other), "runs".to_owned()));
    }
    legend.push((Swatch::Fill(palette::FAULT), "runs, and is interrupted".to_owned()));

    let height = (CHART_HEIGHT / rows.len().max(1) as f64).floor().min(22.0);
    let bottom = height * rows.len() as f64;
    let panel = Panel {
        left: 190.0,
        top: 0.0,
        right: WIDTH - MARGIN,
        bottom,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &panel, &mut Canvas::new(WIDTH, 100.0));
    let top = HEADER + 40.0 + labels.height();
    let panel = Panel { top, bottom: top + bottom, ..panel };
    let mut canvas = Canvas::new(WIDTH, panel.bottom + 64.0);
    header(&mut canvas, report, "Pods of the trace over time", &legend);
    let caption = format!("{} of {}, in the order of their arrival", rows.len(), count(all, "pod"));
    canvas.text(panel.left, HEADER + 18.0, &caption).size(15.0).bold().draw();
    panel.ground(&mut canvas);
    panel.time_grid(&mut canvas);
    for (number, attempts) in rows.iter().enumerate() {
        let y = top + height * number as f64;
        if number % (16.0 / height).ceil() as usize == 0 {
            canvas
                .text(panel.left - 10.0, y + height / 2.0, &shorten(attempts[0].key.name(), 22))
                .size(12.0)
                .right()
                .draw();
        }
        let mut bar = |from, until, colour| {
            if report.window.overlaps(from, until) {
                canvas.rect(panel.x(from), y, panel.x(until).max(panel.x(from) + 1.5), y + height * 0.85, colour);
            }
        };
        for pod in attempts {
            let end = end_of(pod, report);
            bar(pod.created, pod.bound.map_or(end, |(at, _)| at), palette::BORDER);
            if let Some((bound, _)) = pod.bound {
                let of_queue = queues.iter().find(|((queue, _), _)| Some(*queue) == report.model.queue_of(pod));
                bar(
                    bound,
                    end,
                    if pod.is_interrupted() { palette::FAULT } else { of_queue.map_or(other, |(_, colour)| *colour) },
                );
            }
        }
    }
    marks::lines(report, &panel, &mut canvas);
    panel.time_labels(&mut canvas);
    labels.draw(&mut canvas, top - 6.0, top);
    canvas
}
