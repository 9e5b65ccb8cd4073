//! The quotas and the usage of the ClusterQueues and cohorts (`cache/scheduler/resource_node.go`).
//!
//! A member keeps its quota less its `lendingLimit`, and gives the rest to its parent. Its usage
//! counts for the parent only beyond what it has kept.

use clustersim_base::Name;
use smallvec::SmallVec;

use crate::setup::specs::{FairWeight, ResourceGroupSpec};
use crate::setup::{FlavorId, ResourceId, Setup, amount};

/// A ClusterQueue or a cohort. The queues come first, in the order of [`Setup::queues`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Member(pub usize);

/// A resource in a flavor. Each has a quota of its own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct FlavorResource(usize);

/// Amounts, with at most one entry for each resource in a flavor.
pub type Amounts = SmallVec<(FlavorResource, i64), 4>;

pub fn amount_in(amounts: &Amounts, resource: FlavorResource) -> i64 {
    amounts.iter().find(|(own, _)| *own == resource).map_or(0, |(_, amount)| *amount)
}

pub fn add_to(amounts: &mut Amounts, resource: FlavorResource, amount: i64) {
    match amounts.iter_mut().find(|(own, _)| *own == resource) {
        Some((_, sum)) => *sum += amount,
        None => amounts.push((resource, amount)),
    }
}

/// The numbers of one member for one resource in one flavor.
#[derive(Clone, Copy, Default)]
pub struct Account {
    pub nominal: i64,
    pub borrowing_limit: Option<i64>,
    lending_limit: Option<i64>,
    /// The nominal quota, and what the children give.
    pub subtree: i64,
    /// The part of `subtree` that the parent does not get (`localQuota`).
    kept: i64,
    /// The most that the member could use if no other used anything (`potentialAvailable`).
    pub potential: i64,
    pub usage: i64,
}

impl Account {
    /// The unused part of the quota that the member has kept.
    pub fn local_available(&self) -> i64 {
        (self.kept - self.usage).max(0)
    }

    pub fn borrows_with(&self, amount: i64) -> bool {
        self.usage + amount > self.subtree
    }
}

/// The place of a member in its tree.
#[derive(Clone, Default)]
pub struct Branch {
    pub parent: Option<Member>,
    pub cohorts: Vec<Member>,
    pub queues: Vec<Member>,
    /// The queues at any depth below it, or the queue itself.
    pub all_queues: Vec<Member>,
    /// The distance to its farthest queue.
    pub height: usize,
    pub weight: f64,
    /// The resources that have a quota in its subtree, in the order of their [`ResourceId`].
    pub resources: Vec<FlavorResource>,
    /// By [`ResourceId`]: the sum of [`Account::potential`] over all flavors.
    pub lendable: Vec<i64>,
}

#[derive(Clone)]
pub struct Quotas {
    branches: Vec<Branch>,
    accounts: Vec<Account>,
    flavors: usize,
    /// The number of accounts of each member.
    width: usize,
}

impl Quotas {
    pub fn new(setup: &Setup) -> Quotas {
        let members = setup.queues.len() + setup.cohorts.len();
        let flavors = setup.flavors.len();
        let width = flavors * setup.resources.len();
        let branches = vec![Branch::default(); members];
        let mut quotas = Quotas { branches, accounts: vec![Account::default(); members * width], flavors, width };
        for (number, queue) in setup.queues.iter().enumerate() {
            let spec = &queue.spec;
            quotas.add_member(setup, Member(number), &spec.cohort_name, &spec.resource_groups, spec.fair_sharing);
            quotas.branches[number].all_queues.push(Member(number));
        }
        for (spec, number) in setup.cohorts.values().zip(setup.queues.len()..) {
            quotas.add_member(setup, Member(number), &spec.parent_name, &spec.resource_groups, spec.fair_sharing);
        }
        for root in (0..members).map(Member) {
            if quotas.branch(root).parent.is_none() {
                quotas.sum_up(root);
                quotas.hand_down(root, setup.resources.len());
            }
        }
        quotas
    }

