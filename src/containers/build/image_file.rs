//! Reads images from the files of `docker save` and from OCI layouts: configuration, history and
//! the sizes of the layers.
//!
//! Each stage uses the image for its platform. If a file has several platforms and none matches,
//! that is an error. A single image for another platform is used, with a note.

use std::path::Path;
use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::image_reference::normal;
use serde::Deserialize;

use super::DEFAULT_PLATFORM;
use super::config::{Config, History};
use super::evaluate::Metadata;
use super::files::{Layer, Snapshot, digest_texts};
use super::image_blobs::Blobs;
use super::limits::check_layers;
use super::platform::Platform;
use super::runner::Bases;
use super::store::Stored;
use super::upload::Upload;

/// The maximum number of entries in all indexes of a file.
const MAX_MANIFESTS: usize = 10_000;

/// An image with its names.
pub struct Loaded {
    /// As [`normal`](clustersim_objects::image_reference::normal) writes them.
    pub names: Vec<String>,
    /// The tag in an OCI layout, which often has no full names.
    pub tag: String,
    /// `None`: the file doesn't say.
    pub platform: Option<Platform>,
    /// Whether it serves other platforms, too: Docker uses an image that is no list of
    /// alternatives with a warning.
    pub is_fallback: bool,
    pub image: Stored,
}

/// The base images of a build.
#[derive(Default)]
pub struct Images(pub Vec<Loaded>);

impl Images {
    /// The image with this name that fits the platform best. Of equal ones, the first.
    pub fn find(&self, name: &str, platform: &str) -> Option<&Loaded> {
        let (name, wanted) = (normal(name), Platform::parse(platform).ok());
        let named = self.0.iter().rev().filter(|loaded| loaded.names.contains(&name));
        let ranked = named.map(|loaded| (wanted.as_ref().and_then(|wanted| fit(wanted, &loaded.platform)), loaded));
        let usable = ranked.filter(|(fit, loaded)| fit.is_some() || loaded.is_fallback || wanted.is_none());
        usable.max_by_key(|(fit, _)| *fit).map(|(_, loaded)| loaded)
    }
}

/// See [`Platform::fit`]. An image that names no platform fits all.
pub fn fit<'a>(wanted: &Platform, offered: &'a Option<Platform>) -> Option<&'a str> {
    offered.as_ref().map_or(Some(""), |offered| wanted.fit(offered))
}

impl Bases for Images {
    fn image(&self, name: &str) -> Stored {
        self.image_for(name, "")
    }

    fn image_for(&self, name: &str, platform: &str) -> Stored {
        if let Some(loaded) = self.find(name, platform) {
            return loaded.image.clone();
        }
        Stored {
            files: Snapshot { layers: vec![Layer::unknown(digest_texts([name])).into()] },
            unknown_base: Some(name.to_owned()),
            ..Stored::default()
        }
    }
}

/// An entry of `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    #[serde(default)]
    repo_tags: Vec<String>,
    #[serde(default)]
    layers: Vec<String>,
}

/// An OCI index or manifest.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Manifest {
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    layers: Vec<Descriptor>,
}

#[derive(Deserialize, Default, Clone)]
#[serde(rename_all = "camelCase", default)]
struct Descriptor {
    media_type: String,
    digest: String,
    annotations: SortedMap<String, String>,
    platform: Written,
}

/// A platform as descriptors and descriptions write it.
#[derive(Deserialize, Default, Clone)]
#[serde(default)]
struct Written {
    os: String,
    architecture: String,
    variant: String,
}

impl Written {
    fn platform(&self) -> Option<Platform> {
        (!self.architecture.is_empty()).then(|| Platform::new(&self.os, &self.architecture, &self.variant))
    }
}

impl Descriptor {
    fn path(&self) -> String {
        format!("blobs/{}", self.digest.replacen(':', "/", 1))
    }

    /// Whether this configuration is that of an image, not of a signature, chart or cache.
    fn is_of_image(&self) -> bool {
        let known = ["", "application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json"];
        known.contains(&self.media_type.as_str())
    }

    /// The full name and the tag.
    fn label(&self) -> (Vec<String>, String) {
        let keys = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];
        let [full, reference] = keys.map(|key| self.annotations.get(key));
        // The second one is often only a tag.
        let name = full.or(reference.filter(|name| name.contains([':', '/'])));
        (Vec::from_iter(name.map(|name| normal(name))), reference.cloned().unwrap_or_default())
    }
}

