//! Compose files: reads them as Docker Compose 5.5 does, and simulates them on one Docker host.
//!
//! [`load`] turns files into a [`Project`], in these steps:
//!
//! 1. `sources` parses them, `load` fills in variables and resolves `include` and `extends`, and
//!    `merge` lays the files over each other. `shape` checks names and types against `keys`.
//! 2. `dockerfile` builds the images, and `startup` gives the `options` of each service to the
//!    checks of `docker run`. Both write their results into the services.
//! 3. `conceal` takes out the values of variables that a run doesn't need.
//! 4. `service` reads each service, `check` looks at the whole, and `resolved` writes it as one
//!    file, which gives the same project without any other file.
//!
//! [`run`] plans the containers of a project, and `software` decides what their processes do. After
//! the run, `verdicts` judges each container, and [`results`] holds what reports need.
//!
//! Files and the variables of the shell come from functions that the caller passes; only build
//! contexts and the paths of mounts are looked up on the disk. An error has the words of Docker
//! Compose where it has some, and the file, line and column.

mod addresses;
pub mod assumptions;
mod check;
mod conceal;
mod dockerfile;
mod dotenv;
mod extends;
mod fields;
pub mod find;
mod include;
mod intent;
mod keys;
mod limits;
mod load;
mod merge;
mod options;
mod paths;
pub mod ports;
mod project;
mod published;
#[cfg(test)]
mod reading_tests;
mod resolved;
pub mod results;
pub mod run;
#[cfg(test)]
mod run_tests;
mod servers;
mod service;
mod settings;
mod shape;
mod software;
mod sources;
mod stand_ins;
mod startup;
mod syntax;
mod template;
#[cfg(test)]
mod tests;
mod tree;
mod units;
mod values;
mod variables;
mod verdicts;
mod volumes;
mod words;

use clustersim_base::{Order, SortedMap, SortedSet};
use clustersim_manifest::{Errors, InputError, Node, Path, Value, parse_compose};

use self::load::{Loaded, Loader, one};
pub use self::ports::Port;
pub use self::project::{Dependency, Disabled, Health, Project, Resource, Service};
pub use self::settings::Settings;
use self::sources::folder_of;
pub use self::sources::{ReadFile, read_disk};
use self::tree::{entries, entries_at, get_mut, items_at, scalar};
pub use self::units::duration;
use self::variables::{EnvFiles, Environment, Scope};

/// The variable with the name of the project.
const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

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
    /// Profiles to activate, instead of those of `COMPOSE_PROFILES`.
    pub profiles: Vec<String>,
    /// Whether images are assumed instead of built. `None` if the user has no option for that.
    pub no_build: Option<bool>,
}

/// Whether a file is a Compose file: its top level has `services` or `include`, and nothing of a
/// scenario.
pub fn is_project(file: &str, bytes: &[u8]) -> bool {
    const SECTIONS: [&str; 2] = ["services", "include"];
    const OF_SCENARIOS: [&str; 3] = ["cluster", "workload", "docker"];
    let text = clustersim_manifest::text(file, bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes));
    // Every input passes here. Without optimisation, a search for one character is far faster.
    let lines = || text.split('\n').flat_map(|line| line.split('\r'));
    let is_content = |line: &&str| !line.trim_start().is_empty() && !line.trim_start().starts_with(['#', '-', '%']);
    let margin = lines().find(is_content).map_or("", |line| &line[..line.len() - line.trim_start().len()]);
    let has_line = |key: &&str| {
        let after_key = lines().filter_map(|line| {
            line.strip_prefix(margin).unwrap_or(line).trim_start_matches(['"', '\'']).strip_prefix(*key)
        });
        after_key.into_iter().any(|rest| rest.trim_start_matches(['"', '\'', ' ']).starts_with(':'))
    };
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
    let mut loader = Loader::new(read, shell);
    project(&mut loader, request).map_err(|errors| {
        let shown = |error| loader.sources.locate(loader.origins.conceal_error(error));
        let mut errors: Vec<InputError> = errors.into_iter().map(shown).collect();
        errors.order_by(|a, b| (&a.file, a.place.is_none(), a.place).cmp(&(&b.file, b.place.is_none(), b.place)));
        errors
    })
}

