//! `sim run` and `sim check` with Compose files: `tests/compose/commands.txt` has commands, each
//! followed by its output and exit status. `UPDATE_GOLDENS=1` rewrites the output.

use std::io::Write;
use std::process::Stdio;

use crate::program::isolated;
use crate::transcript::{self, shown};

#[test]
fn commands_with_compose_files_print_the_expected_output() {
    transcript::check("tests/compose");
}

#[test]
fn standard_input_and_the_shell_are_read_as_by_docker_compose() {
    let mut command = isolated("tests/compose", &["run", "-", "--json"]);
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

#[test]
fn no_output_has_a_planted_value_and_the_run_folder_replays() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let has_value = |bytes: &[u8]| bytes.windows(2).any(|pair| pair == b"ZQ");
    let printed = |arguments: &[&str]| {
        let output = isolated("tests/compose/planted", arguments).env("SHELL_SECRET", "ZQshell").output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", shown(&output));
        let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        // The random name of the folder can have the two letters.
        assert!(!has_value(text.replace(out, "").as_bytes()), "{arguments:?}: {text}");
        text
    };
    for command in ["check .", "run .", "run . --json", "explain . *", "explain . db --json", "check scenario.json"] {
        printed(&command.split(' ').collect::<Vec<_>>());
    }
    let first = printed(&["run", "scenario.json", "--out", out]);
    assert!(first.contains("the run needs the values of PAUSE, TAG, so its folder and reports hold them"), "{first}");
    let files: Vec<_> = std::fs::read_dir(out).unwrap().map(|entry| entry.unwrap().path()).collect();
    assert!(files.len() >= 5, "{files:?}");
    for file in files {
        let bytes = std::fs::read(&file).unwrap();
        // Two bytes can occur by chance in compressed data.
        let plain = match file.extension().unwrap().to_str() {
            Some("zst") => zstd::decode_all(&bytes[..]).unwrap(),
            Some("html") => crate::page::unpacked(&file).into_bytes(),
            Some("png") => continue,
            _ => bytes,
        };
        let is_value = |three: &[u8]| has_value(&three[..2]) && three[2].is_ascii_lowercase();
        assert!(!plain.windows(3).any(is_value), "{}", file.display());
    }
    let second = printed(&["run", &format!("{out}/scenario.json"), "--no-output"]);
    let digest = |text: &str| text.lines().find(|line| line.starts_with("digest ")).unwrap().to_owned();
    assert_eq!(digest(&first), digest(&second));
}
