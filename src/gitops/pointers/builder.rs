//! Turns the recipe of a unit into manifests.

use std::cell::{OnceCell, RefCell};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use clustersim_base::SortedSet;
use clustersim_manifest::{Node, Step};
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_whatif::change::input::{Document, Input};
use clustersim_whatif::change::sync::HELM_HOOK;
use serde_json::{Value, json};

use super::delivery::Tool;
use super::unit::{Contents, Order, Recipe, Rendering, Unit};
use crate::copies::Side;
use crate::files::{Checkout, File, is_data};
use crate::helm::{Chart, Release};
use crate::kustomization::Kustomization;
use crate::kustomize::Loading;
use crate::overrides::Overrides;
use crate::reach::Reach;
use crate::render::{Problem, Renderer};
use crate::wrong;

/// Renders units. One whose order and files are the same on both sides is rendered once.
pub struct Builder<'a> {
    pub renderers: [Renderer<'a>; 2],
    pub kinds: &'a CustomKinds,
    unchanged: RefCell<Vec<(Order, Rc<Rendering>)>>,
    api_versions: OnceCell<Vec<String>>,
    data: [OnceCell<Contents>; 2],
    with_plugins: [OnceCell<Contents>; 2],
}

impl<'a> Builder<'a> {
    pub fn new(renderers: [Renderer<'a>; 2], kinds: &'a CustomKinds) -> Builder<'a> {
        Builder {
            renderers,
            kinds,
            unchanged: RefCell::default(),
            api_versions: OnceCell::new(),
            data: Default::default(),
            with_plugins: Default::default(),
        }
    }

    pub fn checkout(&self, side: Side) -> Checkout<'a> {
        self.renderers[side as usize].checkout
    }

    /// All files of the repository that may have manifests.
    pub fn data(&self, side: Side) -> &[(PathBuf, Rc<File>)] {
        self.data[side as usize].get_or_init(|| self.files_with(side, "apiVersion"))
    }

    /// All files of the repository that may define plugins of Argo CD.
    pub fn with_plugins(&self, side: Side) -> &Contents {
        self.with_plugins[side as usize].get_or_init(|| self.files_with(side, "generate"))
    }

    /// All files of the repository that have this word.
    pub fn files_with(&self, side: Side, name: &str) -> Contents {
        let checkout = self.checkout(side);
        let paths = checkout.below(Path::new("")).into_iter().filter(|path| is_data(path));
        paths.map(|path| (path.clone(), checkout.file(path))).filter(|(_, file)| file.has_name(name)).collect()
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
            Recipe::Given
            | Recipe::Files { .. }
            | Recipe::Kustomize(..)
            | Recipe::Helm { .. }
            | Recipe::Generated { .. } => unit.has_failed(),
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
        let mut overrides = Overrides::new(renderer.checkout)?;
        unit.order.excluded.iter().try_for_each(|file| overrides.hide(file))?;
        let mut input = self.run_recipe(renderer, unit, &mut overrides)?;
        if matches!(unit.delivery.tool, Tool::Flux(_) | Tool::Helm(_)) {
            // Flux ignores the annotations that make an object a hook of Argo CD.
            input.documents.append(&mut input.idle_hooks);
        }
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
        for document in &mut input.documents {
            add_metadata(document, &unit.order.common_metadata);
        }
        if !unit.order.namespace_metadata.is_null() {
            add_namespace(unit, &mut input);
        }
        Ok(input)
    }

    fn kustomize(
        &self,
        renderer: Renderer,
        unit: &Unit,
        mut own: Kustomization,
        loading: Loading,
        overrides: &mut Overrides,
    ) -> Rendering {
        let Reach { with_charts, with_ksops, .. } = &unit.reach;
        renderer.check_downloads(&unit.reach)?;
        for file in with_charts.iter().chain(with_ksops.difference(with_charts)) {
            let mut base = Kustomization::read(renderer.checkout, file.parent().unwrap_or(file));
            if base.folder == own.folder {
                renderer.inflate(&mut own, self.api_versions(), overrides)?;
            } else {
                renderer.inflate(&mut base, self.api_versions(), overrides)?;
                overrides.write(file, &base.fields.to_string())?;
            }
        }
        match renderer.kustomize(&own, loading) {
            Err(Problem::Failed(_)) if loading == Loading::InFolder => {}
            result => return result,
        }
        let mut input = renderer.kustomize(&own, Loading::InRepository)?;
        let files = renderer.checkout.below(Path::new(""));
        if !files.iter().any(|file| is_data(file) && renderer.checkout.file(file).has_name("LoadRestrictionsNone")) {
            let cause =
                "a kustomization loads a file outside its folder, which needs kustomize.buildOptions of Argo CD";
            input.objections.push(unit.doubt("build-options", cause));
        }
        Ok(input)
    }

    fn run_recipe(&self, renderer: Renderer, unit: &Unit, overrides: &mut Overrides) -> Rendering {
        match &unit.order.recipe {
            Recipe::Given => renderer.input(),
            Recipe::Files { files, namespace } => read_files(renderer, files, namespace.as_deref()),
            Recipe::Kustomize(own, loading) => self.kustomize(renderer, unit, own.clone(), *loading, overrides),
            Recipe::Helm { release, post_renderers, post_renders_hooks } => {
                let mut input = renderer.template(&unit.path, release, self.api_versions())?;
                for spec in post_renderers {
                    let is_passed = |it: &mut Document| {
                        !it.is_from_crds && (*post_renders_hooks || it.annotation(HELM_HOOK).is_empty())
                    };
                    let passed = Vec::from_iter(input.documents.extract_if(.., is_passed));
                    input.documents.extend(renderer.post_render(&unit.path, &passed, spec)?.documents);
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

fn read_files(renderer: Renderer, files: &[PathBuf], namespace: Option<&str>) -> Rendering {
    let mut input = Input::default();
    for file in files {
        renderer.add_file(file, &std::fs::read(renderer.full(file)).unwrap_or_default(), &mut input)?;
    }
    if let Some(namespace) = namespace {
        for document in &mut input.documents {
            set_namespace(document, namespace);
        }
    }
    Ok(input)
}

fn set_namespace(document: &mut Document, namespace: &str) {
    if Kind::find(document.text("apiVersion"), document.text("kind")).is_none_or(Kind::namespaced) {
        document.set("metadata.namespace", namespace);
    }
}

fn add_metadata(document: &mut Document, metadata: &Value) {
    for field in ["labels", "annotations"] {
        for (key, value) in metadata.pairs(field) {
            let path = ["metadata", field, key].map(|key| Step::Key(key.to_owned()));
            // The check of the manifest reports a parent that is no map.
            _ = clustersim_manifest::set(&mut document.node, &path, Node::from_json(value));
        }
    }
}

/// Adds the namespace that the tool creates, unless a manifest has it. Nothing prunes it.
pub fn add_namespace(unit: &Unit, input: &mut Input) {
    let Some(name) = unit.order.namespace.as_ref().filter(|_| unit.order.creates_namespace) else { return };
    if !input.documents.iter().any(|it| it.text("kind") == "Namespace" && it.text("metadata.name") == name) {
        let manifest = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
        let mut document = Document::new(&unit.path.to_string_lossy(), Node::from_json(&manifest));
        add_metadata(&mut document, &unit.order.namespace_metadata);
        document.prunes = Some(false);
        input.documents.push(document);
    }
}
