//! The search for a linearization: walks through the history of one group and keeps all
//! configurations that are possible so far.
//!
//! An operation must have taken effect when it returns. By Lowe's rule of just-in-time
//! linearization, every configuration in which it has not taken effect then tries sequences of
//! pending operations that end with it. All other pending operations wait for their own return. The
//! following rules reduce the number of sequences without changing the verdict:
//!
//! - *An operation that writes nothing takes effect as soon as it can.* It changes nothing, so the
//!   first moment after its call at which its reads match is as good as any later one.
//! - *Unrelated operations wait.* A pending operation that shares no key with the returning one,
//!   directly or through other operations, commutes with it.
//! - *A value is not overwritten while a pending operation still has to read it.* Each value is
//!   written only once, so it could never be read later.
//! - *A write whose value is never read takes effect just before another write that overwrites it
//!   without looking at the key.* This is as good as any other moment, provided that no operation
//!   requires the key to *differ* from a value.
//! - *Optional operations are used only for a purpose.* An operation is optional if it need not
//!   take effect. If it writes a single key without a condition, the next operation on that key
//!   must read it. Otherwise it was useless, and the search also covers the configuration without
//!   it. Equal optional operations form a [`Class`] and are used in the order of their calls.
//! - *If two configurations differ only in how many optional operations remain, the one with more
//!   is kept.*
//!
//! Many optional operations with conditions on several keys can still make the search too
//! expensive. It therefore runs in up to two passes. The *quick* pass uses an optional operation
//! only when a pending operation requires the value that it writes, and keeps at most [`QUICK_MAX`]
//! configurations. If it finds a linearization, the history is linearizable. Otherwise the *full*
//! pass decides.

use clustersim_base::{Map, Order, Set};

use super::prepare::{ABSENT, Code, FIRST_SEEN, NEVER, OperationGroup, Position, SearchOperation, UNSEEN, Way};

/// Codes for an absent key and for an unseen value that an optional operation wrote and that no
/// operation has used yet.
const ABSENT_UNUSED: Code = 2;
const UNSEEN_UNUSED: Code = 3;

/// Maximum number of configurations in the quick pass. Those that used the fewest optional
/// operations are kept. Histories of concurrent clients typically need some tens.
const QUICK_MAX: usize = 64;

/// The result of a search.
pub enum SearchResult {
    Possible,
    /// The item with this index cannot take effect at any time.
    Impossible(usize),
    GaveUp,
}

/// A possible state of the store and of the pending operations at some point of the history.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Configuration {
    /// The value of each key.
    state: Vec<Code>,
    /// Pending items that have taken effect, sorted.
    done: Vec<u32>,
    /// The number of items used from each class, sorted by class. Unused classes are omitted.
    used: Vec<(u32, u32)>,
}

/// Equal optional items: they need not take effect and have the same effect.
struct Class {
    ways: Vec<Way<u32, Code>>,
    /// The number of items that have been called.
    called: u32,
    /// Whether the items write exactly one key, without a condition.
    plain: bool,
    /// Whether the items require a key to have a value that they then overwrite. Such an item can
    /// take effect at most once, so its uses need not be counted.
    disables_itself: bool,
}

struct Search<'a> {
    group: &'a OperationGroup,
    /// Pending items: those that only read, and those that also write.
    observers: Vec<u32>,
    writers: Vec<u32>,
    classes: Vec<Class>,
    class_of: Vec<Option<u32>>,
    /// Called classes. `by_value` has the classes that require a certain value; `by_key` has the
    /// others, by each key that they write.
    by_value: Vec<Vec<u32>>,
    by_key: Vec<Vec<u32>>,
    /// For each value, the items that must read it and have not returned.
    pending_readers: Vec<Vec<u32>>,
    /// Whether an item writes without a condition, and no operation depends on what it writes.
    invisible: Vec<bool>,
    configurations: Vec<Configuration>,
    quick: bool,
    explored: u64,
    budget: u64,
}

/// Searches for a linearization of a group's history. Adds the number of examined configurations to
/// `explored`.
pub fn search(group: &OperationGroup, budget: u64, explored: &mut u64) -> SearchResult {
    let mut found = SearchResult::GaveUp;
    for quick in [true, false] {
        let mut search = Search::new(group, quick, budget, *explored);
        found = search.walk();
        *explored = search.explored;
        if matches!(found, SearchResult::Possible) || *explored >= budget {
            break;
        }
    }
    found
}

