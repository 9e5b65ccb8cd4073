//! Removes the default route of a pod. An engine gives each container one, and Podman also
//! translates its address whatever the network's options say. So the sandbox removes the route
//! itself, before any other container of the pod starts. See rtnetlink(7).

use std::io;
use std::os::fd::AsRawFd;

use nix::libc::{AF_INET, ESRCH, NLM_F_ACK, NLM_F_REQUEST, RT_SCOPE_NOWHERE, RT_TABLE_MAIN, RTM_DELROUTE};
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, socket};

/// The sizes of `nlmsghdr` and `rtmsg`.
const HEADER: usize = 16;
const ROUTE: usize = 12;

/// Removes all default routes of this network namespace. It needs CAP_NET_ADMIN.
pub fn remove_default() -> io::Result<()> {
    let kernel = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkRoute)?;
    let mut request = [0; HEADER + ROUTE];
    request[..4].copy_from_slice(&((HEADER + ROUTE) as u32).to_ne_bytes());
    request[4..6].copy_from_slice(&RTM_DELROUTE.to_ne_bytes());
    request[6..8].copy_from_slice(&((NLM_F_REQUEST | NLM_F_ACK) as u16).to_ne_bytes());
    // A destination of the length 0 is the default route.
    request[HEADER..HEADER + 7].copy_from_slice(&[AF_INET as u8, 0, 0, 0, RT_TABLE_MAIN, 0, RT_SCOPE_NOWHERE]);
    loop {
        send(kernel.as_raw_fd(), &request, MsgFlags::empty())?;
        let mut response = [0; HEADER + 4];
        recv(kernel.as_raw_fd(), &mut response, MsgFlags::empty())?;
        let [.., first, second, third, fourth] = response;
        match -i32::from_ne_bytes([first, second, third, fourth]) {
            0 => {}
            ESRCH => return Ok(()),
            error => return Err(io::Error::from_raw_os_error(error)),
        }
    }
}
