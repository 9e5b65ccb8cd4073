//! The addresses of Services in the settings of programs.

use clustersim_base::SortedSet;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::graph::hosts::{Host, Sign, hosts};
use clustersim_scenario::graph::is_typo;

use super::Edit;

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
fn addresses(edit: &Edit, namespace: &str, name: &str, value: &str) -> SortedSet<Address> {
    let is_host = ["host", "addr", "server"].iter().any(|it| name.to_lowercase().contains(it));
    let address = |host: Host| {
        let (labels, domain) = host.parts();
        let is_certain = domain.is_some();
        let (service, pod) = host.readings(namespace).into_iter().next().filter(|_| is_certain || labels.len() < 3)?;
        let is_likely = host.sign == Sign::Form || (is_host && host.name == value);
        // Without `svc`, two labels are mostly a domain.
        let is_inside =
            is_certain || is_host || edit.get(&Key::new(Kind::Namespace, "", service.namespace())).is_some();
        // The scheme of a URL only suggests a port.
        let port = host.port.filter(|port| value.contains(&format!("{}:{port}", host.name)));
        let pod = pod.map(|pod| Key::pod(service.namespace(), pod));
        (is_likely && is_inside).then_some(Address { service, pod, port, is_certain })
    };
    hosts(name, value).into_iter().filter_map(address).collect()
}

/// Whether a value named a Service before the changes.
pub fn led_to_service(edit: &Edit, namespace: &str, name: &str, value: &str) -> bool {
    addresses(edit, namespace, name, value).iter().any(|it| it.resolves(&|key| edit.old(key)))
}

/// Whether a value has an address of this Service.
pub fn names_service(edit: &Edit, namespace: &str, name: &str, value: &str, service: &Key) -> bool {
    addresses(edit, namespace, name, value).iter().any(|it| it.service == *service)
}

/// Why a new address of a changed setting leads nowhere. Without a dump, it counts only if it
/// replaces one that resolved, or looks like a misspelt Service.
pub fn lost_service(edit: &Edit, namespace: &str, name: &str, values: [Option<&str>; 2]) -> Option<&'static str> {
    let [old, new] = values.map(|value| addresses(edit, namespace, name, value.unwrap_or_default()));
    let replaces = old.difference(&new).any(|it| it.resolves(&|key| edit.old(key)));
    let knows_all = edit.experiment.plan.imported.is_some() && !edit.experiment.lacks("Service");
    let is_misspelt = |address: &Address| {
        let mut beside = edit.all(Kind::Service).filter(|(key, _)| key.namespace() == address.service.namespace());
        edit.get(&address.service).is_none() && beside.any(|(key, _)| is_typo(address.service.name(), key.name()))
    };
    if !replaces && new.difference(&old).any(is_misspelt) {
        return Some("it names no Service that the cluster has, but nearly the name of one");
    }
    let mut added = new.difference(&old).filter(|it| replaces || (it.is_certain && knows_all));
    Some(match edit.get(&added.find(|it| !it.resolves(&|key| edit.get(key)))?.service) {
        Some(_) => "it names a port or a pod that its Service does not have",
        None if replaces => "its old value named a Service, and the new one names none that the cluster has",
        None => "it names a Service that the cluster does not have",
    })
}
