//! The faults that are worth trying, given what the controller has done in undisturbed runs.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Order, SortedMap};
use clustersim_simulator::engine::plan::{ClientRequest, ClientTrouble, Mishap, StaleCache};

use super::reference::{Reference, written_resources};
use super::script::Fault;
use super::trial::Played;
use crate::session::troubles::{Act, News, Point};

/// The most events of one resource and stage at which its watch stalls.
const STALLS: usize = 4;

/// The most stages in a row that a controller misses.
const LONGEST_GAP: usize = 3;

/// The acts at each point, by the time of its stage and whether they are events.
type Acts = SortedMap<(Duration, bool, Point), Vec<Act>>;

fn acts_of(run: &[Played], reference: &Reference) -> Acts {
    let mut all = Acts::new();
    for stage in run {
        for (point, act) in stage.trace.iter().filter(|(point, _)| !stage.set_up.contains(point)) {
            let is_event = matches!(act, Act::Event(_));
            let name = if is_event { None } else { point.name.as_ref().map(|name| reference.masked(name)) };
            all.entry((stage.at, is_event, Point { name, ..point.clone() })).or_default().push(*act);
        }
    }
    all
}

fn fault(at: Duration, meets: Mishap, point: &Point, after: usize) -> Fault {
    let Point { verb, resource, name } = point.clone();
    let on = ClientRequest { verb, resource, name, after: after as u32, user_agent: None };
    Fault::new(at, ClientTrouble { on: Some(on), ..ClientTrouble::new(meets) })
}

/// Each single fault, the most promising first.
pub fn singles(runs: &[&[Played]], reference: &Reference) -> Vec<Fault> {
    let mut all = Vec::new();
    let of_runs = Vec::from_iter(runs.iter().map(|run| acts_of(run, reference)));
    let mut usual = Acts::new();
    for key in of_runs.iter().flat_map(Acts::keys) {
        // A request that most runs lack would hardly be met.
        let mut versions = Vec::from_iter(of_runs.iter().map(|acts| acts.get(key).cloned().unwrap_or_default()));
        versions.order_by_key(Vec::len);
        usual.insert(key.clone(), versions.swap_remove(versions.len() / 2));
    }
    for ((at, _, point), acts) in &usual {
        for (after, act) in acts.iter().enumerate() {
            all.extend(mishaps(*act, after, acts.len()).iter().map(|meets| fault(*at, *meets, point, after)));
        }
    }
    all.extend(stale_restarts(runs[0], reference));
    all.extend(super::drift::faults(runs[0], reference));
    let mut stages = Vec::from_iter(runs[0].iter().filter(|stage| stage.at < stage.until));
    stages.dedup_by_key(|stage| stage.at);
    let lasting = [downtimes(&stages), prolonged(&all, &stages)].concat();
    all.extend(lasting.iter().map(|fault| fault.within(runs[0])));
    by_promise(all)
}

/// The controller is killed at rest. It starts again at once, or after the next steps.
fn downtimes(stages: &[&Played]) -> Vec<Fault> {
    let down = |at| Fault::new(at, ClientTrouble::new(Mishap::Downtime));
    let mut all = Vec::new();
    for (position, stage) in stages.iter().enumerate() {
        if !stage.steps.is_empty() {
            all.extend(stages[position..].iter().take(LONGEST_GAP).map(|last| through(down(stage.at), last)));
        }
        if written_resources(&stage.trace).next().is_some() {
            all.push(down(Duration::from_nanos(stage.at.nanos().midpoint(stage.until.nanos()))));
        }
    }
    all
}

/// Lets faults last through the next steps: each kill, and the stall that hides a step's own
/// change. The controller keeps its memory during a stall, so that reveals other bugs.
fn prolonged(faults: &[Fault], stages: &[&Played]) -> Vec<Fault> {
    let mut all = Vec::new();
    for (stage, next) in stages.iter().zip(stages.iter().skip(1)) {
        for kill in faults.iter().filter(|it| it.at == stage.at && it.client.meets == Mishap::Kill) {
            let client = ClientTrouble { meets: Mishap::Downtime, ..kill.client.clone() };
            all.push(through(Fault::new(stage.at, client), next));
        }
        if !stage.steps.is_empty()
            && let Some((point, _)) = stage.trace.iter().find(|(_, act)| matches!(act, Act::Event(_)))
        {
            let watch = Point { name: None, ..point.clone() };
            all.push(through(fault(stage.at, Mishap::ExpiredWatch, &watch, 0), next));
        }
    }
    all
}

