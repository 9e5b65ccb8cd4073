//! The audit log of the API servers: one `audit.k8s.io/v1` Event per line for each write, at the
//! stage `ResponseComplete` (Kubernetes documentation, reference/config-api/apiserver-audit.v1).

use std::io::{self, Write};

use clustersim_apiserver::uid;
use clustersim_base::{Name, Time, stable_hash};
use clustersim_objects::{Key, Kind, Stored};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::api::{ApiError, Body, DeleteOptions, Part, Patch, Reason, Verb};
use clustersim_protocol::wire::submission::{Change, Effect};
use clustersim_protocol::wire::user::{ControllerAccount, UserInfo};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::engine::record::audit::{Audit, Exchange};
use serde_json::{Value, json};

use super::events;

/// Marks the creations that stand for objects which existed at the start of the run.
const INITIAL: &str = "clustersim/existed-at-start";

/// One line of the log.
struct Line {
    client: Address,
    account: Option<ControllerAccount>,
    /// Set for a client of a served run.
    sender: Option<UserInfo>,
    verb: &'static str,
    key: Key,
    subresource: Option<&'static str>,
    request: Value,
    code: u16,
    response: Value,
    received: Time,
    answered: Time,
}

/// Writes the log in the order of time.
pub fn write(audit: &Audit, record: &Record, out: &mut dyn Write) -> io::Result<()> {
    let nodes: Vec<Name> = record.scenario.nodes.iter().map(|node| node.name.clone()).collect();
    let mut number = 0u64;
    let mut put = |mut event: Value| {
        number += 1;
        let half = |half: u8| stable_hash(&("audit", record.scenario.seed, number, half));
        event["auditID"] = json!(uid(half(0), half(1)));
        writeln!(out, "{event}")
    };
    for stored in &audit.initial {
        let mut event =
            Line::whole(Address::Operator, "create", stored.key.clone(), served(stored), record.scenario.start)
                .event(&nodes);
        event["annotations"] = json!({ INITIAL: "true" });
        put(event)?;
    }
    let kind = Kind::find("v1", "Event").expect("Event is a built-in kind");
    let of_events = events::writes(&record.events, &nodes).map(|(event, version, object)| {
        let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default();
        let verb = if *version == event.created { "create" } else { "patch" };
        Line::whole(event.reporter, verb, Key::new(kind, text("namespace"), text("name")), object, version.at)
    });
    let mut of_events = of_events.peekable();
    for exchange in &audit.exchanges {
        while let Some(line) = of_events.next_if(|line| line.answered < exchange.answered) {
            put(line.event(&nodes))?;
        }
        put(Line::new(exchange).event(&nodes))?;
    }
    of_events.try_for_each(|line| put(line.event(&nodes)))
}

impl Line {
    /// A successful write of a whole object, which took no time.
    fn whole(client: Address, verb: &'static str, key: Key, object: Value, at: Time) -> Line {
        let (request, code) = (object.clone(), success(verb));
        Line {
            client,
            account: None,
            sender: None,
            verb,
            key,
            subresource: None,
            request,
            code,
            response: object,
            received: at,
            answered: at,
        }
    }

    fn new(exchange: &Exchange) -> Line {
        let Exchange { client, account, received, answered, .. } = *exchange;
        let mut key = exchange.key.clone();
        let (verb, subresource) = exchange.request.as_write().expect("the audit collects no reads");
        let (verb, request) = (verb.name(), body(&key, &exchange.request));
        let mut code = success(verb);
        let done = json!({ "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": code });
        let body = match &exchange.response {
            Body::Submitted(submitted) if verb == "delete" && submitted.effect == Effect::Removed => &Body::Done,
            Body::Submitted(submitted) => {
                code = if submitted.effect == Effect::Created { 201 } else { code };
                &Body::Object(submitted.stored.clone())
            }
            other => other,
        };
        let response = match body {
            Body::Error(error) => {
                code = error.reason.code();
                failure(error)
            }
            Body::Object(_) if verb == "create" && subresource.is_some() => done,
            Body::Object(stored) if subresource == Some("scale") => scale(&served(stored)),
            Body::Object(stored) => {
                key = stored.key.clone();
                served(stored)
            }
            Body::Done | Body::List { .. } | Body::Watch(_) | Body::Submitted(_) => done,
        };
        let sender =
            if let Verb::Submit(submission) = &exchange.request { Some(submission.user.clone()) } else { None };
        Line { client, account, sender, verb, key, subresource, request, code, response, received, answered }
    }

    fn event(self, nodes: &[Name]) -> Value {
        let kind = self.key.kind();
        let (username, group, agent) = user(self.client, self.account, nodes);
        let version = kind.api_version().rsplit('/').next();
        let mut reference = json!({ "resource": kind.resource(), "apiVersion": version });
        for (field, text) in [
            ("namespace", self.key.namespace()),
            ("name", self.key.name()),
            ("apiGroup", kind.group()),
            ("subresource", self.subresource.unwrap_or_default()),
        ] {
            if !text.is_empty() {
                reference[field] = text.into();
            }
        }
        let groups: Vec<&str> = group.into_iter().chain(["system:authenticated"]).collect();
        let mut event = json!({
            "kind": "Event",
            "apiVersion": "audit.k8s.io/v1",
            "level": "Metadata",
            "stage": "ResponseComplete",
            "requestURI": self.uri(),
            "verb": self.verb,
            "user": { "username": username, "groups": groups },
            "userAgent": agent,
            "objectRef": reference,
            "responseStatus": { "metadata": {}, "code": self.code },
            "requestReceivedTimestamp": self.received.with_decimals(6),
            "stageTimestamp": self.answered.with_decimals(6),
        });
        if let Some(sender) = &self.sender {
            event["user"] = json!({ "username": sender.username, "groups": sender.groups });
        }
        if self.code >= 400 {
            for field in ["status", "reason", "message"] {
                event["responseStatus"][field] = self.response[field].clone();
            }
        }
        // Usual audit policies keep the values of these kinds out of the log.
        let is_private = ["Secret", "ConfigMap"].contains(&kind.name());
        // A custom resource, such as a template, can contain Secrets.
        let has_secret = |body: &Value| body.to_string().contains("\"kind\":\"Secret");
        let contains_secret = kind.number().is_none() && (has_secret(&self.request) || has_secret(&self.response));
        if !is_private && !contains_secret {
            event["level"] = "RequestResponse".into();
            event["requestObject"] = self.request;
            event["responseObject"] = self.response;
        }
        event
    }

