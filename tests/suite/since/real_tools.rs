//! The real Flux, Kustomize and Helm judge our rendering of random sources. Their output is
//! committed as plain manifests, and the change puts the source back. Nothing may change then.

use std::fs;

use clustersim_base::random::{Seed, Stream};
use clustersim_objects::print::look::Look;
use serde_json::{Value, json};

use super::Repository;
use super::syncs::fleet;
use crate::program::printed;
use crate::runs::{for_each, seeds};

fn draw<'v>(random: &mut Stream, choices: &'v [Value]) -> &'v Value {
    &choices[random.index(choices.len())]
}

/// Gives each field one of its choices, or leaves it out.
fn some_fields(random: &mut Stream, choices: &Value) -> Value {
    let mut fields = json!({});
    for (name, values) in choices.pairs("") {
        if random.below(2) == 0 {
            fields[name] = draw(random, values.list("")).clone();
        }
    }
    fields
}

fn patches(replicas: u8) -> Value {
    let patch = json!([{ "op": "replace", "path": "/spec/replicas", "value": replicas }]).to_string();
    json!([
        [{ "target": { "kind": "Deployment" }, "patch": patch }],
        [{ "target": { "name": "own-.*", "kind": "Deployment" }, "patch": patch }],
    ])
}

/// Writes a random kustomization for the manifests in the folder `name`, and a component.
fn write_kustomization(repository: &Repository, random: &mut Stream, name: &str) {
    let choices = json!({
        "namePrefix": ["own-"], "nameSuffix": ["-own"], "namespace": ["own"], "patches": patches(3),
        "images": [[{ "name": name, "newName": "a.example/own", "newTag": "2" }], [{ "name": name, "newTag": "3" }]],
        "replicas": [[{ "name": name, "count": 4 }]],
        "commonLabels": [{ "team": "own" }], "commonAnnotations": [{ "note": "own" }],
        "labels": [[{ "pairs": { "tier": "own" } }], [{ "pairs": { "tier": "own" }, "includeTemplates": true }]],
        "configMapGenerator": [[{ "name": "settings", "namespace": "shop", "literals": ["a=${size}x", "b=${none:=c}"] }]],
    });
    let mut fields = some_fields(random, &choices);
    fields["resources"] = json!([format!("{name}.yaml")]);
    repository.write(&format!("{name}/kustomization.yaml"), &fields.to_string());
    let component = json!({ "kind": "Component", "patches": patches(5)[0], "nameSuffix": "-part" });
    repository.write("part/kustomization.yaml", &component.to_string());
}

impl Repository {
    /// What a real tool prints in a folder. `None` if it fails.
    fn real(&self, program: &str, folder: &str, arguments: &[&str]) -> Option<String> {
        let output = self.command(program).current_dir(self.file(folder)).args(arguments).output().unwrap();
        output.status.success().then(|| printed(&output).to_owned())
    }

    /// The last commit has the source. In the one before, `pointer` leads to `file` without any
    /// option. Returns whether the real tool has rendered the source.
    fn assert_renders(&self, seed: u64, pointer: &str, file: &str, real: Option<String>) -> bool {
        let folder = file.split('/').next().unwrap();
        self.shell(&format!("git reset -q --hard; git rm -qr {folder}; git checkout -q HEAD^ -- {folder} {pointer}"));
        if let Some(real) = &real {
            self.write(file, real);
        }
        self.write("README.md", "A commit needs a change.");
        self.commit();
        self.shell("git tag rendered; git reset -q --hard HEAD^");
        // The name matches no finding, and shows the seed in a failure.
        let arguments = ["--since=rendered", "cluster", &format!("--accept=skipped:Seed/{seed}")];
        if real.is_some() {
            self.expect(&arguments, 0, &["nothing changes"])
        } else {
            self.expect(&arguments, 1, &["sync.render"])
        };
        real.is_some()
    }
}

