//! `sim serve` from outside: each test starts the program, and is its client.

mod clock;
mod conformance;
mod definitions;
pub mod docker;
mod docker_programs;
mod examples;
mod guards;
mod limits;
mod load;
mod manifests;
mod mixed;
mod operators;
mod operators_in_go;
mod page;
mod pods;
mod policies;
pub mod programs;
mod recordings;
mod refusals;
mod rest;
mod roles;
mod shake;
mod views;
mod webhooks;

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Output, Stdio};

use clustersim_serve::http::{Answer, Client, Lines};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::program::SIM;

/// A running `sim serve`. Dropping it kills the process and removes its files.
pub struct Server {
    process: Process,
    stdout: BufReader<ChildStdout>,
    folder: TempDir,
    pub kubeconfig: PathBuf,
    /// Empty for a cluster.
    docker_host: String,
}

/// A child process that does not outlive a failed test.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// What a server has left.
pub struct Stopped {
    /// `None` if a signal has ended the process.
    pub status: Option<i32>,
    /// What it printed after the line with the kubeconfig.
    pub stdout: String,
    pub stderr: String,
    folder: TempDir,
}

/// An open watch.
pub struct Watch(Lines);

impl Server {
    /// Starts `sim serve --out TEMP ARGUMENTS`, and returns when it has printed its kubeconfig.
    pub fn start(arguments: &[&str]) -> Server {
        Server::start_as(Command::new(SIM), arguments)
    }

    /// The same after a command of the shell, such as `ulimit`.
    pub fn start_after(script: &str, arguments: &[&str]) -> Server {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!(r#"{script} && exec "$@""#), "sh", SIM]);
        Server::start_as(shell, arguments)
    }

    fn start_as(mut command: Command, arguments: &[&str]) -> Server {
        let folder = tempfile::tempdir().unwrap();
        let errors = folder.path().join("stderr");
        command.args(["serve", "--out"]).arg(folder.path().join("out")).args(arguments);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(&errors).unwrap());
        let mut process = Process(command.spawn().unwrap());
        let mut stdout = BufReader::new(process.0.stdout.take().unwrap());
        let path = |line: String| match line.strip_prefix("export DOCKER_HOST=") {
            Some(rest) => Some((folder.path().join("out/sim-control"), rest.split(' ').next()?.to_owned())),
            None => {
                let rest = line.strip_prefix("export KUBECONFIG=")?;
                let (kubeconfig, host) = rest.split_once(" DOCKER_HOST=").unwrap_or((rest, ""));
                Some((kubeconfig.trim_matches('\'').into(), host.split(' ').next()?.to_owned()))
            }
        };
        let Some((kubeconfig, docker_host)) = stdout.by_ref().lines().map_while(Result::ok).find_map(path) else {
            panic!("sim serve has ended without a kubeconfig:\n{}", fs::read_to_string(errors).unwrap());
        };
        Server { process, stdout, folder, kubeconfig, docker_host }
    }

    /// A client with a connection of its own. It also has the port and the token.
    pub fn client(&self) -> Client {
        Client::from_kubeconfig(&fs::read_to_string(&self.kubeconfig).unwrap()).unwrap()
    }

    /// Sends `"METHOD /path"` with a JSON body, or without a body if it is null.
    pub fn request(&self, request: &str, headers: &[(&str, &str)], body: &Value) -> Answer {
        let (method, path) = request.split_once(' ').expect("a request has a method and a path");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer = self.client().request(method, path, headers, body.as_bytes());
        answer.unwrap_or_else(|error| panic!("{request}: {error}\n{}", self.stderr()))
    }

    /// Sends a request that must succeed, and returns the answer. A PATCH is a merge patch.
    #[track_caller]
    pub fn send(&self, request: &str, body: &Value) -> Value {
        let kind = if request.starts_with("PATCH") { "application/merge-patch+json" } else { "application/json" };
        let answer = self.request(request, &[("Content-Type", kind)], body);
        assert!(answer.code < 300, "{request}: {} {}", answer.code, answer.text());
        answer.json()
    }

    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.send(&format!("GET {path}"), &Value::Null)
    }

    /// Opens a watch. `path` includes the query with `watch=true`.
    #[track_caller]
    pub fn watch(&self, path: &str) -> Watch {
        let lines = self.client().stream(path, &[]).unwrap();
        assert_eq!(lines.code, 200, "{path}");
        Watch(lines)
    }

    /// Runs `sim ctl ARGUMENTS` against this server.
    pub fn try_ctl(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(SIM);
        match self.docker_host.as_str() {
            "" => command.env("KUBECONFIG", &self.kubeconfig).env_remove("DOCKER_HOST"),
            host => command.env("DOCKER_HOST", host).env_remove("KUBECONFIG"),
        };
        command.arg("ctl").args(arguments).output().unwrap()
    }

    /// Runs a `sim ctl` that must succeed, and returns what it printed.
    #[track_caller]
    pub fn ctl(&self, arguments: &[&str]) -> String {
        let output = self.try_ctl(arguments);
        assert!(output.status.success(), "sim ctl {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Interrupts the server like Ctrl-C, and waits until it has saved the run.
    pub fn stop(self) -> Stopped {
        kill(Pid::from_raw(self.process.0.id() as i32), Signal::SIGINT).unwrap();
        self.wait()
    }

    /// Ends the server with SIGKILL.
    pub fn kill(mut self) -> Stopped {
        self.process.0.kill().unwrap();
        self.wait()
    }

    /// Waits until the server ends by itself, as it does after its command.
    pub fn wait(mut self) -> Stopped {
        let mut stdout = String::new();
        self.stdout.read_to_string(&mut stdout).unwrap();
        let status = self.process.0.wait().unwrap().code();
        Stopped { status, stdout, stderr: self.stderr(), folder: self.folder }
    }

    fn stderr(&self) -> String {
        fs::read_to_string(self.folder.path().join("stderr")).unwrap()
    }
}

impl Stopped {
    /// A file of the saved run.
    pub fn file(&self, name: impl AsRef<Path>) -> PathBuf {
        self.folder.path().join("out").join(name)
    }

    /// Runs the saved scenario, which must give the digest of the served run.
    #[track_caller]
    pub fn assert_replays(&self) {
        let mut replay = Command::new(SIM);
        replay.arg("run").arg(self.file("scenario.json")).args(["--no-plots", "--out"]).arg(self.file("replay"));
        let output = replay.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let digest = |file| fs::read_to_string(self.file(file)).unwrap().parse::<Value>().unwrap()["digest"].take();
        assert_eq!(digest("replay/summary.json").as_str().unwrap(), digest("summary.json"));
    }
}

impl Iterator for Watch {
    type Item = Value;

    /// The next event. Panics if none comes within a minute.
    fn next(&mut self) -> Option<Value> {
        self.0.next_line().unwrap().map(|line| line.parse().unwrap())
    }
}
