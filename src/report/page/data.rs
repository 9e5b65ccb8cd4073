//! The data of a page. `web/data.d.ts` has the same types for the scripts, which know nothing about
//! kinds, faults or facts: a new lane, curve, figure or section needs no change there.

use clustersim_base::Time;
use serde::Serialize;

use super::look::{Look, Style, Tone};

/// Milliseconds since the start of the run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize)]
pub struct Millis(pub u64);

impl Millis {
    pub fn between(start: Time, at: Time) -> Millis {
        Millis(at.since(start).as_millis())
    }
}

/// A position in [`Page::items`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct ItemId(pub usize);

/// A position in the facts of the record. A large page may lack the fact.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
pub struct FactNumber(pub usize);

/// Everything that a page shows.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Page {
    pub title: String,
    pub subtitle: String,
    pub answer: Answer,
    pub figures: Vec<Figure>,
    /// The parts of the summary.
    pub sections: Vec<Section>,
    /// A table that comes before the other one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overview: Option<Table>,
    pub table: Option<Table>,
    pub left_out: Vec<String>,
    pub end: Millis,
    /// The spans without changes, which the time axis may fold.
    pub quiet: Vec<(Millis, Millis)>,
    /// By the number of the [`Look`].
    pub looks: Vec<Style>,
    pub items: Vec<Item>,
    /// The processes of the control plane, by component.
    pub components: Vec<Group>,
    /// The nodes by zone, or the containers of Docker hosts.
    pub zones: Vec<Group>,
    pub has_all_pods: bool,
    /// Empty if no call between services is known.
    pub services: Vec<Service>,
    pub lanes: Vec<Lane>,
    pub facts: Facts,
    /// The local addresses of a live page, each after the words for what it leads to.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<(String, String)>,
    /// The buttons of a live page that need no selection.
    pub actions: Vec<Action>,
}

/// The first thing that a reader sees.
#[derive(Default, Serialize)]
pub struct Answer {
    pub tone: Tone,
    /// The verdict in one to three words.
    pub label: String,
    pub headline: String,
    pub lines: Vec<String>,
    /// The page opens with this fact selected, at this time.
    pub fact: Option<FactNumber>,
    pub at: Millis,
}

/// A number beside the answer.
#[derive(Serialize)]
pub struct Figure {
    pub value: String,
    pub label: String,
    pub tone: Tone,
}

impl Figure {
    pub fn new(value: String, label: &str, tone: Tone) -> Figure {
        Figure { value, label: label.to_owned(), tone }
    }
}

#[derive(Default, Serialize)]
pub struct Section {
    pub title: String,
    pub lines: Vec<Line>,
    /// Shown as in a terminal.
    pub text: String,
}

impl Section {
    /// `None` without lines.
    pub fn list(title: &str, lines: Vec<Line>) -> Option<Section> {
        (!lines.is_empty()).then(|| Section { title: title.to_owned(), lines, text: String::new() })
    }

    /// `None` without text.
    pub fn verbatim(title: &str, text: &str) -> Option<Section> {
        let text = text.trim_matches('\n').to_owned();
        (!text.is_empty()).then(|| Section { title: title.to_owned(), lines: Vec::new(), text })
    }
}

/// A sentence. A click selects its fact, or else goes to its time and selects its item.
#[derive(Serialize)]
pub struct Line {
    pub text: String,
    pub tone: Tone,
    pub at: Option<Millis>,
    pub fact: Option<FactNumber>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub item: Option<ItemId>,
}

impl Line {
    pub fn new(tone: Tone, text: String) -> Line {
        Line { text, tone, at: None, fact: None, item: None }
    }
}

#[derive(Serialize)]
pub struct Table {
    pub title: String,
    pub columns: Vec<String>,
    pub rows: Vec<TableRow>,
}

#[derive(Default, Serialize)]
pub struct TableRow {
    /// The tone of the first cell.
    pub tone: Tone,
    /// A cell consists of paragraphs.
    pub cells: Vec<Vec<String>>,
    /// A click on the row shows these paragraphs, and then the code.
    pub details: Vec<String>,
    pub code: String,
    /// The position of the page in the same file that shows the row's case. A click opens it.
    pub case: Option<usize>,
    /// Whether this page shows the row's case. Its details are then open at first.
    #[serde(rename = "isShown")]
    pub is_shown: bool,
}

/// Something that can be selected: an object, a process, a zone, a fault or a step.
#[derive(Default, Serialize)]
pub struct Item {
    /// Unique, and the same in all pages of a run: `pod/web-1`.
    pub id: String,
    pub kind: &'static str,
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<ItemId>,
    /// What the control plane believes, each from its time on. It is absent before the first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub states: Vec<(Millis, Look)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub truths: Vec<Truth>,
    /// The times of its harms, the gravest first. They may overlap.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<Reason>,
    /// The node of a pod, each from its time on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<(Millis, Option<ItemId>)>,
    /// The pods of a node, and the percentages of its CPU and memory that they request.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub loads: Vec<(Millis, u32, u32, u32)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<Box<Detail>>,
}

impl Item {
    pub fn new(id: String, kind: &'static str, name: String) -> Item {
        Item { id, kind, name, ..Item::default() }
    }