/// The events of an item. Events at the same position are processed in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EventKind {
    Call,
    /// Comes before the inferred returns that have the same position.
    Return,
    Inferred,
}

impl<'a> Search<'a> {
    fn new(group: &'a OperationGroup, quick: bool, budget: u64, explored: u64) -> Search<'a> {
        let keys = group.keys.len();
        let mut differs = vec![false; keys];
        let mut pending_readers = vec![Vec::new(); group.codes];
        for (number, item) in group.items.iter().enumerate() {
            for (key, _) in item.ways.iter().flat_map(|way| &way.differs) {
                differs[*key as usize] = true;
            }
            if let [way] = &item.ways[..]
                && item.returned != NEVER
            {
                for (_, value) in way.sees.iter().filter(|(_, value)| *value >= FIRST_SEEN) {
                    pending_readers[*value as usize].push(number as u32);
                }
            }
        }
        let invisible = |item: &SearchOperation| {
            let [way] = &item.ways[..] else { return false };
            let blind = way.sees.is_empty() && way.differs.is_empty();
            item.returned != NEVER
                && blind
                && way.writes.iter().all(|&(key, value)| value == UNSEEN && !differs[key as usize])
        };
        let invisible = group.items.iter().map(invisible).collect();
        let (classes, class_of) = classes(group);
        Search {
            observers: Vec::new(),
            writers: Vec::new(),
            classes,
            class_of,
            by_value: vec![Vec::new(); group.codes],
            by_key: vec![Vec::new(); keys],
            pending_readers,
            invisible,
            configurations: vec![Configuration { state: group.initial.clone(), done: Vec::new(), used: Vec::new() }],
            quick,
            explored,
            budget,
            group,
        }
    }

    fn walk(&mut self) -> SearchResult {
        let mut events: Vec<(Position, EventKind, u32)> = Vec::with_capacity(2 * self.group.items.len());
        for (number, item) in self.group.items.iter().enumerate() {
            events.push((item.called, EventKind::Call, number as u32));
            if item.returned != NEVER {
                events.push((
                    item.returned,
                    if item.answered { EventKind::Return } else { EventKind::Inferred },
                    number as u32,
                ));
            }
        }
        events.order();
        for (_, kind, item) in events {
            if kind == EventKind::Call {
                self.call(item);
                continue;
            }
            if !self.returns(item) {
                return SearchResult::GaveUp;
            }
            if self.configurations.is_empty() {
                return SearchResult::Impossible(item as usize);
            }
        }
        SearchResult::Possible
    }

    fn call(&mut self, number: u32) {
        let item = &self.group.items[number as usize];
        if let Some(class) = self.class_of[number as usize] {
            let first = self.classes[class as usize].called == 0;
            self.classes[class as usize].called += 1;
            if first {
                self.index(class);
            }
        } else if item.ways.iter().all(|way| way.writes.is_empty()) {
            self.observers.push(number);
            for configuration in &mut self.configurations {
                if item.ways.iter().any(|way| applies(way, &configuration.state)) {
                    insert(&mut configuration.done, number);
                }
            }
        } else {
            self.writers.push(number);
        }
    }

    /// Makes a class available to the search.
    fn index(&mut self, number: u32) {
        let class = &self.classes[number as usize];
        if let [way] = &class.ways[..]
            && let Some((_, value)) = way.sees.iter().find(|(_, value)| *value >= FIRST_SEEN)
        {
            self.by_value[*value as usize].push(number);
        } else {
            let mut keys: Vec<u32> = class.ways.iter().flat_map(|way| way.writes.iter().map(|(key, _)| *key)).collect();
            keys.order();
            keys.dedup();
            keys.into_iter().for_each(|key| self.by_key[key as usize].push(number));
        }
    }

    /// Processes the return of an item, which must now have taken effect. Returns `false` if the
    /// budget is used up.
    fn returns(&mut self, number: u32) -> bool {
        let mut kept = Remaining::default();
        let (done, mut next): (Vec<_>, Vec<_>) = std::mem::take(&mut self.configurations)
            .into_iter()
            .partition(|configuration| configuration.done.binary_search(&number).is_ok());
        for configuration in done {
            kept.add(configuration, number);
        }
        self.explored += kept.configurations.len() as u64;
        if !next.is_empty() {
            let related = self.related(number);
            let mut seen: Set<Configuration> = next.iter().cloned().collect();
            let mut successors = Vec::new();
            while let Some(configuration) = next.pop() {
                self.explored += 1;
                if self.explored >= self.budget {
                    return false;
                }
                self.expand(&configuration, number, &related, &mut successors);
                self.explored += successors.len() as u64;
                for successor in successors.drain(..) {
                    if successor.done.binary_search(&number).is_ok() {
                        // A write of an optional operation that is still unused could as well
                        // happen later.
                        if !successor.state.iter().any(|&value| is_unused(value)) {
                            kept.add(successor, number);
                        }
                    } else if seen.insert(successor.clone()) {
                        next.push(successor);
                    }
                }
            }
        }
        self.configurations = kept.configurations;
        if self.quick && self.configurations.len() > QUICK_MAX {
            self.configurations
                .order_by_key(|configuration| configuration.used.iter().map(|(_, count)| count).sum::<u32>());
            self.configurations.truncate(QUICK_MAX);
        }
        self.observers.retain(|&pending| pending != number);
        self.writers.retain(|&pending| pending != number);
        for way in &self.group.items[number as usize].ways {
            for (_, value) in way.sees.iter().filter(|(_, value)| *value >= FIRST_SEEN) {
                self.pending_readers[*value as usize].retain(|&pending| pending != number);
            }
        }
        true
    }

    /// The keys of the item, and all keys that pending items connect with them.
    fn related(&self, number: u32) -> Vec<bool> {
        let mut related = vec![false; self.group.keys.len()];
        let touch = |related: &mut Vec<bool>, number: u32| {
            let ways = &self.group.items[number as usize].ways;
            ways.iter().flat_map(touched).for_each(|key| related[key as usize] = true);
        };
        touch(&mut related, number);
        let connected = |ways: &[Way<u32, Code>], related: &[bool]| {
            let mut keys = ways.iter().flat_map(touched);
            let all = keys.clone().all(|key| related[key as usize]);
            !all && keys.any(|key| related[key as usize])
        };
        loop {
            let before = related.iter().filter(|related| **related).count();
            for &pending in self.observers.iter().chain(&self.writers) {
                if connected(&self.group.items[pending as usize].ways, &related) {
                    touch(&mut related, pending);
                }
            }
            for class in self.classes.iter().filter(|class| class.called > 0) {
                if connected(&class.ways, &related) {
                    class.ways.iter().flat_map(touched).for_each(|key| related[key as usize] = true);
                }
            }
            if related.iter().filter(|related| **related).count() == before {
                return related;
            }
        }
    }

    /// Finds all configurations that result from applying one more operation. The goal is that
    /// `awaited` can take effect.
    fn expand(&self, from: &Configuration, awaited: u32, related: &[bool], successors: &mut Vec<Configuration>) {
        for &number in &self.writers {
            if from.done.binary_search(&number).is_ok() {
                continue;
            }
            for way in &self.group.items[number as usize].ways {
                if touched(way).all(|key| related[key as usize])
                    && let Some(mut successor) = self.apply(from, way, Some(number), |_| false)
                {
                    insert(&mut successor.done, number);
                    self.apply_observers(&mut successor);
                    successors.push(successor);
                }
            }
        }
        let wanted = if self.quick { self.wanted(from, awaited, related) } else { Vec::new() };
        if self.quick && wanted.is_empty() {
            return;
        }
        for (key, related) in related.iter().enumerate() {
            if *related {
                let held = &self.by_value[plain_value(from.state[key]) as usize];
                for &class in held.iter().chain(&self.by_key[key]) {
                    self.apply_from_class(from, class, &wanted, successors);
                }
            }
        }
    }

    /// The values that pending items require and that their keys don't have. `None` stands for any
    /// other value.
    fn wanted(&self, from: &Configuration, awaited: u32, related: &[bool]) -> Vec<(u32, Option<Code>)> {
        let mut wanted = Vec::new();
        let pending = self
            .observers
            .iter()
            .chain(&self.writers)
            .filter(|&&number| number == awaited || touches(self.group, number, related));
        for &number in pending.filter(|number| from.done.binary_search(number).is_err()) {
            for way in &self.group.items[number as usize].ways {
                let held = |&(key, value): &(u32, Code)| plain_value(from.state[key as usize]) == value;
                wanted.extend(way.sees.iter().filter(|sight| !held(sight)).map(|&(key, value)| (key, Some(value))));
                if way.differs.iter().all(held) {
                    wanted.extend(way.differs.iter().map(|&(key, _)| (key, None)));
                }
            }
        }
        wanted
    }

    /// Applies one more item of a class, if one is left.
    fn apply_from_class(
        &self,
        from: &Configuration,
        number: u32,
        wanted: &[(u32, Option<Code>)],
        successors: &mut Vec<Configuration>,
    ) {
        let class = &self.classes[number as usize];
        let place = from.used.binary_search_by_key(&number, |used| used.0);
        if place.is_ok_and(|place| from.used[place].1 >= class.called) {
            return;
        }
        for way in &class.ways {
            let is_wanted = |(key, value): (u32, Code)| {
                wanted.iter().any(|&(wanted, what)| wanted == key && what.is_none_or(|what| what == value))
            };
            if self.quick && !way.writes.iter().any(|write| is_wanted(*write)) {
                continue;
            }
            let must_be_used = |write| if self.quick { is_wanted(write) } else { class.plain };
            let Some(mut successor) = self.apply(from, way, None, must_be_used) else { continue };
            if successor.state.iter().zip(&from.state).all(|(one, other)| plain_value(*one) == plain_value(*other)) {
                continue;
            }
            if !class.disables_itself {
                match successor.used.binary_search_by_key(&number, |used| used.0) {
                    Ok(place) => successor.used[place].1 += 1,
                    Err(place) => successor.used.insert(place, (number, 1)),
                }
            }
            self.apply_observers(&mut successor);
            successors.push(successor);
        }
    }

    /// Applies an operation in one of its ways. Returns `None` if that is not possible in this
    /// configuration.
    fn apply(
        &self,
        from: &Configuration,
        way: &Way<u32, Code>,
        applied_item: Option<u32>,
        must_be_used: impl Fn((u32, Code)) -> bool,
    ) -> Option<Configuration> {
        if !applies(way, &from.state) {
            return None;
        }
        let mut next = from.clone();
        mark_used(way, &mut next.state);
        for &(key, value) in &way.writes {
            let old = next.state[key as usize];
            // This write would be overwritten before any operation has read it.
            if is_unused(old) {
                return None;
            }
            if old >= FIRST_SEEN {
                let waits = |&observer: &u32| {
                    Some(observer) != applied_item
                        && next.done.binary_search(&observer).is_err()
                        && self.group.items[observer as usize].ways[0].sees.contains(&(key, old))
                };
                if self.pending_readers[old as usize].iter().any(waits) {
                    return None;
                }
                // Classes that require the overwritten value can never take effect again, so their
                // counts no longer matter.
                next.used.retain(|(class, _)| {
                    let [way] = &self.classes[*class as usize].ways[..] else { return true };
                    !way.sees.contains(&(key, old))
                });
            }
            next.state[key as usize] = match value {
                ABSENT if must_be_used((key, value)) => ABSENT_UNUSED,
                UNSEEN if must_be_used((key, value)) => UNSEEN_UNUSED,
                value => value,
            };
        }
        let blindly = |key: u32| {
            way.writes.iter().any(|(written, _)| *written == key)
                && !way.sees.iter().any(|(seen, _)| *seen == key)
                && !way.differs.iter().any(|(seen, _)| *seen == key)
        };
        for &pending in self.writers.iter().filter(|&&pending| self.invisible[pending as usize]) {
            if Some(pending) != applied_item
                && self.group.items[pending as usize].ways[0].writes.iter().all(|(key, _)| blindly(*key))
            {
                insert(&mut next.done, pending);
            }
        }
        Some(next)
    }

    /// Applies every read-only item whose reads match.
    fn apply_observers(&self, configuration: &mut Configuration) {
        for &number in &self.observers {
            if configuration.done.binary_search(&number).is_err()
                && let Some(way) =
                    self.group.items[number as usize].ways.iter().find(|way| applies(way, &configuration.state))
            {
                insert(&mut configuration.done, number);
                mark_used(way, &mut configuration.state);
            }
        }
    }
}

/// The configurations that remain after a return. A configuration is dropped if another one is at
/// least as good.
#[derive(Default)]
struct Remaining {
    configurations: Vec<Configuration>,
    /// Configurations by state and applied items.
    alike: Map<(Vec<Code>, Vec<u32>), Vec<usize>>,
}

impl Remaining {
    /// Adds a configuration. `returned` is no longer pending.
    fn add(&mut self, mut configuration: Configuration, returned: u32) {
        configuration.done.retain(|&done| done != returned);
        let alike = self.alike.entry((configuration.state.clone(), configuration.done.clone())).or_default();
        let better = |one: &Configuration, other: &Configuration| {
            one.used.iter().all(|(class, count)| other.used.iter().any(|(same, more)| same == class && more >= count))
        };
        if alike.iter().any(|&other| better(&self.configurations[other], &configuration)) {
            return;
        }
        match alike.iter().find(|&&other| better(&configuration, &self.configurations[other])) {
            Some(&worse) => self.configurations[worse] = configuration,
            None => {
                alike.push(self.configurations.len());
                self.configurations.push(configuration);
            }
        }
    }
}

/// Finds the classes of optional items, and the class of each item.
fn classes(group: &OperationGroup) -> (Vec<Class>, Vec<Option<u32>>) {
    let mut numbers: Map<&[Way<u32, Code>], u32> = Map::default();
    let mut classes = Vec::new();
    let mut of_items = Vec::with_capacity(group.items.len());
    for item in &group.items {
        if item.returned != NEVER {
            of_items.push(None);
            continue;
        }
        let number = *numbers.entry(&item.ways[..]).or_insert_with(|| {
            let only = if let [way] = &item.ways[..] { Some(way) } else { None };
            let plain = only.is_some_and(|way| way.sees.is_empty() && way.differs.is_empty() && way.writes.len() == 1);
            let disables_itself = only.is_some_and(|way| {
                let overwritten =
                    |key: u32, value: Code| way.writes.iter().any(|write| write.0 == key && write.1 != value);
                way.sees.iter().any(|&(key, value)| value >= FIRST_SEEN && overwritten(key, value))
            });
            classes.push(Class { ways: item.ways.clone(), called: 0, plain, disables_itself });
            classes.len() as u32 - 1
        });
        of_items.push(Some(number));
    }
    (classes, of_items)
}

fn touched(way: &Way<u32, Code>) -> impl Iterator<Item = u32> + Clone + '_ {
    way.sees.iter().chain(&way.differs).chain(&way.writes).map(|(key, _)| *key)
}

