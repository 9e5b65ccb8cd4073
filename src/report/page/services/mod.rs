//! The map of services: who calls whom, and how each of them does over time.

mod health;
mod layout;

use clustersim_analysis::call_graph::CallGraph;
use clustersim_analysis::call_states::{self, Target};
use clustersim_base::words::grouped;
use clustersim_base::{Map, Order};
use clustersim_objects::Key;
use clustersim_protocol::wire::calls::Callee;

use super::Interest;
use super::items::Items;
use super::{Arrow, Health, ItemId, Page, Service, Tone};
use crate::chains;

/// A larger map shows the boxes that had trouble first.
const MOST_BOXES: usize = 150;

/// The boxes and arrows that were found so far.
struct Drawing<'a, 'm, 'r> {
    items: &'a Items<'m, 'r>,
    boxes: Vec<Service>,
    /// The position of each box by its namespace and name. Hosts outside have no namespace.
    positions: Map<(String, String), usize>,
    graph: &'a CallGraph<'a, 'r>,
    pods: Map<ItemId, Vec<ItemId>>,
}

pub fn add(items: &Items, Interest { inferred, entries, .. }: Interest, page: &mut Page) {
    let model = items.model;
    let edges = chains::edges(model.record);
    if edges.is_empty() && inferred.is_empty() {
        return;
    }
    let graph = CallGraph::new(model, &edges);
    let mut drawing = Drawing::new(items, &graph);
    for edge in &edges {
        let callees = match &edge.hop.callee {
            Callee::Service(key) => drawing.servers(key),
            Callee::External(host) => vec![drawing.position("", host)],
            Callee::Container(_) => continue,
        };
        let caller = drawing.position(&edge.hop.namespace, &edge.hop.caller);
        let states = |target| health::of_calls(items, call_states::of_calls(&graph, edge, target));
        drawing.connect(caller, &callees, edge.hop.is_optional, &states(Target::Callee));
        if let Some(dns) = edge.periods.iter().find_map(|(fact, _)| call_states::failed_dns(model.record, *fact)) {
            let servers = drawing.mark(dns, "DNS");
            drawing.connect(caller, &servers, false, &states(Target::Dns));
        }
    }
    for (caller, service) in inferred {
        let (caller, callees) = (drawing.position(caller.namespace(), caller.name()), drawing.servers(service));
        drawing.connect(caller, &callees, true, &[]);
    }
    if let Some(dns) = graph.dns() {
        drawing.mark(&dns, "DNS");
    }
    for entry in entries {
        drawing.mark(entry, "entry");
    }
    // A Service that nothing else calls and that calls nothing would only fill the map.
    for traffic in &model.traffic {
        let names = graph.servers(traffic.service);
        let callees = names.iter().filter_map(|name| drawing.positions.get(name).copied());
        let callees: Vec<usize> = callees.collect();
        if !callees.is_empty() && (inferred.is_empty() || entries.contains(traffic.service)) {
            drawing.mark(traffic.service, "entry");
            let clients = drawing.position("", "clients");
            drawing.connect(
                clients,
                &callees,
                false,
                &health::of_calls(items, call_states::of_requests(model, traffic)),
            );
        }
    }
    let mut boxes = drawing.boxes;
    health::add_failed_calls(model, &mut boxes);
    if boxes.len() > MOST_BOXES {
        let [others, all] = [boxes.len() - MOST_BOXES, boxes.len()].map(|it| grouped(it as u64));
        page.left_out
            .push(format!("{others} of {all} services are not in their map. Those with trouble were chosen first"));
        boxes = most_troubled(boxes);
    }
    health::add_risks(model, &mut boxes);
    layout::arrange(&mut boxes);
    page.services = boxes;
}

impl<'a, 'm, 'r> Drawing<'a, 'm, 'r> {
    fn new(items: &'a Items<'m, 'r>, graph: &'a CallGraph<'a, 'r>) -> Self {
        let mut pods: Map<ItemId, Vec<ItemId>> = Map::default();
        for (pod, owner) in items.all.iter().enumerate().filter_map(|(pod, item)| Some((ItemId(pod), item.owner?))) {
            pods.entry(owner).or_default().push(pod);
        }
        Drawing { items, boxes: Vec::new(), positions: Map::default(), graph, pods }
    }

    /// Finds or adds a box.
    fn position(&mut self, namespace: &str, name: &str) -> usize {
        let position = *self.positions.entry((namespace.to_owned(), name.to_owned())).or_insert(self.boxes.len());
        if position == self.boxes.len() {
            let workload = self.graph.workload(namespace, name);
            let item = workload.map(|number| self.items.workload(number));
            let pods = item.and_then(|item| self.pods.get(&item)).map_or(&[][..], Vec::as_slice);
            let states = workload.map_or_else(Vec::new, |number| health::of_pods(self.items, number, pods));
            let name = item.map_or_else(|| name.to_owned(), |item| self.items[item].name.clone());
            self.boxes.push(Service { name, item, states, ..Service::default() });
        }
        position
    }

    fn servers(&mut self, service: &Key) -> Vec<usize> {
        self.graph.servers(service).iter().map(|(namespace, name)| self.position(namespace, name)).collect()
    }

    /// Gives the servers of a Service a role, and returns them.
    fn mark(&mut self, service: &Key, role: &'static str) -> Vec<usize> {
        let servers = self.servers(service);
        for server in &servers {
            self.boxes[*server].role = role;
        }
        servers
    }

    /// Adds arrows. An inferred call has no states, and gets no arrow beside a simulated one.
    fn connect(&mut self, from: usize, callees: &[usize], is_weak: bool, states: &[Health]) {
        let calls = &mut self.boxes[from].calls;
        for &to in callees.iter().filter(|to| **to != from) {
            if !states.is_empty() || calls.iter().all(|it| it.to != to) {
                calls.push(Arrow { to, via: Vec::new(), is_weak, states: states.to_vec() });
            }
        }
    }
}

/// The [`MOST_BOXES`] boxes that had the gravest states, or called such a box.
fn most_troubled(boxes: Vec<Service>) -> Vec<Service> {
    let gravest = |it: &Service| it.states.iter().map(|state| state.1).max().unwrap_or(Tone::Plain);
    let own: Vec<Tone> = boxes.iter().map(gravest).collect();
    let mut order: Vec<usize> = (0..boxes.len()).collect();
    order.order_by_key(|it| std::cmp::Reverse((own[*it], boxes[*it].calls.iter().map(|call| own[call.to]).max())));
    order.truncate(MOST_BOXES);
    order.order();
    let kept = boxes.into_iter().enumerate().filter(|(position, _)| order.binary_search(position).is_ok());
    let renumbered = |(_, mut service): (usize, Service)| {
        service.calls.retain_mut(|call| order.binary_search(&call.to).map(|to| call.to = to).is_ok());
        service
    };
    kept.map(renumbered).collect()
}
