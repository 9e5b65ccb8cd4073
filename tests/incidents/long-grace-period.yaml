# A drain waits for a pod that ignores SIGTERM.
# explain node/worker-1: with a grace period of 3600 s
version: 1
name: long-grace-period
duration: 5m
cluster:
  nodes: [{ count: 3 }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 3
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
            terminationGracePeriodSeconds: 3600
behaviours:
  shop: { stopsAfter: { constant: 2h } }
steps:
  - { at: 1m, drain: worker-1, mayFail: true }
