//! Each harm, lane, box and arrow of the HTML report leads to the cause of its moment.

use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_report::page::{FactNumber, Health, Interest, Item, Millis, Page, Reason, Tone};
use clustersim_report::{Report, answer, story};
use clustersim_simulator::engine::plan::PlanKind;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::Value;

use crate::runs::{effort, for_each, load, sample, shipped, simulate, simulate_plan};

fn page(record: &Record) -> Page {
    Page::new(&Report::new(record), Interest::default())
}

fn item<'p>(page: &'p Page, id: &str) -> &'p Item {
    &page.items[page.find(id).expect(id).0]
}

fn reason_at(item: &Item, seconds: u64) -> &Reason {
    let at = Millis(seconds * 1000);
    let found = item.reasons.iter().find(|reason| reason.from <= at && at < reason.until);
    found.unwrap_or_else(|| panic!("{} has no reason at {seconds} s", item.id))
}

/// The rows of a fact and of its causes in the facts of a page, the nearest first.
fn chain(page: &Page, fact: FactNumber) -> Vec<usize> {
    let row =
        |fact: FactNumber| page.facts.number.binary_search(&fact).unwrap_or_else(|_| panic!("{fact:?} is missing"));
    std::iter::successors(Some(row(fact)), |known| page.facts.cause[*known].map(row)).collect()
}

fn root_text(page: &Page, fact: Option<FactNumber>) -> &str {
    &page.facts.text[*chain(page, fact.expect("there is a fact")).last().unwrap()]
}

/// The states of a box, or of its arrow to another one.
fn states<'p>(page: &'p Page, name: &str, callee: Option<&str>) -> &'p [Health] {
    let service = page.services.iter().find(|service| service.name == name).expect(name);
    let arrow = |callee| service.calls.iter().find(|call| page.services[call.to].name == callee).expect(callee);
    callee.map_or(&service.states, |callee| &arrow(callee).states)
}

fn health_at(states: &[Health], millis: u64) -> &Health {
    states.iter().rfind(|state| state.0 <= Millis(millis)).unwrap()
}

/// The shipped scenarios that take less than a few seconds.
fn names() -> Vec<&'static str> {
    let all = clustersim_scenario::GROUPS.iter().flat_map(|(_, names)| names.iter().copied());
    all.filter(|name| !["bench", "openb", "year"].iter().any(|large| name.starts_with(large))).collect()
}

/// The chain of a fact in the page is the one that `sim explain` prints, with the same waits.
fn check_chain(record: &Record, page: &Page, fact: FactNumber) {
    let rows = chain(page, fact);
    let Some(entry) = record.facts.get(fact.0) else { return };
    let explained = Vec::from_iter([entry].into_iter().chain(story::causes(record, entry)));
    let shown = Vec::from_iter(rows.iter().map(|row| &record.facts[page.facts.number[*row].0]));
    assert_eq!(shown, explained, "{}", record.scenario.name);
    for (row, entry) in rows.into_iter().zip(explained) {
        let wait = page.facts.waits.iter().find(|(number, _)| *number == page.facts.number[row]);
        assert_eq!(wait.map(|(_, text)| text.clone()), story::wait_before(record, entry));
    }
}

fn check_harms(report: &Report, page: &Page) {
    let (model, name) = (&report.model, &report.model.record.scenario.name);
    let lines = page.sections.iter().filter(|section| section.title == "Harms").flat_map(|section| &section.lines);
    assert_eq!(lines.clone().count(), report.answer().all().count().min(20), "{name}");
    for (line, harm) in lines.zip(report.answer().all()) {
        let own = &page.items[line.item.unwrap().0];
        assert_eq!(line.text, answer::sentence(report, harm), "{name}");
        assert_eq!(line.at, own.reasons.first().map(|reason| reason.from), "{name}: {}", line.text);
        let origins = own.reasons.iter().filter_map(|reason| reason.fact).filter(|it| it.0 < model.record.facts.len());
        let origins = SortedSet::from_iter(origins.map(|fact| model.origin(fact.0)));
        if let Some(fault) = harm.measure.fact.and_then(|fact| model.fault_of(fact)) {
            assert!(origins.contains(&harm.origin), "{name}: {} lacks fault {fault}: {origins:?}", line.text);
        }
        if harm.measure.fact.or(harm.measure.note).is_some() {
            assert!(own.reasons.iter().any(|reason| reason.fact.is_some()), "{name}: {}", line.text);
        }
    }
}