/// `case` returns whether its source is valid.
fn for_seeds(case: fn(&Repository, &mut Stream, u64) -> bool) {
    let results = for_each(&seeds(24), |seed| {
        case(&fleet(&["flux", "helm", "kustomize"]), &mut Seed(*seed).stream("source"), *seed)
    });
    assert!(results.contains(&true));
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_kustomization_gives_the_manifests_of_flux_build() {
    for_seeds(|repository, random, seed| {
        const POINTER: &str = "cluster/web.yaml";
        write_kustomization(repository, random, "web");
        if random.below(3) == 0 {
            fs::remove_file(repository.file("web/kustomization.yaml")).unwrap();
            repository.write("web/more/namespace.yml", "apiVersion: v1\nkind: Namespace\nmetadata: { name: shop }");
            repository.write(
                "web/.sourceignore",
                draw(random, json!(["more/", "/*.yml", "*.yml\n!more/*"]).list("")).text(""),
            );
        }
        // Flux 2.8 replaces an entry of `images`, and later releases merge it. Here both agree.
        let choices = json!({
            "namePrefix": ["flux-"], "nameSuffix": ["-flux"], "targetNamespace": ["flux"], "patches": patches(6),
            "images": [[{ "name": "web", "newName": "flux", "newTag": "4" }],
                [{ "name": "a.example/own", "newTag": "5" }]],
            "components": [["../part"], ["../part", "../absent"]], "ignoreMissingComponents": [true],
            "postBuild": [{ "substitute": { "size": "3" } }, {}],
        });
        let mut spec = some_fields(random, &choices);
        let owner = json!({ "kustomize.toolkit.fluxcd.io/name": "web", "kustomize.toolkit.fluxcd.io/namespace": "flux-system" });
        spec["commonMetadata"] = json!({ "labels": owner, "annotations": { "note": "flux" } });
        for (field, value) in spec.pairs("") {
            repository.append(POINTER, &format!("  {field}: {value}"));
        }
        repository.commit();
        let build = ["build", "kustomization", "web", "--path=web", "--dry-run", "--kustomization-file", POINTER];
        repository.assert_renders(seed, POINTER, "web/web.yaml", repository.real("flux", "", &build))
    });
}

/// The calls of Argo CD's `util/kustomize`.
fn edit_and_build(repository: &Repository, settings: &Value) -> Option<String> {
    let edit = |call: String| {
        repository.real("kustomize", "blog", &Vec::from_iter(["edit"].into_iter().chain(call.split_whitespace())))
    };
    let flag = |field: &str, flag: &'static str| if settings.flag(field) { flag } else { "" };
    for field in ["namePrefix", "nameSuffix", "namespace"].into_iter().filter(|field| settings.has(field)) {
        edit(format!("set {} -- {}", field.to_lowercase(), settings.text(field)))?;
    }
    for image in settings.list("images") {
        edit(format!("set image {}", image.text("")))?;
    }
    for replicas in settings.list("replicas") {
        edit(format!("set replicas blog={}", replicas.plain("count")))?;
    }
    for (key, value) in settings.pairs("commonLabels") {
        let flags = [
            flag("forceCommonLabels", "--force"),
            flag("labelWithoutSelector", "--without-selector"),
            flag("labelIncludeTemplates", "--include-templates"),
        ];
        edit(format!("add label {} {key}:{}", flags.join(" "), value.text("")))?;
    }
    for (key, value) in settings.pairs("commonAnnotations") {
        edit(format!("add annotation {} {key}:{}", flag("forceCommonAnnotations", "--force"), value.text("")))?;
    }
    for patch in settings.list("patches") {
        edit(format!(
            "add patch --kind=Deployment --name={} --patch={}",
            patch.text("target.name"),
            patch.text("patch")
        ))?;
    }
    for component in settings.list("components") {
        edit(format!("add component {}", component.text("")))?;
    }
    repository.real("kustomize", "blog", &["build"])
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn an_application_gives_the_manifests_of_kustomize_edit() {
    for_seeds(|repository, random, seed| {
        write_kustomization(repository, random, "blog");
        let digest = format!("blog@sha256:{}", "0".repeat(64));
        let choices = json!({
            "namePrefix": ["argo-"], "nameSuffix": ["-argo"], "namespace": ["argo"], "patches": patches(6),
            "images": [["blog:4"], ["blog=r:5000/argo"], ["blog=*:5"], ["blog=argo:*"], ["a.example/own:6"], [digest], ["blog"]],
            "replicas": [[{ "name": "blog", "count": 7 }], [{ "name": "blog", "count": "1" }]],
            "components": [["../part"]],
            "commonLabels": [{ "team": "argo" }, { "tier": "argo" }], "forceCommonLabels": [true],
            "labelWithoutSelector": [true], "labelIncludeTemplates": [true, false],
            "commonAnnotations": [{ "note": "argo" }, { "other": "a:b" }], "forceCommonAnnotations": [true],
        });
        let settings = some_fields(random, &choices);
        repository.append("cluster/blog.yaml", &format!("    kustomize: {settings}"));
        repository.commit();
        repository.assert_renders(seed, "cluster/blog.yaml", "blog/blog.yaml", edit_and_build(repository, &settings))
    });
}

/// A template that shows all that a chart gets.
const MIRROR: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: seen }\ndata:\n  all: {{ list .Values .Release \
    (eq .Capabilities.KubeVersion.Minor \"30\") (.Capabilities.APIVersions.Has \"a.example/v1\") | toJson | b64enc }}\n";

fn write_chart(repository: &Repository, folder: &str) {
    repository.write(&format!("{folder}/Chart.yaml"), "apiVersion: v2\nname: api\nversion: 1.0.0\n");
    repository.write(&format!("{folder}/templates/api.yaml"), MIRROR);
    for name in ["values", "one", "two"] {
        repository.write(&format!("{folder}/{name}.yaml"), &format!("{{ all: {{ last: {name}, {name}: [1, 2] }} }}\n"));
    }
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn an_application_gives_the_manifests_of_helm_template() {
    for_seeds(|repository, random, seed| {
        write_chart(repository, "blog");
        let choices = json!({
            "releaseName": ["news"], "namespace": ["other"], "kubeVersion": ["1.30.0"], "apiVersions": [["a.example/v1"]],
            "valueFiles": [["one.yaml", "two.yaml"], ["two.yaml", "values.yaml"], ["absent.yaml"]],
            "values": ["all: { last: text, values: null }"], "valuesObject": [{ "all": { "last": "object" } }],
            "parameters": [[{ "name": "all.last", "value": "1", "forceString": true }],
                [{ "name": "all.one[1]", "value": "true" }]],
            "fileParameters": [[{ "name": "file", "path": "one.yaml" }]],
        });
        let helm = some_fields(random, &choices);
        repository.append("cluster/blog.yaml", &format!("    helm: {helm}"));
        repository.write("inline", &helm.plain(if helm.has("valuesObject") { "valuesObject" } else { "values" }));
        repository.commit();
        let or = |field: &str, default| helm[field].as_str().unwrap_or(default);
        let mut call = format!(
            "template . --name-template {} --namespace {} --kube-version {}",
            or("releaseName", "blog"),
            or("namespace", "blog"),
            or("kubeVersion", "1.36.2")
        );
        for (field, flag) in [("apiVersions", "--api-versions"), ("valueFiles", "--values")] {
            call.extend(helm.list(field).iter().map(|it| format!(" {flag} {}", it.text(""))));
        }
        for parameter in helm.list("parameters") {
            let flag = if parameter.flag("forceString") { "--set-string" } else { "--set" };
            call += &format!(" {flag} {}={}", parameter.text("name"), parameter.text("value"));
        }
        call += if helm.has("fileParameters") {
            " --values ../inline --set-file file=one.yaml"
        } else {
            " --values ../inline"
        };
        let real = repository.real("helm", "blog", &Vec::from_iter(call.split(' ')));
        repository.assert_renders(seed, "cluster/blog.yaml", "blog/blog.yaml", real)
    });
}

/// Helm and an ApplicationSet fill the same template with the same values. Each result becomes a
/// value in a ConfigMap.
#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn the_functions_of_an_application_set_give_the_results_of_sprig() {
    let text = fs::read_to_string("tests/whatif/syncs/sprig.txt").unwrap();
    let expressions = Vec::from_iter(text.lines().filter(|line| !line.starts_with('#')));
    let values = json!({ "path": "apps/prod/shop_front-v2.1", "name": " Web  Shop ", "empty": "", "count": 3, "on": true,
        "off": false, "zones": ["b", "a", "", "b"], "labels": { "team": "shop", "tier": "" },
        "app": { "sync": { "wave": "2", "prune": false } } });
    for_each(&Vec::from_iter(expressions.chunks(8)), |expressions| {
        let repository = fleet(&["helm", "kustomize"]);
        let mut data = String::new();
        let mut annotations = json!({});
        for (number, expression) in expressions.iter().enumerate() {
            let action = format!("{{{{ {expression} | toJson | b64enc }}}}");
            data += &format!("  e{number}: \"{action}\"\n");
            annotations[format!("e{number}")] = action.into();
        }
        repository.write("judge/Chart.yaml", "{ apiVersion: v2, name: judge, version: 1.0.0 }");
        repository.write("judge/values.yaml", &values.to_string());
        let manifest = format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n name: results\n annotations:\n{data}");
        repository.write("judge/templates/results.yaml", &format!("{{{{ with .Values }}}}\n{manifest}{{{{ end }}}}"));
        let real = repository.real("helm", "judge", &["template", "."]).unwrap_or_else(|| panic!("{expressions:?}"));
        fs::remove_dir_all(repository.file("judge")).unwrap();

        let mut set = json!({ "apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet",
            "metadata": { "name": "results", "namespace": "argocd" },
            "spec": { "goTemplate": true, "generators": [{ "list": { "elements": [values] } }], "template": {
                "metadata": { "name": "results" },
                "spec": { "project": "default", "destination": { "name": "in-cluster", "namespace": "blog" },
                    "source": { "repoURL": "https://git.example/team/fleet", "path": "results" } } } } });
        repository.write("cluster/set.yaml", &set.to_string());
        repository.write("results/kustomization.yaml", "resources: [results.yaml]");
        repository.write("results/results.yaml", &real);
        repository.commit();
        set["spec"]["template"]["spec"]["source"]["kustomize"] = json!({ "commonAnnotations": annotations });
        repository.write("cluster/set.yaml", &set.to_string());
        repository.write("results/results.yaml", "{ apiVersion: v1, kind: ConfigMap, metadata: { name: results } }");
        // The name matches no finding, and shows the expressions in a failure.
        let name = expressions[0].replace(|letter: char| !letter.is_alphanumeric(), "-");
        repository.expect(
            &["--since=HEAD", "cluster", &format!("--accept=skipped:From/{name}")],
            0,
            &["nothing changes"],
        );
    });
}
