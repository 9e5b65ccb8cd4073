//! Finds why a well-known server ends at its start.
//!
//! A server with its own configuration needs only a quarter of the usual minimum memory. A failed
//! start exits with code 1, although a few real servers use another code.

use clustersim_objects::images::{File, StartFailure, Written};

use super::settings::{Settings, is_changed, value};
use crate::shell::disk::{Disk, WRITE, absolute, is_within};
use crate::shell::interior::Software;
use crate::shell::syntax::{Node, Part, call, parse};

/// Whether the command `line` of a container ends with this software, and starts it only once.
pub(super) fn is_last(software: &Software, line: &[String]) -> bool {
    let Some(call) = call(line) else { return line.ends_with(&software.words) };
    let Ok(script) = parse(call.script) else { return false };
    let mut commands = Vec::new();
    list_commands(&script, &mut commands);
    let is_it = |node: &&Node| program(node).as_ref() == software.words.first();
    let is_foreground = commands.iter().all(|node| !matches!(node, Node::Background(_)));
    is_foreground && commands.iter().position(is_it).is_some_and(|position| position + 1 == commands.len())
}

fn list_commands<'n>(node: &'n Node, all: &mut Vec<&'n Node>) {
    if let Node::Sequence(nodes) = node {
        for node in nodes {
            list_commands(node, all);
        }
    } else if let Node::And(first, second) = node {
        list_commands(first, all);
        list_commands(second, all);
    } else {
        all.push(node);
    }
}

fn program(node: &Node) -> Option<String> {
    let Node::Simple(simple) = node else { return None };
    for word in &simple.words {
        let [Part::Text(text)] = &word[..] else { return None };
        if text != "exec" && text != "busybox" {
            return Some(text.clone());
        }
    }
    None
}

/// `has_entrypoint` says whether the entrypoint of the image has started the server.
pub(super) fn failure(
    disk: &Disk,
    settings: &Settings,
    software: &Software,
    has_entrypoint: bool,
) -> Option<StartFailure> {
    let Settings { server, terms, repeated, .. } = settings;
    let interior = &disk.inside.interior;
    let has = |phrase: &String| terms.has(phrase);
    if let Some(directive) = repeated {
        return Some(StartFailure::Repeated { directive: directive.clone() });
    }
    if let Some(path) = &server.needs_file {
        return Some(StartFailure::NoSettings { path: path.clone() });
    }
    if let Some(moved) = &server.moved_data
        && has_entrypoint
        && !has(&moved.unless)
        && interior.mounts.iter().any(|(mount, _)| *mount == moved.from)
    {
        return Some(StartFailure::OldMount { folder: moved.from.clone(), instead: moved.to.clone() });
    }
    let is_written = |written: &&Written| has(&written.only_with) && !written.moved_by.iter().any(has);
    let writes = Vec::from_iter(server.writes.iter().filter(is_written));
    if let Some(failure) = writes.iter().find_map(|written| failure_to_write(disk, written)) {
        return Some(failure);
    }
    if interior.user == Some(0) {
        let of_entrypoint = if has_entrypoint { &server.entrypoint_capabilities[..] } else { &[] };
        if let Some(name) = server.capabilities.iter().chain(of_entrypoint).find(|it| interior.privileges.lacks(it)) {
            return Some(StartFailure::Capability { name: name.clone() });
        } else if server.refuses_root && !has_entrypoint && value(software, server, &server.user_options).is_none() {
            return Some(StartFailure::AsRoot);
        }
    }
    for written in writes {
        if written.is_of_entrypoint && !has_entrypoint && !is_changed(disk, &written.folder) {
            return Some(StartFailure::NoData { folder: written.folder.clone() });
        }
    }
    let stays = server.foreground.is_empty() || server.foreground.iter().any(has);
    (!stays || server.background.iter().any(has)).then_some(StartFailure::Background)
}

fn failure_to_write(disk: &Disk, written: &Written) -> Option<StartFailure> {
    // `/var/run` is a link to `/run`.
    let alias = format!("/var{}", written.folder);
    let is_at_alias = is_within(&written.folder, "/run") && disk.mount(&absolute(&alias, &written.name)).is_some();
    let folder = if is_at_alias { alias } else { written.folder.clone() };
    let path = &absolute(&folder, &written.name);
    if disk.check_mount(path).is_err() {
        return Some(StartFailure::ReadOnly { folder });
    }
    let of_image = File { mode: if written.is_open { 0o1777 } else { 0o755 }, ..File::folder(written.owner) };
    let known = disk.files.get(&format!("{folder}/"));
    let entry = match disk.mount(path) {
        Some(true) => known?,
        Some(false) => return None,
        None => known.unwrap_or(&of_image),
    };
    let Some(user) = disk.inside.interior.user else {
        // Only the image knows the number of this user, who is not root.
        return (entry.owner == 0 && entry.mode & 0o022 == 0).then_some(StartFailure::Denied { folder });
    };
    if !disk.allows(entry, WRITE) {
        Some(StartFailure::Denied { folder })
    } else if written.must_own && user != 0 && entry.owner == 0 {
        Some(StartFailure::NotOwner { folder })
    } else {
        None
    }
}
