//! Questions of users about small contexts: what a change rebuilds, and why.

use std::path::Path;
use std::process::Command;

use clustersim_base::Duration;

use super::change::Kept;
use super::question::{Change, Question};
use super::{Builder, Options};

const TWO_STAGES: &str = "\
FROM rust:1.95 AS build
WORKDIR /src
COPY Cargo.toml .
RUN cargo fetch
COPY . .
RUN cargo build
FROM debian:12
ARG VERSION=1
COPY --from=build /src/app /app
COPY --link config /etc/config
RUN /app --check
CMD [\"/app\"]
";

/// A folder with files, as `NAME`, `TEXT`.
fn context(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a temporary folder");
    write(folder.path(), files);
    folder
}

fn write(folder: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().expect("the file is in a folder")).expect("the folder is writable");
        std::fs::write(path, text).expect("the folder is writable");
    }
}

fn question(folder: &Path, change: Change) -> Question {
    Question {
        context: folder.to_owned(),
        dockerfile: folder.join("Dockerfile"),
        options: Options::default(),
        change,
        kept: Kept::Everything,
        images: Vec::new(),
        times: None,
        assumed: Duration::from_secs(60),
        cache: None,
    }
}

fn change(name: &str) -> Change {
    Change::Files(vec![name.to_owned()])
}

/// The status of each step: `c`ached, `r`ebuilt, or `?` if that depends on an output.
fn fates(question: &Question) -> String {
    let answer = question.answer().unwrap_or_else(|errors| panic!("{}", errors[0]));
    let steps = answer.json["steps"].as_array().expect("steps").clone();
    let letter = |status: &str| match status {
        "cached" => 'c',
        "rebuilt" => 'r',
        _ => '?',
    };
    steps.iter().map(|step| letter(step["status"].as_str().expect("a status"))).collect()
}

fn rust_project() -> tempfile::TempDir {
    context(&[
        ("Dockerfile", TWO_STAGES),
        (".dockerignore", "*.md\nDockerfile\n"),
        ("Cargo.toml", "[package]"),
        ("src/main.rs", "fn main() {}"),
        ("config", "a=1"),
        ("README.md", "read me"),
    ])
}

#[test]
fn a_changed_file_rebuilds_what_uses_it() {
    let folder = rust_project();
    let of = |name: &str| fates(&question(folder.path(), change(name)));
    assert_eq!(of("src/main.rs"), "ccccrrc?c?");
    assert_eq!(of("src"), "ccccrrc?c?");
    assert_eq!(of("Cargo.toml"), "ccrrrrc?c?");
    // A linked layer does not depend on the one below it, but the step after both does.
    assert_eq!(of("config"), "ccccrrc?rr");
    assert_eq!(of("README.md"), "cccccccccc");
    assert_eq!(of("Dockerfile"), "cccccccccc");
}

#[test]
fn the_answer_begins_with_the_reason() {
    let folder = rust_project();
    let text = question(folder.path(), change("src/main.rs")).answer().expect("the context is valid").text;
    let lines: Vec<&str> = text.lines().take(5).collect();
    assert_eq!(
        lines,
        [
            "Rebuilt from step 5 of 6 of stage build, COPY . . (src/main.rs changed): 1 min (assumed)",
            "Only if the output of step 6 of 6 of stage build changes: step 2 of 4 of stage-1, \
             COPY --from=build /src/app /app: 1 min (assumed)",
            "Upload: 12 B to the builder; new layers to a registry: size unknown",
            "Base image rust:1.95: size and config unknown (--image FILE)",
            "Base image debian:12: size and config unknown (--image FILE)",
        ]
    );
    let text = question(folder.path(), change("README.md")).answer().expect("the context is valid").text;
    assert!(text.starts_with("Nothing is rebuilt\nREADME.md is left out by .dockerignore (\"*.md\")"), "{text}");
}

#[test]
fn a_certain_reason_is_named_before_a_possible_one() {
    let dockerfile = "FROM a AS build\nCOPY . .\nRUN make\nFROM b\nCOPY root /\nCOPY --from=build /out /out\n";
    let folder = context(&[("Dockerfile", dockerfile), ("root/etc/a", "1")]);
    let text = question(folder.path(), change("root")).answer().expect("the context is valid").text;
    let last = text.lines().last().expect("a line");
    assert!(last.contains("rebuilt") && last.ends_with("after step 2 of 3 of stage-1"), "{last}");
}

