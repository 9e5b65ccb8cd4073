//! The lines of a journal, in which `sim serve` records every input from outside.
//!
//! A journal has one JSON object per line. The first is [`HEADER`]. Each other one has `at`, the
//! nanoseconds since the start of the run, and the fields of one [`Entry`]. Objects and kinds are
//! named by their keys in etcd.

use clustersim_apiserver::webhooks::outside::{CallId, Reply};
use clustersim_base::digest::fnv32a;
use clustersim_base::{Duration, Name, Revision};
use clustersim_containers::docker::api::{Connection, Input};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Edition, Key};
use clustersim_protocol::wire::api::{Part, Patch, Scope, Verb};
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_simulator::engine::plan::Touch;
use serde::Deserialize;
use serde_json::Value;

/// The name of the journal in the folder of a served run.
pub const FILE: &str = "journal.jsonl";
/// `rules` must grow whenever the same inputs give a served cluster other revisions or times.
pub const HEADER: &str = r#"{"format":2,"rules":7}"#;
/// Begins a line in which confidential values are replaced.
pub const MASKED: &str = r#"{"masked":true,"#;

const PARTS: &[(&str, Part)] = &[
    ("main", Part::Main),
    ("status", Part::Status),
    ("scale", Part::Scale),
    ("finalize", Part::Finalize),
    ("resize", Part::Resize),
    ("ephemeralcontainers", Part::EphemeralContainers),
    ("approval", Part::Approval),
];
const VALIDATIONS: [(&str, FieldValidation); 3] =
    [("Ignore", FieldValidation::Ignore), ("Warn", FieldValidation::Warn), ("Strict", FieldValidation::Strict)];

/// A line of a journal, without its time.
#[derive(Clone, Debug)]
pub enum Entry {
    Request(Verb),
    /// The sender of the next request, which is a read.
    Reader(UserInfo),
    /// An entry of `faults`, whose times count from the line's time. It may name these workloads
    /// and nodes besides those of the scenario.
    Fault {
        written: Value,
        workloads: Vec<Key>,
    },
    /// Ends the fault with this number, counted from 0.
    EndFault(u32),
    /// Begins the step with this number, counted from 0.
    BeginStep(u32),
    /// Orders a node that is like the one with this name.
    AddNode(Name),
    /// The user of a container's shell has left it with this code.
    Exit(ContainerId, i32),
    Touch(Touch),
    /// A request from outside has reached the pod with this address.
    Hit(PodIp),
    /// The reply of a webhook.
    Reply {
        call: CallId,
        reply: Reply,
        /// Whether the call was about a Secret.
        is_secret: bool,
    },
    /// What a client of the Docker host with this index does.
    Docker(usize, Connection, Box<Input>),
    /// The last line, with the [`checksum`] of all others.
    End {
        checksum: u32,
    },
}

/// The edition of the cluster that recorded a journal with this first line. `None` if the line is
/// no known header.
pub fn edition(header: &str) -> Option<Edition> {
    let header = json(header).ok()?;
    match header["format"].as_u64()? {
        1 => Some(Edition::First),
        2 if header["rules"].is_null() => Some(Edition::Second),
        2 if header["rules"].as_u64() < Some(6) => Some(Edition::Third),
        2 => Some(Edition::Fourth),
        _ => None,
    }
}

/// Whether a journal with this first line was recorded with the rules of this program.
pub fn has_current_rules(header: &str) -> bool {
    json(header).ok() == json(HEADER).ok()
}

/// Adds a line to the checksum of the lines before it, which begins at 0.
pub fn checksum(before: u32, line: &str) -> u32 {
    fnv32a(&[before, fnv32a(line.as_bytes())].map(u32::to_le_bytes).concat())
}

impl Entry {
    /// Whether the entry is part of a request that changes no object.
    pub fn is_read(&self) -> bool {
        matches!(self, Entry::Reader(_)) || matches!(self, Entry::Request(verb) if verb.as_write().is_none())
    }

