//! Real operators in Go: the example in `examples/kubebuilder`, and public ones that
//! `.ci/operators` builds. They share the port of their webhooks, so the tests must take turns.
#![expect(clippy::disallowed_methods, reason = "variables name the programs")]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use clustersim_objects::print::look::Look;
use serde_json::Value;

use super::SIM;
use crate::program::{complaints, printed, sim, status};

const PROJECT: &str = "examples/kubebuilder";
const UPDATE: &str = "update.yaml config/default";

/// A shell in a folder. It finds `sim`, kubectl, and the example as `sites`.
fn shell(folder: impl AsRef<Path>, script: &str) -> Command {
    let kubectl = PathBuf::from(env::var_os("SIM_KUBECTL").expect("SIM_KUBECTL names a kubectl"));
    let own = [Path::new(SIM).parent().unwrap(), kubectl.parent().unwrap(), Path::new(env!("CARGO_TARGET_TMPDIR"))];
    let usual = env::var_os("PATH").unwrap();
    let path = env::join_paths(own.map(Path::to_owned).into_iter().chain(env::split_paths(&usual))).unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-ec", script]).current_dir(folder).env("PATH", path);
    shell
}

/// Returns the standard output.
#[track_caller]
fn ends_with(expected: i32, folder: impl AsRef<Path>, script: &str) -> String {
    let output = shell(folder, script).output().unwrap();
    assert_eq!(status(&output), expected, "{script}\n{:.9000}\n{:.9000}", complaints(&output), printed(&output));
    printed(&output).to_owned()
}

fn build_example() {
    ends_with(0, PROJECT, &format!("go build -o '{}/sites' ./cmd", env!("CARGO_TARGET_TMPDIR")));
}

#[track_caller]
fn shake(expected: i32, folder: impl AsRef<Path>, line: &str) -> Value {
    let out = tempfile::tempdir().unwrap();
    let script = format!("sim shake --json --out '{}' {line}", out.path().display());
    ends_with(expected, folder, &script).parse().unwrap()
}

#[track_caller]
fn finds(bug: &str, inputs: &str, words: &str) {
    let report = shake(1, PROJECT, &format!("{inputs} --patience 6s --budget 0 -- sites --bug {bug}"));
    let is_it = |finding: &Value| finding["kind"] == "bug" && finding.text("summary").contains(words);
    assert!(report.list("findings").iter().any(is_it), "{bug}: {:#}", report["findings"]);
}

#[test]
#[ignore = "go-example: needs Go and SIM_KUBECTL"]
fn the_envtest_suite_of_the_example_passes_with_the_command_of_the_guide() {
    let guide = fs::read_to_string("docs/guides/envtest-suites.md").unwrap();
    let command = guide.lines().find_map(|line| line.strip_prefix("$ sim serve ")).unwrap();
    for clock in ["", "--paused"] {
        let out = tempfile::tempdir().unwrap();
        let printed = ends_with(0, PROJECT, &format!("sim serve {clock} --out '{}' {command}", out.path().display()));
        assert!(printed.contains("ok  \texample.com/sites/internal/controller"), "{printed}");
    }
}

