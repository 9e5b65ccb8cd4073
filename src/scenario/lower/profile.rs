//! Lowers `profile`: replaces the latencies of the plan by those that `sim calibrate` measured. The
//! resolved scenario has the text of the profile instead of the file's name.

use clustersim_containers::docker::engine::timing::Calibration;
use clustersim_manifest::Node;
use clustersim_simulator::engine::plan::profile::Profile;

use super::Lowering;
use crate::file::Scenario;

const PATH: &str = "profile";

impl Lowering<'_> {
    pub(super) fn calibration(&mut self, scenario: &Scenario) -> Option<Calibration> {
        let calibration = self.profile(scenario)?.of_docker();
        if calibration.is_none() {
            self.error(PATH, "the profile was not measured with Docker".to_owned(), |error| {
                error.expecting("a file written by sim calibrate --runtime docker")
            });
        }
        calibration
    }

    pub(super) fn profile(&mut self, scenario: &Scenario) -> Option<Profile> {
        let written = scenario.profile.as_ref()?;
        let text = if written.trim_start().starts_with('{') {
            written.clone()
        } else {
            let (shown, bytes) = self.read_named(written, PATH)?;
            clustersim_manifest::text(&shown, &bytes).map_err(|error| self.errors.push(error)).ok()?.into_owned()
        };
        match Profile::parse(&text) {
            Ok(profile) => {
                let step = clustersim_manifest::Step::Key(PATH.to_owned());
                clustersim_manifest::set(&mut self.resolved, &[step], Node::from_json(&text.trim().into()))
                    .expect("a scenario is an object");
                Some(profile)
            }
            Err(why) => {
                // Leave out serde's long list of all fields.
                let why = why.split(", expected").next().unwrap_or_default();
                self.error(PATH, format!("the file is not a profile: {why}"), |error| {
                    error.expecting("a file written by sim calibrate")
                });
                None
            }
        }
    }
}
