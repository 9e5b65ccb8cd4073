# The one catalogue of remedies: the settings that may help against a harm, the values to try, and when that is safe.
# `Row` in table.rs describes the fields, and safety.rs the conditions.
# A row with a `name` and `answers` serves `--advise`, what-ifs and `sim plan`. With a `title`, it serves the check-up, too.
# A row never takes away a fault, a step, the load or an expectation, and never asks for fewer pods.
# A request is only cut as far as the known usage of its container.

- of: Deployment StatefulSet ReplicaSet ReplicationController
  rows:
    - { when: [overload], safe: &grows [noOperator, mayGrow, ownVolumes], vary: { spec.replicas: 1 }, to: [x2, x4] }
    - name: scale
      answers: [tightBudget]
      advice: first run {to} replicas (--scale {object}={to}), or relax the PodDisruptionBudget
      when: [lack, requests, budget, lost, drain]
      safe: *grows
      otherwise: &more-pods
        noOperator: ask for more pods in its custom resource, if its operator offers that
        mayGrow: if the program can replicate its data, add members; a majority needs three
        ownVolumes: if the program can run twice, run two replicas, each with a volume of its own
      vary: { spec.replicas: 1 }
      to: ["+1", x1.5]
      is: [lastResort]
    - { when: [webhook], safe: *grows, vary: { spec.replicas: 1 }, to: ["+1"], is: [forOthers] }
    - name: twoReplicas
      answers: [onlyPod, tightBudget]
      advice: run two replicas on different nodes, with a PodDisruptionBudget
      title: run two replicas on different nodes
      asks: runTwice
      when: [lost, drain]
      say: "{to} replicas of {of} on different nodes, with a PodDisruptionBudget"
      safe: [onePod, noOperator, mayGrow, ownVolumes, rollsOut]
      safeUnread: [stateless]
      otherwise: *more-pods
      to: [2]
      with:
        spec.replicas: $to
        # The constraints are soft, so they never leave a pod Pending.
        spec.template.spec.topologySpreadConstraints.+: [{ maxSkew: 1, topologyKey: kubernetes.io/hostname,
          whenUnsatisfiable: ScheduleAnyway, labelSelector: $selector, matchLabelKeys: [pod-template-hash] }]
      add: &budget { apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: $name, namespace: $namespace },
        spec: { maxUnavailable: 1, selector: $selector } }
    # With Recreate, a new template would be an outage.
    - { name: twoReplicas, answers: [onlyPod, tightBudget], safe: [onePod, noOperator, mayGrow, ownVolumes], safeUnread: [stateless],
        vary: { spec.replicas: 1 }, to: [2] }
    - name: spread
      answers: [sharedNode]
      advice: spread the pods over {to} with a topologySpreadConstraint
      title: spread the pods over nodes and zones
      say: &soft-spread "a soft spread of {of} over {to}"
      safe: &movable [severalPods, stateless, rollsOut]
      to: [kubernetes.io/hostname]
      with: &spread
        spec.template.spec.topologySpreadConstraints.+: [{ maxSkew: 1, topologyKey: $to,
          whenUnsatisfiable: ScheduleAnyway, labelSelector: $selector, matchLabelKeys: [pod-template-hash] }]
    - { name: spread, answers: [sharedZone], say: *soft-spread, safe: *movable, to: [topology.kubernetes.io/zone], with: *spread }
    - { name: addBudget, answers: [noBudget], advice: add a PodDisruptionBudget, title: add a PodDisruptionBudget, asks: sparePod,
        when: [drain], say: "a PodDisruptionBudget with maxUnavailable 1 for {of}", add: *budget }

- of: Deployment
  rows:
    - name: surgeFirst
      answers: [oldPodsFirst]
      advice: "set maxUnavailable: 0 and maxSurge: {to}, so that the new pod comes first"
      title: start the new pod of a rollout before the old one ends
      asks: runTwice
      when: [update]
      say: "a rolling update of {of} with maxSurge {to} and maxUnavailable 0"
      safe: [mayRunTwice, ownVolumes]
      safeUnread: [stateless, rollsOut]
      to: [1, 100%]
      with: { spec.strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: $to, maxUnavailable: 0 } } }
    - when: [rollout]
      vary: { spec.strategy: { type: RollingUpdate } }
      to: [{ type: RollingUpdate, rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } }, { type: Recreate }]
    - name: oldPodFirst
      answers: [noRoomForSurge]
      advice: "set maxUnavailable: {to}, so that an old pod goes first"
      title: let a rollout end one old pod first, to make room
      asks: sparePod
      safe: [severalPods]
      to: [1]
      with: { spec.strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 25%, maxUnavailable: $to } } }
    - name: rollingUpdate
      answers: [recreate]
      advice: use the strategy RollingUpdate
      say: "the strategy RollingUpdate for {of}"
      safe: [mayRunTwice, ownVolumes]
      with: { spec.strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 25%, maxUnavailable: 25% } } }
    - { when: [rollout], vary: { spec.paused: false }, to: [false] }
    - { when: [api, apiMemory], to: [5, 20], safe: [severalPods, mayRunTwice, ownVolumes],
        say: "a slower rollout of {of}, with maxSurge 1, maxUnavailable 0 and minReadySeconds {to}",
        with: { spec.minReadySeconds: $to, spec.strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } } }

- of: StatefulSet
  rows:
    - { when: [lack, rollout], vary: { spec.podManagementPolicy: OrderedReady }, to: [Parallel, OrderedReady],
        provided: its members need no order to start and stop }
    - { when: [rollout], vary: { spec.updateStrategy.rollingUpdate.partition: 0 }, to: [0],
        provided: all members may get the new version }

