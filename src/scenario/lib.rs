//! Reads a scenario file and turns it into a checked [`Plan`], in these steps:
//!
//! 1. The text becomes a tree that knows the line and column of each value (`manifest`).
//! 2. `--set` changes the tree, and manifests in other files (`settings`).
//! 3. The tree is checked against the JSON Schema, which is generated from the types in [`file`].
//! 4. The tree is read into these types, and lowered: `lower` resolves references, and checks times
//!    and limits.
//!
//! Steps 3 and 4 report all errors at once, each as `file:line:column: field: message (expected
//! ...; did you mean "..."?)`. A new field is one line in [`file`] and one in `lower`.
//!
//! No input makes this module panic, and no file is accepted in part (`tests/suite/inputs.rs`). The
//! command line checks whether a plan fits into the machine's memory.

#[doc(hidden)]
pub mod beyond;
pub mod compose;
#[doc(hidden)]
pub mod custom_kinds;
#[doc(hidden)]
pub mod file;
#[doc(hidden)]
pub mod fitting;
#[doc(hidden)]
pub mod graph;
mod gzip;
mod hindsight;
#[doc(hidden)]
pub mod journal;
#[doc(hidden)]
pub mod lenient;
#[doc(hidden)]
pub mod loss;
mod lower;
#[doc(hidden)]
pub mod manifest_files;
#[doc(hidden)]
pub mod manifests;
#[doc(hidden)]
pub mod memory;
#[doc(hidden)]
pub mod node_selection;
#[doc(hidden)]
pub mod operator;
#[doc(hidden)]
pub mod plain;
mod plain_trace;
#[doc(hidden)]
pub mod pools;
pub mod release_rules;
pub mod secrets;
#[doc(hidden)]
pub mod served;
mod settings;
mod shipped;
#[doc(hidden)]
pub mod timings;
#[doc(hidden)]
pub mod undecided;
#[doc(hidden)]
pub mod units;
#[doc(hidden)]
pub mod unknowns;
mod valid_part;
mod validator;
pub mod warnings;

use std::path::{Path as FilePath, PathBuf};
use std::sync::LazyLock;

use clustersim_base::Order;
use clustersim_manifest::{Errors, Node, Place, Syntax, Value};
pub use clustersim_manifest::{InputError, Warning};
use clustersim_simulator::engine::plan::{Plan, PlanKind};
use custom_kinds::CustomKinds;
pub use gzip::unpacked;
#[doc(hidden)]
pub use lower::external::use_program;
use manifest_files::ManifestFile;
#[doc(hidden)]
pub use plain_trace::names_trace;
use settings::ChangedFiles;
#[doc(hidden)]
pub use settings::without_nulls;
pub use shipped::{GROUPS, Shipped, shipped};
#[doc(hidden)]
pub use validator::path_of;

/// The text of a scenario, and where it comes from.
#[derive(Clone, Debug, Default)]
pub struct Source {
    /// The name in error messages: the path as given, or `NAME.json` for a shipped scenario.
    pub file: String,
    pub text: Vec<u8>,
    /// The folder for the files that it names; `None` for a shipped scenario, which needs none.
    pub folder: Option<PathBuf>,
}

/// A scenario, ready to run.
#[derive(Clone, Debug)]
pub struct Loaded {
    pub plan: Plan,
    /// Settings that are probably wrong, and fields that are valid but have no effect. [`warnings`]
    /// puts them into a few lines.
    pub warnings: Vec<Warning>,
    /// What the run assumes because the scenario doesn't say it, for example that an image exists.
    pub assumptions: Vec<Warning>,
    /// The number of objects with fields that have no effect.
    pub partly_modelled: usize,
    /// The scenario as JSON, with all `--set` changes and the contents of all files that it names.
    /// Loading it gives the same plan. It has the values of Secrets: pass it through
    /// [`secrets::without_values`] before you save it.
    pub resolved: String,
    /// The same scenario with each random fault replaced by the faults that were drawn. It gives
    /// the same run. `None` if no fault is random.
    pub written_out: Option<String>,
    /// The calls and entries that the scenario states, in `graph` or in `behaviours`.
    #[doc(hidden)]
    pub graph: graph::Graph,
}

