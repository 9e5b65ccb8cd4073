//! What one pointer deploys, and how that is rendered.

use std::cell::{Cell, OnceCell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use clustersim_base::text::has_name;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::Node;
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_whatif::change::input::{Document, Input};
use serde_json::{Value, json};

use super::substitution::Variables;
use crate::copies::Side;
use crate::files::{Checkout, File, is_data};
use crate::helm::{Chart, Release, Values};
use crate::kustomize::Loading;
use crate::reach::Reach;
use crate::render::{Problem, Renderer};
use crate::wrong;

#[derive(Clone, PartialEq, Debug, Default)]
pub enum Recipe {
    /// The path of the command line, which has been rendered.
    #[default]
    Given,
    /// Files and kustomizations, with the fields of a kustomization around them.
    Manifests {
        resources: Vec<PathBuf>,
        fields: Value,
    },
    Helm {
        release: Release,
        post_renderers: Vec<Value>,
    },
    /// The Applications of an ApplicationSet, and the files that it has read.
    Generated {
        applications: Vec<Value>,
        paths: Vec<PathBuf>,
    },
    /// It can't be rendered here. A change of `spec` or of `paths` touches it.
    Unavailable {
        why: String,
        spec: Value,
        paths: Vec<PathBuf>,
    },
    /// The deploying tool can't render it either.
    Broken(String),
}

impl Recipe {
    pub fn unavailable(why: impl Into<String>, spec: &Value) -> Recipe {
        Recipe::Unavailable { why: why.into(), spec: spec.clone(), paths: Vec::new() }
    }
}

/// An object that a pointer refers to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Reference {
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

impl Reference {
    pub fn to(manifest: &Node) -> Reference {
        let text = |path| manifest.at(path).and_then(Node::as_str).unwrap_or_default().to_owned();
        Reference { kind: text("kind"), namespace: text("metadata.namespace"), name: text("metadata.name") }
    }

    pub fn is(&self, [kind, namespace, name]: [&str; 3]) -> bool {
        // A root has no namespace if the command that applies it names one.
        kind == self.kind
            && name == self.name
            && (namespace == self.namespace || namespace.is_empty() || self.namespace.is_empty())
    }

    pub fn is_document(&self, document: &Document) -> bool {
        let [_, rest @ ..] = document.id();
        self.is(rest)
    }
}

/// All that decides the manifests of a unit, besides the files.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Order {
    pub recipe: Recipe,
    /// The namespace of objects that name none.
    pub namespace: Option<String>,
    pub creates_namespace: bool,
    pub variables: Option<Variables>,
    /// The address and branch by which it names this repository.
    pub branch: Option<String>,
    /// Values that can't be read: a description, and a text that changes with them.
    pub hidden: SortedMap<String, String>,
}

#[derive(Default)]
pub struct Unit {
    pub order: Order,
    /// `HelmRelease/shop/web`, or the path of a root.
    pub name: String,
    /// The file of the pointer.
    pub path: PathBuf,
    /// The name of the unit that has the pointer.
    pub parent: Option<String>,
    /// Empty for the cluster in which the root is.
    pub destination: String,
    /// Whether objects that leave its manifests are deleted.
    pub prunes: Option<bool>,
    /// Whether its objects are deleted with the pointer.
    pub cascades: bool,
    /// Whether a Job is created anew if its template changes.
    pub replaces_jobs: bool,
    pub needs: Vec<Reference>,
    /// Whether the pointer has variables whose values are not known.
    pub has_unknown_values: bool,
    /// Whether the pointers among its objects have units.
    pub is_followed: Cell<bool>,
    /// Whether its source is an artifact that may have been made from any files of the repository.
    pub has_artifact: bool,
    /// If it has entries, only the pointers of these units are followed.
    pub follows_only: SortedSet<String>,
    pub assumptions: Vec<String>,
    pub reach: Reach,
    /// The content of `reach`.
    pub files: Contents,
    pub rendering: OnceCell<Rc<Rendering>>,
}

type Contents = Vec<(PathBuf, Rc<File>)>;

pub type Rendering = Result<Input, Problem>;

impl Unit {
    /// Finds the files that the recipe reads.
    pub fn with_reach(mut self, checkout: Checkout) -> Unit {
        let reach = &mut self.reach;
        match &self.order.recipe {
            Recipe::Given | Recipe::Broken(_) => {}
            Recipe::Manifests { resources, fields } => {
                for path in resources.iter() {
                    reach.add_resource(checkout, path);
                }
                reach.add_fields(checkout, Path::new(""), fields, None);
            }
            Recipe::Helm { release, .. } => {
                if let Chart::Local(folder) = &release.chart {
                    reach.add_chart(checkout, folder);
                }
                for values in &release.values {
                    if let Values::File(file) = values {
                        reach.add_whole(checkout, file);
                    }
                }
            }
            Recipe::Generated { paths, .. } | Recipe::Unavailable { paths, .. } => {
                for path in paths.iter() {
                    reach.add_whole(checkout, path);
                }
            }
        }
        let files = reach.paths.iter().flat_map(|path| checkout.below(path));
        self.files = files.map(|path| (path.clone(), checkout.file(path))).collect();
        if self.reach.addresses.is_empty()
            && let Some(mut variables) = self.order.variables.take()
        {
            variables.values.retain(|name, _| self.mentions(name));
            self.order.variables = Some(variables);
        }
        self
    }

