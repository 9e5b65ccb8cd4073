//! The answer for a terminal, and the sentences that all outputs share.

use clustersim_base::Duration;
use clustersim_base::SortedMap;
use clustersim_base::text::{printable, quoted};
use clustersim_base::words::{count, span_rounded_up as span};
use clustersim_simulator::engine::remedy::Remedy;

use crate::answer::{Answer, SeedVerdict, Verdict};
use crate::judge::Finding;
use crate::judge::PROGRAM;
use crate::judge::Upgrade;
use crate::run::fleet::FleetChange;

/// The entries of a list that are shown without `--verbose`.
const FEW: usize = 8;

pub(crate) fn word(verdict: Verdict) -> &'static str {
    verdict.word()
}

/// `BLOCKED (5 of 5 seeds): the drain does not finish within 30 min`
pub(crate) fn headline(answer: &Answer) -> String {
    let agree = answer.seeds.iter().filter(|seed| seed.verdict == answer.verdict).count();
    let (verdict, seeds) = (word(answer.verdict), format!("{agree} of {}", count(answer.seeds.len(), "seed")));
    match answer.judged_and_dips().0.first() {
        Some(first) if first.seeds.len() < agree => {
            format!("{} ({seeds}): {}", verdict.to_uppercase(), summary(answer, first))
        }
        Some(first) => format!("{} ({seeds}): {}", verdict.to_uppercase(), first.summary),
        None => format!("{verdict} in {seeds}{}", about_nodes(answer).map(|it| format!(": {it}")).unwrap_or_default()),
    }
}

pub(crate) fn about_nodes(answer: &Answer) -> Option<&String> {
    answer.nodes.as_ref().map(|nodes| &nodes.summary).filter(|summary| !summary.is_empty())
}

/// The lists about an upgrade and about node autoscalers, each with its title.
pub(crate) fn cluster_lists(answer: &Answer, most: usize) -> Vec<(&'static str, Vec<String>)> {
    let mut lists = answer.upgrade.as_ref().map(|upgrade| upgrade_lists(upgrade, most)).unwrap_or_default();
    lists.extend(node_lists(answer, most));
    lists
}

fn upgrade_lists(upgrade: &Upgrade, most: usize) -> Vec<(&'static str, Vec<String>)> {
    let Upgrade { from, to, .. } = upgrade;
    let time = span(Duration::from_secs(upgrade.control_plane_seconds));
    let mut course = vec![format!("from {from} to {to}: the control plane takes {time}, and then the nodes follow")];
    course.push(match upgrade.refused.len() {
        0 => format!("{to} accepts all stored objects"),
        refused => format!(
            "{to} would refuse {}: {}",
            count(refused, "stored object"),
            some(&upgrade.refused, most).join(", ")
        ),
    });
    let mut rules = Vec::new();
    for rule in &upgrade.rules {
        let objects =
            if rule.objects.is_empty() { "any cluster".to_owned() } else { some(&rule.objects, most).join(", ") };
        let gap = if rule.simulated { "" } else { "; the difference is not simulated" };
        rules.push(format!("{} ({objects}{gap})", rule.text));
    }
    vec![("Upgrade", course), ("New rules", rules)]
}

fn node_lists(answer: &Answer, most: usize) -> Vec<(&'static str, Vec<String>)> {
    let Some(mut lists) = answer.nodes.as_ref().map(|nodes| nodes.lists(most).to_vec()) else { return Vec::new() };
    // Without a finding, the headline has the summary.
    lists[0].1.splice(..0, about_nodes(answer).filter(|_| !answer.judged_and_dips().0.is_empty()).cloned());
    lists[0].1.extend(FleetChange::spread(&answer.seeds.iter().flat_map(|seed| &seed.nodes).collect::<Vec<_>>()));
    lists.extend(answer.left_alone.iter().map(|alone| ("Left alone", alone.in_brief(most))));
    lists
}

/// The summary of a finding, with its number of seeds unless all have it.
pub(crate) fn summary(answer: &Answer, finding: &Finding) -> String {
    summary_among(finding, answer.seeds.len())
}

pub(crate) fn summary_among(finding: &Finding, seeds: usize) -> String {
    let share = (finding.seeds.len() < seeds).then(|| format!(" (in {} of {seeds} seeds)", finding.seeds.len()));
    format!("{}{}", finding.summary, share.unwrap_or_default())
}

/// `harm: shop/web stays at 2 of 3 pods: 1 pod of shop/web stays Pending: 3 nodes lack CPU`
pub(crate) fn sentence(answer: &Answer, finding: &Finding) -> String {
    let cause = if finding.cause.is_empty() { String::new() } else { format!(": {}", finding.cause) };
    let accept = finding.accept.as_ref().map(|name| format!(" (--accept {})", quoted(name))).unwrap_or_default();
    let place = finding.location.as_ref().map(|location| format!(" (at {location})")).unwrap_or_default();
    format!("{}: {}{cause}{place}{accept}", word(finding.class.verdict()), summary(answer, finding))
}

/// The advice of a finding, with the result of its simulation.
pub(crate) fn advice(finding: &Finding) -> Option<String> {
    let result = finding.verdict_with_advice.map(|verdict| match verdict {
        Verdict::NoHarmFound => " (simulated: no harm found)",
        Verdict::Unsure => " (simulated: it helps, and the verdict is then unsure)",
        Verdict::Harm | Verdict::Blocked => " (simulated: it helps, but other harm remains)",
    });
    Some(format!("{}{}", finding.instead.as_ref()?, result.unwrap_or_default()))
}

