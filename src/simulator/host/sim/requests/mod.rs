//! Requests to pods: their clients, the calls that they cause, and why they fail. [`super::way`]
//! decides which pod gets each one.
//!
//! `Requester` (`clients/traffic/requester.rs`) is the one client: attempts, timeouts, retries and
//! kept connections. An entry of `traffic` runs it in an actor. The host runs one for each call and
//! need of a container (`callers.rs`). Both have an `Address::Traffic`, and `find_way`
//! (`way/route.rs`) decides about each of their new connections. A *job* (`jobs.rs`) makes the
//! calls of one request, probe or check. A failure travels up as a `Setback::Call` with the cause
//! of the deepest call; for a timeout, `blame.rs` follows the open calls down.

pub(super) mod api_clients;
pub(super) mod blame;
pub(super) mod callers;
pub(super) mod clients;
pub(super) mod counted;
pub(super) mod edges;
pub(super) mod externals;
pub(super) mod forecast;
pub(super) mod imbalance;
pub(super) mod jobs;
pub(super) mod needs;
pub(super) mod serving;
pub(super) mod setbacks;