/// The description of an image.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Description {
    config: Config,
    author: String,
    history: Vec<History>,
    rootfs: Root,
    #[serde(flatten)]
    platform: Written,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Root {
    diff_ids: Vec<String>,
}

/// An image that the file offers.
struct Offer {
    /// The names and the tag. Offers with the same label are alternatives.
    label: (Vec<String>, String),
    platform: Option<Platform>,
    is_fallback: bool,
    config: String,
    layers: Vec<String>,
}

/// Reads all images of a file or folder for a platform.
pub fn read(path: &Path, platform: &str) -> Result<Vec<Loaded>, String> {
    read_for(path, &[Platform::parse(platform)?])
}

/// Reads the images that fit one of the platforms best. Fails if there is none.
pub fn read_for(path: &Path, platforms: &[Platform]) -> Result<Vec<Loaded>, String> {
    read_blobs(Blobs::open(path)?, platforms)
}

/// Reads the images that a client sends with `docker load`.
pub fn read_upload(upload: &Upload) -> Result<Vec<Loaded>, String> {
    read_blobs(Blobs::of_upload(upload), &[Platform::parse(DEFAULT_PLATFORM)?])
}

fn read_blobs(mut blobs: Blobs, platforms: &[Platform]) -> Result<Vec<Loaded>, String> {
    let offers = offers(&mut blobs)?;
    let mut groups: SortedMap<&(Vec<String>, String), Vec<usize>> = SortedMap::new();
    for (at, offer) in offers.iter().enumerate() {
        groups.entry(&offer.label).or_default().push(at);
    }
    let mut chosen = SortedSet::new();
    for (group, wanted) in groups.values().flat_map(|group| platforms.iter().map(move |wanted| (group, wanted))) {
        let fit = |at: usize| fit(wanted, &offers[at].platform);
        let best = group.iter().map(|at| fit(*at)).max().flatten();
        chosen
            .extend(group.iter().copied().filter(|at| fit(*at) == best && (best.is_some() || offers[*at].is_fallback)));
    }
    if chosen.is_empty() {
        let names = |names: SortedSet<String>| names.into_iter().collect::<Vec<_>>().join(", ");
        let wanted = names(platforms.iter().map(Platform::to_string).collect());
        let offered = names(offers.iter().filter_map(|offer| Some(offer.platform.as_ref()?.to_string())).collect());
        return Err(match offered.as_str() {
            "" => "has no image".to_owned(),
            _ => format!("has no image for {wanted} (it has {offered})"),
        });
    }
    let mut layers = SortedMap::new();
    chosen.into_iter().map(|at| load(&mut blobs, &offers[at], &mut layers)).collect()
}

/// Docker 25 and later write both lists. Only `index.json` has all platforms, and only
/// `manifest.json` is sure to have all names.
fn offers(blobs: &mut Blobs) -> Result<Vec<Offer>, String> {
    let (has_saved, has_index) = (blobs.has("manifest.json"), blobs.has("index.json"));
    if !has_saved && !has_index {
        let expected = "expected the output of `docker save`, or an OCI layout";
        return Err(format!("has neither manifest.json nor index.json ({expected})"));
    }
    let mut offers = Vec::new();
    if has_saved {
        let saved: Vec<Saved> = blobs.json("manifest.json")?;
        check_count(saved.len())?;
        for Saved { config, repo_tags, layers } in saved {
            let platform = blobs.json::<Written>(&config)?.platform();
            let label = (repo_tags.iter().map(|name| normal(name)).collect(), String::new());
            offers.push(Offer { label, platform, is_fallback: true, config, layers });
        }
    }
    if has_index {
        let saved: SortedSet<String> = offers.iter().map(|offer| offer.config.clone()).collect();
        let labels: SortedMap<String, (Vec<String>, String)> = offers
            .iter()
            .flat_map(|offer| offer.label.0.iter().map(|name| (name.clone(), offer.label.clone())))
            .collect();
        for offer in indexed(blobs)?.into_iter().filter(|offer| !saved.contains(&offer.config)) {
            let label = offer.label.0.first().and_then(|name| labels.get(name)).cloned();
            offers.push(Offer { label: label.unwrap_or(offer.label), ..offer });
        }
    }
    Ok(offers)
}

fn check_count(count: usize) -> Result<(), String> {
    if count > MAX_MANIFESTS { Err(format!("lists too many images; the limit is {MAX_MANIFESTS}")) } else { Ok(()) }
}

