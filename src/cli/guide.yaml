# A node is drained, and then two zones are disconnected from each other.
version: 1
name: my-cluster
# How much time to simulate. All times count from the start: 90s, 5m30s, 250ms.
duration: 10m
# Instance types and prices, for node autoscalers and the faults of a cloud.
cloud: { provider: eks }
# Use the latencies of a host, as measured by `sim calibrate`.
#profile: output/profiles/this-host.json
cluster:
  # Groups of identical nodes: worker-1 in zone a, worker-2 in b, worker-3 in c, ...
  nodes:
    - { name: worker, count: 6, zones: [a, b, c], capacity: { cpu: 4, memory: 16Gi } }
  # The second etcd member, etcd-2, runs on the machine control-plane-2, and so on.
  controlPlane: { etcd: 3, apiServers: 2, controllerManagers: 2, schedulers: 2 }
  # A KubeSchedulerConfiguration, from a file or inline: config: { profiles: [...] }.
  #scheduler: { configFile: scheduler.yaml }
# Kubernetes manifests, inline or from files. Paths are relative to this file.
workloadAt: 30s
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        replicas: 4
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec:
            containers:
              - name: nginx
                image: nginx:1.29
                readinessProbe: { httpGet: { port: 80 } }
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: web }
      spec: { selector: { app: web }, ports: [{ port: 80 }] }
  #- file: web.yaml
# How containers behave: here, they take 2 s to become ready.
behaviours:
  web: { readyAfter: { constant: 2s } }
  # Or with a limit for requests (without it, a pod answers any number of them):
  #web: { serviceTime: { exponential: 40ms }, serving: { concurrency: 8, queue: 100 } }
  # Or with calls to Services, and to hosts outside the cluster:
  #web: { calls: [{ host: db.example.com, timeout: 1s }] }
external:
  db.example.com: { latency: { constant: 5ms } }
# Requests to a Service.
traffic:
  - { service: web, rate: 20/s, timeout: 1s, start: 1m30s }
  #- { service: web, rate: 20/s, keepAlive: 5, retries: { attempts: 3, budget: 20% } }
  #- { service: web, clients: 50, thinkTime: 2s }
# What operators do. Each step has one action.
steps:
  - { at: 3m, drain: worker-1 }
  #- { at: 3m, drain: worker-1, drainTimeout: 2m, mayFail: true }
  # With kubectl's flags, and its refusal to delete pods that would be lost:
  #- { at: 3m, drain: { node: worker-1, ignoreDaemonsets: true, timeout: 2m } }
  #- { at: 3m, replaceNodes: { selector: worker-1, surge: 1, provisioningDelay: 30s } }
  #- { at: 3m, addNodes: { count: 2, capacity: { cpu: 8 } } }
  #- { at: 3m, restart: { workload: web } }
  #- { at: 3m, taint: { node: worker-1, key: repair, effect: NoExecute } }
  #- { at: 3m, cordon: worker-1 }
  #- { at: 3m, uncordon: worker-1 }
  #- { at: 3m, scale: { workload: web, replicas: 6 } }
  #- { at: 3m, setImage: { workload: web, image: nginx:1.30 } }
  #- { at: 3m, resize: { workload: web, requests: { cpu: 200m } } }
  #- { at: 3m, patch: { kind: Deployment, name: web, fields: {spec: {paused: true}} } }
  #- { at: 3m, delete: { kind: Deployment, name: web } }
  #- { at: 3m, apply: [{ manifest: { apiVersion: ..., kind: ... } }] }
  # In a saved scenario, a manifest that kubectl refuses:
  #- { at: 3m, refused: { object: ingress/web, reason: a removed version } }
  # With etcdctl. New members need cluster.controlPlane.etcdSpares.
  #- { at: 3m, etcdMoveLeader: etcd-2 }
  #- { at: 3m, etcdCompact: { keep: 1000 } }
  #- { at: 3m, etcdMemberRemove: etcd-3, etcdTimeout: 1m }
  #- { at: 3m, etcdMemberAdd: { member: etcd-4, learner: true }, ... }
  #- { at: 3m, etcdMemberPromote: etcd-4, ... }
  #- { at: 3m, etcdMemberReplace: { leaves: etcd-3, joins: etcd-5 }, ... }
  #- { at: 3m, etcdDefrag: true }
  #- { at: 3m, etcdAlarmDisarm: true }
  #- { at: 3m, etcdSnapshotSave: true }
  #- { at: 3m, etcdSnapshotRestore: { members: [etcd-1, ...] } }
  # On a Docker host (docker: {}) instead of a cluster:
  #- { at: 3m, run: docker restart web, ... }
  #- { at: 3m, host: ci, run: docker build -t shop/web ., ... }
  #- { at: 3m, edit: [app/main.js], ... }
