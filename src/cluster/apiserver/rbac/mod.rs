//! Decides what a user may do, from the stored roles and bindings (k/k
//! `plugin/pkg/auth/authorizer/rbac`). `sim serve` asks before a request enters the simulation.
//! `writes` has the checks that need the written object. Simulated components may do everything.
//!
//! `tests/upstream-types/default_roles.py` writes `defaults.jsonl`.

mod escalation;
mod signing;
mod writes;

use std::fmt;
use std::sync::LazyLock;

use clustersim_base::KubernetesVersion;
use clustersim_base::SortedMap;
use clustersim_objects::intake::paths::take;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_protocol::wire::user::{MASTERS, UserInfo};
use serde_json::Value;

use crate::rest::errors;

const ROLE: Kind = Kind::of_data("Role");
const CLUSTER_ROLE: Kind = Kind::of_data("ClusterRole");
const BINDING: Kind = Kind::of_data("RoleBinding");
const CLUSTER_BINDING: Kind = Kind::of_data("ClusterRoleBinding");
/// No namespace or role has a longer name, and a [`Key`] has offsets of 16 bits.
const NAME_MAX: usize = 4096;

/// The roles and bindings of a new cluster.
pub(crate) fn defaults(release: KubernetesVersion) -> impl Iterator<Item = &'static Object> {
    /// Each with the minor releases that have it.
    static ALL: LazyLock<Vec<(Vec<u32>, Object)>> = LazyLock::new(|| {
        let read = |line: &str| {
            let mut document: Value = line.parse().ok()?;
            let minors = serde_json::from_value(take(&mut document, "releases")).ok()?;
            Some((minors, Object::from_json_as(Kind::from_name(document.text("kind"))?, document).ok()?))
        };
        include_str!("defaults.jsonl").lines().map(|line| read(line).expect("a default role is valid")).collect()
    });
    let minor = release.of_tables().minor();
    ALL.iter().filter(move |(minors, _)| minors.contains(&minor)).map(|(_, object)| object)
}

/// Where roles and bindings are stored.
pub trait Store {
    fn object(&self, key: &Key) -> Option<&Object>;

    /// The objects of a kind in one namespace, which is empty for a kind without namespaces.
    fn objects_in(&self, kind: Kind, namespace: &str) -> Vec<&Object>;
}

impl Store for SortedMap<Key, Stored> {
    fn object(&self, key: &Key) -> Option<&Object> {
        self.get(key).map(|stored| &*stored.object)
    }

    fn objects_in(&self, kind: Kind, namespace: &str) -> Vec<&Object> {
        let following = self.range(Key::new(kind, namespace, "")..);
        let within = following.take_while(|(key, _)| key.kind() == kind && key.namespace() == namespace);
        within.map(|(_, stored)| &*stored.object).collect()
    }
}

/// Something that a user wants to do. An empty namespace stands for the whole cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Action<'a> {
    pub verb: &'a str,
    /// The path of a request that is not for a resource. The other fields are then empty.
    pub path: Option<&'a str>,
    pub group: &'a str,
    pub resource: &'a str,
    pub subresource: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
}

/// The answer to an [`Action`].
pub struct Decision {
    pub is_allowed: bool,
    /// The binding that allows it, or the roles that the user's bindings name in vain.
    pub reason: String,
}

/// The rules of a user in one namespace, with those for the whole cluster.
#[derive(Default)]
pub struct Rights<'s> {
    grants: Vec<Grant<'s>>,
    /// Errors about bound roles that don't exist.
    missing: Vec<String>,
}

struct Grant<'s> {
    binding: &'s Object,
    subject: &'s Value,
    rules: &'s [Value],
}

