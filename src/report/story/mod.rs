//! Explains what happened to one object and why, in sentences (`sim explain`). A pure function of
//! the [`Record`].
//!
//! A story lists the facts about its object and those that affected it from outside: the faults of
//! a pod's node, the endpoints of a Service. Below each fact stand its causes, except for those
//! that were shown before. Similar facts in quick succession, such as the creation of ten pods,
//! share one line. The state at an instant consists of the facts that still hold then.
//!
//! [`object`] finds the object that a name stands for, [`facts`] selects the facts of its story,
//! and [`words`] has the sentences. Stories don't contain single requests, nor writes that change
//! nothing of interest, such as heartbeats.

mod conclusion;
mod considered;
mod containers;
mod facts;
mod measured;
mod narrator;
mod object;
mod pulls;
mod waiting;
mod waits;
mod words;

use clustersim_analysis::model::spans_days;
use clustersim_base::text::printable;
use clustersim_base::words::{tenths, thousandths};
use clustersim_base::{FactId, Order, SortedMap, SortedSet, Time};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Entry, Record};
use facts::Line;
use words::{Aspect, Ends};

use crate::causes::ran_for;
use crate::timeline;

pub use crate::causes::causes;
pub(crate) use conclusion::{World, leaderless, missed_because, never_ran};
pub use containers::ContainerStories;
pub(crate) use narrator::Narrator;
pub(crate) use object::{Led, Topic};
pub use waits::before as wait_before;
pub(crate) use words::{object as name_of, who};

/// The facts that a text has shown so far.
struct Shown {
    facts: SortedSet<FactId>,
    /// All facts that have a line of their own, above or below.
    own_lines: SortedSet<FactId>,
}

impl Shown {
    fn new(story: &Story, of_state: bool) -> Shown {
        let own_lines = if of_state {
            story.state.iter().map(|entry| entry.id).collect()
        } else {
            story.lines.iter().filter_map(|line| Some(line.entry?.id)).collect()
        };
        Shown { facts: SortedSet::new(), own_lines }
    }
}

/// The stories of all objects that a name refers to.
pub struct Explanation<'r> {
    record: &'r Record,
    stories: Vec<Story<'r>>,
    at: Option<Time>,
}

struct Story<'r> {
    title: String,
    /// How things stand at the requested instant, or else at the end, and why.
    conclusion: Vec<String>,
    lines: Vec<Line<'r>>,
    /// The facts that held at the requested instant.
    state: Vec<&'r Entry>,
    /// The subject of the story. Its lines name only other objects.
    topic: Topic,
    /// If the story is about a pod that is Pending at the requested instant, or else at the end:
    /// the latest events about it.
    waiting: Vec<waiting::Latest<'r>>,
}

/// Explains the objects that `name` refers to (see `object::find`). With `at`, explains their state
/// at that instant. An error suggests names that occur in the run.
pub fn explain<'r>(
    record: &'r Record,
    name: &str,
    namespace: &str,
    at: Option<Time>,
) -> Result<Explanation<'r>, String> {
    let topics = object::find(record, name, namespace)?;
    let world = World::new(record, at.unwrap_or(record.scenario.end));
    let outages = conclusion::outages(&world);
    let report = (!record.attributions.is_empty()).then(|| crate::Report::new(record));
    let stories = topics
        .into_iter()
        .map(|topic| {
            let facts = facts::about(record, &topic);
            let state = at.map_or_else(Vec::new, |at| state(record, &topic, &facts, at));
            let waiting = waiting::latest(record, &topic, &facts, at.unwrap_or(record.scenario.end));
            let mut conclusion = conclusion::sentences(&world, &topic, &outages);
            conclusion.extend(report.as_ref().and_then(|report| measured::conclusion(report, &topic, world.at)));
            Story {
                title: object::title(record, &topic),
                conclusion,
                lines: facts::lines(record, &topic, &facts),
                state,
                topic,
                waiting,
            }
        })
        .collect();
    Ok(Explanation { record, stories, at })
}

/// Why a container ended by itself. `None` for all other facts.
pub(crate) fn own_end(record: &Record, exited: &Entry) -> Option<String> {
    let ran = tenths(ran_for(record, exited)?);
    Some(match &exited.fact.what {
        What::ContainerExited { out_of_memory: Some(limit), .. } if limit.is_empty() => {
            format!("its node ran out of memory {ran} s after its start")
        }
        What::ContainerExited { out_of_memory: Some(_), .. } => {
            format!("its use of memory had grown for {ran} s since its start")
        }
        _ => format!("its behaviour ends it {ran} s after its start"),
    })
}

