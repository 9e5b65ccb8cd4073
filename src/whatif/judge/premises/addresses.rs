//! The addresses of Services in the settings of programs.

use clustersim_base::SortedSet;
use clustersim_objects::{Key, Kind, Object};

use crate::run::ObservedRun;

/// The longest name in DNS.
const LONGEST_HOST: usize = 253;

/// A word of a value that may be the address of a Service, or of a pod behind it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Address {
    service: Key,
    pod: Option<Key>,
    port: Option<u16>,
    /// Whether it has the label `svc`, so that it can mean nothing else.
    is_certain: bool,
}

impl Address {
    fn resolves<'o>(&self, find: &dyn Fn(&Key) -> Option<&'o Object>) -> bool {
        let Some(service) = find(&self.service).and_then(Object::as_service) else { return false };
        let ports = &service.spec.ports;
        self.port.is_none_or(|port| ports.is_empty() || ports.iter().any(|it| it.port == port))
            && self.pod.as_ref().is_none_or(|pod| find(pod).is_some())
    }
}

/// The addresses in the value of the setting `name`.
fn addresses(run: &ObservedRun, namespace: &str, name: &str, value: &str) -> SortedSet<Address> {
    let ends_word = |it: char| !it.is_ascii_alphanumeric() && !".-:".contains(it);
    let is_host = ["host", "addr", "server"].iter().any(|it| name.to_lowercase().contains(it));
    let of_urls: SortedSet<&str> = value.split("://").skip(1).filter_map(|it| it.split(ends_word).next()).collect();
    let address = |word: &str| {
        let (host, port) = match word.split_once(':') {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (word, None),
        };
        let labels: Vec<&str> = host.split('.').take_while(|label| *label != "svc").collect();
        let is_certain = labels.len() < host.split('.').count();
        let is_likely = port.is_some() || (is_host && word == value) || of_urls.contains(word);
        let (pod, service, namespace) = match labels[..] {
            [pod, service, other] if is_certain => (Some(pod), service, other),
            [service, other] if is_certain || is_likely => (None, service, other),
            [service] if is_likely && !is_certain => (None, service, namespace),
            _ => return None,
        };
        let is_name = host.len() <= LONGEST_HOST && service.starts_with(|it: char| it.is_ascii_lowercase());
        // Without `svc`, two labels are mostly a domain.
        let is_inside = || is_certain || is_host || run.get(&Key::new(Kind::Namespace, "", namespace)).is_some();
        (is_name && !namespace.is_empty() && is_inside()).then(|| {
            let pod = pod.map(|pod| Key::pod(namespace, pod));
            Address { service: Key::new(Kind::Service, namespace, service), pod, port, is_certain }
        })
    };
    value.split(ends_word).filter_map(address).collect()
}

/// Whether a value named a Service before the changes.
pub fn led_to_service(run: &ObservedRun, namespace: &str, name: &str, value: &str) -> bool {
    addresses(run, namespace, name, value).iter().any(|it| it.resolves(&|key| run.old(key)))
}

/// Whether a value has an address of this Service.
pub fn names_service(run: &ObservedRun, namespace: &str, name: &str, value: &str, service: &Key) -> bool {
    addresses(run, namespace, name, value).iter().any(|it| it.service == *service)
}

/// Why a new address of a changed setting leads nowhere. Without a dump, it counts only if it
/// replaces one that resolved.
pub fn lost_service(run: &ObservedRun, namespace: &str, name: &str, values: [Option<&str>; 2]) -> Option<&'static str> {
    let [old, new] = values.map(|value| addresses(run, namespace, name, value.unwrap_or_default()));
    let replaces = old.difference(&new).any(|it| it.resolves(&|key| run.old(key)));
    let knows_all = run.experiment.plan.imported.is_some() && !run.experiment.lacks("Service");
    let mut added = new.difference(&old).filter(|it| replaces || (it.is_certain && knows_all));
    Some(match run.get(&added.find(|it| !it.resolves(&|key| run.get(key)))?.service) {
        Some(_) => "it names a port or a pod that its Service does not have",
        None if replaces => "its old value named a Service, and the new one names none that the cluster has",
        None => "it names a Service that the cluster does not have",
    })
}
