//! The calls between workloads in a run, and which workloads answer for a Service.

use clustersim_base::{Map, SortedMap, SortedSet};
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::calls::{Callee, Hop};

use crate::chains::Edge;
use crate::model::Model;

pub struct CallGraph<'m, 'r> {
    pub model: &'m Model<'r>,
    edges: &'m [Edge<'r>],
    /// The numbers of the model's workloads by their namespaces and names.
    workloads: SortedMap<(&'r str, &'r str), usize>,
    objects: Map<Key, &'r Object>,
}

impl<'m, 'r> CallGraph<'m, 'r> {
    pub fn new(model: &'m Model<'r>, edges: &'m [Edge<'r>]) -> Self {
        let workloads =
            model.workloads.iter().enumerate().map(|(number, it)| ((it.key.namespace(), it.key.name()), number));
        let objects = model.record.objects.iter().map(|object| (object.0.key(), &*object.0)).collect();
        CallGraph { model, edges, workloads: workloads.collect(), objects }
    }

    /// The position of a workload in the model.
    pub fn workload(&self, namespace: &str, name: &str) -> Option<usize> {
        self.workloads.get(&(namespace, name)).copied()
    }

    /// The Service of the cluster's DNS, if the run has it.
    pub fn dns(&self) -> Option<Key> {
        Some(Key::new(Kind::Service, "kube-system", "kube-dns")).filter(|key| self.objects.contains_key(key))
    }

    /// The namespaces and names of the workloads behind a Service, or else its own.
    pub fn servers(&self, service: &Key) -> Vec<(String, String)> {
        let namespace = service.namespace();
        let selector = self.objects.get(service).and_then(|it| it.as_service()).map(|it| &it.spec.selector);
        let is_selected = |number: usize| {
            let labels = self.objects.get(self.model.workloads[number].key).and_then(|it| it.pod_labels());
            selector.zip(labels).is_some_and(|(selector, labels)| selects(selector, labels))
        };
        let neighbours = self.workloads.range((namespace, "")..).take_while(|(it, _)| it.0 == namespace);
        let mut names: Vec<&str> = neighbours.filter(|(_, number)| is_selected(**number)).map(|(it, _)| it.1).collect();
        names.extend(names.is_empty().then_some(service.name()));
        names.into_iter().map(|name| (namespace.to_owned(), name.to_owned())).collect()
    }

    /// The names of all that can delay the calls on a hop: both ends, the DNS, whatever the callee
    /// calls in turn, and the nodes of their pods.
    pub fn places_behind(&self, hop: &Hop) -> SortedSet<String> {
        let mut places = SortedSet::new();
        let mut workloads = SortedSet::new();
        let mut callees = vec![(&*hop.namespace, &*hop.caller, &hop.callee)];
        while let Some((namespace, caller, callee)) = callees.pop() {
            places.insert(name(callee).to_owned());
            let servers = match callee {
                Callee::Service(key) => self.servers(key),
                Callee::Container(_) => vec![(namespace.to_owned(), caller.to_owned())],
                Callee::External(_) => Vec::new(),
            };
            for server in servers.into_iter().filter(|server| workloads.insert(server.clone())) {
                let hops = self.edges.iter().map(|edge| edge.hop);
                let own = hops.filter(|next| *next.namespace == *server.0 && *next.caller == *server.1);
                callees.extend(own.map(|next| (&*next.namespace, &*next.caller, &next.callee)));
            }
        }
        workloads.insert((hop.namespace.to_string(), hop.caller.to_string()));
        workloads.extend(self.dns().iter().flat_map(|dns| self.servers(dns)));

        let numbers = SortedSet::from_iter(workloads.iter().filter_map(|(space, name)| self.workload(space, name)));
        let pods = self.model.pods.iter().filter(|pod| pod.workload.is_some_and(|number| numbers.contains(&number)));
        places.extend(pods.filter_map(|pod| pod.bound).map(|(_, node)| self.model.nodes[node].name.to_string()));
        places.extend(workloads.into_iter().map(|(_, name)| name));
        places
    }
}

/// The name by which a fault hits a callee.
pub fn name(callee: &Callee) -> &str {
    match callee {
        Callee::Service(key) => key.name(),
        Callee::External(name) | Callee::Container(name) => name.as_str(),
    }
}
