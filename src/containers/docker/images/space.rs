//! `docker system df` (moby `daemon/disk_usage.go`, docker/cli `formatter/disk_usage.go`).

use clustersim_base::{Digest, SortedMap, SortedSet, Time};
use serde_json::{Value, json};

use super::HostImages;
use super::listing::ago;
use super::removing::listed;
use super::words::{self, cut, formatted, short};
use crate::build::store::chains;
use crate::docker::client::listing::status;
use crate::docker::client::template::align;
use crate::docker::engine::Engine;

fn sum(sizes: impl IntoIterator<Item = u64>) -> u64 {
    sizes.into_iter().fold(0, u64::saturating_add)
}

/// The space of a listed image, in bytes.
pub(super) struct ImageSpace {
    pub id: Digest,
    /// In layers that other listed images have, too.
    pub shared: u64,
    own: u64,
    pub containers: usize,
}

impl HostImages {
    /// The space of each listed image, and that of all layers.
    pub(super) fn image_spaces(&self) -> (Vec<ImageSpace>, u64) {
        let layers =
            |id: &Digest| chains(&self.image(*id).files).into_iter().map(|(chain, it)| (chain, it.size().unwrap_or(0)));
        let ids = self.listed(false);
        let mut users: SortedMap<Digest, (usize, u64)> = SortedMap::new();
        for (chain, size) in ids.iter().flat_map(layers) {
            users.entry(chain).or_insert((0, size)).0 += 1;
        }
        let space = |id: &Digest| {
            let part = |shared: bool| {
                sum(layers(id).filter(|(chain, _)| (users[chain].0 > 1) == shared).map(|(_, size)| size))
            };
            let containers = self.store.uses.iter().filter(|usage| usage.image == *id).count();
            ImageSpace { id: *id, shared: part(true), own: part(false), containers }
        };
        (ids.iter().map(space).collect(), sum(users.values().map(|(_, size)| *size)))
    }

    /// The entries of BuildKit's cache: the result of a step, its size, and whether an image has
    /// its layer, too.
    fn cache_entries(&self) -> Vec<(Digest, u64, bool)> {
        let layers = self.store.images.values().flat_map(|image| &image.files.layers);
        let in_images: SortedSet<Digest> = layers.map(|layer| layer.identity()).collect();
        self.cached.iter().map(|(result, (layer, size))| (*result, *size, in_images.contains(layer))).collect()
    }

    /// Removes from BuildKit's cache what no image shares, or with `all` everything.
    pub(super) fn prune_cache(&mut self, all: bool) -> (Vec<String>, u64) {
        let (kept, gone): (Vec<_>, Vec<_>) = self.cache_entries().into_iter().partition(|(.., shared)| *shared && !all);
        self.cache = self.cache.only(&kept.iter().map(|(result, ..)| *result).collect::<Vec<_>>());
        gone.iter().for_each(|(result, ..)| _ = self.cached.remove(result));
        if all {
            self.bases.clear();
        }
        listed(gone.into_iter().map(|(result, size, shared)| (short(result), if shared { 0 } else { size })))
    }
}

impl Engine {
    pub(super) fn space(&self, now: Time, verbose: bool, format: Option<&str>) -> Result<Vec<String>, String> {
        match (verbose, format) {
            (true, None) => return Ok(self.space_in_detail(now)),
            (true, Some(_)) => return Err("--format is not simulated together with --verbose".to_owned()),
            (false, _) => {}
        }
        // Each thing has a size, and is active or not.
        let row = |name: &str, things: Vec<(u64, bool)>, total: Option<u64>| {
            let size = total.unwrap_or_else(|| sum(things.iter().map(|(size, _)| *size)));
            let active: Vec<u64> = things.iter().filter(|(_, active)| *active).map(|(size, _)| *size).collect();
            let free = size.saturating_sub(sum(active.iter().copied()));
            let share = (u128::from(free) * 100).checked_div(size.into()).map(|share| format!(" ({share}%)"));
            json!({
                "Type": name, "TotalCount": things.len().to_string(), "Active": active.len().to_string(),
                "Size": words::size(size, 4), "Reclaimable": words::size(free, 4) + &share.unwrap_or_default(),
            })
        };
        let (images, total) = self.shelf.image_spaces();
        let containers =
            self.attached().map(|(at, _)| (self.own_layer(at).size().unwrap_or(0), self.containers[at].state.running));
        let volumes = self.shelf.volumes.iter().map(|(name, it)| (self.volume_size(name), !self.links(it).is_empty()));
        let cache =
            self.shelf.cache_entries().into_iter().map(|(_, size, shared)| (if shared { 0 } else { size }, false));
        let mut cache = row("Build Cache", cache.collect(), None);
        cache["Reclaimable"] = cache["Size"].clone();
        let rows: [Value; 4] = [
            row("Images", images.iter().map(|image| (image.own, image.containers > 0)).collect(), Some(total)),
            row("Containers", containers.collect(), None),
            row("Local Volumes", volumes.collect(), None),
            cache,
        ];
        let columns = [
            ("Type", "TYPE"),
            ("TotalCount", "TOTAL"),
            ("Active", "ACTIVE"),
            ("Size", "SIZE"),
            ("Reclaimable", "RECLAIMABLE"),
        ];
        formatted(format, (&columns, &[]), &rows)
    }

