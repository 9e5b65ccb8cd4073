version: 1
name: stuck
description: A disruption budget blocks a drain.
duration: 20s
initial: running
cluster:
  nodes: [{ name: worker, count: 2 }]
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
workload:
  - file: k8s/web.yaml
  - file: shop-objects.yaml
steps:
  - { at: 5s, drain: worker-1 }
