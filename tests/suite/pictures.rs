//! Pictures are true. The tests measure the shapes in the SVG files, which the PNG files share.

use std::fs;

use clustersim_report::Report;
use clustersim_report::page::{Interest, Look, Page};
use serde_json::json;

use crate::program::sim;
use crate::runs::{effort, for_each, sample, shipped};

const FAILED: &str = "#d55e00";
const UNNOTICED: &str = "#8c3a0a";

fn picture(file: &str, arguments: &[&str]) -> String {
    let folder = tempfile::tempdir().unwrap();
    let output = sim(".", &[&["run", "--out", folder.path().to_str().unwrap()], arguments].concat());
    fs::read_to_string(folder.path().join(file)).unwrap_or_else(|_| panic!("{output:?}"))
}

/// The left, top, right and bottom of the rectangles of one colour, without those of the legend.
fn rectangles(svg: &str, colour: &str) -> Vec<[f64; 4]> {
    let mut all = Vec::new();
    for line in svg.lines().filter(|line| line.starts_with("<path") && line.contains(colour)) {
        let numbers = Vec::from_iter(line.split(['M', ' ', 'H', 'V']).filter_map(|part| part.parse::<f64>().ok()));
        all.push([numbers[0], numbers[1], numbers[2], numbers[3]]);
    }
    all.retain(|[_, top, ..]| *top > 100.0);
    all
}

#[test]
fn failed_nodes_take_their_true_share_of_the_map() {
    for (nodes, every) in [(61, 30), (200, 20), (700, 700), (700, 3)].into_iter().take(effort(2, 4)) {
        let failed = Vec::from_iter((1..=nodes).step_by(every).map(|node| format!("worker-{node}")));
        let sets = [
            format!("--set=cluster.nodes[0].count={nodes}"),
            format!("--set=faults[0].powerLoss.nodes={}", json!(failed)),
        ];
        let svg = picture("placement.svg", &["tests/regress/cases/loss.yaml", &sets[0], &sets[1], "--set=duration=4m"]);
        let share = rectangles(&svg, FAILED)
            .iter()
            .map(|[left, top, right, bottom]| (right - left) * (bottom - top))
            .sum::<f64>()
            / (1288.0 * 720.0);
        // The nodes are down for half of the run.
        let expected = failed.len() as f64 / f64::from(nodes) / 2.0;
        assert!((share / expected - 1.0).abs() < 0.02, "{} of {nodes}: {share}", failed.len());
        assert!(svg.contains(&format!("up to {} of {nodes}", failed.len())));
    }
}

#[test]
fn recovery_shows_the_pods_that_are_down_before_the_control_plane_notices() {
    let svg = picture("recovery.svg", &["node-failure"]);
    let record = shipped("node-failure", 1);
    let report = Report::new(&record);
    let x = |at: clustersim_base::Time| {
        116.0 + 1448.0 * at.since(report.model.start).as_secs_f64() / report.duration().as_secs_f64()
    };
    let [left, _, right, _] = rectangles(&svg, UNNOTICED)[0];
    let fault = &report.recovery[0];
    assert!((left - x(fault.at)).abs() < 1.0 && (right - x(fault.detected.unwrap())).abs() < 1.0, "{left} {right}");
    assert_eq!(svg, picture("recovery.svg", &["node-failure"]));
}

#[test]
fn the_text_of_a_user_is_no_markup_in_svg() {
    let step = r#"--set=steps[1].setImage.image=a<b>&c"#;
    let svg = picture("recovery.svg", &["tests/regress/cases/release.yaml", step, "--set=duration=3m"]);
    assert!(svg.contains("a&lt;b&gt;&amp;c") && !svg.contains("<b>"));
}

/// The seconds from which and until which the first lane of the page shows harm.
fn harm_in_timeline(name: &'static str) -> Vec<[u64; 2]> {
    let record = shipped(name, 1);
    let report = Report::new(&record);
    if report.answer().harms.is_empty() {
        return Vec::new();
    }
    let page = Page::new(&report, Interest::default());
    let item = &page.items[page.lanes[0].item.unwrap().0];
    assert!(page.answer.headline.starts_with(&item.name) && item.states[0].1 == Look::Harm, "{name}: {}", item.name);
    item.states.chunks(2).map(|span| [span[0].0.0 / 1000, span[1].0.0 / 1000]).collect()
}

#[test]
fn the_timeline_draws_the_harm_of_the_headline() {
    assert_eq!(harm_in_timeline("quota-rollout"), [[120, 447]]);
    assert_eq!(harm_in_timeline("dockerfile-cache"), [[60, 246]]);
    assert_eq!(harm_in_timeline("missed-cronjob"), [[900, 900]]);
    let others = ["node-failure", "memory-leak", "no-anti-affinity", "autoscaler-rollout"];
    for_each(&sample(&others, 2), |name| assert!(!harm_in_timeline(name).is_empty(), "{name}"));
}
