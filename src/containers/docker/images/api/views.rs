//! The routes that describe images.

use clustersim_base::{Digest, Time};
use clustersim_objects::image_reference::repository;
use clustersim_objects::images::is_bare;
use serde_json::{Value, json};

use super::checked;
use crate::build::config::DEFAULT_PATH;
use crate::docker::api::Request;
use crate::docker::api::parameters::moment;
use crate::docker::api::reply::{ApiError, Reply, Routed};
use crate::docker::engine::Engine;
use crate::docker::images::words::{fits, long};

impl Engine {
    pub(super) fn image_named(&self, name: &str) -> Result<Digest, ApiError> {
        self.shelf.named(name).or_else(|error| checked(name).and(Err(ApiError::not_found(error))))
    }

    /// An image from before the run has the date of its beginning.
    fn image_created(&self, id: Digest) -> Time {
        self.shelf.created(id).unwrap_or_default()
    }

    /// An entry of a list. `is_meant` selects the names that it shows.
    fn image_row(&self, id: Digest, is_meant: &dyn Fn(&str) -> bool) -> Value {
        let (image, names) = (self.shelf.image(id), self.shelf.store.names_of(id));
        let (digests, tags): (Vec<&str>, Vec<&str>) =
            names.into_iter().filter(|name| is_meant(name)).partition(|name| name.contains('@'));
        let labels = &image.metadata.config.labels;
        json!({
            "Id": long(id), "ParentId": image.parent.map(long).unwrap_or_default(),
            "RepoTags": tags, "RepoDigests": digests, "Created": self.served.calendar.seconds(self.image_created(id)),
            "Size": image.files.size().0, "SharedSize": -1, "Containers": -1,
            "Labels": Some(labels).filter(|labels| !labels.is_empty()),
        })
    }

    pub(super) fn image_list(&self, now: Time, request: &Request) -> Routed {
        let filters = request.filters(&["before", "dangling", "label", "reference", "since", "until"])?;
        let (shelf, calendar, dangling) = (&self.shelf, self.served.calendar, filters.flag("dangling")?);
        let mut ids = shelf.listed(request.flag("all"));
        for (filter, order) in [("before", std::cmp::Ordering::Less), ("since", std::cmp::Ordering::Greater)] {
            for name in filters.values(filter) {
                let other = shelf.order(self.image_named(name)?);
                ids.retain(|id| shelf.order(*id).cmp(&other) == order);
            }
        }
        for text in filters.values("until") {
            let until = moment(text, calendar.nanos(now))?;
            ids.retain(|id| until.is_none_or(|until| calendar.nanos(self.image_created(*id)) < until));
        }
        let is_meant = |name: &str| filters.allows("reference", |it| fits(it, name) || fits(it, &repository(name)));
        ids.retain(|id| {
            let is_dangling = shelf.tags(*id).is_empty() && !shelf.store.has_children(*id);
            dangling.is_none_or(|wanted| wanted == is_dangling)
                && filters.allows_labels(|name| shelf.image(*id).metadata.config.labels.get(name).map(String::as_str))
                && (filters.values("reference").is_empty() || shelf.store.names_of(*id).into_iter().any(is_meant))
        });
        let spaces = if request.flag("shared-size") { shelf.image_spaces().0 } else { Vec::new() };
        let row = |id: Digest| {
            let mut row = self.image_row(id, &is_meant);
            spaces.iter().filter(|space| space.id == id).for_each(|space| row["SharedSize"] = space.shared.into());
            if request.is_before(44) {
                row["VirtualSize"] = row["Size"].clone();
            }
            if request.is_before(43) && shelf.store.names_of(id).is_empty() {
                (row["RepoTags"], row["RepoDigests"]) = (json!(["<none>:<none>"]), json!(["<none>@<none>"]));
            }
            row
        };
        Reply::ok(ids.into_iter().map(row).collect())
    }

    pub(super) fn image_details(&self, request: &Request, name: &str) -> Routed {
        let id = self.image_named(name)?;
        let shown = self.inspected_image(name).map(|data| data.pretty_json()).unwrap_or_default();
        let mut details: Value = shown.parse().map_err(|_| ApiError::internal("the image cannot be described"))?;
        details["Created"] = self.served.calendar.date(self.image_created(id)).into();
        details["GraphDriver"]["Data"] = json!({});
        let mut usual = json!({
            "Hostname": "", "Domainname": "", "Image": "", "Tty": false, "OpenStdin": false, "StdinOnce": false,
            "AttachStdin": false, "AttachStdout": false, "AttachStderr": false,
        });
        for (field, value) in json!(self.shelf.config_of(self.shelf.image(id))).as_object().into_iter().flatten() {
            details["Config"][field] = value.clone();
        }
        // These images start a shell, although their configuration is unknown otherwise.
        if self.shelf.image(id).unknown_base.as_deref().is_some_and(is_bare) {
            usual["Env"] = json!([DEFAULT_PATH]);
            usual["Cmd"] = json!(details["Config"]["Entrypoint"].is_null().then_some(["sh"]));
        }
        for (field, value) in usual.as_object().into_iter().flatten() {
            if details["Config"][field].is_null() {
                details["Config"][field] = value.clone();
            }
        }
        if let Some(fields) = details.as_object_mut().filter(|_| !request.is_before(44)) {
            fields.remove("VirtualSize");
        }
        Reply::ok(details)
    }

    pub(super) fn image_history(&self, name: &str) -> Routed {
        let rows = self.shelf.entries(self.image_named(name)?).into_iter().map(|(id, command, size, made)| {
            json!({
                "Id": id.map_or_else(|| "<missing>".to_owned(), long), "CreatedBy": command, "Size": size,
                "Created": self.served.calendar.seconds(made.at.unwrap_or_default()), "Comment": made.comment,
                "Tags": id.map(|id| self.shelf.tags(id)).filter(|tags| !tags.is_empty()),
            })
        });
        Reply::ok(rows.collect())
    }

    /// The fields `LayersSize`, `Images` and `BuildCache` of `/system/df`.
    pub(in crate::docker) fn image_space(&mut self, _now: Time) -> Value {
        self.find_uses();
        let (spaces, total) = self.shelf.image_spaces();
        let rows = spaces.iter().map(|space| {
            let mut row = self.image_row(space.id, &|_| true);
            (row["SharedSize"], row["Containers"]) = (space.shared.into(), space.containers.into());
            row
        });
        json!({"LayersSize": total, "Images": Value::from_iter(rows), "BuildCache": []})
    }
}
