//! The config management plugins of Argo CD that only run `kustomize build`. Many repositories have
//! one for the flag `--enable-helm`. No command of a plugin is run.

use clustersim_objects::print::look::{Look, strings};
use serde_json::Value;

use super::unit::Contents;
use crate::files::parse;
use crate::kustomize::Loading;

const KIND: &str = "ConfigManagementPlugin";

/// How the plugin with this name loads files. `None` if these files don't define it, or if one of
/// its definitions does anything else.
pub fn kustomize_of(files: &Contents, name: &str) -> Option<Loading> {
    let mut definitions = Vec::new();
    for (_, file) in files {
        for document in file.documents() {
            add_definitions(document, name, &mut definitions);
        }
    }
    let first = loading(definitions.first()?)?;
    definitions.iter().all(|definition| loading(definition) == Some(first)).then_some(first)
}

/// A definition is a manifest, also as a file in a ConfigMap, or an entry in the values of Argo
/// CD's chart.
fn add_definitions(value: &Value, name: &str, all: &mut Vec<Value>) {
    if value.text("kind") == KIND {
        let version = value.plain("spec.version");
        let own = value.plain("metadata.name");
        if name == if version.is_empty() { own } else { format!("{own}-{version}") } {
            all.push(value["spec"].clone());
        }
    } else if let Some(text) = value.as_str().filter(|text| text.contains(KIND)) {
        let manifests = parse(text).into_iter().flatten().filter(Value::is_object);
        manifests.for_each(|manifest| add_definitions(&manifest, name, all));
    } else {
        all.extend(value.at("cmp.plugins").get(name).cloned());
        for inner in value.pairs("").into_iter().map(|(_, field)| field).chain(value.list("")) {
            add_definitions(inner, name, all);
        }
    }
}

fn loading(definition: &Value) -> Option<Loading> {
    let command = [strings(definition.list("generate.command")), strings(definition.list("generate.args"))].concat();
    let words =
        Vec::from_iter(command.iter().flat_map(|part| part.split(['=', ' ', '\n'])).filter(|it| !it.is_empty()));
    let words = match &words[..] {
        ["sh" | "bash" | "/bin/sh" | "/bin/bash", "-c", rest @ ..] => rest,
        all => all,
    };
    let ["kustomize", "build", options @ ..] = words else { return None };
    let is_known = |word: &&str| [".", "--enable-helm", "--load-restrictor", "LoadRestrictionsNone"].contains(word);
    if definition.has("init") || !options.iter().all(is_known) {
        return None;
    }
    Some(if options.contains(&"LoadRestrictionsNone") { Loading::InRepository } else { Loading::InFolder })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_plain_build_is_followed() {
        for (script, expected) in [
            ("kustomize build --enable-helm", Some(Loading::InFolder)),
            ("kustomize build --load-restrictor=LoadRestrictionsNone .\n", Some(Loading::InRepository)),
            ("kustomize build | envsubst", None),
            ("kustomize build overlays/prod", None),
            ("helm template .", None),
        ] {
            let definition = json!({ "generate": { "command": ["sh", "-c"], "args": [script] } });
            assert_eq!(loading(&definition), expected, "{script}");
        }
    }

    #[test]
    fn a_definition_is_found_in_values_and_in_a_config_map() {
        let text = format!("{{ kind: {KIND}, metadata: {{ name: build }}, spec: {{ version: v1 }} }}");
        let file =
            json!([{ "data": { "plugin.yaml": text } }, { "configs": { "cmp": { "plugins": { "build": {} } } } }]);
        for (name, expected) in [("build", 1), ("build-v1", 1), ("other", 0)] {
            let mut all = Vec::new();
            add_definitions(&file, name, &mut all);
            assert_eq!(all.len(), expected, "{name}");
        }
    }
}
