//! Chooses the flavors for the head of a queue (`scheduler/flavorassigner`).

use std::cmp::Reverse;

use clustersim_protocol::wire::queueing::Hold;
use smallvec::SmallVec;

use crate::preemption::{Need, Target};
use crate::quota::{Amounts, FlavorResource, Member, add_to, amount_in};
use crate::setup::specs::{Fungibility, Preference, Search, Victims};
use crate::setup::{FlavorId, quantity};
use crate::topology::{Domains, Occupancy, SetRequest};
use crate::{Kueue, WorkloadId};

/// How a workload can get its flavors, from the worst to the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mode {
    NoFit,
    Preempt,
    Fit,
}

/// The same for one resource in one flavor.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Way {
    NoFit,
    NoCandidates,
    Preempt,
    Reclaim,
    Fit,
}

/// `granularMode`
#[derive(Clone, Copy)]
struct Rating {
    way: Way,
    /// 0 without borrowing, and else the height of the cohort that lends.
    borrowing: usize,
}

/// Why a flavor does not fit as it is.
#[derive(Clone)]
pub enum Lack {
    Quota(FlavorResource, i64),
    TooLarge(FlavorResource),
    Other(Hold),
}

/// The flavors for all requests of a workload.
#[derive(Clone)]
pub struct Assignment {
    pub mode: Mode,
    pub borrowing: usize,
    /// The flavor for each [request](crate::demand::Class::requests).
    pub flavors: SmallVec<FlavorId, 2>,
    /// For each request, the position of the flavor with which the next search begins.
    pub next_flavors: SmallVec<usize, 2>,
    pub quota: Amounts,
    /// The resources for which others must be preempted.
    pub contested: SmallVec<FlavorResource, 4>,
    /// The pod sets that use a topology, and their domains once these are known.
    pub set_requests: Vec<SetRequest>,
    pub domains: Vec<Domains>,
    pub lacks: SmallVec<Lack, 2>,
    pub targets: Vec<Target>,
}

/// One flavor for one request.
struct Offer {
    flavor: FlavorId,
    rating: Rating,
    borrowing: usize,
    contested: SmallVec<FlavorResource, 4>,
}

impl Rating {
    fn is_preferred_to(self, other: Rating, fungibility: Fungibility) -> bool {
        if self.way == Way::NoFit || other.way == Way::NoFit {
            return self.way != Way::NoFit;
        }
        match fungibility.preference {
            Preference::BorrowingOverPreemption => {
                (self.way, Reverse(self.borrowing)) > (other.way, Reverse(other.borrowing))
            }
            Preference::PreemptionOverBorrowing => {
                (Reverse(self.borrowing), self.way) > (Reverse(other.borrowing), other.way)
            }
        }
    }

    /// The opposite of `shouldTryNextFlavor`.
    fn ends_search(self, fungibility: Fungibility) -> bool {
        let is_good_enough = match self.way {
            Way::NoFit | Way::NoCandidates => false,
            Way::Preempt | Way::Reclaim => fungibility.when_can_preempt == Search::MayStopSearch,
            Way::Fit => true,
        };
        is_good_enough && (self.borrowing == 0 || fungibility.when_can_borrow == Search::MayStopSearch)
    }
}

impl Kueue {
    /// Finds flavors, domains and victims (`getAssignments`). If `only` has flavors, no others are
    /// tried.
    pub(crate) fn assign(&mut self, id: WorkloadId, queue: Member, only: &[FlavorId]) -> Assignment {
        let mut assignment = self.assign_flavors(id, queue, only);
        if assignment.mode != Mode::NoFit {
            self.assign_domains(id, &mut assignment);
        }
        if assignment.mode == Mode::Preempt {
            let mut quota = assignment.quota.clone();
            quota.retain(|(_, amount)| *amount > 0);
            let need =
                Need { id, queue, quota: &quota, contested: &assignment.contested, sets: &assignment.set_requests };
            assignment.targets = self.find_targets(&need);
            self.assign_domains_after_preemption(&mut assignment);
        }
        assignment
    }

