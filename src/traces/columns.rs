//! Finds the columns of a table by their names. Each guess and each unused column gets a warning.

use clustersim_manifest::{nearest, short};

use crate::Findings;
use crate::table::{CsvTable, plain};
use crate::values::{self, Dimension, Unit};

/// A column that is looked for.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    name: &'a str,
    must_exist: bool,
    dimension: Dimension,
    /// Its other usual names in the form of [`plain`], with blanks between them. The best is first.
    synonyms: &'a str,
}

/// A column that was found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Column {
    pub position: usize,
    /// The unit of its plain numbers, if its name has one.
    pub unit: Option<Unit>,
}

impl<'a> Wanted<'a> {
    pub fn required(name: &'a str) -> Wanted<'a> {
        Wanted { must_exist: true, ..Wanted::optional(name) }
    }

    pub fn optional(name: &'a str) -> Wanted<'a> {
        Wanted { name, must_exist: false, dimension: Dimension::Text, synonyms: "" }
    }

    pub fn none() -> Wanted<'a> {
        Wanted::optional("")
    }

    pub fn of(self, dimension: Dimension) -> Wanted<'a> {
        Wanted { dimension, ..self }
    }

    pub fn or(self, synonyms: &'a str) -> Wanted<'a> {
        Wanted { synonyms, ..self }
    }

    /// The name that a scenario gives replaces all others. An empty one leaves the column out.
    pub fn unless(self, written: Option<&'a str>) -> Wanted<'a> {
        match written {
            None => self,
            Some("") if !self.must_exist => Wanted::none(),
            Some(name) => Wanted::required(name).of(self.dimension),
        }
    }
}

/// Splits a name that ends with a unit: `memory_gb`, `Memory (GiB)`, `runtimeMinutes`.
fn split_unit(name: &str, dimension: Dimension) -> Option<(&str, Unit)> {
    let name = name.trim_end_matches([')', ']']);
    for ((_, before), (at, letter)) in name.char_indices().zip(name.char_indices().skip(1)) {
        let begins_word = !before.is_alphanumeric() || (before.is_lowercase() && letter.is_uppercase());
        if begins_word && let Some(unit) = dimension.unit(&name[at..]) {
            return Some((&name[..at], unit));
        }
    }
    None
}

impl CsvTable<'_> {
    /// The wanted columns. `None` if a required one is missing.
    pub fn columns<const N: usize>(&self, wanted: [Wanted; N], findings: &mut Findings) -> Option<[Option<Column>; N]> {
        let found = self.search(&wanted);
        self.report(&wanted, &found, findings)?;
        found.try_into().ok()
    }

    pub(crate) fn search(&self, all: &[Wanted]) -> Vec<Option<Column>> {
        let mut found = Vec::from_iter(all.iter().map(|wanted| self.by_name(wanted)));
        for (number, wanted) in all.iter().enumerate() {
            found[number] = found[number].or_else(|| self.by_synonym(wanted, &found));
        }
        found
    }

    /// A scenario may add a unit to the name of a column.
    fn by_name(&self, wanted: &Wanted) -> Option<Column> {
        let (stem, unit) = split_unit(wanted.name, wanted.dimension).unzip();
        Some(Column { position: self.find(wanted.name).or_else(|| self.find(stem?))?, unit })
    }

    fn by_synonym(&self, wanted: &Wanted, taken: &[Option<Column>]) -> Option<Column> {
        let is_free = |position: &usize| !taken.iter().flatten().any(|column| column.position == *position);
        for synonym in wanted.synonyms.split_whitespace() {
            for position in (0..self.width()).filter(is_free) {
                let name = self.name(position);
                let (stem, unit) = split_unit(name, wanted.dimension).unzip();
                let is_called_so = plain(name) == synonym || stem.is_some_and(|stem| plain(stem) == synonym);
                if is_called_so && self.may_hold(position, wanted.dimension) {
                    return Some(Column { position, unit });
                }
            }
        }
        None
    }

    /// False if a column begins with words where numbers are expected, as `runtime: containerd`.
    pub(crate) fn may_hold(&self, position: usize, dimension: Dimension) -> bool {
        let is_number = |value: &String| {
            if dimension == Dimension::Integer {
                values::whole_number(value).is_some()
            } else {
                !value.starts_with(char::is_alphabetic)
            }
        };
        let first = self.first_values(position);
        dimension == Dimension::Text || first.is_empty() || first.iter().any(is_number)
    }

    /// Names the columns that are missing, guessed, repeated or unused. `None` after an error.
    pub(crate) fn report(&self, all: &[Wanted], found: &[Option<Column>], findings: &mut Findings) -> Option<()> {
        let errors = findings.errors.count();
        let mut renamed = Vec::new();
        let mut absent = Vec::new();
        for (wanted, column) in all.iter().zip(found) {
            let Some(Column { position, .. }) = *column else {
                if wanted.must_exist {
                    findings.errors.push(self.missing(wanted.name));
                }
                absent.push(wanted.name);
                continue;
            };
            let name = self.name(position);
            if name != wanted.name {
                renamed.push(format!("\"{}\" as {}", short(name), wanted.name));
            }
            if (position + 1..self.width()).any(|other| self.name(other) == name) {
                self.warn(
                    findings,
                    position,
                    format!("two columns are called \"{}\"; the first one is read", short(name)),
                );
            }
        }
        if !renamed.is_empty() {
            self.warn(findings, 0, format!("these columns are read: {}", renamed.join(", ")));
        }
        // A file with fixed columns may well have further ones.
        let names_all = all.iter().any(|wanted| !wanted.synonyms.is_empty());
        let is_read = |name: &str| name.is_empty() || found.iter().flatten().any(|it| self.name(it.position) == name);
        let mut unused = Vec::new();
        for position in (0..self.width()).filter(|position| !is_read(self.name(*position))) {
            let name = short(self.name(position));
            match nearest(
                &name,
                absent
                    .iter()
                    .copied()
                    .filter(|meant| !meant.is_empty() && plain(meant) != plain(&name) && plain(&name) != "state"),
            ) {
                Some(meant) => {
                    self.warn(
                        findings,
                        position,
                        format!("the column \"{name}\" is not read (did you mean \"{meant}\"?)"),
                    );
                }
                None => unused.push(format!("\"{name}\"")),
            }
        }
        if names_all && !unused.is_empty() {
            self.warn(findings, 0, format!("these columns are not read: {}", unused.join(", ")));
        }
        (findings.errors.count() == errors).then_some(())
    }

    pub(crate) fn warn(&self, findings: &mut Findings, position: usize, message: String) {
        findings.warn(self.text, Some(self.header.place(position)), message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_the_last_word_of_a_name() {
        let split = |name| split_unit(name, Dimension::Memory).map(|(stem, unit)| (plain(stem), unit));
        for name in ["mem_mib", "Mem (MiB)", "mem [Mi]", "memMiB"] {
            assert_eq!(split(name), Some(("mem".to_owned(), 1 << 20)), "{name}");
        }
        for name in ["mem", "RAM", "mem_s", "gb", "é", ""] {
            assert_eq!(split(name), None, "{name}");
        }
    }
}
