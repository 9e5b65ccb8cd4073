//! Describes a request for its FlowSchema, and finds what it will cost with the stored objects.

use std::sync::Arc;

use clustersim_base::{Name, Revision};
use clustersim_objects::Kind;
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::api::{Scope, Verb};
use clustersim_protocol::wire::load::{
    ApiResource, ApiVerb, Counted, CountedAction, Encoding, ListSource, Selection, Sender,
};

use super::Load;
use super::costs::{Cost, Costs, Listed, Volume};
use crate::requester::user_of_component;
use crate::server::Asker;
use crate::{ApiServer, key_of};

/// The mean size of the objects of a kind is that of this many.
const SAMPLE: usize = 8;

pub(super) struct Estimate {
    pub verb: ApiVerb,
    pub resource: ApiResource,
    pub subresource: &'static str,
    pub namespace: Name,
    /// Whether the objective for lists applies. A watch with initial events is a list, too.
    pub is_list: bool,
    pub cost: Cost,
}

impl ApiServer {
    /// The sender of a request that does not name one.
    pub(super) fn sender_of(&self, client: Asker, verb: &Verb) -> Arc<Sender> {
        if let Verb::Submit(submission) = verb {
            return Arc::new(Sender { client: submission.user.username.clone(), user: submission.user.clone() });
        }
        let peer = self.peers.get(&client.conn).copied();
        let user = match client.account {
            Some(account) => account.user(),
            None => user_of_component(peer, || peer.map(|kubelet| kubelet.to_string()).unwrap_or_default()),
        };
        let client = match peer {
            Some(Address::Kubelet(_)) => "the kubelets",
            Some(Address::Manager(_)) => "the controller manager",
            Some(Address::Scheduler(_)) => "the scheduler",
            Some(Address::Autoscaler) => "the node autoscaler",
            Some(Address::Proxy) => "kube-proxy",
            _ => user.username.as_str(),
        };
        Arc::new(Sender { client: Name::new(client), user })
    }

    /// The objects of a kind that the cache has.
    pub(super) fn built(&self, kind: Kind) -> Volume {
        let Some(state) = self.kinds.get(kind) else { return Volume::default() };
        let sizes = state.cache.unordered().take(SAMPLE).map(|stored| Volume::of(1.0, stored.object.size() as f64));
        Volume::of(state.cache.count() as f64, sizes.fold(Volume::default(), |sum, one| sum + one).size())
    }

    /// The built and the counted objects of a resource.
    pub(super) fn volume(&self, load: &Load, resource: &ApiResource) -> Volume {
        resource.kind.map(|kind| self.built(kind)).unwrap_or_default() + load.counted(resource)
    }

    /// The share of the counted objects of a resource that a selection has.
    pub(super) fn share(&self, load: &Load, resource: &ApiResource, selection: &Selection) -> f64 {
        match selection {
            Selection::Cluster => 1.0,
            Selection::Namespace(_) => 1.0 / load.stock(resource).map_or(1, |stock| stock.namespaces) as f64,
            Selection::Node(_) => 1.0 / self.cache(Kind::Node).count().max(1) as f64,
        }
    }

    fn listed(&self, load: &Load, resource: &ApiResource, selection: &Selection, source: ListSource) -> Listed {
        let (built, counted) = (resource.kind.map(|kind| self.built(kind)).unwrap_or_default(), load.counted(resource));
        let share = self.share(load, resource, selection);
        let is_indexed = resource.kind == Some(Kind::Pod) && source != ListSource::Etcd;
        let found = |scope: Scope| {
            let kind = resource.kind.filter(|kind| self.serves(*kind));
            kind.map_or(0, |kind| self.cache(kind).list(kind, &scope).len()) as f64
        };
        let selected = match selection {
            Selection::Cluster => built.objects,
            Selection::Namespace(namespace) => found(Scope::namespace(namespace)),
            Selection::Node(node) if resource.kind == Some(Kind::Pod) => found(Scope::on_node(node)),
            Selection::Node(_) => built.objects * share,
        };
        let sent = Volume::of(selected, built.size()) + Volume::of(counted.objects * share, counted.size());
        let all = built + counted;
        let scans_all = matches!(selection, Selection::Node(_)) && !is_indexed;
        Listed { all, scanned: if scans_all { all } else { sent }, sent }
    }

