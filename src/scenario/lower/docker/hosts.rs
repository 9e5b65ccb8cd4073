//! Lowers the names of Docker hosts, and the registries that they share.

use std::sync::Arc;

use clustersim_base::{Name, SortedMap, SortedSet, Time};
use clustersim_containers::docker::client::command::Verb;
use clustersim_containers::docker::host::Act;
use clustersim_containers::docker::hosts::on_host;
use clustersim_containers::docker::images::command::ImageCommand;
use clustersim_containers::docker::images::workdir::{Cost, WorkFile};
use clustersim_containers::docker::images::{ImageClaim, ImagePlan};
use clustersim_manifest::short;
use clustersim_objects::image_reference::{DEFAULT_HOST, canonical, host, is_official, repository};
use clustersim_protocol::wire::MachineId;
use clustersim_simulator::docker::{HostFault, SharedImages};
use clustersim_simulator::engine::plan;
use clustersim_simulator::models::registry::Trouble;

use super::beside::container_name;
use super::files::MAX_SIZE;
use crate::file::{self, DockerHost, DockerImageClaim, Images, Scenario, StepCost};
use crate::lower::{Lowering, at};

const MAX_HOSTS: usize = 100;
/// The most commands about images. Each looks at all images of its host.
const MAX_COMMANDS: usize = 1000;
/// 1 Gbit/s in bytes per second (ours).
const BANDWIDTH: u64 = 125_000_000;
/// `max-download-attempts` of Docker Engine (moby `daemon/config/config.go`).
const DOWNLOAD_ATTEMPTS: u64 = 5;

/// The command of a step.
pub struct Typed {
    pub at: Time,
    /// The index of its host.
    pub host: usize,
    pub act: Act,
    /// The path of its field.
    pub path: String,
}

impl Typed {
    fn verb(&self) -> Option<&Verb> {
        if let Act::Command(command) = &self.act { Some(&command.verb) } else { None }
    }

    pub fn image_command(&self) -> Option<&ImageCommand> {
        if let Verb::Image(command) = self.verb()? { Some(command) } else { None }
    }
}

/// The index of the host in `HOST/NAME`, and the name. A single host may have no name.
pub fn split_host<'a>(name: &'a str, hosts: &[Name]) -> Option<(usize, &'a str)> {
    hosts.iter().enumerate().find_map(|(at, host)| Some((at, name.strip_prefix(on_host(host, "").as_str())?)))
}

/// The tags that commands create, and the repositories that they build for or push to. A repository
/// of Docker itself stays public if a Dockerfile is based on it.
fn own_names(typed: &[Typed], files: &SortedMap<String, WorkFile>) -> SortedSet<String> {
    let lines = files.values().filter_map(WorkFile::text).flat_map(str::lines);
    let from = lines.filter(|line| line.trim_start().to_ascii_uppercase().starts_with("FROM"));
    let bases: SortedSet<String> =
        from.flat_map(str::split_whitespace).filter(|name| is_official(name)).map(repository).collect();
    let mut own = SortedSet::new();
    for command in typed.iter().filter_map(Typed::image_command) {
        own.extend(command.new_names().iter().map(|name| canonical(name)));
        if let ImageCommand::Push { name, .. } = command {
            own.extend((!is_official(name)).then(|| repository(name)));
        } else if let ImageCommand::Build(build) = command {
            own.extend(build.tags.iter().map(|tag| repository(tag)).filter(|name| !bases.contains(name)));
        }
    }
    own
}

/// Every word that may name an image. It can stand anywhere in a command or a Dockerfile.
fn possible_names<'a>(
    scenario: &'a Scenario,
    written: &'a DockerHost,
    files: &'a SortedMap<String, WorkFile>,
) -> impl Iterator<Item = &'a str> {
    let texts =
        scenario.steps.iter().filter_map(|step| step.run.as_deref()).chain(files.values().filter_map(WorkFile::text));
    let listed = written.images.iter().flat_map(|images| images.list.keys().map(String::as_str));
    texts.flat_map(|text| text.split([' ', '\n', '=', '"', '\''])).chain(listed)
}

