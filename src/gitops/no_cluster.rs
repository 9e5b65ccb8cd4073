//! Keeps renderers away from the user's cluster. The hooks of a helmfile may call `kubectl apply`.

use std::path::Path;
use std::process::Command;

use clustersim_report::files::write_private;

use super::Failure;

const FILE: &str = "kubeconfig";

/// With an empty or missing kubeconfig, clients would try `localhost:8080`, or the cluster of the
/// pod in which they run. So this one names a server, on a port on which nothing can listen.
const KUBECONFIG: &str = "\
apiVersion: v1
kind: Config
current-context: no-cluster
contexts: [{ name: no-cluster, context: { cluster: no-cluster } }]
clusters: [{ name: no-cluster, cluster: { server: 'http://127.0.0.1:0' } }]
";

/// The variables that lead client-go, Helm, helmfile or Terraform to a cluster without
/// `KUBECONFIG`.
pub const OVERRIDES: [&str; 10] = [
    "HELM_KUBEAPISERVER",
    "HELM_KUBECAFILE",
    "HELM_KUBECONTEXT",
    "HELM_KUBETOKEN",
    "HELMFILE_KUBE_CONTEXT",
    "KUBE_CONFIG_PATH",
    "KUBE_CONFIG_PATHS",
    "KUBERNETES_MASTER",
    "KUBERNETES_SERVICE_HOST",
    "KUBERNETES_SERVICE_PORT",
];

/// A program whose kubeconfig reaches nothing. The file is written to the temporary `folder` each
/// time, because an earlier program may have changed it.
pub fn command(program: &str, folder: &Path) -> Result<Command, Failure> {
    write_private(folder, FILE, KUBECONFIG).map_err(|error| Failure::Lacking(error.to_string()))?;
    let mut command = Command::new(program);
    command.env("KUBECONFIG", folder.join(FILE));
    for variable in OVERRIDES {
        command.env_remove(variable);
    }
    Ok(command)
}

/// Adds to a failure of `--render` that its command had no cluster.
pub fn explain(mut failure: Failure) -> Failure {
    if let Failure::Input(errors) = &mut failure {
        for error in errors {
            error.message = format!(
                "{}. The command gets a kubeconfig that reaches no cluster; if it needs one, name it: \
                 --render 'KUBECONFIG=FILE COMMAND'",
                error.message.trim_end_matches('.')
            );
        }
    }
    failure
}