#[test]
fn each_stage_that_is_rebuilt_has_a_line() {
    let dockerfile = "FROM a AS base\nCOPY . .\nRUN one\nFROM base\nRUN two\nRUN three\n";
    let folder = context(&[("Dockerfile", dockerfile)]);
    let text = question(folder.path(), change("Dockerfile")).answer().expect("the context is valid").text;
    let lines: Vec<&str> = text.lines().take(2).collect();
    assert!(lines[0].ends_with("COPY . . (Dockerfile changed): 1 min (assumed)"), "{text}");
    let second = "Rebuilt from step 1 of 2 of stage-1, RUN two (after step 3 of 3 of stage base): 2 min (assumed)";
    assert_eq!(lines[1], second);
}

#[test]
fn a_registry_has_only_the_layers_of_the_image() {
    let folder = rust_project();
    let ask = |name: &str, kept| fates(&Question { kept, ..question(folder.path(), change(name)) });
    assert_eq!(ask("src/main.rs", Kept::Image), "crrrrrc?c?");
    assert_eq!(ask("README.md", Kept::Image), "cccccccccc");
}

#[test]
fn the_classic_builder_rebuilds_all_that_follows() {
    let dockerfile = "FROM a\nCOPY a /a\nLABEL x=1\nCOPY b /b\nENV y=1\n";
    let folder = context(&[("Dockerfile", dockerfile), ("a", "1"), ("b", "2")]);
    let classic = Options { builder: Builder::Classic, ..Options::default() };
    let ask = |name: &str| fates(&Question { options: classic.clone(), ..question(folder.path(), change(name)) });
    assert_eq!((ask("a").as_str(), ask("b").as_str()), ("crrrr", "cccrr"));
}

#[test]
fn triggers_of_a_base_image_belong_to_from() {
    let dockerfile = "FROM a AS base\nONBUILD COPY a /a\nFROM base\nCOPY b /b\n";
    let folder = context(&[("Dockerfile", dockerfile), ("a", "1"), ("b", "2")]);
    let ask = |builder, name: &str| {
        let options = Options { builder, ..Options::default() };
        fates(&Question { options, ..question(folder.path(), change(name)) })
    };
    assert_eq!((ask(Builder::BuildKit, "a").as_str(), ask(Builder::BuildKit, "b").as_str()), ("crr", "ccr"));
    assert_eq!((ask(Builder::Classic, "a").as_str(), ask(Builder::Classic, "b").as_str()), ("ccrr", "cccr"));
}

#[test]
fn stages_without_commands_are_known_exactly() {
    let dockerfile = "FROM scratch AS files\nCOPY a b /\nFROM scratch\nCOPY --from=files /b /b\n";
    let folder = context(&[("Dockerfile", dockerfile), ("a", "1"), ("b", "2")]);
    let of = |name: &str| fates(&question(folder.path(), change(name)));
    assert_eq!((of("a").as_str(), of("b").as_str()), ("rc", "rr"));
}