    fn add_member(
        &mut self,
        setup: &Setup,
        member: Member,
        parent: &Name,
        groups: &[ResourceGroupSpec],
        weight: FairWeight,
    ) {
        self.branches[member.0].weight = weight.value();
        if let Some(number) = setup.cohorts.keys().position(|name| name == parent)
            && !setup.has_cycle_above(parent)
        {
            let parent = Member(setup.queues.len() + number);
            self.branches[member.0].parent = Some(parent);
            let branch = &mut self.branches[parent.0];
            let children = if member.0 < setup.queues.len() { &mut branch.queues } else { &mut branch.cohorts };
            children.push(member);
        }
        for flavor in groups.iter().flat_map(|group| &group.flavors) {
            for quota in &flavor.resources {
                let Some((flavor, resource)) = setup.flavor_id(&flavor.name).zip(setup.resource_id(&quota.name)) else {
                    continue;
                };
                let resource = self.flavor_resource(flavor, resource);
                let account = self.account_mut(member, resource);
                account.nominal = amount(&quota.name, quota.nominal_quota);
                account.subtree = account.nominal;
                account.borrowing_limit = quota.borrowing_limit.map(|limit| amount(&quota.name, limit));
                account.lending_limit = quota.lending_limit.map(|limit| amount(&quota.name, limit));
                self.branches[member.0].resources.push(resource);
            }
        }
    }

    /// Adds the quota that the children give to that of a member (`updateCohortResourceNode`).
    fn sum_up(&mut self, member: Member) {
        for child in self.children(member) {
            self.sum_up(child);
            let below = self.branch(child).clone();
            for resource in &below.resources {
                let given = self.account(child, *resource).subtree - self.account(child, *resource).kept;
                self.account_mut(member, *resource).subtree += given;
            }
            let branch = &mut self.branches[member.0];
            branch.resources.extend(below.resources);
            branch.all_queues.extend(below.all_queues);
            branch.height = branch.height.max(below.height + 1);
        }
        let resources = &mut self.branches[member.0].resources;
        resources.sort_unstable();
        resources.dedup();
        for resource in resources.clone() {
            let account = self.account_mut(member, resource);
            account.kept = account.lending_limit.map_or(0, |limit| (account.subtree - limit).max(0));
        }
    }

    /// Computes what each member of a subtree could have.
    fn hand_down(&mut self, member: Member, resources: usize) {
        let mut lendable = vec![0; resources];
        for resource in (0..self.width).map(FlavorResource) {
            let of_parent = self.branch(member).parent.map(|parent| self.account(parent, resource).potential);
            let account = self.account_mut(member, resource);
            let most = account.borrowing_limit.map_or(i64::MAX, |limit| account.subtree + limit);
            account.potential = of_parent.map_or(account.subtree, |of_parent| most.min(account.kept + of_parent));
            let potential = account.potential;
            lendable[self.resource_of(resource).0] += potential;
        }
        self.branches[member.0].lendable = lendable;
        for child in self.children(member) {
            self.hand_down(child, resources);
        }
    }

    fn children(&self, member: Member) -> Vec<Member> {
        [&self.branch(member).cohorts[..], &self.branch(member).queues].concat()
    }

    pub fn members(&self) -> usize {
        self.branches.len()
    }

    pub fn flavor_resource(&self, flavor: FlavorId, resource: ResourceId) -> FlavorResource {
        FlavorResource(resource.0 * self.flavors + flavor.0)
    }

    pub fn resource_of(&self, resource: FlavorResource) -> ResourceId {
        ResourceId(resource.0 / self.flavors)
    }

    pub fn flavor_of(&self, resource: FlavorResource) -> FlavorId {
        FlavorId(resource.0 % self.flavors)
    }

    pub fn branch(&self, member: Member) -> &Branch {
        &self.branches[member.0]
    }

    pub fn account(&self, member: Member, resource: FlavorResource) -> &Account {
        &self.accounts[member.0 * self.width + resource.0]
    }

