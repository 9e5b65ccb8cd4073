//! `docker images` and `history`.

use clustersim_base::{Digest, Order, SortedSet, Time};
use clustersim_objects::image_reference::repository;
use serde_json::json;

use super::command::{List, Style};
use super::words::{self, cut, fits, formatted, long, short};
use super::{HostImages, Made, from_daemon};
use crate::docker::client::listing::roughly;
use crate::docker::client::options::has_label;

const NONE: &str = "<none>";

impl Style {
    fn id(&self, id: Digest) -> String {
        if self.truncates { short(id) } else { long(id) }
    }

    fn format(&self) -> Option<&str> {
        self.format.as_deref().or(self.quiet.then_some("{{.ID}}"))
    }
}

/// `5 seconds ago`. The age of an image from before the run is unknown.
pub(super) fn ago(now: Time, created: Option<Time>) -> String {
    created.map_or_else(|| "N/A".to_owned(), |at| format!("{} ago", roughly(now.since(at))))
}

impl HostImages {
    /// A time of the run as a date, in RFC 3339. `None` is Go's zero time.
    pub(super) fn date(&self, at: Option<Time>) -> String {
        at.map_or_else(
            || "0001-01-01T00:00:00Z".to_owned(),
            |at| (self.plan().start + at.since(Time::ZERO)).to_rfc3339(),
        )
    }

    /// The images that are no step on the way to another one, the newest first. With `all`, those
    /// too.
    pub(super) fn listed(&self, all: bool) -> Vec<Digest> {
        let parents: SortedSet<Digest> = self.store.images.values().filter_map(|image| image.parent).collect();
        let named: SortedSet<Digest> = self.store.names.values().copied().collect();
        let shown = self.store.images.keys().filter(|id| all || named.contains(*id) || !parents.contains(*id));
        let mut ids: Vec<Digest> = shown.copied().collect();
        ids.order_by_key(|id| std::cmp::Reverse(self.order(*id)));
        ids
    }

    pub(super) fn order(&self, id: Digest) -> (Option<Time>, u64) {
        (self.created(id), self.image(id).created)
    }

    /// The repository, tag and digest of each row that an image has in a list.
    pub(super) fn rows_of(&self, id: Digest) -> Vec<[String; 3]> {
        let names = self.store.names_of(id);
        let digests: Vec<(&str, &str)> = names.iter().filter_map(|name| name.split_once('@')).collect();
        let mut rows = Vec::new();
        for name in self.tags(id) {
            let own = repository(name);
            let digest = digests.iter().find(|(other, _)| *other == own).map_or(NONE, |(_, digest)| digest);
            rows.push([own.as_str(), &name[own.len() + 1..], digest].map(str::to_owned));
        }
        for (own, digest) in digests {
            if rows.iter().all(|row| row[0] != own) {
                rows.push([own, NONE, digest].map(str::to_owned));
            }
        }
        if rows.is_empty() { vec![[NONE; 3].map(str::to_owned)] } else { rows }
    }

    pub(super) fn list(&self, now: Time, list: &List) -> Result<Vec<String>, String> {
        let mut ids = self.listed(list.all);
        let mut patterns = Vec::new();
        for (filter, value) in &list.filters {
            let other = || self.named(value).map(|other| self.order(other)).map_err(from_daemon);
            match filter.as_str() {
                "dangling" => {
                    let is_dangling = |id: Digest| self.tags(id).is_empty() && !self.store.has_children(id);
                    ids.retain(|id| is_dangling(*id) == matches!(value.as_str(), "true" | "1"));
                }
                "label" => ids.retain(|id| has_label(&self.image(*id).metadata.config.labels, value)),
                "before" => other().map(|other| ids.retain(|id| self.order(*id) < other))?,
                "since" => other().map(|other| ids.retain(|id| self.order(*id) > other))?,
                _ => patterns.push(value),
            }
        }
        let mut rows = Vec::new();
        for id in ids {
            let (size, date) = (self.image(id).files.size().0, self.date(self.created(id)));
            for [name, tag, digest] in self.rows_of(id) {
                let is_meant = |pattern: &&String| {
                    name != NONE && (fits(pattern, &name) || fits(pattern, &format!("{name}:{tag}")))
                };
                if patterns.is_empty() || patterns.iter().any(is_meant) {
                    rows.push(json!({
                        "Repository": name, "Tag": tag, "Digest": digest, "ID": list.style.id(id), "Containers": "N/A",
                        "CreatedSince": ago(now, self.created(id)),
                        "CreatedAt": format!("{} +0000 UTC", date[..19].replace('T', " ")),
                        "Size": words::size(size, 3), "VirtualSize": words::size(size, 4),
                        "SharedSize": "N/A", "UniqueSize": "N/A",
                    }));
                }
            }
        }
        let mut columns = vec![
            ("Repository", "REPOSITORY"),
            ("Tag", "TAG"),
            ("ID", "IMAGE ID"),
            ("CreatedSince", "CREATED"),
            ("Size", "SIZE"),
        ];
        let more = [
            ("Digest", "DIGEST"),
            ("CreatedAt", "CREATED AT"),
            ("VirtualSize", "SIZE"),
            ("Containers", "CONTAINERS"),
            ("SharedSize", "SHARED SIZE"),
            ("UniqueSize", "UNIQUE SIZE"),
        ];
        if list.digests {
            columns.insert(2, more[0]);
        }
        formatted(list.style.format(), (&columns, &more), &rows)
    }

    /// The history of an image, the newest entry first. An entry has its image if that is known,
    /// its command and its size.
    pub(super) fn entries(&self, id: Digest) -> Vec<(Option<Digest>, &str, u64, Made)> {
        let (image, made) = (self.image(id), self.made.get(&id));
        // Only the images that a classic build or a commit made on this host know their parents.
        let mut ids = std::iter::successors(Some(id), |id| self.store.images.get(id)?.parent);
        let mut layers = image.files.layers.iter().rev();
        let entries = image.history.iter().enumerate().rev().map(|(at, entry)| {
            let size = if entry.empty_layer { 0 } else { layers.next().and_then(|layer| layer.size()).unwrap_or(0) };
            let made = made.and_then(|made| made.get(at)).cloned().unwrap_or_default();
            (ids.next(), entry.created_by.as_str(), size, made)
        });
        entries.collect()
    }

    pub(super) fn history(&self, now: Time, name: &str, style: &Style) -> Result<Vec<String>, String> {
        let mut rows = Vec::new();
        for (id, command, size, made) in self.entries(self.named(name).map_err(from_daemon)?) {
            let (date, command) = (format!("{}Z", &self.date(made.at)[..19]), command.replace('\t', " "));
            rows.push(json!({
                "ID": id.map_or_else(|| "<missing>".to_owned(), |id| style.id(id)),
                "CreatedSince": if style.is_human { ago(now, made.at) } else { date.clone() },
                "CreatedAt": date,
                "CreatedBy": if style.truncates { cut(&command, 45) } else { command },
                "Size": if style.is_human { words::size(size, 3) } else { size.to_string() },
                "Comment": made.comment,
            }));
        }
        let columns = [
            ("ID", "IMAGE"),
            ("CreatedSince", "CREATED"),
            ("CreatedBy", "CREATED BY"),
            ("Size", "SIZE"),
            ("Comment", "COMMENT"),
        ];
        formatted(style.format(), (&columns, &[("CreatedAt", "CREATED AT")]), &rows)
    }
}
