//! Plays a history against `sim serve`.

use std::path::Path;

use clustersim_serve::http::Client;
use serde_json::{Value, json};

use super::call::Call;
use super::snapshot::{self, KINDS, Snapshot, items};
use super::{FOLDER, History, generator, requests};
use crate::serve::Server;

/// Runs a resolved call with kubectl and this kubeconfig, and returns whether it was accepted.
pub type RunKubectl = fn(&Path, &Call) -> bool;

/// The time after each call. It includes the first back-off of a Job.
const PAUSE: &str = "25s";
/// A rollout under a quota needs a retry for each pod.
const MOST_RETRIES: usize = 10;

struct Replay {
    server: Server,
    client: Client,
    kubectl: Option<RunKubectl>,
    objects: Vec<Value>,
    retries: u64,
}

/// The objects after each call, which is made on demand. No invariant may break.
pub fn simulate(history: &History, seed: u64, kubectl: Option<RunKubectl>) -> impl Iterator<Item = Snapshot> {
    let scenario = format!("{FOLDER}/cluster.yaml");
    let check = crate::runs::effort("cheap", "full");
    let release = crate::runs::release_of(&history.release);
    let server =
        Server::start(&[&scenario, "--paused", "--check", check, "--seed", &seed.to_string(), "--set", &release]);
    let mut client = server.client();
    for class in generator::priority_classes() {
        assert!(requests::send(&mut client, "POST", "/apis/scheduling.k8s.io/v1/priorityclasses", &class));
    }
    // The real nodes have no region, which their pods would get as a label.
    let without_region = json!({ "metadata": { "labels": { "topology.kubernetes.io/region": null } } });
    for node in generator::NODES {
        assert!(requests::send(&mut client, "PATCH", &format!("/api/v1/nodes/{node}"), &without_region));
    }
    let mut replay = Replay { server, client, kubectl, objects: Vec::new(), retries: 0 };
    let mut has_had_quota = false;
    history.calls.iter().map(move |call| {
        let before = snapshot::take(&replay.objects, true);
        let is_accepted = replay.make(call);
        has_had_quota |= replay.objects.iter().any(|object| object["kind"] == "ResourceQuota");
        if has_had_quota {
            replay.retry(before);
        }
        snapshot::take(&replay.objects, is_accepted)
    })
}

impl Replay {
    fn make(&mut self, call: &Call) -> bool {
        let call = call.resolved("default", &self.objects);
        let is_accepted = match self.kubectl {
            Some(run) => run(&self.server.kubeconfig, &call),
            None => requests::make(&mut self.client, &call, &self.objects),
        };
        self.server.send("POST /sim/v1/advance", &json!({ "by": PAUSE }));
        self.objects.clear();
        for (kind, _) in KINDS {
            let answer = self.client.get(&requests::collection(kind)).unwrap();
            assert_eq!(answer.code, 200, "after {call:?}: {}", answer.text());
            for mut object in items(&answer.json()["items"]).iter().cloned() {
                object["kind"] = kind.into();
                self.objects.push(object);
            }
        }
        is_accepted
    }

    /// Lets the controllers retry after each change, as the recorder does.
    fn retry(&mut self, mut before: Snapshot) {
        for _ in 0..MOST_RETRIES {
            let after = snapshot::take(&self.objects, true);
            if after == before {
                return;
            }
            before = after;
            self.retries += 1;
            self.make(&Call::Retry(self.retries));
        }
    }
}
