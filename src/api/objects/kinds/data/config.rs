//! ConfigMap, Secret and ServiceAccount.

use serde_json::Value;

use crate::print::look::{Look, from_base64, plain};
use crate::print::page::{Page, line};
use crate::print::{Printer, World, age, name};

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
