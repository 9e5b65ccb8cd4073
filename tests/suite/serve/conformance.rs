//! The server answers as a real one did. `tests/serve/README.md` describes the cases.
#![expect(clippy::disallowed_methods, reason = "the cases run side by side in real time, and SIM_CASES selects some")]

use std::collections::BTreeMap;
use std::time::Duration;
use std::{fs, thread};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clustersim_serve::http::{Client, Lines};
use rayon::prelude::*;
use serde_json::{Value, json};

use super::Server;

const ABSENT: &str = "<absent>";
const SORTS: [&str; 8] = ["uid", "rv", "name", "ip", "port", "listrv", "continue", "time"];
/// Two symbols of these sorts never have the same value.
const DISTINCT: &[&str] = SORTS.split_at(5).0;
const TIMEOUT: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(50);

type Checked<T = ()> = Result<T, String>;

#[test]
fn the_answers_are_those_of_a_real_api_server() {
    let only = std::env::var("SIM_CASES").unwrap_or_default();
    let files = fs::read_dir("tests/serve/cases").unwrap().map(|entry| entry.unwrap().path());
    let named = files.map(|file| (file.file_stem().unwrap().to_string_lossy().into_owned(), file));
    let mut cases: Vec<_> = named.filter(|(name, _)| name.contains(&only)).collect();
    assert!(!cases.is_empty(), "no case has {only:?} in its name");
    // The cases `watch-*` wait for timeouts, so they begin first.
    cases.sort_by(|left, right| right.cmp(left));

    let server = Server::start(&[]);
    let threads = rayon::ThreadPoolBuilder::new().num_threads(12).build().unwrap();
    let failure = |(number, (name, file)): (usize, &(String, _))| {
        let case = fs::read_to_string(file).unwrap().parse().unwrap();
        run(&server, number, &case).err().map(|why| format!("{name}: {why}"))
    };
    let failures: Vec<String> = threads.install(|| cases.iter().enumerate().par_bridge().filter_map(failure).collect());
    assert!(failures.is_empty(), "{} of {} cases fail:\n{}", failures.len(), cases.len(), failures.join("\n"));
    let stopped = server.stop();
    assert_eq!(stopped.status, Some(0), "{}{}", stopped.stdout, stopped.stderr);
}

