//! The Applications of an ApplicationSet whose generators need only this repository.

use std::path::{Path, PathBuf};

use clustersim_base::{SortedMap, SortedSet};
use clustersim_containers::build::glob::Pattern;
use clustersim_manifest::go_template::{Template, Types};
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::argo::{self, merge};
use super::cluster_secrets;
use super::delivery::Delivery;
use super::glob;
use super::source::GitSource;
use super::sprig::{DIALECT, normalized};
use super::unit::{Contents, Recipe, Unit};
use crate::files::{Checkout, parse};

const MOST_APPLICATIONS: usize = 10_000;

/// `with_clusters` gives the files that may declare clusters.
pub fn unit<'a>(checkout: Checkout<'a>, set: &'a Value, with_clusters: &'a dyn Fn() -> Contents) -> Unit {
    let spec = &set["spec"];
    let prunes = !["create-only", "create-update"].contains(&spec.text("syncPolicy.applicationsSync"));
    let delivery = Delivery { prunes: Some(prunes), cascades: true, ..Delivery::default() };
    let unit = Unit { delivery, ..Unit::default() };
    let mut generation = Generation { checkout, spec, with_clusters, unit, paths: Vec::new() };
    generation.unit.order.recipe = match generation.applications() {
        Ok(applications) => Recipe::Generated { applications, paths: generation.paths },
        Err(why) => Recipe::Unavailable { why, spec: spec.clone(), paths: possible_paths(checkout, spec) },
    };
    generation.unit.order.namespace = set.at("metadata.namespace").as_str().map(str::to_owned);
    generation.unit
}

fn possible_paths(checkout: Checkout, spec: &Value) -> Vec<PathBuf> {
    let sources = argo::sources(spec.at("template.spec"));
    let mut paths = Vec::from_iter(sources.iter().flat_map(|source| argo::possible_paths(checkout, source)));
    let mut generators = Vec::from_iter(spec.list("generators"));
    while let Some(generator) = generators.pop() {
        generators.extend(generator.list("matrix.generators").iter().chain(generator.list("merge.generators")));
        for pattern in generator.list("git.directories").iter().chain(generator.list("git.files")) {
            // A path of the template that begins with a variable is then one of these.
            paths.retain(|path| !path.as_os_str().is_empty());
            paths.extend(argo::fixed_part(pattern.text("path")));
        }
    }
    paths
}

struct Generation<'a> {
    checkout: Checkout<'a>,
    spec: &'a Value,
    with_clusters: &'a dyn Fn() -> Contents,
    unit: Unit,
    paths: Vec<PathBuf>,
}

