//! A connection to Docker Engine (API version 1.41 and later), and the objects that runs create
//! there.
//!
//! Every container, network and image that a run creates has labels: the user's folder for runs on
//! this machine, the run's block and the run's name. By these labels, later runs find and remove
//! what a killed run has left behind. Objects of live runs and of other programs are never removed.

use std::io;
use std::path::Path;
use std::time::Duration as Span;

use clustersim_base::digest::stable_hash;
use serde_json::{Value, json};

use super::client::{Body, DockerClient, Error};
use crate::folder::{self, Folder};
use crate::threads;

/// Label for the user's folder for runs. Its value is a digest of the machine's name and the path.
const HOME: &str = "clustersim.home";
/// Label for the run's block of addresses.
const BLOCK: &str = "clustersim.block";
/// Label for the run's name.
pub(super) const RUN: &str = "clustersim.run";

/// The path that lists containers.
pub(super) const CONTAINERS: &str = "/containers/json";

/// Timeout for connecting and agreeing on an API version (our choice).
const ANSWER_TIMEOUT: Span = Span::from_secs(5);

/// A connection to Docker Engine. Dropping it ends all requests and streams that are still open.
pub struct DockerEngine {
    pub(super) docker: DockerClient,
    pub version: String,
}

pub(super) struct Features {
    /// Whether the engine can limit and pause containers. Without root, it needs control groups of
    /// version 2 that systemd delegates.
    pub has_cgroups: bool,
    /// See [`super::relay`].
    pub needs_relays: bool,
}

/// The labels of everything that a run creates.
#[derive(Clone, Debug)]
pub struct Labels {
    pub home: String,
    pub block: u8,
    pub run: String,
}

impl Labels {
    /// The labels of the run that owns this folder. `token` is random and makes the run's name
    /// unique.
    pub fn new(folder: &Folder, token: u128) -> Labels {
        let run = format!("{}-{:012x}", folder.block(), stable_hash(&token) & 0xffff_ffff_ffff);
        Labels { home: home(), block: folder.block(), run }
    }

    pub fn all(&self) -> [(&'static str, String); 3] {
        [(HOME, self.home.clone()), (BLOCK, self.block.to_string()), (RUN, self.run.clone())]
    }
}

/// Identifies this user's folder for runs on this machine. The path alone is not enough: several
/// machines, or containers with their own file systems, may share one Docker Engine. The same path
/// then names different folders, and a run that has no lock in one of them may be alive in another.
fn home() -> String {
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("{:016x}", stable_hash(&(machine.trim(), folder::home().to_string_lossy())))
}

/// Containers, networks and images that runs have created, by id or image name. Each has the block
/// of its run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Leftovers {
    pub containers: Vec<(String, u8)>,
    pub networks: Vec<(String, u8)>,
    pub images: Vec<(String, u8)>,
}

impl Leftovers {
    pub fn blocks(&self) -> Vec<u8> {
        let mut blocks: Vec<u8> =
            [&self.containers, &self.networks, &self.images].into_iter().flatten().map(|(_, block)| *block).collect();
        blocks.sort_unstable();
        blocks.dedup();
        blocks
    }
}

fn failed(what: &str, error: Error) -> io::Error {
    io::Error::other(format!("{what}: {error}"))
}