- of: DaemonSet
  rows:
    - name: surgeFirst
      answers: [oldPodsFirst]
      when: [update]
      say: "a rolling update of {of} with maxSurge {to} and maxUnavailable 0"
      provided: two of its pods may run on one node
      safeUnread: [stateless]
      to: [1]
      with: { spec.updateStrategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } }
    - { when: [rollout], vary: { spec.updateStrategy.rollingUpdate.maxUnavailable: 1 }, to: [25%, 100%] }
    - { when: [api, apiMemory], has: spec.updateStrategy.rollingUpdate, to: [5, 20],
        say: "a slower rollout of {of}, with maxSurge 0, maxUnavailable 1 and minReadySeconds {to}",
        with: { spec.minReadySeconds: $to, spec.updateStrategy.rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } }

- of: StatefulSet DaemonSet
  rows:
    - { when: [update], vary: { spec.updateStrategy.rollingUpdate.maxUnavailable: 1 }, to: [1] }
    - { name: oldPodFirst, answers: [noRoomForSurge], safeUnread: [severalPods], to: [1],
        with: { spec.updateStrategy: { type: RollingUpdate, rollingUpdate: { maxUnavailable: $to } } } }
    - { when: [rollout, update], if: { spec.updateStrategy.type: [OnDelete] },
        vary: { spec.updateStrategy.type: null }, to: [RollingUpdate], provided: its pods need no step by hand between them }

- of: Deployment StatefulSet DaemonSet
  rows:
    - { when: [update, balancer], vary: { spec.minReadySeconds: 0 }, to: [30, 120] }
    - { when: [update, rollout], vary: { spec.minReadySeconds: null }, to: [x0.1] }

- of: pods
  rows:
    - when: [lost]
      say: "tolerationSeconds of {of} on a lost node: {to}"
      to: [30]
      with: &tolerations
        tolerations.+:
          - { key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: $to }
          - { key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: $to }
    - { when: [lost], say: "tolerationSeconds of {of} on a lost node: {to}", to: [3600], with: *tolerations }
    - { when: [lost], vary: { tolerations.*.tolerationSeconds: null }, to: [x0.1, x10] }
    - { when: [lost, drain], vary: { tolerations: null }, to: [null] }
    - when: [pending, stop]
      say: "a toleration of the taint {to} for {of}"
      to: [$scenario.cluster.nodes.*.taints.*.key, $scenario.steps.*.taint.key]
      with: { tolerations.+: [{ key: $to, operator: Exists }] }
    - when: [lost, drain]
      say: "a spread of {of} over {to}"
      to: [kubernetes.io/hostname, topology.kubernetes.io/zone]
      with:
        topologySpreadConstraints.+: [{ maxSkew: 1, topologyKey: $to, whenUnsatisfiable: DoNotSchedule,
          nodeTaintsPolicy: Honor, labelSelector: { matchLabels: $labels } }]
    - { when: [lost], say: "an anti-affinity that gives each pod of {of} its own node",
        with: { affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution:
          [{ topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: $labels } }] } }
    - { when: [pending], vary: { topologySpreadConstraints.*.whenUnsatisfiable: null }, to: [ScheduleAnyway] }
    - { when: [lost], vary: { topologySpreadConstraints.*.whenUnsatisfiable: null }, to: [DoNotSchedule] }
    - { when: [lost, drain], each: topologySpreadConstraints.*, if: { whenUnsatisfiable: [DoNotSchedule] },
        vary: { minDomains: 1 }, to: [2, 3] }
    - { when: [pending], vary: { topologySpreadConstraints.*.maxSkew: null }, to: [x2] }
    - { when: [pending], vary: { affinity.podAntiAffinity: null }, to: [null] }
    - { when: [pending, lost], vary: { affinity.podAffinity: null }, to: [null] }
    - { when: [pending], safe: [noHostPath], vary: { affinity.nodeAffinity: null }, to: [null] }
    - { when: [pending], safe: [noHostPath], vary: { nodeSelector: null }, to: [null] }
    - { when: [lack], safe: [noHostPath], vary: { nodeName: null, schedulerName: null, schedulingGates: null }, to: [null] }
    - { when: [pending], vary: { containers.*.ports.*.hostPort: null }, to: [null] }
    - { when: [lack], vary: { readinessGates: null }, to: [null], is: [lastResort] }
    - when: [pending, preempted, evicted]
      say: "a higher priority for {of}"
      with: { priorityClassName: high-priority-pods, priority: null }
      add: { apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: { name: high-priority-pods },
        value: 100000000 }
    - { when: [preempted, refused], vary: { priorityClassName: null }, to: [null], is: [forOthers] }
    - { when: [dns], lacks: dnsConfig, say: "ndots 1 for {of}", with: { dnsConfig.options: [{ name: ndots, value: "1" }] } }
    - { when: [dns], say: "a DNS timeout of 1 s with 5 attempts for {of}",
        with: { dnsConfig.options.+: [{ name: timeout, value: "1" }, { name: attempts, value: "5" }] } }
    - { when: [dns], if: { hostNetwork: [true] }, vary: { dnsPolicy: ClusterFirst }, to: [ClusterFirstWithHostNet] }
    - { when: [dns], vary: { dnsPolicy: ClusterFirst }, to: [ClusterFirst, Default] }
    - { when: [stop], vary: { terminationGracePeriodSeconds: 30 }, to: [x4, x20] }
    - { when: [step, rollout, volume], vary: { terminationGracePeriodSeconds: 30 }, to: [30, 5],
        provided: the program may be killed before it has stopped }
    - { when: [evicted], vary: { volumes.*.emptyDir.sizeLimit: null }, to: [x4, x16] }
    - { when: [pull], lacks: imagePullSecrets, say: "a pull secret for {of}",
        with: { imagePullSecrets: [{ name: registry-login }] } }
    - { when: [hindered], vary: { securityContext.runAsUser: null, containers.*.securityContext.runAsUser: null },
        to: [1000] }
    - when: [drain]
      # An expired node would then drain for ever.
      unless: [expiry]
      say: "annotations that keep node autoscalers from evicting {of}"
      if: { $scenario.autoscaling: any }
      with: { "^metadata.annotations[\"cluster-autoscaler.kubernetes.io/safe-to-evict\"]": "false",
        "^metadata.annotations[\"karpenter.sh/do-not-disrupt\"]": "true" }
    - { when: [heldNode], vary: { "^metadata.annotations[\"karpenter.sh/do-not-disrupt\"]": null }, to: [null],
        provided: its pods may be evicted }

