//! The one table of metrics. Released names keep their meaning, and the order of the rows is that
//! of the columns in `sweep.csv`. Only [`Metric::NEWER`] come after the harms there.

use clustersim_simulator::engine::record::advice::HarmName;

use super::Rule::{Detail, Detection, FailedRequests, Fleet, Loss, Result, SinceFault, Total};
use super::Unit::{
    Cores, Count, Dollars, Factor, Milliseconds, NodeHours, PerCent, PodSeconds, Seconds, Share, Uptime,
};
use super::{Better, ONE, Row, Rule, Weighing, losses, measured, prices};
use crate::harms::{Class, Damage};
use crate::signs::Sign;

macro_rules! table {
    (
        metrics { $($Metric:ident: $name:tt, $label:tt, $unit:expr, $better:ident, $definition:tt, $rule:expr;)* }
        harms {
            $($Kind:ident: $kind:tt, $kind_label:tt, $kind_unit:expr, $kind_definition:tt,
            $Listing:ident($damage:ident, $weight:tt, $scale:tt, $least:tt, $sign:expr) $(as $class:ident)?;)*
        }
    ) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Metric {
            $(#[doc = $definition] $Metric,)*
            Harm(HarmKind),
        }

        /// A metric whose value is harm, or the price of a remedy.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum HarmKind {
            $(#[doc = $kind_definition] $Kind,)*
        }

        impl Metric {
            pub(super) const OWN: &[Metric] = &[$(Metric::$Metric,)*];

            pub fn row(self) -> Row {
                match self {
                    $(Metric::$Metric => Row {
                        name: $name, label: $label, unit: $unit, better: Better::$better, definition: $definition,
                        rule: $rule,
                    },)*
                    $(Metric::Harm(HarmKind::$Kind) => Row {
                        name: $kind, label: $kind_label, unit: $kind_unit, better: Better::Less,
                        definition: $kind_definition, rule: Rule::$Listing,
                    },)*
                }
            }
        }

        impl HarmKind {
            pub const ALL: &[HarmKind] = &[$(HarmKind::$Kind,)*];

            pub fn class(self) -> Class {
                match self {
                    $(HarmKind::$Kind => [$(Class::$class,)? Class::OtherHarm][0],)*
                }
            }

            pub fn weighing(self) -> Weighing {
                match self {
                    $(HarmKind::$Kind => Weighing {
                        damage: Damage::$damage, weight: $weight, scale: $scale, least: $least, sign: $sign,
                    },)*
                }
            }
        }
    };
}

