//! Reads calls and load from the answer of Prometheus' `/api/v1/query` or `/api/v1/query_range`.
//! The labels of a series say whether it comes from OpenTelemetry, Istio or Linkerd.
//!
//! A call that the proxies at both ends report is counted once.

use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_manifest::InputError;
use clustersim_objects::Key;
use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::{Application, Call, Evidence, Graph, Necessity};
use crate::file::Telemetry;

const EXPECTED: &str = "the result of sum by (LABELS) (rate(COUNTER[5m])), with the labels client and server \
    (OpenTelemetry), source_workload and destination_service_name (Istio), or deployment and dst_service (Linkerd)";
/// The warning about the names that [`Graph::measure`] returns.
pub const UNMATCHED: &str = "these names in the metrics fit no workload or Service, so their calls are left out";
/// The names that telemetry gives to clients outside of the cluster or the mesh.
const OUTSIDE: [&str; 2] = ["user", "unknown"];
/// Istio's names for hosts outside of the cluster.
const NO_SERVICE: [&str; 3] = ["PassthroughCluster", "BlackHoleCluster", "unknown"];
/// A longer curve gets the means of its samples.
const MOST_POINTS: usize = 120;
/// The highest rate of `traffic`, per second.
const MOST_REQUESTS: f64 = 1e6;

/// A namespace, which may be empty, and a name.
type Party = (String, String);
/// Requests per second, by Unix time in seconds.
type Samples = SortedMap<u64, f64>;

/// The rates of calls, by their source, caller and callee.
#[derive(Default)]
pub struct Measurements(SortedMap<(Telemetry, Party, Party), Samples>);

/// Whether a text begins like an answer of Prometheus.
pub fn is_answer(text: &str) -> bool {
    let head = &text[..text.floor_char_boundary(200)];
    let has = |field: &str| head.contains(&format!("\"{field}\""));
    head.trim_start().starts_with('{') && (has("resultType") || has("errorType") || (has("result") && has("metric")))
}

fn parties(labels: &Value) -> Option<(Telemetry, Party, Party)> {
    let party = |namespace: &str, names: &[&str]| {
        let name = names.iter().map(|name| labels.text(name)).find(|name| !name.is_empty())?;
        Some((labels.text(namespace).to_owned(), name.to_owned()))
    };
    let istio = party("source_workload_namespace", &["source_workload"]).zip(party(
        "destination_service_namespace",
        &["destination_service_name", "destination_service", "destination_workload"],
    ));
    let linkerd = party("namespace", &["deployment", "statefulset", "daemonset", "cronjob"])
        .zip(party("dst_namespace", &["dst_service", "dst_deployment", "dst_statefulset"]));
    let traces = party("client_k8s_namespace_name", &["client"]).zip(party("server_k8s_namespace_name", &["server"]));
    let all = [(Telemetry::Istio, istio), (Telemetry::Linkerd, linkerd), (Telemetry::OpenTelemetry, traces)];
    all.into_iter().find_map(|(source, found)| found.map(|(caller, callee)| (source, caller, callee)))
}

fn add(sum: &mut Samples, more: &Samples) {
    more.iter().for_each(|(at, rate)| *sum.entry(*at).or_default() += rate);
}

