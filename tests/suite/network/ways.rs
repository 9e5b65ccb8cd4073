//! A shop that calls a cart, with one obstacle at a time: the requests fail, and the summary says
//! why. Each obstacle has a harmless twin.

use clustersim_protocol::wire::fact::What;
use clustersim_report::Report;
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;

use crate::runs::{load_source, simulate_plan};

fn workload(path: &str, label: &str, port: &str) -> String {
    let (namespace, name) = path.split_once('/').expect("NAMESPACE/NAME");
    format!(
        "  - manifest: {{ apiVersion: apps/v1, kind: Deployment, metadata: {{ name: {name}, namespace: {namespace} }}, \
         spec: {{ replicas: 1, selector: {{ matchLabels: {{ {label} }} }}, template: {{ metadata: {{ labels: {{ {label} }} }}, \
         spec: {{ containers: [{{ name: main, image: '{name}:1', ports: [{{ name: main, containerPort: {port} }}] }}] }} }} }} }}\n"
    )
}

fn service(path: &str, label: &str, port: &str) -> String {
    let (namespace, name) = path.split_once('/').expect("NAMESPACE/NAME");
    format!(
        "  - manifest: {{ apiVersion: v1, kind: Service, metadata: {{ name: {name}, namespace: {namespace} }}, \
         spec: {{ selector: {{ {label} }}, ports: [{{ name: main, targetPort: main, port: {port} }}] }} }}\n"
    )
}

/// `workload[0]` to `[5]` are the shop, the cart and DNS with their Services. Each has a node.
fn run(more: &str, sets: &[&str]) -> Record {
    let parts = [
        ("default/shop", "app: shop", "8080", "80"),
        ("default/cart", "app: cart", "7070", "80"),
        ("kube-system/kube-dns", "k8s-app: kube-dns", "53, protocol: UDP", "53, protocol: UDP"),
    ];
    let parts = parts.map(|(path, label, inner, outer)| workload(path, label, inner) + &service(path, label, outer));
    let text = format!(
        "version: 1\nname: ways\nduration: 70s\ninitial: running\n\
         cluster: {{ nodes: [{{ name: node, count: 3, capacity: {{ cpu: 4, memory: 8Gi }} }}] }}\n\
         behaviours: {{ shop: {{ calls: [{{ host: cart, timeout: 2s }}] }} }}\n\
         traffic: [{{ service: shop, rate: 10/s, start: 5s, end: 40s, timeout: 3s }}]\nworkload:\n{}{more}\n",
        parts.concat()
    );
    let place = |number: usize| {
        let node = number + 1;
        format!(
            "workload[{}].manifest.spec.template.spec.nodeSelector={{\"kubernetes.io/hostname\": \"node-{node}\"}}",
            2 * number
        )
    };
    let places = [0, 1, 2].map(place);
    let sets: Vec<&str> = places.iter().map(String::as_str).chain(sets.iter().copied()).collect();
    let source = Source { file: "ways.yaml".to_owned(), text: text.into_bytes(), folder: None };
    simulate_plan(load_source(&source, &sets).plan)
}

/// The share of requests that have failed, in per cent.
pub fn failed(record: &Record, seconds: std::ops::Range<u64>) -> u64 {
    let (mut all, mut good) = (0, 0);
    for entry in &record.facts {
        if let What::Traffic { until, sent, ok, .. } = entry.fact.what
            && seconds.contains(&(until.since(record.scenario.start).as_secs() - 1))
        {
            (all, good) = (all + u64::from(sent), good + u64::from(ok));
        }
    }
    ((all - good) * 100).div_ceil(all)
}

