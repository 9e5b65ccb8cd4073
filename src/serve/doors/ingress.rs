//! The warnings that tell the author of an Ingress or HTTPRoute how to reach it.

use clustersim_base::text::quoted;
use clustersim_clients::network::routes::{Route, routes_of};
use clustersim_objects::Object;
use clustersim_simulator::host::sim::IngressController;

use super::Way;
use crate::session::Session;

/// The warnings about a written object that its last write did not have.
pub(crate) fn new_warnings(session: &mut Session, object: &Object) -> Vec<String> {
    let routes = routes_of(object);
    let Some(first) = routes.first() else { return Vec::new() };
    let port = session.doors.open.get(&Way::Ingress).map(|open| open.port);
    let mut warnings = vec![way_in(first, &session.run.controller_of(first), port)];
    if routes.iter().any(|route| route.has_tls) {
        warnings.push("TLS is not simulated: the routes take plain HTTP".to_owned());
    }
    if object.meta().annotations.iter().any(|(name, _)| name.ends_with("/rewrite-target")) {
        warnings.push("rewrite-target is not simulated: the backend gets the path of the request".to_owned());
    }
    let earlier = session.doors.route_warnings.insert(object.key(), warnings.clone()).unwrap_or_default();
    warnings.retain(|warning| !earlier.contains(warning));
    warnings
}

fn way_in(route: &Route, controller: &IngressController, port: Option<u16>) -> String {
    let class = &route.class;
    let subject = match controller {
        IngressController::Missing => {
            return format!("the IngressClass {class:?} does not exist, so no controller serves this Ingress");
        }
        IngressController::Installed(key) => {
            format!("the simulator assumes that {}/{} serves these routes", key.namespace(), key.name())
        }
        IngressController::Assumed { has_class: false } if !class.is_empty() => {
            format!("the IngressClass {class:?} does not exist; the simulator assumes a controller like ingress-nginx")
        }
        IngressController::Assumed { .. } => "the simulator assumes a controller like ingress-nginx".to_owned(),
    };
    let Some(port) = port else { return format!("{subject}, but it has no local port") };
    let (host, path) = route.example();
    let header = if host.is_empty() { String::new() } else { format!(" -H {}", quoted(&format!("Host: {host}"))) };
    let url = format!("http://127.0.0.1:{port}/{}", path.trim_start_matches('/'));
    format!("{subject}. Try: curl{header} {}", quoted(&url))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_curl_line_fits_the_route_and_is_quoted() {
        for (host, path, expected) in [
            ("", "/", "curl http://127.0.0.1:9/"),
            ("*.example", "/api(/|$)(.*)", "curl -H 'Host: any.example' http://127.0.0.1:9/api"),
            ("", "/a;b", "curl 'http://127.0.0.1:9/a;b'"),
            ("", "@other", "curl http://127.0.0.1:9/@other"),
        ] {
            let ingress = json!({
                "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": { "name": "a" },
                "spec": { "rules": [{ "host": host, "http": { "paths": [{ "path": path }] } }] },
            });
            let routes = routes_of(&Object::from_json(ingress).unwrap());
            let warning = way_in(&routes[0], &IngressController::Assumed { has_class: false }, Some(9));
            assert!(warning.ends_with(expected), "{warning}");
        }
    }
}
