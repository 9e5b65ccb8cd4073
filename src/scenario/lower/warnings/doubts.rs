//! Collects warnings about settings that a cluster accepts, but that are probably mistakes: those
//! of [`dangling`](super::dangling) and [`unplaceable`](super::unplaceable), and amounts that can't be
//! meant.

use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{Concern, Warning, short};
use clustersim_objects::{Container, Key, Object, PodSpec, Reference, image_reference};
use clustersim_simulator::engine::plan::Step;
use clustersim_simulator::models::images::ImageCatalog;

use super::unplaceable::many_cores;
use crate::file;
use crate::lower::{Lowering, at};

/// More warnings of a kind than this are only counted.
const MOST: usize = 10;

/// 1 MiB, the smallest plausible amount of memory.
pub(in crate::lower) const LITTLE_MEMORY: i64 = 1 << 20;

/// A probable mistake in an object's manifest.
pub(in crate::lower) struct Doubt {
    pub key: Key,
    pub concern: Concern,
    pub message: String,
}

impl Doubt {
    pub fn mistake(key: &Key, message: String) -> Doubt {
        Doubt { key: key.clone(), concern: Concern::Mistake, message }
    }
}

impl Lowering<'_> {
    /// Adds the warnings in front of the others, since these matter most. `steps` are those of
    /// `written` that kubectl performs. Returns the objects whose pods get no node.
    pub fn warn_of_mistakes(
        &mut self,
        cluster: &file::Cluster,
        written: &[file::Step],
        steps: &[Step],
        first: &SortedMap<Key, Arc<Object>>,
        scheduler: &clustersim_scheduler::Config,
    ) -> SortedSet<Key> {
        let (unfit, unbound) = (self.unfit_pods(steps, scheduler), self.unbound_claims());
        let unplaced = unfit.iter().chain(&unbound).map(|doubt| doubt.key.clone()).collect();
        let mut others = std::mem::take(&mut self.warnings);
        for mut found in
            [self.idle_selectors(), self.missing_targets(), self.missing_ports(), unfit, unbound, self.odd_amounts()]
        {
            let more = found.len().saturating_sub(MOST);
            found.truncate(MOST);
            for Doubt { key, concern, message } in found {
                let (file, place) = self.places.get(&key).cloned().unwrap_or_else(|| self.place("workload"));
                self.warnings.push(Warning { concern, file, place, path: String::new(), message });
            }
            if more > 0 {
                let (file, place) = self.place("workload");
                let message = format!("{more} more objects like these are probably wrong, too");
                self.warnings.push(Warning { concern: Concern::Mistake, file, place, path: String::new(), message });
            }
        }
        self.idle_steps(written, steps, first);
        self.small_nodes(cluster);
        self.warnings.append(&mut others);
        unplaced
    }

    /// Amounts of memory that are too small to be meant, amounts of CPU that are too large, and
    /// containers that cannot start.
    fn odd_amounts(&self) -> Vec<Doubt> {
        let odd = |(key, object): (&Key, &std::sync::Arc<Object>)| {
            let spec = object.pod_spec()?;
            let message = tiny_memory(spec).or_else(|| many_cores(spec)).or_else(|| unstartable(spec))?;
            Some(Doubt::mistake(key, format!("{}: {message}", Reference::to(key))))
        };
        self.written_objects().filter_map(odd).collect()
    }

    /// Warns about nodes with less than 1 MiB of memory: `memory: 16`.
    fn small_nodes(&mut self, cluster: &file::Cluster) {
        for (index, group) in cluster.nodes.iter().enumerate() {
            let Some(memory) = group.capacity.memory.filter(|memory| memory.0.value() < LITTLE_MEMORY) else {
                continue;
            };
            let path = at(&at(&format!("cluster.nodes[{index}]"), "capacity"), "memory");
            let text = memory.0.to_string();
            let number = text.trim_end_matches(|letter: char| !letter.is_ascii_digit());
            let unit = if text.ends_with('m') { "Mi" } else { "Gi" };
            let message = format!("{text} is less than 1 MiB (did you mean {number}{unit}?)");
            self.warn(Concern::Mistake, &path, message);
        }
    }

    /// Images that only a step names. Without an entry in `cluster.images`, they exist.
    pub fn assume_new_images(&mut self, steps: &[file::Step], images: &ImageCatalog) {
        for (index, step) in steps.iter().enumerate() {
            let Some(set) = &step.set_image else { continue };
            let is_used = |object: &std::sync::Arc<Object>| {
                object.pod_spec().is_some_and(|spec| containers(spec).any(|container| *container.image == *set.image))
            };
            let is_of_host = steps
                .iter()
                .filter_map(|step| step.run.as_ref())
                .any(|line| line.contains(&image_reference::repository(&set.image)));
            if images.describes(&set.image) || is_of_host || self.objects.values().any(is_used) {
                continue;
            }
            let path = at(&at(&format!("steps[{index}]"), "setImage"), "image");
            let image = short(&set.image);
            if let Err(error) = image_reference::check(&set.image) {
                self.warn(Concern::Mistake, &path, format!("no container can start from {image}: {error}"));
                continue;
            }
            let message = format!(
                "{image} is assumed to exist in the registry (cluster.images.list.<image>.missing: true denies it)"
            );
            self.assume(&path, message);
        }
    }
}

pub fn containers(spec: &PodSpec) -> impl Iterator<Item = &Container> {
    spec.init_containers.iter().chain(&spec.containers)
}

fn unstartable(spec: &PodSpec) -> Option<String> {
    if let Some(volume) = spec.git_repo_volume() {
        return Some(format!("the volume {} has the type gitRepo, which no kubelet mounts", volume.name));
    }
    containers(spec).find_map(|container| {
        let why = match image_reference::check(&container.image) {
            Err(error) => format!("its image is {} ({error})", short(&container.image)),
            Ok(()) if spec.breaks_non_root_policy(container) => "runAsNonRoot forbids runAsUser 0".to_owned(),
            Ok(()) => return None,
        };
        Some(format!("the container {} cannot start: {why}", container.name))
    })
}

fn tiny_memory(spec: &PodSpec) -> Option<String> {
    containers(spec).find_map(|container| {
        let resources = &container.resources;
        let amounts = [("requests", &resources.requests), ("limits", &resources.limits)];
        let (field, amount) = amounts.into_iter().find_map(|(field, amounts)| {
            let amount = amounts.get("memory").filter(|amount| !amount.is_zero() && amount.value() < LITTLE_MEMORY)?;
            Some((field, *amount))
        })?;
        let text = amount.to_string();
        let number = text.trim_end_matches(|letter: char| !letter.is_ascii_digit());
        Some(format!(
            "resources.{field}.memory of the container {} is {text}, less than 1 MiB (did you mean {number}Mi?)",
            container.name
        ))
    })
}
