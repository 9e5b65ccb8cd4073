//! Helpers that the unit tests of several crates share.

pub mod upstream_cases;

use std::path::Path;

/// The top folder of the repository. Recorded data is below its `tests/`.
pub fn repository() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}
