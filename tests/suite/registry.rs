//! Registries, mirrors and image stores without a cluster around them. Round trips take 1 s,
//! registries send 10 MB/s, and unpacking takes no time unless a test sets its rate.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Name, Time};
use clustersim_objects::Pod;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::{ImageGc, PullFor};
use clustersim_simulator::engine::record::ImageTransfer;
use clustersim_simulator::models::image_store::ImageStore;
use clustersim_simulator::models::registry::{PullResult, Registry, Trouble};
use proptest::prelude::*;

use crate::images::load;

const MB: u64 = 1_000_000;
const SIZES: &str = "list: {big: {size: 100M}, small: {size: 50M}, gone: {missing: true}}";
const FAMILY: &str = "list: {os: {size: 100M}, a: {base: os, size: 10M}, b: {base: os, size: 20M}}";
const CACHE: &str = "mirrors: {cache: {bandwidth: 100MB/s, latency: {constant: 1s}}}";

struct World {
    registry: Registry,
    nodes: Vec<(MachineId, ImageStore)>,
    now: Time,
}

impl World {
    fn new(images: &str) -> World {
        World::with(images, "")
    }

    fn with(images: &str, rest: &str) -> World {
        let mut plan = load(images, rest).unwrap().plan;
        if !images.contains("unpackRate") {
            plan.images.unpack_rate = u64::MAX;
        }
        let catalog = Arc::new(plan.images);
        let machines = plan.machines.iter().map(|machine| (machine.name.clone(), 1000 * MB)).collect();
        let nodes = plan.nodes.iter().map(|node| (node.machine, ImageStore::new(&catalog, node.shape.platform())));
        World {
            nodes: nodes.collect(),
            registry: Registry::new(catalog, machines, Seed(1).stream("test")),
            now: Time::ZERO,
        }
    }

    fn store(&mut self, results: Vec<PullResult>) {
        for pull in results {
            let (_, store) = self.nodes.iter_mut().find(|(machine, _)| *machine == pull.machine).unwrap();
            if let Ok(manifest) = pull.result {
                store.add(self.now, &pull.image, manifest).unwrap();
            }
        }
    }

    fn at(mut self, seconds: u64) -> World {
        while self.registry.deadline() <= Time::from_secs(seconds) {
            let mut results = Vec::new();
            self.now = self.registry.deadline();
            self.registry.wake(self.now, &mut results);
            self.store(results);
        }
        World { now: Time::from_secs(seconds), ..self }
    }

    fn pull(mut self, node: usize, image: &str) -> World {
        let (machine, store) = &self.nodes[node];
        self.registry.pull(self.now, *machine, &image.into(), &PullFor::of(&Pod::default()), store);
        self
    }

    fn troubles(mut self, troubles: &[(Option<Name>, Trouble)]) -> World {
        let mut results = Vec::new();
        let troubles: Vec<_> = troubles.iter().map(|(name, trouble)| (name.clone(), *trouble, Cause::NONE)).collect();
        self.registry.set_troubles(self.now, &troubles, &mut results);
        self.store(results);
        self
    }

    fn cut(mut self, nodes: &[usize]) -> World {
        let (machines, mut results) = (Vec::from_iter(nodes.iter().map(|node| self.nodes[*node].0)), Vec::new());
        self.registry.cut_off(self.now, (0, Cause::NONE), &machines, &mut results);
        self.store(results);
        self
    }

    fn down(self, name: Option<&str>) -> World {
        self.troubles(&[(name.map(Name::new), Trouble::Down)])
    }

    fn interface(mut self, node: usize, megabytes: u64) -> World {
        self.registry.set_interface(self.now, self.nodes[node].0, megabytes, &mut Vec::new());
        self
    }

    fn abort(mut self, node: usize) -> World {
        self.registry.abort(self.now, self.nodes[node].0);
        self
    }

    fn log(self) -> Vec<ImageTransfer> {
        self.at(10_000).registry.take_log(Time::NEVER).transfers
    }

    /// When each transfer ended, with its error.
    fn ends(self) -> Vec<String> {
        let end = |it: &ImageTransfer| {
            let error = it.error.map(|error| format!(" {error:?}")).unwrap_or_default();
            format!("{:.1}{error}", it.ended.expect("every transfer ends").as_secs_f64())
        };
        self.log().iter().map(end).collect()
    }
}

