//! Applies the `doubts`, `sealed` and `refers` of the table of custom kinds.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Object, Stored};
use clustersim_scenario::custom_kinds::{CustomReference, Row};
use serde_json::Value;

use super::custom::key_of;
use super::removals::may_be_pruned;
use super::{Class, Edit, Explanation, Finding, Risk};

/// An object whose kind has a row.
struct Described<'r> {
    key: &'r Key,
    row: &'r Row,
    object: Value,
}

fn described<'r>(edit: &'r Edit, objects: &'r SortedMap<Key, Stored>) -> Vec<Described<'r>> {
    let mut all = Vec::new();
    for (key, stored) in objects.iter().filter(|(key, _)| key.kind().group().contains('.')) {
        if let Some(row) = edit.experiment.question.kinds.row(&key.kind().qualified_name()) {
            all.push(Described { key, row, object: stored.object.to_json() });
        }
    }
    all
}

/// `custom::unexplained` reports the expressions that fail.
pub fn broken_rules(edit: &Edit) -> Vec<Finding> {
    if !edit.changes_manifests() {
        return Vec::new();
    }
    let before = described(edit, edit.before);
    let mut after = described(edit, edit.after);
    after.retain(|it| !may_be_pruned(edit, it.key));
    let mut found = Vec::new();
    for new in after.iter().filter(|it| edit.written.contains(it.key)) {
        found.extend(new_doubts(edit, new));
        found.extend(sealed_elsewhere(new, &before));
        found.extend(second_root(edit, new, &after));
        found.extend(second_owner(edit, new, &after));
    }
    let used: SortedSet<CustomReference> =
        before.iter().flat_map(|it| it.row.refers(&it.object).unwrap_or_default()).collect();
    for user in &after {
        for reference in SortedSet::from_iter(user.row.refers(&user.object).unwrap_or_default()) {
            found.extend(missing(edit, user.key, &reference, &used));
        }
    }
    found
}

fn new_doubts(edit: &Edit, Described { key, row, object }: &Described) -> Option<Finding> {
    let old = edit.old(key).map(Object::to_json).unwrap_or_default();
    let known = if old.is_null() { Vec::new() } else { row.doubts(&old, &old).unwrap_or_default() };
    let mut doubts = row.doubts(&old, object).ok()?;
    doubts.retain(|doubt| !known.contains(doubt));
    doubts.dedup();
    let summary = format!("{key} may not work as intended");
    (!doubts.is_empty())
        .then(|| Finding::contradiction(Class::Unknown, Risk::ControllerRule, key, summary, doubts.join("; ")))
}

/// Contour invalidates all HTTPProxies of one class that have the same `fqdn`. A row sees only one
/// object, so it can't state this.
fn second_root(edit: &Edit, new: &Described, all: &[Described]) -> Option<Finding> {
    let host = |object: &Value| ["spec.virtualhost.fqdn", "spec.ingressClassName"].map(|path| object.plain(path));
    let own = host(&new.object);
    if own[0].is_empty() || edit.old(new.key).is_some_and(|old| host(&old.to_json()) == own) {
        return None;
    }
    let other = all.iter().find(|other| other.key != new.key && host(&other.object) == own)?;
    let summary = format!("{} has the fqdn of {}", new.key, other.key);
    Some(Finding::contradiction(Class::Unknown, Risk::ControllerRule, new.key, summary, "Contour then serves neither"))
}

/// A Secret that another custom object makes, too. An operator of pods takes a Secret that exists,
/// so it is no rival.
fn second_owner(edit: &Edit, new: &Described, all: &[Described]) -> Option<Finding> {
    let secrets = |row: &Row, object: &Value| {
        let created = if row.runs_pods(object) { Vec::new() } else { row.creates(object).unwrap_or_default() };
        Vec::from_iter(created.iter().filter(|named| named.kind.name() == "Secret").map(key_of))
    };
    let old = edit.old(new.key).map(|old| secrets(new.row, &old.to_json())).unwrap_or_default();
    for secret in secrets(new.row, &new.object).iter().filter(|secret| !old.contains(secret)) {
        let mut others =
            all.iter().filter(|other| other.key != new.key && other.key.namespace() == new.key.namespace());
        if let Some(other) = others.find(|other| secrets(other.row, &other.object).contains(secret)) {
            let summary = format!("{} makes {secret}, which {} makes too", new.key, other.key);
            let why = Explanation::new("a controller refuses a Secret that has another owner, or both overwrite it")
                .instead("give each its own Secret");
            let finding = Finding::contradiction(Class::Unknown, Risk::ControllerRule, new.key, summary, why);
            return Some(finding.detailed("owner"));
        }
    }
    None
}

/// An encrypted value that has moved to another name, namespace or scope.
fn sealed_elsewhere(new: &Described, before: &[Described]) -> Option<Finding> {
    let own = new.row.sealed(&new.object).ok().filter(|own| !own.is_empty())?;
    let earlier = Vec::from_iter(before.iter().flat_map(|old| old.row.sealed(&old.object).unwrap_or_default()));
    for sealed in own {
        let scopes = Vec::from_iter(earlier.iter().filter(|old| old.value == sealed.value).map(|old| &old.scope));
        if let Some(other) = scopes.first().filter(|_| !scopes.contains(&&sealed.scope)) {
            let why = Explanation::new(format!(
                "one of its values was in use for {other}, and its scope is {}",
                sealed.scope
            ))
            .instead("encrypt the value again");
            let summary = format!("{} can probably not be decrypted, and then gives no Secret", new.key);
            return Some(
                Finding::contradiction(Class::Unknown, Risk::ControllerRule, new.key, summary, why).detailed("scope"),
            );
        }
    }
    None
}

/// An object that was in use exists. Inputs without any object of its kind are no evidence.
fn missing(edit: &Edit, user: &Key, reference: &CustomReference, used: &SortedSet<CustomReference>) -> Option<Finding> {
    let is_it = |key: &Key| reference.is(key.kind().name(), key.namespace(), key.name());
    let present = || edit.after.keys().filter(|key| key.kind().is_custom());
    if present().any(|key| is_it(key) && !may_be_pruned(edit, key)) {
        return None;
    }
    let is_rival = |kind: &str| kind.trim_start_matches("Cluster") == reference.kind.trim_start_matches("Cluster");
    let has_rivals = present().any(|key| is_rival(key.kind().name())) || used.iter().any(|other| is_rival(&other.kind));
    let (risk, fate) = if edit.before.keys().any(is_it) {
        (Risk::StillNeeded, "is removed")
    } else if has_rivals && !used.contains(reference) {
        (Risk::BrokenReference, "no manifest creates")
    } else {
        return None;
    };
    let CustomReference { kind, namespace, name } = reference;
    let namespace = namespace.as_ref().map(|namespace| format!("{namespace}/")).unwrap_or_default();
    let summary = format!("{user} needs {kind} {namespace}{name}, which {fate}");
    Some(
        Finding::contradiction(Class::Unknown, risk, user, summary, "its controller can't serve it without that")
            .detailed(name),
    )
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::Example;

    const SEALED_SECRET: &str = "
        apiVersion: bitnami.com/v1alpha1
        kind: SealedSecret
        metadata: { name: login }
        spec: { encryptedData: { password: AgB= } }";

    pub fn broken_rules() -> Example {
        Example::new(&[SEALED_SECRET])
            .replacing("name: login", "name: login-2")
            .finds("controller-rule.scope:SealedSecret/default/login-2")
    }
}
