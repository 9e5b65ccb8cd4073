//! The connections that a client keeps open between requests.

use clustersim_base::{SortedSet, Stream};
use clustersim_protocol::wire::Conn;

/// The connections of one client. Each carries one request at a time, as in HTTP/1.1.
#[derive(Clone)]
pub struct ConnectionPool {
    /// How many are kept open.
    most: u32,
    /// The connections that are kept, busy ones included.
    kept: SortedSet<Conn>,
    idle: Vec<Conn>,
    stream: Stream,
}

impl ConnectionPool {
    pub fn new(most: u32, stream: Stream) -> ConnectionPool {
        ConnectionPool { most, kept: SortedSet::new(), idle: Vec::new(), stream }
    }

    /// Takes an idle connection, each with the same probability. `None` if the client has to open
    /// another one.
    pub fn take(&mut self) -> Option<Conn> {
        if self.idle.is_empty() || (self.kept.len() as u64) < u64::from(self.most) {
            return None;
        }
        Some(self.idle.swap_remove(self.stream.index(self.idle.len())))
    }

    /// A new connection. It is kept if there are not enough yet.
    pub fn opened(&mut self, conn: Conn) {
        if (self.kept.len() as u64) < u64::from(self.most) {
            self.kept.insert(conn);
        }
    }

    /// The request on this connection was answered. Returns false if the connection is not kept.
    pub fn answered(&mut self, conn: Conn) -> bool {
        let is_kept = self.kept.contains(&conn);
        if is_kept {
            self.idle.push(conn);
        }
        is_kept
    }

    /// The connection is closed.
    pub fn closed(&mut self, conn: Conn) {
        if self.kept.remove(&conn) {
            self.idle.retain(|idle| *idle != conn);
        }
    }
}
