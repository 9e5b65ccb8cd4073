//! Compose files: reads them as Docker Compose 2.40 does, and simulates them on one Docker host.
//!
//! [`load`] turns files into a [`Project`]: `sources` parses them, `load` fills in variables and
//! resolves `include` and `extends`, `merge` lays files over each other, `shape` checks names and
//! types against `keys`, `service` reads each service, and `check` looks at the whole.
//!
//! Everything here is pure: other files and the variables of the shell come from functions that the
//! caller passes. An error has the words of Docker Compose where it has some, and the file, line
//! and column.

mod check;
mod dockerfile;
mod dotenv;
mod fields;
pub mod find;
mod keys;
mod load;
mod merge;
mod paths;
pub mod play;
mod ports;
mod project;
mod resolved;
mod service;
mod settings;
mod shape;
mod sources;
mod story;
mod template;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod units;
mod volumes;
mod words;

use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_manifest::{Entry, Errors, InputError, Node, Path, parse_compose};

use self::dotenv::Variables;
use self::load::{Loaded, Loader, Scope};
pub use self::ports::Port;
pub use self::project::{Dependency, Disabled, Health, Project, Resource, Service};
pub use self::settings::{Conduct, Need, Settings};
pub use self::sources::ReadFile;
use self::sources::{Sources, folder_of};
pub use self::text::Summary;
use self::tree::{entries, items, scalar};
pub use self::units::duration;

/// What to load.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Request {
    /// The files in the order in which they are merged. Relative paths in them begin in the folder
    /// of the first one.
    pub files: Vec<String>,
    /// The name of that folder. The project is named after it, unless a file or variable names it.
    pub folder_name: String,
    /// Files of variables instead of `.env`.
    pub env_files: Vec<String>,
    /// Profiles to activate, in addition to those of `COMPOSE_PROFILES`.
    pub profiles: Vec<String>,
}

/// Whether a file is a Compose file: its top level has `services` or `include`, and nothing of a
/// scenario.
pub fn is_project(file: &str, bytes: &[u8]) -> bool {
    const SECTIONS: [&str; 2] = ["services", "include"];
    const OF_SCENARIOS: [&str; 3] = ["cluster", "workload", "docker"];
    let text = String::from_utf8_lossy(bytes);
    let has_line =
        |key: &&str| text.lines().any(|line| line.strip_prefix(*key).is_some_and(|rest| rest.starts_with(':')));
    if !text.trim_start().starts_with('{') {
        return SECTIONS.iter().any(&has_line) && !OF_SCENARIOS.iter().any(has_line);
    }
    // Flow style, such as JSON, has no lines to go by.
    let documents = match SECTIONS.iter().any(|key| text.contains(key)) {
        true => parse_compose(file, bytes, &mut Errors::default()).unwrap_or_default(),
        false => Vec::new(),
    };
    let has = |keys: &[&str]| documents.iter().any(|document| keys.iter().any(|key| document.root.get(key).is_some()));
    has(&SECTIONS) && !has(&OF_SCENARIOS)
}

/// Reads a project. `shell` gives the variables of the shell.
pub fn load<'a>(
    request: &Request,
    read: &'a ReadFile<'a>,
    shell: &'a dyn Fn(&str) -> Option<String>,
) -> Result<Project, Vec<InputError>> {
    let mut loader = Loader {
        sources: Sources::new(read),
        shell,
        warnings: Vec::new(),
        unset: SortedSet::new(),
        from_shell: SortedSet::new(),
    };
    let located = |loader: &Loader, errors: Vec<InputError>| {
        let mut errors: Vec<InputError> = errors.into_iter().map(|error| loader.sources.locate(error)).collect();
        errors.order_by(|a, b| (&a.file, a.place).cmp(&(&b.file, b.place)));
        errors
    };
    project(&mut loader, request).map_err(|errors| located(&loader, errors))
}

