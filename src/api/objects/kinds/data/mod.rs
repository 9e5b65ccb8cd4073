//! Kinds without behaviour: built-in ones and those of custom resources. Their objects can be
//! applied, listed, watched, owned, garbage-collected and printed, but no other controller reads
//! them.
//!
//! To give a kind behaviour, move its line from here to the list in [`super`] and add a file for
//! it.

mod admission;
mod columns;
mod config;
pub mod definition;
pub mod event;
mod network;
mod network_policy;
pub mod node_pool;
mod others;
mod rbac;
mod workloads;

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{LazyLock, RwLock};

use clustersim_base::{KubernetesVersion, Name, SortedMap};
use clustersim_fields::{Type, optional_kinds};
pub use definition::Definition;
use serde_json::{Map, Value};

use super::Kind;
use crate::intake::Strategy;
use crate::meta::Meta;
use crate::print::Printer;
use crate::resource::{Names, group_of};
use crate::shared::Rest;

/// An object without behaviour.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct DataObject {
    pub kind: DataKind,
    /// The version in the manifest, because a kind can have several.
    pub api_version: Name,
    pub meta: Meta,
    /// All fields but `apiVersion`, `kind` and `metadata`.
    pub fields: Rest,
}

impl DataObject {
    pub(super) fn from_value(kind: DataKind, api_version: &str, value: Value) -> serde_json::Result<DataObject> {
        let mut fields: Map<String, Value> = serde_json::from_value(value)?;
        let meta = fields.remove("metadata").map_or_else(|| Ok(Meta::default()), serde_json::from_value)?;
        Ok(DataObject { kind, api_version: Name::new(api_version), meta, fields: fields.into() })
    }

    pub(super) fn to_value(&self) -> serde_json::Result<Value> {
        let mut value = serde_json::to_value(&self.fields)?;
        value["metadata"] = serde_json::to_value(&self.meta)?;
        Ok(value)
    }

    pub(super) fn size(&self) -> usize {
        self.fields.size()
    }
}

/// A kind without behaviour. The number is an index into [`BUILT_IN`], or into the custom kinds
/// that follow.
///
/// The numbers of custom kinds depend on what the process has read before. Order, hash and text of
/// a kind therefore don't use them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct DataKind(u16);

/// The properties of a kind without behaviour.
struct Entry {
    names: Names,
    /// See [`Kind::path`](super::Kind::path).
    path: &'static str,
    printer: Printer,
    strategy: Strategy,
}

/// Declares built-in kinds. Each line has the kind, plural, group and version, scope, short names,
/// printer, and the strategy unless it is plain.
macro_rules! built_in {
    ($($kind:literal $plural:literal $version:literal $scope:ident $short:tt $printer:expr $(, $strategy:expr)?;)*) => {
        static BUILT_IN: &[Entry] = &[$(Entry {
            names: Names {
                kind: $kind,
                plural: $plural,
                short: &$short,
                api_version: $version,
                namespaced: built_in!(@$scope),
                subresources: &[],
                in_all: false,
            },
            path: $plural,
            printer: $printer,
            strategy: [$($strategy,)? Strategy::PLAIN][0],
        }),*];
    };
    (@namespaced) => { true };
    (@cluster) => { false };
}