    pub(super) fn estimate(&self, load: &Load, verb: &Verb) -> Estimate {
        match verb {
            Verb::Counted(counted) => self.of_counted(load, counted),
            Verb::List { kind, scope, .. } => self.of_list(load, *kind, scope, ListSource::Cache),
            Verb::ListAt { kind, scope, .. } => self.of_list(load, *kind, scope, ListSource::Etcd),
            Verb::Watch { kind, scope, from: Revision::ZERO, .. } => {
                self.of_list(load, *kind, scope, ListSource::Stream)
            }
            Verb::Watch { kind, scope, .. } => {
                let namespace = scope.namespace.clone().unwrap_or_default();
                plain(ApiVerb::Watch, ApiResource::of(*kind), namespace, Cost::of_watch())
            }
            Verb::Get { key, .. } => {
                let resource = ApiResource::of(key.kind());
                let cost = Costs::of(&resource).get(self.built(key.kind()).size());
                plain(ApiVerb::Get, resource, Name::new(key.namespace()), cost)
            }
            Verb::CancelWatch { .. } => unreachable!("the end of a watch is no request"),
            Verb::Create { .. }
            | Verb::Update { .. }
            | Verb::Patch { .. }
            | Verb::Delete { .. }
            | Verb::Bind { .. }
            | Verb::Evict { .. }
            | Verb::Submit(_) => self.of_write(load, verb),
        }
    }

    fn of_write(&self, load: &Load, write: &Verb) -> Estimate {
        let (verb, subresource) = write.as_write().expect("it is a write");
        let subresource = subresource.unwrap_or_default();
        let key = key_of(write).expect("every write has an object");
        let resource = ApiResource::of(key.kind());
        let cost = Costs::of(&resource).write(verb, self.built(key.kind()).size(), self.watchers_of(load, &resource));
        Estimate { subresource, ..plain(verb, resource, Name::new(key.namespace()), cost) }
    }

    /// The watchers that a write concerns.
    fn watchers_of(&self, load: &Load, resource: &ApiResource) -> f64 {
        resource.kind.map_or(0, |kind| self.watchers.count_unindexed(kind)) as f64 + load.watches.of(&resource.name)
    }

    fn of_list(&self, load: &Load, kind: Kind, scope: &Scope, source: ListSource) -> Estimate {
        let resource = ApiResource::of(kind);
        let selection = match (&scope.node, &scope.namespace) {
            (Some(node), _) => Selection::Node(node.clone()),
            (None, Some(namespace)) => Selection::Namespace(namespace.clone()),
            (None, None) => Selection::Cluster,
        };
        let action = CountedAction::List { source, encoding: Encoding::Protobuf };
        let one = scope.name.as_ref().map(|_| Costs::of(&resource).get(self.built(kind).size()));
        let estimate = self.of_counted(load, &Counted { resource, selection, action });
        Estimate { cost: one.unwrap_or(estimate.cost), ..estimate }
    }

    fn of_counted(&self, load: &Load, Counted { resource, selection, action }: &Counted) -> Estimate {
        let costs = Costs::of(resource);
        let usual_size = || self.volume(load, resource).size();
        let (verb, cost) = match *action {
            CountedAction::Get => (ApiVerb::Get, costs.get(usual_size())),
            CountedAction::Write { size } => {
                let size = size.map_or_else(usual_size, |size| size as f64);
                (ApiVerb::Patch, costs.write(ApiVerb::Patch, size, self.watchers_of(load, resource)))
            }
            CountedAction::List { source, encoding } => {
                let verb = if source == ListSource::Stream { ApiVerb::Watch } else { ApiVerb::List };
                (verb, costs.list(&self.listed(load, resource, selection, source), source, encoding))
            }
            CountedAction::Watch { .. } => (ApiVerb::Watch, Cost::of_watch()),
        };
        let namespace =
            if let Selection::Namespace(namespace) = selection { namespace.clone() } else { Name::default() };
        let is_list = matches!(action, CountedAction::List { .. });
        Estimate { is_list, ..plain(verb, resource.clone(), namespace, cost) }
    }
}

fn plain(verb: ApiVerb, resource: ApiResource, namespace: Name, cost: Cost) -> Estimate {
    Estimate { verb, resource, subresource: "", namespace, is_list: false, cost }
}