fn project(loader: &mut Loader, request: &Request) -> Loaded<Project> {
    let main = request.files.first().map_or("compose.yaml", String::as_str);
    let scope = scope(loader, request, main)?;
    let variable = |name: &str| (loader.shell)(name).or_else(|| scope.variables.get(name).cloned());
    let mut profiles = request.profiles.clone();
    profiles.extend(variable("COMPOSE_PROFILES").iter().flat_map(|list| list.split(',')).map(str::to_owned));
    let name = scope.variables.get("COMPOSE_PROJECT_NAME").cloned().unwrap_or_default();
    let model = loader.files(&request.files, &scope, &[])?;
    if entries(&model).is_empty() {
        return Err(vec![InputError::new(main, None, "", "empty compose file".to_owned())]);
    }
    let mut errors = Errors::default();
    check::resources(&model, &mut errors);
    let network_names = names(&model, "networks", &name);
    let mut services = Vec::new();
    let mut disabled = Vec::new();
    let mut volumes_used = SortedSet::new();
    for entry in model.get("services").map(entries).unwrap_or_default() {
        let own: Vec<String> = entry.node.get("profiles").map(items).unwrap_or_default().iter().map(scalar).collect();
        if !own.is_empty()
            && !own.iter().any(|profile| profiles.contains(profile))
            && !profiles.contains(&"*".to_owned())
        {
            disabled.push(Disabled { name: entry.key.clone(), profiles: own });
            continue;
        }
        let mut service = service::read(entry, &network_names, &mut errors);
        if let (Health::OfImage(timings), Some(build)) = (&service.health, entry.node.get("build")) {
            let given = entry.node.get("healthcheck").map(|_| timings);
            if let Some(health) = dockerfile::health(&loader.sources, build, given) {
                service.health = health;
            }
        }
        services.push(service);
        for volume in entry.node.get("volumes").map(items).unwrap_or_default() {
            if let Ok(volumes::Source::Named(name)) = volumes::source(volume) {
                volumes_used.insert(name);
            }
        }
        check::references(&model, entry, &mut errors);
        env_files(loader, entry, &scope, &mut errors);
    }
    check::services(&services, &disabled, &mut errors);
    let unset: Vec<String> = std::mem::take(&mut loader.unset).iter().map(|name| format!("\"{name}\"")).collect();
    match unset.as_slice() {
        [] => {}
        [name] => loader.warn(None, "", format!("The {name} variable is not set. Defaulting to a blank string.")),
        names => {
            let message = format!("The variables {} are not set. Defaulting to blank strings.", names.join(", "));
            loader.warn(None, "", message);
        }
    }
    let networks = resources(&model, "networks", &network_names);
    let volume_names = names(&model, "volumes", &name);
    let mut project = Project {
        networks: networks
            .into_iter()
            .filter(|network| services.iter().any(|service| service.networks.contains(&network.name)))
            .collect(),
        volumes: resources(&model, "volumes", &volume_names)
            .into_iter()
            .filter(|volume| volumes_used.contains(&volume.key))
            .collect(),
        files: loader.sources.names().map(str::to_owned).collect(),
        warnings: std::mem::take(&mut loader.warnings),
        from_shell: std::mem::take(&mut loader.from_shell).into_iter().collect(),
        name,
        services,
        disabled,
        settings: Settings::default(),
        resolved: serde_json::Value::Null,
    };
    if !errors.is_empty() {
        return Err(errors.into_vec());
    }
    project.sort();
    project.settings = settings::settings(model.get("x-sim"), &project, &mut errors);
    project.resolved = resolved::resolved(&model, &project);
    if errors.is_empty() { Ok(project) } else { Err(errors.into_vec()) }
}

