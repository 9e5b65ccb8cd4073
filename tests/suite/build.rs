//! `sim build`: the commands and answers of `tests/build/commands.txt`.

#[test]
fn questions_about_builds_have_the_expected_answers() {
    crate::transcript::check("tests/build");
}
