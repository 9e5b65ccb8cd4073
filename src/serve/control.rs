//! The routes under `/sim/v1/`, which control the clock and the faults of a served run.
//!
//! | request | body | effect |
//! | --- | --- | --- |
//! | `GET status` | | none |
//! | `POST pause`, `resume`, `reset`, `stop` | | |
//! | `POST speed` | `speed`, `skipWaits` | changes the clock |
//! | `POST advance` | `by` | simulates this much time |
//! | `POST steady` | `limit` | simulates until the cluster is steady |
//! | `POST rewind` | `by` or `to` | returns to an earlier time |
//! | `POST lose` | `what` | machines lose power |
//! | `POST nodes` | `count`, `like` | adds nodes |
//! | `GET`, `POST faults` | a fault of a scenario | lists or adds faults |
//! | `DELETE faults/ID` | | ends a fault; `all` ends every one |
//!
//! Each answer is the status of the run. Those about faults also have a list of `faults`,
//! and that of `steady` a list of what is `unsteady`.

use std::ops::Range;

use clustersim_base::{Duration, Time};
use clustersim_scenario::journal::Entry;
use clustersim_scenario::loss::Loss;
use clustersim_scenario::units::{format_duration, parse_duration};
use clustersim_simulator::engine::plan::Ends;
use serde_json::{Value, json};
use tokio::sync::oneshot;

use crate::clock::{Speed, time_of_day};
use crate::http::{self, Failure, Request, Response};
use crate::link::Link;
use crate::session::{FaultStatus, Goal, Session, Simulation, rewind};

const ADVANCE_MAX: Duration = Duration::from_secs(366 * 24 * 3600);
/// The length of the longest run, less a year in which it may go on at speed 1.
const ELAPSED_MAX: Duration = Duration::from_secs(99 * 365 * 24 * 3600);
/// kubectl shows the age of a time that lies further in its future as `<invalid>`.
const TOLERATED_LEAD: Duration = Duration::from_secs(2);
const STEADY_LIMIT: Duration = Duration::from_secs(3600);

/// The routes that take a POST, with the fields of their bodies.
const ACTIONS: [(&str, &[&str]); 9] = [
    ("pause", &[]),
    ("resume", &[]),
    ("reset", &[]),
    ("stop", &[]),
    ("speed", &["speed", "skipWaits"]),
    ("advance", &["by"]),
    ("steady", &["limit"]),
    ("rewind", &["by", "to"]),
    ("lose", &["what"]),
];

/// Answers a request whose path begins with `/sim/v1/`.
pub async fn handle<R: Simulation>(link: &Link<R>, request: &Request) -> Result<Response, Failure> {
    let route = request.path.strip_prefix("/sim/v1/").unwrap_or_default().trim_end_matches('/');
    let (action, id) = (ACTIONS.iter().find(|(name, _)| *name == route), route.strip_prefix("faults/"));
    // The simulation may be a moment behind the wall clock. If it has stopped, `status` says so.
    _ = reach(link, Time::ZERO, false).await;
    let mut added = None;
    let faults = match (request.method.as_str(), route) {
        ("GET", "status") => None,
        ("POST", "nodes") => {
            let body = checked(body(request)?, &["count", "like"])?;
            link.0.session.borrow().check()?;
            added = Some(link.change(|session| R::add_nodes(session, &body))?);
            None
        }
        ("GET", "faults") => Some(Vec::from_iter(0..link.inspect(|run| run.faults().len()))),
        ("POST", "faults") => Some(inject(link, body(request)?)?.collect()),
        ("DELETE", _) if let Some(id) = id => Some(end_faults(link, id)?),
        ("POST", _) if let Some((_, fields)) = action => act(link, route, &checked(body(request)?, fields)?).await?,
        _ if action.is_some() || id.is_some() || ["status", "faults", "nodes"].contains(&route) => {
            return Err(Failure::wrong_method());
        }
        _ => return Err(Failure::no_route()),
    };
    if faults.is_some() {
        _ = reach(link, Time::ZERO, false).await;
    }
    let session = &mut link.0.session.borrow_mut();
    let mut status = status(session, faults);
    if route == "steady" {
        status["unsteady"] = session.unrest().into();
    }
    if route == "advance" && session.run.cluster().is_some() && session.now() > time_of_day() + TOLERATED_LEAD {
        status["isNewlyAhead"] = (!std::mem::replace(&mut session.was_ahead, true)).into();
    }
    added.into_iter().for_each(|names| status["nodes"] = names.into());
    Ok(http::json(200, &status))
}

