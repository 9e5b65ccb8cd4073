//! The units of an Application of Argo CD: one for each source.

use std::path::{Path, PathBuf};

use clustersim_containers::build::glob::Pattern;
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::source::GitSource;
use super::unit::{Recipe, Reference, Unit, kustomize_fields};
use crate::files::{Checkout, has_ending, is_data, joined};
use crate::helm::{Chart, Release, Values};
use crate::reach::Reach;

/// The fields of a source that are read, or that don't change its manifests.
const KNOWN: [(&str, &[&str]); 4] = [
    ("", &["repoURL", "path", "targetRevision", "chart", "ref", "name", "helm", "kustomize", "directory"]),
    ("directory", &["recurse", "include", "exclude", "jsonnet"]),
    (
        "helm",
        &[
            "releaseName",
            "valueFiles",
            "ignoreMissingValueFiles",
            "values",
            "valuesObject",
            "parameters",
            "skipCrds",
            "skipTests",
            "version",
            "passCredentials",
        ],
    ),
    (
        "kustomize",
        &[
            "namePrefix",
            "nameSuffix",
            "namespace",
            "images",
            "replicas",
            "patches",
            "components",
            "commonLabels",
            "commonAnnotations",
            "version",
        ],
    ),
];

pub struct Argo<'a> {
    pub checkout: Checkout<'a>,
    pub application: &'a Value,
}

pub fn sources(spec: &Value) -> &[Value] {
    if spec.list("sources").is_empty() { std::slice::from_ref(&spec["source"]) } else { spec.list("sources") }
}

/// The paths in this repository that a source may read. Each ends before its first variable.
pub fn possible_paths(source: &Value) -> Vec<PathBuf> {
    let own = source["path"].as_str().map(str::to_owned);
    let of_values = source.list("helm.valueFiles").iter().map(|file| match file.text("").split_once('/') {
        Some((first, rest)) if first.is_empty() || first.starts_with('$') => rest.to_owned(),
        _ => format!("{}/{}", source.text("path"), file.text("")),
    });
    own.into_iter().chain(of_values).filter_map(|path| fixed_part(&path)).collect()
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
        let finalizers = self.application.list("metadata.finalizers");
        let mut units = Vec::new();
        for source in sources(spec).iter().filter(|it| !it.has("ref") || it.has("path") || it.has("chart")) {
            let mut unit = Unit {
                destination: if is_local { String::new() } else { destination.to_owned() },
                // Without automation, the user decides about pruning at each sync.
                prunes: spec.has("syncPolicy.automated").then(|| spec.flag("syncPolicy.automated.prune")),
                cascades: finalizers.iter().any(|it| it.text("").starts_with("resources-finalizer.argocd.argoproj.io")),
                ..Unit::default()
            };
            unit.order.namespace = Some(spec.plain("destination.namespace")).filter(|it| !it.is_empty());
            unit.order.creates_namespace = spec.list("syncPolicy.syncOptions").contains(&json!("CreateNamespace=true"));
            if !["", "default"].contains(&spec.text("project")) {
                unit.needs.push(Reference {
                    kind: "AppProject".to_owned(),
                    namespace: String::new(),
                    name: spec.plain("project"),
                });
            }
            let source = &self.overridden(source, &mut unit);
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
            merge(&mut source, self.checkout.file(&file).first());
            unit.reach.add_whole(self.checkout, &file);
        }
        source
    }

    fn unavailable(&self, source: &Value, why: String) -> Recipe {
        let mut paths = possible_paths(source);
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
        for (part, known) in KNOWN {
            if let Some((field, _)) = source.pairs(part).iter().find(|(key, it)| !known.contains(key) && !it.is_null())
            {
                return Err(format!("its source has the field {field}, which is not followed"));
            }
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

        let is_kustomization = self.checkout.kustomization(&folder).is_some() && !source.has("helm");
        if !self.checkout.full(&folder).is_dir() {
            Ok(Recipe::Broken(format!("the repository has no folder {}", folder.display())))
        } else if is_kustomization {
            Ok(Recipe::Manifests { fields: kustomize(&source["kustomize"], &folder), resources: vec![folder] })
        } else if self.checkout.is_chart(&folder) {
            self.helm(source, Chart::Local(folder), unit)
        } else {
            self.directory(&source["directory"], &self.checkout.real(&folder))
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
        Ok(Recipe::Manifests { resources, fields: json!({}) })
    }

    fn helm(&self, source: &Value, chart: Chart, unit: &mut Unit) -> Result<Recipe, String> {
        let helm = &source["helm"];
        let mut values = Vec::new();
        for written in helm.list("valueFiles").iter().map(|it| it.text("")) {
            if written == "values.yaml" && values.is_empty() {
                continue;
            }
            let file = self.values_file(&chart, written, unit)?;
            if self.checkout.full(&file).is_file() {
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
        let release = Release {
            chart,
            name: helm["releaseName"].as_str().unwrap_or(self.application.text("metadata.name")).to_owned(),
            namespace: unit.order.namespace.clone().unwrap_or_else(|| "default".to_owned()),
            values,
            has_crds: !helm.flag("skipCrds"),
        };
        Ok(Recipe::Helm { release, post_renderers: Vec::new() })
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

fn kustomize(settings: &Value, folder: &Path) -> Value {
    let mut fields = kustomize_fields(settings, folder);
    for name in ["namespace", "replicas", "commonLabels", "commonAnnotations"].into_iter().filter(|it| settings.has(it))
    {
        fields[name] = settings[name].clone();
    }
    if settings.has("images") {
        fields["images"] = settings.list("images").iter().map(|it| image(it.text(""))).collect();
    }
    fields
}

/// Reads `[OLD=]NAME[:TAG][@DIGEST]`, as `kustomize edit set image` does.
fn image(written: &str) -> Value {
    let (old, new) = written.split_once('=').map_or((None, written), |(old, new)| (Some(old), new));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    let (name, tag) = new.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((new, ""));
    json!({ "name": old.unwrap_or(name), "newName": name, "newTag": tag, "digest": digest })
}

/// Matches a pattern with one `{a,b}`, in which `*` also stands for slashes.
pub fn matches(pattern: &str, path: &str) -> bool {
    let (before, rest) = pattern.split_once('{').unwrap_or((pattern, ""));
    let (choices, after) = rest.split_once('}').unwrap_or((rest, ""));
    let flat = |text: &str| text.replace('/', "\n");
    choices
        .split(',')
        .any(|choice| Pattern::new(&flat(&format!("{before}{choice}{after}"))).is_ok_and(|it| it.matches(&flat(path))))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_may_have_a_port() {
        assert_eq!(
            image("web=r:5000/web"),
            json!({ "name": "web", "newName": "r:5000/web", "newTag": "", "digest": "" })
        );
        assert_eq!(image("web:2"), json!({ "name": "web", "newName": "web", "newTag": "2", "digest": "" }));
    }

    #[test]
    fn patterns_have_choices_and_cross_folders() {
        assert!(matches("{*.yml,*.yaml}", "a/b.yaml") && matches("*.{yml,json}", "b.json"));
        assert!(!matches("", "b.yaml") && !matches("a/*", "b/a/c.yaml"));
    }
}
