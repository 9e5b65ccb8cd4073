//! The Unix sockets of the hosts. Only the owner can open them, and none is ever the socket of
//! another engine.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use clustersim_containers::docker::api::Listener;
use clustersim_simulator::docker::HostsRun;
use tokio::net::{UnixListener, UnixSocket};
use tokio::task::spawn_local;

use super::conversation::converse;
use crate::http::{race, random_uid};
use crate::link::Link;
use crate::server::{PrivateFile, about};
use crate::session::Entrance;
use crate::session::Simulation;

/// Many systems allow a process 1,024 open files.
const MOST_CONNECTIONS: usize = 900;

/// The file beside the sockets that leads `sim ctl` to the server. It has the format of a
/// kubeconfig.
pub const CONTROL_FILE: &str = "sim-control";
/// The longest path of a socket on macOS, in bytes. Linux allows 107.
const PATH_MAX: usize = 103;
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Refuses a run folder in which clients look for their usual engine, or that has the socket of
/// another program.
pub fn check_socket_folder(folder: &Path) -> io::Result<()> {
    let whole = folder.canonicalize().or_else(|_| std::path::absolute(folder))?;
    let names: Vec<&str> = whole.iter().skip(1).map(|name| name.to_str().unwrap_or_default()).collect();
    let is_usual = matches!(names[..], ["run"] | ["var", "run"] | ["private", "var", "run"] | ["run", "user", _])
        || names.iter().any(|name| [".docker", ".colima", ".orbstack", ".rd"].contains(name));
    // A server that was killed leaves its sockets together with its control file.
    let is_taken = folder.join("docker.sock").symlink_metadata().is_ok() && !folder.join(CONTROL_FILE).exists();
    let why = match (is_usual, is_taken) {
        (true, _) => "docker looks for a real engine there",
        (_, true) => "it has the docker.sock of another program",
        (false, false) => return Ok(()),
    };
    Err(io::Error::other(format!("cannot serve in {}: {why} (choose another folder with --out)", folder.display())))
}

/// Whether all clients can use this path. They read it as a part of a URL.
fn is_usable(path: &Path) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-+,".contains(letter);
    path.to_str().is_some_and(|text| text.len() <= PATH_MAX && text.chars().all(is_plain))
}

/// Opens a socket for each host. If the path of the run folder is not usable, the sockets are in a
/// private temporary folder, and the run folder has links to them.
pub fn open<R: Simulation>(link: &Link<R>, folder: &Path, control: &str) -> io::Result<Entrance> {
    check_socket_folder(folder)?;
    let folder = folder.canonicalize()?;
    let hosts = link.inspect(|run| run.hosts().map(HostsRun::names).unwrap_or_default());
    let name_of = |host: &str| if host.is_empty() { "docker.sock".to_owned() } else { format!("docker-{host}.sock") };
    let is_direct = hosts.iter().all(|host| is_usable(&folder.join(name_of(host))));
    // The files are removed from the last to the first.
    let mut files = vec![PrivateFile::write(folder.join(CONTROL_FILE), control)?];
    let mut place = folder.clone();
    if !is_direct {
        let name = format!("sim-{:.8}", random_uid());
        place = Some(std::env::temp_dir())
            .filter(|it| is_usable(&it.join(&name).join("docker-00.sock")))
            .filter(|it| it.is_absolute())
            .unwrap_or_else(|| "/tmp".into())
            .join(name);
        // This fails if the folder exists.
        let made = DirBuilder::new().mode(0o700).create(&place);
        made.map_err(|error| about(&format!("cannot make {}", place.display()), error))?;
        files.push(PrivateFile(place.clone()));
        files.push(make_link(&folder.join(CONTROL_FILE), place.join(CONTROL_FILE))?);
    }
    let (mut variables, mut addresses) = (Vec::new(), Vec::new());
    for (number, host) in hosts.iter().enumerate() {
        let path = place.join(if is_direct { name_of(host) } else { format!("docker-{number}.sock") });
        let socket = bind(&path).map_err(|error| about(&format!("cannot listen at {}", path.display()), error))?;
        files.push(PrivateFile(path.clone()));
        files.extend((!is_direct).then(|| make_link(&path, folder.join(name_of(host)))).transpose()?);
        addresses.push(format!("unix://{}", path.display()));
        if !host.is_empty() {
            let name = format!("DOCKER_HOST_{}", host.to_ascii_uppercase().replace(['-', '.'], "_"));
            variables.push((name, addresses[number].clone().into()));
        }
        spawn_local(listen(link.clone(), number, path, socket));
    }
    // With the plugin buildx, `docker build` would speak BuildKit's protocol.
    let first = [("DOCKER_HOST", addresses[0].as_str()), ("DOCKER_BUILDKIT", "0")];
    variables.splice(..0, first.map(|(name, value)| (name.to_owned(), value.into())));
    files.reverse();
    Ok(Entrance { address: addresses.join(", "), variables, files })
}

fn make_link(target: &Path, path: PathBuf) -> io::Result<PrivateFile> {
    _ = fs::remove_file(&path);
    symlink(target, &path).map_err(|error| about(&format!("cannot write {}", path.display()), error))?;
    Ok(PrivateFile(path))
}

fn bind(path: &Path) -> io::Result<UnixListener> {
    _ = fs::remove_file(path);
    let socket = UnixSocket::new_stream()?;
    socket.bind(path)?;
    // Nobody can connect before the socket listens.
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    socket.listen(1024)
}

/// Accepts the clients of a host while its engine runs.
async fn listen<R: Simulation>(link: Link<R>, host: usize, path: PathBuf, socket: UnixListener) {
    let mut state = link.change(|session| R::docker_clients(&mut session.clients).listeners[host].subscribe());
    // Each connection holds one reference.
    let (mut socket, open) = (Some(socket), Rc::new(()));
    loop {
        let current = *state.borrow_and_update();
        socket = match current {
            Listener::Accepting => socket.or_else(|| bind(&path).ok()),
            Listener::Refusing => None,
            Listener::Gone => {
                _ = fs::remove_file(&path);
                None
            }
        };
        let accept = async {
            match &socket {
                Some(socket) if let Ok((stream, _)) = socket.accept().await => return Some(stream),
                // Usually the process has no file descriptors left, until a connection ends.
                Some(_) | None => tokio::time::sleep(ACCEPT_PAUSE).await,
            }
            None
        };
        let change = async { state.changed().await.ok().and(None) };
        if let Some(stream) = race(change, accept).await.filter(|_| Rc::strong_count(&open) <= MOST_CONNECTIONS) {
            let (conversation, open) = (converse(link.clone(), host, stream, state.clone()), open.clone());
            spawn_local(async move {
                // The error of a connection concerns only its client.
                _ = conversation.await;
                drop(open);
            });
        }
    }
}
