//! The units of an Application of Argo CD: one for each source.
//!
//! The settings of a source choose the tool: with `directory`, no Kustomize runs even if the folder
//! has a kustomization. The Secrets of KSOPS get no hash in their names.

use std::path::{Path, PathBuf};

use clustersim_objects::print::look::{Look, strings};
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_whatif::change::input::Document;
use serde_json::{Value, json};

use super::delivery::Delivery;
use super::glob::matches;
use super::source::GitSource;
use super::unit::{Contents, Recipe, Reference, Unit};
use super::{argo_variables, plugins};
use crate::files::{Checkout, has_ending, is_data, joined};
use crate::helm::{Chart, Options, Release, Values};
use crate::kustomization::Kustomization;
use crate::kustomize::Loading;
use crate::reach::Reach;

pub struct Argo<'a> {
    pub checkout: Checkout<'a>,
    pub application: &'a Value,
    pub find: &'a dyn Fn(&Reference) -> Option<Document>,
    /// Returns the files of the repository that may define plugins.
    pub data: &'a dyn Fn() -> &'a Contents,
}

pub fn sources(spec: &Value) -> &[Value] {
    if spec.list("sources").is_empty() { std::slice::from_ref(&spec["source"]) } else { spec.list("sources") }
}

/// The paths in this repository that a source may read. A folder ends before its first variable.
pub fn possible_paths(checkout: Checkout, source: &Value) -> Vec<PathBuf> {
    let mut all = Vec::from_iter(source["path"].as_str().and_then(fixed_part));
    for file in source.list("helm.valueFiles") {
        let path = match file.text("").split_once('/') {
            Some((first, rest)) if first.is_empty() || first.starts_with('$') => rest.to_owned(),
            _ => format!("{}/{}", source.text("path"), file.text("")),
        };
        let Some(folder) = fixed_part(&path) else { continue };
        // A file of values leads to no other file, so the end of its path must fit, too.
        let end = path.rsplit_once("}}").map(|(_, end)| end).filter(|end| !end.contains('*') && !end.contains(".."));
        let Some(end) = end else {
            all.push(folder);
            continue;
        };
        all.extend(checkout.below(&folder).into_iter().filter(|it| it.to_string_lossy().ends_with(end)).cloned());
    }
    all
}

pub fn fixed_part(path: &str) -> Option<PathBuf> {
    let fixed = Vec::from_iter(path.split('/').take_while(|part| !part.contains(['{', '*'])));
    joined(Path::new(""), fixed.join("/").trim_start_matches('/'))
}

