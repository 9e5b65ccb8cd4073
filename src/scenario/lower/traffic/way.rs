//! Lowers `networking`, and the `url` of traffic.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::{Duration, Name, SortedMap, go_duration};
use clustersim_manifest::{Concern, suggestion};
use clustersim_objects::print::look::Look;
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::plan::{self, Balancer, Behaviour, Call, CallPolicy, Retries, Url};
use clustersim_simulator::models::distribution::Distribution;
use clustersim_simulator::network::ports::{Protocol, service_port};
use clustersim_simulator::network::routes::{Route, choose, routes_of};

use crate::file;
use crate::lower::references::of_one;
use crate::lower::{Lowering, at, short};

/// The shortest time between two health checks (our choice).
const SHORTEST_INTERVAL: Duration = Duration::from_millis(100);
/// The defaults of ingress-nginx: `proxy-read-timeout` and `proxy-next-upstream-tries`.
const INGRESS_TIMEOUT: Duration = Duration::from_secs(60);
const INGRESS_ATTEMPTS: u64 = 3;
/// The most search domains of a pod (k/k `pkg/apis/core/validation`, MaxDNSSearchPaths).
const MOST_SEARCHES: usize = 32;

type Behaviours = BTreeMap<Name, Behaviour>;

impl Lowering<'_> {
    /// Also gives ingress controllers their calls, and DNS pods their time to stop.
    pub fn networking(
        &mut self,
        scenario: &file::Scenario,
        traffic: &mut [plan::Traffic],
        behaviours: &mut Behaviours,
    ) -> plan::Networking {
        let written = &scenario.networking;
        for (index, (source, lowered)) in scenario.traffic.iter().zip(traffic.iter_mut()).enumerate() {
            let path = format!("traffic[{index}]");
            lowered.port = source.port.map(|port| self.port_of_traffic(port, &lowered.service, &at(&path, "port")));
            let Some(url) = &source.url else { continue };
            let Some((url, backend)) = self.url(url, &lowered.service, &at(&path, "url")) else { continue };
            if url.has_controller {
                let call = self.ingress_call(&written.ingress, backend, index);
                self.change_behaviours(&lowered.service, behaviours, &|behaviour| {
                    let add = |calls: &mut Option<Arc<[Arc<Call>]>>| {
                        *calls = Some(calls.iter().flat_map(|it| it.iter()).chain([&call]).cloned().collect());
                    };
                    behaviour.containers.values_mut().for_each(|container| add(&mut container.calls));
                    add(&mut behaviour.calls);
                });
            }
            lowered.url = Some(url);
        }
        plan::Networking {
            ignores_policies: written.enforce_policies == Some(false),
            unfiltered: None,
            has_open_ports: written.check_ports == Some(false),
            dns: self.dns(&written.dns, behaviours),
            balancers: self.balancers(&written.load_balancers, traffic),
            connections_per_node: written.connections.per_node,
            connections_per_pod: written.connections.per_pod,
        }
    }

    fn port_of_traffic(&mut self, port: u64, service: &Key, path: &str) -> u16 {
        let found = self.objects.get(service).and_then(|it| it.as_service());
        if found.is_some_and(|it| service_port(it, Some(port as u16), Protocol::Tcp).is_none()) {
            self.warn(Concern::Other, path, format!("the Service {} has no TCP port {port}", of_one(service)));
        }
        port as u16
    }

    /// The workloads and pods that a Service selects.
    fn selected_by(&self, service: &Key) -> Vec<Key> {
        let Some(found) = self.objects.get(service).and_then(|it| it.as_service()) else { return Vec::new() };
        let near = self.objects.iter().filter(|(key, _)| key.namespace() == service.namespace());
        let selected = near.filter(|(_, it)| it.pod_labels().is_some_and(|it| selects(&found.spec.selector, it)));
        selected.filter(|(_, it)| it.meta().controller().is_none()).map(|(key, _)| key.clone()).collect()
    }

    fn change_behaviours(&self, service: &Key, behaviours: &mut Behaviours, change: &dyn Fn(&mut Behaviour)) {
        for key in self.selected_by(service) {
            let shared = behaviours.get(key.name()).cloned().unwrap_or_default();
            change(behaviours.entry(of_one(&key)).or_insert(shared));
        }
    }

    /// The URL of a source of traffic, and the host by which reports name its backend.
    fn url(&mut self, text: &str, service: &Key, path: &str) -> Option<(Url, Name)> {
        let rest = text.strip_prefix("https://").or(text.strip_prefix("http://")).unwrap_or(text);
        let (host, wanted) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
        let (host, wanted) = (host.to_ascii_lowercase(), wanted.split(['?', '#']).next().unwrap_or("/"));
        if !host.split('.').all(crate::lower::is_label) {
            let message = format!("\"{}\" is not the name of a host", short(&host));
            self.error(path, message, |error| error.expecting("a host and a path, as in \"shop.example.com/cart\""));
            return None;
        }
        let routes: Vec<Route> = self.objects.values().flat_map(|object| routes_of(object)).collect();
        let backends = choose(&routes, &host, wanted).map(|it| it.1).unwrap_or_default();
        if backends.is_empty() && !self.is_served {
            let known: Vec<String> = routes.iter().map(Route::address).collect();
            let near = suggestion(&format!("{host}{wanted}"), known.iter().map(String::as_str));
            self.warn(Concern::Other, path, format!("no Ingress or HTTPRoute has a backend for this URL{near}"));
        }
        let has_controller = !routes.iter().flat_map(|it| &it.backends).any(|it| it.service == *service);
        let main = backends.iter().max_by_key(|it| it.weight).map(|it| &it.service);
        if let Some(main) = main.filter(|_| !has_controller && backends.iter().all(|it| it.service != *service)) {
            self.warn(Concern::Other, path, format!("this URL leads to {}, not to {}", of_one(main), of_one(service)));
        }
        let backend =
            main.map_or_else(|| format!("{host}{wanted}"), |it| format!("{}.{}.svc", it.name(), it.namespace()));
        Some((Url { host: host.into(), path: wanted.into(), has_controller }, backend.into()))
    }

    fn ingress_call(&mut self, written: &file::IngressController, backend: Name, entry: usize) -> Arc<Call> {
        let timeout = written.timeout.map_or(INGRESS_TIMEOUT, |span| span.0);
        if timeout == Duration::ZERO {
            let message = "the timeout is zero".to_owned();
            self.error("networking.ingress.timeout", message, |error| error.expecting("more than 0s"));
        }
        let attempts = written.attempts.unwrap_or(INGRESS_ATTEMPTS) as u32;
        let retries = Retries { attempts, backoff: Duration::ZERO, max_backoff: Duration::ZERO, budget: None };
        let policy = CallPolicy { timeout, keep_alive: 0, retries: (attempts > 1).then_some(retries) };
        Arc::new(Call { policy, entry: Some(entry), ..Call::new(backend, None) })
    }

    fn dns(&mut self, written: &file::Dns, behaviours: &mut Behaviours) -> plan::Dns {
        let usual = [plan::Dns::default().service, Key::new(Kind::Service, "openshift-dns", "dns-default")];
        let named = written.service.as_ref();
        let named = named.and_then(|name| self.workload_key(name, &None, "networking.dns.service", &[Kind::Service]));
        let service = named.or_else(|| usual.iter().find(|key| self.objects.contains_key(*key)).cloned());
        let service = service.unwrap_or_else(|| usual[0].clone());
        let has_pods = !self.selected_by(&service).is_empty();
        if written.capacity.is_some() && !has_pods && !self.is_served {
            let message = format!("this has no effect: the manifests have no pods of {}", of_one(&service));
            self.warn(Concern::Other, "networking.dns.capacity", message);
        }
        for (index, domain) in written.node_searches.iter().enumerate() {
            if index >= MOST_SEARCHES || !domain.split('.').all(crate::lower::is_label) {
                let message = format!("\"{}\" can't be a search domain", short(domain));
                let expected = format!("up to {MOST_SEARCHES} domains such as \"ec2.internal\"");
                self.error(&format!("networking.dns.nodeSearches[{index}]"), message, |error| {
                    error.expecting(expected)
                });
            }
        }
        // Without calls, nothing asks the DNS pods, and they stop like any others.
        if let Some(lameduck) = self.lameduck(&service).filter(|_| behaviours.values().any(Behaviour::has_calls)) {
            let stop = |it: &mut Behaviour| _ = it.stops_after.get_or_insert(Distribution::Constant(lameduck));
            self.change_behaviours(&service, behaviours, &stop);
        }
        plan::Dns {
            service,
            has_pods,
            cache_for: written.cache_for.map_or(Duration::ZERO, |span| span.0),
            searches: written.node_searches.clone(),
            loss: written.loss.map_or(0.0, |share| share.0),
            capacity: written.capacity.map(|rate| rate.0 / 1000),
        }
    }

    /// How long CoreDNS answers after SIGTERM.
    fn lameduck(&self, service: &Key) -> Option<Duration> {
        let key = |name| Key::new(const { Kind::of_data("ConfigMap") }, service.namespace(), name);
        let config = ["coredns", service.name()].into_iter().find_map(|name| self.objects.get(&key(name)))?;
        let lines = config.field("data").text("Corefile").lines().filter_map(|line| line.split('#').next());
        let mut words = lines.flat_map(str::split_whitespace).skip_while(|word| *word != "lameduck");
        go_duration::parse(words.nth(1)?, &[]).ok()
    }

    fn balancers(&mut self, written: &[file::LoadBalancer], traffic: &[plan::Traffic]) -> SortedMap<Key, Balancer> {
        let (mut all, usual) = (SortedMap::new(), Balancer::default());
        let is_outside = |source: &plan::Traffic| {
            source.from.iter().any(|machine| self.topology.nodes.iter().all(|node| node.machine != *machine))
        };
        let entries: Vec<_> = traffic.iter().enumerate().filter(|(_, source)| is_outside(source)).collect();
        for (index, balancer) in written.iter().enumerate() {
            let path = format!("networking.loadBalancers[{index}]");
            let lowered = Balancer {
                targets_pods: balancer.targets == file::Targets::Pods,
                interval: balancer.interval.map_or(usual.interval, |span| span.0),
                unhealthy_threshold: balancer.unhealthy_threshold.map_or(usual.unhealthy_threshold, |it| it as u32),
                healthy_threshold: balancer.healthy_threshold.map_or(usual.healthy_threshold, |it| it as u32),
                register_after: balancer.register_after.map_or(usual.register_after, |span| span.0),
                deregister_after: balancer.deregister_after.map_or(usual.deregister_after, |span| span.0),
                is_assumed: false,
            };
            if lowered.interval < SHORTEST_INTERVAL {
                let message = "the interval is too short".to_owned();
                self.error(&at(&path, "interval"), message, |error| error.expecting("at least 100ms"));
            }
            let path = at(&path, "service");
            let Some(service) = self.workload_key(&balancer.service, &None, &path, &[Kind::Service]) else { continue };
            // Without any traffic, `sim whatif` sends its own.
            if !traffic.is_empty() && entries.iter().all(|(_, it)| it.service != service && it.url.is_none()) {
                self.warn(Concern::Other, &path, "no traffic from outside the nodes goes to this Service".to_owned());
            }
            if all.insert(service, lowered).is_some() {
                self.error(&path, "another entry is about the same Service".to_owned(), |error| error);
            }
        }
        for (index, source) in entries {
            let service = self.objects.get(&source.service).and_then(|it| it.as_service());
            if service.is_some_and(Balancer::is_implied_by) && !all.contains_key(&source.service) {
                all.insert(source.service.clone(), usual.clone());
                let message = format!(
                    "the load balancer of {} checks each node every 10 s, and takes it out after 3 failures \
                     (networking.loadBalancers)",
                    of_one(&source.service)
                );
                self.assume(&format!("traffic[{index}].service"), message);
            }
        }
        all
    }
}