/// The elements of a JSON array. Docker sends null for some empty arrays.
pub(super) fn elements(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// Lists the objects at `path` that have a label (`KEY=VALUE`), including stopped containers.
pub(super) fn list(docker: &DockerClient, path: &str, label: &str) -> Result<Value, Error> {
    let all = if path == CONTAINERS { "true" } else { "false" };
    docker.get(path, &[("all", all), ("filters", &json!({ "label": [label] }).to_string())])
}

/// Removes a container with its volumes. Docker resumes a paused container to kill it.
pub(super) fn remove_container(docker: &DockerClient, name: &str) -> Result<Value, Error> {
    docker.call("DELETE", &format!("/containers/{name}"), &[("force", "true"), ("v", "true")], Body::Empty)
}

impl DockerEngine {
    /// Connects to the Docker Engine at this socket. Fails if it does not answer within 5 s.
    pub fn connect(socket: &Path) -> io::Result<DockerEngine> {
        let (mut docker, shown) = (DockerClient::new(socket), socket.display());
        match docker.negotiate(ANSWER_TIMEOUT) {
            Ok(version) => Ok(DockerEngine { docker, version }),
            Err(Error::TimedOut) => {
                Err(io::Error::new(io::ErrorKind::TimedOut, format!("Docker Engine does not answer at {shown}")))
            }
            Err(_) if !socket.exists() => {
                Err(io::Error::other(format!("cannot connect to Docker Engine: Socket not found: {shown}")))
            }
            Err(error) => Err(failed(&shown.to_string(), error)),
        }
    }

    pub(super) fn features(&self) -> io::Result<Features> {
        let info = self.docker.get("/info", &[]).map_err(|error| failed("cannot read the engine's features", error))?;
        // Rootless Podman reports the features of the kernel, which it may not use with version 1.
        let is_forbidden = info["Rootless"] == true && info["CgroupVersion"] == "1";
        Ok(Features {
            has_cgroups: info["MemoryLimit"] == true && !is_forbidden,
            needs_relays: elements(&info["SecurityOptions"]).any(|option| option == "name=rootless"),
        })
    }

    /// Returns everything that runs of this user on this machine have created. With `run`, returns
    /// only what that run has created.
    pub fn ours(&self, run: Option<&str>) -> io::Result<Leftovers> {
        let label = match run {
            Some(run) => format!("{RUN}={run}"),
            None => format!("{HOME}={}", home()),
        };
        let find = |what: &str, path: &str| -> io::Result<Vec<(String, u8)>> {
            let listed =
                list(&self.docker, path, &label).map_err(|error| failed(&format!("cannot list {what}"), error))?;
            let mut found = Vec::new();
            for one in elements(&listed) {
                let block = one["Labels"][BLOCK].as_str().and_then(|block| block.parse().ok()).unwrap_or_default();
                // Only images have tags. Older engines list a placeholder for an image without one.
                let tags: Vec<&Value> = elements(&one["RepoTags"]).filter(|tag| *tag != "<none>:<none>").collect();
                let names = if tags.is_empty() { vec![&one["Id"]] } else { tags };
                found.extend(names.into_iter().filter_map(|name| Some((name.as_str()?.to_owned(), block))));
            }
            Ok(found)
        };
        Ok(Leftovers {
            containers: find("containers", CONTAINERS)?,
            networks: find("networks", "/networks")?,
            images: find("images", "/images/json")?,
        })
    }

    /// Removes the objects in `found` for whose block `which` returns true. Containers are removed
    /// first, because they use the networks and images. An object that no longer exists is not an
    /// error. After a failure the other objects are still removed, and the first error is returned.
    pub fn remove(&self, found: &Leftovers, which: impl Fn(u8) -> bool) -> io::Result<()> {
        let ids = |list: &[(String, u8)]| {
            list.iter().filter(|(_, block)| which(*block)).map(|(id, _)| id.clone()).collect::<Vec<_>>()
        };
        let mut errors = Vec::new();
        let mut note = |what: &str, harmless: &[u16], result: Result<Value, Error>| match result {
            Err(Error::Status(status, _)) if harmless.contains(&status) => {}
            Err(error) => errors.push(failed(&format!("cannot remove {what}"), error)),
            Ok(_) => {}
        };
        for result in threads::for_all(&ids(&found.containers), |id| remove_container(&self.docker, id)) {
            // For a container, 409 means that its removal is in progress. For an image, it means
            // that the image is in use.
            note("a container", &[404, 409], result);
        }
        for id in ids(&found.networks) {
            note("a network", &[404], self.docker.call("DELETE", &format!("/networks/{id}"), &[], Body::Empty));
        }
        for id in ids(&found.images) {
            let path = format!("/images/{id}");
            note("an image", &[404], self.docker.call("DELETE", &path, &[("force", "true")], Body::Empty));
        }
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// Removes what runs have left behind if `dead` returns true for their block. Returns these
    /// blocks.
    pub fn clean(&self, dead: impl Fn(u8) -> bool) -> io::Result<Vec<u8>> {
        let found = self.ours(None)?;
        let blocks: Vec<u8> = found.blocks().into_iter().filter(|block| dead(*block)).collect();
        self.remove(&found, |block| blocks.contains(&block))?;
        Ok(blocks)
    }

    /// Creates a bridge network for the run.
    pub fn make_network(&self, name: &str, labels: &Labels) -> io::Result<()> {
        let request = json!({
            "Name": name,
            "Driver": "bridge",
            "Labels": Value::from_iter(labels.all()),
            // Containers of the run must not reach other machines. Podman ignores the second
            // option.
            "EnableIPv6": false,
            "Options": { "com.docker.network.bridge.enable_ip_masquerade": "false" },
        });
        let made = self.docker.call("POST", "/networks/create", &[], Body::Json(request));
        made.map(drop).map_err(|error| failed("cannot create the run's network", error))
    }

    /// Creates the payload's image from a tar of its root folder.
    pub fn load(&self, name: &str, tag: &str, rootfs: &[u8], labels: &Labels) -> io::Result<()> {
        let mut changes = labels.all().map(|(key, value)| format!("LABEL {key}={value}")).to_vec();
        for (name, value) in [("LD_LIBRARY_PATH", super::image::LIBRARIES), crate::children::SMALL_PAGES] {
            changes.push(format!("ENV {name}={value}"));
        }
        changes.push(format!("ENTRYPOINT [\"{}\",\"payload\"]", super::image::PROGRAM));
        // Podman 4 ignores the parameter `tag`.
        let reference = format!("{name}:{tag}");
        let mut query = vec![("fromSrc", "-"), ("repo", &reference)];
        query.extend(changes.iter().map(|change| ("changes", change.as_str())));
        let loaded = self.docker.stream("POST", "/images/create", &query, Body::Tar(rootfs), &mut drop);
        loaded.map_err(|error| failed("cannot create the payload's image", error))
    }
}

impl Drop for DockerEngine {
    fn drop(&mut self) {
        self.docker.close();
    }
}
