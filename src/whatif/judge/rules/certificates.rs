//! The Secret of a Certificate has `ca.crt` only if the issuer returns its authority. An ACME
//! server does not. The row of the kind can't see the issuer, and always gives the key.

use clustersim_base::SortedSet;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind};
use serde_json::Value;

use super::references::needs;
use super::{Class, Finding, Risk};
use crate::judge::Edit;
use crate::state::Objects;

const GROUP: &str = "cert-manager.io";
const AUTHORITY: &str = "ca.crt";

pub fn missing_authorities(edit: &Edit) -> Vec<Finding> {
    let known = doubtful_uses(edit.before);
    let mut found = Vec::new();
    for used in doubtful_uses(edit.after) {
        let (user, certificate) = used;
        if !known.contains(&used) && (edit.written.contains(user) || edit.written.contains(certificate)) {
            let summary = format!("{user} needs the key {AUTHORITY}, which the Secret of {certificate} may lack");
            let cause = "its issuer is not known to be of the type ca, selfSigned or vault";
            found.push(Finding::contradiction(Class::Unknown, Risk::ControllerRule, user, summary, cause));
        }
    }
    found
}

/// The workloads that need the authority of a Certificate which may have none.
fn doubtful_uses(objects: &Objects) -> SortedSet<(&Key, &Key)> {
    let mut all = SortedSet::new();
    for (key, stored) in objects.iter().filter(|(key, _)| is_of_kind(key, "Certificate")) {
        let certificate = stored.object.to_json();
        if has_authority(objects, key.namespace(), certificate.at("spec.issuerRef")) {
            continue;
        }
        let secret = Key::new(Kind::of_data("Secret"), key.namespace(), certificate.text("spec.secretName"));
        for (user, stored) in objects.iter().filter(|(user, _)| user.namespace() == key.namespace()) {
            let mut own = needs(&stored.object).into_iter().filter(|need| need.object == secret && !need.is_optional);
            if stored.object.meta().controller().is_none() && own.any(|need| need.entry.as_deref() == Some(AUTHORITY)) {
                all.insert((user, key));
            }
        }
    }
    all
}

fn is_of_kind(key: &Key, kind: &str) -> bool {
    key.kind().group() == GROUP && key.kind().name() == kind
}

fn has_authority(objects: &Objects, namespace: &str, reference: &Value) -> bool {
    let kind = reference["kind"].as_str().unwrap_or("Issuer");
    let is_issuer = |key: &Key| {
        is_of_kind(key, kind) && reference["name"] == key.name() && (kind != "Issuer" || key.namespace() == namespace)
    };
    let Some((_, issuer)) = objects.iter().find(|(key, _)| is_issuer(key)) else { return false };
    ["ca", "selfSigned", "vault"].iter().any(|field| issuer.object.to_json()["spec"].get(field).is_some())
}
