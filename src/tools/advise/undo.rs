//! The changes that leave out a harmful step of the scenario.
//!
//! If the step's harm lasts until the end of the run, undoing it leads the list of remedies.
//! Otherwise it comes last, after the changes that keep the step.

use clustersim_analysis::Analysis;
use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::origin::Origin;
use clustersim_base::Time;
use clustersim_manifest::Path;
use clustersim_objects::Object;
use clustersim_scenario::Loaded;
use clustersim_scenario::units::parse_duration;
use clustersim_simulator::engine::plan::Plan;
use clustersim_whatif::advice::site::{Change, Edit, Place, Site};
use serde_json::Value;

/// The most steps that are left out, one at a time.
const MOST: usize = 2;

pub struct Undo {
    pub change: Change,
    /// The description of the step.
    pub step: String,
    /// Whether the harm of the step lasts. Then no other remedy lets the step stay as it is.
    pub is_urgent: bool,
}

/// One change for each step that has caused a harm, the gravest first.
pub fn candidates(analysis: &Analysis, loaded: &Loaded, sites: &[Site]) -> Vec<Undo> {
    let mut harmful: Vec<(u32, bool)> = Vec::new();
    for harm in &analysis.answer().harms {
        let partners = if let Evidence::Measured { partners, .. } = &harm.evidence { &partners[..] } else { &[] };
        for origin in [&harm.origin].into_iter().chain(partners) {
            // Leaving out a step does not make it succeed.
            if let Origin::Step(number) = *origin
                && !harm.is_failure_of(*origin)
                && harmful.iter().all(|(known, _)| *known != number)
            {
                harmful.push((number, harm.measure.lasts));
            }
        }
    }
    let scenario = sites.len() - 1;
    let written = sites[scenario].json()["steps"].as_array().map_or(&[][..], Vec::as_slice);
    let undo = |(number, is_urgent): (u32, bool)| {
        let index = written_index(&loaded.plan, written, number as usize)?;
        let kept = image_before(&loaded.plan, written, index).map(|image| format!(": go back to {image}"));
        let description = analysis.model.description(Origin::Step(number));
        let edit = Edit { site: Some(scenario), path: Path::new("steps").index(index), value: Value::Null };
        let what = format!("undo the step \"{description}\"{}", kept.unwrap_or_default());
        let change = Change { what, edits: vec![edit], may_hide: false, is_last_resort: false, place: Place::Setting };
        Some(Undo { change, step: description.to_owned(), is_urgent })
    };
    harmful.into_iter().filter_map(undo).take(MOST).collect()
}

fn time_of(plan: &Plan, step: &Value) -> Option<Time> {
    Some(plan.start + parse_duration(step["at"].as_str()?)?)
}

/// The position among the `written` steps of the one with this number in the plan. A plan has them
/// in order of time, and those for etcd after all others.
fn written_index(plan: &Plan, written: &[Value], number: usize) -> Option<usize> {
    let of_etcd = number.checked_sub(plan.steps.len());
    let times = match of_etcd {
        None => Vec::from_iter(plan.steps[..=number].iter().filter(|step| !step.is_workload).map(|step| step.at)),
        Some(number) => Vec::from_iter(plan.etcd_steps.get(..=number)?.iter().map(|step| step.at)),
    };
    let at = *times.last()?;
    let has_field = |step: &Value, start: &str| {
        step.as_object().into_iter().flatten().any(|(field, value)| field.starts_with(start) && !value.is_null())
    };
    let is_alike = |step: &Value| {
        let is_of_host = has_field(step, "run") || has_field(step, "edit");
        !is_of_host && has_field(step, "etcd") == of_etcd.is_some() && time_of(plan, step) == Some(at)
    };
    let mut alike = (0..written.len()).filter(|index| is_alike(&written[*index]));
    alike.nth(times.iter().filter(|time| **time == at).count() - 1)
}

/// The image that a step `setImage` replaces, if its workload has one container and no step has
/// applied another manifest.
fn image_before(plan: &Plan, written: &[Value], index: usize) -> Option<String> {
    let workload = written[index]["setImage"]["workload"].as_str()?;
    let earlier = || written.iter().filter(|step| time_of(plan, step) < time_of(plan, &written[index]));
    if earlier().any(|step| !step["apply"].is_null() || !step["patch"].is_null()) {
        return None;
    }
    let settings = earlier().filter(|step| step["setImage"]["workload"] == workload);
    let is_it = |object: &&Object| object.kind().is_workload() && *object.meta().name == *workload;
    let [container] = &plan.manifests().find(is_it)?.pod_spec()?.containers[..] else { return None };
    let set = settings.max_by_key(|step| time_of(plan, step)).and_then(|step| step["setImage"]["image"].as_str());
    Some(set.unwrap_or(&container.image).to_owned())
}