impl Argo<'_> {
    pub fn units(&self) -> Vec<Unit> {
        let spec = &self.application["spec"];
        let destination = spec.at("destination.name").as_str().unwrap_or(spec.text("destination.server"));
        let is_local = destination == "in-cluster" || destination.starts_with("https://kubernetes.default");
        let name = spec["project"].as_str().filter(|name| !name.is_empty()).unwrap_or("default").to_owned();
        let project = Reference { kind: "AppProject".to_owned(), namespace: String::new(), name };
        let delivery = Delivery::of_application(self.application, (self.find)(&project).map(|it| it.node.to_json()));
        let mut units = Vec::new();
        for source in sources(spec).iter().filter(|it| !it.has("ref") || it.has("path") || it.has("chart")) {
            let mut unit = Unit {
                destination: if is_local { String::new() } else { destination.to_owned() },
                delivery: delivery.clone(),
                ..Unit::default()
            };
            unit.order.namespace = Some(spec.plain("destination.namespace")).filter(|it| !it.is_empty());
            unit.order.creates_namespace = spec.list("syncPolicy.syncOptions").contains(&json!("CreateNamespace=true"));
            unit.order.namespace_metadata = spec.at("syncPolicy.managedNamespaceMetadata").clone();
            if project.name != "default" {
                unit.needs.push(project.clone());
            }
            let source =
                &argo_variables::substituted(self.checkout, self.application, &self.overridden(source, &mut unit));
            unit.order.recipe = self.recipe(source, &mut unit).unwrap_or_else(|why| self.unavailable(source, why));
            units.push(unit);
        }
        units
    }

    /// The source with the files that override it, which Argo CD Image Updater writes.
    fn overridden(&self, source: &Value, unit: &mut Unit) -> Value {
        let mut source = source.clone();
        let Ok(folder) = self.path_in(&source, source.text("path"), &mut Unit::default()) else { return source };
        let own = format!(".argocd-source-{}.yaml", self.application.text("metadata.name"));
        for file in [".argocd-source.yaml", &own].iter().filter_map(|name| joined(&folder, name)) {
            for tool in ["helm", "kustomize", "directory", "plugin"] {
                merge(&mut source, &json!({ tool: self.checkout.file(&file).first()[tool] }));
            }
            unit.reach.add_whole(self.checkout, &file);
        }
        source
    }

    fn unavailable(&self, source: &Value, why: String) -> Recipe {
        let mut paths = possible_paths(self.checkout, source);
        match self.path_in(source, source.text("path"), &mut Unit::default()) {
            Ok(folder) => {
                // A plugin mostly wraps Kustomize or Helm, and Jsonnet imports from anywhere.
                let mut reach = Reach::default();
                reach.add_resource(self.checkout, &folder);
                reach.add_chart(self.checkout, &folder);
                paths.extend(reach.paths);
                paths.extend(self.checkout.files.changed.iter().filter(|it| has_ending(it, &["libsonnet"])).cloned());
            }
            Err(_) => paths.retain(|path| !path.as_os_str().is_empty()),
        }
        let lenders = Vec::from_iter(sources(&self.application["spec"]).iter().filter(|it| it.has("ref")));
        Recipe::Unavailable { why, spec: json!([source, lenders]), paths }
    }

    fn path_in(&self, source: &Value, written: &str, unit: &mut Unit) -> Result<PathBuf, String> {
        if source.has("chart") || !source.has("repoURL") {
            return Err("it names no folder of a Git repository".to_owned());
        }
        GitSource::of_argo(source.text("repoURL"), source.plain("targetRevision")).path(self.checkout, written, unit)
    }

    fn recipe(&self, source: &Value, unit: &mut Unit) -> Result<Recipe, String> {
        if source.has("plugin")
            && let Some(recipe) = self.of_plugin(source, unit)
        {
            return Ok(recipe);
        }
        let alone = json!({ "spec": { "source": source } });
        let shipped = CustomKinds::default();
        let row = shipped.row("Application.argoproj.io").expect("the row is shipped");
        if let Some(field) = row.unlisted_changes(&Value::Null, &alone, true).pop_first() {
            return Err(format!(
                "its source has the field {}, which is not followed",
                field.trim_start_matches("spec.source.")
            ));
        }
        let stated = SourceType::stated(source);
        if stated.len() > 1 {
            return Ok(Recipe::Broken("its source may have only one of helm, kustomize and directory".to_owned()));
        }
        let url = source.text("repoURL");
        let version = source.plain("targetRevision");
        if source.has("chart") {
            let repository = if url.contains("://") { url.to_owned() } else { format!("oci://{url}") };
            return self.helm(source, Chart::remote(&repository, source.text("chart"), &version), unit);
        } else if let Some((repository, name)) = url.rsplit_once('/')
            && url.starts_with("oci://")
        {
            return self.helm(source, Chart::remote(repository, name, &version), unit);
        }
        let folder = self.path_in(source, source.text("path"), unit)?;

        if !self.checkout.full(&folder).is_dir() {
            return Ok(Recipe::Broken(format!("the repository has no folder {}", folder.display())));
        }
        match stated.first().copied().unwrap_or_else(|| SourceType::discovered(self.checkout, &folder)) {
            SourceType::Kustomize => Ok(self.kustomize(&source["kustomize"], &folder)),
            SourceType::Helm if self.checkout.is_chart(&folder) => self.helm(source, Chart::Local(folder), unit),
            SourceType::Helm => Ok(Recipe::Broken(format!("{} has no Chart.yaml", folder.display()))),
            SourceType::Directory => self.directory(&source["directory"], &self.checkout.real(&folder)),
        }
    }

    /// `None` unless the repository defines the plugin of a source, and it only runs Kustomize.
    fn of_plugin(&self, source: &Value, unit: &mut Unit) -> Option<Recipe> {
        let name = source.at("plugin.name").as_str().filter(|_| SourceType::stated(source).is_empty())?;
        let loading = plugins::kustomize_of((self.data)(), name)?;
        let folder = self.path_in(source, source.text("path"), unit).ok()?;
        unit.assumptions.push(format!("the plugin {name} runs kustomize build, as this repository defines it"));
        Some(match self.checkout.kustomization(&folder) {
            Some(_) => Recipe::Kustomize(Kustomization::read(self.checkout, &folder), loading),
            None => Recipe::Broken(format!("{} has no kustomization", folder.display())),
        })
    }

    fn kustomize(&self, settings: &Value, folder: &Path) -> Recipe {
        if self.checkout.kustomization(folder).is_none() {
            return Recipe::Broken(format!("{} has no kustomization", folder.display()));
        }
        let mut kustomization = Kustomization::read(self.checkout, folder);
        match kustomization.edit_as_argo(self.checkout, settings) {
            Ok(()) => Recipe::Kustomize(kustomization, Loading::InFolder),
            Err(why) => Recipe::Broken(why),
        }
    }

    fn directory(&self, settings: &Value, folder: &Path) -> Result<Recipe, String> {
        let mut resources = Vec::new();
        for file in self.checkout.below(folder) {
            let name = file.strip_prefix(folder).unwrap_or(file).to_string_lossy();
            let is_included = settings.text("include").is_empty() || matches(settings.text("include"), &name);
            if !is_included
                || matches(settings.text("exclude"), &name)
                || (name.contains('/') && !settings.flag("recurse"))
            {
                continue;
            } else if has_ending(file, &["jsonnet"]) {
                return Err("it has Jsonnet".to_owned());
            } else if is_data(file) && !self.checkout.file(file).has_name("+argocd:skip-file-rendering") {
                resources.push(file.clone());
            }
        }
        Ok(Recipe::Files { files: resources, namespace: None })
    }

    fn helm(&self, source: &Value, chart: Chart, unit: &mut Unit) -> Result<Recipe, String> {
        let helm = &source["helm"];
        let mut values = Vec::new();
        for written in helm.list("valueFiles").iter().map(|it| it.text("")) {
            if written == "values.yaml" && values.is_empty() && matches!(chart, Chart::Remote { .. }) {
                continue;
            }
            let file = self.values_file(&chart, written, unit)?;
            if values.contains(&Values::File(file.clone())) {
                continue;
            } else if self.checkout.full(&file).is_file() {
                values.push(Values::File(file));
            } else if !helm.flag("ignoreMissingValueFiles") {
                return Ok(Recipe::Broken(format!("the repository has no file {}", file.display())));
            }
        }
        let inline = ["valuesObject", "values"].into_iter().find(|field| helm.has(field));
        values.extend(inline.map(|field| Values::Text(helm.plain(field))));
        for parameter in helm.list("parameters") {
            let value = parameter.plain("value");
            let value = if value.starts_with('{') { value } else { value.replace("\\,", ",").replace(',', "\\,") };
            let set = if parameter.flag("forceString") { Values::SetString } else { Values::Set };
            values.push(set(format!("{}={value}", parameter.text("name"))));
        }
        for parameter in helm.list("fileParameters") {
            let file = self.values_file(&chart, parameter.text("path"), unit)?;
            unit.reach.add_whole(self.checkout, &file);
            if !self.checkout.full(&file).is_file() {
                return Ok(Recipe::Broken(format!("the repository has no file {}", file.display())));
            }
            values.push(Values::literal(parameter.text("name"), &self.checkout.file(&file).text));
        }
        let stated = |field: &str| helm[field].as_str().filter(|text| !text.is_empty());
        let release = Release {
            chart,
            name: stated("releaseName").unwrap_or(self.application.text("metadata.name")).to_owned(),
            namespace: stated("namespace").or(unit.order.namespace.as_deref()).unwrap_or("default").to_owned(),
            values,
            has_crds: !helm.flag("skipCrds"),
            options: Options {
                kube_version: stated("kubeVersion").map(str::to_owned),
                api_versions: strings(helm.list("apiVersions")),
                skips_schema: helm.flag("skipSchemaValidation"),
                ..Options::default()
            },
        };
        Ok(Recipe::helm(release))
    }

    fn values_file(&self, chart: &Chart, written: &str, unit: &mut Unit) -> Result<PathBuf, String> {
        if let Some((name, path)) = written.strip_prefix('$').and_then(|it| it.split_once('/')) {
            let lender = sources(&self.application["spec"]).iter().find(|it| it["ref"] == name);
            return self.path_in(lender.ok_or_else(|| format!("no source has the ref {name}"))?, path, unit);
        }
        let path = match (chart, written.strip_prefix('/')) {
            (Chart::Local(_), Some(from_root)) => joined(Path::new(""), from_root),
            (Chart::Local(folder), None) => joined(folder, written),
            (Chart::Remote { .. }, _) => None,
        };
        path.filter(|_| !written.contains([':', '*']))
            .ok_or_else(|| "one of its valueFiles is no file of this repository".to_owned())
    }
}

