//! The metrics that measure what users lose or pay. Only these make a scenario better or worse.

use serde::Serialize;

use super::{HarmKind, Metric};

/// In the order of reports.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum OutcomeKind {
    Expectations,
    Availability,
    FailedRequests,
    WorstIncident,
    LostWork,
    Latency,
    ChangeTime,
    JobTime,
    Cost,
}

impl OutcomeKind {
    pub fn name(self) -> &'static str {
        match self {
            OutcomeKind::Expectations => "expectations",
            OutcomeKind::Availability => "availability",
            OutcomeKind::FailedRequests => "failed requests",
            OutcomeKind::WorstIncident => "worst incident",
            OutcomeKind::LostWork => "lost work",
            OutcomeKind::Latency => "latency",
            OutcomeKind::ChangeTime => "time of a change",
            OutcomeKind::JobTime => "time of a job",
            OutcomeKind::Cost => "cost",
        }
    }
}

impl Metric {
    /// `None` for a metric that only explains.
    pub fn outcome(self) -> Option<OutcomeKind> {
        use Metric::*;
        Some(match self {
            Availability | WorkloadAvailability | StuckShare => OutcomeKind::Availability,
            FailedShare | FailedEtcdOperations | DockerFailed => OutcomeKind::FailedRequests,
            WorstMinute | LongestIncident | WorkloadLongestIncident | WriteGap => OutcomeKind::WorstIncident,
            LostWork | Goodput => OutcomeKind::LostWork,
            LatencyP50 | LatencyP95 | LatencyP99 | EtcdLatency => OutcomeKind::Latency,
            RolloutSeconds | DrainSeconds | ContainersUp | FailedSteps => OutcomeKind::ChangeTime,
            WaitMean | WaitP95 | WaitLongest | Makespan | CompletionMean | SlowdownMean => OutcomeKind::JobTime,
            Cost | RequestedCores | NodeCores | Placed | Allocation => OutcomeKind::Cost,
            Harm(kind) => return kind.outcome(),
            Detected | Evicted | EvictedLast | Replaced | ReadyAgain | Unavailable | Down | FailedRequests
            | NodeHours | PodsMoved | Pending | QueueWaitMean | QueueWaitP95 | CpuUtilisation | MemoryUtilisation
            | GpuUtilisation | PodStart | ReadyWorkloads | EtcdOperations | Incidents | WorkloadIncidents
            | Answered | Refused | Reset | TimedOut | Fragmentation | DockerStarts | Pods | AllRestarts | Elections
            | Revisions | Facts | ApiLatency | ApiListLatency | ApiRefusals => return None,
        })
    }

    /// The outcome that this metric measures where [`Metric::NEWER`] are missing: on a Docker host,
    /// and in the baselines of the versions up to 0.6.0.
    pub fn outcome_without_shares(self) -> Option<OutcomeKind> {
        use HarmKind::{Evictions, LostPods, OomKills, Restarts, SecondsWithoutEndpoints, SecondsWithoutPods};
        if matches!(self, Metric::ReadyWorkloads | Metric::Harm(SecondsWithoutPods | SecondsWithoutEndpoints)) {
            Some(OutcomeKind::Availability)
        } else if matches!(self, Metric::Harm(Restarts | OomKills | Evictions | LostPods)) {
            Some(OutcomeKind::LostWork)
        } else if self == Metric::FailedRequests {
            Some(OutcomeKind::FailedRequests)
        } else if self == Metric::NodeHours {
            Some(OutcomeKind::Cost)
        } else {
            self.outcome()
        }
    }

    /// Whether it measures the failures of the requests to a Service.
    pub fn follows_failed_requests(self) -> bool {
        matches!(self, Metric::FailedShare | Metric::WorstMinute | Metric::Availability | Metric::LongestIncident)
    }

    /// Whether it is the size of the largest incident, which only the runs with one can tell.
    pub fn is_size_of_incident(self) -> bool {
        matches!(self, Metric::WorstMinute | Metric::LongestIncident | Metric::WorkloadLongestIncident)
    }
}

impl HarmKind {
    fn outcome(self) -> Option<OutcomeKind> {
        use HarmKind::*;
        Some(match self {
            FailedExpectation => OutcomeKind::Expectations,
            LeaderlessSeconds | FullSeconds | DeniedCalls | SlowApiSeconds | ApiServerKills => {
                OutcomeKind::Availability
            }
            UnfinishedJobs | MissedRuns => OutcomeKind::LostWork,
            JobSeconds | QueuedSeconds | LateRuns => OutcomeKind::JobTime,
            UnfinishedRemovals => OutcomeKind::ChangeTime,
            MissingPodSeconds
            | SecondsWithoutPods
            | FailedRequests
            | SlowSeconds
            | Restarts
            | OomKills
            | Evictions
            | Preemptions
            | WaitingPodSeconds
            | LostPods
            | LeaderChanges
            | UnfinishedRollout
            | FailedStep
            | StalledSeconds
            | DeletedPods
            | NeedlessPods
            | SecondsWithoutEndpoints
            | DeadEndpointSeconds
            | BelowBudgetSeconds
            | BelowStrategySeconds
            | KilledPods
            | PendingPods
            | WantedPods
            | Nodes
            | Dollars
            | StepSeconds => return None,
        })
    }
}
