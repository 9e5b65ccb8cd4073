//! Whole files, and errors with their lines.

use super::*;

const NEW: Dialect = (Builder::BuildKit, Release::Current);

fn steps(text: &str) -> Vec<Instruction> {
    let file = parse(text, NEW).unwrap_or_else(|fault| panic!("{}: {}", fault.line, fault.message));
    file.stages.into_iter().flat_map(|stage| stage.steps).map(|step| step.instruction).collect()
}

#[test]
fn commands_have_a_shell_unless_they_are_lists() {
    let steps = steps("FROM a\nCMD [\"a\", \"b\"] \nCMD ['a', 'b']\nENTRYPOINT []");
    let command =
        |words: &[&str], shell| Command { words: words.iter().map(|word| (*word).to_owned()).collect(), shell };
    assert_eq!(steps[0], Instruction::Cmd(command(&["a", "b"], false)));
    assert_eq!(steps[1], Instruction::Cmd(command(&["['a', 'b']"], true)));
    assert_eq!(steps[2], Instruction::Entrypoint(command(&[], false)));
}

#[test]
fn flags_of_run_and_copy_are_read() {
    let steps = steps(
        "FROM a\nRUN --mount=type=cache,target=/c,sharing=locked --mount=type=bind,source=x,target=y --network=none a b\n\
         COPY --link --chmod=755 --chown=1:2 --from=b --exclude=*.md x \"y\" /z/\nADD --checksum=sha256:1 https://x/y /",
    );
    let [Instruction::Run(run), Instruction::Copy(copy), Instruction::Add(add)] = steps.as_slice() else {
        panic!("{steps:?}")
    };
    assert_eq!((run.mounts[0].kind, run.mounts[0].target.as_str()), (MountKind::Cache, "/c"));
    assert_eq!(
        (run.mounts[1].kind, run.mounts[1].writable, run.command.words[0].as_str()),
        (MountKind::Bind, false, "a b")
    );
    assert_eq!((copy.link, copy.sources.len(), copy.from.as_str(), copy.exclude.len()), (true, 2, "b", 1));
    assert_eq!(add.checksum, "sha256:1");
}

#[test]
fn heredocs_are_files_and_scripts() {
    let steps = steps("FROM a\nRUN <<EOF\necho 1\nEOF\nCOPY <<a.txt <<\"b\" x /d/\n1\na.txt\n$A\nb\n");
    let [Instruction::Run(run), Instruction::Copy(copy)] = steps.as_slice() else { panic!("{steps:?}") };
    assert_eq!(run.documents[0].text, "echo 1\n");
    assert_eq!((copy.sources.as_slice(), copy.documents.len()), (&["x".to_owned()][..], 2));
    assert!(copy.documents[0].expand && !copy.documents[1].expand);
}

#[test]
fn errors_have_the_words_of_the_builder() {
    for (text, line, message) in [
        ("FROM a\nRUN b\nNOPE x", 3, "unknown instruction: NOPE"),
        ("# c\nRUN a", 2, "no build stage in current context"),
        ("", 0, "the Dockerfile cannot be empty"),
        ("# c\n\n", 0, "file with no instructions"),
        ("ARG a", 0, "dockerfile contains no stages to build"),
        ("FROM a b", 1, "FROM requires either one or three arguments"),
        ("FROM a AS 1", 1, "invalid name for build stage: \"1\", name can't start with a number or contain symbols"),
        ("FROM a\nCOPY x", 2, "COPY requires at least two arguments, but only one was provided"),
        ("FROM a\nCOPY --form=b x y", 2, "unknown flag: --form in COPY"),
        ("FROM a\nENV x", 2, "ENV must have two arguments"),
        ("FROM a\nENV x=1 y", 2, "Syntax error - can't find = in \"y\". Must be of the form: name=value"),
        ("FROM a\nSHELL sh", 2, "SHELL requires the arguments to be in JSON form"),
        ("FROM a\nRUN <<EOF\na", 2, "unterminated heredoc"),
        ("FROM a\nHEALTHCHECK curl", 2, "Unknown type \"CURL\" in HEALTHCHECK (try CMD)"),
        ("FROM a\nONBUILD FROM b", 2, "FROM isn't allowed as an ONBUILD trigger"),
        ("FROM a\nCMD [1]", 2, "when using JSON array syntax, arrays must be comprised of strings only"),
        ("FROM a\nRUN --mount=type=cash x", 2, "unsupported mount type \"cash\""),
    ] {
        let fault = parse(text, NEW).expect_err(text);
        assert_eq!((fault.line, fault.message.starts_with(message)), (line, true), "{text:?}: {}", fault.message);
    }
    assert_eq!(parse("FROM a\nCOPPY a b", NEW).expect_err("wrong").suggestion.as_deref(), Some("COPY"));
    let empty = parse_named("", "Other", (Builder::Classic, Release::Docker20)).expect_err("empty");
    assert_eq!(empty.message, "the Dockerfile (Other) cannot be empty");
    let old = parse("FROM a\nRUN <<EOF\necho 1\nEOF", (Builder::BuildKit, Release::Docker20)).expect_err("old");
    assert_eq!((old.line, old.message.as_str()), (3, "unknown instruction: ECHO"));
}
