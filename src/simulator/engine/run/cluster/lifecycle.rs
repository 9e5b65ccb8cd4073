//! Creates the actor of a process that starts, and drops that of a process that ends.

use std::sync::Arc;

use clustersim_apiserver::ApiServer;
use clustersim_autoscalers::Autoscaler;
use clustersim_base::{Incarnation, KubernetesVersion, Time};
use clustersim_clients::event_writer::EventWriter;
use clustersim_clients::operator::Operator;
use clustersim_clients::operator::etcdctl::Etcdctl;
use clustersim_clients::proxy::ServiceWatcher;
use clustersim_clients::traffic;
use clustersim_controllers::Manager;
use clustersim_etcd::EtcdMember;
use clustersim_kubelet::Kubelet;
use clustersim_objects::Kind;
use clustersim_protocol::wire::{Address, Member};
use clustersim_scheduler::Scheduler;

use super::{Cluster, slot};
use crate::engine::plan::metrics::metric_sources;
use crate::engine::plan::{Heartbeats, Initial};

impl Cluster {
    /// Gives this release to each component that starts from now on.
    pub fn install(&mut self, release: KubernetesVersion) {
        let mut timings = self.plan.timings.clone();
        timings.set_release(release);
        self.kubelet_config = Arc::new(timings.kubelet.clone());
        self.observer.statuses.release = release;
        self.upgraded = Some(Arc::new(timings));
    }

    pub(super) fn create_actor(&mut self, address: Address, incarnation: Incarnation) {
        let stream = |purpose: &str| self.seed.stream(&format!("{address} {purpose} incarnation {incarnation}"));
        let timings = self.upgraded.as_deref().unwrap_or(&self.plan.timings);
        let server = Address::ApiBalancer;
        match address {
            Address::Etcd(member) => {
                self.checks.started(address);
                let mut actor =
                    EtcdMember::new(timings.etcd.clone(), member, self.plan.first_members(), stream("raft"));
                if let Some(databases) = &mut self.databases {
                    actor = actor.with_database(databases[usize::from(member.0) - 1].take());
                }
                *slot(&mut self.etcd, member.0) = Some(Box::new(actor));
            }
            Address::Api(number) => {
                let mut actor =
                    ApiServer::new(timings.apiserver.clone(), number, self.plan.first_members(), stream("server"));
                actor.allow_calls(self.registered.clone());
                actor.avoid_uids(self.imported_uids.clone());
                *slot(&mut self.servers, number.0) = Some(Box::new(actor));
            }
            Address::Manager(replica) => {
                let mut config = timings.controllers.clone();
                if config.kinds.contains(&Kind::HorizontalPodAutoscaler) {
                    config.metrics = Arc::new(metric_sources(&self.plan, self.given_usage.clone()));
                }
                let mut actor = Manager::new(config, replica, server, stream("manager"));
                if self.is_long {
                    actor.let_loops_rest();
                }
                if self.reports_recounts {
                    actor.report_recounts();
                }
                *slot(&mut self.managers, replica.0) = Some(Box::new(actor));
            }
            Address::Scheduler(replica) => {
                let actor = Scheduler::new(
                    timings.scheduler.clone(),
                    replica,
                    server,
                    stream("session"),
                    stream("election"),
                    stream("ties"),
                );
                *slot(&mut self.schedulers, replica.0) = Some(Box::new(actor));
            }
            Address::Kubelet(node) => {
                let shape = Arc::new(self.cloud.table.node(node).shape.clone());
                let mut actor = Kubelet::new(self.kubelet_config.clone(), node, shape, server, stream("kubelet"));
                if self.plan.heartbeats == Heartbeats::Light {
                    actor.make_watches_last();
                }
                self.kubelets[node.0 as usize] = Some(actor);
            }
            Address::Autoscaler => {
                let config = &self.plan.cloud.as_ref().expect("only a plan with a cloud has this process").autoscalers;
                self.autoscaler = Some(Box::new(Autoscaler::new(
                    config,
                    timings.scheduler.version,
                    &timings.apiserver.kinds,
                    server,
                    stream("loops"),
                )));
            }
            Address::Proxy => {
                self.proxy = Some(ServiceWatcher::new(server, self.service_ips.clone(), stream("watcher")))
            }
            Address::Operator => {
                let is_empty = self.plan.initial == Initial::Empty;
                let (workload, applied): (Vec<_>, Vec<_>) = self
                    .plan
                    .workload
                    .iter()
                    .cloned()
                    .partition(|object| is_empty || self.refused_at_start.contains(&object.key()));
                let mut steps = self.plan.steps.clone();
                for step in steps.iter_mut().filter(|step| self.plan.is_on_request(step)) {
                    step.at = Time::NEVER;
                }
                let operator = Operator::new(server, workload, steps, self.plan.start, stream("operator"));
                self.operator = Some(operator.having_applied(&applied).meeting(self.plan.real_webhooks()));
            }
            Address::Traffic(client) => {
                let config = self.client_plans[client as usize].config.clone();
                let streams = traffic::Streams {
                    pace: stream("client"),
                    retries: stream("retries"),
                    connections: stream("connections"),
                };
                self.clients[client as usize] = Some(traffic::ServiceClient::new(client, config, streams));
            }
            Address::EtcdClient(client) => {
                let config = self.etcd_client_plans[client as usize].config.clone();
                let actor =
                    traffic::etcd::Client::new(client, config, incarnation, stream("network"), stream("client"));
                self.etcd_clients[client as usize] = Some(Box::new(actor));
            }
            Address::Etcdctl => {
                let (first, steps) = (self.plan.steps.len() as u32, self.plan.etcd_steps.clone());
                let all = (1..=self.plan.etcd.len() as u16).map(Member).collect();
                self.etcdctl = Some(Box::new(Etcdctl::new(all, first, steps, stream("etcdctl"))));
            }
            Address::Outside => self.event_writer = Some(Box::new(EventWriter::new(stream("event writer")))),
            Address::ApiBalancer | Address::Service(_) | Address::Pod(_) | Address::ApiClient(_) => {
                unreachable!("{address} is not an actor")
            }
        }
    }

    pub(super) fn drop_actor(&mut self, address: Address) {
        match address {
            Address::Etcd(member) => {
                let database = slot(&mut self.etcd, member.0).take().and_then(|actor| actor.into_database());
                if let Some(databases) = &mut self.databases {
                    databases[usize::from(member.0) - 1] = database.filter(|_| !self.provisioned.remove(&member));
                }
            }
            Address::Api(server) => {
                let Some(mut ended) = slot(&mut self.servers, server.0).take() else { return };
                self.last_figures.extend(ended.take_sample(self.next_sample).map(|figures| (server.0, figures)));
                for (class, tally) in ended.tallies() {
                    self.tallies.entry(class.clone()).or_default().join(tally);
                }
            }
            Address::Manager(replica) => *slot(&mut self.managers, replica.0) = None,
            Address::Scheduler(replica) => *slot(&mut self.schedulers, replica.0) = None,
            Address::Kubelet(node) => self.kubelets[node.0 as usize] = None,
            Address::Autoscaler => self.autoscaler = None,
            Address::Proxy => self.proxy = None,
            Address::Operator => self.operator = None,
            Address::Traffic(client) => self.clients[client as usize] = None,
            Address::EtcdClient(client) => self.etcd_clients[client as usize] = None,
            Address::Etcdctl => self.etcdctl = None,
            Address::Outside | Address::ApiBalancer | Address::Service(_) | Address::Pod(_) | Address::ApiClient(_) => {
            }
        }
    }
}