fn through(mut fault: Fault, last: &Played) -> Fault {
    fault.lasts = Some(last.until.saturating_sub(fault.at));
    fault
}

/// Sorts the faults into rounds. A fault comes one round after the same one at a like request, so
/// that a short search reaches each step and resource.
fn by_promise(faults: Vec<Fault>) -> Vec<Fault> {
    let mut next_rounds = SortedMap::new();
    let mut ranked = Vec::new();
    for fault in faults {
        let request = fault.client.on.as_ref().map(|it| (it.verb, it.resource.clone()));
        let resource = fault.client.object.as_ref().map(|it| it.resource.clone());
        let likeness = (fault.at, fault.lasts.is_some(), fault.client.meets as u8, request, resource);
        let round = next_rounds.entry(likeness).or_insert(first_round(&fault));
        ranked.push((*round, fault));
        *round += 1;
    }
    ranked.order_by_key(|(round, fault)| (*round, fault.client.on.is_some(), fault.client.meets as u8));
    ranked.into_iter().map(|(_, fault)| fault).collect()
}

/// Only the controller's own logic can make up for a restart. Its library mostly repeats a refused
/// request and resumes a watch, so those faults reveal the least.
fn first_round(fault: &Fault) -> usize {
    match fault.client.meets {
        Mishap::Downtime if fault.client.on.is_none() => 0,
        Mishap::Kill | Mishap::StaleRestart => 0,
        Mishap::LostAnswer | Mishap::DeletedObject => 1,
        Mishap::Downtime | Mishap::Conflict | Mishap::LateEvents | Mishap::ExpiredWatch | Mishap::EditedObject => 2,
        Mishap::InternalError => 3,
        Mishap::CutWatch | Mishap::TooManyRequests => 4,
    }
}

/// `position` is that of the act among the `count` of its point.
fn mishaps(act: Act, position: usize, count: usize) -> &'static [Mishap] {
    use Mishap::{Conflict, CutWatch, ExpiredWatch, InternalError, Kill, LateEvents, LostAnswer, TooManyRequests};
    match act {
        Act::Write { has_precondition: true, .. } => &[Kill, LostAnswer, TooManyRequests, InternalError, Conflict],
        Act::Write { has_precondition: false, .. } => &[Kill, LostAnswer, TooManyRequests, InternalError],
        Act::Read { .. } if position == 0 => &[InternalError],
        Act::Event(_) if position == 0 => &[LateEvents, CutWatch, ExpiredWatch],
        Act::Event(_) if position.is_multiple_of(count.div_ceil(STALLS)) => &[LateEvents, ExpiredWatch],
        Act::Read { .. } | Act::Event(_) => &[],
    }
}

/// After the last new request of a stage, the controller sees the change of an earlier step again.
fn stale_restarts(run: &[Played], reference: &Reference) -> Vec<Fault> {
    let acts =
        Vec::from_iter(run.iter().flat_map(|stage| stage.trace.iter().map(|(point, act)| (stage.at, point, *act))));
    if !acts.iter().any(|(.., act)| *act == Act::Read { allows_stale: true }) {
        return Vec::new();
    }
    let is_change = |act: Act| matches!(act, Act::Event(News::NewObject | News::NewGeneration));
    let mut all = Vec::new();
    let mut step_change: Option<usize> = None;
    let mut start = 0;
    for stage in acts.chunk_by(|one, next| one.0 == next.0) {
        let is_new_write =
            |index: &usize| matches!(stage[*index].2, Act::Write { .. }) && !stage[..*index].contains(&stage[*index]);
        if let Some(change) = step_change
            && let Some(last) = (0..stage.len()).rfind(is_new_write)
        {
            let resource = acts[change].1.resource.clone();
            let later = acts[change + 1..start + last].iter();
            let lacks = later.filter(|(_, point, act)| point.resource == resource && is_change(*act)).count() as u32;
            let (at, point, _) = stage[last];
            let point = Point { name: point.name.as_ref().map(|name| reference.masked(name)), ..point.clone() };
            let mut restart = fault(at, Mishap::StaleRestart, &point, 0);
            restart.client.stale = Some(StaleCache { resource, lacks });
            all.push(restart);
        }
        if let Some(first) = stage.iter().position(|(.., act)| is_change(*act)) {
            step_change = Some(start + first);
        }
        start += stage.len();
    }
    all
}

