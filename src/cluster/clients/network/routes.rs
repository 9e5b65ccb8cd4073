//! The routes of Ingresses and of the Gateway API's HTTPRoutes: which Service gets the requests for
//! a host and a path.

use clustersim_base::Name;
use clustersim_objects::int_or_string::IntOrString;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use serde_json::Value;

pub const INGRESS: Kind = Kind::of_data("Ingress");
pub const INGRESS_CLASS: Kind = Kind::of_data("IngressClass");
/// The prefix of the annotations of ingress-nginx.
const NGINX: &str = "nginx.ingress.kubernetes.io";

/// One host and path of an Ingress or HTTPRoute.
#[derive(Clone, PartialEq, Debug)]
pub struct Route {
    /// The Ingress or HTTPRoute.
    pub object: Key,
    /// Empty for all hosts. It may begin with `*.`.
    pub host: String,
    pub path: String,
    pub matching: Matching,
    /// Whether a request also needs a header, a method or a query parameter.
    pub is_conditional: bool,
    /// For a canary of ingress-nginx: the thousandths of the requests that it takes from the route
    /// with the same host and path.
    pub canary: Option<u64>,
    /// Empty for a redirect, or a backend that is no Service.
    pub backends: Vec<Backend>,
    /// The class of an Ingress. Empty for the default class, and for an HTTPRoute.
    pub class: String,
    /// Whether an Ingress has a certificate for the host.
    pub has_tls: bool,
}

/// How the path of a route is compared. Later variants take precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Matching {
    /// The default backend takes what no other route takes.
    Default,
    /// By whole segments.
    Prefix,
    /// By characters. A regular expression counts only with its plain beginning.
    Beginning,
    Exact,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Backend {
    pub service: Key,
    /// The number or the name of a port of the Service.
    pub port: Option<IntOrString>,
    pub weight: u64,
}

/// Whether objects of this kind have routes.
pub fn has_routes(kind: Kind) -> bool {
    kind == INGRESS || (kind.is_custom() && (kind.group(), kind.name()) == ("gateway.networking.k8s.io", "HTTPRoute"))
}

/// The routes of an Ingress or HTTPRoute. Other objects have none.
pub fn routes_of(object: &Object) -> Vec<Route> {
    match object.kind() {
        kind if kind == INGRESS => of_ingress(object),
        kind if has_routes(kind) => of_http_route(object),
        _ => Vec::new(),
    }
}

fn backend(namespace: &str, name: &str, port: &Value, weight: u64) -> Option<Backend> {
    let port = serde_json::from_value(port.clone()).ok();
    (!name.is_empty()).then(|| Backend { service: Key::new(Kind::Service, namespace, name), port, weight })
}

fn of_ingress(object: &Object) -> Vec<Route> {
    let (spec, meta) = (object.field("spec"), object.meta());
    let setting = |name: &str| meta.annotation(&format!("{NGINX}/{name}")).map(Name::as_str);
    let number = |name: &str| setting(name).and_then(|it| it.parse::<u32>().ok()).map(u64::from);
    let is_canary = meta.annotations.iter().any(|(key, value)| key.ends_with("/canary") && value == "true");
    let share = number("canary-weight").unwrap_or(0) * 1000 / number("canary-weight-total").unwrap_or(100).max(1);
    let class = meta.annotation("kubernetes.io/ingress.class").map_or(spec.text("ingressClassName"), Name::as_str);
    let certified = || spec.list("tls").iter().map(|tls| tls.list("hosts"));
    let route = |host: &str, path: &str, matching, to: &Value| {
        let port = to.at(if to.has("service.port.name") { "service.port.name" } else { "service.port.number" });
        Route {
            object: object.key(),
            host: host.to_owned(),
            path: if path.is_empty() { "/" } else { path }.to_owned(),
            matching,
            is_conditional: false,
            canary: is_canary.then_some(share.min(1000)),
            backends: Vec::from_iter(backend(&meta.namespace, to.text("service.name"), port, 1)),
            class: class.to_owned(),
            has_tls: certified().any(|all| all.is_empty() || all.iter().any(|it| includes(it.text(""), host, false))),
        }
    };
    let mut routes = Vec::new();
    for rule in spec.list("rules") {
        for path in rule.list("http.paths") {
            let matching = match path.text("pathType") {
                "Exact" => Matching::Exact,
                "Prefix" if plain_beginning(path.text("path")) == path.text("path") => Matching::Prefix,
                _ => Matching::Beginning,
            };
            routes.push(route(rule.text("host"), path.text("path"), matching, path.at("backend")));
        }
    }
    routes.extend(spec.get("defaultBackend").map(|to| route("", "/", Matching::Default, to)));
    routes
}

