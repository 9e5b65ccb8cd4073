//! Turns a dump of a real cluster into a scenario that starts with everything running
//! where it runs.
//!
//! 1. `files`, `documents` and `dump` find the objects, which are cleaned and redacted.
//! 2. `state` reads them into the simulator's types, and `leftovers` removes stale marks.
//! 3. `owners`, `revisions` and `references` add what controllers need and dumps lack.
//! 4. `health`, `symptoms`, `images`, `behaviours`, `calls` and `autoscaling` derive the rest for
//!    `write`.
//!
//! Invariant: the same dump gives the same bytes, with any number of threads.

mod autoscaling;
mod behaviours;
mod calls;
mod clean;
mod demands;
mod derived;
mod documents;
mod dump;
mod files;
mod health;
mod images;
mod kinds;
mod leases;
mod leftovers;
pub mod live;
mod mask;
mod notes;
mod owners;
mod references;
mod revisions;
mod runtime_classes;
mod signs;
mod start_up;
mod state;
mod summary;
mod symptoms;
mod tables;
mod times;
mod unused;
mod vocabulary;
mod write;

use std::path::Path;

use clustersim_base::words::line_of;
use clustersim_manifest::inputs;
use clustersim_manifest::{InputError, MAX_ERRORS, Syntax};
use clustersim_objects::Kind;
use clustersim_scenario::Source;
use dump::Dump;
use state::ImportState;
use times::Clock;

pub use kinds::export_command;
pub use summary::unused_lines;

/// How a dump is imported.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Every kind was exported, so the cluster has no objects of the kinds that the dump lacks.
    pub complete: bool,
    /// Replace all names.
    pub mask: bool,
    /// Keep the values of variables, arguments and annotations, for a scenario that is not saved.
    pub keep_values: bool,
    /// The file that the scenario is for. It decides the scenario's name, and JSON or YAML.
    pub name: Option<String>,
    /// Name every object in the summary and the warnings, instead of the first few.
    pub verbose: bool,
}

/// A scenario, and for a dump the lines that describe its import.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub source: Source,
    pub summary: Vec<String>,
    pub warnings: Vec<String>,
    /// The files that have no objects, such as logs, each with the reason. The scenario lists those
    /// that may have had some.
    pub unused_files: Vec<(String, String)>,
    /// Whether this is a dump with signs of a node autoscaler.
    pub has_autoscaler: bool,
}

/// Reads a cluster that is given as a dump, a scenario file or the name of a shipped scenario.
pub fn cluster(path: &str, options: &Options) -> Result<Cluster, Vec<InputError>> {
    let plain = |source| Cluster {
        source,
        summary: Vec::new(),
        warnings: Vec::new(),
        unused_files: Vec::new(),
        has_autoscaler: false,
    };
    let is_shipped =
        !Path::new(path).is_file() && clustersim_scenario::shipped().iter().any(|shipped| shipped.name == path);
    if is_shipped || (path != "-" && !Path::new(path).exists()) {
        return clustersim_scenario::find(path).map(plain).map_err(|error| vec![error]);
    }
    let (mut dump, mut source) = (Dump::new(options.keep_values), None);
    let is_scenario = |bytes: &[u8]| clustersim_manifest::text(path, bytes).is_ok_and(|text| dump::is_scenario(&text));
    let mut visit = |member: files::DumpFile| match member.content {
        Ok(text) if member.is_named && is_scenario(&text) => {
            source = Some(Source { file: member.name, text, folder: Path::new(path).parent().map(Path::to_owned) });
        }
        _ => add_input(&mut dump, &member),
    };
    inputs::note(path.as_ref());
    files::each(path, &mut visit).map_err(|error| vec![error])?;
    source.map_or_else(|| convert(dump, path, options), |source| Ok(plain(source)))
}

/// Whether a file, folder or archive seems to have Nodes and is no scenario. Nothing is parsed.
pub fn looks_like_dump(path: &str) -> bool {
    let mut has_nodes = false;
    let mut has_manifests = false;
    let read = files::each(path, &mut |member| {
        let Ok(bytes) = &member.content else { return };
        let Ok(text) = clustersim_manifest::text(path, bytes) else { return };
        let names_node = text.lines().any(|line| line.trim_matches([' ', '-']) == "kind: Node")
            || ["\"kind\":\"Node\"", "\"kind\": \"Node\"", "NodeList", "kubeletVersion"]
                .iter()
                .any(|it| text.contains(it));
        has_nodes |= names_node && !dump::is_scenario(&text);
        let is_written = text.contains("metadata")
            && !["uid", "resourceVersion"]
                .iter()
                .any(|it| text.contains(&format!("{it}:")) || text.contains(&format!("{it}\"")));
        has_manifests |= member.is_at_top && text.contains("apiVersion") && is_written && !names_node;
    });
    // A dump beside manifests must not hide their errors.
    if has_manifests && Path::new(path).is_dir() {
        return false;
    }
    // Only the import says what is wrong with an archive.
    has_nodes || (read.is_err() && [".gz", ".tgz", ".tar", ".zip"].iter().any(|ending| path.ends_with(ending)))
}

