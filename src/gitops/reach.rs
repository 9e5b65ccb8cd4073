//! The files and addresses that Kustomize or Helm would read, found without running them.

use std::path::{Path, PathBuf};

use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::addresses::is_remote;
use super::files::{CHART, Checkout, joined, parse};
use super::kustomization::Kustomization;

/// The fields of a kustomization, or of the settings of a transformer, whose texts Kustomize loads.
/// It ignores their case.
const LOADED: [&str; 14] = [
    "additionalvaluesfiles",
    "bases",
    "components",
    "configurations",
    "crds",
    "env",
    "envs",
    "files",
    "patchesstrategicmerge",
    "path",
    "paths",
    "resources",
    "targetfilepath",
    "valuesfile",
];
/// The fields that name or hold the settings of transformers.
const PLUGINS: [&str; 3] = ["generators", "transformers", "validators"];
/// The fields whose keys the user chooses, or whose paths are those of fields.
const FREE: [&str; 9] = [
    "annotations",
    "commonannotations",
    "commonlabels",
    "fieldspec",
    "fieldspecs",
    "labels",
    "metadata",
    "options",
    "valuesinline",
];

#[derive(Clone, Default)]
pub struct Reach {
    /// Files and whole folders. They need not exist.
    pub paths: SortedSet<PathBuf>,
    /// Remote bases, and the repositories of a chart's dependencies.
    pub addresses: SortedSet<String>,
    /// The kustomization files that have `helmCharts`.
    pub with_charts: SortedSet<PathBuf>,
    /// The kustomization files that have a generator of KSOPS.
    pub with_ksops: SortedSet<PathBuf>,
    /// Whether a path leads out of the repository.
    pub leaves: bool,
    /// A kustomization or chart whose addresses can't be told, since it is no YAML.
    pub unreadable: Option<PathBuf>,
    visited: SortedSet<(PathBuf, Option<PathBuf>)>,
}

impl Reach {
    pub fn has(&self, file: &Path) -> bool {
        file.ancestors().any(|path| self.paths.contains(path))
    }

    pub fn is_changed(&self, checkout: Checkout) -> bool {
        // A changed link may be a folder above a path.
        let is_above = |link: &PathBuf| self.paths.iter().any(|path| path.starts_with(link));
        checkout.files.changed.iter().any(|file| self.has(file) || is_above(file))
    }

    /// Adds a file or a whole folder, and the targets of its links.
    pub fn add_whole(&mut self, checkout: Checkout, path: &Path) {
        if !self.paths.insert(path.to_owned()) {
            return;
        }
        self.add_whole(checkout, &checkout.real(path));
        for link in checkout.below(path).into_iter().filter(|file| checkout.full(file).is_symlink()) {
            self.add_whole(checkout, link);
        }
    }

    pub fn add_chart(&mut self, checkout: Checkout, folder: &Path) {
        self.add_whole(checkout, folder);
        let folder = checkout.real(folder);
        if !self.visited.insert((folder.join(CHART), None)) {
            return;
        }
        for name in [CHART, "Chart.lock", "requirements.yaml", "requirements.lock"] {
            let file = checkout.file(&folder.join(name));
            if file.parsed().is_none() {
                self.unreadable = Some(folder.join(name));
            }
            let dependencies = in_any_case(file.first(), "dependencies").flat_map(|list| list.list(""));
            for repository in dependencies.flat_map(|it| in_any_case(it, "repository")).filter_map(Value::as_str) {
                match repository.strip_prefix("file://").map(|path| joined(&folder, path)) {
                    Some(Some(path)) => self.add_chart(checkout, &path),
                    Some(None) => self.leaves = true,
                    None if repository.contains("://") => _ = self.addresses.insert(repository.to_owned()),
                    None => {}
                }
            }
        }
    }

    /// Adds a file of manifests, or the folder of a kustomization.
    pub fn add_resource(&mut self, checkout: Checkout, path: &Path) {
        self.add_loaded(checkout, path, None);
    }

    /// Adds a kustomization with the edits that its file lacks.
    pub fn add_kustomization(&mut self, checkout: Checkout, Kustomization { folder, fields }: &Kustomization) {
        if checkout.kustomization(folder).is_some() {
            self.add_resource(checkout, folder);
        }
        self.add_fields(checkout, folder, fields, None);
    }

