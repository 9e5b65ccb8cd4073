//! One pass of the disruption controller: finds the next nodes to remove, and the reason why each
//! other node stays (upstream `pkg/controllers/disruption`). It changes nothing but the [`Fit`] and
//! returns all that it finds.
//!
//! Consolidation begins with the node that has the highest price per pod. A pod weighs more if it
//! has a higher priority or deletion cost. A node that a pass does not reach keeps its last reason.

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Duration, Name, Order, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::scaling::{Removal, Stay};

use super::budget;
use super::claim::Claim;
use super::events::Setting;
use super::fleet::{PoolMachine, PoolMachines};
use super::hosts::HostNodes;
use super::market::{Market, Mover};
use super::packing::{Packing, PackingTrial, PodPlace, Purpose};
use super::pods::NODE_COST;
use super::pool::Consolidation;
use super::preferences::preferring_field;
use super::savings::{self, Candidate, PriceAndCost};
use crate::Fit;

/// Maximum number of nodes that one consolidation replaces.
const NODES_MAX: usize = 100;

/// The methods of finding nodes to remove, in the order in which a pass tries them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Method {
    Empty,
    Drift,
    Several,
    Single,
}

impl Method {
    pub const ALL: [Method; 4] = [Method::Empty, Method::Drift, Method::Several, Method::Single];

    pub fn removal(self) -> Removal {
        match self {
            Method::Empty => Removal::Empty,
            Method::Drift => Removal::Drifted,
            Method::Several | Method::Single => Removal::Underutilized,
        }
    }
}

/// Nodes to remove, and their replacements.
#[derive(Clone)]
pub struct Command {
    pub method: Method,
    pub nodes: Vec<Name>,
    pub claims: Vec<Claim>,
    /// Where their pods would go.
    pub moves: Vec<(Key, MoveTarget)>,
}

#[derive(Clone)]
pub enum MoveTarget {
    Node(Name),
    Claim(usize),
}

/// The cluster during a pass.
pub struct DisruptionSurvey<'a> {
    pub now: Time,
    pub market: &'a Market,
    pub fleet: &'a PoolMachines,
    pub cache: &'a Cache,
    pub fit: &'a mut Fit,
    pub hosts: HostNodes,
    /// See [`PackingTrial`].
    pub left: Vec<Vec<i64>>,
    pub draw: usize,
    pub spot_to_spot: bool,
    pub planted: Planted,
    pub found: SurveyFindings,
}

/// What a pass finds besides its command.
pub struct SurveyFindings {
    /// Why each node stays, in the order of the fleet. `None` if the pass has not come to it.
    pub stays: Vec<Option<Stay>>,
    /// The new values of [`PoolMachine::verdict`].
    pub verdicts: Vec<(Name, Stay)>,
    /// When the result may change even if the cluster does not.
    pub holds_until: Time,
}

/// The nodes that each method may remove, in its order, and the figures of each pool.
#[derive(Default)]
pub struct Candidates<'a> {
    empty: Vec<Candidate<'a>>,
    drifted: Vec<Candidate<'a>>,
    used: Vec<Candidate<'a>>,
    pools: Vec<PoolTally>,
}

#[derive(Clone, Default)]
struct PoolTally {
    initialized: u64,
    /// The initialised nodes that are not Ready or are being removed.
    disrupted: u64,
    weight: PriceAndCost,
}

/// A pool's budget for one reason.
#[derive(Clone, Copy)]
struct Allowance {
    all: u64,
    left: u64,
}

