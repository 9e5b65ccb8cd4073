//! Gives each finding the file and the line that it is about.

use clustersim_analysis::model::path_name;

use super::{About, Class, Merging};
use crate::judge::effects::inputs::is_refused;

/// The manifests of changed objects come first.
pub fn locate(Merging { run, found, .. }: &mut Merging) {
    let inputs = &run.experiment.inputs;
    for finding in found.iter_mut().filter(|_| !inputs.all.is_empty()) {
        let subject = if let About::Object(key) = &finding.subject { Some(key) } else { None };
        let own = || subject.into_iter().chain(&finding.gauges);
        let hit =
            run.written.iter().filter(|key| key.kind().is_workload() && finding.workloads.contains(&path_name(key)));
        let mut keys = own().filter(|key| run.written.contains(*key)).chain(hit).chain(own());
        finding.location = match finding.subject {
            About::Change(..) | About::Topic(_) if finding.location.is_some() => continue,
            About::Change(..) if finding.class == Class::Blocked => {
                inputs.first_refused().or_else(|| inputs.location(&run.applied().find(|it| is_refused(run, it))?.key()))
            }
            About::Change(..) | About::Object(_) | About::Topic(_) => keys.find_map(|key| inputs.location(key)),
        };
    }
}
