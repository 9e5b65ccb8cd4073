//! Routines that sleep change the random draws of a run, but no verdict, and no figure by more than
//! chance.

use clustersim_analysis::Analysis;
use clustersim_base::histogram::Histogram;
use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::{Record, Role};
use clustersim_simulator::engine::run::Course;
use clustersim_simulator::host::sim::{self, Run};
use serde_json::{Value, json};

use crate::convergence::generator::Dice;
use crate::runs::{effort, for_each, for_seeds, load, load_source, sample};

/// The planted bugs that only the comparison finds.
pub const BUGS: [&str; 2] = ["wake-up-unseen", "phase-restarts"];

/// Settings with further routines, or with other ways for requests.
const FEATURES: [&[&str]; 7] = [
    &[r#"networking.loadBalancers=[{"service":"web"}]"#],
    &[r#"networking.loadBalancers=[{"service":"web"}]"#, "workload[1].manifest.spec.type=LoadBalancer", LOCAL_POLICY],
    &[r#"networking.loadBalancers=[{"service":"web","targets":"pods"}]"#],
    &[INGRESS, "traffic[0].url=shop.example.com/cart"],
    &[r#"cluster.diskStalls={"meanInterval":"1h"}"#],
    &[NEEDY_POD, r#"behaviours.needy={"needs":[{"host":"web","exitsAfter":"1s"}]}"#],
    &[NEEDY_POD, NEEDY_PROBE, r#"behaviours.needy={"needs":[{"host":"web"}]}"#],
];
const LOCAL_POLICY: &str = "workload[1].manifest.spec.externalTrafficPolicy=Local";
const INGRESS: &str = r#"workload[+]={"manifest":{"apiVersion":"networking.k8s.io/v1","kind":"Ingress",
    "metadata":{"name":"web"},"spec":{"defaultBackend":{"service":{"name":"web","port":{"number":80}}}}}}"#;
const NEEDY_PROBE: &str = r#"workload[pod/needy].spec.containers[0].readinessProbe={"httpGet":{"port":80},
    "periodSeconds":2,"failureThreshold":1}"#;
const NEEDY_POD: &str = r#"workload[+]={"manifest":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"needy"},
    "spec":{"nodeName":"worker-4","containers":[{"name":"main","image":"needy:1"}]}}}"#;

fn web(tolerates: u64) -> [Value; 2] {
    let labels = json!({ "app": "web" });
    let main = json!({ "name": "main", "image": "web:1", "ports": [{ "containerPort": 80 }],
        "readinessProbe": { "httpGet": { "port": 80 }, "periodSeconds": 5 } });
    let toleration = json!({ "key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute",
        "tolerationSeconds": tolerates });
    let template =
        json!({ "metadata": { "labels": labels }, "spec": { "containers": [main], "tolerations": [toleration] } });
    [
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" },
            "spec": { "replicas": 4, "selector": { "matchLabels": labels }, "template": template } }),
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": "web" },
            "spec": { "selector": labels, "ports": [{ "port": 80 }] } }),
    ]
}

fn cron_job(schedule: &str, kept: u64) -> Value {
    let main = json!({ "name": "main", "image": "tidy:1", "args": ["exit=20"] });
    let template = json!({ "spec": { "restartPolicy": "Never", "containers": [main] } });
    json!({ "apiVersion": "batch/v1", "kind": "CronJob", "metadata": { "name": "tidy" },
        "spec": { "schedule": schedule, "jobTemplate": { "spec": { "ttlSecondsAfterFinished": kept, "template": template } } } })
}

fn scenario(seed: u64, duration: &str, manifests: Vec<Value>, more: Value) -> Value {
    let workload = Vec::from_iter(manifests.into_iter().map(|manifest| json!({ "manifest": manifest })));
    let mut scenario = json!({ "version": 1, "name": "quiet", "seed": seed, "duration": duration, "initial": "running",
        "cluster": { "nodes": [{ "name": "worker", "count": 4 }] }, "workload": workload });
    scenario.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    scenario
}

