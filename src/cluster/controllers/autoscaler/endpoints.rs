//! Remembers which pods were behind each Service, to compute the requests that a pod has received.

use clustersim_base::{Duration, Map, Order, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::client::{Cache, Change};

use super::metrics::RequestSource;

/// How long changes are kept. Longer than the window of any metric.
const KEPT: Duration = Duration::from_secs(120);

/// The pods behind each Service over the last minutes.
#[derive(Clone, Default)]
pub struct Endpoints {
    by_service: Map<Key, History>,
    /// The Services in whose history a pod occurs.
    by_pod: Map<PodIp, Vec<Key>>,
}

#[derive(Clone)]
struct History {
    /// The requests to the Service, by their starts. Each has the latest end up to its position.
    sources: Vec<(RequestSource, Time)>,
    /// Each change with its time and the pods that have been ready since, in order.
    changes: Vec<(Time, Vec<PodIp>)>,
}

fn by_start(mut sources: Vec<RequestSource>) -> Vec<(RequestSource, Time)> {
    sources.order_by_key(|source| source.start);
    let mut latest_end = Time::ZERO;
    let with_end = |source: RequestSource| {
        latest_end = latest_end.max(source.end);
        (source, latest_end)
    };
    sources.into_iter().map(with_end).collect()
}

impl History {
    fn has(&self, pod: PodIp) -> bool {
        self.changes.iter().rev().any(|(_, pods)| pods.binary_search(&pod).is_ok())
    }
}

impl Endpoints {
    /// Remembers the pods of a Service after a change of an EndpointSlice. Those of Services
    /// without requests are never needed.
    pub fn observe(&mut self, now: Time, change: &Change, cache: &Cache, sources: &[RequestSource]) {
        let meta = change.object().meta();
        let Some(name) = meta.label(SERVICE_NAME_LABEL) else { return };
        let service = Key::new(Kind::Service, &meta.namespace, name);
        let sources = || by_start(sources.iter().filter(|source| source.service == service).cloned().collect());
        let history = self
            .by_service
            .entry(service.clone())
            .or_insert_with(|| History { sources: sources(), changes: Vec::new() });
        if history.sources.is_empty() {
            return;
        }
        let slices = cache.slices_of(&service).filter_map(|(_, stored)| stored.object.as_endpoint_slice());
        let endpoints = slices.filter(|slice| slice.has_ports()).flat_map(|slice| &slice.endpoints);
        let ready = endpoints.filter(|endpoint| endpoint.conditions.ready);
        let mut pods: Vec<PodIp> = ready.filter_map(|endpoint| endpoint.addresses.first().copied()).collect();
        pods.order();
        for &pod in pods.iter().filter(|pod| !history.has(**pod)) {
            let services = self.by_pod.entry(pod).or_default();
            // Two slices may have the same pod.
            if !services.contains(&service) {
                services.push(service.clone());
            }
        }
        // Keep one older entry: it still holds at the beginning of the time that counts.
        let old = history.changes.iter().filter(|(at, _)| *at + KEPT < now).count();
        history.changes.push((now, pods));
        let dropped: Vec<_> = history.changes.drain(..old.saturating_sub(1)).collect();
        for pod in dropped.into_iter().flat_map(|(_, pods)| pods).filter(|pod| !history.has(*pod)) {
            let Some(services) = self.by_pod.get_mut(&pod) else { continue };
            services.retain(|other| *other != service);
            if services.is_empty() {
                self.by_pod.remove(&pod);
            }
        }
    }

    /// The requests per second, in thousandths, that a pod received on average between two times.
    /// If `only` names a Service, the requests to others don't count.
    pub fn requests(&self, only: Option<&Key>, pod: PodIp, from: Time, to: Time) -> u64 {
        let mut total = 0;
        let services = self.by_pod.get(&pod).into_iter().flatten();
        for service in services.filter(|service| only.is_none_or(|only| only == *service)) {
            let History { sources, changes } = &self.by_service[service];
            // A curve has a source for each of its points.
            let sources = &sources[sources.partition_point(|(_, latest_end)| *latest_end <= from)..];
            let sources = &sources[..sources.partition_point(|(source, _)| source.start < to)];
            for (index, (since, pods)) in changes.iter().enumerate() {
                if pods.binary_search(&pod).is_err() {
                    continue;
                }
                // The first known pods may have been there before.
                let since = if index == 0 { Time::ZERO } else { *since };
                for (source, _) in sources {
                    let until = changes.get(index + 1).map_or(to, |(at, _)| *at).min(to).min(source.end);
                    let span = until.since(since.max(from).max(source.start).min(until));
                    total += u128::from(source.rate_milli) * u128::from(span.nanos()) / pods.len() as u128;
                }
            }
        }
        u64::try_from(total / u128::from(to.since(from).nanos().max(1))).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use clustersim_base::{Cause, Revision};
    use clustersim_objects::{Object, Stored};
    use serde_json::json;

    use super::*;

    const ONE: PodIp = PodIp(1);
    const OTHER: PodIp = PodIp(2);

    /// The endpoints after the Service `web` has had these pods from these seconds on.
    fn observed(changes: &[(u64, &[PodIp])]) -> Endpoints {
        let service = Key::new(Kind::Service, "default", "web");
        let (start, end) = (Time::from_secs(105), Time::from_secs(125));
        let sources = [RequestSource { service, rate_milli: 8_000, start, end }];
        let (mut endpoints, mut cache) = (Endpoints::default(), Cache::default());
        for &(second, pods) in changes {
            let ready = |pod: &PodIp| json!({"addresses": [pod], "conditions": {"ready": true, "serving": true, "terminating": false}});
            let slice = Object::from_json(json!({
                "apiVersion": "discovery.k8s.io/v1",
                "kind": "EndpointSlice",
                "metadata": {"name": "web-1", "namespace": "default", "labels": {SERVICE_NAME_LABEL: "web"}},
                "addressType": "IPv4",
                "ports": [{"port": 80}],
                "endpoints": pods.iter().map(ready).collect::<Vec<_>>(),
            }));
            let stored = Stored::new(Revision(second), Cause::NONE, Arc::new(slice.expect("the slice is valid")));
            let change = cache.put(stored).expect("the revision is new");
            endpoints.observe(Time::from_secs(second), &change, &cache, &sources);
        }
        endpoints
    }

    #[test]
    fn a_pod_receives_its_share_of_the_requests_while_it_is_an_endpoint() {
        let endpoints = observed(&[(100, &[ONE]), (110, &[ONE, OTHER]), (120, &[OTHER])]);
        let at = Time::from_secs;
        let requests = |pod: PodIp, from: u64, to: u64| endpoints.requests(None, pod, at(from), at(to));
        assert_eq!([requests(ONE, 100, 110), requests(ONE, 110, 120), requests(ONE, 120, 130)], [4_000, 4_000, 0]);
        assert_eq!([requests(OTHER, 100, 110), requests(OTHER, 110, 130)], [0, 4_000]);
        let to = |name| endpoints.requests(Some(&Key::new(Kind::Service, "default", name)), ONE, at(100), at(110));
        assert_eq!([to("web"), to("db")], [4_000, 0]);
    }

    #[test]
    fn a_pod_is_forgotten_minutes_after_it_has_left() {
        let endpoints = observed(&[(100, &[ONE, OTHER]), (110, &[OTHER]), (400, &[OTHER])]);
        assert_eq!([ONE, OTHER].map(|pod| endpoints.by_pod.contains_key(&pod)), [false, true]);
    }
}