/// Each second with failed requests after the first response has a reason.
fn check_lanes(page: &Page) {
    let mut lanes = Vec::from_iter(&page.lanes);
    while let Some(lane) = lanes.pop() {
        lanes.extend(&lane.children);
        let Some(own) = lane.item.map(|id| &page.items[id.0]) else { continue };
        let Some(first) = own.reasons.iter().map(|reason| reason.from).min() else { continue };
        let failures = lane.curves.iter().filter(|curve| curve.tone == Tone::Bad).flat_map(|curve| &curve.points);
        for (at, _) in failures.filter(|(at, failed)| *failed > 0.0 && *at >= first) {
            let is_within = |reason: &Reason| reason.from.0 < at.0 + 1000 && *at < reason.until;
            assert!(own.reasons.iter().any(is_within), "{}: {} at {at:?}", page.title, lane.label);
        }
    }
}

/// A box or an arrow in trouble has a cause, which does not come after the trouble.
fn check_services(record: &Record, page: &Page) {
    for service in &page.services {
        let all = service.calls.iter().flat_map(|call| &call.states).chain(&service.states);
        for Health(since, _, text, fact) in all.filter(|state| state.1 >= Tone::Warn) {
            let place = format!("{}: {} {text} at {since:?}", page.title, service.name);
            let fact = fact.unwrap_or_else(|| panic!("{place} has no cause"));
            check_chain(record, page, fact);
            if let [_, .., root] = chain(page, fact)[..] {
                assert!(page.facts.at[root] <= *since, "{place} comes before {}", page.facts.text[root]);
            }
        }
    }
}

#[test]
fn each_harm_lane_box_and_arrow_of_the_shipped_scenarios_leads_to_its_cause() {
    let counts = for_each(&sample(&names(), 4), |name| {
        let record = shipped(name, 1);
        let report = Report::new(&record);
        let page = Page::new(&report, Interest::default());
        check_harms(&report, &page);
        check_lanes(&page);
        check_services(&record, &page);
        let facts = page.items.iter().flat_map(|item| &item.reasons).filter_map(|reason| reason.fact);
        let facts = SortedSet::from_iter(facts);
        facts.iter().for_each(|fact| check_chain(&record, &page, *fact));
        facts.len()
    });
    assert!(counts.iter().sum::<usize>() > counts.len(), "{counts:?}");
}

#[test]
fn missing_pods_lead_to_the_power_loss_before_it_is_noticed() {
    let page = page(&shipped("node-failure", 1));
    for id in ["deployment/web", "service/web", "harm/1"] {
        let reason = reason_at(item(&page, id), 142);
        assert!(root_text(&page, reason.fact).contains("power loss of worker-3"), "{id}");
        assert!(reason.lines[1].starts_with("Cause: power loss of worker-3"), "{id}: {:?}", reason.lines);
    }
}

#[test]
fn a_chain_and_sim_explain_name_the_setting_behind_each_long_wait() {
    let record = shipped("node-failure", 1);
    let page = page(&record);
    let created = page.facts.text.iter().rposition(|text| text.starts_with("web-") && text.ends_with("was created"));
    let numbers =
        Vec::from_iter(chain(&page, page.facts.number[created.unwrap()]).iter().map(|row| page.facts.number[*row]));
    let waits =
        Vec::from_iter(page.facts.waits.iter().filter(|(fact, _)| numbers.contains(fact)).map(|(_, text)| text));
    let [grace, toleration] = waits[..] else { panic!("{waits:?}") };
    assert!(grace.contains("nodeMonitorGracePeriod"), "{grace}");
    assert_eq!(toleration, "a wait of 5 min: the pod tolerates the taint for its tolerationSeconds");

    let explanation = story::explain(&record, "fault/1", "default", None).unwrap();
    assert!(explanation.text().contains(&format!("after {toleration}\n")), "{}", explanation.text());
    let json: Value = explanation.json().parse().unwrap();
    assert!(json["stories"][0]["facts"].as_array().unwrap().iter().any(|fact| fact["after"] == **toleration));
}

