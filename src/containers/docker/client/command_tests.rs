//! Commands with odd values, and results that need a network, which the recordings lack.

use clustersim_base::Time;

use super::flags;
use crate::docker::host::{Act, HostPlan, What, simulate};
use crate::docker::spec::DockerVersion;

/// Types a command every 3 s, and returns what each printed. Two runs must be equal.
fn printed(lines: &[&str]) -> Vec<String> {
    let act = |line: &str| Act::parse(line, DockerVersion::Current).unwrap_or_else(|why| panic!("{line}: {why}"));
    let acts = lines.iter().zip(0..).map(|(line, place)| (Time::from_secs(3 * place), act(line)));
    let plan = HostPlan { acts: acts.collect(), ..HostPlan::default() };
    let record = simulate(&plan);
    assert_eq!(record.facts, simulate(&plan).facts);
    let answer = |what: What| match what {
        What::Answer { stdout, stderr, .. } => Some(stdout + &stderr),
        _ => None,
    };
    record.facts.into_iter().filter_map(|fact| answer(fact.what)).collect()
}

#[test]
fn a_published_port_is_taken_until_its_container_ends() {
    let answers = printed(&[
        "docker run -d --name a1 -p 8080:80 -p 53-54:53-54/udp -p 7000-7005:70 -p 60 --expose 90-91 nginx",
        "docker run -d --name a2 -p 127.0.0.1:8080:80 nginx",
        "docker run -d --name a3 -p 8080:80/udp -p 7000-7005:70 -P --expose 60 nginx",
        "docker ps --format {{.Ports}}",
        "docker stop a1",
        "docker start a2",
        "docker port a2",
        "docker port a3 70",
        "docker inspect -f '{{json .NetworkSettings.Ports}}' a1 a2",
    ]);
    assert!(answers[1].ends_with("Bind for 127.0.0.1:8080 failed: port is already allocated."), "{}", answers[1]);
    assert_eq!(
        answers[3..],
        [
            "0.0.0.0:32769->60/tcp, 0.0.0.0:7001->70/tcp, 0.0.0.0:8080->80/udp\n\
             0.0.0.0:53-54->53-54/udp, 90-91/tcp, 0.0.0.0:32768->60/tcp, 0.0.0.0:7000->70/tcp, 0.0.0.0:8080->80/tcp",
            "a1",
            "a2",
            "80/tcp -> 127.0.0.1:8080",
            "0.0.0.0:7001",
            "{}\n{\"80/tcp\":[{\"HostIp\":\"127.0.0.1\",\"HostPort\":\"8080\"}]}",
        ]
    );
}

#[test]
fn a_folder_or_a_data_file_cannot_be_started_in_an_unknown_image() {
    let answers = printed(&[
        "docker run alpine /etc/passwd",
        "docker run -d --entrypoint /tmp nginx",
        "docker run -d --name web nginx /opt/server",
        "docker exec web /etc",
        "docker ps --format {{.Names}}",
    ]);
    for (place, path) in [(0, "/etc/passwd"), (1, "/tmp"), (3, "/etc")] {
        assert!(answers[place].contains(&format!("exec: \"{path}\": permission denied")), "{}", answers[place]);
    }
    assert_eq!(answers[4], "web");
}

#[test]
fn all_ports_can_be_published() {
    let answers = printed(&["docker run -d -p 1-65535:1-65535 nginx", "docker ps --format {{.Ports}}"]);
    assert_eq!(answers[1], "0.0.0.0:1-65535->1-65535/tcp");
}

#[test]
fn too_many_ports_are_refused() {
    let line = "docker run -p 1-65535 -p 1-65535/udp -p 1-65535/sctp nginx";
    let refusal = Act::parse(line, DockerVersion::Current).expect_err("too many");
    assert!(refusal.text.contains("more than 131,072 ports"), "{refusal}");
}

#[test]
fn logs_are_limited_by_dates() {
    let since = format!("docker logs --since {} c1", Time::from_secs(1).to_rfc3339());
    let until = format!("docker logs --until {} c1", Time::from_secs(1).to_rfc3339().trim_end_matches('Z'));
    let run = "docker run -d --name c1 busybox sh -c 'echo a; sleep 2; echo b'";
    let answers = printed(&[run, &since, &until, "docker logs --since 1999-01-01 c1", "docker logs --until 1000 c1"]);
    assert_eq!(answers[1..], ["b", "a", "a\nb", ""]);
}

/// Each option with each value is refused, or its command is simulated to the end.
#[test]
fn no_value_of_an_option_panics_or_hangs() {
    const VALUES: [&str; 24] = [
        "",
        "0",
        "-1",
        "1",
        "é",
        "0x",
        "NaN",
        "1e308",
        "1e-9",
        "1/0",
        "0-65535",
        "0-4294967295",
        "4294967296",
        "9223372036854775807",
        "-9223372036854775808",
        "18446744073709551616",
        "8191p",
        "1ms",
        "2562047h",
        "-2562047h",
        "on-failure:9223372036854775807",
        "name=é",
        "/",
        "{{",
    ];
    let run = "docker run -d --name c1 --restart always --health-cmd true";
    let commands = [
        (run, "busybox sleep 1", flags::CONTAINER),
        (run, "busybox sleep 1", flags::CONTAINER_NEW),
        ("docker update", "c1", flags::UPDATE),
        ("docker stop", "c1", flags::STOP),
        ("docker restart", "c1", flags::STOP_NEW),
        ("docker kill", "c1", flags::KILL),
        ("docker exec", "c1 true", flags::EXEC),
        ("docker logs", "c1", flags::LOGS),
        ("docker ps", "", flags::LIST),
        ("docker inspect", "c1", flags::INSPECT),
    ];
    let (mut refused, mut simulated) = (0, 0);
    for (before, after, flags) in commands {
        for ((name, ..), value) in flags.iter().filter(|flag| flag.2).flat_map(|flag| VALUES.map(|it| (flag, it))) {
            let line = format!("{before} '--{name}={value}' {after}");
            let first = if before == run { "docker ps" } else { "docker run -d --name c1 busybox sleep 9" };
            let lines = [(0, first), (500, &line), (1000, "docker inspect c1"), (1200, "docker stop c1")];
            let parse = |(at, line): (u64, &str)| {
                Act::parse(line, DockerVersion::Current).ok().map(|act| (Time::from_millis(at), act))
            };
            let Some(acts) = lines.into_iter().map(parse).collect() else {
                refused += 1;
                continue;
            };
            let record = simulate(&HostPlan { acts, until: Time::from_secs(12), ..HostPlan::default() });
            assert_eq!(record.overrun(), None, "{line}");
            simulated += 1;
        }
    }
    assert!(refused > 500 && simulated > 500, "{refused} were refused, and {simulated} simulated");
}
