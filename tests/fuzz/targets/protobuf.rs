//! No request body in protobuf causes a panic, a hang or excessive memory use.
#![no_main]

use clustersim_fields::{Schema, check, protobuf};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    for (api_version, kind) in [("v1", "Pod"), ("apiextensions.k8s.io/v1", "CustomResourceDefinition")] {
        let Ok(mut document) = protobuf::decode_as(&[b"k8s\0", bytes].concat(), api_version, kind) else { continue };
        let name = |key: &str| document[key].as_str().expect("a document has its names");
        let schema = Schema::of_kind(name("apiVersion"), name("kind")).expect("the kind is known");
        assert!(check::prune(schema, &mut document).unwrap_or_default().is_empty(), "all fields are known");
    }
});
