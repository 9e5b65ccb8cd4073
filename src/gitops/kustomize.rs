//! Runs Kustomize. Plugins, functions and `helmCharts` need flags that it does not get.

use std::fs;
use std::path::{Component, Path, PathBuf};

use clustersim_base::SortedMap;
use clustersim_manifest::{Node, Pruned, parse_manifests, parse_path};
use clustersim_objects::print::look::Look;
use clustersim_whatif::change::input::{Document, Input};
use serde_json::{Value, json};

use super::files::joined;
use super::helm::{Chart, Release, Values};
use super::reach::{Reach, ksops_files, local_chart};
use super::render::{OR_RENDER, Problem, Renderer, output};

const ORIGIN: &str = "metadata.annotations[\"config.kubernetes.io/origin\"]";
/// The file that takes the place of `helmCharts`.
const CHARTS: &str = "helmCharts.rendered";

/// Which files a kustomization may load.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Loading {
    InFolder,
    /// As with Flux.
    InRepository,
}

impl Renderer<'_> {
    /// The root of this side, seen from the outer kustomization.
    fn inner(&self) -> PathBuf {
        Path::new("..").join(self.copies().root(self.checkout.side).file_name().unwrap_or_default())
    }

    /// Builds a kustomization around `resources`, which has these further `fields` and notes the
    /// file of each object. The paths of `components` start at the root.
    pub fn kustomize(
        &self,
        path: &Path,
        resources: &[PathBuf],
        fields: &Value,
        loading: Loading,
    ) -> Result<Input, Problem> {
        let mut reach = Reach::default();
        for resource in resources.iter() {
            reach.add_resource(self.checkout, resource);
        }
        reach.add_fields(self.checkout, Path::new(""), fields, None);
        self.check_downloads(&reach)?;

        let from_outer = |path: &Path| self.inner().join(path).display().to_string();
        let mut outer = fields.clone();
        outer["resources"] = resources.iter().map(|it| from_outer(it)).collect();
        outer["components"] = fields.list("components").iter().map(|it| from_outer(it.text("").as_ref())).collect();
        outer["buildMetadata"] = json!(["originAnnotations"]);
        let mut input = self.build(path, &outer, loading)?;
        self.note_origins(&mut input);
        Ok(input)
    }

    /// Applies the `patches` and `images` of a post-renderer.
    pub fn post_render(&self, path: &Path, input: &Input, fields: &Value) -> Result<Input, Problem> {
        self.write(&Path::new("outer").join(CHARTS), &stream(input))?;
        let mut outer = fields.clone();
        outer["resources"] = json!([CHARTS]);
        self.build(path, &outer, Loading::InFolder)
    }

    fn build(&self, path: &Path, outer: &Value, loading: Loading) -> Result<Input, Problem> {
        self.write("outer/kustomization.yaml".as_ref(), &outer.to_string())?;
        let hint = format!("{} needs kustomize or kubectl: install one of them, {OR_RENDER}", self.shown(path));
        let flag = (loading == Loading::InRepository).then_some("--load-restrictor=LoadRestrictionsNone");
        let output = match output(self.program("kustomize")?.args(["build", "outer"]).args(flag), &hint) {
            Ok(output) => output,
            Err(_) => output(self.program("kubectl")?.args(["kustomize", "outer"]).args(flag), &hint)?,
        };
        self.parse(path, &self.printed("kustomize", path, output)?, &|_| path.into())
    }

    fn note_origins(&self, input: &mut Input) {
        let inner = self.inner();
        let root = self.copies().root(self.checkout.side);
        let mut files: SortedMap<PathBuf, Vec<Document>> = SortedMap::new();
        for mut document in std::mem::take(&mut input.documents) {
            let origin = document.text(ORIGIN).to_owned();
            let field = |name: &str| origin.lines().find_map(|line| line.strip_prefix(name));
            let file = if field("repo: ").is_none() { field("path: ").or(field("configuredIn: ")) } else { None };
            let file = file.and_then(|file| Path::new(file).strip_prefix(&inner).ok());
            if let Some(file) = file.filter(|file| file.components().all(|part| matches!(part, Component::Normal(_)))) {
                let written = files.entry(file.to_owned()).or_insert_with(|| {
                    let stream =
                        parse_manifests("", &fs::read(root.join(file)).unwrap_or_default()).unwrap_or_default();
                    stream.documents.into_iter().map(|node| Document::new("", node)).collect()
                });
                // The name may have got a prefix or a suffix.
                let [_, kind, _, name] = document.id();
                let same =
                    written.iter().filter(|it| it.text("kind") == kind && name.contains(it.text("metadata.name")));
                let place = same.max_by_key(|it| it.text("metadata.name").len()).and_then(|it| it.node.place);
                document.file = self.shown(file);
                document.origin = Some(place);
            }
            document.node = without_origin(document.node);
            input.documents.push(document);
        }
    }

    /// Replaces the `helmCharts` of a kustomization in the copy by their manifests. Kustomize
    /// itself would fetch from any address. The files of KSOPS become resources, still encrypted.
    pub fn inflate(&self, kustomization: &Path, api_versions: &[String]) -> Result<(), Problem> {
        let folder = kustomization.parent().unwrap_or(kustomization);
        let mut fields = self.checkout.file(kustomization).first().clone();
        let mut rendered = Input::default();
        for chart in fields.list("helmCharts") {
            rendered.append(self.template(kustomization, &self.release_of(folder, &fields, chart)?, api_versions)?);
        }
        fields["helmCharts"].take();
        fields["resources"] = [fields.list("resources"), &[json!(CHARTS)]].concat().into();
        self.replace_ksops(folder, &mut fields);
        for (file, text) in [(folder.join(CHARTS), stream(&rendered)), (kustomization.to_owned(), fields.to_string())] {
            // The file may be a link.
            _ = fs::remove_file(self.full(&file));
            self.write(&self.full(&file), &text)?;
        }
        Ok(())
    }

    fn replace_ksops(&self, folder: &Path, fields: &mut Value) {
        let mut resources = fields.list("resources").to_vec();
        let mut patches = Vec::new();
        let mut generators = Vec::new();
        for generator in fields.list("generators") {
            let files = ksops_files(self.checkout, folder, generator);
            generators.extend(files.is_none().then(|| generator.clone()));
            for name in files.unwrap_or_default() {
                let file = joined(folder, name.text("")).map(|path| self.checkout.file(&path));
                match file.and_then(|file| patch_of(file.first())) {
                    Some(patch) => patches.push(json!({ "patch": patch.to_string() })),
                    None => resources.push(name),
                }
            }
        }
        patches.extend_from_slice(fields.list("patches"));
        fields["resources"] = resources.into();
        fields["patches"] = patches.into();
        fields["generators"] = generators.into();
    }

    fn release_of(&self, folder: &Path, kustomization: &Value, chart: &Value) -> Result<Release, Problem> {
        let file = |name: &Value| {
            let path = if !name.text("").contains("://") { joined(folder, name.text("")) } else { None };
            path.map(Values::File)
                .ok_or_else(|| Problem::Unavailable("its values are outside the repository".to_owned()))
        };
        let own = chart.get("valuesFile").map(file).transpose()?;
        let inline = chart.get("valuesInline").map(|it| Values::Text(it.to_string()));
        let ordered = match chart.text("valuesMerge") {
            "merge" => [inline, own],
            "replace" => [None, inline.or(own)],
            _ => [own, inline],
        };
        let mut values = Vec::from_iter(ordered.into_iter().flatten());
        for name in chart.list("additionalValuesFiles") {
            values.push(file(name)?);
        }
        let remote = || Chart::remote(chart.text("repo"), chart.text("name"), &chart.plain("version"));
        Ok(Release {
            chart: local_chart(self.checkout, folder, kustomization, chart).map_or_else(remote, Chart::Local),
            name: chart["releaseName"].as_str().unwrap_or("release-name").to_owned(),
            namespace: chart["namespace"]
                .as_str()
                .or(kustomization["namespace"].as_str())
                .unwrap_or("default")
                .to_owned(),
            values,
            has_crds: chart.flag("includeCRDs"),
        })
    }
}

/// The patch with the effect of a generated Secret that changes the one of a base.
fn patch_of(secret: &Value) -> Option<Value> {
    let mut patch = secret.clone();
    match secret["metadata"]["annotations"]["kustomize.config.k8s.io/behavior"].as_str()? {
        "merge" => {}
        "replace" => {
            for field in ["data", "stringData"].into_iter().filter(|field| secret[field].is_object()) {
                patch[field]["$patch"] = "replace".into();
            }
        }
        _ => return None,
    }
    Some(patch)
}

fn stream(input: &Input) -> String {
    input.documents.iter().map(|document| format!("---\n{}\n", document.node.to_json())).collect()
}

fn without_origin(node: Node) -> Node {
    let mut tree = Pruned::new(node);
    tree.remove(&Vec::from_iter(parse_path(ORIGIN)));
    tree.root
}
