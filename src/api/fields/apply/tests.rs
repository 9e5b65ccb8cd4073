//! Properties of apply under random writes. The cases in `tests/serve` have the answers of a real
//! server.

use clustersim_base::random::{Seed, Stream};
use serde_json::{Value, json};

use super::set::Set;
use super::*;
use crate::patch::tests::random;

fn request<'a>(manager: &'a str, now: &'a str) -> Request<'a> {
    let schema = Schema::of_kind("v1", "Pod").expect("the table has Pod");
    Request {
        schema,
        is_custom: false,
        api_version: "v1",
        versions: None,
        subresource: "",
        ignored: &[&["status"]],
        manager,
        now,
    }
}

/// Some of three names, in any order.
fn names(stream: &mut Stream) -> Vec<&'static str> {
    let mut names = vec!["a", "b", "c"];
    stream.shuffle(&mut names);
    names.truncate(1 + stream.index(3));
    names
}

fn pod(stream: &mut Stream) -> Value {
    let labels: Value = names(stream).into_iter().map(|name| (name, stream.below(2).to_string())).collect();
    let container = |name| json!({"name": name, "args": names(stream), "ports": [{"containerPort": stream.below(2)}]});
    let containers: Value = ["a", "b"].into_iter().map(container).skip(labels.as_object().unwrap().len() % 2).collect();
    json!({"metadata": {"name": "p", "labels": labels, "finalizers": names(stream)}, "spec": {"containers": containers}})
}

fn without_managers(mut object: Value) -> Value {
    object["metadata"].as_object_mut().unwrap().remove("managedFields");
    object
}

#[test]
fn a_repeated_apply_has_no_conflict_and_changes_nothing() {
    let mut stream = Seed(1).stream("applies");
    let mut live = None;
    for _ in 0..100 {
        let (manager, config) = (names(&mut stream)[0], pod(&mut stream));
        let first = apply(&request(manager, "1"), live.as_ref(), &config, true).unwrap();
        assert_eq!(apply(&request(manager, "2"), Some(&first), &config, false).as_ref(), Ok(&first));
        live = Some(first);
    }
}

#[test]
fn a_single_manager_gets_exactly_what_it_applies() {
    let mut stream = Seed(2).stream("applies");
    let mut live = None;
    for _ in 0..100 {
        let config = pod(&mut stream);
        live = apply(&request("a", "1"), live.as_ref(), &config, false).ok();
        assert_eq!(live.clone().map(without_managers), Some(config));
    }
}

#[test]
fn only_the_newest_updates_keep_their_own_entries() {
    let mut live = None;
    for number in 10..25 {
        let name = number.to_string();
        let mut new = live.clone().unwrap_or(json!({"metadata": {}}));
        new["metadata"]["labels"][&name] = "x".into();
        update(&request(&name, &name), live.as_ref(), &mut new);
        live = Some(new);
    }
    let entries = managers::read(&live.unwrap());
    let ancient = entries.iter().find(|entry| entry.manager == "ancient-changes").unwrap();
    assert_eq!((entries.len(), ancient.time.as_deref(), ancient.fields.paths().len()), (10, Some("15"), 7));
}

#[test]
fn no_document_or_entry_panics_and_fields_are_read_as_written() {
    let words = ["metadata", "spec", "containers", "name", "finalizers", "labels", "managedFields", "annotations"];
    let steps = [".", "f:spec", "f:containers", "f:", "k:{\"name\":\"name\"}", "k:1", "v:\"a\"", "i:0", "é", "x:"];
    let mut stream = Seed(3).stream("documents");
    for _ in 0..500 {
        let (fields, mut live) = (random(&mut stream, &steps, 2), pod(&mut stream));
        if let Some(set) = Set::read(&fields).filter(Set::has_children) {
            assert_eq!(Set::read(&set.clone().write()), Some(set));
        }
        let entry = json!({"manager": "a", "operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": fields});
        live["metadata"]["managedFields"] = vec![entry].into();
        let mut other = random(&mut stream, &words, 4);
        let _ = apply(&request("a", "1"), Some(&live), &other, false);
        let _ = apply(&request("kubectl", "1"), Some(&other), &live, true);
        update(&request("a", "1"), Some(&live), &mut other);
    }
}
