//! Lowers `cluster.images` and `docker.images`: the images and their layers.

use clustersim_base::{Digest, Name, Order, SortedMap, SortedSet};
use clustersim_containers::build::files::digest_texts;
use clustersim_containers::build::{DEFAULT_PLATFORM, image_file};
use clustersim_containers::docker::signal::Signal;
use clustersim_manifest::short;
use clustersim_objects::image_reference;
use clustersim_objects::images::{Contents, Role, Server, well_known, well_known_names};
use clustersim_protocol::wire::usage::Resource;
use clustersim_simulator::engine::plan::{Action, Fault, Plan};
use clustersim_simulator::models::image_manifest::{ANY_PLATFORM, Blob, ImageIndex, Manifest};
use clustersim_simulator::models::images::ImageCatalog;
use serde_json::{Value, json};

use super::warnings::doubts::containers;
use super::{Lowering, at};
use crate::file::ImageContents;
use crate::file::{Image, ImageLayer, Images};

/// The most layers of an image, as in Docker Engine. It also limits chains of base images.
const MAX_LAYERS: usize = 125;

/// Whether kubelets have to watch their disks. They don't if only images take space, and all of
/// them together stay below the thresholds of the smallest disk. Nor do they if the cluster is
/// imported: a dump does not show how much space images take.
pub fn can_fill_a_disk(plan: &Plan) -> bool {
    let catalog = &plan.images;
    if catalog.disk.is_some() || plan.imported.is_some() {
        return catalog.disk.is_some();
    }
    let fills = plan.faults.iter().any(|planned| matches!(planned.fault, Fault::DiskFull(_)));
    if fills || plan.behaviours.values().any(|behaviour| behaviour.uses(Resource::Storage)) {
        return true;
    }
    let (mut objects, mut set, mut total) = (Vec::from_iter(&plan.workload), Vec::new(), 0);
    for step in &plan.steps {
        if let Action::Apply(applied) = &step.action {
            objects.extend(applied);
        } else if let Action::SetImage { image, .. } = &step.action {
            set.push(image);
        } else if let Action::Patch { .. } = step.action {
            // It may set a new image.
            total += u128::from(Blob::compressed(Digest(0), catalog.default_size).unpacked);
        }
    }
    let used = objects.iter().filter_map(|object| object.pod_spec()).flat_map(|spec| containers(spec));
    let listed = catalog.sizes.keys().chain(catalog.tags.0.keys()).chain(&catalog.preloaded);
    let names: SortedSet<&Name> = used.map(|container| &container.image).chain(set).chain(listed).collect();
    let pushed = catalog.pushes.iter().map(|push| push.index.clone());
    for index in names.into_iter().map(|name| catalog.index(name)).chain(pushed) {
        total += index.blobs().map(|blob| u128::from(blob.unpacked)).sum::<u128>();
    }
    let (image_gc, eviction) = (&plan.timings.kubelet.image_gc, &plan.timings.kubelet.eviction);
    let kept_free = eviction.hard_images_per_mille.max(eviction.hard_storage_per_mille).div_ceil(10);
    let percent = u128::from(image_gc.high_percent.min(100u64.saturating_sub(kept_free)));
    plan.nodes.iter().filter_map(|node| node.shape.disk()).any(|disk| total * 100 >= u128::from(disk) * percent)
}