/// A fault every 12 minutes, so that each one comes a little after the cluster has fallen asleep.
/// Tolerations, a CronJob and its TTL have deadlines within the sleep.
fn drawn(seed: u64) -> Value {
    let mut dice = Dice::new(seed, "quiet");
    // Only some runs are harmed at all.
    let spares_workers = seed % 4 == 3;
    let mut faults = Vec::new();
    for number in 0..6 {
        let node = json!({ "nodes": [format!("worker-{}", 1 + number % 4)] });
        let of_workers = [
            json!({ "for": "2m", "powerLoss": node }),
            json!({ "for": "70s", "freeze": node }),
            json!({ "for": "20s", "partition": { "from": node } }),
            json!({ "for": "100s", "partition": { "from": node } }),
            json!({ "for": "20m", "powerLoss": node }),
        ];
        let of_control_plane = [
            json!({ "for": "1m", "kill": ["etcd-leader"] }),
            json!({ "for": "1m", "kill": ["controller-manager-leader"] }),
            json!({ "for": "30s", "pause": ["apiserver-1"] }),
            json!({ "for": "11m", "powerLoss": { "components": ["etcd-2"] } }),
            json!({ "for": "15s", "kill": ["etcd-1", "etcd-2"] }),
            json!({ "for": "2m", "powerLoss": { "components": ["apiserver-1"] } }),
        ];
        let mut fault = if spares_workers {
            dice.pick(&of_control_plane[..2])
        } else if number % 3 == 2 {
            dice.pick(&of_control_plane)
        } else {
            dice.pick(&of_workers)
        };
        fault["at"] = format!("{}s", 200 + 720 * number + dice.pick(&[0, 7, 31, 53])).into();
        faults.push(fault);
    }
    let manifests = [&web(dice.pick(&[300, 900]))[..], &[cron_job("23,49 * * * *", dice.pick(&[60, 1500]))]].concat();
    let traffic = json!([{ "service": "web", "rate": "3/s" }]);
    scenario(seed, "75m", manifests, json!({ "faults": faults, "traffic": traffic }))
}

fn plan_of(scenario: &Value, sets: &[&str]) -> Plan {
    let text = scenario.to_string().into_bytes();
    load_source(&clustersim_scenario::Source { file: "quiet.json".into(), text, folder: None }, sets).plan
}

/// With `is_surprised`, the run learns of each fault only when it begins.
fn simulate(mut plan: Plan, exact: bool, is_surprised: bool) -> Record {
    let faults = if is_surprised { std::mem::take(&mut plan.faults) } else { Vec::new() };
    let mut run = Run::new(plan, Options { exact, ..Options::default() });
    run.let_sleep(Course::AsPlanned);
    for fault in faults {
        run.run_until(fault.at);
        run.engine.plan_fault(fault);
    }
    run.run_until(run.end());
    let record = run.finish();
    assert_eq!(record.violations, [] as [&str; 0], "seed {}", record.scenario.seed);
    record
}

/// The numbers of sent and of failed requests.
fn requests(record: &Record) -> (u64, u64) {
    let (mut all, mut failed) = (0, 0);
    for entry in &record.facts {
        // An exact run does not record its last second.
        if let What::Traffic { sent, ok, until, .. } = entry.fact.what
            && until < record.scenario.end
        {
            all += u64::from(sent);
            failed += u64::from(sent - ok);
        } else if let What::TrafficSpan(span) = &entry.fact.what {
            all += span.ok;
        }
    }
    (all, failed)
}

/// The figures of a run by their names. Those of a fault also have its number.
fn figures(record: &Record) -> SortedMap<(&'static str, usize), f64> {
    let (sent, failed) = requests(record);
    let mut all = SortedMap::from([(("sent", 0), sent as f64), (("failed", 0), failed as f64)]);
    let mut fault: Option<(usize, Time)> = None;
    for entry in &record.facts {
        let is_job = matches!(&entry.fact.subject, Subject::Object(key) if key.kind() == Kind::Job);
        let name = match &entry.fact.what {
            What::FaultInjected { fault: number, .. } => {
                fault = Some((*number as usize, entry.at));
                continue;
            }
            What::Created { .. } | What::Removed { .. } if is_job => {
                *all.entry(("sum of the times of Jobs", 0)).or_default() +=
                    entry.at.since(record.scenario.start).as_secs_f64();
                continue;
            }
            What::NodeReady { status, .. } if status == "Unknown" => ["detection", "detections"],
            What::BecameLeader { .. } => ["election", "elections"],
            What::Leading => ["takeover", "takeovers"],
            What::DeletionMarked { .. } => ["eviction", "evictions"],
            What::PodReady { ready: false, .. } => ["unready", "unready pods"],
            What::Hindered { .. } => ["hindrance", "hindrances"],
            _ => continue,
        };
        *all.entry((name[1], 0)).or_default() += 1.0;
        if let Some((number, began)) = fault {
            all.entry((name[0], number)).or_insert(entry.at.since(began).as_secs_f64());
        }
    }
    all
}