- of: pods
  each: containers.* initContainers.*
  rows:
    - { when: [oom, hindered], vary: { resources.limits.memory: null }, to: [x2, x4, x16, null] }
    - { when: [oom, evicted], vary: { resources.requests.memory: null, resources.limits.memory: null }, to: [x2, x4] }
    - { when: [oom, evicted, starved], vary: { resources.requests.memory: null }, to: [$own.resources.limits.memory, x4] }
    - { when: [oom, evicted], lacks: resources.requests.memory, vary: { resources.requests.memory: null },
        to: [1Gi, 4Gi, 256Mi], is: [forOthers] }
    - { when: [starved, cpu], lacks: resources.limits.cpu, vary: { resources.limits.cpu: null }, to: ["2", "1", 500m],
        is: [forOthers] }
    - { when: [starved], vary: { resources.limits.cpu: null }, to: [x0.5, x0.25], is: [forOthers] }
    - { when: [oom, evicted, starved], vary: { resources.limits.memory: null },
        to: [$own.resources.requests.memory, x0.5, 2Gi, 512Mi], is: [forOthers] }
    - { when: [evicted], vary: { resources.limits.ephemeral-storage: null }, to: [x4, x16] }
    - { when: [evicted], vary: { resources.limits.ephemeral-storage: null }, to: [10Gi, 1Gi], is: [forOthers] }
    - { when: [cpu, overload, killed, slowStart], vary: { resources.limits.cpu: null }, to: [x4, null] }
    - { when: [cpu, overload], vary: { resources.requests.cpu: null }, to: [x2, x4, 500m, "1"] }
    - { when: [blindAutoscaler], lacks: resources.requests.cpu, vary: { resources.requests.cpu: null }, to: [100m, 500m] }
    - { when: [pending, refused, preempted, autoscaled], vary: { resources.requests.cpu: null }, to: [x0.5, x0.1],
        is: [forOthers, lastResort] }
    - { when: [pending, refused, preempted], vary: { resources.requests.memory: null }, to: [x0.5, x0.1],
        is: [forOthers, lastResort] }
    - { when: [refused], vary: { resources.limits.*: null, resources.requests.*: null }, to: [x0.5, x0.1] }
    - { when: [refused], lacks: resources.limits, vary: { resources.limits: null }, to: [$own.resources.requests] }
    - { when: [refused], lacks: resources.limits.memory, vary: { resources.limits.memory: null }, to: [1Gi, 256Mi] }
    - { when: [refused], lacks: resources.*.*, vary: { resources: null }, is: [lastResort],
        to: [{ requests: { cpu: 100m, memory: 128Mi }, limits: { cpu: 100m, memory: 128Mi } }] }
    - { when: [pull, hindered, slowStart], vary: { imagePullPolicy: null }, to: [IfNotPresent] }

- of: pods
  each: containers.*
  rows:
    - when: [killed]
      say: "a startup probe for {of}"
      lacks: startupProbe
      with: { startupProbe: { ...: $own.livenessProbe, initialDelaySeconds: 0, periodSeconds: 5, failureThreshold: 120 } }
    - { when: [killed], has: startupProbe, vary: { startupProbe.failureThreshold: 3 }, to: [x4, x20] }
    - { when: [killed], has: startupProbe, vary: { startupProbe.timeoutSeconds: 1 }, to: [x10] }
    - { when: [killed], has: livenessProbe, vary: { livenessProbe.timeoutSeconds: 1 }, to: [x5, x30] }
    - { when: [killed], has: livenessProbe, vary: { livenessProbe.initialDelaySeconds: 0 }, to: ["+60", "+300"],
        is: [hiding] }
    - { when: [killed], has: livenessProbe, vary: { livenessProbe.failureThreshold: 3 }, to: [x4, x20], is: [hiding] }
    - { when: [killed], vary: { livenessProbe: null }, to: [null], is: [hiding] }
    - when: [requests, update]
      say: "a readiness probe for {of}"
      lacks: readinessProbe
      to: [$own.ports.*.containerPort, 80]
      with: { readinessProbe: { httpGet: { path: /healthz, port: $to }, periodSeconds: 2 } }
    - { when: [probe], has: readinessProbe, vary: { readinessProbe.timeoutSeconds: 1 }, to: [x5, x30] }
    - { when: [probe], has: readinessProbe, vary: { readinessProbe.failureThreshold: 3 }, to: [x10, 1], is: [hiding] }
    - { when: [lack, requests], has: readinessProbe, vary: { readinessProbe.periodSeconds: 10 }, to: [1] }
    - { when: [lack, requests], vary: { readinessProbe.initialDelaySeconds: null, startupProbe.initialDelaySeconds: null },
        to: [x0.1] }
    - { when: [lack], vary: { readinessProbe.successThreshold: 1 }, to: [1] }
    - { when: [balancer], say: "a preStop sleep of {to} s for {of}, within a longer grace period", to: [45, 120],
        safe: [onlySleeps], with: { lifecycle.preStop: { sleep: { seconds: $to } }, ^spec.terminationGracePeriodSeconds: 150 } }
    - name: preStopSleep
      answers: [noPreStop, shortPreStop]
      advice: add a preStop sleep of {to} s
      title: add a preStop sleep, so that pods serve until their endpoints are removed
      when: [stop]
      if: { $scenario.traffic: any }
      say: "a preStop sleep of {to} s for {of}"
      safe: [onlySleeps]
      safeUnread: [rollsOut]
      has: ports.*
      to: [5, 15]
      with: { lifecycle.preStop: { sleep: { seconds: $to } } }
    # If no container has a port, any of them may be the server.
    - { name: preStopSleep, answers: [noPreStop, shortPreStop], when: [stop], if: { $scenario.traffic: any },
        say: "a preStop sleep of {to} s for {of}", safe: [onlySleeps], safeUnread: [rollsOut], lacks: ^spec.containers.*.ports.*,
        to: [5, 15], with: { lifecycle.preStop: { sleep: { seconds: $to } } } }
    - { when: [step, rollout, volume], vary: { lifecycle.preStop: null }, to: [null],
        provided: the program can stop without its hook }
    - when: [outlived]
      say: "{of} as a sidecar"
      if: { name: [$outlives] }
      with: { ^spec.containers: $others, ^spec.initContainers.+: [{ ...: $own, restartPolicy: Always }] }

