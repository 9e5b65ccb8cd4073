//! Finds the user of a request, and refuses what that user may not do (apiserver
//! `endpoints/filters`). A refused request never enters the simulation.
//!
//! As in Kubernetes, users can grant only the rights that they have, unless they have the verb
//! `escalate` or `bind`. A server-side apply that creates its object needs `create` as well as
//! `patch`. A client approves, denies or signs a CertificateSigningRequest with the verb for its
//! signer.

use clustersim_apiserver::rbac::{Action, Store};
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_base::{Name, SortedMap};
use clustersim_objects::Kind;
use clustersim_protocol::wire::field_selector::{self, Selectable};
use clustersim_protocol::wire::user::{AUTHENTICATED, UserInfo};
use percent_encoding::percent_decode;

use super::Api;
use super::path::Target;
use crate::http::{Bearer, Failure, Request};
use crate::tokens::{self, ISSUER};

const IDENTITY_GROUP: &str = "authentication.k8s.io";
const ANONYMOUS: &str = "system:anonymous";
const UNAUTHENTICATED: &str = "system:unauthenticated";

impl Api {
    /// `resource` has the group and the rest of the path, if the request is for a resource.
    pub(super) fn authorize(&self, request: &Request, resource: Option<(&str, &Target)>) -> Result<UserInfo, Failure> {
        let mask = Mask::of(request);
        if matches!(request.bearer, Bearer::Administrator) && mask == Mask::default() {
            return Ok(UserInfo::administrator());
        }
        self.link.inspect(|run| {
            let store: &dyn Store = run.engine.actors.observer().objects();
            let user = match &request.bearer {
                Bearer::Administrator => UserInfo::administrator(),
                Bearer::Account(token) => {
                    tokens::authenticate(token, run, &[ISSUER]).map_err(|_| Failure::unauthorized())?.0
                }
            };
            let user = mask.worn_by(user, store, self.built_in.release())?;
            let (method, selected) = (request.method.as_str().to_lowercase(), selected_name(request));
            let action = match resource {
                None => Action { verb: &method, path: Some(&request.path), ..Action::default() },
                Some((group, target)) => {
                    let verb = target.verb(request, false).unwrap_or(&method);
                    let name = target.name.or(selected.as_deref().filter(|_| ["list", "watch"].contains(&verb)));
                    // A Namespace counts as being in itself.
                    let own = target.name.filter(|_| group.is_empty() && target.plural == "namespaces");
                    let [subresource, namespace, name] =
                        [target.subresource, target.namespace.or(own), name].map(Option::unwrap_or_default);
                    Action { verb, path: None, group, resource: target.plural, subresource, namespace, name }
                }
            };
            action.check(store, &user)?;
            let is_stream =
                action.resource == "pods" && matches!(action.subresource, "exec" | "attach" | "portforward");
            if is_stream && self.built_in.release().has(ReleaseRule::WebSocketNeedsCreate) {
                Action { verb: "create", ..action }.check(store, &user)?;
            }
            Ok(user)
        })
    }
}

/// The name that the field selector requires.
fn selected_name(request: &Request) -> Option<Name> {
    let any = field_selector::Target { kind: Kind::Pod, group: "", selectable: Selectable::AnyPath };
    let mut terms = field_selector::parse(&any, request.query.text("fieldSelector")).ok()?.into_iter();
    terms.find(|term| !term.is_negated && term.paths == ["metadata.name"]).map(|term| term.value)
}

/// The headers `Impersonate-*`.
#[derive(PartialEq, Default)]
struct Mask {
    username: Name,
    uid: Name,
    groups: Vec<Name>,
    extra: SortedMap<Name, Vec<Name>>,
}

impl Mask {
    fn of(request: &Request) -> Mask {
        let mut mask = Mask::default();
        for (name, value) in &request.headers {
            let Some(name) = name.as_str().strip_prefix("impersonate-") else { continue };
            let value = Name::new(&String::from_utf8_lossy(value.as_bytes()));
            match (name, name.strip_prefix("extra-")) {
                ("user", _) if mask.username.is_empty() => mask.username = value,
                ("uid", _) if mask.uid.is_empty() => mask.uid = value,
                ("group", _) => mask.groups.push(value),
                (_, Some(key)) => {
                    let key = Name::new(&percent_decode(key.as_bytes()).decode_utf8_lossy());
                    mask.extra.entry(key).or_default().push(value);
                }
                (_, None) => {}
            }
        }
        mask
    }

    /// The user as whom the sender acts. The sender needs the verb `impersonate` for each part.
    fn worn_by(self, sender: UserInfo, store: &dyn Store, release: KubernetesVersion) -> Result<UserInfo, Failure> {
        if self == Mask::default() {
            return Ok(sender);
        } else if self.username.is_empty() {
            let why = "requested groups, a uid or extras without impersonating a user";
            if release.has(ReleaseRule::ImpersonationStatus) {
                return Err(Failure::new(400, "BadRequest", why));
            }
            return Err(Failure::new(500, "InternalError", format!("Internal error occurred: {why}")));
        }
        let mut user = UserInfo { username: self.username, uid: self.uid, groups: self.groups, extra: self.extra };
        let of = |group, resource, name| Action { verb: "impersonate", group, resource, name, ..Action::default() };
        let mut actions = vec![match user.account() {
            Some((namespace, name)) => Action { namespace, ..of("", "serviceaccounts", name) },
            None => of("", "users", user.username.as_str()),
        }];
        actions.extend(user.groups.iter().map(|group| of("", "groups", group.as_str())));
        for (subresource, values) in &user.extra {
            actions.extend(
                values.iter().map(|it| Action { subresource, ..of(IDENTITY_GROUP, "userextras", it.as_str()) }),
            );
        }
        actions.extend((!user.uid.is_empty()).then(|| of(IDENTITY_GROUP, "uids", user.uid.as_str())));
        actions.iter().try_for_each(|action| action.check(store, &sender))?;

        if let Some((namespace, name)) = user.account().filter(|_| user.groups.is_empty()) {
            user.groups = UserInfo::of_account(namespace, name).groups;
        }
        let implied = if user.username == ANONYMOUS { UNAUTHENTICATED } else { AUTHENTICATED };
        if !user.is_in(implied) && !user.is_in(UNAUTHENTICATED) {
            user.groups.push(implied.into());
        }
        Ok(user)
    }
}
