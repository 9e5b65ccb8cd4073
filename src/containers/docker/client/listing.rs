//! `docker ps`: its filters (moby `daemon/list.go`) and its columns (docker/cli
//! `cli/command/formatter/container.go`).

use clustersim_base::{Duration, Time};

use super::command::{Options, Reader, Refusal, is_set, last};
use super::options::{all, has_label, number};
use super::status_word;
use super::template::{self, Data};
use crate::docker::engine::Engine;
use crate::docker::engine::container::Container;
use crate::docker::engine::inspect::health_word;
use crate::docker::images::words::cut;
use crate::docker::state::{Health, Status};

const TABLE: &str = "table {{.ID}}\t{{.Image}}\t{{.Command}}\t{{.RunningFor}}\t{{.Status}}\t{{.Ports}}\t{{.Names}}";
const TITLES: [(&str, &str); 11] = [
    ("Command", "COMMAND"),
    ("ID", "CONTAINER ID"),
    ("Image", "IMAGE"),
    ("Labels", "LABELS"),
    ("Names", "NAMES"),
    ("Networks", "NETWORKS"),
    ("Ports", "PORTS"),
    ("RunningFor", "CREATED"),
    ("Size", "SIZE"),
    ("State", "STATE"),
    ("Status", "STATUS"),
];
pub(in crate::docker) const STATUSES: [&str; 7] =
    ["created", "running", "paused", "restarting", "removing", "exited", "dead"];

#[derive(Clone, Debug, PartialEq)]
pub struct Listing {
    all: bool,
    filters: Vec<(Filter, String)>,
    /// Only this many of the newest containers.
    last: Option<usize>,
    format: String,
    truncates: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Filter {
    Ancestor,
    Before,
    Exited,
    Health,
    Id,
    Label,
    Name,
    Network,
    Since,
    Status,
}

impl Reader<'_> {
    pub(in crate::docker) fn listing(&self, options: &Options) -> Result<Listing, Refusal> {
        let filters = all(options, "filter").iter().map(|text| self.filter(text)).collect::<Result<Vec<_>, _>>()?;
        let format = match last(options, "format") {
            None | Some("" | "table") if is_set(options, "quiet") => "{{.ID}}",
            None | Some("" | "table") if is_set(options, "size") => &format!("{TABLE}\t{{{{.Size}}}}"),
            None | Some("" | "table") => TABLE,
            Some("json") => "{{json .}}",
            Some(format) => format,
        };
        template::list(format, &Data::Nil, &[]).map_err(|text| Refusal { code: 1, text })?;
        let newest = number(options, "last").and_then(|count| usize::try_from(count).ok()).filter(|count| *count > 0);
        let last = newest.or(is_set(options, "latest").then_some(1));
        let all = is_set(options, "all") || last.is_some() || filters.iter().any(|(it, _)| *it == Filter::Status);
        Ok(Listing { all, filters, last, format: format.to_owned(), truncates: !is_set(options, "no-trunc") })
    }

    fn filter(&self, text: &str) -> Result<(Filter, String), Refusal> {
        let form = format!("invalid argument \"{text}\" for \"-f, --filter\" flag: bad format of filter");
        let (name, value) = text.split_once('=').ok_or_else(|| self.refuse(format!("{form} (expected name=value)")))?;
        let lacking = |what: &str| Refusal { code: 1, text: format!("the filter {text} is not simulated: {what}") };
        let filter = match name {
            "ancestor" => Filter::Ancestor,
            "before" => Filter::Before,
            "exited" if value.parse::<i32>().is_ok() => Filter::Exited,
            "health" if matches!(value, "starting" | "healthy" | "unhealthy" | "none") => Filter::Health,
            "id" => Filter::Id,
            "label" => Filter::Label,
            "name" if value.contains(['*', '+', '?', '[', '(', '|', '\\', '{']) => {
                return Err(lacking("expected a part of a name, with ^ or $ if needed"));
            }
            "name" => Filter::Name,
            "network" => Filter::Network,
            "since" => Filter::Since,
            "status" if STATUSES.contains(&value) => Filter::Status,
            "exited" | "health" | "status" => return Err(self.rejected(format!("Invalid filter '{text}'"))),
            "expose" | "is-task" | "publish" | "volume" => {
                return Err(lacking(
                    "expected ancestor, before, exited, health, id, label, name, network, since or status",
                ));
            }
            _ => return Err(self.rejected(format!("Invalid filter '{name}'"))),
        };
        Ok((filter, value.to_owned()))
    }
}

impl Filter {
    fn admits(self, value: &str, container: &Container) -> bool {
        let (spec, state) = (&container.spec, container.visible());
        match self {
            Filter::Ancestor => spec.image.trim_end_matches(":latest") == value.trim_end_matches(":latest"),
            // `Engine::list` applies them.
            Filter::Before | Filter::Since => true,
            Filter::Exited => !state.running && state.started_at.is_some() && value.parse() == Ok(state.exit_code),
            Filter::Health => state.health.map_or("none", health_word) == value,
            Filter::Id => container.id.starts_with(value),
            Filter::Label => has_label(&spec.config.labels, value),
            Filter::Name => ["^", "^/"].iter().any(|start| format!("{start}{}$", spec.name).contains(value)),
            Filter::Network => container.networks.iter().any(|name| *name == *value),
            Filter::Status => status_word(state.status) == value,
        }
    }
}

