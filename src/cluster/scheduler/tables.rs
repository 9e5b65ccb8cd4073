//! Stores results of plugins between scheduling cycles. It contains only results that depend on
//! nothing but the node and the pod's requirements for a node. They are computed again only for
//! nodes that have changed. (Upstream filters and scores every node for every pod.)
//!
//! There is one table per profile and [`NodeRequirements`](super::pods::NodeRequirements). Pods of
//! many workloads share a table, because labels, spread constraints and pod affinity are not part
//! of these requirements. The plugins fill the tables themselves. A test checks that decisions
//! based on tables equal those of the simple version (`tests.rs`).

use std::cell::OnceCell;

use clustersim_base::{Map, Order};

use super::nodes::{NodeTable, Slot};
use super::plugins::{Cycle, Filter, PluginId};
use super::profile::Profile;
use super::refusal::NodeRejections;
use super::ring::Ring;

/// The tables in use, by profile and requirements.
#[derive(Clone, Default)]
pub struct ResultTables {
    tables: Map<(u32, u32), Table>,
    /// Number of requests for a table so far.
    uses: u64,
}

/// Maximum number of tables. A table takes about 30 bytes per node. The least recently used one is
/// dropped.
const MAX_TABLES: usize = 64;

/// The results for one profile and one set of requirements, by slot. Values of slots without a node
/// are meaningless.
#[derive(Clone)]
pub struct Table {
    /// The state of the cluster that the results are based on: the epoch, and the number of changed
    /// nodes since its start.
    epoch: u64,
    seen: usize,
    /// The [`NodeTable::image_value`] of each of the pod's images. It affects the scores of all
    /// nodes.
    images: Vec<Option<(i64, bool)>>,
    /// Value of [`ResultTables::uses`] at the last use.
    used: u64,
    /// Whether the node passes the filters.
    fits: Vec<bool>,
    /// The weighted sums of the scores that are not normalised.
    sums: Vec<i64>,
    /// The raw scores of the plugins that normalise over the feasible nodes.
    raw: Vec<Raw>,
    /// A compact copy of `fits` and `sums`. `None` if a sum is too large for it.
    ring: Option<Ring>,
    /// The value of [`EpochChanges::orders`] that `ring` is based on.
    orders: u64,
    /// Why no node fits. Many pending pods fail one after the other while no node changes.
    refusal: OnceCell<NodeRejections>,
}

/// The raw scores of one plugin.
#[derive(Clone)]
pub struct Raw {
    pub plugin: PluginId,
    pub scores: Vec<i64>,
    /// Number of scores other than 0. If it is 0, the plugin does not prefer any node.
    pub nonzero: usize,
}

impl ResultTables {
    /// The table for a pod, updated to the current state of the cluster. `filters` are the filters
    /// of the pod.
    pub fn get<'f, 'a: 'f>(
        &mut self,
        profile: &Profile,
        cycle: Cycle<'a>,
        filters: impl Iterator<Item = &'f dyn Filter> + Clone,
    ) -> &Table {
        self.uses += 1;
        let key = (profile.number(), cycle.pod.shape.requirements_id);
        if !self.tables.contains_key(&key) && self.tables.len() >= MAX_TABLES {
            let oldest = self
                .tables
                .iter()
                .min_by_key(|(_, table)| table.used)
                .map(|(key, _)| *key)
                .expect("the list of tables is not empty");
            self.tables.remove(&oldest);
        }
        let table = self.tables.entry(key).or_insert_with(Table::new);
        table.used = self.uses;
        table.update(profile, cycle, filters);
        table
    }
}

impl Table {
    fn new() -> Table {
        // No cluster has this epoch, so the first use computes everything.
        Table {
            epoch: u64::MAX,
            seen: 0,
            images: Vec::new(),
            used: 0,
            fits: Vec::new(),
            sums: Vec::new(),
            raw: Vec::new(),
            ring: None,
            orders: 0,
            refusal: OnceCell::new(),
        }
    }

    pub fn fits(&self, slot: Slot) -> bool {
        self.fits[slot.index()]
    }

    pub fn sum(&self, slot: Slot) -> i64 {
        self.sums[slot.index()]
    }

    pub fn ring(&self) -> Option<&Ring> {
        self.ring.as_ref()
    }

    pub fn raw(&self, plugin: PluginId) -> Option<&Raw> {
        self.raw.iter().find(|raw| raw.plugin == plugin)
    }

    /// Why the filters of the table reject all nodes. Calls `collect` once for each state of the
    /// nodes.
    pub fn refusal(&self, collect: impl FnOnce() -> NodeRejections) -> &NodeRejections {
        self.refusal.get_or_init(collect)
    }