impl<'a> DisruptionSurvey<'a> {
    /// `expected` are the hosts on which pods are expected, and `exhausted` the
    /// PodDisruptionBudgets that allow no disruption.
    pub fn candidates(&mut self, expected: &SortedSet<usize>, exhausted: &SortedSet<Key>) -> Candidates<'a> {
        let mut all =
            Candidates { pools: vec![PoolTally::default(); self.market.pools.len()], ..Candidates::default() };
        for (rank, (name, member)) in self.fleet.iter().enumerate() {
            if member.is_settling(self.market, self.now) {
                self.wake_at(member.consolidatable_at(self.market));
            }
            let stay = self.classify((rank, name, member), expected, exhausted, &mut all).err();
            self.found.stays.push(stay);
        }
        for nodes in [&mut all.empty, &mut all.used] {
            nodes.order_by(|one, other| other.weight.ratio().total_cmp(&one.weight.ratio()));
        }
        all.drifted.order_by_key(|it| (!it.movers.is_empty(), it.member.drifted.map(|(since, _)| since)));
        all
    }

    fn classify(
        &mut self,
        (rank, name, member): (usize, &'a Name, &'a PoolMachine),
        expected: &SortedSet<usize>,
        exhausted: &SortedSet<Key>,
        all: &mut Candidates<'a>,
    ) -> Result<(), Stay> {
        let pool = member.pool.ok_or_else(|| Setting::NoPool.stay())?;
        member.initialized.ok_or(Stay::NotInitialized)?;
        let (tally, settings) = (&mut all.pools[pool], &self.market.pools[pool].pool);
        tally.initialized += 1;
        tally.disrupted += u64::from(member.is_going() || !member.is_ready);
        let Some((host, tenants)) = self.hosts.position(name).zip(member.tenants.as_ref()) else { return Ok(()) };
        let weight = PriceAndCost { dollars: member.instance.price.unwrap_or_default().dollars(), cost: tenants.cost };
        tally.weight += weight;
        if member.is_protected || settings.is_static {
            return Err(if member.is_protected { Setting::Annotation } else { Setting::Static }.stay());
        }
        let candidate = Candidate { name, member, rank, pool, host, weight, movers: &tenants.movers };
        let blocker = tenants.blocker(self.now, exhausted);
        let is_nominated = self.now < member.nominated_until || expected.contains(&host);
        self.wake_at(member.nominated_until);
        if member.drifted.is_some() && !is_nominated && (blocker.is_none() || member.grace_period().is_some()) {
            all.drifted.push(candidate);
        }
        if let Some((stay, until)) = blocker {
            self.wake_at(until);
            return Err(stay);
        }
        if is_nominated {
            return Err(Stay::Nominated);
        }
        let lasts: Duration = settings.consolidate_after.ok_or_else(|| Setting::Never.stay())?;
        let is_empty = tenants.cost <= NODE_COST;
        if !is_empty && settings.policy == Consolidation::WhenEmpty {
            return Err(Setting::WhenEmpty.stay());
        }
        if self.now < member.consolidatable_at(self.market) {
            return Err(Stay::Waits { setting: "consolidateAfter".into(), lasts });
        }
        if is_empty { &mut all.empty } else { &mut all.used }.push(candidate);
        Ok(())
    }

    fn wake_at(&mut self, at: Time) {
        if at > self.now {
            self.found.holds_until = self.found.holds_until.min(at);
        }
    }

    fn allowances(&self, all: &Candidates, method: Method) -> Vec<Allowance> {
        let allowance = |(pool, tally): (usize, &PoolTally)| {
            let budgets = &self.market.pools[pool].pool.budgets;
            let allowed = budget::allowed(budgets, budget::unix(self.now), tally.initialized, method.removal());
            let all =
                allowed.unwrap_or(Some(0)).filter(|_| !self.planted.has(Bug::NodeBudgetIgnored)).unwrap_or(u64::MAX);
            Allowance { all, left: all.saturating_sub(tally.disrupted) }
        };
        all.pools.iter().enumerate().map(allowance).collect()
    }

    fn wake_for_budgets(&mut self, pool: usize) {
        self.market.pools[pool].pool.budgets.iter().for_each(|budget| self.wake_at(budget.next_change(self.now)));
    }

    /// The first nodes that the budgets allow together.
    fn within_budgets(&mut self, nodes: &[Candidate<'a>], allowances: &[Allowance]) -> Vec<Candidate<'a>> {
        let (mut counts, mut allowed) = (vec![0; allowances.len()], Vec::new());
        for node in nodes {
            if counts[node.pool] < allowances[node.pool].left {
                allowed.push(*node);
            } else if counts[node.pool] == allowances[node.pool].left {
                self.wake_for_budgets(node.pool);
            }
            counts[node.pool] += 1;
        }
        allowed
    }

    pub fn find(&mut self, all: &Candidates<'a>, method: Method) -> Option<Command> {
        let allowances = self.allowances(all, method);
        let over_budget = |node: &Candidate| Stay::NodeBudget { allowed: allowances[node.pool].all as u32 };
        let nodes = all.for_method(method);
        let allowed = self.within_budgets(nodes, &allowances);
        match method {
            Method::Empty => {
                nodes.iter().for_each(|node| self.found.stays[node.rank] = Some(over_budget(node)));
                (!allowed.is_empty()).then(|| deletion(method, &allowed))
            }
            Method::Drift => {
                nodes.iter().for_each(|node| self.found.stays[node.rank] = Some(over_budget(node)));
                nodes.iter().filter(|node| allowances[node.pool].left > 0).find_map(|node| {
                    let result = self
                        .simulate(&[*node], Purpose::Provisioning)
                        .and_then(|it| self.command(method, &[*node], it));
                    result.map_err(|kept| self.found.stays[node.rank] = Some(kept.stay())).ok()
                })
            }
            Method::Several => self.several(all, &allowed[..allowed.len().min(NODES_MAX)]),
            Method::Single => in_turns(nodes, allowances.len()).into_iter().find_map(|node| {
                let budget = (allowances[node.pool].left == 0).then(|| over_budget(&node));
                let stay = match self.single(all, node, budget) {
                    Ok(command) => return Some(command),
                    Err(stay) => stay,
                };
                if node.member.verdict.as_ref() != Some(&stay) {
                    self.found.verdicts.push((node.name.clone(), stay.clone()));
                }
                self.found.stays[node.rank].get_or_insert(stay);
                None
            }),
        }
    }

    /// Finds by binary search the longest prefix of the list that can be removed together.
    fn several(&mut self, all: &Candidates, nodes: &[Candidate]) -> Option<Command> {
        let (mut least, mut most, mut best) = (2, nodes.len(), None);
        while least <= most {
            let count = usize::midpoint(least, most);
            let mut consolidate = |purpose| self.consolidate(all, Method::Several, &nodes[..count], purpose).ok();
            match consolidate(Purpose::Estimate).and_then(|_| consolidate(Purpose::Consolidation)) {
                Some(command) => (best, least) = (Some(command), count + 1),
                None => most = count - 1,
            }
        }
        best
    }

    /// `budget` is the reason to stay if the pool's budget is used up. Most nodes fail the
    /// estimate, and need no full simulation.
    fn single(&mut self, all: &Candidates, node: Candidate, budget: Option<Stay>) -> Result<Command, Stay> {
        let verdict = &node.member.verdict;
        let result = match (self.consolidate(all, Method::Single, &[node], Purpose::Estimate), verdict) {
            (Err(Kept::By(Stay::NoRoom { pod, .. })), Some(old @ Stay::NoRoom { pod: same, .. })) if pod == *same => {
                return Err(old.clone());
            }
            (Ok(_), Some(old)) if *verdict == budget => return Err(old.clone()),
            // An estimate does not collect the reasons why a pod has no room.
            (Ok(_) | Err(Kept::By(Stay::NoRoom { .. })), _) => {
                self.consolidate(all, Method::Single, &[node], Purpose::Consolidation)
            }
            (kept, _) => kept,
        };
        match result {
            Ok(command) => budget.map_or(Ok(command), Err),
            Err(Kept::By(stay)) => Err(self.preference(all, node, &stay).unwrap_or(stay)),
            // One starting node must not change the reasons of all others.
            Err(Kept::ForNow) => Err(verdict.clone().unwrap_or(Stay::Queued)),
        }
    }

    /// The preference of a pod that keeps a node, if the node could go without preferences.
    fn preference(&mut self, all: &Candidates, node: Candidate, stay: &Stay) -> Option<Stay> {
        let blamed = match stay {
            Stay::NoCheaperNode { pod, .. } => Some(pod),
            Stay::SeveralReplacements { .. } | Stay::FewSpotTypes { .. } => None,
            stay if *stay == Setting::SpotToSpot.stay() => None,
            _ => return None,
        };
        let preferring = node.movers.iter().filter(|it| it.attempts.len() > 1 && !self.market.ignores_preferences);
        let preferring = preferring.filter_map(|it| Some((&it.info.key, preferring_field(&it.info.pod().spec)?)));
        let (pod, field) = preferring.min_by_key(|(pod, _)| Some(*pod) != blamed)?;
        let movers: Vec<Mover> = node.movers.iter().map(|it| Mover { is_relaxed: true, ..it.clone() }).collect();
        let relaxed = [Candidate { movers: &movers, ..node }];
        self.consolidate(all, Method::Single, &relaxed, Purpose::Estimate).ok()?;
        self.consolidate(all, Method::Single, &relaxed, Purpose::Consolidation).ok()?;
        Some(Stay::Preference { pod: pod.clone(), field: field.into() })
    }

    fn consolidate(
        &mut self,
        all: &Candidates,
        method: Method,
        nodes: &[Candidate],
        purpose: Purpose,
    ) -> Result<Command, Kept> {
        let mut simulated = self.simulate(nodes, purpose)?;
        let homeless = simulated.homeless(nodes[0].member.blamed_pod());
        let price = match (&mut simulated.packing.claims[..], homeless) {
            ([claim], Some(pod)) => {
                let offers = &self.market.pools[claim.pool];
                savings::keep_cheaper(claim, offers, nodes, pod, self.spot_to_spot).map_err(Kept::By)?;
                claim.sizes(offers).map(|(.., price)| price).min().unwrap_or_default().dollars()
            }
            ([], _) => 0.0,
            (claims, _) => return Err(Kept::By(Stay::SeveralReplacements { nodes: claims.len() as u32 })),
        };
        let saved_share = 1.0 - price / nodes.iter().map(|node| node.weight.dollars).sum::<f64>();
        for node in nodes.iter().filter(|node| self.market.pools[node.pool].pool.policy == Consolidation::Balanced) {
            node.member.instance.price.ok_or(Kept::By(Stay::UnknownPrice))?;
            let mut moved = PriceAndCost::default();
            nodes.iter().filter(|other| other.pool == node.pool).for_each(|other| moved += other.weight);
            moved.dollars *= saved_share;
            savings::balance(moved, all.pools[node.pool].weight).map_err(Kept::By)?;
        }
        self.command(method, nodes, simulated)
    }

    /// Finds places for the pods of these nodes.
    fn simulate<'n>(&mut self, nodes: &[Candidate<'n>], purpose: Purpose) -> Result<Simulated<'n>, Kept> {
        let (mark, mut left, mut pods) = (self.fit.mark(), self.left.clone(), Vec::<&Mover>::new());
        for node in nodes {
            self.hosts.close(node.host);
            left[node.pool]
                .iter_mut()
                .zip(&node.member.usage)
                .for_each(|(left, used)| *left = left.saturating_add(*used));
            pods.extend(node.movers);
            if purpose != Purpose::Estimate {
                self.fit.remove_node(node.name);
            }
        }
        if nodes.len() > 1 {
            pods.order_by(|one, other| one.order(other));
        }
        let (market, cache, draw) = (self.market, self.cache, self.draw);
        let packing =
            PackingTrial { purpose, market, cache, hosts: &mut self.hosts, fit: self.fit, left, draw }.pack(&pods, &[]);
        self.hosts.undo();
        self.fit.undo(mark);
        for (pod, place) in pods.iter().zip(&packing.places) {
            if let PodPlace::Nowhere(reasons) = place {
                let reasons = super::events::listed(reasons).into();
                return Err(Kept::By(Stay::NoRoom { pod: pod.info.key.clone(), reasons }));
            }
        }
        Ok(Simulated { pods, packing })
    }

    fn command(
        &self,
        method: Method,
        nodes: &[Candidate],
        Simulated { pods, packing }: Simulated,
    ) -> Result<Command, Kept> {
        let mut moves = Vec::new();
        for (pod, place) in pods.iter().zip(packing.places) {
            let target = match place {
                PodPlace::Host(at) if self.hosts.all[at].is_initialized => {
                    MoveTarget::Node(self.hosts.all[at].name.clone())
                }
                PodPlace::Claim(at) => MoveTarget::Claim(at),
                PodPlace::Host(_) | PodPlace::Nowhere(_) => return Err(Kept::ForNow),
            };
            moves.push((pod.info.key.clone(), target));
        }
        Ok(Command { claims: packing.claims, moves, ..deletion(method, nodes) })
    }

    /// Checks a consolidation again after its wait (upstream `validation.go`). Empty nodes are
    /// judged one by one.
    pub fn validate(&mut self, all: &Candidates<'a>, earlier: &Command) -> Option<Command> {
        let method = earlier.method;
        let names: SortedSet<&Name> = earlier.nodes.iter().collect();
        let nodes: Vec<Candidate> =
            all.for_method(method).iter().filter(|node| names.contains(node.name)).copied().collect();
        let nodes = self.within_budgets(&nodes, &self.allowances(all, method));
        if method == Method::Empty || nodes.len() < names.len() {
            return (method == Method::Empty && !nodes.is_empty()).then(|| deletion(method, &nodes));
        }
        let mut command =
            self.simulate(&nodes, Purpose::Consolidation).and_then(|it| self.command(method, &nodes, it)).ok()?;
        match (&earlier.claims[..], &mut command.claims[..]) {
            ([], []) => Some(command),
            ([old], [new]) if old.pool == new.pool => {
                let offers = &self.market.pools[new.pool];
                let was_spot = old.clone().insist_on_spot(offers);
                let is_alike = new.insist_on_spot(offers) == was_spot;
                new.choice.sizes.iter_mut().zip(&old.choice.sizes).for_each(|(new, old)| *new &= old);
                let wanted = old.choice.sizes.iter().filter(|is| **is).count();
                (is_alike && new.sizes(offers).count() == wanted).then_some(command)
            }
            _ => None,
        }
    }
}