/// Reads the variables of `.env` or `--env-file`, and adds the name of the project to them.
fn scope(loader: &mut Loader, request: &Request, main: &str) -> Loaded<Scope> {
    let folder = folder_of(main).to_owned();
    let mut variables = Variables::new();
    let usual = [sources::join(&folder, ".env")];
    let files = if request.env_files.is_empty() { &usual[..] } else { &request.env_files };
    for file in files {
        match loader.variables(file, &Variables::new(), &variables).map_err(|error| vec![error])? {
            Some(found) => variables.extend(found),
            None if request.env_files.is_empty() => {}
            None => return Err(vec![InputError::new(file, None, "", "couldn't find env file".to_owned())]),
        }
    }
    let given = (loader.shell)("COMPOSE_PROJECT_NAME").or_else(|| variables.get("COMPOSE_PROJECT_NAME").cloned());
    let name = match given.filter(|name| !name.is_empty()) {
        Some(name) if normalized(&name) != name => {
            let message = format!(
                "invalid project name \"{name}\": must consist only of lowercase alphanumeric characters, hyphens, and \
                 underscores as well as start with a letter or number"
            );
            return Err(vec![InputError::new(main, None, "", message)]);
        }
        Some(name) => name,
        None => {
            let mut scope = Scope { folder: folder.clone(), variables: variables.clone() };
            scope.variables.insert("COMPOSE_PROJECT_NAME".to_owned(), normalized(&request.folder_name));
            let written = normalized(&loader.written_name(&request.files, &scope));
            if written.is_empty() { normalized(&request.folder_name) } else { written }
        }
    };
    if name.is_empty() {
        return Err(vec![InputError::new(main, None, "", "project name must not be empty".to_owned())]);
    }
    variables.insert("COMPOSE_PROJECT_NAME".to_owned(), name);
    Ok(Scope { folder, variables })
}

/// Keeps the characters of a name that a project can have.
fn normalized(name: &str) -> String {
    let lower = name.to_lowercase();
    let kept = lower.chars().filter(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_' | '-'));
    kept.collect::<String>().trim_start_matches(['_', '-']).to_owned()
}

/// Checks the files of variables that a service needs.
fn env_files(loader: &mut Loader, entry: &Entry, scope: &Scope, errors: &mut Errors) {
    let Some(files) = entry.node.get("env_file") else { return };
    let path = Path::new("services").key(&entry.key).key("env_file");
    let single = std::slice::from_ref(files);
    let list = if items(files).is_empty() { single } else { items(files) };
    for item in list {
        let file = item.get("path").map_or_else(|| scalar(item), scalar);
        let required = item.get("required").is_none_or(|required| scalar(required) != "false");
        match loader.variables(&file, &scope.variables, &Variables::new()) {
            Ok(None) if required && !file.is_empty() => {
                errors.push(tree::wrong(item.place, &path, format!("env file {file} not found")));
            }
            Ok(_) => {}
            Err(error) => errors.push(error),
        }
    }
}

/// The name on the host of each network or volume.
fn names(model: &Node, section: &str, project: &str) -> SortedMap<String, String> {
    let implied = (section == "networks").then(|| ("default".to_owned(), format!("{project}_default")));
    let given = model.get(section).map(entries).unwrap_or_default().iter().map(|entry| {
        let own = entry.node.get("name").or(entry.node.at("external.name")).map(scalar);
        let implied =
            if check::is_external(&entry.node) { entry.key.clone() } else { format!("{project}_{}", entry.key) };
        (entry.key.clone(), own.unwrap_or(implied))
    });
    implied.into_iter().chain(given).collect()
}

fn resources(model: &Node, section: &str, names: &SortedMap<String, String>) -> Vec<Resource> {
    let is_external =
        |key: &str| model.get(section).and_then(|section| section.get(key)).is_some_and(check::is_external);
    names
        .iter()
        .map(|(key, name)| Resource { key: key.clone(), name: name.clone(), external: is_external(key) })
        .collect()
}

/// The reason why a file can't be read, in the words of Go programs.
fn io_message(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::NotFound => "no such file or directory".to_owned(),
        std::io::ErrorKind::IsADirectory => "is a directory".to_owned(),
        std::io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        _ => error.to_string(),
    }
}
