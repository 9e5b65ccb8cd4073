//! `-o go-template=...`: Go templates with kubectl's functions `exists` and `base64decode`
//! (cli-runtime `pkg/printers/template.go`).

use clustersim_manifest::go_template::{Data, Dialect, Template, Types};
use serde_json::Value;

use super::look::from_base64;

/// The limits leave room for a template over all pods of a large cluster.
static KUBECTL: Dialect = Dialect {
    name: "output",
    functions: &["base64decode", "exists"],
    call,
    most_steps: 50_000_000,
    most_mebibytes: 512,
};

/// Fills a template: `{{range .items}}{{.metadata.name}}{{"\n"}}{{end}}`.
pub fn fill(template: &str, value: &Value) -> Result<String, String> {
    let parsed =
        Template::parse(template, &KUBECTL).map_err(|why| format!("error parsing template {template}, {why}\n"))?;
    parsed.render(&value.into(), Types::Json).map_err(|why| format!("error executing template {template:?}: {why}"))
}

fn call(name: &str, arguments: &[&Data]) -> Option<Result<Data, String>> {
    Some(match (name, arguments) {
        ("exists", [first, keys @ ..]) => {
            let found = keys.iter().try_fold(*first, |value, key| match (value, key) {
                (Data::Map(map), Data::Text(key)) => map.get(key),
                (Data::List(list), Data::Int(at)) => list.get(usize::try_from(*at).ok()?),
                _ => None,
            });
            Ok((!matches!(found, None | Some(Data::Nil | Data::Missing))).into())
        }
        ("base64decode", [Data::Text(text)]) => {
            match text.bytes().position(|byte| !byte.is_ascii_alphanumeric() && !b"+/=\n\r".contains(&byte)) {
                Some(at) => Err(format!("base64 decode failed: illegal base64 data at input byte {at}")),
                None => Ok(String::from_utf8_lossy(&from_base64(text)).into_owned().into()),
            }
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The expected texts are the output of `kubectl config view -o go-template=...` (1.32.4) for a
    /// configuration with this content.
    #[test]
    fn templates_are_filled_as_by_kubectl() {
        let value = json!({
            "kind": "Config",
            "contexts": [
                {"context": {"cluster": "c1", "user": "u1"}, "name": "a"},
                {"context": {"cluster": "c2", "user": "u2"}, "name": "b"},
            ],
        });
        for (template, filled) in [
            ("{{len .contexts}}", "2"),
            (
                "{{.nope}} {{.nope.deeper}} {{(index .contexts 0).context}}",
                "<no value> <no value> map[cluster:c1 user:u1]",
            ),
            ("{{range .contexts}}{{.name}}:{{.n}}{{\"\\n\"}}{{end}}", "a:<no value>\nb:<no value>\n"),
            ("{{range $i, $c := .contexts}}{{$i}}={{$c.name}} {{end}}", "0=a 1=b "),
            ("{{range .contexts}}{{if eq .name \"b\"}}hit{{end}}{{end}}", "hit"),
            ("{{if eq (len .contexts) 2}}two{{else}}x{{end}}{{if .x}}x{{else if .kind}}y{{else}}z{{end}}", "twoy"),
            ("{{range .nope}}x{{else}}none{{end}}{{with .kind}}{{.}}{{end}}", "noneConfig"),
            ("{{printf \"%s-%d|%5s|%-5s|%q\" .kind 3 \"ab\" \"cd\" \"x\"}}", "Config-3|   ab|cd   |\"x\""),
            ("{{print \"a\" 1 2 \"b\" .kind}}", "a1 2bConfig"),
            (
                "{{(index .contexts 0).name | printf \"%s!\"}} {{not .x}} {{and .kind \"y\"}} {{or .x \"z\"}}",
                "a! true y z",
            ),
            ("{{exists . \"contexts\" 1 \"name\"}} {{exists . \"contexts\" 2}} {{exists . \"x\"}}", "true false false"),
            ("{{\"aGVsbG8=\" | base64decode}}", "hello"),
            ("a {{- /* a comment */ -}} b{{$x := 1}}{{range .contexts}}{{$x}}{{$.kind}}{{end}}", "ab1Config1Config"),
        ] {
            assert_eq!(fill(template, &value).as_deref(), Ok(filled), "{template}");
        }
        for (template, error) in [
            ("{{index .contexts 7}}", "error calling index: index out of range: 7"),
            ("{{eq .kind 3}}", "error calling eq: incompatible types for comparison"),
            ("{{.kind.x}}", "can't evaluate field x in type interface {}"),
            ("{{base64decode \"a-b\"}}", "base64 decode failed: illegal base64 data at input byte 1"),
            ("{{foo .x}}", "function \"foo\" not defined"),
            ("{{range .contexts}}{{.name}}", "unexpected EOF"),
            ("{{end}}", "unexpected {{end}}"),
            ("{{.a", "unclosed action"),
        ] {
            let found = fill(template, &value).unwrap_err();
            assert!(found.contains(error), "{template}: {found}");
        }
    }

    /// The expected texts are the output of `kubectl label --local -o go-template=...` (1.32.4).
    #[test]
    fn numbers_scopes_and_slices_are_those_of_kubectl() {
        let value = json!({"kind": "Config1", "n": 3, "big": 1_000_000, "f": 0.5, "z": null, "l": ["x", "y", "z"]});
        for (template, filled) in [
            (
                r#"{{.big}} {{.z}} {{eq .n 3}} {{gt .f 0.25}} {{printf "%d %.2f" .n .f}}"#,
                "1000000 <no value> true true 3 0.50",
            ),
            (
                r#"{{slice .kind 1 3}} {{slice .l 1}} {{index . "q"}} {{and .no (index .l 9)}}"#,
                "on [y z] <no value> <no value>",
            ),
            (
                r#"{{printf "%05d|%x|%.2s|%q|%s" -4 255 "abc" .l .no 7}}"#,
                r#"-0004|ff|ab|["x" "y" "z"]|%!s(<nil>)%!(EXTRA int=7)"#,
            ),
            (r#"{{$x := 1}}{{if .n}}{{$x := 2}}{{end}}{{$x}} {{"\u00e9"}} {{print .z .no}}"#, "1 é <nil> <nil>"),
        ] {
            assert_eq!(fill(template, &value).as_deref(), Ok(filled), "{template}");
        }
        let error = r#"template: output:1:4: executing "output" at <.z.a>: nil pointer evaluating interface {}.a"#;
        assert_eq!(fill("{{.z.a}}", &value), Err(format!("error executing template \"{{{{.z.a}}}}\": {error}")));
        assert!(fill(&"{{if .}}".repeat(100_000), &value).is_err_and(|text| text.ends_with("not simulated\n")));
    }
}