    /// The line, without a line break. `None` for the verbs that only simulated components use.
    pub fn line(&self, at: Duration) -> Option<String> {
        let fields = match self {
            Entry::Request(verb) => request(verb)?,
            Entry::Reader(user) => format!(r#""reader":{}"#, user.to_json()),
            Entry::Fault { written, workloads } => {
                format!(r#""fault":{written},"workloads":{}"#, serde_json::to_value(workloads).ok()?)
            }
            Entry::Touch(touch) => format!(r#""touch":{}"#, serde_json::to_string(touch).ok()?),
            Entry::Hit(pod) => format!(r#""hit":{}"#, serde_json::to_string(pod).ok()?),
            Entry::EndFault(number) => format!(r#""endFault":{number}"#),
            Entry::BeginStep(number) => format!(r#""beginStep":{number}"#),
            Entry::AddNode(like) => format!(r#""addNode":{}"#, Value::from(like.as_str())),
            Entry::Exit(container, code) => {
                format!(r#""exit":{},"code":{code}"#, serde_json::to_value(container).ok()?)
            }
            Entry::Reply { call, reply, is_secret } => {
                let call = serde_json::to_value((call.server, call.incarnation, call.number)).ok()?;
                let result = match reply {
                    Ok(response) => format!(r#""response":{response}"#),
                    Err(why) => format!(r#""failure":{}"#, Value::from(why.as_str())),
                };
                format!(r#""reply":{call},"secret":{is_secret},{result}"#)
            }
            Entry::Docker(host, Connection(number), input) => {
                format!(r#""host":{host},"connection":{number},"docker":{}"#, serde_json::to_string(input).ok()?)
            }
            Entry::End { checksum } => format!(r#""end":true,"checksum":{checksum}"#),
        };
        Some(format!(r#"{{"at":{},{fields}}}"#, at.nanos()))
    }

    /// The inverse of [`Entry::line`].
    pub fn parse(line: &str) -> Result<(Duration, Entry), String> {
        // The body is parsed by itself, so that it may be as deep as that of a request.
        let is_write = |(head, _): &(&str, &str)| head.contains(r#","validation":"#) && !head.contains(r#","reply":["#);
        let (head, body) = match line.split_once(r#","body":"#).filter(is_write) {
            Some((head, body)) => (json(&format!("{head}}}"))?, Some(json(body.strip_suffix('}').unwrap_or(""))?)),
            None => (json(line)?, None),
        };
        let line = &head;
        let has = |name: &str| line.get(name).is_some();
        let scope = || if has("scope") { field(line, "scope") } else { Ok(Scope::all()) };
        let revision = |name| field(line, name).map(Revision);
        let entry = if has("get") {
            Entry::Request(Verb::Get { key: field(line, "get")?, fresh: field(line, "fresh")? })
        } else if has("list") && has("revision") {
            let kind = field(line, "list")?;
            Entry::Request(Verb::ListAt { kind, scope: scope()?, revision: revision("revision")? })
        } else if has("list") {
            Entry::Request(Verb::List { kind: field(line, "list")?, scope: scope()?, fresh: field(line, "fresh")? })
        } else if has("watch") {
            let (kind, timeout) = (field(line, "watch")?, Duration::from_nanos(field(line, "timeout")?));
            Entry::Request(Verb::Watch { kind, scope: scope()?, from: revision("from")?, timeout })
        } else if has("cancelWatch") {
            Entry::Request(Verb::CancelWatch { watch: field(line, "cancelWatch")? })
        } else if has("write") {
            let body = body.unwrap_or_else(|| line["body"].clone());
            Entry::Request(Verb::Submit(Box::new(submission(line, body)?)))
        } else if has("reader") {
            Entry::Reader(field(line, "reader")?)
        } else if has("fault") {
            Entry::Fault { written: line["fault"].clone(), workloads: field(line, "workloads")? }
        } else if has("endFault") {
            Entry::EndFault(field(line, "endFault")?)
        } else if has("beginStep") {
            Entry::BeginStep(field(line, "beginStep")?)
        } else if has("touch") {
            Entry::Touch(field(line, "touch")?)
        } else if has("hit") {
            Entry::Hit(field(line, "hit")?)
        } else if has("addNode") {
            Entry::AddNode(field(line, "addNode")?)
        } else if has("exit") {
            Entry::Exit(field(line, "exit")?, field(line, "code")?)
        } else if has("reply") {
            let (server, incarnation, number) = field(line, "reply")?;
            let reply = if has("response") { Ok(line["response"].clone()) } else { Err(field(line, "failure")?) };
            Entry::Reply { call: CallId { server, incarnation, number }, reply, is_secret: field(line, "secret")? }
        } else if has("docker") {
            Entry::Docker(field(line, "host")?, field(line, "connection")?, field(line, "docker")?)
        } else if has("end") {
            Entry::End { checksum: if has("checksum") { field(line, "checksum")? } else { 0 } }
        } else {
            return Err("the line has no known input".to_owned());
        };
        Ok((Duration::from_nanos(field(line, "at")?), entry))
    }
}

fn request(verb: &Verb) -> Option<String> {
    let text = |text: &str| Value::from(text);
    let scope = |scope: &Scope| match *scope == Scope::all() {
        true => Some(String::new()),
        false => Some(format!(r#","scope":{}"#, serde_json::to_value(scope).ok()?)),
    };
    Some(match verb {
        Verb::Get { key, fresh } => format!(r#""get":{},"fresh":{fresh}"#, text(key.path())),
        Verb::List { kind, scope: of, fresh } => {
            format!(r#""list":{},"fresh":{fresh}{}"#, text(&kind.prefix()), scope(of)?)
        }
        Verb::ListAt { kind, scope: of, revision } => {
            format!(r#""list":{},"revision":{}{}"#, text(&kind.prefix()), revision.0, scope(of)?)
        }
        Verb::Watch { kind, scope: of, from, timeout } => {
            format!(r#""watch":{},"from":{},"timeout":{}{}"#, text(&kind.prefix()), from.0, timeout.nanos(), scope(of)?)
        }
        Verb::CancelWatch { watch } => format!(r#""cancelWatch":{watch}"#),
        Verb::Counted(_) => return None,
        Verb::Submit(submission) => {
            let Submission { key, api_version, part, change, manager, is_dry_run, validation, user } = &**submission;
            let (change, body) = match change {
                Change::Create(body) => ("create", body),
                Change::Replace(body) => ("replace", body),
                Change::Patch(Patch::Merge(body)) => ("mergePatch", body),
                Change::Patch(Patch::Strategic(body)) => ("strategicPatch", body),
                Change::Patch(Patch::Json(body)) => ("jsonPatch", body),
                Change::Patch(Patch::Status { .. } | Patch::Condition { .. }) => return None,
                Change::Apply { config, force } => (if *force { "forcedApply" } else { "apply" }, config),
                Change::Delete(body) => ("delete", body),
                Change::Bind(body) => ("bind", body),
                Change::Evict(body) => ("evict", body),
            };
            let part = PARTS.iter().find(|(_, it)| it == part)?.0;
            let validation = VALIDATIONS.iter().find(|(_, it)| it == validation)?.0;
            let (key, version, manager) = (text(key.path()), text(api_version), text(manager));
            let is_default = *user == UserInfo::administrator();
            let user = if is_default { String::new() } else { format!(r#","user":{}"#, user.to_json()) };
            format!(
                "\"write\":{key},\"change\":\"{change}\",\"apiVersion\":{version},\"part\":\"{part}\",\
                 \"manager\":{manager}{user},\"dryRun\":{is_dry_run},\"validation\":\"{validation}\",\"body\":{body}"
            )
        }
        Verb::Create { .. }
        | Verb::Update { .. }
        | Verb::Patch { .. }
        | Verb::Delete { .. }
        | Verb::Bind { .. }
        | Verb::Evict { .. } => return None,
    })
}

fn submission(line: &Value, body: Value) -> Result<Submission, String> {
    let unknown = |name: &str| format!("{name}: {} is not known", line[name]);
    let change = match line["change"].as_str().unwrap_or_default() {
        "create" => Change::Create(body),
        "replace" => Change::Replace(body),
        "mergePatch" => Change::Patch(Patch::Merge(body)),
        "strategicPatch" => Change::Patch(Patch::Strategic(body)),
        "jsonPatch" => Change::Patch(Patch::Json(body)),
        "apply" => Change::Apply { config: body, force: false },
        "forcedApply" => Change::Apply { config: body, force: true },
        "delete" => Change::Delete(body),
        "bind" => Change::Bind(body),
        "evict" => Change::Evict(body),
        _ => return Err(unknown("change")),
    };
    let part = PARTS.iter().find(|(name, _)| line["part"] == *name).ok_or_else(|| unknown("part"))?;
    let validation = VALIDATIONS.iter().find(|(name, _)| line["validation"] == *name);
    Ok(Submission {
        key: field(line, "write")?,
        api_version: field(line, "apiVersion")?,
        part: part.1,
        change,
        manager: field(line, "manager")?,
        is_dry_run: field(line, "dryRun")?,
        validation: validation.ok_or_else(|| unknown("validation"))?.1,
        user: if line["user"].is_null() { UserInfo::administrator() } else { field(line, "user")? },
    })
}

fn json(text: &str) -> Result<Value, String> {
    text.parse().map_err(|error| format!("the line is not valid JSON: {error}"))
}

fn field<'l, T: Deserialize<'l>>(line: &'l Value, name: &str) -> Result<T, String> {
    T::deserialize(&line[name]).map_err(|error| format!("{name}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Released journals have these lines, so they must stay readable.
    #[test]
    fn every_line_is_read_and_written_unchanged() {
        let write = concat!(
            r#"{"at":7,"write":"/registry/example.com/Widget:widgets/shop/","change":"create","#,
            r#""apiVersion":"example.com/v2","part":"main","manager":"helm","dryRun":false,"#,
            r#""validation":"Strict","body":{"a":0,"body":1,"z":[]}}"#
        );
        for line in [
            r#"{"at":1,"get":"/registry/pods/default/web","fresh":true}"#,
            r#"{"at":2,"list":"/registry/nodes/","fresh":false}"#,
            r#"{"at":3,"list":"/registry/secrets/","revision":12}"#,
            r#"{"at":5,"watch":"/registry/pods/","from":3,"timeout":9}"#,
            r#"{"at":6,"cancelWatch":5}"#,
            write,
            &write.replace(r#""helm""#, r#""helm","user":{"groups":["a"],"username":"jane"}"#),
            &write.replace("create", "forcedApply").replace("main", "scale"),
            r#"{"at":8,"fault":{"at":"0s","registryDown":{}},"workloads":["/registry/deployments/default/web"]}"#,
            r#"{"at":9,"endFault":0}"#,
            r#"{"at":9,"addNode":"worker-1"}"#,
            r#"{"at":9,"reply":[1,1,4],"secret":false,"response":{"a":0,"validation":{"a":0,"body":1}}}"#,
            r#"{"at":9,"reply":[2,1,5],"secret":true,"failure":"no answer"}"#,
            r#"{"at":9,"host":0,"connection":1,"docker":{"Open":{"method":"POST","path":"/auth","body":"{}"}}}"#,
            r#"{"at":9,"host":1,"connection":1,"docker":"HangUp"}"#,
            r#"{"at":9,"end":true,"checksum":17}"#,
        ] {
            let (at, entry) = Entry::parse(line).unwrap_or_else(|error| panic!("{line}: {error}"));
            assert_eq!(entry.line(at).unwrap(), line);
        }
    }
}