impl Lowering<'_> {
    /// Refuses an image that is expected to be missing and that nothing names, as after a typo.
    pub fn unknown_images(
        &mut self,
        scenario: &Scenario,
        written: &DockerHost,
        plan: &ImagePlan,
        of_compose: &[String],
        hosts: &[Name],
    ) {
        for (index, claim) in scenario.expectations.iter().enumerate() {
            let missing = claim.image.as_ref().filter(|claim| claim.missing);
            let Some((_, image)) = missing.and_then(|claim| split_host(&claim.name, hosts)) else { continue };
            let names = || possible_names(scenario, written, &plan.files).chain(of_compose.iter().map(String::as_str));
            let wanted = canonical(image);
            if !names().any(|name| canonical(name) == wanted) {
                let message = format!("no step, file or service names {}, so it is always missing", short(image));
                self.error(&format!("expectations[{index}].image.name"), message, |error| {
                    error.suggesting(image, names())
                });
            }
        }
    }

    /// The names of the hosts. There is at least one, whose name may be empty.
    pub fn host_names(&mut self, written: &DockerHost) -> Vec<Name> {
        if written.hosts.len() > MAX_HOSTS {
            self.error("docker.hosts", "there are too many hosts".to_owned(), |error| {
                error.expecting(format!("at most {MAX_HOSTS}"))
            });
        }
        let mut names: Vec<Name> = Vec::new();
        for (index, name) in written.hosts.iter().take(MAX_HOSTS).enumerate() {
            let path = format!("docker.hosts[{index}]");
            if name.is_empty() || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter)) {
                self.error(&path, format!("\"{}\" is not a name for a host", short(name)), |error| {
                    error.expecting("letters, digits, \"-\", \"_\" and \".\"")
                });
            } else if names.contains(&Name::new(name)) {
                self.error(&path, format!("two hosts are named {}", short(name)), |error| error);
            }
            names.push(Name::new(name));
        }
        if names.is_empty() { vec![Name::default()] } else { names }
    }

    fn host_named(&mut self, name: &str, path: &str, hosts: &[Name]) -> Option<usize> {
        let found = hosts.iter().position(|host| *host == *name);
        if found.is_none() {
            self.error(path, format!("\"{}\" is not in docker.hosts", short(name)), |error| {
                error.suggesting(name, hosts.iter().map(Name::as_str))
            });
        }
        found
    }

    pub fn host_of_step(&mut self, name: Option<&str>, path: &str, hosts: &[Name]) -> Option<usize> {
        match name {
            Some(name) => self.host_named(name, &at(path, "host"), hosts),
            None if hosts.len() == 1 => Some(0),
            None => {
                let example = format!("for example \"host\": \"{}\"", hosts[0]);
                self.error(path, "the host is missing".to_owned(), |error| error.expecting(example));
                None
            }
        }
    }

    /// Splits `HOST/NAME`, and reports an error if there is no such host.
    pub fn on_a_host<'a>(&mut self, name: &'a str, hosts: &[Name], path: &str) -> Option<(usize, &'a str)> {
        let found = split_host(name, hosts);
        if found.is_none() {
            self.error(path, format!("{} does not begin with a host", short(name)), |error| {
                error.expecting(format!("HOST/NAME, with a host of docker.hosts such as {}", hosts[0]))
            });
        }
        found
    }

    /// The indexes of the hosts that a fault hits.
    pub fn hosts_of_fault(&mut self, fault: &file::Fault, path: &str, hosts: &[Name]) -> Vec<usize> {
        if let Some(change) = &fault.behaviour {
            return Vec::from_iter(
                self.on_a_host(container_name(&change.workload), hosts, &at(&at(path, "behaviour"), "workload"))
                    .map(|(host, _)| host),
            );
        }
        if let Some(crash) = &fault.container_crash {
            let found = self.on_a_host(container_name(&crash.workload), hosts, &at(path, "containerCrash.workload"));
            return found.map(|(host, _)| host).into_iter().collect();
        }
        if let Some(names) = &fault.kill {
            let (engines, path) = (Vec::from_iter(hosts.iter().map(|host| on_host(host, "engine"))), at(path, "kill"));
            let found: Vec<_> = names.iter().filter_map(|name| engines.iter().position(|it| **it == **name)).collect();
            if found.len() < names.len().max(1) {
                self.error(&path, "only the engine of a Docker host can be killed".to_owned(), |error| {
                    error.expecting(format!("for example [\"{}\"]", engines[0]))
                });
            }
            return found;
        }
        let Some(places) = fault.power_loss.as_ref().or(fault.reboot.as_ref()) else { return Vec::new() };
        let machines = if hosts[0].is_empty() { Vec::new() } else { places.machines.clone() };
        let names_only_hosts = *places == file::Places { machines, ..file::Places::default() };
        if hosts.len() == 1 && !names_only_hosts {
            self.error(path, "there is only one machine".to_owned(), |error| {
                error.expecting("\"powerLoss\": {} or \"reboot\": {}")
            });
        } else if hosts.len() > 1 && (!names_only_hosts || places.machines.is_empty()) {
            self.error(path, "the fault must name its hosts, and nothing else".to_owned(), |error| {
                error.expecting(format!("for example {{ \"machines\": [\"{}\"] }}", hosts[0]))
            });
        } else if !places.machines.is_empty() {
            return places.machines.iter().filter_map(|name| self.host_named(name, path, hosts)).collect();
        }
        vec![0]
    }

    /// Lowers a fault of the registry.
    pub fn registry_fault(&mut self, fault: &file::Fault, path: &str, has_images: bool) -> Option<HostFault> {
        let (begins, lasts) = self.fault_times(fault, path);
        self.require_images(has_images, path);
        let draft = self.drafts(fault, path, lasts).pop()?;
        let description = fault.description.clone().unwrap_or_else(|| draft.description());
        let (on, trouble) = if let plan::Fault::RegistryDown(down) = draft.fault {
            (down.on, Trouble::Down)
        } else if let plan::Fault::RegistrySlow(slow) = draft.fault {
            (slow.on, Trouble::Slow(slow.bandwidth))
        } else if let plan::Fault::RegistryUnauthorized(refusing) = draft.fault {
            (refusing.on, Trouble::Unauthorized)
        } else if let plan::Fault::ImageMissing(missing) = draft.fault {
            return Some(HostFault {
                recovery: Some("the registry has the image again"),
                missing_image: Some(missing.image),
                ..HostFault::new(description, begins, lasts)
            });
        } else {
            return None;
        };
        let (recovery, trouble) = (Some("the registry works again"), Some((on.0, trouble)));
        Some(HostFault { recovery, trouble, ..HostFault::new(description, begins, lasts) })
    }

    pub fn require_images(&mut self, has_images: bool, path: &str) {
        if !has_images {
            self.error(path, "the host is assumed to have every image".to_owned(), |error| {
                error.expecting("\"images\": {} in \"docker\", or a step such as \"docker pull\"")
            });
        }
    }

    /// What the hosts need to manage images, if they do, and their registries.
    pub fn docker_images(
        &mut self,
        scenario: &Scenario,
        written: &DockerHost,
        typed: &[Typed],
        hosts: usize,
    ) -> (Option<Arc<ImagePlan>>, SharedImages) {
        let commands = || typed.iter().filter_map(Typed::image_command);
        let is_asked = written.images.is_some()
            || !written.hosts.is_empty()
            || written.files.is_some()
            || scenario.cluster.is_some()
            || self.is_served;
        if !is_asked && !commands().any(ImageCommand::needs_images) {
            return (None, SharedImages::default());
        }
        if let Some(step) = typed.iter().filter(|step| step.image_command().is_some()).nth(MAX_COMMANDS) {
            self.error(&step.path, "too many steps manage images".to_owned(), |error| {
                error.expecting(format!("at most {MAX_COMMANDS}"))
            });
            return (Some(Arc::default()), SharedImages::default());
        }
        let usual = Images::default();
        let images =
            scenario.cluster.as_ref().map(|cluster| &cluster.images).or(written.images.as_ref()).unwrap_or(&usual);
        if images.disk.is_some() && scenario.cluster.is_none() {
            self.error("docker.images.disk", "this field needs a cluster".to_owned(), |error| error);
        }
        let mut catalog = self.images(images);
        let sizes = catalog.sizes.keys().chain(catalog.tags.0.keys()).map(|name| catalog.index(name));
        if catalog.default_size > MAX_SIZE
            || sizes.into_iter().any(|index| index.blobs().any(|blob| blob.size.max(blob.unpacked) > MAX_SIZE))
        {
            self.error("docker.images", "a layer is too large".to_owned(), |error| error.expecting("at most 1Pi"));
        }
        catalog.downloads_per_node = true;
        catalog.download_attempts = images.max_download_attempts.unwrap_or(DOWNLOAD_ATTEMPTS);
        let files = self.docker_files(written, typed);
        let mut used: SortedSet<String> =
            possible_names(scenario, written, &files).map(|name| host(name).to_owned()).collect();
        used.insert(DEFAULT_HOST.to_owned());
        if written.compose.is_some() || self.is_served || scenario.cluster.is_some() {
            used.extend(images.registries.keys().cloned());
        }
        self.add_servers(images, &used, &mut catalog);
        for mirror in catalog.servers.iter_mut().filter_map(|server| server.mirror.as_mut()) {
            mirror.machines = (0..hosts as u32).map(MachineId).collect();
        }
        let own = own_names(typed, &files);
        let cost = |(text, cost): (&String, &StepCost)| {
            (text.clone(), Cost { takes: cost.takes.map(|span| span.0), size: cost.unpacked_size.map(|size| size.0) })
        };
        let costs = written.costs.iter().map(cost).collect();
        let plan = ImagePlan {
            stated: catalog.stated.clone(),
            files,
            costs,
            disk_rate: catalog.unpack_rate,
            start: self.start,
        };
        let bandwidth = written.bandwidth.map_or(BANDWIDTH, |bandwidth| bandwidth.0);
        let field = if scenario.cluster.is_some() { "cluster.images" } else { "docker.images" };
        (Some(Arc::new(plan)), SharedImages { field, catalog: Arc::new(catalog), bandwidth, own, troubles: Vec::new() })
    }

    pub fn image_claim(
        &mut self,
        written: &DockerImageClaim,
        (hosts, has_images): (&[Name], bool),
        path: &str,
    ) -> Option<ImageClaim> {
        self.require_images(has_images, path);
        if written.missing && written.same_as.is_some() {
            self.error(path, "the condition never holds".to_owned(), |error| {
                error.expecting("only one of \"missing\" and \"sameAs\"")
            });
        }
        let mut spelled = |name: &str, field: &str| {
            let (host, image) = self.on_a_host(name, hosts, &at(path, field))?;
            self.image_name(image, &at(path, field));
            if image.contains('@') {
                self.error(&at(path, field), "the name has a digest".to_owned(), |error| error.expecting("a tag"));
            }
            Some(on_host(&hosts[host], &canonical(image)))
        };
        let same_as = written.same_as.as_ref().and_then(|name| spelled(name, "sameAs"));
        Some(ImageClaim { name: spelled(&written.name, "name")?, is_missing: written.missing, same_as })
    }
}