- of: Job CronJob
  each: spec spec.jobTemplate.spec
  rows:
    - { when: [job], has: template, vary: { backoffLimit: 6 }, to: ["+6", "+30"] }
    - { when: [job], vary: { activeDeadlineSeconds: null, template.spec.activeDeadlineSeconds: null }, to: [x4, null] }
    - { when: [cron], has: template, vary: { activeDeadlineSeconds: null }, to: [300, 60] }
    - { when: [job], has: completions, vary: { parallelism: 1 }, to: [x0.5, x0.1] }
    - { when: [job], has: completions, vary: { parallelism: 1 }, to: [x2], provided: more of its pods may run at a time }
    - { when: [job], has: template, vary: { template.spec.restartPolicy: null }, to: [OnFailure, Never] }
    - when: [job]
      say: "a podFailurePolicy that ignores disruptions for {of}"
      has: template
      with: { podFailurePolicy.rules.+: [{ action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }] }
    - { when: [refused, etcd], has: template, vary: { ttlSecondsAfterFinished: null }, to: [30], is: [forOthers] }

- of: CronJob
  rows:
    - { when: [cron, pending, evicted, refused], vary: { spec.concurrencyPolicy: Allow }, to: [Forbid], is: [forOthers] }
    - { when: [cron, pending, evicted, refused], vary: { spec.concurrencyPolicy: Allow }, to: [Allow, Replace],
        is: [forOthers], provided: its Jobs may overlap or be cut short }
    - { when: [cron], vary: { spec.startingDeadlineSeconds: null }, to: [x10, null, 300] }
    - { when: [refused], vary: { spec.successfulJobsHistoryLimit: 3, spec.failedJobsHistoryLimit: 1 }, to: [0] }

- of: Service
  rows:
    - { when: [requests], vary: { spec.publishNotReadyAddresses: false }, to: [false] }
    - { when: [requests], vary: { spec.internalTrafficPolicy: Cluster, spec.externalTrafficPolicy: Cluster }, to: [Cluster] }
    - { when: [requests], each: spec.ports.*, vary: { targetPort: null }, to: [$declaredPort] }

- of: NetworkPolicy
  rows:
    - { when: [denied], if: { $deniedEgress: [true] }, say: "a rule in {of} that allows egress to {to}", to: [$deniedPort],
        with: { spec.egress.+: [{ ports: [$to] }] } }
    - { when: [denied], if: { $deniedEgress: [false] }, say: "a rule in {of} that allows ingress on {to}", to: [$deniedPort],
        with: { spec.ingress.+: [{ ports: [$to] }] } }

- of: PodDisruptionBudget
  rows:
    # The patch keeps the field that the budget has.
    - { name: relaxBudget, answers: [tightBudget], advice: "relax the PodDisruptionBudget, so that it allows one eviction",
        title: let the PodDisruptionBudget allow one eviction, asks: sparePod, when: [budget, drain],
        has: spec.minAvailable, vary: { spec.minAvailable: null }, to: [$allowingOne] }
    - { name: relaxBudget, answers: [tightBudget], when: [budget, drain], lacks: spec.minAvailable,
        vary: { spec.maxUnavailable: null }, to: [$allowingOne] }
    - { when: [budget], vary: { spec.unhealthyPodEvictionPolicy: IfHealthyBudget }, to: [AlwaysAllow] }

- of: HorizontalPodAutoscaler
  rows:
    - { name: scale, vary: { spec.minReplicas: 1 } }
    - { when: [overload, autoscaled], safe: [autoscales], vary: { spec.maxReplicas: null }, to: [x2, x4] }
    - { when: [overload, autoscaled, lost, budget], vary: { spec.minReplicas: 1 }, to: [x2, x4, $own.spec.maxReplicas] }
    - when: [overload]
      vary: { spec.targetCPUUtilizationPercentage: null, spec.metrics.*.*.target.averageUtilization: null,
        spec.metrics.*.*.target.averageValue: null, spec.metrics.*.*.target.value: null }
      to: [x0.5, x0.25]
    - { when: [overload], vary: { spec.behavior.scaleUp: null },
        to: [{ stabilizationWindowSeconds: 0, policies: [{ type: Percent, value: 900, periodSeconds: 15 }] }] }
    - { when: [autoscaled], vary: { spec.behavior.scaleDown.stabilizationWindowSeconds: 300 }, to: [900, 3600] }

- of: ResourceQuota
  rows:
    - { name: noLimits, with: { spec.hard: {} } }
    - { when: [refused], vary: { spec.hard.*: null }, to: [x2, x8] }

- of: LimitRange
  rows:
    - { when: [refused, oom, cpu], vary: { spec.limits.*.default.*: null, spec.limits.*.max.*: null }, to: [x4, x16] }
    - { when: [refused, pending], vary: { spec.limits.*.defaultRequest.*: null, spec.limits.*.min.*: null }, to: [x0.25] }

