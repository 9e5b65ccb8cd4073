//! `sim run` and `sim check` with Compose files: `tests/compose/commands.txt` has commands, each
//! followed by its output and exit status. `UPDATE_GOLDENS=1` rewrites the output.

use std::io::Write;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::program::isolated;
use crate::transcript::{self, shown};

#[test]
fn commands_with_compose_files_print_the_expected_output() {
    transcript::check("tests/compose");
}

#[test]
fn standard_input_and_the_shell_are_read_as_by_docker_compose() {
    let mut command = isolated("tests/compose", &["run", "-", "--json", "--no-output"]);
    let mut child = command
        .env("SHOP_TAG", "7")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(b"services:\n  web: {image: 'shop/web:$SHOP_TAG'}\n").unwrap();
    let output = child.wait_with_output().unwrap();
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&summary["project"], &summary["held"]), (&"compose".into(), &true.into()));
    assert_eq!(summary["startOrder"], serde_json::json!([["web"]]));
    assert_eq!(shown(&output).lines().last(), Some("status 0"));
}

#[test]
fn no_output_has_a_planted_value_and_the_run_folder_replays() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let has_value = |bytes: &[u8]| bytes.windows(2).any(|pair| pair == b"ZQ");
    let printed = |arguments: &[&str]| {
        let output = isolated("tests/compose/planted", arguments).env("SHELL_SECRET", "ZQshell").output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", shown(&output));
        let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        // The random name of the folder can have the two letters.
        assert!(!has_value(text.replace(out, "").as_bytes()), "{arguments:?}: {text}");
        text
    };
    for command in ["check .", "run . --json --no-output", "explain . *", "explain . db --json", "check scenario.json"]
    {
        printed(&command.split(' ').collect::<Vec<_>>());
    }
    for input in ["scenario.json", "."] {
        let first = printed(&["run", input, "--out", out]);
        assert!(
            first.contains("the run needs the values of PAUSE, TAG, so its folder and reports hold them"),
            "{first}"
        );
        let files: Vec<_> = std::fs::read_dir(out).unwrap().map(|entry| entry.unwrap().path()).collect();
        assert!(files.len() >= 5, "{files:?}");
        for file in files {
            let bytes = std::fs::read(&file).unwrap();
            // Two bytes can occur by chance in compressed data.
            let plain = match file.extension().unwrap_or_default().to_str() {
                Some("zst") => zstd::decode_all(&bytes[..]).unwrap(),
                Some("html") => crate::page::unpacked(&file).into_bytes(),
                Some("png") => continue,
                _ => bytes,
            };
            let is_value = |three: &[u8]| has_value(&three[..2]) && three[2].is_ascii_lowercase();
            assert!(!plain.windows(3).any(is_value), "{}", file.display());
        }
        let second = printed(&["run", &format!("{out}/scenario.json"), "--no-output"]);
        let digest = |text: &str| text.lines().find(|line| line.starts_with("digest ")).unwrap().to_owned();
        assert_eq!(digest(&first), digest(&second));
    }
}

/// The output of a command, with its exit status in the last line.
fn answer(folder: &str, line: &str) -> String {
    let output = isolated(folder, &Vec::from_iter(line.split_whitespace())).output().unwrap();
    let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    format!("{text}status {}", output.status.code().unwrap())
}

/// The last lines of a run: its digest and its exit status.
fn ending(answer: &str) -> &str {
    &answer[answer.rfind("digest ").unwrap_or_else(|| panic!("{answer}"))..]
}

#[test]
fn every_verb_gives_the_answer_of_a_real_engine() {
    const CASES: &str = "tests/compose/cases";
    let (folder, expected) = (tempfile::tempdir().unwrap(), std::fs::read_to_string(format!("{CASES}/expected.txt")));
    let out = folder.path().to_str().unwrap();
    for case in expected.unwrap().lines().filter(|line| line.contains(" | ")) {
        let [input, status, text] = Vec::from_iter(case.split(" | "))[..] else { panic!("{case}") };
        let run = answer(CASES, &format!("run {input} --out {out} --no-plots"));
        assert!(run.contains(text) && run.ends_with(status), "{case}\n{run}");
        for verb in [format!("check {input}"), format!("check {out}/scenario.json")] {
            let check = answer(CASES, &verb);
            assert!(check.ends_with(status), "{case}\n{check}");
        }
        assert_eq!(ending(&answer(out, "run scenario.json --no-output")), ending(&run), "{case}");
    }
}

