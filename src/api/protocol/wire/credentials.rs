//! Which pods can log in to which registries (k/k `pkg/credentialprovider`).
//!
//! A step that applies or deletes a pull secret takes effect at its planned time.

use clustersim_base::{Name, SortedMap, SortedSet, Time, stable_hash};

use super::container::PullFor;

/// The versions of objects by namespace and name, in order of time. A deleted one is empty.
pub type Versions<T> = SortedMap<(Name, Name), Vec<(Time, Vec<T>)>>;

/// The hash of a user's name and password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Login(pub u64);

/// The pull secrets of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Credentials {
    /// The logins of each Secret, with the hosts of their registries.
    pub secrets: Versions<(Name, Login)>,
    /// The pull secrets of each ServiceAccount.
    pub accounts: Versions<Name>,
    /// The hosts of the registries that need a login.
    pub private: SortedSet<Name>,
    /// Whether Secrets that no manifest creates are missing. Otherwise they fit every registry.
    pub strict: bool,
}

impl Credentials {
    pub fn is_private(&self, host: &str) -> bool {
        self.private.contains(host)
    }

    /// The logins that a pod has for this registry. The pull secrets of its ServiceAccount count
    /// only if it has none of its own, and as they were when the pod was created.
    pub fn logins(&self, now: Time, puller: &PullFor, host: &str) -> Vec<Login> {
        let namespace = puller.pod.namespace();
        let inherited = version_at(&self.accounts, namespace, &puller.service_account, puller.created);
        let secrets = if puller.secrets.is_empty() { inherited.unwrap_or_default() } else { &puller.secrets };
        let mut found = Vec::new();
        for secret in secrets {
            match version_at(&self.secrets, namespace, secret, now) {
                Some(logins) => found.extend(logins.iter().filter(|(of, _)| *of == *host).map(|(_, login)| *login)),
                // The copies of a Secret in several namespaces mostly have one name.
                None if !self.strict => found.push(Login(stable_hash(secret))),
                None => {}
            }
        }
        found
    }
}

/// `None` if the object is never written.
fn version_at<'a, T>(all: &'a Versions<T>, namespace: &str, name: &Name, at: Time) -> Option<&'a [T]> {
    let versions = all.get(&(Name::new(namespace), name.clone()))?;
    Some(versions.iter().rfind(|(since, _)| *since <= at).map_or(&[], |(_, items)| items))
}
