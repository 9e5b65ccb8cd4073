//! The flags that say how `--since` renders a path.

use clap::Args;
use clustersim_gitops::RenderOptions;

#[derive(Args, Clone)]
pub struct RenderFlags {
    /// A file of values for a Helm chart. Each side uses its own version of it. Can be repeated.
    #[arg(long, value_name = "FILE", requires = "since")]
    values: Vec<String>,
    /// The name of the Helm release. Default: that of the chart.
    #[arg(long, value_name = "NAME", requires = "since")]
    release: Option<String>,
    /// A shell command that prints the manifests. It runs in the folder PATH of a copy of each
    /// side, as in --render 'helmfile -e prod template'. It can run code of the change. Its
    /// kubeconfig reaches no cluster, unless it names one: 'KUBECONFIG=FILE COMMAND'.
    #[arg(long, value_name = "COMMAND", requires = "since", conflicts_with_all = ["values", "release"])]
    render: Option<String>,
    /// Let Helm and Kustomize fetch from addresses that begin like this, besides those of `helm
    /// repo add`. "known" allows the chart repositories that REV uses. Can be repeated.
    #[arg(long, value_name = "URL|known", requires = "since", value_parser = clustersim_gitops::source)]
    allow_source: Vec<String>,
}

impl RenderFlags {
    pub fn options(&self) -> RenderOptions {
        let RenderFlags { values, release, render, allow_source } = self.clone();
        RenderOptions { values, release, render, allow_source }
    }
}
