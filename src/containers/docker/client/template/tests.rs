//! Templates by themselves. The recorded cases compare them with a real client.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{Data, Template, list};

fn data() -> Data {
    let state = Data::fields("State", [("Status", "up".into()), ("Health?", Data::Nil)]);
    Data::fields("Container", [("ID:Id", "abc".into()), ("State", state), ("Args", Data::texts(["a", "b"]))])
}

fn inspect(source: &str) -> Result<String, String> {
    Template::parse(source)?.inspect(&data())
}

#[test]
fn names_of_json_switch_to_maps() {
    assert_eq!(inspect("{{.ID}} {{.State}} {{json .State}}").as_deref(), Ok(r#"abc {up <nil>} {"Status":"up"}"#));
    assert_eq!(inspect("{{.Id}} {{.State}}").as_deref(), Ok("abc map[Status:up]"));
}

#[test]
fn variables_are_assigned_in_their_scope() {
    let source = r#"{{$all := ""}}{{range $i, $a := .Args}}{{$all = print $all $i $a $.ID}}{{end}}{{$all}}"#;
    assert_eq!(inspect(source).as_deref(), Ok("0aabc1babc"));
}

#[test]
fn fractions_chained_blocks_and_trimming_over_lines_are_read() {
    let source =
        "{{with .State.Health}}a{{else with .ID}}{{.}}{{end}} {{-\n printf \"|%.2f|%v\" 0.5 +2}} {{lt 0.5 1e3}}";
    assert_eq!(inspect(source).as_deref(), Ok("abc|0.50|2 true"));
    assert!(inspect(r#"{{printf "%o" 8}}"#).is_err_and(|text| text.ends_with("%o of this int is not simulated")));
}

#[test]
fn a_table_is_aligned_below_its_titles() {
    let row = |name: &str| Data::fields("Row", [("Name", name.into())]);
    let lines = list(r"table {{.Name}}\t|", &row("NAME"), &[row("a-long-name")]);
    assert_eq!(lines, Ok(vec!["NAME          |".to_owned(), "a-long-name   |".to_owned()]));
}

#[test]
fn templates_that_grow_are_refused() {
    for source in [
        format!("{{{{{}", "(".repeat(100_000)),
        "{{if .}}".repeat(100_000),
        "{{range $.Args}}".repeat(60) + &"{{end}}".repeat(60),
        r#"{{$a := "a"}}"#.to_owned() + &"{{$a = print $a $a}}".repeat(60),
        r#"{{pad "a" 9223372036854775807 1}}"#.to_owned(),
        r#"{{printf "%999999999999d" 1}}"#.to_owned(),
    ] {
        assert!(inspect(&source).is_err_and(|text| text.contains("not simulated")), "{}", &source[..25]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn no_template_panics(parts in prop::collection::vec(prop::sample::select(vec![
        "{{", "{{", "}}", "}}", " ", " ", ".", ".Args", ".é", "$", "$a", ":=", "|", "(", ")", "\"%é\"", "\"", "`", "-1",
        "if ", "range ", "{{else}}", "{{end}}", "printf ", "index ", "slice ", "len", "/*", "-",
    ]), 0..12)) {
        let source = format!("{{{{{}}}}}", parts.concat());
        prop_assert_eq!(inspect(&source), inspect(&source));
    }
}
