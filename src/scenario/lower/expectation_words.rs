//! The descriptions of expectations that don't have their own.

use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::plan::Traffic;

use crate::file;
use crate::units::format_duration;

/// A state of pods, after one pod and after several: `is ready`, `are ready`.
pub type Verbs = [&'static str; 2];

pub const fn verbs(state: file::PodState) -> Verbs {
    match state {
        file::PodState::Exists => ["exists", "exist"],
        file::PodState::Ready => ["is ready", "are ready"],
        file::PodState::Available => ["is available", "are available"],
        file::PodState::Pending => ["is pending", "are pending"],
        file::PodState::Running => ["is running", "are running"],
        file::PodState::Succeeded => ["has succeeded", "have succeeded"],
        file::PodState::Failed => ["has failed", "have failed"],
    }
}

/// `at least 6 pods of web are ready`, `no pod of web is ready`; for a bare pod `db-1 is ready`.
pub fn pods(written: &file::Pods, workload: &Key, verbs: Verbs) -> String {
    if workload.kind() == Kind::Pod && (written.at_least, written.at_most) == (Some(1), None) {
        return format!("{} {}", written.workload, verbs[0]);
    }
    several(written.at_least, written.at_most, &format!("pod#s of {}", written.workload), verbs)
}

/// `at least 2 runs of backup are complete`. `#s` in `what` becomes `s` or nothing.
pub fn several(at_least: Option<u64>, at_most: Option<u64>, what: &str, [is, are]: Verbs) -> String {
    if at_most == Some(0) {
        return format!("no {} {is}", what.replacen("#s", "", 1));
    }
    // A range ends with its larger number.
    let is_one = at_most.or(at_least) == Some(1);
    let (what, verb) = if is_one { (what.replacen("#s", "", 1), is) } else { (what.replacen("#s", "s", 1), are) };
    format!("{}{what} {verb}", counted(at_least, at_most))
}

/// `etcd changed its leader at most 2 times`
pub fn leader_changes(bounds: &file::Bounds) -> String {
    match (bounds.at_least, bounds.at_most) {
        (_, Some(0)) => "etcd kept its leader".to_owned(),
        (at_least, at_most) => {
            let times = if at_most.or(at_least) == Some(1) { "time" } else { "times" };
            format!("etcd changed its leader {}{times}", counted(at_least, at_most))
        }
    }
}

/// `at least 10 `, `8 to 10 `, `exactly 3 `.
fn counted(at_least: Option<u64>, at_most: Option<u64>) -> String {
    match (at_least, at_most) {
        (Some(least), Some(most)) if least == most => format!("exactly {least} "),
        (Some(least), Some(most)) => format!("{least} to {most} "),
        (Some(least), None) => format!("at least {least} "),
        (None, Some(most)) => format!("at most {most} "),
        (None, None) => String::new(),
    }
}

/// The words that earlier versions generated, if they were other ones. Their baselines and records
/// have them.
pub fn former(written: &file::Expectation, traffic: &[Traffic]) -> Option<String> {
    if let Some(pods) = &written.pods {
        let name = match pods.state {
            file::PodState::Exists => "existing",
            file::PodState::Ready => "ready",
            file::PodState::Available => "available",
            file::PodState::Pending => "pending",
            file::PodState::Running => "running",
            file::PodState::Succeeded => "succeeded",
            file::PodState::Failed => "failed",
        };
        return Some(format!("{}{name} pods of {}", counted(pods.at_least, pods.at_most), pods.workload));
    }
    if let Some(jobs) = &written.jobs {
        let name = match jobs.state {
            file::JobState::Complete => "complete",
            file::JobState::Failed => "failed",
            file::JobState::Missed => "missed",
        };
        let is_default = jobs.state == file::JobState::Complete && jobs.at_most.is_none();
        let at_least = jobs.at_least.or(is_default.then_some(1));
        return Some(format!("{}{name} runs of {}", counted(at_least, jobs.at_most), jobs.workload));
    }
    if let Some(spread) = &written.spread {
        let key = spread.topology_key.as_deref().unwrap_or(clustersim_objects::node::labels::ZONE);
        return Some(format!("pods of {} differ by at most {} over {key}", spread.workload, spread.max_skew));
    }
    if let Some(bounds) = &written.etcd_leader_changes {
        return Some(format!("{}changes of etcd's leader", counted(bounds.at_least, bounds.at_most)));
    }
    if let Some(failed) =
        written.failed_requests.as_ref().filter(|failed| failed.at_most.is_some_and(|most| most.0 == 0))
    {
        let source = traffic.get(usize::try_from(failed.traffic).ok()?)?;
        return Some(format!("at most 0.0% of the requests to {} failed", source.service.name()));
    }
    let gap = written.longest_write_gap.as_ref()?;
    let span = match (gap.at_least, gap.at_most) {
        (Some(least), None) => format!("at least {}", format_duration(least.0)),
        (None, most) => format!("at most {}", format_duration(most?.0)),
        (Some(least), Some(most)) => format!("{} to {}", format_duration(least.0), format_duration(most.0)),
    };
    Some(format!("no write was acknowledged for {span}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_are_sentences_in_every_number() {
        let ready = verbs(file::PodState::Ready);
        for (at_least, at_most, words) in [
            (Some(6), None, "at least 6 pods of web are ready"),
            (Some(1), None, "at least 1 pod of web is ready"),
            (None, Some(0), "no pod of web is ready"),
            (Some(0), Some(0), "no pod of web is ready"),
            (Some(3), Some(3), "exactly 3 pods of web are ready"),
            (Some(1), Some(2), "1 to 2 pods of web are ready"),
        ] {
            assert_eq!(several(at_least, at_most, "pod#s of web", ready), words);
        }
        let bounds = |at_least, at_most| file::Bounds { at_least, at_most };
        assert_eq!(leader_changes(&bounds(None, Some(0))), "etcd kept its leader");
        assert_eq!(leader_changes(&bounds(Some(1), None)), "etcd changed its leader at least 1 time");
        assert_eq!(leader_changes(&bounds(Some(1), Some(2))), "etcd changed its leader 1 to 2 times");
    }
}