- of: PriorityClass
  rows:
    - { when: [preempted], vary: { globalDefault: false }, to: [false] }
    - { when: [preempted, pending], vary: { preemptionPolicy: PreemptLowerPriority }, to: [Never, PreemptLowerPriority] }
    - { when: [preempted, pending], vary: { value: null }, to: [-1, 100000000] }

- of: ValidatingWebhookConfiguration MutatingWebhookConfiguration
  each: webhooks.*
  rows:
    - { when: [webhook], vary: { failurePolicy: Fail }, to: [Ignore], is: [together],
        provided: &unchecked objects may pass without the webhook }
    - { when: [webhook], vary: { timeoutSeconds: 10 }, to: [1, 30], is: [together] }
    - { when: [webhook], vary: { timeoutSeconds: 10 }, to: [1], with: { failurePolicy: Ignore }, is: [together],
        say: "failurePolicy Ignore and timeoutSeconds 1 for {of}", provided: *unchecked }
    - when: [webhook]
      provided: *unchecked
      say: "a namespaceSelector for {of} that leaves out {to}"
      to: [[kube-system, kube-node-lease], [kube-system, kube-node-lease, $own.clientConfig.service.namespace]]
      with: { namespaceSelector.matchExpressions.+: [{ key: kubernetes.io/metadata.name, operator: NotIn, values: $to }] }
    - { when: [webhook], if: { rules.*.resources: [["*"], ["*/*"]] }, vary: { rules.*.resources: null }, to: [[pods]],
        provided: *unchecked }

- of: Namespace
  rows:
    - { when: [refused], has: "metadata.labels[\"pod-security.kubernetes.io/enforce\"]",
        vary: { "metadata.labels[\"pod-security.kubernetes.io/enforce\"]": null }, to: [baseline, privileged],
        provided: all pods of the namespace may have more privileges }

- of: StorageClass
  rows:
    - { when: [pending], vary: { volumeBindingMode: Immediate }, to: [WaitForFirstConsumer] }
    - { when: [pending], vary: { allowedTopologies: null }, to: [null] }
    - { when: [pending], vary: { "metadata.annotations[\"storageclass.kubernetes.io/is-default-class\"]": "false" },
        to: ["true"] }

- of: PersistentVolumeClaim
  rows:
    - { when: [volume], vary: { spec.accessModes: null }, to: [[ReadWriteMany]], is: [lastResort],
        provided: two pods may write to the volume at the same time }

- of: any
  rows:
    - { when: [step, rollout, lack], vary: { metadata.finalizers: null, spec.template.metadata.finalizers: null },
        to: [null], is: [forOthers], provided: no clean-up depends on the finalizer }

- of: NodePool
  rows:
    - { name: noLimits, with: { spec.limits: {} } }
    - { when: [pending], vary: { spec.limits.*: null }, to: [x2, x8] }
    - { when: [drain], vary: { spec.disruption.consolidateAfter: 0s }, to: [10m, Never] }
    - { when: [drain], has: spec.disruption, vary: { spec.disruption.consolidationPolicy: WhenEmptyOrUnderutilized },
        to: [WhenEmpty] }
    - { when: [drain], has: spec.disruption, vary: { spec.disruption.budgets: null }, to: [[{ nodes: "1" }]] }
    - { when: [drain], vary: { spec.template.spec.expireAfter: null }, to: [Never] }
    - { when: [drain], vary: { spec.template.spec.terminationGracePeriod: null }, to: [null] }
    - { when: [heldNode], lacks: spec.template.spec.terminationGracePeriod, to: [5m],
        vary: { spec.template.spec.terminationGracePeriod: null }, provided: protected pods may be deleted after that time }
    - { when: [pending], each: spec.template.spec, vary: { requirements: null }, to: [[]] }

