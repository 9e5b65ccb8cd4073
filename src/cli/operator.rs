//! The inputs and options that `sim serve` and `sim shake` have for an operator: several folders,
//! kustomizations, and Kubebuilder projects.

use std::path::Path;

use clap::Args;
use clustersim_gitops::Failure;
use clustersim_scenario::manifest_files::{self, KUSTOMIZATIONS, ManifestFile};
use clustersim_scenario::operator::{Account, LocalService, Takeover};
use clustersim_scenario::{InputError, plain};

use super::errors::print_errors;
use super::{Outcome, lacking};

/// The file that marks the top of a Kubebuilder project.
const PROJECT: &str = "PROJECT";
/// The folders for which a whole project stands.
const OF_PROJECT: [&str; 2] = ["config/default", "config/samples"];

#[derive(Args, Clone, Default)]
#[command(next_help_heading = "An operator on this machine")]
pub struct OperatorOptions {
    /// Send the calls of the webhooks behind this Service to a port on 127.0.0.1. PORT defaults to
    /// the Service's target port, or else 9443. `sim shake` sends all webhooks there anyway, and so
    /// does `sim serve` in a Kubebuilder project. Can be repeated.
    #[arg(long, value_name = "[NAMESPACE/]SERVICE[=PORT]", value_parser = LocalService::parse)]
    webhook: Vec<LocalService>,
    /// Let COMMAND act as this ServiceAccount of the manifests, or as the administrator with
    /// `none`. Default: the administrator; for `sim shake` with a kustomization, the account of the
    /// operator's Deployment.
    #[arg(long, value_name = "[NAMESPACE/]NAME")]
    service_account: Option<String>,
}

/// The inputs of the command line.
pub struct Inputs {
    /// The scenario if there is one, or else the first manifests.
    pub main: Option<String>,
    /// The manifests, unless `main` is the only input, and needs no rendering.
    pub files: Vec<ManifestFile>,
    /// Whether some manifests are rendered.
    pub has_kustomization: bool,
    /// Whether they also belong to a Kubebuilder project.
    pub is_of_project: bool,
}

fn is_kustomization(path: &str) -> bool {
    KUSTOMIZATIONS.iter().any(|name| Path::new(path).join(name).is_file())
}

fn is_project(folder: &Path) -> bool {
    folder.join(PROJECT).is_file() && folder.join(OF_PROJECT[0]).is_dir()
}

fn is_in_project(path: &str) -> bool {
    Path::new(path).canonicalize().is_ok_and(|path| path.ancestors().any(is_project))
}

/// Replaces each project by its folders.
fn expanded(named: &[String]) -> Vec<String> {
    let mut paths = Vec::new();
    for path in named {
        if is_project(Path::new(path)) {
            let folders = OF_PROJECT.iter().map(|folder| Path::new(path).join(folder)).filter(|folder| folder.is_dir());
            paths.extend(folders.map(|folder| folder.strip_prefix(".").unwrap_or(&folder).display().to_string()));
        } else {
            paths.push(path.clone());
        }
    }
    paths
}

fn read(path: &str, is_recursive: bool) -> Result<Vec<ManifestFile>, Failure> {
    if is_kustomization(path) {
        return Ok(vec![ManifestFile::given(path, &clustersim_gitops::build_kustomization(path)?)?]);
    }
    Ok(manifest_files::read(path, is_recursive)?)
}

impl Inputs {
    pub fn read(named: &[String], is_recursive: bool) -> Result<Inputs, Outcome> {
        let paths = expanded(named);
        let mut inputs = Inputs {
            main: paths.first().cloned(),
            files: Vec::new(),
            has_kustomization: paths.iter().any(|path| is_kustomization(path)),
            is_of_project: paths.iter().any(|path| is_kustomization(path) && is_in_project(path)),
        };
        if paths.len() > 1 || inputs.has_kustomization {
            inputs.read_all(&paths, is_recursive).map_err(|failure| match failure {
                Failure::Input(errors) => print_errors(&errors),
                Failure::Lacking(why) => lacking(why),
            })?;
        }
        Ok(inputs)
    }

    fn read_all(&mut self, paths: &[String], is_recursive: bool) -> Result<(), Failure> {
        let mut scenario = None;
        for path in paths {
            if plain::names_manifests(path) {
                self.files.extend(read(path, is_recursive)?);
                continue;
            }
            clustersim_scenario::find(path)?;
            if let Some(first) = scenario.replace(path) {
                let error = InputError::new(path, None, "", format!("is a second scenario, after {first}"));
                return Err(error.expecting("manifests, a folder of them, or a kustomization").into());
            }
            self.main = Some(path.clone());
        }
        Ok(())
    }

    pub fn has_scenario(&self) -> bool {
        self.main.as_deref().is_some_and(|main| !plain::names_manifests(main))
    }
}

impl OperatorOptions {
    pub fn given(&self) -> Option<&'static str> {
        let options = [("--webhook", !self.webhook.is_empty()), ("--service-account", self.service_account.is_some())];
        options.into_iter().find_map(|(option, is_given)| is_given.then_some(option))
    }

    pub fn for_serving(&self, inputs: &Inputs) -> Takeover {
        Takeover {
            services: self.webhook.clone(),
            has_all_webhooks: inputs.is_of_project,
            is_scaffolded: inputs.is_of_project,
            account: self.account().unwrap_or(Account::AsStated),
        }
    }

    pub fn for_shaking(&self, inputs: &Inputs) -> Takeover {
        let usual = if inputs.has_kustomization { Account::OfDeployment } else { Account::AsStated };
        Takeover {
            services: self.webhook.clone(),
            has_all_webhooks: true,
            is_scaffolded: inputs.has_kustomization,
            account: self.account().unwrap_or(usual),
        }
    }

    fn account(&self) -> Option<Account> {
        let name = self.service_account.clone()?;
        Some(if name == "none" { Account::Administrator } else { Account::Named(name) })
    }
}
