//! What the token of a ServiceAccount says, and whether that still holds (k/k
//! `pkg/serviceaccount`). Its times are virtual.

use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::{Duration, Name, Time};
use clustersim_objects::print::look::{Look, from_base64};
use clustersim_objects::{Key, Kind, Meta, Object};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::http::{Signed, random_uid};

/// Also the audience of the API.
pub const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";
pub const SECRET: Kind = Kind::of_data("Secret");
/// The issuer of the tokens in Secrets, which never expire.
const OF_SECRETS: &str = "kubernetes/serviceaccount";
/// The claim with the objects that a token needs, each under the name of its kind.
const PRIVATE: &str = "kubernetes.io";
/// The longest life of a token (upstream `apis/authentication`).
pub const MAX_TOKEN_SECONDS: i64 = 1 << 32;
/// How long a token outlives the deletion time of such an object.
const LEEWAY: Duration = Duration::from_secs(60);

/// `objects` begins with the account. The token ends with any of them, except the node of a pod.
pub fn claims(objects: &[&Object], audiences: &Value, now: Time, seconds: i64) -> Value {
    let (account, issued) = (objects[0].meta(), unix_seconds(now));
    let mut private = json!({ "namespace": account.namespace });
    for object in objects {
        private[object.kind().name().to_lowercase()] = json!({"name": object.meta().name, "uid": object.meta().uid});
    }
    json!({
        "iss": ISSUER,
        "sub": UserInfo::of_account(&account.namespace, &account.name).username,
        "aud": audiences,
        "iat": issued,
        "nbf": issued,
        "exp": issued + seconds,
        "jti": random_uid(),
        PRIVATE: private,
    })
}

/// The claims of a token that lasts as long as its account, since the clock may jump.
pub fn lasting_claims(account: &Object, now: Time) -> Value {
    claims(&[account], &json!([ISSUER]), now, MAX_TOKEN_SECONDS)
}

pub fn claims_of_secret(account: &Meta, secret: &str) -> Value {
    json!({
        "iss": OF_SECRETS,
        "sub": UserInfo::of_account(&account.namespace, &account.name).username,
        secret_claim("namespace"): account.namespace,
        secret_claim("secret.name"): secret,
        secret_claim("service-account.name"): account.name,
        secret_claim("service-account.uid"): account.uid,
    })
}

/// The user of a token, and those of the `wanted` audiences that it has.
pub fn authenticate<'w>(token: &Signed, run: &Run, wanted: &[&'w str]) -> Result<(UserInfo, Vec<&'w str>), String> {
    let is_of_secret = token.claims["iss"] == OF_SECRETS;
    let own: Vec<&str> = token.claims.list("aud").iter().filter_map(Value::as_str).collect();
    let own = if is_of_secret { vec![ISSUER] } else { own };
    let shared: Vec<&str> = wanted.iter().copied().filter(|audience| own.contains(audience)).collect();
    if shared.is_empty() {
        return Err(format!("token audiences {own:?} is invalid for the target audiences {wanted:?}"));
    }
    let user = if is_of_secret { user_of_secret(token, run) } else { user_of_request(&token.claims, run) };
    Ok((user?, shared))
}

fn user_of_request(claims: &Value, run: &Run) -> Result<UserInfo, String> {
    let (private, now) = (&claims[PRIVATE], run.engine.now());
    if unix_seconds(now) > claims.int("exp") {
        return Err("service account token has expired".to_owned());
    }
    let (namespace, account) = (private.text("namespace"), &private["serviceaccount"]);
    let mut user =
        UserInfo { uid: account.text("uid").into(), ..UserInfo::of_account(namespace, account.text("name")) };
    let mut note = |what: &str, value: &str| {
        user.extra.insert(format!("authentication.kubernetes.io/{what}").into(), vec![Name::new(value)]);
    };
    note("credential-id", &format!("JTI={}", claims.text("jti")));
    for kind in [Kind::SERVICE_ACCOUNT, SECRET, Kind::Pod, Kind::Node] {
        let field = kind.name().to_lowercase();
        let Some(bound) = private.get(&field) else { continue };
        let meta = find(run, kind, namespace, bound.text("name")).map(Object::meta);
        let lives = |it: &Meta| it.uid == bound.text("uid") && it.deletion_timestamp.is_none_or(|at| now < at + LEEWAY);
        if !(meta.is_some_and(lives) || kind == Kind::Node && private.has("pod")) {
            return Err("service account token has been invalidated".to_owned());
        } else if [Kind::Pod, Kind::Node].contains(&kind) {
            ["name", "uid"].iter().for_each(|part| note(&format!("{field}-{part}"), bound.text(part)));
        }
    }
    Ok(user)
}

fn user_of_secret(token: &Signed, run: &Run) -> Result<UserInfo, String> {
    let [namespace, secret, name, uid] = ["namespace", "secret.name", "service-account.name", "service-account.uid"]
        .map(|claim| token.claims[secret_claim(claim)].text(""));
    let present = |kind, name| find(run, kind, namespace, name).filter(|object| !object.meta().is_deleting());
    let is_stored = |secret: &Object| from_base64(secret.field("data").text("token")) == token.text.as_bytes();
    let has_account = present(Kind::SERVICE_ACCOUNT, name).is_some_and(|account| account.meta().uid == uid);
    if has_account && present(SECRET, secret).is_some_and(is_stored) {
        Ok(UserInfo { uid: uid.into(), ..UserInfo::of_account(namespace, name) })
    } else {
        Err("Token has been invalidated".to_owned())
    }
}

fn find<'r>(run: &'r Run, kind: Kind, namespace: &str, name: &str) -> Option<&'r Object> {
    run.engine.actors.observer().get(&Key::new(kind, namespace, name)).map(|stored| &*stored.object)
}

fn secret_claim(name: &str) -> String {
    format!("{PRIVATE}/serviceaccount/{name}")
}

fn unix_seconds(time: Time) -> i64 {
    EPOCH_UNIX_SECONDS + time.truncate_to_second().as_secs_f64() as i64
}
