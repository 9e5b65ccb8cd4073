//! Docker hosts that build, push and pull images.

use std::path::Path;

use clustersim_containers::docker::host::What;
use clustersim_scenario::{InputError, Loaded, Source};
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::runs::{self, simulate_plan};

fn load_in(folder: Option<&Path>, text: String) -> Result<Loaded, Vec<InputError>> {
    let source = Source { file: "hosts.json".to_owned(), text: text.into_bytes(), folder: folder.map(Path::to_owned) };
    clustersim_scenario::load(&source, &[])
}

/// A scenario with one line every 100 s. A line is `[HOST: ]COMMAND`, or `edit PATH`.
fn scenario(docker: &Value, lines: &[&str]) -> Value {
    let step = |(number, line): (usize, &&str)| {
        let at = format!("{}s", 100 * number);
        match (line.strip_prefix("edit "), line.split_once(": ")) {
            (Some(path), _) => json!({ "at": at, "edit": [path] }),
            (None, Some((host, run))) => json!({ "at": at, "host": host, "run": run }),
            (None, None) => json!({ "at": at, "run": line }),
        }
    };
    let steps: Value = lines.iter().enumerate().map(step).collect();
    json!({ "version": 1, "name": "hosts", "duration": "1h", "docker": docker, "steps": steps })
}

fn run(scenario: &Value) -> Record {
    simulate_plan(load_in(None, scenario.to_string()).unwrap().plan)
}

/// The exit code and output of each command, in the order in which they returned.
fn answers(record: &Record) -> Vec<(i32, String)> {
    let facts = record.docker.iter().flat_map(|docker| &docker.record.facts);
    let answers = facts.filter_map(|fact| match &fact.what {
        What::Answer { code, stdout, stderr, .. } => Some((*code, format!("{stderr}\n{stdout}").trim().to_owned())),
        _ => None,
    });
    answers.collect()
}

/// Checks the exit code of each command, and a part of its output.
fn check(docker: &Value, session: &[(&str, i32, &str)]) -> Record {
    let record = run(&scenario(docker, &session.iter().map(|(line, ..)| *line).collect::<Vec<_>>()));
    let (commands, answers) = (session.iter().filter(|(line, ..)| !line.starts_with("edit ")), answers(&record));
    assert_eq!(answers.len(), commands.clone().count(), "{answers:#?}");
    for ((line, code, part), answer) in commands.zip(answers) {
        assert!(answer.0 == *code && answer.1.contains(part), "{line}: {answer:#?}");
    }
    record
}

fn two_hosts() -> Value {
    json!({
        "hosts": ["a", "b"],
        "images": { "list": { "base:1": { "size": "40M" } }, "registries": { "r.io": {} } },
        "files": {
            "Dockerfile": ["FROM base:1", "RUN echo built > /note", "COPY app /app", "CMD [\"cat\", \"/note\"]"],
            "app": "10M"
        }
    })
}

#[test]
fn the_shipped_scenario_moves_only_the_changed_layer_and_replays() {
    let loaded = runs::load("docker-build-deploy", &[]);
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
    let (again, record) =
        (simulate_plan(load_in(None, loaded.resolved.clone()).unwrap().plan), simulate_plan(loaded.plan));
    assert!(record.held() && record.assumptions.is_empty(), "{:?} {:?}", record.expectations, record.failed_steps);
    assert_eq!((record.digest, &record.docker, &record.images), (again.digest, &again.docker, &again.images));
    let summaries: Vec<&str> = record.images.builds.iter().map(|build| build.summary.as_str()).collect();
    assert_eq!(summaries, ["4 of 4 steps ran", "1 of 4 steps ran, from COPY src src"]);
    let moved: Vec<usize> = record.images.transfers.iter().map(|it| it.layers - it.present).collect();
    assert_eq!(moved, [2, 6, 6, 1, 1]);
    // The story of the container leads to the build on the other host.
    let story = &record.docker.as_ref().unwrap().record.story;
    let got = story.notes.iter().position(|note| note.text.starts_with("got the image")).unwrap();
    let causes: Vec<&str> = story.causes(got).map(|cause| story.notes[cause].text.as_str()).collect();
    assert!(causes[1].starts_with("was pushed") && causes[3].ends_with("shop:1 . (on ci)"), "{causes:?}");
}

#[test]
fn a_run_that_stops_early_counts_no_later_requests() {
    let mut loaded = runs::load("docker-build-deploy", &[]);
    loaded.plan.stop_after = Some(clustersim_base::Duration::from_secs(100));
    let served = &simulate_plan(loaded.plan).docker.unwrap().requests[0];
    assert!(served.failed.is_empty() && (150..250).contains(&served.sent), "{served:?}");
}