/// The images of `index.json`. An index can contain others.
fn indexed(blobs: &mut Blobs) -> Result<Vec<Offer>, String> {
    let index: Manifest = blobs.json("index.json")?;
    let is_list = |descriptor: &Descriptor| {
        let is_alternative =
            |other: &Descriptor| other.label() == descriptor.label() && other.digest != descriptor.digest;
        index.manifests.iter().take(100).any(is_alternative)
    };
    let mut count = index.manifests.len();
    check_count(count)?;
    let mut open: Vec<_> = index.manifests.iter().rev().map(|it| (it.clone(), it.label(), !is_list(it))).collect();
    let (mut offers, mut missing) = (Vec::new(), None);
    while let Some((descriptor, label, is_fallback)) = open.pop() {
        let listed = descriptor.platform.platform();
        if listed.as_ref().is_some_and(Platform::is_unknown) {
            continue;
        }
        // Tools copy an index as it is, even if they leave out some of its platforms.
        if !blobs.has(&descriptor.path()) {
            missing.get_or_insert(descriptor.path());
            continue;
        }
        let manifest: Manifest = blobs.json(&descriptor.path())?;
        count += manifest.manifests.len();
        check_count(count)?;
        open.extend(manifest.manifests.into_iter().rev().map(|inner| (inner, label.clone(), false)));
        let Some(config) = manifest.config.filter(Descriptor::is_of_image).map(|config| config.path()) else {
            continue;
        };
        if !blobs.has(&config) {
            missing.get_or_insert(config);
            continue;
        }
        let platform = if listed.is_some() { listed } else { blobs.json::<Written>(&config)?.platform() };
        if !platform.as_ref().is_some_and(Platform::is_unknown) {
            let layers = manifest.layers.iter().map(Descriptor::path).collect();
            offers.push(Offer { label, platform, is_fallback, config, layers });
        }
    }
    match missing {
        Some(name) if offers.is_empty() && !blobs.has("manifest.json") => Err(format!("the file {name} is missing")),
        Some(_) | None => Ok(offers),
    }
}