#[test]
fn each_period_of_an_outage_has_its_own_cause() {
    let faults = r#"faults=[{"at": "2m", "for": "20s", "powerLoss": {"nodes": ["worker-1"]}},
        {"at": "2m22s", "for": "20s", "powerLoss": {"nodes": ["worker-2"]}},
        {"at": "8m", "for": "20s", "powerLoss": {"nodes": ["worker-3"]}}]"#;
    let page = page(&simulate("node-failure", 1, &[faults, "expectations=[]"], Default::default()));
    for (seconds, node) in [(125, "worker-1"), (158, "worker-2"), (490, "worker-3")] {
        let fact = reason_at(item(&page, "service/web"), seconds).fact;
        assert!(root_text(&page, fact).contains(node), "{seconds} s: {}", root_text(&page, fact));
    }
}

#[test]
fn a_state_of_a_service_begins_and_ends_with_its_cause() {
    let slow = page(&shipped("slow-callee", 1));
    for service in &slow.services {
        let troubles = service.states.iter().filter(|state| state.1 >= Tone::Warn);
        assert!(troubles.map(|state| state.0).all(|since| since >= Millis(60_000)), "{}", service.name);
    }
    let callee = states(&slow, "ranking.example.com", None);
    assert_eq!([health_at(callee, 60_000).1, health_at(callee, 120_000).1], [Tone::Warn, Tone::Good]);
    let failing = health_at(states(&slow, "suggestions", None), 90_000);
    assert!(root_text(&slow, failing.3).contains("slowness of ranking.example.com"));

    let dns = page(&shipped("dns-one-node", 1));
    assert_eq!(health_at(states(&dns, "shop", Some("kube-system/coredns")), 121_000).2, "all requests fail");

    let probes = page(&shipped("probes-ask-database", 1));
    assert_eq!(health_at(states(&probes, "database", None), 305_000).1, Tone::Good);
}

#[test]
fn slow_calls_lead_only_to_a_fault_that_can_delay_them() {
    let faults = r#"faults=[{"at": "1m", "for": "1m", "external": {"host": "ranking.example.com", "latency": "2s"}},
        {"at": "30s", "for": "2m", "external": {"host": "mail.example.com", "latency": "9s"}}]"#;
    let hosts = r#"external={"ranking.example.com": {"latency": "20ms"}, "mail.example.com": {"latency": "20ms"}}"#;
    let page = page(&simulate("slow-callee", 1, &[faults, hosts, "expectations=[]"], Default::default()));
    let all = states(&page, "trusting", Some("suggestions"));
    let slow = Vec::from_iter(all.iter().filter(|state| state.2 == "responds slowly"));
    assert!(!slow.is_empty());
    for state in slow {
        assert!(root_text(&page, state.3).contains("ranking.example.com"), "{}", root_text(&page, state.3));
    }
}

#[test]
fn a_live_page_keeps_the_reasons_of_harms_before_the_latest_fault() {
    let faults = r#"faults=[{"at": "2m", "for": "20s", "powerLoss": {"nodes": ["worker-1"]}},
        {"at": "8m", "for": "20s", "powerLoss": {"nodes": ["worker-3"]}}]"#;
    let record = simulate("node-failure", 1, &[faults, "expectations=[]"], Default::default());
    let page = Page::new(&Report::new(&record), Interest { live: Some(""), ..Interest::default() });
    for (seconds, node) in [(125, "worker-1"), (490, "worker-3")] {
        let fact = reason_at(item(&page, "service/web"), seconds).fact;
        assert!(root_text(&page, fact).contains(node), "{seconds} s: {}", root_text(&page, fact));
    }
}

#[test]
fn a_fact_counts_the_failed_requests_of_its_second_as_the_lane_does() {
    let page = page(&shipped("retry-storm", 1));
    let mut seconds: SortedMap<(&str, u64), f64> = SortedMap::new();
    for lane in page.lanes.iter().filter(|lane| lane.label.starts_with("Requests to ")) {
        let name = lane.label.trim_start_matches("Requests to ");
        for pair in lane.curves[0].points.windows(2) {
            seconds.extend((pair[0].0.0 / 1000..pair[1].0.0 / 1000).map(|second| ((name, second), pair[0].1)));
        }
    }
    let mut checked = 0;
    for text in &page.facts.text {
        let words = Vec::from_iter(text.split(' '));
        let [failed, _, "to", service, "failed", "in", "the", "second", "from", second, ..] = words[..] else {
            continue;
        };
        let Some(of_lane) = seconds.get(&(service.trim_start_matches("default/"), second.parse().unwrap())) else {
            continue;
        };
        assert_eq!(failed.replace(',', "").parse::<f64>().unwrap(), *of_lane, "{text}");
        checked += 1;
    }
    assert!(checked > 20, "{checked}");
}