#[test]
#[ignore = "go-example: needs Go and SIM_KUBECTL"]
fn a_served_project_has_its_webhooks_and_its_role_and_replays() {
    build_example();
    let out = tempfile::tempdir().unwrap();
    let test = "sites >&2 & trap \"kill $!\" EXIT
        kubectl wait -n default site/blog --for create
        kubectl wait -n default site/blog --for condition=Ready
        kubectl get -n default sites.v1beta1.web.example.com blog -o jsonpath={.spec}
        kubectl auth can-i list nodes || true";
    let options = format!("-q --no-plots --service-account controller-manager --out '{}/served'", out.path().display());
    let printed = ends_with(0, PROJECT, &format!("sim serve {options} . -- bash -ec '{test}'"));
    assert!(printed.contains(r#"{"image":"nginx:1.29","size":2,"title":"Blog"}no"#), "{printed}");
    assert_eq!(status(&sim(&out, &["run", "served/scenario.json", "--no-plots", "--out", "again"])), 0);
    let digest = |run: &str| {
        let summary: Value = fs::read_to_string(out.path().join(run).join("summary.json")).unwrap().parse().unwrap();
        summary["digest"].as_str().unwrap().to_owned()
    };
    assert_eq!(digest("served"), digest("again"));
}

#[test]
#[ignore = "go-example: needs Go and SIM_KUBECTL"]
fn pods_that_keep_an_old_setting_are_a_bug() {
    build_example();
    finds("lost-restart", &format!("{UPDATE} --only kill:configmaps"), "env[TITLE]");
}

#[test]
#[ignore = "go-example: needs Go and SIM_KUBECTL"]
fn a_step_that_a_downtime_has_refused_is_repeated_and_objects_come_back() {
    build_example();
    let report = shake(0, PROJECT, ". --only downtime:sites,deletedObject:services --budget 0 --patience 30s -- sites");
    let calls = report["undisturbed"]["webhookCalls"].as_object().unwrap();
    assert!(calls.len() >= 2 && report.list("tried").len() >= 2 && report["neverFired"] == 0, "{report:#}");
}

#[test]
#[ignore = "go-operators: needs Go and SIM_KUBECTL, and takes minutes"]
fn six_planted_bugs_are_found_and_the_repaired_twin_passes() {
    build_example();
    finds("early-release", ".", "configmaps/kube-public/default.blog is left over");
    finds("early-status", ".", "is missing");
    finds("trusted-cache", ".", "the number of configmaps/blog-log-* stays");
    finds("missing-owns", ".", "another client deleted services/blog");
    finds("two-passwords", ".", "no longer matches data.password");
    finds("lost-restart", UPDATE, "env[TITLE]");
    assert_eq!(shake(0, PROJECT, &format!("{UPDATE} --patience 30s -- sites"))["complete"], true);
}

/// A program of `.ci/operators`, and the folder of its package.
fn public(name: &str) -> [PathBuf; 2] {
    let folder = PathBuf::from(env::var_os("SIM_OPERATORS").expect("SIM_OPERATORS is what .ci/operators prints"));
    [folder.join(name), folder.join(format!("{name}.source")).canonicalize().unwrap()]
}

#[test]
#[ignore = "go-operators: needs SIM_KUBECTL and SIM_OPERATORS, and takes minutes"]
fn the_suites_of_controller_runtime_and_jobset_pass() {
    for (name, specs) in [("client", 312), ("cache", 276), ("jobset-controller", 89), ("jobset-webhook", 41)] {
        let [suite, source] = public(&format!("{name}.test"));
        let out = tempfile::tempdir().unwrap();
        let script = format!(
            "sim serve -q --api-only --out '{}' -- '{}' -ginkgo.no-color",
            out.path().display(),
            suite.display()
        );
        let printed = ends_with(0, source, &script);
        assert!(printed.contains(&format!("{specs} Passed | 0 Failed")), "{name}: {printed}");
    }
}

/// Searches a public operator with its own kustomization, which is in the folder `top` of its
/// package.
fn search_public(name: &str, top: &str, sample: &Path) -> Value {
    let [operator, package] = public(name);
    let out = tempfile::tempdir().unwrap();
    let [operator, sample, out] = [&operator, sample, out.path()].map(Path::display);
    let search = format!("sim shake config/default '{sample}' --json --out '{out}' --patience 30s --budget 5");
    // It listens on all addresses, so it gets a network of its own.
    let apart = r#"unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' -"#;
    let script = format!("{apart} {search} -- '{operator}' --leader-elect=false");
    let output = shell(package.join(top), &script).output().unwrap();
    let report: Value = printed(&output).parse().unwrap_or_else(|_| panic!("{}", complaints(&output)));
    assert!(report["complete"] == true && report.list("doubts").is_empty() && report.list("tried").len() > 100);
    report
}

#[test]
#[ignore = "go-operators: needs SIM_KUBECTL, SIM_OPERATORS and iproute2, and takes minutes"]
fn jobset_has_no_finding() {
    let report = search_public("jobset", ".", &std::path::absolute("tests/serve/shake/jobset.yaml").unwrap());
    assert_eq!(report["verdict"], "noBugFound", "{:#}", report["findings"]);
}

#[test]
#[ignore = "go-operators: needs SIM_KUBECTL, SIM_OPERATORS and iproute2, and takes minutes"]
fn leader_worker_set_has_only_its_known_bugs() {
    let report = search_public("lws", "..", Path::new("config/samples/leaderworkerset_v1_leaderworkerset.yaml"));
    for finding in report.list("findings") {
        // It creates a revision in each pass until its cache has the StatefulSet.
        let has_surplus_revision = finding["differences"][0].text("object").starts_with("controllerrevisions/");
        // It reads the readiness of pods from its cache, but ignores the events that change it.
        let has_old_status = finding.text("summary").contains("its watch of pods stalled");
        assert!(has_surplus_revision || has_old_status, "{finding:#}");
    }
}
