//! Text from input files stays text on standard output and standard error.

use std::fs;

use serde_json::json;

use crate::program::{complaints, printed, sim};

/// Hides text, colours it, sets the title, overwrites the line, and reverses the direction.
const CODES: &str = "\x1b[8m\x1b[31m\x1b]0;a\x07\u{9b}2J\u{202e}";

#[test]
fn control_characters_of_any_input_are_written_out() {
    let folder = tempfile::tempdir().unwrap();
    let service = json!({ "image": "a", "command": ["sh", "-c", format!("echo {CODES}\r; exit 1")], "profiles": [] });
    let idle = json!({ "image": "a", "profiles": [format!("p{CODES}")] });
    let map = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "a", "namespace": "default" }, "data": { "a": CODES } });
    let files = [
        ("Dockerfile", format!("FROM x\nRUN a {CODES}b\n")),
        ("compose.yaml", json!({ "services": { "a": service, "b": idle } }).to_string()),
        ("wrong.yaml", json!({ "services": { "a": { "image": "a", "restart": CODES, CODES: 1 } } }).to_string()),
        ("list.json", json!({ "kind": "List", "items": [map] }).to_string()),
    ];
    for (name, text) in files {
        // YAML forbids some of these characters outside of escapes.
        let text = if name == "Dockerfile" { text } else { text.replace('\u{9b}', "\\u009b") };
        fs::write(folder.path().join(name), text).unwrap();
    }
    let lines = [
        ("build .".to_owned(), true),
        ("build . --json".to_owned(), true),
        ("run compose.yaml".to_owned(), false),
        ("run compose.yaml --json".to_owned(), false),
        ("run wrong.yaml".to_owned(), true),
        (format!("run compose.yaml --kill {CODES}@1s"), true),
        ("check wrong.yaml".to_owned(), true),
        ("explain compose.yaml a".to_owned(), false),
        (format!("explain compose.yaml {CODES}"), true),
        ("describe list.json configmap a --at 2026-01-01T00:00:00Z".to_owned(), true),
    ];
    for (line, shows_them) in lines {
        let output = sim(folder.path(), &line.split(' ').collect::<Vec<_>>());
        let text = format!("{}{}", printed(&output), complaints(&output));
        assert!(!text.contains(['\x1b', '\x07', '\r', '\u{9b}', '\u{202e}']), "{line:?}: {text:?}");
        assert!(!shows_them || text.contains("\\u202e"), "{line:?}: {text:?}");
        assert!(!line.ends_with("--json") || serde_json::from_str::<serde_json::Value>(printed(&output)).is_ok());
    }
}
