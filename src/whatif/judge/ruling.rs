//! What one judge has found.

use clustersim_base::SortedSet;

use super::Finding;
use crate::Assumption;

/// The findings of a judge, and what it takes for granted.
#[derive(Default)]
pub struct Ruling {
    pub findings: Vec<Finding>,
    pub assumptions: Vec<Assumption>,
}

impl Ruling {
    /// An assumption after its check against the inputs. Each case has a name for the template, and
    /// the facts that contradict the assumption for it. The assumption keeps the other names.
    pub fn checked(template: &str, cases: impl IntoIterator<Item = (impl ToString, Vec<Finding>)>) -> Ruling {
        let (mut names, mut refuted, mut findings) = (SortedSet::new(), SortedSet::new(), Vec::new());
        for (name, found) in cases {
            if found.is_empty() { &mut names } else { &mut refuted }.insert(name.to_string());
            findings.extend(found);
        }
        Ruling { findings, assumptions: Vec::from_iter(Assumption::naming(template, names.difference(&refuted))) }
    }

    pub fn add(&mut self, other: Ruling) {
        self.findings.extend(other.findings);
        self.assumptions.extend(other.assumptions);
    }
}

impl From<Vec<Finding>> for Ruling {
    fn from(findings: Vec<Finding>) -> Ruling {
        Ruling { findings, assumptions: Vec::new() }
    }
}

impl From<Option<Finding>> for Ruling {
    fn from(finding: Option<Finding>) -> Ruling {
        Vec::from_iter(finding).into()
    }
}

impl From<Vec<Assumption>> for Ruling {
    fn from(assumptions: Vec<Assumption>) -> Ruling {
        Ruling { findings: Vec::new(), assumptions }
    }
}

impl From<Option<Assumption>> for Ruling {
    fn from(assumption: Option<Assumption>) -> Ruling {
        Vec::from_iter(assumption).into()
    }
}
