version: 1
name: small
description: Three pods on two nodes, which don't fit on one.
duration: 20s
initial: running
cluster:
  nodes:
    - { name: worker, count: 2, zones: [a, b], labels: { pool: general }, capacity: { cpu: 1, memory: 4Gi } }
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
workload:
  - file: k8s/web.yaml
