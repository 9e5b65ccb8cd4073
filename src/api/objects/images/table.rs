//! The well-known images of `table.json`. Each row names its source. Sizes and memory are round
//! figures.

use std::sync::{Arc, LazyLock};

use clustersim_base::{Map, SortedMap};
use serde::Deserialize;

use super::{Contents, MovedData, Server, ShellKind};
use crate::image_reference::{is_official, repository};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    /// Repositories, in their short form.
    names: Vec<String>,
    /// The compressed size.
    megabytes: u64,
    /// The memory of an idle container.
    mebibytes: u64,
    /// These replace `lacks` for tags with the words `alpine` and `slim`.
    #[serde(default)]
    alpine_lacks: Vec<String>,
    #[serde(default)]
    slim_lacks: Vec<String>,
    contents: Contents,
    server: Option<Server>,
    /// The differences of the tags that begin with these major versions.
    #[serde(default)]
    majors: SortedMap<String, Major>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Major {
    volumes: Option<Vec<String>>,
    least_mebibytes: Option<u64>,
    moved_data: Option<MovedData>,
    #[serde(default)]
    may_have_pages: bool,
}

struct Variants {
    usual: Arc<Contents>,
    alpine: Arc<Contents>,
    slim: Arc<Contents>,
}

/// Images on Alpine or a slim Debian have about this fraction of the usual size.
const SMALLER: u64 = 3;

impl Row {
    fn variants(&self, major: &Major) -> Variants {
        let mut contents = Contents { memory: Some(self.mebibytes << 20), ..self.contents.clone() };
        contents.volumes = major.volumes.clone().unwrap_or(contents.volumes);
        if let Some(server) = &self.server {
            let least_mebibytes = major.least_mebibytes.unwrap_or(server.least_mebibytes);
            let empty_root = if major.may_have_pages { None } else { server.empty_root.clone() };
            let moved_data = major.moved_data.clone();
            contents.server = Some(Server { least_mebibytes, empty_root, moved_data, ..server.clone() });
        }
        let size = self.megabytes * 1_000_000;
        let variant = |lacks: &[String], size, sh| {
            Arc::new(Contents { lacks: lacks.to_vec(), size: Some(size), sh, ..contents.clone() })
        };
        Variants {
            usual: variant(&contents.lacks, size, contents.sh),
            alpine: variant(&self.alpine_lacks, size / SMALLER, ShellKind::Busybox),
            slim: variant(&[&self.slim_lacks[..], &contents.lacks].concat(), size / SMALLER, contents.sh),
        }
    }
}

/// By repository and major version. The empty version stands for all others.
static TABLE: LazyLock<Map<String, Map<String, Variants>>> = LazyLock::new(|| {
    let rows: Vec<Row> = serde_json::from_str(include_str!("table.json")).expect("the table of images is valid");
    let mut table = Map::default();
    for mut row in rows {
        row.majors.insert(String::new(), Major::default());
        for name in &row.names {
            let majors = row.majors.iter().map(|(version, major)| (version.clone(), row.variants(major)));
            table.insert(name.clone(), majors.collect());
        }
    }
    table
});

/// The last part of the repository, and the tag, which may be empty.
pub(super) fn name_and_tag(image: &str) -> (&str, &str) {
    let last = image.rsplit('/').next().and_then(|last| last.split('@').next()).unwrap_or(image);
    last.split_once(':').unwrap_or((last, ""))
}

/// Kubernetes' examples use these copies. Any other `busybox` may have another user.
const BUSYBOX_MIRRORS: [&str; 5] =
    ["registry.k8s.io/", "k8s.gcr.io/", "gcr.io/google_containers/", "gcr.io/google-containers/", "mirror.gcr.io/"];

/// The contents of a well-known image. Mirrors of official images count.
pub fn well_known(image: &str) -> Option<&'static Arc<Contents>> {
    let (name, tag) = name_and_tag(image);
    let is_mirror = name == "busybox" && BUSYBOX_MIRRORS.iter().any(|mirror| image.starts_with(mirror));
    let is_of_library = !image.contains('/') || is_mirror || image.contains("/library/") || is_official(image);
    // One row stands for the whole family. Its debug images have busybox.
    if image.starts_with("gcr.io/distroless/") && !tag.contains("debug") {
        return well_known("gcr.io/distroless");
    }
    let majors = if is_of_library { TABLE.get(name)? } else { TABLE.get(&repository(image))? };
    let variants = majors.get(tag.split(['.', '-']).next()?).or(majors.get(""))?;
    Some(if tag.contains("alpine") {
        &variants.alpine
    } else if tag.contains("slim") {
        &variants.slim
    } else {
        &variants.usual
    })
}

pub fn well_known_names() -> Vec<&'static str> {
    let mut names = Vec::from_iter(TABLE.keys().map(String::as_str));
    clustersim_base::Order::order(&mut names[..]);
    names
}
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_is_found_by_its_repository_and_variant() {
        for image in ["nginx", "docker.io/nginx:1.27", "mirror.example/library/nginx@sha256:00"] {
            assert_eq!(well_known(image).unwrap().ports, [80], "{image}");
        }
        assert_ne!(well_known("postgres:18.1").unwrap().volumes, well_known("postgres:17").unwrap().volumes);
        assert!(
            well_known("gcr.io/distroless/cc").unwrap().lacks("sh")
                && well_known("gcr.io/distroless/cc:debug").is_none()
        );
        assert!(well_known("shop.example/nginx").is_none());
        assert!(
            well_known("shop.example/hardened/busybox").is_none() && well_known("registry.k8s.io/busybox").is_some()
        );
        assert!(well_known("nginx").unwrap().lacks("wget") && !well_known("nginx:alpine").unwrap().lacks("wget"));
        assert!(well_known("python:3-slim").unwrap().lacks("curl") && !well_known("python:3").unwrap().lacks("curl"));
    }

    #[test]
    fn each_row_names_its_source() {
        let rows: Vec<serde_json::Value> = serde_json::from_str(include_str!("table.json")).unwrap();
        assert!(rows.iter().all(|row| row["source"].as_str().is_some_and(|source| source.contains('/'))));
    }
}
