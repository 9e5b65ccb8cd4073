//! Examples of the three patch types, and random patches.

use clustersim_base::random::{Seed, Stream};
use serde_json::Value;

use super::{Error, json, merge, strategic};
use crate::{Schema, Type};

fn parse(text: &str) -> Value {
    serde_json::from_str(&text.replace('\'', "\"")).expect("the example is JSON")
}

fn pod_spec() -> &'static Schema {
    Type::find("v1", "PodSpec").expect("the table has PodSpec").schema()
}

/// Each line has a target, a patch, and the result or the status of the error.
fn check(examples: &str, apply: fn(&mut Value, &Value) -> Result<(), Error>) {
    for line in examples.lines().filter(|line| !line.trim().is_empty()) {
        let parts: Vec<Value> = line.split(" | ").map(parse).collect();
        let mut target = parts[0].clone();
        let result = match apply(&mut target, &parts[1]) {
            Ok(()) => target,
            Err(Error::Malformed(_)) => 400.into(),
            Err(Error::TooLarge(_)) => 413.into(),
            Err(Error::Failed(_)) => 422.into(),
            Err(Error::Unmergeable(_)) => 500.into(),
        };
        assert_eq!(result, parts[2], "{line}");
    }
}

#[test]
fn merge_patches() {
    check(include_str!("../../../../tests/api/patches/merge.txt"), |target, patch| {
        merge(target, patch);
        Ok(())
    });
}

#[test]
fn json_patches() {
    check(include_str!("../../../../tests/api/patches/json.txt"), json);
}

#[test]
fn a_json_patch_cannot_grow_without_bound() {
    let repeated = |operations: &str, times: usize| parse(&format!("[{}]", vec![operations; times].join(",")));
    let why = |patch: Value| json(&mut parse("{'a':['text'],'b':{}}"), &patch).unwrap_err().to_string();
    assert!(why(repeated("{'op':'test','path':'/c'}", 10_001)).contains("10000, got 10001"));
    let text =
        format!("{{'op':'add','path':'/a/-','value':'{}'}},{{'op':'copy','from':'/a','path':'/a/-'}}", "x".repeat(999));
    assert!(why(repeated(&text, 20)).contains("copies more"));
    let wrap = "{'op':'add','path':'/c','value':{}},{'op':'move','from':'/b','path':'/c/b'},{'op':'move','from':'/c','path':'/b'}";
    assert!(why(repeated(wrap, 200)).contains("levels deep"));
}

#[test]
fn strategic_merge_patches() {
    check(include_str!("../../../../tests/api/patches/strategic.txt"), |target, patch| {
        strategic(pod_spec(), target, patch)
    });
}

/// Any JSON value, with the words of `names` as its keys and strings.
pub(crate) fn random(stream: &mut Stream, names: &[&str], depth: usize) -> Value {
    let name = |stream: &mut Stream| names[stream.index(names.len())];
    match if depth == 0 { stream.below(4) } else { stream.below(12) } {
        0 => Value::Null,
        1 => stream.below(3).into(),
        2 | 3 => name(stream).into(),
        4..=6 => (0..stream.below(4)).map(|_| random(stream, names, depth - 1)).collect(),
        _ => (0..stream.below(5)).map(|_| (name(stream), random(stream, names, depth - 1))).collect(),
    }
}

#[test]
fn no_patch_panics_and_a_failed_json_patch_changes_nothing() {
    let names =
        "volumes name $patch delete replace $retainKeys $setElementOrder/volumes $deleteFromPrimitiveList/volumes";
    let names: Vec<&str> = names.split(' ').collect();
    let paths = ["", "/", "/volumes", "/volumes/0", "/volumes/-", "/volumes/-9", "/volumes/0/name", "é", "/name/~"];
    let mut stream = Seed(1).stream("patches");
    for _ in 0..1000 {
        let before: Value = [("volumes", random(&mut stream, &names[..2], 3))].into_iter().collect();
        let _ = strategic(pod_spec(), &mut before.clone(), &random(&mut stream, &names, 4));
        let mut operation = || {
            let op = ["add", "remove", "replace", "move", "copy", "test"][stream.index(6)];
            let [path, from] = [(); 2].map(|()| paths[stream.index(paths.len())]);
            [("op", op), ("path", path), ("from", from), ("value", "x")].into_iter().collect::<Value>()
        };
        let mut target = before.clone();
        if json(&mut target, &vec![operation(), operation()].into()).is_err() {
            assert_eq!(target, before);
        }
    }
}
