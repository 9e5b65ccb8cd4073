//! Permissions and network policies. Not all requests are known, but a change that only allows more
//! can make none fail.

use clustersim_analysis::model::path_name;
use clustersim_objects::print::look::{Look, strings};
use clustersim_objects::{Key, Kind, Object};
use serde_json::Value;

use super::fields::{is_only_described, is_surely_new, is_unknown_annotation};
use super::selections::isolates_old_pods;
use super::{ONLY_READ, doubt};
use crate::judge::Edit;
use crate::judge::Ruling;
use crate::judge::{Finding, Risk};

const RBAC: &str = "rbac.authorization.k8s.io";
const TOKEN: &str = "automountServiceAccountToken";

/// Whether the changes of this kind are judged here.
pub fn has_rule(kind: Kind) -> bool {
    !kind.is_custom() && (kind.group() == RBAC || kind.name() == "NetworkPolicy")
}

/// Contradicted by anything that was allowed before, and no longer is.
pub fn only_wider(edit: &Edit) -> Ruling {
    let written = edit.written.iter().filter(|key| has_rule(key.kind()) && !is_only_described(edit, key));
    let cases = written.map(|key| {
        let is_policy = key.kind().group() != RBAC;
        let loss = match (edit.old(key), edit.get(key)) {
            _ if is_policy && edit.experiment.plan.networking.ignores_policies => None,
            (_, None) if is_renamed(edit, key) => None,
            (_, None) => Some("it is deleted".to_owned()),
            (None, Some(new)) if is_policy && isolates_old_pods(edit, key, new) => {
                Some("it isolates pods that run".into())
            }
            (None, Some(_)) => (!is_surely_new(edit, key)).then(|| "its old version is not known".to_owned()),
            (Some(old), Some(new)) if is_policy => lost_traffic(&old.to_json()["spec"], &new.to_json()["spec"]),
            (Some(old), Some(new)) => lost_permission(&old.to_json(), &new.to_json()),
        };
        let (risk, victims, what) = match is_policy {
            true => (Risk::NetworkPolicy, "requests", "not all calls that network policies must allow are known"),
            false => (Risk::Permissions, "programs", "permissions are not modelled"),
        };
        let summary = format!("what {key} does to {victims} is not known");
        (key, Vec::from_iter(loss.map(|loss| Finding::unknown(risk, key, summary, format!("{loss}, and {what}")))))
    });
    Ruling::checked("nothing relies on a request being refused: {} may allow more", cases)
}

fn is_renamed(edit: &Edit, key: &Key) -> bool {
    edit.experiment.arrival.removals.iter().any(|removal| removal.key == *key && removal.successor.is_some())
}

fn lost_traffic(old: &Value, new: &Value) -> Option<String> {
    if let Some(field) = ["podSelector", "policyTypes"].into_iter().find(|field| old[field] != new[field]) {
        return Some(format!("its {field} is changed"));
    }
    // An empty list of peers or ports stands for all.
    let includes =
        |new: &[Value], old: &[Value]| new.is_empty() || (!old.is_empty() && old.iter().all(|it| new.contains(it)));
    let covers =
        |new: &Value, old: &Value| ["from", "to", "ports"].iter().all(|it| includes(new.list(it), old.list(it)));
    let is_narrower = |way: &&str| !old.list(way).iter().all(|old| new.list(way).iter().any(|new| covers(new, old)));
    ["ingress", "egress"].into_iter().find(is_narrower).map(|way| format!("it may allow less {way}"))
}

fn lost_permission(old: &Value, new: &Value) -> Option<String> {
    if let Some(field) = ["roleRef", "aggregationRule"].into_iter().find(|field| old[field] != new[field]) {
        return Some(format!("its {field} is changed"));
    }
    if let Some(subject) = old.list("subjects").iter().find(|it| !new.list("subjects").contains(it)) {
        return Some(format!("it no longer binds the {} {}", subject.text("kind"), subject.text("name")));
    }
    let has = |rule: &Value, field: &str, word: &str| rule.list(field).iter().any(|it| it == word || it == "*");
    for rule in old.list("rules") {
        let (names, field) =
            (rule.list("resourceNames"), if rule.has("nonResourceURLs") { "nonResourceURLs" } else { "resources" });
        let has_names = |it: &&Value| {
            let allowed = it.list("resourceNames");
            allowed.is_empty() || (!names.is_empty() && names.iter().all(|name| allowed.contains(name)))
        };
        let allows = |verb: &str, target: &str, group: Option<&str>| {
            let mut rules = new.list("rules").iter().filter(has_names);
            rules.any(|it| {
                has(it, "verbs", verb)
                    && has(it, field, target)
                    && group.is_none_or(|group| has(it, "apiGroups", group))
            })
        };
        for (verb, target) in strings(rule.list("verbs"))
            .iter()
            .flat_map(|verb| rule.list(field).iter().map(move |it| (verb, it.text(""))))
        {
            let mut groups = rule.list("apiGroups").iter().map(Value::as_str).chain([None]);
            if !groups.all(|group| allows(verb, target, group)) {
                return Some(format!("it no longer allows \"{verb}\" on {target}"));
            }
        }
    }
    None
}