#[test]
fn a_compose_file_gets_a_run_folder_for_the_other_verbs() {
    let folder = tempfile::tempdir().unwrap();
    let here = folder.path().to_str().unwrap();
    let run = answer(here, "run compose-app --kill api@90s");
    assert!(run.contains("page: output/compose-app-seed1/report.html") && run.ends_with("status 0"), "{run}");
    let files = |name: &str| std::fs::read(folder.path().join(name).join("summary.json")).unwrap();
    answer(here, "run compose-app --kill api@90s --out again --no-plots");
    assert_eq!(files("again"), files("output/compose-app-seed1"));
    for (line, text) in [
        ("report again --no-plots", "decided by an assumption: web kept running"),
        ("explain again api", "because of a fault: compose-app-api-1 gets the signal KILL"),
        ("view again --no-open", "status 0"),
        ("compare again output/compose-app-seed1 --no-output", "status 0"),
        ("compare again compose-app --no-output", "status 1"),
        ("sweep compose-app --seeds 0..2 --out swept", "status 0"),
        ("get compose-app pods --at 1s", "has a Docker host: there is nothing to look at"),
    ] {
        let answer = answer(here, line);
        assert!(answer.contains(text), "{line}: {answer}");
    }
    // The digest of version 0.3.0.
    assert_eq!(
        ending(&answer(here, "run compose-app -q --no-output")),
        "digest 01897a215cc40427ee793a9b7899d489\nstatus 0"
    );
}

/// The summary of a project whose only file has this text. Also returns the saved scenario.
fn summary(project: &Value, options: &str) -> (String, String) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("compose.yaml"), project.to_string()).unwrap();
    std::fs::write(folder.path().join(".env"), "A=ZQa\nB=ZQb c\n").unwrap();
    let text = answer(folder.path().to_str().unwrap(), &format!("run compose.yaml --out out --no-plots {options}"));
    (text, std::fs::read_to_string(folder.path().join("out/scenario.json")).unwrap_or_default())
}

#[test]
fn docker_run_and_compose_refuse_the_same_settings() {
    use clustersim::docker::host::Act;

    let logging =
        |driver: &str, key: &str, value: &str| json!({ "logging": { "driver": driver, "options": { key: value } } });
    for (mut service, options, error) in [
        (json!({ "working_dir": "app" }), "-w app", "needs to be an absolute path"),
        (json!({ "cap_drop": ["NETRAW"] }), "--cap-drop NETRAW", "unknown capability: \"CAP_NETRAW\""),
        (json!({ "cap_add": ["all", "cap_chown"] }), "--cap-add all --cap-add cap_chown", ""),
        (json!({ "extra_hosts": { "db": "database" } }), "--add-host db:database", "invalid IP address"),
        (json!({ "extra_hosts": ["a=::1", "b:host-gateway"] }), "--add-host a=::1 --add-host b:host-gateway", ""),
        (json!({ "dns": "resolver" }), "--dns resolver", "is not an ip address"),
        (json!({ "tmpfs": "run" }), "--tmpfs run", "mount path must be absolute"),
        (json!({ "volumes": ["./a:/"] }), "-v ./a:/", "destination can't be '/'"),
        (json!({ "sysctls": { "vm.max_map_count": 1 } }), "--sysctl vm.max_map_count=1", "not in a separate kernel"),
        (json!({ "sysctls": ["net.core.somaxconn=9"] }), "--sysctl net.core.somaxconn=9", ""),
        (json!({ "ulimits": { "nofile": { "soft": 9, "hard": 1 } } }), "--ulimit nofile=9:1", "soft limit must be"),
        (json!({ "ulimits": { "memlock": -1 } }), "--ulimit memlock=-1", ""),
        (json!({ "security_opt": ["no-new-privilege"] }), "--security-opt no-new-privilege", "invalid --security-opt"),
        (json!({ "mac_address": "02:42" }), "--mac-address 02:42", "not a valid mac address"),
        (json!({ "ipc": "shared" }), "--ipc shared", "invalid IPC mode"),
        (json!({ "pid": "all" }), "--pid all", "invalid PID mode"),
        (
            json!({ "network_mode": "container:b", "hostname": "a" }),
            "--net container:b -h a",
            "hostname and the network",
        ),
        (logging("json", "tag", "a"), "--log-driver json", "plugin \"json\" not found"),
        (logging("syslog", "max-size", "1m"), "--log-driver syslog --log-opt max-size=1m", "unknown log opt"),
        (logging("local", "max-size", "big"), "--log-driver local --log-opt max-size=big", "invalid size"),
        (logging("loki", "loki-url", "a"), "--log-driver loki --log-opt loki-url=a", ""),
    ] {
        service["image"] = "shop/app".into();
        let (text, _) = summary(&json!({ "services": { "app": service } }), "");
        assert!(text.contains(error) && text.ends_with("status 0") == error.is_empty(), "{options}: {text}");
        let refusal = Act::parse(&format!("docker run {options} shop/app"), Default::default()).err();
        assert!(refusal.map_or(error.is_empty(), |it| !error.is_empty() && it.text.contains(error)), "{options}");
    }
}

