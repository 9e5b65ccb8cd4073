//! Deploys the workloads and the client of a run to a new namespace.

use std::io;

use clustersim_base::words::some_of;
use clustersim_base::{Duration, SortedMap};
use clustersim_objects::print::look::Look;
use clustersim_real::clock::monotonic;
use clustersim_real::pod_payload::{PodRole, Requests};
use serde_json::{Value, json};

use super::ClusterOptions;
use super::containers::payload_container;
use super::history::is_ready;
use super::image::Image;
use super::play::{Act, Play};
use super::scenarios::Site;
use super::undo::{Undo, UndoLog};
use super::workloads::LABEL;

/// The pod that sends the requests, and watches the load of its machine.
pub const CLIENT: &str = "sim-client";
/// How long no further pod may become ready, besides the start-up of its program.
const PATIENCE: Duration = Duration::from_secs(120);
/// How often the copy is created until a pod is on a node that the acts name. A single pod misses
/// one of three nodes in all these tries with a probability below 1 %.
const PLACEMENTS: usize = 12;

pub struct Stage<'a> {
    pub play: &'a Play,
    pub options: &'a ClusterOptions,
    pub namespace: String,
    pub client_node: &'a str,
    pub image: &'a Image,
    /// The real pod for each one that a step deletes.
    pods: SortedMap<String, String>,
}

impl<'a> Stage<'a> {
    /// Returns when `ready` pods are ready, and all others are unschedulable.
    pub fn deploy(
        play: &'a Play,
        options: &'a ClusterOptions,
        image: &'a Image,
        client_node: &'a str,
        ready: u64,
        log: &mut UndoLog,
    ) -> io::Result<Stage<'a>> {
        let namespace = log.namespace.clone();
        let mut stage =
            Stage { play, options, namespace: namespace.clone(), client_node, image, pods: SortedMap::new() };
        log.prepare(Undo::DeletePriorityClasses(namespace.clone()))?;
        log.prepare(Undo::DeleteNamespace(namespace.clone()))?;
        stage.create(&play.workloads.prerequisites(&namespace))?;
        // A pod without a controller is refused until the namespace has its ServiceAccount.
        for _ in 0..20 {
            if stage.get("serviceaccount/default").is_ok() {
                break;
            }
            options.pause(500)?;
        }
        stage.place(ready)?;
        let mut deleted = Vec::new();
        for (_, act) in &play.acts {
            if let Act::DeletePod { name, .. } = act {
                deleted.push(name.as_str());
            }
        }
        stage.pods = counterparts(deleted.into_iter(), &stage.await_pods(ready, is_ready)?);
        stage.create(&[play.workloads.placed(stage.client()?, None, &namespace, image)])?;
        stage.await_pods(ready + 1, is_ready)?;
        Ok(stage)
    }

    /// Creates the copy. The loss of an empty node shows nothing, so the scheduler gets more tries.
    fn place(&self, pods: u64) -> io::Result<()> {
        let manifests = self.play.workloads.manifests(&self.namespace, self.image);
        let nodes = self.play.nodes();
        self.create(&manifests)?;
        for _ in 1..PLACEMENTS {
            let placed = self.await_pods(pods, |pod| !pod.text("spec.nodeName").is_empty())?;
            if nodes.is_empty() || placed.iter().any(|pod| nodes.contains(pod.text("spec.nodeName"))) {
                break;
            }
            self.kubectl(&["delete", "--wait=false", "--filename=-"], &list(&manifests))?;
            let own = format!("--selector={LABEL}={}", self.namespace);
            let began = monotonic();
            while !self.get("pods")?.list("items").is_empty() {
                if Duration::from_nanos(monotonic() - began) > PATIENCE {
                    return Err(io::Error::other("the deleted pods of the copy did not end"));
                }
                self.kubectl(&["delete", "pods", &own, "--now", "--wait=false", "--ignore-not-found"], "")?;
                self.options.pause(1000)?;
            }
            self.create(&manifests)?;
        }
        Ok(())
    }

    pub fn site(&self) -> Site<'_> {
        Site {
            namespace: &self.namespace,
            image: self.image,
            client_node: Some(self.client_node),
            pods: &self.pods,
            delay: Duration::ZERO,
        }
    }

    pub fn kubectl(&self, arguments: &[&str], input: &str) -> io::Result<()> {
        self.options.kubectl.run(&[arguments, &["--namespace", &self.namespace]].concat(), input).map(drop)
    }

    fn get(&self, what: &str) -> io::Result<Value> {
        self.options.kubectl.json(&["get", what, "--namespace", &self.namespace])
    }

    fn create(&self, items: &[Value]) -> io::Result<()> {
        self.kubectl(&["create", "--validate=false", "--filename=-"], &list(items))
    }

    fn client(&self) -> io::Result<Value> {
        let mut all = Vec::new();
        for traffic in &self.play.traffic {
            let service = self.get(&format!("service/{}", traffic.service.name()))?;
            let port = traffic.port.or_else(|| service["spec"]["ports"][0]["port"].as_u64()?.try_into().ok());
            let (Ok(address), Some(port)) = (service.text("spec.clusterIP").parse(), port) else {
                return Err(io::Error::other(format!("{} has no port at an IPv4 address", traffic.service)));
            };
            all.push(Requests {
                address,
                port,
                period: Duration::from_secs(1000).scale(1, traffic.rate_milli),
                timeout: traffic.timeout,
            });
        }
        let spec =
            json!({ "nodeName": self.client_node, "containers": [payload_container("client", &PodRole::Client(all))] });
        Ok(json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": CLIENT }, "spec": spec }))
    }

    /// Waits until `wanted` pods have reached a state and the others are unschedulable. Returns the
    /// former.
    fn await_pods(&self, wanted: u64, has_arrived: fn(&Value) -> bool) -> io::Result<Vec<Value>> {
        let start_up = self.play.workloads.start_up;
        let mut most = 0;
        let mut last_progress = monotonic();
        loop {
            self.options.pause(1000)?;
            let list = self.get("pods")?;
            let (ready, others): (Vec<&Value>, Vec<&Value>) =
                list.list("items").iter().partition(|pod| has_arrived(pod));
            if ready.len() as u64 >= wanted && others.iter().all(|pod| is_unschedulable(pod)) {
                return Ok(ready.into_iter().cloned().collect());
            }
            if let Some(pod) = others.iter().find(|pod| obstacle(pod) == "ErrImageNeverPull") {
                return Err(io::Error::other(format!(
                    "--load-image has not brought the image to the node {}",
                    pod.text("spec.nodeName")
                )));
            }
            if ready.len() > most {
                most = ready.len();
                last_progress = monotonic();
            }
            if Duration::from_nanos(monotonic() - last_progress) > PATIENCE + start_up {
                let reasons = others.iter().map(|pod| format!("{} ({})", pod.text("metadata.name"), obstacle(pod)));
                return Err(io::Error::other(format!(
                    "only {} of {wanted} pods became ready: {}",
                    ready.len(),
                    some_of(reasons)
                )));
            }
        }
    }

    pub fn pod_for<'n>(&'n self, name: &'n str) -> &'n str {
        self.pods.get(name).map_or(name, String::as_str)
    }
}