fn touches(group: &OperationGroup, number: u32, related: &[bool]) -> bool {
    group.items[number as usize].ways.iter().flat_map(touched).any(|key| related[key as usize])
}

fn is_unused(value: Code) -> bool {
    value == ABSENT_UNUSED || value == UNSEEN_UNUSED
}

/// The value itself, whether or not it has been used.
fn plain_value(value: Code) -> Code {
    match value {
        ABSENT_UNUSED => ABSENT,
        UNSEEN_UNUSED => UNSEEN,
        value => value,
    }
}

/// Whether the state meets the requirements of this way.
fn applies(way: &Way<u32, Code>, state: &[Code]) -> bool {
    let holds = |&(key, value): &(u32, Code)| plain_value(state[key as usize]) == value;
    way.sees.iter().all(holds) && (way.differs.is_empty() || !way.differs.iter().all(holds))
}

/// Marks the values that this way reads or compares as used.
fn mark_used(way: &Way<u32, Code>, state: &mut [Code]) {
    for (key, _) in way.sees.iter().chain(&way.differs) {
        state[*key as usize] = plain_value(state[*key as usize]);
    }
}

fn insert(sorted: &mut Vec<u32>, number: u32) {
    if let Err(place) = sorted.binary_search(&number) {
        sorted.insert(place, number);
    }
}