/// Reads a project that has only a `compose.yaml` and a `.env`, from memory and without a shell.
#[cfg(any(test, feature = "fuzzing"))]
pub fn load_texts(compose: &[u8], env: &[u8]) -> Result<Project, Vec<InputError>> {
    let request =
        Request { files: vec!["compose.yaml".to_owned()], folder_name: "app".to_owned(), ..Request::default() };
    let read = |file: &str| match file {
        "compose.yaml" => Ok(compose.to_vec()),
        ".env" => Ok(env.to_vec()),
        "." => Err(std::io::ErrorKind::IsADirectory.into()),
        _ => Err(std::io::ErrorKind::NotFound.into()),
    };
    load(&request, &read, &|_| None)
}

fn project(loader: &mut Loader, request: &Request) -> Loaded<Project> {
    let main = request.files.first().map_or("compose.yaml", String::as_str);
    let (scope, name) = scope(loader, request, main)?;
    let mut model = loader.files(&request.files, &scope, &[])?;
    if entries(&model).is_empty() {
        return Err(vec![InputError::new(main, None, "", "empty compose file".to_owned())]);
    }
    let mut errors = Errors::default();
    shape::check_and_read(&model, keys::FILE, &Path::default(), &mut errors);
    if !errors.is_empty() {
        return Err(errors.into_vec());
    }
    let disabled = disabled(&model, request, loader, &scope);
    check::resources(&model, &mut errors);
    check::references(&model, &disabled, &mut errors);
    if let Some(Value::Map(services)) = get_mut(&mut model, "services").map(|services| &mut services.value) {
        services.retain(|service| disabled.iter().all(|off| off.name != service.key));
    }
    published::count(&model).map_err(one)?;
    for entry in entries_at(&model, "services") {
        loader.environments.check_files(&loader.sources, entry, &scope, &mut errors);
        warn_of_operators(loader, entry);
    }
    startup::warn_of_missing(&model, loader, &scope);
    dockerfile::build_all(&mut model, loader, &scope, request.no_build);
    startup::check_options(&mut model, loader);
    servers::check(&mut model, loader);
    loader.origins.conceal(&mut model, &name);
    let mut kept_variables = SortedSet::new();
    loader.origins.kept(&model, &mut kept_variables);
    let network_names = names(&model, "networks", &name);
    let mut services = Vec::new();
    let mut volumes_used = SortedSet::new();
    for entry in entries_at(&model, "services") {
        services.push(service::read(entry, &network_names, &mut errors));
        for volume in items_at(&entry.node, "volumes") {
            if let Ok(volumes::Source::Named(name)) = volumes::source(volume) {
                volumes_used.insert(name);
            }
        }
    }
    // A Dockerfile may have exceeded the limits.
    loader.sources.budget.spend(0, 0).map_err(|message| one(InputError::new(main, None, "", message)))?;
    check::services(&services, &disabled, &mut errors);
    for clash in published::check(&model, &services, &loader.sources) {
        loader.warn(clash.place, &clash.path, clash.message);
    }
    warn_of_unset(loader);
    let networks_used: SortedSet<&String> = services.iter().flat_map(|service| &service.networks).collect();
    let networks = resources(&model, "networks", &network_names);
    let volume_names = names(&model, "volumes", &name);
    let mut project = Project {
        networks: networks.into_iter().filter(|network| networks_used.contains(&network.name)).collect(),
        volumes: resources(&model, "volumes", &volume_names)
            .into_iter()
            .filter(|volume| volumes_used.contains(&volume.key))
            .collect(),
        files: loader.sources.names().map(str::to_owned).collect(),
        warnings: std::mem::take(&mut loader.warnings),
        from_shell: std::mem::take(&mut loader.environments.from_shell).into_iter().collect(),
        kept_variables: kept_variables.into_iter().collect(),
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
    startup::read(&model, &mut project, loader);
    project.settings = settings::settings(model.get("x-sim"), &project, &mut errors);
    project.resolved = resolved::resolved(&model, &project);
    if errors.is_empty() { Ok(project) } else { Err(errors.into_vec()) }
}

/// The services whose profiles are not active.
fn disabled(model: &Node, request: &Request, loader: &Loader, scope: &Scope) -> Vec<Disabled> {
    let listed = loader.environments.get("COMPOSE_PROFILES", scope.environment);
    let active: SortedSet<&str> = match &listed {
        Some(listed) if request.profiles.is_empty() => listed.split(',').map(str::trim).collect(),
        _ => request.profiles.iter().map(String::as_str).collect(),
    };
    let is_active = |profile: &Node| active.contains("*") || active.contains(scalar(profile).as_str());
    let all = entries_at(model, "services").iter().map(|entry| (&entry.key, items_at(&entry.node, "profiles")));
    all.filter(|(_, profiles)| !profiles.is_empty() && !profiles.iter().any(is_active))
        .map(|(name, profiles)| Disabled {
            name: name.clone(),
            profiles: profiles.iter().map(|profile| loader.origins.concealed(profile)).collect(),
        })
        .collect()
}

/// No shell reads the text form of a command, so Docker Compose drops it from `&&` or `>` on.
fn warn_of_operators(loader: &mut Loader, service: &clustersim_manifest::Entry) {
    for key in ["entrypoint", "command"] {
        let Some(line) = service.node.get(key) else { continue };
        if let Some(Ok((_, Some(operator)))) = line.as_str().map(words::split_to_operator) {
            let message =
                format!("Docker Compose drops the rest of the line from '{operator}' on; sh -c '...' runs all");
            loader.warn(line.place, Path::new("services").key(&service.key).key(key).as_str(), message);
        }
    }
}

fn warn_of_unset(loader: &mut Loader) {
    let unset: Vec<String> = std::mem::take(&mut loader.unset).iter().map(|name| format!("\"{name}\"")).collect();
    let message = match unset.as_slice() {
        [] => return,
        [name] => format!("The {name} variable is not set. Defaulting to a blank string."),
        names => format!("The variables {} are not set. Defaulting to blank strings.", names.join(", ")),
    };
    loader.warn(None, "", message);
}

/// Reads the variables of `.env` or `--env-file`, and finds the name of the project.
fn scope(loader: &mut Loader, request: &Request, main: &str) -> Loaded<(Scope, String)> {
    let refuse = |message: String| Err(one(InputError::new(main, None, "", message)));
    let folder = folder_of(main).to_owned();
    let files = match request.env_files.as_slice() {
        [] => EnvFiles::Usual(sources::join(&folder, ".env")),
        given => EnvFiles::Given(given.to_vec()),
    };
    let unnamed = loader.environments.read(&loader.sources, files, Environment::default()).map_err(one)?;
    let named = |loader: &mut Loader, name: &str| Scope {
        folder: folder.clone(),
        environment: loader.environments.with(unnamed, PROJECT_NAME, name),
    };
    let name = match loader.environments.get(PROJECT_NAME, unnamed).filter(|name| !name.is_empty()) {
        Some(name) if normalized(&name) != name => {
            return refuse(format!(
                "invalid project name \"{name}\": must consist only of lowercase alphanumeric characters, hyphens, and \
                 underscores as well as start with a letter or number"
            ));
        }
        Some(name) => name,
        None => {
            let scope = named(loader, &normalized(&request.folder_name));
            normalized(&loader.written_name(&request.files, &scope)?.unwrap_or_else(|| request.folder_name.clone()))
        }
    };
    if name.is_empty() {
        return refuse("project name must not be empty".to_owned());
    }
    Ok((named(loader, &name), name))
}

/// Keeps the characters of a name that a project can have.
fn normalized(name: &str) -> String {
    let lower = name.to_lowercase();
    let kept = lower.chars().filter(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_' | '-'));
    kept.collect::<String>().trim_start_matches(['_', '-']).to_owned()
}

/// The name on the host of each network or volume.
fn names(model: &Node, section: &str, project: &str) -> SortedMap<String, String> {
    let implied = (section == "networks").then(|| ("default".to_owned(), format!("{project}_default")));
    let given = entries_at(model, section).iter().map(|entry| {
        let own = entry.node.get("name").or(entry.node.at("external.name")).map(scalar);
        let implied =
            if check::is_external(&entry.node) { entry.key.clone() } else { format!("{project}_{}", entry.key) };
        (entry.key.clone(), own.unwrap_or(implied))
    });
    implied.into_iter().chain(given).collect()
}

fn resources(model: &Node, section: &str, names: &SortedMap<String, String>) -> Vec<Resource> {
    let given = entries_at(model, section).iter();
    let external: SortedSet<&String> = given.filter(|it| check::is_external(&it.node)).map(|it| &it.key).collect();
    names
        .iter()
        .map(|(key, name)| Resource { key: key.clone(), name: name.clone(), external: external.contains(key) })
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