fn docker_page(steps: &str, faults: &str) -> Page {
    let sets = [&format!("steps={steps}"), &format!("faults={faults}"), "traffic=[]", "expectations=[]"];
    page(&simulate("docker-restart-policies", 1, &sets, Default::default()))
}

#[test]
fn each_outage_of_a_container_has_its_own_cause() {
    let steps = r#"[{"at": "0s", "run": "docker run -d --name web --restart always nginx"},
        {"at": "2m", "run": "docker kill web"}]"#;
    let page = docker_page(steps, r#"[{"at": "30s", "containerCrash": {"workload": "web", "oomKilled": true}}]"#);
    let reasons = &item(&page, "container/web").reasons;
    let roots = Vec::from_iter(reasons.iter().map(|reason| root_text(&page, reason.fact)));
    assert!(
        matches!(roots[..], [kill, crash] if kill.contains("docker kill") && crash.contains("crashes")),
        "{roots:?}"
    );
    assert!(page.answer.lines[0].contains("docker kill web"), "{:?}", page.answer.lines);
}

#[test]
fn the_removal_of_an_unhealthy_container_is_not_the_cause_of_its_outage() {
    for check in ["false", "'test ! -e /broken'"] {
        let steps = format!(
            r#"[{{"at": "0s", "run": "docker run -d --name app --health-cmd {check} --health-interval 2s busybox sleep 999"}},
            {{"at": "20s", "run": "docker exec app touch /broken"}}, {{"at": "2m", "run": "docker rm -f app"}}]"#
        );
        let page = docker_page(&steps, "[]");
        let said = format!("{} {:?}", page.answer.headline, page.answer.lines);
        assert!(said.contains("app did not serve") && said.contains("unhealthy") && !said.contains("rm -f"), "{said}");
    }
}

/// The verdicts that a live page has at many instants of a run: at and between its state changes.
fn live_verdicts(name: &str, sets: &[&str]) -> Vec<(Millis, answer::Verdict, String)> {
    const MOST: usize = 150;
    let plan = load(name, sets).plan;
    let record = simulate_plan(plan.clone());
    let instants = Vec::from_iter(SortedSet::from_iter(record.facts.iter().map(|entry| entry.at)));
    let mut run = Run::new(plan, Default::default());
    let mut all = Vec::new();
    for at in instants.iter().step_by(instants.len() / effort(MOST / 3, MOST) + 1).chain([&record.scenario.end]) {
        run.run_until(*at);
        let snapshot = run.snapshot(1);
        let report = Report::new(&snapshot);
        let live = answer::Answer::new(&report, answer::Scope { is_live: true, ..Default::default() });
        all.push((Millis::between(record.scenario.start, *at), live.verdict, answer::headline(&report, &live)));
    }
    all
}

#[test]
fn the_live_verdict_of_a_shipped_scenario_does_not_take_back_a_harm() {
    // A rollout is really blocked here, and goes on later. `sim serve` keeps that verdict.
    const BLOCKED_FOR_A_WHILE: [&str; 3] = ["daemon-rollout", "dockerfile-cache", "quota-rollout"];
    let mut all = names();
    all.retain(|name| !BLOCKED_FOR_A_WHILE.contains(name));
    all.retain(|name| {
        let plan = load(name, &[]).plan;
        plan.docker.is_none() && matches!(plan.kind(), PlanKind::Cluster) && plan.length() <= Duration::from_secs(3600)
    });
    let failures = for_each(&sample(&all, 6), |name| {
        let verdicts = live_verdicts(name, &["expectations=[]"]);
        let first = verdicts.iter().position(|(_, verdict, _)| *verdict <= answer::Verdict::Harm)?;
        let taken_back = verdicts[first..].iter().position(|it| it.1 > answer::Verdict::Harm)? + first;
        Some(format!("{name}: {:?}, and then {:?}", verdicts[taken_back - 1], verdicts[taken_back]))
    });
    let failures = Vec::from_iter(failures.into_iter().flatten());
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