/// A fact in words, with its subject: "worker-3 became Ready=Unknown".
pub fn sentence(record: &Record, entry: &Entry) -> String {
    let happened = words::words(record, &entry.fact).happened;
    if words::impersonal(&entry.fact.what) {
        happened
    } else {
        format!("{} {happened}", words::who(record, &entry.fact.subject))
    }
}

/// A fact as a reason, to follow "because": "of a fault: power loss of worker-3, at 120.0 s".
pub fn reason(record: &Record, entry: &Entry) -> String {
    words::reason(record, entry)
}

/// The facts of a story that hold at `at`, in order of time.
fn state<'r>(record: &Record, topic: &Topic, facts: &[&'r Entry], at: Time) -> Vec<&'r Entry> {
    let mut state: SortedMap<(&Subject, Aspect), &Entry> = SortedMap::new();
    for entry in facts.iter().copied().filter(|entry| entry.at <= at) {
        let subject = &entry.fact.subject;
        let words = words::words(record, &entry.fact);
        match words.ends {
            Ends::Nothing => {}
            Ends::One(aspect) => {
                state.remove(&(subject, aspect));
            }
            Ends::All => state.retain(|(other, _), _| *other != subject),
        }
        if let Some((aspect, _)) = words.lasts {
            state.insert((subject, aspect), entry);
        }
    }
    let mut state: Vec<&Entry> = state.into_values().collect();
    state.order_by_key(|entry| entry.id);
    let subjects = |subject: &Subject| state.iter().filter(|entry| entry.fact.subject == *subject).count();
    let is_relevant = |entry: &&&Entry| match &entry.fact.what {
        // Any other fact about the object implies that it exists.
        What::Created { .. } => subjects(&entry.fact.subject) == 1,
        // Other objects that are gone are not part of the state.
        What::Removed { .. } => {
            matches!((topic, &entry.fact.subject), (Topic::Object(topic), Subject::Object(key)) if topic == key)
        }
        _ => true,
    };
    state.iter().filter(is_relevant).copied().collect()
}