// The built-in kinds without behaviour. The table of types says which releases serve them.
built_in! {
    "Binding" "bindings" "v1" namespaced [] Printer::PLAIN;
    "ConfigMap" "configmaps" "v1" namespaced ["cm"] config::CONFIG_MAP, config::CONFIG_MAPS;
    "Endpoints" "endpoints" "v1" namespaced ["ep"] network::ENDPOINTS, network::ENDPOINT_LISTS;
    "Event" "events" "v1" namespaced ["ev"] event::EVENT, event::EVENTS;
    "PodTemplate" "podtemplates" "v1" namespaced [] workloads::POD_TEMPLATE, workloads::POD_TEMPLATES;
    "Secret" "secrets" "v1" namespaced [] config::SECRET, config::SECRETS;
    "ServiceAccount" "serviceaccounts" "v1" namespaced ["sa"] config::SERVICE_ACCOUNT;
    "MutatingAdmissionPolicy" "mutatingadmissionpolicies" "admissionregistration.k8s.io/v1" cluster [] columns::MUTATING_POLICY, admission::MUTATING_POLICIES;
    "MutatingAdmissionPolicyBinding" "mutatingadmissionpolicybindings" "admissionregistration.k8s.io/v1" cluster [] columns::POLICY_BINDING, admission::POLICY_BINDINGS;
    "MutatingWebhookConfiguration" "mutatingwebhookconfigurations" "admissionregistration.k8s.io/v1" cluster [] columns::WEBHOOKS, admission::MUTATING_WEBHOOKS;
    "ValidatingAdmissionPolicy" "validatingadmissionpolicies" "admissionregistration.k8s.io/v1" cluster [] columns::VALIDATING_POLICY, admission::POLICIES;
    "ValidatingAdmissionPolicyBinding" "validatingadmissionpolicybindings" "admissionregistration.k8s.io/v1" cluster [] columns::POLICY_BINDING, admission::POLICY_BINDINGS;
    "ValidatingWebhookConfiguration" "validatingwebhookconfigurations" "admissionregistration.k8s.io/v1" cluster [] columns::WEBHOOKS, admission::WEBHOOKS;
    "CustomResourceDefinition" "customresourcedefinitions" "apiextensions.k8s.io/v1" cluster ["crd", "crds"] Printer::CREATED, definition::DEFINITIONS;
    "APIService" "apiservices" "apiregistration.k8s.io/v1" cluster [] columns::API_SERVICE, others::API_SERVICES;
    "CertificateSigningRequest" "certificatesigningrequests" "certificates.k8s.io/v1" cluster ["csr"] columns::SIGNING_REQUEST, others::FREELY_NAMED;
    "FlowSchema" "flowschemas" "flowcontrol.apiserver.k8s.io/v1" cluster [] columns::FLOW_SCHEMA, others::FLOW_SCHEMAS;
    "PriorityLevelConfiguration" "prioritylevelconfigurations" "flowcontrol.apiserver.k8s.io/v1" cluster [] columns::PRIORITY_LEVEL, others::PRIORITY_LEVELS;
    "IPAddress" "ipaddresses" "networking.k8s.io/v1" cluster ["ip"] columns::IP_ADDRESS, others::FREELY_NAMED;
    "Ingress" "ingresses" "networking.k8s.io/v1" namespaced ["ing"] network::INGRESS, network::INGRESSES;
    "IngressClass" "ingressclasses" "networking.k8s.io/v1" cluster [] network::INGRESS_CLASS, network::INGRESS_CLASSES;
    "NetworkPolicy" "networkpolicies" "networking.k8s.io/v1" namespaced ["netpol"] network_policy::NETWORK_POLICY, network_policy::NETWORK_POLICIES;
    "ServiceCIDR" "servicecidrs" "networking.k8s.io/v1" cluster [] columns::SERVICE_CIDR, others::SERVICE_CIDRS;
    "RuntimeClass" "runtimeclasses" "node.k8s.io/v1" cluster [] columns::RUNTIME_CLASS, others::RUNTIME_CLASSES;
    "ClusterRole" "clusterroles" "rbac.authorization.k8s.io/v1" cluster [] rbac::ROLE, rbac::ROLES;
    "ClusterRoleBinding" "clusterrolebindings" "rbac.authorization.k8s.io/v1" cluster [] rbac::BINDING, rbac::BINDINGS;
    "Role" "roles" "rbac.authorization.k8s.io/v1" namespaced [] rbac::ROLE, rbac::ROLES;
    "RoleBinding" "rolebindings" "rbac.authorization.k8s.io/v1" namespaced [] rbac::BINDING, rbac::BINDINGS;
    "VolumeAttributesClass" "volumeattributesclasses" "storage.k8s.io/v1" cluster ["vac"] columns::ATTRIBUTES_CLASS, others::ATTRIBUTES_CLASSES;
    "DeviceClass" "deviceclasses" "resource.k8s.io/v1" cluster [] Printer::PLAIN;
    "ResourceClaim" "resourceclaims" "resource.k8s.io/v1" namespaced [] columns::RESOURCE_CLAIM, others::RESOURCE_CLAIMS;
    "ResourceClaimTemplate" "resourceclaimtemplates" "resource.k8s.io/v1" namespaced [] Printer::PLAIN, others::RESOURCE_CLAIM_TEMPLATES;
    "ResourceSlice" "resourceslices" "resource.k8s.io/v1" cluster [] columns::RESOURCE_SLICE;
    "DeviceTaintRule" "devicetaintrules" "resource.k8s.io/v1" cluster [] Printer::PLAIN;
    "ClusterTrustBundle" "clustertrustbundles" "certificates.k8s.io/v1" cluster [] Printer::PLAIN, others::FREELY_NAMED;
    "PodCertificateRequest" "podcertificaterequests" "certificates.k8s.io/v1" namespaced [] Printer::PLAIN;
    "StorageVersionMigration" "storageversionmigrations" "storagemigration.k8s.io/v1" cluster [] Printer::PLAIN;
}

