//! What is broken before any disruption, and the repairs that end it in a further run.
//!
//! Only the repairs that the objects suggest are tried: the declared port, the protocol of the
//! other probe, a similar name, or the missing Secret. More replicas or a longer delay would fail
//! alike.

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_objects::Key;
use clustersim_simulator::engine::plan::symptom::Symptom;
use serde::Serialize;

use super::fixes::Manifests;
use super::patches::{self, Patch};
use super::{QUESTIONS, with_manifests};
use crate::NoAnswer;
use crate::advice::repairs;
use crate::change::experiment::Experiment;
use crate::judge::{Finding, present};
use crate::run::simulation::{CALM, Simulation};

/// A patch for one broken object. Only its user knows what was meant, so it is never a safe fix.
#[derive(Serialize)]
pub struct Repair {
    /// As `NAMESPACE/NAME`.
    pub object: String,
    pub summary: String,
    /// The place of its files, within the results.
    pub folder: String,
    pub patches: Vec<Patch>,
    #[serde(skip)]
    key: Key,
}

impl Repair {
    pub(crate) fn is_for(&self, finding: &Finding) -> bool {
        finding.subject == (&self.key).into()
    }
}

/// The steady cluster.
pub(super) struct Present {
    pub findings: Vec<Finding>,
    symptoms: Vec<Symptom>,
}

impl Present {
    pub fn simulate(experiment: &Experiment, seed: u64) -> Result<Present, NoAnswer> {
        let (steady, ()) = Simulation::run_seed(experiment, seed, &|it| it.leave_alone(it.run.now() + CALM))?;
        let symptoms = present::symptoms(&steady);
        Ok(Present { findings: present::broken(&steady, &symptoms), symptoms })
    }

    /// Tries all repairs in one run. It returns those that end their findings, unless anything else
    /// breaks.
    pub fn repairs(&self, cluster: &Experiment, manifests: &Manifests, seed: u64) -> Result<Vec<Repair>, NoAnswer> {
        let mut all: Vec<Repair> = Vec::new();
        let mut with_all = manifests.clone();
        for symptom in &self.symptoms {
            let Some(key) = symptom.subject().key().filter(|key| all.iter().all(|it| it.key != *key)) else { continue };
            let is_listed = self.findings.iter().any(|finding| finding.subject == (&key).into());
            let object = manifests.objects.get(&key).filter(|object| is_listed && manifests.is_the_users(object));
            let Some((summary, new)) = object.and_then(|object| repairs::repaired(object, symptom)) else { continue };
            let mut with_this = manifests.clone();
            for repaired in [&mut with_this, &mut with_all] {
                repaired.objects.insert(key.clone(), Arc::new(new.clone()));
            }
            let folder = format!("{QUESTIONS}/repair.{}", patches::file_stem(&key));
            all.push(Repair {
                object: path_name(&key),
                summary,
                patches: patches::between(manifests, &with_this, &folder),
                folder,
                key,
            });
        }
        if all.is_empty() {
            return Ok(all);
        }
        let mut trial = with_manifests(cluster, manifests, &with_all);
        // The repair replaces the pods that have restarted.
        trial
            .knowledge
            .symptoms
            .retain(|it| it.restarts.is_none() || !all.iter().any(|repair| it.subject().is(&repair.key)));
        let left = Present::simulate(&trial, seed)?.findings;
        let is_harmless = left.iter().all(|new| self.findings.iter().any(|old| old.subject == new.subject));
        all.retain(|repair| is_harmless && !left.iter().any(|finding| repair.is_for(finding)));
        Ok(all)
    }
}
