//! A manifest means what it means to kubectl.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;

use clustersim_base::random::Seed;
use clustersim_manifest::{Node, parse_manifests};
use serde_json::{Value, json};

use crate::program::isolated;
use crate::runs;
use crate::transcript;

const FOLDER: &str = "tests/manifests";

/// A file of `forms.txt`.
struct Form {
    name: String,
    is_accepted: bool,
    /// The objects that kubectl reads. Null after an error.
    objects: Value,
    text: String,
}

fn forms() -> Vec<Form> {
    let all = std::fs::read_to_string(format!("{FOLDER}/forms.txt")).unwrap();
    let form = |part: &str| {
        let [head, objects, text] = part.splitn(3, '\n').collect::<Vec<_>>()[..] else { panic!("{part}") };
        let (name, answer) = head.split_once(' ').unwrap();
        let text = text.split_once("<EOF>").map_or(format!("{text}\n"), |(text, _)| text.to_owned());
        let signs = [("<TAB>", "\t"), ("<CR>", "\r"), ("<ESC>", "\u{1b}"), ("<BOM>", "\u{feff}")];
        let text = signs.iter().fold(text, |text, (name, sign)| text.replace(name, sign));
        let objects = serde_json::from_str(objects).unwrap();
        Form { name: name.to_owned(), is_accepted: answer == "accepted", objects, text }
    };
    let forms: Vec<Form> = all.trim_end().split("\n=== ").skip(1).map(form).collect();
    assert!(forms.len() > 100);
    forms
}

/// The objects that `sim` reads. Null after an error.
fn ours(text: &str) -> Value {
    let Ok(stream) = parse_manifests("file", text.as_bytes()) else { return Value::Null };
    let objects = |document: Value| document["items"].as_array().cloned().unwrap_or(vec![document]);
    stream.documents.iter().map(Node::to_json).flat_map(objects).collect()
}

/// The objects that the program in `SIM_KUBECTL` reads, without a server. Null after an error.
#[expect(clippy::disallowed_methods, reason = "the variable names the kubectl to compare with")]
fn kubectls(file: &Path) -> Value {
    let mut kubectl = Command::new(std::env::var_os("SIM_KUBECTL").expect("SIM_KUBECTL names a kubectl"));
    kubectl.args(["patch", "--local", "--kubeconfig=/dev/null", "--type=merge", "-p={}", "-o=json", "-f"]).arg(file);
    let output = kubectl.output().unwrap();
    let objects = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>().map(Result::unwrap);
    if output.status.success() { objects.collect() } else { Value::Null }
}

#[test]
fn special_forms_have_the_values_that_kubectl_reads() {
    let differs = |form: &Form| form.is_accepted && ours(&form.text) != form.objects;
    let wrong: Vec<String> =
        forms().into_iter().filter(differs).map(|it| format!("{} {}", it.name, ours(&it.text))).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn special_forms_are_accepted_if_kubectl_applies_them() {
    let (folder, mut wrong) = (tempfile::tempdir().unwrap(), String::new());
    for Form { name, is_accepted, text, .. } in forms() {
        std::fs::write(folder.path().join(&name), text).unwrap();
        let output = isolated(folder.path().to_str().unwrap(), &["check", &name]).output().unwrap();
        if output.status.code() != Some(if is_accepted { 0 } else { 2 }) {
            write!(wrong, "{name}: {}", transcript::shown(&output)).unwrap();
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn a_real_kubectl_reads_the_special_forms_as_recorded() {
    let folder = tempfile::tempdir().unwrap();
    for Form { name, objects, text, .. } in forms() {
        std::fs::write(folder.path().join(&name), text).unwrap();
        assert_eq!(kubectls(&folder.path().join(&name)), objects, "{name}");
    }
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn a_real_kubectl_reads_random_scalars_as_sim_does() {
    const PARTS: [&str; 20] =
        ["0", "0", "1", "7", "9", "12", "_", ".", "+", "-", "e", "E", "x", "o", "b", "F", ":", "y", "n", "on"];
    let mut stream = Seed(1).stream("scalars");
    let mut scalar = || (0..=stream.below(5)).map(|_| PARTS[stream.below(20) as usize]).collect::<String>();
    let scalars: Vec<String> = (0..20_000).map(|_| scalar()).filter(|it| !it.ends_with(':') && it != "-").collect();
    let items: String = scalars.iter().map(|scalar| format!("- {scalar}\n")).collect();
    let text = format!("apiVersion: example.com/v1\nkind: Scalars\nmetadata: {{name: a}}\nspec:\n{items}");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, &text).unwrap();
    let (theirs, ours) = (kubectls(file.path()), ours(&text));
    for (index, scalar) in scalars.iter().enumerate() {
        let (theirs, ours) = (&theirs[0]["spec"][index], &ours[0]["spec"][index]);
        // Beyond 64 bits, only the type matters: no field takes such a number.
        let is_huge = |value: &Value| value.as_f64().is_some_and(|it| it.abs() > 9e15 || it.abs() < 1e-15 && it != 0.0);
        assert!(
            !ours.is_null() && (ours == theirs || is_huge(ours) && is_huge(theirs)),
            "{scalar}: {ours}, not {theirs}"
        );
    }
}

#[test]
fn commands_name_what_kubectl_refuses_or_drops() {
    transcript::check(FOLDER);
}

#[test]
fn the_saved_scenario_refuses_the_same_objects() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let run = |arguments: &[&str]| isolated(FOLDER, &["run", "--quiet"]).args(arguments).output().unwrap();
    let first = run(&["removed-version.yaml", "--no-plots", "--out", out]);
    let again = run(&[&format!("{out}/scenario.json"), "--no-output"]);
    assert!(first.stdout.starts_with(b"digest "));
    assert_eq!((first.status.code(), again.status.code(), first.stdout), (Some(1), Some(1), again.stdout));
}

#[test]
fn a_scenario_keeps_the_core_schema_and_its_files_are_read_as_by_kubectl() {
    let loaded =
        clustersim_scenario::load(&clustersim_scenario::find(&format!("{FOLDER}/scenario.yaml")).unwrap(), &[]);
    let pods: Vec<Value> = loaded.unwrap().plan.manifests().map(|pod| pod.to_json()).collect();
    let read = |pod: &Value| json!([pod["metadata"]["name"], pod["spec"]["terminationGracePeriodSeconds"]]);
    assert_eq!(pods.iter().map(read).collect::<Value>(), json!([["no", 10], ["merged", 8]]));
}

#[test]
fn a_dump_is_read_as_by_kubectl() {
    let dump = std::fs::read(format!("{FOLDER}/dump.yaml")).unwrap();
    let cluster = clustersim_import::bytes("dump.yaml", &dump, &Default::default()).unwrap();
    let plan = runs::load_source(&cluster.source, &[]).plan;
    let spec = |name: &str| plan.manifests().find(|it| it.meta().name == name).unwrap().to_json()["spec"].clone();
    assert_eq!((&spec("yaml")["paused"], &spec("yaml")["replicas"]), (&json!(true), &json!(8)));
    assert_eq!(spec("yaml")["template"]["metadata"]["labels"], json!({"app": "yaml"}));
    assert_eq!(spec("json")["replicas"], 10);
}
