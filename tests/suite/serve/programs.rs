//! Other people's programs work unchanged. The scripts in `tests/serve` run them and check what
//! they print. `.ci/common` installs them.
#![expect(clippy::disallowed_methods, reason = "variables name the programs")]

use std::env;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::{SIM, Server};

pub fn passes(options: &[&str], command: &[&str]) -> String {
    ends_with(0, options, command)
}

/// Runs `sim serve OPTIONS -- COMMAND`, and then the saved scenario, which must have its digest.
/// Returns what the command has printed.
fn ends_with(status: i32, options: &[&str], command: &[&str]) -> String {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    if options.contains(&"--nodes") || !options.iter().any(|option| option.contains("docker")) {
        let kubectl = env::var_os("SIM_KUBECTL").expect("SIM_KUBECTL names a kubectl");
        symlink(std::path::absolute(kubectl).unwrap(), home.join("kubectl")).unwrap();
    }
    symlink(SIM, home.join("sim")).unwrap();
    let folders = ["SIM_DOCKER_PROGRAMS", "SIM_PROGRAMS", "SIM_RENDERERS", "PATH"].into_iter().filter_map(env::var_os);
    let folders = folders.flat_map(|folders| env::split_paths(&folders).collect::<Vec<_>>());
    let path = env::join_paths([home.to_owned()].into_iter().chain(folders)).unwrap();

    let digest = |arguments: &[&str], out: &Path, command: &[&str]| {
        let mut sim = Command::new(SIM);
        // The programs must not see the settings, caches or proxies of the user.
        sim.env_clear().env("PATH", &path).env("HOME", home).env("USER", "test").env("PYTHONDONTWRITEBYTECODE", "1");
        let output = sim.args(arguments).args(["--no-plots", "--out"]).arg(out).args(command).output().unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(if command.is_empty() { 0 } else { status }), "{printed}");
        let summary: Value = std::fs::read_to_string(out.join("summary.json")).unwrap().parse().unwrap();
        (summary["digest"].as_str().expect("a summary has a digest").to_owned(), printed)
    };
    let (served, printed) = digest(&[&["serve"], options].concat(), &home.join("served"), &[&["--"], command].concat());
    let scenario = home.join("served/scenario.json");
    assert_eq!(digest(&["run", scenario.to_str().unwrap()], &home.join("replayed"), &[]).0, served);
    printed
}

/// Runs the session in a section of the manual. It must print the lines that the manual shows.
fn session_passes(heading: &str) {
    let manual = std::fs::read_to_string("docs/guides/serve.md").unwrap();
    let session = manual.split_once(heading).and_then(|(_, rest)| rest.split_once("$ sim serve")).unwrap().1;
    let lines: Vec<&str> = session.lines().take_while(|line| *line != "```").collect();
    let (commands, shown): (Vec<&str>, Vec<&str>) = lines[2..].iter().partition(|line| line.starts_with("$ "));
    let script: String = commands.iter().map(|command| format!("{}\n", &command[2..])).collect();
    let script = format!("exec 2>&1; set -e; trap 'jobs -p | xargs -r kill' EXIT\n{script}");
    let printed = passes(&lines[0].split_whitespace().collect::<Vec<_>>(), &["bash", "-c", &script]);

    let is_age = |word: &str| word.starts_with(char::is_numeric) && word.ends_with(['s', 'm']);
    let words = |line: &str| line.split_whitespace().filter(|word| !is_age(word)).collect::<Vec<_>>().join(" ");
    let mut rest = printed.lines().map(words);
    for line in shown {
        assert!(rest.any(|it| it == words(line)), "{line}\nis not in\n{printed}");
    }
}

