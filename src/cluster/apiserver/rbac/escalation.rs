//! Keeps users from granting more than they have (k/k `pkg/registry/rbac`, `*/policybased`).

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::meta::MANAGED_FIELDS;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::user::UserInfo;
use serde_json::{Value, json};

use super::{Action, BINDING, CLUSTER_BINDING, Rights, Store, bound_kind, bound_rules, words};
use crate::admission::forbidden;
use crate::rest::errors;

/// The most combinations of a group, a resource, a verb and a name that one role is checked for.
const ACTIONS_MAX: usize = 100_000;

/// Checks a role or binding that a user writes. `name` is the one in the path of the request.
pub(super) fn check(
    store: &dyn Store,
    user: &UserInfo,
    name: &str,
    old: Option<&Object>,
    new: &Object,
) -> Result<(), ApiError> {
    if old.is_some_and(|old| without_ownership(old) == without_ownership(new)) {
        return Ok(());
    }
    let key = new.key();
    let rights = Rights::of(store, user, key.namespace());
    if [BINDING, CLUSTER_BINDING].contains(&key.kind()) {
        let (resource, name) = (bound_kind(new).resource(), new.field("roleRef").text("name"));
        if (Action { resource, name, ..Action::on("bind", &key) }).decide(store, user).is_allowed {
            return Ok(());
        }
        let rules = bound_rules(store, new).map_err(|_| {
            let error = ApiError::not_found(&Key::new(key.kind(), "", &format!("{name:.253}")));
            errors::about(error, key.kind().group(), key.kind().resource(), name)
        })?;
        return held(&rights, user, rules).map_err(|why| forbidden(&key, why));
    }
    if (Action { name, ..Action::on("escalate", &key) }).decide(store, user).is_allowed {
        return Ok(());
    }
    held(&rights, user, new.field("rules").list("")).map_err(|why| forbidden(&key, why))?;
    // Such a role can collect any rule.
    if old.into_iter().chain([new]).any(|role| !role.field("aggregationRule").list("clusterRoleSelectors").is_empty()) {
        let all = ["*"];
        let everything = json!({"verbs": all, "apiGroups": all, "resources": all, "nonResourceURLs": all});
        let why = "must have cluster-admin privileges to use the aggregationRule";
        held(&rights, user, &[everything]).map_err(|_| forbidden(&key, why))?;
    }
    Ok(())
}

/// The garbage collector changes these fields, whatever its rights are.
fn without_ownership(object: &Object) -> Object {
    let mut object = object.clone();
    let meta = object.meta_mut();
    (meta.owner_references, meta.finalizers) = Default::default();
    meta.rest.remove(MANAGED_FIELDS);
    object
}

/// Names what the rules allow beyond the user's rights.
fn held(rights: &Rights, user: &UserInfo, rules: &[Value]) -> Result<(), String> {
    let size = |rule: &Value| {
        let count = |field: &&str| rule.list(field).len().max(1);
        let fields = ["verbs", "apiGroups", "resources", "resourceNames", "nonResourceURLs"];
        fields.iter().map(count).fold(1, usize::saturating_mul)
    };
    if rules.iter().map(size).fold(0, usize::saturating_add) > ACTIONS_MAX {
        return Err(format!("the simulator compares at most {ACTIONS_MAX} permissions with those of a user"));
    }
    let lacks = |action: Action| !rights.rules().any(|rule| action.is_within(rule));
    let (mut lines, mut verbs) = (SortedSet::new(), SortedMap::<String, Vec<&str>>::new());
    for rule in rules {
        let mut names: Vec<&str> = words(rule, "resourceNames").collect();
        names.extend(names.is_empty().then_some(""));
        for verb in words(rule, "verbs") {
            for url in words(rule, "nonResourceURLs") {
                if lacks(Action { verb, path: Some(url), ..Action::default() }) {
                    lines.insert(format!("{{NonResourceURLs:[{url:?}], Verbs:[{verb:?}]}}"));
                }
            }
            let pairs = words(rule, "apiGroups").flat_map(|group| words(rule, "resources").map(move |it| (group, it)));
            for (group, whole) in pairs {
                let (resource, subresource) = whole.split_once('/').unwrap_or((whole, ""));
                let action = Action { verb, group, resource, subresource, ..Action::default() };
                for name in names.iter().copied().filter(|name| lacks(Action { name, ..action })) {
                    let named = if name.is_empty() { String::new() } else { format!(", ResourceNames:[{name:?}]") };
                    verbs.entry(format!("APIGroups:[{group:?}], Resources:[{whole:?}]{named}")).or_default().push(verb);
                }
            }
        }
    }
    lines.extend(verbs.iter().map(|(objects, verbs)| format!("{{{objects}, Verbs:{}}}", quoted(verbs))));
    if lines.is_empty() {
        return Ok(());
    }
    let groups: Vec<&str> = user.groups.iter().map(|group| group.as_str()).collect();
    let (name, groups) = (user.username.as_str(), quoted(&groups));
    let mut why =
        format!("user {name:?} (groups={groups}) is attempting to grant RBAC permissions not currently held:");
    lines.iter().for_each(|line| why.extend(["\n", line.as_str()]));
    why.extend(rights.error().map(|error| format!("; resolution errors: [{error}]")));
    Err(why)
}

/// As Go's `%q` prints a list.
fn quoted(words: &[&str]) -> String {
    format!("[{}]", words.iter().map(|word| format!("{word:?}")).collect::<Vec<_>>().join(" "))
}
