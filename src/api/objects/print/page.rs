//! The text of a `describe` page.
//!
//! Each level is indented by two spaces. Cells end with a tab. kubectl aligns the cells of a block
//! of lines, and a line without tabs ends the block.

use serde_json::Value;

use super::World;
use super::age::{Instant, between, since};
use super::go_sort;
use super::look::{Look, plain};

/// Writes a line of a page: `line!(page, level, "Name:\t{}", name)`.
macro_rules! line {
    ($page:expr, $level:expr, $($text:tt)*) => { $page.line($level, &format!($($text)*)) };
}
pub(crate) use line;

/// A page that is being written.
#[derive(Default)]
pub struct Page {
    pub text: String,
}

impl Page {
    pub fn line(&mut self, level: usize, text: &str) {
        for _ in 0..level {
            self.text.push_str("  ");
        }
        self.text.push_str(text);
        self.text.push('\n');
    }

    /// Writes a title with a map of labels, one per line.
    pub fn labels(&mut self, title: &str, labels: &Value) {
        self.several(title, label_lines(labels));
    }

    /// Writes a title with several lines. The first one is on the line of the title.
    pub fn several(&mut self, title: &str, lines: Vec<String>) {
        if lines.is_empty() {
            line!(self, 0, "{title}:\t<none>");
        }
        for (number, text) in lines.iter().enumerate() {
            if number == 0 { line!(self, 0, "{title}:\t{text}") } else { line!(self, 0, "\t{text}") }
        }
    }

    /// Writes a title with annotations, as [`annotation_lines`] formats them.
    pub fn annotations(&mut self, title: &str, annotations: &Value) {
        self.several(title, annotation_lines(annotations));
    }

    pub fn labels_and_annotations(&mut self, object: &Value) {
        self.labels("Labels", object.at("metadata.labels"));
        self.annotations("Annotations", object.at("metadata.annotations"));
    }

    /// Writes the object's controller, if it has one.
    pub fn controlled_by(&mut self, object: &Value) {
        let owner = object.list("metadata.ownerReferences").iter().find(|owner| owner.flag("controller"));
        if let Some(owner) = owner {
            line!(self, 0, "Controlled By:\t{}/{}", owner.text("kind"), owner.text("name"));
        }
    }

    pub fn events(&mut self, object: &Value, world: &World) {
        self.events_of(object, &[object.text("metadata.uid")], world);
    }

    /// Writes the Event objects about the object, sorted by their last occurrence. An Event must
    /// refer to the object by one of `uids`.
    pub fn events_of(&mut self, object: &Value, uids: &[&str], world: &World) {
        let about = |event: &&Value| {
            let target = event.at("involvedObject");
            target.text("name") == object.text("metadata.name")
                && target.text("namespace") == object.text("metadata.namespace")
                && target.text("kind") == object.text("kind")
                && uids.contains(&target.text("uid"))
        };
        let mut events: Vec<&Value> = world.kind("Event", "").filter(about).collect();
        let last = |event: &Value| Instant::of(event.at("lastTimestamp"));
        go_sort::sort(&mut events, |left, right| last(left) < last(right));
        if events.is_empty() {
            self.line(0, "Events:\t<none>");
            return;
        }
        self.line(0, "Events:");
        self.line(1, "Type\tReason\tAge\tFrom\tMessage");
        self.line(1, "----\t------\t----\t----\t-------");
        for event in events {
            let source = event.text("source.component");
            let source = if source.is_empty() { event.text("reportingComponent") } else { source };
            let message = event.text("message").trim();
            line!(
                self,
                1,
                "{}\t{}\t{}\t{source}\t{message}",
                event.plain("type"),
                event.plain("reason"),
                event_age(event, world.now)
            );
        }
    }
}

/// Formats labels, one per line.
pub fn label_lines(labels: &Value) -> Vec<String> {
    labels.pairs("").into_iter().map(|(key, value)| format!("{key}={}", plain(value))).collect()
}

/// Formats annotations. Leaves out the annotation that `kubectl apply` uses for itself. Long values
/// and values with several lines are below their key.
pub fn annotation_lines(annotations: &Value) -> Vec<String> {
    const LONGEST: usize = 140;
    let shown =
        annotations.pairs("").into_iter().filter(|(key, _)| *key != "kubectl.kubernetes.io/last-applied-configuration");
    let mut lines = Vec::new();
    for (key, value) in shown {
        let value = plain(value);
        let value = value.strip_suffix('\n').unwrap_or(&value);
        if value.len() + key.len() + 2 > LONGEST || value.contains('\n') {
            lines.push(format!("{key}:"));
            lines.extend(value.split('\n').map(|text| format!("  {}", shorten(text, LONGEST - 2))));
        } else {
            lines.push(format!("{key}: {value}"));
        }
    }
    lines
}

/// For example `22s (x7 over 5m22s)`: the time since the last occurrence, the number of
/// occurrences, and the time since the first one.
fn event_age(event: &Value, now: Instant) -> String {
    let age = |field: &str| since(event.at(field), now, "<unknown>").into_owned();
    let repeated = |last: &str, count: i64, first: &str| format!("{} (x{count} over {})", age(last), age(first));
    if event.has("series") {
        return repeated("series.lastObservedTime", event.int("series.count"), "eventTime");
    }
    if event.int("count") > 1 {
        return repeated("lastTimestamp", event.int("count"), "firstTimestamp");
    }
    if event.has("firstTimestamp") { age("firstTimestamp") } else { age("eventTime") }
}

fn shorten(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// Formats a timestamp. If it is absent, prints Go's zero time.
pub fn date(stamp: &Value) -> String {
    Instant::of(stamp).map_or_else(|| "Mon, 01 Jan 0001 00:00:00 +0000".to_owned(), Instant::to_rfc1123)
}

/// `True` or `False`.
pub fn title_case(flag: bool) -> &'static str {
    if flag { "True" } else { "False" }
}

/// A list of strings as Go prints it: `[a b]`.
pub fn go_list(items: &[Value]) -> String {
    format!("[{}]", items.iter().map(plain).collect::<Vec<_>>().join(" "))
}

/// The time between two timestamps. `None` if one of them is absent.
pub fn span(from: &Value, to: &Value) -> Option<String> {
    Some(between(Instant::of(from)?, Instant::of(to)?))
}
