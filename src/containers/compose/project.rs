//! A project as Docker Compose understands it, after all files were merged.

use clustersim_base::{Duration, Order, SortedMap};
use clustersim_manifest::{Place, Warning};

use super::ports::Port;
use super::settings::Settings;
use super::startup::Startup;
use crate::docker::host::Condition;
use crate::docker::launch::Mounts;
use crate::docker::program::Conduct;
use crate::docker::signal::Signal;
use crate::docker::spec::{HealthCheck, Limits, RestartPolicy};

/// A project: the services of one or several Compose files.
#[derive(Clone, Debug, PartialEq)]
pub struct Project {
    /// The first part of the names of containers, networks and volumes.
    pub name: String,
    /// The files that were read, in order.
    pub files: Vec<String>,
    /// The services that `up` starts, in this order.
    pub services: Vec<Service>,
    /// The services whose profiles are not active.
    pub disabled: Vec<Disabled>,
    /// The networks that services use.
    pub networks: Vec<Resource>,
    /// The volumes that services use by name.
    pub volumes: Vec<Resource>,
    /// What to simulate, from the section `x-sim`.
    pub settings: Settings,
    pub warnings: Vec<Warning>,
    /// All of it as one Compose file, without the values of variables that a run doesn't need.
    pub resolved: serde_json::Value,
    /// The variables whose value came from the shell.
    pub from_shell: Vec<String>,
    /// The variables whose values a run needs, such as the tag of an image. `resolved` has them.
    pub kept_variables: Vec<String>,
}

/// A network or a volume.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Resource {
    /// The name in the file.
    pub key: String,
    /// The name on the host.
    pub name: String,
    /// It must exist; `up` doesn't create it.
    pub external: bool,
}

/// A service that `up` leaves out.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub struct Disabled {
    pub name: String,
    pub profiles: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Service {
    pub name: String,
    pub place: Option<Place>,
    /// `None` if only `build` is given. Docker Compose then names the image after the project.
    pub image: Option<String>,
    /// The folder with the Dockerfile.
    pub build: Option<String>,
    /// The official image that the Dockerfile begins with, if it does.
    pub base_image: Option<String>,
    pub container_name: Option<String>,
    /// The number of containers, from `scale` or `deploy.replicas`.
    pub replicas: u32,
    /// Sorted by name. Includes what `links`, `volumes_from` and `network_mode` imply.
    pub depends_on: Vec<Dependency>,
    pub health: Health,
    pub restart: RestartPolicy,
    pub stop_signal: Option<Signal>,
    pub stop_grace_period: Option<Duration>,
    pub init: bool,
    pub limits: Limits,
    pub ports: Vec<Port>,
    /// The names of its networks on the host, the main one first; or a mode such as `host`.
    pub networks: Vec<String>,
    /// The words of `entrypoint` and `command`. `None` if both are those of the image.
    pub command: Option<Vec<String>>,
    /// The variables without which its command or health check cannot be simulated: `NAME=VALUE`.
    pub environment: Vec<String>,
    pub working_dir: String,
    pub mounts: Mounts,
    /// What its containers do, if the file says so.
    pub conduct: Option<Conduct>,
    pub startup: Startup,
}

impl Service {
    /// The name of its image in the project with this name.
    pub fn image_in(&self, project: &str) -> String {
        self.image.clone().unwrap_or_else(|| format!("{project}-{}", self.name))
    }

    /// The image whose command and entrypoint apply unless the service has its own.
    pub fn inherited_image(&self) -> Option<&str> {
        if self.build.is_some() { self.base_image.as_deref() } else { self.image.as_deref() }
    }

    /// The service in `network_mode: service:NAME`.
    pub fn network_owner(&self) -> Option<&str> {
        self.networks.first()?.strip_prefix("service:")
    }
}

/// The health check of a service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Health {
    /// The file has no test, but the image may have one; that is unknown without the image. The
    /// timings are those of the file or Docker's defaults.
    OfImage(HealthCheck),
    /// The file turns the image's check off.
    Off,
    Check(HealthCheck),
}

/// What must happen before a service is started.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Dependency {
    pub service: String,
    pub condition: Condition,
    /// If false, the service is started even if the dependency is missing or fails.
    pub required: bool,
    /// `docker compose restart` of the dependency restarts this service, too.
    pub restart: bool,
    pub place: Option<Place>,
}

impl Project {
    /// Sorts the services by the order of starting, and by name. The order of the files has no
    /// effect, since they can include each other.
    pub fn sort(&mut self) {
        self.services.order_by(|a, b| a.name.cmp(&b.name));
        let steps = self.steps();
        let mut numbered: Vec<_> = steps.into_iter().zip(std::mem::take(&mut self.services)).collect();
        numbered.order_by_key(|(step, _)| *step);
        self.services = numbered.into_iter().map(|(_, service)| service).collect();
    }

    pub fn service(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|service| service.name == name)
    }

    /// The names of a service's containers: `shop-web-1`, or the name that the file gives.
    pub fn containers(&self, service: &Service) -> Vec<String> {
        match &service.container_name {
            Some(name) => vec![name.clone()],
            None => (1..=service.replicas).map(|number| format!("{}-{}-{number}", self.name, service.name)).collect(),
        }
    }

    /// The services in the order in which `up` starts them if nothing fails. Those of one step have
    /// all their dependencies in earlier steps, and are started at the same time.
    pub fn start_order(&self) -> Vec<Vec<&str>> {
        let mut steps: SortedMap<usize, Vec<&str>> = SortedMap::new();
        for (step, service) in self.steps().into_iter().zip(&self.services) {
            steps.entry(step).or_default().push(&service.name);
        }
        steps.into_values().collect()
    }

    /// For each service, the indexes of those that name it as a dependency.
    fn direct_dependents(&self) -> Vec<Vec<usize>> {
        let index: SortedMap<&str, usize> = self.services.iter().map(|it| it.name.as_str()).zip(0..).collect();
        let mut dependents = vec![Vec::new(); self.services.len()];
        for (at, service) in self.services.iter().enumerate() {
            for needed in service.depends_on.iter().filter_map(|it| index.get(it.service.as_str())) {
                dependents[*needed].push(at);
            }
        }
        dependents
    }

    /// For each service, the length of the longest chain of its dependencies.
    fn steps(&self) -> Vec<usize> {
        let dependents = self.direct_dependents();
        let mut awaited = vec![0; dependents.len()];
        dependents.iter().flatten().for_each(|at| awaited[*at] += 1);
        let mut ready: Vec<usize> = (0..awaited.len()).filter(|at| awaited[*at] == 0).collect();
        let mut steps = vec![0; dependents.len()];
        while let Some(needed) = ready.pop() {
            for &at in &dependents[needed] {
                steps[at] = steps[at].max(steps[needed] + 1);
                awaited[at] -= 1;
                ready.extend((awaited[at] == 0).then_some(at));
            }
        }
        assert!(awaited.iter().all(|count| *count == 0), "a loaded project has no cycle of dependencies");
        steps
    }
}