impl Measurements {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the series of one file. They replace earlier ones about the same calls.
    pub fn read(&mut self, file: &str, text: &str) -> Result<(), InputError> {
        let wrong =
            |path: &str, message: &str| InputError::new(file, None, path, message.to_owned()).expecting(EXPECTED);
        let root: Value = serde_json::from_str(text).map_err(|error| wrong("", &format!("is not valid: {error}")))?;
        if root.text("status") == "error" {
            return Err(wrong(
                "error",
                &format!("the query has failed: {}", clustersim_manifest::short(root.text("error"))),
            ));
        }
        // Both proxies of a call report it.
        let mut by_reporter: [SortedMap<_, Samples>; 2] = Default::default();
        for (index, series) in root.list("data.result").iter().enumerate() {
            let (labels, path) = (series.at("metric"), format!("data.result[{index}].metric"));
            let Some(call) = parties(labels) else { continue };
            if labels.text("__name__").ends_with("_total") || labels.has("le") {
                return Err(wrong(&path, "this is a counter or a histogram, and not a rate"));
            }
            let sample = |pair: &Value| {
                let rate = pair[1].as_str()?.parse::<f64>().ok().filter(|rate| rate.is_finite() && *rate >= 0.0)?;
                Some((pair[0].as_f64()? as u64, rate.min(MOST_REQUESTS)))
            };
            let samples = series.list("values").iter().chain(series.get("value")).filter_map(sample).collect();
            let is_callee = labels.text("reporter") == "destination" || labels.text("direction") == "inbound";
            add(by_reporter[usize::from(!is_callee)].entry(call).or_default(), &samples);
        }
        if by_reporter.iter().all(SortedMap::is_empty) {
            return Err(wrong("data.result", "no series names a caller and a callee"));
        }
        by_reporter.into_iter().flatten().for_each(|(call, samples)| _ = self.0.insert(call, samples));
        Ok(())
    }
}

/// The workloads under the names that telemetry may give them. A lower rank is a surer name.
struct Names<'a>(SortedMap<String, Vec<(u8, &'a Key)>>);

impl<'a> Names<'a> {
    fn new(application: &'a Application) -> Names<'a> {
        let mut names: SortedMap<String, Vec<(u8, &Key)>> = SortedMap::new();
        for key in application.callers() {
            let mut add = |name: &str, rank| names.entry(name.to_owned()).or_default().push((rank, key));
            add(key.name(), 1);
            let Some(object) = application.get(key) else { continue };
            for container in object.pod_spec().into_iter().flat_map(|spec| &spec.containers) {
                let variables = application.variables(object, container);
                let value = |name: &str| variables.get(name).map(|it| it.0.as_str());
                let listed =
                    || value("OTEL_RESOURCE_ATTRIBUTES")?.split(',').find_map(|it| it.strip_prefix("service.name="));
                value("OTEL_SERVICE_NAME").or_else(listed).into_iter().for_each(|name| add(name, 0));
            }
            let labels = ["app.kubernetes.io/name", "app"].into_iter().filter_map(|it| object.pod_labels()?.get(it));
            labels.for_each(|name| add(name, 2));
        }
        Names(names)
    }

    /// Empty if the name is unknown, or in several namespaces.
    fn find(&self, source: Telemetry, (namespace, name): &Party) -> Vec<&'a Key> {
        let fits = |(rank, key): &&(u8, &Key)| {
            ["", key.namespace()].contains(&namespace.as_str()) && (source == Telemetry::OpenTelemetry || *rank == 1)
        };
        let all = || self.0.get(name).into_iter().flatten().filter(fits);
        let best = all().map(|it| it.0).min();
        let found: SortedSet<&Key> = all().filter(|it| Some(it.0) == best).map(|it| it.1).collect();
        let is_clear = found.iter().all(|it| Some(it.namespace()) == found.first().map(|first| first.namespace()));
        found.into_iter().filter(|_| is_clear).collect()
    }
}

