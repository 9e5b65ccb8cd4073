//! `sim ctl`: controls the clock and the faults of a running `sim serve`.

use std::fs::{OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use clustersim_scenario::units::{format_duration, parse_duration};
use clustersim_serve::CONTROL_FILE;
use clustersim_serve::http::Client;
use serde_json::{Value, json};

use super::{Outcome, lacking, print_out};

/// Control the clock and the faults of a running `sim serve`.
///
/// Each action but `kubeconfig` prints the state of the run when it is done. Each is also a route
/// of the server, under /sim/v1/.
#[derive(Args)]
#[command(after_help = "\
Exit status: 0 done; 1 the cluster did not get steady, or an invariant is broken; 2 the command line is wrong; \
3 no server answers.

Examples:
  sim ctl lose node/worker-3 && sim ctl advance 6m
  sim ctl inject '{ kill: [etcd-leader], for: 30s }'
  sim ctl behave deployment/web '{ cpu: { constant: 900m } }' --for 10m
  sim ctl inject '{ kill: [engine], for: 30s }'
  sim ctl steady --limit 20m
  sim ctl kubeconfig shop/operator --out operator.kubeconfig
  sim ctl rewind 5m")]
pub struct Ctl {
    #[command(subcommand)]
    action: Action,
    /// The kubeconfig that `sim serve` has written. Default: the variable KUBECONFIG.
    #[arg(long, global = true, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// The socket of a served Docker host: unix://PATH. Default: the variable DOCKER_HOST.
    #[arg(long, short = 'H', global = true, value_name = "SOCKET", conflicts_with = "kubeconfig")]
    host: Option<String>,
    /// Print the response of the server as JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Action {
    /// Show the time and the state of the clock.
    Status,
    /// Stop the clock. A request still advances it until its response.
    Pause,
    /// Start the clock again.
    Resume,
    /// Set the speed of the clock.
    Speed {
        /// Virtual seconds per second, or `max`.
        #[arg(allow_negative_numbers = true)]
        speed: String,
        /// Whether to jump ahead while no client is busy. Default: as before.
        #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
        skip_waits: Option<bool>,
    },
    /// Simulate some time at once.
    Advance {
        /// For example 90s or 6m.
        #[arg(allow_hyphen_values = true)]
        time: String,
    },
    /// Simulate at once until the cluster is steady.
    ///
    /// It is steady if nothing has changed for 5 s and all pods are ready, or else if nothing has
    /// changed for 6 minutes and no Job runs. Planned steps and faults are not awaited, and neither
    /// are the Jobs that CronJobs start meanwhile. A Docker host is steady if no container has
    /// changed for 5 s or waits for a restart or its first health check. If it is not steady in
    /// time, the reasons are printed.
    Steady {
        /// The most time to simulate.
        #[arg(long, value_name = "T", default_value = "1h")]
        limit: String,
    },
    /// Let machines lose power until the fault is ended.
    Lose {
        /// node/NAME, zone/NAME or rack/NAME. With @TIME, the loss begins that much later. A Docker
        /// host is a node, and one without a name is node/host.
        what: String,
    },
    /// Give a workload another behaviour, until the fault is ended.
    ///
    /// Its running containers use CPU and memory and serve accordingly. The other fields apply from
    /// their next start.
    Behave {
        /// [KIND/][NAMESPACE/]NAME. With KIND, the workload need not exist yet. For Docker:
        /// container/NAME.
        workload: String,
        /// An entry of `behaviours` in YAML or JSON, such as '{ readyAfter: { constant: 2m } }'.
        #[arg(value_parser = document)]
        behaviour: Value,
        #[command(flatten)]
        lasts: Lasts,
    },
    /// Let the pods of a workload fail their readiness probes, until the fault is ended.
    Unready {
        /// [KIND/][NAMESPACE/]NAME. With KIND, the workload need not exist yet.
        workload: String,
        /// The number of running pods. Default: all, and later ones too.
        #[arg(long, value_name = "N")]
        count: Option<u64>,
        #[command(flatten)]
        lasts: Lasts,
    },
    /// Let pulls of an image fail, until the fault is ended. Nodes keep their copies, unless the
    /// image was only assumed to exist.
    RemoveImage {
        /// For example web:2.
        image: String,
        #[command(flatten)]
        lasts: Lasts,
    },
    /// Add worker nodes.
    AddNodes {
        /// How many.
        #[arg(default_value_t = 1)]
        count: u64,
        /// The node whose size, zone, labels and taints they get. Default: one without taints.
        #[arg(long, value_name = "NODE")]
        like: Option<String>,
    },
    /// Add any fault of a scenario. `sim new --help` lists them.
    Inject {
        /// An entry of `faults` in YAML or JSON. Its `at` and `until` count from now. Default of
        /// `at`: 0s.
        fault: String,
    },
    /// List the faults with their ids.
    Faults,
    /// End a fault now, or cancel one that has not begun.
    End {
        /// The id of the fault, or `all`.
        #[arg(value_parser = fault_id)]
        fault: String,
    },
    /// Go back in time. All watches end, and later requests and faults are forgotten.
    Rewind {
        /// How far to go back.
        #[arg(required_unless_present = "to")]
        time: Option<String>,
        /// The time to go back to, counted from the start.
        #[arg(long, value_name = "T", conflicts_with = "time")]
        to: Option<String>,
    },
    /// Go back to the moment at which the server became ready.
    Reset,
    /// Print a kubeconfig with the rights of a ServiceAccount.
    ///
    /// Run a controller with it to test the roles that it ships with. Its token lasts as long as
    /// the account.
    Kubeconfig {
        /// NAMESPACE/NAME, or a NAME in the namespace `default`.
        account: String,
        /// Write it to this file, which only you can read.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// End the server, and wait until it has saved the run.
    Stop,
}

#[derive(Args)]
struct Lasts {
    /// End the fault after this time.
    #[arg(long = "for", value_name = "T")]
    time: Option<String>,
}

impl Ctl {
    pub fn run(self) -> Outcome {
        self.send().unwrap_or_else(|outcome| outcome)
    }

    fn send(&self) -> Result<Outcome, Outcome> {
        let path = self.find_kubeconfig()?;
        clustersim_manifest::inputs::note(&path);
        let failed = |error| lacking(format!("{}: {error} (does sim serve still run?)", path.display()));
        let client = std::fs::read_to_string(&path).and_then(|text| Client::from_kubeconfig(&text)).map_err(failed)?;
        let (method, route, body) = self.action.request();
        let answer = client.with_timeout(None).request(method, &format!("/sim/v1/{route}"), &[], body.as_bytes());
        let (code, status) = answer.map(|answer| (answer.code, answer.json())).map_err(failed)?;
        if code != 200 {
            let message = status["message"].as_str().unwrap_or("the server is no sim serve");
            for line in message.lines() {
                fail!("{line}");
            }
            return Err(match code {
                400 | 403 | 404 | 409 | 422 => Outcome::BadInput,
                500 => Outcome::Failed,
                _ => Outcome::Lacking,
            });
        }
        if let (Action::Kubeconfig { out: Some(file), .. }, Some(text)) = (&self.action, status["kubeconfig"].as_str())
        {
            super::files::refuse_input("--out", Some(file))?;
            write_private(file, text).map_err(|error| lacking(format!("cannot write {}: {error}", file.display())))?;
            return Ok(Outcome::Held);
        }
        // This process may be a part of the command, for whose end the server waits.
        if matches!(self.action, Action::Stop) && status["hasCommand"] == false {
            clustersim_serve::wait_until_saved(&path);
        }
        print_out(&if self.json { format!("{status:#}\n") } else { self.action.text(&status) });
        if status["isNewlyAhead"] == true && !self.json {
            eprintln!(
                "note: the cluster's time is now ahead of this machine's, so kubectl describe and kubectl events \
                 show recent ages as <invalid>; kubectl get events has the right ones"
            );
        }
        Ok(match &self.action {
            _ if !status["brokenInvariant"].is_null() => Outcome::Failed,
            Action::Steady { limit } if status["steady"] != true => {
                fail!("the cluster is not steady after {limit}");
                let reasons = status["unsteady"].as_array().into_iter().flatten().filter_map(Value::as_str);
                reasons.for_each(|reason| eprintln!("  {}", reason.replace(char::is_control, " ")));
                Outcome::Failed
            }
            _ => Outcome::Held,
        })
    }

    /// Never the kubeconfig in the home folder, which may be that of a real cluster. A served
    /// Docker host has a file in the same format beside its socket.
    #[expect(clippy::disallowed_methods, reason = "the variables name the server, as for kubectl and docker")]
    fn find_kubeconfig(&self) -> Result<PathBuf, Outcome> {
        let refuse = |message: &str| {
            fail!("{message}");
            Outcome::BadInput
        };
        let beside = |host: &str| {
            let file = Path::new(host.strip_prefix("unix://").unwrap_or(host)).with_file_name(CONTROL_FILE);
            file.canonicalize().unwrap_or(file)
        };
        if let Some(given) = self.kubeconfig.clone().or(self.host.as_deref().map(beside)) {
            return Ok(given);
        }
        let first = |list| std::env::split_paths(&list).find(|path| !path.as_os_str().is_empty());
        let of_cluster = std::env::var_os("KUBECONFIG").and_then(first);
        let of_docker = std::env::var("DOCKER_HOST").ok().filter(|host| host.starts_with("unix://"));
        let is_served =
            |file: &PathBuf| std::fs::read_to_string(file).is_ok_and(|it| Client::from_kubeconfig(&it).is_ok());
        match (of_cluster, of_docker.as_deref().map(beside)) {
            (Some(cluster), Some(docker))
                if is_served(&cluster)
                    && is_served(&docker)
                    && std::fs::read(&cluster).ok() != std::fs::read(&docker).ok() =>
            {
                Err(refuse("KUBECONFIG and DOCKER_HOST name two servers (expected --kubeconfig or --host)"))
            }
            (_, Some(docker)) if is_served(&docker) => Ok(docker),
            (cluster, docker) => cluster.or(docker).ok_or_else(|| {
                refuse(
                    "no server is named (expected --kubeconfig, or KUBECONFIG or DOCKER_HOST as sim serve prints it)",
                )
            }),
        }
    }
}

impl Action {
    /// The method, the route and the body.
    fn request(&self) -> (&'static str, String, String) {
        let (route, body) = match self {
            Action::Status => return ("GET", "status".to_owned(), String::new()),
            Action::Faults => return ("GET", "faults".to_owned(), String::new()),
            Action::End { fault } => return ("DELETE", format!("faults/{fault}"), String::new()),
            Action::Inject { fault } => return ("POST", "faults".to_owned(), fault.clone()),
            Action::Behave { workload, behaviour, lasts } => {
                ("faults", json!({ "for": lasts.time, "behaviour": { "workload": workload, "becomes": behaviour } }))
            }
            Action::Unready { workload, count, lasts } => {
                ("faults", json!({ "for": lasts.time, "unready": { "workload": workload, "count": count } }))
            }
            Action::RemoveImage { image, lasts } => ("faults", json!({ "for": lasts.time, "imageMissing": image })),
            Action::AddNodes { count, like } => ("nodes", json!({ "count": count, "like": like })),
            Action::Kubeconfig { account, .. } => ("kubeconfig", json!({ "account": account })),
            Action::Pause => ("pause", json!({})),
            Action::Resume => ("resume", json!({})),
            Action::Reset => ("reset", json!({})),
            Action::Stop => ("stop", json!({})),
            Action::Speed { speed, skip_waits } => ("speed", json!({ "speed": speed, "skipWaits": skip_waits })),
            Action::Advance { time } => ("advance", json!({ "by": time })),
            Action::Steady { limit } => ("steady", json!({ "limit": limit })),
            Action::Lose { what } => ("lose", json!({ "what": what })),
            Action::Rewind { time: Some(time), .. } => ("rewind", json!({ "by": time })),
            Action::Rewind { time: None, to } => ("rewind", json!({ "to": to })),
        };
        ("POST", route.to_owned(), body.to_string())
    }

    /// One line per fault, or else one line about the clock.
    fn text(&self, status: &Value) -> String {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let time = |value: &Value| {
            let span = value.as_str().and_then(parse_duration).unwrap_or_default();
            format_duration(clustersim_base::Duration::from_millis(span.as_millis()))
        };
        if let Action::Kubeconfig { .. } = self {
            return text(&status["kubeconfig"]);
        } else if let Some(faults) = status["faults"].as_array() {
            let line = |fault: &Value| {
                let until =
                    if fault["until"].is_null() { String::new() } else { format!(" to {}", time(&fault["until"])) };
                let (state, description) = (text(&fault["state"]), text(&fault["description"]));
                format!("fault {} ({state}, from {}{until}): {description}\n", fault["id"], time(&fault["at"]))
            };
            return if faults.is_empty() { "no faults\n".to_owned() } else { faults.iter().map(line).collect() };
        }
        if let Some(nodes) = status["nodes"].as_array() {
            return nodes.iter().map(|name| format!("node/{} is starting\n", text(name))).collect();
        }
        let speed = status["speed"].as_f64().map_or("max".to_owned(), |speed| speed.to_string());
        let faults = status["activeFaults"].as_u64().unwrap_or(0) as usize;
        let states = [
            (matches!(self, Action::Stop), "stopped".to_owned()),
            (status["paused"] == true, "paused".to_owned()),
            (true, format!("speed {speed}")),
            (status["slowed"] == true, "slowed to speed 1".to_owned()),
            (status["skipWaits"] == true, "skips waits".to_owned()),
            (status["steady"] == true, "steady".to_owned()),
            (faults > 0, clustersim_base::words::count(faults, "active fault")),
            (
                status["brokenInvariant"].is_string(),
                format!("a broken invariant: {}", text(&status["brokenInvariant"])),
            ),
        ];
        let states: Vec<String> = states.into_iter().filter_map(|(holds, words)| holds.then_some(words)).collect();
        let mut lines = format!("at {} ({}): {}\n", time(&status["elapsed"]), text(&status["time"]), states.join(", "));
        if matches!(self, Action::Status) {
            for address in status["addresses"].as_array().into_iter().flatten() {
                lines += &format!("{}: {}\n", text(&address["to"]), text(&address["url"]));
            }
        }
        lines
    }
}

fn document(text: &str) -> Result<Value, String> {
    let documents = clustersim_manifest::parse("the value", text.as_bytes(), clustersim_manifest::Syntax::Yaml);
    match documents.map_err(|error| error.to_string())?.as_slice() {
        [one] => Ok(one.to_json()),
        _ => Err("expected one object in YAML or JSON".to_owned()),
    }
}

fn write_private(path: &Path, text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    // The mode above is only that of a new file.
    if file.metadata()?.is_file() {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    file.write_all(text.as_bytes())
}

fn fault_id(text: &str) -> Result<String, &'static str> {
    let is_valid = text == "all" || text.parse::<u32>().is_ok();
    if is_valid { Ok(text.to_owned()) } else { Err("expected `all`, or an id that sim ctl faults shows") }
}