/// The pods of some nodes, each of which has found a place.
struct Simulated<'a> {
    pods: Vec<&'a Mover>,
    packing: Packing,
}

impl<'a> Simulated<'a> {
    /// A pod that needs a new node. This is `last` if possible, so that a recorded reason stays the
    /// same, and else the last such pod in the order of packing.
    fn homeless(&self, last: Option<&Key>) -> Option<&'a Key> {
        let all = self.pods.iter().zip(&self.packing.places).filter(|(_, place)| matches!(place, PodPlace::Claim(_)));
        let mut keys = all.rev().map(|(pod, _)| &pod.info.key);
        keys.clone().find(|key| Some(*key) == last).or_else(|| keys.next())
    }
}

/// Why a simulation does not remove its nodes.
enum Kept {
    By(Stay),
    /// The result depends on a node that is still starting.
    ForNow,
}

impl Kept {
    fn stay(self) -> Stay {
        if let Kept::By(stay) = self { stay } else { Stay::Queued }
    }
}

impl<'a> Candidates<'a> {
    fn for_method(&self, method: Method) -> &[Candidate<'a>] {
        match method {
            Method::Empty => &self.empty,
            Method::Drift => &self.drifted,
            Method::Several | Method::Single => &self.used,
        }
    }
}

fn deletion(method: Method, nodes: &[Candidate]) -> Command {
    Command {
        method,
        nodes: nodes.iter().map(|node| node.name.clone()).collect(),
        claims: Vec::new(),
        moves: Vec::new(),
    }
}

/// The first node of each pool, then the second of each, and so on.
fn in_turns<'a>(nodes: &[Candidate<'a>], pools: usize) -> Vec<Candidate<'a>> {
    let (mut counts, mut turns) = (vec![0; pools], Vec::with_capacity(nodes.len()));
    for node in nodes {
        counts[node.pool] += 1;
        turns.push((counts[node.pool], *node));
    }
    turns.order_by_key(|(turn, _)| *turn);
    turns.into_iter().map(|(_, node)| node).collect()
}
