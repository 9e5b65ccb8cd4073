//! The image of the payload as an archive in the format of `docker save`.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use clustersim_real::docker::image::{LIBRARIES, rootfs, tar};
use serde_json::json;
use sha2::{Digest, Sha256};

use super::ClusterOptions;
use super::undo::shell;

pub struct Image {
    pub name: String,
    pub pull_policy: &'static str,
}

/// Makes an image of this program, and runs the user's command with it.
pub fn load(options: &ClusterOptions) -> io::Result<Image> {
    let layer = rootfs(&std::env::current_exe()?, &fs::read_to_string("/proc/self/maps")?)?;
    let digest = String::from_iter(Sha256::digest(&layer).iter().map(|byte| format!("{byte:02x}")));
    let repository = options.repository.as_deref().unwrap_or("clustersim.invalid/payload");
    let name = format!("{repository}:{digest:.12}");
    let config = json!({
        "architecture": if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" },
        "os": "linux",
        "config": { "Env": [format!("LD_LIBRARY_PATH={LIBRARIES}")] },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{digest}")] },
    });
    let manifest = json!([{ "Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"] }]);
    let files = [
        ("layer.tar", layer),
        ("config.json", config.to_string().into()),
        ("manifest.json", manifest.to_string().into()),
    ];
    let archive = tempfile::Builder::new().suffix(".tar").tempfile()?;
    fs::write(&archive, tar(&BTreeMap::from(files.map(|(path, bytes)| (path.to_owned(), bytes)))))?;
    shell(&options.load_image, Path::new("."), &[("ARCHIVE", &archive.path().to_string_lossy()), ("IMAGE", &name)])?;
    Ok(Image { name, pull_policy: if options.repository.is_some() { "IfNotPresent" } else { "Never" } })
}