/// Does an action. Returns the numbers of the faults that it has added.
async fn act<R: Simulation>(link: &Link<R>, action: &str, body: &Value) -> Result<Option<Vec<usize>>, Failure> {
    let (now, start, ready_at) = link.change(|it| (it.now(), it.plan.start, it.ready_at));
    match action {
        "pause" | "resume" | "speed" => {
            let mut pace = link.change(|session| session.clock.pace);
            match &body["speed"] {
                Value::Null => {}
                Value::String(text) => pace.speed = Speed::parse(text).map_err(Failure::bad_request)?,
                other => pace.speed = Speed::parse(&other.to_string()).map_err(Failure::bad_request)?,
            }
            match &body["skipWaits"] {
                Value::Null => {}
                Value::Bool(skips) => pace.skips_waits = *skips,
                _ => return Err(Failure::bad_request("\"skipWaits\" must be true or false")),
            }
            pace.is_paused = if action == "speed" { pace.is_paused } else { action == "pause" };
            link.change(|session| session.clock.change(pace, now));
        }
        "advance" | "steady" => {
            let span = match action {
                "advance" => span(body, "by")?.ok_or_else(|| Failure::bad_request("the field \"by\" is missing"))?,
                _ => span(body, "limit")?.unwrap_or(STEADY_LIMIT),
            };
            if span > ADVANCE_MAX || now.since(start) + span > ELAPSED_MAX {
                return Err(Failure::bad_request("the limits are 366d at once, and 99 years for the whole run"));
            }
            reach(link, now + span, action == "steady").await?;
        }
        "reset" | "rewind" => {
            let to = match (span(body, "by")?, span(body, "to")?) {
                (None, None) if action == "reset" => ready_at,
                (Some(by), None) => start + now.since(start).saturating_sub(by),
                (None, Some(to)) if to <= now.since(start) => start + to,
                (None, Some(_)) => return Err(Failure::bad_request("\"to\" is in the future")),
                _ => return Err(Failure::bad_request("give exactly one of \"by\" and \"to\"")),
            };
            let failed = |error| Failure::new(409, "Conflict", format!("the run cannot be rewound: {error}"));
            rewind(link, to.max(ready_at)).await.map_err(failed)?;
        }
        "lose" => {
            let loss = Loss::parse(body["what"].as_str().unwrap_or_default()).map_err(Failure::bad_request)?;
            return Ok(Some(inject(link, link.inspect(|run| run.fault_of(&loss))?)?.collect()));
        }
        _ => link.0.end_request.notify_one(),
    }
    Ok(None)
}

/// Simulates up to a time, or until the cluster is steady.
pub(crate) async fn reach<R: Simulation>(link: &Link<R>, until: Time, ends_if_steady: bool) -> Result<(), Failure> {
    let (reached, wait) = oneshot::channel();
    link.change(|session| session.check().map(|()| session.pursue(Goal { until, ends_if_steady, reached })))?;
    let result = wait.await;
    link.0.session.borrow().check()?;
    result.map_err(|_| Failure::new(409, "Conflict", "the run was rewound in the meantime"))
}

fn inject<R: Simulation>(link: &Link<R>, mut written: Value) -> Result<Range<usize>, Failure> {
    if written["at"].is_null() {
        written["at"] = "0s".into();
    }
    link.change(|session| {
        session.check()?;
        session.clock.last_request = session.now();
        session.inject(written)
    })
}

fn end_faults<R: Simulation>(link: &Link<R>, id: &str) -> Result<Vec<usize>, Failure> {
    link.change(|session| {
        session.check()?;
        let now = session.now();
        let can_end = |fault: &FaultStatus| match state(fault, now) {
            State::Planned => true,
            State::Active => fault.ends == Ends::WhenUndone,
            State::Ended | State::Cancelled => false,
        };
        let open: Vec<bool> = session.run.faults().iter().map(can_end).collect();
        let numbers = match id.parse::<usize>().ok().and_then(|id| id.checked_sub(1)).filter(|it| *it < open.len()) {
            Some(number) if open[number] => vec![number],
            Some(_) => return Err(Failure::new(409, "Conflict", format!("fault {id} has ended, or ends by itself"))),
            None if id == "all" => (0..open.len()).filter(|number| open[*number]).collect(),
            None => return Err(Failure::new(404, "NotFound", format!("there is no fault {id}"))),
        };
        session.clock.last_request = now;
        numbers.iter().for_each(|number| _ = session.feed(Entry::EndFault(*number as u32)));
        Ok(numbers)
    })
}

