//! The Engine API of a Docker host, without a socket. `tests/serve/docker` has the answers of a
//! real engine. These tests cover what the recordings lack: input, faults, and unknown programs.

use clustersim::base::{Duration, Time};
use clustersim::docker::api::{Connection, Input, Listener, Output, Request};
use clustersim::docker::host::{Act, Host, HostPlan};
use clustersim::docker::signal::Signal;
use serde_json::{Value, json};

/// A host that has every image, and all that it has sent.
struct Engine {
    host: Host,
    now: Time,
    sent: Vec<Vec<Output>>,
}

impl Engine {
    fn new() -> Engine {
        let mut host = Host::new(&HostPlan { until: Time::NEVER, ..HostPlan::default() }, &[]);
        host.serve(1_800_000_000_000_000_000);
        Engine { host, now: Time::ZERO, sent: Vec::new() }
    }

    /// Lets this many seconds pass.
    fn pass(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        while self.host.deadline() <= self.now {
            self.host.wake(self.host.deadline());
        }
        for (Connection(number), output) in self.host.outputs() {
            self.sent[number as usize].push(output);
        }
    }

    fn input(&mut self, connection: usize, input: Input) {
        self.host.input(self.now, Connection(connection as u64), input);
        self.pass(1);
    }

    fn write(&mut self, connection: usize, text: &str) {
        self.input(connection, Input::Bytes(text.into()));
    }

    fn act(&mut self, act: Act) {
        self.host.add(self.now, act);
        self.pass(1);
    }

    /// Sends a request such as `GET /info?a=b`, and returns its connection a second later.
    fn open(&mut self, line: &str, body: Value) -> usize {
        let (method, target) = line.split_once(' ').unwrap();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let query = query.split('&').filter_map(|pair| pair.split_once('='));
        let request = Request {
            method: method.to_owned(),
            path: path.to_owned(),
            query: query.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            content_type: "application/json".to_owned(),
            body: body.to_string(),
            ..Request::default()
        };
        self.sent.push(Vec::new());
        self.input(self.sent.len() - 1, Input::Open(request));
        self.sent.len() - 1
    }

    fn bytes(&self, connection: usize) -> Vec<u8> {
        let parts = self.sent[connection].iter();
        parts.flat_map(|output| if let Output::Bytes(bytes) = output { bytes.clone() } else { Vec::new() }).collect()
    }

    fn text(&self, connection: usize) -> String {
        String::from_utf8(self.bytes(connection)).unwrap()
    }

    /// The standard output and the standard error in the frames of an answer.
    fn frames(&self, connection: usize) -> [String; 2] {
        let (mut bytes, mut streams) = (self.bytes(connection), [String::new(), String::new()]);
        while let [stream, 0, 0, 0, a, b, c, d, ..] = bytes[..] {
            let frame: Vec<u8> = bytes.drain(..8 + u32::from_be_bytes([a, b, c, d]) as usize).skip(8).collect();
            streams[usize::from(stream) - 1] += std::str::from_utf8(&frame).unwrap();
        }
        streams
    }

    fn call(&mut self, line: &str, body: Value) -> (u16, Value) {
        let connection = self.open(line, body);
        let Some(Output::Head(head)) = self.sent[connection].first() else { panic!("{line} has no answer") };
        (head.status, serde_json::from_slice(&self.bytes(connection)).unwrap_or_default())
    }

    fn inspect(&mut self, name: &str) -> Value {
        self.call(&format!("GET /containers/{name}/json"), Value::Null).1
    }

    /// Does what `docker run -i` does, and returns the attached connection.
    fn run(&mut self, name: &str, mut body: Value) -> usize {
        body["Image"] = body.get("Image").cloned().unwrap_or(json!("busybox"));
        assert_eq!(self.call(&format!("POST /containers/create?name={name}"), body).0, 201);
        let attached =
            self.open(&format!("POST /containers/{name}/attach?stream=1&stdin=1&stdout=1&stderr=1"), Value::Null);
        assert_eq!(self.call(&format!("POST /containers/{name}/start"), Value::Null), (204, Value::Null));
        attached
    }

    /// Returns the outputs and the exit code.
    fn exec(&mut self, name: &str, command: Value) -> ([String; 2], Value) {
        let body = json!({"Cmd": command, "AttachStdout": true, "AttachStderr": true});
        let id = self.call(&format!("POST /containers/{name}/exec"), body).1["Id"].as_str().unwrap().to_owned();
        let started = self.open(&format!("POST /exec/{id}/start"), json!({}));
        (self.frames(started), self.call(&format!("GET /exec/{id}/json"), Value::Null).1["ExitCode"].take())
    }
}

