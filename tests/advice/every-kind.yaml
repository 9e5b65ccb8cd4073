# An object of every kind that the table of settings knows, with most of the fields that it varies.
version: 1
name: every-kind
duration: 5s
cluster:
  nodes:
    - { count: 2, zones: [a], racks: 2, capacity: { pods: 50 }, reserved: { cpu: 1 } }
    - { name: gpu, count: 1, taints: [{ key: gpu, effect: NoSchedule }] }
  controlPlane: { zones: [a], cores: 2 }
  stored: [{ resource: secrets, count: 100, size: 1k }]
  disk: hdd
  images: { disk: 20Gi, list: { "app:1": { size: 1G } }, registries: { ghcr.io: { bandwidth: 1Gbit/s } } }
  timings:
    etcd: { electionTimeout: 2s, snapshotCount: 100 }
    apiServer: { defaultUnreachableTolerationSeconds: 600 }
    controllerManager: { leaseDuration: 20s, podGcPeriod: 1m, clientQps: 5/s }
    scheduler: { podMaxBackoff: 1m }
    kubelet: { evictionSoftMemory: 1Gi, evictionSoftGracePeriod: 10s, nodeLeaseDuration: 1m, syncFrequency: 2m }
autoscaling:
  clusterAutoscaler: { groups: { worker: { min: 1, max: 4 } }, maxNodesTotal: 5, scanInterval: 1m }
  karpenter: { batchMaxDuration: 1m }
workload:
  - manifest: { apiVersion: v1, kind: Namespace, metadata: { name: shop, labels: { pod-security.kubernetes.io/enforce: restricted } } }
  - manifest: { apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: { name: medium }, value: 10, globalDefault: true }
  - manifest: { apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: { name: ssd }, provisioner: disk.example }
  - manifest: { apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: data, finalizers: [example.com/hold] },
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
  - manifest: { apiVersion: v1, kind: ResourceQuota, metadata: { name: all }, spec: { hard: { pods: 20, requests.cpu: 500m, requests.memory: 4Gi } } }
  - manifest: { apiVersion: v1, kind: LimitRange, metadata: { name: all },
      spec: { limits: [{ type: Container, default: { cpu: 1 }, defaultRequest: { cpu: 100m, memory: 1Gi } }] } }
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        paused: true
        minReadySeconds: 20
        strategy: { rollingUpdate: { maxSurge: 25%, maxUnavailable: 25% } }
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec:
            nodeSelector: { pool: a }
            priorityClassName: medium
            tolerations: [{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 60 }]
            topologySpreadConstraints: [{ maxSkew: 1, topologyKey: rack, whenUnsatisfiable: DoNotSchedule }]
            volumes: [{ name: scratch, emptyDir: { sizeLimit: 1Gi } }]
            initContainers: [{ name: setup, image: "app:1" }]
            containers:
              - name: main
                image: "app:1"
                ports: [{ containerPort: 8080, hostPort: 8080 }]
                resources: { requests: { cpu: 1, memory: 1Gi }, limits: { cpu: 4, memory: 4Gi, ephemeral-storage: 1Gi } }
                readinessProbe: { httpGet: { port: 80 }, initialDelaySeconds: 5, successThreshold: 2 }
                livenessProbe: { httpGet: { port: 80 } }
                lifecycle: { preStop: { sleep: { seconds: 2 } } }
              - { name: proxy, image: "app:1", livenessProbe: { tcpSocket: { port: 80 } }, startupProbe: { tcpSocket: { port: 80 } } }
  - manifest: { apiVersion: apps/v1, kind: StatefulSet, metadata: { name: db }, spec: { serviceName: db,
      updateStrategy: { rollingUpdate: { partition: 1, maxUnavailable: 50% } }, selector: { matchLabels: { app: db } },
      template: { metadata: { labels: { app: db } }, spec: { containers: [{ name: main, image: "app:1" }] } } } }
  - manifest: { apiVersion: apps/v1, kind: DaemonSet, metadata: { name: agent }, spec: { selector: { matchLabels: { app: agent } },
      template: { metadata: { labels: { app: agent } }, spec: { containers: [{ name: main, image: "app:1" }] } } } }
  - manifest: { apiVersion: batch/v1, kind: Job, metadata: { name: load }, spec: { completions: 4, activeDeadlineSeconds: 60,
      template: { spec: { restartPolicy: Never, containers: [{ name: main, image: "app:1" }] } } } }
  - manifest: { apiVersion: batch/v1, kind: CronJob, metadata: { name: sync }, spec: { schedule: "* * * * *", startingDeadlineSeconds: 10,
      jobTemplate: { spec: { template: { spec: { restartPolicy: Never, containers: [{ name: main, image: "app:1" }] } } } } } }
  - manifest: { apiVersion: v1, kind: Service, metadata: { name: web },
      spec: { selector: { app: web }, ports: [{ port: 8080 }], publishNotReadyAddresses: true, internalTrafficPolicy: Local } }
  - manifest: { apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: of-db },
      spec: { maxUnavailable: 0%, selector: { matchLabels: { app: db } } } }
  - manifest: { apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: { name: web }, spec: { maxReplicas: 4,
      scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web },
      metrics: [{ type: Resource, resource: { name: cpu, target: { type: Utilization, averageUtilization: 80 } } },
        { type: Resource, resource: { name: memory, target: { type: AverageValue, averageValue: 1Gi } } }] } }
  - manifest: { apiVersion: karpenter.sh/v1, kind: NodePool, metadata: { name: general }, spec: { limits: { cpu: 8, memory: 32Gi },
      template: { spec: { expireAfter: 1h, nodeClassRef: { group: karpenter.k8s.aws, kind: EC2NodeClass, name: default },
        requirements: [{ key: kubernetes.io/arch, operator: In, values: [amd64] }] } } } }
  - manifest: { apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: { name: guard },
      webhooks: [{ name: guard.example.com, admissionReviewVersions: [v1], sideEffects: None,
        clientConfig: { service: { name: web, namespace: default, port: 8080 } },
        rules: [{ apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps] }] }] }
behaviours:
  web:
    serviceTime: 10ms
    serving: { concurrency: 2, queue: 10 }
    leaderElection: true
    apiUser: admin
    api: [{ list: secrets, every: 1m, concurrency: 8, from: etcd }, { watch: pods }]
traffic:
  - { service: web, rate: 1/s, keepAlive: 2, retries: { attempts: 2 } }
  - { service: web, rate: 1/s }
steps:
  - { at: 4s, drain: { node: worker-1, timeout: 1m, gracePeriodSeconds: 1, disableEviction: true } }
  - { at: 4s, replaceNodes: { selector: gpu, surge: 0 } }
