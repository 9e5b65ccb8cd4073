//! Words the settings that decided about the harms of a run.

pub use clustersim_analysis::deciding::{Effect, Setting};
use clustersim_base::Time;
use clustersim_base::words::{span, tenths};
use clustersim_objects::Key;
use clustersim_protocol::wire::Address;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::story::{self, name_of};

/// Why a CronJob did not start a run, if `jobs::was_forbidden` holds.
pub(crate) const FORBIDDEN: &str = "an earlier Job was still running, and concurrencyPolicy is Forbid";

/// `Job backup has backoffLimit 0, so failed pods were not tried again`
pub fn sentence(record: &Record, setting: &Setting) -> String {
    if let Some(mechanism) = setting.effect.mechanism() {
        return mechanism.words.clone();
    }
    let (who, field) = (story::who(record, &setting.of), setting.effect.field());
    let has = match (&setting.value, &setting.effect) {
        (Some(value), _) => format!("{field} {value}"),
        (None, Effect::Tolerates { .. }) => format!("the default {field}"),
        (None, _) => format!("no {field}"),
    };
    format!("{who} has {has}, so {}", consequence(record, &setting.effect))
}

pub(crate) fn json(record: &Record, setting: &Setting) -> Value {
    json!({
        "object": setting.of.to_string(),
        "field": setting.effect.field(),
        "value": setting.value,
        "at": setting.at.since(record.scenario.start).as_secs_f64(),
        "harmed": Vec::from_iter(setting.harmed.iter().map(Key::to_string)),
        "text": sentence(record, setting),
    })
}

/// A clause that follows "so".
fn consequence(record: &Record, effect: &Effect) -> String {
    use Effect::*;
    let time = |at: &Time| crate::times::instant(record, *at);
    match effect {
        RefusesEviction { pod, gave_up, .. } => {
            let end = gave_up.map(|at| format!(", and gave up at {}", time(&at))).unwrap_or_default();
            format!("a drain could not evict {}{end}", name_of(pod))
        }
        OutranksOlderPods { priority } => {
            format!("new pods got the priority {priority} by default, and preempted older pods without it")
        }
        Preempts(victim) => format!("its pods preempted those of {}", name_of(victim)),
        FailsClosed(refusal) => format!("the API server refused writes while {}", refusal.cause()),
        CapsReplicas => "it added no more pods, although its metrics asked for them".to_owned(),
        Throttles(process, waited) => {
            let what = if matches!(process, Address::Kubelet(_)) { "the statuses of its pods" } else { "its requests" };
            format!("{what} waited up to {} s for this rate limit", tenths(*waited))
        }
        EndsRetries => "failed pods were not tried again".to_owned(),
        EndsJob => "its pods were ended before they had finished".to_owned(),
        ForbidsOverlap => "no run started while an earlier one was active".to_owned(),
        DropsLateRuns => "runs that were later than that never started".to_owned(),
        DefersTemplate { changed, by, until } => {
            format!(
                "the change at {} ({by}) had no effect until an old pod was deleted at {}",
                time(changed),
                time(until)
            )
        }
        Tolerates { node, waited } => {
            format!("its pods stayed on {node} for {} s after it was tainted", tenths(*waited))
        }
        WaitsForExit => "the replacement of a pod that did not exit had to wait that long".to_owned(),
        Kills(Some(needs)) => format!("containers that need {} to stop got SIGKILL first", span(*needs)),
        Kills(None) => "containers that ignore SIGTERM got SIGKILL after that time".to_owned(),
        Restarts { container, after, .. } => {
            let after = after.map(|it| format!(" {} s after its start", tenths(it))).unwrap_or_default();
            format!("the kubelet ended the container {container}{after}")
        }
        Of(mechanism) => mechanism.words.clone(),
    }
}

/// Whether the conclusions of `sim explain` have a sentence of their own for an effect.
pub(crate) fn is_told_in_stories(effect: &Effect) -> bool {
    matches!(effect, Effect::CapsReplicas | Effect::ForbidsOverlap | Effect::RefusesEviction { gave_up: None, .. })
}

/// Whether the summary has a line of its own for an effect.
pub(crate) fn is_told_in_summary(effect: &Effect) -> bool {
    is_told_in_stories(effect) || matches!(effect, Effect::RefusesEviction { .. })
}
