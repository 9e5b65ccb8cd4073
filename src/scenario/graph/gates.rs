//! Links entries to the ingress controllers and gateways in the cluster that pass requests to them.
//!
//! An Ingress is behind the controller of its class, which is recognised by its image and flags.
//! Without a class and a default class, it is behind all controllers. A Gateway API route is behind
//! the Service that selects pods by the name of its Gateway. A VirtualService is behind each
//! Service that selects an ingress gateway by the label `istio`.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_clients::network::controllers::default_class;
use clustersim_clients::network::routes::{INGRESS, routes_of};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Container, Key, Kind, Object, Service};

use super::Application;
use super::application::is_exposed;

pub(super) const INGRESS_CLASS: Kind = Kind::of_data("IngressClass");

/// Words in the names of a controller's Services that get no requests of users.
const SIDE_SERVICES: [&str; 6] = ["admin", "admission", "dashboard", "manager", "metrics", "webhook"];
const IS_DEFAULT: &str = "ingressclass.kubernetes.io/is-default-class";
/// Envoy Gateway runs the pods of all Gateways in its own namespace.
const GATEWAY_NAMESPACE: &str = "gateway.envoyproxy.io/owning-gateway-namespace";
/// The labels by which Istio, Envoy Gateway and others mark the pods of a Gateway.
const GATEWAY_NAMES: [&str; 2] =
    ["gateway.networking.k8s.io/gateway-name", "gateway.envoyproxy.io/owning-gateway-name"];

/// The pods of an ingress controller.
struct Controller<'a> {
    /// Its Service for requests.
    service: &'a Key,
    product: &'static str,
    container: &'a Container,
}

impl Controller<'_> {
    /// The value of the first flag whose name ends like this, without its punctuation.
    fn flag(&self, ending: &str) -> Option<&str> {
        let words = self.container.rest.get("args").and_then(|it| it.as_array()).into_iter().flatten();
        let mut flags = words.filter_map(|it| it.as_str()?.split_once('='));
        flags.find(|(name, _)| name.replace(['-', '.'], "").to_lowercase().ends_with(ending)).map(|(_, value)| value)
    }
}

