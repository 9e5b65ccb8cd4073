# A shop in two zones: a node is drained and a release rolled out while things go wrong.
version: 1
name: shop
description: A shop in two zones is released during a power loss and a partition.
seed: 7
duration: 6m
cluster:
  nodes:
    - { name: worker, count: 4, zones: [a, b], capacity: { cpu: 4, memory: 16Gi } }
  controlPlane: { etcd: 3, apiServers: 2, controllerManagers: 2, schedulers: 2 }
  timings:
    controllerManager: { nodeMonitorGracePeriod: 20s }
workloadAt: 20s
workload:
  - file: shop-objects.yaml
  - manifest:
      apiVersion: v1
      kind: Pod
      metadata: { name: tool }
      spec:
        priorityClassName: low
        containers:
          - name: tool
            image: busybox:1.37
            resources: { requests: { cpu: 1500m, memory: 256Mi } }
behaviours:
  web: { readyAfter: { uniform: { low: 1s, high: 3s } } }
traffic:
  - { service: web, rate: 20/s, timeout: 1s, start: 1m }
steps:
  - { at: 1m30s, cordon: worker-4 }
  - { at: 1m40s, uncordon: worker-4 }
  - { at: 1m45s, drain: worker-1, drainTimeout: 1m }
  - { at: 2m10s, setImage: { workload: web, image: "nginx:1.30" } }
  - { at: 2m40s, uncordon: worker-1 }
  - { at: 4m50s, scale: { workload: web, replicas: 5 } }
  - { at: 5m, delete: { kind: Pod, name: tool } }
faults:
  - { at: 70s, for: 15s, kill: [etcd-leader, scheduler-leader] }
  - { at: 3m, for: 50s, powerLoss: { nodes: [worker-2] } }
  - { at: 4m, for: 20s, partition: { from: { zones: [a] }, to: { zones: [b] } } }
  - { at: 5m10s, containerCrash: { workload: web, count: 1 } }
expectations:
  - { by: 1m, pods: { workload: web, state: ready, atLeast: 3 } }
  - { within: { fault: 1, limit: 1m30s }, pods: { workload: web, atLeast: 3 } }
  - { atEnd: true, failedRequests: { traffic: 0, atMost: 5% } }
  - { atEnd: true, etcdLeaderChanges: { atMost: 1 } }
