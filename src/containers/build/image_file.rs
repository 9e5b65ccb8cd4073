//! Reads images from the files of `docker save` and from OCI layouts: configuration, history and
//! the sizes of the layers.

use std::fs::File;
use std::io::{Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use clustersim_base::SortedMap;
use clustersim_objects::image_reference::normal;
use serde::Deserialize;
use serde_json::Value;

use super::config::{Config, History};
use super::evaluate::Metadata;
use super::files::{Entry, Layer, Node, Snapshot, Tree, digest_texts};
use super::runner::Bases;
use super::store::Stored;

/// The maximum size of a description within an image. Real ones have some kilobytes.
const MAX_JSON: u64 = 16 << 20;

/// An image with its names.
pub struct Loaded {
    /// As [`normal`](clustersim_objects::image_reference::normal) writes them.
    pub names: Vec<String>,
    pub image: Stored,
}

/// The base images of a build.
#[derive(Default)]
pub struct Images(pub Vec<Loaded>);

impl Bases for Images {
    fn image(&self, name: &str) -> Stored {
        let wanted = normal(name);
        if let Some(loaded) = self.0.iter().find(|loaded| loaded.names.contains(&wanted)) {
            return loaded.image.clone();
        }
        Stored {
            files: Snapshot { layers: vec![Layer::unknown(digest_texts([name])).into()] },
            unknown_base: Some(name.to_owned()),
            ..Stored::default()
        }
    }
}

/// The files of a folder or an archive.
enum Source {
    Folder(PathBuf),
    /// The place of each file in the archive: its offset and size.
    Archive(PathBuf, SortedMap<String, (u64, u64)>),
}

impl Source {
    fn open(path: &Path) -> Result<Source, String> {
        let text = |error: std::io::Error| error.to_string();
        if std::fs::metadata(path).map_err(text)?.is_dir() {
            return Ok(Source::Folder(path.to_owned()));
        }
        let mut archive = tar::Archive::new(File::open(path).map_err(text)?);
        let mut places = SortedMap::new();
        let unreadable = |_| "is no archive (expected the output of `docker save`, or an OCI layout)".to_owned();
        for entry in archive.entries_with_seek().map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            let name = super::files::clean(&String::from_utf8_lossy(&entry.path_bytes()));
            places.insert(name, (entry.raw_file_position(), entry.size()));
        }
        Ok(Source::Archive(path.to_owned(), places))
    }

    fn read(&self, name: &str) -> Result<Box<dyn Read>, String> {
        let text = |error: std::io::Error| format!("{name}: {error}");
        match self {
            Source::Folder(folder) => Ok(Box::new(File::open(folder.join(super::files::clean(name))).map_err(text)?)),
            Source::Archive(path, places) => {
                let (offset, size) = places.get(name).ok_or_else(|| format!("the file {name} is missing"))?;
                let mut file = File::open(path).map_err(text)?;
                file.seek(SeekFrom::Start(*offset)).map_err(text)?;
                Ok(Box::new(file.take(*size)))
            }
        }
    }

    fn json<T: for<'a> Deserialize<'a>>(&self, name: &str) -> Result<T, String> {
        let mut bytes = Vec::new();
        self.read(name)?.take(MAX_JSON).read_to_end(&mut bytes).map_err(|error| format!("{name}: {error}"))?;
        serde_json::from_slice(&bytes).map_err(|error| format!("{name}: {error}"))
    }
}

/// An entry of `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    #[serde(default)]
    repo_tags: Option<Vec<String>>,
    layers: Vec<String>,
}

/// An OCI index or manifest.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct Manifest {
    manifests: Vec<Descriptor>,
    config: Option<Descriptor>,
    layers: Vec<Descriptor>,
}

#[derive(Deserialize, Default, Clone)]
#[serde(rename_all = "camelCase", default)]
struct Descriptor {
    digest: String,
    annotations: SortedMap<String, String>,
    platform: Option<SortedMap<String, Value>>,
}

