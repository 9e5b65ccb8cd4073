//! Runs Kustomize. Plugins, functions and `helmCharts` need flags that it does not get.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use clustersim_base::SortedMap;
use clustersim_manifest::{Node, Pruned, parse_manifests, parse_path};
use clustersim_objects::print::look::{Look, strings};
use clustersim_whatif::change::input::{Document, Input};
use serde_json::{Value, json};

use super::files::joined;
use super::helm::{Chart, Options, Release, Values};
use super::kustomization::Kustomization;
use super::overrides::Overrides;
use super::reach::{Reach, ksops_files, local_chart};
use super::render::{OR_RENDER, Problem, Renderer, output};
use super::{Failure, no_cluster};

const ORIGIN: &str = "metadata.annotations[\"config.kubernetes.io/origin\"]";
/// The file that takes the place of `helmCharts`.
const CHARTS: &str = "helmCharts.rendered";

/// Which files a kustomization may load.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loading {
    InFolder,
    /// As with Flux.
    InRepository,
}

/// Runs kustomize, or else kubectl.
fn run(
    [mut kustomize, mut kubectl]: [Command; 2],
    folder: &Path,
    loading: Loading,
    hint: &str,
) -> Result<Output, Failure> {
    let flag = (loading == Loading::InRepository).then_some("--load-restrictor=LoadRestrictionsNone");
    output(kustomize.arg("build").arg(folder).args(flag), hint)
        .or_else(|_| output(kubectl.arg("kustomize").arg(folder).args(flag), hint))
}

/// The manifests of a kustomization of the user's own, as `make deploy` would apply them.
pub fn build_kustomization(folder: &str) -> Result<Vec<u8>, Failure> {
    let temporary = tempfile::tempdir().map_err(|error| Failure::Lacking(error.to_string()))?;
    let programs =
        [no_cluster::command("kustomize", temporary.path())?, no_cluster::command("kubectl", temporary.path())?];
    let hint = format!("{folder} is a kustomization, so it needs kustomize or kubectl");
    let output = run(programs, &Path::new(".").join(folder), Loading::InFolder, &hint)?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let complaints = String::from_utf8_lossy(&output.stderr);
    let why = complaints.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
    Err(super::wrong(folder, format!("Kustomize can't build it: {why:.600}")).into())
}

impl Renderer<'_> {
    /// Builds a kustomization in the place of its folder's own, and notes the file of each object.
    pub fn kustomize(&self, kustomization: &Kustomization, loading: Loading) -> Result<Input, Problem> {
        let folder = &kustomization.folder;
        let mut reach = Reach::default();
        reach.add_kustomization(self.checkout, kustomization);
        self.check_downloads(&reach)?;

        let mut edited = kustomization.clone();
        // Kustomize refuses an empty kustomization.
        if edited.fields.pairs("").iter().any(|(key, value)| !["apiVersion", "kind"].contains(key) && !value.is_null())
        {
            edited.append("buildMetadata", json!("originAnnotations"));
        }
        let file = self.checkout.kustomization(folder).unwrap_or_else(|| folder.join("kustomization.yaml"));
        let mut overrides = Overrides::new(self.checkout)?;
        overrides.write(&file, &edited.fields.to_string())?;
        let mut input = self.build(folder, &self.full(folder), loading)?;
        self.note_origins(folder, &mut input);
        Ok(input)
    }

    /// Applies the `patches` and `images` of a post-renderer of Flux.
    pub fn post_render(&self, path: &Path, documents: &[Document], spec: &Value) -> Result<Input, Problem> {
        let mut kustomization = Kustomization::listing("post-renderer".as_ref(), &[CHARTS.into()]);
        kustomization.add_patches_of_flux(spec);
        let Kustomization { folder, fields } = kustomization;
        self.write(&folder.join(CHARTS), &stream(documents))?;
        self.write(&folder.join("kustomization.yaml"), &fields.to_string())?;
        self.build(path, &folder, Loading::InFolder)
    }

    /// Messages name `path`.
    fn build(&self, path: &Path, folder: &Path, loading: Loading) -> Result<Input, Problem> {
        let hint = format!("{} needs kustomize or kubectl: install one of them, {OR_RENDER}", self.shown(path));
        let output = run([self.program("kustomize")?, self.program("kubectl")?], folder, loading, &hint)?;
        self.parse(path, &self.printed("kustomize", path, output)?, &|_| path.into())
    }

    fn note_origins(&self, folder: &Path, input: &mut Input) {
        let root = self.copies().root(self.checkout.side);
        let mut files: SortedMap<PathBuf, Vec<Document>> = SortedMap::new();
        for mut document in std::mem::take(&mut input.documents) {
            let origin = document.text(ORIGIN).to_owned();
            let field = |name: &str| origin.lines().find_map(|line| line.strip_prefix(name));
            let file = if field("repo: ").is_none() { field("path: ").or(field("configuredIn: ")) } else { None };
            if let Some(file) = &file.and_then(|file| joined(folder, file)) {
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

    /// Replaces the `helmCharts` of a kustomization by their manifests. Kustomize itself would
    /// fetch from any address. The files of KSOPS become resources, still encrypted.
    pub fn inflate(
        &self,
        kustomization: &mut Kustomization,
        api_versions: &[String],
        overrides: &mut Overrides,
    ) -> Result<(), Problem> {
        let Kustomization { folder, fields } = kustomization;
        let mut rendered = Input::default();
        for chart in fields.list("helmCharts") {
            rendered.append(self.template(folder, &self.release_of(folder, fields, chart)?, api_versions)?);
        }
        fields["helmCharts"].take();
        fields["resources"] = [fields.list("resources"), &[json!(CHARTS)]].concat().into();
        self.replace_ksops(folder, fields);
        Ok(overrides.write(&folder.join(CHARTS), &stream(&rendered.documents))?)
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
            options: Options {
                kube_version: chart["kubeVersion"].as_str().map(str::to_owned),
                api_versions: strings(chart.list("apiVersions")),
                skips_hooks: chart.flag("skipHooks"),
                ..Options::default()
            },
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

fn stream(documents: &[Document]) -> String {
    documents.iter().map(|document| format!("---\n{}\n", document.node.to_json())).collect()
}

fn without_origin(node: Node) -> Node {
    let mut tree = Pruned::new(node);
    tree.remove(&Vec::from_iter(parse_path(ORIGIN)));
    tree.root
}
