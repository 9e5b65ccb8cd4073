//! Reads the cluster of `sim whatif` and `sim plan`: a dump, a scenario, or plain manifests.

use std::path::Path;

use clustersim_base::KubernetesVersion;
use clustersim_gitops::Failure;
use clustersim_manifest::Concern;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_scenario::fitting::assumed_nodes;
use clustersim_scenario::manifest_files::{self, ManifestFile, Skip, Skipped};
use clustersim_scenario::plain::{self, Plain, Target};
use clustersim_scenario::{InputError, Loaded, Source, warnings};
use clustersim_simulation::input::resolved;
use clustersim_whatif::change::assumed::{self, Assumed, Demands};
use clustersim_whatif::change::experiment::{Gap, Manifests};
use clustersim_whatif::change::input::{Input, warning_without_value};
use serde_json::{Value, json};

use super::kinds::{self, InputKind};

/// The cluster that the command line names, with the options for reading it.
pub struct Wanted<'a> {
    pub named: &'a str,
    pub complete: bool,
    pub kinds: &'a CustomKinds,
    /// Whether warnings name all files and objects.
    pub verbose: bool,
    /// The others are for plain manifests, as with `sim run`.
    pub recursive: bool,
    pub namespace: Option<&'a str>,
    pub nodes: Option<u64>,
    pub node_size: Option<&'a Value>,
    /// The release that `--set` gives. Manifests are checked before the other settings apply.
    pub release: Option<KubernetesVersion>,
    /// Set if the cluster also gets what its manifests need.
    pub demands: Option<Demands<'a>>,
}

pub struct Cluster {
    pub source: Source,
    pub warnings: Vec<String>,
    /// The files without objects, each with the reason. The warnings name them, too.
    pub unused_files: Vec<(String, String)>,
    /// Set if the cluster was built around plain manifests.
    pub manifests: Option<Manifests>,
}

