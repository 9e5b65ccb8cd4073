//! Counts how many comparisons agree, by what was compared.

use std::fmt;

use clustersim_base::SortedMap;

/// The aspect of a decision that was compared: the result of one plugin, or a property of the whole
/// decision.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Aspect {
    /// The rejection of the pod for all nodes at once.
    PreFilter,
    /// The nodes that this plugin rejected, with code and reasons.
    Filter(String),
    /// The number of nodes that passed all filters.
    Feasible,
    /// Which plugins scored.
    Plugins,
    /// The weighted scores of this plugin.
    Score(String),
    /// The sums of the weighted scores.
    Total,
    /// The highest sum and the nodes that have it.
    Best,
    /// The node that was chosen.
    Node,
    /// The result of PostFilter: whether the pod may preempt, the candidates with their victims,
    /// the choice, and the cleared nominations.
    Preemption,
    /// The message of the failed attempt.
    Message,
    /// The result of the fast version (`decide`) against that of the simple version (`explain`).
    FastForm,
}

impl fmt::Display for Aspect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Aspect::PreFilter => f.write_str("rejected for all nodes"),
            Aspect::Filter(plugin) => write!(f, "{plugin}, filter"),
            Aspect::Feasible => f.write_str("feasible nodes"),
            Aspect::Plugins => f.write_str("plugins that score"),
            Aspect::Score(plugin) => write!(f, "{plugin}, score"),
            Aspect::Total => f.write_str("totals"),
            Aspect::Best => f.write_str("best nodes"),
            Aspect::Node => f.write_str("node"),
            Aspect::Preemption => f.write_str("DefaultPreemption"),
            Aspect::Message => f.write_str("message"),
            Aspect::FastForm => f.write_str("fast form"),
        }
    }
}

/// The number of comparisons of one aspect.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct AspectCounts {
    pub compared: u64,
    pub agreeing: u64,
}

impl AspectCounts {
    pub fn add(&mut self, more: AspectCounts) {
        self.compared += more.compared;
        self.agreeing += more.agreeing;
    }
}

/// The counts of all aspects.
#[derive(Clone, Default, Debug)]
pub struct OracleTally(SortedMap<Aspect, AspectCounts>);

impl OracleTally {
    pub fn count(&mut self, aspect: &Aspect, compared: u64, agreeing: u64) {
        if compared > 0 {
            self.0.entry(aspect.clone()).or_default().add(AspectCounts { compared, agreeing });
        }
    }

    pub fn merge(&mut self, other: &OracleTally) {
        for (aspect, counts) in &other.0 {
            self.0.entry(aspect.clone()).or_default().add(*counts);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Aspect, &AspectCounts)> {
        self.0.iter()
    }
}

/// The first difference between a recorded case and ours.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Disagreement {
    pub pod: String,
    pub what: String,
    pub theirs: String,
    pub ours: String,
}

impl fmt::Display for Disagreement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}\n  recorded {}\n  here     {}", self.pod, self.what, self.theirs, self.ours)
    }
}
