//! Reads the ConfigMaps of the Cluster Autoscaler.

use clustersim_manifest::Syntax;
use clustersim_objects::print::look::Look;
use clustersim_simulator::engine::plan::imported::PoolTrouble;
use serde_json::Value;

/// The name of the ConfigMap with the status.
pub const NAME: &str = "cluster-autoscaler-status";

/// A node group as the autoscaler knows it.
#[derive(Clone)]
pub struct Listed {
    /// The cloud's name, which may be a URL.
    pub name: String,
    pub min: u64,
    pub max: u64,
    /// The number of its machines, if it is known.
    pub size: Option<u64>,
    pub trouble: Option<PoolTrouble>,
}

impl Listed {
    /// Reads the value of `--nodes`: `MIN:MAX:NAME`.
    pub fn of_flag(value: &str) -> Option<Listed> {
        let [min, max, name] = value.splitn(3, ':').collect::<Vec<_>>()[..] else { return None };
        Some(Listed {
            name: name.to_owned(),
            min: min.parse().ok()?,
            max: max.parse().ok()?,
            size: None,
            trouble: None,
        })
    }
}

fn yaml(text: &str) -> Value {
    let documents = clustersim_manifest::parse("", text.as_bytes(), Syntax::Yaml).unwrap_or_default();
    documents.first().map(|document| document.to_json()).unwrap_or_default()
}

/// The groups in a status, which is YAML since version 1.30, and text before. Empty if one of them
/// can't be read, because a group that is not listed counts as one that does not scale.
pub fn groups(status: &str) -> Vec<Listed> {
    let groups: Option<Vec<Listed>> = match status.split_once("\nNodeGroups:") {
        Some((_, groups)) => groups.split(" Name:").skip(1).map(of_text).collect(),
        None => yaml(status).list("nodeGroups").iter().map(of_yaml).collect(),
    };
    groups.unwrap_or_default()
}

fn trouble(health: &str, scale_up: &str) -> Option<PoolTrouble> {
    (scale_up == "Backoff")
        .then_some(PoolTrouble::BacksOff)
        .or((health == "Unhealthy").then_some(PoolTrouble::NotReady))
}

fn of_text(group: &str) -> Option<Listed> {
    let number = |key: &str| group.split_once(key)?.1.split([' ', ',', ')']).next()?.parse().ok();
    let name = group.lines().next()?.trim().to_owned();
    let word = |key: &str| group.split_once(key).and_then(|it| it.1.split_whitespace().next()).unwrap_or_default();
    let trouble = trouble(word("Health:"), word("ScaleUp:"));
    Some(Listed {
        name,
        min: number("minSize=")?,
        max: number("maxSize=")?,
        size: number("cloudProviderTarget="),
        trouble,
    })
}

fn of_yaml(group: &Value) -> Option<Listed> {
    let number = |key: &str| group["health"][key].as_u64();
    let name = group["name"].as_str()?.to_owned();
    let trouble = trouble(group.text("health.status"), group.text("scaleUp.status"));
    Some(Listed {
        name,
        min: number("minSize")?,
        max: number("maxSize")?,
        size: number("cloudProviderTarget"),
        trouble,
    })
}

/// The patterns of the priority expander, each with its priority.
pub fn priorities(text: &str) -> Vec<(i64, String)> {
    let mut all = Vec::new();
    for (priority, patterns) in yaml(text).as_object().into_iter().flatten() {
        let patterns = patterns.as_array().into_iter().flatten();
        all.extend(patterns.filter_map(|pattern| Some((priority.parse().ok()?, pattern.as_str()?.to_owned()))));
    }
    all
}
