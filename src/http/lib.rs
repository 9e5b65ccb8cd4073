//! HTTP on a loopback port: connections, TLS, the token and the limits, and a small client.
//!
//! Unlike `serve`, this crate has no unoptimised dependency, so all its generic code is fast.
//!
//! Invariant: a handler only sees requests that have a token of this server and a complete body.

pub mod channels;
mod client;
mod credentials;
mod failure;
mod guard;
mod listener;
pub mod outbound;
mod request;
mod response;
mod signer;
pub mod socket;
pub mod spdy;

pub use client::{Answer, Client, Lines};
pub use credentials::{Credentials, WebhookCertificate};
pub use failure::{Failure, texts};
pub use listener::{Handler, Limits, Listener, MAX_BODY, PAGE_PATH};
pub use request::{Bearer, Query, Request};
pub use response::{Chunks, Content, Response, json, respond, text, warn};
pub use signer::Signed;
pub use signer::{ALGORITHM, random_uid};

use std::pin::pin;
use std::task::Poll;

/// Returns the result of the future that ends first. If both are ready, `first` wins.
pub async fn race<T>(first: impl Future<Output = T>, second: impl Future<Output = T>) -> T {
    let (mut first, mut second) = (pin!(first), pin!(second));
    std::future::poll_fn(|context| match first.as_mut().poll(context) {
        Poll::Pending => second.as_mut().poll(context),
        ready => ready,
    })
    .await
}
