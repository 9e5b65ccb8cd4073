//! Reads the command line, the environment variables and the mounts of a well-known server.

use clustersim_objects::images::{Contents, Role, Server};

use super::options::{Terms, after, separated};
use super::{Socket, nginx};
use crate::docker::program::is_query;
use crate::shell::disk::{Disk, absolute, base_name, files_below, is_within};
use crate::shell::interior::{Software, is_unknown};

/// A configuration is assumed to lower the least memory of a server by at most this factor.
const MOST_SAVING: u64 = 4;

#[derive(Default)]
pub(super) struct Settings {
    pub server: Server,
    /// `None` if they are not known.
    pub sockets: Option<Vec<Socket>>,
    /// Set if it only serves the files of this folder.
    pub root: Option<String>,
    /// Its command line, the names of its variables, and the directives that change a default.
    pub terms: Terms,
    /// A directive that its command line and its configuration both have, but only one may.
    pub repeated: Option<String>,
}

/// The kinds of servers that a command line is known to start, with their arguments.
enum Known<'w> {
    Python(&'w [&'w str]),
    Busybox(&'w [&'w str]),
    OfImage,
    /// The software of an image of which only the role is known.
    WithoutSettings,
}

fn recognise<'w>(image: &Contents, line: &[String], words: &'w [&'w str]) -> Option<Known<'w>> {
    if is_query(line) {
        return None;
    }
    let (program, arguments) = words.split_first().unwrap_or((&"", &[]));
    let is_software = image.is_software(line);
    match (base_name(program), arguments) {
        (_, ["-m", "http.server", rest @ ..] | ["-u", "-m", "http.server", rest @ ..]) => Some(Known::Python(rest)),
        _ if is_software && image.server.is_some() => Some(Known::OfImage),
        ("httpd", rest) if image.programs.iter().any(|it| it == "busybox") || rest.contains(&"-p") => {
            Some(Known::Busybox(rest))
        }
        _ if is_software && matches!(image.role, Role::Server | Role::WebServer) => Some(Known::WithoutSettings),
        _ => None,
    }
}

/// Whether a command line starts a well-known server, which runs until it is stopped.
pub fn is_known_server(image: &Contents, line: &[String]) -> bool {
    recognise(image, line, &Vec::from_iter(line.iter().map(String::as_str))).is_some()
}

impl Socket {
    /// Reads `PORT` or `ADDRESS:PORT`.
    pub(super) fn parse(text: &str) -> Option<Socket> {
        let (address, port) = text.rsplit_once(':').unwrap_or(("", text));
        Some(Socket { port: port.parse().ok().filter(|port| *port > 0)?, is_loopback: is_loopback(address) })
    }
}

/// Whether a list of addresses has only those of the loopback interface.
fn is_loopback(addresses: &str) -> bool {
    addresses.split([' ', ',']).all(|it| it.starts_with("127.") || matches!(it, "localhost" | "::1" | "[::1]"))
}

/// The last value of an option, in the forms `-p 80`, `-p80`, `--port=80` and `--port 80`, or else
/// that of an environment variable. It reaches up to the next option.
pub(super) fn value(software: &Software, server: &Server, names: &[String]) -> Option<String> {
    let words = separated(&software.words, server);
    for (position, word) in words.iter().enumerate().skip(1).rev() {
        for name in names {
            let Some(rest) = after(word, name) else { continue };
            if rest.is_empty() {
                let values = words[position + 1..].iter().take_while(|next| !next.starts_with('-'));
                return Some(Vec::from_iter(values.map(String::as_str)).join(" "));
            } else if rest.starts_with(['=', ' ']) || name.len() == 2 {
                return Some(rest.trim_start_matches(['=', ' ']).to_owned());
            }
        }
    }
    names.iter().find_map(|name| software.variables.get(name)).cloned()
}

/// Whether a mount, a build or a command has put anything at this path.
pub(super) fn is_changed(disk: &Disk, path: &str) -> bool {
    files_below(disk.files, path).any(|(rest, _)| !rest.ends_with('/'))
        || disk.inside.interior.mounts.iter().any(|(mount, _)| is_within(mount, path) || is_within(path, mount))
}

impl Settings {
    /// `None` if the software is unknown, or has settings that are not read. `has_entrypoint` says
    /// whether the entrypoint of the image has started it.
    pub fn read(disk: &Disk, software: &Software, has_entrypoint: bool) -> Option<Settings> {
        let words = Vec::from_iter(software.words.iter().map(String::as_str));
        let image = &disk.inside.interior.image;
        if software.follows_gap || words.is_empty() || words.iter().any(|word| is_unknown(word)) {
            return None;
        }
        match recognise(image, &software.words, &words)? {
            Known::Python(arguments) => of_python(disk, arguments),
            Known::Busybox(arguments) => of_busybox(disk, arguments),
            Known::OfImage => of_image(disk, software, has_entrypoint),
            Known::WithoutSettings => None,
        }
    }

    fn of_files(server: Server, socket: Socket, root: String) -> Settings {
        Settings { server, sockets: Some(vec![socket]), root: Some(root), ..Settings::default() }
    }
}

fn of_python(disk: &Disk, arguments: &[&str]) -> Option<Settings> {
    let mut socket = Socket { port: 8000, is_loopback: false };
    let mut root = ".";
    let mut words = arguments.iter().flat_map(|word| word.splitn(2, '='));
    while let Some(word) = words.next() {
        match word {
            "-b" | "--bind" => socket.is_loopback = is_loopback(words.next()?),
            "-d" | "--directory" => root = words.next()?,
            port => socket.port = Socket::parse(port)?.port,
        }
    }
    let server = Server { folder_status: Some(200), ..Server::default() };
    Some(Settings::of_files(server, socket, absolute(disk.workdir, root)))
}

fn of_busybox(disk: &Disk, arguments: &[&str]) -> Option<Settings> {
    let mut socket = Socket { port: 80, is_loopback: false };
    let mut root = ".";
    let mut server = Server { folder_status: Some(404), foreground: vec!["-f".to_owned()], ..Server::default() };
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        for letter in word.strip_prefix('-')?.chars() {
            match letter {
                'f' => server.foreground.clear(),
                'p' => socket = Socket::parse(words.next()?)?,
                'h' => root = words.next()?,
                'v' => {}
                _ => return None,
            }
        }
    }
    Some(Settings::of_files(server, socket, absolute(disk.workdir, root)))
}