    fn assign_flavors(&mut self, id: WorkloadId, queue: Member, only: &[FlavorId]) -> Assignment {
        let mut assignment = Assignment {
            mode: Mode::Fit,
            borrowing: 0,
            flavors: SmallVec::new(),
            next_flavors: SmallVec::new(),
            quota: Amounts::new(),
            contested: SmallVec::new(),
            set_requests: Vec::new(),
            domains: Vec::new(),
            lacks: SmallVec::new(),
            targets: Vec::new(),
        };
        if let Some(hold) = &self.class_of(id).unfit {
            assignment.lacks.push(Lack::Other(hold.clone()));
            return Assignment { mode: Mode::NoFit, ..assignment };
        }
        for request in 0..self.class_of(id).requests.len() {
            let Some(offer) = self.search(id, queue, request, only.get(request).copied(), &mut assignment) else {
                let requests = &self.class_of(id).requests;
                assignment.next_flavors.truncate(requests.partition_point(|it| it.set < requests[request].set));
                return Assignment { mode: Mode::NoFit, ..assignment };
            };
            for (resource, amount) in &self.class_of(id).requests[request].amounts {
                add_to(&mut assignment.quota, self.quotas.flavor_resource(offer.flavor, *resource), *amount);
            }
            if offer.rating.way != Way::Fit {
                assignment.mode = Mode::Preempt;
            }
            assignment.flavors.push(offer.flavor);
            assignment.borrowing = assignment.borrowing.max(offer.borrowing);
            assignment.contested.extend(offer.contested);
        }
        assignment
    }

    /// Finds the best flavor for one request (`findFlavorForPodSets`).
    fn search(
        &mut self,
        id: WorkloadId,
        queue: Member,
        request: usize,
        only: Option<FlavorId>,
        assignment: &mut Assignment,
    ) -> Option<Offer> {
        let fungibility = self.setup.queues[queue.0].spec.flavor_fungibility;
        let flavors = self.class_of(id).requests[request].flavors.len();
        let first = self.workload(id).next_flavor(request, self.queues[queue.0].generation);
        let earlier_lacks = assignment.lacks.len();
        let mut best: Option<Offer> = None;
        let mut next = 0;
        for position in first..flavors {
            let (flavor, mismatch) = &self.class_of(id).requests[request].flavors[position];
            if mismatch.is_some() || only.is_some_and(|only| only != *flavor) {
                assignment.lacks.extend(mismatch.clone().map(Lack::Other));
                continue;
            }
            let Some(offer) = self.offer(id, queue, request, *flavor, assignment) else { continue };
            if offer.rating.ends_search(fungibility) {
                best = Some(offer);
                next = (position + 1) % flavors;
                break;
            }
            if best.as_ref().is_none_or(|best| offer.rating.is_preferred_to(best.rating, fungibility)) {
                best = Some(offer);
            }
        }
        if best.as_ref().is_some_and(|best| best.rating.way == Way::Fit) {
            assignment.lacks.truncate(earlier_lacks);
        }
        assignment.next_flavors.push(next);
        best
    }

    /// Rates a flavor by its worst resource. `None` if one does not fit.
    fn offer(
        &mut self,
        id: WorkloadId,
        queue: Member,
        request: usize,
        flavor: FlavorId,
        assignment: &mut Assignment,
    ) -> Option<Offer> {
        let fungibility = self.setup.queues[queue.0].spec.flavor_fungibility;
        let rating = Rating { way: Way::Fit, borrowing: 0 };
        let mut offer = Offer { flavor, rating, borrowing: 0, contested: SmallVec::new() };
        for position in 0..self.class_of(id).requests[request].amounts.len() {
            let (resource, amount) = self.class_of(id).requests[request].amounts[position];
            let resource = self.quotas.flavor_resource(flavor, resource);
            let amount = amount + amount_in(&assignment.quota, resource);
            let rating = self.rate(id, queue, resource, amount, &mut assignment.lacks);
            if rating.way == Way::NoFit {
                return None;
            }
            if offer.rating.is_preferred_to(rating, fungibility) {
                offer.rating = rating;
            }
            if rating.way != Way::Fit {
                offer.contested.push(resource);
            }
            offer.borrowing = offer.borrowing.max(rating.borrowing);
        }
        Some(offer)
    }

    /// `fitsResourceQuota` and `SimulatePreemption`
    fn rate(
        &mut self,
        id: WorkloadId,
        queue: Member,
        resource: FlavorResource,
        amount: i64,
        lacks: &mut SmallVec<Lack, 2>,
    ) -> Rating {
        let account = *self.quotas.account(queue, resource);
        if amount > account.potential {
            lacks.push(Lack::TooLarge(resource));
            return Rating { way: Way::NoFit, borrowing: 0 };
        }
        let (borrowing, may_reclaim) = self.quotas.borrowing_level(queue, resource, amount);
        let missing = amount - self.quotas.available(queue, resource);
        if missing <= 0 {
            return Rating { way: Way::Fit, borrowing };
        }
        lacks.push(Lack::Quota(resource, missing));
        if amount > account.nominal && !may_reclaim && !self.may_preempt_while_borrowing(queue) {
            return Rating { way: Way::NoFit, borrowing };
        }
        let quota = Amounts::from_iter([(resource, amount)]);
        let targets = self.find_targets(&Need { id, queue, quota: &quota, contested: &[resource], sets: &[] });
        if targets.is_empty() {
            return Rating { way: Way::NoCandidates, borrowing };
        }
        self.count_targets(&targets, -1);
        let (borrowing, _) = self.quotas.borrowing_level(queue, resource, amount);
        self.count_targets(&targets, 1);
        let has_own_victim = targets.iter().any(|target| target.queue == queue);
        Rating { way: if has_own_victim { Way::Preempt } else { Way::Reclaim }, borrowing }
    }

