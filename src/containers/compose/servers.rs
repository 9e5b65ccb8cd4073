//! Lets a service fail whose well-known server can't start. A saved scenario lacks environment
//! variables and other values, so it gets the result as its `x-sim`.

use std::sync::Arc;

use clustersim_base::SortedMap;
use clustersim_manifest::{Node, Path, Value};
use clustersim_objects::images::{Contents, Files, account, well_known};

use super::load::Loader;
use super::merge::as_map;
use super::tree::{entries, entries_mut, items_at, put_below, scalar};
use super::{units, volumes, words};
use crate::docker::launch::Context;
use crate::shell::server::Listener;

pub fn check(model: &mut Node, loader: &mut Loader) {
    let has_all_values = loader.sources.has_disk();
    if !has_all_values {
        return;
    }
    let services = entries_mut(model, "services");
    let listeners = SortedMap::from_iter(services.iter().map(|entry| (entry.key.clone(), listener(&entry.node))));
    let mut on_host = Vec::new();
    for entry in services.iter_mut() {
        let service = &mut entry.node;
        let Some(image) = usual_image(service) else { continue };
        let own = listeners[&entry.key].as_ref();
        let mode = service.get("network_mode").map(scalar).unwrap_or_default();
        let mut beside = Vec::from_iter(mode.strip_prefix("service:").and_then(|name| listeners.get(name)?.as_ref()));
        // Servers on the host's network race for a port. The first in the file is taken to win.
        if mode == "host" && !has_any(service, &["profiles"]) {
            beside.clone_from(&on_host);
            on_host.extend(own);
        }
        let (code, why) = if lacks_variable(service, image) {
            (1, format!("its image does not start without {}", image.requires[0]))
        } else if let Some(failure) = own.and_then(|own| own.start_failure(&beside, memory_limit(service))) {
            (failure.exit_code(), format!("{failure}; {}", failure.remedy()))
        } else {
            continue;
        };
        loader.warn(entry.key_place, Path::new("services").key(&entry.key).as_str(), why);
        put_below(service, "x-sim", "exitCode", Node::from_json(&code.into()));
    }
}

fn has_any(service: &Node, keys: &[&str]) -> bool {
    keys.iter().any(|key| service.get(key).is_some())
}

/// The well-known image of a service, unless the service may run other software.
fn usual_image(service: &Node) -> Option<&'static Arc<Contents>> {
    if has_any(service, &["build", "entrypoint", "env_file", "x-sim"]) {
        return None;
    }
    well_known(&scalar(service.get("image")?))
}

fn memory_limit(service: &Node) -> Option<u64> {
    let limit = service.at("deploy.resources.limits.memory").or(service.get("mem_limit"))?;
    units::bytes(&scalar(limit)).ok().filter(|bytes| *bytes > 0)
}

/// A volume may have data that is set up already.
fn lacks_variable(service: &Node, image: &Contents) -> bool {
    let given = service.get("environment").map(|all| all.to_json().to_string()).unwrap_or_default();
    !has_any(service, &["command", "volumes"])
        && !image.requires.is_empty()
        && !image.requires.iter().any(|name| given.contains(name))
}

fn listener(service: &Node) -> Option<Listener> {
    let image = usual_image(service)?;
    if has_any(service, &["configs", "privileged", "volumes_from"]) {
        return None;
    }
    let texts = |key| Vec::from_iter(items_at(service, key).iter().map(scalar));
    let arguments = match service.get("command") {
        Some(Node { value: Value::String(line), .. }) => words::split(line).ok()?,
        Some(_) | None => texts("command"),
    };
    let mut context = Context::new(&image.workdir, &volumes::mounts(service), []);
    if let Some(mut variables) = service.get("environment").cloned() {
        as_map(&mut variables, &['=']);
        context.environment.extend(entries(&variables).iter().map(|it| (it.key.clone(), scalar(&it.node))));
    }
    let user = service.get("user").map(scalar).filter(|user| !user.starts_with(':') && !user.is_empty());
    let interior = Arc::make_mut(&mut context.interior);
    interior.image = image.clone();
    interior.user = user.map_or(image.user_id(), |user| account(user.split(':').next()?));
    interior.privileges.dropped = texts("cap_drop");
    interior.privileges.added = texts("cap_add");
    let line = image.command_line(&arguments).filter(|line| !line.is_empty())?;
    Some(Listener::rehearse(&context, Files::new(), &line))
}