    /// `user` is set if the path has the settings of transformers. Their paths start there.
    fn add_loaded(&mut self, checkout: Checkout, path: &Path, user: Option<&Path>) {
        let real = checkout.real(path);
        self.add_whole(checkout, checkout.kustomization(path).as_deref().unwrap_or(path));
        if !self.visited.insert((real.clone(), user.map(Path::to_owned))) {
            return;
        }
        let (name, folder, user) = match (checkout.kustomization(&real), user) {
            (Some(kustomization), _) => (kustomization, real.as_path(), user),
            (None, Some(user)) => (real.clone(), user, None),
            (None, None) => return,
        };
        let file = checkout.file(&name);
        if file.parsed().is_none() {
            self.unreadable = Some(name.clone());
        }
        for document in file.documents() {
            self.add_fields(checkout, folder, document, user);
        }
        let is_list = |(key, _): &(&str, &Value)| ["apiVersion", "kind", "resources"].contains(key);
        if user.is_some() && !file.first().pairs("").iter().all(is_list) {
            self.addresses.insert(format!("an address that {} may compute", name.display()));
        }
        if file.first().list("generators").iter().any(|it| ksops_files(checkout, folder, it).is_some()) {
            self.with_ksops.insert(name.clone());
        }
        for chart in file.first().list("helmCharts") {
            self.with_charts.insert(name.clone());
            if let Some(local) = local_chart(checkout, folder, file.first(), chart) {
                self.add_chart(checkout, &local);
            }
        }
    }

    /// Adds what the fields of a kustomization in this folder load.
    fn add_fields(&mut self, checkout: Checkout, folder: &Path, fields: &Value, user: Option<&Path>) {
        for (key, value) in fields.pairs("") {
            let key = folded(key);
            if FREE.contains(&key.as_str()) {
                continue;
            }
            for item in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
                match item.as_str() {
                    Some(text) if PLUGINS.contains(&key.as_str()) => {
                        for inline in parse(text).unwrap_or_default() {
                            self.add_fields(checkout, folder, &inline, None);
                        }
                        self.add_written(checkout, folder, text, Some(folder));
                    }
                    Some(text) if key == "files" => {
                        self.add_written(checkout, folder, text.split_once('=').map_or(text, |it| it.1), user);
                    }
                    Some(text) if LOADED.contains(&key.as_str()) => self.add_written(checkout, folder, text, user),
                    Some(_) => {}
                    None => self.add_fields(checkout, folder, item, user),
                }
            }
        }
    }

    fn add_written(&mut self, checkout: Checkout, folder: &Path, text: &str, user: Option<&Path>) {
        if is_remote(text) {
            self.addresses.insert(text.to_owned());
        } else if !text.is_empty() {
            match joined(folder, text) {
                Some(path) => self.add_loaded(checkout, &path, user),
                None => self.leaves = true,
            }
        }
    }
}

/// The folder of an entry of `helmCharts`, if the repository has it.
pub fn local_chart(checkout: Checkout, folder: &Path, kustomization: &Value, chart: &Value) -> Option<PathBuf> {
    let home = joined(folder, kustomization.at("helmGlobals.chartHome").as_str().unwrap_or("charts"))?;
    let name = chart.text("name");
    let version = chart.plain("version");
    let is_versioned = chart.has("repo") && !version.is_empty();
    let below = if is_versioned { format!("{name}-{version}/{name}") } else { name.to_owned() };
    joined(&home, &below).filter(|path| checkout.is_chart(path))
}

/// The encrypted manifests of a generator, if it is one of KSOPS that only lists such files.
pub fn ksops_files(checkout: Checkout, folder: &Path, generator: &Value) -> Option<Vec<Value>> {
    let file = checkout.file(&joined(folder, generator.text(""))?);
    let [settings] = file.documents() else { return None };
    // The check of addresses has read only the part after a sign of equality.
    let is_path = |it: &Value| !it.text("").contains('=');
    let is_plain =
        settings["kind"] == "ksops" && !settings.has("secretFrom") && settings.list("files").iter().all(is_path);
    is_plain.then(|| settings.list("files").to_vec())
}

/// A key as Go's JSON compares it.
fn folded(key: &str) -> String {
    key.to_uppercase().to_lowercase()
}

fn in_any_case<'v>(fields: &'v Value, name: &'v str) -> impl Iterator<Item = &'v Value> {
    fields.pairs("").into_iter().filter(move |(key, _)| folded(key) == name).map(|(_, value)| value)
}
