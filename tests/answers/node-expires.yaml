version: 1
name: node-expires
duration: 20m
cluster:
  nodes:
    - { name: default, count: 1, zones: [a], instanceType: c6i.large, labels: { karpenter.sh/nodepool: default } }
workload: [{ file: expiring-pool.yaml }]
steps:
  - { at: 2m, scale: { workload: web, replicas: 10 } }
  - { at: 10m, scale: { workload: web, replicas: 2 } }