#[test]
fn another_host_gets_an_image_only_after_its_push() {
    check(
        &two_hosts(),
        &[
            ("a: docker build -t r.io/app:1 .", 0, "naming to r.io/app:1"),
            ("b: docker run r.io/app:1", 125, "manifest for r.io/app:1 not found"),
            ("a: docker push r.io/app:1", 0, ": Pushed"),
            ("b: docker pull r.io/app:2", 1, "manifest for r.io/app:2 not found"),
            ("b: docker run --name job r.io/app:1", 0, "Downloaded newer image for r.io/app:1\nbuilt"),
            ("b: docker pull r.io/app:1", 0, "Image is up to date"),
            ("a: docker tag r.io/app:1 r.io/other", 0, ""),
            ("a: docker push r.io/other", 0, "Mounted from app"),
            ("edit app", 0, ""),
            ("a: docker build --push -t r.io/app:1 .", 0, "CACHED"),
            ("b: docker pull r.io/app:1", 0, "Already exists"),
            ("b: docker image prune -f", 0, "Total reclaimed space: 0B"),
            ("b: docker rm job", 0, "job"),
            ("b: docker image prune -f", 0, "Total reclaimed space: 10MB"),
            ("b: docker rmi r.io/app:1", 0, "Untagged: r.io/app:1\nUntagged: r.io/app@sha256:"),
            ("b: docker run --pull never r.io/app:1", 125, "No such image: r.io/app:1"),
            ("b: docker push r.io/app:1", 1, "An image does not exist locally with the tag: r.io/app"),
        ],
    );
}

#[test]
fn archives_and_commits_keep_what_docker_keeps() {
    let config = "b: docker image inspect -f '{{len .RootFS.Layers}} {{json .Config.Cmd}} {{json .Config.Labels}}'";
    check(
        &two_hosts(),
        &[
            ("a: DOCKER_BUILDKIT=0 docker build -t app .", 0, "Successfully tagged app:latest"),
            ("a: docker save -o app.tar app", 0, ""),
            ("b: docker load -i app.tar", 0, "Loaded image: app:latest"),
            (
                "b: docker history --format '{{.ID}} {{.Size}}' app",
                0,
                " 0B\n<missing> 10MB\n<missing> 6B\n<missing> 100MB",
            ),
            ("b: docker run --name job -l k=v app sh -c 'echo more >> /note'", 0, ""),
            ("b: docker diff job", 0, "C /note"),
            ("b: docker commit -c 'CMD [\"cat\", \"/note\"]' job app:2", 0, "sha256:"),
            (&format!("{config} app:2"), 0, r#"4 ["cat","/note"] {"k":"v"}"#),
            ("b: docker run --rm app:2", 0, "built\nmore"),
            ("b: docker export -o job.tar job", 0, ""),
            ("b: docker import job.tar flat", 0, "sha256:"),
            (&format!("{config} flat"), 0, "1 null null"),
            ("b: docker run flat", 125, "no command specified"),
            ("b: docker inspect -f {{.Comment}} flat", 0, "Imported from"),
            ("b: docker load -i other.tar", 1, "no such file"),
        ],
    );
}

#[test]
fn registries_need_logins_and_count_pulls() {
    let limited = json!({ "rateLimit": { "pulls": 1, "per": "1h" } });
    let images = json!({ "registries": { "r.io": { "private": true }, "docker.io": limited } });
    let record = check(
        &json!({ "images": images }),
        &[
            ("docker pull nginx", 0, "Pull complete"),
            ("docker pull nginx", 0, "up to date"),
            ("docker pull redis", 1, "toomanyrequests"),
            ("docker tag nginx r.io/web", 0, ""),
            ("docker push r.io/web", 1, "unauthorized"),
            ("docker login r.io", 0, "Login Succeeded"),
            ("docker push r.io/web", 0, "Pushed"),
            ("docker push nginx", 1, "denied"),
        ],
    );
    assert!(record.assumptions[0].starts_with("the registry is assumed to have nginx:latest"));
}

#[test]
fn faults_hit_the_registry_or_one_host() {
    let lines = ["a: docker pull base:1", "a: docker pull base:1", "b: docker pull base:1", "a: docker images"];
    let mut scenario = scenario(&two_hosts(), &lines);
    scenario["faults"] = json!([
        { "at": "0s", "for": "10s", "registryDown": true },
        { "at": "90s", "registrySlow": "1MB/s" },
        { "at": "210s", "powerLoss": { "machines": ["b"] } },
    ]);
    scenario["expectations"] = json!([
        { "never": { "until": "139s" }, "image": { "name": "a/base:1" } },
        { "by": "142s", "image": { "name": "a/docker.io/library/base:1" } },
        { "atEnd": true, "image": { "name": "b/base:1", "missing": true } },
        { "atEnd": true, "image": { "name": "a/base:1", "sameAs": "b/base:1" } },
    ]);
    let record = run(&scenario);
    assert_eq!(record.expectations.iter().map(|it| it.held).collect::<Vec<_>>(), [true, true, true, false]);
    let failed: Vec<String> =
        record.failed_steps.iter().map(|it| format!("{}: {}", it.description, it.reason)).collect();
    assert_eq!(failed.len(), 2, "{failed:?}");
    assert!(failed[0].ends_with("connection refused"), "{failed:?}");
    assert!(failed[1].starts_with("b: docker pull base:1: Cannot connect"), "{failed:?}");
}

#[test]
fn compose_pulls_its_images_but_not_those_that_it_builds() {
    let services = json!({ "web": { "image": "nginx" }, "api": { "build": "." } });
    let mut docker = json!({ "hosts": ["a", "b"], "compose": { "services": services } });
    let loaded = load_in(None, scenario(&docker, &[]).to_string());
    assert!(loaded.iter().flat_map(|it| &it.assumptions).all(|it| !it.message.contains("all images")));
    let record = simulate_plan(loaded.unwrap().plan);
    assert!(record.held(), "{:?}", record.expectations);
    assert_eq!(record.images.transfers.iter().map(|it| it.image.as_str()).collect::<Vec<_>>(), ["nginx:latest"]);
    docker["images"] = json!({ "list": { "nginx": { "missing": true } } });
    assert!(!run(&scenario(&docker, &[])).held());
}

#[test]
fn a_failed_build_makes_no_image_and_fails_its_step() {
    let files = json!({ "Dockerfile": ["FROM scratch", "COPY secret /"], ".dockerignore": ["secret"], "secret": "1k" });
    let record = check(
        &json!({ "files": files }),
        &[("docker build -t app .", 1, "ERROR"), ("docker run app", 125, "pull access denied")],
    );
    assert!(record.failed_steps[0].reason.contains("secret"), "{:?}", record.failed_steps);
}

#[test]
fn a_context_on_disk_replays_without_the_disk() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("web/logs")).unwrap();
    for (path, text) in [
        ("Dockerfile", "FROM scratch\r\nCOPY . /"),
        (".dockerignore", "logs\n.*\nD*"),
        ("app", "12345"),
        ("logs/x", "1"),
    ] {
        std::fs::write(folder.path().join("web").join(path), text).unwrap();
    }
    let lines = ["docker build -q -t web ./web", "docker images --format {{.Size}}"];
    let loaded = load_in(Some(folder.path()), scenario(&json!({}), &lines).to_string()).unwrap();
    let (again, record) =
        (simulate_plan(load_in(None, loaded.resolved.clone()).unwrap().plan), simulate_plan(loaded.plan));
    assert_eq!(answers(&record)[1], (0, "5B".to_owned()));
    assert_eq!(record.digest, again.digest);
}

