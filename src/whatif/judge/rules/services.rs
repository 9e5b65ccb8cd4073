//! Finds the Services that lead to other pods after a change. Simulated pods serve any request.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_base::words::some_of;
use clustersim_manifest::selection::missing_port;
use clustersim_objects::{Key, Kind, Object, image_reference};

use super::{Class, Edit, Explanation, Finding, Risk};

const STRANGERS: &str = "whether these pods serve its clients is not known";

fn repositories(workload: &Object) -> SortedSet<String> {
    let containers = workload.pod_spec().into_iter().flat_map(|spec| &spec.containers);
    containers.map(|container| image_reference::repository(&container.image)).collect()
}

pub fn redirected_services(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, old, new) in edit.altered() {
        if key.kind() == Kind::Service {
            found.extend(old.and_then(|old| redirected_service(edit, key, old, new)));
        } else if new.pod_spec().is_some() {
            found.extend(joined_service(edit, key, old, new));
        }
    }
    found
}

/// A Service that loses its selector, or whose new selector leads to other workloads.
fn redirected_service(edit: &Edit, key: &Key, old: &Object, new: &Object) -> Option<Finding> {
    let [before, after] = [old, new].map(|service| edit.coverage().behind(std::iter::once(service)));
    before.first()?;
    if new.as_service()?.spec.selector.is_empty() {
        let why = Explanation::new("its endpoints no longer follow its pods").instead("keep the selector");
        let summary = format!("the Service {} loses its selector", path_name(key));
        return Some(
            Finding::new(Class::Latent, key, summary, why).called(Risk::Of(Class::NoEndpoint)).affecting(key, &before),
        );
    }
    let gained: Vec<String> = after.iter().filter(|it| !before.contains(it)).map(|it| path_name(it)).collect();
    gained.first()?;
    let summary = format!("the Service {} now leads to {}", path_name(key), some_of(gained.into_iter()));
    Some(Finding::unknown(Risk::Selection, key, summary, STRANGERS))
}

/// A workload that a Service of other workloads begins to select. Another version of the same
/// image, as in a canary release, is assumed to serve the same clients.
fn joined_service(edit: &Edit, key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let services = edit.all(Kind::Service).filter(|(it, _)| !edit.written.contains(*it));
    let is_new = |service: &Object| service.covers(new) && !old.is_some_and(|old| service.covers(old));
    let own = repositories(new);
    services.filter(|(_, service)| is_new(service)).find_map(|(name, service)| {
        let others = edit.behind(name).into_iter().filter(|it| *it != key).filter_map(|it| edit.old(it));
        let known: SortedSet<String> = others.flat_map(repositories).collect();
        let is_stranger = !known.is_empty() && !own.iter().any(|image| known.contains(image));
        let port = missing_port(service.as_service()?, std::iter::once(new)).map(|port| port.to_string());
        let cause = port.or(is_stranger.then(|| STRANGERS.to_owned()))?;
        let summary = format!("the Service {} now also leads to {}", path_name(name), path_name(key));
        Some(Finding::unknown(Risk::Selection, name, summary, cause))
    })
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::{DB, Example, WEB, WEB_SERVICE};

    pub fn redirected_services() -> Example {
        Example::new(&[WEB, WEB_SERVICE, DB])
            .replacing("selector: { app: web }", "selector: { app: db }")
            .finds("selection:Service/default/web")
    }
}