/// The lines below the headline: the cause of a finding, and what to do.
pub(crate) fn explanation(finding: &Finding) -> Vec<String> {
    let cause = (!finding.cause.is_empty()).then(|| format!("  {}", finding.cause));
    let instead = advice(finding).map(|instead| format!("Instead: {instead}"));
    let accept = finding.accept.as_ref().map(|name| format!("If you know that it is safe: --accept {}", quoted(name)));
    let place = finding.location.as_ref().map(|location| format!("  at {location}"));
    [cause, place, instead, accept].into_iter().flatten().collect()
}

/// How long the change takes, and how long the runs lasted.
pub(crate) fn duration(answer: &Answer) -> String {
    let range = |of: fn(&SeedVerdict) -> u64| {
        let all = || answer.seeds.iter().map(of);
        let [least, most] = [all().min(), all().max()].map(|seconds| span(Duration::from_secs(seconds.unwrap_or(0))));
        if least == most { least } else { format!("{least} to {most}") }
    };
    let took = range(|seed| seed.took_seconds);
    let is_under_way = answer.findings.iter().any(|finding| finding.remedy == Some(Remedy::MoreTime.into()));
    let took = match answer.seeds.iter().all(|seed| seed.steady) {
        true if is_under_way => "the change is still under way at the end".to_owned(),
        true if answer.verdict == Verdict::Blocked => format!("no progress after {took}"),
        true => format!("the change takes {took}"),
        false => "the cluster is not steady at the end".to_owned(),
    };
    let limit = span(Duration::from_secs(answer.limit_seconds));
    format!("{took} (simulated {}, limit {limit})", range(|seed| seed.simulated_seconds))
}

/// The first `most` entries, and the number of the others.
pub(crate) fn some(entries: &[String], most: usize) -> Vec<String> {
    let more = (entries.len() > most).then(|| format!("and {} more", entries.len() - most));
    entries.iter().take(most).cloned().chain(more).collect()
}

/// One line for each edit whose effect only the program knows, however many objects it reaches.
fn notes(findings: &[Finding], most: usize) -> Vec<String> {
    let mut edits: SortedMap<_, Vec<&Finding>> = SortedMap::new();
    for finding in findings.iter().filter(|finding| finding.only_program_knows) {
        edits.entry((finding.name.word(), &finding.name.detail, finding.name.kind)).or_default().push(finding);
    }
    let mut lines = Vec::new();
    for edit in edits.values() {
        let others = Vec::from_iter(edit[1..].iter().map(|finding| finding.name.object.clone()));
        let likewise =
            if others.is_empty() { String::new() } else { format!("; likewise {}", some(&others, most).join(", ")) };
        lines.push(format!("{} (--accept {}){likewise}", edit[0].summary, quoted(&edit[0].name.to_string())));
    }
    let mut lines = some(&lines, most);
    if !lines.is_empty() {
        lines.push(format!("nothing in the inputs speaks against these: --accept '{PROGRAM}:*' accepts all"));
    }
    lines
}

pub fn text(answer: &Answer, verbose: bool) -> String {
    let most = if verbose { usize::MAX } else { FEW };
    let (judged, dips) = answer.judged_and_dips();
    let mut lines: Vec<String> = some(&answer.skipped, most).iter().map(|it| format!("Skipped: {it}")).collect();
    lines.push(headline(answer));
    lines.extend(judged.first().into_iter().flat_map(explanation));
    let names = |all: &[String]| if all.is_empty() { "none".to_owned() } else { some(all, most).join(", ") };
    let (harmed, unhealthy) = (names(&answer.harmed), names(&answer.unhealthy_before));
    lines.push(format!("Harmed: {harmed}. Unhealthy before the change: {unhealthy}"));
    let others = judged.iter().skip(1).filter(|it| !super::calls::is_about_entry(it));
    let others = Vec::from_iter(others.filter(|it| !it.only_program_knows).map(|finding| sentence(answer, finding)));
    let dips: Vec<String> = dips.iter().map(|finding| summary(answer, finding)).collect();
    let last = [
        ("Patch", judged.iter().take(1).flat_map(|first| first.patch.lines().map(str::to_owned)).collect()),
        ("Effects", some(&answer.effects, most)),
        ("Smaller dips", some(&dips, most)),
        ("Time", vec![duration(answer)]),
        ("Assumed", answer.assumptions.clone()),
        ("Accepted, but not found", some(&answer.unmatched, most)),
    ];
    let [entries, calls] = super::calls::lists(answer, most);
    for (title, entries) in
        [entries, ("Also", some(&others, most)), ("Only the program knows", notes(judged, most)), calls]
            .into_iter()
            .chain(cluster_lists(answer, most))
            .chain(last)
    {
        let margin = |number: usize| if number == 0 { format!("{title}:") } else { " ".repeat(title.len() + 1) };
        lines.extend(entries.iter().enumerate().map(|(number, entry)| format!("{} {entry}", margin(number))));
    }
    lines.iter().map(|line| printable(line).into_owned() + "\n").collect()
}
