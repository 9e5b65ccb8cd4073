//! The risks, with which the names of findings begin. Their words are released, and their comments
//! become `docs/reference/findings.md`.

use super::Class;

macro_rules! risks {
    ($($(#[doc = $doc:literal])* $risk:ident $word:literal,)*) => {
        /// Which harm or unknown a finding is about.
        /// Among equally grave findings, that with the earlier risk comes first.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Risk {
            /// The finding has no closer name than that of its class.
            Of(Class),
            $($(#[doc = $doc])* $risk,)*
        }

        impl Risk {
            pub fn word(self) -> &'static str {
                match self {
                    Risk::Of(class) => class.word(),
                    $(Risk::$risk => $word,)*
                }
            }

            /// Its entry in the manual.
            pub fn description(self) -> &'static str {
                match self {
                    Risk::Of(class) => class.description(),
                    $(Risk::$risk => concat!($($doc, "\n",)*),)*
                }
            }

            pub fn all() -> Vec<Risk> {
                Class::ALL.iter().map(|class| Risk::Of(*class)).chain([$(Risk::$risk,)*]).collect()
            }
        }
    };
}

risks! {
    // Outages that end by themselves.

    /// A Service has no ready endpoint, or a workload has no ready pod, for a while. The outage
    /// ends by itself. This is harm. If every rollout of the workload has the same outage, the
    /// finding is named `own-outage` instead.
    ///
    /// Example: A change sets a new image, and also switches the strategy to Recreate. The finding
    /// is `outage:Service/shop/api`. Draining the node of a single replica gives
    /// `outage:Deployment/shop/worker`.
    ///
    /// What to do: If the program can run twice, run at least two replicas on different nodes, with
    /// a PodDisruptionBudget. If two versions may run at the same time, use the strategy
    /// RollingUpdate.
    Outage "outage",

    /// A rollout causes an outage that every rollout of this workload has. For example, one replica
    /// with the strategy Recreate is always down for a moment. A rollout that always falls below
    /// its PodDisruptionBudget counts, too. This is harm, but it has its own name so that you can
    /// accept it safely. To check it, a further run restarts the workload without the change. With
    /// the change, the workload must recover, and lose no more pods than in that restart. Its
    /// outage may be 25 % plus one minute longer: 160 s, if the restart takes 80 s. So the name
    /// does not cover a new strategy, a tighter budget, a much slower start, or pods that never
    /// return.
    ///
    /// Example: A cache with one replica and the strategy Recreate gets a new image. The finding is
    /// `own-outage:Deployment/data/cache`.
    ///
    /// What to do: If you have chosen this outage, accept it by its name, or accept all such
    /// outages with `--accept 'own-outage:*'`. Otherwise use a rolling update.
    OwnOutage "own-outage",

    /// A StatefulSet of three or more pods has at most half of them ready for a while, and no
    /// PodDisruptionBudget allows that. This is harm. The members of etcd, ZooKeeper and a few
    /// other well-known images always need a majority.
    ///
    /// Example: Two of three etcd members run on a node that is drained. The finding is
    /// `lost-majority:StatefulSet/shop/etcd`.
    ///
    /// What to do: Spread the members over nodes and zones, and add a PodDisruptionBudget with
    /// `maxUnavailable: 1`. If the program needs no majority, annotate the workload with
    /// `clustersim.io/needs-majority: "false"`.
    LostMajority "lost-majority",

    // What is wrong before any change.

    /// Something is wrong before any change: a workload lacks ready pods, a rollout has not
    /// finished, or requests to a Service fail. A check-up lists these findings first, and does not
    /// judge disruptions of such a workload. Missing pods are harm. The finding is unsure if the
    /// dump may have caught the pods while they start, or if the real cluster may have what plain
    /// manifests lack. A question about a change is unsure if it depends on a problem in the dump
    /// whose effects are not simulated.
    ///
    /// Example: The only pod of a Deployment in the dump needs a Secret that does not exist. The
    /// check-up reports `broken:Deployment/shop/api`.
    ///
    /// What to do: Repair what the cause names, export the cluster again, and repeat the check-up.
    Broken "broken",

    // What follows from calls.

    /// Workloads wait for each other when they start, so they can't come back once all of them are
    /// down. `--each` finds such cycles. A single question finds one if the change closes the
    /// cycle, or takes all of its workloads down. This is harm if all calls of the cycle are
    /// required, with the JSON class `latent`. Otherwise the verdict is unsure, and the name begins
    /// with `maybe-cold-start`.
    ///
    /// Example: A change makes a workload wait for `a` at its start, while `a` already waits for
    /// that workload. With required calls, the finding is `cold-start:Deployment/default/a`.
    ///
    /// What to do: Break the cycle: let one of the programs start without its dependency, and
    /// connect later.
    ColdStart "cold-start",

    // What comes later.

    /// Nothing fails now, but no node with a pod of this workload can be drained. Its
    /// PodDisruptionBudget allows no eviction even if all pods are ready, or two budgets select the
    /// same pods. `sim` checks this after a change of a budget, or of the replicas in a manifest.
    /// This is harm. It is unsure if only the minimum of a HorizontalPodAutoscaler meets the
    /// budget, since drains are then blocked only at times of low load.
    ///
    /// Example: A budget gets `maxUnavailable: 0`. The finding is
    /// `blocked-drains:PodDisruptionBudget/data/db`.
    ///
    /// What to do: Use `maxUnavailable: 1`, or keep more replicas than `minAvailable`. Let only one
    /// budget select each pod.
    BlockedDrains "blocked-drains",

    /// Nothing fails now, but the next rollout will. It is harm if a Deployment can no longer roll
    /// out, which `sim` tries after a change of a quota or of the strategy alone. It is unsure if a
    /// new strategy ends all old pods at once, as Recreate and `maxUnavailable: 100%` do.
    ///
    /// Example: A new ResourceQuota allows exactly the pods that run, so there is no room for the
    /// extra pods of a rolling update. The finding is `next-roll-out:Deployment/shop/web`.
    ///
    /// What to do: Leave room in the quota for `maxSurge`, or let the strategy end a pod first. If
    /// you have chosen Recreate on purpose, accept the finding.
    NextRollOut "next-roll-out",

    /// A new command of a container or a probe is certain to fail. `sim` knows this only for the
    /// shell commands that it simulates, such as `sleep`, `exit` and `false`. It is harm if the
    /// command fails, ends a server within three minutes, or fails a probe permanently, even if
    /// that would happen after the end of the run.
    ///
    /// Example: A container gets the command `sh -c "sleep 900; exit 1"`. The finding is
    /// `failing-command:Deployment/data/cache`.
    ///
    /// What to do: Correct the command.
    FailingCommand "failing-command",

    /// Nothing fails now, but a node autoscaler can no longer add a node. `sim` checks this after a
    /// change of a node autoscaler or a NodePool. It is harm if the limits leave no room for
    /// another node like the present ones, if the requirements leave no machine to order, or if the
    /// autoscaler itself is stopped.
    ///
    /// Example: The `limits.cpu` of a Karpenter NodePool is lowered to what its nodes already have.
    /// The finding is `no-growth:NodePool/default`.
    ///
    /// What to do: Leave room for at least one more node, and allow at least one instance type. If
    /// the pool is meant to stop growing, accept the finding.
    NoGrowth "no-growth",

    // What the deploying tool does.

    /// Flux, Argo CD or Helm would refuse the change, or never finish applying it. The detail gives
    /// the reason, such as `order`, `namespace`, `decryption` or `project`. The verdict is blocked
    /// if the failure is certain, and otherwise unsure. A problem counts only if the change
    /// introduces it. The reference page on Flux and Argo CD lists all details.
    ///
    /// Example: A Flux Kustomization without a `targetNamespace` gets an object that has no
    /// namespace. The finding is `sync.namespace:Input/Kustomization/flux-system/apps`.
    ///
    /// What to do: Correct what the cause names. For `sync.order`, move the object that is needed
    /// into an earlier hook or sync wave than the object that needs it.
    Sync "sync",

    // What is removed.

    /// An object is removed, but another object still refers to it, or a setting still has the
    /// address of a removed Service. The verdict is unsure. This finding is separate from
    /// `removed`, so accepting the removal does not hide it.
    ///
    /// Example: A ConfigMap is renamed, and a Deployment still has the old name in `envFrom`. The
    /// finding is `still-needed:ConfigMap/shop/web`.
    ///
    /// What to do: Update or remove the reference first, or keep the object.
    StillNeeded "still-needed",

    /// The old manifests have an object that the new ones lack, or the change deletes it. If the
    /// object is certain to be deleted, the finding is the harm of that deletion, such as a Service
    /// without endpoints. If the deletion shows no harm, or if `sim` does not know whether your
    /// tool prunes, the verdict is unsure. There is no finding for an object that stays in the
    /// cluster, for one that is only renamed in a harmless way, or for a ConfigMap, Secret or
    /// ServiceAccount that no object names.
    ///
    /// Example: A pull request deletes the manifest of a CronJob. The finding is
    /// `removed:CronJob/data/backup`.
    ///
    /// What to do: State with `--prune` or `--no-prune` whether your tool deletes such objects. If
    /// you mean to remove the object, accept the finding. That accepts no `still-needed` or
    /// `lost-data` finding about it.
    Removed "removed",

    /// A PersistentVolumeClaim is deleted, and its volume is deleted with it. This is harm. In a
    /// check-up, the restart of a replicated store that has only emptyDir volumes is unsure, since
    /// each member comes back empty. Redis, Valkey and Memcached are taken for caches there.
    ///
    /// Example: A pull request removes a cache together with its claim, and the tool prunes. The
    /// finding is `lost-data:PersistentVolumeClaim/data/cache`.
    ///
    /// What to do: Keep the claim, or first set the `persistentVolumeReclaimPolicy` of its volume
    /// to Retain. Give a replicated store a `volumeClaimTemplate`.
    LostData "lost-data",

    // What contradicts an assumption.

    /// The pods may no longer carry their load. The status of a HorizontalPodAutoscaler in the dump
    /// shows that the load needs more pods, or larger requests, than the change leaves. The verdict
    /// is unsure. It is harm if a new `maxReplicas` takes pods away, and the remaining pods would
    /// use more than they request. A workload's first autoscaler is also unsure if it allows fewer
    /// pods than there were.
    ///
    /// Example: The dump shows 8 pods at 68 % of their CPU request, with a target of 70 %. Lowering
    /// `maxReplicas` to 6 gives `overload:Deployment/shop/web`.
    ///
    /// What to do: Keep enough replicas for the load that the finding shows. If the load has fallen
    /// since the export, export the cluster again.
    Overload "overload",

    /// A HorizontalPodAutoscaler stops working for a workload. It is harm if a container no longer
    /// requests the resource that the autoscaler measures, if a second autoscaler gets the same
    /// target, or if scaling is disabled. It is unsure if the autoscaler gets another target.
    ///
    /// Example: The CPU request of a container is removed, and its autoscaler measures CPU
    /// utilization. The finding is `no-scaling:HorizontalPodAutoscaler/shop/web`.
    ///
    /// What to do: Give each container a request for the measured resource, and keep exactly one
    /// autoscaler for each workload.
    NoScaling "no-scaling",

    /// The new schedule of a CronJob looks like a mistake. It is harm if the schedule has no next
    /// time, or if each Job is replaced before it ends. It is unsure if the runs overlap, or if the
    /// pauses between them become 32 times as long or as short.
    ///
    /// Example: The schedule of a nightly backup becomes `* 3 * * *`, which runs in every minute of
    /// that hour. The finding is `schedule:CronJob/data/backup`.
    ///
    /// What to do: Check the five fields of the schedule. If the new rhythm is intended, accept the
    /// finding.
    Schedule "schedule",

    /// A deadline keeps Jobs from running or finishing. It is harm if `activeDeadlineSeconds` is
    /// shorter than the last run in the dump took. It is unsure if `startingDeadlineSeconds` is
    /// below 10, since the CronJob may then miss its runs.
    ///
    /// Example: A CronJob gets `startingDeadlineSeconds: 5`. The finding is
    /// `deadline:CronJob/data/backup`.
    ///
    /// What to do: Raise the deadline well above the time that the Job needs.
    Deadline "deadline",

    /// The change stops a workload from rolling out or running: it sets `paused` on a Deployment,
    /// `suspend` on a Job or a CronJob, or `parallelism: 0` or `completions: 0` in the Job template
    /// of a CronJob. The verdict is unsure.
    ///
    /// Example: A CronJob gets `suspend: true`. The finding is `suspended:CronJob/data/backup`.
    ///
    /// What to do: Remove the field if it is left over from debugging. Otherwise accept the
    /// finding.
    Suspended "suspended",

    /// A policy that kept data becomes Delete, such as the reclaim policy of a volume or the
    /// `persistentVolumeClaimRetentionPolicy` of a StatefulSet. Nothing is lost now, but a later
    /// deletion or scale-down would delete the data. The verdict is unsure.
    ///
    /// Example: A StatefulSet gets `whenDeleted: Delete`. The finding is
    /// `retention:StatefulSet/data/db`.
    ///
    /// What to do: Keep Retain, unless the data can be restored or is not needed. In that case,
    /// accept the finding.
    Retention "retention",

    /// Several pods begin to use a PersistentVolumeClaim with the access mode ReadWriteOnce, or a
    /// rollout would need the claim on two nodes at once. The second case has the detail
    /// `roll-out`. Such a volume attaches to one node only, so the result depends on where the pods
    /// land. The verdict is unsure.
    ///
    /// Example: A Deployment with a ReadWriteOnce claim is scaled from 1 to 3 replicas. The finding
    /// is `shared-claim:Deployment/data/cache`.
    ///
    /// What to do: Keep one replica with the strategy Recreate, use a StatefulSet with a claim for
    /// each pod, or use a ReadWriteMany volume.
    SharedClaim "shared-claim",

    /// A changed PodDisruptionBudget no longer keeps any pod, so a drain may evict all of them at
    /// once. The verdict is unsure.
    ///
    /// Example: A budget gets `minAvailable: 0`. The finding is
    /// `unprotected:PodDisruptionBudget/shop/api`.
    ///
    /// What to do: Use `maxUnavailable: 1`, or a `minAvailable` above 0 and below the number of
    /// replicas.
    Unprotected "unprotected",

    /// A reference that used to resolve now names an object that neither the manifests nor the dump
    /// have. It may be a ConfigMap, a Secret, a ServiceAccount, a Service, an IngressClass, or the
    /// target of a HorizontalPodAutoscaler. The verdict is unsure, because the object may exist
    /// outside of the inputs.
    ///
    /// Example: The ConfigMap in the `envFrom` of a Deployment is misspelt as `webb`. The finding
    /// is `broken-reference:ConfigMap/shop/webb`.
    ///
    /// What to do: Correct the name, or add the object to the manifests or the dump. If something
    /// else creates it, accept the finding.
    BrokenReference "broken-reference",

    /// An object exists, but lacks a part that another object names: a key of a ConfigMap or
    /// Secret, or a port of a Service that an Ingress or a route uses. The detail is that key or
    /// port. This is harm, and the verdict is blocked if it stops a rollout. It is only unsure if
    /// the reference is optional, or was already unmet before the change. The finding has nothing
    /// to do with the entry points of the `entry` finding.
    ///
    /// Example: A `secretKeyRef` is misspelt as `passwrd`. The finding is
    /// `missing-entry.passwrd:Secret/shop/api`.
    ///
    /// What to do: Correct the reference, or add the key or port first. To rename a key, add the
    /// new one, move its users, and then remove the old one.
    MissingEntry "missing-entry",

    /// The real API server may refuse or drop a field, so the verdict is unsure. Either a custom
    /// resource newly differs from the published CustomResourceDefinition of its kind, or a
    /// built-in field or API version needs a feature gate that is off by default. In the second
    /// case, the detail is the field. A field that the cluster's release lacks, or a misspelt one,
    /// is `blocked.refused` instead.
    ///
    /// Example: A pod gets the field `schedulingGroup`, which needs the gate GenericWorkload. The
    /// finding is `unknown-field.schedulingGroup:Deployment/default/web`.
    ///
    /// What to do: Correct the field. If your cluster has another release of the
    /// CustomResourceDefinition, add it to the inputs. If it has the feature gate, accept the
    /// finding.
    UnknownField "unknown-field",

    /// After `--upgrade`, the API server would refuse to create a stored object again. The object
    /// stays, but a restore from a backup or a deployment to a new cluster fails. If it is a
    /// workload, its new pods may be refused at once. The verdict is harm.
    ///
    /// Example: A NetworkPolicy has the CIDR `203.0.113.7/24`, which Kubernetes 1.36 refuses. The
    /// finding is `upgrade:NetworkPolicy/default/web`.
    ///
    /// What to do: Correct the object before the upgrade.
    Upgrade "upgrade",

    /// A custom resource breaks a known rule of its controller, although the API server accepts it.
    /// For example, the template of an ExternalSecret reads a key that it does not fetch, or two
    /// HTTPProxies of Contour have the same `fqdn`. The verdict is unsure, because the controller
    /// itself is not simulated.
    ///
    /// Example: A SealedSecret is renamed to `login-2` without being sealed again, so it probably
    /// can't be decrypted. The finding is `controller-rule.scope:SealedSecret/blog/login-2`.
    ///
    /// What to do: Correct what the cause names. For a SealedSecret, encrypt the value again for
    /// its new name and namespace.
    ControllerRule "controller-rule",

    /// The new value of an environment variable, an argument, or a key of a ConfigMap or Secret
    /// looks wrong. The detail is its name, and no finding quotes a value. The verdict is unsure. A
    /// value looks wrong if it was valid JSON or YAML, had a port of its pods, or named a Service,
    /// and no longer does. It also looks wrong if it names a Service that the dump lacks, becomes
    /// empty, or gets `<no value>` from a template. The same finding is given if a setting is
    /// removed while `$(NAME)` or a path refers to it, or if its `$(NAME)` begins to refer to a
    /// later variable. Any other changed value is assumed to work, and is listed among the
    /// assumptions.
    ///
    /// Example: The variable `PORT` had the container's port, and becomes 9090 while that port
    /// stays the same. The finding is `setting.PORT:Deployment/shop/web`.
    ///
    /// What to do: Check the value against the cause. If it is right, accept the finding by its
    /// name. `program:*` does not accept it.
    Setting "setting",

    /// A setting that the program probably needs is removed: it came from a Secret or from
    /// `envFrom`, was a mounted file, or named a Service. The detail is its name. The verdict is
    /// unsure.
    ///
    /// Example: The environment variable `DB_PASSWORD`, which came from a Secret, is removed. The
    /// finding is `dropped-setting.DB_PASSWORD:Deployment/shop/api`.
    ///
    /// What to do: Restore the setting, or accept the finding if the program no longer reads it.
    DroppedSetting "dropped-setting",

    /// The last part of an image's repository changes, so the container probably gets another
    /// program and not just another version. The verdict is unsure. A new tag or registry alone is
    /// assumed to work.
    ///
    /// Example: The image of the Deployment `api` changes from `registry.example.com/api` to
    /// `registry.example.com/web`. The finding is `other-image:Deployment/shop/api`.
    ///
    /// What to do: Check for a copy-and-paste mistake. If the image was renamed, accept the
    /// finding.
    OtherImage "other-image",

    /// Clients may no longer reach what they did. A host or path of an Ingress is lost, has two
    /// routes, or gets another Service, another class or no TLS. The verdict is unsure. The detail
    /// `permission` means that a listener of a Gateway or a ReferenceGrant does not allow a route.
    /// That is harm if the route was allowed before.
    ///
    /// Example: The `tls` section of an Ingress is removed. The finding is
    /// `route:Ingress/shop/web`.
    ///
    /// What to do: Keep the old host or path beside the new one until no client uses it. If the
    /// change is intended, accept the finding.
    Route "route",

    /// A selector matches other objects than before. A PodDisruptionBudget, a NetworkPolicy, a
    /// topology spread constraint or a custom resource selected an object and no longer does. Or a
    /// Service begins to select the pods of another workload, unless that is a new workload with
    /// the same image. The verdict is unsure.
    ///
    /// Example: A label of a namespace changes, and a NetworkPolicy admitted traffic by that label.
    /// The finding is `selection:NetworkPolicy/data/db`.
    ///
    /// What to do: Change the labels and the selectors that use them together, or keep the old
    /// label beside the new one.
    Selection "selection",

    /// A program may lose access that it needs. A role or a binding allows less than before, or
    /// pods lose the roles, the cloud identity or the token of their ServiceAccount. The verdict is
    /// unsure, because `sim` does not know which API calls the program makes.
    ///
    /// Example: A Role loses the verb `update`. The finding is `permissions:Role/shop/api`.
    ///
    /// What to do: Check that the program does not use the lost permission, for example in the
    /// audit log. Then accept the finding.
    Permissions "permissions",

    /// A changed NetworkPolicy may allow less than before, or a new one isolates running pods. The
    /// verdict is unsure even if no known call is cut, because `sim` may not know all calls. Each
    /// known call that the policy denies gets a `cut-call` finding as well.
    ///
    /// Example: The port in the ingress rule of a database's policy changes to 5433. The finding is
    /// `network-policy:NetworkPolicy/data/db`.
    ///
    /// What to do: Fix any `cut-call` finding. Then check the clients that `sim` can't see, such as
    /// monitoring and backups, and accept the finding.
    NetworkPolicy "network-policy",

    // What is not known.

    /// It is not known whether a program listens on a port. A probe moves to a port that no
    /// container lists, or two containers of a pod list the same port. In the first case, the
    /// detail is the probe. The verdict is unsure.
    ///
    /// Example: A new liveness probe asks the port 8081, which no container lists. The finding is
    /// `port.livenessProbe:Deployment/shop/web`.
    ///
    /// What to do: Correct the port. If the program does listen on it, add it to the `ports` of the
    /// container.
    Port "port",

    /// A field changes whose effect is not simulated, so the verdict is unsure. The detail is the
    /// field. Such fields include `command`, `args`, `postStart`, `dnsPolicy`, mounts, host
    /// volumes, the user, what a probe asks, a further init container and a removed container.
    /// Ports, `imagePullSecrets` and the claim of a volume count if they are changed or removed. A
    /// new workload that no existing Service selects is assumed to fit its own manifest, whatever
    /// its fields.
    ///
    /// Example: The argument `--log-level=info` becomes `--log-levle=info`. The finding is
    /// `field.args:Deployment/shop/api`.
    ///
    /// What to do: Review or test the change yourself, and accept the finding. `--accept
    /// 'program:*'` accepts the fields of pods, the ports of Services and the sources of new
    /// PersistentVolumes. It does not accept fields that a node may refuse, such as `sysctls`.
    Field "field",

    /// An annotation changes that a cloud, a service mesh, an ingress controller or another tool
    /// may act on. The detail is the annotation. The verdict is unsure. Annotations that are known
    /// to have no effect, such as checksums, give no finding.
    ///
    /// Example: An Ingress gets a rewrite rule. The finding is
    /// `annotation.nginx.ingress.kubernetes.io/rewrite-target:Ingress/shop/web`.
    ///
    /// What to do: Check the annotation in the documentation of its controller, and accept the
    /// finding. `--accept 'program:*'` accepts only those by which an ingress controller shapes
    /// requests, as for CORS or rewrites.
    Annotation "annotation",

    /// A label changes that another program acts on, such as the sidecar injection of a service
    /// mesh or the workload identity of a cloud. The detail is the label. That program is not
    /// simulated, so the verdict is unsure. The labels of charts, such as `helm.sh/chart`, have no
    /// effect.
    ///
    /// Example: A namespace loses the label `istio-injection`. The finding is
    /// `label.istio-injection:Namespace/shop`.
    ///
    /// What to do: Check what the label turns on or off, and accept the finding. `--accept
    /// 'program:*'` accepts it, too.
    Label "label",

    /// A container gets a lower limit, also as the default of a LimitRange, and `sim` does not know
    /// whether that is enough. The detail is the resource, and the verdict is unsure. A memory
    /// limit is simulated instead if the usage is known. A first limit that covers the old request
    /// is assumed to suffice. With the detail `start-up`, the probes give the program less time to
    /// start, and it is not known whether they still wait long enough.
    ///
    /// Example: The memory request and limit of a container are lowered to 128Mi. The finding is
    /// `limit.memory:Deployment/shop/api`.
    ///
    /// What to do: Compare the limit with the peak usage in your monitoring, or the probe with the
    /// real start-up time. Then accept the finding, or state the value in `behaviours` so that it
    /// is simulated.
    Limit "limit",

    /// It is not known what a changed HorizontalPodAutoscaler does under your load. It loses a
    /// metric, gets a target that its status in the dump can't judge, or scales up by other rules.
    /// The verdict is unsure.
    ///
    /// Example: The target utilization is mistyped as 700 instead of 70. The finding is
    /// `scaling:HorizontalPodAutoscaler/shop/web`.
    ///
    /// What to do: Review the change, or simulate it with `sim run` and your traffic. `--accept
    /// 'program:*'` accepts the finding.
    Scaling "scaling",

    /// The change depends on an object that the inputs lack, so the verdict is unsure. An object
    /// newly names a ConfigMap, Secret, ServiceAccount, RuntimeClass or Service that may or may not
    /// exist. Or the change touches pods whose workload or volume is not in the dump.
    ///
    /// Example: A Deployment gets `imagePullSecrets` with the name `login`, and no input has that
    /// Secret. The finding is `unseen-object:Secret/shop/login`.
    ///
    /// What to do: Add the object to the manifests or the dump. If it is created elsewhere, accept
    /// the finding.
    UnseenObject "unseen-object",

    /// A custom resource changes, and `sim` does not know what its controller does with the change.
    /// Either the kind is not described in the table of custom kinds, or the description does not
    /// cover the changed field. The verdict is unsure.
    ///
    /// Example: A ServiceMonitor loses the label by which Prometheus may select it. The finding is
    /// `custom-resource:ServiceMonitor/shop/api`.
    ///
    /// What to do: Describe the kind with `--kinds`, or review the change and accept it, as in
    /// `custom-resource:RecurringJob`. `--accept 'program:*'` accepts the kinds of your own API
    /// groups, the image and settings in a pod template, and the fields that a description lists
    /// under `passes`. `custom-resource:HelmRelease` and the like also accept the applications that
    /// can't be rendered.
    CustomResource "custom-resource",

    /// The change touches pods that a controller owns or holds back, and that controller is not
    /// simulated. It may undo the change, or react when pods end. The same holds for new pods with
    /// another scheduler, scheduling gates, readiness gates or claims of devices, and for pods that
    /// a VerticalPodAutoscaler has resized. The verdict is unsure.
    ///
    /// Example: A drain evicts a pod of a StatefulSet that belongs to the custom resource of a
    /// database operator. The finding is `custom-controller:StatefulSet/data/db`.
    ///
    /// What to do: Check in the operator's documentation how it reacts, and accept the finding. If
    /// it only restores its pods, describe its kind with `onlyRestoresPods: true` in a file for
    /// `--kinds`.
    CustomController "custom-controller",

    /// The change alters more than the labels of a built-in kind that `sim` only stores, such as an
    /// APIService. Pods can depend on such an object, so the verdict is unsure.
    ///
    /// Example: A pull request adds the APIService of the metrics server. The finding is
    /// `stored-kind:APIService/v1beta1.metrics.k8s.io`.
    ///
    /// What to do: Review the object yourself, and accept the finding.
    StoredKind "stored-kind",

    /// An admission webhook or policy sees something that the change writes, and its decision is
    /// not known. A webhook's code can't run in the simulation. A ValidatingAdmissionPolicy is
    /// evaluated, so it is only unknown if it needs something that the inputs lack. The finding is
    /// named after the webhook configuration or the policy, and the verdict is unsure. Unchanged
    /// pods are assumed to be admitted again.
    ///
    /// Example: A Deployment gets a new image, and a webhook of the configuration `policy`
    /// validates pods. The finding is `admission:ValidatingWebhookConfiguration/policy`.
    ///
    /// What to do: Try the manifests with `kubectl apply --dry-run=server`, or with the command
    /// line tool of your policy engine. Then accept that configuration, or all of them with
    /// `admission:*`. `program:*` does not accept it.
    Admission "admission",

    /// The change adds or alters an admission webhook, or a policy whose decisions are not known.
    /// Or it removes a mutating webhook or policy from pods that may need its changes. The verdict
    /// is unsure.
    ///
    /// Example: A pull request adds the webhook configuration `policy` for pods. The finding is
    /// `changed-admission:ValidatingWebhookConfiguration/policy`.
    ///
    /// What to do: Try the webhook in a test cluster, or start in its audit mode. Check that its
    /// rules leave out its own pods. Then accept the finding.
    ChangedAdmission "changed-admission",

    /// The change alters the configuration of kube-proxy, the network plugin or the cluster's DNS,
    /// or it takes another workload of a system namespace off some nodes. `sim` can't find a
    /// mistake in such a configuration, and does not know what depends on that workload. The
    /// verdict is unsure.
    ///
    /// Example: A pull request edits the Corefile of CoreDNS. The finding is
    /// `system-settings:ConfigMap/kube-system/coredns`.
    ///
    /// What to do: Try the change in a test cluster, since a mistake affects all pods. Then accept
    /// the finding.
    SystemSettings "system-settings",

    /// A pod moves to a node with an operating system or architecture on which no pod of its
    /// workload ran before. Its images may not exist for that platform, so the verdict is unsure.
    ///
    /// Example: A drain moves a pod from an amd64 node to an arm64 node. The finding is
    /// `platform:Deployment/shop/web`.
    ///
    /// What to do: If the images exist for both platforms, accept the finding. Otherwise give the
    /// pods a node selector for `kubernetes.io/arch` or `kubernetes.io/os`.
    Platform "platform",

    /// A manifest may land in the wrong namespace. It names none, and would create a twin of an
    /// object in another namespace. Or the cluster lacks its namespace. The verdict is unsure.
    ///
    /// Example: The manifest of `shop/web` has no namespace, and is applied without `-n`. The
    /// finding is `namespace:Deployment/default/web`.
    ///
    /// What to do: Add `-n shop`, or `-n default` if you mean to create a second object. If the
    /// namespace is new, add its manifest.
    Namespace "namespace",

    /// The result depends on something about Karpenter or the Cluster Autoscaler that `sim` does
    /// not know, so the verdict is unsure. That can be an instance type, label or price that is not
    /// shipped, the machines of an empty node group, or the state of a pool. It can also be a
    /// change of the autoscaler's variables, its priorities or some fields of a NodePool, a
    /// Karpenter before 1.1, or one whose variables the dump lacks.
    ///
    /// Example: `--consolidate` meets nodes of an instance type that has no known price. The
    /// finding is `node-autoscaler.prices:Cluster`.
    ///
    /// What to do: Supply what the cause names, for example types and prices with `--set
    /// cloud.prices=FILE`. Otherwise review the change, and accept the finding.
    NodeAutoscaler "node-autoscaler",

    /// The dump shows that the real control plane decided something differently from the simulated
    /// one, and the change depends on that decision. For example, a PodDisruptionBudget allows
    /// another number of disruptions, a pod is Pending although the simulation finds a node for it,
    /// or a ResourceQuota counts pods that the dump lacks. The verdict is unsure.
    ///
    /// Example: The status of a budget allows no disruption, the simulation allows one, and a drain
    /// evicts one of its pods. The finding is `other-status:PodDisruptionBudget/shop/web`.
    ///
    /// What to do: Look at the object with `kubectl describe`, and export the whole cluster again.
    OtherStatus "other-status",

    /// `sim import` has masked a value, so `sim whatif` can't tell whether a manifest changes it.
    /// The verdict is unsure. The detail `commands` stands for the commands of containers, probes
    /// and `postStart` hooks, and `annotations` for annotations that a cloud controller or an
    /// injector reads. The detail `values` means that another value of an environment variable
    /// would start a rollout that does harm.
    ///
    /// Example: A manifest with a `command` is applied to a scenario that `sim import` has saved.
    /// The finding is `masked.commands:Cluster`.
    ///
    /// What to do: Give the old manifests with `--base`, or use the dump itself instead of the
    /// imported scenario.
    Masked "masked",

    /// An input that probably has objects was not read or could not be rendered, so the verdict is
    /// unsure. In `--apply` and `--base`, that is a subfolder without `-R`, an archive, a file with
    /// another extension, a file with an error message or without objects, or an object that can't
    /// be stored. In a dump, it is a file that could not be used. With `--since`, it can also be an
    /// application whose source is not allowed or not supported. Notes and logs only get a warning.
    /// The finding also names the pods that the cluster lacks: those of a custom kind with a pod
    /// template, and those of a scenario's invalid objects.
    ///
    /// Example: A pull request changes a Secret that git-crypt has encrypted. The finding is
    /// `skipped:Input/needs/secret.yaml`.
    ///
    /// What to do: Read the cause. Add `-R` for subfolders, allow a chart repository with
    /// `--allow-source`, or repair the file. If the input does not matter, accept the finding.
    Skipped "skipped",

    /// The dump has no object of a kind that matters to this change, and `sim` can't tell whether
    /// the cluster has none or the export left them out. The verdict is unsure.
    /// PodDisruptionBudgets matter if a drain evicts pods, and Services if pods end. Webhooks,
    /// quotas and LimitRanges matter if pods are created, and HorizontalPodAutoscalers if a size
    /// changes. Volumes matter if a new pod has a claim, and PriorityClasses if a new pod stays
    /// Pending.
    ///
    /// Example: `--drain n1` on a dump without webhooks, quotas and LimitRanges gives
    /// `absent-kinds:Cluster`.
    ///
    /// What to do: Export every kind with the command in `sim import --help`. If you did, add
    /// `--complete`.
    AbsentKinds "absent-kinds",

    /// The cluster was still changing when the run reached `--until`, so later harm may have been
    /// missed. The verdict is unsure. The detail `sync` means that the run ended before the last
    /// sync wave.
    ///
    /// Example: `--restart deploy/shop/web --until 5s` ends in the middle of the rollout, and gives
    /// `still-changing:Cluster`.
    ///
    /// What to do: Give the run more time with `--until`. The default is 30 minutes, or two hours
    /// with a node autoscaler.
    StillChanging "still-changing",
}

impl Risk {
    pub(crate) const ENTRY: Risk = Risk::Of(Class::FailedEntry);
    pub(crate) const NEXT_POD: Risk = Risk::Of(Class::Latent);
    pub(crate) const UNTESTED: Risk = Risk::Of(Class::Unknown);

    /// The words of all risks.
    pub fn words() -> Vec<&'static str> {
        Risk::all().into_iter().map(Risk::word).collect()
    }
}