fn of_http_route(object: &Object) -> Vec<Route> {
    fn or_any(list: &[Value]) -> &[Value] {
        static ANY: [Value; 1] = [Value::Null];
        if list.is_empty() { &ANY } else { list }
    }

    let (spec, mut routes) = (object.field("spec"), Vec::new());
    for rule in spec.list("rules") {
        let services = rule.list("backendRefs").iter().filter(|it| matches!(it.text("kind"), "" | "Service"));
        let read = |to: &Value| {
            let namespace = to.at("namespace").as_str().unwrap_or(&object.meta().namespace);
            let weight = to.at("weight").as_u64().unwrap_or(1).min(1_000_000);
            backend(namespace, to.text("name"), to.at("port"), weight)
        };
        let backends: Vec<Backend> = services.filter_map(read).collect();
        for condition in or_any(rule.list("matches")) {
            routes.extend(or_any(spec.list("hostnames")).iter().map(|host| Route {
                object: object.key(),
                host: host.plain(""),
                path: condition.at("path.value").as_str().unwrap_or("/").to_owned(),
                matching: match condition.text("path.type") {
                    "Exact" => Matching::Exact,
                    "RegularExpression" => Matching::Beginning,
                    _ => Matching::Prefix,
                },
                is_conditional: !matches!(condition.text("method"), "" | "GET")
                    || ["headers", "queryParams"].iter().any(|field| !condition.list(field).is_empty()),
                canary: None,
                backends: backends.clone(),
                class: String::new(),
                has_tls: false,
            }));
        }
    }
    routes
}

/// A path up to the first sign of a pattern.
fn plain_beginning(path: &str) -> &str {
    let path = path.trim_start_matches('^');
    path.find(['(', '[', '*', '$', '\\', '?', '+']).map_or(path, |end| path[..end].trim_end_matches('.'))
}

/// Whether a pattern, which may be empty or begin with `*.`, includes a host. `is_deep`: a wildcard
/// stands for any number of labels.
fn includes(pattern: &str, host: &str, is_deep: bool) -> bool {
    let front = pattern.strip_prefix('*').and_then(|suffix| host.strip_suffix(suffix));
    pattern.is_empty() || pattern == host || front.is_some_and(|it| !it.is_empty() && (is_deep || !it.contains('.')))
}

impl Route {
    /// Whether the route is for this host. The wildcard of an Ingress stands for one label, that of
    /// an HTTPRoute for any number.
    pub fn has_host(&self, host: &str) -> bool {
        includes(&self.host, host, self.object.kind() != INGRESS)
    }

    /// Whether this route is certain to take all requests of another.
    pub fn covers(&self, other: &Route) -> bool {
        let has_path = match self.matching {
            Matching::Exact => other.matching == Matching::Exact && self.path == other.path,
            Matching::Beginning if plain_beginning(&self.path) != self.path => self.path == other.path,
            Matching::Default | Matching::Prefix | Matching::Beginning => self.has_path(&other.path),
        };
        has_path && self.canary.is_none() && !self.is_conditional && self.has_host(&other.host)
    }

    pub fn has_path(&self, path: &str) -> bool {
        match self.matching {
            Matching::Default => true,
            Matching::Exact => self.path == path,
            Matching::Beginning => path.starts_with(plain_beginning(&self.path)),
            Matching::Prefix => path
                .strip_prefix(self.path.trim_end_matches('/'))
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('/')),
        }
    }

    /// A host and a path that this route takes. The host is empty if it takes all.
    pub fn example(&self) -> (String, &str) {
        (self.host.replacen('*', "any", 1), plain_beginning(&self.path))
    }

    /// The host and path as users write them: `shop.example.com/cart`, or `*/` for all hosts.
    pub fn address(&self) -> String {
        format!("{}{}", if self.host.is_empty() { "*" } else { &self.host }, self.path)
    }
}

