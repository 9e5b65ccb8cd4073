//! Mean waits agree with the formulas of queueing theory, and with those of the whole cluster.

use clustersim_analysis::Model;
use clustersim_analysis::batch::BatchPods;
use clustersim_base::Stream;
use clustersim_base::random::Seed;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::host::sim;

use super::{WHOLE_CLUSTER, plan};
use crate::runs::for_seeds;

/// The mean duration, in seconds.
const SERVICE: f64 = 100.0;
/// With this many pods, the mean waits below have a standard error of at most 2 %.
const PODS: usize = 150_000;

/// Poisson arrivals that keep `busy` servers busy. Each pod is in the queue 0 or 1.
fn poisson(seed: u64, pods: usize, busy: f64, cpu: u64, duration: fn(&mut Stream) -> f64) -> String {
    let mut chance = Seed(seed).stream("queue");
    let mut text = "cpu,arrival,duration,queue\n".to_owned();
    let mut now = 30.0;
    for _ in 0..pods {
        now += chance.exponential() * SERVICE / busy;
        text += &format!("{cpu},{now:.3},{:.3},{}\n", duration(&mut chance) * SERVICE, chance.below(2));
    }
    text
}

/// The mean wait of all pods, and those of both queues.
fn mean_waits(plan: Plan) -> [f64; 3] {
    let record = sim::run(plan, Default::default(), &mut |_| {});
    let model = Model::new(&record);
    let pods = BatchPods::of(&model).unwrap();
    assert_eq!(pods.ended, pods.waits.0.len());
    [&pods.waits, &pods.queues["0"], &pods.queues["1"]].map(|waits| waits.mean().as_secs_f64())
}

#[track_caller]
fn assert_near(simulated: f64, expected: f64) {
    println!("{simulated:.1} s, expected {expected:.1} s");
    assert!((simulated / expected - 1.0).abs() < 0.06);
}

#[test]
fn an_m_m_c_queue_follows_erlangs_formula() {
    let (servers, busy) = (4, 2.8);
    let blocking = (1..=servers).fold(1.0, |fewer, count| busy * fewer / (f64::from(count) + busy * fewer));
    let must_wait = blocking / (1.0 - busy / f64::from(servers) * (1.0 - blocking));
    let [wait, ..] = mean_waits(plan(&poisson(1, PODS, busy, 2, Stream::exponential), 2, &[]));
    assert_near(wait, must_wait * SERVICE / (f64::from(servers) - busy));
}

#[test]
fn an_m_g_1_queue_follows_pollaczek_and_khinchine() {
    let constant: fn(&mut Stream) -> f64 = |_| 1.0;
    let mostly_short = |chance: &mut Stream| if chance.chance(0.9) { 0.5 } else { 5.5 };
    for (duration, second_moment) in [(constant, 1.0), (mostly_short, 3.25)] {
        let [wait, ..] = mean_waits(plan(&poisson(1, PODS, 0.6, 4, duration), 1, &[]));
        assert_near(wait, 0.6 * second_moment * SERVICE / 2.0 / (1.0 - 0.6));
    }
}

#[test]
fn priorities_follow_cobhams_formula() {
    let [_, low, high] = mean_waits(plan(&poisson(1, PODS, 0.6, 4, |_| 1.0), 1, &["trace.podColumns.priority=queue"]));
    let rest_of_running_pod = 0.6 * SERVICE / 2.0;
    assert_near(high, rest_of_running_pod / (1.0 - 0.3));
    assert_near(low, rest_of_running_pod / (1.0 - 0.3) / (1.0 - 0.6));
}

/// Back-off changes the order of waiting pods. That matters for the mean unless all are equal.
#[test]
fn the_scheduler_alone_agrees_with_the_whole_cluster() {
    let no_backoff = r#"cluster.timings.scheduler={"podInitialBackoff":"1ms","podMaxBackoff":"1ms"}"#;
    for_seeds(2, |seed| {
        let equal = poisson(seed, 120, 12.0, 1, |_| 1.0);
        let mixed = poisson(seed, 120, 12.0, 1, |chance| 0.5 + chance.unit());
        for (pods, sets) in [(equal, &[WHOLE_CLUSTER][..]), (mixed, &[WHOLE_CLUSTER, no_backoff])] {
            let [alone, ..] = mean_waits(plan(&pods, 2, &["trace.schedulerAlone={}"]));
            let [whole, ..] = mean_waits(plan(&pods, 2, sets));
            assert_near(alone, whole);
        }
    });
}
