//! The variables of projects, from the shell and from files, and the files of variables that
//! services name.

use std::io::ErrorKind;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Entry, Errors, InputError, Node, Path};

use super::dotenv::{self, Format, Variables};
use super::sources::Sources;
use super::tree::{entries, items_at, scalar, wrong};
use super::{io_message, merge, units};

/// What relative paths and variables of some files refer to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Scope {
    /// Relative paths begin here.
    pub folder: String,
    pub environment: Environment,
}

/// A set of variables in [`Environments`]. The default is the empty set.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Environment(usize);

/// The files with the variables of a project.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum EnvFiles {
    /// The `.env` of its folder. It may be missing, or be a folder such as a Python environment.
    Usual(String),
    Given(Vec<String>),
}

/// The variables of a project and of those that it includes. The shell has precedence over all.
pub struct Environments<'a> {
    shell: &'a dyn Fn(&str) -> Option<String>,
    /// The variables whose value came from the shell.
    pub from_shell: SortedSet<String>,
    sets: Vec<Variables>,
    known: SortedMap<(EnvFiles, Environment), Environment>,
    /// The files of services that are valid whatever else a service defines.
    valid: SortedSet<(String, Format)>,
}

impl<'a> Environments<'a> {
    pub fn new(shell: &'a dyn Fn(&str) -> Option<String>) -> Environments<'a> {
        let (from_shell, known, valid) = Default::default();
        Environments { shell, from_shell, sets: vec![Variables::new()], known, valid }
    }

    pub fn get(&self, name: &str, environment: Environment) -> Option<String> {
        (self.shell)(name).or_else(|| self.sets[environment.0].get(name).cloned())
    }

    /// Like [`Self::get`], and notes if the value is the shell's.
    pub fn take(&mut self, name: &str, scope: &Scope) -> Option<String> {
        if (self.shell)(name).is_some() {
            self.from_shell.insert(name.to_owned());
        }
        self.get(name, scope.environment)
    }

    /// A set with one variable added or replaced.
    pub fn with(&mut self, environment: Environment, name: &str, value: &str) -> Environment {
        let mut set = self.sets[environment.0].clone();
        set.insert(name.to_owned(), value.to_owned());
        self.sets.push(set);
        Environment(self.sets.len() - 1)
    }

    /// Adds the variables of files to those of `outer`, which have precedence.
    pub fn read(&mut self, sources: &Sources, files: EnvFiles, outer: Environment) -> Result<Environment, InputError> {
        let key = (files, outer);
        if let Some(known) = self.known.get(&key) {
            return Ok(*known);
        }
        let (names, is_optional) = match &key.0 {
            EnvFiles::Usual(file) => (std::slice::from_ref(file), true),
            EnvFiles::Given(files) => (files.as_slice(), false),
        };
        let mut found = Variables::new();
        for file in names {
            let bytes = match sources.read(file) {
                Ok(bytes) => bytes,
                Err(error) if is_optional && (is_missing(&error) || error.kind() == ErrorKind::IsADirectory) => {
                    continue;
                }
                Err(error) if is_missing(&error) => {
                    return Err(InputError::new(file, None, "", "couldn't find env file".to_owned()));
                }
                Err(error) => return Err(InputError::new(file, None, "", io_message(&error))),
            };
            let mut lookup = |name: &str| self.get(name, outer).or_else(|| found.get(name).cloned());
            let more = dotenv::parse((file, &bytes), Format::Usual, &mut lookup, &sources.budget)?;
            found.extend(more);
        }
        let inherited = &self.sets[outer.0];
        let mut environment = outer;
        if found.keys().any(|name| !inherited.contains_key(name)) {
            let bytes = inherited.iter().map(|(name, value)| name.len() + value.len()).sum();
            sources.budget.spend(inherited.len(), bytes).map_err(|it| InputError::new(&names[0], None, "", it))?;
            found.extend(inherited.clone());
            environment = Environment(self.sets.len());
            self.sets.push(found);
        }
        self.known.insert(key, environment);
        Ok(environment)
    }

    /// Checks the `env_file` and `label_file` of a service. A run doesn't depend on their values.
    pub fn check_files(&mut self, sources: &Sources, service: &Entry, scope: &Scope, errors: &mut Errors) {
        for (key, kind) in [("env_file", "env"), ("label_file", "label")] {
            let path = Path::new("services").key(&service.key).key(key);
            let files = items_at(&service.node, key);
            let mut check =
                |own: Option<&mut Variables>, item: &Node| self.check_file(sources, (item, &path, kind), scope, own);
            if files.iter().all(|item| check(None, item).is_ok()) {
                continue;
            }
            // A file can require a variable of the service or of an earlier file.
            let mut own = own_variables(&service.node);
            files.iter().filter_map(|item| check(Some(&mut own), item).err()).for_each(|error| errors.push(error));
        }
    }

    fn check_file(
        &mut self,
        sources: &Sources,
        (item, path, kind): (&Node, &Path, &str),
        scope: &Scope,
        own: Option<&mut Variables>,
    ) -> Result<(), InputError> {
        let named = item.get("path").unwrap_or(item);
        let file = scalar(named);
        let format = match item.get("format").and_then(Node::as_str) {
            None | Some("") => Some(Format::Usual),
            Some("raw") => Some(Format::Raw),
            Some(_) => None,
        };
        if own.is_none() && format.is_some_and(|format| self.valid.contains(&(file.clone(), format))) {
            return Ok(());
        }
        let is_optional = item.get("required").is_some_and(|required| units::flag(&scalar(required)) == Ok(false));
        let bytes = match sources.read(&file) {
            Ok(bytes) => bytes,
            Err(error) if is_missing(&error) && is_optional => return Ok(()),
            Err(error) if is_missing(&error) => {
                return Err(wrong(named.place, path, format!("{kind} file {file} not found")));
            }
            Err(error) => return Err(wrong(named.place, path, format!("read {file}: {}", io_message(&error)))),
        };
        let Some(format) = format else {
            let given = item.get("format").unwrap_or(item);
            let message = format!("unsupported env_file format \"{}\"", scalar(given));
            return Err(wrong(given.place, path, message).expecting("\"raw\" or no format"));
        };
        let mut lookup = |name: &str| self.get(name, scope.environment).or_else(|| own.as_ref()?.get(name).cloned());
        let found = dotenv::parse((&file, &bytes), format, &mut lookup, &sources.budget)?;
        match own {
            Some(own) => own.extend(found),
            None => _ = self.valid.insert((file, format)),
        }
        Ok(())
    }
}

fn own_variables(service: &Node) -> Variables {
    let Some(mut environment) = service.get("environment").cloned() else { return Variables::new() };
    merge::as_map(&mut environment, &['=']);
    entries(&environment).iter().map(|entry| (entry.key.clone(), scalar(&entry.node))).collect()
}

/// Whether a file or its folder doesn't exist.
pub fn is_missing(error: &std::io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}