impl Wanted<'_> {
    pub fn read(&self) -> Result<Cluster, Vec<InputError>> {
        self.read_files().or_else(|errors| {
            if InputKind::of_results(self.named) != Some(InputKind::RunFolder) {
                return Err(kinds::explained(self.named, kinds::CLUSTERS, errors));
            }
            let source = super::scenario_of_run(self.named)?;
            Ok(Cluster { source, warnings: Vec::new(), unused_files: Vec::new(), manifests: None })
        })
    }

    /// Reads the live cluster whose context is named.
    pub fn read_live(&self) -> Result<Cluster, Failure> {
        let clustersim_import::Cluster { source, warnings, unused_files, .. } =
            super::live::read(self.named, &self.options())?;
        Ok(Cluster { source, warnings, unused_files, manifests: None })
    }

    fn options(&self) -> clustersim_import::Options {
        clustersim_import::Options {
            complete: self.complete,
            verbose: self.verbose,
            keep_values: true,
            ..Default::default()
        }
    }

    fn read_files(&self) -> Result<Cluster, Vec<InputError>> {
        match clustersim_import::cluster(self.named, &self.options()) {
            Ok(_) if self.nodes.is_some() => {
                let message = "is for plain manifests, and this cluster has nodes of its own".to_owned();
                Err(vec![InputError::new("--nodes", None, "", message)])
            }
            Ok(clustersim_import::Cluster { source, warnings, unused_files, .. }) => {
                Ok(Cluster { source: self.with_own_kinds(source), warnings, unused_files, manifests: None })
            }
            Err(_) if self.names_manifests() => self.around_manifests(),
            Err(errors) => Err(errors),
        }
    }

    /// Adds the stand-ins of the user's rows to a scenario, so that each later load has them. The
    /// caller's own load reports the errors.
    fn with_own_kinds(&self, source: Source) -> Source {
        if !self.kinds.has_own_rows() {
            return source;
        }
        let loaded = clustersim_scenario::load_with_kinds(&source, &[], self.kinds).ok();
        let usual = clustersim_scenario::load(&source, &[]).ok().map(|usual| usual.resolved);
        loaded.filter(|loaded| Some(&loaded.resolved) != usual.as_ref()).map_or(source, resolved)
    }

    /// Whether people wrote the objects. A dump without its nodes must not get other ones.
    fn names_manifests(&self) -> bool {
        let is_dumped = |file: &ManifestFile| {
            let is_node =
                |object: &clustersim_manifest::Node| object.get("kind").and_then(|it| it.as_str()) == Some("Node");
            file.objects()
                .any(|object| is_node(object) || object.at("metadata.uid").and(object.get("status")).is_some())
        };
        let is_template = clustersim_scenario::manifest_files::check_rendered(Path::new(self.named), "").is_err();
        let has_manifests = |files: Vec<ManifestFile>| !files.iter().any(is_dumped);
        is_template
            || (plain::names_manifests(self.named) && manifest_files::read(self.named, true).is_ok_and(has_manifests))
    }

    fn around_manifests(&self) -> Result<Cluster, Vec<InputError>> {
        let mut cluster = self.around(Input::read(self.named, self.recursive)?)?;
        let (_, skipped) = manifest_files::read_and_skip(self.named, self.recursive)?;
        let (skipped, unused): (Skipped, Skipped) = skipped.into_iter().partition(|(_, why)| why.may_hide_objects());
        cluster.unused_files = unused.into_iter().map(|(file, why)| (file, why.to_string())).collect();
        cluster.warnings.extend(clustersim_import::unused_lines(&cluster.unused_files, self.verbose));
        cluster.manifests.iter_mut().for_each(|it| drop(it.gaps.splice(..0, self.unread(&skipped))));
        Ok(cluster)
    }

    /// The cluster on which these manifests run.
    pub fn around(&self, mut input: Input) -> Result<Cluster, Vec<InputError>> {
        input.add_stand_ins(self.kinds);
        let plain = |target| Plain {
            named: self.named,
            recursive: self.recursive,
            namespace: self.namespace,
            target,
            losses: &[],
            kinds: self.kinds,
        };
        let Assumed { files, nodes, assumptions: assumed, faults, stand_ins } =
            self.demands.map(|demands| assumed::around(input, demands)).unwrap_or_default();
        let size = self.node_size.cloned().unwrap_or(json!({}));
        let sets = Vec::from_iter(self.release.map(|release| format!("cluster.kubernetesVersion={release}")));
        let mut loaded = match self.demands {
            Some(_) => plain(Target::Groups(nodes)).load_files(files, &sets)?,
            None => plain(Target::Nodes { count: self.nodes.unwrap_or(3), size }).load(&sets)?,
        };
        let mut assumptions = vec![assumed_nodes(&loaded.plan)];
        assumptions.extend(loaded.assumptions.drain(..).map(|assumption| assumption.message));
        assumptions.extend(assumed);
        let grows = self.demands.is_some_and(|it| it.grows) && self.nodes.is_none() && self.node_size.is_none();
        let manifests = Manifests { assumptions, gaps: self.gaps(&loaded), grows, faults, stand_ins };
        loaded.warnings.retain(|warning| warning.concern.rank() <= Concern::Other.rank());
        loaded.warnings = loaded.warnings.into_iter().map(warning_without_value).collect();
        let warnings = warnings::lines(&loaded, self.verbose);
        let source = resolved(loaded);
        Ok(Cluster { source, warnings, unused_files: Vec::new(), manifests: Some(manifests) })
    }

    /// The files that may have further manifests.
    fn unread(&self, skipped: &Skipped) -> Vec<Gap> {
        let mut gaps = Vec::new();
        if skipped.iter().any(|(_, why)| *why == Skip::Subfolder) {
            let summary = format!("the subfolders of {} are not read", self.named);
            gaps.push(Gap { name: self.named.to_owned(), summary, instead: Some("add -R".to_owned()) });
        }
        for (file, why) in skipped.iter().filter(|(_, why)| *why != Skip::Subfolder) {
            gaps.push(Gap { summary: format!("{file} was skipped ({why})"), name: file.clone(), instead: None });
        }
        gaps
    }

    /// The pods that the manifests may stand for, and the simulation lacks.
    fn gaps(&self, loaded: &Loaded) -> Vec<Gap> {
        let mut gaps = Vec::from_iter(loaded.plan.steps.iter().filter_map(|step| Gap::of_refusal(self.named, step)));
        // Other manifests neither end these pods nor take their room.
        let is_exposed = self.demands.is_none_or(|it| !it.grows || it.applied.is_empty());
        for warning in loaded.warnings.iter().filter(|_| is_exposed) {
            if let Concern::Workload(kind) = &warning.concern {
                gaps.push(Gap::of_kind(kind));
            } else if let Concern::Undecided(name) = &warning.concern {
                gaps.push(Gap { name: name.clone(), summary: warning.message.clone(), instead: None });
            }
        }
        gaps
    }
}
