//! Scenarios in which scripts use images, volumes and the network. Each file has its expectations.

use std::fs;

use crate::program::{complaints, printed, sim, status};
use crate::runs::for_each;

#[test]
fn each_scenario_holds_and_gives_the_same_bytes_twice() {
    let files = Vec::from_iter(fs::read_dir("tests/shell/scenarios").unwrap().map(|entry| entry.unwrap().path()));
    assert!(!files.is_empty());
    for_each(&files, |file| {
        let [first, second] = [(); 2].map(|()| sim(".", &["run", file.to_str().unwrap(), "--no-output"]));
        assert_eq!(status(&first), 0, "{}{}", printed(&first), complaints(&first));
        assert!(printed(&first).contains('✓') && printed(&first) == printed(&second), "{}", file.display());
    });
}
