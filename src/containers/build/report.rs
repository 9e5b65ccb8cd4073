//! The result of a build as text and as JSON.

use std::fmt::Write;

use clustersim_base::words::at_most;
use clustersim_base::{Digest, Duration, SortedMap};
use serde_json::{Value, json};

use super::Builder;
use super::advice::{Advice, Edit, advise};
use super::change::{Fate, Reason, below};
use super::clock::{Clock, Time};
use super::dockerfile::Stage;
use super::outcome::{Built, Kind, Step};
use super::stages::title;

/// What is shown of a build.
pub(super) struct Report<'a> {
    pub stages: &'a [Stage],
    pub builder: Builder,
    pub built: &'a Built,
    /// The fate of each step after a change. `None`: there is no change.
    pub fates: Option<&'a [Fate]>,
    pub clock: Clock<'a>,
    /// False if no step is rebuilt, but a note names something that may rebuild one.
    pub is_sure: bool,
    /// The files that count as unchanged without proof.
    pub unknown_files: Vec<String>,
    /// The files and bytes of the context.
    pub context: (usize, u64),
    /// The bytes that the client sends again after a change.
    pub sent: u64,
    /// What the user should know besides.
    pub notes: Vec<String>,
}

/// The number of steps that one sentence names. The JSON has all.
const MAX_PLACES: usize = 12;