- of: scenario
  rows:
    - { when: [pending, preempted, evicted, cpu], each: cluster.nodes.*, vary: { count: null }, to: ["+1", x2],
        is: [lastResort] }
    - { when: [lost, drain], each: cluster.nodes.*, if: { count: [1] }, vary: { count: null }, to: ["+1"], is: [lastResort] }
    - { when: [pending, preempted], has: imported, say: "{to} more nodes like {node}", to: [1, 4], is: [lastResort],
        with: { steps.+: [{ at: 0s, addNodes: { selector: $node, count: $to } }] } }
    - { when: [pending, cpu, overload], each: cluster.nodes.*, lacks: instanceType, vary: { capacity.cpu: 4 }, to: [x2],
        is: [lastResort] }
    - { when: [pending, oom, evicted], each: cluster.nodes.*, lacks: instanceType, vary: { capacity.memory: 16Gi },
        to: [x2, x4], is: [lastResort] }
    - { when: [evicted, pull], each: cluster.nodes.*, vary: { capacity.ephemeralStorage: 100Gi }, to: [x4], is: [lastResort] }
    - { when: [pending], each: cluster.nodes.*, vary: { capacity.pods: null, capacity.extended.*: null }, to: [x2] }
    - { when: [pending], each: cluster.nodes.*, vary: { reserved.*: null }, to: [x0.25] }
    - { when: [lost], each: cluster.nodes.*, has: "zones[0]", lacks: "zones[1]", say: "three zones for {of}",
        with: { zones.+: [second-zone, third-zone] }, is: [lastResort] }
    - { when: [lost], each: cluster.nodes.*, vary: { racks: null }, to: [x3] }
    - when: [lost]
      say: "power the node off first, then put the taint out-of-service on {lostNode}, at {lostAt}"
      with: { steps.+: [{ at: $lostAt, taint: { node: $lostNode, key: node.kubernetes.io/out-of-service, effect: NoExecute } }] }
    - { when: [starved], each: cluster.nodes.*, vary: { reserved.memory: null }, to: [1Gi, x2] }
    - { when: [starved], each: cluster.nodes.*, vary: { reserved.cpu: null }, to: [500m, x2] }
    - { when: [badNode], say: "a drain of {badNode} at {badAt}, as after an alert of a node problem detector",
        with: { steps.+: [{ at: $badAt, drain: $badNode, mayFail: true }] } }
    - { when: [addresses], vary: { cluster.podNetwork.addressesPerNode: null, cluster.podNetwork.addressesPerZone.*: null },
        to: [x2, x8] }
    - { when: [dns], vary: { networking.dns.cacheFor: 0s }, to: [30s, 10m] }
    - { when: [connections], vary: { networking.connections.*: null }, to: [x4, x32] }
    - { when: [call], has: traffic.*.url, vary: { networking.ingress.timeout: 60s }, to: [x0.05, x0.005] }
    - { when: [balancer], lacks: networking.loadBalancers.*, say: "health checks every 2 s for the load balancer of {balanced}",
        with: { networking.loadBalancers: [{ service: $balanced, interval: 2s, unhealthyThreshold: 2 }] } }
    - when: [pending]
      say: "a default StorageClass"
      if: { $unbound: any }
      add: { apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: disks.example.com,
        volumeBindingMode: WaitForFirstConsumer,
        metadata: { name: $unbound, annotations: { storageclass.kubernetes.io/is-default-class: "true" } } }

    - { when: [leader, etcd], vary: { cluster.controlPlane.etcd: 3 }, to: ["+2"] }
    - { when: [leader, control], vary: { cluster.controlPlane.apiServers: 2 }, to: ["+1"] }
    - { when: [leader], vary: { cluster.controlPlane.controllerManagers: 2 }, to: ["+1"] }
    - { when: [leader], vary: { cluster.controlPlane.schedulers: 2 }, to: ["+1"] }
    - { when: [leader], vary: { cluster.controlPlane.etcd: 3, cluster.controlPlane.apiServers: 2,
        cluster.controlPlane.controllerManagers: 2, cluster.controlPlane.schedulers: 2 }, to: ["+2"], is: [lastResort] }
    - { when: [leader], has: "cluster.controlPlane.zones[0]", lacks: "cluster.controlPlane.zones[2]",
        say: "the control plane in two more zones", with: { cluster.controlPlane.zones.+: [second-zone, third-zone] } }
    - { when: [leader], vary: { cluster.controlPlane.cores: null }, to: [x4] }
    - { when: [leader, etcd], has: cluster.disk, vary: { cluster.disk: null }, to: [nvme], is: [lastResort] }

    - { when: [pull, slowStart], say: "a pull-through cache of docker.io", with: { cluster.images.mirrors.cache: {} } }
    - { when: [pull, slowStart], each: cluster.images.registries.*, say: "a pull-through cache of {key}",
        with: { ^cluster.images.mirrors.cache: { of: $key } } }
    - { when: [pull, slowStart], each: cluster.images.list.*, lacks: missing, vary: { preloaded: false }, to: [true],
        is: [together, lastResort] }
    - { when: [pull, evicted], vary: { cluster.images.disk: null }, to: [x4] }
    - { when: [pull, slowStart], vary: { cluster.images.maxConcurrentDownloads: 3, cluster.images.maxDownloadAttempts: 1 },
        to: [x5] }

    - { when: [step], vary: { steps.*.drainTimeout: null, steps.*.drain.timeout: null, steps.*.etcdTimeout: null,
        steps.*.replaceNodes.drainTimeout: null }, to: [x4] }
    - { when: [step], each: steps.*.drain, has: node, vary: { ignoreDaemonsets: false, deleteEmptydirData: false },
        to: [true], is: [together], provided: the data in emptyDir volumes may be lost }
    - { when: [step], each: steps.*.drain steps.*.replaceNodes, vary: { force: false }, to: [true], is: [together],
        provided: pods without a controller may be lost }
    - { when: [drain], each: steps.*.drain, vary: { disableEviction: false }, to: [false], is: [together] }
    - { when: [drain], each: steps.*.drain steps.*.delete, vary: { gracePeriodSeconds: null }, to: [null], is: [together] }
    - { when: [drain], each: steps.*.replaceNodes, vary: { surge: 1 }, to: [1, "+2"] }

- of: scenario
  each: traffic.*
  rows:
    - { when: [overload], has: retries, vary: { retries.budget: null }, to: [10%], is: [together] }
    - { when: [overload], vary: { retries: null }, to: [null], is: [together] }
    - { when: [requests], has: retries, vary: { retries.backoff: 25ms, retries.maxBackoff: null }, to: [x10, x100],
        is: [together] }
    - { when: [requests], vary: { retries.attempts: null }, to: [x2], is: [together, lastResort] }
    - { when: [requests], lacks: retries, vary: { retries: null }, to: [{ attempts: 3, backoff: 100ms }],
        is: [together, lastResort] }
    - { when: [requests], vary: { keepAlive: 0 }, to: [0], is: [together] }
    - { when: [connections], vary: { keepAlive: 0 }, to: [16, 256], is: [together] }
    - { when: [badNode, lost], vary: { outlierDetection: null }, to: [{ errors: 3, maxEjected: 50% }],
        is: [together, lastResort] }
    - { when: [overload], has: retries, vary: { timeout: 1s }, to: [x5], is: [together, lastResort] }

- of: scenario
  each: networking.loadBalancers.*
  rows:
    - { when: [balancer], vary: { interval: 10s }, to: [x0.2] }
    - { when: [balancer], vary: { unhealthyThreshold: 3, healthyThreshold: 3 }, to: [1] }
    - { when: [balancer], vary: { targets: nodes }, to: [pods, nodes] }