#[test]
fn pulls_share_the_registry_and_the_interface_of_their_node() {
    let both = |world: World, node| world.pull(0, "small").pull(node, "big").ends();
    assert_eq!(both(World::new(SIZES), 1), ["11.0", "16.0"]);
    // The second node gets the 8 MB/s that the first cannot use.
    assert_eq!(both(World::new(SIZES).interface(0, 2), 1), ["26.0", "13.5"]);
    assert_eq!(both(World::new(SIZES).interface(0, 5), 0), ["21.0", "31.0"]);
}

#[test]
fn rates_change_during_a_transfer() {
    assert_eq!(World::new(SIZES).pull(0, "big").at(6).troubles(&[(None, Trouble::Slow(MB))]).ends(), ["56.0"]);
    assert_eq!(World::new(SIZES).pull(0, "big").pull(1, "big").at(11).abort(0).ends(), ["11.0 Engine", "16.0"]);
}

#[test]
fn transfers_and_new_pulls_fail_while_the_registry_is_down() {
    let world = World::new(SIZES).pull(0, "big").at(2).down(None).pull(1, "big").at(5).troubles(&[]);
    let ends = world.pull(1, "big").pull(0, "gone").ends();
    assert_eq!(ends, ["2.0 RegistryUnavailable", "3.0 RegistryUnavailable", "16.0", "6.0 ImageNotFound"]);
}

#[test]
fn a_download_resumes_after_growing_delays() {
    let broken = || World::new("maxDownloadAttempts: 5").pull(0, "big").at(6).down(None);
    // The attempt at 11 s fails. That at 21 s fetches the second half.
    assert_eq!(broken().at(12).troubles(&[]).ends(), ["26.0"]);
    assert_eq!(broken().ends(), ["56.0 RegistryUnavailable"]);
}

#[test]
fn a_node_downloads_a_shared_layer_once() {
    assert_eq!(World::new(FAMILY).pull(0, "a").at(20).pull(0, "docker.io/library/b:latest").ends(), ["12.0", "23.0"]);
    assert_eq!(World::new(FAMILY).pull(0, "a").pull(0, "b").ends(), ["14.0", "14.0"]);
}

#[test]
fn three_layers_are_downloaded_at_once_while_lower_ones_are_unpacked() {
    let layers = ["{size: 10M, unpackedSize: 10M}"; 4].join(", ");
    let end = |limit| {
        World::new(&format!("unpackRate: 10MB/s, list: {{a: {{layers: [{layers}]}}}}, {limit}")).pull(0, "a").ends()
    };
    assert_eq!(end(""), ["8.0"]);
    assert_eq!(end("maxConcurrentDownloads: 1"), ["6.0"]);
    assert_eq!(end("maxConcurrentDownloads: 4"), ["9.0"]);
}

#[test]
fn names_resolve_by_digest_and_platform() {
    let digest = format!("sha256:{}", "0".repeat(64));
    let world = World::new(&format!("list: {{a: {{size: 10M, platforms: [linux/amd64], aliases: ['a@{digest}']}}}}"));
    assert_eq!(world.pull(0, &format!("a:other@{digest}")).pull(2, "a").ends(), ["2.0", "1.0 NoPlatform"]);
}

#[test]
fn the_rate_limit_counts_new_images_within_its_window() {
    let ends = |per_node| {
        let limit = format!("registries: {{docker.io: {{rateLimit: {{pulls: 1, per: 1m, perNode: {per_node}}}}}}}");
        World::new(&limit).pull(0, "a").at(20).pull(0, "a").pull(1, "a").at(60).pull(2, "a").ends()
    };
    assert_eq!(ends(false), ["11.0", "21.0", "21.0 TooManyRequests", "71.0"]);
    assert_eq!(ends(true), ["11.0", "21.0", "31.0", "71.0"]);
}

#[test]
fn a_cache_fetches_once_and_outlives_its_registry() {
    let world = World::new(&format!("{CACHE}, registries: {{docker.io: {{rateLimit: {{pulls: 1, per: 1h}}}}}}"));
    let world = world.pull(0, "a").pull(1, "a").abort(1).pull(1, "a").at(12).abort(1).at(20).down(None);
    let ends = world.pull(1, "a").pull(1, "b").ends();
    assert_eq!(ends, ["12.5", "0.0 Engine", "12.0 Engine", "22.0", "22.0 RegistryUnavailable"]);
}

#[test]
fn nodes_turn_to_the_registry_if_the_mirror_fails_or_lacks_the_image() {
    assert_eq!(World::new(CACHE).pull(0, "a").at(5).down(Some("cache")).ends(), ["15.0"]);
    let fixed = CACHE.replace("bandwidth", "pullThrough: false, images: [a], bandwidth");
    assert_eq!(World::new(&fixed).pull(0, "a").pull(1, "b").ends(), ["2.0", "12.0"]);
}

