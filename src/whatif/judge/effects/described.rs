//! Describes what the changes have done, whether or not it is harm.

use clustersim_analysis::model::path_name;
use clustersim_base::Name;
use clustersim_base::words::{count, some_of};
use clustersim_simulator::engine::plan::Action;

use crate::change::experiment::targets;
use crate::run::ObservedRun;

/// One phrase for each group of nodes and each object that the changes have affected.
pub fn describe(run: &ObservedRun) -> Vec<String> {
    let mut nodes =
        ["added", "cordoned", "uncordoned", "tainted", "with a taint removed"].map(|what| (what, Vec::new()));
    let (mut replaced, mut drained) = (Vec::new(), Vec::new());
    let is_drained = |name: &Name| run.actions().any(|it| matches!(it, Action::Drain(drain) if drain.node == *name));
    for (step, _) in run.steps.iter().filter(|(_, result)| matches!(result, Some(Ok(())))) {
        match run.experiment.action(*step) {
            Action::AddNodes(addition) => nodes[0].1.extend(addition.nodes.iter().map(|(_, name)| name.to_string())),
            Action::Cordon { node } => nodes[1].1.extend((!is_drained(node)).then(|| node.to_string())),
            Action::Uncordon { node } => nodes[2].1.push(node.to_string()),
            Action::Taint(change) => nodes[3 + usize::from(change.remove)].1.push(change.node.to_string()),
            Action::Drain(drain) => drained.push(drain.node.to_string()),
            Action::ReplaceNodes(it) => replaced.push(format!("{} replaced", count(it.pairs.len(), "node"))),
            // The effects on objects follow.
            _ => {}
        }
    }
    let effect = |(what, mut names): (&str, Vec<String>)| {
        names.dedup();
        (!names.is_empty()).then(|| format!("{} {what}: {}", count(names.len(), "node"), some_of(names.into_iter())))
    };
    let mut effects: Vec<String> = nodes.into_iter().filter_map(effect).chain(replaced).collect();
    if !drained.is_empty() {
        effects.push(format!("the drain of {} finishes", some_of(drained.into_iter())));
    }
    for key in run.written.iter().filter(|key| !run.touched.contains_key(*key)) {
        effects.push(match (run.old(key), run.get(key)) {
            (_, None) => format!("{key} deleted"),
            (None, _) => format!("{key} created"),
            (Some(old), Some(new)) if old.meta().uid != new.meta().uid => format!("{key} deleted and created again"),
            _ => format!("{key} changed"),
        });
    }
    for (key, touched) in &run.touched {
        let replaced = touched.created.min(touched.ended.len());
        let unbound = run.pods(key).filter(|pod| pod.node.is_none() && pod.is_active()).count().min(replaced);
        let counts = [
            (replaced - unbound, "replaced"),
            (unbound, "with a Pending replacement pod"),
            (touched.created - replaced, "added"),
            (touched.ended.len() - replaced, "ended"),
        ];
        let counts = counts.iter().filter(|(pods, _)| *pods > 0);
        let mut parts: Vec<String> = counts.map(|(pods, what)| format!("{} {what}", count(*pods, "pod"))).collect();
        if let Some(gauge) = run.measured.gauges.get(key) {
            let (last, least) = (gauge.last(), gauge.levels.iter().map(|(_, level)| level.ready).min().unwrap_or(0));
            parts.extend((least > 0 && replaced > 0).then(|| format!("at least {least} always ready")));
            parts.extend((last.wanted > 0).then(|| format!("{} of {} ready at the end", last.ready, last.wanted)));
        }
        effects.push(format!("{}: {}", path_name(key), parts.join(", ")));
    }
    if run.touched.is_empty() {
        let is_idle = effects.is_empty() && run.lost_nodes.is_empty();
        let is_whole = run.experiment.skipped().next().is_none();
        let writes = |action: &Action| !targets(action).is_empty() || (is_whole && matches!(action, Action::Apply(_)));
        let is_idle = is_idle && run.actions().all(writes);
        effects.push(format!("{}no pod is replaced", if is_idle { "nothing changes, " } else { "" }));
    }
    effects
}
