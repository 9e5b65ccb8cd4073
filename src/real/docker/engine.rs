//! A client for Docker Engine (API version 1.41 and later).
//!
//! Every container, network and image that a run creates has labels: the user's folder for runs on
//! this machine, the run's block and the run's name. By these labels, later runs find and remove
//! what a killed run has left behind. Objects of live runs and of other programs are never removed.

use std::future::Future;
use std::io;
use std::path::Path;
use std::time::Duration as Span;

use bollard::models::{ImageSummary, NetworkCreateRequest};
use bollard::query_parameters::{
    CreateImageOptionsBuilder, ListContainersOptionsBuilder, ListImagesOptionsBuilder, ListNetworksOptionsBuilder,
    RemoveContainerOptionsBuilder, RemoveImageOptionsBuilder,
};
use bollard::{API_DEFAULT_VERSION, ClientVersion, Docker};
use clustersim_base::digest::stable_hash;
use futures_util::{StreamExt, future::join_all};
use tokio::runtime::{Builder, Runtime};

use crate::folder::{self, Folder};

/// Label for the user's folder for runs. Its value is a digest of the machine's name and the path.
const HOME: &str = "clustersim.home";
/// Label for the run's block of addresses.
const BLOCK: &str = "clustersim.block";
/// Label for the run's name.
pub(super) const RUN: &str = "clustersim.run";

/// How error messages name a container.
const CONTAINER: &str = "a container";

/// The oldest supported API version: that of the Docker Engine in Debian 12.
const OLDEST: &ClientVersion = &ClientVersion { major_version: 1, minor_version: 41 };
/// Timeout of a request in seconds (our choice). On a machine with ten times too much load,
/// starting a container takes some seconds.
const TIMEOUT_SECS: u64 = 60;
/// Timeout for connecting and agreeing on an API version (our choice).
const ANSWER_TIMEOUT: Span = Span::from_secs(5);

/// A connection to Docker Engine, with the threads that handle its requests.
pub struct Engine {
    pub docker: Docker,
    pub version: String,
    runtime: Runtime,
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

    pub fn all(&self) -> Vec<(String, String)> {
        [(HOME, self.home.clone()), (BLOCK, self.block.to_string()), (RUN, self.run.clone())]
            .map(|(key, value)| (key.to_owned(), value))
            .into()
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
pub struct Found {
    pub containers: Vec<(String, u8)>,
    pub networks: Vec<(String, u8)>,
    pub images: Vec<(String, u8)>,
}

impl Found {
    pub fn blocks(&self) -> Vec<u8> {
        let mut blocks: Vec<u8> =
            [&self.containers, &self.networks, &self.images].into_iter().flatten().map(|(_, block)| *block).collect();
        blocks.sort_unstable();
        blocks.dedup();
        blocks
    }
}

fn failed(what: &str, error: bollard::errors::Error) -> io::Error {
    io::Error::other(format!("{what}: {error}"))
}

impl Engine {
    /// Connects to the Docker Engine at this socket. Fails if it does not answer within 5 s.
    pub fn connect(socket: &Path) -> io::Result<Engine> {
        let runtime = Builder::new_multi_thread().worker_threads(2).thread_name("docker").enable_all().build()?;
        let (docker, version) = runtime.block_on(async {
            let negotiated = tokio::time::timeout(ANSWER_TIMEOUT, negotiated(socket)).await;
            negotiated.unwrap_or_else(|_| {
                Err(io::Error::new(
                    io::ErrorKind::TimedOut,
                    format!("Docker Engine does not answer at {}", socket.display()),
                ))
            })
        })?;
        Ok(Engine { docker, version, runtime })
    }

    pub fn wait<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(work)
    }

    pub fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(work);
    }

    /// Returns everything that runs of this user on this machine have created. With `run`, returns
    /// only what that run has created.
    pub fn ours(&self, run: Option<&str>) -> io::Result<Found> {
        let label = match run {
            Some(run) => format!("{RUN}={run}"),
            None => format!("{HOME}={}", home()),
        };
        let filters = [("label".to_owned(), vec![label])].into_iter().collect();
        let block = |labels: Option<&String>| labels.and_then(|block| block.parse().ok()).unwrap_or_default();
        self.wait(async {
            let options = ListContainersOptionsBuilder::new().all(true).filters(&filters).build();
            let containers = self
                .docker
                .list_containers(Some(options))
                .await
                .map_err(|error| failed("cannot list containers", error))?;
            let options = ListNetworksOptionsBuilder::new().filters(&filters).build();
            let networks = self
                .docker
                .list_networks(Some(options))
                .await
                .map_err(|error| failed("cannot list networks", error))?;
            let options = ListImagesOptionsBuilder::new().filters(&filters).build();
            let images =
                self.docker.list_images(Some(options)).await.map_err(|error| failed("cannot list images", error))?;
            let of_image = |image: ImageSummary| {
                let block = block(image.labels.get(BLOCK));
                let names = if image.repo_tags.is_empty() { vec![image.id] } else { image.repo_tags };
                names.into_iter().map(move |name| (name, block))
            };
            Ok(Found {
                containers: containers
                    .into_iter()
                    .filter_map(|one| Some((one.id?, block(one.labels.as_ref().and_then(|labels| labels.get(BLOCK))))))
                    .collect(),
                networks: networks
                    .into_iter()
                    .filter_map(|one| Some((one.id?, block(one.labels.as_ref().and_then(|labels| labels.get(BLOCK))))))
                    .collect(),
                images: images.into_iter().flat_map(of_image).collect(),
            })
        })
    }

