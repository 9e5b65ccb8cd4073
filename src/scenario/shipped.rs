//! The scenarios and trace files that are part of the program.

/// A shipped scenario.
#[derive(Clone, Copy, Debug)]
pub struct Shipped {
    pub name: &'static str,
    /// What it shows, in one line.
    pub about: &'static str,
    pub text: &'static str,
}

macro_rules! shipped {
    ($($group:literal { $($name:literal: $about:literal,)* })*) => {
        const SHIPPED: &[Shipped] = &[$($(
            Shipped { name: $name, about: $about, text: include_str!(concat!("embedded/", $name, ".json")) },
        )*)*];

        /// The subjects of the shipped scenarios, each with their names.
        pub const GROUPS: &[(&str, &[&str])] = &[$(($group, &[$($name),*])),*];
    };
}
shipped! {
    "Nodes and zones" {
        "node-failure": "a node loses power: detected after a minute, its pods replaced after six",
        "node-failure-fast": "the same with tolerations of 30 seconds, so that pods are replaced sooner",
        "zone-outage": "one of three zones loses power, with its nodes and its etcd member",
        "zonal-volumes": "a zone loses power: pods with volumes in it stay Pending, the others move",
        "stuck-volume": "a node fails with a volume attached: the pod waits until the volume is detached",
        "stateful-node-loss": "a node with a pod of a StatefulSet is lost: no replacement until the Node is deleted",
        "zone-partition": "a zone is disconnected from the control plane while its containers keep running",
        "rack-failure": "a rack loses power: how much spreading pods over racks helps",
        "no-anti-affinity": "all replicas are on one failing node, next to a workload that is spread",
        "drain": "two nodes are drained at the same time under a PodDisruptionBudget",
        "slow-node": "a gray failure: a node has a slow and lossy network, but stays Ready",
        "memory-leak": "a leak evicts its neighbours first, then is killed at its own limit",
        "starved-node": "a pod outgrows its node, which stalls for minutes; the pod moves, and the next node falls",
        "node-flapping": "a node fails and returns repeatedly: it is NotReady at times, but keeps its pods",
        "runtime-hang": "a node's container runtime hangs for five minutes: what still works, and when it is noticed",
        "random-failures": "a small cluster for a week, with random failures",
        "year-of-failures": "a year at published failure rates: the availability of one replica, and of three",
        "gpu-training": "a month of training on 2,048 GPUs: the goodput with checkpoints and spare nodes",
    }
    "Rollouts and pods" {
        "rolling-update": "a new image is rolled out under traffic, without an outage",
        "daemon-rollout": "a rollout of a DaemonSet stops while one node is down",
        "preemption": "a high-priority workload preempts other pods, but respects a PodDisruptionBudget",
        "bad-rollout": "a rollout to an image that does not exist: it stops, and is rolled back",
        "quota-rollout": "a ResourceQuota has no room for the extra pods of a rollout, which stops",
        "crash-loop": "a container crashes every twelve seconds: its back-off grows from 10 s to 5 min",
    }
    "Traffic and DNS" {
        "dns-one-node": "both DNS pods are on one failing node: healthy services fail for six minutes",
        "dns-overload": "retries multiply look-ups, and the DNS pods run out of memory again and again",
        "dns-port-policy": "an egress policy allows port 53, but the DNS pods listen on 5353",
        "local-traffic-policy": "a load balancer sends to a node without a pod until its health checks notice",
        "retry-storm": "two nodes hang briefly: retries keep a service down permanently, unless they have a budget",
        "slow-callee": "an optional call becomes slow: it uses up the workers of a shop, unless it times out early",
        "probes-ask-database": "a database is away: a liveness probe that asks it restarts every replica",
        "late-endpoints": "a pod crashes under load: it gets requests for a second, unless clients detect outliers",
    }
    "Autoscaling" {
        "autoscalers-day": "one day of load, to compare the cost and the disruption of both node autoscalers",
        "autoscaler-rollout": "an autoscaler counts the surge pods of a rollout, and doubles a workload without need",
        "traffic-triples": "traffic triples: the HPA's pods wait for the Cluster Autoscaler, and requests fail",
        "placeholder-pods": "the same with placeholder pods, which give up their room at once",
        "zone-without-capacity": "a zone has no machines left: its node group backs off, and spread pods wait",
        "consolidation-churn": "Karpenter moves the same two pods twice for every Job, and each move is an outage",
        "spot-interruption": "half of the spot nodes get two minutes: Karpenter drains at once, and a budget is too slow",
    }
    "Control plane and etcd" {
        "etcd-leader-loss": "the etcd leader is killed: how long writes fail",
        "control-plane-loss": "an API server and the leading controller manager are killed: traffic goes on",
        "missed-cronjob": "the control plane is down when CronJobs are due: one runs an hour late, one skips the night",
        "webhook-deadlock": "a drain evicts the only pod of a webhook that covers itself: no pod can be created",
        "expired-certificate": "a webhook's certificate expires: nothing happens until the next rollout, which gets no pod",
        "api-overload": "a rollout of an agent that lists all pods kills the API servers, and an operator loses its Lease",
        "api-overload-repaired": "the same agent lists only the pods of its node, from the cache: nothing happens",
        "etcd-chaos": "etcd alone under random faults of all kinds, while clients read and write",
        "etcd-membership-churn": "etcd members are added, promoted, removed and replaced while clients write",
        "etcd-slow-disk": "a slow disk of an etcd follower does no harm, a slow disk of the leader does",
        "etcd-quorum-loss": "two of three etcd members are lost permanently: restored from a snapshot",
        "etcd-clock-drift": "clocks of etcd members 5 % fast and slow: affects leases and elections, data stays correct",
        "etcd-quota": "etcd exceeds its space quota, refuses writes, and is repaired",
        "etcd-compaction": "etcd watchers and followers fall behind, and old revisions are compacted away",
    }
    "Docker and images" {
        "registry-outage": "the image registry is down during a scale-up: only nodes with the image start pods",
        "cold-start-storm": "two zones pull a large image at once: one from the registry, one through a mirror",
        "registry-rate-limit": "a scale-up exceeds a registry's rate limit: pods without a pull secret wait",
        "dockerfile-cache": "one changed file, two Dockerfiles: the order of steps decides the time to deploy",
        "docker-restart-policies": "Docker without Kubernetes: restart policies after failures, a stop by hand and a loss of power",
        "docker-build-deploy": "two Docker hosts and a registry: build, push, pull, run, stop and remove, for two versions",
        "docker-to-service": "a Docker host builds and pushes, and a cluster rolls the image out; the second version crashes",
    }
    "Scheduling traces" {
        "openb-random": "the scheduler alone on a trace of GPU pods, policy: any node that fits",
        "openb-dot-product": "the scheduler alone on a trace of GPU pods, policy: smallest dot product",
        "openb-gpu-clustering": "the scheduler alone on a trace of GPU pods, policy: similar pods together",
        "openb-gpu-packing": "the scheduler alone on a trace of GPU pods, policy: GPUs in use first",
        "openb-best-fit": "the scheduler alone on a trace of GPU pods, policy: fullest node",
        "openb-fgd": "the scheduler alone on a trace of GPU pods, policy: least fragmentation",
        "openb-timed": "the last days of a trace of GPU pods on a whole cluster, 60 times faster",
    }
    "Measurements" {
        "validate-smoke": "for sim validate: a small cluster starts",
        "validate-node-crash": "for sim validate: a node loses power, with fast timings",
        "validate-etcd-leader": "for sim validate: the etcd leader is killed",
        "validate-rolling-update": "for sim validate: a new image is rolled out under traffic",
        "validate-freeze": "for sim validate: a node is frozen for eight seconds",
        "bench-cluster": "a large cluster for measuring the simulator; set its size with --set",
        "bench-etcd": "etcd with a thousand writing clients, for measuring the simulator",
    }
}

/// The shipped trace files, by their names in scenarios (Apache-2.0, see
/// scenarios/openb/README.md).
const DATA: [(&str, &[u8]); 2] = [
    ("openb/openb_node_list_gpu_node.csv.gz", include_bytes!("embedded/openb/openb_node_list_gpu_node.csv.gz")),
    ("openb/openb_pod_list_default.csv.gz", include_bytes!("embedded/openb/openb_pod_list_default.csv.gz")),
];

pub fn data(name: &str) -> Option<&'static [u8]> {
    DATA.iter().find(|(known, _)| *known == name).map(|(_, bytes)| *bytes)
}

/// All shipped scenarios, the most important one first.
pub fn shipped() -> &'static [Shipped] {
    SHIPPED
}

/// The description that released versions had for an expectation of a shipped scenario.
pub(crate) fn former_description(description: &str) -> Option<&'static str> {
    include_str!("embedded/reworded.txt").lines().find_map(|line| line.strip_prefix(description)?.strip_prefix(" <- "))
}
