//! Reads Compose files into one tree: variables, `include`, `extends`, and several files over each
//! other, in the order of Docker Compose (compose-go, `loader/loader.go`).

use clustersim_base::SortedSet;
use clustersim_manifest::{
    Concern, Document, Errors, InputError, Node, Path, Place, Tagged, Value, Warning, parse_compose,
};

use super::dotenv::{self, Variables};
use super::keys::{EXTENDS, FILE, INCLUDES};
use super::shape::{self, Shape};
use super::sources::{Sources, folder_of, join};
use super::template::{self, TemplateError};
use super::tree::{entries, get_mut, items, put, remove, remove_at, scalar, wrong};
use super::{merge, paths};

/// Either a result or all errors that were found.
pub type Loaded<T> = Result<T, Vec<InputError>>;

/// What relative paths and variables of some files refer to.
#[derive(Clone, Debug)]
pub struct Scope {
    /// Relative paths begin here.
    pub folder: String,
    /// The variables of `.env`. Those of the shell have precedence.
    pub variables: Variables,
}

pub struct Loader<'a> {
    pub sources: Sources<'a>,
    /// The variables of the shell.
    pub shell: &'a dyn Fn(&str) -> Option<String>,
    pub warnings: Vec<Warning>,
    /// The variables that have no value.
    pub unset: SortedSet<String>,
    /// The variables whose value came from the shell.
    pub from_shell: SortedSet<String>,
}

/// The maximum number of services in a file, with those of the files that it includes.
const MAX_SERVICES: usize = 500;

/// The maximum number of files that include each other in a row, and of services that extend each
/// other.
const MAX_CHAIN: usize = 50;

/// The sections that an included file adds to.
const SECTIONS: [&str; 6] = ["services", "volumes", "networks", "secrets", "configs", "models"];

fn one(error: InputError) -> Vec<InputError> {
    vec![error]
}

/// A service and its file, for errors about services that extend each other.
#[derive(Clone, PartialEq)]
struct Extending {
    service: String,
    file: String,
}

