//! Reads Compose files into one tree: variables, `include`, `extends`, and several files over each
//! other, in the order of Docker Compose (compose-go, `loader/loader.go`).

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Concern, Document, Errors, InputError, Node, Path, Place, Value, Warning};

use super::conceal::Origins;
use super::keys::FILE;
use super::limits::MAX_SERVICES;
use super::shape::{self, Shape};
use super::sources::{ReadFile, Sources};
use super::template::{self, TemplateError};
use super::tree::{empty_map, entries_at, remove, remove_all, wrong};
use super::variables::{Environments, Scope};
use super::{merge, paths};

/// Either a result or all errors that were found.
pub type Loaded<T> = Result<T, Vec<InputError>>;

/// The paths of a document's values with `!reset` or `!override`, which replace earlier values.
pub type Replaced<'a> = SortedSet<&'a str>;

/// Files with the folder and the variables that they are read with.
pub type Reading = (Vec<String>, Scope);

pub struct Loader<'a> {
    pub sources: Sources<'a>,
    pub environments: Environments<'a>,
    pub warnings: Vec<Warning>,
    /// The variables that have no value.
    pub unset: SortedSet<String>,
    pub origins: Origins,
    /// The projects that were included.
    pub included: SortedMap<Reading, Node>,
    /// The other files whose services were extended.
    pub extended: SortedMap<Reading, Node>,
    /// The places that have the warning about `version`.
    versions: SortedSet<Option<Place>>,
}

pub fn one(error: InputError) -> Vec<InputError> {
    vec![error]
}

