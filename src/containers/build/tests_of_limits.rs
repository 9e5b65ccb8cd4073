//! Any Dockerfile is built or refused, and none causes a panic.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::dockerfile::parse;
use super::question::{Change, Question};
use super::tests::{context, question};
use super::texts::exercise;
use super::{Builder, Options, Release};

#[test]
fn dockerfiles_that_grow_are_refused_with_their_limit() {
    let doubling = |at: usize| format!("FROM scratch AS s{}\nCOPY --from=s{at} / /a\nCOPY --from=s{at} / /b\n", at + 1);
    let cases = [
        format!("FROM x\nENV A={}x{}", "${A:-".repeat(10_000), "}".repeat(10_000)),
        format!("FROM x\nENV A=xxxxxxxxxx\n{}", "ENV A=$A$A$A$A$A$A$A$A$A$A\n".repeat(10)),
        format!("ARG A=xxxxxxxxxx\n{}FROM x", "ARG A=$A$A$A$A$A$A$A$A$A$A\n".repeat(10)),
        format!("FROM scratch AS s0\nCOPY a /\n{}", (0..40).map(doubling).collect::<String>()),
        format!("FROM x\nCOPY {} /", "*a".repeat(1000)),
        format!("FROM x\n{}", "EXPOSE 1-65535\n".repeat(100)),
        format!("FROM x\n#{}", "a".repeat(2 << 20)),
    ];
    for (index, dockerfile) in cases.iter().enumerate() {
        let folder = context(&[("Dockerfile", dockerfile), ("a", "1")]);
        for builder in [Builder::BuildKit, Builder::Classic] {
            let options = Options { builder, ..Options::default() };
            let errors = Question { options, ..question(folder.path(), Change::None) }.answer().err();
            assert!(errors.is_some_and(|errors| errors[0].to_string().contains("the limit is")), "case {index}");
        }
    }
}

fn line() -> impl Strategy<Value = String> {
    let names = "FROM|FROM scratch|FROM a AS b|RUN|COPY|COPY --from=b|COPY --from=0|COPY --link|ADD|ENV|ARG|LABEL|\
                 EXPOSE|HEALTHCHECK CMD|WORKDIR|VOLUME|USER|SHELL|ONBUILD COPY|ONBUILD|CMD|# escape=|RUN --mount=|\
                 COPY --chmod=|";
    let known = "a /|a b d/|. .|* x/|a=$b c=${d:-e}|a=${b##*/}${c/x/y}|[\"a\", \"b\"]|<<EOF|80-90/udp|../a /";
    let select = |list: &'static str| prop::sample::select(list.split('|').collect::<Vec<_>>());
    let rest =
        prop_oneof![select(known).prop_map(str::to_owned), "[ -~\u{e9}]{0,20}", "[${}:#%/a\\\\\"'\u{e9}-]{0,12}"];
    (select(names), rest).prop_map(|(name, rest)| format!("{name} {rest}"))
}

/// Instructions that are valid in any order after the first stage.
fn valid_line() -> impl Strategy<Value = &'static str> {
    let lines = "FROM x|FROM first|COPY a /a|COPY . .|COPY b /b|COPY --from=first /a /c|RUN one|RUN two $A|ENV A=1|\
                 ARG A=2|WORKDIR w|USER u|ADD d /d";
    prop::sample::select(lines.split('|').collect::<Vec<_>>())
}

const HEAD: &str = "FROM x AS first\nCOPY a /a\nFROM x\n";

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn no_text_causes_a_panic(lines in prop::collection::vec(line(), 0..6), rules in "[!*/ad.\n\\[\\]\\\\-]{0,12}") {
        exercise(&format!("FROM x AS b\nFROM y\n{}", lines.join("\n")), "");
        exercise(&lines.join("\n"), "");
        exercise("FROM x\nCOPY . .", &rules);
    }

    #[test]
    fn valid_instructions_are_built_by_all_builders(lines in prop::collection::vec(valid_line(), 0..8)) {
        prop_assert_eq!(exercise(&format!("{HEAD}{}", lines.join("\n")), ""), 4);
    }

    #[test]
    fn comments_and_line_ends_change_no_instruction(lines in prop::collection::vec(valid_line(), 0..8)) {
        let read = |text: String| {
            let file = parse(&format!("{HEAD}{text}"), (Builder::BuildKit, Release::Current)).expect("a valid file");
            file.stages.into_iter().flat_map(|stage| stage.steps).map(|step| step.instruction).collect::<Vec<_>>()
        };
        prop_assert_eq!(read(lines.join("\n")), read(lines.join("\r\n\r\n# note\r\n").replace("RUN ", "run \\\n")));
    }
}
