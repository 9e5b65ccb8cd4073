//! The words for what `sim run --advise` has found: a part of the summary, and of the page.

use clustersim_base::text::{printable, quoted};
use clustersim_base::words::{at_most, count, grouped};
use clustersim_simulator::engine::record::advice::{Advice, Amount, Difference, HarmKind, Helpful};

/// The most harms in the first sentence, and the most differences of each sort below a remedy.
const FEW: usize = 4;

/// The part of the summary.
pub(crate) fn text(advice: &Advice) -> String {
    let mut lines = vec![harm(advice)];
    lines.extend((!advice.harms.is_empty()).then(|| tried(advice)));
    for remedy in &advice.remedies {
        lines.extend([String::new(), format!("  {}", remedy.change)]);
        for (title, differences) in [("better:", &remedy.better), ("worse: ", &remedy.worse)] {
            let shown = differences.iter().take(FEW).map(|it| difference(it, advice));
            let more = (differences.len() > FEW).then(|| format!("and {} more", differences.len() - FEW));
            let margin = |number| if number == 0 { title } else { "       " };
            lines.extend(shown.chain(more).enumerate().map(|(number, it)| format!("    {} {it}", margin(number))));
        }
        lines.push(format!("    {}", flags(remedy)));
    }
    let wants_more = advice.remedies.iter().flat_map(|it| &it.worse).any(|it| it.kind == HarmKind::WantedPods);
    let of_pods = wants_more.then(|| "Pods beyond the original number don't count as lacking.".to_owned());
    let of_budget = (advice.untried > 0).then(|| {
        let (budget, untried) = (count(advice.budget, "run"), count(advice.untried, "more change"));
        format!("The budget of {budget} left no room for {untried}: --advise-runs N sets another.")
    });
    let notes = Vec::from_iter(of_pods.into_iter().chain(of_budget));
    lines.extend((!notes.is_empty()).then(String::new).into_iter().chain(notes));
    lines.iter().map(|line| printable(line).into_owned() + "\n").collect()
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

fn flags(remedy: &Helpful) -> String {
    remedy.set.iter().map(|set| format!("--set {}", quoted(set))).collect::<Vec<_>>().join(" ")
}

fn harm(advice: &Advice) -> String {
    if advice.harms.is_empty() {
        return "No harm found, so no change was tried.".to_owned();
    }
    let sentences = Vec::from_iter(advice.harms.iter().take(FEW).map(|it| words(it.kind, &it.subject, it.amount).0));
    let more = (advice.harms.len() > FEW).then(|| format!("; and {} more", advice.harms.len() - FEW));
    format!("Harm: {}{}.", sentences.join("; "), more.unwrap_or_default())
}

fn tried(advice: &Advice) -> String {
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
        0 if advice.tried + advice.untried == 0 => "Nothing helped: no known setting bears on this harm.".to_owned(),
        0 => format!("{tried}. Nothing helped: no change reduces the harm with {seeds}."),
        1 => format!("{tried}. This one helps with {seeds}{except}:"),
        _ => format!("{tried}. These help most, with {seeds}{except}:"),
    }
}

/// `failed requests to default/web: 161 -> 61`
fn difference(it: &Difference, advice: &Advice) -> String {
    let (sentence, label) = words(it.kind, &it.subject, it.after);
    let seed = if advice.seeds.first() == Some(&it.seed) { String::new() } else { format!(" (seed {})", it.seed) };
    match it.kind {
        HarmKind::UnfinishedRollout | HarmKind::FailedStep | HarmKind::FailedExpectation => {
            format!("{}{seed}", if it.after.value < it.before.value { label } else { sentence })
        }
        kind => format!("{label}: {} -> {}{seed}", figure(kind, it.before), figure(kind, it.after)),
    }
}

/// A harm as a sentence, and the label of its figure. A harm without a figure has its opposite as
/// the label.
fn words(kind: HarmKind, of: &str, amount: Amount) -> (String, String) {
    use HarmKind::*;
    let (n, some) = (figure(kind, amount), |noun: &str| count(amount.value as usize, noun));
    match kind {
        MissingPodSeconds => (format!("{of} lacked pods for {n}"), format!("{of} lacks pods")),
        SecondsWithoutPods => (format!("{of} had no pod for {n}"), format!("{of} has no pod")),
        FailedRequests => (format!("{} to {of} failed", some("request")), format!("failed requests to {of}")),
        SlowSeconds => (format!("{of} answered slowly for {n}"), format!("{of} answers slowly")),
        Restarts => (format!("{of} had {}", some("restart")), format!("restarts of {of}")),
        OomKills => (format!("{of} had {}", some("OOM kill")), format!("OOM kills of {of}")),
        Evictions => (format!("kubelets evicted {} of {of}", some("pod")), format!("evicted pods of {of}")),
        Preemptions => (format!("the scheduler preempted {} of {of}", some("pod")), format!("preempted pods of {of}")),
        WaitingPodSeconds => {
            (format!("pods without a controller waited for {n}"), "pods without a controller wait".to_owned())
        }
        LostPods => (format!("the cluster lost {} for good", some("pod")), "pods that are lost for good".to_owned()),
        UnfinishedJobs => (format!("{} of {of} did not complete", some("Job")), format!("incomplete Jobs of {of}")),
        JobSeconds => (format!("a Job of {of} was not complete for {n}"), format!("the time of a Job of {of}")),
        MissedRuns => (format!("{of} missed {}", some("run")), format!("missed runs of {of}")),
        LateRuns => (format!("{} of {of} began late", some("run")), format!("late runs of {of}")),
        LeaderlessSeconds => (format!("{of} had no leader for {n}"), format!("{of} has no leader")),
        LeaderChanges => (format!("etcd had {}", some("new leader")), "new leaders of etcd".to_owned()),
        FullSeconds => (format!("etcd was full for {n}"), "etcd is full".to_owned()),
        UnfinishedRollout => (format!("the roll-out of {of} did not finish"), format!("the roll-out of {of} finishes")),
        FailedStep => (format!("the step \"{of}\" failed or did not end"), format!("the step \"{of}\" succeeds")),
        FailedExpectation => (format!("the expectation \"{of}\" failed"), format!("the expectation \"{of}\" holds")),
        PendingPods => (n, "Pending pods at the end".to_owned()),
        WantedPods => (n, format!("the most pods that {of} wants")),
        Nodes => (n, "the most nodes".to_owned()),
        Dollars => (n, "cost".to_owned()),
        StepSeconds => (n, format!("the step \"{of}\" takes")),
    }
}

fn figure(kind: HarmKind, Amount { value, seconds }: Amount) -> String {
    use HarmKind::*;
    let whole = |number: f64| grouped(number.round() as u64);
    let time = |it: f64| if it > 0.0 && it < 9.95 { format!("{it:.1} s") } else { format!("{} s", whole(it)) };
    match (kind, seconds) {
        (_, Some(seconds)) if value >= seconds + 1.0 => format!("{} ({} pod-seconds)", time(seconds), whole(value)),
        (Dollars, _) => format!("${value:.3}"),
        (MissingPodSeconds | SecondsWithoutPods | SlowSeconds | WaitingPodSeconds, _)
        | (JobSeconds | LeaderlessSeconds | FullSeconds | StepSeconds, _) => time(value),
        _ => whole(value),
    }
}
