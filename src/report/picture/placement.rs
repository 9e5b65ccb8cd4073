//! `placement.png`: the pods on each node over time. Each node has a lane and each pod a bar. Large
//! clusters get a heat map of ready pods.

use clustersim_base::text::shorten;
use clustersim_base::{Order, Time};
use clustersim_canvas::{Canvas, Colour, HEADER, MARGIN, Swatch, WIDTH, palette};

use super::axis::Panel;
use super::{header, marks, nothing, placement_map, zones};
use crate::Report;
use crate::model::{Pod, PodState};

const TITLE: &str = "Where the pods ran";
/// The limits for lanes of nodes and for rows of bars. Above them a bar would be thinner than three
/// pixels, so a heat map is drawn.
const MOST_LANES: usize = 60;
const MOST_BARS: usize = 320;
const LABELS: f64 = 190.0;

pub fn draw(report: &Report) -> Canvas {
    if report.model.nodes.is_empty() {
        return nothing(report, TITLE, "The cluster has no nodes.");
    }
    if report.model.nodes.len() <= MOST_LANES {
        let lanes = lanes(report);
        if lanes.iter().map(|lane| lane.rows.max(1)).sum::<usize>() <= MOST_BARS {
            return bars(report, &lanes);
        }
    }
    placement_map::draw(report, TITLE)
}

/// The lane of a node.
struct Lane {
    /// `None` for the pods that have no node yet.
    node: Option<usize>,
    zone: usize,
    first_of_zone: bool,
    pods: Vec<(usize, usize)>,
    rows: usize,
}

fn lanes(report: &Report) -> Vec<Lane> {
    let model = &report.model;
    let mut on: Vec<Vec<(Time, Time, usize)>> = vec![Vec::new(); model.nodes.len()];
    let mut waiting = Vec::new();
    // Shorter waits than two pixels are not shown.
    let short = report.window.end.since(report.window.start).scale(2, 1300);
    for (index, pod) in model.pods.iter().enumerate() {
        let until = pod.removed.unwrap_or(model.end);
        if let Some((bound, node)) = pod.bound.filter(|(bound, _)| report.window.overlaps(*bound, until)) {
            on[node].push((bound, until, index));
        }
        let bound = pod.bound.map_or(until, |(bound, _)| bound);
        if bound.since(pod.created) > short && report.window.overlaps(pod.created, bound) {
            waiting.push((pod.created, bound, index));
        }
    }
    let mut lanes = Vec::new();
    for (zone, (_, nodes)) in zones(report).into_iter().enumerate() {
        for (at, node) in nodes.into_iter().enumerate() {
            let (pods, rows) = stack(std::mem::take(&mut on[node]));
            lanes.push(Lane { node: Some(node), zone, first_of_zone: at == 0, pods, rows });
        }
    }
    if !waiting.is_empty() {
        let (pods, rows) = stack(waiting);
        lanes.push(Lane { node: None, zone: usize::MAX, first_of_zone: true, pods, rows });
    }
    lanes
}

/// Assigns each interval to the first row that is free. Returns the row of each pod and the number
/// of rows.
fn stack(mut intervals: Vec<(Time, Time, usize)>) -> (Vec<(usize, usize)>, usize) {
    intervals.order();
    let mut free: Vec<Time> = Vec::new();
    let mut rows = Vec::new();
    for (from, until, pod) in intervals {
        let row = free.iter().position(|&since| since <= from).unwrap_or(free.len());
        if row == free.len() {
            free.push(until);
        }
        free[row] = until;
        rows.push((pod, row));
    }
    (rows, free.len())
}

