# The scheduler never sees these pods.
# explain deployment/gated: it has the scheduling gate example.com/quota
# explain deployment/batch: its schedulerName is volcano
version: 1
name: unscheduled
duration: 5m
cluster:
  nodes: [{ count: 3 }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: gated }
      spec:
        replicas: 3
        selector: { matchLabels: { app: gated } }
        template:
          metadata: { labels: { app: gated } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
            schedulingGates: [{ name: example.com/quota }]
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: batch }
      spec:
        replicas: 3
        selector: { matchLabels: { app: batch } }
        template:
          metadata: { labels: { app: batch } }
          spec:
            containers: [{ name: main, image: "shop:1" }]
            schedulerName: volcano
