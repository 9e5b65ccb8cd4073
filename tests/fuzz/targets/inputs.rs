//! Any input file gives a plan, or errors with their places. It never causes a panic, a hang or
//! excessive memory use.
//!
//! An input is a scenario or a manifest, in JSON or YAML. Half of the mutations are libFuzzer's own
//! mutations of bytes. The others keep the file's structure (`mutate`): they replace a value by an
//! extreme one, a misplaced one, or another part of the same file. Most of these inputs pass the
//! parser and the schema, and reach the checks of references, units and limits.
#![no_main]

mod mutate;

use clustersim_manifest::{Errors, InputError, Syntax};
use clustersim_scenario::Source;
use libfuzzer_sys::{fuzz_mutator, fuzz_target};

/// The largest count of machines, or of copies of a manifest, in an input. Up to 100,000 are valid,
/// but take seconds, which the fuzzer would report as slow.
const MOST: u64 = 5_000;

fuzz_target!(|text: &[u8]| {
    if is_large(text) {
        return;
    }
    let source = Source { file: "input".to_owned(), text: text.to_vec(), folder: None };
    match clustersim_scenario::load(&source, &[]) {
        Ok(loaded) => {
            // The resolved scenario must be valid, too.
            let again = Source { file: "scenario.json".to_owned(), text: loaded.resolved.into_bytes(), folder: None };
            if let Err(errors) = clustersim_scenario::load(&again, &[]) {
                panic!("the resolved scenario is refused: {}", errors[0]);
            }
        }
        Err(errors) => pointed(&errors),
    }
    let mut errors = Errors::default();
    match clustersim_manifest::parse_on("input", text, Syntax::of("input", text), &mut errors) {
        Ok(documents) => {
            for document in &documents {
                let read = clustersim_scenario::manifests::objects("input", document, &clustersim_manifest::Path::default(), &mut errors);
                for warning in &read.warnings {
                    assert!(warning.place.is_some(), "no place: {warning}");
                }
            }
            if !errors.is_empty() {
                pointed(&errors.into_vec());
            }
        }
        Err(error) => pointed(&[error]),
    }
    if let Ok(stream) = clustersim_manifest::parse_manifests("input", text) {
        for document in &stream.documents {
            clustersim_scenario::manifests::objects("input", document, &clustersim_manifest::Path::default(), &mut Errors::default());
        }
    }
});

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| { mutate::mutate(data, size, max_size, seed) });

fn is_large(text: &[u8]) -> bool {
    let documents = clustersim_manifest::parse("input", text, Syntax::of("input", text)).unwrap_or_default();
    documents.iter().any(|document| largest(&document.to_json()) > MOST)
}

fn largest(value: &serde_json::Value) -> u64 {
    match value {
        serde_json::Value::Array(items) => items.iter().map(largest).max().unwrap_or(0),
        serde_json::Value::Object(fields) => {
            let own = ["count", "copies"].iter().filter_map(|name| fields.get(*name)?.as_u64()).max().unwrap_or(0);
            // Counts beyond the limit are rejected, so they cost no time.
            let own = if own > 100_000 { 0 } else { own };
            fields.values().map(largest).max().unwrap_or(0).max(own)
        }
        _ => 0,
    }
}

/// Checks that every error has a file, line and column, except errors about the whole file.
fn pointed(errors: &[InputError]) {
    assert!(!errors.is_empty(), "a rejected input has errors");
    for error in errors {
        let whole = ["the file has", "the file is empty", "and "].iter().any(|start| error.message.starts_with(start));
        assert!(error.place.is_some() || whole, "no place: {error}");
        assert!(error.message.len() < 1_000, "{} bytes of message", error.message.len());
    }
}