/// The names of the verdicts and figures that differ with and without sleep.
fn differences(seeds: u64, is_surprised: bool, sets: &[&str]) -> Vec<String> {
    let pairs = for_seeds(seeds, |seed| {
        let plan = plan_of(&drawn(seed), sets);
        let both = [false, true].map(|exact| simulate(plan.clone(), exact, is_surprised));
        let has_harm = both.each_ref().map(|record| !Analysis::new(record).answer().harms.is_empty());
        let events = both.each_ref().map(|record| record.counts.events);
        assert!(!sets.is_empty() || events[0] * 4 < events[1] * 3, "seed {seed}: {events:?}");
        (seed, has_harm, both.each_ref().map(figures))
    });
    let mut found = Vec::new();
    let mut gaps: SortedMap<&str, Vec<f64>> = SortedMap::new();
    for (seed, has_harm, [sleeping, exact]) in &pairs {
        found.extend((has_harm[0] != has_harm[1]).then(|| format!("the verdict of seed {seed}")));
        for ((name, number), value) in exact.iter() {
            let is_count = name.ends_with('s');
            if let Some(other) = sleeping.get(&(*name, *number)).or(is_count.then_some(&0.0)) {
                gaps.entry(name).or_default().push(other - value);
            }
        }
    }
    let detected = gaps.get("detection").map_or(0, Vec::len);
    if detected < pairs.len() {
        found.push(format!("detection: only {detected} faults are detected both ways"));
    }
    for (name, gaps) in gaps.iter().filter(|(_, gaps)| gaps.len() >= 6) {
        let count = gaps.len() as f64;
        let mean = gaps.iter().sum::<f64>() / count;
        let variance = gaps.iter().map(|gap| (gap - mean) * (gap - mean)).sum::<f64>() / (count - 1.0);
        // Four standard errors, and a tenth of a second.
        let excess = (mean.abs() - 0.1).max(0.0);
        if excess * excess > 16.0 * variance / count {
            found.push(format!("{name}: {mean:+.2} on average, in {gaps:.1?}"));
        }
    }
    found
}

#[test]
fn planned_faults_have_the_same_effects_after_a_sleep() {
    assert_eq!(differences(effort(8, 24), false, &[]), [] as [&str; 0]);
}

#[test]
fn faults_without_a_warning_have_the_same_effects_after_a_sleep() {
    assert_eq!(differences(effort(8, 24), true, &[]), [] as [&str; 0]);
}

#[test]
fn a_short_run_has_the_same_effects_after_a_sleep() {
    assert_eq!(differences(effort(8, 24), false, &["duration=59m", "faults[5].at=55m"]), [] as [&str; 0]);
}

#[test]
fn balancers_routes_stalls_and_needs_have_the_same_effects_after_a_sleep() {
    for sets in sample(&FEATURES, 6) {
        assert_eq!(differences(effort(6, 12), true, sets), [] as [&str; 0], "{sets:?}");
    }
}

#[test]
fn balancers_routes_stalls_and_needs_are_quiet() {
    for_each(&FEATURES, |sets| {
        let more = json!({ "traffic": [{ "service": "web", "rate": "100/s" }] });
        let sets = Vec::from_iter(sets.iter().map(|set| set.replace("\"1h\"", "\"2d\"")));
        let plan = plan_of(&scenario(1, "2d", web(300).into(), more), &Vec::from_iter(sets.iter().map(String::as_str)));
        let record = simulate(plan, false, false);
        let (sent, failed) = requests(&record);
        assert!(record.counts.events < 200_000, "{sets:?}: {} events", record.counts.events);
        assert!(sent > 17_000_000 && failed < 1_000, "{sets:?}: {failed} of {sent}");
    });
}

#[test]
fn shipped_scenarios_have_the_same_verdicts_with_and_without_sleep() {
    let is_quick =
        |plan: &Plan| !plan.nodes.is_empty() && plan.nodes.len() < 50 && plan.duration <= Duration::from_secs(3_600);
    let plans = clustersim_scenario::shipped().iter().map(|shipped| load(shipped.name, &[]).plan);
    for_each(&sample(&Vec::from_iter(plans.filter(is_quick)), 8), |plan| {
        let [sleeping, exact] = [false, true].map(|exact| {
            let run =
                |seed| sim::run(Plan { seed, ..(*plan).clone() }, Options { exact, ..Options::default() }, &mut |_| {});
            let has_harm = |record: &Record| !Analysis::new(record).answer().harms.is_empty();
            // One seed may be lucky.
            let first = run(plan.seed);
            (first.held(), has_harm(&first) || has_harm(&run(plan.seed + 1)))
        });
        assert_eq!(sleeping, exact, "{}", plan.name);
    });
}

