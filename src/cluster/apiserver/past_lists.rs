//! Lists at an earlier revision. The cache has only the newest versions, so etcd answers them.

use clustersim_base::{Revision, Time};
use clustersim_objects::Kind;
use clustersim_objects::validation::Flaw;
use clustersim_protocol::wire::api::{Body, Reason, Scope};
use clustersim_protocol::wire::etcd::{Answer, EtcdError, KeyRange, Operation, Range, Response};
use clustersim_protocol::wire::{ApiError, Outbox};

use super::ApiServer;
use super::server::{Asker, Token, etcd_error};
use super::watch_cache::stored;
use crate::rest::errors;

/// A list that waits for etcd.
#[derive(Clone)]
pub(super) struct PastList {
    client: Asker,
    scope: Scope,
    revision: Revision,
    /// The revision of the kind's cache when the request arrived.
    cached: Revision,
}

impl ApiServer {
    pub(super) fn list_at(
        &mut self,
        now: Time,
        client: Asker,
        kind: Kind,
        scope: Scope,
        revision: Revision,
        out: &mut Outbox,
    ) {
        let prefix = match &scope.namespace {
            Some(namespace) if kind.namespaced() => format!("{}{namespace}/", kind.prefix()),
            _ => kind.prefix(),
        };
        let keys = match &scope.name {
            Some(name) if scope.namespace.is_some() || !kind.namespaced() => {
                KeyRange::One(format!("{prefix}{name}").into())
            }
            _ => KeyRange::Prefix(prefix.into()),
        };
        let range = Range { revision, ..Range::of(keys) };
        let (number, cached) = (self.number(), self.cache(kind).revision());
        self.past_lists.insert(number, PastList { client, scope, revision, cached });
        let deadline = now + self.config.request_timeout;
        self.etcd.send(now, Operation::Range(range.into()), deadline, Token::PastList(number), out);
    }

    pub(super) fn past_list_answered(&mut self, number: u64, result: Result<Response, EtcdError>, out: &mut Outbox) {
        let Some(PastList { client, scope, revision, cached }) = self.past_lists.remove(&number) else { return };
        let error = match result {
            Ok(Response { revision: newest, result: Ok(Answer::Range(range)), .. }) => {
                let items = range.kvs.iter().filter_map(stored).filter(|it| scope.matches(&it.object)).collect();
                // etcd reads the newest state for the revision 0.
                let revision = if revision == Revision::ZERO { newest } else { revision };
                return self.send_list(client, revision, items, out);
            }
            Ok(other) => unreachable!("etcd answered a range request with {other:?}"),
            Err(EtcdError::Compacted) => {
                ApiError::new(Reason::Expired, "The resourceVersion for the provided list is too old.")
            }
            Err(EtcdError::FutureRevision) => too_large(revision, cached),
            Err(error) => etcd_error(error),
        };
        self.reply(client, client.cause, Body::Error(error), out);
    }
}

fn too_large(asked: Revision, current: Revision) -> ApiError {
    let message = "Too large resource version".to_owned();
    let error = ApiError::new(Reason::Timeout, format!("Timeout: {message}: {asked}, current: {current}"));
    errors::with_cause(error, Flaw::VersionTooLarge, "", message)
}
