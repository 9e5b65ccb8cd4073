//! What an input is, and which verbs take it.

use std::path::Path;

use clustersim_base::words::at_most;
use clustersim_report::saved;
use clustersim_scenario::{InputError, manifest_files, plain};

use super::compose::Project;

/// The file by which the folder of a what-if is known.
pub const WHATIF_FILE: &str = "whatif.json";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InputKind {
    Scenario,
    Dump,
    Manifests,
    Compose,
    RunFolder,
    WhatifFolder,
}

use InputKind::{Compose, Dump, Manifests, RunFolder, Scenario, WhatifFolder};

/// The inputs that can be simulated, and those that have a cluster.
pub const RUNNABLE: &[InputKind] = &[Scenario, Dump, Manifests, Compose, RunFolder];
pub const CLUSTERS: &[InputKind] = &[Scenario, Dump, Manifests, RunFolder];

impl InputKind {
    /// `None` for a pipe, which can be read only once, and for what is none of the kinds.
    pub fn of(named: &str) -> Option<InputKind> {
        let path = Path::new(named);
        if let Some(kind) = InputKind::of_results(named) {
            return Some(kind);
        } else if !path.is_file() && clustersim_scenario::shipped().iter().any(|it| it.name == named) {
            return Some(Scenario);
        } else if !path.is_file() && !path.is_dir() {
            return None;
        } else if clustersim_scenario::names_trace(named) {
            return Some(Scenario);
        }
        let has_objects = |files: Vec<manifest_files::ManifestFile>| {
            files.iter().flat_map(|file| file.objects()).any(|object| object.get("apiVersion").is_some())
        };
        if clustersim_import::looks_like_dump(named) {
            Some(Dump)
        } else if plain::names_manifests(named) && manifest_files::read(named, true).is_ok_and(has_objects) {
            Some(Manifests)
        } else if Project::default().find(Some(named)).is_some() {
            Some(Compose)
        } else {
            let source = clustersim_scenario::find(named).ok()?;
            clustersim_scenario::load(&source, &[]).is_ok().then_some(Scenario)
        }
    }

    /// The kind of a folder that a verb has written. This reads no file.
    pub fn of_results(named: &str) -> Option<InputKind> {
        let files = [(saved::FILE, RunFolder), (WHATIF_FILE, WhatifFolder)];
        files.into_iter().find(|(file, _)| Path::new(named).join(file).is_file()).map(|(_, kind)| kind)
    }

    fn words(self) -> &'static str {
        match self {
            Scenario => "a scenario",
            Dump => "the dump of a cluster",
            Manifests => "a set of manifests",
            Compose => "a Compose project",
            RunFolder => "the folder of a run",
            WhatifFolder => "the folder of a what-if",
        }
    }

    fn main_verbs(self) -> &'static str {
        match self {
            Scenario | Manifests => "sim run and sim whatif take",
            Dump => "sim whatif, sim import and sim run take",
            Compose => "sim run and sim check take",
            RunFolder => "sim view and sim explain take",
            WhatifFolder => "sim view takes",
        }
    }
}

/// The error for an input of none of the `taken` kinds. Call it once reading has failed: it reads
/// the input again.
pub fn misfit(named: &str, taken: &[InputKind]) -> Option<InputError> {
    let kind = InputKind::of(named).filter(|kind| !taken.contains(kind))?;
    let message = format!("this is {}, which {}", kind.words(), kind.main_verbs());
    let expected = Vec::from_iter(taken.iter().map(|kind| kind.words()));
    Some(InputError::new(named, None, "", message).expecting(at_most(&expected, expected.len(), "or")))
}

/// The [`misfit`], or else the errors of reading.
pub fn explained(named: &str, taken: &[InputKind], errors: Vec<InputError>) -> Vec<InputError> {
    misfit(named, taken).map_or(errors, |error| vec![error])
}
