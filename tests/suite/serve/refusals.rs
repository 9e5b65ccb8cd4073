//! Random rules, mutated objects and evictions get the answers that real API servers gave.
//! `tests/upstream-types/refusals.py` records them, and `SIM_REFUSALS` names another recording.

use clustersim_objects::print::look::Look;

use super::recordings::Recording;
use crate::runs::effort;

fn is_known_difference(real: i64, code: u16, message: &str) -> bool {
    match (real, code) {
        // The types of the simulator hold no negative generation.
        (200, 422) => message.contains("observedGeneration: Invalid value: -1"),
        // Both refuse: a repeated nodePort, and the eviction of an unready pod with a wrong uid.
        (500, 422) | (429, 409) => true,
        _ => false,
    }
}

#[test]
fn the_server_refuses_what_a_real_one_refuses() {
    let wrong = String::from_iter(Recording::all("refusals", "SIM_REFUSALS").iter().map(differences));
    assert!(wrong.is_empty(), "{wrong}");
}

fn differences(recording: &Recording) -> String {
    assert!(recording.cases.len() >= 1000);
    let server = recording.server(&["--without", "disruption"]);
    let mut client = server.client();
    let mut wrong = String::new();
    for case in recording.cases.iter().take(effort(1000, usize::MAX)) {
        let media_type = if case["method"] == "PATCH" { "application/json-patch+json" } else { "application/json" };
        let body = case["body"].to_string();
        let answer = client
            .request(case.text("method"), case.text("path"), &[("Content-Type", media_type)], body.as_bytes())
            .unwrap();
        let message = answer.json().plain("message");
        let agrees =
            case["status"] == answer.code && case.list("says").iter().all(|words| message.contains(words.text("")));
        if !agrees && !is_known_difference(case.int("status"), answer.code, &message) {
            wrong += &format!("{}: {case}\n{} {message}\n\n", recording.release, answer.code);
        }
    }
    wrong
}
