//! What a sweep keeps of each run.

use clustersim_analysis::Analysis;
use clustersim_analysis::metrics::Readings;
use clustersim_simulator::engine::record::Record;
use serde::{Deserialize, Serialize};

use super::study::Study;

/// The results of a run. Times are whole microseconds, which JSON keeps exactly.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// Empty if the simulator panicked.
    pub digest: String,
    /// Broken invariants, or the message of the simulator's panic.
    pub violations: Vec<String>,
    pub expectations: Vec<ExpectationResult>,
    /// Steps that failed or had not ended, each with its reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<String>,
    /// The doubts about the input, as `sim run` words them. Versions up to 0.6.0 kept none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<String>,
    #[serde(flatten)]
    pub readings: Readings,
    /// The results of a run of the scheduler alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub study: Option<Study>,
}

/// The result of an expectation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ExpectationResult {
    pub description: String,
    pub held: bool,
    pub seen: String,
}

impl AsRef<Readings> for Outcome {
    fn as_ref(&self) -> &Readings {
        &self.readings
    }
}

impl Outcome {
    pub fn from_record(record: &Record) -> Outcome {
        let verdict = |verdict: &clustersim_simulator::engine::record::Verdict| ExpectationResult {
            description: verdict.description.to_string(),
            held: verdict.held,
            seen: verdict.seen.to_string(),
        };
        Outcome {
            digest: record.digest.to_string(),
            violations: record.violations.iter().map(|violation| violation.to_string()).collect(),
            expectations: record.expectations.iter().map(verdict).collect(),
            steps: record
                .broken_steps()
                .map(|(step, happened)| format!("{} {happened}: {}", step.description, step.reason))
                .collect(),
            doubts: clustersim_report::answer::doubts_about_input(record),
            readings: Readings::new(&Analysis::new(record)),
            study: record.study.as_ref().map(Study::from_results),
        }
    }

    /// The outcome of a run in which the simulator panicked.
    pub fn panicked(words: &str) -> Outcome {
        let violations = vec![format!("the simulator panicked: {words}")];
        let readings = Readings::default();
        Outcome {
            digest: String::new(),
            violations,
            expectations: Vec::new(),
            steps: Vec::new(),
            doubts: Vec::new(),
            readings,
            study: None,
        }
    }

    /// Whether all expectations and invariants held, and all steps ended.
    pub fn held(&self) -> bool {
        self.violations.is_empty() && self.steps.is_empty() && self.expectations.iter().all(|verdict| verdict.held)
    }
}
