//! Names and explains the findings about objects that are deleted.

use clustersim_objects::Kind;

use super::{About, Class, Finding, Merging, Risk};
use crate::judge::rules::sync::why_replaced;

/// A finding about a deleted object itself gets the name of a removal, so that no other name
/// accepts it.
pub fn name_removals(Merging { run, found, .. }: &mut Merging) {
    for finding in found {
        let About::Object(key) = &finding.subject else { continue };
        let is_direct = [Class::NoEndpoint, Class::NoReadyPod, Class::LostPod, Class::Unknown].contains(&finding.class);
        if is_direct && finding.name.risk != Risk::LostData && run.written.contains(key) && run.get(key).is_none() {
            *finding = Finding { label: None, ..finding.clone().called(Risk::Removed).about(key) };
        }
    }
}

/// The findings about an object that is deleted and created again begin with the reason for that.
pub fn explain_replacements(Merging { run, found, .. }: &mut Merging) {
    for (key, replacement, application) in run.experiment.arrival.schedule.replaced() {
        let reason = why_replaced(key, replacement, application);
        for finding in found.iter_mut().filter(|finding| finding.name.risk != Risk::Removed) {
            let About::Object(subject) = &finding.subject else { continue };
            let is_hit = subject == key || (subject.kind() == Kind::Service && run.behind(subject).contains(&key));
            if is_hit && finding.name.risk == Risk::Outage {
                finding.cause.clone_from(&reason);
            } else if is_hit && !finding.cause.starts_with(&reason) {
                finding.cause = format!("{reason}; {}", finding.cause).trim_end_matches("; ").to_owned();
            }
        }
    }
}