#[derive(Clone, Copy)]
enum SourceType {
    Helm,
    Kustomize,
    Directory,
}

impl SourceType {
    /// `ExplicitType` of Argo CD, after `NormalizeSource` has removed the empty settings.
    fn stated(source: &Value) -> Vec<SourceType> {
        let all =
            [("helm", SourceType::Helm), ("kustomize", SourceType::Kustomize), ("directory", SourceType::Directory)];
        all.into_iter().filter(|(field, _)| !is_zero(&source[field])).map(|(_, stated)| stated).collect()
    }

    fn discovered(checkout: Checkout, folder: &Path) -> SourceType {
        if checkout.kustomization(folder).is_some() {
            SourceType::Kustomize
        } else if checkout.is_chart(folder) {
            SourceType::Helm
        } else {
            SourceType::Directory
        }
    }
}

fn is_zero(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => true,
        Value::Bool(true) | Value::Number(_) => false,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_zero),
    }
}

/// Unlike a merge patch, a null removes nothing.
pub fn merge(target: &mut Value, patch: &Value) {
    if target.is_object() && patch.is_object() {
        for (key, field) in patch.pairs("").into_iter().filter(|(_, field)| !field.is_null()) {
            merge(&mut target[key], field);
        }
    } else if !patch.is_null() {
        target.clone_from(patch);
    }
}