impl Graph {
    /// Adds measured calls and load to a complete graph. Returns the names that fit no object.
    pub fn measure(&mut self, measurements: &Measurements, application: &Application) -> SortedSet<String> {
        let (names, mut unmatched) = (Names::new(application), SortedSet::new());
        let (mut incoming, mut series) = (SortedMap::<Key, Samples>::new(), Vec::new());
        for ((source, caller, callee), samples) in &measurements.0 {
            let callers = names.find(*source, caller);
            if callers.is_empty() && !OUTSIDE.contains(&&*caller.1) {
                unmatched.insert(caller.1.clone());
            }
            let Some(service) = self.service_of(application, &names.find(*source, callee), &callers, callee) else {
                unmatched.extend((!NO_SERVICE.contains(&&*callee.1)).then(|| callee.1.clone()));
                continue;
            };
            for server in self.servers.get(&service).into_iter().flatten() {
                add(incoming.entry(server.clone()).or_default(), samples);
            }
            if OUTSIDE.contains(&&*caller.1) || caller.1.contains("ingress") {
                self.entries.entry(service.clone()).or_insert_with(|| vec!["measured".to_owned()]);
            }
            series.push((*source, callers, service, samples));
        }
        let mut load = SortedMap::<Key, Samples>::new();
        for (source, callers, service, samples) in series {
            let mut is_explained = false;
            for caller in callers {
                // The callers behind one Service share its requests.
                let sharing = self.servers.values().filter(|all| all.contains(caller)).map(Vec::len).max().unwrap_or(1);
                let share = if source == Telemetry::OpenTelemetry { 1.0 } else { sharing as f64 };
                let requests = incoming.get(caller).map(|it| it.values().sum::<f64>() / share).filter(|it| *it > 0.0);
                let per_request =
                    requests.map(|it| (samples.values().sum::<f64>() / it * 1e3).round().clamp(1.0, 1e5) / 1e3);
                is_explained |= per_request.is_some();
                let call = self.calls.entry((caller.clone(), service.clone())).or_insert(Call {
                    port: None,
                    need: Necessity::Unknown,
                    for_requests: true,
                    for_start: false,
                    per_request,
                    found_in: Some(Evidence::Metric(source)),
                });
                (call.for_requests, call.per_request) = (true, per_request.or(call.per_request));
            }
            if !is_explained {
                add(load.entry(service).or_default(), samples);
            }
        }
        let begin = load.values().filter_map(|samples| samples.keys().next().copied()).min().unwrap_or(0);
        let curves = load.into_iter().map(|(service, samples)| (service, curve(&samples, begin)));
        self.load.extend(curves.filter(|(_, curve)| curve.iter().any(|(_, rate)| *rate > 0)));
        unmatched
    }

    /// The Service that telemetry means by a name, which may be that of the workloads `servers`.
    fn service_of(&self, application: &Application, servers: &[&Key], callers: &[&Key], callee: &Party) -> Option<Key> {
        let (namespace, name) = callee;
        let mut labels = name.split('.');
        let (name, qualified) = (labels.next()?, labels.next().filter(|_| name.contains(".svc")));
        let places =
            [qualified, Some(namespace.as_str()).filter(|it| !it.is_empty()), servers.first().map(|it| it.namespace())];
        let namespace = places.into_iter().flatten().next().or(callers.first().map(|it| it.namespace()));
        let is_bare = qualified.is_some() || name == callee.1;
        let named: Vec<&Key> =
            application.services().map(|it| it.0).filter(|it| is_bare && it.name() == name).collect();
        let here = named.iter().find(|it| Some(it.namespace()) == namespace);
        let only = named.first().filter(|_| named.len() == 1 && callee.0.is_empty() && qualified.is_none());
        let selecting =
            self.servers.iter().filter(|(_, all)| all.iter().any(|it| servers.contains(&it))).map(|it| it.0);
        let is_called =
            |service: &Key| callers.iter().any(|it| self.calls.contains_key(&((*it).clone(), service.clone())));
        let is_headless = |key: &Key| application.service(key).is_some_and(|it| it.is_headless());
        let selecting = || selecting.min_by_key(|it| (!is_called(it), is_headless(it)));
        here.copied().or_else(selecting).or(only.copied()).cloned()
    }
}

/// Times since `begin`, with thousandths of requests per second.
fn curve(samples: &Samples, begin: u64) -> Vec<(Duration, u64)> {
    const YEAR: u64 = 365 * 86_400;
    let all: Vec<(u64, f64)> = samples.iter().map(|(at, rate)| (at - begin, *rate)).filter(|it| it.0 < YEAR).collect();
    let point = |part: &[(u64, f64)]| {
        let mean = part.iter().map(|it| it.1).sum::<f64>() / part.len() as f64;
        (Duration::from_secs(part[0].0), (mean.min(MOST_REQUESTS) * 1e3).round() as u64)
    };
    all.chunks(all.len().div_ceil(MOST_POINTS).max(1)).map(point).collect()
}