impl Generation<'_> {
    fn applications(&mut self) -> Result<Vec<Value>, String> {
        let mut all = Vec::new();
        for generator in self.spec.list("generators") {
            for parameters in self.parameters(generator)? {
                let mut application = json!({ "apiVersion": "argoproj.io/v1alpha1", "kind": "Application" });
                if !self.spec.flag("syncPolicy.preserveResourcesOnDeletion") {
                    application["metadata"] = json!({ "finalizers": ["resources-finalizer.argocd.argoproj.io"] });
                }
                merge(&mut application, &self.fill(&self.spec["template"], &parameters)?);
                let patch = self.fill_text(self.spec.text("templatePatch"), &parameters)?;
                for patch in parse(&patch).ok_or("its templatePatch gives no YAML")? {
                    merge(&mut application, &patch);
                }
                all.push(application);
            }
        }
        Ok(all)
    }

    fn parameters(&mut self, generator: &Value) -> Result<Vec<Value>, String> {
        let fields = generator.pairs("");
        match fields[..] {
            [(_, settings)] if settings.has("template") => {
                Err("a generator with a template is not followed".to_owned())
            }
            [("list", list)] => {
                let more = parse(list.text("elementsYaml")).ok_or("its elementsYaml is no YAML")?;
                Ok(list.list("elements").iter().chain(more.iter().flat_map(|it| it.list(""))).cloned().collect())
            }
            [("merge", settings)] => self.of_merge(settings),
            [("clusters", settings)] if !settings.flag("flatList") => self.of_clusters(settings),
            [("git", git)] => self.of_git(git),
            [("matrix", matrix)] => self.of_matrix(matrix.list("generators")),
            _ => Err(format!(
                "its generator with {} is not followed",
                Vec::from_iter(fields.iter().map(|it| it.0)).join(" and ")
            )),
        }
    }

    fn of_matrix(&mut self, generators: &[Value]) -> Result<Vec<Value>, String> {
        let [first, second] = generators else { return Err("a matrix needs two generators".to_owned()) };
        let mut all = Vec::new();
        for outer in self.parameters(first)? {
            for mut inner in self.parameters(&self.fill(second, &outer)?)? {
                merge(&mut inner, &outer);
                all.push(inner);
            }
            if all.len() > MOST_APPLICATIONS {
                return Err(format!("it has over {MOST_APPLICATIONS} Applications"));
            }
        }
        Ok(all)
    }

    /// Each further generator changes the parameters of the first that have the same `mergeKeys`.
    fn of_merge(&mut self, settings: &Value) -> Result<Vec<Value>, String> {
        let (first, others) = settings.list("generators").split_first().ok_or("a merge needs generators")?;
        let identity = |parameters: &Value| {
            let keys = settings.list("mergeKeys").iter();
            Vec::from_iter(keys.map(|key| fill_plainly(&format!("{{{{{}}}}}", key.text("")), parameters)))
        };
        let mut all = self.parameters(first)?;
        for generator in others {
            for changes in self.parameters(generator)? {
                for base in all.iter_mut().filter(|base| identity(base) == identity(&changes)) {
                    merge(base, &changes);
                }
            }
        }
        Ok(all)
    }

    fn of_clusters(&mut self, settings: &Value) -> Result<Vec<Value>, String> {
        let files = (self.with_clusters)();
        let manifests = files.iter().flat_map(|(_, file)| file.documents());
        let clusters = cluster_secrets::selected(manifests, &settings["selector"])
            .ok_or("its generator with clusters is not followed, since the repository does not show them")?;
        self.unit.lists_clusters = true;
        self.paths.extend(files.into_iter().map(|(path, _)| path));
        clusters.into_iter().map(|cluster| self.with_values(cluster, settings)).collect()
    }

    fn of_git(&mut self, git: &Value) -> Result<Vec<Value>, String> {
        GitSource::of_argo(git.text("repoURL"), git.plain("revision")).path(self.checkout, "", &mut self.unit)?;
        let mut all = Vec::new();
        let of_folder = |pattern: &str, path: &str| Pattern::new(pattern).is_ok_and(|it| it.matches(path));
        for folder in self.selected(git.list("directories"), &of_folder) {
            if self.checkout.full(&folder).is_dir() && !format!("/{}", folder.display()).contains("/.") {
                all.push(self.with_path(json!({}), git, &folder, "")?);
            }
        }
        for file in self.selected(git.list("files"), &glob::matches) {
            let folder = file.parent().unwrap_or(&file);
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            if self.checkout.full(&file).is_file() {
                let content = self.checkout.file(&file);
                content.parsed().ok_or_else(|| format!("{} is no YAML", file.display()))?;
                for own in content.first().as_array().cloned().unwrap_or_else(|| vec![content.first().clone()]) {
                    all.push(self.with_path(own, git, folder, &name)?);
                }
                self.paths.push(file);
            }
        }
        Ok(all)
    }

    /// The files and folders that an entry matches, and that none excludes.
    fn selected(&self, entries: &[Value], matches: &dyn Fn(&str, &str) -> bool) -> SortedSet<PathBuf> {
        let mut all = SortedSet::new();
        for folder in entries.iter().filter_map(|entry| argo::fixed_part(entry.text("path"))) {
            all.extend(self.checkout.below(&folder).into_iter().flat_map(|file| file.ancestors()).map(Path::to_owned));
        }
        all.retain(|path| {
            let fitting = Vec::from_iter(entries.iter().filter(|it| matches(it.text("path"), &path.to_string_lossy())));
            !path.as_os_str().is_empty() && !fitting.is_empty() && fitting.iter().all(|it| !it.flag("exclude"))
        });
        all
    }

    fn with_path(&self, mut parameters: Value, git: &Value, folder: &Path, file: &str) -> Result<Value, String> {
        let path = folder.to_string_lossy();
        let segments = Vec::from_iter(path.split('/'));
        let name = segments.last().copied().unwrap_or_default();
        let mut added = json!({ "path": {
            "path": path, "segments": segments, "basename": name, "basenameNormalized": normalized(name),
            "filename": file, "filenameNormalized": normalized(file),
        } });
        if let Some(prefix) = git["pathParamPrefix"].as_str() {
            added = json!({ prefix: added });
        }
        merge(&mut parameters, &added);
        self.with_values(parameters, git)
    }

    fn with_values(&self, mut parameters: Value, generator: &Value) -> Result<Value, String> {
        let values = self.fill(&generator["values"], &parameters)?;
        merge(&mut parameters, &json!({ "values": values }));
        Ok(parameters)
    }

    fn fill(&self, template: &Value, parameters: &Value) -> Result<Value, String> {
        match template {
            Value::String(text) => self.fill_text(text, parameters).map(Value::from),
            Value::Array(items) => items.iter().map(|item| self.fill(item, parameters)).collect(),
            Value::Object(fields) => fields
                .iter()
                .map(|(key, field)| Ok((self.fill_text(key, parameters)?, self.fill(field, parameters)?)))
                .collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(template.clone()),
        }
    }

    fn fill_text(&self, text: &str, parameters: &Value) -> Result<String, String> {
        if !text.contains("{{") {
            return Ok(text.to_owned());
        } else if self.spec.flag("goTemplate") {
            if text.contains("$_") && text.contains("merge") {
                return Err("a template that merges into a variable is not followed".to_owned());
            }
            let is_strict = self.spec.list("goTemplateOptions").contains(&json!("missingkey=error"));
            return Template::parse(text, &DIALECT)?
                .render(&parameters.into(), if is_strict { Types::StrictJson } else { Types::Json });
        }
        Ok(fill_plainly(text, parameters))
    }
}

