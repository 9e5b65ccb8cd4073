//! Finds the answers that rest on something which the real Karpenter knows and the simulated one
//! does not: a price, a label, a type, a field of a node class, or a setting.

use clustersim_autoscalers::catalog::{Catalog, Pricing};
use clustersim_autoscalers::karpenter::{
    DECISIVE_VARIABLES, Gap, NodeClass, NodePool, Offers, Setup, VERSION, requirements_of,
};
use clustersim_base::words::count;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::scaling::{Owner, Stay};

use crate::judge::{Explanation, Finding, Risk};
use crate::run::ObservedRun;

/// The oldest Karpenter whose decisions the simulated one stands for.
const OLDEST: (u32, u32) = (1, 1);

/// The offers of a version of a pool, with the node classes and overlays at the end of the run.
pub fn offers_of(run: &ObservedRun, pool: &NodePool) -> Option<Offers> {
    let cloud = run.experiment.plan.cloud.as_ref()?;
    let mut objects = Kind::of_karpenter().iter().flat_map(|kind| run.all(*kind)).map(|(_, object)| object);
    let setup = Setup::new(cloud.autoscalers.pools.as_ref()?, &mut objects);
    Some(Offers::within(&setup, pool.clone().into(), &cloud.catalog, &SortedSet::new()))
}

pub fn offers_named(run: &ObservedRun, pool: &str) -> Option<Offers> {
    offers_of(run, &NodePool::of(run.get(&Key::new(Kind::node_pool(), "", pool))?)?)
}

pub fn judge(run: &ObservedRun) -> Vec<Finding> {
    let Some(cloud) = run.experiment.plan.cloud.as_ref().filter(|_| run.experiment.plan.has_karpenter()) else {
        return Vec::new();
    };
    let mut found: Vec<Finding> = run.written.iter().filter_map(|key| changed_class(run, key)).collect();
    if run.is_about_pools() {
        found.extend(open_replacements(run, &cloud.catalog));
        found.extend(unknown_controller(run));
    }
    found.extend(doubtful_orders(run, &cloud.catalog));
    found
}

/// Whether the real Karpenter may replace nodes that stay here.
pub fn may_save_more(run: &ObservedRun) -> bool {
    let catalog = run.experiment.plan.cloud.as_ref().map(|cloud| &cloud.catalog);
    catalog.and_then(|it| open_replacements(run, it)).or_else(|| unknown_controller(run)).is_some()
}

/// A change of a node class after which only the cloud knows whether nodes drift.
fn changed_class(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let new = NodeClass::of(run.get(key)?)?;
    let pools = run.all(Kind::node_pool()).filter_map(|(_, it)| NodePool::of(it)).filter(|pool| pool.refers_to(key));
    let pools: Vec<Owner> = pools.map(|pool| Owner::Pool(pool.name)).collect();
    let mut first_nodes = run.rentals().iter().filter(|it| it.ordered.is_none());
    first_nodes.find(|it| it.owner.as_ref().is_some_and(|owner| pools.contains(owner)))?;
    let why = match run.old(key).and_then(NodeClass::of) {
        Some(old) => Explanation::new(format!(
            "the dump does not show what the change of {} selects or replaces",
            new.open_change(&old)?
        )),
        None => Explanation::new("the cluster lacks the present version of the class")
            .instead("export the node classes, too: sim import --help has the command"),
    };
    let summary = format!("whether the nodes of {key} are replaced is not known");
    Some(Finding::unknown(Risk::NodeAutoscaler, key, summary, why))
}

/// The nodes that stay here, and that the real Karpenter may replace.
fn open_replacements(run: &ObservedRun, catalog: &Catalog) -> Option<Finding> {
    let mut pools: SortedMap<&Name, Option<(Vec<Gap>, Offers)>> = SortedMap::new();
    let mut causes = Vec::new();
    for (node, (_, why)) in &run.watch.stays {
        let pod = match why {
            Stay::NoRoom { pod, .. } | Stay::NoCheaperNode { pod, .. } => Some(pod),
            Stay::SeveralReplacements { .. } | Stay::FewSpotTypes { .. } | Stay::SavesTooLittle { .. } => None,
            Stay::UnknownPrice | Stay::UnpricedReplacement { .. } => None,
            _ => continue,
        };
        let Some(rental) = run.recorder().ledger.rental(node) else { continue };
        let Some(Owner::Pool(pool)) = &rental.owner else { continue };
        let with_gaps = |offers: Offers| (offers.gaps(catalog), offers);
        let known = pools.entry(pool).or_insert_with(|| offers_named(run, pool).map(with_gaps));
        let Some((gaps, offers)) = known else { continue };
        let name = &rental.offering.instance_type;
        let selected =
            pod.and_then(|pod| run.get(pod)?.pod_spec()).map(|spec| requirements_of(spec)).unwrap_or_default();
        causes.extend(match why {
            Stay::UnpricedReplacement { instance_type } => {
                Some(format!("{instance_type} has no price in {}", catalog.region))
            }
            _ if name.is_empty() => Some(format!("{node} has no label for its instance type")),
            _ if catalog.find(name).is_none_or(|it| it.pricing != Pricing::Known) => {
                Some(format!("{name} has no price in {}", catalog.region))
            }
            _ => gaps.first().map(|gap| format!("NodePool {pool}: {gap}")).or_else(|| {
                let label = &selected.iter().find(|it| offers.lacks_label(&it.key))?.key;
                Some(format!("a pod selects {label}, which the simulated instance types lack"))
            }),
        });
    }
    let summary = format!("whether Karpenter replaces {} is not known", count(causes.len(), "node"));
    let why = Explanation::new(causes.first()?.clone()).instead("give types and prices with --set cloud.prices=FILE");
    Some(Finding::unknown(Risk::NodeAutoscaler, "prices", summary, why).detailed("prices"))
}

/// A pool has ordered a node of a size or a type that the real one may not get.
fn doubtful_orders(run: &ObservedRun, catalog: &Catalog) -> Option<Finding> {
    let owners = run.rentals().iter().filter(|it| it.ordered.is_some()).filter_map(|it| it.owner.as_ref());
    let pools: SortedSet<&Name> = owners.filter(|it| matches!(it, Owner::Pool(_))).map(Owner::name).collect();
    let (pool, gap) = pools.into_iter().find_map(|pool| {
        let mut gaps = offers_named(run, pool)?.gaps(catalog).into_iter();
        Some((pool, gaps.find(|gap| matches!(gap, Gap::Label(_) | Gap::ClassField(..)))?))
    })?;
    let summary = format!("which nodes NodePool {pool} orders is not known");
    Some(Finding::unknown(Risk::NodeAutoscaler, "machines", summary, gap.to_string()).detailed("machines"))
}

/// The controller is too old, or has a setting whose value the dump lacks.
fn unknown_controller(run: &ObservedRun) -> Option<Finding> {
    let (major, minor) = run.experiment.plan.cloud.as_ref()?.autoscalers.pools.as_ref()?.version;
    let mut ignored = run.experiment.knowledge.ignored_settings.iter();
    let why = match ignored.find(|name| DECISIVE_VARIABLES.contains(&name.as_str())) {
        Some(name) => Explanation::new(format!("the dump has no valid value of its variable {name}")),
        None if (major, minor) < OLDEST => {
            Explanation::new(format!("the cluster runs {major}.{minor}, and {}.{} is simulated", VERSION.0, VERSION.1))
        }
        None => return None,
    };
    let summary = "the real Karpenter may decide otherwise".to_owned();
    Some(Finding::unknown(Risk::NodeAutoscaler, "settings", summary, why).detailed("settings"))
}
