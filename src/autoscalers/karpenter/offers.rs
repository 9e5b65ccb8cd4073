//! The nodes that one NodePool can order: each is a [`OfferedSize`] at a [`OfferedSite`]. Every
//! label belongs to one of the two, so a requirement narrows one list and leaves the other alone.

use std::rc::Rc;

use clustersim_base::{Map, Name, Order, SortedSet};
use clustersim_controllers::daemonset::eligibility::{self, Eligibility};
use clustersim_objects::node::labels::{HOSTNAME, OLD_REGION, OLD_ZONE, RACK, REGION, ZONE};
use clustersim_objects::pod::ResourceList;
use clustersim_objects::selector::Operator;
use clustersim_objects::{Labels, Node, PodSpec, Quantity, Requirement, Shared};
use clustersim_protocol::wire::scaling::{CapacityType, Offering, Owner};
use clustersim_scheduler::Amounts;

use super::class::NodeClass;
use super::overlay::{self, NodeOverlay};
use super::pool::{NodePool, is_of_provider};
use super::setup::{Setup, auto_mode_name};
use super::{Config, node_labels, preferences};
use crate::catalog::labels::{OF_AUTO_MODE, OF_EC2};
use crate::catalog::sizes::System;
use crate::catalog::{CAPACITY_TYPE, Catalog, DISK, INSTANCE_TYPE, InstanceType, OLD_INSTANCE_TYPE, Pricing, Provider};

/// Old names of labels, each with its successor. Nodes have both.
const ALIASES: [(&str, &str); 5] = [
    (OLD_ZONE, ZONE),
    (OLD_REGION, REGION),
    (OLD_INSTANCE_TYPE, INSTANCE_TYPE),
    ("beta.kubernetes.io/arch", "kubernetes.io/arch"),
    ("beta.kubernetes.io/os", "kubernetes.io/os"),
];

/// Beyond this many sites, the further values of a pool's own labels are not offered.
const SITES_MAX: usize = 4096;

/// An instance type that the pool allows.
#[derive(Clone)]
pub struct OfferedSize {
    pub kind: InstanceType,
    /// The resources and the number of pods that remain after the pods of DaemonSets.
    room: Amounts,
    pods: i64,
    /// See [`NodePool::usage`].
    pub(super) usage: Vec<i64>,
}

/// A zone, a capacity type, and a value for each of the pool's own labels.
#[derive(Clone)]
pub struct OfferedSite {
    pub zone: Name,
    pub capacity_type: CapacityType,
    pub(super) labels: Labels,
    /// For each size: whether the zone offers it and it is not sold out.
    pub(super) available: Vec<bool>,
}

/// One possible node, by its indexes in [`Offers`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Offer {
    pub size: usize,
    pub site: usize,
}

/// A part of the offers: all chosen sizes at all chosen sites.
#[derive(Clone)]
pub(super) struct OfferSet {
    pub sizes: Vec<bool>,
    pub sites: Vec<bool>,
}

/// All offers of a pool.
#[derive(Clone)]
pub struct Offers {
    pub pool: Rc<NodePool>,
    pub class: Option<Rc<NodeClass>>,
    pub(super) overlays: Rc<[NodeOverlay]>,
    /// Whether a new node may miss `minValues`.
    pub(super) relaxes_min_values: bool,
    /// Whether metal and accelerated types are ordered only if no other type fits.
    pub(super) avoids_exotic: bool,
    /// Whether any offer is sold out.
    pub(super) has_sold_out: bool,
    /// The smallest first.
    pub sizes: Vec<OfferedSize>,
    /// Spot first.
    pub sites: Vec<OfferedSite>,
    /// The label whose requirement leaves nothing to order.
    pub conflict: Option<Name>,
    /// The labels in requirements that the catalogue does not have. Karpenter chooses their values.
    pub own_labels: Vec<Name>,
    pub(super) labels_of_sizes: SortedSet<Name>,
    /// For each resource that any size has: an amount that exceeds every request.
    pub(super) boundless: Shared<ResourceList>,
}

