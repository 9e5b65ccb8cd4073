//! Each output words the same answer.

use clustersim_report::page::{Interest, Page};
use clustersim_report::{Report, summary, text};
use serde_json::Value;

use super::items;
use crate::runs::{effort, for_each, shipped};

/// These take many seconds each.
const LONG: [&str; 5] = ["bench-", "openb-", "random-failures", "autoscalers-day", "dns-overload"];

#[test]
fn the_terminal_the_page_and_the_json_of_each_shipped_scenario_agree() {
    let names = clustersim_scenario::shipped().iter().map(|scenario| scenario.name);
    let names = Vec::from_iter(names.filter(|name| effort(!LONG.iter().any(|long| name.starts_with(long)), true)));
    let with_harm = for_each(&names, |name| {
        let record = shipped(name, 1);
        let report = Report::new(&record);
        let answer = serde_json::from_str::<Value>(&summary::json::json(&report)).unwrap()["answer"].take();
        let Some(headline) = answer["text"].as_str() else {
            assert!(!report.has_cluster(), "{name} has no answer");
            return false;
        };
        let terminal = text::summary(&report, false);
        let page = Page::new(&report, Interest::default()).answer;
        assert_eq!(page.headline, headline, "{name}");
        assert!(
            terminal.to_lowercase().contains(&format!("\n{}: {headline}\n", page.label).to_lowercase()),
            "{terminal}"
        );
        let Some(harm) = items(&answer["harms"]).first() else { return false };
        assert_eq!(harm["text"], headline, "{name}");
        if let Some(cause) = harm["cause"].as_str() {
            assert!(terminal.contains(cause) && page.lines[0].contains(cause), "{name}: {cause}");
        }
        if let Some(seconds) = harm["seconds"].as_f64().filter(|seconds| *seconds >= 10.0) {
            assert!(headline.replace(',', "").contains(&format!(" {} s", seconds.round())), "{name}: {harm}");
        }
        true
    });
    assert!(with_harm.iter().filter(|has_harm| **has_harm).count() > 40);
}

#[test]
fn the_dip_of_a_spared_member_keeps_its_cause() {
    let answer = &super::ask(&["run", "stateful-node-loss"])["answer"];
    let dip = &answer["dips"][0];
    assert!(dip["subject"] == "default/db" && dip["origin"] == "power loss of worker-2", "{answer}");
}

#[test]
fn a_story_leads_with_what_its_description_is_about() {
    let stories = [
        ("retry-storm", "default/eager failed", "retries multiplied"),
        ("dns-one-node", "default/shop failed", "DNS look-ups fail"),
        ("quota-rollout", "stood still", "quota"),
        ("daemon-rollout", "stood still", "power loss of worker-3"),
        ("expired-certificate", "stood still", "certificate"),
        ("stuck-volume", "default/db had no ready pod", "for its volume"),
        ("webhook-deadlock", "policy/guard had no ready pod", "webhook"),
        ("cold-start-storm", "default/direct lacked", "a pull of"),
        ("runtime-hang", "default/web lacked", "runtime"),
        ("zone-without-capacity", "default/web lacked", "capacity"),
    ];
    for_each(&stories, |(name, harm, cause)| {
        let record = shipped(name, 1);
        let report = Report::new(&record);
        let (headline, details) = (
            clustersim_report::answer::headline(&report, report.answer()),
            clustersim_report::answer::details(&report, report.answer()),
        );
        assert!(headline.contains(harm) && details[0].contains(cause), "{name}: {headline} {details:?}");
    });
}
