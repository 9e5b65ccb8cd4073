//! Distributes the endpoints of a service over its slices (kubernetes/endpointslice
//! `reconciler.go`).

use std::borrow::Cow;
use std::sync::Arc;

use clustersim_base::{Map, Name, SortedMap};
use clustersim_objects::service::{SERVICE_NAME_LABEL, ServicePort};
use clustersim_objects::{
    Endpoint, EndpointSlice, Kind, Meta, Object, OwnerReference, Pod, Rest, Service, Shared, Stored,
};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Verb};

/// Maximum number of endpoints per slice (`--max-endpoints-per-slice`).
const MAX_ENDPOINTS: usize = 100;

/// The endpoints of a service by their ports, then by pod UID. All endpoints of a slice have the
/// same ports.
pub(super) type WantedEndpoints = SortedMap<Ports, Map<Name, Endpoint>>;

/// The number of each port of the service in a pod. `None` if the pod has no port with the name
/// that the service targets.
type Ports = Vec<Option<u16>>;

pub(super) fn add_endpoint(wanted: &mut WantedEndpoints, service: &Service, pod: &Pod, endpoint: Endpoint) {
    let number = |port: &ServicePort| match &port.target_port {
        None => Some(port.port),
        Some(target) => pod.spec.target_port(target, protocol(port)),
    };
    let ports = service.spec.ports.iter().map(number).collect();
    wanted.entry(ports).or_default().insert(pod.meta.uid.clone(), endpoint);
}

fn protocol(port: &ServicePort) -> &str {
    if port.protocol.is_empty() { "TCP" } else { &port.protocol }
}

/// What happens to a slice.
#[derive(PartialEq)]
enum Fate {
    /// It stays as it is, without a comparison.
    Settled,
    Keep,
    Update(Vec<Endpoint>, serde_json::Value),
    Delete,
}

pub(super) struct SlicePlan<'a> {
    pub writes: Vec<Verb>,
    /// The slices that were compared with the wanted endpoints and need no write.
    pub correct: Vec<&'a Stored>,
}

/// Computes the fewest requests that bring the slices to the state `wanted`. Slices for which
/// `is_settled` holds are known to be correct, and `wanted` does not contain their endpoints.
///
/// Slices that lose or change endpoints must be written anyway, so they take the new endpoints
/// first. The remaining endpoints go into the fullest slice that has room for all of them, or into
/// new slices (`reconcileByPortMapping`). A slice that is not needed any more becomes one of the
/// new slices (`finalize`).
pub(super) fn plan<'a>(
    service: &Service,
    slices: &[&'a Stored],
    is_settled: impl Fn(&Stored) -> bool,
    wanted: WantedEndpoints,
) -> SlicePlan<'a> {
    let slice_of = |stored: &&'a Stored| Some((*stored, stored.object.as_endpoint_slice()?));
    let is_left_over = |slice: &EndpointSlice| {
        slice
            .meta
            .controller()
            .is_some_and(|owner| owner.kind == *Kind::Service.name() && owner.uid != service.meta.uid)
    };
    let all = slices.iter().filter_map(slice_of).filter(|(_, slice)| !slice.meta.is_deleting());
    let (left_over, slices): (Vec<_>, Vec<(&Stored, &EndpointSlice)>) = all.partition(|(_, slice)| is_left_over(slice));
    let delete = |stored: &Stored| Verb::Delete { key: stored.key.clone(), options: DeleteOptions::default() };
    // The slices of an earlier service with this name are not used again (`ownedBy`).
    let mut writes: Vec<Verb> = left_over.iter().map(|(stored, _)| delete(stored)).collect();
    let mut fates: Vec<Fate> =
        slices.iter().map(|(stored, _)| if is_settled(stored) { Fate::Settled } else { Fate::Delete }).collect();
    let mut created = Vec::new();
    for (numbers, wanted) in wanted {
        let ports = ports(service, &numbers);
        for endpoints in fill(&slices, &mut fates, &ports, wanted) {
            created.push((endpoints, ports.clone()));
        }
    }
    if created.is_empty() && fates.iter().all(|fate| *fate == Fate::Delete) {
        // A service without endpoints keeps one empty slice without ports.
        let none = serde_json::json!([]);
        match &*slices {
            [(_, only)] if only.endpoints.is_empty() && only.rest.get("ports") == Some(&none) => {
                return SlicePlan { writes, correct: Vec::new() };
            }
            _ => created.push((Vec::new(), none)),
        }
    }
    let mut created = created.into_iter();
    for fate in fates.iter_mut().filter(|fate| **fate == Fate::Delete) {
        let Some((endpoints, ports)) = created.next() else { break };
        *fate = Fate::Update(endpoints, ports);
    }
    let kept = slices.iter().zip(&fates).filter(|(_, fate)| **fate == Fate::Keep);
    let correct = kept.map(|((stored, _), _)| *stored).collect();
    let change = |((stored, slice), fate): ((&Stored, &EndpointSlice), Fate)| match fate {
        Fate::Settled | Fate::Keep => None,
        Fate::Update(endpoints, ports) => {
            let mut slice = EndpointSlice { endpoints, ..slice.clone() };
            slice.rest.insert("ports", ports);
            let object = Arc::new(Object::EndpointSlice(slice));
            Some(Verb::Update { object, part: Part::Main, revision: Some(stored.revision) })
        }
        Fate::Delete => Some(delete(stored)),
    };
    writes.extend(slices.into_iter().zip(fates).filter_map(change));
    writes.extend(created.map(|(endpoints, ports)| Verb::Create {
        object: Arc::new(Object::EndpointSlice(new_slice(service, endpoints, ports))),
    }));
    SlicePlan { writes, correct }
}