table! {
    // The columns are the name, the label, the unit, the better direction, the definition and the
    // rule.
    metrics {
        Detected: "detected_after", "detected", Seconds, Less,
            "Time until the loss was noticed",
            Detection;
        Evicted: "evicted_after", "first pod evicted", Seconds, Less,
            "Time until the first pod was evicted",
            SinceFault(|row| row.evicted);
        EvictedLast: "evicted_last_after", "last pod evicted", Seconds, Less,
            "Time until the last pod was evicted",
            SinceFault(|row| row.evicted_last);
        Replaced: "replaced_after", "replaced", Seconds, Less,
            "Time until all lost pods had new nodes",
            SinceFault(|row| row.replaced);
        ReadyAgain: "ready_again_after", "ready again", Seconds, Less,
            "Time until all pods were ready again. After a step, it is an outcome: the time of a change",
            SinceFault(|row| row.ready_again);
        Unavailable: "unavailable_seconds", "unavailable pods", PodSeconds, Less,
            "Unavailable pods, added up over time",
            Loss(|row| row.unavailable);
        Down: "down_seconds", "without any pod", Seconds, Less,
            "Time without any available pod",
            Loss(|row| row.down);
        FailedRequests: "failed_requests", "failed requests", Count("requests"), Less,
            "Failed requests",
            FailedRequests;
        Cost: "cost", "cost", Dollars, Less,
            "Cost of the nodes",
            Fleet(|fleet| fleet.cost);
        NodeHours: "node_hours", "node hours", NodeHours, Less,
            "Node hours",
            Fleet(|fleet| Some(fleet.node_hours));
        PodsMoved: "pods_moved", "pods moved", Count("pods"), Less,
            "Pods that the autoscaler moved",
            Fleet(|fleet| Some(fleet.pods_moved * ONE));
        Pending: "pending_pod_seconds", "pods without a node", PodSeconds, Less,
            "Pods without a node, added up over time",
            Fleet(|fleet| Some(fleet.pending));

        RolloutSeconds: "rollout_seconds", "rollout", Seconds, Less,
            "Time from a new template until its pods had replaced all others",
            Result(measured::rollout_durations);
        DrainSeconds: "drain_seconds", "drain", Seconds, Less,
            "Time until a drain had evicted all pods",
            Result(measured::drain_durations);
        LatencyP50: "latency_p50", "median latency", Milliseconds, Less,
            "Median time of the requests that got a response",
            Detail(measured::latency::<50>);
        LatencyP95: "latency_p95", "p95 latency", Milliseconds, Less,
            "95th percentile of the requests that got a response",
            Detail(measured::latency::<95>);
        LatencyP99: "latency_p99", "p99 latency", Milliseconds, Less,
            "99th percentile of the requests that got a response",
            Detail(measured::latency::<99>);
        WaitMean: "wait_mean_seconds", "mean wait", Seconds, Less,
            "Mean time until a job had its nodes, or the run ended",
            Result(measured::mean_wait);
        WaitP95: "wait_p95_seconds", "p95 wait", Seconds, Less,
            "95th percentile of the waits of jobs for their nodes",
            Result(measured::wait::<95>);
        WaitLongest: "wait_max_seconds", "longest wait", Seconds, Less,
            "Longest wait of a job for its nodes",
            Detail(measured::wait::<100>);
        QueueWaitMean: "queue_wait_mean_seconds", "mean wait", Seconds, Less,
            "Mean wait of the jobs in one queue",
            Result(measured::mean_wait_of_queue);
        QueueWaitP95: "queue_wait_p95_seconds", "p95 wait", Seconds, Less,
            "95th percentile of the waits in one queue",
            Detail(measured::wait_of_queue::<95>);
        Makespan: "makespan_seconds", "makespan", Seconds, Less,
            "Time from the first batch pod until the last one had ended",
            Result(measured::makespan);
        CpuUtilisation: "cpu_utilisation", "CPU utilisation", PerCent, More,
            "Requested share of the allocatable CPU",
            Detail(measured::cpu_utilisation);
        MemoryUtilisation: "memory_utilisation", "memory utilisation", PerCent, More,
            "Requested share of the allocatable memory",
            Detail(measured::memory_utilisation);
        GpuUtilisation: "gpu_utilisation", "GPU utilisation", PerCent, More,
            "Requested share of the allocatable GPUs",
            Detail(measured::gpu_utilisation);
        PodStart: "pod_start_seconds", "pod start", Seconds, Less,
            "Mean time from the creation of a workload's pod until it was ready, without Jobs",
            Detail(measured::pod_start);
        ReadyWorkloads: "ready_workloads", "ready workloads", Count("workloads"), More,
            "Workloads with a pod that was serving at the end, without Jobs",
            Detail(measured::ready_workloads);
        ContainersUp: "containers_up_seconds", "containers up", Seconds, Less,
            "Time until the last Docker container first served, of those that ever did",
            Detail(measured::containers_up);
        FailedSteps: "failed_steps", "failed steps", Count("steps"), Less,
            "Steps that failed, or had not ended",
            Detail(measured::failed_steps);
        EtcdOperations: "etcd_operations", "etcd operations", Count("operations"), More,
            "Operations of etcd clients that succeeded",
            Detail(|run, all| measured::etcd_operations(run, all, |it| it.ok));
        FailedEtcdOperations: "failed_etcd_operations", "failed etcd operations", Count("operations"), Less,
            "Operations of etcd clients that failed, or have an unknown outcome",
            Detail(|run, all| measured::etcd_operations(run, all, |it| it.failed()));
        EtcdLatency: "etcd_latency_p50", "median etcd latency", Milliseconds, Less,
            "Median time of the operations of etcd clients",
            Detail(|run, all| all.extend(run.clients.p50.map(|time| (None, Some(time.nanos())))));
        WriteGap: "write_gap_seconds", "longest write gap", Seconds, Less,
            "Longest time in which etcd acknowledged no write of its clients",
            Detail(measured::write_gap);
        Availability: "availability", "availability", Uptime, More,
            "Share of the time in which a Service had a ready endpoint, and its requests did not fail",
            Detail(measured::availability::<true>);
        Incidents: "incidents", "incidents", Count("incidents"), Less,
            "Separate times in which a Service was not available",
            Detail(measured::incidents::<true>);
        LongestIncident: "longest_incident_seconds", "longest incident", Seconds, Less,
            "Longest time in which a Service was not available",
            Detail(measured::longest_incident::<true>);
        WorkloadAvailability: "workload_availability", "workload availability", Uptime, More,
            "Share of the time in which a workload had a ready pod on a running machine, without Jobs",
            Detail(measured::availability::<false>);
        WorkloadIncidents: "workload_incidents", "workload incidents", Count("incidents"), Less,
            "Separate times in which a workload was not available",
            Detail(measured::incidents::<false>);
        WorkloadLongestIncident: "workload_longest_incident_seconds", "longest workload incident", Seconds, Less,
            "Longest time in which a workload was not available",
            Detail(measured::longest_incident::<false>);
        FailedShare: "failed_share", "share of failed requests", Share, Less,
            "Share of the requests to a Service that failed",
            Detail(losses::failed_share);
        WorstMinute: "worst_minute", "worst minute", Share, Less,
            "Share of the requests that failed in the minute with the most failures, after the installation",
            Detail(losses::worst_minute);
        StuckShare: "stuck_share", "stuck pods", Share, Less,
            "Share of a workload's pods that it lacks at the end, because they can't be scheduled or don't start",
            Detail(losses::stuck_share);
        LostWork: "lost_work", "lost work", Share, Less,
            "Share of a workload's pods that failed, or were killed before they had finished",
            Detail(losses::lost_work);
        CompletionMean: "completion_mean_seconds", "mean completion", Seconds, Less,
            "Mean time from the arrival of a job until it, or the run, ended",
            Detail(measured::mean_completion);
        SlowdownMean: "slowdown_mean", "mean slowdown", Factor, Less,
            "Mean completion time of a job divided by its running time, which counts as 10 s at least",
            Detail(measured::mean_slowdown);
        Goodput: "goodput", "goodput", Share, More,
            "Share of the GPU time of a trace's jobs, from their first start on, that went into work that they kept",
            Detail(losses::goodput);
        RequestedCores: "requested_cores", "cost of pods", Cores, Less,
            "Mean resources that the pods of workloads request, without Jobs, if the number of nodes is fixed",
            Detail(prices::requested_cores);
        NodeCores: "node_cores", "cost of nodes", Cores, Less,
            "Mean resources of all nodes, if they have no price",
            Detail(prices::node_cores);

        ApiLatency: "api_latency_p99", "p99 latency of the API", Milliseconds, Less,
            "99th percentile of the writes and gets of the API, if its servers have limits",
            Detail(measured::api_latency::<false>);
        ApiListLatency: "api_list_latency_p99", "p99 latency of lists", Milliseconds, Less,
            "99th percentile of the lists of the API, if its servers have limits",
            Detail(measured::api_latency::<true>);
        ApiRefusals: "api_refused_requests", "refused API requests", Count("requests"), Less,
            "Requests that API servers refused with 429, if they have limits",
            Detail(measured::api_refusals);
        Answered: "traffic.{}.ok", "{} requests answered", Count("requests"), More,
            "Requests that got a response in time",
            Total(|run, all| measured::requests(run, all, |it| it.ok));
        Refused: "traffic.{}.refused", "{} requests refused", Count("requests"), Less,
            "Requests that were refused",
            Total(|run, all| measured::requests(run, all, |it| it.refused));
        Reset: "traffic.{}.reset", "{} requests reset", Count("requests"), Less,
            "Requests whose connection was reset",
            Total(|run, all| measured::requests(run, all, |it| it.reset));
        TimedOut: "traffic.{}.timeout", "{} requests timed out", Count("requests"), Less,
            "Requests that timed out",
            Total(|run, all| measured::requests(run, all, |it| it.timeout));
        Placed: "study.placed", "pods placed", Count("pods"), More,
            "Pods that a study of the scheduler has placed",
            Total(measured::placed);
        Allocation: "study.allocation_at_{}", "allocation at {} % load", PerCent, More,
            "Allocated share of the GPUs in a study",
            Total(|run, all| measured::curve(run, all, |it| it.allocation));
        Fragmentation: "study.fragmentation_at_{}", "fragmentation at {} % load", PerCent, Less,
            "Share of the GPUs that is free but of no use in a study",
            Total(|run, all| measured::curve(run, all, |it| it.fragment));
        DockerStarts: "docker.{}.starts", "{} started", Count("starts"), Less,
            "Starts of a Docker container",
            Total(measured::docker_starts);
        DockerFailed: "docker.{}.failed", "{} failed requests", Count("requests"), Less,
            "Times at which requests to a Docker container failed",
            Total(measured::docker_failures);
        Pods: "counts.pods", "pods in the run", Count("pods"), Neither,
            "Pods that have existed",
            Total(|run, all| measured::count(run, all, run.model.pods.len() as u64));
        AllRestarts: "counts.restarts", "container restarts", Count("restarts"), Less,
            "Restarts of all containers",
            Total(measured::restarts);
        Elections: "counts.etcd_elections", "etcd leader elections", Count("elections"), Less,
            "Leaders that etcd has had",
            Total(measured::elections);
        Revisions: "counts.revisions", "writes to etcd", Count("revisions"), Neither,
            "Revisions of etcd",
            Total(|run, all| measured::count(run, all, run.model.record.counts.revisions));
        Facts: "counts.facts", "recorded facts", Count("facts"), Neither,
            "Facts in the record",
            Total(|run, all| measured::count(run, all, run.model.record.facts.len() as u64));
    }

    // Less is better for all of these. `harms/` measures them. The columns in brackets are those of
    // `Weighing`. A what-if reports each of them, in the class after `as` or else as other harm.
    harms {
        MissingPodSeconds: "missing_pod_seconds", "missing pods", PodSeconds,
            "Pods that were not ready or whose machine was down, added up over time",
            Harm(Pods, 1.5, 60.0, 1.0, Some(Sign::Lack)) as MissingReplicas;
        SecondsWithoutPods: "seconds_without_pods", "without a ready pod", Seconds,
            "Time without any ready pod on a running machine",
            Harm(Outage, 1.5, 30.0, 1.0, Some(Sign::Lack)) as NoReadyPod;
        FailedRequests: "failed_requests", "failed requests", Count("requests"),
            "Requests that failed after the first installation",
            UnlistedHarm(Requests, 3.0, 100.0, 3.0, Some(Sign::Requests)) as FailedRequests;
        SlowSeconds: "slow_seconds", "slow responses", Seconds,
            "Time in which a Service responded much more slowly than usual",
            Harm(Delay, 0.5, 60.0, 3.0, Some(Sign::Overload));
        Restarts: "restarts", "restarts", Count("restarts"),
            "Restarts of containers",
            Harm(Containers, 0.5, 3.0, 1.0, None);
        OomKills: "oom_kills", "OOM kills", Count("kills"),
            "Containers that were killed for lack of memory",
            Harm(OomKills, 0.5, 3.0, 1.0, None);
        Evictions: "evictions", "evictions", Count("pods"),
            "Pods that kubelets have evicted",
            Harm(Containers, 1.0, 2.0, 1.0, None);
        Preemptions: "preemptions", "preemptions", Count("pods"),
            "Pods that the scheduler has preempted",
            Harm(Containers, 0.5, 3.0, 1.0, None);
        WaitingPodSeconds: "waiting_pod_seconds", "waiting pods", PodSeconds,
            "Time for which pods without a controller were not ready",
            Harm(Pods, 1.5, 60.0, 5.0, Some(Sign::Lack));
        LostPods: "lost_pods", "lost pods", Count("pods"),
            "Pods without a controller that failed, or were ended before their work was done",
            Harm(Work, 1.5, 1.0, 1.0, None) as LostPod;
        UnfinishedJobs: "unfinished_jobs", "incomplete Jobs", Count("Jobs"),
            "Jobs that failed, or were late and did not complete",
            Harm(Work, 2.0, 1.0, 1.0, Some(Sign::Job)) as LostPod;
        JobSeconds: "job_seconds", "Job", Seconds,
            "Mean time until a Job was complete, or the run ended",
            Harm(Delay, 1.0, 60.0, 5.0, Some(Sign::Job));
        QueuedSeconds: "queued_seconds", "wait in a queue", Seconds,
            "Time for which a job waited in a queue of Kueue",
            Harm(Work, 1.0, 60.0, 5.0, None);
        MissedRuns: "missed_runs", "missed runs", Count("runs"),
            "Runs of a CronJob that never got a Job",
            Harm(Work, 2.0, 1.0, 1.0, Some(Sign::Cron));
        LateRuns: "late_runs", "late runs", Count("runs"),
            "Runs of a CronJob that began more than a minute late",
            Harm(Delay, 0.5, 1.0, 1.0, Some(Sign::Cron));
        LeaderlessSeconds: "leaderless_seconds", "without a leader", Seconds,
            "Time in which a component had no leader",
            Harm(ControlPlane, 1.5, 60.0, 2.0, Some(Sign::Leader));
        LeaderChanges: "leader_changes", "new leaders", Count("elections"),
            "Leaders of etcd after the first, if there were several",
            Harm(Delay, 0.5, 3.0, 1.0, Some(Sign::Leader));
        FullSeconds: "full_seconds", "full database", Seconds,
            "Time in which the database of etcd was full",
            Harm(Store, 2.0, 10.0, 1.0, Some(Sign::Etcd));
        UnfinishedRollout: "unfinished_rollout", "unfinished rollout", Count("rollouts"),
            "A rollout that had not finished at the end",
            UnlistedHarm(Change, 2.0, 1.0, 1.0, Some(Sign::Rollout)) as Blocked;
        FailedStep: "failed_step", "failed step", Count("steps"),
            "A step that failed, or had not ended",
            UnlistedHarm(Change, 4.0, 0.1, 1.0, Some(Sign::Step)) as Blocked;
        FailedExpectation: "failed_expectation", "failed expectation", Count("expectations"),
            "An expectation that failed",
            UnlistedHarm(Risk, 4.0, 1.0, 1.0, Some(Sign::Lack));
        StalledSeconds: "stalled_seconds", "stalled rollout", Seconds,
            "Time in which a rollout stood still before it went on",
            Harm(Delay, 1.0, 60.0, 10.0, Some(Sign::Rollout));
        DeletedPods: "deleted_pods", "deleted pods", Count("pods"),
            "Ready pods of a workload that was deleted or scaled to 0",
            Harm(Work, 1.5, 1.0, 1.0, None) as NoReadyPod;
        NeedlessPods: "needless_pods", "needless pods", Count("pods"),
            "Pods that a HorizontalPodAutoscaler added during a rollout, without more load",
            Harm(Delay, 0.5, 3.0, 1.0, Some(Sign::Autoscaled));
        SecondsWithoutEndpoints: "seconds_without_endpoints", "without an endpoint", Seconds,
            "Time in which a Service had no ready endpoint on a running machine",
            Harm(Outage, 1.5, 30.0, 1.0, Some(Sign::Lack)) as NoEndpoint;
        DeadEndpointSeconds: "dead_endpoint_seconds", "dead endpoint", Seconds,
            "Longest time in which a Service without traffic led to a stopped pod of a DaemonSet",
            Harm(Blip, 0.5, 60.0, 5.0, Some(Sign::Requests));
        BelowBudgetSeconds: "below_budget_seconds", "below the budget", Seconds,
            "Time in which a PodDisruptionBudget had fewer healthy pods than it requires",
            Harm(Pods, 1.0, 60.0, 1.0, Some(Sign::Lack)) as BelowBudget;
        BelowStrategySeconds: "below_strategy_seconds", "below the strategy", Seconds,
            "Time in which a rollout lacked more pods than its maxUnavailable",
            Harm(Pods, 1.0, 60.0, 1.0, Some(Sign::Lack)) as BelowStrategy;
        DeniedCalls: "denied_calls", "denied calls", Count("calls"),
            "Calls whose next connection a NetworkPolicy drops, since a change",
            Harm(Risk, 1.5, 1.0, 1.0, Some(Sign::Requests)) as CutCall;
        KilledPods: "killed_pods", "killed pods", Count("pods"),
            "Pods that got SIGKILL at the end of their grace period",
            Harm(Work, 1.0, 3.0, 1.0, None);
        UnfinishedRemovals: "unfinished_removals", "nodes that can't be removed", Count("nodes"),
            "Nodes that an autoscaler was still draining at the end, because a pod of the workload can't be evicted",
            Harm(Change, 2.0, 1.0, 1.0, Some(Sign::HeldNode)) as Blocked;

        SlowApiSeconds: "slow_api_seconds", "slow API", Seconds,
            "Time in which an API server was overloaded or down for lack of memory, or a member of etcd defragmented",
            Harm(ControlPlane, 1.5, 60.0, 2.0, Some(Sign::Api));
        ApiServerKills: "api_server_kills", "killed API servers", Count("kills"),
            "API servers that were killed for lack of memory",
            Harm(ControlPlane, 2.0, 1.0, 1.0, Some(Sign::Api));
        // The price of a remedy.
        PendingPods: "pending_pods", "Pending pods", Count("pods"),
            "Pods that were Pending at the end",
            UnlistedHarm(Risk, 0.0, 1.0, 1.0, None);
        WantedPods: "wanted_pods", "desired pods", Count("pods"),
            "The most pods that a workload desired",
            UnlistedHarm(Risk, 0.0, 1.0, 1.0, None);
        Nodes: "nodes", "nodes", Count("nodes"),
            "The most nodes at one time",
            UnlistedHarm(Risk, 0.0, 1.0, 1.0, None);
        Dollars: "dollars", "cost", Dollars,
            "Cost of the nodes",
            UnlistedHarm(Risk, 0.0, 1.0, 0.001, None);
        StepSeconds: "step_seconds", "step", Seconds,
            "Time until a drain or the run ended",
            UnlistedHarm(Risk, 0.0, 1.0, 10.0, None);
    }
}

impl HarmKind {
    pub fn row(self) -> Row {
        Metric::Harm(self).row()
    }

    /// The name under which records save it.
    pub fn name(self) -> HarmName {
        HarmName(self.row().name.to_owned())
    }

    /// `None` for a kind of a later version.
    pub fn named(name: &HarmName) -> Option<HarmKind> {
        HarmKind::ALL.iter().copied().find(|kind| kind.row().name == name.0)
    }
}
