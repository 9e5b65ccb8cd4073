//! The units of Flux's Kustomizations and HelmReleases.

use std::path::{Path, PathBuf};

use clustersim_base::digest::key_hash;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::print::look::{Look, from_base64};
use clustersim_whatif::change::input::Document;
use serde_json::{Value, json};

use super::source::GitSource;
use super::substitution::{Setting, Variables};
use super::unit::{Recipe, Reference, Unit, kustomize_fields};
use crate::files::{Checkout, has_ending, joined};
use crate::helm::{Chart, Release, Values};
use crate::reach::Reach;

/// A pointer, and the objects of its cluster.
pub struct Flux<'a> {
    pub checkout: Checkout<'a>,
    pub pointer: &'a Value,
    pub find: &'a dyn Fn(&Reference) -> Option<Document>,
}

impl Flux<'_> {
    fn spec(&self) -> &Value {
        &self.pointer["spec"]
    }

    fn reference(&self, written: &Value) -> Reference {
        Reference {
            kind: written["kind"].as_str().unwrap_or(self.pointer.text("kind")).to_owned(),
            namespace: written["namespace"].as_str().unwrap_or(self.pointer.text("metadata.namespace")).to_owned(),
            name: written.plain("name"),
        }
    }

    fn unit(&self) -> Unit {
        Unit {
            needs: self.spec().list("dependsOn").iter().map(|it| self.reference(it)).collect(),
            destination: self.spec().plain("kubeConfig.secretRef.name")
                + self.spec().text("kubeConfig.configMapRef.name"),
            ..Unit::default()
        }
    }

    fn needed(&self, written: &Value, unit: &mut Unit) -> Option<Document> {
        let reference = self.reference(written);
        unit.needs.extend((!written.flag("optional")).then(|| reference.clone()));
        (self.find)(&reference)
    }

    /// The address and the version of a source.
    fn source(&self, written: &Value, unit: &mut Unit) -> Value {
        let object = self.needed(written, unit).map(|it| it.node.to_json()).unwrap_or_default();
        json!({ "kind": written["kind"], "name": written["name"], "url": object.at("spec.url"), "ref": object.at("spec.ref") })
    }

    fn path_in(&self, source: &Value, written: &str, unit: &mut Unit) -> Result<PathBuf, String> {
        if source["kind"] != "GitRepository" {
            let title = format!("the {} {}", source.text("kind"), source.text("name"));
            unit.has_artifact = true;
            let folder = packed_folder(self.checkout, written).ok_or_else(|| format!("it comes from {title}"))?;
            unit.assumptions.push(format!("{title} is made from this repository"));
            unit.order.branch = Some(source.to_string());
            return Ok(folder);
        }
        let pin = ["ref.commit", "ref.semver", "ref.tag"].into_iter().find(|field| source.has(field));
        let field = pin.unwrap_or(if source.has("ref.name") { "ref.name" } else { "ref.branch" });
        if !source.has("url") {
            unit.assumptions.push(format!("the GitRepository {} is this repository", source.text("name")));
        }
        let git = GitSource {
            url: source.text("url"),
            revision: source.plain(field),
            is_pinned: pin.is_some() || source.text(field).starts_with("refs/tags/"),
            // `flux bootstrap` gives this name.
            is_own: source["name"] == "flux-system" || !source.has("url"),
        };
        git.path(self.checkout, written, unit)
    }

    pub fn kustomization(&self) -> Unit {
        let spec = self.spec();
        let mut unit = self.unit();
        unit.prunes = Some(spec.flag("prune"));
        unit.replaces_jobs = spec.flag("force");
        unit.cascades = match spec.text("deletionPolicy") {
            "" | "MirrorPrune" => spec.flag("prune"),
            policy => policy != "Orphan",
        };
        let source = self.source(&spec["sourceRef"], &mut unit);
        let path = self.path_in(&source, spec.text("path"), &mut unit);
        let mut fields = kustomize_fields(spec, path.as_deref().unwrap_or(Path::new("")));
        if !spec.text("targetNamespace").is_empty() {
            fields["namespace"] = spec["targetNamespace"].clone();
        }
        let variables = spec.has("postBuild").then(|| self.variables(&mut unit));
        unit.order.recipe = match path {
            Ok(path) if self.checkout.full(&path).is_dir() => {
                Recipe::Manifests { resources: resources(self.checkout, &path), fields }
            }
            Ok(path) => Recipe::Broken(format!("the repository has no folder {}", path.display())),
            Err(why) => {
                // The source may be this repository under another name.
                let mut reach = Reach::default();
                if let Some(path) = joined(Path::new(""), spec.text("path")).filter(|path| path.parent().is_some()) {
                    reach.add_resource(self.checkout, &path);
                }
                let spec = json!([source, spec["path"], fields, format!("{variables:?}")]);
                Recipe::Unavailable { why, spec, paths: reach.paths.into_iter().collect() }
            }
        };
        unit.order.variables = variables.filter(|it| it.are_incomplete || !it.values.is_empty());
        unit
    }

    fn variables(&self, unit: &mut Unit) -> Variables {
        let mut variables = Variables::default();
        for written in self.spec().list("postBuild.substituteFrom") {
            match self.needed(written, unit) {
                Some(object) => variables.values.extend(settings(&object)),
                None => {
                    variables.are_incomplete = true;
                    unit.assumptions.push(format!(
                        "the {} {}, which the repository lacks, has the variables without a default, and no others",
                        written.text("kind"),
                        written.text("name")
                    ));
                }
            }
        }
        for (name, value) in self.spec().pairs("postBuild.substitute") {
            let is_open = value.text("").contains("${");
            let setting = if is_open { Setting::Encrypted } else { Setting::Plain };
            variables.values.insert(name.to_owned(), setting(value.plain("")));
        }
        variables
    }

    pub fn helm_release(&self) -> Unit {
        let spec = self.spec();
        let mut unit = Unit { prunes: Some(true), cascades: true, ..self.unit() };
        let own_name = self.pointer.text("metadata.name");
        let target = spec["targetNamespace"].as_str();
        let name = target.map_or_else(|| own_name.to_owned(), |target| format!("{target}-{own_name}"));
        let name = spec["releaseName"].as_str().map_or(name, str::to_owned);
        let namespace = target.or(self.pointer.at("metadata.namespace").as_str()).unwrap_or("default").to_owned();
        unit.order.namespace = Some(namespace.clone());
        unit.order.creates_namespace = spec.flag("install.createNamespace");

        let source = self.source(spec.get("chartRef").unwrap_or(spec.at("chart.spec.sourceRef")), &mut unit);
        let values = self.values(&mut unit);
        let post_renderers =
            Vec::from_iter(spec.list("postRenderers").iter().map(|it| post_renderer(&it["kustomize"])));
        unit.order.recipe = match self.chart(&source, &mut unit) {
            Ok(chart) => {
                let has_crds = spec.text("install.crds") != "Skip";
                Recipe::Helm { release: Release { chart, name, namespace, values, has_crds }, post_renderers }
            }
            Err(why) => {
                Recipe::unavailable(why, &json!([source, spec["chart"], name, format!("{values:?}"), post_renderers]))
            }
        };
        unit
    }

    fn chart(&self, source: &Value, unit: &mut Unit) -> Result<Chart, String> {
        let wanted = self.spec().at("chart.spec");
        let url = source.text("url");
        match source.text("kind") {
            kind @ ("HelmRepository" | "OCIRepository") if url.is_empty() => {
                Err(format!("the repository has no {kind} {}", source.text("name")))
            }
            "HelmRepository" if wanted.has("valuesFiles") => {
                Err("its valuesFiles are in the chart's archive".to_owned())
            }
            "HelmRepository" => Ok(Chart::remote(url, wanted.text("chart"), &wanted.plain("version"))),
            "OCIRepository" => {
                let (repository, name) = url.trim_end_matches('/').rsplit_once('/').unwrap_or_default();
                let field = ["ref.digest", "ref.semver"].into_iter().find(|field| source.has(field));
                Ok(Chart::remote(repository, name, &source.plain(field.unwrap_or("ref.tag"))))
            }
            _ => self.path_in(source, wanted.text("chart"), unit).map(Chart::Local),
        }
    }

    fn values(&self, unit: &mut Unit) -> Vec<Values> {
        let files =
            self.spec().list("chart.spec.valuesFiles").iter().filter_map(|it| joined(Path::new(""), it.text("")));
        let may_lack = self.spec().flag("chart.spec.ignoreMissingValuesFiles");
        let mut all = Vec::from_iter(files.filter(|it| !may_lack || self.checkout.full(it).exists()).map(Values::File));
        for written in self.spec().list("valuesFrom") {
            let key = written["valuesKey"].as_str().unwrap_or("values.yaml");
            let title = format!("{key} of the {} {}", written.text("kind"), written.text("name"));
            let setting = self.needed(written, unit).map(|object| settings(&object).remove(key));
            match (setting, written["targetPath"].as_str()) {
                (Some(Some(Setting::Plain(text))), None) => all.push(Values::Text(text)),
                (Some(Some(Setting::Plain(text))), Some(path)) => all.push(Values::Set(format!("{path}={text}"))),
                (hidden @ (Some(Some(Setting::Encrypted(_))) | None), Some(path)) => {
                    all.push(Values::SetString(format!("{path}=secret-{:x}", key_hash(&format!("{hidden:?}")))));
                }
                (hidden, _) => {
                    unit.assumptions.push(format!("{title}, which can't be read, does not matter"));
                    unit.order.hidden.insert(title, format!("{hidden:?}"));
                }
            }
        }
        all.extend(self.spec().get("values").map(|values| Values::Text(values.to_string())));
        all
    }
}