    /// Adds a state after all others.
    pub fn enter(&mut self, at: Millis, look: Look) {
        self.states.pop_if(|(since, _)| *since >= at);
        if self.last_look() != look {
            self.states.push((at, look));
        }
    }

    pub fn last_look(&self) -> Look {
        self.states.last().map_or(Look::Absent, |(_, look)| *look)
    }

    pub(super) fn is_troubled(&self) -> bool {
        !self.truths.is_empty() || self.states.iter().any(|(_, look)| look.style().tone >= Tone::Warn)
    }
}

/// What a fault does to an item, whether the control plane knows it or not.
#[derive(Clone, Serialize)]
pub struct Truth {
    pub from: Millis,
    pub until: Option<Millis>,
    pub look: Look,
    pub text: String,
    pub fact: FactNumber,
}

/// A time in which an item suffers, and why.
#[derive(Clone, Serialize)]
pub struct Reason {
    pub from: Millis,
    pub until: Millis,
    /// The fact whose causes explain it.
    pub fact: Option<FactNumber>,
    /// The harm and its cause in sentences.
    pub lines: Vec<String>,
}

#[derive(Default, Serialize)]
pub struct Detail {
    /// How things stand at the end, and why.
    pub conclusion: Vec<String>,
    /// If it is empty, the page lists the item's own facts.
    pub story: Vec<Line>,
    pub events: Vec<Line>,
    pub describe: String,
    /// What `describe` lacks, or why it is empty.
    pub note: String,
    pub actions: Vec<Action>,
}

/// A button of a live page, and the request that it sends. A button that can't work now stays in
/// its place, so that no other one gets its clicks.
#[derive(Serialize)]
pub struct Action {
    pub label: String,
    pub method: &'static str,
    pub path: String,
    pub body: String,
    /// If set, the user chooses a number, which replaces [`Action::AMOUNT`] in the body.
    pub amount: Option<u64>,
    /// If set, the page asks this before it sends the request.
    pub question: Option<String>,
    /// Why the button is disabled, if it is.
    pub obstacle: Option<&'static str>,
}

impl Action {
    pub const AMOUNT: &str = "$amount";

    /// Disables the button if the condition holds.
    pub fn unless(mut self, condition: bool, obstacle: &'static str) -> Action {
        if condition {
            self.obstacle.get_or_insert(obstacle);
        }
        self
    }
}

#[derive(Serialize)]
pub struct Group {
    pub title: String,
    pub item: Option<ItemId>,
    pub members: Vec<ItemId>,
}

/// A box in the map of services: a workload, a host outside the cluster, or the clients.
#[derive(Default, Serialize)]
pub struct Service {
    /// Empty for a gap between two boxes, through which arrows pass.
    pub name: String,
    /// `entry`, `DNS`, or empty.
    pub role: &'static str,
    pub item: Option<ItemId>,
    /// Callers stand left of what they call.
    pub column: usize,
    pub row: usize,
    pub states: Vec<Health>,
    pub calls: Vec<Arrow>,
}

/// The calls of one box to another.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Arrow {
    /// A position in [`Page::services`].
    pub to: usize,
    /// The gaps through which it passes, from left to right.
    pub via: Vec<usize>,
    /// Whether the call is optional, or only inferred.
    pub is_weak: bool,
    pub states: Vec<Health>,
}

/// How a box or an arrow does from a time on, and the fact that says so.
#[derive(Clone, Serialize)]
pub struct Health(pub Millis, pub Tone, pub String, pub Option<FactNumber>);

/// A row of the timeline. It shows its curves, or else the states of its item.
#[derive(Default, Serialize)]
pub struct Lane {
    pub label: String,
    pub note: String,
    pub item: Option<ItemId>,
    /// They share one scale. The label shows the value of the first.
    pub curves: Vec<Curve>,
    pub children: Vec<Lane>,
    /// Whether the children are shown at first.
    pub open: bool,
}

/// A value that holds from each point until the next.
#[derive(Serialize)]
pub struct Curve {
    /// Follows the value: `available`, `$ per hour`.
    pub label: String,
    pub tone: Tone,
    pub stroke: Stroke,
    pub points: Vec<(Millis, f64)>,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Stroke {
    Area,
    Line,
    /// Dashes. The gap to a lower first curve is marked as missing.
    Target,
    Hatch,
}

/// Facts as columns, in order of time. The cause of each is among them.
#[derive(Default, Serialize)]
pub struct Facts {
    pub number: Vec<FactNumber>,
    pub at: Vec<Millis>,
    pub cause: Vec<Option<FactNumber>>,
    pub item: Vec<Option<ItemId>>,
    pub tone: Vec<Tone>,
    pub text: Vec<String>,
    /// The facts that follow their cause only after a timer, each with the sentence about that.
    pub waits: Vec<(FactNumber, String)>,
}

impl Facts {
    pub(super) fn push(&mut self, number: FactNumber, cause: Option<FactNumber>, item: Option<ItemId>, line: Line) {
        self.number.push(number);
        self.at.push(line.at.unwrap_or_default());
        self.cause.push(cause);
        self.item.push(item);
        self.tone.push(line.tone);
        self.text.push(line.text);
    }
}