impl Lowering<'_> {
    fn image_contents(&mut self, name: &str, written: &ImageContents) -> Contents {
        let path = at(&at(&self.images_field("list"), name), "contents");
        let ImageContents { like, user, command, ends, ports, stop_signal, requires, programs, lacks, web_root } =
            written.clone();
        let base = well_known(like.as_deref().unwrap_or(name));
        if let (Some(like), None) = (&like, base) {
            self.error(&at(&path, "like"), format!("{} is no well-known image", short(like)), |error| {
                error.expecting("a name such as nginx:alpine").suggesting(like, well_known_names())
            });
        }
        if stop_signal.as_deref().is_some_and(|name| Signal::parse(name).is_none()) {
            self.error(&at(&path, "stopSignal"), "this is no signal".to_owned(), |error| {
                error.expecting("a name such as SIGQUIT")
            });
        }
        let base = base.map(|base| Contents::clone(base)).unwrap_or_default();
        let role = match ends {
            Some(true) => Role::Ends,
            Some(false) => Role::WebServer,
            None if command.is_some() => Role::Unknown,
            None => base.role,
        };
        // Its build may have changed what the server needs for its start.
        let keeps_server = ends != Some(true) && command.as_ref().is_none_or(|words| base.is_software(words));
        let server = if keeps_server { base.server.clone() } else { None };
        let server = server.map(|server| Server {
            listens: ports.clone().unwrap_or(server.listens),
            writes: Vec::new(),
            foreground: Vec::new(),
            directives: Vec::new(),
            needs_file: None,
            least_mebibytes: 0,
            ..server
        });
        Contents {
            role,
            server,
            user: user.or(base.user),
            runs_arguments: base.runs_arguments || command.is_some(),
            command: command.unwrap_or(base.command),
            ports: ports.unwrap_or(base.ports),
            stop_signal: stop_signal.unwrap_or(base.stop_signal),
            requires: requires.unwrap_or(base.requires),
            // An image that is like another has further programs and files.
            programs: programs.unwrap_or_default(),
            is_whole: false,
            size: None,
            lacks: lacks.unwrap_or(base.lacks),
            web_root: web_root.or(base.web_root),
            ..base
        }
    }

    /// The path of a field of `cluster.images`, or of `docker.images`.
    pub fn images_field(&self, field: &str) -> String {
        format!("{}.images.{field}", if self.root.get("cluster").is_some() { "cluster" } else { "docker" })
    }

    pub fn images(&mut self, written: &Images) -> ImageCatalog {
        let preset = ImageCatalog::default();
        let mut images = ImageCatalog {
            registry_bandwidth: written.registry_bandwidth.map_or(preset.registry_bandwidth, |bandwidth| bandwidth.0),
            registry_latency: self.distribution_or(
                &written.registry_latency,
                &self.images_field("registryLatency"),
                preset.registry_latency.clone(),
            ),
            unpack_rate: written.unpack_rate.map_or(preset.unpack_rate, |rate| rate.0),
            default_size: written.default_size.map_or(preset.default_size, |size| size.0),
            concurrent_downloads: written.max_concurrent_downloads.unwrap_or(preset.concurrent_downloads),
            concurrent_uploads: written.max_concurrent_uploads.unwrap_or(preset.concurrent_uploads),
            download_attempts: written.max_download_attempts.unwrap_or(preset.download_attempts),
            downloads_per_node: written.limit_downloads_per_node,
            disk: written.disk.map(|size| size.0),
            has_usual_figures: written.usual_figures,
            ..preset
        };
        let mut layered = Vec::new();
        for (name, image) in &written.list {
            if image.missing && image.preloaded {
                let message = "the image is both missing and preloaded".to_owned();
                self.error(&at(&self.images_field("list"), name), message, |error| {
                    error.expecting("only one of \"missing\" and \"preloaded\"")
                });
            }
            if let Some(size) = image.size {
                images.sizes.insert(Name::new(name), size.0);
                images.sizes.entry(image_reference::canonical(name).into()).or_insert(size.0);
            }
            if image.missing {
                images.missing.extend([name].into_iter().chain(&image.aliases).map(|name| Name::new(name)));
            } else if image.preloaded {
                images.preloaded.push(Name::new(name));
            }
            if let Some(contents) = &image.contents {
                let contents = std::sync::Arc::new(self.image_contents(name, contents));
                images.stated.0.extend(
                    [name]
                        .into_iter()
                        .chain(&image.aliases)
                        .map(|name| (image_reference::canonical(name), contents.clone())),
                );
            }
            let plain = Image {
                size: image.size,
                contents: image.contents.clone(),
                preloaded: image.preloaded,
                ..Image::default()
            };
            if *image != plain && !image.missing {
                layered.extend(self.bases_below(name, written).map(|depth| (depth, name)));
            }
        }
        layered.order();
        let mut blobs = SortedMap::new();
        for (_, name) in layered {
            let (image, path) = (&written.list[name], at(&self.images_field("list"), name));
            let index = self.image_index(name, image, &images, &mut blobs);
            let aliases = image.aliases.iter().enumerate().map(|(at, alias)| (alias, format!("{path}.aliases[{at}]")));
            for (name, path) in aliases.chain([(name, path.clone())]) {
                self.image_name(name, &path);
                if images.tags.0.insert(image_reference::canonical(name).into(), index.clone()).is_some() {
                    self.error(&path, format!("{} is the name of two images", short(name)), |error| error);
                }
            }
        }
        images
    }

    /// The number of base images below an image. `None` after an error.
    fn bases_below(&mut self, name: &str, written: &Images) -> Option<usize> {
        let base_of = |name: &&str| written.list.get(*name)?.base.as_deref();
        let path = at(&at(&self.images_field("list"), name), "base");
        if let Some(base) = base_of(&name).filter(|base| !written.list.contains_key(*base)) {
            self.error(&path, format!("{} is not in {}", short(base), self.images_field("list")), |error| {
                error.suggesting(base, written.list.keys().map(String::as_str))
            });
            return None;
        }
        let depth = std::iter::successors(base_of(&name), base_of).take(MAX_LAYERS).count();
        if depth == MAX_LAYERS {
            let message = format!("the base images form a cycle, or a chain of {MAX_LAYERS} or more");
            self.error(&path, message, |error| error);
        }
        (depth < MAX_LAYERS).then_some(depth)
    }

    /// `blobs` has the layers of the images before this one.
    fn image_index(
        &mut self,
        name: &str,
        image: &Image,
        catalog: &ImageCatalog,
        blobs: &mut SortedMap<Digest, Blob>,
    ) -> ImageIndex {
        let path = at(&self.images_field("list"), name);
        let forms =
            [("size", image.size.is_some()), ("layers", !image.layers.is_empty()), ("file", image.file.is_some())];
        if forms.iter().any(|(_, given)| *given) {
            self.exactly_one(&forms, "the size", &path);
        }
        let base = image
            .base
            .as_ref()
            .map_or_else(|| ImageIndex::for_any_platform(Manifest::new([])), |base| catalog.index(base));
        let mut platforms = self.platforms(&image.platforms, &path);
        if platforms.is_empty() {
            platforms.extend(base.0.keys().cloned());
        }
        let from_file = image.file.as_ref().and_then(|file| self.saved_layers(name, file, platforms.first()?));
        let layers = from_file.as_ref().unwrap_or(&image.layers);
        let layers = layers.iter().enumerate();
        let mut own: Vec<Blob> =
            layers.filter_map(|(at, layer)| self.blob(layer, &format!("{path}.layers[{at}]"), blobs)).collect();
        if own.is_empty() {
            own.extend(Manifest::opaque(name, catalog.size(name)).blobs());
        }
        let mut index = ImageIndex::default();
        for platform in platforms {
            let Some(below) = base.manifest(&platform) else {
                self.error(&at(&path, "platforms"), format!("the base image does not exist for {platform}"), |error| {
                    error
                });
                continue;
            };
            if below.layers.len() + own.len() > MAX_LAYERS {
                self.error(&path, "the image has too many layers".to_owned(), |error| {
                    error.expecting(format!("at most {MAX_LAYERS}"))
                });
                break;
            }
            // Other platforms have other layers of the same sizes.
            let for_platform = |blob: &Blob| match platform.as_str() {
                ANY_PLATFORM | DEFAULT_PLATFORM => *blob,
                other => Blob { digest: digest_texts([other, &blob.digest.to_string()]), ..*blob },
            };
            let manifest = Manifest::new(below.blobs().chain(own.iter().map(for_platform)));
            index.0.insert(platform, manifest);
        }
        index
    }

    fn blob(&mut self, layer: &ImageLayer, path: &str, known: &mut SortedMap<Digest, Blob>) -> Option<Blob> {
        let digest = digest_texts(["layer", layer.digest.as_deref().unwrap_or(path)]);
        let blob = match (layer.size, layer.unpacked_size) {
            (Some(size), Some(unpacked)) => Blob { digest, size: size.0, unpacked: unpacked.0 },
            (Some(size), None) => Blob::compressed(digest, size.0),
            (None, Some(unpacked)) => Blob::uncompressed(digest, unpacked.0),
            (None, None) => {
                self.error(path, "the layer has no size".to_owned(), |error| {
                    error.expecting("\"size\" or \"unpackedSize\"")
                });
                return None;
            }
        };
        if *known.entry(digest).or_insert(blob) != blob {
            self.error(path, "another layer has the same digest and a different size".to_owned(), |error| error);
        }
        Some(blob)
    }

    /// The layers of an image in a file. They replace the file in the resolved scenario.
    fn saved_layers(&mut self, name: &str, file: &str, platform: &str) -> Option<Vec<ImageLayer>> {
        let path = at(&at(&self.images_field("list"), name), "file");
        let (shown, file) = self.path_beside(file, &path)?;
        let platform = if platform == ANY_PLATFORM { DEFAULT_PLATFORM } else { platform };
        let found = image_file::read(&file, platform).and_then(|all| {
            let is_alone = all.len() == 1;
            let found = all.into_iter().find(|image| is_alone || image.names.contains(&image_reference::normal(name)));
            found.ok_or_else(|| format!("has no image {}", short(name)))
        });
        let found = found.map_err(|message| self.error(&path, format!("{shown}: {message}"), |error| error)).ok()?;
        let layers = found.image.files.layers.iter();
        let layers: Value =
            layers.map(|layer| json!({ "digest": layer.digest().to_string(), "unpackedSize": layer.size() })).collect();
        self.resolve_field(&at(&at(&self.images_field("list"), name), "layers"), &layers);
        self.resolve_field(&path, &Value::Null);
        serde_json::from_value(layers).ok()
    }

    /// The field `platforms` of the object at `path`, without variants such as `/v8`.
    pub fn platforms(&mut self, written: &[String], path: &str) -> Vec<Name> {
        let mut platforms = Vec::new();
        for (index, text) in written.iter().enumerate() {
            match text.split('/').collect::<Vec<_>>()[..] {
                [os, arch] | [os, arch, _] if !os.is_empty() && !arch.is_empty() => {
                    platforms.push(format!("{os}/{arch}").into())
                }
                _ => self.error(
                    &format!("{path}.platforms[{index}]"),
                    format!("\"{}\" is not a platform", short(text)),
                    |error| error.expecting("a value such as \"linux/arm64\""),
                ),
            }
        }
        platforms
    }

    pub fn image_name(&mut self, name: &str, path: &str) {
        if let Err(message) = image_reference::check(name) {
            self.error(path, message.to_owned(), |error| error.expecting("a name such as \"shop/web:1.2\""));
        }
    }

    /// Rejects the settings about images that a real kubelet rejects.
    pub fn image_settings(&mut self, config: &clustersim_kubelet::Config) {
        const PATH: &str = "cluster.timings.kubelet";
        if config.serialize_image_pulls && (2..usize::MAX).contains(&config.max_parallel_image_pulls) {
            self.error(&at(PATH, "maxParallelImagePulls"), "pulls are serial".to_owned(), |error| {
                error.expecting("\"serializeImagePulls\": false")
            });
        }
        let (low, high) = (config.image_gc.low_percent, config.image_gc.high_percent);
        if low >= high {
            let message = format!("{low} is not below the high threshold");
            self.error(&at(PATH, "imageGCLowThresholdPercent"), message, |error| {
                error.expecting(format!("less than {high}"))
            });
        }
    }
}