impl OfferedSize {
    /// Gives a type its size in the pool, and the prices and resources of overlays.
    fn new(
        mut kind: InstanceType,
        mut size: [ResourceList; 2],
        pool: &NodePool,
        sites: &[OfferedSite],
        overlays: &[NodeOverlay],
    ) -> OfferedSize {
        for (capacity_type, price) in
            [(CapacityType::OnDemand, &mut kind.on_demand), (CapacityType::Spot, &mut kind.spot)]
        {
            let Some(site) = sites.iter().find(|site| site.capacity_type == capacity_type) else { continue };
            let labels = [&*kind.labels, &site.labels];
            *price = overlay::price(overlays, &labels, *price);
            for overlay in overlays.iter().rev().filter(|it| it.covers(&labels)) {
                size.iter_mut().for_each(|amounts| amounts.extend(overlay.capacity.clone()));
            }
        }
        [kind.capacity, kind.allocatable] = size.map(Shared::new);
        let (room, pods) =
            (Amounts::from_list(&kind.allocatable), kind.allocatable.get("pods").map_or(0, |it| it.value()));
        OfferedSize { usage: pool.usage(&kind.capacity), kind, room, pods }
    }

    pub(super) fn holds(&self, load: &Amounts, pods: usize) -> bool {
        let room = &self.room;
        load.cpu <= room.cpu
            && load.memory <= room.memory
            && pods as i64 <= self.pods
            && load.ephemeral <= room.ephemeral
            && load.scalars.iter().all(|(name, amount)| *amount <= room.scalar(name))
    }
}

impl OfferSet {
    pub fn has(&self, offer: Offer) -> bool {
        self.sizes[offer.size] && self.sites[offer.site]
    }

    pub fn narrow(&mut self, other: &OfferSet) {
        self.sizes.iter_mut().zip(&other.sizes).for_each(|(own, other)| *own &= other);
        self.sites.iter_mut().zip(&other.sites).for_each(|(own, other)| *own &= other);
    }
}

/// Adds the old names of labels.
pub(super) fn add_aliases(labels: &mut Labels) {
    for (alias, key) in ALIASES {
        if let Some(value) = labels.get(key).cloned() {
            labels.entry(alias.into()).or_insert(value);
        }
    }
}

/// The types, families, zones or capacity types that a requirement lists and the cloud lacks.
pub fn unoffered(requirement: &Requirement, catalog: &Catalog) -> Vec<Name> {
    let lists_types = |key: &str| {
        key == INSTANCE_TYPE
            || (is_of_provider(key) && ["-family", "-name", "-series"].iter().any(|end| key.ends_with(end)))
    };
    let is_unknown = |value: &&Name| match requirement.key.as_str() {
        CAPACITY_TYPE => !["spot", "on-demand"].contains(&value.as_str()),
        ZONE => !catalog.zones.contains(value),
        key if lists_types(key) => {
            let key = key.replace(OF_AUTO_MODE, OF_EC2);
            !catalog.types.iter().any(|it| it.pricing != Pricing::NotSold && it.labels.get(key.as_str()) == Some(value))
        }
        _ => false,
    };
    requirement.values.iter().filter(|_| requirement.operator == Operator::In).filter(is_unknown).cloned().collect()
}

impl Offers {
    /// The first resource of which none of these sizes has enough.
    pub(super) fn lacking(&self, requests: &Amounts, accepted: &OfferSet) -> Option<Name> {
        let lacks = |amount: &dyn Fn(&Amounts) -> i64| {
            self.sizes.iter().zip(&accepted.sizes).all(|(size, is)| !is || amount(&size.room) < amount(requests))
        };
        let usual =
            [("cpu", lacks(&|it| it.cpu)), ("memory", lacks(&|it| it.memory)), (DISK, lacks(&|it| it.ephemeral))];
        let others = requests.scalars.iter().map(|(name, _)| (name.as_str(), lacks(&|it| it.scalar(name))));
        usual.into_iter().chain(others).find_map(|(name, is_lacking)| is_lacking.then(|| name.into()))
    }

