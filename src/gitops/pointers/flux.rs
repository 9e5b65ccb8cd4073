//! The units of Flux's Kustomizations and HelmReleases.

use std::path::{Path, PathBuf};

use clustersim_base::digest::key_hash;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::print::look::{Look, from_base64};
use clustersim_whatif::change::input::Document;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::delivery::{Delivery, ReleaseIdentity};
use super::source::GitSource;
use super::source_ignore::SourceIgnore;
use super::substitution::{Setting, Variables};
use super::unit::{Order, Recipe, Reference, Unit};
use crate::files::{CHART, Checkout, has_ending, joined};
use crate::helm::{Chart, Options, Release, Values};
use crate::kustomization::Kustomization;
use crate::kustomize::Loading;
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

    pub fn reference(&self, written: &Value) -> Reference {
        Reference {
            kind: written["kind"].as_str().unwrap_or(self.pointer.text("kind")).to_owned(),
            namespace: written["namespace"].as_str().unwrap_or(self.pointer.text("metadata.namespace")).to_owned(),
            name: written.plain("name"),
        }
    }

    fn unit(&self) -> Unit {
        let mut needs = Vec::from_iter(self.spec().list("dependsOn").iter().map(|it| self.reference(it)));
        for (kind, field) in [("Secret", "decryption.secretRef.name"), ("ServiceAccount", "serviceAccountName")] {
            if !["", "default"].contains(&self.spec().text(field)) && !self.spec().has("kubeConfig") {
                needs.push(self.reference(&json!({ "kind": kind, "name": self.spec().at(field) })));
            }
        }
        Unit {
            order: Order { common_metadata: self.spec()["commonMetadata"].clone(), ..Order::default() },
            needs,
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
        if written["kind"] == "GitRepository" {
            unit.ignore = Some(SourceIgnore::read(self.checkout, &object["spec"]));
        }
        if written["kind"] == "HelmRepository"
            && object.text("spec.url").starts_with("oci://") != (object.text("spec.type") == "oci")
        {
            unit.doubts
                .push(("source", "its HelmRepository needs both an oci:// URL and type: oci, or neither".to_owned()));
        }
        let [url, reference, include] = ["url", "ref", "include"].map(|field| &object["spec"][field]);
        json!({ "kind": written["kind"], "name": written["name"], "url": url, "ref": reference, "include": include })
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
        let path = git.path(self.checkout, written, unit)?;
        for include in source.list("include") {
            let folder = joined(Path::new(""), include["toPath"].as_str().unwrap_or(include.text("repository.name")));
            if folder.is_none_or(|folder| folder.starts_with(&path) || path.starts_with(folder)) {
                return Err(format!("its source includes the GitRepository {}", include.text("repository.name")));
            }
        }
        Ok(path)
    }

    pub fn kustomization(&self) -> Unit {
        let spec = self.spec();
        let mut unit = self.unit();
        unit.delivery = Delivery::of_kustomization(self);
        let source = self.source(&spec["sourceRef"], &mut unit);
        let path = self.path_in(&source, spec.text("path"), &mut unit);
        let variables = spec.has("postBuild").then(|| self.variables(&mut unit));
        unit.order.recipe = match path {
            Ok(path) => self.recipe(&path, &mut unit),
            Err(why) => {
                // The source may be this repository under another name.
                let mut reach = Reach::default();
                if let Some(path) = joined(Path::new(""), spec.text("path")).filter(|path| path.parent().is_some()) {
                    reach.add_resource(self.checkout, &path);
                }
                let mut edited = Kustomization::listing(Path::new(""), &[]);
                edited.edit_as_flux(self.checkout, spec);
                let spec = json!([source, spec["path"], spec["components"], edited.fields, format!("{variables:?}")]);
                Recipe::Unavailable { why, spec, paths: reach.paths.into_iter().collect() }
            }
        };
        let is_forced = spec.text("postBuild.substituteStrategy") == "Always";
        unit.order.variables = variables.filter(|it| is_forced || it.are_incomplete || !it.values.is_empty());
        unit
    }

    fn recipe(&self, path: &Path, unit: &mut Unit) -> Recipe {
        let folder = &self.checkout.real(path);
        let is_excluded = |file: &Path| unit.ignore.as_ref().is_some_and(|ignore| ignore.excludes(file));
        let files = self.checkout.below(folder);
        if !self.checkout.full(folder).is_dir() {
            return Recipe::Broken(format!("the repository has no folder {}", path.display()));
        } else if files.iter().all(|file| is_excluded(file)) {
            return Recipe::Broken(format!("its source leaves out the folder {}", path.display()));
        }
        // No other unit deploys these, either.
        unit.reach.paths.extend(files.into_iter().filter(|file| is_excluded(file)).cloned());
        let resources = resources(self.checkout, folder, &is_excluded);
        let mut kustomization = if resources == [folder.clone()] {
            Kustomization::read(self.checkout, folder)
        } else {
            Kustomization::listing(folder, &resources)
        };
        for image in kustomization.edit_as_flux(self.checkout, self.spec()) {
            let cause = format!(
                "up to Flux 2.8, its entry for the image {image} drops the other fields of the kustomization's entry"
            );
            unit.doubts.push(("images", cause));
        }
        if needs_kustomize(self.checkout, &kustomization, &resources) {
            return Recipe::Kustomize(kustomization, Loading::InRepository);
        }
        Recipe::Files { files: resources, namespace: kustomization.fields["namespace"].as_str().map(str::to_owned) }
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
        for name in variables.values.keys().filter(|name| !is_variable_name(name)) {
            unit.doubts.push(("variable", format!("Flux refuses {name} as the name of a variable")));
        }
        variables
    }

    pub fn helm_release(&self) -> Unit {
        let spec = self.spec();
        let mut unit = self.unit();
        let own_name = self.pointer.text("metadata.name");
        let target = spec["targetNamespace"].as_str();
        let name = target.map_or_else(|| own_name.to_owned(), |target| format!("{target}-{own_name}"));
        let name = shortened(spec["releaseName"].as_str().filter(|name| !name.is_empty()).unwrap_or(&name));
        let namespace = target.or(self.pointer.at("metadata.namespace").as_str()).unwrap_or("default").to_owned();
        unit.order.namespace = Some(namespace.clone());
        unit.order.creates_namespace = spec.flag("install.createNamespace");

        let source = self.source(spec.get("chartRef").unwrap_or(spec.at("chart.spec.sourceRef")), &mut unit);
        let values = self.values(&mut unit);
        let post_renderers = Vec::from_iter(spec.list("postRenderers").iter().map(|it| it["kustomize"].clone()));
        let chart = self.chart(&source, &mut unit);
        let identity = ReleaseIdentity {
            name: name.clone(),
            namespace: namespace.clone(),
            storage: spec["storageNamespace"].as_str().unwrap_or(self.pointer.text("metadata.namespace")).to_owned(),
            chart: chart.as_ref().ok().map(|chart| self.name_of(chart)),
        };
        unit.delivery = Delivery::of_release(self, identity);
        if spec.has("upgrade.remediation") {
            unit.assumptions.push(format!("Flux neither rolls back nor uninstalls {name} if its upgrade fails"));
        }
        unit.order.recipe = match chart {
            Ok(chart) => {
                if let Chart::Local(folder) = &chart {
                    self.package(folder, &values, &mut unit);
                }
                let release = Release { chart, name, namespace, values, has_crds: true, options: Options::default() };
                Recipe::Helm { release, post_renderers, post_renders_hooks: spec["postRenderStrategy"] != "nohooks" }
            }
            Err(why) => {
                Recipe::unavailable(why, &json!([source, spec["chart"], name, format!("{values:?}"), post_renderers]))
            }
        };
        unit
    }

    fn name_of(&self, chart: &Chart) -> String {
        match chart {
            Chart::Local(folder) => self.checkout.file(&folder.join(CHART)).first().plain("name"),
            Chart::Remote { name, .. } => name.rsplit('/').next().unwrap_or(name).to_owned(),
        }
    }

    /// Notes how source-controller packs a chart of the repository. `valuesFiles` replace its own
    /// values.
    fn package(&self, folder: &Path, values: &[Values], unit: &mut Unit) {
        let own = folder.join("values.yaml");
        if matches!(values.first(), Some(Values::File(_))) && !values.contains(&Values::File(own.clone())) {
            unit.order.excluded.push(own);
        }
        let changed = &self.checkout.files.changed;
        if self.spec().text("chart.spec.reconcileStrategy") != "Revision"
            && changed.iter().any(|file| file.starts_with(folder))
            && !changed.contains(&folder.join(CHART))
        {
            unit.assumptions.push(format!("the chart {} gets a new version, which Flux waits for", folder.display()));
        }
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
            "OCIRepository" if source.has("ref.semverFilter") => Err("its source has a semverFilter".to_owned()),
            "OCIRepository" => {
                let (repository, name) = url.trim_end_matches('/').rsplit_once('/').unwrap_or_default();
                let field = ["ref.digest", "ref.semver", "ref.tag"].into_iter().find(|field| source.has(field));
                let version = source.plain(field.ok_or("its source has the tag latest, which Helm can't pull")?);
                // A tag has an underscore for the plus sign of a version, and may end in a digest.
                Ok(Chart::remote(repository, name, &version.rsplit('@').next().unwrap_or_default().replace('_', "+")))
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
                (Some(Some(Setting::Plain(text))), Some(path)) => {
                    all.push(at_path(path, &text, written.flag("literal")))
                }
                (Some(None), _) if written.flag("optional") => {}
                (Some(None), _) => unit.doubts.push(("values", format!("there is no key {title}"))),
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

/// Whether a build does more than reading files and setting the namespace of each object.
fn needs_kustomize(checkout: Checkout, kustomization: &Kustomization, resources: &[PathBuf]) -> bool {
    /// Kustomize also sets a namespace elsewhere in these objects.
    const NAMING: [&str; 6] =
        ["Namespace", "RoleBinding", "ClusterRoleBinding", "APIService", "webhooks", "CustomResourceDefinition"];
    let names_namespace = |file: &PathBuf| NAMING.iter().any(|word| checkout.file(file).has_name(word));
    kustomization.fields.pairs("").iter().any(|(key, _)| !["resources", "namespace"].contains(key))
        || resources.iter().any(|path| checkout.full(path).is_dir())
        || (kustomization.fields.has("namespace") && resources.iter().any(names_namespace))
}

fn is_variable_name(name: &str) -> bool {
    !name.starts_with(|first: char| first.is_ascii_digit())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
}

/// `ShortenName` of helm-controller.
fn shortened(name: &str) -> String {
    if name.len() <= 53 {
        return name.to_owned();
    }
    let hash = String::from_iter(Sha256::digest(name).iter().take(6).map(|byte| format!("{byte:02x}")));
    format!("{}-{hash}", String::from_iter(name.chars().take(40)))
}

/// `ReplacePathValue` in fluxcd/pkg.
fn at_path(path: &str, value: &str, is_literal: bool) -> Values {
    const QUOTES: [char; 2] = ['"', '\''];
    if is_literal {
        Values::literal(path, value)
    } else if QUOTES.iter().any(|quote| value.starts_with(*quote) && value.ends_with(*quote)) {
        Values::SetString(format!("{path}={}", value.trim_matches(QUOTES)))
    } else {
        Values::Set(format!("{path}={value}"))
    }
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
fn resources(checkout: Checkout, folder: &Path, is_excluded: &dyn Fn(&Path) -> bool) -> Vec<PathBuf> {
    if checkout.kustomization(folder).is_some_and(|file| !is_excluded(&file)) {
        return vec![folder.to_owned()];
    }
    let mut all = Vec::new();
    for child in checkout.children(folder) {
        if checkout.full(&child).symlink_metadata().is_ok_and(|it| it.is_dir()) {
            all.extend(resources(checkout, &child, is_excluded));
        } else if has_ending(&child, &["yaml", "yml"]) && !is_excluded(&child) {
            all.push(child);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_release_name_that_helm_would_refuse_is_shortened() {
        assert_eq!(shortened(&"a".repeat(53)), "a".repeat(53));
        assert_eq!(shortened(&"a".repeat(54)), "a".repeat(40) + "-a3f01b693925");
    }
}
