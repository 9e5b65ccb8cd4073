//! The offers of all NodePools, and which of them each pod accepts.

use std::cell::RefCell;
use std::cmp::{Ordering, Reverse};
use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{Duration, Map, Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::{Kind, Object, Pod, PodSpec, Shared, Stored, Taint, TaintEffect};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::scaling::{NoNode, Offering, Refusal};
use clustersim_scheduler::{Amounts, PodInfo};

use super::offers::{Offer, OfferSet, Offers};
use super::pool::NodePool;
use super::setup::Setup;
use super::{Config, preferences};
use crate::catalog::Catalog;
use crate::{Fit, is_of_daemon_set};

/// How long a refused offering is avoided (aws/karpenter-provider-aws, `UnavailableOfferingsTTL`).
const SOLD_OUT: Duration = Duration::from_secs(180);

/// When the attempts of this many specs are stored, all are dropped. This only limits memory.
const SPECS_MAX: usize = 16_384;

/// The offers of all pools, and those that are sold out.
#[derive(Clone, Default)]
pub struct Market {
    /// The highest weight first.
    pub pools: Vec<Offers>,
    /// The refused offerings, and until when they are avoided.
    sold_out: SortedMap<Offering, (Time, Refusal)>,
    /// The labels that pods select, with their values.
    named: SortedSet<(Name, Name)>,
    /// The requests of the newest pod of each DaemonSet. Admission may have changed them.
    pub daemon_requests: Map<Name, Amounts>,
    pub ignores_preferences: bool,
    attempts: RefCell<Map<Shared<PodSpec>, Rc<[PlacementAttempt]>>>,
}

/// A pod that needs a node.
#[derive(Clone)]
pub struct Mover {
    pub info: PodInfo,
    pub attempts: Rc<[PlacementAttempt]>,
    /// Whether only the last attempt counts, which has no preferences.
    pub is_relaxed: bool,
}

/// A pod's spec with some of its preferences as requirements.
pub struct PlacementAttempt {
    spec: Shared<PodSpec>,
    pub requests: Amounts,
    /// Equal for attempts that ask the same of a node, apart from its other pods.
    pub id: u32,
    /// Whether taints with `PreferNoSchedule` keep the pod away.
    minds_soft_taints: bool,
    pub topology_keys: Vec<Name>,
    /// For each pool: the offers whose labels and taints the pod accepts.
    pub choices: Vec<Result<OfferSet, NoNode>>,
    /// One offer for each domain of topology, with the index of its pool.
    pub domains: Vec<(usize, Offer)>,
}

impl Mover {
    pub fn tried(&self) -> &[PlacementAttempt] {
        &self.attempts[if self.is_relaxed { self.attempts.len() - 1 } else { 0 }..]
    }

    /// The largest first, then the oldest (upstream `scheduling/queue.go`).
    pub fn order(&self, other: &Mover) -> Ordering {
        let size = |mover: &Mover| Reverse((mover.info.shape.requests.cpu, mover.info.shape.requests.memory));
        let age = |it: &Mover| it.info.pod().meta.creation_timestamp;
        size(self).cmp(&size(other)).then_with(|| (age(self), &self.info.key).cmp(&(age(other), &other.info.key)))
    }
}

impl PlacementAttempt {
    /// A copy of the pod with the spec of this attempt.
    pub fn applied_to(&self, pod: &PodInfo, fit: &mut Fit) -> PodInfo {
        if self.spec == pod.pod().spec {
            return pod.clone();
        }
        let pod = Pod { meta: pod.pod().meta.clone(), spec: self.spec.clone(), node: None, status: Default::default() };
        fit.pod_info(&Arc::new(Object::Pod(pod)))
    }

    pub fn untolerated<'a>(&self, taints: &'a [Taint]) -> Option<&'a Taint> {
        let mut taints =
            taints.iter().filter(|taint| self.minds_soft_taints || taint.effect != TaintEffect::PreferNoSchedule);
        taints.find(|taint| !self.spec.tolerates(taint))
    }

    fn add_pool(&mut self, offers: &Offers) {
        let why = if offers.conflict.is_some() { NoNode::NoType } else { NoNode::Requirement };
        let choice = offers.matching(&preferences::requirements(&self.spec)).map_err(why);
        if let Ok(choice) = &choice {
            let (mut sizes, pool) = (choice.sizes.clone(), self.choices.len());
            while let Some(size) = sizes.iter().position(|is| *is) {
                let mut alike = choice.clone();
                self.topology_keys.iter().for_each(|key| offers.pin(&mut alike, key, Offer { size, site: 0 }));
                for site in (0..offers.sites.len()).filter(|site| choice.sites[*site]) {
                    let mut here = (size..sizes.len()).filter(|it| alike.sizes[*it]).map(|size| Offer { size, site });
                    self.domains.extend(here.find(|it| offers.exists(*it)).map(|offer| (pool, offer)));
                }
                sizes.iter_mut().zip(alike.sizes).for_each(|(is_left, is_alike)| *is_left &= !is_alike);
            }
        }
        self.choices.push(match self.untolerated(&offers.pool.template.taints) {
            _ if offers.pool.is_static => Err(NoNode::Limit("the replicas of a static NodePool".into())),
            Some(it) => {
                Err(NoNode::Unfit(format!("node(s) had untolerated taint {{{}: {}}}", it.key, it.value).into()))
            }
            None => choice,
        });
    }
}