    /// The offers of a pool without a node class, and with the default settings of Karpenter.
    pub fn new(pool: Rc<NodePool>, catalog: &Catalog, named: &SortedSet<(Name, Name)>) -> Offers {
        Offers::within(&Setup::new(&Config::default(), &mut std::iter::empty()), pool, catalog, named)
    }

    /// `named` are the labels that pods select, with their values.
    pub fn within(setup: &Setup, pool: Rc<NodePool>, catalog: &Catalog, named: &SortedSet<(Name, Name)>) -> Offers {
        let (adapter, class) = (setup.adapter(&pool, catalog.provider), setup.class_of(&pool).cloned());
        let sold = catalog.types.iter().filter(|kind| !kind.is_unsupported && kind.pricing != Pricing::NotSold);
        let mut kinds: Vec<_> = sold.filter_map(|kind| Some((kind, adapter.labels(kind)?))).collect();
        let mut labels_of_sizes = catalog.label_keys.clone();
        if adapter.sizing.system == System::AutoMode {
            labels_of_sizes.extend(catalog.label_keys.iter().filter_map(|key| auto_mode_name(key)));
        }
        let mut all = pool.all_requirements();
        all.extend(node_labels::implied_requirement(&pool, named));
        let mut sites = Vec::new();
        for capacity_type in [CapacityType::Spot, CapacityType::OnDemand] {
            let subnets = class.as_ref().map_or(&[][..], |class| &class.zones);
            for zone in catalog.zones.iter().filter(|zone| subnets.is_empty() || subnets.contains(zone)) {
                let mut labels = catalog.labels_in(zone);
                labels.extend(node_labels::at_site(setup, &pool, &adapter.sizing.system, (zone, capacity_type)));
                add_aliases(&mut labels);
                sites.push(OfferedSite { zone: zone.clone(), capacity_type, labels, available: Vec::new() });
            }
        }
        let labels_of_sites: SortedSet<Name> = sites.iter().flat_map(|site| site.labels.keys().cloned()).collect();
        let (mut conflict, mut own_labels) = (sites.is_empty().then(|| Name::new(ZONE)), Vec::new());
        for requirement in &all {
            let key = &requirement.key;
            if labels_of_sizes.contains(key) {
                kinds.retain(|(_, labels)| requirement.matches(labels));
            } else if labels_of_sites.contains(key) || key == RACK || key == HOSTNAME {
                sites.retain(|site| requirement.matches(&site.labels));
            } else if !own_labels.contains(key) {
                own_labels.push(key.clone());
                let (values, most) = (own_values(key, &all, named), (SITES_MAX / sites.len().max(1)).max(1));
                for site in std::mem::take(&mut sites) {
                    for label in values.iter().take(most) {
                        let mut site = site.clone();
                        site.labels.extend(label.clone());
                        sites.push(site);
                    }
                }
            }
            kinds.retain(|(kind, _)| sites.iter().any(|site| kind.zones.contains(&site.zone)));
            conflict = conflict.or_else(|| kinds.is_empty().then(|| key.clone()));
        }
        let offered = |(kind, labels): (&InstanceType, Shared<Labels>)| {
            let size = adapter.size(kind);
            OfferedSize::new(InstanceType { labels, ..kind.clone() }, size, &pool, &sites, &setup.overlays)
        };
        let mut sizes: Vec<OfferedSize> = kinds.into_iter().map(offered).collect();
        sizes.order_by_key(|size| (size.room.cpu, size.room.memory));
        let mut boundless = ResourceList::new();
        for resource in sizes.iter().flat_map(|size| size.kind.allocatable.keys()) {
            if !boundless.contains_key(resource) {
                boundless.insert(resource.clone(), Quantity::from_units(1 << 50));
            }
        }
        let mut offers = Offers {
            avoids_exotic: catalog.provider == Provider::Eks && pool.min_values.is_empty(),
            relaxes_min_values: setup.config.relaxes_min_values,
            overlays: setup.overlays.clone(),
            has_sold_out: false,
            boundless: Shared::new(boundless),
            pool,
            class,
            sizes,
            sites,
            conflict,
            own_labels,
            labels_of_sizes,
        };
        offers.conflict = offers.conflict.clone().or_else(|| offers.refused_values(&|_| true).map(|it| it.0.clone()));
        offers.set_available(None);
        offers
    }