/// The only folder of the repository that ends like a path in an artifact. A single name, such as
/// `deploy`, is no evidence.
fn packed_folder(checkout: Checkout, written: &str) -> Option<PathBuf> {
    let path = joined(Path::new(""), written).filter(|path| path.components().count() > 1)?;
    let folders = checkout.below(Path::new("")).into_iter().flat_map(|file| file.ancestors());
    let mut fitting: SortedSet<&Path> = folders.filter(|folder| folder.ends_with(&path)).collect();
    fitting.pop_first().filter(|_| fitting.is_empty()).map(Path::to_owned)
}

fn post_renderer(written: &Value) -> Value {
    let fields = kustomize_fields(written, Path::new(""));
    json!({ "patches": fields["patches"], "images": fields["images"] })
}

fn settings(document: &Document) -> SortedMap<String, Setting> {
    let object = document.node.to_json();
    let mut all = SortedMap::new();
    for field in ["data", "stringData"] {
        for (key, value) in object.pairs(field) {
            let mut text = value.plain("");
            if field == "data" && object["kind"] == "Secret" && !document.is_encrypted {
                text = String::from_utf8_lossy(&from_base64(&text)).into_owned();
            }
            let setting =
                if document.is_encrypted || text.contains("ENC[") { Setting::Encrypted } else { Setting::Plain };
            all.insert(key.to_owned(), setting(text));
        }
    }
    all
}

/// Without a kustomization, Flux takes all YAML files and the topmost kustomizations.
fn resources(checkout: Checkout, folder: &Path) -> Vec<PathBuf> {
    if checkout.kustomization(folder).is_some() {
        return vec![folder.to_owned()];
    }
    let mut all = Vec::new();
    for child in checkout.children(folder) {
        let is_left_out =
            [".github", ".circleci", ".gitlab-ci.yml", ".sops.yaml", ".flux.yaml"].iter().any(|it| child.ends_with(it));
        if is_left_out {
            continue;
        } else if checkout.full(&child).symlink_metadata().is_ok_and(|it| it.is_dir()) {
            all.extend(resources(checkout, &child));
        } else if has_ending(&child, &["yaml", "yml"]) {
            all.push(child);
        }
    }
    all
}
