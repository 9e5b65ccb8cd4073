//! Other people's programs work unchanged. The scripts in `tests/serve` run them and check what
//! they print. `.ci/common` installs them.
#![expect(clippy::disallowed_methods, reason = "variables name the programs")]

use std::env;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::SIM;

/// Runs `sim serve OPTIONS -- COMMAND`, and then the saved scenario, which must have its digest.
fn passes(options: &[&str], command: &[&str]) {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let kubectl = env::var_os("SIM_KUBECTL").expect("SIM_KUBECTL names a kubectl");
    symlink(std::path::absolute(kubectl).unwrap(), home.join("kubectl")).unwrap();
    symlink(SIM, home.join("sim")).unwrap();
    let folders = ["SIM_PROGRAMS", "PATH"].into_iter().filter_map(env::var_os);
    let folders = folders.flat_map(|folders| env::split_paths(&folders).collect::<Vec<_>>());
    let path = env::join_paths([home.to_owned()].into_iter().chain(folders)).unwrap();

    let digest = |arguments: &[&str], out: &Path, command: &[&str]| {
        let mut sim = Command::new(SIM);
        // The programs must not see the settings, caches or proxies of the user.
        sim.env_clear().env("PATH", &path).env("HOME", home).env("USER", "test").env("PYTHONDONTWRITEBYTECODE", "1");
        let output = sim.args(arguments).args(["--no-plots", "--out"]).arg(out).args(command).output().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}\n{}", output.status, String::from_utf8_lossy(&printed));
        let summary: Value = std::fs::read_to_string(out.join("summary.json")).unwrap().parse().unwrap();
        summary["digest"].as_str().expect("a summary has a digest").to_owned()
    };
    let served = digest(&[&["serve"], options].concat(), &home.join("served"), &[&["--"], command].concat());
    let scenario = home.join("served/scenario.json");
    assert_eq!(digest(&["run", scenario.to_str().unwrap()], &home.join("replayed"), &[]), served);
}

#[test]
#[ignore = "needs SIM_KUBECTL"]
fn kubectl_manages_a_deployment() {
    passes(&["--skip-waits"], &["bash", "tests/serve/kubectl.sh"]);
}

#[test]
#[ignore = "needs SIM_KUBECTL, and helm in SIM_PROGRAMS"]
fn helm_installs_upgrades_rolls_back_and_uninstalls() {
    passes(&["--skip-waits"], &["bash", "tests/serve/helm.sh"]);
}

#[test]
#[ignore = "needs SIM_KUBECTL, and k9s and python in SIM_PROGRAMS"]
fn k9s_shows_pods_and_nodes() {
    passes(&["--skip-waits"], &["python", "tests/serve/test_k9s.py"]);
}

#[test]
#[ignore = "needs SIM_KUBECTL, and a python with the package kubernetes in SIM_PROGRAMS"]
fn the_python_client_reads_writes_and_watches() {
    passes(&["--skip-waits"], &["python", "tests/serve/test_client.py"]);
}

#[test]
#[ignore = "needs SIM_KUBECTL, and kopf in SIM_PROGRAMS"]
fn an_operator_manages_its_custom_resource() {
    passes(&["--skip-waits"], &["bash", "tests/serve/operator.sh"]);
}

#[test]
#[ignore = "needs SIM_KUBECTL, and kube-scheduler in SIM_PROGRAMS"]
fn kube_scheduler_binds_and_preempts() {
    passes(&["--without", "scheduler", "--skip-waits"], &["bash", "tests/serve/scheduler.sh"]);
}
