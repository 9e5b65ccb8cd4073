//! Files that people share hold no value of a Secret, and still give the same run.

mod everywhere;

use std::fs;
use std::path::Path;

use crate::program::{complaints, printed, sim, status};
use crate::runs::for_each;

/// A folder with the scenario of `tests/secrets` in `in/`. `mark` replaces the `ZQ` of its values.
fn planted(mark: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir_all(folder.path().join("out")).unwrap();
    fs::create_dir_all(folder.path().join("in")).unwrap();
    for name in ["scenario.yaml", "listed.yaml"] {
        let text = fs::read_to_string(Path::new("tests/secrets").join(name)).unwrap();
        fs::write(folder.path().join("in").join(name), text.replace("ZQ", mark)).unwrap();
    }
    folder
}

/// Both outputs of a command that has read its input.
fn both_outputs(folder: &Path, line: &str) -> String {
    let output = sim(folder, &line.split(' ').collect::<Vec<_>>());
    assert!([0, 1, 4].contains(&status(&output)), "{line}: {}", complaints(&output));
    format!("{}{}", complaints(&output), printed(&output))
}

/// The files below a folder with their contents, after decompression. Pictures are left out.
fn contents(folder: &Path) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() {
            found.extend(contents(&path));
        } else if name.ends_with(".html") {
            // The page of a sweep has its text, and no packed data.
            let html = fs::read_to_string(&path).unwrap();
            found.push((name, if html.contains("<script") { crate::page::unpacked(&path) } else { html }));
        } else if !name.ends_with(".png") {
            let bytes = fs::read(&path).unwrap();
            let bytes = zstd::decode_all(&bytes[..]).unwrap_or(bytes);
            found.push((name, String::from_utf8_lossy(&bytes).into_owned()));
        }
    }
    found.sort();
    found
}

#[test]
fn a_run_folder_gives_the_same_run_again() {
    let folder = planted("ZQ");
    let run = |scenario: &str, out: &str| {
        both_outputs(folder.path(), &format!("run {scenario} --no-plots --out {out}"));
        contents(&folder.path().join(out))
    };
    assert!(run("in/scenario.yaml", "one") == run("one/scenario.json", "two"));
    let pods = both_outputs(
        folder.path(),
        "get one/scenario.json pods --at 45s -o name --field-selector status.phase=Running",
    );
    assert_eq!(pods, "pod/early\n");
}

#[test]
fn no_saved_digest_can_confirm_a_guess() {
    let saved = for_each(&["ZQ", "YP"], |mark| {
        let folder = planted(mark);
        both_outputs(folder.path(), "run in/scenario.yaml --no-plots --out out/run");
        both_outputs(folder.path(), "sweep in/scenario.yaml --seeds 1..3 --shard 1/2 --out out/sweep");
        both_outputs(folder.path(), "regress in/scenario.yaml --baselines out --bless --digest");
        contents(&folder.path().join("out"))
    });
    assert!(saved[0].len() > 8);
    saved[0].iter().zip(&saved[1]).for_each(|(one, other)| assert!(one == other, "{}", one.0));
}

#[test]
fn a_credential_outside_of_a_secret_is_named_when_it_is_saved() {
    let folder = tempfile::tempdir().unwrap();
    let env = "[{name: DB_PW, value: ZQplain}, {name: PASSWORD_FILE, value: /run/a}, {name: TOKEN, value: ''}]";
    let pod = format!(
        "kind: Pod\napiVersion: v1\nmetadata: {{name: a}}\nspec: {{containers: [{{name: a, image: a, env: {env}}}]}}"
    );
    fs::write(folder.path().join("pod.yaml"), pod).unwrap();
    let run = |option: &str| both_outputs(folder.path(), &format!("run pod.yaml --until 1s {option}"));
    assert!(run("--no-plots").contains("which may be secret: DB_PW\n"));
    assert!(!run("--no-output").contains("DB_PW"));
}
