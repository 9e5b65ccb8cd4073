//! The group `metrics.k8s.io`, for `kubectl top`: the CPU and memory that containers use now.
//!
//! The values are those of their behaviours. A container without one uses nothing in the
//! simulation, so it has zeros, and the answer has a warning. A node uses the sum of its pods. Pods
//! without a running container have no metrics, and neither have unreachable nodes and their pods.

use clustersim_base::{Duration, Name, SortedMap, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::print::look::Look;
use clustersim_objects::{ContainerState, Key, Kind, Meta, Pod};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Body, Reason, Verb};
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_simulator::host::sim::{Reach, Run};
use serde_json::{Value, json};

use crate::http::Query;
use crate::table::{Table, column};
use crate::{Link, selectors};

const API_VERSION: &str = "metrics.k8s.io/v1beta1";
/// The time over which the CPU usage is averaged: the resolution of metrics-server.
const WINDOW: Duration = Duration::from_secs(15);
const UNKNOWN_USAGE: &str = "the scenario does not give the usage of all containers; the simulation counts 0 or an assumed figure for those without one";

/// Billionths of a core, and bytes.
#[derive(Clone, Copy, Default)]
struct Amounts {
    cpu: u64,
    memory: u64,
}

impl Amounts {
    fn to_json(self) -> Value {
        let text = |amount: u64, unit: &str| if amount == 0 { "0".to_owned() } else { format!("{amount}{unit}") };
        json!({"cpu": text(self.cpu, "n"), "memory": text(self.memory / 1024, "Ki")})
    }
}

/// Measures containers at the current time of a run.
struct Meter<'r> {
    run: &'r Run,
    requests_milli: SortedMap<PodIp, u64>,
    /// Whether the scenario lacks the usage of a container that was measured.
    has_gaps: bool,
}

impl<'r> Meter<'r> {
    fn containers<'p>(&mut self, pod: &'p Pod) -> Vec<(&'p Name, Amounts)> {
        let behaviour = self.run.behaviour_of(pod);
        let requests = pod.status.pod_ip.and_then(|ip| self.requests_milli.get(&ip)).copied().unwrap_or(0);
        let mut measured = Vec::new();
        for status in pod.status.init_container_statuses.iter().chain(&pod.status.container_statuses) {
            let ContainerState::Running { started_at } = status.state else { continue };
            let now = self.run.engine.now();
            let age = now.since(started_at.min(now));
            let usage = &behaviour.of_container(behaviour.entry(&status.name, &status.image)).usage;
            self.has_gaps |= usage.cpu.is_none() || usage.memory.is_none();
            let hits = self.run.given_usage().hits();
            let usage = hits.complete(
                usage,
                &PodIdentity::of(pod),
                &status.image,
                pod.spec.containers.first().is_some_and(|first| first.name == status.name),
            );
            let requests = requests + pod.status.pod_ip.map_or(0, |ip| hits.rate(ip, now - WINDOW, now));
            let cpu = usage.cpu.as_ref().map(|it| it.mean(age.saturating_sub(WINDOW), age, requests));
            let memory = usage.memory.as_ref().map(|it| it.at(age, requests));

            let spec = pod.spec.init_containers.iter().chain(&pod.spec.containers).find(|it| it.name == status.name);
            let limit = spec.and_then(|spec| spec.resources.limits.get("cpu"));
            let limit = limit.map_or(u64::MAX, |limit| limit.milli_value().unsigned_abs().saturating_mul(1_000_000));
            measured.push((&status.name, Amounts { cpu: cpu.unwrap_or(0).min(limit), memory: memory.unwrap_or(0) }));
        }
        measured
    }

    fn pod(&mut self, pod: &Pod) -> Option<Value> {
        pod.node.as_ref().filter(|node| self.run.reach_kubelet(node) == Reach::Answers)?;
        let containers = Some(self.containers(pod)).filter(|containers| !containers.is_empty())?;
        let mut item = self.item(&pod.meta);
        item["containers"] = containers.iter().map(|(name, it)| json!({"name": name, "usage": it.to_json()})).collect();
        Some(item)
    }

    /// The metrics of the reachable ones among these nodes.
    fn nodes(&mut self, nodes: &[&Meta]) -> Vec<Value> {
        let reachable = || nodes.iter().filter(|node| self.run.reach_kubelet(&node.name) == Reach::Answers);
        let mut sums: SortedMap<&Name, (&Meta, Amounts)> =
            reachable().map(|node| (&node.name, (*node, Amounts::default()))).collect();
        let run = self.run;
        for pod in run.engine.actors.observer().objects().values().filter_map(|stored| stored.object.as_pod()) {
            let Some((_, sum)) = pod.node.as_ref().and_then(|node| sums.get_mut(&node)) else { continue };
            for (_, one) in self.containers(pod) {
                *sum = Amounts { cpu: sum.cpu.saturating_add(one.cpu), memory: sum.memory.saturating_add(one.memory) };
            }
        }
        let item = |(node, sum): &(&Meta, Amounts)| {
            let mut item = self.item(node);
            item["usage"] = sum.to_json();
            item
        };
        sums.values().map(item).collect()
    }

    fn item(&self, of: &Meta) -> Value {
        let now = self.run.engine.now().truncate_to_second();
        let meta =
            Meta { labels: of.labels.clone(), creation_timestamp: Some(now), ..Meta::named(&of.namespace, &of.name) };
        json!({"metadata": meta, "timestamp": now, "window": format!("{}s", WINDOW.as_secs())})
    }
}

