//! `sim run` and `sim check` with Compose files: `tests/compose/commands.txt` has commands, each
//! followed by its output and exit status. `UPDATE_GOLDENS=1` rewrites the output.

use std::io::Write;
use std::process::Stdio;

use crate::transcript::{self, shown, sim};

#[test]
fn commands_with_compose_files_print_the_expected_output() {
    transcript::check("tests/compose");
}

#[test]
fn standard_input_and_the_shell_are_read_as_by_docker_compose() {
    let mut command = sim("tests/compose", &["run", "-", "--json"]);
    let mut child = command
        .env("SHOP_TAG", "7")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(b"services:\n  web: {image: 'shop/web:$SHOP_TAG'}\n").unwrap();
    let output = child.wait_with_output().unwrap();
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&summary["project"], &summary["held"]), (&"compose".into(), &true.into()));
    assert_eq!(summary["startOrder"], serde_json::json!([["web"]]));
    assert_eq!(shown(&output).lines().last(), Some("status 0"));
}