#[test]
fn mistakes_about_hosts_and_images_are_reported_with_their_places() {
    let claim = |claim: Value| json!({ "expectations": [{ "atEnd": true, "image": claim }] });
    let step = |host: &str, line: &str| json!({ "steps": [{ "at": "0s", "host": host, "run": line }] });
    for (fields, path, message) in [
        (json!({ "steps": [{ "at": "0s", "run": "docker images" }] }), "steps[0]", "the host is missing"),
        (step("c", "docker images"), "steps[0].host", "not in docker.hosts"),
        (step("a", "docker pul x"), "steps[0].run", "did you mean \"pull\"?"),
        (step("a", "docker pull Shop"), "steps[0].run", "must be lowercase"),
        (step("a", "docker login -u me -p secret"), "steps[0].run", "leave out the password"),
        (step("b", "docker compose down"), "steps[0].host", "first host"),
        (json!({ "steps": [{ "at": "0s", "edit": ["apq"] }] }), "steps[0].edit[0]", "in no build context"),
        (json!({ "faults": [{ "at": "0s", "powerLoss": {} }] }), "faults[0]", "must name its hosts"),
        (claim(json!({ "name": "a/apq:1", "missing": true })), "expectations[0].image.name", "always missing"),
        (claim(json!({ "name": "app", "missing": true })), "expectations[0].image.name", "begin with a host"),
        (json!({ "steps": vec![&step("a", "docker images")["steps"][0]; 1001] }), "steps[1000].run", "at most 1000"),
        (json!({ "docker": { "images": { "list": { "a": { "size": "7Ei" } } } } }), "docker.images", "at most 1Pi"),
        (json!({ "docker": { "hosts": ["a", "a"] } }), "docker.hosts[1]", "two hosts"),
        (json!({ "docker": { "files": { "app": "large" } } }), "docker.files.app", "bytes"),
        (json!({ "docker": { "files": { "app": [1] } } }), "docker.files.app", ""),
        (
            json!({ "docker": { "images": { "list": { "a": { "base": "b" } } } } }),
            "docker.images.list.a.base",
            "not in",
        ),
        (json!({ "docker": {}, "faults": [{ "at": "0s", "registryDown": true }] }), "faults[0]", "every image"),
    ] {
        let mut scenario = scenario(&two_hosts(), &[]);
        scenario.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let errors = load_in(None, scenario.to_string()).expect_err(path);
        let error = errors.iter().find(|error| error.path.starts_with(path));
        let text = error.unwrap_or_else(|| panic!("{fields}: {errors:?}")).to_string();
        assert!(text.contains(message), "{text}");
    }
}