impl Listing {
    /// All labels must match. One value is enough for each other kind of filter.
    fn admits(&self, container: &Container) -> bool {
        let holds = |(filter, value): &(Filter, String)| match filter {
            Filter::Label => filter.admits(value, container),
            _ => self.filters.iter().any(|(other, value)| other == filter && other.admits(value, container)),
        };
        !container.is_gone && (self.all || container.visible().running) && self.filters.iter().all(holds)
    }
}

impl Engine {
    /// The lines of `docker ps`, with the newest container first.
    pub(in crate::docker) fn list(&self, now: Time, listing: &Listing) -> Result<Vec<String>, String> {
        let mut places = 0..self.containers.len();
        for (filter, name) in &listing.filters {
            let place =
                || self.find(name).ok_or_else(|| format!("Error response from daemon: no such container {name}"));
            if *filter == Filter::Before {
                places.end = places.end.min(place()?);
            } else if *filter == Filter::Since {
                places.start = places.start.max(place()? + 1);
            }
        }
        let shown = places.rev().filter(|at| listing.admits(&self.containers[*at]));
        let rows = shown.take(listing.last.unwrap_or(usize::MAX)).map(|at| row(self, at, now, listing.truncates));
        let titles = TITLES.map(|(field, title)| (field, title.into()));
        template::list(&listing.format, &Data::fields("formatter.SubHeaderContext", titles), &rows.collect::<Vec<_>>())
    }
}

/// The command of a container, with quotes around each word that has a blank.
pub(in crate::docker) fn command_line(container: &Container) -> String {
    let quoted = |word: &String| if word.contains(' ') { format!("'{word}'") } else { word.clone() };
    container.words().iter().map(quoted).collect::<Vec<_>>().join(" ")
}

fn row(engine: &Engine, at: usize, now: Time, truncates: bool) -> Data {
    let container = &engine.containers[at];
    let (spec, labels) = (&container.spec, &container.spec.config.labels);
    let mut command = command_line(container);
    if truncates {
        command = cut(&command, 20);
    }
    let networks: Vec<&str> = container.networks.iter().map(|name| name.as_str()).collect();
    Data::fields(
        "*formatter.ContainerContext",
        [
            ("Command", Data::from(command).json().into()),
            ("ID", container.id[..if truncates { 12 } else { 64 }].into()),
            ("Image", engine.image_words(at).into()),
            ("Label", Data::Lookup(labels.iter().map(|(key, value)| (key.clone(), value.as_str().into())).collect())),
            ("Labels", labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",").into()),
            ("Names", spec.name.as_str().into()),
            ("Networks", networks.join(",").into()),
            ("Ports", engine.port_words(at).into()),
            ("RunningFor", format!("{} ago", roughly(now.since(container.created))).into()),
            ("Size", engine.size_words(at).into()),
            ("State", status_word(container.visible().status).into()),
            ("Status", status(container, now).into()),
        ],
    )
}

/// `Up 3 seconds (healthy)` (moby `container/state.go`, `String`).
pub(in crate::docker) fn status(container: &Container, now: Time) -> String {
    let state = container.visible();
    let since = |time: Option<Time>| roughly(now.since(time.unwrap_or(now)));
    let (up, code, ended) = (since(state.started_at), state.exit_code, since(state.finished_at));
    match (state.status, state.health) {
        (Status::Created, _) => "Created".to_owned(),
        (Status::Running, None) => format!("Up {up}"),
        (Status::Running, Some(Health::Starting)) => format!("Up {up} (health: starting)"),
        (Status::Running, Some(health)) => format!("Up {up} ({})", health_word(health)),
        (Status::Paused, _) => format!("Up {up} (Paused)"),
        (Status::Restarting, _) => format!("Restarting ({code}) {ended} ago"),
        (Status::Removing, _) => "Removal In Progress".to_owned(),
        (Status::Exited, _) => format!("Exited ({code}) {ended} ago"),
        (Status::Dead, _) => "Dead".to_owned(),
    }
}

/// A duration in words (docker/go-units, `HumanDuration`).
pub fn roughly(span: Duration) -> String {
    let (seconds, hours) = (span.as_secs(), (span.as_secs() + 1800) / 3600);
    match (seconds, hours) {
        (0, _) => "Less than a second".to_owned(),
        (1, _) => "1 second".to_owned(),
        (..60, _) => format!("{seconds} seconds"),
        (..120, _) => "About a minute".to_owned(),
        (..3600, _) => format!("{} minutes", seconds / 60),
        (_, 1) => "About an hour".to_owned(),
        (_, ..48) => format!("{hours} hours"),
        (_, ..336) => format!("{} days", hours / 24),
        (_, ..1440) => format!("{} weeks", hours / 168),
        (_, ..17_520) => format!("{} months", hours / 720),
        _ => format!("{} years", hours / 8760),
    }
}