impl Source {
    /// The name in errors and the path of a file beside the scenario. `None` for a shipped one.
    fn beside(&self, name: &str) -> Option<(String, PathBuf)> {
        let full = self.folder.as_ref()?.join(name);
        Some((full.strip_prefix(".").unwrap_or(&full).display().to_string(), full))
    }
}

impl Loaded {
    /// An error if the scenario has no cluster, but a Docker host or the scheduler alone. The
    /// subcommands that change or repeat parts of a run also need a duration and a built-in policy.
    pub fn needs_cluster(&self, verb: &str) -> Result<(), InputError> {
        let (instead, expected) = match self.plan.kind() {
            PlanKind::Cluster if self.plan.expected_length.is_some() => ("has no fixed end", "--set duration=TIME"),
            PlanKind::Cluster if self.plan.external_policy.is_some() => {
                ("has an external policy", "--set policy=default")
            }
            PlanKind::Cluster => return Ok(()),
            PlanKind::SchedulerAlone(_) => ("tests the scheduler alone", "--set trace.schedulerAlone=null"),
            PlanKind::Study(_) => ("tests the scheduler alone", "a scenario with a \"cluster\""),
            PlanKind::Docker(_) => ("has a Docker host", "a scenario with a \"cluster\""),
        };
        let message = format!("\"{}\" {instead}: there is nothing to {verb}", self.plan.name);
        Err(InputError::new("scenario", None, "", message).expecting(expected))
    }
}

/// Finds a scenario by the path of its file, or by the name of a shipped one. A trace in CSV or in
/// the Standard Workload Format stands for a scenario, too.
pub fn find(name: &str) -> Result<Source, InputError> {
    if let Some(source) = plain_trace::source(name) {
        return Ok(source);
    }
    let path = FilePath::new(name);
    let looks_like_a_file =
        name.contains(['/', '\\']) || name.ends_with(".json") || name.ends_with(".yaml") || path.is_file();
    let list = shipped();
    if !looks_like_a_file {
        return match list.iter().find(|scenario| scenario.name == name) {
            Some(scenario) => {
                Ok(Source { file: format!("{name}.json"), text: scenario.text.as_bytes().to_vec(), folder: None })
            }
            None if name == compose::EXAMPLE.name => {
                Ok(Source { file: format!("{name}.yaml"), text: compose::EXAMPLE.text.into(), folder: None })
            }
            None if path.is_dir() => {
                Err(InputError::new(name, None, "", "this is a folder".to_owned()).expecting("a scenario file"))
            }
            None => Err(InputError::new(
                name,
                None,
                "",
                "there is no such file, and no shipped scenario of this name".to_owned(),
            )
            .suggesting(name, list.iter().map(|scenario| scenario.name))),
        };
    }
    let text = read_file(name, path).map_err(|error| match path.file_stem() {
        // A shipped scenario needs no file.
        Some(stem) if !path.exists() && error.suggestion.is_none() => {
            let shipped = list.iter().map(|scenario| scenario.name).find(|name| *name == stem);
            InputError { suggestion: shipped.map(Into::into), ..error }
        }
        _ => error,
    })?;
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(FilePath::new("."));
    Ok(Source { file: name.to_owned(), text, folder: Some(folder.to_owned()) })
}

/// A valid name for a scenario, from the name of a file or folder.
pub fn name_from(path: &str, otherwise: &str) -> String {
    let stem = FilePath::new(path).file_stem().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    let label: String = stem.chars().map(|it| if it.is_ascii_alphanumeric() { it } else { '-' }).take(63).collect();
    Some(label.trim_matches('-')).filter(|label| !label.is_empty()).unwrap_or(otherwise).to_owned()
}

/// Reads an input up to the size limit. `shown` is its name in errors.
fn read_file(shown: &str, path: &FilePath) -> Result<Vec<u8>, InputError> {
    clustersim_manifest::inputs::note(path);
    peek_file(shown, path)
}