    /// Takes the requests of DaemonSets off each size on which they may run.
    pub(super) fn reserve(&mut self, daemons: &[(&PodSpec, Amounts)]) {
        let needs: Vec<_> =
            daemons.iter().map(|(spec, requests)| (*spec, eligibility::tolerations(spec), requests)).collect();
        let selected = daemons.iter().flat_map(|(spec, _)| preferences::requirements(spec)).map(|it| it.key);
        let keys: SortedSet<Name> = selected.filter(|key| self.labels_of_sizes.contains(key)).collect();
        // Sizes that agree on the selected labels run the same DaemonSets.
        let mut known: Map<Vec<Option<Name>>, (Amounts, i64)> = Map::default();
        for size in 0..self.sizes.len() {
            let values = keys.iter().map(|key| self.sizes[size].kind.labels.get(key).cloned()).collect();
            let (taken, pods) = known.entry(values).or_insert_with(|| {
                let (mut left, mut taken) = (Vec::from_iter(&needs), Amounts::default());
                for site in 0..self.sites.len() {
                    if left.is_empty() {
                        break;
                    }
                    let node = self.node(Offer { size, site });
                    let running =
                        left.extract_if(.., |it| eligibility::eligibility(it.0, &it.1, &node) == Eligibility::Runs);
                    running.for_each(|(.., requests)| taken.add(requests, 1));
                }
                (taken, (needs.len() - left.len()) as i64)
            });
            self.sizes[size].room.add(taken, -1);
            self.sizes[size].pods -= *pods;
        }
    }

    /// `is_sold_out` is `None` if nothing is.
    pub(super) fn set_available(&mut self, is_sold_out: Option<&dyn Fn(&Offering) -> bool>) {
        self.has_sold_out = is_sold_out.is_some();
        for site in 0..self.sites.len() {
            let is_available = |it: Offer| self.exists(it) && is_sold_out.is_none_or(|is| !is(&self.offering(it)));
            self.sites[site].available = (0..self.sizes.len()).map(|size| is_available(Offer { size, site })).collect();
        }
    }

    pub(super) fn owner(&self) -> Owner {
        Owner::Pool(self.pool.name.clone())
    }

    /// Whether the zone has the type, even if it is sold out.
    pub(super) fn exists(&self, offer: Offer) -> bool {
        self.sizes[offer.size].kind.zones.contains(&self.sites[offer.site].zone)
    }

    pub(super) fn offering(&self, offer: Offer) -> Offering {
        let (instance_type, site) = (self.sizes[offer.size].kind.name.clone(), &self.sites[offer.site]);
        Offering { instance_type, zone: site.zone.clone(), capacity_type: site.capacity_type }
    }

    /// The Node of an offer, without a name.
    pub(super) fn node(&self, offer: Offer) -> Node {
        let (mut node, kind) = (Node::default(), &self.sizes[offer.size].kind);
        let mut labels = (*kind.labels).clone();
        labels.extend(self.sites[offer.site].labels.clone());
        (node.meta.labels, node.spec.taints) = (Shared::new(labels), self.pool.template.taints.clone());
        (node.status.capacity, node.status.allocatable) = (kind.capacity.clone(), kind.allocatable.clone());
        node
    }

