//! Calls the user's kubectl, which knows every kind of login.
//!
//! Invariant: each call names the kubeconfig and the context, and that context has a server.
//! Otherwise kubectl would fall back to `localhost:8080`, or to the cluster in which it runs.

use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, TryRecvError, channel};

use serde_json::Value;

use clustersim_processes::Group;

use super::clock::monotonic;
use super::threads;

#[derive(Clone, Debug)]
pub struct Kubectl {
    pub kubeconfig: PathBuf,
    pub context: String,
    /// The URL of the API server.
    pub server: String,
}

impl Kubectl {
    /// Reads the kubeconfig, and contacts nothing. An error of the kind `InvalidInput` is the
    /// user's.
    pub fn new(kubeconfig: &Path, context: &str) -> io::Result<Kubectl> {
        let wrong =
            |why: String| io::Error::new(io::ErrorKind::InvalidInput, format!("{}: {why}", kubeconfig.display()));
        let path = kubeconfig.canonicalize().map_err(|error| wrong(format!("cannot be read: {error}")))?;
        let mut kubectl = Kubectl { kubeconfig: path, context: context.to_owned(), server: String::new() };
        let config = match kubectl.json(&["config", "view"]) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(wrong(error.to_string())),
            other => other?,
        };
        let entries = |list: &str| config[list].as_array().into_iter().flatten();
        let Some(found) = entries("contexts").find(|entry| entry["name"] == context && !context.is_empty()) else {
            let names = Vec::from_iter(entries("contexts").filter_map(|entry| entry["name"].as_str())).join(", ");
            return Err(wrong(format!("there is no context \"{context}\" (expected one of: {names})")));
        };
        let cluster = entries("clusters").find(|entry| entry["name"] == found["context"]["cluster"]);
        kubectl.server = cluster.and_then(|it| it["cluster"]["server"].as_str()).unwrap_or_default().to_owned();
        if kubectl.server.is_empty() {
            return Err(wrong(format!("the context \"{context}\" names no server")));
        }
        Ok(kubectl)
    }

    fn command(&self, arguments: &[&str], group: &Group) -> Command {
        let mut command = Command::new("kubectl");
        command.arg("--kubeconfig").arg(&self.kubeconfig).arg(format!("--context={}", self.context)).args(arguments);
        // A kuberc file could add flags.
        command.env("KUBERC", "off").env_remove("KUBERNETES_MASTER");
        group.add(&mut command).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Runs kubectl with an input, and returns its output.
    pub fn run(&self, arguments: &[&str], input: &str) -> io::Result<Vec<u8>> {
        let group = Group::new()?;
        let spawned = self.command(arguments, &group).arg("--request-timeout=60s").stdin(Stdio::piped()).spawn();
        let mut child =
            spawned.map_err(|error| io::Error::new(error.kind(), format!("cannot run kubectl: {error}")))?;
        // A kubectl that does not read its input has failed, and says why.
        _ = child.stdin.take().expect("the input is a pipe").write_all(input.as_bytes());
        let output = child.wait_with_output()?;
        // A credential plugin may have opened a browser.
        group.release();
        if output.status.success() {
            return Ok(output.stdout);
        }
        let complaints = String::from_utf8_lossy(&output.stderr);
        Err(io::Error::other(format!(
            "kubectl {}: {}",
            arguments.join(" "),
            complaints.trim().lines().last().unwrap_or("it failed")
        )))
    }

    pub fn json(&self, arguments: &[&str]) -> io::Result<Value> {
        Ok(serde_json::from_slice(&self.run(&[arguments, &["--output=json"]].concat(), "")?)?)
    }

    /// Starts a kubectl that goes on, such as a drain or a watch.
    pub fn follow(&self, arguments: &[&str]) -> io::Result<Followed> {
        let group = Group::new()?;
        let mut child = self.command(arguments, &group).stdin(Stdio::null()).spawn()?;
        let error_output = child.stderr.take().expect("the error output is a pipe");
        let (sender, errors) = channel();
        threads::spawn(move || _ = sender.send(io::read_to_string(error_output).unwrap_or_default()));
        let output = BufReader::new(child.stdout.take().expect("the output is a pipe"));
        let (sender, lines) = channel();
        threads::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                if let Ok(json) = line.parse() {
                    _ = sender.send((monotonic(), json));
                }
            }
        });
        Ok(Followed { child, _group: group, errors, lines, has_ended: false })
    }

    /// Watches the objects at a path of the API, beginning with those that exist.
    pub fn watch(&self, path: &str) -> io::Result<Followed> {
        // Without the version 0, the watch of a quiet kind can time out on etcd 3.4.
        self.follow(&["get", "--raw", &format!("{path}?watch=1&resourceVersion=0&timeoutSeconds=86400")])
    }
}

/// A running kubectl, which is ended with this value.
pub struct Followed {
    child: Child,
    _group: Group,
    /// Gets the whole error output at the end.
    errors: Receiver<String>,
    lines: Receiver<(u64, Value)>,
    pub has_ended: bool,
}

impl Followed {
    /// Returns the result once, after kubectl has ended. A failure has its error output.
    pub fn result(&mut self) -> io::Result<Option<Result<(), String>>> {
        let Some(status) = self.child.try_wait()? else { return Ok(None) };
        Ok(self.errors.try_recv().ok().map(|errors| if status.success() { Ok(()) } else { Err(errors) }))
    }

    /// The new lines of JSON, each with the [`monotonic`] time of its arrival.
    pub fn take_lines(&mut self) -> Vec<(u64, Value)> {
        let mut lines = Vec::new();
        loop {
            match self.lines.try_recv() {
                Ok(line) => lines.push(line),
                Err(error) => {
                    self.has_ended = error == TryRecvError::Disconnected;
                    return lines;
                }
            }
        }
    }
}

impl Drop for Followed {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}