/// Like [`read_file`], for a file in a folder that may turn out not to be an input.
fn peek_file(shown: &str, path: &FilePath) -> Result<Vec<u8>, InputError> {
    use std::io::{ErrorKind, Read};
    let fail = |error: std::io::Error| {
        let near = if error.kind() == ErrorKind::NotFound { similar_file(shown, path) } else { None };
        InputError {
            suggestion: near.map(Into::into),
            ..InputError::new(shown, None, "", format!("cannot be read: {error}"))
        }
    };
    let cannot = |why: &str| Err(InputError::new(shown, None, "", format!("cannot be read: {why}")));
    let kind = std::fs::metadata(path).map_err(fail)?;
    // A pipe from the shell (`/dev/stdin`, `<(...)`) has a writer. Opening another pipe could block
    // forever.
    let handed_over =
        path.starts_with("/dev/stdin") || path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd");
    if kind.is_dir() {
        return cannot("it is a folder");
    } else if !kind.is_file() && !handed_over {
        return cannot("it is a pipe or a device, not a file");
    }
    let file = std::fs::File::open(path).map_err(fail)?;
    let mut text = Vec::new();
    (&file).take(clustersim_manifest::MAX_BYTES as u64 + 1).read_to_end(&mut text).map_err(fail)?;
    if text.len() > clustersim_manifest::MAX_BYTES {
        let limit = clustersim_manifest::max_bytes(&text);
        if kind.len() > limit as u64 {
            return cannot(&format!("it has {} bytes; the limit is {limit} ({} MiB)", kind.len(), limit >> 20));
        }
        file.take((limit - clustersim_manifest::MAX_BYTES) as u64).read_to_end(&mut text).map_err(fail)?;
    }
    Ok(text)
}

/// The file beside a missing one that has the most similar name, apart from its extension.
fn similar_file(shown: &str, path: &FilePath) -> Option<String> {
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(FilePath::new("."));
    let files = std::fs::read_dir(folder).ok()?.filter_map(|entry| Some(entry.ok()?.path()));
    let mut files: Vec<PathBuf> = files.filter(|file| file.is_file()).collect();
    files.order();
    let stems: Vec<&str> = files.iter().map(|file| file.file_stem()?.to_str()).map(Option::unwrap_or_default).collect();
    let near = clustersim_manifest::nearest(path.file_stem()?.to_str()?, stems.iter().copied())?;
    let found = stems.iter().position(|stem| *stem == near)?;
    Some(FilePath::new(shown).with_file_name(files[found].file_name()?).display().to_string())
}

/// Reads, checks and lowers a scenario. `sets` are changes as `PATH=VALUE`, which are made in this
/// order before anything is checked. A Compose file is wrapped in a scenario first.
pub fn load(source: &Source, sets: &[String]) -> Result<Loaded, Vec<InputError>> {
    load_with_kinds(source, sets, &CustomKinds::default())
}

/// Like [`load`], with these rows for the custom resources among the manifests.
#[doc(hidden)]
pub fn load_with_kinds(source: &Source, sets: &[String], kinds: &CustomKinds) -> Result<Loaded, Vec<InputError>> {
    let mut loaded = load_with(source, sets, &[], kinds)?;
    custom_kinds::name_stand_ins(&mut loaded, kinds);
    Ok(loaded)
}