impl Report<'_> {
    /// The name of a step: `step 5 of 8`, `step 2 of 3 of stage build`.
    fn place(&self, at: usize) -> String {
        let step = &self.built.steps[at];
        let stage = match self.builder {
            Builder::BuildKit if self.stages.len() > 1 => format!(" of {}", self.stage(step.stage)),
            Builder::BuildKit | Builder::Classic => String::new(),
        };
        format!("step {} of {}{stage}", step.number, step.total)
    }

    /// `stage build`, or `stage-1` without a name.
    fn stage(&self, index: usize) -> String {
        let name = title(self.stages, index);
        if self.stages[index].name.is_empty() { name } else { format!("stage {name}") }
    }

    /// `step 3 of 4 of stage web or step 2 of 2 of stage api`.
    fn places(&self, steps: &[usize]) -> String {
        let name = |(index, at): (usize, &usize)| if index < MAX_PLACES { self.place(*at) } else { String::new() };
        at_most(&steps.iter().enumerate().map(name).collect::<Vec<_>>(), MAX_PLACES, "or")
    }

    fn reason(&self, reason: &Reason) -> String {
        match reason {
            Reason::Files(files) => format!("{} changed", at_most(files, 2, "and")),
            Reason::Instruction => "the instruction changed".to_owned(),
            Reason::Variable(name) => format!("{name} changed"),
            Reason::Base(name) => format!("{name} changed"),
            Reason::OtherBase(name) => format!("the base image changed from {name}"),
            Reason::Earlier => "an instruction before it changed or was removed".to_owned(),
            Reason::NoCache => "the cache is turned off".to_owned(),
            Reason::After(step) => format!("after {}", self.place(*step)),
            Reason::Stage(step) => {
                format!("files of {} changed", self.stage(self.built.steps[*step].stage))
            }
            Reason::Outside(path) => format!("/{path} of another image or context changed"),
            Reason::NotExported => "its result is not in the registry's cache".to_owned(),
        }
    }

    /// Reasons of its own first: that a step comes after another is only interesting without them.
    fn reasons(&self, reasons: &[Reason]) -> String {
        let own: Vec<&Reason> = reasons.iter().filter(|reason| !matches!(reason, Reason::After(_))).collect();
        let shown: Vec<&Reason> = if own.is_empty() { reasons.iter().collect() } else { own };
        shown.iter().map(|reason| self.reason(reason)).collect::<Vec<_>>().join("; ")
    }

    fn fate(&self, at: usize) -> (&'static str, String) {
        match self.fates.map(|fates| &fates[at]) {
            None => ("", String::new()),
            Some(Fate::Cached) => ("cached", String::new()),
            Some(Fate::Rebuilt(reasons)) => ("rebuilt", self.reasons(reasons)),
            Some(Fate::Reused(twin)) => ("cached", format!("{} of this build makes it", self.place(*twin))),
            Some(Fate::OnlyIf(steps)) => {
                ("if changed", format!("only if the output of {} changes", self.places(steps)))
            }
        }
    }

    /// The first step that a change rebuilds, and why: `COPY . . (main.rs changed)`.
    pub fn first_miss(&self) -> Option<String> {
        let at = self.fates?.iter().position(|fate| matches!(fate, Fate::Rebuilt(_)))?;
        Some(format!("{} ({})", short(&self.built.steps[at].text, 40), self.fate(at).1))
    }

    /// The steps whose layers are in the image, the lowest first.
    fn of_image(&self) -> Vec<usize> {
        let results = self.built.image.as_ref().map_or(&[][..], |image| image.results.as_slice());
        let steps = &self.built.steps;
        if self.builder == Builder::BuildKit {
            let step =
                |result: &Digest| steps.iter().position(|step| step.kind != Kind::Base && step.result == *result);
            return results.iter().filter_map(step).collect();
        }
        let mut chain: Vec<usize> =
            std::iter::successors(steps.len().checked_sub(1), |at| below(&steps[*at])).collect();
        chain.retain(|at| steps[*at].layer.is_some());
        chain.reverse();
        chain
    }

    /// The bytes of the layers that a change makes new, and whether all sizes are known.
    fn pushed(&self, fates: &[Fate]) -> (u64, bool) {
        let new = self.of_image().into_iter().filter(|at| fates[*at] != Fate::Cached);
        let sizes = new.map(|at| self.built.steps[at].layer.as_ref().and_then(|layer| layer.size()));
        sizes.fold((0, true), |(sum, all), size| (sum + size.unwrap_or(0), all && size.is_some()))
    }

    pub fn text(&self) -> String {
        let mut text = String::new();
        match self.fates {
            Some(fates) => self.change(fates, &mut text),
            None => self.plan(&mut text),
        }
        text
    }

    /// The answer in some lines, then all steps.
    fn change(&self, fates: &[Fate], text: &mut String) {
        let is_rebuilt = |at: usize| matches!(fates[at], Fate::Rebuilt(_));
        let follows = |at: usize| match &fates[at] {
            Fate::Rebuilt(reasons) => reasons.iter().all(|reason| matches!(reason, Reason::After(_))),
            Fate::Cached | Fate::Reused(_) | Fate::OnlyIf(_) => true,
        };
        let rebuilt: Vec<usize> = (0..fates.len()).filter(|at| is_rebuilt(*at)).collect();
        let mut slow_stages = 0;
        for of_stage in rebuilt.chunk_by(|a, b| self.built.steps[*a].stage == self.built.steps[*b].stage) {
            let at = of_stage.iter().copied().find(|at| !follows(*at)).unwrap_or(of_stage[0]);
            let time = self.clock.sum(of_stage.iter().copied());
            slow_stages += usize::from(time.0 > Duration::ZERO);
            let (name, (_, reason)) = (short(&self.built.steps[at].text, 60), self.fate(at));
            let _ = writeln!(text, "Rebuilt from {}, {name} ({reason}){}", self.place(at), with_time(time));
        }
        let mut groups: SortedMap<&[usize], Vec<usize>> = SortedMap::new();
        for (at, fate) in fates.iter().enumerate() {
            if let Fate::OnlyIf(origins) = fate {
                groups.entry(origins).or_default().push(at);
            }
        }
        let ordered: SortedMap<usize, _> = groups.iter().map(|group| (group.1[0], group)).collect();
        for (at, (origins, steps)) in ordered {
            let time = with_time(self.clock.sum(steps.iter().copied()));
            let (place, name) = (self.place(at), short(&self.built.steps[at].text, 60));
            let _ = writeln!(text, "Only if the output of {} changes: {place}, {name}{time}", self.places(origins));
        }
        if rebuilt.is_empty() && groups.is_empty() {
            let _ = writeln!(
                text,
                "{}",
                if self.is_sure { "Nothing is rebuilt" } else { "No known change rebuilds a step" }
            );
        } else {
            if slow_stages > 1 {
                let _ = writeln!(text, "Time: {}", self.overlapped(self.clock.elapsed(&is_rebuilt), &rebuilt));
            }
            let push = at_least(self.pushed(fates));
            let _ = writeln!(text, "Upload: {} to the builder; new layers to a registry: {push}", bytes(self.sent));
        }
        self.notes(text);
        let _ = writeln!(text);
        self.steps(text);
    }

    /// The time that these steps take, with a hint if it is less than their sum.
    fn overlapped(&self, time: Time, steps: &[usize]) -> String {
        let overlaps = self.clock.sum(steps.iter().copied()).0 > time.0;
        format!("{}{}", shown_time(time), if overlaps { "; stages run at the same time" } else { "" })
    }

    fn notes(&self, text: &mut String) {
        for note in &self.notes {
            let _ = writeln!(text, "{note}");
        }
        for advice in self.advice() {
            let _ = writeln!(text, "Tip: {advice}");
        }
    }

    fn advice(&self) -> Vec<String> {
        let quoted = |at: usize| format!("\"{}\"", short(&self.built.steps[at].text, 40));
        let sentence = |Advice { edit, keeps }: Advice| {
            let kept = at_most(&keeps.iter().map(|at| quoted(*at)).collect::<Vec<_>>(), 2, "and");
            let time = with_time(self.clock.sum(keeps.iter().copied()));
            let effect = match self.fates {
                _ if keeps.is_empty() => String::new(),
                Some(_) => format!(" That keeps {kept} cached{time}"),
                None => format!(" That keeps {kept} cached more often{time}"),
            };
            let last = keeps.last().map(|at| format!("line {}", self.built.steps[*at].line)).unwrap_or_default();
            let edit = match edit {
                Edit::Ignore(paths) => {
                    let is_git = paths.iter().any(|path| path.rsplit('/').next() == Some(".git"));
                    let why = if is_git { " Each commit changes .git." } else { "" };
                    format!(
                        "add {} to .dockerignore, unless the build or the image needs it.{why}",
                        at_most(&paths, 5, "and")
                    )
                }
                Edit::MoveCopy { copy, first, split } => {
                    let moved = match split {
                        true => {
                            format!("split {last} after the installation, and move {} between the parts", quoted(copy))
                        }
                        false => format!("move {} below {last}", quoted(copy)),
                    };
                    match first.as_slice() {
                        [] => format!("{moved}, unless the commands before it need its files."),
                        _ => format!(
                            "{moved}. Copy only {} first, unless the installation needs more.",
                            at_most(&first, 5, "and")
                        ),
                    }
                }
                Edit::MoveVariables(names) => {
                    format!(
                        "declare {} below {last}, unless the commands before it read it.",
                        at_most(&names, 5, "and")
                    )
                }
            };
            edit + &effect
        };
        advise(&self.built.steps, self.fates, &self.clock).into_iter().map(sentence).collect()
    }

    fn plan(&self, text: &mut String) {
        self.steps(text);
        let (files, size) = self.context;
        let _ = writeln!(text, "\nContext: {files} files, {}", bytes(size));
        let time = self.overlapped(self.clock.whole(), &Vec::from_iter(0..self.built.steps.len()));
        let around = match self.clock.around {
            Duration::ZERO => String::new(),
            around => format!("; {} are for loading and exporting", shown_time((around, true))),
        };
        let _ = writeln!(text, "Time without a cache: {time}{around}");
        let Some(image) = &self.built.image else { return };
        let layers = image.files.layers.len();
        let count = if image.unknown_base.is_some() { "at least " } else { "" };
        let _ = writeln!(text, "Image: {count}{layers} layers, {}", at_least(image.files.size()));
        let config = serde_json::to_value(&image.config).unwrap_or_default();
        for (name, value) in config.as_object().into_iter().flatten() {
            let _ = writeln!(text, "  {name}: {}", value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
        if let Some(base) = &image.unknown_base {
            let _ = writeln!(text, "  and what {base} sets");
        }
        self.notes(text);
    }

    fn steps(&self, text: &mut String) {
        let mut stage = None;
        for (at, step) in self.built.steps.iter().enumerate() {
            if self.stages.len() > 1 && stage.replace(step.stage) != Some(step.stage) {
                let _ = writeln!(text, "{}", self.stage(step.stage));
            }
            let (fate, reason) = self.fate(at);
            let number = format!("{}/{}", step.number, step.total);
            let size = match (step.kind, &step.layer) {
                (Kind::Base | Kind::Metadata, _) | (_, None) => String::new(),
                (_, Some(layer)) => layer.size().map_or_else(|| "size unknown".to_owned(), bytes),
            };
            let time = match self.clock.of(at) {
                (Duration::ZERO, _) => String::new(),
                time => shown_time(time),
            };
            let name = short(&step.text, 60);
            let line = match self.fates {
                Some(_) => format!("  {fate:<10} {number:>5}  {name:<60}  {reason}"),
                None => format!("  {number:>5}  {name:<60}  {size:>12}  {time}"),
            };
            let _ = writeln!(text, "{}", line.trim_end());
        }
    }

    pub fn json(&self) -> Value {
        let step = |(at, step): (usize, &Step)| {
            let (time, measured) = self.clock.of(at);
            let mut value = json!({
                "stage": title(self.stages, step.stage),
                "number": step.number,
                "of": step.total,
                "line": step.line,
                "instruction": step.text,
                "bytes": step.layer.as_ref().and_then(|layer| layer.size()),
                "seconds": time.as_secs_f64(),
                "secondsAssumed": !measured,
            });
            let Some(fates) = self.fates else { return value };
            let (status, files) = match &fates[at] {
                Fate::Cached | Fate::Reused(_) => ("cached", Vec::new()),
                Fate::OnlyIf(origins) => {
                    let steps = origins.iter().map(|at| &self.built.steps[*at]);
                    let origin = |step: &Step| json!({"stage": title(self.stages, step.stage), "number": step.number});
                    value["outputsOf"] = steps.map(origin).collect();
                    ("onlyIfOutputChanges", Vec::new())
                }
                Fate::Rebuilt(reasons) => {
                    let files = reasons.iter().find_map(|reason| match reason {
                        Reason::Files(files) => Some(files.clone()),
                        _ => None,
                    });
                    ("rebuilt", files.unwrap_or_default())
                }
            };
            value["status"] = json!(status);
            value["reason"] = json!(self.fate(at).1);
            value["changedFiles"] = json!(files);
            value
        };
        let steps: Vec<Value> = self.built.steps.iter().enumerate().map(step).collect();
        let image = self.built.image.as_ref().map(|image| {
            let (size, complete) = image.files.size();
            json!({
                "config": image.config,
                "author": image.author,
                "history": image.history,
                "layers": image.files.layers.iter().map(|layer| layer.size()).collect::<Vec<_>>(),
                "bytes": size,
                "bytesComplete": complete,
                "unknownBase": image.unknown_base,
            })
        });
        let (files, size) = self.context;
        let mut value = json!({
            "format": 1,
            "builder": if self.builder == Builder::BuildKit { "buildkit" } else { "classic" },
            "context": {"files": files, "bytes": size},
            "steps": steps,
            "image": image,
            "notes": self.notes,
            "tips": self.advice(),
            "seconds": self.clock.whole().0.as_secs_f64(),
            "secondsAssumed": !self.clock.whole().1,
        });
        if let Some(fates) = self.fates {
            let (time, measured) = self.clock.elapsed(&|at| matches!(fates[at], Fate::Rebuilt(_)));
            let (longest, _) = self.clock.elapsed(&|at| fates[at] != Fate::Cached);
            let (pushed, complete) = self.pushed(fates);
            value["change"] = json!({
                "seconds": time.as_secs_f64(),
                "secondsAssumed": !measured,
                "secondsIfOutputsChange": longest.saturating_sub(time).as_secs_f64(),
                "unknownFiles": self.unknown_files,
                "bytesToBuilder": self.sent,
                "bytesToRegistry": pushed,
                "bytesToRegistryComplete": complete,
            });
        }
        value
    }
}

/// The beginning of a text that is too long for its column.
fn short(text: &str, length: usize) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if text.chars().count() <= length {
        return text;
    }
    // The command identifies a `RUN` better than its mounts do.
    if let Some(rest) = text.strip_prefix("RUN ").filter(|rest| rest.starts_with("--")) {
        let command: Vec<&str> = rest.split(' ').skip_while(|word| word.starts_with("--")).collect();
        return short(&format!("RUN ... {}", command.join(" ")), length);
    }
    text.chars().take(length - 3).collect::<String>() + "..."
}

