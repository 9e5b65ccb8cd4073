//! Kueue's Configuration, which an installation has in a ConfigMap (`apis/config/v1beta2`).

use clustersim_base::{Duration, Name};
use clustersim_objects::LabelSelector;
use clustersim_objects::print::look::{Look, strings};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The name of the ConfigMap begins with this, and has the Configuration under [`KEY`].
pub const CONFIG_MAP: &str = "kueue-manager-config";
pub const KEY: &str = "controller_manager_config.yaml";

/// Whether an object is the ConfigMap with the Configuration.
pub fn is_in(object: &clustersim_objects::Object) -> bool {
    object.kind().name() == "ConfigMap"
        && object.meta().name.starts_with(CONFIG_MAP)
        && object.field("data")[KEY].is_string()
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Configuration {
    /// The strategies of preemption. Empty if fair sharing is off.
    pub fair_sharing: Vec<FairStrategy>,
    pub wait_for_pods_ready: Option<WaitForPodsReady>,
    pub manages_jobs_without_queue: bool,
    /// `None`: all but `kube-system` and `kueue-system`.
    pub managed_namespaces: Option<LabelSelector>,
    /// The integrations, such as `batch/job`. `None`: all, as in Kueue's own manifests.
    pub frameworks: Option<Vec<String>>,
    /// Resources that begin with one of these need no quota.
    pub excluded_prefixes: Vec<Name>,
    /// The settings that can change a decision, and are not simulated.
    pub gaps: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
pub enum FairStrategy {
    LessThanOrEqualToFinalShare,
    LessThanInitialShare,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WaitForPodsReady {
    pub timeout: Duration,
    pub recovery_timeout: Option<Duration>,
    pub blocks_admission: bool,
    /// Whether an evicted job takes its place by the time of its eviction.
    pub requeues_by_eviction: bool,
    pub backoff_base: Duration,
    pub backoff_max: Duration,
    pub backoff_limit: Option<u32>,
}

#[derive(Deserialize, PartialEq)]
enum RequeuingTimestamp {
    Eviction,
    Creation,
}

/// The fields that are read here, or that have no effect on a decision.
const KNOWN_FIELDS: [&str; 19] = [
    "apiVersion",
    "kind",
    "clientConnection",
    "controller",
    "fairSharing",
    "featureGates",
    "health",
    "integrations",
    "internalCertManagement",
    "leaderElection",
    "manageJobsWithoutQueueName",
    "managedJobsNamespaceSelector",
    "metrics",
    "namespace",
    "pprofBindAddress",
    "resources",
    "tls",
    "waitForPodsReady",
    "webhook",
];

/// The gates that have no effect on a decision, and those that are on in the simulation.
const HARMLESS_GATES: [&str; 3] = ["CustomMetricLabels", "LocalQueueMetrics", "VisibilityOnDemand"];
const OPEN_GATES: [&str; 6] = [
    "FlavorFungibility",
    "HierarchicalCohorts",
    "LendingLimit",
    "LocalQueueDefaulting",
    "PartialAdmission",
    "TopologyAwareScheduling",
];

fn field<T: DeserializeOwned>(document: &Value, path: &str) -> Result<Option<T>, String> {
    serde_json::from_value(document.at(path).clone()).map_err(|error| format!("{path}: {error}"))
}

fn duration(document: &Value, path: &str) -> Result<Option<Duration>, String> {
    let Some(text) = field::<String>(document, path)? else { return Ok(None) };
    let duration = clustersim_base::go_duration::parse(&text, &[]);
    duration.map(Some).map_err(|_| format!("{path}: \"{text}\" is not a duration, such as 10m"))
}

impl Configuration {
    /// The error names the wrong field.
    pub fn read(document: &Value) -> Result<Configuration, String> {
        let has_switches = document.text("apiVersion").ends_with("/v1beta1");
        let is_on = |name: &str| if has_switches { document[name].flag("enable") } else { document[name].is_object() };
        let mut configuration = Configuration {
            manages_jobs_without_queue: field(document, "manageJobsWithoutQueueName")?.unwrap_or(false),
            managed_namespaces: field(document, "managedJobsNamespaceSelector")?,
            frameworks: document
                .has("integrations.frameworks")
                .then(|| strings(document.list("integrations.frameworks"))),
            excluded_prefixes: field(document, "resources.excludeResourcePrefixes")?.unwrap_or_default(),
            gaps: gaps(document),
            ..Configuration::default()
        };
        if is_on("fairSharing") {
            configuration.fair_sharing = field(document, "fairSharing.preemptionStrategies")?.unwrap_or_default();
            if configuration.fair_sharing.is_empty() {
                configuration.fair_sharing =
                    vec![FairStrategy::LessThanOrEqualToFinalShare, FairStrategy::LessThanInitialShare];
            }
        }
        if is_on("waitForPodsReady") {
            configuration.wait_for_pods_ready = Some(WaitForPodsReady::read(document, has_switches)?);
        }
        Ok(configuration)
    }
}

impl WaitForPodsReady {
    /// `v1beta1` has a default timeout of five minutes, and blocks admissions by default.
    fn read(document: &Value, is_v1beta1: bool) -> Result<WaitForPodsReady, String> {
        let timeout =
            duration(document, "waitForPodsReady.timeout")?.or(is_v1beta1.then_some(Duration::from_secs(300)));
        let timeout = timeout.filter(|timeout| *timeout > Duration::ZERO);
        let timeout = timeout.ok_or("waitForPodsReady.timeout: it must be a duration above zero, such as 10m")?;
        let recovery_timeout = duration(document, "waitForPodsReady.recoveryTimeout")?.unwrap_or(timeout);
        let requeuing = |name: &str| format!("waitForPodsReady.requeuingStrategy.{name}");
        let seconds = |name, default: u32| {
            field(document, &requeuing(name)).map(|seconds| Duration::from_secs(seconds.unwrap_or(default).into()))
        };
        Ok(WaitForPodsReady {
            timeout,
            recovery_timeout: Some(recovery_timeout).filter(|timeout| *timeout > Duration::ZERO),
            blocks_admission: field(document, "waitForPodsReady.blockAdmission")?.unwrap_or(is_v1beta1),
            requeues_by_eviction: field(document, &requeuing("timestamp"))? != Some(RequeuingTimestamp::Creation),
            backoff_base: seconds("backoffBaseSeconds", 60)?,
            backoff_max: seconds("backoffMaxSeconds", 3600)?,
            backoff_limit: field(document, &requeuing("backoffLimitCount"))?,
        })
    }
}

fn gaps(document: &Value) -> Vec<String> {
    let mut gaps = Vec::new();
    for (name, _) in document.pairs("") {
        if !KNOWN_FIELDS.contains(&name) {
            gaps.push(name.to_owned());
        }
    }
    for (name, _) in document.pairs("resources") {
        if name != "excludeResourcePrefixes" {
            gaps.push(format!("resources.{name}"));
        }
    }
    for (name, is_open) in document.pairs("featureGates") {
        let is_as_simulated = HARMLESS_GATES.contains(&name) || (OPEN_GATES.contains(&name) && *is_open == true);
        if !is_as_simulated {
            gaps.push(format!("featureGates.{name}"));
        }
    }
    gaps
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_older_version_has_switches_and_other_defaults() {
        let read = |version: &str, settings: Value| {
            let api_version = format!("config.kueue.x-k8s.io/{version}");
            Configuration::read(&json!({ "apiVersion": api_version, "waitForPodsReady": settings }))
                .map(|it| it.wait_for_pods_ready.map(|wait| (wait.timeout.as_secs(), wait.blocks_admission)))
        };
        assert_eq!(read("v1beta1", json!({ "timeout": "1m" })), Ok(None));
        assert_eq!(read("v1beta1", json!({ "enable": true })), Ok(Some((300, true))));
        assert_eq!(read("v1beta2", json!({ "timeout": "1m" })), Ok(Some((60, false))));
        assert!(read("v1beta2", json!({})).unwrap_err().starts_with("waitForPodsReady.timeout"));
        assert!(read("v1beta2", json!({ "timeout": "soon" })).unwrap_err().contains("not a duration"));
    }

    #[test]
    fn settings_that_are_not_simulated_are_named() {
        let gates = json!({ "TASBalancedPlacement": true, "TopologyAwareScheduling": true, "LendingLimit": false });
        let document = json!({ "admissionFairSharing": {}, "metrics": {}, "featureGates": gates });
        let expected = ["admissionFairSharing", "featureGates.LendingLimit", "featureGates.TASBalancedPlacement"];
        assert_eq!(Configuration::read(&document).unwrap().gaps, expected);
    }
}
