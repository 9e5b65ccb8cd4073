//! The hosts and paths that Ingresses and HTTPRoutes serve. Test traffic bypasses them.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedMap;
use clustersim_objects::{Key, Stored};
use clustersim_simulator::network::routes::{INGRESS, Route, has_routes, routes_of};

use super::{ONLY_READ, doubt, harm};
use crate::judge::Edit;
use crate::judge::Ruling;
use crate::judge::{Finding, Risk};

/// The Service to which a route of an Ingress leads.
fn service(route: &Route) -> String {
    route.backends.first().map(|backend| path_name(&backend.service)).unwrap_or_default()
}

/// Contradicted by a host or path that was served before, and now is not, or in another way.
pub fn served(edit: &Edit) -> Ruling {
    let written: Vec<&Key> = edit.written.iter().filter(|key| has_routes(key.kind())).collect();
    let all = |objects| routes_in(objects, !written.is_empty());
    let (before, after) = (all(edit.before), all(edit.after));
    let cases = written.iter().map(|key| {
        let lost = before.iter().filter(|it| it.object == **key).find_map(|old| lost_route(edit, old, &after));
        let added = after.iter().filter(|it| it.object == **key && !before.contains(it));
        let twice = added.filter_map(|new| taken_route(new, &after));
        (key, lost.into_iter().chain(twice).take(1).collect())
    });
    Ruling::checked(ONLY_READ, cases)
}

fn routes_in(objects: &SortedMap<Key, Stored>, are_needed: bool) -> Vec<Route> {
    if are_needed { objects.values().flat_map(|stored| routes_of(&stored.object)).collect() } else { Vec::new() }
}

fn lost_route(edit: &Edit, old: &Route, after: &[Route]) -> Option<Finding> {
    let (key, address) = (&old.object, old.address());
    if after.contains(old) {
        return None;
    }
    let is_same = |new: &Route| (&new.object, &new.host, &new.path) == (key, &old.host, &old.path);
    let serving = after.iter().filter(|new| new.covers(old) || (old.canary.is_some() && is_same(new)));
    let best = serving.max_by_key(|it| (it.host == old.host, it.path.len(), it.object == *key));
    let Some(new) = best else {
        let summary = format!("no {} serves {address} any more", key.kind());
        return Some(match edit.get(key) {
            None => harm(Risk::Removed, key, summary, format!("{key} is deleted")),
            Some(_) => doubt(Risk::Route, key, summary, format!("{key} had this route, and clients may still use it")),
        });
    };
    let cause = if service(new) != service(old) && old.canary.is_none() {
        format!("it led to the Service {}, and now leads to {}", service(old), service(new))
    } else if old.has_tls && !new.has_tls && new.object.kind() == INGRESS {
        "it had a TLS certificate, and now has none".to_owned()
    } else if new.class != old.class && !old.class.is_empty() {
        format!("it leaves the class {}, so another controller must serve it, at another address", old.class)
    } else {
        return None;
    };
    Some(doubt(Risk::Route, key, format!("{key} changes the route of {address}"), cause))
}

/// A new route that another Ingress has, too.
fn taken_route(new: &Route, after: &[Route]) -> Option<Finding> {
    // HTTPRoutes may belong to different Gateways.
    if new.object.kind() != INGRESS {
        return None;
    }
    let is_rival = |it: &&Route| {
        (&it.host, &it.path, &it.class) == (&new.host, &new.path, &new.class)
            && it.canary.or(new.canary).is_none()
            && it.object.kind() == INGRESS
    };
    let rival = after.iter().filter(is_rival).find(|it| service(it) != service(new))?;
    let cause = format!("{} leads it to the Service {}, and only one can win", rival.object, service(rival));
    Some(doubt(Risk::Route, &new.object, format!("{} has two routes", new.address()), cause))
}
