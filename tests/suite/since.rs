//! `sim whatif --since` in a Git repository with the files of `tests/whatif/gate`. The ignored
//! tests use the real programs, which `.ci/common` installs.
#![expect(clippy::disallowed_methods, reason = "variables name the programs")]

mod checkouts;
mod pointers;
mod real_tools;
mod syncs;

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::{env, fs};

use serde_json::Value;
use tempfile::TempDir;

use crate::program::{SIM, complaints, printed, status};
use crate::runs::for_each;

const WEB: &str = "base/web.yaml";
const ACTION: &str = ".github/actions/whatif";

/// A folder with the repository, and beside it the only programs that it can use.
struct Repository(TempDir);

impl Repository {
    fn new(renderers: &[&str]) -> Repository {
        Repository::of("tests/whatif/gate", renderers)
    }

    fn of(folder: &str, renderers: &[&str]) -> Repository {
        let repository = Repository(tempfile::tempdir().unwrap());
        let bin = repository.beside("bin");
        fs::create_dir(&bin).unwrap();
        let tools = ["git", "bash", "sh", "cat", "mktemp", "od", "tr", "touch", "find", "sort"];
        for (variable, name) in
            tools.map(|it| ("PATH", it)).into_iter().chain(renderers.iter().map(|it| ("SIM_RENDERERS", *it)))
        {
            let folders = env::var_os(variable).unwrap_or_else(|| panic!("{variable} is not set"));
            let found = env::split_paths(&folders).map(|folder| folder.join(name)).find(|file| file.is_file());
            symlink(found.unwrap_or_else(|| panic!("{variable} lacks {name}")), bin.join(name)).unwrap();
        }
        symlink(SIM, bin.join("sim")).unwrap();
        assert!(Command::new("cp").args(["-R", folder]).arg(repository.file("")).status().unwrap().success());
        repository.shell("git init -q");
        repository.commit();
        repository
    }

    fn beside(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn file(&self, name: &str) -> PathBuf {
        self.beside("repository").join(name)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(self.beside("bin").join(program));
        command.current_dir(self.file("")).env_clear().env("PATH", self.beside("bin")).env("HOME", self.0.path());
        command.env("KUBECONFIG", self.beside("no-cluster"));
        command
    }

    fn shell(&self, script: &str) {
        let output = self.command("sh").args(["-ec", script]).output().unwrap();
        assert!(output.status.success(), "{script}: {}", complaints(&output));
    }

    fn commit(&self) {
        self.shell("git add -A; git -c user.name=a -c user.email=a@example.com commit -qm change");
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.file(name).parent().unwrap()).unwrap();
        fs::write(self.file(name), text).unwrap();
    }

    #[track_caller]
    fn edit(&self, name: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.file(name)).unwrap();
        assert!(text.contains(old), "{name} lacks {old}");
        self.write(name, &text.replace(old, new));
    }

    /// A program beside the repository that leaves the file `ran`.
    fn telltale(&self) -> PathBuf {
        let program = self.beside("telltale");
        fs::write(&program, format!("#!/bin/sh\ntouch {}\ncat\n", self.beside("ran").display())).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        program
    }

    /// Requires the status, and the words in what is printed or in the Markdown. No output may have
    /// a planted value or a temporary path. Returns the JSON and the Markdown.
    #[track_caller]
    fn expect(&self, arguments: &[&str], wanted: i32, words: &[&str]) -> (Value, String) {
        let (report, mut sim) = (self.beside("report.md"), self.command("sim"));
        fs::write(&report, "").unwrap();
        sim.args(["whatif", "--seed=1", "--until=8m", "--json", "--no-output", "--markdown"]).arg(&report);
        let (output, markdown) = (sim.args(arguments).output().unwrap(), fs::read_to_string(report).unwrap());
        let all = format!("{}{}{markdown}", printed(&output), complaints(&output));
        assert!(status(&output) == wanted && words.iter().all(|it| all.contains(it)), "{arguments:?} {words:?}: {all}");
        assert!(!all.contains("planted") && !all.contains(env::temp_dir().to_str().unwrap()), "{all}");
        assert!(markdown.contains("\n### "), "{all}");
        (printed(&output).parse().unwrap_or_default(), markdown)
    }
}

