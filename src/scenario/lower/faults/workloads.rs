//! The faults that last, and that concern one workload or one image.

use std::sync::Arc;

use clustersim_base::{Duration, Name};
use clustersim_manifest::Concern;
use clustersim_objects::{Key, Kind, Reference, image_reference};
use clustersim_simulator::engine::plan::{self, Containers, Registry};
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Draft, Written};
use crate::file;
use crate::lower::behaviours::completed;
use crate::lower::workload::workloads_and_pods;
use crate::lower::{Lowering, at};

/// Another behaviour of a workload.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewBehaviour {
    /// The workload, such as a Deployment, or the bare Pod.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// Like an entry of `behaviours`, which it replaces as a whole. Only `calls`, `needs` and
    /// the use of the API stay if they are not given.
    pub becomes: Box<file::Behaviour>,
}

/// Pods that are not ready.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Unready {
    /// The workload, such as a Deployment, or the bare Pod.
    pub workload: String,
    /// The namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
    /// The number of running pods, lowest names first. Default: all, and later ones too.
    #[serde(default)]
    #[schemars(range(min = 1))]
    pub count: Option<u64>,
}

/// The workload of a fault. With its kind, it may be one that a client has yet to create.
fn workload(
    name: &str,
    namespace: &Option<String>,
    path: &str,
    scenario: &mut Lowering<'_>,
) -> Option<(Key, Containers)> {
    let reference = Reference::parse(name).filter(|reference| reference.kind.is_some());
    let is_new = |live: &mut Vec<Key>| reference.is_some_and(|it| live.iter().all(|key| key.name() != it.name));
    let live = scenario.workloads_of_clients.take_if(is_new);
    let key = scenario.workload_key(name, namespace, &at(path, "workload"), &workloads_and_pods());
    scenario.workloads_of_clients = scenario.workloads_of_clients.take().or(live);
    let pod = key.as_ref().filter(|key| key.kind() == Kind::Pod).and_then(|key| scenario.objects.get(key));
    if let Some(warning) = pod.and_then(|pod| Containers::refusal_of(pod)) {
        scenario.warn(Concern::Mistake, &at(path, "workload"), warning);
    }
    let on = |key: &Key| Containers { namespace: key.namespace().into(), workload: key.name().into(), count: None };
    key.inspect(|key| scenario.warn_of_namesakes(key, &at(path, "workload"))).map(|key| (key.clone(), on(&key)))
}

impl Written for plan::NewBehaviour {
    type Form = NewBehaviour;

    const ABOUT: &'static str = "A workload has another behaviour. `cpu`, `memory`, `serviceTime`, `serving`, \
        `errorRate` and `calls` apply to its running containers at once, and the other fields from their next start.";

    const EXAMPLES: &'static [&'static str] =
        &["{ at: 4m, behaviour: { workload: web, becomes: { cpu: { constant: 2 } } } }"];

    fn lower(form: &NewBehaviour, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let Some((key, on)) = workload(&form.workload, &form.namespace, path, scenario) else { return Vec::new() };
        let path = at(path, "becomes");
        if form.becomes.readiness_gates.is_some() {
            let message = "only an entry of \"behaviours\" can set readiness gates".to_owned();
            scenario.error(&at(&path, "readinessGates"), message, |error| error);
        }
        let name = format!("{}/{}/{}", key.kind().resource(), key.namespace(), key.name());
        let behaviour = Arc::new(completed(scenario.of_workload(&name, &form.becomes, &path), &key));
        vec![Draft::new("another behaviour of", form.workload.clone(), plan::NewBehaviour { on, behaviour })]
    }
}

impl Written for plan::Unready {
    type Form = Unready;

    const ABOUT: &'static str = "Pods of a workload answer no requests, and fail their readiness probes. \
        A pod without such a probe stays ready.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, unready: { workload: web, count: 1 } }"];

    fn lower(form: &Unready, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        let Some((_, on)) = workload(&form.workload, &form.namespace, path, scenario) else { return Vec::new() };
        let unready = plan::Unready { on: Containers { count: form.count, ..on } };
        vec![Draft::new("failing readiness probes of", form.workload.clone(), unready)]
    }
}

impl Written for plan::ImageMissing {
    type Form = String;

    const ABOUT: &'static str =
        "The registry does not have this image, so that its pulls fail. Nodes keep their copies.";

    const EXAMPLES: &'static [&'static str] = &["{ at: 4m, for: 1m, imageMissing: \"web:2\" }"];

    fn lower(image: &String, path: &str, _lasts: Option<Duration>, scenario: &mut Lowering<'_>) -> Vec<Draft> {
        if let Err(why) = image_reference::check(image) {
            scenario
                .error(path, format!("this is no name of an image: {why}"), |error| error.expecting("REPOSITORY:TAG"));
        }
        let missing = plan::ImageMissing { on: Registry(None), image: Name::new(image) };
        vec![Draft::new("the registry lacks", image.clone(), missing)]
    }
}