impl Descriptor {
    fn path(&self) -> String {
        format!("blobs/{}", self.digest.replacen(':', "/", 1))
    }

    fn is_for(&self, platform: &str) -> bool {
        let Some(own) = &self.platform else { return true };
        let part = |name: &str| own.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
        let own = format!("{}/{}/{}", part("os"), part("architecture"), part("variant"));
        own.trim_end_matches('/') == platform || own.starts_with(&format!("{platform}/"))
    }
}

/// The description of an image.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Description {
    config: Option<Config>,
    author: String,
    history: Vec<History>,
    rootfs: Root,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Root {
    diff_ids: Vec<String>,
}

/// Reads all images of a file or folder that fit the platform.
pub fn read(path: &Path, platform: &str) -> Result<Vec<Loaded>, String> {
    let source = Source::open(path)?;
    if let Ok(saved) = source.json::<Vec<Saved>>("manifest.json") {
        let load = |saved: &Saved| {
            let names = saved.repo_tags.iter().flatten().map(|name| normal(name)).collect();
            Ok(Loaded { names, image: image(&source, &saved.config, &saved.layers)? })
        };
        return saved.iter().map(load).collect();
    }
    let index: Manifest = source.json("index.json").map_err(|_| {
        "has neither manifest.json nor index.json (expected the output of `docker save`, or an OCI layout)".to_owned()
    })?;
    let mut found = Vec::new();
    let mut open: Vec<(Descriptor, Vec<String>)> =
        index.manifests.iter().rev().map(|descriptor| (descriptor.clone(), names(descriptor))).collect();
    // An index can contain others, one for each platform. The number is limited, as they may refer
    // to each other.
    for _ in 0..10_000 {
        let Some((descriptor, names)) = open.pop() else { break };
        let manifest: Manifest = source.json(&descriptor.path())?;
        let fitting = manifest.manifests.iter().rev().filter(|descriptor| descriptor.is_for(platform));
        open.extend(fitting.map(|descriptor| (descriptor.clone(), names.clone())));
        if let Some(config) = &manifest.config {
            let layers: Vec<String> = manifest.layers.iter().map(Descriptor::path).collect();
            found.push(Loaded { names, image: image(&source, &config.path(), &layers)? });
        }
    }
    if found.is_empty() { Err(format!("has no image for {platform}")) } else { Ok(found) }
}

fn names(descriptor: &Descriptor) -> Vec<String> {
    let keys = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];
    let found = keys.iter().filter_map(|key| descriptor.annotations.get(*key));
    // The second one is often only a tag.
    found.filter(|name| name.contains([':', '/'])).map(|name| normal(name)).take(1).collect()
}

fn image(source: &Source, config: &str, layers: &[String]) -> Result<Stored, String> {
    let description: Description = source.json(config)?;
    let mut files = Snapshot::default();
    for (at, name) in layers.iter().enumerate() {
        let identity = description.rootfs.diff_ids.get(at).unwrap_or(name);
        let (size, outline) = survey(source.read(name)?).map_err(|error| format!("{name}: {error}"))?;
        let layer =
            Layer { size: Some(size), outline: Some(outline), ..Layer::unknown(digest_texts([identity.as_str()])) };
        files.layers.push(layer.into());
    }
    let config = description.config.unwrap_or_default();
    let metadata = Metadata { config, author: description.author, has_command: false };
    Ok(Stored { metadata, history: description.history, files, ..Stored::default() })
}