    /// Removes the objects in `found` for whose block `which` returns true. Containers are removed
    /// first, because they use the networks and images. An object that no longer exists is not an
    /// error. After a failure the other objects are still removed, and the first error is returned.
    pub fn remove(&self, found: &Found, which: impl Fn(u8) -> bool) -> io::Result<()> {
        let ids = |list: &[(String, u8)]| {
            list.iter().filter(|(_, block)| which(*block)).map(|(id, _)| id.clone()).collect::<Vec<_>>()
        };
        let (containers, networks, images) = (ids(&found.containers), ids(&found.networks), ids(&found.images));
        self.wait(async {
            let mut outcome = Ok(());
            let mut note = |what: &str, result: Result<(), bollard::errors::Error>| {
                let Err(error) = result else { return };
                let gone = match &error {
                    bollard::errors::Error::DockerResponseServerError { status_code: 404, .. } => true,
                    // For a container, 409 means that its removal is in progress. For an image, it
                    // means that the image is in use.
                    bollard::errors::Error::DockerResponseServerError { status_code: 409, .. } => what == CONTAINER,
                    _ => false,
                };
                if !gone && outcome.is_ok() {
                    outcome = Err(failed(&format!("cannot remove {what}"), error));
                }
            };
            let removed = containers.iter().map(|id| async move {
                // This works for paused containers, too: Docker resumes them to kill them.
                let options = RemoveContainerOptionsBuilder::new().force(true).v(true).build();
                self.docker.remove_container(id, Some(options)).await
            });
            for result in join_all(removed).await {
                note(CONTAINER, result);
            }
            for id in &networks {
                note("a network", self.docker.remove_network(id).await);
            }
            for id in &images {
                let options = RemoveImageOptionsBuilder::new().force(true).build();
                note("an image", self.docker.remove_image(id, Some(options), None).await.map(drop));
            }
            outcome
        })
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
        let request = NetworkCreateRequest {
            name: name.to_owned(),
            driver: Some("bridge".to_owned()),
            labels: Some(labels.all().into_iter().collect()),
            // Containers of the run must not reach other machines.
            options: Some(
                [("com.docker.network.bridge.enable_ip_masquerade".to_owned(), "false".to_owned())]
                    .into_iter()
                    .collect(),
            ),
            ..NetworkCreateRequest::default()
        };
        self.wait(self.docker.create_network(request))
            .map(drop)
            .map_err(|error| failed("cannot create the run's network", error))
    }

    /// Creates the payload's image from a tar of its root folder.
    pub fn load(&self, name: &str, tag: &str, rootfs: Vec<u8>, labels: &Labels) -> io::Result<()> {
        let mut changes: Vec<String> =
            labels.all().into_iter().map(|(key, value)| format!("LABEL {key}={value}")).collect();
        changes.push(format!("ENV LD_LIBRARY_PATH={}", super::image::LIBRARIES));
        changes.push(format!("ENTRYPOINT [\"{}\",\"payload\"]", super::image::PROGRAM));
        let options = CreateImageOptionsBuilder::new().from_src("-").repo(name).tag(tag).changes(changes).build();
        self.wait(async {
            let mut progress =
                std::pin::pin!(self.docker.create_image(Some(options), Some(bollard::body_full(rootfs.into())), None));
            while let Some(line) = progress.next().await {
                line.map_err(|error| failed("cannot create the payload's image", error))?;
            }
            Ok(())
        })
    }
}

/// Connects with the newest API version that both sides support. Docker Engine rejects a client
/// that is newer than itself or much older, so this tries our newest and our oldest version.
async fn negotiated(socket: &Path) -> io::Result<(Docker, String)> {
    let mut refusal = None;
    for version in [API_DEFAULT_VERSION, OLDEST] {
        let docker = Docker::connect_with_unix(&socket.to_string_lossy(), TIMEOUT_SECS, version);
        let docker = docker.map_err(|error| failed("cannot connect to Docker Engine", error))?;
        match docker.negotiate_version().await {
            Ok(docker) => {
                let about = docker
                    .version()
                    .await
                    .map_err(|error| failed("cannot read the version of Docker Engine", error))?;
                let spoken = docker.client_version();
                let name = about.version.unwrap_or_default();
                return Ok((docker, format!("{name}, API {}.{}", spoken.major_version, spoken.minor_version)));
            }
            Err(error) => refusal = Some(failed(&socket.display().to_string(), error)),
        }
    }
    Err(refusal.unwrap_or_else(|| io::Error::other("no API version was tried")))
}
