//! Lowers the limits of the control plane, `cluster.stored`, and the `api` of behaviours.

use std::sync::Arc;

use clustersim_apiserver::{Capacity, FLOW_SCHEMA, IDLE_MEMORY, PRIORITY_LEVEL, Stock, service_account_of};
use clustersim_base::{Duration, Name};
use clustersim_clients::pod_client::{ApiUse, Habit, Reach, Rhythm};
use clustersim_manifest::Concern;
use clustersim_objects::{Kind, validation};
use clustersim_protocol::client::LeaderTimings;
use clustersim_protocol::wire::load::{ApiResource, CountedAction, Encoding, ListSource, megabytes};
use clustersim_simulator::engine::plan::Plan;

use crate::file::{self, ApiScope, ApiUser, ListEncoding, ListFrom};
use crate::lower::{Lowering, at};
use crate::units::Bytes;

/// The largest body of a request.
const LARGEST: u64 = 3 << 20;
const MEMORY_PER_CORE: u64 = 4 << 30;
const SEATS: u64 = 600;

/// What the lowering has found out about the load on the API.
#[derive(Default)]
pub struct ApiLoad {
    stored: Vec<Stock>,
    has_requests: bool,
}

impl Lowering<'_> {
    pub(super) fn stored_objects(&mut self, written: &[file::StoredObjects]) {
        for (index, objects) in written.iter().enumerate() {
            let path = format!("cluster.stored[{index}]");
            let (name, group) = objects.resource.split_once('.').unwrap_or((&objects.resource, ""));
            let counted = || ApiResource { name: Name::new(name), group: Name::new(group), kind: None };
            let resource = self.known_resource(&objects.resource).unwrap_or_else(counted);
            if validation::dns_subdomain(&objects.resource).is_some() {
                let message = format!("{:?} is no name of a resource", objects.resource);
                self.error(&at(&path, "resource"), message, |error| error.expecting("a plural such as \"secrets\""));
            } else if self.api_load.stored.iter().any(|other| other.resource.name == resource.name) {
                self.error(&at(&path, "resource"), "another entry has this resource".to_owned(), |error| error);
            }
            let size = self.object_size(objects.size, &at(&path, "size"));
            let (namespaces, rewrites_milli) =
                (objects.namespaces.unwrap_or(1), objects.rewritten.map_or(0, |it| it.0));
            self.api_load.stored.push(Stock { resource, count: objects.count, size, namespaces, rewrites_milli });
        }
    }

    fn object_size(&mut self, size: Bytes, path: &str) -> u64 {
        if size.0 > LARGEST {
            self.error(path, "no object of the API is this large".to_owned(), |error| error.expecting("at most 3Mi"));
        }
        size.0.min(LARGEST)
    }

    fn resources(&self) -> impl Iterator<Item = ApiResource> {
        let kinds = Kind::built_in().chain(self.objects.keys().map(|key| key.kind()).filter(|kind| kind.is_custom()));
        self.api_load.stored.iter().map(|stock| stock.resource.clone()).chain(kinds.map(ApiResource::of))
    }

    fn known_resource(&self, written: &str) -> Option<ApiResource> {
        let (name, group) = written.split_once('.').unzip();
        let is_it =
            |it: &ApiResource| *it.name == *name.unwrap_or(written) && group.is_none_or(|own| *it.group == *own);
        self.resources().find(is_it)
    }

    /// Gives the API servers their limits, if the scenario says anything about these or their load.
    pub(in crate::lower) fn api_limits(&mut self, written: &file::ControlPlane, plan: &mut Plan) {
        let ApiLoad { stored, has_requests } = std::mem::take(&mut self.api_load);
        let is_sized = written.cores.or(written.seats).is_some() || written.memory.is_some();
        let is_slowed = plan.faults.iter().any(|fault| plan.is_slowed_by(fault));
        let Some(first) = plan.api_servers.first() else {
            if !stored.is_empty() {
                self.error("cluster.stored", "the cluster has no API server".to_owned(), |error| error);
            }
            return;
        };
        if !(is_sized || is_slowed || has_requests || !stored.is_empty()) {
            return;
        }
        if written.memory.is_some_and(|memory| memory.0 <= IDLE_MEMORY) {
            let message = format!("an idle API server needs {}", megabytes(IDLE_MEMORY));
            self.error("cluster.controlPlane.memory", message, |error| error.expecting("a value such as \"16Gi\""));
        }
        let now_in_effect = [FLOW_SCHEMA, PRIORITY_LEVEL].map(|kind| Concern::StoredKind(kind.qualified_name()));
        self.warnings.retain(|warning| !now_in_effect.contains(&warning.concern));
        let etcd = &mut plan.timings.etcd;
        // A compaction removes the versions from before the previous one.
        let history = plan.timings.apiserver.compaction_interval.min(plan.duration) * 2;
        etcd.has_costs = true;
        (etcd.counted.since, etcd.counted.history) = (plan.start, history);
        for stock in &stored {
            etcd.counted.bytes = etcd.counted.bytes.saturating_add(stock.bytes());
            etcd.counted.history_bytes += stock.rewritten_in(history).min(1 << 50);
        }
        if etcd.counted.bytes >= etcd.quota_backend_bytes {
            let [bytes, quota] = [etcd.counted.bytes, etcd.quota_backend_bytes].map(megabytes);
            let message = format!(
                "these objects take {bytes}, so etcd is full from the start: its quota is {quota} (cluster.timings.etcd.quotaBackendBytes)"
            );
            self.warn(Concern::Other, "cluster.stored", message);
        }
        let cores = plan.machines[first.0 as usize].cores;
        plan.timings.apiserver.capacity = Some(Arc::new(Capacity {
            cores,
            memory: written.memory.map_or(u64::from(cores) * MEMORY_PER_CORE, |memory| memory.0),
            seats: written.seats.unwrap_or(SEATS) as u32,
            servers: plan.api_servers.len() as u32,
            stored,
        }));
    }

    /// The ServiceAccount of the workload with this name.
    pub(in crate::lower) fn account_of(&self, workload: &str) -> Name {
        let keys = self.keys_of_behaviour(workload);
        let mut specs = keys.iter().filter_map(|key| self.objects.get(key)?.pod_spec());
        Name::new(specs.find_map(|spec| service_account_of("", spec)).as_ref().map_or("default", |key| key.name()))
    }

    /// `default` has the values of the fields that are not given.
    pub(in crate::lower) fn api_use(
        &mut self,
        written: &file::ContainerBehaviour,
        default: Option<&Arc<ApiUse>>,
        account: &Name,
        path: &str,
    ) -> Option<Arc<ApiUse>> {
        let file::ContainerBehaviour { api, api_user, leader_election, lease, .. } = written;
        if api.is_none() && api_user.is_none() && leader_election.is_none() && lease.is_none() {
            return default.cloned();
        }
        let blank = || ApiUse { habits: Vec::new(), lease: None, account: Some(account.clone()) };
        let mut own = default.map_or_else(blank, |default| ApiUse::clone(default));
        if let Some(requests) = api {
            self.api_load.has_requests |= !requests.is_empty();
            let lower = |(index, request)| self.habit(request, &format!("{path}.api[{index}]"));
            own.habits = requests.iter().enumerate().filter_map(lower).collect();
        }
        if let Some(user) = api_user {
            own.account = (*user == ApiUser::ServiceAccount).then(|| account.clone());
        }
        if let Some(elects) = leader_election {
            own.lease = elects.then(|| own.lease.unwrap_or_default());
        }
        match (lease, own.lease) {
            (Some(lease), Some(usual)) => own.lease = Some(self.lease(lease, usual, &at(path, "lease"))),
            (Some(_), None) => {
                let message = "the container holds no Lease".to_owned();
                self.error(&at(path, "lease"), message, |error| error.expecting("\"leaderElection\": true"));
            }
            (None, _) => {}
        }
        Some(Arc::new(own))
    }

    fn lease(&mut self, written: &file::Lease, usual: LeaderTimings, path: &str) -> LeaderTimings {
        let retry_period = written.retry_period.map_or(usual.retry_period, |span| span.0);
        let timings = LeaderTimings {
            lease_duration: written.lease_duration.map_or(usual.lease_duration, |span| span.0),
            renew_deadline: written.renew_deadline.map_or(usual.renew_deadline, |span| span.0),
            retry_period: self.more_than_zero(retry_period, &at(path, "retryPeriod")),
        };
        self.leader_timings(&timings, path);
        timings
    }

    fn habit(&mut self, written: &file::ApiRequest, path: &str) -> Option<Habit> {
        let verbs =
            [("list", &written.list), ("watch", &written.watch), ("get", &written.get), ("write", &written.write)];
        self.exactly_one(&verbs.map(|(verb, resource)| (verb, resource.is_some())), "what is requested", path);
        let (verb, name) = verbs.into_iter().find_map(|(verb, resource)| Some((verb, resource.as_ref()?)))?;
        let Some(resource) = self.known_resource(name) else {
            let known = Vec::from_iter(self.resources().map(|resource| resource.name.to_string()));
            self.unknown("resource", name, &at(path, verb), &known);
            return None;
        };
        let (is_watch, is_from_etcd) = (written.watch.is_some(), written.from == Some(ListFrom::Etcd));
        let is_list = is_watch || written.list.is_some();
        for (field, is_wrong, why) in [
            ("every", written.every.is_some() && written.at.is_some(), "the request has \"at\", too"),
            ("every", written.every.is_some() && is_watch, "a watch begins once, and stays open"),
            ("from", written.from.is_some() && !is_list, "only a list or a watch has this field"),
            ("streamed", written.streamed.is_some() && !is_list, "only a list or a watch has this field"),
            ("encoding", written.encoding.is_some() && !is_list, "only a list or a watch has this field"),
            ("streamed", written.streamed == Some(true) && is_from_etcd, "a streamed list comes from the cache"),
            ("size", written.size.is_some() && written.write.is_none(), "only a write has this field"),
        ] {
            if is_wrong {
                self.error(&at(path, field), why.to_owned(), |error| error);
            }
        }
        let source = match (is_from_etcd, written.streamed.unwrap_or(is_watch)) {
            (true, _) => ListSource::Etcd,
            (false, true) => ListSource::Stream,
            (false, false) => ListSource::Cache,
        };
        let encoding =
            if written.encoding == Some(ListEncoding::Protobuf) { Encoding::Protobuf } else { Encoding::Json };
        let action = if is_list {
            CountedAction::List { source, encoding }
        } else if written.get.is_some() {
            CountedAction::Get
        } else {
            CountedAction::Write { size: written.size.map(|size| self.object_size(size, &at(path, "size"))) }
        };
        let reach = match written.scope {
            Some(ApiScope::Cluster) => Reach::Cluster,
            Some(ApiScope::Namespace) => Reach::Namespace,
            Some(ApiScope::Node) => Reach::Node,
            None if is_list || resource.kind.is_some_and(|kind| !kind.namespaced()) => Reach::Cluster,
            None => Reach::Namespace,
        };
        let rhythm = match written.every {
            Some(period) => Rhythm::Every(period.0),
            None if is_list => Rhythm::Informer { has_events: is_watch },
            None => Rhythm::Once,
        };
        let timeout = written.timeout.map_or(Duration::ZERO, |span| self.more_than_zero(span.0, &at(path, "timeout")));
        Some(Habit { resource, reach, action, rhythm, concurrency: written.concurrency.unwrap_or(1) as u32, timeout })
    }
}
