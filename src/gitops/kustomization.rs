//! The content of a kustomization file, and the edits that Flux and Argo CD make to it before they
//! build it: `GenerateManifest` in fluxcd/pkg, and `Build` in Argo CD's `util/kustomize`.
//!
//! So the `namePrefix` of an application replaces that of the kustomization, and its patches run
//! before the kustomization's `replicas` and `images`.

use std::path::{Path, PathBuf};

use clustersim_base::Order;
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use crate::files::{Checkout, joined};

/// The fields of the type `Kustomization`. Go's JSON ignores their case.
const FIELDS: &str = "apiVersion bases buildMetadata commonAnnotations commonLabels components configMapGenerator \
    configurations crds generatorOptions generators helmChartInflationGenerator helmCharts helmGlobals imageTags images \
    kind labels metadata namePrefix nameSuffix namespace openapi patches patchesJson6902 patchesStrategicMerge \
    replacements replicas resources secretGenerator sortOptions transformers validators vars";

fn known_field(key: &str) -> Option<&'static str> {
    FIELDS.split(' ').find(|field| field.eq_ignore_ascii_case(key))
}

#[derive(Clone, PartialEq, Debug)]
pub struct Kustomization {
    /// A path without links.
    pub folder: PathBuf,
    /// Always a map.
    pub fields: Value,
}

impl Kustomization {
    pub fn read(checkout: Checkout, folder: &Path) -> Kustomization {
        let mut fields = json!({});
        if let Some(file) = checkout.kustomization(folder) {
            for (key, value) in checkout.file(&file).first().pairs("") {
                fields[known_field(key).unwrap_or(key)] = value.clone();
            }
        }
        Kustomization { folder: checkout.real(folder), fields }
    }

    /// The kustomization that Flux generates for these files and folders below `folder`.
    pub fn listing(folder: &Path, resources: &[PathBuf]) -> Kustomization {
        let relative = |path: &PathBuf| format!("./{}", path.strip_prefix(folder).unwrap_or(path).display());
        let resources = Vec::from_iter(resources.iter().map(relative));
        Kustomization { folder: folder.to_owned(), fields: json!({ "resources": resources }) }
    }

    /// A field that is no list stays, so that Kustomize reports it.
    pub fn append(&mut self, field: &str, item: Value) {
        match &mut self.fields[field] {
            Value::Array(items) => items.push(item),
            absent @ Value::Null => *absent = json!([item]),
            Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => {}
        }
    }

    fn named(&mut self, field: &str, name: &str) -> Option<&mut Value> {
        self.fields.get_mut(field)?.as_array_mut()?.iter_mut().find(|entry| entry["name"] == name)
    }

    fn set_named(&mut self, field: &str, entry: Value) {
        match self.named(field, entry.text("name")) {
            Some(known) => *known = entry,
            None => self.append(field, entry),
        }
    }

    fn set_names(&mut self, settings: &Value, namespace: &str) {
        for (field, from) in [("namePrefix", "namePrefix"), ("nameSuffix", "nameSuffix"), ("namespace", namespace)] {
            if !settings.text(from).is_empty() {
                self.fields[field] = settings[from].clone();
            }
        }
    }

