//! Questions of users about small contexts: what a change rebuilds, and why.

use std::path::Path;

use clustersim_base::Duration;

use super::change::Kept;
use super::question::{Change, Question};
use super::{Builder, Options};

pub(super) const TWO_STAGES: &str = "\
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
pub(super) fn context(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a temporary folder");
    write(folder.path(), files);
    folder
}

pub(super) fn write(folder: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().expect("the file is in a folder")).expect("the folder is writable");
        std::fs::write(path, text).expect("the folder is writable");
    }
}

pub(super) fn question(folder: &Path, change: Change) -> Question {
    Question {
        context: folder.to_owned(),
        dockerfile: folder.join("Dockerfile"),
        options: Options::default(),
        named_contexts: Vec::new(),
        change,
        changed_arguments: Vec::new(),
        pulls: false,
        kept: Kept::Everything,
        images: Vec::new(),
        times: None,
        assumed: Duration::from_secs(60),
        cache: None,
    }
}

pub(super) fn change(name: &str) -> Change {
    Change::Files(vec![name.to_owned()])
}

/// The status of each step: `c`ached, `r`ebuilt, or `?` if that depends on an output.
pub(super) fn fates(question: &Question) -> String {
    let answer = question.answer().unwrap_or_else(|errors| panic!("{}", errors[0]));
    let steps = answer.json["steps"].as_array().expect("steps").clone();
    let letter = |status: &str| match status {
        "cached" => 'c',
        "rebuilt" => 'r',
        _ => '?',
    };
    steps.iter().map(|step| letter(step["status"].as_str().expect("a status"))).collect()
}