/// Reads an image. `known` has the layers of earlier ones, by file.
fn load(blobs: &mut Blobs, offer: &Offer, known: &mut SortedMap<String, Arc<Layer>>) -> Result<Loaded, String> {
    let Description { config, author, history, rootfs, platform } = blobs.json(&offer.config)?;
    check_layers(offer.layers.len())?;
    let mut files = Snapshot::default();
    for (at, name) in offer.layers.iter().enumerate() {
        if !known.contains_key(name) {
            let (size, outline) = blobs.layer(name)?;
            let identity = digest_texts([rootfs.diff_ids.get(at).unwrap_or(name).as_str()]);
            let layer = Layer { size: Some(size), outline: Some(outline), ..Layer::unknown(identity) };
            known.insert(name.clone(), Arc::new(layer));
        }
        files.layers.push(known[name].clone());
    }
    let image =
        Stored { metadata: Metadata { config, author, has_command: false }, history, files, ..Stored::default() };
    let (names, tag) = offer.label.clone();
    let platform = offer.platform.clone().or_else(|| platform.platform());
    Ok(Loaded { names, tag, platform, is_fallback: offer.is_fallback, image })
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use serde_json::{Value, json};

    use super::*;

    /// An archive. A content that begins with `->` makes a link.
    fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (name, bytes) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(0);
            if let Some(target) = bytes.strip_prefix(b"->") {
                header.set_entry_type(tar::EntryType::Symlink);
                archive
                    .append_link(&mut header, name, &*String::from_utf8_lossy(target))
                    .expect("an archive in memory");
            } else {
                header.set_size(bytes.len() as u64);
                archive.append_data(&mut header, name, *bytes).expect("an archive in memory");
            }
        }
        archive.into_inner().expect("an archive in memory")
    }

    fn read_bytes(bytes: &[u8], platform: &str) -> Result<Vec<Loaded>, String> {
        let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
        file.write_all(bytes).expect("the file is writable");
        read(file.path(), platform)
    }

    #[test]
    fn saved_images_may_have_links_nulls_and_compression() {
        let layer = archive(&[("a", b"12345"), ("b", b"678")]);
        let frames: Vec<u8> = layer.chunks(1024).flat_map(|part| zstd::encode_all(part, 1).expect("a frame")).collect();
        let config = br#"{"architecture":"arm64","config":{"Env":["A=1"],"User":null},"author":null,"history":null}"#;
        let manifest = br#"[{"Config":"c.json","RepoTags":["rust:1.95"],"Layers":["l/layer.tar","m/layer.tar","z"]}]"#;
        let saved = archive(&[
            ("./c.json", config),
            ("m/layer.tar", b"->../l/layer.tar"),
            ("l/layer.tar", &layer),
            ("z", &frames),
            ("manifest.json", manifest),
        ]);
        let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        packed.write_all(&saved).expect("an archive in memory");
        for bytes in [&saved, &packed.finish().expect("an archive in memory")] {
            let images = Images(read_bytes(bytes, "linux/amd64").unwrap_or_else(|error| panic!("{error}")));
            let image = images.image_for("docker.io/library/rust:1.95", "linux/amd64");
            assert_eq!((image.files.size(), image.metadata.config.env.len()), ((24, true), 1));
        }
        let error = |bytes: &[u8]| read_bytes(bytes, "linux/amd64").err().expect("the file is wrong");
        assert!(error(config).starts_with("is no archive"));
        assert!(error(&saved[..2600]).starts_with("is broken"), "{}", error(&saved[..2600]));
    }

    /// A layout whose images are for arm64 and amd64, and have their architecture as their author.
    fn layout(index: &Value, saved: Option<&Value>) -> Vec<u8> {
        let mut files = vec![("index.json".to_owned(), index.clone())];
        files.extend(saved.map(|saved| ("manifest.json".to_owned(), saved.clone())));
        for name in ["arm64", "amd64"] {
            files.push((format!("blobs/c/{name}"), json!({"os": "linux", "architecture": name, "author": name})));
            files.push((format!("blobs/m/{name}"), json!({"config": {"digest": format!("c:{name}")}})));
        }
        let on =
            |digest: &str, name: &str| json!({"digest": digest, "platform": {"os": "linux", "architecture": name}});
        let all = [on("m:gone", "386"), on("m:arm64", "unknown"), on("m:arm64", "arm64"), on("m:amd64", "amd64")];
        files.push(("blobs/i/all".to_owned(), json!({"manifests": all})));
        files.push(("blobs/i/circle".to_owned(), json!({"manifests": [{"digest": "i:circle"}]})));
        let texts: Vec<(String, String)> = files.into_iter().map(|(name, value)| (name, value.to_string())).collect();
        archive(&texts.iter().map(|(name, text)| (name.as_str(), text.as_bytes())).collect::<Vec<_>>())
    }

    #[test]
    fn the_platform_selects_the_image() {
        let named = json!({"manifests": [{"digest": "i:all", "annotations": {"io.containerd.image.name": "a:1"}}]});
        let flat = json!({"manifests": [{"digest": "m:arm64"}, {"digest": "m:amd64"}]});
        let saved = json!([{"Config": "blobs/c/arm64", "RepoTags": ["a:1"], "Layers": null}]);
        for bytes in [layout(&named, None), layout(&flat, None), layout(&named, Some(&saved))] {
            for (platform, author) in [("linux/amd64", "amd64"), ("linux/arm64/v8", "arm64")] {
                let images = read_bytes(&bytes, platform).unwrap_or_else(|error| panic!("{error}"));
                assert_eq!(images.iter().map(|it| it.image.metadata.author.as_str()).collect::<Vec<_>>(), [author]);
            }
        }
        let error = |index: &Value| read_bytes(&layout(index, None), "linux/s390x").err().expect("no image fits");
        assert_eq!(error(&named), "has no image for linux/s390x (it has linux/amd64, linux/arm64)");
        assert_eq!(error(&flat), error(&named));
        assert!(error(&json!({"manifests": [{"digest": "i:circle"}]})).ends_with("the limit is 10000"));

        let folder = tempfile::tempdir().expect("a temporary folder");
        tar::Archive::new(layout(&named, None).as_slice()).entries().expect("an archive").for_each(|entry| {
            let mut entry = entry.expect("an entry");
            let path = folder.path().join(entry.path().expect("a path"));
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("the folder is writable");
            std::io::copy(&mut entry, &mut std::fs::File::create(path).expect("a file")).expect("a writable file");
        });
        assert_eq!(read(folder.path(), "linux/amd64").unwrap_or_else(|error| panic!("{error}"))[0].names, ["a:1"]);
    }
}