#[test]
fn a_slow_registry_is_never_faster_than_before() {
    assert_eq!(World::new(SIZES).troubles(&[(None, Trouble::Slow(50 * MB))]).pull(0, "big").ends(), ["11.0"]);
}

#[test]
fn all_spellings_of_a_name_are_one_image() {
    let world = World::new(SIZES).pull(0, "docker.io/library/small:latest").pull(1, "gone:latest");
    assert_eq!(world.at(10).pull(0, "small").ends(), ["6.0", "1.0 ImageNotFound", "11.0"]);
}

#[test]
fn the_limit_of_downloads_applies_to_a_pull_or_to_a_node() {
    let ends = |more| World::new(&format!("maxConcurrentDownloads: 1, {more}")).pull(0, "a").pull(0, "b").ends();
    assert_eq!(ends(""), ["21.0", "21.0"]);
    assert_eq!(ends("limitDownloadsPerNode: true"), ["11.0", "21.0"]);
}

const BUILD: &str = "build: [{tag: app, at: 10s, instructions: [FROM os, RUN make, COPY . .], files: {f: 25M}, \
                     costs: {make: {takes: 10s, unpackedSize: 50M}}, rebuilds: [{at: 100s, change: [f]}]}]";

#[test]
fn a_push_mounts_and_skips_layers_and_then_moves_the_tag() {
    let world = || World::with(FAMILY, BUILD).at(22).pull(0, "app").at(30).pull(0, "app").at(110).pull(0, "app");
    assert_eq!(world().ends(), ["24.0", "23.0 ImageNotFound", "44.0", "102.0", "112.0"]);
    let counts: Vec<_> = world().log().iter().map(|it| (it.present, it.mounted, it.bytes / MB)).collect();
    assert_eq!(counts, [(0, 1, 30), (0, 0, 0), (0, 0, 130), (2, 0, 10), (2, 0, 10)]);
    let elsewhere = World::with(FAMILY, &BUILD.replace("app", "other.example/app"));
    assert_eq!(elsewhere.log()[0].bytes, 130 * MB);
}

#[test]
fn an_interrupted_upload_begins_again() {
    assert_eq!(World::with(FAMILY, BUILD).at(22).down(None).at(23).troubles(&[]).ends()[0], "30.0");
}

#[test]
fn garbage_collection_removes_old_unused_images_and_keeps_shared_layers() {
    let removed = |high_percent, low_percent, seconds, in_use: &[&str]| {
        // 325 MB are used.
        let mut world = World::new(&format!("disk: 500M, {FAMILY}")).pull(0, "b").at(100).pull(0, "a").at(seconds);
        let policy = ImageGc { high_percent, low_percent, minimum_age: Duration::from_secs(120) };
        let removed = world.nodes[0].1.collect(world.now, policy, &in_use.iter().copied().map(Name::new).collect());
        removed.images.iter().map(|(image, bytes)| format!("{image} {}", bytes / MB)).collect::<Vec<_>>().join(", ")
    };
    assert_eq!(removed(66, 10, 300, &[]), "");
    assert_eq!(removed(65, 60, 300, &[]), "b 50");
    assert_eq!(removed(65, 10, 300, &[]), "b 50, a 275");
    assert_eq!(removed(65, 10, 200, &[]), "b 50");
    assert_eq!(removed(65, 10, 300, &["b"]), "a 25");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_transfer_ends_whatever_fails(attempts in 1..4, shared: bool, acts in prop::collection::vec((0..13usize, 0..3usize, 0..4u64), 60)) {
        let mut world = World::with(&format!("{FAMILY}, {CACHE}, unpackRate: 50MB/s, maxDownloadAttempts: {attempts}, \
            maxConcurrentDownloads: 2, limitDownloadsPerNode: {shared}"), BUILD);
        let mut now = 0;
        for (act, node, wait) in acts {
            now += wait;
            world = world.at(now);
            world = match act {
                0..4 => world.pull(node, ["os", "a", "b", "app"][act]),
                4 => world.down(None),
                5 => world.down(Some("cache")),
                6 => world.troubles(&[(None, Trouble::Down), (Some("cache".into()), Trouble::Down)]),
                7 => world.abort(node),
                8 => world.cut(&[node]),
                9 | 10 => world.cut(&[]),
                _ => world.troubles(&[]),
            };
        }
        prop_assert!(world.log().iter().all(|transfer| transfer.ended.is_some()));
    }
}
