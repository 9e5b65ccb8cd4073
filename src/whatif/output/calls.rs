//! What an answer says about entries and calls, for all outputs.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_base::words::line_of;

use super::text::{sentence, some};
use crate::answer::Answer;
use crate::judge::{About, Class, Finding, Risk};

/// Whether a finding is listed among the entries.
pub(crate) fn is_about_entry(finding: &Finding) -> bool {
    finding.name.risk == Risk::ENTRY
}

/// The entries that fail: by themselves, or because of a call.
fn entries(answer: &Answer) -> Vec<String> {
    let (judged, mut seen) = (answer.judged_and_dips().0, SortedSet::new());
    let direct = judged.iter().flat_map(|finding| &finding.entries).filter(|it| it.chain.len() == 1);
    let direct = direct.filter(|it| seen.insert(&it.entry)).map(|it| it.words());
    let line = |it: &Finding| sentence(answer, &Finding { summary: it.entries[0].words(), ..it.clone() });
    direct.chain(judged.iter().skip(1).filter(|it| is_about_entry(it)).map(line)).collect()
}

/// What the graph knows about the callers of what breaks, and what it lacks.
fn calls(answer: &Answer, most: usize) -> Vec<String> {
    let (judged, graph, is_verbose) = (answer.judged_and_dips().0, &answer.graph.0.graph, most == usize::MAX);
    let is_break = |it: &Finding| it.would_be == Class::NoEndpoint || it.would_be == Class::CutCall;
    if !judged.iter().any(|it| is_break(it) || it.name.risk == Risk::NetworkPolicy) {
        return Vec::new();
    }
    let of_service = |finding: &Finding| {
        let About::Object(key) = &finding.subject else { return None };
        let name = (finding.would_be == Class::NoEndpoint).then(|| path_name(key))?;
        let callers = line_of(&finding.callers, is_verbose);
        let uncalled = finding.has_no_known_caller.then(|| format!("what depends on {name} is not known"));
        uncalled.or((!callers.is_empty()).then(|| format!("the loss of {name} reaches {callers}")))
    };
    let mut seen = SortedSet::new();
    let lines: Vec<String> = judged.iter().filter_map(of_service).filter(|line| seen.insert(line.clone())).collect();
    let mut lines = some(&lines, most);
    if !graph.is_empty() {
        lines.push(format!("the graph has {}: sim graph shows them", graph.size()));
        lines.extend(graph.uncalled(is_verbose).map(|names| format!("no caller is known for {names}")));
    }
    lines.extend(graph.call_lines().into_iter().filter(|_| is_verbose));
    lines
}

/// Both lists, each with its title. With `most` at its maximum, they have all calls.
pub(crate) fn lists(answer: &Answer, most: usize) -> [(&'static str, Vec<String>); 2] {
    [("Entry points", some(&entries(answer), most)), ("Calls", calls(answer, most))]
}
