//! A node that is planned and not ordered yet (upstream `scheduling/nodeclaim.go`). It keeps every
//! offer that suits all its pods.

use clustersim_base::Order;
use clustersim_objects::node::labels::ZONE;
use clustersim_protocol::wire::scaling::{CapacityType, NoNode, Price};
use clustersim_scheduler::Amounts;

use super::market::Market;
use super::offers::{Offer, OfferSet, Offers};

/// An order names at most this many instance types (upstream `MaxInstanceTypes`).
const TYPES_MAX: usize = 600;

/// Upstream's NodeClaim during a simulation.
#[derive(Clone)]
pub struct Claim {
    /// The index in [`Market::pools`].
    pub pool: usize,
    /// The offers that labels and limits allow. Some of them may be too small.
    pub choice: OfferSet,
    /// The offer whose labels the scheduler's filters see.
    pub shown: Offer,
    pub pods: usize,
    load: Amounts,
    /// No size before this one holds the pods. So all searches together read the sizes once.
    smallest: usize,
}

impl Claim {
    /// A claim without pods. `left` is the unused part of each limit of the pool.
    pub fn new(pool: usize, offers: &Offers, left: &[i64]) -> Claim {
        let sizes = offers.sizes.iter().map(|size| size.usage.iter().zip(left).all(|(used, left)| used <= left));
        let choice = OfferSet { sizes: sizes.collect(), sites: vec![true; offers.sites.len()] };
        Claim { pool, choice, shown: Offer { size: 0, site: 0 }, pods: 0, load: Amounts::default(), smallest: 0 }
    }

    /// The smallest size that holds one more pod, which accepts these offers.
    pub fn size_with(&self, offers: &Offers, requests: &Amounts, accepted: &OfferSet) -> Option<usize> {
        let mut load = self.load.clone();
        load.add(requests, 1);
        let suits = |size: usize| {
            offers.sizes[size].holds(&load, self.pods + 1)
                && self.choice.sizes[size]
                && accepted.sizes[size]
                && self.sites(offers, size).any(|site| accepted.sites[site])
        };
        (self.smallest..offers.sizes.len())
            .find(|size| suits(*size))
            .filter(|_| offers.too_few_values(&suits).is_none())
    }

    /// Adds a pod. `size` is the result of [`Claim::size_with`].
    pub fn add(&mut self, requests: &Amounts, accepted: &OfferSet, size: usize) {
        self.load.add(requests, 1);
        self.choice.narrow(accepted);
        (self.pods, self.smallest) = (self.pods + 1, size);
    }

    /// The sites at which a size can be ordered, spot first.
    fn sites(&self, offers: &Offers, size: usize) -> impl Iterator<Item = usize> {
        (0..offers.sites.len()).filter(move |site| self.choice.sites[*site] && offers.sites[*site].available[size])
    }

    /// The sizes that hold the pods, each with the capacity type and price that it would get.
    pub fn sizes(&self, offers: &Offers) -> impl Iterator<Item = (usize, CapacityType, Price)> {
        let holds = |size: &usize| self.choice.sizes[*size] && offers.sizes[*size].holds(&self.load, self.pods);
        (self.smallest..offers.sizes.len()).filter(holds).filter_map(|size| {
            let capacity_type = offers.sites[self.sites(offers, size).next()?].capacity_type;
            Some((size, capacity_type, offers.sizes[size].kind.price(capacity_type)))
        })
    }

    /// Removes the on-demand offers if spot is allowed. Returns whether spot is allowed.
    pub fn insist_on_spot(&mut self, offers: &Offers) -> bool {
        let spot = offers.sites.partition_point(|site| site.capacity_type == CapacityType::Spot);
        let is_allowed = self.choice.sites[..spot].contains(&true);
        if is_allowed {
            self.choice.sites[spot..].fill(false);
        }
        is_allowed
    }

    /// Keeps only the sizes below a price. Returns their number.
    pub fn keep_below(&mut self, offers: &Offers, limit: Price) -> usize {
        let (mut sizes, mut count) = (vec![false; offers.sizes.len()], 0);
        for (size, ..) in self.sizes(offers).filter(|(.., price)| *price < limit) {
            (sizes[size], count) = (true, count + 1);
        }
        self.choice.sizes = sizes;
        count
    }

    /// The offers in the order in which the cloud tries them: spot first, then by price.
    pub fn launch_order(&self, offers: &Offers) -> Vec<Offer> {
        let mut sizes: Vec<_> = self.sizes(offers).collect();
        sizes.order_by_key(|(.., price)| *price);
        let mut all = Vec::new();
        for (size, ..) in sizes.into_iter().take(TYPES_MAX) {
            all.extend(self.sites(offers, size).map(|site| Offer { size, site }));
        }
        all.order_by_key(|offer| {
            let site = &offers.sites[offer.site];
            let price = offers.sizes[offer.size].kind.price(site.capacity_type);
            let is_elsewhere = site.zone != offers.sites[self.shown.site].zone;
            (site.capacity_type != CapacityType::Spot, price, is_elsewhere, offer.site != self.shown.site)
        });
        all
    }
}

/// Why no new node among these offers holds a pod.
pub fn why_none(market: &Market, pool: usize, left: &[i64], requests: &Amounts, accepted: &OfferSet) -> NoNode {
    let offers = &market.pools[pool];
    let holds = |size: &usize| accepted.sizes[*size] && offers.sizes[*size].holds(requests, 1);
    let mut sizes: Vec<usize> = (0..offers.sizes.len()).filter(holds).collect();
    if sizes.is_empty() {
        return NoNode::TooLarge(offers.lacking(requests, accepted));
    }
    for (at, (resource, amount)) in offers.pool.limits.iter().enumerate() {
        sizes.retain(|size| offers.sizes[*size].usage[at] <= left[at]);
        if sizes.is_empty() {
            return NoNode::Limit(format!("limits.{resource}: {amount}").into());
        }
    }
    if let Some((key, least)) = offers.too_few_values(&|size| sizes.contains(&size)) {
        return NoNode::Unfit(format!("minValues: {least} is not met for {key}").into());
    }
    let all = sizes.iter().flat_map(|&size| (0..offers.sites.len()).map(move |site| Offer { size, site }));
    let refusal = all.filter(|it| accepted.has(*it)).find_map(|it| market.refusal(&offers.offering(it)));
    refusal.map_or_else(|| NoNode::Requirement(ZONE.into()), NoNode::Refused)
}
