//! The conclusions in a run with a cloud: why a node came, went or stays, and whether a node comes
//! for a Pending pod.

use clustersim_base::words::count;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::scaling::{Owner, Price, Scaling};
use clustersim_simulator::engine::record::{Entry, Rental};

use super::world::World;
use super::{capital, fault_behind, since};
use crate::fleet;

pub fn conclusion(world: &World, key: &Key) -> Vec<String> {
    if world.scaling.is_empty() && world.record.rentals.is_empty() {
        return Vec::new();
    }
    match key.kind() {
        Kind::Node => of_node(world, key),
        kind if kind == Kind::node_pool() => vec![of_pool(world, key)],
        _ => of_pods(world, key),
    }
}

fn facts<'w>(world: &'w World) -> impl DoubleEndedIterator<Item = (&'w Key, &'w Entry, &'w Scaling)> {
    world.scaling.iter().filter_map(|entry| match &entry.fact.subject {
        Subject::Object(key) => Some((key, *entry, entry.fact.what.scaling()?)),
        Subject::Actor(_) | Subject::Place(_) | Subject::Run => None,
    })
}

fn of_node(world: &World, key: &Key) -> Vec<String> {
    let Some(rental) = world.record.rentals.iter().find(|it| it.node == *key.name()) else { return Vec::new() };
    let (mut came, mut trouble, mut goes, mut stays) = (None, None, None, None);
    let mut is_gone = false;
    for (_, entry, what) in facts(world).filter(|(node, ..)| *node == key) {
        let at = since(world.record, entry.at);
        let fault = || fault_behind(world, entry).map(|fault| format!(" (fault: {fault})")).unwrap_or_default();
        match what {
            Scaling::Ordered { .. } => came = Some(format!("At {at} it was {what}")),
            Scaling::NeverJoins | Scaling::Interrupted { .. } => trouble = Some(format!("At {at}: {what}{}", fault())),
            Scaling::Removing { why, pods } => {
                let text = format!("Chosen for removal at {at}, with {} to move: {why}", count(*pods as usize, "pod"));
                (goes, stays) = (Some(text), None);
            }
            Scaling::DrainFailed { .. } => goes = Some(format!("At {at} {what}")),
            Scaling::Returned { why } => {
                is_gone = true;
                stays = goes.is_none().then(|| format!("Returned to the cloud at {at}: {why}"));
            }
            Scaling::Stays(why) if !is_gone => stays = Some(format!("It stays, because {why} (since {at})")),
            Scaling::Stays(_)
            | Scaling::Refused { .. }
            | Scaling::Evicted { .. }
            | Scaling::Abandoned { .. }
            | Scaling::NoNode(_)
            | Scaling::Awaits { .. }
            | Scaling::BacksOff { .. } => {}
        }
    }
    if rental.owner.is_none() && rental.exists_at(world.at) && trouble.is_none() {
        stays = Some("It stays, because no autoscaler manages it".to_owned());
    }
    [came, trouble, goes, stays].into_iter().flatten().collect()
}

fn of_pool(world: &World, key: &Key) -> String {
    let owner = Some(Owner::Pool(key.name().into()));
    let present: Vec<&Rental> =
        world.record.rentals.iter().filter(|it| it.owner == owner && it.exists_at(world.at)).collect();
    let price: Option<Price> = present.iter().map(|it| it.price).sum();
    format!("Has {}{}", count(present.len(), "node"), price.map(|it| format!(", for {it} an hour")).unwrap_or_default())
}

/// About a pod, or the pods of a workload.
fn of_pods(world: &World, key: &Key) -> Vec<String> {
    let is_meant = |pod: &Key| pod == key || world.pods.get(pod).is_some_and(|pod| pod.owner == Some(key));
    let reasons = fleet::reasons(world.record, world.at);
    let waiting =
        reasons.iter().filter(|(pod, _)| is_meant(pod)).filter_map(|(pod, it)| Some((*pod, it.fact.what.scaling()?)));
    let mut lines =
        Vec::from_iter(waiting.min_by_key(|(_, what)| matches!(what, Scaling::Awaits { .. })).map(|(pod, what)| {
            if pod == key { capital(&what.to_string()) } else { format!("Pod {}: {what}", pod.name()) }
        }));
    let mut moves = facts(world).filter(|(pod, _, what)| what.is_move() && *pod != key && is_meant(pod));
    if let Some((_, entry, Scaling::Evicted { node, why } | Scaling::Abandoned { node, why })) = moves.next_back() {
        let (pods, at) = (count(moves.count() + 1, "pod"), since(world.record, entry.at));
        lines.push(format!("The autoscaler has moved {pods}, last at {at} from {node} ({})", why.name()));
    }
    lines
}