pub fn summary(record: &Record) -> String {
    clustersim_report::text::summary(&Report::new(record), false).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn fails(more: &str, sets: &[&str], why: &[&str]) -> Record {
    let record = run(more, sets);
    let text = summary(&record);
    assert!(failed(&record, 0..70) > 0 && why.iter().all(|it| text.contains(it)), "{why:?} is not in: {text}");
    assert_eq!(clustersim_report::unexplained(&record), []);
    record
}

#[track_caller]
fn works(more: &str, sets: &[&str]) {
    let record = run(more, sets);
    assert_eq!(failed(&record, 0..70), 0, "{}", summary(&record));
}

fn policy(app: &str, rules: &str) -> String {
    format!(
        "{{ manifest: {{ apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {{ name: guard }}, \
         spec: {{ podSelector: {{ matchLabels: {{ app: {app} }} }}, {rules} }} }} }}"
    )
}

#[test]
fn a_policy_sees_the_port_of_the_pod() {
    let allows = |port: &str| {
        let rule = format!(
            "ingress: [{{ from: [{{ podSelector: {{ matchLabels: {{ app: shop }} }} }}], ports: [{{ port: {port} }}] }}]"
        );
        format!("  - {}", policy("cart", &rule))
    };
    fails(&allows("80"), &[], &["the NetworkPolicy default/guard does not allow this ingress on port 7070/TCP"]);
    works(&allows("80"), &["networking.enforcePolicies=false"]);
    works(&allows("7070"), &[]);
    works(&allows("main"), &[]);
}

#[test]
fn a_new_policy_is_blamed_on_its_step_and_has_the_same_effect_each_time() {
    let step = format!("steps: [{{ at: 20s, apply: [{}] }}]", policy("cart", "ingress: []"));
    let record = fails(&step, &[], &["Cause: the step", "NetworkPolicy default/guard"]);
    assert_eq!([failed(&record, 0..19), failed(&record, 21..70)], [0, 100]);
    assert_eq!(record.digest, run(&step, &[]).digest);
}

#[test]
fn a_client_of_traffic_is_denied_only_if_every_client_is() {
    works(&format!("  - {}", policy("shop", "ingress: [{ from: [{ podSelector: { matchLabels: { a: b } } }] }]")), &[]);
    fails(&format!("  - {}", policy("shop", "ingress: []")), &[], &["NetworkPolicy default/guard"]);
}

#[test]
fn denied_egress_also_denies_dns_with_or_without_its_pods() {
    let egress = |ports: &str| {
        format!("  - {}", policy("shop", &format!("policyTypes: [Egress], egress: [{{ ports: [{ports}] }}]")))
    };
    for sets in [&[][..], &["workload[5].manifest.metadata.name=other"]] {
        fails(&egress("{ port: 7070 }, { port: 53 }"), sets, &["DNS look-ups fail", "egress to port 53/UDP"]);
        works(&egress("{ port: 7070 }, { port: 53, protocol: UDP }"), sets);
    }
}

#[test]
fn wrong_ports_are_named() {
    fails("", &["behaviours.shop.calls[0].port=7070"], &["the Service default/cart has no port 7070"]);
    works("", &["behaviours.shop.calls[0].port=80"]);
    let wrong = "workload[3].manifest.spec.ports[0].targetPort=80";
    fails("", &[wrong], &["leads to port 80, but its pods declare only 7070"]);
    works("", &[wrong, "networking.checkPorts=false"]);
    works("", &[wrong, "workload[2].manifest.spec.template.spec.containers[0].args=[\"--listen=:80\"]"]);
}

#[test]
fn a_local_service_needs_a_pod_on_the_node_of_its_client() {
    let local = "workload[3].manifest.spec.internalTrafficPolicy=Local";
    fails("", &[local], &["internalTrafficPolicy Local"]);
    works(
        "",
        &[local, "workload[2].manifest.spec.template.spec.nodeSelector={\"kubernetes.io/hostname\": \"node-1\"}"],
    );
}

#[test]
fn a_lost_query_costs_five_seconds_unless_the_answer_is_cached() {
    let fault = "faults: [{ at: 15s, for: 3s, freeze: { nodes: [node-3] } }]";
    fails(fault, &[], &["a pod of kube-system/kube-dns does not answer"]);
    works(fault, &["networking.dns.cacheFor=30s"]);
    works(fault, &["behaviours.shop.calls[0].timeout=6s", "traffic[0].timeout=6s"]);
    fails(fault, &["behaviours.shop.calls[0].timeout=4900ms", "traffic[0].timeout=6s"], &[]);
}

#[test]
fn the_resolver_follows_the_pod() {
    fails("", &["workload[0].manifest.spec.template.spec.dnsPolicy=Default"], &["DNS does not know the name cart"]);
    // Ten requests a second make 80 queries with the complete name, and 20 with ndots 2.
    let sets = ["behaviours.shop.calls[0].host=cart.default.svc.cluster.local", "networking.dns.capacity=50/s"];
    fails("", &sets, &["get too many queries"]);
    let ndots = "workload[0].manifest.spec.template.spec.dnsConfig.options=[{\"name\": \"ndots\", \"value\": \"2\"}]";
    works("", &[sets[0], sets[1], ndots]);
}

#[test]
fn an_external_name_leads_to_another_host() {
    let alias = "  - manifest: { apiVersion: v1, kind: Service, metadata: { name: db }, spec: { type: ExternalName, \
                 externalName: db.example.com } }\nexternal: { db.example.com: { latency: 1ms } }";
    works(alias, &["behaviours.shop.calls[0].host=db"]);
}

#[test]
fn the_cache_of_a_node_hides_an_outage_of_dns_but_can_fail_itself() {
    let cache = "  - manifest: { apiVersion: apps/v1, kind: DaemonSet, metadata: { name: cache }, spec: { selector: \
                 { matchLabels: { k8s-app: node-local-dns } }, template: { metadata: { labels: \
                 { k8s-app: node-local-dns } }, spec: { containers: [{ name: main, image: 'cache:1' }] } } } }";
    let with = |fault: &str| format!("{cache}\nfaults: [{{ at: 15s, for: 10s, {fault} }}]");
    works(&with("freeze: { nodes: [node-3] }"), &[]);
    fails(&with("unready: { workload: cache }"), &[], &["node-local-dns does not serve"]);
    // Only a cache that has the address of the DNS Service, too, hands its queries back.
    let rolled = format!("{cache}\nsteps: [{{ at: 15s, restart: {{ workload: cache }} }}]");
    fails(&rolled, &[], &["node-local-dns does not serve", "Cause: the step"]);
    works(&rolled.replace("'cache:1'", "'cache:1', args: [-localip, '169.254.20.10,10.96.0.10']"), &[]);
}

#[test]
fn a_lame_duck_answers_after_it_is_asked_to_stop() {
    let step = "steps: [{ at: 20s, scale: { workload: kube-system/kube-dns, replicas: 0 } }]";
    let config = "  - manifest: { apiVersion: v1, kind: ConfigMap, metadata: { name: coredns, namespace: kube-system }, \
                  data: { Corefile: '.:53 { health { lameduck 5s } }' } }";
    let records = [run(step, &[]), run(&format!("{config}\n{step}"), &[])];
    assert_eq!(records.map(|record| failed(&record, 21..24)), [100, 0]);
}

#[test]
fn dns_survives_the_api_server_unless_it_restarts() {
    let kill = "{ at: 10s, kill: [apiserver-1], for: 50s }";
    let one = "cluster.controlPlane.apiServers=1";
    works(&format!("faults: [{kill}]"), &[one]);
    let both = format!("faults: [{kill}, {{ at: 15s, containerCrash: {{ workload: kube-system/kube-dns }} }}]");
    fails(&both, &[one], &["a DNS pod has started without an API server"]);
}

#[test]
fn a_balancer_uses_a_dead_node_until_its_checks_have_failed() {
    let more = "faults: [{ at: 10s, powerLoss: { nodes: [node-2] } }]\n\
                networking: { loadBalancers: [{ service: shop, interval: 4s }] }";
    let record = fails(more, &["behaviours={}"], &["the load balancer of default/shop", "needs 12 s"]);
    assert!((20..50).contains(&failed(&record, 10..22)) && failed(&record, 26..70) == 0);
    works(more, &["behaviours={}", "networking.loadBalancers[0].targets=pods"]);
}

#[test]
fn requests_follow_the_routes_of_the_moment() {
    let ingress = |path: &str, service: &str| {
        format!(
            "{{ manifest: {{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {{ name: front }}, spec: {{ rules: \
             [{{ host: '*.example.com', http: {{ paths: [{{ path: {path}, pathType: Prefix, backend: {{ service: \
             {{ name: {service}, port: {{ number: 80 }} }} }} }}] }} }}] }} }} }}"
        )
    };
    let later = |path, service| {
        format!("  - {}\nsteps: [{{ at: 20s, apply: [{}] }}]", ingress("/cart", "cart"), ingress(path, service))
    };
    // First the shop is the ingress controller, and then the cloud is.
    for entry in ["traffic[0].service=shop", "traffic[0].service=cart"] {
        let sets = ["behaviours={}", "traffic[0].url=shop.example.com/cart/1", entry];
        works(&later("/", "cart"), &sets);
        let record = fails(
            &later("/car", "cart"),
            &sets,
            &["no Ingress or HTTPRoute has a backend for shop.example.com/cart/1"],
        );
        assert_eq!([failed(&record, 0..19), failed(&record, 21..70)], [0, 100]);
        fails(&later("/cart", "kart"), &sets, &["the Service default/kart, which does not exist", "Cause: the step"]);
    }
}

#[test]
fn the_backends_of_an_http_route_share_its_requests() {
    let route = "  - manifest: { apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: { name: front }, spec: \
                 { rules: [{ backendRefs: [{ name: cart, port: 80, weight: 3 }, { name: cart, port: 81 }] }] } }";
    let sets = ["behaviours={}", "traffic[0].url=any.test", "traffic[0].service=cart"];
    let record = fails(route, &sets, &["leads to the port 81 of the Service default/cart"]);
    assert!((15..35).contains(&failed(&record, 0..70)));
}

#[test]
fn a_chain_names_the_backend_that_each_request_has_got() {
    let route = |backends: &str| {
        format!(
            "{{ manifest: {{ apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {{ name: front }}, \
             spec: {{ rules: [{{ backendRefs: [{backends}] }}] }} }} }}"
        )
    };
    let (cart, empty) = ("{ name: cart, port: 80 }", "{ name: empty, port: 80 }");
    let later = format!("  - {}\nsteps: [{{ at: 20s, apply: [{}] }}]", route(empty), route(cart));
    for routes in [later, format!("  - {}", route(&format!("{empty}, {cart}")))] {
        let more = service("default/empty", "app: none", "80") + &routes;
        let record = run(&more, &["behaviours={}", "traffic[0].url=any.test", "networking.ingress.attempts=1"]);
        let paths = Vec::from_iter(clustersim_analysis::chains::failed(&record).iter().map(|it| it.call.path()));
        assert_eq!(paths, ["shop -> empty"], "{routes}");
    }
}

#[test]
fn the_tables_of_the_kernel_hold_only_so_many_recent_connections() {
    for (limit, words) in [("perNode=200", "conntrack table of node-1 is full"), ("perPod=100", "its 100 local ports")]
    {
        let limit = format!("networking.connections.{limit}");
        let [record, again] = [(); 2].map(|()| run("", &[&limit]));
        assert!(summary(&record).contains(words) && record.digest == again.digest, "{}", summary(&record));
        // The shop's node has an entry for each request, and one for each call.
        assert_eq!([failed(&record, 0..12), failed(&record, 20..70)], [0, 100]);
        works("", &[&limit, "traffic[0].keepAlive=5", "behaviours.shop.calls[0].keepAlive=5"]);
    }
    let record = run("", &["networking.connections.perPod=100", "duration=80s", "traffic[0].end=80s"]);
    assert!(failed(&record, 67..72) < 60, "a port is free again after a minute");
}
