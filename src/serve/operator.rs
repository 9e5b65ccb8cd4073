//! What an operator on this machine gets in place of its pod: a temporary folder, the certificate
//! for its webhooks, and the kubeconfig of its ServiceAccount.

use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clustersim_objects::Key;
use clustersim_report::files::create_private;
use clustersim_simulator::host::sim::Run;
use tempfile::TempDir;

use crate::http::{Listener, WebhookCertificate};
use crate::{Options, tokens};

/// The folder below `TMPDIR` in which controller-runtime looks for `tls.crt` and `tls.key`.
const CERTIFICATES: &str = "k8s-webhook-server/serving-certs";

/// Dropping it removes the files.
#[derive(Default)]
pub(crate) struct OperatorFiles {
    folder: Option<TempDir>,
    /// In DER.
    pub certificate: Option<Vec<u8>>,
    /// The environment variables for all clients, and the further ones for the server's command.
    pub variables: Vec<(String, OsString)>,
    pub of_command: Vec<(String, OsString)>,
    /// Where the webhooks are called.
    pub notes: Vec<String>,
}

impl OperatorFiles {
    pub fn new(run: &Run, listener: &Listener, options: &Options) -> io::Result<OperatorFiles> {
        let mut files = OperatorFiles::default();
        let Some(served) = &run.plan.served else { return Ok(files) };
        if served.is_api_only {
            files.of_command.push(("USE_EXISTING_CLUSTER".to_owned(), "true".into()));
        }
        let services = &run.plan.timings.apiserver.admission.local_services.0;
        // The files of a trial go with its folder, even if its server is killed.
        let parent = if served.is_stepwise { options.folder.clone() } else { std::env::temp_dir() };
        if served.is_stepwise || !services.is_empty() {
            let folder = files.folder_in(&parent)?;
            files.provide_certificate(&folder, options.private_folder.as_deref())?;
            for (service, port) in services {
                files.notes.push(format!("the webhooks behind {service} are called at 127.0.0.1:{port}"));
            }
        }
        if let Some(account) = &served.account {
            let file = files.folder_in(&parent)?.join(crate::server::KUBECONFIG_FILE);
            create_private(&file, &kubeconfig(run, listener, account)?)?;
            files.of_command.push(("KUBECONFIG".to_owned(), file.into()));
        }
        Ok(files)
    }

    fn folder_in(&mut self, parent: &Path) -> io::Result<PathBuf> {
        let folder = match self.folder.take() {
            Some(folder) => folder,
            None => {
                tempfile::Builder::new().prefix("t").permissions(PermissionsExt::from_mode(0o700)).tempdir_in(parent)?
            }
        };
        Ok(self.folder.insert(folder).path().to_owned())
    }

    fn provide_certificate(&mut self, temporary: &Path, other_folder: Option<&Path>) -> io::Result<()> {
        let WebhookCertificate { der, certificate, key } = WebhookCertificate::new()?;
        let usual = temporary.join(CERTIFICATES);
        fs::create_dir_all(&usual)?;
        for folder in [usual.as_path()].into_iter().chain(other_folder) {
            for (name, text) in [("tls.crt", &certificate), ("ca.crt", &certificate), ("tls.key", &key)] {
                create_private(&folder.join(name), text)?;
            }
        }
        self.certificate = Some(der);
        self.variables.push(("SIM_WEBHOOK_CERTS".to_owned(), usual.into()));
        self.of_command.push(("TMPDIR".to_owned(), temporary.into()));
        Ok(())
    }
}

fn kubeconfig(run: &Run, listener: &Listener, account: &Key) -> io::Result<String> {
    let Some(stored) = run.engine.actors.observer().get(account) else {
        let (namespace, name) = (account.namespace(), account.name());
        return Err(io::Error::other(format!("the cluster has no ServiceAccount {namespace}/{name} at its start")));
    };
    let credentials = listener.credentials();
    let token = credentials.signer.sign(&tokens::lasting_claims(&stored.object, run.engine.now()));
    Ok(credentials.kubeconfig_with(&listener.url(), &token, account.namespace()))
}