/// At most `budget` different sets of two or three faults. Most have faults of one stage.
pub fn combinations(faults: &[Fault], seed: u64, budget: usize) -> Vec<Vec<Fault>> {
    // A controller that misses steps would not send the requests of the other faults.
    let is_brief = |fault: &&Fault| !fault.is_downtime() && fault.lasts.is_none() && fault.client.object.is_none();
    let faults = Vec::from_iter(faults.iter().filter(is_brief));
    let mut stream = Seed(seed).stream("shake");
    let mut sets: Vec<Vec<usize>> = Vec::new();
    for _ in 0..budget * 10 {
        if faults.is_empty() || sets.len() == budget {
            break;
        }
        let first = stream.index(faults.len());
        let spans_stages = stream.chance(0.25);
        let others = Vec::from_iter((0..faults.len()).filter(|it| spans_stages || faults[*it].at == faults[first].at));
        let mut set = vec![first];
        for _ in 0..=stream.below(2) {
            set.push(others[stream.index(others.len())]);
        }
        set.order();
        if !sets.contains(&set) {
            sets.push(set);
        }
    }
    sets.iter().map(|set| set.iter().map(|index| faults[*index].clone()).collect()).collect()
}

#[cfg(test)]
mod tests {
    use clustersim_simulator::engine::plan::ClientVerb;

    use super::*;

    fn write(name: &str) -> (Point, Act) {
        let point = Point { verb: ClientVerb::Create, resource: "pods".to_owned(), name: Some(name.to_owned()) };
        (point, Act::Write { has_precondition: false, creates: true })
    }

    fn planned() -> Vec<Fault> {
        let traces = [vec![write("web-a")], vec![write("web-b"), write("web-c")], vec![write("web-d")]];
        let runs = traces.map(|trace| [Played { trace, ..Played::default() }]);
        let runs = runs.each_ref().map(|run| &run[..]);
        singles(&runs, &Reference::of(&runs))
    }

    #[test]
    fn each_usual_write_meets_each_fault_under_its_masked_name() {
        let expected = ["killed after", "no answer after", "a 500 when", "a 429 when"]
            .map(|it| format!("{it} it created pods/web-*"));
        assert_eq!(Vec::from_iter(planned().iter().map(|fault| fault.client.to_string())), expected);
    }

    #[test]
    fn steps_are_missed_alone_together_and_after_a_write_and_like_faults_come_later() {
        let stage = |second: u64, step: &str, trace| Played {
            at: Duration::from_secs(second),
            until: Duration::from_secs(second + 2),
            steps: vec![step.to_owned()],
            trace,
            ..Played::default()
        };
        let run = [stage(2, "apply", vec![write("a"), write("b")]), stage(4, "delete", Vec::new())];
        let faults = singles(&[&run], &Reference::of(&[&run]));
        let expected = [
            r#"down during "apply""#,
            "restarted at 3s",
            r#"down during "delete""#,
            "killed after it created pods/a",
            r#"down during "apply" and "delete""#,
            "killed after it created pods/b",
            "no answer after it created pods/a",
            "no answer after it created pods/b",
            r#"killed after it created pods/a, and down during "delete""#,
        ];
        assert_eq!(Vec::from_iter(faults.iter().take(expected.len()).map(Fault::to_string)), expected);
    }

    #[test]
    fn the_same_seed_gives_the_same_combinations() {
        let faults = planned();
        let [first, again, other] = [1, 1, 2].map(|seed| combinations(&faults, seed, 8));
        assert!(first.len() == 8 && first == again && first != other);
        assert!(combinations(&[], 1, 8).is_empty());
    }
}
