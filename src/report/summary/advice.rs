//! The words for what `sim run --advise` has found: a part of the summary, and of the page.

use crate::answer::words::{figure, words};
use clustersim_analysis::Model;
use clustersim_analysis::causes::total_loss::{Part, lost_parts};
use clustersim_analysis::metrics::HarmKind;
use clustersim_analysis::symptoms::beyond_the_run;
use clustersim_base::text::{printable, quoted};
use clustersim_base::words::{at_most, count};
use clustersim_simulator::engine::record::advice::{Advice, Difference, Helpful};

/// The most differences of each sort below a remedy.
const FEW: usize = 4;

pub(crate) const MANAGED: &str = "This is a setting of the control plane, which managed clusters rarely offer.";

/// The part of the summary.
pub(crate) fn text(advice: &Advice, model: &Model) -> String {
    let mut lines = vec![tried(advice)];
    for remedy in &advice.remedies {
        lines.extend([String::new(), format!("  {}", remedy.change)]);
        for (title, differences) in [("better:", &remedy.better), ("worse: ", &remedy.worse)] {
            let shown = differences.iter().take(FEW).map(|it| difference(it, advice));
            let more = (differences.len() > FEW).then(|| format!("and {} more", differences.len() - FEW));
            let margin = |number| if number == 0 { title } else { "       " };
            lines.extend(shown.chain(more).enumerate().map(|(number, it)| format!("    {} {it}", margin(number))));
        }
        lines.extend(remedy.is_of_control_plane.then(|| format!("    {MANAGED}")));
        lines.extend(remedy.patch.lines().map(|line| format!("    | {line}")));
        lines.push(format!("    {}", flags(remedy)));
    }
    let wants_more = advice.remedies.iter().flat_map(|it| &it.worse).any(|it| it.kind == HarmKind::WantedPods.name());
    let of_pods = wants_more.then(|| "Pods beyond the original number don't count as lacking.".to_owned());
    let of_budget = (advice.untried > 0).then(|| {
        let (budget, untried) = (count(advice.budget, "run"), count(advice.untried, "more change"));
        format!("The budget of {budget} left no room for {untried}: --advise-runs N sets another.")
    });
    let lost = if advice.harms.is_empty() { Vec::new() } else { lost_parts(model) };
    let mut notes = if advice.remedies.is_empty() { against_symptoms(model) } else { Vec::new() };
    notes.extend(lost.first().copied().map(of_total_loss).into_iter().chain(of_pods).chain(of_budget));
    lines.extend((!notes.is_empty()).then(String::new).into_iter().chain(notes));
    lines.iter().map(|line| printable(line).into_owned() + "\n").collect()
}

/// What may help against the symptoms of a dump. No run can confirm it.
fn against_symptoms(model: &Model) -> Vec<String> {
    let all = &model.record.inventory.symptoms;
    let symptoms = all.iter().filter(|it| it.is_of_unready_pod()).chain(beyond_the_run(model, all));
    let mut lines = Vec::from_iter(symptoms.map(|it| format!("Not tried, for the {}: {}.", it.subject(), it.advice())));
    lines.dedup();
    lines.truncate(FEW);
    lines
}

fn of_total_loss(part: Part) -> String {
    let replicas = match part {
        Part::Nodes => "nodes",
        Part::Etcd => "members of etcd",
        Part::ApiServers => "API servers",
        Part::ControllerManagers => "controller managers",
        Part::Schedulers => "schedulers",
    };
    format!("A fault hit all {replicas}. More of them help only outside of what failed, so none were added.")
}

/// The line below the verdict of a page. `None` if nothing was harmed.
pub(crate) fn in_brief(advice: &Advice) -> Option<String> {
    advice.harms.first().map(|_| match advice.remedies.first() {
        Some(best) => {
            let effect = best.better.first().map(|it| format!(" ({})", difference(it, advice)));
            format!("What would have helped: {}{}", best.change, effect.unwrap_or_default())
        }
        None => tried(advice),
    })
}

pub(crate) fn flags(remedy: &Helpful) -> String {
    remedy.set.iter().map(|set| format!("--set {}", quoted(set))).collect::<Vec<_>>().join(" ")
}

pub(crate) fn tried(advice: &Advice) -> String {
    let seeds = match advice.seeds[..] {
        [first, .., last] => format!("each of the seeds {first} to {last}"),
        _ => "this seed".to_owned(),
    };
    let harmless = Vec::from_iter(advice.harmless_seeds.iter().map(u64::to_string));
    let except = match harmless.is_empty() {
        true => String::new(),
        false => format!(" (no harm in {}, with or without the change)", at_most(&harmless, 10, "and")),
    };
    let tried = format!("Tried {} in {}", count(advice.tried, "change"), count(advice.runs, "run"));
    match advice.remedies.len() {
        0 if advice.harms.is_empty() => "No harm found, so no change was tried.".to_owned(),
        0 if advice.tried + advice.untried == 0 => "Nothing helped: no known setting bears on this harm.".to_owned(),
        0 => format!(
            "{tried}. Nothing helped: no change reduces the harm with {seeds} and in a longer run, without new harm."
        ),
        1 => format!("{tried}. This one helps with {seeds}{except}:"),
        _ => format!("{tried}. These help most, with {seeds}{except}:"),
    }
}

/// `failed requests to default/web: 161 -> 61`
pub(crate) fn difference(it: &Difference, advice: &Advice) -> String {
    let Some(kind) = HarmKind::named(&it.kind) else {
        return format!("{} of {}: {} -> {}", it.kind.0, it.subject, it.before.value, it.after.value);
    };
    let (sentence, label) = words(kind, &it.subject, it.after);
    let seed = if advice.seeds.first() == Some(&it.seed) { String::new() } else { format!(" (seed {})", it.seed) };
    match kind {
        HarmKind::UnfinishedRollout | HarmKind::FailedStep | HarmKind::FailedExpectation => {
            format!("{}{seed}", if it.after.value < it.before.value { label } else { sentence })
        }
        kind => format!("{label}: {} -> {}{seed}", figure(kind, it.before), figure(kind, it.after)),
    }
}