/// The bytes of all files in a layer, which may be compressed, and its folders and links.
fn survey(mut layer: Box<dyn Read>) -> std::io::Result<(u64, Tree)> {
    let mut start = [0; 4];
    let mut length = 0;
    while length < start.len() {
        match layer.read(&mut start[length..])? {
            0 => break,
            count => length += count,
        }
    }
    let whole = Cursor::new(start[..length].to_vec()).chain(layer);
    let unpacked: Box<dyn Read> = match start {
        [0x1f, 0x8b, ..] => Box::new(flate2::read::MultiGzDecoder::new(whole)),
        [0x28, 0xb5, 0x2f, 0xfd] => Box::new(zstd::Decoder::new(whole)?),
        _ => Box::new(whole),
    };
    let mut archive = tar::Archive::new(unpacked);
    let (mut size, mut outline) = (0, Tree::new());
    for entry in archive.entries()? {
        let entry = entry?;
        let kind = entry.header().entry_type();
        if kind.is_file() {
            size += entry.size();
        } else if kind.is_dir() || kind.is_symlink() {
            let node =
                entry.link_name_bytes().map_or(Node::Folder, |it| Node::Link(String::from_utf8_lossy(&it).into()));
            outline.insert(
                super::files::clean(&String::from_utf8_lossy(&entry.path_bytes())),
                Entry { node, ..Entry::FOLDER },
            );
        }
    }
    Ok((size, outline))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (name, bytes) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            archive.append_data(&mut header, name, *bytes).expect("an archive in memory");
        }
        archive.into_inner().expect("an archive in memory")
    }

    #[test]
    fn a_layer_of_several_zstd_frames_is_read_whole() {
        let layer = archive(&[("a", b"12345"), ("b", b"678")]);
        let frames = layer.chunks(1024).flat_map(|part| zstd::encode_all(part, 1).expect("a frame in memory"));
        let (size, _) = survey(Box::new(Cursor::new(frames.collect::<Vec<u8>>()))).expect("a valid layer");
        assert_eq!(size, 8);
    }

    #[test]
    fn saved_images_and_layouts_are_read() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let layer = archive(&[("a", b"12345"), ("b", b"678")]);
        let config = br#"{"config":{"Env":["A=1"],"Cmd":null},"rootfs":{"diff_ids":["sha256:1"]},"history":[{"created_by":"x"}]}"#;
        let manifest = br#"[{"Config":"c.json","RepoTags":["rust:1.95"],"Layers":["l/layer.tar"]}]"#;
        let path = folder.path().join("image.tar");
        let saved = archive(&[("c.json", config), ("l/layer.tar", &layer), ("manifest.json", manifest)]);
        std::fs::write(&path, saved).expect("the folder is writable");
        let images = read(&path, "linux/amd64").unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(images[0].names, ["rust:1.95"]);
        assert_eq!((images[0].image.files.size(), images[0].image.metadata.config.env.len()), ((8, true), 1));

        let layout = folder.path().join("layout");
        std::fs::create_dir_all(layout.join("blobs/sha256")).expect("the folder is writable");
        let write =
            |name: &str, bytes: &[u8]| std::fs::write(layout.join(name), bytes).expect("the folder is writable");
        write("blobs/sha256/l", &layer);
        write("blobs/sha256/c", config);
        write("blobs/sha256/m", br#"{"config":{"digest":"sha256:c"},"layers":[{"digest":"sha256:l"}]}"#);
        let platform = r#""platform":{"os":"linux","architecture":"#;
        let index = format!(
            r#"{{"manifests":[{{"digest":"sha256:x",{platform}"arm64"}}}},{{"digest":"sha256:m",{platform}"amd64"}}}}]}}"#
        );
        write("blobs/sha256/i", index.as_bytes());
        let top = br#"{"manifests":[{"digest":"sha256:i","annotations":{"io.containerd.image.name":"docker.io/library/a:1"}}]}"#;
        write("index.json", top);
        let images = read(&layout, "linux/amd64").unwrap_or_else(|error| panic!("{error}"));
        assert_eq!((images[0].names[0].as_str(), images[0].image.files.size().0), ("a:1", 8));
        assert!(read(&layout, "linux/s390x").err().is_some_and(|error| error.contains("no image for linux/s390x")));
        assert!(
            read(&layout.join("blobs/sha256/c"), "linux/amd64").err().is_some_and(|error| error.contains("archive"))
        );
    }
}