- of: scenario
  each: behaviours.*.calls.* behaviours.*.containers.*.calls.* behaviours.*.images.*.calls.*
  rows:
    - { when: [call], vary: { timeout: 15s }, to: [300ms, x0.1, x5] }
    - { when: [call], vary: { maxConcurrent: null }, to: [2, 10, x4] }
    - { when: [call], lacks: retries, vary: { retries: null }, to: [{ attempts: 3 }], with: { timeout: 300ms },
        say: "3 attempts of 300ms each for {of}" }
    - { when: [overload, dns], has: retries, vary: { retries.budget: null }, to: [10%], is: [together] }
    - { when: [overload, dns], vary: { retries: null }, to: [null], is: [together] }
    - { when: [dns, connections], vary: { keepAlive: 0 }, to: [16, 256], is: [together] }
    - { when: [call], vary: { keepAlive: 0 }, to: [0], is: [together] }
    - { when: [call], vary: { outlierDetection: null }, to: [{ errors: 3, maxEjected: 50% }], is: [together] }
    - { when: [call], vary: { optional: false }, to: [true], with: { timeout: 300ms }, is: [lastResort],
        say: "an answer without {own.host} after 300ms, if the program can give one ({of})" }

- of: scenario
  each: behaviours.*.needs.* behaviours.*.containers.*.needs.* behaviours.*.images.*.needs.*
  rows:
    - { when: [probe, killed], lacks: exitsAfter, vary: { for: null }, to: [[start]],
        say: "probes that don't ask {own.host} ({of})" }
    - { when: [restarts], vary: { exitsAfter: null }, to: [null], with: { for: [start], exitCode: null },
        say: "a program that waits instead of exiting ({of})" }

- of: scenario
  each: behaviours.*.api.* behaviours.*.containers.*.api.* behaviours.*.images.*.api.*
  rows:
    - { when: [api, apiMemory], has: from, vary: { from: null }, to: [cache], provided: the client can ask for that }
    - { when: [api, apiMemory], has: list, vary: { scope: cluster }, to: [node], provided: it needs only the objects of its node }
    - { when: [api, apiMemory], has: watch, vary: { scope: cluster }, to: [node], provided: it needs only the objects of its node }
    - { when: [api, apiMemory], vary: { every: null }, to: [x4, x20] }
    - { when: [api, apiMemory], vary: { concurrency: null }, to: [x0.25, 1] }
    - { when: [api], has: list, vary: { encoding: json }, to: [protobuf], provided: its kind is built in }

- of: scenario
  each: behaviours.* behaviours.*.containers.* behaviours.*.images.*
  rows:
    - { when: [api, apiMemory], vary: { apiUser: null }, to: [serviceAccount] }
    - { when: [lostLease], has: leaderElection, vary: { lease.leaseDuration: 15s, lease.renewDeadline: 10s, lease.retryPeriod: 2s },
        to: [x4, x10], say: "leaseDuration, renewDeadline and retryPeriod of {of}: {to}" }

- of: scenario
  rows:
    - { when: [api], vary: { cluster.controlPlane.cores: 4 }, to: [x2, x8], is: [lastResort] }
    - { when: [apiMemory], vary: { cluster.controlPlane.memory: 16Gi }, to: [x2, x8], is: [lastResort] }
    - { when: [api, apiMemory], vary: { cluster.controlPlane.apiServers: 2 }, to: ["+2"], is: [lastResort] }
    - { when: [api, apiMemory], vary: { cluster.controlPlane.seats: 600 }, to: [x0.25, x2] }
    - { when: [api, apiMemory], vary: { cluster.stored.*.count: null }, to: [x0.25], provided: most of them can be deleted,
        is: [lastResort] }

- of: scenario
  each: behaviours.*.serving behaviours.*.containers.*.serving
  rows:
    - { when: [overload], vary: { probes: queued }, to: [separate] }
    - { when: [overload], vary: { queue: 4096 }, to: [$own.concurrency, x4] }
    - { when: [overload], vary: { concurrency: null }, to: [x2, x4], is: [lastResort] }

- of: scenario
  each: autoscaling.clusterAutoscaler
  rows:
    - { when: [pending], vary: { groups.*.max: null }, to: [x2, x8] }
    - { when: [noMachine], each: autoscaling.clusterAutoscaler.groups.*, vary: { instanceType: null }, to: [$otherType] }
    - { when: [noMachine, pending], each: autoscaling.clusterAutoscaler.groups.*, vary: { zones: null }, to: [$otherZones] }
    - { when: [noMachine], each: autoscaling.clusterAutoscaler.groups.*, vary: { spot: null }, to: [false] }
    - { when: [pending, drain], vary: { groups.*.min: 0 }, to: ["+1", "+3"], is: [lastResort] }
    - { when: [pending], vary: { maxNodesTotal: null, coresTotal: null, memoryTotal: null, maxNodesPerScaleup: null },
        to: [null] }
    - { when: [pending], vary: { maxNodeProvisionTime: 15m }, to: [x0.25, x4] }
    - { when: [pending], vary: { initialNodeGroupBackoffDuration: 5m, maxNodeGroupBackoffDuration: 30m }, to: [x0.1] }
    - { when: [pending], vary: { scanInterval: null, newPodScaleUpDelay: null, expendablePodsPriorityCutoff: null }, to: [null] }
    - { when: [pending], vary: { expander: null }, to: [least-waste, most-pods] }
    - { when: [pending, lost], vary: { balanceSimilarNodeGroups: false }, to: [true] }
    - { when: [lost], vary: { okTotalUnreadyCount: 3 }, to: [x10] }
    - { when: [lost, drain], vary: { terminationHandler: false }, to: [true] }
    - { when: [drain], vary: { scaleDownUnneededTime: 10m, scaleDownDelayAfterAdd: 10m }, to: [x4] }
    - { when: [drain], vary: { scaleDownUtilizationThreshold: 0.5 }, to: [x0.5] }
    - { when: [drain], vary: { maxGracefulTerminationSec: 600 }, to: [x6] }
    - { when: [drain], vary: { maxDrainParallelism: 1 }, to: [1] }
    - { when: [drain], vary: { scaleDownEnabled: true }, to: [false], is: [lastResort] }
    - { when: [lost], each: autoscaling.karpenter, vary: { interruptionQueue: null }, to: [true] }
    - { when: [pending], each: autoscaling.karpenter, vary: { batchIdleDuration: null, batchMaxDuration: null }, to: [null] }