pub(super) fn rust_project() -> tempfile::TempDir {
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

pub(super) fn text(question: &Question) -> String {
    question.answer().unwrap_or_else(|errors| panic!("{}", errors[0])).text
}

const PARALLEL: &str = "FROM n AS web\nCOPY version .\nRUN make\nRUN web\nFROM n AS api\nCOPY version .\nRUN api\n\
                        RUN make\nFROM a\nCOPY --from=web /web /web\nCOPY --from=api /api /api\n";

#[test]
fn each_stage_that_matters_is_a_cause() {
    let folder = context(&[("Dockerfile", PARALLEL), ("version", "1")]);
    let mut question = question(folder.path(), change("version"));
    let answer = text(&question);
    assert!(
        answer.ends_with("only if the output of step 4 of 4 of stage web or step 4 of 4 of stage api changes\n"),
        "{answer}"
    );
    assert!(answer.contains("\nTime: 2 min (assumed); stages run at the same time\n"), "{answer}");
    assert_eq!(answer, text(&question));
    question.options.builder = Builder::Classic;
    assert_eq!(fates(&question), "crrrccrrc??");
    let answer = text(&question);
    assert!(
        answer.contains("step 2 of 11 of this build makes it") && answer.contains("\nTime: 4 min (assumed)\n"),
        "{answer}"
    );
}

#[test]
fn times_agree_with_the_log() {
    let log = "#2 [internal] load metadata for n\n#3 [internal] load metadata for a\n#2 DONE 1.0s\n#3 DONE 2.0s\n\
               #4 [web 1/4] FROM docker.io/library/n:latest@sha256:0\n#4 DONE 4.0s\n\
               #5 [web 3/4] RUN make\n#6 [api 3/4] RUN api\n#6 DONE 1.0s\n#7 [api 4/4] RUN make\n#5 DONE 10.0s\n\
               #8 [web 4/4] RUN web\n#8 DONE 5.0s\n#7 DONE 30.0s\n#9 exporting to image\n#9 DONE 3.0s\n";
    let folder = context(&[("Dockerfile", PARALLEL), ("version", "1"), ("log", log)]);
    let ask = |change| {
        let question = Question { times: Some(folder.path().join("log")), ..question(folder.path(), change) };
        question.answer().expect("the context is valid").json
    };
    assert_eq!(ask(Change::None)["seconds"], 40.0);
    assert_eq!(ask(change("version"))["change"]["seconds"], 31.0);
}

#[test]
fn arguments_and_new_files_can_be_asked_about() {
    let dockerfile = "FROM a\nARG REVISION\nLABEL r=$REVISION\nCOPY *.json .\nRUN npm ci\n";
    let folder = context(&[("Dockerfile", dockerfile), ("package.json", "{}")]);
    let argument = |name: &str| Question {
        changed_arguments: vec![(name.to_owned(), None)],
        ..question(folder.path(), Change::None)
    };
    assert_eq!(fates(&argument("REVISION")), "ccr");
    assert!(text(&argument("REVISION")).contains("Tip: declare REVISION below line 5"));
    assert!(text(&argument("REVISON")).contains("no ARG REVISON (did you mean \"REVISION\"?)"));
    let of = |name: &str| fates(&question(folder.path(), change(name)));
    assert_eq!([of("new.json"), of("d/new.json")], ["crr", "ccc"]);
    assert!(question(folder.path(), change("../outside")).answer().is_err());
    assert!(text(&question(folder.path(), change(".dockerignore"))).starts_with("No known change"));
}

#[test]
fn named_contexts_replace_images_and_stages() {
    let dockerfile = "FROM a AS lib\nRUN never\nFROM base\nCOPY --from=lib /x /x\nCOPY --from=extra /y /y\n";
    let (folder, other) = (context(&[("Dockerfile", dockerfile)]), context(&[("x", "1"), ("y", "2")]));
    let place = other.path().display().to_string();
    let named = [("lib", place.as_str()), ("base", "docker-image://b:2")];
    let ask = |name: &str| Question {
        named_contexts: named.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect(),
        ..question(folder.path(), change(&format!("{place}/{name}")))
    };
    assert_eq!([fates(&ask("x")), fates(&ask("y"))], ["rcrr", "rccc"]);
    assert!(text(&ask("x")).contains("Base image b:2:"));
}

#[test]
fn no_tip_moves_a_variable_that_tools_read() {
    for (name, has_tip) in [("NODE_ENV", false), ("VITE_URL", false), ("COMMIT", true)] {
        let folder = context(&[("Dockerfile", &format!("FROM a\nARG {name}\nRUN npm run build\n"))]);
        let changed_arguments = vec![(name.to_owned(), None)];
        let answer = text(&Question { changed_arguments, ..question(folder.path(), Change::None) });
        assert_eq!(answer.contains("Tip: "), has_tip, "{answer}");
    }
}

#[test]
fn tips_name_edits_that_keep_slow_steps() {
    let tips = |steps: &str, changed: &str| {
        let dockerfile = format!("FROM a\n{steps}\n");
        let names = ["package.json", "requirements.txt", "src/a.js", "docs/a", "app.conf"];
        let folder = context(&[&[("Dockerfile", dockerfile.as_str())], &names.map(|name| (name, "1"))[..]].concat());
        let answer = text(&question(folder.path(), change(changed)));
        answer.lines().filter_map(|line| line.strip_prefix("Tip: ")).collect::<Vec<_>>().join("\n")
    };
    assert_eq!(
        tips("COPY . .\nRUN npm ci\nRUN npm run build", "src/a.js"),
        "move \"COPY . .\" below line 3. Copy only package.json first, unless the installation needs more. \
         That keeps \"RUN npm ci\" cached: 1 min (assumed)"
    );
    assert!(tips("COPY . .\nRUN pip install -r requirements.txt && make", "src").starts_with("split line 3"));
    assert!(tips("COPY . .\nRUN npm ci && node app.js cache", "src").starts_with("split line 3"));
    assert!(tips("COPY . .\nRUN make", "docs/a").starts_with("add docs to .dockerignore"));
    assert!(tips("COPY app.conf /etc/\nRUN make", "app.conf").starts_with("move \"COPY app.conf /etc/\" below"));
    for (steps, changed) in [
        ("COPY . .\nRUN npm ci", "package.json"),
        ("COPY . .\nRUN make", "src/a.js"),
        ("COPY . .\nRUN pip install .", "src/a.js"),
        ("COPY docs docs\nRUN make", "docs/a"),
        ("COPY . .\nRUN mkdocs build", "docs/a"),
        ("COPY . .\nRUN npm test", "tests/a"),
        ("COPY . .\nRUN make", "src/log/a.go"),
        ("COPY . .\nRUN pip install src/", "src/a.js"),
        ("COPY . .\nRUN pip install --requirement=requirements.txt", "requirements.txt"),
        ("COPY . .\nRUN pip install -r $FILE", "requirements.txt"),
        ("COPY . .\nRUN pip install -r requirements/prod.txt", "requirements/base.txt"),
        ("COPY . .\nRUN apt-get install $(cat packages)", "packages"),
        ("COPY . .\nRUN dotnet restore", "Directory.Packages.props"),
        ("COPY app.conf /etc/apt/apt.conf.d/\nRUN apt-get update", "app.conf"),
        ("COPY app.conf /etc/nginx/\nRUN nginx -t", "app.conf"),
    ] {
        assert_eq!(tips(steps, changed), "", "{steps}");
    }
}

#[test]
fn an_empty_dockerfile_has_the_error_of_its_builder() {
    let error = |dockerfile: &str, builder| {
        let folder = context(&[("Dockerfile", dockerfile)]);
        let options = Options { builder, ..Options::default() };
        let errors = Question { options, ..question(folder.path(), Change::None) }.answer().err().expect("no stage");
        errors[0].to_string().rsplit_once("/Dockerfile: ").expect("the error names the file").1.to_owned()
    };
    assert_eq!(error("", Builder::BuildKit), "the Dockerfile cannot be empty");
    assert_eq!(error("", Builder::Classic), "the Dockerfile (Dockerfile) cannot be empty");
    assert_eq!(error("# only a comment\n", Builder::BuildKit), "file with no instructions");
}

#[test]
fn a_change_of_a_link_reaches_its_target() {
    let folder = context(&[("Dockerfile", "FROM a\nCOPY link /\n"), ("file", "1")]);
    std::os::unix::fs::symlink("file", folder.path().join("link")).expect("the folder is writable");
    assert_eq!(fates(&question(folder.path(), change("link"))), "cr");
}