    /// The components of a Kustomization of Flux or of an Application, without the ignored ones.
    fn components<'s>(&self, checkout: Checkout, settings: &'s Value) -> Vec<&'s Value> {
        let exists =
            |written: &Value| joined(&self.folder, written.text("")).is_some_and(|it| checkout.full(&it).exists());
        settings
            .list("components")
            .iter()
            .filter(|it| exists(it) || !settings.flag("ignoreMissingComponents"))
            .collect()
    }

    /// Returns the images whose entries Flux 2.8 replaces with another result, instead of merging
    /// them.
    pub fn edit_as_flux(&mut self, checkout: Checkout, spec: &Value) -> Vec<String> {
        self.read_leniently();
        self.set_names(spec, "targetNamespace");
        for component in self.components(checkout, spec) {
            self.append("components", component.clone());
        }
        self.add_patches_of_flux(spec)
    }

    /// Flux drops unknown fields, takes a number as a tag, and builds an empty kustomization.
    fn read_leniently(&mut self) {
        if let Value::Object(fields) = &mut self.fields {
            fields.retain(|key, _| known_field(key).is_some());
        }
        for image in self.fields.get_mut("images").and_then(Value::as_array_mut).into_iter().flatten() {
            if image["newTag"].is_number() {
                image["newTag"] = image.plain("newTag").into();
            }
        }
        if !self.fields.has("resources") {
            self.fields["resources"] = json!([]);
        }
    }

    /// Adds the patches and images of a Kustomization or a post-renderer. These patches can't name
    /// a file. The result is that of [`Kustomization::edit_as_flux`].
    pub fn add_patches_of_flux(&mut self, spec: &Value) -> Vec<String> {
        for field in ["patches", "patchesJson6902"] {
            for patch in spec.list(field) {
                self.append(field, json!({ "patch": patch.plain("patch"), "target": patch["target"] }));
            }
        }
        for patch in spec.list("patchesStrategicMerge").iter().filter(|patch| patch.is_object()) {
            self.append("patchesStrategicMerge", patch.to_string().into());
        }
        let mut merged = Vec::new();
        for image in spec.list("images").iter().filter(|image| image.is_object()) {
            let mut entry = image.clone();
            let known = self.named("images", image.text("name")).cloned().unwrap_or_default();
            for fields in [&["newName"][..], &["newTag", "digest"]] {
                if fields.iter().all(|field| image.plain(field).is_empty()) {
                    for field in fields.iter().filter(|field| known.has(field)) {
                        entry[field] = known[field].clone();
                    }
                }
            }
            if entry != *image {
                merged.push(image.plain("name"));
            }
            self.set_named("images", entry);
        }
        merged
    }

    /// Has the effect of Argo CD's calls of `kustomize edit`. The error says why one fails.
    pub fn edit_as_argo(&mut self, checkout: Checkout, settings: &Value) -> Result<(), String> {
        self.set_names(settings, "namespace");
        for written in settings.list("images") {
            self.set_image(written.text(""))?;
        }
        for replicas in settings.list("replicas") {
            let count: i64 = replicas.plain("count").parse().map_err(|_| "a count of its replicas is no integer")?;
            self.set_named("replicas", json!({ "name": replicas["name"], "count": count }));
        }
        self.add_labels(settings)?;
        add_pairs(&mut self.fields["commonAnnotations"], settings, "commonAnnotations", "forceCommonAnnotations")?;
        for patch in settings.list("patches") {
            self.append("patches", patch.clone());
        }
        for component in self.components(checkout, settings) {
            if !self.fields.list("components").contains(component) {
                self.append("components", component.clone());
            }
        }
        Ok(())
    }

    fn set_image(&mut self, written: &str) -> Result<(), String> {
        let mut entry = image(written).ok_or("one of its images has neither a tag nor a new name")?;
        let known = self.named("images", entry.text("name")).cloned().unwrap_or_default();
        for field in ["newName", "newTag", "digest"] {
            if entry[field] == "*" {
                entry[field] = known[field].clone();
            }
        }
        self.set_named("images", entry);
        if let Value::Array(images) = &mut self.fields["images"] {
            images.order_by_key(|image| image.plain("name"));
        }
        Ok(())
    }

    fn add_labels(&mut self, settings: &Value) -> Result<(), String> {
        let add = |pairs: &mut Value| add_pairs(pairs, settings, "commonLabels", "forceCommonLabels");
        let has_templates = settings.flag("labelIncludeTemplates");
        if settings.pairs("commonLabels").is_empty() {
            return Ok(());
        } else if !settings.flag("labelWithoutSelector") && has_templates {
            return Err("labelIncludeTemplates needs labelWithoutSelector".to_owned());
        } else if !settings.flag("labelWithoutSelector") {
            return add(&mut self.fields["commonLabels"]);
        }
        let is_alike = |entry: &&mut Value| {
            entry.is_object() && !entry.flag("includeSelectors") && entry.flag("includeTemplates") == has_templates
        };
        match self.fields["labels"].as_array_mut().into_iter().flatten().find(is_alike) {
            Some(entry) => add(&mut entry["pairs"])?,
            None => {
                self.append("labels", json!({ "pairs": settings["commonLabels"], "includeTemplates": has_templates }))
            }
        }
        Ok(())
    }
}

fn add_pairs(pairs: &mut Value, settings: &Value, field: &str, force: &str) -> Result<(), String> {
    for (key, value) in settings.pairs(field) {
        if pairs.get(key).is_some() && !settings.flag(force) {
            return Err(format!("the kustomization has {key} of its {field} already, and {force} is not set"));
        } else if pairs.is_object() || pairs.is_null() {
            pairs[key] = value.clone();
        }
    }
    Ok(())
}

/// Reads `[OLD=]NAME[:TAG][@DIGEST]`, as `kustomize edit set image` does.
fn image(written: &str) -> Option<Value> {
    let (old, new) = written.split_once('=').map_or((None, written), |(old, new)| (Some(old), new));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    let (name, tag) = new.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((new, ""));
    let entry = json!({ "name": old.unwrap_or(name), "newName": old.map(|_| name), "newTag": tag, "digest": digest });
    (name != written).then_some(entry)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_may_have_a_port() {
        let expected = json!({ "name": "web", "newName": "r:5000/web", "newTag": "", "digest": "" });
        assert_eq!(image("web=r:5000/web"), Some(expected));
        assert_eq!(image("web:2"), Some(json!({ "name": "web", "newName": null, "newTag": "2", "digest": "" })));
        assert_eq!(image("r:5000/web"), None);
    }

    #[test]
    fn a_tag_of_flux_keeps_the_new_name_and_replaces_the_digest() {
        let fields = json!({ "images": [{ "name": "web", "newName": "r/web", "digest": "sha256:0" }] });
        let mut kustomization = Kustomization { folder: PathBuf::new(), fields };
        let merged = kustomization.add_patches_of_flux(&json!({ "images": [{ "name": "web", "newTag": "2" }] }));
        assert_eq!(kustomization.fields["images"], json!([{ "name": "web", "newName": "r/web", "newTag": "2" }]));
        assert_eq!(merged, ["web"]);
    }
}
