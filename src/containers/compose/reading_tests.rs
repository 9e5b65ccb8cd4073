//! Reading Compose files and files of variables: recorded verdicts of Docker Compose, limits, the
//! values that a project keeps, and properties of random files.

use std::cell::Cell;
use std::io::ErrorKind;

use clustersim_base::SortedMap;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::dotenv::{self, Format, Variables};
use super::limits::Budget;
use super::{Project, Request, load, load_texts};

type Files = SortedMap<String, String>;

fn files(pairs: &[(&str, &str)]) -> Files {
    pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

fn joined(errors: Vec<clustersim_manifest::InputError>) -> String {
    errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// Loads a folder, and counts the files that were opened.
fn counted(files: &Files) -> (Result<Project, String>, usize) {
    let opened = Cell::new(0);
    let read = |path: &str| match files.get(path) {
        Some(text) => {
            opened.set(opened.get() + 1);
            Ok(text.as_bytes().to_vec())
        }
        None if path == "." || files.keys().any(|file| file.starts_with(&format!("{path}/"))) => {
            Err(ErrorKind::IsADirectory.into())
        }
        None => Err(ErrorKind::NotFound.into()),
    };
    let found = super::find::in_folder(".", &|file| files.contains_key(file));
    let request = Request { files: found, folder_name: "shop".to_owned(), ..Request::default() };
    (load(&request, &read, &|_| None).map_err(joined), opened.get())
}

fn service(keys: &str, env: &str) -> Result<Project, String> {
    load_texts(format!("services:\n  a: {{image: x, {keys}}}\n").as_bytes(), env.as_bytes()).map_err(joined)
}

fn variables(text: &[u8], format: Format) -> Result<Variables, clustersim_manifest::InputError> {
    dotenv::parse((".env", text), format, &mut |_| None, &Budget::default())
}

/// Each line of the file has the answer of `docker compose config` 5.5 to some files: whether it
/// accepted them, and the variables of `a.env`. `differs` says why the simulator decides otherwise.
#[test]
fn files_are_accepted_and_refused_as_by_docker_compose() {
    let text = std::fs::read_to_string(clustersim_test_support::repository().join("tests/compose/forms.jsonl"));
    let (text, mut wrong) = (text.unwrap(), Vec::new());
    assert!(text.lines().count() > 400);
    for line in text.lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let files: Files = serde_json::from_value(case["files"].clone()).unwrap();
        let found = counted(&files).0;
        if found.is_ok() != ((case["accepted"] == true) ^ case.get("differs").is_some()) {
            wrong.push(format!("{line}\n  {:?}", found.err()));
        } else if let Some(expected) = case.get("variables") {
            let format = if files["compose.yaml"].contains("raw") { Format::Raw } else { Format::Usual };
            let mut found = variables(files["a.env"].as_bytes(), format).unwrap();
            // Nothing can refer to a value without a name, so the recording leaves it out.
            found.remove("");
            let found = json!(found);
            wrong.extend((found != *expected).then(|| format!("{line}\n  {found}")));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_service_of_an_included_file_can_be_overridden() {
    let files = files(&[
        ("compose.yaml", "include: [db.yaml]\nservices:\n  db: {restart: always, pre_start: [{command: migrate}]}"),
        ("db.yaml", "services:\n  db: {image: 'postgres:18', restart: 'no'}"),
        (".env/pyvenv.cfg", "home = x"),
    ]);
    let db = counted(&files).0.unwrap().services.remove(0);
    assert_eq!((db.image.as_deref(), db.restart), (Some("postgres:18"), crate::docker::spec::RestartPolicy::Always));
}

/// `compose.yaml` and the files `1.yaml` and so on. Each has the text that `link` makes of the name
/// of the next file.
fn chain(length: usize, link: impl Fn(&str) -> String) -> Files {
    let name = |number| if number == 0 { "compose.yaml".to_owned() } else { format!("{number}.yaml") };
    let links = (0..length).map(|number| (name(number), link(&name(number + 1))));
    links.chain([(name(length), "services: {a: {image: x}, b: {image: x}}".to_owned())]).collect()
}

#[test]
fn each_file_is_read_once_however_often_it_is_named() {
    let including = chain(30, |next| format!("include: [{next}, {next}]"));
    let extending = chain(30, |next| {
        format!(
            "services: {{a: {{extends: {{file: {next}, service: a}}}}, b: {{extends: {{file: {next}, service: a}}}}}}"
        )
    });
    for files in [including, extending] {
        let (project, opened) = counted(&files);
        assert_eq!((project.unwrap().services.len(), opened), (2, 31));
    }
}

#[test]
fn a_refusal_names_its_limit() {
    let nested = |depth: usize| format!("hostname: '{}x{}'", "${A:-".repeat(depth), "}".repeat(depth));
    let growing = format!("A=xxxxxxxxxx\n{}", "A=$A$A$A$A$A$A$A$A$A$A\n".repeat(12));
    let large = format!("A={}", "x".repeat(1 << 19));
    let ranges: Vec<String> = (1..=5).map(|host| format!("'127.0.0.{host}:1-65535:1-65535'")).collect();
    let aliases: String = (1..12).map(|n| format!("x-{n}: &a{n} [{}], ", format!("*a{}, ", n - 1).repeat(9))).collect();
    let cases = [
        (service(&nested(101), ""), "nested deeper than the limit of 100"),
        (service("", &growing), ".env:7:3: A makes the text longer than the limit of 1 MiB"),
        (service(&format!("command: [{}]", "$A, ".repeat(100)), &large), "the limit of 32 MiB of text"),
        (service("", &"#".repeat((8 << 20) + 1)), "larger than the limit of 8 MiB"),
        (service(&format!("ports: [{}]", ranges.join(", ")), ""), "more ports than the limit of 300000"),
        (service(&format!("x-0: &a0 a, {aliases}"), ""), "the limit of 1000000"),
        (counted(&chain(52, |next| format!("include: [{next}]"))).0, "more than 50 files include each other"),
    ];
    for (found, expected) in cases {
        let error = found.err().unwrap_or_default();
        assert!(error.contains(expected), "{expected}: {error}");
    }
    assert!(service(&nested(100), "").is_ok());
    assert_eq!(service("ports: ['10000-60000:10000-60000/udp']", "").unwrap().services[0].ports.len(), 50_001);
}

#[test]
fn a_command_keeps_only_the_values_that_decide_how_it_runs() {
    let env = "PW=hunter2\nPIN=1234\nT=5\nLINE=sleep 9 && login hunter2\n";
    let cases: [(&str, &str, &[&str]); 5] = [
        ("redis-server --requirepass $PW", "redis-server --requirepass %PW%", &[]),
        ("unlock $PIN", "unlock %PIN%", &[]),
        ("sleep $T", "sleep 5", &["T"]),
        ("sh -c 'echo $PIN; exit $T'", "sh -c echo %PIN%; exit 5", &["T"]),
        ("sh -c '$LINE'", "sh -c sleep 9 && %LINE% %LINE%", &[]),
    ];
    for (command, expected, kept) in cases {
        let project = service(&format!("command: \"{command}\""), env).unwrap();
        assert_eq!(project.services[0].command.as_ref().unwrap().join(" "), expected);
        assert_eq!(project.kept_variables, kept, "{command}");
    }
}

#[test]
fn the_variables_whose_values_stay_are_named() {
    let text = "services:
  a:
    image: x:$TAG
    build: ./$FOLDER
    ports: ['$PORT:80']
    environment: {A: $PW}
    volumes: ['$VOLUME:/$PW', {type: volume, source: $OTHER, target: /b}]
volumes: {data: , more: }";
    let project = load_texts(text.as_bytes(), b"TAG=1\nFOLDER=./a\nPORT=81\nPW=hunter2\nVOLUME=data\nOTHER=more");
    assert_eq!(project.unwrap().kept_variables, ["FOLDER", "OTHER", "PORT", "TAG", "VOLUME"]);
}

#[test]
fn errors_quote_no_value() {
    for keys in ["mem_limit: $PW", "ports: ['80:$PW']", "restart: $PW", "volumes: ['$PW:/a']", "env_file: $PW"] {
        let error = service(keys, "PW=hunter2").unwrap_err();
        assert!(error.contains("%PW%") && !error.contains("hunter"), "{error}");
    }
}

/// Valid settings of a service. `$S` is a secret, and the others are needed.
const SETTINGS: [&str; 24] = [
    "image: y:$N",
    "command: run $S $$S",
    "command: [sh, -c, 'sleep $N; echo ${S:-x}']",
    "entrypoint: ['$S']",
    "environment: [A=$S, $S]",
    "environment: !override {A: '${S:+$S}'}",
    "labels: {a: $S}",
    "hostname: $S",
    "healthcheck: {test: 'probe $S', interval: '${N}s'}",
    "healthcheck: !reset null",
    "ports: ['$N-9']",
    "ports: [{target: $N, name: $S}]",
    "volumes: ['data:/$S', './$S:/b']",
    "networks: {back: {aliases: [$S]}}",
    "networks: [back]",
    "depends_on: [db]",
    "depends_on: {db: {condition: service_healthy}}",
    "extends: db",
    "scale: $N",
    "restart: on-failure:$N",
    "profiles: [$S]",
    "pre_start: [{command: [migrate, $S], environment: [A=$S]}]",
    "build: {context: 'https://$S@example.com/a.git', args: [A=$S]}",
    "x-sim: {readyAfter: '${N}s', needs: [db]}",
];
const ENV: &[u8] = b"S=hunter2\nN=3\n";

/// Up to three documents, each of which adds settings to the same service.
fn compose_file() -> impl Strategy<Value = String> {
    prop::collection::vec(prop::sample::subsequence(SETTINGS.to_vec(), 1..6), 1..4).prop_map(|documents| {
        let mut text = "services: {a: {image: x}, db: {image: x}}\nnetworks: {back: }\nvolumes: {data: }\n".to_owned();
        for mut settings in documents {
            settings.dedup_by_key(|setting| setting.split(':').next());
            text += &format!("---\nservices:\n  db: {{image: x}}\n  a:\n    {}\n", settings.join("\n    "));
        }
        text
    })
}

fn noise(parts: usize) -> impl Strategy<Value = Vec<u8>> {
    const PARTS: [&str; 28] = [
        "A", "S", "=", "=", "\n", "\n", "\r", " ", "\"", "'", "\\", "\\0", "$", "${", "}", "{", ":-", ":?", "+", "#",
        ":", "export ", "é", "7", "[", "&a ", "*a", "-",
    ];
    let part = prop_oneof![
        20 => prop::sample::select(&PARTS[..]).prop_map(|part| part.as_bytes().to_vec()),
        1 => any::<u8>().prop_map(|byte| vec![byte]),
    ];
    prop::collection::vec(part, 0..parts).prop_map(|parts| parts.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_saved_project_has_no_secret_and_reads_as_the_same(text in compose_file()) {
        let first = load_texts(text.as_bytes(), ENV).map_err(|errors| TestCaseError::fail(joined(errors)))?;
        let shown = format!("{first:?}");
        prop_assert!(!shown.contains("hunter2"), "{}", shown);
        let second = load_texts(first.resolved.to_string().as_bytes(), b"").unwrap();
        prop_assert_eq!(&second.resolved, &first.resolved);
        prop_assert_eq!(second.start_order(), first.start_order());
    }

    #[test]
    fn a_damaged_compose_file_is_read_or_refused_with_its_name(
        text in compose_file(), at in any::<prop::sample::Index>(), cut in 0..4usize, added in noise(4),
    ) {
        let mut text = text.into_bytes();
        let at = at.index(text.len());
        text.splice(at..text.len().min(at + cut), added);
        match load_texts(&text, ENV) {
            Ok(project) => prop_assert!(load_texts(project.resolved.to_string().as_bytes(), b"").is_ok()),
            Err(errors) => prop_assert!(!errors.is_empty() && errors.iter().all(|it| it.file == "compose.yaml")),
        }
    }

    #[test]
    fn an_error_in_a_file_of_variables_points_into_the_file(text in noise(24)) {
        let lines = text.iter().filter(|byte| matches!(byte, b'\n' | b'\r')).count() as u32 + 1;
        for error in [Format::Usual, Format::Raw].into_iter().filter_map(|format| variables(&text, format).err()) {
            prop_assert!(error.file == ".env" && error.place.is_none_or(|place| place.line <= lines), "{}", error);
        }
    }

    #[test]
    fn a_quoted_value_is_read_back(
        values in prop::collection::btree_map("[A-Z][A-Z0-9_]{0,4}", "[ -~é\n\t]{0,12}", 0..5),
    ) {
        let escaped = |value: &str| value.replace('\\', "\\\\").replace('"', "\\\"").replace('$', "\\$");
        let text: String = values.iter().map(|(name, value)| format!("{name}=\"{}\" # a\n", escaped(value))).collect();
        prop_assert_eq!(json!(variables(text.as_bytes(), Format::Usual).unwrap()), json!(values));
    }
}