/// Replaces each `{{name}}` that is a parameter.
fn fill_plainly(text: &str, parameters: &Value) -> String {
    let mut flat = SortedMap::new();
    flatten("", parameters, &mut flat);
    let mut parts = text.split("{{");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once("}}").unwrap_or_default();
        let name = name.trim().replace("path[", "path.segments.").replace(']', "");
        match flat.get(&format!(".{name}")).or_else(|| flat.get(&format!(".{name}.path"))) {
            Some(value) => result.extend([value, rest]),
            None => result.extend(["{{", part]),
        }
    }
    result
}

fn flatten(path: &str, value: &Value, flat: &mut SortedMap<String, String>) {
    for (key, field) in value.pairs("") {
        flatten(&format!("{path}.{key}"), field, flat);
    }
    for (index, item) in value.list("").iter().enumerate() {
        flatten(&format!("{path}.{index}"), item, flat);
    }
    if !value.is_object() && !value.is_array() {
        flat.insert(path.to_owned(), value.plain(""));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_template_keeps_what_is_no_parameter() {
        let parameters = json!({ "path": { "path": "a/b", "segments": ["a", "b"], "basename": "b" }, "n": 2 });
        let text = "{{path}} {{ path.basename }} {{path[0]}} {{n}} {{ .Values.x }} {{";
        assert_eq!(fill_plainly(text, &parameters), "a/b b a 2 {{ .Values.x }} {{");
    }
}
