//! Tests of the protobuf reader and of `check`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clustersim_base::random::{Seed, Stream};
use serde_json::{Value, json};

use crate::check::prune;
use crate::protobuf::{decode, decode_as};
use crate::{Schema, Type, table};

/// Objects in both encodings, as kubectl or kube-apiserver 1.34.3 wrote them.
fn samples() -> Vec<(Vec<u8>, Value)> {
    let sample = |line| {
        let mut sample: Value = serde_json::from_str(line).unwrap();
        (STANDARD.decode(sample["protobuf"].as_str().unwrap()).unwrap(), sample["json"].take())
    };
    include_str!("../../../tests/serve/protobuf.jsonl").lines().map(sample).collect()
}

fn type_of(document: &Value) -> &'static Type {
    Type::of_kind(document["apiVersion"].as_str().unwrap(), document["kind"].as_str().unwrap()).unwrap()
}

/// A field of bytes, or a message.
fn field(number: usize, content: &[u8]) -> Vec<u8> {
    let varint = |n: usize| [n as u8 | 128, (n >> 7) as u8 | 128, (n >> 14) as u8];
    [&varint(number << 3 | 2), &varint(content.len()), content].concat()
}

fn body(content: &[u8]) -> Vec<u8> {
    [b"k8s\0", &field(2, content)[..]].concat()
}

#[test]
fn protobuf_gives_the_document_that_go_writes_as_json() {
    for (bytes, mut expected) in samples() {
        assert_eq!(prune(type_of(&expected).schema(), &mut expected), Ok(Vec::new()));
        assert_eq!(decode(&bytes).unwrap(), expected);
    }
}

#[test]
fn an_envelope_without_names_has_the_kind_of_the_path() {
    let bytes = body(&[&[8, 0], &field(4, b"Orphan")[..], &field(99, b"from a newer client")].concat());
    let expected =
        json!({"apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0, "propagationPolicy": "Orphan"});
    assert_eq!(decode_as(&bytes, "v1", "DeleteOptions"), Ok(expected));
    assert!(decode(&bytes).is_err());
}

#[test]
fn a_schema_cannot_nest_without_end() {
    let decode = |depth| {
        let schema = (0..depth).fold(Vec::new(), |inner, _| field(24, &field(1, &inner)));
        let definition = field(2, &field(7, &field(4, &field(1, &schema))));
        decode_as(&body(&definition), "apiextensions.k8s.io/v1", "CustomResourceDefinition")
    };
    assert!(decode(40).is_ok());
    assert!(decode(2000).unwrap_err().to_string().contains("nested"));
}

#[test]
fn a_damaged_body_is_refused_or_has_only_known_fields() {
    let mut random = Seed(1).stream("protobuf");
    let mut accepted = 0;
    for (original, _) in samples() {
        for _ in 0..100 {
            let mut bytes = original.clone();
            let at = random.index(bytes.len());
            match random.below(4) {
                0 => bytes.truncate(at),
                1 => bytes.insert(at, 255),
                _ => bytes[at] = random.next_u64() as u8,
            }
            if let Ok(mut document) = decode(&bytes) {
                accepted += 1;
                assert!(prune(type_of(&document).schema(), &mut document).unwrap_or_default().is_empty());
            }
        }
    }
    assert!(accepted > 100, "{accepted}");
}

/// A value that mostly fits the schema.
fn random_value(schema: &Schema, depth: u32, random: &mut Stream) -> Value {
    let fitting = match schema.resolved() {
        Schema::List(list) if depth < 6 => json!([random_value(&list.items, depth + 1, random)]),
        Schema::Object(own) if depth < 6 => {
            let mut entries: Vec<_> = own.fields.iter().map(|field| (field.name.as_str(), &field.schema)).collect();
            entries.push(("other", own.others.as_ref().unwrap_or(&Schema::Any)));
            random.shuffle(&mut entries);
            entries.into_iter().take(4).map(|(key, schema)| (key, random_value(schema, depth + 1, random))).collect()
        }
        Schema::Bool => false.into(),
        Schema::Int32 | Schema::Int64 | Schema::Number | Schema::IntOrString => 0.into(),
        Schema::String | Schema::Base64 | Schema::Quantity => "1234".into(),
        _ => Value::Null,
    };
    let odd = json!([null, 1e300, -1, "é", "", [null], {"": null}, true, u64::MAX]);
    if random.chance(0.03) { odd[random.index(9)].clone() } else { fitting }
}

#[test]
fn pruning_changes_nothing_the_second_time() {
    let mut random = Seed(1).stream("prune");
    let (mut accepted, mut refused) = (0, 0);
    for of in table::types(Default::default()).iter().filter(|of| of.api_version().is_some()).flat_map(|of| [of; 10]) {
        let mut document = random_value(of.schema(), 0, &mut random);
        if prune(of.schema(), &mut document).is_err() {
            refused += 1;
            continue;
        }
        accepted += 1;
        let mut again = document.clone();
        assert_eq!(prune(of.schema(), &mut again), Ok(Vec::new()));
        assert_eq!(again, document);
    }
    assert!(accepted > 100 && refused > 100, "{accepted} {refused}");
}

#[test]
fn nulls_are_read_as_go_reads_them() {
    let container = json!({"args": [null], "image": null, "imagee": null});
    let mut pod = json!({"spec": {"containers": [container, null], "nodeSelector": {"a": null}}});
    assert_eq!(prune(Schema::of_kind("v1", "Pod").unwrap(), &mut pod).unwrap(), ["spec.containers[0].imagee"]);
    assert_eq!(pod, json!({"spec": {"containers": [{"args": [""]}, {}], "nodeSelector": {"a": ""}}}));
}