    fn space_in_detail(&self, now: Time) -> Vec<String> {
        let mut lines = Vec::new();
        let mut table = |title: &str, head: &str, rows: Vec<Vec<String>>| {
            let rows: Vec<String> =
                [head.to_owned()].into_iter().chain(rows.iter().map(|row| row.join("\t"))).collect();
            lines.extend([title.to_owned(), String::new()].into_iter().chain(align(&rows)).chain([String::new()]));
        };
        let image = |ImageSpace { id, shared, own, containers }| {
            let [name, tag, _] = self.shelf.rows_of(id).swap_remove(0);
            let sizes = [shared.saturating_add(own), shared, own].map(|size| words::size(size, 4));
            [&[name, tag, short(id), ago(now, self.shelf.created(id))][..], &sizes, &[format!("{containers}")]].concat()
        };
        let head = "REPOSITORY\tTAG\tIMAGE ID\tCREATED\tSIZE\tSHARED SIZE\tUNIQUE SIZE\tCONTAINERS";
        table("Images space usage:", head, self.shelf.image_spaces().0.into_iter().map(image).collect());
        let containers = self.attached().rev().map(|(at, attached)| {
            let words = attached.config.entrypoint.iter().chain(&attached.config.cmd);
            let words: Vec<String> =
                words.map(|word| if word.contains(' ') { format!("'{word}'") } else { word.clone() }).collect();
            vec![
                attached.id[..12].to_owned(),
                self.image_words(at),
                format!("{:?}", cut(&words.join(" "), 20)),
                attached.mounts.iter().filter(|(_, volume)| volume.is_some()).count().to_string(),
                words::size(self.own_layer(at).size().unwrap_or(0), 3),
                ago(now, Some(attached.created)),
                status(&self.containers[at], now),
                self.containers[at].spec.name.to_string(),
            ]
        });
        let head = "CONTAINER ID\tIMAGE\tCOMMAND\tLOCAL VOLUMES\tSIZE\tCREATED\tSTATUS\tNAMES";
        table("Containers space usage:", head, containers.collect());
        let volumes = self.shelf.volumes.iter().map(|(name, volume)| {
            vec![name.clone(), self.links(volume).len().to_string(), words::size(self.volume_size(name), 4)]
        });
        table("Local Volumes space usage:", "VOLUME NAME\tLINKS\tSIZE", volumes.collect());
        let cache = self.shelf.cache_entries();
        let own = sum(cache.iter().filter(|(.., shared)| !shared).map(|(_, size, _)| *size));
        let entry = |(result, size, shared): (Digest, u64, bool)| {
            let [kind, unknown] = ["regular", "N/A"].map(str::to_owned);
            vec![
                short(result),
                kind,
                words::size(size, 3),
                unknown.clone(),
                unknown.clone(),
                unknown,
                shared.to_string(),
            ]
        };
        let head = "CACHE ID\tCACHE TYPE\tSIZE\tCREATED\tLAST USED\tUSAGE\tSHARED";
        table(&format!("Build cache usage: {}", words::size(own, 4)), head, cache.into_iter().map(entry).collect());
        lines.pop();
        lines
    }
}
