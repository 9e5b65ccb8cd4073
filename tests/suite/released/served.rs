//! The routes of `sim serve` still answer, and its journals can still be replayed.

use serde_json::Value;

use super::{THIRD, missing_keys, text};
use crate::serve::Server;

#[test]
fn every_route_answers_with_its_status_and_keys() {
    let server = Server::start(&["--paused", "--no-plots"]);
    let mut keys = THIRD.listed("route-json.txt");
    for line in THIRD.listed("routes.txt") {
        let words: Vec<&str> = line.splitn(4, ' ').collect();
        let request = words[1..3].join(" ");
        let body = words.get(3).map_or(Value::Null, |body| body.parse().unwrap());
        let kind = if words[1] == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let answer = server.request(&request, &[("Content-Type", kind)], &body);
        assert_eq!(answer.code.to_string(), words[0], "{line}: {}", answer.text());
        // Each key is listed for the first request that had it.
        let label = format!("{request}: ");
        let wanted: Vec<String> = keys.extract_if(.., |key| key.starts_with(&label)).collect();
        let wanted = wanted.iter().map(|key| &key[label.len()..]);
        assert_eq!(missing_keys(wanted, &THIRD.path(""), &answer.text()), [""; 0], "{request}");
    }
    assert_eq!(keys, [""; 0], "these keys belong to no request");
    assert_eq!(server.wait().status, Some(0));
}

#[test]
fn an_old_journal_repeats_its_requests_and_faults() {
    let output = THIRD.sim(["run", "../runs/served/scenario.json", "--no-output"]);
    assert_eq!(text(&output.stderr), "", "the journal is complete and unchanged");
    assert!(text(&output.stdout).contains("22.0 s to 82.0 s  power loss of worker-3"), "{}", text(&output.stdout));
    let listed =
        THIRD.expect(0, &["get", "../runs/served/scenario.json", "deployments", "--at", "100s", "--no-headers"]);
    assert!(listed.starts_with("api") && listed.contains("3/3"), "{listed}");
}
