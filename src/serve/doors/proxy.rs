//! The subresource `proxy` of pods and Services.

use clustersim_containers::shell::network::{Reply, Request};
use clustersim_objects::Object;
use clustersim_simulator::host::sim::Door;
use hyper::header::HeaderValue;

use super::{SILENCE, Way, visit, wire};
use crate::Link;
use crate::http::{Content, Failure, Response, respond};

/// The name and the port in `[SCHEME:]NAME[:PORT]`.
pub(crate) fn split(written: &str) -> (&str, &str) {
    match Vec::from_iter(written.split(':'))[..] {
        [name, port] | [_, name, port] => (name, port),
        _ => (written, ""),
    }
}

/// `port` is a name, a number or empty.
fn door(object: &Object, port: &str) -> Result<Door, Failure> {
    if let Some(pod) = object.as_pod() {
        let first = pod
            .spec
            .containers
            .iter()
            .flat_map(|container| &container.ports)
            .next()
            .map_or(80, |port| port.container_port);
        let number = if port.is_empty() { Ok(first) } else { port.parse() };
        return number
            .map(|number| Door::Pod(pod.key(), number))
            .map_err(|_| Failure::bad_request(format!("invalid port {port:?}")));
    }
    let service = object.as_service().ok_or_else(|| {
        Failure::new(501, "NotImplemented", "the proxy of a node is not available: this cluster is simulated")
    })?;
    let found = service.spec.ports.iter().find(|own| own.name == port || port.parse() == Ok(own.port));
    let missing = || {
        Failure::new(503, "ServiceUnavailable", format!("no endpoints available for service \"{}\"", service.meta.name))
    };
    Ok(Door::Service(object.key(), found.ok_or_else(missing)?.port))
}

pub(crate) async fn answer(link: &Link, object: &Object, port: &str, path: String) -> Result<Response, Failure> {
    let request = Request { host: "localhost".to_owned(), path, ..Request::default() };
    let why = match visit(link, &Way::Cluster(door(object, port)?), &request).await {
        Reply::Response(response) => {
            let (kind, body, words) = wire::parts(&response);
            let mut response = respond(response.status, kind, Content::Whole(body.into()));
            if let Ok(words) = HeaderValue::from_str(&words) {
                response.headers_mut().insert(wire::SIMULATED, words);
            }
            return Ok(response);
        }
        Reply::Refused(why) => why,
        Reply::Dropped(why) => {
            tokio::time::sleep(SILENCE).await;
            why
        }
    };
    Err(Failure::new(503, "ServiceUnavailable", format!("error trying to reach service: {why}")))
}
