//! Forwards a port of a pod's address to a port of 127.0.0.1.
//!
//! Rootless Docker publishes all ports on one inner address, so two pods can't have the same port.
//! It therefore chooses the ports, and a relay gives them their usual numbers.

use std::io;
use std::net::{Shutdown, SocketAddrV4, TcpListener, TcpStream};
use std::os::fd::AsRawFd;

use nix::sys::socket;

use crate::threads;

/// It stops listening when it is dropped.
pub(super) struct Relay(TcpListener);

impl Relay {
    pub fn new(from: SocketAddrV4, to: SocketAddrV4) -> io::Result<Relay> {
        let listener = TcpListener::bind(from)?;
        let accepting = listener.try_clone()?;
        threads::spawn(move || {
            while let Ok((client, _)) = accepting.accept() {
                // After an error, the client sees a closed connection, as with Docker's own proxy.
                threads::spawn(move || drop(forward(client, to)));
            }
        });
        Ok(Relay(listener))
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        // This ends the `accept` of the other thread.
        let _ = socket::shutdown(self.0.as_raw_fd(), socket::Shutdown::Both);
    }
}

fn forward(client: TcpStream, to: SocketAddrV4) -> io::Result<()> {
    let server = TcpStream::connect(to)?;
    threads::for_all(&[(&client, &server), (&server, &client)], |&(mut from, mut to)| {
        let _ = io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Write);
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn a_relay_forwards_both_ways_until_it_is_dropped() {
        let local = |port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        let server = TcpListener::bind(local(0)).unwrap();
        let relay = Relay::new(local(0), local(server.local_addr().unwrap().port())).unwrap();
        let address = relay.0.local_addr().unwrap();
        let mut client = TcpStream::connect(address).unwrap();
        client.write_all(b"ping").and_then(|()| client.shutdown(Shutdown::Write)).unwrap();
        let (mut accepted, _) = server.accept().unwrap();
        assert_eq!(io::read_to_string(&accepted).unwrap(), "ping");
        accepted.write_all(b"pong").unwrap();
        drop(accepted);
        assert_eq!(io::read_to_string(client).unwrap(), "pong");
        drop(relay);
        assert!(TcpStream::connect(address).is_err());
    }
}
