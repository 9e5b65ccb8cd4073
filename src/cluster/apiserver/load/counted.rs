//! Carries out the requests of pods, whose objects are only counted. They need etcd as real ones
//! do. Their watches get no messages: the events are a steady load.

use clustersim_base::{Map, Name, SortedMap, Time};
use clustersim_protocol::wire::api::{Body, Reason};
use clustersim_protocol::wire::etcd::{EtcdError, LeaseId, Op, Operation, Range, Response, Txn, Value};
use clustersim_protocol::wire::load::{ApiVerb, Counted, CountedAction, ListSource, RequestClass};
use clustersim_protocol::wire::{ApiError, Conn, Outbox};

use super::Load;
use super::costs::{Costs, Volume};
use crate::ApiServer;
use crate::server::{Asker, Token, etcd_error};

/// The open watches of pods.
#[derive(Clone, Default)]
pub(super) struct Watches {
    /// For each class: how often each event is sent. A watch of one node gets only a share.
    pub deliveries: SortedMap<RequestClass, f64>,
    by_conn: Map<Conn, Vec<(RequestClass, f64)>>,
    pub count: u64,
    /// The changes since the last review, by resource.
    pub changes: Map<Name, Volume>,
}

impl Watches {
    /// How often an event of this resource is sent.
    pub fn of(&self, resource: &Name) -> f64 {
        self.deliveries.iter().filter(|(class, _)| class.resource == *resource).map(|(_, share)| share).sum()
    }

    fn add(&mut self, conn: Conn, class: RequestClass, share: f64) {
        *self.deliveries.entry(class.clone()).or_default() += share;
        self.by_conn.entry(conn).or_default().push((class, share));
        self.count += 1;
    }

    pub fn remove(&mut self, conn: Conn) {
        for (class, share) in self.by_conn.remove(&conn).unwrap_or_default() {
            self.deliveries.entry(class).and_modify(|all| *all = (*all - share).max(0.0));
            self.count -= 1;
        }
    }

    pub fn note_changes(&mut self, resource: &Name, changes: Volume) {
        let known = self.changes.entry(resource.clone()).or_default();
        *known = *known + changes;
    }
}

impl ApiServer {
    pub(super) fn run_counted(&mut self, load: &mut Load, now: Time, number: u64, counted: &Counted, out: &mut Outbox) {
        let open = &load.open[&number];
        let (client, class) = (open.client, open.class.clone());
        let key = format!("/counted/{}", counted.resource.name);
        let operation = match counted.action {
            CountedAction::List { source: ListSource::Stream, .. } => {
                return self.reply(client, client.cause, Body::Done, out);
            }
            CountedAction::Watch { broke_at, .. } if broke_at.is_some_and(|at| at < load.started_at) => {
                let error = ApiError::new(Reason::Expired, "too old resource version");
                return self.reply(client, client.cause, Body::Error(error), out);
            }
            CountedAction::Watch { has_events, .. } => {
                let share = if has_events { self.share(load, &counted.resource, &counted.selection) } else { 0.0 };
                return load.watches.add(client.conn, RequestClass { verb: ApiVerb::Watch, ..class }, share);
            }
            CountedAction::Get | CountedAction::List { .. } => {
                Operation::Range(Range { count_only: true, ..Range::one(key.into()) }.into())
            }
            CountedAction::Write { size } => {
                let size = size.unwrap_or_else(|| self.volume(load, &counted.resource).size() as u64);
                // The other servers get as many writes, whose events this one does not see.
                let changes = Volume::of(f64::from(load.capacity.servers), size as f64);
                load.history.add(now, Costs::of(&counted.resource).cached_bytes(changes));
                load.watches.note_changes(&counted.resource.name, changes);
                if u64::from(load.filler.size()) != size {
                    load.filler = Value::bytes(&vec![0; size as usize]);
                }
                Operation::Txn(Txn::unconditional(Op::put(key.into(), load.filler.clone(), LeaseId::default())).into())
            }
        };
        load.at_etcd.insert(number, client);
        self.etcd.send(now, operation, now + self.config.request_timeout, Token::Counted(number), out);
    }

    pub(crate) fn counted_answered(&mut self, number: u64, result: Result<Response, EtcdError>, out: &mut Outbox) {
        let client: Option<Asker> = self.load.as_mut().and_then(|load| load.at_etcd.remove(&number));
        let Some(client) = client else { return };
        self.reply(
            client,
            client.cause,
            result.map_or_else(|error| Body::Error(etcd_error(error)), |_| Body::Done),
            out,
        );
    }
}