# The timings of the components. `?` stands for a map that the scenario may lack.
- of: scenario
  each: cluster.timings.etcd?
  rows:
    - { when: [leader], vary: { electionTimeout: 1s, heartbeatInterval: 100ms }, to: [x5, x0.5, x20] }
    - { when: [etcd], vary: { quotaBackendBytes: 2147483648 }, to: [x4, x64] }
    - { when: [], vary: { electionTimeout: null, heartbeatInterval: null }, to: [null] }
    - { when: [], vary: { maxInflight: null, maxMessageBytes: null, maxRequestBytes: null, snapshotCount: null,
        snapshotCatchupEntries: null, leaseReads: null, leaseCheckpoint: null, leaseCheckpointInterval: null }, to: [null] }

- of: scenario
  each: cluster.timings.apiServer?
  rows:
    - { when: [etcd], vary: { compactionInterval: 5m }, to: [5m, 30s] }
    - { when: [leader, control], vary: { requestTimeout: 60s }, to: [x0.1] }
    - { when: [lost], vary: { defaultNotReadyTolerationSeconds: null, defaultUnreachableTolerationSeconds: null },
        to: [x0.1, null] }
    - { when: [], vary: { minRequestTimeout: null, bookmarkPeriod: null, requestTimeout: null }, to: [null] }

- of: scenario
  each: cluster.timings.controllerManager? cluster.timings.scheduler? cluster.timings.kubelet?
  rows:
    - { when: [], vary: { clientQps: null, clientBurst: null }, to: [x10] }

- of: scenario
  each: cluster.timings.controllerManager? cluster.timings.scheduler?
  rows:
    - { when: [leader], vary: { leaseDuration: 15s, renewDeadline: 10s, retryPeriod: 2s }, to: [x4, x0.5], is: [together],
        say: "leaseDuration, renewDeadline and retryPeriod of the controller manager and the scheduler: {to}" }
    - { when: [leader], vary: { leaseDuration: null, renewDeadline: null, retryPeriod: null }, to: [null], is: [together] }

- of: scenario
  each: cluster.timings.controllerManager?
  rows:
    - { when: [lost], vary: { nodeMonitorGracePeriod: 50s }, to: [x0.4] }
    - { when: [lost], vary: { nodeMonitorGracePeriod: 50s }, to: [x4, x12], is: [hiding] }
    - { when: [lost], vary: { nodeEvictionRate: 0.1/s, secondaryNodeEvictionRate: 0.01/s }, to: [x10, x0.1] }
    - { when: [lost], vary: { unhealthyZoneThreshold: 55% }, to: [100%] }
    - { when: [slowStart, job], vary: { clientQps: 20/s, clientBurst: 30, workers: 5, gcWorkers: 20 }, to: [x10] }
    - { when: [], vary: { nodeMonitorPeriod: null, nodeStartupGracePeriod: null, largeClusterSizeThreshold: null,
        nodeEvictionRate: null, podGcPeriod: null, terminatedPodGcThreshold: null }, to: [null] }

- of: scenario
  each: cluster.timings.scheduler?
  rows:
    - { when: [slowStart, job], vary: { clientQps: 50/s, clientBurst: 100 }, to: [x10] }
    - { when: [], vary: { percentageOfNodesToScore: null, podInitialBackoff: null, podMaxBackoff: null }, to: [null] }
    - { when: [pending, lost], each: cluster, has: scheduler.*, vary: { scheduler: null }, to: [{}] }
    - { when: [pending, lost], each: "", vary: { policy: null }, to: [null] }

- of: scenario
  each: cluster.timings.kubelet?
  rows:
    - { when: [slowStart, job], vary: { clientQps: 50/s, clientBurst: 100 }, to: [x10] }
    - { when: [slowStart], vary: { serializeImagePulls: true }, to: [false, true] }
    - { when: [slowStart], vary: { maxParallelImagePulls: null }, to: [null] }
    - { when: [pull, slowStart], vary: { runtimeRequestTimeout: 2m }, to: [x5, x0.25] }
    - { when: [pull], vary: { imagePullMaxBackoff: 5m }, to: [20s] }
    - { when: [restarts], vary: { crashLoopMaxBackoff: 5m }, to: [20s], is: [lastResort] }
    - { when: [pull, evicted], vary: { imageGCHighThresholdPercent: 85, imageGCLowThresholdPercent: 80 }, to: [x0.6] }
    - { when: [oom], vary: { evictionHardMemory: 100Mi }, to: [x10] }
    - { when: [evicted], vary: { evictionPressureTransitionPeriod: 5m }, to: [x0.1] }
    - { when: [evicted], vary: { evictionHardStorage: 10%, evictionHardImages: 15%, evictionHardInodes: 5% }, to: [x0.2] }
    - { when: [evicted], vary: { evictionHardMemory: null, evictionHardPids: null, evictionSoftMemory: null,
        evictionMinimumReclaim: null }, to: [x0.1] }
    - { when: [evicted], vary: { evictionSoftGracePeriod: null, evictionMaxPodGracePeriod: null }, to: [x10] }
    - { when: [lost], vary: { shutdownGracePeriod: 0s }, to: [30s] }
    - { when: [], vary: { nodeLeaseDuration: null, nodeStatusUpdateFrequency: null, nodeStatusReportFrequency: null },
        to: [null] }
    - { when: [], vary: { syncFrequency: null, plegRelistPeriod: null, nodeSyncPeriod: null, imageMinimumGCAge: null,
        crashLoopInitialBackoff: null, imagePullInitialBackoff: null, shutdownGracePeriodCriticalPods: null }, to: [null] }

- of: scenario
  each: cluster.timings.kubeProxy?
  rows:
    - { when: [requests], vary: { minSyncPeriod: 1s }, to: [1s, 0s] }