impl Market {
    pub fn new(ignores_preferences: bool) -> Market {
        Market { ignores_preferences, ..Market::default() }
    }

    /// Reads the NodePools and DaemonSets again. Earlier [`Mover`]s are no longer valid.
    pub fn rebuild(&mut self, cache: &Cache, catalog: &Catalog, config: &Config) {
        let sets = cache.list(Kind::DaemonSet).filter_map(|(_, stored)| stored.object.as_daemon_set());
        let mut daemons = Vec::new();
        for set in sets {
            let (spec, seen) = (&*set.spec.template.spec, self.daemon_requests.get(&set.meta.uid).cloned());
            daemons.push((spec, seen.unwrap_or_else(|| Amounts::from_list(&spec.requests()))));
        }
        let objects = cache.list(Kind::node_pool()).map(|(_, it)| &it.object).filter(|it| !it.meta().is_deleting());
        let pools = objects.filter_map(|object| NodePool::of(object));
        let mut others = Kind::of_karpenter().iter().flat_map(|kind| cache.list(*kind)).map(|(_, it)| &*it.object);
        let setup = Setup::new(config, &mut others);
        self.pools = pools.map(|pool| Offers::within(&setup, Rc::new(pool), catalog, &self.named)).collect();
        self.pools.iter_mut().for_each(|offers| offers.reserve(&daemons));
        // Among equal weights, upstream prefers the name that is later in the alphabet.
        self.pools.order_by_key(|offers| Reverse((offers.pool.weight, offers.pool.name.clone())));
        self.attempts.get_mut().clear();
        self.take_stock();
    }

    /// Notes what a new pod selects or, for a DaemonSet, requests. Returns whether that may change
    /// the offers.
    pub fn learn(&mut self, pod: &Pod) -> bool {
        let spec = &pod.spec;
        if let Some(set) = pod.meta.controller().filter(|_| is_of_daemon_set(pod)) {
            let requests = Amounts::from_list(&spec.requests());
            return self.daemon_requests.insert(set.uid.clone(), requests.clone()) != Some(requests);
        }
        let mut is_new = false;
        for requirement in preferences::requirements(spec) {
            let is_own = self.pools.iter().any(|offers| offers.own_labels.contains(&requirement.key));
            for value in requirement.values {
                is_new |= self.named.insert((requirement.key.clone(), value)) && is_own;
            }
        }
        is_new
    }

    pub fn position(&self, pool: &str) -> Option<usize> {
        self.pools.iter().position(|offers| offers.pool.name == *pool)
    }

    pub fn mover(&self, pod: &Stored, fit: &mut Fit) -> Mover {
        let (info, mut known) = (fit.pod_info(&pod.object), self.attempts.borrow_mut());
        if known.len() >= SPECS_MAX {
            known.clear();
        }
        let attempts = known.entry(info.pod().spec.clone()).or_insert_with(|| self.attempts_of(&info, fit)).clone();
        Mover { info, attempts, is_relaxed: false }
    }

    fn attempts_of(&self, pod: &PodInfo, fit: &mut Fit) -> Rc<[PlacementAttempt]> {
        let mut specs = preferences::attempts(&pod.pod().spec, self.ignores_preferences);
        let mut taints = self.pools.iter().flat_map(|offers| &offers.pool.template.taints);
        let has_soft_taints = taints.any(|taint| taint.effect == TaintEffect::PreferNoSchedule);
        specs.extend(specs.last().filter(|_| has_soft_taints).cloned());
        let mut attempts = Vec::new();
        for (number, spec) in specs.iter().enumerate() {
            let mut attempt = PlacementAttempt {
                spec: spec.clone(),
                requests: pod.shape.requests.clone(),
                id: 0,
                minds_soft_taints: has_soft_taints && number + 1 < specs.len(),
                topology_keys: preferences::topology_keys(spec),
                choices: Vec::new(),
                domains: Vec::new(),
            };
            attempt.id = attempt.applied_to(pod, fit).shape.requirements_id;
            self.pools.iter().for_each(|offers| attempt.add_pool(offers));
            attempts.push(attempt);
        }
        attempts.into()
    }

    pub fn refusal(&self, offering: &Offering) -> Option<Refusal> {
        self.sold_out.get(offering).map(|(_, why)| *why)
    }

    /// Avoids these offerings for a time. Returns its end.
    pub fn sell_out(&mut self, now: Time, refused: Vec<(Offering, Refusal)>) -> Time {
        self.sold_out.extend(refused.into_iter().map(|(offering, why)| (offering, (now + SOLD_OUT, why))));
        self.take_stock();
        now + SOLD_OUT
    }

    /// Makes those offerings available again that have been avoided long enough.
    pub fn restock(&mut self, now: Time) {
        self.sold_out.retain(|_, (until, _)| now < *until);
        self.take_stock();
    }

    fn take_stock(&mut self) {
        let is_sold_out: &dyn Fn(&Offering) -> bool = &|it| self.sold_out.contains_key(it);
        let is_sold_out = (!self.sold_out.is_empty()).then_some(is_sold_out);
        self.pools.iter_mut().for_each(|offers| offers.set_available(is_sold_out));
    }
}