#[test]
fn a_shell_at_a_terminal_reads_edits_and_interrupts_commands() {
    let mut engine = Engine::new();
    let shell = engine.run("box", json!({"Tty": true, "OpenStdin": true}));
    for keys in
        ["cd /tmq\x7fp\r", "for n in 1 2\r", "do echo $n >&2; done\r", "sleep 100\r", "\x03", "cat\r", "x\r\x04"]
    {
        engine.write(shell, keys);
    }
    engine.write(shell, "exit 3\r");
    let lines = [
        "/ # cd /tmq\x08 \x08p",
        "/tmp # for n in 1 2",
        "> do echo $n >&2; done\r\n1\r\n2",
        "/tmp # sleep 100\r\n^C",
        "/tmp # cat\r\nx\r\nx",
        "/tmp # exit 3\r\n",
    ];
    assert_eq!(engine.text(shell), lines.join("\r\n"));
    assert_eq!(engine.inspect("box")["State"]["ExitCode"], 3);
}

#[test]
fn commands_wait_for_their_input() {
    let mut engine = Engine::new();
    for (name, script, early, output) in [
        ("cat", "cat", "b 1\na", "b 1\na 2\n"),
        ("sort", "cat | sort", "", "a 2\nb 1\n"),
        ("read", "while read key value; do echo $value$key; done", "1b\n", "1b\n2a\n"),
        ("count", "echo $(wc -l)", "", "2\n"),
    ] {
        let attached = engine.run(name, json!({"Cmd": ["sh", "-c", script], "OpenStdin": true, "StdinOnce": true}));
        engine.write(attached, "b 1\na");
        assert_eq!(engine.frames(attached), [early, ""], "{script}");
        engine.write(attached, " 2\n");
        engine.input(attached, Input::EndOfInput);
        assert_eq!(engine.frames(attached), [output, ""], "{script}");
        assert_eq!(engine.sent[attached].last(), Some(&Output::End), "{script}");
    }
}

#[test]
fn an_unknown_program_never_succeeds() {
    let mut engine = Engine::new();
    let attached = engine.run("db", json!({"Image": "postgres", "Env": ["POSTGRES_PASSWORD=a"]}));
    assert!(engine.frames(attached)[1].starts_with("[simulated] the software"));
    let refusal = [String::new(), "pg_isready: this program is not simulated\n".to_owned()];
    assert_eq!(engine.exec("db", json!(["pg_isready"])), (refusal, json!(126)));
    for script in ["psql -c 'select 1'", "pg_dump 2>/dev/null", "df", "psql || true"] {
        let ([_, errors], code) = engine.exec("db", json!(["sh", "-c", script]));
        assert!(code == 127 && errors.contains("not simulated"), "{script}: {code} {errors}");
    }
    engine.run("typo", json!({"Cmd": ["sh", "-c", "echo top; tpo"]}));
    assert_eq!(engine.inspect("typo")["State"]["ExitCode"], 127);
    engine.call("POST /containers/create?name=sum", json!({"Image": "busybox", "Cmd": ["md5sum", "/bin/sh"]}));
    let (status, error) = engine.call("POST /containers/sum/start", Value::Null);
    assert!(status == 400 && error.to_string().contains("not simulated"), "{error}");
}

#[test]
fn containers_share_volumes_but_not_the_files_of_this_machine() {
    let mut engine = Engine::new();
    let folder = env!("CARGO_MANIFEST_DIR");
    let body = json!({"Cmd": ["sleep", "100"], "HostConfig": {"Binds": ["data:/data", format!("{folder}:/real")]}});
    engine.run("writer", body);
    engine.run("reader", json!({"Cmd": ["sleep", "100"], "HostConfig": {"VolumesFrom": ["writer:ro"]}}));
    assert_eq!(engine.exec("writer", json!(["sh", "-c", "echo a > /data/a; echo b > /real/simulated"])).1, 0);
    assert_eq!(engine.exec("reader", json!(["cat", "/data/a", "/real/simulated"])).0[0], "a\nb\n");
    assert_eq!(engine.exec("reader", json!(["touch", "/data/c"])).1, 1);
    assert_eq!(engine.exec("reader", json!(["cat", "/real/Cargo.toml"])).1, 1);
    assert!(!std::path::Path::new(folder).join("simulated").exists());
}

#[test]
fn a_new_container_takes_the_lowest_free_address() {
    let mut engine = Engine::new();
    let mut addresses = Vec::new();
    for name in ["aa", "bb", "cc", "dd", "ee"] {
        if name == "dd" {
            engine.call("POST /containers/bb/kill", Value::Null);
        }
        engine.run(name, json!({"Cmd": ["sleep", "100"]}));
        addresses.push(engine.inspect(name)["NetworkSettings"]["IPAddress"].take());
    }
    assert_eq!(addresses, ["172.17.0.2", "172.17.0.3", "172.17.0.4", "172.17.0.3", "172.17.0.5"]);
}