    fn update<'f, 'a: 'f>(
        &mut self,
        profile: &Profile,
        cycle: Cycle<'a>,
        filters: impl Iterator<Item = &'f dyn Filter> + Clone,
    ) {
        let nodes = cycle.snapshot.nodes();
        let changes = nodes.changes();
        if self.epoch == changes.epoch && self.seen == changes.slots.len() {
            return;
        }
        self.refusal.take();
        let changed = &changes.slots[self.seen.min(changes.slots.len())..];
        let images = || cycle.pod.shape.images.iter().map(|name| nodes.image_value(name));
        // If many nodes have changed, it is faster to process all of them over the columns.
        let all =
            self.epoch != changes.epoch || changed.len() * 4 > nodes.len() || !images().eq(self.images.iter().copied());
        if all {
            self.images = images().collect();
            self.fits = vec![false; nodes.slots()];
            self.sums = vec![0; nodes.slots()];
            self.raw.clear();
            self.evaluate(profile, cycle, filters, nodes.order(), nodes);
            self.ring = Some(Ring::new(nodes.len()));
            self.copy_to_ring(nodes.order(), nodes);
        } else {
            self.fits.resize(nodes.slots(), false);
            self.sums.resize(nodes.slots(), 0);
            self.raw.iter_mut().for_each(|raw| raw.scores.resize(nodes.slots(), 0));
            let mut exist: Vec<Slot> =
                changed.iter().copied().filter(|slot| nodes.info(*slot).object.is_some()).collect();
            exist.order();
            exist.dedup();
            self.evaluate(profile, cycle, filters, &exist, nodes);
            if self.orders == changes.orders {
                self.copy_to_ring(&exist, nodes);
            } else {
                self.ring = Some(Ring::new(nodes.len()));
                self.copy_to_ring(nodes.order(), nodes);
            }
        }
        (self.epoch, self.seen, self.orders) = (changes.epoch, changes.slots.len(), changes.orders);
    }

    fn copy_to_ring(&mut self, slots: &[Slot], nodes: &NodeTable) {
        let Some(ring) = &mut self.ring else { return };
        let zones = nodes.zones();
        let is_copied = slots.iter().all(|&slot| {
            let sum = self.fits[slot.index()].then(|| self.sums[slot.index()]);
            ring.set(nodes.position(slot), sum, zones.value(slot))
        });
        if !is_copied {
            self.ring = None;
        }
    }

    /// Runs the plugins for these nodes. Each node must occur only once.
    fn evaluate<'f, 'a: 'f>(
        &mut self,
        profile: &Profile,
        cycle: Cycle<'a>,
        filters: impl Iterator<Item = &'f dyn Filter>,
        slots: &[Slot],
        nodes: &NodeTable,
    ) {
        let mut fit = vec![true; slots.len()];
        for filter in filters {
            filter.filter_all(slots, nodes, &mut fit);
        }
        for (slot, fit) in slots.iter().zip(fit) {
            self.fits[slot.index()] = fit;
            self.sums[slot.index()] = 0;
        }
        let mut scores = vec![0; slots.len()];
        for (plugin, weight) in profile.scores().iter().filter(|(plugin, _)| plugin.is_of_node()) {
            let Some(score) = plugin.pre_score(cycle, slots) else { continue };
            score.score_all(slots, nodes, &mut scores);
            if score.is_normalized() {
                self.keep_raw(plugin.id(), slots, &scores);
            } else {
                for (slot, score) in slots.iter().zip(&scores) {
                    self.sums[slot.index()] += weight * score;
                }
            }
        }
    }

    fn keep_raw(&mut self, plugin: PluginId, slots: &[Slot], scores: &[i64]) {
        let at = self.raw.iter().position(|raw| raw.plugin == plugin).unwrap_or_else(|| {
            self.raw.push(Raw { plugin, scores: vec![0; self.sums.len()], nonzero: 0 });
            self.raw.len() - 1
        });
        let Raw { scores: kept, nonzero, .. } = &mut self.raw[at];
        for (slot, score) in slots.iter().zip(scores) {
            let before = std::mem::replace(&mut kept[slot.index()], *score);
            *nonzero = *nonzero + usize::from(*score != 0) - usize::from(before != 0);
        }
    }
}

/// The changes since the last epoch, from which tables are updated.
#[derive(Clone, Default)]
pub struct EpochChanges {
    /// Increases when all results must be computed again: a node was removed, or `slots` became
    /// too long.
    pub epoch: u64,
    /// Increases when the order of the nodes changes.
    pub orders: u64,
    /// The nodes that changed since the start of the epoch. A node can occur several times.
    pub slots: Vec<Slot>,
}

impl EpochChanges {
    pub fn node(&mut self, slot: Slot, nodes: usize) {
        // Limits the memory. All tables are computed again once.
        if self.slots.len() > 4 * nodes + 4096 {
            self.start_epoch();
        }
        self.slots.push(slot);
    }

    pub fn start_epoch(&mut self) {
        self.epoch += 1;
        self.slots.clear();
    }
}
