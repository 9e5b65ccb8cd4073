//! What the API server answers to `curl` and `wget` in a pod.

use clustersim_containers::shell::network::{Reply, Request};
use clustersim_objects::Key;

use crate::engine::plan::api_service;

/// The paths of the ClusterRole `system:public-info-viewer`.
const PUBLIC: [&str; 5] = ["/healthz", "/livez", "/readyz", "/version", "/version/"];

pub(super) fn is_behind(service: &Key) -> bool {
    *service == api_service()
}

/// `None` if the request may succeed.
pub(super) fn refusal(request: &Request) -> Option<Reply> {
    if !request.is_tls {
        Some(Reply::status(400, "the API server speaks only HTTPS".to_owned()))
    } else if !request.trusts_cluster {
        Some(Reply::Refused("the client does not trust the certificate of the API server; give it --cacert".to_owned()))
    } else if request.has_token || PUBLIC.contains(&request.path.as_str()) {
        None
    } else {
        Some(Reply::status(403, format!("the API server forbids {} to the user system:anonymous", request.path)))
    }
}

pub(super) fn doubt(request: &Request) -> Option<String> {
    let text = "the API server is assumed to allow this request; kubectl auth can-i --as tells whether it does";
    (request.has_token && refusal(request).is_none()).then(|| text.to_owned())
}