/// The route of a plain request, and the backends that share its requests by their weights. The
/// most specific host wins, then the longest path, then the first route.
pub fn choose<'r>(routes: &'r [Route], host: &str, path: &str) -> Option<(&'r Route, Vec<Backend>)> {
    let fitting = || routes.iter().filter(|it| !it.is_conditional && it.has_host(host) && it.has_path(path));
    let rank = |it: &&Route| {
        let length = it.path.trim_end_matches('/').len();
        let host = (it.host == host, it.host.len());
        (it.matching != Matching::Default, host, it.matching == Matching::Exact, length, it.matching)
    };
    let main = fitting().rev().filter(|it| it.canary.is_none()).max_by_key(rank)?;
    let canary = fitting().find(|it| it.canary.is_some() && (&it.host, &it.path) == (&main.host, &main.path));
    let mut backends = main.backends.clone();
    if let Some((canary, share)) = canary.and_then(|it| Some((it, it.canary?))) {
        backends.iter_mut().for_each(|backend| backend.weight *= 1000 - share);
        backends.extend(canary.backends.iter().map(|backend| Backend { weight: share, ..backend.clone() }));
    }
    backends.retain(|backend| backend.weight > 0);
    Some((main, backends))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(api_version: &str, kind: &str, annotations: Value, spec: Value) -> Vec<Route> {
        let metadata = json!({ "name": "a", "namespace": "shop", "annotations": annotations });
        routes_of(
            &Object::from_json(json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec }))
                .unwrap(),
        )
    }

    /// Each rule has a host, the type of its path, the path, and a Service.
    fn ingress(annotations: Value, rules: &[[&str; 4]]) -> Vec<Route> {
        let rule = |[host, kind, path, service]: &[&str; 4]| {
            let path = json!({ "pathType": kind, "path": path, "backend": { "service": { "name": service } } });
            json!({ "host": host, "http": { "paths": [path] } })
        };
        read("networking.k8s.io/v1", "Ingress", annotations, json!({ "rules": Vec::from_iter(rules.iter().map(rule)) }))
    }

    fn chosen(routes: &[Route], host: &str, path: &str) -> String {
        let backends = choose(routes, host, path).map(|(_, backends)| backends).unwrap_or_default();
        Vec::from_iter(backends.iter().map(|it| format!("{}={}", it.service.name(), it.weight))).join(" ")
    }

    #[test]
    fn the_most_specific_host_wins_and_then_the_longest_path() {
        let routes = ingress(
            json!({}),
            &[
                ["a.example", "Prefix", "/", "root"],
                ["a.example", "Prefix", "/cart/", "cart"],
                ["a.example", "Prefix", "/cart", "later"],
                ["a.example", "Exact", "/cart", "exact"],
                ["a.example", "ImplementationSpecific", "/api(/|$)(.*)", "api"],
                ["*.example", "Prefix", "/cart/items", "wild"],
            ],
        );
        for (host, path, expected) in [
            ("a.example", "/cart", "exact=1"),
            ("a.example", "/cart/items", "cart=1"),
            ("a.example", "/cartoon", "root=1"),
            ("a.example", "/api/v1", "api=1"),
            ("b.example", "/cart/items", "wild=1"),
            ("b.example", "/cart", ""),
            ("a.b.example", "/cart/items", ""),
            ("example", "/cart/items", ""),
        ] {
            assert_eq!(chosen(&routes, host, path), expected, "{host}{path}");
        }
        for (wide, narrow, covers) in [(0, 1, true), (1, 0, false), (1, 3, true), (3, 2, false), (0, 5, false)] {
            assert_eq!(routes[wide].covers(&routes[narrow]), covers, "{wide} and {narrow}");
        }
    }

    #[test]
    fn a_canary_takes_its_share_of_a_main_route() {
        for (weight, expected) in [("0", "old=1000"), ("20", "old=800 new=200"), ("300", "new=1000")] {
            let annotations = json!({ format!("{NGINX}/canary"): "true", format!("{NGINX}/canary-weight"): weight });
            let mut routes = ingress(annotations, &[["", "Prefix", "/", "new"]]);
            assert_eq!(chosen(&routes, "a.example", "/"), "");
            routes.extend(ingress(json!({}), &[["", "Prefix", "/", "old"]]));
            assert_eq!(chosen(&routes, "a.example", "/"), expected);
        }
    }

    #[test]
    fn an_http_route_has_weights_conditions_and_deep_wildcards() {
        let rules = json!([
            { "matches": [{ "method": "POST" }, { "headers": [{ "name": "a" }] }], "backendRefs": [{ "name": "beta" }] },
            { "backendRefs": [{ "name": "old", "weight": 9 }, { "name": "new" }, { "name": "off", "weight": 0 }] },
        ]);
        let routes = read(
            "gateway.networking.k8s.io/v1",
            "HTTPRoute",
            json!({}),
            json!({ "hostnames": ["*.example"], "rules": rules }),
        );
        assert_eq!(chosen(&routes, "a.b.example", "/any"), "old=9 new=1");
        assert_eq!(chosen(&routes, "example", "/any"), "");
    }
}