/// Helm waits for the Jobs of its hooks.
#[test]
fn a_job_of_a_client_succeeds_and_a_pod_of_its_name_runs_on() {
    let server = Server::start(&["--paused"]);
    let spec = json!({ "restartPolicy": "Never", "containers": [{ "name": "main", "image": "main:1" }] });
    let (jobs, pods) = ("/apis/batch/v1/namespaces/default/jobs", "/api/v1/namespaces/default/pods");
    server.send(
        &format!("POST {jobs}"),
        &json!({ "metadata": { "name": "a" }, "spec": { "template": { "spec": spec } } }),
    );
    server.send(&format!("POST {pods}"), &json!({ "metadata": { "name": "a" }, "spec": spec }));
    server.ctl(&["advance", "1m"]);
    assert_eq!(server.get(&format!("{jobs}/a"))["status"]["succeeded"], 1);
    assert_eq!(server.get(&format!("{pods}/a"))["status"]["phase"], "Running");
}

#[test]
fn a_journal_without_a_record_is_explained() {
    let folder = tempfile::tempdir().unwrap();
    let sim = |line: &str| Command::new(SIM).current_dir(&folder).args(line.split_whitespace()).output().unwrap();
    assert!(sim("serve --paused --no-plots --out killed -- true").status.success());
    std::fs::remove_file(folder.path().join("killed/record.bin.zst")).unwrap();
    let error = String::from_utf8(sim("explain killed node/worker-1").stderr).unwrap();
    let (_, advice) = error.split_once(": sim ").expect(&error);
    assert!(sim(&format!("{advice} --no-plots")).status.success());
    assert!(sim("explain replayed node/worker-1").status.success());
}