fn of_image(disk: &Disk, software: &Software, has_entrypoint: bool) -> Option<Settings> {
    let image = &disk.inside.interior.image;
    let server = image.server.clone()?;
    let words = separated(&software.words, &server);
    let arguments = if image.software.is_none() && software.words == image.command { &[] } else { &words[1..] };
    let is_option = |setting: &String| arguments.iter().any(|word| after(word, setting).is_some());
    // An operand is a subcommand or a file of settings.
    if arguments.first().is_some_and(|word| !word.starts_with('-')) || server.settings.iter().any(is_option) {
        return None;
    }
    let is_given = |it: &String| it.starts_with('/') && is_changed(disk, it) || software.variables.contains_key(it);
    if server.settings.iter().any(is_given) {
        let server = Server { least_mebibytes: server.least_mebibytes / MOST_SAVING, ..Server::default() };
        return Some(Settings { server, ..Settings::default() });
    }
    let variables = server.variables().filter(|name| software.variables.contains_key(*name));
    let mut terms = Terms::default();
    for word in words.iter().chain(variables) {
        terms.add(word);
    }
    let root = image.web_root.clone().or(server.empty_root.clone());
    let mut settings =
        Settings { sockets: sockets(&server, software, has_entrypoint), root, server, terms, repeated: None };
    if settings.server.is_nginx {
        let given = words.iter().skip_while(|word| *word != "-g").nth(1);
        nginx::read(disk, given.map_or("", String::as_str), &mut settings)?;
    }
    if image.has_unknown_steps {
        settings.repeated = None;
        settings.server = Server { folder_status: settings.server.folder_status, ..Server::default() };
        settings.sockets = None;
    }
    Some(settings)
}

fn sockets(server: &Server, software: &Software, has_entrypoint: bool) -> Option<Vec<Socket>> {
    let mut all = Vec::from_iter(server.listens.iter().map(|port| Socket { port: *port, is_loopback: false }));
    let main = all.first_mut()?;
    if let Some(port) = value(software, server, &server.port_options) {
        *main = Socket::parse(&port)?;
    }
    main.is_loopback |= match value(software, server, &server.address_options) {
        Some(addresses) => is_loopback(&addresses),
        None => !has_entrypoint && server.public_option.as_ref().is_some_and(|it| !software.words.contains(it)),
    };
    all.extend(server.listens_locally.iter().map(|port| Socket { port: *port, is_loopback: true }));
    Some(all)
}
