//! Who asks for, approves and signs a CertificateSigningRequest (k/k `pkg/registry/certificates`,
//! `plugin/pkg/admission/certificates`). No signer runs in the simulation.

use clustersim_base::Time;
use clustersim_objects::intake::paths::{each_mut, fill, put};
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::Violations;
use clustersim_objects::{Kind, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Part;
use clustersim_protocol::wire::user::UserInfo;
use serde_json::{Value, json};

use super::{Action, Store};
use crate::admission::forbidden;
use crate::write;

pub(super) const REQUEST: Kind = Kind::of_data("CertificateSigningRequest");
pub(super) const NO_SIGNER: &str = "the simulator has no signers, so it issues no certificate for this request";

/// Writes the sender into a new request.
pub(super) fn name_sender(request: &mut Object, user: &UserInfo) {
    let (mut spec, user) = (request.field("spec").clone(), user.to_json());
    ["username", "uid", "groups", "extra"].iter().for_each(|field| put(&mut spec, field, user[field].clone()));
    request.set_field("spec", spec);
}

/// Whether kube-controller-manager would sign this request once it is approved.
pub(super) fn has_built_in_signer(request: &Object) -> bool {
    request.field("spec").text("signerName").starts_with("kubernetes.io/")
}

/// Completes and checks the new version of a request.
pub(super) fn update(
    store: &dyn Store,
    user: &UserInfo,
    now: Time,
    part: Part,
    old: &Object,
    new: &mut Object,
) -> Result<(), ApiError> {
    new.set_field("spec", old.field("spec").clone());
    let (before, mut status) = (old.field("status"), new.field("status").clone());
    each_mut(&mut status, "conditions[]", &mut |condition| {
        let is_same = |it: &&Value| it["type"] == condition["type"] && it["status"] == condition["status"];
        let since = before.list("conditions").iter().find(is_same).map(|it| it["lastTransitionTime"].clone());
        let now = json!(now.truncate_to_second());
        fill(condition, "lastTransitionTime", since.unwrap_or_else(|| now.clone()));
        fill(condition, "lastUpdateTime", now);
    });
    let is_approval = part == Part::Approval;
    let has = |status: &Value, name: &str| status.list("conditions").iter().any(|it| it["type"] == name);
    let mut found = Vec::new();
    for name in ["Approved", "Denied", "Failed"] {
        let change = match (has(before, name), has(&status, name)) {
            (true, false) => "remove",
            (false, true) if !is_approval && name != "Failed" => "add",
            _ => continue,
        };
        found.forbidden("status.conditions", format!("updates may not {change} a condition of type {name:?}"));
    }
    if has(&status, "Approved") && has(&status, "Denied") {
        found.invalid("status.conditions", "Denied", "Approved and Denied conditions are mutually exclusive");
    }
    if status["certificate"] != before["certificate"] && (is_approval || before.has("certificate")) {
        let change = if before.has("certificate") { "modify existing" } else { "set" };
        found.forbidden("status.certificate", format!("updates may not {change} certificate content"));
    }
    write::valid(REQUEST, &old.meta().name, &found)?;
    if is_approval || status != *before {
        let (verb, signer) = (if is_approval { "approve" } else { "sign" }, old.field("spec").text("signerName"));
        let of_domain = format!("{}/*", signer.split('/').next().unwrap_or_default());
        let action = Action { verb, group: REQUEST.group(), resource: "signers", ..Action::default() };
        if ![signer, &of_domain].into_iter().any(|name| Action { name, ..action }.decide(store, user).is_allowed) {
            return Err(forbidden(
                &old.key(),
                format!("user not permitted to {verb} requests with signerName {signer:?}"),
            ));
        }
    }
    new.set_field("status", status);
    Ok(())
}