#[test]
fn the_bench_measures_a_server() {
    let output = Command::new(SIM).args(["bench", "--serve", "--quick", "--json"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let figures: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(figures["watch_events"].as_f64().is_some_and(|rate| rate > 0.0), "{figures}");
}

#[test]
fn the_manual_shows_the_examples_as_they_are() {
    let manual = std::fs::read_to_string("docs/guides/serve.md").unwrap();
    for name in ["site_test.sh", "scheduler.py"] {
        let example = std::fs::read_to_string(Path::new("tests/serve/examples").join(name)).unwrap();
        assert!(manual.contains(&example), "docs/guides/serve.md lacks {name}");
    }
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn kubectl_prints_what_the_manual_shows() {
    session_passes("## Lose a node");
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, and a python with the package kubernetes in SIM_PROGRAMS"]
fn the_scheduler_of_the_manual_spreads_pods() {
    session_passes("## Write a scheduler");
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn kubectl_manages_a_deployment() {
    passes(&["--skip-waits"], &["bash", "tests/serve/kubectl.sh"]);
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL, and python in SIM_PROGRAMS"]
fn kubectl_runs_commands_in_containers() {
    passes(&["--skip-waits"], &["bash", "tests/serve/exec.sh"]);
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn the_patches_of_a_live_check_up_keep_its_promise() {
    passes(&["--skip-waits"], &["bash", "tests/serve/check_up.sh"]);
}

#[test]
#[ignore = "kubectl: needs SIM_KUBECTL"]
fn controllers_follow_the_rare_rules_of_a_real_cluster() {
    passes(&["--paused"], &["bash", "tests/serve/rules.sh"]);
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, and helm in SIM_PROGRAMS"]
fn helm_installs_upgrades_rolls_back_and_uninstalls() {
    passes(&["--skip-waits"], &["bash", "tests/serve/helm.sh"]);
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, and k9s and python in SIM_PROGRAMS"]
fn k9s_shows_pods_and_nodes() {
    passes(&["--skip-waits"], &["python", "tests/serve/test_k9s.py"]);
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, and a python with the package kubernetes in SIM_PROGRAMS"]
fn the_python_client_reads_writes_and_watches() {
    passes(&["--skip-waits"], &["python", "tests/serve/test_client.py"]);
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, and kopf in SIM_PROGRAMS"]
fn an_operator_manages_its_custom_resource() {
    passes(&["--skip-waits"], &["bash", "tests/serve/examples/site_test.sh"]);
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, and kube-scheduler in SIM_PROGRAMS"]
fn kube_scheduler_binds_and_preempts() {
    passes(&["--without", "scheduler", "--speed", "3"], &["bash", "tests/serve/scheduler.sh"]);
}

/// `tests/upstream-types/real_server.py` has recorded the answers.
#[test]
#[ignore = "clients: needs SIM_KUBECTL, python3 and openssl"]
fn roles_tokens_webhooks_and_policies_answer_in_the_words_of_a_real_server() {
    for folder in std::fs::read_dir("tests/serve/transcripts").unwrap().map(|entry| entry.unwrap()) {
        let release = format!("cluster.kubernetesVersion={}", folder.file_name().display());
        for file in std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path()) {
            let name = file.file_stem().unwrap().display();
            let script = format!("python3 tests/serve/{name}.py | diff {} -", file.display());
            passes(&["--set", &release], &["bash", "-o", "pipefail", "-c", &script]);
        }
    }
}

#[test]
#[ignore = "clients: needs SIM_KUBECTL, openssl, and kopf in SIM_PROGRAMS"]
fn an_operator_with_webhooks_passes_with_its_role_and_fails_without_a_verb() {
    let test = ["bash", "tests/serve/operator/test.sh"];
    passes(&["--skip-waits"], &test);
    let role = std::fs::read_to_string("tests/serve/operator/role.yaml").unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, role.replace("[deployments], verbs: [create, patch]", "[deployments], verbs: [create]"))
        .unwrap();
    let printed = ends_with(1, &["--skip-waits"], &[&test[..], &[file.path().to_str().unwrap()]].concat());
    assert!(printed.contains("site-operator") && printed.contains("cannot patch resource"), "{printed}");
}

/// Runs all sessions of the page in one shell. In a shown line, `…` stands for any text.
#[test]
#[ignore = "learner: needs SIM_KUBECTL, docker and curl"]
fn the_tutorial_for_learners_prints_what_it_shows() {
    let page = std::fs::read_to_string("docs/start/containers.md").unwrap();
    let blocks = page.split("```console interactive\n").skip(1);
    let mut lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "```"));
    let options = Vec::from_iter(lines.next().unwrap().strip_prefix("$ sim serve ").unwrap().split(' '));
    let (mut script, mut shown) = ("exec 2>&1; set -e; cd\n".to_owned(), Vec::new());
    for line in lines.skip_while(|line| !line.starts_with("$ ")) {
        match line.strip_prefix("$ ") {
            Some(command) => {
                script += &format!("echo NEXT COMMAND\n{command}\n");
                shown.push(Vec::new());
            }
            None => shown.last_mut().unwrap().push(line),
        }
    }
    let printed = passes(&options, &["bash", "-c", &script]);
    let words = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
    for (output, lines) in printed.split("NEXT COMMAND").skip(1).zip(shown) {
        for line in lines {
            let fits = |own: &str| {
                words(line)
                    .split('…')
                    .try_fold(words(own).as_str(), |rest, piece| Some(rest.split_once(piece)?.1))
                    .is_some()
            };
            assert!(output.lines().any(fits), "{line}\nis not in\n{output}");
        }
    }
}

#[test]
#[ignore = "learner: needs SIM_KUBECTL, docker and curl"]
fn typical_mistakes_fail_and_their_repairs_work() {
    passes(&["--docker", "--nodes", "1", "--speed", "5"], &["bash", "tests/serve/mistakes.sh"]);
}

#[test]
#[ignore = "learner: needs SIM_KUBECTL, docker and curl"]
fn docker_kubectl_and_curl_share_one_world() {
    passes(&["--docker", "--nodes", "3", "--speed", "5"], &["bash", "tests/serve/world.sh"]);
}

#[test]
#[ignore = "learner: needs SIM_KUBECTL, docker and curl"]
fn assumptions_appear_where_the_client_looks() {
    passes(&["--docker", "--nodes", "1", "--speed", "20"], &["bash", "tests/serve/assumptions.sh"]);
}

#[test]
#[ignore = "docker-client: needs docker"]
fn an_image_can_be_missing_without_a_cluster() {
    let script = "sim ctl remove-image acme/a && ! docker pull acme/a && sim ctl end all && docker pull acme/a";
    passes(&["--docker", "--skip-waits"], &["bash", "-c", script]);
}
