//! What is known about the inside of a host's images: that of their base, and what a build added.

use clustersim_base::{Digest, SortedMap};
use clustersim_objects::images::{Contents, Role};

use super::written;
use crate::build::config::{Config, Nothing};
use crate::build::files::Node;
use crate::build::store::Stored;

/// The configuration of an image, with what it inherits from a base that was pulled.
pub(super) fn with_base(own: &Config, base: Option<&Contents>) -> Config {
    let mut config = own.clone();
    let Some(base) = base else { return config };
    if config.entrypoint.is_empty() && config.cmd.is_empty() {
        config.cmd.clone_from(&base.command);
    }
    let user = base.user.clone().filter(|user| user != "root").unwrap_or_default();
    for (field, inherited) in [
        (&mut config.user, &user),
        (&mut config.working_dir, &base.workdir),
        (&mut config.stop_signal, &base.stop_signal),
    ] {
        if field.is_empty() {
            field.clone_from(inherited);
        }
    }
    config.exposed_ports.extend(base.ports.iter().map(|port| (format!("{port}/tcp"), Nothing {})));
    config.volumes.extend(base.volumes.iter().map(|path| (path.clone(), Nothing {})));
    config
}

/// `texts` has the known contents of files.
pub(super) fn of_image(image: &Stored, base: Option<&Contents>, texts: &SortedMap<Digest, String>) -> Contents {
    let config = with_base(&image.metadata.config, base);
    let mut contents = base.cloned().unwrap_or_default();
    let has_known_base = base.is_some() || image.unknown_base.is_none();
    if config.cmd != contents.command || !config.entrypoint.is_empty() {
        contents.software = contents.command.first().cloned();
    }
    contents.volumes = config.volumes.keys().cloned().collect();
    contents.user = Some(config.user)
        .filter(|user| !user.is_empty())
        .or(contents.user)
        .or(image.unknown_base.is_none().then(|| "root".to_owned()));
    contents.runs_arguments |= image.unknown_base.is_none() || !has_known_base && !config.cmd.is_empty();
    contents.entrypoint = config.entrypoint;
    contents.command = config.cmd;
    contents.workdir = config.working_dir;
    // `EXPOSE` does not move the port of a well-known server.
    if contents.ports.is_empty() {
        let numbers = config.exposed_ports.keys().filter_map(|port| port.strip_suffix("/tcp")?.parse().ok());
        contents.ports = numbers.collect();
    }
    contents.stop_signal = config.stop_signal;
    contents.variables.extend(
        config
            .env
            .iter()
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned())),
    );
    contents.files = written::files_of(&image.files, texts);
    if contents.role == Role::Shell && !(contents.entrypoint.is_empty() && contents.command.is_empty()) {
        contents.role = Role::Unknown;
    }
    // The layers of a pulled base have no history.
    let of_base = image.history.iter().take_while(|step| **step == Default::default()).count();
    for layer in image.files.layers.iter().skip(of_base) {
        let has_hidden =
            layer.changes.values().flatten().any(|entry| matches!(entry.node, Node::Link(_) | Node::Unknown(_)));
        contents.has_unknown_steps |= layer.unknown.is_some() || has_hidden;
    }
    if contents.has_unknown_steps || contents.files.len() >= written::MOST_FILES {
        (contents.programs, contents.lacks, contents.is_whole) = Default::default();
    }
    contents
}
