//! Finds Kueue in the manifests of a cluster, and says which of its settings are not simulated.

use std::sync::Arc;

use clustersim_base::Map;
use clustersim_kueue::RELEASE;
use clustersim_kueue::jobs::{AdmissionNote, Installation};
use clustersim_kueue::setup::{Configuration, KueueKind, Setup, checks, configuration};
use clustersim_manifest::{Concern, InputError, Warning, suggestion};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};

use super::{GIVEN_NAMESPACES, Lowering};

impl Lowering<'_> {
    /// A cluster has Kueue if it has a ClusterQueue. A served one is left to the real Kueue.
    pub fn installation(&mut self) -> Option<Arc<Installation>> {
        let has_queue = self.objects.keys().any(|key| KueueKind::of(key.kind()) == Some(KueueKind::ClusterQueue));
        let installation = (has_queue && !self.is_served).then(|| {
            let configuration = self.kueue_configuration();
            Arc::new(Installation { setup: Setup::read(configuration, &mut self.objects.values().map(|it| &**it)) })
        });
        for object in Vec::from_iter(self.objects.values().filter(|_| installation.is_some()).cloned()) {
            self.doubt_queue(&object);
        }
        installation
    }

    /// Replaces the Workloads of a dump by notes on their jobs.
    pub fn take_over_admissions(&mut self, objects: &mut Vec<Arc<Object>>) {
        let is_workload = |object: &mut Arc<Object>| KueueKind::of(object.kind()) == Some(KueueKind::Workload);
        let workloads = Vec::from_iter(objects.extract_if(.., is_workload));
        let with_uids = objects.iter().enumerate().take_while(|_| !workloads.is_empty());
        let positions = Map::from_iter(with_uids.map(|(position, object)| (object.meta().uid.clone(), position)));
        for workload in workloads {
            let key = workload.key();
            self.objects.remove(&key);
            let owner = workload.meta().owner_references.first().and_then(|owner| positions.get(&owner.uid));
            if let Some(job) = owner.map(|position| &mut objects[*position]) {
                AdmissionNote::from_workload(&workload.to_json()).write_to(Arc::make_mut(job));
                self.objects.insert(job.key(), job.clone());
            } else if workload.field("status").has("admission") {
                self.doubt(&key, "imported", format!("{key} holds quota for a job that is not simulated"));
            }
            if workload.field("spec")["active"] == false {
                self.doubt(&key, "imported", format!("{key} is not active, which is not simulated"));
            }
        }
    }

    fn kueue_configuration(&mut self) -> Configuration {
        let Some(config_map) = self.objects.values().find(|object| configuration::is_in(object)).cloned() else {
            let message = "no manifest has the Configuration of Kueue: fair sharing and waitForPodsReady are off";
            self.assume("", message.to_owned());
            return Configuration::default();
        };
        let text = config_map.field("data")[configuration::KEY].text("");
        let parsed = clustersim_manifest::parse_manifests(configuration::KEY, text.as_bytes());
        let document =
            parsed.map_err(|error| error.message).map(|stream| stream.documents.first().map(|it| it.to_json()));
        match document.and_then(|document| Configuration::read(&document.unwrap_or_default())) {
            Ok(configuration) => {
                for gap in &configuration.gaps {
                    let message = format!("the Configuration of Kueue has {gap}, which is not simulated");
                    self.doubt(&config_map.key(), "data", message);
                }
                configuration
            }
            Err(why) => {
                let (file, place) = self.place_of_object(&config_map.key());
                let message = format!("the Configuration of Kueue is wrong: {why}");
                self.errors.push(InputError::new(&file, place, "data", message));
                Configuration::default()
            }
        }
    }

    /// Warns if an object can change the decisions of Kueue in a way that is not simulated.
    fn doubt_queue(&mut self, object: &Object) {
        let key = object.key();
        let (unknown, known) = checks::unknown_fields(object);
        for field in unknown {
            let near = suggestion(&field, known.iter().copied());
            let message = format!("{key} has spec.{field}, which the simulated Kueue {RELEASE} ignores{near}");
            self.doubt(&key, "spec", message);
        }
        if KueueKind::of(key.kind()) == Some(KueueKind::Workload) {
            self.doubt(&key, "kind", format!("{key} is written by hand, and only those of jobs are simulated"));
        }
        let has_defaults = |limit: &serde_json::Value| limit.has("default") || limit.has("defaultRequest");
        if key.kind() == Kind::LimitRange && object.to_json().list("spec.limits").iter().any(has_defaults) {
            self.doubt(&key, "spec", format!("the simulated Kueue does not count the default requests of {key}"));
        }
    }

    /// Makes the verdict unsure because of an object.
    pub fn doubt(&mut self, key: &Key, path: &str, message: String) {
        let (file, place) = self.place_of_object(key);
        let concern = Concern::Undecided(key.name().to_owned());
        self.warnings.push(Warning { concern, file, place, path: path.to_owned(), message });
    }

    fn place_of_object(&self, key: &Key) -> (String, Option<clustersim_manifest::Place>) {
        self.places.get(key).cloned().unwrap_or_else(|| (self.source.file.clone(), None))
    }

    /// Refuses the manifests that mean nothing to the scheduler alone.
    pub fn only_queues(&mut self) {
        let is_read = |object: &Object| Setup::reads(object.kind()) || configuration::is_in(object);
        let other = self.places.keys().find(|key| !is_read(&self.objects[*key])).cloned();
        let lacks_queues =
            self.kueue.is_none() && self.places.keys().any(|key| !GIVEN_NAMESPACES.contains(&key.name()));
        let (key, message) = match (other, self.places.keys().next()) {
            (Some(key), _) => (key.clone(), format!("{key} needs more than the scheduler")),
            (None, Some(key)) if lacks_queues => (key.clone(), "the manifests have no ClusterQueue".to_owned()),
            (None, _) => return,
        };
        let (file, place) = self.place_of_object(&key);
        let expected = "the queues of Kueue with their flavors, cohorts and Configuration, or no \"schedulerAlone\"";
        self.errors.push(InputError::new(&file, place, "", message).expecting(expected));
    }
}
