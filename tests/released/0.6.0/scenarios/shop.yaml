# A shop with one of each trouble, so that a run writes every table and every field of the summary.
version: 1
name: shop
description: A shop in two zones is released during a power loss.
seed: 7
duration: 2m30s
initial: running
cluster:
  nodes:
    - { name: worker, count: 3, zones: [a, b], capacity: { cpu: 4, memory: 4Gi } }
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
  timings:
    controllerManager: { nodeMonitorGracePeriod: 20s }
  images:
    list: { "node:24": { layers: [{ size: 5M }] } }
build:
  - tag: shop/web:1
    instructions: [FROM node:24, COPY . ., RUN npm ci]
    files: { main.js: 1M }
    costs: { npm ci: { takes: 2s, unpackedSize: 2M } }
    rebuilds: [{ at: 1s, tag: "shop/web:2", change: [main.js] }]
workload:
  - file: k8s/web.yaml
  - file: shop-objects.yaml
behaviours:
  web: { readyAfter: { constant: 1s }, cpu: { constant: 100m } }
  cache: { memory: { constant: 4020Mi } }
  import: { exitsAfter: { constant: 2s }, exitCode: 1 }
  worker: { memory: { leak: { growth: 100Mi, per: 30s } } }
traffic:
  - { service: web, rate: 10/s, timeout: 1s, start: 5s }
steps:
  - { at: 1s, apply: [{ file: shop-later.yaml }] }
  - { at: 15s, setImage: { workload: web, image: "shop/web:2" } }
  - { at: 2m10s, scale: { workload: web, replicas: 4 } }
  - { at: 2m15s, drain: worker-1, drainTimeout: 3s, mayFail: true }
  - { at: 2m20s, drain: worker-3, mayFail: true }
  - { at: 2m25s, setImage: { workload: worker, image: "worker:2" } }
faults:
  - { at: 40s, containerCrash: { workload: web, count: 1 } }
  - { at: 60s, for: 50s, powerLoss: { nodes: [worker-2] } }
expectations:
  - { by: 10s, pods: { workload: web, state: ready, atLeast: 3 } }
  - { atEnd: true, failedRequests: { traffic: 0, atMost: 0.1% } }
