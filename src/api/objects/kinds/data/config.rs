//! ConfigMap, Secret and ServiceAccount.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::intake::paths::{part, put, take};
use crate::intake::{Check, Strategy};
use crate::print::look::{Look, from_base64, plain};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name};
use crate::validation::{Flaw, Violations, data_key};

pub const CONFIG_MAP: Printer =
    Printer { columns: &["Name", "Data", "Age"], cells: config_map, describe: describe_config_map };
pub const SECRET: Printer =
    Printer { columns: &["Name", "Type", "Data", "Age"], cells: secret, describe: describe_secret };
pub const SERVICE_ACCOUNT: Printer = Printer { describe: describe_service_account, ..Printer::PLAIN };

fn config_map(map: &Value, world: &World) -> Vec<String> {
    let entries = map.pairs("data").len() + map.pairs("binaryData").len();
    vec![name(map), entries.to_string(), age(map, world)]
}

fn secret(secret: &Value, world: &World) -> Vec<String> {
    vec![name(secret), secret.plain("type"), secret.pairs("data").len().to_string(), age(secret, world)]
}

fn head(object: &Value, page: &mut Page) {
    line!(page, 0, "Name:\t{}", object.text("metadata.name"));
    line!(page, 0, "Namespace:\t{}", object.text("metadata.namespace"));
    page.labels_and_annotations(object);
}

fn describe_config_map(map: &Value, world: &World, page: &mut Page) {
    head(map, page);
    page.line(0, "");
    page.line(0, "Data");
    page.line(0, "====");
    for (key, value) in map.pairs("data") {
        line!(page, 0, "{key}:");
        page.line(0, "----");
        page.line(0, &plain(value));
        page.line(0, "");
    }
    page.line(0, "");
    page.line(0, "BinaryData");
    page.line(0, "====");
    for (key, value) in map.pairs("binaryData") {
        line!(page, 0, "{key}: {} bytes", from_base64(&plain(value)).len());
    }
    page.line(0, "");
    page.events(map, world);
}

/// The type of secrets with a service account's token. `describe` shows only the value of the
/// token.
const TOKEN: &str = "kubernetes.io/service-account-token";

fn describe_secret(secret: &Value, _: &World, page: &mut Page) {
    head(secret, page);
    page.line(0, "");
    line!(page, 0, "Type:\t{}", secret.text("type"));
    page.line(0, "");
    page.line(0, "Data");
    page.line(0, "====");
    for (key, value) in secret.pairs("data") {
        let value = from_base64(&plain(value));
        if key == "token" && secret.text("type") == TOKEN {
            line!(page, 0, "{key}:\t{}", String::from_utf8_lossy(&value));
        } else {
            line!(page, 0, "{key}:\t{} bytes", value.len());
        }
    }
}

fn describe_service_account(account: &Value, world: &World, page: &mut Page) {
    head(account, page);
    let (namespace, name) = (account.text("metadata.namespace"), account.text("metadata.name"));
    let names = |field: &str| -> Vec<String> {
        let one = |reference: &Value| {
            let secret = reference.text("name");
            let missing = if world.named("Secret", namespace, secret).is_none() { " (not found)" } else { "" };
            format!("{secret}{missing}")
        };
        account.list(field).iter().map(one).collect()
    };
    let is_token = |secret: &&Value| {
        secret.text("type") == TOKEN
            && secret.at("metadata.annotations").get("kubernetes.io/service-account.name").and_then(Value::as_str)
                == Some(name)
    };
    let tokens = world.kind("Secret", namespace).filter(is_token).map(|secret| secret.plain("metadata.name")).collect();
    page.several("Image pull secrets", names("imagePullSecrets"));
    page.several("Mountable secrets", names("secrets"));
    page.several("Tokens", tokens);
    page.events(account, world);
}

pub const CONFIG_MAPS: Strategy = Strategy { check: check_config_map, ..Strategy::PLAIN };
pub const SECRETS: Strategy =
    Strategy { defaults: &[("type", r#""Opaque""#)], complete: encode_strings, check: check_secret, ..Strategy::PLAIN };

/// The limit for the values of a ConfigMap or Secret, in bytes (`MaxSecretSize`).
const DATA_MAX: usize = 1 << 20;

fn encode_strings(secret: &mut Value) {
    for (key, text) in take(secret, "stringData").pairs("") {
        put(part(secret, "data"), key, STANDARD.encode(text.text("")).into());
    }
}

/// The keys, the size and the immutability. `maps` has the fields with data, and whether their
/// values are in base64.
fn check_data(object: &mut Check, maps: &[(&str, bool)], size_path: &str) {
    let is_immutable = object.old.is_some_and(|old| old.flag("immutable"));
    for field in ["immutable"].into_iter().chain(maps.iter().map(|(map, _)| *map)) {
        object.forbid_if(is_immutable && object.is_changed(field), field, "field is immutable when `immutable` is set");
    }
    let mut size = 0;
    for (map, is_encoded) in maps {
        for (key, value) in object.value.pairs(map) {
            object.found.check_text(format!("{map}[{key}]"), key, data_key);
            size += if *is_encoded { value.text("").trim_end_matches('=').len() * 3 / 4 } else { value.text("").len() };
        }
    }
    if size > DATA_MAX {
        object.found.add(Flaw::TooLong, size_path, format!("may not be more than {DATA_MAX} bytes"));
    }
}

fn check_config_map(map: &mut Check) {
    check_data(map, &[("data", false), ("binaryData", true)], "[]");
    for (key, _) in map.value.pairs("data").into_iter().filter(|(key, _)| map.value["binaryData"].get(key).is_some()) {
        map.found.invalid(format!("data[{key}]"), key, "duplicate of key present in binaryData");
    }
}

fn check_secret(secret: &mut Check) {
    secret.fixed("type");
    check_data(secret, &[("data", true)], "data");
    let (data, kind) = (&secret.value["data"], secret.value.text("type"));
    let keys: &[&str] = match kind.strip_prefix("kubernetes.io/").unwrap_or_default() {
        "dockercfg" => &[".dockercfg"],
        "dockerconfigjson" => &[".dockerconfigjson"],
        "basic-auth" if data["username"].is_null() && data["password"].is_null() => &["username", "password"],
        "ssh-auth" => &["ssh-privatekey"],
        "tls" => &["tls.crt", "tls.key"],
        _ => &[],
    };
    for key in keys {
        let (path, text) = (format!("data[{key}]"), data[key].as_str());
        secret.require_if(text.is_none_or(|text| text.is_empty() && *key == "ssh-privatekey"), &path, "");
        let is_object = |text| serde_json::from_slice::<Value>(&from_base64(text)).is_ok_and(|it| it.is_object());
        if key.starts_with(".docker") && !text.is_none_or(is_object) {
            secret.found.invalid(path, "<secret contents redacted>", "must be a JSON object");
        }
    }
    let account = "kubernetes.io/service-account.name";
    let is_unowned = kind == TOKEN && secret["metadata"]["annotations"][account].text("").is_empty();
    secret.require_if(is_unowned, &format!("metadata.annotations[{account}]"), "");
}