impl Kind {
    /// CustomResourceDefinition
    pub const DEFINITION: Kind = Kind::of_data("CustomResourceDefinition");
    pub const SERVICE_ACCOUNT: Kind = Kind::of_data("ServiceAccount");

    /// The built-in kind without behaviour that has this name. For constants: another name is an
    /// error of compilation.
    pub const fn of_data(name: &str) -> Kind {
        let mut number = 0;
        while !BUILT_IN[number].names.kind.as_bytes().eq_ignore_ascii_case(name.as_bytes()) {
            number += 1;
        }
        Kind::Data(DataKind(number as u16))
    }

    /// The NodePool of Karpenter.
    pub fn node_pool() -> Kind {
        static KIND: LazyLock<Option<DataKind>> =
            LazyLock::new(|| DataKind::custom(KARPENTER, "NodePool", "nodepools", false));
        Kind::Data(KIND.expect("the limit of custom kinds does not apply to NodePools"))
    }

    /// The other kinds that Karpenter reads: NodeOverlay, and the node classes of its providers.
    pub fn of_karpenter() -> &'static [Kind] {
        static KINDS: LazyLock<Vec<Kind>> = LazyLock::new(|| {
            let kind = |(group, name, plural): &(&str, &str, &str)| DataKind::custom(group, name, plural, false);
            KARPENTER_KINDS[1..].iter().filter_map(kind).map(Kind::Data).collect()
        });
        &KINDS
    }

    /// Whether the simulated Karpenter reads the objects of this kind.
    pub fn is_read_by_karpenter(self) -> bool {
        self.is_custom() && (self == Kind::node_pool() || Kind::of_karpenter().contains(&self))
    }

    /// Whether the API server reads the objects of this built-in kind, although no controller does.
    pub fn is_read_by_admission(self) -> bool {
        let is_configuration = self.group() == "admissionregistration.k8s.io";
        !self.is_custom() && (is_configuration || ["RuntimeClass", "ServiceAccount"].contains(&self.name()))
    }

    /// Whether a release has this kind with its default settings. Any release can have a custom
    /// kind.
    pub fn is_served_in(self, release: KubernetesVersion) -> bool {
        self.is_custom() || Type::of_kind_in(release, self.api_version(), self.name()).is_some()
    }

    /// Whether the kind is not built in.
    pub fn is_custom(self) -> bool {
        matches!(self, Kind::Data(DataKind(number)) if usize::from(number) >= BUILT_IN.len())
    }
}

const KARPENTER: &str = "karpenter.sh";