#[test]
fn checks_and_builds_keep_values_and_passwords_out_of_the_run() {
    let inline = |text: &str| json!({ "build": { "dockerfile_inline": text, "args": ["A", "C=$B"] } });
    for (service, status) in [
        (json!({ "image": "a", "working_dir": "$A" }), "status 1"),
        (json!({ "image": "a", "extra_hosts": ["db:$A"] }), "status 1"),
        (json!({ "image": "a", "volumes": ["./a:$A"] }), "status 1"),
        (json!({ "image": "a", "environment": { "PASSWORD": "ZQliteral" }, "labels": ["a=ZQlabel"] }), "status 0"),
        (inline("FROM alpine\nARG A\nCOPY $$A /"), "status 1"),
        (inline("FROM alpine\nARG A C\nENV D=$$C\nWORKDIR /$$A\nCMD sleep $$D"), "status 0"),
        (inline("FROM alpine\nCMD [\"serve\", \"--key=$A\", \"$B\"]\nHEALTHCHECK CMD probe $B"), "status 0"),
    ] {
        let (text, saved) = summary(&json!({ "services": { "app": service } }), "");
        assert!(
            text.ends_with(status) && !saved.is_empty() && !(text.clone() + &saved).contains("ZQ"),
            "{text}\n{saved}"
        );
    }
}

#[test]
fn the_summary_of_50_services_fits_a_screen_and_says_what_assumptions_decided() {
    let service = |number: usize| {
        let before =
            number.checked_sub(1).map(|before| (format!("s{before}"), json!({ "condition": "service_healthy" })));
        let check = json!({ "test": "a", "interval": "5s" });
        (format!("s{number}"), json!({ "image": "a", "healthcheck": check, "depends_on": Value::from_iter(before) }))
    };
    let project = json!({ "name": "x", "services": Value::from_iter((0..50).map(service)) });
    let (text, _) = summary(&project, "--kill s7@10m");
    assert!(text.lines().count() <= 30 && text.lines().all(|line| line.chars().count() <= 120), "{text}");
    for part in ["✗ s7 exited (137)", "decided by an assumption: s8 kept running while s7 was down", "46 more"] {
        assert!(text.contains(part), "{text}");
    }
    assert!(summary(&project, "--kill s7@10m --verbose").0.contains("✓ s31 runs"));
}

#[test]
fn a_step_that_fails_makes_the_run_fail_unless_it_may() {
    for (may_fail, status) in [(false, "status 1"), (true, "status 0")] {
        let steps = [json!({ "at": "9s", "run": "docker compose exec db false", "mayFail": may_fail })];
        let (text, _) = summary(&json!({ "services": { "db": { "image": "a" } }, "x-sim": { "steps": steps } }), "");
        assert!(text.contains("docker compose exec db false failed: exit code 1") && text.ends_with(status), "{text}");
    }
}

#[test]
fn traffic_and_faults_take_the_name_of_a_service_for_its_container() {
    let folder = tempfile::tempdir().unwrap();
    let [by_service, by_container] = ["web", "shop-web-1"].map(|name| {
        let scenario = json!({ "version": 1, "name": "crash", "duration": "1m",
            "docker": { "compose": { "name": "shop", "services": { "web": { "image": "a" } } } },
            "traffic": [{ "service": name, "rate": "5/s", "start": "15s" }],
            "faults": [{ "at": "30s", "containerCrash": { "workload": name } }] });
        std::fs::write(folder.path().join("crash.json"), scenario.to_string()).unwrap();
        answer(folder.path().to_str().unwrap(), "run crash.json --no-output")
    });
    assert_eq!(by_service, by_container);
    assert!(by_service.contains("shop-web-1 crashes"), "{by_service}");
}
