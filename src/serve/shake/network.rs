//! Lets controllers with a fixed port run side by side, each with a loopback device of its own.

use std::{fs, io};

use nix::unistd::Pid;

/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// Whether a process or a descendant listens on a TCP port. Only Linux tells.
pub fn listens(process: Pid) -> bool {
    let tables = ["tcp", "tcp6"].map(|name| fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default());
    let mut sockets = Vec::new();
    for line in tables.iter().flat_map(|table| table.lines()) {
        if let [_, _, _, LISTEN, _, _, _, _, _, inode, ..] = Vec::from_iter(line.split_whitespace())[..] {
            sockets.push(format!("socket:[{inode}]"));
        }
    }
    let folders = crate::busy::family(process).into_iter().flat_map(|id| fs::read_dir(format!("/proc/{id}/fd")));
    let mut targets = folders.flatten().flatten().flat_map(|file| file.path().read_link());
    targets.any(|target| sockets.contains(&target.display().to_string()))
}

/// Moves this process into a new network namespace. It must have only one thread.
#[cfg(target_os = "linux")]
pub fn isolate() -> io::Result<()> {
    use nix::sched::{CloneFlags, unshare};

    if unshare(CloneFlags::CLONE_NEWNET).is_err() {
        let user = nix::unistd::geteuid();
        let group = nix::unistd::getegid();
        unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNET)?;
        fs::write("/proc/self/setgroups", "deny")?;
        fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
        fs::write("/proc/self/gid_map", format!("{group} {group} 1"))?;
    }
    raise_loopback()
}

#[cfg(not(target_os = "linux"))]
pub fn isolate() -> io::Result<()> {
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