fn bars(report: &Report, lanes: &[Lane]) -> Canvas {
    let model = &report.model;
    let rows: usize = lanes.iter().map(|lane| lane.rows.max(1)).sum();
    let bar = (760.0 / rows as f64).clamp(3.0, 22.0).floor();
    const PAD: f64 = 5.0;
    let height: f64 = lanes.iter().map(|lane| lane.rows.max(1) as f64 * bar + 2.0 * PAD).sum();
    let mut canvas = Canvas::new(WIDTH, 100.0);
    let mut panel = Panel {
        left: MARGIN + LABELS,
        top: HEADER,
        right: WIDTH - MARGIN,
        bottom: HEADER + height,
        start: report.window.start,
        end: report.window.end,
    };
    let labels = marks::labels(report, &panel, &mut canvas);
    panel.top += labels.height() + 4.0;
    panel.bottom = panel.top + height;
    let mut canvas = Canvas::new(WIDTH, panel.bottom + 62.0);
    let (colours, legend) = legend(report);
    header(&mut canvas, report, TITLE, &legend);

    let mut top = panel.top;
    for (index, lane) in lanes.iter().enumerate() {
        let bottom = top + lane.rows.max(1) as f64 * bar + 2.0 * PAD;
        if index % 2 == 0 {
            canvas.rect(panel.left, top, panel.right, bottom, palette::LANE);
        }
        top = bottom;
    }
    let hit: Vec<Vec<usize>> = model.faults().iter().map(|fault| model.nodes_hit(fault)).collect();
    let mut top = panel.top;
    for lane in lanes {
        let bottom = top + lane.rows.max(1) as f64 * bar + 2.0 * PAD;
        for (fault, hit) in
            model.faults().iter().zip(&hit).filter(|(fault, _)| report.window.overlaps(fault.at, fault.end(model.end)))
        {
            // A fault that affects nodes shades only their lanes.
            if hit.is_empty() || lane.node.is_some_and(|node| hit.binary_search(&node).is_ok()) {
                let (from, until) = (panel.x(fault.at), panel.x(fault.end(model.end)));
                canvas.rect(from, top, until.max(from + 1.0), bottom, palette::FAULT_LANE);
            }
        }
        top = bottom;
    }
    panel.time_grid(&mut canvas);
    let mut top = panel.top;
    for lane in lanes {
        let bottom = top + lane.rows.max(1) as f64 * bar + 2.0 * PAD;
        let middle = (top + bottom) / 2.0;
        let name = lane.node.map_or("not scheduled", |node| model.nodes[node].name);
        canvas.text(panel.left - 12.0, middle, &shorten(name, 20)).size((bar + 2.0 * PAD).min(14.0)).right().draw();
        for &(pod, row) in &lane.pods {
            draw_pod(
                &mut canvas,
                &panel,
                &model.pods[pod],
                lane.node.is_none(),
                top + PAD + row as f64 * bar,
                bar,
                colours[pod],
            );
            if lane.node.is_some() {
                draw_stops(
                    &mut canvas,
                    &panel,
                    &model.unnoticed_stops(&model.pods[pod]),
                    top + PAD + row as f64 * bar,
                    bar,
                );
            }
        }
        if let Some(node) = lane.node {
            // A node that boots is not Ready for a moment, which is no trouble.
            let first_ready = model.nodes[node].ready.iter().find(|(_, status)| *status == "True");
            let is_boot = |until: Time| first_ready.is_some_and(|(at, _)| until <= *at);
            for (from, until) in
                model.nodes[node].not_ready(model.end).into_iter().filter(|(_, until)| !is_boot(*until))
            {
                canvas.rect(panel.x(from), bottom - 3.0, panel.x(until), bottom, palette::VERMILLION);
            }
        }
        top = bottom;
    }
    zone_names(report, &mut canvas, lanes, &panel, |lane| lane.rows.max(1) as f64 * bar + 2.0 * PAD);
    marks::lines(report, &panel, &mut canvas);
    labels.draw(&mut canvas, panel.top - 2.0, panel.top);
    panel.time_labels(&mut canvas);
    canvas
}

fn zone_names(report: &Report, canvas: &mut Canvas, lanes: &[Lane], panel: &Panel, height: impl Fn(&Lane) -> f64) {
    let zones = zones(report);
    let mut top = panel.top;
    for lane in lanes {
        if lane.first_of_zone {
            if top > panel.top {
                canvas.rect(MARGIN, top - 0.75, panel.right, top + 0.75, palette::BORDER);
            }
            let all: f64 = lanes.iter().filter(|other| other.zone == lane.zone).map(&height).sum();
            if let Some((name, _)) = zones.get(lane.zone).filter(|(name, _)| !name.is_empty()) {
                canvas
                    .text(MARGIN, top + all / 2.0, &shorten(name, 12))
                    .size(14.0)
                    .colour(palette::SUBTLE)
                    .bold()
                    .draw();
            }
        }
        top += height(lane);
    }
}

fn edges_of_bar(top: f64, bar: f64) -> [f64; 2] {
    let gap = if bar >= 6.0 { 1.0 } else { 0.5 };
    [top + gap, top + bar - gap]
}

/// Covers the times in which a pod only counts as ready.
fn draw_stops(canvas: &mut Canvas, panel: &Panel, stops: &[(Time, Time)], top: f64, bar: f64) {
    let [top, bottom] = edges_of_bar(top, bar);
    for (from, until) in stops {
        canvas.rect(panel.x(*from), top, panel.x(*until), bottom, palette::UNNOTICED);
    }
}