/// Contradicted by a ServiceAccount that loses something, and by pods that leave one with rights.
pub fn accounts(edit: &Edit) -> Ruling {
    let cases = edit.altered().filter_map(|(key, old, new)| {
        if key.kind().name() != "ServiceAccount" {
            return old.and_then(|old| other_account(edit, key, old, new)).map(|found| (key, vec![found]));
        }
        let (old, new) = (old.map(Object::to_json).unwrap_or_default(), new.to_json());
        let loses_token = old.has("kind") && new[TOKEN] == false && old[TOKEN] != false;
        let loses_secret = old.list("imagePullSecrets").iter().any(|it| !new.list("imagePullSecrets").contains(it));
        let lost =
            [(loses_token, "its token"), (loses_secret, "a secret for pulling images")].into_iter().filter(|it| it.0);
        let finding =
            |(_, what)| doubt(Risk::Permissions, key, format!("new pods of {key} lack {what}"), "they may need it");
        Some((key, lost.map(finding).collect()))
    });
    Ruling::checked(ONLY_READ, cases)
}

fn other_account(edit: &Edit, key: &Key, old: &Object, new: &Object) -> Option<Finding> {
    let account = |object: &Object| {
        let rest = &object.pod_spec()?.rest;
        let name = rest.get("serviceAccountName").or(rest.get("serviceAccount")).and_then(Value::as_str);
        Some(Key::new(
            Kind::from_name("ServiceAccount")?,
            key.namespace(),
            name.filter(|it| !it.is_empty()).unwrap_or("default"),
        ))
    };
    let (before, after) = (account(old)?, account(new)?);
    let has_token = |it: &Object| it.pod_spec().is_some_and(|it| it.rest.get(TOKEN).is_none_or(|it| it != false));
    if has_token(old) && !has_token(new) && before.name() != "default" {
        let (summary, cause) = (format!("{} loses its token", path_name(key)), format!("it may need that of {before}"));
        return Some(doubt(Risk::Permissions, key, summary, cause));
    }
    (before != after).then_some(())?;
    // The roles that are bound to an account, the identities in clouds, and its pull secrets.
    let rights = |account: &Key, objects: Vec<&Object>| {
        let is_it =
            |it: &Value| it.text("name") == account.name() && ["", account.namespace()].contains(&it.text("namespace"));
        let bindings = objects.iter().filter(|it| it.kind().group() == RBAC).map(|it| it.to_json());
        let bindings = bindings.filter(|it| it.list("subjects").iter().any(is_it));
        let mut all: Vec<(String, String)> =
            bindings.map(|it| (format!("the role {}", it.text("roleRef.name")), String::new())).collect();
        for own in objects.iter().filter(|it| it.key() == *account) {
            let acting = own.meta().annotations.iter().filter(|(name, _)| is_unknown_annotation(name));
            all.extend(acting.map(|(name, value)| (format!("the annotation {name}"), value.to_string())));
            all.extend(
                own.to_json()
                    .list("imagePullSecrets")
                    .iter()
                    .map(|it| (format!("the Secret {}", it.text("name")), String::new())),
            );
        }
        all
    };
    let had = rights(&before, edit.before.values().map(|it| &*it.object).collect());
    let has = rights(&after, edit.after.values().map(|it| &*it.object).collect());
    let (lost, _) = had.into_iter().find(|it| !has.contains(it))?;
    let cause = format!("its pods ran as {} and now run as {}", before.name(), after.name());
    Some(doubt(Risk::Permissions, key, format!("{} loses {lost} of its ServiceAccount", path_name(key)), cause))
}