    fn may_preempt_while_borrowing(&self, queue: Member) -> bool {
        let policies = self.setup.queues[queue.0].spec.preemption;
        policies.borrow_within_cohort.policy != Victims::Never
            || (self.shares_fairly() && policies.reclaim_within_cohort != Victims::Never)
    }

    pub(crate) fn shares_fairly(&self) -> bool {
        !self.setup.configuration.fair_sharing.is_empty()
    }

    /// Looks for room in the topologies. Without room, the mode gets worse.
    fn assign_domains(&mut self, id: WorkloadId, assignment: &mut Assignment) {
        let class = self.workload(id).class;
        for (set, request) in self.classes[class.0].topologies.iter().enumerate() {
            let Some(request) = request else { continue };
            let chosen = self.classes[class.0].requests.iter().zip(&assignment.flavors);
            let mut flavors = chosen.filter(|(request, _)| request.set == set).map(|(_, flavor)| *flavor);
            match (flavors.next(), flavors.next()) {
                (Some(flavor), None) => {
                    let pods = self.classes[class.0].demand.pod_sets[set].clone();
                    assignment.set_requests.push(SetRequest { set, flavor, pods, request: request.clone() });
                }
                // A pod set must have exactly one flavor with a topology.
                (_, second) => {
                    let flavor = second.map(|flavor| self.setup.flavors[flavor.0].name.clone()).unwrap_or_default();
                    assignment.lacks.push(Lack::Other(Hold::OtherTopology { flavor }));
                    assignment.mode = Mode::NoFit;
                    return;
                }
            }
        }
        if assignment.set_requests.is_empty() {
            return;
        }
        if assignment.mode == Mode::Fit {
            match self.topologies.place_all(&assignment.set_requests, Occupancy::Present) {
                Ok(domains) => return assignment.domains = domains,
                Err(hold) => assignment.lacks.push(Lack::Other(hold)),
            }
        }
        if let Err(hold) = self.topologies.place_all(&assignment.set_requests, Occupancy::Empty) {
            assignment.lacks.retain(|lack| !matches!(lack, Lack::Other(Hold::NoRoom { .. })));
            assignment.lacks.push(Lack::Other(hold));
            assignment.mode = Mode::NoFit;
            return;
        }
        // The quota may be enough, and yet be in pieces on the nodes.
        assignment.mode = Mode::Preempt;
        let is_placed = |flavor| assignment.set_requests.iter().any(|request| request.flavor == flavor);
        let resources = assignment.quota.iter().map(|(resource, _)| *resource);
        assignment.contested.extend(resources.filter(|resource| is_placed(self.quotas.flavor_of(*resource))));
    }

    /// A workload without victims reserves the domains that it would get in an empty cluster
    /// (`updateAssignmentForTAS`).
    fn assign_domains_after_preemption(&mut self, assignment: &mut Assignment) {
        if assignment.set_requests.is_empty() {
            return;
        }
        let occupancy = if assignment.targets.is_empty() { Occupancy::Empty } else { Occupancy::Present };
        self.count_targets(&assignment.targets, -1);
        assignment.domains = self.topologies.place_all(&assignment.set_requests, occupancy).unwrap_or_default();
        self.count_targets(&assignment.targets, 1);
    }

    pub(crate) fn hold_of(&self, queue: Member, lack: &Lack) -> Hold {
        let flavor = |of| self.setup.flavors[self.quotas.flavor_of(of).0].name.clone();
        let name = |of| self.setup.resources[self.quotas.resource_of(of).0].clone();
        match lack {
            Lack::Quota(of, missing) => {
                Hold::Quota { flavor: flavor(*of), resource: name(*of), missing: quantity(&name(*of), *missing) }
            }
            Lack::TooLarge(of) => {
                let most = quantity(&name(*of), self.quotas.account(queue, *of).potential);
                Hold::TooLarge { flavor: flavor(*of), resource: name(*of), most }
            }
            Lack::Other(hold) => hold.clone(),
        }
    }
}