/// The groups, names and plurals of the kinds that Karpenter reads. None of them has namespaces.
const KARPENTER_KINDS: [(&str, &str, &str); 5] = [
    (KARPENTER, "NodePool", "nodepools"),
    (KARPENTER, "NodeOverlay", "nodeoverlays"),
    ("karpenter.k8s.aws", "EC2NodeClass", "ec2nodeclasses"),
    ("karpenter.azure.com", "AKSNodeClass", "aksnodeclasses"),
    ("eks.amazonaws.com", "NodeClass", "nodeclasses"),
];

/// The custom kinds that this process has seen. Entries are never removed, because there are only a
/// few dozen.
static CUSTOM: RwLock<Vec<&'static Entry>> = RwLock::new(Vec::new());

/// Maximum number of custom kinds. Objects of further kinds are not stored. A large cluster has
/// some hundreds.
pub const CUSTOM_MAX: usize = 10_000;

impl DataKind {
    fn entry(self) -> &'static Entry {
        let number = usize::from(self.0);
        match BUILT_IN.get(number) {
            Some(entry) => entry,
            None => CUSTOM.read().expect("no thread panics while it holds the lock")[number - BUILT_IN.len()],
        }
    }

    pub fn names(self) -> &'static Names {
        &self.entry().names
    }

    pub(super) fn path(self) -> &'static str {
        self.entry().path
    }

    pub(super) fn strategy(self) -> &'static Strategy {
        &self.entry().strategy
    }

    pub(super) fn printer(self) -> &'static Printer {
        &self.entry().printer
    }

    /// The built-in kinds without behaviour.
    pub fn built_in() -> impl Iterator<Item = DataKind> {
        (0..BUILT_IN.len() as u16).map(DataKind)
    }

    /// The kind of a custom resource. Equal arguments always give the same kind. `None` if there
    /// are too many kinds.
    pub fn custom(group: &str, kind: &str, plural: &str, namespaced: bool) -> Option<DataKind> {
        let path = format!("{group}/{kind}:{plural}{}", if namespaced { "" } else { ":cluster" });
        let find = |known: &[&Entry]| known.iter().position(|entry| entry.path == path);
        let number = |place: usize| DataKind((BUILT_IN.len() + place) as u16);
        let known = find(&CUSTOM.read().expect("no thread panics while it holds the lock"));
        if let Some(place) = known {
            return Some(number(place));
        }
        let mut all = CUSTOM.write().expect("no thread panics while it holds the lock");
        // Another thread may have added the kind in the meantime.
        if let Some(place) = find(&all) {
            return Some(number(place));
        }
        let is_node_pool = (group, kind, plural, namespaced) == (KARPENTER, "NodePool", "nodepools", false);
        if all.len() >= CUSTOM_MAX && !is_node_pool {
            return None;
        }
        let text = |text: &str| -> &'static str { Box::leak(text.to_owned().into_boxed_str()) };
        let names = Names {
            kind: text(kind),
            plural: text(plural),
            short: &[],
            api_version: text(&format!("{group}/v1")),
            namespaced,
            subresources: &[],
            in_all: false,
        };
        let strategy = if is_node_pool { node_pool::NODE_POOLS } else { Strategy::CUSTOM };
        let entry = Entry { names, path: text(&path), printer: Printer::PLAIN, strategy };
        all.push(Box::leak(Box::new(entry)));
        Some(number(all.len() - 1))
    }

    /// The inverse of [`DataKind::path`] for custom kinds. `names` is `Kind:plural`, or
    /// `Kind:plural:cluster` for a kind without namespaces.
    pub(super) fn from_path(group: &str, names: &str) -> Option<DataKind> {
        let mut parts = names.split(':');
        let (kind, plural) = (parts.next()?, parts.next()?);
        let namespaced = match (parts.next(), parts.next()) {
            (None, _) => true,
            (Some("cluster"), None) => false,
            _ => return None,
        };
        DataKind::custom(group, kind, plural, namespaced)
    }
}

/// The plural that kubectl guesses for a kind (apimachinery `meta.UnsafeGuessKindToResource`).
pub fn guess_plural(kind: &str) -> String {
    let singular = kind.to_lowercase();
    if singular.ends_with("endpoints") {
        singular
    } else if singular.ends_with('s') {
        singular + "es"
    } else if let Some(stem) = singular.strip_suffix('y') {
        format!("{stem}ies")
    } else {
        singular + "s"
    }
}

