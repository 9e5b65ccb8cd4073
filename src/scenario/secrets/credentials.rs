//! Finds the credentials outside of Secrets, by their names and forms. A run may depend on such a
//! value, as the name of a pod does on its variables. It is then saved, and named in a warning.

use clustersim_base::SortedSet;
use clustersim_objects::imported::REDACTED;
use serde_json::Value;

/// The last words in the names of credentials.
const LAST_WORDS: [&str; 3] = ["PW", "PASS", "AUTHORIZATION"];
const ENDINGS: [&str; 15] = [
    "PASSWORD",
    "PASSWD",
    "PASSPHRASE",
    "REQUIREPASS",
    "_PWD",
    "SECRET",
    "TOKEN",
    "APIKEY",
    "API_KEY",
    "ACCESS_KEY",
    "SECRET_KEY",
    "SECRET_KEY_BASE",
    "PRIVATE_KEY",
    "ENCRYPTION_KEY",
    "LICENSE_KEY",
];
/// The beginnings of the names of programs, each with its short option for a password.
const SHORT_OPTIONS: [(&str, &str); 5] =
    [("mysql", "-p"), ("mariadb", "-p"), ("sshpass", "-p"), ("redis-cli", "-a"), ("curl", "-u")];
/// These fields have prose, numbers, ciphertext, or objects whose values an import has removed.
const SKIPPED: [&str; 5] = ["description", "trace", "encryptedData", "imported", "openAPIV3Schema"];

/// The names of the credentials whose values stand in a resolved scenario or a line of a journal.
pub fn plain_credentials(json: &str) -> SortedSet<String> {
    let mut names = SortedSet::new();
    search("", &json.parse().unwrap_or_default(), &mut names);
    names
}

/// The name of a credential in the text of the field `key`, if there is one.
pub(super) fn credential_in(key: &str, text: &str) -> Option<String> {
    let mut names = SortedSet::new();
    search_text(key, text, &mut names);
    names.pop_first()
}