impl<'a> Loader<'a> {
    pub fn new(read: &'a ReadFile<'a>, shell: &'a dyn Fn(&str) -> Option<String>) -> Loader<'a> {
        let (warnings, unset, origins, included, extended, versions) = Default::default();
        let (sources, environments) = (Sources::new(read), Environments::new(shell));
        Loader { sources, environments, warnings, unset, origins, included, extended, versions }
    }

    /// Reads files over each other. `above` has the files that include these.
    pub fn files(&mut self, files: &[String], scope: &Scope, above: &[String]) -> Loaded<Node> {
        let mut model = empty_map();
        for file in files {
            let mut chain = above.to_vec();
            chain.push(file.clone());
            for Document { mut root, tagged } in self.documents(file, scope)? {
                let replaced: Replaced = tagged.iter().map(|tagged| tagged.path.as_str()).collect();
                self.include(&mut root, &replaced, scope, &chain)?;
                remove_all(&mut model, &Path::default(), &replaced);
                self.extend_all(&mut root, &replaced, file, scope)?;
                let place = root.place;
                merge::files(&mut model, root).map_err(one)?;
                self.spend_on(&model, place, &Path::default())?;
                self.check(&mut model)?;
            }
        }
        paths::default_contexts(&mut model, &scope.folder);
        Ok(model)
    }

    /// Reads a file, and fills in the variables of its documents.
    pub fn documents(&mut self, file: &str, scope: &Scope) -> Loaded<Vec<Document>> {
        let mut documents = self.sources.copy(file)?;
        for Document { root, tagged } in &mut documents {
            if !matches!(root.value, Value::Map(_)) {
                return Err(one(wrong(root.place, &Path::default(), "top-level object must be a mapping".to_owned())));
            }
            let reset = tagged.iter().filter(|tagged| tagged.removes).map(|tagged| tagged.path.as_str());
            remove_all(root, &Path::default(), &reset.collect());
            if let Some(services) = root.get("services").filter(|node| !matches!(node.value, Value::Map(_))) {
                return Err(one(wrong(services.place, &Path::new("services"), "must be a mapping".to_owned())));
            }
            count_services(root)?;
            self.interpolate(root, &Path::default(), scope).map_err(one)?;
            paths::rebase(root, &scope.folder);
        }
        Ok(documents)
    }

    /// Counts a tree against the limits. An error points to `place`.
    pub fn spend_on(&self, node: &Node, place: Option<Place>, path: &Path) -> Loaded<()> {
        self.sources.budget.spend_on(node).map_err(|message| one(wrong(place, path, message)))
    }

    /// Checks the names and types of everything that was merged so far.
    fn check(&mut self, model: &mut Node) -> Loaded<()> {
        count_services(model)?;
        merge::unify_services(model);
        check_shape(model, FILE, &Path::default())?;
        if let Some(version) = remove(model, "version").filter(|version| self.versions.insert(version.place)) {
            let message = "the attribute `version` is obsolete, it will be ignored, please remove it to avoid \
                           potential confusion";
            self.warn(version.place, "version", message.to_owned());
        }
        Ok(())
    }

    pub fn warn(&mut self, place: Option<Place>, path: &str, message: String) {
        let at = self.sources.locate(InputError::new("", place, path, message));
        self.warnings.push(Warning {
            file: at.file,
            place: at.place,
            path: at.path,
            message: at.message,
            concern: Concern::Other,
        });
    }

    fn interpolate(&mut self, node: &mut Node, path: &Path, scope: &Scope) -> Result<(), InputError> {
        match &mut node.value {
            Value::String(text) if text.contains('$') => {
                let mut lookup = |name: &str| self.environments.take(name, scope);
                let mut without_value = |name: &str| _ = self.unset.insert(name.to_owned());
                let filled = template::substitute(text, &mut lookup, &mut without_value, &self.sources.budget);
                let filled = filled.map_err(|error| {
                    let message = match error {
                        TemplateError::Malformed => {
                            let text: String = text.chars().take(200).collect();
                            format!("invalid interpolation format: {text}. You may need to escape any $ with another $")
                        }
                        TemplateError::Refused(message) => message,
                    };
                    wrong(node.place, path, message)
                })?;
                text.clone_from(&filled.text);
                self.origins.note(node.place, filled);
            }
            Value::List(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.interpolate(item, &path.index(index), scope)?;
                }
            }
            Value::Map(entries) => {
                for entry in entries {
                    self.interpolate(&mut entry.node, &path.key(&entry.key), scope)?;
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
        Ok(())
    }

    /// The top-level `name` of the last file that has one. `None` if none has, or if it is empty.
    pub fn written_name(&mut self, files: &[String], scope: &Scope) -> Loaded<Option<String>> {
        let mut name = None;
        for file in files {
            let documents = self.sources.documents(file)?;
            name = documents.iter().rev().find_map(|document| document.root.get("name")).cloned().or(name);
        }
        let Some(mut name) = name else { return Ok(None) };
        self.interpolate(&mut name, &Path::new("name"), scope).map_err(one)?;
        Ok(name.as_str().filter(|name| !name.is_empty()).map(str::to_owned))
    }
}

pub fn count_services(root: &Node) -> Loaded<()> {
    let services = entries_at(root, "services");
    let Some(first_beyond) = services.get(MAX_SERVICES) else { return Ok(()) };
    let message = format!("{} services are more than the limit of {MAX_SERVICES}", services.len());
    Err(one(wrong(first_beyond.key_place, &Path::new("services"), message)))
}

/// Points to the entry that names a file if the file can't be read.
pub fn named_at(errors: Vec<InputError>, entry: &Node, path: &Path) -> Vec<InputError> {
    let point = |error: InputError| match error.place {
        None if !error.file.is_empty() => wrong(entry.place, path, format!("open {}: {}", error.file, error.message)),
        _ => error,
    };
    errors.into_iter().map(point).collect()
}

pub fn check_shape(node: &Node, shape: Shape, path: &Path) -> Loaded<()> {
    let mut errors = Errors::default();
    shape::check(node, shape, path, &mut errors);
    if errors.is_empty() { Ok(()) } else { Err(errors.into_vec()) }
}