impl Loader<'_> {
    /// Reads files over each other. `above` has the files that include these.
    pub fn files(&mut self, files: &[String], scope: &Scope, above: &[String]) -> Loaded<Node> {
        let mut model = Node { value: Value::Map(Vec::new()), place: None };
        for file in files {
            let mut chain = above.to_vec();
            chain.push(file.clone());
            for Document { mut root, tagged } in self.documents(file, scope)? {
                self.include(&mut root, scope, &chain)?;
                for tagged in &tagged {
                    remove_at(&mut model, &tagged.path);
                }
                self.extend_all(&mut root, &tagged, file, scope)?;
                merge::files(&mut model, root).map_err(one)?;
                self.check(&mut model)?;
            }
        }
        Ok(model)
    }

    /// Reads a file, and fills in the variables of its documents.
    fn documents(&mut self, file: &str, scope: &Scope) -> Loaded<Vec<Document>> {
        let unread = |error: std::io::Error| one(InputError::new(file, None, "", super::io_message(&error)));
        let bytes = self.sources.read(file).map_err(unread)?;
        let mut documents = self.sources.parse(file, &bytes)?;
        for Document { root, tagged } in &mut documents {
            if !matches!(root.value, Value::Map(_)) {
                return Err(one(wrong(root.place, &Path::default(), "top-level object must be a mapping".to_owned())));
            }
            for tagged in tagged.iter().filter(|tagged| tagged.removes) {
                remove_at(root, &tagged.path);
            }
            self.interpolate(root, &Path::default(), scope).map_err(one)?;
            paths::rebase(root, &scope.folder);
        }
        Ok(documents)
    }

    /// Checks the names and types of everything that was merged so far.
    fn check(&mut self, model: &mut Node) -> Loaded<()> {
        merge::unify_services(model);
        check_shape(model, FILE, &Path::default())?;
        if let Some(version) = remove(model, "version") {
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
                let (from_shell, unset) = (&mut self.from_shell, &mut self.unset);
                let mut lookup = |name: &str| {
                    let value = (self.shell)(name);
                    if value.is_some() {
                        from_shell.insert(name.to_owned());
                    }
                    value.or_else(|| scope.variables.get(name).cloned())
                };
                let mut without_value = |name: &str| {
                    unset.insert(name.to_owned());
                };
                let filled = template::substitute(text, &mut lookup, &mut without_value);
                *text = filled.map_err(|error| {
                    let message = match error {
                        TemplateError::Malformed => {
                            format!("invalid interpolation format: {text}. You may need to escape any $ with another $")
                        }
                        TemplateError::Missing(name, reason) => {
                            format!("required variable {name} is missing a value: {reason}")
                        }
                    };
                    wrong(node.place, path, message)
                })?;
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

    /// Adds what the files below `include` define.
    fn include(&mut self, root: &mut Node, scope: &Scope, chain: &[String]) -> Loaded<()> {
        let Some(included) = remove(root, "include").filter(|node| node.value != Value::Null) else { return Ok(()) };
        let at = Path::new("include");
        check_shape(&included, INCLUDES, &at)?;
        for (index, entry) in items(&included).iter().enumerate() {
            let path = at.index(index);
            let several = |key: &str| -> Vec<String> {
                entry.get(key).map_or_else(Vec::new, |node| match &node.value {
                    Value::List(items) => items.iter().map(scalar).collect(),
                    _ => vec![scalar(node)],
                })
            };
            let written = if entry.as_str().is_some() { vec![scalar(entry)] } else { several("path") };
            let files: Vec<String> = written.iter().map(|file| join(&scope.folder, file)).collect();
            let Some(main) = files.first() else { continue };
            if let Some(remote) = written.iter().find(|file| paths::is_remote(file)) {
                let message = format!("{remote} is not a local file, and sim reads no other ones");
                return Err(one(wrong(entry.place, &path, message)));
            }
            if chain.len() > MAX_CHAIN {
                let message = format!("more than {MAX_CHAIN} files include each other in a row");
                return Err(one(wrong(entry.place, &path, message)));
            }
            if chain.contains(main) {
                let message = format!("include cycle detected: {} include {main}", chain.join(" include "));
                return Err(one(wrong(entry.place, &path, message)));
            }
            let folder = match entry.get("project_directory") {
                Some(folder) => join(&scope.folder, &scalar(folder)),
                None => folder_of(main).to_owned(),
            };
            let given = several("env_file");
            let usual = [join(&folder, ".env")];
            let env_files: Vec<String> =
                given.iter().filter(|file| *file != "/dev/null").map(|file| join(&scope.folder, file)).collect();
            let mut found = Variables::new();
            for file in if given.is_empty() { &usual[..] } else { &env_files } {
                match self.variables(file, &scope.variables, &found).map_err(one)? {
                    Some(more) => found.extend(more),
                    None if given.is_empty() => {}
                    None => {
                        let message = format!("open {file}: no such file or directory");
                        return Err(one(wrong(entry.place, &path, message)));
                    }
                }
            }
            // The variables of the including project have precedence.
            found.extend(scope.variables.clone());
            let inner = Scope { folder, variables: found };
            let mut model =
                self.files(&files, &inner, chain).map_err(|errors| self.included_at(errors, entry, &path))?;
            for section in SECTIONS {
                let Some(Value::Map(found)) = remove(&mut model, section).map(|node| node.value) else { continue };
                if root.get(section).is_none_or(|node| node.value == Value::Null) {
                    put(root, section, Node { value: Value::Map(Vec::new()), place: entry.place });
                }
                let Some(into) = get_mut(root, section) else { continue };
                for entry in found {
                    match into.entry(&entry.key) {
                        None => put(into, &entry.key, entry.node),
                        Some(own) if own.node.to_json() == entry.node.to_json() => {}
                        Some(own) => {
                            let path = Path::new(section).key(&entry.key);
                            let message = "conflicts with imported resource".to_owned();
                            return Err(one(wrong(own.key_place, &path, message)));
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// Points to the `include` entry if its file can't be read.
    fn included_at(&self, errors: Vec<InputError>, entry: &Node, path: &Path) -> Vec<InputError> {
        let point = |error: InputError| match error.place {
            None if !error.file.is_empty() => {
                wrong(entry.place, path, format!("open {}: {}", error.file, error.message))
            }
            _ => error,
        };
        errors.into_iter().map(point).collect()
    }

    /// Reads a file of variables. Values in it can refer to those of the shell, of the project, and
    /// of `earlier` files. `None` if there is no such file.
    pub fn variables(
        &self,
        file: &str,
        project: &Variables,
        earlier: &Variables,
    ) -> Result<Option<Variables>, InputError> {
        let bytes = match self.sources.read(file) {
            Ok(bytes) => bytes,
            Err(error) if is_missing(&error) => return Ok(None),
            Err(error) => return Err(InputError::new(file, None, "", super::io_message(&error))),
        };
        let text = clustersim_manifest::text(file, &bytes)?;
        let mut lookup = |name: &str| (self.shell)(name).or_else(|| project.get(name).cloned());
        dotenv::parse(&text, &mut lookup, earlier)
            .map(Some)
            .map_err(|(line, message)| InputError::new(file, Some(Place { line, column: 1 }), "", message))
    }

    /// The top-level `name` of the last file that has one. Empty if none has, or if a file is
    /// wrong, which [`Self::files`] reports.
    pub fn written_name(&self, files: &[String], scope: &Scope) -> String {
        let mut name = String::new();
        for file in files {
            let Ok(bytes) = self.sources.read(file) else { continue };
            for document in parse_compose(file, &bytes, &mut Errors::default()).unwrap_or_default() {
                let Some(written) = document.root.get("name").map(scalar) else { continue };
                let mut lookup = |name: &str| (self.shell)(name).or_else(|| scope.variables.get(name).cloned());
                name = template::substitute(&written, &mut lookup, &mut |_| {}).unwrap_or_default();
            }
        }
        name
    }

    fn extend_all(&mut self, root: &mut Node, tagged: &[Tagged], file: &str, scope: &Scope) -> Loaded<()> {
        let names: Vec<String> =
            root.get("services").map(entries).unwrap_or_default().iter().map(|entry| entry.key.clone()).collect();
        if names.len() > MAX_SERVICES {
            let message = format!("{} services are more than the limit of {MAX_SERVICES}", names.len());
            return Err(one(wrong(root.place, &Path::new("services"), message)));
        }
        for name in names {
            self.extend(root, &name, tagged, &mut Vec::new(), (file, scope))?;
        }
        Ok(())
    }

    /// Merges a service of a document with the one that it extends.
    fn extend(
        &mut self,
        root: &mut Node,
        name: &str,
        tagged: &[Tagged],
        chain: &mut Vec<Extending>,
        (file, scope): (&str, &Scope),
    ) -> Loaded<()> {
        let path = Path::new("services").key(name);
        let Some(service) = get_mut(root, "services").and_then(|services| get_mut(services, name)) else {
            return Ok(());
        };
        let Some(extends) = service.get("extends").cloned() else { return Ok(()) };
        let at = path.key("extends");
        check_shape(&extends, EXTENDS, &at)?;
        let this = Extending { service: name.to_owned(), file: file.to_owned() };
        let is_cycle = chain.contains(&this);
        chain.push(this);
        if is_cycle {
            let links: Vec<String> = chain.iter().map(|link| format!("{} in {}", link.service, link.file)).collect();
            return Err(one(wrong(extends.place, &at, format!("Circular reference: {}", links.join(" extends ")))));
        }
        if chain.len() > MAX_CHAIN {
            let message = format!("more than {MAX_CHAIN} services extend each other in a row");
            return Err(one(wrong(extends.place, &at, message)));
        }
        let wanted = extends.get("service").map_or_else(|| scalar(&extends), scalar);
        let not_found = |place: &str| {
            let message = format!("cannot extend service \"{name}\" in {file}: service \"{wanted}\" not found{place}");
            one(wrong(extends.place, &at, message))
        };
        let base = match extends.get("file").map(scalar) {
            None => {
                self.extend(root, &wanted, tagged, chain, (file, scope))?;
                root.get("services").and_then(|services| services.get(&wanted)).cloned().ok_or_else(|| not_found(""))?
            }
            Some(other) => {
                let other_file = join(&scope.folder, &other);
                let inner = Scope { folder: folder_of(&other_file).to_owned(), variables: scope.variables.clone() };
                let documents = self.documents(&other_file, &inner).map_err(|e| self.included_at(e, &extends, &at))?;
                let mut model = Node { value: Value::Map(Vec::new()), place: None };
                for document in documents {
                    merge::files(&mut model, document.root).map_err(one)?;
                }
                self.extend(&mut model, &wanted, &[], chain, (&other_file, &inner))?;
                let services = model.get("services");
                let found = services.and_then(|services| services.get(&wanted)).cloned();
                found.ok_or_else(|| not_found(&format!(" in {other}")))?
            }
        };
        chain.pop();
        let Some(services) = get_mut(root, "services") else { return Ok(()) };
        let mut merged = Node { value: Value::Map(Vec::new()), place: None };
        put(&mut merged, "services", Node { value: Value::Map(Vec::new()), place: None });
        if let Some(services) = get_mut(&mut merged, "services") {
            put(services, name, base);
        }
        for tagged in tagged {
            remove_at(&mut merged, &tagged.path);
        }
        let Some(mut base) = remove(&mut merged, "services").and_then(|mut services| remove(&mut services, name))
        else {
            return Ok(());
        };
        let Some(service) = get_mut(services, name) else { return Ok(()) };
        let mut own = std::mem::replace(service, Node { value: Value::Null, place: None });
        remove(&mut own, "extends");
        let place = own.place;
        merge::services(&mut base, own, &path).map_err(one)?;
        *service = Node { place, ..base };
        Ok(())
    }
}

/// Whether a file or its folder doesn't exist.
pub fn is_missing(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::NotFound | std::io::ErrorKind::NotADirectory)
}

fn check_shape(node: &Node, shape: Shape, path: &Path) -> Loaded<()> {
    let mut errors = Errors::default();
    shape::check(node, shape, path, &mut errors);
    if errors.is_empty() { Ok(()) } else { Err(errors.into_vec()) }
}
