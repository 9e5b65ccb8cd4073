//! The functions that the templates of an ApplicationSet have: those of Masterminds/sprig 3, and
//! those of Argo CD's `applicationset/utils/template_functions.go`.
//!
//! A function that is missing here makes the template unknown. These are the ones that read a
//! clock, draw random values or change their arguments, and some rare ones. The test
//! `since::real_tools` compares the others with Helm, which has Sprig too.

mod collections;
mod numbers;
mod texts;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clustersim_manifest::go_template::{Data, Dialect};
use clustersim_manifest::kubectl_yaml;
use serde_json::Value;
use sha2::{Digest, Sha256};
pub use texts::normalized;

use crate::files::parse;

#[rustfmt::skip]
pub static DIALECT: Dialect = Dialect {
    name: "template",
    functions: &[
        "abbrev", "add", "add1", "all", "any", "append", "atoi", "b64dec", "b64enc", "base", "cat", "clean", "coalesce",
        "compact", "concat", "contains", "deepCopy", "deepEqual", "default", "dict", "dig", "dir", "div", "empty", "ext",
        "fail", "first", "fromJson", "fromYaml", "fromYamlArray", "get", "has", "hasKey", "hasPrefix", "hasSuffix",
        "indent", "initial", "int", "int64", "join", "keys", "kindIs", "kindOf", "last", "list", "lower", "max", "merge",
        "mergeOverwrite", "min", "mod", "mul", "mustRegexFind", "mustRegexMatch", "mustRegexReplaceAll", "mustToJson",
        "nindent", "normalize", "nospace", "omit", "pick", "pluck", "prepend", "quote", "regexFind", "regexFindAll",
        "regexMatch", "regexReplaceAll", "regexReplaceAllLiteral", "regexSplit", "repeat", "replace", "rest", "reverse",
        "sha256sum", "slugify", "sortAlpha", "split", "splitList", "splitn", "squote", "sub", "substr", "ternary",
        "title", "toJson", "toRawJson", "toString", "toStrings", "toYaml", "trim", "trimAll", "trimPrefix", "trimSuffix",
        "trunc", "uniq", "until", "upper", "without",
    ],
    call,
    most_steps: 100_000,
    most_mebibytes: 4,
};

/// `None` if the number or the types of the arguments are wrong.
type Outcome = Option<Result<Data, String>>;

fn call(name: &str, arguments: &[&Data]) -> Outcome {
    let groups = [choose, convert, texts::call, texts::call_with_regex, collections::call, numbers::call];
    groups.iter().find_map(|group| group(name, arguments))
}

fn is_nil(value: &Data) -> bool {
    matches!(value, Data::Nil | Data::Missing)
}

/// `strval` of Sprig.
fn as_text(value: &Data) -> String {
    if is_nil(value) { Data::Nil.to_string() } else { value.to_string() }
}

fn choose(name: &str, arguments: &[&Data]) -> Outcome {
    use Data::{Bool, Text};
    Some(Ok(match (name, arguments) {
        ("all", values) => values.iter().all(|value| value.is_true()).into(),
        ("any", values) => values.iter().any(|value| value.is_true()).into(),
        ("coalesce", values) => values.iter().find(|value| value.is_true()).map_or(Data::Nil, |it| Data::clone(it)),
        ("deepCopy" | "default", [value]) => Data::clone(value),
        ("deepEqual", [one, other]) => (one == other).into(),
        ("default", [default, given]) => Data::clone(if given.is_true() { given } else { default }),
        ("empty", [value]) => (!value.is_true()).into(),
        ("fail", [Text(message)]) => return Some(Err(message.clone())),
        ("kindIs", [Text(kind), value]) => (kind == kind_of(value)).into(),
        ("kindOf", [value]) => kind_of(value).into(),
        ("ternary", [yes, no, Bool(condition)]) => Data::clone(if *condition { yes } else { no }),
        _ => return None,
    }))
}

fn kind_of(value: &Data) -> &'static str {
    match value {
        Data::Nil | Data::Missing => "invalid",
        Data::Bool(_) => "bool",
        // Parameters come from JSON.
        Data::Int(_) | Data::Float(_) | Data::Span(_) => "float64",
        Data::Text(_) => "string",
        Data::List(_) | Data::NoList => "slice",
        Data::Map(_) | Data::NoMap | Data::Lookup(_) | Data::Struct(..) => "map",
    }
}

fn convert(name: &str, arguments: &[&Data]) -> Outcome {
    use Data::Text;
    let present = || arguments.iter().filter(|value| !is_nil(value)).map(|value| value.to_string());
    Some(Ok(match (name, arguments) {
        ("b64dec", [Text(text)]) => String::from_utf8(STANDARD.decode(text).ok()?).ok()?.into(),
        ("b64enc", [Text(text)]) => STANDARD.encode(text).into(),
        ("cat", _) => Vec::from_iter(present()).join(" ").into(),
        ("fromJson", [Text(text)]) => Data::from(&text.parse().unwrap_or(Value::Null)),
        ("fromYaml" | "fromYamlArray", [Text(text)]) => Data::from(parse(text)?.first()?),
        ("quote", _) => Vec::from_iter(present().map(|text| Text(text).json())).join(" ").into(),
        ("sha256sum", [Text(text)]) => {
            String::from_iter(Sha256::digest(text).iter().map(|byte| format!("{byte:02x}"))).into()
        }
        ("squote", _) => Vec::from_iter(present().map(|text| format!("'{text}'"))).join(" ").into(),
        ("toJson" | "mustToJson", [value]) => {
            value.json().replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026").into()
        }
        ("toRawJson", [value]) => value.json().into(),
        ("toString", [value]) => as_text(value).into(),
        ("toYaml", [value]) => kubectl_yaml::document(&value.json().parse().ok()?).trim_end_matches('\n').into(),
        _ => return None,
    }))
}

#[cfg(test)]
mod tests {
    use clustersim_manifest::go_template::{Template, Types};
    use serde_json::json;

    use super::*;

    #[test]
    fn the_functions_of_argo_cd_make_names() {
        let parameters = Data::from(&json!({ "branch": "Feature/Add_the-new Login" }));
        for (template, expected) in [
            ("{{ normalize .branch }}", "feature-add-the-new-login"),
            ("{{ .branch | slugify }}", "feature-add-the-new-login"),
            ("{{ .branch | slugify 14 }}", "feature-add"),
            ("{{ .branch | slugify 14 false }}", "feature-add-th"),
            (r#"{{ index (fromYamlArray "[a, b]") 1 }}"#, "b"),
        ] {
            let rendered = Template::parse(template, &DIALECT).unwrap().render(&parameters, Types::Json);
            assert_eq!(rendered.as_deref(), Ok(expected), "{template}");
        }
    }

    #[test]
    fn a_function_that_is_not_simulated_is_an_error() {
        for template in ["{{ now }}", "{{ randAlpha 3 }}", r#"{{ set . "a" 1 }}"#] {
            assert!(Template::parse(template, &DIALECT).is_err(), "{template}");
        }
        for template in ["{{ repeat 9999999999 \"a\" }}", "{{ div 1 0 }}", "{{ until 9999999999 }}", "{{ trunc 1 2 }}"]
        {
            assert!(
                Template::parse(template, &DIALECT).unwrap().render(&Data::Nil, Types::Json).is_err(),
                "{template}"
            );
        }
    }
}