fn search(key: &str, value: &Value, names: &mut SortedSet<String>) {
    match value {
        Value::Object(_) if has_stand_ins(value) => {}
        Value::Object(fields) => {
            if let (Some(name), Some(text)) = (value["name"].as_str(), value["value"].as_str()) {
                if is_credential(name) && is_literal(text) {
                    names.insert(name.to_owned());
                }
                return search_text(name, text, names);
            }
            for (key, field) in fields.iter().filter(|(key, _)| !SKIPPED.contains(&key.as_str())) {
                search(key, field, names);
            }
        }
        Value::Array(items) => {
            // An option and its value are two items of a command.
            let mut words = Vec::new();
            for item in items {
                match item.as_str() {
                    Some(word) if !word.starts_with('{') => words.push(word),
                    Some(_) | None => search(key, item, names),
                }
            }
            search_words(key, &words.join(" "), names);
        }
        Value::String(text) => search_text(key, text, names),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Whether this is a Secret, or a line of a journal about one.
fn has_stand_ins(object: &Value) -> bool {
    matches!(object["kind"].as_str(), Some("Secret" | "SecretList"))
        || object["write"].as_str().is_some_and(|key| key.starts_with("/registry/secrets/"))
}

fn search_text(key: &str, text: &str, names: &mut SortedSet<String>) {
    if is_credential_field(key) && is_literal(text) {
        names.insert(key.to_owned());
    } else if text.starts_with('{')
        && let Ok(inner) = text.parse()
    {
        search(key, &inner, names);
    } else {
        search_words(key, text, names);
    }
}

/// Searches a command, a URL or a configuration file.
fn search_words(key: &str, text: &str, names: &mut SortedSet<String>) {
    if text.contains("PRIVATE KEY-----") {
        names.insert(format!("a private key in {key}"));
    }
    for line in text.lines().filter(|line| line.contains([' ', '=', '@'])) {
        let line = line.replace(['"', '\''], "").replace(" = ", "=");
        let words: Vec<&str> = line.split([' ', '\t', ',', ';', '&', '?']).filter(|word| !word.is_empty()).collect();
        let mut short_option = None;
        for (index, word) in words.iter().enumerate() {
            let has_operand = words.get(index + 1).is_some_and(|next| is_literal(next) && !next.starts_with('-'));
            let takes_operand =
                word.starts_with("--") || word.ends_with(':') || index == 0 || ["ENV", "machine"].contains(&words[0]);
            let name = word.trim_end_matches(':');
            if takes_operand && has_operand && is_credential_field(name) {
                names.insert(name.to_owned());
            }
            if let Some((program, option)) = short_option
                && let Some(attached) = word.strip_prefix(option)
                && (is_literal(attached) || attached.is_empty() && has_operand)
            {
                names.insert(format!("{program} {option}"));
            }
            short_option = SHORT_OPTIONS.into_iter().find(|(program, _)| word.starts_with(program)).or(short_option);
            names.extend(credential_in_word(key, word));
        }
    }
}

/// Finds `NAME=VALUE`, `--env=NAME=VALUE`, and the password in a URL.
fn credential_in_word(key: &str, word: &str) -> Option<String> {
    let mut name = key;
    let mut rest = word;
    while let Some((before, value)) = rest.split_once('=').filter(|(before, _)| !before.contains("://")) {
        name = before.rsplit([':', '/']).next().unwrap_or(before);
        rest = value;
        if is_credential_field(name) && is_literal(value) {
            return Some(name.to_owned());
        }
    }
    let authority = rest.split_once("://")?.1.split('/').next()?;
    let (_, password) = authority.rsplit_once('@')?.0.split_once(':')?;
    is_literal(password).then(|| format!("a URL in {name}"))
}

/// Whether the name of a variable suggests a credential.
fn is_credential(name: &str) -> bool {
    let name = name.to_ascii_uppercase().replace(['-', '.'], "_");
    let last_word = name.rsplit('_').next().unwrap_or_default();
    (ENDINGS.iter().any(|ending| name.ends_with(ending)) || LAST_WORDS.contains(&last_word)) && !name.contains('=')
}

/// Whether the name of a field or an option suggests a credential. One such as `existingSecret` or
/// `--tls-secret` only names a Secret, and nginx's `proxy_pass` names a server.
fn is_credential_field(name: &str) -> bool {
    let names_a_secret = name.ends_with("ecret") && !name.contains("client");
    is_credential(name) && !names_a_secret && !["proxy_pass", "fastcgi_pass", "uwsgi_pass", "grpc_pass"].contains(&name)
}

/// Whether a value is neither a switch, a reference to a variable, nor a stand-in.
fn is_literal(value: &str) -> bool {
    let is_name =
        |name: &str| name.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_');
    let is_variable = value.starts_with('$') && is_name(value.trim_start_matches('$'));
    let is_of_compose = value.starts_with('%') && value.ends_with('%');
    let is_reference = ["${", "$(", "$${", "$$(", "{{", REDACTED].iter().any(|start| value.starts_with(start));
    let has_default = value.contains(":-") && !value.ends_with(":-}");
    !(["", "true", "false", "yes", "no"].contains(&value)
        || is_variable
        || is_of_compose
        || is_reference && !has_default)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn names(value: &Value) -> String {
        Vec::from_iter(plain_credentials(&value.to_string())).join(", ")
    }

    #[test]
    fn credentials_are_named_without_their_values() {
        for (value, expected) in [
            (
                json!({ "env": [{ "name": "DB_PW", "value": "a" }, { "name": "app_secret", "value": "a" }] }),
                "DB_PW, app_secret",
            ),
            (json!({ "env": [{ "name": "DB", "value": "postgres://ada:a@db/shop" }] }), "a URL in DB"),
            (json!({ "httpHeaders": [{ "name": "Authorization", "value": "Bearer a" }] }), "Authorization"),
            (json!({ "Env": ["MODE=a", "API_TOKEN=my-token", "DB=redis://:a=@db"] }), "API_TOKEN, a URL in DB"),
            (json!({ "args": ["--requirepass", "a", "--client-secret=a"] }), "--client-secret, --requirepass"),
            (json!({ "docker": "run --env=DB_PASSWORD='a' db mysqladmin -pa" }), "DB_PASSWORD, mysql -p"),
            (json!({ "data": { "db.password": "a", "app.ini": "[db]\napi_key = a" } }), "api_key, db.password"),
            (json!({ "app.yaml": "db:\n  password: a" }), "password"),
            (json!({ "app.json": r#"{"auth": {"token": "a"}}"# }), "token"),
            (json!({ ".netrc": "machine a.example password a" }), "password"),
            (json!({ ".npmrc": "//a.example/:_authToken=a" }), "_authToken"),
            (json!({ "text": "FROM a\nENV DB_PASS a\nARG TOKEN=${GIVEN:-a}" }), "DB_PASS, TOKEN"),
            (json!({ "tls": "-----BEGIN PRIVATE KEY-----" }), "a private key in tls"),
        ] {
            assert_eq!(names(&value), expected, "{value}");
        }
    }

    #[test]
    fn references_switches_and_stand_ins_are_no_credentials() {
        for value in [
            json!({ "env": [{ "name": "PASSWORD_FILE", "value": "/run/a" }, { "name": "TOKEN", "value": "" }] }),
            json!({ "Env": ["PWD=/app", "BYPASS=1", "ALLOW_EMPTY_PASSWORD=yes", "TOKEN=<redacted>1"] }),
            json!({ "args": ["--password", "$(PASSWORD)", "--token=$TOKEN", "--requirepass", "%PASSWORD%"] }),
            json!({ "args": ["--password", "--verbose", "--tls-secret=web", "mkdir", "-p", "a"] }),
            json!({ "existingSecret": "db", "automountServiceAccountToken": true, "conf": "proxy_pass http://web;" }),
            json!({ "urls": ["https://a.example:8443/a@b", "ssh://git@a.example", "redis://:${PW}@db"] }),
            json!({ "kind": "Secret", "stringData": { "password": "xxx" } }),
            json!({ "write": "/registry/secrets/default/db", "body": { "data": { "password": "xxx" } } }),
            json!({ "description": "password: it expires" }),
        ] {
            assert_eq!(names(&value), "", "{value}");
        }
    }
}