fn at_least((size, complete): (u64, bool)) -> String {
    match (size, complete) {
        (_, true) => bytes(size),
        (0, false) => "size unknown".to_owned(),
        (_, false) => format!("at least {}", bytes(size)),
    }
}

/// Bytes with three digits, in units of 1000 as Docker shows them.
pub fn bytes(size: u64) -> String {
    let units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    let (mut value, mut unit) = (size as f64, 0);
    while value >= 999.5 && unit + 1 < units.len() {
        value /= 1000.0;
        unit += 1;
    }
    let digits = if unit == 0 || value >= 99.95 { 0 } else { 1 + usize::from(value < 9.995) };
    format!("{value:.digits$} {}", units[unit])
}

/// `: 4 min`, or nothing for steps that take no time worth mentioning.
fn with_time(time: Time) -> String {
    if time.0 == Duration::ZERO { String::new() } else { format!(": {}", shown_time(time)) }
}

fn shown_time((time, measured): Time) -> String {
    let seconds = time.as_secs_f64();
    let text = match seconds {
        0.0 => "no time".to_owned(),
        _ if seconds < 9.95 => format!("{seconds:.1} s"),
        _ if seconds < 59.5 => format!("{seconds:.0} s"),
        _ if seconds < 570.0 => format!("{:.1} min", seconds / 60.0).replace(".0 ", " "),
        _ => format!("{:.0} min", seconds / 60.0),
    };
    if measured { text } else { format!("{text} (assumed)") }
}
