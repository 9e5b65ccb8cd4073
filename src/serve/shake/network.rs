//! Lets controllers with a fixed port or a fixed folder run side by side, each with a loopback
//! device and that folder of its own.

use std::path::Path;
use std::{fs, io};

use clustersim_base::SortedSet;
use nix::unistd::Pid;

/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// The TCP ports on which a process or a descendant listens. Only Linux tells.
pub fn ports_of(process: Pid) -> SortedSet<u16> {
    let folders = crate::busy::family(process).into_iter().flat_map(|id| fs::read_dir(format!("/proc/{id}/fd")));
    let files = Vec::from_iter(folders.flatten().flatten().flat_map(|file| file.path().read_link()));
    let is_own = |inode: &str| files.iter().any(|target| *target == Path::new(&format!("socket:[{inode}]")));
    listeners().into_iter().filter(|(_, inode)| is_own(inode)).map(|(port, _)| port).collect()
}

/// The ports on which any process listens. `None` if the system does not tell.
pub fn open_ports() -> Option<SortedSet<u16>> {
    cfg!(target_os = "linux").then(|| listeners().into_iter().map(|(port, _)| port).collect())
}

/// The port and the inode of each listening socket.
fn listeners() -> Vec<(u16, String)> {
    let tables = ["tcp", "tcp6"].map(|name| fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default());
    let mut all = Vec::new();
    for line in tables.iter().flat_map(|table| table.lines()) {
        if let [_, address, _, LISTEN, _, _, _, _, _, inode, ..] = Vec::from_iter(line.split_whitespace())[..]
            && let Some(port) = address.rsplit(':').next().and_then(|port| u16::from_str_radix(port, 16).ok())
        {
            all.push((port, inode.to_owned()));
        }
    }
    all
}

/// Moves this process into new namespaces. It must have only one thread.
#[cfg(target_os = "linux")]
fn enter(namespaces: nix::sched::CloneFlags) -> io::Result<()> {
    use nix::sched::{CloneFlags, unshare};

    if unshare(namespaces).is_err() {
        let user = nix::unistd::geteuid();
        let group = nix::unistd::getegid();
        unshare(CloneFlags::CLONE_NEWUSER | namespaces)?;
        fs::write("/proc/self/setgroups", "deny")?;
        fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
        fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
    }
    Ok(())
}

/// Gives this process a network of its own.
#[cfg(target_os = "linux")]
pub fn isolate() -> io::Result<()> {
    enter(nix::sched::CloneFlags::CLONE_NEWNET)?;
    raise_loopback()
}

/// Covers a folder with an empty one that only this process and its descendants see.
#[cfg(target_os = "linux")]
pub fn make_private(folder: &Path) -> io::Result<()> {
    use nix::mount::{MsFlags, mount};

    const NONE: Option<&str> = None;
    enter(nix::sched::CloneFlags::CLONE_NEWNS)?;
    mount(NONE, "/", NONE, MsFlags::MS_REC | MsFlags::MS_SLAVE, NONE)?;
    fs::create_dir_all(folder)?;
    Ok(mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::MS_NOSUID | MsFlags::MS_NODEV, Some("mode=0700"))?)
}

#[cfg(not(target_os = "linux"))]
pub fn isolate() -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(not(target_os = "linux"))]
pub fn make_private(_folder: &Path) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Sends the message of `ip link set lo up` (rtnetlink(7)). That program may be missing.
#[cfg(target_os = "linux")]
fn raise_loopback() -> io::Result<()> {
    use nix::libc::{IFF_UP, NLM_F_REQUEST, RTM_NEWLINK};
    use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};

    const LENGTH: u32 = 32;
    const LOOPBACK: i32 = 1;
    let mut message = LENGTH.to_ne_bytes().to_vec();
    message.extend([RTM_NEWLINK, NLM_F_REQUEST as u16].map(u16::to_ne_bytes).concat());
    // The fields are the sequence number, the sender, the family, the device, flags and their mask.
    message.extend([0, 0, 0, LOOPBACK, IFF_UP, IFF_UP].map(i32::to_ne_bytes).concat());
    let kernel = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)?;
    nix::unistd::write(kernel, &message)?;
    std::net::TcpListener::bind((std::net::Ipv4Addr::LOCALHOST, 0)).map(drop)
}
