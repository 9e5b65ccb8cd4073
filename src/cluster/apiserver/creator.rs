//! Creates objects as the API server would have created them, but without a server. This gives the
//! initial objects of a cluster that was already running before the run begins.

use std::borrow::Cow;
use std::net::Ipv4Addr;

use clustersim_base::{Map, Name, Set, Stream, Time, stable_hash};
use clustersim_objects::{Key, Kind, LimitRange, Meta, Namespace, Object, PriorityClass, Shared, StorageClass};
use clustersim_protocol::wire::ApiError;

use super::admission::{self, INITIAL_NAMESPACES, Specs};
use super::allocation::{SERVICE_ADDRESSES_TAKEN, SERVICE_NETWORK, address_key};
use super::transaction::GENERATED_BASE_MAX;
use super::{Config, limit_ranger, new_pods, runtime_class_kind, runtime_class_of, write};

/// Creates objects at one point in time, in the same way as [`super::ApiServer`]: with name, uid,
/// timestamp and defaults, admitted and validated. Create PriorityClasses, RuntimeClasses and
/// LimitRanges before the pods that they concern, and StorageClasses before claims. The objects
/// were admitted in the past, so quotas, webhooks and Pod Security don't refuse them.
pub struct Creator {
    config: Config,
    now: Time,
    specs: Specs,
    classes: Map<Name, PriorityClass>,
    global_default: Option<PriorityClass>,
    storage_classes: Vec<StorageClass>,
    limit_ranges: Vec<LimitRange>,
    runtime_classes: Map<Key, Object>,
    addresses: Set<Name>,
    next_address: u32,
    uids: u64,
    names: Stream,
    /// The hashes of the generated names with their namespaces.
    generated: Set<u64>,
}

impl Creator {
    /// `names` provides the random suffixes of generated names.
    pub fn new(config: Config, now: Time, names: Stream) -> Creator {
        Creator {
            specs: Specs::new(config.release),
            // These objects have passed the webhooks of Kueue already, or never reach them.
            config: Config { kueue: None, ..config },
            now,
            classes: Map::default(),
            global_default: None,
            storage_classes: Vec::new(),
            limit_ranges: Vec::new(),
            runtime_classes: Map::default(),
            addresses: Set::default(),
            next_address: 1,
            uids: 0,
            names,
            generated: Set::default(),
        }
    }

    /// The namespaces that every cluster has.
    pub fn initial_namespaces() -> impl Iterator<Item = Object> {
        INITIAL_NAMESPACES.iter().map(|name| Namespace { meta: Meta::named("", name), ..Namespace::default() }.into())
    }

    /// Reserves an address that a service's manifest specifies, so that no other service gets it.
    pub fn reserve_address(&mut self, address: &Name) {
        self.addresses.insert(address.clone());
    }

    /// The UID of the object with this number, from 1.
    pub fn uid(number: u64) -> Name {
        let half = |part: u8| stable_hash(&("uid of the start", number, part));
        super::server::uid(half(0), half(1))
    }

    /// Returns the object as the API server would store it.
    pub fn create(&mut self, object: &Object) -> Result<Object, ApiError> {
        let meta = object.meta();
        let name = if meta.name.is_empty() && !meta.generate_name.is_empty() {
            self.generate_name(meta)
        } else {
            meta.name.clone()
        };
        let priority = match object {
            Object::Pod(pod) => {
                let key = Key::pod(&meta.namespace, &name);
                let of_name = |class: &Name| self.classes.get(class);
                Some(admission::priority(&key, &pod.spec, of_name, || self.global_default.as_ref())?)
            }
            _ => None,
        };
        self.uids += 1;
        let uid = Creator::uid(self.uids);
        let with_class = match object {
            Object::PersistentVolumeClaim(claim) => {
                let mut claim = claim.clone();
                admission::give_class(&mut claim, self.storage_classes.iter());
                Some(claim.into())
            }
            _ => None,
        };
        let mut object = Cow::Borrowed(with_class.as_ref().unwrap_or(object));
        if let Object::Pod(pod) = &*object
            && let Some(class) = runtime_class_of(&pod.spec).and_then(|key| self.runtime_classes.get(&key))
            && let Ok(Some(spec)) = new_pods::completed(pod, Some(class), &self.config.admission)
            && let Object::Pod(pod) = object.to_mut()
        {
            pod.spec = Shared::new(spec);
        }
        let in_namespace = |range: &&LimitRange| range.meta.namespace == meta.namespace;
        let ranges: Vec<LimitRange> = self.limit_ranges.iter().filter(in_namespace).cloned().collect();
        if !ranges.is_empty() {
            limit_ranger::set_defaults(object.to_mut(), &ranges);
        }
        let mut created =
            write::create(&self.config, &mut self.specs, self.now, &object, name, uid, priority.as_ref())?;
        limit_ranger::check(&created, &ranges)?;
        match &mut created {
            Object::Service(service) if service.spec.cluster_ip.is_empty() && service.spec.kind != "ExternalName" => {
                service.spec.cluster_ip = self.choose_address();
            }
            Object::PriorityClass(class) => {
                if class.global_default
                    && self.global_default.as_ref().is_none_or(|present| present.value < class.value)
                {
                    self.global_default = Some(class.clone());
                }
                self.classes.insert(class.meta.name.clone(), class.clone());
            }
            Object::StorageClass(class) => self.storage_classes.push(class.clone()),
            Object::LimitRange(range) => self.limit_ranges.push(range.clone()),
            Object::Data(data) if Kind::Data(data.kind) == runtime_class_kind() => {
                self.runtime_classes.insert(created.key(), created.clone());
            }
            _ => {}
        }
        Ok(created)
    }

    /// A name that has not been generated before. A controller would have repeated its request.
    fn generate_name(&mut self, meta: &Meta) -> Name {
        loop {
            let base: String = meta.generate_name.chars().take(GENERATED_BASE_MAX).collect();
            let name = base + &self.names.name_suffix(5);
            if self.generated.insert(stable_hash(&(&meta.namespace, &name))) {
                return name.into();
            }
        }
    }

    /// The etcd key that reserves a service's cluster IP, if the service has one.
    pub fn address_key(object: &Object) -> Option<String> {
        address_key(object)
    }

    fn choose_address(&mut self) -> Name {
        loop {
            let host = self.next_address;
            self.next_address += 1;
            assert!(host < 0xffff, "10.96.0.0/16 has no address left for a service");
            let address = Name::from(Ipv4Addr::from(SERVICE_NETWORK | host).to_string());
            if !SERVICE_ADDRESSES_TAKEN.contains(&host) && self.addresses.insert(address.clone()) {
                return address;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;

    use super::*;

    /// Among so many suffixes, about 30 are drawn twice.
    #[test]
    fn generated_names_are_unique() {
        let mut creator = Creator::new(Config::default(), Time::ZERO, Seed(1).stream("names"));
        let meta = Meta { generate_name: "web-".into(), ..Meta::named("default", "") };
        let names: Set<Name> = (0..30_000).map(|_| creator.generate_name(&meta)).collect();
        assert_eq!(names.len(), 30_000);
    }
}
