//! Deploys the workloads and the client of a run to a new namespace.

use std::io;

use clustersim_base::words::some_of;
use clustersim_base::{Duration, SortedMap};
use clustersim_objects::print::look::Look;
use clustersim_real::clock::monotonic;
use clustersim_real::pod_payload::{PodRole, Requests};
use serde_json::{Value, json};

use super::ClusterOptions;
use super::history::is_ready;
use super::image::Image;
use super::play::{Act, Play};
use super::undo::{Undo, UndoLog};
use super::workloads::{LABEL, payload_container, placed};

/// The pod that sends the requests, and watches the load of its machine.
pub const CLIENT: &str = "sim-client";
/// How long no further pod may become ready, besides the start-up of its program.
const PATIENCE: Duration = Duration::from_secs(120);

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
    /// Returns when all pods are ready.
    pub fn deploy(
        play: &'a Play,
        options: &'a ClusterOptions,
        image: &'a Image,
        client_node: &'a str,
        log: &mut UndoLog,
    ) -> io::Result<Stage<'a>> {
        let namespace = log.namespace.clone();
        let mut stage =
            Stage { play, options, namespace: namespace.clone(), client_node, image, pods: SortedMap::new() };
        log.prepare(Undo::DeleteNamespace(namespace.clone()))?;
        let labels = json!({ LABEL: namespace, "pod-security.kubernetes.io/enforce": "restricted" });
        stage.create(&[
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace, "labels": labels } }),
        ])?;
        // A pod without a controller is refused until the namespace has its ServiceAccount.
        for _ in 0..20 {
            if stage.get("serviceaccount/default").is_ok() {
                break;
            }
            options.pause(500)?;
        }
        stage.create(&play.workloads.manifests(&namespace, image))?;
        stage.pods = counterparts(play, stage.await_pods(play.workloads.pods)?);
        stage.create(&[placed(stage.client()?, &namespace, image)])?;
        stage.await_pods(play.workloads.pods + 1)?;
        Ok(stage)
    }

    pub fn kubectl(&self, arguments: &[&str], input: &str) -> io::Result<()> {
        self.options.kubectl.run(&[arguments, &["--namespace", &self.namespace]].concat(), input).map(drop)
    }

    fn get(&self, what: &str) -> io::Result<Value> {
        self.options.kubectl.json(&["get", what, "--namespace", &self.namespace])
    }

    fn create(&self, items: &[Value]) -> io::Result<()> {
        self.kubectl(
            &["create", "--validate=false", "--filename=-"],
            &json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string(),
        )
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

    /// Waits until this number of pods is ready, and returns their names.
    fn await_pods(&self, wanted: u64) -> io::Result<Vec<String>> {
        let start_up =
            self.play.workloads.servers.iter().map(|(_, server)| server.ready_after).max().unwrap_or_default();
        let mut most = 0;
        let mut last_progress = monotonic();
        loop {
            self.options.pause(1000)?;
            let list = self.get("pods")?;
            let (ready, others): (Vec<&Value>, Vec<&Value>) = list.list("items").iter().partition(|pod| is_ready(pod));
            if ready.len() as u64 >= wanted {
                return Ok(ready.iter().map(|pod| pod.text("metadata.name").to_owned()).collect());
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

/// Why a pod is not ready.
fn obstacle(pod: &Value) -> &str {
    let waiting = pod.list("status.containerStatuses").iter().map(|status| status.text("state.waiting.reason"));
    let conditions = pod.list("status.conditions").iter().map(|condition| condition.text("message"));
    waiting.chain(conditions).find(|text| !text.is_empty()).unwrap_or(pod.text("status.phase"))
}

/// Finds a real pod for each deleted one. Their generated names differ at the end.
fn counterparts(play: &Play, mut real: Vec<String>) -> SortedMap<String, String> {
    let mut found = SortedMap::new();
    for (_, act) in &play.acts {
        let Act::DeletePod { name, .. } = act else { continue };
        let shared_parts = |index: &usize| {
            real[*index].split('-').zip(name.split('-')).take_while(|(one, other)| one == other).count()
        };
        if let Some(best) = (0..real.len()).max_by_key(shared_parts)
            && shared_parts(&best) > 0
            && !found.contains_key(name)
        {
            found.insert(name.clone(), real.remove(best));
        }
    }
    found
}
