//! `/healthz`, `/livez` and `/readyz`. The checks send requests to the simulated API server.

use std::time::Duration;

use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::api::{Reason, Verb};

use crate::Link;
use crate::http::{Query, Response, text};

/// `ping` needs only the API server, and `etcd` a consistent read.
const CHECKS: [&str; 2] = ["ping", "etcd"];
/// Upstream's `--etcd-healthcheck-timeout`, in wall time.
const TIMEOUT: Duration = Duration::from_secs(2);

/// `rest` is the path after the name of the probe: empty, or the name of one check.
pub async fn answer(link: &Link, probe: &str, rest: &[&str], query: &Query) -> Response {
    match rest {
        [] => {}
        [check] if CHECKS.contains(check) && passes(link, check).await => return text(200, "ok"),
        [check] if CHECKS.contains(check) => return text(500, format!("internal server error: {check} failed\n")),
        _ => return text(404, "404 page not found\n"),
    }
    let (mut lines, mut is_healthy) = (String::new(), true);
    for check in CHECKS {
        lines += &if query.all("exclude").contains(&check) {
            format!("[+]{check} excluded: ok\n")
        } else if passes(link, check).await {
            format!("[+]{check} ok\n")
        } else {
            is_healthy = false;
            format!("[-]{check} failed: reason withheld\n")
        };
    }
    match (is_healthy, query.get("verbose")) {
        (false, _) => text(500, format!("{lines}{probe} check failed\n")),
        (true, Some(_)) => text(200, format!("{lines}{probe} check passed\n")),
        (true, None) => text(200, "ok"),
    }
}

async fn passes(link: &Link, check: &str) -> bool {
    let get = Verb::Get { key: Key::new(Kind::Namespace, "", "default"), fresh: check == "etcd" };
    let answer = tokio::time::timeout(TIMEOUT, link.ask(get)).await;
    answer.is_ok_and(|answer| answer.err().is_none_or(|error| error.reason == Reason::NotFound))
}