#[test]
fn counted_requests_take_as_long_as_simulated_ones() {
    let more = json!({ "traffic": [{ "service": "web", "rate": "100/s" }], "behaviours": { "web": { "serviceTime": { "constant": "2ms" } } } });
    let zones = r#"cluster.nodes[0].zones=["a","b","c"]"#;
    let plan = plan_of(&scenario(1, "5m", web(300).into(), more), &[zones]);
    let [counted, exact] = [false, true].map(|exact| {
        let mut sums = [0.0, 0.0];
        for entry in &simulate(plan.clone(), exact, false).facts {
            if let What::Traffic { p50, p99, .. } = entry.fact.what {
                sums = [sums[0] + p50.as_secs_f64(), sums[1] + p99.as_secs_f64()];
            }
        }
        sums
    });
    assert!((0..2).all(|nth| (counted[nth] / exact[nth] - 1.0).abs() < 0.02), "{counted:?} and {exact:?}");
}

#[test]
fn the_wait_for_a_slot_is_as_long_as_if_each_request_is_simulated() {
    let more = json!({ "traffic": [{ "service": "web", "rate": "100/s", "timeout": "20s" }],
        "behaviours": { "web": { "serviceTime": { "constant": "20ms" }, "serving": { "concurrency": 1, "queue": 100 } } },
        "expectations": [{ "atEnd": true, "slo": { "service": "web", "availability": "0%" } }] });
    let plan = plan_of(&scenario(1, "61m", web(300).into(), more), &[]);
    let [sleeping, exact] = [false, true].map(|exact| {
        let (record, mut all) = (simulate(plan.clone(), exact, false), Histogram::default());
        for entry in &record.facts {
            match &entry.fact.what {
                What::ResponseTimes { times, .. } => all.join(times),
                What::TrafficSpan(span) => all.join(&span.times),
                _ => {}
            }
        }
        (all.total_nanos() as f64 / all.count() as f64, record.counts.events)
    });
    assert!(sleeping.1 * 4 < exact.1 && (sleeping.0 / exact.0 - 1.0).abs() < 0.05, "{sleeping:?} and {exact:?}");
}

/// With its zone, the manager may lose its API server. It hears no node until its keep-alive gives
/// up, which counts from the last event of a Lease. `--exact` has this in 55 of 1,000 seeds.
#[test]
#[ignore = "slow: simulates 400 runs"]
fn a_fault_without_a_warning_leaves_healthy_nodes_unheard_as_often_as_in_exact_runs() {
    let zones = r#"cluster.controlPlane.zones=["a","b","c"]"#;
    let line =
        format!("whatif three-zones.yaml --nodes 6 --set {zones} --lose zone/a --no-output --json --seeds 0..200");
    let output = crate::program::sim("tests/whatif", &Vec::from_iter(line.split(' ')));
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut findings = answer["findings"].as_array().unwrap().iter();
    let unheard = findings.find(|it| it["name"] == "below-budget:PodDisruptionBudget/default/web");
    let seeds = unheard.map_or(0, |it| it["seeds"].as_array().unwrap().len());
    assert!((3..=23).contains(&seeds), "{seeds}");
}

#[test]
#[cfg(feature = "planted-bugs")]
fn wrong_wake_ups_are_found() {
    for bug in BUGS {
        let found = differences(16, true, &[&format!("cluster.timings.plantedBug={bug}")]);
        assert!(found.iter().any(|it| it.starts_with("detection")), "{bug}: {found:?}");
    }
}

#[test]
fn rare_timeouts_are_as_frequent_as_if_each_request_is_simulated() {
    // About one answer in 3,000 takes too long.
    let more = json!({ "traffic": [{ "service": "web", "rate": "20/s", "timeout": "800ms" }],
        "behaviours": { "web": { "serviceTime": { "exponential": "100ms" } } } });
    let failed = for_seeds(effort(2, 6), |seed| {
        let plan = plan_of(&scenario(seed, "2h", web(300).into(), more.clone()), &[]);
        let [sleeping, exact] = [false, true].map(|exact| simulate(plan.clone(), exact, false));
        assert!(sleeping.counts.events * 20 < exact.counts.events, "{}", sleeping.counts.events);
        [requests(&sleeping).1, requests(&exact).1]
    });
    let [sleeping, exact] = [0, 1].map(|way| failed.iter().map(|both| both[way]).sum::<u64>());
    assert!(exact > 50 && sleeping.abs_diff(exact) <= 4 * (sleeping + exact).isqrt(), "{sleeping} and {exact}");
}

