//! Finds the addresses in the settings of workloads that lead to no Service, or to no port of it.
//!
//! Many programs have addresses of optional parts that are not installed. So an unknown name counts
//! only if an object shows what was meant. The value of a setting may be confidential: it is quoted
//! only if it is nearly the name of an object.

use clustersim_base::SortedMap;
use clustersim_objects::{Key, Service};
use clustersim_simulator::engine::plan::symptom::DeadAddress;

use super::dead_ends::is_typo;
use super::hosts::Sign;
use super::{Application, Evidence, Extent, Graph, Mention};

/// The scheme of a URL only suggests these ports.
const OF_SCHEMES: [u16; 2] = [80, 443];

impl Application<'_> {
    /// Returns each address with its workload. `word` replaces the names in it.
    pub fn dead_addresses(
        &self,
        graph: &Graph,
        extent: Extent,
        word: &dyn Fn(&str) -> String,
    ) -> Vec<(Key, DeadAddress)> {
        let mut found = Vec::new();
        let runs = |key: &&Key| {
            !key.kind().is_finite() && self.get(key).is_some_and(|it| !key.kind().is_scalable() || it.pods() > 0)
        };
        let mut services: SortedMap<&str, Vec<&Key>> = SortedMap::new();
        for (key, _) in self.services() {
            services.entry(key.namespace()).or_default().push(key);
        }
        for caller in self.callers().filter(runs) {
            for mention in self.mentions(caller).into_iter().filter(is_deliberate) {
                let address = match self.resolve(caller.namespace(), &mention.host) {
                    Some(service) => self.closed_port(caller, &service, &mention),
                    None => self.unknown_host(caller, &mention, &services, graph, extent),
                };
                let Some(mut address) = address else { continue };
                address.setting = mention.found_in.renamed(word).to_string();
                for name in address.host.iter_mut().chain(&mut address.meant) {
                    *name = word(name);
                }
                if !found.contains(&(caller.clone(), address.clone())) {
                    found.push((caller.clone(), address));
                }
            }
        }
        found
    }

    fn closed_port(&self, caller: &Key, key: &Key, mention: &Mention) -> Option<DeadAddress> {
        let port = mention.host.port.filter(|port| !OF_SCHEMES.contains(port))?;
        let service = self.service(key).filter(|it| !Service::is_headless(it) && it.spec.kind != "ExternalName")?;
        if self.has_port(key, port) || self.behind(key).contains(&caller) {
            return None;
        }
        let ports = Vec::from_iter(service.spec.ports.iter().map(|it| it.port));
        (!ports.is_empty()).then(|| DeadAddress { host: Some(key.name().to_owned()), ports, ..DeadAddress::default() })
    }

    /// `services` has the Services of each namespace.
    fn unknown_host(
        &self,
        caller: &Key,
        mention: &Mention,
        services: &SortedMap<&str, Vec<&Key>>,
        graph: &Graph,
        extent: Extent,
    ) -> Option<DeadAddress> {
        let (labels, domain) = mention.host.parts();
        let (wanted, _) = mention.host.readings(caller.namespace()).into_iter().find(|(_, pod)| pod.is_none())?;
        // Without `svc`, two labels are mostly a domain.
        if labels.len() > 1 && domain.is_none() {
            return None;
        }
        let name = wanted.name();
        let address = |host: Option<&str>, meant: Option<String>| {
            Some(DeadAddress { host: host.map(str::to_owned), meant, ..DeadAddress::default() })
        };
        let is_free = |key: &&Key| {
            !graph.calls.contains_key(&(caller.clone(), (*key).clone())) && !self.behind(key).contains(&caller)
        };
        let beside = || services.get(wanted.namespace()).into_iter().flatten().copied();
        if let Some(near) = beside().filter(|it| is_typo(name, it.name())).find(is_free) {
            return address(Some(name), Some(near.name().to_owned()));
        }
        if extent == Extent::Part || (mention.host.sign != Sign::Form && mention.host.port.is_none()) {
            return None;
        }
        if self.callers().any(|it| (it.namespace(), it.name()) == (wanted.namespace(), name) && it != caller) {
            return address(Some(name), None);
        }
        // A Service with the same port is the one that was meant, if the names have a common part.
        let variable = letters(&mention.found_in.name().to_ascii_lowercase());
        let is_related = |key: &&Key| {
            let is_alike = name.starts_with(key.name())
                || key.name().starts_with(name)
                || variable.starts_with(&letters(key.name()));
            is_alike && mention.host.port.is_some_and(|port| self.has_port(key, port))
        };
        if let Some(related) = beside().filter(is_related).find(is_free) {
            return address(None, Some(related.name().to_owned()));
        }
        let elsewhere = services.values().flatten().copied().filter(|key| key.name() == name).find(is_free)?;
        address(None, Some(format!("{name}.{}", elsewhere.namespace())))
    }
}

impl Evidence {
    /// The name of the variable or key. It is empty for other places.
    fn name(&self) -> &str {
        match self {
            Evidence::Variable(name) => name,
            Evidence::ConfigMap(source) => &source.key,
            Evidence::Command(_) | Evidence::Metric(_) => "",
        }
    }
}

/// Configuration files are full of unused defaults, so a key that names a file does not count.
fn is_deliberate(mention: &Mention) -> bool {
    match &mention.found_in {
        Evidence::Variable(_) => true,
        Evidence::Command(_) => mention.host.sign == Sign::Form,
        Evidence::ConfigMap(source) => !source.key.contains(|it: char| it.is_ascii_lowercase()),
        Evidence::Metric(_) => false,
    }
}

fn letters(name: &str) -> String {
    name.replace(['-', '_'], "")
}