    /// The offers that meet these requirements, or the label whose requirement excludes all offers.
    pub(super) fn matching(&self, requirements: &[Requirement]) -> Result<OfferSet, Name> {
        if let Some(label) = &self.conflict {
            return Err(label.clone());
        }
        let mut choice = OfferSet { sizes: vec![true; self.sizes.len()], sites: vec![true; self.sites.len()] };
        for requirement in requirements {
            self.keep(&mut choice, &requirement.key, &|labels| requirement.matches(labels));
            if !choice.sizes.contains(&true) || !choice.sites.contains(&true) {
                return Err(requirement.key.clone());
            }
        }
        Ok(choice)
    }

    /// Keeps only the offers that agree with this one on a label.
    pub(super) fn pin(&self, choice: &mut OfferSet, key: &str, offer: Offer) {
        let value = self.sizes[offer.size].kind.labels.get(key).or_else(|| self.sites[offer.site].labels.get(key));
        self.keep(choice, key, &|labels| labels.get(key) == value);
    }

    fn keep(&self, choice: &mut OfferSet, key: &str, matches: &dyn Fn(&Labels) -> bool) {
        if self.labels_of_sizes.contains(key) {
            choice.sizes.iter_mut().zip(&self.sizes).for_each(|(is, size)| *is = *is && matches(&size.kind.labels));
        } else {
            choice.sites.iter_mut().zip(&self.sites).for_each(|(is, site)| *is = *is && matches(&site.labels));
        }
    }

    /// The first `minValues` that keeps a node with these sizes from being ordered.
    pub(super) fn refused_values(&self, has: &dyn Fn(usize) -> bool) -> Option<&(Name, usize)> {
        if self.relaxes_min_values { None } else { self.too_few_values(has) }
    }

    /// The first `minValues` that these sizes don't meet.
    pub(super) fn too_few_values(&self, has: &dyn Fn(usize) -> bool) -> Option<&(Name, usize)> {
        self.pool.min_values.iter().filter(|(key, _)| !self.own_labels.contains(key)).find(|(key, least)| {
            let sizes = self.sizes.iter().enumerate().rev().filter(|(at, _)| has(*at)).map(|(_, it)| &*it.kind.labels);
            let mut values = self.sites.iter().map(|site| &site.labels).chain(sizes).filter_map(|it| it.get(key));
            let mut seen = SortedSet::new();
            !values.any(|value| seen.insert(value) && seen.len() >= *least)
        })
    }
}

/// The possible values of one of a pool's own labels, each as a set of at most one label. Without a
/// list of values, they are a default and those that pods select.
fn own_values(key: &Name, all: &[Requirement], named: &SortedSet<(Name, Name)>) -> Vec<Labels> {
    let own: Vec<&Requirement> = all.iter().filter(|it| it.key == *key).collect();
    let mut values = vec![None];
    for requirement in &own {
        let bound = requirement.values.first().and_then(|it| it.parse::<i64>().ok()).unwrap_or(0);
        match requirement.operator {
            Operator::In => values.extend(requirement.values.iter().cloned().map(Some)),
            Operator::Gt => values.push(Some(bound.saturating_add(1).to_string().into())),
            Operator::Lt => values.push(Some(bound.saturating_sub(1).to_string().into())),
            Operator::Exists => values.push(Some("any".into())),
            Operator::NotIn | Operator::DoesNotExist => {}
        }
    }
    values.extend(named.iter().filter(|it| it.0 == *key).map(|it| Some(it.1.clone())));
    let mut found = Vec::new();
    for value in values {
        let label = value.map(|value| (key.clone(), value));
        // A provider's label that no pod selects needs only one value.
        let is_needed = found.is_empty() || !is_of_provider(key) || label.as_ref().is_some_and(|it| named.contains(it));
        let mut labels = Labels::new();
        labels.extend(label);
        if is_needed && own.iter().all(|it| it.matches(&labels)) && !found.contains(&labels) {
            found.push(labels);
        }
    }
    found
}