#[test]
fn a_case_with_a_wrong_expectation_fails() {
    let server = Server::start(&[]);
    let create = |name: &str, status: u16, expect: Value| {
        let body = json!({ "metadata": { "name": name }, "data": { "k": "1" } });
        json!({ "request": "POST /api/v1/namespaces/<ns>/configmaps", "body": body, "status": status, "expect": expect })
    };
    let first = create("a", 201, json!({ "metadata.uid": "<uid 1>", "metadata.resourceVersion": "<rv 1>" }));
    let wrong = [
        (200, json!({}), "status: expected 200, got 201"),
        (201, json!({ "data": {} }), r#"data.k: expected "<absent>", got "1""#),
        (201, json!({ "data.k": 1 }), r#"data.k: expected 1, got "1""#),
        (201, json!({ "spec": "<present>" }), "spec: expected"),
        (201, json!({ "message": "any words" }), "message: expected"),
        (201, json!({ "metadata.name": "<time>" }), "metadata.name: expected"),
        (201, json!({ "metadata.name": "<uid 2>" }), "metadata.name: expected"),
        (201, json!({ "metadata.uid": "<uid 1>" }), "metadata.uid: expected"),
        (201, json!({ "metadata.uid": "<uid 2>", "metadata.[uid]": "<uid 3>" }), "must differ"),
        (201, json!({ "metadata.resourceVersion": "<rv 2>" }), "must ascend"),
    ];
    for (number, (status, expect, why)) in wrong.into_iter().enumerate() {
        let case = json!({ "steps": [first, create("b", status, expect)], "ascending": [["<rv 2>", "<rv 1>"]] });
        let failure = run(&server, number, &case).expect_err(why);
        assert!(failure.contains(why), "{failure}\nlacks {why}");
    }
}

fn run(server: &Server, number: usize, case: &Value) -> Checked {
    let bound = [("<ns>".to_owned(), format!("conform-{number:08x}"))].into();
    let mut session = Session { client: server.client().with_timeout(Some(TIMEOUT)), bound, watches: BTreeMap::new() };
    let outcome = session.run(case);
    session.watches.clear();
    for path in items(&case["cleanup"]).iter().map(text).chain(["/api/v1/namespaces/<ns>"]) {
        let _ = session.ask(&json!({ "request": format!("DELETE {path}") }));
    }
    outcome
}

/// One case in progress.
struct Session {
    client: Client,
    /// The values of the symbols.
    bound: BTreeMap<String, String>,
    watches: BTreeMap<String, Lines>,
}

impl Session {
    fn run(&mut self, case: &Value) -> Checked {
        let named = |name: &str| json!({ "metadata": { "name": name } });
        self.check(&json!({ "request": "POST /api/v1/namespaces", "body": named("<ns>"), "status": 201 }))?;
        // Pods need this account. A controller may have made it already, so any answer will do.
        self.ask(&json!({ "request": "POST /api/v1/namespaces/<ns>/serviceaccounts", "body": named("default") }))?;
        for (number, step) in (1..).zip(items(&case["steps"])) {
            self.step(step).map_err(|why| format!("step {number} ({}): {why}", text(&step["request"])))?;
        }
        for symbols in items(&case["ascending"]) {
            let values = self.fill(symbols);
            let keys = items(&values).iter().map(|value| (text(value).parse::<u64>().ok(), text(value)));
            if !keys.is_sorted_by(|left, right| left < right) {
                return Err(format!("{symbols} must ascend, but are {values}"));
            }
        }
        Ok(())
    }

    fn step(&mut self, step: &Value) -> Checked {
        let retries = if step["retry"] == true { TIMEOUT.div_duration_f64(PAUSE) as u32 } else { 0 };
        for _ in 0..retries {
            let before = self.bound.clone();
            if self.check(step).is_ok() {
                return Ok(());
            }
            self.bound = before;
            thread::sleep(PAUSE);
        }
        self.check(step)
    }

    fn check(&mut self, step: &Value) -> Checked {
        if let Some(seconds) = step["sleep"].as_f64() {
            thread::sleep(Duration::from_secs_f64(seconds));
            return Ok(());
        }
        let document = if step["reads"].is_string() {
            self.next_event(step)?
        } else {
            let (status, document) = self.ask(step)?;
            if step["status"] != status {
                return Err(format!("status: expected {}, got {status} {:.300}", step["status"], document.to_string()));
            }
            document
        };
        for (path, wanted) in step["expect"].as_object().into_iter().flatten() {
            self.compare(wanted, &pick(&document, &self.fill_text(path)), path)?;
        }
        let version = |object: &Value| text(&object["metadata"]["resourceVersion"]).parse::<u64>().ok();
        match (version(&document), items(&document["items"]).iter().filter_map(version).max()) {
            (Some(list), Some(item)) if item > list => Err(format!("the list has version {list}, an item {item}")),
            _ => Ok(()),
        }
    }

    /// Sends a request. Returns its status, and a document that holds the body and the headers.
    fn ask(&mut self, step: &Value) -> Checked<(u16, Value)> {
        let (method, path) = text(&step["request"]).split_once(' ').expect("a request has a method and a path");
        let quote = |value: &String| value.replace('+', "%2B").replace('/', "%2F").replace('=', "%3D");
        let path = self.bound.iter().fold(path.to_owned(), |path, (symbol, value)| path.replace(symbol, &quote(value)));
        let mut headers = vec![("Accept", "application/json"), ("User-Agent", "conform/1")];
        headers.extend(step["headers"].as_object().into_iter().flatten().map(|(name, value)| (&**name, text(value))));
        let padded = |body: String| {
            body.replace("<padding>", &"x".repeat(step["padding"].as_u64().unwrap_or(0) as usize)).into_bytes()
        };
        let body = match (step.get("base64"), step.get("body")) {
            (Some(encoded), _) => BASE64_STANDARD.decode(text(encoded)).unwrap(),
            (_, Some(body)) => padded(self.fill(body).to_string()),
            (None, None) => padded(self.fill_text(text(&step["text"]))),
        };

        let (code, headers, body) = if let Some(name) = step["opens"].as_str().filter(|_| step["status"] == 200) {
            let lines = self.client.stream(&path, &headers).map_err(|error| error.to_string())?;
            let head = (lines.code, lines.headers.clone(), "{}".to_owned());
            self.watches.insert(name.to_owned(), lines);
            head
        } else {
            let answer = self.client.request(method, &path, &headers, &body).map_err(|error| error.to_string())?;
            (answer.code, answer.headers.clone(), answer.text())
        };
        let mut document = body.parse().ok().filter(Value::is_object).unwrap_or_else(|| json!({ "@text": body }));
        tidy(&mut document, "");
        let values = |name: &str| headers.get_all(name).into_iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
        document["@type"] =
            values("Content-Type").collect::<String>().replace(' ', "").replace(";charset=utf-8", "").into();
        document["@warnings"] = values("Warning").map(|message| json!({ "message": message })).collect();
        Ok((code, document))
    }

    /// Bookmarks may come at any time, so only some steps see them.
    fn next_event(&mut self, step: &Value) -> Checked<Value> {
        let watch = self.watches.get_mut(text(&step["reads"])).ok_or("the watch is not open")?;
        while let Some(line) = watch.next_line().map_err(|error| error.to_string())? {
            let mut event: Value = line.parse().map_err(|_| format!("not an event: {line:.300}"))?;
            if event["type"] != "BOOKMARK" || step["bookmarks"] == true {
                tidy(&mut event, "");
                return Ok(event);
            }
        }
        Ok(json!({ "type": "<end>" }))
    }

    fn compare(&mut self, wanted: &Value, got: &Value, path: &str) -> Checked {
        let is_wording = path.ends_with(".message") || ["message", "@text"].contains(&path);
        match (&self.fill(wanted), got) {
            (_, Value::String(_)) if is_wording && wanted != ABSENT && got != ABSENT => Ok(()),
            (Value::Object(wanted), Value::Object(got)) => {
                let absent = Value::from(ABSENT);
                wanted.keys().chain(got.keys().filter(|key| !wanted.contains_key(*key))).try_for_each(|key| {
                    let [wanted, got] = [wanted, got].map(|object| object.get(key).unwrap_or(&absent));
                    self.compare(wanted, got, &format!("{path}.{key}"))
                })
            }
            (Value::Array(wanted), Value::Array(got)) if wanted.len() == got.len() => {
                (0..got.len()).try_for_each(|at| self.compare(&wanted[at], &got[at], &format!("{path}.{at}")))
            }
            (wanted, _) if self.is_same(wanted, got)? => Ok(()),
            (wanted, _) => Err(format!("{path}: expected {:.300}, got {:.300}", wanted.to_string(), got.to_string())),
        }
    }

    /// Compares two scalars. A symbol without a value takes it from `got`.
    fn is_same(&mut self, wanted: &Value, got: &Value) -> Checked<bool> {
        let Some((before, symbol, sort, after)) = find_symbol(text(wanted)) else {
            return Ok(match text(wanted) {
                "<present>" => got != ABSENT,
                "<time>" => has_form("time", text(got)),
                "<age>" => has_form("age", text(got)),
                _ => wanted == got || (wanted.is_number() && wanted.as_f64() == got.as_f64()),
            });
        };
        let got = if sort == "port" { got.to_string() } else { text(got).to_owned() };
        let value = got.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
        let Some(value) = value.filter(|value| has_form(sort, value)) else { return Ok(false) };
        let twin = self.bound.iter().find(|(other, known)| other.starts_with(&format!("<{sort} ")) && *known == value);
        if let Some((other, _)) = twin.filter(|_| DISTINCT.contains(&sort)) {
            return Err(format!("{symbol} must differ from {other}, but both are {value}"));
        }
        self.bound.insert(symbol.to_owned(), value.to_owned());
        Ok(true)
    }

    /// Replaces the symbols that have a value.
    fn fill(&self, value: &Value) -> Value {
        match value {
            Value::Object(fields) => {
                fields.iter().map(|(key, field)| (self.fill_text(key), self.fill(field))).collect()
            }
            Value::Array(items) => items.iter().map(|item| self.fill(item)).collect(),
            Value::String(port) if port.starts_with("<port ") && self.bound.contains_key(port) => {
                self.bound[port].parse().unwrap()
            }
            Value::String(text) => self.fill_text(text).into(),
            _ => value.clone(),
        }
    }

    fn fill_text(&self, text: &str) -> String {
        self.bound.iter().fold(text.to_owned(), |text, (symbol, value)| text.replace(symbol, value))
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The text before a symbol, the symbol, its sort, and the text after it.
fn find_symbol(text: &str) -> Option<(&str, &str, &'static str, &str)> {
    let (start, sort) = SORTS.iter().find_map(|sort| Some((text.find(&format!("<{sort} "))?, *sort)))?;
    let end = start + text[start..].find('>')? + 1;
    Some((&text[..start], &text[start..end], sort, &text[end..]))
}

fn has_form(sort: &str, value: &str) -> bool {
    let shape = |radix: u32| value.replace(|letter: char| letter.is_digit(radix) && !letter.is_uppercase(), "0");
    match sort {
        "uid" => shape(16) == "00000000-0000-0000-0000-000000000000",
        "time" => shape(10) == "0000-00-00T00:00:00Z",
        "rv" | "listrv" => value.parse::<u64>().is_ok() && !value.starts_with(['0', '+']),
        "name" => value.len() == 5 && value.chars().all(|letter| "bcdfghjklmnpqrstvwxz2456789".contains(letter)),
        "ip" => value.parse::<std::net::Ipv4Addr>().is_ok(),
        "port" => value.parse().is_ok_and(|port: u16| (30_000..=32_767).contains(&port)),
        "age" => {
            let numbers: Vec<&str> = value.split(['s', 'm', 'h', 'd', 'y']).collect();
            matches!(numbers[..], [_, ""] | [_, _, ""])
                && numbers.iter().rev().skip(1).all(|it| it.parse::<u64>().is_ok())
        }
        _ => !value.is_empty(),
    }
}

/// Sorts the lists that have no order, and drops what differs between builds of the server.
fn tidy(value: &mut Value, key: &str) {
    if let Value::Object(fields) = value {
        fields.remove("storageVersionHash");
        fields.iter_mut().for_each(|(key, field)| tidy(field, key));
    } else if let Value::Array(items) = value {
        items.iter_mut().for_each(|item| tidy(item, ""));
        let by = |fields: [&'static str; 3]| move |item: &Value| fields.map(|field| text(&item[field]).to_owned());
        match key {
            "verbs" => items.sort_by_key(Value::to_string),
            "managedFields" => items.sort_by_key(by(["manager", "operation", "subresource"])),
            "causes" => items.sort_by_key(by(["field", "reason", "message"])),
            _ => {}
        }
    }
}

/// The part of an answer at a path.
fn pick(value: &Value, path: &str) -> Value {
    let path = path.trim_start_matches('.');
    let (part, rest) = match path.strip_prefix('[') {
        _ if path.is_empty() => return value.clone(),
        Some(inside) => inside.split_once(']').expect("a bracket is closed"),
        None => path.split_once('.').unwrap_or((path, "")),
    };
    let found = match (value, part.parse::<usize>(), part.split_once('=')) {
        (Value::Array(items), ..) if part == "*" => return items.iter().map(|item| pick(item, rest)).collect(),
        (Value::Array(items), Ok(index), _) => items.get(index),
        (Value::Array(items), _, Some((field, wanted))) => items.iter().find(|item| item[field] == wanted),
        _ => value.get(part),
    };
    found.map_or_else(|| ABSENT.into(), |found| pick(found, rest))
}