#[test]
fn changes_since_a_revision_are_compared() {
    let folder = rust_project();
    let git = |arguments: &[&str]| {
        let identity = ["-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "commit.gpgsign=false"];
        let done = Command::new("git").arg("-C").arg(folder.path()).args(identity).args(arguments).output();
        assert!(done.expect("git runs").status.success(), "{arguments:?}");
    };
    git(&["init", "--quiet"]);
    git(&["add", "--all"]);
    git(&["commit", "--quiet", "--message", "first"]);
    let since = || question(folder.path(), Change::Since("HEAD".to_owned()));
    assert_eq!(fates(&since()), "cccccccccc");
    write(folder.path(), &[("src/new.rs", "")]);
    assert_eq!(fates(&since()), "ccccrrc?c?");
    write(folder.path(), &[("Dockerfile", &TWO_STAGES.replace("VERSION=1", "VERSION=2"))]);
    git(&["add", "src"]);
    git(&["commit", "--quiet", "--message", "second"]);
    let text = since().answer().expect("the context is valid").text;
    assert!(text.starts_with("Rebuilt from step 4 of 4 of stage-1, RUN /app --check (VERSION changed)"), "{text}");
    let wrong = question(folder.path(), Change::Since("--all".to_owned())).answer().err().expect("no revision");
    assert_eq!(wrong[0].to_string(), "--since: \"--all\" is not a revision of the repository");
}

#[test]
fn errors_name_the_line_and_the_reason() {
    let error = |dockerfile: &str| {
        let folder = context(&[("Dockerfile", dockerfile), ("main.rs", ""), ("a.log", ""), (".dockerignore", "*.log")]);
        let error = question(folder.path(), Change::None).answer().err().expect("the file is wrong")[0].to_string();
        error.rsplit_once("/Dockerfile").expect("the error names the file").1.to_owned()
    };
    assert_eq!(error("FROM a\nCOPPY a b"), ":2:1: unknown instruction: COPPY (did you mean \"COPY\"?)");
    assert_eq!(
        error("FROM a\nCOPY main.r /"),
        ":2:1: failed to compute cache key: \"/main.r\": not found (did you mean \"main.rs\"?)"
    );
    assert_eq!(
        error("FROM a\nCOPY a.log /"),
        ":2:1: failed to compute cache key: \"/a.log\": not found (.dockerignore leaves it out: \"*.log\")"
    );
    let circle = "FROM a AS b\nCOPY --from=c / /\nFROM a AS c\nCOPY --from=b / /";
    assert_eq!(error(circle), ":4:1: circular dependency detected on stage: b");
}

proptest::proptest! {
    /// No Dockerfile causes a panic, whatever its lines are.
    #[test]
    fn no_dockerfile_causes_a_panic(lines in proptest::collection::vec(line(), 0..12)) {
        let folder = context(&[("Dockerfile", &lines.join("\n")), ("a", "1"), ("d/b", "2")]);
        for builder in [Builder::BuildKit, Builder::Classic] {
            let options = Options { builder, ..Options::default() };
            let _ = Question { options, ..question(folder.path(), change("a")) }.answer();
        }
    }
}

fn line() -> impl proptest::strategy::Strategy<Value = String> {
    use proptest::prelude::*;
    let name = prop::sample::select(vec![
        "FROM",
        "FROM scratch",
        "FROM a AS b",
        "RUN",
        "COPY",
        "COPY --from=b",
        "COPY --from=0",
        "ADD",
        "ENV",
        "ARG",
        "LABEL",
        "EXPOSE",
        "HEALTHCHECK CMD",
        "WORKDIR",
        "VOLUME",
        "USER",
        "SHELL",
        "ONBUILD COPY",
        "ONBUILD",
        "CMD",
        "# escape=",
        "RUN --mount=",
        "COPY --chmod=",
        "",
    ]);
    let rest = prop_oneof![
        prop::sample::select(vec![
            "a /",
            "a b d/",
            ". .",
            "* x/",
            "a=$b c=${d:-e}",
            "[\"a\", \"b\"]",
            "<<EOF",
            "80-90/udp",
            "../a /"
        ])
        .prop_map(str::to_owned),
        "[ -~\u{e9}]{0,20}",
    ];
    (name, rest).prop_map(|(name, rest)| format!("{name} {rest}"))
}

#[test]
fn a_copy_with_parents_searches_all_folders_and_keeps_those_after_the_pivot() {
    let of = |dockerfile: &str| {
        let folder = context(&[("Dockerfile", dockerfile), ("packages/ui/package.json", "{}")]);
        fates(&question(folder.path(), change("packages/ui/package.json")))
    };
    assert_eq!(of("FROM a\nCOPY --parents **/package.json /app/\nRUN install\n"), "crr");
    let pivot = "FROM scratch AS s\nCOPY --parents packages/./ui /out/\nFROM a\nCOPY --from=s /out/ui /ui\n";
    assert_eq!(of(pivot), "rcr");
}

#[test]
fn a_copy_with_a_mode_is_not_linked() {
    let dockerfile = "FROM a\nCOPY one /\nCOPY --link --chmod=755 two /\nCOPY --link three /\n";
    let folder = context(&[("Dockerfile", dockerfile), ("one", "1"), ("two", "2"), ("three", "3")]);
    assert_eq!(fates(&question(folder.path(), change("one"))), "crrc");
}

#[test]
fn an_undeclared_variable_in_a_source_is_unset() {
    let folder = context(&[("Dockerfile", "FROM a\nCOPY ${FROM:-src}${SUFFIX} /app\n"), ("src/main.rs", "")]);
    for builder in [Builder::BuildKit, Builder::Classic] {
        let mut question = question(folder.path(), change("src/main.rs"));
        question.options.builder = builder;
        assert_eq!(fates(&question), "cr");
    }
}

#[test]
fn the_classic_builder_does_not_rebuild_an_argument_before_the_first_stage() {
    let folder = context(&[("Dockerfile", "ARG TAG=1\nFROM a:$TAG\nRUN one\nCOPY file /\n"), ("file", "1")]);
    let mut question = question(folder.path(), change("file"));
    question.options.builder = Builder::Classic;
    assert_eq!(fates(&question), "cccr");
}