fn draw_pod(canvas: &mut Canvas, panel: &Panel, pod: &Pod, waiting: bool, top: f64, bar: f64, colour: Colour) {
    let bound = pod.bound.map_or(panel.end, |(bound, _)| bound);
    let last = pod.removed.unwrap_or(panel.end);
    let (from, until) = if waiting { (pod.created, bound.min(last)) } else { (bound, last) };
    let [top, bottom] = edges_of_bar(top, bar);
    for (index, &(since, state)) in pod.states.iter().enumerate() {
        let next = pod.states.get(index + 1).map_or(until, |&(next, _)| next);
        let (since, next) = (since.max(from).max(panel.start), next.min(until).min(panel.end));
        if next <= since {
            continue;
        }
        // Even the shortest state gets one pixel.
        let (left, right) = (panel.x(since), panel.x(next).max(panel.x(since) + 1.0));
        match state {
            PodState::Pending | PodState::Starting => {
                canvas.hatch(left, top, right, bottom, colour.lighter(0.8), colour.lighter(0.35))
            }
            PodState::NotReady => canvas.hatch(left, top, right, bottom, palette::FAULT_BAND, palette::VERMILLION),
            PodState::Ready => canvas.rect(left, top, right, bottom, colour),
            PodState::Terminating => canvas.rect(left, top, right, bottom, palette::TERMINATING),
            PodState::Finished => canvas.rect(left, top, right, bottom, colour.lighter(0.65)),
        }
    }
    // A thin gap separates consecutive pods in a row.
    let (left, right) = (panel.x(from), panel.x(until));
    if right - left > 4.0 {
        canvas.rect(left, top, left + 0.75, bottom, palette::BACKGROUND);
        canvas.rect(right - 0.75, top, right, bottom, palette::BACKGROUND);
    }
}

/// The colour of each pod, and the legend. The workloads with the most pods get their own
/// colours.
fn legend(report: &Report) -> (Vec<Colour>, Vec<(Swatch, String)>) {
    let model = &report.model;
    let mut pods = vec![0usize; model.workloads.len()];
    let mut others = model.pods.iter().any(|pod| pod.workload.is_none());
    for workload in model.pods.iter().filter_map(|pod| pod.workload) {
        pods[workload] += 1;
    }
    let mut order: Vec<usize> = (0..pods.len()).filter(|&workload| pods[workload] > 0).collect();
    order.order_by_key(|&workload| (std::cmp::Reverse(pods[workload]), workload));
    let mut colours = vec![palette::OTHER; pods.len()];
    let mut legend = Vec::new();
    for (place, &workload) in order.iter().enumerate() {
        match palette::WORKLOADS.get(place) {
            Some(&colour) => {
                colours[workload] = colour;
                legend.push((
                    Swatch::Fill(colour),
                    format!("{} ready", shorten(model.workloads[workload].key.name(), 20)),
                ));
            }
            None => others = true,
        }
    }
    if others {
        legend.push((Swatch::Fill(palette::OTHER), "other pods".to_string()));
    }
    let first = palette::BLUE;
    legend.push((Swatch::Hatch(first.lighter(0.8), first.lighter(0.35)), "starting".to_string()));
    if model.pods.iter().any(|pod| !model.unnoticed_stops(pod).is_empty()) {
        legend.push((Swatch::Fill(palette::UNNOTICED), "Ready but down".to_string()));
    }
    legend.push((Swatch::Hatch(palette::FAULT_BAND, palette::VERMILLION), "no longer ready".to_string()));
    legend.push((Swatch::Fill(palette::TERMINATING), "terminating".to_string()));
    legend.push((Swatch::Line(palette::VERMILLION), "node not Ready".to_string()));
    if !model.faults().is_empty() {
        legend.push((Swatch::Fill(palette::FAULT_LANE), "fault".to_string()));
    }
    let colours = colours_of_pods(report, &colours);
    if colours.iter().any(|(_, is_old)| *is_old) {
        legend.push((Swatch::Fill(of_old_template(first)), "dark: older template".to_string()));
    }
    (
        colours.into_iter().map(|(colour, is_old)| if is_old { of_old_template(colour) } else { colour }).collect(),
        legend,
    )
}

fn of_old_template(colour: Colour) -> Colour {
    colour.mix(palette::TEXT, 0.6)
}

/// The colour of each pod's workload, and whether the pod has another template than the last
/// rollout has brought.
fn colours_of_pods(report: &Report, of_workloads: &[Colour]) -> Vec<(Colour, bool)> {
    let model = &report.model;
    let newest = |workload| model.pods_of(workload).last().and_then(|pod| model.revision_of(pod));
    let newest = Vec::from_iter((0..model.workloads.len()).map(newest));
    let colour = |pod: &Pod| match pod.workload {
        Some(workload) => (of_workloads[workload], model.revision_of(pod) != newest[workload]),
        None => (palette::OTHER, false),
    };
    model.pods.iter().map(colour).collect()
}