#[test]
fn a_quiet_year_costs_as_much_as_a_quiet_day_although_a_node_stays_dead() {
    let more = json!({ "traffic": [{ "service": "web", "rate": "500/s" }],
        "faults": [{ "at": "10m", "powerLoss": { "nodes": ["worker-1"] } }] });
    let [day, year] = ["1d", "365d"].map(|length| {
        sim::run(plan_of(&scenario(1, length, web(300).into(), more.clone()), &[]), Options::default(), &mut |_| {})
    });
    assert_eq!((year.counts.events, year.facts.len()), (day.counts.events, day.facts.len()));
    assert!(year.samples.len() < 2_100, "{}", year.samples.len());
    let expected = 500 * 365 * 86_400;
    assert!(requests(&year).0.abs_diff(expected) < 5 * u64::isqrt(expected), "{:?}", requests(&year));
}

#[test]
fn what_stays_broken_or_pending_costs_little() {
    let mut pending = web(300);
    pending[0]["spec"]["template"]["spec"]["nodeSelector"] = json!({ "disk": "none" });
    let for_ever = |fault: &str, target: Value| json!({ "faults": [{ "at": "1m", fault: target }] });
    let cases = [
        (pending, json!({})),
        (
            web(300),
            json!({ "faults": [{ "at": "1m", "powerLoss": { "nodes": ["worker-1"] } }],
            "steps": [{ "at": "2m", "delete": { "kind": "Node", "name": "worker-1" } }] }),
        ),
        (web(300), for_ever("kill", json!(["etcd-2"]))),
        (web(300), for_ever("powerLoss", json!({ "components": ["etcd-2"] }))),
        (web(300), for_ever("partition", json!({ "from": { "nodes": ["worker-1"] } }))),
    ];
    for (manifests, more) in cases {
        let events = |length| {
            let plan = plan_of(&scenario(1, length, manifests.to_vec(), more.clone()), &[]);
            simulate(plan, false, false).counts.events
        };
        // A day of `--exact` takes 12 million.
        let second_day = events("2d") - events("1d");
        assert!(
            second_day < if more.to_string().contains("partition") { 50_000 } else { 5_000 },
            "{more}: {second_day}"
        );
    }
}

#[test]
fn a_cron_job_runs_on_each_day_of_a_year_and_the_same_seed_gives_the_same_record() {
    let plan = plan_of(&scenario(1, "365d", vec![cron_job("17 3 * * *", 7_200)], json!({})), &[]);
    let [record, again] = [(); 2].map(|()| sim::run(plan.clone(), Options::default(), &mut |_| {}));
    assert!(record == again);
    let of_jobs = record.facts.iter().filter(|entry| crate::runs::is_about(entry, Kind::Job));
    let (mut created, mut removed) = (Vec::new(), Vec::new());
    for entry in of_jobs {
        let second_of_day = entry.at.since(Time::ZERO).as_secs() % 86_400;
        created.extend(matches!(entry.fact.what, What::Created { .. }).then_some(second_of_day));
        removed.extend(matches!(entry.fact.what, What::Removed { .. }).then_some(second_of_day));
    }
    assert_eq!(created, [3 * 3_600 + 17 * 60; 365]);
    assert!(
        removed.len() == 365 && removed.iter().all(|at| (7_200..7_240).contains(&(at - created[0]))),
        "{removed:?}"
    );
}

#[test]
fn the_samples_show_a_short_loss_of_the_quorum_in_a_run_of_any_length() {
    let more = json!({ "faults": [{ "at": "68s", "for": "15s", "kill": ["etcd-1", "etcd-2"] }] });
    for length in ["10m", "6h", "365d"] {
        let record =
            sim::run(plan_of(&scenario(1, length, Vec::new(), more.clone()), &[]), Options::default(), &mut |_| {});
        let lacks_leader = |sample: &&clustersim_simulator::engine::record::Sample| {
            sample.at > record.scenario.start + Duration::from_secs(60)
                && sample.etcd.iter().all(|it| it.role != Role::Leader)
        };
        let times = Vec::from_iter(record.samples.iter().filter(lacks_leader).map(|sample| sample.at));
        let seconds = times[times.len() - 1].since(times[0]).as_secs();
        assert!((12..=19).contains(&seconds), "{length}: {seconds} s");
    }
}
