//! The recorded answers of a real engine, and real clients of served Docker hosts. Each runs as the
//! command of `sim serve`, in an empty environment: it never starts without the server, and finds
//! no other engine.

use super::programs::passes;

#[test]
#[ignore = "real-time: needs python3"]
fn the_recorded_cases_pass() {
    let runner = r#"python3 tests/serve/docker/conform.py "$DOCKER_HOST" --registry registry.example --jobs 8 --words"#;
    let printed = passes(&["--docker"], &["sh", "-c", runner]);
    assert!(printed.contains("70 passed, 0 failed, 0 skipped"), "{printed}");
}

#[test]
#[ignore = "docker-client: needs docker"]
fn the_client_builds_pushes_pulls_and_runs() {
    passes(&["tests/serve/docker/hosts.json", "--speed", "10"], &["bash", "tests/serve/docker/client.sh"]);
}

#[test]
#[ignore = "docker-programs: needs docker and docker-compose"]
fn compose_brings_a_project_up_and_down() {
    passes(&["--docker", "--speed", "10"], &["bash", "tests/serve/docker/compose.sh"]);
}

#[test]
#[ignore = "docker-programs: needs docker-py"]
fn docker_py_runs_builds_and_follows_events() {
    passes(&["--docker"], &["python3", "tests/serve/docker/test_python.py"]);
}
