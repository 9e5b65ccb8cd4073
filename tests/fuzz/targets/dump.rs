//! No dump causes a panic, a hang or excessive memory use, and the scenario that an import writes
//! is valid. An input is a file of objects or an archive.
#![no_main]

mod mutate;

use clustersim_import::Options;
use libfuzzer_sys::{fuzz_mutator, fuzz_target};

fuzz_target!(|bytes: &[u8]| {
    for mask in [false, true] {
        match clustersim_import::bytes("dump", bytes, &Options { mask, ..Options::default() }) {
            Ok(cluster) => {
                if let Err(errors) = clustersim_scenario::load(&cluster.source, &[]) {
                    panic!("the imported scenario is refused: {}", errors[0]);
                }
            }
            Err(errors) => assert!(!errors.is_empty(), "a rejected input has errors"),
        }
    }
});

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| { mutate::mutate(data, size, max_size, seed) });
