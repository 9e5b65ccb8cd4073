//! A condition that a result takes for granted.

use clustersim_base::SortedSet;
use clustersim_base::words::some_of;

/// A sentence with a list of names in it. The names may differ between seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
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