    /// Whether its files or its pointer have a name.
    pub fn mentions(&self, name: &str) -> bool {
        self.files.iter().any(|(_, file)| file.has_name(name))
            || has_name(&format!("{:?}", self.order).replace("\\n", " "), name)
    }

    /// The objects, if it has been rendered.
    pub fn documents(&self) -> &[Document] {
        match self.rendering.get().map(|it| &**it) {
            Some(Ok(input)) => &input.documents,
            Some(Err(_)) | None => &[],
        }
    }

    pub fn release(&self) -> Option<&Release> {
        if let Recipe::Helm { release, .. } = &self.order.recipe { Some(release) } else { None }
    }

    /// Whether it can't be rendered, or an attempt has failed.
    pub fn has_failed(&self) -> bool {
        matches!(self.order.recipe, Recipe::Unavailable { .. }) || self.rendering.get().is_some_and(|it| it.is_err())
    }

    pub fn runs_helm(&self) -> bool {
        self.release().is_some() || !self.reach.with_charts.is_empty()
    }

    /// Whether it has manifests from outside the repository.
    pub fn is_remote(&self) -> bool {
        self.release().is_some_and(|it| matches!(it.chart, Chart::Remote { .. }))
            || matches!(self.order.recipe, Recipe::Unavailable { .. })
            || !self.reach.addresses.is_empty()
            || !self.reach.with_charts.is_empty()
    }
}

/// Renders units. One whose order and files are the same on both sides is rendered once.
pub struct Builder<'a> {
    pub renderers: [Renderer<'a>; 2],
    pub kinds: &'a CustomKinds,
    unchanged: RefCell<Vec<(Order, Rc<Rendering>)>>,
    api_versions: OnceCell<Vec<String>>,
    data: [OnceCell<Contents>; 2],
}

impl<'a> Builder<'a> {
    pub fn new(renderers: [Renderer<'a>; 2], kinds: &'a CustomKinds) -> Builder<'a> {
        Builder {
            renderers,
            kinds,
            unchanged: RefCell::default(),
            api_versions: OnceCell::new(),
            data: Default::default(),
        }
    }

