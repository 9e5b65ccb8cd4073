//! The ports and the root in the configuration of nginx. With any directive that could change a
//! response, all paths are assumed to exist.

use super::Socket;
use super::settings::{Settings, is_changed};
use crate::shell::disk::{Disk, absolute};
use crate::shell::interior::is_unknown;

const MAIN: &str = "/etc/nginx/nginx.conf";
const SITES: &str = "/etc/nginx/conf.d";
const DEFAULT_SITE: &str = "/etc/nginx/conf.d/default.conf";
/// The directives that don't decide whether a file is found.
const NEUTRAL: &str = "access_log charset daemon default_type error_log events gzip http include keepalive_timeout \
                       log_format pid root sendfile server server_name worker_connections worker_processes";

/// The directives that nginx refuses if the option `-g` and the main file both have them.
const SINGLE: [&str; 4] = ["daemon", "pid", "user", "worker_processes"];

/// The words of a directive, or of the head of a block. There is at least one.
type Directive = Vec<String>;

/// Applies the configuration to the defaults in `settings`. `None` if its main file is not known.
/// `given` is the value of the option `-g`.
pub(super) fn read(disk: &Disk, given: &str, settings: &mut Settings) -> Option<()> {
    let mut all = Vec::new();
    let mut of_main_file = settings.server.directives.clone();
    let mut includes = vec![format!("{SITES}/*.conf")];
    if is_changed(disk, MAIN) {
        all = directives(disk, MAIN)?;
        if values(&all, "events").is_empty() && values(&all, "include").is_empty() {
            // Without a mount, a command may only have appended a line to the file of the image.
            disk.mount(MAIN)?;
            settings.server.needs_file = Some(MAIN.to_owned());
        }
        of_main_file = all.iter().map(|directive| directive[0].clone()).collect();
        includes = values(&all, "include").into_iter().map(|path| absolute("/etc/nginx", path)).collect();
        includes.retain(|path| !path.ends_with("/mime.types"));
    }
    let mut given = split(given).into_iter().map(|mut directive| directive.remove(0));
    settings.repeated = given.find(|name| SINGLE.contains(&name.as_str()) && of_main_file.contains(name));
    let has_sites = !includes.is_empty();
    if includes.iter().any(|path| *path != format!("{SITES}/*.conf")) {
        return settings.repeated.is_some().then_some(());
    }
    let sites = if has_sites { sites(disk) } else { Some(Vec::new()) };
    all.extend(sites.iter().flatten().cloned());
    for directive in &all {
        let is_default = directive[0] == "pid" && directive.iter().any(|word| word.ends_with("/run/nginx.pid"));
        if !is_default {
            settings.terms.add(&directive.join(" "));
        }
    }
    let has_default_site = has_sites && !is_changed(disk, DEFAULT_SITE);
    if sites.is_none() {
        // The unknown files may move the temporary folders.
        settings.terms.add("client_body_temp_path");
        settings.sockets = None;
        settings.root = None;
    } else if !has_default_site {
        settings.sockets = sockets(&all);
        settings.root = root(&all);
    } else if !values(&all, "server").is_empty() {
        // A build may have removed the default site, so its port is only possible.
        settings.server.may_listen.clone_from(&settings.server.listens);
        settings.sockets = sockets(&all);
        settings.root = None;
    }
    Some(())
}

/// The directives of the files in `conf.d`, without that of the image.
fn sites(disk: &Disk) -> Option<Vec<Directive>> {
    if is_changed(disk, "/etc/nginx/templates") || disk.mount(SITES) == Some(false) {
        return None;
    }
    let mut all = Vec::new();
    for name in disk.names(SITES).iter().filter(|name| name.ends_with(".conf")) {
        all.extend(directives(disk, &format!("{SITES}/{name}"))?);
    }
    values(&all, "include").is_empty().then_some(all)
}

/// `None` if the file is not known.
fn directives(disk: &Disk, path: &str) -> Option<Vec<Directive>> {
    let Some(file) = disk.file(path) else { return (disk.mount(path) == Some(true)).then(Vec::new) };
    (!is_unknown(&file.text)).then(|| split(&file.text))
}

/// Quotes are ignored, so a string may give further directives.
fn split(text: &str) -> Vec<Directive> {
    let code = Vec::from_iter(text.lines().filter_map(|line| line.split('#').next())).join(" ");
    let mut all = Vec::new();
    for directive in code.split([';', '{', '}']).filter(|directive| !directive.trim().is_empty()) {
        all.push(directive.split_whitespace().map(|word| word.trim_matches(['"', '\'']).to_owned()).collect());
    }
    all
}

/// The first argument of each directive with this name. It may be empty.
fn values<'d>(all: &'d [Directive], name: &str) -> Vec<&'d str> {
    let named = all.iter().filter(|directive| directive[0] == name);
    named.map(|directive| directive.get(1).map_or("", String::as_str)).collect()
}

fn sockets(all: &[Directive]) -> Option<Vec<Socket>> {
    let mut found: Vec<Socket> = Vec::new();
    for server in all.split(|directive| *directive == ["server"]).skip(1) {
        let addresses = values(server, "listen");
        if addresses.is_empty() {
            // The default port depends on the user.
            return None;
        }
        for address in addresses {
            let socket = Socket::parse(address)?;
            match found.iter_mut().find(|known| known.port == socket.port) {
                Some(known) => known.is_loopback &= socket.is_loopback,
                None => found.push(socket),
            }
        }
    }
    Some(found)
}

fn root(all: &[Directive]) -> Option<String> {
    let is_plain = |directive: &Directive| match directive[0].as_str() {
        "listen" => directive.iter().skip(2).all(|word| word == "default_server"),
        "location" => directive[1..] == ["/"],
        "index" => directive[1..] == ["index.html"] || directive[1..] == ["index.html", "index.htm"],
        name => NEUTRAL.split(' ').any(|neutral| neutral == name),
    };
    let [root] = values(all, "root")[..] else { return None };
    let is_static = all.iter().all(is_plain) && values(all, "server").len() == 1 && !root.contains('$');
    is_static.then(|| absolute("/etc/nginx", root))
}