impl Explanation<'_> {
    /// The text for a terminal.
    pub fn text(&self) -> String {
        let scenario = &self.record.scenario;
        let mut text = String::new();
        for (number, story) in self.stories.iter().enumerate() {
            if number > 0 {
                text.push('\n');
            }
            let when =
                self.at.map_or_else(String::new, |at| format!(", at {}", crate::times::instant(self.record, at)));
            let (title, name) = (printable(&story.title), printable(&scenario.name));
            text.push_str(&format!("{title}  ({name}, seed {}{when})\n", scenario.seed));
            for line in &story.conclusion {
                text.push_str(&format!("  {}\n", printable(line)));
            }
            let faults = if number == 0 { timeline::text(self.record, self.at) } else { String::new() };
            if !(faults.is_empty() || story.conclusion.is_empty()) {
                text.push('\n');
            }
            text.push_str(&faults);
            text.push('\n');
            let mut shown = Shown::new(story, self.at.is_some());
            if self.at.is_some() {
                if story.state.is_empty() {
                    text.push_str("  nothing is known of it yet\n");
                }
                for entry in &story.state {
                    let words = words::words(self.record, &entry.fact);
                    let state = words.lasts.map_or(words.happened, |(_, state)| state);
                    let line = facts::sentence(self.record, &story.topic, entry, &state);
                    let since = crate::times::instant(self.record, entry.at);
                    text.push_str(&format!("  {}, since {since}\n", printable(&line)));
                    self.write_causes(entry, "    ", &mut shown, &mut text);
                }
            } else {
                for line in &story.lines {
                    let elapsed = line.at.since(scenario.start);
                    let at = if spans_days(self.record) {
                        format!("{:>16}.{:03}", crate::times::day_and_time(elapsed), elapsed.as_millis() % 1000)
                    } else {
                        format!("{:>11} s", thousandths(elapsed))
                    };
                    text.push_str(&format!("{at}  {}\n", printable(&line.text)));
                    let details =
                        |entry: &Entry| [considered::table(&entry.fact.what), pulls::details(self.record, entry)];
                    for row in line.entry.into_iter().flat_map(details).flatten() {
                        text.push_str(&format!("               {}\n", printable(&row)));
                    }
                    if let Some(entry) = line.entry {
                        self.write_causes(entry, "               ", &mut shown, &mut text);
                    }
                    shown.facts.extend(line.stands_for.iter().copied());
                }
            }
            if !story.waiting.is_empty() {
                text.push_str("\n  is Pending; the latest events:\n");
            }
            for event in &story.waiting {
                text.push_str(&format!("    {}\n", printable(&event.text(scenario.start))));
            }
        }
        text
    }

    /// Writes one line per cause of a fact. Ends with the first cause that was shown before, since
    /// the lines above already explain that one.
    fn write_causes(&self, entry: &Entry, indent: &str, shown: &mut Shown, text: &mut String) {
        shown.facts.insert(entry.id);
        if let Some(why) = own_end(self.record, entry) {
            text.push_str(&format!("{indent}because {why}\n"));
        }
        let mut effect = entry;
        for cause in causes(self.record, entry) {
            if let Some(wait) = wait_before(self.record, std::mem::replace(&mut effect, cause)) {
                text.push_str(&format!("{indent}after {wait}\n"));
            }
            let known = !shown.facts.insert(cause.id);
            // A reader finds a fact with a line of its own by its time, and a fact without a cause
            // needs no further explanation.
            let above = if known && cause.cause.is_some() && !shown.own_lines.contains(&cause.id) {
                " (see above)"
            } else {
                ""
            };
            let reason = words::reason(self.record, cause);
            text.push_str(&format!("{indent}because {}{above}\n", printable(&reason)));
            if known {
                break;
            }
            if let Some(why) = own_end(self.record, cause) {
                text.push_str(&format!("{indent}because {why}\n"));
            }
        }
    }

    /// The same as JSON, with all causes of every fact.
    pub fn json(&self) -> String {
        let seconds = |at: Time| at.since(self.record.scenario.start).as_secs_f64();
        let fact = |entry: &Entry, text: String| {
            let mut json = serde_json::json!({
                "time": seconds(entry.at),
                "kind": entry.fact.what.kind(),
                "object": entry.fact.subject.to_string(),
                "text": text,
            });
            if let Some(wait) = wait_before(self.record, entry) {
                json["after"] = wait.into();
            }
            json
        };
        let whole = |story: &Story, entry: &Entry, words: &str| {
            let mut json = fact(entry, facts::sentence(self.record, &story.topic, entry, words));
            let pull = pulls::details(self.record, entry);
            if !pull.is_empty() {
                json["pull"] = pull.into();
            }
            let causes = causes(self.record, entry);
            // The end of the chain may be a container that ended by itself.
            let last = causes.last().copied().unwrap_or(entry);
            let own = own_end(self.record, last).map(|why| {
                let mut json = fact(last, why);
                json["kind"] = "Behaviour".into();
                json
            });
            let causes = causes.iter().map(|cause| fact(cause, words::reason(self.record, cause)));
            json["because"] = causes.chain(own).collect();
            json
        };
        let stories = self.stories.iter().map(|story| {
            let mut json = serde_json::json!({ "object": story.title, "conclusion": story.conclusion });
            if !story.waiting.is_empty() {
                json["events"] = story.waiting.iter().map(|event| event.json(self.record.scenario.start)).collect();
            }
            if self.at.is_some() {
                let state = story.state.iter().map(|entry| {
                    let words = words::words(self.record, &entry.fact);
                    whole(story, entry, &words.lasts.map_or(words.happened, |(_, state)| state))
                });
                json["state"] = state.collect();
            } else {
                let facts = story.lines.iter().map(|line| match line.entry {
                    Some(entry) => {
                        let mut json = whole(story, entry, "");
                        json["text"] = line.text.clone().into();
                        json["time"] = seconds(line.at).into();
                        json
                    }
                    None => serde_json::json!({ "time": seconds(line.at), "kind": "Traffic", "text": line.text, "because": [] }),
                });
                json["facts"] = facts.collect();
            }
            json
        });
        let mut json = serde_json::json!({
            "format": 1,
            "scenario": self.record.scenario.name,
            "seed": self.record.scenario.seed,
            "stories": stories.collect::<Vec<_>>(),
        });
        if let Some(at) = self.at {
            json["at"] = seconds(at).into();
        }
        let mut text = serde_json::to_string_pretty(&json).expect("plain JSON can be written");
        text.push('\n');
        text
    }
}