#[test]
fn a_file_of_unknown_content_has_its_size_and_says_so() {
    let mut engine = Engine::new();
    let attached =
        engine.run("box", json!({"Cmd": ["sh", "-c", "dd if=/dev/zero of=/x bs=1k count=3; wc -c /x; cat /x"]}));
    assert_eq!(engine.frames(attached), ["3072 /x\n", "[simulated] only the size of /x is known\n"]);
    assert_eq!(engine.call("GET /containers/box/archive?path=/x", Value::Null).0, 501);
}

#[test]
fn a_container_runs_out_of_memory() {
    let mut engine = Engine::new();
    let events = engine.open(r#"GET /events?filters={"event":["oom"]}"#, Value::Null);
    engine.run("box", json!({"Cmd": ["sleep", "100"], "HostConfig": {"Memory": 32 << 20}}));
    assert_eq!(engine.exec("box", json!(["dd", "if=/dev/zero", "of=/dev/null", "bs=16M", "count=1"])).1, 0);
    assert_eq!(engine.exec("box", json!(["tail", "/dev/zero"])).1, 137);
    assert_eq!(engine.text(events).lines().count(), 1);
}

/// What the clients of `events`, `wait` and `attach` get when the engine gets a signal.
fn after_signal(signal: Signal) -> (Engine, [usize; 3]) {
    let mut engine = Engine::new();
    let events = engine.open("GET /events", Value::Null);
    let attached = engine.run("box", json!({"Cmd": ["sleep", "100"], "HostConfig": {"Init": true}}));
    let wait = engine.open("POST /containers/box/wait", Value::Null);
    engine.act(Act::EndEngine(signal));
    (engine, [events, wait, attached])
}

#[test]
fn a_killed_engine_cuts_its_clients_and_a_terminated_one_answers_them() {
    let (mut engine, connections) = after_signal(Signal::KILL);
    assert_eq!(connections.map(|it| engine.sent[it].pop().unwrap()), [Output::Cut, Output::Cut, Output::Cut]);
    assert_eq!(engine.host.listener(), Listener::Refusing);

    let (mut engine, connections) = after_signal(Signal::TERM);
    assert_eq!(engine.text(connections[1]), "{\"StatusCode\":143}\n");
    assert_eq!(connections.map(|it| engine.sent[it].pop().unwrap()), [Output::Cut, Output::End, Output::End]);
    assert_eq!(engine.host.listener(), Listener::Gone);
    engine.act(Act::StartEngine);
    engine.pass(5);
    assert_eq!(engine.inspect("box")["State"]["Status"], "exited");
}

#[test]
fn equal_requests_give_equal_bytes() {
    let [one, other] = [(); 2].map(|()| after_signal(Signal::TERM).0);
    assert_eq!(one.sent, other.sent);
    assert_eq!(one.host.finish(), other.host.finish());
}

#[test]
fn no_value_of_a_field_breaks_the_engine() {
    let mut engine = Engine::new();
    engine.run("box", json!({"Cmd": ["sleep", "infinity"]}));
    let objects = [
        json!({"": null}),
        json!({"/": [], "bridge": 1, "1/tcp": [1, {"HostPort": "é"}]}),
        json!([{"Type": "volume"}]),
    ];
    let values = [
        json!(""),
        json!("é:"),
        json!(i64::MAX),
        json!(i64::MIN),
        json!(true),
        json!([]),
        json!([""]),
        json!([":", "é"]),
    ];
    let fields = "Cmd Entrypoint Env User WorkingDir Volumes ExposedPorts StopTimeout MacAddress Healthcheck/Test \
        Healthcheck/Interval NetworkingConfig/EndpointsConfig HostConfig/Binds HostConfig/Mounts HostConfig/Tmpfs \
        HostConfig/PortBindings HostConfig/NetworkMode HostConfig/Memory HostConfig/VolumesFrom HostConfig/Links \
        HostConfig/LogConfig/Config Name IPAM/Config";
    for (field, value) in fields.split(' ').flat_map(|field| values.iter().chain(&objects).map(move |it| (field, it))) {
        let mut body = json!({"Image": "busybox", "Cmd": ["true"], "Name": "name"});
        *field.split('/').fold(&mut body, |object, name| &mut object[name]) = value.clone();
        for route in ["/containers/create", "/containers/box/exec", "/networks/create", "/volumes/create"] {
            let (status, answer) = engine.call(&format!("POST {route}"), body.clone());
            assert!(status == 201 || answer["message"].is_string(), "{route} {body}");
            let Some(id) = answer["Id"].as_str() else { continue };
            for line in
                ["POST /containers/ID/start", "GET /containers/ID/json", "POST /exec/ID/start", "DELETE /networks/ID"]
            {
                engine.call(&line.replace("ID", id), Value::Null);
            }
            engine.call(&format!("DELETE /containers/{id}?force=1&v=1"), Value::Null);
        }
    }
}
