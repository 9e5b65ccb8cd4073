//! The classes under which a what-if reports harms, and what its judges read in the inputs. Their
//! names in JSON and in `--accept` are released. Their comments become
//! `docs/reference/findings.md`.

use serde::Serialize;

use super::{Damage, Verdict};

macro_rules! classes {
    ($($(#[doc = $doc:literal])* $Class:ident: $word:literal, $verdict:ident, $damage:ident;)*) => {
        /// The gravest comes first.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
        #[serde(rename_all = "camelCase")]
        pub enum Class {
            $($(#[doc = $doc])* $Class,)*
        }

        impl Class {
            pub const ALL: &[Class] = &[$(Class::$Class,)*];

            /// The beginning of a finding's name, unless its judge gives another one.
            pub fn word(self) -> &'static str {
                match self {
                    $(Class::$Class => $word,)*
                }
            }

            /// The entry of the manual about the findings with that word.
            pub fn description(self) -> &'static str {
                match self {
                    $(Class::$Class => concat!($($doc, "\n",)*),)*
                }
            }

            pub fn verdict(self) -> Verdict {
                match self {
                    $(Class::$Class => Verdict::$verdict,)*
                }
            }

            pub fn damage(self) -> Damage {
                match self {
                    $(Class::$Class => Damage::$damage,)*
                }
            }
        }
    };
}

classes! {
    /// The control plane stops, because it loses at least half of its nodes or etcd members, or all
    /// instances of the API server, the controller manager or the scheduler. Running pods go on,
    /// but no pod is replaced or rolled out. This is harm, and it is listed before all other
    /// findings. `sim` assumes that the control plane of a dump runs etcd on its own nodes.
    ///
    /// Example: All control plane nodes are in zone `a`. `--lose zone/a` gives
    /// `control-plane:Cluster`.
    ///
    /// What to do: Run the control plane on three machines in three zones. If etcd runs on other
    /// machines and an API server survives, accept the finding.
    ControlPlane: "control-plane", Harm, ControlPlane;

    /// A change does not reach its goal: a command is refused, or a drain, a rollout or a scale-up
    /// does not finish. The verdict is blocked. The detail `refused` names an object that the API
    /// server refuses, for example for an unknown or immutable field. A rollout to an image that
    /// the dump shows can't be pulled is blocked, too. If the real cluster may not have the
    /// obstacle, the verdict is unsure and the name begins with `maybe-blocked`.
    ///
    /// Example: A Deployment gets the node selector `pool: batch`, which no node has. Its new pods
    /// stay Pending, and the finding is `blocked:Deployment/shop/worker`. Misspelling `replicas` as
    /// `replica` gives `blocked.refused:Deployment/shop/worker`.
    ///
    /// What to do: Read the cause below the finding. It names the obstacle, such as a
    /// PodDisruptionBudget, a quota or a lack of room. Remove the obstacle first, or correct the
    /// manifest.
    Blocked: "blocked", Blocked, Change;

    /// A component that other pods depend on is lost. Either kube-proxy, the network plugin or the
    /// cluster's DNS is deleted, is scaled to 0 or leaves nodes, or a webhook with `failurePolicy:
    /// Fail` has no Service or no ready pod. This is harm. It is unsure if the same change adds
    /// another component of that kind, which may take over. `sim` recognises the components by the
    /// names of their workloads and images. A run shows only a part of the damage: new pods need
    /// the network plugin and calls need DNS, but simulated Services work without kube-proxy.
    ///
    /// Example: `--delete ds/kube-system/kube-proxy` gives
    /// `system-component:DaemonSet/kube-system/kube-proxy`.
    ///
    /// What to do: Keep the component until its replacement runs on every node. Remove a webhook
    /// configuration before you remove its Service or its pods.
    SystemComponent: "system-component", Harm, Requests;

    /// An entry point, which is a Service that users reach, fails because a chain of calls leads
    /// from it to a Service without an endpoint or to a cut call. It fails for as long as any
    /// Service that it needs has no endpoint. This is harm if all calls of the chain are required.
    /// Otherwise the verdict is unsure, and the name begins with `maybe-entry`. Accepting an outage
    /// or a cut call also accepts the `maybe-entry` findings that follow from it, but no `entry`
    /// finding. The JSON class is `failedEntry`.
    ///
    /// Example: The frontend of a shop requires `cartservice`, which requires `redis-cart`. Scaling
    /// `redis-cart` to 0 gives `entry:Service/default/frontend-external`.
    ///
    /// What to do: Fix the finding at the end of the chain. If a caller works without its callee,
    /// state `need: optional` for that call in the file of `--graph`.
    FailedEntry: "entry", Harm, Requests;

    /// A pod that has no controller is lost, so nothing creates it again. Or a Job fails because it
    /// loses a pod. This is harm.
    ///
    /// Example: The pod `debug` was started with `kubectl run`. Draining its node with
    /// `--drain-force` gives `lost-pod:Pod/default/debug`.
    ///
    /// What to do: Let a Deployment or a StatefulSet manage the pod. For a Job, wait until it has
    /// finished, or raise its `backoffLimit`.
    LostPod: "lost-pod", Harm, Work;

    /// A workload has fewer ready pods than desired replicas when the run ends, or a Job can't
    /// place a replacement for a pod that it lost. This is harm. Typical causes are a lack of room,
    /// an anti-affinity, and a volume in a lost zone.
    ///
    /// Example: The `minReplicas` of a HorizontalPodAutoscaler is raised to 40, and the nodes have
    /// room for 21 pods. The finding is `missing-replicas:Deployment/shop/web`.
    ///
    /// What to do: Read the cause, which says why the pods don't start. Add nodes, lower the
    /// requests, or relax the rule that keeps the pods off the remaining nodes.
    MissingReplicas: "missing-replicas", Harm, Pods;

    /// A call between two workloads worked before the change and no longer does. The detail is the
    /// callee. A call can be cut by a wrong host or port, a NetworkPolicy, a `dnsPolicy`,
    /// `hostNetwork`, or `internalTrafficPolicy: Local`. This is harm if the call is required, and
    /// only a dip if it is optional. If the need or the cause is not certain, the verdict is unsure
    /// and the name begins with `maybe-cut-call`.
    ///
    /// Example: `cartservice` gets `dnsPolicy: Default`, so it can't resolve `redis-cart`. The call
    /// is only inferred from a setting, so the finding is
    /// `maybe-cut-call.redis-cart:Deployment/default/cartservice`.
    ///
    /// What to do: Correct the setting or the policy that the cause names. If the caller works
    /// without the callee, state `need: optional` for the call in the file of `--graph`.
    CutCall: "cut-call", Harm, Outage;

    /// A Service permanently has no ready endpoint. Its pods are gone or never get ready, its
    /// selector no longer matches them, or it leads to a named port that they don't declare. This
    /// is harm. A pod on a lost node counts as not ready, even while the control plane still
    /// reports it as ready. A gap that ends by itself is named `outage` or `own-outage`, and a
    /// Service that the change deletes is named `removed`.
    ///
    /// Example: The `targetPort` of a Service is misspelt as `htp`. The finding is
    /// `no-endpoint:Service/shop/web`.
    ///
    /// What to do: Compare the selector and the `targetPort` of the Service with the labels and
    /// ports of its pods. If the pods are missing, fix the finding about their workload.
    NoEndpoint: "no-endpoint", Harm, Outage;

    /// A workload permanently has no ready pod, and no finding about its Service says so already.
    /// This is harm. A gap that ends by itself is named `outage` or `own-outage`, and a workload
    /// that the change deletes is named `removed`.
    ///
    /// Example: A Deployment without a Service gets `replicas: 0`. The finding is
    /// `no-ready-pod:Deployment/shop/worker`.
    ///
    /// What to do: Read the cause, which says why no pod runs. If you mean to stop the workload,
    /// accept the finding.
    NoReadyPod: "no-ready-pod", Harm, Outage;

    /// A workload has fewer ready pods than its PodDisruptionBudget requires. This is harm. A
    /// budget only holds back evictions, so a rollout, a scale-down or a lost node can still break
    /// it.
    ///
    /// Example: A Deployment of 8 pods rolls out with `maxUnavailable: 25%`. A change sets a new
    /// image, and tightens the budget to `maxUnavailable: 1`. Only 6 pods are ready for a while,
    /// and the finding is `below-budget:PodDisruptionBudget/shop/web`.
    ///
    /// What to do: Make the `maxUnavailable` of the rollout strategy no larger than the budget
    /// allows. Against lost nodes, add replicas and spread them over nodes and zones.
    BelowBudget: "below-budget", Harm, Pods;

    /// During its own rollout, a workload has fewer ready pods than the `maxUnavailable` of its
    /// strategy allows. This is harm. It is only reported for a workload without a
    /// PodDisruptionBudget, since a budget states more directly what the workload needs.
    ///
    /// Example: Two zones fail five seconds into a restart, with `--restart deploy/web --lose
    /// zone/b@5s --lose zone/c@5s`. The finding is `below-strategy:Deployment/default/web`.
    ///
    /// What to do: Read the cause to see what else took pods away during the rollout. Add replicas
    /// or spread them. If fewer pods are enough, say so with a PodDisruptionBudget.
    BelowStrategy: "below-strategy", Harm, Pods;

    // Test traffic only stands for the missing pods.
    /// More than one request, and more than 0.1 % of the requests to a Service, fail within 60
    /// seconds. This is harm. `--max-failed` sets another share. If the scenario has no `traffic`,
    /// the requests are test requests, which are never retried. Test requests that fail only
    /// because a container without a `preStop` sleep exits at once are a dip. So are failures of
    /// DNS without a lost node, since resolvers repeat their queries.
    ///
    /// Example: After `--lose node/worker-1`, requests still go to the pods of that node until
    /// Kubernetes marks it NotReady. The finding is `failed-requests:Service/default/web`.
    ///
    /// What to do: Requests to a lost node fail in every cluster, so let your clients retry. If
    /// they do, add `--max-failed 100%`. If requests fail when pods end, add a `preStop` sleep.
    FailedRequests: "failed-requests", Harm, Pods;

    // Any other kind of harm. The finding has the name of that kind, and the words of `sim run`.
    /// The run shows another kind of harm, such as OOM kills or slow responses, to an object that
    /// has no more specific finding. The detail is the name of the metric, with hyphens, and the
    /// text is the one that `sim run` prints. If the run without the change has the same harm, the
    /// change must at least double it, because such harm varies by chance. The JSON class is
    /// `otherHarm`.
    ///
    /// Example: A scenario states how much memory the pods of `shop/api` use, and a change lets
    /// them exceed their limit. The finding is `harm.oom-kills:Deployment/shop/api`.
    ///
    /// What to do: Read the cause below the finding, and look at the metric of both runs in the
    /// HTML report.
    OtherHarm: "harm", Harm, Delay;

    // Nothing fails now, but the next drain or the next pod does.
    /// Nothing fails now, but a workload can no longer replace a pod, or a CronJob can't start its
    /// next Job. This is harm, with the JSON class `latent`. `sim` checks it after a change to
    /// anything that admits or places pods: Namespaces, quotas, LimitRanges, PriorityClasses,
    /// RuntimeClasses, Nodes, cordons, taints, admission policies, deleted ServiceAccounts, and
    /// labels that a pod affinity may need. It also checks the changed templates of CronJobs, and
    /// of workloads with the strategy OnDelete or a partition. A further run deletes one pod or
    /// starts one Job to find out.
    ///
    /// Example: A namespace gets the label `pod-security.kubernetes.io/enforce: restricted`, which
    /// its running pods don't meet. The finding is `next-pod:Deployment/shop/api`.
    ///
    /// What to do: Adapt the pod templates first, and tighten the rule in a later change.
    Latent: "next-pod", Harm, Risk;

    /// The runs could not try something that the question depends on, so the verdict is unsure.
    /// This happens if `sim` can't test the next pod of a workload or a bad image, or if
    /// `--interrupt` finds no spot node. It also happens if half of the control plane nodes of a
    /// dump are replaced at the same time. Finally, requests may fail when a pod ends for a reason
    /// that is not simulated, such as a `preStop` hook other than a sleep, or the way in which a
    /// replaced node shuts down.
    ///
    /// Example: `--interrupt 1` on a cluster without spot nodes gives
    /// `untested:Change/interrupt-1-of-the-spot-nodes`.
    ///
    /// What to do: Read the cause, and change the question so that it can be tried. Otherwise check
    /// that part in a real cluster, and accept the finding.
    Unknown: "untested", Unsure, Risk;

    // Listed, but not judged.
    /// A workload has fewer ready pods for a while, or a few requests fail, but not enough to count
    /// as harm. A cut call that is optional is a dip, too. Dips are listed, and never change the
    /// verdict.
    ///
    /// Example: A Deployment of 8 pods rolls out with `maxUnavailable: 25%`, and has 6 ready pods
    /// for some seconds. The finding is `dip:Deployment/shop/web`.
    ///
    /// What to do: Nothing, and there is no need to accept it. If the workload needs more pods than
    /// were left, give it a PodDisruptionBudget. `sim` then judges it by that budget.
    Dip: "dip", NoHarmFound, Risk;
}
