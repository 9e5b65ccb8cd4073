//! Reads or renders the manifests of a question, and adds what custom kinds stand for.

use clustersim_base::KubernetesVersion;
use clustersim_base::SortedMap;
use clustersim_base::words::some_of;
use clustersim_gitops::{Failure, Rendered, Request};
use clustersim_scenario::InputError;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_scenario::plain::release_in;
use clustersim_whatif::change::input::Input;
use clustersim_whatif::change::{Change, inputs};

use super::Whatif;
use crate::input::cluster::Wanted;
use crate::input::kinds::InputKind;

#[derive(Clone)]
pub struct Manifests {
    /// Tells apart the clusters of a repository.
    pub cluster: String,
    /// The name of the base.
    pub base: Option<String>,
    /// The manifests of the base and of the changes, by their names.
    pub inputs: SortedMap<String, Input>,
}

impl Whatif {
    /// The release for which charts are rendered: that of `--set`, or else that of the cluster.
    fn kubernetes_release(&self, kinds: &CustomKinds) -> Result<KubernetesVersion, Failure> {
        let named = self.places().0.or(self.context.as_ref());
        let given = release_in(&self.set);
        let Some(named) = named.filter(|named| given.is_none() && *named != "-") else {
            return Ok(given.unwrap_or_default());
        };
        let wanted = Wanted {
            named,
            complete: self.complete,
            kinds,
            verbose: false,
            recursive: self.recursive,
            namespace: self.namespace.as_deref(),
            nodes: None,
            node_size: None,
            release: None,
            demands: None,
        };
        let cluster = if self.context.is_some() { wanted.read_live()? } else { wanted.read()? };
        // The question reports the errors of its cluster.
        Ok(clustersim_scenario::load(&cluster.source, &[]).map(|loaded| loaded.plan.release()).unwrap_or_default())
    }

    /// Only `--since` can give more than one cluster.
    pub(super) fn read_manifests(&self, changes: &[Change], kinds: &CustomKinds) -> Result<Vec<Manifests>, Failure> {
        let paths = self.changes.apply.iter().chain(&self.base).chain(&self.cluster);
        if paths.filter(|name| *name == "-").count() > 1 {
            return Err(InputError::new("-", None, "", "standard input can be read only once".to_owned()).into());
        }
        let mut read = Manifests { cluster: String::new(), base: self.base.clone(), inputs: SortedMap::new() };
        let applied = self.changes.apply.iter().map(|path| ("--apply", path));
        for (flag, path) in self.base.iter().map(|path| ("--base", path)).chain(applied) {
            read.inputs.insert(path.clone(), inputs::read(flag, path, self.recursive)?);
        }
        let Some(revision) = &self.changes.since else { return Ok(vec![read.with_stand_ins(kinds)]) };

        let no_path = InputError::new("--since", None, "", "the PATH of the manifests is missing".to_owned());
        let path = self.places().1.ok_or_else(|| no_path.expecting("sim whatif [CLUSTER] --since REV PATH"))?;
        let has_cluster = self.places().0.is_some() || self.context.is_some();
        let asks_more = changes.len() > 1 || self.changes.each.is_some() || self.changes.savings;
        let request = Request {
            revision,
            path,
            namespace: self.namespace.as_deref(),
            kinds,
            release: self.kubernetes_release(kinds)?,
            needs_all: asks_more && !has_cluster,
            has_results: |folder| InputKind::of_results(&folder.to_string_lossy()).is_some(),
        };
        let clusters = self.rendering.options().render(&request)?;
        if clusters.len() > 1 && (has_cluster || asks_more) {
            let message =
                format!("the change reaches several clusters: {}", some_of(clusters.into_iter().map(|it| it.name)));
            return Err(InputError::new(path, None, "", message).expecting("the folder of one cluster").into());
        }
        let base = format!("{revision}:{path}");
        let mut all = Vec::new();
        for Rendered { name, sides: [old, new] } in clusters {
            let mut manifests = Manifests { cluster: name, base: Some(base.clone()), ..read.clone() };
            manifests.inputs.extend([(base.clone(), old), (path.clone(), new)]);
            all.push(manifests.with_stand_ins(kinds));
        }
        Ok(all)
    }
}

impl Manifests {
    fn with_stand_ins(mut self, kinds: &CustomKinds) -> Manifests {
        for input in self.inputs.values_mut() {
            input.add_stand_ins(kinds);
        }
        if let Some((name, mut old)) = self.base.as_ref().and_then(|base| self.inputs.remove_entry(base)) {
            for new in self.inputs.values_mut() {
                old.leave_to_controllers(new, kinds);
                new.add_restarts(&old, kinds);
            }
            self.inputs.insert(name, old);
        }
        self
    }
}