/// The custom kinds of a cluster: their plurals, scopes and short names.
#[derive(Clone, Debug, Default)]
pub struct CustomKinds {
    /// By group and kind.
    known: SortedMap<(String, String), Kind>,
    short_names: SortedMap<Kind, Vec<String>>,
}

impl CustomKinds {
    /// Reads a CustomResourceDefinition. Other objects have no effect.
    pub fn define(&mut self, object: &Value) {
        let spec = &object["spec"];
        let (Some(group), Some(name)) = (spec["group"].as_str(), spec["names"]["kind"].as_str()) else { return };
        if object["kind"] != "CustomResourceDefinition" {
            return;
        }
        let plural = spec["names"]["plural"].as_str().map_or_else(|| guess_plural(name), str::to_owned);
        let Some(kind) = DataKind::custom(group, name, &plural, spec["scope"] != "Cluster").map(Kind::Data) else {
            return;
        };
        let short = spec["names"]["shortNames"].as_array().into_iter().flatten().filter_map(Value::as_str);
        self.short_names.insert(kind, short.map(str::to_owned).collect());
        self.known.insert((group.to_owned(), name.to_owned()), kind);
    }

    /// The kind of an object, built-in or custom. A custom kind without a definition gets
    /// the plural that kubectl guesses, and namespaces unless Karpenter or Kueue define it
    /// without. `None` if the kind can't exist in any cluster.
    pub fn find(&mut self, api_version: &str, name: &str) -> Option<Kind> {
        if let Some(kind) = Kind::find(api_version, name) {
            return Some(kind);
        }
        let group = group_of(api_version);
        // The group of a custom resource must be a domain.
        if !group.contains('.') || name.is_empty() {
            return None;
        }
        // An optional kind of a built-in group is stored like a custom one.
        let is_optional = || optional_kinds::release_of(api_version, name).is_some();
        if Kind::built_in().any(|kind| kind.group() == group) && !is_optional() {
            return None;
        }
        let key = (group.to_owned(), name.to_owned());
        if let Some(kind) = self.known.get(&key) {
            return Some(*kind);
        }
        let of_karpenter = KARPENTER_KINDS.iter().find(|it| (it.0, it.1) == (group, name));
        let plural = of_karpenter.map_or_else(|| guess_plural(name), |it| it.2.to_owned());
        let is_kueues = group == "kueue.x-k8s.io" && !["LocalQueue", "Workload"].contains(&name);
        let is_namespaced =
            of_karpenter.is_none() && !is_kueues && !optional_kinds::is_cluster_scoped(api_version, name);
        let kind = DataKind::custom(group, name, &plural, is_namespaced).map(Kind::Data)?;
        self.known.insert(key, kind);
        Some(kind)
    }

    /// The custom kinds that are defined or that [`CustomKinds::find`] has returned.
    pub fn all(&self) -> impl Iterator<Item = Kind> {
        self.known.values().copied()
    }

    pub fn short_names(&self, kind: Kind) -> &[String] {
        self.short_names.get(&kind).map_or(&[], Vec::as_slice)
    }
}

impl PartialOrd for DataKind {
    fn partial_cmp(&self, other: &DataKind) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for DataKind {
    fn cmp(&self, other: &DataKind) -> Ordering {
        if self == other { Ordering::Equal } else { self.path().cmp(other.path()) }
    }
}

impl Hash for DataKind {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.path().hash(state);
    }
}

impl fmt::Debug for DataKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.names().kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_names_of_roles_and_bindings_may_have_colons() {
        let accepts = |kind: &str| {
            (Kind::from_name(kind).expect("the kind is built in").strategy().name_rule)("system:node").is_none()
        };
        assert_eq!(["ClusterRole", "RoleBinding", "ConfigMap"].map(accepts), [true, true, false]);
    }
}