/// Like [`load`], for a scenario that refers to manifests from the command line by their
/// [`ManifestFile::name`]. Errors in them have their places in these files. They get no further
/// stand-ins, and the warnings don't say yet which custom kinds have some.
#[doc(hidden)]
pub fn load_with(
    source: &Source,
    sets: &[String],
    given: &[ManifestFile],
    kinds: &CustomKinds,
) -> Result<Loaded, Vec<InputError>> {
    let one = |error: InputError| vec![error];
    let mut errors = Errors::default();
    let syntax = Syntax::of(&source.file, &source.text);
    let parsed = clustersim_manifest::parse_on(&source.file, &source.text, syntax, &mut errors);
    // A Compose file may have tags and merge keys, which a scenario doesn't.
    let has_services = |root: &Node| root.get("services").or(root.get("include")).is_some();
    if parsed.as_ref().map_or(true, |documents| documents.iter().any(has_services))
        && let Some(files) = compose::ComposeFiles::of_source(source)
    {
        return files.load(sets, &|_| None);
    }
    let mut documents = parsed.map_err(one)?;
    if let Some(manifest) = documents.first().filter(|root| is_manifest(root)) {
        let message = "this is a Kubernetes manifest, not a scenario".to_owned();
        return Err(one(InputError::new(&source.file, manifest.place, "", message).expecting(
            "a scenario: sim run simulates manifests from a file, a folder or -, and saves their scenario.json",
        )));
    }
    if documents.len() != 1 {
        let message = match documents.get(1) {
            None => "the file is empty".to_owned(),
            Some(_) => format!("the file has {} documents", documents.len()),
        };
        let place = documents.get(1).and_then(|second| second.place);
        return Err(one(InputError::new(&source.file, place, "", message).expecting("one scenario")));
    }
    let mut root = documents.remove(0);
    let mut files = ChangedFiles::new(given, kinds);
    for setting in sets {
        files.apply(source, &mut root, setting).map_err(one)?;
    }
    version(&source.file, &root).map_err(one)?;
    let all = |errors: Errors| errors.into_vec().into_iter().map(|error| files.attribute(error)).collect();
    let schema = &*SCHEMA;
    let mut unfit = Errors::default();
    validator::validate(&source.file, &root, schema, &mut unfit);
    if unfit.is_empty() {
        let scenario = written(source, &root).map_err(one)?;
        return match lower::lower(source, &files, root, &scenario) {
            Ok(loaded) if errors.is_empty() => Ok(loaded),
            Ok(_) => Err(all(errors)),
            Err(more) => {
                errors.append(more);
                Err(all(errors))
            }
        };
    }
    // Lower the valid part, to report its errors, too.
    let more = if unfit.is_full() { Vec::new() } else { valid_part::errors(source, &files, &root, schema, &unfit) };
    errors.append(unfit);
    for error in more {
        errors.push(error);
    }
    Err(all(errors))
}

/// Whether a file may be a scenario, so that a search for scenarios in a folder must not skip it. A
/// file with an error in its syntax may be one.
pub fn may_be_scenario(path: &FilePath) -> bool {
    const FIELDS: [&str; 7] = ["duration", "cluster", "trace", "workload", "traffic", "faults", "expectations"];
    let name = path.display().to_string();
    let Ok(text) = peek_file(&name, path) else { return true };
    let Ok(documents) = clustersim_manifest::parse(&name, &text, Syntax::of(&name, &text)) else { return true };
    documents.iter().any(|root| {
        let is_baseline = root.get("format").and(root.get("digest")).is_some();
        !is_manifest(root) && !is_baseline && FIELDS.iter().any(|field| root.get(field).is_some())
    })
}

fn is_manifest(root: &Node) -> bool {
    root.get("apiVersion").and(root.get("kind")).is_some()
}

/// Reads the tree into the types of the file format.
fn written(source: &Source, root: &Node) -> Result<file::Scenario, InputError> {
    serde_json::from_value(root.to_json())
        .map_err(|error| InputError::new(&source.file, root.place, "", format!("is not valid: {error}")))
}

/// Checks a scenario. Returns warnings about fields without effect, or all errors.
pub fn check(source: &Source, sets: &[String]) -> Result<Vec<Warning>, Vec<InputError>> {
    load(source, sets).map(|loaded| loaded.warnings)
}

/// Checks the version first: other errors of another version would be misleading.
fn version(file: &str, root: &Node) -> Result<(), InputError> {
    match root.get("version") {
        Some(Node { value: Value::Number(number), place }) if number.as_u64() != Some(1) => {
            Err(located(file, *place, "version", format!("{number} is not a known version of the file format"))
                .expecting("1"))
        }
        _ => Ok(()),
    }
}

/// An error at a place. A value without a place comes from `--set`.
fn located(file: &str, place: Option<Place>, path: &str, message: String) -> InputError {
    InputError::new(if place.is_some() { file } else { "--set" }, place, path, message)
}

/// The JSON Schema of scenario files as text.
pub fn schema() -> String {
    let mut schema = SCHEMA.clone();
    if cfg!(feature = "planted-bugs") {
        // This field is for tests only.
        let definitions = schema["$defs"].as_object_mut().expect("the types of a scenario have names");
        definitions.remove("Bug");
        definitions["Timings"]["properties"].as_object_mut().expect("timings are an object").remove("plantedBug");
    }
    let mut text = serde_json::to_string_pretty(&schema).expect("a schema is plain JSON");
    text.push('\n');
    text
}

/// Generated once, since a sweep reads its scenario for each seed.
static SCHEMA: LazyLock<serde_json::Value> = LazyLock::new(|| schemars::schema_for!(file::Scenario).to_value());
