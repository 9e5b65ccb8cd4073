//! Reads a folder of recorded runs: `manifest.yaml`, `steps.json` and `run-N.jsonl`, which may be
//! compressed with gzip.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::Deserialize;
use serde_json::Value;

use super::timeline::Timeline;

/// A recorded scenario.
pub struct Recording {
    pub name: String,
    /// The objects that its driver created, in order.
    pub manifests: Vec<Value>,
    pub runs: Vec<Run>,
}

pub struct Run {
    pub steps: Vec<Step>,
    /// The wall-clock time of its start, as `HH:MM:SS`.
    pub started: String,
    pub end: i64,
    /// The node that a fault hits, if the driver noted it.
    pub victim: Option<String>,
    pub timeline: Timeline,
}

/// Something that the driver did or saw.
#[derive(Clone, Debug, Deserialize)]
pub struct Step {
    /// In milliseconds since the start of the recording.
    #[serde(rename = "t")]
    pub at: i64,
    #[serde(rename = "do")]
    pub text: String,
    pub kind: Option<String>,
    pub name: Option<String>,
    node: Option<String>,
    #[serde(default)]
    nodes: Vec<String>,
    pub patch: Option<Value>,
}

impl Step {
    /// Whether the driver only looked or waited.
    pub fn is_observation(&self) -> bool {
        self.text.starts_with("observed") || self.text.starts_with("end of") || self.text.ends_with("returned")
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct WrittenRun {
    steps: Vec<Step>,
    #[serde(default)]
    info: Value,
    #[serde(rename = "startedUTC")]
    started: String,
    duration_ms: i64,
}

impl Run {
    /// The nodes that a step names in its fields or its text.
    pub fn nodes_of(&self, step: &Step) -> Vec<String> {
        let words = step.text.split_whitespace().filter(|word| self.timeline.nodes.contains_key(*word));
        let mut nodes: Vec<String> = step.node.iter().chain(&step.nodes).cloned().collect();
        nodes.extend(words.map(str::to_owned));
        if nodes.is_empty() && step.text.contains("victim") {
            nodes.extend(self.victim.clone());
        }
        nodes
    }
}

impl Recording {
    /// Reads a folder. `None` if it has no `steps.json`.
    pub fn read(folder: &Path) -> Option<Recording> {
        let file = folder.join("steps.json");
        let steps = fs::read_to_string(&file).ok()?;
        let written: BTreeMap<String, WrittenRun> =
            serde_json::from_str(&steps).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let file = folder.join("manifest.yaml");
        let text = fs::read(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let documents = clustersim_manifest::parse("manifest.yaml", &text, clustersim_manifest::Syntax::Yaml)
            .unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
        let runs = written.into_iter().map(|(name, run)| Run {
            timeline: timeline(folder, &name),
            steps: run.steps,
            started: run.started,
            end: run.duration_ms,
            victim: run.info["victim"].as_str().map(str::to_owned),
        });
        let runs = runs.collect();
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Some(Recording { name, manifests: documents.iter().map(clustersim_manifest::Node::to_json).collect(), runs })
    }
}

fn timeline(folder: &Path, run: &str) -> Timeline {
    let files = [format!("{run}.jsonl"), format!("{run}.jsonl.gz")].map(|name| folder.join(name));
    let file = files.iter().find(|file| file.exists()).unwrap_or_else(|| panic!("{} is missing", files[0].display()));
    let read = || -> Result<Timeline, String> {
        let bytes = fs::read(file).map_err(|error| error.to_string())?;
        let text = String::from_utf8(clustersim_scenario::unpacked(&bytes)?.into_owned())
            .map_err(|error| error.to_string())?;
        Timeline::read(&text)
    };
    read().unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}