enum State {
    Planned,
    Active,
    Ended,
    Cancelled,
}

fn state(fault: &FaultStatus, now: Time) -> State {
    if fault.is_cancelled {
        State::Cancelled
    } else if fault.at > now {
        State::Planned
    } else if fault.ends == Ends::AtOnce || fault.until.is_some_and(|end| end <= now) {
        State::Ended
    } else {
        State::Active
    }
}

pub(crate) fn status<R: Simulation>(session: &mut Session<R>, faults: Option<Vec<usize>>) -> Value {
    let (is_steady, digest) = (session.is_steady(), R::digest(session));
    let (now, pace, all) = (session.now(), session.clock.pace, session.run.faults());
    let mut status = json!({
        "format": 1,
        "scenario": session.plan.name.as_str(),
        "time": now.to_rfc3339(),
        "elapsed": format_duration(session.elapsed()),
        "elapsedSeconds": session.elapsed().as_secs_f64(),
        "speed": match pace.speed { Speed::Times(speed) => json!(speed), Speed::Max => json!("max") },
        "paused": pace.is_paused,
        "skipWaits": pace.skips_waits,
        "slowed": session.is_slowed(),
        "steady": is_steady,
        "activeFaults": all.iter().filter(|fault| matches!(state(fault, now), State::Active)).count(),
        "watches": R::waiting(session).streams,
        "rewinds": session.epoch,
        "addresses": Vec::from_iter(session.doors.addresses().iter().map(|(to, url)| json!({ "to": to, "url": url }))),
        "hasCommand": session.has_command,
        "digest": digest.to_string(),
        "brokenInvariant": session.violation(),
    });
    let since_start = |time: Time| format_duration(time.since(session.plan.start));
    let describe = |number: usize| {
        let fault = all.get(number)?;
        let state = match state(fault, now) {
            State::Planned => "planned",
            State::Active => "active",
            State::Ended => "ended",
            State::Cancelled => "cancelled",
        };
        let (at, until) = (since_start(fault.at), fault.until.filter(|_| !fault.is_cancelled).map(since_start));
        let description = fault.description;
        Some(json!({ "id": number + 1, "state": state, "at": at, "until": until, "description": description }))
    };
    if let Some(faults) = faults {
        status["faults"] = faults.into_iter().filter_map(describe).collect();
    }
    status
}

/// The body as an object. It may be JSON, YAML or empty.
fn body(request: &Request) -> Result<Value, Failure> {
    let parsed = match serde_json::from_slice(&request.body) {
        Ok(json) => json,
        Err(_) => {
            let yaml = clustersim_manifest::parse("the body", &request.body, clustersim_manifest::Syntax::Yaml);
            match yaml.map_err(|error| Failure::bad_request(error.to_string()))?.as_slice() {
                [] => json!({}),
                [one] => one.to_json(),
                _ => Value::Null,
            }
        }
    };
    if parsed.is_object() { Ok(parsed) } else { Err(Failure::bad_request("the body must be one JSON or YAML object")) }
}

fn checked(body: Value, fields: &[&str]) -> Result<Value, Failure> {
    let mut names = body.as_object().into_iter().flat_map(|body| body.keys());
    if let Some(name) = names.find(|name| !fields.contains(&name.as_str())) {
        let near = clustersim_manifest::suggestion(name, fields.iter().copied());
        return Err(Failure::bad_request(format!("the field \"{name:.64}\" is not known{near}")));
    }
    Ok(body)
}

fn span(body: &Value, field: &str) -> Result<Option<Duration>, Failure> {
    let parse = |value: &Value| {
        let message = || format!("{field}: {value} is not a duration (expected a value such as \"90s\" or \"5m30s\")");
        value.as_str().and_then(parse_duration).ok_or_else(|| Failure::bad_request(message()))
    };
    body.get(field).map(parse).transpose()
}
