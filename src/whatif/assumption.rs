//! A condition that a result takes for granted, and its check against the inputs.

use clustersim_base::SortedSet;
use clustersim_base::words::some_of;

use crate::judge::Finding;

/// A sentence with a list of names in it. The names may differ between seeds.
#[derive(Clone, Debug, Default)]
pub struct Assumption {
    before: String,
    names: SortedSet<String>,
    after: String,
}

impl Assumption {
    /// `{}` in the template stands for the names. `None` if there are no names.
    pub fn naming(template: &str, names: impl IntoIterator<Item = impl ToString>) -> Option<Assumption> {
        let (before, after) = template.split_once("{}").expect("a template has a place for the names");
        let names: SortedSet<String> = names.into_iter().map(|name| name.to_string()).collect();
        (!names.is_empty()).then(|| Assumption { before: before.to_owned(), names, after: after.to_owned() })
    }

    /// The sentences of several runs, each once and with the names of all runs.
    pub(crate) fn sentences<'a>(all: impl Iterator<Item = &'a Assumption>) -> Vec<String> {
        let mut joined: Vec<Assumption> = Vec::new();
        for new in all {
            match joined.iter_mut().find(|known| known.before == new.before && known.after == new.after) {
                Some(known) => known.names.extend(new.names.iter().cloned()),
                None => joined.push(new.clone()),
            }
        }
        joined.into_iter().map(Assumption::sentence).collect()
    }

    pub fn sentence(self) -> String {
        format!("{}{}{}", self.before, some_of(self.names.into_iter()), self.after)
    }
}

impl From<String> for Assumption {
    fn from(sentence: String) -> Assumption {
        Assumption { before: sentence, ..Assumption::default() }
    }
}

/// An assumption after its check against the dump and the old manifests.
#[derive(Default)]
pub(crate) struct Premise {
    /// It names only the objects against which nothing speaks.
    pub assumption: Option<Assumption>,
    pub against: Vec<Finding>,
}

impl Premise {
    /// Each case has a name for the template, and the facts that contradict the assumption for it.
    pub fn checked(template: &str, cases: impl IntoIterator<Item = (impl ToString, Vec<Finding>)>) -> Premise {
        let (mut names, mut refuted, mut against) = (SortedSet::new(), SortedSet::new(), Vec::new());
        for (name, found) in cases {
            if found.is_empty() { &mut names } else { &mut refuted }.insert(name.to_string());
            against.extend(found);
        }
        Premise { assumption: Assumption::naming(template, names.difference(&refuted)), against }
    }

    /// An assumption about which the inputs show nothing, or which a judge has checked.
    pub fn given(assumption: impl Into<Option<Assumption>>) -> Premise {
        Premise { assumption: assumption.into(), against: Vec::new() }
    }
}