    fn account_mut(&mut self, member: Member, resource: FlavorResource) -> &mut Account {
        &mut self.accounts[member.0 * self.width + resource.0]
    }

    /// The member itself, and then its cohorts up to the root.
    pub fn path(&self, member: Member) -> impl Iterator<Item = Member> {
        std::iter::successors(Some(member), |member| self.branch(*member).parent)
    }

    pub fn root(&self, member: Member) -> Member {
        self.path(member).last().unwrap_or(member)
    }

    /// What a member may use besides its usage.
    pub fn available(&self, member: Member, resource: FlavorResource) -> i64 {
        self.balance(member, resource).max(0)
    }

    /// Negative if a quota was lowered below its usage.
    fn balance(&self, member: Member, resource: FlavorResource) -> i64 {
        let account = self.account(member, resource);
        let Some(parent) = self.branch(member).parent else { return account.subtree - account.usage };
        let mut from_parent = self.balance(parent, resource);
        if let Some(limit) = account.borrowing_limit {
            let given = account.subtree - account.kept;
            let taken = (account.usage - account.kept).max(0);
            from_parent = from_parent.min(given - taken + limit);
        }
        account.local_available() + from_parent
    }

    /// Adds amounts to the usage of a queue, or subtracts them (`sign` is -1).
    pub fn count(&mut self, queue: Member, amounts: &Amounts, sign: i64) {
        for (resource, amount) in amounts {
            let mut change = sign * amount;
            let mut next = Some(queue);
            while let Some(member) = next.filter(|_| change != 0) {
                let account = self.account_mut(member, *resource);
                let taken = (account.usage - account.kept).max(0);
                account.usage += change;
                change = (account.usage - account.kept).max(0) - taken;
                next = self.branch(member).parent;
            }
        }
    }

    /// Whether a member uses more than its own quota of one of these resources.
    pub fn borrows_any(&self, member: Member, resources: &[FlavorResource]) -> bool {
        resources.iter().any(|resource| self.account(member, *resource).borrows_with(0))
    }

    /// The height of the lowest subtree whose quota has room for a further amount, or else of the
    /// whole tree. Also returns whether that subtree has a parent
    /// (`FindHeightOfLowestSubtreeThatFits`).
    pub fn borrowing_level(&self, queue: Member, resource: FlavorResource, amount: i64) -> (usize, bool) {
        let mut rest = amount;
        for member in self.path(queue) {
            let account = self.account(member, resource);
            if !account.borrows_with(rest) {
                return (self.branch(member).height, self.branch(member).parent.is_some());
            }
            rest -= account.local_available();
        }
        (self.branch(self.root(queue)).height, false)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tests::{cluster_queue, setup};

    #[test]
    fn a_queue_lends_and_borrows_within_its_limits() {
        let in_cohort = json!({ "cohortName": "all" });
        let lender = cluster_queue("a", json!({ "nominalQuota": 10, "lendingLimit": 4 }), in_cohort.clone());
        let borrower = cluster_queue("b", json!({ "nominalQuota": 2, "borrowingLimit": 3 }), in_cohort);
        let mut quotas = Quotas::new(&setup(&[lender, borrower]));
        let cpu = FlavorResource(0);
        let available = |quotas: &Quotas| [0, 1].map(|queue| quotas.available(Member(queue), cpu) / 1000);
        let cores = |count: i64| Amounts::from_iter([(cpu, count * 1000)]);
        assert_eq!(available(&quotas), [12, 5]);
        quotas.count(Member(0), &cores(8), 1);
        assert_eq!(available(&quotas), [4, 4]);
        quotas.count(Member(1), &cores(4), 1);
        quotas.count(Member(0), &cores(8), -1);
        assert_eq!(available(&quotas), [8, 1]);
        assert_eq!([0, 1].map(|queue| quotas.borrowing_level(Member(queue), cpu, 1000)), [(0, true), (1, false)]);
    }
}