fn list(items: &[Value]) -> String {
    json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string()
}

/// Whether a pod has no node, and will not get one by preemption.
fn is_unschedulable(pod: &Value) -> bool {
    pod.list("status.conditions").iter().any(|condition| condition["reason"] == "Unschedulable")
        && pod.text("status.nominatedNodeName").is_empty()
}

/// Why a pod is not ready.
fn obstacle(pod: &Value) -> &str {
    let statuses = pod.list("status.initContainerStatuses").iter().chain(pod.list("status.containerStatuses"));
    let waiting = statuses.map(|status| status.text("state.waiting.reason"));
    let conditions = pod.list("status.conditions").iter().map(|condition| condition.text("message"));
    waiting.chain(conditions).find(|text| !text.is_empty()).unwrap_or(pod.text("status.phase"))
}

/// Finds one of `pods` for each deleted one. Their generated names differ at the end.
pub fn counterparts<'a>(deleted: impl Iterator<Item = &'a str>, pods: &[Value]) -> SortedMap<String, String> {
    let mut real = Vec::from_iter(pods.iter().map(|pod| pod.text("metadata.name").to_owned()));
    let mut found = SortedMap::new();
    for name in deleted {
        let shared_parts = |index: &usize| {
            real[*index].split('-').zip(name.split('-')).take_while(|(one, other)| one == other).count()
        };
        if let Some(best) = (0..real.len()).max_by_key(shared_parts)
            && shared_parts(&best) > 0
            && !found.contains_key(name)
        {
            found.insert(name.to_owned(), real.remove(best));
        }
    }
    found
}