/// Imports the files, folders and archives of one cluster. `-` is standard input.
pub fn dumps(paths: &[String], options: &Options) -> Result<Cluster, Vec<InputError>> {
    let mut dump = Dump::new(options.keep_values);
    for path in paths {
        inputs::note(path.as_ref());
        if let Err(error) = files::each(path, &mut |member| add_input(&mut dump, &member)) {
            dump.errors.push(error);
        }
    }
    convert(dump, &line_of(paths, false), options)
}

/// Adds a file to the dump. The unused files of a folder, such as earlier results, are not inputs.
fn add_input(dump: &mut Dump, member: &files::DumpFile) {
    dump.add(member);
    if !dump.unused.contains_key(&member.name) {
        // The name of an archive's member begins with the path of the archive.
        Path::new(&member.name).ancestors().for_each(inputs::note);
    }
}

/// Imports the bytes of one file or archive, and reads nothing else. No input causes a panic.
pub fn bytes(name: &str, mut bytes: &[u8], options: &Options) -> Result<Cluster, Vec<InputError>> {
    let mut dump = Dump::new(options.keep_values);
    files::of_reader(name, &mut bytes, &mut |member| dump.add(&member)).map_err(|error| vec![error])?;
    convert(dump, name, options)
}

/// `shown` is the name of the dump in errors.
fn convert(mut dump: Dump, shown: &str, options: &Options) -> Result<Cluster, Vec<InputError>> {
    if !dump.errors.is_empty() {
        dump.errors.truncate(MAX_ERRORS);
        return Err(dump.errors);
    }
    dump.remove_collectors();
    dump.check_namespaces();
    dump.check_expected_kinds();
    dump.usage.extend(dump.items.values_mut().flat_map(|item| std::mem::take(&mut item.usage)));
    let mut mask = options.mask.then(|| state::mask(&mut dump));
    let clock = Clock::from_stamps(dump.items.values().map(|item| item.times));
    let mut state = ImportState::new(&mut dump, clock).map_err(|error| vec![error])?;
    if state.of_kind(Kind::Node).next().is_none() {
        let lacking = format!("the dump has no {}", if dump.items.is_empty() { "Kubernetes objects" } else { "nodes" });
        let message = [lacking].into_iter().chain(summary::unused_files(&dump, false)).collect::<Vec<_>>().join("; ");
        let expected =
            "the output of \"kubectl get nodes -o yaml\" among the files; sim import --help has the whole command";
        return Err(vec![
            InputError::new(if shown == "-" { "standard input" } else { shown }, None, "", message).expecting(expected),
        ]);
    }
    state.knowledge = summary::knowledge(&dump, options.complete);
    health::remove_homeless_pods(&mut state, &dump);
    leftovers::remove(&mut state);
    owners::complete(&mut state);
    revisions::complete(&mut state);
    references::complete(&mut state);
    runtime_classes::complete(&mut state);
    health::mark(&mut state);
    symptoms::find(&mut state, &dump, clock);
    health::cross_check(&mut state, dump.is_live);
    let leases = Vec::from_iter(dump.items.values().filter_map(|item| item.lease.as_ref()));
    let (images, behaviours) = (images::list(&mut state), behaviours::all(&mut state, &dump.usage, &leases));
    state.knowledge.demands = demands::all(&state, &dump.usage);
    let graph = calls::graph(&dump, &mut state, mask.as_mut());
    let scaling = autoscaling::recognise(&dump, &mut state, mask, options.verbose);
    let summary = [
        summary::lines(&state, &dump, clock, options.verbose),
        scaling.summary,
        calls::summary(&graph, options.verbose),
    ]
    .concat();
    let warnings = [summary::unused_files(&dump, options.verbose), state.notes.lines(options.verbose)].concat();
    let unused_files = dump.unused_files();
    let kinds_without_pods = Vec::from_iter(summary::kinds_without_pods(&dump));
    drop(dump);
    let file = options.name.clone().unwrap_or_else(|| "cluster.yaml".to_owned());
    let settings = write::ScenarioSettings {
        name: &clustersim_scenario::name_from(&file, "cluster"),
        description: &summary[0],
        images,
        behaviours,
        graph,
        cloud: scaling.cloud,
        autoscaling: scaling.autoscaling,
        kinds_without_pods,
    };
    let text = write::scenario(&state, settings, Syntax::of(&file, b"")).into_bytes();
    let file = options.name.clone().unwrap_or_else(|| format!("{shown} (imported)"));
    let has_autoscaler = state.knowledge.node_autoscaler.is_some();
    Ok(Cluster {
        source: Source { file, text, folder: Some(".".into()) },
        summary,
        warnings,
        unused_files,
        has_autoscaler,
    })
}
