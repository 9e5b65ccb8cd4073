//! The routes of the live page. They are not a stable interface.
//!
//! | request | answer |
//! | --- | --- |
//! | `GET /sim/page` | the page without any data. Only this route needs no token |
//! | `GET /sim/page/data?version=N&selected=ID` | the clock, and the page unless it has that version. With `fresh=true`, the page is computed anew |
//! | `GET /sim/page/scenario` | a scenario that repeats the run so far |
//! | `POST /sim/page/drain?node=NAME` | begins a drain |
//!
//! The page polls, and gets the whole run in the format of `report.html`. So a slow page skips
//! versions, and a rewind needs no special case.

mod actions;

use std::cell::RefCell;

pub(crate) use actions::MANAGER;
use clustersim_base::words::span;
use clustersim_base::{Duration, Name, Time};
use clustersim_report::Report;
use clustersim_report::page::{Answer, Interest, Page, Tone};
use serde_json::{Value, json};

use crate::clock::{WallTime, wall_now};
use crate::http::{self, Content, Failure, Request, Response, respond};
use crate::session::{Session, Simulation, drains};
use crate::{Link, control};

/// After computing a page, the server keeps it for so many times as long. Its only thread also
/// runs the simulation.
const REST: u32 = 3;
/// The same if only time has passed, which must be at least [`STALE`].
const IDLE_REST: u32 = 50;
const STALE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Routes {
    latest: RefCell<Option<Computed>>,
    shown_harm: RefCell<Option<ShownHarm>>,
}

/// The verdict of the last page that had harm.
struct ShownHarm {
    at: Time,
    label: String,
    headline: String,
}

struct Computed {
    version: u64,
    inputs: Inputs,
    at: Time,
    finished: WallTime,
    took: std::time::Duration,
    json: String,
}

/// A page changes with these, and with time.
#[derive(PartialEq)]
struct Inputs {
    epoch: u64,
    selected: String,
    facts: usize,
    is_broken: bool,
    drains: Vec<Name>,
}

/// The route that only a cluster has.
pub async fn drain(link: &Link, request: &Request) -> Result<Response, Failure> {
    if request.method != "POST" {
        return Err(Failure::wrong_method());
    }
    drains::begin(link, Name::new(request.query.text("node"))).await?;
    Ok(http::json(202, &json!({})))
}

impl Routes {
    /// `route` is the part of the path after [`http::PAGE_PATH`].
    pub fn handle<R: Simulation>(&self, link: &Link<R>, route: &str, request: &Request) -> Result<Response, Failure> {
        let text = match (request.method.as_str(), route) {
            ("GET", "/data") => link.change(|session| self.data(session, request)),
            ("GET", "/scenario") => link.change(scenario)?,
            (_, "/data" | "/scenario") => return Err(Failure::wrong_method()),
            _ => return Err(Failure::no_route()),
        };
        Ok(respond(200, "application/json", Content::Whole(text.into())))
    }

    fn data<R: Simulation>(&self, session: &mut Session<R>, request: &Request) -> String {
        let inputs = Inputs {
            epoch: session.epoch,
            selected: request.query.text("selected").to_owned(),
            facts: session.run.fact_count(),
            is_broken: session.violation().is_some(),
            drains: R::drained_nodes(session),
        };
        let mut latest = self.latest.borrow_mut();
        if latest.as_ref().is_some_and(|latest| latest.inputs.epoch != inputs.epoch) {
            self.shown_harm.borrow_mut().take_if(|harm| harm.at >= session.now());
        }
        let version = latest.as_ref().map_or(1, |latest| latest.version + 1);
        latest.take_if(|latest| {
            let has_rested = |times: u32| wall_now() >= latest.finished + latest.took * times;
            latest.inputs.epoch != inputs.epoch
                || request.query.flag("fresh")
                || (latest.inputs != inputs && has_rested(REST))
                || (session.now() >= latest.at + STALE && has_rested(IDLE_REST))
        });
        let latest = latest.get_or_insert_with(|| {
            let began = wall_now();
            let mut page = page(session, &inputs);
            self.keep_harm(session.now(), session.plan.start, &mut page.answer);
            let json = page.json();
            let took = wall_now() - began;
            Computed { version, inputs, at: session.now(), finished: wall_now(), took, json }
        });
        // Another tab may have asked for another item.
        let is_news = request.query.text("version") != latest.version.to_string()
            && request.query.text("selected") == latest.inputs.selected;
        let page = if is_news { &latest.json } else { "null" };
        format!(r#"{{"status":{},"version":{},"page":{page}}}"#, control::status(session, None), latest.version)
    }

    /// Harm that is over can be too small for the verdict of the whole run, as a short blockage is.
    /// The page does not take it back, unless a rewind does.
    fn keep_harm(&self, now: Time, start: Time, answer: &mut Answer) {
        let mut shown = self.shown_harm.borrow_mut();
        if answer.tone == Tone::Bad {
            let (label, headline) = (answer.label.clone(), answer.headline.clone());
            *shown = Some(ShownHarm { at: now, label, headline });
        } else if let Some(ShownHarm { at, label, headline }) = &*shown {
            answer.lines.insert(0, format!("Now: {}", answer.headline));
            answer.tone = Tone::Bad;
            answer.label = format!("{label} earlier");
            answer.headline = format!("after {}, {headline}", span(at.since(start)));
        }
    }
}

fn page<R: Simulation>(session: &Session<R>, inputs: &Inputs) -> Page {
    let record = R::snapshot(session);
    let mut page = Page::new(&Report::new(&record), Interest { live: Some(&inputs.selected), ..Interest::default() });
    page.answer.lines.extend(session.earlier_failures.iter().take(1).map(|it| format!("Before a rewind, {it}")));
    page.addresses = session.doors.addresses();
    actions::add(&session.run, session.plan.start, &inputs.selected, &mut page);
    page
}

/// The saved scenario, with the lines of the journal in place of its file.
fn scenario<R: Simulation>(session: &mut Session<R>) -> Result<String, Failure> {
    let lines = session.journal_lines();
    let lines = lines.map_err(|error| Failure::new(409, "Conflict", format!("the journal is incomplete: {error}")))?;
    let mut scenario: Value = session.saved_scenario.parse().expect("a saved scenario is JSON");
    scenario["served"] = json!({ "without": scenario["served"]["without"], "lines": lines });
    Ok(format!("{scenario:#}\n"))
}