/// Distributes the endpoints that have these ports over the slices that have them, and decides the
/// fate of those slices. Returns the endpoints of each new slice.
fn fill(
    slices: &[(&Stored, &EndpointSlice)],
    fates: &mut [Fate],
    ports: &serde_json::Value,
    mut wanted: Map<Name, Endpoint>,
) -> Vec<Vec<Endpoint>> {
    /// The index of the slice, its new endpoints, and whether they differ from the old ones.
    struct Draft<'a>(usize, Cow<'a, [Endpoint]>, bool);
    let mut drafts: Vec<Draft<'_>> = Vec::new();
    for (index, (_, slice)) in
        slices.iter().enumerate().filter(|(_, (_, slice))| slice.rest.get("ports") == Some(ports))
    {
        if fates[index] == Fate::Settled {
            drafts.push(Draft(index, Cow::Borrowed(&slice.endpoints), false));
            continue;
        }
        let mut endpoints = Vec::with_capacity(slice.endpoints.len());
        for endpoint in &slice.endpoints {
            let uid = endpoint.target_ref.as_ref().map(|target| &target.uid);
            endpoints.extend(uid.and_then(|uid| wanted.remove(uid)));
        }
        let changed = endpoints != slice.endpoints;
        drafts.push(Draft(index, Cow::Owned(endpoints), changed));
    }
    let by_uid: SortedMap<Name, Endpoint> = wanted.into_iter().collect();
    let mut rest: Vec<Endpoint> = by_uid.into_values().collect();
    for Draft(_, endpoints, _) in drafts.iter_mut().filter(|Draft(.., changed)| *changed) {
        let room = MAX_ENDPOINTS.saturating_sub(endpoints.len()).min(rest.len());
        endpoints.to_mut().extend(rest.drain(..room));
    }
    if !rest.is_empty() && rest.len() < MAX_ENDPOINTS {
        let fitting = drafts.iter_mut().filter(|Draft(_, endpoints, _)| endpoints.len() + rest.len() <= MAX_ENDPOINTS);
        if let Some(Draft(_, endpoints, changed)) = fitting.max_by_key(|Draft(_, endpoints, _)| endpoints.len()) {
            endpoints.to_mut().append(&mut rest);
            *changed = true;
        }
    }
    for Draft(index, endpoints, changed) in drafts.into_iter().filter(|Draft(_, endpoints, _)| !endpoints.is_empty()) {
        if changed {
            fates[index] = Fate::Update(endpoints.into_owned(), ports.clone());
        } else if fates[index] != Fate::Settled {
            fates[index] = Fate::Keep;
        }
    }
    let mut created = Vec::new();
    while !rest.is_empty() {
        let more = rest.split_off(rest.len().min(MAX_ENDPOINTS));
        created.push(std::mem::replace(&mut rest, more));
    }
    created
}

fn new_slice(service: &Service, endpoints: Vec<Endpoint>, ports: serde_json::Value) -> EndpointSlice {
    let mut labels = (*service.meta.labels).clone();
    labels.insert(SERVICE_NAME_LABEL.into(), service.meta.name.clone());
    labels.insert("endpointslice.kubernetes.io/managed-by".into(), "endpointslice-controller.k8s.io".into());
    let meta = Meta {
        generate_name: format!("{}-", service.meta.name).into(),
        namespace: service.meta.namespace.clone(),
        labels: Shared::new(labels),
        owner_references: vec![OwnerReference::controller(Kind::Service, &service.meta)].into(),
        ..Meta::default()
    };
    let rest = Rest::from(serde_json::Map::from_iter([("ports".to_owned(), ports)]));
    EndpointSlice { meta, address_type: "IPv4".into(), endpoints, rest }
}

/// The `ports` field of a slice whose pods have these port numbers.
fn ports(service: &Service, numbers: &[Option<u16>]) -> serde_json::Value {
    let port = |(port, number): (&ServicePort, &Option<u16>)| {
        let number = (*number)?;
        Some(serde_json::json!({ "name": port.name.as_str(), "port": number, "protocol": protocol(port) }))
    };
    serde_json::Value::Array(service.spec.ports.iter().zip(numbers).filter_map(port).collect())
}
