//! `report.html`, and the page of `sim serve`. Rust computes every judgement and sentence as a
//! [`Page`]; the scripts in `web/` only draw it.
//!
//! | module | job |
//! | --- | --- |
//! | `data`, `look` | the format |
//! | `items`, `states`, `truth` | what exists, what the control plane believes, and what is true |
//! | `facts` | the facts that fit, with their causes |
//! | `opening`, `answer`, `advice` | where it opens, the answer with its figures, and the remedies |
//! | `reasons`, `harms` | the times of each harm with their causes, and the items that show them |
//! | `lanes` | the timeline |
//! | `services` | the map of services |
//! | `details`, `describe` | the story, the events and the description of an item |
//! | `docker` | all of this for Docker hosts |
//! | `html` | the file |

mod advice;
mod answer;
mod data;
mod describe;
mod details;
mod docker;
mod facts;
mod harms;
mod html;
mod items;
mod lanes;
mod look;
mod opening;
mod reasons;
mod services;
mod states;
mod truth;

use std::io;
use std::path::Path;

pub use answer::{assumed, tone};
use clustersim_base::Time;
use clustersim_objects::Key;
pub use data::*;
pub use docker::{ENGINE, container_id, engine_id};
pub use html::{html_of_cases, live_html};
pub use items::{ETCD, fault_id};
pub use look::{Look, Tone};

use crate::{Exporter, Report};

pub const FILE: &str = "report.html";

/// What the reader of a page cares about.
#[derive(Clone, Copy, Default)]
pub struct Interest<'a> {
    /// Harm that ended before this time is ignored.
    pub since: Time,
    /// Harm to these workloads (`NAMESPACE/NAME`) comes first.
    pub workloads: &'a [String],
    /// Set if the run goes on: the id of the selected item, which alone gets its details.
    pub live: Option<&'a str>,
    /// Calls that the run has not simulated: a workload, and the Service that it may need.
    pub inferred: &'a [(Key, Key)],
    /// The Services that get requests from outside, if the run's traffic does not show them.
    pub entries: &'a [Key],
}

impl Page {
    pub fn new(report: &Report, interest: Interest) -> Page {
        let model = &report.model;
        let mut page = Page {
            title: model.record.scenario.name.to_string(),
            end: Millis::between(model.start, model.end),
            looks: Look::styles(),
            has_all_pods: true,
            ..Page::default()
        };
        let own = opening::own_answer(report, interest);
        let whole = own.as_ref().unwrap_or_else(|| report.answer());
        let recent = opening::recent_answer(report, interest);
        let answer = recent.as_ref().unwrap_or(whole);
        let opening = opening::find(report, answer, interest);
        let reasons = reasons::all(report, answer);
        let with_earlier = recent.is_some().then(|| reasons::all(report, whole));
        if report.has_cluster() {
            let all = reasons.iter().chain(with_earlier.iter().flatten()).flatten();
            let of_reasons = all.filter_map(|reason| reason.fact);
            let linked = opening.map(|(fact, _)| fact).into_iter().chain(of_reasons).collect();
            add_cluster(report, interest, linked, &mut page);
        }
        if let Some(results) = report.docker() {
            docker::add(report, results, &mut page);
        }
        harms::add_to_victims(whole, with_earlier.as_ref().unwrap_or(&reasons), &mut page);
        // A what-if begins later, and has a headline, lanes and a summary of its own.
        let harms =
            if interest.since <= model.start { harms::add(report, answer, reasons, &mut page) } else { Vec::new() };
        answer::add(report, interest, answer, opening, harms, &mut page);
        page.table = model.record.advice.as_ref().and_then(advice::table);
        page.fold_quiet_time();
        page
    }

    /// The item with this id.
    pub fn find(&self, id: &str) -> Option<ItemId> {
        self.items.iter().position(|item| item.id == id).map(ItemId)
    }
}

/// `linked` has the facts that the page must have.
fn add_cluster(report: &Report, interest: Interest, mut linked: Vec<FactNumber>, page: &mut Page) {
    let mut items = items::Items::new(&report.model, page);
    states::add(&mut items);
    truth::add(&mut items);
    services::add(&items, interest, page);

    let states =
        page.services.iter().flat_map(|service| service.calls.iter().map(|call| &call.states).chain([&service.states]));
    linked.extend(states.flatten().filter_map(|state| state.3));
    facts::add(report, &mut items, linked, interest.since, page);
    page.components = items.components();
    let clients = report.has_clients().then(|| items.add_clients_of_etcd());
    page.lanes = lanes::of_run(report, &items, clients, interest.since);
    details::add(&mut items, interest, page);
    page.items = items.all;
}

pub(crate) struct PageFile;

impl Exporter for PageFile {
    fn file(&self) -> &'static str {
        FILE
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        std::fs::write(path, Page::new(report, Interest::default()).html())
    }
}