    pub fn checkout(&self, side: Side) -> Checkout<'a> {
        self.renderers[side as usize].checkout
    }

    /// All files of the repository that may have manifests.
    pub fn data(&self, side: Side) -> &[(PathBuf, Rc<File>)] {
        self.data[side as usize].get_or_init(|| {
            let checkout = self.checkout(side);
            let paths = checkout.below(Path::new("")).into_iter().filter(|path| is_data(path));
            paths
                .map(|path| (path.clone(), checkout.file(path)))
                .filter(|(_, file)| file.has_name("apiVersion"))
                .collect()
        })
    }

    /// Notes the chart repositories of a unit of the earlier commit, for `--allow-source known`.
    pub fn note_repositories(&self, unit: &Unit) {
        let mut known = self.renderers[0].addresses.pointed_to.borrow_mut();
        if let Some(Release { chart: Chart::Remote { repository, .. }, .. }) = unit.release() {
            known.insert(repository.clone());
        }
        for kustomization in &unit.reach.with_charts {
            let file = self.checkout(Side::Old).file(kustomization);
            known.extend(
                file.first().list("helmCharts").iter().map(|it| it.text("repo").trim_end_matches('/').to_owned()),
            );
        }
    }

    /// The custom kinds that the old manifests use. Charts ask whether the cluster has them.
    fn api_versions(&self) -> &[String] {
        self.api_versions.get_or_init(|| {
            let mut all = SortedSet::new();
            let files = self.data(Side::Old).iter().filter(|(_, file)| !file.has_name("openAPIV3Schema"));
            for object in files.flat_map(|(_, file)| file.documents()) {
                let version = object.text("apiVersion");
                let kind = object.text("kind");
                if version.contains('.') && Kind::from_name(kind).is_none() {
                    all.extend([version.to_owned(), format!("{version}/{kind}")]);
                }
            }
            all.into_iter().filter(|it| !it.contains(['"', '\n', '\0'])).collect()
        })
    }

    /// Whether it is known that a unit can't be rendered, without a further attempt.
    pub fn is_unavailable(&self, unit: &Unit) -> bool {
        match &unit.order.recipe {
            Recipe::Unavailable { .. } | Recipe::Broken(_) => true,
            Recipe::Helm { release: Release { chart: Chart::Remote { repository, name, .. }, .. }, .. } => {
                self.renderers[0].check_chart(repository, name).is_err()
            }
            Recipe::Given | Recipe::Manifests { .. } | Recipe::Helm { .. } | Recipe::Generated { .. } => {
                unit.has_failed()
            }
        }
    }

    pub fn render<'u>(&self, side: Side, unit: &'u Unit) -> &'u Rendering {
        unit.rendering.get_or_init(|| {
            if unit.reach.is_changed(self.checkout(side)) {
                return Rc::new(self.render_anew(side, unit));
            } else if let Some((_, known)) = self.unchanged.borrow().iter().find(|(order, _)| *order == unit.order) {
                return Rc::clone(known);
            }
            let rendering = Rc::new(self.render_anew(Side::New, unit));
            self.unchanged.borrow_mut().push((unit.order.clone(), Rc::clone(&rendering)));
            rendering
        })
    }

    pub fn render_anew(&self, side: Side, unit: &Unit) -> Rendering {
        let renderer = self.renderers[side as usize];
        let mut input = self.run_recipe(renderer, unit)?;
        for path in &unit.reach.paths {
            let links = renderer.copies().broken_links(side, path);
            input.skipped.extend(
                links.map(|link| (renderer.shown(link), "the link leads to no file of the repository".to_owned())),
            );
        }
        if let Some(variables) = &unit.order.variables {
            variables.substitute(&mut input);
        }
        if let Some(namespace) = unit.order.namespace.as_deref().or(renderer.namespace) {
            for document in input.documents.iter_mut().filter(|it| it.text("metadata.namespace").is_empty()) {
                set_namespace(document, namespace);
            }
        }
        Ok(input)
    }

    fn run_recipe(&self, renderer: Renderer, unit: &Unit) -> Rendering {
        match &unit.order.recipe {
            Recipe::Given => renderer.input(),
            Recipe::Manifests { resources, fields } => {
                for kustomization in
                    unit.reach.with_charts.iter().chain(unit.reach.with_ksops.difference(&unit.reach.with_charts))
                {
                    renderer.inflate(kustomization, self.api_versions())?;
                }
                manifests(renderer, &unit.path, resources, fields)
            }
            Recipe::Helm { release, post_renderers } => {
                let mut input = renderer.template(&unit.path, release, self.api_versions())?;
                for fields in post_renderers {
                    input.documents = renderer.post_render(&unit.path, &input, fields)?.documents;
                }
                Ok(input)
            }
            Recipe::Generated { applications, .. } => {
                let document = |it| Document::new(&renderer.shown(&unit.path), Node::from_json(it));
                Ok(Input { documents: applications.iter().map(document).collect(), ..Input::default() })
            }
            Recipe::Unavailable { why, .. } => Err(Problem::Unavailable(why.clone())),
            Recipe::Broken(why) => Err(wrong(&renderer.shown(&unit.path), format!("{}: {why}", unit.name)).into()),
        }
    }
}

/// Plain files need no Kustomize, and keep their lines.
fn manifests(renderer: Renderer, path: &Path, resources: &[PathBuf], fields: &Value) -> Rendering {
    let is_transformed = fields.pairs("").iter().any(|(key, _)| *key != "namespace");
    let (built, plain): (Vec<PathBuf>, _) =
        resources.iter().cloned().partition(|it| is_transformed || renderer.full(it).is_dir());
    let mut input = Input::default();
    for file in plain {
        renderer.add_file(&file, &std::fs::read(renderer.full(&file)).unwrap_or_default(), &mut input)?;
    }
    if let Some(namespace) = fields["namespace"].as_str() {
        for document in input.documents.iter_mut() {
            set_namespace(document, namespace);
        }
    }
    if !built.is_empty() {
        let path = if let [only] = &built[..] { only } else { path };
        input.append(renderer.kustomize(path, &built, fields, Loading::InRepository)?);
    }
    Ok(input)
}

fn set_namespace(document: &mut Document, namespace: &str) {
    if Kind::find(document.text("apiVersion"), document.text("kind")).is_none_or(Kind::namespaced) {
        document.set("metadata.namespace", namespace);
    }
}

/// The fields that Flux and Argo CD pass on to Kustomize. A patch can't name a file.
pub fn kustomize_fields(spec: &Value, folder: &Path) -> Value {
    let mut fields = json!({});
    for name in ["namePrefix", "nameSuffix", "images"].into_iter().filter(|name| spec.has(name)) {
        fields[name] = spec[name].clone();
    }
    let mut patches = Vec::new();
    for patch in [spec.list("patches"), spec.list("patchesJson6902")].concat() {
        patches.push(json!({ "patch": patch.plain("patch"), "target": patch["target"], "options": patch["options"] }));
    }
    patches.extend(spec.list("patchesStrategicMerge").iter().map(|patch| json!({ "patch": patch.to_string() })));
    if !patches.is_empty() {
        fields["patches"] = patches.into();
    }
    if spec.has("components") {
        fields["components"] =
            spec.list("components").iter().map(|it| folder.join(it.text("")).display().to_string()).collect();
    }
    fields
}