#[test]
fn a_render_command_gets_no_cluster_unless_it_names_one() {
    let repository = Repository::new(&[]);
    let seen_by = |prefix: &str| {
        let render =
            format!(r#"--render={prefix} sh -c '{{ cat "$KUBECONFIG"; echo "$HELM_KUBETOKEN"; }} >~/seen; exit 1'"#);
        fs::write(repository.beside("no-cluster"), "of the user").unwrap();
        let mut sim = repository.command("sim");
        let output =
            sim.env("HELM_KUBETOKEN", "of the user").args(["whatif", "--since=HEAD", WEB, &render]).output().unwrap();
        assert!(status(&output) == 2 && complaints(&output).contains("reaches no cluster"), "{output:?}");
        fs::read_to_string(repository.beside("seen")).unwrap()
    };
    let seen = seen_by("");
    assert!(seen.contains("127.0.0.1:0") && !seen.contains("of the user"), "{seen}");
    assert_eq!(seen_by("KUBECONFIG=~/no-cluster"), "of the user\n");
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn kubectl_in_a_render_command_does_not_reach_the_cluster_of_the_user() {
    let server = crate::serve::Server::start(&["--paused"]);
    let repository = Repository::new(&["kubectl"]);
    fs::copy(&server.kubeconfig, repository.beside("no-cluster")).unwrap();
    let is_created = || server.get("/api/v1/namespaces").to_string().contains("hooked");
    let hook = "kubectl create namespace hooked >&2";
    repository.expect(&["--since=HEAD", WEB, &format!("--render={hook}")], 2, &["127.0.0.1:0", "reaches no cluster"]);
    assert!(!is_created());
    repository.expect(
        &["--since=HEAD", WEB, &format!("--render=KUBECONFIG=~/no-cluster {hook}")],
        2,
        &["no manifests"],
    );
    assert!(is_created());
}

#[test]
fn what_the_old_manifests_need_is_assumed_to_exist() {
    let repository = Repository::new(&[]);
    fs::copy(repository.file("needs/all.yaml"), repository.file("old.yaml")).unwrap();
    repository.edit("needs/all.yaml", "app:1", "app:2");
    repository.edit("needs/all.yaml", "10Gi", "20Gi");
    let words = ["apart: 5 pods replaced", "zonal: 2 pods replaced", "media: 1 pod replaced", "PriorityClass high"];
    let (answer, _) = repository.expect(&["--since=HEAD", "needs"], 0, &words);
    assert_eq!(answer["unhealthyBefore"], serde_json::json!([]));
    assert_eq!(repository.expect(&["--since=HEAD", "needs"], 0, &[]).0, answer);
    repository.expect(&["old.yaml", "--apply=needs"], 0, &words);
    repository.expect(&["--base=old.yaml", "--apply=needs"], 0, &words);
}

#[test]
fn only_what_the_change_adds_can_stop_it() {
    let cases: [(&str, &str, i32, &str); 12] = [
        ("web:1", "web:2", 0, "2 pods replaced"),
        ("pool: general", "pool: gpu", 4, "without a dump"),
        ("Name: high", "Name: higher", 4, "without a dump"),
        ("250m", "12", 4, "without a dump"),
        ("250m", "250", 1, "(at base/web.yaml:28)"),
        ("512Mi", "'512'", 0, "**Warnings:**\n\n- base/web.yaml:8:1: deployment/web: resources.requests.memory"),
        ("matchLabels: { app: web }", "matchLabels: {}", 1, "### BLOCKED"),
        ("replicas: 2", "replica: 2", 1, "did you mean \"replicas\"?) (at base/web.yaml:12)"),
        ("planted-secret", "a, planted: b", 1, "env[0]: the value is not valid"),
        ("planted-secret", "[planted]", 1, "env[0].value: the value is not valid"),
        ("image: web:1", "image: web:1\n          args: --planted", 1, "\"line\": 24"),
        ("kind: Service", "kind: [", 2, "### NO VERDICT"),
    ];
    for_each(&cases, |(old, new, wanted, words)| {
        let repository = Repository::new(&[]);
        repository.edit(WEB, old, new);
        let (_, markdown) = repository.expect(&["--since=HEAD", WEB], *wanted, &[words]);
        assert!(!markdown.contains("may be deleted"), "{markdown}");
    });
}

#[test]
fn jobs_change_only_if_they_are_created_anew() {
    let cases = [
        ("annotations: {}", "", 1),
        ("annotations: { argocd.argoproj.io/hook: PreSync }", "", 0),
        ("labels: { kustomize.toolkit.fluxcd.io/force: enabled }", "", 0),
        ("annotations: {}", "ttlSecondsAfterFinished: 900,", 0),
    ];
    for_each(&cases, |(meta, spec, wanted)| {
        let repository = Repository::new(&[]);
        let pod =
            "{ restartPolicy: Never, containers: [{ name: a, image: 'a:1', env: [{ name: A, value: planted }] }] }";
        let job = format!(
            "apiVersion: batch/v1\nkind: Job\nmetadata: {{ name: a, {meta} }}\nspec: {{ {spec} template: {{ spec: {pod} }} }}"
        );
        repository.write("job.yaml", &job);
        repository.commit();
        repository.edit("job.yaml", "a:1", "a:2");
        repository.expect(&["--since=HEAD", "job.yaml"], *wanted, &[["1 pod added", "immutable"][*wanted as usize]]);
    });
}

#[test]
fn a_claim_grows_only_if_its_class_allows_it() {
    for (allows, wanted) in [(true, 0), (false, 1)] {
        let repository = Repository::new(&[]);
        let class = format!("provisioner: example.com/nfs, allowVolumeExpansion: {allows}");
        let class =
            format!("apiVersion: storage.k8s.io/v1\nkind: StorageClass\nmetadata: {{ name: nfs }}\n<<: {{ {class} }}");
        repository.write("needs/class.yaml", &class);
        repository.commit();
        repository.edit("needs/all.yaml", "10Gi", "20Gi");
        repository.expect(&["--since=HEAD", "needs"], wanted, &["PersistentVolumeClaim shop/own changed"]);
    }
}

#[test]
fn the_faults_of_old_manifests_excuse_no_others() {
    let repository = Repository::new(&[]);
    repository.edit(WEB, "  replicas: 2", "  replicas: 2\n  dnsPolicy: Default");
    repository.write("base/old.yaml", "apiVersion: extensions/v1beta1\nkind: Ingress\nmetadata: { name: a }\n");
    fs::remove_file(repository.file("base/kustomization.yaml")).unwrap();
    repository.commit();
    repository.edit(WEB, "web:1", "web:2");
    let (answer, _) = repository.expect(&["--since=HEAD", "base"], 0, &["2 pods replaced", "ingress/a is left out"]);
    assert!(answer["earlierWarnings"].to_string().contains("base/web.yaml:13:3: spec.dnsPolicy"), "{answer}");
    repository.edit("base/old.yaml", "name: a", "name: a, labels: { a: b }");
    repository.expect(&["--since=HEAD", "base"], 4, &["its ingress/a can't be simulated"]);
    repository.edit(WEB, "  replicas: 2", "  replicas: 2\n  hostname: a");
    repository.expect(&["--since=HEAD", "base"], 1, &["no field \"hostname\""]);
}

#[test]
fn a_path_may_be_new_deleted_or_repaired() {
    let repository = Repository::new(&[]);
    fs::rename(repository.file(WEB), repository.file("web.yaml")).unwrap();
    repository.expect(&["--since=HEAD", WEB], 4, &["Deployment default/web may be deleted", "HEAD:base/web.yaml:8"]);
    repository.expect(&["--since=HEAD", WEB, "--prune"], 1, &["the Service is deleted"]);
    repository.expect(&["--since=HEAD", "web.yaml"], 4, &["no PriorityClass with name high"]);
    repository.edit("web.yaml", "priorityClassName: high\n      nodeSelector: { pool: general }", "");
    repository.edit("web.yaml", "envFrom: [{ configMapRef: { name: settings } }]", "");
    repository.expect(&["--since=HEAD", "web.yaml"], 0, &["2 pods added"]);
    repository.edit("web.yaml", "kind: Service", "kind: [");
    repository.commit();
    repository.edit("web.yaml", "kind: [", "kind: Service");
    repository.expect(&["--since=HEAD", "web.yaml"], 0, &["still deployed as at HEAD~1", "2 pods added"]);
    repository.shell("git rev-parse HEAD >.git/shallow");
    repository.expect(&["--since=HEAD", "web.yaml"], 4, &["it can't be rendered"]);
}

#[test]
fn what_is_missing_or_unread_does_not_pass() {
    let repository = Repository::new(&[]);
    repository.expect(&["--since=HEAD", "overlays/prod"], 3, &["needs kustomize or kubectl"]);
    repository.expect(&["--since=HEAD", "charts/shop"], 3, &["install Helm"]);
    repository.expect(&["--since=HEAD", "needs", "--render=no-such-program"], 3, &["not found"]);
    repository.expect(&["--since=HEAD", "needs", "--render=false | cat"], 2, &["prints no manifests"]);
    repository.expect(&["--since=HEAD", "neds"], 2, &["has no manifests"]);
    repository.expect(&["--since=other", "needs"], 2, &["is not a revision"]);
    repository.expect(&["--since=HEAD"], 2, &["PATH"]);
    repository.edit(WEB, "web:1", "web:2");
    let hides = "--render=cat web.yaml; echo ---; cat web.yaml | tr 2 1";
    repository.expect(&["--since=HEAD", WEB, hides], 4, &["a later manifest replaces its deployment/web"]);
    repository.write(".gitignore", "rendered.yaml\n");
    fs::copy(repository.file(WEB), repository.file("rendered.yaml")).unwrap();
    repository.expect(&["--since=HEAD", "rendered.yaml"], 2, &["Git ignores it"]);
    repository.write("needs/@team.jsonnet", "{}");
    let (_, markdown) = repository.expect(&["--since=HEAD", "needs"], 4, &["it has changed, and is not read"]);
    assert!(markdown.split('`').step_by(2).all(|text| !text.contains('@')) && markdown.contains('@'), "{markdown}");
}

#[test]
fn git_runs_no_filter_or_hook_and_links_stay_in_the_repository() {
    let repository = Repository::new(&[]);
    repository.write(".gitattributes", "*.yaml filter=a diff=a\n");
    repository.commit();
    let settings = ["filter.a.smudge", "filter.a.clean", "diff.a.textconv", "core.fsmonitor"];
    settings.iter().for_each(|it| repository.shell(&format!("git config {it} {}", repository.telltale().display())));
    fs::copy(repository.telltale(), repository.file(".git/hooks/post-checkout")).unwrap();
    repository.edit(WEB, "web:1", "web:2");
    repository.expect(&["--since=HEAD", WEB, "--render=cat web.yaml"], 0, &["2 pods replaced"]);
    fs::write(repository.beside("outside.yaml"), "apiVersion: v1\nkind: planted\n").unwrap();
    symlink(repository.beside("outside.yaml"), repository.file("needs/link.yaml")).unwrap();
    repository.expect(&["--since=HEAD", "needs"], 4, &["the link leads to no file of the repository"]);
    assert!(!repository.beside("ran").exists());
    repository.shell("git diff");
    assert!(repository.beside("ran").exists(), "the filter works");
}

/// Runs the action's script in a shallow clone. Returns its output, the summary and its outputs.
fn action(repository: &Repository, inputs: &[(&str, &str)]) -> (Output, String, String) {
    let (folder, mut bash) = (std::path::absolute(ACTION).unwrap(), repository.command("bash"));
    let files = ["GITHUB_STEP_SUMMARY", "GITHUB_OUTPUT"].map(|name| (name, repository.beside(name)));
    files.iter().for_each(|(_, file)| fs::write(file, "").unwrap());
    let declared = fs::read_to_string(folder.join("action.yml")).unwrap();
    assert!(inputs.iter().all(|(name, _)| {
        let source = if name.starts_with("PULL_") { "github.event.pull_request" } else { "inputs" };
        declared.contains(&format!("{name}: ${{{{ {source}."))
    }));
    bash.current_dir(repository.beside("clone")).envs(files.clone()).envs(inputs.iter().copied());
    let output = bash.env("RUNNER_TEMP", repository.0.path()).arg(folder.join("run")).output().unwrap();
    let [summary, outputs] = files.map(|(_, file)| fs::read_to_string(file).unwrap());
    (output, summary, outputs)
}

#[test]
fn the_action_fetches_the_base_and_writes_the_summary() {
    let repository = Repository::new(&[]);
    let base = printed(&repository.command("git").args(["rev-parse", "HEAD"]).output().unwrap()).trim().to_owned();
    repository.edit(WEB, "replicas: 2", "replicas: 2\n  strategy: { type: Recreate }");
    repository.edit(WEB, "web:1", "web:2");
    repository.write("the accepted.yaml", "accepted: [{ name: 'outage:Service', reason: It is night. }]");
    repository.commit();
    repository.shell("git clone -q --depth=1 \"file://$PWD\" ../clone");
    let mut inputs =
        vec![("INPUT_PATH", WEB), ("INPUT_SINCE", &base), ("INPUT_ARGS", "--seed\n1\n"), ("INPUT_PRUNE", "true")];
    let (output, summary, outputs) = action(&repository, &inputs);
    assert!(status(&output) == 1 && summary.contains("### HARM (1 of 1 seed)"), "{output:?}");
    assert!(outputs.starts_with("status=1\nreport=") && printed(&output).starts_with("::stop-commands::"), "{outputs}");
    inputs.push(("INPUT_ACCEPT_FILE", "the accepted.yaml"));
    let (output, summary, _) = action(&repository, &inputs);
    assert!(status(&output) == 0 && summary.contains("It is night"), "{output:?}");
}

#[test]
fn the_action_builds_the_program_once_for_each_commit() {
    let repository = Repository::new(&[]);
    let (folder, log) = (repository.file(ACTION), repository.beside("log"));
    fs::create_dir_all(&folder).unwrap();
    let step = |script: &str| {
        fs::write(&log, "").unwrap();
        let mut bash = repository.command("bash");
        bash.env("GITHUB_ACTION_PATH", &folder).env("RUNNER_TEMP", repository.0.path());
        bash.env("GITHUB_OUTPUT", &log).env("GITHUB_PATH", &log).env("RUNNER_OS", "Linux").env("RUNNER_ARCH", "X64");
        let output = bash.arg(std::path::absolute(ACTION).unwrap().join(script)).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        fs::read_to_string(&log).unwrap()
    };
    assert_eq!(step("cache-key"), "", "sim is on the PATH");

    fs::remove_file(repository.beside("bin/sim")).unwrap();
    let key = step("cache-key");
    assert!(key.starts_with("key=clustersim-Linux-X64-"), "{key}");
    repository.write("target/release/sim", "");
    assert_eq!(step("cache-key"), key);
    repository.edit(WEB, "web:1", "web:2");
    assert_ne!(step("cache-key"), key);

    let (cargo, programs) = (repository.beside("bin/cargo"), repository.beside("clustersim/bin"));
    fs::write(&cargo, "#!/bin/sh\necho \"built $5\" >>\"$GITHUB_OUTPUT\"\n").unwrap();
    fs::set_permissions(&cargo, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    assert_eq!(step("install"), format!("built .\n{}\n", programs.display()));
    fs::create_dir_all(&programs).unwrap();
    symlink(SIM, programs.join("sim")).unwrap();
    assert_eq!(step("install"), format!("{}\n", programs.display()));
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn actionlint_accepts_the_action_in_the_workflow_of_the_guide() {
    let (repository, guide) =
        (Repository::new(&["actionlint"]), fs::read_to_string("docs/guides/github-actions.md").unwrap());
    let workflow = guide.split("```").find_map(|block| Some(&block[block.find("on: pull_request")?..])).unwrap();
    let workflow = workflow.replace("OWNER/clustersim", ".").replace("@COMMIT", "");
    repository
        .write(&format!("{ACTION}/action.yml"), &fs::read_to_string(Path::new(ACTION).join("action.yml")).unwrap());
    for (input, wanted) in [("prune:", 0), ("prunes:", 1)] {
        repository.write(".github/workflows/gate.yml", &workflow.replace("prune:", input));
        let output = repository.command("actionlint").output().unwrap();
        assert_eq!(status(&output), wanted, "{output:?}");
    }
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn kustomizations_are_rendered_without_plugins() {
    for program in ["kustomize", "kubectl"] {
        let (repository, prod) = (Repository::new(&[program]), ["--since=HEAD", "overlays/prod"]);
        repository.expect(&prod, 0, &["nothing changes"]);
        repository.edit("base/kustomization.yaml", "blue", "red");
        repository.expect(&prod, 0, &["shop/prod-web: 2 pods replaced"]);
        repository.edit(WEB, "250m", "250");
        repository.expect(&prod, 1, &["(at base/web.yaml:8)"]);
        repository.edit(WEB, "planted-secret", "*planted");
        repository.expect(&prod, 2, &["kustomize fails"]);
        repository.edit(WEB, "*planted", "a");
        repository.edit("overlays/prod/kustomization.yaml", "images", "patches: [{ patch: 'env: planted' }]\nimages");
        repository.expect(&prod, 2, &["PatchTransformer"]);

        let function =
            format!("{{ config.kubernetes.io/function: 'exec: {{ path: {} }}' }}", repository.telltale().display());
        repository.write(
            "overlays/prod/a.yaml",
            &format!("apiVersion: a/v1\nkind: A\nmetadata: {{ name: a, annotations: {function} }}"),
        );
        for more in ["transformers: [a.yaml]", "helmCharts: [{ name: shop }]"] {
            repository.write("overlays/prod/kustomization.yaml", &format!("resources: [../../base]\n{more}"));
            repository.expect(&prod, 2, &["can run any program"]);
        }
        assert!(!repository.beside("ran").exists());
    }
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn charts_are_rendered_with_the_values_and_dependencies_of_each_side() {
    let repository = Repository::new(&["helm"]);
    let chart = ["--since=HEAD", "charts/shop", "--values=charts/prod.yaml", "--release=prod", "-n=shop"];
    repository.edit("charts/prod.yaml", "replicas: 3", "replicas: 3\ntag: '1.1'");
    let words = ["shop/prod-api: 3 pods replaced", "each rendering don't change: secret/login", "dnsPolciy"];
    let (_, markdown) = repository.expect(&chart, 0, &words);
    assert!(!markdown.contains("v1beta1") && !repository.file("charts/shop/charts").exists(), "{markdown}");
    // An archive in the working tree must not hide the change of a library.
    repository.write(".gitignore", "*.tgz\n");
    repository.shell("helm dependency build charts/shop");
    repository.edit("charts/common/templates/_pod.tpl", "RollingUpdate", "Recreate");
    repository.expect(&chart, 1, &["Recreate ends all pods", "(at charts/shop/templates/api.yaml)"]);
    repository.expect(&["--since=HEAD", "charts/shop", "--values=prod.yaml"], 2, &["prod.yaml: is no file"]);
    repository.edit("charts/shop/templates/api.yaml", ".Values.tag", ".Values.image.tag");
    repository.expect(&chart, 2, &["helm template fails", "nil pointer"]);
    fs::remove_file(repository.file("charts/prod.yaml")).unwrap();
    repository.expect(&chart, 4, &["charts/prod.yaml of --values is deleted"]);
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_timestamp_in_a_pod_template_always_restarts_the_pods() {
    let repository = Repository::new(&["helm"]);
    let stamped = "      annotations: { deployed: {{ now | unixEpoch | quote }} }\n    spec:\n      dnsPolciy";
    repository.edit("charts/shop/templates/api.yaml", "    spec:\n      dnsPolciy", stamped);
    repository
        .write("charts/shop/templates/note.yaml", "{ apiVersion: v1, kind: ConfigMap, metadata: { name: note } }");
    repository.commit();
    repository.edit("charts/shop/templates/note.yaml", "name: note", "name: note, labels: { a: b }");
    let ask =
        || repository.expect(&["--since=HEAD", "charts/shop"], 0, &["1 pod replaced", "timestamps of the release"]);
    assert_eq!(ask(), ask());
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn helm_deletes_what_leaves_a_chart() {
    let repository = Repository::new(&["helm"]);
    repository.edit("charts/shop/templates/login.yaml", "metadata: { name: login }", "metadata: { name: other }");
    repository.edit("charts/shop/templates/api.yaml", "api:{{ .Values.tag }}", "api:9");
    repository.expect(&["--since=HEAD", "charts/shop"], 4, &["no longer has secret/login", "which is deleted"]);
    repository.expect(&["--since=HEAD", "charts/shop", "--no-prune"], 0, &["nothing prunes"]);
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_helmfile_needs_the_command_of_the_guide() {
    let repository = Repository::new(&["helm", "helmfile"]);
    let release = "{ name: prod, namespace: shop, chart: charts/shop, values: [charts/prod.yaml] }";
    repository.write("helmfile.yaml", &format!("environments: {{ prod: {{}} }}\n---\nreleases: [{release}]\n"));
    repository.commit();
    repository.edit("charts/shop/values.yaml", "1.0", "1.1");
    repository.expect(&["--since=HEAD", "."], 2, &["has a helmfile"]);
    let render = "--render=helmfile -e prod -l namespace=shop template --include-crds";
    repository.expect(&["--since=HEAD", ".", render, "-n=shop", "--prune"], 0, &["shop/prod-api: 3 pods replaced"]);
}

#[test]
fn a_file_of_git_crypt_is_named_and_the_others_are_judged() {
    let repository = Repository::new(&[]);
    repository.write("needs/secret.yaml", "\0GITCRYPT\0a");
    repository.commit();
    repository.write("needs/secret.yaml", "\0GITCRYPT\0b");
    repository.expect(&["--since=HEAD", "needs"], 4, &["git-crypt"]);
    repository.expect(&["--since=HEAD", "needs", "--accept=skipped:Input/needs/secret.yaml"], 0, &[]);
}

#[test]
fn the_files_of_an_answer_are_no_change_unless_git_tracks_them() {
    let repository = Repository::new(&[]);
    repository.write("plain/web.yaml", &fs::read_to_string(repository.file(WEB)).unwrap());
    repository.write("plain/unused/kustomization.yaml", "kind: Component\n");
    repository.commit();
    repository.write("plain/map.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: new }\n");
    repository.shell("cd plain; sim whatif --since HEAD . --seed 1; test -d output");
    repository.expect(&["--since=HEAD", "plain"], 0, &["the component plain/unused counts only"]);
    repository.shell("git add plain/output");
    repository.expect(&["--since=HEAD", "plain"], 4, &["is not read as manifests"]);
}