    fn uri(&self) -> String {
        let kind = self.key.kind();
        let mut parts = vec!["", if kind.group().is_empty() { "api" } else { "apis" }, kind.api_version()];
        if !self.key.namespace().is_empty() {
            parts.extend(["namespaces", self.key.namespace()]);
        }
        parts.push(kind.resource());
        if self.verb != "create" || self.subresource.is_some() {
            parts.push(self.key.name());
        }
        parts.extend(self.subresource);
        parts.join("/")
    }
}

/// The body of a write.
fn body(key: &Key, verb: &Verb) -> Value {
    let metadata = json!({ "name": key.name(), "namespace": key.namespace() });
    match verb {
        Verb::Create { object } => object.to_json(),
        Verb::Update { object, part: Part::Scale, .. } => scale(&object.to_json()),
        Verb::Update { object, revision, .. } => revision.map_or_else(|| object.to_json(), |it| object.as_served(it)),
        Verb::Patch { patch, .. } => body_of_patch(patch),
        Verb::Delete { options, .. } => delete_options(options),
        Verb::Bind { node, .. } => {
            let target = json!({ "kind": "Node", "name": node });
            json!({ "kind": "Binding", "apiVersion": "v1", "metadata": metadata, "target": target })
        }
        Verb::Evict { options, .. } => {
            let mut body = json!({ "kind": "Eviction", "apiVersion": "policy/v1", "metadata": metadata });
            body["deleteOptions"] = delete_options(options);
            body
        }
        Verb::Submit(submission) => match &submission.change {
            Change::Patch(patch) => body_of_patch(patch),
            Change::Create(body)
            | Change::Replace(body)
            | Change::Apply { config: body, .. }
            | Change::Delete(body)
            | Change::Bind(body)
            | Change::Evict(body) => body.clone(),
        },
        Verb::Get { .. }
        | Verb::List { .. }
        | Verb::ListAt { .. }
        | Verb::Watch { .. }
        | Verb::CancelWatch { .. }
        | Verb::Counted(_) => {
            unreachable!("the audit collects no reads")
        }
    }
}

fn body_of_patch(patch: &Patch) -> Value {
    match patch {
        Patch::Merge(body) | Patch::Strategic(body) | Patch::Json(body) => body.clone(),
        Patch::Status { object, uid } => json!({ "metadata": { "uid": uid }, "status": object.to_json()["status"] }),
        Patch::Condition { condition, .. } => json!({ "status": { "conditions": [condition] } }),
    }
}

fn success(verb: &str) -> u16 {
    if verb == "create" { 201 } else { 200 }
}

fn served(stored: &Stored) -> Value {
    stored.object.as_served(stored.revision)
}

fn scale(workload: &Value) -> Value {
    json!({
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": { "name": workload["metadata"]["name"], "namespace": workload["metadata"]["namespace"] },
        "spec": { "replicas": workload["spec"]["replicas"] },
    })
}

fn delete_options(options: &DeleteOptions) -> Value {
    let mut body = json!({ "kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": options.propagation });
    if let Some(seconds) = options.grace_period_seconds {
        body["gracePeriodSeconds"] = seconds.into();
    }
    if let Some(uid) = &options.uid {
        body["preconditions"] = json!({ "uid": uid });
    }
    body
}

fn failure(error: &ApiError) -> Value {
    let reason = match error.reason {
        Reason::NamespaceTerminating => Reason::Forbidden,
        Reason::WebhookFailed => Reason::InternalError,
        reason => reason,
    };
    json!({
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "reason": reason,
        "message": error.message,
        "code": reason.code(),
    })
}

/// The user name, the group and the user agent of a client.
fn user(
    client: Address,
    account: Option<ControllerAccount>,
    nodes: &[Name],
) -> (String, Option<&'static str>, &'static str) {
    let component = |name: &'static str| (format!("system:{name}"), None, name);
    match client {
        Address::Kubelet(node) => (format!("system:node:{}", nodes[node.0 as usize]), Some("system:nodes"), "kubelet"),
        Address::Manager(_) => match account {
            Some(account) => {
                (account.user().username.to_string(), Some("system:serviceaccounts"), "kube-controller-manager")
            }
            None => component("kube-controller-manager"),
        },
        Address::Scheduler(_) => component("kube-scheduler"),
        Address::Proxy => component("kube-proxy"),
        Address::Api(_) => component("apiserver"),
        Address::Autoscaler => (
            "system:serviceaccount:kube-system:node-autoscaler".to_owned(),
            Some("system:serviceaccounts"),
            "node-autoscaler",
        ),
        Address::Operator | Address::Outside => ("kubernetes-admin".to_owned(), Some("system:masters"), "kubectl"),
        Address::Etcd(_)
        | Address::Traffic(_)
        | Address::ApiBalancer
        | Address::Service(_)
        | Address::Pod(_)
        | Address::EtcdClient(_)
        | Address::ApiClient(_)
        | Address::Etcdctl => component("anonymous"),
    }
}