/// Answers a request whose path continues like this after the version. Also returns a warning.
pub(crate) async fn read(link: &Link, path: &[&str], query: &Query) -> Result<(Value, Option<&'static str>), ApiError> {
    let (kind, namespace, name) = match *path {
        ["nodes"] => (Kind::Node, None, None),
        ["nodes", name] => (Kind::Node, None, Some(name)),
        ["pods"] => (Kind::Pod, None, None),
        ["namespaces", namespace, "pods"] => (Kind::Pod, Some(namespace), None),
        ["namespaces", namespace, "pods", name] => (Kind::Pod, Some(namespace), Some(name)),
        _ => return Err(ApiError::new(Reason::NotFound, "the server could not find the requested resource")),
    };
    let verb = match name {
        Some(name) => Verb::Get { key: Key::new(kind, namespace.unwrap_or_default(), name), fresh: false },
        None => {
            let (labels, fields) = (query.text("labelSelector"), query.text("fieldSelector"));
            Verb::List { kind, scope: selectors::scope_of_metrics(kind, namespace, labels, fields)?, fresh: false }
        }
    };
    let objects = match link.ask(verb).await? {
        Body::Object(stored) => vec![stored],
        Body::List { items, .. } => items,
        other => return Err(ApiError::new(Reason::InternalError, format!("a read was answered with {other:?}"))),
    };
    let (mut items, has_gaps) = link.inspect(|run| {
        let mut meter = Meter { run, requests_milli: run.requests_milli(), has_gaps: false };
        let items = match kind == Kind::Node {
            true => meter.nodes(&objects.iter().map(|stored| stored.object.meta()).collect::<Vec<_>>()),
            false => objects.iter().filter_map(|stored| meter.pod(stored.object.as_pod()?)).collect(),
        };
        (items, meter.has_gaps)
    });
    let (mut answer, suffix) = match name {
        None => (json!({"metadata": {}, "items": Value::Array(items)}), "List"),
        Some(name) => {
            let name = namespace.map_or_else(|| name.to_owned(), |namespace| format!("{namespace}/{name}"));
            let message = format!("{}metrics.metrics.k8s.io \"{name}\" not found", kind.name().to_lowercase());
            (items.pop().ok_or_else(|| ApiError::new(Reason::NotFound, message))?, "")
        }
    };
    answer["kind"] = format!("{kind}Metrics{suffix}").into();
    answer["apiVersion"] = API_VERSION.into();
    Ok((answer, has_gaps.then_some(UNKNOWN_USAGE)))
}

/// An answer of [`read`] as a Table.
pub fn table(mut answer: Value, version: &str, include_object: Option<&str>, now: Time) -> Result<Value, ApiError> {
    let columns = [("Name", "name"), ("cpu", "quantity"), ("memory", "quantity"), ("Window", "duration")];
    let columns = columns.map(|(name, format)| column(name, "string", format, 0)).into();
    let cells = |item: &Value, _: &_| {
        let parts = if item.has("containers") { item.list("containers") } else { std::slice::from_ref(item) };
        let sum = |path: &str, unit: &str| -> u64 {
            let amounts = parts.iter().filter_map(|part| part.text(path).strip_suffix(unit)?.parse().ok());
            amounts.fold(0, u64::saturating_add)
        };
        let memory = sum("usage.memory", "Ki").saturating_mul(1024);
        let usage = Amounts { cpu: sum("usage.cpu", "n"), memory }.to_json();
        [item.at("metadata.name"), &usage["cpu"], &usage["memory"], &item["window"]].map(Value::clone).into()
    };
    let items = match answer.get_mut("items").map(Value::take) {
        Some(Value::Array(items)) => items,
        _ => vec![answer],
    };
    Ok(Table::with(columns, Box::new(cells), version, include_object)?.print(items, json!({}), true, now))
}