impl Application<'_> {
    fn controllers(&self) -> Vec<Controller<'_>> {
        let is_main = |key: &Key| !key.name().split('-').any(|word| SIDE_SERVICES.contains(&word));
        let mut services: SortedMap<&Key, (bool, usize, &Key)> = SortedMap::new();
        for (key, service) in self.services().filter(|(key, it)| !it.spec.selector.is_empty() && is_main(key)) {
            let rank = (!is_exposed(service), key.name().len(), key);
            for workload in self.behind(key) {
                let best = services.entry(workload).or_insert(rank);
                *best = rank.min(*best);
            }
        }
        let controller = |(workload, (.., service)): (&Key, (bool, usize, _))| {
            let mut containers = self.get(workload)?.pod_spec()?.containers.iter();
            containers.find_map(|container| {
                Some(Controller { service, product: default_class(&container.image)?, container })
            })
        };
        services.into_iter().filter_map(controller).collect()
    }

    /// The Services of the controllers that may serve a class.
    fn serving(&self, class: &str, all: &[Controller]) -> Vec<Key> {
        let is_default = |it: &&Object| it.meta().annotation(IS_DEFAULT).is_some_and(|it| it == "true");
        let default = self.of_kind(INGRESS_CLASS).find(is_default).map(|it| it.meta().name.as_str());
        let class = default.filter(|_| class.is_empty()).unwrap_or(class);
        let named = self.get(&Key::new(INGRESS_CLASS, "", class)).map(|it| it.field("spec").text("controller"));
        let tests: [&dyn Fn(&Controller) -> bool; 4] = [
            &|it| named.is_some() && it.flag("controllerclass") == named,
            &|it| it.flag("ingressclass").unwrap_or(it.product) == class,
            &|it| named.unwrap_or(class).contains(it.product) && it.flag("ingressclass").is_none(),
            &|_| class.is_empty(),
        ];
        let passing = |test: &dyn Fn(&Controller) -> bool| {
            Vec::from_iter(all.iter().filter(|it| test(it)).map(|it| it.service.clone()))
        };
        tests.into_iter().map(passing).find(|found| !found.is_empty()).unwrap_or_default()
    }

    /// The Services of the gateways that a route or a VirtualService names.
    fn gateways(&self, route: &Object) -> Vec<Key> {
        let spec = route.field("spec");
        let is_named = |service: &Service| {
            let selector = &service.spec.selector;
            let namespace = selector.get(GATEWAY_NAMESPACE).unwrap_or(&service.meta.namespace);
            spec.list("parentRefs").iter().any(|parent| {
                *parent["namespace"].as_str().unwrap_or(&route.meta().namespace) == **namespace
                    && GATEWAY_NAMES.iter().any(|key| selector.get(*key).is_some_and(|it| it == parent.text("name")))
            })
        };
        let is_of_istio = |service: &Service| {
            !spec.list("gateways").is_empty()
                && service.spec.selector.get("istio").is_some_and(|it| it.contains("ingress"))
        };
        let found = self.services().filter(|(_, it)| is_named(it) || is_of_istio(it));
        found.map(|(key, _)| key.clone()).collect()
    }

    /// For each backend of an Ingress or a route: the Services of the pods that may pass its
    /// requests on. A backend is left out if none is known, as behind the balancer of a cloud.
    pub fn gates(&self) -> SortedMap<Key, SortedSet<Key>> {
        let (controllers, mut all) = (std::cell::LazyCell::new(|| self.controllers()), SortedMap::new());
        let mut of_classes: SortedMap<String, Vec<Key>> = SortedMap::new();
        for route in self.routes() {
            let gates = match route.kind() == INGRESS {
                true => {
                    let class = routes_of(route).pop().map(|it| it.class).unwrap_or_default();
                    of_classes.entry(class.clone()).or_insert_with(|| self.serving(&class, &controllers)).clone()
                }
                false => self.gateways(route),
            };
            for (backend, _) in self.backends(route).into_iter().filter(|(it, _)| self.service(it).is_some()) {
                for gate in gates.iter().filter(|gate| **gate != backend) {
                    all.entry(backend.clone()).or_insert_with(SortedSet::new).insert(gate.clone());
                }
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Object {
        let namespace = if kind == "IngressClass" { "" } else { "shop" };
        let metadata = json!({ "name": name, "namespace": namespace, "labels": { "app": name } });
        Object::from_json(json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec }))
            .unwrap()
    }

    /// The Services in front of `web`, if this is its only route.
    fn in_front(route: Object) -> String {
        let service = |name: &str, selector: Value| object("v1", "Service", name, json!({ "selector": selector }));
        let mut all = vec![
            route,
            service("admin", json!({ "app": "public" })),
            service("envoy", json!({ GATEWAY_NAMES[0]: "edge" })),
            object(
                "networking.k8s.io/v1",
                "IngressClass",
                "other",
                json!({ "controller": "traefik.io/ingress-controller" }),
            ),
        ];
        for (name, image, flag) in [
            ("web", "nginx", "-g"),
            ("public", "ingress-nginx/controller", "--v=2"),
            ("inner", "ingress-nginx/controller", "--ingress-class=internal"),
            ("traefik", "traefik:3", "--ping"),
        ] {
            all.push(object(
                "v1",
                "Pod",
                name,
                json!({ "containers": [{ "name": "a", "image": image, "args": [flag] }] }),
            ));
            all.push(service(name, json!({ "app": name })));
        }
        let found = Application::new(&mut all.iter()).gates();
        Vec::from_iter(found.values().flatten().map(Key::name)).join(" ")
    }

    #[test]
    fn an_ingress_is_behind_the_controllers_of_its_class() {
        for (class, expected) in [
            ("nginx", "public"),
            ("internal", "inner"),
            ("other", "traefik"),
            ("", "inner public traefik"),
            ("alb", ""),
        ] {
            let spec = json!({ "ingressClassName": class, "defaultBackend": { "service": { "name": "web" } } });
            assert_eq!(in_front(object("networking.k8s.io/v1", "Ingress", "web", spec)), expected, "{class}");
        }
    }

    #[test]
    fn an_http_route_is_behind_the_pods_of_its_gateway() {
        for (parent, expected) in [
            (json!({ "name": "edge" }), "envoy"),
            (json!({ "name": "other" }), ""),
            (json!({ "name": "edge", "namespace": "other" }), ""),
        ] {
            let spec = json!({ "parentRefs": [parent], "rules": [{ "backendRefs": [{ "name": "web" }] }] });
            assert_eq!(
                in_front(object("gateway.networking.k8s.io/v1", "HTTPRoute", "web", spec)),
                expected,
                "{parent}"
            );
        }
    }
}