impl<'a> Action<'a> {
    /// An action on the object with this key.
    fn on(verb: &'a str, key: &'a Key) -> Action<'a> {
        let (group, resource) = (key.kind().group(), key.kind().resource());
        Action { verb, group, resource, namespace: key.namespace(), name: key.name(), ..Action::default() }
    }

    pub fn decide(&self, store: &dyn Store, user: &UserInfo) -> Decision {
        if user.is_in(MASTERS) {
            return Decision { is_allowed: true, reason: String::new() };
        }
        let rights = Rights::of(store, user, self.namespace);
        let grant = rights.grants.iter().find(|grant| grant.rules.iter().any(|rule| self.is_within(rule)));
        let reason = grant.map(|grant| format!("allowed by {grant}")).or_else(|| rights.error());
        Decision { is_allowed: grant.is_some(), reason: reason.map(|why| format!("RBAC: {why}")).unwrap_or_default() }
    }

    /// The error 403 unless the user may do this.
    pub fn check(&self, store: &dyn Store, user: &UserInfo) -> Result<(), ApiError> {
        let Decision { is_allowed: false, reason } = self.decide(store, user) else { return Ok(()) };
        let Action { verb, group, resource, namespace, name, .. } = *self;
        let (user, colon) = (user.username.as_str(), if reason.is_empty() { "" } else { ": " });
        let message = if let Some(path) = self.path {
            format!("forbidden: User {user:?} cannot {verb} path {path:?}{colon}{reason}")
        } else {
            let dot = if group.is_empty() { "" } else { "." };
            let named = if name.is_empty() { String::new() } else { format!(" {name:?}") };
            let scope = match namespace {
                "" => "at the cluster scope".to_owned(),
                _ => format!("in the namespace {namespace:?}"),
            };
            format!(
                "{resource}{dot}{group}{named} is forbidden: User {user:?} cannot {verb} resource {:?} in API group \
                 {group:?} {scope}{colon}{reason}",
                self.whole_resource()
            )
        };
        Err(errors::about(ApiError::new(Reason::Forbidden, message), group, resource, name))
    }

    /// For example `pods/log`.
    fn whole_resource(&self) -> String {
        [self.resource, if self.subresource.is_empty() { "" } else { "/" }, self.subresource].concat()
    }

    fn is_within(&self, rule: &Value) -> bool {
        let has = |field: &str, wanted: &str| words(rule, field).any(|word| word == "*" || word == wanted);
        if !has("verbs", self.verb) {
            return false;
        } else if let Some(path) = self.path {
            let fits = |url: &str| url == path || url.ends_with('*') && path.starts_with(url.trim_end_matches('*'));
            return words(rule, "nonResourceURLs").any(fits);
        }
        let is_of_part = |word: &str| !self.subresource.is_empty() && word.strip_prefix("*/") == Some(self.subresource);
        has("apiGroups", self.group)
            && (has("resources", &self.whole_resource()) || words(rule, "resources").any(is_of_part))
            && (rule.list("resourceNames").is_empty() || words(rule, "resourceNames").any(|name| name == self.name))
    }
}

impl<'s> Rights<'s> {
    pub fn of(store: &'s dyn Store, user: &UserInfo, namespace: &str) -> Rights<'s> {
        let mut bindings = store.objects_in(CLUSTER_BINDING, "");
        if (1..=NAME_MAX).contains(&namespace.len()) {
            bindings.extend(store.objects_in(BINDING, namespace));
        }
        let mut rights = Rights::default();
        for binding in bindings {
            let is_user = |subject: &&Value| match (subject.text("kind"), subject.text("name")) {
                ("User", name) => user.username == name,
                ("Group", name) => user.is_in(name),
                ("ServiceAccount", name) => user.account() == Some((namespace_of(subject, binding), name)),
                _ => false,
            };
            let Some(subject) = binding.field("subjects").list("").iter().find(is_user) else { continue };
            match bound_rules(store, binding) {
                Ok(rules) => rights.grants.push(Grant { binding, subject, rules }),
                Err(missing) if !rights.missing.contains(&missing) => rights.missing.push(missing),
                Err(_) => {}
            }
        }
        rights
    }

    pub fn rules(&self) -> impl Iterator<Item = &'s Value> {
        self.grants.iter().flat_map(|grant| grant.rules)
    }

    /// Names the bound roles that don't exist.
    pub fn error(&self) -> Option<String> {
        match self.missing.as_slice() {
            [] => None,
            [only] => Some(only.clone()),
            all => Some(format!("[{}]", all.join(", "))),
        }
    }
}

impl fmt::Display for Grant<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let within =
            |name: &str, namespace: &str| [name, if namespace.is_empty() { "" } else { "/" }, namespace].concat();
        let (meta, role, kind) = (self.binding.meta(), self.binding.field("roleRef"), self.subject.text("kind"));
        let namespace = if kind == "ServiceAccount" { namespace_of(self.subject, self.binding) } else { "" };
        let (binding, subject) = (within(&meta.name, &meta.namespace), within(self.subject.text("name"), namespace));
        let (role_kind, role) = (role.text("kind"), role.text("name"));
        write!(f, "{} {binding:?} of {role_kind} {role:?} to {kind} {subject:?}", self.binding.kind().name())
    }
}

fn words<'r>(rule: &'r Value, field: &str) -> impl Iterator<Item = &'r str> + use<'r> {
    rule.list(field).iter().filter_map(Value::as_str)
}

fn namespace_of<'a>(account: &'a Value, binding: &'a Object) -> &'a str {
    Some(account.text("namespace")).filter(|it| !it.is_empty()).unwrap_or(&binding.meta().namespace)
}

fn bound_kind(binding: &Object) -> Kind {
    if binding.field("roleRef")["kind"] == "Role" { ROLE } else { CLUSTER_ROLE }
}

/// The rules of the role of a binding, or the error about its absence.
fn bound_rules<'s>(store: &'s dyn Store, binding: &Object) -> Result<&'s [Value], String> {
    let (kind, name) = (bound_kind(binding), binding.field("roleRef").text("name"));
    let key = (name.len() <= NAME_MAX).then(|| Key::new(kind, &binding.meta().namespace, name));
    let role = key.and_then(|key| store.object(&key));
    let missing = || format!("{}.{} {name:?} not found", kind.name().to_lowercase(), kind.group());
    role.map(|role| role.field("rules").list("")).ok_or_else(missing)
}
