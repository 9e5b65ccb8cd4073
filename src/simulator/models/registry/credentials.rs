//! Which pods can log in to which registries (k/k `pkg/credentialprovider`).
//!
//! A step that applies or deletes a pull secret takes effect at its planned time.

use clustersim_base::{Name, SortedMap, Time};
use clustersim_protocol::wire::container::PullFor;

/// The versions of objects by namespace and name, in order of time. A deleted one has no names.
pub type Versions = SortedMap<(Name, Name), Vec<(Time, Vec<Name>)>>;

/// The pull secrets of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Credentials {
    /// The hosts of the registries that each Secret has a login for.
    pub secrets: Versions,
    /// The pull secrets of each ServiceAccount.
    pub accounts: Versions,
    /// Whether Secrets that no manifest creates are missing. Otherwise they fit every registry.
    pub strict: bool,
}

impl Credentials {
    /// Whether the pod has a login for this registry. The pull secrets of its ServiceAccount count
    /// only if it has none of its own, and as they were when the pod was created.
    pub fn admit(&self, now: Time, puller: &PullFor, host: &str) -> bool {
        let find = |all: &Versions, name: &Name, at: Time| {
            let versions = all.get(&(Name::new(puller.pod.namespace()), name.clone()))?;
            Some(versions.iter().rfind(|(since, _)| *since <= at).map(|(_, names)| names.clone()).unwrap_or_default())
        };
        let inherited = find(&self.accounts, &puller.service_account, puller.created).unwrap_or_default();
        let secrets = if puller.secrets.is_empty() { &inherited } else { &puller.secrets };
        secrets.iter().any(|secret| match find(&self.secrets, secret, now) {
            Some(hosts) => hosts.iter().any(|known| *known == *host),
            None => !self.strict,
        })
    }
}
