//! Lowers `cluster.starvation` and `cluster.podNetwork`.

use clustersim_base::{Duration, Name, SortedSet};
use clustersim_objects::{Edition, Key, Kind};
use clustersim_simulator::engine::plan::{self, Containers, Plan, SystemPart};

use crate::file;
use crate::lower::faults::slow_machine::milli;
use crate::lower::{Lowering, at, short};

impl Lowering<'_> {
    /// Completes a plan that has its nodes and manifests.
    pub(in crate::lower) fn node_needs(&mut self, cluster: &file::Cluster, plan: &mut Plan) {
        // The journals of the first edition were recorded without both.
        if plan.served.as_ref().is_none_or(|served| served.edition >= Edition::Second) {
            plan.starvation = self.starvation(&cluster.starvation);
            plan.pod_network = self.pod_network(&cluster.pod_network, plan);
        }
    }

    fn starvation(&mut self, written: &file::Starvation) -> Option<plan::Starvation> {
        let (default, path) = (plan::Starvation::default(), |field| at("cluster.starvation", field));
        let cpu_milli = written.cpu.map(|cpu| cpu.0.milli_value());
        if cpu_milli.is_some_and(|cpu| cpu <= 0) {
            self.error(&path("cpu"), "the system would need no CPU".to_owned(), |error| error.expecting("more than 0"));
        }
        let starvation = plan::Starvation {
            memory: written.memory.map(|bytes| bytes.0),
            cpu_milli: cpu_milli.map(i64::unsigned_abs),
            lasts: written.lasts.as_ref().map_or(default.lasts, |lasts| self.distribution(lasts, &path("lasts"))),
            speed_milli: written.speed.map_or(default.speed_milli, |it| milli(Some(it), &path("speed"), self)),
        };
        (starvation.lasts.mean() > Duration::ZERO).then_some(starvation)
    }

    fn pod_network(&mut self, written: &file::PodNetwork, plan: &Plan) -> plan::PodNetwork {
        let path = |field| at("cluster.podNetwork", field);
        if let Some(count) = written.addresses_per_node.filter(|count| !(1..=254).contains(count)) {
            self.error(&path("addressesPerNode"), format!("{count} addresses"), |error| error.expecting("1 to 254"));
        }
        let mut zones: SortedSet<&str> = plan.machines.iter().map(|machine| machine.zone.as_str()).collect();
        let of_groups: Vec<String> = self.topology.entries.values().flat_map(|it| it.zones.clone()).collect();
        zones.extend(of_groups.iter().map(String::as_str));
        for zone in written.addresses_per_zone.keys().filter(|zone| !zones.contains(zone.as_str())) {
            let (message, known) = (format!("there is no zone \"{}\"", short(zone)), zones.iter().copied());
            self.error(&at(&path("addressesPerZone"), zone), message, |error| {
                error.expecting(known.collect::<Vec<_>>().join(", "))
            });
        }
        let agents: SortedSet<Key> = match &written.agent {
            Some(name) => self.workload_key(name, &None, &path("agent"), &[Kind::DaemonSet]).into_iter().collect(),
            None => {
                let sets = plan.manifests().filter(|it| it.kind() == Kind::DaemonSet);
                sets.filter(|it| SystemPart::of_workload(it) == Some(SystemPart::Network)).map(|it| it.key()).collect()
            }
        };
        let pods =
            |key: &Key| Containers { namespace: key.namespace().into(), workload: key.name().into(), count: None };
        plan::PodNetwork {
            addresses_per_node: written.addresses_per_node,
            addresses_per_zone: written
                .addresses_per_zone
                .iter()
                .map(|(zone, count)| (Name::new(zone), *count))
                .collect(),
            agents: agents.iter().map(pods).collect(),
            is_agent_required: written.agent.is_some(),
        }
    }
}