# What fails. Each fault has one kind. It lasts `for` a time, `until` a time, or to
# the end. Choose machines by nodes, groups, racks, zones, regions, machines,
# components (the machines of these processes) or nodesOf (the nodes of a workload).
faults:
  - { at: 4m, for: 90s, partition: { from: { zones: [a] }, to: { zones: [b] } } }
  #FAULTS
  # 20 % of all nodes, at random times within 2 minutes:
  #- { at: 4m, for: 9m, spreadOver: 2m, kubeletDown: { randomShare: 20% } }
  # Repeated at random times, on average once an hour for each machine:
  #- { at: 1m, every: { mtbf: 1h, repair: { exponential: 5m } }, kill: [etcd-1] }
  #- { at: 1m, every: { preset: warehouse-rack }, powerLoss: { zones: [b] } }
# What must hold. Each expectation has one time and one condition. Pod states:
# exists, ready, available, pending, running, succeeded, failed.
expectations:
  # At this time of the run; and at this time after faults[0] began:
  - { by: 2m, pods: { workload: web, state: ready, atLeast: 4 } }
  - { within: { fault: 0, limit: 5m }, pods: { workload: web, atLeast: 4 } }
  #- { always: { from: 2m, until: 3m }, pods: { workload: web, atLeast: 3 } }
  #- { never: {}, pods: { workload: web, state: failed, atLeast: 1 } }
  #- { never: {}, pods: { workload: web, state: pending, reason: cpu, atLeast: 1 } }
  #- { atEnd: true, restarts: { workload: web, atMost: 2 } }
  #- { eventually: true, nodeReady: { node: worker-2, ready: true } }
  #- { by: 10m, jobs: { workload: import, state: complete }, ... }
  #- { atEnd: true, available: { workload: web } }
  #- { by: 8m, rollout: { workload: web, state: complete } }
  #- { atEnd: true, spread: { workload: web, maxSkew: 1 } }
  #- { atEnd: true, unavailable: { workload: web, atMostPodSeconds: 300 } }
  #- { atEnd: true, etcdLeaderChanges: { atMost: 1 } }
  #- { atEnd: true, failedRequests: { traffic: 0, atMost: 20% } }
  #- { atEnd: true, slo: { service: web, availability: 99.9%, p99: 250ms } }
  #- { atEnd: true, metric: { name: default/web.latency_p99, atMost: 250ms } }
  #- { always: { from: 3m }, etcdLeader: {} }
  #- { atEnd: true, etcdMembers: { voters: [etcd-1, etcd-2, etcd-3] } }
  # With a cloud; a cost needs nodes with an instanceType:
  #- { atEnd: true, nodes: { group: worker, atMost: 8 } }
  #- { atEnd: true, cost: { atMost: 25 } }
  #- { always: {}, hourlyCost: { atMost: 2.5 } }
  #- { atEnd: true, nodeHours: { atMost: 100 } }
  #- { atEnd: true, podsMoved: { atMost: 10 } }
  #- { atEnd: true, pendingPodSeconds: { atMost: 600 } }
  # For clients of etcd (etcdClients: [{ count: 3, rate: 5/s }]):
  #- { atEnd: true, clientOperations: { atMostFailed: 5% }, ... }
  #- { atEnd: true, longestWriteGap: { atMost: 5s }, ... }
  # On a Docker host (sim run docker-restart-policies):
  #- { atEnd: true, container: { name: web, state: running }, ... }
  #- { atEnd: true, image: { name: "shop/web:1" }, ... }
  # For a trace without a cluster, which tests the scheduler alone (sim run openb-fgd):
  #- { atEnd: true, gpuAllocation: { arrived: 100%, atLeast: 90% }, ... }
# Pods and nodes from CSV files (sim schema trace):
#   trace: { pods: pods.csv, nodes: nodes.csv, from: 146d, speed: 60, nodeShare: 2% }
# Another policy for choosing nodes (sim schema policy):
#   policy: bin-packing
